//! Data servers that neither answer nor fail.

use core::time::Duration;

use super::cluster::{Cluster, Fault, SIZE};
use crate::api_server::messages::ApiInput;
use crate::api_server::messages::versions::VersionResponse;
use crate::base::id::RequestId;
use crate::cluster::membership::Trust;
use crate::http::refusal::Refusal;
use crate::http::transfer::{BodyFault, TransferFailure, UploadOutcome};
use crate::redundancy::copies::Copies;

const HALF_A_SECOND: Duration = Duration::from_millis(500);

/// How many bytes the client has received, without gaps.
fn received(cluster: &Cluster) -> u64 {
    cluster.received.iter().fold(0, |next, (_, first, length)| {
        assert_eq!(*first, next, "{:?}", cluster.received);
        next + length
    })
}

#[test]
fn a_read_that_stands_still_is_begun_elsewhere_and_the_first_that_sends_is_taken() {
    let mut cluster = Cluster::of(5);
    cluster.put("a", &[]);
    cluster.fetches.push_back(Fault::Late);
    cluster.get("a", None);
    assert_eq!(received(&cluster), 0);
    cluster.pass(HALF_A_SECOND);
    assert_eq!((received(&cluster), cluster.bench.server.requests_under_way()), (SIZE, 0));
    // The late answer is ignored.
    cluster.late_ones_end();
    assert_eq!(received(&cluster), SIZE);
}

#[test]
fn one_that_sends_late_is_still_taken_if_nobody_else_does() {
    let mut cluster = Cluster::of(5);
    cluster.put("a", &[]);
    cluster.fetches.extend([Fault::Late, Fault::Fails, Fault::Fails]);
    cluster.get("a", None);
    cluster.pass(HALF_A_SECOND + HALF_A_SECOND / 2);
    assert_eq!((received(&cluster), cluster.bench.server.requests_under_way()), (0, 1));
    cluster.late_ones_end();
    assert_eq!((received(&cluster), cluster.bench.server.requests_under_way()), (SIZE, 0));
}

#[test]
fn what_lies_on_hung_servers_alone_is_waited_for_until_their_heartbeats_stop() {
    let mut cluster = Cluster::of(7);
    cluster.put("a", &[]);
    let holders = cluster.holders("a");
    cluster.silent.extend(holders.iter().cloned());
    cluster.fetches.extend([Fault::Late; 3]);
    cluster.responses.clear();
    cluster.get("a", None);
    cluster.pass(14 * HALF_A_SECOND);
    let now = cluster.bench.now;
    assert!(holders.iter().all(|holder| cluster.bench.server.membership().trust(now, holder) == Trust::Sick));
    assert!(cluster.responses.is_empty(), "their disks may be spinning up");
    cluster.pass(7 * HALF_A_SECOND);
    assert_eq!(cluster.last_refusal(), &Refusal::NoCopy { failing: holders.into_iter().collect() });
}

#[test]
fn a_holder_that_was_given_up_early_is_asked_again_if_the_others_fail() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    cluster.fetches.extend([Fault::RequestLost, Fault::Fails, Fault::Fails]);
    cluster.get("a", None);
    assert_eq!(received(&cluster), SIZE);
}

#[test]
fn a_late_holder_is_asked_again_only_once() {
    let mut cluster = Cluster::of(1);
    cluster.put("a", &[]);
    cluster.fetches.extend([Fault::RequestLost; 3]);
    cluster.get("a", None);
    assert!(matches!(cluster.last_refusal(), Refusal::NoCopy { .. }));
    assert_eq!(cluster.fetches.len(), 1);
}

#[test]
fn a_body_that_stalls_on_the_only_copy_goes_on_there() {
    let mut cluster = Cluster::of(1);
    cluster.put("a", &[]);
    cluster.relays.extend([Fault::BreaksOffAfter(10), Fault::BreaksOffAfter(10)]);
    cluster.get("a", None);
    assert_eq!((received(&cluster), cluster.broken_off), (SIZE, 0));
}

