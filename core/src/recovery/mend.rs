//! The three ways to end a recovery: preview the repairs, make them, or accept the catalog as it is.
//!
//! Repairing takes two passes over the object keys. The first one removes versions, so that deleted buckets are empty and numbers
//! are free. Then come the buckets and the access keys. The second pass restores versions. No blob is deleted while a catalog is
//! stale, so this order loses nothing. Plans are not stored: each pass makes them again from the sort file.
//!
//! To *adopt* a subject of the change log is to tell the catalog about it, so that the log's next checkpoint repeats it. A *run*
//! is one process of an API server, from its start to its end. The ID of each blob names the run that has uploaded it.

mod adopt;
pub(super) mod rejections;
mod uploads;
mod writes;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use futures_util::future::try_join_all;

use self::adopt::Revision;
use self::rejections::Rejections;
use super::buckets::{BucketPlan, Certainty};
use super::clue::parse_path;
use super::key::{KeyFindings, KeyPlan, Removal, Renumbering, Restoration, Update};
use super::parts::Mode;
use super::sort_file::{Groups, corrupt_sort_file};
use super::{Choices, Event, PAGE, Pass, RecoveryError, Survey};
use crate::base::id::Incarnation;
use crate::catalog::changes::{self, BucketField, Change, Fact, PeriodEnd, Subject};
use crate::catalog::history::{BucketId, Recovered};
use crate::catalog::interface::{Answer, RecoveryRequest, Request, RunAnswer, ServerRequest};
use crate::catalog::rebuild::above_all;
use crate::catalog::runs::RunRequest;
use crate::catalog::stale::{CatalogId, UNFINISHED};
use crate::catalog::{BucketSettings, query};
use crate::object::{Bucket, Retention, is_log};

/// How many keys are changed concurrently, so that their transactions share syncs.
const CONCURRENT_WRITES: usize = 16;

type Buckets = BTreeMap<Bucket, BucketPlan>;

/// What the second pass has found out.
struct Restored {
    /// The runs whose blobs belong to the catalog now.
    runs: BTreeSet<Incarnation>,
    rejections: Rejections,
}

