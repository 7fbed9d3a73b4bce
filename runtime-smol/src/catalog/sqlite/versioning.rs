//! Versioning as S3 defines it: see [`lode_core::catalog::versioning`].

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, VersionAnswer};
use lode_core::catalog::origins::{self, OriginPage, OriginRequest, Wanted, WithOrigin};
use lode_core::catalog::removal::Remover;
use lode_core::catalog::version_listing::{
    ListedVersion, VersionListing, VersionQuery, VersionRange, VersionRow, VersionScan, WhichVersion,
};
use lode_core::catalog::{Garbage, State, VersionRules, lock, tagging};
use lode_core::object::origin::OriginId;
use lode_core::object::{BlobId, Bucket, Key, ObjectPath, Properties, Version};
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
) -> Result<Answer> {
    let Some(found) = read::bucket(connection, name)? else { return Ok(Answer::NoSuchBucket) };
    let rules = change(found.rules());
    if !locks::allow(found, rules) {
        return Ok(Answer::Locked);
    }
    let VersionRules { retention, versioning } = rules;
    if let Some(versioning) = versioning {
        let mut insert = connection
            .prepare_cached("INSERT OR REPLACE INTO bucket_versioning (bucket, mode, since) VALUES (?1, ?2, ?3)")?;
        insert.execute(params![found.id, versioning.mode.as_str(), row::time(versioning.since)?])?;
    }
    bucket::set_retention(connection, name, retention)
}

