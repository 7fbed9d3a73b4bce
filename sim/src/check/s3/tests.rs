//! Each test has a good history, and breaks it.

use std::time::Duration;

use lode_core::base::time::Instant;

use super::verdicts;
use crate::base::node::Node;
use crate::history::s3_log::*;
use crate::plan::{LifecycleRule, S3Policy};

/// Calls about one object, each of which takes no time: its second, who asks what, and the answer.
type Calls = Vec<(u64, Signer, Asked, Told)>;

fn blamed(calls: &[&[(u64, Signer, Asked, Told)]]) -> Vec<&'static str> {
    let call = |((second, signer, asked, told), tick): ((u64, Signer, Asked, Told), u64)| {
        let at = Instant::since_start(Duration::from_secs(second));
        let (began, ended) = (Moment { at, tick: 2 * tick }, Moment { at, tick: 2 * tick + 1 });
        Call { server: Node::Api(1), signer, key: 1, asked, began, ended, told, is_last: true }
    };
    let log =
        Log { calls: calls.concat().into_iter().zip(1..).map(call).collect(), slowness: Some(1), ..Log::default() };
    verdicts(&log).into_iter().filter(|verdict| !verdict.violations.is_empty()).map(|verdict| verdict.checker).collect()
}

fn holds(calls: &[&[(u64, Signer, Asked, Told)]]) {
    assert_eq!(blamed(calls), [""; 0]);
}

fn root(second: u64, asked: Asked, told: Told) -> Calls {
    vec![(second, Signer::Root, asked, told)]
}

fn done(name: &str) -> Told {
    Told::Done { version: Some(name.to_owned()), name: name.to_owned(), is_late: false }
}

fn refused(code: &str) -> Told {
    Told::Refused(code.to_owned())
}

fn body(byte: u64) -> Bytes {
    Bytes(byte.to_be_bytes().into())
}

fn put(stamp: u64) -> Asked {
    Asked::Put { marks: Marks { stamp, ..Marks::default() }, body: body(stamp), only_if: None, is_damaged: false }
}

fn get(second: u64, told: Told) -> Calls {
    root(second, Asked::Get { version: None, portion: Portion::Whole }, told)
}

fn found(stamp: u64, content: u64) -> Told {
    let (retention, hold, etag, body) = (Value::Unset, Value::Unset, String::new(), body(content));
    Told::Object(Box::new(Object {
        stamp: Some(stamp),
        version: None,
        etag,
        first: 0,
        size_bytes: 8,
        body,
        retention,
        hold,
    }))
}

fn set(second: u64, facet: Facet, version: Option<&str>, value: Value) -> Calls {
    root(second, Asked::Set { facet, version: version.map(str::to_owned), value, bypasses: false }, done(""))
}

#[test]
fn a_read_finds_the_last_write_that_was_not_refused() {
    let writes = [root(1, put(1), done("")), root(2, put(2), done("")), root(3, put(3), refused("BadDigest"))].concat();
    holds(&[&writes, &get(4, found(2, 2))]);
    assert_eq!(blamed(&[&writes, &get(4, found(2, 1))]), ["s3_bodies"]);
    assert_eq!(blamed(&[&writes, &get(4, found(3, 3))]), ["s3_bodies"]);
    assert_eq!(blamed(&[&writes, &get(4, found(1, 1))]), ["s3_writes"]);
    assert_eq!(blamed(&[&writes, &get(4, refused("NoSuchKey"))]), ["s3_writes"]);
    assert_eq!(blamed(&[&writes, &get(4, Told::Unknown(String::new()))]), ["s3_bodies"]);
}

#[test]
fn an_object_expires_only_when_it_is_due() {
    let rule = LifecycleRule { is_enabled: true, current_days: Some(2), ..LifecycleRule::default() };
    let stored = [set(1, Facet::Lifecycle, None, Value::Rule(rule)), root(2, put(1), done(""))].concat();
    holds(&[&stored, &get(9, refused("NoSuchKey"))]);
    assert_eq!(blamed(&[&stored, &get(8, refused("NoSuchKey"))]), ["s3_writes"]);
}

#[test]
fn a_version_goes_only_when_it_is_removed_and_not_locked() {
    let stored = [set(1, Facet::Versioning, None, Value::On), root(9, put(1), done("7"))].concat();
    let remove = |second| root(second, Asked::Delete { version: Some("7".to_owned()), bypasses: true }, done(""));
    let gone = root(30, Asked::List { what: Listing::Versions, page: 9 }, Told::Entries(Vec::new()));
    let lock = set(10, Facet::Retention, Some("7"), Value::Retention { is_compliance: true, until: Some(20) });
    holds(&[&stored, &lock, &remove(21), &gone]);
    assert_eq!(blamed(&[&stored, &gone]), ["s3_writes"]);
    assert_eq!(blamed(&[&stored, &lock, &remove(19), &gone]), ["s3_locks"]);
}

#[test]
fn a_setting_goes_with_its_bucket() {
    let show = |value| root(5, Asked::Show { facet: Facet::Cors, version: None }, Told::Value(value));
    let (set, deleted) = (set(1, Facet::Cors, None, Value::Number(1)), root(2, Asked::DeleteBucket, done("")));
    holds(&[&set, &show(Value::Number(1))]);
    assert_eq!(blamed(&[&set, &show(Value::Unset)]), ["s3_settings"]);
    assert_eq!(blamed(&[&set, &deleted, &show(Value::Number(1))]), ["s3_settings"]);
}

#[test]
fn keys_policies_and_quotas_work_after_some_seconds() {
    let key = set(1, Facet::Key, None, Value::New);
    let write = |second| vec![(second, Signer::User, put(1), done(""))];
    let revoked = set(2, Facet::Key, None, Value::Off);
    // This key is a user, whose rights end sooner than those of an access key.
    holds(&[&key, &revoked, &write(3)]);
    assert_eq!(blamed(&[&key, &revoked, &write(5)]), ["s3_access"]);
    let (denied, full) = (Value::Policy(S3Policy::DenyPuts), Value::Number(7));
    for change in [revoked, set(2, Facet::Policy, None, denied), set(2, Facet::Quota, None, full)] {
        assert_eq!(blamed(&[&key, &change, &write(10)]), ["s3_access"]);
    }
}

#[test]
fn an_upload_stays_until_it_is_aborted() {
    let begun = root(1, Asked::Begin { marks: Marks::default() }, done("u"));
    let aborted = root(2, Asked::Abort { upload: "u".to_owned() }, done(""));
    let part = |told| root(3, Asked::Part { upload: "u".to_owned(), number: 1, body: body(1) }, told);
    holds(&[&begun, &aborted, &part(refused("NoSuchUpload"))]);
    assert_eq!(blamed(&[&begun, &part(refused("NoSuchUpload"))]), ["s3_uploads"]);
    assert_eq!(blamed(&[&begun, &aborted, &part(done(""))]), ["s3_uploads"]);
}
