//! Multipart uploads, as the catalog sees them.
//!
//! An upload is a row of a [table]. Its parts are objects in a hidden bucket. The finished object refers to them as its
//! [extents](super::extents), so the parts outlive the upload.
//!
//! | an upload is | its row               | objects that refer to its parts | what the catalog does                  |
//! |--------------|-----------------------|---------------------------------|----------------------------------------|
//! | open         | says so               | none                            | accepts parts, and an object with them |
//! | completed    | has ended, or is gone | at least one                    | keeps the parts that they need         |
//! | dead         | has ended, or is gone | none                            | removes the parts, a few at a time     |
//!
//! An upload ends when its object is committed, when it is aborted, or when its bucket is deleted. The row stays for another day.
//! A dead upload never comes back to life, because IDs are random and never reused.
//!
//! The parts of a dead upload may [stay for a grace period](super::clearing), so that clients can finish reading its last object.
//! Then they are removed, and their keys are forgotten. Only the key that equals the upload's ID stays as a trace, so that a part
//! that turns up later on a data server does not make the catalog [stale](super::stale).
//!
//! There are two kinds of uploads without a row. An upload of an earlier release is open while it has a [marker]. And API servers
//! store some large objects as an upload with one part: see [`single`].

pub(crate) mod id;
pub mod marker;
pub mod of_bucket;
mod progress;
pub mod single;
pub mod table;
pub mod waiting;

use alloc::string::String;
use alloc::vec::Vec;

use self::id::UploadId;
pub use self::id::parts_prefix;
use super::extents::is_upload_id;
use super::listing::ListQuery;
use super::record::State;
use crate::object::{Bucket, ObjectPath, Retention, s3_properties};

impl Bucket {
    /// The bucket of the uploads and their parts. It is created with the first upload, and hidden from clients.
    #[must_use]
    pub fn uploads() -> Self {
        Self::of_name("lode.uploads")
    }

    /// Whether Lode keeps its own data in this bucket. Clients can neither see nor delete such a bucket. So it always
    /// counts as the same bucket, even if a rebuilt catalog has created it again.
    #[must_use]
    pub fn is_hidden(&self) -> bool {
        *self == Self::uploads() || self.as_str() == crate::object::NOTES
    }
}

/// The path whose key is the upload's ID. Earlier releases stored the upload's [marker] there.
#[must_use]
pub fn upload_path(upload: &UploadId) -> Option<ObjectPath> {
    Some(ObjectPath { bucket: Bucket::uploads(), key: upload.as_str().parse().ok()? })
}

/// The query behind [`ListUploads`](super::CatalogRequest::ListUploads). The catalog applies it only to keys that are as long as an
/// upload ID, which leaves out the parts.
#[must_use]
pub fn query_of_uploads(after: Option<&str>, limit: usize) -> ListQuery {
    ListQuery { bucket: Bucket::uploads(), prefix: String::new(), delimiter: None, after: after.map(Into::into), limit }
}

/// What an object in [`Bucket::uploads`] is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OfUpload {
    /// The [marker] of the upload. Its key is the ID.
    Itself(UploadId),
    /// A part. Its key begins with the ID and a slash.
    Part(UploadId),
}

impl OfUpload {
    /// Tells from its path what an object is. `None` if it belongs to no upload.
    #[must_use]
    pub fn at(path: &ObjectPath) -> Option<Self> {
        let key = path.key.as_str();
        let id = key.split_once('/').map_or(key, |(id, _)| id);
        if !is_upload_id(id) || path.bucket != Bucket::uploads() {
            return None;
        }
        let upload = UploadId::new(id)?;
        let is_part = key.len() > id.len();
        Some(if is_part { Self::Part(upload) } else { Self::Itself(upload) })
    }
}

/// How many old versions to keep of the object at this path, if its bucket has the retention `bucket`.
///
/// All versions of a part are kept, because the finished object may need one that was replaced while the upload was being
/// completed. All batches of the [change log](super::changes) are kept too.
#[must_use]
pub fn retention_of(path: &ObjectPath, bucket: Retention) -> Retention {
    match OfUpload::at(path) {
        Some(OfUpload::Part(_)) => Retention::Unlimited,
        None if crate::object::is_log(path) => Retention::Unlimited,
        Some(OfUpload::Itself(_)) | None => bucket,
    }
}

/// An upload that a write depends on, and the state that it must be in. Otherwise the answer to the commit is
/// [`NoSuchUpload`](super::CatalogAnswer::NoSuchUpload).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NeededUpload {
    /// The upload must be open: it has not ended, and no object refers to its parts. So the parts of a finished
    /// object never change, and an upload is completed once.
    Open(UploadId),
    /// An object must refer to parts of the upload, so that they are still there.
    Completed(UploadId),
    /// The write is the only part of a [single] upload, so the catalog must not know the upload yet.
    Unknown(UploadId),
}

