//! What the API server reports on redundancy and health.

use alloc::string::String;
use core::fmt;

use crate::http::refusal::Refusal;
use crate::redundancy::erasure::Code;

/// How many disks, or machines, or zones may be lost now, whichever they are, before a version cannot be read. It
/// holds for the versions of the last count and for new ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Survival {
    pub disks: usize,
    pub machines: usize,
    /// `None` if no data server has a zone.
    pub zones: Option<usize>,
    /// How many data servers do not tell their machine. The figures assume that they share it with the others.
    pub servers_without_machine: usize,
}

/// New versions get fewer copies than usual, because data servers are gone or take no objects. This happens only with
/// [`Copies::UpTo`](crate::redundancy::copies::Copies::UpTo). The text says what to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shortfall {
    /// The copies that a new version gets now.
    pub copies: usize,
    /// The copies that it gets while all data servers work.
    pub usual: usize,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { copies, usual } = self;
        let noun = if *copies == 1 { "copy" } else { "copies" };
        write!(
            f,
            "new versions get only {copies} {noun} instead of {usual}, because data servers are gone, full or have \
             failed: bring them back, or run `lode forget` for those that are lost"
        )
    }
}

/// Fewer data servers take objects than a code has shards. The text says what new versions get.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShardShortfall {
    pub code: Code,
    pub servers: usize,
    pub(super) makes_copies: bool,
}

impl fmt::Display for ShardShortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { code, servers, makes_copies } = *self;
        let outcome = if makes_copies { "are stored as copies" } else { "lack shards" };
        write!(
            f,
            "erasure coding {code} has only {servers} of {} disks to write to, so new large objects {outcome}",
            code.total()
        )
    }
}

/// Why a health check fails.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Unhealthy {
    /// Requests would be refused.
    #[error(transparent)]
    Refuses(Refusal),
    /// So many data servers have failed that they may have all copies of an object, or too many of its shards.
    #[error(
        "some objects may have no copy that can be read (copies of each: {copies}, data servers that have failed or are \
         gone: {failed}): bring the servers back, or run `lode forget` for those that are lost"
    )]
    MayLackObjects { failed: usize, copies: usize },
    /// The cluster works, but is not known to survive without one of its machines.
    #[error(
        "no machine can be switched off now: `lode status` does not show that the cluster survives the loss of a \
         machine"
    )]
    NeedsEveryMachine,
    /// The catalog fails, for this reason.
    #[error("the catalog is unavailable: {0}")]
    CatalogDown(String),
    /// The disk of the catalog has no room for new objects.
    #[error("the catalog has no space left")]
    CatalogFull,
    /// A later release has migrated the catalog, and this server must not be used any more.
    #[error("a later release of Lode has migrated the catalog: upgrade this server")]
    Outdated,
}
