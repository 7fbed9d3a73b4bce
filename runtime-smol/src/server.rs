//! The commands that run servers: `lode server` ([`all_in_one`]), `lode api`, `lode data` and `lode dev`.
//!
//! This layer assembles the servers of the library. It uses `startup`.

pub(crate) mod all_in_one;
pub(crate) mod api;
mod closed;
pub(crate) mod data;
pub(crate) mod dev;
mod exports;
mod shared;
