use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;
use crate::auth::access_key::SecretKey;
use crate::s3::samples::{ACCESS_KEY, SECRET_KEY, SIGNED_AT, Sample};

const DOMAINS: &[&str] = &["s3.localhost"];

fn verify_with(secret: &str, head: &RequestHead<'_>, now: WallTime) -> Result<Payload, S3Error> {
    let claim = Claim::read(head, DOMAINS, now)?.expect("it is signed");
    claim.verify(head, &SigningKey::derive(&SecretKey::new(secret.to_string()), claim.scope()))
}

fn verify(head: &RequestHead<'_>) -> Result<Payload, S3Error> {
    verify_with(SECRET_KEY, head, SIGNED_AT)
}

fn code(result: Result<Payload, S3Error>) -> ErrorCode {
    result.expect_err("it is refused").code()
}

/// The examples from "Signature Calculations for the Authorization Header" and "Authenticating Requests: Using Query
/// Parameters" in the S3 API reference.
#[test]
fn the_examples_of_the_reference_are_signed() {
    const EMPTY: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    const BODY: &str = "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072";
    let now = WallTime::from_millis(1_369_353_600_000);
    for (method, target, payload, more, signed, signature) in [
        (
            "GET",
            "/test.txt",
            EMPTY,
            &[("Range", &b"bytes=0-9"[..])][..],
            "host;range;x-amz-content-sha256;x-amz-date",
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
        ),
        (
            "PUT",
            "/test$file.text",
            BODY,
            &[("Date", b"Fri, 24 May 2013 00:00:00 GMT"), ("x-amz-storage-class", b"REDUCED_REDUNDANCY")],
            "date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",
            "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
        ),
        (
            "GET",
            "/?lifecycle",
            EMPTY,
            &[],
            "host;x-amz-content-sha256;x-amz-date",
            "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
        ),
        (
            "GET",
            "/?max-keys=2&prefix=J",
            EMPTY,
            &[],
            "host;x-amz-content-sha256;x-amz-date",
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
        ),
    ] {
        let authorization = format!(
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,SignedHeaders={signed},\
             Signature={signature}"
        );
        let mut headers = alloc::vec![
            ("Host", &b"examplebucket.s3.amazonaws.com"[..]),
            ("Authorization", authorization.as_bytes()),
            ("x-amz-content-sha256", payload.as_bytes()),
            ("x-amz-date", b"20130524T000000Z"),
        ];
        headers.extend_from_slice(more);
        let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
        let verified = verify_with("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", &head, now);
        assert!(matches!(verified, Ok(Payload::Hashed(_))), "{target}: {verified:?}");
    }
    let target = b"/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3\
                   %2Faws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=\
                   aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";
    let head = RequestHead { method: "GET", target, headers: &[("host", b"examplebucket.s3.amazonaws.com")] };
    let verified = verify_with("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", &head, now + Duration::from_secs(86_399));
    assert!(matches!(verified, Ok(Payload::Unsigned)), "{verified:?}");
}

fn samples() -> Vec<Sample> {
    let mut samples = Sample::all();
    samples.retain(|sample| !sample.what.starts_with("presigned with version 2"));
    assert!(samples.len() > 40);
    samples
}

#[test]
fn what_boto3_signs_is_signed() {
    for sample in samples() {
        let head = sample.head();
        let claim = Claim::read(&head, DOMAINS, SIGNED_AT).unwrap().unwrap();
        assert_eq!((claim.access_key(), claim.scope().region()), (ACCESS_KEY, "us-east-1"));
        assert_eq!(claim.is_presigned(), sample.what.starts_with("presigned"));
        let verified = verify(&head);
        assert!(verified.is_ok(), "{}: {verified:?}", sample.what);
    }
}

/// Any change to the method, the target or a signed header makes the signature invalid.
#[test]
fn what_was_changed_is_not_signed() {
    for sample in samples() {
        let mut changed = Vec::new();
        let other = sample.clone();
        changed.push(Sample { method: "POSTE", ..other });
        for (at, _) in sample.target.match_indices('/') {
            let mut other = sample.clone();
            other.target.insert(at + 1, 'z');
            changed.push(other);
        }
        let separator = if sample.target.contains('?') { '&' } else { '?' };
        for parameter in ["acl", "x=y"] {
            let mut other = sample.clone();
            other.target.extend([separator]);
            other.target.push_str(parameter);
            changed.push(other);
        }
        let mut other = sample.clone();
        for (name, value) in &mut other.headers {
            if name.eq_ignore_ascii_case("host") {
                *value = b"elsewhere";
            }
        }
        changed.push(other);
        let mut other = sample;
        other.headers.push(("x-amz-copy-source", b"bucket/secret"));
        changed.push(other);
        for changed in changed {
            assert_eq!(verify(&changed.head()).map(|_| ()).map_err(|error| error.status()), Err(403), "{changed:?}");
        }
    }
}

