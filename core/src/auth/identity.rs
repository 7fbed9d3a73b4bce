//! The *identities* of a store: users, service accounts, groups and named policies, and the secret that signs session tokens. The
//! catalog stores each of them as one record.
//!
//! Each change replaces exactly one record. A record therefore names what it depends on, and never the other way round: a user
//! names their groups and policies, and a service account names its owner.
//!
//! [`Name`] is the key of a record, and [`Identity`] is its value. The file `identity/stored.rs` defines the stored JSON.
//!
//! Here, a `Label` is the name of a group or a policy. It is unrelated to the labels that are stored with blobs.

mod name;
mod stored;

use alloc::collections::BTreeSet;
use alloc::string::String;

pub use self::name::{Label, LabelError, Name};
pub(super) use self::stored::StoredSignIn;
use super::access_key::{KeyId, SecretKey};
use super::claims::{Profile, TokenClaims};
use crate::base::time::WallTime;

/// The maximum number of policies of one user or group, and of groups of one user.
pub const MAX_ATTACHED: usize = 64;

#[deprecated(note = "use `claims::Profile`")]
pub type Claims = Profile;

/// The value of a record. `Debug` prints no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Identity {
    User(User),
    ServiceAccount(ServiceAccount),
    Group(Group),
    Policy(NamedPolicy),
    /// The store's random secret, which signs all [session tokens](super::token). No client ever sees it.
    Tokens(SecretKey),
}

/// A person who signs in with a name and a secret, or through single sign-on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    /// A single sign-on user has a random secret that nobody knows. Their sessions and presigned URLs are derived from it.
    pub secret: SecretKey,
    /// A random number that distinguishes this user from earlier users with the same name.
    pub serial: u64,
    pub is_enabled: bool,
    pub policies: BTreeSet<Label>,
    pub groups: BTreeSet<Label>,
    /// Only single sign-on users have this.
    pub sign_on: Option<SignOn>,
    pub created: WallTime,
    pub updated: WallTime,
}

/// What the single sign-on provider said about a user at their *latest* sign-in. It is part of the user's record, while a
/// [`SignIn`] is part of the credentials from one particular sign-in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignOn {
    /// The user's display name. It need not be unique.
    pub name: String,
    pub claims: Profile,
    /// When the provider issued the ID token. A sign-in with an older token does not change the record.
    pub issued: WallTime,
    /// A digest of the provider's settings at that time. Records from before catalog schema 14 have none. The user is suspended
    /// while no configured provider has this digest.
    pub settings: Option<String>,
}

/// What one sign-in through single sign-on has granted. Credentials from that sign-in never get more, whatever later sign-ins
/// say.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignIn {
    pub policies: BTreeSet<Label>,
    /// Most of the console's presigned URLs have no claims, because their recipients could read them. Session tokens from before
    /// catalog schema 14 have none either.
    pub claims: Option<TokenClaims>,
}

/// An access key for an application. It has its owner's current permissions, or fewer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceAccount {
    pub secret: SecretKey,
    pub owner: Owner,
    /// The text of a policy that must allow each request, in addition to the owner's policies.
    pub policy: Option<String>,
    /// If set, it may replace or delete an object only if the object is retained as an old version.
    pub adds_only: bool,
    pub is_enabled: bool,
    pub name: String,
    pub description: String,
    pub expires: Option<WallTime>,
    pub created: WallTime,
    /// If the owner is a single sign-on user, this is the sign-in during which they obtained the secret.
    pub sign_in: Option<SignIn>,
    /// Whether its ID was chosen by a user who is not an administrator. Such an account is deleted if a file for `lode apply`
    /// declares the same ID, because any user could otherwise keep the server from starting.
    pub is_self_named: bool,
}

/// Whose permissions a service account has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Owner {
    /// The current root key, even if it has changed since the account was created.
    Root,
    /// The [serial](User::serial) keeps a later user with the same name from inheriting the account.
    User { name: KeyId, serial: u64 },
}

/// A group of users. Its members are not listed here, because each user lists their groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub is_enabled: bool,
    pub policies: BTreeSet<Label>,
    pub updated: WallTime,
}

/// A policy that users and groups refer to by its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedPolicy {
    /// The policy document, as JSON.
    pub text: String,
    pub created: WallTime,
    pub updated: WallTime,
}

impl Identity {
    /// Whether the record contains a secret, so that the change log must encrypt it.
    pub(crate) const fn has_secret(&self) -> bool {
        matches!(self, Self::User(_) | Self::ServiceAccount(_) | Self::Tokens(_))
    }

    #[must_use]
    pub const fn as_user(&self) -> Option<&User> {
        if let Self::User(user) = self { Some(user) } else { None }
    }

    #[must_use]
    pub const fn as_service_account(&self) -> Option<&ServiceAccount> {
        if let Self::ServiceAccount(account) = self { Some(account) } else { None }
    }

    #[must_use]
    pub const fn as_group(&self) -> Option<&Group> {
        if let Self::Group(group) = self { Some(group) } else { None }
    }

    #[must_use]
    pub const fn as_policy(&self) -> Option<&NamedPolicy> {
        if let Self::Policy(policy) = self { Some(policy) } else { None }
    }

    /// Sets the time of the last change, if this kind of record has one.
    #[must_use]
    pub fn updated_at(mut self, now: WallTime) -> Self {
        match &mut self {
            Self::User(User { updated, .. })
            | Self::Group(Group { updated, .. })
            | Self::Policy(NamedPolicy { updated, .. }) => {
                *updated = now;
            }
            Self::ServiceAccount(_) | Self::Tokens(_) => {}
        }
        self
    }
}

impl User {
    /// Creates an enabled user without permissions.
    #[must_use]
    pub fn new(secret: SecretKey, serial: u64, now: WallTime) -> Self {
        Self {
            secret,
            serial,
            is_enabled: true,
            policies: BTreeSet::new(),
            groups: BTreeSet::new(),
            sign_on: None,
            created: now,
            updated: now,
        }
    }

    /// Refers to this user as the owner of a service account. A record does not know its own name, so the caller passes it.
    #[must_use]
    pub fn as_owner(&self, name: &KeyId) -> Owner {
        Owner::User { name: name.clone(), serial: self.serial }
    }
}

impl ServiceAccount {
    /// Creates an enabled service account with all of its owner's permissions.
    #[must_use]
    pub fn new(secret: SecretKey, owner: Owner, now: WallTime) -> Self {
        Self {
            secret,
            owner,
            policy: None,
            adds_only: false,
            is_enabled: true,
            name: String::new(),
            description: String::new(),
            expires: None,
            created: now,
            sign_in: None,
            is_self_named: false,
        }
    }
}

impl Group {
    /// Creates an enabled group without policies.
    #[must_use]
    pub const fn new(now: WallTime) -> Self {
        Self { is_enabled: true, policies: BTreeSet::new(), updated: now }
    }
}
