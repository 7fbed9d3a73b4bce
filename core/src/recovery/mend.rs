//! Changes the catalog as a recovery has planned.
//!
//! The first pass over the keys removes, so that deleted buckets are empty and numbers are free. Then come the buckets and the
//! access keys. The second pass restores. A stale catalog has no blob deleted, so the order loses nothing.

mod uploads;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::try_join_all;

use super::buckets::{BucketPlan, Certainty};
use super::finding::path_of;
use super::key::{Findings, KeyPlan};
use super::{Choices, Event, Groups, Outside, PAGE, Pass, RecoveryError, Survey, garbled};
use crate::auth::access_key::{AccessKey, KeyId};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::changes::{self, BucketField, Change, ChangeRequest, Fact, Subject};
use crate::catalog::history::{BucketId, Recovered};
use crate::catalog::rebuild::above_all;
use crate::catalog::runs::RunRequest;
use crate::catalog::stale::{CatalogId, UNFINISHED};
use crate::catalog::upkeep::UpkeepAnswer;
use crate::catalog::{
    BlobOutcome, BucketRecord, BucketSettings, CatalogAnswer, CatalogRequest, Found, HeldBlob, KeyRequest, Lock,
    LockChange, LockRequest, State, VersionRecord, origins, query, tagging,
};
use crate::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::object::{BlobId, Bucket, ObjectPath, Properties, Retention, Version, is_log};
use crate::redundancy::erasure::Holder;
use crate::s3::kept::{ACL, TAGGING};

/// How many keys are changed concurrently, so that their transactions share syncs.
const AT_A_TIME: usize = 16;

type Buckets = BTreeMap<Bucket, BucketPlan>;

