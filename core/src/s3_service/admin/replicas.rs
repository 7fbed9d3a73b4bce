//! The calls about replicas. They name one by its bucket, and by its URL, host or id if that has several.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Display;
use core::time::Duration;

use serde_json::{Value, json};

use super::targets::MAX_TARGETS;
use super::{Admin, Failure, member};
use crate::auth::identity::{Identity, Name};
use crate::auth::replica::{Replica, Standing};
use crate::auth::target::TargetId;
use crate::catalog::listing::ListQuery;
use crate::catalog::outbox::{Change, Lane, ReplicaReport};
use crate::catalog::query::{self, outbox};
use crate::catalog::records::CourierStep;
use crate::catalog::{BucketRecord, Versioning};
use crate::object::Bucket;
use crate::object::origin::{Origin, Way};
use crate::replication::{Difference, Mode, Pass, Tally};
use crate::s3::answer::versioning;
use crate::s3::call::UploadId;
use crate::s3::client::{At, Endpoint, Error, Headers, Remote, Store};
use crate::s3::origin::{AFTER, ORIGIN};
use crate::s3_service::replicas::{SAME_BUCKET, refuse_loop, site_of, unique_site};

/// The client of the call waits meanwhile.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// How many failed keys a list names for each replica, and how many differences a page of a comparison names.
const MOST_FAILURES: usize = 10;
const MOST_DIFFERENCES: usize = 1000;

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
        let (id, others) = (TargetId::of_replica(&bucket, &url), self.replicas().await?);
        settings["bucket"] = bucket.as_str().into();
        settings["site"] = site_of(&record).to_string().into();
        settings["url"] = url.as_str().into();
        let rule = Replica::new(&settings).map_err(invalid)?;
        if others.iter().filter(|other| other.id != id).count() >= MAX_TARGETS {
            return Err(invalid(format!(
                "a store can have at most {MAX_TARGETS} replication rules, so remove one first"
            )));
        }
        let (store, name) = service.far_store(&rule).map_err(invalid)?;
        let probed = service.host.within(PROBE_TIMEOUT, self.probe(&store, &name, &rule, &record)).await;
        let late = || failed(&rule, "does not answer", "check its address, and any firewalls in between");
        let (target, is_created, warnings) = probed.ok_or_else(late)??;
        settings["far_site"] = target.site.map(|site| site.to_string()).into();
        let rule = Arc::new(Replica::new(&settings).map_err(invalid)?);
        let rivals =
            others.iter().filter(|other| other.id != id && !other.is_stopped).filter_map(|other| other.rule.as_ref());
        for other in
            rivals.filter(|other| other.url == url || (unique_site(&target).is_some() && other.far_site == target.site))
        {
            if other.prefix.starts_with(&rule.prefix) || rule.prefix.starts_with(&other.prefix) {
                let why = format!(
                    "{} is replicated to {} already, so remove that rule or name another bucket",
                    other.bucket, other.url
                );
                return Err(invalid(why));
            }
        }
        let old = others.iter().find(|other| other.id == id);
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
        self.replicas().await?;
        Ok(json!({
            "id": id.to_string(), "bucket": bucket.as_str(), "url": url, "created": is_created, "replaced": old.is_some(),
            "is_lode": target.site.is_some(), "warnings": warnings,
        }))
    }

    /// Opens or creates the bucket there, and tries the key without leaving an object. Also tells whether it has created the bucket,
    /// and what will not work.
    async fn probe(
        &self,
        store: &Store,
        name: &str,
        rule: &Replica,
        record: &BucketRecord,
    ) -> Result<(Remote, bool, Vec<&'static str>), Failure> {
        let (has_versions, has_locks) = (record.rules().mode().is_some(), record.lock.is_some());
        let cannot = |what| move |error: Error| failed(rule, what, error);
        let mut opened = store.open(name).await;
        let is_created = opened.as_ref().is_err_and(|error| error.status == 404);
        if is_created {
            store.create_bucket(name, has_locks).await.map_err(cannot("does not exist, and cannot be created"))?;
            if let (Ok(new), true) = (store.open(name).await, has_versions) {
                // A store that cannot do this gets a warning below.
                _ = new.set_setting("versioning", Some(versioning(Some(Versioning::Enabled)).into())).await;
            }
            opened = store.open(name).await;
        }
        let target = opened.map_err(cannot("cannot be opened"))?;
        refuse_loop(rule.site, &target).map_err(invalid)?;
        target.list(&rule.prefix, None, 1, false).await.map_err(cannot("cannot be listed"))?;
        let key = format!("{}lode-probe-{:016x}", rule.prefix, self.service.host.random());
        let (at, mut headers) = (At { key: &key, id: None }, Headers::default());
        let is_denied = |answer: Result<Headers, Error>| answer.is_err_and(|error| error.status == 403);
        if target.site.is_some() {
            let (site, time) = (rule.site, self.now());
            headers.push(
                ORIGIN,
                Origin { way: Way::Replica, site, number: None, time, etag: None, was_kms: false, id: None },
            );
        }
        let needs = "does not accept objects from this access key, which needs s3:PutObject, and also \
             s3:ReplicateObject if the target is Lode";
        let upload = target.create_upload(&key, headers.clone()).await.map_err(cannot(needs))?;
        // Where the sites do not tell two buckets apart, the upload does.
        if target.site == Some(rule.site)
            && let Some(id) = UploadId::new(&upload)
            && self.service.query(query::upload(id)).await?.is_some()
        {
            _ = target.abort(&key, &upload).await;
            return Err(invalid(SAME_BUCKET));
        }
        // No version has this number, so a Lode writes no delete marker.
        headers.push(AFTER, 1);
        let tries_delete = rule.deletes && (target.site.is_some() || target.versioning.is_none());
        let keeps_versions = target.versioning == Some(Versioning::Enabled);
        let (bucket, prefix) = (rule.bucket.clone(), rule.prefix.clone());
        let first = self.service.list(ListQuery { bucket, prefix, delimiter: None, after: None, limit: 1 }).await?;
        let warnings = [
            (
                !rule.prefix.is_empty() && first.is_none_or(|first| first.page.objects.is_empty()),
                "No object here begins with this prefix, so nothing is copied now. Check its spelling.",
            ),
            (
                has_versions && !keeps_versions,
                "The target keeps no versions, so it gets only the current ones. Enable versioning there.",
            ),
            (
                !has_versions && !keeps_versions,
                "The target keeps no versions, so what is overwritten here is lost there, too. Enable versioning there.",
            ),
            (
                has_locks && !target.has_locks,
                "The target has no Object Lock, so its copies are not locked. Use a bucket with Object Lock.",
            ),
            (
                target.abort(&key, &upload).await.is_err(),
                "The access key cannot abort uploads, so failed uploads take space at the target. Allow \
                 s3:AbortMultipartUpload.",
            ),
            (
                is_denied(target.head(at, None).await),
                "The access key cannot read from the target, so copies cannot be compared. Allow s3:GetObject \
                 and s3:GetObjectVersion.",
            ),
            (
                tries_delete && is_denied(target.delete(at, headers).await),
                "The access key cannot delete, so deletions will fail. Allow s3:DeleteObject, and also \
                 s3:ReplicateDelete if the target is Lode.",
            ),
        ];
        Ok((target, is_created, warnings.into_iter().filter(|(holds, _)| *holds).map(|(_, text)| text).collect()))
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
        let start_over = |standing: &mut Standing| {
            standing.start_over(self.now());
            standing.is_agreed = is_agreed;
            standing.lacks_events |= is_agreed;
        };
        self.service.change_standing(&id, &start_over).await?;
        self.replicas().await.map(|_| json!({ "id": id.to_string() }))
    }

    /// Compares one page of keys, and changes nothing.
    pub(super) async fn verify_replica(&self) -> Result<Value, Failure> {
        let ((id, rule), mut pass) = (self.running_replica().await?, Pass::new(Mode::Compare));
        (pass.after, pass.is_thorough) = (self.optional("after")?, self.optional("thorough")? == Some(true));
        pass.max_keys = Some(if pass.is_thorough { 100 } else { 1000 });
        let ((store, name), mut named) = (self.service.far_store(&rule).map_err(invalid)?, Vec::new());
        let cannot = |error| failed(&rule, "cannot be compared", error);
        let (mirror, _) =
            self.service.mirror(&id, &rule, store.open(&name).await.map_err(cannot)?).await.map_err(cannot)?;
        let mut note = |_: &Tally, found: &[Difference]| {
            named.extend(found.iter().take(MOST_DIFFERENCES - named.len()).map(|Difference { key, id, kind }| {
                json!({ "key": key, "id": id, "kind": kind.name(), "message": kind.to_string(), "pending": kind.is_pending() })
            }));
        };
        let (Tally { keys, versions, bytes, differences, .. }, next) =
            mirror.pass(&pass, &mut note).await.map_err(cannot)?;
        Ok(
            json!({ "keys": keys, "versions": versions, "bytes": bytes, "different": differences, "differences": named, "next": next }),
        )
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
