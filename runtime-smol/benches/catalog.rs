//! Measures the processor time and the size of the SQLite catalog, while it grows.
//!
//!     cargo bench -p lode-smol --bench catalog -- objects=1000000 copies=3 group=32 scattered=0
//!
//! These are the defaults. It measures with 100,000 objects, and then with ten times as many until there are `objects`. Each has
//! `copies` on six disks, and the properties that S3 gives it. `group` writes wait at a time. Keys arrive in their order, or with
//! `scattered=1` all over the bucket. The database is created in the folder for temporary files; set TMPDIR to measure another
//! disk.

use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::catalog::interface::{
    Answer, BlobRequest, BucketRequest, Commit, GarbageRequest, ListRequest, Request, VersionAnswer, VersionRequest,
};
use lode_core::catalog::listing::ListQuery;
use lode_core::catalog::{State, Stored, query};
use lode_core::http::conditions::Conditions;
use lode_core::object::{BlobId, Bucket, Metadata, ObjectPath};
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::sqlite::SqliteCatalog;
use rustix::time::{ClockId, clock_gettime};

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

/// How many objects each figure is about.
const SAMPLE: usize = 20_000;

/// How many blobs or keys a page has.
const PAGE: usize = 1000;

/// As many writes as fit into one transaction.
const LARGEST_GROUP: usize = 512;

/// An API server uses about so many ids for each upload.
const IDS_PER_BLOB: usize = 8;

struct Bench {
    catalog: SqliteCatalog,
    bucket: Bucket,
    object: State,
    disks: Vec<ServerAddress>,
    copies: usize,
    is_scattered: bool,
}

fn main() -> Outcome<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("catalog");
    let (bench, group) = (Bench::new(&file)?, option("group=", 32));
    let (mut filled, mut objects) = (0, 100_000);
    while objects <= option("objects=", 1_000_000) {
        println!("{objects} objects");
        bench.ask_all(LARGEST_GROUP, (filled..objects).map(|number| bench.commit(number, number, &bench.object)))?;
        bench.catalog.close();
        println!("  {:<28} {:>8} bytes for each", "file", file.metadata()?.len() / objects as u64);
        bench.clients(objects, group)?;
        bench.upkeep(objects)?;
        let begun = Instant::now();
        drop(SqliteCatalog::open(&file)?);
        println!("  {:<28} {:>8} ms", "open", begun.elapsed().as_millis());
        let status = std::fs::read_to_string("/proc/self/status")?;
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap_or_default();
        println!("  {:<28} {:>11}", "peak memory", peak.trim());
        (filled, objects) = (objects + 2 * SAMPLE, objects * 10);
    }
    Ok(())
}

fn option(name: &str, default: usize) -> usize {
    std::env::args().find_map(|argument| argument.strip_prefix(name)?.parse().ok()).unwrap_or(default)
}

impl Bench {
    fn new(file: &Path) -> Outcome<Self> {
        let (catalog, bucket) = (SqliteCatalog::open(file)?, "photos".parse::<Bucket>()?);
        smol::block_on(catalog.execute(Request::Bucket(BucketRequest::Create { bucket: bucket.clone() })))?;
        let (request, reader) = query::bucket_records(Some(bucket.clone())).into_parts();
        let created = reader.read(smol::block_on(catalog.execute(request))?)?.pop().and_then(|record| record.created);
        let properties = format!("bucket-created={} s3-etag={:032x}", created.ok_or("no bucket")?.as_millis(), 7);
        let metadata = Metadata::default().with_properties(properties.parse()?);
        let object = State::Object(Stored::of_blob(4096, Checksum::new([7; 32]), None, metadata));
        let disks = (0..6).map(|disk| format!("disk-{disk:012x}").parse()).collect::<Result<_, _>>()?;
        Ok(Self {
            catalog,
            bucket,
            object,
            disks,
            copies: option("copies=", 3),
            is_scattered: option("scattered=", 0) > 0,
        })
    }

    /// Adds a sample of objects, and deletes it again.
    fn clients(&self, objects: usize, group: usize) -> Outcome<()> {
        let new = || objects..objects + SAMPLE;
        let read = |number| Ok(Request::Version(VersionRequest::Read { path: self.path(number)?, version: None }));
        self.measure("commit a new key", group, new().map(|number| self.commit(number, number, &self.object)))?;
        self.measure("read a new key", 1, new().map(read))?;
        self.measure("read any key", 1, new().map(|_| read(fastrand::usize(..objects))))?;
        let pages = new().step_by(PAGE).map(|_| {
            let (bucket, after) = (self.bucket.clone(), Some(self.path(fastrand::usize(..objects))?.key.to_string()));
            Ok(Request::List(ListRequest::TaggedObjects(ListQuery {
                bucket,
                prefix: String::new(),
                delimiter: None,
                after,
                limit: PAGE,
            })))
        });
        self.measure("list", 1, pages)?;
        self.measure("delete", group, new().map(|number| self.commit(number, number + SAMPLE, &State::Tombstone)))
    }

