//! The admin calls that manage service accounts, which are access keys that act for a user or for the root key.
//!
//! A new access key must not have more permissions than its creator, and must not keep working after its creator was stopped. So
//! users must sign the request themselves to create or change their own access keys. Doing so for somebody else needs all permissions.
//!
//! A login has a `member` if it is that of a user, a service account or a temporary access key. The root key and *ordinary*
//! access keys, which have no owner, have none.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::policies::{policy_document, validate_policy};
use super::users::parse_secret;
use super::{
    Admin, Failure, ListField, MINIO_PATH, TextField, parse_list, parse_text, parsed, read_fields, read_status, time,
};
use crate::auth::access_key::{AnyKeyId, KeyId};
use crate::auth::identity::{Identity, Name, Owner, ServiceAccount, SignIn};
use crate::base::json::to_value;
use crate::base::time::WallTime;
use crate::catalog::query;
use crate::http::conditions::date;
use crate::s3::access::{EVERYTHING, IdentityPolicy, Purpose, Scope, denied};
use crate::s3_service::Request;

/// The most service accounts that a user can create for themselves.
const MAX_OWN_KEYS: usize = 1000;

/// The longest name, and the longest description, in bytes.
const MAX_TEXT_BYTES: usize = 256;

/// The audit log, the history and `lode access check` use these words for clients other than service accounts.
const RESERVED_IDS: [&str; 3] = ["anonymous", "lifecycle", "root"];

pub(super) type Accounts = BTreeMap<KeyId, ServiceAccount>;

/// The body of `add-service-account`, except for `policy`, `backup` and `scope`, which are read separately.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AddKeyRequest {
    target_user: TextField,
    access_key: TextField,
    secret_key: TextField,
    name: TextField,
    description: TextField,
    expiration: TextField,
}

/// Where a backup key may write.
#[derive(Default, Deserialize)]
#[serde(default)]
struct BackupScope {
    buckets: ListField,
    prefixes: ListField,
}

/// The body of `update-service-account`, except for `newPolicy`, which is read separately.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct UpdateKeyRequest {
    new_secret_key: TextField,
    new_status: TextField,
    new_name: TextField,
    new_description: TextField,
    new_expiration: TextField,
}

#[derive(Serialize)]
struct AddKeyResponse<'a> {
    credentials: Credentials<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Credentials<'a> {
    access_key: &'a str,
    secret_key: &'a str,
    expiration: String,
}

/// A service account, as lists show it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct KeySummary {
    access_key: String,
    parent_user: Option<String>,
    account_status: &'static str,
    /// Whether it has no policy of its own, and so has all of its owner's permissions.
    implied_policy: bool,
    name: String,
    description: String,
    /// The start of 1970 means that it never expires.
    expiration: String,
    backup: bool,
    /// What its policy allows, if Lode has written that policy.
    scope: Option<Scope>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct KeyInfo {
    #[serde(flatten)]
    summary: KeySummary,
    /// The policy document as JSON text.
    policy: String,
    user_type: &'static str,
    user_provider: &'static str,
}

