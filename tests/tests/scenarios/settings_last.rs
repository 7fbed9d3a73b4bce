//! Keys, settings, ACLs and locks while the catalog is empty, set back or full: nobody gains access, and answers are true.

mod doubted;
mod full;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;

use crate::plain_keys::SIGNED;

const ROOT: &str = "tester:tester-secret";
/// A key of the catalog that may do everything.
const ADMIN: &str = "LODEADMIN:secret-of-a-key";
const NOBODY: &str = "";

/// One data server, and one API server with a root key.
struct Store {
    api: Option<Process>,
    cluster: Cluster,
    address: SocketAddr,
    catalog: PathBuf,
    environment: Vec<(&'static str, PathBuf)>,
    folder: Scratch,
}

impl Store {
    /// Starts a store with the key [`ADMIN`], and the object `a` in the bucket `photos`, which has ACLs and locks.
    fn start(catalog_in: &Path, environment: Vec<(&'static str, PathBuf)>) -> Self {
        let (mut cluster, folder) = (Cluster::empty(&Broker::shared().vhost()), Scratch::new());
        std::fs::write(folder.join("key"), "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").unwrap();
        cluster.add_data();
        let (address, catalog) = (cluster.claim.api_address(0), catalog_in.join("catalog.db"));
        let mut store = Self { api: None, cluster, address, catalog, environment, folder };
        store.start_api();
        store.wait_until_ready();
        let _ = store.add_key(NOBODY, "LODEADMIN").expect(204);
        let headers = ["-H", "x-amz-object-ownership: ObjectWriter", "-H", "x-amz-bucket-object-lock-enabled: true"];
        let _ = store.s3(ROOT, "PUT /photos", &headers).expect(200);
        let _ = store.s3(ROOT, "PUT /photos/a", &["--data-binary", "private"]).expect(200);
        store
    }

    fn start_api(&mut self) {
        let mut command = lode::command();
        command.args(["api", "--copies", "1", "--bus", &self.cluster.bus, "--catalog", &self.url()]);
        command.args(["--listen", &self.address.to_string(), "--s3", &self.s3_address().to_string()]);
        command.arg("--s3-key-file").arg(self.folder.join("key")).envs(self.environment.clone());
        command.envs([lode::ALLOW_UNAUTHENTICATED]);
        self.api = Some(Process::start("api", &command, self.folder.path()));
        wait::until_true(wait::LIMIT, "the API server answers", || self.plain(NOBODY, "GET /healthz").status == 200);
    }

    fn kill_api(&mut self) {
        self.api.take().expect("it runs").kill();
    }

    fn wait_until_ready(&self) {
        wait::until_true(wait::LIMIT, "the store is ready", || self.plain(NOBODY, "GET /readyz").status == 200);
    }

    fn url(&self) -> String {
        format!("sqlite:{}", self.catalog.display())
    }

    fn s3_address(&self) -> SocketAddr {
        SocketAddr::new(self.address.ip(), self.address.port() + 200)
    }

    fn recover(&self) {
        let mut recover = lode::command();
        recover.args(["catalog", "recover", "--catalog", &self.url(), "--data"]);
        recover.arg(self.cluster.datas[0].address.to_string()).arg("--s3-key-file").arg(self.folder.join("key"));
        let ran = recover.output().unwrap();
        assert!(ran.status.success(), "{ran:?}");
    }

    fn plain(&self, user: &str, line: &str) -> Curl {
        send(self.address, user, line, &[])
    }

    fn add_key(&self, user: &str, id: &str) -> Curl {
        send(
            self.address,
            user,
            &format!("PUT /keys/{id}?rights=read-write&level=admin"),
            &["-H", "x-lode-secret: secret-of-a-key"],
        )
    }

    fn keys(&self) -> String {
        self.plain(ROOT, "GET /keys").expect(200).text()
    }

    fn s3(&self, user: &str, line: &str, more: &[&str]) -> Curl {
        send(self.s3_address(), user, line, &[if user == NOBODY { &[] } else { &SIGNED[..] }, more].concat())
    }

    fn set_acl(&self, acl: &str) -> Curl {
        self.s3(ROOT, "PUT /photos/a?acl=", &["-H", &format!("x-amz-acl: {acl}")])
    }
}

fn send(to: SocketAddr, user: &str, line: &str, more: &[&str]) -> Curl {
    let (method, target) = line.split_once(' ').expect("a method and a target");
    let user = if user == NOBODY { vec![] } else { vec!["--user", user] };
    Curl::run(&[&["--request", method, &format!("http://{to}{target}")], &user[..], more].concat())
}
