//! Golden tests of the admin records in the catalog and the change log, and of the irregular JSON that is accepted.
//!
//! Existing stores hold these bytes. If one of these tests fails, fix the code and leave the test alone.

use alloc::string::ToString as _;
use alloc::sync::Arc;

use serde_json::{Value, json};

use super::{AdminRecord, ImportRecord, RecordName};
use crate::auth::access_key::SecretKey;
use crate::auth::claims::TokenClaims;
use crate::auth::identity::{Group, Identity, Label, NamedPolicy, Owner, ServiceAccount, SignIn, SignOn, User};
use crate::base::json::field_tests::Rule::{Defaults, Nullable, Optional, Required};
use crate::base::json::field_tests::{Rule, check_rules, with_field};
use crate::base::time::WallTime;
use crate::catalog::import_record::{ImportedBucket, ImportedUsers, digest};
use crate::catalog::replica::{Replica, ReplicaProgress, Scan};
use crate::catalog::target::{Gap, Progress, Target};
use crate::object::origin::Site;

const USER: &str = r#"{"created":2,"enabled":false,"groups":["staff"],"kind":"user","policies":["a","b"],"secret":"s3cret\"é","serial":18446744073709551615,"sign_on":{"claims":{"groups":["y","x"]},"issued":4,"name":"Alice","settings":"abc"},"updated":3}"#;
const SERVICE_ACCOUNT: &str = r#"{"adds_only":true,"created":2,"description":"nightly","enabled":false,"expires":9,"kind":"service account","name":"backup","owner":{"name":"alice","serial":1},"policy":"{}","secret":"s3cret\"é","self_named":true,"sign_in":{"claims":{"digests":{},"partial":true,"values":{"run":{"a":1.5,"b":null}}},"named":["a"]}}"#;
const GROUP: &str = r#"{"enabled":true,"kind":"group","policies":["a"],"updated":3}"#;
const POLICY: &str = r#"{"created":2,"kind":"policy","text":"{ }\n","updated":3}"#;
const TOKENS: &str = r#"{"kind":"tokens","secret":"s3cret\"é"}"#;
const TARGET: &str = r#"{"kind":"target","settings":{"later":[1],"url":" https://host/hook "}}"#;
const REPLICA: &str =
    r#"{"kind":"replica","settings":{"bucket":"abc","later":null,"site":"0123456789abcdef","url":"http://far/abc"}}"#;
const PROGRESS: &str = r#"{"catalog":1,"gap":[3,4],"kind":"progress","resend":[5,6],"until":2}"#;
const REPLICA_PROGRESS: &str = r#"{"agreed":true,"agreed_limit":11,"bucket":"abc","catalog":1,"dropped":12,"due":2,"has_skipped":true,"held":10,"keeps_versions":true,"kind":"standing","lacks_events":false,"omitted":["locks","tags"],"scan":[3,"key",4,5,6,7,9],"scan_confirmed":true,"scan_unconfirmed":8,"terms":"t","url":"http://far/abc"}"#;
const IMPORTED_BUCKET: &str = r#"{"changed_keys":["ba7816bf8f01cfea"],"kind":"imported bucket","settings":{"tags":"1"},"site":"0123456789abcdef","source":"00000000000000ff"}"#;
const IMPORTED_USERS: &str = r#"{"digests":{"key alice":"1"},"kind":"imported users"}"#;

fn read(name: &str, stored: &Value) -> Option<AdminRecord> {
    AdminRecord::from_json(&RecordName::read(name).unwrap(), stored).ok()
}

#[track_caller]
fn assert_stored_as(name: &str, record: impl Into<AdminRecord>, text: &str) {
    let record: AdminRecord = record.into();
    assert_eq!(RecordName::read(name).unwrap().to_string(), name);
    assert_eq!(record.to_json().to_string(), text);
    assert_eq!(read(name, &text.parse().unwrap()), Some(record));
}

fn check_record(name: &str, text: &str, rules: &[(&str, Rule)]) {
    let valid = text.parse().unwrap();
    check_rules(&valid, &[("/kind", Required)], |stored| read(name, stored));
    check_rules(&valid, rules, |stored| read(name, stored));
}

