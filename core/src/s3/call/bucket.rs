//! Calls about buckets.

use alloc::string::String;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use super::parameters::Parameters;
use super::setting::{BucketSetting, SettingAction};
use super::{UploadId, VersionId, not_allowed};
use crate::catalog::listing::{ListQuery, MAX_PAGE};
use crate::object::Bucket;
use crate::s3::acl::CannedAcl;
use crate::s3::error::S3Error;
use crate::s3::request::RequestHead;

/// What a call does with its bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BucketOperation {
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

/// A request to list buckets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListBuckets {
    pub prefix: String,
    /// List only buckets after this one.
    pub after: Option<String>,
    /// The maximum number of buckets.
    pub limit: usize,
}

/// A request to list objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListObjects {
    pub prefix: String,
    pub delimiter: Option<String>,
    pub start: ListStart,
    /// The maximum number of keys and prefixes. It can be zero.
    pub max_keys: usize,
    /// Whether to escape the keys in the response, so that XML can represent any character.
    pub url_encoded: bool,
    /// Whether to include the owner. Always set in version 1.
    pub fetch_owner: bool,
}

/// The start of a listing, and the requested version of the API. The two versions have different responses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListStart {
    V1 {
        /// List only keys after this one; empty for all.
        marker: String,
    },
    V2 {
        /// List only keys after this one.
        start_after: Option<String>,
        /// The position where the previous page ended; empty for the first page. Otherwise, it takes precedence over
        /// `start_after`.
        continuation: Option<String>,
    },
}

/// A request to list versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListVersions {
    pub prefix: String,
    pub delimiter: Option<String>,
    /// List only entries after this key, or after one version of it if `version_marker` is set.
    pub key_marker: Option<String>,
    pub version_marker: Option<VersionId>,
    pub max_keys: usize,
    pub url_encoded: bool,
}

/// A request to list unfinished multipart uploads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListUploads {
    pub prefix: String,
    pub delimiter: Option<String>,
    /// List only uploads after this key, or after one upload to it if `upload_marker` is set.
    pub key_marker: Option<String>,
    pub upload_marker: Option<UploadId>,
    pub max_uploads: usize,
    pub url_encoded: bool,
}

impl BucketOperation {
    pub(super) fn read(head: &RequestHead<'_>, parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        if let Some(setting) = BucketSetting::ALL.iter().find(|setting| parameters.takes(setting.name())) {
            let action = SettingAction::read(head, setting.name(), "BUCKET")?;
            return Ok(Self::Setting { setting: *setting, action });
        }
        match head.method {
            "GET" if parameters.takes("location") => Ok(Self::Location),
            "GET" if parameters.takes("versions") => ListVersions::read(parameters).map(Self::ListVersions),
            "GET" if parameters.takes("uploads") => ListUploads::read(parameters).map(Self::ListUploads),
            "GET" => ListObjects::read(parameters).map(Self::List),
            "HEAD" => Ok(Self::Head),
            "PUT" => Self::create(head),
            "DELETE" => Ok(Self::Delete),
            "POST" if parameters.takes("delete") => Ok(Self::DeleteObjects),
            "POST" => Ok(Self::PostObject),
            method => Err(not_allowed(method, "BUCKET")),
        }
    }

    fn create(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let locks = head.field("x-amz-bucket-object-lock-enabled")?;
        let has_locks = locks.is_some_and(|text| text.eq_ignore_ascii_case("true"));
        Ok(Self::Create { acl: CannedAcl::read(head)?.unwrap_or_default(), has_locks })
    }

    pub(crate) const fn writes(&self) -> bool {
        match self {
            Self::Create { .. } | Self::Delete | Self::DeleteObjects | Self::PostObject => true,
            Self::Head | Self::Location | Self::List(_) | Self::ListVersions(_) | Self::ListUploads(_) => false,
            Self::Setting { action, .. } => action.writes(),
        }
    }
}

impl ListBuckets {
    pub(super) fn read(parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        let _region = parameters.take("bucket-region");
        Ok(Self {
            prefix: parameters.text("prefix").unwrap_or_default(),
            after: continuation(parameters)?,
            limit: parameters.count("max-buckets", 10_000)?,
        })
    }
}