#[derive(Serialize)]
struct KeyList {
    accounts: Vec<KeySummary>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct KeysOfUser {
    service_accounts: Vec<KeySummary>,
    /// Always null, because temporary keys are not stored.
    sts_keys: (),
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PolicyDocument {
    version: &'static str,
    statement: Vec<Value>,
}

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

/// Validates the policy in a field of a request body, which is either a document or a string that contains one.
///
/// An empty string means that the access key has no policy of its own. So does a document without statements, but only from MinIO's
/// clients. Other clients would be surprised that an empty policy allows everything.
fn parse_policy(request: &Request<'_>, value: &Value) -> Result<Option<String>, Failure> {
    let text = value.as_str().map_or_else(|| value.to_string(), String::from);
    let is_empty = |document: Value| {
        let is_blank = |(name, value): (&String, &Value)| {
            name == "Version"
                || (name == "Statement" && (value.is_null() || value.as_array().is_some_and(Vec::is_empty)))
        };
        document.is_null() || document.as_object().is_some_and(|elements| elements.iter().all(is_blank))
    };
    let is_minio_client = request.head.target.starts_with(MINIO_PATH.as_bytes());
    let has_no_policy = value.is_null() || text.is_empty() || (is_minio_client && text.parse().is_ok_and(is_empty));
    if has_no_policy { Ok(None) } else { validate_policy(request, text.as_bytes()).map(Some) }
}

/// Overwrites the name or description with the field of the request, unless that is missing or empty.
fn update_text(text: &mut String, name: &str, field: &TextField) -> Result<(), Failure> {
    if let Some(new) = parse_text::<String>(name, field)? {
        check_text(&new)?;
        *text = new;
    }
    Ok(())
}

impl Admin<'_> {
    /// Adds a service account. The field `backup` makes it a backup key, which can add objects but cannot destroy any.
    /// The field `scope` limits it to reading or writing in some buckets, without a hand-written policy.
    pub(super) async fn add_key(&self) -> Result<Value, Failure> {
        let body = self.json()?;
        let fields: AddKeyRequest = read_fields(&body)?;
        let target = parse_text::<AnyKeyId>("targetUser", &fields.target_user)?.map(|id| id.0);
        let is_own = self.own_name().is_some_and(|own| target.as_ref().is_none_or(|target| target == own));
        self.require_unless_own(is_own)?;
        if !is_own {
            self.require_all_permissions(
                "this, because the new access key could have more permissions than its creator",
            )?;
        }
        let owner = self.owner_named(target.as_ref()).await?;
        self.refuse_root_owner(&owner)?;
        let chosen_id: Option<KeyId> = parse_text("accessKey", &fields.access_key)?;
        // `lode apply` may delete such an account if its file needs the ID.
        let is_self_named = chosen_id.is_some() && !self.has_all_permissions();
        let id = chosen_id.map_or_else(|| self.service.random_id(), Ok)?;
        if self.login.member.is_some() && RESERVED_IDS.iter().any(|reserved| id.as_str().eq_ignore_ascii_case(reserved))
        {
            return Err(Failure::named(
                "XMinioIAMServiceAccountNotAllowed",
                400,
                format!("The access key ID {id} is reserved: choose another."),
            ));
        }
        let secret = parse_secret("secretKey", &fields.secret_key)?.map_or_else(|| self.service.random_secret(), Ok)?;
        // `lode` sends the invalid policy "scope" with a scope, so that a release without scopes refuses the request.
        let has_placeholder = body["policy"] == "scope" && body["scope"].is_object();
        let mut account = ServiceAccount {
            policy: if has_placeholder { None } else { parse_policy(self.request, &body["policy"])? },
            sign_in: self.sign_in_as(&owner),
            is_self_named,
            ..ServiceAccount::new(secret, owner, self.now())
        };
        update_text(&mut account.name, "name", &fields.name)?;
        update_text(&mut account.description, "description", &fields.description)?;
        self.update_expiration(&mut account, "expiration", &fields.expiration)?;
        if let Some(places) = body.get("backup").filter(|places| !places.is_null()) {
            if !places.is_object() {
                return Err(Failure::invalid("The field backup must be an object with lists of buckets and prefixes."));
            }
            let scope: BackupScope = read_fields(places)?;
            let buckets = parse_list("buckets", &scope.buckets)?;
            let prefixes = parse_list("prefixes", &scope.prefixes)?;
            let policy = IdentityPolicy::for_backups(&buckets, &prefixes)?;
            account.adds_only = true;
            if account.policy.replace(policy).is_some() {
                return Err(Failure::invalid("A backup key cannot have its own policy."));
            }
        }
        if let Some(scope) = body.get("scope").filter(|scope| !scope.is_null()) {
            // A misspelled field must not be ignored here, because the access key would get more permissions.
            let scope = Scope::deserialize(scope)
                .map_err(|error| Failure::invalid(format!("The field scope is invalid: {error}.")))?;
            account.adds_only = scope.rights == Purpose::Backup;
            if account.policy.replace(scope.policy()?).is_some() {
                return Err(Failure::invalid("An access key can have only one of policy, backup and scope."));
            }
        }
        self.check_unused(&id).await?;
        if !self.has_all_permissions() && self.accounts_of(&account.owner).await?.len() >= MAX_OWN_KEYS {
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
        let credentials = Credentials { access_key: id.as_str(), secret_key: account.secret.expose(), expiration };
        let mut warnings =
            self.warn_about(&format!("the policy of the service account {id}"), account.policy.as_deref());
        // The access key exists now, so a failure of this check must not hide its secret from the client.
        warnings.extend(self.warnings_for_new_key(&id, &account).await.unwrap_or_default());
        Ok(to_value(&AddKeyResponse { credentials, warnings }))
    }

    /// The client's single sign-on, if the client acts for this owner.
    fn sign_in_as(&self, owner: &Owner) -> Option<SignIn> {
        if self.own_owner() != Some(owner) {
            return None;
        }
        self.login.member.as_ref()?.sign_in.clone()
    }

    pub(super) async fn update_key(&self) -> Result<Value, Failure> {
        let body = self.json()?;
        let fields: UpdateKeyRequest = read_fields(&body)?;
        let secret = parse_secret("newSecretKey", &fields.new_secret_key)?;
        let sent_policy = &body["newPolicy"];
        let sets_policy = !sent_policy.is_null();
        let policy = parse_policy(self.request, sent_policy)?;
        let new_status = parse_text::<String>("newStatus", &fields.new_status)?;
        let is_enabled = new_status.as_deref().map(read_status).transpose()?;
        self.change_key(|old, is_own| {
            let mut new = old.clone();
            update_text(&mut new.name, "newName", &fields.new_name)?;
            update_text(&mut new.description, "newDescription", &fields.new_description)?;
            self.update_expiration(&mut new, "newExpiration", &fields.new_expiration)?;
            new.secret = secret.clone().unwrap_or(new.secret);
            // Otherwise a session could take over or widen an access key that a sign-in with more permissions has created.
            if is_own && (secret.is_some() || (sets_policy && policy != old.policy)) {
                new.sign_in = self.sign_in_as(&old.owner);
            }
            new.is_enabled = is_enabled.unwrap_or(new.is_enabled);
            if sets_policy {
                new.policy.clone_from(&policy);
            }
            if new.adds_only && new.policy != old.policy {
                return Err(Failure::invalid("A backup key's policy cannot be changed: create another access key."));
            }
            let may_widen_access = secret.is_some() || new.policy != old.policy || new.expires != old.expires;
            if !is_own && may_widen_access {
                self.require_all_permissions(
                    "this, because the access key could get more permissions than the caller has",
                )?;
                self.refuse_root_owner(&old.owner)?;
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

    /// Changes the service account, or deletes it if `edit` returns `None`. `edit` is told whether it belongs to the client.
    /// The permission is checked first, so that a client without it does not learn whether the access key exists.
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
        let summary = self.summarize_key(&id, account);
        let policy = match &account.policy {
            Some(text) => policy_document(text),
            None => self.policy_of(&account.owner).await?,
        };
        Ok(to_value(&KeyInfo {
            summary,
            policy: policy.to_string(),
            user_type: "Service Account",
            user_provider: "builtin",
        }))
    }

    pub(super) async fn list_keys(&self) -> Result<Value, Failure> {
        let user = self.optional::<AnyKeyId>("user")?.map(|id| id.0);
        self.require_unless_own(user.as_ref().is_none_or(|user| user == self.principal()))?;
        let owner = self.owner_named(user.as_ref()).await?;
        let accounts = self.accounts_of(&owner).await?;
        let rows = accounts.iter().map(|(id, account)| self.summarize_key(id, account));
        Ok(to_value(&KeyList { accounts: rows.collect() }))
    }

    /// Lists the service accounts of the named users, of all users, or else of the client.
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
            users.extend(self.owner_name(&self.owner_named(None).await?));
        }
        let list_type = self.optional::<String>("listType")?.unwrap_or_default();
        let lists_accounts = !matches!(&*list_type, "users-only" | "sts-only");
        let mut lists: BTreeMap<KeyId, Vec<KeySummary>> = users.into_iter().map(|user| (user, Vec::new())).collect();
        let accounts = if is_own { self.own_accounts().await? } else { self.all_accounts().await? };
        for (id, account) in accounts {
            let Some(user) = self.owner_name(&account.owner) else { continue };
            if asks_for_all || lists.contains_key(&user) {
                let list = lists.entry(user).or_default();
                if lists_accounts {
                    list.push(self.summarize_key(&id, &account));
                }
            }
        }
        let by_user: BTreeMap<_, _> = lists
            .into_iter()
            .map(|(user, service_accounts)| (user.to_string(), KeysOfUser { service_accounts, sts_keys: () }))
            .collect();
        Ok(to_value(&by_user))
    }

    /// The service accounts of one owner. Any user can trigger this query, so it does not read the other owners' records.
    async fn accounts_of(&self, owner: &Owner) -> Result<Accounts, Failure> {
        self.service.rely_on_catalog().await?;
        let owned = self.service.query(query::service_accounts(owner)).await?;
        let account = |(name, identity): &(Name, Identity)| {
            Some((name.as_key()?.clone(), identity.as_service_account()?.clone()))
        };
        Ok(owned.iter().filter_map(account).collect())
    }

    /// The client's own service accounts. An ordinary access key with limited permissions has none.
    pub(super) async fn own_accounts(&self) -> Result<Accounts, Failure> {
        match self.own_owner() {
            Some(owner) => self.accounts_of(owner).await,
            None if self.has_all_permissions() => self.accounts_of(&Owner::Root).await,
            None => Ok(Accounts::new()),
        }
    }

    /// All service accounts whose owners exist.
    pub(super) async fn all_accounts(&self) -> Result<Accounts, Failure> {
        let all = self.service.identities().await?;
        // A user's serial is a random number that tells them from an earlier user of the same name.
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

    /// The owner whose service accounts the client counts as its own. It is `None` if the client is, or acts for, an ordinary
    /// access key.
    pub(super) fn own_owner(&self) -> Option<&Owner> {
        self.login.member.as_ref()?.owner.as_ref()
    }

    /// The owner with this name, or else the client's own. An ordinary access key with all permissions counts as the root key.
    async fn owner_named(&self, name: Option<&KeyId>) -> Result<Owner, Failure> {
        match (name.filter(|name| *name != self.principal()), self.own_owner()) {
            (None, Some(own)) => Ok(own.clone()),
            (Some(name), _) if !self.service.is_root(name.as_str()) => Ok(self.user(name).await?.as_owner(name)),
            (_, _) if self.has_all_permissions() || name.is_some_and(|name| self.service.is_root(name.as_str())) => {
                Ok(Owner::Root)
            }
            (_, _) => {
                Err(denied("Only users and the root key can own service accounts, and this access key is neither.")
                    .into())
            }
        }
    }

    /// Refuses to let users and their access keys manage the root key's service accounts. Such a service account would keep
    /// working after its creator was removed.
    pub(super) fn refuse_root_owner(&self, owner: &Owner) -> Result<(), Failure> {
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

    fn owner_name(&self, owner: &Owner) -> Option<KeyId> {
        match owner {
            Owner::Root => self.service.config.root.as_ref().map(|root| root.id.clone()),
            Owner::User { name, .. } => Some(name.clone()),
        }
    }

    /// Sets the expiration from the field of the request, unless that is missing or empty. The start of 1970 means never.
    fn update_expiration(&self, account: &mut ServiceAccount, name: &str, field: &TextField) -> Result<(), Failure> {
        if let Some(text) = parse_text::<String>(name, field)? {
            let end = date::read(&text).filter(|end| *end == WallTime::EPOCH || *end > self.now());
            let end = end.ok_or_else(|| {
                Failure::invalid("The expiration must be a time in the future, such as 2030-01-31T00:00:00Z.")
            })?;
            account.expires = Some(end).filter(|end| *end != WallTime::EPOCH);
        }
        Ok(())
    }

    fn summarize_key(&self, id: &KeyId, account: &ServiceAccount) -> KeySummary {
        KeySummary {
            access_key: id.as_str().into(),
            parent_user: self.owner_name(&account.owner).map(|owner| owner.as_str().into()),
            account_status: if account.is_enabled { "on" } else { "off" },
            implied_policy: account.policy.is_none(),
            name: account.name.clone(),
            description: account.description.clone(),
            expiration: time(account.expires.unwrap_or(WallTime::EPOCH)),
            backup: account.adds_only,
            scope: account.policy.as_deref().and_then(Scope::of_policy),
        }
    }

    /// The statements of all policies that an owner has, as one policy.
    pub(super) async fn policy_of(&self, owner: &Owner) -> Result<Value, Failure> {
        let Owner::User { name, .. } = owner else { return Ok(policy_document(EVERYTHING)) };
        let user = self.user(name).await?;
        let mut names = user.policies;
        for group in user.groups {
            let found = self.service.identity(&Name::Group(group)).await?;
            names.extend(
                found.as_ref().and_then(Identity::as_group).into_iter().flat_map(|group| group.policies.clone()),
            );
        }
        let mut statements = Vec::new();
        for name in &names {
            let document = policy_document(&self.policy(name).await?.text);
            statements.extend(document["Statement"].as_array().cloned().unwrap_or_default());
        }
        Ok(to_value(&PolicyDocument { version: "2012-10-17", statement: statements }))
    }
}
