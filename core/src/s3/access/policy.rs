//! Policies of buckets: who may do what, where, and on which conditions.
//!
//! This is the language of Amazon S3. A statement allows or denies some clients some actions on some objects. Everything
//! that a policy can say is done; what Lode cannot do is refused when the policy is set.
//!
//! | element | |
//! |---|---|
//! | `Effect` | `Allow` or `Deny` |
//! | `Principal` | `"*"` for everybody, or `{"AWS": "arn:aws:iam::ACCOUNT:user/ID"}` for the access key with this ID |
//! | `NotPrincipal` | all others, only with `Deny` |
//! | `Action`, `NotAction` | names of S3, with `*` and `?` |
//! | `Resource`, `NotResource` | `arn:aws:s3:::BUCKET` and `arn:aws:s3:::BUCKET/KEY`, with `*` and `?` |
//! | `Condition` | operators, keys and values |
//!
//! In resources and conditions, `${aws:username}` stands for the id of the access key.
//!
//! `root` in place of `user/ID` stands for all keys. The account has no meaning.
//!
//! [`BucketPolicy::evaluate`] decides about what a call [needs](Need) in one bucket. A [`BucketGuard`](super::BucketGuard)
//! adds the rights of the key. The policies of users (`identity.rs`) have the same statements.

mod action;
mod action_set;
mod bypass;
mod claims;
mod condition;
mod context;
mod document;
mod fault;
mod identity;
mod key;
mod principal;
mod public;
mod scope;
#[cfg(test)]
mod tests;
mod typo;
mod variables;
mod warnings;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

pub use self::action::Need;
use self::action::is_on_settings;
pub(crate) use self::action::{HeldCall, Subject, call_needing};
pub(crate) use self::action_set::{
    ADMIN_ACTIONS, ASSUME_ROLE, ASSUME_WEB_IDENTITY, Actions, LISTENING, ON_BUCKETS, READ_HISTORY, action_named,
};
use self::condition::{Condition, Holds};
pub(crate) use self::context::copies_tags;
pub use self::context::{RequestContext, SignaturePlace, Signer};
pub(crate) use self::document::name_given_twice;
pub(crate) use self::fault::line_of;
#[doc(hidden)]
pub use self::identity::IdentityPolicy;
pub(crate) use self::identity::{BUILT_IN, EVERYTHING, Rule};
use self::key::ConditionKey;
pub use self::public::{is_public, settings_for_public};
pub(crate) use self::scope::{Purpose, Scope};
pub use self::typo::PolicyTypo;
use self::variables::{has_variable, resolve};
use crate::auth::access_key::KeyId;
use crate::object::Bucket;
use crate::s3::call::Call;
use crate::s3::pattern::{matches, matches_escaped, starts_differently};
use crate::s3::request::RequestHead;

/// The longest policy, in bytes.
pub const MAX_POLICY_BYTES: usize = 20 * 1024;

/// How each resource begins.
const RESOURCE: &str = "arn:aws:s3:::";

/// The policy of a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketPolicy(Vec<Statement>);

/// What a policy says about a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    Allowed,
    /// This counts more than anything that allows it.
    Denied,
    /// Neither. The rights of the key decide.
    Silent,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Statement {
    effect: Effect,
    clients: Clients,
    /// Without `s3:`, and in lower case.
    actions: Listed<Vec<String>>,
    /// `BUCKET` or `BUCKET/KEY`.
    resources: Listed<Vec<String>>,
    conditions: Vec<Condition>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Effect {
    Allow,
    Deny,
}

/// Whom a statement is about.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Clients {
    /// Also those without a key.
    Everybody,
    /// These keys, or all.
    Keys { all: bool, some: BTreeSet<KeyId> },
    /// Everybody but these.
    AllExcept { all: bool, some: BTreeSet<KeyId> },
}

/// What a statement lists, or everything else.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Listed<T> {
    These(T),
    Others(T),
}

