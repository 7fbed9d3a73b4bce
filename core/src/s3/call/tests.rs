use alloc::string::ToString as _;
use alloc::vec::Vec;
use alloc::{format, vec};

use proptest::prelude::*;

use super::*;
use crate::http::range::ByteRange;
use crate::s3::acl::CannedAcl;
use crate::s3::samples::Sample;

const NO_HEADERS: &[(&str, &[u8])] = &[("Host", b"localhost:7601")];

fn read_with(method: &str, target: &str, headers: &[(&str, &[u8])]) -> Result<Call, S3Error> {
    Call::read(&RequestHead { method, target: target.as_bytes(), headers }, &["s3.localhost"])
}

fn read(method: &str, target: &str) -> Result<Call, S3Error> {
    read_with(method, target, NO_HEADERS)
}

fn object(method: &str, target: &str) -> ObjectOperation {
    match read(method, target) {
        Ok(Call::Object { call, .. }) => call,
        other => panic!("{target}: {other:?}"),
    }
}

fn get() -> ObjectOperation {
    ObjectOperation::Get { head_only: false, part: None, overrides: Overrides::default() }
}

/// Each sample has the key in its description. The parsed key must be the one that boto3 was given.
#[test]
fn keys_are_plain_texts() {
    let mut keys = 0;
    for sample in Sample::all() {
        let Some(key) = sample.what.split_once("get ").map(|(_, key)| key).filter(|key| key.ends_with(['\'', '"']))
        else {
            continue;
        };
        let key = key.get(1..key.len() - 1).unwrap().replace("\\t", "\t").replace("\\\\", "\\");
        match Call::read(&sample.head(), &[]) {
            Ok(Call::Object { path, version: None, call }) => {
                assert_eq!((path.bucket.as_str(), path.key.as_str(), call), ("bucket", &*key, get()));
            }
            other => panic!("{sample:?}: {other:?}"),
        }
        keys += 1;
    }
    assert!(keys > 25);
}

#[test]
fn whatever_boto3_sends_is_understood() {
    for sample in Sample::all() {
        let call = Call::read(&sample.head(), &["s3.localhost"]);
        assert!(call.is_ok(), "{}: {call:?}", sample.what);
        let bucket = call.as_ref().unwrap().bucket().map(|bucket| bucket.as_str());
        assert_eq!(bucket, (sample.what != "buckets").then_some("bucket"), "{}", sample.what);
    }
    let named = |what| Call::read(&Sample::named(what).head(), &["s3.localhost"]).unwrap();
    let Call::Bucket { call: BucketOperation::List(list), .. } = named("list with odd parameters") else { panic!() };
    assert_eq!((&*list.prefix, list.after(), list.max_keys), ("a+b c/é&=", Some("a~b*"), 7));
    assert!(list.url_encoded && list.fetch_owner);
    let Call::Object { call: ObjectOperation::Copy(source), .. } = named("copy") else { panic!() };
    assert_eq!(source.path.to_string(), "bucket/from a+b{}");
    assert_eq!(source.version.unwrap().as_str(), "3");
    let Call::Object { call: ObjectOperation::PutPart { upload, part }, .. } = named("a part") else { panic!() };
    assert_eq!((upload.as_str(), part.get()), ("u+/=1", 2));
    let Call::Object { call: ObjectOperation::Get { overrides, .. }, .. } = named("a range") else { panic!() };
    assert!(overrides.iter().eq([("content-type", "text/plain; x=\"y\"")]));
}

#[test]
fn a_bucket_can_be_in_the_host() {
    for (host, target, expected) in [
        ("photos.s3.localhost:7601", "/a/b", Some("photos/a/b")),
        ("Photos.S3.localhost.", "/a", Some("photos/a")),
        ("my.photos.s3.localhost", "/a", Some("my.photos/a")),
        ("s3.localhost", "/photos/a", Some("photos/a")),
        ("photos.s3.localhost", "/", None),
        ("other.localhost", "/photos/a", Some("photos/a")),
        ("[::1]:7601", "/photos/a", Some("photos/a")),
        ("xs3.localhost", "/photos/a", Some("photos/a")),
    ] {
        let call = read_with("GET", target, &[("host", host.as_bytes())]).unwrap();
        assert!(call.bucket().is_some(), "{host}");
        let path = match &call {
            Call::Object { path, .. } => Some(path.to_string()),
            Call::Bucket { .. } | Call::ListBuckets(_) => None,
        };
        assert_eq!(path.as_deref(), expected, "{host}");
    }
    let error = read_with("GET", "/", &[("host", b"a_b.s3.localhost")]).unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidBucketName);
}

