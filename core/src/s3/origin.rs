//! The headers with which a copier gives a version its [origin](crate::object::origin), and finds it again.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::call::{Call, ObjectOperation, VersionId};
use super::encryption::{CustomerKey, Encryption, Keeper, kms};
use super::error::S3Error;
use super::request::RequestHead;
use super::upload::{META, UploadHeaders};
use super::{header_text, kept, verbatim};
use crate::object::origin::Origin;
use crate::object::{ContentType, MAX_METADATA_BYTES, Metadata, Properties, Version};

/// The [`Origin`] of a new object, upload or delete marker.
pub const ORIGIN: &str = "x-lode-origin";
/// The ID of the KMS key that the original has named. The copy names it too, whichever key encrypts it here.
pub(crate) const KMS_KEY: &str = "x-lode-kms-key";
/// The condition that the latest version of the key has this own number, or that there is `none`.
pub const AFTER: &str = "x-lode-after";
/// The own number of a version that was written with [`ORIGIN`] or [`AFTER`].
pub const NUMBER: &str = "x-lode-number";
/// With `1`, listings show numbers and origins, and HeadBucket shows [`SITE`] and [`REPLICATES_TO`].
pub const ORIGINS: &str = "x-lode-origins";
/// The site of a bucket.
pub const SITE: &str = "x-lode-site";
/// With this header, HeadBucket succeeds only when a recovery would restore the versions that the bucket shows.
pub(crate) const FLUSH: &str = "x-lode-flush";

/// With this parameter, the GET of an object at the HTTP API's address tells where it is stored, instead of sending it.
pub(crate) const LOCATE: &str = "x-lode-locate";

/// The value of [`LOCATE`] that asks for a [`VersionRedundancy`].
pub(crate) const REDUNDANCY: &str = "redundancy";

/// How well one version is protected. Shards count as the number of copies that would survive as many disk failures.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub(crate) struct VersionRedundancy {
    /// What the disks confirm for the weakest of the version's blobs.
    pub(crate) copies: usize,
    /// What the bucket's setting asks for.
    pub(crate) wanted_copies: usize,
    pub(crate) are_all_disks_online: bool,
}
/// The sites that a bucket is replicated to, separated by commas.
pub const REPLICATES_TO: &str = "x-lode-replicates-to";
/// The sites that lead to a bucket, separated by commas. With it, [`REPLICATES_TO`] also names the targets of the targets.
pub(crate) const VIA: &str = "x-lode-via";
/// The entity tag that was computed here, if the origin has another one.
pub const CONTENT_ETAG: &str = "x-lode-content-etag";
/// Whether a version is a replica, or has one.
pub const REPLICATION_STATUS: &str = "x-amz-replication-status";

/// With a name behind it, the property for metadata that is sent in UTF-8, as its first store sent it. It is empty, unless the
/// [`Metadata`] has no room for the value. That can also happen to ASCII, because other stores allow more than S3 does.
pub(super) const IN_UTF8: &str = "s3-utf8-";

/// What a copier adds to a write.
#[derive(Debug)]
pub(crate) struct Terms {
    pub(crate) origin: Option<Origin>,
    pub(crate) after: Option<After>,
}

/// The value of [`AFTER`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct After(pub(crate) Option<Version>);

impl Terms {
    /// `None` for an ordinary write.
    ///
    /// # Errors
    /// If a header is malformed, or this call would not obey it.
    pub(crate) fn read(head: &RequestHead<'_>, call: &Call) -> Result<Option<Self>, S3Error> {
        let call = if let Call::Object { version: None, call, .. } = call { Some(call) } else { None };
        let origin = head.header(ORIGIN)?.map(|text| {
            let fits = matches!(call, Some(ObjectOperation::Put | ObjectOperation::CreateUpload | ObjectOperation::Delete));
            let message = "x-lode-origin is WAY,SITE,NUMBER,MILLISECONDS,ETAG,ID. Only PutObject, CreateMultipartUpload and \
                           DeleteObject without a version take it.";
            Origin::read(text).filter(|_| fits).ok_or_else(|| S3Error::argument(ORIGIN, text, message))
        });
        let after = head.header(AFTER)?.map(|text| {
            let fits = matches!(call, Some(ObjectOperation::Put | ObjectOperation::CompleteUpload { .. } | ObjectOperation::Delete));
            let message = "x-lode-after is the number of a version, or none. Only PutObject, CompleteMultipartUpload and \
                           DeleteObject without a version take it.";
            let after = Some(After(text.parse().ok())).filter(|after| fits && (after.0.is_some() || text == "none"));
            after.ok_or_else(|| S3Error::argument(AFTER, text, message))
        });
        let (origin, after) = (origin.transpose()?, after.transpose()?);
        Ok((origin.is_some() || after.is_some()).then_some(Self { origin, after }))
    }
}

/// Whether the request has [`ORIGINS`].
pub(crate) fn are_wanted(head: &RequestHead<'_>) -> bool {
    head.values(ORIGINS).any(|value| value == b"1")
}

