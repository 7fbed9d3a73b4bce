//! What the clients of the S3 interface may do.
//!
//! Each [`AccessKey`] has an [`Access`]: it may read, write or both, in all buckets or in some, and in these everywhere
//! or only below certain prefixes. [`Access::allows`] decides about a call before its body is read:
//!
//! | call | what the key needs |
//! |---|---|
//! | list buckets | nothing; the response shows the buckets that it [sees](Access::sees) |
//! | create a bucket | to write in all buckets, without prefixes; or to write in some buckets, and this is one of them |
//! | create it with settings | [more](Access::sets_up) |
//! | delete a bucket | to write in all buckets, without prefixes |
//! | HEAD, location, read a setting of a bucket | to see the bucket |
//! | change a setting of a bucket | to read and write the whole bucket; in one with locks, some changes take more |
//! | list objects or versions | to read below the prefix of the listing |
//! | list uploads | to write below the prefix of the listing |
//! | GET, HEAD, attributes, read tags and other settings of an object | to read the key |
//! | PUT, DELETE, uploads in parts, change a setting of an object | to write the key |
//! | change the ACL of an object, if the bucket uses [ACLs](super::acl) | to read and write the key |
//! | copy | to write the key and to read the source |
//! | delete several objects | to write somewhere in the bucket; then [to write](Access::may) each of the keys |
//! | get round a retention in governance mode | to write in all buckets, without prefixes |
//! | upload from a form | to write the key in the form, with the key that signed the form |
//!
//! The [`BucketPolicy`] of a bucket may allow more, or deny something: a [`BucketGuard`] decides with both.

mod governance;
mod guard;
mod key;
mod known;
mod policy;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

pub use self::guard::{BucketGuard, HiddenDetails, refusal};
pub use self::key::{AccessKey, AccessKeyError, KeyId, MAX_KEY_NAME_CHARACTERS};
pub use self::known::KnownKeys;
pub use self::policy::{
    BucketPolicy, Decision, MAX_POLICY_BYTES, Need, RequestContext, SignaturePlace, Signer, settings_for_public,
};
use super::call::{BucketCall, ObjectCall, S3Call, SettingAction};
use super::request::{Part, decode, is_unreserved};
use crate::catalog::{Bucket, Key};
use crate::name::escape::escape_except;

/// What a key may do, and where.
///
/// *Text format*, used in databases and in the queries of Lode's own interface:
/// `rights=read-only&bucket=photos&bucket=films&prefix=a/`. In the values, everything is escaped except letters, digits
/// and `-._~/`. A text with anything else in it is refused, so that a release that knows less never allows more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    pub rights: Rights,
    /// The buckets; if there are none, all.
    pub buckets: BTreeSet<Bucket>,
    /// What the keys of objects must begin with; if there are none, anything. They apply to each of the buckets.
    pub prefixes: BTreeSet<Key>,
}

/// Whether a key may read, write or both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rights {
    ReadOnly,
    WriteOnly,
    ReadWrite,
}

/// What a call does with an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Right {
    Read,
    /// Create, replace or delete.
    Write,
}

impl Access {
    /// Everything, everywhere.
    pub const FULL: Self = Self { rights: Rights::ReadWrite, buckets: BTreeSet::new(), prefixes: BTreeSet::new() };

    /// Whether the key may make this call, in a bucket without ACLs. The table of the [module](self) says what each call needs.
    #[must_use]
    pub fn allows(&self, call: &S3Call) -> bool {
        let (path, call) = match call {
            S3Call::ListBuckets(_) => return true,
            S3Call::Bucket { bucket, call } => return self.allows_in_bucket(bucket, call),
            S3Call::Object { path, call, .. } => (path, call),
        };
        let may = |right| self.may(right, &path.bucket, path.key.as_str());
        match call {
            ObjectCall::Get { .. }
            | ObjectCall::Attributes { .. }
            | ObjectCall::Setting { action: SettingAction::Get, .. } => may(Right::Read),
            ObjectCall::Put
            | ObjectCall::Delete
            | ObjectCall::CreateUpload
            | ObjectCall::PutPart { .. }
            | ObjectCall::ListParts { .. }
            | ObjectCall::CompleteUpload { .. }
            | ObjectCall::AbortUpload { .. }
            | ObjectCall::Setting {
                action: SettingAction::Put | SettingAction::PutAcl(_) | SettingAction::Delete,
                ..
            } => may(Right::Write),
            ObjectCall::Copy(source) | ObjectCall::CopyPart { source, .. } => {
                may(Right::Write) && self.may(Right::Read, &source.path.bucket, source.path.key.as_str())
            }
        }
    }

