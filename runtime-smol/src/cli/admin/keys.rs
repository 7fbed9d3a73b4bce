//! The part of `lode key` that is about service accounts: keys that have an owner, a policy or an end, or are for backups.

use std::time::SystemTime;

use http_types::Method;
use lode_core::auth::access_key::KeyId;
use lode_smol::catalog::root_key::RootKey;
use serde_json::{Value, json};

use super::Admin;
use crate::startup::args::CreateKeyArgs;
use crate::startup::declared_file::text_of;
use crate::startup::failure::Failure;

/// The policy of a service account that is created with `--metrics`.
const METRICS_POLICY: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["admin:Prometheus"]}]}"#;

impl Admin {
    /// Whether the client's rights come from policies. A server of an earlier release knows no such clients.
    pub(in crate::cli) async fn is_member(&self) -> bool {
        self.get("whoami", &[])
            .await
            .is_ok_and(|client| !matches!(client["kind"].as_str(), Some("root" | "access key") | None))
    }

    pub(in crate::cli) async fn add_account(&self, key: &RootKey, args: &CreateKeyArgs) -> Result<(), Failure> {
        let buckets: Vec<_> = args.buckets.iter().map(ToString::to_string).collect();
        let prefixes: Vec<_> = args.prefixes.iter().map(ToString::to_string).collect();
        if !args.backup && (args.read_only || args.write_only || !buckets.is_empty() || !prefixes.is_empty()) {
            let told = "to restrict an access key created with --user or --expires, use --policy FILE or --backup, not \
                 --bucket, --prefix, --read-only or --write-only";
            return Err(Failure::Usage(told.to_owned()));
        }
        let end = |after: humantime::Duration| {
            let end = SystemTime::now().checked_add(*after).filter(|_| after.as_secs() < 1000 * 365 * 86_400);
            end.map(|end| humantime::format_rfc3339_seconds(end).to_string())
                .ok_or_else(|| Failure::Usage("--expires is too far in the future".to_owned()))
        };
        let policy = args.policy.as_deref().map(text_of).transpose()?;
        // The server would take an empty one for none, and give the key all rights of its owner.
        if policy.as_ref().is_some_and(|text| text.is_empty()) {
            return Err(Failure::Usage("the --policy file is empty".to_owned()));
        }
        let body = json!({
            "accessKey": key.access_key(),
            "secretKey": key.secret().expose(),
            "name": args.name,
            "targetUser": args.user.as_ref().map(KeyId::as_str),
            "policy": if args.metrics { Some(METRICS_POLICY) } else { policy.as_deref() },
            "expiration": args.expires.map(end).transpose()?,
            "backup": args.backup.then(|| json!({ "buckets": buckets, "prefixes": prefixes })),
        });
        let answer = self.call(Method::Put, "add-service-account", &[], &body.to_string()).await?;
        super::show_warnings(&answer);
        Ok(())
    }

    /// All service accounts, or the client's own if it may not see the others.
    pub(in crate::cli) async fn accounts(&self) -> Result<Vec<Value>, Failure> {
        let lists = match self.get("list-access-keys-bulk", &[("all", "true")]).await {
            Err(Failure::Refused { status: 403, .. }) => self.get("list-access-keys-bulk", &[]).await?,
            outcome => outcome?,
        };
        let all = lists
            .as_object()
            .into_iter()
            .flat_map(|lists| lists.values())
            .filter_map(|list| list["serviceAccounts"].as_array());
        let row = |key: &Value| {
            let rights = match (key["backup"] == true, key["impliedPolicy"] == true) {
                (true, _) => "backup",
                (false, true) => "same as user",
                (false, false) => "own policy",
            };
            let expires = key["expiration"].as_str().filter(|end| !end.starts_with("1970"));
            json!({ "id": key["accessKey"], "name": key["name"], "user": key["parentUser"], "enabled": key["accountStatus"] == "on", "rights": rights, "expires": expires })
        };
        Ok(all.flatten().map(row).collect())
    }

    /// `state` is `enabled`, `disabled` or `deleted`.
    pub(in crate::cli) async fn change_account(&self, id: &KeyId, state: &str) -> Result<(), Failure> {
        let (query, body) =
            ([("accessKey", id.as_str())], json!({ "newStatus": if state == "enabled" { "on" } else { "off" } }));
        match state {
            "deleted" => self.call(Method::Delete, "delete-service-account", &query, "").await.map(drop),
            _ => self.call(Method::Post, "update-service-account", &query, &body.to_string()).await.map(drop),
        }
    }
}
