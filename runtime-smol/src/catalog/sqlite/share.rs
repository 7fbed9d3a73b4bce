//! Shares the blob of a version: see [`lode_core::catalog::share`]. Runs inside a transaction.

use lode_core::catalog::interface::{Answer, Commit, VersionAnswer};
use lode_core::catalog::share::{self, Before, Shared};
use lode_core::catalog::write::NotWritten;
use lode_core::catalog::{State, Written};
use lode_core::object::Version;
use rusqlite::{Connection, params};

use super::held::{self, IdRange};
use super::row::{self, Holders};
use super::{clearing, commit, copies, read};

/// The size of the version and its row in listings stay as they are.
pub(super) fn share_blob(
    connection: &Connection,
    manifest: &Commit,
    version: Version,
) -> Result<Answer, rusqlite::Error> {
    let (Some(path), State::Object(stored)) = (share::part_for(manifest), &manifest.state) else {
        return Ok(Answer::PreconditionFailed);
    };
    let bucket = read::bucket(connection, &path.bucket)?;
    let before = Before {
        manifest: read::outcome_of_upload(connection, manifest.blob)?,
        source: read::found(connection, &manifest.path, Some(version))?.map(|found| found.record),
        has_bucket: bucket.is_some(),
        has_part: read::found(connection, &path, None)?.is_some(),
    };
    let (Shared { source, part, .. }, bucket) = match (share::decide_sharing(manifest, before), bucket) {
        (Ok(shared), Some(bucket)) => (shared, bucket),
        (decided, _) => return Ok(decided.err().unwrap_or(NotWritten::NoSuchBucket).into()),
    };
    let (old, new) = (part.blob.to_bytes(), source.blob.to_bytes());
    let moved = copies::of_kept(connection, part.blob)?.ok_or(rusqlite::Error::QueryReturnedNoRows)?;

    let holders: Holders = manifest.holders.iter().cloned().collect();
    connection.execute(
        "UPDATE versions SET blob = ?2, properties = ?3, holders = ?4, retired = '' WHERE blob = ?1",
        params![old, new, row::properties(stored.metadata.properties()), row::holders(&holders)],
    )?;
    connection.execute("UPDATE locks SET blob = ?2 WHERE blob = ?1", [old, new])?;
    // An exchanged manifest refers to nothing any more.
    clearing::release(connection, part.blob)?;
    clearing::added(connection, &source)?;
    holders.iter().try_for_each(|server| held::add(connection, server, IdRange::containing(source.blob)))?;

    commit::insert(connection, bucket, &path, &part, &Vec::from_iter(moved.holders))?;
    connection
        .execute("UPDATE versions SET retired = ?2 WHERE blob = ?1", params![old, row::holders(&moved.retired)])?;
    commit::list(connection, bucket, &path, Some(&part))?;
    Ok(Answer::Version(VersionAnswer::Written(Written { version, written: Some(source.written), garbage: Vec::new() })))
}
