//! Reports the progress of a long start to the log and to systemd, which would otherwise time out.

use std::time::{Duration, Instant};

use crate::server::all_in_one::systemd;

pub(super) const REPORT_EVERY: Duration = Duration::from_secs(5);

pub(super) struct Progress {
    last_report: Instant,
}

impl Progress {
    pub(super) fn new() -> Self {
        Self { last_report: Instant::now() }
    }

    /// Reports the text, unless the last report was too recent.
    pub(super) fn report(&mut self, text: impl FnOnce() -> String) {
        if self.last_report.elapsed() >= REPORT_EVERY {
            let text = text();
            tracing::info!("{text}");
            systemd::still_starting(&text);
            self.last_report = Instant::now();
        }
    }
}
