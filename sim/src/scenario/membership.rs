//! Membership: a data server joins with its first heartbeat, and is dropped exactly when it has been silent for 10 s.

use std::time::Duration;

use lode_core::base::time::Instant;

use super::sizes::SMALL;
use super::{Scenario, Seen, Story, ensure, expect_outcome, second};
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::node::Node::{Api, Data};
use crate::base::trace::{MarkKind, MessageKind};
use crate::history::Outcome;
use crate::plan::FaultKind;

const EXPIRY: Duration = Duration::from_secs(10);

pub(super) const EXACT: Scenario = Scenario {
    name: "expiry-is-exact",
    story: "A data server is killed. Each API server removes it exactly 10 s after the last heartbeat that it \
            received, and not at the next regular check.",
    plan: || Story::new(3, 2).fault(17.0, 40.0, FaultKind::Kill { node: Data(2) }).plan(),
    expect: |run| {
        let seen = Seen::new(run);
        [Api(1), Api(2), Api(3)].into_iter().try_for_each(|api| forgotten_after(seen, api, EXPIRY, Duration::ZERO))
    },
};

pub(super) const EXACT_BY_ITS_OWN_CLOCK: Scenario = Scenario {
    name: "expiry-is-exact-by-a-drifting-clock",
    story: "The clock of one API server is a quarter too fast, and that of another a fifth too slow. Each removes a \
            dead data server after 10 s of its own time, which are 8 s and 12.5 s of real time.",
    plan: || {
        Story::new(2, 2)
            .fault(1.0, 60.0, FaultKind::ClockDrift { node: Api(1), ppm: 250_000 })
            .fault(1.0, 60.0, FaultKind::ClockDrift { node: Api(2), ppm: -200_000 })
            .fault(17.0, 40.0, FaultKind::Kill { node: Data(2) })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        // Two clocks that count nanoseconds may differ by a nanosecond or two after rounding.
        let rounding = Duration::from_nanos(2);
        forgotten_after(seen, Api(1), Duration::from_secs(8), rounding)?;
        forgotten_after(seen, Api(2), Duration::from_millis(12_500), rounding)
    },
};

/// Checks that the API server first forgot data-2 exactly `silence` after the last heartbeat that it received from it.
fn forgotten_after(seen: Seen<'_>, api: Node, silence: Duration, rounding: Duration) -> Result<(), String> {
    let belief = seen.beliefs(api, Data(2)).next().ok_or_else(|| format!("{api} never knew data-2"))?;
    let until = belief.until.ok_or_else(|| format!("{api} has not removed data-2"))?;
    let heard = seen.messages(MessageKind::Heartbeat, Data(2), api).map(|(_, arrived)| arrived);
    let last = heard.filter(|arrived| *arrived <= until).max().unwrap_or(Instant::START);
    let silent = until - last;
    ensure(silent.abs_diff(silence) <= rounding, || {
        format!("{api} removed data-2 at {until:?}, {silent:?} after the last heartbeat instead of {silence:?}")
    })
}

pub(super) const HELLO: Scenario = Scenario {
    name: "hello-knows-all-at-once",
    story: "An API server starts just after all data servers have sent their heartbeats; the next ones are due in 4 s. \
            It asks for heartbeats and knows all data servers at once. Its first write succeeds half a second later.",
    plan: || {
        Story::new(2, 4)
            .fault(20.5, 21.0, FaultKind::Kill { node: Api(1) })
            .at(21.5)
            .put(Api(1), 0, SMALL)
            .at(21.6)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        for data in (1..=4).map(Data) {
            let beats_itself = seen.heard(Api(2), data, 20.5, 20.99).is_ok();
            ensure(!beats_itself, || format!("{data} sends a regular heartbeat just then"))?;
            let from = seen.beliefs(Api(1), data).map(|belief| belief.from).find(|from| *from >= second(20.5));
            ensure(from.is_some_and(|from| from < second(21.4)), || format!("{data} is known only from {from:?} on"))?;
        }
        seen.stored(21.5)?;
        seen.whole(21.6, 21.5)
    },
};

pub(super) const JOINS: Scenario = Scenario {
    name: "a-new-data-server-is-used-at-once",
    story: "A data server is started, and no configuration is changed. Half a second later every API server knows it \
            and stores objects there.",
    plan: || {
        let story = Story::new(2, 3);
        let home = story.home_of(0);
        story
            .fault(0.0, 20.0, FaultKind::StartsLate { node: home })
            .at(19.0)
            .put(Api(1), 1, SMALL)
            .at(20.6)
            .put(Api(2), 0, SMALL)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let newcomer = Story::new(2, 3).home_of(0);
        for api in [Api(1), Api(2)] {
            let from = seen.beliefs(api, newcomer).next().map(|belief| belief.from);
            let in_time = from.is_some_and(|from| second(20.0) < from && from < second(20.5));
            ensure(in_time, || format!("{api} has known {newcomer} since {from:?}"))?;
        }
        seen.stored(19.0)?;
        seen.stored_on(20.6, newcomer)
    },
};

