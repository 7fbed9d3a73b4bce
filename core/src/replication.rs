//! Copies a bucket from one S3 store to another, with its versions. Both `lode import` and replication to a second site use it.
//!
//! This layer may use the layers up to `s3`.
//!
//! # Terms
//!
//! - The *source* is the bucket that is read, and the *target* is the bucket that is written. For an *import*, the target is in
//!   this store. For *replication*, the source is in this store, and the target is also called the *replica*.
//! - The *history* of an object key is the list of its versions and delete markers, oldest first.
//! - An *original* is a version at the source, and its *copy* is the same version at the target.
//! - The [*origin*](crate::object::origin) of a copy records which original it was made from. It is stored with the copy.
//! - A *local change* is a change that a client has made in this store to something that was imported.
//!
//! # How it works
//!
//! A [`Mirror`] stores no progress, so it can be stopped at any moment. [`Mirror::pass`] lists both buckets, and visits each key.
//! [`Mirror::key`] visits one key after events. A visit (`key.rs`) reads both histories, decides what to do (`plan.rs`), and copies
//! the missing versions (`transfer.rs`). [`import`] runs the passes of an import, and also copies [`settings`] and [`users`].
//! Its source can also be the [`volume`] of a stopped MinIO, which a server imports at its start for an [`adoption`].
//!
//! A mirror keeps these rules:
//!
//! 1. Versions are only appended, oldest first. If one fails, the later versions of its key wait. Replication skips a version that
//!    the target refuses.
//! 2. Neither a listing nor an error is enough to delete a copy. The source must answer 404 for that very version, in a bucket that
//!    exists.
//! 3. An import never changes a key that a client has written at the target. The target's commit checks that too. Nor does it
//!    change a key that a client has deleted, retagged or unlocked there.
//! 4. Replication weakens no lock, and removes a version only if its rules ask for that. The current object at the target is the
//!    same as at the source, unless that would destroy something newer.
//! 5. A replica loses only what its source is known to have deleted, or what the operator has confirmed.

mod absence;
mod admin;
pub mod adoption;
mod attributes;
mod content;
mod cross_check;
mod deployment;
mod expiry;
mod features;
mod headers;
pub mod import;
mod key;
mod ledger;
mod listing;
mod local_changes;
mod pass;
mod plan;
mod report;
pub mod settings;
mod transfer;
pub mod users;
pub mod volume;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

use self::deployment::Deployment;
use self::expiry::ExpiryForecast;
pub(crate) use self::features::Features;
pub(crate) use self::ledger::{KeyRecord, Ledger, Tombstone};
pub use self::pass::{Mode, Observer, Pass};
pub use self::report::{Difference, Kind, Tally};
use crate::catalog::outbox::LatestEvent;
use crate::catalog::replica::TargetOptions;
use crate::object::origin::{Site, Way};
use crate::s3::client::{At, Error, Listed, Remote};
use crate::s3::lifecycle::Lifecycle;

/// What a [`Mirror`] copies, and how.
#[derive(Debug, Clone)]
pub struct Rules {
    /// Whether this is an import or replication.
    pub way: Way,
    /// Identifies the source bucket in the origins of the copies.
    pub site: Site,
    /// If `site` is that of a MinIO's deployment, this is the site of its address. Copies have that one if their import did not
    /// know the deployment.
    pub address_site: Option<Site>,
    /// Whether copies may have recorded in whole seconds what the source lists in milliseconds. Release 0.2.0 has done so for
    /// directories.
    pub may_have_rounded_times: bool,
    /// Only object keys with this prefix are copied.
    pub prefix: String,
    /// Whether an object that is deleted at the source is deleted at the target too.
    pub deletes: bool,
    /// Whether a version that is permanently removed at the source is removed at the target too.
    pub removes_versions: bool,
    /// Whether an import may weaken a lock. It cannot tell a lock that the source has lifted from one that was set here.
    pub weakens_locks: bool,
    /// Whether an ETag that looks like an MD5 must match the content.
    pub checks_etags: bool,
    /// How many keys a pass works on concurrently.
    pub at_a_time: usize,
    /// The minimum size of each part of a multipart upload, except the last.
    pub part_bytes: u64,
    /// The options of a replication target. An import has the defaults.
    pub target: TargetOptions,
    pub import: ImportRules,
}

/// What the operator allows an import to leave behind.
#[derive(Debug, Clone, Copy)]
pub struct ImportRules {
    /// Whether only the latest version of each key is copied.
    pub is_current_only: bool,
    /// Whether objects that the source encrypts are stored as plain text.
    pub allows_unencrypted: bool,
    /// Whether an object with too much metadata is copied without its largest entries.
    pub trims_metadata: bool,
    /// Whether what the source lacks stays at the target, and is no difference.
    pub keeps_surplus: bool,
}

impl ImportRules {
    /// Leaves nothing behind.
    pub const COMPLETE: Self =
        Self { is_current_only: false, allows_unencrypted: false, trims_metadata: false, keeps_surplus: false };
}

