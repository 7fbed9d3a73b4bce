//! Shows the progress of an adoption in the log, to systemd, and to clients that come too early.
//!
//! Those clients have not signed in, so the lines have numbers but no names.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use lode_core::replication::adoption::Collector;
use lode_core::replication::import::Watcher;
use lode_core::replication::{Difference, Kind, Mode, Tally};
use lode_smol::outbound::S3Transport;

use crate::server::all_in_one::ports::StartStatus;
use crate::server::all_in_one::systemd;
use crate::startup::name::for_people;
use crate::startup::progress::size;

const LOG_PERIOD: Duration = Duration::from_secs(5);
const STATUS_PERIOD: Duration = Duration::from_millis(500);

pub(super) struct Reporter<'a> {
    status: &'a StartStatus,
    last_status: Option<Instant>,
    last_log: Option<Instant>,
}

/// Follows the passes of an import, and collects what they cannot copy.
pub(super) struct ImportProgress(Mutex<State>);

pub(super) struct State {
    pub(super) collector: Collector,
    /// What the plan has found.
    pub(super) planned: Tally,
    /// The versions that were copied, verified and freed.
    pub(super) freed_versions: u64,
    /// It is `None` while files are being freed.
    pub(super) mode: Option<Mode>,
    /// The versions in the earlier passes of this mode.
    earlier_versions: u64,
    pass_versions: u64,
}

impl<'a> Reporter<'a> {
    pub(super) const fn new(status: &'a StartStatus) -> Self {
        Self { status, last_status: None, last_log: None }
    }

    /// Reports the text, unless the last report was too recent.
    pub(super) fn report(&mut self, text: impl FnOnce() -> String) {
        let is_due = |last: Option<Instant>, period| last.is_none_or(|last| last.elapsed() >= period);
        if !is_due(self.last_status, STATUS_PERIOD) {
            return;
        }
        let text = text();
        self.status.set(format!("The server is adopting MinIO's data: {text}."));
        self.last_status = Some(Instant::now());
        if is_due(self.last_log, LOG_PERIOD) {
            tracing::info!("adopting MinIO's data: {text}");
            systemd::still_starting(&format!("adopting MinIO's data: {text}"));
            self.last_log = self.last_status;
        }
    }
}

impl ImportProgress {
    pub(super) fn new(collector: Collector) -> Self {
        let planned = Tally::default();
        Self(Mutex::new(State {
            collector,
            planned,
            freed_versions: 0,
            mode: Some(Mode::Plan),
            earlier_versions: 0,
            pass_versions: 0,
        }))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reports until the future is dropped. `target` counts the bytes, so the progress advances even within one large object.
    pub(super) async fn show<T>(&self, status: &StartStatus, target: &S3Transport) -> T {
        let mut reporter = Reporter::new(status);
        loop {
            Timer::after(STATUS_PERIOD).await;
            reporter.report(|| self.state().describe(target.moved_bytes()));
        }
    }
}

impl State {
    fn describe(&self, moved_bytes: u64) -> String {
        let Tally { versions, missing_bytes, .. } = self.planned;
        let seen = self.earlier_versions + self.pass_versions;
        match self.mode {
            Some(Mode::Plan) => format!("planning, {seen} versions so far"),
            Some(Mode::Copy) => {
                let bytes = format!("{} of {}", size(moved_bytes.min(missing_bytes)), size(missing_bytes));
                format!("copying, {} of {versions} versions, {bytes}", seen.min(versions))
            }
            Some(Mode::Compare) => format!("comparing, {seen} versions so far"),
            None => format!("copying, verifying and freeing, {} of {versions} versions", self.freed_versions),
        }
    }
}

impl Watcher for &ImportProgress {
    fn begins(&mut self, _bucket: &str, mode: Mode) {
        let mut state = self.state();
        let finished = std::mem::take(&mut state.pass_versions);
        state.earlier_versions = if state.mode == Some(mode) { state.earlier_versions + finished } else { 0 };
        state.mode = Some(mode);
    }

    fn advances(&mut self, tally: &Tally) {
        self.state().pass_versions = tally.versions;
    }

    fn difference(&mut self, bucket: &str, difference: &Difference) {
        let mut state = self.state();
        if let Kind::Altered(how) = difference.kind {
            tracing::warn!("{}", for_people(&format!("{bucket}/{}: {how}", difference.key)));
        } else if state.mode == Some(Mode::Compare) {
            state.collector.add_final(bucket, difference);
        } else {
            state.collector.add_early(bucket, difference);
        }
    }
}
