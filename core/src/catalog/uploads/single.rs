//! Uploads of one part that an API server makes by itself. The part is a blob that was [shared](crate::catalog::share), or
//! the body of a PUT that cannot be one blob.
//!
//! No client knows such an upload, so it has no row. The catalog notes it with the part of a PUT, until an object
//! refers to that. An API server that is killed in between leaves the note. The upload is dead when the note is
//! [too old](UNFINISHED_FOR).

use alloc::string::String;
use core::time::Duration;

use super::parts_prefix;
use crate::catalog::uploads::id::UploadId;
use crate::catalog::{Bucket, ObjectPath};
use crate::time::WallTime;

/// The IDs of these uploads begin with this text. The IDs of clients' uploads are random, and one in 2^48 does.
pub const SINGLE: &str = "ffffffffffff";

/// How long the catalog keeps the part of such an upload if no object refers to it. The time counts from the first byte
/// of the body, which may take hours.
pub const UNFINISHED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// Begins a note. This sorts behind the IDs of all uploads.
pub const UNFINISHED: &str = "g";

/// A new ID: [`SINGLE`], the time in milliseconds, and 96 random bits, all in hexadecimal digits.
#[must_use]
pub fn single_upload(now: WallTime, random: u128) -> Option<UploadId> {
    UploadId::new(&alloc::format!("{SINGLE}{:012x}{:024x}", now.as_millis() & 0xffff_ffff_ffff, random >> 32))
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

/// An upload that catalogs look at, because it may be dead. They list these uploads by their [text](Self::text).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MayBeDead {
    /// Whether this is the note of an upload that was not finished in time. These come last.
    pub is_unfinished: bool,
    pub upload: UploadId,
}

impl MayBeDead {
    /// Reads the text of an upload; `None` if it is another one.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (is_unfinished, id) = text.strip_prefix(UNFINISHED).map_or((false, text), |id| (true, id));
        Some(Self { is_unfinished, upload: UploadId::new(id)? })
    }

    /// The ID, or the note.
    #[must_use]
    pub fn text(&self) -> String {
        if self.is_unfinished { note_of(&self.upload) } else { self.upload.as_str().into() }
    }

    /// Whether the parts must stay. `is_there` is as for [`NeededUpload::is_met`](super::NeededUpload::is_met).
    #[must_use]
    pub const fn lives(&self, is_there: bool, is_referred_to: bool) -> bool {
        is_referred_to || (is_there && !self.is_unfinished)
    }
}

/// The text by which a catalog notes an upload that no object refers to yet.
#[must_use]
pub fn note_of(upload: &UploadId) -> String {
    alloc::format!("{UNFINISHED}{}", upload.as_str())
}

/// Texts from this one on are notes of uploads that may still be finished.
#[must_use]
pub fn first_recent_note(now: WallTime) -> String {
    let before = now.as_millis().saturating_sub(u64::try_from(UNFINISHED_FOR.as_millis()).unwrap_or(u64::MAX));
    alloc::format!("{UNFINISHED}{SINGLE}{before:012x}")
}

#[cfg(test)]
mod tests {
    use super::super::is_upload_id;
    use super::*;

    #[test]
    fn only_a_note_that_is_a_day_old_comes_before_the_recent_ones() {
        let begun = WallTime::from_millis(1_800_000_000_000);
        let upload = single_upload(begun, u128::MAX).unwrap();
        assert!(is_upload_id(upload.as_str()) && is_single(&upload), "{upload:?}");
        let is_recent = |now| note_of(&upload) >= first_recent_note(now);
        assert!(is_recent(begun) && is_recent(begun + UNFINISHED_FOR));
        assert!(!is_recent(begun + UNFINISHED_FOR + Duration::from_millis(1)));
        assert!(*upload.as_str() < *first_recent_note(WallTime::EPOCH), "an ID is never held back");
    }

    #[test]
    fn the_texts_sort_like_the_values() {
        let upload = |random: u128| single_upload(WallTime::EPOCH, random << 32).unwrap();
        let [one, other, noted] = [(1, false), (2, false), (0, true)]
            .map(|(number, is_unfinished)| MayBeDead { is_unfinished, upload: upload(number) });
        assert!(one < other && other < noted);
        assert!(one.text() < other.text() && other.text() < noted.text());
        for upload in [one, other, noted] {
            assert_eq!(MayBeDead::read(&upload.text()), Some(upload));
        }
        assert_eq!(MayBeDead::read(""), None);
    }
}