    /// Audits older objects, and collects the deleted ones.
    fn upkeep(&self, objects: usize) -> Outcome<()> {
        let pages = |first: usize| (first..first + SAMPLE).step_by(PAGE).map(|first| first..first + PAGE);
        let (older, server) = (objects / 2, || self.disks[0].clone());
        for (what, on) in [("list blobs", None), ("list blobs of a disk", Some(server()))] {
            let list =
                |first| Ok(Request::Blob(BlobRequest::List { on: on.clone(), after: Some(blob(first)), limit: PAGE }));
            self.measure(what, 1, pages(older).map(|page| list(page.start)))?;
        }
        let settle = |blobs| Ok(Request::Blob(BlobRequest::Settle { blobs, held_on: Some(server()) }));
        for what in ["settle, and note a holder", "settle what is known"] {
            self.measure(what, 1, pages(older).map(|page| settle(page.map(blob).collect())))?;
        }
        let list = |first| Ok(Request::Garbage(GarbageRequest::List { after: blob(first).before(), limit: PAGE }));
        self.measure("list garbage", 1, pages(objects).map(|page| list(page.start)))?;
        let removals = pages(objects).flat_map(|page| self.disks.iter().map(move |disk| (page.clone(), disk)));
        let removals = removals.map(|(page, disk)| {
            let blobs = page.filter(|number| self.holders(*number).any(|holder| holder == disk)).map(blob).collect();
            Ok(Request::Garbage(GarbageRequest::NoteRemoved { server: disk.clone(), blobs }))
        });
        self.measure("note all copies as removed", 1, removals)?;
        let forget = |_| Ok(Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: PAGE }));
        self.measure("forget garbage", 1, pages(objects).map(forget))
    }

    /// Prints the time of all threads, and the time on the clock, for each object of the sample.
    fn measure(&self, what: &str, group: usize, requests: impl Iterator<Item = Outcome<Request>>) -> Outcome<()> {
        let used = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime));
        let (before, begun) = (used()?, Instant::now());
        self.ask_all(group, requests)?;
        let [used, passed] = [used()? - before, begun.elapsed()].map(|time| time.as_secs_f64() * 1e6 / SAMPLE as f64);
        println!("  {what:<28} {used:>8.1} µs of processor time in {passed:.1} µs");
        Ok(())
    }

    fn ask_all(&self, group: usize, mut requests: impl Iterator<Item = Outcome<Request>>) -> Outcome<()> {
        loop {
            let some: Vec<_> = requests.by_ref().take(group).collect::<Outcome<_>>()?;
            let Some(first) = some.first() else { return Ok(()) };
            let commits = matches!(first, Request::Version(VersionRequest::Commit(_)));
            let answers = smol::block_on(try_join_all(some.into_iter().map(|request| self.catalog.execute(request))))?;
            assert!(
                !commits || answers.iter().all(|answer| matches!(answer, Answer::Version(VersionAnswer::Written(_)))),
                "{answers:?}"
            );
        }
    }

    fn commit(&self, key: usize, number: usize, state: &State) -> Outcome<Request> {
        let (path, holders, conditions) =
            (self.path(key)?, self.holders(number).cloned().collect(), Conditions::default());
        Ok(Request::Version(VersionRequest::Commit(Commit {
            path,
            blob: blob(number),
            state: state.clone(),
            holders,
            conditions,
            options: Default::default(),
        })))
    }

    /// A single copy is always on the first disk.
    fn holders(&self, number: usize) -> impl Iterator<Item = &ServerAddress> {
        self.disks.iter().cycle().skip(if self.copies > 1 { number % self.disks.len() } else { 0 }).take(self.copies)
    }

    fn path(&self, number: usize) -> Outcome<ObjectPath> {
        let place = u32::try_from(number)?.wrapping_mul(if self.is_scattered { 0x9e37_79b1 } else { 1 });
        Ok(ObjectPath { bucket: self.bucket.clone(), key: format!("photos/2026/{place:08x}.jpg").parse()? })
    }
}

fn blob(number: usize) -> BlobId {
    BlobId::from_bytes((0x1234_5678_9abc_def0 << 64 | (number * IDS_PER_BLOB) as u128).to_be_bytes())
}
