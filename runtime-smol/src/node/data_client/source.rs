//! Reads a whole blob from a data server, and checks it against the checksum that the server has announced.

use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::name::ObjectName;
use lode_core::cluster::inventory::{CommittedBlob, Notes};
use lode_core::http::transfer::{CopyOutcome, TransferFailure};

use super::failure::{broken_off, etag_of, failure_of_status, transfer_failure};
use super::shard::has_changed;
use super::{finish, target_of};
use crate::http::client::{HttpClient, Request, Response};
use crate::http::deadline::Deadline;

/// A blob that is being read, with the details that its holder has sent.
pub(crate) struct Source {
    response: Response,
    pub(crate) size_bytes: u64,
    pub(crate) checksum: Checksum,
    pub(crate) notes: Notes,
    hasher: blake3::Hasher,
    left_bytes: u64,
    deadline: Deadline,
    pub(crate) timeout: Duration,
}

/// Why a blob could not be read completely.
pub(crate) enum SourceFault {
    /// The server has no copy, or a damaged one.
    NoSoundOne,
    /// The server failed.
    Failed(TransferFailure),
}

async fn open(
    client: &HttpClient,
    name: &ObjectName,
    from: &ServerAddress,
    timeout: Duration,
) -> Result<Source, SourceFault> {
    let target = target_of(name);
    let request = Request::new(Method::Get, &target).head_limit(timeout);
    let response = client.send(from, &request).await.map_err(|error| SourceFault::Failed(transfer_failure(&error)))?;
    match response.status() {
        200 => {}
        404 => {
            finish(response).await;
            return Err(SourceFault::NoSoundOne);
        }
        status => {
            let is_rotten = says_corrupt(response).await;
            return Err(if is_rotten {
                SourceFault::NoSoundOne
            } else {
                SourceFault::Failed(failure_of_status(status))
            });
        }
    }
    let notes = Notes::from_headers(name, response.headers().iter())
        .map_err(|error| SourceFault::Failed(broken_off(&error)))?;
    match (response.content_length(), etag_of(&response).map(|etag| etag.checksum())) {
        (_, Some(checksum)) if has_changed(notes.description.as_ref(), checksum) => Err(SourceFault::NoSoundOne),
        (Some(size_bytes), Some(checksum)) => {
            let (hasher, left_bytes, deadline) = (blake3::Hasher::new(), size_bytes, Deadline::new());
            Ok(Source { response, size_bytes, checksum, notes, hasher, left_bytes, deadline, timeout })
        }
        _ => Err(SourceFault::Failed(broken_off(&"it did not announce the length and checksum of its copy"))),
    }
}

impl Source {
    /// Begins to read a blob. Its notes are those for a new copy.
    pub(crate) async fn open(
        client: &HttpClient,
        blob: &CommittedBlob,
        from: &ServerAddress,
        timeout: Duration,
    ) -> Result<Self, SourceFault> {
        let mut source = open(client, &blob.blob.name(), from, timeout).await?;
        // A blob from before descriptions existed has no label, and neither does its copy.
        source.notes.label = source.notes.description.as_ref().map(|_| blob.label());
        Ok(source)
    }

    pub(crate) const fn read_bytes(&self) -> u64 {
        self.size_bytes.saturating_sub(self.left_bytes)
    }

    /// Reads the next chunk and returns its length, or `None` at the end. The last chunk is returned only if the whole
    /// blob matches its checksum.
    pub(crate) async fn next(&mut self, chunk: &mut [u8]) -> Result<Option<usize>, SourceFault> {
        if self.left_bytes == 0 {
            return Ok(None);
        }
        let count = match self.deadline.within(self.timeout, self.response.read_body(chunk)).await {
            Ok(Ok(0)) => return Err(SourceFault::Failed(broken_off(&"its body is shorter than announced"))),
            Ok(Ok(count)) => count,
            // If a server starts to send and then breaks off, it has hit a bad disk block or is gone, so other servers
            // are asked instead.
            Ok(Err(error)) => return Err(SourceFault::Failed(transfer_failure(&error))),
            Err(_elapsed) => return Err(SourceFault::Failed(TransferFailure::TimedOut)),
        };
        self.hasher.update(chunk.get(..count).unwrap_or_default());
        self.left_bytes = self.left_bytes.saturating_sub(count as u64);
        if self.left_bytes == 0 && Checksum::new(*self.hasher.finalize().as_bytes()) != self.checksum {
            return Err(SourceFault::NoSoundOne);
        }
        Ok(Some(count))
    }
}

/// Whether a refusal says that the copy is damaged.
async fn says_corrupt(response: Response) -> bool {
    let body = response.read_whole(64 * 1024).await.unwrap_or_default();
    let error = serde_json::from_slice::<serde_json::Value>(&body).unwrap_or_default();
    error.pointer("/error/code").and_then(serde_json::Value::as_str) == Some("corrupt")
}

impl From<SourceFault> for CopyOutcome {
    fn from(fault: SourceFault) -> Self {
        match fault {
            SourceFault::NoSoundOne => Self::SourceMissing,
            SourceFault::Failed(failure) => Self::SourceFailed(failure),
        }
    }
}
