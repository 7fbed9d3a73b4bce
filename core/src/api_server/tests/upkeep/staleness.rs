//! A catalog that is older than the data.

mod conversions;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use super::stories::{MINUTE, calm};
use crate::api_server::messages::versions::VersionOperation;
use crate::api_server::messages::{ApiEffect, ApiInput, ApiResponse};
use crate::api_server::tests::bench::address;
use crate::api_server::verdict::{Cause, Observed};
use crate::base::id::RequestId;
use crate::base::machine::{Effects, Machine as _};
use crate::catalog::interface::{RecoveryRequest, Request, ServerRequest};
use crate::catalog::model::Catalog;
use crate::catalog::stale::{CatalogId, CatalogStatus};
use crate::catalog::{LockChange, LockRequest};
use crate::http::refusal::Refusal;
use crate::object::{Bucket, ObjectPath, Version};

#[test]
fn while_the_catalog_is_stale_nothing_is_collected_or_written() {
    for somebody_knows in [true, false] {
        let mut cluster = calm(4);
        cluster.put("before", &[1, 2, 3]);
        let backup = cluster.catalog.clone();
        let lost = cluster.put("after", &[1, 2, 3]);
        if somebody_knows {
            cluster.remembers(2, lost);
        }
        cluster.restart_with(backup);
        cluster.pass(10 * MINUTE);
        // If no data server knows of the commit, the blob looks like an aborted upload.
        assert_eq!(cluster.holders(lost).len(), if somebody_knows { 3 } else { 0 });
        let obstacles: Vec<_> = cluster.apis.iter().map(|api| api.unready_reason(cluster.now)).collect();
        let expected = somebody_knows.then_some(Refusal::StaleCatalog);
        assert_eq!(obstacles, [expected.clone(), expected]);
    }
}

#[test]
fn what_was_deleted_after_the_backup_is_not_reported_as_unreadable() {
    let mut cluster = calm(4);
    let deleted = cluster.put("deleted", &[1, 2, 3]);
    let backup = cluster.catalog.clone();
    let later = cluster.put("later", &[1, 2, 3]);
    cluster.disks.values_mut().for_each(|disk| _ = disk.remove(&deleted));
    cluster.restart_with(backup);
    let reports = |cluster: &Cluster, cause| {
        let findings = cluster.apis[0].verdict(cluster.now, &Observed::default());
        findings.iter().any(|finding| finding.cause == cause)
    };
    cluster.pass(MINUTE);
    assert!(reports(&cluster, Cause::ObjectsUnreadable), "nothing shows yet that the catalog is stale");
    cluster.remembers(2, later);
    cluster.pass(10 * MINUTE);
    assert!(reports(&cluster, Cause::CatalogStale));
    assert!(!reports(&cluster, Cause::ObjectsUnreadable));
}

#[test]
fn no_lock_is_changed_while_the_catalog_is_stale() {
    let mut cluster = calm(4);
    let backup = cluster.catalog.clone();
    let lost = cluster.put("after", &[1, 2, 3]);
    cluster.remembers(2, lost);
    cluster.restart_with(backup);
    cluster.pass(MINUTE);
    let path = ObjectPath { bucket: Bucket::objects(), key: "before".parse().unwrap() };
    let (version, change) = (Version::FIRST, LockChange::LegalHold(true));
    let change = Request::Lock(LockRequest::Change { path, version, change, bypasses: false });
    let (request, mut effects) = (RequestId(u64::MAX), Effects::new());
    let operation = Box::new(VersionOperation::ask_catalog(change).into());
    cluster.apis[1].handle(cluster.now, ApiInput::Request { request, operation }, &mut effects);
    let refused = ApiResponse::Refused(Refusal::StaleCatalog);
    assert_eq!(effects.drain().last(), Some(ApiEffect::Respond { request, response: refused }));
}

