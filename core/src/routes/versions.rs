//! Parsing of request targets when there is a catalog. Keys are then plain text and have versions.
//!
//! `/objects/photos/1.jpg` and `/objects/photos%2F1.jpg` are the same key, `photos/1.jpg`, in the bucket `objects`. A
//! slash is a character like any other. Likewise, `a%20b` and `a%20%62` are the same key. Without a catalog they are
//! not.
//!
//! *Parameters of an object*: `version` selects a version. `ID` is ignored: Terraform appends the id of its lock when
//! it stores its state. Any other parameter is refused. A misspelt one must not appear to have worked, and one that
//! asks S3 for something other than the object (`?acl`, `?tagging`, `?uploads`) must not return the object.

mod page;

use alloc::string::{String, ToString as _};

pub use self::page::VersionsPage;
use super::asks_for_all;
use crate::base::decimal;
use crate::base::name::escape::{EscapeError, unescape};
use crate::catalog::listing::{ListQuery, MAX_PAGE};
use crate::http::path_and_query;
use crate::object::{
    Bucket, BucketError, Key, KeyError, ObjectPath, ParseVersionError, Retention, RetentionError, Version,
};

/// The resources that exist only with a catalog, in addition to [`Resource`](super::Resource).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionResource {
    /// `/objects/KEY`, `/objects/KEY?version=N`: an object, or one version of it.
    Object {
        path: ObjectPath,
        /// The requested version, or `None` for the current one.
        version: Option<Version>,
    },
    /// `/locate/KEY`: which servers hold the current version of an object.
    Locate {
        path: ObjectPath,
        /// Whether to report every holder (`?all=1`) or only one.
        all: bool,
    },
    /// `/versions/KEY`: the versions of an object. [`VersionsPage`] parses the page parameters of the same target.
    Versions {
        /// The object.
        path: ObjectPath,
    },
    /// `/objects/?prefix=…&delimiter=…&after=…&limit=…`: a listing.
    List(ListQuery),
    /// `/buckets`: all buckets and how many old versions each one keeps.
    Buckets,
    /// `/buckets?sizes`: how much each bucket holds and may hold.
    BucketSizes,
    /// `/buckets/NAME?old_versions=N`: the settings of a bucket.
    Bucket {
        bucket: Bucket,
        /// The new setting, if the request contains one.
        retention: Option<Retention>,
    },
    /// `/buckets/NAME?public=read` or `?public=none`: whether everybody may read the objects of a bucket through S3.
    BucketAccess { bucket: Bucket, is_public: bool },
    /// `/buckets/NAME?quota=BYTES` or `?quota=none`: how much a bucket may hold.
    BucketQuota { bucket: Bucket, quota_bytes: Option<u64> },
}

/// Why a target is invalid. HTTP: 414 for a key that is too long, otherwise 400.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VersionResourceError {
    /// The key is invalid.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The version is invalid.
    #[error(transparent)]
    Version(#[from] ParseVersionError),
    /// A `%` is not followed by two hexadecimal digits.
    #[error("an escape is invalid: write %XX with two hexadecimal digits, and % itself as %25")]
    Escape,
    /// The value of a parameter is not UTF-8.
    #[error("the parameter {parameter} is not valid UTF-8")]
    NotText {
        /// The name of the parameter.
        parameter: &'static str,
    },
    /// The bucket name is invalid.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The number of old versions is invalid.
    #[error(transparent)]
    Retention(#[from] RetentionError),
    /// The query of a bucket request is not exactly one `old_versions` parameter.
    #[error(
        "write PUT /buckets/NAME?old_versions=N, where N is a number or unlimited; PUT /buckets/NAME?public=read, or \
         none; or PUT /buckets/NAME?quota=BYTES, or none; without other parameters"
    )]
    OldVersions,
    /// The query contains an unknown parameter.
    #[error("the request has an unknown parameter; {known}")]
    Parameter {
        /// A sentence that lists the known parameters.
        known: &'static str,
    },
    /// The limit of a listing is not a number, or is zero.
    #[error("the parameter limit must be a number of at least 1; at most {MAX_PAGE} objects are listed at a time")]
    Limit,
}

