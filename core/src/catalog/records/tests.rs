//! All catalogs share these procedures, so comparing them with each other cannot find a mistake here.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::prelude::*;

use super::access_keys::{key_to_json, read_key};
use super::*;
use crate::auth::access_key::{Access, AccessKey, SecretKey};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, RecoveryAnswer, RecoveryRequest, Request, ServerAnswer};
use crate::catalog::model::Catalog;
use crate::catalog::stale::{CatalogId, Reading};
use crate::catalog::{KeyAnswer, KeyRequest, LifecycleRequest};

const SECOND: Duration = Duration::from_secs(1);

fn at(millis: u64) -> WallTime {
    WallTime::from_millis(millis)
}

fn key(secret: &str) -> AccessKey {
    AccessKey::new("lode".parse().unwrap(), SecretKey::new(secret.into()), String::new(), Access::FULL).unwrap()
}

fn server() -> ServerAddress {
    "10.0.0.1:7501".parse().unwrap()
}

#[test]
fn a_key_that_is_added_again_stays_as_it_is() {
    let (mut catalog, id) = (Catalog::new(), key("a-secret").id);
    let mut answer = |millis, request| match catalog.execute(at(millis), &Request::AccessKey(request)) {
        Answer::AccessKey(answer) => answer,
        other => panic!("{other:?}"),
    };
    assert_eq!(answer(7, KeyRequest::Add(key("a-secret"))), KeyAnswer::Done);
    let disable = KeyRequest::Enable { id: id.clone(), is_enabled: false };
    assert_eq!(answer(7, disable.clone()), KeyAnswer::Done);
    assert_eq!(answer(8, KeyRequest::Add(key("a-secret"))), KeyAnswer::Done);
    assert_eq!(answer(8, KeyRequest::Add(key("other-secret"))), KeyAnswer::IsTaken);
    let expected = AccessKey { created: at(7), is_enabled: false, ..key("a-secret") };
    assert_eq!(answer(8, KeyRequest::Read { only: None }), KeyAnswer::Keys(vec![expected]));
    let remove = KeyRequest::Remove { id: id.clone() };
    assert_eq!(answer(8, remove.clone()), KeyAnswer::Done);
    for request in [remove, disable] {
        assert_eq!(answer(8, request), KeyAnswer::NoSuchKey);
    }
    assert_eq!(answer(8, KeyRequest::Read { only: Some(id) }), KeyAnswer::Keys(vec![]));
}

#[test]
fn a_report_counts_until_it_expires_and_is_removed_before_the_new_one_is_written() {
    let (servers, mut found) = (BTreeSet::from([server()]), BTreeMap::new());
    let mut report = |millis, run, lasting| {
        let decided = exchange_sick_reports(Incarnation::new(run), &servers, lasting).decide(at(millis), found.clone());
        let Ok((writes, Answer::Server(ServerAnswer::SickReports(reports)))) = decided else { panic!("no reports") };
        assert!(writes.iter().rev().skip(1).all(|write| write.new.is_none()));
        for Write { key, old, new } in writes {
            assert_eq!(found.remove(&key), old);
            found.extend(new.map(|new| (key, new)));
        }
        assert_eq!(found.len(), reports.len());
        assert!(reports.iter().all(|report| report.servers == servers));
        reports.iter().map(|report| report.by.number()).collect::<Vec<_>>()
    };
    assert_eq!(report(0, u64::MAX, SECOND), [u64::MAX]);
    assert_eq!(report(999, 1, SECOND), [1, u64::MAX]);
    assert_eq!(report(1000, 2, SECOND), [1, 2]);
    assert_eq!(report(1000, 1, Duration::ZERO), [2]);
}

#[test]
fn a_lease_has_one_holder_until_it_expires_or_the_clock_is_set_back() {
    let mut catalog = Catalog::new();
    let mut is_granted = |millis, run| {
        let take = LifecycleRequest::TakeTurn { by: Incarnation::new(run), lasting: SECOND };
        catalog.execute(at(millis), &Request::Lifecycle(take)) != Answer::LifecycleTurn(None)
    };
    assert!(is_granted(5000, 1) && !is_granted(5000, 2));
    assert!(is_granted(5500, 1) && !is_granted(6499, 2));
    assert!(is_granted(6500, 2) && is_granted(6499, 1));
}

#[test]
fn former_ids_stay_until_the_catalog_is_accepted() {
    let mut catalog = Catalog::new();
    let note = |servers| Request::Recovery(RecoveryRequest::NoteReading { servers });
    let renew = |id| Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(id) });
    for request in [renew(1), note(vec![server()]), renew(2), note(vec![server()]), renew(3)] {
        assert_eq!(catalog.execute(at(1000), &request), Answer::Done);
    }
    let state = |catalog: &mut Catalog| {
        [Request::Recovery(RecoveryRequest::Reading), Request::Recovery(RecoveryRequest::FormerIds)]
            .map(|request| catalog.execute(at(2000), &request))
    };
    let (read, ids) = (Reading { servers: [server()].into(), ago: SECOND }, [1, 2].map(CatalogId::new));
    assert_eq!(
        state(&mut catalog),
        [
            Answer::Recovery(RecoveryAnswer::Reading(Some(read))),
            Answer::Recovery(RecoveryAnswer::FormerIds(ids.into()))
        ]
    );
    catalog.execute(at(2000), &note(vec![]));
    assert_eq!(
        state(&mut catalog),
        [Answer::Recovery(RecoveryAnswer::Reading(None)), Answer::Recovery(RecoveryAnswer::FormerIds(vec![]))]
    );
}

#[test]
fn a_damaged_key_is_an_error_that_shows_no_secret() {
    for value in ["a-secret", r#"["a-secret"]"#, r#"{"secret":"a-secret"}"#] {
        let found = BTreeMap::from([("lode".into(), value.into())]);
        let error = access_keys(&KeyRequest::Read { only: None }).decide(at(0), found).err().unwrap();
        assert_eq!(error.to_string(), "the catalog has a damaged record of the kind `access key`");
    }
}

proptest! {
    #[test]
    fn a_key_is_read_as_it_was_written(secret in r#"x[\PC"\\]{6,20}x"#, name in r#"[\PC"\\]{0,20}"#, is_enabled: bool, millis: u64) {
        let key = AccessKey { name, is_enabled, created: at(millis), ..key(&secret) };
        let value = key_to_json(&key).to_string().parse().unwrap();
        prop_assert_eq!(read_key(key.id.as_str(), &value), Some(key));
    }
}
