//! The table of [records](lode_core::catalog::records). Writes run inside a transaction, so no other request is faster.

use lode_core::base::time::WallTime;
use lode_core::catalog::records::Procedure;
use rusqlite::types::Type;
use rusqlite::{Connection, Row, params};

type Result<T> = std::result::Result<T, rusqlite::Error>;

const READ_ALL: &str = "SELECT key, value FROM records WHERE kind = ?1";
const READ: &str = "SELECT key, value FROM records WHERE kind = ?1 AND key = ?2";
const READ_OWNED: &str = "
    SELECT key, value FROM records INDEXED BY records_by_owner
    WHERE kind = 'identity' AND CASE WHEN json_valid(value) THEN value -> '$.owner' END = ?1";
const PUT: &str = "INSERT OR REPLACE INTO records (kind, key, value) VALUES (?1, ?2, ?3)";
const REMOVE: &str = "DELETE FROM records WHERE kind = ?1 AND key = ?2";

pub(super) fn run<T>(connection: &Connection, now: WallTime, procedure: Procedure<'_, T>) -> Result<T> {
    let (kind, record) = (procedure.kind, |row: &Row<'_>| Ok((row.get(0)?, row.get(1)?)));
    let found = match (procedure.key, procedure.owner) {
        (Some(key), _) => connection.prepare_cached(READ)?.query_map([kind, key], record)?.collect::<Result<_>>()?,
        (None, Some(owner)) => {
            connection.prepare_cached(READ_OWNED)?.query_map([owner], record)?.collect::<Result<_>>()?
        }
        (None, None) => connection.prepare_cached(READ_ALL)?.query_map([kind], record)?.collect::<Result<_>>()?,
    };
    let damaged = |error| rusqlite::Error::FromSqlConversionFailure(1, Type::Text, Box::new(error));
    let (writes, answer) = procedure.decide_or_report(now, found).map_err(damaged)?;
    for write in writes {
        match write.new {
            Some(value) => connection.prepare_cached(PUT)?.execute(params![kind, write.key, value])?,
            None => connection.prepare_cached(REMOVE)?.execute(params![kind, write.key])?,
        };
    }
    Ok(answer)
}
