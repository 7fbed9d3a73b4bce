//! DELETE of objects and versions.

use super::cluster::{Cluster, Fault, path};
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::base::time::WallTime;
use crate::catalog::State;
use crate::catalog::interface::{Answer, BucketRequest, ChangeLogRequest, GarbageAnswer, GarbageRequest, Request};
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Retention, Version};

fn delete(cluster: &mut Cluster, conditions: &[(&str, &str)]) {
    let conditions = Conditions::from_headers(conditions.iter().copied()).unwrap();
    cluster.request(VersionOperation::Delete { path: path("a"), conditions });
}

fn remove(cluster: &mut Cluster, version: u64) {
    let version = Version::new(version).unwrap();
    cluster.request(VersionOperation::Remove { path: path("a"), version });
}

fn deleted(version: u64) -> VersionResponse {
    VersionResponse::Deleted { version: Version::new(version).unwrap() }
}

#[test]
fn what_is_deleted_is_404_and_its_copies_go() {
    let mut cluster = Cluster::of(3);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
    cluster.put("a", &[]);
    delete(&mut cluster, &[("If-Match", "\"another\"")]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_version_response(), &deleted(2));
    let tombstone = cluster.read("a").unwrap();
    assert_eq!((tombstone.record.state, tombstone.holders.len()), (State::Tombstone, 3));
    assert!(cluster.stored.len() == 3 && cluster.stored.keys().all(|(_, name)| *name == tombstone.record.blob.name()));
    cluster.get("a", None);
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
}

#[test]
fn what_was_written_since_is_not_deleted() {
    let mut cluster = Cluster::of(3);
    cluster.clock = WallTime::from_millis(2_000);
    cluster.put("a", &[]);
    delete(&mut cluster, &[("If-Unmodified-Since", "Thu, 01 Jan 1970 00:00:01 GMT")]);
    assert_eq!(cluster.last_refusal(), &Refusal::PreconditionFailed);
    delete(&mut cluster, &[("If-Unmodified-Since", "Thu, 01 Jan 1970 00:00:02 GMT")]);
    assert_eq!(cluster.last_version_response(), &deleted(2));
}

#[test]
fn one_version_is_removed_for_good() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    remove(&mut cluster, 1);
    assert_eq!(cluster.last_version_response(), &VersionResponse::Removed);
    assert!(cluster.stored.is_empty());
    remove(&mut cluster, 1);
    assert_eq!(cluster.last_refusal(), &Refusal::NoSuchVersion);
}

#[test]
fn an_unknown_outcome_is_settled() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    // The first request to the catalog reads the object.
    cluster.asks.extend([Fault::None, Fault::RequestLost]);
    delete(&mut cluster, &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }));
    cluster.asks.extend([Fault::None, Fault::AnswerLost]);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_version_response(), &deleted(2));
    cluster.asks.extend([Fault::None, Fault::AnswerLost]);
    remove(&mut cluster, 2);
    assert_eq!(cluster.last_version_response(), &VersionResponse::Removed);
    cluster.put("a", &[]);
    cluster.asks.extend([Fault::None, Fault::RequestLost, Fault::Fails]);
    delete(&mut cluster, &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
}

#[test]
fn a_removal_that_is_unknown_twice_is_told_to_be() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    // Each list has one entry more than is used. It would show a third attempt.
    cluster.asks.extend([Fault::None, Fault::AnswerLost, Fault::AnswerLost, Fault::AnswerLost]);
    remove(&mut cluster, 1);
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
    assert_eq!(cluster.asks.len(), 1, "it is not asked a third time");
    cluster.asks.clear();
    cluster.put("a", &[]);
    cluster.asks.extend([Fault::None, Fault::RequestLost, Fault::RequestLost, Fault::RequestLost]);
    delete(&mut cluster, &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
    assert_eq!(cluster.asks.len(), 1, "it is not asked a third time");
}

/// A removal whose answer is lost may take effect later. It must not hit a version that did not exist when the client
/// asked.
#[test]
fn a_version_that_does_not_exist_yet_is_not_asked_to_be_removed() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    cluster.asks.extend([Fault::None, Fault::AnswerLost, Fault::None]);
    remove(&mut cluster, 2);
    assert_eq!(cluster.last_refusal(), &Refusal::NoSuchVersion);
    assert_eq!(cluster.asks.len(), 2, "the catalog is read, and nothing else is asked of it");
    cluster.asks.clear();
    cluster.asks.push_back(Fault::Fails);
    remove(&mut cluster, 1);
    assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }));
}

#[test]
fn a_tombstone_needs_a_quorum_as_an_object_does() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    cluster.uploads.extend([Fault::Fails, Fault::None, Fault::Fails]);
    delete(&mut cluster, &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::NotStored { .. }));
    assert_eq!(cluster.read("a").unwrap().record.version, Version::FIRST);
    let object = cluster.read("a").unwrap().record.blob.name();
    assert!(cluster.stored.keys().all(|(_, name)| *name == object));
    cluster.uploads.extend([Fault::Fails, Fault::None, Fault::None]);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_version_response(), &deleted(2));
}

