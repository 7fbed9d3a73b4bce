//! The JSON objects in which the change log stores buckets, versions, access keys and completed uploads.
//!
//! Times are milliseconds since 1970. A field with `Option::deserialize` may be null, but must not be missing.
//! `Text` stores a value as a string, and `array_struct!` stores a struct as an array, in the order of its fields. An
//! `Extensible` array may have further elements, which are ignored.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::base::checksum::Checksum;
use crate::base::json::{self, Extensible, Object, Text, array_struct, or_default, present};
use crate::base::time::WallTime;
use crate::catalog::history::request::Whereabouts;
use crate::catalog::history::rows::Neighbours;
use crate::catalog::record::{State, Stored, VersionRecord};
use crate::catalog::settings::{BucketRecord, BucketSettings};
use crate::catalog::uploads::table::{CompletedUpload, Completion, UploadRecord};
use crate::catalog::versioning::BucketVersioning;
use crate::object::origin::Origin;
use crate::object::{BlobId, Bucket, ContentType, Metadata, Properties, Retention, Version};

/// Databases store sizes as signed 64-bit numbers.
const MAX_SIZE_BYTES: u64 = i64::MAX.unsigned_abs();

/// Reads a struct from a JSON object.
///
/// A recovery reads millions of entries. So unlike [`json::read`], this borrows strings and does not look up each field. It drops
/// the error, which may quote a value.
pub(super) fn read_object<'a, T: Deserialize<'a>>(value: &'a Value) -> Option<T> {
    let Object(fields) = Object::deserialize(value).ok()?;
    Some(fields)
}

#[derive(Serialize, Deserialize)]
pub(super) struct StoredKey {
    pub(super) enabled: bool,
    /// The encrypted access key. It is null if the server had nothing to encrypt with.
    #[serde(deserialize_with = "Option::deserialize")]
    pub(super) sealed: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct StoredBucket<'a> {
    #[serde(deserialize_with = "Option::deserialize")]
    created: Option<u64>,
    old_versions: Text<Retention>,
    #[serde(deserialize_with = "Option::deserialize")]
    versioning: Option<Text<BucketVersioning>>,
    #[serde(borrow)]
    settings: BTreeMap<&'a str, &'a str>,
}

impl<'a> StoredBucket<'a> {
    pub(super) fn new(BucketSettings { record, values, .. }: &'a BucketSettings) -> Self {
        Self {
            created: record.created.map(WallTime::as_millis),
            old_versions: Text(record.retention),
            versioning: record.versioning.map(Text),
            settings: values.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect(),
        }
    }
}

pub(crate) fn bucket_to_json(settings: &BucketSettings) -> Value {
    json::to_value(&StoredBucket::new(settings))
}

pub(crate) fn bucket_from_json(bucket: &Bucket, value: &Value) -> Option<BucketSettings> {
    let stored: StoredBucket<'_> = read_object(value)?;
    let mut values = BTreeMap::new();
    for (name, value) in stored.settings {
        values.insert(name.parse().ok()?, value.parse().ok()?);
    }
    let created = stored.created.map(WallTime::from_millis);
    let versioning = stored.versioning.map(|Text(versioning)| versioning);
    let record = BucketRecord::new(bucket.clone(), stored.old_versions.0, created).with_versioning(versioning);
    Some(BucketSettings::new(record, values))
}

#[derive(Serialize, Deserialize)]
pub(super) struct StoredVersion<'a> {
    number: u64,
    blob: Text<BlobId>,
    written: u64,
    /// Null for a tombstone.
    #[serde(borrow, deserialize_with = "Option::deserialize")]
    object: Option<Object<StoredContent<'a>>>,
}

#[derive(Serialize, Deserialize)]
struct StoredContent<'a> {
    size: u64,
    checksum: Text<Checksum>,
    #[serde(rename = "type", deserialize_with = "Option::deserialize")]
    content_type: Option<Text<ContentType>>,
    #[serde(borrow)]
    metadata: BTreeMap<&'a str, &'a str>,
    properties: Text<Properties>,
}

impl<'a> StoredVersion<'a> {
    pub(super) fn new(record: &'a VersionRecord) -> Self {
        Self {
            number: record.version.number(),
            blob: Text(record.blob),
            written: record.written.as_millis(),
            object: record.stored().map(StoredContent::new).map(Object),
        }
    }
}

impl<'a> StoredContent<'a> {
    fn new(stored: &'a Stored) -> Self {
        Self {
            size: stored.size_bytes,
            checksum: Text(stored.checksum),
            content_type: stored.content_type.clone().map(Text),
            metadata: stored.metadata.iter().collect(),
            properties: Text(stored.metadata.properties().clone()),
        }
    }

