//! Turns at carrying out lifecycle rules, and the removal of hidden versions.

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::Answer;
use lode_core::catalog::records::take_lifecycle_turn;
use lode_core::catalog::removal::Remover;
use lode_core::catalog::{LifecycleRequest, LifecycleTurn};
use lode_core::object::Bucket;
use lode_core::s3::call::BucketSetting;
use rusqlite::Connection;

use super::row::value;
use super::{locks, records};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Part of a transaction.
pub(super) fn answer(connection: &Connection, now: WallTime, request: &LifecycleRequest) -> Result<Answer> {
    match request {
        LifecycleRequest::TakeTurn { by, lasting } => {
            let granted = records::run(connection, now, take_lifecycle_turn(*by, *lasting))?;
            let turn = granted.map(|now| buckets(connection).map(|buckets| LifecycleTurn { now, buckets }));
            turn.transpose().map(Answer::LifecycleTurn)
        }
        LifecycleRequest::RemoveHidden { path, version } => {
            locks::remove(connection, now, path, *version, Remover::Lifecycle)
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