fn fill(cluster: &mut Cluster, servers: impl IntoIterator<Item = u8>) {
    servers.into_iter().for_each(|server| cluster.says(server, |details| details.accepts_writes = false));
}

/// A tombstone uses as much space as a small object.
#[test]
fn on_full_disks_nothing_is_left_of_what_is_deleted() {
    let mut cluster = Cluster::of(3);
    cluster.put("a", &[]);
    fill(&mut cluster, 1..=3);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_version_response(), &deleted(2));
    assert!(cluster.read("a").is_none() && cluster.stored.is_empty(), "{:?}", cluster.stored);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
    (1..=3).for_each(|server| cluster.says(server, |_| {}));
    cluster.put("a", &[]);
    assert_eq!(cluster.read("a").unwrap().record.version.number(), 3, "its number is not given out again");
}

#[test]
fn a_tombstone_stays_on_full_disks_as_long_as_it_hides_something() {
    let mut cluster = Cluster::of(3);
    let (bucket, retention) = (Bucket::objects(), Retention::Old(1));
    cluster.catalog.execute(cluster.clock, &Request::Bucket(BucketRequest::CreateOrUpdate { bucket, retention }));
    cluster.put("a", &[]);
    fill(&mut cluster, 1..=3);
    delete(&mut cluster, &[]);
    assert_eq!(cluster.last_version_response(), &deleted(2));
    assert_eq!(cluster.read("a").unwrap().record.state, State::Tombstone);
    cluster.get("a", None);
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
}

#[test]
fn a_tombstone_stays_if_the_catalog_fails_meanwhile_and_the_object_is_deleted() {
    let mut left = 0;
    // The first two requests to the catalog are the read and the commit.
    for before in 2..6 {
        let mut cluster = Cluster::of(3);
        cluster.put("a", &[]);
        let object = cluster.read("a").unwrap().record.blob.name();
        fill(&mut cluster, 1..=3);
        cluster.asks.extend([Fault::None; 6].into_iter().take(before).chain([Fault::Fails]));
        delete(&mut cluster, &[]);
        assert_eq!(cluster.last_version_response(), &deleted(2));
        assert!(cluster.stored.keys().all(|(_, name)| *name != object), "of the object nothing is left");
        left += usize::from(cluster.read("a").is_some_and(|found| found.record.state == State::Tombstone));
    }
    assert!((2..4).contains(&left), "{left} of 4");
}

fn log_changes(cluster: &mut Cluster) {
    let mut ask = |request| cluster.catalog.execute(cluster.clock, &Request::ChangeLog(request));
    let Answer::ChangeLog(page) = ask(ChangeLogRequest::List { only_marked: true, after: None, limit: 99 }) else {
        panic!()
    };
    ask(ChangeLogRequest::Logged(page.changes));
}

#[test]
fn of_many_removed_versions_only_the_copies_on_a_failing_server_are_left_to_the_collection() {
    let (mut cluster, keys) = (Cluster::kept_up(3), ["a", "b", "c", "d"]);
    for key in keys {
        cluster.put(key, &[]);
    }
    let failing = cluster.holders("a").pop_first().unwrap();
    for key in keys {
        cluster.request(VersionOperation::Remove { path: path(key), version: Version::FIRST });
    }
    cluster.silent.insert(failing.clone());
    log_changes(&mut cluster);
    cluster.pass(core::time::Duration::from_secs(3));
    assert!(cluster.stored.keys().map(|(server, _)| server).eq([&failing; 4]), "{:?}", cluster.stored);
    let left =
        cluster.catalog.execute(cluster.clock, &Request::Garbage(GarbageRequest::List { after: None, limit: 10 }));
    let Answer::Garbage(GarbageAnswer::Listed(left)) = left else { panic!("{left:?}") };
    assert!(left.iter().flat_map(|garbage| &garbage.holders).eq([&failing; 4]), "{left:?}");
}

/// Copies that the catalog has forgotten may refer to the blob.
#[test]
fn no_data_is_removed_on_the_word_of_a_catalog_that_was_set_back_unnoticed() {
    for way in ["overwritten", "deleted", "removed", "deleted from full disks"] {
        for is_set_back in [false, true] {
            let mut cluster = Cluster::kept_up(3);
            cluster.put("a", &[]);
            let (blob, backup) = (cluster.read("a").unwrap().record.blob.name(), cluster.catalog.clone());
            cluster.put("copy", &[]);
            if is_set_back {
                cluster.catalog = backup;
            }
            if way == "deleted from full disks" {
                fill(&mut cluster, 1..=3);
            }
            match way {
                "overwritten" => _ = cluster.put("a", &[]),
                "removed" => {
                    remove(&mut cluster, 1);
                    log_changes(&mut cluster);
                    cluster.pass(core::time::Duration::from_millis(2100));
                }
                _ => delete(&mut cluster, &[]),
            }
            let copies = cluster.stored.keys().filter(|(_, name)| *name == blob).count();
            assert_eq!(copies, if is_set_back { 3 } else { 0 }, "{way}");
        }
    }
}
