//! Erasure coding: reads and writes with missing disks, and conversions that must not drop the original too early.

use std::collections::BTreeSet;

use super::sizes::{HELD, LARGE};
use super::{Scenario, Seen, Story, ensure, second};
use crate::base::coverage::Point;
use crate::base::node::Node::{Api, Data};
use crate::history::outcome::Run;
use crate::plan::{Action, CatalogSetup, FaultKind, Scope, UpkeepSetup};

fn cluster(datas: u16) -> Story {
    Story::new(2, datas).with_catalog(CatalogSetup::kept_up())
}

/// Two disks share a machine, and a server that is gone is awaited for a minute.
fn patient_cluster(datas: u16) -> Story {
    let upkeep = Some(UpkeepSetup { zones: 1, repair_after_us: 60_000_000, ..UpkeepSetup::usual() });
    Story::new(2, datas).with_catalog(CatalogSetup { upkeep, ..CatalogSetup::usual() })
}

fn set(story: Story, at: f64, redundancy: &str) -> Story {
    story.at(at).operation(Api(1), 0, Action::SetRedundancy { of: Scope::Cluster, to: redundancy.parse().ok() })
}

/// Four large objects, written from second 7 on.
fn with_objects(story: Story) -> Story {
    story.every(0.25, 7.0, 8.0, |story, name| story.put(Api(1), name, LARGE))
}

fn read_all(story: Story, at: f64) -> Story {
    story.every(0.25, at, at + 1.0, |story, name| story.get(Api(2), name))
}

/// Checks that each of the four objects had this many copies at that second, and shards on this many servers.
fn have(run: &Run, at: f64, copies: usize, shards: usize) -> Result<(), String> {
    [7.0, 7.25, 7.5, 7.75].into_iter().try_for_each(|put_at| {
        let content = Seen::new(run).content(put_at)?;
        let held = run.history.holdings.iter().filter(|held| {
            held.content == content && held.from <= second(at) && held.until.is_none_or(|until| until > second(at))
        });
        let servers = |is_shard| {
            held.clone()
                .filter(|held| held.name.shard().is_some() == is_shard)
                .map(|held| held.node)
                .collect::<BTreeSet<_>>()
                .len()
        };
        let found = (servers(false), servers(true));
        ensure(found == (copies, shards), || {
            format!(
                "at {at} s, the object of {put_at} s has {found:?} copies and shards instead of ({copies}, {shards})"
            )
        })
    })
}

pub(super) const TWO_GONE: Scenario = Scenario {
    name: "shards-are-read-with-two-disks-gone",
    story: "Objects are written as 4+2 on six disks. Two of these are lost in the middle of a download. No client notices, \
            and the empty disks that replace them get their shards.",
    plan: || {
        let story = with_objects(set(cluster(6), 1.0, "4+2")).at(19.99).get(Api(1), 0);
        let story = story.fault_of_each([Data(1), Data(2)], 20.0, 40.0, |node| FaultKind::BlankDisk { node });
        read_all(read_all(story, 21.0), 80.0).at(25.0).get_part(Api(1), 1, 262_000, 1_100_000).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        have(run, 8.0, 0, 6)?;
        have(run, 39.0, 0, 4)?;
        seen.all_served(7.0, 24.0)?;
        seen.all_within(7.0, 81.0, 0.5)?;
        seen.part(25.0, 7.25, 262_000, 1_100_000)?;
        seen.touched(Point::ShardsDecoded)?;
        have(run, 80.0, 0, 6)
    },
};

pub(super) const THREE_GONE: Scenario = Scenario {
    name: "three-of-six-shards-are-gone",
    story: "Three of the six servers with the shards of 4+2 are dead. Reads get 503, never 404. When one server is back, \
            all objects can be read.",
    plan: || {
        let story = with_objects(set(cluster(6), 1.0, "4+2")).fault(20.0, 50.0, FaultKind::Kill { node: Data(1) });
        let story = story.fault_of_each([Data(2), Data(3)], 20.0, 70.0, |node| FaultKind::Kill { node });
        read_all(story.at(21.0).get(Api(1), 0).at(40.0).get(Api(2), 1), 52.0).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.refused(21.0, 503, "no_copy")?;
        seen.refused(40.0, 503, "no_copy")?;
        seen.all_served(52.0, 53.0)
    },
};

pub(super) const ONE_HANGS: Scenario = Scenario {
    name: "a-disk-hangs-during-coded-writes",
    story: "One of six disks hangs while objects are written as 4+2. The writes settle for five shards. The sixth follows \
            when the disk works again.",
    plan: || {
        let story = with_objects(set(cluster(6), 1.0, "4+2")).at(7.1).put(Api(1), 9, HELD);
        read_all(story.fault(6.9, 100.0, FaultKind::DiskHangs { node: Data(3) }), 140.0).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.all_served(7.0, 141.0)?;
        seen.all_within(7.0, 8.0, 3.0)?;
        have(run, 20.0, 0, 5)?;
        have(run, 140.0, 0, 6)
    },
};

pub(super) const THERE_AND_BACK: Scenario = Scenario {
    name: "the-code-changes-under-readers",
    story: "Three copies become 4+2, then 2+1, and then two copies. Clients read all the time, and always get their bytes.",
    plan: || {
        let story = set(set(set(with_objects(cluster(6)), 10.0, "4+2"), 30.0, "2+1"), 50.0, "2");
        story.every(0.25, 10.0, 70.0, |story, number| story.get(Api(2), number % 4)).plan()
    },
    expect: |run| {
        have(run, 9.0, 3, 0)?;
        have(run, 29.0, 0, 6)?;
        have(run, 49.0, 0, 3)?;
        have(run, 69.0, 2, 0)?;
        Seen::new(run).all_served(7.0, 70.0)
    },
};

