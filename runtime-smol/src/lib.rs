//! Lode on smol: carries out the decisions of [`lode_core`] with real sockets, files and message brokers.
//!
//! The crate has two servers that can run in any smol program, [`api::ApiServer`] and [`data::DataServer`]. Each feeds events
//! to its state machine in the core, and does what the machine asks for. Nothing here makes decisions about the cluster.
//!
//! If you only need an S3 store in your program or test, use [`embedded::EmbeddedStore`].
//!
//! The layers, from the bottom up. Each imports only from those before it.
//!
//! | layer | what it has |
//! |---|---|
//! | [`base`] | threads, clocks, buffers, parity, encryption |
//! | [`tls`] | certificates and encrypted connections |
//! | [`http`] | the server and the client |
//! | `outbound` | requests to other S3 stores |
//! | [`bus`] | RabbitMQ, or a broker in the process |
//! | [`disk`] | the blobs in one directory |
//! | [`catalog`] | SQLite and PostgreSQL |
//! | [`node`] | what both kinds of server share |
//! | [`data`] | the data server |
//! | [`recovery`] | reads data servers to repair a catalog |
//! | [`api`] | the API server, with S3 and the console |
//! | [`embedded`] | a whole S3 store inside your own program or test |
//!
//! A whole cluster in one future:
//!
//! ```
//! use std::sync::Arc;
//! use lode_smol::api::ApiServer;
//! use lode_smol::bus::EmbeddedBus;
//! use lode_smol::data::DataServer;
//! use lode_smol::base::shutdown::Shutdown;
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
pub mod base;
pub mod bus;
pub mod catalog;
pub mod data;
pub mod disk;
pub mod embedded;
pub mod http;
pub mod node;
#[doc(hidden)]
pub mod outbound;
pub mod recovery;
pub mod tls;

mod compat;
#[doc(hidden)]
pub use crate::compat::old_paths::root::*;