impl VersionResource {
    /// Parses a target; `None` if it is neither about objects nor about versions.
    ///
    /// # Errors
    /// If the target is one of these resources but is invalid.
    pub fn parse(target: &[u8]) -> Result<Option<Self>, VersionResourceError> {
        let (path, query) = path_and_query(target);
        if path == b"/objects/" || path == b"/objects" {
            only(
                query,
                &["prefix", "delimiter", "after", "limit"],
                "a listing accepts prefix, delimiter, after and limit",
            )?;
            return list(query).map(|query| Some(Self::List(query)));
        }
        if let Some(key) = path.strip_prefix(b"/objects/") {
            only(query, &["version", "ID"], "an object accepts version")?;
            let version = parameter(query, "version")?.map(|version| version.parse()).transpose()?;
            return Ok(Some(Self::Object { path: object(key)?, version }));
        }
        if let Some(key) = path.strip_prefix(b"/versions/") {
            return Ok(Some(Self::Versions { path: object(key)? }));
        }
        if let Some(key) = path.strip_prefix(b"/locate/") {
            return Ok(Some(Self::Locate { path: object(key)?, all: asks_for_all(query) }));
        }
        if path == b"/buckets" || path == b"/buckets/" {
            return Ok(Some(if query == b"sizes" { Self::BucketSizes } else { Self::Buckets }));
        }
        path.strip_prefix(b"/buckets/").map(|name| bucket(name, query)).transpose()
    }
}

/// Bucket names contain nothing to escape. Unknown parameters are an error, so that a misspelt setting does not appear
/// to have worked.
fn bucket(name: &[u8], query: &[u8]) -> Result<VersionResource, VersionResourceError> {
    let name = core::str::from_utf8(name).map_err(|error| BucketError::ForbiddenByte { at: error.valid_up_to() })?;
    let bucket = name.parse()?;
    if query.is_empty() {
        return Ok(VersionResource::Bucket { bucket, retention: None });
    }
    match query {
        b"public=read" => return Ok(VersionResource::BucketAccess { bucket, is_public: true }),
        b"public=none" => return Ok(VersionResource::BucketAccess { bucket, is_public: false }),
        b"quota=none" => return Ok(VersionResource::BucketQuota { bucket, quota_bytes: None }),
        _ => {}
    }
    if let Some(value) = query.strip_prefix(b"quota=") {
        let quota_bytes = core::str::from_utf8(value).ok().and_then(decimal::read);
        let quota_bytes = Some(quota_bytes.ok_or(VersionResourceError::OldVersions)?);
        return Ok(VersionResource::BucketQuota { bucket, quota_bytes });
    }
    let value = query.strip_prefix(b"old_versions=").filter(|value| !value.contains(&b'&'));
    let value = core::str::from_utf8(value.ok_or(VersionResourceError::OldVersions)?).map_err(|_| RetentionError)?;
    Ok(VersionResource::Bucket { bucket, retention: Some(value.parse()?) })
}

fn object(key: &[u8]) -> Result<ObjectPath, VersionResourceError> {
    let plain = unescape(key).map_err(|EscapeError { .. }| VersionResourceError::Escape)?;
    Ok(ObjectPath { bucket: Bucket::objects(), key: Key::from_bytes(&plain)? })
}

fn list(query: &[u8]) -> Result<ListQuery, VersionResourceError> {
    let limit = match parameter(query, "limit")? {
        None => MAX_PAGE,
        Some(limit) => limit.parse().ok().filter(|limit| *limit > 0).ok_or(VersionResourceError::Limit)?,
    };
    Ok(ListQuery {
        bucket: Bucket::objects(),
        prefix: parameter(query, "prefix")?.unwrap_or_default(),
        delimiter: parameter(query, "delimiter")?.filter(|delimiter| !delimiter.is_empty()),
        after: parameter(query, "after")?.filter(|after| !after.is_empty()),
        limit,
    })
}