#[test]
fn sub_resources_are_never_the_object() {
    let known = ["acl", "tagging", "retention", "legal-hold", "torrent", "attributes", "restore", "select", "uploads"];
    let unknown = ["renameObject", "encryption", "annotation", "delete", "versions", "acl&tagging"];
    for name in known.into_iter().chain(unknown) {
        for method in ["GET", "PUT", "POST", "DELETE"] {
            for target in [format!("/bucket/key?{name}"), format!("/bucket/key?{name}=&x-id=a")] {
                let call = read(method, &target);
                let Ok(Call::Object { call, .. }) = call else { continue };
                let is_object =
                    matches!(call, ObjectOperation::Get { .. } | ObjectOperation::Put | ObjectOperation::Delete);
                assert!(!is_object, "{method} {target}: {call:?}");
            }
        }
    }
}

#[test]
fn reads_of_objects_ignore_what_is_not_of_s3() {
    for query in ["v=7&x-id=GetObject", "1493756821", "download", "v=", "part=2", "id", "Policy"] {
        assert_eq!(object("GET", &format!("/bucket/a.css?{query}")), get());
        assert!(matches!(object("HEAD", &format!("/bucket/a.css?{query}")), ObjectOperation::Get { .. }));
    }
    assert!(read("GET", "/bucket?list-type=2&marker=&v=7").is_ok());
    assert_eq!(read("GET", "/bucket?somethingNew").unwrap_err().code(), ErrorCode::NotImplemented);
}

#[test]
fn writes_ignore_only_what_is_not_of_s3_and_has_a_value() {
    assert_eq!(object("PUT", "/bucket/key?x-id=PutObject&v=7"), ObjectOperation::Put);
    assert_eq!(object("DELETE", "/bucket/key?v=7"), ObjectOperation::Delete);
    for query in ["somethingNew", "v=", "uploadid=7", "versionid=7", "partNumber=1", "restore=1", "If-None-Match=*"] {
        for method in ["PUT", "POST", "DELETE"] {
            let code = read(method, &format!("/bucket/key?{query}")).map_err(|error| error.code());
            assert_eq!(code, Err(ErrorCode::NotImplemented), "{method} {query}");
        }
    }
}

#[test]
fn uploads_in_parts_are_understood() {
    let upload = || UploadId::read("u").unwrap();
    assert_eq!(object("POST", "/bucket/key?uploads"), ObjectOperation::CreateUpload);
    assert_eq!(object("POST", "/bucket/key?uploadId=u"), ObjectOperation::CompleteUpload { upload: upload() });
    assert_eq!(object("DELETE", "/bucket/key?uploadId=u"), ObjectOperation::AbortUpload { upload: upload() });
    let parts = ObjectOperation::ListParts { upload: upload(), max_parts: 5, part_marker: 3 };
    assert_eq!(object("GET", "/bucket/key?uploadId=u&max-parts=5&part-number-marker=3"), parts);
    let headers: [(&str, &[u8]); 2] =
        [("x-amz-copy-source", b"/from/a%2Fb%3F"), ("x-amz-copy-source-range", b"bytes=0-9")];
    let call = read_with("PUT", "/bucket/key?uploadId=u&partNumber=10000", &headers).unwrap();
    let Call::Object { call: ObjectOperation::CopyPart { part, source, .. }, .. } = call else { panic!() };
    assert_eq!((part.get(), source.path.to_string()), (10_000, "from/a/b?".to_string()));
    assert_eq!(source.range, ByteRange::between(0, 9));
    for target in ["uploadId=u", "uploadId=u&partNumber=0", "uploadId=u&partNumber=10001", "uploadId=u&partNumber=x"] {
        let error = read("PUT", &format!("/bucket/key?{target}")).unwrap_err();
        assert_eq!(error.code(), ErrorCode::InvalidArgument, "{target}");
    }
}

#[test]
fn what_cannot_be_understood_is_refused() {
    let long = format!("/bucket/{}", "a".repeat(1025));
    for (method, target, code) in [
        ("GET", "/bucket/%ff", ErrorCode::InvalidURI),
        ("GET", "/bucket/%", ErrorCode::InvalidURI),
        ("GET", "bucket", ErrorCode::InvalidURI),
        ("GET", "/bucket/a%00", ErrorCode::InvalidArgument),
        ("GET", &*long, ErrorCode::KeyTooLongError),
        ("GET", "/Bucket/a", ErrorCode::InvalidBucketName),
        ("GET", "//a", ErrorCode::InvalidBucketName),
        ("PATCH", "/bucket/a", ErrorCode::MethodNotAllowed),
        ("POST", "/bucket/a", ErrorCode::MethodNotAllowed),
        ("PUT", "/", ErrorCode::MethodNotAllowed),
        ("GET", "/bucket/a?versionId=", ErrorCode::InvalidArgument),
        ("PUT", "/bucket/a?versionId=3", ErrorCode::InvalidArgument),
        ("GET", "/bucket?max-keys=-1", ErrorCode::InvalidArgument),
        ("GET", "/bucket?max-keys=blah", ErrorCode::InvalidArgument),
        ("GET", "/bucket?encoding-type=hex", ErrorCode::InvalidArgument),
        ("GET", "/bucket?list-type=2&continuation-token=%2B", ErrorCode::InvalidArgument),
        ("GET", "/bucket?versions&version-id-marker=3", ErrorCode::InvalidArgument),
        ("GET", "/bucket/a?response-content-type=a%0Ab", ErrorCode::InvalidArgument),
    ] {
        assert_eq!(read(method, target).map_err(|error| error.code()), Err(code), "{method} {target}");
    }
}

