//! Reads or stores one blob of a batch, as a request of its own to the machine.

use std::sync::atomic::{AtomicU64, Ordering};

use lode_core::base::checksum::Checksum;
use lode_core::cluster::inventory::bundle::{Bundled, MAX_BLOB_BYTES, TOO_LARGE};
use lode_core::cluster::inventory::{CommittedBlob, Notes};
use lode_core::data_server::messages::{DataOperation, DataResponse, ReceiveFailure, SendFailure};
use lode_core::data_server::receiving::refusal_of;
use lode_core::http::digest::RequestedDigests;
use lode_core::http::refusal::Refusal;
use lode_core::http::select::{ObjectHead, Selection};
use lode_core::http::transfer::{CopyOutcome, TransferFailure};
use lode_core::object::BlobId;

use crate::base::chunks::ChunkRoom;
use crate::base::workers::{Lane, lane, let_others_go_first};
use crate::data::node::Node;
use crate::data::receive::{client, disk};
use crate::data::send::disk_failure;
use crate::data::serve::{Caller, serve};
use crate::disk::{BlobReader, BlobWriter, Written};
use crate::node::data_client::source::Source;
use crate::node::engine::Engine;

/// Where the bytes of a new copy come from.
pub(super) enum Content<'a> {
    /// With the checksum that they must have.
    Bytes(&'a [u8], Checksum),
    /// With the count of the bytes that were read.
    Remote(&'a mut Source, &'a AtomicU64),
}

/// A request, and what has come of it.
#[derive(Default)]
struct Call<'a> {
    to_store: Option<Content<'a>>,
    read: Option<(Checksum, Notes, Vec<u8>)>,
    refusal: Option<Refusal>,
    fault_of_source: Option<CopyOutcome>,
}

impl Call<'_> {
    async fn make(mut self, engine: &Engine<Node>, operation: DataOperation) -> Self {
        serve(engine, &mut self, operation.into()).await;
        self
    }

    fn source_fails(&mut self, outcome: CopyOutcome) -> ReceiveFailure {
        self.fault_of_source = Some(outcome);
        client("the source of the copy has failed")
    }
}

/// Appends a small blob to a bundle.
pub(super) async fn read(engine: &Engine<Node>, blob: &CommittedBlob, bundle: &mut Vec<u8>) -> Result<(), CopyOutcome> {
    let get = DataOperation::Get { name: blob.blob.name(), selection: Selection::default() };
    let call = Call::default().make(engine, get).await;
    let (checksum, mut notes, content) = match call.refusal {
        Some(Refusal::NotFound | Refusal::Corrupt { .. }) => return Err(CopyOutcome::SourceMissing),
        Some(refusal) => return Err(CopyOutcome::SourceFailed(TransferFailure::Refused { status: refusal.status() })),
        None => call.read.ok_or(TOO_LARGE)?,
    };
    notes.label = notes.description.is_some().then(|| blob.label());
    Bundled { blob: blob.blob, checksum, notes, content: &content }.append_to(bundle);
    Ok(())
}

/// Stores a copy durably, if it has the bytes that its source has announced.
pub(super) async fn store(engine: &Engine<Node>, blob: BlobId, notes: Notes, content: Content<'_>) -> CopyOutcome {
    let declared_bytes = Some(match &content {
        Content::Bytes(bytes, _) => bytes.len() as u64,
        Content::Remote(source, _) => source.size_bytes,
    });
    let (Notes { description, label }, digests) = (notes, RequestedDigests::default());
    let put = DataOperation::Put { name: blob.name(), declared_bytes, digests, description, label };
    let call = Call { to_store: Some(content), ..Call::default() }.make(engine, put).await;
    call.fault_of_source.unwrap_or(match call.refusal {
        None => CopyOutcome::Copied,
        Some(Refusal::NoSpace) => CopyOutcome::TargetFailed(TransferFailure::Full),
        Some(refusal) => CopyOutcome::TargetFailed(TransferFailure::Refused { status: refusal.status() }),
    })
}

impl Caller for &mut Call<'_> {
    async fn write_body(
        &mut self,
        mut writer: Box<BlobWriter>,
        size_bytes: Option<u64>,
    ) -> Result<Written, ReceiveFailure> {
        let checksum = match self.to_store.take() {
            Some(Content::Bytes(bytes, checksum)) => writer.write(bytes).await.map(|()| checksum).map_err(disk)?,
            Some(Content::Remote(source, read_bytes)) => {
                if source.size_bytes > MAX_BLOB_BYTES {
                    lane::go_to(Lane::Large).await;
                }
                let room = ChunkRoom::of_body(size_bytes);
                let mut chunk = room.buffer();
                while let Some(count) =
                    source.next(&mut chunk).await.map_err(|fault| self.source_fails(fault.into()))?
                {
                    writer.write(&chunk[..count]).await.map_err(disk)?;
                    read_bytes.store(source.read_bytes(), Ordering::Relaxed);
                    let_others_go_first().await;
                }
                source.checksum
            }
            None => unreachable!("only a PUT has a body"),
        };
        let written = writer.finish();
        if written.checksum() == checksum { Ok(written) } else { Err(self.source_fails(CopyOutcome::SourceMissing)) }
    }

    async fn send_blob(self, blob: BlobReader, _: ObjectHead, _: bool) -> Result<(), SendFailure> {
        let (size_bytes, checksum, notes) = (blob.info().size_bytes, blob.info().checksum, blob.notes().clone());
        if size_bytes > MAX_BLOB_BYTES {
            return Err(SendFailure::Client);
        }
        let (mut chunks, mut content) = (blob.stream(0..size_bytes), Vec::new());
        loop {
            match chunks.next().await.map_err(|error| disk_failure(&error)) {
                Ok(Some(chunk)) => content.extend_from_slice(chunk),
                Ok(None) => break,
                Err(failure) => {
                    self.refusal = Some(refusal_of(&failure));
                    return Err(SendFailure::Disk(failure));
                }
            }
        }
        self.read = Some((checksum, notes, content));
        Ok(())
    }

    async fn send_response(self, response: DataResponse) {
        if let DataResponse::Refused(refusal) = response {
            self.refusal = Some(refusal);
        }
    }
}
