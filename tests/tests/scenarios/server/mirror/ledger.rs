//! Clients that never retry, and remember all that was acknowledged to them.

use std::collections::BTreeMap;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use lode_tests::base::{content, wait};
use lode_tests::http::{Reply, Request};
use lode_tests::s3;
use lode_tests::server::{LIMIT, OneMachine};
use serde_json::Value;

use crate::server::printed;

pub(super) const BUCKET: &str = "ledger";

const KEYS_PER_CLIENT: usize = 4;

/// Keeps the load from filling the disks, and from taking the CPU time of other tests.
const PAUSE: Duration = Duration::from_millis(50);

/// One acknowledged write or deletion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) access_key: String,
    /// `None` for a deletion. No two writes of an object key have the same size.
    pub(super) size_bytes: Option<u64>,
}

/// Two clients with different access keys, which write to a bucket with an undo window.
pub(super) struct Ledger {
    clients: Vec<Client>,
}

/// Lets a test wait for the clients while they run.
#[derive(Default)]
pub(super) struct Progress {
    changes: AtomicUsize,
    is_over: AtomicBool,
}

struct Client {
    s3: s3::Client,
    name: &'static str,
    rounds: usize,
    /// By object key, the oldest first.
    changes: BTreeMap<String, Vec<Change>>,
    objects: BTreeMap<String, Object>,
    slowest_request: Duration,
}

struct Object {
    body: Vec<u8>,
    last_modified: String,
}

impl Ledger {
    /// Creates the bucket and the second access key.
    pub(super) fn new(store: &OneMachine) -> Self {
        printed(&store.lode(&["bucket", "create", BUCKET, "--undo", "1d"]));
        let created: Value = serde_json::from_str(&printed(&store.lode(&["key", "create", "--json"]))).unwrap();
        let second = s3::Client {
            address: store.s3,
            access_key: created["id"].as_str().unwrap().to_owned(),
            secret_key: created["secret"].as_str().unwrap().to_owned(),
        };
        Self { clients: vec![Client::new("first", store.s3_client()), Client::new("second", second)] }
    }

    /// Writes, overwrites and deletes a few objects.
    pub(super) fn write(&mut self) {
        for client in &mut self.clients {
            for _ in 0..KEYS_PER_CLIENT + 2 {
                client.change();
            }
        }
    }

    /// Keeps the clients busy during `faults`. No request may fail.
    pub(super) fn under_load(&mut self, faults: impl FnOnce(&Progress)) {
        let progress = &Progress::default();
        thread::scope(|scope| {
            for client in &mut self.clients {
                scope.spawn(move || {
                    while !progress.is_over.load(Ordering::Relaxed) {
                        client.change();
                        progress.changes.fetch_add(1, Ordering::Relaxed);
                        thread::sleep(PAUSE);
                    }
                });
            }
            // The scope waits for the clients, so they must also end after a panic.
            let outcome = panic::catch_unwind(AssertUnwindSafe(|| {
                progress.await_changes();
                faults(progress);
                progress.await_changes();
            }));
            progress.is_over.store(true, Ordering::Relaxed);
            if let Err(cause) = outcome {
                panic::resume_unwind(cause);
            }
        });
    }

    pub(super) fn slowest_request(&self) -> Duration {
        self.clients.iter().map(|client| client.slowest_request).max().unwrap_or_default()
    }

    /// All changes by object key, the oldest first.
    pub(super) fn changes(&self) -> BTreeMap<String, Vec<Change>> {
        self.clients.iter().flat_map(|client| client.changes.clone()).collect()
    }

    /// Checks which objects exist, and their bytes. This much must also hold after a recovery.
    #[track_caller]
    pub(super) fn assert_contents(&self, store: &OneMachine) {
        let root = store.s3_client();
        let listed = s3::elements(&root.get(&format!("/{BUCKET}")).expect(200), "Key");
        let objects = self.objects();
        assert_eq!(listed, objects.keys().copied().collect::<Vec<_>>());
        for (key, object) in objects {
            content::assert_same(&root.get(&target_of(key)).expect(200).body, &object.body, key);
        }
    }

