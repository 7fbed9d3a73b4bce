//! Condition keys about clients, signatures and conditional writes, and what a read shows.

use super::*;
use crate::auth::access_key::Access;
use crate::s3::access::BucketGuard;

/// A condition, requests that meet it, and requests that do not. A client alone reads an object.
const CASES: &[(&str, &[&str], &[&str])] = &[
    ("StringEquals aws:userid anonymous", &["nobody"], &["anna"]),
    ("StringEquals AWS:UserID anna", &["anna"], &["nobody", "ben"]),
    ("StringEquals aws:username anonymous", &[], &["nobody"]),
    ("Null aws:userid true", &["nobody"], &["anna"]),
    ("ArnLike aws:PrincipalArn arn:aws:iam::123456789012:user/an*", &["anna"], &["ben", "root", "nobody"]),
    ("ArnLike aws:PrincipalArn *", &["anna", "root"], &["nobody"]),
    ("ArnEquals aws:PrincipalArn arn:aws:iam::*:root", &["root"], &["anna", "nobody"]),
    (
        "ArnNotEquals aws:PrincipalArn arn:aws:iam::1:user/anna,arn:aws:iam::1:root",
        &["ben", "nobody"],
        &["anna", "root"],
    ),
    ("ArnNotLike aws:PrincipalArn arn:aws:iam::1:user/root", &["anna"], &["root"]),
    ("StringEquals aws:PrincipalArn arn:aws:iam::1:user/anna", &["anna"], &["ben"]),
    ("ArnLike aws:PrincipalArn arn:aws:iam::1:user/${aws:username}", &["anna"], &[]),
    ("ArnLike aws:PrincipalArn arn:aws:iam::1:role/*", &[], &["anna", "root"]),
    ("StringNotEquals aws:PrincipalAccount 123456789012", &["nobody"], &["anna"]),
    ("StringEquals s3:ResourceAccount 123456789012", &["nobody", "anna"], &[]),
    ("StringEquals aws:PrincipalType Anonymous,Account", &["nobody", "root"], &["anna"]),
    ("Bool aws:PrincipalIsAWSService false", &["anna"], &["nobody"]),
    ("Bool aws:ViaAWSService false", &["anna", "nobody"], &[]),
    ("StringNotEquals aws:SourceVpce vpce-1", &["anna"], &[]),
    ("BoolIfExists aws:MultiFactorAuthPresent false", &["anna"], &[]),
    (
        "StringEquals s3:ExistingObjectTag/CLASS a",
        &["anna GET /photos/a has=class=a"],
        &["anna GET /photos/a has=class=A"],
    ),
    (
        "StringEquals S3:requestobjecttag/class a",
        &["anna PUT /photos/a x-amz-tagging=Class=a"],
        &["anna PUT /photos/a"],
    ),
    // A request with such a grant is refused before any policy is asked.
    ("Null s3:x-amz-grant-read true", &["anna PUT /photos/a"], &[]),
    (
        "NumericGreaterThan s3:signatureAge 600000",
        &["anna GET /photos/a?X-Amz-Date=20261220T114959Z via=query x-amz-date=20261220T120000Z"],
        &["anna GET /photos/a?X-Amz-Date=20261220T115000Z via=query", "anna"],
    ),
    (
        "StringEquals s3:x-amz-content-sha256 UNSIGNED-PAYLOAD",
        &[
            "anna PUT /photos/a x-amz-content-sha256=UNSIGNED-PAYLOAD",
            "anna PUT /photos/a via=query x-amz-content-sha256=ab",
        ],
        &["anna PUT /photos/a x-amz-content-sha256=ab"],
    ),
    (
        "Null s3:if-none-match false",
        &["anna PUT /photos/a if-none-match=*", "anna POST /photos/a?uploadId=u if-none-match=*"],
        &["anna PUT /photos/a", "anna POST /photos/a?uploadId=u"],
    ),
    (
        "Null s3:if-match false",
        &["anna PUT /photos/a if-match=a", "anna DELETE /photos/a if-match=a"],
        &["anna DELETE /photos/a"],
    ),
    (
        "Bool s3:ObjectCreationOperation true",
        &["anna PUT /photos/a", "anna POST /photos/a?uploadId=u"],
        &["anna POST /photos/a?uploads", "anna PUT /photos/a?uploadId=u&partNumber=1"],
    ),
];