impl UploadHeaders {
    /// Like [`read`](Self::read), for a version that may have an origin.
    pub(crate) fn read_from(head: &RequestHead<'_>, origin: Option<&Origin>) -> Result<Self, S3Error> {
        let Some(origin) = origin else { return Self::read(head) };
        let mut room_bytes = MAX_METADATA_BYTES;
        let (special_metadata, headers): (Vec<_>, Vec<_>) = head.headers.iter().copied().partition(|(name, value)| {
            if name.len() <= META.len() || !name.to_ascii_lowercase().starts_with(META) {
                return false;
            }
            let bytes = name.len() - META.len() + value.len();
            // The property would not give back an empty value or an encoded word as it was.
            let can_move = !value.is_empty() && !value.starts_with(b"=?");
            let moves = !value.is_ascii() || verbatim::is_needed(name, value) || (bytes > room_bytes && can_move);
            if !moves {
                room_bytes = room_bytes.saturating_sub(bytes);
            }
            moves
        });
        let mut upload = Self::read(&RequestHead { headers: &headers, ..*head })?;
        let mut properties = upload.metadata.properties().clone();
        for (name, value) in head.headers.iter().filter(|(name, value)| verbatim::is_needed(name, value)) {
            verbatim::insert(&mut properties, name, value)?;
        }
        for (header, value) in special_metadata {
            let name = header.get(META.len()..).unwrap_or_default();
            let word = header_text::of_foreign_metadata(value.trim_ascii());
            let left = if upload.metadata.insert(name, &word).is_ok() { "" } else { &word };
            if !verbatim::is_needed(header, value) {
                properties.insert(&format!("{IN_UTF8}{name}"), left).map_err(kept::too_much)?;
            }
        }
        // A content type that is too long for its field is among the verbatim headers.
        upload.standard.retain(|(name, value)| *name != "content-type" || value.parse::<ContentType>().is_ok());
        properties.set(Properties::ORIGIN, &origin.to_string()).map_err(kept::too_much)?;
        if let Some(id) = head.header(KMS_KEY)?.filter(|_| origin.was_kms) {
            let name = id.strip_prefix(kms::ARN_PREFIX).unwrap_or(id);
            properties.set(kms::PROPERTY, name).map_err(kept::too_much)?;
        }
        Ok(Self { metadata: upload.metadata.with_properties(properties), ..upload })
    }
}

/// The names and values for the headers `x-amz-meta-*`.
pub(crate) fn user_metadata(metadata: &Metadata) -> impl Iterator<Item = (&str, Cow<'_, str>)> {
    let in_utf8 = || metadata.properties().iter().filter_map(|(name, left)| Some((name.strip_prefix(IN_UTF8)?, left)));
    metadata.iter().chain(in_utf8().filter(|(_, left)| !left.is_empty())).map(move |(name, value)| {
        let is_decoded = value.starts_with("=?") && in_utf8().any(|(marked, _)| marked == name);
        (name, if is_decoded { header_text::to_send(value) } else { value.into() })
    })
}

impl Encryption {
    /// Like [`headers`](Self::headers), for a version with these properties. Only `aws:kms` keeps SDKs from checking a download
    /// against an entity tag that looks like an MD5.
    pub(crate) fn headers_of(
        &self,
        properties: &Properties,
        client: Option<&CustomerKey>,
    ) -> impl Iterator<Item = (&'static str, String)> + use<> {
        let was_kms = self.keeper == Keeper::Operator && properties.origin().is_some_and(|origin| origin.was_kms);
        let headers = self.headers_with(kms::name_in(properties), client);
        headers
            .into_iter()
            .map(move |(name, value)| (name, if was_kms && value == "AES256" { "aws:kms".into() } else { value }))
    }
}

impl VersionId {
    /// The id that clients see.
    pub(crate) fn shown(version: Version, is_null: bool, origin: Option<&Origin>) -> Self {
        let foreign = origin.and_then(Origin::foreign_id).filter(|_| !is_null);
        foreign.and_then(|id| Self::read(id.as_str()).ok()).unwrap_or_else(|| Self::from_version(version, is_null))
    }

    /// Checks an id that no version has.
    ///
    /// # Errors
    /// `InvalidArgument` unless it looks like one of this store, of another one, or of a version that was sent again (`ID~2`).
    pub(crate) fn check_form(&self) -> Result<(), S3Error> {
        let id = self.as_str().split('~').next().unwrap_or_default();
        let is_token = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.+/=".contains(&byte));
        let is_words = id.bytes().all(|byte| byte.is_ascii_lowercase() || b"-_".contains(&byte)) && id.len() < 32;
        let is_foreign = is_token && !is_words && (16..=200).contains(&id.len());
        if is_foreign || id == "null" || id.parse::<Version>().is_ok() { Ok(()) } else { self.number().map(drop) }
    }
}
