//! How much each bucket holds.
//!
//! The table was added without a new schema number. Servers of the previous release do not know it, so triggers keep the
//! figures, whichever server writes. What a catalog held before it had these triggers is counted once, when the upkeep
//! asks for removals that are due. Until then the figures are unknown.
//!
//! Each bucket has several rows, and each connection to PostgreSQL uses one of them. With a single row, writers to the
//! same bucket would wait for each other's commits.

use lode_core::catalog::{BucketSize, CatalogAnswer};

use super::limits::MIGRATION_LIMIT;
use super::row::{Reading, each};
use super::session::{PLAN_FREELY, Session};
use super::trouble::Trouble;

/// Runs when the catalog is opened, which servers do one at a time. Only the first time does it wait for running writes.
pub(super) const MAKE: &str = "
    DO $$ BEGIN
        IF EXISTS (SELECT FROM pg_trigger WHERE tgname = 'size_removed' AND tgrelid = 'lode.versions'::regclass) THEN
            RETURN;
        END IF;
        CREATE TABLE lode.bucket_sizes (
            -- Nothing: what was there before the triggers is counted.
            bucket TEXT COLLATE \"C\",
            -- -1: what was there before the triggers.
            slot INTEGER,
            objects BIGINT NOT NULL,
            -- The sum of all sizes may exceed 64 bits.
            bytes NUMERIC NOT NULL,
            PRIMARY KEY (bucket, slot)
        ) WITH (fillfactor = 50);
        CREATE FUNCTION lode.size_changed() RETURNS trigger LANGUAGE plpgsql AS $f$ BEGIN
            INSERT INTO lode.bucket_sizes AS s (bucket, slot, objects, bytes)
            SELECT k.bucket, pg_backend_pid() % 64,
                   CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END * count(*),
                   CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END * sum(changed.size_bytes)
            FROM changed JOIN lode.keys k ON k.id = changed.key_id
            WHERE changed.size_bytes IS NOT NULL GROUP BY k.bucket ORDER BY k.bucket
            ON CONFLICT (bucket, slot) DO UPDATE SET objects = s.objects + excluded.objects, bytes = s.bytes + excluded.bytes;
            RETURN NULL;
        END $f$;
        CREATE TRIGGER size_added AFTER INSERT ON lode.versions
            REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION lode.size_changed();
        CREATE TRIGGER size_removed AFTER DELETE ON lode.versions
            REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION lode.size_changed();
        INSERT INTO lode.bucket_sizes (bucket, slot, objects, bytes)
        SELECT '', -1, 0, 0 WHERE NOT EXISTS (SELECT FROM lode.versions);
    END $$";

const IS_COUNTED: &str = "SELECT EXISTS (SELECT FROM lode.bucket_sizes WHERE bucket = '') AS is_counted";

/// What is there and was not counted by the triggers is the same at any time. So one statement, which sees one state of
/// the catalog, can find it while others write.
const COUNT: &str = "
    SET LOCAL statement_timeout = 0;
    INSERT INTO lode.bucket_sizes (bucket, slot, objects, bytes)
    SELECT bucket, -1, sum(objects), sum(bytes) FROM (
        SELECT k.bucket, 1 AS objects, v.size_bytes::numeric AS bytes
        FROM lode.versions v JOIN lode.keys k ON k.id = v.key_id WHERE v.size_bytes IS NOT NULL
        UNION ALL SELECT bucket, -objects, -bytes FROM lode.bucket_sizes
        UNION ALL SELECT '', 0, 0
    ) counted GROUP BY bucket
    ON CONFLICT DO NOTHING";

const SIZES: &str = "
    SELECT b.bucket, greatest(coalesce(sum(s.objects), 0), 0)::bigint AS objects,
           greatest(least(coalesce(sum(s.bytes), 0), 9223372036854775807), 0)::bigint AS bytes,
           EXISTS (SELECT FROM lode.bucket_sizes WHERE bucket = '') AS is_counted, q.value AS quota
    FROM lode.buckets b LEFT JOIN lode.bucket_sizes s USING (bucket)
    LEFT JOIN lode.bucket_settings q ON q.bucket = b.bucket AND q.name = 'quota'
    GROUP BY b.bucket, q.value ORDER BY b.bucket";

/// Counts what was there before the triggers, if that was not done yet.
pub(super) async fn count(session: &mut Session) -> Result<(), Trouble> {
    if Reading(&session.row(sqlx::query(IS_COUNTED)).await?).get("is_counted")? {
        return Ok(());
    }
    session.begin().await?;
    session.script(PLAN_FREELY, MIGRATION_LIMIT).await?;
    session.script(COUNT, MIGRATION_LIMIT).await?;
    session.commit().await
}

/// The sizes of all buckets, unless they are still being counted.
pub(super) async fn sizes(session: &mut Session) -> Result<CatalogAnswer, Trouble> {
    let rows = session.rows(sqlx::query(SIZES)).await?;
    let sizes = each(&rows, |row| {
        let quota = row.get::<Option<&str>>("quota")?;
        Ok((row.text("bucket")?, size(row)?.map(|size| size.with_quota(quota))))
    })?;
    let counted = sizes.into_iter().map(|(bucket, size)| Some((bucket, size?)));
    Ok(CatalogAnswer::BucketSizes(counted.collect()))
}

/// The size of the bucket in this row, unless the buckets are still being counted.
pub(super) fn size(row: &Reading<'_>) -> Result<Option<BucketSize>, Trouble> {
    let (objects, bytes): (i64, i64) = (row.get("objects")?, row.get("bytes")?);
    let size = BucketSize::new(objects.unsigned_abs(), u128::from(bytes.unsigned_abs()));
    Ok(row.get::<bool>("is_counted")?.then_some(size))
}
