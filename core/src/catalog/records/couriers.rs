//! The leases by which one API server at a time delivers to a target, and their last errors.
//!
//! The task that delivers a target's events is its *courier*. A record's key is the target's ID.
//! These are not admin records, and the change log does not have them.

use alloc::string::String;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::courier_request::{CourierRequest, CourierStep};
use super::procedure::{Procedure, Records};
use crate::base::json::{self, or_default};
use crate::base::time::WallTime;
use crate::catalog::interface::Answer;
use crate::catalog::outbox::request::OutboxAnswer;
use crate::catalog::target::TargetId;

/// How long a lease lasts, and so how long events wait after their courier has died.
pub const COURIER_LEASE: Duration = Duration::from_secs(10);

/// After its lease was given back, a record has only the error.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredCourier {
    /// The number that identifies the courier with the lease. Its requests have it as `by`.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    holder: Option<u64>,
    /// When the lease ends, in milliseconds since 1970 by the catalog's clock.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    until: Option<u64>,
    #[serde(deserialize_with = "or_default")]
    error: Option<String>,
}

/// Carries out a courier's step, and answers `Holds(true)` unless another courier has the lease. That includes a release. A
/// request without a step lists the last errors of all targets.
#[must_use]
pub fn couriers(request: &CourierRequest) -> Procedure<'_, Answer> {
    let key = request.0.as_ref().map(|(target, ..)| target.as_str());
    Procedure::new("courier", key, move |records| {
        // A record with an invalid key, or that is not JSON, ends the procedure with `None`, which reports it as damaged.
        let mut found = records.all(|key, value| {
            let stored: StoredCourier = json::read(value).unwrap_or_default();
            Some((TargetId::read(key)?, stored))
        })?;
        let Some((target, by, step)) = &request.0 else {
            let errors = found.into_iter().filter_map(|(id, stored)| Some((id, stored.error?)));
            return Some(OutboxAnswer::Errors(errors.collect()).into());
        };
        let old = found.pop().map(|(_, stored)| stored).unwrap_or_default();
        Some(OutboxAnswer::Holds(try_step(records, target, old, *by, step)).into())
    })
}

/// Carries out the step and returns true, unless another courier has the lease.
fn try_step(records: &mut Records, target: &str, old: StoredCourier, by: u64, step: &CourierStep) -> bool {
    let end = records.now + COURIER_LEASE;
    let old_end = old.until.map(WallTime::from_millis);
    // A lease that is much too long was taken before the clock was set back.
    let is_valid = old_end.is_some_and(|until| records.now < until && until <= end + COURIER_LEASE);
    if is_valid && old.holder != Some(by) {
        return false;
    }
    let leased = |error| StoredCourier { holder: Some(by), until: Some(end.as_millis()), error };
    let new = match step {
        CourierStep::Take => Some(leased(old.error)),
        CourierStep::Note(error) => Some(leased(error.clone())),
        CourierStep::Release(Some(error)) => {
            Some(StoredCourier { error: Some(error.clone()), ..StoredCourier::default() })
        }
        CourierStep::Release(None) => None,
    };
    records.write(target, new.as_ref().map(json::to_value));
    true
}
