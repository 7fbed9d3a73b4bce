//! Reads an object completely, over connections that may break, and verifies it.

use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use lode_core::base::checksum::Checksum;
use lode_core::http::content_range::ContentRange;
use lode_smol::http::client::{Request, Response};

use super::api_servers::ApiServers;
use super::cluster::{header, refusal};
use super::sink::Sink;
use super::sums::{Sums, Verdict};
use crate::startup::failure::Failure;
use crate::startup::progress::Progress;

/// Bytes received and written at a time.
const CHUNK_BYTES: usize = 256 * 1024;

/// Pause before a broken transfer is resumed. It doubles after each attempt that brings nothing.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// How often a transfer starts again because the object was overwritten.
const MAX_RESTARTS: u32 = 10;

#[derive(Debug)]
pub(super) struct Downloaded {
    pub(super) size_bytes: u64,
    pub(super) checksum: Checksum,
    /// Whether the server has returned the same checksum.
    pub(super) verified: bool,
}

/// A download in progress.
///
/// The part that an earlier run has left may belong to another version. The checksum of the whole shows that at the
/// end, and then everything is read again. Within one run, each request names the version that it wants.
pub(super) struct Download<'a> {
    servers: &'a ApiServers,
    target: &'a str,
    sink: &'a mut Sink,
    progress: &'a Progress,
    sums: Sums,
    /// Number of bytes in the sink and in the sums.
    position: u64,
    version: Version,
    restarts: u32,
}

/// The version whose bytes are in the sink.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Version {
    /// Nothing has been received yet.
    Unknown,
    /// Only bytes from an earlier run are there. This run has received nothing yet.
    LeftBehind,
    /// The entity tag, if it is strong. `mixed` means that the first bytes are from an earlier run.
    Told { etag: Option<String>, mixed: bool },
}

/// Why an attempt has ended early.
enum Stop {
    /// Another attempt would fail as well.
    Failed(Failure),
    /// The next attempt can continue where this one broke.
    Broken(Failure),
    /// The bytes in the sink belong to another version than the current one.
    Outdated,
}

impl<'a> Download<'a> {
    /// A download that continues after the bytes in the sink. `sums` are empty, and of the kind that the object has.
    ///
    /// # Errors
    /// If these cannot be read.
    pub(super) fn new(
        servers: &'a ApiServers,
        target: &'a str,
        sink: &'a mut Sink,
        progress: &'a Progress,
        mut sums: Sums,
    ) -> Result<Self, Failure> {
        let position = sink.hash_left_behind(&mut sums)?;
        let version = if position == 0 { Version::Unknown } else { Version::LeftBehind };
        progress.jump_to(position);
        Ok(Self { servers, target, sink, progress, sums, position, version, restarts: 0 })
    }

    /// Reads the whole object. A broken transfer is resumed, up to `retries` times in a row that bring no byte. A
    /// transfer that does not even begin is not tried again.
    ///
    /// # Errors
    /// The failure of the last attempt.
    pub(super) async fn run(mut self, retries: u32) -> Result<Downloaded, Failure> {
        let mut begun = false;
        let mut fruitless = 0;
        loop {
            let before = self.position;
            let outcome = self.attempt().await;
            begun |= matches!(self.version, Version::Told { .. });
            match outcome.and_then(|()| self.check()) {
                Ok(downloaded) => return Ok(downloaded),
                Err(Stop::Failed(failure)) => return Err(failure),
                Err(Stop::Outdated) => self.restart()?,
                Err(Stop::Broken(failure)) => {
                    fruitless = if self.position > before { 0 } else { fruitless + 1 };
                    if !begun || fruitless >= retries || !self.can_go_on() {
                        return Err(failure);
                    }
                    let pause = FIRST_PAUSE.saturating_mul(1 << fruitless.min(10)).min(LONGEST_PAUSE);
                    self.progress.remark(&format!("{failure}; resuming"));
                    Timer::after(pause).await;
                }
            }
        }
    }

    async fn attempt(&mut self) -> Result<(), Stop> {
        let (from, condition) = match &self.version {
            _ if self.position == 0 => (0, None),
            Version::Told { etag: Some(etag), .. } => (self.position, Some(etag.clone())),
            // The range starts one byte early, so that it is not empty if everything is there.
            Version::LeftBehind => (self.position - 1, None),
            Version::Told { etag: None, .. } | Version::Unknown => return Err(Stop::Outdated),
        };
        let range = format!("bytes={from}-");
        let mut request = Request::new(Method::Get, self.target);
        if self.position > 0 {
            request = request.header("range", &range);
        }
        if let Some(etag) = &condition {
            request = request.header("if-range", etag);
        }
        let response = self.servers.read(&request).await.map_err(Stop::Broken)?;
        match response.status() {
            200 => self.receive_whole(response).await,
            206 if self.position > 0 => self.receive_rest(response).await,
            // The part from an earlier run is longer than the object.
            416 => Err(Stop::Outdated),
            _ => Err(Stop::Failed(refusal(response).await)),
        }
    }