    fn into_stored(self) -> Option<Stored> {
        if self.size > MAX_SIZE_BYTES {
            return None;
        }
        let mut metadata = Metadata::default();
        for (name, value) in self.metadata {
            metadata.insert(name, value).ok()?;
        }
        Some(Stored {
            size_bytes: self.size,
            checksum: self.checksum.0,
            content_type: self.content_type.map(|Text(content_type)| content_type),
            metadata: metadata.with_properties(self.properties.0),
        })
    }
}

pub(crate) fn record_to_json(record: &VersionRecord) -> Value {
    json::to_value(&StoredVersion::new(record))
}

/// Reads what [`record_to_json`] writes.
pub(crate) fn record_from_json(value: &Value) -> Option<VersionRecord> {
    let stored: StoredVersion<'_> = read_object(value)?;
    let state = match stored.object {
        Some(Object(content)) => State::Object(content.into_stored()?),
        None => State::Tombstone,
    };
    let written = WallTime::from_millis(stored.written);
    Some(VersionRecord { version: Version::new(stored.number)?, blob: stored.blob.0, state, written })
}

/// What a delete marker has beside the fields of a [`StoredVersion`], in the same JSON object.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct MarkerFields {
    /// Whether its version ID is `null`.
    #[serde(rename = "null", default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub(super) is_null: Option<bool>,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub(super) origin: Option<String>,
}

impl MarkerFields {
    pub(super) fn new(is_null: bool, origin: Option<&Origin>) -> Self {
        Self { is_null: Some(is_null), origin: origin.map(|origin| origin.to_string()) }
    }
}

/// What a kept version has beside the fields of a [`StoredVersion`] and the [`MarkerFields`], in the same JSON object.
#[derive(Serialize, Deserialize)]
pub(super) struct KeptFields {
    /// When the version left its bucket. It is null if an undo has made the version live again.
    #[serde(deserialize_with = "Option::deserialize")]
    gone: Option<u64>,
    /// The earlier periods during which the version was kept, each of which an undo has ended.
    absences: Vec<Extensible<StoredAbsence>>,
    neighbours: Extensible<StoredNeighbours>,
}

array_struct! {
    struct StoredAbsence {
        gone: u64,
        back: u64,
    }
}

array_struct! {
    /// The numbers of the key's live versions just below and above this one, and the last number that was used for the key. Zero
    /// stands for no version.
    struct StoredNeighbours {
        below: u64,
        above: u64,
        last: u64,
    }
}

impl KeptFields {
    pub(super) fn new(kept: &Whereabouts) -> Self {
        let number = |version: Option<Version>| version.map_or(0, Version::number);
        let Neighbours { below, above, last } = kept.neighbours;
        let absences =
            kept.absences.iter().map(|(gone, back)| StoredAbsence { gone: gone.as_millis(), back: back.as_millis() });
        Self {
            gone: kept.gone.map(WallTime::as_millis),
            absences: absences.map(Extensible).collect(),
            neighbours: Extensible(StoredNeighbours { below: number(below), above: number(above), last: number(last) }),
        }
    }
}

pub(super) fn whereabouts_from_json(value: &Value) -> Option<Whereabouts> {
    let marker: MarkerFields = read_object(value)?;
    let marker_origin = match &marker.origin {
        Some(text) => Some(Origin::read(text)?),
        None => None,
    };
    let kept: KeptFields = read_object(value)?;
    let absences = kept
        .absences
        .into_iter()
        .map(|Extensible(absence)| (WallTime::from_millis(absence.gone), WallTime::from_millis(absence.back)));
    let StoredNeighbours { below, above, last } = kept.neighbours.0;
    Some(Whereabouts {
        record: record_from_json(value)?,
        is_null_marker: marker.is_null?,
        marker_origin,
        gone: kept.gone.map(WallTime::from_millis),
        absences: absences.collect(),
        neighbours: Neighbours { below: Version::new(below), above: Version::new(above), last: Version::new(last) },
    })
}

/// A completed upload, and the version that it has created.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredCompletion {
    upload: Text<UploadRecord>,
    ended: u64,
    number: u64,
    /// Whether S3 clients know the version by an ID, and not as `null`.
    has_id: bool,
    size: u64,
    properties: Text<Properties>,
}

impl StoredCompletion {
    pub(super) fn new(Completion { record, ended, made }: &Completion) -> Self {
        Self {
            upload: Text(record.clone()),
            ended: ended.as_millis(),
            number: made.version.number(),
            has_id: made.has_id,
            size: made.size_bytes,
            properties: Text(made.properties.clone()),
        }
    }

    pub(super) fn into_completion(self) -> Option<Completion> {
        if self.size > MAX_SIZE_BYTES {
            return None;
        }
        let made = CompletedUpload {
            version: Version::new(self.number)?,
            has_id: self.has_id,
            size_bytes: self.size,
            properties: self.properties.0,
        };
        Some(Completion { record: self.upload.0, ended: WallTime::from_millis(self.ended), made })
    }
}
