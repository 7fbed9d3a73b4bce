//! The bucket that a multipart upload is for. The upload ends with it, even if another bucket gets its name.
//!
//! The [marker](super::marker) of an upload has the property `s3-upload-bucket`: when the bucket was created, in
//! milliseconds since 1970, a colon, and its name. The oldest markers do not have it.

use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::{BucketRecord, State, VersionRecord};
use crate::object::{Bucket, Metadata, Properties, PropertiesError};

/// A bucket that can be told from another one of the same name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BucketOfUpload {
    bucket: Bucket,
    created: WallTime,
}

impl BucketOfUpload {
    /// The property of an upload that contains this.
    pub const PROPERTY: &str = "s3-upload-bucket";

    /// `None` if it is not known when the bucket was created, as for `objects`, which cannot be deleted.
    #[must_use]
    pub fn of(record: &BucketRecord) -> Option<Self> {
        Some(Self { bucket: record.bucket.clone(), created: record.created? })
    }

    /// Reads the bucket from the properties of an upload, if it is there.
    #[must_use]
    pub fn read(properties: &Properties) -> Option<Self> {
        let (created, bucket) = properties.get(Self::PROPERTY)?.split_once(':')?;
        Some(Self { bucket: bucket.parse().ok()?, created: decimal::read(created).map(WallTime::from_millis)? })
    }

    /// Reads the bucket from the version that represents an upload, if it is there.
    #[must_use]
    pub fn of_version(record: &VersionRecord) -> Option<Self> {
        match &record.state {
            State::Object(stored) => Self::read(stored.metadata.properties()),
            State::Tombstone => None,
        }
    }

    /// Adds the bucket to the metadata of a new upload.
    ///
    /// # Errors
    /// If the metadata becomes too large.
    pub fn add_to(&self, metadata: Metadata) -> Result<Metadata, PropertiesError> {
        let mut properties = metadata.properties().clone();
        let text = alloc::format!("{}:{}", self.created.as_millis(), self.bucket);
        properties.change(Self::PROPERTY, Some(&text))?;
        Ok(metadata.with_properties(properties))
    }

    /// The name of the bucket.
    #[must_use]
    pub const fn name(&self) -> &Bucket {
        &self.bucket
    }

    /// When the bucket was created.
    #[must_use]
    pub const fn created(&self) -> WallTime {
        self.created
    }

    /// Whether the bucket was deleted. `now` is the bucket that has its name at present, if any. If a
    /// rebuilt catalog does not know when that one was created, it counts as the same.
    #[must_use]
    pub fn is_gone(&self, now: Option<&BucketRecord>) -> bool {
        let is_other = |now: &BucketRecord| {
            now.bucket != self.bucket || now.created.is_some_and(|created| created != self.created)
        };
        now.is_none_or(is_other)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;
    use crate::object::Retention;

    #[test]
    fn an_upload_knows_its_bucket_from_the_next_one() {
        let record = |name: &str, created: Option<u64>| {
            BucketRecord::new(name.parse().unwrap(), Retention::default(), created.map(WallTime::from_millis))
        };
        let photos = BucketOfUpload::of(&record("photos", Some(7))).unwrap();
        let metadata = photos.add_to(Metadata::default()).unwrap();
        assert_eq!(metadata.properties().to_string(), "s3-upload-bucket=7:photos");
        assert_eq!(BucketOfUpload::read(metadata.properties()), Some(photos.clone()));
        assert!(!photos.is_gone(Some(&record("photos", Some(7)))) && !photos.is_gone(Some(&record("photos", None))));
        assert!(photos.is_gone(Some(&record("photos", Some(8)))) && photos.is_gone(Some(&record("films", Some(7)))));
        assert!(photos.is_gone(None));
        assert_eq!(BucketOfUpload::of(&record("photos", None)), None);
        assert_eq!(BucketOfUpload::read(&Properties::default()), None);
    }
}
