use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;

use super::*;
use crate::auth::access_key::SecretKey;
use crate::base::time::WallTime;
use crate::object::ObjectPath;
use crate::s3::request::RequestHead;
use crate::s3::signature::{FormClaim, SigningKey};

const BOUNDARY: &str = "----x";

/// A form with these fields, and a file.
fn body(fields: &[(&str, &str)], file: &[u8]) -> Vec<u8> {
    let field = |(name, value): &(&str, &str)| {
        format!("--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
    };
    let fields: String = fields.iter().map(field).collect();
    let head = "Content-Disposition: form-data; name=\"file\"; filename=\"C:\\a b.txt\"\r\nContent-Type: text/plain";
    [format!("{fields}--{BOUNDARY}\r\n{head}\r\n\r\n").as_bytes(), file, format!("\r\n--{BOUNDARY}--\r\n").as_bytes()]
        .concat()
}

/// Reads a body in chunks of this size.
fn read(body: &[u8], chunk_bytes: usize) -> Result<(Form, Vec<u8>), ErrorCode> {
    let content_type = format!("multipart/form-data; boundary={BOUNDARY}");
    let headers = [("content-type", content_type.as_bytes())];
    let code = |error: S3Error| error.code();
    let mut reader =
        FormReader::new(&RequestHead { method: "POST", target: b"/b", headers: &headers }).map_err(code)?;
    let mut chunks = body.chunks(chunk_bytes);
    let (form, mut file) = loop {
        let chunk = chunks.next().ok_or(ErrorCode::IncompleteBody)?;
        if let Some(begun) = reader.take(chunk).map_err(code)? {
            break begun;
        }
    };
    let (mut content, mut into) = (Vec::new(), [0; 3]);
    loop {
        while let count @ 1.. = file.take(&mut into) {
            content.extend_from_slice(&into[..count]);
        }
        match chunks.next() {
            Some(chunk) => file.receive(chunk),
            None => break,
        }
    }
    file.finish().map_err(code)?;
    assert!(file.is_over());
    Ok((form, content))
}

fn form(fields: &[(&str, &str)]) -> Form {
    read(&body(fields, b""), 7).unwrap().0
}

#[test]
fn the_fields_come_before_the_file() {
    let fields =
        [("Key", "in/${filename}"), ("x-amz-meta-a", "é\r\n"), ("Content-Type", "image/png"), ("acl", "private")];
    let (form, content) = read(&body(&fields, b"\r\n--hello\r"), 1).unwrap();
    assert_eq!(content, b"\r\n--hello\r");
    assert_eq!(form.key().unwrap().as_str(), "in/a b.txt");
    let headers = form.headers().unwrap();
    let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, &**value)).collect();
    assert_eq!(headers, [("x-amz-meta-a", "é\r\n"), ("content-type", "image/png"), ("x-amz-acl", "private")]);
}

#[test]
fn a_file_has_its_name_from_any_browser() {
    for (file_name, expected) in [
        ("filename=\"a\\\"b%22.txt\"", "a\"b\".txt"),
        ("filename=plain.txt", "plain.txt"),
        ("filename*=utf-8''%C3%A9.txt", "é.txt"),
        ("filename=\"/home/me/x;y=z\"; other=\"1\"", "x;y=z"),
        ("", ""),
    ] {
        let body = body(&[("key", "${filename}!")], b"");
        let text = String::from_utf8(body).unwrap().replace("filename=\"C:\\a b.txt\"", file_name);
        assert_eq!(read(text.as_bytes(), 100).unwrap().0.get("key"), Some(&*format!("{expected}!")), "{file_name}");
    }
}

#[test]
fn every_field_can_have_the_name_of_the_file() {
    let named = |field: &str, value: &str, name: &str| {
        let text = String::from_utf8(body(&[(field, value)], b"")).unwrap().replace("a b.txt", name);
        read(text.as_bytes(), 1000).map(|(form, _)| form.get(field).unwrap().to_string())
    };
    for (field, expected) in [
        ("x-amz-meta-name", "<é &\">"),
        ("content-disposition", "<é &\\\">"),
        ("success_action_redirect", "<%C3%A9%20%26%22>"),
        ("tagging", "<é &amp;&quot;>"),
    ] {
        assert_eq!(named(field, "<${filename}>", "é &%22").unwrap(), expected);
    }
    let many = named("x-ignore-a", &"${filename}".repeat(1000), &"a".repeat(1000));
    assert_eq!(many, Err(ErrorCode::MaxPostPreDataLengthExceededError));
}

