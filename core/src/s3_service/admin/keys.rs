//! The calls about service accounts.
//!
//! A key never has more rights than the one that has made it, nor outlives what should have stopped that one. So only a user in
//! person makes and changes their own keys, and those of others only somebody with all rights.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Map, Value, json};

use super::policies::{accept, shown};
use super::users::secret_in;
use super::{Admin, Failure, MINIO_PATH, member, members, parsed, read_status, time};
use crate::auth::access_key::{AnyKeyId, KeyId};
use crate::auth::identity::{Identity, Name, Owner, ServiceAccount, SignIn};
use crate::base::time::WallTime;
use crate::catalog::query;
use crate::http::conditions::date;
use crate::s3::access::{EVERYTHING, IdentityPolicy, denied};
use crate::s3_service::Request;

/// The most keys that a user can make for themselves.
const MAX_OWN_KEYS: usize = 1000;

/// The longest name, and the longest description, in bytes.
const MAX_TEXT_BYTES: usize = 256;

/// The audit log, the history and `lode access check` use these words for clients other than service accounts.
const RESERVED_IDS: [&str; 3] = ["anonymous", "lifecycle", "root"];

type Accounts = BTreeMap<KeyId, ServiceAccount>;

fn no_such_key(id: &KeyId) -> Failure {
    Failure::named("XMinioInvalidIAMCredentials", 404, format!("The specified service account is not found: {id}."))
}

pub(super) fn check_text(text: &str) -> Result<(), Failure> {
    let is_valid = text.len() <= MAX_TEXT_BYTES && !text.contains(char::is_control);
    if is_valid {
        Ok(())
    } else {
        Err(Failure::invalid(format!(
            "A name or description can have at most {MAX_TEXT_BYTES} bytes, and no line breaks."
        )))
    }
}

/// The policy in a member of a body, which is a document or its text. An empty text stands for none. So does a document
/// without statements, but only from MinIO's clients: others would be surprised that it allows everything.
fn policy_in(request: &Request<'_>, value: &Value) -> Result<Option<String>, Failure> {
    let text = value.as_str().map_or_else(|| value.to_string(), String::from);
    let is_empty = |document: Value| {
        let is_blank = |(name, value): (&String, &Value)| {
            name == "Version"
                || (name == "Statement" && (value.is_null() || value.as_array().is_some_and(Vec::is_empty)))
        };
        document.is_null() || document.as_object().is_some_and(|elements| elements.iter().all(is_blank))
    };
    if value.is_null()
        || text.is_empty()
        || (request.head.target.starts_with(MINIO_PATH.as_bytes()) && text.parse().is_ok_and(is_empty))
    {
        Ok(None)
    } else {
        accept(text.as_bytes()).map(Some)
    }
}

