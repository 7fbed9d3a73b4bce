//! The keys that a replica has failed to copy: when they are tried again, and what the operator can do with them.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::time::WallTime;
use crate::catalog::outbox::{Change, Entry, Lane, ReplicaReport, Sight};
use crate::catalog::query::outbox;
use crate::catalog::replica::ReplicaProgress;
use crate::catalog::target::TargetId;
use crate::s3::error::S3Error;
use crate::s3_service::Service;

/// The pauses after each refusal, in seconds. After the last one, the key waits for a change, a scan or the operator.
const REFUSAL_PAUSES: [u64; 4] = [10, 600, 3600, 86_400];

/// The number of refusals after which the pause is an hour.
pub(super) const HOURLY_REFUSALS: u64 = 3;

/// The sequence with which a new entry is queued, so that the catalog assigns it one.
pub(super) const NEW_SEQUENCE: u64 = 0;

/// How many entries are moved in one transaction.
const BATCH: usize = 500;

/// What the operator wants done with failed keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::s3_service) enum Resolution {
    Retry,
    Drop,
}

/// A parsed entry of a queue.
pub(super) struct Queued {
    pub(super) sequence: u64,
    pub(super) time: WallTime,
    pub(super) change: Change,
}

impl Queued {
    /// Parses an entry. A damaged one becomes a request for a scan, which finds whatever the entry was about.
    pub(super) fn from_entry(entry: &Entry) -> Self {
        let change = Change::from_entry(entry).unwrap_or(Change { needs_scan: true, ..Change::default() });
        Self { sequence: entry.sequence, time: entry.time, change }
    }
}

impl Change {
    /// The earliest time for the next attempt, or `None` if there is no automatic one.
    pub(in crate::s3_service) fn next_attempt(&self) -> Option<WallTime> {
        let Some(last) = self.refused_at else { return Some(WallTime::EPOCH) };
        let pause = REFUSAL_PAUSES.get(usize::try_from(self.refusals.saturating_sub(1)).ok()?)?;
        Some(last + Duration::from_secs(*pause))
    }
}

impl Service {
    /// Reads the key's entry that `sight` has found in this queue.
    pub(super) async fn queued_change(
        &self,
        id: &TargetId,
        lane: Lane,
        key: &str,
        sight: &Sight,
    ) -> Result<Option<Queued>, S3Error> {
        let Some(sequence) = sight.entries[lane as usize] else { return Ok(None) };
        let entries = self.query_directly(outbox::read(id, lane, sequence, 1)).await?;
        Ok(entries.first().map(Queued::from_entry).filter(|queued| queued.change.key == key))
    }

    pub(super) async fn failure_of(&self, id: &TargetId, key: &str) -> Result<Option<Queued>, S3Error> {
        let sight = self.query_directly(outbox::look(id, key)).await?;
        self.queued_change(id, Lane::Failed, key, &sight).await
    }

    /// Retries or drops the failure of one key, or of all. Returns how many there were.
    pub(in crate::s3_service) async fn resolve_failures(
        &self,
        report: &ReplicaReport,
        key: Option<&str>,
        resolution: Resolution,
    ) -> Result<u64, S3Error> {
        let id = &report.id;
        if let Some(key) = key {
            let failure = self.failure_of(id, key).await?;
            return self.resolve_batch(id, Vec::from_iter(failure), resolution).await;
        }
        let mut count = 0;
        // Keys that fail again return to the end of the queue, so it may never be empty.
        while count < report.failed() {
            let entries = self.query_directly(outbox::read(id, Lane::Failed, 0, BATCH)).await?;
            count += self.resolve_batch(id, entries.iter().map(Queued::from_entry).collect(), resolution).await?;
            if entries.len() < BATCH {
                break;
            }
        }
        Ok(count)
    }

    async fn resolve_batch(
        &self,
        id: &TargetId,
        failures: Vec<Queued>,
        resolution: Resolution,
    ) -> Result<u64, S3Error> {
        let count = failures.len() as u64;
        if count == 0 {
            return Ok(0);
        }
        let done = failures.iter().map(|failure| (Lane::Failed, failure.sequence)).collect();
        let mut retries = Vec::new();
        match resolution {
            Resolution::Retry => {
                for Queued { time, change, .. } in failures {
                    retries.push((NEW_SEQUENCE, time, Change { error: None, refusals: 0, refused_at: None, ..change }));
                }
            }
            Resolution::Drop => {
                let first = self.query_directly(outbox::read(id, Lane::Failed, 0, failures.len() + 1)).await?;
                let note = |progress: &mut ReplicaProgress| {
                    progress.dropped += count;
                    // The flag says that versions were skipped because the target refused them. It is cleared with the last
                    // failure.
                    progress.has_skipped &= first.len() > failures.len();
                };
                self.change_replica_progress(id, &note).await?;
            }
        }
        // Entries without an error are added to the queue `Found`, so the retries leave the queue of failures.
        self.query_directly(outbox::settle(id, done, retries)).await?;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_retries_of_a_refused_key_end() {
        let after =
            |refusals| Change { refusals, refused_at: Some(WallTime::EPOCH), ..Change::default() }.next_attempt();
        assert_eq!(Change::default().next_attempt(), Some(WallTime::EPOCH));
        assert_eq!(after(1), Some(WallTime::from_millis(10_000)));
        assert_eq!(after(5), None);
    }
}
