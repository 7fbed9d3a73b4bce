//! Checks that a bucket setting that a command has changed directly in the catalog reaches the change log.
//!
//! The catalog only marks the change as pending. A running server looks for such changes every second, and writes them to the log.

use std::time::Duration;

use lode_core::catalog::changes::{Change, Subject};
use lode_core::catalog::query::unlogged_changes;
use lode_smol::catalog::Catalog;

use crate::startup::output::remark;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const MAX_POLLS: usize = 30;

/// Waits about three seconds at most until no change to a bucket is pending, and otherwise warns the user.
pub(super) fn warn_unless_logged(catalog: &dyn Catalog) {
    for _ in 0..MAX_POLLS {
        let pending = smol::block_on(catalog.query(unlogged_changes(None, 100)));
        if pending.is_ok_and(|pending| !pending.changes.iter().any(is_bucket_change)) {
            return;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    remark(
        "This is not in the change log yet: no server is running, or the disks are full. If the catalog is lost \
         before the change is logged, repeat this command after the recovery.",
    );
}

const fn is_bucket_change(change: &Change) -> bool {
    matches!(change.subject, Subject::BucketField { .. } | Subject::DeletedBucket(_))
}
