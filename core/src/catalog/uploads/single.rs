//! Uploads of one part that an API server makes by itself. The part is a blob that was [shared](crate::catalog::share), or
//! the body of a PUT that cannot be one blob.
//!
//! No client knows such an upload, so it has no row. The catalog notes it with the part of a PUT, until an object
//! refers to that. An API server that is killed in between leaves the note. The upload is dead when the note is
//! [too old](UNFINISHED_FOR).

use alloc::string::String;
use core::time::Duration;

use super::parts_prefix;
#[allow(deprecated, reason = "they stay at their place")]
pub use super::waiting::{MayBeDead, UNFINISHED, first_recent_note, note_of};
use crate::base::time::WallTime;
use crate::catalog::uploads::id::UploadId;
use crate::object::{BlobId, Bucket, ObjectPath};

/// The IDs of these uploads begin with this text. The IDs of clients' uploads are random, and one in 2^48 does.
pub const SINGLE: &str = "ffffffffffff";

/// How long the catalog keeps the part of such an upload if no object refers to it. The time counts from the first byte
/// of the body, which may take hours.
pub const UNFINISHED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// A new ID: [`SINGLE`], the time in milliseconds, and 96 random bits, all in hexadecimal digits.
#[must_use]
pub fn single_upload(now: WallTime, random: u128) -> Option<UploadId> {
    UploadId::new(&alloc::format!("{SINGLE}{:012x}{:024x}", now.as_millis() & 0xffff_ffff_ffff, random >> 32))
}

/// The ID for a blob that is shared. A restored catalog may share it a second time, and a blob can be only one part. So the ID
/// depends on nothing else. No time begins with `ffff`.
pub(crate) fn upload_sharing(blob: BlobId) -> Option<UploadId> {
    UploadId::new(&alloc::format!("{SINGLE}ffff{:032x}", u128::from_be_bytes(blob.to_bytes())))
}

/// Whether an API server has made this upload of one request.
#[must_use]
pub fn is_single(upload: &UploadId) -> bool {
    upload.as_str().starts_with(SINGLE)
}

/// Where a new single upload has its part. Unlike those of other uploads, it needs no random token.
pub(crate) fn part_path(upload: &UploadId) -> Option<ObjectPath> {
    let key = alloc::format!("{}00001/0000000000000000", parts_prefix(upload));
    Some(ObjectPath { bucket: Bucket::uploads(), key: key.parse().ok()? })
}

/// The single uploads from this id on may still be finished.
pub(crate) fn first_recent_id(now: WallTime) -> String {
    let before = now.as_millis().saturating_sub(u64::try_from(UNFINISHED_FOR.as_millis()).unwrap_or(u64::MAX));
    alloc::format!("{SINGLE}{before:012x}")
}

#[cfg(test)]
mod tests {
    use super::super::is_upload_id;
    use super::*;

    #[test]
    fn only_an_id_that_is_a_day_old_comes_before_the_recent_ones() {
        let begun = WallTime::from_millis(1_800_000_000_000);
        let upload = single_upload(begun, u128::MAX).unwrap();
        assert!(is_upload_id(upload.as_str()) && is_single(&upload), "{upload:?}");
        let is_recent = |now| *upload.as_str() >= *first_recent_id(now);
        assert!(is_recent(begun) && is_recent(begun + UNFINISHED_FOR));
        assert!(!is_recent(begun + UNFINISHED_FOR + Duration::from_millis(1)));
    }
}
