//! The admin calls that add, describe, disable and remove users.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt::Display;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{
    Admin, Failure, TextField, comma_separated, label_names, parse_text, parsed, read_fields, read_status, status, time,
};
use crate::auth::access_key::{AccessKeyError, KeyId, SecretKey};
use crate::auth::identity::{Identity, Name, Owner, User};
use crate::auth::openid::is_id_of_person;
use crate::base::json::to_value;
use crate::catalog::query;
use crate::object::Bucket;
use crate::object::event::SSO_PREFIX;
use crate::s3::access::{BucketPolicy, denied};
use crate::s3::call::BucketSetting;
use crate::s3::error::S3Error;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AddUserRequest {
    secret_key: TextField,
    status: TextField,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct UserInfo<'a> {
    /// The names of all attached policies, separated by commas.
    policy_name: String,
    status: &'static str,
    member_of: Vec<String>,
    updated_at: String,
    /// The name that the identity provider gives a single sign-on user.
    signs_on_as: Option<&'a str>,
    /// Whether a single sign-on user has no permissions because their provider was removed or its settings have changed.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    suspended: bool,
}

pub(super) fn no_such_user(name: &impl Display) -> Failure {
    Failure::named("XMinioAdminNoSuchUser", 404, format!("The specified user does not exist: {name}."))
}

/// Parses and validates the secret key in a field of a request body.
pub(super) fn parse_secret(name: &str, field: &TextField) -> Result<Option<SecretKey>, Failure> {
    match parse_text::<String>(name, field)?.map(SecretKey::new) {
        Some(secret) if !secret.is_sound() => Err(Failure::named(
            "XMinioAdminInvalidSecretKey",
            400,
            format!("The secret key is invalid: {}.", AccessKeyError::Secret),
        )),
        secret => Ok(secret),
    }
}

/// Refuses to change the policies or groups of a single sign-on user, because their identity provider determines those.
pub(super) fn refuse_sso_user(name: &KeyId, user: &User) -> Result<(), Failure> {
    let Some(sign_on) = &user.sign_on else { return Ok(()) };
    Err(Failure::invalid(format!(
        "{name} is {}, who signs in through an identity provider. The provider determines their permissions.",
        sign_on.name
    )))
}

