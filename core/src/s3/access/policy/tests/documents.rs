//! Which policies are accepted, and which count as public.

use super::*;

#[test]
fn a_policy_is_public_unless_it_names_clients() {
    for (statements, expected) in [
        ("Allow * GetObject photos/*", true),
        ("Deny * GetObject photos/*", false),
        ("Allow anna * photos/*", false),
        ("Allow keys * photos/*", false),
        ("Allow anna * photos/*; Allow * ListBucket photos", true),
        ("Allow * GetObject photos/* IpAddress aws:SourceIp 10.0.0.0/8", false),
        ("Allow * GetObject photos/* IpAddress aws:SourceIp 10.0.0.0/7", true),
        ("Allow * GetObject photos/* IpAddress aws:SourceIp 10.0.0.0/8,0.0.0.0/0", true),
        ("Allow * GetObject photos/* IpAddress aws:SourceIp 2001:db8::/32", false),
        ("Allow * GetObject photos/* IpAddress aws:SourceIp 2001:db8::/31", true),
        ("Allow * GetObject photos/* NotIpAddress aws:SourceIp 10.0.0.0/8", true),
        ("Allow * GetObject photos/* IpAddressIfExists aws:SourceIp 10.0.0.0/8", true),
        ("Allow * GetObject photos/* StringEquals aws:userid anna", false),
        ("Allow * GetObject photos/* StringLike aws:userid an*", true),
        ("Allow * GetObject photos/* StringEquals aws:userid anna,anonymous", true),
        ("Allow * GetObject photos/* StringEqualsIgnoreCase aws:userid Anonymous", true),
        ("Allow * GetObject photos/* StringEquals aws:PrincipalAccount anonymous", true),
        ("Allow * GetObject photos/* StringLike aws:PrincipalAccount *", true),
        ("Allow * GetObject photos/* StringEquals aws:PrincipalAccount 123456789012", false),
        ("Allow * GetObject photos/* ArnLike aws:PrincipalArn arn:aws:iam::1:user/a*", false),
        ("Allow * GetObject photos/* ArnLikeIfExists aws:PrincipalArn arn:aws:iam::1:user/anna", true),
        ("Allow * GetObject photos/* Null aws:PrincipalArn true", true),
        ("Allow * GetObject photos/* StringNotEquals aws:userid anna", true),
        ("Allow * GetObject photos/* StringEquals aws:Referer anna", true),
    ] {
        assert_eq!(policy(statements).is_public(), expected, "{statements}");
    }
}

