//! A user's own `Catalog` wraps one of Lode's, and a running API server uses it.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use futures::future::{BoxFuture, join};
use lode_core::base::checksum::Checksum;
use lode_core::base::id::{Incarnation, OperationIds};
use lode_core::catalog::listing::{ListQuery, Listed, Page};
use lode_core::catalog::{
    CatalogAnswer, CatalogFailure, CatalogRequest, Commit, Found, State, Stored, VersionRecord, Written, query,
};
use lode_core::cluster::config::{ApiConfig, DataConfig};
use lode_core::http::conditions::Conditions;
use lode_core::object::{BlobId, Metadata, ObjectPath, Version};
use lode_core::redundancy::copies::Copies;
use lode_smol::api::ApiServer;
use lode_smol::api::s3::S3Endpoint;
use lode_smol::base::shutdown::{Shutdown, ShutdownTrigger};
use lode_smol::bus::EmbeddedBus;
use lode_smol::catalog::root_key::RootKey;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::{Catalog, MemoryCatalog};
use lode_smol::data::DataServer;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::http::Request;
use lode_tests::s3::{self, Client};

use super::name_of;

/// Records what passes through it, and can refuse commits. It implements only the trait's required methods.
struct Wrapper {
    inner: Arc<dyn Catalog>,
    /// The names of the requests, answers and failures so far.
    seen: Mutex<BTreeSet<&'static str>>,
    refuses_commits: AtomicBool,
}

impl Wrapper {
    fn new(inner: Arc<dyn Catalog>) -> Arc<Self> {
        Arc::new(Self { inner, seen: Mutex::default(), refuses_commits: AtomicBool::new(false) })
    }

    fn record(&self, name: &'static str) {
        self.seen.lock().unwrap().insert(name);
    }

    #[track_caller]
    fn assert_has_seen(&self, expected: &[&str]) {
        let seen = self.seen.lock().unwrap().clone();
        assert!(expected.iter().all(|name| seen.contains(name)), "expected {expected:?} among {seen:?}");
    }

    async fn forward(&self, request: CatalogRequest) -> Result<CatalogAnswer, CatalogFailure> {
        let CatalogRequest::Commit(commit) = request else { return self.inner.ask(request).await };
        if commit.path.bucket.as_str() == "photos" && self.refuses_commits.load(Ordering::SeqCst) {
            return Err(CatalogFailure::Unavailable { reason: "the wrapper refuses commits".to_owned() });
        }
        // These five fields must carry everything that the server means by a commit.
        let Commit { path, blob, state, holders, conditions } = commit;
        self.inner.ask(CatalogRequest::Commit(Commit { path, blob, state, holders, conditions })).await
    }
}

impl Catalog for Wrapper {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        Box::pin(async move {
            self.record(name_of::request(&request));
            let outcome = self.forward(request).await;
            self.record(outcome.as_ref().map_or_else(name_of::failure, name_of::answer));
            outcome
        })
    }

    fn place(&self) -> String {
        format!("a wrapper around {}", self.inner.place())
    }
}

/// An API server and a data server on their own thread. Dropping this stops them.
struct Servers {
    root: Client,
    trigger: ShutdownTrigger,
    thread: Option<JoinHandle<()>>,
}

impl Servers {
    fn start(catalog: Arc<dyn Catalog>, scratch: &Scratch) -> Self {
        let free_port = "127.0.0.1:0".parse().unwrap();
        let bus = Arc::new(EmbeddedBus::new());
        let key = RootKey::random().unwrap();
        let api = ApiServer::builder(free_port, bus.clone())
            .config(ApiConfig { copies: Copies::exactly(1).unwrap(), ..ApiConfig::default() })
            .catalog(catalog)
            .require_key()
            .s3(S3Endpoint::new(free_port, key.clone()).hide_unused_objects_bucket())
            .build()
            .unwrap();
        let data =
            DataServer::builder(free_port, scratch.join("data"), bus).config(DataConfig::default()).build().unwrap();
        let root = Client {
            address: api.s3_address().unwrap(),
            access_key: key.access_key().to_owned(),
            secret_key: key.secret().expose().to_owned(),
        };
        let readiness = api.readiness();

        let (trigger, shutdown) = Shutdown::new();
        let thread = std::thread::spawn(move || {
            let (stop_data, api_has_stopped) = Shutdown::new();
            let run_api = async {
                api.run(shutdown).await;
                stop_data.request();
            };
            smol::block_on(join(run_api, data.run(api_has_stopped)));
        });
        let servers = Self { root, trigger, thread: Some(thread) };
        wait::until_true(wait::LIMIT, "the API server is ready", || readiness.is_ready());
        servers
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        self.trigger.request();
        let ended = self.thread.take().map(JoinHandle::join);
        assert!(matches!(ended, Some(Ok(()))) || std::thread::panicking(), "the servers have panicked");
    }
}

fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: "photos".parse().unwrap(), key: key.parse().unwrap() }
}

#[test]
fn s3_works_through_a_wrapper_around_sqlite() {
    let scratch = Scratch::new();
    let sqlite = SqliteCatalog::open(&scratch.join("catalog.db")).unwrap();
    use_s3_through_a_wrapper(Arc::new(sqlite), &scratch);
}

#[test]
fn s3_works_through_a_wrapper_around_the_memory_catalog() {
    use_s3_through_a_wrapper(Arc::new(MemoryCatalog::new()), &Scratch::new());
}

