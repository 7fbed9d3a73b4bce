//! PUT of versions: when it succeeds, and what it leaves behind when it fails.

use alloc::string::ToString as _;

use super::super::bench::{Bench, address, of_ours};
use super::cluster::{Cluster, Fault, LAST_COPY_WAIT, SIZE, path};
use crate::api_server::ApiServer;
use crate::api_server::messages::ApiInput;
use crate::api_server::messages::versions::{NewVersion, VersionOperation, VersionResponse};
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::State;
use crate::catalog::interface::{Answer, Request, ServerAnswer, ServerRequest, VersionRequest};
use crate::cluster::bus::BusEvent;
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::http::transfer::{TransferFailure, UploadOutcome};
use crate::object::etag::ETag;
use crate::object::etag::s3::S3ETag;
use crate::object::{MAX_PROPERTIES_BYTES, Metadata, Properties, Version};
use crate::redundancy::copies::Copies;

fn written(cluster: &Cluster) -> u64 {
    match cluster.last_version_response() {
        VersionResponse::Written { version, size_bytes: SIZE, .. } => version.number(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_version_lies_on_three_servers_and_follows_the_one_before() {
    let mut cluster = Cluster::of(6);
    let first = cluster.put("a", &[]);
    assert_eq!((written(&cluster), cluster.holders("a").len()), (1, 3));
    let second = cluster.put("a", &[]);
    assert_ne!(first, second);
    assert_eq!((written(&cluster), cluster.holders("a").len()), (2, 3));
    assert_eq!(cluster.stored.len(), 3, "the copies of the first version are gone");
    assert_eq!(cluster.read("a").unwrap().holders.len(), 3);
}

#[test]
fn what_is_learned_of_a_body_while_it_passes_is_committed_and_conditions_know_it() {
    let mut cluster = Cluster::of(3);
    let tag = S3ETag::Content([7; 16]);
    cluster.learned = Some(Properties::default().with_s3_tag(&tag).unwrap());
    cluster.put("a", &[]);
    assert_eq!(written(&cluster), 1);
    let stored = |cluster: &mut Cluster| match cluster.read("a").unwrap().record.state {
        State::Object(stored) => stored.s3_tag(),
        State::Tombstone => panic!("an object"),
    };
    assert_eq!(stored(&mut cluster), tag);
    cluster.put("a", &[("If-None-Match", &tag.to_string())]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    cluster.put("a", &[("If-Match", &tag.to_string())]);
    assert_eq!(written(&cluster), 2);
    assert!(matches!(stored(&mut cluster), S3ETag::Checksum(_)));
}

/// The trailers of a client may be too long to store.
#[test]
fn what_is_learned_and_cannot_be_kept_is_refused_and_leaves_nothing() {
    let mut cluster = Cluster::of(3);
    let text = |name: &str| alloc::format!("{name}={}", "x".repeat(MAX_PROPERTIES_BYTES - 10));
    cluster.learned = Some(text("a").parse().unwrap());
    let metadata = Metadata::default().with_properties(text("b").parse().unwrap());
    let (path, conditions, content_type) = (path("a"), Conditions::default(), None);
    let new = NewVersion { path, declared_bytes: Some(SIZE), conditions, content_type, metadata };
    cluster.request(VersionOperation::Put(new));
    assert!(matches!(cluster.last_refusal(), Refusal::BrokenBody { reason } if reason.contains("the limit is")));
    assert_eq!((cluster.read("a"), cluster.stored.len()), (None, 0));
}

#[test]
fn copies_lie_in_as_many_zones_as_there_are() {
    let mut cluster = Cluster::of(6);
    for number in 1..=6 {
        cluster.says(number, |details| details.zone = Some(if number <= 4 { "a" } else { "b" }.parse().unwrap()));
    }
    for key in 0..20 {
        let key = key.to_string();
        cluster.put(&key, &[]);
        let in_b = cluster.holders(&key).iter().filter(|holder| [5, 6].map(address).contains(holder)).count();
        assert!(in_b == 1 || in_b == 2, "{key}: {:?}", cluster.holders(&key));
    }
}

/// Zone `b` has so little space that no lot falls on it, so its copy is placed by looking at all servers.
#[test]
fn in_a_small_zone_a_large_disk_that_is_nearly_full_gets_few_copies() {
    let mut cluster = Cluster::of(4);
    for (number, zone, free, total) in [(1, "a", 50, 50), (2, "a", 50, 50), (3, "b", 20, 50), (4, "b", 30, 30)] {
        cluster.says(number, |details| {
            details.zone = Some(zone.parse().unwrap());
            (details.space.free_bytes, details.space.total_bytes) = (1 << free, 1 << total);
        });
    }
    (0..100).for_each(|key| _ = cluster.put(&key.to_string(), &[]));
    let copies = |number| cluster.stored.keys().filter(|(server, _)| *server == address(number)).count();
    assert!(copies(3) <= 2 && copies(4) >= 98, "{} and {}", copies(3), copies(4));
}

#[test]
fn a_server_that_is_to_be_emptied_gets_no_copy() {
    let mut cluster = Cluster::of(4);
    cluster.says(2, |details| details.draining = true);
    for key in 0..10 {
        cluster.put(&key.to_string(), &[]);
        assert_eq!(cluster.holders(&key.to_string()).len(), 3);
        assert!(!cluster.holders(&key.to_string()).contains(&address(2)));
    }
}

#[test]
fn each_copy_says_what_it_is_of() {
    let mut cluster = Cluster::of(6);
    cluster.uploads.push_back(Fault::Fails);
    cluster.put("a", &[]);
    let expected = "object objects a".parse().ok();
    assert_eq!((written(&cluster), &cluster.description), (1, &expected));
}

#[test]
fn two_of_three_are_enough_after_two_seconds_and_the_late_one_is_noted() {
    let mut cluster = Cluster::of(3);
    cluster.uploads.extend([Fault::None, Fault::Late, Fault::None]);
    cluster.put("a", &[]);
    cluster.pass(LAST_COPY_WAIT / 10 * 9);
    assert_eq!(cluster.responses, []);
    cluster.pass(LAST_COPY_WAIT / 10);
    assert_eq!(written(&cluster), 1);
    assert_eq!((cluster.bench.server.late_copies_under_way(), cluster.read("a").unwrap().holders.len()), (1, 2));
    cluster.late_ones_end();
    assert_eq!((cluster.bench.server.late_copies_under_way(), cluster.read("a").unwrap().holders.len()), (0, 3));
}

#[test]
fn a_small_put_writes_to_the_catalog_once() {
    for third in [Fault::None, Fault::Late] {
        let mut cluster = Cluster::of(3);
        cluster.put("first", &[]);
        cluster.asked.clear();
        cluster.uploads.extend([Fault::None, Fault::None, third]);
        cluster.put("a", &[]);
        cluster.late_ones_end();
        assert!(matches!(cluster.asked[..], [Request::Version(VersionRequest::Commit(_))]), "{:?}", cluster.asked);
        assert_eq!(cluster.read("a").unwrap().holders.len(), 3);
    }
}

#[test]
fn a_last_copy_that_fails_or_differs_is_not_recorded() {
    for third in [Fault::FailsForGood, Fault::Mangles, Fault::Late] {
        let mut cluster = Cluster::of(3);
        cluster.uploads.extend([Fault::None, Fault::None, third]);
        cluster.put("a", &[]);
        for input in cluster.take_late() {
            let ApiInput::Uploaded { upload, .. } = input else { panic!("{input:?}") };
            let outcome = UploadOutcome::Failed { failure: TransferFailure::TimedOut, resendable: false };
            let effects = cluster.bench.feed(ApiInput::Uploaded { upload, outcome });
            cluster.carry_out(effects);
        }
        assert_eq!(cluster.read("a").unwrap().holders.len(), 2, "{third:?}");
    }
}

#[test]
fn a_last_copy_that_is_slow_goes_to_another_server_before_the_answer() {
    let mut cluster = Cluster::of(6);
    cluster.uploads.extend([Fault::None, Fault::None, Fault::Late, Fault::Late]);
    cluster.put("a", &[]);
    cluster.bench.feed(ApiInput::BodyHeld { request: cluster.bench.last_request() });
    cluster.pass(LAST_COPY_WAIT / 4);
    assert_eq!(cluster.responses, []);
    cluster.pass(LAST_COPY_WAIT / 4);
    assert_eq!((written(&cluster), cluster.read("a").unwrap().holders.len()), (1, 3));
}

#[test]
fn copies_that_are_late_count_among_what_is_served() {
    let mut cluster = Cluster::of(3);
    cluster.bench.server.config.max_requests = 2;
    for _ in 0..2 {
        cluster.uploads.extend([Fault::None, Fault::Late, Fault::None]);
        cluster.put("a", &[]);
    }
    cluster.pass(LAST_COPY_WAIT);
    cluster.put("a", &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::Busy);
    cluster.late_ones_end();
    cluster.put("a", &[]);
    assert_eq!(written(&cluster), 3);
}

#[test]
fn a_late_copy_of_what_was_not_written_is_removed() {
    let mut cluster = Cluster::of(3);
    cluster.uploads.extend([Fault::None, Fault::Late, Fault::None]);
    cluster.overwritten_before_commits = 1;
    cluster.put("a", &[("If-None-Match", "*")]);
    cluster.pass(LAST_COPY_WAIT);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    assert_eq!(cluster.stored.len(), 4);
    cluster.late_ones_end();
    assert_eq!(cluster.stored.len(), 3, "what was not written leaves nothing behind");
}

#[test]
fn a_body_is_not_sent_in_vain() {
    let mut cluster = Cluster::of(3);
    let first = ETag::new(cluster.put("a", &[])).to_string();
    for (conditions, is_written) in [
        ([("If-None-Match", "*")], false),
        ([("If-Match", "\"another\"")], false),
        ([("If-None-Match", first.as_str())], false),
        ([("If-Match", first.as_str())], true),
        ([("If-Match", first.as_str())], false),
        ([("If-None-Match", first.as_str())], true),
    ] {
        cluster.uploads.extend([Fault::None; 3]);
        cluster.put("a", &conditions);
        if is_written {
            assert!(written(&cluster) > 1 && cluster.uploads.is_empty(), "{conditions:?}");
        } else {
            assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
            assert_eq!(cluster.uploads.len(), 3, "{conditions:?}: nothing is sent");
            cluster.uploads.clear();
        }
    }
    assert_eq!(cluster.stored.len(), 3);
}

#[test]
fn what_is_not_there_is_judged_as_well() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[("If-Match", "*")]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    cluster.put("a", &[("If-None-Match", "*")]);
    assert_eq!(written(&cluster), 1);
    cluster.request(VersionOperation::Delete { path: path("a"), conditions: Conditions::default() });
    cluster.put("a", &[("If-Match", "*")]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    cluster.put("a", &[("If-None-Match", "*")]);
    assert_eq!(written(&cluster), 3);
}

#[test]
fn the_commit_is_the_judge() {
    let mut cluster = Cluster::of(3);
    let first = ETag::new(cluster.put("a", &[])).to_string();
    cluster.overwritten_before_commits = 1;
    cluster.put("a", &[("If-Match", &first)]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    assert_eq!(cluster.read("a").map(|found| found.record.version.number()), Some(2));
    assert_eq!((cluster.stored.len(), cluster.holders("a").len()), (3, 3));
}

/// The object is written in second 2 of 1970.
const BEFORE: &str = "Thu, 01 Jan 1970 00:00:01 GMT";
const THEN: &str = "Thu, 01 Jan 1970 00:00:02 GMT";
const AFTER: &str = "Thu, 01 Jan 1970 00:00:03 GMT";

#[test]
fn what_was_written_since_is_not_overwritten() {
    for (date, is_written) in [(BEFORE, false), (THEN, true), (AFTER, true)] {
        let mut cluster = Cluster::of(3);
        cluster.clock = WallTime::from_millis(2_500);
        cluster.put("a", &[]);
        cluster.put("a", &[("If-Unmodified-Since", date)]);
        if is_written {
            assert_eq!(written(&cluster), 2, "{date}");
        } else {
            assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed, "{date}");
        }
        cluster.put("new", &[("If-Unmodified-Since", date)]);
        assert_eq!(written(&cluster), 1, "what never was has not changed");
    }
}

#[test]
fn what_was_deleted_since_does_not_come_back() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    cluster.clock = WallTime::from_millis(2_500);
    cluster.request(VersionOperation::Delete { path: path("a"), conditions: Conditions::default() });
    cluster.put("a", &[("If-Unmodified-Since", BEFORE)]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    cluster.put("a", &[("If-Unmodified-Since", AFTER)]);
    assert_eq!(written(&cluster), 3);
}

/// A date does not show writes within the same second, before or after judging. Comparing the object itself does.
#[test]
fn who_writes_between_the_judgement_and_the_commit_is_not_overwritten() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    cluster.overwritten_before_commits = 1;
    cluster.put("a", &[("If-Unmodified-Since", AFTER)]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    assert_eq!(cluster.read("a").map(|found| found.record.version.number()), Some(2));
    cluster.overwritten_before_commits = 1;
    let conditions = Conditions::from_headers([("If-Unmodified-Since", AFTER)]).unwrap();
    cluster.request(VersionOperation::Delete { path: path("a"), conditions });
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    assert_eq!(cluster.read("a").map(|found| found.record.version.number()), Some(3));
}

#[test]
fn what_cannot_be_judged_is_not_sent() {
    for fault in [Fault::Fails, Fault::RequestLost, Fault::AnswerLost] {
        let mut cluster = Cluster::of(3);
        cluster.asks.push_back(fault);
        cluster.uploads.extend([Fault::None; 3]);
        cluster.put("a", &[("If-None-Match", "*")]);
        assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }), "{fault:?}");
        assert_eq!((cluster.uploads.len(), cluster.stored.len()), (3, 0));
    }
}

#[test]
fn servers_that_fail_are_replaced_while_the_body_is_held() {
    let mut cluster = Cluster::of(6);
    cluster.uploads.extend([Fault::Fails, Fault::Fails, Fault::None, Fault::Fails]);
    cluster.put("a", &[]);
    assert_eq!(written(&cluster), 1);
    assert!(cluster.holders("a").len() >= 2);
}

#[test]
fn a_body_that_is_gone_is_sent_to_nobody_else() {
    let mut cluster = Cluster::of(6);
    cluster.uploads.extend([Fault::None, Fault::FailsForGood, Fault::Fails, Fault::None, Fault::None]);
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::NotStored { attempts } if attempts.len() == 2));
    assert_eq!((cluster.uploads.len(), cluster.stored.len()), (2, 0));
}

