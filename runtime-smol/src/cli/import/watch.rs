//! Shows an import while it runs: progress, differences, and the rounds of `--follow`.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _, Write as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use lode_core::replication::import::{Report, Watcher};
use lode_core::replication::{Difference, Kind, Mode, Tally};
use lode_core::s3::client::Error;
use lode_core::s3::timestamp::Timestamp;
use lode_smol::outbound::S3Transport;

use super::json::{Line, ReportJson, Stage};
use super::report::{self, MAX_EXAMPLES, Message};
use crate::cli::confirm::confirm;
use crate::startup::args::ImportStoreArgs;
use crate::startup::duration::HumanDuration;
use crate::startup::failure::Failure;
use crate::startup::local_time;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::size;

/// To estimate the remaining time, the requests for one version count as much as transferring this many bytes.
const VERSION_COST_BYTES: u64 = 256 << 10;

/// How many copy problems are remembered, so that later rounds do not repeat them. Any further ones are not printed.
const MAX_COPY_PROBLEMS: usize = 10_000;

/// Receives the core's callbacks during an import, and prints what the user should see.
pub(super) struct Watch<'a> {
    args: &'a ImportStoreArgs,
    output: Output,
    /// The transport counts the bytes, so progress advances even within one large object.
    meter: Arc<S3Transport>,
    state: Mutex<State>,
}

/// Whether a message is printed in spite of `--quiet`.
#[derive(Clone, Copy)]
pub(super) enum Importance {
    Low,
    High,
}

/// This is reset after the plan, and after each round of `--follow`.
#[derive(Default)]
struct State {
    pass: Option<Pass>,
    /// The totals of the current pass.
    tally: Tally,
    /// The totals of the plan.
    planned: Tally,
    /// The number of versions that earlier passes have copied.
    copied_before: u64,
    start: Option<Start>,
    /// The number of differences that planning has found to be worth a line.
    plan_problems: usize,
    /// The lines about copy problems that were already printed, in any round.
    copy_problems: BTreeSet<String>,
    /// The notes and the summary of the previous round.
    previous_round: Vec<String>,
}

/// One walk through a bucket, to plan, copy or compare.
struct Pass {
    bucket: String,
    mode: Mode,
}

/// The moment at which the first pass began.
#[derive(Clone, Copy)]
struct Start {
    time: Instant,
    /// The transport's byte count at that moment.
    moved_bytes: u64,
}

/// An amount of copying.
#[derive(Clone, Copy)]
struct Work {
    versions: u64,
    bytes: u64,
}

impl<'a> Watch<'a> {
    pub(super) fn new(args: &'a ImportStoreArgs, output: Output, meter: Arc<S3Transport>) -> Self {
        Self { args, output, meter, state: Mutex::default() }
    }

    /// Prints the plan, and keeps its totals for the progress line.
    pub(super) fn show_plan(&self, plan: &Report, message: &Message) -> Result<(), Failure> {
        *self.state() = State { planned: plan.total(), ..State::default() };
        let is_for_review = self.args.dry_run || !self.args.yes;
        self.print(message, if is_for_review { Importance::High } else { Importance::Low })
    }

    /// Clears the progress line, and prints a message.
    pub(super) fn print(&self, Message { text, json }: &Message, importance: Importance) -> Result<(), Failure> {
        self.draw("");
        match importance {
            Importance::High => self.output.answer(text, json),
            Importance::Low => self.output.done(text, json),
        }
    }

    /// Shows progress until the future is dropped. Without a terminal it prints lines, at first often and then twice a minute.
    pub(super) async fn show_progress<T>(&self) -> T {
        let mut pause = Duration::from_millis(if self.output.shows_progress() { 250 } else { 2000 });
        loop {
            smol::Timer::after(pause).await;
            if self.args.common.output.quiet {
                continue;
            }
            let Some(line) = self.progress_line() else { continue };
            if self.output.shows_progress() {
                self.draw(&line);
            } else {
                remark(&line);
                pause = Duration::from_secs(30).min(pause * 2);
            }
        }
    }

