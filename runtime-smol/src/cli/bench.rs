//! `lode bench`: measures the speed of a store.

mod answer;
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
use self::work::{End, Kind, Operation, Work};
use super::api_servers::ApiServers;
use crate::startup::args::{BenchArgs, Workload};
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::Counting;
use crate::startup::{open_files, signals};

/// The total size of all objects in bytes, if the user gives no number of objects.
const ALL_BYTES: u64 = 1 << 30;
const MOST_KEYS: u64 = 1000;

/// With `delete`, this many times more objects, because each can be deleted only once.
const MORE_TO_DELETE: u64 = 20;

/// The number of time slots for rates, or the length of a slot if the duration is not known in advance.
const SLOTS: u32 = 50;
const SLOT: Duration = Duration::from_millis(100);

struct Bench<'a> {
    args: &'a BenchArgs,
    output: Output,
    store: Store,
    objects: Objects,
    shutdown: Shutdown,
}

/// Runs the command.
pub(super) fn run(args: &BenchArgs, output: Output) -> Result<(), Failure> {
    open_files::raise_limit();
    let mut store = Store::new(args)?;
    if store.is_lode() {
        let servers = ApiServers::new(&args.cluster);
        smol::block_on(servers.look())?;
        store = store.trusting(servers.trust());
    }
    let shutdown = signals::watch().map_err(|error| Failure::NotMeasured(error.to_string()))?;
    let bench = Bench { args, output, store, objects: objects(args), shutdown };
    let measured = bench.prepare().and_then(|()| bench.measure());
    let cleaned = if args.keep { Ok(()) } else { bench.clean_up() };
    let report = measured?;
    report.print(output)?;
    cleaned?;
    report.verdict()
}

/// The objects of this run. With `--stored`, they exist from an earlier run.
fn objects(args: &BenchArgs) -> Objects {
    let sizes: Vec<u64> = args.size.iter().map(bytesize::ByteSize::as_u64).collect();
    let largest = sizes.iter().copied().max().unwrap_or_default().max(1);
    let count = args.keys.map_or_else(
        || {
            let more = if args.workload == Workload::Delete { MORE_TO_DELETE } else { 1 };
            u32::try_from((ALL_BYTES / largest).clamp(1, MOST_KEYS) * more).unwrap_or(u32::MAX)
        },
        std::num::NonZeroU32::get,
    );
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
        let end = End { shutdown: Some(&self.shutdown), ..End::default() };
        let stored = self.each("storing", Operation::Put, |_| true, end)?;
        if self.shutdown.is_requested() {
            return Err(Failure::NotMeasured("interrupted before the measurement began".to_owned()));
        }
        stored.failures().next().map_or(Ok(()), |(error, count)| {
            let sentence = format!("cannot upload the test objects: {error}: {}", count.first);
            Err(Failure::NotMeasured(sentence))
        })
    }

    fn measure(&self) -> Result<Report<'_>, Failure> {
        let BenchArgs { choose, reads, .. } = *self.args;
        let kind = match self.args.workload {
            Workload::Put => Kind::Only(Operation::Put, choose),
            Workload::Get => Kind::Only(Operation::Get, choose),
            Workload::List => Kind::Only(Operation::List, choose),
            Workload::Mixed => Kind::Mixed(reads, choose),
            Workload::Delete => Kind::Each(Operation::Delete, |presence| presence != Presence::Absent),
        };
        let began = Instant::now();
        let count = self.args.count.map(std::num::NonZeroU64::get);
        let (at, clock) = match count {
            Some(_) => (None, Clock { began, slot: SLOT, slots: None }),
            None => {
                let duration = *self.args.duration;
                let slot = (duration / SLOTS).max(Duration::from_nanos(1));
                (Some(began + duration), Clock { began, slot, slots: Some(SLOTS as usize) })
            }
        };
        let phase = Phase { clock, ..self.phase(kind, End { at, count, shutdown: Some(&self.shutdown) }) };
        let progress = Counting::new(self.output, "measuring", count.unwrap_or(1), "requests, {rate}");
        let tally = phase.run(|done| {
            if count.is_none() {
                progress.expect(estimate(done, began.elapsed(), *self.args.duration));
            }
            progress.done(done);
        });
        drop(progress);
        let tally = tally.map_err(no_thread)?;
        let writes = matches!(self.args.workload, Workload::Put | Workload::Mixed) && !self.args.no_verify;
        let read_back = if writes {
            let end = End { shutdown: Some(&self.shutdown), ..End::default() };
            Some(self.each("reading back", Operation::Get, |presence| presence == Presence::Stored, end)?)
        } else {
            None
        };
        Ok(Report { args: self.args, store: &self.store, objects: &self.objects, tally, read_back })
    }

    /// Deletes the objects that this run has stored and that still exist.
    fn clean_up(&self) -> Result<(), Failure> {
        if self.args.stored && self.args.workload != Workload::Delete {
            return Ok(());
        }
        let is_there = |presence| presence != Presence::Absent;
        let removed = self.each("removing", Operation::Delete, is_there, End::default())?;
        removed.failures().next().map_or(Ok(()), |(error, count)| {
            let (prefix, first) = (self.objects.prefix(), &count.first);
            Err(Failure::NotMeasured(format!("the objects {prefix}… cannot be deleted: {error}: {first}")))
        })
    }

    /// Runs one operation on each object whose presence matches `which`. This is not part of the measurement.
    fn each(
        &self,
        label: &str,
        operation: Operation,
        which: fn(Presence) -> bool,
        end: End<'_>,
    ) -> Result<Tally, Failure> {
        let progress = Counting::new(self.output, label, u64::from(self.objects.count()), "objects");
        let phase = Phase { gives_up: true, ..self.phase(Kind::Each(operation, which), end) };
        phase.run(|done| progress.done(done)).map_err(no_thread)
    }

    fn phase<'a>(&'a self, kind: Kind, end: End<'a>) -> Phase<'a> {
        Phase {
            store: &self.store,
            work: Work::new(&self.objects, kind, end),
            clients: self.args.clients,
            threads: self.args.threads,
            timeout: *self.args.cluster.timeout,
            verify: !self.args.no_verify,
            gives_up: false,
            clock: Clock { began: Instant::now(), slot: SLOT, slots: None },
            done: AtomicU64::new(0),
        }
    }
}

/// Estimates the total number of requests at the end of the measurement.
fn estimate(done: u64, elapsed: Duration, duration: Duration) -> u64 {
    let all = u128::from(done) * duration.as_millis() / elapsed.as_millis().max(1);
    u64::try_from(all).unwrap_or(u64::MAX).max(done)
}

fn no_thread(error: io::Error) -> Failure {
    Failure::NotMeasured(format!("cannot start the client threads: {error}"))
}

#[cfg(test)]
mod tests;
