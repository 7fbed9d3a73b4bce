//! The text of a [`Subject`], which catalogs and the change log store.

use alloc::string::ToString as _;
use core::fmt;
use core::str::FromStr;

use super::ParseChangeError;
use super::field::{BucketField, VersionField};
use super::limit::LimitPeriod;
use super::subject::Subject;
use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::admin_record::RecordName;
use crate::catalog::history::rows::BucketId;
use crate::catalog::runs::BlobRange;
use crate::catalog::uploads::id::UploadId;
use crate::object::{ObjectPath, Version, VersionLabel};

/// A kind and its fields, with spaces between them. A key comes last and is not escaped, so SQL can make the text, too.
impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // This text must sort before all others, because API servers read only the first subject to look for it.
            Self::All => f.write_str("all subjects"),
            Self::Bucket(bucket) => write!(f, "bucket {bucket}"),
            Self::BucketField { bucket, field } => write!(f, "bucket {bucket} {field}"),
            Self::Deletion { bucket, created: None } => write!(f, "deletion {bucket}"),
            Self::Deletion { bucket, created: Some(created) } => write!(f, "deletion {bucket} {}", created.as_millis()),
            Self::DeletedBucket(id) => write!(f, "former {} {}", id.bucket, id.created.as_millis()),
            Self::Kept { id, key, version, written } => write!(
                f,
                "kept {} {} {} {version} {}",
                id.created.as_millis(),
                written.as_millis(),
                id.bucket,
                key.as_str()
            ),
            Self::Limit(period) => write!(f, "limit {period}"),
            Self::Replaced { path, version, by, oldest } => {
                write!(f, "replaced {} {version} {by} {oldest} {}", path.bucket, path.key.as_str())
            }
            Self::Rejected { path, version, by } => {
                write!(f, "rejected {} {version} {by} {}", path.bucket, path.key.as_str())
            }
            Self::Key(id) => write!(f, "key {id}"),
            Self::Identity(name) => write!(f, "identity {name}"),
            Self::Void(ids) => write!(f, "void {} {}", ids.first(), ids.last()),
            Self::Upload(id) => write!(f, "upload {}", id.as_str()),
            Self::Sharing { path, version, manifest, pieces } => {
                // The text of the extents has spaces, which would be taken for the ends of fields.
                let pieces = pieces.to_string().replace(' ', "/");
                write!(f, "sharing {manifest} {pieces} {} {version} {}", path.bucket, path.key.as_str())
            }
            Self::Version { path, version } => write!(f, "version {} {version} {}", path.bucket, path.key.as_str()),
            Self::VersionField { path, version, field } => {
                write!(f, "property {} {} {version} {}", field.property(), path.bucket, path.key.as_str())
            }
            Self::Removal { path, version, blob, written } => {
                write!(f, "removal {blob}")?;
                if let Some(written) = written {
                    write!(f, "@{}", written.as_millis())?;
                }
                write!(f, " {} {version} {}", path.bucket, path.key.as_str())
            }
        }
    }
}

impl FromStr for Subject {
    type Err = ParseChangeError;

    fn from_str(text: &str) -> Result<Self, ParseChangeError> {
        read_subject(text).ok_or(ParseChangeError)
    }
}

fn read_subject(text: &str) -> Option<Subject> {
    let (kind, rest) = text.split_once(' ')?;
    Some(match kind {
        "all" if rest == "subjects" => Subject::All,
        "bucket" => match rest.split_once(' ') {
            Some((bucket, field)) => {
                Subject::BucketField { bucket: bucket.parse().ok()?, field: BucketField::read(field)? }
            }
            None => Subject::Bucket(rest.parse().ok()?),
        },
        "deletion" => match rest.split_once(' ') {
            Some((bucket, created)) => {
                let created = read_time(created)?;
                Subject::Deletion { bucket: bucket.parse().ok()?, created: Some(created) }
            }
            None => Subject::Deletion { bucket: rest.parse().ok()?, created: None },
        },
        "former" => {
            let (bucket, created) = rest.split_once(' ')?;
            Subject::DeletedBucket(BucketId { bucket: bucket.parse().ok()?, created: read_time(created)? })
        }
        "kept" => {
            let mut words = rest.splitn(3, ' ');
            let created = read_time(words.next()?)?;
            let written = read_time(words.next()?)?;
            let (ObjectPath { bucket, key }, version) = read_path_and_version(words.next()?)?;
            Subject::Kept { id: BucketId { bucket, created }, key, version, written }
        }
        "limit" => Subject::Limit(LimitPeriod::read(rest)?),
        "replaced" => {
            let mut words = rest.splitn(8, ' ');
            let bucket = words.next()?.parse().ok()?;
            let version = read_label(&mut words)?;
            let by = read_label(&mut words)?;
            let oldest = read_label(&mut words)?;
            Subject::Replaced { path: ObjectPath { bucket, key: words.next()?.parse().ok()? }, version, by, oldest }
        }
        "rejected" => {
            let mut words = rest.splitn(6, ' ');
            let bucket = words.next()?.parse().ok()?;
            let version = read_label(&mut words)?;
            let by = read_label(&mut words)?;
            Subject::Rejected { path: ObjectPath { bucket, key: words.next()?.parse().ok()? }, version, by }
        }
        "key" => Subject::Key(rest.parse().ok()?),
        "identity" => Subject::Identity(RecordName::read(rest)?),
        "upload" => Subject::Upload(UploadId::new(rest)?),
        "void" => {
            let (first, last) = rest.split_once(' ')?;
            Subject::Void(BlobRange::new(first.parse().ok()?, last.parse().ok()?)?)
        }
        "sharing" => {
            let (manifest, rest) = rest.split_once(' ')?;
            let (pieces, rest) = rest.split_once(' ')?;
            let (path, version) = read_path_and_version(rest)?;
            let pieces = pieces.replace('/', " ").parse().ok()?;
            Subject::Sharing { path, version, manifest: manifest.parse().ok()?, pieces }
        }
        "version" => {
            let (path, version) = read_path_and_version(rest)?;
            Subject::Version { path, version }
        }
        "property" => {
            let (name, rest) = rest.split_once(' ')?;
            let (path, version) = read_path_and_version(rest)?;
            Subject::VersionField { path, version, field: VersionField::of_property(name)? }
        }
        "removal" => {
            let (blob, rest) = rest.split_once(' ')?;
            let (path, version) = read_path_and_version(rest)?;
            let (blob, written) = match blob.split_once('@') {
                Some((blob, written)) => (blob, Some(read_time(written)?)),
                None => (blob, None),
            };
            Subject::Removal { path, version, blob: blob.parse().ok()?, written }
        }
        _ => return None,
    })
}

/// Reads `BUCKET VERSION KEY`. The key may contain spaces.
fn read_path_and_version(text: &str) -> Option<(ObjectPath, Version)> {
    let (bucket, rest) = text.split_once(' ')?;
    let (version, key) = rest.split_once(' ')?;
    let path = ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? };
    Some((path, version.parse().ok()?))
}

/// Reads the next two words as `VERSION TIME`.
fn read_label<'a>(words: &mut impl Iterator<Item = &'a str>) -> Option<VersionLabel> {
    Some(VersionLabel { version: words.next()?.parse().ok()?, written: read_time(words.next()?)? })
}

fn read_time(millis: &str) -> Option<WallTime> {
    decimal::read(millis).map(WallTime::from_millis)
}
