//! Parses what a request asks for.
//!
//! | target | method | [`S3Call`] |
//! |---|---|---|
//! | `/` | GET | `ListBuckets` |
//! | `/BUCKET` | GET, PUT, HEAD, DELETE, POST | `Bucket`, with a [`BucketCall`] |
//! | `/BUCKET/KEY` | GET, PUT, HEAD, DELETE, POST | `Object`, with an [`ObjectCall`] |
//!
//! If the host is `BUCKET.DOMAIN`, the bucket is not part of the path. The rest of the path, unescaped, is the key.
//! Slashes, dots and spaces in it have no special meaning.
//!
//! A parameter without a value selects a *sub-resource*: `?acl` means the access control list of an object and not its
//! content. A name that we do not know may be a new sub-resource, and is refused so that it is never mistaken for the object
//! itself. Only reads of objects ignore it: web pages add such names to get past caches.

mod accept;
mod address;
mod bucket;
mod kind;
mod listen;
mod object;
mod operation;
mod other_api;
mod parameters;
mod setting;
mod source;

use alloc::string::String;

use smol_str::SmolStr;

use self::address::Address;
pub(super) use self::address::{bucket_of_host, key_of};
#[doc(hidden)]
pub use self::bucket::BucketOperation;
pub(super) use self::bucket::continuation_token;
pub use self::bucket::{ListBuckets, ListObjects, ListStart, ListUploads, ListVersions};
pub(crate) use self::kind::RequestKind;
pub(crate) use self::listen::Listen;
#[doc(hidden)]
pub use self::object::ObjectOperation;
pub use self::object::{Overrides, PartNumber, UploadId};
pub use self::other_api::refuse_other_apis;
pub(super) use self::other_api::{OtherApi, unsupported_action};
use self::parameters::Parameters;
pub use self::setting::{BucketSetting, ObjectSetting, Owner, SettingAction};
pub use self::source::CopySource;
use super::error::{ErrorCode, S3Error};
use super::members;
use super::request::RequestHead;
use crate::object::{Bucket, ObjectPath, Version};

pub use crate::compat::old_paths::s3_call::*;

/// The message for a text that is no id of a version.
pub(crate) const INVALID_ID: &str = "Invalid version id specified";

/// A parsed request of the S3 API.
///
/// Lode's own code uses this type, which can gain operations. The released [`S3Call`] cannot, and is converted from it.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// List all buckets.
    ListBuckets(ListBuckets),
    /// A call about a bucket.
    Bucket { bucket: Bucket, call: BucketOperation },
    /// A call about an object.
    Object {
        path: ObjectPath,
        /// The requested version, or `None` for the current one.
        version: Option<VersionId>,
        call: ObjectOperation,
    },
}

/// The id of a version: an opaque text, or `null` for a version that was written while the bucket kept no versions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct VersionId(SmolStr);

impl Call {
    /// Parses the head of a request. This does not look at the body.
    ///
    /// `domains` are the host names of this endpoint that have a subdomain for each bucket, in lower case.
    ///
    /// # Errors
    /// The S3 error for a request that is malformed or uses a feature that is not implemented.
    pub fn read(head: &RequestHead<'_>, domains: &[&str]) -> Result<Self, S3Error> {
        let address = Address::read(head, domains)?;
        let mut parameters = Parameters::read(head)?;
        let is_object = matches!(address, Address::Object(_));
        parameters.refuse_missing_operations(head.method, is_object)?;
        let call = match address {
            Address::Service => Self::service(head, &mut parameters)?,
            Address::Bucket(bucket) => {
                let call = BucketOperation::read(head, &mut parameters)?;
                Self::Bucket { bucket, call }
            }
            Address::Object(path) => {
                let version = parameters.take("versionId").map(|text| VersionId::read(&text)).transpose()?;
                let call = ObjectOperation::read(head, &mut parameters)?;
                if version.is_some() && !call.takes_version() {
                    // MinIO's replication names a version in its writes, and its refusal says what to do instead.
                    members::check_head(&Self::Object { path, version, call }.operation(), head)?;
                    let message = "This operation does not accept a version-id.";
                    return Err(S3Error::argument("versionId", "", message));
                }
                Self::Object { path, version, call }
            }
        };
        parameters.finish(head.method, is_object)?;
        members::check_head(&call.operation(), head)?;
        Ok(call)
    }

