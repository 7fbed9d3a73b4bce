//! Why a request is refused, and what the client gets: an HTTP status, a code and a sentence.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::http::digest::DigestMismatch;
use crate::http::transfer::TransferFailure;

/// How long a client should wait before it retries, unless a better value is known.
pub const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The reason why a valid request was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Every server that was asked said that there is no such object.
    #[error("there is no object with this name")]
    NotFound,
    /// The key has no such version, or the version is a tombstone.
    #[error("the object has no such version; GET /versions/NAME lists its versions")]
    NoSuchVersion,
    /// The server is already handling as many requests as it may.
    #[error("this server has reached its limit of concurrent requests; try again in a moment")]
    Busy,
    /// This server has not heard of any data server.
    #[error("no data server is known: start one on the same message bus, or wait until its first heartbeat arrives")]
    NoDataServer,
    /// This server knows fewer data servers than the write quorum for the wanted number of copies.
    #[error(
        "a new version needs {needed} data servers, but this server knows only {known} that it can use: see `lode \
         status`, start more data servers, run `lode forget` for those that are lost, or lower the number of copies \
         (--copies)"
    )]
    TooFewDataServers {
        known: usize,
        /// The size of the write quorum.
        needed: usize,
    },
    /// Too few data servers can be used, because some of them and this server do not accept each other.
    #[error("too few data servers can be used: {}", Attempts(.servers))]
    Distrusted {
        /// These data servers, and what is wrong with TLS or the cluster key; at least one.
        servers: Vec<(ServerAddress, TransferFailure)>,
    },
    /// No server that answered has the object, but some servers did not answer.
    #[error(
        "none of the data servers that answered has the object, but {} did not answer; try again in a moment",
        List(.silent)
    )]
    Unanswered {
        /// Data servers that are believed to be alive but have not answered.
        silent: Vec<ServerAddress>,
    },
    /// No data server confirmed that it stored the object. One whose connection broke may have stored it anyway.
    #[error("no data server confirmed that it stored the object: {}; send it again", Attempts(.attempts))]
    NotStored {
        /// The servers that were tried and how each attempt failed; at least one.
        attempts: Vec<(ServerAddress, TransferFailure)>,
    },
    /// No data server accepts the object: each one is full, has a failed disk, or is being drained.
    #[error(
        "no data server accepts the object: all are full or have failed. `lode status` shows their state and \
         free space. Delete objects, replace a failed disk, or add a disk"
    )]
    NoSpace,
    /// The disk of the catalog is full.
    #[error("the catalog has no space left ({reason}); nothing was changed")]
    CatalogFull {
        /// The catalog's error message.
        reason: String,
    },
    /// With the object, the bucket would hold more than its quota.
    #[error(
        "the quota of the bucket is {quota_bytes} bytes, and it holds {used_bytes} already, so the object does not fit: \
         delete objects and old versions, or raise the quota (lode bucket set NAME --quota SIZE)"
    )]
    QuotaExceeded {
        quota_bytes: u64,
        /// What the bucket holds, old versions included.
        used_bytes: u64,
    },
    /// A [lock](crate::catalog::lock) forbids this.
    #[error(
        "S3 Object Lock forbids this: the version has a retention or a legal hold, the bucket must keep \
         versions, or missing disks may hold records of locks (see `lode status`); nothing was changed"
    )]
    Locked,
    /// At least one copy may not have been removed.
    #[error("some copies may still exist: {} did not answer or could not remove its copy; try again", List(.left))]
    NotRemoved {
        /// The data servers that may still hold a copy.
        left: Vec<ServerAddress>,
    },
    /// The copy is on a seed data server, which does not support DELETE.
    #[error(
        "{holder} has the object and runs the Go implementation, which cannot delete; remove the file there by hand"
    )]
    CannotDelete {
        /// The seed data server that holds the copy.
        holder: ServerAddress,
    },
    /// There is no such bucket.
    #[error("this bucket does not exist: `GET /buckets` lists all buckets, and S3 clients can create new ones")]
    NoSuchBucket,
    /// The current version does not match the conditions of the request.
    #[error("the object does not meet the conditions of the request; nothing was changed")]
    PreconditionFailed,
    /// The catalog is unavailable and has changed nothing.
    #[error("the catalog is unavailable ({reason}); nothing was changed, try again in a moment")]
    CatalogUnavailable {
        /// The catalog's error message.
        reason: String,
    },
    /// The catalog lacks something that was already committed to it.
    #[error(
        "the catalog is older than the data on the data servers: it was restored from a backup, or a replica that lags \
         behind took over. Objects that it knows can be read, but no objects are listed, written or deleted. Run `lode catalog \
         recover` to add what is missing"
    )]
    StaleCatalog,
    /// The catalog was never used, but the data servers hold objects. It has probably replaced one that is lost.
    #[error(
        "the catalog is empty, but the data servers hold objects from another catalog, so nothing is served. \
         Check --catalog. If that catalog is lost, run `lode catalog recover`. To begin with the empty one \
         instead, run `lode catalog start-afresh`; it deletes nothing, and writes to the same disks. A second \
         store needs a vhost of its own in --bus"
    )]
    LostCatalog,
    /// The connection to the catalog broke during the change, or too few disks have recorded that it was made.
    #[error(
        "it is unknown whether the request was carried out and is durable ({reason}); read the object before you \
         try again"
    )]
    OutcomeUnknown {
        /// What has failed.
        reason: String,
    },
    /// The catalog knows the version, but no server that answered can serve it.
    #[error(
        "the object exists, but none of its copies can be read{}. Its disks may be down, or its data damaged or lost: \
         `lode status` shows which, and `lode unreadable` lists such objects",
        Failing(.failing)
    )]
    NoCopy {
        /// The data servers that failed to serve it.
        failing: Vec<ServerAddress>,
    },
    /// The upload took so long that its copies may already have been removed.
    #[error("the upload took too long and was not stored; send it again")]
    UploadTooOld,
    /// The upload in parts was completed or aborted, or the parts that the object refers to are gone.
    #[error("the upload was completed or aborted, or its parts are gone; nothing was stored")]
    NoSuchUpload,
    /// The body was cut off, was malformed, or stalled for too long.
    #[error("the body did not arrive completely: {reason}; nothing was stored, send it again")]
    BrokenBody {
        /// What is wrong with the body.
        reason: String,
    },
    /// The body has a different length than the client declared.
    #[error("the body has {received_bytes} bytes, but {declared_bytes} were announced; nothing was stored")]
    LengthMismatch {
        /// The length that the client announced.
        declared_bytes: u64,
        received_bytes: u64,
    },
    /// The body does not match the digest that the client sent.
    #[error("{0}; nothing was stored")]
    DigestMismatch(DigestMismatch),
    /// The data server is being drained.
    #[error("this data server is being drained and accepts no new objects; send them to another one")]
    Draining,
    /// The disk of a data server failed.
    #[error("the disk of this data server has failed: {reason}; nothing was stored")]
    DiskFailed {
        /// The error of the file system.
        reason: String,
    },
    /// The data on the disk is not what was written.
    #[error("the copy on this data server is damaged and cannot be read: {reason}")]
    Corrupt {
        /// What the check found.
        reason: String,
    },
}