/// What a statement that allows on this condition says, and what one that denies says.
fn decisions(condition: &str, request: &str) -> [Decision; 2] {
    let request = if request.contains(' ') { request.to_string() } else { alloc::format!("{request} GET /photos/a") };
    ["Allow", "Deny"].map(|effect| evaluate(&policy(&alloc::format!("{effect} * * photos/* {condition}")), &request))
}

#[test]
fn conditions_hold_as_on_s3() {
    for (condition, meeting, others) in CASES {
        for request in *meeting {
            assert_eq!(decisions(condition, request), [ALLOWED, DENIED], "{condition}: {request}");
        }
        for request in *others {
            assert_eq!(decisions(condition, request), [SILENT, SILENT], "{condition}: {request}");
        }
    }
}

#[test]
fn what_cannot_be_decided_is_denied_and_not_allowed() {
    for (condition, request) in [
        ("StringEquals s3:ExistingObjectTag/class a", "anna GET /photos/a has=class=b&Class=a"),
        ("NumericGreaterThan s3:signatureAge 600000", "anna GET /photos/a via=version-2"),
        ("Null s3:if-none-match true", "anna PUT /photos/a if-none-match=a"),
        ("IpAddress aws:SourceIp 192.0.2.0/24", "anna GET /photos/a ip=0.0.0.0"),
        ("NumericLessThan s3:TlsVersion 1.3", "anna GET /photos/a tls=unknown"),
    ] {
        assert_eq!(decisions(condition, request), [SILENT, DENIED], "{condition}: {request}");
    }
}

#[test]
fn variables_have_any_case_and_one_without_a_value_hides_no_other_text() {
    let lists = "Allow * ListBucket photos StringLike s3:prefix public/*,home/${aws:username}/*";
    for (statement, request, expected) in [
        ("Deny * * photos/${AWS:UserName}/${aws:USERID}", "anna GET /photos/anna/anna", DENIED),
        ("Deny * * photos/${aws:userid}/*", "nobody GET /photos/anonymous/a", DENIED),
        (lists, "nobody GET /photos?prefix=public/a", ALLOWED),
        (lists, "nobody GET /photos?prefix=home//a", SILENT),
    ] {
        assert_eq!(evaluate(&policy(statement), request), expected, "{statement}: {request}");
    }
}

#[test]
fn keys_in_conditions_are_named() {
    let policy = policy(
        "Deny * * photos/* StringEquals aws:userid anna,anonymous; Deny * * photos/* ArnLike aws:PrincipalArn arn:aws:iam::1:user/ben",
    );
    assert_eq!(policy.keys().map(KeyId::as_str).collect::<Vec<_>>(), ["anna", "ben"]);
}

#[test]
fn a_read_shows_only_what_the_client_could_ask_for() {
    let by_tag = "Deny * GetObjectTagging photos/* StringEquals s3:ExistingObjectTag/is secret";
    for (statement, request, expected) in [
        ("Allow * GetObject photos/*", "nobody HEAD /photos/a", [true, true, true]),
        ("Allow * GetObject photos/*", "anna HEAD /photos/a", [false, false, false]),
        ("Allow * GetObject,GetObjectRetention photos/*", "nobody GET /photos/a", [true, false, true]),
        ("Deny anna GetObjectLegalHold photos/*", "anna GET /photos/a", [false, false, true]),
        ("Deny anna GetObjectTagging photos/*", "anna GET /photos/a", [true, false, false]),
        ("Deny anna GetObjectVersionTagging photos/*", "anna GET /photos/a?versionId=3", [true, false, false]),
        (by_tag, "anna GET /photos/a has=is=secret", [true, false, false]),
        (by_tag, "anna GET /photos/a has=is=public", [false, false, false]),
    ] {
        let guard = BucketGuard::new(&photos(), Some(&document(&[statement])), None);
        let access = Access::FULL;
        let hidden = with_request(request, |need, context| {
            assert_eq!(guard.hides_by_tags(need), statement == by_tag);
            guard.hidden_details(need, context.signer.map(|_| &access), context)
        });
        assert_eq!([hidden.tags, hidden.retention, hidden.legal_hold], expected, "{statement}: {request}");
    }
}
