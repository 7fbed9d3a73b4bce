//! A copy or a shard that is read for a recode.

use bytes::Bytes;
use lode_core::api_server::messages::upkeep::RecodeOutcome;
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::object::Description;
use lode_core::redundancy::erasure::Holder;

use super::Recode;
use crate::base::chunks::Buffer;
use crate::data::local::LocalBody;
use crate::node::data_client::failure::broken_off;
use crate::node::data_client::shard::checked_note;
use crate::node::data_client::source::{Source as RemoteBody, SourceFault};

pub(super) struct Source<'a> {
    recode: &'a Recode,
    holder: &'a Holder,
    body: Body,
}

enum Body {
    Local(LocalBody),
    Remote(Box<RemoteBody>),
}

impl<'a> Source<'a> {
    /// Begins to read, if the holder has what it should have.
    pub(super) async fn open(recode: &'a Recode, holder: &'a Holder) -> Result<Self, RecodeOutcome> {
        Self::open_checked(recode, holder).await.map_err(|fault| blame(holder, fault))
    }

    async fn open_checked(recode: &'a Recode, holder: &'a Holder) -> Result<Self, SourceFault> {
        let stored = CommittedBlob { blob: holder.stored_id(recode.blob.blob), ..recode.blob };
        let (size_bytes, checksum, body) = if let Some(disk) = recode.local.find(&holder.server) {
            let read = disk.read(stored.blob.name(), recode.timeout).await.map_err(SourceFault::Failed)?;
            let (head, body) = read.ok_or(SourceFault::NoSoundOne)?;
            (head.content.size_bytes(), head.etag.map(|etag| etag.checksum()), Body::Local(body))
        } else {
            let body = RemoteBody::open(&recode.client, &stored, &holder.server, recode.timeout).await?;
            (Some(body.size_bytes), Some(body.checksum), Body::Remote(Box::new(body)))
        };
        let source = Self { recode, holder, body };
        let is_of_blob = match recode.note_of(holder) {
            Some(note) => checked_note(source.description(), checksum) == Some(note),
            None => checksum == Some(recode.checksum),
        };
        (is_of_blob && size_bytes == Some(recode.stored_bytes(holder))).then_some(source).ok_or(SourceFault::NoSoundOne)
    }

    pub(super) fn description(&self) -> Option<&Description> {
        match &self.body {
            Body::Local(body) => body.notes().description.as_ref(),
            Body::Remote(body) => body.notes.description.as_ref(),
        }
    }

    /// Reads exactly this many bytes.
    pub(super) async fn read(&mut self, bytes: usize) -> Result<Bytes, RecodeOutcome> {
        self.read_cell(bytes).await.map_err(|fault| blame(self.holder, fault))
    }

    async fn read_cell(&mut self, bytes: usize) -> Result<Bytes, SourceFault> {
        let cut_short = || SourceFault::Failed(broken_off(&"its body is shorter than announced"));
        let (mut cell, mut filled) = (Buffer::new(bytes), 0);
        while filled < bytes {
            let into = &mut cell[filled..];
            filled += match &mut self.body {
                Body::Remote(body) => body.next(into).await?.ok_or_else(cut_short)?,
                Body::Local(body) => {
                    let chunk = body.next(into.len(), self.recode.timeout).await.map_err(SourceFault::Failed)?;
                    match chunk.len() {
                        0 if body.is_damaged() => return Err(SourceFault::NoSoundOne),
                        0 => return Err(cut_short()),
                        count if count == bytes => return Ok(chunk),
                        count => into[..count].copy_from_slice(&chunk),
                    }
                    chunk.len()
                }
            };
        }
        Ok(cell.freeze(bytes))
    }
}

fn blame(holder: &Holder, fault: SourceFault) -> RecodeOutcome {
    match fault {
        SourceFault::NoSoundOne => RecodeOutcome::SourceMissing(holder.clone()),
        SourceFault::Failed(failure) => RecodeOutcome::SourceFailed(holder.clone(), failure),
    }
}
