//! Permanently removes a version. Like a commit, this reads first and then writes if the revision is unchanged.

use lode_core::catalog::Garbage;
use lode_core::catalog::interface::{Answer, VersionAnswer};
use lode_core::catalog::removal::{Facts, Remover};
use lode_core::object::{ObjectPath, Version};

use super::bind;
use super::bucket::LOCK_KEY;
use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;

/// The [`Facts`]. `$4` says whether those for lifecycle rules are needed.
const READ: &str = "
SELECT k.id, k.revision, v.size_bytes IS NULL AS is_tombstone, c.is_current,
    (SELECT may_lack_objects FROM lode.catalog_state) AS may_lack_objects,
    (SELECT is_stale FROM lode.catalog_state) AS is_stale,
    EXISTS (SELECT FROM lode.locks l WHERE l.blob = v.blob AND l.until > lode.millis()) AS is_locked,
    EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = $1 AND name = 'object-lock') AS bucket_has_locks,
    c.is_current AND EXISTS (SELECT FROM lode.versions o WHERE o.key_id = k.id AND o.size_bytes IS NOT NULL) AS has_objects
FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id AND v.version = $3,
LATERAL (SELECT $4 AND NOT EXISTS (SELECT FROM lode.versions n WHERE n.key_id = k.id AND n.version > $3) AS is_current) c
WHERE k.bucket = $1 AND k.key = $2";

/// After the removal, listings show the latest remaining version, if that is an object. It is read from the snapshot of
/// the statement. Either that snapshot shows the expected revision, or the update finds another revision.
const WRITE: &str = "
    WITH now AS MATERIALIZED (
        SELECT lode.millis() AS millis
    ), left_over AS MATERIALIZED (
        SELECT v.*, lode.s3_tag(p.properties) AS s3_tag, lode.modified(p.properties, v.written) AS modified,
               substring(p.properties FROM '(?:^| )s3-storage-class=([^ ]+)') AS storage_class, p.properties ~ '(^| )origin=' AS has_origin
        FROM lode.versions v LEFT JOIN lode.properties p ON p.blob = v.blob
        WHERE v.key_id = $1 AND v.version <> $3 ORDER BY v.version DESC LIMIT 1
    ), key AS (
        UPDATE lode.keys k
        SET revision = k.revision + 1, is_listed = l.size_bytes IS NOT NULL,
            current = l.version, size_bytes = l.size_bytes, checksum = l.checksum, written = l.modified,
            s3_tag = l.s3_tag, storage_class = l.storage_class, tagged = l.version, has_origin = l.has_origin
        FROM (SELECT) one LEFT JOIN left_over l ON TRUE
        WHERE k.id = $1 AND k.revision = $2 AND (SELECT lode.share_bucket($4)) IS NOT NULL
        RETURNING k.id
    ), removed AS (
        DELETE FROM lode.versions v USING key WHERE v.key_id = key.id AND v.version = $3 RETURNING v.blob
    )
    UPDATE lode.blobs l SET garbage_since = now.millis, claimed_by = NULL, claimed_until = NULL,
                            holders = l.holders || l.retired, retired = '{}'
    FROM removed, now WHERE l.blob = removed.blob
    RETURNING l.blob, l.holders";

/// Removes the version, unless it must stay. With `locks_key`, nothing else can write the key in the meantime.
pub(super) async fn remove(
    session: &mut Session,
    path: &ObjectPath,
    version: Version,
    by: Remover,
    locks_key: bool,
) -> Result<Answer, DbError> {
    let (bucket, key, number) = (path.bucket.as_str(), path.key.as_str(), bind::version(version));
    if locks_key {
        session.begin().await?;
        session.rows(sqlx::query(LOCK_KEY).bind(bucket).bind(key)).await?;
    }
    let found =
        session.rows(sqlx::query(READ).bind(bucket).bind(key).bind(number).bind(by == Remover::Lifecycle)).await?;
    let Some(row) = found.first() else {
        session.roll_back().await?;
        return Ok(Answer::Version(VersionAnswer::Removed(None)));
    };
    let row = Reading(row);
    let facts = Facts {
        is_locked: row.get("is_locked")?,
        is_tombstone: row.get("is_tombstone")?,
        bucket_has_locks: row.get("bucket_has_locks")?,
        may_lack_objects: row.get("may_lack_objects")?,
        is_stale: row.get("is_stale")?,
        is_current: row.get("is_current")?,
        has_objects: row.get("has_objects")?,
    };
    if let Some(refusal) = by.refusal(facts) {
        session.roll_back().await?;
        return Ok(refusal);
    }
    let garbage = write(session, path, (row.get("id")?, row.get("revision")?), version).await?;
    session.commit().await?;
    Ok(Answer::Version(VersionAnswer::Removed(Some(garbage))))
}

/// Removes a version of the key with this ID, if that still has this revision.
pub(super) async fn write(
    session: &mut Session,
    path: &ObjectPath,
    (id, revision): (i64, i64),
    version: Version,
) -> Result<Garbage, DbError> {
    let write = sqlx::query(WRITE).bind(id).bind(revision).bind(bind::version(version)).bind(path.bucket.as_str());
    let rows = session.write(write).await?;
    let garbage = each(&rows, |row| row.garbage()).map_err(DbError::behind_the_write)?.pop();
    garbage.ok_or_else(|| DbError::Overtaken(format!("too many requests write {path} at the same time")))
}
