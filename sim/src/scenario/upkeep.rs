//! Upkeep of stored data: servers may join, leave and break, but in the end each version has all its copies and nothing
//! else is left on the disks. Every run checks that final state; these scenarios check how the cluster gets there.

use super::sizes::{HELD, SMALL};
use super::{Scenario, Seen, Story, ensure};
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::node::Node::{Api, Catalog, Data};
use crate::history::{HoldingEnd, Outcome};
use crate::plan::{CatalogSetup, FaultKind};

/// A data server is given up 5 s after it is forgotten. Copies are counted every 10 s, and garbage is kept for 20 s.
fn cluster(apis: u16, datas: u16) -> Story {
    Story::new(apis, datas).with_catalog(CatalogSetup::kept_up())
}

/// When the eight objects are stored that most of these scenarios use.
const STORED: [f64; 8] = [7.0, 7.1, 7.2, 7.3, 7.4, 7.5, 7.6, 7.7];

fn store(story: Story, size_bytes: u64) -> Story {
    (1..).zip(STORED).fold(story, |story, (name, at)| story.at(at).put(Api(1), name, size_bytes))
}

/// Checks that at this second each object had `copies` copies, not counting those on the servers in `but`.
fn each_has(seen: Seen<'_>, copies: usize, at: f64, but: &[Node]) -> Result<(), String> {
    STORED.into_iter().try_for_each(|put_at| {
        let holders = seen.copies_at(put_at, at)?;
        let counting = holders.iter().filter(|holder| !but.contains(holder)).count();
        ensure(counting == copies, || format!("the object written at {put_at} s was on {holders:?} at {at} s"))
    })
}

pub(super) const GONE: Scenario = Scenario {
    name: "copies-of-a-server-that-is-gone-are-made-anew",
    story: "One of five data servers is killed and does not come back. At first the cluster waits for it. Then each \
            object that had a copy there gets another one elsewhere. All reads succeed during the whole time.",
    plan: || {
        store(cluster(2, 5), HELD)
            .fault(12.0, 80.0, FaultKind::Kill { node: Data(1) })
            .every(1.0, 13.0, 60.0, |story, number| story.get(Api(1 + number % 2), 1 + number % 8))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::UpkeepCopied)?;
        let lost = STORED.iter().filter(|at| seen.copies_at(**at, 11.0).is_ok_and(|on| on.contains(&Data(1)))).count();
        ensure(lost > 0, || "the killed server had no objects".to_owned())?;
        each_has(seen, 3, 11.0, &[])?;
        ensure(each_has(seen, 3, 20.0, &[Data(1)]).is_err(), || {
            "copies were made before the server was given up".to_owned()
        })?;
        each_has(seen, 3, 60.0, &[Data(1)])?;
        seen.all_served(13.0, 60.0)
    },
};

pub(super) const BACK: Scenario = Scenario {
    name: "a-server-that-comes-back-has-its-surplus-removed",
    story: "A data server comes back with its data after its copies have been replaced, so there is one copy too many \
            of each object. The catalog releases one of them, and only this one is removed.",
    plan: || {
        store(cluster(2, 4), HELD).fault(12.0, 50.0, FaultKind::Kill { node: Data(1) }).at(80.0).get(Api(1), 1).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::CatalogRetired)?;
        each_has(seen, 3, 49.0, &[Data(1)])?;
        ensure(each_has(seen, 3, 49.0, &[]).is_err(), || "there was never a surplus copy".to_owned())?;
        each_has(seen, 3, 80.0, &[])?;
        seen.whole(80.0, STORED[0])
    },
};

