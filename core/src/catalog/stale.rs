//! Detects a catalog that was set back to an older state: one that was restored from a backup, or a database replica
//! that lagged behind and took over.
//!
//! Data servers remember the last commits to each catalog that they hear of. A catalog that does not know one of these
//! blobs is *stale*: it is older than they are. If a restored catalog lacks any commit, it lacks the newest ones, so
//! comparing the last commits is enough. A counter that increases with each commit would not work: a restored catalog
//! counts on, and passes the old value.
//!
//! An API server makes this comparison before it relies on the catalog: when it starts, and when it has connected again.
//!
//! A catalog that was rebuilt, or reconciled after a restore, knows everything that was on the data servers that were
//! read for it: its [`Reading`]. Other data servers, which were down or forgotten at that time, may hold versions that
//! it lacks. When one of them comes back:
//!
//! - All versions on it are compared with the catalog. If the catalog has never given a version's number to that key,
//!   it lacks something, and becomes stale. Versions of unknown uploaders do not count: they may be of another catalog.
//! - The commits that it remembers under former ids of the catalog are compared, too. If the catalog does not know the
//!   uploader of one, it has missed a whole run of an API server, and becomes stale.
//! - Blobs that were stored there before the reading, and that the catalog does not know, are not removed.
//!
//! These rules end when the server is read, or when the catalog is accepted as it is.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, ParseIdError};
use crate::cluster::inventory::MAX_BLOBS_AT_A_TIME;
use crate::cluster::wire::OwnerId;
use crate::object::{BlobId, ObjectPath, Version};

#[doc(hidden)]
pub use crate::compat::old_paths::catalog_stale::*;

/// How many commits are remembered for one run of an API server. Commits that run at the same time may be answered in
/// another order than the catalog carried them out; more than this many rarely run at once.
pub const COMMITS_PER_RUN: usize = 16;

/// The id of a catalog. It is chosen at random when the catalog is created, and copied with it. A stale catalog that is
/// accepted as it is gets a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CatalogId(Incarnation);

impl CatalogId {
    /// The catalog id with this number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(Incarnation::new(number))
    }

    /// The number that was drawn for the catalog.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.0.number()
    }

    /// The name under which its store claims disks. `None` while a lost catalog is being recovered.
    #[doc(hidden)]
    #[must_use]
    pub fn as_owner(self) -> Option<OwnerId> {
        (self != UNFINISHED).then_some(OwnerId(self.0))
    }

    /// The id under which data servers remember the ids that replaced this one, each as an [entry](Self::as_entry).
    ///
    /// A data server that is asked for the commits to a catalog adds the last one to each of its successors.
    /// So a backup from before a recovery is stale as soon as anything was written after that. But a backup can be reconciled
    /// for a trial, and the catalog in use does not become stale.
    #[must_use]
    pub const fn successors(self) -> Self {
        Self::new(!self.number())
    }

    /// The successors of this catalog in what a data server remembers under [`successors`](Self::successors).
    #[doc(hidden)]
    pub fn successors_in(self, entries: &[BlobId]) -> impl Iterator<Item = Self> {
        // All lost catalogs have had the same id for a while. And the successors of a list of successors are commits.
        let counts = move |entry: &&BlobId| self != UNFINISHED && Self::of_entry(**entry).as_entry() == **entry;
        entries.iter().filter(counts).map(|entry| Self::of_entry(*entry))
    }

    /// This id in the form that a [`Memory`] can hold. No such blob exists.
    #[must_use]
    pub const fn as_entry(self) -> BlobId {
        BlobId::from_bytes(((self.number() as u128) << 64).to_be_bytes())
    }

    /// The reverse of [`as_entry`](Self::as_entry).
    #[must_use]
    pub const fn of_entry(entry: BlobId) -> Self {
        Self(entry.uploader())
    }

    /// The URL path at which data servers keep the last commits to this catalog: GET reads them, POST adds to them.
    #[must_use]
    pub fn target(self) -> String {
        alloc::format!("{TARGET}{self}")
    }

    /// Parses a URL path that [`target`](Self::target) returns; `None` if it is another path.
    #[must_use]
    pub fn of_target(target: &[u8]) -> Option<Self> {
        let path = target.split(|byte| *byte == b'?').next()?;
        str::from_utf8(path.strip_prefix(TARGET.as_bytes())?).ok()?.parse().ok()
    }
}

const TARGET: &str = "/catalogs/";

impl fmt::Display for CatalogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl FromStr for CatalogId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        text.parse().map(Self)
    }
}

/// The answer of a catalog when it is compared with what data servers remember.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CatalogStatus {
    pub id: CatalogId,
    /// Whether the catalog lacks something that was committed to it.
    pub is_stale: bool,
}

/// The data servers from which a catalog was rebuilt or reconciled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// The servers that were read completely.
    pub servers: BTreeSet<ServerAddress>,
    /// How long ago they were read.
    pub ago: Duration,
}

/// A version on a data server, with the number that the catalog gave it and the data server recorded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldVersion {
    pub path: ObjectPath,
    pub version: Version,
    pub blob: BlobId,
}

