//! Checks that the data servers hold three copies of each version in the catalog, and nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use lode_core::catalog::interface::{Answer, BlobAnswer, BlobRequest, GarbageAnswer, GarbageRequest, Request};
use lode_core::catalog::{HeldBlob, State};
use lode_core::object::etag::ETag;
use lode_smol::catalog::{Catalog as _, PostgresCatalog};
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::upkeep::{LIMIT, held_with_log};

const COPIES: usize = 3;
/// More than the catalog ever contains.
const ALL: usize = 10_000;

/// Everything that is wrong. Each blob is listed with the indexes of the data servers that hold it.
#[derive(Debug, Default, PartialEq, Eq)]
struct Disorder {
    /// Blobs of versions that do not have three copies, with what the catalog has recorded about them.
    not_three: Vec<String>,
    /// Blobs on data servers that belong to no version.
    orphans: Vec<String>,
    /// Whether the catalog contains garbage that must still be removed.
    has_garbage: bool,
}

/// How many blobs of each kind are printed.
const EXAMPLES: usize = 3;

/// Waits until everything is in order while no request is in progress. Then reads each copy from its data server.
/// Returns the number of versions.
pub(super) fn wait_until_in_order(cluster: &Cluster, catalog: &str) -> usize {
    let url = catalog.parse().expect("the URL of a catalog");
    let catalog = smol::block_on(PostgresCatalog::connect(&url)).unwrap_or_else(|error| panic!("{error}"));
    let mut last = Disorder::default();
    wait::until_true(LIMIT, "each version has three copies, and nothing else lies on the data servers", || {
        let disorder = Disorder::of(cluster, &catalog);
        if disorder != last {
            println!("{disorder}");
        }
        last = disorder;
        last == Disorder::default()
    });
    let kept = kept(&catalog);
    for (blob, on) in held_with_log(cluster) {
        for index in on {
            let reply = cluster.datas[index].get(&format!("/objects/{blob}")).expect(200);
            let etag = kept.get(&blob).and_then(etag);
            assert!(etag.is_none_or(|etag| reply.header("etag") == Some(&*etag)), "{blob} on {index} is another");
        }
    }
    kept.len()
}

impl Disorder {
    fn of(cluster: &Cluster, catalog: &PostgresCatalog) -> Self {
        let (kept, held) = (kept(catalog), held_with_log(cluster));
        let on = |blob: &String| held.get(blob).cloned().unwrap_or_default();
        let off = kept.iter().filter(|(blob, _)| on(blob).len() != COPIES);
        let is_orphan = |(blob, _): &(&String, &BTreeSet<usize>)| !kept.contains_key(*blob);
        Self {
            not_three: off.map(|(blob, held)| told(blob, &on(blob), &noted(held))).collect(),
            orphans: held.iter().filter(is_orphan).map(|(blob, on)| told(blob, on, "")).collect(),
            has_garbage: ask(catalog, Request::Garbage(GarbageRequest::List { after: None, limit: 1 }))
                != Answer::Garbage(GarbageAnswer::Listed(vec![])),
        }
    }
}

impl fmt::Display for Disorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { not_three, orphans, has_garbage } = self;
        write!(f, "{} without three copies, {} orphans, garbage: {has_garbage}", not_three.len(), orphans.len())?;
        let examples = not_three.iter().take(EXAMPLES).chain(orphans.iter().take(EXAMPLES));
        examples.into_iter().try_for_each(|blob| write!(f, "; {blob}"))
    }
}

fn told(blob: &str, on: &BTreeSet<usize>, noted: &str) -> String {
    format!("{blob} on {on:?}{noted}")
}

fn noted(held: &HeldBlob) -> String {
    let HeldBlob { path, holders, retired, .. } = held;
    format!(" is of {path}, noted on {holders:?}, retired on {retired:?}")
}

/// The blobs of all versions.
fn kept(catalog: &PostgresCatalog) -> BTreeMap<String, HeldBlob> {
    let answer = ask(catalog, Request::Blob(BlobRequest::List { on: None, after: None, limit: ALL }));
    let Answer::Blob(BlobAnswer::Listed(blobs)) = answer else { panic!("the catalog tells no blobs, but {answer:?}") };
    assert!(blobs.len() < ALL, "there are more versions than are looked at");
    blobs.into_iter().map(|held| (held.record.blob.to_string(), held)).collect()
}

/// The entity tag of a version. A tombstone has none.
fn etag(held: &HeldBlob) -> Option<String> {
    match &held.record.state {
        State::Object(stored) => Some(ETag::new(stored.checksum).to_string()),
        State::Tombstone => None,
    }
}

fn ask(catalog: &PostgresCatalog, request: Request) -> Answer {
    smol::block_on(catalog.execute(request)).unwrap_or_else(|error| panic!("{error}"))
}
