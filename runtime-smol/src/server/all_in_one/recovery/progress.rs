//! Reports the progress of a long start to the log and to systemd, which would otherwise time out.

use std::time::{Duration, Instant};

use lode_core::recovery::{Event, Pass};

use crate::server::all_in_one::systemd;
use crate::startup::progress::counted;

pub(super) const REPORT_EVERY: Duration = Duration::from_secs(5);

/// A step that was watched for less than this gets no estimate.
const LEAST_TIME_FOR_ESTIMATE: Duration = Duration::from_secs(3);

/// An estimate uses the speed of the last one to two such periods, because a step slows down once its files outgrow the page cache.
const SPEED_PERIOD: Duration = Duration::from_secs(60);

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

/// The steps of a recovery, in their order. A step that has nothing to do is never reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    ReadingCatalog = 1,
    ReadingDisks,
    ReadingLog,
    Sorting,
    Comparing,
    Writing,
}

impl Step {
    const COUNT: u8 = Self::Writing as u8;

    const fn name(self) -> &'static str {
        match self {
            Self::ReadingCatalog => "reading the catalog",
            Self::ReadingDisks => "reading the disks",
            Self::ReadingLog => "reading the change log",
            Self::Sorting => "sorting",
            Self::Comparing => "comparing",
            Self::Writing => "writing",
        }
    }

    /// What the step counts.
    const fn unit(self) -> &'static str {
        match self {
            Self::ReadingDisks | Self::Sorting => "copies and shards",
            Self::ReadingLog => "batches",
            Self::ReadingCatalog | Self::Comparing | Self::Writing => "blobs",
        }
    }
}

/// How far a step had come at some time.
#[derive(Debug, Clone, Copy)]
struct Sample {
    at: Instant,
    done: u64,
}

/// The step that is running.
#[derive(Debug)]
struct RunningStep {
    step: Step,
    /// `None` if it is unknown.
    total: Option<u64>,
    latest: Sample,
    /// The speed is measured from here.
    baseline: Sample,
    /// This becomes the baseline when it is one [`SPEED_PERIOD`] old.
    next_baseline: Sample,
}

impl RunningStep {
    /// The speed counts from the first sample, because it is unknown when the work before that began.
    const fn new(step: Step, total: Option<u64>, first: Sample) -> Self {
        Self { step, total, latest: first, baseline: first, next_baseline: first }
    }

    fn advance(&mut self, now: Instant, count: u64) {
        self.latest = Sample { at: now, done: self.latest.done + count };
        if now.duration_since(self.next_baseline.at) >= SPEED_PERIOD {
            self.baseline = self.next_baseline;
            self.next_baseline = self.latest;
        }
    }

    /// `None` if there is no basis for an estimate.
    fn time_left(&self) -> Option<Duration> {
        let left = self.total?.checked_sub(self.latest.done)?;
        let watched = self.latest.at.duration_since(self.baseline.at);
        if watched < LEAST_TIME_FOR_ESTIMATE {
            return None;
        }
        let done_meanwhile = self.latest.done - self.baseline.done;
        let millis = watched.as_millis().saturating_mul(u128::from(left)).checked_div(u128::from(done_meanwhile))?;
        u64::try_from(millis).ok().map(Duration::from_millis)
    }

    fn describe(&self) -> String {
        let done = self.latest.done;
        let unit = self.step.unit();
        // A total that was passed is wrong, and is no longer shown.
        let amount = match self.total.filter(|total| *total >= done) {
            Some(total) => format!("{done} of {total} {unit}"),
            None => format!("{done} {unit}"),
        };
        let estimate = self.time_left().map(|time| format!(", about {} left in this step", rounded(time)));
        format!(
            "recovering the catalog, step {} of {}, {}: {amount}{}",
            self.step as u8,
            Step::COUNT,
            self.step.name(),
            estimate.unwrap_or_default()
        )
    }
}

/// Rounds an estimate up, to a precision that does not promise too much.
fn rounded(time: Duration) -> String {
    let seconds = time.as_secs().max(1);
    if seconds <= 90 {
        return format!("{} seconds", seconds.div_ceil(5) * 5);
    }
    let minutes = seconds.div_ceil(60);
    if minutes < 60 {
        return format!("{minutes} minutes");
    }
    let minutes = minutes.div_ceil(10) * 10;
    let hours = counted(minutes / 60, "hour", "hours");
    match minutes % 60 {
        0 => hours,
        rest => format!("{hours} {rest} minutes"),
    }
}

/// Follows a recovery through its steps, and reports how far the present one has come. Each step finds the total of a later one.
pub(super) struct RecoveryProgress {
    progress: Progress,
    running: Option<RunningStep>,
    /// How many copies and shards the disks say they hold. This includes those of the change log, which the step does not count,
    /// so the step ends a little before its total.
    copies_held: Option<u64>,
    copies_read: u64,
    blobs_sorted: u64,
    blobs_compared: u64,
}

impl RecoveryProgress {
    pub(super) fn new(copies_held: Option<u64>) -> Self {
        Self {
            progress: Progress::new(),
            running: None,
            copies_held,
            copies_read: 0,
            blobs_sorted: 0,
            blobs_compared: 0,
        }
    }

    /// Notes how many copies and shards were read from the disks so far.
    pub(super) fn note_copies_read(&mut self, now: Instant, copies: u64) {
        let count = copies.saturating_sub(self.copies_read);
        self.copies_read = copies;
        self.advance(now, Step::ReadingDisks, count);
    }

