//! Plans that are built by hand. All delays are constant, so that everything in the run can be calculated.

use lode_core::base::time::Instant;
use lode_sim::base::node::Node;
use lode_sim::base::trace::{Keep, MessageKind, Record};
use lode_sim::history::History;
use lode_sim::plan::validate::validate;
use lode_sim::plan::{Action, BodyFlaw, Cluster, Fault, FaultKind, Operation, Pace, Plan};
use lode_sim::run::{Run, run};
use proptest::prelude::*;
use proptest::test_runner::Config;

/// The durations in a plan.
#[derive(Debug, Clone)]
pub(crate) struct Setting {
    pub(crate) period_us: u64,
    pub(crate) expiry_us: u64,
    pub(crate) deadline_us: u64,
    pub(crate) ask_directly_us: u64,
    pub(crate) link_us: u64,
    pub(crate) bus_us: u64,
    pub(crate) disk_us: u64,
    pub(crate) reconnect_us: u64,
}

/// The number of test cases. Each run takes some milliseconds in a debug build.
pub(crate) fn cases(cases: u32) -> Config {
    Config::with_cases(cases)
}

prop_compose! {
    /// Random settings. The expiry is between these bounds, in hundredths of the heartbeat period.
    pub(crate) fn settings(least_expiry: u64, most_expiry: u64)(
        period_us in 400_000_u64..5_000_000,
        expiry in least_expiry..most_expiry,
        deadline_us in 50_000_u64..2_000_000,
        ask_directly in 100_u64..990,
        link_us in 1_u64..5_000,
        bus_us in 1_u64..10_000,
        disk_us in 1_u64..5_000,
        reconnect_us in 20_000_u64..1_500_000,
    ) -> Setting {
        let (expiry_us, ask_directly_us) = (period_us * expiry / 100, (deadline_us * ask_directly / 1000).max(10_000));
        Setting { period_us, expiry_us, deadline_us, ask_directly_us, link_us, bus_us, disk_us, reconnect_us }
    }
}

impl Setting {
    /// The default settings.
    pub(crate) const fn usual() -> Self {
        Self {
            period_us: 5_000_000,
            expiry_us: 10_000_000,
            deadline_us: 1_000_000,
            ask_directly_us: 250_000,
            link_us: 300,
            bus_us: 1_000,
            disk_us: 200,
            reconnect_us: 500_000,
        }
    }

    /// When the processes that start at the beginning are connected to the bus. API servers connect just before data
    /// servers.
    pub(crate) const fn joined_ns(&self) -> u64 {
        self.reconnect_us * 1000 / 10
    }

    /// A plan without operations and faults.
    pub(crate) fn plan(&self, apis: u16, datas: u16, seed_datas: u16) -> Plan {
        let always = |us: u64| (us, us);
        Plan {
            seed: 1,
            cluster: Cluster {
                apis,
                datas,
                seed_apis: 0,
                seed_datas,
                heartbeat_period_us: self.period_us,
                expiry_us: self.expiry_us,
                locate_deadline_us: self.deadline_us,
                ask_directly_after_us: self.ask_directly_us,
                short_patience_us: 5_000_000,
                long_patience_us: 60_000_000,
                held_body_bytes: 1 << 20,
                max_requests: 100,
                max_members: 100,
                max_direct_asks: 100,
                max_direct_asks_beside_bus: 100,
                max_attempts: 6,
                max_lookups: 100,
                disk_bytes: 1 << 40,
                reserve_bytes: 0,
                catalog: None,
            },
            pace: Pace {
                link_us: always(self.link_us),
                bus_us: always(self.bus_us),
                disk_us: always(self.disk_us),
                reconnect_us: always(self.reconnect_us),
                bytes_per_ms: 1000,
            },
            operations: Vec::new(),
            faults: Vec::new(),
            demands: lode_sim::plan::Demands::MET,
            calm_at_us: 0,
        }
    }
}

/// Adds a fault, and moves the calm to the end of the last fault.
pub(crate) fn add(plan: &mut Plan, from_us: u64, until_us: u64, kind: FaultKind) {
    plan.faults.push(Fault { from_us, until_us, kind });
    plan.faults.sort_by_key(|fault| fault.from_us);
    plan.calm_at_us = plan.calm_at_us.max(until_us);
}

/// Makes the clocks of these nodes drift by this many millionths until the calm begins.
pub(crate) fn add_drifts(plan: &mut Plan, nodes: impl Iterator<Item = Node>, ppms: &[i32]) {
    let until_us = plan.calm_at_us;
    for (node, &ppm) in nodes.zip(ppms) {
        add(plan, 0, until_us, FaultKind::ClockDrift { node, ppm });
    }
}

/// Adds a request of a client to a server.
pub(crate) fn ask(plan: &mut Plan, at_us: u64, server: Node, action: Action) {
    plan.operations.push(Operation {
        at_us,
        client: Node::Client(1),
        server,
        name: 1,
        action,
        only_if: None,
        version: None,
    });
    plan.operations.sort_by_key(|operation| operation.at_us);
    plan.calm_at_us = plan.calm_at_us.max(at_us);
}

/// A small PUT.
pub(crate) const fn small_put() -> Action {
    Action::Put { size_bytes: 10, declared: true, flaw: BodyFlaw::None }
}

/// Runs the plan, and checks that no general rule is violated.
pub(crate) fn run_of(plan: &Plan) -> Run {
    assert_eq!(validate(plan), Ok(()));
    let run = run(plan, Keep::Records);
    assert!(run.violations.is_empty(), "{:?}\n{}", run.violations, serde_json::to_string(plan).expect("JSON"));
    run
}

/// The periods in which an API server believed that a data server was alive, in nanoseconds. If it forgot the server
/// and learned of it again at the same instant, this counts as one period.
pub(crate) fn beliefs(history: &History, api: Node, member: Node) -> Vec<(u64, Option<u64>)> {
    joined(each_belief(history, api, member))
}

/// The same, but periods that follow each other without a gap are not joined.
pub(crate) fn each_belief(history: &History, api: Node, member: Node) -> Vec<(u64, Option<u64>)> {
    let of_them = history.beliefs.iter().filter(|belief| belief.api == api && belief.member == member);
    of_them.map(|belief| (belief.from.as_nanos(), belief.until.map(Instant::as_nanos))).collect()
}

/// When a data server sent heartbeats to an API server, before `end_ns`.
pub(crate) fn heartbeats(run: &Run, data: Node, api: Node, end_ns: u64) -> Vec<u64> {
    let sent = run.trace.records().iter().filter_map(|record| match record {
        Record::Message { kind: MessageKind::Heartbeat, from, to, sent, .. } if (*from, *to) == (data, api) => {
            Some(sent.as_nanos())
        }
        _ => None,
    });
    sent.filter(|sent_ns| *sent_ns < end_ns).collect()
}

/// Joins spans that follow each other without a gap.
pub(crate) fn joined(spans: Vec<(u64, Option<u64>)>) -> Vec<(u64, Option<u64>)> {
    let mut joined: Vec<(u64, Option<u64>)> = Vec::new();
    for (from, until) in spans {
        match joined.last_mut() {
            Some(last) if last.1 == Some(from) => last.1 = until,
            Some(_) | None => joined.push((from, until)),
        }
    }
    joined
}

/// The first `count` servers of one kind.
pub(crate) fn numbered(kind: fn(u16) -> Node, count: u16) -> impl Iterator<Item = Node> {
    (1..=count).map(kind)
}
