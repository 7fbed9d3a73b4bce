//! `lode drain`: has all data moved off a data server, waits until it is empty, and removes it from the cluster.

use std::time::{Duration, Instant};

use async_io::Timer;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::maintenance::Maintenance;
use serde::{Deserialize, Serialize};

use super::data_server::{DataServer, Route};
use super::forget::{Forgotten, warn_about_unnotified};
use crate::startup::args::DrainArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::Counting;

/// How often the data server is asked for its progress. It counts its files each time.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// After this long without progress, the user is told what may be the reason.
const STALL_WARNING_AFTER: Duration = Duration::from_secs(15);

/// After this long without progress, blobs that the catalog does not list are taken to stay. It covers a sweep of the disk, and
/// two rounds of the garbage collection.
const UNLISTED_TIMEOUT: Duration = Duration::from_secs(90);

/// The response of a data server to `/drain`.
#[derive(Debug, Clone, Copy, Deserialize, Serialize)]
struct Report {
    draining: bool,
    /// Whether the server will still drain after a restart.
    #[serde(rename = "kept")]
    is_saved: bool,
    /// How many blobs are left on the server.
    blobs: u64,
    /// How many objects it holds that were stored without a catalog. Draining does not move these.
    objects: u64,
    /// Whether the catalog lists none of the remaining blobs as a version. Only an API server can tell.
    #[serde(default, skip_serializing)]
    only_unlisted: bool,
}

#[derive(Serialize)]
struct DrainJson<'a> {
    server: &'a str,
    /// Why the disk still holds secrets, and what to do.
    #[serde(skip_serializing_if = "Option::is_none")]
    secrets_remain: Option<&'a str>,
    #[serde(flatten)]
    report: Report,
}

pub(super) async fn run(args: &DrainArgs, output: Output) -> Result<(), Failure> {
    let address = &args.data_server;
    let route = Route::new(&args.route, std::slice::from_ref(address))?;
    let server = route.data_server(address);
    if args.cancel {
        let report = server.request(Method::Delete, Maintenance::Drain).await?;
        let json = to_json(&DrainJson { server: address.as_str(), secrets_remain: None, report });
        return output.done(&format!("{address} accepts objects again\n"), &json);
    }
    let report = drain_until_empty(&server, output).await?;
    if report.objects > 0 {
        return Err(Failure::ObjectsLeft { server: address.clone(), objects: report.objects });
    }
    await_catalog_copy(&server).await?;
    let forgotten = server.end_membership().await.unwrap_or_else(|failure| {
        remark(&format!(
            "the other data servers may still expect {address} ({failure}): run `lode forget {address}` when it is stopped"
        ));
        let reason = "the server has not confirmed that it has erased them: run this command again";
        Forgotten { secrets_remain: address.disk().map(|_| reason.to_owned()), ..Forgotten::default() }
    });
    warn_about_unnotified(address, &forgotten.not_told);
    if let Some(note) = &forgotten.note {
        remark(note);
    }
    let secrets_remain = forgotten.secrets_remain.as_deref();
    let message = match secrets_remain {
        Some(reason) => format!("{address} has no objects left, but may still hold secrets, because {reason}\n"),
        None => format!("{address} is empty and can be removed\n"),
    };
    output.done(&message, &to_json(&DrainJson { server: address.as_str(), secrets_remain, report }))
}

/// Starts to drain the server, and waits until it has no blobs.
async fn drain_until_empty(data_server: &DataServer<'_>, output: Output) -> Result<Report, Failure> {
    let server = data_server.address();
    // The data server only stops accepting data. The API servers move its blobs, so the drain goes on without this command.
    let mut report: Report = data_server.request(Method::Post, Maintenance::Drain).await?;
    if !report.is_saved {
        remark(&format!(
            "{server} could not save on its disk that it is being drained: a restart would cancel the drain"
        ));
    }
    let progress = Counting::new(output, &format!("draining {server}"), report.blobs, "blobs");
    let mut fewest_blobs = report.blobs;
    let mut last_progress = Instant::now();
    let mut last_listed = Instant::now();
    let mut has_warned = false;
    while report.blobs > 0 {
        Timer::after(POLL_INTERVAL).await;
        report = data_server.request(Method::Get, Maintenance::Drain).await?;
        progress.left(report.blobs);
        if report.blobs < fewest_blobs {
            fewest_blobs = report.blobs;
            last_progress = Instant::now();
        } else if !has_warned && !report.only_unlisted && last_progress.elapsed() >= STALL_WARNING_AFTER {
            has_warned = true;
            progress.remark(&format!(
                "no data has moved off {server} for {} seconds. Each copy or shard needs its own disk (six with 4+2). If too \
                 few disks would remain, add a disk, or lower the redundancy with `lode redundancy set`. If only two would \
                 remain, also restart the server with `--copies 2`, because Lode's own records otherwise need three. \
                 Damaged data cannot move: delete what `lode unreadable` lists",
                STALL_WARNING_AFTER.as_secs()
            ));
        }
        if !report.draining {
            return Err(cancelled(server));
        }
        if !report.only_unlisted {
            last_listed = Instant::now();
        } else if last_listed.max(last_progress).elapsed() >= UNLISTED_TIMEOUT {
            return Err(Failure::UnlistedBlobsLeft { server: server.clone(), blobs: report.blobs });
        }
    }
    Ok(report)
}

/// Waits until a mirrored catalog has left the disk. Its copy moves while the blobs do, but may take longer.
async fn await_catalog_copy(data_server: &DataServer<'_>) -> Result<(), Failure> {
    let server = data_server.address();
    let began = Instant::now();
    let mut has_explained = false;
    while data_server.is_needed_by_catalog().await {
        Timer::after(POLL_INTERVAL).await;
        let report: Report = data_server.request(Method::Get, Maintenance::Drain).await?;
        if !report.draining {
            return Err(cancelled(server));
        }
        if !has_explained && began.elapsed() >= STALL_WARNING_AFTER {
            has_explained = true;
            remark(&format!(
                "waiting for the catalog's copy to leave {server}. That needs another working disk with enough free \
                 space. `lode status` shows the progress"
            ));
        }
    }
    Ok(())
}

fn cancelled(server: &ServerAddress) -> Failure {
    Failure::Cancelled(format!("the drain of {server} was cancelled by another command"))
}
