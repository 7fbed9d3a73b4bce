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

/// The path of the object that is being uploaded, read from the content of the upload's marker.
#[must_use]
pub fn target_in(content: &[u8]) -> Option<ObjectPath> {
    let (bucket, key) = str::from_utf8(content).ok()?.split_once('/')?;
    Some(ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? })
}

/// Replaces one marker by a row. The caller sends each [request](Self::request) to the catalog, and passes the answer to
/// [`answered`](Self::answered).
#[derive(Debug, Clone)]
pub(crate) struct Adoption {
    marker: ObjectPath,
    /// The object that is being uploaded, if that is known.
    target: Option<ObjectPath>,
    step: Step,
}

/// The next request. `version` is the version of the marker that was read.
#[derive(Debug, Clone)]
enum Step {
    Read,
    /// Writes the upload's row.
    Restore {
        version: Version,
        record: Box<UploadRecord>,
    },
    /// Finds out whether the upload's bucket still exists. This is needed only if the target is unknown.
    FindBucket {
        version: Version,
        bucket: BucketOfUpload,
    },
    Remove {
        version: Version,
    },
}

impl Adoption {
    /// Adopts the marker with this key. Without a `target`, no row can be written: the marker is then removed if its bucket is
    /// gone, and stays otherwise.
    pub(crate) fn new(key: Key, target: Option<ObjectPath>) -> Self {
        Self { marker: ObjectPath { bucket: Bucket::uploads(), key }, target, step: Step::Read }
    }

    pub(crate) fn request(&self) -> Request {
        match &self.step {
            Step::Read => Request::Version(VersionRequest::Read { path: self.marker.clone(), version: None }),
            Step::Restore { record, .. } => UploadRequest::Restore(record.clone()).into(),
            Step::FindBucket { bucket, .. } => {
                Request::Bucket(BucketRequest::Describe { bucket: Some(bucket.name().clone()) })
            }
            Step::Remove { version } => {
                Request::Version(VersionRequest::Remove { path: self.marker.clone(), version: *version })
            }
        }
    }

    /// Takes the answer to the request, and moves on to the next step. Returns `None` if there is nothing more to do.
    pub(crate) fn answered(self, answer: Answer) -> Option<Self> {
        let step = match (self.step, answer) {
            (Step::Read, Answer::Version(VersionAnswer::Found(Some(found)))) => {
                let version = found.record.version;
                let begun = found.record.written;
                let bucket = BucketOfUpload::of_version(&found.record);
                let State::Object(stored) = found.record.state else { return None };
                match self.target.clone() {
                    Some(path) => {
                        let id = UploadId::new(self.marker.key.as_str())?;
                        let bucket_created = bucket.map(|bucket| bucket.created());
                        let record = UploadRecord {
                            id,
                            path,
                            begun,
                            bucket_created,
                            content_type: stored.content_type,
                            metadata: stored.metadata,
                        };
                        Step::Restore { version, record: Box::new(record) }
                    }
                    None => Step::FindBucket { version, bucket: bucket? },
                }
            }
            (Step::Restore { version, .. }, Answer::Upload(UploadAnswer::Row(_))) => Step::Remove { version },
            (Step::FindBucket { version, bucket }, Answer::Bucket(BucketAnswer::Records(records)))
                if bucket.is_gone(records.first()) =>
            {
                Step::Remove { version }
            }
            // A rebuilt catalog may have older versions of the marker.
            (Step::Remove { .. }, Answer::Version(VersionAnswer::Removed(Some(_)))) => Step::Read,
            _ => return None,
        };
        Some(Self { step, ..self })
    }
}
