//! `lode scrub`: checks all data on data servers.

use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::maintenance::Maintenance;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::data_server::{DataServer, Route};
use crate::startup::args::ScrubArgs;
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::{Counting, counted, size};

/// How often the data servers are asked for their progress.
const ASK_EVERY: Duration = Duration::from_millis(500);

/// The answer of `/scrub`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
struct Report {
    running: bool,
    folder: u64,
    folders: u64,
    files: u64,
    bytes: u64,
    damaged: u64,
    unreadable: u64,
    /// Descriptions of the first damaged and unreadable files.
    found: Vec<String>,
}

struct Scrubbed {
    server: ServerAddress,
    report: Report,
}

/// Carries out the command.
pub(super) async fn run(args: &ScrubArgs, output: Output) -> Result<(), Failure> {
    let route = Route::new(&args.route, &args.data_servers)?;
    let mut scrubbed = Vec::new();
    let servers: Vec<_> = args.data_servers.iter().map(|address| route.to(address)).collect();
    for server in &servers {
        scrubbed.push(Scrubbed { server: server.address().clone(), report: ask(server, Method::Post).await? });
    }
    let total = scrubbed.iter().map(|scrubbed| scrubbed.report.folders).sum();
    let progress = Counting::new(output, "scrubbing", total, "folders");
    while scrubbed.iter().any(|scrubbed| scrubbed.report.running) {
        Timer::after(ASK_EVERY).await;
        for (one, server) in scrubbed.iter_mut().zip(&servers).filter(|(one, _)| one.report.running) {
            one.report = ask(server, Method::Get).await?;
        }
        progress.done(scrubbed.iter().map(|scrubbed| scrubbed.report.done()).sum());
    }
    drop(progress);
    conclude(&scrubbed, output)
}

fn conclude(scrubbed: &[Scrubbed], output: Output) -> Result<(), Failure> {
    let sum = |of: fn(&Report) -> u64| scrubbed.iter().map(|scrubbed| of(&scrubbed.report)).sum::<u64>();
    let (damaged, unreadable) = (sum(|report| report.damaged), sum(|report| report.unreadable));
    let servers: Vec<Value> = scrubbed.iter().map(Scrubbed::to_json).collect();
    let told: String = scrubbed.iter().map(Scrubbed::told).collect();
    let json = json!({ "damaged": damaged, "unreadable": unreadable, "servers": servers });
    if damaged == 0 && unreadable == 0 {
        return output.done(&told, &json);
    }
    output.answer(&told, &json)?;
    Err(Failure::DamageFound { damaged, unreadable })
}

impl Report {
    /// Number of folders that are checked.
    const fn done(&self) -> u64 {
        if self.running { self.folder } else { self.folders }
    }
}

impl Scrubbed {
    fn told(&self) -> String {
        let Report { files, bytes, damaged, unreadable, found, .. } = &self.report;
        let (server, read) = (&self.server, size(*bytes));
        let files = counted(*files, "file", "files");
        let mut text = format!("{server}: {files}, {read}: {damaged} damaged, {unreadable} unreadable\n");
        for what in found {
            text += &format!("  {what}\n");
        }
        let more = (damaged + unreadable).saturating_sub(found.len() as u64);
        if more > 0 {
            text += &format!("  and {more} more\n");
        }
        text
    }

    fn to_json(&self) -> Value {
        let Report { files, bytes, damaged, unreadable, found, .. } = &self.report;
        json!({
            "server": self.server.as_str(), "files": files, "bytes": bytes,
            "damaged": damaged, "unreadable": unreadable, "found": found,
        })
    }
}

async fn ask(server: &DataServer<'_>, method: Method) -> Result<Report, Failure> {
    server.ask(method, Maintenance::Scrub).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scrubbed(found: &[&str], damaged: u64) -> Scrubbed {
        let report = Report {
            running: false,
            folder: 3,
            folders: 512,
            files: 7,
            bytes: 3 << 20,
            damaged,
            unreadable: 0,
            found: found.iter().map(|what| (*what).to_owned()).collect(),
        };
        let server = "127.0.0.1:7501".parse().unwrap();
        Scrubbed { server, report }
    }

    #[test]
    fn what_was_found_is_told_as_far_as_it_is_known() {
        assert_eq!(scrubbed(&[], 0).told(), "127.0.0.1:7501: 7 files, 3.0 MiB: 0 damaged, 0 unreadable\n");
        let told = scrubbed(&["the blob x is damaged"], 3).told();
        assert!(told.ends_with("  the blob x is damaged\n  and 2 more\n"), "{told}");
    }

    #[test]
    fn one_that_is_over_is_done_with_whichever_folder_was_the_last() {
        let over = scrubbed(&[], 0).report;
        assert_eq!((over.done(), Report { running: true, ..over }.done()), (512, 3));
    }
}
