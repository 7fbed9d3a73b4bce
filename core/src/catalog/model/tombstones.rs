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
    pub(super) fn expire_tombstones(&mut self, now: WallTime, paths: &[ObjectPath], age: Duration) -> Answer {
        let is_whole = !self.status.is_stale && !self.clearing.may_lack_objects;
        let cutoff = tombstones::cutoff(now, age).filter(|cutoff| is_whole && !self.blobs.has_garbage_copies(*cutoff));
        let Some(cutoff) = cutoff else { return Answer::Garbage(GarbageAnswer::Forgotten(0)) };
        let (mut forgotten, mut highest) = (0, BTreeMap::<&Bucket, Version>::new());
        for path in paths {
            if self.is_due(path, cutoff)
                && let Some(versions) = self.keys.remove(path)
            {
                for record in versions.kept.values() {
                    let _collected_later = self.becomes_garbage(now, record);
                }
                let last = highest.entry(&path.bucket).or_insert(versions.last);
                *last = versions.last.max(*last);
                forgotten += 1;
            }
        }
        highest.into_iter().for_each(|(bucket, last)| self.buckets.raise_floor(bucket, last));
        Answer::Garbage(GarbageAnswer::Forgotten(forgotten))
    }

    fn is_due(&self, path: &ObjectPath, cutoff: WallTime) -> bool {
        let bucket = self.buckets.get(&path.bucket).filter(|_| tombstones::expire_in(&path.bucket));
        let only = self.keys.get(path).filter(|versions| versions.kept.len() == 1).and_then(|only| only.current());
        bucket.zip(only).is_some_and(|(bucket, only)| {
            only.state == State::Tombstone && tombstones::is_due(bucket.rules(), only.written, cutoff)
        })
    }
}
