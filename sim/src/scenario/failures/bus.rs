//! Failures of the seed that involve the message bus or cluster membership.

use crate::base::coverage::Point;
use crate::base::node::Node::{Api, Data};
use crate::base::trace::{MarkKind, MessageKind};
use crate::history::Outcome;
use crate::plan::FaultKind;
use crate::scenario::sizes::{LARGE, SMALL};
use crate::scenario::{Scenario, Seen, Story, ensure, expect_within, second};

pub(in crate::scenario) const BROKER_RESTART: Scenario = Scenario {
    name: "failure-01-broker-restart",
    story: "The broker restarts. The seed's data servers all exit, and its API servers never receive a heartbeat \
            again. Lode's servers continue to work, remove no data server, and receive heartbeats again afterwards.",
    plan: || {
        Story::new(2, 3)
            .at(7.0)
            .put(Api(1), 0, SMALL)
            .fault(10.0, 12.0, FaultKind::BrokerDown)
            .at(11.0)
            .get(Api(2), 0)
            .at(11.5)
            .put(Api(1), 1, SMALL)
            .at(30.0)
            .get(Api(2), 1)
            .at(31.0)
            .put(Api(2), 2, SMALL)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBrokerDown)?;
        seen.all_served(7.0, 32.0)?;
        seen.nobody_ended()?;
        seen.nobody_forgotten()?;
        for (api, data) in [(1, 1), (1, 2), (1, 3), (2, 1), (2, 2), (2, 3)] {
            seen.heard(Api(api), Data(data), 12.0, 20.0)?;
        }
        Ok(())
    },
};

pub(in crate::scenario) const NO_BROKER_AT_THE_START: Scenario = Scenario {
    name: "failure-02-no-broker-at-the-start",
    story: "All servers start before the broker. The seed's servers panic. Lode's API servers report that no data \
            server is known, and work as soon as the broker is there.",
    plan: || {
        Story::new(2, 3)
            .fault(0.0, 20.0, FaultKind::BrokerDown)
            .at(8.0)
            .put(Api(1), 0, SMALL)
            .at(9.0)
            .get(Api(2), 0)
            .at(21.5)
            .put(Api(1), 0, SMALL)
            .at(22.0)
            .get(Api(2), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.nobody_ended()?;
        seen.refused(8.0, 503, "no_data_server")?;
        seen.refused(9.0, 503, "no_data_server")?;
        seen.within(8.0, 0.01)?;
        seen.stored(21.5)?;
        seen.whole(22.0, 21.5)
    },
};

pub(in crate::scenario) const MALFORMED_MESSAGES: Scenario = Scenario {
    name: "failure-10-malformed-messages",
    story: "For five seconds all messages from the bus are corrupted. Then there are heartbeats from a data server \
            that cannot be reached. One such message stops every seed server that receives it, and the false address \
            makes its PUTs fail. Lode drops the messages, asks the data servers over HTTP, and stores objects \
            elsewhere.",
    plan: || {
        let everybody = [Api(1), Api(2), Data(1), Data(2), Data(3)];
        Story::new(2, 3)
            .at(7.0)
            .put(Data(1), 0, SMALL)
            .fault_of_each(everybody, 10.0, 15.0, |node| FaultKind::BusMalformed { node, permille: 1000 })
            .every(0.1, 10.0, 14.0, |story, time| story.get(Api(1 + time % 2), 0))
            .fault(20.0, 40.0, FaultKind::Refused { node: Data(1) })
            .every(0.5, 20.5, 39.0, |story, time| story.put(Api(1 + time % 2), 1 + time, SMALL))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBusMalformed)?;
        seen.touched(Point::FaultRefused)?;
        seen.nobody_ended()?;
        let mut believed = run.history.beliefs.iter().map(|belief| belief.member);
        let stranger = believed.find(|member| !matches!(member, Data(1..=3)));
        ensure(stranger.is_none(), || format!("a message was accepted as a heartbeat from {stranger:?}"))?;
        seen.all_served(10.0, 40.0)
    },
};

pub(in crate::scenario) const QUEUES_LEFT_BEHIND: Scenario = Scenario {
    name: "failure-13-queues-left-behind",
    story: "An API server is restarted again and again, also during queries. Each start of a seed server leaves a \
            queue on the broker that is never removed. Lode removes each queue that it has created, or loses it \
            together with its connection.",
    plan: || {
        let mut story = Story::new(1, 2);
        for at in [10.0, 15.0, 20.0, 25.0] {
            // No data server has the object, and the API server has just started, so the query stays open for a second.
            let ask = |story: Story, before| story.at(at - before).get(Api(1), 0);
            story = ask(ask(story, 2.5), 0.5).fault(at, at + 1.0, FaultKind::Kill { node: Api(1) });
        }
        story.at(28.0).get(Api(1), 0).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let (made, left) = queues_of_its_own(seen);
        ensure(made >= 7, || format!("only {made} queries had their own queue"))?;
        ensure(left == 0, || format!("{left} of {made} queues were left behind"))?;
        seen.missing(28.0)
    },
};