pub(super) const RESTARTED: Scenario = Scenario {
    name: "restarted-within-the-expiry",
    story: "A data server is restarted and is away for 2 s. It is never removed, and no write fails during that time. \
            Its objects get 503 while it is away, and are complete as soon as it is back.",
    plan: || {
        let story = Story::new(1, 3);
        let home = story.home_of(0);
        story
            .at(7.0)
            .put(Api(1), 0, SMALL)
            .fault(12.0, 14.0, FaultKind::Kill { node: home })
            .at(12.5)
            .get(Api(1), 0)
            .every(0.1, 12.6, 14.0, |story, time| story.put(Api(1), 1 + time, SMALL))
            .at(14.1)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.refused(12.5, 503, "unanswered")?;
        seen.within(12.5, 0.3)?;
        seen.all_served(12.6, 14.0)?;
        seen.whole(14.1, 7.0)?;
        seen.nobody_forgotten()
    },
};

pub(super) const PAUSED: Scenario = Scenario {
    name: "a-paused-data-server",
    story: "A data server is suspended for 18 s. Reads of its objects wait until it is removed, and get 503. After it has \
            been removed they get 404, because all known data servers answer no. When it continues, they are complete. \
            The first write waits 5 s for it, and no write fails.",
    plan: || {
        let story = Story::new(1, 3);
        let home = story.home_of(0);
        story
            .at(7.0)
            .put(Api(1), 0, SMALL)
            .fault(12.0, 30.0, FaultKind::Pause { node: home })
            .at(12.5)
            .get(Api(1), 0)
            .every(0.5, 13.0, 30.0, |story, time| story.put(Api(1), 1 + time, SMALL))
            .at(28.25)
            .get(Api(1), 0)
            .at(31.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let paused = Story::new(1, 3).home_of(0);
        seen.touched(Point::FaultPause)?;
        seen.refused(12.5, 503, "unanswered")?;
        seen.within(12.5, 10.5)?;
        for put in seen.calls(13.0, 30.0).filter(|call| call.name.0 > 0) {
            expect_outcome(put, &Outcome::Stored)?;
        }
        let forgotten = seen.beliefs(Api(1), paused).next().and_then(|belief| belief.until);
        ensure(forgotten.is_some_and(|at| at < second(22.0)), || format!("{paused} was removed at {forgotten:?}"))?;
        seen.missing(28.25)?;
        seen.whole(31.0, 7.0)
    },
};

pub(super) const WALL_CLOCKS_STEP: Scenario = Scenario {
    name: "wall-clocks-step",
    story: "The wall clock of an API server is set back by a day, and that of a data server forward by a year. Then \
            the data server is restarted. Nothing depends on the time of day: no data server is removed, and all \
            requests succeed.",
    plan: || {
        const DAY_US: i64 = 24 * 60 * 60 * 1_000_000;
        Story::new(1, 2)
            .fault(10.0, 50.0, FaultKind::WallClockStep { node: Api(1), by_us: -DAY_US })
            .fault(10.0, 50.0, FaultKind::WallClockStep { node: Data(1), by_us: 365 * DAY_US })
            .every(0.5, 9.0, 30.0, |story, time| story.put(Api(1), time, SMALL))
            .every(0.5, 9.4, 30.0, |story, time| story.get(Api(1), time))
            .fault(35.0, 36.0, FaultKind::Kill { node: Data(1) })
            .every(0.1, 38.0, 40.0, |story, time| story.get(Api(1), time))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultWallClockStep)?;
        seen.all_served(9.0, 40.0)?;
        seen.nobody_forgotten()
    },
};

pub(super) const CLOCK_STANDS_STILL: Scenario = Scenario {
    name: "a-clock-that-stands-still",
    story: "The clock of an API server stands still for 20 s while its process works. Meanwhile a data server dies. \
            Without time passing, no silence is noticed, so the data server is removed later by as much as the clock \
            stood still. Reads and writes continue.",
    plan: || {
        Story::new(2, 2)
            .fault(17.0, 37.0, FaultKind::ClockPause { node: Api(1) })
            .fault(18.0, 60.0, FaultKind::Kill { node: Data(2) })
            .every(0.5, 19.0, 36.0, |story, time| story.put(Api(1), time, SMALL))
            .every(0.5, 19.4, 36.0, |story, time| story.get(Api(1), time))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let rounding = Duration::from_nanos(2);
        forgotten_after(seen, Api(1), EXPIRY + Duration::from_secs(20), rounding)?;
        forgotten_after(seen, Api(2), EXPIRY, rounding)?;
        seen.first_mark(Api(1), MarkKind::Expired, 17.0)?;
        seen.all_served(19.0, 36.0)
    },
};

pub(super) const CLOCK_CHANGES_IN_A_PAUSE: Scenario = Scenario {
    name: "a-clock-that-changes-its-speed-in-a-pause",
    story: "A data server is suspended for 13 s, and its clock runs faster from the middle of that time on. The two \
            heartbeats that were due are sent as one, when the process continues and not earlier. An earlier version \
            of the simulator went back in time here.",
    plan: || {
        Story::new(1, 2)
            .fault(11.0, 24.0, FaultKind::Pause { node: Data(1) })
            .fault(18.0, 40.0, FaultKind::ClockDrift { node: Data(1), ppm: 1000 })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let mut said = seen.messages(MessageKind::Heartbeat, Data(1), Api(1)).map(|(sent, _)| sent);
        let next = said.find(|sent| *sent >= second(11.0));
        let goes_on = second(24.0)..second(24.001);
        ensure(next.is_some_and(|next| goes_on.contains(&next)), || format!("it sent its next heartbeat at {next:?}"))?;
        ensure(said.next().is_some_and(|next| next >= second(28.9)), || "it sent two heartbeats".to_owned())
    },
};
