use futures::FutureExt as _;
use lode_core::base::id::{Incarnation, OperationIds};
use lode_core::redundancy::erasure::Code;
use proptest::prelude::*;

use super::super::fetch::too_short;
use super::*;
use crate::base::codec::Encoder;

/// Sends chunks of random lengths, and often has to be waited for.
struct Fitful {
    left: bytes::Bytes,
    is_local: bool,
    random: fastrand::Rng,
}

impl Body for Fitful {
    fn is_local(&self) -> bool {
        self.is_local
    }

    async fn pour(&mut self, sink: &mut Sink<'_>, most_bytes: u64) -> Result<usize, RelayFailure> {
        if self.random.bool() {
            smol::future::yield_now().await;
        }
        match self.random.usize(1..300_000).min(self.left.len()).min(sink.room(most_bytes)) {
            0 => Err(too_short()),
            count => sink.put(&self.left.split_to(count)).await,
        }
    }
}

fn shards_of(layout: Layout, mut blob: &[u8]) -> Vec<Vec<u8>> {
    let mut shards = vec![Vec::new(); layout.code().data()];
    for cell in layout.cells(0..u64::MAX) {
        shards[cell.shard.index()].extend_from_slice(blob.split_off(..index(cell.length_bytes)).unwrap());
    }
    shards.iter_mut().for_each(|shard| shard.resize(index(layout.shard_bytes()), 0));
    let parity = Encoder::new(layout.code()).encode(&shards.iter().map(Vec::as_slice).collect::<Vec<_>>());
    shards.into_iter().chain(parity.into_iter().map(Vec::from)).collect()
}

/// A position near the border of a cell, or anywhere.
fn position() -> impl Strategy<Value = u64> {
    let near = (0..10_u64, 0..3_u64).prop_map(|(cells, beside)| (cells * CELL_BYTES + beside).saturating_sub(1));
    prop_oneof![near, 0..10 * CELL_BYTES]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_range_is_joined_rightly_until_a_shard_breaks_off(
        disks in 3..7_usize, mut places in [position(), position(), position()], to_the_end: bool, decodes: bool, breaks: bool, seed: u64,
    ) {
        places.sort_unstable();
        let (code, size) = (Code::for_disks(disks).unwrap(), places[2].max(places[0] + 1));
        let range = places[0]..if to_the_end { size } else { places[1].max(places[0] + 1) };
        let (layout, mut random, mut blob) = (Layout::new(code, size), fastrand::Rng::with_seed(seed), vec![0; index(size)]);
        random.fill(&mut blob);
        let (stored, mut ids) = (shards_of(layout, &blob), OperationIds::new(Incarnation::new(1)));
        let mut shards: Vec<_> = code.shards().collect();
        random.shuffle(&mut shards);
        let open = shards.into_iter().filter_map(|shard| {
            let bytes = if decodes { layout.range_to_decode(range.clone()) } else { layout.range_in(shard, range.clone())? };
            let left = stored[shard.index()][index(bytes.start)..index(bytes.end)].to_vec().into();
            let body = Fitful { left, is_local: random.bool(), random: random.fork() };
            Some(OpenShard { fetch: ids.fresh(), shard, bytes, body })
        });
        let mut open: Vec<_> = open.take(code.data()).collect();
        let broken = breaks.then(|| {
            let OpenShard { fetch, body, .. } = &mut open[0];
            body.left.truncate(random.usize(..body.left.len()));
            *fetch
        });
        let mut joining = Joining::new(layout, range.clone(), open, Duration::MAX);
        let (mut expected, mut chunk, mut blamed) = (&blob[index(range.start)..index(range.end)], vec![0; 400_000], None);
        while !expected.is_empty() && blamed.is_none() {
            let into = &mut chunk[..random.usize(1..400_000)];
            // Each call that has to wait is dropped.
            let poured = joining.pour(&mut Sink::Buffer(into), expected.len() as u64).now_or_never();
            let held: usize = joining.held.iter().map(|held| held.filled_bytes).sum();
            let restored: usize = joining.restored.iter().map(|(_, cell)| cell.len()).sum();
            prop_assert!(joining.decoder.is_none() || held + restored <= joining.decoding_bytes());
            match poured {
                Some(Ok(count)) => prop_assert!(expected.split_off(..count) == Some(&chunk[..count])),
                Some(Err(_)) => blamed = Some(joining.last_read().unwrap()),
                None => {}
            }
        }
        prop_assert_eq!(blamed, broken);
    }
}
