//! The in-memory catalog forgets keys whose [tombstones] have expired.

use alloc::collections::BTreeMap;
use core::time::Duration;

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, GarbageAnswer};
use crate::catalog::record::State;
use crate::catalog::tombstones;
use crate::object::{Bucket, ObjectPath, Version};

impl Catalog {
    /// Forgets those of these keys that have only a tombstone of at least this age. [`tombstones`] explains each condition.
    pub(super) fn expire_tombstones(&mut self, now: WallTime, paths: &[ObjectPath], age: Duration) -> Answer {
        let none_forgotten = || Answer::Garbage(GarbageAnswer::Forgotten(0));
        let Some(cutoff) = tombstones::cutoff(now, age) else { return none_forgotten() };
        // A catalog is whole if it is not stale, and has no reason to believe that it lacks objects.
        if !self.is_whole() || self.blobs.has_garbage_copies(cutoff) {
            return none_forgotten();
        }
        let mut forgotten = 0;
        let mut highest_numbers = BTreeMap::<&Bucket, Version>::new();
        for path in paths {
            if self.has_only_expired_tombstone(path, cutoff)
                && let Some(versions) = self.keys.remove(path)
            {
                for record in versions.kept.values() {
                    let _collected_later = self.turn_into_garbage(now, record);
                }
                let highest = highest_numbers.entry(&path.bucket).or_insert(versions.last);
                *highest = versions.last.max(*highest);
                forgotten += 1;
            }
        }
        // New versions get numbers above their bucket's floor. Each call of `raise_floor` raises it, so call it once per bucket.
        for (bucket, highest) in highest_numbers {
            self.buckets.raise_floor(bucket, highest);
        }
        Answer::Garbage(GarbageAnswer::Forgotten(forgotten))
    }

    fn has_only_expired_tombstone(&self, path: &ObjectPath, cutoff: WallTime) -> bool {
        if !tombstones::expire_in(&path.bucket) {
            return false;
        }
        let Some(bucket) = self.buckets.get(&path.bucket) else { return false };
        let Some(versions) = self.keys.get(path) else { return false };
        let Some(current) = versions.current() else { return false };
        let is_only_tombstone = versions.kept.len() == 1 && current.state == State::Tombstone;
        is_only_tombstone && tombstones::is_due(bucket.rules(), current.written, cutoff)
    }
}
