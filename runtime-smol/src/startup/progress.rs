//! Progress bars on a terminal.

use std::fmt::Write;
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};

use super::output::{Output, remark};

const KNOWN: &str =
    "{msg} {wide_bar:.cyan/dim} {binary_bytes:>10} of {binary_total_bytes}  {binary_bytes_per_sec:>12}  {eta:>4} left";
const UNKNOWN: &str = "{msg} {spinner:.cyan} {binary_bytes:>10}  {binary_bytes_per_sec:>12}  {elapsed}";

const COUNTED_UP: &str = "{msg} {spinner:.cyan} {human_pos:>10}";
const COUNTED: &str = "{msg} {wide_bar:.cyan/dim} {human_pos:>10} of {human_len}";

/// Bars are redrawn this often even if nothing moves, so that a standstill shows.
const REDRAW: Duration = Duration::from_millis(200);

/// Smaller transfers are summed up without a rate, which would say nothing about the connection.
const LEAST_WITH_A_RATE: u64 = 1 << 20;

/// The progress of one transfer. Removed from the terminal when dropped.
#[derive(Debug)]
pub(crate) struct Progress {
    bar: ProgressBar,
    began: Instant,
}

impl Progress {
    pub(crate) fn new(output: Output, shown: bool, label: &str) -> Self {
        let visible = shown && output.shows_progress();
        let target = if visible { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
        let bar = ProgressBar::with_draw_target(None, target).with_style(style(UNKNOWN)).with_message(label.to_owned());
        if visible {
            bar.enable_steady_tick(REDRAW);
        }
        Self { bar, began: Instant::now() }
    }

    pub(crate) fn set_total(&self, total_bytes: Option<u64>) {
        if let Some(total_bytes) = total_bytes {
            self.bar.set_length(total_bytes);
            self.bar.set_style(style(KNOWN));
        }
    }

    /// Sets the position without an effect on the rate, for bytes that were there before or have to move again.
    pub(crate) fn jump_to(&self, position_bytes: u64) {
        self.bar.set_position(position_bytes);
        self.bar.reset_eta();
    }

    pub(crate) fn advance(&self, bytes: usize) {
        self.bar.inc(u64::try_from(bytes).unwrap_or(u64::MAX));
    }

    /// Prints a line above the bar.
    pub(crate) fn remark(&self, remark: &str) {
        self.bar.println(remark);
    }

    /// Removes the bar, and returns a summary of the transfer.
    pub(crate) fn summary(&self, bytes: u64) -> String {
        self.bar.finish_and_clear();
        summary(bytes, self.began.elapsed())
    }
}

/// A bar that counts things. Removed from the terminal when dropped.
#[derive(Debug)]
pub(crate) struct Counting {
    bar: ProgressBar,
    total: u64,
}

impl Counting {
    pub(crate) fn new(output: Output, label: &str, total: u64, what: &str) -> Self {
        Self::shown(output, label, Some(total), &format!("{COUNTED} {what}"))
    }

    /// A count without a known total.
    pub(crate) fn without_end(output: Output, label: &str, what: &str) -> Self {
        Self::shown(output, label, None, &format!("{COUNTED_UP} {what}"))
    }

    fn shown(output: Output, label: &str, total: Option<u64>, template: &str) -> Self {
        let visible = output.shows_progress();
        let target = if visible { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
        let bar = ProgressBar::with_draw_target(total, target).with_message(label.to_owned());
        bar.set_style(style(template));
        if visible {
            bar.enable_steady_tick(REDRAW);
        }
        Self { bar, total: total.unwrap_or_default() }
    }

    /// Prints a line above the bar, also if there is no bar.
    pub(crate) fn remark(&self, text: &str) {
        self.bar.suspend(|| remark(text));
    }

    /// Takes the bar off the terminal while something is printed.
    pub(crate) fn above<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }

    pub(crate) fn label(&self, label: String) {
        self.bar.set_message(label);
    }

    pub(crate) fn expect(&self, total: u64) {
        self.bar.set_length(total);
    }

    /// Sets how many are left. This can be more than there were at first.
    pub(crate) fn left(&self, left: u64) {
        self.done(self.total.saturating_sub(left));
    }

    pub(crate) fn done(&self, done: u64) {
        self.bar.set_position(done);
    }
}

impl Drop for Counting {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn summary(bytes: u64, elapsed: Duration) -> String {
    if bytes < LEAST_WITH_A_RATE {
        return size(bytes);
    }
    let per_second = u128::from(bytes) * 1000 / elapsed.as_millis().max(1);
    let rate = size(u64::try_from(per_second).unwrap_or(u64::MAX));
    format!("{} in {:.1} s, {rate}/s", size(bytes), elapsed.as_secs_f64())
}

/// A number with its noun in the singular or plural.
pub(crate) fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

/// A size as people read it.
pub(crate) fn size(bytes: u64) -> String {
    ByteSize::b(bytes).display().iec().to_string()
}

fn style(template: &str) -> ProgressStyle {
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());

    let rate = |state: &ProgressState, out: &mut dyn Write| {
        let _written = write!(out, "{:.0}/s", state.per_sec());
    };
    style.with_key("rate", rate).progress_chars("━╸─")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_templates_can_be_read() {
        for template in [KNOWN, UNKNOWN, COUNTED, COUNTED_UP] {
            assert!(ProgressStyle::with_template(template).is_ok(), "{template}");
        }
    }

    #[test]
    fn a_summary_tells_size_time_and_rate() {
        assert_eq!(summary(3 << 20, Duration::from_millis(1500)), "3.0 MiB in 1.5 s, 2.0 MiB/s");
        assert_eq!(summary(1000, Duration::from_secs(1)), "1000 B");
        assert!(summary(1 << 40, Duration::ZERO).starts_with("1.0 TiB in 0.0 s"));
    }
}
