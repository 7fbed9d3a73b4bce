//! Carries out the steps of many repairs with two statements: one locks and reads their rows, and one writes those that have
//! changed.

use std::collections::BTreeMap;

use lode_core::catalog::NotedCopies;
use lode_core::catalog::interface::{Answer, BlobAnswer};
use lode_core::catalog::upkeep::RepairStep;
use lode_core::object::BlobId;

use super::bind;
use super::error::DbError;
use super::row::each;
use super::session::Session;

/// Locks the rows in the order of their IDs, so that two batches do not deadlock.
const LOCK: &str = "
    SELECT blob, holders, retired, claimed_by, claimed_until, garbage_since IS NULL AS is_kept, lode.millis() AS now
    FROM lode.blobs WHERE blob = ANY ($1) ORDER BY blob FOR NO KEY UPDATE";

/// There are no arrays of arrays with different lengths, so addresses are joined by spaces.
const WRITE: &str = "
    UPDATE lode.blobs l SET holders = string_to_array(n.holders, ' '), retired = string_to_array(n.retired, ' '),
                            claimed_by = n.claimed_by, claimed_until = n.claimed_until
    FROM unnest($1::text[], $2::text[], $3::text[], $4::bigint[], $5::bigint[])
         AS n (blob, holders, retired, claimed_by, claimed_until)
    WHERE l.blob = n.blob";

#[derive(Clone, PartialEq)]
struct Row {
    copies: NotedCopies,
    claimed_by: Option<i64>,
    claimed_until: Option<i64>,
    is_kept: bool,
    now: i64,
}

pub(super) async fn carry_out(
    session: &mut Session,
    by: i64,
    steps: &[(BlobId, RepairStep)],
) -> Result<Answer, DbError> {
    let blobs: Vec<_> = steps.iter().map(|(blob, _)| *blob).collect();
    session.begin().await?;
    let rows = session.rows(sqlx::query(LOCK).bind(bind::ids(&blobs))).await?;
    let before = BTreeMap::from_iter(each(&rows, |row| {
        let (copies, claimed_by, claimed_until) =
            (row.noted_copies()?, row.get("claimed_by")?, row.get("claimed_until")?);
        Ok((row.blob()?, Row { copies, claimed_by, claimed_until, is_kept: row.get("is_kept")?, now: row.get("now")? }))
    })?);
    let mut after = before.clone();
    let answers = steps.iter().map(|(blob, step)| apply(step, by, after.get_mut(blob))).collect();
    after.retain(|blob, row| before.get(blob) != Some(row));
    let write = sqlx::query(WRITE)
        .bind(Vec::from_iter(after.keys().map(BlobId::to_string)))
        .bind(Vec::from_iter(after.values().map(|row| bind::texts(&row.copies.holders).join(" "))))
        .bind(Vec::from_iter(after.values().map(|row| bind::texts(&row.copies.retired).join(" "))))
        .bind(Vec::from_iter(after.values().map(|row| row.claimed_by)))
        .bind(Vec::from_iter(after.values().map(|row| row.claimed_until)));
    session.rows(write).await?;
    session.commit().await?;
    Ok(Answer::Repairs(answers))
}

/// Does to a row what the statements in `copies` do.
fn apply(step: &RepairStep, by: i64, row: Option<&mut Row>) -> Answer {
    let is_own = row.as_ref().is_some_and(|row| row.claimed_by == Some(by));
    match (step, row) {
        (RepairStep::Claim { lasting }, Some(row)) if row.is_kept && (is_own || row.claimed_until <= Some(row.now)) => {
            (row.claimed_by, row.claimed_until) = (Some(by), Some(row.now + bind::millis(*lasting)));
            Answer::Blob(BlobAnswer::Claimed(Some(row.copies.clone())))
        }
        (RepairStep::Claim { .. }, _) => Answer::Blob(BlobAnswer::Claimed(None)),
        (RepairStep::Retire { server, keep }, Some(row)) if row.is_kept && is_own => {
            let NotedCopies { holders, retired } = &mut row.copies;
            if keep.iter().all(|other| other != server && holders.contains(other)) {
                retired.extend(holders.extract_if(.., |holder| holder == server));
                retired.sort();
            }
            Answer::Blob(BlobAnswer::Retired(retired.contains(server)))
        }
        (RepairStep::Retire { .. }, _) => Answer::Blob(BlobAnswer::Retired(false)),
        (RepairStep::Note { held, gone }, Some(Row { copies: NotedCopies { holders, retired }, .. })) => {
            holders.extend(held.iter().filter(|server| !retired.contains(server)).cloned());
            holders.sort();
            holders.dedup();
            holders.retain(|server| !gone.contains(server));
            retired.retain(|server| !gone.contains(server));
            Answer::Done
        }
        (RepairStep::Release, Some(row)) if is_own => {
            (row.claimed_by, row.claimed_until) = (None, None);
            Answer::Done
        }
        (RepairStep::Note { .. } | RepairStep::Release, _) => Answer::Done,
    }
}
