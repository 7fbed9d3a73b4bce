//! Kills data servers with SIGKILL during uploads and restarts them, over several rounds. Every acknowledged object is
//! complete, no partial object is visible, and no temporary file remains. LODE_CRASH_ROUNDS sets the number of rounds.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::panic::{catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use lode_tests::base::extent::rounds;
use lode_tests::base::{content, wait};
use lode_tests::cluster::Cluster;
use lode_tests::disks::folder;
use lode_tests::http::{Connection, DEFAULT_LIMIT, Request};
use lode_tests::peers::broker::Broker;

const UPLOADERS: usize = 4;
const SIZES_BYTES: [usize; 6] = [1, 4096, 70_000, 1_000_000, 1_500_000, 6_000_000];

/// An upload: the name and size of its object, and the status of the response if there was one.
struct Upload {
    name: String,
    size_bytes: usize,
    status: Option<u16>,
}

#[test]
#[ignore = "needs RabbitMQ"]
fn no_crash_loses_an_acknowledged_object_or_shows_part_of_another() {
    let rounds = usize::try_from(rounds("LODE_CRASH_ROUNDS", 5, 20)).expect("few rounds");
    let mut cluster = Cluster::start(&Broker::shared().vhost(), 1, 2);
    let mut sums = BTreeMap::<&str, usize>::new();
    let mut acknowledged = Vec::new();
    let mut held = [0, 0];
    // If no kill has fallen into an upload, more rounds follow.
    for round in 0..rounds + 30 {
        if round >= rounds && sums.len() > 1 {
            break;
        }
        let uploads = upload_and_kill(&mut cluster, round);
        // A second crash soon after the first must not lose acknowledged objects either.
        if round % 5 == 4 {
            cluster.datas.iter_mut().for_each(lode_tests::lode::Server::kill);
            cluster.datas.iter_mut().for_each(lode_tests::lode::Server::start_again);
        }
        cluster.wait_until_ready();
        for upload in &uploads {
            *sums.entry(check(&cluster, upload, round)).or_default() += 1;
        }
        for (data, held) in held.iter_mut().enumerate() {
            *held += uploads.iter().filter(|upload| holds_whole(&cluster, data, upload)).count();
            assert_only_whole_objects_lie_there(&cluster.root(data), *held);
        }
        acknowledged.extend(uploads.into_iter().filter(|upload| upload.status == Some(200)));
    }
    acknowledged.iter().for_each(|upload| assert_eq!(check(&cluster, upload, rounds), "acknowledged"));
    println!("{rounds} rounds: {sums:?}");
    assert!(sums.get("acknowledged").copied().unwrap_or_default() > 0, "nothing was ever acknowledged: {sums:?}");
    assert!(sums.len() > 1, "no kill ever fell into an upload: {sums:?}");
}

/// Starts uploads from several clients, kills one or both data servers while they run, and restarts what it killed.
fn upload_and_kill(cluster: &mut Cluster, round: usize) -> Vec<Upload> {
    let (stop, acknowledged, api) = (AtomicBool::new(false), AtomicUsize::new(0), cluster.apis[0].address);
    let uploads = thread::scope(|scope| {
        let uploader = |number| {
            let (stop, acknowledged) = (&stop, &acknowledged);
            scope.spawn(move || upload_until(stop, acknowledged, api, round, number))
        };
        let uploaders: Vec<_> = (0..UPLOADERS).map(uploader).collect();
        // Each round kills after another number of uploads, and so among other sizes.
        let has_enough = || acknowledged.load(Ordering::Relaxed) > round * 5 % 12;
        let waited = catch_unwind(|| wait::until_true(wait::LIMIT, "uploads are acknowledged", has_enough));
        for (index, data) in cluster.datas.iter_mut().enumerate() {
            if round % 3 == 2 || round % 3 == index {
                data.kill();
            }
        }
        stop.store(true, Ordering::Relaxed);
        // The scope waits for the uploaders, so they must be stopped before a panic leaves it.
        waited.unwrap_or_else(|panic| resume_unwind(panic));
        uploaders.into_iter().flat_map(|uploader| uploader.join().expect("no panic")).collect()
    });
    for data in cluster.datas.iter_mut().filter(|data| !data.is_alive()) {
        data.start_again();
    }
    uploads
}

fn upload_until(
    stop: &AtomicBool,
    acknowledged: &AtomicUsize,
    api: SocketAddr,
    round: usize,
    number: usize,
) -> Vec<Upload> {
    let mut uploads = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let turn = uploads.len();
        let size_bytes = SIZES_BYTES[(turn + number) % SIZES_BYTES.len()];
        let name = format!("o-{round}-{number}-{turn}");
        let (target, body) = (format!("/objects/{name}"), content::bytes(&name, size_bytes));
        let request = Request { method: "PUT", target: &target, body: &body, ..Request::default() };
        let reply = Connection::open(api, DEFAULT_LIMIT).and_then(|mut connection| connection.exchange(&request));
        let status = reply.ok().map(|reply| reply.status());
        acknowledged.fetch_add(usize::from(status == Some(200)), Ordering::Relaxed);
        uploads.push(Upload { name, size_bytes, status });
    }
    uploads
}

/// Checks an object. If it was not acknowledged it may still exist, because the crash can come between its commit and
/// the response. But then it must be complete.
fn check(cluster: &Cluster, upload: &Upload, round: usize) -> &'static str {
    let Upload { name, size_bytes, status } = upload;
    let reply = cluster.apis[0].get(&format!("/objects/{name}"));
    match (reply.status(), *status) {
        (200, status) => {
            content::assert_same(&reply.body, &content::bytes(name, *size_bytes), name);
            if status == Some(200) { "acknowledged" } else { "whole, not acknowledged" }
        }
        (404, status) if status != Some(200) => "refused and not there",
        (got, status) => panic!("round {round}: {name} of {size_bytes} bytes, PUT gave {status:?}, GET gives {got}"),
    }
}

/// Whether this data server serves the object. If it does, checks that the object is complete.
fn holds_whole(cluster: &Cluster, data: usize, upload: &Upload) -> bool {
    let reply = cluster.datas[data].get(&format!("/objects/{}", upload.name));
    if reply.status() == 200 {
        content::assert_same(&reply.body, &content::bytes(&upload.name, upload.size_bytes), &upload.name);
    }
    reply.status() == 200
}

/// Checks the disk itself while no request is in progress: it holds as many blobs as the server serves, and no
/// unfinished upload.
fn assert_only_whole_objects_lie_there(root: &Path, objects: usize) {
    let unfinished = folder::files(&root.join("incoming"));
    assert!(unfinished.is_empty(), "left behind: {unfinished:?}");
    let blobs = folder::files(&root.join("objects"));
    assert_eq!(blobs.len(), objects, "of {} files, only {objects} are objects that are served", blobs.len());
}
