//! Copies a blob from one data server to another, or only reads it to check that it is intact.
//!
//! The data passes through this process in chunks and is hashed on the way. The copy fails unless the target has stored
//! exactly what the source has announced and sent, whichever server caused the difference.

use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::base::name::ObjectName;
use lode_core::cluster::inventory::{CommittedBlob, Notes};
use lode_core::http::transfer::{CopyOutcome, TransferFailure};

use super::super::ask::check_stored;
use crate::base::chunks::ChunkRoom;
use crate::http::client::{HttpClient, Request, Response, Upload, UploadState};
use crate::http::deadline::Deadline;
use crate::node::data_client::failure::transfer_failure;
use crate::node::data_client::source::{Source, SourceFault};
use crate::node::data_client::target_of;

/// The minimum time limit for the target to sync what it has received, whatever its length.
pub(super) const SYNC_TIMEOUT: Duration = Duration::from_secs(60);

/// Copies the blob with all its metadata. The catalog's label is sent along, so that it need not be recorded
/// afterwards. Adds the number of bytes read to `read_bytes`.
pub(super) async fn copy_blob(
    client: &HttpClient,
    blob: &CommittedBlob,
    from: &ServerAddress,
    to: &ServerAddress,
    timeout: Duration,
    read_bytes: &mut u64,
) -> CopyOutcome {
    let name = blob.blob.name();
    let mut source = match Source::open(client, blob, from, timeout).await {
        Ok(source) => source,
        Err(fault) => return fault.into(),
    };
    let upload = match begin_upload(client, to, &name, &source.notes, source.size_bytes, false, timeout).await {
        Ok(upload) => upload,
        Err(failure) => return CopyOutcome::TargetFailed(failure),
    };
    let passed_on = pass_on(&mut source, upload).await;
    *read_bytes = source.read_bytes();
    match passed_on {
        Ok(response) => check_stored(client, to, &name, response, source.checksum)
            .await
            .err()
            .map_or(CopyOutcome::Copied, CopyOutcome::TargetFailed),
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
    timeout: Duration,
    read_bytes: &mut u64,
) -> Result<bool, TransferFailure> {
    let read = async {
        let mut source = Source::open(client, blob, server, timeout).await?;
        let room = ChunkRoom::of_body(Some(source.size_bytes));
        let mut chunk = room.buffer();
        while let Some(count) = source.next(&mut chunk).await? {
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

/// Passes the body on to the target.
async fn pass_on(source: &mut Source, mut upload: Upload) -> Result<Response, CopyOutcome> {
    let target_failed = |error| CopyOutcome::TargetFailed(transfer_failure(&error));
    let room = ChunkRoom::of_body(Some(source.size_bytes));
    let mut chunk = room.buffer();
    let mut deadline = Deadline::new();
    while let Some(count) = source.next(&mut chunk).await? {
        match deadline.within(source.timeout, upload.write(chunk.get(..count).unwrap_or_default())).await {
            Ok(Ok(UploadState::Open)) => {}
            Ok(Ok(UploadState::Answered)) => break,
            Ok(Err(error)) => return Err(target_failed(error)),
            Err(_elapsed) => return Err(CopyOutcome::TargetFailed(TransferFailure::TimedOut)),
        }
    }
    upload.finish().await.map_err(target_failed)
}

/// Begins to store a blob with these notes.
pub(super) async fn begin_upload(
    client: &HttpClient,
    to: &ServerAddress,
    name: &ObjectName,
    notes: &Notes,
    size_bytes: u64,
    has_trailer: bool,
    timeout: Duration,
) -> Result<Upload, TransferFailure> {
    let length = has_trailer.then(|| (Notes::LENGTH, size_bytes.to_string()));
    let (target, headers): (_, Vec<_>) = (target_of(name), notes.to_headers().chain(length).collect());
    let mut request = Request::new(Method::Put, &target).head_limit(timeout.max(SYNC_TIMEOUT));
    for (name, value) in &headers {
        request = request.header(name, value);
    }
    client.upload(to, &request, (!has_trailer).then_some(size_bytes)).await.map_err(|error| transfer_failure(&error))
}
