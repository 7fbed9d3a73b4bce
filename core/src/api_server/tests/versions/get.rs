//! GET of versions, from the catalog and from any server that sends the content.

use super::cluster::{Cluster, Fault, SIZE, path};
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::base::time::WallTime;
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::http::select::{Content, Selection};

fn stored() -> Cluster {
    let mut cluster = Cluster::of(5);
    cluster.put("a", &[]);
    cluster
}

/// Whether the client has received the whole body, without gaps.
fn is_whole(cluster: &Cluster) -> bool {
    let mut next = 0;
    for (_, first, length) in &cluster.received {
        assert_eq!(*first, next, "{:?}", cluster.received);
        next += length;
    }
    next == SIZE
}

#[test]
fn a_noted_holder_sends_it_and_nobody_else_is_asked() {
    let mut cluster = stored();
    cluster.get("a", None);
    assert!(is_whole(&cluster));
    assert_eq!((cluster.received.len(), cluster.bench.server.counters().queries), (1, 0));
    assert_eq!(cluster.bench.server.requests_under_way(), 0);
}

#[test]
fn the_catalog_is_not_asked_for_a_version_that_was_looked_up() {
    let mut cluster = stored();
    let found = cluster.read("a").unwrap().into();
    cluster.asked.clear();
    cluster.request(VersionOperation::GetFound { path: path("a"), found, range: None });
    assert!(is_whole(&cluster) && cluster.asked.is_empty(), "{:?}", cluster.asked);
    assert_eq!(cluster.bench.server.requests_under_way(), 0);
}

#[test]
fn a_version_is_sent_although_its_holders_have_changed_since_it_was_looked_up() {
    let mut cluster = stored();
    let mut found = cluster.read("a").unwrap();
    found.holders.truncate(1);
    cluster.stored.retain(|(server, _), _| !found.holders.contains(server));
    cluster.request(VersionOperation::GetFound { path: path("a"), found: found.into(), range: None });
    assert!(is_whole(&cluster));
}

#[test]
fn nobody_is_asked_for_nothing() {
    let mut cluster = stored();
    let range = crate::http::range::ByteRange::parse("bytes=0-0");
    cluster.request(VersionOperation::Get {
        path: path("a"),
        version: None,
        selection: Selection { range, ..Selection::default() },
    });
    assert_eq!(cluster.received.pop().map(|(_, first, length)| (first, length)), Some((0, 1)));
    let mut empty = Cluster::of_bodies(3, 0);
    empty.put("a", &[]);
    empty.get("a", None);
    assert!(matches!(empty.last_version_response(), VersionResponse::Head(_)) && empty.received.is_empty());
}

#[test]
fn a_body_that_breaks_off_goes_on_from_other_copies() {
    let mut cluster = stored();
    cluster.relays.extend([Fault::BreaksOffAfter(10), Fault::BreaksOffAfter(50)]);
    cluster.get("a", None);
    assert!(is_whole(&cluster));
    let servers: alloc::collections::BTreeSet<_> = cluster.received.iter().map(|(server, ..)| server).collect();
    assert_eq!((cluster.received.len(), servers.len(), cluster.broken_off), (3, 3, 0));
}

#[test]
fn a_body_that_nobody_can_end_is_broken_off() {
    let mut cluster = stored();
    // Each holder stalls, and sends nothing however often it is asked again.
    const PLENTY: usize = 100;
    cluster.relays.extend([10; 3].into_iter().chain([0; PLENTY]).map(Fault::BreaksOffAfter));
    cluster.get("a", None);
    assert!(!is_whole(&cluster));
    assert_eq!((cluster.broken_off, cluster.bench.server.requests_under_way()), (1, 0));
    // A relay cuts the second chance of the other holders short, and a disk that spins up needs all of it. So they get it
    // anew. The holder that has relayed nothing does not: three are asked, then two, then one.
    assert_eq!(PLENTY - cluster.relays.len(), 3 + 2 + 1);
}

#[test]
fn notes_that_are_wrong_are_corrected() {
    let mut cluster = stored();
    let holders = cluster.read("a").unwrap().holders;
    let name = cluster.read("a").unwrap().record.blob.name();
    let sums: alloc::vec::Vec<_> =
        holders.iter().filter_map(|holder| cluster.stored.remove(&(holder.clone(), name.clone()))).collect();
    let other = (1..=5).map(super::super::bench::address).find(|server| !holders.contains(server)).unwrap();
    cluster.stored.insert((other.clone(), name), sums[0]);
    cluster.get("a", None);
    assert!(is_whole(&cluster));
    assert_eq!(cluster.read("a").unwrap().holders, [other]);
}

#[test]
fn a_version_without_a_copy_is_503_and_not_404() {
    let mut cluster = stored();
    cluster.stored.clear();
    cluster.get("a", None);
    assert_eq!(cluster.last_refusal(), &Refusal::NoCopy { failing: alloc::vec![] });
    assert_eq!(cluster.last_refusal().status(), 503);
    cluster.get("b", None);
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
    cluster.get("a", Some(7));
    assert_eq!(cluster.last_refusal(), &Refusal::NoSuchVersion);
}

#[test]
fn what_a_head_says_the_catalog_knows() {
    let mut cluster = stored();
    cluster.stored.clear();
    let etag = crate::object::etag::ETag::new(cluster.put("a", &[]));
    let same = Conditions::from_headers([("if-none-match", alloc::format!("{etag}").as_str())]).unwrap();
    for selection in
        [Selection { head_only: true, ..Selection::default() }, Selection { conditions: same, ..Selection::default() }]
    {
        cluster.request(VersionOperation::Get { path: path("a"), version: None, selection });
        let VersionResponse::Head(head) = cluster.last_version_response() else { panic!("no head") };
        assert_eq!((head.version.number(), head.object.etag), (2, Some(etag)));
    }
    assert!(cluster.received.is_empty());
}

#[test]
fn a_date_is_held_against_the_version_that_is_read() {
    let mut cluster = Cluster::of(3);
    cluster.clock = WallTime::from_millis(2_500);
    cluster.put("a", &[]);
    for (header, date, content) in [
        ("If-Modified-Since", "Thu, 01 Jan 1970 00:00:02 GMT", Some(Content::NotModified)),
        ("If-Modified-Since", "Thu, 01 Jan 1970 00:00:01 GMT", None),
        ("If-Unmodified-Since", "Thu, 01 Jan 1970 00:00:01 GMT", Some(Content::PreconditionFailed)),
        ("If-Unmodified-Since", "Thu, 01 Jan 1970 00:00:02 GMT", None),
    ] {
        cluster.received.clear();
        let conditions = Conditions::from_headers([(header, date)]).unwrap();
        let selection = Selection { conditions, ..Selection::default() };
        cluster.request(VersionOperation::Get { path: path("a"), version: None, selection });
        assert_eq!(cluster.received.is_empty(), content.is_some(), "{header}: {date}");
        if let Some(content) = content {
            let VersionResponse::Head(head) = cluster.last_version_response() else { panic!("no head") };
            assert_eq!(head.object.content, content, "{header}: {date}");
        }
    }
}

#[test]
fn without_the_catalog_nothing_is_read() {
    let mut cluster = stored();
    cluster.asks.push_back(Fault::RequestLost);
    cluster.get("a", None);
    assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }));
}
