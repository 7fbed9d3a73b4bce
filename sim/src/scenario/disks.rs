//! An object on a disk is either complete or absent, and corrupt data is not served.

use super::sizes::{HELD, LARGE, SMALL};
use super::{Scenario, Seen, Story, ensure, expect_outcome, expect_within, second, told};
use crate::base::coverage::Point;
use crate::base::node::Node::{Api, Data};
use crate::base::trace::MarkKind;
use crate::history::Outcome;
use crate::plan::FaultKind;

pub(super) const POWER_LOST_AT_RENAME: Scenario = Scenario {
    name: "power-lost-between-rename-and-folder-sync",
    story: "Eight data servers each overwrite an object. Some had a power failure just before. The others have one \
            after the new file was renamed and before its folder is synced. No client gets 200. Afterwards each data \
            server has the complete old object or the complete new one.",
    plan: || {
        let mut story = Story::new(1, 8);
        for number in 1..=8 {
            let (node, later) = (Data(number), f64::from(number) / 10.0);
            story = story
                .at(7.0 + later)
                .put(node, number, HELD)
                .fault(9.0, 50.0, FaultKind::PowerLoss { node })
                .at(10.0 + later)
                .put(node, number, HELD)
                .at(60.0 + later)
                .get(Api(1), number);
        }
        story.plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let mut between = 0;
        for ((before, after), get) in seen.calls(7.0, 8.0).zip(seen.calls(10.0, 11.0)).zip(seen.calls(60.0, 61.0)) {
            expect_outcome(after, &Outcome::Unknown)?;
            seen.whole_of(get, &[before, after])?;
            let ended = seen.first_mark(after.server, MarkKind::Stopped, 9.0)?;
            between += usize::from(seen.holdings(get.name.0).nth(1).is_some_and(|new| new.from == ended));
        }
        ensure(0 < between && between < 8, || format!("{between} had the power failure between rename and sync"))
    },
};

pub(super) const POWER_LOST_AGAIN: Scenario = Scenario {
    name: "power-lost-again-and-again",
    story: "Sixty data servers overwrite an object twice, and have a power failure both times. What survived the first \
            failure is durable, so it comes back if the second failure removes its replacement. An earlier version of \
            the simulator considered it lost.",
    plan: || {
        let mut story = Story::new(1, 60);
        for number in 1..=60 {
            let (node, later) = (Data(number), f64::from(number) / 100.0);
            story = story.at(7.0 + later).put(node, number, HELD).at(60.0 + later).get(Api(1), number);
            for at in [10.0, 30.0] {
                let power_loss = FaultKind::PowerLoss { node };
                story = story.fault(at - 1.0, at + 10.0, power_loss).at(at + later).put(node, number, SMALL);
            }
        }
        story.plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let mut came_back = 0;
        let puts = seen.calls(7.0, 8.0).zip(seen.calls(10.0, 11.0)).zip(seen.calls(30.0, 31.0));
        for (((first, second), third), get) in puts.zip(seen.calls(60.0, 61.0)) {
            seen.whole_of(get, &[first, second, third])?;
            let is_second = seen.whole_of(get, &[second]).is_ok();
            came_back += usize::from(is_second && seen.holdings(get.name.0).count() > 3);
        }
        ensure(came_back > 0, || "no content that had survived a power failure came back after another one".to_owned())
    },
};

pub(super) const SYNCED_OUT_OF_ORDER: Scenario = Scenario {
    name: "folders-synced-out-of-order",
    story: "Eight data servers have disks with up to 3 s for each step. Each gets eight uploads of the same name at \
            once, with different sizes. Then the power fails. Afterwards each has one of the uploads, complete, and \
            not one that a synced upload had replaced. An earlier version of the simulator mixed up their sizes and \
            order.",
    plan: || {
        let mut story = Story::new(1, 8).by_chance(3);
        for number in 1..=8 {
            let (node, later) = (Data(number), f64::from(number) / 10.0);
            story = story.fault(6.5, 12.0, FaultKind::SlowDisk { node, up_to_us: 3_000_000 });
            for size in 0_u32..8 {
                story = story.at(7.0 + later + f64::from(size) / 1000.0).put(node, number, SMALL + u64::from(size));
            }
            // Most steps take far less than 3 s. Half a second later, some folders are synced and others are not.
            let lost = 7.5 + later;
            story = story.fault(lost, 20.0, FaultKind::PowerLoss { node }).at(30.0 + later).get(Api(1), number);
        }
        story.plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let mut brought_back = 0;
        for number in 1..=8 {
            let puts: Vec<_> = seen.calls(7.0, 8.0).filter(|call| call.name.0 == number).collect();
            let gets = seen.calls(30.0, 31.0).filter(|call| call.name.0 == number);
            for get in gets.filter(|get| get.outcome != Outcome::Missing) {
                seen.whole_of(get, &puts)?;
            }
            brought_back += seen.holdings(number).filter(|held| held.durable == Some(held.from)).count();
        }
        ensure(brought_back > 0, || "no power failure brought back content that had been replaced".to_owned())
    },
};

