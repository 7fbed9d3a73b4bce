//! Copies a blob from one data server to another, or only reads it to check that it is intact.
//!
//! The data passes through this process in pieces and is hashed on the way. The copy fails unless the target has stored
//! exactly what the source has announced and sent, whichever server caused the difference.

use std::time::Duration;

use http_types::Method;
use lode_core::address::ServerAddress;
use lode_core::api_server::messages::upkeep::CopyOutcome;
use lode_core::checksum::Checksum;
use lode_core::inventory::{CommittedBlob, Notes};
use lode_core::name::ObjectName;
use lode_core::transfer::TransferFailure;

use super::super::ask::{finish, target_of};
use super::super::failure::{etag_of, failure_of_status, transfer_failure};
use crate::http::client::{HttpClient, Request, Response, Upload, UploadState};
use crate::http::deadline::Deadline;
use crate::pieces::PieceRoom;

/// The minimum time limit for the target to sync what it has received, whatever its length.
pub(super) const SYNC_PATIENCE: Duration = Duration::from_secs(60);

/// A blob that is being read, with the details that its holder has sent.
pub(crate) struct Source {
    response: Response,
    pub(crate) size_bytes: u64,
    pub(crate) checksum: Checksum,
    pub(crate) notes: Notes,
    hasher: blake3::Hasher,
    left_bytes: u64,
    deadline: Deadline,
    patience: Duration,
}

/// Why a blob could not be read completely.
pub(crate) enum SourceFault {
    /// The server has no copy, or a damaged one.
    NoSoundOne,
    /// The server failed.
    Failed(TransferFailure),
}

/// Copies the blob with all its metadata. The catalog's label is sent along, so that it need not be recorded
/// afterwards. Adds the number of bytes read to `read_bytes`.
pub(super) async fn copy_blob(
    client: &HttpClient,
    blob: &CommittedBlob,
    from: &ServerAddress,
    to: &ServerAddress,
    patience: Duration,
    read_bytes: &mut u64,
) -> CopyOutcome {
    let name = blob.blob.name();
    let mut source = match Source::open(client, blob, from, patience).await {
        Ok(source) => source,
        Err(fault) => return fault.into(),
    };
    let (target, headers): (_, Vec<_>) = (target_of(&name), source.notes.to_headers().collect());
    let mut request = Request::new(Method::Put, &target).head_limit(patience.max(SYNC_PATIENCE));
    for (name, value) in &headers {
        request = request.header(name, value);
    }
    let upload = match client.upload(to, &request, Some(source.size_bytes)).await {
        Ok(upload) => upload,
        Err(error) => return CopyOutcome::TargetFailed(transfer_failure(&error)),
    };
    let passed_on = pass_on(&mut source, upload).await;
    *read_bytes = source.read_bytes();
    match passed_on {
        Ok(response) => outcome_of(response, source.checksum).await,
        Err(outcome) => outcome,
    }
}

/// Checks whether the data server has an intact copy. This reads the whole copy and discards it, which also proves that
/// it can be read from here. Adds the number of bytes read to `read_bytes`.
///
/// # Errors
/// If the server fails, so that the state of its copy is unknown.
pub(super) async fn verify_blob(
    client: &HttpClient,
    blob: &CommittedBlob,
    server: &ServerAddress,
    patience: Duration,
    read_bytes: &mut u64,
) -> Result<bool, TransferFailure> {
    let read = async {
        let mut source = open(client, &blob.blob.name(), server, patience).await?;
        let room = PieceRoom::of_body(Some(source.size_bytes));
        let mut piece = room.buffer();
        while let Some(count) = source.next(&mut piece).await? {
            *read_bytes += count as u64;
        }
        Ok(())
    };
    match read.await {
        Ok(()) => Ok(true),
        Err(SourceFault::NoSoundOne) => Ok(false),
        Err(SourceFault::Failed(failure)) => Err(failure),
    }
}

async fn open(
    client: &HttpClient,
    name: &ObjectName,
    from: &ServerAddress,
    patience: Duration,
) -> Result<Source, SourceFault> {
    let target = target_of(name);
    let request = Request::new(Method::Get, &target).head_limit(patience);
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
        (Some(size_bytes), Some(checksum)) => {
            let (hasher, left_bytes, deadline) = (blake3::Hasher::new(), size_bytes, Deadline::new());
            Ok(Source { response, size_bytes, checksum, notes, hasher, left_bytes, deadline, patience })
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
        patience: Duration,
    ) -> Result<Self, SourceFault> {
        let mut source = open(client, &blob.blob.name(), from, patience).await?;
        // A blob from before descriptions existed has no label, and neither does its copy.
        source.notes.label = source.notes.description.as_ref().map(|_| blob.label());
        Ok(source)
    }

    pub(crate) const fn read_bytes(&self) -> u64 {
        self.size_bytes.saturating_sub(self.left_bytes)
    }

    /// Reads the next piece and returns its length, or `None` at the end. The last piece is returned only if the whole
    /// blob matches its checksum.
    pub(crate) async fn next(&mut self, piece: &mut [u8]) -> Result<Option<usize>, SourceFault> {
        if self.left_bytes == 0 {
            return Ok(None);
        }
        let count = match self.deadline.within(self.patience, self.response.read_body(piece)).await {
            Ok(Ok(0)) => return Err(SourceFault::Failed(broken_off(&"its body is shorter than announced"))),
            Ok(Ok(count)) => count,
            // If a server starts to send and then breaks off, it has hit a bad disk block or is gone, so other servers
            // are asked instead.
            Ok(Err(error)) => return Err(SourceFault::Failed(transfer_failure(&error))),
            Err(_elapsed) => return Err(SourceFault::Failed(TransferFailure::TimedOut)),
        };
        self.hasher.update(piece.get(..count).unwrap_or_default());
        self.left_bytes = self.left_bytes.saturating_sub(count as u64);
        if self.left_bytes == 0 && Checksum::new(*self.hasher.finalize().as_bytes()) != self.checksum {
            return Err(SourceFault::NoSoundOne);
        }
        Ok(Some(count))
    }
}

/// Passes the body on to the target.
async fn pass_on(source: &mut Source, mut upload: Upload) -> Result<Response, CopyOutcome> {
    let target_failed = |error| CopyOutcome::TargetFailed(transfer_failure(&error));
    let room = PieceRoom::of_body(Some(source.size_bytes));
    let mut piece = room.buffer();
    let mut deadline = Deadline::new();
    while let Some(count) = source.next(&mut piece).await? {
        match deadline.within(source.patience, upload.write(piece.get(..count).unwrap_or_default())).await {
            Ok(Ok(UploadState::Open)) => {}
            Ok(Ok(UploadState::Answered)) => break,
            Ok(Err(error)) => return Err(target_failed(error)),
            Err(_elapsed) => return Err(CopyOutcome::TargetFailed(TransferFailure::TimedOut)),
        }
    }
    upload.finish().await.map_err(target_failed)
}

/// Checks the target's response.
async fn outcome_of(response: Response, checksum: Checksum) -> CopyOutcome {
    let (status, etag) = (response.status(), etag_of(&response));
    finish(response).await;
    if status != 200 {
        return CopyOutcome::TargetFailed(failure_of_status(status));
    }
    if etag.is_some_and(|etag| etag.checksum() == checksum) {
        CopyOutcome::Copied
    } else {
        CopyOutcome::TargetFailed(broken_off(&"it has stored other bytes than were sent"))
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

fn broken_off(reason: &impl ToString) -> TransferFailure {
    TransferFailure::BrokenOff { reason: reason.to_string() }
}
