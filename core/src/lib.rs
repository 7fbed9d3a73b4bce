//! # lode-core: the logic of a distributed object store, without any I/O
//!
//! API servers talk to clients and store nothing. Data servers store the bytes. They find each other over a message
//! bus. This crate has the logic of such a cluster. It is `no_std`, and uses no clock, socket, file, thread, environment
//! variable or random number. A *driver* provides all of these: the crate `lode-smol`, the simulator, or your own code.
//!
//! ## Where to begin
//!
//! Most of this crate is public only because Lode's runtime and simulator need it. You need a small part.
//!
//! **To run an S3 store in your program or test,** use `EmbeddedStore` from the crate `lode-smol`. See the example
//! `runtime-smol/examples/s3_store.rs`.
//!
//! **To build your own cluster node,** use these types. Each works on its own. The example
//! `runtime-smol/examples/own_node` combines them with RabbitMQ and HTTP.
//!
//! - [`HeartbeatSender`](cluster::heartbeat::HeartbeatSender) decides when a data server announces itself: every 5 s by
//!   default.
//! - [`Membership`](cluster::membership::Membership) tracks which data servers are alive. By default, a server expires
//!   after 10 s of silence.
//! - [`Locate`](cluster::locate::Locate) combines the answers to the question of who holds an object.
//! - [`cluster::wire`] encodes and parses their messages.
//! - [`Instant`](base::time::Instant) is the time that you pass to them, and [`Timing`](cluster::config::Timing) has the
//!   default periods.
//!
//! **To test timing or failures,** call the same types with times of your choice, or run a whole cluster in the
//! simulator, `lode-sim`. The example `sim/examples/timing.rs` does both.
//!
//! **To run Lode on another runtime,** drive [`api_server::ApiServer`] and [`data_server::DataServer`], and implement the
//! traits of [`s3_service`]. The next section explains how they work.
//!
//! ## Two forms of logic
//!
//! **State machines** take an event and the current time, and return at once. They tell the driver what to do, and when
//! to call them again. The three small ones above have ordinary methods. The two servers are composed of such parts, and
//! implement [`Machine`](base::machine::Machine): they return *effects*, and the driver reports each result as a new event.
//! This form suits logic in which events arrive in any order and compete with deadlines: membership, locate queries,
//! writing copies, and background repair.
//!
//! **Async functions over traits** await each result where they need it. The driver implements a trait, and polls the
//! future on any executor. This form suits a sequence of steps in which each depends on the previous one, and which would
//! need a state for every step as a machine.
//!
//! - [`s3_service::Service`] handles an S3 request. It calls a [`Host`](s3_service::Host) for the server and an
//!   [`Exchange`](s3_service::Exchange) for the client's connection. The host passes reads and writes of objects on to the
//!   API server's state machine.
//! - [`recovery::Recovery`] repairs a catalog. It calls a [`recovery::Driver`].
//! - Import and replication call other S3 stores through a trait for HTTP requests. They are not part of the public API.
//!
//! These functions wait only for their traits, and get the time from them, too. So both forms are deterministic: the
//! same inputs in the same order give the same results, and the simulator can run both.
//!
//! When you add logic, write an async function if you would describe it as "first this, then that". Write a state
//! machine if you would describe it as "whenever this happens".
//!
//! ## The layers
//!
//! From the bottom up. Each layer imports only from those before it.
//!
//! | layer | what it has |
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
//! | [`recovery`] | repairs a catalog from the data servers |
//!
//! Many comments mention "the seed". This is an earlier object store, written in Go. Its servers and Lode's can run in
//! the same cluster. `core/docs/seed.md` describes its protocol.
//!
//! ## The contract between a state machine and its driver
//!
//! These rules apply to each [`Machine`](base::machine::Machine). The async functions have their rules in the
//! documentation of their traits.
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
//! // A data server sends a heartbeat. The driver has received and decoded it.
//! let heartbeat = Heartbeat { address: "127.29.1.1:22345".parse()?, details: None };
//! assert_eq!(membership.heard(Instant::START + Duration::from_secs(1), heartbeat), Heard::Joined);
//!
//! // The server expires exactly ten seconds after its last heartbeat.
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

mod compat;
#[doc(hidden)]
pub use crate::compat::old_paths::root::*;