impl ListObjects {
    fn read(parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        let start = match parameters.take("list-type").as_deref() {
            None | Some("1") => ListStart::V1 { marker: parameters.text("marker").unwrap_or_default() },
            Some("2") => {
                let continuation = continuation(parameters)?;
                ListStart::V2 { start_after: parameters.text("start-after"), continuation }
            }
            Some(other) => return Err(S3Error::argument("list-type", other, "Invalid List Type specified in Request")),
        };
        let fetch_owner = parameters.take("fetch-owner").is_some_and(|text| text.eq_ignore_ascii_case("true"));
        Ok(Self {
            prefix: parameters.text("prefix").unwrap_or_default(),
            delimiter: parameters.text("delimiter"),
            fetch_owner: fetch_owner || matches!(start, ListStart::V1 { .. }),
            start,
            max_keys: parameters.count("max-keys", MAX_PAGE)?,
            url_encoded: url_encoded(parameters)?,
        })
    }

    /// The query for the catalog; `None` if the client asks for zero keys. The response is then an empty page.
    #[must_use]
    pub fn query(&self, bucket: &Bucket) -> Option<ListQuery> {
        (self.max_keys > 0).then(|| ListQuery {
            bucket: bucket.clone(),
            prefix: self.prefix.clone(),
            delimiter: self.delimiter.clone(),
            after: self.after().map(String::from),
            limit: self.max_keys,
        })
    }

    /// The listing contains only keys after this one.
    #[must_use]
    pub fn after(&self) -> Option<&str> {
        let known = |text: &&str| !text.is_empty();
        match &self.start {
            ListStart::V1 { marker } => Some(marker.as_str()).filter(known),
            ListStart::V2 { start_after, continuation } => {
                continuation.as_deref().filter(known).or(start_after.as_deref())
            }
        }
    }
}

impl ListVersions {
    fn read(parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        let key_marker = parameters.text("key-marker");
        let version_marker = parameters.text("version-id-marker").map(|text| VersionId::read(&text)).transpose()?;
        if version_marker.is_some() && key_marker.is_none() {
            let message = "A version-id marker cannot be specified without a key marker.";
            return Err(S3Error::argument("version-id-marker", "", message));
        }
        Ok(Self {
            prefix: parameters.text("prefix").unwrap_or_default(),
            delimiter: parameters.text("delimiter"),
            key_marker,
            version_marker,
            max_keys: parameters.count("max-keys", MAX_PAGE)?,
            url_encoded: url_encoded(parameters)?,
        })
    }
}

impl ListUploads {
    fn read(parameters: &mut Parameters<'_>) -> Result<Self, S3Error> {
        let key_marker = parameters.text("key-marker");
        let upload_marker = parameters.text("upload-id-marker").map(|text| UploadId::read(&text)).transpose()?;
        Ok(Self {
            prefix: parameters.text("prefix").unwrap_or_default(),
            delimiter: parameters.text("delimiter"),
            // Like S3, ignore the upload if no key is given.
            upload_marker: upload_marker.filter(|_| key_marker.is_some()),
            key_marker,
            max_uploads: parameters.count("max-uploads", MAX_PAGE)?,
            url_encoded: url_encoded(parameters)?,
        })
    }
}

/// The token to request the next page after a page that ended with `last`.
pub(in crate::s3) fn continuation_token(last: &str) -> String {
    URL_SAFE_NO_PAD.encode(last)
}

fn continuation(parameters: &mut Parameters<'_>) -> Result<Option<String>, S3Error> {
    let Some(token) = parameters.take("continuation-token") else { return Ok(None) };
    let last = URL_SAFE_NO_PAD.decode(token.as_bytes()).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    last.map(Some)
        .ok_or_else(|| S3Error::argument("continuation-token", &token, "The continuation token provided is incorrect"))
}

fn url_encoded(parameters: &mut Parameters<'_>) -> Result<bool, S3Error> {
    match parameters.text("encoding-type") {
        None => Ok(false),
        Some(text) if text.eq_ignore_ascii_case("url") => Ok(true),
        Some(text) => Err(S3Error::argument("encoding-type", &text, "Invalid Encoding Method specified in Request")),
    }
}
