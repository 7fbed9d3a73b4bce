//! Every part of a user's policy can change a decision, or gets a warning.

use alloc::format;
use alloc::sync::Arc;

use proptest::prelude::*;

use super::*;
use crate::auth::claims::TokenClaims;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::s3::access::{Attached, Grants};

/// Statements are written without their clients.
fn text_of(statements: &str) -> String {
    let one = |text: &str| {
        let mut statement = statement(&text.trim().replacen(' ', " * ", 1));
        statement.as_object_mut().unwrap().remove("Principal");
        statement
    };
    let text = json!({ "Statement": statements.split(';').map(one).collect::<Value>() }).to_string();
    text.replace("s3:admin:", "admin:").replace("s3:sts:", "sts:")
}

fn grants(statements: &str, claims: &TokenClaims) -> Grants {
    let policy = IdentityPolicy::read(text_of(statements).as_bytes()).unwrap().for_claims(claims).unwrap();
    let attached = Attached { origin: "the policy".into(), policy: Arc::new(policy) };
    Grants { policies: [attached].into(), ..Grants::empty("ada".parse().unwrap()) }
}

fn allows(statements: &str, claims: &TokenClaims, request: &str) -> bool {
    let grants = grants(statements, claims);
    with_request(request, |need, context| grants.decide(need, context, |_| false).is_ok())
}

fn claims(value: Value) -> TokenClaims {
    TokenClaims::new(serde_json::from_value(value).unwrap())
}

#[test]
fn each_action_changes_a_decision_or_gets_a_warning() {
    // The service asks for these by name. The process tests deny each, and send its request.
    let by_name =
        ["BypassGovernanceRetention", "CreateBucket", "ListAllMyBuckets", "ReplicateDelete", "ReplicateObject"];
    let (bucket, key, none) = (photos(), "a".parse().unwrap(), TokenClaims::default());
    let allowing = grants("Allow * *", &none);
    for action in action_set::all_actions() {
        let statements = format!("Allow * *; Deny {action} *");
        let call = call_needing(action, &bucket, Some(&key));
        let is_needed =
            call.is_some() || action.contains(':') || by_name.contains(&action) || LISTENING.contains(&action);
        assert_eq!(IdentityPolicy::warnings(&text_of(&statements)).is_empty(), is_needed, "{action}");
        let need = call.as_ref().and_then(Need::for_call).unwrap_or_else(|| Need::named(&bucket, action));
        let decide = |grants: &Grants| {
            with_request("ada GET /photos", |_, context| grants.decide(&need, context, |_| false).is_ok())
        };
        assert!(decide(&allowing) && !decide(&grants(&statements, &none)), "{action}");
    }
}

#[test]
fn each_condition_key_changes_a_decision_or_is_a_documented_constant() {
    // The names come from the parser's source, so that a new one cannot be forgotten here.
    let literals = || include_str!("../key.rs").split('"').skip(1).step_by(2);
    let headers = || literals().filter(|text| text.starts_with("x-amz-"));
    let names = literals().map(|text| text.replace('/', "/a")).chain(headers().map(|header| format!("s3:{header}")));
    let keys: Vec<_> = names.filter_map(|name| Some((ConditionKey::read(&name)?, name))).collect();
    assert!(keys.len() > 60);
    let requests = [
        "nobody GET /photos/a at=2030-01-01T00:00:00Z ip=10.0.0.1",
        "root GET /photos/a?versionId=1 has=a=b tls=1.3 user-agent=a referer=a",
        "ada GET /photos/a?X-Amz-Date=20261220T115900Z via=link",
        "ada GET /photos?prefix=a&delimiter=b&max-keys=1",
        "ada PUT /photos/a x-amz-tagging=a=b if-match=a if-none-match=* x-amz-object-lock-legal-hold=ON",
        "ada PUT /photos/a x-amz-object-lock-mode=GOVERNANCE x-amz-object-lock-retain-until-date=2030-01-01T00:00:00Z",
        "ada PUT /photos/a x-amz-copy-source=photos/b",
    ];
    for (key, name) in keys {
        let header = headers().find(|header| name.strip_prefix("s3:") == Some(header));
        let condition = match name.as_str() {
            "aws:currenttime" | "aws:epochtime" => format!("DateLessThan {name} 2028-01-01"),
            "aws:sourceip" => format!("IpAddress {name} 10.0.0.0/8"),
            "aws:securetransport" => format!("Bool {name} true"),
            "aws:principalaccount" | "aws:principaltype" => format!("StringEqualsIgnoreCase {name} anonymous"),
            _ => format!("Null {name} false"),
        };
        let text = document(&[&format!("Deny * * * {condition}")]);
        let policy = BucketPolicy::read(text.as_bytes(), &photos()).unwrap();
        let mut decisions: Vec<_> = requests.iter().map(|request| evaluate(&policy, request)).collect();
        decisions.extend(header.map(|header| {
            with_request("ada PUT /photos/a", |need, context| {
                let head = RequestHead { headers: &[(header, &b"a"[..])], ..*context.head };
                policy.evaluate(need, &RequestContext { head: &head, ..*context })
            })
        }));
        let is_constant =
            matches!(key, ConditionKey::Absent(_) | ConditionKey::ViaService | ConditionKey::ResourceAccount);
        assert_eq!(decisions.contains(&DENIED) && decisions.contains(&SILENT), !is_constant, "{name}");
    }
}

