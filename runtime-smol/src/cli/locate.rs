//! `lode locate`: shows which data servers hold an object.

use http_types::Method;
use lode_core::routes::s3_passage::LOCATE;
use lode_smol::http::client::Request;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::{header, small_body};
use super::object::{Object, Place, s3_target};
use super::table::{Cell, Table};
use crate::startup::args::LocateArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::size;

/// A data server in the response to `GET /locate/<name>?all=1`.
#[derive(Debug, Deserialize)]
struct Holder {
    address: String,
    size_bytes: Option<u64>,
    checksum: Option<String>,
    /// Which shard it holds, or `None` if it holds a full copy.
    shard: Option<String>,
}

/// Where the parts of a large object are. The object's own blob is then only the list of these parts.
#[derive(Debug, Deserialize)]
struct Parts {
    parts: u64,
    /// How many of the parts the server has looked for.
    searched: u64,
    /// The erasure coding settings of the parts. This is empty if they are stored as copies.
    #[serde(default)]
    codes: Vec<String>,
    holders: Vec<HolderOfParts>,
}

#[derive(Debug, Deserialize)]
struct HolderOfParts {
    address: String,
    parts: u64,
}

/// What `--json` prints without `--all`.
#[derive(Serialize)]
struct FirstHolder<'a> {
    name: &'a str,
    holder: &'a str,
}

/// What `--json` prints with `--all`. The JSON values are passed on from the server.
#[derive(Serialize)]
struct AllHolders<'a> {
    name: &'a str,
    /// The data servers that did not answer.
    unanswered: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    holders: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parts: Option<Value>,
}

/// Runs the command.
pub(super) async fn run(args: &LocateArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let object = Object::parse(&args.name, &servers).await?;
    let target = match &object.place {
        Place::Http(name) => format!("/locate/{name}{}", if args.all { "?all=1" } else { "" }),
        Place::S3(path) => format!("{}?{LOCATE}={}", s3_target(path), if args.all { "all" } else { "first" }),
    };
    let response = servers.read(&Request::new(Method::Get, &target)).await?;
    let unanswered = header(&response, "lode-unanswered").map(str::to_owned);
    let body = small_body(response).await?;
    let invalid_response = |error: serde_json::Error| Failure::InvalidResponse(error.to_string());
    if !args.all {
        let holder: String = serde_json::from_slice(&body).map_err(invalid_response)?;
        return output
            .answer(&format!("{holder}\n"), &to_json(&FirstHolder { name: object.given_name(), holder: &holder }));
    }
    let holders: Vec<Holder> = serde_json::from_slice(&body).map_err(invalid_response)?;
    if let Some(unanswered) = &unanswered
        && !output.is_json()
    {
        remark(&format!("these data servers did not answer and may also hold it: {unanswered}"));
    }
    let mut report = AllHolders {
        name: object.given_name(),
        unanswered: split_addresses(unanswered.as_deref()),
        holders: serde_json::from_slice(&body).ok(),
        parts: None,
    };
    let mut text = table(&holders);
    if let Place::S3(path) = &object.place
        && holders.iter().all(|holder| holder.shard.is_none())
        && let Some(parts_json) = locate_parts(&servers, &s3_target(path)).await
        && let Ok(parts) = Parts::deserialize(&parts_json)
        && (parts.parts > 1 || !parts.codes.is_empty())
    {
        text += &parts.table();
        report.parts = Some(parts_json);
    }
    output.answer(&text, &to_json(&report))
}

/// Returns `None` if the request fails, because the rest of the output is still useful.
async fn locate_parts(servers: &ApiServers, object: &str) -> Option<Value> {
    let response = servers.read(&Request::new(Method::Get, &format!("{object}?{LOCATE}=parts"))).await.ok()?;
    serde_json::from_slice(&small_body(response).await.ok()?).ok()
}

impl Parts {
    fn table(&self) -> String {
        let mut table = Table::new(&["HOLDER", "PARTS"]);
        for holder in &self.holders {
            table.row(vec![Cell::left(&holder.address), Cell::right(holder.parts.to_string())]);
        }
        let form =
            if self.codes.is_empty() { "copies".to_owned() } else { format!("shards ({})", self.codes.join(", ")) };
        let Self { searched, parts, .. } = self;
        let table = table.render(false);
        format!(
            "\nThe data servers above hold the object's list of parts. The {form} of {searched} of {parts} parts \
             are here:\n\n{table}"
        )
    }
}

fn split_addresses(unanswered: Option<&str>) -> Vec<&str> {
    unanswered.map(|unanswered| unanswered.split(',').map(str::trim).collect()).unwrap_or_default()
}

fn table(holders: &[Holder]) -> String {
    let has_shards = holders.iter().any(|holder| holder.shard.is_some());
    let mut table =
        Table::new(if has_shards { &["HOLDER", "SHARD", "SIZE", "CHECKSUM"] } else { &["HOLDER", "SIZE", "CHECKSUM"] });
    for holder in holders {
        let mut row = vec![Cell::left(&holder.address)];
        if has_shards {
            row.push(Cell::left(holder.shard.as_deref().unwrap_or("copy")));
        }
        row.push(Cell::right(holder.size_bytes.map_or_else(|| "?".to_owned(), size)));
        row.push(Cell::left(holder.checksum.as_deref().unwrap_or("?")));
        table.row(row);
    }
    table.render(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_get_a_column() {
        let holders: Vec<Holder> =
            serde_json::from_str(r#"[{"address":"a:1"},{"address":"b:1","shard":"4+2.5"}]"#).unwrap();
        assert_eq!(table(&holders), "HOLDER  SHARD  SIZE  CHECKSUM\na:1     copy      ?  ?\nb:1     4+2.5     ?  ?\n");
    }

    #[test]
    fn holders_are_listed_with_what_they_said() {
        let body = br#"[{"address":"a:1","size_bytes":4096,"checksum":"ab"},{"address":"seed:2","size_bytes":null,"checksum":null}]"#;
        let holders: Vec<Holder> = serde_json::from_slice(body).unwrap();
        assert_eq!(table(&holders), "HOLDER     SIZE  CHECKSUM\na:1     4.0 KiB  ab\nseed:2        ?  ?\n");
        assert_eq!(split_addresses(Some("a:1, b:2")), ["a:1", "b:2"]);
        assert!(split_addresses(None).is_empty());
    }
}