impl Survey<'_> {
    /// Reports what [`mend`](Self::mend) would do.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn preview(&self, choices: Choices) -> Result<(), RecoveryError> {
        let mut buckets = self.buckets(choices).await?;
        self.compare(&mut buckets, choices, async |plans| {
            plans.iter().for_each(|plan| self.report(plan));
            Ok(())
        })
        .await?;
        self.settle_parts(true).await?;
        self.report_buckets(&buckets);
        self.plan_identities().await?;
        self.changes_of_keys().await.map(drop)
    }

    /// Brings the catalog up to date, and gives it this id, which no catalog has had.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn mend(mut self, choices: Choices, id: CatalogId) -> Result<(), RecoveryError> {
        let outside = self.outside;
        let mut buckets = self.buckets(choices).await?;
        if self.is_lost {
            outside.write(CatalogRequest::Renew { id: UNFINISHED }).await?;
        }
        // A catalog is stale if it lacks a commit, and no run has uploaded this blob.
        let commits = alloc::vec![id.as_entry()];
        outside
            .write(CatalogRequest::Compare { catalog: Some(outside.fetch(query::catalog_status()).await?.id), commits })
            .await?;
        // Otherwise it would remove nothing from buckets with locks.
        outside.write(CatalogRequest::HoldPieces { hold: false }).await?;
        outside.share_again().await?;
        self.correct_holders().await?;
        let planned = buckets.clone();
        self.compare(&mut buckets, choices, async |plans| each(plans, |plan| outside.remove(plan)).await).await?;

        // A key may have been revoked, or a bucket closed, while the data servers were read.
        self.log.read_settings(outside).await?;
        buckets
            .extend(self.buckets(choices).await?.into_iter().filter(|(_, plan)| plan.certainty == Certainty::Logged));
        self.report_buckets(&buckets);
        for (name, plan) in &buckets {
            outside.set_bucket(name, plan).await?;
        }
        for (id, (entry, _)) in &self.log.deleted_buckets {
            let wanted = buckets.get(&id.bucket).and_then(|plan| plan.wanted.as_ref());
            let is_back = wanted.is_some_and(|wanted| BucketId::of(&wanted.record) == *id);
            let settings = if let (Fact::Bucket(settings), false) = (&entry.fact, is_back) {
                Some(settings.clone())
            } else {
                None
            };
            outside.recover_history(alloc::vec![Recovered::Deleted(id.clone(), settings)]).await?;
        }
        for request in self.changes_of_keys().await? {
            outside.write(CatalogRequest::AccessKeys(request)).await?;
        }
        let identities = self.plan_identities().await?;
        for request in identities.requests {
            outside.write(request.into()).await?;
        }
        outside.adopt(identities.logged, 0).await?;
        outside.adopt(self.logged_settings().await?, 0).await?;
        outside.adopt(self.unlogged_retention(&buckets).into_iter().collect(), 0).await?;

        let (mut keys, mut runs) = (outside.groups("key"), self.options.runs.clone());
        while let plans @ [_, ..] = &*self.next_plans(&mut keys, &planned, choices, Pass::Writing)? {
            let restored: Vec<_> = plans.iter().flat_map(|plan| &plan.restored).map(|(held, _)| held.clone()).collect();
            runs.extend(restored.iter().map(|held| held.record.blob.uploader()));
            runs.extend(plans.iter().flat_map(|plan| plan.history.kept()).map(|held| held.record.blob.uploader()));
            outside.recover_history(plans.iter().flat_map(|plan| plan.history.second.clone()).collect()).await?;
            for some in restored.chunks(PAGE) {
                outside.restore(some).await?;
            }
            each(plans, |plan| outside.update(plan)).await?;
            outside.adopt(plans.iter().flat_map(|plan| plan.logged.clone()).collect(), 0).await?;
            outside.label(plans).await;
            plans.iter().for_each(|plan| self.report(plan));
        }

        self.settle_parts(false).await?;
        // Not before their parts are there: the next attempt would take a missing part for one that was removed.
        outside.adopt_states("sharing", 0).await?;
        outside.restore_uploads().await?;
        outside.adopt_states("upload", 0).await?;
        self.keep_void_blobs().await?;
        self.skip_forgotten_numbers(&buckets).await?;
        outside.ask_for_checkpoint().await?;
        outside.write(CatalogRequest::HoldPieces { hold: self.options.lacks_servers }).await?;
        outside.write(CatalogRequest::NoteReading { servers: self.options.read.iter().cloned().collect() }).await?;
        // Unknown blobs of registered runs are removed. What a lost catalog has not read must stay for good.
        for uploader in runs.into_iter().filter(|_| !(self.is_lost && self.options.lacks_servers)) {
            outside.write(CatalogRequest::Register { uploader }).await?;
        }
        outside.write(CatalogRequest::Renew { id }).await.map(drop)
    }

    /// Keeps the catalog as it is, and gives it this id, which no catalog has had. What it lacks is given up: the blobs are
    /// removed, and its own state replaces the later entries of the log. It does learn where its blobs are now.
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn accept(self, id: CatalogId) -> Result<(), RecoveryError> {
        let (outside, choices) = (self.outside, Choices::default());
        let (buckets, mut keys) = (self.buckets(choices).await?, outside.groups("key"));
        let settings =
            self.log.revisions_of_buckets().into_iter().map(|(subject, revision)| Change { subject, revision });
        let of_access = self.log.keys.values().chain(self.log.identities.values());
        outside.adopt(settings.chain(of_access.map(|(entry, _)| entry.change.clone())).collect(), 1).await?;
        while let plans @ [_, ..] = &*self.next_plans(&mut keys, &buckets, choices, Pass::Writing)? {
            let logged = plans.iter().flat_map(|plan| plan.logged.clone());
            outside
                .adopt(logged.filter(|change| !matches!(change.subject, Subject::Removal { .. })).collect(), 1)
                .await?;
        }
        self.correct_holders().await?;
        outside.adopt_states("upload", 1).await?;
        outside.adopt_states("sharing", 1).await?;
        self.keep_void_blobs().await?;
        outside.ask_for_checkpoint().await?;
        outside.write(CatalogRequest::NoteReading { servers: Vec::new() }).await?;
        outside.write(CatalogRequest::HoldPieces { hold: false }).await?;
        for &uploader in &self.options.runs {
            outside.write(CatalogRequest::Register { uploader }).await?;
        }
        outside.write(CatalogRequest::Renew { id }).await.map(drop)
    }

    /// Keeps what the log says about void blobs for its next checkpoint. Forgets the leases of runs: this catalog has not seen
    /// all that they have done since, and must not settle them.
    async fn keep_void_blobs(&self) -> Result<(), RecoveryError> {
        let void = self.log.void.iter().map(|(&ids, &revision)| Change { subject: Subject::Void(ids), revision });
        self.outside.adopt(void.collect(), 0).await?;
        let read = RunRequest::Renew { by: Incarnation::new(0), ids: None };
        if let CatalogAnswer::Upkeep(UpkeepAnswer::Runs(leases)) = self.outside.0.ask(read.into()).await? {
            for lease in leases {
                self.outside.0.ask(RunRequest::Forget(lease).into()).await?;
            }
        }
        Ok(())
    }

    /// The log may have forgotten removals from an old bucket with versioning, and clients may still have their ids. But while
    /// data servers are missing, a number that the catalog has not given must show that they have more.
    async fn skip_forgotten_numbers(&self, buckets: &Buckets) -> Result<(), RecoveryError> {
        let (end, records) = (self.end(), buckets.values().filter_map(|plan| Some(&plan.wanted.as_ref()?.record)));
        let since =
            |record: &BucketRecord| record.versioning.map(|set| set.since.max(record.created.unwrap_or(set.since)));
        let is_old = |record: &&BucketRecord| since(record).is_some_and(|since| since + changes::KEPT_FOR <= end);
        for record in records.filter(is_old).filter(|_| self.is_lost && !self.options.lacks_servers) {
            let skip = RunRequest::SkipNumbers { bucket: record.bucket.clone(), last: above_all(end) };
            self.outside.0.ask(skip.into()).await?;
        }
        Ok(())
    }

    async fn buckets(&self, choices: Choices) -> Result<Buckets, RecoveryError> {
        let records = self.outside.fetch(query::bucket_records(None)).await?;
        let mut present = Vec::with_capacity(records.len());
        for record in records {
            present.extend(self.outside.fetch(query::bucket_configuration(record.bucket)).await?);
        }
        Ok(self.plan_buckets(present, choices))
    }

    /// The first pass. It also finds out which of the unknown buckets have kept no old versions.
    async fn compare(
        &self,
        buckets: &mut Buckets,
        choices: Choices,
        mut work: impl AsyncFnMut(&[KeyPlan]) -> Result<(), RecoveryError>,
    ) -> Result<(), RecoveryError> {
        let (mut keys, mut with_old) = (self.outside.groups("key"), BTreeSet::new());
        while let plans @ [_, ..] = &*self.next_plans(&mut keys, buckets, choices, Pass::Comparing)? {
            with_old.extend(plans.iter().filter(|plan| plan.versions > 1).map(|plan| plan.path.bucket.clone()));
            work(plans).await?;
        }
        for (name, plan) in buckets.iter_mut().filter(|_| choices.least_retention.is_none()) {
            if let Some(wanted) = plan.wanted.as_mut().filter(|wanted| wanted.record.versioning.is_none())
                && plan.certainty == Certainty::Unknown
                && !with_old.contains(name)
            {
                wanted.record.retention = Retention::Old(0);
            }
        }
        Ok(())
    }

    /// The plans for the next keys, of about a page of blobs. None at the end.
    fn next_plans(
        &self,
        keys: &mut Groups<'_>,
        buckets: &Buckets,
        choices: Choices,
        pass: Pass,
    ) -> Result<Vec<KeyPlan>, RecoveryError> {
        let (mut plans, mut blobs, unknown) = (Vec::new(), 0, BucketPlan::default());
        while blobs.max(plans.len()) < PAGE
            && let Some((path, lines)) = keys.next()?
        {
            let path = path_of(&path).ok_or_else(garbled)?;
            let bucket = buckets.get(&path.bucket).unwrap_or(&unknown);
            let findings = Findings::of_lines(path, &lines, bucket).ok_or_else(garbled)?;
            blobs += findings.count();
            let mut plan = self.plan_key(&findings, bucket, choices);
            self.set_parts_aside(&findings, &mut plan, pass)?;
            plans.push(plan);
        }
        self.outside.0.report(Event::Progress { pass, blobs });
        Ok(plans)
    }

    fn report(&self, plan: &KeyPlan) {
        let (path, report) = (&plan.path, |event| self.outside.0.report(event));
        if is_log(path) {
            return;
        }
        plan.removed.iter().for_each(|&(version, _)| report(Event::Removed { path, version }));
        plan.renumbered.iter().for_each(|&(from, to)| report(Event::Renumbered { path, from, to }));
        plan.restored.iter().for_each(|(held, is_guessed)| report(Event::Restored { held, is_guessed: *is_guessed }));
        plan.changed.iter().for_each(|(from, to)| report(Event::Changed { path, from, to }));
        plan.without_copy.iter().for_each(|&version| report(Event::WithoutCopy { path, version }));
        plan.left_out.iter().for_each(|blob| report(Event::LeftOut(*blob)));
    }

    fn report_buckets(&self, buckets: &Buckets) {
        for (name, plan) in buckets.iter().filter(|(name, _)| !name.is_hidden()) {
            if plan.present != plan.wanted {
                self.outside.0.report(Event::Bucket { from: plan.present.as_ref(), to: plan.wanted.as_ref() });
            }
            if plan.certainty == Certainty::Unknown {
                self.outside.0.report(Event::SettingsUnknown(name));
            }
        }
    }

    /// The requests that give the catalog its access keys. Reports each key that they change.
    async fn changes_of_keys(&self) -> Result<Vec<KeyRequest>, RecoveryError> {
        let present = self.outside.keys().await?;
        let (wanted, mut requests) = (self.plan_keys(&present), Vec::new());
        for id in present.keys().chain(wanted.keys()).collect::<BTreeSet<_>>() {
            match (present.get(id), wanted.get(id)) {
                (Some(old), Some(new)) if old.is_equivalent(new) && old.is_enabled == new.is_enabled => continue,
                (Some(old), Some(new)) if old.is_equivalent(new) => {
                    requests.push(KeyRequest::Enable { id: id.clone(), is_enabled: new.is_enabled });
                }
                (old, new) => {
                    requests.extend(old.map(|_| KeyRequest::Remove { id: id.clone() }));
                    requests.extend(new.cloned().map(KeyRequest::Add));
                }
            }
            self.outside.0.report(Event::Key(id));
        }
        Ok(requests)
    }

    /// A log that is silent about the bucket `objects` says that it keeps no old versions. So it must get a retention that only
    /// the operator, a backup or the blobs have told.
    fn unlogged_retention(&self, buckets: &Buckets) -> Option<Change> {
        let bucket = Bucket::objects();
        let plan =
            buckets.get(&bucket).filter(|plan| plan.certainty != Certainty::Logged && !self.options.lacks_servers)?;
        let subject = Subject::BucketField { bucket, field: BucketField::Retention };
        plan.wanted.as_ref()?.record.retention.keeps(1).then_some(Change { subject, revision: changes::MIGRATED })
    }

    /// The subjects about buckets and keys that the next checkpoint must have. A key that could not be read is not deleted.
    async fn logged_settings(&self) -> Result<Vec<Change>, RecoveryError> {
        let present = self.outside.keys().await?;
        let keys = self.log.keys.iter().filter(|(id, (entry, _))| entry.fact == Fact::Gone || present.contains_key(id));
        let mut revisions = self.log.revisions_of_buckets();
        revisions.extend(keys.map(|(_, (entry, _))| (entry.change.subject.clone(), entry.change.revision)));
        for (bucket, deletions) in &self.log.deletions {
            for &(created, deleted) in deletions {
                revisions.insert(Subject::Deletion { bucket: bucket.clone(), created }, deleted.as_millis());
            }
        }
        Ok(revisions.into_iter().map(|(subject, revision)| Change { subject, revision }).collect())
    }
}

