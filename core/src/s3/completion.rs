//! What the completion of a multipart upload computes and compares.

mod attempts;

use alloc::string::ToString as _;

#[allow(deprecated, reason = "they stay at their place")]
pub use self::attempts::{Attempts, MAX_ATTEMPTS, Turn};
use super::call::UploadId;
use super::checksum::{ChecksumAlgorithm, ObjectChecksum, S3Checksum};
use super::kept;
use crate::catalog::{State, VersionRecord};
use crate::http::conditions::{Conditions, Current};

/// The checksum of an object whose parts have these checksums and lengths in bytes. A composite one covers the checksums
/// of the parts, the other kind covers the content. `None` if the algorithm cannot do that.
#[must_use]
pub fn checksum_of_parts(
    algorithm: ChecksumAlgorithm,
    is_composite: bool,
    parts: &[(S3Checksum, u64)],
) -> Option<ObjectChecksum> {
    if is_composite {
        let checksum = S3Checksum::composite(algorithm, parts.iter().map(|(sum, _)| *sum));
        return Some(ObjectChecksum { checksum, parts: u16::try_from(parts.len()).ok() });
    }
    let ((first, _), others) = parts.split_first()?;
    let checksum = others.iter().try_fold(*first, |joined, (sum, length_bytes)| joined.joined(*sum, *length_bytes))?;
    Some(ObjectChecksum { checksum, parts: None })
}

/// Whether the checksum that a client gives fits these parts, as either kind. MinIO's clients leave out the number of parts.
#[must_use]
pub fn fits_parts(given: ObjectChecksum, parts: &[(S3Checksum, u64)]) -> bool {
    let kinds = [true, false].map(|is_composite| checksum_of_parts(given.checksum.algorithm(), is_composite, parts));
    kinds.into_iter().flatten().any(|own| own == given || (given.parts.is_none() && own.checksum == given.checksum))
}

/// Whether this version was created by this upload.
#[must_use]
pub fn is_made_by(record: &VersionRecord, upload: &UploadId) -> bool {
    match &record.state {
        State::Object(stored) => kept::upload(stored.metadata.properties()) == Some(upload.as_str()),
        State::Tombstone => false,
    }
}

/// The condition that this is still the latest version of the object; `None` if it has none.
#[must_use]
pub fn unchanged(latest: Option<&VersionRecord>) -> Conditions {
    let tag = match latest.map_or(Current::Absent, |record| record.state.as_current()) {
        Current::Tagged(etag) => Some(etag.to_string()),
        Current::Absent | Current::Untagged => None,
    };
    let header = tag.as_ref().map_or(("if-none-match", "*"), |tag| ("if-match", tag.as_str()));
    match Conditions::from_headers([header]) {
        Ok(conditions) => conditions,
        Err(_) => unreachable!("a tag of ours can be read"),
    }
}

#[cfg(test)]
#[allow(deprecated, reason = "superseded items must go on working")]
mod tests {
    use super::*;
    use crate::base::checksum::Checksum;
    use crate::base::time::WallTime;
    use crate::catalog::Stored;
    use crate::object::{BlobId, Metadata, Version};

    fn version(number: u64, metadata: Metadata) -> VersionRecord {
        let state = State::Object(Stored::of_blob(1, Checksum::new([1; 32]), None, metadata));
        let (version, blob) = (Version::new(number).unwrap(), BlobId::from_bytes([0; 16]));
        VersionRecord { version, blob, state, written: WallTime::EPOCH }
    }

    #[test]
    fn only_a_later_write_overtakes_an_upload() {
        let turn = |begun: &Metadata, latest: Option<u64>| {
            let latest = latest.map(|number| version(number, Metadata::default()));
            Attempts::default().turn(begun.properties(), Version::new(1).unwrap(), latest.as_ref())
        };
        assert_eq!(turn(&Metadata::default(), Some(2)), (Turn::First, 2));
        let begun = kept::with_upload_base(Metadata::default(), 2).unwrap();
        assert_eq!(turn(&begun, Some(5)), (Turn::Overtaken { by: 3 }, 2));
        // Version 2 may have been removed for good.
        assert_eq!([Some(2), Some(1), None].map(|latest| turn(&begun, latest)), [(Turn::Again, 2); 3]);
    }

    #[test]
    fn only_a_request_that_is_alone_begins_again() {
        let (begun, latest) =
            (kept::with_upload_base(Metadata::default(), 2).unwrap(), version(5, Metadata::default()));
        let overtaken = (Turn::Overtaken { by: 3 }, 2);
        for (turn, versions, expected) in [
            (Turn::First, [1, 2, 2], (Turn::First, 5)),
            (Turn::First, [1, 3, 3], overtaken),
            (Turn::First, [1, 2, 3], overtaken),
            (Turn::Again, [2, 3, 3], overtaken),
        ] {
            let [read, written, now] = versions.map(|number| Version::new(number).unwrap());
            let mut attempts = Attempts::default();
            attempts.recorded(turn, read, written);
            assert_eq!(attempts.turn(begun.properties(), now, Some(&latest)), expected, "{versions:?}");
        }
    }

    #[test]
    fn a_version_names_its_upload() {
        let upload = UploadId::read("7").unwrap();
        let etag = crate::object::etag::s3::S3ETag::Content([1; 16]);
        let made = kept::of_upload(Metadata::default(), "7", &etag, None, None).unwrap();
        assert!(is_made_by(&version(1, made), &upload));
        assert!(!is_made_by(&version(1, Metadata::default()), &upload));
    }
}
