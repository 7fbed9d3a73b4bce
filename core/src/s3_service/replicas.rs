//! Runs replication inside the server, and reports its state to clients and operators.
//!
//! A [replica](crate::catalog::replica) has a rule, which names the target, and its stored [`ReplicaProgress`]. Every
//! change for it either waits in one of its [queues](Lane), or will be found by a [scan] that is due or running. So code that drops
//! queue entries requests a scan first. A [courier] is the task that empties the queues.
//!
//! The three queues hold new changes, the keys that a scan has found to differ, and the keys that have failed.

mod circles;
mod courier;
mod failures;
mod job;
mod ledger;
mod own_bucket;
mod report;
mod scan;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub(super) use self::circles::{SAME_BUCKET, find_circle, unique_site};
pub(super) use self::courier::run;
pub(super) use self::failures::Resolution;
use self::ledger::CatalogLedger;
use self::own_bucket::OpenedSource;
use super::{Service, State};
use crate::auth::access_key::SecretKey;
use crate::catalog::admin_record::{AdminRecord, RecordName, ReplicationRecord};
use crate::catalog::outbox::{Backlogs, Feed, Lane, Queue, REPLICAS, ReplicaReport};
use crate::catalog::query::{self, outbox};
use crate::catalog::replica::{Replica, ReplicaProgress};
use crate::catalog::target::{DEFAULT_QUEUE_LIMIT, TargetId};
use crate::catalog::{BucketRecord, BucketSettings};
use crate::object::origin::Site;
use crate::object::{Bucket, ObjectPath, Version};
use crate::replication::{Mirror, Rules};
use crate::s3::client::{Credentials, Endpoint, Error, Remote, Store};
use crate::s3::error::{ErrorCode, S3Error};

/// How often a change of a record is tried while others change it, too. One of them succeeds in each round.
const ATTEMPTS: usize = 20;

/// The value of `x-amz-replication-status` for one version.
pub(super) struct Status {
    /// The version that the value is about.
    version: Option<Version>,
    value: &'static str,
}

impl Status {
    /// The status when the queues cannot be read. It is about no version, so every version is reported as pending.
    const UNKNOWN: Self = Self { version: None, value: "" };

    /// The header's value for this version. Any other than the expected one was written after the queues were read, and is pending.
    pub(super) fn header_for(&self, version: Version) -> &'static str {
        if self.version == Some(version) { self.value } else { "PENDING" }
    }
}

impl State {
    /// The replicas, as they were a moment ago.
    #[doc(hidden)]
    #[must_use]
    pub fn replicas(&self) -> &[ReplicaReport] {
        &self.replicas
    }
}

/// The *site* of a bucket, which tells it from other buckets with the same name by its time of creation.
pub(super) fn site_of(record: &BucketRecord) -> Site {
    Site::own(record.bucket.as_str(), record.created)
}

impl From<S3Error> for Error {
    fn from(error: S3Error) -> Self {
        Self::refused(error.status(), error.code().as_str(), error.message())
    }
}

impl Service {
    /// Makes the reports from the records of all targets and from the queues, which were read after them, and remembers them.
    pub(super) async fn report_replicas(
        &self,
        records: &[(RecordName, AdminRecord)],
        queues: &Backlogs,
        errors: &[(TargetId, String)],
    ) -> Result<Vec<ReplicaReport>, S3Error> {
        let rules: BTreeMap<_, _> = rules_in(records).collect();
        let mut reports = Vec::new();
        for record in records {
            let (RecordName::Progress(id), AdminRecord::Replication(ReplicationRecord::Progress(progress))) = record
            else {
                continue;
            };
            let bucket = self.query_directly(query::bucket_records(Some(progress.bucket.clone()))).await?.pop();
            let stop_reason = match rules.get(id) {
                None => Some("its access key is not in the catalog"),
                Some(rule) => (bucket.as_ref().map(site_of) != Some(rule.site)).then_some("its bucket was deleted"),
            };
            let error = errors.iter().find(|(failed, _)| failed == id).map(|(_, error)| error.as_str());
            reports.push(ReplicaReport {
                id: id.clone(),
                rule: rules.get(id).copied().cloned(),
                progress: ReplicaProgress::clone(progress),
                backlogs: Lane::ALL.map(|lane| queues.replicas.get(&(id.clone(), lane)).copied()),
                is_stopped: stop_reason.is_some(),
                error: stop_reason.or(error).map(String::from),
                time: queues.now,
            });
        }
        if let Some(any) = reports.first() {
            // A recovered catalog has lost its queues. That shows before a courier has stored it.
            let catalog = self.query_directly(outbox::look(&any.id, "")).await?.catalog;
            for report in reports.iter_mut().filter(|report| report.progress.catalog != catalog) {
                report.progress.start_over(queues.now);
            }
        }
        reports.sort_by(|one, other| (one.bucket(), one.url()).cmp(&(other.bucket(), other.url())));
        self.host.state(|state| state.replicas.clone_from(&reports));
        Ok(reports)
    }

