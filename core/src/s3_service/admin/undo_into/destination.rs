//! The destination of a restore must be private, and empty except for what an earlier attempt has restored.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::{Outcome, Restore, Step};
use crate::catalog::history::{ContentsPage, PastKey};
use crate::catalog::listing::{ListQuery, MAX_PAGE};
use crate::catalog::{BucketSettings, Stored, VersionRecord, Versioning, outbox, query};
use crate::object::event::Source;
use crate::object::s3_properties::{TAGGING, verbatim};
use crate::object::{Bucket, Key, Properties, Retention};
use crate::redundancy::erasure::{Redundancy, Settings};
use crate::s3::access::{BucketGuard, denied};
use crate::s3::acl::{Acl, User};
use crate::s3::call::{BucketOperation, BucketSetting, Call, SettingAction};
use crate::s3_service::admin::Failure;
use crate::s3_service::cause::cause_of;
use crate::s3_service::{Service, is_reserved};

impl Restore<'_> {
    /// Checks that the destination is suitable, or that the client may create it. Returns whether it exists.
    pub(super) async fn check_destination(&self) -> Result<bool, Failure> {
        let admin = self.admin;
        if self.into == self.source.id.bucket {
            return Err(self.unsuitable("is the source"));
        }
        if is_reserved(&self.into) {
            return Err(self.unsuitable("is internal"));
        }
        if self.into == Bucket::objects() {
            return Err(self.unsuitable("may be readable through the HTTP API"));
        }
        let settings = admin.service.query(query::bucket_configuration(self.into.clone())).await?;
        if let Some(settings) = &settings {
            self.check_settings(settings)?;
        } else {
            admin.service.refuse_view(admin.client(), &self.into).await?;
            admin.service.decide_creation(admin.request, admin.client(), &self.into).map_err(denied)?;
        }
        if self.has_all_versions && !settings.as_ref().is_some_and(keeps_all_versions) {
            if settings.as_ref().is_some_and(|settings| settings.record.rules().mode().is_some()) {
                return Err(self.unsuitable("does not keep all old versions"));
            }
            let call = BucketOperation::Setting { setting: BucketSetting::Versioning, action: SettingAction::Put };
            self.require(&Call::Bucket { bucket: self.into.clone(), call }, None)?;
        }
        Ok(settings.is_some())
    }

    /// Refuses settings that would reveal or delete the restored objects, or that a restore would not comply with.
    fn check_settings(&self, settings: &BucketSettings) -> Result<(), Failure> {
        let refused = [
            (BucketSetting::Policy.name(), "has a bucket policy"),
            (BucketSetting::Lifecycle.name(), "has lifecycle rules"),
            (BucketSetting::Encryption.name(), "has default encryption, but restored objects keep their own"),
            (outbox::SETTING, "has event rules"),
            (outbox::REPLICAS, "is replicated"),
        ];
        if let Some((_, why)) = refused.iter().find(|(name, _)| settings.get(name).is_some()) {
            return Err(self.unsuitable(why));
        }
        if BucketGuard::from_settings(settings).acl().is_some_and(|acl| *acl != Acl::private(User::BucketOwner)) {
            return Err(self.unsuitable("has an ACL that is not private"));
        }
        Ok(())
    }

    /// Refuses a destination that has objects which the restore would not write. It checks only this page's range of object
    /// keys, and all pages together cover the whole destination.
    pub(super) async fn refuse_other_keys(&self, after: Option<&Key>, page: &ContentsPage) -> Result<(), Failure> {
        let list = ListQuery {
            bucket: self.into.clone(),
            prefix: String::new(),
            delimiter: None,
            after: after.map(|after| after.as_str().into()),
            limit: page.keys.len() + 1,
        };
        let listed = self.admin.service.query(query::list(list)).await?.unwrap_or_default();
        let keys = listed.page.objects.iter().map(|object| &object.key);
        let mut in_range = keys.filter(|key| page.next.as_ref().is_none_or(|last| *key <= last));
        let other = in_range.find(|key| page.keys.binary_search_by(|past| past.key.cmp(key)).is_err());
        other.map_or(Ok(()), |key| Err(self.not_empty(key)))
    }

    /// Compares the versions to restore with those in the destination, to find what an earlier attempt has left to do.
    pub(super) async fn compare(&self, mut past: PastKey) -> Result<Step, Failure> {
        let existing = self.existing_versions(&past.key).await?;
        let copies: Vec<_> = existing.iter().rev().filter_map(VersionRecord::stored).collect();
        let originals = past.versions.iter().filter_map(VersionRecord::stored);
        let matching = copies.iter().zip(originals).take_while(|(copy, original)| is_copy(copy, original)).count();
        let latest = existing.first().cloned();
        let is_deleted = latest.as_ref().is_some_and(|latest| latest.stored().is_none());
        let has_all = matching == past.versions.len();
        if matching < copies.len() || (has_all && is_deleted && !past.is_deleted) {
            return Err(self.not_empty(&past.key));
        }
        past.versions.drain(..matching);
        let outcome = if has_all && is_deleted == past.is_deleted { Outcome::Present } else { Outcome::Restore };
        Ok(Step { missing: past, latest, outcome })
    }

    /// All versions of this object key in the destination, latest first.
    async fn existing_versions(&self, key: &Key) -> Result<Vec<VersionRecord>, Failure> {
        let mut all: Vec<VersionRecord> = Vec::new();
        loop {
            let before = all.last().map(|oldest| oldest.version);
            let more = self.admin.service.query(query::versions(self.destination_of(key), before, MAX_PAGE)).await?;
            if more.is_empty() {
                return Ok(all);
            }
            all.extend(more);
        }
    }

    /// Creates the destination and enables its versioning, as far as necessary.
    pub(super) async fn prepare_destination(&self, exists: bool) -> Result<(), Failure> {
        let steps = self.admin.service.in_steps();
        let began_in = steps.catalog_generation();
        if !exists {
            let is_new = steps.query(query::create_bucket(self.into.clone())).await?;
            if is_new {
                self.pass_redundancy_on(&steps).await?;
            }
            steps.open_first_window(&self.into, is_new, steps.config.default_undo).await?;
        }
        if self.has_all_versions && !keeps_all_versions(&*steps.fresh_settings(&self.into).await?) {
            steps.set_versioning(&self.into, Versioning::Enabled).await?;
        }
        Ok(self.admin.service.after_steps(began_in, Ok(())).await?)
    }

    /// Gives a new destination the source's redundancy, if the store's is weaker. An attacker may have lowered that.
    async fn pass_redundancy_on(&self, steps: &Service) -> Result<(), Failure> {
        let read = |settings: &BucketSettings, name| settings.get(name)?.parse::<Redundancy>().ok();
        // While a weaker setting waits for the undo window to pass, the hold has the redundancy that the source still keeps.
        let of_source =
            self.source.window.hold.map_or_else(|| read(&self.source.settings, Settings::OF_BUCKET), |hold| hold.keeps);
        // The store's own setting is kept among those of the bucket `objects`.
        let of_store = read(&*steps.fresh_settings(&Bucket::objects()).await?, Settings::OF_CLUSTER);
        if let Some((of_source, of_store)) = of_source.zip(of_store)
            && of_source.survives() > of_store.survives()
        {
            steps.set_setting_named(&self.into, Settings::OF_BUCKET, Some(&of_source.to_string())).await?;
        }
        Ok(())
    }

    /// The service that writes these steps. It checks the settings again, because they can change during a restore.
    pub(super) async fn writer(&self, steps: &[Step]) -> Result<Service, Failure> {
        let admin = self.admin;
        let settings = admin.service.fresh_settings(&self.into).await?;
        self.check_settings(&settings)?;
        let writer = admin.service.writing_to(settings);
        let bytes = steps.iter().map(Step::bytes).fold(0, u64::saturating_add);
        if bytes > 0 {
            writer.check_quota(&self.into, Some(bytes)).await?;
        }
        // The copy of an object in parts refers to the source's parts. Recording that makes those parts follow the destination's
        // redundancy if it is the stronger one.
        if steps.iter().flat_map(Step::versions).any(|record| record.property(Properties::PIECES).is_some()) {
            writer.note_lenders(&self.into, &self.source.settings).await?;
        }
        Ok(writer.caused_by(cause_of(admin.request, Some(admin.login), Source::Copy)))
    }

    fn unsuitable(&self, why: &str) -> Failure {
        let message = format!("Cannot restore into the bucket {}: it {why}. Choose a new bucket name.", self.into);
        Failure::named("UnsuitableDestination", 409, message)
    }

    fn not_empty(&self, key: &Key) -> Failure {
        let message = format!(
            "The bucket {} is not empty: its object {:?} is not from this restore. Choose a new bucket name. To continue \
             an interrupted restore, give the same time, prefix and options.",
            self.into,
            key.as_str()
        );
        Failure::named("BucketNotEmpty", 409, message)
    }
}

fn keeps_all_versions(settings: &BucketSettings) -> bool {
    let rules = settings.record.rules();
    rules.mode() == Some(Versioning::Enabled) && rules.retention == Retention::Unlimited
}

fn is_copy(copy: &Stored, original: &Stored) -> bool {
    let ours = copy.metadata.properties();
    let theirs = original.metadata.properties();
    copy.checksum == original.checksum
        && copy.size_bytes == original.size_bytes
        && copy.content_type == original.content_type
        && copy.metadata.iter().eq(original.metadata.iter())
        && ours.headers().eq(theirs.headers())
        && verbatim(ours).eq(verbatim(theirs))
        && [TAGGING, Properties::ENCRYPTION].iter().all(|name| ours.get(name) == theirs.get(name))
}
