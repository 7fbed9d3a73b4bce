//! Determines the outcome of blobs. Unknown blobs become garbage, and the server that holds them is recorded with them.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::base::address::ServerAddress;
use lode_core::catalog::BlobOutcome;
use lode_core::catalog::interface::{Answer, BlobAnswer};
use lode_core::object::BlobId;

use super::bind;
use super::error::DbError;
use super::row::each;
use super::session::Session;

/// Finds the known blobs, and whether the server is already recorded as a holder.
const LOOK: &str = "
    SELECT blob, version AS of_version, garbage_since IS NOT NULL AS is_garbage,
           $2::text IS NULL OR $2 = ANY (holders) OR $2 = ANY (retired) AS is_noted
    FROM lode.blobs WHERE blob = ANY ($1)";

/// Waits for concurrent transactions that commit or settle one of these blobs, because blob IDs are unique. Inserts in
/// the order of the IDs, so that two requests that settle the same blobs do not deadlock.
const CONDEMN: &str = "
    INSERT INTO lode.blobs (blob, garbage_since, holders)
    SELECT blob, lode.millis(), $2::text[] FROM unnest($1::text[]) blob ORDER BY blob COLLATE \"C\"
    ON CONFLICT (blob) DO NOTHING";

/// Locks the blobs until the transaction ends, so that all outcomes are of the same moment. A transaction that locks them
/// in another order can deadlock with this one. The server then aborts one of the two, and it is retried.
const HOLD: &str = "
    SELECT blob, version AS of_version, garbage_since IS NOT NULL AS is_garbage,
           $2::text IS NULL OR $2 = ANY (holders) OR $2 = ANY (retired) AS is_noted
    FROM lode.blobs WHERE blob = ANY ($1) ORDER BY blob FOR NO KEY UPDATE";

/// Records the server for blobs that are locked by [`HOLD`].
const NOTE: &str = "UPDATE lode.blobs SET holders = array_append(holders, $2) WHERE blob = ANY ($1)";

/// For each of these uploaders, the last forgotten blob that had belonged to a version.
const FORGOTTEN_VERSIONS: &str = "SELECT last FROM lode.forgotten_versions WHERE uploader = ANY ($1)";

/// What the catalog knows about a blob.
struct Known {
    outcome: BlobOutcome,
    is_noted: bool,
}

/// Returns the outcome of each blob. Usually all blobs are known and their server is recorded, and then nothing is
/// written.
pub(super) async fn settle(
    session: &mut Session,
    blobs: &[BlobId],
    held_on: Option<&ServerAddress>,
) -> Result<Answer, DbError> {
    let ids = bind::ids(blobs);
    let mut known = known(session, LOOK, &ids, held_on).await?;
    let unknown: Vec<BlobId> = blobs.iter().filter(|blob| !known.contains_key(blob)).copied().collect();
    let is_written = !unknown.is_empty() || known.values().any(|known| !known.is_noted);
    if is_written {
        session.begin().await?;
        let holders: Vec<&str> = held_on.map(ServerAddress::as_str).into_iter().collect();
        session.rows(sqlx::query(CONDEMN).bind(bind::ids(&unknown)).bind(holders)).await?;
        known = self::known(session, HOLD, &ids, held_on).await?;
        if let Some(server) = held_on {
            let not_noted = known.iter().filter(|(_, known)| !known.is_noted);
            let not_noted: Vec<BlobId> = not_noted.map(|(blob, _)| *blob).collect();
            session.rows(sqlx::query(NOTE).bind(bind::ids(&not_noted)).bind(server.as_str())).await?;
        }
    }
    let outcome = |blob: &BlobId| Some((*blob, known.get(blob)?.outcome));
    let settled: Option<Vec<(BlobId, BlobOutcome)>> = blobs.iter().map(outcome).collect();
    let mut settled = settled.ok_or_else(|| DbError::Overtaken("a blob was forgotten in the meantime".to_owned()))?;
    doubt_condemned(session, &mut settled).await?;
    session.commit().await?;
    if !is_written && held_on.is_none() {
        // This may settle a commit whose answer was lost and which was not replicated yet.
        session.wait_for_standbys().await?;
    }
    Ok(Answer::Blob(BlobAnswer::Settled(settled)))
}

/// A blob that was condemned only now may have belonged to a version that was forgotten since.
async fn doubt_condemned(session: &mut Session, settled: &mut [(BlobId, BlobOutcome)]) -> Result<(), DbError> {
    let condemned = settled.iter().filter(|(_, outcome)| *outcome == BlobOutcome::Condemned);
    let uploaders: BTreeSet<String> = condemned.map(|(blob, _)| blob.to_string()[..16].to_owned()).collect();
    if uploaders.is_empty() {
        return Ok(());
    }
    let uploaders: Vec<String> = uploaders.into_iter().collect();
    let rows = session.rows(sqlx::query(FORGOTTEN_VERSIONS).bind(uploaders)).await?;
    let last: Vec<BlobId> = each(&rows, |row| row.text("last"))?;
    let may_have_been = |blob: BlobId| last.iter().any(|last| last.uploader() == blob.uploader() && blob <= *last);
    for (blob, outcome) in settled.iter_mut().filter(|(_, outcome)| *outcome == BlobOutcome::Condemned) {
        if may_have_been(*blob) {
            *outcome = BlobOutcome::Forgotten;
        }
    }
    Ok(())
}

async fn known(
    session: &mut Session,
    statement: &'static str,
    ids: &[String],
    held_on: Option<&ServerAddress>,
) -> Result<BTreeMap<BlobId, Known>, DbError> {
    let rows = session.rows(sqlx::query(statement).bind(ids).bind(held_on.map(ServerAddress::as_str))).await?;
    let known = each(&rows, |row| Ok((row.blob()?, row.outcome()?, row.get("is_noted")?)))?;
    let known =
        known.into_iter().filter_map(|(blob, outcome, is_noted)| Some((blob, Known { outcome: outcome?, is_noted })));
    Ok(known.collect())
}
