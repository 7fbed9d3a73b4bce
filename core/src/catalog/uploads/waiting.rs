//! Superseded: the texts by which catalogs up to schema 6 kept all [queues](crate::catalog::clearing::Queue) of uploads in one table.

#![allow(deprecated, reason = "these items use each other")]

use alloc::string::String;
use core::time::Duration;

use super::single::first_recent_id;
use crate::base::time::WallTime;
use crate::catalog::uploads::id::UploadId;

/// Begins the note of an unfinished upload. This sorts behind the IDs of all uploads.
#[deprecated(note = "a catalog has a table for each `clearing::Queue`")]
pub const UNFINISHED: &str = "g";
/// Begins the text of a waiting upload. This sorts behind the texts of all others.
const WAITING: &str = "h";
/// Sorts behind the texts of all waiting uploads.
const BEHIND: &str = "i";
/// The latest time that fits into a text.
const LATEST: u64 = 0xffff_ffff_ffff;

/// An upload that catalogs look at, because it may be dead. They list these uploads by their [text](Self::text).
#[deprecated(note = "a catalog has a table for each `clearing::Queue`")]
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
        waits.then(|| Self { until: now + parts_after, upload: found.upload.clone() })
    }

    /// Reads the text of a waiting upload; `None` if it is another one.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (until, id) = text.strip_prefix(WAITING)?.split_at_checked(12)?;
        let until = u64::from_str_radix(until, 16).ok().map(WallTime::from_millis)?;
        Some(Self { until, upload: UploadId::new(id)? })
    }

    /// The texts sort by time.
    #[must_use]
    pub fn text(&self) -> String {
        alloc::format!("{WAITING}{:012x}{}", self.until.as_millis().min(LATEST), self.upload.as_str())
    }

    /// Texts from [`FIRST`](Self::FIRST) up to this one, but without it, are of uploads that wait no longer. If parts
    /// do not wait at all, these are all of them.
    #[must_use]
    pub fn end_of_due(now: WallTime, parts_after: Duration) -> String {
        if parts_after.is_zero() {
            return BEHIND.into();
        }
        alloc::format!("{WAITING}{:012x}", now.as_millis().saturating_add(1).min(LATEST))
    }

    /// Sorts before the texts of all waiting uploads, and behind those of all others.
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