#[test]
fn a_mismatch_tells_what_was_signed_and_not_the_secret() {
    let sample = Sample::named("get 'a+b'");
    let error = verify_with("another", &sample.head(), SIGNED_AT).unwrap_err();
    assert_eq!(error.code(), ErrorCode::SignatureDoesNotMatch);
    assert!(error.detail("CanonicalRequest").unwrap().starts_with("GET\n/bucket/a%2Bb\n\nhost:localhost:7601\n"));
    let signed = error.detail("StringToSign").unwrap();
    assert!(signed.starts_with("AWS4-HMAC-SHA256\n20261220T120000Z\n20261220/us-east-1/s3/aws4_request\n"), "{signed}");
    let secret = SecretKey::new("another".to_string());
    let key = SigningKey::derive(&secret, &Scope::new(*b"20261220", "us-east-1"));
    assert_eq!(format!("{secret:?} {key:?}"), "SecretKey(…) SigningKey(…)");
}

#[test]
fn a_mismatch_does_not_tell_the_key_of_an_object() {
    const NAME: &str = "X-Amz-Server-Side-Encryption-Customer-Key";
    const KEY: &str = "MzJieXRlc2VjcmV0a2V5Zm9yYW5vYmplY3QhISEhISE=";
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/20261220/us-east-1/s3/aws4_request,SignedHeaders=host;x-amz-content-sha256;\
         x-amz-date;{},Signature={}",
        NAME.to_ascii_lowercase(),
        "0".repeat(64)
    );
    let headers = [
        ("host", &b"localhost"[..]),
        ("authorization", authorization.as_bytes()),
        ("x-amz-content-sha256", b"UNSIGNED-PAYLOAD"),
        ("x-amz-date", b"20261220T120000Z"),
        (NAME, KEY.as_bytes()),
    ];
    let mut with_version_2 =
        Sample::all().into_iter().find(|sample| sample.what.starts_with("presigned with version 2")).unwrap();
    with_version_2.headers.push((NAME, KEY.as_bytes()));
    for head in [RequestHead { method: "GET", target: b"/b/k", headers: &headers }, with_version_2.head()] {
        let error = verify(&head).unwrap_err();
        assert_eq!(error.code(), ErrorCode::SignatureDoesNotMatch);
        let text = error.to_xml("/b/k", "1");
        assert!(text.contains("customer-key:…") && !text.contains(KEY), "{text}");
    }
}

#[test]
fn clocks_may_differ_by_a_quarter_of_an_hour() {
    let second = Duration::from_secs(1);
    let sample = Sample::named("get 'a'");
    let head = sample.head();
    let earlier = |by: Duration| WallTime::from_millis(SIGNED_AT.as_millis() - u64::try_from(by.as_millis()).unwrap());
    for (now, is_good) in [
        (SIGNED_AT + MAX_SKEW, true),
        (SIGNED_AT + MAX_SKEW + second, false),
        (earlier(MAX_SKEW), true),
        (earlier(MAX_SKEW + second), false),
    ] {
        let result = verify_with(SECRET_KEY, &head, now);
        assert_eq!(result.is_ok(), is_good, "{now:?}");
        assert!(is_good || code(result) == ErrorCode::RequestTimeTooSkewed);
    }
    let sample = Sample::named("presigned get 'a'");
    for (now, is_good) in [
        (SIGNED_AT + Duration::from_secs(3599), true),
        (SIGNED_AT + Duration::from_secs(3600), false),
        (earlier(MAX_SKEW), true),
        (earlier(MAX_SKEW + second), false),
    ] {
        let result = verify_with(SECRET_KEY, &sample.head(), now);
        assert_eq!(result.is_ok(), is_good, "{now:?}");
        assert!(is_good || code(result) == ErrorCode::AccessDenied);
    }
}

#[test]
fn a_presigned_url_lasts_a_week_at_the_most() {
    let sample = Sample::named("presigned get 'a'");
    for (expires, expected) in [
        ("604800", ErrorCode::SignatureDoesNotMatch),
        ("604801", ErrorCode::AuthorizationQueryParametersError),
        ("-1", ErrorCode::AccessDenied),
        ("", ErrorCode::AuthorizationQueryParametersError),
        ("+5", ErrorCode::AuthorizationQueryParametersError),
        ("0", ErrorCode::AccessDenied),
    ] {
        let target = sample.target.replace("Expires=3600", &format!("Expires={expires}"));
        assert_eq!(code(verify(&Sample { target, ..sample.clone() }.head())), expected, "{expires}");
    }
}

