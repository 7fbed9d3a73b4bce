//! Reads a bucket as it was at some time. Such a *view* looks like a bucket without versioning, and answers the ordinary requests
//! that read one.
//!
//! A request reads a view if its bucket was made by `Bucket::at`, which adds the time to the name. A version was *present* at a
//! time if it was written by then, and had not been removed or was back. The view shows the highest present version of each key.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::ops::Bound;
use core::time::Duration;

use super::request::Column;
use super::rows::{BucketId, KeptQuery, Row};
use super::tables::Tables;
use super::window;
use crate::base::time::WallTime;
use crate::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, ListAnswer, ListRequest, Request, VersionAnswer, VersionRequest,
};
use crate::catalog::listing::{ListQuery, Listing, MAX_PAGE, Scan, TaggedRow};
use crate::catalog::origins::request::{ObjectPage, OriginRequest};
use crate::catalog::record::{Found, State, VersionRecord};
use crate::catalog::settings::{BucketRecord, BucketSettings};
use crate::catalog::version_listing::{
    ListedVersion, VersionMarker, VersionPage, VersionQuery, VersionRow, WhichVersion,
};
use crate::catalog::{origins, tagging};
use crate::object::event::{Event, EventKind};
use crate::object::origin::Origin;
use crate::object::{Bucket, BucketSize, Key, Properties, Retention, Version};

/// The most steps of a time line.
const MAX_COLUMNS: u32 = 1000;

/// The view that this request reads, if any.
pub(super) fn bucket_read_by(request: &Request) -> Option<&Bucket> {
    let bucket =
        if let Request::Version(VersionRequest::Read { path, .. } | VersionRequest::Find { path, .. }) = request {
            &path.bucket
        } else if let Request::List(
            ListRequest::Objects(ListQuery { bucket, .. })
            | ListRequest::TaggedObjects(ListQuery { bucket, .. })
            | ListRequest::Versions(VersionQuery { bucket, .. }),
        )
        | Request::Version(VersionRequest::ReadMany { bucket, .. })
        | Request::Bucket(
            BucketRequest::Describe { bucket: Some(bucket) }
            | BucketRequest::Settings { bucket }
            | BucketRequest::Configuration { bucket },
        ) = request
        {
            bucket
        } else {
            match request.as_origins()? {
                OriginRequest::List(query) => &query.bucket,
                OriginRequest::Objects(query) => &query.bucket,
                OriginRequest::Find(path, _) => &path.bucket,
            }
        };
    bucket.as_view().is_some().then_some(bucket)
}

/// A bucket at one time.
struct View {
    /// `None` if no undo window of a bucket with this name covers the time.
    id: Option<BucketId>,
    at: WallTime,
    /// Under these prefixes it shows nothing, because it could show what a purged version has hidden.
    purged: Vec<String>,
}

/// Answers a request for which `bucket_read_by` returns a view. If no undo window covers its time, the bucket seems not to exist.
pub(super) async fn answer<T: Tables>(tables: &mut T, request: &Request) -> Result<Answer, T::Error> {
    // Each object of a view has the ID `null`, and none has an ID from its origin. So a request that asks for origins is treated
    // like the ordinary one.
    let plain = request.as_origins().map(OriginRequest::plain);
    let request = plain.as_ref().unwrap_or(request);
    let Some(name) = bucket_read_by(request) else { unreachable!("the request reads a view") };
    let Some((bucket, at)) = name.as_view() else { unreachable!("the request reads a view") };
    let (id, window) = window::find_at(tables, &bucket, at).await?.unzip();
    let purged = window
        .into_iter()
        .flat_map(|window| window.purged)
        .filter(|(_, until)| at < *until)
        .map(|(prefix, _)| prefix)
        .collect();
    let view = View { id, at, purged };
    let record = view.id.as_ref().map(|id| BucketRecord::new(name.clone(), Retention::Old(0), Some(id.created)));
    Ok(if let Request::Version(VersionRequest::Read { path, version }) = request {
        Answer::Version(VersionAnswer::Found(match version {
            Some(version) => view.read_version(tables, &path.key, *version).await?,
            None => view.read(tables, &path.key).await?,
        }))
    } else if let Request::Version(VersionRequest::ReadMany { keys, .. }) = request {
        let mut all = Vec::new();
        for key in keys {
            all.push(view.read(tables, key).await?);
        }
        Answer::Version(VersionAnswer::FoundMany(all))
    } else if let Request::Version(VersionRequest::Find { path, which }) = request {
        let found = view.read(tables, &path.key).await?.and_then(|found| as_version(&path.key, &found.record));
        Answer::Version(VersionAnswer::FoundListed(
            found.filter(|found| !matches!(which, WhichVersion::Number(other) if *other != found.version)),
        ))
    } else if let Request::List(ListRequest::Objects(query)) = request {
        Answer::List(ListAnswer::Objects(view.list(tables, query).await?.map(|(listed, _)| listed.page)))
    } else if let Request::List(ListRequest::TaggedObjects(query)) = request {
        origins::objects(view.list(tables, query).await?, plain.is_some())
    } else if let Request::List(ListRequest::Versions(query)) = request {
        let VersionQuery { bucket, prefix, delimiter, after, limit } = query.clone();
        let query = ListQuery { bucket, prefix, delimiter, after: after.map(|after| after.key), limit };
        Answer::List(ListAnswer::Versions(view.list(tables, &query).await?.map(as_versions)))
    } else if matches!(request, Request::Bucket(BucketRequest::Describe { .. })) {
        Answer::Bucket(BucketAnswer::Records(record.into_iter().collect()))
    } else {
        let size = matches!(request, Request::Bucket(BucketRequest::Settings { .. })).then(BucketSize::default);
        Answer::Bucket(BucketAnswer::Settings(
            record.map(|record| BucketSettings::new(record, BTreeMap::new()).with_size(size)),
        ))
    })
}

