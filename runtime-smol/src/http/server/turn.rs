//! The state of a connection's current request and its answer.

use std::time::{Duration, Instant};

use http_types::{Method, StatusCode, Version};

use super::answered::{Broken, ErrorSaid, Noted};
use super::limits::Limits;
use super::refusal::Refusal;
use super::request::RequestHead;
use super::response::{REQUEST_ID, ResponseHead};
use crate::http::body::{BodyError, BodyFraming, BodyReader};

/// A body of at least this length is large. Large bodies are moved in a separate lane, so that small requests do not
/// wait for them.
pub(super) const LARGE_BYTES: u64 = 1 << 20;

/// The headers of answers that identify a request in logs.
const REQUEST_IDS: [&str; 2] = [REQUEST_ID, "x-amz-request-id"];

/// How much of the current answer was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sent {
    /// Nothing: it can still be replaced by another answer.
    Nothing,
    /// Some of it.
    Some,
    /// All of it.
    All,
}

/// One request and its answer.
#[derive(Debug)]
pub(super) struct Turn {
    pub(super) body: BodyReader,
    pub(super) sent: Sent,
    /// Whether to reuse the connection after this answer.
    pub(super) keep_alive: bool,
    /// The client speaks HTTP/1.0, so it does not understand chunks.
    pub(super) is_old_client: bool,
    /// The request is a HEAD: the answer has no body, whatever its head says.
    pub(super) is_head: bool,
    /// Why the request's body could not be read, if reading failed.
    pub(super) trouble: Option<Refusal>,
    /// The rest of the body is not waited for, because it is malformed or too slow, or the server is stopping.
    pub(super) is_body_abandoned: bool,
    /// The client waits for `100 Continue`, which was not sent yet.
    pub(super) expects_continue: bool,
    pub(super) method: Option<Method>,
    pub(super) began: Instant,
    /// The status of the answer, once the answer has begun.
    pub(super) status: Option<StatusCode>,
    pub(super) error: Option<Box<ErrorSaid>>,
    pub(super) broken: Option<Broken>,
    /// Headers to add to every answer.
    pub(super) common: Option<Box<ResponseHead>>,
    pub(super) noted: Noted,
    pub(super) received_bytes: u64,
    /// The bytes of the answer's body that were sent.
    pub(super) sent_bytes: u64,
    /// Set if the body comes in bursts: how much longer than usual it may pause. Its pace is not checked then.
    pub(super) burst_pause: Option<Duration>,
    pace: Pace,
    /// The longer of the announced lengths of the request's and the answer's body. 0 if neither is known.
    announced_bytes: u64,
}

impl Turn {
    /// The state before the first request.
    pub(super) fn none() -> Self {
        Self {
            body: BodyReader::new(BodyFraming::Empty),
            sent: Sent::Nothing,
            keep_alive: false,
            is_old_client: false,
            is_head: false,
            trouble: None,
            is_body_abandoned: false,
            expects_continue: false,
            method: None,
            began: Instant::now(),
            status: None,
            error: None,
            broken: None,
            common: None,
            noted: Noted::default(),
            received_bytes: 0,
            sent_bytes: 0,
            burst_pause: None,
            pace: Pace::default(),
            announced_bytes: 0,
        }
    }

    pub(super) fn for_request(head: &RequestHead) -> Self {
        Self {
            body: BodyReader::new(head.framing),
            keep_alive: head.keep_alive,
            is_old_client: head.request.version() == Some(Version::Http1_0),
            is_head: head.request.method() == Method::Head,
            expects_continue: head.expects_continue,
            method: Some(head.request.method()),
            noted: Noted::for_request(head),
            announced_bytes: head.framing.length_bytes().unwrap_or(0),
            ..Self::none()
        }
    }

    /// Whether the client still waits for `100 Continue`. Once it has sent part of the body, it does not.
    pub(super) const fn awaits_continue(&self, nothing_came_yet: bool) -> bool {
        self.expects_continue && nothing_came_yet && self.received_bytes == 0 && !self.body.is_complete()
    }

    /// Records the announced length of the answer's body.
    pub(super) fn announce(&mut self, bytes: u64) {
        self.announced_bytes = self.announced_bytes.max(bytes);
    }

    /// Whether a large body is announced, or an unannounced one has grown large.
    pub(super) fn moves_large_body(&self) -> bool {
        self.announced_bytes.max(self.received_bytes) >= LARGE_BYTES
    }

    /// Completes the head of the answer that is about to be sent, and records its status and error.
    pub(super) fn note_answer(&mut self, head: &mut ResponseHead) {
        if let Some(common) = self.common.take() {
            head.add_all(*common);
        }
        // The audit log has the ID of every request, and a trace those of the failed ones.
        if (self.noted.operation().is_some() || u16::from(head.status()) >= 400)
            && let Some(id) = REQUEST_IDS.iter().find_map(|name| head.value_of(name))
        {
            self.noted.note_request_id(id);
        }
        (self.status, self.error) = (Some(head.status()), head.take_error());
    }

    /// Counts received bytes of the body. `waited` is how long the read had to wait for them.
    pub(super) fn note_received(
        &mut self,
        count: usize,
        waited: Duration,
        limits: &Limits,
    ) -> Result<usize, BodyError> {
        self.received_bytes = self.received_bytes.saturating_add(count as u64);
        match limits.body_bytes_max {
            Some(bytes_max) if self.received_bytes > bytes_max => return Err(BodyError::TooLarge { bytes_max }),
            Some(_) | None => {}
        }
        if !self.body.is_complete() && self.burst_pause.is_none() {
            self.pace.note(count, waited, limits)?;
        }
        Ok(count)
    }

    /// Counts bytes of the body that are discarded. Returns whether they arrive fast enough.
    pub(super) fn keeps_pace(&mut self, count: usize, waited: Duration, limits: &Limits) -> bool {
        self.body.is_complete() || self.pace.note(count, waited, limits).is_ok()
    }
}

/// Measures how fast a body arrives. The speed is checked each time the total waiting time reaches the limit for a
/// single read. The time that the server itself needs does not count.
#[derive(Debug, Default)]
struct Pace {
    waited: Duration,
    received_bytes: u64,
}

impl Pace {
    fn note(&mut self, count: usize, waited: Duration, limits: &Limits) -> Result<(), BodyError> {
        self.waited += waited;
        self.received_bytes += count as u64;
        if self.waited < limits.body_stall {
            return Ok(());
        }
        let Self { waited, received_bytes } = std::mem::take(self);
        let least_bytes = waited.as_millis().saturating_mul(u128::from(limits.body_pace_min)) / 1000;
        if u128::from(received_bytes) >= least_bytes {
            Ok(())
        } else {
            Err(BodyError::TooSlow { received_bytes, waited_ms: waited.as_millis() })
        }
    }
}
