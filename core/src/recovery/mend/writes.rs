//! Turns the plans for buckets and object keys into requests to the catalog and the data servers.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::time::WallTime;
use crate::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, GarbageAnswer, GarbageRequest, RecoveryRequest, Request, VersionRequest,
};
use crate::catalog::{
    BlobOutcome, BucketSettings, Found, HeldBlob, Lock, LockChange, LockRequest, State, VersionRecord, Versioning,
    origins, query, tagging,
};
use crate::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::object::{BlobId, Bucket, ObjectPath, Properties, Version};
use crate::recovery::buckets::BucketPlan;
use crate::recovery::key::{KeyPlan, Removal, Renumbering, ReservedNumber, Update};
use crate::recovery::{Io, PAGE, RecoveryError};
use crate::redundancy::erasure::Holder;
use crate::s3::kept::{ACL, TAGGING};

impl Io<'_> {
    /// Writes missing labels before clients see their versions, so that the next recovery comes to the same result.
    pub(super) async fn write_missing_labels(self, plans: &[KeyPlan]) {
        let mut by_server: BTreeMap<ServerAddress, Vec<CommittedBlob>> = BTreeMap::new();
        for Found { record, holders } in plans.iter().flat_map(|plan| &plan.unlabelled) {
            for holder in holders.iter().map(Holder::from_entry) {
                // A data server stores a shard under an ID of its own, which differs from that of the blob.
                let label = CommittedBlob { blob: holder.stored_id(record.blob), ..record.label() };
                by_server.entry(holder.server).or_default().push(label);
            }
        }
        for (server, labels) in by_server {
            for chunk in labels.chunks(MAX_BLOBS_AT_A_TIME) {
                self.driver.label(server.clone(), chunk.to_vec()).await;
            }
        }
    }

    pub(super) async fn set_bucket(self, name: &Bucket, plan: &BucketPlan) -> Result<(), RecoveryError> {
        if plan.present == plan.wanted {
            return Ok(());
        }
        let bucket = || name.clone();
        if plan.is_deleted() {
            // A bucket with many tombstones is deleted in steps. One with objects stays, as the later bucket of its name.
            while self.write(Request::Bucket(BucketRequest::Delete { bucket: bucket() })).await?
                == Answer::Bucket(BucketAnswer::Shrunk)
            {}
        }
        let Some(BucketSettings { record, values, .. }) = &plan.wanted else { return Ok(()) };
        self.write(Request::Recovery(RecoveryRequest::RestoreBucket { bucket: bucket(), created: record.created }))
            .await?;
        let Some(present) = self.fetch(query::bucket_configuration(bucket())).await? else { return Ok(()) };
        // This may change the retention for a moment. The next attempt would believe that, unless the log has a later one.
        if let Some(versioning) = record.versioning
            && present.record.versioning != Some(versioning)
        {
            self.write(Request::Recovery(RecoveryRequest::RestoreVersioning { bucket: bucket(), versioning })).await?;
            self.write(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: versioning.mode }))
                .await?;
        }
        self.write(Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention: record.retention }))
            .await?;
        for setting in present.values.keys().chain(values.keys()).collect::<BTreeSet<_>>() {
            let value = values.get(setting).cloned();
            if present.values.get(setting) != value.as_ref() {
                self.write(Request::Bucket(BucketRequest::SetSetting {
                    bucket: bucket(),
                    name: setting.clone(),
                    value,
                }))
                .await?;
            }
        }
        Ok(())
    }

    /// The part of a plan that the first pass carries out.
    pub(super) async fn remove_and_renumber(self, plan: &KeyPlan) -> Result<(), RecoveryError> {
        let path = || plan.path.clone();
        self.recover_history(plan.history.before_removing.clone()).await?;
        for &Removal { version, overrides_lock } in &plan.removed {
            let answer = self.write(Request::Version(VersionRequest::Remove { path: path(), version })).await?;
            if answer == Answer::Locked && overrides_lock {
                self.change_lock(&plan.path, version, LockChange::LegalHold(false)).await?;
                self.write(Request::Lock(LockRequest::Remove { path: path(), version })).await?;
            }
        }
        for &Renumbering { from, to } in &plan.renumbered {
            self.write(Request::Recovery(RecoveryRequest::Renumber { path: path(), version: from, number: to }))
                .await?;
        }
        Ok(())
    }

    /// Puts versions into the catalog. A refusal is an error, because the blob would be deleted as soon as the catalog is no
    /// longer stale.
    pub(in crate::recovery) async fn restore(self, versions: &[HeldBlob]) -> Result<(), RecoveryError> {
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

    /// Makes the catalog forget that these blobs are garbage, so that it accepts them as versions. Before it was known to be stale,
    /// it may have taken them for those of failed uploads.
    pub(in crate::recovery) async fn forget_garbage(
        self,
        blobs: impl IntoIterator<Item = BlobId>,
    ) -> Result<(), RecoveryError> {
        // The catalog forgets garbage only after all holders have removed it, so we claim that they have.
        for blob in blobs {
            let next = self.fetch(query::garbage(blob.before(), 1)).await?;
            for server in next.into_iter().filter(|garbage| garbage.blob == blob).flat_map(|garbage| garbage.holders) {
                self.write(Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: alloc::vec![blob] })).await?;
            }
        }
        let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: PAGE });
        while self.write(forget.clone()).await? != Answer::Garbage(GarbageAnswer::Forgotten(0)) {}
        Ok(())
    }

    /// Returns the versions that the catalog neither has now, nor knows to be removed.
    async fn try_to_restore(self, versions: &[HeldBlob]) -> Result<Vec<HeldBlob>, RecoveryError> {
        self.write(Request::Recovery(RecoveryRequest::RestoreVersions { versions: versions.to_vec() })).await?;
        // This asks what has become of each blob. One that the catalog has not accepted becomes garbage, and is answered as
        // `Condemned` or `Forgotten`.
        let outcomes = self.fetch(query::settle(versions.iter().map(|held| held.record.blob).collect())).await?;
        let refused = versions
            .iter()
            .zip(outcomes)
            .filter(|(_, (_, outcome))| matches!(outcome, BlobOutcome::Condemned | BlobOutcome::Forgotten));
        Ok(refused.map(|(held, _)| held.clone()).collect())
    }

    /// The part of a plan that the second pass carries out after it has restored the missing versions.
    pub(super) async fn update_versions(self, plan: &KeyPlan) -> Result<(), RecoveryError> {
        for Update { from, to } in &plan.changed {
            let Some(old) = from.stored() else { continue };
            let Some(new) = to.stored() else { continue };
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
        if let Some(reserved) = plan.reserved_number {
            self.reserve_number(&plan.path, reserved).await?;
        }
        Ok(())
    }

    /// Changes the ACL, the tags, the ID and the lock of a version from `old` to `new`.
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
        // The catalog records that the tags were changed, even if they were changed back to their first value.
        let is_retagged = tagging::is_marked(new) && !tagging::is_marked(old);
        for name in names {
            if old.get(name) != new.get(name) || (name == TAGGING && is_retagged) {
                let value = new.get(name).map(String::from);
                self.write(Request::Version(VersionRequest::ChangeProperty {
                    path: path.clone(),
                    version,
                    name,
                    value,
                }))
                .await?;
            }
        }
        // An undo or an earlier recovery has given an ID to what is still the version `null` in this catalog.
        if new.versioning() == Some(Versioning::Enabled) && old.versioning() != new.versioning() {
            let value = Some(Versioning::Enabled.as_str().into());
            let give_id =
                VersionRequest::ChangeProperty { path: path.clone(), version, name: Properties::VERSIONING, value };
            self.write(Request::Version(give_id)).await?;
        }
        let new_lock = Lock::from_properties(new);
        if old.get(Properties::RETENTION) != new.get(Properties::RETENTION) {
            self.change_lock(path, version, LockChange::Retention(new_lock.retention)).await?;
        }
        if let Some(is_on) = new_lock.legal_hold
            && Lock::from_properties(old).legal_hold != Some(is_on)
        {
            self.change_lock(path, version, LockChange::LegalHold(is_on)).await?;
        }
        Ok(())
    }

    /// Bypasses governance mode, because the client that made the change had permission for it. A retention in compliance mode
    /// still cannot be weakened.
    async fn change_lock(self, path: &ObjectPath, version: Version, change: LockChange) -> Result<(), RecoveryError> {
        let change = LockRequest::Change { path: path.clone(), version, change, bypasses: true };
        self.write(Request::Lock(change)).await?;
        Ok(())
    }

    /// Gives an accepted catalog the number that was skipped for a write which it has. Its entries then differ from the late ones
    /// of the catalog that was lost, [which lack this number](crate::recovery::abandoned::AbandonedWrites::note_undo).
    pub(super) async fn reserve_skipped_number(self, plan: &KeyPlan) -> Result<(), RecoveryError> {
        let Some(reserved) = plan.accepted_skips.reserved_number else { return Ok(()) };
        self.reserve_number(&plan.path, reserved).await
    }

    /// Enters a version and removes it again. The catalog then remembers its number, and does not use it for a later write.
    async fn reserve_number(self, path: &ObjectPath, reserved: ReservedNumber) -> Result<(), RecoveryError> {
        let ReservedNumber { version, blob } = reserved;
        let record = VersionRecord { version, blob, state: State::Tombstone, written: WallTime::EPOCH };
        let held = HeldBlob { path: path.clone(), record, holders: Vec::new(), retired: Vec::new() };
        self.write(Request::Recovery(RecoveryRequest::RestoreVersions { versions: alloc::vec![held] })).await?;
        self.write(Request::Version(VersionRequest::Remove { path: path.clone(), version })).await?;
        Ok(())
    }
}
