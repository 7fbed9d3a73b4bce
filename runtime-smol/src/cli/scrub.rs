//! `lode scrub`: has data servers verify all of their data, waits until they are done, and reports the damage that they found.

use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::maintenance::Maintenance;
use serde::{Deserialize, Serialize};

use super::data_server::Route;
use crate::startup::args::ScrubArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::{Counting, counted, size};

/// How often the data servers are asked for their progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The response of a data server to `/scrub`.
#[derive(Debug, Deserialize)]
struct Report {
    running: bool,
    /// The number of the directory that is being checked.
    folder: u64,
    /// How many directories there are to check.
    folders: u64,
    files: u64,
    bytes: u64,
    damaged: u64,
    unreadable: u64,
    /// Descriptions of the first damaged and unreadable files.
    found: Vec<String>,
}

/// The scrub of one data server, with its latest report.
struct Scrub {
    server: ServerAddress,
    report: Report,
}

#[derive(Serialize)]
struct ScrubJson<'a> {
    damaged: u64,
    unreadable: u64,
    servers: Vec<ServerJson<'a>>,
}

#[derive(Serialize)]
struct ServerJson<'a> {
    server: &'a str,
    files: u64,
    bytes: u64,
    damaged: u64,
    unreadable: u64,
    found: &'a [String],
}

pub(super) async fn run(args: &ScrubArgs, output: Output) -> Result<(), Failure> {
    let route = Route::new(&args.route, &args.data_servers)?;
    print_results(&scrub_all(&route, &args.data_servers, output).await?, output)
}

/// Scrubs these data servers, and prints nothing unless it fails because of damage.
pub(super) async fn require_intact(
    route: &Route<'_>,
    addresses: &[ServerAddress],
    output: Output,
) -> Result<(), Failure> {
    let scrubs = scrub_all(route, addresses, output).await?;
    let is_intact = scrubs.iter().all(|scrub| scrub.report.damaged == 0 && scrub.report.unreadable == 0);
    if is_intact { Ok(()) } else { print_results(&scrubs, output) }
}

async fn scrub_all(route: &Route<'_>, addresses: &[ServerAddress], output: Output) -> Result<Vec<Scrub>, Failure> {
    let servers: Vec<_> = addresses.iter().map(|address| route.data_server(address)).collect();
    let mut scrubs = Vec::new();
    for server in &servers {
        let report = server.request(Method::Post, Maintenance::Scrub).await?;
        scrubs.push(Scrub { server: server.address().clone(), report });
    }
    let total_folders = scrubs.iter().map(|scrub| scrub.report.folders).sum();
    let progress = Counting::new(output, "scrubbing", total_folders, "folders");
    while scrubs.iter().any(|scrub| scrub.report.running) {
        Timer::after(POLL_INTERVAL).await;
        for (scrub, server) in scrubs.iter_mut().zip(&servers) {
            if scrub.report.running {
                scrub.report = server.request(Method::Get, Maintenance::Scrub).await?;
            }
        }
        progress.done(scrubs.iter().map(|scrub| scrub.report.checked_folders()).sum());
    }
    Ok(scrubs)
}

fn print_results(scrubs: &[Scrub], output: Output) -> Result<(), Failure> {
    let damaged: u64 = scrubs.iter().map(|scrub| scrub.report.damaged).sum();
    let unreadable: u64 = scrubs.iter().map(|scrub| scrub.report.unreadable).sum();
    let text: String = scrubs.iter().map(Scrub::render).collect();
    let json = to_json(&ScrubJson { damaged, unreadable, servers: scrubs.iter().map(Scrub::as_json).collect() });
    if damaged == 0 && unreadable == 0 {
        return output.done(&text, &json);
    }
    // Damage is reported even with `--quiet`.
    output.answer(&text, &json)?;
    Err(Failure::DamageFound { damaged, unreadable })
}

impl Report {
    const fn checked_folders(&self) -> u64 {
        if self.running { self.folder } else { self.folders }
    }
}

impl Scrub {
    fn render(&self) -> String {
        let Report { files, bytes, damaged, unreadable, found, .. } = &self.report;
        let files = counted(*files, "file", "files");
        let mut text =
            format!("{}: {files}, {}: {damaged} damaged, {unreadable} unreadable\n", self.server, size(*bytes));
        for description in found {
            text += &format!("  {description}\n");
        }
        let more = (damaged + unreadable).saturating_sub(found.len() as u64);
        if more > 0 {
            text += &format!("  and {more} more\n");
        }
        text
    }

    fn as_json(&self) -> ServerJson<'_> {
        let Report { files, bytes, damaged, unreadable, .. } = self.report;
        ServerJson { server: self.server.as_str(), files, bytes, damaged, unreadable, found: &self.report.found }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scrubbed(found: &[&str], damaged: u64) -> Scrub {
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
        Scrub { server, report }
    }

    #[test]
    fn damage_without_a_description_is_counted() {
        assert_eq!(scrubbed(&[], 0).render(), "127.0.0.1:7501: 7 files, 3.0 MiB: 0 damaged, 0 unreadable\n");
        let text = scrubbed(&["the blob x is damaged"], 3).render();
        assert!(text.ends_with("  the blob x is damaged\n  and 2 more\n"), "{text}");
    }

    #[test]
    fn a_finished_scrub_has_checked_all_folders() {
        let over = scrubbed(&[], 0).report;
        assert_eq!((over.checked_folders(), Report { running: true, ..over }.checked_folders()), (512, 3));
    }
}