    fn progress_line(&self) -> Option<String> {
        let state = self.state();
        let Pass { bucket, mode } = state.pass.as_ref()?;
        let (Mode::Copy, Some(start)) = (*mode, state.start) else {
            return Some(format!("comparing {bucket}: {} versions", state.tally.versions));
        };
        let done = Work {
            versions: state.copied_before + state.tally.copied,
            bytes: self.meter.moved_bytes() - start.moved_bytes,
        };
        // The source may have grown since the plan was made.
        let total = Work {
            versions: state.planned.missing.max(done.versions),
            bytes: state.planned.missing_bytes.max(done.bytes),
        };
        let elapsed_millis = start.time.elapsed().as_millis().max(1);
        let rate = size(u64::try_from(u128::from(done.bytes) * 1000 / elapsed_millis).unwrap_or(u64::MAX));
        let time_left = match estimate_seconds_left(done, total, elapsed_millis) {
            None | Some(0) => String::new(),
            Some(seconds) => format!(", {} left", HumanDuration::from_secs(seconds)),
        };
        let bytes = format!("{} of {}", size(done.bytes), size(total.bytes));
        Some(format!("{bytes}, {rate}/s{time_left}; {} of {} versions; now {bucket}", done.versions, total.versions))
    }

    /// Replaces the last line of the terminal. The escape codes turn line wrapping off, because only the last row of a wrapped line
    /// could be erased later.
    fn draw(&self, line: &str) {
        if self.output.shows_progress() {
            let _written = write!(io::stderr(), "\r\x1b[K\x1b[?7l{line}\x1b[?7h\r");
        }
    }

    /// Returns the stage under which a difference is printed, or `None` if this pass does not print it.
    fn stage_for(&self, mode: Mode, kind: &Kind) -> Option<Stage> {
        // A pending difference is one that copying will fix, so it is normally no news.
        match mode {
            Mode::Plan => {
                // A surplus version no longer exists at the source, so the import would remove it here.
                let is_listed_removal = self.args.dry_run && matches!(kind, Kind::Surplus);
                (!kind.is_pending() || is_listed_removal).then_some(Stage::Plan)
            }
            Mode::Copy => {
                let is_copy_problem = matches!(kind, Kind::Failed(_) | Kind::Altered(_));
                let remains_while_following = self.args.follow && !kind.is_pending();
                (is_copy_problem || remains_while_following).then_some(Stage::Copy)
            }
            Mode::Compare => Some(Stage::Report),
        }
    }

