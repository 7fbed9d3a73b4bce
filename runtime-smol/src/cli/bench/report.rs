//! The results of a run, as text and as JSON.

use std::time::Duration;

use serde_json::{Value, json};

use super::error::FailureKind;
use super::objects::Objects;
use super::plot;
use super::store::Store;
use super::tally::{Figures, Slot, Tally, float};
use super::units::{grouped, latency, several, volume};
use super::work::Operation;
use crate::cli::table::{Cell, Table, Tone};
use crate::startup::args::BenchArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, colours};

/// If the clients were busy for at least this share of the time, they may have limited the result.
const BUSY: f64 = 0.9;

/// The reported percentiles, in thousandths of a percent.
const PERCENTILES: [(u64, &str); 4] = [(50_000, "p50"), (90_000, "p90"), (99_000, "p99"), (99_900, "p99_9")];

/// A finished run.
pub(super) struct Report<'a> {
    pub(super) args: &'a BenchArgs,
    pub(super) store: &'a Store,
    pub(super) objects: &'a Objects,
    pub(super) tally: Tally,
    /// The result of reading back what was written, if that was done.
    pub(super) read_back: Option<Tally>,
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
        if let Some(path) = &self.args.plot {
            let written = std::fs::write(path, plot::draw(self));
            written.map_err(|error| Failure::Local { action: "write", path: path.clone(), error })?;
        }
        output.answer(&self.render(colours(&std::io::stdout())), &self.to_json())
    }

    /// Checks that all requests have succeeded.
    ///
    /// # Errors
    /// If any request has failed.
    pub(super) fn verdict(&self) -> Result<(), Failure> {
        let all = || std::iter::once(&self.tally).chain(&self.read_back);
        let failed = all().flat_map(Tally::failures).map(|(_, count)| count.times).sum();
        let corrupt = all().flat_map(Tally::failures).any(|(error, _)| error.is_corruption());
        let requests = all().map(Tally::requests).sum();
        if failed == 0 { Ok(()) } else { Err(Failure::RequestsFailed { failed, requests, corrupt }) }
    }

    fn render(&self, colours: bool) -> String {
        let mut text = format!("{}\n\n{}", self.setting(), self.table().render(colours));
        for (operation, figures) in self.tally.by_operation() {
            for (error, count) in &figures.failed {
                let (name, times) = (operation.name(), grouped(float(count.times)));
                text += &format!("\n{times} {name} failed: {error}: {}", count.first);
            }
        }
        if let Some(read_back) = &self.read_back {
            let objects = several(read_back.requests(), "object");
            let failures: Vec<_> = read_back.failures().collect();
            match failures.as_slice() {
                [] => text += &format!("\n{objects} read back: all correct"),
                [(error, count), ..] => {
                    text += &format!("\n{objects} read back, some with errors: {error}: {}", count.first);
                }
            }
        }
        text + "\n" + &self.clients() + "\n"
    }

    /// One line that describes the measurement.
    pub(super) fn setting(&self) -> String {
        let sizes: Vec<String> = self.args.size.iter().map(|size| volume(float(size.as_u64()))).collect();
        format!(
            "{}: {}, {} of {}, for {:.1} s",
            self.store.name(),
            several(self.args.clients.get() as u64, "client"),
            several(u64::from(self.objects.count()), "object"),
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
        for (operation, figures) in self.tally.by_operation() {
            let rates = self.rates(figures);
            let latencies = &figures.latencies;
            let failed: u64 = figures.failed.values().map(|count| count.times).sum();
            let mut row = vec![
                Cell::left(operation.name()),
                Cell::right(grouped(float(latencies.count()))),
                Cell::right(grouped(rates.requests)),
                Cell::right(volume(rates.bytes)),
                Cell::right(latency(latencies.mean())),
            ];
            row.extend(PERCENTILES.map(|(percentile, _)| Cell::right(latency(latencies.percentile(percentile)))));
            row.push(Cell::right(latency(latencies.longest())));
            let tone = if failed == 0 { Tone::Plain } else { Tone::Bad };
            row.push(Cell::right(grouped(float(failed))).tone(tone));
            table.row(row);
        }
        table
    }

    /// How much processor time the clients themselves took.
    fn clients(&self) -> String {
        let (share, each) = (self.busy(), Duration::from_secs_f64(self.cpu_us_per_request() / 1e6));
        let took =
            format!("the clients were busy for {:.0} % of the time, {} per request", share * 100.0, latency(each));
        if share < BUSY {
            return took;
        }
        took + ": they may have been the bottleneck; give them more --threads"
    }

    fn busy(&self) -> f64 {
        let threads = u32::try_from(self.args.threads.get()).unwrap_or(u32::MAX);
        let available = self.tally.elapsed().as_secs_f64() * f64::from(threads);
        if available > 0.0 { self.tally.cpu.as_secs_f64() / available } else { 0.0 }
    }

    fn cpu_us_per_request(&self) -> f64 {
        self.tally.cpu.as_secs_f64() * 1e6 / float(self.tally.requests().max(1))
    }

    pub(super) fn rates(&self, figures: &Figures) -> Rates {
        let seconds = self.tally.measured().as_secs_f64().max(f64::MIN_POSITIVE);
        let sum = |of: fn(&Slot) -> f64| figures.slots.iter().map(of).sum::<f64>() / seconds;
        Rates { requests: sum(|slot| slot.requests), bytes: sum(|slot| slot.bytes) }
    }

    fn to_json(&self) -> Value {
        let operations: Vec<Value> =
            self.tally.by_operation().iter().map(|(key, value)| self.row(*key, value)).collect();
        let sizes: Vec<u64> = self.args.size.iter().map(bytesize::ByteSize::as_u64).collect();
        json!({
            "store": self.store.name(),
            "clients": self.args.clients,
            "size_bytes": sizes,
            "objects": self.objects.count(),
            "prefix": self.objects.prefix(),
            "seconds": self.tally.measured().as_secs_f64(),
            "operations": operations,
            "read_back": self.read_back.as_ref().map(|tally| json!({
                "objects": tally.requests(),
                "errors": errors(tally.failures()),
            })),
            "generator": { "busy": self.busy(), "cpu_us_per_request": self.cpu_us_per_request() },
        })
    }

    fn row(&self, operation: Operation, figures: &Figures) -> Value {
        let rates = self.rates(figures);
        let us = |latency: Duration| latency.as_secs_f64() * 1e6;
        let mut latencies = json!({ "mean": us(figures.latencies.mean()), "max": us(figures.latencies.longest()) });
        if let Some(latencies) = latencies.as_object_mut() {
            for (percentile, name) in PERCENTILES {
                latencies.insert(name.to_owned(), us(figures.latencies.percentile(percentile)).into());
            }
        }
        json!({
            "operation": operation.name(),
            "requests": figures.latencies.count(),
            "requests_per_second": rates.requests,
            "bytes_per_second": rates.bytes,
            "latency_us": latencies,
            "errors": errors(figures.failed.iter().map(|(error, count)| (*error, count))),
        })
    }
}

fn errors<'a>(failures: impl Iterator<Item = (FailureKind, &'a super::error::Count)>) -> Vec<Value> {
    failures.map(|(error, count)| count.to_json(error)).collect()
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