/// The error for a statement with these elements.
fn refused(elements: &str) -> Option<ErrorCode> {
    let text = alloc::format!(r#"{{"Statement": [{{{elements}}}]}}"#);
    BucketPolicy::read_new(text.as_bytes(), &photos()).err().map(|error| error.code())
}

#[test]
fn rules_that_would_have_no_effect_are_refused() {
    let (malformed, missing) = (Some(ErrorCode::MalformedPolicy), Some(ErrorCode::NotImplemented));
    let everybody = r#""Effect": "Allow", "Principal": "*""#;
    let get = r#""Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*""#;
    let on_photos = r#""Resource": "arn:aws:s3:::photos/*""#;
    let principal = |principal: &str| alloc::format!(r#""Effect": "Deny", "Principal": {principal}, {get}"#);
    let condition = |condition: &str| alloc::format!(r#"{everybody}, {get}, "Condition": {{{condition}}}"#);
    for (elements, expected) in [
        (alloc::format!("{everybody}, {get}"), None),
        (alloc::format!(r#""Effect": "Allow", {get}"#), malformed),
        (everybody.to_string(), malformed),
        (alloc::format!(r#"{everybody}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::films/*""#), malformed),
        (alloc::format!(r#"{everybody}, "Action": "GetObject", {on_photos}"#), malformed),
        (alloc::format!(r#"{everybody}, "Action": "s3:GetObjects", {on_photos}"#), malformed),
        (alloc::format!(r#"{everybody}, "Action": "s3:RestoreObject", {on_photos}"#), None),
        (
            alloc::format!(r#"{everybody}, "Action": "s3:GetBucketPolicy", "Resource": "arn:aws:s3:::photos""#),
            malformed,
        ),
        (alloc::format!(r#"{everybody}, {get}, "NotAction": "s3:PutObject""#), malformed),
        (alloc::format!(r#"{everybody}, {get}, "Effekt": "Deny""#), malformed),
        (alloc::format!(r#"{everybody}, {get}, "\u0045ffect": "Deny""#), malformed),
        (
            alloc::format!(
                r#"{everybody}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/${{aws:SourceIp}}""#
            ),
            missing,
        ),
        (
            alloc::format!(r#""Effect": "Allow", "NotPrincipal": {{"AWS": "arn:aws:iam::1:user/anna"}}, {get}"#),
            malformed,
        ),
        (alloc::format!(r#""Effect": "Deny", "NotPrincipal": "*", {get}"#), malformed),
        (
            r#""Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos""#.into(),
            malformed,
        ),
        (
            r#""Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::photos/*""#
                .into(),
            malformed,
        ),
        (alloc::format!(r#"{everybody}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos""#), malformed),
        (alloc::format!(r#"{everybody}, "Action": "s3:ListBucket", {on_photos}"#), malformed),
        (alloc::format!(r#"{everybody}, "Action": ["s3:GetObject", "s3:ListBucket"], {on_photos}"#), malformed),
        (alloc::format!(r#"{everybody}, "Action": "s3:*", {on_photos}"#), None),
        (alloc::format!(r#"{everybody}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos*""#), None),
        (principal(r#"{"AWS": ["123456789012", "arn:aws:iam:::user/anna", "arn:aws:iam::s3tenant1:root"]}"#), None),
        (principal(r#"{"AWS": "anna"}"#), malformed),
        (principal(r#"{"AWS": "arn:aws:iam::1:user/*"}"#), malformed),
        (principal(r#"{"AWS": "arn:aws:iam::1:role/anna"}"#), malformed),
        (principal(r#"{"AWS": []}"#), malformed),
        (principal(r#"{"AWS": "*", "Service": "s3.amazonaws.com"}"#), malformed),
        (condition(""), None),
        (condition(r#""Bool": {"aws:SecureTransport": true}"#), None),
        (condition(r#""bool": {"aws:SecureTransport": true}"#), missing),
        (condition(r#""ArnLike": {"aws:SourceArn": "a"}"#), malformed),
        (condition(r#""ArnLike": {"aws:Referer": "a"}"#), malformed),
        (condition(r#""ArnLike": {"aws:PrincipalArn": "anna"}"#), malformed),
        (condition(r#""StringEquals": {"aws:PrincipalAccount": "anna"}"#), malformed),
        (condition(r#""Bool": {"aws:MultiFactorAuthPresent": false}"#), malformed),
        (condition(r#""StringEquals": {"aws:ResourceTag/a": "b"}"#), missing),
        (condition(r#""StringEquals": {"aws:Referer": []}"#), malformed),
        (condition(r#""StringEquals": {"aws:Referer": "${aws:PrincipalTag/a}"}"#), missing),
        // Only the newer version of the language has variables.
        (condition(r#""StringEquals": {"aws:Referer": "${aws:username}"}"#), malformed),
        (condition(r#""StringLike": {"aws:SourceIp": "10.*"}"#), malformed),
        (condition(r#""IpAddress": {"aws:SourceIp": "10.0.0.0/33"}"#), malformed),
        (condition(r#""NumericEquals": {"aws:Referer": "1"}"#), malformed),
        (condition(r#""DateLessThan": {"aws:CurrentTime": "tomorrow"}"#), malformed),
        (condition(r#""NullIfExists": {"aws:Referer": true}"#), malformed),
        (condition(r#""StringEquals": {"s3:prefix": "a"}"#), malformed),
        (condition(r#""StringEquals": {"aws:Referer": "a"}, "StringEquals": {"aws:UserAgent": "b"}"#), malformed),
    ] {
        assert_eq!(refused(&elements), expected, "{elements}");
    }
    for text in ["", "[]", "{}", r#"{"Statement": []}"#, r#"{"Statement": [], "Else": 1}"#] {
        assert!(BucketPolicy::read(text.as_bytes(), &photos()).is_err(), "{text}");
    }
}

/// Earlier releases did not look at the names of actions.
#[test]
fn policies_of_earlier_releases_can_still_be_read() {
    let text = br#"{"Statement": {"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:Get*", "s3:Else"],
                   "Resource": "arn:aws:s3:::photos/${a}/*"}}"#;
    let policy = BucketPolicy::read(text, &photos()).unwrap();
    assert_eq!(evaluate(&policy, "nobody GET /photos/$%7Ba%7D/1"), ALLOWED);
    assert!(BucketPolicy::read_new(text, &photos()).is_err());
}

/// Earlier releases accepted them.
#[test]
fn statements_without_effect_are_read_and_are_not_public() {
    for statement in ["Allow * GetObject photos", "Allow * ListBucket photos/*", "Allow * GetBucketPolicy photos"] {
        let text = document(&[statement]);
        assert!(BucketPolicy::read_new(text.as_bytes(), &photos()).is_err(), "{statement}");
        assert!(!BucketPolicy::may_be_public(&text, &photos()), "{statement}");
    }
}

#[test]
fn patterns_that_take_long_are_refused() {
    let like = |pattern: &str| {
        let pattern = pattern.replace('-', &"a".repeat(600));
        refused(&alloc::format!(
            r#""Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/{pattern}",
               "Condition": {{"StringLike": {{"aws:Referer": ["b", "{pattern}"]}}}}"#
        ))
    };
    for pattern in ["*-?b", "*-*", "-?*", "a*?b*"] {
        assert_eq!(like(pattern), None, "{pattern}");
    }
    assert_eq!(like("*-?b*"), Some(ErrorCode::MalformedPolicy));
}
