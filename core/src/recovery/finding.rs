//! Combines all [clues](Clue) about one blob into a *finding*: which version the blob is, and what state that version has now.
//!
//! An *entry* is an entry in the change log, and its *revision* is its time in milliseconds. A *field* is a part of a version
//! that is logged separately, such as its retention. A *sharing* is a server-side copy that has turned the version's blob into a
//! part of a hidden upload, and has given the version a manifest instead.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::clue::Clue;
use super::parts::upload_of;
use crate::base::time::WallTime;
use crate::catalog::changes::{Entry, Fact, Subject, VersionField};
use crate::catalog::rebuild::{FoundCopy, is_readable};
use crate::catalog::share::SHARES;
use crate::catalog::{BucketVersioning, HeldBlob, Lock, LockChange, State, VersionRecord, Versioning, lock, tagging};
use crate::object::origin::Origin;
use crate::object::{BlobId, Described, ObjectPath, Properties, Version, VersionLabel};
use crate::s3::kept::{ACL, ACL_IS_LOGGED, TAGGING};

/// The revisions that one transaction gives differ by less than this.
pub(super) const ONE_TRANSACTION_MILLIS: u64 = 1000;

/// Orders the writes to a key. Time comes first, because a catalog that was restored from a backup uses numbers again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WriteOrder {
    pub(super) written: WallTime,
    pub(super) version: Version,
}

#[derive(Debug, Clone)]
struct LoggedVersion {
    path: ObjectPath,
    record: VersionRecord,
}

/// All statements about one blob.
#[derive(Debug, Clone, Default)]
pub(super) struct Finding {
    /// The copies and shards that were found on the data servers.
    pub(super) copies: Vec<FoundCopy>,
    /// Its version in the catalog that is being recovered.
    pub(super) held: Option<HeldBlob>,
    /// The same if that catalog has it as a kept version.
    pub(super) held_as_kept: Option<HeldBlob>,
    /// Its version by the latest entry.
    logged: Option<LoggedVersion>,
    /// The latest revision of each field that has entries; under `None`, that of the whole version.
    pub(super) revisions: BTreeMap<Option<VersionField>, u64>,
    /// The properties in the entries that count for these fields; under `None`, for all others.
    fields: BTreeMap<Option<VersionField>, Properties>,
    /// Whether the log or the catalog says that its version was removed.
    pub(super) is_gone: bool,
    /// Whether it is a delete marker with the version ID `null`.
    pub(super) is_null_marker: bool,
    /// Whether it is a delete marker to which an earlier recovery has [given an ID](super::displaced::confirm_marker_ids).
    pub(super) has_id_from_recovery: bool,
    /// Where it comes from, if it is a delete marker that was copied from another store.
    pub(super) marker_origin: Option<Origin>,
    logged_label: Option<VersionLabel>,
    /// Even a damaged label can prove that the blob was committed, because a label is written only after the commit.
    pub(super) has_damaged_label: bool,
    /// The mark of versioning that it gets [instead of the one on its disks](Self::follow_versioning).
    pub(super) corrected_mark: Option<Versioning>,
    /// The part of an upload that it became when it was [shared](super::sharing).
    part: Option<HeldBlob>,
    /// The version in which it took the place of a shared blob, if it is such a manifest.
    manifest_of: Option<VersionLabel>,
    /// The revisions of the sharings that this manifest stands for.
    sharing_revisions: Vec<u64>,
    /// The [notes](Clue::Note) about it, oldest first.
    notes: Vec<Properties>,
}

