//! What API servers and data servers share: the start, the engine around their machine, requests, replies and metrics.
//!
//! This floor may use those up to `catalog`.

pub mod audit;
pub(crate) mod data_client;
pub(crate) mod documents;
pub(crate) mod engine;
pub(crate) mod metrics;
pub(crate) mod questions;
pub(crate) mod reply;
pub(crate) mod request;
pub(crate) mod served;
pub mod start;
