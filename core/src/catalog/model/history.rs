//! The [history](crate::catalog::history) of the in-memory catalog.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::convert::Infallible;
use core::ops::{Bound, RangeBounds};
use core::time::Duration;

use super::blobs::{Blob, BlobState};
use super::{At, Catalog, Versions};
use crate::base::time::WallTime;
use crate::catalog::changes::subject::Subject;
use crate::catalog::history::{
    self, BucketId, Clocks, EventQuery, Kept, KeptQuery, Keys, Neighbours, Row, Tables, Usage,
};
use crate::catalog::interface::{Answer, Request};
use crate::catalog::listing::Scan;
use crate::catalog::record::{HeldBlob, VersionRecord};
use crate::catalog::settings::BucketSettings;
use crate::object::event::{Event, EventKind};
use crate::object::origin::OriginId;
use crate::object::{BlobId, Bucket, Key, ObjectPath, Version};

type Sure<T> = Result<T, Infallible>;

#[derive(Debug, Clone, Default)]
pub(super) struct History {
    clocks: Clocks,
    pub(super) deleted: BTreeMap<BucketId, String>,
    /// Their holders are those of their blobs.
    pub(super) kept: BTreeMap<BlobId, Kept>,
    /// By time and sequence, with how long servers had run.
    events: BTreeMap<(BucketId, WallTime, u64), (Event, Duration)>,
}

impl History {
    /// Oldest first.
    fn stamped(&self, id: &BucketId) -> impl DoubleEndedIterator<Item = &(Event, Duration)> {
        self.events
            .range((id.clone(), WallTime::EPOCH, 0)..=(id.clone(), WallTime::from_millis(u64::MAX), u64::MAX))
            .map(|(_, row)| row)
    }

    fn events(&self, id: &BucketId) -> impl DoubleEndedIterator<Item = &Event> {
        self.stamped(id).map(|(event, _)| event)
    }

    fn absences(&self, id: &BucketId, key: &Key, version: Version) -> Vec<(WallTime, WallTime)> {
        let own = self.events(id).filter(|event| event.version == version && event.path.key == *key);
        own.filter_map(|event| Some((event.gone?, event.time))).collect()
    }
}

fn is_in(scan: &Scan, key: &Key) -> bool {
    let range =
        (scan.from.as_ref().map(String::as_str), scan.until.as_deref().map_or(Bound::Unbounded, Bound::Excluded));
    RangeBounds::<str>::contains(&range, key.as_str())
}

impl Catalog {
    pub(super) fn held(&self, path: &ObjectPath, record: &VersionRecord) -> HeldBlob {
        let copies =
            self.blobs.by_id.get(&record.blob).map(|blob| (blob.holders(), blob.retired.iter().cloned().collect()));
        let (holders, retired) = copies.unwrap_or_default();
        HeldBlob { path: path.clone(), record: record.clone(), holders, retired }
    }
}

