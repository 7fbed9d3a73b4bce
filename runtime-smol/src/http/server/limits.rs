//! The limits of the server and their defaults.

use std::time::Duration;

use crate::http::head::HeadLimits;

/// The limits for clients. A client that exceeds one gets an error answer if it can still read one, and the connection
/// closes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Size and number of lines of a request's head. Default 16 KiB and 100 headers. HTTP: 431, or 414 if the first
    /// line alone is too long.
    pub head: HeadLimits,
    /// The maximum size of a request target in bytes. Default 8 KiB. HTTP: 414.
    pub target_bytes_max: usize,
    /// The maximum size of a request's body in bytes. Default none. HTTP: 413. If the length is announced, the handler
    /// is not called; otherwise the read that exceeds the limit fails.
    pub body_bytes_max: Option<u64>,
    /// How long a connection may be idle between requests. Default 3 min. It is then closed without an answer. A
    /// request that is just on its way is lost, so this is longer than proxies and SDKs keep idle connections (nginx 60
    /// s, Go 90 s, Caddy 2 min). Each answer announces a slightly shorter time in `Keep-Alive: timeout=`.
    pub idle: Duration,
    /// The maximum time from the first to the last byte of a head. Default 10 s. HTTP: 408.
    pub head_time: Duration,
    /// The maximum time to wait for the next byte of a request's body. Default 60 s. HTTP: 408.
    pub body_stall: Duration,
    /// The minimum speed of a request's body in bytes per second; 0 for none. It is an average over the time that the
    /// server spends waiting for the body, checked each time that adds up to `body_stall`. Default 256, which even a
    /// link of 1 KB/s easily exceeds. HTTP: 408.
    pub body_pace_min: u64,
    /// How long a client may go without receiving a single byte of an answer. Default 60 s. The connection is then
    /// reset.
    pub write_stall: Duration,
    /// If the handler has not read the whole body of a request, the server reads and discards up to this many bytes, so
    /// that the connection can be reused. Default 64 KiB. If more is left, the connection closes after the answer.
    pub drain_bytes_max: u64,
    /// Before the server closes a connection, it reads and discards what the client still sends, for at most this long.
    /// This lets the client see the answer instead of a reset. The time begins after the rest of the request's body, for which
    /// `body_stall` and `body_pace_min` apply. Default 2 s.
    pub linger: Duration,
    /// The maximum number of open connections. Default 12,288. Further ones get a 503 with `Retry-After: 1` and are
    /// closed, so that the accept queue never fills up. If very many come at once, some are closed without an answer.
    /// An API server closes an idle connection instead, if it has one.
    pub connections_max: usize,
}

/// The timeout announced to clients is this much shorter than the real one. A request sent at the last moment then
/// still arrives in time.
const ON_ITS_WAY: Duration = Duration::from_secs(5);

impl Limits {
    /// The idle timeout in seconds that is announced to clients.
    pub(super) const fn promised_idle_secs(&self) -> u64 {
        self.idle.saturating_sub(ON_ITS_WAY).as_secs()
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            head: HeadLimits::default(),
            target_bytes_max: 8 * 1024,
            body_bytes_max: None,
            idle: Duration::from_secs(180),
            head_time: Duration::from_secs(10),
            body_stall: Duration::from_secs(60),
            body_pace_min: 256,
            write_stall: Duration::from_secs(60),
            drain_bytes_max: 64 * 1024,
            linger: Duration::from_secs(2),
            connections_max: 12_288,
        }
    }
}
