//! Lode on smol: carries out the decisions of [`lode_core`] with real sockets, files and message brokers.
//!
//! The crate has two servers that can run in any smol program, [`api::ApiServer`] and [`data::DataServer`], and their
//! building blocks: the [`http`] server and client, the message [`bus`], and the blob store on [`disk`]. Nothing here
//! makes decisions about the cluster. Each server feeds events to its state machine in the core, and does what the
//! machine asks for.
//!
//! A whole cluster in one future:
//!
//! ```
//! use std::sync::Arc;
//! use lode_smol::api::ApiServer;
//! use lode_smol::bus::EmbeddedBus;
//! use lode_smol::data::DataServer;
//! use lode_smol::shutdown::Shutdown;
//!
//! # let root = std::env::temp_dir().join(format!("lode-doc-{}", std::process::id()));
//! let bus = Arc::new(EmbeddedBus::new());
//! let api = ApiServer::builder("127.0.0.1:0".parse()?, bus.clone()).build()?;
//! let data = DataServer::builder("127.0.0.1:0".parse()?, root.clone(), bus).build()?;
//! let (trigger, shutdown) = Shutdown::new();
//!
//! let readiness = api.readiness();
//! let stop = async {
//!     while !readiness.is_ready() {
//!         smol::Timer::after(std::time::Duration::from_millis(1)).await;
//!     }
//!     trigger.request();
//! };
//! smol::block_on(futures::future::join3(api.run(shutdown.clone()), data.run(shutdown), stop));
//! # std::fs::remove_dir_all(root)?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The path of a request: the HTTP server finds and checks the request's head. The task that owns the connection parses
//! the request into an operation and feeds it to the machine. The machine's effects for this request come back to the
//! same task through its mailbox. The task carries them out one after the other and reports each completion, until the
//! answer is sent.

pub mod api;
pub mod audit;
pub mod bus;
pub mod catalog;
mod clock;
pub mod cluster_key;
mod codec;
pub mod data;
mod data_client;
mod digesting;
pub mod disk;
mod driver;
mod encryption;
mod engine;
mod flood_log;
pub mod http;
pub mod liveness;
mod mailbox;
mod metrics;
mod pieces;
mod proxies;
pub mod rebuild;
pub mod recovery;
mod reply;
mod request;
pub mod s3;
mod served;
pub mod settings;
pub mod shutdown;
#[cfg(test)]
mod small_disk;
pub mod start;
pub mod tls;
mod url_text;
pub mod workers;
