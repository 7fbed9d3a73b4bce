//! A webhook that is down until the end of a test, so that all events wait in the catalog.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::thread;
use std::time::Duration;

use lode_tests::base::wait;
use lode_tests::server::{LIMIT, OneMachine};
use serde_json::Value;

use super::ledger::{BUCKET, Ledger};
use crate::server::printed;

const RULE: &str = "<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::hook:webhook</Queue>\
                    <Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>\
                    </QueueConfiguration></NotificationConfiguration>";

/// Its thread ends when it is dropped.
pub(super) struct Webhook {
    inbox: Arc<Inbox>,
}

#[derive(Default)]
struct Inbox {
    is_up: AtomicBool,
    messages: Mutex<Vec<Value>>,
}

impl Webhook {
    /// Registers it for all changes in the ledger's bucket. It answers 503 for now.
    pub(super) fn register(store: &OneMachine) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let url = format!("http://{}/hook", listener.local_addr().unwrap());
        let inbox = Arc::new(Inbox::default());
        let shared = Arc::downgrade(&inbox);
        thread::spawn(move || serve(&listener, &shared));

        printed(&store.lode(&["target", "add", "hook", &url]));
        let _ = store.s3_client().put(&format!("/{BUCKET}?notification="), RULE.as_bytes()).expect(200);
        Self { inbox }
    }

    /// Accepts events from now on, and checks that they are exactly the ledger's changes.
    #[track_caller]
    pub(super) fn assert_gets_all_events(&self, store: &OneMachine, ledger: &Ledger) {
        self.inbox.is_up.store(true, Ordering::Relaxed);
        let target = wait::until(4 * LIMIT, "all events are delivered", || {
            let listed: Value = serde_json::from_str(&printed(&store.lode(&["target", "list", "--json"]))).unwrap();
            Some(listed["targets"][0].clone()).filter(|target| target["backlog"] == 0)
        });
        assert!(target["gap"].is_null(), "{target}");

        let mut received = self.sizes_by_key();
        for (key, changes) in ledger.changes() {
            let sizes: Vec<_> = received.remove(&key).unwrap_or_default().into_values().collect();
            let expected: Vec<_> = changes.iter().map(|change| change.size_bytes).collect();
            assert_eq!(sizes, expected, "the events of {key}");
        }
        assert!(received.is_empty(), "nobody has made these changes: {received:?}");
    }

    /// The size in each event, by object key and sequencer. An event that was delivered twice counts once.
    fn sizes_by_key(&self) -> BTreeMap<String, BTreeMap<String, Option<u64>>> {
        let mut sizes = BTreeMap::<String, BTreeMap<String, Option<u64>>>::new();
        let messages = self.inbox.messages.lock().unwrap();
        for message in messages.iter() {
            let object = &message["Records"][0]["s3"]["object"];
            let key = object["key"].as_str().unwrap().to_owned();
            let sequencer = object["sequencer"].as_str().unwrap().to_owned();
            sizes.entry(key).or_default().insert(sequencer, object["size"].as_u64());
        }
        sizes
    }
}

fn serve(listener: &TcpListener, inbox: &Weak<Inbox>) {
    while let Some(inbox) = inbox.upgrade() {
        match listener.accept() {
            Ok((stream, _)) => {
                let _fails_if_the_sender_is_killed = answer(&stream, &inbox);
            }
            Err(_) => thread::sleep(Duration::from_millis(5)),
        }
    }
}

/// Answers one request.
fn answer(mut stream: &TcpStream, inbox: &Inbox) -> io::Result<()> {
    stream.set_nonblocking(false)?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    let mut reader = BufReader::new(stream);
    let mut length = 0;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        if line.trim().is_empty() {
            break;
        }
        if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse::<usize>().map_err(io::Error::other)?;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    let message: Value = serde_json::from_slice(&body)?;

    let status = if inbox.is_up.load(Ordering::Relaxed) {
        inbox.messages.lock().unwrap().push(message);
        "200 OK"
    } else {
        "503 Service Unavailable"
    };
    stream.write_all(format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n").as_bytes())
}
