//! A copy or a shard that a recode writes.

use bytes::Bytes;
use lode_core::api_server::messages::upkeep::RecodeOutcome;
use lode_core::base::checksum::Checksum;
use lode_core::cluster::inventory::Notes;
use lode_core::data_server::messages::{DataOperation, DataResponse};
use lode_core::http::digest::RequestedDigests;
use lode_core::http::transfer::TransferFailure;
use lode_core::object::{Description, Properties};
use lode_core::redundancy::erasure::{Holder, ShardNote};
use smol::channel::Sender;

use super::super::copy::{SYNC_TIMEOUT, begin_upload};
use super::Recode;
use crate::api::ask::check_stored;
use crate::data::local::{Answer, Body, Chunk, Request};
use crate::http::client::{Upload, UploadState};
use crate::http::deadline::{Deadline, within};
use crate::node::data_client::failure::{broken_off, transfer_failure};

/// How many cells may wait for a disk of this process.
const WAITING_CELLS: usize = 2;

/// If it is dropped before its last cell, the server keeps nothing.
pub(super) struct Target<'a> {
    recode: &'a Recode,
    holder: &'a Holder,
    /// `None` after a refusal.
    way: Option<Way>,
    /// `None` for a copy, whose checksum is known.
    hasher: Option<blake3::Hasher>,
    deadline: Deadline,
}

enum Way {
    Local(Sender<Chunk>, Request),
    Remote(Box<Upload>),
}

impl<'a> Target<'a> {
    /// `description` is that of a source.
    pub(super) async fn open(
        recode: &'a Recode,
        holder: &'a Holder,
        description: Option<&Description>,
    ) -> Result<Self, RecodeOutcome> {
        let way = Way::open(recode, holder, description).await.map_err(|failure| blame(holder, failure))?;
        let hasher = holder.shard.map(|_| blake3::Hasher::new());
        Ok(Self { recode, holder, way: Some(way), hasher, deadline: Deadline::new() })
    }

    pub(super) async fn write(&mut self, cell: &Bytes) -> Result<(), RecodeOutcome> {
        if let Some(hasher) = &mut self.hasher {
            hasher.update(cell);
        }
        let mut way = self.take_way();
        let failure = match self.deadline.within(self.recode.timeout, way.write(cell)).await {
            Ok(Ok(UploadState::Open)) => {
                self.way = Some(way);
                return Ok(());
            }
            Ok(Ok(UploadState::Answered)) => {
                let refusal = way.finish(self.recode, self.holder, self.checksum()).await.err();
                refusal.unwrap_or_else(|| broken_off(&"it answered before the end of the body"))
            }
            Ok(Err(failure)) => failure,
            Err(_elapsed) => TransferFailure::TimedOut,
        };
        Err(blame(self.holder, failure))
    }

    /// Waits until the server has durably stored what was written.
    pub(super) async fn finish(mut self) -> Result<(), RecodeOutcome> {
        let stored = self.take_way().finish(self.recode, self.holder, self.checksum()).await;
        stored.map_err(|failure| blame(self.holder, failure))
    }

    fn take_way(&mut self) -> Way {
        self.way.take().unwrap_or_else(|| unreachable!("a target that has failed is not used again"))
    }

    fn checksum(&self) -> Checksum {
        self.hasher.as_ref().map_or(self.recode.checksum, |hasher| Checksum::new(*hasher.finalize().as_bytes()))
    }
}

impl Way {
    async fn open(recode: &Recode, holder: &Holder, of_source: Option<&Description>) -> Result<Self, TransferFailure> {
        let (name, bytes) = (holder.stored_id(recode.blob.blob).name(), recode.stored_bytes(holder));
        let description = ShardNote::describe(recode.note_of(holder), of_source, &recode.description)
            .ok_or_else(|| broken_off(&"the blob's properties have no room for the shard metadata"))?;
        let (description, label) = (Some(description), Some(recode.blob.label()));
        let Some(disk) = recode.local.find(&holder.server) else {
            let (notes, has_trailer) = (Notes { description, label }, holder.shard.is_some());
            let upload =
                begin_upload(&recode.client, &holder.server, &name, &notes, bytes, has_trailer, recode.timeout).await?;
            return Ok(Self::Remote(Box::new(upload)));
        };
        let ((chunks, body), digests) = (smol::channel::bounded(WAITING_CELLS), RequestedDigests::default());
        let put = DataOperation::Put { name, declared_bytes: Some(bytes), digests, description, label };
        Ok(Self::Local(chunks, disk.start(put, Body::Streamed(body), Some(bytes))))
    }

    async fn write(&mut self, cell: &Bytes) -> Result<UploadState, TransferFailure> {
        match self {
            Self::Local(chunks, _) => {
                Ok(chunks.send(Chunk::Bytes(cell.clone())).await.map_or(UploadState::Answered, |()| UploadState::Open))
            }
            Self::Remote(upload) => upload.write(cell).await.map_err(|error| transfer_failure(&error)),
        }
    }

    async fn finish(self, recode: &Recode, holder: &Holder, checksum: Checksum) -> Result<(), TransferFailure> {
        let mut added = Properties::default();
        if holder.shard.is_some() {
            ShardNote::set_own_checksum(&mut added, checksum).map_err(|error| broken_off(&error))?;
        }
        match self {
            Self::Local(chunks, request) => {
                let end = within(recode.timeout, chunks.send(Chunk::End(checksum, added)));
                let _the_answer_tells_why_not = end.await.map_err(|_| TransferFailure::TimedOut)?;
                match request.answer(recode.timeout.max(SYNC_TIMEOUT)).await? {
                    Answer::Response(DataResponse::Stored { .. }) => Ok(()),
                    Answer::Response(_) | Answer::Blob(..) => unreachable!("a blob is stored or refused"),
                }
            }
            Self::Remote(upload) => {
                let trailer = holder.shard.map(|_| format!("{}: {added}", Notes::PROPERTIES)).unwrap_or_default();
                let response = upload.finish_with(&trailer).await.map_err(|error| transfer_failure(&error))?;
                let name = holder.stored_id(recode.blob.blob).name();
                check_stored(&recode.client, &holder.server, &name, response, checksum).await
            }
        }
    }
}

fn blame(holder: &Holder, failure: TransferFailure) -> RecodeOutcome {
    RecodeOutcome::TargetFailed(holder.clone(), failure)
}
