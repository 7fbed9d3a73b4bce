//! The admin calls that manage replication rules, and that compare a bucket with its replication target.
//! A request names a rule by its bucket. If the bucket has several rules, it also gives the target's URL or host, or the rule's ID.

mod failures;
mod probe;
mod widening;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Display;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::probe::Probed;
use super::targets::MAX_TARGETS;
use super::{Admin, Failure, TextField, parse_text, read_fields};
use crate::base::json::to_value;
use crate::catalog::BucketRecord;
use crate::catalog::admin_record::{AdminRecord, RecordName, ReplicationRecord};
use crate::catalog::outbox::{Change, Lane, ReplicaReport};
use crate::catalog::query::outbox;
use crate::catalog::records::CourierStep;
use crate::catalog::replica::{Replica, ReplicaProgress};
use crate::catalog::target::TargetId;
use crate::object::Bucket;
use crate::replication::{Difference, Kind, Mode, Pass, Tally};
use crate::s3::client::Endpoint;
use crate::s3::declared::DeclaredReplica;
use crate::s3_service::replicas::{Resolution, site_of, unique_site};

/// How long the test of a new target may take. The client waits for it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// How many failed objects `replicas` lists for each rule.
const MAX_FAILURES: usize = 10;

/// How many differences one page of a comparison lists.
const MAX_DIFFERENCES: usize = 1000;

/// A page of a comparison ends after so much content.
const CONTENT_BYTES_PER_PAGE: u64 = 256 << 20;

const PREFIX_CHANGED: &str = "The rule had another --target-prefix. All objects are copied again, and the earlier copies \
    stay where they are.";

const NOT_EMPTY: &str = "The target already has objects. If they come from another store or client, writes and deletions \
    here replace those with the same keys. To keep them apart, use --target-prefix.";

#[derive(Serialize)]
struct ReplicaList {
    replicas: Vec<Value>,
}

#[derive(Serialize)]
struct FailureSummary {
    key: String,
    error: Option<String>,
}

/// The options that a report lacks, and that a client needs in order to edit the rule.
#[derive(Serialize)]
struct FurtherOptions {
    region: Option<String>,
    addressing: Option<String>,
    has_ca: bool,
    queue_limit: u64,
    allows_unencrypted: bool,
    allows_unlocked: bool,
}

impl FurtherOptions {
    fn of(rule: &Replica) -> Self {
        Self {
            region: rule.text("region"),
            addressing: rule.text("addressing"),
            has_ca: rule.text("ca").is_some(),
            queue_limit: rule.queue_limit,
            allows_unencrypted: rule.target.allows_unencrypted,
            allows_unlocked: rule.target.allows_unlocked,
        }
    }
}

/// The only field of `add-replica` that is read here. [`Replica::new`] reads the others.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AddReplicaRequest {
    url: TextField,
}

#[derive(Serialize)]
pub(super) struct AddReplicaResponse {
    id: String,
    bucket: String,
    url: String,
    /// Whether this call has created the target bucket.
    created: bool,
    /// Whether the bucket already had a rule for this target.
    replaced: bool,
    is_lode: bool,
    pub(super) warnings: Vec<&'static str>,
    /// How to let old versions expire, if this call has created a target bucket that keeps them.
    pub(super) advice: Option<String>,
}

#[derive(Serialize)]
struct ResyncResponse {
    id: String,
}

/// One page of a comparison.
#[derive(Serialize)]
struct Comparison {
    keys: u64,
    versions: u64,
    bytes: u64,
    /// How many differences were found. `differences` may list fewer.
    different: u64,
    differences: Vec<DifferenceInfo>,
    /// The parameter `after` for the next page, or `None` at the end.
    next: Option<String>,
    /// How many copies at the target have no original here.
    removals: u64,
    /// How many of the `removals` need the operator's confirmation, because this store has no record of the deletion.
    unconfirmed: u64,
    /// The features that some copies lack, such as `tags`.
    omitted: Vec<String>,
}

