//! How much each bucket holds. Triggers add the parts of open uploads.

use lode_core::catalog::interface::{Answer, BucketAnswer};
use lode_core::object::{Bucket, BucketSize};
use rusqlite::{Connection, OptionalExtension as _, Row, params};

use super::read::BucketRow;
use super::row::value;

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Adds to the size of a bucket. The figures are negative for what is removed. Runs inside a transaction.
pub(super) fn add(connection: &Connection, bucket: BucketRow, objects: i64, bytes: i128) -> Result<()> {
    let column =
        |part: i128| i64::try_from(part).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()));
    let values = params![bucket.id, objects, column(bytes % (1 << 32))?, column(bytes / (1 << 32))?];
    let update = "UPDATE bucket_sizes SET objects = objects + ?2, low = low + ?3, high = high + ?4 WHERE bucket = ?1";
    if connection.prepare_cached(update)?.execute(values)? == 0 {
        connection.execute("INSERT INTO bucket_sizes (bucket, objects, low, high) VALUES (?1, ?2, ?3, ?4)", values)?;
    }
    Ok(())
}

/// The sizes of all buckets.
pub(super) fn sizes(connection: &Connection) -> Result<Answer> {
    let mut select = connection.prepare_cached(
        "SELECT coalesce(s.objects, 0), coalesce(s.low, 0), coalesce(s.high, 0), b.name, q.value,
                max(coalesce(s.uploads, 0), 0), coalesce(s.upload_low, 0), coalesce(s.upload_high, 0),
                EXISTS (SELECT 1 FROM buckets_to_clear c WHERE c.bucket = b.id)
         FROM buckets b LEFT JOIN bucket_sizes s ON s.bucket = b.id
         LEFT JOIN bucket_settings q ON q.bucket = b.id AND q.name = 'quota' ORDER BY b.name",
    )?;
    let rows = select.query_map((), |row| {
        let quota = row.get_ref(4)?.as_str_or_null()?;
        let size = size(row)?.with_uploads(value(row, 5)?, bytes(row, 6)?).with_surplus(row.get(8)?);
        Ok((value::<Bucket>(row, 3)?, size.with_quota(quota)))
    })?;
    rows.collect::<Result<_>>().map(|sizes| Answer::Bucket(BucketAnswer::Sizes(Some(sizes))))
}

/// The size of one bucket.
pub(super) fn of_bucket(connection: &Connection, bucket: &Bucket) -> Result<BucketSize> {
    let mut select = connection.prepare_cached(
        "SELECT s.objects, s.low, s.high FROM bucket_sizes s JOIN buckets b ON b.id = s.bucket WHERE b.name = ?1",
    )?;
    let found = select.query_row([bucket.as_str()], size).optional()?;
    Ok(found.unwrap_or_default())
}

/// Reads the first three columns.
fn size(row: &Row<'_>) -> Result<BucketSize> {
    let objects: i64 = row.get(0)?;
    Ok(BucketSize::new(objects.max(0).unsigned_abs(), bytes(row, 1)?))
}

/// Reads the low half of a length from this column, and the high half from the next.
fn bytes(row: &Row<'_>, column: usize) -> Result<u128> {
    let low: i64 = row.get(column)?;
    let high: i64 = row.get(column + 1)?;
    let bytes = (i128::from(high) << 32) + i128::from(low);
    Ok(bytes.max(0).unsigned_abs())
}