    fn allows_in_bucket(&self, bucket: &Bucket, call: &BucketCall) -> bool {
        let may = |right, prefix: &str| self.may(right, bucket, prefix);
        match call {
            // rclone creates the bucket before it copies a file, also if it exists.
            BucketCall::Create { .. } => {
                self.creates_buckets() || (self.rights.include(Right::Write) && self.buckets.contains(bucket))
            }
            BucketCall::Delete => self.creates_buckets(),
            BucketCall::Head | BucketCall::Location | BucketCall::Setting { action: SettingAction::Get, .. } => {
                self.sees(bucket)
            }
            BucketCall::Setting {
                action: SettingAction::Put | SettingAction::PutAcl(_) | SettingAction::Delete,
                ..
            } => may(Right::Read, "") && may(Right::Write, ""),
            BucketCall::List(list) => may(Right::Read, &list.prefix),
            BucketCall::ListVersions(list) => may(Right::Read, &list.prefix),
            BucketCall::ListUploads(list) => may(Right::Write, &list.prefix),
            BucketCall::DeleteObjects => self.rights.include(Right::Write) && self.sees(bucket),
            // The request has no other signature than that of its form, so it comes from nobody's key.
            BucketCall::PostObject => false,
        }
    }

    /// Whether the key may create and delete any bucket.
    #[must_use]
    pub fn creates_buckets(&self) -> bool {
        self.rights.include(Right::Write) && self.buckets.is_empty() && self.prefixes.is_empty()
    }

    /// Whether the key may give settings to this bucket when it creates it: locks, tags, an object ownership or an ACL. A key
    /// for some buckets needs the same rights as to change them later.
    #[must_use]
    pub fn sets_up(&self, bucket: &Bucket) -> bool {
        self.creates_buckets() || (self.may(Right::Read, bucket, "") && self.may(Right::Write, bucket, ""))
    }

    /// Whether the key may read or write an object; or, with a prefix in place of `key`, all objects that begin with it.
    #[must_use]
    pub fn may(&self, right: Right, bucket: &Bucket, key: &str) -> bool {
        let is_below = |prefix: &Key| key.starts_with(prefix.as_str());
        self.rights.include(right)
            && self.sees(bucket)
            && (self.prefixes.is_empty() || self.prefixes.iter().any(is_below))
    }

    /// Whether the key has any rights in this bucket.
    #[must_use]
    pub fn sees(&self, bucket: &Bucket) -> bool {
        self.buckets.is_empty() || self.buckets.contains(bucket)
    }
}

impl Rights {
    const ALL: [(Self, &'static str); 3] =
        [(Self::ReadOnly, "read-only"), (Self::WriteOnly, "write-only"), (Self::ReadWrite, "read-write")];

    /// Whether these rights include that one.
    #[must_use]
    pub const fn include(self, right: Right) -> bool {
        match self {
            Self::ReadOnly => matches!(right, Right::Read),
            Self::WriteOnly => matches!(right, Right::Write),
            Self::ReadWrite => true,
        }
    }
}

impl fmt::Display for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ReadOnly => "read-only",
            Self::WriteOnly => "write-only",
            Self::ReadWrite => "read-write",
        })
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rights={}", self.rights)?;
        for bucket in &self.buckets {
            write!(f, "&bucket={bucket}")?;
        }
        for prefix in &self.prefixes {
            let stays = |byte| is_unreserved(byte) || byte == b'/';
            write!(f, "&prefix={}", escape_except(prefix.as_str().as_bytes(), stays))?;
        }
        Ok(())
    }
}

impl FromStr for Access {
    type Err = AccessError;

    fn from_str(text: &str) -> Result<Self, AccessError> {
        let (mut rights, mut buckets, mut prefixes) = (None, BTreeSet::new(), BTreeSet::new());
        for pair in text.split('&') {
            let (name, value) = pair.split_once('=').ok_or_else(|| AccessError::unknown(pair))?;
            let value = decode(value.as_bytes(), Part::Path).map_err(|_| AccessError::unknown(pair))?;
            let invalid = |reason: String| AccessError::Invalid { value: shortened(&value), reason };
            match name {
                "rights" => {
                    let known = Rights::ALL.iter().find(|(_, name)| *name == value).map(|(rights, _)| *rights);
                    let known =
                        known.ok_or_else(|| invalid("rights are read-only, write-only or read-write".into()))?;
                    if rights.replace(known).is_some() {
                        return Err(AccessError::Rights);
                    }
                }
                "bucket" => {
                    buckets.insert(value.parse::<Bucket>().map_err(|error| invalid(error.to_string()))?);
                }
                "prefix" => {
                    prefixes.insert(value.parse::<Key>().map_err(|error| invalid(error.to_string()))?);
                }
                _ => return Err(AccessError::unknown(pair)),
            }
        }
        Ok(Self { rights: rights.ok_or(AccessError::Rights)?, buckets, prefixes })
    }
}

/// Why a text does not say what a key may do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    #[error("say once what the key may do: rights=read-only, rights=write-only or rights=read-write")]
    Rights,
    /// A part that this release does not know.
    #[error("{part:?} is none of rights=RIGHTS, bucket=NAME and prefix=TEXT")]
    Unknown { part: String },
    #[error("{value:?}: {reason}")]
    Invalid { value: String, reason: String },
}

impl AccessError {
    fn unknown(part: &str) -> Self {
        Self::Unknown { part: shortened(part) }
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(80).collect()
}
