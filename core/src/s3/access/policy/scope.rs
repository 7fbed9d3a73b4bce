//! Writes the policies for everyday permissions, such as "read this bucket", and recognizes them again.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::document::{malformed, text_with_statements};
use super::{IdentityPolicy, RESOURCE};
use crate::auth::access_key::Level;
use crate::object::Bucket;
use crate::s3::error::S3Error;

/// What somebody may do, and where.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Scope {
    pub(crate) rights: Purpose,
    /// An empty list stands for all buckets.
    #[serde(default)]
    pub(crate) buckets: Vec<String>,
    /// An empty list stands for all objects.
    #[serde(default)]
    pub(crate) prefixes: Vec<String>,
    /// With a level, the policy allows the same as an [`Access`](crate::auth::access_key::Access) with that level. Without one, as
    /// in grants and backup keys, it reads few of a bucket's settings, and sets no ACLs or legal holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) level: Option<Level>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Purpose {
    ReadOnly,
    WriteOnly,
    ReadWrite,
    /// Read and add objects, but never remove a version.
    Backup,
    /// Read the metrics, and use no bucket.
    Metrics,
}

/// The levels that a scope can have.
const LEVELS: [Option<Level>; 3] = [None, Some(Level::Objects), Some(Level::Buckets)];

// Stored policies are recognized by their content, so the actions and the order of the statements must not change.
const METRICS_POLICY: &str =
    r#"{"Statement":[{"Action":["admin:Prometheus"],"Effect":"Allow"}],"Version":"2012-10-17"}"#;

const FIND: &[&str] = &["s3:GetBucketLocation", "s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration"];

/// Tools such as rclone create the bucket before they upload, even if it exists.
const CREATE: &[&str] = &["s3:CreateBucket"];

const LIST_OBJECTS: &[&str] = &["s3:ListBucket"];

const LIST_UPLOADS: &[&str] = &["s3:ListBucketMultipartUploads"];

const READ: &[&str] = &["s3:GetObject*"];

const WRITE: &[&str] = &[
    "s3:PutObject",
    "s3:PutObjectTagging",
    "s3:DeleteObject",
    "s3:DeleteObjectTagging",
    "s3:AbortMultipartUpload",
    "s3:ListMultipartUploadParts",
];

const ADD: &[&str] = &[
    "s3:PutObject",
    "s3:PutObjectRetention",
    "s3:DeleteObject",
    "s3:AbortMultipartUpload",
    "s3:ListMultipartUploadParts",
];

const READ_SETTINGS: &[&str] = &["s3:GetBucket*", "s3:Get*Configuration"];

const CHANGE_SETTINGS: &[&str] =
    &["s3:PutBucket*", "s3:Put*Configuration", "s3:DeleteBucketPolicy", "s3:DeleteBucketWebsite"];

const MANAGE_ALL_BUCKETS: &[&str] = &["s3:DeleteBucket", "s3:BypassGovernanceRetention"];

const LOCK: &[&str] = &["s3:PutObjectRetention", "s3:PutObjectLegalHold"];

/// The actions of the three statements that allow something.
struct Allowed {
    on_buckets: Vec<&'static str>,
    listings: Vec<&'static str>,
    on_objects: Vec<&'static str>,
    /// The `Sid` of the statement about objects.
    title: &'static str,
}

impl Purpose {
    const ALL: [Self; 5] = [Self::ReadOnly, Self::WriteOnly, Self::ReadWrite, Self::Backup, Self::Metrics];

    fn allowed(self) -> Option<Allowed> {
        let reading_and = |writes: &[&'static str], title| Allowed {
            on_buckets: [FIND, CREATE].concat(),
            listings: [LIST_OBJECTS, LIST_UPLOADS].concat(),
            on_objects: [READ, writes].concat(),
            title,
        };
        Some(match self {
            Self::ReadOnly => Allowed {
                on_buckets: FIND.into(),
                listings: LIST_OBJECTS.into(),
                on_objects: READ.into(),
                title: "Read",
            },
            Self::WriteOnly => Allowed {
                on_buckets: [FIND, CREATE].concat(),
                listings: LIST_UPLOADS.into(),
                on_objects: WRITE.into(),
                title: "Write",
            },
            Self::ReadWrite => reading_and(WRITE, "ReadAndWrite"),
            Self::Backup => reading_and(ADD, "ReadAndAdd"),
            Self::Metrics => return None,
        })
    }
}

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

impl Scope {
    /// Adds the actions of the scope's level.
    fn add_level(&self, level: Level, allowed: &mut Allowed) -> Result<(), S3Error> {
        let is_for_all_buckets = self.buckets.is_empty();
        allowed.on_buckets.extend(READ_SETTINGS);
        if is_for_all_buckets {
            allowed.on_buckets.push("s3:ListAllMyBuckets");
        }
        match self.rights {
            Purpose::ReadOnly => {}
            // By changing an object's ACL, it could make that object readable.
            Purpose::WriteOnly => allowed.on_objects.extend(LOCK),
            Purpose::ReadWrite => allowed.on_objects.extend(LOCK.iter().chain(&["s3:PutObjectAcl"])),
            Purpose::Backup | Purpose::Metrics => return Err(malformed("This kind of access key has no level.")),
        }
        match level {
            Level::Objects => {}
            Level::Buckets if self.rights == Purpose::ReadWrite && self.prefixes.is_empty() => {
                allowed.on_buckets.extend(CHANGE_SETTINGS);
                if is_for_all_buckets {
                    allowed.on_buckets.extend(MANAGE_ALL_BUCKETS);
                }
            }
            Level::Buckets => {
                return Err(malformed("To change a bucket's settings, an access key must read and write all of it."));
            }
            Level::Admin => return Err(malformed("An access key for administration cannot have a scope.")),
        }
        Ok(())
    }

