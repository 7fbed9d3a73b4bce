//! `lode status`: shows the store as one API server sees it.
//!
//! This file fetches `GET /cluster` and declares the response, and the submodules turn its parts into text. The command must
//! also work with servers of other releases, so fields that were added later are optional, and states are read as strings.

mod data_servers;
mod health;
mod one_machine;
mod redundancy;
mod summary;
mod survival;
mod tasks;
mod totals;
mod upkeep;

use std::io;

use http_types::Method;
use lode_smol::http::client::Request;
use serde::Deserialize;
use serde_json::value::RawValue;

use self::health::HealthStatus;
pub(super) use self::redundancy::Redundancy;
use self::survival::Survival;
use self::totals::Totals;
use self::upkeep::Upkeep;
use super::admin::windows::Windows;
use super::api_servers::ApiServers;
use super::cluster::{parse_json, refusal};
use crate::startup::args::StatusArgs;
use crate::startup::duration::HumanDuration;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, colours, print};
use crate::startup::progress::counted;

/// The maximum size of the response in bytes. It is enough for more than ten thousand data servers.
pub(super) const VIEW_BYTES: usize = 16 * 1024 * 1024;

pub(super) async fn run(args: &StatusArgs, output: Output) -> Result<(), Failure> {
    let response = ApiServers::new(&args.cluster).read(&Request::new(Method::Get, "/cluster")).await?;
    if response.status() != 200 {
        return Err(refusal(response).await);
    }
    let body = response.read_whole(VIEW_BYTES).await.map_err(Failure::Broken)?;

    if output.is_json() {
        // Print the response unchanged: a newer server may send fields that this version does not know.
        let raw: Box<RawValue> = parse_json(&body)?;
        return print(&format!("{raw}\n"));
    }
    let colours = colours(&io::stdout());
    if let Ok(WaitingView { health, .. }) = serde_json::from_slice(&body) {
        return print(&health.render(colours));
    }
    let view: View = parse_json(&body)?;
    let mut text = String::new();
    if let Some(health) = &view.health {
        text += &health.render(colours);
    }
    for warning in super::admin::Admin::new(&args.cluster).backup_warnings(None).await {
        text += &format!("Warning: {warning}\n");
    }
    if args.tasks {
        text += &view.render_tasks(colours);
        return print(&text);
    }
    text += &view.render(colours);
    if !view.targets.is_empty() {
        text += "\n";
        text += &super::admin::targets::table(&view.targets);
    }
    if !view.replicas.is_empty() {
        text += "\n";
        text += &super::admin::replicas::table(&view.replicas);
    }
    print(&text)
}

/// The response to `GET /cluster` from a `lode server` that waits for missing disks, and knows nothing else yet.
#[derive(Debug, Deserialize)]
struct WaitingView {
    #[serde(rename = "verdict")]
    health: HealthStatus,
    #[serde(rename = "awaited_disks")]
    _awaited_disks: serde::de::IgnoredAny,
}

/// The response to `GET /cluster`.
#[derive(Debug, Deserialize)]
struct View {
    /// `None` from older servers.
    #[serde(rename = "verdict")]
    health: Option<HealthStatus>,
    bus: Bus,
    api: Api,
    /// `None` from older servers.
    space: Option<Totals>,
    /// The undo windows of the buckets.
    #[serde(default)]
    undo: Windows,
    redundancy: Option<Redundancy>,
    /// `None` without a catalog, and from older servers that do not count copies.
    upkeep: Option<Upkeep>,
    /// `None` if the cluster has no catalog.
    catalog: Option<Catalog>,
    data_servers: Vec<DataServer>,
    /// Empty from older servers that do not remember such data servers.
    #[serde(default)]
    gone: Vec<Gone>,
    /// Data servers that hold copies, but from which the API server has never received a heartbeat.
    #[serde(default)]
    absent: Vec<String>,
    survives: Option<Survival>,
    shortfall: Option<Shortfall>,
    /// `None` if the cluster requires no cluster key, and from older servers that do not support one.
    #[serde(rename = "strangers")]
    unauthenticated: Option<Unauthenticated>,
    /// `None` from older servers.
    tasks: Option<Vec<tasks::Task>>,
    /// The event targets.
    #[serde(default)]
    targets: Vec<serde_json::Value>,
    #[serde(default)]
    replicas: Vec<serde_json::Value>,
}

