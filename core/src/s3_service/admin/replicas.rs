//! The calls about replicas. They name one by its bucket, and by its URL, host or id if that has several.

mod probe;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Display;
use core::time::Duration;

use serde_json::{Value, json};

use self::probe::Probed;
use super::targets::MAX_TARGETS;
use super::{Admin, Failure, member};
use crate::auth::identity::{Identity, Name};
use crate::auth::replica::{Replica, Standing};
use crate::auth::target::TargetId;
use crate::catalog::outbox::{Change, Entry, Lane, ReplicaReport};
use crate::catalog::query::outbox;
use crate::catalog::records::CourierStep;
use crate::object::Bucket;
use crate::replication::{Difference, Kind, Mode, Pass, Tally};
use crate::s3::client::Endpoint;
use crate::s3::timestamp::Timestamp;
use crate::s3_service::replicas::{Resolution, site_of, unique_site};

/// The client of the call waits meanwhile.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// How many failed keys a list names for each replica, and how many differences a page of a comparison names.
const MOST_FAILURES: usize = 10;
const MOST_DIFFERENCES: usize = 1000;

const FAILURES_PER_PAGE: usize = 1000;

/// A page of a comparison ends after so much content.
const CONTENT_BYTES_PER_PAGE: u64 = 256 << 20;

const OTHER_FOLDER: &str = "The rule had another --target-prefix. All objects are copied again, and the earlier copies \
    stay where they are.";

const NOT_EMPTY: &str = "The target already has objects. If they come from another store or client, writes and deletions \
    here replace those with the same keys. To keep them apart, use --target-prefix.";

