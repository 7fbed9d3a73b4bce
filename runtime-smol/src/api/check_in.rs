//! Keeps a server that shares its catalog in the [roster](lode_core::catalog::roster), and follows what that says about the others.

mod peers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_io::Timer;
use futures::future::join3;
use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::joining::Joining;
use lode_core::api_server::polling::Polling;
use lode_core::api_server::shared_settings::{Disagreements, clock_ahead_seconds};
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::catalog::postgres::standbys::Replication;
use lode_core::catalog::roster::{self, CheckIn, Roster, RosterEntry, SharedSettings};
use lode_core::catalog::{CatalogFailure, query};

use super::node::Node;
use super::{activity, heartbeats};
use crate::base::clock::time_of_day;
use crate::http::client::Directory;
use crate::node::engine::Engine;

/// The pause between two check-ins, and between two looks at the database.
const PERIOD: Duration = Duration::from_secs(5);

/// The pause while a new machine seeks the store's disks.
const SEEKING_PERIOD: Duration = Duration::from_secs(1);

/// The pause until the first check-in has succeeded. A machine may take no writes before that.
const STARTING_PERIOD: Duration = Duration::from_millis(100);

/// How many check-ins a count of the running servers is remembered for.
const RECENT_COUNTS: usize = 6;

/// What a server tells the others, and what it has last found out.
pub(super) struct Sharing {
    /// The name of a server without disks. A machine is known by the address of its disks.
    pub(super) name: String,
    pub(super) settings: SharedSettings,
    pub(super) found: Mutex<Found>,
}

/// What the latest rounds have found. It is at most a few seconds old, unless the catalog has not answered since.
#[derive(Debug, Clone, Default)]
pub(super) struct Found {
    pub(super) disagreements: Disagreements,
    pub(super) replication: Option<Replication>,
    pub(super) is_outdated: bool,
    /// How many other servers are running.
    pub(super) other_servers: usize,
    /// How many machines with disks have stopped checking in.
    pub(super) stopped_machines: usize,
}

