//! What requests to the plain interface are about, for logs.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::keys::KeyResource;
use super::maintenance::{MaintenanceResource, replaced_in};
use super::registry::{Offer, Routed};
use super::versions::VersionResource;
use crate::http::path_and_query;
use crate::object::Bucket;

/// What a request is about. Its method says what it does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The name of its [route](super::registry), such as `objects`; `unknown` for a path that does not exist.
    pub name: &'static str,
    pub bucket: Option<Bucket>,
    /// The name of the object, the prefix of a listing, the id of an access key, or the address of a data server.
    pub key: Option<String>,
}

impl Operation {
    /// Parses a target, as far as it is valid.
    #[must_use]
    pub fn from_target(target: &[u8]) -> Self {
        Self::routed(Routed::find("GET", target, Offer::PLAIN), target)
    }

    /// Parses a target whose route is known.
    #[must_use]
    pub fn routed(routed: Routed, target: &[u8]) -> Self {
        let (bucket, key) = if let Some(resource) = MaintenanceResource::parse(target) {
            (None, Some(resource.server.to_string()))
        } else if let Some(server) = replaced_in(target) {
            (None, Some(server.to_string()))
        } else if let Ok(Some(KeyResource::One { id, .. })) = KeyResource::parse(target) {
            (None, Some(id.to_string()))
        } else {
            VersionResource::parse(target).ok().flatten().map(subject).unwrap_or_default()
        };
        Self { name: routed.name(), bucket, key }
    }
}

/// The query parameters of both interfaces that say which version is meant, or what is changed. Others may contain secrets.
const LOGGED: [&str; 19] = [
    "accessKey",
    "status",
    "name",
    "group",
    "policyName",
    "userOrGroup",
    "who",
    "version",
    "versionId",
    "key",
    "enabled",
    "rights",
    "bucket",
    "prefix",
    "public",
    "quota",
    "old_versions",
    "to",
    "confirm",
];

/// The parameters of this target that belong in a log, as they were sent. `None` if it has none.
#[must_use]
pub fn logged_parameters(target: &[u8]) -> Option<String> {
    let query = String::from_utf8_lossy(path_and_query(target).1);
    let is_logged = |parameter: &&str| parameter.split_once('=').is_some_and(|(name, _)| LOGGED.contains(&name));
    let logged: Vec<&str> = query.split('&').filter(is_logged).collect();
    (!logged.is_empty()).then(|| logged.join("&"))
}

fn subject(resource: VersionResource) -> (Option<Bucket>, Option<String>) {
    match resource {
        VersionResource::Object { path, .. }
        | VersionResource::Locate { path, .. }
        | VersionResource::Versions { path } => (Some(path.bucket), Some(path.key.to_string())),
        VersionResource::List(list) => (Some(list.bucket), Some(list.prefix)),
        VersionResource::Buckets | VersionResource::BucketSizes => (None, None),
        VersionResource::Bucket { bucket, .. }
        | VersionResource::BucketAccess { bucket, .. }
        | VersionResource::BucketQuota { bucket, .. } => (Some(bucket), None),
    }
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
            let operation = Operation::from_target(target.as_bytes());
            let bucket_name = operation.bucket.as_ref().map(Bucket::as_str);
            assert_eq!((operation.name, bucket_name, operation.key.as_deref()), (name, bucket, key), "{target}");
        }
    }
}
