//! Disks that sleep, and data servers that share a machine.

use std::collections::BTreeSet;

use super::sizes::{LARGE, SMALL};
use super::{Scenario, Seen, Story, ensure};
use crate::base::node::Node::{Api, Data};
use crate::plan::{CatalogSetup, FaultKind, UpkeepSetup};

/// The disks of these servers need 8 s for whatever they are asked at second 20.
fn asleep(story: Story, servers: impl IntoIterator<Item = u16>) -> Story {
    servers
        .into_iter()
        .fold(story, |story, number| story.fault(19.9, 28.0, FaultKind::DiskHangs { node: Data(number) }))
}

pub(super) const ALL_ASLEEP: Scenario = Scenario {
    name: "all-disks-spin-up",
    story: "All three disks need 8 s to spin up. Reads and writes wait for them, also those that begin when the data \
            servers already report that their disks hang. None is refused.",
    plan: || {
        let story = Story::new(1, 3).with_catalog(CatalogSetup::kept_up()).at(7.0).put(Api(1), 1, SMALL);
        let story = story.at(8.0).put(Api(1), 2, LARGE).at(9.0).put(Api(1), 3, SMALL);
        let story = story.at(20.0).get(Api(1), 1).at(20.1).get_part(Api(1), 2, 10, 99).at(20.2).put(Api(1), 4, SMALL);
        let story = story.at(20.3).delete(Api(1), 3).at(20.4).put(Api(1), 5, LARGE);
        asleep(story.at(26.0).get(Api(1), 2).at(26.1).put(Api(1), 6, SMALL), 1..=3).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.whole(20.0, 7.0)?;
        seen.took_between(20.0, 7.9, 8.5)?;
        seen.part(20.1, 8.0, 10, 99)?;
        seen.wrote(20.3, 2)?;
        seen.whole(26.0, 8.0)?;
        seen.took_between(26.1, 1.8, 2.5)?;
        [20.2, 20.4, 26.1].into_iter().try_for_each(|at| seen.stored(at))
    },
};

pub(super) const LAST_ASLEEP: Scenario = Scenario {
    name: "the-last-live-copy-spins-up",
    story: "Two of three holders are dead, and the disk of the third needs 8 s to spin up. Reads wait for it, whichever \
            holder they ask first.",
    plan: || {
        let story = Story::new(1, 3).with_catalog(CatalogSetup::usual()).at(7.0).put(Api(1), 1, SMALL);
        let story = story.fault(19.0, 40.0, FaultKind::Kill { node: Data(2) });
        let story = story.fault(19.0, 40.0, FaultKind::Kill { node: Data(3) });
        asleep(story.at(20.0).get(Api(1), 1).at(24.0).get(Api(1), 1), [1]).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.whole(20.0, 7.0)?;
        seen.took_between(20.0, 7.9, 9.5)?;
        seen.whole(24.0, 7.0)
    },
};

pub(super) const ASLEEP_WITHOUT_CATALOG: Scenario = Scenario {
    name: "a-disk-spins-up-without-a-catalog",
    story: "The only data server of a cluster without a catalog has a disk that needs 8 s to spin up. All requests wait \
            for it.",
    plan: || {
        let story = Story::new(1, 1).at(7.0).put(Api(1), 1, SMALL).at(8.0).put(Api(1), 2, SMALL);
        let story = story.at(20.0).get(Api(1), 1).at(20.1).put(Api(1), 3, SMALL).at(20.2).delete(Api(1), 2);
        asleep(story.at(26.0).put(Api(1), 4, SMALL).at(30.0).get(Api(1), 2), [1]).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.whole(20.0, 7.0)?;
        seen.took_between(20.0, 7.9, 9.5)?;
        seen.stored(20.1)?;
        seen.stored(26.0)?;
        seen.missing(30.0)
    },
};

pub(super) const MACHINES: Scenario = Scenario {
    name: "copies-move-apart-when-machines-come",
    story: "Three machines have two data servers each. One machine starts late, so the first objects have two copies on \
            one machine. One of these moves. Later objects have a copy on each machine from the start.",
    plan: || {
        let upkeep = Some(UpkeepSetup { zones: 1, ..UpkeepSetup::usual() });
        let story = Story::new(2, 6).with_catalog(CatalogSetup { upkeep, ..CatalogSetup::usual() });
        let late = |number| FaultKind::StartsLate { node: Data(number) };
        let story = story.fault(0.0, 15.0, late(5)).fault(0.0, 15.0, late(6));
        let story = story.every(0.125, 7.0, 9.0, |story, number| story.put(Api(1), number, SMALL));
        let story = story.every(0.125, 40.0, 42.0, |story, number| story.put(Api(1), 20 + number, SMALL));
        story.at(60.0).get(Api(1), 0).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let has_machines = |put_at: f64, at: f64, expected: usize| {
            let copies = seen.copies_at(put_at, at)?;
            let machine_of = |copy| (1..=6_u16).find(|number| Data(*number) == copy).map(|number| number.div_ceil(2));
            let machines: BTreeSet<_> = copies.iter().copied().map(machine_of).collect();
            ensure((copies.len(), machines.len()) == (3, expected), || format!("at {at}, copies are on {copies:?}"))
        };
        (0..16).map(|number| f64::from(number) / 8.0).try_for_each(|later| {
            has_machines(7.0 + later, 14.0, 2)?;
            has_machines(7.0 + later, 59.0, 3)?;
            has_machines(40.0 + later, 40.05 + later, 3)
        })
    },
};
