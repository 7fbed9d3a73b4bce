//! Versioning as S3 defines it: see [`lode_core::catalog::versioning`].

use lode_core::base::time::WallTime;
use lode_core::catalog::removal::Remover;
use lode_core::catalog::version_listing::{
    ListedVersion, VersionListing, VersionQuery, VersionRange, VersionRow, VersionScan, WhichVersion,
};
use lode_core::catalog::versioning::makes_null;
use lode_core::catalog::{CatalogAnswer, Garbage, State, VersionRecord, VersionRules, lock, tagging};
use lode_core::object::{Bucket, Key, ObjectPath, Properties, Version};
use rusqlite::{Connection, OptionalExtension as _, Row, params};

use super::read::{self, BucketRow};
use super::row::{self, optional, value};
use super::{bucket, commit, locks};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Changes how a bucket treats versions. Runs inside a transaction.
pub(super) fn change_rules(
    connection: &Connection,
    name: &Bucket,
    change: impl FnOnce(VersionRules) -> VersionRules,
) -> Result<CatalogAnswer> {
    let Some(found) = read::bucket(connection, name)? else { return Ok(CatalogAnswer::NoSuchBucket) };
    let rules = change(found.rules());
    if !locks::allow(found, rules) {
        return Ok(CatalogAnswer::Locked);
    }
    let VersionRules { retention, versioning } = rules;
    if let Some(versioning) = versioning {
        let mut insert = connection
            .prepare_cached("INSERT OR REPLACE INTO bucket_versioning (bucket, mode, since) VALUES (?1, ?2, ?3)")?;
        insert.execute(params![found.id, versioning.mode.as_str(), row::time(versioning.since)?])?;
    }
    bucket::set_retention(connection, name, retention)
}

/// Marks the new version if it is a tombstone, and removes the version `null` that it replaces. Does nothing if the
/// bucket's versioning is not suspended. Returns what became garbage, latest first. Runs inside a transaction.
pub(super) fn replace_null(
    connection: &Connection,
    now: WallTime,
    bucket: BucketRow,
    path: &ObjectPath,
    new: &VersionRecord,
) -> Result<Vec<Garbage>> {
    let rules = bucket.rules();
    if !rules.replaces_null() {
        return Ok(Vec::new());
    }
    if new.state == State::Tombstone {
        let mark = Properties::default().with_versioning(rules.mark()).to_string();
        let mut update = connection.prepare_cached("UPDATE versions SET properties = ?2 WHERE blob = ?1")?;
        update.execute(params![new.blob.to_bytes(), mark])?;
    }
    let is_null = |row: &VersionRow| row.version != new.version && rules.is_null(row.mark, row.written);
    let of_key = versions(connection, bucket, &path.key, i64::MAX, usize::MAX)?;
    let mut garbage = Vec::new();
    for row in of_key.into_iter().filter(is_null) {
        if locks::refusal(connection, now, path, row.version, Remover::Client)?.is_none() {
            garbage.extend(commit::becomes_garbage(connection, now, bucket, path, row.version)?);
        }
    }
    Ok(garbage)
}

/// Changes a property of an object's version. Runs inside a transaction.
pub(super) fn change_property(
    connection: &Connection,
    path: &ObjectPath,
    version: Version,
    name: &str,
    new: Option<&str>,
) -> Result<CatalogAnswer> {
    if lock::is_property(name) {
        return Ok(CatalogAnswer::Locked);
    }
    let found = read::found(connection, path, Some(version))?.map(|found| found.record);
    let (blob, mut properties) = match found.map(|record| (record.blob, record.state)) {
        Some((blob, State::Object(stored))) => (blob, stored.metadata.properties().clone()),
        Some((blob, State::Tombstone)) if makes_null(name, new) => (blob, Properties::default()),
        Some((_, State::Tombstone)) | None => return Ok(CatalogAnswer::NoSuchVersion),
    };
    if tagging::change(&mut properties, name, new).is_err() {
        return Ok(CatalogAnswer::TooLong);
    }
    let mut update = connection.prepare_cached("UPDATE versions SET properties = ?2 WHERE blob = ?1")?;
    update.execute(params![blob.to_bytes(), row::properties(&properties)])?;
    if tagging::is_marked(&properties) && !path.bucket.is_hidden() {
        locks::expect_note(connection, blob)?;
    }
    Ok(CatalogAnswer::Done)
}

