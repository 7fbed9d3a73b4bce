//! The access keys of S3 clients. Writes run inside a transaction.
//!
//! The secrets are stored as they are: anybody who can read the catalog can use all keys.

use std::error::Error;
use std::str::FromStr;

use lode_core::catalog::{KeyAnswer, KeyRequest};
use lode_core::s3::access::{AccessKey, KeyId};
use lode_core::s3::signature::SecretKey;
use lode_core::time::WallTime;
use rusqlite::types::Type;
use rusqlite::{Connection, Row, params};

use super::row::{self, value};

type Result<T> = std::result::Result<T, rusqlite::Error>;

pub(super) fn answer(connection: &Connection, now: WallTime, request: &KeyRequest) -> Result<KeyAnswer> {
    let changed = match request {
        KeyRequest::Add(key) => return add(connection, now, key),
        KeyRequest::Read { only } => return read(connection, only.as_ref()).map(KeyAnswer::Keys),
        KeyRequest::Enable { id, is_enabled } => connection
            .prepare_cached("UPDATE access_keys SET is_enabled = ?2 WHERE id = ?1")?
            .execute(params![id.as_str(), is_enabled])?,
        KeyRequest::Remove { id } => {
            connection.prepare_cached("DELETE FROM access_keys WHERE id = ?1")?.execute([id.as_str()])?
        }
    };
    Ok(if changed > 0 { KeyAnswer::Done } else { KeyAnswer::NoSuchKey })
}

fn add(connection: &Connection, now: WallTime, key: &AccessKey) -> Result<KeyAnswer> {
    if let Some(there) = read(connection, Some(&key.id))?.first() {
        return Ok(if there.is_same(key) { KeyAnswer::Done } else { KeyAnswer::IsTaken });
    }
    let mut insert = connection.prepare_cached(
        "INSERT INTO access_keys (id, secret, name, access, is_enabled, created) VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
    )?;
    let (id, secret, access) = (key.id.as_str(), key.secret.expose(), key.access.to_string());
    insert.execute(params![id, secret, key.name, access, key.is_enabled, row::time(now)?])?;
    Ok(KeyAnswer::Done)
}

fn read(connection: &Connection, only: Option<&KeyId>) -> Result<Vec<AccessKey>> {
    match only {
        Some(id) => connection
            .prepare_cached("SELECT id, secret, name, access, is_enabled, created FROM access_keys WHERE id = ?1")?
            .query_map([id.as_str()], key)?
            .collect(),
        None => connection
            .prepare_cached("SELECT id, secret, name, access, is_enabled, created FROM access_keys ORDER BY id")?
            .query_map((), key)?
            .collect(),
    }
}

fn key(row: &Row<'_>) -> Result<AccessKey> {
    let secret = SecretKey::new(row.get(1)?);
    let key = AccessKey::new(parsed(row, 0)?, secret, row.get(2)?, parsed(row, 3)?);
    let mut key = key.map_err(|error| conversion(0, error))?;
    key.is_enabled = row.get(4)?;
    key.created = value(row, 5)?;
    Ok(key)
}

pub(super) fn parsed<T: FromStr<Err: Error + Send + Sync + 'static>>(row: &Row<'_>, column: usize) -> Result<T> {
    row.get_ref(column)?.as_str()?.parse().map_err(|error| conversion(column, error))
}

fn conversion(column: usize, error: impl Error + Send + Sync + 'static) -> rusqlite::Error {
    rusqlite::Error::FromSqlConversionFailure(column, Type::Text, Box::new(error))
}
