//! `lode drain`: emptying a data server.

use std::time::{Duration, Instant};

use async_io::Timer;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::maintenance::Maintenance;
use serde::{Deserialize, Serialize};

use super::data_server::{DataServer, Route};
use super::forget::remark_on_untold;
use crate::startup::args::DrainArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::progress::Counting;

/// How often the data server is asked for its progress. It counts its files each time.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// After this long without progress, the user is told what may be the reason.
const STANDSTILL: Duration = Duration::from_secs(15);

/// The answer of `/drain`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
struct Report {
    draining: bool,
    /// Whether the server will still drain after a restart.
    kept: bool,
    blobs: u64,
    objects: u64,
}

/// Carries out the command.
pub(super) async fn run(args: &DrainArgs, output: Output) -> Result<(), Failure> {
    let route = Route::new(&args.route, std::slice::from_ref(&args.data_server))?;
    let server = route.to(&args.data_server);
    if args.cancel {
        let report = ask(&server, Method::Delete).await?;
        return output.done(&format!("{} accepts objects again\n", args.data_server), &json(&args.data_server, report));
    }
    let report = wait(&server, output).await?;
    if report.objects > 0 {
        return Err(Failure::ObjectsLeft { server: args.data_server.clone(), objects: report.objects });
    }
    match server.end_membership().await {
        Ok(not_told) => remark_on_untold(&args.data_server, &not_told),
        Err(failure) => remark(&format!(
            "the other data servers may still expect {0} ({failure}): run `lode forget {0}` when it is stopped",
            args.data_server
        )),
    }
    let told = format!("{} is empty and can be removed\n", args.data_server);
    output.done(&told, &json(&args.data_server, report))
}

/// Starts to drain the server, and waits until it is empty.
async fn wait(data_server: &DataServer<'_>, output: Output) -> Result<Report, Failure> {
    let server = data_server.address();
    let mut report = ask(data_server, Method::Post).await?;
    if !report.kept {
        remark(&format!(
            "{server} could not save on its disk that it is being drained: a restart would cancel the drain"
        ));
    }
    let progress = Counting::new(output, &format!("draining {server}"), report.blobs, "blobs");
    let (mut least, mut moved, mut has_told) = (report.blobs, Instant::now(), false);
    while report.blobs > 0 {
        Timer::after(ASK_EVERY).await;
        report = ask(data_server, Method::Get).await?;
        progress.left(report.blobs);
        if report.blobs < least {
            (least, moved) = (report.blobs, Instant::now());
        } else if !has_told && moved.elapsed() >= STANDSTILL {
            has_told = true;
            progress.remark(&format!(
                "no data has moved off {server} for {} seconds. Each copy or shard needs its own disk (six with 4+2). If too \
                 few disks would remain, add a disk, or lower the redundancy with `lode redundancy set`. \
                 `lode status` shows the progress",
                STANDSTILL.as_secs()
            ));
        }
        if !report.draining {
            return Err(Failure::Cancelled(format!("the drain of {server} was cancelled by another command")));
        }
    }
    Ok(report)
}

async fn ask(server: &DataServer<'_>, method: Method) -> Result<Report, Failure> {
    server.ask(method, Maintenance::Drain).await
}

fn json(server: &ServerAddress, report: Report) -> serde_json::Value {
    let Report { draining, kept, blobs, objects } = report;
    serde_json::json!({
        "server": server.as_str(), "draining": draining, "kept": kept, "blobs": blobs, "objects": objects,
    })
}
