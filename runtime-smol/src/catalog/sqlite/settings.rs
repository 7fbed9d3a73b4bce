//! Settings of buckets.

use lode_core::catalog::interface::{Answer, BucketAnswer};
use lode_core::catalog::{BucketLock, BucketSettings, QUOTA, SettingName, SettingValue};
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::Settings;
use rusqlite::{Connection, params};

use super::{bucket, row, sizes};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Stores a setting, or removes it. Runs inside a transaction.
pub(super) fn set(
    connection: &Connection,
    bucket: &Bucket,
    name: &SettingName,
    value: Option<&SettingValue>,
) -> Result<Answer> {
    let Some(found) = super::read::bucket(connection, bucket)? else { return Ok(Answer::NoSuchBucket) };
    if BucketLock::is_setting(name) && !BucketLock::may_be_set(found.lock, value.is_none(), found.rules()) {
        return Ok(Answer::Locked);
    }
    match value {
        Some(value) => connection
            .prepare_cached("INSERT OR REPLACE INTO bucket_settings (bucket, name, value) VALUES (?1, ?2, ?3)")?
            .execute(params![found.id, name.as_str(), value.as_str()])?,
        None => connection
            .prepare_cached("DELETE FROM bucket_settings WHERE bucket = ?1 AND name = ?2")?
            .execute(params![found.id, name.as_str()])?,
    };
    Ok(Answer::Done)
}

/// Reads a bucket and its settings from the same state of the catalog, and its size if that is needed or it has a quota.
pub(super) fn read(connection: &Connection, bucket: &Bucket, needs_size: bool) -> Result<Answer> {
    let transaction = connection.unchecked_transaction()?;
    let Some(settings) = of_bucket(&transaction, bucket)? else {
        return Ok(Answer::Bucket(BucketAnswer::Settings(None)));
    };
    let size = (needs_size || settings.get(QUOTA).is_some()).then(|| sizes::of_bucket(&transaction, bucket));
    Ok(Answer::Bucket(BucketAnswer::Settings(Some(settings.with_size(size.transpose()?)))))
}

pub(super) fn of_bucket(connection: &Connection, bucket: &Bucket) -> Result<Option<BucketSettings>> {
    let Some(record) = bucket::record(connection, bucket)? else { return Ok(None) };
    let mut select = connection.prepare_cached(
        "SELECT s.name, s.value FROM bucket_settings s JOIN buckets b ON b.id = s.bucket WHERE b.name = ?1",
    )?;
    let rows = select.query_map([bucket.as_str()], |row| Ok((row::value(row, 0)?, row::value(row, 1)?)))?;
    Ok(Some(BucketSettings::new(record, rows.collect::<Result<_>>()?)))
}

/// Reads the redundancy of the cluster and of all buckets. The row of a deleted bucket has all its settings, and no name.
pub(super) fn redundancy(connection: &Connection) -> Result<Settings> {
    let mut select = connection.prepare_cached(
        "SELECT b.name, s.name, s.value
         FROM bucket_settings s INDEXED BY settings_of_redundancy CROSS JOIN buckets b ON b.id = s.bucket
         WHERE instr(s.name, 'redundancy') > 0
         UNION ALL SELECT b.name, s.name, s.value FROM buckets b CROSS JOIN bucket_settings s ON s.bucket = b.id AND s.name = 'undo'
         UNION ALL SELECT bucket, NULL, settings FROM deleted_buckets",
    )?;
    let (mut rows, mut settings) = (select.query(())?, Settings::default());
    while let Some(row) = rows.next()? {
        let bucket: Bucket = row::value(row, 0)?;
        let value = row.get_ref(2)?.as_str()?;
        match row.get_ref(1)?.as_str_or_null()? {
            Some(name) => settings.note_live(&bucket, name, value),
            None => settings.note_deleted(&bucket, value),
        }
    }
    Ok(settings)
}
