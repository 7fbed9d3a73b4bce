//! The catalog is replaced while the API server runs, or before it starts: by a standby, or by an empty one.

use alloc::vec::Vec;
use core::time::Duration;

use super::super::bench::{address, of_ours};
use super::cluster::{Cluster, Fault, path};
use crate::api_server::messages::versions::{VersionEffect, VersionOperation, VersionResponse};
use crate::api_server::messages::{ApiEffect, ApiInput, ApiResponse};
use crate::base::id::Incarnation;
use crate::catalog::interface::{BucketRequest, ListRequest, RecoveryRequest, Request, ServerRequest, VersionRequest};
use crate::catalog::listing::ListQuery;
use crate::catalog::model::Catalog;
use crate::catalog::stale::CatalogId;
use crate::catalog::version_listing::WhichVersion;
use crate::catalog::{Versioning, lock};
use crate::cluster::locate::Collect;
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Version};
use crate::s3::kept::ACL;

const SECOND: Duration = Duration::from_secs(1);

/// A cluster with the objects `old` and `new`, and a standby of its catalog that has only `old`.
fn with_lagging_standby() -> (Cluster, Catalog) {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("old", &[]);
    let standby = cluster.catalog.clone();
    cluster.put("new", &[]);
    (cluster, standby)
}

/// Requests that would deny that `new` or the bucket `photos` exists.
fn questions() -> Vec<VersionOperation> {
    let (bucket, prefix) = (Bucket::objects(), "".into());
    let list = ListQuery { bucket, prefix, delimiter: None, after: None, limit: 9 };
    let asks = [
        Request::List(ListRequest::Objects(list.clone())),
        Request::List(ListRequest::TaggedObjects(list)),
        Request::Version(VersionRequest::Read { path: path("new"), version: None }),
        Request::List(ListRequest::VersionsOfKey { path: path("new"), before: None, limit: 9 }),
        Request::Version(VersionRequest::Find { path: path("new"), which: WhichVersion::Latest }),
        Request::Bucket(BucketRequest::Settings { bucket: "photos".parse().unwrap() }),
    ];
    let others = [
        VersionOperation::Get { path: path("new"), version: None, selection: Default::default() },
        VersionOperation::Locate { path: path("new"), collect: Collect::First },
        VersionOperation::Delete { path: path("new"), conditions: Default::default() },
        VersionOperation::Remove { path: path("new"), version: Version::FIRST },
    ];
    asks.into_iter().map(VersionOperation::ask_catalog).chain(others).collect()
}

fn is_written(cluster: &Cluster) -> bool {
    matches!(cluster.last_response(), ApiResponse::Version(VersionResponse::Written { .. }))
}

#[test]
fn the_first_request_after_a_failover_is_not_told_that_an_own_commit_does_not_exist() {
    for question in questions() {
        let (mut cluster, standby) = with_lagging_standby();
        assert!(cluster.told.is_empty(), "no data server knows of a commit yet");
        cluster.fails_over_to(standby);
        cluster.request(question.clone());
        assert_eq!(cluster.last_refusal(), &Refusal::StaleCatalog, "{question:?}");
    }
}

/// A client gets 503 for these unless they reach the change log.
#[test]
fn a_stale_catalog_takes_no_change_that_needs_the_log() {
    let (bucket, value) = (Bucket::objects, "<ObjectLockConfiguration/>".parse().ok());
    for change in [
        Request::Version(VersionRequest::ChangeProperty {
            path: path("old"),
            version: Version::FIRST,
            name: ACL,
            value: None,
        }),
        Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }),
        Request::Bucket(BucketRequest::SetSetting { bucket: bucket(), name: lock::SETTING.parse().unwrap(), value }),
    ] {
        let (mut cluster, standby) = with_lagging_standby();
        cluster.fails_over_to(standby);
        cluster.request(VersionOperation::ask_catalog(change.clone()));
        assert_eq!(cluster.last_refusal(), &Refusal::StaleCatalog, "{change:?}");
    }
}

#[test]
fn a_lock_file_is_not_created_twice() {
    for conditions in [&[("if-none-match", "*")][..], &[]] {
        let (mut cluster, standby) = with_lagging_standby();
        let copies = cluster.stored.len();
        cluster.fails_over_to(standby);
        cluster.put("new", conditions);
        assert_eq!(cluster.last_refusal(), &Refusal::StaleCatalog);
        assert_eq!((cluster.read("new"), cluster.stored.len()), (None, copies));
    }
}

#[test]
fn an_upload_that_began_before_the_failover_is_not_committed_after_it() {
    let (mut cluster, standby) = with_lagging_standby();
    cluster.uploads.extend([Fault::Late; 3]);
    cluster.put("new", &[]);
    cluster.fails_over_to(standby);
    cluster.get("old", None);
    assert_eq!(cluster.received.len(), 1, "what the catalog knows can be read");
    cluster.late_ones_end();
    assert_eq!((cluster.last_refusal().clone(), cluster.read("new")), (Refusal::StaleCatalog, None));
}

#[test]
fn a_commit_whose_answer_was_lost_counts_too() {
    let mut cluster = Cluster::kept_up(3);
    cluster.put("old", &[]);
    let standby = cluster.catalog.clone();
    cluster.asks.push_back(Fault::AnswerLost);
    cluster.put("new", &[]);
    assert!(is_written(&cluster));
    cluster.fails_over_to(standby);
    cluster.get("new", None);
    assert_eq!(cluster.last_refusal(), &Refusal::StaleCatalog);
}

