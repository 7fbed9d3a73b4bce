//! Makes the changes of other requests durable before this request reports a success that relies on them.
//!
//! A request may die after it has changed the catalog, but before it has written the labels or the change log. Its change is then
//! visible, but a recovery of the catalog would lose it.
//!
//! To *flush* is to wait until the labels or the log entries of such a change are on the disks. A *mark* is the catalog's note
//! that a change is not in the log yet. A *run* is the time from an API server's start to its end.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use futures_util::future::join_all;

use super::change_log::marked_subjects;
use super::{Service, UnknownOutcome};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::catalog::changes::{BucketField, Subject};
use crate::catalog::history::displacement;
use crate::catalog::interface::{Answer, RunAnswer};
use crate::catalog::runs::{Lease, RESERVED_IDS, RunRequest};
use crate::catalog::{BucketLock, BucketRecord, HeldBlob, query};
use crate::cluster::inventory::CommittedBlob;
use crate::object::origin::Origin;
use crate::object::{BlobId, Bucket, ObjectPath};
use crate::redundancy::erasure::Holder;
use crate::s3::error::S3Error;

/// How many versions or marks are listed at a time.
const PAGE: usize = 500;

/// Each *run* of an API server leases a range of blob IDs, and one slow upload can keep millions of versions in that lease. Only
/// this many are flushed, because the versions that a run has left unfinished are among its last ones.
const MAX_FLUSHED_VERSIONS: usize = 50_000;

/// The catalog lists only forwards, so a lease is read from its end in ranges of so many ids.
const IDS_AT_A_TIME: u64 = 1 << 16;

const MAX_REMEMBERED_BUCKETS: usize = 10_000;

/// The buckets as they were when this server last found them in the change log.
pub(super) type LoggedBuckets = BTreeMap<Bucket, BucketRecord>;

impl Service {
    /// Waits until the log has the versioning and the locks under which a version was written. Without them, a recovery would drop
    /// the versions before it.
    pub(super) async fn flush_rules(&self, record: &BucketRecord) -> Result<(), S3Error> {
        if record.rules().mode().is_none()
            || self.host.state(|state| state.logged_buckets.get(&record.bucket) == Some(record))
        {
            return Ok(());
        }
        let marks = self.query_directly(marked_subjects(None)).await?;
        if marks.changes.iter().any(|change| is_rule_of(&record.bucket, &change.subject)) {
            self.log_for_client().await?;
        } else {
            self.confirm_absence_of_marks().await?;
        }
        self.host.state(|state| {
            if state.logged_buckets.len() >= MAX_REMEMBERED_BUCKETS {
                state.logged_buckets.clear();
            }
            state.logged_buckets.insert(record.bucket.clone(), record.clone());
        });
        Ok(())
    }

    /// Waits until the log has what a write to this key has [displaced](displacement), if its bucket needs that.
    pub(super) async fn flush_displaced(
        &self,
        path: &ObjectPath,
        record: &BucketRecord,
        origin: Option<&Origin>,
    ) -> Result<(), UnknownOutcome> {
        if !displacement::are_logged_for(record, origin) {
            return Ok(());
        }
        let of_bucket = query::unlogged_changes(Some(Subject::before_replaced_in(path.clone())), PAGE);
        let marks = self.query_directly(of_bucket).await.map_err(|_| UnknownOutcome::NotLogged)?.changes;
        let is_in_key = |subject: &Subject| matches!(subject, Subject::Replaced { path: of, .. } if of == path);
        if marks.len() == PAGE || marks.iter().any(|change| is_in_key(&change.subject)) {
            self.log_for_client().await?;
        }
        Ok(())
    }

    /// Waits until a recovery would restore the versions that this bucket shows now. An import asks for this if it has found
    /// versions that an earlier attempt wrote.
    pub(super) async fn flush_versions(&self, bucket: &Bucket) -> Result<(), S3Error> {
        // This gives back a lease that does not exist. It serves only to get the answer, which lists all leases.
        let read = RunRequest::Renew { by: Incarnation::new(0), ids: None };
        let mut failed = BTreeSet::new();
        if let Answer::Run(RunAnswer::Leases(leases)) = self.ask_machine(read.into()).await? {
            for lease in leases {
                self.flush_run(lease, bucket, &mut failed).await?;
            }
        }
        Ok(self.log_for_client().await?)
    }

    /// Stores the labels of the bucket's latest versions in this lease. The data servers in `failed` are not asked again.
    async fn flush_run(
        &self,
        lease: Lease,
        bucket: &Bucket,
        failed: &mut BTreeSet<ServerAddress>,
    ) -> Result<(), S3Error> {
        let first = lease.ids.first().number();
        let mut end = lease.ids.last().number();
        let mut seen = 0;
        while end >= first && seen < MAX_FLUSHED_VERSIONS {
            // Most of the reserved ids are unused.
            let used_until = end.min(lease.ids.last().number().saturating_sub(RESERVED_IDS));
            let start = first.max(used_until.saturating_sub(IDS_AT_A_TIME));
            let mut after = BlobId::numbered(lease.run(), start).before();
            loop {
                let mut page = self.query_directly(query::blobs(None, after, PAGE)).await?;
                page.retain(|held| held.record.blob <= BlobId::numbered(lease.run(), end));
                let Some(last) = page.last() else { break };
                after = Some(last.record.blob);
                seen += page.len();
                page.retain(|held| held.path.bucket == *bucket);
                self.label_all(&page, failed).await?;
            }
            let Some(earlier) = start.checked_sub(1) else { break };
            end = earlier;
        }
        Ok(())
    }

    /// Sends the labels of these versions to their data servers, and adds the servers that do not answer to `failed`.
    async fn label_all(
        &self,
        versions: &[HeldBlob],
        failed: &mut BTreeSet<ServerAddress>,
    ) -> Result<(), UnknownOutcome> {
        let mut by_server: BTreeMap<ServerAddress, Vec<CommittedBlob>> = BTreeMap::new();
        for HeldBlob { record, holders, .. } in versions {
            for holder in holders.iter().map(Holder::from_entry).filter(|holder| !failed.contains(&holder.server)) {
                let label = CommittedBlob { blob: holder.stored_id(record.blob), ..record.label() };
                by_server.entry(holder.server).or_default().push(label);
            }
        }
        let servers: Vec<ServerAddress> = by_server.keys().cloned().collect();
        let requests: Vec<_> = by_server.into_iter().map(|(server, labels)| self.host.label(server, labels)).collect();
        let mut labelled = BTreeSet::new();
        for (server, answer) in servers.into_iter().zip(join_all(requests).await) {
            match answer {
                Some(stored) => labelled.extend(stored.into_iter().map(|stored| stored.split_shard().0)),
                None => _ = failed.insert(server),
            }
        }
        // A version that all its holders lack was replaced or moved meanwhile.
        let has_answered = |entry: &ServerAddress| !failed.contains(&Holder::from_entry(entry).server);
        let is_settled =
            |held: &HeldBlob| labelled.contains(&held.record.blob) || held.holders.iter().all(has_answered);
        if versions.iter().all(is_settled) { Ok(()) } else { Err(UnknownOutcome::NotLogged) }
    }
}

/// Whether this subject of the change log is a field of the bucket `name`. Of its named settings, only Object Lock counts.
fn is_rule_of(name: &Bucket, subject: &Subject) -> bool {
    let Subject::BucketField { bucket, field } = subject else { return false };
    bucket == name && !matches!(field, BucketField::Setting(setting) if !BucketLock::is_setting(setting))
}
