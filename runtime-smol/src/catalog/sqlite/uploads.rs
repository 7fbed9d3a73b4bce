//! Lists the objects that represent uploads, without looking at their parts.

use lode_core::catalog::CatalogAnswer;
use lode_core::catalog::uploads::query_of_uploads;
use rusqlite::Connection;

use super::read;

type Result<T> = std::result::Result<T, rusqlite::Error>;

const SCAN: &str = "SELECT key, version, size, checksum, written FROM listed INDEXED BY listed_uploads
                    WHERE bucket = ?1 AND key >= ?2 AND key < ?3 AND length(key) = 48 ORDER BY key LIMIT ?4";

pub(super) fn list(connection: &Connection, after: Option<&str>, limit: usize) -> Result<CatalogAnswer> {
    read::page_of(connection, &query_of_uploads(after, limit), SCAN).map(CatalogAnswer::Listed)
}
