//! Read-only requests.

use std::ops::Bound;

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, ListAnswer, VersionAnswer};
use lode_core::catalog::listing::{ListQuery, Listed, Listing, Page, Scan, TaggedRow};
use lode_core::catalog::origins::ObjectPage;
use lode_core::catalog::{BlobOutcome, BucketLock, BucketVersioning, Found, VersionRecord, VersionRules};
use lode_core::object::{BlobId, Bucket, Key, ObjectPath, Retention, Version};
use lode_core::s3::upload::storage_class_named;
use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _, Row, params};

use super::row::{self, Column, Holders, optional, value};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// A bucket's row in the catalog.
#[derive(Debug, Clone, Copy)]
pub(super) struct BucketRow {
    /// The bucket's ID in other tables.
    pub(super) id: i64,
    pub(super) retention: Retention,
    /// Creation time, if known.
    pub(super) created: Option<WallTime>,
    /// New versions get numbers above this one.
    pub(super) floor: Option<Version>,
    /// The versioning that was set through S3.
    pub(super) versioning: Option<BucketVersioning>,
    /// What the bucket says about locks, if it has them.
    pub(super) lock: Option<BucketLock>,
}

impl BucketRow {
    /// How the bucket treats versions.
    pub(super) const fn rules(self) -> VersionRules {
        VersionRules { retention: self.retention, versioning: self.versioning }
    }
}

pub(super) fn bucket(connection: &Connection, bucket: &Bucket) -> Result<Option<BucketRow>> {
    let mut select = connection.prepare_cached(
        "SELECT id, old_versions, created, floor, mode, since, s.value FROM buckets b
         LEFT JOIN bucket_creations c ON c.bucket = id LEFT JOIN bucket_versioning v ON v.bucket = id
         LEFT JOIN bucket_settings s ON s.bucket = id AND s.name = 'object-lock' WHERE b.name = ?1",
    )?;
    let found = select.query_row([bucket.as_str()], |row| {
        let (created, floor, versioning) = (optional(row, 2)?, optional(row, 3)?, row::versioning(row, 4)?);
        let (id, retention, lock) = (row.get(0)?, row::retention(row.get(1)?), row::lock(row, 6)?);
        Ok(BucketRow { id, retention, created, floor, versioning, lock })
    });
    found.optional()
}

/// What has become of the blob. `None` if the catalog does not know it.
pub(super) fn outcome(connection: &Connection, blob: BlobId) -> Result<Option<BlobOutcome>> {
    let mut kept = connection.prepare_cached(
        "SELECT version FROM versions WHERE blob = ?1 UNION ALL SELECT version FROM kept WHERE blob = ?1",
    )?;
    if let Some(version) = kept.query_row([blob.to_bytes()], |row| value(row, 0)).optional()? {
        return Ok(Some(BlobOutcome::Kept(version)));
    }
    let mut garbage = connection.prepare_cached("SELECT was FROM garbage WHERE blob = ?1")?;
    let was = garbage.query_row([blob.to_bytes()], |row| row.get::<_, Option<Column<Version>>>(0)).optional()?;
    Ok(was.map(|was| was.map_or(BlobOutcome::Condemned, |Column(version)| BlobOutcome::Gone(version))))
}

/// Like [`outcome`], for a blob that is about to be committed: a condemned blob stays condemned even after it was
/// forgotten.
pub(super) fn outcome_of_upload(connection: &Connection, blob: BlobId) -> Result<Option<BlobOutcome>> {
    if let Some(outcome) = outcome(connection, blob)? {
        return Ok(Some(outcome));
    }
    let select = "SELECT 1 FROM forgotten WHERE uploader = substr(?1, 1, 8) AND last >= ?1";
    Ok(connection.prepare_cached(select)?.exists([blob.to_bytes()])?.then_some(BlobOutcome::Condemned))
}

/// Whether the blob may have belonged to a version that the catalog has forgotten.
pub(super) fn may_be_forgotten_version(connection: &Connection, blob: BlobId) -> Result<bool> {
    let select = "SELECT 1 FROM forgotten_versions WHERE uploader = substr(?1, 1, 8) AND last >= ?1";
    connection.prepare_cached(select)?.exists([blob.to_bytes()])
}

/// The current version of a key.
pub(super) fn current(connection: &Connection, bucket: BucketRow, key: &Key) -> Result<Option<VersionRecord>> {
    let mut select = connection.prepare_cached(
        "SELECT version, blob, written, size, checksum, content_type, metadata, properties FROM versions
         WHERE bucket = ?1 AND key = ?2 ORDER BY version DESC LIMIT 1",
    )?;
    select.query_row(params![bucket.id, key.as_str()], row::record).optional()
}

pub(super) fn found(connection: &Connection, path: &ObjectPath, version: Option<Version>) -> Result<Option<Found>> {
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    let told = |row: &Row<'_>| {
        let holders: Holders = value(row, 8)?;
        Ok(Found { record: row::record(row)?, holders: holders.into_iter().collect() })
    };
    let Some(version) = version else {
        let mut select = connection.prepare_cached(
            "SELECT version, blob, written, size, checksum, content_type, metadata, properties, holders FROM versions
             WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2 ORDER BY version DESC LIMIT 1",
        )?;
        return select.query_row([bucket, key], told).optional();
    };
    let mut select = connection.prepare_cached(
        "SELECT version, blob, written, size, checksum, content_type, metadata, properties, holders FROM versions
         WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2 AND version = ?3",
    )?;
    select.query_row(params![bucket, key, row::version(version)?], told).optional()
}