pub(super) const BLANK: Scenario = Scenario {
    name: "a-blank-disk-is-filled-again",
    story: "One of three data servers comes back under its old address with a new disk. Its objects are copied to it \
            from the others.",
    plan: || {
        store(cluster(2, 3), HELD)
            .fault(12.0, 13.0, FaultKind::BlankDisk { node: Data(2) })
            .at(40.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        each_has(seen, 3, 11.0, &[])?;
        each_has(seen, 2, 13.0, &[])?;
        each_has(seen, 3, 40.0, &[])
    },
};

pub(super) const FLAPPING: Scenario = Scenario {
    name: "who-comes-and-goes-is-looked-at-each-time",
    story: "The time between heartbeats is as long as the expiry allows. So data servers are removed and discovered \
            again all the time, and their objects are checked each time, without a pause. All reads succeed, and at \
            the end only the last check is in progress.",
    plan: || {
        let busy = |cluster: &mut crate::plan::Cluster| {
            (cluster.heartbeat_period_us, cluster.expiry_us) = (74_000, 74_001);
            let upkeep = cluster.catalog.as_mut().and_then(|setup| setup.upkeep.as_mut());
            upkeep.into_iter().for_each(|upkeep| upkeep.page_pause_us = 10_000);
        };
        cluster(3, 3)
            .by_chance(2)
            .with(busy)
            .at_pace(|pace| pace.link_us = (31_000, 32_000))
            .at(7.0)
            .put(Api(1), 1, SMALL)
            .at(20.0)
            .get(Api(2), 1)
            .plan()
    },
    expect: |run| Seen::new(run).whole(20.0, 7.0),
};

pub(super) const REPAIRED_BEFORE_GIVEN_UP: Scenario = Scenario {
    name: "a-copy-made-by-a-repair-is-not-taken-for-a-failed-upload",
    story: "The answers of one of three data servers are lost. An upload still waits for the third copy of an object \
            when a repair makes it on the same server. Then the upload is given up. In an earlier version its copy was \
            removed, and the repair, which learned late of its success, released another copy for it.",
    plan: || {
        cluster(1, 3)
            // The upload is given up after half of this time.
            .with(|cluster| cluster.long_patience_us = 10_000_000)
            .fault(17.9, 27.5, FaultKind::OneWay { from: Data(2), to: Api(1) })
            .at(18.0)
            .put(Api(1), 1, SMALL)
            .at(27.4)
            .drain(Data(1))
            .at(28.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::UpkeepCopied)?;
        seen.touched(Point::CatalogRetired)?;
        // The drain waits until the second server answers again.
        for (at, expected) in [(28.0, &[Data(1), Data(2), Data(3)][..]), (35.0, &[Data(2), Data(3)])] {
            let holders = seen.copies_at(18.0, at)?;
            ensure(holders == expected, || format!("at {at} s it was on {holders:?}"))?;
        }
        seen.whole(28.0, 18.0)
    },
};

pub(super) const REPAIRER_KILLED: Scenario = Scenario {
    name: "another-goes-on-with-the-repairs",
    story: "Copies are made at 1 MB per second. One of the two API servers that repair is killed and does not come \
            back. Its claims expire after a while, and the other one continues.",
    plan: || {
        let slow = |cluster: &mut crate::plan::Cluster| {
            let upkeep = cluster.catalog.as_mut().and_then(|setup| setup.upkeep.as_mut());
            upkeep.into_iter().for_each(|upkeep| upkeep.repair_bytes_per_second = 250_000);
        };
        store(cluster(2, 3).with(slow), HELD)
            .fault(12.0, 13.0, FaultKind::BlankDisk { node: Data(2) })
            .fault(15.0, 100.0, FaultKind::Kill { node: Api(1) })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::CatalogNotClaimed)?;
        seen.touched(Point::FaultKill)?;
        ensure(each_has(seen, 3, 15.0, &[]).is_err(), || "all repairs were finished before the kill".to_owned())?;
        each_has(seen, 3, 90.0, &[])
    },
};

