//! Access keys and the settings of buckets: what a catalog has besides objects. They can be read from one catalog, written as
//! a text, and added to another catalog.

mod import;
mod sealed;
mod text;

use lode_core::auth::access_key::AccessKey;
use lode_core::catalog::{BucketRecord, BucketSettings, CatalogFailure, VersionRecord, query, settings_copy};
use lode_core::object::{Bucket, Retention};

pub use self::import::{Imported, Surplus, import, replace};
pub use self::sealed::SettingsKey;
pub(crate) use self::sealed::{KeyOpener, KeySealer, SealingKey, Secret};
use crate::catalog::Catalog;

/// All access keys with their secrets, and all buckets of clients with their settings.
#[derive(Debug)]
pub struct Settings {
    pub keys: Vec<AccessKey>,
    /// Ordered by name.
    pub buckets: Vec<BucketSettings>,
}

/// Why settings were not read or added completely. It is safe to try again.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    #[error(transparent)]
    Catalog(#[from] CatalogFailure),
    #[error("the catalog was changed at the same time")]
    Changed,
}

impl Settings {
    /// Reads them from a catalog, with one request for each bucket.
    ///
    /// # Errors
    /// If the catalog fails.
    pub async fn read(catalog: &dyn Catalog) -> Result<Self, SettingsError> {
        let records = catalog.query(query::bucket_records(None)).await?;
        let mut buckets = Vec::with_capacity(records.len());
        // Hidden buckets have no settings, and are created when they are needed.
        for BucketRecord { bucket, .. } in records.iter().filter(|record| !record.bucket.is_hidden()) {
            buckets.extend(catalog.query(query::bucket_settings(bucket.clone())).await?);
            // A catalog may answer without ever waiting, and must not keep the tasks of a server from running.
            smol::future::yield_now().await;
        }
        Ok(Self { keys: catalog.query(query::access_keys(None)).await?, buckets })
    }

    /// How many old versions this bucket keeps, if there is such a bucket.
    #[must_use]
    pub fn retention_of(&self, bucket: &Bucket) -> Option<Retention> {
        let at = self.buckets.binary_search_by(|settings| settings.record.bucket.cmp(bucket)).ok()?;
        self.buckets.get(at).map(|settings| settings.record.retention)
    }

    /// Whether there is only the bucket of the plain interface, with nothing but its number of old versions.
    pub(crate) fn are_plain(&self) -> bool {
        let is_plain = |bucket: &BucketSettings| bucket.record.bucket == Bucket::objects() && bucket.values.is_empty();
        self.keys.is_empty() && self.buckets.iter().all(is_plain)
    }
}

/// The [copy on the data servers](settings_copy) that this catalog knows.
pub(crate) async fn known_copy(catalog: &dyn Catalog) -> Result<Option<VersionRecord>, SettingsError> {
    Ok(catalog.query(query::version(settings_copy::path(), None)).await?.map(|found| found.record))
}