#[derive(Serialize)]
struct DifferenceInfo {
    key: String,
    id: String,
    kind: &'static str,
    message: String,
    /// Whether a pass that copies would fix it.
    pending: bool,
}

impl Admin<'_> {
    pub(super) async fn list_replicas(&self) -> Result<Value, Failure> {
        let only = self.optional::<Bucket>("bucket")?;
        let mut replicas = Vec::new();
        for report in self.replicas().await?.iter().filter(|report| only.iter().all(|only| only == report.bucket())) {
            let mut shown = report.to_json();
            // The permission to see the store's health does not include the names of objects.
            if self.has_all_permissions() {
                let failed =
                    self.service.query_directly(outbox::read(&report.id, Lane::Failed, 0, MAX_FAILURES)).await?;
                let failed = failed.iter().filter_map(Change::from_entry);
                let failures: Vec<_> =
                    failed.map(|change| FailureSummary { key: change.key, error: change.error }).collect();
                shown["failures"] = to_value(&failures);
                shown["options"] = to_value(&report.rule.as_deref().map(FurtherOptions::of));
            }
            replicas.push(shown);
        }
        Ok(to_value(&ReplicaList { replicas }))
    }

    /// Tests the target, and adds a rule for it. An existing rule keeps its backlog, and each setting that the body leaves out.
    /// Null resets a setting. A change that [widens](widening) the rule needs the parameter `widen=true`.
    pub(super) async fn add_replica(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        let changes = self.json()?;
        let record = self.service.bucket_record(&bucket).await?;
        let url = target_url(&changes, &bucket)?;
        let id = TargetId::for_replica(&bucket, &url);
        self.service.rely_on_catalog().await?;
        let report = self.replicas().await?.into_iter().find(|report| report.id == id);
        let old = report.as_ref().and_then(|report| report.rule.as_deref());
        let mut settings = match old {
            Some(old) => old.settings_with(&changes),
            None => changes,
        };
        let new = read_rule(&mut settings, &record, &url)?;
        if new.text("access_key").is_none() {
            let message = "This rule has no access key for the target yet. Use --target-key-file or --target-profile.";
            return Err(Failure::named("TargetKeyMissing", 400, message));
        }
        if report.is_some() && self.optional("widen")? != Some(true) {
            Box::pin(self.refuse_widening(&id, old, &new)).await?;
        }
        Ok(to_value(&self.add_rule(&bucket, settings, old).await?))
    }

    /// Whether the store has this rule already, with exactly these settings.
    pub(super) async fn has_rule(&self, declared: &DeclaredReplica) -> Result<bool, Failure> {
        let url = normalize_url(&declared.url, &declared.bucket).map_err(invalid)?;
        let id = TargetId::for_replica(&declared.bucket, &url);
        let reports = self.replicas().await?;
        let report = reports.iter().find(|report| report.id == id && !report.is_stopped);
        let Some(old) = report.and_then(|report| report.rule.as_ref()) else { return Ok(false) };
        let mut settings = declared.settings.clone();
        settings["url"] = url.into();
        settings["site"] = old.site.to_string().into();
        settings["far_site"] = old.far_site.map(|site| site.to_string()).into();
        settings["was_import_source"] = old.target.was_import_source.into();
        Ok(Replica::new(&settings).is_ok_and(|new| new == **old))
    }

    /// Tests the target, and stores a rule with exactly these settings. If they were derived from a stored rule, that is
    /// `based_on`, and the call fails if somebody else changes it meanwhile.
    pub(super) async fn add_rule(
        &self,
        bucket: &Bucket,
        mut settings: Value,
        based_on: Option<&Replica>,
    ) -> Result<AddReplicaResponse, Failure> {
        let service = self.service;
        let bucket = bucket.clone();
        let record = service.bucket_record(&bucket).await?;
        let catalog = service.current_catalog().await?;
        let url = target_url(&settings, &bucket)?;
        let id = TargetId::for_replica(&bucket, &url);
        let others = self.replicas().await?;
        let rule = read_rule(&mut settings, &record, &url)?;
        if others.iter().filter(|other| other.id != id).count() >= MAX_TARGETS {
            return Err(invalid(format!(
                "a store can have at most {MAX_TARGETS} replication rules, so remove one first"
            )));
        }
        let (store, name) = service.target_store(&rule).map_err(invalid)?;
        let probed = service.host.within(PROBE_TIMEOUT, Box::pin(self.probe(&store, &name, &rule, &record))).await;
        let late = || failed(&rule, "does not answer", "check its address, and any firewalls in between");
        let Probed { target, is_created, has_objects, mut warnings, advice } = probed.ok_or_else(late)??;
        let old = others.iter().find(|other| other.id == id);
        let old_rule = old.filter(|old| !old.is_stopped).and_then(|old| old.rule.as_ref());
        let old_with_same_prefix = old_rule.filter(|old| old.target.prefix == rule.target.prefix);
        let was_import_source = old_with_same_prefix.is_some_and(|old| old.target.was_import_source)
            || self.has_imports_from(&target, &rule).await?;
        if old_with_same_prefix.is_none() {
            if old_rule.is_some() {
                warnings.push(PREFIX_CHANGED);
            }
            if has_objects && !was_import_source {
                warnings.push(NOT_EMPTY);
            }
        }
        settings["was_import_source"] = was_import_source.into();
        // A site identifies a bucket, and tells it from a later one of the same name. Only a Lode target reports one.
        settings["far_site"] = target.site.map(|site| site.to_string()).into();
        let rule = Arc::new(Replica::new(&settings).map_err(invalid)?);
        let rivals =
            others.iter().filter(|other| other.id != id && !other.is_stopped).filter_map(|other| other.rule.as_ref());
        for other in rivals {
            let is_same_target = other.url == url || (unique_site(&target).is_some() && other.far_site == target.site);
            if is_same_target && prefixes_overlap(&rule, other) {
                let why = format!(
                    "{} is replicated to {} already, so remove that rule, or use another bucket or --target-prefix",
                    other.bucket, other.url
                );
                return Err(invalid(why));
            }
        }
        if old.is_some_and(|old| old.is_stopped) {
            // The backlog may belong to an earlier bucket of the same name.
            self.forget_replica(&id, &bucket).await?;
        }
        let new = AdminRecord::from(ReplicaProgress::new(&rule, catalog, self.now()));
        service
            .change_admin_record(&RecordName::Progress(id.clone()), |old| Ok::<_, Failure>(old.or(Some(&new)).cloned()))
            .await?;
        self.store_rule(&id, rule, based_on).await?;
        // This makes the catalog queue the bucket's changes for the replica. The next line asks for a scan of the bucket, and the
        // one after it clears the rule's last error.
        service.align_feeds(&bucket).await?;
        service.change_replica_progress(&id, &|progress| _ = progress.due.get_or_insert(self.now())).await?;
        service.query_directly(outbox::courier(&id, 0, CourierStep::Release(None))).await?;
        // The new access key or options may fix earlier failures. Reading the rules again lets this server's sender use them
        // for the retry.
        if let Some(report) = self.replicas().await?.iter().find(|report| report.id == id) {
            service.resolve_failures(report, None, Resolution::Retry).await?;
        }
        Ok(AddReplicaResponse {
            id: id.to_string(),
            bucket: bucket.to_string(),
            url,
            created: is_created,
            replaced: old.is_some(),
            is_lode: target.site.is_some(),
            warnings,
            advice,
        })
    }

    async fn store_rule(&self, id: &TargetId, rule: Arc<Replica>, based_on: Option<&Replica>) -> Result<(), Failure> {
        let replace = |stored: Option<&AdminRecord>| {
            // The test of the target takes a while. Writing back the options from before it could undo a narrowing.
            if let Some(AdminRecord::Replication(ReplicationRecord::Rule(stored))) = stored
                && based_on.is_some_and(|base| **stored != *base && *stored != rule)
            {
                let message = "Somebody else has just changed this rule. Check it, and try again.";
                return Err(Failure::named("RuleChanged", 409, message));
            }
            Ok(Some(AdminRecord::from(Arc::clone(&rule))))
        };
        self.service.change_admin_record(&RecordName::Target(id.clone()), replace).await.map(drop)
    }

    /// Removes a rule and its backlog. The target keeps the objects that it already has.
    pub(super) async fn remove_replica(&self) -> Result<Value, Failure> {
        let report = self.named_replica().await?;
        self.forget_replica(&report.id, report.bucket()).await?;
        self.replicas().await.map(|_| Value::Null)
    }

    /// Deletes the rule's records. Its progress record is deleted after the rule, so that a failed removal can be repeated.
    async fn forget_replica(&self, id: &TargetId, bucket: &Bucket) -> Result<(), Failure> {
        for name in [RecordName::Target(id.clone()), RecordName::Progress(id.clone())] {
            self.service.change_admin_record(&name, |_| Ok::<_, Failure>(None)).await?;
            self.service.align_feeds(bucket).await?;
        }
        self.service.query_directly(outbox::courier(id, 0, CourierStep::Release(None))).await?;
        Ok(self.service.query_directly(outbox::clear(id)).await?)
    }

    /// Starts a new scan of the whole bucket, and retries all failures. `removals=true` confirms removals at the target.
    pub(super) async fn resync_replica(&self) -> Result<Value, Failure> {
        let (id, _) = self.running_replica().await?;
        let is_agreed = self.optional("removals")? == Some(true);
        // This is how many unconfirmed removals the operator has seen. The confirmation is void if the scan finds more.
        let agreed_limit = self.optional("limit")?;
        let start_over = |progress: &mut ReplicaProgress| {
            progress.start_over(self.now());
            progress.is_agreed = is_agreed;
            progress.agreed_limit = agreed_limit;
            // Unless events were lost, a newer copy at the target is taken as a sign that this store was restored from a backup.
            progress.lacks_events |= is_agreed;
        };
        self.service.change_replica_progress(&id, &start_over).await?;
        self.service.resolve_failures(&self.named_replica().await?, None, Resolution::Retry).await?;
        self.replicas().await.map(|_| to_value(&ResyncResponse { id: id.to_string() }))
    }

    /// Compares one page of keys, and changes nothing.
    pub(super) async fn verify_replica(&self) -> Result<Value, Failure> {
        let (id, rule) = self.running_replica().await?;
        let mut pass = Pass::new(Mode::Compare);
        pass.after = self.optional("after")?;
        pass.is_thorough = self.optional("thorough")? == Some(true);
        pass.compares_content = self.optional("content")? == Some(true);
        pass.max_bytes = pass.compares_content.then_some(CONTENT_BYTES_PER_PAGE);
        let only_removals = self.optional("removals")? == Some(true);
        pass.max_keys = Some(if pass.is_thorough { 100 } else { 1000 });
        let (store, name) = self.service.target_store(&rule).map_err(invalid)?;
        let mut named = Vec::new();
        let cannot = |error| failed(&rule, "cannot be compared", error);
        let (mirror, _) =
            self.service.mirror(&id, &rule, store.open(&name).await.map_err(cannot)?).await.map_err(cannot)?;
        let mut note = |_: &Tally, found: &[Difference]| {
            let is_removal = |kind: &Kind| matches!(kind, Kind::Surplus | Kind::Unconfirmed | Kind::RolledBack);
            let wanted = found.iter().filter(|found| !only_removals || is_removal(&found.kind));
            named.extend(wanted.take(MAX_DIFFERENCES - named.len()).map(|Difference { key, id, kind }| {
                DifferenceInfo {
                    key: key.clone(),
                    id: id.clone(),
                    kind: kind.name(),
                    message: kind.to_string(),
                    pending: kind.is_pending(),
                }
            }));
        };
        let (Tally { keys, versions, bytes, differences, removals, unconfirmed, .. }, next) =
            mirror.pass(&pass, &mut note).await.map_err(cannot)?;
        Ok(to_value(&Comparison {
            keys,
            versions,
            bytes,
            different: differences,
            differences: named,
            next,
            removals,
            unconfirmed,
            omitted: mirror.features.omitted().collect(),
        }))
    }

    async fn replicas(&self) -> Result<Vec<ReplicaReport>, Failure> {
        Ok(self.service.read_outbox().await?.replicas)
    }

    async fn named_replica(&self) -> Result<ReplicaReport, Failure> {
        let bucket = self.bucket()?;
        let name = self.optional::<String>("target")?;
        let mut found = self.replicas().await?;
        found.retain(|report| *report.bucket() == bucket);
        if let Some(name) = name {
            let url = normalize_url(&name, &bucket).unwrap_or_default();
            found.retain(|report| {
                report.url() == url || report.url().split('/').nth(2) == Some(&name) || report.id.to_string() == name
            });
        }
        if let [one, other, ..] = &*found {
            let one = one.url();
            let other = other.url();
            return Err(Failure::invalid(format!(
                "The bucket {bucket} has several replication targets. Name one, such as {one} or {other}."
            )));
        }
        let message = format!("The bucket {bucket} has no such replication rule. See `lode replicate list`.");
        found.pop().ok_or_else(|| Failure::named("NoSuchReplica", 404, message))
    }

    /// The rule that the request names. Fails if it has stopped, because its bucket is gone or a recovery could not decrypt it.
    async fn running_replica(&self) -> Result<(TargetId, Arc<Replica>), Failure> {
        let ReplicaReport { id, rule, is_stopped, error, .. } = self.named_replica().await?;
        let message = format!(
            "This replication rule has stopped, because {}. Add it again, or remove it.",
            error.unwrap_or_default()
        );
        match rule {
            Some(rule) if !is_stopped => Ok((id, rule)),
            Some(_) | None => Err(Failure::invalid(message)),
        }
    }
}

