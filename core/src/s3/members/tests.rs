use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use super::*;
use crate::catalog::{BucketLock, LockChange};
use crate::s3::call::Call;

/// The member that the request is refused for.
fn refused_for(line: &str, headers: &[(&str, &str)]) -> Option<String> {
    let (method, target) = line.split_once(' ').unwrap();
    let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
    let error = Call::read(&RequestHead { method, target: target.as_bytes(), headers: &headers }, &[]).err()?;
    assert_eq!(error.status(), 501, "{error}");
    error.detail("Header").or(error.detail("ArgumentName")).map(String::from)
}

#[test]
fn a_member_is_refused_in_a_header_and_in_a_link() {
    let hold = "x-amz-object-lock-event-hold";
    for line in ["PUT /bucket/a", "POST /bucket/a?uploads"] {
        assert_eq!(refused_for(line, &[("X-Amz-Object-Lock-Event-Hold", "ON")]).as_deref(), Some(hold));
        assert_eq!(refused_for(line, &[(hold, "OFF"), (hold, "ON")]).as_deref(), Some(hold));
        assert_eq!(refused_for(line, &[(hold, "OFF")]), None);
        assert_eq!(refused_for(line, &[(hold, " ")]), None);
    }
    assert_eq!(refused_for("PUT /bucket/a?X-Amz-Object-Lock-Event-Hold=ON", &[]).as_deref(), Some(hold));
}

#[test]
fn a_member_is_refused_only_where_it_has_a_meaning() {
    let force = [("X-Minio-Force-Delete", "true")];
    assert!(refused_for("DELETE /bucket/a", &force).is_some());
    assert_eq!(refused_for("DELETE /bucket", &force), None);
    let extract = ("X-Amz-Meta-Snowball-Auto-Extract", "true");
    assert!(refused_for("PUT /bucket/a", &[extract]).is_some());
    assert_eq!(refused_for("PUT /bucket/a", &[extract, ("x-amz-copy-source", "bucket/b")]), None);
}

#[test]
fn an_element_is_refused_at_any_depth() {
    let lock = |more: &str| {
        let text = format!(
            "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE\
             </Mode><Days>1</Days>{more}</DefaultRetention></Rule></ObjectLockConfiguration>"
        );
        BucketLock::read(text.as_bytes()).err().map(|error| error.status())
    };
    assert_eq!(lock("<DefaultEventHold><Years>7</Years></DefaultEventHold>"), Some(501));
    assert_eq!(lock("<DefaultEventHold/>"), None);
    let error = LockChange::read_retention(b"<Retention><EventHold>ON</EventHold></Retention>").unwrap_err();
    assert_eq!((error.status(), error.detail("ArgumentName")), (501, Some("Retention/EventHold")));
}

#[test]
fn the_table_says_one_thing_about_each_member() {
    let mut names = BTreeSet::new();
    for name in OPERATIONS.iter().map(|row| row.names).chain(MISSING.iter().map(|row| row.names)).flat_map(words) {
        assert!(names.insert(name), "{name} is there twice");
        let mut members = BTreeSet::new();
        for member in of_operation(name).flat_map(|members| words(members.names)) {
            assert!(members.insert(member), "{name} has {member} twice");
            assert!(member.contains(['/', '?']) || member == member.to_ascii_lowercase(), "{member}");
        }
    }
}

fn words(text: &'static str) -> impl Iterator<Item = &'static str> {
    text.split(' ').inspect(move |word| assert!(!word.is_empty(), "one space too many in {text}"))
}
