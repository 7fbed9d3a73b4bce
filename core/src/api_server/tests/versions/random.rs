//! Random failures in random order: all answers are true.

use alloc::vec::Vec;

use proptest::collection::vec;
use proptest::prelude::*;

use super::cluster::{Cluster, Fault, SIZE};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::VersionResponse;
use crate::base::checksum::Checksum;
use crate::catalog::State;
use crate::catalog::interface::{BlobRequest, Request};

fn trouble_with_uploads() -> impl Strategy<Value = Fault> {
    prop_oneof![
        6 => Just(Fault::None),
        1 => Just(Fault::Fails),
        1 => Just(Fault::FailsForGood),
        1 => Just(Fault::AnswerLost),
        1 => Just(Fault::Late),
    ]
}

fn trouble_with_the_catalog() -> impl Strategy<Value = Fault> {
    prop_oneof![
        8 => Just(Fault::None),
        1 => Just(Fault::Fails),
        1 => Just(Fault::AnswerLost),
        1 => Just(Fault::RequestLost),
    ]
}

fn trouble_with_reads() -> impl Strategy<Value = Fault> {
    prop_oneof![3 => Just(Fault::None), 1 => Just(Fault::Fails)]
}

fn trouble_with_relays() -> impl Strategy<Value = Fault> {
    prop_oneof![3 => Just(Fault::None), 2 => (0..SIZE).prop_map(Fault::BreaksOffAfter)]
}

fn current(cluster: &mut Cluster) -> Option<Checksum> {
    match cluster.read("a")?.record.state {
        State::Object(object) => Some(object.checksum),
        State::Tombstone => None,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1000))]

    /// 200 means that the version is current and durable on a quorum. Any other answer except "not known" means that
    /// nothing has changed.
    #[test]
    fn a_put_says_what_it_has_done(
        servers in 1_u8..7,
        uploads in vec(trouble_with_uploads(), 0..60),
        asks in vec(trouble_with_the_catalog(), 0..60),
        only_new in vec(prop::bool::weighted(0.2), 1..8),
    ) {
        let mut cluster = Cluster::of(servers);
        cluster.uploads.extend(uploads);
        cluster.asks.extend(asks);
        for (number, only_new) in only_new.into_iter().enumerate() {
            let before = current(&mut cluster);
            let conditions: &[(&str, &str)] = if only_new { &[("If-None-Match", "*")] } else { &[] };
            let written = cluster.put("a", conditions);
            if cluster.responses.len() == number {
                // The quorum depends on a delayed upload.
                cluster.late_ones_end();
            }
            prop_assert_eq!(cluster.responses.len(), number + 1);
            prop_assert_eq!(cluster.bench.server.requests_under_way(), 0);
            let copies = usize::from(servers).min(3);
            match cluster.last_response().clone() {
                ApiResponse::Version(VersionResponse::Written { checksum, .. }) => {
                    prop_assert_eq!(checksum, written);
                    prop_assert_eq!(current(&mut cluster), Some(written));
                    prop_assert!(cluster.holders("a").len() * 2 > copies);
                    prop_assert!(!only_new || before.is_none());
                }
                ApiResponse::Refused(refusal) if refusal.code() == "outcome_unknown" => {}
                ApiResponse::Refused(_) => prop_assert_eq!(current(&mut cluster), before),
                other => prop_assert!(false, "{:?}", other),
            }
            cluster.late_ones_end();
        }
        prop_assert_eq!(cluster.bench.server.late_copies_under_way(), 0);
        // Each listed holder has a copy, unless the catalog has failed to strike it off. Nobody is struck off either if it
        // stays unknown whether the version was written: that is left to the check.
        let is_in_doubt = |response: &ApiResponse| matches!(response, ApiResponse::Refused(why) if why.code() == "outcome_unknown");
        if let Some(found) = cluster.read("a").filter(|_| !cluster.responses.iter().any(is_in_doubt)) {
            let holders = cluster.holders("a");
            let is_struck_off = |server: &_| {
                cluster.asked.iter().any(|asked| {
                    matches!(asked, Request::Blob(BlobRequest::NoteHolders { blob, gone, .. })
                        if *blob == found.record.blob && gone.contains(server))
                })
            };
            let noted = found.holders.iter().filter(|noted| !holders.contains(noted) && !is_struck_off(noted));
            let noted: Vec<_> = noted.cloned().collect();
            prop_assert_eq!(noted, Vec::new());
        }
    }

    /// A body arrives completely, or is visibly cut off, or the request is refused. The last two happen only if each
    /// copy has failed once.
    #[test]
    fn a_get_is_whole_or_says_that_it_is_not(
        servers in 1_u8..7,
        fetches in vec(trouble_with_reads(), 0..8),
        relays in vec(trouble_with_relays(), 0..8),
    ) {
        let mut cluster = Cluster::of(servers);
        cluster.put("a", &[]);
        let copies = cluster.holders("a").len();
        let failures = fetches.iter().chain(&relays).filter(|fault| **fault != Fault::None).count();
        cluster.fetches.extend(fetches);
        cluster.relays.extend(relays);
        let answers = cluster.responses.len();
        cluster.get("a", None);
        let mut next = 0;
        for (_, first, length) in &cluster.received {
            prop_assert_eq!(*first, next);
            next += length;
        }
        let refused = cluster.responses.len() - answers;
        let whole = usize::from(next == SIZE);
        prop_assert_eq!(whole + refused + cluster.broken_off, 1);
        prop_assert!(whole == 1 || failures >= copies, "{} copies, {} failures", copies, failures);
        prop_assert!(refused == 0 || next == 0);
        prop_assert_eq!(cluster.bench.server.requests_under_way(), 0);
    }
}
