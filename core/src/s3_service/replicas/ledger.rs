//! Gives the [replication engine](crate::replication) what only the catalog knows about a replicated key.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::vec;
use alloc::vec::Vec;

use super::failures::NEW_SEQUENCE;
use crate::catalog::State;
use crate::catalog::outbox::{Change, Lane};
use crate::catalog::query::{self, outbox};
use crate::catalog::target::TargetId;
use crate::object::{Bucket, ObjectPath, Retention};
use crate::replication::{KeyRecord, Ledger, Tombstone};
use crate::s3::client::{BoxFuture, Error, Listed};
use crate::s3_service::Service;

pub(super) struct CatalogLedger {
    service: Service,
    id: TargetId,
    bucket: Bucket,
    /// Whether the bucket keeps only a limited number of old versions.
    limits_versions: bool,
}

impl CatalogLedger {
    pub(super) async fn open(service: &Service, id: &TargetId, bucket: &Bucket) -> Result<Self, Error> {
        let limits_versions = service.bucket_record(bucket).await?.rules().retention != Retention::Unlimited;
        Ok(Self { service: service.clone(), id: id.clone(), bucket: bucket.clone(), limits_versions })
    }

    /// Whether the key has a queued change, or a deletion that a scan has queued.
    async fn is_queued(&self, key: &str) -> Result<bool, Error> {
        let sight = self.service.query_directly(outbox::look(&self.id, key)).await?;
        if sight.entries[Lane::Changes as usize].is_some() {
            return Ok(true);
        }
        let found = self.service.queued_change(&self.id, Lane::Found, key, &sight).await?;
        Ok(found.is_some_and(|found| found.change.is_deleted || !found.change.removed.is_empty()))
    }
}

impl Ledger for CatalogLedger {
    fn read<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<KeyRecord, Error>> {
        Box::pin(async move {
            // The target may have a key that is not valid here.
            let Ok(valid_key) = key.parse() else { return Ok(KeyRecord::default()) };
            let path = ObjectPath { bucket: self.bucket.clone(), key: valid_key };
            let latest = self.service.query_directly(query::version(path, None)).await?.map(|found| found.record);
            let deletion = latest.filter(|record| record.state == State::Tombstone);
            let tombstone = deletion.map(|record| Tombstone { number: record.version, time: record.written });
            Ok(KeyRecord { tombstone, is_queued: self.is_queued(key).await?, limits_versions: self.limits_versions })
        })
    }

    fn record_omissions(&self, names: Vec<String>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.service
                .change_replica_progress(&self.id, &|progress| progress.omitted.extend(names.iter().cloned()))
                .await?;
            Ok(())
        })
    }

    fn record_skip<'a>(&'a self, version: &'a Listed, reason: &'a Error) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.service.change_replica_progress(&self.id, &|progress| progress.has_skipped = true).await?;
            let failure = Change {
                key: version.key.clone(),
                refused: [(version.id.clone(), reason.to_string())].into(),
                error: Some(reason.to_string()),
                ..Change::default()
            };
            // An entry with an error goes to the queue of failed keys, where the operator sees it.
            let new = vec![(NEW_SEQUENCE, self.service.host.time_of_day(), failure)];
            Ok(self.service.query_directly(outbox::settle(&self.id, Vec::new(), new)).await?)
        })
    }
}
