//! Access control lists (ACLs): they allow others something with a bucket or an object, besides policies and the rights of
//! keys.
//!
//! A bucket uses ACLs only if its [`Ownership`] says so. New buckets do not, as on Amazon S3. An ACL only ever allows
//! something:
//!
//! | permission | on a bucket | on an object |
//! |---|---|---|
//! | `READ` | list objects, versions and uploads | read the object |
//! | `WRITE` | store objects; delete one's own objects and unfinished uploads | |
//! | `READ_ACP` | read the ACL | read the ACL |
//! | `WRITE_ACP` | change the ACL | change the ACL |
//! | `FULL_CONTROL` | all of these | all of these |
//!
//! Each access key is a user of its own. Keys that have rights in the bucket act for its owner. All others own the objects
//! that they store, so that they can read and change the ACLs of these.
//!
//! *Text format*, used for settings of buckets and for properties of objects:
//! `owner=key/ID&READ=everybody&FULL_CONTROL=owner`. In an ID, punctuation other than `.-_@+` is escaped as in a URL. A text
//! with anything else in it is not read, so that a release that knows less never allows more.

mod document;
mod ownership;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeSet;
use alloc::string::String;
use core::fmt;
use core::str::FromStr;

pub use self::document::unknown_user;
pub use self::ownership::Ownership;
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use crate::auth::access_key::KeyId;
use crate::base::name::escape::unescape;

/// The most grants that a list can have, as on Amazon S3.
const MAX_GRANTS: usize = 100;

/// An access control list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acl {
    pub owner: User,
    grants: BTreeSet<Grant>,
}

/// Somebody whom a list can name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum User {
    /// The owner of the bucket, whose key is the root key.
    BucketOwner,
    Key(KeyId),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Grant {
    grantee: Grantee,
    permission: Permission,
}

/// Whom a grant is for. Groups come first, which is what some clients expect.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Grantee {
    /// Also those without a key.
    Everybody,
    /// Everybody with a key.
    Keys,
    User(User),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Permission {
    Read,
    Write,
    ReadAcp,
    WriteAcp,
    FullControl,
}

/// A list that S3 has a name for, which clients can send in place of the list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CannedAcl {
    /// Only the owner may do anything.
    #[default]
    Private,
    /// Anyone may read.
    PublicRead,
    /// Anyone may read and write.
    PublicReadWrite,
    /// Anyone with an access key may read.
    AuthenticatedRead,
    /// The owner of the bucket may read the object.
    BucketOwnerRead,
    /// The owner of the bucket may do everything with the object.
    BucketOwnerFullControl,
}

impl Acl {
    /// The list that allows nobody else anything.
    #[must_use]
    pub fn private(owner: User) -> Self {
        Self::canned(CannedAcl::Private, owner)
    }

    /// The list with this name, for a bucket or object of this owner.
    #[must_use]
    pub fn canned(name: CannedAcl, owner: User) -> Self {
        let of_bucket = |permission| (Grantee::User(User::BucketOwner), permission);
        let others: &[_] = match name {
            CannedAcl::Private => &[],
            CannedAcl::PublicRead => &[(Grantee::Everybody, Permission::Read)],
            CannedAcl::PublicReadWrite => {
                &[(Grantee::Everybody, Permission::Read), (Grantee::Everybody, Permission::Write)]
            }
            CannedAcl::AuthenticatedRead => &[(Grantee::Keys, Permission::Read)],
            // Without a second owner, it says nothing new.
            CannedAcl::BucketOwnerRead if owner == User::BucketOwner => &[],
            CannedAcl::BucketOwnerRead => &[of_bucket(Permission::Read)],
            CannedAcl::BucketOwnerFullControl => &[of_bucket(Permission::FullControl)],
        };
        let all = (Grantee::User(owner.clone()), Permission::FullControl);
        let grants = others.iter().cloned().chain([all]);
        Self { owner, grants: grants.map(|(grantee, permission)| Grant { grantee, permission }).collect() }
    }

