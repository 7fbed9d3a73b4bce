//! `GET /cluster`: the state of the cluster as this API server sees it, as JSON.

mod totals;
mod upkeep;

use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::verdict::Observed;
use lode_core::base::address::ServerAddress;
use lode_core::base::time::Instant;
use lode_core::catalog::mirror::CopyStatus;
use lode_core::cluster::health::Symptom;
use lode_core::cluster::membership::{BusState, Member, Trust, TurnedAway};
use lode_core::redundancy::copies::Copies as ConfiguredCopies;
use lode_core::s3_service::{DiskFacts, StoreFacts, windows_to_json};
use serde::Serialize;

pub(super) use self::totals::usage;
use self::totals::{Totals, Usage};
use self::upkeep::Upkeep;
use super::catalog_copies::CatalogCopies;
use super::node::CatalogView;
use super::redundancy::Redundancy;
use crate::base::clock::{millis, since_ms};

/// The cluster from the point of view of one API server.
#[derive(Debug, Serialize)]
pub(super) struct Cluster {
    /// What is wrong, the worst first.
    verdict: Vec<Finding>,
    bus: Bus,
    api: Api,
    space: Totals,
    /// The undo windows, and what they keep.
    undo: serde_json::Value,
    /// `None` without a catalog, and until that has answered.
    redundancy: Option<Redundancy>,
    /// How many copies the stored blobs have. `None` without a catalog.
    upkeep: Option<Upkeep>,
    /// `None` without a catalog. There are no versions or copies then.
    catalog: Option<Catalog>,
    data_servers: Vec<DataServer>,
    /// Data servers that went silent since this server started or are expected by it, and have neither come back nor been
    /// forgotten.
    gone: Vec<Missed>,
    /// Data servers on which the catalog lists copies, and that this server has never heard.
    absent: Vec<String>,
    /// `None` without a catalog, and until the copies are counted.
    survives: Option<Survival>,
    /// `None` unless new versions get fewer copies than usual.
    shortfall: Option<Shortfall>,
    /// Who was ignored because they do not know the cluster key. `None` if no key is required.
    strangers: Option<Strangers>,
    /// The background tasks of this API server.
    tasks: Vec<Task>,
    /// The targets of events.
    targets: Vec<serde_json::Value>,
    replicas: Vec<serde_json::Value>,
}

#[derive(Debug, Serialize)]
struct Task {
    name: &'static str,
    state: &'static str,
    due_in_ms: Option<u64>,
    progress: Option<String>,
    last_error: Option<String>,
    last_error_ms: Option<u64>,
}

#[derive(Debug, Serialize)]
struct Finding {
    cause: &'static str,
    severity: &'static str,
    server: Option<String>,
    summary: String,
    remedy: String,
}

/// How many disks, or machines, or zones may be lost without losing data.
#[derive(Debug, Serialize)]
struct Survival {
    disks: usize,
    machines: usize,
    zones: Option<usize>,
    servers_without_machine: usize,
}

#[derive(Debug, Serialize)]
struct Shortfall {
    copies: usize,
    usual: usize,
    /// How many versions this server has written with too few copies, since its start.
    versions_written: u64,
    warning: String,
}

#[derive(Debug, Serialize)]
struct Strangers {
    messages: u64,
    /// Heartbeats that were ignored because somebody has repeated them.
    repeated_heartbeats: u64,
    /// The addresses that strangers have announced in the last minute.
    servers: Vec<Gone>,
}

#[derive(Debug, Serialize)]
struct Gone {
    address: String,
    last_heard_ms: u64,
}

#[derive(Debug, Serialize)]
struct Missed {
    #[serde(flatten)]
    gone: Gone,
    #[serde(flatten)]
    whereabouts: Whereabouts,
    /// Whether it was expected at the start, and has not been heard since. `last_heard_ms` then counts from the start.
    never_heard: bool,
}

/// Where a disk that is known by its id is, or was last. Other data servers have neither.
#[derive(Debug, Serialize)]
struct Whereabouts {
    endpoint: Option<String>,
    folder: Option<String>,
}

impl Whereabouts {
    fn for_server(server: &ServerAddress, machine: &Machine) -> Self {
        Self {
            endpoint: machine.endpoint_of(server).map(ToString::to_string),
            folder: machine.folder_of(server).map(ToString::to_string),
        }
    }
}

