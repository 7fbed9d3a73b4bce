//! The results of a run as `lode bench --json` prints them.

use std::time::Duration;

use serde::Serialize;

use super::Report;
use crate::cli::bench::error::{FailureCount, FailureKind};
use crate::cli::bench::latency::Latencies;
use crate::cli::bench::tally::{OperationStats, Tally};
use crate::cli::bench::work::Operation;

#[derive(Serialize)]
pub(super) struct ReportJson<'a> {
    store: String,
    clients: usize,
    /// The object sizes, which the objects use in turn.
    size_bytes: Vec<u64>,
    objects: u32,
    prefix: &'a str,
    /// The measured time, without the time that the last requests ran past the deadline.
    seconds: f64,
    operations: Vec<OperationJson<'a>>,
    /// The check of the written objects after the measurement. It is null with `--no-verify`, or if the workload stores nothing.
    read_back: Option<ReadBackJson<'a>>,
    generator: GeneratorJson,
}

#[derive(Serialize)]
struct OperationJson<'a> {
    operation: &'static str,
    /// The number of successful requests.
    requests: u64,
    requests_per_second: f64,
    bytes_per_second: f64,
    latency_us: LatenciesJson,
    errors: Vec<ErrorJson<'a>>,
}

#[derive(Serialize)]
struct LatenciesJson {
    mean: f64,
    p50: f64,
    p90: f64,
    p99: f64,
    p99_9: f64,
    max: f64,
}

#[derive(Serialize)]
struct ReadBackJson<'a> {
    objects: u64,
    errors: Vec<ErrorJson<'a>>,
}

#[derive(Serialize)]
struct ErrorJson<'a> {
    kind: String,
    count: u64,
    /// The message of the first failure of this kind.
    first: &'a str,
}

/// The load on the benchmark's own threads.
#[derive(Serialize)]
struct GeneratorJson {
    /// The share of their time that the threads have spent on the CPU, from 0 to 1.
    busy: f64,
    cpu_us_per_request: f64,
}

impl<'a> ReportJson<'a> {
    pub(super) fn new(report: &'a Report<'_>) -> Self {
        let operations = report.tally.by_operation().iter();
        Self {
            store: report.store.name(),
            clients: report.args.clients.get(),
            size_bytes: report.args.size.iter().map(bytesize::ByteSize::as_u64).collect(),
            objects: report.objects.count(),
            prefix: report.objects.prefix(),
            seconds: report.tally.measured().as_secs_f64(),
            operations: operations.map(|(operation, stats)| OperationJson::new(report, *operation, stats)).collect(),
            read_back: report.read_back.as_ref().map(ReadBackJson::new),
            generator: GeneratorJson { busy: report.busy_share(), cpu_us_per_request: report.cpu_us_per_request() },
        }
    }
}

impl<'a> OperationJson<'a> {
    fn new(report: &Report<'_>, operation: Operation, stats: &'a OperationStats) -> Self {
        let rates = report.rates(stats);
        Self {
            operation: operation.name(),
            requests: stats.latencies.count(),
            requests_per_second: rates.requests,
            bytes_per_second: rates.bytes,
            latency_us: LatenciesJson::new(&stats.latencies),
            errors: stats.failed.iter().map(|(kind, count)| ErrorJson::new(*kind, count)).collect(),
        }
    }
}

impl LatenciesJson {
    fn new(latencies: &Latencies) -> Self {
        let microseconds = |latency: Duration| latency.as_secs_f64() * 1e6;
        Self {
            mean: microseconds(latencies.mean()),
            p50: microseconds(latencies.percentile(50_000)),
            p90: microseconds(latencies.percentile(90_000)),
            p99: microseconds(latencies.percentile(99_000)),
            p99_9: microseconds(latencies.percentile(99_900)),
            max: microseconds(latencies.longest()),
        }
    }
}

impl<'a> ReadBackJson<'a> {
    fn new(tally: &'a Tally) -> Self {
        let errors = tally.failures().map(|(kind, count)| ErrorJson::new(kind, count)).collect();
        Self { objects: tally.requests(), errors }
    }
}

impl<'a> ErrorJson<'a> {
    fn new(kind: FailureKind, count: &'a FailureCount) -> Self {
        Self { kind: kind.to_string(), count: count.times, first: &count.first }
    }
}
