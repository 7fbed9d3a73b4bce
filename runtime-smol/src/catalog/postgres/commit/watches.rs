//! Reads what the readers of a bucket must know before some commits.

use lode_core::catalog::history::{BucketId, KeyHistory, Readers, Watch};

use super::read::FoundBucket;
use super::write::Accepted;
use crate::catalog::postgres::at::At;
use crate::catalog::postgres::bind;
use crate::catalog::postgres::error::DbError;
use crate::catalog::postgres::row::Reading;
use crate::catalog::postgres::session::Session;

/// Returns a row for each version of the keys that have an ID, and at least one row for each key. The blobs are locked, because
/// their holders are stored again and no repair may change these meanwhile.
const HISTORY_OF_KEYS: &str = "
    SELECT number, $1 AS bucket, given.key, last.time AS last_change, live.*
    FROM unnest((SELECT $3::text[]), (SELECT $4::bigint[])) WITH ORDINALITY AS given (key, id, number)
    LEFT JOIN LATERAL (
        SELECT time FROM lode.history WHERE bucket = $1 AND created = $2 AND key = given.key ORDER BY time DESC LIMIT 1
    ) last ON TRUE
    LEFT JOIN LATERAL (
        SELECT v.*, (SELECT properties FROM lode.properties WHERE blob = v.blob), l.holders, l.retired
        FROM lode.versions v, LATERAL (SELECT holders, retired FROM lode.blobs WHERE blob = v.blob FOR NO KEY UPDATE) l
        WHERE v.key_id = given.id OFFSET 0
    ) live ON TRUE
    ORDER BY number, live.version";

/// Begins a watch for each commit. Their keys must be locked.
pub(super) async fn begin<'a>(
    session: &mut Session,
    bucket: &FoundBucket<'_>,
    readers: &'a Readers,
    accepted: &[Accepted<'a>],
) -> Result<Vec<Watch<'a>>, DbError> {
    let histories = match readers.history() {
        Some(id) => read_histories(session, id, readers, accepted).await?,
        None => read_versions(&mut At { session, now: bucket.now }, readers, accepted).await?,
    };
    let watches = accepted.iter().zip(histories);
    Ok(watches.map(|(accepted, key)| Watch::begin_commit(bucket.now, readers, accepted.key.commit, key)).collect())
}

/// For a bucket without an undo window. In most of them, this sends no statement.
async fn read_versions(
    at: &mut At<'_>,
    readers: &Readers,
    accepted: &[Accepted<'_>],
) -> Result<Vec<KeyHistory>, DbError> {
    let mut histories = Vec::new();
    for Accepted { key, .. } in accepted {
        let mut history = KeyHistory::default();
        if key.current.is_some() && Box::pin(readers.want_displaced(at, key.commit)).await? {
            history.versions = at.live_without_locks(&key.commit.path).await?;
        }
        histories.push(history);
    }
    Ok(histories)
}

/// For a bucket with an undo window. This sends one statement.
async fn read_histories(
    session: &mut Session,
    id: &BucketId,
    readers: &Readers,
    accepted: &[Accepted<'_>],
) -> Result<Vec<KeyHistory>, DbError> {
    let mut histories: Vec<KeyHistory> = accepted.iter().map(|_| KeyHistory::default()).collect();
    let keys = || accepted.iter().map(|accepted| accepted.key);
    let statement = sqlx::query(HISTORY_OF_KEYS)
        .bind(id.bucket.as_str())
        .bind(bind::time(id.created))
        .bind(Vec::from_iter(keys().map(|key| key.commit.path.key.as_str())))
        .bind(Vec::from_iter(keys().map(|key| key.id.filter(|_| readers.needs_versions(key.commit)))));
    for row in session.rows(statement).await?.iter().map(Reading) {
        let history = row.of_given(&mut histories)?;
        history.last_change = row.optional_time("last_change")?;
        if row.optional_version("version")?.is_some() {
            history.versions.push(row.history_row()?);
        }
    }
    Ok(histories)
}
