//! The leases by which API servers divide background maintenance among themselves. Each task has one record.
//!
//! One server takes a task's lease, does the task once (a *pass*), and leaves the result for the others. A *view* is a digest of
//! what a server knows about the cluster. Servers rely only on the passes of servers with the same view.

use alloc::borrow::Cow;
use alloc::string::String;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::procedure::Procedure;
use crate::base::id::Incarnation;
use crate::base::json::{self, Text, or_default, present};
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, TaskAnswer, TaskRequest};
use crate::catalog::upkeep::{LeaseAnswer, MoveProgress, PassResult};

/// A request for a lease of length zero only finds out whether another server has one of up to this length.
const DEFAULT_LONGEST_LEASE: Duration = Duration::from_secs(60);

/// The record of a task. Its fields stay JSON values, so that a request writes back unchanged whatever it does not replace.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct TaskRecord {
    /// A [`StoredLease`], or null.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    lease: Option<Value>,
    /// A [`StoredResult`], or null.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    result: Option<Value>,
    /// Whether rebalancing is paused. No other task uses this.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    is_paused: Option<Value>,
    #[serde(flatten)]
    unknown_fields: Map<String, Value>,
}

/// The lease of rebalancing has the bytes that were `moved` and are `left`. That of any other task has a `view`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredLease {
    #[serde(deserialize_with = "or_default")]
    holder: Option<Text<Incarnation>>,
    #[serde(deserialize_with = "or_default")]
    until: Option<u64>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    view: Option<u64>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    moved: Option<u64>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    left: Option<u64>,
}

/// The result of a task's last pass, which ended `at` this time and `took` this many milliseconds.
#[derive(Serialize, Deserialize)]
struct StoredResult {
    by: Text<Incarnation>,
    view: u64,
    at: u64,
    took: u64,
    /// JSON, which only the task itself reads.
    findings: String,
}

/// The key of the record about rebalancing.
pub(crate) const REBALANCING: &str = "rebalancing";

/// Carries out a request about the lease of a task.
#[must_use]
pub fn task_leases(request: &TaskRequest) -> Procedure<'_, Answer> {
    let key = match request {
        TaskRequest::TakeLease { task, .. } | TaskRequest::ReleaseLease { task, .. } => task,
        TaskRequest::Rebalance { .. } | TaskRequest::PauseRebalancing(_) => REBALANCING,
    };
    task_leases_of(key, Cow::Borrowed(request))
}

/// Like [`task_leases`], for the task with this key. A procedure borrows its key, so that cannot come from an owned request.
pub(crate) fn task_leases_of<'a>(key: &'a str, request: Cow<'a, TaskRequest>) -> Procedure<'a, Answer> {
    Procedure::new("upkeep", Some(key), move |records| {
        let before = records.all(|_, value| json::read::<TaskRecord>(value).ok())?.pop().unwrap_or_default();
        let mut record = before.clone();
        let answer = apply(&request, records.now, &mut record)?;
        if record != before {
            records.write(key, Some(json::to_value(&record)));
        }
        Some(answer)
    })
}

/// Changes the record as the request asks. Returns `None` if the record is damaged.
fn apply(request: &TaskRequest, now: WallTime, record: &mut TaskRecord) -> Option<Answer> {
    match *request {
        TaskRequest::TakeLease { by, lasting, view, max_age, .. } => {
            let answer = match record.recent_result(by, now, view, max_age) {
                Some(done) => done,
                None => record.take(by, now, lasting, view),
            };
            Some(Answer::Task(TaskAnswer::Lease(answer)))
        }
        TaskRequest::ReleaseLease { by, ref result, .. } => {
            record.release(by, now, result.as_ref());
            Some(Answer::Done)
        }
        TaskRequest::Rebalance { by, lasting, progress } => {
            record.rebalance(by, now, lasting, progress).map(Answer::Task)
        }
        TaskRequest::PauseRebalancing(is_paused) => {
            record.is_paused = Some(is_paused.into());
            Some(Answer::Done)
        }
    }
}

