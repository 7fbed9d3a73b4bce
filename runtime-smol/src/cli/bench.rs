//! `lode bench`: measures the speed of a store.
//!
//! A run has up to four [phases](phase): it uploads the test objects, measures the workload, reads back what the workload has
//! written, and deletes the objects. Only the second phase is measured. The clients do not use the HTTP client of the other
//! commands, but a [`reactor`] of their own that costs less per request.

mod client;
mod content;
mod error;
mod latency;
mod objects;
mod page;
mod phase;
mod plot;
mod reactor;
mod report;
mod response;
mod s3;
mod socket;
mod store;
mod tally;
mod units;
mod work;

use std::io;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use lode_smol::base::shutdown::Shutdown;

use self::objects::{Objects, Presence};
use self::phase::Phase;
use self::report::Report;
use self::store::Store;
use self::tally::{Clock, Tally};
use self::work::{Limits, Operation, Plan, Work};
use super::api_servers::ApiServers;
use crate::startup::args::{BenchArgs, Workload};
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::Counting;
use crate::startup::{open_files, signals};

/// The total size of all objects in bytes, if the user gives no number of objects.
const DEFAULT_TOTAL_BYTES: u64 = 1 << 30;

/// The maximum number of objects, if the user gives none.
const DEFAULT_MAX_OBJECTS: u64 = 1000;

/// The `delete` workload gets this many times as many objects, because each can be deleted only once.
const DELETE_FACTOR: u64 = 20;

/// A measurement of known duration is divided into this many time slots, for the chart of the throughput.
const SLOTS: u32 = 50;

/// The length of a time slot if the duration is not known in advance.
const DEFAULT_SLOT: Duration = Duration::from_millis(100);

struct Bench<'a> {
    args: &'a BenchArgs,
    output: Output,
    store: Store,
    objects: Objects,
    shutdown: Shutdown,
}

pub(super) fn run(args: &BenchArgs, output: Output) -> Result<(), Failure> {
    open_files::raise_limit();
    let mut store = Store::new(args)?;
    if store.uses_lode_http_api() {
        let servers = ApiServers::new(&args.cluster);
        // The probe refuses a data server, and finds out whether the servers use TLS.
        smol::block_on(servers.probe())?;
        store = store.with_trust(servers.trust());
    }
    let shutdown = signals::watch().map_err(|error| Failure::NotMeasured(error.to_string()))?;
    let bench = Bench { args, output, store, objects: test_objects(args), shutdown };
    let measured = bench.prepare().and_then(|()| bench.measure());
    // The objects are deleted even after a failure, and a failure to delete them does not hide the results.
    let cleaned = if args.keep { Ok(()) } else { bench.clean_up() };
    let reported = measured.and_then(|report| {
        report.print(output)?;
        report.check_all_succeeded()
    });
    combine_failures(reported, cleaned)
}

/// Keeps both messages if the run and the clean-up have failed, because the second names the objects that are left behind.
fn combine_failures(run: Result<(), Failure>, clean_up: Result<(), Failure>) -> Result<(), Failure> {
    match (run, clean_up) {
        (Ok(()), Ok(())) => Ok(()),
        (Err(failure), Ok(())) | (Ok(()), Err(failure)) => Err(failure),
        (Err(first), Err(second)) => Err(Failure::NotMeasured(format!("{first}; in addition, {second}"))),
    }
}

/// Describes the objects of this run. With `--stored`, they exist from an earlier run.
fn test_objects(args: &BenchArgs) -> Objects {
    let sizes: Vec<u64> = args.size.iter().map(bytesize::ByteSize::as_u64).collect();
    let largest = sizes.iter().copied().max().unwrap_or_default().max(1);
    let factor = if args.workload == Workload::Delete { DELETE_FACTOR } else { 1 };
    let default_count = (DEFAULT_TOTAL_BYTES / largest).clamp(1, DEFAULT_MAX_OBJECTS) * factor;
    let count = match args.keys {
        Some(count) => count.get(),
        None => u32::try_from(default_count).unwrap_or(u32::MAX),
    };
    let prefix = args.prefix.clone().unwrap_or_else(|| format!("bench-{:08x}-", fastrand::u32(..)));
    let presence = if args.stored { Presence::Stored } else { Presence::Absent };
    Objects::new(prefix, sizes, count, presence)
}

