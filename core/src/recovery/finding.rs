//! What the data servers, the catalog and the log say about one blob, and the lines in which it waits to be sorted.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde_json::{Value, json};

use super::parts::upload_of;
use super::placeholder;
use crate::base::address::ServerAddress;
use crate::base::time::WallTime;
use crate::catalog::changes::{Entry, Fact, Subject, VersionField, record_of, record_to_json};
use crate::catalog::rebuild::{FoundCopy, is_readable};
use crate::catalog::share::SHARES;
use crate::catalog::{BucketVersioning, HeldBlob, Lock, LockChange, State, VersionRecord, Versioning, lock, tagging};
use crate::cluster::inventory::{FullEntry, FullPage};
use crate::object::origin::Origin;
use crate::object::{BlobId, Described, ObjectPath, Properties, VersionLabel};
use crate::redundancy::erasure::Holder;
use crate::s3::kept::{ACL, ACL_IS_LOGGED, TAGGING};

/// Separates the lines about one blob. No line contains it.
pub(super) const SEPARATOR: &str = "\u{1e}";

/// The revisions that one transaction gives differ by less than this.
pub(super) const ONE_TRANSACTION_MILLIS: u64 = 1000;

/// One statement about a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Clue {
    /// A copy, or a shard that is [described as the whole](FoundCopy::into_whole).
    Copy(FoundCopy),
    /// The catalog has it as this version.
    Held(HeldBlob),
    /// It was shared, and is this part.
    Part(HeldBlob),
    /// It is the manifest that took the place of a shared blob in this version, at this revision.
    Manifest(VersionLabel, u64),
    /// An entry about its version, or about a field of that.
    Logged(Entry),
    /// The log has its label.
    Label(VersionLabel),
    /// A copy had a label, which can no longer be read.
    DamagedLabel,
    /// Its version was removed.
    Gone,
    /// Releases before the log stored a changed lock, or changed tags, as an empty object with these properties.
    Note(Properties),
}

impl Clue {
    /// The blob that this copy is a note about, and the note.
    pub(super) fn of_note(copy: &FoundCopy) -> Option<(BlobId, Self)> {
        let path = &copy.description.path;
        let about = lock::version_of_note(path).or_else(|| tagging::version_of_note(path))?;
        Some((about, Self::Note(copy.description.properties().clone())))
    }

    pub(super) fn to_line(&self) -> String {
        match self {
            Self::Copy(FoundCopy { on, blob, size_bytes, checksum, description, label, stored }) => {
                let (blob, size_bytes, checksum, label, stored) = (*blob, *size_bytes, *checksum, *label, *stored);
                let entry = FullEntry { blob, size_bytes, checksum, stored, label, description: description.clone() };
                format!("copy {on} {}", FullPage { blobs: alloc::vec![entry], next: None }.to_text_with_properties())
            }
            Self::Held(HeldBlob { path, record, holders, retired })
            | Self::Part(HeldBlob { path, record, holders, retired }) => {
                let kind = if matches!(self, Self::Held(_)) { "held" } else { "part" };
                let [holders, retired] =
                    [holders, retired].map(|all| Vec::from_iter(all.iter().map(ServerAddress::as_str)));
                format!("{kind} {}", json!([path.to_string(), record_to_json(record), holders, retired]))
            }
            Self::Logged(entry) => format!("logged {entry}"),
            Self::Manifest(VersionLabel { version, written }, revision) => {
                format!("manifest {revision} {version} {}", written.as_millis())
            }
            Self::Label(label) => format!("label {label}"),
            Self::DamagedLabel => "damaged-label ".into(),
            Self::Gone => "gone ".into(),
            Self::Note(properties) => format!("note {properties}"),
        }
    }

