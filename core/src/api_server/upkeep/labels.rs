//! Tells the holders of a blob which version it became, so that a lost catalog can be rebuilt.
//!
//! The messages are sent some seconds after the commit, many blobs at a time. Sent one by one, they would double the
//! number of requests per PUT. If a message is lost, the next audit repeats it.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::Task;
use super::context::UpkeepContext;
use crate::address::ServerAddress;
use crate::catalog::rebuild::LATE;
use crate::erasure::Holder;
use crate::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::time::Instant;

/// The delay after the first blob, unless one server is due to hear of very many blobs before that. During a rebuild, a
/// blob without a label counts as the latest version of its key, as long as no labeled version was written [`LATE`]
/// after it.
const DELAY: Duration = Duration::from_secs(10);
const _: () = assert!(DELAY.as_secs() < LATE.as_secs(), "labels are sent before a rebuild would miss them");

/// The labels to send, by server.
#[derive(Debug, Clone, Default)]
pub(super) struct Labels {
    to_tell: BTreeMap<ServerAddress, Vec<CommittedBlob>>,
    at: Option<Instant>,
    /// Whether the server is about to stop, so that nothing may wait.
    is_ending: bool,
}

impl Labels {
    /// Schedules a label for each copy or shard of a committed blob. `holders` are entries of the catalog.
    pub(super) fn add(&mut self, now: Instant, blob: CommittedBlob, holders: &[ServerAddress]) {
        let mut is_time = self.is_ending;
        for holder in holders.iter().map(Holder::of) {
            let label = CommittedBlob { blob: holder.stored_id(blob.blob), ..blob };
            let blobs = self.to_tell.entry(holder.server).or_default();
            blobs.push(label);
            is_time |= blobs.len() >= MAX_BLOBS_AT_A_TIME;
        }
        self.at = if is_time { Some(now) } else { self.at.or(Some(now + DELAY)) };
    }

    /// The server is about to stop: from now on labels are sent at once.
    pub(super) fn end(&mut self, now: Instant) {
        self.is_ending = true;
        self.at = self.at.and(Some(now));
    }

    /// How many servers have labels pending.
    pub(super) fn len(&self) -> usize {
        self.to_tell.len()
    }

    /// When to wake this task next.
    pub(super) const fn next_deadline(&self) -> Option<Instant> {
        self.at
    }

    /// Sends all pending labels if they are due.
    pub(super) fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.at.take_if(|at| *at <= context.now).is_none() {
            return;
        }
        for (server, blobs) in core::mem::take(&mut self.to_tell) {
            if !context.is_asked(&server) {
                continue;
            }
            for blobs in blobs.chunks(MAX_BLOBS_AT_A_TIME) {
                context.ask_held(Task::Labels, server.clone(), blobs.to_vec());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::{BlobId, Version};
    use crate::id::OperationId;
    use crate::time::WallTime;

    /// Adds this many committed blobs, all on one server.
    fn add(labels: &mut Labels, blobs: usize) {
        let blob = BlobId::of_upload(OperationId::from_bytes([1; 16]));
        let blob = CommittedBlob { blob, version: Version::FIRST, written: WallTime::EPOCH };
        let holder: ServerAddress = "10.0.0.1:1".parse().unwrap();
        (0..blobs).for_each(|_| labels.add(Instant::START, blob, core::slice::from_ref(&holder)));
    }

    #[test]
    fn they_wait_for_more_until_there_are_very_many() {
        let mut labels = Labels::default();
        add(&mut labels, MAX_BLOBS_AT_A_TIME - 1);
        assert_eq!(labels.next_deadline(), Some(Instant::START + DELAY));
        add(&mut labels, 1);
        assert_eq!(labels.next_deadline(), Some(Instant::START));
    }

    #[test]
    fn at_the_end_nothing_waits() {
        let mut labels = Labels::default();
        add(&mut labels, 1);
        let now = Instant::START + Duration::from_secs(1);
        labels.end(now);
        assert_eq!(labels.next_deadline(), Some(now));
        let mut labels = Labels::default();
        labels.end(Instant::START);
        assert_eq!(labels.next_deadline(), None);
        add(&mut labels, 1);
        assert_eq!(labels.next_deadline(), Some(Instant::START));
    }

    #[test]
    fn a_shard_is_labeled_under_its_own_id() {
        let (mut labels, holder) = (Labels::default(), "10.0.0.1:1/4+2.3".parse::<Holder>().unwrap());
        let blob =
            CommittedBlob { blob: BlobId::from_bytes([0; 16]), version: Version::FIRST, written: WallTime::EPOCH };
        labels.add(Instant::START, blob, &[holder.entry()]);
        assert_eq!(labels.to_tell[&holder.server], [CommittedBlob { blob: holder.stored_id(blob.blob), ..blob }]);
    }
}
