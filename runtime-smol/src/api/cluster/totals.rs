//! How many bytes of objects the cluster holds, and how many fit.

use std::time::Duration;

use lode_core::catalog::query;
use lode_core::redundancy::space::Capacity;
use lode_core::s3_service::is_reserved;
use serde::Serialize;

use crate::api::node::Node;
use crate::base::clock::within;
use crate::node::engine::Engine;

/// How long to wait for the catalog.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Each object counts once, however many copies it has.
#[derive(Debug, Serialize)]
pub(super) struct Totals {
    /// Old versions count. `None` without a catalog, and if it does not tell.
    used_bytes: Option<u64>,
    objects: Option<u64>,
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
            usable_bytes,
            free_bytes,
            copies,
            code: code.map(|code| code.to_string()),
        }
    }
}

impl Totals {
    /// The store may hold more than its setting would fit: objects can have another form, or share their data.
    pub(super) fn add(&mut self, Usage { bytes, objects }: Usage) {
        (self.used_bytes, self.objects) = (Some(bytes), Some(objects));
        self.usable_bytes = self.usable_bytes.max(bytes.saturating_add(self.free_bytes));
    }
}

/// What all buckets of users hold together.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::api) struct Usage {
    pub(super) bytes: u64,
    pub(super) objects: u64,
}

/// The parts in Lode's own buckets count in those of their objects.
pub(in crate::api) async fn usage(engine: &Engine<Node>) -> Option<Usage> {
    let sizes = within(TIMEOUT, engine.own.query(query::bucket_sizes())).await?.ok()??;
    let of_users = sizes.iter().filter(|(bucket, _)| !is_reserved(bucket));
    Some(of_users.fold(Usage::default(), |sum, (_, size)| Usage {
        bytes: sum.bytes.saturating_add(size.bytes),
        objects: sum.objects.saturating_add(size.objects),
    }))
}

#[cfg(test)]
mod tests {
    use lode_core::redundancy::space::Space;

    use super::*;

    #[test]
    fn what_is_used_or_free_is_usable() {
        for (bytes, usable_bytes) in [(50, 100), (300, 310)] {
            let mut totals = Totals::from(Capacity::with_copies([(1, Space { free_bytes: 10, total_bytes: 100 })], 1));
            totals.add(Usage { bytes, objects: 1 });
            assert_eq!(totals.usable_bytes, usable_bytes);
        }
    }
}