pub(super) const KILLED_BETWEEN_EFFECTS: Scenario = Scenario {
    name: "killed-between-two-effects",
    story: "Three data servers are killed while each overwrites an object: one before it starts to receive the body, \
            one before it makes the new object durable, and one before it answers. No client gets an answer. The first \
            two have the complete old object, and the third has the complete new one.",
    plan: || {
        let mut story = Story::new(1, 3);
        for (number, after_effects) in (1..=3).zip(0..) {
            let (node, later) = (Data(number), f64::from(number) / 10.0);
            story = story
                .at(7.0 + later)
                .put(node, number, HELD)
                // No heartbeat is due in this second, so the only effects are those of the PUT.
                .fault(11.0, 20.0, FaultKind::KillBetweenEffects { node, after_effects })
                .at(11.0 + later)
                .put(node, number, HELD)
                .at(25.0 + later)
                .get(Api(1), number);
        }
        story.plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultKillBetweenEffects)?;
        seen.all_ended(11.0, 12.0, &Outcome::Unknown)?;
        seen.whole(25.1, 7.1)?;
        seen.whole(25.2, 7.2)?;
        seen.whole(25.3, 11.3)
    },
};

pub(super) const KILLED_WHILE_COMMITTING: Scenario = Scenario {
    name: "killed-at-any-point-of-a-write",
    story: "Twelve data servers with slow disks each overwrite an object. Each is killed a little later than the one \
            before. Afterwards some have the old object and others the new one, always complete, and always the new \
            one if the client got 200.",
    plan: || {
        let mut story = Story::new(1, 12);
        for number in 1..=12 {
            let (node, later) = (Data(number), f64::from(number) / 4.0);
            story = story
                .at(7.0 + later)
                .put(node, number, HELD)
                .fault(10.5, 20.0, FaultKind::SlowDisk { node, up_to_us: 8_000_000 })
                .at(11.0 + later / 100.0)
                .put(node, number, HELD)
                .fault(11.0 + later, 21.0, FaultKind::Kill { node })
                .at(25.0 + later)
                .get(Api(1), number);
        }
        story.plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let (mut old, mut new) = (0, 0);
        for ((before, after), get) in seen.calls(7.0, 11.0).zip(seen.calls(11.0, 12.0)).zip(seen.calls(25.0, 29.0)) {
            if after.outcome == Outcome::Stored || seen.whole_of(get, &[before]).is_err() {
                seen.whole_of(get, &[after])?;
                new += 1;
            } else {
                old += 1;
            }
        }
        ensure(old > 0 && new > 0 && old + new == 12, || format!("{old} had the old object and {new} the new one"))
    },
};

pub(super) const BIT_ROT: Scenario = Scenario {
    name: "rotten-bits-are-never-served",
    story: "A bit of an object flips on the disk. No client receives the damaged object as if it were intact: the body \
            ends early, or the answer is 503. After the next PUT the object is intact.",
    plan: || {
        Story::new(1, 2)
            .at(7.0)
            .put(Data(1), 0, HELD)
            .fault(10.0, 10.1, FaultKind::BitRot { node: Data(1) })
            .every(0.25, 10.2, 15.0, |story, time| story.get(if time % 2 == 0 { Api(1) } else { Data(1) }, 0))
            .at(20.0)
            .put(Data(1), 0, HELD)
            .at(21.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBitRot)?;
        for get in seen.calls(10.2, 15.0) {
            let refused = matches!(get.outcome, Outcome::CutBody | Outcome::Refused { status: 503, .. });
            ensure(refused, || format!("{} instead of 503 or an incomplete body", told(get)))?;
        }
        seen.whole(21.0, 20.0)
    },
};

pub(super) const FULL_GOES_ELSEWHERE: Scenario = Scenario {
    name: "a-full-disk-is-passed-over",
    story: "One disk is full. Its data server refuses the first write, which then goes to another one. It reports the \
            full disk in a heartbeat at once, and no API server tries it again. When there is space, it accepts \
            objects again without a restart.",
    plan: || {
        let story = Story::new(2, 3);
        let home = story.home_of(0);
        story
            .fault(10.6, 30.0, FaultKind::DiskFull { node: home })
            .at(11.0)
            .put(Api(1), 0, SMALL)
            .at(12.0)
            .put(Api(2), 0, SMALL)
            .at(20.0)
            .put(Api(1), 0, SMALL)
            .at(45.0)
            .put(Api(1), 0, SMALL)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let homes = Story::new(2, 3).homes_of(0);
        let [full, second_best, ..] = *homes.as_slice() else { return Err(format!("only {homes:?} accept objects")) };
        for at in [11.0, 12.0, 20.0] {
            seen.stored_on(at, second_best)?;
        }
        let tried = put_requests(seen, full, 11.0, 40.0);
        ensure(tried == 1, || format!("the full disk was tried {tried} times"))?;
        seen.stored_on(45.0, full)
    },
};

