//! A write is acknowledged, and what it replaced is removed, only when its label is durable.

use core::time::Duration;

use super::cluster::{Cluster, Fault, path};
use super::runs::{empty_catalog, pass};
use crate::api_server::messages::ApiInput;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::http::transfer::TransferFailure;

/// Three data servers that hold the object `a`, and confirm further labels only when the test says so.
fn cluster() -> Cluster {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("a", &[]);
    cluster.responses.clear();
    cluster.are_labels_late = true;
    cluster
}

fn feed(cluster: &mut Cluster, input: ApiInput) {
    let effects = cluster.bench.feed(input);
    cluster.carry_out(effects);
}

fn fail_labels(cluster: &mut Cluster, failure: &TransferFailure) {
    for late in cluster.take_late() {
        let ApiInput::Upkeep(UpkeepInput::Held { ask, .. }) = late else { panic!("{late:?}") };
        feed(cluster, UpkeepInput::Held { ask, outcome: Err(failure.clone()) }.into());
    }
}

fn is_written(cluster: &Cluster) -> bool {
    matches!(cluster.last_version_response(), VersionResponse::Written { .. })
}

#[test]
fn a_write_waits_for_all_holders_and_concurrent_writes_share_a_request() {
    let mut cluster = cluster();
    for key in ["b", "c", "d"] {
        cluster.put(key, &[]);
    }
    for answered in [0, 1] {
        let confirmations = cluster.take_late();
        assert_eq!(confirmations.len(), 3);
        for confirmation in confirmations {
            assert_eq!(cluster.responses.len(), answered);
            feed(&mut cluster, confirmation);
        }
    }
    assert_eq!(cluster.responses.len(), 3);
    assert!(is_written(&cluster));
}

#[test]
fn one_hung_disk_delays_a_write_by_two_seconds_and_two_make_its_outcome_unknown() {
    for (hung, seconds) in [(1, 2), (2, 30)] {
        let mut cluster = cluster();
        cluster.put("b", &[]);
        for confirmation in cluster.take_late().into_iter().skip(hung) {
            feed(&mut cluster, confirmation);
        }
        pass(&mut cluster, seconds - 1);
        assert_eq!(cluster.responses, []);
        pass(&mut cluster, 1);
        assert!(if hung == 1 {
            is_written(&cluster)
        } else {
            matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. })
        });
    }
}

#[test]
fn the_wait_for_a_slow_copy_shortens_the_wait_for_its_label() {
    let mut cluster = cluster();
    cluster.uploads.extend([Fault::None, Fault::None, Fault::Late]);
    cluster.put("b", &[]);
    pass(&mut cluster, 1);
    for upload in cluster.take_late() {
        feed(&mut cluster, upload);
    }
    let confirmations = cluster.take_late();
    assert_eq!(confirmations.len(), 3);
    for confirmation in confirmations.into_iter().skip(1) {
        feed(&mut cluster, confirmation);
    }
    assert_eq!(cluster.responses, []);
    pass(&mut cluster, 1);
    assert!(is_written(&cluster));
}

#[test]
fn sleeping_disks_are_asked_again() {
    let mut cluster = cluster();
    cluster.put("b", &[]);
    pass(&mut cluster, 5);
    fail_labels(&mut cluster, &TransferFailure::TimedOut);
    cluster.are_labels_late = false;
    pass(&mut cluster, 1);
    assert!(is_written(&cluster));
}

#[test]
fn without_labels_both_blobs_stay_and_the_labels_are_tried_again() {
    let mut cluster = cluster();
    cluster.put("a", &[]);
    for _ in 0..3 {
        fail_labels(&mut cluster, &TransferFailure::Refused { status: 503 });
        cluster.labelled.clear();
        pass(&mut cluster, 1);
    }
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
    assert_eq!(cluster.stored.len(), 6);
    let current = cluster.read("a").unwrap().record.blob;
    assert!(cluster.labelled.contains(&current));
}

#[test]
fn a_few_broken_connections_do_not_fail_a_write() {
    let mut cluster = cluster();
    cluster.put("b", &[]);
    for _ in 0..5 {
        fail_labels(&mut cluster, &TransferFailure::BrokenOff { reason: "reset".into() });
        cluster.pass(Duration::from_millis(350));
    }
    cluster.late_ones_end();
    assert!(is_written(&cluster));
}

#[test]
fn a_busy_holder_is_asked_again_before_the_write_is_acknowledged() {
    let mut cluster = cluster();
    cluster.put("b", &[]);
    let mut confirmations = cluster.take_late();
    let Some(ApiInput::Upkeep(UpkeepInput::Held { ask, .. })) = confirmations.pop() else { panic!() };
    feed(&mut cluster, UpkeepInput::Held { ask, outcome: Err(TransferFailure::Refused { status: 503 }) }.into());
    for confirmation in confirmations {
        feed(&mut cluster, confirmation);
    }
    assert_eq!(cluster.responses, []);
    cluster.are_labels_late = false;
    cluster.pass(Duration::from_millis(100));
    assert!(is_written(&cluster));
}

#[test]
fn a_repeated_deletion_waits_for_the_label_of_the_first() {
    let mut cluster = cluster();
    let delete = VersionOperation::Delete { path: path("a"), conditions: Conditions::default() };
    cluster.request(delete.clone());
    cluster.take_late();
    cluster.restart(3);
    cluster.request(delete);
    assert_eq!(cluster.responses, []);
    cluster.late_ones_end();
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
}

#[test]
fn labels_that_come_after_the_loss_of_the_catalog_acknowledge_nothing() {
    let mut cluster = cluster();
    cluster.put("b", &[]);
    pass(&mut cluster, 6);
    cluster.fails_over_to(empty_catalog(&cluster));
    cluster.late_ones_end();
    pass(&mut cluster, 2);
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
}

#[test]
fn a_label_that_keeps_failing_is_not_sent_with_later_ones() {
    let mut cluster = cluster();
    cluster.put("b", &[]);
    fail_labels(&mut cluster, &TransferFailure::Refused { status: 503 });
    cluster.labelled.clear();
    cluster.put("c", &[]);
    let failing = cluster.read("b").unwrap().record.blob;
    assert!(!cluster.labelled.contains(&failing));
    cluster.late_ones_end();
    assert!(is_written(&cluster));
}

#[test]
fn holders_that_lack_the_blob_confirm_nothing() {
    let mut cluster = cluster();
    cluster.put("a", &[]);
    for _ in 0..6 {
        for late in cluster.take_late() {
            let ApiInput::Upkeep(UpkeepInput::Held { ask, .. }) = late else { panic!("{late:?}") };
            feed(&mut cluster, UpkeepInput::Held { ask, outcome: Ok([].into()) }.into());
        }
    }
    pass(&mut cluster, 2);
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
    assert_eq!(cluster.stored.len(), 6);
}