fn use_s3_through_a_wrapper(inner: Arc<dyn Catalog>, scratch: &Scratch) {
    let wrapper = Wrapper::new(inner);
    let servers = Servers::start(wrapper.clone(), scratch);
    write_and_read_objects(&servers.root, &wrapper);
    upload_in_parts(&servers.root, &wrapper);
    create_a_user(&servers.root);

    wrapper.refuses_commits.store(true, Ordering::SeqCst);
    let _ = servers.root.put("/photos/refused", b"no").expect(503);
    let _ = servers.root.get("/photos/refused").expect(404);
    wrapper.assert_has_seen(&["Unavailable"]);

    // A new server finds the user without the wrapper, so the requests have reached the inner catalog.
    drop(servers);
    let unwrapped = Servers::start(wrapper.inner.clone(), scratch);
    let alice = unwrapped.root.get("/-/admin/user-info?accessKey=alice").expect(200).json();
    assert_eq!(alice["policyName"], "readonly");
}

fn write_and_read_objects(root: &Client, wrapper: &Wrapper) {
    let _ = root.put("/photos", b"").expect(200);
    let _ = root.put("/photos/cat", b"meow").expect(200);
    wrapper.assert_has_seen(&["CreateBucket", "BucketCreated", "Commit", "Written"]);

    let only_if_absent = [("If-None-Match", "*")];
    let overwrite = Request { method: "PUT", target: "/photos/cat", headers: &only_if_absent, body: b"woof" };
    let _ = root.send(&overwrite).expect(412);
    assert_eq!(root.get("/photos/cat").expect(200).text(), "meow");
    assert_eq!(s3::elements(&root.get("/photos?list-type=2").expect(200), "Key"), ["cat"]);

    // The user's own requests see what S3 has written.
    let read = CatalogRequest::Read { path: path("cat"), version: None };
    let answer = smol::block_on(wrapper.inner.ask(read));
    let Ok(CatalogAnswer::Found(Some(Found { record, holders }))) = answer else { panic!("{answer:?}") };
    assert_eq!(holders.len(), 1);
    assert!(matches!(record.state, State::Object(Stored { size_bytes: 4, .. })), "{record:?}");
}

fn upload_in_parts(root: &Client, wrapper: &Wrapper) {
    let begin = Request { method: "POST", target: "/photos/parts?uploads=", ..Request::default() };
    let upload = s3::elements(&root.send(&begin).expect(200), "UploadId").remove(0);
    let part = root.put(&format!("/photos/parts?partNumber=1&uploadId={upload}"), b"one part").expect(200);
    let etag = part.header("ETag").unwrap();

    let target = format!("/photos/parts?uploadId={upload}");
    let parts = format!(
        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    );
    let _ = root.send(&Request { method: "POST", target: &target, headers: &[], body: parts.as_bytes() }).expect(200);
    assert_eq!(root.get("/photos/parts").expect(200).text(), "one part");
    wrapper.assert_has_seen(&["Upload::Begin"]);
}

/// The released enums have no documented request for users, but a wrapper must be able to pass these on.
fn create_a_user(root: &Client) {
    let _ = root.put("/-/admin/add-user?accessKey=alice", br#"{"secretKey":"alices-secret"}"#).expect(200);
    let _ = root.put("/-/admin/set-user-or-group-policy?policyName=readonly&userOrGroup=alice", b"").expect(200);

    let alice =
        Client { address: root.address, access_key: "alice".to_owned(), secret_key: "alices-secret".to_owned() };
    wait::until_true(wait::LIMIT, "the new user may read", || alice.get("/photos/cat").status() == 200);
    let _ = alice.put("/photos/cat", b"woof").expect(403);
}

#[test]
fn a_user_commits_reads_and_lists_with_struct_literals() {
    let catalog: Arc<dyn Catalog> = Wrapper::new(Arc::new(MemoryCatalog::new()));
    let ask = |request| smol::block_on(catalog.ask(request)).unwrap();
    let path = path("cat");
    assert_eq!(ask(CatalogRequest::CreateBucket { bucket: path.bucket.clone() }), CatalogAnswer::BucketCreated);

    let mut ids = OperationIds::new(Incarnation::new(1));
    let checksum = Checksum::new([7; 32]);
    let state = State::Object(Stored { size_bytes: 4, checksum, content_type: None, metadata: Metadata::default() });
    let commit = Commit {
        path: path.clone(),
        blob: BlobId::of_upload(ids.fresh()),
        state: state.clone(),
        holders: vec!["127.0.0.1:7501".parse().unwrap()],
        conditions: Conditions::from_headers([("if-none-match", "*")]).unwrap(),
    };
    let answer = ask(CatalogRequest::Commit(commit.clone()));
    let CatalogAnswer::Written(Written { version, written: Some(written), garbage }) = answer else {
        panic!("{answer:?}")
    };
    assert_eq!(version, Version::FIRST);
    assert_eq!(garbage, []);

    let second = Commit { blob: BlobId::of_upload(ids.fresh()), ..commit.clone() };
    assert_eq!(ask(CatalogRequest::Commit(second)), CatalogAnswer::PreconditionFailed);

    let found = Found { record: VersionRecord { version, blob: commit.blob, state, written }, holders: commit.holders };
    assert_eq!(smol::block_on(catalog.query(query::version(path.clone(), None))), Ok(Some(found)));

    let list = ListQuery { bucket: path.bucket, prefix: String::new(), delimiter: None, after: None, limit: 10 };
    let listed = Listed { key: path.key, version, size_bytes: 4, checksum, written };
    let page = Page { objects: vec![listed], prefixes: Vec::new(), next: None };
    assert_eq!(ask(CatalogRequest::List(list)), CatalogAnswer::Listed(Some(page)));
}
