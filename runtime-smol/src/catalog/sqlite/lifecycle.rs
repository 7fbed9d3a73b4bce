//! Turns at carrying out lifecycle rules, and the removal of hidden versions.

use lode_core::base::time::WallTime;
use lode_core::catalog::records::take_lifecycle_turn;
use lode_core::catalog::{CatalogAnswer, LifecycleRequest, LifecycleTurn};
use lode_core::object::{Bucket, ObjectPath, Version};
use lode_core::s3::call::BucketSetting;
use rusqlite::{Connection, params};

use super::row::{self, value};
use super::{commit, identity, locks, records};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Part of a transaction.
pub(super) fn answer(connection: &Connection, now: WallTime, request: &LifecycleRequest) -> Result<CatalogAnswer> {
    match request {
        LifecycleRequest::TakeTurn { by, lasting } => {
            let granted = records::run(connection, now, take_lifecycle_turn(*by, *lasting))?;
            let turn = granted.map(|now| buckets(connection).map(|buckets| LifecycleTurn { now, buckets }));
            turn.transpose().map(CatalogAnswer::LifecycleTurn)
        }
        LifecycleRequest::RemoveHidden { path, version } => {
            if identity::is_stale(connection)?
                || !is_hidden(connection, path, *version)?
                || locks::must_stay(connection, now, path, *version)?
            {
                return Ok(CatalogAnswer::Removed(None));
            }
            commit::remove_version(connection, now, path, *version)
        }
    }
}

/// The buckets with rules.
fn buckets(connection: &Connection) -> Result<Vec<Bucket>> {
    let mut select = connection.prepare_cached(
        "SELECT b.name FROM bucket_settings s JOIN buckets b ON b.id = s.bucket WHERE s.name = ?1 ORDER BY b.name",
    )?;
    select.query_map([BucketSetting::Lifecycle.name()], |row| value(row, 0))?.collect()
}

/// Whether the key has a later version, or only tombstones. While the catalog may lack objects, a tombstone stays: it
/// hides an older version that may be restored.
fn is_hidden(connection: &Connection, path: &ObjectPath, version: Version) -> Result<bool> {
    let mut select = connection.prepare_cached(
        "WITH of_key AS (
             SELECT version, size FROM versions
             WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2
         )
         SELECT 1 WHERE EXISTS (SELECT 1 FROM of_key WHERE version > ?3)
             OR (NOT EXISTS (SELECT 1 FROM of_key WHERE size IS NOT NULL)
                 AND NOT (SELECT may_lack_objects FROM catalog_state))",
    )?;
    select.exists(params![path.bucket.as_str(), path.key.as_str(), row::version(version)?])
}
