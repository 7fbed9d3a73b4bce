//! Servers that stay broken for ever while the healthy ones carry on, and a catalog that is reset to an older state.

use super::sizes::{HELD, SMALL};
use super::{Scenario, Seen, Story, ensure};
use crate::base::coverage::Point;
use crate::base::node::Node::{Api, Catalog, Data};
use crate::history::outcome::Run;
use crate::plan::{CatalogSetup, Demands, FaultKind, UpkeepSetup};

/// Three copies on six data servers, with clients that write and read continuously from second 9 on.
fn busy() -> Story {
    let story = Story::new(2, 6).with_catalog(CatalogSetup::kept_up());
    let story = story.every(0.1, 7.0, 8.0, |story, number| story.put(Api(1), number, SMALL));
    let story = story.every(0.25, 9.0, 40.0, |story, number| story.put(Api(1 + number % 2), 20 + number, SMALL));
    story.every(0.25, 9.1, 40.0, |story, number| story.get(Api(2 - number % 2), number % 10))
}

/// Checks that all requests succeed and, if this release promises it (`Demands::MET`), that none takes more seconds than
/// this.
fn is_served(seen: Seen<'_>, longest: f64) -> Result<(), String> {
    seen.all_served(9.0, 40.0)?;
    // Two seconds after the fault, the API servers know which server is not working.
    if Demands::MET.prompt { seen.all_within(14.0, 40.0, longest) } else { Ok(()) }
}

/// Checks that each of the ten objects that were put at second 7 has this many copies on servers that work.
fn have_copies(run: &Run, copies: usize) -> Result<(), String> {
    let seen = Seen::new(run);
    let stored = (0..10).map(|number| 7.0 + f64::from(number) / 10.0);
    let has_enough = |put_at: f64| {
        let holders = seen.copies_at(put_at, 89.0).unwrap_or_default();
        holders.iter().filter(|holder| !run.history.outside.contains(holder)).count() >= copies
    };
    let lacking = stored.filter(|put_at| !has_enough(*put_at)).count();
    ensure(lacking == 0, || format!("{lacking} objects have too few copies"))
}

pub(super) const DISK_HANGS: Scenario = Scenario {
    name: "a-disk-hangs-for-ever-and-its-server-beats",
    story: "The disk of one of six data servers hangs for good, while its process continues to send heartbeats. \
            Clients write and read all the time, and the other five data servers serve them all.",
    plan: || busy().fault_for_ever(12.0, FaultKind::DiskHangs { node: Data(3) }).plan(),
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultDiskHangs)?;
        is_served(seen, 1.0)
    },
};

pub(super) const NO_QUORUM: Scenario = Scenario {
    name: "hung-disks-do-not-lower-the-quorum",
    story: "The disks of two of three data servers hang for good, and their servers say so. A new version would have a \
            single copy. It is refused: at once, when the disks are known not to be spinning up. The old one stays.",
    plan: || {
        let story = Story::new(1, 3).with_catalog(CatalogSetup::usual()).at(7.0).put(Api(1), 1, SMALL);
        let story = story.at(25.0).put(Api(1), 1, SMALL).at(55.0).put(Api(1), 1, SMALL).at(60.0).get(Api(1), 1);
        story
            .fault_for_ever(12.0, FaultKind::DiskHangs { node: Data(1) })
            .fault_for_ever(12.0, FaultKind::DiskHangs { node: Data(2) })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.refused(25.0, 503, "too_few_data_servers")?;
        seen.within(25.0, 30.0)?;
        seen.refused(55.0, 503, "too_few_data_servers")?;
        seen.within(55.0, 1.0)?;
        seen.whole(60.0, 7.0)
    },
};

pub(super) const HALF_OPEN: Scenario = Scenario {
    name: "two-servers-are-half-open-for-ever",
    story: "One of six data servers accepts every request and answers none. Another one answers, but no body moves to \
            it or from it. Each object has a copy elsewhere, so it can be read and written.",
    plan: || {
        busy()
            .fault_for_ever(12.0, FaultKind::Stall { node: Data(3), permille: 1000 })
            .fault_for_ever(12.0, FaultKind::NoBodies { node: Data(5) })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultStall)?;
        seen.touched(Point::FaultNoBodies)?;
        // A body that has begun and makes no progress is given up after two seconds.
        is_served(seen, 3.0)
    },
};

pub(super) const SLOW_START: Scenario = Scenario {
    name: "one-slow-answer-does-not-delay-a-refusal",
    story: "The first work that an API server ever gives out takes 0.4 seconds. Later the disk with the only copy of an \
            object hangs. A read waits for it as long as a client does, and no longer.",
    plan: || {
        let story = Story::new(1, 2).with_catalog(CatalogSetup { copies: 1, ..CatalogSetup::usual() });
        let story = story.at(7.0).put(Api(1), 1, SMALL).at(12.0).get(Api(1), 1);
        let hangs = |number| FaultKind::DiskHangs { node: Data(number) };
        story.fault(6.9, 7.4, hangs(1)).fault(6.9, 7.4, hangs(2)).fault(11.9, 50.0, hangs(2)).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.refused(12.0, 503, "no_copy")?;
        seen.took_between(12.0, 29.9, 30.5)
    },
};

