//! Kills a process while it writes. Every write that was acknowledged to it must be in the catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::process::Command;
use std::time::Duration;

use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketRequest, GarbageAnswer, GarbageRequest, ListAnswer, ListRequest, Request,
    VersionAnswer,
};
use lode_core::object::{BlobId, ObjectPath, Retention, Version};
use lode_smol::catalog::Catalog;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;

use super::{ask, blob, commit, object, path};

/// Environment variable that tells the child which catalog to use.
const PLACE: &str = "LODE_TEST_CATALOG";
/// Environment variable that tells the child the number of the round.
const ROUND: &str = "LODE_TEST_ROUND";

/// The number of writers in a child. Each has its own key.
const WRITERS: u64 = 16;

/// The catalog to write to, if this process is the child of a crash test.
pub(crate) fn place_of_the_child() -> Option<String> {
    std::env::var(PLACE).ok()
}

/// Runs in the child: writes until the process is killed, and prints each acknowledged version.
pub(crate) fn write_until_killed(catalog: &dyn Catalog) {
    let round = std::env::var(ROUND).ok().and_then(|round| round.parse().ok()).expect("the child knows its round");
    let write = async |writer: u64| {
        for count in 0.. {
            let blob = blob(round, count * WRITERS + writer);
            let answer = catalog.execute(commit(&key(writer), blob, object(writer), &[])).await;
            let Ok(Answer::Version(VersionAnswer::Written(written))) = answer else { panic!("{answer:?}") };
            let mut out = std::io::stdout().lock();
            writeln!(out, "written {writer} {} {blob} .", written.version).expect("it is told");
        }
    };
    smol::block_on(futures::future::join_all((0..WRITERS).map(write)));
}

/// Kills a child while it writes, `rounds` times, and checks the catalog after each time. `child` is the name of the
/// test that calls [`write_until_killed`] for the catalog at `place`. `open` opens that catalog, which is empty at
/// first.
pub(crate) fn what_was_told_is_there(rounds: u64, child: &str, place: &str, open: impl Fn() -> Box<dyn Catalog>) {
    let logs = Scratch::new();
    let all =
        Request::Bucket(BucketRequest::CreateOrUpdate { bucket: path("a").bucket, retention: Retention::Unlimited });
    assert_eq!(ask(&*open(), all), Answer::Done);
    let mut told: BTreeMap<(u64, Version), BlobId> = BTreeMap::new();
    for round in 0..rounds {
        let mut command = Command::new(std::env::current_exe().expect("the path of this program is known"));
        command
            .args(["--exact", child, "--include-ignored", "--nocapture"])
            .env(PLACE, place)
            .env(ROUND, round.to_string());
        let mut process = Process::start(&format!("child-{round}"), &command, logs.path());
        // Wait for about one version of each writer, however slow the machine is.
        let writes = || process.stdout().matches("written").count() as u64 > WRITERS;
        wait::until_true(wait::LIMIT, "the child writes", writes);
        std::thread::sleep(Duration::from_millis(7 * round % 100));
        assert!(process.is_alive(), "the child has ended by itself");
        process.kill();
        told.extend(process.stdout().lines().filter_map(line));
        look(&*open(), &told);
    }
    assert!(told.len() as u64 > rounds * WRITERS, "only {} versions were told of", told.len());
}

/// Parses a line of the child's output. Returns `None` if it is incomplete.
fn line(text: &str) -> Option<((u64, Version), BlobId)> {
    let at = text.find("written ")?;
    let words: Vec<&str> = text.get(at..)?.split(' ').collect();
    let [_, writer, version, blob, "."] = words[..] else { return None };
    Some(((writer.parse().ok()?, version.parse().ok()?), blob.parse().ok()?))
}

/// Checks that every acknowledged version exists and that nothing exists only in part.
fn look(catalog: &dyn Catalog, told: &BTreeMap<(u64, Version), BlobId>) {
    let mut blobs = BTreeSet::new();
    for writer in 0..WRITERS {
        let everything =
            Request::List(ListRequest::VersionsOfKey { path: key(writer), before: None, limit: usize::MAX });
        let Answer::List(ListAnswer::VersionsOfKey(records)) = ask(catalog, everything) else {
            panic!("these are no versions")
        };
        let there: BTreeMap<Version, BlobId> = records.iter().map(|record| (record.version, record.blob)).collect();
        for ((_, version), blob) in told.range((writer, Version::FIRST)..(writer + 1, Version::FIRST)) {
            assert_eq!(there.get(version), Some(blob), "version {version} of {writer} was told of");
        }
        let numbers: Vec<u64> = there.keys().map(|version| version.number()).collect();
        assert!(numbers.iter().copied().eq(1..=numbers.len() as u64), "no number is left out: {numbers:?}");
        assert!(records.iter().all(|record| record.state == object(writer)));
        blobs.extend(there.into_values());
    }
    let every = Request::Blob(BlobRequest::List { on: None, after: None, limit: usize::MAX });
    let Answer::Blob(BlobAnswer::Listed(held)) = ask(catalog, every) else { panic!("these are no blobs") };
    assert!(held.iter().map(|held| held.record.blob).eq(blobs.iter().copied()), "each blob has its version");
    assert!(held.iter().all(|held| !held.holders.is_empty()), "each blob has its holders");
    assert_eq!(
        ask(catalog, Request::Garbage(GarbageRequest::List { after: None, limit: 10 })),
        Answer::Garbage(GarbageAnswer::Listed(vec![])),
        "nothing is garbage"
    );
}

fn key(writer: u64) -> ObjectPath {
    path(&format!("writer-{writer:02}"))
}