impl Bench<'_> {
    /// Stores the objects that the workload needs.
    fn prepare(&self) -> Result<(), Failure> {
        if self.args.stored || self.args.workload == Workload::Put {
            return Ok(());
        }
        let stored = self.for_each_object("storing", Operation::Put, |_| true, self.until_interrupted())?;
        if self.shutdown.is_requested() {
            return Err(Failure::NotMeasured("interrupted before the measurement began".to_owned()));
        }
        if let Some((kind, count)) = stored.failures().next() {
            return Err(Failure::NotMeasured(format!("cannot upload the test objects: {kind}: {}", count.first)));
        }
        Ok(())
    }

    /// Runs the workload, and then verifies what it has written.
    fn measure(&self) -> Result<Report<'_>, Failure> {
        let tally = self.run_workload()?;
        let has_written = matches!(self.args.workload, Workload::Put | Workload::Mixed);
        let read_back = if has_written && !self.args.no_verify {
            let is_stored = |presence| presence == Presence::Stored;
            Some(self.for_each_object("reading back", Operation::Get, is_stored, self.until_interrupted())?)
        } else {
            None
        };
        let was_interrupted = self.shutdown.is_requested();
        Ok(Report { args: self.args, store: &self.store, objects: &self.objects, tally, read_back, was_interrupted })
    }

    fn run_workload(&self) -> Result<Tally, Failure> {
        let BenchArgs { choose, reads, .. } = *self.args;
        let plan = match self.args.workload {
            Workload::Put => Plan::Repeat { operation: Operation::Put, choose },
            Workload::Get => Plan::Repeat { operation: Operation::Get, choose },
            Workload::List => Plan::Repeat { operation: Operation::List, choose },
            Workload::Mixed => Plan::Mixed { read_percent: reads, choose },
            Workload::Delete => Plan::EachObject { operation: Operation::Delete, filter: Presence::may_exist },
        };
        let began = Instant::now();
        let duration = *self.args.duration;
        let max_requests = self.args.count.map(std::num::NonZeroU64::get);
        let mut limits = Limits { max_requests, ..self.until_interrupted() };
        let mut clock = Clock { began, slot: DEFAULT_SLOT, slots: None };
        // The duration applies only without `--count`.
        if max_requests.is_none() {
            limits.deadline = Some(began + duration);
            clock.slot = (duration / SLOTS).max(Duration::from_nanos(1));
            clock.slots = Some(SLOTS as usize);
        }
        let phase = Phase { clock, ..self.phase(plan, limits) };
        let progress = Counting::new(self.output, "measuring", max_requests.unwrap_or(1), "requests, {rate}");
        let tally = phase.run(|done| {
            if max_requests.is_none() {
                progress.expect(estimate_total(done, began.elapsed(), duration));
            }
            progress.done(done);
        });
        tally.map_err(thread_failure)
    }

    /// Deletes the test objects that may still exist. Those of an earlier run (`--stored`) stay, unless the workload is `delete`.
    fn clean_up(&self) -> Result<(), Failure> {
        if self.args.stored && self.args.workload != Workload::Delete {
            return Ok(());
        }
        // This phase has no limits, so that it also runs after the user has interrupted the command.
        let removed = self.for_each_object("removing", Operation::Delete, Presence::may_exist, Limits::default())?;
        if let Some((kind, count)) = removed.failures().next() {
            let prefix = self.objects.prefix();
            let message = format!("the objects {prefix}… cannot be deleted: {kind}: {}", count.first);
            return Err(Failure::NotMeasured(message));
        }
        Ok(())
    }

    /// Runs one operation on each object that `filter` accepts. This is not part of the measurement.
    fn for_each_object(
        &self,
        label: &str,
        operation: Operation,
        filter: fn(Presence) -> bool,
        limits: Limits<'_>,
    ) -> Result<Tally, Failure> {
        let progress = Counting::new(self.output, label, u64::from(self.objects.count()), "objects");
        let plan = Plan::EachObject { operation, filter };
        let phase = Phase { client_stops_at_failure: true, ..self.phase(plan, limits) };
        phase.run(|done| progress.done(done)).map_err(thread_failure)
    }

    fn until_interrupted(&self) -> Limits<'_> {
        Limits { shutdown: Some(&self.shutdown), ..Limits::default() }
    }

    fn phase<'a>(&'a self, plan: Plan, limits: Limits<'a>) -> Phase<'a> {
        Phase {
            store: &self.store,
            work: Work::new(&self.objects, plan, limits),
            clients: self.args.clients,
            threads: self.args.threads,
            timeout: *self.args.cluster.timeout,
            verify: !self.args.no_verify,
            client_stops_at_failure: false,
            clock: Clock { began: Instant::now(), slot: DEFAULT_SLOT, slots: None },
            done: AtomicU64::new(0),
        }
    }
}

/// Estimates the total number of requests at the end of the measurement.
fn estimate_total(done: u64, elapsed: Duration, duration: Duration) -> u64 {
    let all = u128::from(done) * duration.as_millis() / elapsed.as_millis().max(1);
    u64::try_from(all).unwrap_or(u64::MAX).max(done)
}

fn thread_failure(error: io::Error) -> Failure {
    Failure::NotMeasured(format!("cannot start the client threads: {error}"))
}

#[cfg(test)]
mod tests;