pub(super) const HOLDERS_HANG: Scenario = Scenario {
    name: "two-of-three-copies-are-on-hung-disks",
    story: "The disks of two of six data servers hang for good. Both have copies of many objects. All objects are read \
            from the remaining copies, and get three readable copies again.",
    plan: || {
        let story = Story::new(2, 6).with_catalog(CatalogSetup::kept_up());
        let story = story.every(0.1, 7.0, 8.0, |story, number| story.put(Api(1), number, SMALL));
        let hung = |node| FaultKind::DiskHangs { node };
        let story = story.fault_for_ever(12.0, hung(Data(2))).fault_for_ever(12.0, hung(Data(5)));
        story.every(0.5, 90.0, 100.0, |story, number| story.get(Api(1 + number % 2), number % 10)).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultDiskHangs)?;
        seen.all_served(90.0, 100.0)?;
        have_copies(run, 3)
    },
};

pub(super) const MUTE: Scenario = Scenario {
    name: "a-server-that-answers-nothing-is-replaced",
    story: "One of six data servers accepts every request and answers none, for good. Its disk works, so it reports no \
            problem. Both API servers find it sick, and its copies are replaced.",
    plan: || {
        let story = Story::new(2, 6).with_catalog(CatalogSetup::kept_up());
        let story = story.every(0.1, 7.0, 8.0, |story, number| story.put(Api(1), number, SMALL));
        let story = story.fault_for_ever(12.0, FaultKind::Stall { node: Data(3), permille: 1000 });
        story.every(0.5, 90.0, 100.0, |story, number| story.get(Api(1 + number % 2), number % 10)).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultStall)?;
        seen.all_served(90.0, 100.0)?;
        have_copies(run, 3)
    },
};

pub(super) const DEAD_WITHOUT_BROKER: Scenario = Scenario {
    name: "a-server-that-dies-while-the-broker-is-down-is-replaced",
    story: "The broker is down for 90 seconds, so no data server expires. One of six dies meanwhile. Both API servers \
            find it sick, and its copies are replaced before the broker is back.",
    plan: || {
        busy().fault(10.0, 100.0, FaultKind::BrokerDown).fault_for_ever(12.0, FaultKind::Kill { node: Data(3) }).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBrokerDown)?;
        seen.touched(Point::FaultKill)?;
        seen.all_served(9.0, 40.0)?;
        have_copies(run, 3)
    },
};

pub(super) const NEEDED: Scenario = Scenario {
    name: "a-write-needs-a-server-that-takes-no-bodies",
    story: "Each object must have three copies before a PUT succeeds, and there are three data servers. No body moves to \
            one of them, for good. The PUT waits for it as long as a client does, and is refused.",
    plan: || {
        let setup = CatalogSetup { copies: 4, exactly: true, ..CatalogSetup::usual() };
        let story = Story::new(2, 3).with_catalog(setup).fault_for_ever(12.0, FaultKind::NoBodies { node: Data(3) });
        story.at(20.0).put(Api(1), 1, SMALL).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultNoBodies)?;
        seen.refused(20.0, 503, "not_stored")?;
        seen.took_between(20.0, 29.9, 30.5)
    },
};

pub(super) const REPAIRS_GO_ON: Scenario = Scenario {
    name: "a-server-that-takes-no-bodies-does-not-hold-up-repairs",
    story: "A third data server joins. It answers probes, but no body ever moves to it. Another one gets an empty disk, \
            so ten objects are down to one copy. Their second copies do not wait while third ones time out in turn.",
    plan: || {
        let upkeep = Some(UpkeepSetup { max_repairs: 1, ..UpkeepSetup::usual() });
        let story = Story::new(1, 3).with_catalog(CatalogSetup { upkeep, ..CatalogSetup::usual() });
        let story = story.every(0.1, 7.0, 8.0, |story, number| story.put(Api(1), number, SMALL));
        let story = story.fault(0.0, 13.0, FaultKind::StartsLate { node: Data(3) });
        let story = story.fault_for_ever(12.0, FaultKind::NoBodies { node: Data(3) });
        story.fault(12.0, 13.0, FaultKind::BlankDisk { node: Data(2) }).at(90.0).get(Api(1), 0).plan()
    },
    expect: |run| {
        Seen::new(run).touched(Point::UpkeepTargetFailed)?;
        have_copies(run, 2)
    },
};

