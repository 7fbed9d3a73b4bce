//! Why a call has failed, and whether another one can succeed.

use alloc::format;
use alloc::string::String;
use core::fmt;

use super::{Headers, document};

const MAX_MESSAGE_CHARACTERS: usize = 500;

const NO_STORE: &str = "a console, a proxy or a web server answers there, not an S3 store: check the host and the port";

const TRANSIENT: &str =
    "SlowDown RequestTimeout InternalError OperationAborted ConditionalRequestConflict IncompleteBody ClientDisconnect";
const GENERAL: &str = "NoSuchBucket InvalidBucketName InvalidAccessKeyId SignatureDoesNotMatch ExpiredToken InvalidToken \
    InvalidTokenId RequestTimeTooSkewed AuthorizationHeaderMalformed InvalidRegion PermanentRedirect AccountProblem \
    AllAccessDisabled QuotaExceeded XMinioAdminBucketQuotaExceeded XMinioStorageFull NotEntitled ExpiredRequest";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// 0 if there is no usable answer.
    pub status: u16,
    /// Such as `NoSuchKey`. It is empty if the store tells none, as in most answers to a HEAD.
    pub code: String,
    pub message: String,
    /// The store that has failed. It is empty if no store is to blame.
    pub host: String,
}

/// An error, with the region in which the store expects the request.
pub(super) struct Failure {
    pub(super) error: Error,
    pub(super) region: Option<String>,
}

impl Error {
    /// There is no usable answer.
    pub fn broken(message: impl Into<String>) -> Self {
        Self::refused(0, "", message)
    }

    pub fn refused(status: u16, code: &str, message: impl Into<String>) -> Self {
        Self { status, code: code.into(), message: message.into(), host: String::new() }
    }

    /// Blames this host, unless another one is blamed already.
    #[must_use]
    pub fn at(self, host: &str) -> Self {
        if self.host.is_empty() { Self { host: host.into(), ..self } } else { self }
    }

    /// Whether the same request can succeed a little later.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(self.status, 0 | 408 | 429 | 500 | 502..=506 | 508..=599) || self.is_among(TRANSIENT)
    }

    /// Whether the requests for other keys would fail, too.
    #[must_use]
    pub fn is_general(&self) -> bool {
        // B2 reports an account's spending limits as `AccessDenied`.
        let is_capped = self.status == 403 && self.message.contains("cap exceeded");
        self.status == 507 || is_capped || self.is_among(GENERAL)
    }

    /// Whether the store objects to this very request, so that sending it again would not help.
    pub(crate) fn is_refusal(&self) -> bool {
        let has_status = matches!(self.status, 400 | 403 | 413..=415 | 422 | 431) || self.is_unsupported();
        has_status && !self.is_transient() && !self.is_general()
    }

    /// Whether the access key is valid, but lacks a permission.
    pub(crate) fn is_denied(&self) -> bool {
        self.status == 403
            && matches!(self.code.as_str(), "" | "AccessDenied")
            && self.message != NO_STORE
            && !self.is_general()
    }

    fn is_among(&self, codes: &str) -> bool {
        codes.split(' ').any(|code| code == self.code)
    }

    pub(super) fn is_unsupported(&self) -> bool {
        self.status == 501 || self.is_among("NotImplemented MethodNotAllowed")
    }

    /// Adds to a denial which right is missing.
    pub(super) fn needing(mut self, right: &str) -> Self {
        if self.status == 403 && !self.is_general() && self.message != NO_STORE {
            self.message = format!("{}: the access key needs {right}", self.message.trim_end_matches('.'));
        }
        self
    }
}

impl Failure {
    /// `None` if the answer is a success.
    pub(super) fn of_answer(status: u16, headers: &Headers, body: &[u8]) -> Option<Self> {
        let start = String::from_utf8_lossy(&body[..body.len().min(400)]).to_ascii_lowercase();
        let is_page = ["<!doctype html", "<html"].iter().any(|mark| start.trim_start().starts_with(mark));
        if status < 300 && !is_page && !document::has_root(body, "Error") {
            return None;
        }
        let names = ["Code", "Message", "Region"];
        let told = document::read(body, "Error", |root| Ok(names.map(|name| document::text(root, name))));
        let [code, message, region] = told.unwrap_or_else(|_| {
            // The calls of administration answer in JSON.
            let json: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
            names.map(|name| json[name].as_str().map(String::from))
        });
        let header = |name| headers.get(name).map(String::from);
        let code = code.or_else(|| header("x-minio-error-code")).unwrap_or_default();
        let has_other_type = headers.get("content-type").is_some_and(|kind| !kind.contains("xml"));
        let is_stranger =
            code.is_empty() && header("x-amz-request-id").is_none() && (has_other_type || !body.is_empty());
        let is_sent_to_https = headers.get("location").is_some_and(|to| to.starts_with("https://"));
        let message = match status {
            _ if status == 426 || (status == 400 && code.is_empty() && start.contains("https")) => {
                "it speaks only TLS: begin the URL with https://".into()
            }
            _ if headers.get("server") == Some("MinIO Console") || start.contains("must be made to api port") => {
                "this is the console of MinIO: name the port of its S3 API, which is usually 9000".into()
            }
            300..400 if code.is_empty() && is_sent_to_https => {
                "it redirects to an address with https://: name that one in the URL".into()
            }
            413 if is_stranger => "a proxy refuses a body of this size: raise its limit".into(),
            ..500 if is_stranger || is_page => NO_STORE.into(),
            _ => message.unwrap_or_else(|| "the request has failed".into()),
        };
        let status = match status {
            // A slow call sends its status before it knows the outcome.
            ..300 if code == "PreconditionFailed" => 412,
            ..300 if code.is_empty() => 0,
            ..300 => 500,
            // Only the store itself can say that something is gone.
            404 if is_stranger => 0,
            _ => status,
        };
        let region = header("x-amz-bucket-region").or(region);
        Some(Self { error: Error::refused(status, &tidy(&code, 64), message), region })
    }
}

/// Makes a stranger's text fit for a terminal or a log.
pub(super) fn tidy(text: &str, max_characters: usize) -> String {
    text.chars().take(max_characters).map(|character| if character.is_control() { ' ' } else { character }).collect()
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { error, region: None }
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        failure.error
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.host.is_empty() {
            write!(f, "{}: ", self.host)?;
        }
        f.write_str(tidy(&self.message, MAX_MESSAGE_CHARACTERS).trim_end_matches('.'))?;
        match (self.status, self.code.as_str()) {
            (0, _) => Ok(()),
            (status, "") => write!(f, " (status {status})"),
            (_, code) => write!(f, " ({code})"),
        }
    }
}

impl core::error::Error for Error {}