impl Admin<'_> {
    pub(super) async fn list_replicas(&self) -> Result<Value, Failure> {
        let (only, mut all) = (self.optional::<Bucket>("bucket")?, Vec::new());
        for report in self.replicas().await?.iter().filter(|report| only.iter().all(|only| only == report.bucket())) {
            let mut shown = report.to_json();
            // The right to see the store's health does not include the names of objects.
            if self.may_everything() {
                let failed =
                    self.service.query_directly(outbox::read(&report.id, Lane::Failed, 0, MOST_FAILURES)).await?;
                let failed = failed.iter().filter_map(Change::of);
                shown["failures"] = failed.map(|change| json!({ "key": change.key, "error": change.error })).collect();
            }
            all.push(shown);
        }
        Ok(json!({ "replicas": all }))
    }

    /// A rule that exists gets the new key and options, and keeps its backlog.
    pub(super) async fn add_replica(&self) -> Result<Value, Failure> {
        let (service, bucket, mut settings) = (self.service, self.bucket()?, self.json()?);
        let (record, catalog) = (service.bucket_record(&bucket).await?, service.current_catalog().await?);
        let url = url_of(&member::<String>(&settings, "url")?.unwrap_or_default(), &bucket).map_err(invalid)?;
        let (id, others) = (TargetId::for_replica(&bucket, &url), self.replicas().await?);
        settings["bucket"] = bucket.as_str().into();
        settings["site"] = site_of(&record).to_string().into();
        settings["url"] = url.as_str().into();
        let rule = Replica::new(&settings).map_err(invalid)?;
        if others.iter().filter(|other| other.id != id).count() >= MAX_TARGETS {
            return Err(invalid(format!(
                "a store can have at most {MAX_TARGETS} replication rules, so remove one first"
            )));
        }
        let (store, name) = service.target_store(&rule).map_err(invalid)?;
        let probed = service.host.within(PROBE_TIMEOUT, Box::pin(self.probe(&store, &name, &rule, &record))).await;
        let late = || failed(&rule, "does not answer", "check its address, and any firewalls in between");
        let Probed { target, is_created, has_objects, mut warnings } = probed.ok_or_else(late)??;
        let old = others.iter().find(|other| other.id == id);
        let old_rule = old.filter(|old| !old.is_stopped).and_then(|old| old.rule.as_ref());
        let same_folder = old_rule.filter(|old| old.target.prefix == rule.target.prefix);
        let was_import_source = same_folder.is_some_and(|old| old.target.was_import_source)
            || self.has_imports_from(&target, &rule).await?;
        if same_folder.is_none() {
            warnings.extend(old_rule.and(Some(OTHER_FOLDER)));
            warnings.extend((has_objects && !was_import_source).then_some(NOT_EMPTY));
        }
        settings["was_import_source"] = was_import_source.into();
        settings["far_site"] = target.site.map(|site| site.to_string()).into();
        let rule = Arc::new(Replica::new(&settings).map_err(invalid)?);
        let rivals =
            others.iter().filter(|other| other.id != id && !other.is_stopped).filter_map(|other| other.rule.as_ref());
        for other in
            rivals.filter(|other| other.url == url || (unique_site(&target).is_some() && other.far_site == target.site))
        {
            let [ours, theirs] = [&rule, other].map(|rule| format!("{}{}", rule.target.prefix, rule.prefix));
            if theirs.starts_with(&ours) || ours.starts_with(&theirs) {
                let why = format!(
                    "{} is replicated to {} already, so remove that rule, or use another bucket or --target-prefix",
                    other.bucket, other.url
                );
                return Err(invalid(why));
            }
        }
        if old.is_some_and(|old| old.is_stopped) {
            // What waits may be about an earlier bucket of this name.
            self.forget_replica(&id, &bucket).await?;
        }
        let new = Identity::Standing(Standing::new(&rule, catalog, self.now()).into());
        service
            .change_identity(&Name::Progress(id.clone()), |old| Ok::<_, Failure>(old.or(Some(&new)).cloned()))
            .await?;
        let stored = Identity::Replica(rule);
        service.change_identity(&Name::Target(id.clone()), |_| Ok::<_, Failure>(Some(stored.clone()))).await?;
        service.align_feeds(&bucket).await?;
        service.change_standing(&id, &|standing| _ = standing.due.get_or_insert(self.now())).await?;
        service.query_directly(outbox::courier(&id, 0, CourierStep::Release(None))).await?;
        // The new access key or options may fix failures. This server's courier must know them first.
        if let Some(report) = self.replicas().await?.iter().find(|report| report.id == id) {
            service.resolve_failures(report, None, Resolution::Retry).await?;
        }
        Ok(json!({
            "id": id.to_string(), "bucket": bucket.as_str(), "url": url, "created": is_created, "replaced": old.is_some(),
            "is_lode": target.site.is_some(), "warnings": warnings,
        }))
    }

    /// Its backlog goes with it. The target keeps what it has.
    pub(super) async fn remove_replica(&self) -> Result<Value, Failure> {
        let report = self.named_replica().await?;
        self.forget_replica(&report.id, report.bucket()).await?;
        self.replicas().await.map(|_| Value::Null)
    }

    /// The standing goes last, so that a removal that fails can be repeated.
    async fn forget_replica(&self, id: &TargetId, bucket: &Bucket) -> Result<(), Failure> {
        for name in [Name::Target(id.clone()), Name::Progress(id.clone())] {
            self.service.change_identity(&name, |_| Ok::<_, Failure>(None)).await?;
            self.service.align_feeds(bucket).await?;
        }
        self.service.query_directly(outbox::courier(id, 0, CourierStep::Release(None))).await?;
        Ok(self.service.query_directly(outbox::clear(id)).await?)
    }

    pub(super) async fn resync_replica(&self) -> Result<Value, Failure> {
        let ((id, _), is_agreed) = (self.running_replica().await?, self.optional("removals")? == Some(true));
        let agreed_limit = self.optional("limit")?;
        let start_over = |standing: &mut Standing| {
            standing.start_over(self.now());
            standing.is_agreed = is_agreed;
            standing.agreed_limit = agreed_limit;
            standing.lacks_events |= is_agreed;
        };
        self.service.change_standing(&id, &start_over).await?;
        self.service.resolve_failures(&self.named_replica().await?, None, Resolution::Retry).await?;
        self.replicas().await.map(|_| json!({ "id": id.to_string() }))
    }

    /// Lists one page of failed keys.
    pub(super) async fn replica_failures(&self) -> Result<Value, Failure> {
        let id = self.named_replica().await?.id;
        let from = self.optional::<i64>("from")?.map_or(0, |from| from.max(0).unsigned_abs());
        let entries = self.service.query_directly(outbox::read(&id, Lane::Failed, from, FAILURES_PER_PAGE)).await?;
        let next = entries.get(FAILURES_PER_PAGE - 1).map(|last| (last.sequence + 1).to_string());
        let show = |entry: &Entry| {
            let change = Change::of(entry)?;
            let next_attempt = change.next_attempt().map(|time| Timestamp(time.max(self.now())).to_string());
            Some(json!({
                "key": change.key, "error": change.error, "refused_versions": change.refused,
                "since": Timestamp(entry.time).to_string(), "retry_at": next_attempt,
            }))
        };
        Ok(json!({ "failures": entries.iter().filter_map(show).collect::<Value>(), "next": next }))
    }

    pub(super) async fn retry_replica_failures(&self) -> Result<Value, Failure> {
        Ok(json!({ "retried": self.resolve_replica_failures(Resolution::Retry).await? }))
    }

    pub(super) async fn drop_replica_failures(&self) -> Result<Value, Failure> {
        if self.optional::<String>("key")?.is_none() && self.optional("all")? != Some(true) {
            return Err(Failure::invalid("Name an object key, or drop all failures."));
        }
        Ok(json!({ "dropped": self.resolve_replica_failures(Resolution::Drop).await? }))
    }

    async fn resolve_replica_failures(&self, resolution: Resolution) -> Result<u64, Failure> {
        let key = self.optional::<String>("key")?;
        let count = self.service.resolve_failures(&self.named_replica().await?, key.as_deref(), resolution).await?;
        if count == 0 && key.is_some() {
            return Err(Failure::named(
                "NoSuchFailure",
                404,
                "This object has not failed, or is being retried. See `lode replicate failures`.",
            ));
        }
        self.replicas().await.map(|_| count)
    }

    /// Compares one page of keys, and changes nothing.
    pub(super) async fn verify_replica(&self) -> Result<Value, Failure> {
        let ((id, rule), mut pass) = (self.running_replica().await?, Pass::new(Mode::Compare));
        (pass.after, pass.is_thorough) = (self.optional("after")?, self.optional("thorough")? == Some(true));
        pass.compares_content = self.optional("content")? == Some(true);
        pass.max_bytes = pass.compares_content.then_some(CONTENT_BYTES_PER_PAGE);
        let only_removals = self.optional("removals")? == Some(true);
        pass.max_keys = Some(if pass.is_thorough { 100 } else { 1000 });
        let ((store, name), mut named) = (self.service.target_store(&rule).map_err(invalid)?, Vec::new());
        let cannot = |error| failed(&rule, "cannot be compared", error);
        let (mirror, _) =
            self.service.mirror(&id, &rule, store.open(&name).await.map_err(cannot)?).await.map_err(cannot)?;
        let mut note = |_: &Tally, found: &[Difference]| {
            let is_removal = |kind: &Kind| matches!(kind, Kind::Surplus | Kind::Unconfirmed | Kind::RolledBack);
            let wanted = found.iter().filter(|found| !only_removals || is_removal(&found.kind));
            named.extend(wanted.take(MOST_DIFFERENCES - named.len()).map(|Difference { key, id, kind }| {
                json!({ "key": key, "id": id, "kind": kind.name(), "message": kind.to_string(), "pending": kind.is_pending() })
            }));
        };
        let (Tally { keys, versions, bytes, differences, removals, unconfirmed, .. }, next) =
            mirror.pass(&pass, &mut note).await.map_err(cannot)?;
        Ok(json!({
            "keys": keys, "versions": versions, "bytes": bytes, "different": differences, "differences": named, "next": next,
            "removals": removals, "unconfirmed": unconfirmed, "omitted": mirror.features.omitted().collect::<Value>(),
        }))
    }

    async fn replicas(&self) -> Result<Vec<ReplicaReport>, Failure> {
        Ok(self.service.read_outbox().await?.1)
    }

    async fn named_replica(&self) -> Result<ReplicaReport, Failure> {
        let (bucket, name, mut found) = (self.bucket()?, self.optional::<String>("target")?, self.replicas().await?);
        found.retain(|report| *report.bucket() == bucket);
        if let Some(name) = name {
            let url = url_of(&name, &bucket).unwrap_or_default();
            found.retain(|report| {
                report.url() == url || report.url().split('/').nth(2) == Some(&name) || report.id.to_string() == name
            });
        }
        if let [one, other, ..] = &*found {
            let (one, other) = (one.url(), other.url());
            return Err(Failure::invalid(format!(
                "The bucket {bucket} has several replication targets. Name one, such as {one} or {other}."
            )));
        }
        let message = format!("The bucket {bucket} has no such replication rule. See `lode replicate list`.");
        found.pop().ok_or_else(|| Failure::named("NoSuchReplica", 404, message))
    }

    async fn running_replica(&self) -> Result<(TargetId, Arc<Replica>), Failure> {
        let ReplicaReport { id, rule, is_stopped, error, .. } = self.named_replica().await?;
        let message = format!(
            "This replication rule has stopped, because {}. Add it again, or remove it.",
            error.unwrap_or_default()
        );
        Ok((id, rule.filter(|_| !is_stopped).ok_or_else(|| Failure::invalid(message))?))
    }
}

/// The one way to write the URL of a target. It has the name of the own bucket if it had none.
fn url_of(text: &str, own: &Bucket) -> Result<String, String> {
    let (endpoint, name) = Endpoint::read(text)?;
    Ok(format!("{endpoint}/{}", name.as_deref().unwrap_or(own.as_str())))
}

fn invalid(why: impl Display) -> Failure {
    Failure::invalid(format!("The replication rule is refused: {why}."))
}

fn failed(rule: &Replica, what: &str, why: impl Display) -> Failure {
    Failure::named("TargetFailed", 400, format!("{} {what}: {why}", rule.url))
}
