//! # lode-sim: whole clusters in virtual time
//!
//! The state machines of `lode-core` are the same ones that run in production. Here they run in a simulated world: the
//! bus, HTTP, disks, processes, clocks and clients are models, and each model can fail in its own ways. Checkers watch
//! every step and judge every run. `sim/README.md` explains how to use the binary; this page explains how the library
//! is built.
//!
//! | what | where |
//! |---|---|
//! | the input of a run: the cluster, client operations and faults | [`plan`], drawn by [`draw`] or written as a [`scenario`] |
//! | running a plan, and its result | [`run`] |
//! | what happened, record by record, as text lines or as a picture | [`trace`], [`picture`] |
//! | the answers that clients got, and the true state at that time | [`history`] |
//! | the rules for a whole run | [`check`]; the rules for a single step are checked during the run |
//! | many runs, and the smallest plan that still fails | [`swarm`], [`shrink`] |
//! | which situations the runs reached, and which they never reached | [`coverage`] |
//!
//! The same plan always gives the same run, byte for byte. For this the library uses no real clock, no threads and no
//! unordered collections. Random numbers come only from streams that are keyed by the plan's seed, by the node that
//! draws, and by the purpose ([`chance`]).
//!
//! ```
//! use lode_sim::{draw, run, trace::Keep};
//!
//! let plan = draw::from_seed(42);
//! let (once, again) = (run::run(&plan, Keep::Hash), run::run(&plan, Keep::Hash));
//! assert!(once.violations.is_empty());
//! assert_eq!(once.trace.hash(), again.trace.hash());
//! ```
#![forbid(unsafe_code)]

pub mod assertion;
pub mod chance;
pub mod check;
pub mod coverage;
pub mod draw;
pub mod history;
pub mod node;
pub mod picture;
pub mod plan;
pub mod run;
mod s3_log;
pub mod scale;
pub mod scenario;
pub mod shrink;
pub mod steady;
mod survival;
pub mod swarm;
pub mod trace;
mod world;