#[test]
fn what_is_no_form_is_refused() {
    let whole = body(&[("key", "a")], b"hello");
    let cut = |end: usize| read(&whole[..end], 64).err();
    assert_eq!(cut(whole.len() - 2), None);
    assert_eq!(cut(whole.len() - 4), Some(ErrorCode::MalformedPOSTRequest));
    assert_eq!(cut(whole.len() - 15), Some(ErrorCode::MalformedPOSTRequest));
    assert_eq!(cut(20), Some(ErrorCode::IncompleteBody));
    let twice = body(&[("key", "a"), ("KEY", "b")], b"");
    assert_eq!(read(&twice, 64).err(), Some(ErrorCode::InvalidArgument));
    let no_file = format!("--{BOUNDARY}--\r\n");
    assert_eq!(read(no_file.as_bytes(), 64).err(), Some(ErrorCode::InvalidArgument));
    let long = body(&[("key", &"a".repeat(MAX_FIELDS_BYTES))], b"");
    assert_eq!(read(&long, 4096).err(), Some(ErrorCode::MaxPostPreDataLengthExceededError));
    assert_eq!(form(&[]).key().map_err(|error| error.code()), Err(ErrorCode::UserKeyMustBeSpecified));
    for content_type in ["text/plain", "multipart/form-data", "multipart/form-data; boundary="] {
        let headers = [("content-type", content_type.as_bytes())];
        assert!(FormReader::new(&RequestHead { method: "POST", target: b"/b", headers: &headers }).is_err());
    }
}

const NOW: WallTime = WallTime::from_millis(1_797_768_000_000);

fn policy(conditions: &str) -> Result<Policy, ErrorCode> {
    let text = format!("{{\"expiration\": \"2026-12-20T12:00:01.000Z\", \"conditions\": [{conditions}]}}");
    Policy::read(text.as_bytes()).map_err(|error| error.code())
}

