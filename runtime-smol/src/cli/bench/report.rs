//! Calculates the rates of a finished run, and prints its results.

mod json;

use std::time::Duration;

use self::json::ReportJson;
use super::objects::Objects;
use super::plot;
use super::store::Store;
use super::tally::{OperationStats, Slot, Tally, float};
use super::units::{grouped, latency, volume, with_noun};
use super::work::Operation;
use crate::cli::table::{Cell, Table, Tone};
use crate::startup::args::BenchArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, colours, to_json};

/// If the clients were busy for at least this share of the time, they may have limited the result.
const BOTTLENECK_SHARE: f64 = 0.9;

/// The percentiles in the table, in thousandths of a percent.
const PERCENTILES: [u64; 4] = [50_000, 90_000, 99_000, 99_900];

/// A finished run.
pub(super) struct Report<'a> {
    pub(super) args: &'a BenchArgs,
    pub(super) store: &'a Store,
    pub(super) objects: &'a Objects,
    /// The results of the measured phase only.
    pub(super) tally: Tally,
    /// The result of reading back what was written, if that was done.
    pub(super) read_back: Option<Tally>,
    /// Whether the user has interrupted the command before the end of the read-back, which may then have left objects unread.
    pub(super) was_interrupted: bool,
}

/// Average rates per second over the measured time.
pub(super) struct Rates {
    pub(super) requests: f64,
    pub(super) bytes: f64,
}

impl Report<'_> {
    /// Prints the results, and draws the chart if the user wants one.
    ///
    /// # Errors
    /// If the standard output or the chart cannot be written.
    pub(super) fn print(&self, output: Output) -> Result<(), Failure> {
        // The results come first, so that a chart that cannot be written does not cost them.
        output.answer(&self.render(colours(&std::io::stdout())), &to_json(&ReportJson::new(self)))?;
        let Some(path) = &self.args.plot else { return Ok(()) };
        std::fs::write(path, plot::draw(self)).map_err(|error| Failure::Local {
            action: "write",
            path: path.clone(),
            error,
        })
    }

    /// Checks that all requests have succeeded.
    ///
    /// # Errors
    /// If any request has failed.
    pub(super) fn check_all_succeeded(&self) -> Result<(), Failure> {
        let all = || std::iter::once(&self.tally).chain(&self.read_back);
        let failed = all().flat_map(Tally::failures).map(|(_, count)| count.times).sum();
        let corrupt = all().flat_map(Tally::failures).any(|(kind, _)| kind.is_corruption());
        let requests = all().map(Tally::requests).sum();
        if failed == 0 { Ok(()) } else { Err(Failure::RequestsFailed { failed, requests, corrupt }) }
    }

    fn render(&self, colours: bool) -> String {
        let mut text = format!("{}\n\n{}", self.headline(), self.table().render(colours));
        for (operation, stats) in self.tally.by_operation() {
            for (kind, count) in &stats.failed {
                let name = operation.name();
                let times = grouped(float(count.times));
                text += &format!("\n{times} {name} failed: {kind}: {}", count.first);
            }
        }
        if let Some(read_back) = &self.read_back {
            text += "\n";
            text += &self.render_read_back(read_back);
        }
        text + "\n" + &self.render_client_load() + "\n"
    }

    /// Says how many objects were read back, and whether they were correct.
    fn render_read_back(&self, read_back: &Tally) -> String {
        let objects = with_noun(read_back.requests(), "object");
        let interruption = if self.was_interrupted { "the check was interrupted: " } else { "" };
        match read_back.failures().next() {
            Some((kind, count)) => {
                format!("{interruption}{objects} read back, some with errors: {kind}: {}", count.first)
            }
            None if self.was_interrupted || read_back.requests() == 0 => format!("{interruption}{objects} read back"),
            None => format!("{objects} read back: all correct"),
        }
    }

    /// One line that describes the measurement.
    pub(super) fn headline(&self) -> String {
        let sizes: Vec<String> = self.args.size.iter().map(|size| volume(float(size.as_u64()))).collect();
        format!(
            "{}: {}, {} of {}, for {:.1} s",
            self.store.name(),
            with_noun(self.args.clients.get() as u64, "client"),
            with_noun(u64::from(self.objects.count()), "object"),
            sizes.join(", "),
            self.tally.measured().as_secs_f64()
        )
    }

    fn table(&self) -> Table {
        let mut table = Table::new(&[
            "",
            "REQUESTS",
            "PER SECOND",
            "BYTES/S",
            "MEAN",
            "P50",
            "P90",
            "P99",
            "P99.9",
            "MAX",
            "FAILED",
        ]);
        for (operation, stats) in self.tally.by_operation() {
            let rates = self.rates(stats);
            let latencies = &stats.latencies;
            let failed: u64 = stats.failed.values().map(|count| count.times).sum();
            let mut row = vec![
                Cell::left(operation.name()),
                Cell::right(grouped(float(latencies.count()))),
                Cell::right(grouped(rates.requests)),
                Cell::right(volume(rates.bytes)),
                Cell::right(latency(latencies.mean())),
            ];
            row.extend(PERCENTILES.map(|percentile| Cell::right(latency(latencies.percentile(percentile)))));
            row.push(Cell::right(latency(latencies.longest())));
            let tone = if failed == 0 { Tone::Plain } else { Tone::Bad };
            row.push(Cell::right(grouped(float(failed))).tone(tone));
            table.row(row);
        }
        table
    }

    /// Says how much CPU time the clients themselves have used.
    fn render_client_load(&self) -> String {
        let share = self.busy_share();
        let per_request = latency(Duration::from_secs_f64(self.cpu_us_per_request() / 1e6));
        let text = format!("the clients were busy for {:.0} % of the time, {per_request} per request", share * 100.0);
        if share < BOTTLENECK_SHARE {
            return text;
        }
        text + ": they may have been the bottleneck; give them more --threads"
    }

    /// The share of their time that the client threads have spent on the CPU, from 0 to 1.
    fn busy_share(&self) -> f64 {
        let threads = u32::try_from(self.args.threads.get()).unwrap_or(u32::MAX);
        let available = self.tally.elapsed().as_secs_f64() * f64::from(threads);
        if available > 0.0 { self.tally.cpu.as_secs_f64() / available } else { 0.0 }
    }

    fn cpu_us_per_request(&self) -> f64 {
        self.tally.cpu.as_secs_f64() * 1e6 / float(self.tally.requests().max(1))
    }

    /// The rates of one operation's successful requests.
    pub(super) fn rates(&self, stats: &OperationStats) -> Rates {
        let seconds = self.tally.measured().as_secs_f64().max(f64::MIN_POSITIVE);
        let per_second = |amount: fn(&Slot) -> f64| stats.slots.iter().map(amount).sum::<f64>() / seconds;
        Rates { requests: per_second(|slot| slot.requests), bytes: per_second(|slot| slot.bytes) }
    }
}

impl Operation {
    /// The name of the operation in the output.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Put => "put",
            Self::Get => "get",
            Self::List => "list",
            Self::Delete => "delete",
        }
    }
}
