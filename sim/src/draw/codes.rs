//! Gives a third of the plans with a catalog erasure codes, which operators change during the faults.

use lode_core::redundancy::erasure::{CELL_BYTES, Code, Redundancy};

use super::{Source, cluster};
use crate::base::node::Node;
use crate::plan::{Action, BodyFlaw, Cluster, Operation, Plan, Scope};

pub(super) const MOST_SETTINGS: u64 = 5;
pub(super) const TRANSFERS: u64 = 24;
const OBJECTS: u16 = 4;

/// Data shards and parity shards.
const CODES: [(usize, usize); 7] = [(2, 1), (2, 2), (3, 1), (3, 2), (2, 3), (4, 2), (5, 3)];

pub(super) fn add_to(plan: &mut Plan, source: &mut impl Source) {
    let Plan { cluster, operations, faults, calm_at_us, .. } = plan;
    let Some(setup) = cluster.catalog.as_mut().filter(|_| source.chance(333)) else { return };
    setup.upkeep.get_or_insert_with(|| cluster::draw_upkeep(source));
    cluster.datas = cluster.datas.max(source.odds(3, &[(200, 4), (200, 6), (100, 7)]));

    let of_s3 = operations.iter().filter(|operation| matches!(operation.action, Action::S3(_)));
    let keys: Vec<u16> = of_s3.map(|operation| operation.name).collect();
    let fault_times: Vec<u64> = faults.iter().map(|fault| fault.from_us).collect();
    let apis: Vec<Node> = (1..=cluster.apis).map(Node::Api).collect();
    for nth in 0..source.between(1, MOST_SETTINGS) {
        let at_us = match source.among(&fault_times) {
            _ if nth == 0 && source.chance(650) => 0,
            // The fault then meets the conversion.
            Some(from_us) if source.chance(500) => from_us.saturating_sub(source.spread(1_000, 5_000_000)),
            Some(_) | None => source.between(0, *calm_at_us),
        };
        let (of, name) = match source.among(&keys) {
            Some(key) if source.chance(300) => (Scope::S3Bucket, key),
            Some(_) | None => (source.odds(Scope::Cluster, &[(200, Scope::Objects)]), 0),
        };
        let to = match if nth == 0 { 0 } else { source.below(10) } {
            0..5 => draw_code(source, cluster.datas).map(Redundancy::Code),
            5..9 => Some(Redundancy::Copies(source.odds(3, &[(300, 2), (150, 1), (100, 4)]))),
            _ => None,
        };
        let (server, action) = (source.among(&apis).unwrap_or(Node::Api(1)), Action::SetRedundancy { of, to });
        operations.push(Operation {
            at_us,
            client: Node::Client(1),
            server,
            name,
            action,
            only_if: None,
            version: None,
        });
    }
    add_transfers(plan, &apis, source);
    plan.operations.sort_by_key(|operation| operation.at_us);
}

/// Adds large objects that stay, and reads and writes of them that meet faults. Small disks would have no room for them.
fn add_transfers(plan: &mut Plan, apis: &[Node], source: &mut impl Source) {
    let resizes = |operation: &Operation| matches!(operation.action, Action::ResizeDisk { .. });
    if plan.cluster.disk_bytes < Cluster::usual().disk_bytes || plan.operations.iter().any(resizes) {
        return;
    }
    let first_name = plan.operations.iter().map(|operation| operation.name + 1).max().unwrap_or(0);
    let size_bytes = source.spread(CELL_BYTES / 32, 6 * CELL_BYTES);
    let takes_us = size_bytes * 500 / plan.pace.bytes_per_ms + 6 * plan.pace.link_us.1 + 2 * plan.pace.disk_us.1;
    let faults: Vec<_> = plan.faults.iter().map(|fault| (fault.from_us, fault.until_us.min(plan.calm_at_us))).collect();
    for (nth, name) in (0..TRANSFERS).zip((first_name..first_name + OBJECTS).cycle()) {
        let is_first = nth < u64::from(OBJECTS);
        let at_us = match source.among(&faults) {
            _ if is_first => source.between(0, plan.calm_at_us / 4),
            Some((from_us, _)) if source.chance(400) => from_us.saturating_sub(source.below(takes_us)),
            Some((from_us, until_us)) => source.between(from_us, until_us),
            None => source.between(0, plan.calm_at_us),
        };
        let action = if is_first || source.chance(200) {
            Action::Put { size_bytes, declared: source.chance(700), flaw: BodyFlaw::None }
        } else {
            let first = source.below(size_bytes);
            Action::Get {
                range: source.chance(400).then(|| (first, first + source.spread(1, size_bytes))),
                hangs_up: false,
            }
        };
        let (client, server) = (Node::Client(1), source.among(apis).unwrap_or(Node::Api(1)));
        plan.operations.push(Operation { at_us, client, server, name, action, only_if: None, version: None });
    }
}

/// A few codes are too wide for the cluster.
fn draw_code(source: &mut impl Source, datas: u16) -> Option<Code> {
    let most = usize::from(datas) + source.odds(0, &[(100, 2)]);
    let codes = CODES.into_iter().filter_map(|(data, parity)| Code::new(data, parity).ok());
    source.among(&codes.filter(|code| code.total() <= most).collect::<Vec<_>>())
}
