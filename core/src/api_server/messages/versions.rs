//! The inputs and effects of an API server that has a catalog.
//!
//! It also uses [`ApiEffect::Upload`] to send a held body once more, and [`ApiEffect::Remove`] for copies that do not
//! count. It receives [`ApiInput::Uploaded`], [`ApiInput::Fetched`] and [`ApiInput::Removed`], too.
//!
//! [`ApiEffect::Upload`]: super::ApiEffect::Upload
//! [`ApiEffect::Remove`]: super::ApiEffect::Remove
//! [`ApiInput::Uploaded`]: super::ApiInput::Uploaded
//! [`ApiInput::Fetched`]: super::ApiInput::Fetched
//! [`ApiInput::Removed`]: super::ApiInput::Removed

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use super::bodies::{RelayFailure, UploadTerms};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{OperationId, RequestId};
use crate::base::time::WallTime;
use crate::catalog::{CatalogAnswer, CatalogFailure, CatalogRequest, Found};
use crate::cluster::locate::Collect;
use crate::http::conditions::Conditions;
use crate::http::range::ByteRange;
use crate::http::select::{ObjectHead, Selection};
use crate::object::etag::s3::S3ETag;
use crate::object::{BlobId, Bucket, ContentType, Description, Metadata, ObjectPath, Properties, Retention, Version};
use crate::redundancy::erasure::{Layout, Shard, ShardNote};

#[doc(hidden)]
pub use crate::compat::old_paths::api_server_messages_versions::*;

/// An event that concerns versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionInput {
    /// Completes [`VersionEffect::AskCatalog`].
    Catalogued {
        /// Links the effect to its completion.
        ask: OperationId,
        outcome: Result<CatalogAnswer, CatalogFailure>,
    },
    /// Completes [`VersionEffect::AskCatalog`]: the request was not sent, because the driver has connected to the database
    /// again. A standby that lags behind may have taken over. So the server checks the catalog, and then asks again.
    ///
    /// A driver counts such events as generations, from 0, and sends each request only in the generation that
    /// [`ApiServer::catalog_generation`](crate::api_server::ApiServer::catalog_generation) names. This is optional: without
    /// it, a catalog that was set back is noticed within some seconds.
    Reconnected {
        /// Links the effect to its completion.
        ask: OperationId,
        /// The request of the effect.
        what: CatalogRequest,
        /// The current generation.
        generation: u64,
    },
    /// The driver has learned more about the object of a PUT because the whole body has passed: an MD5, or a checksum
    /// from a trailer. Send this before an [`ApiInput::Uploaded`] reports a complete copy. These properties replace
    /// existing ones with the same names. Together they must fit in
    /// [`OWN_PROPERTIES_BYTES`](crate::object::OWN_PROPERTIES_BYTES), less 100.
    ///
    /// [`ApiInput::Uploaded`]: super::ApiInput::Uploaded
    Described {
        /// The request of the PUT. Ignored if it is already answered.
        request: RequestId,
        properties: Properties,
    },
    /// Completes [`VersionEffect::Relay`].
    Relayed {
        /// Links the effect to its completion.
        relay: OperationId,
        outcome: Result<(), BrokenRelay>,
    },
    /// Completes [`VersionEffect::ReadAhead`].
    ReadAhead {
        read: OperationId,
        /// The length of the body, if it has ended. A faulty body counts as ended, and the upload reports the fault.
        whole_bytes: Option<u64>,
    },
    /// Completes [`VersionEffect::RelayShards`].
    RelayedShards {
        relay: OperationId,
        outcome: Result<(), BrokenRelay>,
        /// The fetch whose body broke off or stalled, if a server has failed.
        failed: Option<OperationId>,
    },
}

/// An operation on versions that a client can request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionOperation {
    /// Store the body that follows as a new version.
    Put(NewVersion),
    /// Send a version of an object, or its head.
    Get {
        path: ObjectPath,
        /// `None` is the current version.
        version: Option<Version>,
        /// The range and conditions of the request.
        selection: Selection,
    },
    /// Send the manifest of a version that consists of [extents](crate::catalog::extents). If the version is an encrypted
    /// blob, this sends the blob as it is.
    GetManifest { path: ObjectPath, version: Version },
    /// Like [`Get`](Self::Get) of the current version, which the caller has [read](CatalogRequest::ReadMany) already. The
    /// catalog is asked only if none of the holders sends it.
    GetFound { path: ObjectPath, found: Box<Found>, range: Option<ByteRange> },
    /// Report which data servers hold the current version.
    Locate {
        path: ObjectPath,
        /// Whether one holder is enough.
        collect: Collect,
    },
    /// Write a tombstone. The object is then deleted, and its older versions stay as long as the bucket keeps them.
    Delete {
        path: ObjectPath,
        /// Conditions on the current version.
        conditions: Conditions,
    },
    /// Write a tombstone as S3 does: if the bucket keeps versions, it is written even if there is no object.
    MarkDeleted {
        path: ObjectPath,
        /// Conditions on the current version.
        conditions: Conditions,
    },
    /// Remove one version permanently.
    Remove {
        /// The object that the version belongs to.
        path: ObjectPath,
        version: Version,
    },
    /// Remove one version permanently, even if it has a retention in governance mode.
    RemoveGoverned { path: ObjectPath, version: Version },
    /// Set how many old versions a bucket keeps.
    SetBucket {
        bucket: Bucket,
        /// The number of old versions to keep for each key.
        retention: Retention,
    },
    /// Pass a request to the catalog: listings, versions, buckets.
    AskCatalog(CatalogRequest),
}

