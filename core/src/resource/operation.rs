//! What requests to the plain interface are about, for logs.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::keys::KeyResource;
use super::maintenance::MaintenanceResource;
use super::versions::VersionResource;
use super::{Resource, path_and_query};
use crate::catalog::Bucket;

/// What a request is about. Its method says what it does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The first part of the path, such as `objects`; `list` for a listing, and `unknown` for a path that does not exist.
    /// Work on a data server is `drain`, `scrub` or `forget`.
    pub name: &'static str,
    pub bucket: Option<Bucket>,
    /// The name of the object, the prefix of a listing, the id of an access key, or the address of a data server.
    pub key: Option<String>,
}

impl Operation {
    /// Parses a target, as far as it is valid.
    #[must_use]
    pub fn of(target: &[u8]) -> Self {
        if let Some(MaintenanceResource { server, work }) = MaintenanceResource::parse(target) {
            return Self { name: work.path().trim_start_matches('/'), bucket: None, key: Some(server.to_string()) };
        }
        let (name, bucket, key) = match VersionResource::parse(target) {
            Ok(Some(resource)) => of_versions(resource),
            Ok(None) | Err(_) => match KeyResource::parse(target) {
                Ok(Some(KeyResource::One { id, .. })) => ("keys", None, Some(id.to_string())),
                Ok(Some(KeyResource::All) | None) | Err(_) => (of_path(target), None, None),
            },
        };
        Self { name, bucket, key }
    }
}

/// The query parameters of both interfaces that say which version is meant, or what is changed. Others may contain secrets.
const LOGGED: [&str; 10] =
    ["version", "versionId", "key", "enabled", "rights", "bucket", "prefix", "public", "quota", "old_versions"];

/// The parameters of this target that belong in a log, as they were sent. `None` if it has none.
#[must_use]
pub fn logged_parameters(target: &[u8]) -> Option<String> {
    let query = String::from_utf8_lossy(path_and_query(target).1);
    let is_logged = |parameter: &&str| parameter.split_once('=').is_some_and(|(name, _)| LOGGED.contains(&name));
    let logged: Vec<&str> = query.split('&').filter(is_logged).collect();
    (!logged.is_empty()).then(|| logged.join("&"))
}

fn of_versions(resource: VersionResource) -> (&'static str, Option<Bucket>, Option<String>) {
    let of_object = |name, path: crate::catalog::ObjectPath| (name, Some(path.bucket), Some(path.key.to_string()));
    match resource {
        VersionResource::Object { path, .. } => of_object("objects", path),
        VersionResource::Locate { path, .. } => of_object("locate", path),
        VersionResource::Versions { path } => of_object("versions", path),
        VersionResource::List(list) => ("list", Some(list.bucket), Some(list.prefix)),
        VersionResource::Buckets | VersionResource::BucketSizes => ("buckets", None, None),
        VersionResource::Bucket { bucket, .. }
        | VersionResource::BucketAccess { bucket, .. }
        | VersionResource::BucketQuota { bucket, .. } => ("buckets", Some(bucket), None),
    }
}

fn of_path(target: &[u8]) -> &'static str {
    match Resource::parse(target) {
        Ok(Resource::Cluster) => return "cluster",
        Ok(Resource::Healthz) => return "healthz",
        Ok(Resource::Readyz) => return "readyz",
        Ok(Resource::Metrics) => return "metrics",
        Ok(Resource::Object(_) | Resource::Locate { .. } | Resource::Unknown) | Err(_) => {}
    }
    let first = path_and_query(target).0.split(|&byte| byte == b'/').nth(1);
    let known = ["objects", "locate", "versions", "buckets", "keys", "access"];
    known.into_iter().find(|name| first == Some(name.as_bytes())).unwrap_or("unknown")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signatures_are_not_logged() {
        assert_eq!(logged_parameters(b"/access?key=none").as_deref(), Some("key=none"));
        assert_eq!(logged_parameters(b"/b/k?X-Amz-Signature=1f&versionId=7&secret=a").as_deref(), Some("versionId=7"));
        assert_eq!(logged_parameters(b"/b/k?Signature=1f&acl"), None);
    }

    #[test]
    fn a_request_is_about_something() {
        for (target, name, bucket, key) in [
            ("/objects/a%2Fb?version=3", "objects", Some("objects"), Some("a/b")),
            ("/objects/?prefix=a/", "list", Some("objects"), Some("a/")),
            ("/objects/a?acl", "objects", None, None),
            ("/versions/a", "versions", Some("objects"), Some("a")),
            ("/buckets/photos?quota=none", "buckets", Some("photos"), None),
            ("/buckets/Photos", "buckets", None, None),
            ("/keys", "keys", None, None),
            ("/keys/LODE1?enabled=false", "keys", None, Some("LODE1")),
            ("/access?key=none", "access", None, None),
            ("/metrics", "metrics", None, None),
            ("/else/where", "unknown", None, None),
            ("", "unknown", None, None),
        ] {
            let operation = Operation::of(target.as_bytes());
            let bucket_name = operation.bucket.as_ref().map(Bucket::as_str);
            assert_eq!((operation.name, bucket_name, operation.key.as_deref()), (name, bucket, key), "{target}");
        }
    }
}
