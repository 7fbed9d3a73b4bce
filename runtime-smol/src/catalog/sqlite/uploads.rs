//! Lists the objects that represent uploads, without looking at their parts.
//!
//! The index is not part of the numbered schema. SQLite maintains it for servers of earlier releases, too.

use lode_core::catalog::CatalogAnswer;
use lode_core::catalog::uploads::query_of_uploads;
use rusqlite::Connection;

use super::read;

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// The condition of an index cannot look up the bucket, so it also has the keys of this length in other buckets.
const MAKE: &str = "CREATE INDEX IF NOT EXISTS listed_uploads ON listed (bucket, key) WHERE length(key) = 48";

const SCAN: &str = "SELECT key, version, size, checksum, written FROM listed INDEXED BY listed_uploads
                    WHERE bucket = ?1 AND key >= ?2 AND key < ?3 AND length(key) = 48 ORDER BY key LIMIT ?4";

/// Creates the index if it does not exist.
pub(super) fn make(connection: &Connection) -> Result<()> {
    connection.execute_batch(MAKE)
}

pub(super) fn list(connection: &Connection, after: Option<&str>, limit: usize) -> Result<CatalogAnswer> {
    read::page_of(connection, &query_of_uploads(after, limit), SCAN).map(CatalogAnswer::Listed)
}