#[test]
fn the_commits_of_another_api_server_are_learned_from_the_one_data_server_that_answers() {
    let (mut cluster, standby) = with_lagging_standby();
    cluster.pass(SECOND);
    cluster.catalog = standby;
    cluster.unanswering.extend([address(1), address(2)]);
    cluster.restart(3);
    cluster.get("new", None);
    assert_eq!(cluster.last_refusal(), &Refusal::StaleCatalog);
}

#[test]
fn data_servers_that_fail_once_are_asked_again() {
    let (mut cluster, standby) = with_lagging_standby();
    cluster.pass(SECOND);
    cluster.catalog = standby;
    // Only the fourth one answers, and it holds nothing.
    cluster.silent.extend((1..=3).map(address));
    cluster.restart(4);
    cluster.responses.clear();
    cluster.get("new", None);
    assert_eq!(cluster.responses, []);
    cluster.silent.clear();
    cluster.pass(SECOND);
    assert_eq!(cluster.last_refusal(), &Refusal::StaleCatalog);
}

#[test]
fn clients_notice_nothing_of_a_failover_to_a_standby_that_has_everything() {
    let (mut cluster, _) = with_lagging_standby();
    cluster.fails_over_to(cluster.catalog.clone());
    cluster.put("next", &[("if-none-match", "*")]);
    assert!(is_written(&cluster));
    cluster.fails_over_to(cluster.catalog.clone());
    cluster.get("never", None);
    assert_eq!(cluster.last_refusal(), &Refusal::NotFound);
}

#[test]
fn a_missing_object_waits_for_a_data_server_that_hangs_but_not_for_long() {
    for (hanging, expected) in [(1, "not_found"), (3, "catalog_unavailable")] {
        let (mut cluster, _) = with_lagging_standby();
        cluster.unanswering.extend((1..=hanging).map(address));
        cluster.fails_over_to(cluster.catalog.clone());
        cluster.responses.clear();
        cluster.get("never", None);
        assert_eq!((cluster.responses.len(), cluster.bench.server.requests_under_way()), (0, 1));
        cluster.pass(3 * SECOND);
        assert_eq!((cluster.last_refusal().code(), cluster.bench.server.requests_under_way()), (expected, 0));
    }
}

#[test]
fn nothing_is_missing_before_a_data_server_is_known() {
    let mut cluster = Cluster::kept_up(0);
    cluster.get("a", None);
    assert_eq!(cluster.last_refusal().code(), "catalog_unavailable");
}

#[test]
fn a_request_that_was_made_before_the_failover_was_known_stays_in_its_generation() {
    let (mut cluster, standby) = with_lagging_standby();
    let early = cluster.bench.request(VersionOperation::Remove { path: path("old"), version: Version::FIRST }.into());
    let [ApiEffect::Version(VersionEffect::AskCatalog { ask, .. })] = early[..] else { panic!("{early:?}") };
    cluster.fails_over_to(standby);
    cluster.get("old", None);
    assert_eq!(cluster.bench.server.catalog_generation(ask), 0);
    cluster.carry_out(early);
    assert_eq!(cluster.last_refusal(), &Refusal::StaleCatalog);
    assert!(cluster.read("old").is_some());
}

#[test]
fn a_client_that_leaves_while_it_waits_leaves_nothing_behind() {
    let (mut cluster, _) = with_lagging_standby();
    cluster.unanswering.insert(address(1));
    cluster.fails_over_to(cluster.catalog.clone());
    cluster.responses.clear();
    cluster.put("gone", &[]);
    let request = cluster.bench.last_request();
    cluster.bench.feed(ApiInput::RequestGone { request });
    cluster.pass(3 * SECOND);
    assert_eq!((cluster.responses.len(), cluster.read("gone")), (0, None));
}

#[test]
fn an_empty_catalog_beside_objects_serves_nothing_until_it_is_started_afresh() {
    let (mut cluster, _) = with_lagging_standby();
    cluster.catalog = Catalog::new();
    cluster.catalog.execute(cluster.clock, &Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(7) }));
    cluster.restart(3);
    let copies = cluster.stored.len();
    for question in questions().into_iter().chain([VersionOperation::ask_catalog(Request::Bucket(BucketRequest::List))])
    {
        cluster.request(question.clone());
        assert_eq!(cluster.last_refusal(), &Refusal::LostCatalog, "{question:?}");
    }
    cluster.pass(2 * SECOND);
    cluster.put("a", &[]);
    assert_eq!(cluster.last_refusal(), &Refusal::LostCatalog);
    assert_eq!(cluster.bench.server.unready_reason(cluster.bench.now), Some(Refusal::LostCatalog));
    cluster
        .catalog
        .execute(cluster.clock, &Request::Server(ServerRequest::Register { uploader: Incarnation::new(77) }));
    cluster.pass(SECOND);
    cluster.put("a", &[]);
    assert!(is_written(&cluster) && !cluster.bench.server.is_catalog_lost());
    assert_eq!(cluster.stored.len(), copies + 3);
}

#[test]
fn a_data_server_that_joins_later_shows_that_the_catalog_is_lost_unless_that_is_in_use_by_then() {
    for is_in_use in [false, true] {
        let (mut cluster, _) = with_lagging_standby();
        cluster.stored.retain(|(server, _), _| *server == address(3));
        cluster.catalog = Catalog::new();
        cluster.restart(2);
        cluster.pass(SECOND);
        assert_eq!(cluster.bench.server.unready_reason(cluster.bench.now), None);
        if is_in_use {
            cluster
                .catalog
                .execute(cluster.clock, &Request::Server(ServerRequest::Register { uploader: Incarnation::new(77) }));
        }
        let effects = cluster.bench.hear(&of_ours(3));
        cluster.carry_out(effects);
        assert_eq!(cluster.bench.server.is_catalog_lost(), !is_in_use);
    }
}
