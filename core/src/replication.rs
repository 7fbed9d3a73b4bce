//! Makes the history of each key in one S3 store equal to that in another. An import and a second site are this one job.
//!
//! This floor may use those up to `s3`.
//!
//! A [`Mirror`] remembers nothing, so it can be stopped at any moment. It lists both buckets, and knows its copies by their
//! [origins](crate::object::origin). It keeps these rules:
//!
//! 1. Versions only append, oldest first. If one fails, its key stops there. A replica skips one that the target refuses.
//! 2. No listing and no error means "delete". The source must say 404 for that very version, in a bucket that exists.
//! 3. An import never changes a key that a client has written at the target. The commit checks that, too. Nor does it change
//!    one that a client has deleted, retagged or unlocked there.
//! 4. A replica weakens no lock, and loses a version only on request. What is current there is what is current here,
//!    unless that would cost something newer.
//! 5. A replica loses only what its source is known to have deleted, or what the operator has confirmed.

mod absence;
mod attributes;
mod content;
mod cross_check;
mod features;
mod headers;
pub mod import;
mod key;
mod ledger;
mod listing;
mod local_changes;
mod parts;
mod pass;
mod plan;
mod report;
pub mod settings;
mod transfer;
pub mod users;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

pub(crate) use self::features::Features;
pub(crate) use self::ledger::{KeyRecord, Ledger, Tombstone};
pub use self::pass::{Mode, Observer, Pass, measure};
pub use self::report::{Difference, Kind, Tally};
use crate::auth::replica::TargetOptions;
use crate::base::time::WallTime;
use crate::object::origin::{Site, Way};
use crate::s3::client::{At, Error, Listed, Remote};
use crate::s3::lifecycle::Lifecycle;

/// The metadata in which a foreign target keeps the origin. So the table of its ids outlives our catalog.
const ORIGIN_METADATA: &str = "x-amz-meta-lode-origin";

/// What a [`Mirror`] carries over.
#[derive(Debug, Clone)]
pub struct Rules {
    pub way: Way,
    /// The source.
    pub site: Site,
    /// Only keys that begin with it.
    pub prefix: String,
    pub deletes: bool,
    pub removes_versions: bool,
    /// Whether an import may do that. It cannot tell a lock that the source has lifted from one that was set here.
    pub weakens_locks: bool,
    /// Whether an entity tag that looks like an MD5 must fit the content.
    pub checks_etags: bool,
    /// How many keys a pass works on.
    pub at_a_time: usize,
    /// The least size of each part but the last.
    pub part_bytes: u64,
    /// An import has the defaults.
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
}

impl ImportRules {
    /// Leaves nothing behind.
    pub const COMPLETE: Self = Self { is_current_only: false, allows_unencrypted: false, trims_metadata: false };
}

/// What events have told about a key.
#[derive(Debug, Clone, Default)]
pub struct News {
    /// That of the latest event. What a scan has found has none, unless events were lost.
    pub time: Option<WallTime>,
    pub is_written: bool,
    pub is_deleted: bool,
    /// The ids of the versions whose tags or lock have changed.
    pub changed: BTreeSet<String>,
    /// The ids of the versions that were removed.
    pub removed: BTreeSet<String>,
    /// Whether one of those was imported. Only then can its id mean a version that another site has put there.
    pub was_imported: bool,
    /// The ids of the versions that the target has refused before.
    pub refused: BTreeSet<String>,
    /// Whether the operator has agreed that the target loses what the source lacks.
    pub is_confirmed: bool,
    /// Whether a recent listing has shown that the target lacks the key.
    pub is_absent_at_target: bool,
    /// Whether tags or locks may have changed that `changed` does not name.
    pub may_lack_changes: bool,
}

/// Copies one bucket to another. It only reads the source.
pub struct Mirror {
    pub source: Remote,
    pub target: Remote,
    pub rules: Rules,
    pub(crate) features: Arc<Features>,
    /// Only a replica has one.
    pub(crate) ledger: Option<Box<dyn Ledger>>,
    lanes: parts::ExtraLanes,
    /// For an import: whether clients may have changed any key at the target without a note.
    is_untracked: bool,
    /// For the plan of an import: whether the copy will revert local changes.
    will_overwrite: bool,
    /// For a repeated import: the rules by which the target may have removed what an earlier run has copied.
    lifecycle: Option<Lifecycle>,
}

impl Rules {
    #[must_use]
    pub fn import(source: &Remote) -> Self {
        let bucket = source.site.unwrap_or_else(|| Site::of(&source.store().endpoint().host, &source.name));
        // The import of one folder must not remove what has come from another one.
        let site = if source.folder().is_empty() { bucket } else { Site::of(&bucket.to_string(), source.folder()) };
        Self { way: Way::Import, removes_versions: true, ..Self::replica(site) }
    }

    #[must_use]
    pub fn replica(site: Site) -> Self {
        Self {
            way: Way::Replica,
            site,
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
            lanes: parts::ExtraLanes::default(),
            is_untracked: false,
            will_overwrite: false,
            lifecycle: None,
        }
    }

    /// Fails if the source is gone, or has begun to keep versions since it was opened.
    async fn check_source(&self) -> Result<(), Error> {
        self.source.check_versioning().await?;
        self.source.exists().await
    }

    /// Whether the target is a Lode, which keeps ids and times.
    const fn keeps_origins(&self) -> bool {
        self.target.site.is_some()
    }
}

/// How a request names this version. Some stores know no ids at all.
fn at<'a>(bucket: &Remote, version: &'a Listed) -> At<'a> {
    At { key: &version.key, id: bucket.versioning.map(|_| version.id.as_str()) }
}
