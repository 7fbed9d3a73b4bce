//! Decides what a server does at its start if its directories are, or have been, MinIO's [volume](super::volume).
//!
//! To *adopt* a volume is to import it into a store on the same disks, before any client is served. A [`Record`] on each disk says
//! how far that has come.

mod left_behind;
mod space;

use alloc::collections::BTreeMap;
use alloc::string::String;

use serde::{Deserialize, Serialize};

pub use self::left_behind::{Collector, Item, LeftBehind, MAX_ITEMS};
pub use self::space::{FileSystem, ImportedVersions, SpacePlan};

const RECORD_FORMAT: u32 = 1;

/// When MinIO last touched each disk, in nanoseconds since 1970, by a text that identifies the disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Activity(pub BTreeMap<String, u64>);

impl Activity {
    /// Whether each of these disks was there at the earlier time, and has not been touched since.
    #[must_use]
    pub fn is_unchanged_since(&self, earlier: &Self) -> bool {
        self.0.iter().all(|(disk, time)| earlier.0.get(disk) == Some(time))
    }
}

/// What the operator asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Request {
    None,
    /// Import once, and leave MinIO's files as they are.
    Keep,
    /// Import once, and delete MinIO's files along the way.
    Free,
    /// Like `Keep`, and import again whenever MinIO has written since.
    Again,
}

/// What each disk stores about an adoption.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    format: u32,
    /// It rises with each change. A disk that was away has an older record.
    sequence: u64,
    pub is_complete: bool,
    /// The [fingerprint](super::volume::Survey::fingerprint) of the volume that is or was imported.
    pub fingerprint: String,
    /// As long as this stays the same, MinIO has not run.
    pub activity: Activity,
    /// Whether MinIO has written something that the operator did not want to be imported.
    pub has_ignored_changes: bool,
    /// Whether MinIO has written between two attempts at the import.
    pub was_written_meanwhile: bool,
    /// What the operator has agreed to go without. Once the import is complete, this is what it has really left behind.
    pub accepted: LeftBehind,
    /// What waits for the operator's consent.
    pub pending: LeftBehind,
}

/// What a start finds in its directories.
#[derive(Debug, Clone, Default)]
pub struct Found {
    /// It has an entry for each directory with MinIO's files. A disk that fails is left out, because it says nothing about MinIO.
    pub activity: Activity,
    /// Whether one of these directories is not a disk of the store yet.
    pub has_new_disk: bool,
    /// On how many of them MinIO has been kept from starting, because its files are being freed.
    pub disabled_disks: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Start {
    Serve,
    /// Begin or resume the import.
    Import,
    /// MinIO has run since the adoption. Its fingerprint tells whether it has written.
    CheckForWrites,
    Refuse(Refusal),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refusal {
    /// There is MinIO's data, and the operator has not asked to adopt it.
    NotAsked,
    /// The import is incomplete, and the operator has not asked to resume it.
    Interrupted,
    /// The import is incomplete, and MinIO's files are gone.
    VolumeGone,
    /// MinIO's files were freed for a store that is not in these directories.
    StoreGone,
}

/// Why a record cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecordError {
    Damaged,
    /// A later release has written it.
    Newer,
}

impl Record {
    /// # Errors
    /// If the text is not a record of this release or an earlier one.
    pub fn parse(bytes: &[u8]) -> Result<Self, RecordError> {
        let value: serde_json::Value = serde_json::from_slice(bytes).map_err(|_| RecordError::Damaged)?;
        if value["format"].as_u64().is_some_and(|format| format > RECORD_FORMAT.into()) {
            return Err(RecordError::Newer);
        }
        Self::deserialize(value).map_err(|_| RecordError::Damaged)
    }

    /// The latest of the records on several disks.
    pub fn latest(records: impl IntoIterator<Item = Self>) -> Option<Self> {
        records.into_iter().max_by_key(|record| record.sequence)
    }

    /// Call this once for each change, before the record is stored.
    pub const fn advance(&mut self) {
        self.format = RECORD_FORMAT;
        self.sequence = self.sequence.saturating_add(1);
    }

    #[must_use]
    pub fn to_text(&self) -> String {
        alloc::format!("{:#}\n", crate::base::json::to_value(self))
    }

    /// Notes that an import of the volume with this fingerprint begins or is resumed.
    pub fn begin_import(&mut self, fingerprint: String, activity: Activity) {
        if fingerprint != self.fingerprint {
            // The fingerprint also changes if a disk is added, or if files have become readable.
            let has_run =
                activity.0.iter().any(|(disk, time)| self.activity.0.get(disk).is_some_and(|known| known != time));
            let was_written_meanwhile = !self.is_complete && (has_run || self.was_written_meanwhile);
            // The operator has accepted a list about other content.
            *self = Self { sequence: self.sequence, fingerprint, was_written_meanwhile, ..Self::default() };
        }
        self.is_complete = false;
        self.activity = activity;
    }

    /// Accepts the pending list if this is its code. Returns whether that has changed anything.
    pub fn accept(&mut self, code: Option<&str>) -> bool {
        let is_accepted =
            !self.pending.is_empty() && code.is_some_and(|code| code.eq_ignore_ascii_case(&self.pending.code()));
        if is_accepted {
            self.accepted.extend(&core::mem::take(&mut self.pending));
        }
        is_accepted
    }

