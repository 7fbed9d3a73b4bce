//! A copy of a blob as a data server lists it, and how far the time at which it was stored can be trusted.

use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::time::WallTime;
use crate::object::{BlobId, Description, VersionLabel};

/// How long after it was stored a blob may still be on its way into the catalog, while later blobs overtake it. Clocks
/// of servers may differ by this much, too.
pub const LATE: Duration = Duration::from_secs(30);

/// A copy of a blob on a data server, or one of its shards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundCopy {
    pub on: ServerAddress,
    pub blob: BlobId,
    pub size_bytes: u64,
    pub checksum: Checksum,
    /// The object that the blob was written for.
    pub description: Description,
    /// The version that the blob has become, if this copy has a label.
    pub label: Option<VersionLabel>,
    /// When the copy was stored, by the clock of the data server.
    pub stored: WallTime,
}