impl Survey<'_> {
    /// Reports what [`mend`](Self::mend) would do.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn preview(&self, choices: Choices) -> Result<(), RecoveryError> {
        let mut buckets = self.read_and_plan_buckets(choices).await?;
        self.first_pass(&mut buckets, choices, async |plans| {
            plans.iter().for_each(|plan| self.report_key(plan));
            Ok(())
        })
        .await?;
        self.resolve_doubtful_parts(Mode::Preview).await?;
        self.report_buckets(&buckets);
        // Planning these reports their changes.
        self.plan_admin_records().await?;
        self.plan_access_keys().await?;
        Ok(())
    }

    /// Brings the catalog up to date, and gives it this id, which no catalog has had.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn mend(mut self, choices: Choices, id: CatalogId) -> Result<(), RecoveryError> {
        let io = self.io;
        let mut buckets = self.read_and_plan_buckets(choices).await?;
        self.mark_catalog_stale(id).await?;
        // While an earlier recovery's hold lasts, the catalog removes nothing from buckets with Object Lock.
        io.write(Request::Recovery(RecoveryRequest::HoldParts { hold: false })).await?;
        io.share_again().await?;
        self.correct_holders().await?;

        // Both passes must make the same plans, so the second one must not see the changes to `buckets` below.
        let buckets_as_planned = buckets.clone();
        self.first_pass(&mut buckets, choices, async |plans| {
            for_each_concurrently(plans, |plan| io.remove_and_renumber(plan)).await
        })
        .await?;

        // An access key may have been revoked, or a bucket made private, while the data servers were read.
        self.log.reread_settings(io).await?;
        let replanned = self.read_and_plan_buckets(choices).await?;
        buckets.extend(replanned.into_iter().filter(|(_, plan)| plan.certainty == Certainty::Logged));
        self.restore_buckets(&buckets).await?;
        self.restore_access().await?;
        self.adopt_settings(&buckets).await?;

        let restored = self.second_pass(&buckets_as_planned, choices).await?;
        self.resolve_doubtful_parts(Mode::Apply).await?;
        // This must follow the parts. After an interruption, the next attempt would take a missing part for one that was removed.
        io.adopt_section("sharing", Revision::AsLogged).await?;
        io.restore_uploads().await?;
        io.adopt_section("upload", Revision::AsLogged).await?;
        self.adopt_void_blobs().await?;
        self.forget_run_leases().await?;
        self.skip_forgotten_numbers(&buckets).await?;
        self.finish(&buckets, restored, id).await
    }

    /// Keeps the catalog as it is, and gives it this id, which no catalog has had. What it lacks is given up: the blobs are
    /// removed, and its own state replaces the later entries of the log. It does learn where its blobs are now.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn accept(self, id: CatalogId) -> Result<(), RecoveryError> {
        let io = self.io;
        let choices = Choices::default();
        let buckets = self.read_and_plan_buckets(choices).await?;
        let mut settings = to_changes(self.log.revisions_of_buckets());
        let access = self.log.keys.values().chain(self.log.admin_records.values());
        settings.extend(access.map(|logged| logged.entry.change.clone()));
        // The writes that are given up may stay on the disks for a while, and must not push this catalog's versions out.
        settings.extend(
            buckets.values().flat_map(|plan| self.cancel_limits(plan, plan.present.as_ref(), PeriodEnd::Changed)),
        );
        io.adopt(settings, Revision::AboveLog).await?;
        let mut keys = io.groups("key");
        while let plans @ [_, ..] = &*self.next_plans(&mut keys, &buckets, choices, Pass::Writing)? {
            let mut logged = logged_changes(plans);
            // The logged removals are given up like everything else that the catalog lacks. Of the hints, only its own count,
            // and the cancellation covers the others, rejected or not.
            logged.retain(|change| {
                !matches!(change.subject, Subject::Removal { .. } | Subject::Replaced { .. } | Subject::Rejected { .. })
            });
            logged.extend(plans.iter().flat_map(|plan| self.renew_accepted_replacements(plan, &buckets)));
            logged.extend(plans.iter().flat_map(|plan| plan.accepted_skips.changes.iter().cloned()));
            io.adopt(logged, Revision::AboveLog).await?;
            if plans.iter().any(|plan| plan.accepted_skips.reserved_number.is_some()) {
                // While a number is being reserved, its placeholder hides the object.
                self.mark_catalog_stale(id).await?;
                for_each_concurrently(plans, |plan| io.reserve_skipped_number(plan)).await?;
            }
        }
        self.correct_holders().await?;
        io.adopt_section("upload", Revision::AboveLog).await?;
        io.adopt_section("sharing", Revision::AboveLog).await?;
        self.adopt_void_blobs().await?;
        self.forget_run_leases().await?;
        io.ask_for_checkpoint().await?;
        io.write(Request::Recovery(RecoveryRequest::NoteReading { servers: Vec::new() })).await?;
        io.write(Request::Recovery(RecoveryRequest::HoldParts { hold: false })).await?;
        for &uploader in &self.options.runs {
            io.write(Request::Server(ServerRequest::Register { uploader })).await?;
        }
        io.write(Request::Recovery(RecoveryRequest::Renew { id })).await?;
        Ok(())
    }

    /// What the catalog must adopt so that later recoveries apply no [former limit](super::limits) to the writes up to now.
    fn cancel_limits(&self, plan: &BucketPlan, settings: Option<&BucketSettings>, end: PeriodEnd) -> Vec<Change> {
        let now = self.latest_time();
        settings.map(|settings| plan.former_limits.cancellation(&settings.record, now, end)).unwrap_or_default()
    }

    /// Gives an accepted catalog's own hints the revision of its cancellation, so that they stay in force. Both must be
    /// adopted [above the log](Revision::AboveLog).
    fn renew_accepted_replacements(&self, plan: &KeyPlan, buckets: &Buckets) -> Vec<Change> {
        let Some(bucket) = buckets.get(&plan.path.bucket) else { return Vec::new() };
        let revision = bucket.former_limits.end_of_cancellation(self.latest_time()).as_millis();
        plan.accepted_replacements.iter().map(|subject| Change { subject: subject.clone(), revision }).collect()
    }

    async fn read_and_plan_buckets(&self, choices: Choices) -> Result<Buckets, RecoveryError> {
        let records = self.io.fetch(query::bucket_records(None)).await?;
        let mut present = Vec::with_capacity(records.len());
        for record in records {
            present.extend(self.io.fetch(query::bucket_configuration(record.bucket)).await?);
        }
        Ok(self.plan_buckets(present, choices))
    }

    /// Makes sure that no server relies on the catalog until the recovery has finished, even if it is interrupted.
    async fn mark_catalog_stale(&self, new_id: CatalogId) -> Result<(), RecoveryError> {
        if self.is_lost {
            self.io.write(Request::Recovery(RecoveryRequest::Renew { id: UNFINISHED })).await?;
        }
        let current_id = self.io.fetch(query::catalog_status()).await?.id;
        // A catalog becomes stale when it hears of a commit that it lacks. So we name a blob that no run has uploaded.
        let commits = alloc::vec![new_id.as_entry()];
        self.io.write(Request::Recovery(RecoveryRequest::Compare { catalog: Some(current_id), commits })).await?;
        Ok(())
    }

    /// Passes the plans of all keys to `work`. It also finds out which buckets with unknown settings have kept no old versions,
    /// and lowers their retention accordingly.
    async fn first_pass(
        &self,
        buckets: &mut Buckets,
        choices: Choices,
        mut work: impl AsyncFnMut(&[KeyPlan]) -> Result<(), RecoveryError>,
    ) -> Result<(), RecoveryError> {
        let mut keys = self.io.groups("key");
        let mut with_old_versions = BTreeSet::new();
        while let plans @ [_, ..] = &*self.next_plans(&mut keys, buckets, choices, Pass::Comparing)? {
            with_old_versions
                .extend(plans.iter().filter(|plan| plan.version_count > 1).map(|plan| plan.path.bucket.clone()));
            work(plans).await?;
        }
        if choices.least_retention.is_some() {
            return Ok(());
        }
        for (name, plan) in buckets {
            if let Some(wanted) = &mut plan.wanted
                && wanted.record.versioning.is_none()
                && plan.certainty == Certainty::Unknown
                && !with_old_versions.contains(name)
            {
                wanted.record.retention = Retention::Old(0);
            }
        }
        Ok(())
    }

    /// Restores and updates the versions of all keys.
    async fn second_pass(&self, buckets: &Buckets, choices: Choices) -> Result<Restored, RecoveryError> {
        let io = self.io;
        let mut keys = io.groups("key");
        let mut runs = self.options.runs.clone();
        let mut rejections = Rejections::default();
        while let plans @ [_, ..] = &*self.next_plans(&mut keys, buckets, choices, Pass::Writing)? {
            let restored: Vec<_> = plans.iter().flat_map(|plan| &plan.restored).map(|one| one.held.clone()).collect();
            let kept = plans.iter().flat_map(|plan| plan.history.kept());
            runs.extend(restored.iter().chain(kept).map(|held| held.record.blob.uploader()));
            io.recover_history(plans.iter().flat_map(|plan| plan.history.before_restoring.clone()).collect()).await?;
            for page in restored.chunks(PAGE) {
                io.restore(page).await?;
            }
            for_each_concurrently(plans, |plan| io.update_versions(plan)).await?;
            io.adopt(logged_changes(plans), Revision::AsLogged).await?;
            plans.iter().for_each(|plan| rejections.add(&plan.path.bucket, &plan.rejections));
            io.write_missing_labels(plans).await;
            plans.iter().for_each(|plan| self.report_key(plan));
        }
        Ok(Restored { runs, rejections })
    }

    /// The plans for the next keys, which have about a page of blobs. Empty after the last key.
    fn next_plans(
        &self,
        keys: &mut Groups<'_>,
        buckets: &Buckets,
        choices: Choices,
        pass: Pass,
    ) -> Result<Vec<KeyPlan>, RecoveryError> {
        let no_bucket = BucketPlan::default();
        let mut plans = Vec::new();
        let mut blobs = 0;
        while blobs.max(plans.len()) < PAGE
            && let Some(key) = keys.next()?
        {
            let path = parse_path(&key.name).ok_or_else(corrupt_sort_file)?;
            let bucket = buckets.get(&path.bucket).unwrap_or(&no_bucket);
            let findings = KeyFindings::from_lines(path, &key.lines, bucket, &self.log.abandoned_writes)
                .ok_or_else(corrupt_sort_file)?;
            blobs += findings.blobs.len();
            let mut plan = self.plan_key(&findings, bucket, choices);
            self.defer_doubtful_parts(&findings, &mut plan, pass)?;
            plans.push(plan);
        }
        self.io.report(Event::Progress { pass, blobs });
        Ok(plans)
    }

    /// Restores the live buckets, and the deleted ones that an undo can still bring back.
    async fn restore_buckets(&self, buckets: &Buckets) -> Result<(), RecoveryError> {
        self.report_buckets(buckets);
        for (name, plan) in buckets {
            self.io.set_bucket(name, plan).await?;
        }
        for (id, logged) in &self.log.deleted_buckets {
            let wanted = buckets.get(&id.bucket).and_then(|plan| plan.wanted.as_ref());
            let is_live_again = wanted.is_some_and(|wanted| BucketId::from_record(&wanted.record) == *id);
            let settings = if is_live_again { None } else { logged.bucket_settings().cloned() };
            self.io.recover_history(alloc::vec![Recovered::Deleted(id.clone(), settings)]).await?;
        }
        Ok(())
    }

    /// Restores the access keys, and the users with everything that belongs to them.
    async fn restore_access(&self) -> Result<(), RecoveryError> {
        for request in self.plan_access_keys().await? {
            self.io.write(Request::AccessKey(request)).await?;
        }
        let records = self.plan_admin_records().await?;
        for request in records.requests {
            self.io.write(request.into()).await?;
        }
        self.io.adopt(records.logged, Revision::AsLogged).await
    }

    /// Adopts the subjects about buckets and access keys.
    async fn adopt_settings(&self, buckets: &Buckets) -> Result<(), RecoveryError> {
        let present = self.io.access_keys().await?;
        let mut revisions = self.log.revisions_of_buckets();
        for (id, logged) in &self.log.keys {
            // An access key that could not be decrypted is not adopted, because the catalog would log it as deleted.
            if logged.entry.fact == Fact::Gone || present.contains_key(id) {
                revisions.insert(logged.entry.change.subject.clone(), logged.revision());
            }
        }
        for (bucket, deletions) in &self.log.deletions {
            for deletion in deletions {
                let subject = Subject::Deletion { bucket: bucket.clone(), created: deletion.created };
                revisions.insert(subject, deletion.deleted.as_millis());
            }
        }
        let periods = buckets.values().flat_map(|plan| plan.former_limits.changes());
        for Change { subject, revision } in buckets.values().flat_map(BucketPlan::corrections).chain(periods) {
            let latest = revisions.entry(subject).or_default();
            *latest = revision.max(*latest);
        }
        self.io.adopt(to_changes(revisions), Revision::AsLogged).await?;
        self.adopt_unlogged_retention(buckets).await
    }

    /// Adds the retentions to the log that are known only from the operator, a backup or the blobs. Clients get version IDs from
    /// now on, so the next recovery must keep old versions, too. It would not do so for `objects` if the log were silent, nor for
    /// another bucket if an entry about its creation turned up that was on its way to the disks.
    async fn adopt_unlogged_retention(&self, buckets: &Buckets) -> Result<(), RecoveryError> {
        if self.options.lacks_servers {
            return Ok(());
        }
        let mut retentions = Vec::new();
        for (name, plan) in buckets.iter().filter(|(name, _)| !name.is_hidden()) {
            let keeps_old_versions = plan.wanted.as_ref().is_some_and(|wanted| wanted.record.retention.keeps(1));
            let is_unlogged = match plan.certainty {
                Certainty::Unknown => true,
                Certainty::MaybeOutdated => *name == Bucket::objects(),
                Certainty::Logged => false,
            };
            if keeps_old_versions && is_unlogged {
                let subject = Subject::BucketField { bucket: name.clone(), field: BucketField::Retention };
                retentions.push(Change { subject, revision: changes::MIGRATED });
            }
        }
        self.io.adopt(retentions, Revision::AsLogged).await
    }

    /// Adopts what the log says about blobs that were never committed.
    async fn adopt_void_blobs(&self) -> Result<(), RecoveryError> {
        let void = self.log.void.iter().map(|(&ids, &revision)| Change { subject: Subject::Void(ids), revision });
        self.io.adopt(void.collect(), Revision::AsLogged).await
    }

    /// This catalog has not seen all that the [runs](crate::catalog::runs) with leases have done since. So it must not be used to
    /// decide which of their blobs were never committed.
    async fn forget_run_leases(&self) -> Result<(), RecoveryError> {
        // Without blob IDs, this takes no lease. It is sent only for its answer, which lists the leases.
        let list_leases = RunRequest::Renew { by: Incarnation::new(0), ids: None };
        if let Answer::Run(RunAnswer::Leases(leases)) = self.io.execute(list_leases.into()).await? {
            for lease in leases {
                self.io.execute(RunRequest::Forget(lease).into()).await?;
            }
        }
        Ok(())
    }

    /// The log may have forgotten removals from an old bucket with versioning, and clients may still have their ids. But while
    /// data servers are missing, a number that the catalog has not given must show that they have more.
    async fn skip_forgotten_numbers(&self, buckets: &Buckets) -> Result<(), RecoveryError> {
        if !self.is_lost || self.options.lacks_servers {
            return Ok(());
        }
        let end = self.last_write_time();
        for wanted in buckets.values().filter_map(|plan| plan.wanted.as_ref()) {
            let record = &wanted.record;
            let Some(versioning) = record.versioning else { continue };
            let versioned_since = record.created.map_or(versioning.since, |created| created.max(versioning.since));
            if versioned_since + changes::KEPT_FOR <= end {
                let skip = RunRequest::SkipNumbers { bucket: record.bucket.clone(), last: above_all(end) };
                self.io.execute(skip.into()).await?;
            }
        }
        Ok(())
    }

    /// Records what was read, and ends the staleness of the catalog with the last request.
    async fn finish(&self, buckets: &Buckets, restored: Restored, id: CatalogId) -> Result<(), RecoveryError> {
        let io = self.io;
        io.ask_for_checkpoint().await?;
        // Objects on the data servers that were not read may need parts that nothing in this catalog refers to.
        io.write(Request::Recovery(RecoveryRequest::HoldParts { hold: self.options.lacks_servers })).await?;
        io.write(Request::Recovery(RecoveryRequest::NoteReading {
            servers: self.options.read.iter().cloned().collect(),
        }))
        .await?;
        // Unknown blobs of registered runs get deleted. Blobs that a lost catalog has not read must never be.
        let may_lack_objects = self.is_lost && self.options.lacks_servers;
        if !may_lack_objects {
            for uploader in restored.runs {
                io.write(Request::Server(ServerRequest::Register { uploader })).await?;
            }
        }
        // The next attempt needs the limits and all hints if this one is interrupted. So this comes as late as possible.
        if !self.is_log_complete() {
            self.cancel_doubtful_entries(buckets, &restored.rejections).await?;
        }
        io.write(Request::Recovery(RecoveryRequest::Renew { id })).await?;
        Ok(())
    }

    /// What was not read may tell of higher limits. So later recoveries must not drop what this one has kept.
    async fn cancel_doubtful_entries(&self, buckets: &Buckets, rejections: &Rejections) -> Result<(), RecoveryError> {
        let mut changes = Vec::new();
        for (name, plan) in buckets {
            changes.extend(rejections.changes(name, plan.former_limits.end_of_cancellation(self.latest_time())));
            let end = rejections.period_end(name);
            let mut cancellation = self.cancel_limits(plan, plan.wanted.as_ref(), end);
            if end == PeriodEnd::Changed {
                // If a clock was ahead, the hints of an accepted catalog have this very revision, and would stay in force.
                cancellation.iter_mut().for_each(|change| change.revision += 1);
            }
            changes.extend(cancellation);
        }
        self.io.adopt(changes, Revision::AsLogged).await
    }

    fn report_key(&self, plan: &KeyPlan) {
        let path = &plan.path;
        if is_log(path) {
            return;
        }
        for &Removal { version, .. } in &plan.removed {
            self.io.report(Event::Removed { path, version });
        }
        for &Renumbering { from, to } in &plan.renumbered {
            self.io.report(Event::Renumbered { path, from, to });
        }
        for Restoration { held, is_guessed } in &plan.restored {
            self.io.report(Event::Restored { held, is_guessed: *is_guessed });
        }
        for Update { from, to } in &plan.changed {
            self.io.report(Event::Changed { path, from, to });
        }
        for &version in &plan.without_copy {
            self.io.report(Event::WithoutCopy { path, version });
        }
        for &blob in &plan.left_out {
            self.io.report(Event::LeftOut(blob));
        }
    }

    fn report_buckets(&self, buckets: &Buckets) {
        for (name, plan) in buckets.iter().filter(|(name, _)| !name.is_hidden()) {
            if plan.present != plan.wanted {
                self.io.report(Event::Bucket { from: plan.present.as_ref(), to: plan.wanted.as_ref() });
            }
            if plan.certainty == Certainty::Unknown {
                self.io.report(Event::SettingsUnknown(name));
            }
        }
    }
}

fn to_changes(revisions: BTreeMap<Subject, u64>) -> Vec<Change> {
    revisions.into_iter().map(|(subject, revision)| Change { subject, revision }).collect()
}

fn logged_changes(plans: &[KeyPlan]) -> Vec<Change> {
    plans.iter().flat_map(|plan| plan.logged.clone()).collect()
}

async fn for_each_concurrently<'p, F: Future<Output = Result<(), RecoveryError>>>(
    plans: &'p [KeyPlan],
    work: impl Fn(&'p KeyPlan) -> F,
) -> Result<(), RecoveryError> {
    for chunk in plans.chunks(CONCURRENT_WRITES) {
        try_join_all(chunk.iter().map(&work)).await?;
    }
    Ok(())
}
