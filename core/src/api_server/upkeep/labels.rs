//! Tells the holders of a blob which version it became, so that a lost catalog can be rebuilt.
//!
//! The messages are sent some seconds after the commit, many blobs at a time. Sent one by one, they would double the
//! number of requests per PUT. Only a client that gets a version id waits for them (`deferred_answers`). If a message is lost, the next
//! copy check repeats it.

mod deferred_answers;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

pub(in crate::api_server) use self::deferred_answers::DeferredAnswer;
use self::deferred_answers::DeferredAnswers;
use super::context::UpkeepContext;
use super::state::{News, UpkeepState};
use super::task::Task;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId};
use crate::base::time::{Instant, earliest};
use crate::catalog::rebuild::LATE;
use crate::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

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
    sent: BTreeMap<OperationId, Vec<BlobId>>,
    pub(super) deferred_answers: DeferredAnswers,
    /// Whether the server is about to stop, so that nothing may wait.
    is_ending: bool,
}

impl Task for Labels {
    const ID: TaskId = deferred_answers::TASK;

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        earliest(self.at, self.deferred_answers.next_deadline())
    }

    /// Sends all pending labels if they are due.
    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        self.deferred_answers.wake(context);
        if self.at.take_if(|at| *at <= context.now).is_none() {
            return;
        }
        for (server, labels) in core::mem::take(&mut self.to_tell) {
            for labels in labels.chunks(MAX_BLOBS_AT_A_TIME) {
                let blobs = labels.iter().map(|label| label.blob).collect();
                if context.is_asked(&server) {
                    self.sent.insert(context.ask_held(Self::ID, server.clone(), labels.to_vec()), blobs);
                } else {
                    context.tell(News::Unlabelled(blobs));
                }
            }
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        let UpkeepInput::Held { ask, outcome } = input else { return };
        let unconfirmed = match self.sent.remove(&ask) {
            Some(blobs) => blobs,
            None => self.deferred_answers.answered(ask, &outcome.iter().flatten().copied().collect(), context),
        };
        if outcome.is_err() {
            context.tell(News::Unlabelled(unconfirmed));
        }
        context.tell(News::LabelsAnswered);
    }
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
        self.hurry(now);
    }

    /// Sends the pending labels without their delay.
    pub(super) fn hurry(&mut self, now: Instant) {
        self.at = self.at.and(Some(now));
    }

    /// Hurries only if this blob gets its label, too. Without one, a recovery would put it above those that have theirs.
    pub(super) fn hurry_for(&mut self, now: Instant, blob: BlobId) {
        if self.to_tell.values().flatten().any(|label| label.blob.split_shard().0 == blob) {
            self.hurry(now);
        }
    }

    /// The oldest blob of this run whose label is still to be confirmed.
    pub(super) fn oldest(&self, run: Incarnation) -> Option<BlobId> {
        let waiting = self.to_tell.values().flatten().map(|label| label.blob);
        let all = waiting.chain(self.sent.values().flatten().copied()).chain(self.deferred_answers.blobs());
        all.map(|blob| blob.split_shard().0).filter(|blob| blob.uploader() == run).min()
    }

    /// How many servers have labels pending.
    pub(super) fn len(&self) -> usize {
        self.to_tell.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::OperationId;
    use crate::base::time::WallTime;
    use crate::object::{BlobId, Version};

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
        assert_eq!(labels.at, Some(Instant::START + DELAY));
        add(&mut labels, 1);
        assert_eq!(labels.at, Some(Instant::START));
    }

    #[test]
    fn they_hurry_only_for_a_blob_that_waits() {
        let (mut labels, holder) = (Labels::default(), "10.0.0.1:1/4+2.3".parse::<Holder>().unwrap());
        let blob = BlobId::from_bytes([0; 16]);
        add(&mut labels, 1);
        labels.hurry_for(Instant::START, blob);
        assert_eq!(labels.at, Some(Instant::START + DELAY));
        let committed = CommittedBlob { blob, version: Version::FIRST, written: WallTime::EPOCH };
        labels.add(Instant::START, committed, &[holder.entry()]);
        labels.hurry_for(Instant::START, blob);
        assert_eq!(labels.at, Some(Instant::START));
    }

    #[test]
    fn at_the_end_nothing_waits() {
        let mut labels = Labels::default();
        add(&mut labels, 1);
        let now = Instant::START + Duration::from_secs(1);
        labels.end(now);
        assert_eq!(labels.at, Some(now));
        let mut labels = Labels::default();
        labels.end(Instant::START);
        assert_eq!(labels.at, None);
        add(&mut labels, 1);
        assert_eq!(labels.at, Some(Instant::START));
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
