//! Downloads an object for `lode get`, resumes after broken connections, and verifies the result.
//!
//! The object may be overwritten between two attempts, and bytes of different versions must never be joined. Within one run of the
//! command, each request therefore names the ETag that it wants. A partial file from an earlier run has no known ETag. Only the
//! checksum at the end shows whether it belonged to the same version; if not, the download starts over.

use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use lode_core::base::checksum::Checksum;
use lode_core::http::content_range::ContentRange;
use lode_smol::http::client::{Request, Response};

use super::api_servers::ApiServers;
use super::cluster::{header, refusal};
use super::sink::Sink;
use super::sums::{Sums, Verification};
use crate::startup::failure::Failure;
use crate::startup::progress::Progress;

/// How many bytes are received and written at a time.
const CHUNK_BYTES: usize = 256 * 1024;

/// The pause before a broken transfer is resumed. It doubles after each attempt that receives nothing.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// How often a download may start over because the object was overwritten.
const MAX_RESTARTS: u32 = 10;

#[derive(Debug)]
pub(super) struct Downloaded {
    pub(super) size_bytes: u64,
    pub(super) checksum: Checksum,
    /// Whether the server has returned the same checksum.
    pub(super) verified: bool,
}

/// A download in progress.
pub(super) struct Download<'a> {
    servers: &'a ApiServers,
    target: &'a str,
    /// Where the bytes go: a partial file, which can start over, or a stream such as standard output, which cannot.
    sink: &'a mut Sink,
    progress: &'a Progress,
    /// The running checksums of the bytes in the sink. They are compared with the ETag in the end.
    sums: Sums,
    /// The number of bytes in the sink and in the sums.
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
    FromEarlierRun,
    /// The server has begun to send the object in this run.
    Receiving {
        /// The ETag, if the server has sent a strong one.
        etag: Option<String>,
        /// Whether the first bytes are from an earlier run, and so may belong to another version.
        has_old_bytes: bool,
    },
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

/// The header values that ask for the rest of the object.
struct Resume {
    range: String,
    etag: Option<String>,
}

impl<'a> Download<'a> {
    /// Prepares to continue after the bytes that are already in the sink. `sums` must be empty, and suit the object's ETag.
    ///
    /// # Errors
    /// If the bytes in the sink cannot be read.
    pub(super) fn new(
        servers: &'a ApiServers,
        target: &'a str,
        sink: &'a mut Sink,
        progress: &'a Progress,
        mut sums: Sums,
    ) -> Result<Self, Failure> {
        let position = sink.hash_existing_bytes(&mut sums)?;
        let version = if position == 0 { Version::Unknown } else { Version::FromEarlierRun };
        progress.jump_to(position);
        Ok(Self { servers, target, sink, progress, sums, position, version, restarts: 0 })
    }

    /// Reads the whole object. A broken transfer is resumed, until `retries` attempts in a row receive nothing. A
    /// transfer that does not even begin is not tried again.
    ///
    /// # Errors
    /// The failure of the last attempt.
    pub(super) async fn run(mut self, retries: u32) -> Result<Downloaded, Failure> {
        let mut has_begun = false;
        let mut attempts_without_progress = 0;
        loop {
            let position_before = self.position;
            let outcome = self.attempt().await;
            has_begun |= matches!(self.version, Version::Receiving { .. });
            match outcome.and_then(|()| self.verify()) {
                Ok(downloaded) => return Ok(downloaded),
                Err(Stop::Failed(failure)) => return Err(failure),
                Err(Stop::Outdated) => self.restart()?,
                Err(Stop::Broken(failure)) => {
                    attempts_without_progress =
                        if self.position > position_before { 0 } else { attempts_without_progress + 1 };
                    if !has_begun || attempts_without_progress >= retries || !self.can_retry() {
                        return Err(failure);
                    }
                    let pause = FIRST_PAUSE.saturating_mul(1 << attempts_without_progress.min(10)).min(LONGEST_PAUSE);
                    self.progress.remark(&format!("{failure}; resuming"));
                    Timer::after(pause).await;
                }
            }
        }
    }

