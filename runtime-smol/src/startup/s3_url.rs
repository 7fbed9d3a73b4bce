//! Names of the form `s3://BUCKET/KEY`, as people type them.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use lode_core::object::Bucket;
use percent_encoding::percent_decode;

use super::failure::Failure;
use super::name::for_people;

const SCHEME: &str = "s3://";

/// A bucket, and a key or the beginning of keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct S3Url {
    /// `None` for `s3://` alone.
    pub(crate) bucket: Option<Bucket>,
    /// Plain text. It may be empty.
    pub(crate) key: String,
}

impl S3Url {
    /// Parses what was typed; `None` if it does not begin with `s3://`. With `is_escaped`, the key is percent-encoded.
    ///
    /// # Errors
    /// If no bucket can have this name, or the key is not UTF-8.
    pub(crate) fn parse(typed: &OsStr, is_escaped: bool) -> Result<Option<Self>, Failure> {
        let Some(rest) = without_scheme(typed.as_bytes()) else { return Ok(None) };
        let refused = |reason: &str| Failure::Usage(format!("{}: {reason}", for_people(&typed.to_string_lossy())));
        let mut halves = rest.splitn(2, |&byte| byte == b'/');
        let (bucket, key) = (halves.next().unwrap_or_default(), halves.next().unwrap_or_default());
        let bucket = match bucket {
            _ if rest.is_empty() => None,
            [] => return Err(refused("the bucket is missing: write s3://BUCKET/KEY")),
            name => Some(bucket_named(&String::from_utf8_lossy(name)).map_err(|reason| refused(&reason))?),
        };
        let key = if is_escaped { percent_decode(key).collect() } else { key.to_vec() };
        let key = String::from_utf8(key).map_err(|_| refused("an object key must be UTF-8"))?;
        Ok(Some(Self { bucket, key }))
    }
}

/// Returns the prefix of the object keys in a folder. It is empty or ends with a slash, so that the folder `a` never includes `ab`.
pub(crate) fn folder_prefix(folder: &str) -> String {
    if folder.is_empty() || folder.ends_with('/') { folder.to_owned() } else { format!("{folder}/") }
}

/// Whether the text begins with `s3://`.
pub(crate) fn is_s3_url(typed: &OsStr) -> bool {
    without_scheme(typed.as_bytes()).is_some()
}

/// Parses `NAME` or `s3://NAME`.
///
/// # Errors
/// Why no bucket has this name.
pub(crate) fn bucket_named(typed: &str) -> Result<Bucket, String> {
    let name = bare_name(typed);
    if name.contains('/') {
        return Err("a bucket name cannot contain a slash: leave out what follows it".to_owned());
    }
    name.parse::<Bucket>().map_err(|error| error.to_string())
}

/// Returns `NAME` for `s3://NAME/` and the like. The name is not checked, because it may be that of another store's bucket.
pub(crate) fn bare_name(typed: &str) -> &str {
    let name = if is_s3_url(typed.as_ref()) { typed.get(SCHEME.len()..).unwrap_or_default() } else { typed };
    name.strip_suffix('/').unwrap_or(name)
}

fn without_scheme(typed: &[u8]) -> Option<&[u8]> {
    let (scheme, rest) = typed.split_at_checked(SCHEME.len())?;
    scheme.eq_ignore_ascii_case(SCHEME.as_bytes()).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(typed: &str, is_escaped: bool) -> String {
        match S3Url::parse(typed.as_ref(), is_escaped) {
            Ok(Some(S3Url { bucket, key })) => format!("{}|{key}", bucket.as_ref().map_or("-", Bucket::as_str)),
            Ok(None) => "plain".to_owned(),
            Err(failure) => failure.to_string(),
        }
    }

    #[test]
    fn the_key_is_all_that_follows_the_bucket() {
        for (typed, expected) in [
            ("s3://", "-|"),
            ("s3://photos", "photos|"),
            ("S3://photos/", "photos|"),
            ("s3://photos//a/../%20?b", "photos|/a/../%20?b"),
            ("s3://objects/s3://photos/a", "objects|s3://photos/a"),
            ("s3:/photos/a", "plain"),
            ("photos/s3://a", "plain"),
        ] {
            assert_eq!(parsed(typed, false), expected);
        }
        assert_eq!(parsed("s3://photos/a%20b%2Fc/d", true), "photos|a b/c/d");
    }

    #[test]
    fn slips_are_explained() {
        assert!(parsed("s3:///a", false).contains("the bucket is missing"));
        assert!(parsed("s3://Photos/a", false).starts_with("s3://Photos/a: character 1 of the bucket's name"));
        assert!(parsed("s3://photos/%E9", true).contains("UTF-8"));
        assert!(bucket_named("s3://photos/a").unwrap_err().contains("cannot contain a slash"));
        for typed in ["photos", "s3://photos", "s3://photos/"] {
            assert_eq!(bucket_named(typed).unwrap().as_str(), "photos");
        }
    }
}
