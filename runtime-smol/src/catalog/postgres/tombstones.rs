//! Forgets keys whose [tombstones] have expired. Like a commit, this reads first and then writes where the revision is
//! unchanged.
//!
//! A key that is written again afterwards counts its revisions from 1. A commit that has read the forgotten key is not
//! misled by that, because the floor of the bucket has changed: see [`super::commit`].

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::catalog::interface::{Answer, GarbageAnswer};
use lode_core::catalog::{VersionRules, tombstones};
use lode_core::object::ObjectPath;

use super::bind;
use super::error::DbError;
use super::garbage::make_garbage;
use super::row::{Reading, each};
use super::session::Session;

/// Those of the keys that have a tombstone as their only version.
const READ: &str = "
    SELECT k.id, k.revision, v.written, b.retention, g.mode, g.since, lode.millis() AS now
    FROM unnest($1::text[], $2::text[]) AS given (bucket, key)
    JOIN lode.keys k ON k.bucket = given.bucket AND k.key = given.key
    JOIN LATERAL (SELECT * FROM lode.versions v WHERE v.key_id = k.id ORDER BY v.version DESC LIMIT 1) v
        ON v.size_bytes IS NULL
    JOIN lode.buckets b ON b.bucket = k.bucket
    LEFT JOIN lode.bucket_versioning g ON g.bucket = k.bucket
    WHERE NOT EXISTS (SELECT FROM lode.versions older WHERE older.key_id = k.id AND older.version < v.version)";

/// Skips keys that are being written. Locks blobs and buckets in order, so that two requests do not deadlock. The new
/// floor is that of [`tombstones::raised_floor`].
const FORGET: &str = concat!(
    "
    WITH due AS MATERIALIZED (
        SELECT k.id FROM lode.keys k JOIN unnest($1::bigint[], $2::bigint[]) AS seen (id, revision) USING (id, revision)
        WHERE NOT (SELECT is_stale FROM lode.catalog_state)
          AND NOT (SELECT may_lack_objects FROM lode.catalog_state)
          AND NOT EXISTS (SELECT FROM lode.blobs WHERE garbage_since <= $3 AND holders <> '{}')
        FOR UPDATE OF k SKIP LOCKED
    ), forgotten AS (
        DELETE FROM lode.keys k USING due WHERE k.id = due.id RETURNING k.id, k.bucket, k.last
    ), removed AS (
        DELETE FROM lode.versions v USING forgotten WHERE v.key_id = forgotten.id RETURNING v.blob
    ), held AS MATERIALIZED (
        SELECT l.blob FROM lode.blobs l JOIN removed USING (blob) ORDER BY l.blob FOR NO KEY UPDATE OF l
    ), garbage AS (",
    make_garbage!("held"),
    "
    ), floors AS (
        INSERT INTO lode.bucket_creations AS c (bucket, floor)
        SELECT bucket, max(last) + 1 FROM forgotten GROUP BY bucket ORDER BY bucket
        ON CONFLICT (bucket) DO UPDATE SET floor = greatest(c.floor + 1, excluded.floor)
    )
    SELECT count(*) FROM forgotten"
);

pub(super) async fn expire(session: &mut Session, paths: &[ObjectPath], age: Duration) -> Result<Answer, DbError> {
    let paths = paths.iter().filter(|path| tombstones::expire_in(&path.bucket));
    let shared: BTreeSet<_> = paths.clone().map(|path| &path.bucket).collect();
    let (buckets, keys): (Vec<_>, Vec<_>) = paths.map(|path| (path.bucket.as_str(), path.key.as_str())).unzip();
    let rows = session.rows(sqlx::query(READ).bind(buckets).bind(keys)).await?;
    let now = rows.first().map(|row| Reading(row).time("now")).transpose()?;
    let Some(cutoff) = now.and_then(|now| tombstones::cutoff(now, age)) else {
        return Ok(Answer::Garbage(GarbageAnswer::Forgotten(0)));
    };
    let due = each(&rows, |row| {
        let rules = VersionRules { retention: row.retention()?, versioning: row.versioning()? };
        let key = (row.get::<i64>("id")?, row.get::<i64>("revision")?);
        Ok(tombstones::is_due(rules, row.time("written")?, cutoff).then_some(key))
    })?;
    let (ids, revisions): (Vec<_>, Vec<_>) = due.into_iter().flatten().unzip();
    if ids.is_empty() {
        return Ok(Answer::Garbage(GarbageAnswer::Forgotten(0)));
    }
    // The deletion of a bucket looks at its first keys and then removes them. They must stay the first ones meanwhile.
    session.begin().await?;
    for bucket in shared {
        super::bucket::share(session, bucket).await?;
    }
    let rows =
        session.rows(sqlx::query(FORGET).bind(ids).bind(revisions).bind(bind::number(cutoff.as_millis()))).await?;
    let counts = each(&rows, |row| row.count())?;
    session.commit().await?;
    Ok(Answer::Garbage(GarbageAnswer::Forgotten(counts.into_iter().sum())))
}
