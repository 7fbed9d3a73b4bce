//! Sends some events to a target: several keys at a time, and the events of each key in order.
//!
//! A failure is either a *refusal* of one event, which is then held, or an *outage* of the target, in which the events stay queued.
//! Some failures, such as a timeout, are *unclear*. They count as an outage until the target accepts other events.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::base::time::Instant;
use crate::catalog::outbox::{Hold, Notice};
use crate::catalog::target::{Endpoint, SendError, SendErrorKind, Target};
use crate::s3::notification::{Publisher, message};
use crate::s3_service::Service;

/// How long a target has for a message, at least.
pub(in crate::s3_service) const SEND_TIMEOUT: Duration = Duration::from_secs(30);

/// For how long a batch begins new messages.
const BATCH_TIME: Duration = Duration::from_secs(3);

/// For how long unclear failures count as refusals, once the target has accepted an event among them.
const TRUST_TIME: Duration = Duration::from_secs(10);

const MAX_ERROR_CHARACTERS: usize = 300;

pub(super) struct Sender<'a> {
    pub(super) service: &'a Service,
    pub(super) target: &'a Target,
    pub(super) publisher: &'a Publisher,
}

/// What became of some events. The others stay where they are.
#[derive(Default)]
pub(super) struct Outcome {
    /// The sequence numbers of the events that the target has accepted.
    pub(super) delivered: Vec<u64>,
    /// The events to hold for a later retry. Later events of the same object wait behind them.
    pub(super) refused: Vec<Hold>,
    /// The events whose failure is not blamed on them, and one such failure.
    pub(super) undelivered: Vec<u64>,
    pub(super) outage: Option<String>,
}

/// What the latest new events have shown about the target.
#[derive(Default)]
pub(super) struct Observations {
    /// How many attempts have failed in the current outage.
    failures: usize,
    /// Whether that outage may be caused by its events.
    pub(super) is_unclear: bool,
    /// Until this time, unclear failures count as refusals.
    trusted_until: Instant,
}

impl Observations {
    /// Notes that the target has accepted an event amid unclear failures.
    pub(super) fn trust_from(&mut self, time: Instant) {
        self.trusted_until = time + TRUST_TIME;
    }
}

/// The results of sending.
#[derive(Default, Clone)]
struct Attempts<'a> {
    delivered: Vec<u64>,
    failed: Vec<(&'a Notice, SendError)>,
    /// The event whose response is awaited.
    pending: Option<&'a Notice>,
}

/// What an unclear failure counts as.
#[derive(Clone, Copy, PartialEq, Eq)]
enum UnclearMeans {
    Refusal,
    Outage,
}

