//! The text format of the change log's batches and entries. [`stored`](super::stored) has the JSON objects inside an entry.

use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::ParseChangeError;
use super::entry::{Batch, Entry, Fact, LoggedKey, LoggedRecord};
use super::stored::{
    KeptFields, MarkerFields, StoredBucket, StoredCompletion, StoredKey, StoredVersion, bucket_from_json, read_object,
    record_from_json, whereabouts_from_json,
};
use super::subject::{Change, Subject};
use crate::base::json::{self, Text};
use crate::catalog::admin_record::UnreadableRecord;
use crate::catalog::admin_record::value::AdminRecord;
use crate::catalog::history::rows::BucketId;
use crate::catalog::uploads::table::UploadRecord;
use crate::cluster::inventory::text::{committed_from_text, committed_to_text};
use crate::object::Version;
use crate::object::origin::Origin;

const FIRST_LINE: &str = "lode-changes 1";

/// Revisions are times, and must leave room for later ones.
const REVISION_LIMIT: u64 = 1 << 62;

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.series {
            Some(series) => writeln!(f, "{FIRST_LINE} {series}")?,
            None => writeln!(f, "{FIRST_LINE}")?,
        }
        self.entries.iter().try_for_each(|entry| writeln!(f, "{entry}"))
    }
}

impl FromStr for Batch {
    type Err = ParseChangeError;

    fn from_str(text: &str) -> Result<Self, ParseChangeError> {
        Self::read(text).map_err(|_| ParseChangeError)
    }
}

/// A [`ParseChangeError`], with the name and the invalid field of an admin record if that is the cause.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error(transparent)]
    Format(#[from] ParseChangeError),
    #[error("{}: {}", ParseChangeError, .0)]
    Record(UnreadableRecord),
}

impl Batch {
    /// Like `from_str`, with a more detailed error.
    pub(crate) fn read(text: &str) -> Result<Self, ReadError> {
        let mut lines = text.strip_suffix('\n').ok_or(ParseChangeError)?.split('\n');
        let series = match lines.next().and_then(|line| line.strip_prefix(FIRST_LINE)).ok_or(ParseChangeError)? {
            "" => None,
            rest => Some(rest.strip_prefix(' ').and_then(|series| series.parse().ok()).ok_or(ParseChangeError)?),
        };
        Ok(Self { series, entries: lines.map(read_entry).collect::<Result<_, _>>()? })
    }
}

/// An entry is one line of JSON: the header's fields, and at most one field for the fact.
#[derive(Serialize)]
struct StoredEntry<'a> {
    #[serde(flatten)]
    header: Header<'a>,
    /// `None` stands for [`Fact::Gone`].
    #[serde(flatten)]
    fact: Option<StoredFact<'a>>,
}

#[derive(Serialize, Deserialize)]
struct Header<'a> {
    subject: &'a str,
    revision: u64,
    /// The labels of the writes that the fact may result from, in case the disks do not have them yet. Only an entry with a field
    /// for its fact may have labels, because it would not be read as `Gone` otherwise. Earlier releases ignore them.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    labels: &'a str,
    /// The label of the key's oldest live version. The same rules hold as for `labels`.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    oldest: &'a str,
}

/// The variant's name is the name of the field.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum StoredFact<'a> {
    /// The number of the highest version below a removed one, or zero.
    After(u64),
    Bucket(StoredBucket<'a>),
    Key(StoredKey),
    /// An admin record that has no secret.
    Identity(Value),
    /// An encrypted admin record.
    Sealed(Option<&'a str>),
    Version {
        #[serde(flatten)]
        record: StoredVersion<'a>,
        #[serde(flatten)]
        marker: MarkerFields,
    },
    Kept {
        #[serde(flatten)]
        record: StoredVersion<'a>,
        #[serde(flatten)]
        marker: MarkerFields,
        #[serde(flatten)]
        kept: KeptFields,
    },
    Upload(Text<&'a UploadRecord>),
    Completion(StoredCompletion),
}

impl<'a> StoredFact<'a> {
    fn new(fact: &'a Fact) -> Option<Self> {
        let version = |record, marker| Self::Version { record: StoredVersion::new(record), marker };
        Some(match fact {
            Fact::Gone => return None,
            Fact::GoneAfter(below) => Self::After(below.map_or(0, Version::number)),
            Fact::Bucket(settings) => Self::Bucket(StoredBucket::new(settings)),
            Fact::Key(key) => Self::Key(StoredKey { enabled: key.is_enabled, sealed: key.sealed.clone() }),
            Fact::Identity(LoggedRecord::Plain(record)) => Self::Identity(record.to_json()),
            Fact::Identity(LoggedRecord::Sealed(sealed)) => Self::Sealed(sealed.as_deref()),
            Fact::Version(record) => version(record, MarkerFields::default()),
            Fact::NullMarker(record) => version(record, MarkerFields { is_null: Some(true), origin: None }),
            Fact::ForeignMarker { record, is_null, origin } => {
                version(record, MarkerFields::new(*is_null, Some(origin)))
            }
            Fact::Kept(kept) => Self::Kept {
                record: StoredVersion::new(&kept.record),
                marker: MarkerFields::new(kept.is_null_marker, kept.marker_origin.as_ref()),
                kept: KeptFields::new(kept),
            },
            Fact::Upload(record) => Self::Upload(Text(record)),
            Fact::Completion(completion) => Self::Completion(StoredCompletion::new(completion)),
        })
    }
}

/// One line of JSON, with the subject, the revision, and at most one field for the fact.
impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = self.change.subject.to_string();
        let labels = committed_to_text(&self.labels);
        let oldest = self.oldest.map(|label| label.to_string()).unwrap_or_default();
        let header = Header { subject: &subject, revision: self.change.revision, labels: &labels, oldest: &oldest };
        write!(f, "{}", json::to_value(&StoredEntry { header, fact: StoredFact::new(&self.fact) }))
    }
}

