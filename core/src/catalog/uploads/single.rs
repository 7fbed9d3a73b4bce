//! *Single uploads*: uploads with one part, which an API server makes by itself. The part is either a blob that was
//! [shared](crate::catalog::share) for a copy, or the body of a PUT that cannot be stored as the object's own blob.
//!
//! No client knows such an upload, so it has no row in the table of uploads. Instead, when the part of a PUT is committed, the catalog
//! lists the upload as *unfinished*, until an object refers to the part. If the API server is killed in between, the upload stays
//! on that list, and counts as dead once it is [too old](UNFINISHED_FOR). Its ID contains its start time for that purpose.

use alloc::string::String;
use core::time::Duration;

use super::id::{UploadId, parts_prefix};
use crate::base::time::WallTime;
use crate::object::{BlobId, Bucket, ObjectPath};

#[doc(hidden)]
pub use crate::compat::old_paths::catalog_uploads_single::*;

/// The IDs of single uploads begin with this text. The IDs of clients' uploads are random, so only one in 2^48 of them does.
pub const SINGLE: &str = "ffffffffffff";

/// How long the catalog keeps the part of such an upload if no object refers to it. The time counts from the first byte
/// of the body, which may take hours.
pub const UNFINISHED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// A new ID: [`SINGLE`], the time in milliseconds, and 96 random bits, all in hexadecimal digits.
#[must_use]
pub fn single_upload(now: WallTime, random: u128) -> Option<UploadId> {
    let time_48_bits = now.as_millis() & 0xffff_ffff_ffff;
    let random_96_bits = random >> 32;
    UploadId::new(&alloc::format!("{SINGLE}{time_48_bits:012x}{random_96_bits:024x}"))
}

/// The ID of the upload whose part this blob becomes when it is shared.
///
/// The ID depends only on the blob, because a restored catalog may share the blob a second time, and it must then become the same
/// part. It cannot collide with an ID from [`single_upload`], because no time begins with `ffff`.
pub(crate) fn upload_sharing(blob: BlobId) -> Option<UploadId> {
    UploadId::new(&alloc::format!("{SINGLE}ffff{:032x}", u128::from_be_bytes(blob.to_bytes())))
}

/// Whether this is the ID of a single upload.
#[must_use]
pub fn is_single(upload: &UploadId) -> bool {
    upload.as_str().starts_with(SINGLE)
}

/// The path of the part of a new single upload. The keys of other parts end with a random token, but this one needs none.
pub(crate) fn part_path(upload: &UploadId) -> Option<ObjectPath> {
    let key = alloc::format!("{}00001/0000000000000000", parts_prefix(upload));
    Some(ObjectPath { bucket: Bucket::uploads(), key: key.parse().ok()? })
}

/// Single uploads whose IDs sort before this text are too old to be finished.
pub(crate) fn first_recent_id(now: WallTime) -> String {
    let max_age_millis = u64::try_from(UNFINISHED_FOR.as_millis()).unwrap_or(u64::MAX);
    let earliest_start = now.as_millis().saturating_sub(max_age_millis);
    alloc::format!("{SINGLE}{earliest_start:012x}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::extents::is_upload_id;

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
