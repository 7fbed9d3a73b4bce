//! The admin calls for service accounts, which `lode key` uses.
//!
//! A service account is an access key that belongs to a user. It can have its own policy and an expiry time, or be a backup key.

use std::time::Duration;

use http_types::Method;
use lode_core::auth::access_key::{KeyId, Level};
use lode_core::object::Bucket;
use lode_core::s3::timestamp::Timestamp;
use lode_smol::catalog::root_key::RootKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Admin, json_body, show_warnings};
use crate::cli::lenient_json::{self, or_default};
use crate::startup::args::CreateKeyArgs;
use crate::startup::declared_file::text_of;
use crate::startup::failure::Failure;
use crate::startup::local_time;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark};

/// The policy of a service account that is created with `--metrics`.
const METRICS_POLICY: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["admin:Prometheus"]}]}"#;

/// This is sent with a `scope`. A server that knows scopes ignores it, and an older one refuses it. Without it, that server would
/// ignore the scope, and give the access key all permissions of its owner.
const NEEDS_SCOPES: &str = "scope";

/// How long to wait for the warnings about backup keys. The catalog may hang when somebody asks for the status.
const WARNINGS_TIMEOUT: Duration = Duration::from_secs(2);

/// `--expires` must be less than a thousand years. This keeps the year within the four digits of RFC 3339.
const LIFETIME_LIMIT: Duration = Duration::from_secs(1000 * 365 * 86_400);

/// What `lode key` can do to an existing access key.
#[derive(Clone, Copy)]
pub(in crate::cli) enum KeyChange {
    Enable,
    Disable,
    Delete,
}

/// A service account as `lode key list` shows it. The JSON values are passed on from the server.
#[derive(Serialize)]
pub(in crate::cli) struct ServiceAccount {
    pub(in crate::cli) id: Value,
    pub(in crate::cli) name: Value,
    pub(in crate::cli) user: Value,
    pub(in crate::cli) enabled: bool,
    /// Where its permissions come from: `backup`, `same as user` or `own policy`.
    pub(in crate::cli) rights: &'static str,
    pub(in crate::cli) expires: Option<String>,
    /// What its own policy allows, if Lode has written that policy.
    pub(in crate::cli) scope: Option<Scope>,
}

/// What an access key may do, and where. An empty list stands for all.
#[derive(Deserialize, Serialize)]
pub(in crate::cli) struct Scope {
    pub(in crate::cli) rights: String,
    pub(in crate::cli) buckets: Vec<String>,
    pub(in crate::cli) prefixes: Vec<String>,
    /// Without a level, it works only with objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::cli) level: Option<Level>,
}

/// The response to `whoami`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Caller {
    #[serde(deserialize_with = "or_default")]
    kind: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AddAccount<'a> {
    access_key: &'a str,
    secret_key: &'a str,
    name: &'a str,
    target_user: Option<&'a str>,
    policy: Option<&'a str>,
    expiration: Option<String>,
    /// If set, this is a backup key. It may replace or delete an object only if the object is retained as an old version.
    backup: Option<BackupScope>,
    scope: Option<Scope>,
}

/// The objects that a backup key is limited to.
#[derive(Serialize)]
struct BackupScope {
    buckets: Vec<String>,
    prefixes: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct UpdateAccount {
    new_status: &'static str,
}

/// One user's entry in the response to `list-access-keys-bulk`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct UserKeys {
    /// Each of these is an [`AccountInfo`].
    #[serde(deserialize_with = "or_default")]
    service_accounts: Vec<Value>,
}

/// A service account as the server describes it.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AccountInfo {
    access_key: Value,
    name: Value,
    parent_user: Value,
    #[serde(deserialize_with = "or_default")]
    account_status: String,
    #[serde(deserialize_with = "or_default")]
    backup: bool,
    /// Whether it has no policy of its own, and therefore all permissions of its user.
    #[serde(deserialize_with = "or_default")]
    implied_policy: bool,
    #[serde(deserialize_with = "or_default")]
    expiration: Option<String>,
    #[serde(deserialize_with = "or_default")]
    scope: Option<Scope>,
}

impl Admin {
    /// Whether the caller's permissions come from policies, as those of users and service accounts do. This is false if the call
    /// fails, because a server of an earlier release has neither the call nor such callers.
    pub(in crate::cli) async fn caller_uses_policies(&self) -> bool {
        let Ok(response) = self.get("whoami", &[]).await else { return false };
        let Caller { kind } = lenient_json::read(&response);
        kind.is_some_and(|kind| kind != "root" && kind != "access key")
    }