impl Refusal {
    /// The HTTP status for this refusal.
    #[must_use]
    pub const fn status(&self) -> u16 {
        match self {
            Self::NotFound | Self::NoSuchVersion | Self::NoSuchBucket | Self::NoSuchUpload => 404,
            Self::Locked => 403,
            Self::PreconditionFailed => 412,
            Self::BrokenBody { .. } | Self::LengthMismatch { .. } | Self::DigestMismatch(_) => 400,
            Self::CannotDelete { .. } => 501,
            Self::NoSpace | Self::CatalogFull { .. } | Self::QuotaExceeded { .. } => 507,
            Self::Busy
            | Self::NoDataServer
            | Self::TooFewDataServers { .. }
            | Self::Distrusted { .. }
            | Self::Unanswered { .. }
            | Self::NotStored { .. }
            | Self::NotRemoved { .. }
            | Self::CatalogUnavailable { .. }
            | Self::StaleCatalog
            | Self::LostCatalog
            | Self::OutcomeUnknown { .. }
            | Self::NoCopy { .. }
            | Self::UploadTooOld
            | Self::Draining
            | Self::DiskFailed { .. }
            | Self::Corrupt { .. } => 503,
        }
    }

    /// A stable code for programs.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NotFound => "not_found",
            Self::NoSuchVersion => "no_such_version",
            Self::Busy => "busy",
            Self::NoDataServer => "no_data_server",
            Self::TooFewDataServers { .. } => "too_few_data_servers",
            Self::Distrusted { .. } => "data_servers_distrusted",
            Self::Unanswered { .. } => "unanswered",
            Self::NotStored { .. } => "not_stored",
            Self::NoSpace | Self::CatalogFull { .. } => "no_space",
            Self::QuotaExceeded { .. } => "quota_exceeded",
            Self::Locked => "locked",
            Self::NotRemoved { .. } => "not_removed",
            Self::CannotDelete { .. } => "cannot_delete",
            Self::NoSuchBucket => "no_such_bucket",
            Self::NoSuchUpload => "no_such_upload",
            Self::PreconditionFailed => "precondition_failed",
            Self::CatalogUnavailable { .. } => "catalog_unavailable",
            Self::StaleCatalog => "stale_catalog",
            Self::LostCatalog => "lost_catalog",
            Self::OutcomeUnknown { .. } => "outcome_unknown",
            Self::NoCopy { .. } => "no_copy",
            Self::UploadTooOld => "upload_too_old",
            Self::BrokenBody { .. } => "broken_body",
            Self::LengthMismatch { .. } => "length_mismatch",
            Self::DigestMismatch(_) => "digest_mismatch",
            Self::Draining => "draining",
            Self::DiskFailed { .. } => "disk_failed",
            Self::Corrupt { .. } => "corrupt",
        }
    }

    /// How long the client should wait before it retries; `None` if waiting does not help.
    #[must_use]
    pub const fn retry_after(&self) -> Option<Duration> {
        if self.status() == 503 { Some(RETRY_AFTER) } else { None }
    }
}

