//! Finds the stored bytes (the *sources*) of a range of an object, and sends objects that consist of extents or are encrypted.
//! The S3 API and the HTTP API both use this.
//!
//! An *extent* is a byte range of a stored part. The names in the code also call extents *pieces*.

mod manifest_cache;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use self::manifest_cache::CachedManifest;
pub(super) use self::manifest_cache::Manifests;
use super::{Exchange, HeadOf, Request, Service};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{ObjectInExtents, VersionHead, VersionOperation, VersionResponse};
use crate::base::checksum::Checksum;
use crate::http::range::ByteRange;
use crate::http::refusal::Refusal;
use crate::object::{ObjectPath, Properties, Version};
use crate::s3::encryption::frames::Frames;
use crate::s3::encryption::{BlobKey, CustomerKey, ObjectKey, kept};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::manifest::{MAX_MANIFEST_BYTES, Manifest, StoredRange};

/// How often a GET is repeated because the object's extents were removed after its version was read.
const MAX_RETRIES: usize = 3;

/// One part of a body that no client sends. A driver reads them through a [`SourceQueue`](super::SourceQueue).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Source {
    /// A stored version or a range of it, with this length. `None` is the current version.
    Version { path: ObjectPath, version: Option<Version>, range: Option<ByteRange>, length_bytes: u64 },
    /// A version's own blob as it is stored: the manifest if the version consists of extents, or its encrypted content.
    Manifest { path: ObjectPath, version: Version, length_bytes: u64 },
    /// A range of the content of an encrypted blob.
    Encrypted(Box<EncryptedSource>),
    /// Bytes in memory.
    Bytes(Vec<u8>),
}

/// A range of the content of an encrypted blob.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct EncryptedSource {
    pub(super) path: ObjectPath,
    /// The version, if the object is one blob. Such a blob is short, and is read from its start. `None` for a stored part.
    pub(super) version: Option<Version>,
    pub key: BlobKey,
    /// The encrypted frames that cover the range.
    pub segments: Frames,
    /// The tags of all frames of the blob. Empty if each follows its frame.
    pub tags: Vec<u8>,
}

impl Source {
    /// A complete version with this length.
    #[must_use]
    pub const fn version(path: ObjectPath, version: Version, length_bytes: u64) -> Self {
        Self::Version { path, version: Some(version), range: None, length_bytes }
    }

    /// The whole content of an encrypted part; `None` if it is empty.
    pub(super) fn encrypted_part(path: &ObjectPath, key: &ObjectKey, length_bytes: u64) -> Option<Self> {
        let segments = Frames::for_range(length_bytes, 0, length_bytes)?;
        let key = key.of_part(path);
        let source = EncryptedSource { path: path.clone(), version: None, key, segments, tags: Vec::new() };
        Some(Self::Encrypted(Box::new(source)))
    }

    /// The length of the content.
    #[must_use]
    pub fn length_bytes(&self) -> u64 {
        match self {
            Self::Version { length_bytes, .. } | Self::Manifest { length_bytes, .. } => *length_bytes,
            Self::Encrypted(source) => source.segments.length_bytes(),
            Self::Bytes(bytes) => bytes.len() as u64,
        }
    }
}

/// An extent of an object.
impl From<StoredRange> for Source {
    fn from(StoredRange { path, first, length_bytes }: StoredRange) -> Self {
        Self::Version { path, version: None, range: range_of(first, length_bytes), length_bytes }
    }
}

pub(super) fn range_of(first: u64, length_bytes: u64) -> Option<ByteRange> {
    ByteRange::between(first, first + length_bytes.saturating_sub(1))
}

impl Service {
    /// Sends an object that consists of extents or is encrypted, and reads it again if it was replaced in the meantime.
    /// `client` is the key that the client has sent. Returns what [`Exchange::get`] does, but never extents.
    ///
    /// # Errors
    /// If the key of the object is missing.
    pub async fn send_pieces(
        &self,
        request: &Request<'_>,
        exchange: &mut dyn Exchange,
        mut found: Box<ObjectInExtents>,
        client: Option<&CustomerKey>,
        head_of: HeadOf<'_>,
    ) -> Result<Option<ApiResponse>, S3Error> {
        let mut repetitions = 0;
        loop {
            let ObjectInExtents { path, version, selection, head } = *found;
            let key = self.key_for_response(request, head.metadata.properties(), client)?;
            let Some(range) = head.object.content.body() else {
                unreachable!("the state machine returns extents only if there is a body");
            };
            let sent = match self.sources_of(&path, &head, range, key.as_ref()).await {
                Ok(sources) => exchange.send(head_of(&head), sources).await,
                Err(refusal) => Err(refusal),
            };
            match sent {
                Ok(()) => return Ok(None),
                Err(refusal) if !is_gone(&refusal) => return Ok(Some(ApiResponse::Refused(refusal))),
                Err(_) if repetitions == MAX_RETRIES => return Ok(Some(ApiResponse::Refused(no_copy()))),
                Err(_) => repetitions += 1,
            }
            match exchange.get(VersionOperation::Get { path, version, selection }, head_of).await {
                Some(ApiResponse::Version(VersionResponse::Pieces(now))) => found = now,
                response => return Ok(response),
            }
        }
    }

