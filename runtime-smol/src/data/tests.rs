//! Runs real data servers in this process, and sends them the requests of operators.

mod auth;
pub(crate) mod disks;
mod local;

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use async_io::Timer;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::heartbeat::HEARTBEAT_TARGET;
use lode_core::cluster::inventory::{FullPage, Notes};
use lode_core::object::BlobId;
use serde_json::{Value, json};

use super::DataServer;
use crate::base::shutdown::{Shutdown, ShutdownTrigger};
use crate::bus::EmbeddedBus;
use crate::disk::bad_sectors;
use crate::http::client::{ClientLimits, HttpClient, Request};

/// A data server in a thread of its own.
pub(crate) struct Server {
    pub(crate) address: ServerAddress,
    /// `None` once a restarted server has taken it over.
    root: Option<tempfile::TempDir>,
    stop: ShutdownTrigger,
    thread: Option<thread::JoinHandle<()>>,
}

impl Server {
    pub(crate) fn start() -> Self {
        Self::start_in(tempfile::tempdir().unwrap())
    }

    pub(crate) fn start_with(set_up: impl FnOnce(super::DataServerBuilder) -> super::DataServerBuilder) -> Self {
        let (any_port, root) = ("127.0.0.1:0".parse().unwrap(), tempfile::tempdir().unwrap());
        let builder = DataServer::builder(any_port, root.path().into(), Arc::new(EmbeddedBus::new()));
        Self::run(set_up(builder).build().unwrap(), root)
    }

    fn start_in(root: tempfile::TempDir) -> Self {
        let any_port = "127.0.0.1:0".parse().unwrap();
        let server = DataServer::builder(any_port, root.path().into(), Arc::new(EmbeddedBus::new())).build().unwrap();
        Self::run(server, root)
    }

    fn run(server: DataServer, root: tempfile::TempDir) -> Self {
        let address = server.local_address().to_string().parse().unwrap();
        let (stop, shutdown) = Shutdown::new();
        let thread = thread::spawn(move || smol::block_on(server.run(shutdown)));
        Self { address, root: Some(root), stop, thread: Some(thread) }
    }

    /// The same server after a restart, on another port.
    fn restarted(mut self) -> Self {
        let root = self.root.take().unwrap();
        drop(self);
        Self::start_in(root)
    }

    /// The file of a blob, in whichever folder of its tree it is.
    pub(crate) fn file(&self, blob: BlobId) -> PathBuf {
        let folders = std::fs::read_dir(self.root.as_ref().unwrap().path().join("blobs")).unwrap();
        let mut files = folders.map(|folder| folder.unwrap().path().join(blob.to_string()));
        files.find(|file| file.exists()).expect("the blob is there")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.request();
        if let Some(thread) = self.thread.take() {
            thread.join().unwrap();
        }
    }
}

/// Returns the status and the body of the answer.
async fn ask(server: &Server, request: Request<'_>) -> (u16, Vec<u8>) {
    let client = HttpClient::new(ClientLimits::default());
    let response = client.send(&server.address, &request).await.unwrap();
    (response.status(), response.read_whole(1 << 20).await.unwrap())
}

async fn put(server: &Server, name: &str, description: Option<&str>) -> u16 {
    let target = format!("/objects/{name}");
    let request = Request::new(Method::Put, &target).body(b"bytes");
    let request = description.into_iter().fold(request, |request, text| request.header(Notes::DESCRIPTION, text));
    ask(server, request).await.0
}

async fn drain(server: &Server, method: Method) -> Value {
    let (status, body) = ask(server, Request::new(method, "/drain")).await;
    assert_eq!(status, 200);
    serde_json::from_slice(&body).unwrap()
}

fn blob(number: u8) -> BlobId {
    BlobId::from_bytes([number; 16])
}

#[test]
fn a_drained_server_takes_nothing_more_and_a_restart_does_not_end_that() {
    let report = |draining: bool| json!({ "draining": draining, "kept": true, "blobs": 1, "objects": 2 });
    smol::block_on(async {
        let server = Server::start();
        for (name, description) in [("a", None), ("b", None), (&blob(1).to_string(), Some("object objects a"))] {
            assert_eq!(put(&server, name, description).await, 200);
        }
        assert_eq!(drain(&server, Method::Get).await, report(false));
        assert_eq!(drain(&server, Method::Post).await, report(true));
        assert_eq!(put(&server, "c", None).await, 503);
        assert_eq!(ask(&server, Request::new(Method::Get, "/readyz")).await.0, 503);
        assert_eq!(ask(&server, Request::new(Method::Get, "/objects/a")).await, (200, b"bytes".to_vec()));
        let server = server.restarted();
        assert_eq!(drain(&server, Method::Get).await, report(true));
        assert_eq!(put(&server, "c", None).await, 503);
        assert_eq!(drain(&server, Method::Delete).await, report(false));
        assert_eq!(put(&server, "a", None).await, 200);
        let server = server.restarted();
        assert_eq!(drain(&server, Method::Get).await, report(false));
    });
}

