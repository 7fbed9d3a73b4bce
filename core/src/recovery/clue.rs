//! A *clue* is one statement about a blob, from a data server, the catalog or the change log. Clues wait as lines of text in the
//! [sort file](super::sort_file), until all clues about a blob are combined into a [finding](super::finding).
//!
//! These lines never outlive a recovery, so their format may change freely.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::base::address::ServerAddress;
use crate::base::time::WallTime;
use crate::catalog::changes::{Entry, record_from_json, record_to_json};
use crate::catalog::rebuild::FoundCopy;
use crate::catalog::{HeldBlob, lock, tagging};
use crate::cluster::inventory::{FullEntry, FullPage};
use crate::object::{BlobId, ObjectPath, Properties, VersionLabel};
use crate::redundancy::erasure::Holder;

/// Joins the clues about one blob into a single line. No clue contains it.
pub(super) const SEPARATOR: &str = "\u{1e}";

/// One statement about a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Clue {
    /// A copy, or a shard that is [described as the whole](FoundCopy::into_whole).
    Copy(FoundCopy),
    /// The catalog has it as this version.
    Held(HeldBlob),
    /// The catalog has it as a kept version. This only tells where the catalog expects its copies.
    Kept(HeldBlob),
    /// It was [shared](super::sharing), and is now this part of an upload.
    Part(HeldBlob),
    /// It is the manifest that took the place of a shared blob in this version, at this revision.
    Manifest { label: VersionLabel, revision: u64 },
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
    pub(super) fn from_note(copy: &FoundCopy) -> Option<(BlobId, Self)> {
        let path = &copy.description.path;
        let about = lock::version_of_note(path).or_else(|| tagging::version_of_note(path))?;
        Some((about, Self::Note(copy.description.properties().clone())))
    }

    pub(super) fn to_line(&self) -> String {
        match self {
            Self::Copy(copy) => {
                let FoundCopy { blob, size_bytes, checksum, label, stored, .. } = *copy;
                let description = copy.description.clone();
                let entry = FullEntry { blob, size_bytes, checksum, stored, label, description };
                let page = FullPage { blobs: alloc::vec![entry], next: None };
                format!("copy {} {}", copy.on, page.to_text_with_properties())
            }
            Self::Held(held) => format!("held {}", HeldLine::encode(held)),
            Self::Kept(kept) => format!("held-as-kept {}", HeldLine::encode(kept)),
            Self::Part(part) => format!("part {}", HeldLine::encode(part)),
            Self::Logged(entry) => format!("logged {entry}"),
            Self::Manifest { label, revision } => {
                format!("manifest {revision} {} {}", label.version, label.written.as_millis())
            }
            Self::Label(label) => format!("label {label}"),
            Self::DamagedLabel => "damaged-label ".into(),
            Self::Gone => "gone ".into(),
            Self::Note(properties) => format!("note {properties}"),
        }
    }

    pub(super) fn from_line(line: &str) -> Option<Self> {
        let (kind, rest) = line.split_once(' ')?;
        Some(match kind {
            "copy" => {
                let (on, page) = rest.split_once(' ')?;
                let FullEntry { blob, size_bytes, checksum, stored, label, description } =
                    FullPage::from_text(page.as_bytes()).ok()?.blobs.pop()?;
                let on = Holder::parse_entry(on).ok()?;
                Self::Copy(FoundCopy { on, blob, size_bytes, checksum, description, label, stored })
            }
            "held" => Self::Held(HeldLine::decode(rest)?),
            "held-as-kept" => Self::Kept(HeldLine::decode(rest)?),
            "part" => Self::Part(HeldLine::decode(rest)?),
            "logged" => Self::Logged(rest.parse().ok()?),
            "manifest" => {
                let (revision, label) = rest.split_once(' ')?;
                let (version, written) = label.split_once(' ')?;
                let written = WallTime::from_millis(written.parse().ok()?);
                let label = VersionLabel { version: version.parse().ok()?, written };
                Self::Manifest { label, revision: revision.parse().ok()? }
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
pub(super) fn parse_path(text: &str) -> Option<ObjectPath> {
    let (bucket, key) = text.split_once('/')?;
    Some(ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? })
}

/// The JSON form of a [`HeldBlob`] in a line.
#[derive(Serialize, Deserialize)]
struct HeldLine {
    path: String,
    record: Value,
    holders: Vec<String>,
    /// The holders that no longer count, and that wait for the removal of their copies.
    retired: Vec<String>,
}

impl HeldLine {
    fn encode(held: &HeldBlob) -> String {
        let texts = |holders: &[ServerAddress]| holders.iter().map(|holder| holder.as_str().into()).collect();
        let line = Self {
            path: held.path.to_string(),
            record: record_to_json(&held.record),
            holders: texts(&held.holders),
            retired: texts(&held.retired),
        };
        // Strings and JSON values always serialize. An empty text would be rejected when it is read.
        serde_json::to_string(&line).unwrap_or_default()
    }

    fn decode(text: &str) -> Option<HeldBlob> {
        let parse = |texts: &[String]| texts.iter().map(|text| Holder::parse_entry(text).ok()).collect::<Option<_>>();
        let line: Self = serde_json::from_str(text).ok()?;
        Some(HeldBlob {
            path: parse_path(&line.path)?,
            record: record_from_json(&line.record)?,
            holders: parse(&line.holders)?,
            retired: parse(&line.retired)?,
        })
    }
}
