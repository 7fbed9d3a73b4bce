//! Keeps all servers informed of data servers that no longer belong to the cluster.
//!
//! An API server forgets a data server when an operator says so, when its drain has finished, or when it misses the
//! server and all others remember it as a former one. It passes on what it has forgotten to every data server, also to
//! those that come later. So the knowledge lasts without the catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_io::Timer;
use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::messages::ApiInput;
use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::base::time::Instant;
use lode_core::catalog::query;
use lode_core::cluster::membership::Trust;

use super::maintenance::is_drained;
use super::node::Node;
use crate::node::engine::Engine;
use crate::node::questions::exchange_former;
use crate::recovery::{known_peers, tell_current, tell_former};

/// The pause between two rounds. In a cluster where no server is missing, drained or forgotten, a round sends nothing.
const PERIOD: Duration = Duration::from_secs(3);

/// Time limit for the first question about missing servers.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What the state machine knows at the start of a round.
struct View {
    /// The members that can be asked, with the runs of their processes.
    working: BTreeMap<ServerAddress, Incarnation>,
    /// Those of them that are being drained and are not forgotten yet.
    draining: Vec<ServerAddress>,
    /// With the members whose disks fail, and those that are silent while the bus is down.
    missing: BTreeSet<ServerAddress>,
    forgotten: BTreeSet<ServerAddress>,
}

/// Which data servers know what this server has forgotten.
#[derive(Default)]
struct Told {
    forgotten: BTreeSet<ServerAddress>,
    servers: BTreeMap<ServerAddress, Incarnation>,
}

/// Runs the rounds. Never returns.
pub(super) async fn watch(engine: &Engine<Node>) {
    let mut told = Told::default();
    loop {
        Timer::after(PERIOD).await;
        let view = engine.driver.look(View::snapshot);
        told.pass_on(engine, &view).await;
        for server in &view.draining {
            // The catalog comes first, because a data server counts all of its files to answer.
            if has_no_copies(engine, server).await && is_drained(&engine.own.client, server).await {
                tracing::info!(%server, "a data server is drained, and no longer belongs to the cluster");
                engine.feed(ApiInput::Forget { server: server.clone() });
            }
        }
        for server in missing_but_former(engine, &view).await {
            tracing::info!(%server, "a data server that is gone no longer belongs to the cluster");
            engine.feed(ApiInput::Forget { server });
        }
    }
}

/// The members that can be asked.
pub(super) fn working(machine: &Machine, now: Instant) -> Vec<ServerAddress> {
    View::snapshot(machine, now).working.into_keys().collect()
}

impl View {
    fn snapshot(machine: &Machine, now: Instant) -> Self {
        let membership = machine.membership();
        let has_failed =
            |server| membership.confirmed_sick_since(server).is_some() || membership.is_silent(now, server);
        let failed = membership.members().filter(|(server, _)| has_failed(server));
        let working = || {
            membership
                .members()
                .filter(|(server, member)| membership.trust_in(now, member) != Trust::Sick && !has_failed(server))
        };
        let runs = working().filter_map(|(server, member)| Some((server.clone(), member.details()?.incarnation)));
        let draining = working().filter(|(server, member)| member.is_draining() && !membership.is_forgotten(server));
        Self {
            working: runs.collect(),
            draining: draining.map(|(server, _)| server.clone()).collect(),
            missing: machine.missing_servers().into_iter().chain(failed.map(|(server, _)| server)).cloned().collect(),
            forgotten: membership.forgotten().cloned().collect(),
        }
    }
}

impl Told {
    async fn pass_on(&mut self, engine: &Engine<Node>, view: &View) {
        let client = &engine.own.client;
        let is_back = |server: &&ServerAddress| view.working.contains_key(*server);
        let back: BTreeSet<_> = self.forgotten.difference(&view.forgotten).filter(is_back).cloned().collect();
        if !back.is_empty() {
            // The upkeep repeats this, but slowly: one of them may already hold new copies.
            for server in view.working.keys() {
                let _repeated_anyway = tell_current(client, server, back.clone()).await;
            }
        }
        if self.forgotten != view.forgotten {
            *self = Self { forgotten: view.forgotten.clone(), servers: BTreeMap::new() };
        }
        if self.forgotten.is_empty() {
            return;
        }
        let untold = view.working.iter().filter(|(server, run)| self.servers.get(*server) != Some(*run));
        let untold: Vec<_> = untold.map(|(server, _)| server.clone()).collect();
        let failed = tell_former(client, &untold, &self.forgotten).await;
        self.servers.clone_from(&view.working);
        // An earlier release is told when it restarts, which an upgrade includes.
        for (server, _) in failed.iter().filter(|(_, failure)| !super::forget::is_of_earlier_release(failure)) {
            self.servers.remove(server);
        }
    }
}

/// Whether the catalog answers, and lists no copy on this server.
pub(super) async fn has_no_copies(engine: &Engine<Node>, server: &ServerAddress) -> bool {
    engine.own.query(query::blobs(Some(server.clone()), None, 1)).await.is_ok_and(|blobs| blobs.is_empty())
}

/// The missing servers that were forgotten through another API server, or before this one started.
async fn missing_but_former(engine: &Engine<Node>, view: &View) -> BTreeSet<ServerAddress> {
    let client = &engine.own.client;
    let servers: Vec<_> = view.working.keys().cloned().collect();
    // A server may be missing for weeks. So one data server is asked, and all only if there is a reason.
    let Some(any) = fastrand::choice(&servers).filter(|_| !view.missing.is_empty()) else { return BTreeSet::new() };
    let former = exchange_former(client, any, &BTreeSet::new(), TIMEOUT).await.unwrap_or_default();
    if former.is_disjoint(&view.missing) {
        return BTreeSet::new();
    }
    known_peers(client, &servers).await.0.former().intersection(&view.missing).cloned().collect()
}