    /// Makes the list wait for the operator, unless all of it was accepted before. Returns whether it has to wait.
    pub fn propose(&mut self, list: &LeftBehind) -> bool {
        let is_new = !self.accepted.covers(list);
        self.pending = if is_new { list.clone() } else { LeftBehind::default() };
        is_new
    }
}

/// Decides how a start goes on. `record` is the latest one on its disks.
#[must_use]
pub fn decide(record: Option<&Record>, request: Request, found: &Found) -> Start {
    let has_volume = !found.activity.0.is_empty();
    let is_disabled = found.disabled_disks >= found.activity.0.len();
    let is_asked = request != Request::None;
    match record {
        None if !has_volume => Start::Serve,
        None if found.disabled_disks > 0 => Start::Refuse(Refusal::StoreGone),
        None if is_asked => Start::Import,
        None => Start::Refuse(Refusal::NotAsked),
        Some(record) if !record.is_complete && !has_volume => Start::Refuse(Refusal::VolumeGone),
        Some(record) if !record.is_complete && is_asked => Start::Import,
        Some(record) if !record.is_complete => Start::Refuse(Refusal::Interrupted),
        Some(_) if found.has_new_disk && !is_asked => Start::Refuse(Refusal::NotAsked),
        // The freed files make the fingerprint useless, and MinIO cannot start anyway.
        Some(_) if is_disabled && !found.has_new_disk => Start::Serve,
        Some(record) if found.activity.is_unchanged_since(&record.activity) => Start::Serve,
        Some(_) => Start::CheckForWrites,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn requests() -> impl Strategy<Value = Request> {
        prop::sample::select(&[Request::None, Request::Keep, Request::Free, Request::Again][..])
    }

    proptest! {
        #[test]
        fn nothing_is_served_before_the_import_and_nothing_is_imported_unasked(
            is_complete: Option<bool>,
            request in requests(),
            times in prop::collection::btree_map("[abc]", 0..2_u64, 0..3),
            has_new_disk: bool,
            disabled_disks in 0..3_usize,
        ) {
            let adopted = Activity([("a".into(), 0), ("b".into(), 0)].into());
            let record = is_complete.map(|is_complete| Record { is_complete, activity: adopted, ..Record::default() });
            let has_volume = !times.is_empty();
            // The disk `c` was missing at the adoption, even if its time is that of another one.
            let may_have_changed = times.contains_key("c") || times.values().any(|time| *time == 1);
            let is_disabled = disabled_disks >= times.len();
            let start = decide(record.as_ref(), request, &Found { activity: Activity(times), has_new_disk, disabled_disks });
            if start == Start::Import {
                prop_assert!(request != Request::None && is_complete != Some(true));
            }
            if start == Start::Serve {
                prop_assert!(is_complete == Some(true) || (is_complete.is_none() && !has_volume));
                prop_assert!(!may_have_changed || is_disabled);
            }
        }
    }

    fn list(subjects: &[&str]) -> LeftBehind {
        let mut list = LeftBehind::default();
        subjects.iter().for_each(|subject| list.add(Item::about(subject, "it cannot come")));
        list
    }

    #[test]
    fn a_code_accepts_only_its_own_list() {
        let mut record = Record::default();
        record.begin_import("first".into(), Activity::default());
        assert!(record.propose(&list(&["a"])));
        let code = record.pending.code();
        assert!(!record.accept(None) && !record.accept(Some("other")) && record.accept(Some(&code)));
        assert!(!record.propose(&list(&["a"])));
        assert!(record.propose(&list(&["b"])) && !record.accept(Some(&code)));
        assert_eq!(record.pending, list(&["b"]));

        record.begin_import("second".into(), Activity::default());
        assert!(record.accepted.is_empty());
    }

    #[test]
    fn a_cause_that_changes_at_each_start_can_be_accepted() {
        let with_cause = |cause| {
            let mut list = LeftBehind::default();
            list.add(Item::about("a setting", cause));
            list
        };
        let mut record = Record::default();
        record.propose(&with_cause("first"));
        record.accept(Some(&record.pending.code()));
        assert!(!record.propose(&with_cause("second")));
    }

    #[test]
    fn only_a_minio_that_has_run_counts_as_having_written_meanwhile() {
        let activity =
            |times: &[u64]| Activity((0..).zip(times).map(|(disk, time)| (alloc::format!("{disk}"), *time)).collect());
        let mut record = Record::default();
        record.begin_import("one pool".into(), activity(&[1]));
        record.begin_import("two pools".into(), activity(&[1, 2]));
        assert!(!record.was_written_meanwhile);
        record.begin_import("written".into(), activity(&[3, 2]));
        assert!(record.was_written_meanwhile);
    }

    #[test]
    fn a_record_of_format_1_is_read() {
        let text = br#"{"format":1,"sequence":3,"is_complete":true,"fingerprint":"ab","activity":{"0a":7},"has_ignored_changes":false,
            "was_written_meanwhile":false,"pending":[],
            "accepted":[{"subject":"b/k","version":{"bucket":"b","key":"k","id":"null"},"cause":"SSE-C"}]}"#;
        let record = Record::parse(text).unwrap();
        assert!(record.is_complete && record.accepted.has_key("b", "k") && !record.accepted.has_key("b", "k2"));
        assert_eq!(Record::parse(record.to_text().as_bytes()), Ok(record));
        assert_eq!(Record::parse(br#"{"format":2}"#), Err(RecordError::Newer));
        assert_eq!(Record::parse(br#"{"format":1}"#), Err(RecordError::Damaged));
    }
}
