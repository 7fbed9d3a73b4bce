//! Restores versions that a catalog has lost. Runs inside a transaction.

use lode_core::catalog::HeldBlob;
use lode_core::catalog::interface::Answer;
use rusqlite::Connection;

use super::{clearing, commit, read};

type Result<T> = std::result::Result<T, rusqlite::Error>;

pub(super) fn restore(connection: &Connection, versions: &[HeldBlob]) -> Result<Answer> {
    versions.iter().try_for_each(|held| restore_one(connection, held))?;
    Ok(Answer::Done)
}

/// There is no need to record the key's highest version number: it is that of the current version or of the last
/// removed version, whichever is higher.
fn restore_one(connection: &Connection, HeldBlob { path, record, holders, .. }: &HeldBlob) -> Result<()> {
    let Some(bucket) = read::bucket(connection, &path.bucket)? else { return Ok(()) };
    let is_known = read::found(connection, path, Some(record.version))?.is_some();
    if is_known || read::outcome(connection, record.blob)?.is_some() {
        return Ok(());
    }
    let current = read::found(connection, path, None)?.map(|found| found.record.version);
    commit::insert(connection, bucket, path, record, holders)?;
    clearing::restored(connection, path)?;
    if current.is_none_or(|current| current < record.version) {
        commit::list(connection, bucket, path, Some(record))?;
    }
    Ok(())
}
