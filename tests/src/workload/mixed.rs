//! A mixed load for the mode with versions. Clients send PUT, GET, HEAD, DELETE and listing requests for shared names
//! through all API servers, and check each response against the [`History`].

mod check;
mod client;
mod done;

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

pub use self::check::check_all;
pub use self::done::{Done, Failed, Why};

use self::client::Client;
use crate::base::extent::some_or_all;
use crate::base::stop::Stop;
use crate::cluster::Cluster;
use crate::http::DEFAULT_LIMIT;
use crate::workload::history::History;

/// One request of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Writes a new version of an object.
    Put,
    /// Reads an object.
    Get,
    /// Sends a HEAD request for an object.
    Head,
    /// Deletes an object.
    Delete,
    /// Lists all objects with the prefix.
    List,
}

/// The settings of a mixed load.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The API servers, used in turn.
    pub apis: Vec<SocketAddr>,
    /// The steps of each client, which it repeats in a loop. There is one client for each list.
    pub clients: Vec<Vec<Step>>,
    /// The common prefix of all names.
    pub prefix: String,
    /// The number of names.
    pub names: usize,
    /// Approximate sizes of the bodies, used in turn.
    pub sizes_bytes: Vec<usize>,
    /// How long a client waits between two requests.
    pub pause: Duration,
    /// The time limit of a request.
    pub limit: Duration,
}

/// A running mixed load.
#[derive(Debug)]
pub struct Mixed {
    stop: Arc<Stop>,
    started: Instant,
    clients: Vec<JoinHandle<Done>>,
}

impl Plan {
    /// Eight clients that send all kinds of requests for forty names, through all API servers of the cluster.
    #[must_use]
    pub fn everything(cluster: &Cluster, prefix: &str) -> Self {
        use Step::{Delete, Get, Head, List, Put};
        let one = vec![Put, Get, Get, Head, Put, Get, Delete, Get, Put, Put, Head, List];
        let clients = (0..8_usize).map(|number| {
            let mut steps = one.clone();
            steps.rotate_left(number * 5 % one.len());
            steps
        });
        Self {
            apis: cluster.apis.iter().map(|api| api.address).collect(),
            clients: clients.collect(),
            prefix: prefix.to_owned(),
            names: 40,
            sizes_bytes: vec![10, 4096, 100_000, 1_500_000],
            pause: some_or_all(Duration::from_millis(40), Duration::from_millis(10)),
            limit: DEFAULT_LIMIT,
        }
    }
}

impl Mixed {
    /// Starts the load.
    #[must_use]
    pub fn start(plan: &Plan, history: &Arc<History>) -> Self {
        let (stop, started) = (Arc::new(Stop::default()), Instant::now());
        let client = |number| {
            let (plan, stop, history) = (plan.clone(), Arc::clone(&stop), Arc::clone(history));
            let client = Client { number, plan, stop, history, started, turn: 0, done: Done::default() };
            std::thread::spawn(move || client.run())
        };
        let clients = (0..plan.clients.len()).map(client).collect();
        Self { stop, started, clients }
    }

    /// How long the load has been running.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Stops the load after the current requests have finished.
    ///
    /// # Panics
    /// As [`Self::stop_after`].
    #[must_use]
    pub fn stop(self) -> Done {
        self.stop_after(0)
    }

    /// Stops the load after the current requests have finished, but not before `good` requests have succeeded.
    ///
    /// # Panics
    /// If a client got a response that contradicts the history.
    #[must_use]
    pub fn stop_after(self, good: usize) -> Done {
        self.stop.request_after(good);
        let mut all = Done::default();
        for client in self.clients {
            all.add(client.join().expect("a client was told a lie, see above"));
        }
        all.failed.sort_by_key(|failed| failed.began);
        all
    }
}
