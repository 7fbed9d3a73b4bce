use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;
use crate::auth::access_key::{AccessKey, AccessKeyError, Level, Rights, SecretKey};
use crate::object::Key;
use crate::s3::request::RequestHead;

fn call(line: &str) -> Call {
    let mut words = line.split(' ');
    let (method, target) = (words.next().unwrap(), words.next().unwrap());
    let source = words.next().map(|source| ("x-amz-copy-source", source.as_bytes()));
    let headers: Vec<_> = source.into_iter().collect();
    Call::read(&RequestHead { method, target: target.as_bytes(), headers: &headers }, &[]).unwrap()
}

/// Some keys, and what each may do.
const KEYS: [(&str, &str); 7] = [
    ("all", "rights=read-write"),
    ("reader", "rights=read-only"),
    ("writer", "rights=write-only"),
    ("photos", "rights=read-write&bucket=photos"),
    ("photos-reader", "rights=read-only&bucket=photos&bucket=films"),
    ("a", "rights=read-write&prefix=a/"),
    ("photos-a", "rights=read-write&bucket=photos&prefix=a/&prefix=b/"),
];

/// Each call, with the keys that may make it.
const CASES: &[(&str, &str)] = &[
    ("GET /", "all reader writer photos photos-reader a photos-a"),
    ("PUT /photos", "all writer photos photos-a"),
    ("PUT /other", "all writer"),
    ("DELETE /photos", "all writer"),
    ("HEAD /photos", "all reader writer photos photos-reader a photos-a"),
    ("HEAD /other", "all reader writer a"),
    ("GET /photos?location", "all reader writer photos photos-reader a photos-a"),
    ("GET /photos?versioning", "all reader writer photos photos-reader a photos-a"),
    ("PUT /photos?versioning", "all photos"),
    ("DELETE /photos?policy", "all photos"),
    ("PUT /other?policy", "all"),
    ("GET /photos", "all reader photos photos-reader"),
    ("GET /photos?prefix=a", "all reader photos photos-reader"),
    ("GET /photos?prefix=a/", "all reader photos photos-reader a photos-a"),
    ("GET /photos?list-type=2&prefix=a/b", "all reader photos photos-reader a photos-a"),
    ("GET /photos?prefix=b/&delimiter=/", "all reader photos photos-reader photos-a"),
    ("GET /films?prefix=a/", "all reader photos-reader a"),
    ("GET /photos?versions", "all reader photos photos-reader"),
    ("GET /photos?versions&prefix=a/", "all reader photos photos-reader a photos-a"),
    ("GET /photos?uploads", "all writer photos"),
    ("GET /photos?uploads&prefix=a/", "all writer photos a photos-a"),
    ("POST /photos?delete", "all writer photos a photos-a"),
    ("POST /other?delete", "all writer a"),
    ("POST /photos", ""),
    ("GET /photos/a/1", "all reader photos photos-reader a photos-a"),
    ("GET /photos/a/1?versionId=3", "all reader photos photos-reader a photos-a"),
    ("HEAD /photos/a", "all reader photos photos-reader"),
    ("GET /photos/c/1", "all reader photos photos-reader"),
    ("GET /other/a/1", "all reader a"),
    ("GET /photos/a/1?attributes", "all reader photos photos-reader a photos-a"),
    ("GET /photos/a/1?tagging", "all reader photos photos-reader a photos-a"),
    ("PUT /photos/a/1?tagging", "all writer photos a photos-a"),
    ("DELETE /photos/a/1?tagging", "all writer photos a photos-a"),
    ("PUT /photos/a/1?legal-hold", "all writer photos a photos-a"),
    ("PUT /photos/a/1", "all writer photos a photos-a"),
    ("PUT /photos/1", "all writer photos"),
    ("PUT /other/a/1", "all writer a"),
    ("DELETE /photos/a/1", "all writer photos a photos-a"),
    ("DELETE /photos/a/1?versionId=3", "all writer photos a photos-a"),
    ("POST /photos/a/1?uploads", "all writer photos a photos-a"),
    ("PUT /photos/a/1?uploadId=u&partNumber=1", "all writer photos a photos-a"),
    ("GET /photos/a/1?uploadId=u", "all writer photos a photos-a"),
    ("POST /photos/a/1?uploadId=u", "all writer photos a photos-a"),
    ("DELETE /photos/a/1?uploadId=u", "all writer photos a photos-a"),
    ("PUT /photos/a/1 photos/b/1", "all photos photos-a"),
    ("PUT /photos/a/1 photos/a/2", "all photos a photos-a"),
    ("PUT /photos/a/1 other/a/1", "all a"),
    ("PUT /other/a/1 photos/a/1", "all a"),
    ("PUT /photos/a/1?uploadId=u&partNumber=1 photos/b/1", "all photos photos-a"),
    ("PUT /photos/a/1?uploadId=u&partNumber=1 other/a/1", "all a"),
];