#[test]
fn no_more_servers_are_tried_than_allowed() {
    let mut cluster = Cluster::of(20);
    cluster.uploads.extend([Fault::Fails; 20]);
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::NotStored { attempts } if attempts.len() == 7));
    // After six failures no further server is tried. Two uploads were still running, and the PUT does not wait for the
    // last of them.
    assert_eq!(cluster.uploads.len(), 20 - 8);
}

#[test]
fn fewer_than_a_quorum_are_503_and_leave_nothing_behind() {
    let mut cluster = Cluster::of(3);
    cluster.uploads.extend([Fault::None, Fault::Fails, Fault::Fails]);
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::NotStored { attempts } if attempts.len() == 2));
    assert!(cluster.stored.is_empty() && cluster.read("a").is_none());
}

#[test]
fn as_many_copies_as_there_are_servers_unless_it_was_said_how_many() {
    let mut cluster = Cluster::of(1);
    cluster.put("a", &[]);
    assert_eq!(written(&cluster), 1);
    let mut cluster = Cluster::of(1);
    cluster.bench.server.config = ApiConfig { copies: Copies::exactly(3).unwrap(), ..ApiConfig::default() };
    cluster.put("a", &[]);
    // The refusal does not say that disks are full, because an API server that has just started knows only some of the
    // data servers.
    assert_eq!(cluster.last_refusal(), &Refusal::TooFewDataServers { known: 1, needed: 2 });
    assert!(cluster.stored.is_empty());
    let mut cluster = Cluster::of(0);
    cluster.put("a", &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::NoDataServer);
}

