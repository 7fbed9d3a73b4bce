//! The plans of the study.

use serde::Serialize;

use crate::base::chance;
use crate::base::node::Node;
use crate::draw::steady::SETTLED_US;
use crate::plan::{Action, BodyFlaw, CatalogSetup, Cluster, Demands, Fault, FaultKind, Operation, Pace, Plan};

/// The size of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Size {
    pub datas: u16,
    /// API servers.
    pub apis: u16,
}

/// The sizes of the study.
pub const SIZES: [Size; 6] = [
    Size { datas: 6, apis: 2 },
    Size { datas: 24, apis: 2 },
    Size { datas: 96, apis: 2 },
    Size { datas: 300, apis: 2 },
    Size { datas: 1000, apis: 2 },
    Size { datas: 1000, apis: 100 },
];

/// Length of the shorter quiet run: long enough for the heartbeats to settle into their period.
pub const QUIET_SHORT_US: u64 = 30_000_000;
/// Length of the longer quiet run. The difference is a whole number of heartbeat periods.
pub const QUIET_LONG_US: u64 = 90_000_000;

/// Number of data servers that are killed in a run.
const KILLS: u16 = 240;
/// How long a killed server is down: longer than its detection can take.
const GONE_US: u64 = 20_000_000;
/// The period in which the first of them are killed.
const FIRST_KILLS_US: u64 = 60_000_000;

const PRESENT: u16 = 10;
const MISSING: u16 = 5;
const ROUNDS: u16 = 200;
const BETWEEN_READS_US: u64 = 10_000;
const BODY_BYTES: u64 = 1_000;

/// A cluster without any operations or faults.
#[must_use]
pub fn quiet(size: Size, lasting_us: u64) -> Plan {
    Plan {
        seed: 1,
        cluster: Cluster { apis: size.apis, datas: size.datas, ..Cluster::usual() },
        pace: Pace::usual(),
        operations: Vec::new(),
        faults: Vec::new(),
        demands: Demands::MET,
        calm_at_us: lasting_us,
    }
}

/// Data servers are killed at different times and restart after a while.
#[must_use]
pub fn killing(size: Size) -> Plan {
    let mut chance = chance::stream(1, "scale/kills");
    let mut faults = Vec::new();
    for data in 1..=size.datas.min(KILLS) {
        let mut from_us = SETTLED_US + chance.u64(0..FIRST_KILLS_US);
        for _ in 0..KILLS.div_ceil(size.datas) {
            faults.push(Fault {
                from_us,
                until_us: from_us + GONE_US,
                kind: FaultKind::Kill { node: Node::Data(data) },
            });
            // At least two heartbeat periods, so that the server is known again.
            from_us += GONE_US + 10_000_000 + chance.u64(0..10_000_000);
        }
    }
    faults.sort_by_key(|fault| fault.from_us);
    let over_us = faults.iter().map(|fault| fault.until_us).max().unwrap_or(SETTLED_US);
    Plan { faults, ..quiet(size, over_us) }
}

/// Some objects are stored. Then existing and missing objects are read and located in turn.
#[must_use]
pub fn reading(size: Size) -> Plan {
    let stored =
        (0..PRESENT).map(|name| (name, Action::Put { size_bytes: BODY_BYTES, declared: true, flaw: BodyFlaw::None }));
    let reads = (0..ROUNDS).flat_map(|round| {
        let (present, missing) = (round % PRESENT, PRESENT + round % MISSING);
        let get = Action::Get { range: None, hangs_up: false };
        [(present, get), (present, Action::Locate { all: false }), (missing, get)]
    });
    let operations = one_by_one(size, stored.chain(reads));
    let over_us = operations.last().map_or(SETTLED_US, |operation| operation.at_us);
    Plan { operations, ..quiet(size, over_us) }
}

/// Three runs of a cluster with a catalog: in the first, objects are stored; in the second, each is stored again; in
/// the third, each is also read. All runs last equally long, and the same objects are read at the end. Old versions are
/// kept.
#[must_use]
pub fn versions(size: Size) -> [Plan; 3] {
    let put = Action::Put { size_bytes: BODY_BYTES, declared: true, flaw: BodyFlaw::None };
    let get = Action::Get { range: None, hangs_up: false };
    let actions = [put, put, get].into_iter().flat_map(|action| (0..ROUNDS).map(move |name| (name, action)));
    let operations = one_by_one(size, actions);
    let over_us = operations.last().map_or(SETTLED_US, |operation| operation.at_us);
    [ROUNDS, 2 * ROUNDS, 3 * ROUNDS].map(|count| {
        let mut plan = quiet(size, over_us);
        plan.cluster.catalog = Some(CatalogSetup { old_versions: None, ..CatalogSetup::usual() });
        plan.operations = operations.iter().take(count.into()).cloned().collect();
        plan
    })
}

/// The operations one after another, each through the next API server.
fn one_by_one(size: Size, actions: impl Iterator<Item = (u16, Action)>) -> Vec<Operation> {
    let times = (0..).map(|number| SETTLED_US + number * BETWEEN_READS_US);
    let operation = |((name, action), (at_us, api))| Operation {
        at_us,
        client: Node::Client(1 + name),
        server: Node::Api(api),
        name,
        action,
        only_if: None,
        version: None,
    };
    actions.zip(times.zip((1..=size.apis).cycle())).map(operation).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::validate::validate;
    use crate::scale::SIZES;

    #[test]
    fn they_can_be_run() {
        for size in SIZES {
            let plans = [quiet(size, QUIET_SHORT_US), killing(size), reading(size)];
            for plan in plans.into_iter().chain(versions(size)) {
                assert_eq!(validate(&plan), Ok(()), "{size:?}");
            }
        }
    }
}