/// A page of a listing of versions.
pub(super) fn list(connection: &Connection, query: &VersionQuery) -> Result<CatalogAnswer> {
    // All parts of the page show the same state.
    let transaction = connection.unchecked_transaction()?;
    let Some(bucket) = read::bucket(&transaction, &query.bucket)? else {
        return Ok(CatalogAnswer::ListedVersions(None));
    };
    let mut listing = VersionListing::new(query, bucket.rules());
    while let Some(scan) = listing.scan() {
        let rows = scanned(&transaction, bucket, scan)?;
        listing.read(rows);
    }
    Ok(CatalogAnswer::ListedVersions(Some(listing.page())))
}

/// Finds a version as S3 shows it.
pub(super) fn find(connection: &Connection, path: &ObjectPath, which: WhichVersion) -> Result<CatalogAnswer> {
    let transaction = connection.unchecked_transaction()?;
    let Some(bucket) = read::bucket(&transaction, &path.bucket)? else { return Ok(CatalogAnswer::FoundVersion(None)) };
    let one = |last| Ok::<_, rusqlite::Error>(versions(&transaction, bucket, &path.key, last, 1)?.into_iter().next());
    let found = match which {
        WhichVersion::Latest => one(i64::MAX)?,
        WhichVersion::Number(number) => one(row::version(number)?)?.filter(|row| row.version == number),
        WhichVersion::Null => return find_null(&transaction, bucket, &path.key),
    };
    Ok(CatalogAnswer::FoundVersion(found.and_then(|row| row.shown(bucket.rules()))))
}

fn find_null(connection: &Connection, bucket: BucketRow, key: &Key) -> Result<CatalogAnswer> {
    let is_null = |version: &ListedVersion| version.is_null;
    let rows = versions(connection, bucket, key, i64::MAX, usize::MAX)?;
    let found = rows.into_iter().filter_map(|row| row.shown(bucket.rules())).find(is_null);
    Ok(CatalogAnswer::FoundVersion(found))
}

fn scanned(
    connection: &Connection,
    bucket: BucketRow,
    VersionScan { range, most }: &VersionScan,
) -> Result<Vec<VersionRow>> {
    let (mut from, until) = match range {
        VersionRange::Within { key, before } => {
            return versions(connection, bucket, key, row::version(*before)? - 1, *most);
        }
        VersionRange::Keys { from, until } => read::bounds(from, until.as_deref()),
    };
    // The primary key has the versions of a key in ascending order, so each key is read by itself, backwards.
    let mut next = connection
        .prepare_cached("SELECT key FROM versions WHERE bucket = ?1 AND key >= ?2 AND key < ?3 ORDER BY key LIMIT 1")?;
    let mut rows = Vec::new();
    while rows.len() < *most {
        let key: Option<Key> = next.query_row(params![bucket.id, from, until], |row| value(row, 0)).optional()?;
        let Some(key) = key else { break };
        rows.extend(versions(connection, bucket, &key, i64::MAX, *most - rows.len())?);
        from = format!("{key}\0");
    }
    Ok(rows)
}

/// At most `most` versions of a key up to the number `last`, latest first.
fn versions(connection: &Connection, bucket: BucketRow, key: &Key, last: i64, most: usize) -> Result<Vec<VersionRow>> {
    let mut select = connection.prepare_cached(
        "SELECT version, written, size, checksum, properties FROM versions
         WHERE bucket = ?1 AND key = ?2 AND version <= ?3 ORDER BY version DESC LIMIT ?4",
    )?;
    let rows =
        select.query_map(params![bucket.id, key.as_str(), last, row::limit(most)], |row| version_row(key, row))?;
    let mut rows: Vec<VersionRow> = rows.collect::<Result<_>>()?;
    let Some(first) = rows.first_mut() else { return Ok(rows) };
    let mut later =
        connection.prepare_cached("SELECT 1 FROM versions WHERE bucket = ?1 AND key = ?2 AND version > ?3 LIMIT 1")?;
    let number = row::version(first.version)?;
    first.is_latest = last == i64::MAX || !later.exists(params![bucket.id, key.as_str(), number])?;
    Ok(rows)
}

fn version_row(key: &Key, row: &Row<'_>) -> Result<VersionRow> {
    let content = match optional(row, 2)? {
        Some(size_bytes) => Some((size_bytes, value(row, 3)?)),
        None => None,
    };
    let properties: Properties = optional(row, 4)?.unwrap_or_default();
    Ok(VersionRow::new(key.clone(), value(row, 0)?, value(row, 1)?, content, &properties))
}
