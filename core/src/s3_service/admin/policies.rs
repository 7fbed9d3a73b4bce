//! The calls about named policies, and about who has them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Map, Value, json};

use super::users::refuse_sign_on;
use super::{Admin, Failure, member, members, texts, time};
use crate::auth::access_key::KeyId;
use crate::auth::identity::{Identity, Label, MAX_ATTACHED, Name, NamedPolicy};
use crate::base::time::WallTime;
use crate::s3::access::{BUILT_IN, IdentityPolicy};
use crate::s3::declared::packed;
use crate::s3::error::S3Error;
use crate::s3_service::identities::built_in;

/// Who can have policies.
enum Holder {
    User(KeyId),
    Group(Label),
}

fn no_such_policy(name: &Label) -> Failure {
    Failure::named("XMinioAdminNoSuchPolicy", 404, format!("The canned policy does not exist: {name}."))
}

/// The text to store for a policy that a client has sent.
pub(super) fn accept(text: &[u8]) -> Result<String, Failure> {
    match IdentityPolicy::read(text) {
        Ok(_) => Ok(packed(&String::from_utf8_lossy(text))),
        Err(error) => Err(Failure { name: Some("XMinioMalformedIAMPolicy"), status: 400, error }),
    }
}

/// A stored policy as MinIO shows it: with a list wherever one may stand.
pub(super) fn shown(text: &str) -> Value {
    fn listed(value: &mut Value) -> &mut [Value] {
        if !value.is_array() {
            *value = Value::Array([value.take()].into());
        }
        value.as_array_mut().map_or(&mut [], Vec::as_mut_slice)
    }
    let mut document: Value = text.parse().unwrap_or_default();
    for statement in document.get_mut("Statement").map(listed).unwrap_or_default() {
        for name in ["Action", "NotAction", "Resource", "NotResource"] {
            statement.get_mut(name).map(listed);
        }
    }
    document
}

/// The policies of a user or group.
fn policies_of(identity: &Identity) -> Option<&BTreeSet<Label>> {
    identity.as_user().map(|user| &user.policies).or_else(|| identity.as_group().map(|group| &group.policies))
}

