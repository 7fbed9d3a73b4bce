//! Permanently removes a version. Like a commit, this reads first and then writes if the revision is unchanged.

use lode_core::catalog::CatalogAnswer;
use lode_core::object::{ObjectPath, Version};

use super::bind;
use super::bucket::LOCK_KEY;
use super::row::{Reading, each};
use super::session::Session;
use super::trouble::Trouble;

const READ: &str = "
    SELECT k.id, k.revision,
           EXISTS (SELECT FROM lode.locks l WHERE l.blob = v.blob AND l.until > lode.millis())
           -- The catalog may lack notes about locks.
           OR (v.size_bytes IS NOT NULL AND (SELECT may_lack_objects FROM lode.catalog_state)
               AND EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = $1 AND name = 'object-lock')) AS is_locked
    FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id AND v.version = $3
    WHERE k.bucket = $1 AND k.key = $2";

/// Finds the version only if it is not locked and the key has a later one, or only tombstones. Finds nothing in a stale
/// catalog.
const READ_HIDDEN: &str = "
    SELECT k.id, k.revision, FALSE AS is_locked FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id AND v.version = $3
    WHERE k.bucket = $1 AND k.key = $2 AND NOT (SELECT is_stale FROM lode.catalog_state)
      AND NOT EXISTS (SELECT FROM lode.locks l WHERE l.blob = v.blob AND l.until > lode.millis())
      AND NOT (v.size_bytes IS NOT NULL AND (SELECT may_lack_objects FROM lode.catalog_state)
               AND EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = $1 AND name = 'object-lock'))
      AND (EXISTS (SELECT FROM lode.versions later WHERE later.key_id = k.id AND later.version > $3)
           OR (NOT EXISTS (SELECT FROM lode.versions o WHERE o.key_id = k.id AND o.size_bytes IS NOT NULL)
               AND NOT (SELECT may_lack_objects FROM lode.catalog_state)))";

/// After the removal, listings show the latest remaining version, if that is an object. It is read from the snapshot of
/// the statement. Either that snapshot shows the expected revision, or the update finds another revision.
const WRITE: &str = "
    WITH now AS MATERIALIZED (
        SELECT lode.millis() AS millis
    ), left_over AS MATERIALIZED (
        SELECT v.*, substring(p.properties FROM '(?:^| )s3-etag=([^ ]+)') AS s3_tag,
               substring(p.properties FROM '(?:^| )s3-storage-class=([^ ]+)') AS storage_class
        FROM lode.versions v LEFT JOIN lode.properties p ON p.blob = v.blob
        WHERE v.key_id = $1 AND v.version <> $3 ORDER BY v.version DESC LIMIT 1
    ), key AS (
        UPDATE lode.keys k
        SET revision = k.revision + 1, is_listed = l.size_bytes IS NOT NULL,
            current = l.version, size_bytes = l.size_bytes, checksum = l.checksum, written = l.written,
            s3_tag = l.s3_tag, storage_class = l.storage_class, tagged = l.version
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

/// Removes the version, if it exists. With `locked`, nothing else can write the key in the meantime.
pub(super) async fn remove_version(
    session: &mut Session,
    path: &ObjectPath,
    version: Version,
    locked: bool,
) -> Result<CatalogAnswer, Trouble> {
    remove(session, READ, path, version, locked).await
}

/// Like [`remove_version`], but only if that hides no object.
pub(super) async fn remove_hidden(
    session: &mut Session,
    path: &ObjectPath,
    version: Version,
    locked: bool,
) -> Result<CatalogAnswer, Trouble> {
    remove(session, READ_HIDDEN, path, version, locked).await
}

async fn remove(
    session: &mut Session,
    read: &'static str,
    path: &ObjectPath,
    version: Version,
    locked: bool,
) -> Result<CatalogAnswer, Trouble> {
    if locked {
        session.begin().await?;
        session.rows(sqlx::query(LOCK_KEY).bind(path.bucket.as_str()).bind(path.key.as_str())).await?;
    }
    read_and_write(session, read, path, version).await
}

/// Like [`remove_version`], in a transaction that has locked the key.
pub(super) async fn remove_held(
    session: &mut Session,
    path: &ObjectPath,
    version: Version,
) -> Result<CatalogAnswer, Trouble> {
    read_and_write(session, READ, path, version).await
}

async fn read_and_write(
    session: &mut Session,
    read: &'static str,
    path: &ObjectPath,
    version: Version,
) -> Result<CatalogAnswer, Trouble> {
    let (bucket, key, number) = (path.bucket.as_str(), path.key.as_str(), bind::version(version));
    let found = session.rows(sqlx::query(read).bind(bucket).bind(key).bind(number)).await?;
    let Some(row) = found.first() else {
        session.roll_back().await?;
        return Ok(CatalogAnswer::Removed(None));
    };
    let row = Reading(row);
    if row.get("is_locked")? {
        session.roll_back().await?;
        return Ok(CatalogAnswer::Locked);
    }
    let (id, revision): (i64, i64) = (row.get("id")?, row.get("revision")?);
    let write = sqlx::query(WRITE).bind(id).bind(revision).bind(number).bind(bucket);
    let rows = session.write(write).await?;
    let garbage = each(&rows, |row| row.garbage()).map_err(Trouble::behind_the_write)?.pop();
    if garbage.is_none() {
        return Err(Trouble::Overtaken(format!("too many requests write {path} at the same time")));
    }
    session.commit().await?;
    Ok(CatalogAnswer::Removed(garbage))
}
