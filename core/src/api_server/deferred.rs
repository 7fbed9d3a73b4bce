//! What the API server puts aside until its catalog is checked, or its disks respond.

use alloc::vec::Vec;

use super::messages::{ApiOperation, ApiResponse};
use crate::base::id::{OperationId, RequestId};
use crate::base::time::Instant;
use crate::catalog::interface::Request;

/// What waits for the check of the catalog.
#[derive(Debug, Clone, Default)]
pub(super) struct Deferred {
    /// Requests that have not begun.
    pub(super) requests: Vec<(RequestId, ApiOperation)>,
    /// Writes to the catalog. Their requests are running, and wait for the completion with this id.
    pub(super) writes: Vec<(OperationId, Request)>,
    /// Responses of requests that have ended.
    pub(super) responses: Vec<(RequestId, ApiResponse)>,
}

impl Deferred {
    /// How many clients wait here and have no running request.
    pub(super) const fn clients(&self) -> usize {
        self.requests.len() + self.responses.len()
    }

    /// The client of this request is gone.
    pub(super) fn forget(&mut self, request: RequestId) {
        self.requests.retain(|(deferred, _)| *deferred != request);
        self.responses.retain(|(deferred, _)| *deferred != request);
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.clients() == 0 && self.writes.is_empty()
    }
}

/// Which state of the database the requests to the catalog are meant for.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Generation {
    pub(super) number: u64,
    /// Requests with lower ids were made before this server knew of the generation.
    pub(super) since: Option<OperationId>,
}

/// Writes that wait for disks to respond again. A data server refuses uploads while its disk is stuck.
#[derive(Debug, Clone, Default)]
pub(super) struct WaitingWrites {
    pub(super) writes: Vec<(RequestId, ApiOperation)>,
    pub(super) until: Option<Instant>,
}

impl WaitingWrites {
    pub(super) const fn len(&self) -> usize {
        self.writes.len()
    }

    pub(super) const fn next_deadline(&self) -> Option<Instant> {
        self.until
    }

    pub(super) fn forget(&mut self, request: RequestId) {
        self.writes.retain(|(waiting, _)| *waiting != request);
    }
}
