//! Reads a blob in one form and stores it in another, a stripe at a time. This rebuilds shards, converts and verifies.
//!
//! A data server keeps nothing of an upload that does not end. The last bytes of the blob are handed out only if all of it has
//! its checksum. So no target keeps anything that was made from wrong bytes.

mod source;
mod target;
mod whole;

use std::time::Duration;

use futures::channel::oneshot;
use futures::future::{join_all, try_join_all};
use lode_core::api_server::messages::upkeep::RecodeOutcome;
use lode_core::base::checksum::Checksum;
use lode_core::cluster::inventory::CommittedBlob;
use lode_core::object::Description;
use lode_core::redundancy::erasure::{CELL_BYTES, Code, Holder, Layout, Shard, ShardNote};

use self::target::Target;
use self::whole::Whole;
use crate::base::codec::Encoder;
use crate::data::LocalDisks;
use crate::http::client::HttpClient;

/// One [`Recode`](lode_core::api_server::messages::upkeep::UpkeepEffect::Recode), and the ways to the data servers.
pub(super) struct Recode {
    pub(super) client: HttpClient,
    pub(super) local: LocalDisks,
    pub(super) blob: CommittedBlob,
    pub(super) size_bytes: u64,
    pub(super) checksum: Checksum,
    pub(super) description: Box<Description>,
    pub(super) from: Vec<Holder>,
    pub(super) to: Vec<Holder>,
    pub(super) timeout: Duration,
}

impl Recode {
    /// Also returns how many bytes were read. Hashing and coding would hold up requests, so the work gets a thread of its own.
    /// It stops if this future is dropped.
    pub(super) async fn run(self) -> (RecodeOutcome, u64) {
        let (_waits, given_up) = oneshot::channel::<()>();
        let ended = smol::unblock(move || {
            let given_up = async { given_up.await.ok().and(None) };
            smol::future::block_on(smol::future::or(given_up, async { Some(self.run_here().await) }))
        });
        ended.await.unwrap_or_else(|| unreachable!("the work goes on while somebody waits for it"))
    }

    async fn run_here(&self) -> (RecodeOutcome, u64) {
        match Whole::open(self).await {
            Ok(mut whole) => (self.store(&mut whole).await.err().unwrap_or(RecodeOutcome::Done), whole.read_bytes()),
            Err(outcome) => (outcome, 0),
        }
    }

    async fn store(&self, whole: &mut Whole<'_>) -> Result<(), RecodeOutcome> {
        let mut targets = try_join_all(self.to.iter().map(|to| Target::open(self, to, whole.description()))).await?;
        let code = code_of(&self.to);
        let needs_parity = self.to.iter().any(|to| to.shard.is_some_and(|shard| !shard.is_data()));
        let mut encoder = code.filter(|_| needs_parity).map(Encoder::new);
        for cell_bytes in (0..).map(|stripe| self.cell_bytes(code, stripe)).take_while(|bytes| *bytes > 0) {
            let mut cells = Vec::new();
            for _ in 0..code.map_or(1, Code::data) {
                cells.push(whole.take(cell_bytes).await?);
            }
            if let Some(encoder) = &mut encoder {
                let parity = encoder.encode(&cells.iter().map(|cell| &cell[..]).collect::<Vec<_>>());
                cells.extend(parity);
            }
            for (target, to) in targets.iter_mut().zip(&self.to) {
                target.write(&cells[to.shard.map_or(0, Shard::index)]).await?;
            }
        }
        join_all(targets.into_iter().map(Target::finish)).await.into_iter().collect()
    }

    /// The length of the cells of a stripe; 0 after the last one. A copy is treated as stripes of one cell.
    fn cell_bytes(&self, code: Option<Code>, stripe: u64) -> usize {
        let bytes = match code {
            Some(code) => Layout::new(code, self.size_bytes).cell_bytes(stripe),
            None => self.size_bytes.saturating_sub(stripe * CELL_BYTES).min(CELL_BYTES),
        };
        usize::try_from(bytes).unwrap_or_else(|_| unreachable!("a cell fits into memory"))
    }

    fn note_of(&self, holder: &Holder) -> Option<ShardNote> {
        holder.shard.map(|shard| ShardNote { shard, size_bytes: self.size_bytes, checksum: self.checksum })
    }

    fn stored_bytes(&self, holder: &Holder) -> u64 {
        self.note_of(holder).map_or(self.size_bytes, |note| note.layout().shard_bytes())
    }
}

/// `None` for copies.
fn code_of(holders: &[Holder]) -> Option<Code> {
    let mut codes = holders.iter().map(|holder| holder.shard.map(Shard::code));
    let code = codes.next()?;
    assert!(codes.all(|other| other == code), "the holders on one side of a recode have one form");
    code
}
