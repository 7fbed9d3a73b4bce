//! A coded body and six servers, a millisecond at a time.

use alloc::vec::Vec;

use proptest::array::uniform6;
use proptest::prelude::*;

use super::*;
use crate::base::id::{Incarnation, OperationIds};
use crate::redundancy::erasure::CELL_BYTES;

/// Speeds are in bytes a millisecond. This is about 1 MiB/s.
const MIB: u64 = 1049;
const NONE: [usize; 0] = [];

#[derive(Debug, Clone, Copy)]
struct Upload {
    speeds: [u64; 6],
    /// How fast each server works for other bodies.
    other_speed: u64,
    quorum: usize,
    lead_cells: u64,
    /// How long the client takes for a stripe.
    client_ms: u64,
    /// Every so many milliseconds the machine stands still, and for how many.
    pauses: (u64, u64),
}

impl Upload {
    fn with(mut self, server: usize, speed: u64) -> Self {
        self.speeds[server] = speed;
        self
    }

    /// The servers that are abandoned within this time.
    fn abandoned(self, seconds: u64) -> Vec<usize> {
        let mut pace = Pace::of_shards(self.quorum, self.lead_cells * CELL_BYTES, Duration::from_secs(2));
        let mut ids = OperationIds::new(Incarnation::new(1));
        let idle = |upload| Some(Progress { upload, waiting_bytes: 0, sent_bytes: 0, server_bytes: 0 });
        let (mut shards, mut stripe_at) = ([(); 6].map(|()| idle(ids.fresh())), Some(0));
        for ms in 0..seconds * 1000 {
            let now = Instant::since_start(Duration::from_millis(ms + ms / self.pauses.0 * self.pauses.1));
            let given = stripe_at.take_if(|at| *at <= ms).map_or(0, |_| CELL_BYTES);
            for (shard, speed) in shards.iter_mut().zip(self.speeds) {
                let Some(shard) = shard else { continue };
                let taken = speed.min(shard.waiting_bytes);
                shard.waiting_bytes = shard.waiting_bytes - taken + given;
                shard.sent_bytes += taken;
                shard.server_bytes += taken + self.other_speed;
            }
            // A cell counts as waiting until all of it is taken.
            let in_cells = |shard: &Progress| Progress {
                waiting_bytes: shard.waiting_bytes.next_multiple_of(CELL_BYTES),
                ..*shard
            };
            match stripe_at.is_none().then(|| pace.check(now, shards.iter().flatten().map(in_cells))) {
                Some(Step::GoOn) => stripe_at = Some(ms + self.client_ms),
                Some(Step::Abandon(upload)) => {
                    shards.iter_mut().for_each(|shard| _ = shard.take_if(|shard| shard.upload == upload))
                }
                Some(Step::Wait(_)) | None => {}
            }
        }
        (0..6).filter(|server| shards[*server].is_none()).collect()
    }
}

fn healthy() -> impl Strategy<Value = Upload> {
    (uniform6(20 * MIB..500 * MIB), 1..=2_u64, 0..20_u64).prop_map(|(speeds, lead_cells, client_ms)| Upload {
        speeds,
        other_speed: 0,
        quorum: 5,
        lead_cells,
        client_ms,
        pauses: (1, 0),
    })
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(48))]

    #[test]
    fn one_slow_or_dead_server_is_abandoned_soon(upload in healthy(), server in 0..6_usize, speed in prop_oneof![Just(0), 1..=MIB]) {
        prop_assert_eq!(upload.with(server, speed).abandoned(2), NONE);
        prop_assert_eq!(upload.with(server, speed).abandoned(3), [server]);
    }

    #[test]
    fn a_quorum_is_always_left(upload in healthy(), quorum in 3..=6_usize, speeds in uniform6(prop_oneof![Just(0), 1..MIB, Just(99 * MIB)])) {
        let upload = Upload { speeds, quorum, ..upload };
        prop_assert!(upload.abandoned(12).len() <= 6 - quorum);
    }

    #[test]
    fn servers_that_are_all_slow_are_kept(upload in healthy(), base in 50..MIB / 2, factors in uniform6(2..=4_u64)) {
        let upload = Upload { speeds: factors.map(|factor| factor * base), ..upload };
        prop_assert_eq!(upload.abandoned(12), NONE);
    }

    #[test]
    fn a_slower_kind_of_disk_is_kept(upload in healthy(), speed in 3 * MIB..20 * MIB) {
        prop_assert_eq!(upload.with(0, speed).abandoned(6), NONE);
    }

    #[test]
    fn a_busy_server_is_kept_unless_this_body_never_moves(upload in healthy(), speed in 1..MIB, other_speed in 3 * MIB..99 * MIB) {
        let upload = Upload { other_speed, ..upload };
        prop_assert_eq!(upload.with(0, speed).abandoned(11), NONE);
        prop_assert_eq!(upload.with(0, 0).abandoned(9), NONE);
        prop_assert_eq!(upload.with(0, 0).abandoned(11), [0]);
    }

    #[test]
    fn a_slow_client_costs_no_shard(upload in healthy(), client_ms in 100..5000_u64) {
        let upload = Upload { client_ms, ..upload };
        prop_assert_eq!(upload.with(0, MIB).abandoned(20), NONE);
    }

    #[test]
    fn an_overloaded_machine_costs_no_shard(upload in healthy(), pauses in (1..50_u64, 500..60_000_u64)) {
        let upload = Upload { pauses, ..upload };
        prop_assert_eq!(upload.with(0, 5 * MIB).abandoned(3), NONE);
    }
}
