//! Manages event notifications for [targets](crate::catalog::target), such as webhooks: the buckets' rules, and the delivery tasks.
//!
//! The catalog queues events in its [outbox](crate::catalog::outbox). Each API server runs a [courier] for each target, which
//! delivers them. It also runs a periodic *survey*, which keeps the queues bounded and records *gaps*: spans of time whose events
//! may have been lost. An event is *held* if the target has refused it, or an earlier one of the same object key.
//!
//! | the survey finds | and so |
//! |---|---|
//! | more new or more held events than a target's limit | it notes a gap, and then drops the oldest |
//! | that the catalog has another id than a target's [`Progress`] | it notes a gap from there on: the catalog was recovered |
//! | that events were delivered | it advances the progress, about once a minute |

mod courier;
mod lookahead;
mod report;
mod retries;
mod sending;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString as _;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::task::Poll;
use core::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{poll_fn, select};
use futures_util::stream::FuturesUnordered;

pub(super) use self::courier::{Courier, MAX_BACKOFF, MIN_BACKOFF, POLL, TURN};
pub(super) use self::sending::{SEND_TIMEOUT, no_answer};
use super::{Reply, Service, State, answer, replicas};
use crate::base::time::WallTime;
use crate::catalog::BucketSettings;
use crate::catalog::admin_record::{AdminRecord, EventTargetRecord, RecordName};
use crate::catalog::outbox::{Backlogs, Queue, ReplicaReport, Rule, SETTING, TargetReport};
use crate::catalog::query::{self, outbox};
use crate::catalog::target::{DEFAULT_QUEUE_LIMIT, Progress, TargetId};
use crate::object::Bucket;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::notification::{self, Publisher};

const SURVEY_PERIOD: Duration = Duration::from_secs(2);

/// How far the progress stays behind. A transaction commits later than its time, and a recovery may date a version earlier.
const MARGIN: Duration = Duration::from_secs(60);

/// What a server remembers of targets.
#[derive(Default)]
pub(super) struct Targets {
    reports: Vec<TargetReport>,
    /// Whether any server had listeners at the last survey.
    pub(super) has_listeners: bool,
    /// The time of the last event that this server has delivered to each target. The progress is not advanced beyond that, so an
    /// idle store writes nothing.
    latest: BTreeMap<TargetId, WallTime>,
}

/// The state of everything to which the outbox delivers.
pub(super) struct OutboxStatus {
    /// The event targets, ordered by ID.
    pub(super) targets: Vec<TargetReport>,
    pub(super) replicas: Vec<ReplicaReport>,
    pub(super) backlogs: Backlogs,
}

impl State {
    /// The targets of events, as they were a moment ago.
    #[doc(hidden)]
    #[must_use]
    pub fn targets(&self) -> &[TargetReport] {
        &self.targets.reports
    }
}

impl Service {
    /// Delivers events to their targets and objects to their replicas, and never returns. The driver of a server with a catalog
    /// runs this once. It can be dropped at any time.
    pub async fn deliver_events(&self) {
        let mut couriers = FuturesUnordered::new();
        let mut served = BTreeSet::new();
        loop {
            let survey = Box::pin(async {
                self.host.sleep(SURVEY_PERIOD).await;
                // The error is ignored, because the health status already reports a failing catalog.
                _ = self.survey_targets().await;
            });
            let deliveries = poll_fn(|cx| {
                while let Poll::Ready(Some(gone)) = couriers.poll_next_unpin(cx) {
                    served.remove(&gone);
                }
                Poll::<()>::Pending
            });
            select(survey, deliveries).await;
            for report in self.host.state(|state| state.targets.reports.clone()) {
                if report.target.is_some() && served.insert(report.id.clone()) {
                    couriers.push(courier::run(self, report.id));
                }
            }
            for report in self.host.state(|state| state.replicas.clone()) {
                if !report.is_stopped && served.insert(report.id.clone()) {
                    couriers.push(replicas::run(self, report.id));
                }
            }
        }
    }

