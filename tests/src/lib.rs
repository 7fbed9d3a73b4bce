//! The harness for the tests that run real processes, in `tests/tests/` and `runtime-smol/tests/`. It provides
//! private brokers and databases, servers as separate processes, a raw HTTP client that shares no code with Lode, nodes
//! of the seed (the Go system that Lode started from) in Python, and a load generator that accounts for every request.
//!
//! From the bottom up. Each floor imports only from those before it.
//!
//! | floor | what it has |
//! |---|---|
//! | [`base`] | processes, addresses, scratch folders, waiting |
//! | [`disks`] | folders, and file systems that fill up or fail |
//! | [`http`] | the raw client |
//! | [`s3`] | signed requests |
//! | [`peers`] | programs that are not Lode: broker, database, proxy, clients |
//! | [`lode`] | the program under test |
//! | [`cluster`] | separate API servers and data servers |
//! | [`dev`] | `lode dev` |
//! | [`server`] | `lode server` |
//! | [`upkeep`] | what a cluster reports of its copies |
//! | [`verdict`] | what a store reports of its health |
//! | [`workload`] | clients that account for every request |
//!
//! Three rules always hold:
//!
//! - Nothing outlives a test. Each process is killed when its owner is dropped, and also if the test program is killed.
//! - Nothing collides. Tests claim their addresses and ports (see [`base::claim`]), so several test programs can run at once.
//! - Nothing is skipped silently. A test that needs more than Rust is ignored, with the reason (see [`base::needs`]). If it
//!   runs and something is missing, it fails and says what to install.

pub mod base;
pub mod cluster;
pub mod dev;
pub mod disks;
pub mod http;
pub mod lode;
pub mod peers;
pub mod s3;
pub mod server;
pub mod upkeep;
pub mod verdict;
pub mod workload;
