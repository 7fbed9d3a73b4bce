use alloc::string::ToString as _;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

use super::*;
use crate::base::time::WallTime;
use crate::s3::access::{ASSUME_ROLE, SignaturePlace, Signer};
use crate::s3::request::RequestHead;

/// Each statement is an effect, an action and a resource.
fn attached(statements: &[[&str; 3]]) -> Attached {
    let statement = |[effect, action, resource]: &[&str; 3]| json!({ "Effect": effect, "Action": format!("s3:{action}"), "Resource": format!("arn:aws:s3:::{resource}") });
    with_statements(&statements.iter().map(statement).collect())
}

fn with_statements(statements: &Value) -> Attached {
    let text = json!({ "Version": "2012-10-17", "Statement": statements }).to_string();
    Attached { origin: "the policy p".into(), policy: Arc::new(IdentityPolicy::read(text.as_bytes()).unwrap()) }
}

fn of_ada(policies: &[Attached], limits: &[Attached]) -> Grants {
    let limits = limits.iter().map(|limit| [limit.clone()].into()).collect();
    Grants { policies: policies.into(), limits, ..Grants::empty("ada".parse().unwrap()) }
}

fn decide(grants: &Grants, request: &str) -> Result<String, String> {
    let (method, target) = request.split_once(' ').unwrap();
    let head = RequestHead { method, target: target.as_bytes(), headers: &[] };
    grants.decide(&Need::for_call(&Call::read(&head, &[]).unwrap()).unwrap(), &context(grants, &head), |_| false)
}

fn context<'a>(grants: &'a Grants, head: &'a RequestHead<'a>) -> RequestContext<'a> {
    RequestContext {
        head,
        signer: Some(Signer {
            key: &grants.principal,
            is_root: false,
            place: SignaturePlace::Header,
            is_version_2: false,
        }),
        address: [192, 0, 2, 1].into(),
        tls: None,
        now: WallTime::EPOCH,
        existing_tags: None,
        existing_acl: None,
        new_tags: None,
        new_lock: None,
    }
}

#[test]
fn policies_for_minio_work_and_a_deny_of_a_version_holds() {
    let own = [
        ["Allow", "*Object", "pics/${aws:username}/*"],
        ["Allow", "ListBucket", "pics/*"],
        ["Deny", "DeleteObjectVersion", "pics/*"],
    ];
    let grants = of_ada(&[attached(&own)], &[]);
    for (request, told) in [
        ("GET /pics/ada/1?versionId=3", Ok("It is allowed by statement 1 of the policy p.")),
        ("DELETE /pics/ada/1", Ok("It is allowed by statement 1 of the policy p.")),
        ("GET /pics?versions", Ok("It is allowed by statement 2 of the policy p.")),
        ("DELETE /pics/ada/1?versionId=3", Err("s3:DeleteObjectVersion is denied by statement 3 of the policy p.")),
        ("GET /pics/bob/1", Err("No policy of the user ada allows s3:GetObject here.")),
    ] {
        assert_eq!(decide(&grants, request).as_deref().map_err(String::as_str), told, "{request}");
    }
}

#[test]
fn only_a_bypass_for_the_whole_bucket_may_be_passed_on() {
    let whole = ["Allow", "BypassGovernanceRetention", "pics/*"];
    for (statements, expected) in [
        (&[whole][..], true),
        (&[["Allow", "BypassGovernanceRetention", "pics/ada/*"]], false),
        (&[["Allow", "BypassGovernanceRetention", "docs/*"]], false),
        (&[["Allow", "GetObject", "pics/*"]], false),
        (&[whole, ["Deny", "BypassGovernanceRetention", "pics/ben/*"]], false),
    ] {
        let grants = of_ada(&[attached(statements)], &[]);
        assert_eq!(grants.governs(&"pics".parse().unwrap()), expected, "{statements:?}");
    }
}

#[test]
fn a_user_is_unlimited_if_the_policies_together_allow_everything() {
    let administration = with_statements(&json!([{ "Effect": "Allow", "Action": ["admin:*", "kms:*"] }]));
    for (statements, expected) in [
        (&[["Allow", "*", "*"]][..], true),
        (&[["Allow", "*", "pics/*"]], false),
        (&[["Allow", "Get*", "*"]], false),
        (&[["Allow", "*", "*"], ["Deny", "PutObject", "pics/*"]], false),
    ] {
        let grants = of_ada(&[attached(statements), administration.clone()], &[]);
        assert_eq!(grants.is_unlimited(), expected, "{statements:?}");
    }
    assert!(!of_ada(&[attached(&[["Allow", "*", "*"]])], &[]).is_unlimited());
}

#[test]
fn a_policy_can_limit_the_lifetime_of_temporary_credentials() {
    let at_most_an_hour = json!({ "NumericLessThanEquals": { "sts:DurationSeconds": "3600" } });
    let policy = with_statements(&json!([{ "Effect": "Allow", "Action": ASSUME_ROLE, "Condition": at_most_an_hour }]));
    let head = RequestHead { method: "POST", target: b"/", headers: &[] };
    let bucket = Bucket::objects();
    let is_refused = |grants: &Grants, seconds| {
        let need = Need::named(&bucket, ASSUME_ROLE).with_duration(Some(seconds));
        grants.sts_refusal(&need, &context(grants, &head)).is_some()
    };
    let limited = of_ada(&[policy], &[]);
    assert!(!is_refused(&limited, 3600));
    assert!(is_refused(&limited, 3601));
    assert!(!is_refused(&of_ada(&[], &[]), 3601));
}

fn any_policy() -> impl Strategy<Value = Attached> {
    let actions = select(&["*", "GetObject", "*Version", "Put*", "Delete*", "ListBucket"][..]);
    let statement = (
        select(&["Allow", "Allow", "Deny"][..]),
        actions,
        select(&["*", "pics", "pics/*", "pics/ada/*", "docs/*"][..]),
    );
    vec(statement.prop_map(<[&str; 3]>::from), 1..4).prop_map(|statements| attached(&statements))
}

fn any_request() -> impl Strategy<Value = &'static str> {
    select(
        &[
            "GET /pics",
            "PUT /pics?policy",
            "GET /pics/ada/1",
            "PUT /pics/1",
            "DELETE /pics/ada/1?versionId=3",
            "GET /docs/1",
        ][..],
    )
}

proptest! {
    #[test]
    fn a_key_may_do_what_both_its_owner_and_its_own_policy_allow(owner in vec(any_policy(), 0..3), limit in any_policy(), request in any_request()) {
        let (may, limit) = (|grants: Grants| decide(&grants, request).is_ok(), [limit]);
        prop_assert_eq!(may(of_ada(&owner, &limit)), may(of_ada(&owner, &[])) && may(of_ada(&limit, &[])));
    }

    #[test]
    fn what_one_policy_denies_no_other_allows(one in any_policy(), others in vec(any_policy(), 1..3), request in any_request()) {
        let denies = |policies: &[Attached]| decide(&of_ada(policies, &[]), request).is_err_and(|why| why.contains("is denied"));
        prop_assert_eq!(denies(&[&others[..], core::slice::from_ref(&one)].concat()), denies(&others) || denies(&[one]));
    }
}
