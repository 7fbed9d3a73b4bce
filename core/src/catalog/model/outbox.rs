//! The tables of the in-memory catalog for the [outbox](crate::catalog::outbox), where events wait until they are delivered.
//!
//! The trait [`Tables`] says what each method must do.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::convert::Infallible;

use super::At;
use crate::base::time::WallTime;
use crate::catalog::outbox::queue::{Backlog, Entry, Listener};
use crate::catalog::outbox::tables::Tables;
use crate::catalog::outbox::{HeldEvent, HeldQuery, Hold, Sight};
use crate::object::Bucket;

#[derive(Debug, Clone, Default)]
pub(super) struct Outbox {
    /// The entries, by the name of their queue and by sequence number.
    queues: BTreeMap<String, BTreeMap<u64, Entry>>,
    /// The retry state of the entries that are held back, with the same keys as in `queues`.
    holds: BTreeMap<String, BTreeMap<u64, Hold>>,
    /// The API servers whose clients listen for events, with one row for each bucket. An empty bucket name means all buckets.
    listeners: Vec<Listener>,
}

impl Tables for At<'_> {
    type Error = Infallible;

    async fn enqueue(&mut self, queue: &str, entry: Entry) -> Result<(), Infallible> {
        self.catalog.outbox.queues.entry(queue.into()).or_default().insert(entry.sequence, entry);
        Ok(())
    }

    async fn queued(&mut self, queue: &str, from: u64, limit: usize) -> Result<Vec<Entry>, Infallible> {
        let entries = self.catalog.outbox.queues.get(queue).into_iter().flat_map(|entries| entries.range(from..));
        Ok(entries.take(limit).map(|(_, entry)| entry.clone()).collect())
    }

    async fn sight(&mut self, record: &str, queues: &[String; 3], digest: &str) -> Result<Sight, Infallible> {
        let catalog = &*self.catalog;
        let find =
            |queue: &String| catalog.outbox.queues.get(queue)?.values().find(|entry| entry.notice.starts_with(digest));
        Ok(Sight {
            catalog: catalog.status.id.number(),
            is_stale: catalog.status.is_stale,
            may_lack_objects: catalog.clearing.may_lack_objects,
            record: catalog.records.get("target").and_then(|records| records.get(record)).cloned(),
            entries: queues.each_ref().map(|queue| find(queue).map(|entry| entry.sequence)),
        })
    }

    async fn excess(&mut self, queue: &str, keep: u64, limit: usize) -> Result<Vec<(u64, WallTime)>, Infallible> {
        let Some(entries) = self.catalog.outbox.queues.get(queue) else { return Ok(Vec::new()) };
        // The range has one number for each entry too many, so the zip ends before the last `keep` entries.
        let excess = entries.values().zip(keep..entries.len() as u64).take(limit);
        Ok(excess.map(|(entry, _)| (entry.sequence, entry.time)).collect())
    }

    async fn dequeue(&mut self, queue: &str, ranges: &[(u64, u64)]) -> Result<(), Infallible> {
        if let Some(entries) = self.catalog.outbox.queues.get_mut(queue) {
            entries.retain(|sequence, _| !ranges.iter().any(|(first, last)| (first..=last).contains(&sequence)));
            if let Some(holds) = self.catalog.outbox.holds.get_mut(queue) {
                holds.retain(|sequence, _| entries.contains_key(sequence));
            }
        }
        Ok(())
    }

    async fn held(&mut self, queue: &str, query: HeldQuery<'_>) -> Result<Vec<HeldEvent>, Infallible> {
        let outbox = &self.catalog.outbox;
        let Some(holds) = outbox.holds.get(queue) else { return Ok(Vec::new()) };
        let starting_at = |from: u64| holds.range(from..).map(|(_, hold)| hold);
        let found: Vec<_> = match query {
            HeldQuery::Page { from, limit } => starting_at(from).take(limit).collect(),
            HeldQuery::PageOfKey { key_digest, from, limit } => {
                starting_at(from).filter(|hold| hold.key_digest == key_digest).take(limit).collect()
            }
            HeldQuery::NextRetries { limit } => {
                let mut retries: Vec<_> = holds.values().filter(|hold| hold.retry_at.is_some()).collect();
                retries.sort_by_key(|hold| hold.retry_at);
                retries.truncate(limit);
                retries
            }
            HeldQuery::Sequences(sequences) => sequences.iter().filter_map(|sequence| holds.get(sequence)).collect(),
            HeldQuery::FirstOfKeys(digests) => {
                digests.iter().filter_map(|digest| holds.values().find(|hold| hold.key_digest == *digest)).collect()
            }
        };
        let event = |hold: &Hold| {
            let entry = outbox.queues.get(queue)?.get(&hold.sequence)?;
            Some(HeldEvent { entry: entry.clone(), hold: hold.clone() })
        };
        Ok(found.into_iter().filter_map(event).collect())
    }

    async fn set_holds(&mut self, new: &str, held: &str, holds: &[Hold]) -> Result<(), Infallible> {
        let outbox = &mut self.catalog.outbox;
        for hold in holds {
            // The entry is either new, or held already.
            let entry = [new, held].into_iter().find_map(|queue| outbox.queues.get_mut(queue)?.remove(&hold.sequence));
            let Some(entry) = entry else { continue };
            outbox.queues.entry(held.into()).or_default().insert(hold.sequence, entry);
            outbox.holds.entry(held.into()).or_default().insert(hold.sequence, hold.clone());
        }
        Ok(())
    }

    async fn backlogs(&mut self) -> Result<Vec<(String, Backlog)>, Infallible> {
        let all = self.catalog.outbox.queues.iter().filter_map(|(queue, entries)| {
            let oldest = entries.values().map(|entry| entry.time).min()?;
            Some((queue.clone(), Backlog { events: entries.len() as u64, oldest }))
        });
        Ok(all.collect())
    }

    async fn listeners(&mut self, bucket: Option<&Bucket>) -> Result<Vec<Listener>, Infallible> {
        let listens_to_bucket =
            |row: &&Listener| bucket.is_none_or(|bucket| row.bucket.is_empty() || row.bucket == bucket.as_str());
        Ok(self.catalog.outbox.listeners.iter().filter(listens_to_bucket).cloned().collect())
    }

    async fn set_listener(&mut self, queue: &str, buckets: &[&str], until: WallTime) -> Result<bool, Infallible> {
        let rows = &mut self.catalog.outbox.listeners;
        let had_any = rows.extract_if(.., |row| row.queue == queue).count() > 0;
        rows.extend(buckets.iter().map(|&bucket| Listener { queue: queue.into(), bucket: bucket.into(), until }));
        Ok(had_any)
    }
}
