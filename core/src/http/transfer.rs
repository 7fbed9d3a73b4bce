//! The possible results of moving an object between two servers, or of asking a server over HTTP.

pub mod lag;
pub mod pace;

use alloc::string::String;

use crate::base::checksum::Checksum;
use crate::http::digest::DigestMismatch;
use crate::object::etag::ETag;

/// Why a data server failed to do something for us. The cause does not matter for what happens next: another server is
/// asked instead.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransferFailure {
    /// No connection could be established.
    #[error("could not be reached ({reason})")]
    Unreachable {
        /// The network error.
        reason: String,
    },
    /// The connection broke, or the response made no sense.
    #[error("failed during the transfer ({reason})")]
    BrokenOff {
        /// A description of what happened.
        reason: String,
    },
    /// The server did not answer, or stalled, for longer than the timeout.
    #[error("did not answer in time")]
    TimedOut,
    /// The server has no space left (HTTP 507).
    #[error("is full")]
    Full,
    /// This server and the data server do not accept each other, because of TLS or the cluster key. Trying again does not
    /// help until somebody changes that.
    #[error("cannot be used ({reason})")]
    Distrusted {
        /// What is wrong, and what to do.
        reason: String,
    },
    /// The server answered with a status that means neither yes nor no.
    #[error("answered with status {status}{}", meaning(*.status))]
    Refused {
        /// The HTTP status.
        status: u16,
    },
    /// We cancelled the transfer because it was no longer useful. This says nothing about the server.
    #[error("was not waited for, because too few others were left")]
    GivenUp,
}

impl TransferFailure {
    /// Whether the two servers do not accept each other: because of TLS, or of the cluster key.
    #[must_use]
    pub const fn is_distrust(&self) -> bool {
        match self {
            Self::Distrusted { .. } => true,
            Self::Refused { status } => !meaning(*status).is_empty(),
            Self::Unreachable { .. } | Self::BrokenOff { .. } | Self::TimedOut | Self::Full | Self::GivenUp => false,
        }
    }
}

/// What a data server says with this status before it looks at the request, and what to do; otherwise empty.
const fn meaning(status: u16) -> &'static str {
    match status {
        401 => ": it requires the cluster key, so start this server with --cluster-key",
        426 => ": it speaks only HTTPS, so start this server with --tls-ca",
        _ => "",
    }
}

/// What the end of some work says about the server that did it: success, failure, or nothing.
pub(crate) type Verdict<'a> = Option<Result<(), &'a TransferFailure>>;

/// What was wrong with the body that the client sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BodyFault {
    /// The body was cut off, stalled, or was malformed.
    Broken {
        /// What was wrong, as part of a sentence.
        reason: String,
    },
    /// The body does not match a digest that the client sent.
    DigestMismatch(DigestMismatch),
}

/// The result of sending an object to a data server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UploadOutcome {
    /// The object is stored durably.
    Stored {
        /// The length of the body.
        size_bytes: u64,
        /// Its checksum, if the data server reported one. Seed data servers do not.
        checksum: Option<Checksum>,
    },
    /// The data server failed.
    Failed {
        failure: TransferFailure,
        /// Whether everything received from the client so far is still buffered, so that it can be sent to another
        /// server.
        resendable: bool,
    },
    /// The client failed. Nothing was stored.
    BodyFault(BodyFault),
}

impl UploadOutcome {
    pub(crate) const fn verdict(&self) -> Verdict<'_> {
        match self {
            Self::Stored { .. } => Some(Ok(())),
            Self::Failed { failure, .. } => Some(Err(failure)),
            // The client failed, not the server.
            Self::BodyFault(_) => None,
        }
    }
}

/// The response of a data server to a GET or HEAD request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FetchOutcome {
    /// The whole object follows (HTTP 200).
    Whole {
        /// Its size, if reported. Seed data servers do not report it for large objects.
        size_bytes: Option<u64>,
        /// Its entity tag, if reported.
        etag: Option<ETag>,
    },
    /// A part of the object follows (HTTP 206).
    Part {
        /// The position of the first byte.
        first: u64,
        /// The position of the last byte, at least `first`.
        last: u64,
        /// The size of the whole object.
        size_bytes: u64,
        /// Its entity tag, if reported.
        etag: Option<ETag>,
    },
    /// The client already has the current content (HTTP 304).
    NotModified {
        /// Its entity tag, if reported.
        etag: Option<ETag>,
    },
    /// A condition of the client is not met (HTTP 412).
    PreconditionFailed,
    /// The object does not have the requested part (HTTP 416).
    Unsatisfiable {
        /// The size of the object.
        size_bytes: u64,
    },
    /// The server does not hold the object (HTTP 404).
    Missing,
    /// The server failed.
    Failed(TransferFailure),
}

impl FetchOutcome {
    pub(crate) const fn verdict(&self) -> Verdict<'_> {
        match self {
            Self::Whole { .. }
            | Self::Part { .. }
            | Self::NotModified { .. }
            | Self::PreconditionFailed
            | Self::Unsatisfiable { .. }
            | Self::Missing => Some(Ok(())),
            Self::Failed(failure) => Some(Err(failure)),
        }
    }
}

/// The answer of a data server to the direct question whether it holds an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DirectAnswer {
    /// The server holds the object.
    Held {
        /// The size of its copy, if reported.
        size_bytes: Option<u64>,
        /// The checksum of its copy, if reported.
        checksum: Option<Checksum>,
    },
    /// The server does not hold the object.
    NotHeld,
    /// The server did not answer.
    Failed(TransferFailure),
}

impl DirectAnswer {
    pub(crate) const fn verdict(&self) -> Verdict<'_> {
        match self {
            Self::Held { .. } | Self::NotHeld => Some(Ok(())),
            Self::Failed(failure) => Some(Err(failure)),
        }
    }
}

/// The response of a data server to a DELETE request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoveOutcome {
    /// The copy has been removed durably.
    Removed,
    /// The server holds no copy.
    NotHeld,
    /// The server does not support DELETE (HTTP 405), like the seed's data servers.
    CannotDelete,
    /// The server failed.
    Failed(TransferFailure),
}

impl RemoveOutcome {
    pub(crate) const fn verdict(&self) -> Verdict<'_> {
        match self {
            Self::Removed | Self::NotHeld | Self::CannotDelete => Some(Ok(())),
            Self::Failed(failure) => Some(Err(failure)),
        }
    }
}

/// The result of copying a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyOutcome {
    /// The target holds the same bytes durably.
    Copied,
    /// The source has no copy, or a damaged one.
    SourceMissing,
    /// The source failed.
    SourceFailed(TransferFailure),
    /// The target failed.
    TargetFailed(TransferFailure),
}

impl CopyOutcome {
    /// What this says about the target.
    pub(crate) const fn verdict(&self) -> Verdict<'_> {
        match self {
            Self::Copied => Some(Ok(())),
            // The upkeep handles full disks itself, because it knows the size of the blob.
            Self::TargetFailed(TransferFailure::Full) => None,
            Self::TargetFailed(failure) => Some(Err(failure)),
            // The source is judged by other reads.
            Self::SourceMissing | Self::SourceFailed(_) => None,
        }
    }
}
