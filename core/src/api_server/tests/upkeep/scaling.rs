//! Batches, and the division of the work among API servers.

use alloc::format;
use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use super::stories::MINUTE;
use crate::api_server::ApiServer;
use crate::api_server::messages::ApiInput;
use crate::api_server::tests::bench::address;
use crate::base::id::Incarnation;
use crate::cluster::bus::BusEvent;
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::redundancy::copies::Copies;

const SECOND: Duration = Duration::from_secs(1);

fn filled(apis: u64, page: usize) -> Cluster {
    let (audit_every, garbage_age, set_aside_for) = (10 * MINUTE, 10 * MINUTE, 100 * MINUTE);
    let config = UpkeepConfig { page, max_waiting: 2000, audit_every, garbage_age, set_aside_for, ..upkeep() };
    let mut cluster = Cluster::of(apis, 4, 3, &config);
    (0..400).for_each(|number| _ = cluster.put(&format!("o{number}"), &[1, 2, 3]));
    cluster
}

#[test]
fn small_blobs_are_drained_and_collected_with_few_requests() {
    let mut cluster = filled(1, 200);
    cluster.pass(MINUTE);
    cluster.effects = 0;
    cluster.drained.insert(address(1));
    cluster.pass(6 * SECOND);
    assert_eq!([1, 4].map(|number| cluster.disks[&address(number)].len()), [0, 400]);
    (0..400).for_each(|number| _ = cluster.put(&format!("o{number}"), &[2, 3, 4]));
    cluster.pass(11 * SECOND);
    assert_eq!(cluster.apis[0].upkeep().unwrap().counters.garbage_removed, 1200);
    assert!(cluster.effects < 120, "{}", cluster.effects);
}

#[test]
fn three_api_servers_ask_hardly_more_than_one_and_each_knows_everything() {
    let [one, three] = [1, 3].map(|apis| {
        let mut cluster = filled(apis, 10);
        cluster.upload(&[1, 2]);
        cluster.pass(15 * MINUTE);
        cluster.stops(2);
        cluster.starts(2);
        cluster.pass(10 * MINUTE);
        for api in &cluster.apis {
            let report = api.upkeep().unwrap();
            let audited = report.audited.unwrap();
            assert_eq!((audited.tally.by_copies, report.set_aside.copies), ([(3, 400)].into(), 2));
            assert!(cluster.now - audited.at <= 10 * MINUTE);
            assert_eq!(api.survival(cluster.now), cluster.apis[0].survival(cluster.now));
        }
        cluster.questions
    });
    assert!(three < one * 11 / 10, "{three} questions in place of {one}");
}

#[test]
fn another_api_server_goes_on_when_the_holder_of_a_lease_dies() {
    let mut cluster = filled(2, 10);
    let short = cluster.put("short", &[1, 2]);
    cluster.pass(10 * SECOND + SECOND / 1000);
    let counted = |api: usize| cluster.apis[api].upkeep().unwrap().auditing.unwrap();
    assert!(counted(0) > 50 && counted(1) == 10, "the second one waits");
    cluster.apis.remove(0);
    cluster.pass(20 * SECOND);
    assert_eq!(cluster.holders(short).len(), 3);
}

#[test]
fn an_api_server_with_a_bad_link_does_not_count_for_the_others() {
    let mut cluster = filled(2, 10);
    cluster.pass(9 * SECOND);
    cluster.cut_off.insert((0, address(1)));
    cluster.pass(MINUTE);
    assert_eq!([0, 1].map(|api| cluster.apis[api].upkeep().unwrap().audited.unwrap().tally.short), [400, 0]);
}

/// Found by the simulator, whose cluster never came to rest.
#[test]
fn a_blob_that_cannot_be_repaired_is_not_tried_ever_more_often() {
    let mut cluster = Cluster::of(1, 2, 3, &UpkeepConfig { audit_every: 37 * SECOND, max_waiting: 100, ..upkeep() });
    let config = ApiConfig { copies: Copies::Exactly(3), ..cluster.apis[0].config().clone() };
    cluster.apis[0] = ApiServer::new(config, Incarnation::new(7)).unwrap();
    cluster.feed(0, ApiInput::Bus(BusEvent::Up));
    cluster.put("o", &[1, 2]);
    let [first, second] = [(); 2].map(|()| {
        cluster.pass(10 * MINUTE);
        core::mem::take(&mut cluster.questions)
    });
    assert!(second < first * 11 / 10, "{first} questions, and then {second}");
}