impl View {
    fn is_purged(&self, key: &Key) -> bool {
        self.purged.iter().any(|prefix| key.as_str().starts_with(prefix))
    }

    async fn read<T: Tables>(&self, tables: &mut T, key: &Key) -> Result<Option<Found>, T::Error> {
        let Some(id) = &self.id else { return Ok(None) };
        if self.is_purged(key) {
            return Ok(None);
        }
        let scan = only(key);
        let live = present_live(tables, id, &scan, self.at).await?.pop().map(|(_, record)| record.version);
        let kept = present_kept(tables, id, &scan, self.at).await?.pop();
        let higher_kept_blob = kept.filter(|(_, kept)| Some(kept.version) > live).map(|(_, kept)| kept.blob);
        let row = match higher_kept_blob {
            Some(blob) => tables.kept(KeptQuery::Blobs(&[blob])).await?.pop().map(|kept| kept.row),
            None if live.is_some() => tables.live(&id.path(key.clone()), live).await?.pop(),
            None => None,
        };
        self.shown(tables, id, row).await
    }

    /// Reads a version that was present, even if it was not the current one.
    async fn read_version<T: Tables>(
        &self,
        tables: &mut T,
        key: &Key,
        version: Version,
    ) -> Result<Option<Found>, T::Error> {
        let Some(id) = &self.id else { return Ok(None) };
        if self.is_purged(key) {
            return Ok(None);
        }
        let row = present_versions(tables, id, key, Some(version), self.at).await?.pop();
        self.shown(tables, id, row).await
    }

    /// A version as the view shows it: with its tags and ACL of that time, and without an id.
    async fn shown<T: Tables>(
        &self,
        tables: &mut T,
        id: &BucketId,
        row: Option<Row>,
    ) -> Result<Option<Found>, T::Error> {
        let Some(row) = row.filter(|row| row.is_object()) else { return Ok(None) };
        let mut record = before_amendments(&tables.amendments(id, &row.held.path.key, self.at).await?, row.held.record);
        if let State::Object(stored) = &mut record.state {
            let mut properties = stored.metadata.properties().clone().with_versioning(None);
            let origin = properties.origin().map(|origin| Origin { id: None, ..origin }.to_string());
            let _is_smaller = properties.change(Properties::ORIGIN, origin.as_deref());
            stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
        }
        Ok(Some(Found { record, holders: row.held.holders }))
    }

    async fn list<T: Tables>(&self, tables: &mut T, query: &ListQuery) -> Result<Option<ObjectPage>, T::Error> {
        let Some(id) = &self.id else { return Ok(None) };
        let mut listing = Listing::new(query);
        while let Some(scan) = listing.scan() {
            let mut rows = Vec::new();
            let mut rest = Some(scan.clone());
            while rows.len() < scan.most
                && let Some(next) = rest
            {
                rest = self.read_some(tables, id, next, &mut rows).await?;
            }
            rows.truncate(scan.most);
            listing.read_with_origins(&scan, rows);
        }
        Ok(Some(listing.page_with_origins()))
    }

    /// Adds the objects at the beginning of the range to `rows`, and returns the rest of the range.
    async fn read_some<T: Tables>(
        &self,
        tables: &mut T,
        id: &BucketId,
        whole: Scan,
        rows: &mut Vec<(TaggedRow, bool)>,
    ) -> Result<Option<Scan>, T::Error> {
        let Highest { all, last } = highest_versions(tables, id, &whole, self.at).await?;
        rows.extend(
            all.iter()
                .filter(|(key, _)| !self.is_purged(key))
                .filter_map(|(key, record)| TaggedRow::from_record(key, record)),
        );
        Ok(last.map(|last| Scan {
            from: Bound::Excluded(last.as_str().into()),
            most: (whole.most * 2).min(MAX_PAGE),
            ..whole
        }))
    }
}

/// The highest present version of each key at the beginning of a range. It may be a tombstone.
pub(super) struct Highest {
    pub(super) all: Vec<(Key, VersionRecord)>,
    /// The last key that was looked at. `None` if the range has no more.
    pub(super) last: Option<Key>,
}