/// Removes the version `null` if the new version replaces it by these rules. Returns what became garbage, latest first. Runs inside
/// a transaction.
pub(super) fn replace_null(
    connection: &Connection,
    now: WallTime,
    (bucket, rules): (BucketRow, VersionRules),
    path: &ObjectPath,
    new: Version,
) -> Result<Vec<Garbage>> {
    if !rules.replaces_null() {
        return Ok(Vec::new());
    }
    let is_null = |row: &VersionRow| row.version != new && rules.is_null(row.mark, row.written);
    let of_key = versions(connection, bucket, &path.key, i64::MAX, usize::MAX)?;
    let mut garbage = Vec::new();
    for row in of_key.into_iter().map(|(row, _)| row).filter(is_null) {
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
) -> Result<Answer> {
    if lock::is_property(name) {
        return Ok(Answer::Locked);
    }
    let found = read::found(connection, path, Some(version))?.map(|found| found.record);
    let (blob, mut properties) = match found.map(|record| (record.blob, record.state)) {
        Some((blob, State::Object(stored))) => (blob, stored.metadata.properties().clone()),
        Some((blob, State::Tombstone)) if origins::is_for_marker(name, new) => {
            let mut select = connection.prepare_cached("SELECT properties FROM versions WHERE blob = ?1")?;
            (blob, select.query_row([blob.to_bytes()], |row| optional(row, 0))?.unwrap_or_default())
        }
        Some((_, State::Tombstone)) | None => return Ok(Answer::NoSuchVersion),
    };
    if tagging::change(&mut properties, name, new).is_err() {
        return Ok(Answer::Version(VersionAnswer::TooLong));
    }
    set_properties(connection, blob, &properties)?;
    if tagging::is_marked(&properties) && !path.bucket.is_hidden() {
        locks::expect_note(connection, blob)?;
    }
    Ok(Answer::Done)
}

pub(super) fn set_properties(connection: &Connection, blob: BlobId, properties: &Properties) -> Result<()> {
    let mut update =
        connection.prepare_cached("UPDATE versions SET properties = ?2, foreign_id = ?3 WHERE blob = ?1")?;
    let id = properties.foreign_id();
    update.execute(params![blob.to_bytes(), row::properties(properties), id.as_ref().map(OriginId::as_str)]).map(drop)
}

pub(super) fn with_origins(connection: &Connection, request: &OriginRequest) -> Result<Answer> {
    Ok(match request {
        OriginRequest::List(query) => origins::listed(list(connection, query)?, true),
        OriginRequest::Objects(query) => origins::objects(read::tagged_page(connection, query)?, true),
        OriginRequest::Find(path, wanted) => origins::found(find(connection, path, wanted)?, true),
    })
}

/// A page of a listing of versions.
pub(super) fn list(connection: &Connection, query: &VersionQuery) -> Result<Option<OriginPage>> {
    // All parts of the page show the same state.
    let transaction = connection.unchecked_transaction()?;
    let Some(bucket) = read::bucket(&transaction, &query.bucket)? else { return Ok(None) };
    let mut listing = VersionListing::new(query, bucket.rules());
    while let Some(scan) = listing.scan() {
        let rows = scanned(&transaction, bucket, scan)?;
        listing.read_with_origins(rows);
    }
    Ok(Some(listing.page_with_origins()))
}

/// Finds a version as S3 shows it.
pub(super) fn find(
    connection: &Connection,
    path: &ObjectPath,
    wanted: &Wanted,
) -> Result<Option<WithOrigin<ListedVersion>>> {
    let transaction = connection.unchecked_transaction()?;
    let Some(bucket) = read::bucket(&transaction, &path.bucket)? else { return Ok(None) };
    let indexed = if let Wanted::Id(id) = wanted { number_of(&transaction, path, id)? } else { None };
    let (last, most) = match wanted.which(indexed) {
        WhichVersion::Latest => (i64::MAX, 1),
        WhichVersion::Null => (i64::MAX, usize::MAX),
        WhichVersion::Number(number) => (row::version(number)?, 1),
    };
    Ok(wanted.among(versions(&transaction, bucket, &path.key, last, most)?, bucket.rules()))
}

/// The version that has this id from its origin.
pub(super) fn number_of(connection: &Connection, path: &ObjectPath, id: &OriginId) -> Result<Option<Version>> {
    let mut select = connection.prepare_cached(
        "SELECT max(version) FROM versions INDEXED BY versions_by_foreign_id
         WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2 AND foreign_id = ?3",
    )?;
    select.query_row([path.bucket.as_str(), path.key.as_str(), id.as_str()], |row| optional(row, 0))
}

fn scanned(
    connection: &Connection,
    bucket: BucketRow,
    VersionScan { range, most }: &VersionScan,
) -> Result<Vec<WithOrigin<VersionRow>>> {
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
fn versions(
    connection: &Connection,
    bucket: BucketRow,
    key: &Key,
    last: i64,
    most: usize,
) -> Result<Vec<WithOrigin<VersionRow>>> {
    let mut select = connection.prepare_cached(
        "SELECT version, written, size, checksum, properties FROM versions
         WHERE bucket = ?1 AND key = ?2 AND version <= ?3 ORDER BY version DESC LIMIT ?4",
    )?;
    let rows =
        select.query_map(params![bucket.id, key.as_str(), last, row::limit(most)], |row| version_row(key, row))?;
    let mut rows: Vec<_> = rows.collect::<Result<_>>()?;
    let Some((first, _)) = rows.first_mut() else { return Ok(rows) };
    let mut later =
        connection.prepare_cached("SELECT 1 FROM versions WHERE bucket = ?1 AND key = ?2 AND version > ?3 LIMIT 1")?;
    let number = row::version(first.version)?;
    first.is_latest = last == i64::MAX || !later.exists(params![bucket.id, key.as_str(), number])?;
    Ok(rows)
}

fn version_row(key: &Key, row: &Row<'_>) -> Result<WithOrigin<VersionRow>> {
    let content = match optional(row, 2)? {
        Some(size_bytes) => Some((size_bytes, value(row, 3)?)),
        None => None,
    };
    let properties: Properties = optional(row, 4)?.unwrap_or_default();
    Ok((VersionRow::new(key.clone(), value(row, 0)?, value(row, 1)?, content, &properties), properties.origin()))
}
