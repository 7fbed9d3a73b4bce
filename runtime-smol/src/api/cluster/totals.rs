//! How many bytes of objects the cluster holds, and how many fit.

use std::time::Duration;

use lode_core::catalog::query;
use lode_core::redundancy::space::Capacity;
use lode_core::s3_service::Service;
use serde::Serialize;

use crate::api::bucket_figures::{KEPT_FOR, of_users};
use crate::api::node::Node;
use crate::base::clock::within;
use crate::node::engine::Engine;

/// How long to wait for the catalog.
const TIMEOUT: Duration = Duration::from_secs(2);

/// How long to wait for the number of objects. The rest of the status must not wait long for that.
const COUNT_TIMEOUT: Duration = Duration::from_secs(1);

/// Each object counts once, however many copies it has.
#[derive(Debug, Serialize)]
pub(super) struct Totals {
    /// Old versions and unfinished uploads count. This and the next three are `None` without a catalog, and if it does not tell.
    used_bytes: Option<u64>,
    objects: Option<u64>,
    versions: Option<u64>,
    uploads: Option<u64>,
    /// Whether objects are still being counted.
    estimated: bool,
    usable_bytes: u64,
    free_bytes: u64,
    /// The copies of each object that the last two assume, unless they assume a code.
    copies: usize,
    code: Option<String>,
}

impl From<Capacity> for Totals {
    fn from(Capacity { usable_bytes, free_bytes, copies, code, .. }: Capacity) -> Self {
        Self {
            used_bytes: None,
            objects: None,
            versions: None,
            uploads: None,
            estimated: false,
            usable_bytes,
            free_bytes,
            copies,
            code: code.map(|code| code.to_string()),
        }
    }
}

impl Totals {
    /// The store may hold more than its setting would fit: objects can have another form, or share their data.
    pub(super) fn add(&mut self, Usage { bytes, objects, versions, uploads, is_estimate }: Usage) {
        self.used_bytes = Some(bytes);
        self.objects = objects;
        self.versions = Some(versions);
        self.uploads = Some(uploads);
        self.estimated = is_estimate;
        self.usable_bytes = self.usable_bytes.max(bytes.saturating_add(self.free_bytes));
    }
}

/// What all buckets of users hold together.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::api) struct Usage {
    bytes: u64,
    /// `None` if they could not be counted.
    objects: Option<u64>,
    versions: u64,
    uploads: u64,
    is_estimate: bool,
}

pub(in crate::api) async fn usage(engine: &Engine<Node>, service: &Service) -> Option<Usage> {
    let sizes = of_users(within(TIMEOUT, engine.own.query(query::bucket_sizes())).await?.ok()??);
    let mut total = Usage::default();
    for size in sizes.values() {
        total.bytes = total.bytes.saturating_add(size.bytes);
        total.versions = total.versions.saturating_add(size.objects);
        total.uploads = total.uploads.saturating_add(size.uploads);
    }
    if let Some(Ok(counted)) = within(COUNT_TIMEOUT, service.usage_of(sizes, KEPT_FOR)).await {
        total.objects = Some(counted.values().map(|bucket| bucket.objects).fold(0, u64::saturating_add));
        total.is_estimate = counted.values().any(|bucket| bucket.is_estimate);
    }
    Some(total)
}

#[cfg(test)]
mod tests {
    use lode_core::redundancy::space::Space;

    use super::*;

    #[test]
    fn what_is_used_or_free_is_usable() {
        for (bytes, usable_bytes) in [(50, 100), (300, 310)] {
            let mut totals = Totals::from(Capacity::with_copies([(1, Space { free_bytes: 10, total_bytes: 100 })], 1));
            totals.add(Usage { bytes, ..Usage::default() });
            assert_eq!(totals.usable_bytes, usable_bytes);
        }
    }
}
