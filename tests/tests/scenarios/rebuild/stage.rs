//! A cluster whose catalog can be destroyed.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Output;
use std::time::Duration;

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Reply, Request};
use lode_tests::lode::{self, Server};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::postgres::Postgres;

/// How long the upkeep may take to finish its work on a busy machine.
const LIMIT: Duration = Duration::from_secs(90);

/// Two API servers that share a catalog, and six data servers. There are three copies of the current version and of
/// each of two old versions.
pub(crate) struct Stage {
    pub(crate) cluster: Cluster,
    pub(crate) catalog: String,
}

impl Stage {
    pub(crate) fn on_sqlite() -> Self {
        let cluster = Cluster::empty(&Broker::shared().vhost());
        let catalog = cluster.catalog();
        Self::of(cluster, catalog)
    }

    pub(crate) fn on_postgres() -> Self {
        let cluster = Cluster::empty(&Broker::shared().vhost());
        Self::of(cluster, Postgres::shared().database())
    }

    fn of(cluster: Cluster, catalog: String) -> Self {
        let mut stage = Self { cluster, catalog };
        (0..6).for_each(|_| stage.cluster.add_data());
        stage.start_apis();
        let kept = stage.send(0, "PUT", "/buckets/objects?old_versions=2", &[], b"");
        assert_eq!(kept.status(), 204);
        stage
    }

    /// Starts two API servers with short upkeep intervals.
    pub(crate) fn start_apis(&mut self) {
        self.start_apis_with(&[]);
    }

    /// Like [`Stage::start_apis`], with more arguments.
    pub(crate) fn start_apis_with(&mut self, more: &[&str]) {
        self.launch_apis(more);
        self.cluster.wait_until_ready();
    }

    /// Like [`Stage::start_apis_with`], but does not wait until they are ready.
    pub(crate) fn launch_apis(&mut self, more: &[&str]) {
        let upkeep = ["--audit-every", "4s", "--garbage-age", "6s", "--set-aside-for", "0s"];
        let arguments =
            ["--copies", "3", "--catalog", &self.catalog].into_iter().chain(upkeep).chain(more.iter().copied());
        let arguments: Vec<String> = arguments.map(str::to_owned).collect();
        (0..2).for_each(|_| self.cluster.add_api_with(&arguments));
    }

    /// The key of S3 clients.
    pub(crate) const S3_KEY: &str = "lode";
    pub(crate) const S3_SECRET: &str = "not-so-secret";

    /// Writes this key to a file for `--s3-key-file`.
    pub(crate) fn write_root_key(file: &Path) {
        fs::write(file, format!("LODE_ROOT_KEY={}\nLODE_ROOT_SECRET={}\n", Self::S3_KEY, Self::S3_SECRET))
            .expect("a file can be written");
    }

    /// Starts another API server, which serves S3 too, and returns its address for that.
    pub(crate) fn start_s3(&mut self) -> SocketAddr {
        let folder = Scratch::new();
        let key = folder.join("key");
        Self::write_root_key(&key);
        let number = u8::try_from(self.cluster.apis.len()).expect("a few API servers");
        let mut address = self.cluster.claim.api_address(number);
        address.set_port(address.port() + 200);
        let (s3, key) = (address.to_string(), key.display().to_string());
        let arguments = ["--copies", "3", "--catalog", &self.catalog, "--s3", &s3, "--s3-key-file", &key];
        self.cluster.add_api_with(&arguments.map(str::to_owned));
        self.cluster.wait_until_ready();
        address
    }

    pub(crate) fn stop_apis(&mut self) {
        self.cluster.apis.iter_mut().for_each(Server::stop);
        self.cluster.apis.clear();
    }

    pub(crate) fn kill_apis(&mut self) {
        self.cluster.apis.iter_mut().for_each(Server::kill);
        self.cluster.apis.clear();
    }