#[test]
fn who_has_just_started_does_not_take_those_it_knows_for_all_there_are() {
    let mut cluster = Cluster::of(0);
    cluster.bench = Bench::without_bus();
    cluster.bench.feed(ApiInput::Bus(BusEvent::Up));
    cluster.bench.hear(&of_ours(1));
    cluster.put("a", &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::TooFewDataServers { known: 1, needed: 2 });
    cluster.bench.hear(&of_ours(2));
    cluster.put("a", &[]);
    assert_eq!((written(&cluster), cluster.holders("a").len()), (1, 2));
    // By then all live data servers have answered the greeting.
    let mut cluster = Cluster::of(0);
    cluster.bench = Bench::without_bus();
    cluster.bench.feed(ApiInput::Bus(BusEvent::Up));
    cluster.bench.hear(&of_ours(1));
    cluster.bench.pass(cluster.bench.server.config().timing.introduction());
    cluster.put("a", &[]);
    assert_eq!((written(&cluster), cluster.holders("a").len()), (1, 1));
    // This stays true when the bus connection is lost and restored.
    cluster.bench.feed(ApiInput::Bus(BusEvent::Down));
    cluster.bench.feed(ApiInput::Bus(BusEvent::Up));
    cluster.put("a", &[]);
    assert_eq!(written(&cluster), 2);
}

