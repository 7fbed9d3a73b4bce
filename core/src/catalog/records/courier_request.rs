//! The requests about the leases of couriers, which deliver the events of one target each. `couriers.rs` carries them out.

use alloc::string::{String, ToString as _};

use crate::catalog::target::TargetId;

/// A request about couriers. Unless it is [`ERRORS`](Self::ERRORS), it has a target's ID, a courier's number, and its step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CourierRequest(pub(super) Option<(String, u64, CourierStep)>);

/// What a courier does with its lease. No step has an effect while another courier has the lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CourierStep {
    /// Takes or renews the lease.
    Take,
    /// Takes or renews the lease, and replaces the last error.
    Note(Option<String>),
    /// Gives the lease back, and replaces the last error.
    Release(Option<String>),
}

impl CourierRequest {
    /// Reads the last errors of all targets.
    pub const ERRORS: Self = Self(None);

    /// A step of the courier with the number `by`, which tells it from the couriers of other API servers.
    #[must_use]
    pub fn step(target: &TargetId, by: u64, step: CourierStep) -> Self {
        Self(Some((target.to_string(), by, step)))
    }
}