#[test]
fn warnings_name_the_part_without_effect() {
    for (statement, expected) in [
        ("Deny admin:CreateUsr *", "\"admin:CreateUsr\" has no effect"),
        ("Deny ForceDeleteBucket *", "\"s3:ForceDeleteBucket\" has no effect"),
        ("Allow sts:AssumeRoleWithWebIdentity *", "needs no Allow"),
        ("Deny GetObject photos", "none of the statement's resources"),
        ("Deny ListBucket photos/private/*", "none of the statement's resources"),
        ("Allow admin:CreateUser photos", "Resource has no effect"),
        ("Deny GetObject mine/*,photos", "the resource \"arn:aws:s3:::photos\" has no effect"),
        ("Allow admin:*Undo* mine,/other", "is invalid"),
        ("Deny GetObject,ListBucket * StringLike s3:prefix a", "the condition key \"s3:prefix\""),
        ("Deny * * StringEquals aws:SourceVpc a", "the condition key \"aws:SourceVpc\""),
        ("Allow * * ForAllValues:StringEquals jwt:owner us", "lacks the claim"),
    ] {
        let warnings = IdentityPolicy::warnings(&text_of(statement));
        assert!(matches!(&warnings[..], [only] if only.contains(expected)), "{statement}: {warnings:?}");
    }
}

#[test]
fn conditions_see_claims_of_any_type() {
    for (condition, fitting, other) in [
        ("ForAllValues:StringEquals jwt:a us", json!("us"), json!(["us", "them"])),
        ("Bool JWT:A true", json!(true), json!(false)),
        ("NumericLessThan jwt:a 5", json!(4), json!(5)),
        ("NumericNotEquals jwt:a 5", json!(4), json!("five")),
        ("IpAddress jwt:a 10.0.0.0/8", json!("10.0.0.1"), json!("192.0.2.1")),
        ("StringEquals jwt:a.b c", json!({ "b": ["c"] }), json!({ "b": "d" })),
        ("StringEquals jwt:a ${*}${$}", json!("*$"), json!("a$")),
        ("StringLike jwt:a ${?}*", json!("?a"), json!("aa")),
    ] {
        let decide =
            |value| allows(&format!("Allow * * {condition}"), &claims(json!({ "a": value })), "ada GET /photos/a");
        assert_eq!([fitting, other].map(decide), [true, false], "{condition}");
    }
}

/// Each allows something on the strength of the claim `name`.
const BY_CLAIM: [&str; 4] = [
    "Allow * photos/${jwt:name}/*",
    "Allow * *; Deny * !photos/${jwt:name}/*",
    "Allow * * StringLike aws:Referer ${jwt:name}/*",
    "Allow * *; Deny * * StringNotLike aws:Referer ${jwt:name}/*",
];

/// Each allows everything else.
const DESPITE_CLAIM: [&str; 4] = [
    "Allow * !photos/${jwt:name}/*",
    "Allow * *; Deny * photos/${jwt:name}/*",
    "Allow * * StringNotLike aws:Referer ${jwt:name}/*",
    "Allow * *; Deny * * StringLike aws:Referer ${jwt:name}/*",
];

#[test]
fn an_unknown_claim_allows_nothing() {
    let by_key = ["Allow * * ForAllValues:StringEquals jwt:name a", "Allow * *; Deny * * StringEquals jwt:name a"];
    for statements in BY_CLAIM.iter().chain(&DESPITE_CLAIM).chain(&by_key) {
        assert!(
            !allows(statements, &TokenClaims::default().into_partial(), "ada GET /photos/a/b referer=a/b"),
            "{statements}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn an_odd_claim_never_widens_an_allow_or_disables_a_deny(name in "[a/*?${}]{1,4}", other in "[a*]{1,2}", is_own: bool) {
        let key = format!("{}/x", if is_own { &name } else { &other });
        let is_inside = key.starts_with(&format!("{name}/"));
        let request = format!("ada GET /photos/{} referer={key}", escape_except(key.as_bytes(), is_unreserved));
        let claims = claims(json!({ "name": name }));
        for statements in BY_CLAIM {
            prop_assert_eq!(allows(statements, &claims, &request), is_inside && !name.contains('/'), "{}", statements);
        }
        for statements in DESPITE_CLAIM {
            prop_assert_eq!(allows(statements, &claims, &request), !is_inside, "{}", statements);
        }
    }
}