    pub(super) fn of_line(line: &str) -> Option<Self> {
        let (kind, rest) = line.split_once(' ')?;
        Some(match kind {
            "copy" => {
                let (on, page) = rest.split_once(' ')?;
                let FullEntry { blob, size_bytes, checksum, stored, label, description } =
                    FullPage::from_text(page.as_bytes()).ok()?.blobs.pop()?;
                let on = Holder::parse_entry(on).ok()?;
                Self::Copy(FoundCopy { on, blob, size_bytes, checksum, description, label, stored })
            }
            "held" | "part" => {
                let (path, record, holders, retired): (String, Value, Vec<String>, Vec<String>) =
                    serde_json::from_str(rest).ok()?;
                let entries =
                    |texts: &[String]| texts.iter().map(|text| Holder::parse_entry(text).ok()).collect::<Option<_>>();
                let (holders, retired) = (entries(&holders)?, entries(&retired)?);
                let held = HeldBlob { path: path_of(&path)?, record: record_of(&record)?, holders, retired };
                if kind == "held" { Self::Held(held) } else { Self::Part(held) }
            }
            "logged" => Self::Logged(rest.parse().ok()?),
            "manifest" => {
                let (revision, label) = rest.split_once(' ')?;
                let (version, written) = label.split_once(' ')?;
                let (version, written) = (version.parse().ok()?, WallTime::from_millis(written.parse().ok()?));
                Self::Manifest(VersionLabel { version, written }, revision.parse().ok()?)
            }
            "label" => Self::Label(rest.parse().ok()?),
            "damaged-label" => Self::DamagedLabel,
            "gone" => Self::Gone,
            "note" => Self::Note(rest.parse().ok()?),
            _ => return None,
        })
    }
}

/// Reads `BUCKET/KEY`.
pub(super) fn path_of(text: &str) -> Option<ObjectPath> {
    let (bucket, key) = text.split_once('/')?;
    Some(ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? })
}

/// All statements about one blob.
#[derive(Debug, Clone, Default)]
pub(super) struct Finding {
    pub(super) copies: Vec<FoundCopy>,
    pub(super) held: Option<HeldBlob>,
    /// Its version by the latest entry.
    logged: Option<(ObjectPath, VersionRecord)>,
    /// The latest revision of each field that has entries; under `None`, that of the whole version.
    pub(super) revisions: BTreeMap<Option<VersionField>, u64>,
    /// The properties in the entries that count for these fields; under `None`, for all others.
    fields: BTreeMap<Option<VersionField>, Properties>,
    pub(super) is_gone: bool,
    pub(super) is_null_marker: bool,
    pub(super) marker_origin: Option<Origin>,
    logged_label: Option<VersionLabel>,
    pub(super) has_damaged_label: bool,
    /// The mark of versioning that it gets [instead of the one on its disks](Self::follow_versioning).
    pub(super) corrected_mark: Option<Versioning>,
    part: Option<HeldBlob>,
    manifest_of: Option<VersionLabel>,
    /// The revisions of the sharings that this manifest stands for.
    shared: Vec<u64>,
    /// Oldest first.
    notes: Vec<Properties>,
}