impl Sender<'_> {
    /// Sends events that are not held.
    pub(super) async fn send_new(&self, notices: &[Notice], observations: &mut Observations) -> Outcome {
        let host = &self.service.host;
        let mut keys = group_by_key(notices);
        let was_failing = observations.failures > 0;
        // What looks like an outage may be caused by the first events. So others get their turn, and the newest always does.
        if was_failing && let Some(newest) = keys.pop() {
            let first = observations.failures.checked_rem(keys.len()).unwrap_or_default();
            keys.rotate_left(first);
            keys.insert(0, newest);
        }
        let mut unclear =
            if host.now() < observations.trusted_until { UnclearMeans::Refusal } else { UnclearMeans::Outage };
        let attempts = self.send(&keys, unclear).await;
        let has_unclear = attempts.failed.iter().any(|(_, error)| error.kind == SendErrorKind::Unclear);
        // At the start of an outage, too, some events succeed and others fail.
        let accepts_others = was_failing && has_unclear && !attempts.delivered.is_empty();
        if accepts_others {
            observations.trust_from(host.now());
            unclear = UnclearMeans::Refusal;
        }
        let outcome = attempts.into_outcome(unclear);
        observations.is_unclear = has_unclear && outcome.outage.is_some();
        observations.failures = match outcome.undelivered.len() {
            0 => 0,
            // The newest key is outside the rotation.
            count => observations.failures.saturating_add(count - usize::from(was_failing)),
        };
        outcome
    }

    /// Sends held events. Their keys have failed before, so an unclear failure is blamed on them.
    pub(super) async fn retry(&self, notices: &[Notice]) -> Outcome {
        self.send(&group_by_key(notices), UnclearMeans::Refusal).await.into_outcome(UnclearMeans::Refusal)
    }

    async fn send<'n>(&self, keys: &[Vec<&'n Notice>], unclear: UnclearMeans) -> Attempts<'n> {
        let concurrency = match self.target.endpoint {
            Endpoint::Webhook { .. } => 8,
            Endpoint::Amqp(_) => 32,
        };
        // A lane sends one event at a time. Its results are kept outside its future, so that they survive the timeout below.
        let mut lanes = alloc::vec![Attempts::default(); keys.len().min(concurrency)];
        let next = AtomicUsize::new(0);
        let running = FuturesUnordered::new();
        for lane in &mut lanes {
            running.push(self.send_in_order(keys, &next, lane, unclear));
        }
        self.service.host.within(BATCH_TIME + SEND_TIMEOUT, running.count()).await;
        let mut all = Attempts::default();
        for lane in lanes {
            all.delivered.extend(lane.delivered);
            all.failed.extend(lane.failed);
            all.failed.extend(lane.pending.map(|notice| (notice, SendErrorKind::Unclear.because(no_answer()))));
        }
        all
    }

    /// Takes one key after the other, until the target seems to be down or the time is over.
    async fn send_in_order<'n>(
        &self,
        keys: &[Vec<&'n Notice>],
        next: &AtomicUsize,
        lane: &mut Attempts<'n>,
        unclear: UnclearMeans,
    ) {
        let host = &self.service.host;
        let end = host.now() + BATCH_TIME;
        while let Some(notices) = keys.get(next.fetch_add(1, Ordering::Relaxed)) {
            for &notice in notices {
                if host.now() >= end {
                    return;
                }
                lane.pending = Some(notice);
                let sent = host.send_event(self.target, message(notice, self.publisher)).await;
                lane.pending = None;
                match sent {
                    Ok(()) => lane.delivered.push(notice.sequence),
                    Err(error) if is_refusal(&error, unclear) => {
                        lane.failed.push((notice, error));
                        break;
                    }
                    Err(error) => {
                        lane.failed.push((notice, error));
                        return;
                    }
                }
            }
        }
    }
}

impl Attempts<'_> {
    fn into_outcome(self, unclear: UnclearMeans) -> Outcome {
        let mut outcome = Outcome { delivered: self.delivered, ..Outcome::default() };
        for (notice, error) in self.failed {
            let text = error.message.chars().filter(|letter| !letter.is_control()).take(MAX_ERROR_CHARACTERS).collect();
            if is_refusal(&error, unclear) {
                outcome.refused.push(Hold::new(notice, Some(text)));
            } else {
                outcome.undelivered.push(notice.sequence);
                outcome.outage.get_or_insert(text);
            }
        }
        outcome
    }
}

const fn is_refusal(error: &SendError, unclear: UnclearMeans) -> bool {
    match error.kind {
        SendErrorKind::Refused => true,
        SendErrorKind::Unclear => matches!(unclear, UnclearMeans::Refusal),
        SendErrorKind::Unavailable => false,
    }
}

/// The events of each key. The key with the oldest event comes first.
fn group_by_key(notices: &[Notice]) -> Vec<Vec<&Notice>> {
    let mut places = BTreeMap::new();
    let mut keys = Vec::new();
    for notice in notices {
        let place = *places.entry((notice.path.key.as_str(), notice.path.bucket.as_str())).or_insert(keys.len());
        keys.resize_with(places.len(), Vec::new);
        keys[place].push(notice);
    }
    keys
}

/// The error message for a target that has exceeded `SEND_TIMEOUT`.
pub(in crate::s3_service) fn no_answer() -> String {
    format!("it has not answered within {} s", SEND_TIMEOUT.as_secs())
}