#[derive(Debug, Serialize)]
struct Bus {
    state: &'static str,
    since_ms: u64,
    /// The host and port of the broker. `None` while there is no connection, and if the bus is in this process.
    broker: Option<String>,
}

#[derive(Debug, Serialize)]
struct Api {
    address: String,
    software: String,
    incarnation: String,
    uptime_ms: u64,
    /// How often data servers should be heard, and after how long a silent one is gone.
    heartbeat_period_ms: u64,
    expiry_ms: u64,
    requests: usize,
    queries: usize,
    /// Why a PUT cannot succeed, if the reason is a lack of data servers.
    obstacle: Option<String>,
    /// Whether imported versions keep their ids and times. Earlier releases would drop them silently.
    keeps_origins: bool,
    can_encrypt: bool,
}

#[derive(Debug, Serialize)]
struct Catalog {
    place: String,
    state: &'static str,
    /// Why the catalog does not answer.
    trouble: Option<String>,
    /// What the data servers hold that belongs to another catalog, and what to do if that one is lost. `None` if no
    /// such data was found.
    warning: Option<String>,
    /// What the operator should do, although the catalog works.
    notes: Vec<&'static str>,
    /// Whether it is empty although the data servers hold objects, or lacks commits that they know.
    is_lost: bool,
    is_stale: bool,
    copies: Copies,
    /// The copies of the catalog itself, whereas `copies` is about objects.
    #[serde(flatten)]
    own_copies: CatalogCopies,
}

#[derive(Debug, Serialize)]
struct Copies {
    number: usize,
    /// Whether fewer copies are enough when there are fewer data servers.
    fewer_with_fewer_servers: bool,
}

#[derive(Debug, Serialize)]
struct DataServer {
    address: String,
    #[serde(flatten)]
    whereabouts: Whereabouts,
    kind: &'static str,
    state: &'static str,
    /// How much this API server trusts it: `healthy`, `doubted` or `sick`.
    health: &'static str,
    /// Why it is not healthy, as part of a sentence, and for how long.
    trouble: Option<String>,
    trouble_ms: Option<u64>,
    last_heard_ms: u64,
    accepts_writes: bool,
    draining: bool,
    /// Whether its drain has finished, so that it no longer belongs to the cluster.
    drained: bool,
    /// Blobs that the data server has found damaged and that have not been replaced yet.
    damaged_blobs: u64,
    /// The space of deleted blobs that compaction has not given back yet.
    dead_bytes: u64,
    zone: Option<String>,
    machine: Option<String>,
    disk: Option<String>,
    free_bytes: Option<u64>,
    total_bytes: Option<u64>,
    software: Option<String>,
    incarnation: Option<String>,
}

