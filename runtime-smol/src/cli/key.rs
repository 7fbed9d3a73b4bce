//! `lode key`: the access keys of clients.

use http_types::Method;
use lode_core::auth::access_key::{Access, Rights};
use lode_smol::catalog::root_key::RootKey;
use lode_smol::http::client::Request;
use serde::Deserialize;
use serde_json::{Value, json};

use super::admin::Admin;
use super::api_servers::ApiServers;
use super::cluster::{refusal, small_body};
use super::table::{Cell, Table};
use crate::startup::args::{ClusterArgs, CreateKeyArgs, KeyAction, KeyArgs, OneKeyArgs, RequireKeyArgs, Switch};
use crate::startup::failure::Failure;
use crate::startup::name::{escape_for_query, for_people};
use crate::startup::output::{Output, remark};
use crate::startup::root_key;
use crate::startup::root_key::AWS_LINES;
use crate::startup::secret_file::shell::quote;

/// The longest list of keys, in bytes. This is enough for tens of thousands.
const LIST_BYTES_MAX: usize = 16 << 20;

/// The answer to `GET /keys`.
#[derive(Debug, Deserialize)]
struct Keys {
    keys: Vec<Row>,
}

/// The answer to `GET /access`.
#[derive(Debug, Deserialize)]
struct PlainAccess {
    key: String,
}

#[derive(Debug, Deserialize)]
struct Row {
    id: String,
    name: String,
    enabled: bool,
    rights: String,
    buckets: Vec<String>,
    prefixes: Vec<String>,
    /// Servers of earlier releases send none.
    metrics: Option<String>,
}

/// Carries out the command.
pub(super) async fn run(args: &KeyArgs, output: Output) -> Result<(), Failure> {
    match &args.action {
        KeyAction::Create(args) => create(args, output).await,
        KeyAction::List { cluster, .. } => list(cluster, output).await,
        KeyAction::Disable(args) => change(args, Method::Put, "?enabled=false", "disabled", output).await,
        KeyAction::Enable(args) => change(args, Method::Put, "?enabled=true", "enabled", output).await,
        KeyAction::Delete(args) => change(args, Method::Delete, "", "deleted", output).await,
        KeyAction::Require(args) => require(args, output).await,
    }
}

async fn create(args: &CreateKeyArgs, output: Output) -> Result<(), Failure> {
    let key = match &args.from {
        Some(file) => root_key::of_file(file, AWS_LINES)?,
        None => RootKey::random().map_err(|error| Failure::Start(format!("cannot generate an access key: {error}")))?,
    };
    // A file may also have a root key, whose id is free of these rules.
    key.access_key()
        .parse::<lode_core::auth::access_key::KeyId>()
        .map_err(|error| Failure::Usage(error.to_string()))?;
    let (admin, access) = (Admin::new(&args.cluster), access_of(args));
    if args.backup || args.user.is_some() || args.policy.is_some() || args.expires.is_some() || admin.is_member().await
    {
        admin.add_account(&key, args).await?;
        return print_new(&key, args, if args.backup { "backup" } else { "same as user" }, output);
    }
    let permissions = if args.metrics { "rights=metrics".to_owned() } else { access.to_string() };
    let id = escape_for_query(key.access_key().as_ref());
    let target = format!("/keys/{id}?name={}&{permissions}", escape_for_query(args.name.as_ref()));
    let secret = key.secret().expose();
    // Servers of earlier releases know only the first of these headers.
    let escaped = escape_for_query(secret.as_ref());
    let (header, value) =
        if secret.is_ascii() { ("x-lode-secret", secret) } else { ("x-lode-secret-escaped", &*escaped) };
    let request = Request::new(Method::Put, &target).header(header, value);
    let servers = ApiServers::new(&args.cluster);
    // To add the same key twice is to add it once. So if one server fails, another can be asked.
    small_body(servers.read(&request).await?).await.map_err(without_keys)?;
    print_new(&key, args, &access.rights.to_string(), output)?;
    if !output.is_json() {
        if matches!(is_required(&servers).await, Ok(false)) {
            remark(
                "The HTTP API does not require an access key yet: anyone who can reach an API server has full \
                 access to that API. To require one, run `lode key require on`.",
            );
        }
        if matches!(has_cluster_key(&servers).await, Ok(false)) {
            remark(
                "The servers have no cluster key: anyone who can reach a data server or the broker can access the \
                 objects. See `lode cluster-key --help`.",
            );
        }
    }
    Ok(())
}