#[test]
fn a_full_inventory_tells_all_that_is_known() {
    smol::block_on(async {
        let server = Server::start();
        let description = "object objects photos/%C3%A9 =image/jpeg owner=me";
        assert_eq!(put(&server, "a", None).await, 200);
        assert_eq!(put(&server, &blob(1).to_string(), Some(description)).await, 200);
        let held = format!("{} 3 1790000000000\n", blob(1));
        let question = Request::new(Method::Post, "/blobs/held").body(held.as_bytes());
        assert_eq!(ask(&server, question).await, (200, format!("{}\n", blob(1)).into_bytes()));
        let (status, body) = ask(&server, Request::new(Method::Get, "/blobs/?full=1")).await;
        let page = FullPage::from_text(&body).unwrap();
        let [entry] = page.blobs.as_slice() else { panic!("{page:?}") };
        assert_eq!((status, page.next, entry.blob, entry.size_bytes), (200, None, blob(1), 5));
        assert_eq!(entry.description.to_string(), description);
        assert_eq!(entry.label, "3 1790000000000".parse().ok());
        assert_eq!(entry.checksum.to_string(), blake3::hash(b"bytes").to_hex().to_string());
    });
}

/// Clients that do not ask for properties belong to the previous release, and could not read them.
#[test]
fn a_full_inventory_has_properties_for_those_who_ask() {
    smol::block_on(async {
        let (server, target) = (Server::start(), format!("/objects/{}", blob(1)));
        let described =
            Request::new(Method::Put, &target).header(Notes::DESCRIPTION, "object objects a").body(b"bytes");
        let properties = "content-encoding=gzip of-a-later-release=1";
        assert_eq!(ask(&server, described.clone().header(Notes::PROPERTIES, "a=%61")).await.0, 400);
        assert_eq!(ask(&server, described.header(Notes::PROPERTIES, properties)).await.0, 200);
        let told = async |accepted: Option<&str>| {
            let question = Request::new(Method::Get, "/blobs/?full=1");
            let question =
                accepted.into_iter().fold(question, |question, text| question.header(FullPage::ACCEPT, text));
            let (status, body) = ask(&server, question).await;
            assert_eq!(status, 200);
            String::from_utf8(body).unwrap()
        };
        for accepted in [None, Some("something else")] {
            assert!(told(accepted).await.ends_with(" - object objects a\nend\n"));
        }
        let ending = format!(" - object objects a\t{properties}\nend\n");
        assert!(told(Some("something else, properties")).await.ends_with(&ending));
    });
}

#[test]
fn what_is_said_of_a_blob_in_a_wrong_way_is_refused() {
    smol::block_on(async {
        let server = Server::start();
        for (name, description) in [(blob(1).to_string(), "object objects %61"), ("a".to_owned(), "object objects a")] {
            assert_eq!(put(&server, &name, Some(description)).await, 400);
        }
        for body in ["x\n".to_owned(), format!("{} 3 5", blob(1))] {
            let question = Request::new(Method::Post, "/blobs/held").body(body.as_bytes());
            assert_eq!(ask(&server, question).await.0, 400);
        }
        assert_eq!(ask(&server, Request::new(Method::Get, "/blobs/held")).await.0, 405);
        assert_eq!(ask(&server, Request::new(Method::Get, "/blobs/?limit=0")).await.0, 400);
    });
}

#[test]
fn a_scrub_finds_what_is_rotten_in_files_and_segments() {
    smol::block_on(async {
        let server = Server::start();
        for (name, description) in [("a", None), ("b", None), (&blob(1).to_string(), Some("object objects a"))] {
            assert_eq!(put(&server, name, description).await, 200);
        }
        let scrubbed = scrub(&server).await;
        assert_eq!((&scrubbed["files"], &scrubbed["bytes"], &scrubbed["damaged"]), (&json!(3), &json!(15), &json!(0)));
        let segments = std::fs::read_dir(server.root.as_ref().unwrap().path().join("segments")).unwrap();
        let file = segments.map(|file| file.unwrap().path()).min().unwrap();
        let mut bytes = std::fs::read(&file).unwrap();
        // The first byte of the first body.
        bytes[68] ^= 1;
        std::fs::write(&file, bytes).unwrap();
        let objects = server.root.as_ref().unwrap().path().join("objects");
        let files =
            std::fs::read_dir(objects).unwrap().flat_map(|folder| std::fs::read_dir(folder.unwrap().path()).unwrap());
        let objects: Vec<_> = files.map(|file| file.unwrap().path()).collect();
        // The files are swapped. So both are damaged, although all their blocks are correct.
        let [one, other] = [0, 1].map(|at| std::fs::read(&objects[at]).unwrap());
        std::fs::write(&objects[0], other).unwrap();
        std::fs::write(&objects[1], one).unwrap();
        let scrubbed = scrub(&server).await;
        assert_eq!(
            (&scrubbed["files"], &scrubbed["damaged"], &scrubbed["unreadable"]),
            (&json!(3), &json!(3), &json!(0))
        );
        assert!(scrubbed["found"][2].as_str().unwrap().contains(&blob(1).to_string()), "{scrubbed}");
        let held = format!("{} 3 5\n", blob(1));
        let question = Request::new(Method::Post, "/blobs/held").body(held.as_bytes());
        assert_eq!(ask(&server, question).await, (200, Vec::new()), "what a scrub has found is not held");
        assert_eq!(ask(&server, Request::new(Method::Delete, "/scrub")).await.0, 405);
    });
}

