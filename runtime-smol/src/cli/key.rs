//! `lode key`: manages the access keys of clients, and whether the HTTP API requires one.
//!
//! There are two kinds of access keys. A standalone key has simple permissions of its own, and is managed through the HTTP API's
//! `/keys`. A [service account](super::admin::keys) belongs to a user, and is managed through the admin API. The command handles
//! both, so that the user need not know the kind.

use http_types::Method;
use lode_core::auth::access_key::{Access, KeyId, Level};
use lode_smol::catalog::root_key::RootKey;
use lode_smol::http::client::Request;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::admin::Admin;
use super::admin::keys::{KeyChange, ServiceAccount};
use super::api_servers::ApiServers;
use super::cluster::{refusal, small_body};
use super::lenient_json;
use super::table::{Cell, Table};
use crate::startup::args::{ClusterArgs, CreateKeyArgs, KeyAction, KeyArgs, OneKeyArgs, RequireKeyArgs, Switch};
use crate::startup::failure::Failure;
use crate::startup::name::escape_for_query;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::root_key;
use crate::startup::root_key::AWS_LINES;
use crate::startup::secret_file::shell::quote;

/// The size limit for the list of access keys. This is enough for tens of thousands.
const MAX_LIST_BYTES: usize = 16 << 20;

/// The response to `GET /keys`.
#[derive(Debug, Deserialize)]
struct Keys {
    keys: Vec<Row>,
}

/// A standalone access key.
#[derive(Debug, Deserialize)]
struct Row {
    id: String,
    name: String,
    enabled: bool,
    rights: String,
    level: Level,
    buckets: Vec<String>,
    prefixes: Vec<String>,
    /// This is `only` for a key that can read nothing but metrics. Servers of earlier releases omit it.
    metrics: Option<String>,
}

/// The response to `GET /access`.
#[derive(Debug, Deserialize)]
struct PlainAccess {
    /// This is `none` if the HTTP API requires no access key.
    key: String,
}

/// The part of the response to `GET /cluster` that shows whether there is a cluster key.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ClusterStatus {
    /// A report on the servers that lack the cluster key. Only an API server that has a cluster key sends it.
    strangers: Value,
}

/// What `lode key create --json` prints.
#[derive(Serialize)]
struct NewKey<'a> {
    id: &'a str,
    secret: &'a str,
    name: &'a str,
    rights: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    level: Option<Level>,
    buckets: Vec<String>,
    prefixes: Vec<String>,
}

#[derive(Serialize)]
struct ChangedKey<'a> {
    id: &'a str,
    state: &'a str,
}

#[derive(Serialize)]
struct Requirement {
    key_required: bool,
}

/// Runs the command.
pub(super) async fn run(args: &KeyArgs, output: Output) -> Result<(), Failure> {
    match &args.action {
        KeyAction::Create(args) => create(args, output).await,
        KeyAction::List { cluster, .. } => list(cluster, output).await,
        KeyAction::Disable(args) => change_key(args, KeyChange::Disable, output).await,
        KeyAction::Enable(args) => change_key(args, KeyChange::Enable, output).await,
        KeyAction::Delete(args) => change_key(args, KeyChange::Delete, output).await,
        KeyAction::Require(args) => require(args, output).await,
    }
}

async fn create(args: &CreateKeyArgs, output: Output) -> Result<(), Failure> {
    // `RootKey` serves here only as a pair of an ID and a secret. The new key does not get the root key's permissions.
    let key = match &args.from {
        Some(file) => root_key::of_file(file, AWS_LINES)?,
        None => RootKey::random().map_err(|error| Failure::Start(format!("cannot generate an access key: {error}")))?,
    };
    // The file may hold a root key, whose ID does not have to follow the rules for other access keys.
    key.access_key().parse::<KeyId>().map_err(|error| Failure::Usage(error.to_string()))?;

    let admin = Admin::new(&args.cluster);
    let has_account_options = args.backup || args.user.is_some() || args.policy.is_some() || args.expires.is_some();
    // A caller whose permissions come from policies is a user or a service account, and always creates a service account.
    if has_account_options || admin.caller_uses_policies().await {
        admin.add_account(&key, args, output).await?;
        let scoped = args.rights().to_string();
        let rights = if args.backup {
            "backup"
        } else if args.policy.is_some() {
            "own policy"
        } else if args.admin {
            "same as user"
        } else {
            &scoped
        };
        return print_new_key(&key, args, rights, output);
    }
    create_standalone_key(&key, args, output).await
}

