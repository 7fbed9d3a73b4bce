//! How much each bucket holds. Triggers keep the figures.
//!
//! Each bucket has several rows, and each connection to PostgreSQL uses that of its slot. With a single row, writers to the
//! same bucket would wait for each other's commits.
//!
//! While a snapshot is open, as during `pg_dump`, PostgreSQL keeps every old version of a row, and goes through all that
//! share an entry in the index. So the index contains the second of the last change, and a write looks for the latest one.

use lode_core::catalog::interface::{Answer, BucketAnswer};
use lode_core::object::BucketSize;

use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;

const SIZES: &str = "
    SELECT b.bucket, greatest(coalesce(sum(s.objects), 0), 0)::bigint AS objects,
           greatest(least(coalesce(sum(s.bytes), 0), 9223372036854775807), 0)::bigint AS bytes,
           greatest(coalesce(sum(s.uploads), 0), 0)::bigint AS uploads,
           greatest(least(coalesce(sum(s.upload_bytes), 0), 9223372036854775807), 0)::bigint AS upload_bytes,
           q.value AS quota, EXISTS (SELECT FROM lode.buckets_to_clear c WHERE c.bucket = b.bucket) AS may_have_surplus
    FROM lode.buckets b LEFT JOIN lode.bucket_sizes s USING (bucket)
    LEFT JOIN lode.bucket_settings q ON q.bucket = b.bucket AND q.name = 'quota'
    GROUP BY b.bucket, q.value ORDER BY b.bucket";

/// The sizes of all buckets.
pub(super) async fn sizes(session: &mut Session) -> Result<Answer, DbError> {
    let rows = session.rows(sqlx::query(SIZES)).await?;
    let sizes = each(&rows, |row| {
        let uploads: i64 = row.get("uploads")?;
        let upload_bytes: i64 = row.get("upload_bytes")?;
        let size = size(row)?.with_uploads(uploads.unsigned_abs(), u128::from(upload_bytes.unsigned_abs()));
        let size = size.with_surplus(row.get("may_have_surplus")?);
        Ok((row.text("bucket")?, size.with_quota(row.get("quota")?)))
    })?;
    Ok(Answer::Bucket(BucketAnswer::Sizes(Some(sizes))))
}

/// The size of the bucket in this row.
pub(super) fn size(row: &Reading<'_>) -> Result<BucketSize, DbError> {
    let (objects, bytes): (i64, i64) = (row.get("objects")?, row.get("bytes")?);
    Ok(BucketSize::new(objects.unsigned_abs(), u128::from(bytes.unsigned_abs())))
}
