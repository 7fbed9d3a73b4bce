//! # lode-core: the decisions of a distributed object store, without any I/O
//!
//! API servers talk to clients and store nothing. Data servers store the bytes. They find each other over a message
//! bus. This crate makes every decision in such a cluster. Each decision is a state machine that takes events and the
//! current time, and returns effects. Begin with these three; each can be used on its own:
//!
//! - [`cluster::heartbeat`]: a data server says every 5 s that it lives.
//! - [`cluster::membership`]: an API server lets it expire after 10 s of silence.
//! - [`cluster::locate`]: whoever has an object answers when asked.
//!
//! [`api_server::ApiServer`] and [`data_server::DataServer`] are the two machines composed from such parts.
//!
//! The crate is `no_std` and uses no clock, socket, file, thread, environment variable or random number. A driver (the
//! crate `lode-smol`, the simulator, or your own) carries out the effects and reports their results.
//!
//! Many comments mention "the seed". This is an earlier object store, written in Go. Its servers and Lode's can run in
//! the same cluster. core/docs/seed.md describes its protocol.
//!
//! ## The floors
//!
//! From the bottom up. Each floor imports only from those before it.
//!
//! | floor | what it has |
//! |---|---|
//! | [`base`] | time, ids, addresses, names, and the [`Machine`](base::machine::Machine) trait |
//! | [`object`] | buckets, keys, versions, blobs and their metadata |
//! | [`http`] | ranges, conditions, digests, refusals, and how a transfer ends |
//! | [`redundancy`] | copies, shards, and where they go |
//! | [`cluster`] | the bus, heartbeats, expiry, health and locate |
//! | [`auth`] | access keys, users, single sign-on, failed logins, fair shares |
//! | [`catalog`] | which versions exist: requests, answers, and the rules that all databases share |
//! | [`data_server`] | the machine that stores blobs; segments; the disks of one process |
//! | [`s3`] | the protocol: calls, signatures, policies, documents |
//! | `replication` | makes a bucket of one S3 store equal to one of another |
//! | [`api_server`] | the machine that serves requests, and its background tasks |
//! | [`routes`] | Lode's own HTTP routes, and who may use them |
//! | [`s3_service`] | each S3 call from its request to its response |
//! | [`recovery`] | mends a catalog from the data servers |
//!
//! ## The contract, on one page
//!
//! *Between a [`Machine`](base::machine::Machine) and its driver:*
//!
//! 1. **One way in.** [`handle(now, input, effects)`](base::machine::Machine::handle) is the only call that changes the
//!    machine.
//! 2. **Time** comes in as `now`, an [`Instant`](base::time::Instant) that the driver makes and that never goes back. The
//!    machine has no other source of time: no wall clock, no ticks.
//! 3. **Timers are not effects.** The driver sleeps until [`next_deadline`](base::machine::Machine::next_deadline) and then
//!    feeds [`deadline_reached`](base::machine::Machine::deadline_reached). It must never do so early. It may do so late, and
//!    `now` then shows the delay. Timers that are due fire before the machine looks at the input of the same instant.
//!    After `handle`, the next deadline is in the future (asserted).
//! 4. **Effects come out where they are caused.** All of them are in the sink when `handle` returns, in the order in
//!    which the driver must begin them. The machine keeps no queue of effects.
//! 5. **One completion per effect.** Each effect that can fail carries an id and gets exactly one completion input with
//!    that id. An id consists of the incarnation of the process and a counter, so an answer to a dead process cannot
//!    match. Effects without an id (a message on the bus, an answer to a client) may be lost, and the machines are
//!    built for that. When the client of a request is gone, the driver may feed `RequestGone` instead of the
//!    completions that are still missing.
//! 6. **Object bytes never enter.** The machine says "send the body of request 7 to this server". The driver reports
//!    "stored, 1,048,576 bytes, checksum …" or "broke off".
//! 7. **Determinism.** The same inputs at the same instants give the same effects, bit for bit. The machines use only
//!    ordered collections and no randomness. The driver passes in what must be unique, as an
//!    [`Incarnation`](base::id::Incarnation).
//! 8. **Bounded.** [`cluster::config`] sets limits for requests, lookups, members and questions in progress. Above a limit, the
//!    answer is [`Busy`](http::refusal::Refusal::Busy), or the message is dropped and counted. It is never queued.
//! 9. **Errors.** A mistake of a peer is an outcome: it is counted, and refused with a message. A failure of the
//!    environment is an input. A bug of our own is an assertion, in release builds too. Data from outside is parsed
//!    into types that cannot hold invalid values ([`base::name`], [`base::address`], [`cluster::wire`]), so machines never see it raw.
//!
//! ## Example: which servers are alive?
//!
//! ```
//! use core::time::Duration;
//! use lode_core::cluster::membership::{Heard, Membership};
//! use lode_core::base::time::Instant;
//! use lode_core::cluster::wire::Heartbeat;
//!
//! let mut membership = Membership::new(Duration::from_secs(10), 1000);
//! membership.bus_up(Instant::START);
//!
//! // A seed node sends a heartbeat. The driver has received and decoded it.
//! let heartbeat = Heartbeat { address: "127.29.1.1:22345".parse()?, details: None };
//! assert_eq!(membership.heard(Instant::START + Duration::from_secs(1), heartbeat), Heard::Joined);
//!
//! // The node expires exactly ten seconds after its last heartbeat.
//! let deadline = membership.next_deadline().unwrap();
//! assert_eq!(deadline, Instant::START + Duration::from_secs(11));
//! assert_eq!(membership.expire(deadline).len(), 1);
//! assert!(membership.is_empty());
//! # Ok::<(), lode_core::base::address::AddressError>(())
//! ```
//!
//! ## Example: a whole machine
//!
//! ```
//! use lode_core::api_server::ApiServer;
//! use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation, ApiResponse};
//! use lode_core::cluster::bus::BusEvent;
//! use lode_core::cluster::config::ApiConfig;
//! use lode_core::base::id::{Incarnation, RequestId};
//! use lode_core::base::machine::{Effects, Machine as _};
//! use lode_core::base::name::ObjectName;
//! use lode_core::http::refusal::Refusal;
//! use lode_core::base::time::Instant;
//!
//! let mut server = ApiServer::new(ApiConfig::default(), Incarnation::new(1))?;
//! let mut effects = Effects::new();
//! server.handle(Instant::START, ApiInput::Bus(BusEvent::Up), &mut effects);
//!
//! // No data server is known yet, so nothing can be stored, and the client gets an error at once.
//! let operation = ApiOperation::Put { name: ObjectName::from_segment(b"test2")?, declared_bytes: Some(3) };
//! server.handle(Instant::START, ApiInput::Request { request: RequestId(1), operation: operation.into() }, &mut effects);
//! let refused = ApiResponse::Refused(Refusal::NoDataServer);
//! assert_eq!(effects.drain().last(), Some(ApiEffect::Respond { request: RequestId(1), response: refused }));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod api_server;
pub mod auth;
pub mod base;
pub mod catalog;
pub mod cluster;
pub mod data_server;
pub mod http;
pub mod object;
pub mod recovery;
pub mod redundancy;
#[doc(hidden)]
pub mod replication;
pub mod routes;
pub mod s3;
pub mod s3_service;

mod old_paths;
#[doc(hidden)]
pub use crate::old_paths::root::*;