async fn create_standalone_key(key: &RootKey, args: &CreateKeyArgs, output: Output) -> Result<(), Failure> {
    let access = requested_access(args);
    let permissions = if args.metrics { "rights=metrics".to_owned() } else { access.to_request() };
    let id = escape_for_query(key.access_key().as_ref());
    let target = format!("/keys/{id}?name={}&{permissions}", escape_for_query(args.name.as_ref()));
    let secret = key.secret().expose();
    let escaped_secret = escape_for_query(secret.as_ref());
    let request = Request::new(Method::Put, &target);
    // Servers of earlier releases know only the first of these headers.
    let request = if secret.is_ascii() {
        request.header("x-lode-secret", secret)
    } else {
        request.header("x-lode-secret-escaped", &escaped_secret)
    };
    let servers = ApiServers::new(&args.cluster);
    // Adding a key is idempotent, so this can use `read`, which tries the next server if one fails.
    small_body(servers.read(&request).await?).await.map_err(explain_missing_support)?;
    print_new_key(key, args, &access.rights.to_string(), output)?;
    if !output.is_json() {
        warn_about_open_access(&servers).await;
    }
    Ok(())
}

/// Warns if the objects can be reached without any access key. A check that fails is skipped, because the key already exists.
async fn warn_about_open_access(servers: &ApiServers) {
    if matches!(is_key_required(servers).await, Ok(false)) {
        remark(
            "The HTTP API does not require an access key yet: anyone who can reach an API server has full \
             access to that API. To require one, run `lode key require on`.",
        );
    }
    if matches!(has_cluster_key(servers).await, Ok(false)) {
        remark(
            "The servers have no cluster key: anyone who can reach a data server or the broker can access the \
             objects. See `lode cluster-key --help`.",
        );
    }
}

fn print_new_key(key: &RootKey, args: &CreateKeyArgs, rights: &str, output: Output) -> Result<(), Failure> {
    let new_key = NewKey {
        id: key.access_key(),
        secret: key.secret().expose(),
        name: &args.name,
        rights: if args.metrics { "metrics" } else { rights },
        level: args.level(),
        buckets: args.buckets.iter().map(ToString::to_string).collect(),
        prefixes: args.prefixes.iter().map(ToString::to_string).collect(),
    };
    let [id_variable, secret_variable] = AWS_LINES;
    let text = format!("{id_variable}={}\n{secret_variable}={}\n", quote(new_key.id), quote(new_key.secret));
    output.answer(&text, &to_json(&new_key))?;
    if !output.is_json() {
        remark("The secret is not shown again.");
    }
    Ok(())
}

fn requested_access(args: &CreateKeyArgs) -> Access {
    Access {
        rights: args.rights(),
        buckets: args.buckets.iter().cloned().collect(),
        prefixes: args.prefixes.iter().cloned().collect(),
        level: args.level().unwrap_or(Level::Objects),
    }
}

