//! Records where copies of a blob are, and who may repair them. Each request is one UPDATE of one row. It waits for concurrent changes of that
//! row and then checks its condition again on their result.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::catalog::interface::{Answer, BlobAnswer};
use lode_core::object::BlobId;

use super::bind;
use super::error::DbError;
use super::row::each;
use super::session::Session;

/// A retired copy does not count again until it has been removed. Writes nothing if nothing changes.
const NOTE_HOLDERS: &str = "
    UPDATE lode.blobs SET
        holders = ARRAY(
            SELECT DISTINCT holder COLLATE \"C\" FROM unnest(holders || $2::text[]) holder
            WHERE holder <> ALL ($3) AND holder <> ALL (retired)),
        retired = ARRAY(SELECT server FROM unnest(retired) server WHERE server <> ALL ($3))
    WHERE blob = $1 AND NOT ((holders || retired) @> $2 AND NOT (holders || retired) && $3)";

/// If two requests each retire one copy and rely on the other's, the second one finds that the copy it relies on no
/// longer counts. A run that has lost its claim is refused as well.
const RETIRE: &str = "
    UPDATE lode.blobs SET
        holders = array_remove(holders, $2),
        retired = CASE WHEN $2 = ANY (retired) THEN retired ELSE array_append(retired, $2) END
    WHERE blob = $1 AND garbage_since IS NULL AND claimed_by = $4
      AND ($2 = ANY (retired) OR ($2 = ANY (holders) AND holders @> $3 AND $2 <> ALL ($3)))
    RETURNING blob";

const CLAIM: &str = "
    UPDATE lode.blobs SET claimed_by = $2, claimed_until = lode.millis() + $3
    WHERE blob = $1 AND garbage_since IS NULL
      AND (claimed_by IS NULL OR claimed_by = $2 OR claimed_until <= lode.millis())
    RETURNING holders, retired";

const RELEASE: &str = "
    UPDATE lode.blobs SET claimed_by = NULL, claimed_until = NULL WHERE blob = $1 AND claimed_by = $2";

/// Records where copies are, and where they no longer are.
pub(super) async fn note_holders(
    session: &mut Session,
    blob: BlobId,
    held: &[ServerAddress],
    gone: &[ServerAddress],
) -> Result<Answer, DbError> {
    let statement = sqlx::query(NOTE_HOLDERS).bind(blob.to_string()).bind(bind::texts(held)).bind(bind::texts(gone));
    session.write(statement).await.map(|_| Answer::Done)
}

/// Retires a copy, if all copies in `keep` count.
pub(super) async fn retire(
    session: &mut Session,
    blob: BlobId,
    by: Incarnation,
    server: &ServerAddress,
    keep: &[ServerAddress],
) -> Result<Answer, DbError> {
    let statement = sqlx::query(RETIRE).bind(blob.to_string()).bind(server.as_str()).bind(bind::texts(keep));
    let statement = statement.bind(bind::incarnation(by));
    let rows = session.write(statement).await?;
    Ok(Answer::Blob(BlobAnswer::Retired(!rows.is_empty())))
}

/// Claims the repair of a blob for a while, unless another run has the claim.
pub(super) async fn claim(
    session: &mut Session,
    blob: BlobId,
    by: Incarnation,
    ttl: Duration,
) -> Result<Answer, DbError> {
    let statement = sqlx::query(CLAIM).bind(blob.to_string()).bind(bind::incarnation(by)).bind(bind::millis(ttl));
    let rows = session.write(statement).await?;
    let noted = each(&rows, |row| row.noted_copies()).map_err(DbError::behind_the_write)?;
    Ok(Answer::Blob(BlobAnswer::Claimed(noted.into_iter().next())))
}

/// Releases the claim, so that others can repair the blob.
pub(super) async fn release(session: &mut Session, blob: BlobId, by: Incarnation) -> Result<Answer, DbError> {
    let statement = sqlx::query(RELEASE).bind(blob.to_string()).bind(bind::incarnation(by));
    session.write(statement).await.map(|_| Answer::Done)
}