    /// Checks the contents, the Last-Modified times, and who did what according to the history.
    #[track_caller]
    pub(super) fn assert_exact(&self, store: &OneMachine) {
        self.assert_contents(store);
        for (key, object) in self.objects() {
            let reply = store.s3_client().get(&target_of(key)).expect(200);
            assert_eq!(reply.header("Last-Modified"), Some(object.last_modified.as_str()), "{key}");
        }
        assert_eq!(history(store), self.changes());
    }

    fn objects(&self) -> BTreeMap<&str, &Object> {
        let all = self.clients.iter().flat_map(|client| &client.objects);
        all.map(|(key, object)| (key.as_str(), object)).collect()
    }
}

impl Progress {
    /// Waits until some more changes are acknowledged.
    pub(super) fn await_changes(&self) {
        let wanted = self.changes.load(Ordering::Relaxed) + 8;
        wait::until_true(LIMIT, "the clients make progress", || self.changes.load(Ordering::Relaxed) >= wanted);
    }
}

impl Client {
    fn new(name: &'static str, s3: s3::Client) -> Self {
        Self {
            s3,
            name,
            rounds: 0,
            changes: BTreeMap::new(),
            objects: BTreeMap::new(),
            slowest_request: Duration::ZERO,
        }
    }

    fn change(&mut self) {
        let round = self.rounds;
        self.rounds += 1;
        let key = format!("{}-{}", self.name, round % KEYS_PER_CLIENT);
        let size_bytes = if round.is_multiple_of(5) && self.objects.contains_key(&key) {
            self.delete(&key);
            None
        } else {
            // A few objects are large enough for erasure coding.
            let size_bytes = if round % 21 == 2 { 300_000 + round } else { 100 + round };
            self.put(&key, size_bytes);
            Some(size_bytes as u64)
        };
        let change = Change { access_key: self.s3.access_key.clone(), size_bytes };
        self.changes.entry(key).or_default().push(change);
    }

    fn put(&mut self, key: &str, size_bytes: usize) {
        let body = content::bytes(&format!("{key} {size_bytes}"), size_bytes);
        let _ = self.send("PUT", key, &body).expect(200);
        let reply = self.send("GET", key, &[]).expect(200);
        content::assert_same(&reply.body, &body, key);
        let last_modified = reply.header("Last-Modified").unwrap().to_owned();
        self.objects.insert(key.to_owned(), Object { body, last_modified });
    }

    fn delete(&mut self, key: &str) {
        let _ = self.send("DELETE", key, &[]).expect(204);
        let _ = self.send("GET", key, &[]).expect(404);
        self.objects.remove(key);
    }

    fn send(&mut self, method: &str, key: &str, body: &[u8]) -> Reply {
        let began = Instant::now();
        let reply = self.s3.send(&Request { method, target: &target_of(key), body, ..Request::default() });
        self.slowest_request = self.slowest_request.max(began.elapsed());
        reply
    }
}

fn target_of(key: &str) -> String {
    format!("/{BUCKET}/{key}")
}

/// The changes that `lode history` shows, by object key, the oldest first.
fn history(store: &OneMachine) -> BTreeMap<String, Vec<Change>> {
    let lines = printed(&store.lode(&["history", &format!("s3://{BUCKET}"), "--json"]));
    let mut changes = BTreeMap::<String, Vec<Change>>::new();
    for line in lines.lines().rev() {
        let event: Value = serde_json::from_str(line).unwrap();
        let access_key = event["access_key"].as_str().unwrap_or_default().to_owned();
        let size_bytes = event["size"].as_u64();
        assert_eq!(event["kind"], if size_bytes.is_some() { "written" } else { "deleted" }, "{line}");
        let key = event["key"].as_str().unwrap().to_owned();
        changes.entry(key).or_default().push(Change { access_key, size_bytes });
    }
    changes
}