pub(super) const READ_ONLY: Scenario = Scenario {
    name: "a-disk-that-has-lied-takes-no-more",
    story: "A disk cannot be written for a while. Writes go to other data servers, and the server reports at once that \
            it accepts no new objects. This remains so when the disk seems to work again, because it cannot be trusted \
            any more. The server still serves its objects. It accepts new ones only after a restart.",
    plan: || {
        let story = Story::new(2, 3);
        let home = story.home_of(0);
        story
            .at(7.0)
            .put(home, 100, SMALL)
            .fault(10.0, 20.0, FaultKind::DiskWriteError { node: home })
            .at(11.0)
            .put(Api(1), 0, SMALL)
            .at(12.0)
            .put(Api(2), 0, SMALL)
            .at(30.0)
            .put(Api(1), 0, SMALL)
            .at(31.0)
            .get(Api(1), 100)
            .fault(35.0, 36.0, FaultKind::Kill { node: home })
            .at(40.0)
            .put(Api(1), 0, SMALL)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let homes = Story::new(2, 3).homes_of(0);
        let [home, second_best, ..] = *homes.as_slice() else { return Err(format!("only {homes:?} accept objects")) };
        seen.touched(Point::FaultDiskWrite)?;
        for at in [11.0, 12.0, 30.0] {
            seen.stored_on(at, second_best)?;
        }
        let tried = put_requests(seen, home, 8.0, 35.0);
        ensure(tried == 1, || format!("the disk that had failed was tried {tried} times"))?;
        seen.whole(31.0, 7.0)?;
        seen.stored_on(40.0, home)
    },
};

/// The number of PUTs that reached the state machine of a data server in `from..until`.
fn put_requests(seen: Seen<'_>, data: crate::base::node::Node, from: f64, until: f64) -> usize {
    let inputs = seen.steps(data).filter(|(at, ..)| second(from) <= *at && *at < second(until));
    inputs.filter(|(_, input, _)| input.starts_with("request") && input.contains(": PUT")).count()
}

pub(super) const UNREADABLE: Scenario = Scenario {
    name: "an-unreadable-disk-is-no-404",
    story: "A disk cannot be read for a while. Its objects get 503 and not 404, because nobody can tell whether they \
            exist. When the disk can be read again, all objects are there.",
    plan: || {
        Story::new(1, 3)
            .at(7.0)
            .put(Data(1), 0, SMALL)
            .fault(10.0, 20.0, FaultKind::DiskReadError { node: Data(1) })
            .every(0.5, 10.5, 19.0, |story, _| story.get(Api(1), 0))
            .at(21.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultDiskRead)?;
        let unanswered = Outcome::Refused { status: 503, code: "unanswered" };
        seen.all_ended(10.5, 19.0, &unanswered)?;
        seen.whole(21.0, 7.0)
    },
};

pub(super) const BLANK: Scenario = Scenario {
    name: "a-blank-disk-under-an-old-address",
    story: "A data server comes back under its old address with an empty disk. Objects that only this server had are \
            gone, and get 404 because all data servers answer no. No old content is served, and new objects are stored \
            there.",
    plan: || {
        let story = Story::new(1, 3);
        let home = story.home_of(0);
        story
            .at(7.0)
            .put(Api(1), 0, LARGE)
            .fault(10.0, 12.0, FaultKind::BlankDisk { node: home })
            .at(15.0)
            .get(Api(1), 0)
            .at(16.0)
            .put(Api(1), 0, LARGE)
            .at(17.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let home = Story::new(1, 3).home_of(0);
        seen.touched(Point::FaultBlankDisk)?;
        seen.held_by(7.0, &[home])?;
        seen.missing(15.0)?;
        seen.stored_on(16.0, home)?;
        seen.whole(17.0, 16.0)
    },
};

pub(super) const SLOW: Scenario = Scenario {
    name: "a-slow-disk-holds-up-nobody-else",
    story: "Each step of one disk takes up to 2 s. Writes to it and reads from it are slow or get 503, but never 404. \
            Requests for objects on other disks are not affected.",
    plan: || {
        Story::new(1, 3)
            .at(7.0)
            .put(Data(1), 0, SMALL)
            .at(8.0)
            .put(Data(2), 1, SMALL)
            .fault(10.0, 50.0, FaultKind::SlowDisk { node: Data(1), up_to_us: 2_000_000 })
            .at(11.0)
            .put(Data(1), 2, SMALL)
            .every(1.0, 20.0, 40.0, |story, time| story.get(Api(1), time % 2))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultSlowDisk)?;
        seen.stored(11.0)?;
        seen.not_before(11.0, 0.02)?;
        let unanswered = Outcome::Refused { status: 503, code: "unanswered" };
        for get in seen.calls(20.0, 40.0) {
            if get.name.0 == 1 {
                seen.whole_of(get, &[seen.call(8.0)?])?;
                expect_within(get, 0.01)?;
            } else if get.outcome != unanswered {
                seen.whole_of(get, &[seen.call(7.0)?])?;
            }
        }
        Ok(())
    },
};
