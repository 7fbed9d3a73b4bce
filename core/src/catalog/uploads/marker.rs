//! Reads the form that earlier releases gave an unfinished upload, and turns it into a row of the [table](super::table).
//!
//! A *marker* is the object `ID` in [`Bucket::uploads`]. It has the metadata of the upload, and its content is
//! `BUCKET/KEY`. A catalog that is rebuilt from old data may get markers back.
//!
//! The row is written before the marker is removed, so an upload is always in one of the two places. Several servers may
//! do this at once: the row of an upload that has ended stays for a day, and is not opened again.

use alloc::boxed::Box;

use super::id::UploadId;
use super::of_bucket::BucketOfUpload;
use super::table::{UploadRecord, UploadRequest};
use crate::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, Request, UploadAnswer, VersionAnswer, VersionRequest,
};
use crate::catalog::record::State;
use crate::object::{Bucket, Key, ObjectPath, Version};

/// The object that a marker with this content is for.
#[must_use]
pub fn target_in(content: &[u8]) -> Option<ObjectPath> {
    let (bucket, key) = str::from_utf8(content).ok()?.split_once('/')?;
    Some(ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? })
}

/// Replaces one marker by a row. Its owner sends each [request](Self::request) to the catalog.
#[derive(Debug, Clone)]
pub(crate) struct Adoption {
    marker: ObjectPath,
    target: Option<ObjectPath>,
    step: Step,
}

#[derive(Debug, Clone)]
enum Step {
    Read,
    Restore(Version, Box<UploadRecord>),
    FindBucket(Version, BucketOfUpload),
    Remove(Version),
}

impl Adoption {
    /// For the marker with this key. Without the object that it is for, it is only removed if its bucket is gone.
    pub(crate) fn new(key: Key, target: Option<ObjectPath>) -> Self {
        Self { marker: ObjectPath { bucket: Bucket::uploads(), key }, target, step: Step::Read }
    }

    pub(crate) fn request(&self) -> Request {
        match &self.step {
            Step::Read => Request::Version(VersionRequest::Read { path: self.marker.clone(), version: None }),
            Step::Restore(_, record) => UploadRequest::Restore(record.clone()).into(),
            Step::FindBucket(_, bucket) => {
                Request::Bucket(BucketRequest::Describe { bucket: Some(bucket.name().clone()) })
            }
            Step::Remove(version) => {
                Request::Version(VersionRequest::Remove { path: self.marker.clone(), version: *version })
            }
        }
    }

    /// Takes the answer to the request. `None` if there is nothing more to do.
    pub(crate) fn answered(self, answer: Answer) -> Option<Self> {
        let step = match (self.step, answer) {
            (Step::Read, Answer::Version(VersionAnswer::Found(Some(found)))) => {
                let (version, begun) = (found.record.version, found.record.written);
                let bucket = BucketOfUpload::of_version(&found.record);
                let State::Object(stored) = found.record.state else { return None };
                match self.target.clone() {
                    Some(path) => {
                        let id = UploadId::new(self.marker.key.as_str())?;
                        let bucket_created = bucket.map(|bucket| bucket.created());
                        let (content_type, metadata) = (stored.content_type, stored.metadata);
                        let record = UploadRecord { id, path, begun, bucket_created, content_type, metadata };
                        Step::Restore(version, Box::new(record))
                    }
                    None => Step::FindBucket(version, bucket?),
                }
            }
            (Step::Restore(version, _), Answer::Upload(UploadAnswer::Row(_))) => Step::Remove(version),
            (Step::FindBucket(version, bucket), Answer::Bucket(BucketAnswer::Records(now)))
                if bucket.is_gone(now.first()) =>
            {
                Step::Remove(version)
            }
            // A rebuilt catalog may have older versions of the marker.
            (Step::Remove(_), Answer::Version(VersionAnswer::Removed(Some(_)))) => Step::Read,
            _ => return None,
        };
        Some(Self { step, ..self })
    }
}
