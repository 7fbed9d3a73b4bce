//! A cluster of Lode servers as separate processes, each at its own loopback address, on one bus.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::base::claim::Claim;
use crate::base::scratch::Scratch;
use crate::base::wait;
use crate::http::{self, Request};
use crate::lode::{Access, Server, with_root};

/// A running cluster. Dropping it kills its processes and removes its folders.
#[derive(Debug)]
pub struct Cluster {
    pub apis: Vec<Server>,
    pub datas: Vec<Server>,
    /// The URL of the bus.
    pub bus: String,
    /// The cluster's own addresses, also for further servers.
    pub claim: Claim,
    /// This applies to the servers that are added from now on.
    pub access: Access,
    folder: Scratch,
}

impl Cluster {
    /// Starts the servers and waits until each API server knows all data servers.
    ///
    /// # Panics
    /// If that takes too long.
    #[must_use]
    pub fn start(bus: &str, apis: u8, datas: u8) -> Self {
        let mut cluster = Self::empty(bus);
        (0..datas).for_each(|_| cluster.add_data());
        (0..apis).for_each(|_| cluster.add_api());
        cluster.wait_until_ready();
        cluster
    }

    /// A cluster without servers.
    #[must_use]
    pub fn empty(bus: &str) -> Self {
        let (claim, folder) = (Claim::new(), Scratch::new());
        Self { apis: Vec::new(), datas: Vec::new(), bus: bus.to_owned(), claim, access: Access::Open, folder }
    }

    /// A cluster without servers, which starts them with their default access control.
    #[must_use]
    pub fn with_defaults(bus: &str) -> Self {
        Self { access: Access::Default, ..Self::empty(bus) }
    }

    /// Starts another API server, without a catalog.
    pub fn add_api(&mut self) {
        self.add_api_with(&["--catalog".to_owned(), "none".to_owned()]);
    }

    /// Starts another API server with more arguments, which must include its catalog.
    pub fn add_api_with(&mut self, more: &[String]) {
        let address = self.claim.api_address(index(self.apis.len()));
        self.apis.push(Server::start("api", address, &self.bus, self.folder.path(), more, self.access));
    }

    /// The `--catalog` argument for an SQLite catalog in the cluster's folder.
    #[must_use]
    pub fn catalog(&self) -> String {
        format!("sqlite:{}", self.folder.join("catalog.db").display())
    }

    /// Starts another data server, with its data in a folder of the cluster.
    pub fn add_data(&mut self) {
        let root = self.root(self.datas.len());
        self.add_data_in(&root, &[]);
    }

    /// Starts another data server with its data in `root` and with more arguments.
    pub fn add_data_in(&mut self, root: &Path, more: &[String]) {
        let address = self.claim.data_address(index(self.datas.len()));
        let more = with_root(root, more);
        self.datas.push(Server::start("data", address, &self.bus, self.folder.path(), &more, self.access));
    }

    /// The folder in which data server `index` stores its objects by default.
    #[must_use]
    pub fn root(&self, index: usize) -> PathBuf {
        self.folder.join(&format!("root-{index}"))
    }

    /// Waits until every API server is ready and knows every running data server.
    ///
    /// # Panics
    /// If that takes longer than [`wait::LIMIT`].
    pub fn wait_until_ready(&self) {
        let running: Vec<&Server> = self.datas.iter().filter(|data| data.is_alive()).collect();
        for server in running.iter().copied().chain(&self.apis) {
            wait::until_true(wait::LIMIT, &format!("{} is ready", server.address), || {
                assert!(server.is_alive(), "{} ended while starting: {}", server.address, server.log());
                is_ready(server.address)
            });
        }
        let expected: Vec<SocketAddr> = running.iter().map(|data| data.address).collect();
        for api in &self.apis {
            wait_until_known(api.address, &expected);
        }
    }

    /// Waits until these data servers have expired at every API server.
    ///
    /// # Panics
    /// If that takes too long.
    pub fn wait_until_expired(&self, datas: &[usize]) {
        for api in &self.apis {
            wait::until_true(wait::LIMIT, "silent data servers expire", || {
                datas.iter().all(|index| expired(api.address, self.datas[*index].address).is_some())
            });
        }
    }

    /// Checks that every server is still running.
    ///
    /// # Panics
    /// If a server has ended.
    #[track_caller]
    pub fn assert_all_alive(&self) {
        for server in self.apis.iter().chain(&self.datas) {
            assert!(server.is_alive(), "{} has ended: {}", server.address, server.log());
        }
    }

    /// The index of the data server that holds `name` according to the first API server.
    ///
    /// # Panics
    /// If the API server names no data server of this cluster.
    #[track_caller]
    #[must_use]
    pub fn holder(&self, name: &str) -> usize {
        let api = self.apis.first().expect("there is an API server");
        let located = api.get(&format!("/locate/{name}")).expect(200).text();
        let position = self.datas.iter().position(|data| located == format!("\"{}\"", data.address));
        position.unwrap_or_else(|| panic!("{name} is said to be at {located}, which is none of ours"))
    }
}

/// Whether `GET /readyz` returns 200.
#[must_use]
pub fn is_ready(address: SocketAddr) -> bool {
    let reply = http::request(address, &Request { method: "GET", target: "/readyz", ..Request::default() });
    reply.is_ok_and(|reply| reply.status() == 200)
}

/// Waits until `GET /cluster` of the API server `api` lists exactly the data servers `expected`.
///
/// # Panics
/// If that takes longer than [`wait::LIMIT`].
pub fn wait_until_known(api: SocketAddr, expected: &[SocketAddr]) {
    let mut expected: Vec<String> = expected.iter().map(SocketAddr::to_string).collect();
    expected.sort();
    wait::until_true(wait::LIMIT, "an API server knows every data server, and no other", || {
        std::net::TcpStream::connect(api).is_ok() && known(api) == expected
    });
}

/// The data servers that `GET /cluster` of the API server `api` lists as live, sorted.
///
/// # Panics
/// If the response does not have the documented format.
#[must_use]
pub fn known(api: SocketAddr) -> Vec<String> {
    let cluster = http::get(api, "/cluster").expect(200).json();
    let servers = cluster["data_servers"].as_array().unwrap_or_else(|| panic!("/cluster names no servers: {cluster}"));
    let live = servers.iter().filter(|server| server["state"] == "live");
    let mut addresses: Vec<String> = live.filter_map(|server| server["address"].as_str().map(str::to_owned)).collect();
    addresses.sort();
    addresses
}

/// For how long the API server `api` has not heard the data server `data`, if that has expired.
///
/// # Panics
/// If the response does not have the documented format.
#[must_use]
pub fn expired(api: SocketAddr, data: SocketAddr) -> Option<Duration> {
    let cluster = http::get(api, "/cluster").expect(200).json();
    let gone = cluster["gone"].as_array()?.iter().find(|gone| gone["address"] == data.to_string())?;
    Some(Duration::from_millis(gone["last_heard_ms"].as_u64().expect("a number")))
}

fn index(count: usize) -> u8 {
    u8::try_from(count).expect("a cluster of a test is small")
}