/// What the source's events say has happened to one object key. A pass over a whole bucket uses the default, which says nothing.
#[derive(Debug, Clone, Default)]
pub struct KeyEvents {
    pub latest: LatestEvent,
    pub is_written: bool,
    pub is_deleted: bool,
    /// The IDs of the versions whose tags or lock have changed.
    pub changed: BTreeSet<String>,
    /// The IDs of the versions that were removed.
    pub removed: BTreeSet<String>,
    /// Whether one of the removed versions was imported. Only then can its ID mean a version that another site has written to the
    /// target.
    pub was_imported: bool,
    /// The IDs of the versions that the target has refused before.
    pub refused: BTreeSet<String>,
    /// Whether the operator has agreed that the target loses what the source lacks.
    pub is_confirmed: bool,
    /// Whether a recent listing has shown that the target lacks the key. The first attempt then does not read the target's
    /// history.
    pub is_absent_at_target: bool,
    /// Whether tags or locks may have changed that `changed` does not name. The tags and the lock of every version that is read
    /// are then compared with those of its copy.
    pub may_lack_changes: bool,
}

impl KeyEvents {
    /// Whether the object was deleted, or one of its versions was removed.
    fn has_deletion(&self) -> bool {
        self.is_deleted || !self.removed.is_empty()
    }
}

#[deprecated(note = "renamed to `KeyEvents`")]
pub type News = KeyEvents;

/// Copies one bucket to another. It only reads the source.
pub struct Mirror {
    pub source: Remote,
    pub target: Remote,
    pub rules: Rules,
    /// What is known about the target's abilities.
    pub(crate) features: Arc<Features>,
    /// Access to the source's catalog. Only replication has it.
    pub(crate) ledger: Option<Box<dyn Ledger>>,
    extra_part_slots: transfer::ExtraPartSlots,
    /// For an import: whether local changes were not tracked, so that clients may have changed any key at the target. The import
    /// then adds and removes no versions, and reports a key that would need that as a conflict.
    is_untracked: bool,
    /// For the plan of an import: whether the copy will revert local changes.
    will_overwrite: bool,
    /// For a repeated import: the rules by which the target may have removed what an earlier run has copied.
    lifecycle: Option<Lifecycle>,
    /// For the plan of an import: the rules that may delete what it brings.
    expiry_forecast: Option<ExpiryForecast>,
}

impl Rules {
    /// The default rules for an import from this bucket.
    #[must_use]
    pub fn import(source: &Remote) -> Self {
        let site = import_site(source, &source.store().endpoint().host);
        let may_have_rounded_times = source.is_volume() || source.is_minio();
        Self { way: Way::Import, removes_versions: true, may_have_rounded_times, ..Self::replica(site) }
    }

    /// Makes an import from a running MinIO name its source as an import from its directories does, so that each continues the other.
    fn for_deployment(self, source: &Remote, deployment: Option<&Deployment>) -> Self {
        let Some(deployment) = deployment else { return self };
        Self { site: import_site(source, &deployment.volume_name()), address_site: Some(self.site), ..self }
    }

    /// Whether this site stands for the source bucket.
    fn is_source(&self, site: Site) -> bool {
        site == self.site || Some(site) == self.address_site
    }

    /// The default rules for the replication of the bucket that `site` identifies.
    #[must_use]
    pub fn replica(site: Site) -> Self {
        Self {
            way: Way::Replica,
            site,
            address_site: None,
            may_have_rounded_times: false,
            prefix: String::new(),
            deletes: true,
            removes_versions: false,
            weakens_locks: false,
            checks_etags: true,
            at_a_time: 16,
            part_bytes: 5 << 20,
            import: ImportRules::COMPLETE,
            target: TargetOptions::default(),
        }
    }
}

impl Mirror {
    #[must_use]
    pub fn new(source: Remote, target: Remote, rules: Rules) -> Self {
        Self {
            source,
            target,
            rules,
            features: Arc::default(),
            ledger: None,
            extra_part_slots: transfer::ExtraPartSlots::default(),
            is_untracked: false,
            will_overwrite: false,
            lifecycle: None,
            expiry_forecast: None,
        }
    }

    /// Fails if the source is gone, or has begun to keep versions since it was opened.
    async fn check_source(&self) -> Result<(), Error> {
        self.source.check_versioning().await?;
        self.source.exists().await
    }

    /// Whether the target is a Lode, which keeps the ID and the time of each original, and lists origins.
    const fn is_target_lode(&self) -> bool {
        self.target.site.is_some()
    }
}

/// The site of an import's source. `store` names the store, unless that is a Lode, which reports the sites of its buckets.
fn import_site(source: &Remote, store: &str) -> Site {
    let bucket = source.site.unwrap_or_else(|| Site::for_bucket(store, &source.name));
    // The import of one folder must not remove what has come from another one.
    if source.folder().is_empty() { bucket } else { Site::for_bucket(&bucket.to_string(), source.folder()) }
}

/// Names this version in a request. Without versioning, the ID is left out, because some stores do not know version IDs at all.
fn version_address<'a>(bucket: &Remote, version: &'a Listed) -> At<'a> {
    At { key: &version.key, id: bucket.versioning.map(|_| version.id.as_str()) }
}