    /// Whether a client with this key may do `action` with the bucket of this list. `ignores_public` passes over what is
    /// allowed to everybody.
    pub(super) fn allows_on_bucket(&self, action: &str, key: Option<&KeyId>, ignores_public: bool) -> bool {
        let needed = match action {
            "ListBucket" | "ListBucketVersions" | "ListBucketMultipartUploads" => Permission::Read,
            "PutObject" => Permission::Write,
            "GetBucketAcl" => Permission::ReadAcp,
            "PutBucketAcl" => Permission::WriteAcp,
            _ => return false,
        };
        self.allows(needed, key, ignores_public)
    }

    /// The same for an object.
    pub(super) fn allows_on_object(&self, action: &str, key: Option<&KeyId>, ignores_public: bool) -> bool {
        permission_on_object(action).is_some_and(|needed| self.allows(needed, key, ignores_public))
    }

    /// Whether the bucket or object belongs to the client with this key.
    pub(super) fn is_owned_by(&self, key: Option<&KeyId>) -> bool {
        matches!(&self.owner, User::Key(id) if Some(id) == key)
    }

    fn allows(&self, needed: Permission, key: Option<&KeyId>, ignores_public: bool) -> bool {
        let is_client = |user: &User| matches!(user, User::Key(id) if Some(id) == key);
        let is_owners = matches!(needed, Permission::ReadAcp | Permission::WriteAcp) && self.is_owned_by(key);
        is_owners
            || self.grants.iter().any(|Grant { grantee, permission }| {
                let is_for_client = match grantee {
                    Grantee::Everybody => !ignores_public,
                    Grantee::Keys => !ignores_public && key.is_some(),
                    Grantee::User(user) => is_client(user),
                };
                is_for_client && (*permission == needed || *permission == Permission::FullControl)
            })
    }

    /// Whether the list allows something to everybody, or to everybody with a key.
    #[must_use]
    pub fn is_public(&self) -> bool {
        self.grants.iter().any(|grant| matches!(grant.grantee, Grantee::Everybody | Grantee::Keys))
    }

    /// The keys that the list names. They may not exist.
    pub fn keys(&self) -> impl Iterator<Item = &KeyId> {
        self.grants.iter().filter_map(|grant| match &grant.grantee {
            Grantee::User(User::Key(key)) => Some(key),
            Grantee::User(User::BucketOwner) | Grantee::Everybody | Grantee::Keys => None,
        })
    }
}

/// What the list of an object must allow for this action. `None` if it says nothing about it.
pub(super) fn is_on_object(action: &str) -> bool {
    permission_on_object(action).is_some()
}

/// Whether an ACL allows this action only to the owner of the object or unfinished upload, and only if the ACL of the bucket
/// lets this owner store objects.
pub(super) fn is_for_owner(action: &str) -> bool {
    matches!(action, "DeleteObject" | "AbortMultipartUpload" | "ListMultipartUploadParts")
}

fn permission_on_object(action: &str) -> Option<Permission> {
    match action {
        "GetObject" | "GetObjectVersion" => Some(Permission::Read),
        "GetObjectAcl" | "GetObjectVersionAcl" => Some(Permission::ReadAcp),
        "PutObjectAcl" | "PutObjectVersionAcl" => Some(Permission::WriteAcp),
        _ => None,
    }
}

impl CannedAcl {
    const ALL: [(Self, &str); 6] = [
        (Self::Private, "private"),
        (Self::PublicRead, "public-read"),
        (Self::PublicReadWrite, "public-read-write"),
        (Self::AuthenticatedRead, "authenticated-read"),
        (Self::BucketOwnerRead, "bucket-owner-read"),
        (Self::BucketOwnerFullControl, "bucket-owner-full-control"),
    ];

    /// Reads the header `x-amz-acl`; `None` if it is missing or empty.
    ///
    /// # Errors
    /// `InvalidArgument` if S3 has no such list; `AccessControlListNotSupported` if it is for services of Amazon.
    pub fn read(head: &RequestHead<'_>) -> Result<Option<Self>, S3Error> {
        head.field("x-amz-acl")?.map(|name| Self::named(&name)).transpose()
    }

