//! Whom an API server lets in without a key, as far as the store's status must report that.

/// By default there is nothing to report.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Exposure {
    /// Whether the HTTP API serves clients without an access key.
    pub is_open_to_clients: bool,
    /// Whether objects are sent to data servers that have not proven to know the cluster key.
    pub is_open_to_data_servers: bool,
}