fn print_new(key: &RootKey, args: &CreateKeyArgs, rights: &str, output: Output) -> Result<(), Failure> {
    let ([id_line, secret_line], id, secret) = (AWS_LINES, key.access_key(), key.secret().expose());
    output.answer(
        &format!("{id_line}={}\n{secret_line}={}\n", quote(id), quote(secret)),
        &json!({
            "id": id,
            "secret": secret,
            "name": args.name,
            "rights": if args.metrics { "metrics" } else { rights },
            "buckets": args.buckets.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "prefixes": args.prefixes.iter().map(ToString::to_string).collect::<Vec<_>>(),
        }),
    )?;
    if !output.is_json() {
        remark("The secret is not shown again.");
    }
    Ok(())
}

fn access_of(args: &CreateKeyArgs) -> Access {
    let rights = match (args.read_only, args.write_only) {
        (true, _) => Rights::ReadOnly,
        (false, true) => Rights::WriteOnly,
        (false, false) => Rights::ReadWrite,
    };
    let (buckets, prefixes) = (args.buckets.iter().cloned().collect(), args.prefixes.iter().cloned().collect());
    Access { rights, buckets, prefixes }
}

async fn list(cluster: &ClusterArgs, output: Output) -> Result<(), Failure> {
    let response = ApiServers::new(cluster).read(&Request::new(Method::Get, "/keys")).await?;
    let admin = Admin::new(cluster);
    let body = match response.status() {
        200..=299 => response.read_whole(LIST_BYTES_MAX).await.map_err(Failure::Broken)?,
        // A user sees only their own.
        403 if admin.is_member().await => br#"{"keys": []}"#.into(),
        _ => return Err(without_keys(refusal(response).await)),
    };
    let invalid_response = |error: serde_json::Error| Failure::InvalidResponse(error.to_string());
    let keys: Keys = serde_json::from_slice(&body).map_err(invalid_response)?;
    let (mut told, mut json) = (table(&keys), serde_json::from_slice::<Value>(&body).map_err(invalid_response)?);
    let accounts = match admin.accounts().await {
        // A server of an earlier release has none, and a client without a key sees none.
        Err(Failure::Refused { status: ..500, .. } | Failure::Usage(_)) => Vec::new(),
        outcome => outcome?,
    };
    if !accounts.is_empty() {
        told = if keys.keys.is_empty() { String::new() } else { told + "\n" } + &table_of_accounts(&accounts);
        json["service_accounts"] = accounts.into();
    }
    output.answer(&told, &json)
}

async fn change(
    args: &OneKeyArgs,
    method: Method,
    query: &str,
    done: &'static str,
    output: Output,
) -> Result<(), Failure> {
    let target = format!("/keys/{}{query}", escape_for_query(args.id.as_str().as_ref()));
    let response = ApiServers::new(&args.cluster).send(&Request::new(method, &target)).await?;
    match small_body(response).await.map_err(without_keys) {
        Err(first @ Failure::Refused { status: 403 | 404, .. }) => {
            let as_account = Admin::new(&args.cluster).change_account(&args.id, done).await;
            as_account.map_err(|other| {
                if matches!(other, Failure::Refused { status: ..500, .. } | Failure::Usage(_)) { first } else { other }
            })?;
        }
        outcome => drop(outcome?),
    }
    let told = format!("{} is {done}; this takes effect within ten seconds\n", args.id);
    output.done(&told, &json!({ "id": args.id.as_str(), "state": done }))
}