impl FromStr for Entry {
    type Err = ParseChangeError;

    fn from_str(text: &str) -> Result<Self, ParseChangeError> {
        read_entry(text).map_err(|_| ParseChangeError)
    }
}

fn read_entry(text: &str) -> Result<Entry, ReadError> {
    let entry: Value = serde_json::from_str(text).map_err(|_| ParseChangeError)?;
    let header: Header<'_> = read_object(&entry).ok_or(ParseChangeError)?;
    let subject: Subject = header.subject.parse()?;
    if header.revision >= REVISION_LIMIT {
        return Err(ParseChangeError.into());
    }
    // An entry with any third field is never taken for `Gone`, even if this release does not know the field.
    let has_only_subject_and_revision = entry.as_object().ok_or(ParseChangeError)?.len() == 2;
    let fact = if has_only_subject_and_revision && !matches!(subject, Subject::All) {
        Fact::Gone
    } else if let Subject::Identity(name) = &subject
        && let Some(value) = entry.get("identity")
    {
        let record = AdminRecord::from_json(name, value).map_err(ReadError::Record)?;
        Fact::Identity(LoggedRecord::Plain(record.into()))
    } else {
        read_fact(&subject, &entry).ok_or(ParseChangeError)?
    };
    let labels = committed_from_text(header.labels.as_bytes()).map_err(|_| ParseChangeError)?;
    let oldest = match header.oldest {
        "" => None,
        label => Some(label.parse().map_err(|_| ParseChangeError)?),
    };
    Ok(Entry { change: Change { subject, revision: header.revision }, fact, labels, oldest })
}

/// Reads the [`StoredFact`] that the subject calls for, and ignores the entry's other fields.
fn read_fact(subject: &Subject, entry: &Value) -> Option<Fact> {
    match subject {
        Subject::All
        | Subject::Deletion { .. }
        | Subject::Limit(_)
        | Subject::Replaced { .. }
        | Subject::Rejected { .. }
        | Subject::Void(_) => None,
        Subject::Removal { .. } => Some(Fact::GoneAfter(Version::new(entry.get("after")?.as_u64()?))),
        Subject::Bucket(bucket)
        | Subject::BucketField { bucket, .. }
        | Subject::DeletedBucket(BucketId { bucket, .. }) => {
            bucket_from_json(bucket, entry.get("bucket")?).map(Fact::Bucket)
        }
        Subject::Kept { version, .. } => {
            let kept = whereabouts_from_json(entry.get("kept")?)?;
            (kept.record.version == *version).then(|| Fact::Kept(kept.into()))
        }
        Subject::Key(_) => {
            let key: StoredKey = read_object(entry.get("key")?)?;
            Some(Fact::Key(LoggedKey { is_enabled: key.enabled, sealed: key.sealed }))
        }
        // The caller has already handled an admin record that is not encrypted.
        Subject::Identity(_) => {
            let sealed = Option::<String>::deserialize(entry.get("sealed")?).ok()?;
            Some(Fact::Identity(LoggedRecord::Sealed(sealed)))
        }
        Subject::Upload(id) => match entry.get("completion") {
            Some(value) => {
                let completion = read_object::<StoredCompletion>(value)?.into_completion()?;
                (completion.record.id == *id).then(|| Fact::Completion(completion.into()))
            }
            None => {
                let record: UploadRecord = entry.get("upload")?.as_str()?.parse().ok()?;
                (record.id == *id).then(|| Fact::Upload(record.into()))
            }
        },
        Subject::Version { version, .. } | Subject::VersionField { version, .. } | Subject::Sharing { version, .. } => {
            let value = entry.get("version")?;
            let record = record_from_json(value).filter(|record| record.version == *version)?;
            let marker: MarkerFields = read_object(value)?;
            let origin = match &marker.origin {
                Some(text) => Some(Origin::read(text)?),
                None => None,
            };
            Some(Fact::of_version(record, marker.is_null == Some(true), origin))
        }
    }
}
