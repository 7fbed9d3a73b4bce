//! Deprecated: how catalogs up to schema 6 kept all [queues](crate::catalog::clearing::Queue) of uploads in one table. Lode no
//! longer uses this module. It remains for programs that were written against earlier releases.
//!
//! Each entry of that table was a text, whose prefix sorted it into its queue. Upload IDs are hexadecimal, so they sort before `g`.
//!
//! | text                                          | meaning                                              |
//! |-----------------------------------------------|------------------------------------------------------|
//! | the ID                                        | The upload may be dead.                              |
//! | `g` and the ID                                | A [single](super::single) upload is unfinished.      |
//! | `h`, a time in 12 hexadecimal digits, the ID  | The upload is dead, and its parts stay until then.   |

#![allow(deprecated, reason = "these items use each other")]

use alloc::string::String;
use core::time::Duration;

use super::id::UploadId;
use super::single::first_recent_id;
use crate::base::time::WallTime;

/// The prefix of the entry, or *note*, for an unfinished upload. It sorts after the IDs of all uploads.
#[deprecated(note = "a catalog has a table for each `clearing::Queue`")]
pub const UNFINISHED: &str = "g";
/// The prefix of the text for a waiting upload. It sorts after the texts of all others.
const WAITING: &str = "h";
/// Sorts after the texts of all waiting uploads.
const AFTER_WAITING: &str = "i";
/// The latest time that fits into a text.
const MAX_MILLIS: u64 = 0xffff_ffff_ffff;

/// An upload that catalogs look at, because it may be dead. They list these uploads by their [text](Self::text).
#[deprecated(note = "a catalog has a table for each `clearing::Queue`")]
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MayBeDead {
    /// Whether this is the note of an upload that was not finished in time. These come last.
    pub is_unfinished: bool,
    pub upload: UploadId,
}

impl MayBeDead {
    /// Parses what [`text`](Self::text) returns. `None` if it contains no valid ID.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let is_unfinished = text.starts_with(UNFINISHED);
        let id = text.strip_prefix(UNFINISHED).unwrap_or(text);
        Some(Self { is_unfinished, upload: UploadId::new(id)? })
    }

    /// The upload's entry in the table: its ID, or its note if it is unfinished.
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
#[deprecated(note = "a catalog has a table for each `clearing::Queue`")]
#[must_use]
pub fn note_of(upload: &UploadId) -> String {
    alloc::format!("{UNFINISHED}{}", upload.as_str())
}

/// Texts from this one on are notes of uploads that may still be finished.
#[deprecated(note = "a catalog has a table for each `clearing::Queue`")]
#[must_use]
pub fn first_recent_note(now: WallTime) -> String {
    alloc::format!("{UNFINISHED}{}", first_recent_id(now))
}

/// A dead upload, and how long its parts stay.
#[deprecated(note = "a catalog has a table for each `clearing::Queue`")]
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WaitingUpload {
    pub until: WallTime,
    pub upload: UploadId,
}

impl WaitingUpload {
    /// The upload as a catalog notes it, if its parts must wait for `parts_after`. `lives` is as told by
    /// [`MayBeDead::lives`]. Nobody can read the part of a single upload that was not finished, so it does not wait.
    #[must_use]
    pub fn of(found: &MayBeDead, lives: bool, now: WallTime, parts_after: Duration) -> Option<Self> {
        let waits = !lives && !found.is_unfinished && !parts_after.is_zero();
        if waits { Some(Self { until: now + parts_after, upload: found.upload.clone() }) } else { None }
    }

    /// Parses what [`text`](Self::text) returns. `None` for any other text.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (until, id) = text.strip_prefix(WAITING)?.split_at_checked(12)?;
        let until = u64::from_str_radix(until, 16).ok().map(WallTime::from_millis)?;
        Some(Self { until, upload: UploadId::new(id)? })
    }

    /// The upload's entry in the table. These entries sort by time.
    #[must_use]
    pub fn text(&self) -> String {
        alloc::format!("{WAITING}{:012x}{}", self.until.as_millis().min(MAX_MILLIS), self.upload.as_str())
    }

    /// The exclusive end of the range of texts, beginning at [`FIRST`](Self::FIRST), whose uploads have waited long enough. If
    /// `parts_after` is zero, the range covers all waiting uploads.
    #[must_use]
    pub fn end_of_due(now: WallTime, parts_after: Duration) -> String {
        if parts_after.is_zero() {
            return AFTER_WAITING.into();
        }
        alloc::format!("{WAITING}{:012x}", now.as_millis().saturating_add(1).min(MAX_MILLIS))
    }

    /// Sorts before the texts of all waiting uploads, and after those of all others.
    pub const FIRST: &str = WAITING;
}

#[cfg(test)]
mod tests {
    use super::super::single::single_upload;
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn an_upload_waits_until_its_time_is_over() {
        let now = WallTime::from_millis(1_800_000_000_000);
        let upload = single_upload(now, u128::MAX).unwrap();
        let found = |is_unfinished| MayBeDead { is_unfinished, upload: upload.clone() };
        let waiting = WaitingUpload::of(&found(false), false, now, HOUR).unwrap();
        assert_eq!(WaitingUpload::read(&waiting.text()), Some(waiting.clone()));
        let is_due = |now, parts_after| waiting.text() < WaitingUpload::end_of_due(now, parts_after);
        assert!(is_due(now + HOUR, HOUR) && !is_due(now + (HOUR - Duration::from_millis(1)), HOUR));
        assert!(is_due(now, Duration::ZERO));
        assert!(*WaitingUpload::FIRST > *note_of(&upload) && *WaitingUpload::FIRST < *waiting.text());
        for (found, lives, parts_after) in
            [(found(true), false, HOUR), (found(false), true, HOUR), (found(false), false, Duration::ZERO)]
        {
            assert_eq!(WaitingUpload::of(&found, lives, now, parts_after), None);
        }
    }

    #[test]
    fn the_last_time_is_never_over() {
        let upload = single_upload(WallTime::EPOCH, 0).unwrap();
        let found = MayBeDead { is_unfinished: false, upload };
        let waiting = WaitingUpload::of(&found, false, WallTime::EPOCH, Duration::MAX).unwrap();
        assert!(waiting.text() >= WaitingUpload::end_of_due(WallTime::EPOCH + Duration::MAX, HOUR));
        assert_eq!(WaitingUpload::read("g"), None);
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