#[test]
fn what_is_malformed_is_told() {
    let good = "AWS4-HMAC-SHA256 Credential=K/20261220/us-east-1/s3/aws4_request, SignedHeaders=host, Signature=";
    let good = &format!("{good}{}", "a".repeat(64));
    let malformed = ErrorCode::AuthorizationHeaderMalformed;
    for (authorization, expected) in [
        (good.clone(), ErrorCode::AccessDenied),
        ("AWS K:abc=".to_string(), ErrorCode::SignatureDoesNotMatch),
        ("AWS K".to_string(), ErrorCode::InvalidArgument),
        ("AWS3 K:abc=".to_string(), ErrorCode::InvalidRequest),
        ("Bearer abc".to_string(), ErrorCode::InvalidArgument),
        (String::new(), ErrorCode::InvalidArgument),
        ("AWS4-HMAC-SHA256".to_string(), malformed),
        (format!("{good}, Signature=1"), malformed),
        (format!("{good}a"), malformed),
        (format!("{good}, Cookie=1"), malformed),
        (good.replace("s3", "ec2"), malformed),
        (good.replace("20261220", "20261221"), malformed),
        (good.replace("K/", "/"), malformed),
        (good.replace("/aws4_request", ""), malformed),
    ] {
        let headers = [
            ("Host", &b"a"[..]),
            ("Authorization", authorization.as_bytes()),
            ("X-Amz-Date", b"20261220T120000Z"),
            ("X-Amz-Content-Sha256", b"UNSIGNED-PAYLOAD"),
        ];
        let head = RequestHead { method: "GET", target: b"/", headers: &headers };
        assert_eq!(code(verify(&head)), expected, "{authorization}");
    }
}

#[test]
fn one_signature_is_enough() {
    let mut sample = Sample::named("presigned get 'a'");
    sample.headers.push(("Authorization", b"AWS4-HMAC-SHA256"));
    assert_eq!(code(verify(&sample.head())), ErrorCode::InvalidArgument);
    let mut sample = Sample::named("presigned get 'a'");
    sample.target.push_str("&X-Amz-Expires=1");
    assert_eq!(code(verify(&sample.head())), ErrorCode::AuthorizationQueryParametersError);
}

#[test]
fn another_region_is_told_the_right_one() {
    for what in ["get 'a'", "presigned get 'a'"] {
        let sample = Sample::named(what);
        let head = sample.head();
        let claim = Claim::read(&head, DOMAINS, SIGNED_AT).unwrap().unwrap();
        assert_eq!(claim.require_region("us-east-1"), Ok(()));
        assert_eq!(claim.require_region("eu-west-3").unwrap_err().detail("Region"), Some("eu-west-3"));
    }
}

#[test]
fn a_presigned_upload_may_say_what_its_body_is() {
    let mut sample = Sample::named("presigned put");
    sample.headers.push(("x-amz-content-sha256", b"STREAMING-UNSIGNED-PAYLOAD-TRAILER"));
    assert!(matches!(verify(&sample.head()), Ok(Payload::Chunked(Chunks { signer: None, trailer: true }))));
}

/// boto3 creates such URLs unless it is configured to use version 4.
#[test]
fn presigned_urls_of_version_2_are_taken() {
    let samples: Vec<_> =
        Sample::all().into_iter().filter(|sample| sample.what.starts_with("presigned with version 2")).collect();
    assert_eq!(samples.len(), 5);
    for sample in samples {
        let head = sample.head();
        let claim = Claim::read(&head, DOMAINS, SIGNED_AT).unwrap().unwrap();
        assert_eq!((claim.access_key(), claim.require_region("eu-west-3")), (ACCESS_KEY, Ok(())));
        let verified = verify(&head);
        assert!(matches!(verified, Ok(Payload::Unsigned)), "{}: {verified:?}", sample.what);
        let expired = verify_with(SECRET_KEY, &head, SIGNED_AT + Duration::from_secs(3600));
        assert_eq!(code(expired), ErrorCode::AccessDenied);
        assert_eq!(code(verify_with("another", &head, SIGNED_AT)), ErrorCode::SignatureDoesNotMatch);
        let mut changed = alloc::vec![Sample { method: "DELETE", ..sample.clone() }];
        for (old, new) in [("/?", "/a?"), ("/a", "/b"), ("/%", "/b%"), ("Expires=1", "Expires=2")] {
            changed.push(Sample { target: sample.target.replacen(old, new, 1), ..sample.clone() });
        }
        for parameter in ["acl", "legal-hold", "x-amz-meta-new=1", "x-amz-acl=a%0Ab", "uploadId=1"] {
            changed.push(Sample { target: format!("{}&{parameter}", sample.target), ..sample.clone() });
        }
        changed.retain(|changed| changed.target != sample.target || changed.method == "DELETE");
        let mut other = sample;
        other.headers.push(("x-amz-copy-source", b"bucket/secret"));
        changed.push(other);
        for changed in changed {
            assert_eq!(verify(&changed.head()).map(|_| ()).map_err(|error| error.status()), Err(403), "{changed:?}");
        }
    }
}