#[test]
fn copies_that_stand_still_are_replaced_once_the_body_is_held() {
    let mut cluster = Cluster::of(6);
    cluster.uploads.extend([Fault::None, Fault::Late, Fault::Late]);
    cluster.put("a", &[]);
    cluster.pass(4 * HALF_A_SECOND);
    assert!(cluster.responses.is_empty(), "the client may still be sending");
    cluster.bench.feed(ApiInput::BodyHeld { request: RequestId(1) });
    cluster.pass(HALF_A_SECOND);
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { .. }));
    assert_eq!(cluster.bench.server.late_copies_under_way(), 2);
    cluster.late_ones_end();
    assert_eq!(cluster.bench.server.late_copies_under_way(), 0);
    let (holders, noted) = (cluster.holders("a"), cluster.read("a").unwrap().holders);
    assert!(holders.iter().eq(&noted), "{noted:?}");
}

#[test]
fn a_copy_that_replaces_a_late_one_is_replaced_as_well() {
    let mut cluster = Cluster::of(6);
    cluster.uploads.extend([Fault::None, Fault::Late, Fault::Late, Fault::Late, Fault::Late]);
    cluster.put("a", &[]);
    cluster.bench.feed(ApiInput::BodyHeld { request: RequestId(1) });
    cluster.pass(HALF_A_SECOND);
    assert!(cluster.responses.is_empty(), "one copy is no quorum");
    cluster.pass(4 * HALF_A_SECOND);
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { .. }));
}

#[test]
fn a_quorum_waits_no_longer_than_its_timeout_for_the_last_copy() {
    let mut cluster = Cluster::of(3);
    // This timeout ends between two checks for slow work.
    cluster.bench.server.config.short_patience = Duration::from_millis(5125);
    let timeout = cluster.bench.server.config.timeout_with_others();
    cluster.uploads.extend([Fault::None, Fault::None, Fault::Late]);
    cluster.put("a", &[]);
    cluster.bench.feed(ApiInput::BodyHeld { request: RequestId(1) });
    cluster.pass(timeout - Duration::from_millis(100));
    assert!(cluster.responses.is_empty(), "the last copy may still be stored");
    cluster.pass(Duration::from_millis(100));
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { .. }));
}

#[test]
fn a_write_that_needs_a_hung_server_is_refused_once_its_heartbeats_stop() {
    let mut cluster = Cluster::of(3);
    cluster.bench.server.config.copies = Copies::Exactly(4);
    cluster.uploads.extend([Fault::None, Fault::None, Fault::Late]);
    cluster.put("a", &[]);
    cluster.bench.feed(ApiInput::BodyHeld { request: RequestId(1) });
    cluster.pass(18 * HALF_A_SECOND);
    assert!(cluster.responses.is_empty(), "it may still be stored");
    cluster.pass(3 * HALF_A_SECOND);
    let Refusal::NotStored { attempts } = cluster.last_refusal() else { panic!("{:?}", cluster.last_refusal()) };
    assert!(matches!(attempts.as_slice(), [(_, TransferFailure::TimedOut)]), "{attempts:?}");
    // What was stored, or still is, is removed.
    cluster.late_ones_end();
    cluster.pass(HALF_A_SECOND);
    assert!(cluster.read("a").is_none() && cluster.bench.server.late_copies_under_way() == 0);
}

#[test]
fn copies_that_are_late_keep_nobody_from_reading() {
    let mut cluster = Cluster::of(3);
    cluster.bench.server.config.max_requests = 1;
    cluster.uploads.extend([Fault::None, Fault::Late, Fault::None]);
    cluster.put("a", &[]);
    cluster.pass(4 * HALF_A_SECOND);
    cluster.get("a", None);
    assert_eq!(received(&cluster), SIZE);
    cluster.put("a", &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::Busy);
}

#[test]
fn nobody_is_doubted_for_the_body_of_a_client() {
    let mut cluster = Cluster::of(3);
    cluster.uploads.extend([Fault::Late; 3]);
    cluster.put("a", &[]);
    for input in cluster.take_late() {
        let ApiInput::Uploaded { upload, .. } = input else { panic!("{input:?}") };
        let outcome = UploadOutcome::BodyFault(BodyFault::Broken { reason: "it was cut off".into() });
        cluster.bench.feed(ApiInput::Uploaded { upload, outcome });
    }
    let members = cluster.bench.server.membership().members();
    assert!(members.into_iter().all(|(_, member)| !member.is_suspected(cluster.bench.now)));
}