    async fn attempt(&mut self) -> Result<(), Stop> {
        let resume = self.resume_point()?;
        let mut request = Request::new(Method::Get, self.target);
        if let Some(Resume { range, etag }) = &resume {
            request = request.header("range", range);
            // If the object has changed, `If-Range` makes the server send all of it instead of the range.
            if let Some(etag) = etag {
                request = request.header("if-range", etag);
            }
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

    /// Returns `None` if the sink is empty.
    fn resume_point(&self) -> Result<Option<Resume>, Stop> {
        if self.position == 0 {
            return Ok(None);
        }
        let resume = match &self.version {
            Version::Receiving { etag: Some(etag), .. } => {
                Resume { range: format!("bytes={}-", self.position), etag: Some(etag.clone()) }
            }
            // The range starts one byte early, so that it is not empty if the earlier run has received everything.
            Version::FromEarlierRun => Resume { range: format!("bytes={}-", self.position - 1), etag: None },
            // Without an ETag, nothing would show that the rest belongs to the same version.
            Version::Receiving { etag: None, .. } | Version::Unknown => return Err(Stop::Outdated),
        };
        Ok(Some(resume))
    }

    /// Handles a response with the whole object. If it is the version in the sink, the bytes that are already there are skipped.
    async fn receive_whole(&mut self, response: Response) -> Result<(), Stop> {
        let etag = strong_etag(&response);
        let is_same_version = match &self.version {
            Version::Receiving { etag: known, .. } => known.is_some() && *known == etag,
            Version::FromEarlierRun | Version::Unknown => false,
        };
        if self.position > 0 && !is_same_version {
            self.restart().map_err(Stop::Failed)?;
        }
        let has_old_bytes = matches!(self.version, Version::Receiving { has_old_bytes: true, .. });
        self.version = Version::Receiving { etag, has_old_bytes };
        self.progress.set_total(response.content_length());
        self.receive(response, self.position).await
    }

    /// Handles a response with the requested range.
    async fn receive_rest(&mut self, response: Response) -> Result<(), Stop> {
        let etag = strong_etag(&response);
        let has_old_bytes = match &self.version {
            // Only the checksum can tell whether the old and the new bytes belong together.
            Version::FromEarlierRun if self.sums.can_confirm(etag.as_deref()) => true,
            Version::Receiving { etag: known, has_old_bytes } if known.is_some() && *known == etag => *has_old_bytes,
            Version::FromEarlierRun | Version::Receiving { .. } | Version::Unknown => return Err(Stop::Outdated),
        };
        let range = header(&response, "content-range").and_then(|range| range.parse().ok());
        let Some(ContentRange::Part { first, size_bytes, .. }) = range else {
            return Err(invalid_response("it sent a part without its position"));
        };
        let Some(skip_bytes) = self.position.checked_sub(first) else {
            return Err(invalid_response("it sent a different part than requested"));
        };
        self.version = Version::Receiving { etag, has_old_bytes };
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
            self.append(chunk.get(skipped..count).unwrap_or_default()).map_err(Stop::Failed)?;
        }
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.sink.write(bytes)?;
        self.sums.update(bytes);
        self.position += bytes.len() as u64;
        self.progress.advance(bytes.len());
        Ok(())
    }

    fn verify(&self) -> Result<Downloaded, Stop> {
        let (etag, has_old_bytes) = match &self.version {
            Version::Receiving { etag, has_old_bytes } => (etag.as_deref(), *has_old_bytes),
            Version::FromEarlierRun | Version::Unknown => (None, false),
        };
        let downloaded = |verified| Downloaded { size_bytes: self.position, checksum: self.sums.checksum(), verified };
        match self.sums.verify(etag) {
            Verification::Match => Ok(downloaded(true)),
            // The bytes from the earlier run are not confirmed, so they may belong to another version.
            Verification::Unknown | Verification::Mismatch { .. } if has_old_bytes => Err(Stop::Outdated),
            Verification::Unknown => Ok(downloaded(false)),
            Verification::Mismatch { tagged, computed } => {
                let what = "the received bytes do not match the object".to_owned();
                Err(Stop::Failed(Failure::Corrupt { what, expected: tagged, found: computed }))
            }
        }
    }

    /// Whether another attempt can succeed.
    fn can_retry(&self) -> bool {
        let can_resume = self.position == 0 || !matches!(self.version, Version::Receiving { etag: None, .. });
        can_resume || self.sink.can_restart()
    }

    /// Discards the received bytes. This fails if they have already been written to a stream.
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

/// Returns the ETag, unless it is weak. A weak ETag does not promise identical bytes.
fn strong_etag(response: &Response) -> Option<String> {
    header(response, "etag").filter(|etag| etag.starts_with('"')).map(str::to_owned)
}

fn invalid_response(what: &str) -> Stop {
    Stop::Failed(Failure::InvalidResponse(what.to_owned()))
}

#[cfg(test)]
mod tests;