pub(super) const NOT_APART: Scenario = Scenario {
    name: "copies-stay-until-shards-are-apart",
    story: "The operator wants 4+2, but only four servers are there. SeaweedFS once dropped an original before its shards \
            were spread. Here the copies stay until two more servers have come, and each has one shard.",
    plan: || {
        let story = cluster(6).fault_of_each([Data(5), Data(6)], 0.0, 50.0, |node| FaultKind::StartsLate { node });
        read_all(set(with_objects(story), 20.0, "4+2"), 90.0).plan()
    },
    expect: |run| {
        have(run, 49.0, 3, 0)?;
        have(run, 90.0, 0, 6)?;
        Seen::new(run).all_served(7.0, 91.0)
    },
};

pub(super) const NOT_COMPLETE: Scenario = Scenario {
    name: "copies-stay-until-shards-are-complete",
    story: "During a conversion to 4+2, a disk hangs and its server dies, so five shards are stored. SeaweedFS once \
            dropped an original before its shards were complete. Here the copies stay until the sixth is there.",
    plan: || {
        // It takes 10 s to read an object. The server that fails comes too late to have a copy.
        let story = cluster(7).at_pace(|pace| pace.bytes_per_ms = 1_000);
        let node = Data(7);
        let story =
            story.fault(0.0, 20.0, FaultKind::StartsLate { node }).fault(38.0, 50.0, FaultKind::DiskHangs { node });
        read_all(set(with_objects(story.fault(48.0, 60.0, FaultKind::Kill { node })), 30.0, "4+2"), 150.0).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::RecodeTargetFailed)?;
        seen.touched(Point::CheckedConversion)?;
        have(run, 150.0, 0, 6)?;
        seen.all_served(7.0, 151.0)
    },
};

pub(super) const ONE_MACHINE: Scenario = Scenario {
    name: "copies-stay-until-shards-leave-one-machine",
    story: "Three machines have two disks each, and one machine is full. With 2+1 on the others, the loss of one machine \
            would destroy objects. SeaweedFS once dropped an original with all shards on one host. Here two copies stay \
            until each machine has a shard.",
    plan: || {
        let upkeep = Some(UpkeepSetup { zones: 1, ..UpkeepSetup::usual() });
        let story = cluster(6).with_catalog(CatalogSetup { upkeep, ..CatalogSetup::usual() });
        let story = story.fault_of_each([Data(5), Data(6)], 9.0, 60.0, |node| FaultKind::DiskFull { node });
        read_all(set(with_objects(story), 30.0, "2+1"), 100.0).plan()
    },
    expect: |run| {
        have(run, 59.0, 2, 0)?;
        have(run, 100.0, 0, 3)?;
        Seen::new(run).all_served(7.0, 101.0)
    },
};

pub(super) const MACHINE_AWAY: Scenario = Scenario {
    name: "copies-stay-while-a-machine-restarts",
    story: "Two copies are to become 2+1 while the third machine, which holds none of them, restarts. Shards on two \
            machines would not survive the loss of one, so the copies stay until it is back.",
    plan: || {
        let (story, machine) = (set(patient_cluster(6), 1.0, "2"), [Data(5), Data(6)]);
        let story = story.fault_of_each(machine, 0.0, 9.0, |node| FaultKind::StartsLate { node });
        let story = story.fault_of_each(machine, 15.0, 60.0, |node| FaultKind::Kill { node });
        read_all(set(with_objects(story), 30.0, "2+1"), 100.0).plan()
    },
    expect: ONE_MACHINE.expect,
};

pub(super) const DRAIN_WAITS: Scenario = Scenario {
    name: "a-drain-waits-for-the-only-other-server",
    story: "One of three holders is drained. The fourth server first restarts, and then is full. The cluster is large \
            enough for three copies, so none is given up until that server has its own.",
    plan: || {
        let (story, node) = (with_objects(set(patient_cluster(4), 1.0, "3")), Data(4));
        let story = story.fault(0.0, 9.0, FaultKind::StartsLate { node });
        let story = story.fault(15.0, 40.0, FaultKind::Kill { node }).fault(35.0, 60.0, FaultKind::DiskFull { node });
        read_all(story.at(30.0).drain(Data(1)), 100.0).plan()
    },
    expect: |run| {
        [39.0, 59.0, 100.0].into_iter().try_for_each(|at| have(run, at, 3, 0))?;
        let content = Seen::new(run).content(7.0)?;
        let drained = run.history.holdings.iter().find(|held| (held.node, held.content) == (Data(1), content));
        let until = drained.and_then(|held| held.until);
        ensure(until > Some(second(60.0)), || format!("the drained server has its copy until {until:?}"))
    },
};

pub(super) const DRAIN_BESIDE_SICK: Scenario = Scenario {
    name: "a-drain-waits-for-a-sick-server",
    story: "One of three holders is drained, while the fourth server hangs for so long that it is given up. It still \
            belongs to the cluster, so no copy goes until it works again and has its own.",
    plan: || {
        let (story, node) = (with_objects(set(cluster(4), 1.0, "3")), Data(4));
        let story = story.fault(0.0, 9.0, FaultKind::StartsLate { node });
        let story = story.fault(10.0, 60.0, FaultKind::Stall { node, permille: 1000 });
        read_all(story.at(30.0).drain(Data(1)), 100.0).plan()
    },
    expect: DRAIN_WAITS.expect,
};