/// botocore has made these signatures, for `/photos/?acl` and `/photos/a/`.
#[test]
fn headers_of_version_2_are_taken() {
    const BUCKET: &str = "AWS K:redC+q+UhIRKc8JkbPkGzy5gRMA=";
    const FOLDER: &str = "AWS K:K8HSzA4kBtHOohkq0pNXRbtkmK8=";
    let wrong = Err(ErrorCode::SignatureDoesNotMatch);
    for (authorization, host, target, late_minutes, expected) in [
        (BUCKET, "h", "/photos/?acl", 0, Ok(())),
        (BUCKET, "h", "/photos?acl", 15, Ok(())),
        (BUCKET, "photos.s3.localhost", "/?acl", 0, Ok(())),
        (BUCKET, "h", "/photos?acl", 16, Err(ErrorCode::RequestTimeTooSkewed)),
        (BUCKET, "h", "/photos?policy", 0, wrong),
        (FOLDER, "h", "/photos/a/", 0, Ok(())),
        (FOLDER, "h", "/photos/a/?x-amz-acl=private", 0, Err(ErrorCode::AccessDenied)),
        (FOLDER, "h", "/photos/a/?response-expires=0%26versionId%3D1", 0, Err(ErrorCode::AccessDenied)),
        (FOLDER, "h", "/photos/a", 0, wrong),
        (FOLDER, "photos.s3.localhost", "/a", 0, wrong),
    ] {
        let headers = [("Host", host), ("Authorization", authorization), ("Date", "Sun, 20 Dec 2026 12:00:00 GMT")];
        let headers = headers.map(|(name, value)| (name, value.as_bytes()));
        let head = RequestHead { method: "GET", target: target.as_bytes(), headers: &headers };
        assert!(!Claim::read(&head, DOMAINS, SIGNED_AT).unwrap().unwrap().is_presigned());
        let verified = verify_with("secret", &head, SIGNED_AT + Duration::from_secs(60 * late_minutes));
        assert_eq!(verified.map(|_| ()).map_err(|error| error.code()), expected, "{host}{target}");
    }
}

#[test]
fn nobody_signs_an_anonymous_request() {
    let head = |value: &'static [u8]| [("x-amz-content-sha256", value)];
    let payload = |headers: &[(&str, &[u8])]| {
        let head = RequestHead { method: "PUT", target: b"/a?x-amz-meta-a=b", headers };
        assert!(Claim::read(&head, DOMAINS, SIGNED_AT).unwrap().is_none());
        Payload::anonymous(&head)
    };
    assert!(matches!(payload(&[]), Ok(Payload::Unsigned)));
    assert!(matches!(payload(&head(b"STREAMING-UNSIGNED-PAYLOAD-TRAILER")), Ok(Payload::Chunked(_))));
    assert_eq!(code(payload(&head(b"STREAMING-AWS4-HMAC-SHA256-PAYLOAD"))), ErrorCode::AccessDenied);
    assert_eq!(code(payload(&head(b"abc"))), ErrorCode::InvalidArgument);
}

proptest! {
    #[test]
    fn no_request_makes_it_panic(target: Vec<u8>, authorization: Vec<u8>, near in "[A-Za-z0-9/=,; -]{0,60}") {
        let near = format!("AWS4-HMAC-SHA256 Credential={near}");
        for authorization in [&authorization[..], near.as_bytes()] {
            let headers = [("Host", &b"a"[..]), ("authorization", authorization), ("x-amz-date", b"20261220T120000Z")];
            let _ = Claim::read(&RequestHead { method: "GET", target: &target, headers: &headers }, DOMAINS, SIGNED_AT);
        }
    }
}