impl Finding {
    /// `None` if a line is no clue.
    pub(super) fn of_lines<'a>(lines: impl IntoIterator<Item = &'a str>) -> Option<Self> {
        let mut finding = Self::default();
        for line in lines {
            match Clue::of_line(line)? {
                Clue::Copy(copy) => finding.copies.push(copy),
                Clue::Held(held) => finding.held = Some(held),
                Clue::Part(part) => finding.part = Some(part),
                Clue::Manifest(label, revision) => {
                    finding.manifest_of = Some(label);
                    finding.shared.push(revision);
                }
                Clue::Label(label) => finding.logged_label = Some(label),
                Clue::DamagedLabel => finding.has_damaged_label = true,
                Clue::Gone => finding.is_gone = true,
                Clue::Note(note) => finding.notes.push(note),
                Clue::Logged(entry) => finding.add_entry(entry)?,
            }
        }
        // These are about the version that the blob has left.
        let is_held_as_part = finding.held.as_ref().is_some_and(|held| upload_of(&held.path).is_some());
        finding.is_gone &= !is_held_as_part;
        // An interrupted recovery has left this.
        finding.is_gone |= finding.held.as_ref().is_some_and(|held| placeholder::is_one(held.record.blob));
        if finding.part.is_some() || is_held_as_part {
            (finding.logged, finding.revisions, finding.fields, finding.notes) = Default::default();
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
            let new = stored.metadata.properties();
            // A catalog that lacked a retention in compliance mode has allowed what that forbids.
            let earlier = self
                .fields
                .get(&field)
                .or_else(|| self.fields.get(&None))
                .filter(|_| field == Some(VersionField::Retention));
            let (wanted, now) =
                (LockChange::Retention(Lock::of(new).retention), WallTime::from_millis(change.revision));
            if earlier.is_none_or(|earlier| Lock::of(earlier).allows(wanted, record.written, now, true)) {
                // A sharing logs the whole version and changes no field. Its catalog may have lacked such changes.
                let is_of_sharing = self.shared.iter().any(|at| at.abs_diff(change.revision) < ONE_TRANSACTION_MILLIS);
                self.fields.retain(|_, _| field.is_some() || is_of_sharing);
                self.fields.insert(field, new.clone());
                self.fields.entry(None).or_insert_with(|| new.clone());
            }
        }
        self.revisions.insert(field, change.revision);
        self.logged = Some((path, record));
        Some(())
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
        for copy in self.copies.iter_mut().filter(|copy| copy.description.what != Described::Tombstone) {
            let properties = copy.description.properties();
            if properties.versioning() != outdated_mark || properties.has_mark_of_origin() {
                continue;
            }
            let corrected = properties.clone().with_versioning(Some(logged.mode));
            // If the properties have no room for the mark, the catalog could not add it either.
            self.corrected_mark = corrected.versioning();
            copy.description = copy.description.clone().with_properties(corrected);
        }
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
        let logged = self.logged.as_ref().map(|(path, record)| (path, record));
        logged.or_else(|| self.part.as_ref().or(self.held.as_ref()).map(|held| (&held.path, &held.record)))
    }

    /// Whether the log or the catalog has its version.
    pub(super) fn is_known(&self) -> bool {
        self.known().is_some()
    }

    pub(super) fn path(&self) -> Option<&ObjectPath> {
        self.known().map(|(path, _)| path).or_else(|| self.copies.first().map(|copy| &copy.description.path))
    }

    pub(super) fn label(&self) -> Option<VersionLabel> {
        let of = |record: &VersionRecord| VersionLabel { version: record.version, written: record.written };
        // A recovery may have given it another number since its entry was written.
        let held = self.held.as_ref().filter(|held| Some(&held.path) == self.path());
        let known = held.map(|held| &held.record).or_else(|| self.known().map(|(_, record)| record));
        known
            .map(of)
            .or_else(|| self.copies.iter().find_map(|copy| copy.label))
            .or(self.manifest_of)
            .or(self.logged_label)
    }

    /// When its version was written; when it was stored, if that is not known.
    pub(super) fn time(&self) -> WallTime {
        let stored = || self.copies.iter().map(|copy| copy.stored).min();
        self.label().map(|label| label.written).or_else(stored).unwrap_or(WallTime::EPOCH)
    }

    /// The latest state of its version, if more than its description is known.
    pub(super) fn state(&self) -> Option<State> {
        let mut state = self.known()?.1.state.clone();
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
            None => self.described()?,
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

    fn described(&self) -> Option<Properties> {
        let descriptions = self.copies.iter().map(|copy| &copy.description);
        let objects = descriptions.filter(|description| description.what != Described::Tombstone);
        // Data servers of older releases drop properties.
        let mut properties = objects.map(|object| object.properties()).max_by_key(|all| all.iter().count())?.clone();
        let _is_smaller = properties.change(SHARES, None);
        if properties.get(ACL_IS_LOGGED).is_none() {
            let _is_smaller = properties.change(ACL, None);
        }
        Some(properties)
    }
}