/// A new version that a client wants to store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewVersion {
    pub path: ObjectPath,
    /// The length of the body, if the client declared it.
    pub declared_bytes: Option<u64>,
    /// Conditions on the version that is current before this write.
    pub conditions: Conditions,
    /// The type that the client declared.
    pub content_type: Option<ContentType>,
    /// The metadata that the client sent.
    pub metadata: Metadata,
}

impl NewVersion {
    /// The length of the object, if it is known. If the body is the manifest of an object with
    /// [extents](crate::catalog::extents), this is the length of all extents together.
    #[must_use]
    pub fn object_bytes(&self) -> Option<u64> {
        self.metadata.properties().pieces().map(|extents| extents.total_bytes()).or(self.declared_bytes)
    }
}

/// An action on versions that the driver carries out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionEffect {
    /// Ask the catalog. Completed by [`VersionInput::Catalogued`].
    AskCatalog {
        /// Links the effect to its completion.
        ask: OperationId,
        what: CatalogRequest,
    },
    /// Send the body of the request to several data servers in parallel, reading it only once. All store it as a blob
    /// of the same name. Each copy is completed by an [`ApiInput::Uploaded`] of its own, and a failed copy does not
    /// delay the others. A server that stored something other than what was sent counts as failed; with a single copy
    /// nothing else would notice. Until the request is answered, [`ApiEffect::Upload`] can send the held part of the
    /// body again. Uploads still running by then continue.
    ///
    /// A streamed body goes to each server at its own pace, and the fastest may be ahead of the slowest by a bounded
    /// amount. A server that stalls for [`UploadTerms::standstill_patience`] and holds up a quorum of others has
    /// failed. If fewer than a quorum are left, the remaining uploads fail as well, because a streamed body cannot be
    /// sent again.
    ///
    /// [`ApiInput::Uploaded`]: super::ApiInput::Uploaded
    /// [`ApiEffect::Upload`]: super::ApiEffect::Upload
    UploadCopies {
        request: RequestId,
        /// The id and target of each copy.
        copies: Vec<(OperationId, ServerAddress)>,
        blob: BlobId,
        /// The description stored with each copy, including copies that are sent again later.
        description: Description,
        /// How many copies must be stored for the upload to succeed.
        quorum: usize,
        /// Timeouts, and how much of the body to hold in memory.
        terms: UploadTerms,
    },
    /// Store an empty blob on several data servers. Each copy is completed by an [`ApiInput::Uploaded`] of its own. To
    /// retry, send this effect again.
    ///
    /// [`ApiInput::Uploaded`]: super::ApiInput::Uploaded
    StoreMarker {
        /// The id and target of each copy.
        copies: Vec<(OperationId, ServerAddress)>,
        blob: BlobId,
        /// The description stored with each copy.
        description: Description,
        /// The timeout for each copy.
        patience: Duration,
    },
    /// Request a part of a blob from this data server. Completed by [`ApiInput::Fetched`]: with the whole blob or
    /// exactly that part if the checksum matches, otherwise with a failure. The driver keeps the body open for
    /// [`VersionEffect::Relay`].
    ///
    /// Several servers may be asked for the same part at once. The first one to send it is relayed. The driver then
    /// drops all other fetches, including ones that it is only now asked to start, and sends no completion for them. A
    /// fetch for another blob or another starting position makes all earlier fetches useless.
    ///
    /// [`ApiInput::Fetched`]: super::ApiInput::Fetched
    Fetch {
        fetch: OperationId,
        request: RequestId,
        server: ServerAddress,
        blob: BlobId,
        /// The position of the first requested byte.
        first: u64,
        /// The number of requested bytes.
        length_bytes: u64,
        /// The size of the whole blob.
        size_bytes: u64,
        /// The checksum of the whole blob.
        checksum: Checksum,
        /// The timeout for the response headers, and for each stall of the body.
        patience: Duration,
    },
    /// Send the fetched body to the client, after the response headers if these were not sent yet. The driver drops
    /// all fetches of shards. Completed by [`VersionInput::Relayed`].
    Relay {
        relay: OperationId,
        request: RequestId,
        /// The response headers; `None` if they were already sent.
        head: Option<VersionHead>,
    },
    /// Receive the beginning of a body of unknown length, and keep it for the upload. This tells whether the body is long enough
    /// to be coded. Completed by [`VersionInput::ReadAhead`].
    ReadAhead { read: OperationId, request: RequestId, bytes: u64 },
    /// Like [`UploadCopies`](Self::UploadCopies), but code the body and send each server one shard, under
    /// [its id](BlobId::of_shard) and with its [`ShardNote`]. The driver checks that each server has stored its shard, and
    /// reports the length and checksum of the whole body. While the body is held, this effect can come again for other servers.
    ///
    /// A streamed body should be read only when a quorum has [consented](crate::http::transfer::pace::Pace::check_start). If there is
    /// none, or no memory for coding, all uploads fail as resendable. The body is then sent as a new blob, as shards or copies.
    /// That can also happen to a held body.
    UploadShards {
        request: RequestId,
        /// The id, target and shard of each upload. The shards belong to one code.
        shards: Vec<(OperationId, ServerAddress, Shard)>,
        blob: BlobId,
        description: Description,
        /// How many shards must be stored for the upload to succeed.
        quorum: usize,
        terms: UploadTerms,
    },
    /// Request a part of a shard. Completed by [`ApiInput::Fetched`](super::ApiInput::Fetched). A shard with another note or
    /// length is missing. The driver keeps the body open for [`RelayShards`](Self::RelayShards).
    FetchShard {
        fetch: OperationId,
        request: RequestId,
        server: ServerAddress,
        /// The whole blob.
        blob: BlobId,
        note: ShardNote,
        /// The position of the first requested byte in the shard.
        first: u64,
        length_bytes: u64,
        /// The timeout for the response headers.
        patience: Duration,
    },
    /// Send a part of a coded blob to the client. The driver drops all other fetches of the request, and sends no completion
    /// for them. It drops these when the relay ends. Completed by [`VersionInput::RelayedShards`].
    RelayShards {
        relay: OperationId,
        request: RequestId,
        /// The response headers; `None` if they were already sent.
        head: Option<VersionHead>,
        layout: Layout,
        /// The position of the first byte in the blob.
        first: u64,
        length_bytes: u64,
        /// Completed fetches: of all data shards that [have some](Layout::range_in) of these bytes, or of any `k` shards with
        /// the [range to decode](Layout::range_to_decode).
        fetches: Vec<OperationId>,
        /// How long the body of a shard may stall.
        patience: Duration,
        /// The fetches that healthy servers can stand in for, and how long each may [lag](crate::http::transfer::lag). After that, the
        /// driver should report it as [given up](crate::http::transfer::TransferFailure::GivenUp).
        replaceable: Vec<(OperationId, Duration)>,
    },
    /// Abort the response that was begun, because the rest of the body is unavailable. This ends the request.
    BreakOff {
        /// Which request.
        request: RequestId,
    },
}