impl Cluster {
    /// Takes a snapshot of the state machine.
    pub(super) fn snapshot(
        machine: &Machine,
        now: Instant,
        address: String,
        catalog: Option<CatalogView>,
        observed: &Observed,
        can_encrypt: bool,
    ) -> Self {
        let verdict = machine.verdict(now, observed).into_iter().map(|found| Finding {
            cause: found.cause.as_str(),
            severity: found.severity.as_str(),
            server: found.server.map(|server| server.to_string()),
            summary: found.summary,
            remedy: found.remedy,
        });
        let tasks = machine.tasks().into_iter().map(|task| Task {
            name: task.name,
            state: task.state.as_str(),
            due_in_ms: task.due.map(|due| since_ms(due.max(now), now)),
            progress: task.progress,
            last_error_ms: task.last_error.as_ref().map(|(at, _)| since_ms(now, *at)),
            last_error: task.last_error.map(|(_, error)| error),
        });
        let (state, since) = match machine.membership().bus() {
            BusState::Up { since } => ("up", since),
            BusState::Down { since } => ("down", since),
        };
        Self {
            verdict: verdict.collect(),
            targets: observed.targets.iter().map(|target| target.to_json()).collect(),
            replicas: observed.replicas.iter().map(|replica| replica.to_json()).collect(),
            tasks: tasks.collect(),
            bus: Bus { state, since_ms: since_ms(now, since), broker: None },
            api: Api {
                address,
                software: lode_core::cluster::wire::SoftwareVersion::of_this_crate().to_string(),
                incarnation: machine.incarnation().to_string(),
                uptime_ms: since_ms(now, Instant::START),
                heartbeat_period_ms: millis(machine.config().timing.heartbeat_period()),
                expiry_ms: millis(machine.config().timing.expiry()),
                requests: machine.requests_under_way(),
                queries: machine.queries_under_way(),
                obstacle: machine.unready_reason(now).map(|reason| reason.to_string()),
                keeps_origins: catalog.is_some(),
                can_encrypt,
            },
            space: machine.capacity(now).into(),
            undo: windows_to_json(&observed.histories),
            redundancy: Redundancy::snapshot(machine, now),
            upkeep: machine.upkeep().zip(machine.backlog()).map(|(report, backlog)| {
                Upkeep::from_report(&report, machine.protection(now), backlog, machine.rebalancing(), now)
            }),
            catalog: catalog.map(|view| Catalog {
                place: view.place,
                state: if view.trouble.is_none() { "up" } else { "down" },
                trouble: view.trouble,
                warning: machine.foreign_copies().map(|copies| copies.to_string()),
                notes: view.advice.into_iter().collect(),
                is_lost: machine.is_catalog_lost(),
                is_stale: machine.catalog_status().is_some_and(|status| status.is_stale),
                copies: copies(machine.copies()),
                own_copies: catalog_copies(machine, now, observed),
            }),
            data_servers: data_servers(machine, now),
            gone: missed(machine, now),
            absent: absent(machine, now),
            survives: machine.survival(now).map(|survival| Survival {
                disks: survival.disks,
                machines: survival.machines,
                zones: survival.zones,
                servers_without_machine: survival.servers_without_machine,
            }),
            shortfall: machine.shortfall(now).map(|shortfall| Shortfall {
                copies: shortfall.copies,
                usual: shortfall.usual,
                versions_written: machine.short_writes(),
                warning: shortfall.to_string(),
            }),
            strangers: machine.strangers().map(|strangers| Strangers {
                messages: strangers.messages(),
                repeated_heartbeats: strangers.repeated(),
                servers: strangers.servers(now).map(|(address, last_heard)| gone(address, last_heard, now)).collect(),
            }),
        }
    }

    pub(super) fn connected_to(mut self, broker: Option<String>) -> Self {
        self.bus.broker = broker;
        self
    }

    /// Adds how many objects and bytes there are.
    pub(super) fn using(mut self, usage: Option<Usage>) -> Self {
        if let Some(usage) = usage {
            self.space.add(usage);
        }
        self
    }
}

/// What `mc admin info` shows of the disks.
pub(super) fn store_facts(machine: &Machine, now: Instant) -> StoreFacts {
    let disk = |id: String, folder: Option<String>, space: Option<(u64, u64)>| {
        let (total_bytes, free_bytes) = space.unwrap_or_default();
        DiskFacts {
            path: folder.unwrap_or_else(|| id.clone()),
            id,
            is_online: space.is_some(),
            total_bytes,
            free_bytes,
        }
    };
    let heard = data_servers(machine, now).into_iter().map(|server| {
        let space = server.total_bytes.zip(server.free_bytes).filter(|_| server.health != "sick");
        disk(server.address, server.whereabouts.folder, space)
    });
    let gone =
        missed(machine, now).into_iter().map(|missed| disk(missed.gone.address, missed.whereabouts.folder, None));
    let absent = absent(machine, now).into_iter().map(|id| disk(id, None, None));
    StoreFacts {
        parity: machine.survival(now).map_or(0, |survival| survival.disks),
        disks: heard.chain(gone).chain(absent).collect(),
        copies: machine.config().copies,
    }
}

fn catalog_copies(machine: &Machine, now: Instant, observed: &Observed) -> CatalogCopies {
    if let Some(mirror) = &observed.mirror {
        return CatalogCopies::mirrored(mirror);
    }
    if let Some(replication) = &observed.replication {
        return CatalogCopies::in_postgres(replication);
    }
    let Some(disk) = machine.catalog_disk() else { return CatalogCopies::default() };
    let directory = machine.folder_of(disk).map_or_else(|| disk.to_string(), ToString::to_string);
    let spare_disks = machine.survival(now).map_or(0, |survival| survival.disks);
    CatalogCopies::single(&CopyStatus { directory, disk: disk.disk() }, spare_disks)
}

