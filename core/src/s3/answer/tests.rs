use proptest::prelude::*;

use super::*;
use crate::catalog::version_listing::ListedContent;
use crate::object::Bucket;
use crate::s3::call::{BucketOperation, Call, UploadId};
use crate::s3::error::ErrorCode;
use crate::s3::request::RequestHead;
use crate::s3::upload::DEFAULT_STORAGE_CLASS;

const HEAD: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";
const NULL: &VersionId = &VersionId::NULL;
const MD5: &str = "d41d8cd98f00b204e9800998ecf8427e";

fn call(target: &str) -> BucketOperation {
    match Call::read(&RequestHead { method: "GET", target: target.as_bytes(), headers: &[] }, &[]) {
        Ok(Call::Bucket { call, .. }) => call,
        other => panic!("{other:?}"),
    }
}

fn me() -> Owner {
    Owner { id: "1".into(), display_name: "me".into() }
}

fn at() -> WallTime {
    WallTime::from_millis(1_797_768_000_999)
}

fn object(key: &str) -> ListedObject<'_> {
    let etag = MD5.parse().unwrap();
    let storage_class = DEFAULT_STORAGE_CLASS;
    ListedObject { key, last_modified: at(), etag, size_bytes: 5, checksum: None, storage_class }
}

fn objects(target: &str, entries: &[ListedObject<'_>], prefixes: &[String], next: Option<&str>) -> String {
    let BucketOperation::List(list) = call(target) else { panic!() };
    list.answer(&Bucket::objects(), &me(), &Page { entries, prefixes, next })
}

/// The text inside the first element with this name.
fn inner<'a>(document: &'a str, name: &str) -> Option<&'a str> {
    let (_, from) = document.split_once(&alloc::format!("<{name}>"))?;
    from.split_once(&alloc::format!("</{name}>")).map(|(inner, _)| inner)
}

#[test]
fn a_listing_looks_as_s3_has_it() {
    let listed = objects("/objects?list-type=2", &[object("a<b")], &["c/".into()], None);
    let expected = "<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Name>objects</Name><Prefix></Prefix>\
                    <KeyCount>2</KeyCount><MaxKeys>1000</MaxKeys><IsTruncated>false</IsTruncated><Contents><Key>a&lt;b</Key>\
                    <LastModified>2026-12-20T12:00:00.000Z</LastModified><ETag>&quot;d41d8cd98f00b204e9800998ecf8427e&quot;</ETag>\
                    <Size>5</Size><StorageClass>STANDARD</StorageClass></Contents><CommonPrefixes><Prefix>c/</Prefix>\
                    </CommonPrefixes></ListBucketResult>";
    assert_eq!(listed.strip_prefix(HEAD), Some(expected));
}

#[test]
fn the_next_page_is_told_in_the_form_of_the_request() {
    let page = |target: &str| objects(target, &[object("a b")], &[], Some("a b"));
    let first = page("/objects?marker=a&delimiter=/&encoding-type=url");
    assert_eq!((inner(&first, "Marker"), inner(&first, "NextMarker")), (Some("a"), Some("a%20b")));
    assert_eq!((inner(&first, "Key"), inner(&first, "Delimiter")), (Some("a%20b"), Some("/")));
    assert!(inner(&first, "Owner").is_some());
    assert_eq!(inner(&page("/objects"), "NextMarker"), None);
    let second = page("/objects?list-type=2&start-after=0");
    assert_eq!((inner(&second, "StartAfter"), inner(&second, "Owner")), (Some("0"), None));
    let token = inner(&second, "NextContinuationToken").unwrap();
    let BucketOperation::List(next) = call(&alloc::format!("/objects?list-type=2&continuation-token={token}")) else {
        panic!()
    };
    assert_eq!(next.after(), Some("a b"));
}

#[test]
fn the_prefix_of_a_first_listing_can_be_read_with_and_without_unescaping() {
    let prefix = |target: &str| inner(&objects(target, &[], &[], None), "Prefix").map(String::from);
    for (escaped, told) in
        [("%0A", "\n"), ("a%20%C3%A9", "a é"), ("%25", "%25"), ("a%2B%20", "a%2B%20"), ("%01", "%01")]
    {
        let list = |version| prefix(&alloc::format!("/objects?{version}encoding-type=url&prefix={escaped}"));
        assert_eq!((list(""), list("list-type=2&")), (Some(told.into()), Some(escaped.into())));
    }
}