    /// The bucket that a request is about, whatever it asks for. Also for a preflight request of a browser, which is no call.
    ///
    /// # Errors
    /// The S3 error for an invalid name of a bucket or object.
    pub fn bucket_named_in(head: &RequestHead<'_>, domains: &[&str]) -> Result<Option<Bucket>, S3Error> {
        Ok(match Address::read(head, domains)? {
            Address::Service => None,
            Address::Bucket(bucket) | Address::Object(ObjectPath { bucket, .. }) => Some(bucket),
        })
    }

    /// The bucket that the call is about.
    #[must_use]
    pub const fn bucket(&self) -> Option<&Bucket> {
        match self {
            Self::ListBuckets(_) => None,
            Self::Bucket { bucket, .. } => Some(bucket),
            Self::Object { path, .. } => Some(&path.bucket),
        }
    }

    /// The source, if the call is a copy.
    #[must_use]
    pub const fn source(&self) -> Option<&CopySource> {
        match self {
            Self::Object { call: ObjectOperation::Copy(source) | ObjectOperation::CopyPart { source, .. }, .. } => {
                Some(source)
            }
            Self::Object { .. } | Self::Bucket { .. } | Self::ListBuckets(_) => None,
        }
    }

    /// Whether the call changes anything. A read-only key must not make such a call. A copy also reads its source.
    #[must_use]
    pub const fn writes(&self) -> bool {
        match self {
            Self::ListBuckets(_) => false,
            Self::Bucket { call, .. } => call.writes(),
            Self::Object { call, .. } => call.writes(),
        }
    }

    fn service(head: &RequestHead<'_>, parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        match head.method {
            "GET" => ListBuckets::read(parameters).map(Self::ListBuckets),
            method => Err(not_allowed(method, "SERVICE")),
        }
    }
}

impl VersionId {
    /// The id of a version that was written while its bucket kept no versions.
    pub const NULL: Self = Self(SmolStr::new_static("null"));

    /// Parses the id of a version.
    ///
    /// # Errors
    /// If the id is empty or longer than any id from S3.
    pub fn read(text: &str) -> Result<Self, S3Error> {
        match text.len() {
            0 => Err(S3Error::argument("versionId", text, "Version id cannot be the empty string")),
            1..=1024 => Ok(Self(SmolStr::new(text))),
            1025.. => Err(S3Error::argument("versionId", text, INVALID_ID)),
        }
    }

    /// The id of a version: its number, or `null`.
    #[must_use]
    pub fn from_version(version: Version, is_null: bool) -> Self {
        if is_null { Self::NULL } else { Self(alloc::format!("{version}").into()) }
    }

    /// The number of the version with this id, if it is not `null`.
    ///
    /// # Errors
    /// If no version can have this id.
    pub fn number(&self) -> Result<Version, S3Error> {
        self.0.parse().map_err(|_| S3Error::argument("versionId", &self.0, INVALID_ID))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Whether the query has this parameter, as calls read it: other spellings do not count.
pub(super) fn has_parameter(head: &RequestHead<'_>, name: &str) -> bool {
    Parameters::read(head).is_ok_and(|mut parameters| parameters.takes(name))
}

fn not_allowed(method: &str, resource: &'static str) -> S3Error {
    S3Error::new(ErrorCode::MethodNotAllowed)
        .with("Method", method.chars().take(20).collect::<String>())
        .with("ResourceType", resource)
}

#[cfg(test)]
mod tests;
