//! The admin calls that store, describe and remove named policies, which MinIO calls canned policies.

mod attachments;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::{Map, Value};

pub(super) use self::attachments::Holder;
use super::{Admin, Failure, MINIO_PATH, time};
use crate::auth::identity::{Identity, Label, Name, NamedPolicy};
use crate::base::json::to_value;
use crate::base::time::WallTime;
use crate::s3::access::{BUILT_IN, IdentityPolicy, PolicyTypo};
use crate::s3::declared::packed;
use crate::s3::error::S3Error;
use crate::s3_service::Request;
use crate::s3_service::identities::built_in;

#[derive(Serialize)]
struct AddPolicyResponse {
    warnings: Vec<String>,
}

/// The response to `info-canned-policy?v=2`. A built-in policy has no dates.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PolicyInfo<'a> {
    policy_name: &'a str,
    policy: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    create_date: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    update_date: Option<String>,
}

fn no_such_policy(name: &Label) -> Failure {
    Failure::named("XMinioAdminNoSuchPolicy", 404, format!("The canned policy does not exist: {name}."))
}

/// Validates a policy that a client has sent, and returns the text to store.
pub(super) fn validate_policy(request: &Request<'_>, text: &[u8]) -> Result<String, Failure> {
    let malformed = |error| Failure { name: Some("XMinioMalformedIAMPolicy"), status: 400, error };
    IdentityPolicy::read(text).map_err(malformed)?;
    // Scripts that were written for MinIO run unattended, and may name actions of a release that Lode does not know.
    if !request.head.target.starts_with(MINIO_PATH.as_bytes()) {
        PolicyTypo::refuse(text).map_err(malformed)?;
    }
    Ok(packed(&String::from_utf8_lossy(text)))
}

/// Parses a stored policy, and wraps each single statement, action and resource in a list, as MinIO does.
pub(super) fn policy_document(text: &str) -> Value {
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
        // This fails if the catalog is stale, because it may then contain permissions that were revoked since.
        self.service.rely_on_catalog().await?;
        let record = Name::Policy(name.clone());
        let found = self.service.identity(&record).await?.or_else(|| built_in(&record));
        found.as_ref().and_then(Identity::as_policy).cloned().ok_or_else(|| no_such_policy(name))
    }

    pub(super) async fn add_policy(&self) -> Result<Value, Failure> {
        let name: Label = self.parameter("name")?;
        let text = validate_policy(self.request, &self.body)?;
        let replace = |old: Option<&Identity>| Ok::<_, S3Error>(Some(policy_record(old, &text, self.now())));
        self.service.change_identity(&Name::Policy(name.clone()), replace).await?;
        let warnings = self.warn_about(&format!("the policy {name}"), Some(&text));
        Ok(if warnings.is_empty() { Value::Null } else { to_value(&AddPolicyResponse { warnings }) })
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
        let policy = policy_document(&text);
        if self.optional::<u8>("v")? != Some(2) {
            return Ok(policy);
        }
        let has_dates = updated != WallTime::EPOCH;
        Ok(to_value(&PolicyInfo {
            policy_name: name.as_str(),
            policy,
            create_date: has_dates.then(|| time(created)),
            update_date: has_dates.then(|| time(updated)),
        }))
    }

    pub(super) async fn list_policies(&self) -> Result<Value, Failure> {
        let all = self.service.identities().await?;
        let stored = all
            .iter()
            .filter_map(|(name, identity)| Some((name.label()?.as_str(), identity.as_policy()?.text.as_str())));
        // A stored policy comes later, and so replaces a built-in one of the same name.
        Ok(BUILT_IN
            .into_iter()
            .chain(stored)
            .map(|(name, text)| (name.into(), policy_document(text)))
            .collect::<Map<_, _>>()
            .into())
    }

    /// Removes a policy that no local user or group has. As in MinIO, it is not an error if the policy does not exist.
    pub(super) async fn remove_policy(&self) -> Result<Value, Failure> {
        let name: Label = self.parameter("name")?;
        let all = self.service.identities().await?;
        let record = Name::Policy(name.clone());
        if built_in(&record).is_some() && all.iter().all(|(other, _)| *other != record) {
            return Err(Failure::invalid(format!(
                "The policy {name} is built in. It can be replaced, but not removed."
            )));
        }
        // Single sign-on users get their policies anew at each sign-in, so they do not prevent the removal.
        let is_local = |identity: &Identity| identity.as_user().is_none_or(|user| user.sign_on.is_none());
        let has_policy = |identity: &Identity| policies_of(identity).is_some_and(|attached| attached.contains(&name));
        let holder = all.iter().find(|(_, identity)| is_local(identity) && has_policy(identity));
        if let Some((holder, _)) = holder {
            let holder = holder.as_key().map_or_else(|| holder.to_string(), |user| format!("user {user}"));
            return Err(Failure::named(
                "XMinioIAMPolicyInUse",
                400,
                format!("The policy cannot be removed, as it is in use by the {holder}."),
            ));
        }
        let began_in = self.service.catalog_generation();
        // Detach it from the single sign-on users first, because a user with a missing policy loses all permissions.
        for (person, _) in all.iter().filter(|(_, identity)| has_policy(identity)) {
            let without = |old: Option<&Identity>| {
                let mut new = old.cloned();
                if let Some(Identity::User(user)) = &mut new {
                    user.policies.remove(&name);
                }
                Ok::<_, S3Error>(new)
            };
            self.service.in_steps().change_identity(person, without).await?;
        }
        self.service.in_steps().change_identity(&record, |_| Ok::<_, S3Error>(None)).await?;
        self.service.after_steps(began_in, Ok(())).await?;
        Ok(Value::Null)
    }
}

/// Returns the record of a policy with this text. It keeps the dates of the `old` record, if there is one.
pub(super) fn policy_record(old: Option<&Identity>, text: &str, now: WallTime) -> Identity {
    let (created, updated) = old.and_then(Identity::as_policy).map_or((now, now), |old| (old.created, old.updated));
    Identity::Policy(NamedPolicy { text: text.into(), created, updated })
}
