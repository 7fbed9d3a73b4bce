//! What clients are told, and how soon, when an object is missing or cannot be served.

use super::sizes::{LARGE, SMALL};
use super::{Scenario, Seen, Story, ensure, expect_outcome, expect_within};
use crate::base::coverage::Point;
use crate::base::node::Node::{Api, Data};
use crate::history::{Call, Outcome};
use crate::plan::{CatalogSetup, FaultKind};

pub(super) const ONE_ROUND_TRIP: Scenario = Scenario {
    name: "missing-costs-one-round-trip",
    story: "Clients ask for objects that do not exist. With the seed each request takes a second, because its data \
            servers never send a negative answer. Lode's data servers do, so the answer takes only a round trip over \
            the bus, a few milliseconds.",
    plan: || Story::new(1, 6).every(0.1, 7.0, 12.0, |story, time| story.get(Api(1), time)).plan(),
    expect: |run| {
        let seen = Seen::new(run);
        ensure(seen.calls(7.0, 12.0).count() == 50, || "not all clients have sent their requests".to_owned())?;
        for call in seen.calls(7.0, 12.0) {
            expect_outcome(call, &Outcome::Missing)?;
            expect_within(call, 0.004)?;
        }
        Ok(())
    },
};

pub(super) const NO_404_WHILE_ONE_IS_SILENT: Scenario = Scenario {
    name: "no-404-while-one-is-silent",
    story: "One of three data servers is cut off from all other nodes, but still counts as alive. Nobody knows which \
            objects it has. So a read of an object that the others do not have waits for it, and a search gets 503. \
            The answer to a search for all holders names the silent server, and a DELETE is not confirmed.",
    plan: || {
        Story::new(1, 3)
            .at(7.0)
            .put(Data(1), 1, SMALL)
            .fault(10.6, 15.0, FaultKind::Isolated { node: Data(3) })
            .at(11.0)
            .get(Api(1), 0)
            .at(12.0)
            .locate(Api(1), 0)
            .at(12.5)
            .locate_all(Api(1), 1)
            .at(13.0)
            .delete(Api(1), 1)
            .at(20.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.missing(11.0)?;
        seen.took_between(11.0, 4.0, 5.1)?;
        seen.refused(12.0, 503, "unanswered")?;
        let one_silent = Outcome::Located { holders: vec![Data(1)], unanswered: vec![Data(3)] };
        seen.outcome(12.5, &one_silent)?;
        seen.within(12.5, 1.001)?;
        seen.refused(13.0, 503, "not_removed")?;
        seen.missing(20.0)
    },
};

pub(super) const HEAD_FIRST: Scenario = Scenario {
    name: "a-body-breaks-off-behind-its-head",
    story: "The only copies of some objects are damaged. A reader gets an error, or the head of the answer and then a \
            broken connection. In an earlier version of the simulator, the end of a body could overtake the head.",
    plan: || {
        Story::new(1, 1)
            .with_catalog(CatalogSetup::usual())
            .every(0.1, 7.0, 9.0, |story, number| story.put(Api(1), number, SMALL))
            .every(0.1, 10.0, 12.0, |story, number| {
                let at = 10.0 + f64::from(number) / 10.0;
                story.fault(at, at + 0.01, FaultKind::BitRot { node: Data(1) })
            })
            .every(0.1, 13.0, 15.0, |story, number| story.get(Api(1), number))
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        let is_whole_or_refused = |get: &&Call| matches!(get.outcome, Outcome::Body(_) | Outcome::Refused { .. });
        let mut cut = seen.calls(13.0, 15.0).filter(|get| !is_whole_or_refused(get)).peekable();
        ensure(cut.peek().is_some(), || "no body ended early".to_owned())?;
        cut.try_for_each(|get| expect_outcome(get, &Outcome::CutBody))
    },
};

pub(super) const BUSY: Scenario = Scenario {
    name: "busy-is-said-at-once",
    story: "An API server is limited to one request at a time, and gets more while it serves one. It refuses them at \
            once and asks the clients to try again later. It queues none, and the first request is not affected.",
    plan: || {
        Story::new(1, 2)
            .with(|cluster| cluster.max_requests = 1)
            .at(10.0)
            .put(Api(1), 0, LARGE)
            .at(10.02)
            .put(Api(1), 1, SMALL)
            .at(10.04)
            .get(Api(1), 0)
            .at(10.3)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.stored(10.0)?;
        for at in [10.02, 10.04] {
            seen.refused(at, 503, "busy")?;
            seen.within(at, 0.001)?;
        }
        seen.nowhere(1)?;
        seen.whole(10.3, 10.0)
    },
};

pub(super) const NOBODY_THERE: Scenario = Scenario {
    name: "no-data-server-at-all",
    story: "The only data server is gone and has been removed. Clients are told at once that there is no data server, \
            and not that their object does not exist.",
    plan: || {
        Story::new(1, 1)
            .at(7.0)
            .put(Api(1), 0, SMALL)
            .fault(10.0, 40.0, FaultKind::Kill { node: Data(1) })
            .at(25.0)
            .put(Api(1), 1, SMALL)
            .at(26.0)
            .get(Api(1), 0)
            .at(41.0)
            .get(Api(1), 0)
            .plan()
    },
    expect: |run| {
        let seen = Seen::new(run);
        seen.touched(Point::FaultKill)?;
        for at in [25.0, 26.0] {
            seen.refused(at, 503, "no_data_server")?;
            seen.within(at, 0.001)?;
        }
        seen.whole(41.0, 7.0)
    },
};
