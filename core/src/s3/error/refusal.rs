//! Translates refusals of the core into S3 errors. The message is usually the core's, because it tells the operator
//! more than the one of S3.

use alloc::string::ToString as _;

use super::{ErrorCode, S3Error};
use crate::http::refusal::Refusal;

/// The plain interface has no calls that show locks or get round them, so its message is another one.
const LOCKED: &str = "S3 Object Lock forbids this, and nothing was changed: the version has a retention or a legal \
     hold. GetObjectRetention and GetObjectLegalHold show the details. Only GOVERNANCE retention can \
     be bypassed: that needs the permission s3:BypassGovernanceRetention and the header \
     x-amz-bypass-governance-retention: true.";

impl From<&Refusal> for S3Error {
    fn from(refusal: &Refusal) -> Self {
        let code = match refusal {
            // These keep the messages of S3, because some clients check them.
            Refusal::NotFound => return ErrorCode::NoSuchKey.into(),
            Refusal::NoSuchVersion => return ErrorCode::NoSuchVersion.into(),
            Refusal::NoSuchBucket => return ErrorCode::NoSuchBucket.into(),
            Refusal::NoSuchUpload => return ErrorCode::NoSuchUpload.into(),
            Refusal::PreconditionFailed => return ErrorCode::PreconditionFailed.into(),
            // Clients reduce their request rate after `SlowDown`, but only retry after other codes.
            Refusal::Busy => ErrorCode::SlowDown,
            Refusal::CannotDelete { .. } => ErrorCode::NotImplemented,
            Refusal::BrokenBody { .. } | Refusal::LengthMismatch { .. } => ErrorCode::IncompleteBody,
            Refusal::DigestMismatch(_) => ErrorCode::BadDigest,
            Refusal::NoSpace | Refusal::CatalogFull { .. } => ErrorCode::InsufficientStorage,
            // No client repeats the request after this one, which is also Ceph's.
            Refusal::QuotaExceeded { .. } => ErrorCode::QuotaExceeded,
            Refusal::Locked => return S3Error::new(ErrorCode::AccessDenied).with_message(LOCKED),
            Refusal::NoDataServer
            | Refusal::TooFewDataServers { .. }
            | Refusal::Distrusted { .. }
            | Refusal::Unanswered { .. }
            | Refusal::NotStored { .. }
            | Refusal::NotRemoved { .. }
            | Refusal::CatalogUnavailable { .. }
            | Refusal::StaleCatalog
            | Refusal::LostCatalog
            | Refusal::OutcomeUnknown { .. }
            | Refusal::NoCopy { .. }
            | Refusal::UploadTooOld
            | Refusal::Draining
            | Refusal::DiskFailed { .. }
            | Refusal::Corrupt { .. } => ErrorCode::ServiceUnavailable,
        };
        Self::new(code).with_message(refusal.to_string())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;

    #[test]
    fn what_may_pass_is_worth_a_retry_in_s3_too() {
        for (refusal, code) in [
            (Refusal::NotFound, ErrorCode::NoSuchKey),
            (Refusal::Busy, ErrorCode::SlowDown),
            (Refusal::NoSpace, ErrorCode::InsufficientStorage),
            (Refusal::CatalogFull { reason: String::new() }, ErrorCode::InsufficientStorage),
            (Refusal::StaleCatalog, ErrorCode::ServiceUnavailable),
            (Refusal::BrokenBody { reason: String::new() }, ErrorCode::IncompleteBody),
        ] {
            let error = S3Error::from(&refusal);
            assert_eq!(error.code(), code);
            assert_eq!(error.status(), refusal.status());
        }
    }
}