/// Without this report, the copy would be missing until the next regular copy check.
#[test]
fn heartbeats_report_damage_that_only_compaction_has_found() {
    smol::block_on(async {
        let server = Server::start();
        let body = vec![7; 30_000];
        let targets: Vec<String> = (1..=40).map(|number| format!("/objects/{}", blob(number))).collect();
        for target in &targets {
            let request = Request::new(Method::Put, target).body(&body).header(Notes::DESCRIPTION, "object objects a");
            assert_eq!(ask(&server, request).await.0, 200);
        }
        let segments = std::fs::read_dir(server.root.as_ref().unwrap().path().join("segments")).unwrap();
        let segment = segments.map(|file| file.unwrap().path()).min().unwrap();
        // This is in the body of the first blob, which is the only one that stays.
        std::fs::File::options().write(true).open(segment).unwrap().write_all_at(b"rot", 10_000).unwrap();
        for target in &targets[1..] {
            assert!(ask(&server, Request::new(Method::Delete, target)).await.0 < 300);
        }
        let client = HttpClient::new(ClientLimits::default());
        let deadline = Instant::now() + Duration::from_secs(60);
        loop {
            let heartbeat = client.send(&server.address, &Request::new(Method::Get, HEARTBEAT_TARGET)).await.unwrap();
            if heartbeat.headers().get("lode-rotten-blobs") == Some("1") {
                break;
            }
            assert!(Instant::now() < deadline, "no heartbeat has reported the damage");
            Timer::after(Duration::from_millis(100)).await;
        }
    });
}

/// The end of the file can be read, and most requests look only at that.
#[test]
fn a_blob_with_a_bad_sector_is_damaged_as_one_with_a_wrong_checksum_is() {
    smol::block_on(async {
        let server = Server::start();
        let body = vec![7; 1_000_000];
        for number in 1..=3 {
            let target = format!("/objects/{}", blob(number));
            let request = Request::new(Method::Put, &target).body(&body);
            assert_eq!(ask(&server, request.header(Notes::DESCRIPTION, "object objects a")).await.0, 200);
        }
        let question = (1..=3).map(|number| format!("{} 3 5\n", blob(number))).collect::<String>();
        let held = async || {
            let (status, held) =
                ask(&server, Request::new(Method::Post, "/blobs/held").body(question.as_bytes())).await;
            assert_eq!(status, 200);
            String::from_utf8(held).unwrap().lines().count()
        };
        for number in [1, 2] {
            bad_sectors::add(&server.file(blob(number)), 600_000);
        }
        assert_eq!(held().await, 3, "nobody has come upon it");
        // The body ends early, at the place that cannot be read.
        let client = HttpClient::new(ClientLimits::default());
        let target = format!("/objects/{}", blob(1));
        let response = client.send(&server.address, &Request::new(Method::Get, &target)).await.unwrap();
        assert!(response.read_whole(2_000_000).await.is_err());
        assert_eq!(held().await, 2, "whoever reads it finds it");
        let scrubbed = scrub(&server).await;
        assert_eq!((&scrubbed["damaged"], &scrubbed["unreadable"]), (&json!(2), &json!(0)), "{scrubbed}");
        assert!(scrubbed["found"][0].as_str().unwrap().contains("it cannot be read (Input/output error"), "{scrubbed}");
        assert_eq!(held().await, 1);
        assert_eq!(ask(&server, Request::new(Method::Get, "/readyz")).await.0, 200, "the disk is well");
    });
}

/// Starts a scrub, and waits for its end.
async fn scrub(server: &Server) -> Value {
    let mut method = Method::Post;
    loop {
        let (status, body) = ask(server, Request::new(method, "/scrub")).await;
        assert_eq!(status, 200);
        let report: Value = serde_json::from_slice(&body).unwrap();
        if report["running"] == json!(false) {
            return report;
        }
        method = Method::Get;
        smol::Timer::after(std::time::Duration::from_millis(5)).await;
    }
}

#[test]
fn only_a_shard_may_pause_for_a_stripe() {
    let body_stall = std::time::Duration::from_millis(50);
    let server =
        Server::start_with(|builder| builder.limits(crate::http::server::Limits { body_stall, ..Default::default() }));
    let begin = |blob: BlobId| {
        let mut stream = TcpStream::connect(server.address.as_str()).unwrap();
        write!(stream, "PUT /objects/{blob} HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n\r\na").unwrap();
        stream
    };
    let status = |stream: TcpStream| std::io::read_to_string(stream.take(12)).unwrap();
    let mut shard = begin(blob(1).of_shard("4+2.0".parse().unwrap()));
    for copy in [blob(2), blob(3)] {
        assert_eq!(status(begin(copy)), "HTTP/1.1 408");
    }
    shard.write_all(b"b").unwrap();
    assert_eq!(status(shard), "HTTP/1.1 200");
}
