//! One upload on a data server: the body is received, checked and committed, or nothing of it is kept.
//!
//! | state      | received, as announced | received, not as announced | receiving failed | committed | commit failed |
//! |------------|------------------------|----------------------------|------------------|-----------|---------------|
//! | receiving  | → committing           | → refused, discard         | → refused        | -         | -             |
//! | committing | -                      | -                          | -                | → stored  | → refused     |

use alloc::string::ToString as _;

use super::messages::{DiskFailure, ReceiveFailure, ReceivedBody};
use crate::base::checksum::Checksum;
use crate::http::digest::RequestedDigests;
use crate::http::refusal::Refusal;
use crate::http::transfer::BodyFault;

/// An upload whose body is being received. This type can be used on its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receiving {
    declared_bytes: Option<u64>,
    digests: RequestedDigests,
}

/// An upload whose body is complete and as announced, and is being made durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committing {
    size_bytes: u64,
    checksum: Checksum,
}

/// An upload that is durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stored {
    pub size_bytes: u64,
    pub checksum: Checksum,
}

impl Receiving {
    /// Begins an upload with the length and the digests that the client announced.
    #[must_use]
    pub const fn new(declared_bytes: Option<u64>, digests: RequestedDigests) -> Self {
        Self { declared_bytes, digests }
    }

    /// Handles the end of the body, or its failure.
    ///
    /// # Errors
    /// If the upload must not be committed. The caller then deletes what was received.
    pub fn received(self, outcome: Result<ReceivedBody, ReceiveFailure>) -> Result<Committing, Refusal> {
        let body = outcome.map_err(|failure| match failure {
            ReceiveFailure::Body(BodyFault::Broken { reason }) => Refusal::BrokenBody { reason },
            ReceiveFailure::Body(BodyFault::DigestMismatch(mismatch)) => Refusal::DigestMismatch(mismatch),
            ReceiveFailure::Disk(failure) => refusal_of(&failure),
        })?;
        if let Some(declared_bytes) = self.declared_bytes
            && declared_bytes != body.size_bytes
        {
            return Err(Refusal::LengthMismatch { declared_bytes, received_bytes: body.size_bytes });
        }
        self.digests.matches(&body.digests).map_err(Refusal::DigestMismatch)?;
        Ok(Committing { size_bytes: body.size_bytes, checksum: body.checksum })
    }
}

impl Committing {
    /// Handles the result of the commit.
    ///
    /// # Errors
    /// If the commit failed. The upload is then not acknowledged, though the blob may be visible.
    pub fn committed(self, outcome: Result<(), DiskFailure>) -> Result<Stored, Refusal> {
        match outcome {
            Ok(()) => Ok(Stored { size_bytes: self.size_bytes, checksum: self.checksum }),
            Err(failure) => Err(refusal_of(&failure)),
        }
    }
}

/// The refusal that a client gets for a disk failure.
#[must_use]
pub fn refusal_of(failure: &DiskFailure) -> Refusal {
    match failure {
        DiskFailure::Full => Refusal::NoSpace,
        DiskFailure::Corrupt { reason } => Refusal::Corrupt { reason: reason.clone() },
        DiskFailure::Write { .. } | DiskFailure::Read { .. } => Refusal::DiskFailed { reason: failure.to_string() },
    }
}