    /// The list with this name. The field `acl` of a browser form uses the same names.
    ///
    /// # Errors
    /// `InvalidArgument` if S3 has no such list; `AccessControlListNotSupported` if it is for services of Amazon.
    pub fn named(name: &str) -> Result<Self, S3Error> {
        if matches!(name, "aws-exec-read" | "log-delivery-write") {
            let message = "This canned ACL is for AWS services, which cannot use this store.";
            return Err(S3Error::new(ErrorCode::AccessControlListNotSupported).with_message(message));
        }
        let known = Self::ALL.into_iter().find(|(_, own)| *own == name).map(|(acl, _)| acl);
        known.ok_or_else(|| {
            let name: String = name.chars().take(80).collect();
            S3Error::argument("x-amz-acl", &name, "There is no canned ACL with this name.")
        })
    }

    /// Whether it allows something to everybody, or to everybody with a key.
    #[must_use]
    pub const fn is_public(self) -> bool {
        match self {
            Self::PublicRead | Self::PublicReadWrite | Self::AuthenticatedRead => true,
            Self::Private | Self::BucketOwnerRead | Self::BucketOwnerFullControl => false,
        }
    }
}

impl Permission {
    const ALL: [(Self, &str); 5] = [
        (Self::Read, "READ"),
        (Self::Write, "WRITE"),
        (Self::ReadAcp, "READ_ACP"),
        (Self::WriteAcp, "WRITE_ACP"),
        (Self::FullControl, "FULL_CONTROL"),
    ];

    fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|(_, own)| *own == name).map(|(permission, _)| permission)
    }

    fn name(self) -> &'static str {
        Self::ALL.into_iter().find(|(permission, _)| *permission == self).map_or("", |(_, name)| name)
    }
}

/// A text is not an access control list, or one of a later release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this is not an access control list")]
pub struct AclError;

impl fmt::Display for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BucketOwner => f.write_str("owner"),
            Self::Key(id) => {
                f.write_str("key/")?;
                id.as_str().chars().try_for_each(|character| {
                    if character.is_ascii_punctuation() && !".-_@+".contains(character) {
                        write!(f, "%{:02X}", u32::from(character))
                    } else {
                        write!(f, "{character}")
                    }
                })
            }
        }
    }
}

impl FromStr for User {
    type Err = AclError;

    fn from_str(text: &str) -> Result<Self, AclError> {
        match text.strip_prefix("key/") {
            Some(escaped) => {
                let bytes = unescape(escaped.as_bytes()).map_err(|_| AclError)?;
                let id = str::from_utf8(&bytes).map_err(|_| AclError)?;
                id.parse().map(Self::Key).map_err(|_| AclError)
            }
            None if text == "owner" => Ok(Self::BucketOwner),
            None => Err(AclError),
        }
    }
}

impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "owner={}", self.owner)?;
        self.grants.iter().try_for_each(|Grant { grantee, permission }| match grantee {
            Grantee::Everybody => write!(f, "&{}=everybody", permission.name()),
            Grantee::Keys => write!(f, "&{}=keys", permission.name()),
            Grantee::User(user) => write!(f, "&{}={user}", permission.name()),
        })
    }
}

impl FromStr for Acl {
    type Err = AclError;

    fn from_str(text: &str) -> Result<Self, AclError> {
        let mut parts = text.split('&');
        let owner = parts.next().and_then(|first| first.strip_prefix("owner=")).ok_or(AclError)?.parse()?;
        let grants = parts.map(|part| {
            let (name, grantee) = part.split_once('=').ok_or(AclError)?;
            let grantee = match grantee {
                "everybody" => Grantee::Everybody,
                "keys" => Grantee::Keys,
                user => Grantee::User(user.parse()?),
            };
            Ok(Grant { grantee, permission: Permission::named(name).ok_or(AclError)? })
        });
        Ok(Self { owner, grants: grants.collect::<Result<_, AclError>>()? })
    }
}