    fn describe_difference(&self, stage: Stage, bucket: &str, Difference { key, id, kind }: &Difference) -> String {
        let version = if id.is_empty() || id == "null" { String::new() } else { format!(" (version {id})") };
        let has_local_changes = matches!(kind, Kind::ChangedHere | Kind::MaybeChangedHere);
        let explanation = if stage == Stage::Plan && self.args.overwrite_local_changes && has_local_changes {
            "its local changes WILL BE REVERTED".to_owned()
        } else if let Kind::Failed(error) = kind {
            format!("{kind}{}", advice_for(error))
        } else {
            kind.to_string()
        };
        for_people(&format!("{bucket}/{key}{version}: {explanation}"))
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

// This is implemented for a shared reference, because `show_progress` uses the same `Watch` concurrently.
impl Watcher for &Watch<'_> {
    fn begins(&mut self, bucket: &str, mode: Mode) {
        let mut state = self.state();
        let finished_pass = std::mem::take(&mut state.tally);
        state.copied_before += finished_pass.copied;
        state.pass = Some(Pass { bucket: bucket.to_owned(), mode });
        state.start.get_or_insert_with(|| Start { time: Instant::now(), moved_bytes: self.meter.moved_bytes() });
    }

    fn advances(&mut self, tally: &Tally) {
        self.state().tally = *tally;
    }

    fn difference(&mut self, bucket: &str, difference: &Difference) {
        let mut state = self.state();
        let Some(pass) = &state.pass else { return };
        let Some(stage) = self.stage_for(pass.mode, &difference.kind) else { return };
        let mut line = self.describe_difference(stage, bucket, difference);
        let shortens_plan = !self.args.dry_run && !self.output.is_json();
        if stage == Stage::Plan && shortens_plan {
            if state.plan_problems > MAX_EXAMPLES {
                return;
            }
            if state.plan_problems == MAX_EXAMPLES {
                line = "… and more that cannot be imported: --dry-run lists all".to_owned();
            }
            state.plan_problems += 1;
        }
        if stage == Stage::Copy {
            if state.copy_problems.len() >= MAX_COPY_PROBLEMS || state.copy_problems.contains(&line) {
                return;
            }
            state.copy_problems.insert(line.clone());
        }
        let message = Message { text: line + "\n", json: to_json(&Line::difference(stage, bucket, difference)) };
        // This callback cannot fail. If the output is closed, printing the report will fail as well.
        let _printed = self.print(&message, Importance::High);
    }

    /// Asks whether more than a tenth of the bucket may be removed. If nobody can be asked, the answer is no.
    fn allows_removals(&mut self, bucket: &str, tally: &Tally) -> bool {
        self.draw("");
        let can_ask = !self.args.follow && !self.args.yes && io::stdin().is_terminal();
        can_ask && confirm(&format!("{} Remove them here, too?", report::describe_mass_removal(bucket, tally))).is_ok()
    }

    /// Prints what is new in this round of `--follow`. The import stops if that cannot be printed.
    fn goes_on(&mut self, result: &Result<Report, Error>) -> bool {
        let round = Round::new(result);
        let mut state = self.state();
        let new_notes = round.notes.iter().filter(|note| !state.previous_round.contains(note));
        let mut text: String = new_notes.map(String::as_str).collect();
        if round.has_changes || !text.is_empty() || !state.previous_round.contains(&round.summary) {
            text += &format!("{}  {}\n", Timestamp(local_time::now()).without_fraction(), round.summary);
        }
        let mut previous_round = round.notes;
        previous_round.push(round.summary);
        *state = State { copy_problems: std::mem::take(&mut state.copy_problems), previous_round, ..State::default() };
        let is_equal = result.as_ref().is_ok_and(Report::is_equal);
        let importance = if is_equal { Importance::Low } else { Importance::High };
        self.print(&Message { text, json: round.json }, importance).is_ok()
    }
}

/// What there is to say about one round of `--follow`.
struct Round {
    notes: Vec<String>,
    summary: String,
    /// Whether it has copied, changed or removed a version.
    has_changes: bool,
    json: serde_json::Value,
}

impl Round {
    fn new(result: &Result<Report, Error>) -> Self {
        match result {
            Ok(round) => {
                let total = round.total();
                Self {
                    notes: report::note_lines(round, None),
                    summary: format!("{} Differences: {}.", report::describe_work(&total), round.differences()),
                    has_changes: total.copied + total.changed + total.removed > 0,
                    json: to_json(&Line::Round(ReportJson::new(round))),
                }
            }
            Err(error) => Self {
                notes: Vec::new(),
                summary: format!("{error}; trying again"),
                has_changes: false,
                json: to_json(&Line::Outage { message: error.to_string() }),
            },
        }
    }
}

/// Assumes that the rest is copied at the same speed. Returns `None` if nothing was copied yet.
fn estimate_seconds_left(done: Work, total: Work, elapsed_millis: u128) -> Option<u64> {
    let cost = |work: Work| u128::from(work.versions) * u128::from(VERSION_COST_BYTES) + u128::from(work.bytes);
    let remaining_cost = cost(total) - cost(done);
    let millis_left = (remaining_cost * elapsed_millis).checked_div(cost(done))?;
    u64::try_from(millis_left.div_ceil(1000)).ok()
}

/// Names the option that works around this failure, if there is one.
fn advice_for(error: &Error) -> &'static str {
    match error.code.as_str() {
        "BadDigest" => "; see --no-etag-check",
        "MetadataTooLarge" | "RequestHeaderSectionTooLarge" => "; see --trim-metadata",
        _ if error.status == 431 => "; see --trim-metadata",
        _ if error.message.contains("--encryption-key") => "; or see --allow-unencrypted",
        _ => "",
    }
}