    async fn receive_whole(&mut self, response: Response) -> Result<(), Stop> {
        let etag = strong_etag(&response);
        let is_the_same = match &self.version {
            Version::Told { etag: told, .. } => told.is_some() && *told == etag,
            Version::LeftBehind | Version::Unknown => false,
        };
        if self.position > 0 && !is_the_same {
            self.restart().map_err(Stop::Failed)?;
        }
        let mixed = matches!(self.version, Version::Told { mixed: true, .. });
        self.version = Version::Told { etag, mixed };
        self.progress.set_total(response.content_length());
        self.receive(response, self.position).await
    }

    async fn receive_rest(&mut self, response: Response) -> Result<(), Stop> {
        let etag = strong_etag(&response);
        let mixed = match &self.version {
            // Only the checksum can tell whether they belong together.
            Version::LeftBehind if self.sums.can_confirm(etag.as_deref()) => true,
            Version::Told { etag: told, mixed } if told.is_some() && *told == etag => *mixed,
            Version::LeftBehind | Version::Told { .. } | Version::Unknown => return Err(Stop::Outdated),
        };
        let range = header(&response, "content-range").and_then(|range| range.parse().ok());
        let Some(ContentRange::Part { first, size_bytes, .. }) = range else {
            return Err(invalid_response("it sent a part without its position"));
        };
        let Some(skip_bytes) = self.position.checked_sub(first) else {
            return Err(invalid_response("it sent a different part than requested"));
        };
        self.version = Version::Told { etag, mixed };
        self.progress.set_total(size_bytes);
        self.receive(response, skip_bytes).await
    }

    async fn receive(&mut self, mut response: Response, mut skip_bytes: u64) -> Result<(), Stop> {
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            let received = response.read_body(&mut chunk).await;
            let count = received.map_err(|error| Stop::Broken(Failure::Broken(error)))?;
            if count == 0 {
                return Ok(());
            }
            let skipped = usize::try_from(skip_bytes).unwrap_or(usize::MAX).min(count);
            skip_bytes -= skipped as u64;
            self.take(chunk.get(skipped..count).unwrap_or_default()).map_err(Stop::Failed)?;
        }
    }

    fn take(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.sink.write(bytes)?;
        self.sums.update(bytes);
        self.position += bytes.len() as u64;
        self.progress.advance(bytes.len());
        Ok(())
    }

    fn check(&self) -> Result<Downloaded, Stop> {
        let (etag, mixed) = match &self.version {
            Version::Told { etag, mixed } => (etag.as_deref(), *mixed),
            Version::LeftBehind | Version::Unknown => (None, false),
        };
        let downloaded = |verified| Downloaded { size_bytes: self.position, checksum: self.sums.checksum(), verified };
        match self.sums.judge(etag) {
            Verdict::Right => Ok(downloaded(true)),
            Verdict::Unknown | Verdict::Wrong { .. } if mixed => Err(Stop::Outdated),
            Verdict::Unknown => Ok(downloaded(false)),
            Verdict::Wrong { tagged, computed } => {
                let what = "the received bytes do not match the object".to_owned();
                Err(Stop::Failed(Failure::Corrupt { what, expected: tagged, found: computed }))
            }
        }
    }

    /// Whether another attempt can succeed.
    fn can_go_on(&self) -> bool {
        let can_resume = self.position == 0 || !matches!(self.version, Version::Told { etag: None, .. });
        can_resume || self.sink.can_restart()
    }

    fn restart(&mut self) -> Result<(), Failure> {
        self.restarts += 1;
        let is_stuck = self.position > 0 && !self.sink.can_restart();
        if is_stuck || self.restarts > MAX_RESTARTS {
            return Err(Failure::Changed { written_bytes: self.position });
        }
        self.sink.restart()?;
        self.sums = self.sums.emptied();
        self.position = 0;
        self.version = Version::Unknown;
        self.progress.jump_to(0);
        Ok(())
    }
}

/// The entity tag, unless it is weak: a weak one does not identify bytes.
fn strong_etag(response: &Response) -> Option<String> {
    header(response, "etag").filter(|etag| etag.starts_with('"')).map(str::to_owned)
}

fn invalid_response(what: &str) -> Stop {
    Stop::Failed(Failure::InvalidResponse(what.to_owned()))
}

#[cfg(test)]
mod tests;
