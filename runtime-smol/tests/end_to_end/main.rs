//! Lode's main job, end to end: the real binary with SQLite and the built-in bus.
//!
//! These tests are part of plain `cargo test`, so they need no root, no service and no other program. They are in this
//! package because Cargo builds a binary only for the tests of its own package. Tests that need more are in
//! `tests/tests/scenarios`.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod dev;
mod discovery;
mod durability;
mod embedded;
mod s3;
mod store;
mod undo;
