//! Finds the data servers that a recovery must read.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_io::Timer;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::stale::CatalogId;
use lode_core::cluster::bus::BusEvent;
use lode_core::cluster::wire::{DiskOwner, Heartbeat, Whereabouts};
use lode_smol::bus::{EventSink, Role};
use lode_smol::http::client::HttpClient;
use lode_smol::recovery;

use crate::cli::data_server::{assert_admitted, with_disks};
use crate::startup::failure::Failure;
use crate::startup::output::remark;
use crate::startup::serve::rabbit;

/// How long to listen on the bus. Data servers send a heartbeat every 5 seconds.
const LISTENING: Duration = Duration::from_secs(7);

/// How long to wait for the connection to the bus.
const CONNECTING: Duration = Duration::from_secs(15);

/// The data servers to read, and those to leave out.
pub(in crate::cli) struct Servers {
    pub(in crate::cli) asked: Vec<ServerAddress>,
    pub(in crate::cli) without: Vec<ServerAddress>,
    /// Servers that were drained or declared lost. A backup of the catalog may still list copies on them.
    pub(in crate::cli) former: BTreeSet<ServerAddress>,
}

impl Servers {
    /// The servers at these addresses, without those to leave out.
    ///
    /// # Errors
    /// If none is left to read, or if one refuses this client.
    pub(in crate::cli) async fn named(
        client: &HttpClient,
        named: &[ServerAddress],
        without: &[ServerAddress],
    ) -> Result<Self, Failure> {
        let servers = Self::of(named, without)?.with_disks(client).await?;
        assert_admitted(client, &servers.asked).await?;
        Ok(servers.without_former(client).await)
    }

    /// These servers, and all others that any of them remembers.
    ///
    /// # Errors
    /// The same as for [`named`](Self::named).
    pub(in crate::cli) async fn around(
        client: &HttpClient,
        mut known: BTreeSet<ServerAddress>,
        without: &[ServerAddress],
    ) -> Result<Self, Failure> {
        let mut asked: BTreeSet<_> = without.iter().cloned().collect();
        while let next @ [_, ..] = &*known.difference(&asked).cloned().collect::<Vec<_>>() {
            // Data servers keep one list for all catalogs. Those that do not answer are reported when they are read.
            let disks = with_disks(client, next).await;
            known.extend(recovery::memory_of_some(client, &disks, CatalogId::new(0)).await.0.servers);
            asked.extend(next.iter().cloned());
        }
        Self::named(client, &known.into_iter().collect::<Vec<_>>(), without).await
    }

    pub(in crate::cli) fn warn_of_left_out(&self) {
        if !self.without.is_empty() {
            let without: Vec<&str> = self.without.iter().map(ServerAddress::as_str).collect();
            remark(&format!(
                "warning: {} left out: the catalog lacks objects that are stored only there, and changes to tags, \
                 ACLs, access keys and settings that are recorded only there. Their data is kept: run `lode catalog \
                 recover` with all data servers once they answer. If one never returns, run `lode forget --force` \
                 for it, and then recover again",
                without.join(", ")
            ));
        }
    }

    /// # Errors
    /// If none is left to read.
    fn of(named: &[ServerAddress], without: &[ServerAddress]) -> Result<Self, Failure> {
        let without: BTreeSet<ServerAddress> = without.iter().cloned().collect();
        let all: BTreeSet<ServerAddress> = named.iter().cloned().collect();
        let asked: Vec<ServerAddress> = all.difference(&without).cloned().collect();
        if asked.is_empty() {
            return Err(Failure::Usage(
                "no data server is left to read: give at least one that is not in --without".to_owned(),
            ));
        }
        Ok(Self { asked, without: without.into_iter().collect(), former: BTreeSet::new() })
    }

    /// Reads the disks of each machine in place of its address.
    ///
    /// # Errors
    /// If none is left to read.
    async fn with_disks(self, client: &HttpClient) -> Result<Self, Failure> {
        Self::of(&with_disks(client, &self.asked).await, &self.without)
    }

    /// Leaves out the servers that no longer belong to the cluster, because nothing is missing without them. One that is
    /// named and answers is read all the same.
    async fn without_former(mut self, client: &HttpClient) -> Self {
        let (known, silent) = recovery::known_peers(client, &self.asked).await;
        self.former = known.former();
        self.asked.retain(|server| !(silent.contains(server) && self.former.contains(server)));
        self.without.retain(|server| !self.former.contains(server));
        self
    }

    /// # Errors
    /// If the cluster has a data server that is neither read nor explicitly left out. Objects that only this server
    /// holds would be missing.
    pub(in crate::cli) fn assert_named(&self, known: &BTreeSet<ServerAddress>) -> Result<(), Failure> {
        let known = known.difference(&self.former);
        let forgotten = known.filter(|server| !self.asked.contains(server) && !self.without.contains(server));
        let forgotten: Vec<String> = forgotten
            .map(|server| {
                format!("{server} is a data server of this cluster, but is neither in --data nor in --without")
            })
            .collect();
        if forgotten.is_empty() { Ok(()) } else { Err(Failure::ServersMissed(forgotten)) }
    }
}

/// The addresses of the data servers and machines that send heartbeats on the bus at this URL.
///
/// # Errors
/// If the URL is invalid, or if the broker does not answer.
pub(in crate::cli) async fn on_bus(url: &str) -> Result<BTreeSet<ServerAddress>, Failure> {
    let ((bus, url), (sender, events)) = (rabbit(Some(url))?, smol::channel::unbounded());
    let (_link, work) = bus.connect(Role::Api, EventSink::new(move |event| _ = sender.try_send(event)));
    let listen = async {
        let is_up = async {
            while events.recv().await.is_ok_and(|event| event != BusEvent::Up) {}
            true
        };
        let too_late = async {
            Timer::after(CONNECTING).await;
            false
        };
        if !smol::future::or(is_up, too_late).await {
            return Err(Failure::Start(format!(
                "the broker {url} does not answer: name a data server with --data instead"
            )));
        }
        Timer::after(LISTENING).await;
        let mut owners = BTreeMap::new();
        let heard = std::iter::from_fn(|| events.try_recv().ok()).filter_map(|event| {
            let BusEvent::Heartbeat(message) = event else { return None };
            // Nodes of the seed send no details, and hold no blobs.
            let heartbeat = Heartbeat::parse(&message).ok().filter(|heartbeat| heartbeat.details.is_some())?;
            let address = Whereabouts::told_by(&message).map_or(heartbeat.address, |disk| disk.endpoint);
            owners.extend(DiskOwner::told_by(&message).store().map(|owner| (owner, address.to_string())));
            Some(address)
        });
        let heard = heard.collect();
        if owners.len() > 1 {
            let servers = owners.into_values().collect::<Vec<_>>().join(" and ");
            return Err(Failure::Usage(format!(
                "{servers} may belong to different stores: name a data server of this one with --data"
            )));
        }
        Ok(heard)
    };
    let connected = async {
        work.await;
        std::future::pending().await
    };
    smol::future::or(listen, connected).await
}
