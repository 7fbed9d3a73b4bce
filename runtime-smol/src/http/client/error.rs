//! Every way in which a request can fail.

use std::io;
use std::time::Duration;

use lode_core::base::address::ServerAddress;

use crate::http::head::HeadError;

/// Why there is no answer, or no complete one. After any of these errors the connection is closed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The server's host name could not be resolved.
    #[error("cannot find the address of {server}: {reason}")]
    Resolve {
        /// The server.
        server: ServerAddress,
        /// Why.
        reason: ResolveFailure,
    },
    /// No connection could be made. The server has received nothing of the request.
    #[error("cannot connect to {server}: {reason}")]
    Connect {
        /// The server.
        server: ServerAddress,
        /// Why.
        reason: ConnectFailure,
    },
    /// The client has reached its limit of open connections. The server has received nothing of the request. Try again
    /// later.
    #[error("all {limit} connections of this client are in use: try again later, or raise the limit")]
    TooManyConnections {
        /// The limit.
        limit: usize,
    },
    /// The request is not valid HTTP/1.1. Nothing was sent.
    #[error(transparent)]
    BadRequest(#[from] RequestError),
    /// The caller wrote more or fewer bytes to an upload than it had announced. The server sees a truncated body.
    #[error("an upload was announced with {announced} bytes, but {given} bytes were given")]
    UploadLength {
        /// The announced length, in bytes.
        announced: u64,
        /// The number of bytes that the caller wrote. If a chunk exceeds the announced length, none of it is sent.
        given: u64,
    },
    /// The server closed or reset the connection before the first byte of its answer. It may or may not have carried
    /// out the request.
    #[error("the server closed the connection before it answered: {cause}")]
    ClosedBeforeAnswer {
        /// The error of the operating system.
        cause: io::Error,
    },
    /// The head of the answer did not arrive in time. The server may or may not have carried out the request.
    #[error("the server did not answer within {limit:?}")]
    HeadTimedOut {
        /// The time limit.
        limit: Duration,
    },
    /// The connection ended in the middle of the answer's head.
    #[error("the server closed the connection in the middle of the head of its answer")]
    HeadCutShort,
    /// The head of the answer exceeds the size limit.
    #[error("the head of the answer is longer than {limit_bytes} bytes")]
    HeadTooLarge {
        /// The limit, in bytes.
        limit_bytes: usize,
    },
    /// The head of the answer is not valid HTTP/1.1, or is ambiguous.
    #[error("the head of the answer is malformed: {what}")]
    MalformedHead {
        /// What is wrong with it.
        what: String,
    },
    /// The server sent too many interim answers (1xx) and no final one.
    #[error("the server sent more than {limit} interim answers")]
    TooManyInterimAnswers {
        /// The limit.
        limit: usize,
    },
    /// The body of the answer ended early. The part that was read must not be used as if it were complete.
    #[error("the body of the answer is incomplete: it ended after {received} bytes{}", announced(*.expected))]
    BodyCutShort {
        /// How many bytes came.
        received: u64,
        /// The announced length, if there was one.
        expected: Option<u64>,
    },
    /// The body of the answer is not valid chunked coding.
    #[error("the body of the answer is malformed: {what}")]
    MalformedBody {
        /// What is wrong with it.
        what: String,
    },
    /// The body of the answer is longer than the caller accepts.
    #[error("the body of the answer is too long: the limit is {limit_bytes} bytes")]
    BodyTooLarge {
        /// The limit, in bytes.
        limit_bytes: usize,
    },
    /// The upload failed or was cancelled in the middle of a chunk. How much of that chunk was sent is unknown.
    #[error("this upload has failed: an earlier chunk was not sent completely")]
    UploadOver,
    /// No byte of a body was sent or received within the time limit.
    #[error("the connection made no progress for {limit:?}")]
    Stalled {
        /// The time limit.
        limit: Duration,
    },
    /// The connection failed in another way.
    #[error("the connection to the server broke: {0}")]
    Io(#[source] io::Error),
}

impl ClientError {
    /// Whether the client has sent nothing because it and the server do not accept each other: their certificates or cluster
    /// keys do not match. Trying again does not help until somebody changes that.
    #[must_use]
    pub fn is_distrust(&self) -> bool {
        let Self::Connect { reason: ConnectFailure::Io(error), .. } = self else { return false };
        // Errors of the operating system can have the same kinds, for example because of a firewall.
        let is_ours = error.raw_os_error().is_none();
        is_ours && matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied)
    }
}

/// Why a host name could not be resolved.
#[derive(Debug, thiserror::Error)]
pub enum ResolveFailure {
    /// The name service did not answer in time.
    #[error("no answer from the name service within {limit:?}")]
    TimedOut {
        /// The time limit.
        limit: Duration,
    },
    /// The name has no address.
    #[error("the host name does not resolve to an address")]
    NoAddress,
    /// The name service returned an error.
    #[error("{0}")]
    Io(#[source] io::Error),
}

/// Why a connection could not be made.
#[derive(Debug, thiserror::Error)]
pub enum ConnectFailure {
    /// No process listens on that port.
    #[error("connection refused")]
    Refused,
    /// The machine did not answer in time.
    #[error("no answer within {limit:?}")]
    TimedOut {
        /// The time limit.
        limit: Duration,
    },
    /// There is no route to the machine.
    #[error("the machine cannot be reached: {0}")]
    Unreachable(#[source] io::Error),
    /// Any other error of the operating system, for example that no file descriptors are left.
    #[error("{0}")]
    Io(#[source] io::Error),
}

/// Why a request cannot be sent at all. This is a bug in the caller.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// The target is empty, does not begin with a slash, or contains a space, a control character or a non-ASCII byte.
    #[error(
        "the target {target:?} is invalid: begin it with / and percent-encode everything that is not visible ASCII"
    )]
    Target {
        /// The target.
        target: String,
    },
    /// The name of a header is not a token, or the client sets this header itself.
    #[error("the header name {name:?} is invalid, or the client sets this header itself")]
    HeaderName {
        /// The name.
        name: String,
    },
    /// The value of a header contains a control character or a non-ASCII byte.
    #[error("the value of the header {name} contains a control character or a byte that is not ASCII")]
    HeaderValue {
        /// The name of the header.
        name: String,
    },
    /// [`HttpClient::upload`](super::HttpClient::upload) was called with a request that already has a body in memory.
    #[error("a streamed upload cannot also have a body in memory: use only one of them")]
    TwoBodies,
}

fn announced(expected: Option<u64>) -> String {
    expected.map(|bytes| format!(" of {bytes}")).unwrap_or_default()
}

/// Maps an invalid head to the client's error type.
pub(super) fn refused(error: HeadError) -> ClientError {
    match error {
        HeadError::TooLong { bytes_max } | HeadError::FirstLineTooLong { bytes_max } => {
            ClientError::HeadTooLarge { limit_bytes: bytes_max }
        }
        HeadError::BareLineFeed
        | HeadError::BareCarriageReturn
        | HeadError::EmptyLines
        | HeadError::Folded
        | HeadError::ControlByte { .. }
        | HeadError::TooManyHeaders { .. } => ClientError::MalformedHead { what: error.to_string() },
    }
}

/// Whether the error means that the peer has closed the connection.
pub(super) fn is_closed(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof)
}