pub(super) const STALLED_SOURCE: Scenario = Scenario {
    name: "a-source-that-stalls-is-not-chosen-as-a-target",
    story: "A data server that moves no bodies has the last copy of an object, so repairs try it again and again. Ten \
            other objects lack a copy. They do not wait for that server as their target in between.",
    plan: || {
        let upkeep = Some(UpkeepSetup { max_repairs: 1, repair_after_us: 500_000, ..UpkeepSetup::usual() });
        let story = Story::new(1, 4).with_catalog(CatalogSetup { upkeep, ..CatalogSetup::usual() });
        let story = story.fault(0.0, 12.0, FaultKind::StartsLate { node: Data(2) });
        let story = story.fault(0.0, 12.0, FaultKind::StartsLate { node: Data(3) }).at(6.0).put(Api(1), 20, SMALL);
        let story = story.fault_for_ever(8.0, FaultKind::NoBodies { node: Data(1) });
        let story = story.fault_for_ever(8.0, FaultKind::DiskReadError { node: Data(4) });
        story.every(0.5, 20.0, 25.0, |story, number| story.put(Api(1), number, SMALL)).at(130.0).get(Api(1), 0).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::UpkeepSourceFailed)?;
        ensure(seen.touched(Point::UpkeepTargetFailed).is_err(), || "a copy was sent to a broken server".to_owned())
    },
};

pub(super) const ZONES_ARE_KEPT: Scenario = Scenario {
    name: "a-failed-copy-does-not-count-for-its-zone",
    story: "Objects have one copy in each of two zones. In one zone a data server dies, and another one takes no bodies. \
            The lost copies go to the third server of that zone.",
    plan: || {
        let upkeep = Some(UpkeepSetup { zones: 2, ..UpkeepSetup::usual() });
        let story = Story::new(1, 6).with_catalog(CatalogSetup { copies: 2, upkeep, ..CatalogSetup::usual() });
        let story = story.every(0.125, 7.0, 11.0, |story, number| story.put(Api(1), number, SMALL));
        let story = story.fault(0.0, 13.0, FaultKind::StartsLate { node: Data(4) });
        let story = story.fault_for_ever(12.0, FaultKind::NoBodies { node: Data(4) });
        story.fault_for_ever(12.0, FaultKind::Kill { node: Data(2) }).at(90.0).get(Api(1), 0).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::UpkeepTargetFailed)?;
        (0..32).try_for_each(|number| {
            let copies = seen.copies_at(7.0 + f64::from(number) / 8.0, 89.0)?;
            ensure(copies.contains(&Data(6)), || format!("the copies of object {number} are on {copies:?}"))
        })
    },
};

pub(super) const SET_BACK: Scenario = Scenario {
    name: "a-catalog-that-was-set-back-removes-nothing",
    story: "The catalog is restored from a backup that lacks an object. Data servers remember that it was committed, \
            so its copies are kept at any age. Objects in the backup can be read, and nothing new is written.",
    plan: || {
        Story::new(2, 3)
            .with_catalog(CatalogSetup::kept_up())
            .at(7.0)
            .put(Api(1), 1, SMALL)
            .fault(10.0, 20.0, FaultKind::CatalogSetBack { node: Catalog })
            .at(12.0)
            .put(Api(1), 2, HELD)
            .at(50.0)
            .put(Api(2), 3, SMALL)
            .at(51.0)
            .get(Api(2), 1)
            .at(100.0)
            .get(Api(1), 2)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultCatalogSetBack)?;
        seen.stored(12.0)?;
        seen.refused(50.0, 503, "stale_catalog")?;
        seen.whole(51.0, 7.0)?;
        // The object is not in the catalog until an operator has reconciled it.
        seen.refused(100.0, 503, "stale_catalog")?;
        let copies = seen.copies_at(12.0, 100.0)?;
        ensure(copies.len() == 3, || format!("its copies were on {copies:?}"))
    },
};

pub(super) const LAGGING_STANDBY: Scenario = Scenario {
    name: "a-standby-that-lags-is-noticed-at-once",
    story: "A standby of the catalog takes over and lacks two objects. The API server that wrote the later one a moment \
            ago knows that itself. The other one learns of the earlier one from the data servers. Neither says 404 or \
            writes, not even for its first request.",
    plan: || {
        Story::new(3, 3)
            .with_catalog(CatalogSetup::kept_up())
            .fault(10.0, 14.0, FaultKind::CatalogSetBack { node: Catalog })
            .at(11.0)
            .put(Api(1), 1, SMALL)
            .at(13.9)
            .put(Api(1), 2, SMALL)
            .at(14.001)
            .get(Api(2), 1)
            .at(14.002)
            .get(Api(1), 2)
            .at(14.003)
            .put(Api(3), 1, SMALL)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultCatalogSetBack)?;
        seen.stored(13.9)?;
        [14.001, 14.002, 14.003].into_iter().try_for_each(|at| seen.refused(at, 503, "stale_catalog").map(drop))
    },
};