/// Otherwise, if the server is killed at once, the copies of an uncommitted upload would be garbage that belongs to no
/// catalog.
#[test]
fn nothing_is_uploaded_before_the_catalog_knows_whose_it_is() {
    let mut cluster = Cluster::kept_up(3);
    // The lease of the run comes first.
    cluster.asks.extend([Fault::None, Fault::Fails]);
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }));
    assert!(cluster.stored.is_empty());
    cluster.put("a", &[]);
    assert_eq!(written(&cluster), 1);
    let uploader = cluster.bench.server.incarnation();
    let register = Request::Server(ServerRequest::Register { uploader: Incarnation::new(9) });
    let known = cluster.catalog.execute(WallTime::EPOCH, &register);
    assert!(matches!(known, Answer::Server(ServerAnswer::Uploaders(known)) if known.contains(&uploader)));
}

/// The data servers may know that the catalog was reset to an older state, so they are asked first. Writes wait for
/// that.
#[test]
fn a_write_that_comes_right_after_the_start_waits_until_the_data_servers_were_asked() {
    let mut cluster = Cluster::of(0);
    let config = ApiConfig { upkeep: Some(UpkeepConfig::default()), ..ApiConfig::default() };
    cluster.bench.server = ApiServer::new(config, Incarnation::new(1)).unwrap();
    cluster.bench.feed(ApiInput::Bus(BusEvent::Up));
    for number in 1..=3 {
        let effects = cluster.bench.hear(&of_ours(number));
        cluster.carry_out(effects);
    }
    cluster.put("a", &[]);
    assert!(cluster.responses.is_empty() && cluster.stored.is_empty());
    assert_eq!(cluster.bench.server.requests_under_way(), 1);
    let effects = cluster.bench.pass(core::time::Duration::from_millis(100));
    cluster.carry_out(effects);
    assert_eq!(written(&cluster), 1);
}

