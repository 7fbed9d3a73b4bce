//! Objects that consist of extents: the driver gets their head and their manifest, and reads the extents itself.

use super::cluster::{Cluster, SIZE, path};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, ObjectInExtents, VersionOperation, VersionResponse};
use crate::catalog::extents::Extents;
use crate::catalog::interface::{BucketRequest, Request};
use crate::catalog::uploads::upload_path;
use crate::cluster::locate::Collect;
use crate::http::conditions::Conditions;
use crate::http::range::ByteRange;
use crate::http::refusal::Refusal;
use crate::http::select::{Content, Selection};
use crate::object::etag::s3::S3ETag;
use crate::object::{Bucket, Metadata, ObjectPath, Version};
use crate::s3::call::UploadId;
use crate::s3::kept;

const TOTAL_BYTES: u64 = 10 * SIZE;
const TAG: S3ETag = S3ETag::Parts { md5: [7; 16], count: 2 };

fn put(cluster: &mut Cluster, path: ObjectPath, metadata: Metadata) {
    let (conditions, content_type) = (Conditions::default(), None);
    let new = NewVersion { path, declared_bytes: Some(SIZE), conditions, content_type, metadata };
    cluster.request(VersionOperation::Put(new));
}

/// The object `a` was uploaded in parts. All blobs of the cluster have the same length, and so has its manifest.
fn stored() -> Cluster {
    let mut cluster = Cluster::of(3);
    cluster
        .request(VersionOperation::ask_catalog(Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() })));
    let upload = UploadId::read(&"07".repeat(24)).unwrap();
    put(&mut cluster, upload_path(&upload).unwrap(), Metadata::default());
    let extents = Extents::new(TOTAL_BYTES, SIZE, alloc::vec![upload.clone()]).unwrap();
    let metadata = kept::of_upload(Metadata::default(), upload.as_str(), &TAG, None, Some(&extents)).unwrap();
    put(&mut cluster, path("a"), metadata);
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { .. }));
    cluster
}

fn get(cluster: &mut Cluster, selection: Selection) -> VersionResponse {
    cluster.request(VersionOperation::Get { path: path("a"), version: None, selection });
    cluster.last_version_response().clone()
}

#[test]
fn the_driver_sends_the_extents() {
    let mut cluster = stored();
    let part = Content::Part { first: TOTAL_BYTES - 5, last: TOTAL_BYTES - 1, size_bytes: TOTAL_BYTES };
    for (range, content) in
        [(None, Content::Whole { size_bytes: Some(TOTAL_BYTES) }), (Some(ByteRange::last_bytes(5)), part)]
    {
        let selection = Selection { range, ..Selection::default() };
        let VersionResponse::Pieces(found) = get(&mut cluster, selection.clone()) else { panic!("it has pieces") };
        let ObjectInExtents { path: of, version, selection: same, head } = *found;
        assert_eq!((of, version, same, head.object.content.clone()), (path("a"), None, selection, content));
        assert_eq!((head.tag(), head.s3_tag()), (Some(TAG), Some(TAG)));
    }
    assert!(cluster.received.is_empty());
    assert_eq!(cluster.bench.server.requests_under_way(), 0);
}

#[test]
fn there_is_no_need_for_extents_without_a_body() {
    let mut cluster = stored();
    let head = Selection { head_only: true, ..Selection::default() };
    let behind = Selection { range: Some(ByteRange::starting_at(TOTAL_BYTES)), ..Selection::default() };
    let conditions = Conditions::from_headers([("if-none-match", alloc::format!("{TAG}").as_str())]).unwrap();
    let known = Selection { conditions, ..Selection::default() };
    for (selection, content) in [
        (head, Content::Whole { size_bytes: Some(TOTAL_BYTES) }),
        (behind, Content::Unsatisfiable { size_bytes: TOTAL_BYTES }),
        (known, Content::NotModified),
    ] {
        let VersionResponse::Head(head) = get(&mut cluster, selection) else { panic!("there is no body") };
        assert_eq!(head.object.content, content);
    }
}

/// The manifest is fetched with the checksum that the data servers have for it, and not with that of the catalog.
#[test]
fn the_manifest_is_a_blob_like_others() {
    let mut cluster = stored();
    cluster.request(VersionOperation::GetManifest { path: path("a"), version: Version::FIRST });
    assert_eq!(cluster.received.pop().map(|(_, first, length)| (first, length)), Some((0, SIZE)));
    let second = Version::new(2).unwrap();
    cluster.request(VersionOperation::GetManifest { path: path("a"), version: second });
    assert_eq!(cluster.last_refusal(), &Refusal::NoSuchVersion);
    cluster.request(VersionOperation::Locate { path: path("a"), collect: Collect::First });
    assert!(matches!(cluster.last_response(), ApiResponse::Located(_)));
}