async fn require(args: &RequireKeyArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let Some(switch) = args.switch else {
        let is_required = is_required(&servers).await.map_err(without_keys)?;
        let told = if is_required {
            "on: the HTTP API requires an access key\n"
        } else {
            "off: anyone can use the HTTP API without an access key\n"
        };
        return output.answer(told, &json!({ "key_required": is_required }));
    };
    let (target, told) = match switch {
        Switch::On => ("/access?key=required", "the HTTP API requires an access key"),
        Switch::Off => ("/access?key=none", "anyone can use the HTTP API without an access key"),
    };
    small_body(servers.send(&Request::new(Method::Put, target)).await?).await.map_err(without_keys)?;
    let told = format!("{told}; this takes effect within ten seconds\n");
    output.done(&told, &json!({ "key_required": switch == Switch::On }))
}

/// Whether the plain interface requires a key.
async fn is_required(servers: &ApiServers) -> Result<bool, Failure> {
    let body = small_body(servers.read(&Request::new(Method::Get, "/access")).await?).await?;
    let access: PlainAccess =
        serde_json::from_slice(&body).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
    Ok(access.key != "none")
}

/// Only an API server with a cluster key knows of strangers.
async fn has_cluster_key(servers: &ApiServers) -> Result<bool, Failure> {
    let body = small_body(servers.read(&Request::new(Method::Get, "/cluster")).await?).await?;
    let cluster: serde_json::Value =
        serde_json::from_slice(&body).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
    Ok(cluster.get("strangers").is_some_and(serde_json::Value::is_object))
}

/// Explains the answer of an API server that only says that it does not know the path.
fn without_keys(failure: Failure) -> Failure {
    let is_unknown = matches!(&failure, Failure::Refused { status: 404, code, .. } if code == "no_such_path");
    if !is_unknown {
        return failure;
    }
    let message = "this API server does not support access keys: it has no catalog, or runs an earlier release";
    Failure::Refused { status: 404, code: "no_such_path".to_owned(), message: message.to_owned() }
}

fn table_of_accounts(accounts: &[Value]) -> String {
    let mut table = Table::new(&["ID", "NAME", "RIGHTS", "USER", "EXPIRES", ""]);
    for account in accounts {
        let cells = ["id", "name", "rights", "user", "expires"].map(|name| account[name].as_str().unwrap_or_default());
        let state = if account["enabled"] == true { "" } else { "disabled" };
        table.row(cells.into_iter().chain([state]).map(|text| Cell::left(for_people(text))).collect());
    }
    table.render(false)
}

fn table(keys: &Keys) -> String {
    let mut table = Table::new(&["ID", "NAME", "RIGHTS", "BUCKETS", "PREFIXES", ""]);
    let all_or = |texts: &[String]| if texts.is_empty() { "all".to_owned() } else { texts.join(" ") };
    for Row { id, name, enabled, rights, buckets, prefixes, metrics } in &keys.keys {
        let state = if *enabled { "" } else { "disabled" };
        let buckets = all_or(buckets);
        let prefixes = all_or(prefixes);
        let cells: [&str; 6] = if metrics.as_deref() == Some("only") {
            [id, name, "metrics", "", "", state]
        } else {
            [id, name, rights, &buckets, &prefixes, state]
        };
        table.row(cells.into_iter().map(|text| Cell::left(for_people(text))).collect());
    }
    table.render(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_listed_with_what_they_may_do() {
        let body = r#"{"keys":[
            {"id":"LODEA","name":"web\n","enabled":true,"rights":"read-only","buckets":["films","photos"],"prefixes":["a/"],"created":""},
            {"id":"LODEB","name":"","enabled":false,"rights":"read-write","buckets":[],"prefixes":[],"created":""}]}"#;
        let expected = "\
ID     NAME   RIGHTS      BUCKETS       PREFIXES
LODEA  web\\n  read-only   films photos  a/
LODEB         read-write  all           all       disabled
";
        assert_eq!(table(&serde_json::from_str(body).unwrap()), expected);
    }
}
