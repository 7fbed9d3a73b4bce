//! The harness for the scenarios in `tests/tests/`, which run real processes. It provides private brokers and
//! databases, servers as separate processes, a raw HTTP client that shares no code with Lode, nodes of the seed (the Go
//! system that Lode started from) in Python, and a load generator that accounts for every request.
//!
//! Three rules always hold:
//!
//! - Nothing outlives a test. Each process is killed when its owner is dropped, and also if the test program is killed.
//! - Nothing collides. Tests claim their addresses and ports (see [`claim`]), so several test programs can run at once.
//! - Nothing is skipped silently. If a binary, a broker or a Python module is missing, the test fails and says what to
//!   run.

pub mod acknowledged;
pub mod broker;
pub mod claim;
pub mod cluster;
pub mod content;
pub mod curl;
pub mod disk;
pub mod ext4;
pub mod extent;
pub mod folder;
pub mod history;
pub mod http;
pub mod load;
pub mod lode;
pub mod mixed;
pub mod postgres;
pub mod process;
pub mod proxy;
pub mod python;
pub mod scratch;
pub mod server;
mod stop;
pub mod upkeep;
pub mod verdict;
pub mod wait;