impl Admin<'_> {
    pub(super) async fn user(&self, name: &KeyId) -> Result<User, Failure> {
        self.service.rely_on_catalog().await?;
        let found = self.service.identity(&Name::Key(name.clone())).await?;
        found.as_ref().and_then(Identity::as_user).cloned().ok_or_else(|| no_such_user(name))
    }

    /// Changes an existing user, and returns the record from before the change.
    pub(super) async fn change_user(
        &self,
        name: &KeyId,
        edit: impl Fn(&mut User) -> Result<(), Failure>,
    ) -> Result<User, Failure> {
        let record = Name::Key(name.clone());
        let changed = self.service.change_identity(&record, |old| {
            let mut user = old.and_then(Identity::as_user).cloned().ok_or_else(|| no_such_user(name))?;
            edit(&mut user).map(|()| Some(Identity::User(user)))
        });
        let old = changed.await?.old;
        old.as_ref().and_then(Identity::as_user).cloned().ok_or_else(|| no_such_user(name))
    }

    /// Refuses an ID for a new user or service account if it belongs to the root key, a single sign-on user or an access key.
    pub(super) async fn check_unused(&self, id: &KeyId) -> Result<(), Failure> {
        let other = if self.service.is_root(id.as_str()) {
            "the root key"
        } else if is_id_of_person(id) {
            "a single sign-on user"
        } else if self.service.query(query::access_keys(Some(id.clone()))).await?.is_empty() {
            return Ok(());
        } else {
            "an access key"
        };
        Err(Failure::named("XMinioInvalidIAMCredentials", 403, format!("{id} is the id of {other}: choose another.")))
    }

    /// Refuses new users to whom a bucket policy already grants permissions, because that policy was written for somebody else
    /// of the same name. The policies of the buckets in `except` are ignored.
    /// `add_location` can add to the error where the name was given, such as the line of a file.
    pub(super) async fn refuse_inherited_permissions(
        &self,
        names: &[&KeyId],
        except: &BTreeSet<&Bucket>,
        add_location: impl Fn(&KeyId, Failure) -> Failure,
    ) -> Result<(), Failure> {
        for record in self.service.query(query::bucket_records(None)).await? {
            let settings = self.service.query(query::bucket_configuration(record.bucket.clone())).await?;
            if except.contains(&record.bucket) {
                continue;
            }
            let text = settings.as_ref().and_then(|settings| settings.get(BucketSetting::Policy.name()));
            let policy = text.and_then(|text| BucketPolicy::read(text.as_bytes(), &record.bucket).ok());
            if let Some(name) = policy.and_then(|policy| names.iter().find(|name| policy.allows_by_name(name))) {
                let refusal = Failure::invalid(format!(
                    "The policy of the bucket {} grants permissions to {name}, and a new user must not inherit \
                     them. Take the name out of that policy first, or choose another.",
                    record.bucket
                ));
                return Err(add_location(name, refusal));
            }
        }
        Ok(())
    }

    /// Adds a user. If the user exists, it sets their secret key and status, and keeps everything else.
    pub(super) async fn add_user(&self) -> Result<Value, Failure> {
        let name: KeyId = self.parameter("accessKey")?;
        let body: AddUserRequest = read_fields(&self.json()?)?;
        let is_own = self.own_name() == Some(&name);
        self.require_unless_own(is_own)?;
        let secret = parse_secret("secretKey", &body.secret_key)?
            .ok_or_else(|| Failure::named("XMinioAdminInvalidSecretKey", 400, "The secret key is missing."))?;
        let is_enabled = match parse_text::<String>("status", &body.status)? {
            Some(text) => read_status(&text)?,
            None => true,
        };
        self.check_unused(&name).await?;
        let record = Name::Key(name.clone());
        if self.service.identity(&record).await?.is_none() {
            self.refuse_inherited_permissions(&[&name], &BTreeSet::new(), |_, refusal| refusal).await?;
        }
        // The random number is the user's serial, which tells them from earlier users with the same name.
        let new = User::new(secret.clone(), self.service.host.random(), self.now());
        let changed = self.service.change_identity(&record, |old| {
            let caller = if is_own { self.own_owner() } else { None };
            let user = match (old, caller) {
                // The client may have been disabled or deleted a moment ago, and must not undo that.
                (Some(Identity::User(user)), Some(own)) if user.is_enabled && user.as_owner(&name) == *own => {
                    user.clone()
                }
                (_, Some(_)) => return Err(Failure::from(denied("This user was disabled or deleted."))),
                (Some(Identity::User(user)), None) => User { is_enabled, ..user.clone() },
                (None, None) => User { is_enabled, ..new.clone() },
                (Some(_), None) => {
                    return Err(Failure::named(
                        "XMinioInvalidIAMCredentials",
                        403,
                        format!(
                            "{name} is the id of a service account: choose another, or run `lode key delete {name}`."
                        ),
                    ));
                }
            };
            Ok(Some(Identity::User(User { secret: secret.clone(), ..user })))
        });
        changed.await.map(|_| Value::Null)
    }

    pub(super) async fn describe_user(&self) -> Result<Value, Failure> {
        let text: String = self.parameter("accessKey")?;
        self.require_unless_own(self.own_name().is_some_and(|own| own.as_str() == text))?;
        let name = self.user_id(&text).await?;
        self.describe(&name, &self.user(&name).await?).await
    }

    async fn describe(&self, name: &KeyId, user: &User) -> Result<Value, Failure> {
        let suspended = self.service.is_suspended(name, user).await?;
        Ok(to_value(&UserInfo {
            policy_name: comma_separated(&user.policies),
            status: status(user.is_enabled),
            member_of: label_names(&user.groups),
            updated_at: time(user.updated),
            signs_on_as: user.sign_on.as_ref().map(|sign_on| sign_on.name.as_str()),
            suspended,
        }))
    }

    pub(super) async fn list_users(&self) -> Result<Value, Failure> {
        let mut users = Map::new();
        for (name, identity) in &self.service.identities().await? {
            if let Some((name, user)) = name.as_key().zip(identity.as_user()) {
                users.insert(name.to_string(), self.describe(name, user).await?);
            }
        }
        Ok(users.into())
    }

    /// Enables or disables a user. A single sign-on user may be named without `sso:` if no local user has that name.
    pub(super) async fn set_user_status(&self) -> Result<Value, Failure> {
        let is_enabled = read_status(&self.parameter::<String>("status")?)?;
        let change = |user: &mut User| {
            user.is_enabled = is_enabled;
            Ok(())
        };
        let text: String = self.parameter("accessKey")?;
        let is_local = match text.parse() {
            Ok(id) => matches!(self.service.identity(&Name::Key(id)).await?, Some(Identity::User(_))),
            Err(_) => false,
        };
        let person = if is_local || text.starts_with(SSO_PREFIX) { None } else { self.person_named(&text).await? };
        let name = self.other_user(person.as_ref().map_or(&text, KeyId::as_str)).await?;
        self.change_user(&name, change).await.map(|_| Value::Null)
    }

    /// Removes a user. Their service accounts stop working as soon as the user's record is gone. They are deleted afterwards,
    /// and repeating an interrupted call deletes the remaining ones.
    pub(super) async fn remove_user(&self) -> Result<Value, Failure> {
        let service = self.service;
        let name = self.other_user(&self.parameter::<String>("accessKey")?).await?;
        let unless_user = |old: Option<&Identity>| Ok::<_, S3Error>(old.filter(|old| old.as_user().is_none()).cloned());
        let old = service.change_identity(&Name::Key(name.clone()), unless_user).await?.old;
        let all = service.identities().await?;
        // A new user of the same name may have been created meanwhile. Their service accounts must stay.
        let successor = all
            .iter()
            .find(|(record, _)| record.as_key() == Some(&name))
            .and_then(|(_, user)| Some(user.as_user()?.as_owner(&name)));
        let is_orphan = |identity: &&Identity| {
            identity.as_service_account().is_some_and(|account| {
                matches!(&account.owner, Owner::User { name: owner, .. } if *owner == name)
                    && Some(&account.owner) != successor.as_ref()
            })
        };
        let began_in = service.catalog_generation();
        let steps = service.in_steps();
        for (key, _) in all.iter().filter(|(_, identity)| is_orphan(&identity)) {
            steps.change_identity(key, |old| Ok::<_, S3Error>(old.filter(|old| !is_orphan(old)).cloned())).await?;
        }
        service.after_steps(began_in, Ok(())).await?;
        old.as_ref().and_then(Identity::as_user).map(|_| Value::Null).ok_or_else(|| no_such_user(&name))
    }

    /// Reads a user's ID, or `sso:NAME`.
    pub(super) async fn user_id(&self, text: &str) -> Result<KeyId, Failure> {
        let Some(name) = text.strip_prefix(SSO_PREFIX) else { return parsed("accessKey", text) };
        self.person_named(name).await?.ok_or_else(|| no_such_user(&text))
    }

    /// The single sign-on user who had this name at their latest sign-in.
    async fn person_named(&self, wanted: &str) -> Result<Option<KeyId>, Failure> {
        let all = self.service.identities().await?;
        let has_name = |user: &User| user.sign_on.as_ref().is_some_and(|sign_on| sign_on.name == wanted);
        let named = all.iter().filter(|(_, identity)| identity.as_user().is_some_and(has_name));
        let ids: Vec<_> = named.filter_map(|(name, _)| name.as_key()).collect();
        if ids.len() > 1 {
            let listed: Vec<_> = ids.iter().take(10).map(|id| id.as_str()).collect();
            return Err(Failure::invalid(format!(
                "Several users sign in as {wanted}. Name one by their ID: {}.",
                listed.join(", ")
            )));
        }
        Ok(ids.first().copied().cloned())
    }

    /// Resolves the user to disable or delete. It refuses the caller, so that nobody locks themselves out.
    async fn other_user(&self, text: &str) -> Result<KeyId, Failure> {
        let name = self.user_id(text).await?;
        if name == *self.principal() {
            Err(Failure::invalid("You cannot disable or delete yourself."))
        } else {
            Ok(name)
        }
    }
}