/// A warning that new versions get fewer copies than usual.
#[derive(Debug, Deserialize)]
struct Shortfall {
    versions_written: u64,
    warning: String,
}

/// Senders on the message bus that are ignored because they do not know the cluster key.
#[derive(Debug, Deserialize)]
struct Unauthenticated {
    messages: u64,
    /// These have the same form as gone data servers. Only their addresses and times are shown.
    servers: Vec<Gone>,
}

/// A data server that was removed from the cluster because it sent no heartbeats.
#[derive(Debug, Default, Deserialize)]
struct Gone {
    address: String,
    last_heard_ms: u64,
    /// Whether the API server has expected it since its start, but has never received a heartbeat from it.
    /// `last_heard_ms` then counts from that start.
    #[serde(default)]
    never_heard: bool,
    endpoint: Option<String>,
    folder: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Catalog {
    #[serde(rename = "place")]
    url: String,
    /// Why the catalog is down. `None` if it is up.
    #[serde(rename = "trouble")]
    error: Option<String>,
    /// A warning about the catalog. `None` if there is none, and from older servers that do not look for data of another catalog.
    warning: Option<String>,
    /// Empty from older servers.
    #[serde(default)]
    notes: Vec<String>,
    /// Lines about the copies of the catalog itself. Empty if there is nothing to report, and from older servers.
    #[serde(default)]
    fault_tolerance: Vec<String>,
    copies: Copies,
}

/// How many copies the API server is configured to write.
#[derive(Debug, Deserialize)]
struct Copies {
    number: u64,
    /// Whether `number` is only an upper limit, so that fewer copies are enough while there are fewer data servers.
    fewer_with_fewer_servers: bool,
}

#[derive(Debug, Deserialize)]
struct Bus {
    state: String,
    /// For how long the bus has been in this state. Like the other times in the response, this is a duration and no timestamp.
    since_ms: u64,
    /// The host and port of the broker. `None` without a connection to one, and from older servers.
    broker: Option<String>,
}

/// The API server that has answered.
#[derive(Debug, Deserialize)]
struct Api {
    address: String,
    software: String,
    uptime_ms: u64,
    /// The number of client requests in progress.
    requests: u64,
    /// The number of locate queries in progress.
    queries: u64,
    /// Why a PUT cannot succeed now. `None` if it can, and from older servers that do not report this.
    #[serde(rename = "obstacle")]
    unready_reason: Option<String>,
}

#[derive(Debug, Deserialize)]
struct DataServer {
    /// Its address, or the ID of its disk.
    address: String,
    /// The address at which a disk with an ID is reached.
    endpoint: Option<String>,
    /// The directory of a disk with an ID.
    folder: Option<String>,
    state: String,
    /// `None` from older servers that do not check the health of data servers.
    health: Option<String>,
    /// Why the data server is unhealthy or suspected.
    #[serde(rename = "trouble")]
    error: Option<String>,
    /// For how long it has been unhealthy or suspected.
    #[serde(rename = "trouble_ms")]
    error_ms: Option<u64>,
    last_heard_ms: u64,
    /// Which implementation it runs. This is shown if `software` is unknown.
    kind: String,
    accepts_writes: bool,
    /// False from older servers that cannot be drained.
    #[serde(default)]
    draining: bool,
    #[serde(default)]
    drained: bool,
    #[serde(default)]
    damaged_blobs: u64,
    /// The size of deleted copies whose space has not been reclaimed yet.
    #[serde(default)]
    dead_bytes: u64,
    zone: Option<String>,
    machine: Option<String>,
    /// The name of the device, such as `sda`.
    disk: Option<String>,
    free_bytes: Option<u64>,
    total_bytes: Option<u64>,
    software: Option<String>,
}

/// Formats a duration: tenths of a second below a minute, otherwise the two largest units.
fn duration(ms: u64) -> String {
    if ms < 60_000 {
        return format!("{}.{} s", ms / 1000, ms % 1000 / 100);
    }
    let all_units = HumanDuration::from_secs(ms / 1000).to_string();
    all_units.split(' ').take(2).collect::<Vec<_>>().join(" ")
}

fn versions(count: u64) -> String {
    counted(count, "version", "versions")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_at_most_two_units() {
        for (ms, expected) in
            [(0, "0.0 s"), (59_999, "59.9 s"), (60_000, "1m"), (3_725_000, "1h 2m"), (90_061_000, "1d 1h")]
        {
            assert_eq!(duration(ms), expected);
        }
    }
}