pub(super) const NEVER_COMMITTED: Scenario = Scenario {
    name: "an-upload-that-broke-off-is-collected",
    story: "An API server is killed when the copies of an object are durable, but not yet committed in the catalog. \
            They will never belong to a version, and are removed when they are too old to belong to an upload in \
            progress.",
    plan: || {
        cluster(2, 3)
            .at(7.0)
            .put(Api(1), 2, SMALL)
            .at(12.3)
            .put(Api(1), 1, HELD)
            .fault(12.2, 16.0, FaultKind::KillBetweenEffects { node: Api(1), after_effects: 1 })
            .at(70.0)
            .get(Api(2), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultKillBetweenEffects)?;
        seen.outcome(12.3, &Outcome::Unknown)?;
        ensure(!seen.copies_at(12.3, 25.0)?.is_empty(), || "no copies were left".to_owned())?;
        ensure(seen.copies_at(12.3, 69.0)?.is_empty(), || "copies are still there".to_owned())?;
        seen.missing(70.0)
    },
};

pub(super) const TAKEN_FOR_OLD: Scenario = Scenario {
    name: "an-upload-that-was-taken-for-garbage-is-refused",
    story: "The wall clocks of all data servers are set forward by an hour, so new data seems old. An API server finds \
            an upload that is not committed yet, and condemns it because it belongs to no version. The commit arrives \
            three seconds later and is refused, so no client ever reads an object whose copies are removed.",
    plan: || {
        let hour_us = 3_600_000_000;
        cluster(2, 3)
            // A server that is idle would ask the catalog before it uploads.
            .at(25.0)
            .put(Api(1), 2, SMALL)
            .fault_of_each([1, 2, 3].map(Data), 30.0, 30.1, |node| FaultKind::WallClockStep { node, by_us: hour_us })
            .fault(29.8, 33.0, FaultKind::Partition { a: Api(1), b: Catalog })
            .at(29.9)
            .put(Api(1), 1, HELD)
            .at(70.0)
            .get(Api(2), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultWallClockStep)?;
        seen.refused(29.9, 503, "upload_too_old")?;
        ensure(!seen.copies_at(29.9, 30.0)?.is_empty(), || "it was never durable".to_owned())?;
        ensure(seen.copies_at(29.9, 60.0)?.is_empty(), || "it is still there".to_owned())?;
        seen.missing(70.0)
    },
};

pub(super) const ASKED_TOO_LATE: Scenario = Scenario {
    name: "an-api-server-asks-too-late-what-became-of-a-write",
    story: "An API server is cut off from the catalog during many writes, and the answers to some commits are lost. \
            The process is suspended for a minute before it can ask again. Meanwhile all objects were overwritten, and \
            the catalog has forgotten those versions. The clients are told that the outcome is unknown, and not that \
            nothing was written.",
    plan: || {
        cluster(2, 3)
            .at(7.0)
            .put(Api(1), 2, SMALL)
            .fault(30.006, 99.0, FaultKind::Partition { a: Api(1), b: Catalog })
            .fault(33.0, 100.0, FaultKind::Pause { node: Api(1) })
            .every(0.0001, 30.0, 30.01, |story, number| story.put(Api(1), number, SMALL))
            .every(0.01, 40.0, 41.0, |story, number| story.put(Api(2), number, SMALL))
            .at(105.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::CatalogSettledForgotten)?;
        let unknown = Outcome::Refused { status: 503, code: "outcome_unknown" };
        let was_told = seen.calls(30.0, 30.01).any(|call| call.outcome == unknown);
        ensure(was_told, || "no client was told that the outcome is unknown".to_owned())?;
        seen.whole(105.0, 40.0)
    },
};

