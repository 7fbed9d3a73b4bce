//! Lists the blobs of versions, and keeps the index by which those of one server are found.
//!
//! The index is sparse: it has the *ranges* of ids in which a server may hold something. An API server counts its ids up, so
//! thousands of commits share a row. A row for each copy would take a quarter of the file, and each transaction would write a page for
//! each server. In return, a listing passes over the blobs of other servers in its ranges.
//!
//! A row stays until the last copy in it is noted as gone, so a commit that makes garbage need not look at the index.

use lode_core::base::address::ServerAddress;
use lode_core::catalog::HeldBlob;
use lode_core::catalog::interface::{Answer, BlobAnswer};
use lode_core::object::{BlobId, ObjectPath};
use lode_core::redundancy::erasure::Holder;
use rusqlite::{Connection, Row, params};

use super::row::{self, Holders, value};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// The ids of a range differ only in these bits. This is part of the schema.
const WITHIN_RANGE: u128 = 0xfff;

/// The condition that the server `?1` has a copy or a shard of a version. No address looks like a shard.
macro_rules! is_on_server {
    () => {
        "instr(replace(concat(' ', holders, ' ', retired, ' '), '/', ' '), concat(' ', ?1, ' '))"
    };
}

/// Selects what [`held_blob`] reads, of live and of kept versions. SQLite merges the two as it goes.
macro_rules! select_blobs {
    ($($condition:expr),+) => {
        concat!(
            "SELECT version, blob, written, size, checksum, content_type, metadata, properties, holders, retired, name, key
             FROM versions INDEXED BY versions_by_blob CROSS JOIN buckets ON buckets.id = versions.bucket WHERE ",
            $($condition),+,
            " UNION ALL
             SELECT version, blob, written, size, checksum, content_type, metadata, properties, holders, retired, bucket, key
             FROM kept INDEXED BY kept_by_blob CROSS JOIN histories ON id = history WHERE ",
            $($condition),+,
            " ORDER BY blob"
        )
    };
}

/// A range of ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct IdRange(u128);

impl IdRange {
    pub(super) const fn containing(blob: BlobId) -> Self {
        Self(u128::from_be_bytes(blob.to_bytes()) & !WITHIN_RANGE)
    }

    const fn first(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    const fn last(self) -> [u8; 16] {
        (self.0 | WITHIN_RANGE).to_be_bytes()
    }
}

/// Records that the server of this entry holds a blob in this range. Runs inside a transaction.
pub(super) fn add(connection: &Connection, entry: &ServerAddress, range: IdRange) -> Result<()> {
    let mut insert = connection.prepare_cached("INSERT OR IGNORE INTO held_ranges (server, first) VALUES (?1, ?2)")?;
    insert.execute(params![Holder::from_entry(entry).server.as_str(), range.first()]).map(drop)
}

/// Forgets the range of a blob that has lost this entry, unless its server has more there. Runs inside a transaction.
pub(super) fn prune(connection: &Connection, entry: &ServerAddress, blob: BlobId) -> Result<()> {
    let holder = Holder::from_entry(entry);
    let (server, range) = (holder.server.as_str(), IdRange::containing(blob));
    let mut any = connection.prepare_cached(concat!(
        "SELECT 1 FROM versions WHERE blob BETWEEN ?2 AND ?3 AND ",
        is_on_server!(),
        " UNION ALL SELECT 1 FROM kept WHERE blob BETWEEN ?2 AND ?3 AND ",
        is_on_server!()
    ))?;
    // A server is drained in the order of the ids, so its next blob is close behind this one.
    if any.exists(params![server, blob.to_bytes(), range.last()])?
        || any.exists(params![server, range.first(), blob.to_bytes()])?
    {
        return Ok(());
    }
    let mut delete = connection.prepare_cached("DELETE FROM held_ranges WHERE server = ?1 AND first = ?2")?;
    delete.execute(params![server, range.first()]).map(drop)
}

/// A page of all blobs, or of those on one server.
pub(super) fn page(
    connection: &Connection,
    on: Option<&ServerAddress>,
    after: Option<BlobId>,
    limit: usize,
) -> Result<Answer> {
    let Some(server) = on.map(ServerAddress::as_str) else {
        let mut select = connection.prepare_cached(select_blobs!("blob > ?1"))?;
        return select
            .query_map([row::behind(after)], held_blob)?
            .take(limit)
            .collect::<Result<_>>()
            .map(BlobAnswer::Listed)
            .map(Answer::Blob);
    };
    let mut ranges =
        connection.prepare_cached("SELECT first FROM held_ranges WHERE server = ?1 AND first >= ?2 ORDER BY first")?;
    let mut select = connection.prepare_cached(select_blobs!(is_on_server!(), " AND blob > ?2 AND blob <= ?3"))?;
    // While this statement is open, the others read the same state.
    let mut ranges =
        ranges.query(params![server, after.map_or([0; 16], |after| IdRange::containing(after).first())])?;
    let mut page = Vec::new();
    while page.len() < limit
        && let Some(range) = ranges.next()?
    {
        let first: BlobId = value(range, 0)?;
        let bounds = params![server, row::behind(after.max(first.before())), IdRange::containing(first).last()];
        for held in select.query_map(bounds, held_blob)?.take(limit - page.len()) {
            page.push(held?);
        }
    }
    Ok(Answer::Blob(BlobAnswer::Listed(page)))
}

pub(super) fn held_blob(row: &Row<'_>) -> Result<HeldBlob> {
    let path = ObjectPath { bucket: value(row, 10)?, key: value(row, 11)? };
    let (holders, retired): (Holders, Holders) = (value(row, 8)?, value(row, 9)?);
    let (holders, retired) = (holders.into_iter().collect(), retired.into_iter().collect());
    Ok(HeldBlob { path, record: row::record(row)?, holders, retired })
}