impl BucketPolicy {
    /// The document that lets everybody read the objects of a bucket, without listing them.
    #[must_use]
    pub fn public_read(bucket: &Bucket) -> String {
        alloc::format!(
            r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"{RESOURCE}{bucket}/*"}}]}}"#
        )
    }

    /// What the policy says about one need of a call. It is denied if a statement denies any part of it, and allowed if each
    /// part is allowed.
    ///
    /// If a condition cannot be tested because a value is malformed or longer than 2 KiB, its statement denies but does not
    /// allow. The time is at most proportional to the number of patterns, times the length of the key or value.
    #[must_use]
    pub fn evaluate(&self, need: &Need<'_>, context: &RequestContext<'_>) -> Decision {
        // Earlier releases have only statements that allow something to everybody, and `PutObject` included the tags there.
        let tagging = if self.is_plain() { None } else { context.action_on_tags(need) };
        let locking = context.actions_on_locks(need);
        let (resource, key) = (need.resource(), context.signer.map(|signer| signer.key));
        let (mut is_allowed, mut is_denied) = (true, false);
        for action in need.actions.into_iter().flatten().chain(tagging).chain(locking.into_iter().flatten()) {
            let has = |effect| {
                self.0.iter().any(|statement| {
                    statement.effect == effect
                        && statement.has_action(action)
                        && statement.has_resource(&resource, key)
                        && statement.applies(action, need, context)
                })
            };
            is_denied |= has(Effect::Deny);
            is_allowed &= has(Effect::Allow);
        }
        match (is_denied, is_allowed) {
            (true, _) => Decision::Denied,
            (false, true) => Decision::Allowed,
            (false, false) => Decision::Silent,
        }
    }

    /// The number of the first statement that denies a part of a need, or else allows one, counted from 1.
    pub(super) fn deciding(&self, need: &Need<'_>, context: &RequestContext<'_>) -> Option<usize> {
        let (resource, key) = (need.resource(), context.signer.map(|signer| signer.key));
        let actions = || need.actions().chain(context.actions_on_locks(need).into_iter().flatten());
        let applies = |statement: &Statement| {
            statement.has_resource(&resource, key)
                && actions().any(|action| statement.has_action(action) && statement.applies(action, need, context))
        };
        let first = |effect| self.0.iter().position(|statement| statement.effect == effect && applies(statement));
        first(Effect::Deny).or_else(|| first(Effect::Allow)).map(|index| index + 1)
    }

    /// The policy without what it allows to everybody.
    pub(super) fn for_keys(mut self) -> Self {
        self.0.retain(|statement| statement.effect == Effect::Deny || statement.clients != Clients::Everybody);
        self
    }

    /// Whether a statement allows something to this key by its name.
    pub(crate) fn allows_by_name(&self, key: &KeyId) -> bool {
        let allowing = self.0.iter().filter(|statement| statement.effect == Effect::Allow).cloned();
        Self(allowing.collect()).keys().any(|named| named == key)
    }

    /// Whether any statement about these actions allows something to this client, somewhere in the bucket.
    pub(super) fn may_allow(&self, need: &Need<'_>, signer: Option<&Signer<'_>>) -> bool {
        self.0.iter().any(|statement| {
            statement.effect == Effect::Allow
                && statement.clients.include(signer)
                && need.actions.into_iter().flatten().any(|action| statement.has_action(action))
        })
    }

    /// Whether the decision depends on the tags that the object has. They must then be in the [context](RequestContext).
    #[must_use]
    pub fn asks_for_tags(&self, need: &Need<'_>) -> bool {
        let resource = need.resource();
        let asks = |statement: &Statement, action| {
            let is_about_tags = |condition: &Condition| {
                matches!(condition.key, ConditionKey::ExistingTag(_)) && condition.key.is_about(action)
            };
            statement.conditions.iter().any(is_about_tags)
                && statement.has_action(action)
                // Who asks is not known here. To look at the tags in vain does no harm.
                && (statement.has_variables() || statement.has_resource(&resource, None))
        };
        let actions = || need.actions.into_iter().flatten();
        self.0.iter().any(|statement| actions().any(|action| asks(statement, action)))
    }

    /// Whether the decision depends on the tags that a copy takes over from its source. They must then be in the
    /// [context](RequestContext) as the new tags, both for the copy and for its source.
    pub(crate) fn needs_copied_tags(&self, call: &Call, head: &RequestHead<'_>) -> bool {
        !self.is_plain() && context::copies_tags(call, head)
    }

    /// Whether the policy is public, as Amazon S3 defines it: it allows something to everybody, and not only to certain keys
    /// or to networks of a limited size.
    #[must_use]
    pub fn is_public(&self) -> bool {
        self.0.iter().any(Statement::is_public)
    }

    /// The access keys that the policy names, as principals or in conditions. They need not exist.
    pub fn keys(&self) -> impl Iterator<Item = &KeyId> {
        let in_conditions = self.0.iter().flat_map(|statement| &statement.conditions).flat_map(Condition::keys);
        self.0
            .iter()
            .filter_map(|statement| match &statement.clients {
                Clients::Everybody => None,
                Clients::Keys { some, .. } | Clients::AllExcept { some, .. } => Some(some),
            })
            .flatten()
            .chain(in_conditions)
    }

    /// Whether any statement denies something.
    #[must_use]
    pub fn can_deny(&self) -> bool {
        self.0.iter().any(|statement| statement.effect == Effect::Deny)
    }

    /// Whether a stored policy is public. One that this release cannot read may be.
    #[must_use]
    pub fn may_be_public(text: &str, bucket: &Bucket) -> bool {
        !Self::read(text.as_bytes(), bucket).is_ok_and(|policy| !policy.is_public())
    }

    /// The policy for a bucket that restricts public access. If the policy is public, what it allows to everybody is not
    /// allowed.
    #[must_use]
    pub fn restricted(self) -> Self {
        if self.is_public() { self.for_keys() } else { self }
    }

    /// Whether the policy only allows something to everybody, without conditions.
    fn is_plain(&self) -> bool {
        let is_plain = |statement: &Statement| {
            statement.effect == Effect::Allow
                && statement.clients == Clients::Everybody
                && statement.conditions.is_empty()
        };
        self.0.iter().all(is_plain)
    }
}