#[test]
fn versions_and_markers_stand_in_one_order() {
    let BucketOperation::ListVersions(list) = call("/objects?versions") else { panic!() };
    let version = |content| ListedVersion { key: "a", version: NULL, is_latest: true, last_modified: at(), content };
    let content = ListedContent { size_bytes: 5, s3_tag: MD5.parse().unwrap(), storage_class: DEFAULT_STORAGE_CLASS };
    let entries = [version(None), version(Some(content))];
    let next = Some(NextVersions { key: "a", version: Some(NULL) });
    let listed = list.answer(&Bucket::objects(), &me(), &Page { entries: &entries, prefixes: &[], next });
    assert!(listed.find("<DeleteMarker>").unwrap() < listed.find("<Version>").unwrap());
    assert_eq!((inner(&listed, "NextVersionIdMarker"), inner(&listed, "IsTruncated")), (Some("null"), Some("true")));
}

#[test]
fn uploads_are_told() {
    let BucketOperation::ListUploads(list) = call("/objects?uploads&max-uploads=1") else { panic!() };
    let upload = UploadId::read("u").unwrap();
    let entries =
        [ListedUpload { key: "a", upload: &upload, initiated: at(), by: &me(), storage_class: DEFAULT_STORAGE_CLASS }];
    let listed = list.answer(&Bucket::objects(), &Page { entries: &entries, prefixes: &[], next: Some(("a", None)) });
    assert_eq!(
        (inner(&listed, "MaxUploads"), inner(&listed, "Initiated")),
        (Some("1"), Some("2026-12-20T12:00:00.000Z"))
    );
}

#[test]
fn what_was_deleted_is_told_if_it_is_asked_for() {
    let (key, version) = ("a".parse().unwrap(), Some(VersionId::read("3").unwrap()));
    let outcomes = || {
        [
            (&key, Deletion::Deleted { version: None, marker: version.clone() }),
            (&key, Deletion::Failed { version: version.clone(), error: ErrorCode::AccessDenied.into() }),
        ]
    };
    for quiet in [false, true] {
        let told = deleted(&DeleteObjects { quiet, objects: alloc::vec![] }, outcomes());
        assert_eq!(inner(&told, "DeleteMarkerVersionId"), (!quiet).then_some("3"));
        assert_eq!(inner(&told, "Code"), Some("AccessDenied"));
    }
}

#[test]
fn attributes_are_those_that_were_asked_for() {
    let part = ListedPart { number: 4, last_modified: at(), etag: MD5.parse().unwrap(), size_bytes: 5, checksum: None };
    let page = ObjectPartsPage { parts: &[part], marker: 3, max_parts: 1, is_truncated: true };
    let attributes = Attributes {
        etag: MD5.parse().unwrap(),
        size_bytes: 30,
        checksum: None,
        storage_class: DEFAULT_STORAGE_CLASS,
        parts: Some((6, page)),
    };
    let answer = |wanted: &str| {
        let headers = [("x-amz-object-attributes", wanted.as_bytes())];
        attributes.answer(&RequestHead { method: "GET", target: b"/", headers: &headers })
    };
    let told = answer("ETag,ObjectParts, ObjectSize").unwrap();
    assert_eq!(
        (inner(&told, "ETag"), inner(&told, "ObjectSize"), inner(&told, "StorageClass")),
        (Some(MD5), Some("30"), None)
    );
    assert_eq!((inner(&told, "PartsCount"), inner(&told, "NextPartNumberMarker")), (Some("6"), Some("4")));
    assert!(answer("").is_err() && answer("Etag").is_err());
}

#[test]
fn the_first_region_has_no_name() {
    let empty = "<LocationConstraint xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"></LocationConstraint>";
    assert_eq!(location("us-east-1").strip_prefix(HEAD), Some(empty));
    assert!(location("eu-west-3").contains(">eu-west-3<"));
    assert_eq!(inner(&versioning(Some(Versioning::Suspended)), "Status"), Some("Suspended"));
}

proptest! {
    /// With `encoding-type=url`, a strict parser can read any key.
    #[test]
    fn any_key_survives(key in "(.|[\u{0}-\u{20}+%/<&\u{ffff}]){1,9}") {
        let listed = objects("/objects?encoding-type=url", &[object(&key)], core::slice::from_ref(&key), None);
        let parsed = roxmltree::Document::parse(&listed).unwrap();
        for name in ["Key", "Prefix"] {
            let node = parsed.descendants().rfind(|node| node.has_tag_name((NAMESPACE, name))).unwrap();
            let raw = node.text().unwrap();
            let plain = crate::s3::request::decode(raw.as_bytes(), crate::s3::request::Part::Path).unwrap();
            prop_assert_eq!(&*plain, &*key);
        }
    }
}