    /// Destroys the catalog, as an operator's mistake or a disk failure would.
    pub(crate) fn destroy_catalog(&self) {
        match self.catalog.strip_prefix("sqlite:") {
            Some(path) => {
                let path = Path::new(path);
                fs::remove_file(path).expect("the file of the catalog is there");
                for suffix in ["-wal", "-shm"] {
                    // These files exist only if the API server was killed.
                    let _ = fs::remove_file(format!("{}{suffix}", path.display()));
                }
            }
            None => Postgres::shared().drop_catalog(&self.catalog),
        }
    }

    /// Whether there is a file with the name of the catalog.
    pub(crate) fn has_catalog_file(&self) -> bool {
        self.catalog.strip_prefix("sqlite:").is_some_and(|path| Path::new(path).exists())
    }

    /// Runs `lode rebuild-catalog` with all data servers and more arguments. The new catalog takes the place of the old
    /// one.
    pub(crate) fn rebuild(&self, more: &[&str]) -> Output {
        let mut command = lode::command();
        command.args([
            "rebuild-catalog",
            "--json",
            "--catalog",
            &self.catalog,
            "--old-versions",
            "2",
            "--timeout",
            "10s",
        ]);
        command.arg("--data").args(self.cluster.datas.iter().map(|data| data.address.to_string())).args(more);
        command.output().expect("lode runs")
    }

    /// Like [`Stage::rebuild`], but must succeed. Returns the output.
    pub(crate) fn rebuilt(&self, more: &[&str]) -> serde_json::Value {
        let output = self.rebuild(more);
        let told = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success(), "{told}{}", String::from_utf8_lossy(&output.stderr));
        println!("{told}");
        if let Some(path) = self.catalog.strip_prefix("sqlite:").filter(|_| !more.contains(&"--dry-run")) {
            let journal_bytes = fs::metadata(format!("{path}-wal")).map_or(0, |journal| journal.len());
            assert_eq!(journal_bytes, 0, "the new catalog can be moved without its journal");
        }
        serde_json::from_str(&told).expect("it tells JSON")
    }

    /// Sends a request through one of the API servers.
    pub(crate) fn send(&self, api: usize, method: &str, target: &str, headers: &[(&str, &str)], body: &[u8]) -> Reply {
        let request = Request { method, target, headers, body };
        let reply = http::request(self.cluster.apis[api % 2].address, &request);
        reply.unwrap_or_else(|failure| panic!("{method} {target}: {failure}"))
    }

    /// What the data servers say about each blob of a client, with one entry for each copy.
    pub(crate) fn described(&self) -> BTreeMap<String, Vec<String>> {
        let mut described: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for data in self.cluster.datas.iter().filter(|data| data.is_alive()) {
            let told = data.get("/blobs/?full=1").expect(200).text();
            assert!(told.ends_with("end\n"), "there are more blobs than one page tells of: look at all pages");
            for line in told.lines().filter(|line| *line != "end" && !line.contains("lode.buckets")) {
                let (blob, rest) = line.split_once(' ').expect("a blob and what it says");
                described.entry(blob.to_owned()).or_default().push(rest.to_owned());
            }
        }
        described
    }

    /// How many copies have no note that says which version they are.
    pub(crate) fn without_note(&self) -> usize {
        self.described().values().flatten().filter(|rest| has_no_note(rest)).count()
    }

    /// Waits until there are exactly `blobs` blobs, each on three servers and with a note that says which version it
    /// is.
    pub(crate) fn wait_until_all_is_noted(&self, blobs: usize) {
        let mut last = String::new();
        wait::until_true(LIMIT, &format!("{blobs} blobs are noted as what they are, on three servers each"), || {
            let described = self.described();
            let copies: usize = described.values().map(Vec::len).sum();
            let without_note = described.values().flatten().filter(|rest| has_no_note(rest)).count();
            let now = format!("{} blobs, {copies} copies, {without_note} without a note", described.len());
            if now != last {
                println!("{now}");
                last = now;
            }
            described.len() == blobs && described.values().all(|copies| copies.len() == 3) && without_note == 0
        });
    }
}

/// After size, checksum and time comes the version, or `-` if there is none.
fn has_no_note(rest: &str) -> bool {
    rest.split(' ').nth(3) == Some("-")
}
