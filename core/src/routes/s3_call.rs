//! What a request to the plain interface would be on the S3 interface, so that policies can deny it there as well.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::versions::VersionResource;
use crate::catalog::listing::MAX_PAGE;
use crate::http::path_and_query;
use crate::object::{Bucket, Version};
use crate::s3::call::{
    BucketOperation, Call, ListObjects, ListStart, ListVersions, ObjectOperation, Overrides, VersionId,
};
use crate::s3::request::RequestHead;

pub use crate::compat::old_paths::routes_s3_call::*;

/// The call of S3 that does the same. `None` if the request is not about objects: no policy decides about these.
pub(crate) fn equivalent_call(method: &str, target: &[u8]) -> Option<Call> {
    let get = |head_only| ObjectOperation::Get { head_only, part: None, overrides: Overrides::default() };
    let in_bucket = |call| Some(Call::Bucket { bucket: Bucket::objects(), call });
    match VersionResource::parse(target).ok()?? {
        VersionResource::Object { path, version } => {
            let call = match method {
                "GET" => get(false),
                "HEAD" => get(true),
                "DELETE" => ObjectOperation::Delete,
                _ => ObjectOperation::Put,
            };
            let version = version.map(|version: Version| VersionId::from_version(version, false));
            Some(Call::Object { path, version, call })
        }
        VersionResource::Locate { path, .. } => Some(Call::Object { path, version: None, call: get(true) }),
        VersionResource::Versions { path } => in_bucket(BucketOperation::ListVersions(ListVersions {
            prefix: path.key.to_string(),
            delimiter: None,
            key_marker: None,
            version_marker: None,
            max_keys: MAX_PAGE,
            url_encoded: false,
        })),
        VersionResource::List(list) => in_bucket(BucketOperation::List(ListObjects {
            prefix: list.prefix,
            delimiter: list.delimiter,
            start: ListStart::V2 { start_after: list.after, continuation: None },
            fetch_owner: false,
            max_keys: list.limit,
            url_encoded: false,
        })),
        VersionResource::Buckets
        | VersionResource::BucketSizes
        | VersionResource::Bucket { .. }
        | VersionResource::BucketAccess { .. }
        | VersionResource::BucketQuota { .. } => None,
    }
}

/// Calls `read` with the head that this [call](s3_call) would have, as far as conditions of policies ask about it. The plain
/// interface ignores the headers of S3, so they are left out.
pub fn with_s3_head<T>(head: &RequestHead<'_>, read: impl FnOnce(&RequestHead<'_>) -> T) -> T {
    let is_of_s3 = |name: &str| name.get(..6).is_some_and(|start| start.eq_ignore_ascii_case("x-amz-"));
    let headers: Vec<_> = head.headers.iter().copied().filter(|(name, _)| !is_of_s3(name)).collect();
    let target = alloc::format!("/?{}", parameters(head.target));
    read(&RequestHead { method: head.method, target: target.as_bytes(), headers: &headers })
}

/// The parameters of a listing that the client has sent, as S3 names them. Policies take their values from the call.
fn parameters(target: &[u8]) -> String {
    let (path, query) = path_and_query(target);
    if path.starts_with(b"/versions/") {
        return "prefix".to_string();
    }
    let sent = query.split(|&byte| byte == b'&').filter_map(|parameter| {
        match parameter.split(|&byte| byte == b'=').next().unwrap_or_default() {
            b"prefix" => Some("prefix"),
            b"delimiter" => Some("delimiter"),
            b"limit" => Some("max-keys"),
            _ => None,
        }
    });
    sent.collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::time::WallTime;
    use crate::s3::access::{BucketGuard, Need, RequestContext};

    #[test]
    fn conditions_cannot_be_avoided() {
        for (action, resource, condition, line, expected) in [
            ("ListBucket*", "", r#""StringLike": {"s3:prefix": "secret/*"}"#, "GET /objects/?prefix=secret/", true),
            (
                "ListBucket*",
                "",
                r#""StringLike": {"s3:prefix": "secret/*"}"#,
                "GET /objects/?prefix=secret/&prefix=%FF",
                true,
            ),
            ("ListBucket*", "", r#""StringLike": {"s3:prefix": "secret/*"}"#, "GET /versions/secret/a", true),
            ("ListBucket*", "", r#""StringLike": {"s3:prefix": "secret/*"}"#, "GET /objects/?prefix=a", false),
            ("ListBucket*", "", r#""Null": {"s3:prefix": true}"#, "GET /objects/", true),
            ("ListBucket*", "", r#""Null": {"s3:prefix": true}"#, "GET /objects/?prefix=a", false),
            ("ListBucket", "", r#""NumericGreaterThan": {"s3:max-keys": 10}"#, "GET /objects/?limit=11", true),
            ("ListBucket", "", r#""NumericGreaterThan": {"s3:max-keys": 10}"#, "GET /objects/?limit=10", false),
            ("PutObject", "/*", r#""Null": {"s3:x-amz-server-side-encryption": true}"#, "PUT /objects/a", true),
            ("PutObject", "/*", r#""StringNotEquals": {"aws:UserAgent": "a"}"#, "PUT /objects/a", false),
        ] {
            let policy = alloc::format!(
                r#"{{"Statement": {{"Effect": "Deny", "Principal": "*", "Action": "s3:{action}",
                    "Resource": "arn:aws:s3:::objects{resource}", "Condition": {{{condition}}}}}}}"#
            );
            let guard = BucketGuard::new(&Bucket::objects(), Some(&policy), None);
            let (method, target) = line.split_once(' ').unwrap();
            let headers: [(&str, &[u8]); 2] = [("X-Amz-Server-Side-Encryption", b"AES256"), ("user-agent", b"a")];
            let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
            let call = equivalent_call(method, target.as_bytes()).unwrap();
            let is_denied = with_s3_head(&head, |head| {
                let context = RequestContext {
                    head,
                    signer: None,
                    address: [192, 0, 2, 1].into(),
                    tls: None,
                    now: WallTime::EPOCH,
                    existing_tags: None,
                    existing_acl: None,
                    new_tags: None,
                    new_lock: None,
                };
                guard.denies(&Need::for_call(&call).unwrap(), &context)
            });
            assert_eq!(is_denied, expected, "{condition}: {line}");
        }
    }

    #[test]
    fn requests_about_objects_have_a_call() {
        for (line, operation) in [
            ("GET /objects/a/1", Some("GetObject")),
            ("HEAD /objects/a", Some("HeadObject")),
            ("PUT /objects/a", Some("PutObject")),
            ("DELETE /objects/a?version=3", Some("DeleteObject")),
            ("GET /locate/a", Some("HeadObject")),
            ("GET /versions/a", Some("ListObjectVersions")),
            ("GET /objects/?prefix=a", Some("ListObjectsV2")),
            ("PUT /buckets/objects?public=none", None),
            ("GET /cluster", None),
        ] {
            let (method, target) = line.split_once(' ').unwrap();
            let call = equivalent_call(method, target.as_bytes());
            assert_eq!(call.as_ref().map(Call::operation).as_deref(), operation, "{line}");
        }
    }
}
