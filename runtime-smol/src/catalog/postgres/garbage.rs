//! Makes and lists garbage, records that copies of it were removed, and forgets it. Each is a single statement.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::CONDEMNED_FACTOR;
use lode_core::catalog::interface::{Answer, GarbageAnswer};
use lode_core::object::BlobId;

use super::bind;
use super::error::DbError;
use super::row::each;
use super::session::Session;

/// The statement that turns blobs into garbage. `$removed` names a table with their ids in the column `blob`.
macro_rules! make_garbage {
    ($removed:literal) => {
        concat!(
            " UPDATE lode.blobs l SET garbage_since = lode.millis(), claimed_by = NULL, claimed_until = NULL,
                                      holders = l.holders || l.retired, retired = '{}'
              FROM ",
            $removed,
            " gone WHERE l.blob = gone.blob"
        )
    };
}
pub(super) use make_garbage;

const WITH_COPIES: &str = "
    SELECT blob, holders FROM lode.blobs
    WHERE garbage_since IS NOT NULL AND holders <> '{}' AND blob > $1 ORDER BY blob LIMIT $2";

/// Locks the rows in the order of their IDs, so that two requests for the same blobs do not deadlock. After waiting for
/// a lock, PostgreSQL checks the conditions again.
const NOTE_REMOVED: &str = "
    WITH noted AS MATERIALIZED (
        SELECT blob FROM lode.blobs
        WHERE blob = ANY ($2) AND garbage_since IS NOT NULL AND $1 = ANY (holders)
        ORDER BY blob FOR NO KEY UPDATE
    )
    UPDATE lode.blobs l SET holders = array_remove(l.holders, $1) FROM noted WHERE l.blob = noted.blob";

/// Skips rows that another transaction has locked, which may be recording a copy of that blob; a later run will see
/// them. So this never waits, and two runs at the same time forget different rows. The current time is read in a
/// subquery, once; otherwise PostgreSQL would scan the index of blobs without copies to its end.
const FORGET: &str = "
    WITH forgettable AS MATERIALIZED (
        SELECT blob FROM lode.blobs
        WHERE garbage_since IS NOT NULL AND holders = '{}' AND garbage_since <= (SELECT lode.millis() - $1)
          AND (version IS NOT NULL OR garbage_since <= (SELECT lode.millis() - $3))
        ORDER BY garbage_since, blob LIMIT $2 FOR UPDATE SKIP LOCKED
    ), forgotten AS (
        DELETE FROM lode.blobs l USING forgettable WHERE l.blob = forgettable.blob RETURNING l.blob, l.version
    ), refused AS (
        INSERT INTO lode.forgotten AS f (uploader, last)
        SELECT left(blob, 16), max(blob) FROM forgotten WHERE version IS NULL GROUP BY 1 ORDER BY 1
        ON CONFLICT (uploader) DO UPDATE SET last = greatest(f.last, excluded.last)
    ), not_remembered AS (
        INSERT INTO lode.forgotten_versions AS f (uploader, last)
        SELECT left(blob, 16), max(blob) FROM forgotten WHERE version IS NOT NULL GROUP BY 1 ORDER BY 1
        ON CONFLICT (uploader) DO UPDATE SET last = greatest(f.last, excluded.last)
    )
    SELECT count(*) FROM forgotten";

/// A page of the garbage that still has recorded copies.
pub(super) async fn page(session: &mut Session, after: Option<BlobId>, limit: usize) -> Result<Answer, DbError> {
    let rows = session.rows(sqlx::query(WITH_COPIES).bind(bind::behind(after)).bind(bind::limit(limit))).await?;
    Ok(Answer::Garbage(GarbageAnswer::Listed(each(&rows, |row| row.garbage())?)))
}

/// Records that a server no longer has copies of this garbage.
pub(super) async fn note_removed(
    session: &mut Session,
    server: &ServerAddress,
    blobs: &[BlobId],
) -> Result<Answer, DbError> {
    let statement = sqlx::query(NOTE_REMOVED).bind(server.as_str()).bind(bind::ids(blobs));
    session.write(statement).await.map(|_| Answer::Done)
}

/// Forgets garbage that is old enough and has no recorded copies.
pub(super) async fn forget(session: &mut Session, garbage_age: Duration, limit: usize) -> Result<Answer, DbError> {
    let statement = sqlx::query(FORGET).bind(bind::millis(garbage_age)).bind(bind::limit(limit));
    let statement = statement.bind(bind::millis(garbage_age.saturating_mul(CONDEMNED_FACTOR)));
    let rows = session.write(statement).await?;
    let counts = each(&rows, |row| row.count()).map_err(DbError::behind_the_write)?;
    Ok(Answer::Garbage(GarbageAnswer::Forgotten(counts.into_iter().sum())))
}