impl Admin<'_> {
    /// Adds a key. With `backup`, which has lists of `buckets` and `prefixes`, it cannot destroy anything.
    pub(super) async fn add_key(&self) -> Result<Value, Failure> {
        let body = self.json()?;
        let target = member::<AnyKeyId>(&body, "targetUser")?.map(|id| id.0);
        let is_own = self.own_name().is_some_and(|own| target.as_ref().is_none_or(|target| target == own));
        self.require_unless_own(is_own)?;
        if !is_own {
            self.require_everything("this, because the new access key could have more permissions than its creator")?;
        }
        let owner = self.owner_named(target.as_ref()).await?;
        self.check_root(&owner)?;
        let chosen_id: Option<KeyId> = member(&body, "accessKey")?;
        let is_self_named = chosen_id.is_some() && !self.may_everything();
        let id = chosen_id.map_or_else(|| self.service.random_id(), Ok)?;
        if self.login.member.is_some() && RESERVED_IDS.iter().any(|reserved| id.as_str().eq_ignore_ascii_case(reserved))
        {
            return Err(Failure::named(
                "XMinioIAMServiceAccountNotAllowed",
                400,
                format!("The access key ID {id} is reserved: choose another."),
            ));
        }
        let secret = secret_in(&body, "secretKey")?.map_or_else(|| self.service.random_secret(), Ok)?;
        let mut account = ServiceAccount {
            policy: policy_in(self.request, &body["policy"])?,
            sign_in: self.sign_in_as(&owner),
            is_self_named,
            ..ServiceAccount::new(secret, owner, self.now())
        };
        self.describe_by(&mut account, &body, ["name", "description", "expiration"])?;
        if let Some(places) = body.get("backup").filter(|places| !places.is_null()) {
            if !places.is_object() {
                return Err(Failure::invalid("The field backup must be an object with lists of buckets and prefixes."));
            }
            let policy = IdentityPolicy::for_backups(&members(places, "buckets")?, &members(places, "prefixes")?)?;
            account.adds_only = true;
            if account.policy.replace(policy).is_some() {
                return Err(Failure::invalid("A backup key cannot have its own policy."));
            }
        }
        self.check_unused(&id).await?;
        if !self.may_everything() && self.accounts_of(&account.owner).await?.len() >= MAX_OWN_KEYS {
            return Err(Failure::invalid(format!(
                "A user can create at most {MAX_OWN_KEYS} access keys: delete some."
            )));
        }
        let taken =
            || Failure::named("XMinioIAMServiceAccountNotAllowed", 400, format!("The access key {id} is taken."));
        let new = Identity::ServiceAccount(account.clone());
        self.service
            .change_identity(&Name::Key(id.clone()), |old| old.map_or(Ok(Some(new.clone())), |_| Err(taken())))
            .await?;
        let expiration = time(account.expires.unwrap_or(WallTime::EPOCH));
        let credentials =
            json!({ "accessKey": id.as_str(), "secretKey": account.secret.expose(), "expiration": expiration });
        let mut answer = json!({ "credentials": credentials });
        let warnings = self.warn_about(&format!("the policy of the service account {id}"), account.policy.as_deref());
        if !warnings.is_empty() {
            answer["warnings"] = warnings.into();
        }
        Ok(answer)
    }

    /// The client's single sign-on, if the client acts for this owner.
    fn sign_in_as(&self, owner: &Owner) -> Option<SignIn> {
        self.login.member.as_ref().filter(|_| self.own_owner() == Some(owner))?.sign_in.clone()
    }

    pub(super) async fn update_key(&self) -> Result<Value, Failure> {
        let body = self.json()?;
        let (secret, policy) = (secret_in(&body, "newSecretKey")?, policy_in(self.request, &body["newPolicy"])?);
        let is_enabled = member::<String>(&body, "newStatus")?.map(|text| read_status(&text)).transpose()?;
        self.change_key(|old, is_own| {
            let mut new = old.clone();
            self.describe_by(&mut new, &body, ["newName", "newDescription", "newExpiration"])?;
            new.secret = secret.clone().unwrap_or(new.secret);
            // Otherwise a session could take over or widen an access key that a sign-in with more permissions has created.
            if is_own && (secret.is_some() || (!body["newPolicy"].is_null() && policy != old.policy)) {
                new.sign_in = self.sign_in_as(&old.owner);
            }
            new.is_enabled = is_enabled.unwrap_or(new.is_enabled);
            if !body["newPolicy"].is_null() {
                new.policy.clone_from(&policy);
            }
            if new.adds_only && new.policy != old.policy {
                return Err(Failure::invalid("A backup key's policy cannot be changed: create another access key."));
            }
            if !is_own && (secret.is_some() || (&new.policy, new.expires) != (&old.policy, old.expires)) {
                self.require_everything("this, because the access key could get more permissions than the caller has")?;
                self.check_root(&old.owner)?;
                if self.parameter::<KeyId>("accessKey")? == self.login.key.id {
                    return Err(denied("An access key cannot change its own secret, policy or expiration.").into());
                }
            }
            Ok(Some(new))
        })
        .await?;
        let id: KeyId = self.parameter("accessKey")?;
        self.warn_about(&format!("the policy of the service account {id}"), policy.as_deref());
        Ok(Value::Null)
    }

    pub(super) async fn remove_key(&self) -> Result<Value, Failure> {
        self.change_key(|_, _| Ok(None)).await
    }

    /// `edit` is told whether the key is the client's own. Who may not change it does not learn whether it exists.
    async fn change_key(
        &self,
        edit: impl Fn(&ServiceAccount, bool) -> Result<Option<ServiceAccount>, Failure>,
    ) -> Result<Value, Failure> {
        let id: KeyId = self.parameter("accessKey")?;
        let record = Name::Key(id.clone());
        let changed = self.service.change_identity(&record, |old| {
            let old = old.and_then(Identity::as_service_account);
            let is_own = self.own_name().is_some() && old.is_some_and(|old| Some(&old.owner) == self.own_owner());
            self.require_unless_own(is_own)?;
            edit(old.ok_or_else(|| no_such_key(&id))?, is_own).map(|new| new.map(Identity::ServiceAccount))
        });
        changed.await.map(|_| Value::Null)
    }

    pub(super) async fn describe_key(&self) -> Result<Value, Failure> {
        let id: KeyId = self.parameter("accessKey")?;
        self.service.rely_on_catalog().await?;
        let found = self.service.identity(&Name::Key(id.clone())).await?;
        let account = found.as_ref().and_then(Identity::as_service_account);
        self.require_unless_own(account.is_some_and(|account| Some(&account.owner) == self.own_owner()))?;
        let account = account.ok_or_else(|| no_such_key(&id))?;
        let mut described = self.row(&id, account);
        let policy = match &account.policy {
            Some(text) => shown(text),
            None => self.policy_of(&account.owner).await?,
        };
        described["policy"] = policy.to_string().into();
        (described["userType"], described["userProvider"]) = ("Service Account".into(), "builtin".into());
        Ok(described)
    }

    pub(super) async fn list_keys(&self) -> Result<Value, Failure> {
        let user = self.optional::<AnyKeyId>("user")?.map(|id| id.0);
        self.require_unless_own(user.as_ref().is_none_or(|user| user == self.principal()))?;
        let owner = self.owner_named(user.as_ref()).await?;
        let accounts = self.accounts_of(&owner).await?;
        let rows = accounts.iter().map(|(id, account)| self.row(id, account));
        Ok(json!({ "accounts": rows.collect::<Vec<_>>() }))
    }

    /// The keys of the named users, of all, or else the client's own. Temporary keys are not stored, so none is listed.
    pub(super) async fn list_keys_of_users(&self) -> Result<Value, Failure> {
        let named = self.request.head.parameters("users")?;
        let mut users = named
            .iter()
            .map(|name| parsed("user", name).map(|AnyKeyId(id)| id))
            .collect::<Result<BTreeSet<KeyId>, _>>()?;
        let asks_for_all = self.optional("all")? == Some(true);
        let is_own = !asks_for_all && users.iter().all(|user| user == self.principal());
        self.require_unless_own(is_own)?;
        if users.is_empty() && !asks_for_all {
            users.extend(self.name_of(&self.owner_named(None).await?));
        }
        let list_type = self.optional::<String>("listType")?.unwrap_or_default();
        let mut lists: BTreeMap<KeyId, Vec<Value>> = users.into_iter().map(|user| (user, Vec::new())).collect();
        let accounts = if is_own { self.own_accounts().await? } else { self.all_accounts().await? };
        for (id, account) in accounts {
            let Some(user) = self.name_of(&account.owner) else { continue };
            if asks_for_all || lists.contains_key(&user) {
                let row = (!matches!(&*list_type, "users-only" | "sts-only")).then(|| self.row(&id, &account));
                lists.entry(user).or_default().extend(row);
            }
        }
        let lists = lists
            .into_iter()
            .map(|(user, rows)| (user.to_string(), json!({ "serviceAccounts": rows, "stsKeys": null })));
        Ok(lists.collect::<Map<_, _>>().into())
    }

    /// Any user can cause this call, so it reads no other records.
    async fn accounts_of(&self, owner: &Owner) -> Result<Accounts, Failure> {
        self.service.rely_on_catalog().await?;
        let owned = self.service.query(query::service_accounts(owner)).await?;
        let account = |(name, identity): &(Name, Identity)| {
            Some((name.as_key()?.clone(), identity.as_service_account()?.clone()))
        };
        Ok(owned.iter().filter_map(account).collect())
    }

    /// An access key with limited permissions has none.
    async fn own_accounts(&self) -> Result<Accounts, Failure> {
        match self.own_owner() {
            Some(owner) => self.accounts_of(owner).await,
            None if self.may_everything() => self.accounts_of(&Owner::Root).await,
            None => Ok(Accounts::new()),
        }
    }

    /// All service accounts whose owners exist.
    async fn all_accounts(&self) -> Result<Accounts, Failure> {
        let all = self.service.identities().await?;
        let serials: BTreeMap<_, _> =
            all.iter().filter_map(|(name, identity)| Some((name.as_key()?, identity.as_user()?.serial))).collect();
        let exists = |account: &&ServiceAccount| match &account.owner {
            Owner::Root => true,
            Owner::User { name, serial } => serials.get(name) == Some(serial),
        };
        let account = |(name, identity): &(Name, Identity)| {
            let account = identity.as_service_account().filter(exists)?;
            Some((name.as_key()?.clone(), account.clone()))
        };
        Ok(all.iter().filter_map(account).collect())
    }

    pub(super) fn own_owner(&self) -> Option<&Owner> {
        self.login.member.as_ref()?.owner.as_ref()
    }

    /// Without a name, it is the client's own. An access key with all rights has those of the root key.
    async fn owner_named(&self, name: Option<&KeyId>) -> Result<Owner, Failure> {
        match (name.filter(|name| *name != self.principal()), self.own_owner()) {
            (None, Some(own)) => Ok(own.clone()),
            (Some(name), _) if !self.service.is_root(name.as_str()) => Ok(self.user(name).await?.as_owner(name)),
            (_, _) if self.may_everything() || name.is_some_and(|name| self.service.is_root(name.as_str())) => {
                Ok(Owner::Root)
            }
            (_, _) => {
                Err(denied("Only users and the root key can own service accounts, and this access key is neither.")
                    .into())
            }
        }
    }

    /// A key of the root key would outlive the user or key that has made it.
    pub(super) fn check_root(&self, owner: &Owner) -> Result<(), Failure> {
        if *owner == Owner::Root && self.login.member.is_some() {
            Err(denied(
                "A user, a service account or a temporary access key cannot create or change the root key's \
                 service accounts.",
            )
            .into())
        } else {
            Ok(())
        }
    }

    fn name_of(&self, owner: &Owner) -> Option<KeyId> {
        match owner {
            Owner::Root => self.service.config.root.as_ref().map(|root| root.id.clone()),
            Owner::User { name, .. } => Some(name.clone()),
        }
    }

    /// Sets the name, the description and the end from the members of a body with these names. 1970 stands for no end.
    fn describe_by(
        &self,
        account: &mut ServiceAccount,
        body: &Value,
        [name, description, end]: [&str; 3],
    ) -> Result<(), Failure> {
        for (member_name, field) in [(name, &mut account.name), (description, &mut account.description)] {
            if let Some(text) = member::<String>(body, member_name)? {
                check_text(&text)?;
                *field = text;
            }
        }
        if let Some(text) = member::<String>(body, end)? {
            let end = date::read(&text).filter(|end| *end == WallTime::EPOCH || *end > self.now());
            let end = end.ok_or_else(|| {
                Failure::invalid("The expiration must be a time in the future, such as 2030-01-31T00:00:00Z.")
            })?;
            account.expires = Some(end).filter(|end| *end != WallTime::EPOCH);
        }
        Ok(())
    }

    fn row(&self, id: &KeyId, account: &ServiceAccount) -> Value {
        json!({
            "accessKey": id.as_str(),
            "parentUser": self.name_of(&account.owner).as_ref().map(KeyId::as_str),
            "accountStatus": if account.is_enabled { "on" } else { "off" },
            "impliedPolicy": account.policy.is_none(),
            "name": account.name,
            "description": account.description,
            "expiration": time(account.expires.unwrap_or(WallTime::EPOCH)),
            "backup": account.adds_only,
        })
    }

    /// The statements of all policies that an owner has, as one policy.
    pub(super) async fn policy_of(&self, owner: &Owner) -> Result<Value, Failure> {
        let Owner::User { name, .. } = owner else { return Ok(shown(EVERYTHING)) };
        let user = self.user(name).await?;
        let (mut names, mut statements) = (user.policies, Vec::new());
        for group in user.groups {
            let found = self.service.identity(&Name::Group(group)).await?;
            names.extend(
                found.as_ref().and_then(Identity::as_group).into_iter().flat_map(|group| group.policies.clone()),
            );
        }
        for name in &names {
            statements
                .extend(shown(&self.policy(name).await?.text)["Statement"].as_array().cloned().unwrap_or_default());
        }
        Ok(json!({ "Version": "2012-10-17", "Statement": statements }))
    }
}