    /// Keeps the queues of replicas within their limits.
    pub(super) async fn bound_replicas(&self, queues: &Backlogs) -> Result<(), S3Error> {
        for ((id, lane), backlog) in &queues.replicas {
            let Some(report) = self.replica(id) else {
                self.query_directly(outbox::clear(id)).await?;
                continue;
            };
            // Above the limit, the oldest entries are dropped. `miss` first asks for a scan, which finds their keys again.
            let limit = match report.rule {
                Some(rule) if *lane == Lane::Changes => rule.queue_limit,
                Some(_) | None => DEFAULT_QUEUE_LIMIT,
            };
            let queue = Queue::Replica(id.clone(), *lane);
            let mut excess = backlog.events.saturating_sub(limit);
            while excess > 0 {
                let oldest = self.query_directly(outbox::excess(queue.clone(), limit)).await?;
                let Some(since) = oldest.iter().map(|(_, time)| *time).min() else { break };
                excess = excess.saturating_sub(oldest.len() as u64);
                self.change_replica_progress(id, &|progress| progress.miss(since)).await?;
                let sequences = oldest.into_iter().map(|(sequence, _)| sequence).collect();
                self.query_directly(outbox::remove(queue.clone(), sequences)).await?;
            }
        }
        Ok(())
    }

    fn replica(&self, id: &TargetId) -> Option<ReplicaReport> {
        self.host.state(|state| state.replicas.iter().find(|report| report.id == *id).cloned())
    }

    /// Edits a replica's stored progress, and returns the result. It does not wait for the change log, because replication starts
    /// over after a recovery anyway.
    pub(super) async fn change_replica_progress(
        &self,
        id: &TargetId,
        edit: &(dyn Fn(&mut ReplicaProgress) + Sync),
    ) -> Result<ReplicaProgress, S3Error> {
        for _ in 0..ATTEMPTS {
            self.rely_on_catalog().await?;
            let sight = self.query_directly(outbox::look(id, "")).await?;
            if sight.is_stale {
                break;
            }
            let Some(old) = sight.progress() else { break };
            let mut new = ReplicaProgress { catalog: sight.catalog, ..old.clone() };
            if new.catalog != old.catalog {
                // The catalog was recovered, and has lost its queues.
                new.start_over(self.host.time_of_day());
                new.lacks_events = true;
            }
            edit(&mut new);
            let [from, to] = [old, new.clone()].map(|progress| Some(AdminRecord::from(progress)));
            if from == to
                || self.query_directly(query::swap_admin_record(RecordName::Progress(id.clone()), from, to)).await?
            {
                return Ok(new);
            }
        }
        Err(S3Error::new(ErrorCode::ServiceUnavailable)
            .with_message("The replication rule or the catalog is being changed."))
    }

    /// Makes a bucket's *feeds* agree with its replication rules. A feed is the entry in the bucket's settings that makes the
    /// catalog queue changes for one replica. A replica whose feed was missing gets a scan.
    pub(super) async fn align_feeds(&self, bucket: &Bucket) -> Result<(), S3Error> {
        for _ in 0..ATTEMPTS {
            let Some(settings) = self.query(query::bucket_configuration(bucket.clone())).await? else { return Ok(()) };
            let records = self.query_directly(outbox::targets()).await?;
            let wanted: Vec<_> = rules_in(&records)
                .filter(|(_, rule)| rule.site == site_of(&settings.record))
                .map(|(id, rule)| Feed { id: id.clone(), prefix: rule.prefix.clone(), site: rule.far_site })
                .collect();
            let present = Feed::all_of(&settings);
            if present == wanted {
                return Ok(());
            }
            // The scan is asked for first, in case this server dies. It begins only when its feed is there.
            for feed in wanted.iter().filter(|feed| !present.contains(feed)) {
                self.change_replica_progress(&feed.id, &|progress| progress.start_over(self.host.time_of_day()))
                    .await?;
            }
            self.set_setting_named(bucket, REPLICAS, Feed::text_of(&wanted).as_deref()).await?;
        }
        Err(ErrorCode::SlowDown.into())
    }

