//! Gives a third of the plans with a catalog erasure codes, which operators change during the faults.

use lode_core::erasure::{Code, Redundancy};

use super::{Source, cluster};
use crate::node::Node;
use crate::plan::{Action, Operation, Plan, Scope};

/// Maximum number of settings in a plan.
pub(super) const MOST_OPERATIONS: u64 = 5;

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
    for nth in 0..source.between(1, MOST_OPERATIONS) {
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
    operations.sort_by_key(|operation| operation.at_us);
}

/// A few codes are too wide for the cluster.
fn draw_code(source: &mut impl Source, datas: u16) -> Option<Code> {
    let most = usize::from(datas) + source.odds(0, &[(100, 2)]);
    let codes = CODES.into_iter().filter_map(|(data, parity)| Code::new(data, parity).ok());
    source.among(&codes.filter(|code| code.total() <= most).collect::<Vec<_>>())
}