pub(super) async fn highest_versions<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    whole: &Scan,
    at: WallTime,
) -> Result<Highest, T::Error> {
    let up_to =
        |last: Option<&Key>| Scan { until: last.map_or(whole.until.clone(), |last| only(last).until), ..whole.clone() };
    // Only keys with events have versions that were not present. So this limits how many the database has to skip.
    let changed = tables.changed_keys(id, whole).await?;
    let last = changed.get(whole.most - 1).map(|(key, _)| key.clone());
    let mut all = present_live(tables, id, &up_to(last.as_ref()), at).await?;
    let last = all.get(whole.most - 1).map(|(key, _)| key.clone()).or(last);
    if changed.iter().any(|(_, time)| *time > at) {
        all.extend(present_kept(tables, id, &up_to(last.as_ref()), at).await?);
        // Each key keeps only the higher of its live and its kept version.
        all.sort_by(|(one, first), (other, second)| one.cmp(other).then(second.version.cmp(&first.version)));
        all.dedup_by(|(one, _), (other, _)| one == other);
    }
    Ok(Highest { all, last })
}

/// The versions of a key that were present at this time, oldest first; or only the one with this number.
pub(super) async fn present_versions<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    key: &Key,
    number: Option<Version>,
    at: WallTime,
) -> Result<Vec<Row>, T::Error> {
    let path = id.path(key.clone());
    let query = number.map_or(KeptQuery::Around(id, key, at), |number| KeptQuery::Number(&path, number));
    let kept = tables.kept(query).await?.into_iter().filter(|kept| kept.id == *id && kept.gone > at);
    let mut rows: Vec<Row> = kept.map(|kept| kept.row).collect();
    if tables.settings(&id.bucket).await?.is_some_and(|live| BucketId::from_record(&live.record) == *id) {
        rows.extend(tables.live(&path, number).await?);
    }
    rows.retain(|row| row.held.record.written <= at);
    rows.sort_by_key(|row| row.held.record.version);
    let mut present = Vec::new();
    for row in rows {
        if !was_absent(tables, id, key, row.held.record.version, at).await? {
            present.push(row);
        }
    }
    Ok(present)
}

/// Whether the version was kept at this time, and an undo has brought it back later.
pub(super) async fn was_absent<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    key: &Key,
    version: Version,
    at: WallTime,
) -> Result<bool, T::Error> {
    let absences = tables.absences(id, key, version).await?;
    Ok(absences.iter().any(|(gone, back)| (*gone..*back).contains(&at)))
}

/// Calls [`Tables::present`] for the live versions.
pub(super) async fn present_live<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    scan: &Scan,
    at: WallTime,
) -> Result<Vec<(Key, VersionRecord)>, T::Error> {
    tables.present(id, false, scan, at).await
}

/// Calls [`Tables::present`] for the kept versions.
async fn present_kept<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    scan: &Scan,
    at: WallTime,
) -> Result<Vec<(Key, VersionRecord)>, T::Error> {
    tables.present(id, true, scan, at).await
}

/// Returns the range that contains only this key. No key contains NUL, so none lies between it and the range's end.
pub(super) fn only(key: &Key) -> Scan {
    Scan { from: Bound::Included(key.as_str().into()), until: Some(format!("{}\u{1}", key.as_str())), most: 1 }
}

/// A version with the tags and the ACL that it had before these [amendments](Tables::amendments), which are the events that have
/// changed them. They must be ordered latest first, so that the oldest value wins.
pub(super) fn before_amendments(amendments: &[Event], mut record: VersionRecord) -> VersionRecord {
    let State::Object(stored) = &mut record.state else { return record };
    for event in amendments.iter().filter(|event| event.version == record.version) {
        let mut properties = stored.metadata.properties().clone();
        if let Some(name) = event.kind.property()
            && tagging::change(&mut properties, name, event.old_value.as_deref()).is_ok()
        {
            stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
        }
    }
    record
}

/// Shows an object as the only version of its key, with the ID `null`.
fn as_version(key: &Key, record: &VersionRecord) -> Option<ListedVersion> {
    let stored = record.stored()?;
    let row = VersionRow::new(
        key.clone(),
        record.version,
        record.modified(),
        Some((stored.size_bytes, stored.checksum)),
        stored.metadata.properties(),
    );
    VersionRow { is_latest: true, ..row }.shown(Default::default())
}

fn as_versions((listed, _): ObjectPage) -> VersionPage {
    let versions = listed.null_versions();
    VersionPage {
        versions,
        prefixes: listed.page.prefixes,
        next: listed.page.next.map(|key| VersionMarker { key, version: None }),
    }
}

/// Counts the events under a prefix in consecutive steps of time, the first of which begins at `after`.
pub(super) async fn timeline<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    prefix: &str,
    mut after: WallTime,
    step: Duration,
    columns: u32,
) -> Result<Vec<Column>, T::Error> {
    let mut all = alloc::vec![Column::default(); columns.min(MAX_COLUMNS) as usize];
    for column in &mut all {
        for (kind, count) in tables.count_events(id, prefix, (after, after + step)).await? {
            let is_deletion = matches!(kind, EventKind::Deleted | EventKind::Marked | EventKind::Removed);
            if is_deletion {
                column.deletions += count;
            } else {
                column.writes += count;
            }
        }
        after = after + step;
    }
    Ok(all)
}