    pub(super) fn note_event(&mut self, now: Instant, event: Event<'_>) {
        if let Event::CopiesSorted(copies) = event {
            self.advance(now, Step::Sorting, copies as u64);
        } else if let Event::Progress { pass, blobs } = event {
            self.note_pass(now, pass, blobs as u64);
        }
    }

    fn note_pass(&mut self, now: Instant, pass: Pass, blobs: u64) {
        match pass {
            Pass::ReadingCatalog => self.advance(now, Step::ReadingCatalog, blobs),
            Pass::ReadingLog => self.advance(now, Step::ReadingLog, blobs),
            // This step is measured in copies, because the number of blobs is known only at its end.
            Pass::Sorting => self.blobs_sorted += blobs,
            Pass::Comparing => {
                self.blobs_compared += blobs;
                self.advance(now, Step::Comparing, blobs);
            }
            Pass::Writing => self.advance(now, Step::Writing, blobs),
            _ => {}
        }
    }

    const fn total_of(&self, step: Step) -> Option<u64> {
        match step {
            Step::ReadingCatalog | Step::ReadingLog => None,
            Step::ReadingDisks => self.copies_held,
            Step::Sorting => Some(self.copies_read),
            Step::Comparing => Some(self.blobs_sorted),
            Step::Writing => Some(self.blobs_compared),
        }
    }

    fn advance(&mut self, now: Instant, step: Step, count: u64) {
        let running = match self.running.take() {
            Some(mut running) if running.step == step => {
                running.advance(now, count);
                running
            }
            Some(_) | None => RunningStep::new(step, self.total_of(step), Sample { at: now, done: count }),
        };
        self.progress.report(|| running.describe());
        self.running = Some(running);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn started(total: Option<u64>, done: u64) -> RunningStep {
        RunningStep::new(Step::Writing, total, Sample { at: Instant::now(), done })
    }

    fn run(running: &mut RunningStep, seconds: u64, per_second: u64) {
        for _ in 0..seconds {
            let now = running.latest.at + Duration::from_secs(1);
            running.advance(now, per_second);
        }
    }

    fn line(progress: &RecoveryProgress) -> String {
        progress.running.as_ref().unwrap().describe().replace("recovering the catalog, ", "")
    }

    #[test]
    fn work_before_the_first_sample_does_not_raise_the_speed() {
        let mut running = started(Some(10_000), 5000);
        run(&mut running, 10, 100);
        assert_eq!(running.time_left(), Some(Duration::from_secs(40)));
    }

    #[test]
    fn the_estimate_follows_a_step_that_slows_down() {
        let mut running = started(Some(700_000), 0);
        run(&mut running, 600, 1000);
        assert_eq!(running.time_left(), Some(Duration::from_secs(100)));
        run(&mut running, 120, 100);
        assert_eq!(running.time_left(), Some(Duration::from_secs(880)));
    }

    #[test]
    fn there_is_no_estimate_without_a_basis() {
        let mut just_begun = started(Some(1000), 0);
        run(&mut just_begun, 2, 10);
        assert_eq!(just_begun.time_left(), None);

        let mut stalled = started(Some(1000), 10);
        run(&mut stalled, 10, 0);
        assert_eq!(stalled.time_left(), None);

        for unknown_or_wrong_total in [None, Some(99)] {
            let mut running = started(unknown_or_wrong_total, 0);
            run(&mut running, 10, 10);
            assert_eq!(running.describe(), "recovering the catalog, step 6 of 6, writing: 100 blobs");
        }
    }

    #[test]
    fn estimates_are_rounded_up() {
        let cases = [
            (0, "5 seconds"),
            (41, "45 seconds"),
            (90, "90 seconds"),
            (91, "2 minutes"),
            (3540, "59 minutes"),
            (3541, "1 hour"),
            (3601, "1 hour 10 minutes"),
            (7000, "2 hours"),
        ];
        for (seconds, text) in cases {
            assert_eq!(rounded(Duration::from_secs(seconds)), text);
        }
    }

    #[test]
    fn each_step_gets_its_total_from_an_earlier_one() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let pass = |pass, blobs| Event::Progress { pass, blobs };
        let mut progress = RecoveryProgress::new(Some(910));

        progress.note_copies_read(at(0), 100);
        progress.note_copies_read(at(10), 200);
        assert_eq!(
            line(&progress),
            "step 2 of 6, reading the disks: 200 of 910 copies and shards, about 75 seconds left in this step"
        );
        progress.note_copies_read(at(80), 900);

        progress.note_event(at(81), pass(Pass::ReadingLog, 3));
        assert_eq!(line(&progress), "step 3 of 6, reading the change log: 3 batches");

        progress.note_event(at(82), pass(Pass::Sorting, 300));
        progress.note_event(at(82), Event::CopiesSorted(600));
        assert_eq!(line(&progress), "step 4 of 6, sorting: 600 of 900 copies and shards");

        progress.note_event(at(90), pass(Pass::Comparing, 290));
        assert_eq!(line(&progress), "step 5 of 6, comparing: 290 of 300 blobs");

        progress.note_event(at(100), pass(Pass::Writing, 10));
        progress.note_event(at(110), pass(Pass::Writing, 10));
        assert_eq!(line(&progress), "step 6 of 6, writing: 20 of 290 blobs, about 5 minutes left in this step");
    }
}