/// The current versions of these keys, all from the same state.
pub(super) fn many(connection: &Connection, bucket: &Bucket, keys: &[Key]) -> Result<Answer> {
    let transaction = connection.unchecked_transaction()?;
    let read = |key: &Key| found(&transaction, &ObjectPath { bucket: bucket.clone(), key: key.clone() }, None);
    keys.iter().map(read).collect::<Result<_>>().map(VersionAnswer::FoundMany).map(Answer::Version)
}

pub(super) fn versions(
    connection: &Connection,
    path: &ObjectPath,
    before: Option<Version>,
    limit: usize,
) -> Result<Answer> {
    let mut select = connection.prepare_cached(
        "SELECT version, blob, written, size, checksum, content_type, metadata, properties FROM versions
         WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2 AND version <= ?3
         ORDER BY version DESC LIMIT ?4",
    )?;
    let last = before.map_or(Ok(i64::MAX), |before| row::version(before).map(|before| before - 1))?;
    let rows =
        select.query_map(params![path.bucket.as_str(), path.key.as_str(), last, row::limit(limit)], row::record)?;
    rows.collect::<Result<_>>().map(ListAnswer::VersionsOfKey).map(Answer::List)
}

/// A page of a listing.
pub(super) fn page(connection: &Connection, query: &ListQuery) -> Result<Option<Page>> {
    page_of(connection, query, SCAN)
}

/// A page of a listing of the rows that this statement selects.
pub(super) fn page_of(connection: &Connection, query: &ListQuery, select: &str) -> Result<Option<Page>> {
    let listing = read_all(connection, query, |transaction, bucket, scan, listing| {
        let rows = scanned(transaction, select, bucket, scan, listed)?;
        listing.read(scan, rows);
        Ok(())
    })?;
    Ok(listing.map(Listing::page))
}

/// A page of a listing with the objects' S3 tags.
pub(super) fn tagged_page(connection: &Connection, query: &ListQuery) -> Result<Option<ObjectPage>> {
    let listing = read_all(connection, query, |transaction, bucket, scan, listing| {
        let rows = scanned(transaction, SCAN_TAGGED, bucket, scan, |row| {
            let storage_class = storage_class_named(row.get_ref(6)?.as_str_or_null()?);
            Ok((TaggedRow { listed: listed(row)?, s3_tag: optional(row, 5)?, storage_class }, row.get(7)?))
        })?;
        listing.read_with_origins(scan, rows);
        Ok(())
    })?;
    Ok(listing.map(Listing::page_with_origins))
}

/// Reads the whole page in one transaction, so that all parts of it show the same state.
fn read_all<'a>(
    connection: &Connection,
    query: &'a ListQuery,
    read: impl Fn(&Connection, BucketRow, &Scan, &mut Listing<'a>) -> Result<()>,
) -> Result<Option<Listing<'a>>> {
    let transaction = connection.unchecked_transaction()?;
    let Some(bucket) = bucket(&transaction, &query.bucket)? else { return Ok(None) };
    let mut listing = Listing::new(query);
    while let Some(scan) = listing.scan() {
        read(&transaction, bucket, &scan, &mut listing)?;
    }
    Ok(Some(listing))
}

const SCAN: &str = "SELECT key, version, size, checksum, written FROM listed
                    WHERE bucket = ?1 AND key >= ?2 AND key < ?3 ORDER BY key LIMIT ?4";

const SCAN_TAGGED: &str = "SELECT key, version, size, checksum, written, s3_tag, storage_class, has_origin FROM listed
                           WHERE bucket = ?1 AND key >= ?2 AND key < ?3 ORDER BY key LIMIT ?4";

fn scanned<T>(
    connection: &Connection,
    select: &str,
    bucket: BucketRow,
    scan: &Scan,
    read: impl Fn(&Row<'_>) -> Result<T>,
) -> Result<Vec<T>> {
    let (from, until) = bounds(&scan.from, scan.until.as_deref());
    let mut select = connection.prepare_cached(select)?;
    let rows = select.query_map(params![bucket.id, from, until, row::limit(scan.most)], read)?;
    rows.collect()
}

/// A range of texts as values to compare with: the first one, and the first one behind the range.
pub(super) fn bounds(from: &Bound<String>, until: Option<&str>) -> (String, Value) {
    let from = match from {
        Bound::Included(from) => from.clone(),
        // The next possible string.
        Bound::Excluded(from) => format!("{from}\0"),
        Bound::Unbounded => String::new(),
    };
    // SQLite sorts every text before every blob, so an empty blob means no upper bound.
    (from, until.map_or(Value::Blob(Vec::new()), |until| Value::Text(until.to_owned())))
}

fn listed(row: &Row<'_>) -> Result<Listed> {
    Ok(Listed {
        key: value(row, 0)?,
        version: value(row, 1)?,
        size_bytes: value(row, 2)?,
        checksum: value(row, 3)?,
        written: value(row, 4)?,
    })
}
