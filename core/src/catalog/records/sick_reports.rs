//! The reports in which API servers tell each other which data servers they find unhealthy. A record's key is the reporting run.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::procedure::{Procedure, parse_set, to_texts};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::json;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, ServerAnswer};
use crate::catalog::outcome::SickReport;

#[derive(Serialize, Deserialize)]
struct StoredReport {
    servers: Vec<String>,
    until: u64,
}

struct TimedReport {
    report: SickReport,
    until: WallTime,
}

/// Carries out [`ReportSick`](crate::catalog::CatalogRequest::ReportSick). Two reports at the same time may miss each other; the
/// next ones find both.
#[must_use]
pub fn exchange_sick_reports(
    by: Incarnation,
    servers: &BTreeSet<ServerAddress>,
    ttl: Duration,
) -> Procedure<'_, Answer> {
    Procedure::new("sick report", None, move |records| {
        let now = records.now;
        let until = now + ttl;
        let mut reports = records.all(read_report)?;
        reports.retain(|timed| timed.report.by != by);
        reports.push(TimedReport { report: SickReport { by, servers: servers.clone() }, until });
        // The removals come first, because only the last write of a procedure is certain to take effect.
        for expired in reports.extract_if(.., |timed| timed.until <= now) {
            records.write(&expired.report.by.to_string(), None);
        }
        if now < until {
            let stored = StoredReport { servers: to_texts(servers), until: until.as_millis() };
            records.write(&by.to_string(), Some(json::to_value(&stored)));
        }
        reports.sort_by_key(|timed| timed.report.by);
        Some(Answer::Server(ServerAnswer::SickReports(reports.into_iter().map(|timed| timed.report).collect())))
    })
}

fn read_report(run: &str, value: &Value) -> Option<TimedReport> {
    let stored: StoredReport = json::read(value).ok()?;
    let report = SickReport { by: run.parse().ok()?, servers: parse_set(&stored.servers)? };
    Some(TimedReport { report, until: WallTime::from_millis(stored.until) })
}