#[test]
fn there_are_loose_ends_until_the_holders_know_of_the_last_commit() {
    let mut cluster = Cluster::kept_up(3);
    // The data servers have just joined, and have yet to hear of each other.
    assert!(cluster.bench.server.loose_ends() > 0);
    let effects = cluster.bench.pass(core::time::Duration::from_secs(1));
    cluster.carry_out(effects);
    cluster.told.clear();
    assert_eq!(cluster.bench.server.loose_ends(), 0);
    cluster.put("a", &[]);
    assert!(cluster.bench.server.loose_ends() > 0);
    let effects = cluster.bench.feed(ApiInput::Ending);
    assert!(cluster.bench.server.loose_ends() > 0);
    cluster.carry_out(effects);
    assert_eq!(cluster.told.len(), 3);
    assert_eq!(cluster.bench.server.loose_ends(), 0);
}

#[test]
fn a_copy_that_differs_does_not_count_and_is_removed() {
    let mut cluster = Cluster::of(3);
    cluster.uploads.extend([Fault::None, Fault::Mangles, Fault::None]);
    cluster.put("a", &[]);
    assert_eq!(written(&cluster), 1);
    assert_eq!((cluster.holders("a").len(), cluster.stored.len()), (2, 2));
}

#[test]
fn an_unknown_outcome_is_settled() {
    for (fault, is_written) in [(Fault::AnswerLost, true), (Fault::RequestLost, false)] {
        let mut cluster = Cluster::of(3);
        cluster.asks.push_back(fault);
        cluster.put("a", &[]);
        assert_eq!(cluster.read("a").is_some(), is_written, "{fault:?}");
        if is_written {
            assert_eq!((written(&cluster), cluster.holders("a").len()), (1, 3));
        } else {
            assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }));
            assert!(cluster.stored.is_empty());
        }
    }
}

#[test]
fn what_cannot_be_settled_is_said_to_be_unknown_and_left_alone() {
    let mut cluster = Cluster::of(3);
    cluster.asks.extend([Fault::AnswerLost, Fault::Fails]);
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
    assert_eq!(cluster.holders("a").len(), 3);
}

#[test]
fn without_the_catalog_nothing_is_stored() {
    let mut cluster = Cluster::of(3);
    cluster.asks.push_back(Fault::Fails);
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }));
    assert!(cluster.stored.is_empty());
    cluster.put("a", &[]);
    assert_eq!(cluster.read("a").map(|found| found.record.version), Some(Version::FIRST));
}

#[test]
fn who_has_failed_gets_no_copy_while_there_are_others_enough() {
    let mut cluster = Cluster::of(4);
    cluster.uploads.push_back(Fault::Fails);
    cluster.put("a", &[]);
    let holders = cluster.holders("a");
    assert_eq!(holders.len(), 3);
    for number in 0..20 {
        let key = alloc::format!("o{number}");
        cluster.put(&key, &[]);
        assert_eq!(cluster.holders(&key), holders, "{key}");
    }
}