impl Finding {
    /// `None` if a line is no clue.
    pub(super) fn from_lines<'a>(lines: impl IntoIterator<Item = &'a str>) -> Option<Self> {
        let mut finding = Self::default();
        for line in lines {
            match Clue::from_line(line)? {
                Clue::Copy(copy) => finding.copies.push(copy),
                Clue::Held(held) => finding.held = Some(held),
                Clue::Kept(kept) => finding.held_as_kept = Some(kept),
                Clue::Part(part) => finding.part = Some(part),
                Clue::Manifest { label, revision } => {
                    finding.manifest_of = Some(label);
                    finding.sharing_revisions.push(revision);
                }
                Clue::Label(label) => finding.logged_label = Some(label),
                Clue::DamagedLabel => finding.has_damaged_label = true,
                Clue::Gone => finding.is_gone = true,
                Clue::Note(note) => finding.notes.push(note),
                Clue::Logged(entry) => finding.add_entry(entry)?,
            }
        }
        // A shared blob has left its version. Removals, entries and notes are about that version, and not about the part.
        let is_held_as_part = finding.held.as_ref().is_some_and(|held| upload_of(&held.path).is_some());
        if is_held_as_part {
            finding.is_gone = false;
        }
        if is_held_as_part || finding.part.is_some() {
            finding.logged = None;
            finding.revisions.clear();
            finding.fields.clear();
            finding.notes.clear();
        }
        // A placeholder is in the catalog only if a recovery was interrupted before it could remove it.
        if finding.held.as_ref().is_some_and(|held| held.record.blob.is_placeholder()) {
            finding.is_gone = true;
        }
        Some(finding)
    }

    /// Entries come in the order of their revisions. `None` if this one is not about a version.
    fn add_entry(&mut self, Entry { change, fact, .. }: Entry) -> Option<()> {
        let field = if let Subject::VersionField { field, .. } = change.subject { Some(field) } else { None };
        let (Subject::Version { path, .. } | Subject::VersionField { path, .. }) = change.subject else { return None };
        self.is_null_marker |= matches!(fact, Fact::NullMarker(_) | Fact::ForeignMarker { is_null: true, .. });
        if let Fact::ForeignMarker { origin, .. } = &fact {
            self.marker_origin = Some(Origin::clone(origin));
        }
        let (Fact::Version(record) | Fact::NullMarker(record) | Fact::ForeignMarker { record, .. }) = fact else {
            return None;
        };
        if let State::Object(stored) = &record.state {
            self.set_field(field, stored.metadata.properties(), record.written, change.revision);
        }
        self.revisions.insert(field, change.revision);
        self.logged = Some(LoggedVersion { path, record });
        Some(())
    }

    /// Applies the properties of an entry to one field, or to the whole version if `field` is `None`.
    fn set_field(&mut self, field: Option<VersionField>, new: &Properties, written: WallTime, revision: u64) {
        // A restored catalog that lacked a retention in compliance mode may have allowed what that forbids.
        if field == Some(VersionField::Retention)
            && let Some(earlier) = self.fields.get(&field).or_else(|| self.fields.get(&None))
        {
            let change = LockChange::Retention(Lock::from_properties(new).retention);
            let bypasses_governance = true;
            if !Lock::from_properties(earlier).allows(
                change,
                written,
                WallTime::from_millis(revision),
                bypasses_governance,
            ) {
                return;
            }
        }
        // An entry about the whole version replaces those about its fields. But a sharing logs the whole version without changing
        // any field, and its catalog may have lacked such changes.
        let is_of_sharing = self.sharing_revisions.iter().any(|at| at.abs_diff(revision) < ONE_TRANSACTION_MILLIS);
        if field.is_none() && !is_of_sharing {
            // Nor does an entry replace them if it changes the versioning mark, as when a recovery gives the version an ID.
            self.fields.retain(|_, earlier| earlier.versioning() != new.versioning());
        }
        self.fields.insert(field, new.clone());
        self.fields.entry(None).or_insert_with(|| new.clone());
    }

    /// Corrects an object whose bucket changed its versioning while the object arrived. The disks have the mark from the start of
    /// the write, the catalog gave it the mark from the time of the commit, and the log may not have that correction yet.
    ///
    /// | the disks say | the bucket's versioning is | without the correction, the object would         |
    /// |---------------|----------------------------|--------------------------------------------------|
    /// | suspended     | enabled                    | replace the version `null`                       |
    /// | no mark       | suspended                  | stay as an old version after it was overwritten  |
    ///
    /// A write under a change that the log lacks can look the same. It is corrected too, since that change is undone.
    /// The other cases need no correction: their clients are answered only when the log has the mark, or the mark changes nothing.
    pub(super) fn follow_versioning(&mut self, logged: BucketVersioning) {
        if self.is_known() || self.label().is_none_or(|label| label.written <= logged.since) {
            return;
        }
        let outdated_mark = match logged.mode {
            Versioning::Enabled => Some(Versioning::Suspended),
            // Earlier releases did not mark every object.
            Versioning::Suspended if self.blob().and_then(BlobId::commit_proof).is_none() => return,
            Versioning::Suspended => None,
        };
        self.correct_mark(outdated_mark, logged.mode);
    }

    /// Replaces a versioning mark on the copies of an object. `outdated_mark` is `None` for copies that have no mark.
    pub(super) fn correct_mark(&mut self, outdated_mark: Option<Versioning>, mark: Versioning) {
        for copy in self.copies.iter_mut().filter(|copy| copy.description.what != Described::Tombstone) {
            let properties = copy.description.properties();
            if properties.versioning() != outdated_mark || properties.has_mark_of_origin() {
                continue;
            }
            let corrected = properties.clone().with_versioning(Some(mark));
            // If the properties have no room for the mark, the catalog could not add it either.
            self.corrected_mark = corrected.versioning();
            copy.description = copy.description.clone().with_properties(corrected);
        }
    }

    /// Whether this object has an ID, although it was stored as the version `null`.
    pub(super) fn has_id_despite_its_copies(&self) -> bool {
        let was_null =
            self.copies.iter().any(|copy| copy.description.properties().versioning() == Some(Versioning::Suspended));
        let has_id = || self.properties().is_some_and(|all| all.versioning() == Some(Versioning::Enabled));
        self.corrected_mark == Some(Versioning::Enabled) || (was_null && has_id())
    }

    /// Whether an entry about something else [carries its label](Entry::labels).
    pub(super) const fn has_logged_label(&self) -> bool {
        self.logged_label.is_some()
    }

    /// Treats its copies as if they had never got a label, and a manifest as if it had not been used.
    pub(super) fn forget_label(&mut self) {
        self.copies.iter_mut().for_each(|copy| copy.label = None);
        self.has_damaged_label = false;
        self.manifest_of = None;
    }

    /// The number of the version that it was to share, if it is such a manifest.
    pub(super) fn shared_version(&self) -> Option<Version> {
        self.copies.iter().find_map(|copy| copy.description.properties().get(SHARES)?.parse().ok())
    }

    /// Whether this is a manifest that was to share a blob, and is not known to have done so.
    pub(super) fn is_unused_manifest(&self) -> bool {
        let shares = |copy: &FoundCopy| copy.description.properties().get(SHARES).is_some();
        self.held.is_none() && self.manifest_of.is_none() && self.copies.iter().any(shares)
    }

    /// Whether a copy or enough shards were found.
    pub(super) fn is_readable(&self) -> bool {
        is_readable(self.copies.iter().map(|copy| &copy.on))
    }

    /// `None` if neither the catalog nor a data server has it.
    pub(super) fn blob(&self) -> Option<BlobId> {
        self.held.as_ref().map(|held| held.record.blob).or_else(|| self.copies.first().map(|copy| copy.blob))
    }

    /// The version as the log or the catalog has it. That counts more than what data servers were told.
    fn known(&self) -> Option<(&ObjectPath, &VersionRecord)> {
        if let Some(logged) = &self.logged {
            return Some((&logged.path, &logged.record));
        }
        let held = self.part.as_ref().or(self.held.as_ref())?;
        Some((&held.path, &held.record))
    }

    /// Whether the log or the catalog has its version.
    pub(super) fn is_known(&self) -> bool {
        self.known().is_some()
    }

    pub(super) fn path(&self) -> Option<&ObjectPath> {
        self.known().map(|(path, _)| path).or_else(|| self.copies.first().map(|copy| &copy.description.path))
    }

    /// The number and time of its version, from the most reliable source that has them.
    pub(super) fn label(&self) -> Option<VersionLabel> {
        // The catalog comes before the log here, because a recovery may have renumbered the version since its entry was written.
        let held = self.held.as_ref().filter(|held| Some(&held.path) == self.path());
        let known = held.map(|held| &held.record).or_else(|| self.known().map(|(_, record)| record));
        if let Some(record) = known {
            return Some(VersionLabel { version: record.version, written: record.written });
        }
        self.copies.iter().find_map(|copy| copy.label).or(self.manifest_of).or(self.logged_label)
    }

    /// `None` if it has no label.
    pub(super) fn write_order(&self) -> Option<WriteOrder> {
        self.label().map(|label| WriteOrder { written: label.written, version: label.version })
    }

    /// When its version was written; when it was stored, if that is not known.
    pub(super) fn time(&self) -> WallTime {
        let stored = || self.copies.iter().map(|copy| copy.stored).min();
        self.label().map(|label| label.written).or_else(stored).unwrap_or(WallTime::EPOCH)
    }

    /// The latest state of its version, if more than its description is known.
    pub(super) fn state(&self) -> Option<State> {
        let (_, record) = self.known()?;
        let mut state = record.state.clone();
        if let (State::Object(stored), Some(properties)) = (&mut state, self.properties()) {
            stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
        }
        Some(state)
    }

    /// The latest properties of its object. `None` for a tombstone.
    pub(super) fn properties(&self) -> Option<Properties> {
        if let Some(base) = self.fields.get(&None) {
            return Some(VersionField::combine(base, |field| self.fields.get(&Some(field)).unwrap_or(base)));
        }
        let mut properties = match self.known() {
            Some((_, VersionRecord { state: State::Tombstone, .. })) => return None,
            Some((_, VersionRecord { state: State::Object(stored), .. })) => stored.metadata.properties().clone(),
            None => self.properties_on_disk()?,
        };
        for note in &self.notes {
            let _has_room = if tagging::is_marked(note) {
                tagging::change(&mut properties, TAGGING, note.get(TAGGING))
            } else {
                properties.extend(&lock::note_of(note))
            };
        }
        Some(properties)
    }

    /// When its latest lock ends, or has ended.
    pub(super) fn locked_until(&self) -> Option<WallTime> {
        Lock::from_properties(&self.properties()?).until(self.time())
    }

    /// Whether the catalog has a lock on its version that a client has since lifted, as the log tells.
    pub(super) fn has_outdated_lock(&self) -> bool {
        let Some(stored) = self.held.as_ref().and_then(|held| held.record.stored()) else { return false };
        let locked_until = self.locked_until();
        let last_change = self.revisions.values().max().copied().map(WallTime::from_millis);
        let in_catalog = Lock::from_properties(stored.metadata.properties()).until(self.time());
        locked_until < in_catalog && locked_until <= last_change
    }

    /// The properties that its copies were stored with.
    fn properties_on_disk(&self) -> Option<Properties> {
        let descriptions = self.copies.iter().map(|copy| &copy.description);
        let objects = descriptions.filter(|description| description.what != Described::Tombstone);
        // Data servers of older releases drop properties, so the copy with the most counts.
        let mut properties = objects.map(|object| object.properties()).max_by_key(|all| all.iter().count())?.clone();
        let _is_smaller = properties.change(SHARES, None);
        // Unless changes of its ACL are logged, an object that was public once could become public again.
        if properties.get(ACL_IS_LOGGED).is_none() {
            let _is_smaller = properties.change(ACL, None);
        }
        Some(properties)
    }
}
