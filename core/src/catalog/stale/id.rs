//! The ID of a catalog, under which data servers remember the last commits to it.

use alloc::string::String;
use core::fmt;
use core::str::FromStr;

use crate::base::id::{Incarnation, ParseIdError};
use crate::cluster::wire::OwnerId;
use crate::object::BlobId;

/// The ID that a new catalog has while a recovery fills it in place of a lost one. If the recovery is interrupted, this ID tells
/// the next attempt that all blobs belong to this catalog.
pub const UNFINISHED: CatalogId = CatalogId::new(u64::from_be_bytes(*b"recovery"));

/// The ID of a catalog. It is chosen at random when the catalog is created, and a backup has the same ID. A stale catalog gets a
/// new one when the operator accepts it as it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CatalogId(Incarnation);

impl CatalogId {
    /// The catalog ID with this number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(Incarnation::new(number))
    }

    /// The random number that identifies the catalog.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.0.number()
    }

    /// The name under which the catalog's store claims disks. `None` while a lost catalog is being recovered.
    #[doc(hidden)]
    #[must_use]
    pub fn as_owner(self) -> Option<OwnerId> {
        if self == UNFINISHED { None } else { Some(OwnerId(self.0)) }
    }

    /// A made-up ID under which data servers remember this catalog's *successors*: the IDs that replaced this one. They store each
    /// successor as an [entry](Self::as_entry), in the same kind of list as commits.
    ///
    /// When a data server is asked for the commits to a catalog, it also returns the last commit to each successor. So a backup
    /// from before a recovery is stale as soon as anything was written after the recovery. The reverse does not hold: a backup can
    /// be reconciled as a trial, and the catalog in use does not become stale.
    #[must_use]
    pub const fn successors(self) -> Self {
        Self::new(!self.number())
    }

    /// Decodes the successors of this catalog from the list that a data server remembers under [`successors`](Self::successors).
    #[doc(hidden)]
    pub fn successors_in(self, entries: &[BlobId]) -> impl Iterator<Item = Self> {
        // Every lost catalog has the ID `UNFINISHED` for a while, so the successors of that ID may belong to any of them.
        let entries = if self == UNFINISHED { &[] } else { entries };
        // If `self` is itself a made-up ID, the list is that of the real catalog, and contains commits instead of entries.
        let is_entry = |blob: &BlobId| Self::of_entry(*blob).as_entry() == *blob;
        entries.iter().copied().filter(is_entry).map(Self::of_entry)
    }

    /// Encodes this ID as a blob ID, so that a [`Memory`](super::Memory) can hold it. No such blob exists.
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
        alloc::format!("{URL_PREFIX}{self}")
    }

    /// Parses a URL path that [`target`](Self::target) returns; `None` if it is another path.
    #[must_use]
    pub fn of_target(target: &[u8]) -> Option<Self> {
        let path = target.split(|byte| *byte == b'?').next()?;
        let id = path.strip_prefix(URL_PREFIX.as_bytes())?;
        str::from_utf8(id).ok()?.parse().ok()
    }
}

const URL_PREFIX: &str = "/catalogs/";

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

#[cfg(test)]
mod tests {
    use super::*;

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
}