    /// Creates a service account with the ID and the secret in `key`. Despite its type, `key` is not the store's root key.
    pub(in crate::cli) async fn add_account(
        &self,
        key: &RootKey,
        args: &CreateKeyArgs,
        output: Output,
    ) -> Result<(), Failure> {
        let buckets: Vec<_> = args.buckets.iter().map(ToString::to_string).collect();
        let prefixes: Vec<_> = args.prefixes.iter().map(ToString::to_string).collect();
        // Without a scope or a policy, a service account has all permissions of its owner.
        let scope = args.level().filter(|level| *level != Level::Admin).map(|level| Scope {
            rights: args.rights().to_string(),
            buckets: buckets.clone(),
            prefixes: prefixes.clone(),
            level: Some(level),
        });
        let policy = args.policy.as_deref().map(text_of).transpose()?;
        // The server treats an empty policy as none, and would give the access key all permissions of its owner.
        if policy.as_ref().is_some_and(|text| text.is_empty()) {
            return Err(Failure::Usage("the --policy file is empty".to_owned()));
        }
        let body = json_body(&AddAccount {
            access_key: key.access_key(),
            secret_key: key.secret().expose(),
            name: &args.name,
            target_user: args.user.as_ref().map(KeyId::as_str),
            policy: args
                .metrics
                .then_some(METRICS_POLICY)
                .or(policy.as_deref())
                .or(scope.as_ref().map(|_| NEEDS_SCOPES)),
            expiration: args.expires.map(|lifetime| expiry_time(*lifetime)).transpose()?,
            backup: args.backup.then_some(BackupScope { buckets, prefixes }),
            scope,
        });
        let response = self.call(Method::Put, "add-service-account", &[], &body).await?;
        // The warnings about a backup key's buckets are advice for people.
        if !(args.backup && output.is_json()) {
            show_warnings(&response);
        }
        Ok(())
    }

    /// Says which buckets keep a backup key from working. There are no warnings if the server cannot tell.
    pub(in crate::cli) async fn backup_warnings(&self, bucket: Option<&Bucket>) -> Vec<String> {
        if !self.0.has_key() {
            return Vec::new();
        }
        let query = Vec::from_iter(bucket.map(|bucket| ("bucket", bucket.as_str())));
        let timeout = async {
            async_io::Timer::after(WARNINGS_TIMEOUT).await;
            Value::Null
        };
        let response =
            smol::future::or(async { self.get("backup-warnings", &query).await.unwrap_or_default() }, timeout).await;
        let warnings = response["warnings"].as_array().into_iter().flatten();
        warnings.filter_map(|warning| warning["message"].as_str()).map(for_people).collect()
    }

    /// Prints [those warnings](Self::backup_warnings), unless the output is for a program.
    pub(in crate::cli) async fn warn_about_backups(&self, bucket: Option<&Bucket>, output: Output) {
        if output.is_json() {
            return;
        }
        for warning in self.backup_warnings(bucket).await {
            remark(&format!("warning: {warning}"));
        }
    }

    /// Lists all service accounts, or only the caller's own if the caller may not see the others.
    pub(in crate::cli) async fn list_accounts(&self) -> Result<Vec<ServiceAccount>, Failure> {
        let keys_by_user = match self.get("list-access-keys-bulk", &[("all", "true")]).await {
            Err(Failure::Refused { status: 403, .. }) => self.get("list-access-keys-bulk", &[]).await?,
            outcome => outcome?,
        };
        let mut accounts = Vec::new();
        for keys in keys_by_user.as_object().into_iter().flat_map(|users| users.values()) {
            let UserKeys { service_accounts } = lenient_json::read(keys);
            accounts.extend(service_accounts.iter().map(ServiceAccount::from_info));
        }
        Ok(accounts)
    }

    /// Enables, disables or deletes a service account.
    pub(in crate::cli) async fn change_account(&self, id: &KeyId, change: KeyChange) -> Result<(), Failure> {
        let query = [("accessKey", id.as_str())];
        let new_status = match change {
            KeyChange::Enable => "on",
            KeyChange::Disable => "off",
            KeyChange::Delete => {
                self.call(Method::Delete, "delete-service-account", &query, "").await?;
                return Ok(());
            }
        };
        self.call(Method::Post, "update-service-account", &query, &json_body(&UpdateAccount { new_status })).await?;
        Ok(())
    }
}

impl ServiceAccount {
    fn from_info(info: &Value) -> Self {
        let info: AccountInfo = lenient_json::read(info);
        let rights = if info.backup {
            "backup"
        } else if info.implied_policy {
            "same as user"
        } else {
            "own policy"
        };
        Self {
            id: info.access_key,
            name: info.name,
            user: info.parent_user,
            enabled: info.account_status == "on",
            rights,
            scope: info.scope,
            // MinIO's API uses the Unix epoch for an access key that never expires.
            expires: info.expiration.filter(|time| !time.starts_with("1970")),
        }
    }
}

fn expiry_time(lifetime: Duration) -> Result<String, Failure> {
    if lifetime >= LIFETIME_LIMIT {
        return Err(Failure::Usage("--expires is too far in the future".to_owned()));
    }
    Ok(Timestamp(local_time::now() + lifetime).without_fraction())
}