#[test]
fn a_stale_catalog_that_is_taken_as_it_is_has_its_garbage_collected_again() {
    let mut cluster = calm(4);
    let backup = cluster.catalog.clone();
    let lost = cluster.put("after", &[1, 2, 3]);
    cluster.remembers(2, lost);
    cluster.restart_with(backup);
    cluster.pass(MINUTE);
    assert_eq!(cluster.apis[1].unready_reason(cluster.now), Some(Refusal::StaleCatalog));
    let id = CatalogId::new(7);
    cluster.catalog.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::Renew { id }));
    // Commits to the catalog under its former id do not matter any more.
    cluster.pass(10 * MINUTE);
    assert_eq!(cluster.apis[1].catalog_status(), Some(CatalogStatus { id, is_stale: false }));
    assert_eq!((cluster.apis[1].unready_reason(cluster.now), cluster.holders(lost).len()), (None, 0));
}

/// The servers have counted the empty catalog, and the next regular count is far off.
#[test]
fn a_recovered_catalog_is_counted_and_repaired_at_once() {
    for gets_another_id in [true, false] {
        let mut cluster = calm(4);
        let blob = cluster.put("a", &[1, 2]);
        let versions = cluster.kept();
        cluster.stops(4);
        cluster.restart_with(Catalog::new());
        cluster.pass(MINUTE / 2);
        assert_eq!(
            (cluster.apis[0].unready_reason(cluster.now), cluster.holders(blob).len()),
            (Some(Refusal::LostCatalog), 2)
        );
        cluster.catalog.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::RestoreVersions { versions }));
        let last = match gets_another_id {
            true => Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(7) }),
            false => Request::Server(ServerRequest::Register { uploader: blob.uploader() }),
        };
        cluster.catalog.execute(cluster.wall(), &last);
        cluster.pass(MINUTE / 2);
        let counted = cluster.apis.iter().map(|api| api.upkeep().unwrap().audited.unwrap().tally.blobs);
        assert_eq!((counted.collect::<Vec<_>>(), cluster.holders(blob).len()), (alloc::vec![1, 1], 3));
    }
}

/// A catalog is restored and reconciled with one data server, while others are down or forgotten.
#[test]
fn a_server_that_was_not_read_for_the_catalog_makes_it_stale_if_it_has_more_and_keeps_what_it_has() {
    for (has_more, was_read) in [(true, false), (false, false), (true, true)] {
        let mut cluster = calm(4);
        cluster.put("before", &[1, 2, 3]);
        let mut backup = cluster.catalog.clone();
        let lost = cluster.put("after", if has_more { &[3, 4] } else { &[1, 2] });
        let unfinished = cluster.upload(&[4]);
        cluster.pass(Duration::from_secs(1));
        [3, 4].into_iter().for_each(|number| cluster.stops(number));
        if !has_more {
            backup = cluster.catalog.clone();
        }
        let read = if was_read { alloc::vec![1, 2, 3, 4] } else { alloc::vec![1, 2] };
        let servers = read.into_iter().map(address).collect();
        backup.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::NoteReading { servers }));
        cluster.restart_with(backup);
        cluster.pass(MINUTE);
        assert_eq!(cluster.apis[0].unready_reason(cluster.now), None);
        [3, 4].into_iter().for_each(|number| cluster.starts(number));
        cluster.pass(10 * MINUTE);
        let is_stale = has_more && !was_read;
        assert_eq!(cluster.apis[0].unready_reason(cluster.now), is_stale.then_some(Refusal::StaleCatalog));
        // A catalog that was read from all data servers knows that any blob it lacks is garbage.
        let left = (cluster.holders(lost).is_empty(), cluster.holders(unfinished).is_empty());
        assert_eq!(left, (was_read, was_read), "{has_more}");
    }
}

