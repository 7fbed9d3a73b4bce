//! The rights of a user, a service account or a temporary key.
//!
//! | the limits: the key's own policy | the user's and their groups' policies | the request is |
//! |---|---|---|
//! | one denies it, or does not allow it | any | refused |
//! | all allow it | one denies it | refused |
//! | all allow it | one allows it | allowed, unless the policy of the bucket denies it |
//! | all allow it | none is about it | allowed if the policy of the bucket, or an ACL for all keys, allows it |

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use super::policy::{Actions, IdentityPolicy, Rule};
use super::{Access, Need, RequestContext};
use crate::auth::access_key::KeyId;
use crate::object::Bucket;
use crate::s3::call::Call;

/// A policy, and how a client has come by it.
#[derive(Debug, Clone)]
pub(crate) struct Attached {
    /// Such as `the policy readonly of the group devs`.
    pub(crate) origin: String,
    pub(crate) policy: Arc<IdentityPolicy>,
}

/// All that a client may do by itself.
#[derive(Debug, Clone)]
pub(crate) struct Grants {
    /// The user or key for whom the client acts, as policies name them.
    pub(crate) principal: KeyId,
    /// Set if that is the root key or an access key.
    pub(crate) access: Option<Access>,
    pub(crate) policies: Vec<Attached>,
    /// What `policies` were when the client signed in through a provider, if they have changed since. The client has only the
    /// permissions that both give. Unlike a limit, these leave room for what a bucket's policy allows.
    pub(crate) at_sign_in: Option<Vec<Attached>>,
    /// One policy of each of these must allow a request, too.
    pub(crate) limits: Vec<Vec<Attached>>,
    /// Why the client may do nothing. A policy that is missing may have denied anything.
    pub(crate) suspension: Option<String>,
    /// See [`ServiceAccount::adds_only`](crate::auth::identity::ServiceAccount::adds_only).
    pub(crate) adds_only: bool,
}

/// What [`Grants`] say about a need.
pub(crate) enum Standing<'a> {
    Allowed(Place<'a>),
    /// The rights of the key for which the client acts decide.
    OfKey(&'a Access),
    /// No policy is about this action.
    Silent(&'static str),
    /// Nothing else can allow it. The text is a sentence.
    Refused(String),
}

/// For how much of a bucket an action is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Extent {
    Nothing,
    /// For some objects, or under some conditions.
    Part,
    Whole,
}

/// A statement of a policy.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a>(&'a Attached, &'a Rule);

impl fmt::Display for Place<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.1.title, self.0.origin)
    }
}

/// An action as policies write it.
pub(super) struct Spelled(pub(super) &'static str);

impl fmt::Display for Spelled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.0.contains(':') { "" } else { "s3:" }, self.0)
    }
}

fn rules(policies: &[Attached]) -> impl Iterator<Item = Place<'_>> {
    policies.iter().flat_map(|attached| attached.policy.rules().map(move |rule| Place(attached, rule)))
}

impl Grants {
    /// Those of a principal without rights.
    pub(crate) const fn empty(principal: KeyId) -> Self {
        Self {
            principal,
            access: None,
            policies: Vec::new(),
            at_sign_in: None,
            limits: Vec::new(),
            suspension: None,
            adds_only: false,
        }
    }

