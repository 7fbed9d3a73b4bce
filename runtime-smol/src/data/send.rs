//! Sends a blob or a part of it. Each block is verified first.

use lode_core::data_server::messages::{DiskFailure, SendFailure};
use lode_core::data_server::receiving::refusal_of;
use lode_core::http::select::{Content, ObjectHead};

use crate::disk::{BlobReader, BlobStream, StoreError};
use crate::http::server::{Exchange, ResponseHead};
use crate::node::reply::Reply;
use crate::node::{reply, request};

/// Sends the head of the response, and the bytes of the blob that it announces.
///
/// # Errors
/// If not everything was sent. If the response had already started, the connection is aborted.
pub(super) async fn send(
    exchange: Exchange,
    blob: BlobReader,
    head: &ObjectHead,
    head_only: bool,
) -> Result<(), SendFailure> {
    let answer = match head.content {
        Content::Whole { .. } => blob.whole_answer(|| answer_head(&blob, head)).clone(),
        Content::Part { .. } | Content::NotModified | Content::PreconditionFailed | Content::Unsatisfiable { .. } => {
            answer_head(&blob, head)
        }
    };
    let Some((first, length_bytes)) = head.content.body().filter(|_| !head_only) else {
        return request::respond_without_object(exchange, answer, &head.content).await.map_err(|_| SendFailure::Client);
    };
    let mut chunks = blob.stream(first..first + length_bytes);
    // Read the first chunk before the head is sent. If it is damaged, we can still send a proper error message.
    let mut chunk = match next_chunk(&mut chunks).await {
        Ok(chunk) => chunk,
        Err(failure) => {
            request::respond(exchange, Reply::refusal(&refusal_of(&failure))).await;
            return Err(SendFailure::Disk(failure));
        }
    };
    let started = exchange.start(answer, Some(length_bytes));
    let mut writer = started.map_err(|_| SendFailure::Client)?;
    while let Some(bytes) = chunk {
        writer.write_all(bytes).await.map_err(|_| SendFailure::Client)?;
        chunk = next_chunk(&mut chunks).await.map_err(SendFailure::Disk)?;
    }
    writer.finish().await.map_err(|_| SendFailure::Client)
}

fn answer_head(blob: &BlobReader, head: &ObjectHead) -> ResponseHead {
    let answer = reply::object_head(head, reply::OBJECT_TYPE);
    blob.notes().to_headers().fold(answer, |answer, (name, value)| answer.header(name, &value))
}

async fn next_chunk(chunks: &mut BlobStream) -> Result<Option<&[u8]>, DiskFailure> {
    chunks.next().await.map_err(|error| disk_failure(&error))
}

/// Also logs the error. A broken disk is logged elsewhere, once, and not for each blob.
pub(super) fn disk_failure(error: &StoreError) -> DiskFailure {
    if !matches!(error, StoreError::Unreadable { .. }) {
        tracing::error!(%error, "a blob could not be sent");
    }
    DiskFailure::from(error)
}