async fn list(cluster: &ClusterArgs, output: Output) -> Result<(), Failure> {
    let response = ApiServers::new(cluster).read(&Request::new(Method::Get, "/keys")).await?;
    let admin = Admin::new(cluster);
    let body = match response.status() {
        200..=299 => response.read_whole(MAX_LIST_BYTES).await.map_err(Failure::Broken)?,
        // A user who may not list the standalone keys can still list their own service accounts.
        403 if admin.caller_uses_policies().await => br#"{"keys": []}"#.into(),
        _ => return Err(explain_missing_support(refusal(response).await)),
    };
    let invalid_response = |error: serde_json::Error| Failure::InvalidResponse(error.to_string());
    let keys: Keys = serde_json::from_slice(&body).map_err(invalid_response)?;
    // `--json` passes on the server's response, including fields that this release does not know.
    let mut json: Value = serde_json::from_slice(&body).map_err(invalid_response)?;
    let accounts = match admin.list_accounts().await {
        // A server of an earlier release has no service accounts, and a client without an access key may not see them.
        Err(failure) if is_client_error(&failure) => Vec::new(),
        outcome => outcome?,
    };
    if accounts.is_empty() {
        return output.answer(&key_table(&keys), &json);
    }
    let mut text = if keys.keys.is_empty() { String::new() } else { key_table(&keys) + "\n" };
    text += &account_table(&accounts);
    json["service_accounts"] = to_json(&accounts);
    output.answer(&text, &json)?;
    admin.warn_about_backups(None, output).await;
    Ok(())
}

/// An ID does not show which kind of access key it names, so this tries a standalone key first, and then a service account.
async fn change_key(args: &OneKeyArgs, change: KeyChange, output: Output) -> Result<(), Failure> {
    let id = &args.id;
    let path = format!("/keys/{}", escape_for_query(id.as_str().as_ref()));
    let (method, target) = match change {
        KeyChange::Enable => (Method::Put, path + "?enabled=true"),
        KeyChange::Disable => (Method::Put, path + "?enabled=false"),
        KeyChange::Delete => (Method::Delete, path),
    };
    let response = ApiServers::new(&args.cluster).send(&Request::new(method, &target)).await?;
    match small_body(response).await.map_err(explain_missing_support) {
        Ok(_) => {}
        Err(first_failure @ Failure::Refused { status: 403 | 404, .. }) => {
            match Admin::new(&args.cluster).change_account(id, change).await {
                Err(failure) if is_client_error(&failure) => return Err(first_failure),
                outcome => outcome?,
            }
        }
        Err(failure) => return Err(failure),
    }
    let state = match change {
        KeyChange::Enable => "enabled",
        KeyChange::Disable => "disabled",
        KeyChange::Delete => "deleted",
    };
    let message = format!("{id} is {state}; this takes effect within ten seconds\n");
    output.done(&message, &to_json(&ChangedKey { id: id.as_str(), state }))
}

/// Whether the request itself was at fault, rather than the server or the network.
fn is_client_error(failure: &Failure) -> bool {
    matches!(failure, Failure::Refused { status: ..500, .. } | Failure::Usage(_))
}

/// Shows or sets whether the HTTP API requires an access key.
async fn require(args: &RequireKeyArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let Some(switch) = args.switch else {
        let key_required = is_key_required(&servers).await.map_err(explain_missing_support)?;
        let message = if key_required {
            "on: the HTTP API requires an access key\n"
        } else {
            "off: anyone can use the HTTP API without an access key\n"
        };
        return output.answer(message, &to_json(&Requirement { key_required }));
    };
    let (target, meaning) = match switch {
        Switch::On => ("/access?key=required", "the HTTP API requires an access key"),
        Switch::Off => ("/access?key=none", "anyone can use the HTTP API without an access key"),
    };
    small_body(servers.send(&Request::new(Method::Put, target)).await?).await.map_err(explain_missing_support)?;
    let message = format!("{meaning}; this takes effect within ten seconds\n");
    output.done(&message, &to_json(&Requirement { key_required: switch == Switch::On }))
}

/// Whether the HTTP API requires an access key.
async fn is_key_required(servers: &ApiServers) -> Result<bool, Failure> {
    let body = small_body(servers.read(&Request::new(Method::Get, "/access")).await?).await?;
    let access: PlainAccess =
        serde_json::from_slice(&body).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
    Ok(access.key != "none")
}

