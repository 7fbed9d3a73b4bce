//! Draws plans, from a seed or from the bytes of a fuzzer.
//!
//! This floor may use those up to `plan`.
//!
//! Drawing starts with the general properties: first the cluster and a profile of the run (which kinds of faults there
//! are, what clients do and how often). Then come all faults, and then the operations, many of which are placed near
//! faults, where they are most interesting. Bugs that need a different workload are not found by more seeds, so each
//! run has a different profile. Most profiles leave out most kinds of faults and operations, because something that is
//! always present masks the effects of everything else.
//!
//! Each part draws from its own stream, with a name like `data-3/kill/0`. So the second kill of data-3 does not depend
//! on the number of operations or on what happens to data-2.

mod cluster;
mod codes;
mod copies;
mod faults;
mod flapping;
mod hostile;
mod lanes;
mod lasting;
mod mix;
mod operations;
mod recoveries;
mod s3;
mod source;
mod stage;
pub mod steady;
mod strength;
#[cfg(test)]
mod tests;
mod undo;
mod uneven;
mod workload;

use std::ops::Range;

pub use self::source::{ByteStream, ByteStreams, SeedStream, SeedStreams, Source, Streams};
use self::stage::Stage;
pub use self::workload::MOST_OPERATIONS;
use crate::plan::{Demands, Fault, Operation, Plan};

/// Maximum number of faults in a drawn plan.
pub const MOST_FAULTS: u64 = mix::MOST_SLOTS + mix::MOST_FLAPS * flapping::MOST_LINKS + lasting::MOST;
/// The latest time at which the faults of a drawn plan end.
pub const LATEST_CALM_US: u64 = stage::LONGEST_US + REST_US;

/// Time between the last entry and the beginning of the calm.
const REST_US: u64 = 1_000;

/// The plans of these seeds all have permanent faults.
pub const LASTING_SEEDS: Range<u64> = 1_000_000_000_000..2_000_000_000_000;

/// The plans of these seeds all have an undo window or events.
pub const UNDO_SEEDS: Range<u64> = 2_000_000_000_000..3_000_000_000_000;

/// The plans of these seeds all have an import or a replica. Only their remote stores have quirks.
pub const COPY_SEEDS: Range<u64> = 3_000_000_000_000..4_000_000_000_000;

/// In the plans of these seeds, a client with the stolen root key attacks a bucket that has an undo window.
pub const HOSTILE_SEEDS: Range<u64> = 4_000_000_000_000..5_000_000_000_000;

#[must_use]
pub fn from_seed(seed: u64) -> Plan {
    if HOSTILE_SEEDS.contains(&seed) {
        return with_hostile_root(seed);
    }
    // Half of these seeds encrypt, and none of them would get undo.
    if COPY_SEEDS.contains(&seed) || (seed.is_multiple_of(14) && !UNDO_SEEDS.contains(&seed)) {
        return with_copies(seed);
    }
    // A run with undo takes five times as long as the average one.
    if seed.is_multiple_of(2) && !UNDO_SEEDS.contains(&seed) {
        return without_undo(seed);
    }
    let mut streams_seed = seed;
    loop {
        let mut plan = Plan { seed, ..without_undo(streams_seed) };
        undo::add_to(&mut plan, &mut SeedStreams::new(streams_seed).stream("undo", 0));
        if !UNDO_SEEDS.contains(&seed) || plan.history_actions().next().is_some() {
            return plan;
        }
        streams_seed += UNDO_SEEDS.end - UNDO_SEEDS.start;
    }
}

fn with_hostile_root(seed: u64) -> Plan {
    let mut streams_seed = seed;
    loop {
        let mut plan = Plan { seed, ..without_undo(streams_seed) };
        if undo::is_fit(&plan) {
            hostile::add_to(&mut plan, &mut SeedStreams::new(streams_seed).stream("hostile", 0));
            return plan;
        }
        streams_seed += HOSTILE_SEEDS.end - HOSTILE_SEEDS.start;
    }
}

fn with_copies(seed: u64) -> Plan {
    let mut streams_seed = seed;
    loop {
        let mut plan = Plan { seed, ..without_undo(streams_seed) };
        copies::add_to(&mut plan, &mut SeedStreams::new(streams_seed).stream("copies", 0));
        if !COPY_SEEDS.contains(&seed) {
            return plan;
        }
        if plan.copy_actions().next().is_some() {
            copies::add_quirks(&mut plan, &mut SeedStreams::new(seed).stream("quirks", 0));
            return plan;
        }
        streams_seed += COPY_SEEDS.end - COPY_SEEDS.start;
    }
}

/// The plan of a seed before it may get an undo window and events, an import or a replica.
#[must_use]
pub fn without_undo(seed: u64) -> Plan {
    let mut plan = without_codes(seed);
    codes::add_to(&mut plan, &mut SeedStreams::new(seed).stream("codes", 0));
    recoveries::add_to(&mut plan, &mut SeedStreams::new(seed).stream("recoveries", 0));
    plan
}

/// The plan of a seed before it may get erasure codes, with the servers and the upkeep that these need.
#[must_use]
pub fn without_codes(seed: u64) -> Plan {
    let mut streams_seed = seed;
    loop {
        let mut plan = draw(seed, &mut SeedStreams::new(streams_seed));
        if !LASTING_SEEDS.contains(&seed) || plan.faults.iter().any(Fault::is_lasting) {
            uneven::add_to(&mut plan, &mut SeedStreams::new(streams_seed).stream("uneven", 0));
            return plan;
        }
        // The step is as long as the range, so no two seeds meet.
        streams_seed += LASTING_SEEDS.end - LASTING_SEEDS.start;
    }
}

/// The plan for these bytes. Any bytes give a plan, and fewer bytes give fewer faults and operations.
#[must_use]
pub fn from_bytes(bytes: &[u8]) -> Plan {
    let mut streams = ByteStreams::new(bytes);
    let seed = streams.stream("seed", 4).below(1 << 32);
    draw(seed, &mut streams)
}

fn draw(seed: u64, streams: &mut impl Streams) -> Plan {
    let cluster = cluster::draw(streams);
    let pace = cluster::draw_pace(streams);
    let workload = workload::draw(streams, &cluster);
    let stage = Stage::draw(streams, &cluster, &workload);
    let mix = mix::draw(streams, &stage);
    let faults = faults::draw(streams, &stage, &mix);
    let operations = operations::draw(streams, &stage, &workload, &faults);
    let calm_at_us = last_us(&operations, &faults) + REST_US;
    Plan { seed, cluster, pace, operations, faults, demands: Demands::MET, calm_at_us }
}

fn last_us(operations: &[Operation], faults: &[Fault]) -> u64 {
    let ends = faults.iter().map(|fault| if fault.is_lasting() { fault.from_us } else { fault.until_us });
    operations.iter().map(|operation| operation.at_us).chain(ends).max().unwrap_or(0)
}