impl Admin<'_> {
    pub(super) async fn policy(&self, name: &Label) -> Result<NamedPolicy, Failure> {
        self.service.rely_on_catalog().await?;
        let record = Name::Policy(name.clone());
        let found = self.service.identity(&record).await?.or_else(|| built_in(&record));
        found.as_ref().and_then(Identity::as_policy).cloned().ok_or_else(|| no_such_policy(name))
    }

    pub(super) async fn add_policy(&self) -> Result<Value, Failure> {
        let name: Label = self.parameter("name")?;
        let text = accept(&self.body)?;
        let replace = |old: Option<&Identity>| Ok::<_, S3Error>(Some(with_text(old, &text, self.now())));
        self.service.change_identity(&Name::Policy(name.clone()), replace).await?;
        let warnings = self.warn_about(&format!("the policy {name}"), Some(&text));
        Ok(if warnings.is_empty() { Value::Null } else { json!({ "warnings": warnings }) })
    }

    /// Logs and returns the warnings about a policy that was just stored.
    pub(super) fn warn_about(&self, subject: &str, text: Option<&str>) -> Vec<String> {
        let warnings = text.map(IdentityPolicy::warnings).unwrap_or_default();
        self.service.log_warnings(subject, &warnings);
        warnings
    }

    pub(super) async fn describe_policy(&self) -> Result<Value, Failure> {
        let name = self.parameter("name")?;
        let NamedPolicy { text, created, updated } = self.policy(&name).await?;
        Ok(match self.optional::<u8>("v")? {
            Some(2) if updated == WallTime::EPOCH => json!({ "PolicyName": name.as_str(), "Policy": shown(&text) }),
            Some(2) => {
                json!({ "PolicyName": name.as_str(), "Policy": shown(&text), "CreateDate": time(created), "UpdateDate": time(updated) })
            }
            Some(_) | None => shown(&text),
        })
    }

    pub(super) async fn list_policies(&self) -> Result<Value, Failure> {
        let all = self.service.identities().await?;
        let stored = all
            .iter()
            .filter_map(|(name, identity)| Some((name.label()?.as_str(), identity.as_policy()?.text.as_str())));
        Ok(BUILT_IN
            .into_iter()
            .chain(stored)
            .map(|(name, text)| (name.into(), shown(text)))
            .collect::<Map<_, _>>()
            .into())
    }

    /// As in MinIO, it is no error if there is no such policy.
    pub(super) async fn remove_policy(&self) -> Result<Value, Failure> {
        let (name, all): (Label, _) = (self.parameter("name")?, self.service.identities().await?);
        let record = Name::Policy(name.clone());
        if built_in(&record).is_some() && all.iter().all(|(other, _)| *other != record) {
            return Err(Failure::invalid(format!(
                "The policy {name} is built in. It can be replaced, but not removed."
            )));
        }
        // Who signs on gets their policies anew with each login.
        let is_own = |identity: &Identity| identity.as_user().is_none_or(|user| user.sign_on.is_none());
        let holder = all
            .iter()
            .find(|(_, identity)| is_own(identity) && policies_of(identity).is_some_and(|all| all.contains(&name)));
        if let Some((holder, _)) = holder {
            let holder = holder.as_key().map_or_else(|| holder.to_string(), |user| format!("user {user}"));
            return Err(Failure::named(
                "XMinioIAMPolicyInUse",
                400,
                format!("The policy cannot be removed, as it is in use by the {holder}."),
            ));
        }
        // A missing policy would take all rights from them.
        for (person, _) in
            all.iter().filter(|(_, identity)| policies_of(identity).is_some_and(|all| all.contains(&name)))
        {
            let without = |old: Option<&Identity>| {
                let mut new = old.cloned();
                if let Some(Identity::User(user)) = &mut new {
                    user.policies.remove(&name);
                }
                Ok::<_, S3Error>(new)
            };
            self.service.in_steps().change_identity(person, without).await?;
        }
        self.service.change_identity(&record, |_| Ok::<_, S3Error>(None)).await?;
        Ok(Value::Null)
    }

    pub(super) async fn attach_policies(&self) -> Result<Value, Failure> {
        let (holder, named) = self.attachment()?;
        for name in &named {
            self.policy(name).await?;
        }
        let before = self.change_policies(&holder, |all| all.extend(named.iter().cloned())).await?;
        self.changed("policiesAttached", texts(named.difference(&before)))
    }

    pub(super) async fn detach_policies(&self) -> Result<Value, Failure> {
        let (holder, named) = self.attachment()?;
        let before = self.change_policies(&holder, |all| all.retain(|name| !named.contains(name))).await?;
        self.changed("policiesDetached", texts(named.intersection(&before)))
    }

    /// Replaces all policies of a user or group.
    pub(super) async fn set_policies(&self) -> Result<Value, Failure> {
        let named = Label::all_in(&self.optional::<String>("policyName")?.unwrap_or_default())
            .map_err(|error| Failure::invalid(error.to_string()))?;
        let holder = match self.optional("isGroup")? {
            Some(true) => Holder::Group(self.parameter("userOrGroup")?),
            Some(false) | None => Holder::User(self.parameter("userOrGroup")?),
        };
        for name in &named {
            self.policy(name).await?;
        }
        self.change_policies(&holder, |all| all.clone_from(&named)).await.map(|_| Value::Null)
    }

    /// Who has which policy, for the users, groups and policies that the query names. Without any, it is for all policies.
    pub(super) async fn list_attachments(&self) -> Result<Value, Failure> {
        let (head, all) = (&self.request.head, self.service.identities().await?);
        let [users, groups, policies] =
            [head.parameters("user")?, head.parameters("group")?, head.parameters("policy")?];
        let asks_for_all = users.is_empty() && groups.is_empty() && policies.is_empty();
        let (mut of_users, mut of_groups, mut holders) = (Vec::new(), Vec::new(), BTreeMap::<_, [Vec<&str>; 2]>::new());
        let of_group = |group: &Label| {
            let at = all.binary_search_by(|(name, _)| name.cmp(&Name::Group(group.clone()))).ok()?;
            let attached = policies_of(&all.get(at)?.1).filter(|attached| !attached.is_empty())?;
            Some(json!({ "group": group.as_str(), "policies": texts(attached) }))
        };
        for (name, identity) in &all {
            let Some(attached) = policies_of(identity) else { continue };
            let (is_group, name) =
                name.as_key().map_or_else(|| (true, name.label().map_or("", Label::as_str)), |id| (false, id.as_str()));
            let (kind, asked, rows) =
                if is_group { ("group", &groups, &mut of_groups) } else { ("user", &users, &mut of_users) };
            if asked.iter().any(|asked| asked == name) {
                let inherited: Vec<_> =
                    identity.as_user().into_iter().flat_map(|user| &user.groups).filter_map(of_group).collect();
                let has_any = !attached.is_empty() || !inherited.is_empty();
                rows.extend(
                    has_any.then(|| json!({ kind: name, "policies": texts(attached), "memberOfMappings": inherited })),
                );
            }
            for policy in
                attached.iter().filter(|policy| asks_for_all || policies.iter().any(|asked| asked == policy.as_str()))
            {
                holders.entry(policy.as_str()).or_default()[usize::from(is_group)].push(name);
            }
        }
        let of_policies: Vec<_> = holders
            .iter()
            .map(|(policy, [users, groups])| json!({ "policy": policy, "users": users, "groups": groups }))
            .collect();
        Ok(
            json!({ "timestamp": time(self.now()), "userMappings": of_users, "groupMappings": of_groups, "policyMappings": of_policies }),
        )
    }

    fn attachment(&self) -> Result<(Holder, BTreeSet<Label>), Failure> {
        let body = self.json()?;
        let named: BTreeSet<Label> = members(&body, "policies")?.into_iter().collect();
        match (member(&body, "user")?, member(&body, "group")?) {
            (Some(user), None) if !named.is_empty() => Ok((Holder::User(user), named)),
            (None, Some(group)) if !named.is_empty() => Ok((Holder::Group(group), named)),
            (_, _) => Err(Failure::invalid("Name at least one policy, and either a user or a group.")),
        }
    }

    /// Returns the policies from before.
    async fn change_policies(
        &self,
        holder: &Holder,
        edit: impl Fn(&mut BTreeSet<Label>),
    ) -> Result<BTreeSet<Label>, Failure> {
        let edit = |all: &mut BTreeSet<Label>| {
            edit(all);
            if all.len() > MAX_ATTACHED {
                Err(Failure::invalid(format!("A user or group can have at most {MAX_ATTACHED} policies.")))
            } else {
                Ok(())
            }
        };
        Ok(match holder {
            Holder::User(name) => {
                self.change_user(name, |user| refuse_sign_on(name, user).and_then(|()| edit(&mut user.policies)))
                    .await?
                    .policies
            }
            Holder::Group(name) => self.change_group(name, |group| edit(&mut group.policies)).await?.policies,
        })
    }

    /// `mc` takes the error for success, and scripts look for its code.
    fn changed(&self, member: &str, names: Vec<String>) -> Result<Value, Failure> {
        if names.is_empty() {
            return Err(Failure::named(
                "XMinioAdminPolicyChangeAlreadyApplied",
                400,
                "The specified policy change is already in effect.",
            ));
        }
        Ok(json!({ member: names, "updatedAt": time(self.now()) }))
    }
}

/// The policy that replaces `old`.
pub(super) fn with_text(old: Option<&Identity>, text: &str, now: WallTime) -> Identity {
    let (created, updated) = old.and_then(Identity::as_policy).map_or((now, now), |old| (old.created, old.updated));
    Identity::Policy(NamedPolicy { text: text.into(), created, updated })
}