fn secret() -> SecretKey {
    SecretKey::new("s3cret\"é".into())
}

#[test]
fn users_keep_their_bytes() {
    let mut user = User::new(secret(), u64::MAX, WallTime::from_millis(2));
    assert_stored_as(
        "key alice",
        Identity::User(user.clone()),
        r#"{"created":2,"enabled":true,"groups":[],"kind":"user","policies":[],"secret":"s3cret\"é","serial":18446744073709551615,"sign_on":null,"updated":2}"#,
    );

    let claims = [("groups".into(), ["y".into(), "x".into()].into())].into();
    let sign_on =
        SignOn { name: "Alice".into(), claims, issued: WallTime::from_millis(4), settings: Some("abc".into()) };
    user.is_enabled = false;
    user.policies = Label::all_in("b,a").unwrap();
    user.groups = Label::all_in("staff").unwrap();
    user.updated = WallTime::from_millis(3);
    user.sign_on = Some(sign_on.clone());
    assert_stored_as("key alice", Identity::User(user.clone()), USER);

    user.sign_on = Some(SignOn { settings: None, ..sign_on });
    assert_stored_as("key alice", Identity::User(user), &USER.replace(r#","settings":"abc""#, ""));
}

#[test]
fn service_accounts_keep_their_bytes() {
    assert_stored_as(
        "key robot",
        Identity::ServiceAccount(ServiceAccount::new(secret(), Owner::Root, WallTime::from_millis(2))),
        r#"{"adds_only":false,"created":2,"description":"","enabled":true,"expires":null,"kind":"service account","name":"","owner":"root","policy":null,"secret":"s3cret\"é"}"#,
    );

    let claims = TokenClaims::new(serde_json::from_str(r#"{"run":{"b":null,"a":1.5}}"#).unwrap()).into_partial();
    let mut account = ServiceAccount {
        secret: secret(),
        owner: Owner::User { name: "alice".parse().unwrap(), serial: 1 },
        policy: Some("{}".into()),
        adds_only: true,
        is_enabled: false,
        name: "backup".into(),
        description: "nightly".into(),
        expires: Some(WallTime::from_millis(9)),
        created: WallTime::from_millis(2),
        sign_in: Some(SignIn { policies: Label::all_in("a").unwrap(), claims: Some(claims) }),
        is_self_named: true,
    };
    assert_stored_as("key robot", Identity::ServiceAccount(account.clone()), SERVICE_ACCOUNT);

    account.sign_in = Some(SignIn { policies: [].into(), claims: None });
    let text = Identity::ServiceAccount(account).to_json().to_string();
    assert!(text.ends_with(r#","sign_in":{"claims":null,"named":[]}}"#), "{text}");
}

#[test]
fn groups_policies_and_the_token_secret_keep_their_bytes() {
    let group = Group { policies: Label::all_in("a").unwrap(), ..Group::new(WallTime::from_millis(3)) };
    assert_stored_as("group staff", Identity::Group(group), GROUP);
    let policy =
        NamedPolicy { text: "{ }\n".into(), created: WallTime::from_millis(2), updated: WallTime::from_millis(3) };
    assert_stored_as("policy a", Identity::Policy(policy), POLICY);
    assert_stored_as("tokens", Identity::Tokens(secret()), TOKENS);
}

#[test]
fn targets_and_their_progress_keep_their_bytes() {
    let target = Target::new("a", &json!({ "url": " https://host/hook ", "later": [1] })).unwrap();
    assert_stored_as("target a:webhook", target, TARGET);

    let mut progress = Progress { catalog: 1, until: WallTime::from_millis(2), gap: None, resend: None };
    assert_stored_as(
        "progress a:webhook",
        progress,
        r#"{"catalog":1,"gap":null,"kind":"progress","resend":null,"until":2}"#,
    );
    progress.gap = Some(Gap { since: WallTime::from_millis(3), until: WallTime::from_millis(4) });
    progress.resend = Some(Gap { since: WallTime::from_millis(5), until: WallTime::from_millis(6) });
    assert_stored_as("progress a:webhook", progress, PROGRESS);
}

#[test]
fn replicas_and_their_progress_keep_their_bytes() {
    let settings = json!({ "url": "http://far/abc", "site": "0123456789abcdef", "bucket": "abc", "later": null });
    let replica = Replica::new(&settings).unwrap();
    let new = ReplicaProgress::new(&replica, 1, WallTime::from_millis(2));
    assert_stored_as("target a:replica", Arc::new(replica), REPLICA);
    assert_stored_as(
        "progress a:replica",
        new.clone(),
        r#"{"agreed":false,"agreed_limit":null,"bucket":"abc","catalog":1,"dropped":0,"due":2,"has_skipped":false,"held":0,"keeps_versions":false,"kind":"standing","lacks_events":false,"omitted":[],"scan":null,"scan_confirmed":null,"scan_unconfirmed":null,"terms":"","url":"http://far/abc"}"#,
    );

    let scan = Scan {
        since: WallTime::from_millis(3),
        after: Some("key".into()),
        keys: 4,
        bytes: 5,
        target_versions: 6,
        removals: 7,
        unconfirmed: 8,
        allowed: 9,
        is_confirmed: true,
    };
    let scanning = ReplicaProgress {
        terms: "t".into(),
        keeps_versions: true,
        scan: Some(scan),
        held: 10,
        is_agreed: true,
        agreed_limit: Some(11),
        omitted: ["tags".into(), "locks".into()].into(),
        has_skipped: true,
        dropped: 12,
        ..new
    };
    assert_stored_as("progress a:replica", scanning, REPLICA_PROGRESS);
}

#[test]
fn import_records_keep_their_bytes() {
    let bucket = ImportedBucket {
        site: Site::read("0123456789abcdef").unwrap(),
        source: Site::read("00000000000000ff").unwrap(),
        changed_keys: [digest("abc")].into(),
        settings: [("tags".into(), "1".into())].into(),
    };
    assert_stored_as("import bucket abc", bucket, IMPORTED_BUCKET);
    let record = |users: &ImportedUsers| AdminRecord::Import(ImportRecord::Users(Arc::new(users.clone())));
    let mut users = ImportedUsers { digests: [("key alice".into(), "1".into())].into(), ..ImportedUsers::default() };
    assert_stored_as("import users", record(&users), IMPORTED_USERS);
    users.creators.insert("key alice".into(), "0f1e2d3c".into());
    let text = r#"{"creators":{"key alice":"0f1e2d3c"},"digests":{"key alice":"1"},"kind":"imported users"}"#;
    assert_stored_as("import users", record(&users), text);
}

#[test]
fn irregular_fields_of_users_and_service_accounts() {
    let user = [
        ("/secret", Required),
        ("/serial", Required),
        ("/enabled", Required),
        ("/policies", Required),
        ("/groups", Required),
        ("/created", Required),
        ("/updated", Required),
        ("/sign_on", Nullable),
        ("/sign_on/name", Required),
        ("/sign_on/claims", Required),
        ("/sign_on/issued", Required),
        ("/sign_on/settings", Optional),
    ];
    check_record("key alice", USER, &user);
    let account = [
        ("/secret", Required),
        ("/owner", Required),
        ("/owner/name", Required),
        ("/owner/serial", Required),
        ("/policy", Nullable),
        ("/adds_only", Required),
        ("/enabled", Required),
        ("/name", Required),
        ("/description", Required),
        ("/expires", Nullable),
        ("/created", Required),
        ("/self_named", Defaults(json!(false))),
        ("/sign_in", Optional),
        ("/sign_in/named", Required),
        ("/sign_in/claims", Optional),
        ("/sign_in/claims/digests", Required),
        ("/sign_in/claims/partial", Required),
    ];
    check_record("key robot", SERVICE_ACCOUNT, &account);
}

#[test]
fn irregular_fields_of_progress_records() {
    let progress = [("/catalog", Required), ("/until", Required), ("/gap", Optional), ("/resend", Optional)];
    check_record("progress a:webhook", PROGRESS, &progress);
    let replica_progress = [
        ("/bucket", Required),
        ("/url", Required),
        ("/catalog", Required),
        ("/terms", Required),
        ("/keeps_versions", Required),
        ("/due", Optional),
        ("/scan", Optional),
        ("/held", Required),
        ("/lacks_events", Required),
        ("/agreed", Required),
        ("/agreed_limit", Defaults(Value::Null)),
        ("/omitted", Defaults(json!([]))),
        ("/has_skipped", Defaults(json!(false))),
        ("/dropped", Defaults(json!(0))),
        ("/scan_unconfirmed", Defaults(json!(0))),
        ("/scan_confirmed", Defaults(json!(false))),
    ];
    check_record("progress a:replica", REPLICA_PROGRESS, &replica_progress);
}

#[test]
fn irregular_fields_of_the_other_records() {
    check_record("group staff", GROUP, &[("/enabled", Required), ("/policies", Required), ("/updated", Required)]);
    check_record("policy a", POLICY, &[("/text", Required), ("/created", Required), ("/updated", Required)]);
    check_record("tokens", TOKENS, &[("/secret", Required)]);
    check_record("target a:webhook", TARGET, &[("/settings", Required)]);
    check_record("target a:replica", REPLICA, &[("/settings", Required)]);
    let bucket = [("/site", Required), ("/source", Required), ("/changed_keys", Required), ("/settings", Required)];
    check_record("import bucket abc", IMPORTED_BUCKET, &bucket);
    check_record("import users", IMPORTED_USERS, &[("/digests", Required)]);
}

#[test]
fn some_irregular_values_are_read_like_regular_ones() {
    for (name, text, pointer, irregular, regular) in [
        ("key alice", USER, "/policies", json!(["b", "a", "b"]), json!(["a", "b"])),
        ("key alice", USER, "/created", json!(u64::MAX), json!(i64::MAX)),
        ("progress a:webhook", PROGRESS, "/gap", json!([3, 4, "more"]), json!([3, 4])),
        ("progress a:replica", REPLICA_PROGRESS, "/omitted", json!(["tags", 1]), json!([])),
    ] {
        let valid = text.parse().unwrap();
        let record = read(name, &with_field(&valid, pointer, irregular)).unwrap();
        assert_eq!(record.to_json(), with_field(&valid, pointer, regular), "{pointer}");
    }
}

#[test]
fn invalid_names_and_lists_in_place_of_objects_are_refused() {
    for (name, text, pointer, invalid) in [
        ("key alice", USER, "/kind", json!("group")),
        ("key alice", USER, "/policies", json!(["a,b"])),
        ("key alice", USER, "/sign_on", json!(["Alice", {}, 4, null])),
        ("key alice", USER, "/sign_on/claims", json!({ "email": "a" })),
        ("key robot", SERVICE_ACCOUNT, "/owner", json!(["alice", 1])),
        ("key robot", SERVICE_ACCOUNT, "/owner/name", json!("a*b")),
        ("key robot", SERVICE_ACCOUNT, "/sign_in", json!([["a"], null])),
        ("key robot", SERVICE_ACCOUNT, "/sign_in/claims/values", Value::Null),
        ("progress a:webhook", PROGRESS, "/gap", json!([3])),
        ("progress a:webhook", PROGRESS, "/gap", json!({ "since": 3, "until": 4 })),
        ("progress a:replica", REPLICA_PROGRESS, "/bucket", json!("A")),
        ("progress a:replica", REPLICA_PROGRESS, "/scan", json!([3, null, 4, 5, 6, 7])),
        ("progress a:replica", REPLICA_PROGRESS, "/scan", json!([3, null, 4, 5, 6, 7, 8, 9])),
        ("import bucket abc", IMPORTED_BUCKET, "/site", json!("0123")),
    ] {
        assert_eq!(read(name, &with_field(&text.parse().unwrap(), pointer, invalid)), None, "{pointer}");
    }
}