    /// The text of the policy that allows exactly this.
    pub(crate) fn policy(&self) -> Result<String, S3Error> {
        let Self { rights, buckets, prefixes, level } = self;
        let Some(mut allowed) = rights.allowed() else {
            let is_unlimited = buckets.is_empty() && prefixes.is_empty() && level.is_none();
            let limited = || malformed("An access key for metrics cannot have buckets, prefixes or a level.");
            return is_unlimited.then(|| METRICS_POLICY.into()).ok_or_else(limited);
        };
        if let Some(level) = level {
            self.add_level(*level, &mut allowed)?;
        }
        for name in buckets {
            name.parse::<Bucket>().map_err(|error| malformed(error.to_string()))?;
        }
        if buckets.is_empty() && !prefixes.is_empty() {
            return Err(malformed("This access key's prefix needs a bucket."));
        }
        // People could mean these as wildcards, but a prefix is plain text.
        if prefixes.iter().any(|prefix| prefix.contains(['*', '?']) || prefix.contains("${")) {
            return Err(malformed("This access key's prefix cannot have * ? or ${."));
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
        let mut list = NewStatement::allow("List", &allowed.listings, &bucket_resources);
        if !prefixes.is_empty() {
            list.condition = Some(PrefixCondition { string_like: PrefixPatterns { patterns: &key_patterns } });
        }
        let mut statements = alloc::vec![
            NewStatement::allow("FindBuckets", &allowed.on_buckets, &bucket_resources),
            list,
            NewStatement::allow(allowed.title, &allowed.on_objects, &object_resources),
        ];
        if *rights == Purpose::Backup {
            statements.push(NewStatement::deny("KeepVersions", &["s3:DeleteObjectVersion"], &everything));
        }
        let text = text_with_statements(&statements);
        IdentityPolicy::read(text.as_bytes())?;
        Ok(text)
    }

    /// The reverse of [`policy`](Self::policy). `None` for any other policy.
    pub(crate) fn of_policy(text: &str) -> Option<Self> {
        let document: Value = text.parse().ok()?;
        let statements = &document["Statement"];
        let texts = |list: &Value, strip: fn(&str) -> Option<&str>| -> Vec<String> {
            let items = list.as_array().into_iter().flatten().filter_map(Value::as_str);
            items.filter_map(strip).map(String::from).collect()
        };
        let buckets = texts(&statements[0]["Resource"], |arn| arn.strip_prefix(RESOURCE).filter(|name| *name != "*"));
        let prefixes = texts(&statements[1]["Condition"]["StringLike"]["s3:prefix"], |text| text.strip_suffix('*'));
        let title = statements[2]["Sid"].as_str();
        let rights = Purpose::ALL.into_iter().find(|rights| rights.allowed().map(|allowed| allowed.title) == title)?;
        let mut candidates = LEVELS.into_iter().map(|level| Self {
            rights,
            buckets: buckets.clone(),
            prefixes: prefixes.clone(),
            level,
        });
        candidates.find(|scope| {
            scope.policy().is_ok_and(|text| text.parse::<Value>().is_ok_and(|generated| generated == document))
        })
    }
}

impl IdentityPolicy {
    /// The policy of a backup key, in these buckets and below these prefixes. An empty list stands for all.
    pub(crate) fn for_backups(buckets: &[String], prefixes: &[String]) -> Result<String, S3Error> {
        Scope { rights: Purpose::Backup, buckets: buckets.into(), prefixes: prefixes.into(), level: None }.policy()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_scope_is_recognized_in_its_policy(
            rights in proptest::sample::select(Purpose::ALL.to_vec()),
            buckets in proptest::collection::vec("[a-z]{3,6}", 0..3),
            prefixes in proptest::collection::vec("[ -~é]{1,5}", 0..3),
            level in proptest::sample::select(LEVELS.to_vec()),
        ) {
            let scope = Scope { rights, buckets, prefixes, level };
            if let Ok(text) = scope.policy() {
                prop_assert_eq!(Scope::of_policy(&text), Some(scope));
                prop_assert_eq!(Scope::of_policy(&text.replacen("Allow", "Deny", 1)), None);
            }
        }
    }

    #[test]
    fn the_policies_of_levels_have_no_parts_without_effect() {
        for level in LEVELS {
            for buckets in [Vec::new(), alloc::vec!["photos".to_string()]] {
                let text = Scope { rights: Purpose::ReadWrite, buckets, prefixes: Vec::new(), level }.policy().unwrap();
                assert_eq!(IdentityPolicy::warnings(&text), Vec::<String>::new());
            }
        }
    }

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
