//! Request targets of the mode with a catalog: keys, versions, listings and buckets; and those of the console.

use lode_core::auth::access_key::{Access, AccessKey, SecretKey};
use lode_core::base::time::WallTime;
use lode_core::catalog::listing::{ListQuery, Listing};
use lode_core::object::{Bucket, Key, MAX_KEY_BYTES, ObjectPath};
use lode_core::routes::access::Need;
use lode_core::routes::console::{LinkRequest, S3Url, Session};
use lode_core::routes::maintenance::MaintenanceResource;
use lode_core::routes::operation::Operation;
use lode_core::routes::versions::VersionResource;

/// Every target that is accepted means the same when it is written in its plain form.
pub fn version_resource(data: &[u8]) {
    if let Some(resource) = MaintenanceResource::parse(&[b"/cluster/", data, b"/drain"].concat()) {
        assert_eq!(MaintenanceResource::parse(resource.target().as_bytes()), Some(resource));
    }
    check_console(data);
    for prefix in
        [&b""[..], b"/objects/", b"/versions/", b"/objects/?", b"/buckets/", b"/locate/", b"http://host/objects/"]
    {
        let target = [prefix, data].concat();
        check_rights(&target);
        if let Ok(Some(resource)) = VersionResource::parse(&target) {
            check(&resource);
            let again = written(&resource);
            assert_eq!(VersionResource::parse(again.as_bytes()), Ok(Some(resource)), "{again}");
        }
    }
}

/// What a browser sends means the same when it is written again, and a link can always be signed.
fn check_console(data: &[u8]) {
    let secret = SecretKey::new("the-secret".to_owned());
    let Ok(Ok(key)) = "fuzzer".parse().map(|id| AccessKey::new(id, secret, String::new(), Access::FULL)) else {
        return;
    };
    if let Ok(session) = Session::in_target(&[b"/?x-lode-session=", data].concat()) {
        assert_eq!(session.to_string().parse(), Ok(session));
    }
    assert!(!Session::begin(&key, WallTime::EPOCH, [0; 16]).is_proven(&key, data));
    let Ok(url) =
        ["http://", &String::from_utf8_lossy(data)].concat().parse::<S3Url>().or_else(|_| "http://s3.test".parse())
    else {
        return;
    };
    if let Ok(link) = LinkRequest::parse(&[b"/console/link?bucket=photos&seconds=60&key=", data].concat()) {
        assert!(link.sign(&key, &url, "us-east-1", WallTime::EPOCH).starts_with(&format!("{url}/photos/")));
    }
}

/// A key that may do everything is always enough, and one for another bucket never is for what has a name.
fn check_rights(target: &[u8]) {
    let need = Need::for_request("GET", target);
    assert!(need.is_met_by(&Access::FULL));
    if let Need::Objects { bucket, .. } = &need {
        let others = Access { buckets: [Bucket::uploads()].into(), ..Access::FULL };
        assert!(!need.is_met_by(&others), "{bucket}");
        assert_eq!(Operation::from_target(target).bucket.as_ref(), Some(bucket));
    }
}

fn check(resource: &VersionResource) {
    match resource {
        VersionResource::Object { path, .. }
        | VersionResource::Locate { path, .. }
        | VersionResource::Versions { path } => check_key(&path.key),
        VersionResource::List(query) => check_query(query),
        VersionResource::Bucket { bucket, .. }
        | VersionResource::BucketAccess { bucket, .. }
        | VersionResource::BucketQuota { bucket, .. } => {
            assert!((3..=63).contains(&bucket.as_str().len()), "{bucket}")
        }
        VersionResource::Buckets | VersionResource::BucketSizes => {}
    }
}

fn check_key(key: &Key) {
    let text = key.as_str();
    assert!(!text.is_empty() && text.len() <= MAX_KEY_BYTES && !text.contains('\0'), "{text:?}");
}

/// Every accepted listing query can start a page, and an empty range ends the page.
fn check_query(query: &ListQuery) {
    assert!(query.limit > 0 && query.delimiter.as_deref() != Some(""));
    let mut listing = Listing::new(query);
    if let Some(scan) = listing.scan() {
        assert!(scan.most > 0);
        listing.read(&scan, Vec::new());
    }
    assert_eq!((listing.scan(), listing.page().next), (None, None));
}

fn written(resource: &VersionResource) -> String {
    let key = |path: &ObjectPath| escaped(path.key.as_str());
    match resource {
        VersionResource::Object { path, version: None } => format!("/objects/{}", key(path)),
        VersionResource::Object { path, version: Some(version) } => format!("/objects/{}?version={version}", key(path)),
        VersionResource::Locate { path, all } => format!("/locate/{}{}", key(path), if *all { "?all" } else { "" }),
        VersionResource::Versions { path } => format!("/versions/{}", key(path)),
        VersionResource::List(ListQuery { prefix, delimiter, after, limit, .. }) => {
            let (delimiter, after) = (delimiter.as_deref().unwrap_or(""), after.as_deref().unwrap_or(""));
            let [prefix, delimiter, after] = [prefix, delimiter, after].map(escaped);
            format!("/objects/?limit={limit}&after={after}&delimiter={delimiter}&prefix={prefix}")
        }
        VersionResource::Buckets => "/buckets".to_owned(),
        VersionResource::BucketSizes => "/buckets?sizes".to_owned(),
        VersionResource::BucketAccess { bucket, is_public } => {
            format!("/buckets/{bucket}?public={}", if *is_public { "read" } else { "none" })
        }
        VersionResource::BucketQuota { bucket, quota_bytes } => {
            format!(
                "/buckets/{bucket}?quota={}",
                quota_bytes.map_or_else(|| "none".to_owned(), |bytes| bytes.to_string())
            )
        }
        VersionResource::Bucket { bucket, retention: None } => format!("/buckets/{bucket}"),
        VersionResource::Bucket { bucket, retention: Some(retention) } => {
            format!("/buckets/{bucket}?old_versions={retention}")
        }
    }
}

fn escaped(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}