impl NeededUpload {
    /// The uploads that a write of this state to this path depends on.
    #[must_use]
    pub fn for_write(path: &ObjectPath, state: &State) -> Vec<Self> {
        let State::Object(stored) = state else { return Vec::new() };
        let mut needed = Vec::new();
        if let Some(OfUpload::Part(upload)) = OfUpload::at(path) {
            needed.push(if single::is_single(&upload) { Self::Unknown(upload) } else { Self::Open(upload) });
        }
        let properties = stored.metadata.properties();
        // The upload that this write completes, if any.
        let completed_id = s3_properties::upload(properties);
        if let Some(extents) = properties.pieces() {
            for upload in extents.uploads().iter().cloned() {
                let is_completed_now = completed_id == Some(upload.as_str());
                needed.push(if is_completed_now { Self::Open(upload) } else { Self::Completed(upload) });
            }
        } else if let Some(id) = completed_id
            && is_upload_id(id)
            && let Some(upload) = UploadId::new(id)
        {
            // The parts of a small upload are copied into one blob, so the object has no extents. Still, it must not be
            // committed after the upload has ended.
            needed.push(Self::Open(upload));
        }
        needed
    }

    /// The upload.
    #[must_use]
    pub const fn upload(&self) -> &UploadId {
        match self {
            Self::Open(upload) | Self::Completed(upload) | Self::Unknown(upload) => upload,
        }
    }

    /// Whether the upload is in the needed state. `is_there` says that its row is open, that it has a marker and no row, or
    /// that the catalog has noted it as unfinished.
    #[must_use]
    pub const fn is_met(&self, is_there: bool, is_referred_to: bool) -> bool {
        match self {
            Self::Open(_) => is_there && !is_referred_to,
            Self::Completed(_) => is_referred_to,
            Self::Unknown(_) => !is_there && !is_referred_to,
        }
    }

    /// How the write changes the catalog's list of [unfinished](single) uploads, in the same transaction. `Some(true)` adds the
    /// upload to the list, `Some(false)` removes it, and `None` changes nothing.
    #[must_use]
    pub fn is_unfinished_then(&self) -> Option<bool> {
        match self {
            Self::Unknown(_) => Some(true),
            Self::Open(upload) if single::is_single(upload) => Some(false),
            Self::Open(_) | Self::Completed(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;
    use crate::catalog::extents::Extents;
    use crate::object::Properties;

    fn id(number: u8) -> UploadId {
        UploadId::new(&alloc::format!("{number:048x}")).unwrap()
    }

    #[test]
    fn a_part_belongs_to_its_upload() {
        let upload = id(7);
        let path = upload_path(&upload).unwrap();
        assert_eq!(path.to_string(), alloc::format!("lode.uploads/{}", upload.as_str()));
        assert_eq!(OfUpload::at(&path), Some(OfUpload::Itself(upload.clone())));
        let part =
            ObjectPath { key: alloc::format!("{}00001", parts_prefix(&upload)).parse().unwrap(), ..path.clone() };
        assert_eq!(OfUpload::at(&part), Some(OfUpload::Part(upload)));
        assert_eq!(OfUpload::at(&ObjectPath { bucket: Bucket::objects(), ..path.clone() }), None);
        assert_eq!(OfUpload::at(&ObjectPath { key: "other/00001".parse().unwrap(), ..path.clone() }), None);
        assert_eq!(retention_of(&part, Retention::Old(0)), Retention::Unlimited);
        assert_eq!(retention_of(&path, Retention::Old(0)), Retention::Old(0));
    }

    #[test]
    fn a_write_names_the_uploads_that_it_needs() {
        let object = |properties: Properties| {
            let metadata = crate::object::Metadata::default().with_properties(properties);
            State::Object(crate::catalog::Stored::of_blob(
                2,
                crate::base::checksum::Checksum::new([1; 32]),
                None,
                metadata,
            ))
        };
        let extents = Extents::new(10, 2, alloc::vec![id(1), id(2)]).unwrap();
        let mut properties = Properties::default().with_pieces(&extents).unwrap();
        let path = ObjectPath { bucket: Bucket::objects(), key: "a".parse().unwrap() };
        let completed = [1, 2].map(|number| NeededUpload::Completed(id(number)));
        assert_eq!(NeededUpload::for_write(&path, &object(properties.clone())), completed);
        properties.insert("s3-upload", id(2).as_str()).unwrap();
        let completes_one = [NeededUpload::Completed(id(1)), NeededUpload::Open(id(2))];
        assert_eq!(NeededUpload::for_write(&path, &object(properties)), completes_one);
        let part = ObjectPath {
            key: alloc::format!("{}1", parts_prefix(&id(3))).parse().unwrap(),
            ..upload_path(&id(3)).unwrap()
        };
        assert_eq!(NeededUpload::for_write(&part, &object(Properties::default())), [NeededUpload::Open(id(3))]);
        assert_eq!(NeededUpload::for_write(&part, &State::Tombstone), []);
        assert_eq!(NeededUpload::for_write(&path, &object(Properties::default())), []);
        let mut copied = Properties::default();
        copied.insert("s3-upload", id(4).as_str()).unwrap();
        assert_eq!(NeededUpload::for_write(&path, &object(copied)), [NeededUpload::Open(id(4))]);
    }
}
