//! The copy of the access keys and bucket settings that Lode keeps on the data servers. It is read only when a lost catalog is
//! rebuilt, or when a stale one is *reconciled*, which means brought up to date from the disks.
//!
//! The copy is one encrypted object in the hidden bucket `NOTES`. API servers replace it after each change. All copies of one
//! catalog belong to the same *series*: the first one draws a random id, and each later one takes that of the copy that it
//! replaces. So a rebuild can tell the copies of a lost catalog from those of an empty one that was used in its place.
//!
//! A copy also names the id that its catalog had. If the operator *accepts* a restored backup as it is, the catalog gets a new id.
//! Its copy is then written again, so that it replaces the later copies that the operator has given up. A rebuilt or reconciled
//! catalog has a new id too, but its copy stays: a data server that was not read may have a later one, which must win when that
//! server is back.

use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use super::history::request::HistoryRequest;
use super::interface::{BucketRequest, Request};
use super::record::{State, VersionRecord};
use super::stale::{CatalogId, Reading};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{Incarnation, ParseIdError};
use crate::base::time::{Instant, WallTime};
pub use crate::compat::catalog::is_outdated_by;
use crate::object::{BlobId, Metadata, NOTES, ObjectPath};

/// The entry of the object's metadata that has the id of the series.
const SERIES: &str = "series";
/// The entry that has the id of the catalog.
const CATALOG: &str = "catalog";
/// The entry that tells which secret the copy is encrypted with. Earlier releases did not write it.
const FINGERPRINT: &str = "fingerprint";

/// How long a running server leaves a copy with another secret in place. During a change of the root secret, the servers
/// would otherwise replace each other's copies without a pause.
const OTHER_SECRET_STAYS: Duration = Duration::from_secs(60);

/// Tracks whether the copy is encrypted with the secret of this server.
#[derive(Debug, Clone, Copy, Default)]
pub struct SecretWatch {
    other_secret_since: Option<Instant>,
}

impl SecretWatch {
    /// Looks at the current copy. `own` is the fingerprint of this server's encryption key for the copy's series.
    pub fn observe(&mut self, now: Instant, copy: &VersionRecord, own: Checksum) {
        let State::Object(stored) = &copy.state else { return };
        let own = own.to_string();
        let has_other_secret =
            metadata_entry(&stored.metadata, FINGERPRINT).is_some_and(|fingerprint| fingerprint != own);
        if has_other_secret {
            self.other_secret_since.get_or_insert(now);
        } else {
            self.other_secret_since = None;
        }
    }

    /// Whether a recovery with the secret of this server could not decrypt the copy.
    #[must_use]
    pub const fn needs_other_secret(&self) -> bool {
        self.other_secret_since.is_some()
    }

    /// Whether to replace the copy, because the server with the other secret may be gone.
    #[must_use]
    pub fn is_replacement_due(&self, now: Instant) -> bool {
        self.other_secret_since.is_some_and(|since| since + OTHER_SECRET_STAYS <= now)
    }
}

/// The id of a series of copies: 16 hexadecimal digits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series(Incarnation);

/// A copy that was found on data servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundSettings {
    pub series: Series,
    pub blob: BlobId,
    pub written: WallTime,
    pub holders: Vec<ServerAddress>,
}

/// The path of the copy. Its key is not a valid bucket name, so it cannot be mistaken for a note about a bucket.
#[must_use]
pub fn path() -> ObjectPath {
    let Ok(bucket) = NOTES.parse() else { unreachable!("the bucket name is valid") };
    let Ok(key) = "all/settings".parse() else { unreachable!("the key is valid") };
    ObjectPath { bucket, key }
}

/// Whether the copy may be out of date after this request.
#[must_use]
#[doc(hidden)]
pub const fn is_changed_by(request: &Request) -> bool {
    if let Request::AccessKey(request) = request {
        return request.writes();
    }
    if let Request::History(request) = request {
        return matches!(**request, HistoryRequest::SetRedundancy(_));
    }
    matches!(
        request,
        Request::Bucket(
            BucketRequest::Create { .. }
                | BucketRequest::Delete { .. }
                | BucketRequest::CreateOrUpdate { .. }
                | BucketRequest::SetRetention { .. }
                | BucketRequest::SetVersioning { .. }
                | BucketRequest::SetSetting { .. }
        )
    )
}

