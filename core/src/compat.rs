//! Keeps programs working that were written against earlier releases.
//!
//! The items here are adapters around the current code, and are exported under their released paths. This module is no layer: it
//! may use all layers, and they use it only at the crate's public boundary.

pub(crate) mod catalog;
pub(crate) mod conditions;
mod old_names;
pub(crate) mod old_paths;
pub(crate) mod rebuild;
mod s3_calls;
