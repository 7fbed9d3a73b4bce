//! The leases of runs, and what is left to do when one has died.

use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, Fault, path};
use crate::api_server::messages::ApiInput;
use crate::api_server::tests::bench::of_ours;
use crate::base::id::Incarnation;
use crate::catalog::Found;
use crate::catalog::changes::Subject;
use crate::catalog::interface::{
    Answer, ChangeLogRequest, Commit, RecoveryRequest, Request, RunAnswer, ServerAnswer, ServerRequest, VersionRequest,
};
use crate::catalog::model::Catalog;
use crate::catalog::runs::{BlobRange, Lease, RunRequest};
use crate::catalog::stale::CatalogId;
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::object::BlobId;

/// Lets time pass while three data servers send heartbeats.
pub(super) fn pass(cluster: &mut Cluster, seconds: u64) {
    for _ in 0..seconds {
        cluster.pass(Duration::from_secs(1));
        for number in 1..=3 {
            let effects = cluster.bench.hear(&of_ours(number));
            cluster.carry_out(effects);
        }
    }
}

fn leases(cluster: &mut Cluster) -> Vec<Lease> {
    let read = RunRequest::Renew { by: Incarnation::new(0), ids: None };
    match cluster.catalog.execute(cluster.clock, &read.into()) {
        Answer::Run(RunAnswer::Leases(leases)) => leases,
        other => panic!("{other:?}"),
    }
}

fn is_void(cluster: &mut Cluster, blob: BlobId) -> bool {
    let list = Request::ChangeLog(ChangeLogRequest::List { only_marked: true, after: None, limit: usize::MAX });
    let Answer::ChangeLog(page) = cluster.catalog.execute(cluster.clock, &list) else { panic!() };
    let covers = |ids: BlobRange| (ids.first()..=ids.last()).contains(&blob);
    page.changes.iter().any(|change| matches!(change.subject, Subject::Void(ids) if covers(ids)))
}

fn newest_blob(cluster: &Cluster) -> BlobId {
    cluster.stored.keys().filter_map(|(_, name)| BlobId::of_name(name)).max().unwrap()
}

/// Stores copies whose confirmations do not arrive yet.
fn begin_put(cluster: &mut Cluster, key: &str) -> BlobId {
    cluster.uploads = [Fault::Late; 3].into();
    cluster.put(key, &[]);
    newest_blob(cluster)
}

#[test]
fn the_versions_of_a_run_that_has_ended_get_labels() {
    for is_alone in [false, true] {
        let mut cluster = Cluster::kept_up(3);
        cluster.are_labels_late = true;
        cluster.put("a", &[]);
        let committed = newest_blob(&cluster);
        begin_put(&mut cluster, "b");
        cluster.take_late();
        cluster.labelled.clear();
        cluster.are_labels_late = false;
        cluster.is_alone = is_alone;
        cluster.restart(3);
        if !is_alone {
            pass(&mut cluster, 25);
            assert_eq!(leases(&mut cluster).len(), 1, "that run may live");
            pass(&mut cluster, 10);
        }
        assert_eq!(cluster.labelled, [committed].into());
        assert_eq!(leases(&mut cluster), []);
    }
}

#[test]
fn the_interrupted_writes_of_an_earlier_release_become_void() {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("a", &[]);
    let by = Incarnation::new(77);
    let [first, committed, last] = [0, 1, 2].map(|number| BlobId::numbered(by, (1 << 40) + number));
    let Found { record, holders } = cluster.read("a").unwrap();
    let commit = Commit {
        path: path("b"),
        blob: committed,
        state: record.state,
        holders,
        conditions: Conditions::default(),
        options: Default::default(),
    };
    cluster.catalog.execute(cluster.clock, &Request::Version(VersionRequest::Commit(commit)));
    cluster.catalog.execute(cluster.clock, &RunRequest::Renew { by, ids: BlobRange::new(first, last) }.into());
    cluster.is_alone = true;
    cluster.restart(3);
    assert_eq!([first, committed, last].map(|blob| is_void(&mut cluster, blob)), [true, false, true]);
}

#[test]
fn a_stale_catalog_settles_nothing() {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("a", &[]);
    let backup = cluster.catalog.clone();
    cluster.put("b", &[]);
    pass(&mut cluster, 2);
    (cluster.catalog, cluster.is_alone) = (backup, true);
    cluster.restart(3);
    pass(&mut cluster, 60);
    assert_eq!(cluster.bench.server.unready_reason(cluster.bench.now), Some(Refusal::StaleCatalog));
    assert!(matches!(leases(&mut cluster)[..], [Lease { is_closed: false, .. }]));
}

#[test]
fn a_run_that_was_settled_commits_none_of_those_blobs_and_goes_on_with_others() {
    let mut cluster = Cluster::kept_up(3);
    begin_put(&mut cluster, "a");
    let [lease] = leases(&mut cluster)[..] else { panic!() };
    let closed = Lease { is_closed: true, ..lease };
    for request in [RunRequest::Close(lease), RunRequest::Fence(lease.ids.last()), RunRequest::Forget(closed)] {
        cluster.catalog.execute(cluster.clock, &request.into());
    }
    cluster.late_ones_end();
    assert_eq!(cluster.last_refusal(), &Refusal::UploadTooOld);
    cluster.put("a", &[]);
    assert!(cluster.read("a").unwrap().record.blob > lease.ids.last());
}

#[test]
fn a_lease_covers_a_long_upload_and_is_given_back_when_the_run_is_idle_or_stops() {
    let mut cluster = Cluster::kept_up(3);
    assert_eq!(leases(&mut cluster), []);
    let slow = begin_put(&mut cluster, "a");
    cluster.put("b", &[]);
    pass(&mut cluster, 60);
    assert_eq!(leases(&mut cluster)[0].ids.first(), slow);
    cluster.late_ones_end();
    pass(&mut cluster, 30);
    assert_eq!(leases(&mut cluster), []);
    cluster.put("c", &[]);
    assert_eq!(leases(&mut cluster).len(), 1);
    let effects = cluster.bench.feed(ApiInput::Ending);
    cluster.carry_out(effects);
    assert_eq!((leases(&mut cluster), cluster.bench.server.loose_ends()), (Vec::new(), 0));
}

pub(super) fn empty_catalog(cluster: &Cluster) -> Catalog {
    let mut empty = Catalog::new();
    empty.execute(cluster.clock, &Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(7) }));
    empty
}

#[test]
fn a_write_that_has_begun_does_not_register_in_a_lost_catalog() {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("a", &[]);
    pass(&mut cluster, 2);
    cluster.fails_over_to(empty_catalog(&cluster));
    cluster.put("a", &[("if-none-match", "*")]);
    pass(&mut cluster, 2);
    assert_eq!(cluster.last_refusal(), &Refusal::LostCatalog);
    assert_eq!(
        cluster.catalog.execute(cluster.clock, &Request::Server(ServerRequest::Uploaders)),
        Answer::Server(ServerAnswer::Uploaders(Vec::new()))
    );
}
