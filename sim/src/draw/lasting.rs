//! Draws the servers outside the healthy core, and their permanent faults.

use crate::base::node::Node;
use crate::draw::lanes::Lanes;
use crate::draw::stage::Stage;
use crate::draw::{Source, Streams, strength};
use crate::plan::kind::{ALWAYS, Kind, Subject};
use crate::plan::{FOREVER_US, Fault};

/// Maximum number of servers outside the core.
pub(super) const MOST: u64 = MOST_DATAS + 1;
const MOST_DATAS: u64 = 4;

/// The permanent faults of data servers. Those that are the most common causes of real outages are listed several
/// times.
const OF_DATA_SERVERS: [Kind; 16] = [
    Kind::DiskHangs,
    Kind::DiskHangs,
    Kind::Stall,
    Kind::Stall,
    Kind::NoBodies,
    Kind::SlowDisk,
    Kind::SlowLink,
    Kind::Kill,
    Kind::Pause,
    Kind::Isolated,
    Kind::Partition,
    Kind::Refused,
    Kind::Reset,
    Kind::DiskWriteError,
    Kind::DiskReadError,
    Kind::DiskFull,
];

const OF_API_SERVERS: [Kind; 3] = [Kind::Kill, Kind::Pause, Kind::Isolated];

/// In one of five runs, some servers have permanent faults: usually fewer than half of the data servers, sometimes all
/// but one. There are none in clusters with seed servers, because nothing could be promised about the core there.
pub(super) fn draw(streams: &mut impl Streams, stage: &Stage, lanes: &mut Lanes) -> Vec<Fault> {
    let cluster = &stage.cluster;
    let source = &mut streams.stream("core", 10);
    if !source.chance(200) || cluster.seed_apis + cluster.seed_datas > 0 || cluster.datas < 2 {
        return Vec::new();
    }
    let few = u64::from((cluster.datas - 1) / 2).max(1);
    let most = if source.chance(150) { u64::from(cluster.datas - 1) } else { few };
    let datas = source.between(1, most.min(MOST_DATAS));
    let first = source.below(u64::from(cluster.datas));
    let outside = (0..datas).map(|nth| Node::Data(number(first + nth, cluster.datas)));
    let api = (cluster.apis > 1 && source.chance(200)).then_some(Node::Api(cluster.apis));
    outside.chain(api).map(|node| draw_one(streams, stage, lanes, node)).collect()
}

/// Converts an index to a server number, and wraps around after the last one.
fn number(index: u64, count: u16) -> u16 {
    u16::try_from(index % u64::from(count)).unwrap_or(0) + 1
}

fn draw_one(streams: &mut impl Streams, stage: &Stage, lanes: &mut Lanes, node: Node) -> Fault {
    let source = &mut streams.stream(&format!("{node}/lasting"), 32);
    let is_api = matches!(node, Node::Api(_));
    let kinds = if is_api { OF_API_SERVERS.as_slice() } else { OF_DATA_SERVERS.as_slice() };
    let kind = source.among(kinds).unwrap_or(Kind::Kill);
    let subject = if kind == Kind::Partition {
        Subject::Link(Node::Api(number(source.below(100), stage.cluster.apis)), node)
    } else {
        Subject::Node(node)
    };
    let mut what = strength::draw_kind(source, &stage.cluster, kind, subject);
    if kind == Kind::Stall && source.chance(700) {
        what.set_strength(ALWAYS);
    }
    let from_us = source.between(0, stage.length_us);
    if let Some(lane) = what.lane() {
        lanes.claim_the_rest(lane, from_us);
    }
    Fault { from_us, until_us: FOREVER_US, kind: what }
}