/// The normalized URL in the settings of a rule for this bucket.
fn target_url(settings: &Value, bucket: &Bucket) -> Result<String, Failure> {
    let fields: AddReplicaRequest = read_fields(settings)?;
    let given = parse_text::<String>("url", &fields.url)?.unwrap_or_default();
    normalize_url(&given, bucket).map_err(invalid)
}

/// Overwrites the settings that the server determines itself, whatever the client has sent for them, and checks the others.
fn read_rule(settings: &mut Value, source: &BucketRecord, url: &str) -> Result<Replica, Failure> {
    settings["bucket"] = source.bucket.as_str().into();
    settings["site"] = site_of(source).to_string().into();
    settings["url"] = url.into();
    Replica::new(settings).map_err(invalid)
}

/// Normalizes a target's URL. If it names no bucket, the name of our own bucket is appended.
fn normalize_url(text: &str, own: &Bucket) -> Result<String, String> {
    let (endpoint, name) = Endpoint::read(text)?;
    Ok(format!("{endpoint}/{}", name.as_deref().unwrap_or(own.as_str())))
}

/// Whether both rules would write some of the same object keys, if they had the same target bucket.
fn prefixes_overlap(one: &Replica, other: &Replica) -> bool {
    let one = format!("{}{}", one.target.prefix, one.prefix);
    let other = format!("{}{}", other.target.prefix, other.prefix);
    one.starts_with(&other) || other.starts_with(&one)
}

fn invalid(why: impl Display) -> Failure {
    Failure::invalid(format!("The replication rule is refused: {why}."))
}

fn failed(rule: &Replica, what: &str, why: impl Display) -> Failure {
    Failure::named("TargetFailed", 400, format!("{} {what}: {why}", rule.url))
}
