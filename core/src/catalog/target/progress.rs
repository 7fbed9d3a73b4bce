//! How far the delivery of events to a target has come, and which events the target may have missed.
//!
//! Undelivered events wait in a queue in the catalog. They are lost if that queue overflows, or if the catalog has to be
//! recovered. Lode then records a *gap*, and announces the object versions from that time again.

use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::base::json::{self, FieldError};
use crate::base::time::WallTime;

/// The progress of one event target. It is also in the change log, so it survives the loss of the catalog and its queues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// The ID of the catalog that has the events from `until` on. Each recovery changes that ID, which reveals that they were
    /// lost.
    pub catalog: u64,
    /// All earlier events were delivered, or were recorded in a gap.
    pub until: WallTime,
    /// The gap that is reported to the operator. It stays until they clear it.
    pub gap: Option<Gap>,
    /// The versions that were written since the start of this gap have yet to be announced again.
    pub resend: Option<Gap>,
}

/// A period in which a target may have missed events. It includes both ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    pub since: WallTime,
    pub until: WallTime,
}

impl Progress {
    /// Records that the events between these two times, in either order, may be lost, and asks for them to be announced again.
    pub fn miss(&mut self, one: WallTime, other: WallTime) {
        let missed = Gap { since: one.min(other), until: one.max(other) };
        if let Some(resend) = &mut self.resend {
            // The sender restarts its announcements only when `resend` changes. After a clock was set back, `resend` may already
            // include the missed period, so force a change.
            resend.until = resend.until + Duration::from_millis(1);
        }
        self.gap = Some(missed.merged_with(self.gap));
        self.resend = Some(missed.merged_with(self.resend));
    }

    pub(in crate::catalog) fn to_json(self) -> Value {
        json::to_value(&StoredProgress {
            catalog: self.catalog,
            until: self.until.as_millis(),
            gap: self.gap.map(Gap::to_array),
            resend: self.resend.map(Gap::to_array),
        })
    }

    pub(in crate::catalog) fn from_json(value: &Value) -> Result<Self, FieldError> {
        let stored: StoredProgress = json::read(value)?;
        let read_gap = |field, array: Vec<Value>| Gap::from_array(&array).ok_or_else(|| FieldError::invalid(field));
        Ok(Self {
            catalog: stored.catalog,
            until: WallTime::from_millis(stored.until),
            gap: stored.gap.map(|array| read_gap("gap", array)).transpose()?,
            resend: stored.resend.map(|array| read_gap("resend", array)).transpose()?,
        })
    }
}

impl Gap {
    /// Returns the shortest period that includes both.
    fn merged_with(self, other: Option<Self>) -> Self {
        let Some(other) = other else { return self };
        Self { since: self.since.min(other.since), until: self.until.max(other.until) }
    }

    fn to_array(self) -> Vec<Value> {
        Vec::from([self.since.as_millis().into(), self.until.as_millis().into()])
    }

    fn from_array(array: &[Value]) -> Option<Self> {
        let [since, until, ..] = array else { return None };
        Some(Self { since: WallTime::from_millis(since.as_u64()?), until: WallTime::from_millis(until.as_u64()?) })
    }
}

/// Times are milliseconds since 1970. A gap is the array `[since, until]`. Further items of any type are ignored, which a derived
/// tuple would not do.
#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "progress")]
struct StoredProgress {
    catalog: u64,
    until: u64,
    gap: Option<Vec<Value>>,
    resend: Option<Vec<Value>>,
}