impl Sharing {
    pub(super) fn found(&self) -> MutexGuard<'_, Found> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs the rounds. Never returns.
pub(super) async fn keep_up(engine: &Engine<Node>) {
    if let Some(sharing) = &engine.own.sharing {
        // Check-ins wait while the database takes no writes, and its state matters most then.
        join3(keep_checking_in(engine, sharing), watch_database(engine, sharing), peers::learn(engine)).await;
    }
    std::future::pending().await
}

async fn watch_database(engine: &Engine<Node>, sharing: &Sharing) {
    let Some(catalog) = &engine.own.catalog else { return };
    let mut pause = STARTING_PERIOD;
    loop {
        if let Some(is_outdated) = catalog.has_newer_schema().await {
            sharing.found().is_outdated = is_outdated;
            pause = PERIOD;
        }
        let replication = catalog.replication().await;
        sharing.found().replication = replication;
        Timer::after(pause).await;
        pause = PERIOD.min(pause * 2);
    }
}

async fn keep_checking_in(engine: &Engine<Node>, sharing: &Sharing) {
    let mut clock_ahead = 0;
    let mut server_counts = VecDeque::new();
    loop {
        let had_joined = note_if_joined(engine);
        let roster = check_in(engine, sharing, &mut clock_ahead).await;
        let roster = roster.inspect_err(|failure| tracing::debug!(%failure, "this server could not check in")).ok();
        if !had_joined {
            judge_joining(engine, roster.as_ref()).await;
        }
        if let Some(roster) = &roster {
            sharing.found().disagreements = Disagreements::among(roster);
            note_servers(engine, sharing, roster);
            share_connections(engine, roster, &mut server_counts).await;
            ask_unheard_machines(engine, roster).await;
        }
        let pause = if had_joined {
            PERIOD
        } else if note_if_joined(engine) {
            // The others must learn at once that there is a member.
            Duration::ZERO
        } else if roster.is_some() {
            SEEKING_PERIOD
        } else {
            STARTING_PERIOD
        };
        Timer::after(pause).await;
    }
}

fn note_servers(engine: &Engine<Node>, sharing: &Sharing, roster: &Roster) {
    // A server that was restarted may be listed twice for a while.
    let mut running: BTreeSet<_> = roster.running().map(|entry| &entry.name).collect();
    let machines = roster.others.iter().filter(|other| other.entry.machine.is_some()).map(|other| &other.entry.name);
    let stopped: BTreeSet<_> = machines.filter(|name| !running.contains(name)).collect();
    running.remove(&roster.own.name);
    let mut found = sharing.found();
    found.other_servers = running.len();
    found.stopped_machines = stopped.len();
    drop(found);
    let others = running.into_iter().cloned().collect();
    activity::state(engine).activity().name_servers(roster.own.name.clone(), Some(others));
}

/// Makes a machine that has joined a member for good. Returns whether it is one.
fn note_if_joined(engine: &Engine<Node>) -> bool {
    let has_joined = engine.driver.look(|machine, _| machine.has_joined());
    if has_joined {
        engine.driver.note(|machine| machine.note_joining(Joining::Member));
    }
    has_joined
}

async fn check_in(engine: &Engine<Node>, sharing: &Sharing, clock_ahead: &mut i64) -> Result<Roster, CatalogFailure> {
    let own_disks = engine.own.local.endpoints();
    let request = engine.driver.look(|machine, _| request_of(machine, sharing, &own_disks, *clock_ahead));
    let sent = time_of_day();
    let mut roster = engine.own.query(query::check_in(request)).await?;
    *clock_ahead = clock_ahead_seconds(sent, roster.now, time_of_day());
    roster.own.clock_ahead_seconds = *clock_ahead;
    Ok(roster)
}

/// Tells the state machine which disks it must reach. There is no roster while the catalog takes no writes, but a member must
/// still be able to delete objects from a catalog that is full.
async fn judge_joining(engine: &Engine<Node>, roster: Option<&Roster>) {
    let mut polling = Polling::default();
    let Ok(page) = engine.own.ask_catalog(polling.next_page_request()).await else { return };
    let holders = polling.servers_in_page(page);
    let joining = match roster {
        Some(roster) => Joining::judge(roster, holders),
        None if holders.is_empty() => return,
        None => Joining::Seeking(holders),
    };
    if !note_if_joined(engine) {
        engine.driver.note(|machine| machine.note_joining(joining));
    }
}

/// After an outage of the catalog, the first servers to check in find few others running. So the highest recent count decides.
async fn share_connections(engine: &Engine<Node>, roster: &Roster, counts: &mut VecDeque<usize>) {
    counts.push_front(roster.running().count());
    counts.truncate(RECENT_COUNTS);
    if let Some((catalog, servers)) = engine.own.catalog.as_ref().zip(counts.iter().max()) {
        catalog.share_connections(*servers).await;
    }
}

fn request_of(
    machine: &Machine,
    sharing: &Sharing,
    own_disks: &BTreeMap<DiskId, ServerAddress>,
    clock_ahead_seconds: i64,
) -> CheckIn {
    let own_machine = own_disks.values().next().map(|endpoint| roster::Machine {
        endpoint: endpoint.clone(),
        disks: own_disks.keys().copied().collect(),
        has_joined: machine.has_joined(),
    });
    let entry = RosterEntry {
        run: machine.incarnation(),
        name: own_machine.as_ref().map_or_else(|| sharing.name.clone(), |own| own.endpoint.to_string()),
        machine: own_machine,
        settings: sharing.settings.clone(),
        clock_ahead_seconds,
    };
    CheckIn { entry, forgotten: machine.membership().forgotten().filter_map(ServerAddress::disk).collect() }
}

/// Asks for the heartbeats of the disks that other machines have, and that are no members. The bus may be down or split.
async fn ask_unheard_machines(engine: &Engine<Node>, roster: &Roster) {
    // The roster may be behind the heartbeats, so its addresses must not replace those in the server's own directory.
    let directory = Directory::default();
    let mut unheard = BTreeSet::new();
    engine.driver.look(|machine, _| {
        for listed in roster.other_machines() {
            for disk in &listed.disks {
                let server = ServerAddress::from(*disk);
                if machine.membership().member(&server).is_none() && !machine.membership().is_forgotten(&server) {
                    directory.insert(*disk, listed.endpoint.clone());
                    unheard.insert(server);
                }
            }
        }
    });
    heartbeats::ask_through(&engine.own.client.clone().directory(directory), engine, unheard.iter()).await;
}
