//! Shows an import while it runs: progress, differences, and the rounds of `--follow`.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use lode_core::replication::import::{Report, Watcher};
use lode_core::replication::{Difference, Kind, Mode, Tally};
use lode_core::s3::client::Error;
use lode_smol::outbound::S3Transport;
use serde_json::json;

use super::report::{self, EXAMPLES, Told};
use crate::cli::confirm::confirm;
use crate::startup::args::ImportStoreArgs;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark};
use crate::startup::progress::size;

/// For the remaining time, the requests for a version count as much as this many bytes.
const VERSION_BYTES: u64 = 256 << 10;

/// How many lines are remembered, so that the next round does not repeat them.
const MAX_SAID: usize = 10_000;

pub(super) struct Watch<'a> {
    args: &'a ImportStoreArgs,
    output: Output,
    source: Arc<S3Transport>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The bucket and mode of the pass that runs, and its total.
    pass: Option<(String, Mode)>,
    tally: Tally,
    planned: Tally,
    /// The versions that earlier passes have copied.
    copied: u64,
    /// When the copying began, and how many bytes had been read by then.
    began: Option<(Instant, u64)>,
    named_in_plan: usize,
    said: BTreeSet<String>,
    last_round: Vec<String>,
}

impl<'a> Watch<'a> {
    pub(super) fn new(args: &'a ImportStoreArgs, output: Output, source: Arc<S3Transport>) -> Self {
        Self { args, output, source, state: Mutex::default() }
    }

    pub(super) fn planned(&self, plan: &Report, told: &Told) -> Result<(), Failure> {
        *self.state() = State { planned: plan.total(), ..State::default() };
        self.print(told, self.args.dry_run || !self.args.yes)
    }

    /// What is not important is left out with `--quiet`.
    pub(super) fn print(&self, (text, json): &Told, is_important: bool) -> Result<(), Failure> {
        self.draw("");
        if is_important { self.output.answer(text, json) } else { self.output.done(text, json) }
    }

    /// Never ends. Without a terminal it prints lines, at first often and then twice a minute.
    pub(super) async fn show_progress<T>(&self) -> T {
        let mut pause = Duration::from_millis(if self.output.shows_progress() { 250 } else { 2000 });
        loop {
            smol::Timer::after(pause).await;
            match self.progress().filter(|_| !self.args.common.output.quiet) {
                Some(line) if self.output.shows_progress() => self.draw(&line),
                Some(line) => {
                    remark(&line);
                    pause = Duration::from_secs(30).min(pause * 2);
                }
                None => {}
            }
        }
    }

    fn progress(&self) -> Option<String> {
        let state = self.state();
        let (bucket, mode) = state.pass.as_ref()?;
        let Some((began, before)) = state.began.filter(|_| *mode == Mode::Copy) else {
            return Some(format!("comparing {bucket}: {} versions", state.tally.versions));
        };
        let (versions, bytes) = (state.copied + state.tally.copied, self.source.moved_bytes() - before);
        let (all, all_bytes) = (state.planned.missing.max(versions), state.planned.missing_bytes.max(bytes));
        let millis = began.elapsed().as_millis().max(1);
        let rate = size(u64::try_from(u128::from(bytes) * 1000 / millis).unwrap_or(u64::MAX));
        let work = |versions: u64, bytes: u64| u128::from(versions) * u128::from(VERSION_BYTES) + u128::from(bytes);
        let left = (work(all - versions, all_bytes - bytes) * millis).checked_div(work(versions, bytes));
        let left = left.and_then(|millis| u64::try_from(millis.div_ceil(1000)).ok()).filter(|seconds| *seconds > 0);
        let left = left.map(|seconds| format!(", {} left", humantime::format_duration(Duration::from_secs(seconds))));
        let (bytes, all_bytes, left) = (size(bytes), size(all_bytes), left.unwrap_or_default());
        Some(format!("{bytes} of {all_bytes}, {rate}/s{left}; {versions} of {all} versions; now {bucket}"))
    }