#[test]
fn a_policy_allows_what_it_names() {
    let bucket = "photos".parse().unwrap();
    let form = form(&[("key", "in/a"), ("acl", "private"), ("x-ignore-me", "1"), ("x-amz-checksum-crc32", "AAAAAA==")]);
    let check = |conditions: &str| policy(conditions).unwrap().check(&form, &bucket, NOW).map_err(|error| error.code());
    let all = r#"{"bUcKeT": "photos"}, ["StArTs-WiTh", "$KeY", "in/"], {"acl": "private"}"#;
    assert_eq!(check(all), Ok(0..=u64::MAX));
    assert_eq!(
        check(&format!(r#"{all}, ["content-length-range", 1, "10"], ["content-length-range", 0, 5]"#)),
        Ok(1..=5)
    );
    assert_eq!(check(&format!(r#"{all}, ["starts-with", "$tagging", ""]"#)), Ok(0..=u64::MAX));
    for denied in [
        r#"["starts-with", "$key", "in/"], {"acl": "private"}"#,
        r#"{"bucket": "photos"}, ["starts-with", "$key", "in/"]"#,
        r#"{"bucket": "films"}, ["starts-with", "$key", "in/"], {"acl": "private"}"#,
        r#"{"bucket": "photos"}, ["eq", "$key", "in/"], {"acl": "private"}"#,
        r#"{"bucket": "photos"}, {"key": "in/a"}, {"acl": "private"}, {"x-amz-meta-a": "b"}"#,
    ] {
        assert_eq!(check(denied), Err(ErrorCode::AccessDenied), "{denied}");
    }
    let late = WallTime::from_millis(NOW.as_millis() + 1000);
    let expired = policy(all).unwrap().check(&form, &bucket, late).map_err(|error| error.code());
    assert_eq!(expired, Err(ErrorCode::AccessDenied));
}

#[test]
fn what_is_no_policy_is_refused() {
    for condition in [
        "{}",
        "[]",
        "7",
        r#"{"acl": 7}"#,
        r#"["eq", "key", "a"]"#,
        r#"["ends-with", "$key", "a"]"#,
        r#"["content-length-range", 0]"#,
        r#"["content-length-range", -1, 0]"#,
    ] {
        assert_eq!(policy(condition), Err(ErrorCode::InvalidPolicyDocument), "{condition}");
    }
    for text in [
        "",
        "{}",
        r#"{"expiration": "2026-12-20T12:00:01Z"}"#,
        r#"{"conditions": []}"#,
        r#"{"EXPIRATION": "2026-12-20T12:00:01Z", "conditions": []}"#,
        r#"{"expiration": "2026-12-20 12:00:01", "conditions": []}"#,
        r#"{"expiration": "20261220T120001Z", "conditions": []}"#,
        r#"{"expiration": "2026-12-20T12:00:01.Z", "conditions": []}"#,
    ] {
        assert!(Policy::read(text.as_bytes()).is_err(), "{text}");
    }
}

const EXAMPLE: &str = r#"{ "expiration": "2015-12-30T12:00:00.000Z",
  "conditions": [
    {"bucket": "sigv4examplebucket"},
    ["starts-with", "$key", "user/user1/"],
    {"acl": "public-read"},
    {"success_action_redirect": "http://sigv4examplebucket.s3.amazonaws.com/successful_upload.html"},
    ["starts-with", "$Content-Type", "image/"],
    {"x-amz-meta-uuid": "14365123651274"},
    {"x-amz-server-side-encryption": "AES256"},
    ["starts-with", "$x-amz-meta-tag", ""],

    {"x-amz-credential": "AKIAIOSFODNN7EXAMPLE/20151229/us-east-1/s3/aws4_request"},
    {"x-amz-algorithm": "AWS4-HMAC-SHA256"},
    {"x-amz-date": "20151229T000000Z" }
  ]
}"#;

/// The example from "Browser-Based Uploads Using POST" in the S3 API reference, and one of version 2.
#[test]
fn a_policy_is_signed_in_either_version() {
    let verify = |fields: &[(&str, &str)], secret: &str| {
        let form = form(fields);
        let claim = FormClaim::read(&form).map_err(|error| error.code())?.ok_or(ErrorCode::AccessDenied)?;
        let key = SigningKey::derive(&SecretKey::new(secret.to_string()), claim.scope());
        claim.verify(&key).map(|policy| (claim.access_key().to_string(), policy)).map_err(|error| error.code())
    };
    let secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
    let policy = STANDARD.encode(EXAMPLE.replace('\n', "\r\n"));
    let mut fields = [
        ("x-amz-algorithm", "AWS4-HMAC-SHA256"),
        ("x-amz-credential", "AKIAIOSFODNN7EXAMPLE/20151229/us-east-1/s3/aws4_request"),
        ("x-amz-date", "20151229T000000Z"),
        ("policy", &policy),
        ("x-amz-signature", "8afdbf4008c03f22c2cd3cdb72e4afbb1f6a588f3255ac628749a66d7f09699e"),
    ];
    let (id, document) = verify(&fields, secret).unwrap();
    assert_eq!(id, "AKIAIOSFODNN7EXAMPLE");
    assert!(Policy::read(&document).is_ok());
    assert_eq!(verify(&fields, "other"), Err(ErrorCode::SignatureDoesNotMatch));
    fields[3].1 = "e30=";
    assert_eq!(verify(&fields, secret), Err(ErrorCode::SignatureDoesNotMatch));
    assert_eq!(verify(&fields[..4], secret), Err(ErrorCode::InvalidArgument));
    assert_eq!(verify(&[], secret), Err(ErrorCode::AccessDenied));
    // Made with `openssl dgst -sha1 -hmac a-secret -binary`.
    let old = [("AWSAccessKeyId", "lode"), ("policy", "e30="), ("signature", "ssUiVc/ZgXXPQsc+gut50QhdWWE=")];
    assert_eq!(verify(&old, "a-secret"), Ok(("lode".to_string(), b"{}".to_vec())));
    assert_eq!(verify(&old[..2], "a-secret"), Err(ErrorCode::InvalidArgument));
}

#[test]
fn the_answer_is_what_the_form_asks_for() {
    let success = |fields: &[(&str, &str)]| Success::from_form(&form(fields));
    assert_eq!(success(&[]), Success::Empty { status: 204 });
    assert_eq!(success(&[("success_action_status", "200")]), Success::Empty { status: 200 });
    assert_eq!(success(&[("success_action_status", "201")]), Success::Created);
    assert_eq!(success(&[("success_action_status", "404")]), Success::Empty { status: 204 });
    let redirect = success(&[("success_action_redirect", "http://h/?a#b"), ("success_action_status", "201")]);
    assert_eq!(redirect, Success::Redirect { url: "http://h/?a#b".into() });
    for url in ["/a", "javascript:alert(1)", "http://h/\r\nset-cookie: a"] {
        assert_eq!(success(&[("success_action_redirect", url)]), Success::Empty { status: 204 }, "{url}");
    }
    let path = ObjectPath { bucket: "photos".parse().unwrap(), key: "a b&".parse().unwrap() };
    let (tag, tagged) = ("\"abc\"", "etag=%22abc%22");
    assert_eq!(redirected("http://h/?a#b", &path, tag), format!("http://h/?a&bucket=photos&key=a%20b%26&{tagged}#b"));
    assert_eq!(redirected("http://h/", &path, tag), format!("http://h/?bucket=photos&key=a%20b%26&{tagged}"));
    assert!(created("http://h/photos/a", &path, tag).contains("<PostResponse><Location>http://h/photos/a</Location>"));
}

proptest! {
    #[test]
    fn a_file_of_any_bytes_comes_out_as_it_went_in(
        file in proptest::collection::vec(proptest::sample::select(&b"\r\n-xa"[..]), 0..40),
        chunk_bytes in 1_usize..90,
    ) {
        let delimiter = format!("\r\n--{BOUNDARY}");
        prop_assume!(!file.windows(delimiter.len()).any(|window| window == delimiter.as_bytes()));
        let (_, content) = read(&body(&[("key", "a")], &file), chunk_bytes).unwrap();
        prop_assert_eq!(content, file);
    }

    #[test]
    fn no_body_makes_it_panic(bytes: Vec<u8>, chunk_bytes in 1_usize..90) {
        let _form_or_error = read(&bytes, chunk_bytes);
        let begun = [b"------x\r\n", &bytes[..]].concat();
        let _form_or_error = read(&begun, chunk_bytes);
    }
}
