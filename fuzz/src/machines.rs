//! Targets for whole servers and clusters.

pub(crate) mod api_server_inputs;
pub(crate) mod data_server_inputs;
pub(crate) mod simulated_cluster;
