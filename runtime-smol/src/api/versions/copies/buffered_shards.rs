//! Sends a buffered body as shards. They are made once, and count against the memory for buffered bodies.

use std::sync::Arc;

use bytes::Bytes;
use lode_core::api_server::messages::ApiInput;
use lode_core::auth::fair_share::Client;
use lode_core::http::transfer::UploadOutcome;
use lode_core::redundancy::erasure::{Code, Layout};

use super::super::copy::{NewBlob, Sent};
use super::super::striping::shards_of;
use super::super::traffic::Traffic;
use super::coded::noted;
use super::{CopiesBody, CopiesWanted, extended};
use crate::api::buffered::Reserved;
use crate::api::node::Node;
use crate::node::engine::Engine;

/// The shards of a buffered body. Each upload keeps them, because it may outlive its request.
pub(super) struct BufferedShards {
    code: Code,
    shards: Vec<Bytes>,
    /// For the body, and for what lies outside it.
    _reserved: (Arc<Reserved>, Reserved),
}

impl CopiesBody {
    pub(super) async fn send_buffered_shards(
        &mut self,
        client: Option<Client>,
        engine: &Engine<Node>,
        code: Code,
        wanted: CopiesWanted,
    ) {
        let made = match self.shards.take().filter(|made| made.code == code) {
            Some(made) => made,
            None => {
                // This comes first: once the body is buffered, a delay counts against the data servers.
                let bytes = bytes_beside_body(Layout::new(code, self.buffered_bytes() as u64));
                let Some(reserved) = engine.own.held.reserve(client, bytes).await else {
                    return wanted.lack_memory(engine);
                };
                let body = self.keep_whole(engine, wanted.request);
                let shards = shards_of(code, body.bytes.slice(..));
                Arc::new(BufferedShards { code, shards, _reserved: (Arc::clone(&body.reserved), reserved) })
            }
        };
        let buffered = self.keep_whole(engine, wanted.request);
        let (whole, timeout) = (buffered.sent, wanted.terms.held_patience);
        for (upload, server, shard) in wanted.targets {
            let shard = shard.unwrap_or_else(|| unreachable!("each target of a coded upload gets a shard"));
            let sent = Sent::digest(&made.shards[shard.index()]);
            let description = extended(wanted.description.clone(), &noted(&buffered.properties, shard, sent, whole));
            let (blob, made) = (NewBlob::new(wanted.blob.of_shard(shard).name(), description), Arc::clone(&made));
            engine.spawn(move |engine| async move {
                let bytes = Arc::new(made.shards[shard.index()].clone());
                let outcome = blob.store(&engine.own, &server, Some(&bytes), sent, timeout).await;
                if matches!(outcome, UploadOutcome::Stored { .. }) {
                    Traffic::for_server(&server).add(bytes.len());
                }
                engine.feed(ApiInput::Uploaded { upload, outcome: whole.in_place_of(outcome) });
            });
        }
        self.shards = Some(made);
    }

    fn buffered_bytes(&self) -> usize {
        let buffered = self.held.as_ref().map_or(0, |buffered| buffered.bytes.len());
        self.whole.as_ref().map_or(buffered, |(whole, _)| whole.len())
    }
}

/// The memory that the shards take. The full data cells of a single stripe share that of the body.
fn bytes_beside_body(layout: Layout) -> usize {
    let (shards, each) = (layout.code().total() as u64, layout.shard_bytes());
    let bytes = if layout.size_bytes() <= layout.stripe_bytes() {
        // The buffers for parity are rounded up, at most to a power of two.
        (shards - layout.size_bytes() / each.max(1)) * each.next_power_of_two()
    } else {
        shards * each
    };
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_shards_that_lie_outside_the_body_are_counted() {
        for code in (3..=6).filter_map(Code::for_disks) {
            for size in [1, 300_001, 512 << 10, (512 << 10) + 1, 1 << 20, (1 << 20) + 1] {
                let body = Bytes::from(vec![1; size]);
                let is_outside = |shard: &&Bytes| !body.as_ptr_range().contains(&shard.as_ptr());
                let taken: usize = shards_of(code, body.clone()).iter().filter(is_outside).map(Bytes::len).sum();
                let counted = bytes_beside_body(Layout::new(code, size as u64));
                assert!((taken..2 * taken).contains(&counted), "{code}, {size} bytes: {counted} for {taken}");
            }
        }
    }
}