    /// Replaces the last line of the terminal. It must not wrap, or its beginning would stay.
    fn draw(&self, line: &str) {
        if self.output.shows_progress() {
            let _written = write!(io::stderr(), "\r\x1b[K\x1b[?7l{line}\x1b[?7h\r");
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Watch<'_> {
    fn drop(&mut self) {
        self.draw("");
    }
}

impl Watcher for &Watch<'_> {
    fn begins(&mut self, bucket: &str, mode: Mode) {
        let mut state = self.state();
        state.copied += std::mem::take(&mut state.tally).copied;
        state.pass = Some((bucket.to_owned(), mode));
        state.began.get_or_insert_with(|| (Instant::now(), self.source.moved_bytes()));
    }

    fn advances(&mut self, tally: &Tally) {
        self.state().tally = *tally;
    }

    fn difference(&mut self, bucket: &str, Difference { key, id, kind }: &Difference) {
        let mut state = self.state();
        let stage = match state.pass.as_ref().map(|(_, mode)| *mode) {
            Some(Mode::Plan) if !kind.is_pending() || (self.args.dry_run && matches!(kind, Kind::Surplus)) => "plan",
            Some(Mode::Copy)
                if matches!(kind, Kind::Failed(_) | Kind::Altered(_)) || (self.args.follow && !kind.is_pending()) =>
            {
                "copy"
            }
            Some(Mode::Compare) => "report",
            Some(Mode::Plan | Mode::Copy) | None => return,
        };
        let version = if id.is_empty() || id == "null" { String::new() } else { format!(" (version {id})") };
        let advice = if let Kind::Failed(error) = kind { advice_for(error) } else { "" };
        let mut line = for_people(&format!("{bucket}/{key}{version}: {kind}{advice}"));
        if stage == "plan"
            && self.args.overwrite_local_changes
            && matches!(kind, Kind::ChangedHere | Kind::MaybeChangedHere)
        {
            line = for_people(&format!("{bucket}/{key}{version}: its local changes WILL BE REVERTED"));
        }
        if stage == "plan" && !self.args.dry_run && !self.output.is_json() {
            state.named_in_plan += 1;
            match state.named_in_plan.saturating_sub(EXAMPLES) {
                0 => {}
                1 => line = "… and more that cannot be imported: --dry-run lists all".to_owned(),
                _ => return,
            }
        } else if stage == "copy" && (state.said.len() >= MAX_SAID || !state.said.insert(line.clone())) {
            return;
        }
        let json = json!({ "type": "difference", "stage": stage, "bucket": bucket, "key": key, "version_id": id,
                           "kind": kind.name(), "message": kind.to_string() });
        // If the output is closed, the report fails on it.
        let _printed = self.print(&(line + "\n", json), true);
    }

    fn allows_removals(&mut self, bucket: &str, tally: &Tally) -> bool {
        self.draw("");
        let can_ask = !self.args.follow && !self.args.yes && io::stdin().is_terminal();
        can_ask && confirm(&format!("{} Remove them here, too?", report::loss(bucket, tally))).is_ok()
    }

    fn goes_on(&mut self, round: &Result<Report, Error>) -> bool {
        let (mut lines, json, total) = match round {
            Ok(round) => (report::remarks(round, None), report::to_json("round", round), round.total()),
            Err(error) => (Vec::new(), json!({ "type": "outage", "message": error.to_string() }), Tally::default()),
        };
        let summary = match round {
            Ok(round) => format!("{} Differences: {}.", report::work(&total), round.differences()),
            Err(error) => format!("{error}; trying again"),
        };
        let mut state = self.state();
        let mut text: String =
            lines.iter().filter(|line| !state.last_round.contains(line)).map(String::as_str).collect();
        if total.copied + total.changed + total.removed > 0 || !text.is_empty() || !state.last_round.contains(&summary)
        {
            text += &format!("{}  {summary}\n", humantime::format_rfc3339_seconds(SystemTime::now()));
        }
        lines.push(summary);
        *state = State { said: std::mem::take(&mut state.said), last_round: lines, ..State::default() };
        self.print(&(text, json), !round.as_ref().is_ok_and(Report::is_equal)).is_ok()
    }
}

/// Names the option that gets around this failure.
fn advice_for(error: &Error) -> &'static str {
    match error.code.as_str() {
        "BadDigest" => "; see --no-etag-check",
        "MetadataTooLarge" | "RequestHeaderSectionTooLarge" => "; see --trim-metadata",
        _ if error.status == 431 => "; see --trim-metadata",
        _ if error.message.contains("--encryption-key") => "; or see --allow-unencrypted",
        _ => "",
    }
}
