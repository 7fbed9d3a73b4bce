//! A replication rule: which objects it copies, and where to.

use alloc::string::String;
use core::fmt;

use serde_json::Value;

use crate::object::Bucket;
use crate::object::origin::Site;

/// A replication rule. `Debug` prints no secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct Replica {
    /// The local bucket.
    pub bucket: Bucket,
    /// A *site* is a hash that identifies one bucket of one store. This is the local bucket's. A later bucket with the same name
    /// has a different site, and is not replicated.
    pub site: Site,
    /// Identifies the target bucket, if the target is a Lode store.
    pub far_site: Option<Site>,
    /// The scheme, host, port and bucket of the target.
    pub url: String,
    /// Only objects whose keys begin with this are replicated.
    pub prefix: String,
    /// Whether deleting an object also deletes it at the target.
    pub deletes: bool,
    /// Whether permanently deleting a version also removes it at the target.
    pub removes_versions: bool,
    /// The bandwidth limit, in bytes per second.
    pub rate: Option<u64>,
    /// If more changes than this are waiting, the oldest are dropped, and a [`Scan`](super::progress::Scan) finds them again.
    pub queue_limit: u64,
    /// The minimum part size for multipart uploads to the target.
    pub part_bytes: Option<u64>,
    pub target: TargetOptions,
    /// The argument of [`new`](Self::new), including its secrets. This is what the catalog stores.
    pub(in crate::catalog) settings: Value,
}

/// How the target stores the copies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TargetOptions {
    /// This is put before each object key at the target. It is empty, or ends with a slash.
    pub prefix: String,
    pub storage_class: Option<String>,
    /// Whether encrypted objects may be copied to a target that does not encrypt them.
    pub allows_unencrypted: bool,
    /// Whether locked objects may be copied to a target without Object Lock.
    pub allows_unlocked: bool,
    /// Whether the bucket was imported from the target. An object that only the target has may then have been deleted here.
    pub was_import_source: bool,
}

impl Replica {
    /// Returns one of the settings for connecting to the target: `access_key`, `secret_key`, `token`, `region`, `addressing`, or
    /// `ca` with PEM certificates. Returns `None` if it is missing or empty.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<String> {
        let text = self.settings.get(name)?.as_str()?;
        if text.is_empty() { None } else { Some(text.into()) }
    }
}

impl fmt::Debug for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Replica({} at {})", self.bucket, self.url)
    }
}