async fn has_cluster_key(servers: &ApiServers) -> Result<bool, Failure> {
    let body = small_body(servers.read(&Request::new(Method::Get, "/cluster")).await?).await?;
    let json: Value = serde_json::from_slice(&body).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
    let status: ClusterStatus = lenient_json::read(&json);
    Ok(status.strangers.is_object())
}

/// An API server that does not support access keys only says that it does not know the path. This gives the reason instead.
fn explain_missing_support(failure: Failure) -> Failure {
    let is_unknown_path = matches!(&failure, Failure::Refused { status: 404, code, .. } if code == "no_such_path");
    if !is_unknown_path {
        return failure;
    }
    let message = "this API server does not support access keys: it has no catalog, or runs an earlier release";
    Failure::Refused { status: 404, code: "no_such_path".to_owned(), message: message.to_owned() }
}

fn account_table(accounts: &[ServiceAccount]) -> String {
    let mut table = Table::new(&["ID", "NAME", "RIGHTS", "USER", "EXPIRES", "BUCKETS", "PREFIXES", ""]);
    for account in accounts {
        let scope = account.scope.as_ref();
        let places = scope.filter(|scope| scope.rights != "metrics");
        table.row(printable_row([
            account.id.as_str().unwrap_or_default(),
            account.name.as_str().unwrap_or_default(),
            &scope.map_or_else(|| account.rights.to_owned(), |scope| describe_rights(&scope.rights, scope.level)),
            account.user.as_str().unwrap_or_default(),
            account.expires.as_deref().unwrap_or_default(),
            &places.map(|scope| join_or_all(&scope.buckets)).unwrap_or_default(),
            &places.map(|scope| join_or_all(&scope.prefixes)).unwrap_or_default(),
            if account.enabled { "" } else { "disabled" },
        ]));
    }
    table.render(false)
}

/// The text in the column RIGHTS.
fn describe_rights(rights: &str, level: Option<Level>) -> String {
    match level {
        None | Some(Level::Objects) => rights.to_owned(),
        // Changing the settings also needs the permission to read.
        Some(Level::Buckets) if rights == "write-only" => format!("{rights}, delete buckets"),
        Some(Level::Buckets) => format!("{rights}, bucket settings"),
        Some(Level::Admin) => "admin".to_owned(),
    }
}

fn join_or_all(texts: &[String]) -> String {
    if texts.is_empty() { "all".to_owned() } else { texts.join(" ") }
}

fn key_table(keys: &Keys) -> String {
    let mut table = Table::new(&["ID", "NAME", "RIGHTS", "BUCKETS", "PREFIXES", ""]);
    for Row { id, name, enabled, rights, level, buckets, prefixes, metrics } in &keys.keys {
        let state = if *enabled { "" } else { "disabled" };
        if metrics.as_deref() == Some("only") {
            table.row(printable_row([id, name, "metrics", "", "", state]));
        } else {
            let rights = describe_rights(rights, Some(*level));
            table.row(printable_row([id, name, &rights, &join_or_all(buckets), &join_or_all(prefixes), state]));
        }
    }
    table.render(false)
}

fn printable_row<const N: usize>(texts: [&str; N]) -> Vec<Cell> {
    texts.into_iter().map(Cell::left).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_listed_with_what_they_may_do() {
        let body = r#"{"keys":[
            {"id":"LODEA","name":"web\n","enabled":true,"rights":"read-only","level":"objects","buckets":["films","photos"],"prefixes":["a/"],"created":""},
            {"id":"LODEB","name":"","enabled":false,"rights":"read-write","level":"admin","buckets":[],"prefixes":[],"created":""}]}"#;
        let expected = "\
ID     NAME   RIGHTS     BUCKETS       PREFIXES
LODEA  web\\n  read-only  films photos  a/
LODEB         admin      all           all       disabled
";
        assert_eq!(key_table(&serde_json::from_str(body).unwrap()), expected);
    }
}
