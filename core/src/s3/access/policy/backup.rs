//! Writes the policy of a backup key, which may read and add objects, but never remove a version.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;

use super::document::{malformed, text_with_statements};
use super::{IdentityPolicy, RESOURCE};
use crate::object::Bucket;
use crate::s3::error::S3Error;

const BUCKET_ACTIONS: &[&str] =
    &["s3:GetBucketLocation", "s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration", "s3:CreateBucket"];

const LIST_ACTIONS: &[&str] = &["s3:ListBucket", "s3:ListBucketMultipartUploads"];

const OBJECT_ACTIONS: &[&str] = &[
    "s3:GetObject*",
    "s3:PutObject",
    "s3:PutObjectRetention",
    "s3:DeleteObject",
    "s3:AbortMultipartUpload",
    "s3:ListMultipartUploadParts",
];

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct NewStatement<'a> {
    sid: &'a str,
    effect: &'a str,
    action: &'a [&'a str],
    resource: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    condition: Option<PrefixCondition<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PrefixCondition<'a> {
    string_like: PrefixPatterns<'a>,
}

#[derive(Serialize)]
struct PrefixPatterns<'a> {
    #[serde(rename = "s3:prefix")]
    patterns: &'a [String],
}

impl<'a> NewStatement<'a> {
    const fn allow(sid: &'a str, action: &'a [&'a str], resource: &'a [String]) -> Self {
        Self { sid, effect: "Allow", action, resource, condition: None }
    }

    const fn deny(sid: &'a str, action: &'a [&'a str], resource: &'a [String]) -> Self {
        Self { sid, effect: "Deny", action, resource, condition: None }
    }
}

impl IdentityPolicy {
    /// The policy of a backup key, in these buckets and below these prefixes. An empty list stands for all.
    pub(crate) fn for_backups(buckets: &[String], prefixes: &[String]) -> Result<String, S3Error> {
        for name in buckets {
            name.parse::<Bucket>().map_err(|error| malformed(error.to_string()))?;
        }
        // People could mean these as wildcards, but a prefix is plain text.
        if prefixes.iter().any(|prefix| buckets.is_empty() || prefix.contains(['*', '?']) || prefix.contains("${")) {
            return Err(malformed("A backup key's prefix needs a bucket, and cannot have * ? or ${."));
        }
        let everything = [format!("{RESOURCE}*")];
        let bucket_resources: Vec<String> = if buckets.is_empty() {
            everything.to_vec()
        } else {
            buckets.iter().map(|name| format!("{RESOURCE}{name}")).collect()
        };
        let key_patterns: Vec<String> = if prefixes.is_empty() {
            ["*".to_string()].into()
        } else {
            prefixes.iter().map(|prefix| format!("{prefix}*")).collect()
        };
        let object_resources: Vec<String> = bucket_resources
            .iter()
            .flat_map(|bucket| key_patterns.iter().map(move |pattern| format!("{bucket}/{pattern}")))
            .collect();
        let mut list = NewStatement::allow("List", LIST_ACTIONS, &bucket_resources);
        if !prefixes.is_empty() {
            list.condition = Some(PrefixCondition { string_like: PrefixPatterns { patterns: &key_patterns } });
        }
        let text = text_with_statements(&[
            NewStatement::allow("FindBuckets", BUCKET_ACTIONS, &bucket_resources),
            list,
            NewStatement::allow("ReadAndAdd", OBJECT_ACTIONS, &object_resources),
            NewStatement::deny("KeepVersions", &["s3:DeleteObjectVersion"], &everything),
        ]);
        Self::read(text.as_bytes())?;
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_policy_for_all_buckets_keeps_its_bytes() {
        let expected = concat!(
            r#"{"Statement":["#,
            r#"{"Action":["s3:GetBucketLocation","s3:GetBucketVersioning","s3:GetBucketObjectLockConfiguration","s3:CreateBucket"],"Effect":"Allow","Resource":["arn:aws:s3:::*"],"Sid":"FindBuckets"},"#,
            r#"{"Action":["s3:ListBucket","s3:ListBucketMultipartUploads"],"Effect":"Allow","Resource":["arn:aws:s3:::*"],"Sid":"List"},"#,
            r#"{"Action":["s3:GetObject*","s3:PutObject","s3:PutObjectRetention","s3:DeleteObject","s3:AbortMultipartUpload","s3:ListMultipartUploadParts"],"Effect":"Allow","Resource":["arn:aws:s3:::*/*"],"Sid":"ReadAndAdd"},"#,
            r#"{"Action":["s3:DeleteObjectVersion"],"Effect":"Deny","Resource":["arn:aws:s3:::*"],"Sid":"KeepVersions"}"#,
            r#"],"Version":"2012-10-17"}"#,
        );
        assert_eq!(IdentityPolicy::for_backups(&[], &[]).unwrap(), expected);
    }

    #[test]
    fn the_policy_with_prefixes_keeps_its_bytes() {
        let expected = concat!(
            r#"{"Statement":["#,
            r#"{"Action":["s3:GetBucketLocation","s3:GetBucketVersioning","s3:GetBucketObjectLockConfiguration","s3:CreateBucket"],"Effect":"Allow","Resource":["arn:aws:s3:::photos","arn:aws:s3:::films"],"Sid":"FindBuckets"},"#,
            r#"{"Action":["s3:ListBucket","s3:ListBucketMultipartUploads"],"Condition":{"StringLike":{"s3:prefix":["a/*","b*"]}},"Effect":"Allow","Resource":["arn:aws:s3:::photos","arn:aws:s3:::films"],"Sid":"List"},"#,
            r#"{"Action":["s3:GetObject*","s3:PutObject","s3:PutObjectRetention","s3:DeleteObject","s3:AbortMultipartUpload","s3:ListMultipartUploadParts"],"Effect":"Allow","Resource":["arn:aws:s3:::photos/a/*","arn:aws:s3:::photos/b*","arn:aws:s3:::films/a/*","arn:aws:s3:::films/b*"],"Sid":"ReadAndAdd"},"#,
            r#"{"Action":["s3:DeleteObjectVersion"],"Effect":"Deny","Resource":["arn:aws:s3:::*"],"Sid":"KeepVersions"}"#,
            r#"],"Version":"2012-10-17"}"#,
        );
        let buckets = ["photos", "films"].map(String::from);
        let prefixes = ["a/", "b"].map(String::from);
        assert_eq!(IdentityPolicy::for_backups(&buckets, &prefixes).unwrap(), expected);
    }
}
