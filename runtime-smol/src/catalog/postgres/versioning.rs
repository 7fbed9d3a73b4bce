//! Versioning as S3 defines it: see [`lode_core::catalog::versioning`].

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, VersionAnswer};
use lode_core::catalog::origins::is_for_marker;
use lode_core::catalog::version_listing::VersionRow;
use lode_core::catalog::versioning::null_until;
use lode_core::catalog::{Garbage, VersionRules, lock, tagging};
use lode_core::object::{Bucket, ObjectPath, Properties, Version};

use super::bucket::LOCK_KEY;
use super::error::DbError;
use super::garbage::make_garbage;
use super::row::{Reading, each};
use super::session::Session;
use super::versions::VERSIONS_OF_KEY;
use super::{bind, locks};

const READ: &str = "
    SELECT b.retention, g.mode, g.since, lode.millis() AS now,
           EXISTS (SELECT FROM lode.buckets_to_clear WHERE bucket = $1) AS is_queued
    FROM lode.buckets b LEFT JOIN lode.bucket_versioning g USING (bucket) WHERE b.bucket = $1";

const SET: &str = "
    WITH bucket AS (
        UPDATE lode.buckets SET retention = $2 WHERE bucket = $1 RETURNING bucket
    )
    INSERT INTO lode.bucket_versioning (bucket, mode, since) SELECT bucket, $3, $4 FROM bucket
    ON CONFLICT (bucket) DO UPDATE SET mode = excluded.mode, since = excluded.since";

const REMOVE: &str = concat!(
    "
    WITH removed AS (
        DELETE FROM lode.versions v USING lode.keys k
        WHERE k.bucket = $1 AND k.key = $2 AND v.key_id = k.id AND v.version = ANY($3)
            AND NOT EXISTS (SELECT FROM lode.locks l WHERE l.blob = v.blob AND l.until > lode.millis())
        RETURNING v.blob
    )",
    make_garbage!("removed"),
    "
    RETURNING l.blob, l.version, l.holders"
);

/// Runs after the key is locked, so that it shows what another change of the properties has left. `$4` allows a tombstone.
const READ_PROPERTIES: &str = "
    SELECT v.blob, p.properties FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id
    LEFT JOIN lode.properties p ON p.blob = v.blob
    WHERE k.bucket = $1 AND k.key = $2 AND v.version = $3 AND (v.size_bytes IS NOT NULL OR $4)";

const WRITE_PROPERTIES: &str = "
    INSERT INTO lode.properties (blob, properties) VALUES ($1, $2)
    ON CONFLICT (blob) DO UPDATE SET properties = excluded.properties";

const NOTE_ID: &str = "UPDATE lode.blobs SET foreign_id = lode.foreign_id($2) WHERE blob = $1";

/// Changes how a bucket treats versions. The change gets the rules, and the time [up to which](null_until) versions may become `null`.
pub(super) async fn change_rules(
    session: &mut Session,
    bucket: &Bucket,
    change: impl FnOnce(VersionRules, WallTime) -> VersionRules,
) -> Result<Answer, DbError> {
    super::bucket::hold(session, [bucket]).await?;
    let rows = session.rows(sqlx::query(READ).bind(bucket.as_str())).await?;
    let Some(row) = rows.first().map(Reading) else {
        session.roll_back().await?;
        return Ok(Answer::NoSuchBucket);
    };
    let rules = VersionRules { retention: row.retention()?, versioning: row.versioning()? };
    let rules = change(rules, null_until(row.time("now")?, row.get("is_queued")?));
    if !locks::allow(session, bucket, rules).await? {
        session.roll_back().await?;
        return Ok(Answer::Locked);
    }
    let VersionRules { retention, versioning } = rules;
    if let Some(versioning) = versioning {
        let set = sqlx::query(SET)
            .bind(bucket.as_str())
            .bind(bind::retention(retention))
            .bind(versioning.mode.as_str())
            .bind(bind::number(versioning.since.as_millis()));
        session.rows(set).await?;
    }
    session.commit().await?;
    Ok(Answer::Done)
}

/// Removes the version `null` of a key, whose row is locked, because a new one replaces it. A version with a lock stays. Returns what became garbage,
/// latest first.
pub(super) async fn remove_null(
    session: &mut Session,
    path: &ObjectPath,
    rules: VersionRules,
) -> Result<Vec<Garbage>, DbError> {
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    let rows = session.rows(sqlx::query(VERSIONS_OF_KEY).bind(bucket).bind(key).bind(i64::MAX).bind(i64::MAX)).await?;
    let rows: Vec<VersionRow> = each(&rows, |row| Ok(row.version_row()?.0))?;
    let null = rows.into_iter().filter(|row| rules.is_null(row.mark, row.written));
    let null: Vec<i64> = null.map(|row| bind::version(row.version)).collect();
    if null.is_empty() {
        return Ok(Vec::new());
    }
    let rows = session.rows(sqlx::query(REMOVE).bind(bucket).bind(key).bind(null)).await?;
    let mut removed = each(&rows, |row| Ok((row.version("version")?, row.garbage()?)))?;
    removed.sort_by_key(|(version, _)| std::cmp::Reverse(*version));
    Ok(removed.into_iter().map(|(_, garbage)| garbage).collect())
}

/// Changes a property of an object's version.
pub(super) async fn change_property(
    session: &mut Session,
    path: &ObjectPath,
    version: Version,
    name: &str,
    value: Option<&str>,
) -> Result<Answer, DbError> {
    if lock::is_property(name) {
        return Ok(Answer::Locked);
    }
    session.begin().await?;
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    session.rows(sqlx::query(LOCK_KEY).bind(bucket).bind(key)).await?;
    let read = sqlx::query(READ_PROPERTIES).bind(bucket).bind(key).bind(bind::version(version));
    let rows = session.rows(read.bind(is_for_marker(name, value))).await?;
    let Some(row) = rows.first().map(Reading) else {
        session.roll_back().await?;
        return Ok(Answer::NoSuchVersion);
    };
    let mut properties = row.properties()?;
    if tagging::change(&mut properties, name, value).is_err() {
        session.roll_back().await?;
        return Ok(Answer::Version(VersionAnswer::TooLong));
    }
    let blob = row.blob()?.to_string();
    if tagging::is_marked(&properties) && !path.bucket.is_hidden() {
        locks::expect_note(session, &blob).await?;
    }
    if name == Properties::ORIGIN {
        session.rows(sqlx::query(NOTE_ID).bind(&blob).bind(properties.to_string())).await?;
    }
    session.rows(sqlx::query(WRITE_PROPERTIES).bind(blob).bind(properties.to_string())).await?;
    session.commit().await?;
    Ok(Answer::Done)
}
