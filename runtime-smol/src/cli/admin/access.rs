//! `lode access`: grants a user or group a bucket, and lists who can use one.

use http_types::Method;
use lode_core::object::Bucket;
use serde::Deserialize;
use serde_json::Value;

use super::check::{self, Question};
use super::{Admin, read_response};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{AccessAction, Grantee, Level};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::Output;

#[derive(Deserialize)]
struct AccessList {
    entries: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    kind: String,
    id: String,
    name: String,
    enabled: bool,
    access: String,
    granted: Option<String>,
}

#[derive(Deserialize)]
struct GrantResponse {
    /// What they may do now, by all their policies.
    access: String,
}

/// Runs the command.
pub(in crate::cli) async fn run(action: &AccessAction, output: Output) -> Result<(), Failure> {
    let admin = Admin::new(&action.common().cluster);
    match action {
        AccessAction::Grant { grantee, level: Level::Read } => grant(&admin, grantee, "read", output).await,
        AccessAction::Grant { grantee, level: Level::Write } => grant(&admin, grantee, "write", output).await,
        AccessAction::Revoke(grantee) => grant(&admin, grantee, "none", output).await,
        AccessAction::List { bucket, .. } => {
            let response = admin.bucket_access(bucket).await?;
            output.answer(&table(&response)?, &response)
        }
        AccessAction::Check { who, action, place, http_api, .. } => {
            check::run(&admin, Question { who, action, place: place.as_deref(), http_api: *http_api }, output).await
        }
    }
}

impl Admin {
    pub(in crate::cli) async fn bucket_access(&self, bucket: &Bucket) -> Result<Value, Failure> {
        self.get("bucket-access", &[("bucket", bucket.as_str())]).await
    }
}

async fn grant(admin: &Admin, grantee: &Grantee, wanted: &str, output: Output) -> Result<(), Failure> {
    let bucket = &grantee.bucket;
    let (kind, name) = match &grantee.user {
        Some(user) => ("user", user.as_str()),
        None => ("group", grantee.group.as_deref().unwrap_or_default()),
    };
    let query = [("bucket", bucket.as_str()), (kind, name), ("access", wanted)];
    let response = admin.call(Method::Put, "bucket-access", &query, "").await?;
    let GrantResponse { access } = read_response(&response)?;
    let ability = match &*access {
        "read" => "can read",
        "write" => "can read and write",
        "write-only" => "can write to",
        "none" => "has no access to",
        _ => "has partial access to",
    };
    let cause = if access == wanted { "" } else { ", because of other policies: see `lode access check`" };
    output.done(&format!("the {kind} {} {ability} {bucket}{cause}\n", for_people(name)), &response)
}

/// Describes the response of `bucket-access`.
pub(in crate::cli) fn table(response: &Value) -> Result<String, Failure> {
    let AccessList { entries } = read_response(response)?;
    if entries.is_empty() {
        return Ok("no user, group or access key has access, besides the root key\n".to_owned());
    }
    let mut table = Table::new(&["KIND", "NAME", "ACCESS", "THROUGH", ""]);
    for Entry { kind, id, name, enabled, access, granted } in entries {
        let through = match (&*kind, granted) {
            ("key", _) => "its permissions".to_owned(),
            (_, Some(granted)) if granted == access => "a grant".to_owned(),
            (_, Some(granted)) => format!("a grant to {granted}, and policies"),
            ("user", None) => "groups or policies".to_owned(),
            (_, None) => "policies".to_owned(),
        };
        let name = if name.is_empty() || name == id { id } else { format!("{name} ({id})") };
        let access = match &*access {
            "write" => "read and write",
            "backup" => "read and add",
            other => other,
        };
        let cells: [&str; 5] = [&kind, &name, access, &through, if enabled { "" } else { "disabled" }];
        table.row(cells.map(Cell::left).into());
    }
    Ok(table.render(false))
}
