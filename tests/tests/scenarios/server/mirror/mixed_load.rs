//! Clients that send every kind of request, and never retry. They wait for an answer as long as curl does.

use std::collections::BTreeMap;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use std::{fs, thread};

use lode_tests::base::{content, wait};
use lode_tests::peers::curl::Curl;
use lode_tests::server::{LIMIT, OneMachine};

/// One round of a client's requests. It gets the number of the round.
type Round = fn(&Running<'_>, usize);

const CLIENTS: [Round; 4] = [small_objects, large_objects, multipart_uploads, settings];

/// Keeps the load from filling the disks, and from taking the CPU time of other tests.
const PAUSE: Duration = Duration::from_millis(200);

/// This is enough for erasure coding, but the server still holds the body in memory.
const CODED_BYTES: usize = 300_000;
/// The server passes such a body on while it arrives.
const STREAMED_BYTES: usize = 1_200_000;

/// Remembers what was acknowledged in the bucket `photos`.
#[derive(Default)]
pub(super) struct MixedLoad {
    /// By target. `None` stands for a deleted object.
    objects: Mutex<BTreeMap<String, Option<Vec<u8>>>>,
    rounds: [AtomicUsize; CLIENTS.len()],
}

/// The load while its clients run.
pub(super) struct Running<'a> {
    load: &'a MixedLoad,
    store: &'a OneMachine,
    is_over: AtomicBool,
}

impl MixedLoad {
    /// Keeps the clients busy during `faults`. No request may fail.
    pub(super) fn run(&self, store: &OneMachine, faults: impl FnOnce(&Running<'_>)) {
        let running = &Running { load: self, store, is_over: AtomicBool::new(false) };
        thread::scope(|scope| {
            for (client, rounds) in CLIENTS.into_iter().zip(&self.rounds) {
                scope.spawn(move || {
                    running.end_all_after(|| {
                        while !running.is_over.load(Ordering::Relaxed) {
                            client(running, rounds.load(Ordering::Relaxed));
                            rounds.fetch_add(1, Ordering::Relaxed);
                            thread::sleep(PAUSE);
                        }
                    });
                });
            }
            running.end_all_after(|| {
                running.await_progress();
                faults(running);
                running.await_progress();
            });
        });
    }

    /// Checks that each object is as its last acknowledged request has left it.
    #[track_caller]
    pub(super) fn assert_kept(&self, store: &OneMachine) {
        for (target, body) in &*self.objects.lock().unwrap() {
            let reply = store.s3_client().get(target);
            match body {
                Some(body) => content::assert_same(&reply.expect(200).body, body, target),
                None => _ = reply.expect(404),
            }
        }
    }
}

impl Running<'_> {
    /// Waits until each client has begun and finished a round.
    pub(super) fn await_progress(&self) {
        let rounds = || self.load.rounds.iter().map(|rounds| rounds.load(Ordering::Relaxed));
        let before: Vec<usize> = rounds().collect();
        wait::until_true(LIMIT, "all clients make progress", || {
            assert!(!self.is_over.load(Ordering::Relaxed), "a request has failed:\n{}", self.store.log());
            rounds().zip(&before).all(|(now, before)| now >= before + 2)
        });
    }

    /// The threads wait for each other, so all must end if one panics.
    fn end_all_after(&self, work: impl FnOnce()) {
        let outcome = panic::catch_unwind(AssertUnwindSafe(work));
        self.is_over.store(true, Ordering::Relaxed);
        if let Err(cause) = outcome {
            panic::resume_unwind(cause);
        }
    }

    #[track_caller]
    fn upload(&self, target: &str, body: &[u8]) -> Curl {
        let file = self.store.scratch.join(&format!("body-{:?}", thread::current().id()));
        fs::write(&file, body).unwrap();
        self.store.send_with(target, &["-T", &file.to_string_lossy()]).expect(200)
    }

    /// Reads an object that was just written, and remembers it.
    #[track_caller]
    fn confirm(&self, target: &str, body: &[u8]) {
        content::assert_same(&self.store.send("GET", target, "").expect(200).body, body, target);
        self.load.objects.lock().unwrap().insert(target.to_owned(), Some(body.to_vec()));
    }

    #[track_caller]
    fn delete(&self, target: &str) {
        let _ = self.store.send("DELETE", target, "").expect(204);
        let _ = self.store.send("GET", target, "").expect(404);
        self.load.objects.lock().unwrap().insert(target.to_owned(), None);
    }

    #[track_caller]
    fn copy(&self, source: &str, target: &str) {
        let header = format!("x-amz-copy-source: {source}");
        let reply = self.store.send_with(target, &["-X", "PUT", "-H", &header]).expect(200);
        assert!(reply.text().contains("<CopyObjectResult"), "{}", reply.text());
    }

    #[track_caller]
    fn begin_multipart_upload(&self, target: &str) -> String {
        let text = self.store.send("POST", &format!("{target}?uploads="), "").expect(200).text();
        text.split("<UploadId>").nth(1).and_then(|rest| rest.split('<').next()).unwrap().to_owned()
    }
}

fn small_objects(running: &Running<'_>, round: usize) {
    let source = format!("/photos/small-{}", round % 4);
    let copy = format!("/photos/copy-{}", round % 4);
    let body = content::bytes(&format!("small {round}"), 100);
    running.upload(&source, &body);
    running.confirm(&source, &body);
    running.copy(&source, &copy);
    running.confirm(&copy, &body);
    running.delete(&source);

    let listing = running.store.send("GET", "/photos?list-type=2", "").expect(200).text();
    assert!(listing.contains(&format!("<Key>copy-{}<", round % 4)) && !listing.contains("<Key>small-"), "{listing}");
}

fn large_objects(running: &Running<'_>, round: usize) {
    let target = format!("/photos/large-{}", round % 4);
    let size_bytes = if round.is_multiple_of(2) { CODED_BYTES } else { STREAMED_BYTES };
    let body = content::bytes(&format!("large {round}"), size_bytes);
    running.upload(&target, &body);
    running.confirm(&target, &body);
    if round.is_multiple_of(3) {
        running.delete(&target);
    }
}

fn multipart_uploads(running: &Running<'_>, round: usize) {
    let target = format!("/photos/parts-{}", round % 4);
    let body = content::bytes(&format!("part {round}"), CODED_BYTES);
    let id = running.begin_multipart_upload(&target);
    let part = running.upload(&format!("{target}?partNumber=1&uploadId={id}"), &body);
    let upload = format!("{target}?uploadId={id}");
    if round % 3 == 2 {
        let _ = running.store.send("DELETE", &upload, "").expect(204);
        return;
    }
    let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("ETag").unwrap());
    let parts = format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>");
    let reply = running.store.send_with(&upload, &["-H", "Content-Type: application/xml", "--data-raw", &parts]);
    let text = reply.expect(200).text();
    assert!(text.contains("<CompleteMultipartUploadResult"), "{text}");
    running.confirm(&target, &body);
}

fn settings(running: &Running<'_>, round: usize) {
    let store = running.store;
    let tag = format!("<Tag><Key>round</Key><Value>{round}</Value></Tag>");
    let _ = store.send("PUT", "/photos?tagging=", &format!("<Tagging><TagSet>{tag}</TagSet></Tagging>")).expect(200);
    let tags = store.send("GET", "/photos?tagging=", "").expect(200).text();
    assert!(tags.contains(&tag), "{tags}");

    let bucket = format!("/bucket-{round}");
    let _ = store.send("PUT", &bucket, "").expect(200);
    let _ = store.send("DELETE", &bucket, "").expect(204);
}