    /// The signer of the context must be the principal.
    pub(crate) fn standing(&self, need: &Need<'_>, context: &RequestContext<'_>) -> Standing<'_> {
        if let Some(why) = &self.suspension {
            return Standing::Refused(why.clone());
        }
        let resource = need.resource();
        for limit in &self.limits {
            match self.by(limit, need, &resource, context) {
                Standing::Allowed(_) | Standing::OfKey(_) => {}
                Standing::Silent(_) if self.locates_bucket(limit, need, context) => {}
                Standing::Silent(action) => {
                    let origin = limit.first().map_or("its policy", |attached| &attached.origin);
                    return Standing::Refused(format!(
                        "The access key is limited by {origin}, which does not allow {}.",
                        Spelled(action)
                    ));
                }
                refused @ Standing::Refused(_) => return refused,
            }
        }
        let current =
            self.access.as_ref().map_or_else(|| self.by(&self.policies, need, &resource, context), Standing::OfKey);
        let Some(earlier) = &self.at_sign_in else { return current };
        match (current, self.by(earlier, need, &resource, context)) {
            (current @ Standing::Refused(_), _) | (current, Standing::Allowed(_)) => current,
            (_, stricter) => stricter,
        }
    }

    /// Whether the need is that of HeadBucket, and the limit allows GetBucketLocation, which tells the same. No condition can allow
    /// HeadBucket to an access key for a prefix without also letting it list the whole bucket.
    fn locates_bucket(&self, limit: &[Attached], need: &Need<'_>, context: &RequestContext<'_>) -> bool {
        let location = need.of_action("GetBucketLocation");
        need.is_head_bucket() && matches!(self.by(limit, &location, &need.resource(), context), Standing::Allowed(_))
    }

    /// The resources that the Allow statements of the access key's own policies name, such as `photos/shared/*`.
    pub(crate) fn places_in_limits(&self) -> BTreeSet<&str> {
        let allowing = self.limits.iter().flat_map(|limit| rules(limit)).filter(|Place(_, rule)| !rule.denies());
        allowing.flat_map(|Place(_, rule)| rule.named_resources()).map(String::as_str).collect()
    }

    /// The sets of policies that can only take permissions away.
    fn restrictions(&self) -> impl Iterator<Item = &Vec<Attached>> {
        self.limits.iter().chain(&self.at_sign_in)
    }

    /// Why the client may not sign in or get temporary credentials, if so. That needs no Allow, unless one limits the lifetime.
    pub(crate) fn sts_refusal(&self, need: &Need<'_>, context: &RequestContext<'_>) -> Option<String> {
        let action = need.actions().next()?;
        let wanted = Actions::single(action);
        let is_met = |Place(_, rule): Place<'_>| {
            !rule.denies()
                && rule.limits_duration()
                && rule.has_one_of(wanted)
                && rule.applies(action, need, "", context)
        };
        let refusal = |policies: &Vec<Attached>| {
            let limiting = policies.iter().find(|attached| attached.policy.allows_limited_duration(action))?;
            (!rules(policies).any(is_met))
                .then(|| format!("The request does not meet the conditions on {action} in {}.", limiting.origin))
        };
        // A policy that is out of use during a suspension may have limited the lifetime.
        self.suspension
            .clone()
            .or_else(|| self.denial(need, context))
            .or_else(|| self.restrictions().chain([&self.policies]).find_map(refusal))
    }

    /// Whether the claims of a sign-in can change a decision.
    pub(crate) fn depend_on_claims(&self) -> bool {
        self.restrictions().flatten().chain(&self.policies).any(|attached| attached.policy.depends_on_claims())
    }

    /// What these policies say together.
    fn by<'a>(
        &self,
        policies: &'a [Attached],
        need: &Need<'_>,
        resource: &str,
        context: &RequestContext<'_>,
    ) -> Standing<'a> {
        if need.is_of_several() {
            let allows = |Place(_, rule): &Place<'_>| {
                !rule.denies() && need.actions().any(|action| rule.touches(action, need.bucket(), &self.principal))
            };
            return rules(policies).find(allows).map_or(Standing::Silent("DeleteObject"), Standing::Allowed);
        }
        let find = |action, denies| {
            let wanted = Actions::single(action);
            rules(policies).find(|Place(_, rule)| {
                rule.denies() == denies && rule.has_one_of(wanted) && rule.applies(action, need, resource, context)
            })
        };
        let needed = || need.actions().chain(context.actions_on_locks(need).into_iter().flatten());
        if let Some((action, place)) =
            needed().chain(context.action_on_tags(need)).find_map(|action| Some((action, find(action, true)?)))
        {
            return Standing::Refused(format!("{} is denied by {place}.", Spelled(action)));
        }
        let mut first = None;
        for action in needed() {
            let Some(place) = find(action, false) else { return Standing::Silent(action) };
            first.get_or_insert(place);
        }
        first.map_or_else(|| unreachable!("each need has an action"), Standing::Allowed)
    }

    /// Decides about an action that no bucket's policy is asked about. `by_key` says whether the rights of an access key allow it.
    /// Both results are sentences that say why.
    pub(crate) fn decide(
        &self,
        need: &Need<'_>,
        context: &RequestContext<'_>,
        by_key: impl Fn(&Access) -> bool,
    ) -> Result<String, String> {
        match self.standing(need, context) {
            Standing::Allowed(place) => Ok(format!("It is allowed by {place}.")),
            Standing::OfKey(access) if by_key(access) => {
                Ok(format!("The permissions of the access key {} include it.", self.principal))
            }
            Standing::OfKey(_) => {
                Err(format!("The permissions of the access key {} do not include it.", self.principal))
            }
            Standing::Silent(action) => Err(self.lack(action)),
            Standing::Refused(why) => Err(why),
        }
    }

    /// Whether a policy or a limit forbids what a user may otherwise do for themselves.
    pub(crate) fn forbids(&self, need: &Need<'_>, context: &RequestContext<'_>) -> Option<String> {
        if let Standing::Refused(why) = self.standing(need, context) { Some(why) } else { None }
    }

    /// Why a statement of a policy or a limit denies this, if one does.
    pub(crate) fn denial(&self, need: &Need<'_>, context: &RequestContext<'_>) -> Option<String> {
        self.restrictions().chain([&self.policies]).find_map(|policies| {
            if let Standing::Refused(why) = self.by(policies, need, &need.resource(), context) {
                Some(why)
            } else {
                None
            }
        })
    }

    /// Whether a statement allows this action for some bucket, and no limit rules that out. Denials do not count.
    pub(crate) fn allows_somewhere(&self, action: &str) -> bool {
        let allow = |policies: &[Attached]| {
            rules(policies).any(|Place(_, rule)| !rule.denies() && rule.has_one_of(Actions::single(action)))
        };
        self.restrictions().all(|limit| allow(limit))
            && self.access.as_ref().map_or_else(|| allow(&self.policies), |access| *access == Access::FULL)
    }

    /// The sentence for an action that nothing allows.
    pub(crate) fn lack(&self, action: &'static str) -> String {
        format!("No policy of the user {} allows {} here.", self.principal, Spelled(action))
    }

    /// Whether the client may do everything, and so may hand out any right.
    pub(crate) fn is_unlimited(&self) -> bool {
        let allow_all =
            |policies: &[Attached]| IdentityPolicy::allow_everything(policies.iter().map(|attached| &*attached.policy));
        self.suspension.is_none()
            && !self.adds_only
            && self.restrictions().all(|limit| allow_all(limit))
            && self.access.as_ref().map_or_else(|| allow_all(&self.policies), |access| *access == Access::FULL)
    }

    /// Whether the list of buckets shows this one to a client that may not list them all.
    pub(crate) fn sees(&self, bucket: &Bucket) -> bool {
        let shows = |policies: &[Attached]| {
            ["ListBucket", "GetBucketLocation"].into_iter().any(|action| {
                rules(policies).any(|Place(_, rule)| !rule.denies() && rule.touches(action, bucket, &self.principal))
                    && !rules(policies)
                        .any(|Place(_, rule)| rule.denies() && rule.covers(action, bucket, &self.principal))
            })
        };
        self.suspension.is_none()
            && self.restrictions().all(|limit| shows(limit))
            && self.access.as_ref().map_or_else(|| shows(&self.policies), |access| access.sees(bucket))
    }

    /// Whether the client may get round each retention in governance mode in this bucket, and so may pass that right on.
    pub(crate) fn governs(&self, bucket: &Bucket) -> bool {
        const ACTION: &str = "BypassGovernanceRetention";
        let allow = |policies: &[Attached]| {
            rules(policies).any(|Place(_, rule)| !rule.denies() && rule.covers(ACTION, bucket, &self.principal))
                && !rules(policies).any(|Place(_, rule)| rule.denies() && rule.touches(ACTION, bucket, &self.principal))
        };
        self.restrictions().all(|limit| allow(limit))
            && self.access.as_ref().map_or_else(|| allow(&self.policies), Access::manages_all_buckets)
    }

    /// For how much of the bucket the policies allow an action. This ignores a suspension, and a limited `access`.
    pub(crate) fn extent(&self, action: &str, bucket: &Bucket) -> Extent {
        let by = |policies: &[Attached]| {
            let of_rule = |rule: &Rule| {
                if rule.covers(action, bucket, &self.principal) {
                    Extent::Whole
                } else if rule.touches(action, bucket, &self.principal) {
                    Extent::Part
                } else {
                    Extent::Nothing
                }
            };
            let widest = |denies| {
                let chosen = rules(policies).filter(|Place(_, rule)| rule.denies() == denies);
                chosen.map(|Place(_, rule)| of_rule(rule)).max().unwrap_or(Extent::Nothing)
            };
            match widest(true) {
                Extent::Whole => Extent::Nothing,
                Extent::Part => widest(false).min(Extent::Part),
                Extent::Nothing => widest(false),
            }
        };
        let own = if self.access.is_some() { Extent::Whole } else { by(&self.policies) };
        self.restrictions().map(|limit| by(limit)).fold(own, Extent::min)
    }

    /// Whether a decision about this call can depend on the tags of an object.
    pub(crate) fn asks_for_tags(&self, call: &Call) -> bool {
        matches!(call, Call::Object { .. })
            && self
                .restrictions()
                .chain([&self.policies])
                .any(|policies| rules(policies).any(|Place(_, rule)| rule.asks_for_tags()))
    }
}

#[cfg(test)]
mod tests;
