//! Nothing is deleted on the word of a catalog that contradicts itself, and unknown blobs get their whole grace.

use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use crate::api_server::messages::versions::VersionOperation;
use crate::api_server::tests::bench::address;
use crate::catalog::interface::{Answer, BlobRequest, ChangeLogRequest, Request};
use crate::catalog::model::Catalog;
use crate::cluster::config::UpkeepConfig;
use crate::http::refusal::Refusal;

const MINUTE: Duration = Duration::from_secs(60);

fn assert_damaged(cluster: &Cluster, how: &str) {
    assert!(cluster.apis.iter().any(|api| api.catalog_damage().is_some_and(|damage| damage.contains(how))));
    assert!(cluster.apis.iter().all(|api| api.unready_reason(cluster.now) == Some(Refusal::StaleCatalog)));
}

#[test]
fn a_blob_that_the_index_has_lost_is_found_by_its_key() {
    let mut cluster = Cluster::of(2, 6, 3, &upkeep());
    cluster.set_redundancy("4+2");
    let blob = cluster.put_shards("a", "4+2", &[1, 2, 3, 4, 5, 6]);
    cluster.pass(MINUTE);
    cluster.catalog.damage_index(blob);
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.fragments(blob).len(), 6);
    assert_damaged(&cluster, "objects/a has the blob");
}

#[test]
fn a_blob_that_the_index_loses_just_before_a_sweep_records_its_holder_is_not_collected() {
    let config = UpkeepConfig { garbage_every: Duration::from_secs(1), garbage_age: 5 * MINUTE, ..upkeep() };
    let mut cluster = Cluster::of(1, 1, 1, &config);
    let blob = cluster.put("a", &[1]);
    cluster.catalog.damage_index(blob);
    let record_holder = BlobRequest::Settle { blobs: [blob].into(), held_on: Some(address(1)) };
    cluster.catalog.execute(cluster.wall(), &Request::Blob(record_holder));
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.holders(blob).len(), 1);
    assert_damaged(&cluster, "objects/a has the blob");
}

#[test]
fn garbage_that_names_a_living_blob_is_not_collected() {
    let mut cluster = Cluster::of(2, 3, 3, &upkeep());
    let blob = cluster.put("a", &[1, 2, 3]);
    cluster.catalog.damage_garbage(blob);
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.holders(blob).len(), 3);
    assert_damaged(&cluster, "as garbage");
}

#[test]
fn a_removed_version_keeps_its_labels_until_the_log_tells_of_it_or_is_overdue() {
    for is_logged in [true, false] {
        let mut cluster = Cluster::of(1, 3, 3, &UpkeepConfig { garbage_every: 10 * MINUTE, ..upkeep() });
        let blob = cluster.put("a", &[1, 2, 3]);
        cluster.pass(MINUTE);
        let kept = cluster.kept().remove(0);
        cluster.request(VersionOperation::Remove { path: kept.path, version: kept.record.version });
        cluster.pass(Duration::from_secs(1));
        assert_eq!((cluster.kept().len(), cluster.holders(blob).len()), (0, 3));
        if is_logged {
            let now = cluster.wall();
            let mut ask = |request| cluster.catalog.execute(now, &Request::ChangeLog(request));
            let marks = ask(ChangeLogRequest::List { only_marked: true, after: None, limit: 99 });
            let Answer::ChangeLog(page) = marks else { panic!("{marks:?}") };
            ask(ChangeLogRequest::Logged(page.changes));
            cluster.pass(Duration::from_millis(200));
        } else {
            cluster.pass(55 * MINUTE);
            assert_eq!(cluster.holders(blob).len(), 3);
            cluster.pass(30 * MINUTE);
        }
        assert_eq!(cluster.holders(blob).len(), 0);
    }
}

#[test]
fn the_grace_counts_from_when_a_blob_was_first_found_unknown_and_survives_a_restart() {
    let mut cluster = Cluster::of(1, 3, 3, &UpkeepConfig { set_aside_for: 10 * MINUTE, ..upkeep() });
    cluster.put("a", &[1, 2, 3]);
    let backup: Catalog = cluster.catalog.clone();
    let blob = cluster.put("b", &[1, 2, 3]);
    cluster.pass(30 * MINUTE);
    // No data server has heard of that commit, so nobody notices.
    cluster.restart_with(backup);
    cluster.pass(8 * MINUTE);
    assert_eq!(cluster.holders(blob).len(), 3);
    cluster.restart_with(cluster.catalog.clone());
    cluster.pass(4 * MINUTE);
    assert_eq!((cluster.holders(blob).len(), cluster.apis[0].catalog_damage()), (0, None));
}