#[test]
fn a_bucket_that_cannot_be_as_it_is_wanted_is_not_created() {
    let create =
        |name, value: &'static [u8]| read_with("PUT", "/bucket", &[(name, value)]).map_err(|error| error.code());
    let created = |acl| {
        Ok(Call::Bucket { bucket: "bucket".parse().unwrap(), call: BucketOperation::Create { acl, has_locks: false } })
    };
    assert_eq!(create("x-amz-acl", b"private"), created(CannedAcl::Private));
    assert_eq!(create("x-amz-acl", b"public-read"), created(CannedAcl::PublicRead));
    assert_eq!(create("x-amz-acl", b"mine"), Err(ErrorCode::InvalidArgument));
    assert_eq!(create("x-amz-grant-read", b"id=1"), Err(ErrorCode::NotImplemented));
    let locks = create("x-amz-bucket-object-lock-enabled", b"True");
    assert!(
        matches!(locks, Ok(Call::Bucket { call: BucketOperation::Create { has_locks: true, .. }, .. })),
        "{locks:?}"
    );
}

#[test]
fn a_listing_goes_on_where_its_token_says() {
    let list = |target: &str| match read("GET", target) {
        Ok(Call::Bucket { bucket, call: BucketOperation::List(list) }) => list.query(&bucket),
        other => panic!("{other:?}"),
    };
    let token = bucket::continuation_token("a\u{1}é");
    let query = list(&format!("/bucket?list-type=2&start-after=x&continuation-token={token}&max-keys=5000")).unwrap();
    assert_eq!((query.after.as_deref(), query.limit), (Some("a\u{1}é"), 1000));
    for first in ["/bucket/?marker=&delimiter=&prefix=", "/bucket?list-type=2&continuation-token="] {
        assert_eq!(list(first).unwrap().after, None, "{first}");
    }
    assert_eq!(list("/bucket?list-type=2&continuation-token=&start-after=x").unwrap().after.as_deref(), Some("x"));
    assert_eq!(list("/bucket?max-keys=0"), None);
}

#[test]
fn terraform_reads_a_bucket_that_nobody_configured() {
    let owner = Owner { id: "lode".into(), display_name: "lode".into() };
    for setting in BucketSetting::ALL {
        let call = read("GET", &format!("/bucket?{}", setting.name())).unwrap();
        let expected = BucketOperation::Setting { setting: *setting, action: SettingAction::Get };
        assert!(matches!(&call, Call::Bucket { call, .. } if *call == expected), "{call:?}");
        match setting.when_unset(SettingAction::Get, &owner) {
            Ok(Some(document)) => assert!(roxmltree::Document::parse(&document).is_ok(), "{document}"),
            Ok(None) => panic!("a GET is answered"),
            Err(error) => assert!(matches!(error.status(), 404 | 501), "{error}"),
        }
        let deleted = setting.when_unset(SettingAction::Delete, &owner).map_err(|error| error.status());
        assert_eq!(deleted, if setting.can_be_deleted() { Ok(None) } else { Err(405) });
        assert!(setting.when_unset(SettingAction::Put, &owner).is_err());
    }
    let headers: [(&str, &[u8]); 1] = [("x-amz-acl", b"private")];
    let call = read_with("PUT", "/bucket?acl", &headers).unwrap();
    let Call::Bucket { call: BucketOperation::Setting { setting, action }, .. } = call else { panic!() };
    assert_eq!(setting.when_unset(action, &owner), Ok(None));
}

proptest! {
    #[test]
    fn no_request_makes_it_panic(target: Vec<u8>, near in "/bucket/?(k|%2F|%|/)*\\?([a-zA-Z-]{0,9}=?[0-9]?&?)*", source: Vec<u8>) {
        for method in ["GET", "PUT", "POST", "DELETE", "HEAD"] {
            for target in [&target[..], near.as_bytes()] {
                let headers = vec![("host", &source[..]), ("x-amz-copy-source", &source[..])];
                let _ = Call::read(&RequestHead { method, target, headers: &headers }, &["s3.localhost", "b"]);
            }
        }
    }
}