    async fn survey_targets(&self) -> Result<(), S3Error> {
        // The catalog's ID is read first, so that what was read before a recovery does not count for the recovered catalog.
        let is_used = self.host.state(|state| !state.targets.reports.is_empty());
        let catalog = if is_used { self.current_catalog().await.ok() } else { None };
        let OutboxStatus { targets: reports, backlogs: queues, .. } = self.read_outbox().await?;
        let now = queues.now;
        self.host.state(|state| state.targets.has_listeners = queues.has_listeners);
        self.bound_replicas(&queues).await?;
        // These listeners' subscriptions have expired. Listening to no buckets removes what they have left in the catalog.
        for id in queues.expired {
            self.query_directly(outbox::listen(id, BTreeSet::new())).await?;
        }
        let Some(catalog) = catalog else { return Ok(()) };
        for report @ TargetReport { id, backlog, progress, .. } in &reports {
            let latest = self.host.state(|state| state.targets.latest.get(id).copied());
            if progress.is_none() && backlog.is_none() && latest.is_none() {
                continue;
            }
            // No event from before this time is still queued.
            let open_since = backlog.map_or(now, |backlog| backlog.oldest.min(now));
            let mut new = progress.unwrap_or(progress_at(catalog, open_since));
            if new.catalog != catalog {
                // This records a gap, and asks for the versions that were written in it to be announced again.
                new.miss(new.until, now);
            }
            let is_behind = latest >= Some(new.until) && open_since >= new.until + MARGIN * 2;
            if new.catalog != catalog || is_behind || open_since < new.until {
                new = Progress { gap: new.gap, resend: new.resend, ..progress_at(catalog, open_since) };
            }
            if *progress != Some(new) && self.current_catalog().await? == catalog {
                self.swap_progress(id, *progress, new).await?;
            }
            self.drop_excess(report, now).await?;
        }
        Ok(())
    }

    /// Each of a target's queues has the whole limit, so that refused events never push others out.
    async fn drop_excess(&self, report: &TargetReport, now: WallTime) -> Result<(), S3Error> {
        let id = &report.id;
        let limit = report.target.as_ref().map_or(DEFAULT_QUEUE_LIMIT, |target| target.queue_limit);
        let new = report.waiting().saturating_sub(report.held);
        for (queue, events) in [(Queue::Target(id.clone()), new), (Queue::Held(id.clone()), report.held)] {
            let mut excess = events.saturating_sub(limit);
            while excess > 0 {
                let oldest = self.query_directly(outbox::excess(queue.clone(), limit)).await?;
                excess = if oldest.is_empty() { 0 } else { excess.saturating_sub(oldest.len() as u64) };
                self.drop_events(id, oldest, now).await?;
            }
        }
        Ok(())
    }

    /// The fields with which events identify this server.
    pub(super) async fn publisher(&self) -> Result<Publisher, S3Error> {
        let catalog = self.query_directly(query::catalog_status()).await?;
        Ok(Publisher::new(&self.config.region, &self.config.own_url, &catalog.id.to_string()))
    }

    /// The id of the catalog, if that is current.
    pub(super) async fn current_catalog(&self) -> Result<u64, S3Error> {
        self.rely_on_catalog().await?;
        let status = self.query_directly(query::catalog_status()).await?;
        if status.is_stale { Err(ErrorCode::ServiceUnavailable.into()) } else { Ok(status.id.number()) }
    }

    /// Notes a gap until `now`, and drops the entries with these sequences and times.
    async fn drop_events(&self, id: &TargetId, entries: Vec<(u64, WallTime)>, now: WallTime) -> Result<(), S3Error> {
        let Some(old) = self.progress(id).await? else { return Ok(()) };
        let mut new = old;
        for (_, time) in &entries {
            new.miss(*time, now);
        }
        if self.swap_progress(id, Some(old), new).await? {
            let sequences = entries.into_iter().map(|(sequence, _)| sequence).collect();
            self.query_directly(outbox::settle_events(id, sequences, Vec::new())).await?;
        }
        Ok(())
    }

    async fn progress(&self, id: &TargetId) -> Result<Option<Progress>, S3Error> {
        Ok(self.admin_record(&RecordName::Progress(id.clone())).await?.and_then(|record| record.as_event_progress()))
    }

    /// Replaces the progress if it is still `old`. It does not wait for the change log, because an older progress only makes a gap wider.
    async fn swap_progress(&self, id: &TargetId, old: Option<Progress>, new: Progress) -> Result<bool, S3Error> {
        let old = old.map(AdminRecord::from);
        let new = Some(AdminRecord::from(new));
        self.query_directly(query::swap_admin_record(RecordName::Progress(id.clone()), old, new)).await
    }

    /// Reads the state of all targets, in order, and remembers it.
    pub(super) async fn read_targets(&self) -> Result<Vec<TargetReport>, S3Error> {
        Ok(self.read_outbox().await?.targets)
    }