#[test]
fn each_call_needs_its_rights() {
    for (line, expected) in CASES {
        let call = call(line);
        let may = KEYS.iter().filter(|(_, access)| access.parse::<Access>().unwrap().allows_call(&call));
        let may: Vec<_> = may.map(|(name, _)| *name).collect();
        assert_eq!(may.join(" "), *expected, "{line}");
    }
}

#[test]
fn a_key_for_objects_loses_only_the_calls_that_change_buckets() {
    for (line, expected) in CASES {
        let changes_bucket = ["DELETE /photos", "PUT /photos?versioning", "DELETE /photos?policy", "PUT /other?policy"];
        let expected = if changes_bucket.contains(line) { "" } else { expected };
        let may = KEYS.iter().filter(|(_, access)| Access::for_new_key(access).unwrap().allows_call(&call(line)));
        let may: Vec<_> = may.map(|(name, _)| *name).collect();
        assert_eq!(may.join(" "), expected, "{line}");
    }
}

#[test]
fn a_text_that_says_more_than_is_known_allows_nothing() {
    for (text, error) in [
        ("", "\"\" is not rights="),
        ("bucket=photos", "give the access key's permissions exactly once"),
        ("rights=read-only&rights=read-write", "give the access key's permissions exactly once"),
        ("rights=all", "\"all\": permissions must be"),
        ("rights=read-only&bucket=Photos", "\"Photos\": character 1"),
        ("rights=read-only&prefix=", "\"\": the object key is empty"),
        ("rights=read-only&until=2030", "\"until=2030\" is not rights="),
        ("rights=read-only&prefix=%f", "\"prefix=%f\" is not rights="),
    ] {
        let refused = text.parse::<Access>().unwrap_err().to_string();
        assert!(refused.starts_with(error), "{text}: {refused}");
    }
}

#[test]
fn an_access_key_is_one_that_clients_can_use_and_shows_no_secret() {
    let key = |id: &str, secret: &str, name: &str| {
        let secret = SecretKey::new(secret.to_string());
        AccessKey::new(id.parse()?, secret, name.to_string(), Access::FULL)
    };
    let sound = key("lode", "lode-secret", "Ä key").unwrap();
    assert!(!alloc::format!("{sound:?}").contains("lode-secret"));
    for id in ["", "ab", "a,bc", "a  b", " ab", "ab ", "a*b", "a?b", "${a}", "sso:ada", "a\u{202e}b", &"a".repeat(129)]
    {
        assert_eq!(key(id, "lode-secret", ""), Err(AccessKeyError::Id), "{id}");
    }
    for secret in ["", "1234567", " lode-secret", "lode-secret ", "lode\tsecret", &"a".repeat(1025)] {
        assert_eq!(key("lode", secret, ""), Err(AccessKeyError::Secret), "{secret}");
    }
    for name in ["a\nb", &"é".repeat(101)] {
        assert_eq!(key("lode", "lode-secret", name), Err(AccessKeyError::Name), "{name}");
    }
}

proptest! {
    #[test]
    fn what_a_key_may_do_is_read_as_it_is_written(
        rights in 0_usize..3,
        buckets in proptest::collection::btree_set("[a-z0-9]{3,5}", 0..3),
        prefixes in proptest::collection::btree_set("[^\0]{1,5}", 0..3),
    ) {
        let buckets = buckets.iter().map(|name| name.parse().unwrap()).collect();
        let prefixes: BTreeSet<Key> = prefixes.iter().map(|prefix| prefix.parse().unwrap()).collect();
        let access = Access { rights: Rights::ALL[rights].0, buckets, prefixes, level: Level::Objects };
        prop_assert_eq!(access.to_string().parse(), Ok(access));
    }

    #[test]
    fn no_text_makes_it_panic(text: String, near in "((rights|bucket|prefix)=[a-z%0-9-]{0,9}&?){0,4}") {
        let _access_or_none = (text.parse::<Access>(), near.parse::<Access>());
    }
}