    /// Where to read a range of an object that consists of extents, or is encrypted with this key.
    ///
    /// # Errors
    /// The same as for [`read_manifest`](Self::read_manifest).
    pub(super) async fn sources_of(
        &self,
        path: &ObjectPath,
        head: &VersionHead,
        (first, length_bytes): (u64, u64),
        key: Option<&ObjectKey>,
    ) -> Result<Vec<Source>, Refusal> {
        let properties = head.metadata.properties();
        let encrypted = |path, version, key, segments, tags| {
            Source::Encrypted(Box::new(EncryptedSource { path, version, key, segments, tags }))
        };
        if let Some(key) = key
            && properties.has_encrypted_blob()
        {
            let segments = Frames::for_range(head.object.content.size_bytes().unwrap_or(0), first, length_bytes);
            let source = segments.map(|segments| {
                encrypted(path.clone(), Some(head.version), key.of_content(), segments, kept::tags(properties))
            });
            return Ok(source.into_iter().collect());
        }
        let checksum = head.object.etag.map_or_else(|| Checksum::new([0; 32]), |etag| etag.checksum());
        let manifest = self.read_manifest(path, head.version, checksum, properties).await?;
        let Some(key) = key else { return Ok(manifest.ranges(first, length_bytes).map(Source::from).collect()) };
        let ranges = manifest.encrypted_ranges(first, length_bytes);
        Ok(ranges
            .map(|range| encrypted(range.path.clone(), None, key.of_part(&range.path), range.segments, Vec::new()))
            .collect())
    }

    /// Reads the manifest of a version with these properties. `checksum` is the one that the catalog has for the version.
    ///
    /// # Errors
    /// If the version does not consist of extents, if it was removed in the meantime, or if no data server sends the
    /// manifest.
    pub(super) async fn read_manifest(
        &self,
        path: &ObjectPath,
        version: Version,
        checksum: Checksum,
        properties: &Properties,
    ) -> Result<Arc<Manifest>, Refusal> {
        let extents = properties.pieces().filter(|extents| extents.manifest_bytes() <= MAX_MANIFEST_BYTES);
        let extents = extents.ok_or_else(no_copy)?;
        // This converts the catalog's checksum to that of the manifest's text, by which the cache finds it.
        let checksum = extents.exchanged(checksum);
        if let Some(manifest) = self.host.state(|state| state.manifests.find(checksum)) {
            return Ok(manifest);
        }
        let source = Source::Manifest { path: path.clone(), version, length_bytes: extents.manifest_bytes() };
        let text = self.host.read(source).await?;
        let manifest = str::from_utf8(&text).ok().and_then(|text| text.parse::<Manifest>().ok());
        let manifest =
            manifest.filter(|manifest| manifest.total_bytes() == extents.total_bytes()).ok_or_else(no_copy)?;
        let manifest = Arc::new(manifest);
        let cached = CachedManifest::new(checksum, Arc::clone(&manifest));
        self.host.state(|state| state.manifests.keep(cached));
        Ok(manifest)
    }
}

/// Whether a manifest or an extent does not exist. Its object was probably replaced or deleted in the meantime.
pub(super) const fn is_gone(refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::NotFound | Refusal::NoSuchVersion | Refusal::NoSuchBucket)
}

/// The error for a manifest that cannot be read: `NoSuchUpload` if it is gone.
pub(super) fn gone_or(refusal: &Refusal) -> S3Error {
    if is_gone(refusal) { ErrorCode::NoSuchUpload.into() } else { S3Error::from(refusal) }
}

const fn no_copy() -> Refusal {
    Refusal::NoCopy { failing: Vec::new() }
}