struct List<'a>(&'a [ServerAddress]);

impl core::fmt::Display for List<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let names: Vec<_> = self.0.iter().map(ServerAddress::as_str).collect();
        f.write_str(if names.is_empty() { "a data server" } else { "" })?;
        f.write_str(&names.join(", "))
    }
}

struct Failing<'a>(&'a [ServerAddress]);

impl core::fmt::Display for Failing<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        if self.0.is_empty() { Ok(()) } else { write!(f, ": {} could not send it", List(self.0)) }
    }
}

struct Attempts<'a>(&'a [(ServerAddress, TransferFailure)]);

impl core::fmt::Display for Attempts<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let told: Vec<_> = self.0.iter().map(|(server, failure)| alloc::format!("{server} {failure}")).collect();
        f.write_str(&told.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn a_refusal_names_the_servers_that_it_speaks_of() {
        let silent: Vec<ServerAddress> =
            ["127.0.0.1:1", "127.0.0.2:2"].iter().map(|text| text.parse().unwrap()).collect();
        let told = Refusal::Unanswered { silent: silent.clone() }.to_string();
        assert!(told.contains("127.0.0.1:1, 127.0.0.2:2 did not answer"), "{told}");
        let attempts = silent.into_iter().map(|server| (server, TransferFailure::Refused { status: 500 })).collect();
        let told = Refusal::NotStored { attempts }.to_string();
        assert!(told.contains("127.0.0.1:1 answered with status 500; 127.0.0.2:2 answered"), "{told}");
    }

    #[test]
    fn only_what_may_pass_is_worth_a_retry() {
        assert!(Refusal::Busy.retry_after().is_some());
        assert!(Refusal::NotFound.retry_after().is_none());
        assert!(Refusal::NoSpace.retry_after().is_none());
    }
}