/// An API server started after the backup, and only a data server that is left out of the reconciliation knows of it.
#[test]
fn a_server_that_was_not_read_makes_the_catalog_stale_if_it_remembers_an_unknown_uploader() {
    for is_registered in [false, true] {
        let mut cluster = calm(4);
        cluster.catalog.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(7) }));
        cluster.put("before", &[1, 2, 3]);
        let mut backup = cluster.catalog.clone();
        cluster.uploader_restarts();
        let lost = cluster.put("after", &[4]);
        cluster.remembers(4, lost);
        cluster.stops(4);
        if is_registered {
            // The reconciliation has found a later version by the same uploader, and this one is gone.
            backup.execute(cluster.wall(), &Request::Server(ServerRequest::Register { uploader: lost.uploader() }));
            cluster.disks.values_mut().for_each(|disk| _ = disk.remove(&lost));
        }
        // Reconciled twice: the commit is remembered under the second of the former ids 3 and 7.
        for id in [CatalogId::new(3), CatalogId::new(8)] {
            backup.execute(
                cluster.wall(),
                &Request::Recovery(RecoveryRequest::NoteReading { servers: (1..=3).map(address).collect() }),
            );
            backup.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::Renew { id }));
        }
        cluster.restart_with(backup);
        cluster.pass(MINUTE);
        assert_eq!(cluster.apis[0].unready_reason(cluster.now), None);
        cluster.starts(4);
        cluster.pass(MINUTE);
        assert_eq!(cluster.apis[0].unready_reason(cluster.now), (!is_registered).then_some(Refusal::StaleCatalog));
    }
}

/// The catalog was reset to an older state, and a client writes as soon as there are data servers.
#[test]
fn nothing_is_written_before_the_data_servers_were_asked() {
    let mut cluster = calm(3);
    let backup = cluster.catalog.clone();
    let lost = cluster.put("after", &[1, 2, 3]);
    cluster.remembers(3, lost);
    cluster.pass(Duration::from_secs(1));
    cluster.restart_with(backup);
    let mut refusals = BTreeSet::new();
    for _ in 0..200 {
        cluster.pass(Duration::from_millis(50));
        refusals.insert(cluster.apis[0].unready_reason(cluster.now).map(|refusal| refusal.code()));
    }
    assert!(refusals.contains(&Some("stale_catalog")) && !refusals.contains(&None), "{refusals:?}");
}

#[test]
fn a_data_server_that_hangs_does_not_keep_others_from_writing_for_long() {
    let mut cluster = Cluster::of(1, 3, 3, &upkeep());
    cluster.hung.insert(address(1));
    cluster.pass(Duration::from_secs(4));
    assert_eq!(cluster.apis[0].unready_reason(cluster.now), None);
}

#[test]
fn data_servers_that_never_answer_do_not_hide_that_the_catalog_was_reconciled() {
    for failing in 1..=3 {
        let mut cluster = calm(4);
        let backup = cluster.catalog.clone();
        let lost = cluster.put("after", &[4]);
        cluster.remembers(4, lost);
        cluster.hung.extend((1..=failing).map(address));
        cluster.restart_with(backup);
        cluster.pass(MINUTE);
        assert!(cluster.apis[0].catalog_status().is_some_and(|status| status.is_stale));
        let id = CatalogId::new(7);
        cluster.catalog.execute(cluster.wall(), &Request::Recovery(RecoveryRequest::Renew { id }));
        cluster.pass(Duration::from_secs(10));
        assert_eq!(cluster.apis[0].catalog_status(), Some(CatalogStatus { id, is_stale: false }), "{failing}");
    }
}

#[test]
fn every_data_server_soon_hears_of_one_that_joins_later() {
    let mut cluster = Cluster::of(1, 6, 3, &upkeep());
    cluster.stops(6);
    cluster.restart_with(Catalog::new());
    cluster.pass(MINUTE);
    cluster.known_servers.clear();
    cluster.starts(6);
    cluster.pass(Duration::from_secs(7));
    assert_eq!(cluster.known_servers.values().filter(|known| known.contains(&address(6))).count(), 6);
}
