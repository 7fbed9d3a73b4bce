//! Fills an unused catalog with the rows of another one, in one transaction.

use lode_core::catalog::CatalogFailure;
use sqlx::AssertSqlSafe;

use super::PostgresCatalog;
use super::error::DbError;
use super::limits::MIGRATION_LIMIT;
use super::pool::Lease;

/// The source may take a while between two batches. No server may begin to use the catalog meanwhile.
const BEGIN: &str = "
    SET LOCAL idle_in_transaction_session_timeout = 0;
    LOCK TABLE lode.catalog_state, lode.buckets, lode.uploaders, lode.records;
    SELECT lode.hold_bucket('objects')";

const IS_USED: &str = "
    SELECT WHERE EXISTS (SELECT FROM lode.keys) OR EXISTS (SELECT FROM lode.blobs) OR EXISTS (SELECT FROM lode.uploaders)
        OR EXISTS (SELECT FROM lode.records WHERE kind = 'access key')
        OR EXISTS (SELECT FROM lode.bucket_settings) OR EXISTS (SELECT FROM lode.uploads) OR EXISTS (SELECT FROM lode.deleted_buckets)
        OR EXISTS (SELECT FROM lode.buckets WHERE bucket <> 'objects')";

const EMPTY: &str = "
    DELETE FROM lode.buckets; DELETE FROM lode.buckets_to_clear; DELETE FROM lode.catalog_state; DELETE FROM lode.records";

const END: &str = "
    ANALYZE lode.history, lode.kept;
    SELECT setval('lode.event_sequence', greatest(1, (SELECT max(sequence) FROM lode.history), (SELECT max(sequence) FROM lode.outbox)));
    SELECT setval(pg_get_serial_sequence('lode.keys', 'id'), coalesce(max(id), 0) + 1, false) FROM lode.keys";

/// A transaction that fills a catalog. Dropping it leaves the catalog as it was.
pub(in crate::catalog) struct Import<'a> {
    lease: Lease<'a>,
}

impl<'a> Import<'a> {
    /// `None` if the catalog was used.
    pub(in crate::catalog) async fn begin(catalog: &'a PostgresCatalog) -> Result<Option<Self>, CatalogFailure> {
        let begin = async {
            let mut lease = catalog.pool.lease_for_writing().await?;
            lease.session.begin().await?;
            lease.session.script(BEGIN, MIGRATION_LIMIT).await?;
            if !lease.session.rows(sqlx::query(IS_USED)).await?.is_empty() {
                lease.session.roll_back().await?;
                return Ok(None);
            }
            lease.session.script(EMPTY, MIGRATION_LIMIT).await?;
            Ok(Some(Self { lease }))
        };
        begin.await.map_err(DbError::into_failure)
    }

    /// Adds rows, which are a JSON array of objects with the names of the table's columns.
    pub(in crate::catalog) async fn add(&mut self, table: &'static str, rows: String) -> Result<(), CatalogFailure> {
        let insert = format!(
            "INSERT INTO lode.{table} OVERRIDING SYSTEM VALUE SELECT * FROM json_populate_recordset(NULL::lode.{table}, $1::json)"
        );
        let added = self.lease.session.rows(sqlx::query(AssertSqlSafe(insert)).bind(rows)).await;
        added.map(drop).map_err(DbError::into_failure)
    }

    pub(in crate::catalog) async fn commit(mut self) -> Result<(), CatalogFailure> {
        self.lease.session.script(END, MIGRATION_LIMIT).await.map_err(DbError::into_failure)?;
        self.lease.session.commit().await.map_err(DbError::into_failure)
    }
}
