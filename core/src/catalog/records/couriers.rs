//! The leases by which one API server at a time delivers to a target, and their last errors.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use core::time::Duration;

use serde_json::json;

use super::{Procedure, text, time};
use crate::auth::target::TargetId;
use crate::catalog::outbox::OutboxAnswer;
use crate::catalog::upkeep::LeaseRequest;
use crate::catalog::{CatalogAnswer, CatalogRequest};

/// How long a lease lasts, and so how long events wait after their courier has died.
pub const COURIER_LEASE: Duration = Duration::from_secs(10);

/// The text of a target, the number of a courier, and what that does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CourierRequest(Option<(String, u64, CourierStep)>);

/// None has an effect while another courier has the lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CourierStep {
    /// Takes or renews the lease.
    Take,
    /// Also replaces the last error.
    Note(Option<String>),
    /// Gives the lease back, and replaces the last error.
    Release(Option<String>),
}

impl CourierRequest {
    /// Reads the last errors of all targets.
    pub const ERRORS: Self = Self(None);

    #[must_use]
    pub fn step(target: &TargetId, by: u64, step: CourierStep) -> Self {
        Self(Some((target.to_string(), by, step)))
    }
}

impl From<CourierRequest> for CatalogRequest {
    fn from(request: CourierRequest) -> Self {
        LeaseRequest::Courier(Box::new(request)).into()
    }
}

pub(super) fn couriers(request: &CourierRequest) -> Procedure<'_, CatalogAnswer> {
    Procedure::new("courier", request.0.as_ref().map(|(target, ..)| target.as_str()), move |records| {
        let mut found = records.all(|key, value| Some((TargetId::read(key)?, value.clone())))?;
        let Some((target, by, step)) = &request.0 else {
            let errors = found.into_iter().filter_map(|(id, value)| Some((id, text(&value["error"])?)));
            return Some(OutboxAnswer::Errors(errors.collect()).into());
        };
        let (old, end) = (found.pop().map(|(_, value)| value).unwrap_or_default(), records.now + COURIER_LEASE);
        // A lease that is much too long was taken before the clock was set back.
        let lasts = time(&old["until"]).is_some_and(|until| records.now < until && until <= end + COURIER_LEASE);
        if lasts && old["holder"] != *by {
            return Some(OutboxAnswer::Holds(false).into());
        }
        let held = |error: Option<&str>| json!({ "holder": by, "until": end.as_millis(), "error": error });
        let new = match step {
            CourierStep::Take => Some(held(old["error"].as_str())),
            CourierStep::Note(error) => Some(held(error.as_deref())),
            CourierStep::Release(error) => error.as_ref().map(|error| json!({ "error": error })),
        };
        records.write(target, new);
        Some(OutboxAnswer::Holds(true).into())
    })
}