pub(super) const DRAINED: Scenario = Scenario {
    name: "a-server-is-drained-under-load",
    story: "An operator drains one of four data servers while clients read and write all the time. It accepts no new \
            objects, its copies are made elsewhere and then removed, and no client notices.",
    plan: || {
        store(cluster(2, 4), HELD)
            .at(15.0)
            .drain(Data(2))
            .every(0.25, 14.0, 30.0, |story, number| story.put(Api(1 + number % 2), 10 + number % 4, SMALL))
            .every(0.25, 14.1, 30.0, |story, number| story.get(Api(2 - number % 2), 1 + number % 8))
            .at(50.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::DataDrainingKept)?;
        let held =
            |at| STORED.iter().filter(|put| seen.copies_at(**put, at).is_ok_and(|on| on.contains(&Data(2)))).count();
        ensure(held(14.0) > 0 && held(50.0) == 0, || format!("it held {} of them, then {}", held(14.0), held(50.0)))?;
        each_has(seen, 3, 50.0, &[])?;
        let refused = seen.calls(14.0, 30.0).find(|call| !matches!(call.outcome, Outcome::Stored | Outcome::Body(_)));
        ensure(refused.is_none(), || format!("a client was refused: {refused:?}"))
    },
};

pub(super) const ROT: Scenario = Scenario {
    name: "rot-is-found-by-a-scrub-and-mended",
    story: "A bit flips on a disk, in an object that no client reads. A scrub finds it, and the data server no longer \
            reports this copy. So it is replaced from another copy.",
    plan: || {
        store(cluster(2, 3), HELD)
            .fault(12.0, 12.1, FaultKind::BitRot { node: Data(2) })
            .at(14.0)
            .scrub(Data(2))
            .at(40.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::RottenScrubbed)?;
        let mut rotten = run.history.holdings.iter().filter(|holding| holding.rotten.is_some());
        let Some(rotten) = rotten.next() else { return Err("no bit flipped".to_owned()) };
        ensure(rotten.ended_by == Some(HoldingEnd::Overwritten), || format!("{rotten:?}"))?;
        ensure(each_has(seen, 3, 13.0, &[]).is_err(), || "the copy was intact".to_owned())?;
        each_has(seen, 3, 40.0, &[])
    },
};

pub(super) const RETIRED_UNHEARD: Scenario = Scenario {
    name: "nobody-hears-that-a-copy-may-go",
    story: "There is a surplus copy of each object, and most connections to the catalog break. The catalog releases a \
            copy, but the answer is lost. The copy no longer counts and is removed later. No other copy is released \
            instead.",
    plan: || {
        store(cluster(2, 4), HELD)
            .fault(12.0, 50.0, FaultKind::Kill { node: Data(1) })
            .fault(50.0, 70.0, FaultKind::CatalogBreaksOff { node: Catalog, permille: 700 })
            .at(120.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultCatalogAnswerLost)?;
        seen.touched(Point::CatalogUnknown)?;
        each_has(seen, 3, 49.0, &[Data(1)])?;
        each_has(seen, 3, 120.0, &[])
    },
};

pub(super) const DISK_FAILED: Scenario = Scenario {
    name: "a-disk-that-has-failed-is-used-again-after-a-restart",
    story: "Writes to one of four disks fail for some seconds, before its data server learns the version numbers of \
            its objects. It accepts no new data until it is restarted, so its copies are replaced elsewhere. After the \
            restart it learns the version numbers, and surplus copies are removed.",
    plan: || {
        store(cluster(2, 4), HELD)
            .fault(7.9, 20.0, FaultKind::DiskWriteError { node: Data(2) })
            .every(0.1, 8.0, 8.8, |story, number| story.put(Api(2), 10 + number, SMALL))
            .fault(70.0, 72.0, FaultKind::Kill { node: Data(2) })
            .at(110.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultDiskSync)?;
        let had = STORED.iter().filter(|at| seen.copies_at(**at, 69.0).is_ok_and(|on| on.contains(&Data(2)))).count();
        ensure(had > 0, || "the disk that fails had no objects".to_owned())?;
        each_has(seen, 3, 69.0, &[Data(2)])?;
        // Every run checks at its end that each copy states its version.
        each_has(seen, 3, 110.0, &[])
    },
};