    /// Reads the state of all targets, replicas and queues, and remembers that of the targets and replicas.
    pub(super) async fn read_outbox(&self) -> Result<OutboxStatus, S3Error> {
        fn entry<'a>(all: &'a mut BTreeMap<TargetId, TargetReport>, id: &TargetId) -> &'a mut TargetReport {
            let new = TargetReport {
                id: id.clone(),
                target: None,
                is_stored: false,
                backlog: None,
                error: None,
                held: 0,
                refusal: None,
                progress: None,
            };
            all.entry(id.clone()).or_insert(new)
        }
        let mut all = BTreeMap::new();
        for target in &self.config.targets {
            entry(&mut all, &target.id).target = Some(Arc::new(target.clone()));
        }
        let mut records = self.query_directly(outbox::targets()).await?;
        let replicas: Vec<_> =
            records.extract_if(.., |(name, _)| name.as_target().is_some_and(TargetId::is_replica)).collect();
        for (name, record) in records {
            let Some(report) = name.as_target().map(|id| entry(&mut all, id)) else { continue };
            report.progress = report.progress.or(record.as_event_progress());
            // A target from the server's environment variables takes precedence over a stored one with the same ID.
            if let (None, AdminRecord::EventTarget(EventTargetRecord::Settings(target))) = (&report.target, record) {
                report.target = Some(target);
                report.is_stored = true;
            }
        }
        let backlogs = self.query_directly(outbox::backlogs()).await?;
        let is_idle = backlogs.targets.is_empty() && replicas.is_empty();
        let errors = if is_idle { Vec::new() } else { self.query_directly(outbox::errors()).await? };
        for (id, backlog) in &backlogs.targets {
            let report = entry(&mut all, id);
            report.backlog = Some(*backlog);
            report.error = errors.iter().find(|(failed, _)| failed == id).map(|(_, error)| error.clone());
        }
        for (id, held) in &backlogs.held {
            let oldest = self.query_directly(outbox::held_events(id, None, 0, 1)).await?.pop();
            let report = entry(&mut all, id);
            report.held = *held;
            report.refusal = oldest.and_then(|event| event.hold.error);
        }
        let reports: Vec<_> = all.into_values().collect();
        self.host.state(|state| state.targets.reports.clone_from(&reports));
        let replicas = self.report_replicas(&replicas, &backlogs, &errors).await?;
        Ok(OutboxStatus { targets: reports, replicas, backlogs })
    }

    /// The buckets whose rules name this target.
    pub(super) async fn buckets_sending_to(&self, id: &TargetId) -> Result<Vec<Bucket>, S3Error> {
        let mut found = Vec::new();
        for (bucket, _) in self.query(query::buckets()).await? {
            let settings = self.query(query::bucket_configuration(bucket.clone())).await?;
            if settings.iter().flat_map(Rule::all_of).any(|rule| rule.target == *id) {
                found.push(bucket);
            }
        }
        Ok(found)
    }

    /// PutBucketNotificationConfiguration. It does not call the targets, which may start later than this store.
    pub(super) async fn set_event_rules(&self, settings: &BucketSettings, document: &[u8]) -> Result<Reply, S3Error> {
        let rules = notification::read(document)?;
        let before = Rule::all_of(settings);
        // Only new rules are checked. A client sends all remaining rules to remove one, even those whose target no longer exists.
        let new: BTreeSet<_> =
            rules.iter().filter(|rule| !before.contains(rule)).map(|rule| rule.target.clone()).collect();
        if !new.is_empty() {
            let catalog = self.current_catalog().await?;
            let OutboxStatus { targets: reports, backlogs: Backlogs { now, .. }, .. } = self.read_outbox().await?;
            let is_known = |id: &TargetId| reports.iter().any(|report| report.id == *id && report.target.is_some());
            if let Some(unknown) = new.iter().find(|id| !is_known(id)) {
                return Err(notification::no_such_target(&unknown.arn()));
            }
            // The log gets the progress with the rules, so that the loss of their first events is noticed.
            for id in new {
                self.swap_progress(&id, None, progress_at(catalog, now)).await?;
                self.host.state(|state| state.targets.latest.insert(id, now));
            }
        }
        let text = (!rules.is_empty()).then(|| Rule::text_of(&rules));
        self.set_setting_named(&settings.record.bucket, SETTING, text.as_deref()).await?;
        Ok(answer::empty(200))
    }
}

/// The progress of a target whose events before this time are delivered.
fn progress_at(catalog: u64, time: WallTime) -> Progress {
    let until = WallTime::from_millis(time.as_millis().saturating_sub(MARGIN.as_secs() * 1000));
    Progress { catalog, until, gap: None, resend: None }
}