/// Returns how many queries api-1 sent with a reply queue of their own, and how many of those queues were left behind.
/// A queue is left behind if neither api-1 removed it nor the broker did when the connection closed.
fn queues_of_its_own(seen: Seen<'_>) -> (usize, usize) {
    let (mut made, mut left) = (0, 0);
    let mut ends: Vec<_> = seen.marks(MarkKind::Stopped).filter(|(node, ..)| *node == Api(1)).collect();
    for (at, _, effects) in seen.steps(Api(1)) {
        if ends.first().is_some_and(|(_, ended, _)| *ended < at) {
            ends.remove(0);
            left = 0;
        }
        let count = |what: &str| effects.iter().filter(|effect| effect.contains(what)).count();
        made += count("with its own queue");
        left = left + count("with its own queue") - count("delete the queue");
    }
    (made, left)
}

pub(in crate::scenario) const ALL_DATA_SERVERS_PAUSED: Scenario = Scenario {
    name: "failure-14-all-data-servers-paused",
    story: "All data servers are suspended for half a minute. With the seed a PUT hangs without a time limit, and \
            afterwards some data servers no longer receive messages. Lode answers 503 after waiting 5 s for each data \
            server, and at once when all have been removed. Afterwards all data servers answer on the bus again.",
    plan: || {
        Story::new(1, 3)
            .fault_of_each((1..=3).map(Data), 10.0, 40.0, |node| FaultKind::Pause { node })
            .at(7.0)
            .put(Api(1), 0, SMALL)
            .at(10.5)
            .put(Api(1), 1, SMALL)
            .at(11.0)
            .get(Api(1), 0)
            .at(30.0)
            .put(Api(1), 2, SMALL)
            .at(50.0)
            .put(Api(1), 3, SMALL)
            .at(51.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.refused(10.5, 503, "not_stored")?;
        seen.within(10.5, 15.1)?;
        seen.refused(11.0, 503, "unanswered")?;
        seen.within(11.0, 10.0)?;
        seen.refused(30.0, 503, "no_data_server")?;
        seen.within(30.0, 0.01)?;
        seen.stored(50.0)?;
        seen.whole(51.0, 7.0)?;
        for data in 1..=3 {
            let answered = seen.messages(MessageKind::Answer, Data(data), Api(1)).any(|(sent, _)| sent >= second(51.0));
            ensure(answered, || format!("data-{data} no longer answers on the bus"))?;
        }
        Ok(())
    },
};

pub(in crate::scenario) const FIFTY_READERS_AT_ONCE: Scenario = Scenario {
    name: "failure-15-fifty-readers-at-once",
    story: "Fifty clients read at the same time. The seed opens fifty connections to the broker and keeps each for a \
            second. Lode sends fifty queries over its one connection, and each client has its object within a few \
            milliseconds.",
    plan: || {
        let story = Story::new(1, 3).at(7.0).put(Api(1), 0, SMALL).at(10.0);
        (0..50).fold(story, |story, _| story.get(Api(1), 0)).plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let put = seen.call(7.0)?;
        let gets: Vec<_> = seen.calls(10.0, 10.1).collect();
        ensure(gets.len() == 50, || format!("{} clients read at once", gets.len()))?;
        for get in gets {
            seen.whole_of(get, &[put])?;
            expect_within(get, 0.01)?;
        }
        let connections = seen.marks(MarkKind::BusUp).filter(|(node, ..)| *node == Api(1)).count();
        ensure(connections == 1, || format!("api-1 has opened {connections} connections"))?;
        let (of_their_own, _) = queues_of_its_own(seen);
        ensure(of_their_own == 0, || format!("{of_their_own} queries had their own queue"))
    },
};

pub(in crate::scenario) const TRAVERSAL: Scenario = Scenario {
    name: "failure-11-question-about-another-file",
    story: "A data server receives corrupted queries, some with dots and slashes. The seed looks for any file on the \
            machine. Lode searches its disk only for valid names and answers no other queries, so it is asked again \
            over HTTP.",
    plan: || {
        Story::new(1, 2)
            .at(7.0)
            .put(Data(1), 0, LARGE)
            .fault(10.0, 30.0, FaultKind::BusMalformed { node: Data(1), permille: 1000 })
            .every(0.25, 10.0, 29.0, |story, _| story.locate(Api(1), 0))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultBusMalformed)?;
        let at_its_holder = Outcome::Located { holders: vec![Data(1)], unanswered: Vec::new() };
        seen.all_ended(10.0, 30.0, &at_its_holder)?;
        let during = second(10.0)..second(30.0);
        let asked = |what: &'static str| {
            seen.steps(Data(1)).filter(|(at, ..)| during.contains(at)).filter(move |(_, input, _)| input.contains(what))
        };
        ensure(asked("/etc/passwd").count() > 0, || "no query asked for another file".to_owned())?;
        match asked("asked:").find(|(.., effects)| !effects.is_empty()) {
            Some((at, input, effects)) => Err(format!("at {at:?} data-1 was {input}, and did: {}", effects.join("; "))),
            None => Ok(()),
        }
    },
};