impl Statement {
    /// Whether the client and the conditions are those of the statement.
    fn applies(&self, action: &str, need: &Need<'_>, context: &RequestContext<'_>) -> bool {
        let key = context.signer.map(|signer| signer.key);
        self.clients.include(context.signer.as_ref())
            && self.conditions.iter().all(|condition| {
                match (condition.holds(&context.answer(&condition.key, need, action), key), self.effect) {
                    (Holds::Yes, _) | (Holds::Unclear, Effect::Deny) | (Holds::Elsewhere, Effect::Allow) => true,
                    (Holds::No, _) | (Holds::Unclear, Effect::Allow) | (Holds::Elsewhere, Effect::Deny) => false,
                }
            })
    }

    fn has_action(&self, action: &str) -> bool {
        let name = action.to_ascii_lowercase();
        let is_listed = |patterns: &[String]| patterns.iter().any(|pattern| matches(pattern, &name));
        let is_public = self.effect == Effect::Allow && self.clients == Clients::Everybody;
        !(is_public && is_on_settings(action))
            && match &self.actions {
                Listed::These(patterns) => is_listed(patterns),
                Listed::Others(patterns) => !is_listed(patterns),
            }
    }

    /// `key` is that of the client, for variables.
    fn has_resource(&self, resource: &str, key: Option<&KeyId>) -> bool {
        let fits = |pattern: &String| resolve(pattern, key).is_some_and(|pattern| matches_escaped(&pattern, resource));
        // Most of a user's patterns are about other buckets, and each request checks all of them.
        let is_listed = |patterns: &[String]| {
            patterns.iter().any(|pattern| !starts_differently(pattern, resource) && fits(pattern))
        };
        match &self.resources {
            Listed::These(patterns) => is_listed(patterns),
            Listed::Others(patterns) => !is_listed(patterns),
        }
    }

    fn has_variables(&self) -> bool {
        let (Listed::These(resources) | Listed::Others(resources)) = &self.resources;
        resources.iter().any(|resource| has_variable(resource)) || self.conditions.iter().any(Condition::has_variables)
    }

    fn is_public(&self) -> bool {
        self.effect == Effect::Allow
            && self.clients == Clients::Everybody
            && !self.conditions.iter().any(Condition::names_clients)
            && self.has_effect()
    }
}

impl Clients {
    fn include(&self, signer: Option<&Signer<'_>>) -> bool {
        let are = |all: bool, some: &BTreeSet<KeyId>| signer.is_some_and(|signer| all || some.contains(signer.key));
        match self {
            Self::Everybody => true,
            Self::Keys { all, some } => are(*all, some),
            // Amazon wants the account listed beside the users that are excepted. That does not except its other users.
            Self::AllExcept { all: true, some } if !some.is_empty() => {
                !are(signer.is_some_and(|signer| signer.is_root), some)
            }
            Self::AllExcept { all, some } => !are(*all, some),
        }
    }
}
