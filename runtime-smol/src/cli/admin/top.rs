//! `lode top`: shows the busiest users, buckets, operations and addresses.

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use async_io::Timer;
use lode_core::s3_service::activity::{ActivityReport, ActivityRow};

use super::trace::{duration, warn_about_silent};
use super::{Admin, read_response};
use crate::cli::table::{Cell, Table};
use crate::startup::args::TopArgs;
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::{counted, size};

const REFRESH_PERIOD: Duration = Duration::from_secs(2);

const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

/// Runs the command.
pub(in crate::cli) async fn run(args: &TopArgs, output: Output) -> Result<(), Failure> {
    let admin = Admin::new(&args.common.cluster);
    let refreshes = !args.once && !output.is_json() && io::stdout().is_terminal();
    loop {
        let response = admin.get("activity", &[]).await?;
        let report: ActivityReport = read_response(&response)?;
        let start = if refreshes { CLEAR_SCREEN } else { "" };
        output.answer(&format!("{start}{}", render(&report, args.rows)), &response)?;
        warn_about_silent(&report.servers);
        if !refreshes {
            return Ok(());
        }
        Timer::after(REFRESH_PERIOD).await;
    }
}

fn render(report: &ActivityReport, rows: usize) -> String {
    let total = &report.total.counts;
    let period = format!("in the last {}", counted(report.seconds, "second", "seconds"));
    if total.requests == 0 {
        return format!("No requests {period}.\n");
    }
    let mut text = format!(
        "{} {period}: {} refused, {} failed; {} received, {} sent\n",
        counted(total.requests, "request", "requests"),
        total.client_errors,
        total.server_errors,
        size(total.received_bytes),
        size(total.sent_bytes),
    );
    let tables = [
        ("USER", &report.users),
        ("BUCKET", &report.buckets),
        ("OPERATION", &report.operations),
        ("ADDRESS", &report.addresses),
    ];
    for (heading, all) in tables.into_iter().filter(|(_, all)| !all.is_empty()) {
        let mut table = Table::new(&[heading, "REQUESTS", "4XX", "5XX", "RECEIVED", "SENT", "MEDIAN", "99%"]);
        all.iter().take(rows).for_each(|row| table.row(cells(row)));
        text += "\n";
        text += &table.render(false);
    }
    if total.client_errors + total.server_errors > 0 {
        text += "\nTo see the errors, run `lode trace --recent`.\n";
    }
    text
}

fn cells(row: &ActivityRow) -> Vec<Cell> {
    let counts = &row.counts;
    let figures = [
        counts.requests.to_string(),
        counts.client_errors.to_string(),
        counts.server_errors.to_string(),
        size(counts.received_bytes),
        size(counts.sent_bytes),
        duration(row.median_ms),
        duration(row.p99_ms),
    ];
    [Cell::left(&row.name)].into_iter().chain(figures.map(Cell::right)).collect()
}
