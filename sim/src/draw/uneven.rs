//! Makes the disks of some plans uneven, so that copies move during the faults: objects that stay are added, and the disks shrink
//! to different sizes. Each still has room for everything.

use super::{MOST_OPERATIONS, Source};
use crate::base::node::Node;
use crate::plan::{Action, BodyFlaw, Cluster, Fault, Operation, Plan};

const OBJECTS: u16 = 20;

pub(super) fn add_to(plan: &mut Plan, source: &mut impl Source) {
    let Plan { cluster, operations, faults, calm_at_us, .. } = plan;
    let bytes =
        |operations: &[Operation]| operations.iter().map(|operation| operation.action.body_bytes()).sum::<u64>();
    let fits = cluster.catalog.is_some_and(|setup| setup.upkeep.is_some() && setup.copies < cluster.datas)
        && cluster.disk_bytes == Cluster::usual().disk_bytes
        && !faults.iter().any(Fault::is_lasting)
        && bytes(operations) < 8 << 20
        && operations.len() as u64 + u64::from(OBJECTS + cluster.datas + 2) <= MOST_OPERATIONS;
    if !fits || !source.chance(600) {
        return;
    }
    let operation = |at_us, server, name, action| Operation {
        at_us,
        client: Node::Client(1),
        server,
        name,
        action,
        only_if: None,
        version: None,
    };
    let first_name = operations.iter().map(|operation| operation.name + 1).max().unwrap_or(0);
    let most_bytes = 50_000 + bytes(operations) / 8;
    for name in first_name..first_name + OBJECTS {
        let put = Action::Put { size_bytes: source.between(1, most_bytes), declared: true, flaw: BodyFlaw::None };
        operations.push(operation(source.between(0, *calm_at_us / 2), Node::Api(1), name, put));
    }
    cluster.reserve_bytes = 0;
    let least_bytes = 2 * bytes(operations) + most_bytes;
    for node in (1..=cluster.datas).map(Node::Data) {
        let resize = Action::ResizeDisk { total_bytes: source.spread(least_bytes, 4 * least_bytes) };
        operations.push(operation(source.between(*calm_at_us / 4, *calm_at_us / 2), node, 0, resize));
    }
    if source.chance(300) {
        let from_us = source.between(0, *calm_at_us);
        operations.push(operation(from_us, Node::Data(1), 0, Action::PauseRebalancing));
        operations.push(operation(source.between(from_us, *calm_at_us), Node::Data(1), 0, Action::ResumeRebalancing));
    }
    operations.sort_by_key(|operation| operation.at_us);
}
