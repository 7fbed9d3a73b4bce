//! What a recovery needs to know about writes: their labels, and which blobs are void.

use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, Fault, SIZE, path};
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::messages::versions::{NewVersion, VersionOperation, VersionResponse};
use crate::api_server::messages::{ApiInput, ApiResponse};
use crate::api_server::tests::bench::of_ours;
use crate::base::id::Incarnation;
use crate::catalog::changes::{ChangeRequest, Subject};
use crate::catalog::model::Catalog;
use crate::catalog::runs::{BlobRange, Lease, RunRequest};
use crate::catalog::stale::CatalogId;
use crate::catalog::upkeep::UpkeepAnswer;
use crate::catalog::{CatalogAnswer, CatalogRequest, Versioning};
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::http::transfer::TransferFailure;
use crate::object::{BlobId, Metadata, Properties};

/// Lets time pass while three data servers send heartbeats.
fn pass(cluster: &mut Cluster, seconds: u64) {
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
    match cluster.catalog.answer(cluster.clock, &read.into()) {
        CatalogAnswer::Upkeep(UpkeepAnswer::Runs(leases)) => leases,
        other => panic!("{other:?}"),
    }
}

fn is_void(cluster: &mut Cluster, blob: BlobId) -> bool {
    let list = CatalogRequest::Changes(ChangeRequest::List { only_marked: true, after: None, limit: usize::MAX });
    let CatalogAnswer::Changes(page) = cluster.catalog.answer(cluster.clock, &list) else { panic!() };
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

fn put_with_versioning(cluster: &mut Cluster) {
    let metadata =
        Metadata::default().with_properties(Properties::default().with_versioning(Some(Versioning::Enabled)));
    let (declared_bytes, conditions) = (Some(SIZE), Conditions::default());
    let new = NewVersion { path: path("a"), declared_bytes, conditions, content_type: None, metadata };
    cluster.request(VersionOperation::Put(new));
}

#[test]
fn the_interrupted_writes_of_a_run_that_has_ended_become_void_and_its_versions_get_labels() {
    for is_alone in [false, true] {
        let mut cluster = Cluster::kept_up(3);
        cluster.put("a", &[]);
        let (first, interrupted) = (newest_blob(&cluster), begin_put(&mut cluster, "b"));
        cluster.put("c", &[]);
        let (second, last) = (newest_blob(&cluster), begin_put(&mut cluster, "d"));
        cluster.take_late();
        cluster.is_alone = is_alone;
        cluster.restart(3);
        if !is_alone {
            pass(&mut cluster, 25);
            assert!(!is_void(&mut cluster, interrupted), "that run may live");
            pass(&mut cluster, 10);
        }
        assert_eq!(
            [first, interrupted, second, last].map(|blob| is_void(&mut cluster, blob)),
            [false, true, false, true]
        );
        assert!(cluster.labelled.contains(&first) && cluster.labelled.contains(&second));
        assert_eq!(leases(&mut cluster), []);
    }
}

#[test]
fn a_stale_catalog_settles_nothing() {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("a", &[]);
    let backup = cluster.catalog.clone();
    cluster.put("b", &[]);
    let lost = newest_blob(&cluster);
    pass(&mut cluster, 2);
    (cluster.catalog, cluster.is_alone) = (backup, true);
    cluster.restart(3);
    pass(&mut cluster, 60);
    assert_eq!(cluster.bench.server.unready_reason(cluster.bench.now), Some(Refusal::StaleCatalog));
    assert!(!is_void(&mut cluster, lost));
}

#[test]
fn a_run_that_was_settled_commits_none_of_those_blobs_and_goes_on_with_others() {
    let mut cluster = Cluster::kept_up(3);
    begin_put(&mut cluster, "a");
    let [lease] = leases(&mut cluster)[..] else { panic!() };
    let closed = Lease { is_closed: true, ..lease };
    for request in [RunRequest::Close(lease), RunRequest::Fence(lease.ids.last()), RunRequest::Forget(closed)] {
        cluster.catalog.answer(cluster.clock, &request.into());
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

#[test]
fn a_failed_write_is_void_at_once_if_a_copy_may_be_left() {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("a", &[]);
    let kept = newest_blob(&cluster);
    cluster.uploads = [Fault::AnswerLost; 3].into();
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::NotStored { .. }));
    assert_eq!([kept, kept.after().unwrap()].map(|blob| is_void(&mut cluster, blob)), [false, true]);
}

#[test]
fn a_replaced_version_is_void_if_a_copy_may_be_left_without_a_label() {
    let mut cluster = Cluster::kept_up(3);
    cluster.uploads = [Fault::AnswerLost].into();
    cluster.put("a", &[]);
    let replaced = newest_blob(&cluster);
    cluster.put("a", &[]);
    pass(&mut cluster, 31);
    assert!(is_void(&mut cluster, replaced));
}

fn empty_catalog(cluster: &Cluster) -> Catalog {
    let mut empty = Catalog::new();
    empty.answer(cluster.clock, &CatalogRequest::Renew { id: CatalogId::new(7) });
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
    assert_eq!(cluster.catalog.answer(cluster.clock, &CatalogRequest::Uploaders), CatalogAnswer::Uploaders(Vec::new()));
}

#[test]
fn a_version_id_is_told_when_a_quorum_has_its_label() {
    let mut cluster = Cluster::kept_up(3);
    cluster.are_labels_late = true;
    put_with_versioning(&mut cluster);
    put_with_versioning(&mut cluster);
    let mut confirmations = cluster.take_late();
    assert_eq!(confirmations.len(), 3, "each server has one request at a time");
    for answers in [0, 0, 1] {
        assert_eq!(cluster.responses.len(), answers);
        let effects = cluster.bench.feed(confirmations.remove(0));
        cluster.carry_out(effects);
    }
    cluster.late_ones_end();
    assert!(matches!(cluster.responses[..], [_, ApiResponse::Version(VersionResponse::Written { .. })]));
    assert_eq!(cluster.bench.server.requests_under_way(), 0);
}

#[test]
fn a_committed_version_is_acknowledged_even_if_its_labels_fail_or_hang() {
    let mut cluster = Cluster::kept_up(3);
    cluster.are_labels_late = true;
    put_with_versioning(&mut cluster);
    for late in cluster.take_late() {
        let ApiInput::Upkeep(UpkeepInput::Held { ask, .. }) = late else { panic!("{late:?}") };
        let effects = cluster.bench.feed(UpkeepInput::Held { ask, outcome: Err(TransferFailure::TimedOut) }.into());
        cluster.carry_out(effects);
    }
    assert_eq!(cluster.responses.len(), 1);
    put_with_versioning(&mut cluster);
    assert_eq!(cluster.responses.len(), 1);
    pass(&mut cluster, 2);
    assert!(matches!(cluster.responses[..], [_, ApiResponse::Version(VersionResponse::Written { .. })]));
}
