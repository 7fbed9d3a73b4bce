//! The bus may lose, delay or duplicate any message, or be down. That costs time, never data.

use std::time::Duration;

use super::sizes::{HELD, SMALL};
use super::{Scenario, Seen, Story, ensure, expect_outcome, second};
use crate::base::coverage::Point;
use crate::base::node::Node::{Api, Data};
use crate::base::trace::MarkKind;
use crate::history::Outcome;
use crate::plan::FaultKind;

pub(super) const DOWN_UNDER_LOAD: Scenario = Scenario {
    name: "broker-down-for-a-minute-under-load",
    story: "The broker is down for a minute while clients write and read. No request fails or is slow, and no data \
            server is removed: without the bus, missing heartbeats mean nothing.",
    plan: || {
        Story::new(2, 3)
            .fault(20.0, 80.0, FaultKind::BrokerDown)
            .every(0.5, 15.0, 90.0, |story, time| {
                let story = story.put(Api(1 + time % 2), time, SMALL);
                if time > 0 { story.get(Api(2 - time % 2), time - 1) } else { story }
            })
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBrokerDown)?;
        seen.all_served(15.0, 90.0)?;
        seen.all_within(15.0, 90.0, 0.02)?;
        seen.nobody_forgotten()
    },
};

pub(super) const BACK: Scenario = Scenario {
    name: "broker-back-everybody-has-a-full-expiry",
    story: "The broker is down for 40 s. When it is back, one data server cannot reach it yet. The API server does not \
            count the silence during the outage: it removes the data server only after another 10 s, and reads from it \
            over HTTP until then.",
    plan: || {
        Story::new(1, 3)
            .at(7.0)
            .put(Data(1), 0, SMALL)
            .fault(20.0, 60.0, FaultKind::BrokerDown)
            .fault(20.0, 90.0, FaultKind::BusCut { node: Data(1) })
            .at(67.0)
            .get(Api(1), 0)
            .at(100.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.nobody_forgotten_before(70.0)?;
        seen.whole(67.0, 7.0)?;
        let expected = seen.first_mark(Api(1), MarkKind::BusUp, 60.0)? + Duration::from_secs(10);
        let forgotten = seen.beliefs(Api(1), Data(1)).next().and_then(|belief| belief.until);
        ensure(forgotten == Some(expected), || format!("data-1 was removed at {forgotten:?} instead of {expected:?}"))?;
        seen.whole(100.0, 7.0)
    },
};

pub(super) const HANGS: Scenario = Scenario {
    name: "broker-hangs-and-is-given-up",
    story: "The broker hangs for half a minute: connections stay open, but no data moves. Every server gives up its \
            connection after at most 7 s. Until then, data servers that are silent on the bus are asked over HTTP \
            after 250 ms; from then on at once. No data server is removed.",
    plan: || {
        Story::new(2, 3)
            .at(7.0)
            .put(Data(1), 0, SMALL)
            .fault(22.0, 52.0, FaultKind::BrokerHangs)
            .at(23.0)
            .get(Api(1), 0)
            .at(35.0)
            .get(Api(1), 0)
            .at(36.0)
            .put(Api(2), 1, SMALL)
            .at(60.0)
            .get(Api(2), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        for node in [Api(1), Api(2), Data(1), Data(2), Data(3)] {
            let given_up = seen.first_mark(node, MarkKind::BusDown, 22.0)?;
            ensure(given_up <= second(29.0), || {
                format!("{node} gave up its connection to the broker only at {given_up:?}")
            })?;
        }
        seen.all_served(23.0, 61.0)?;
        seen.took_between(23.0, 0.25, 0.26)?;
        seen.within(35.0, 0.01)?;
        seen.within(36.0, 0.01)?;
        seen.nobody_forgotten()
    },
};

pub(super) const QUEUE_LOST: Scenario = Scenario {
    name: "queue-lost-locate-asks-directly",
    story: "The broker has lost the queue of a data server, which continues to send heartbeats. If an API server \
            searches for one of its objects, or for an object that does not exist, it asks this data server over HTTP \
            after 250 ms of silence.",
    plan: || {
        Story::new(1, 3)
            .at(7.0)
            .put(Data(1), 0, SMALL)
            .fault(10.0, 30.0, FaultKind::QueueLost { node: Data(1) })
            .at(15.0)
            .get(Api(1), 0)
            .at(16.0)
            .get(Api(1), 1)
            .at(35.0)
            .get(Api(1), 1)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.whole(15.0, 7.0)?;
        seen.missing(16.0)?;
        for at in [15.0, 16.0] {
            seen.took_between(at, 0.25, 0.26)?;
        }
        seen.missing(35.0)?;
        seen.within(35.0, 0.01)
    },
};

pub(super) const LATE_BINDING: Scenario = Scenario {
    name: "queue-bound-late-is-no-404",
    story: "A data server is connected to the broker and sends heartbeats, but its queue is bound only seconds later, \
            so it receives nothing. Meanwhile clients ask for an object that it has. This takes 250 ms longer and is \
            not answered with 404.",
    plan: || {
        Story::new(1, 2)
            .fault(0.0, 4.0, FaultKind::LateBinding { node: Data(1) })
            // Delay the first heartbeat, so that an API server is already listening when it is sent.
            .fault(0.0, 0.5, FaultKind::BusCut { node: Data(1) })
            .at(2.0)
            .put(Data(1), 0, SMALL)
            .at(3.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultLateBinding)?;
        seen.whole(3.0, 2.0)?;
        seen.took_between(3.0, 0.25, 0.26)
    },
};

pub(super) const ONE_WAY: Scenario = Scenario {
    name: "one-way-partition",
    story: "An API server can no longer reach a data server, but still receives its heartbeats over the bus. The first \
            write that belongs there takes 5 s and then goes to another data server. The next ones go there at once. \
            Reads from the unreachable data server wait until it can be reached, but not at another API server.",
    plan: || {
        let story = Story::new(2, 3);
        let home = story.home_of(0);
        story
            .at(7.0)
            .put(home, 100, SMALL)
            .fault(10.0, 30.0, FaultKind::OneWay { from: Api(1), to: home })
            .at(10.5)
            .put(Api(1), 0, HELD)
            .every(0.1, 16.0, 20.0, |story, time| story.put(Api(1), 1 + time, SMALL))
            .at(22.0)
            .get(Api(1), 100)
            .at(23.0)
            .get(Api(2), 100)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultLinkBlocked)?;
        seen.took_between(10.5, 5.0, 5.1)?;
        seen.all_served(10.0, 20.0)?;
        seen.all_within(16.0, 20.0, 0.01)?;
        seen.whole(22.0, 7.0)?;
        seen.not_before(22.0, 8.0)?;
        seen.within(23.0, 0.01)?;
        seen.whole(23.0, 7.0)
    },
};

pub(super) const DOUBLED_AND_REORDERED: Scenario = Scenario {
    name: "messages-doubled-and-reordered",
    story: "Every message on the bus arrives twice, each copy with its own delay of up to 300 ms. No data server is \
            removed because of this, no holder is listed twice, and no answer is attributed to another query.",
    plan: || {
        let mut story = Story::new(2, 3);
        for node in [Api(1), Api(2), Data(1), Data(2), Data(3)] {
            story = story.fault(8.0, 40.0, FaultKind::BusDuplicates { node, permille: 1000 }).fault(
                8.0,
                40.0,
                FaultKind::BusDelay { node, up_to_us: 300_000 },
            );
        }
        story
            .every(0.1, 9.0, 30.0, |story, time| match time % 3 {
                0 => story.put(Api(1), time / 3, SMALL),
                _ => story.get(Api(time % 3), time / 3),
            })
            .every(0.1, 31.0, 33.0, |story, name| story.locate_all(Api(1), name))
            .every(0.1, 34.0, 36.0, |story, name| story.get(Api(1), 1000 + name))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBusDelay)?;
        seen.touched(Point::FaultBusDuplicate)?;
        seen.all_served(9.0, 30.0)?;
        for call in seen.calls(31.0, 33.0) {
            let holders = seen.holdings(call.name.0).map(|holding| holding.node).collect();
            expect_outcome(call, &Outcome::Located { holders, unanswered: Vec::new() })?;
        }
        seen.all_ended(34.0, 36.0, &Outcome::Missing)?;
        seen.nobody_forgotten()
    },
};

pub(super) const LOST_MESSAGES: Scenario = Scenario {
    name: "every-message-to-one-server-lost",
    story: "For four seconds between two heartbeats, all messages to and from one data server are lost on the bus \
            without an error. All its objects are still found, and it is not considered dead.",
    plan: || {
        Story::new(1, 3)
            .at(7.0)
            .put(Data(2), 0, SMALL)
            .fault(10.5, 14.5, FaultKind::BusLoss { node: Data(2), permille: 1000 })
            .every(0.2, 10.5, 14.0, |story, time| story.get(Api(1), time % 2))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBusLoss)?;
        let put = seen.call(7.0)?;
        for call in seen.calls(10.5, 14.0) {
            if call.name == put.name { seen.whole_of(call, &[put])? } else { expect_outcome(call, &Outcome::Missing)? }
        }
        seen.nobody_forgotten()
    },
};
