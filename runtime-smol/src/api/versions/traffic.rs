//! Counts the bytes of large bodies that each data server takes from this process and sends to it. They tell a busy server
//! from one that [lags](lode_core::http::transfer::lag).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use lode_core::base::address::ServerAddress;

static SERVERS: Mutex<BTreeMap<ServerAddress, Traffic>> = Mutex::new(BTreeMap::new());

/// The running total of one server, which all its transfers share.
#[derive(Debug, Clone, Default)]
pub(super) struct Traffic(Arc<AtomicU64>);

impl Traffic {
    pub(super) fn for_server(server: &ServerAddress) -> Self {
        let mut servers = SERVERS.lock().unwrap_or_else(PoisonError::into_inner);
        if !servers.contains_key(server) {
            // Servers come and go, and a total matters only during a transfer.
            servers.retain(|_, traffic| Arc::strong_count(&traffic.0) > 1);
        }
        servers.entry(server.clone()).or_default().clone()
    }

    pub(super) fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