/// Refuses parameters other than `names`. A misspelt parameter must not appear to have worked, especially in a request
/// to delete a single version.
fn only(query: &[u8], names: &[&str], known: &'static str) -> Result<(), VersionResourceError> {
    let mut given = query.split(|&byte| byte == b'&').filter(|parameter| !parameter.is_empty());
    let is_known = |parameter: &[u8]| {
        let name = parameter.split(|&byte| byte == b'=').next().unwrap_or_default();
        names.iter().any(|known| known.as_bytes() == name)
    };
    if given.all(is_known) { Ok(()) } else { Err(VersionResourceError::Parameter { known }) }
}

/// The value of the first parameter with this name. It is empty if the name stands alone, so `?version` is an invalid
/// version and not the current object. A `+` means a space, as in HTML forms.
pub(super) fn parameter(query: &[u8], name: &'static str) -> Result<Option<String>, VersionResourceError> {
    let parameters = query.split(|&byte| byte == b'&');
    let named = parameters.filter_map(|parameter| match parameter.strip_prefix(name.as_bytes())? {
        [] => Some(&[][..]),
        rest => rest.strip_prefix(b"="),
    });
    let Some(value) = named.into_iter().next() else { return Ok(None) };
    let spaced: alloc::vec::Vec<u8> = value.iter().map(|&byte| if byte == b'+' { b' ' } else { byte }).collect();
    let plain = unescape(&spaced).map_err(|EscapeError { .. }| VersionResourceError::Escape)?;
    let text = core::str::from_utf8(&plain).map_err(|_| VersionResourceError::NotText { parameter: name })?;
    Ok(Some(text.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn path(key: &str) -> ObjectPath {
        ObjectPath { bucket: Bucket::objects(), key: key.parse().unwrap() }
    }

    #[test]
    fn keys_are_plain_texts_with_slashes() {
        for (target, key, version) in [
            ("/objects/photos/1.jpg", "photos/1.jpg", None),
            ("/objects/photos%2F1.jpg?version=7", "photos/1.jpg", Version::new(7)),
            ("http://host/objects/a%20b+c", "a b+c", None),
            ("/objects/%C3%A9?", "é", None),
            // Terraform stores its state like this while it holds a lock.
            ("/objects/state?ID=6d7f3a54-0c1e-4b0c-8f6b-3a7a2f9b1c11", "state", None),
        ] {
            let object = VersionResource::Object { path: path(key), version };
            assert_eq!(VersionResource::parse(target.as_bytes()), Ok(Some(object)), "{target}");
        }
        let versions = VersionResource::Versions { path: path("a") };
        assert_eq!(VersionResource::parse(b"/versions/a"), Ok(Some(versions)));
        for (target, all) in [("/locate/a", false), ("/locate/%61?all=1", true)] {
            let locate = VersionResource::Locate { path: path("a"), all };
            assert_eq!(VersionResource::parse(target.as_bytes()), Ok(Some(locate)), "{target}");
        }
        assert_eq!(VersionResource::parse(b"/cluster"), Ok(None));
    }

    #[test]
    fn a_listing_has_parameters() {
        let list = |target: &str| match VersionResource::parse(target.as_bytes()) {
            Ok(Some(VersionResource::List(query))) => (query.prefix, query.delimiter, query.after, query.limit),
            other => panic!("{target}: {other:?}"),
        };
        assert_eq!(list("/objects/"), (String::new(), None, None, MAX_PAGE));
        let (slash, after) = (Some("/".to_string()), Some("a b".to_string()));
        assert_eq!(list("/objects/?prefix=a%2F&delimiter=/&after=a+b&limit=5"), ("a/".to_string(), slash, after, 5));
    }

    #[test]
    fn buckets_are_told_of_and_set() {
        let objects = |retention| Ok(Some(VersionResource::Bucket { bucket: Bucket::objects(), retention }));
        for (target, resource) in [
            ("/buckets", Ok(Some(VersionResource::Buckets))),
            ("/buckets/", Ok(Some(VersionResource::Buckets))),
            ("/buckets?other", Ok(Some(VersionResource::Buckets))),
            ("/buckets?sizes", Ok(Some(VersionResource::BucketSizes))),
            ("/buckets/objects", objects(None)),
            ("/buckets/objects?old_versions=0", objects(Some(Retention::Old(0)))),
            (
                "/buckets/objects?public=read",
                Ok(Some(VersionResource::BucketAccess { bucket: Bucket::objects(), is_public: true })),
            ),
            (
                "/buckets/objects?quota=1024",
                Ok(Some(VersionResource::BucketQuota { bucket: Bucket::objects(), quota_bytes: Some(1024) })),
            ),
            (
                "/buckets/objects?quota=none",
                Ok(Some(VersionResource::BucketQuota { bucket: Bucket::objects(), quota_bytes: None })),
            ),
            ("http://host/buckets/objects?old_versions=unlimited", objects(Some(Retention::Unlimited))),
            ("/bucket", Ok(None)),
        ] {
            assert_eq!(VersionResource::parse(target.as_bytes()), resource, "{target}");
        }
    }

    #[test]
    fn what_cannot_be_understood_is_refused() {
        for (target, error) in [
            ("/objects/a%2", VersionResourceError::Escape),
            ("/objects/%00", VersionResourceError::Key(KeyError::Nul { at: 0 })),
            ("/objects/a?version=0", VersionResourceError::Version(ParseVersionError)),
            ("/objects/a?version", VersionResourceError::Version(ParseVersionError)),
            ("/objects/a?version&ID=1", VersionResourceError::Version(ParseVersionError)),
            ("/objects/a?acl", VersionResourceError::Parameter { known: "an object accepts version" }),
            ("/objects/a?uploads=", VersionResourceError::Parameter { known: "an object accepts version" }),
            ("/objects/a?id=1", VersionResourceError::Parameter { known: "an object accepts version" }),
            ("/objects/?limit=0", VersionResourceError::Limit),
            ("/objects/?limit=x", VersionResourceError::Limit),
            ("/objects/a?versoin=1", VersionResourceError::Parameter { known: "an object accepts version" }),
            (
                "/objects/?limit=1&prefx=a",
                VersionResourceError::Parameter { known: "a listing accepts prefix, delimiter, after and limit" },
            ),
            ("/objects/?prefix=%FF", VersionResourceError::NotText { parameter: "prefix" }),
            ("/versions/", VersionResourceError::Key(KeyError::Empty)),
            ("/locate/", VersionResourceError::Key(KeyError::Empty)),
            ("/buckets/Objects", VersionResourceError::Bucket(BucketError::ForbiddenByte { at: 0 })),
            ("/buckets/objects/x", VersionResourceError::Bucket(BucketError::ForbiddenByte { at: 7 })),
            ("/buckets/objects?old_versions=", VersionResourceError::Retention(RetentionError)),
            ("/buckets/objects?old_versions=-1", VersionResourceError::Retention(RetentionError)),
            ("/buckets/objects?old_version=1", VersionResourceError::OldVersions),
            ("/buckets/objects?public=write", VersionResourceError::OldVersions),
            ("/buckets/objects?quota=1GiB", VersionResourceError::OldVersions),
            ("/buckets/objects?quota=1&public=none", VersionResourceError::OldVersions),
            ("/buckets/objects?old_versions=1&old_versions=2", VersionResourceError::OldVersions),
        ] {
            assert_eq!(VersionResource::parse(target.as_bytes()), Err(error), "{target}");
        }
    }

    proptest! {
        #[test]
        fn any_key_can_be_written_as_a_target(key in "\\PC{1,20}") {
            let escaped: String = key.bytes().map(|byte| alloc::format!("%{byte:02X}")).collect();
            let target = alloc::format!("/objects/{escaped}");
            let object = VersionResource::Object { path: path(&key), version: None };
            prop_assert_eq!(VersionResource::parse(target.as_bytes()), Ok(Some(object)));
        }

        #[test]
        fn no_target_is_too_strange(target: alloc::vec::Vec<u8>) {
            let _understood_or_not = VersionResource::parse(&target);
        }
    }
}