impl TaskRecord {
    fn lease(&self) -> StoredLease {
        self.lease.as_ref().and_then(|lease| json::read(lease).ok()).unwrap_or_default()
    }

    /// Answers `Done` if another server with this view has made a pass that began less than `max_age` ago.
    fn recent_result(&self, asker: Incarnation, now: WallTime, view: u64, max_age: Duration) -> Option<LeaseAnswer> {
        let stored: StoredResult = json::read(self.result.as_ref()?).ok()?;
        let ago = Duration::from_millis(now.as_millis().checked_sub(stored.at)?);
        let took = Duration::from_millis(stored.took);
        if stored.by.0 == asker || stored.view != view || took + ago >= max_age {
            return None;
        }
        Some(LeaseAnswer::Done { result: PassResult { view, took, findings: stored.findings }, ago })
    }

    /// Takes or renews the lease, unless another server has it. The answer `Proceed` does not imply that `by` has got it.
    fn take(&mut self, by: Incarnation, now: WallTime, lasting: Duration, view: u64) -> LeaseAnswer {
        let lease = self.lease();
        let longest = if lasting.is_zero() { DEFAULT_LONGEST_LEASE } else { lasting };
        if lease.other_holder(by, now, longest).is_none() {
            self.lease = Some(json::to_value(&StoredLease { view: Some(view), ..StoredLease::new(by, now + lasting) }));
            LeaseAnswer::Proceed
        } else if lease.view == Some(view) {
            LeaseAnswer::Wait
        } else {
            // The holder's result will be of no use to a server with another view, so that makes its own pass without the lease.
            LeaseAnswer::Proceed
        }
    }

    /// Replaces the whole record by the result, if `by` is the holder of the lease.
    fn release(&mut self, by: Incarnation, now: WallTime, result: Option<&PassResult>) {
        if self.lease().holder() != Some(by) {
            return;
        }
        let stored = result.map(|result| StoredResult {
            by: Text(by),
            view: result.view,
            at: now.as_millis(),
            took: u64::try_from(result.took.as_millis()).unwrap_or(u64::MAX),
            findings: result.findings.clone(),
        });
        *self = Self { result: Some(json::to_value(&stored)), ..Self::default() };
    }

    /// Takes or renews the lease if there is progress to report, and otherwise clears it. Another server's lease stays.
    fn rebalance(
        &mut self,
        by: Incarnation,
        now: WallTime,
        lasting: Duration,
        progress: Option<MoveProgress>,
    ) -> Option<TaskAnswer> {
        let lease = self.lease();
        let holder = if let Some(other) = lease.other_holder(by, now, lasting) {
            Some((other, MoveProgress { moved_bytes: lease.moved?, left_bytes: lease.left? }))
        } else if let Some(progress) = progress {
            self.lease = Some(json::to_value(&StoredLease {
                moved: Some(progress.moved_bytes),
                left: Some(progress.left_bytes),
                ..StoredLease::new(by, now + lasting)
            }));
            Some((by, progress))
        } else {
            if let Some(stored) = &mut self.lease {
                *stored = Value::Null;
            }
            None
        };
        Some(TaskAnswer::Rebalancing { is_paused: self.is_paused == Some(Value::Bool(true)), holder })
    }
}

impl StoredLease {
    fn new(holder: Incarnation, until: WallTime) -> Self {
        Self { holder: Some(Text(holder)), until: Some(until.as_millis()), ..Self::default() }
    }

    fn holder(&self) -> Option<Incarnation> {
        self.holder.as_ref().map(|Text(holder)| *holder)
    }

    /// Returns the holder, if it is not the asker and the lease is still valid.
    fn other_holder(&self, asker: Incarnation, now: WallTime, longest: Duration) -> Option<Incarnation> {
        let holder = self.holder()?;
        let until = WallTime::from_millis(self.until?);
        // A lease that is too long was taken before the clock was set back.
        let is_valid = now < until && until <= now + longest;
        (is_valid && holder != asker).then_some(holder)
    }
}
