//! Shares the blob of a version: see [`lode_core::catalog::share`].
//!
//! The transaction locks the key of the version and raises its revision, so that everything else that changes or removes the
//! version comes before it or reads again. The upload needs no lock: only a sharing of the same version has its ID.

use lode_core::catalog::Written;
use lode_core::catalog::interface::{Answer, Commit, VersionAnswer};
use lode_core::catalog::share::{self, Before, Shared};
use lode_core::catalog::write::NotWritten;
use lode_core::object::Version;

use super::bind::{self, StateColumns};
use super::bucket::LOCK_KEY;
use super::error::DbError;
use super::row::Reading;
use super::session::Session;
use super::uploads;

/// Runs after the key is locked.
const READ: &str = "
    SELECT v.*, p.properties, (SELECT lode.share_bucket($5)) IS NOT NULL AS has_bucket,
        EXISTS (SELECT FROM lode.keys part JOIN lode.versions pv ON pv.key_id = part.id
            WHERE part.bucket = $5 AND part.key = $6) AS has_part,
        l.version AS of_version,
        CASE WHEN l.blob IS NOT NULL THEN l.garbage_since IS NOT NULL WHEN f.last >= $4 THEN TRUE END AS is_garbage
    FROM (SELECT) one
    LEFT JOIN lode.keys k ON k.bucket = $1 AND k.key = $2
    LEFT JOIN lode.versions v ON v.key_id = k.id AND v.version = $3
    LEFT JOIN lode.properties p ON p.blob = v.blob
    LEFT JOIN lode.blobs l ON l.blob = $4
    LEFT JOIN lode.forgotten f ON f.uploader = left($4, 16)";

/// `$4` is the blob of the manifest, and `$7` the one that moves. Returns no row if the manifest was condemned and forgotten
/// since it was looked up; the transaction is then rolled back.
const WRITE: &str = "
    WITH key AS (
        UPDATE lode.keys SET revision = revision + 1 WHERE bucket = $1 AND key = $2 RETURNING id
    ), source AS (
        UPDATE lode.versions v SET blob = $4 FROM key WHERE v.key_id = key.id AND v.version = $3
        RETURNING v.written, v.size_bytes, v.checksum
    ), new_blob AS (
        INSERT INTO lode.blobs (blob, key_id, version, holders, foreign_id) SELECT $4, key.id, $3, $8, lode.foreign_id($9) FROM key
    ), new_properties AS (
        INSERT INTO lode.properties (blob, properties) VALUES ($4, $9), ($7, $10)
        ON CONFLICT (blob) DO UPDATE SET properties = excluded.properties
    ), lock AS (
        UPDATE lode.locks SET blob = $4 WHERE blob = $7
    ), part_key AS (
        INSERT INTO lode.keys AS k (bucket, key, last, revision, is_listed, current, size_bytes, checksum, written)
        SELECT $5, $6, $3, 1, TRUE, $3, size_bytes, checksum, written FROM source
        ON CONFLICT (bucket, key) DO UPDATE
            SET last = greatest(k.last, $3), revision = k.revision + 1, is_listed = TRUE, current = $3,
                size_bytes = excluded.size_bytes, checksum = excluded.checksum, written = excluded.written, tagged = NULL
        RETURNING id
    ), part AS (
        INSERT INTO lode.versions (key_id, version, blob, written, size_bytes, checksum, metadata_names, metadata_values)
        SELECT part_key.id, $3, $7, written, size_bytes, checksum, '{}', '{}' FROM part_key, source
    )
    UPDATE lode.blobs l SET foreign_id = NULL, key_id = part_key.id FROM part_key
    WHERE l.blob = $7 AND NOT EXISTS (SELECT FROM lode.forgotten WHERE uploader = left($4, 16) AND last >= $4)
    RETURNING l.blob";

pub(super) async fn share_blob(session: &mut Session, manifest: &Commit, version: Version) -> Result<Answer, DbError> {
    let Some(path) = share::part_for(manifest) else { return Ok(Answer::PreconditionFailed) };
    let of_key = |text| sqlx::query(text).bind(manifest.path.bucket.as_str()).bind(manifest.path.key.as_str());
    let of_both = |text| {
        let statement = of_key(text).bind(bind::version(version)).bind(manifest.blob.to_string());
        statement.bind(path.bucket.as_str()).bind(path.key.as_str())
    };
    session.begin().await?;
    session.rows(of_key(LOCK_KEY)).await?;
    let row = session.row(of_both(READ)).await?;
    let row = Reading(&row);
    let before = Before {
        manifest: row.outcome()?,
        source: row.optional_version("version")?.map(|_| row.record()).transpose()?,
        has_bucket: row.get("has_bucket")?,
        has_part: row.get("has_part")?,
    };
    let Shared { source, part, .. } = match share::decide_sharing(manifest, before) {
        Ok(shared) => shared,
        Err(why) => {
            session.roll_back().await?;
            if matches!(why, NotWritten::WrittenBefore(_)) {
                session.wait_for_standbys().await?;
            }
            return Ok(why.into());
        }
    };
    let write = of_both(WRITE).bind(part.blob.to_string()).bind(bind::texts(&manifest.holders));
    let [of_source, of_part] = [&source, &part].map(|record| StateColumns::from(&record.state).properties);
    if session.rows(write.bind(of_source).bind(of_part)).await?.is_empty() {
        return Err(DbError::Overtaken(format!("the manifest for {} was settled at the same time", manifest.path)));
    }
    uploads::refer(session, manifest, &[]).await?;
    session.commit().await?;
    Ok(Answer::Version(VersionAnswer::Written(Written { version, written: Some(source.written), garbage: Vec::new() })))
}
