//! Checks that the adapters give the results of the release.

use alloc::format;

use super::*;
use crate::base::time::WallTime;
use crate::s3::access::Decision;
use crate::s3::call::refuse_other_apis;
use crate::s3::error::ErrorCode;

const COPY: &[(&str, &[u8])] = &[("x-amz-copy-source", b"films/b?versionId=3")];

/// A request for each variant of the released enums, with the name of its operation. Copies get the header [`COPY`].
const REQUESTS: [(&str, &str); 26] = [
    ("GET /", "ListBuckets"),
    ("PUT /photos", "CreateBucket"),
    ("HEAD /photos", "HeadBucket"),
    ("DELETE /photos", "DeleteBucket"),
    ("GET /photos?location", "GetBucketLocation"),
    ("GET /photos?prefix=a", "ListObjects"),
    ("GET /photos?versions", "ListObjectVersions"),
    ("GET /photos?uploads", "ListMultipartUploads"),
    ("POST /photos?delete", "DeleteObjects"),
    ("POST /photos", "PostObject"),
    ("GET /photos?cors", "GetBucketCors"),
    ("PUT /photos?cors", "PutBucketCors"),
    ("GET /photos/a?versionId=7&partNumber=2", "GetObject"),
    ("HEAD /photos/a", "HeadObject"),
    ("GET /photos/a?attributes", "GetObjectAttributes"),
    ("PUT /photos/a", "PutObject"),
    ("PUT /photos/a", "CopyObject"),
    ("DELETE /photos/a", "DeleteObject"),
    ("POST /photos/a?uploads", "CreateMultipartUpload"),
    ("PUT /photos/a?uploadId=u&partNumber=1", "UploadPart"),
    ("PUT /photos/a?uploadId=u&partNumber=1", "UploadPartCopy"),
    ("GET /photos/a?uploadId=u&max-parts=5&part-number-marker=3", "ListParts"),
    ("POST /photos/a?uploadId=u", "CompleteMultipartUpload"),
    ("DELETE /photos/a?uploadId=u", "AbortMultipartUpload"),
    ("GET /photos/a?tagging", "GetObjectTagging"),
    ("DELETE /photos/a?tagging", "DeleteObjectTagging"),
];

fn head<'a>(line: &'a str, headers: &'a [(&'a str, &'a [u8])]) -> RequestHead<'a> {
    let (method, target) = line.split_once(' ').unwrap();
    RequestHead { method, target: target.as_bytes(), headers }
}

fn read(line: &str) -> S3Call {
    S3Call::read(&head(line, &[]), &[]).unwrap()
}

fn anonymous<'a>(head: &'a RequestHead<'a>) -> RequestContext<'a> {
    RequestContext {
        head,
        signer: None,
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
fn each_released_call_keeps_its_meaning() {
    for (line, name) in REQUESTS {
        let is_copy = name.contains("Copy");
        let head = head(line, if is_copy { COPY } else { &[] });
        let released = S3Call::read(&head, &[]).unwrap();
        let current = Call::read(&head, &[]).unwrap();
        assert_eq!(released.to_current(), current, "{name}");
        assert_eq!(released.operation(), name);
        assert_eq!(released.writes(), !matches!(head.method, "GET" | "HEAD"), "{name}");
        assert_eq!(released.bucket(), current.bucket(), "{name}");
        assert_eq!(released.source(), current.source(), "{name}");
        assert_eq!(Access::FULL.allows(&released), name != "PostObject", "{name}");

        // The needs differ only in how they hold their call.
        let describe = |need: Option<Need<'_>>| format!("{need:?}").replace("Owned(", "Borrowed(");
        assert_eq!(describe(Need::of(&released)), describe(Need::for_call(&current)));
        assert_eq!(describe(Need::of_source(&released)), describe(Need::for_source(&current)));
        assert_eq!(Need::of_source(&released).is_some(), is_copy, "{name}");
    }
}

#[test]
fn what_the_released_enums_cannot_name_is_refused_as_before() {
    let listen = "GET /photos?events=s3:ObjectCreated:*";
    for (line, advice) in [("POST /", "AssumeRole"), (listen, "event stream")] {
        let error = refuse_other_apis(&head(line, &[]), &[]).unwrap_err();
        assert_eq!(error.code(), ErrorCode::NotImplemented);
        assert!(error.message().contains(advice), "{error}");
    }
    assert!(matches!(read(listen), S3Call::Bucket { call: BucketCall::List(_), .. }));
    for (line, code) in [("POST /", ErrorCode::MethodNotAllowed), ("POST /photos/a?restore", ErrorCode::NotImplemented)]
    {
        assert_eq!(S3Call::read(&head(line, &[]), &[]).unwrap_err().code(), code, "{line}");
    }
}

#[test]
fn policies_decide_about_released_calls() {
    let text = r#"{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket",
        "Resource": "arn:aws:s3:::photos", "Condition": {"StringLike": {"s3:prefix": "a*"}}}}"#;
    let bucket: Bucket = "photos".parse().unwrap();
    let policy = BucketPolicy::read(text.as_bytes(), &bucket).unwrap();
    for (line, expected) in [("GET /photos?prefix=a", Decision::Allowed), ("GET /photos?prefix=b", Decision::Silent)] {
        let decision = policy.evaluate(&Need::of(&read(line)).unwrap(), &anonymous(&head(line, &[])));
        assert_eq!(decision, expected, "{line}");
    }
    let guard = BucketGuard::new(&bucket, Some(text), None);
    for (line, expected) in [("GET /photos/a", true), ("GET /photos/b", false)] {
        assert_eq!(guard.tells_missing(&read(line), &anonymous(&head(line, &[]))), expected, "{line}");
    }
}

#[test]
fn the_routes_take_and_return_released_calls() {
    assert_eq!(s3_call("DELETE", b"/objects/a"), Some(read("DELETE /objects/a")));
    assert_eq!(s3_call("GET", b"/cluster"), None);
    let download = |kind| format!("GET /photos/a?response-content-disposition=attachment&response-content-type={kind}");
    assert!(is_safe_to_open(&read(&download("image/png"))));
    assert!(!is_safe_to_open(&read(&download("text/html"))));
}