const fn copies(copies: ConfiguredCopies) -> Copies {
    match copies {
        ConfiguredCopies::UpTo(number) => Copies { number, fewer_with_fewer_servers: true },
        ConfiguredCopies::Exactly(number) => Copies { number, fewer_with_fewer_servers: false },
    }
}

/// The members, and the servers that could not join.
fn data_servers(machine: &Machine, now: Instant) -> Vec<DataServer> {
    let membership = machine.membership();
    let members = membership.members().map(|(address, member)| row(address, member, machine, now));
    members
        .chain(membership.turned_away(now).map(|(address, known)| row_without_details(address, known, machine, now)))
        .collect()
}

fn missed(machine: &Machine, now: Instant) -> Vec<Missed> {
    let membership = machine.membership();
    let is_heard = |server: &ServerAddress| membership.turned_away(now).any(|(known, _)| known == server);
    let missed = membership.missed().filter(|(server, _)| !is_heard(server));
    let row = |(address, last_heard)| Missed {
        gone: gone(address, last_heard, now),
        whereabouts: Whereabouts::for_server(address, machine),
        never_heard: last_heard == Instant::START,
    };
    missed.map(row).collect()
}

fn absent(machine: &Machine, now: Instant) -> Vec<String> {
    let (membership, mut absent) = (machine.membership(), machine.missing_servers());
    let listed = membership.missed().map(|(server, _)| server);
    for server in listed.chain(membership.turned_away(now).map(|(server, _)| server)) {
        absent.remove(server);
    }
    absent.into_iter().map(ToString::to_string).collect()
}

fn row_without_details(address: &ServerAddress, known: &TurnedAway, machine: &Machine, now: Instant) -> DataServer {
    DataServer {
        address: address.to_string(),
        whereabouts: Whereabouts::for_server(address, machine),
        kind: "lode",
        state: "suspected",
        health: "sick",
        trouble: Some(Symptom::Fails(known.failure.clone()).to_string()),
        trouble_ms: Some(since_ms(now, known.since)),
        last_heard_ms: since_ms(now, known.last_heard),
        accepts_writes: false,
        draining: false,
        drained: false,
        damaged_blobs: 0,
        dead_bytes: 0,
        zone: None,
        machine: None,
        disk: None,
        free_bytes: None,
        total_bytes: None,
        software: None,
        incarnation: None,
    }
}

fn row(address: &ServerAddress, member: &Member, machine: &Machine, now: Instant) -> DataServer {
    let (details, ailment) = (member.details(), member.health().ailment(now));
    let is_distrusted = member.health().distrust().is_some();
    let is_suspected = member.is_suspected(now) || machine.membership().is_silent(now, address);
    DataServer {
        address: address.to_string(),
        whereabouts: Whereabouts::for_server(address, machine),
        kind: if member.is_of_the_seed() { "seed" } else { "lode" },
        state: if is_suspected { "suspected" } else { "live" },
        health: match machine.membership().trust_in(now, member) {
            // Even if all are, and the cause is here.
            Trust::Healthy | Trust::Doubted if is_distrusted => "sick",
            Trust::Doubted if member.health().sick_by_own_word().is_some() => "sick",
            Trust::Healthy => "healthy",
            Trust::Doubted => "doubted",
            Trust::Sick => "sick",
        },
        trouble: ailment.map(|ailment| ailment.symptom.to_string()),
        trouble_ms: ailment.map(|ailment| since_ms(now, ailment.since)),
        last_heard_ms: since_ms(now, member.last_heard()),
        accepts_writes: member.accepts_writes() && !is_distrusted,
        draining: member.is_draining(),
        drained: machine.membership().is_forgotten(address),
        damaged_blobs: member.damaged_blobs(),
        dead_bytes: member.dead_bytes(),
        zone: member.zone().map(ToString::to_string),
        machine: member.hardware().map(|hardware| hardware.machine.to_string()),
        disk: member.hardware().and_then(|hardware| hardware.disk.as_ref()).map(ToString::to_string),
        free_bytes: details.map(|details| details.space.free_bytes),
        total_bytes: details.map(|details| details.space.total_bytes),
        software: details.map(|details| details.software.to_string()),
        incarnation: details.map(|details| details.incarnation.to_string()),
    }
}

fn gone(address: &ServerAddress, last_heard: Instant, now: Instant) -> Gone {
    Gone { address: address.to_string(), last_heard_ms: since_ms(now, last_heard) }
}
