//! Records which bucket a multipart upload of an earlier release was begun in. The upload ends when that bucket is deleted, even
//! if another bucket gets the same name.
//!
//! Earlier releases stored each upload as an object, its [marker](super::marker). The marker's property `s3-upload-bucket` has the
//! bucket's creation time in milliseconds since 1970, a colon, and the bucket's name. The oldest markers lack this property.

use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::record::VersionRecord;
use crate::catalog::settings::BucketRecord;
use crate::object::{Bucket, Metadata, Properties, PropertiesError};

/// A bucket's name and creation time. The time distinguishes it from other buckets that have had the same name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BucketOfUpload {
    bucket: Bucket,
    created: WallTime,
}

impl BucketOfUpload {
    /// The name of the marker's property that holds this value.
    pub const PROPERTY: &str = "s3-upload-bucket";

    /// Identifies this bucket. `None` if its creation time is unknown, as for the built-in bucket `objects`, which cannot be deleted.
    #[must_use]
    pub fn from_record(record: &BucketRecord) -> Option<Self> {
        Some(Self { bucket: record.bucket.clone(), created: record.created? })
    }

    /// Reads the bucket from the properties of an upload, if it is there.
    #[must_use]
    pub fn read(properties: &Properties) -> Option<Self> {
        let (created, bucket) = properties.get(Self::PROPERTY)?.split_once(':')?;
        let bucket = bucket.parse().ok()?;
        let created = WallTime::from_millis(decimal::read(created)?);
        Some(Self { bucket, created })
    }

    /// Reads the bucket from an upload's marker, if it is there.
    #[must_use]
    pub fn of_version(record: &VersionRecord) -> Option<Self> {
        Self::read(record.stored()?.metadata.properties())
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
        let Some(current) = now else { return true };
        let was_recreated = current.created.is_some_and(|created| created != self.created);
        current.bucket != self.bucket || was_recreated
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
        let photos = BucketOfUpload::from_record(&record("photos", Some(7))).unwrap();
        let metadata = photos.add_to(Metadata::default()).unwrap();
        assert_eq!(metadata.properties().to_string(), "s3-upload-bucket=7:photos");
        assert_eq!(BucketOfUpload::read(metadata.properties()), Some(photos.clone()));
        assert!(!photos.is_gone(Some(&record("photos", Some(7)))) && !photos.is_gone(Some(&record("photos", None))));
        assert!(photos.is_gone(Some(&record("photos", Some(8)))) && photos.is_gone(Some(&record("films", Some(7)))));
        assert!(photos.is_gone(None));
        assert_eq!(BucketOfUpload::from_record(&record("photos", None)), None);
        assert_eq!(BucketOfUpload::read(&Properties::default()), None);
    }
}
