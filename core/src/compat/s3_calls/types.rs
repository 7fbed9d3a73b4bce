//! The released enums of S3 calls, and their conversion from and to the current ones.

use crate::object::{Bucket, ObjectPath};
use crate::s3::acl::CannedAcl;
use crate::s3::call::{
    BucketOperation, BucketSetting, Call, CopySource, ListBuckets, ListObjects, ListUploads, ListVersions,
    ObjectOperation, ObjectSetting, Overrides, PartNumber, SettingAction, UploadId, VersionId,
};

/// A parsed request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum S3Call {
    /// List all buckets.
    ListBuckets(ListBuckets),
    /// A call about a bucket.
    Bucket { bucket: Bucket, call: BucketCall },
    /// A call about an object.
    Object {
        path: ObjectPath,
        /// The requested version, or `None` for the current one.
        version: Option<VersionId>,
        call: ObjectCall,
    },
}

/// A call about a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BucketCall {
    /// Create the bucket. The body may be a [`CreateBucketConfiguration`](crate::s3::body::CreateBucket).
    Create {
        acl: CannedAcl,
        /// Whether it gets [locks](crate::catalog::lock).
        has_locks: bool,
    },
    /// Check whether the bucket exists.
    Head,
    /// Delete the bucket if it is empty.
    Delete,
    /// Return its region.
    Location,
    List(ListObjects),
    ListVersions(ListVersions),
    ListUploads(ListUploads),
    /// Delete the objects listed in the [body](crate::s3::body::DeleteObjects).
    DeleteObjects,
    /// Store an object from a browser form: `multipart/form-data` with a signed policy. See [`form`](crate::s3::form).
    PostObject,
    /// Read or change a setting.
    Setting {
        setting: BucketSetting,
        action: SettingAction,
    },
}

/// A call about an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ObjectCall {
    /// Send the object, or only the response head.
    Get {
        head_only: bool,
        /// Send only this part of a multipart upload.
        part: Option<PartNumber>,
        overrides: Overrides,
    },
    /// Return the size, checksums and parts.
    Attributes {
        /// The maximum number of parts in the response.
        max_parts: usize,
        /// List only parts after this one.
        part_marker: u32,
    },
    /// Store the body as the object.
    Put,
    Copy(CopySource),
    Delete,
    /// Start a multipart upload.
    CreateUpload,
    PutPart {
        upload: UploadId,
        part: PartNumber,
    },
    CopyPart {
        upload: UploadId,
        part: PartNumber,
        source: CopySource,
    },
    ListParts {
        upload: UploadId,
        max_parts: usize,
        /// List only parts after this one.
        part_marker: u32,
    },
    /// Combine the parts listed in the [body](crate::s3::body::CompleteUpload) into an object.
    CompleteUpload {
        upload: UploadId,
    },
    AbortUpload {
        upload: UploadId,
    },
    /// Read or change a setting or the tags of the object.
    Setting {
        setting: ObjectSetting,
        action: SettingAction,
    },
}

impl S3Call {
    pub(super) fn from_current(call: Call) -> Self {
        match call {
            Call::ListBuckets(list) => Self::ListBuckets(list),
            Call::Bucket { bucket, call } => Self::Bucket { bucket, call: BucketCall::from_current(call) },
            Call::Object { path, version, call } => {
                Self::Object { path, version, call: ObjectCall::from_current(call) }
            }
        }
    }

    pub(super) fn to_current(&self) -> Call {
        match self.clone() {
            Self::ListBuckets(list) => Call::ListBuckets(list),
            Self::Bucket { bucket, call } => Call::Bucket { bucket, call: call.into_current() },
            Self::Object { path, version, call } => Call::Object { path, version, call: call.into_current() },
        }
    }
}

impl BucketCall {
    fn from_current(operation: BucketOperation) -> Self {
        match operation {
            BucketOperation::Create { acl, has_locks } => Self::Create { acl, has_locks },
            BucketOperation::Head => Self::Head,
            BucketOperation::Delete => Self::Delete,
            BucketOperation::Location => Self::Location,
            BucketOperation::List(list) => Self::List(list),
            BucketOperation::ListVersions(list) => Self::ListVersions(list),
            BucketOperation::ListUploads(list) => Self::ListUploads(list),
            BucketOperation::DeleteObjects => Self::DeleteObjects,
            BucketOperation::PostObject => Self::PostObject,
            BucketOperation::Setting { setting, action } => Self::Setting { setting, action },
        }
    }

    fn into_current(self) -> BucketOperation {
        match self {
            Self::Create { acl, has_locks } => BucketOperation::Create { acl, has_locks },
            Self::Head => BucketOperation::Head,
            Self::Delete => BucketOperation::Delete,
            Self::Location => BucketOperation::Location,
            Self::List(list) => BucketOperation::List(list),
            Self::ListVersions(list) => BucketOperation::ListVersions(list),
            Self::ListUploads(list) => BucketOperation::ListUploads(list),
            Self::DeleteObjects => BucketOperation::DeleteObjects,
            Self::PostObject => BucketOperation::PostObject,
            Self::Setting { setting, action } => BucketOperation::Setting { setting, action },
        }
    }
}

impl ObjectCall {
    fn from_current(operation: ObjectOperation) -> Self {
        match operation {
            ObjectOperation::Get { head_only, part, overrides } => Self::Get { head_only, part, overrides },
            ObjectOperation::Attributes { max_parts, part_marker } => Self::Attributes { max_parts, part_marker },
            ObjectOperation::Put => Self::Put,
            ObjectOperation::Copy(source) => Self::Copy(source),
            ObjectOperation::Delete => Self::Delete,
            ObjectOperation::CreateUpload => Self::CreateUpload,
            ObjectOperation::PutPart { upload, part } => Self::PutPart { upload, part },
            ObjectOperation::CopyPart { upload, part, source } => Self::CopyPart { upload, part, source },
            ObjectOperation::ListParts { upload, max_parts, part_marker } => {
                Self::ListParts { upload, max_parts, part_marker }
            }
            ObjectOperation::CompleteUpload { upload } => Self::CompleteUpload { upload },
            ObjectOperation::AbortUpload { upload } => Self::AbortUpload { upload },
            ObjectOperation::Setting { setting, action } => Self::Setting { setting, action },
        }
    }

    fn into_current(self) -> ObjectOperation {
        match self {
            Self::Get { head_only, part, overrides } => ObjectOperation::Get { head_only, part, overrides },
            Self::Attributes { max_parts, part_marker } => ObjectOperation::Attributes { max_parts, part_marker },
            Self::Put => ObjectOperation::Put,
            Self::Copy(source) => ObjectOperation::Copy(source),
            Self::Delete => ObjectOperation::Delete,
            Self::CreateUpload => ObjectOperation::CreateUpload,
            Self::PutPart { upload, part } => ObjectOperation::PutPart { upload, part },
            Self::CopyPart { upload, part, source } => ObjectOperation::CopyPart { upload, part, source },
            Self::ListParts { upload, max_parts, part_marker } => {
                ObjectOperation::ListParts { upload, max_parts, part_marker }
            }
            Self::CompleteUpload { upload } => ObjectOperation::CompleteUpload { upload },
            Self::AbortUpload { upload } => ObjectOperation::AbortUpload { upload },
            Self::Setting { setting, action } => ObjectOperation::Setting { setting, action },
        }
    }
}