/// What a data server and an API server tell each other about a catalog: the last commits to it, and the data servers
/// of the cluster. `lode rebuild-catalog` and `lode catalog reconcile` read both, so that they miss no data server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Memory {
    /// The last commits, latest first.
    pub commits: Vec<BlobId>,
    pub servers: BTreeSet<ServerAddress>,
}

/// Maximum number of data servers in one [`Memory`].
pub const MAX_SERVERS_AT_A_TIME: usize = 1000;

/// The text is not a valid [`Memory`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is neither a blob nor the address of a data server, or there are too many lines")]
pub struct ParseMemoryError {
    /// The line with the error, counting from 1.
    pub line: usize,
}

impl Memory {
    /// The text format: a line for each blob, then a line for each data server.
    #[must_use]
    pub fn to_text(&self) -> String {
        let blobs = self.commits.iter().take(MAX_BLOBS_AT_A_TIME).map(|blob| alloc::format!("{blob}\n"));
        let servers = self.servers.iter().take(MAX_SERVERS_AT_A_TIME).map(|server| alloc::format!("{server}\n"));
        blobs.chain(servers).collect()
    }

    /// Parses the text that [`to_text`](Self::to_text) returns.
    ///
    /// # Errors
    /// If a line is invalid, or if there are too many lines.
    pub fn from_text(text: &[u8]) -> Result<Self, ParseMemoryError> {
        let text = str::from_utf8(text).map_err(|_| ParseMemoryError { line: 1 })?;
        let mut memory = Self::default();
        for (line, number) in text.lines().zip(1..) {
            // A line cannot be both: an address has a colon or begins with `disk-`, and the id of a blob does neither.
            let is_read = match (line.parse(), line.parse()) {
                (Ok(blob), _) if memory.commits.len() < MAX_BLOBS_AT_A_TIME => {
                    memory.commits.push(blob);
                    true
                }
                (Err(_), Ok(server)) if memory.servers.len() < MAX_SERVERS_AT_A_TIME => {
                    memory.servers.insert(server);
                    true
                }
                (Ok(_) | Err(_), Ok(_) | Err(_)) => false,
            };
            if !is_read {
                return Err(ParseMemoryError { line: number });
            }
        }
        Ok(memory)
    }
}

/// The commits that a data server remembers after it hears of new ones. They replace the older commits of the same runs
/// of API servers. The newest come first; if there are too many, the oldest runs are dropped.
#[must_use]
pub fn remember(known: &[BlobId], told: &[BlobId]) -> Vec<BlobId> {
    let runs: BTreeSet<Incarnation> = told.iter().map(|blob| blob.uploader()).collect();
    let of_others = known.iter().filter(|blob| !runs.contains(&blob.uploader()));
    told.iter().chain(of_others).copied().take(MAX_BLOBS_AT_A_TIME).collect()
}

/// The id of a lost catalog while it is being filled. It tells the next attempt that all blobs belong to it.
pub const UNFINISHED: CatalogId = CatalogId::new(u64::from_be_bytes(*b"recovery"));

#[cfg(test)]
mod tests {
    use super::*;

    fn blob(run: u64, number: u64) -> BlobId {
        alloc::format!("{run:016x}-{number:016x}").parse().unwrap()
    }

    #[test]
    fn a_target_leads_back_to_its_catalog() {
        let id = CatalogId::new(0xab);
        assert_eq!(id.target(), "/catalogs/00000000000000ab");
        assert_eq!(CatalogId::of_target(id.target().as_bytes()), Some(id));
        assert_eq!(CatalogId::of_target(b"/catalogs/00000000000000ab?x=1"), Some(id));
        for other in ["/catalogs/", "/catalogs/ab", "/catalogs/../../etc/passwd", "/objects/00000000000000ab"] {
            assert_eq!(CatalogId::of_target(other.as_bytes()), None, "{other}");
        }
    }

    #[test]
    fn what_is_told_is_read_back() {
        let servers = ["10.0.0.1:7501", "[::1]:7501"].map(|server| server.parse().unwrap()).into();
        let memory = Memory { commits: alloc::vec![blob(2, 1), blob(1, 1)], servers };
        assert_eq!(Memory::from_text(memory.to_text().as_bytes()), Ok(memory));
        assert_eq!(Memory::from_text(b""), Ok(Memory::default()));
        let invalid_response = b"0000000000000001-0000000000000001\nnobody\n";
        assert_eq!(Memory::from_text(invalid_response), Err(ParseMemoryError { line: 2 }));
    }

    #[test]
    fn the_commits_of_a_run_replace_its_earlier_ones_and_leave_those_of_others() {
        let known = [blob(1, 5), blob(1, 4), blob(2, 9)];
        assert_eq!(remember(&known, &[blob(1, 7)]), [blob(1, 7), blob(2, 9)]);
        assert_eq!(remember(&known, &[]), known);
        let many: Vec<_> = (0..2000).map(|run| blob(run + 10, 0)).collect();
        let remembered = remember(&many, &[blob(1, 1)]);
        assert_eq!((remembered.len(), remembered[0]), (MAX_BLOBS_AT_A_TIME, blob(1, 1)));
    }
}