impl Tables for At<'_> {
    async fn ask(&mut self, request: &Request) -> Sure<Answer> {
        Ok(self.catalog.carry_out(self.now, request))
    }

    async fn mark(&mut self, subject: Subject) -> Sure<()> {
        self.catalog.changes.changed(self.now, subject);
        Ok(())
    }

    async fn is_whole(&mut self) -> Sure<bool> {
        Ok(!self.catalog.status.is_stale && !self.catalog.clearing.may_lack_objects)
    }

    async fn clocks(&mut self) -> Sure<Clocks> {
        Ok(self.catalog.history.clocks)
    }

    async fn note_ran(&mut self, ran: Duration) -> Sure<()> {
        self.catalog.history.clocks.ran = ran;
        Ok(())
    }

    async fn next_sequence(&mut self) -> Sure<u64> {
        let sequence = &mut self.catalog.history.clocks.sequence;
        *sequence = (*sequence + 1).max(self.now.as_millis().saturating_mul(1000).min(1 << 62));
        Ok(*sequence)
    }

    async fn settings(&mut self, bucket: &Bucket) -> Sure<Option<BucketSettings>> {
        Ok(self.catalog.buckets.settings(bucket))
    }

    async fn buckets_with_windows(&mut self) -> Sure<Vec<Bucket>> {
        Ok(self.catalog.buckets.with_setting(history::SETTING))
    }

    async fn deleted_buckets(&mut self, only: Option<&Bucket>) -> Sure<Vec<(BucketId, String)>> {
        Ok(self
            .catalog
            .history
            .deleted
            .clone()
            .into_iter()
            .filter(|(id, _)| only.is_none_or(|only| *only == id.bucket))
            .collect())
    }

    async fn set_deleted_bucket(&mut self, id: &BucketId, text: Option<&str>) -> Sure<()> {
        self.catalog.history.deleted.remove(id);
        self.catalog.history.deleted.extend(text.map(|text| (id.clone(), text.into())));
        Ok(())
    }

    async fn usage(&mut self) -> Sure<Vec<(BucketId, Usage)>> {
        let mut all: BTreeMap<_, Vec<_>> =
            self.catalog.history.events.keys().map(|(id, ..)| (id, Vec::new())).collect();
        self.catalog.history.kept.values().for_each(|kept| all.entry(&kept.id).or_default().push(kept));
        Ok(all.into_iter().map(|(id, kept)| (id.clone(), kept.into_iter().collect())).collect())
    }

    async fn live(&mut self, path: &ObjectPath, only: Option<Version>) -> Sure<Vec<Row>> {
        let catalog = &*self.catalog;
        let all = catalog.keys.get(path).into_iter().flat_map(|versions| versions.kept.values());
        let row = |record: &VersionRecord| Row::new(catalog.held(path, record), catalog.properties(record));
        Ok(all.filter(|record| only.is_none_or(|only| only == record.version)).map(row).collect())
    }

    async fn number_of(&mut self, path: &ObjectPath, id: &OriginId) -> Sure<Option<Version>> {
        let mut all = self.catalog.keys.get(path).into_iter().flat_map(|versions| versions.kept.values());
        let found = all.rfind(|record| self.catalog.properties(record).foreign_id().as_ref() == Some(id));
        Ok(found.map(|record| record.version))
    }

    async fn neighbours(&mut self, path: &ObjectPath, version: Version) -> Sure<Neighbours> {
        let versions = self.catalog.keys.get(path);
        let numbers = || versions.into_iter().flat_map(|versions| versions.kept.keys().copied());
        Ok(Neighbours {
            below: numbers().rfind(|other| *other < version),
            above: numbers().find(|other| *other > version),
            last: versions
                .map(|versions| versions.last)
                .max(self.catalog.buckets.get(&path.bucket).and_then(|bucket| bucket.floor)),
        })
    }

    async fn remove(&mut self, path: &ObjectPath, version: Version) -> Sure<()> {
        let _collected_later = self.catalog.remove_version(self.now, path, version);
        Ok(())
    }

    async fn use_number(&mut self, path: &ObjectPath, version: Version) -> Sure<()> {
        if self.catalog.buckets.get(&path.bucket).is_some() {
            let versions =
                self.catalog.keys.entry(path.clone()).or_insert(Versions { last: version, kept: BTreeMap::new() });
            versions.last = versions.last.max(version);
        }
        Ok(())
    }

    async fn keep(&mut self, kept: &Kept) -> Sure<()> {
        let HeldBlob { path, record, holders, retired } = kept.row.held.clone();
        let (holders, retired) = (holders.into_iter().collect(), retired.into_iter().collect());
        let blob = Blob { holders, retired, ..Blob::new(BlobState::Kept { path, version: record.version }) };
        self.catalog.blobs.by_id.insert(record.blob, blob);
        self.catalog.clearing.added(&record);
        self.catalog.history.kept.insert(record.blob, kept.clone());
        Ok(())
    }

    async fn release(&mut self, kept: &Kept, as_garbage: bool) -> Sure<()> {
        let record = &kept.row.held.record;
        self.catalog.history.kept.remove(&record.blob);
        let _collected_later = self.catalog.becomes_garbage(self.now, record);
        if !as_garbage {
            self.catalog.blobs.by_id.remove(&record.blob);
        }
        Ok(())
    }

    async fn kept(&mut self, query: KeptQuery<'_>) -> Sure<Vec<Kept>> {
        let is_meant = |kept: &&Kept| {
            let HeldBlob { path, record, .. } = &kept.row.held;
            match query {
                KeptQuery::Blobs(blobs) => blobs.contains(&record.blob),
                KeptQuery::Number(of, version) => path == of && record.version == version,
                KeptQuery::Around(id, key, at) => {
                    kept.id == *id && path.key == *key && (record.written..kept.gone).contains(&at)
                }
                KeptQuery::Gone { id, prefix, until, .. } => {
                    kept.id == *id && path.key.as_str().starts_with(prefix) && kept.gone <= until
                }
            }
        };
        let mut all: Vec<_> = self.catalog.history.kept.values().filter(is_meant).cloned().collect();
        if let KeptQuery::Gone { prefix, limit, .. } = query {
            all.sort_by_key(|Kept { row, gone, .. }| {
                if prefix.is_empty() { Ok(*gone) } else { Err((row.held.path.clone(), row.held.record.version)) }
            });
            all.truncate(limit);
        }
        all.iter_mut().for_each(|kept| kept.row.held = self.catalog.held(&kept.row.held.path, &kept.row.held.record));
        Ok(all)
    }

    async fn highest_kept(&mut self, id: &BucketId) -> Sure<Option<Version>> {
        Ok(self
            .catalog
            .history
            .kept
            .values()
            .filter(|kept| kept.id == *id)
            .map(|kept| kept.row.held.record.version)
            .max())
    }

    async fn present(
        &mut self,
        id: &BucketId,
        of_kept: bool,
        scan: &Scan,
        at: WallTime,
    ) -> Sure<Vec<(Key, VersionRecord)>> {
        let Catalog { history, keys, buckets, .. } = &*self.catalog;
        let mut all: Vec<_> = if of_kept {
            let own = history.kept.values().filter(|kept| kept.id == *id && kept.gone > at);
            own.map(|kept| (&kept.row.held.path.key, &kept.row.held.record)).collect()
        } else {
            let exists =
                buckets.get(&id.bucket).is_some_and(|live| live.created.unwrap_or(WallTime::EPOCH) == id.created);
            let own = keys.iter().filter(|(path, _)| exists && path.bucket == id.bucket);
            own.flat_map(|(path, versions)| versions.kept.values().map(|record| (&path.key, record))).collect()
        };
        all.retain(|(key, record)| {
            let was_absent =
                || history.absences(id, key, record.version).iter().any(|(gone, back)| (*gone..*back).contains(&at));
            is_in(scan, key) && record.written <= at && !was_absent()
        });
        all.sort_by_key(|(key, record)| (*key, core::cmp::Reverse(record.version)));
        all.dedup_by_key(|(key, _)| *key);
        Ok(all.into_iter().take(scan.most).map(|(key, record)| (key.clone(), record.clone())).collect())
    }

    async fn add_event(&mut self, id: &BucketId, event: &Event) -> Sure<()> {
        let history = &mut self.catalog.history;
        history.events.insert((id.clone(), event.time, event.sequence), (event.clone(), history.clocks.ran));
        Ok(())
    }

    async fn events(
        &mut self,
        id: &BucketId,
        EventQuery { keys, after, before, limit }: &EventQuery,
    ) -> Sure<Vec<Event>> {
        let is_meant = |event: &&Event| {
            let has_key = match keys {
                Keys::Prefix(prefix) => event.path.key.as_str().starts_with(prefix),
                Keys::One(key) => event.path.key == *key,
            };
            has_key && event.time > *after && before.is_none_or(|before| (event.time, event.sequence) < before)
        };
        Ok(self.catalog.history.events(id).rev().filter(is_meant).take(*limit).cloned().collect())
    }

    async fn last_change(&mut self, id: &BucketId, key: &Key) -> Sure<Option<WallTime>> {
        Ok(self.catalog.history.events(id).rfind(|event| event.path.key == *key).map(|event| event.time))
    }

    async fn amendments(&mut self, id: &BucketId, key: &Key, after: WallTime) -> Sure<Vec<Event>> {
        let later = self.catalog.history.events(id).rev().take_while(|event| event.time > after);
        Ok(later.filter(|event| event.path.key == *key && event.kind.property().is_some()).cloned().collect())
    }

    async fn absences(&mut self, id: &BucketId, key: &Key, version: Version) -> Sure<Vec<(WallTime, WallTime)>> {
        Ok(self.catalog.history.absences(id, key, version))
    }

    async fn changed_keys(&mut self, id: &BucketId, scan: &Scan) -> Sure<Vec<(Key, WallTime)>> {
        let own = self.catalog.history.events(id).filter(|event| is_in(scan, &event.path.key));
        Ok(BTreeMap::from_iter(own.map(|event| (event.path.key.clone(), event.time)))
            .into_iter()
            .take(scan.most)
            .collect())
    }

    async fn count_events(
        &mut self,
        id: &BucketId,
        prefix: &str,
        (after, until): (WallTime, WallTime),
    ) -> Sure<Vec<(EventKind, u64)>> {
        let within = self.catalog.history.events(id).filter(|event| after < event.time && event.time <= until);
        Ok(within.filter(|event| event.path.key.as_str().starts_with(prefix)).map(|event| (event.kind, 1)).collect())
    }

    async fn first_event(&mut self, id: &BucketId, until: WallTime, ran: Duration) -> Sure<Option<WallTime>> {
        let first = self.catalog.history.stamped(id).find(|(_, stamp)| *stamp >= ran);
        Ok(first.map(|(event, _)| event.time).filter(|time| *time <= until))
    }

    async fn drop_events(&mut self, id: &BucketId, prefix: &str, until: WallTime, limit: usize) -> Sure<usize> {
        let old = (id.clone(), WallTime::EPOCH, 0)..=(id.clone(), until, u64::MAX);
        Ok(self
            .catalog
            .history
            .events
            .extract_if(old, |_, (event, _)| event.path.key.as_str().starts_with(prefix))
            .take(limit)
            .count())
    }
}
