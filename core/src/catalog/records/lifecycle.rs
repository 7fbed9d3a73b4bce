//! The lease that lets one API server at a time carry out lifecycle rules.

use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::procedure::Procedure;
use crate::base::id::Incarnation;
use crate::base::json::{self, Text};
use crate::base::time::WallTime;

const TASK: &str = "lifecycle";

#[derive(Serialize, Deserialize)]
struct StoredLease {
    holder: Text<Incarnation>,
    until: u64,
}

/// Takes the [turn](crate::catalog::LifecycleRequest::TakeTurn) at carrying out lifecycle rules. Answers with the catalog's time
/// if it is granted.
#[must_use]
pub fn take_lifecycle_turn(by: Incarnation, ttl: Duration) -> Procedure<'static, Option<WallTime>> {
    Procedure::new("lease", Some(TASK), move |records| {
        let now = records.now;
        let end = now + ttl;
        for lease in records.all(|_, value| json::read::<StoredLease>(value).ok())? {
            let until = WallTime::from_millis(lease.until);
            // A lease that ends later than a new one would was taken before the clock was set back.
            let is_valid = now < until && until <= end;
            if is_valid && lease.holder.0 != by {
                // The turn is refused. An outer `None` would report a damaged record.
                return Some(None);
            }
        }
        records.write(TASK, Some(json::to_value(&StoredLease { holder: Text(by), until: end.as_millis() })));
        Some(Some(now))
    })
}
