//! Repairs without a rate, and the lease by which one API server does them for all.

use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use crate::base::id::{Incarnation, RequestId};
use crate::catalog::interface::{Answer, Request, TaskAnswer, TaskRequest};
use crate::catalog::upkeep::LeaseAnswer;
use crate::cluster::config::UpkeepConfig;

const SECOND: Duration = Duration::from_secs(1);

/// 100 blobs of 20 GB lack a copy. The upkeep is about to begin.
fn damaged() -> Cluster {
    let mut cluster = Cluster::of(1, 3, 3, &UpkeepConfig { page: 200, max_waiting: 400, ..upkeep() });
    cluster.copying_takes = SECOND / 50;
    cluster.pass(9 * SECOND);
    (0..100).for_each(|key| _ = cluster.put_bytes(&alloc::format!("o{key}"), &[1, 2], 20_000_000_000));
    cluster
}

fn copies_made(cluster: &Cluster) -> u64 {
    cluster.apis[0].upkeep().unwrap().counters.copies_made
}

fn rival_must_wait(cluster: &mut Cluster, lasting: Duration) -> bool {
    let take = Request::Task(TaskRequest::TakeLease {
        task: "repair".into(),
        by: Incarnation::new(7),
        lasting,
        view: 0,
        max_age: Duration::ZERO,
    });
    cluster.catalog.execute(cluster.wall(), &take) == Answer::Task(TaskAnswer::Lease(LeaseAnswer::Wait))
}

#[test]
fn an_idle_server_nearly_stops_for_the_clients_of_another_and_then_knows_no_limit() {
    let mut cluster = damaged();
    for _ in 0..12 {
        assert!(!rival_must_wait(&mut cluster, 5 * SECOND));
        cluster.pass(SECOND);
    }
    assert!((6..30).contains(&copies_made(&cluster)), "{}", copies_made(&cluster));
    cluster.pass(8 * SECOND);
    assert_eq!(copies_made(&cluster), 100);
}

#[test]
fn a_server_with_clients_has_the_lease_while_it_repairs() {
    let mut cluster = damaged();
    for _ in 0..600 {
        let upkeep = cluster.apis[0].upkeep.as_mut().unwrap();
        upkeep.request_begins(cluster.now, RequestId(1));
        upkeep.request_ends(cluster.now, RequestId(1));
        cluster.pass(SECOND / 20);
        if (10..90).contains(&copies_made(&cluster)) {
            assert!(rival_must_wait(&mut cluster, Duration::ZERO));
        }
    }
    assert_eq!(copies_made(&cluster), 100);
    assert!(!rival_must_wait(&mut cluster, Duration::ZERO));
}
