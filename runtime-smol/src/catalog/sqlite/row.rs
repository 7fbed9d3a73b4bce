//! Converts between columns and the types of the core.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::str::FromStr;

use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::{
    BucketLock, BucketVersioning, SettingName, SettingValue, State, Stored, VersionRecord, Versioning,
};
use lode_core::object::etag::s3::S3ETag;
use lode_core::object::{BlobId, Bucket, ContentType, Key, Metadata, Properties, Retention, Version};
use lode_core::redundancy::erasure::Holder;
use rusqlite::Row;
use rusqlite::types::{FromSql, FromSqlError, FromSqlResult, ValueRef};

/// Wraps a core type so that it can be read from a column.
pub(super) struct Column<T>(pub(super) T);

/// The [entries](Holder::entry) of holders, sorted and without duplicates.
pub(super) type Holders = BTreeSet<ServerAddress>;

/// Reads a version from a row that starts with the columns `version, blob, written, size, checksum, content_type,
/// metadata, properties`.
pub(super) fn record(row: &Row<'_>) -> Result<VersionRecord, rusqlite::Error> {
    let state = match row.get(3)? {
        Some(Column(size_bytes)) => State::Object(Stored {
            size_bytes,
            checksum: value(row, 4)?,
            content_type: optional(row, 5)?,
            metadata: optional::<Metadata>(row, 6)?
                .unwrap_or_default()
                .with_properties(optional(row, 7)?.unwrap_or_default()),
        }),
        None => State::Tombstone,
    };
    Ok(VersionRecord { version: value(row, 0)?, blob: value(row, 1)?, written: value(row, 2)?, state })
}

/// Reads a column that is not NULL.
pub(super) fn value<T>(row: &Row<'_>, column: usize) -> Result<T, rusqlite::Error>
where
    Column<T>: FromSql,
{
    row.get(column).map(|Column(value)| value)
}

/// Reads a column that may be NULL.
pub(super) fn optional<T>(row: &Row<'_>, column: usize) -> Result<Option<T>, rusqlite::Error>
where
    Column<T>: FromSql,
{
    Ok(row.get::<_, Option<Column<T>>>(column)?.map(|Column(value)| value))
}

/// Converts a number of up to 2^63 - 1 for a column.
///
/// # Errors
/// If the number is larger.
pub(super) fn number(number: u64) -> Result<i64, rusqlite::Error> {
    i64::try_from(number).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))
}

pub(super) fn version(version: Version) -> Result<i64, rusqlite::Error> {
    number(version.number())
}

pub(super) fn time(time: WallTime) -> Result<i64, rusqlite::Error> {
    number(time.as_millis())
}

pub(super) fn limit(limit: usize) -> i64 {
    i64::try_from(limit).unwrap_or(i64::MAX)
}

/// A value that sorts before the first wanted blob.
pub(super) fn behind(after: Option<BlobId>) -> Vec<u8> {
    after.map_or_else(Vec::new, |after| after.to_bytes().to_vec())
}

/// The column for a bucket's retention: how many old versions it keeps of each key, besides the current one.
pub(super) const fn old_versions(retention: Retention) -> Option<u32> {
    match retention {
        Retention::Old(old) => Some(old),
        Retention::Unlimited => None,
    }
}

/// Reads the column that [`old_versions`] writes.
pub(super) fn retention(old_versions: Option<u32>) -> Retention {
    old_versions.map_or(Retention::Unlimited, Retention::Old)
}

/// Reads the columns `mode, since` of a bucket's versioning, which are NULL if it was never set.
pub(super) fn versioning(row: &Row<'_>, column: usize) -> Result<Option<BucketVersioning>, rusqlite::Error> {
    let Some(mode) = optional(row, column)? else { return Ok(None) };
    Ok(Some(BucketVersioning { mode, since: value(row, column + 1)? }))
}

/// Reads the setting of a bucket about locks, which is NULL if it has none.
pub(super) fn lock(row: &Row<'_>, column: usize) -> Result<Option<BucketLock>, rusqlite::Error> {
    Ok(row.get_ref(column)?.as_str_or_null()?.map(BucketLock::of_setting))
}

/// Joins addresses with spaces, which no address contains.
pub(super) fn holders(holders: &Holders) -> String {
    let addresses: Vec<&str> = holders.iter().map(ServerAddress::as_str).collect();
    addresses.join(" ")
}

/// The metadata as a JSON object, or `None` if it is empty.
pub(super) fn metadata(metadata: &Metadata) -> Option<String> {
    let object = || metadata.iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
    (!metadata.is_empty()).then(|| serde_json::Value::Object(object()).to_string())
}

/// The properties as text, or `None` if there are none.
pub(super) fn properties(properties: &Properties) -> Option<String> {
    (!properties.is_empty()).then(|| properties.to_string())
}

impl FromSql for Column<BlobId> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        FromSql::column_result(value).map(|bytes| Self(BlobId::from_bytes(bytes)))
    }
}

impl FromSql for Column<Checksum> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        FromSql::column_result(value).map(|bytes| Self(Checksum::new(bytes)))
    }
}

impl FromSql for Column<u64> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let number = value.as_i64()?;
        u64::try_from(number).map(Self).map_err(|_| FromSqlError::OutOfRange(number))
    }
}

impl FromSql for Column<Version> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let Column(number) = FromSql::column_result(value)?;
        Version::new(number).map(Self).ok_or(FromSqlError::OutOfRange(0))
    }
}

impl FromSql for Column<WallTime> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let Column(millis) = FromSql::column_result(value)?;
        Ok(Self(WallTime::from_millis(millis)))
    }
}

impl FromSql for Column<Subject> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<Key> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<Bucket> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<Versioning> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<SettingName> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<SettingValue> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<ContentType> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<Properties> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<lode_core::catalog::UploadRecord> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<S3ETag> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        parsed(value.as_str()?).map(Self)
    }
}

impl FromSql for Column<Holders> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let entries = value.as_str()?.split_terminator(' ').map(Holder::parse_entry);
        entries.collect::<Result<_, _>>().map(Self).map_err(FromSqlError::other)
    }
}

impl FromSql for Column<Metadata> {
    fn column_result(value: ValueRef<'_>) -> FromSqlResult<Self> {
        let pairs: BTreeMap<String, String> = serde_json::from_str(value.as_str()?).map_err(FromSqlError::other)?;
        let mut metadata = Metadata::default();
        for (name, value) in &pairs {
            metadata.insert(name, value).map_err(FromSqlError::other)?;
        }
        Ok(Self(metadata))
    }
}

fn parsed<T: FromStr<Err: Error + Send + Sync + 'static>>(text: &str) -> FromSqlResult<T> {
    text.parse().map_err(FromSqlError::other)
}