    /// The store of a target, and the name of its bucket.
    pub(super) fn target_store(&self, rule: &Replica) -> Result<(Store, String), String> {
        let (mut endpoint, bucket) = Endpoint::read(&rule.url)?;
        endpoint.region = rule.text("region").or(endpoint.region);
        if let Some(addressing) = rule.text("addressing") {
            endpoint.addressing = addressing.parse().map_err(|_| "the addressing must be auto, path or virtual")?;
        }
        let (id, secret) =
            rule.text("access_key").zip(rule.text("secret_key")).ok_or("the target's access key is missing")?;
        let key = Credentials { id, secret: SecretKey::new(secret), token: rule.text("token") };
        Ok((Store::new(self.host.transport_to(rule)?, endpoint, Some(key)), bucket.unwrap_or_default()))
    }

    /// Returns the replication engine for a rule, and whether the catalog is *whole*. It is not if a recovery may have lost objects.
    pub(super) async fn mirror(&self, id: &TargetId, rule: &Replica, target: Remote) -> Result<(Mirror, bool), Error> {
        circles::refuse_loop(rule.site, &target).map_err(Error::broken)?;
        let OpenedSource { source, is_whole } = own_bucket::open(self, id, rule).await?;
        let mut rules = Rules::replica(rule.site);
        rules.prefix = rule.prefix.clone();
        rules.part_bytes = rule.part_bytes.unwrap_or(rules.part_bytes);
        rules.deletes = rule.deletes;
        rules.removes_versions = rule.removes_versions;
        rules.target = rule.target.clone();
        let mut mirror = Mirror::new(source, target.below(&rule.target.prefix), rules);
        mirror.ledger = Some(Box::new(CatalogLedger::open(self, id, &rule.bucket).await?));
        Ok((mirror, is_whole))
    }

    /// The worst status of a version at its replicas, if it has any. It is pending while any change of its key is queued.
    pub(super) async fn replication_status(
        &self,
        settings: &BucketSettings,
        path: &ObjectPath,
        wanted: Option<Version>,
    ) -> Option<Status> {
        let key = path.key.as_str();
        let mut feeds = Feed::all_of(settings);
        feeds.retain(|feed| key.starts_with(&feed.prefix) && !path.bucket.is_hidden());
        if feeds.is_empty() {
            return None;
        }
        // The version is read first, so that the queues have heard of it.
        let found = self.query_directly(query::version(path.clone(), None)).await.ok().flatten();
        let current = found.map(|found| found.record.version);
        let version = if wanted <= current { wanted.or(current) } else { None };
        let mut worst = None;
        for Feed { id, .. } in feeds {
            let Ok(sight) = self.query_directly(outbox::look(&id, key)).await else { return Some(Status::UNKNOWN) };
            let Some(progress) = sight.progress() else { continue };
            let is_sure = progress.covers(key) && progress.catalog == sight.catalog && !sight.is_stale;
            // These are the key's entries in the three queues: changes, found by a scan, and failed.
            match sight.entries {
                [.., Some(_)] => return Some(Status { version, value: "FAILED" }),
                // This key may be one of those whose failures were dropped.
                [None, None, None] if is_sure && progress.dropped > 0 => return None,
                // Nothing is known about an old version there.
                [None, None, None] if is_sure && version != current && !progress.keeps_versions => {}
                [None, None, None] if is_sure => worst = worst.or(Some("COMPLETED")),
                _ => worst = Some("PENDING"),
            }
        }
        worst.map(|value| Status { version, value })
    }
}

fn rules_in(records: &[(RecordName, AdminRecord)]) -> impl Iterator<Item = (&TargetId, &Arc<Replica>)> {
    records.iter().filter_map(|record| match record {
        (RecordName::Target(id), AdminRecord::Replication(ReplicationRecord::Rule(rule))) => Some((id, rule)),
        (_, _) => None,
    })
}