/// The response headers for a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionHead {
    /// Which part of the content is sent.
    pub object: ObjectHead,
    pub version: Version,
    pub written: WallTime,
    /// The type declared by the client that wrote it.
    pub content_type: Option<ContentType>,
    /// The metadata sent by the client that wrote it.
    pub metadata: Metadata,
}

impl VersionHead {
    /// The entity tag that S3 clients see.
    #[must_use]
    pub fn s3_tag(&self) -> Option<S3ETag> {
        let checksum = || self.object.etag.map(|etag| S3ETag::Checksum(etag.checksum()));
        self.metadata.properties().s3_tag().or_else(checksum)
    }

    /// The entity tag that clients of the HTTP API see: the checksum of the content, or else the [S3 tag](Properties::http_tag).
    #[must_use]
    pub fn tag(&self) -> Option<S3ETag> {
        let checksum = || self.object.etag.map(|etag| S3ETag::Plain(etag.checksum()));
        self.metadata.properties().http_tag().or_else(checksum)
    }
}

/// Why a part of a blob was not relayed completely.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenRelay {
    pub failure: RelayFailure,
    /// How many bytes of this part the client had received by then.
    pub passed_on_bytes: u64,
}

/// A response about a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionResponse {
    /// The object is stored as this version (200).
    Written {
        /// The number that the catalog gave it.
        version: Version,
        size_bytes: u64,
        checksum: Checksum,
    },
    /// The object is deleted, and this version is its tombstone (204).
    Deleted {
        /// The number that the catalog gave the tombstone.
        version: Version,
    },
    /// The version is permanently removed (204).
    Removed,
    /// Only the response headers: the client sent HEAD, or there is no content to send.
    Head(VersionHead),
    /// The answer of the catalog (200).
    Catalog(CatalogAnswer),
    /// The object to send consists of extents, or is encrypted (200 or 206).
    Pieces(Box<ObjectInExtents>),
}

/// An object to send that consists of [extents](crate::catalog::extents). The driver reads its
/// [manifest](VersionOperation::GetManifest), and then the extents of the requested range. If an extent is missing, the
/// object may have been replaced in the meantime, and the driver repeats the client's request.
///
/// An [encrypted](crate::s3::encryption) object is sent in the same way, if the driver has its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectInExtents {
    pub path: ObjectPath,
    /// The version that the client has requested.
    pub version: Option<Version>,
    /// The range and conditions of the request.
    pub selection: Selection,
    /// The head for the response. Its content has a body.
    pub head: VersionHead,
}