/// Whether the copy in `record` is up to date, so that no new one has to be written.
///
/// `checksum` is the checksum that a copy would have now, and `catalog` is the catalog's id, if that is known. `reading` is the
/// catalog's answer to [`Reading`](super::CatalogRequest::Reading). It names no data server if a backup was accepted.
#[must_use]
pub fn is_current(
    record: &VersionRecord,
    checksum: Checksum,
    catalog: Option<CatalogId>,
    reading: Option<&Reading>,
) -> bool {
    let State::Object(stored) = &record.state else { return false };
    let written_for = metadata_entry(&stored.metadata, CATALOG).and_then(|id| id.parse().ok());
    let has_new_id = catalog.is_some_and(|catalog| written_for != Some(catalog));
    // A new id comes from a recovery or from an accepted backup, and only a recovery leaves a list of the servers that it has
    // read.
    let was_accepted = has_new_id && reading.is_none_or(|reading| reading.servers.is_empty());
    stored.checksum == checksum && !was_accepted
}

fn metadata_entry<'a>(metadata: &'a Metadata, wanted: &str) -> Option<&'a str> {
    metadata.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value)
}

impl Series {
    /// The series with this random number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(Incarnation::new(number))
    }

    /// The series of the copy with this metadata.
    #[must_use]
    pub fn from_metadata(metadata: &Metadata) -> Option<Self> {
        metadata_entry(metadata, SERIES)?.parse().ok()
    }

    /// The series of the copy that is this version.
    #[must_use]
    pub fn of_version(record: &VersionRecord) -> Option<Self> {
        let State::Object(stored) = &record.state else { return None };
        Self::from_metadata(&stored.metadata)
    }

    /// The metadata of a copy of this series that is written for this catalog.
    #[must_use]
    pub fn metadata(self, catalog: Option<CatalogId>) -> Metadata {
        let mut metadata = Metadata::default();
        assert!(metadata.insert(SERIES, &self.to_string()).is_ok(), "an id is valid metadata");
        if let Some(catalog) = catalog {
            assert!(metadata.insert(CATALOG, &catalog.to_string()).is_ok(), "an id is valid metadata");
        }
        metadata
    }

    /// Like [`metadata`](Self::metadata), with the fingerprint of the encryption key for a [`SecretWatch`].
    #[must_use]
    pub fn metadata_with_fingerprint(self, catalog: Option<CatalogId>, fingerprint: Checksum) -> Metadata {
        let mut metadata = self.metadata(catalog);
        assert!(metadata.insert(FINGERPRINT, &fingerprint.to_string()).is_ok(), "a checksum is valid metadata");
        metadata
    }
}

impl fmt::Display for Series {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl FromStr for Series {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        text.parse().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::Stored;
    use crate::object::Version;

    #[test]
    fn a_copy_is_written_again_after_a_change_or_an_accepted_backup_and_not_after_a_reconciled_one() {
        let (old, new, checksum) = (CatalogId::new(1), CatalogId::new(2), Checksum::new([1; 32]));
        let state = State::Object(Stored::of_blob(10, checksum, None, Series::new(7).metadata(Some(old))));
        let blob = BlobId::from_bytes([1; 16]);
        let record = VersionRecord { version: Version::FIRST, blob, state, written: WallTime::EPOCH };
        let reconciled = Reading { servers: ["data-1:22345".parse().unwrap()].into(), ago: Duration::ZERO };
        assert!(is_current(&record, checksum, Some(old), None) && is_current(&record, checksum, None, None));
        assert!(!is_current(&record, Checksum::new([2; 32]), Some(old), None));
        assert!(!is_current(&record, checksum, Some(new), None));
        assert!(is_current(&record, checksum, Some(new), Some(&reconciled)));
    }
}