async fn each<'p, F: Future<Output = Result<(), RecoveryError>>>(
    plans: &'p [KeyPlan],
    work: impl Fn(&'p KeyPlan) -> F,
) -> Result<(), RecoveryError> {
    for some in plans.chunks(AT_A_TIME) {
        try_join_all(some.iter().map(&work)).await?;
    }
    Ok(())
}

impl Outside<'_> {
    async fn keys(self) -> Result<BTreeMap<KeyId, AccessKey>, RecoveryError> {
        Ok(self.fetch(query::access_keys(None)).await?.into_iter().map(|key| (key.id.clone(), key)).collect())
    }

    /// Writes missing labels before clients see their versions, so that the next recovery comes to the same result.
    async fn label(self, plans: &[KeyPlan]) {
        let mut by_server: BTreeMap<ServerAddress, Vec<CommittedBlob>> = BTreeMap::new();
        for Found { record, holders } in plans.iter().flat_map(|plan| &plan.unlabelled) {
            for holder in holders.iter().map(Holder::of) {
                let label = CommittedBlob { blob: holder.stored_id(record.blob), ..record.label() };
                by_server.entry(holder.server).or_default().push(label);
            }
        }
        for (server, labels) in by_server {
            for some in labels.chunks(MAX_BLOBS_AT_A_TIME) {
                self.0.label(server.clone(), some.to_vec()).await;
            }
        }
    }

    /// Gives the catalog these subjects, with revisions that are higher by `later`.
    async fn adopt(self, mut changes: Vec<Change>, later: u64) -> Result<(), RecoveryError> {
        changes.iter_mut().for_each(|change| change.revision += later);
        for some in changes.chunks(PAGE) {
            self.0.ask(CatalogRequest::Changes(ChangeRequest::Adopt(some.to_vec()))).await?;
        }
        Ok(())
    }

    /// Most adopted subjects are not marked, so a checkpoint must store them.
    async fn ask_for_checkpoint(self) -> Result<(), RecoveryError> {
        self.adopt(alloc::vec![Change { subject: Subject::All, revision: changes::MIGRATED }], 0).await
    }

    /// Like [`adopt`](Self::adopt), for all subjects that are kept under this word.
    async fn adopt_states(self, word: &str, later: u64) -> Result<(), RecoveryError> {
        let mut states = self.groups(word);
        while let entries @ [_, ..] = &*states.next_states()? {
            self.adopt(entries.iter().map(|entry| entry.change.clone()).collect(), later).await?;
        }
        Ok(())
    }

    async fn set_bucket(self, name: &Bucket, plan: &BucketPlan) -> Result<(), RecoveryError> {
        if plan.present == plan.wanted {
            return Ok(());
        }
        let bucket = || name.clone();
        // If it is not empty, it stays, and counts as the later bucket of its name.
        while plan.is_deleted()
            && self.write(CatalogRequest::DeleteBucket { bucket: bucket() }).await? == CatalogAnswer::BucketShrunk
        {
        }
        let Some(BucketSettings { record, values, .. }) = &plan.wanted else { return Ok(()) };
        self.write(CatalogRequest::RestoreBucket { bucket: bucket(), created: record.created }).await?;
        let Some(present) = self.fetch(query::bucket_configuration(bucket())).await? else { return Ok(()) };
        // This may change the retention for a moment. The next attempt would believe that, unless the log has a later one.
        if let Some(versioning) = record.versioning.filter(|_| record.versioning != present.record.versioning) {
            self.write(CatalogRequest::RestoreVersioning { bucket: bucket(), versioning }).await?;
            self.write(CatalogRequest::SetVersioning { bucket: bucket(), versioning: versioning.mode }).await?;
        }
        self.write(CatalogRequest::SetRetention { bucket: bucket(), retention: record.retention }).await?;
        for setting in present.values.keys().chain(values.keys()).collect::<BTreeSet<_>>() {
            let value = values.get(setting).cloned();
            if present.values.get(setting) != value.as_ref() {
                self.write(CatalogRequest::SetBucketSetting { bucket: bucket(), name: setting.clone(), value }).await?;
            }
        }
        Ok(())
    }

    async fn remove(self, plan: &KeyPlan) -> Result<(), RecoveryError> {
        let path = || plan.path.clone();
        self.recover_history(plan.history.first.clone()).await?;
        for &(version, is_logged) in &plan.removed {
            let removed = self.write(CatalogRequest::RemoveVersion { path: path(), version }).await?;
            if removed == CatalogAnswer::Locked && is_logged {
                self.change_lock(&plan.path, version, LockChange::LegalHold(false)).await?;
                self.write(CatalogRequest::Lock(LockRequest::Remove { path: path(), version })).await?;
            }
        }
        for &(version, number) in &plan.renumbered {
            self.write(CatalogRequest::Renumber { path: path(), version, number }).await?;
        }
        Ok(())
    }

    /// Puts versions into the catalog. One that it does not take would be deleted as soon as it is no longer stale.
    pub(super) async fn restore(self, versions: &[HeldBlob]) -> Result<(), RecoveryError> {
        let refused = self.try_to_restore(versions).await?;
        if refused.is_empty() {
            return Ok(());
        }
        self.forget_garbage(refused.iter().map(|held| held.record.blob)).await?;
        match self.try_to_restore(&refused).await?.pop() {
            Some(HeldBlob { path, record, .. }) => Err(RecoveryError::Refused { path, version: record.version }),
            None => Ok(()),
        }
    }

    /// Before the catalog was known to be stale, it may have taken these blobs for those of failed uploads.
    pub(super) async fn forget_garbage(self, blobs: impl IntoIterator<Item = BlobId>) -> Result<(), RecoveryError> {
        for blob in blobs {
            let garbage =
                self.fetch(query::garbage(blob.before(), 1)).await?.into_iter().filter(|garbage| garbage.blob == blob);
            for server in garbage.flat_map(|garbage| garbage.holders) {
                self.write(CatalogRequest::NoteRemoved { server, blobs: alloc::vec![blob] }).await?;
            }
        }
        let forget = CatalogRequest::ForgetGarbage { garbage_age: Duration::ZERO, limit: PAGE };
        while self.write(forget.clone()).await? != CatalogAnswer::Forgotten(0) {}
        Ok(())
    }

    /// Returns the versions that the catalog neither has now, nor knows to be removed.
    async fn try_to_restore(self, versions: &[HeldBlob]) -> Result<Vec<HeldBlob>, RecoveryError> {
        self.write(CatalogRequest::Restore { versions: versions.to_vec() }).await?;
        let outcomes = self.fetch(query::settle(versions.iter().map(|held| held.record.blob).collect())).await?;
        let refused = versions
            .iter()
            .zip(outcomes)
            .filter(|(_, (_, outcome))| matches!(outcome, BlobOutcome::Condemned | BlobOutcome::Forgotten));
        Ok(refused.map(|(held, _)| held.clone()).collect())
    }

    async fn update(self, plan: &KeyPlan) -> Result<(), RecoveryError> {
        for (from, to) in &plan.changed {
            let (State::Object(old), State::Object(new)) = (&from.state, &to.state) else { continue };
            self.set_properties(&plan.path, to.version, old.metadata.properties(), new.metadata.properties()).await?;
        }
        for (version, properties) in &plan.markers {
            for change in origins::restore_marker(&plan.path, *version, properties) {
                self.write(change).await?;
            }
        }
        for (version, mark) in &plan.corrected_marks {
            // Unlike our other writes, this one is marked for the log. So it is stored with the bucket's settings, whose new
            // revision would keep the next recovery from making the same correction.
            let mark = Some(mark.as_str().into());
            self.fetch(query::change_property(plan.path.clone(), *version, Properties::VERSIONING, mark)).await?;
        }
        match plan.last {
            Some((version, blob)) => self.use_up(&plan.path, version, blob).await,
            None => Ok(()),
        }
    }

    async fn set_properties(
        self,
        path: &ObjectPath,
        version: Version,
        old: &Properties,
        new: &Properties,
    ) -> Result<(), RecoveryError> {
        let mut names = [ACL, TAGGING];
        // What shrinks comes first, because the other one may need the room.
        names.sort_by_key(|name| new.get(name).map(str::len) > old.get(name).map(str::len));
        // A change back to the first value leaves a mark, too.
        let is_retagged = tagging::is_marked(new) && !tagging::is_marked(old);
        for name in names.into_iter().filter(|name| old.get(name) != new.get(name) || (*name == TAGGING && is_retagged))
        {
            let value = new.get(name).map(String::from);
            self.write(CatalogRequest::ChangeProperty { path: path.clone(), version, name, value }).await?;
        }
        let has_other_retention = old.get(Properties::RETENTION) != new.get(Properties::RETENTION);
        let (old, new) = (Lock::of(old), Lock::of(new));
        if has_other_retention {
            self.change_lock(path, version, LockChange::Retention(new.retention)).await?;
        }
        if let Some(holds) = new.legal_hold.filter(|_| old.legal_hold != new.legal_hold) {
            self.change_lock(path, version, LockChange::LegalHold(holds)).await?;
        }
        Ok(())
    }

    /// The client that made the change had the right to. A retention in compliance mode still cannot be weakened.
    async fn change_lock(self, path: &ObjectPath, version: Version, change: LockChange) -> Result<(), RecoveryError> {
        let change = LockRequest::Change { path: path.clone(), version, change, bypasses: true };
        self.write(CatalogRequest::Lock(change)).await.map(drop)
    }

    /// Lets the catalog remember the number of a removed version: a client may still have it as an id.
    async fn use_up(self, path: &ObjectPath, version: Version, blob: BlobId) -> Result<(), RecoveryError> {
        let record = VersionRecord { version, blob, state: State::Tombstone, written: WallTime::EPOCH };
        let held = HeldBlob { path: path.clone(), record, holders: Vec::new(), retired: Vec::new() };
        self.write(CatalogRequest::Restore { versions: alloc::vec![held] }).await?;
        self.write(CatalogRequest::RemoveVersion { path: path.clone(), version }).await.map(drop)
    }
}
