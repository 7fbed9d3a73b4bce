//! Makes the history of each key in one S3 store equal to that in another. An import and a second site are this one job.
//!
//! This floor may use those up to `s3`.
//!
//! A [`Mirror`] remembers nothing, so it can be stopped at any moment. It lists both buckets, and knows its copies by their
//! [origins](crate::object::origin). It keeps these rules:
//!
//! 1. Versions only append, oldest first. If one fails, its key stops there.
//! 2. No listing and no error means "delete". The source must say 404 for that very version, in a bucket that exists.
//! 3. An import never changes a key that a client has written at the target. The commit checks that, too.
//! 4. A replica weakens no lock, and loses a version only on request. What is current there is what is current here,
//!    unless that would cost something newer.

mod attributes;
pub mod import;
mod key;
mod listing;
mod parts;
mod pass;
mod plan;
mod report;
pub mod settings;
mod transfer;
pub mod users;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;

pub use self::pass::{Mode, Observer, Pass, measure};
pub use self::report::{Difference, Kind, Tally};
use crate::base::time::WallTime;
use crate::object::origin::{Site, Way};
use crate::s3::client::{At, Error, Listed, Remote};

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
}

/// Copies one bucket to another. It only reads the source.
pub struct Mirror {
    pub source: Remote,
    pub target: Remote,
    pub rules: Rules,
    lanes: parts::ExtraLanes,
}

impl Rules {
    #[must_use]
    pub fn import(source: &Remote) -> Self {
        let site = source.site.unwrap_or_else(|| Site::of(&source.store().endpoint().host, &source.name));
        Self { way: Way::Import, removes_versions: true, ..Self::replica(site) }
    }

    #[must_use]
    pub const fn replica(site: Site) -> Self {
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
        }
    }
}

impl Mirror {
    #[must_use]
    pub fn new(source: Remote, target: Remote, rules: Rules) -> Self {
        Self { source, target, rules, lanes: parts::ExtraLanes::default() }
    }

    /// Fails if the source is gone, or has begun to keep versions since it was opened.
    async fn check_source(&self) -> Result<(), Error> {
        let source = &self.source;
        if source.versioning.is_some() {
            return source.exists().await;
        }
        let now = Box::pin(source.store().open(&source.name)).await?;
        now.versioning.map_or(Ok(()), |_| Err(Error::broken("the source has just enabled versioning; try again")))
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
