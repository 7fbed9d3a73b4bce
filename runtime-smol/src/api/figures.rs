//! The figures of an API server for `GET /metrics`.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use lode_core::api_server::upkeep::report::{Protection, Rebalancing, RebalancingState, UpkeepReport};
use lode_core::api_server::{ApiServer as Machine, Strangers};
use lode_core::base::address::ServerAddress;
use lode_core::base::time::Instant;
use lode_core::catalog::history::History;
use lode_core::catalog::mirror::MirrorStatus;
use lode_core::cluster::health::Symptom;
use lode_core::cluster::membership::{Membership, Trust};
use lode_core::cluster::wire::DiskFault;
use lode_core::http::refusal::Refusal;
use lode_core::object::Bucket;

use super::health::{WRITES, observe};
use super::node::{CatalogView, Node};
use super::redundancy::Redundancy;
use crate::node::engine::Engine;
use crate::node::metrics::{DiskState, Figures, Trouble};

const DOUBTED: &str = "doubted";
const SICK: &str = "sick";

/// Collects the metrics of this API server. `catalog` is `None` if it has none. With `visible`, they tell nothing about
/// other buckets.
pub(super) fn collect(
    engine: &Engine<Node>,
    catalog: Option<&CatalogView>,
    visible: Option<&BTreeSet<Bucket>>,
) -> Figures {
    let mut observed = observe(engine, catalog);
    let is_ready =
        !engine.driver.has_failed() && engine.driver.look(|machine, now| machine.check(now, WRITES, &observed)).is_ok();
    if let Some(visible) = visible {
        observed.replicas.retain(|replica| visible.contains(replica.bucket()));
        observed.histories.retain(|history| visible.contains(&history.id.bucket));
        // An event target serves any number of buckets, and may be named after one.
        observed.targets.clear();
    }
    let dropped = engine.link().dropped();
    let (counters, members, requests, queries, bus_up) = engine.driver.look(|machine, _| {
        let membership = machine.membership();
        let under_way = (machine.requests_under_way(), machine.queries_under_way());
        (machine.counters(), membership.len(), under_way.0, under_way.1, membership.is_bus_up())
    });
    let errors = engine.driver.look(|machine, now| troubles(machine.membership(), now));
    let count = |health| errors.iter().filter(|error| error.health == health).count();
    let (doubted, sick) = (count(DOUBTED), count(SICK));
    let figures = Figures::default()
        .of_verdict(&engine.driver.look(|machine, now| machine.verdict(now, &observed)))
        .of_troubles(errors)
        .of_targets(observed.targets)
        .of_replicas(observed.replicas)
        .of_disks(engine.driver.look(disks))
        .of_requests(engine.served.requests())
        .of_certificates(&observed.certificates)
        .of_readiness(is_ready)
        .of_lock(engine.driver.busy())
        .gauge("lode_bus_up", "Whether the message bus is connected.", u64::from(bus_up))
        .gauge("lode_data_servers", "Number of known data servers.", members as u64)
        .gauge("lode_data_servers_doubted", "Data servers that failed recently and are used last.", doubted as u64)
        .gauge("lode_data_servers_sick", "Data servers that are used only for probes, because they fail.", sick as u64)
        .gauge("lode_requests_under_way", "Requests in progress.", requests as u64)
        .gauge("lode_queries_under_way", "Locate queries waiting for answers.", queries as u64)
        .gauge(
            "lode_connections_to_data_servers",
            "Connections to data servers.",
            engine.own.client.open_connections() as u64,
        )
        .gauge(
            "lode_held_bytes",
            "Memory in use for uploads that are buffered until they are stored.",
            engine.own.held.taken_bytes() as u64,
        )
        .gauge(
            "lode_document_bytes",
            "Memory in use for the XML, JSON and forms of requests.",
            engine.own.documents.taken_bytes() as u64,
        )
        .counter("lode_heartbeats", "Heartbeats received.", counters.heartbeats)
        .counter(
            "lode_heartbeats_dropped",
            "Heartbeats ignored because too many data servers are known.",
            counters.heartbeats_dropped,
        )
        .counter("lode_joined", "Data servers that joined.", counters.joined)
        .counter("lode_expired", "Data servers removed because their heartbeats stopped.", counters.expired)
        .counter("lode_queries", "Locate queries started.", counters.queries)
        .counter("lode_answers", "Answers to locate queries that were used.", counters.answers)
        .counter(
            "lode_stray_answers",
            "Answers to locate queries that came too late or belong to no query.",
            counters.stray_answers,
        )
        .counter(
            "lode_direct_asks",
            "HTTP queries sent to data servers that did not answer on the message bus.",
            counters.direct_asks,
        )
        .counter("lode_malformed_messages", "Invalid messages that were dropped.", counters.malformed_messages)
        .counter(
            "lode_stranger_messages",
            "Messages ignored because their senders do not know the cluster key.",
            engine.driver.look(|machine, _| machine.strangers().map_or(0, Strangers::messages)),
        )
        .counter(
            "lode_requests_busy",
            "Requests refused because the limit of requests was reached.",
            counters.requests_busy + engine.own.slots.refused(),
        )
        .counter(
            "lode_failed_logins",
            "Requests with an unknown access key or a wrong secret.",
            engine.served.failed_logins(),
        )
        .counter("lode_bus_dropped_out", "Messages to the bus that were dropped.", dropped.outgoing)
        .counter("lode_bus_dropped_in", "Messages from the bus that were dropped.", dropped.incoming);
    let mut figures = engine.own.slots.add_to(figures);
    if let Some(catalog) = catalog {
        let is_stale = engine.driver.look(|machine, now| machine.unready_reason(now) == Some(Refusal::StaleCatalog));
        let reads = engine.own.catalog_reads.load(Ordering::Relaxed);
        figures = figures
            .counter("lode_catalog_reads", "Requests to the catalog that look up versions.", reads)
            .gauge("lode_catalog_up", "Whether the catalog answers.", catalog.trouble.is_none().into())
            .gauge("lode_catalog_stale", "Whether the catalog is older than the data.", is_stale.into());
    }
    if let Some(mirror) = &observed.mirror {
        figures = with_mirror(figures, mirror);
    }
    if let Some(replication) = &observed.replication {
        let standbys = replication.standbys.len() as u64;
        figures = figures
            .gauge("lode_catalog_standbys", "Standbys that are connected to PostgreSQL's primary.", standbys)
            .gauge(
                "lode_catalog_synchronous",
                "Whether each commit waits for a standby.",
                replication.is_synchronous.into(),
            );
    }
    if catalog.is_some_and(|catalog| catalog.histories.is_some()) {
        figures = with_kept(figures, &observed.histories);
    }
    if let Some(redundancy) = engine.driver.look(Redundancy::snapshot) {
        figures = redundancy.add_to(figures);
    }
    let figures = match &engine.own.audit {
        Some(audit) => {
            figures.counter("lode_audit_lines_lost", "Requests missing from the audit log.", audit.lost_lines())
        }
        None => figures,
    };
    let figures = match engine.driver.look(|machine, _| machine.rebalancing()) {
        Some(Rebalancing { state, progress, own_moved_bytes, .. }) => figures
            .gauge(
                "lode_rebalance_paused",
                "Whether rebalancing is paused.",
                (state == RebalancingState::Paused).into(),
            )
            .gauge("lode_rebalance_left_bytes", "Bytes to move until all disks are equally full.", progress.left_bytes)
            .counter("lode_rebalance_moved_bytes", "Bytes moved to emptier disks by this server.", own_moved_bytes),
        None => figures,
    };
    let figures = match engine.driver.look(|machine, _| machine.upkeep()) {
        Some(report) => with_upkeep(figures, &report),
        None => figures,
    };
    match engine.driver.look(Machine::protection) {
        Some(protection) => with_protection(figures, &protection),
        None => figures,
    }
}

fn with_mirror(figures: Figures, mirror: &MirrorStatus) -> Figures {
    figures
        .gauge("lode_catalog_copies", "Complete and current copies of the catalog.", mirror.copies.len() as u64)
        .gauge("lode_catalog_copies_wanted", "Copies that the catalog should have.", mirror.wanted_copies as u64)
        .gauge(
            "lode_catalog_survives_devices",
            "Devices that may fail without the loss of the catalog.",
            mirror.survives as u64,
        )
        .counter(
            "lode_catalog_copies_dropped",
            "Copies of the catalog that were dropped because they failed or were too slow.",
            mirror.dropped_copies,
        )
        .counter(
            "lode_catalog_pages_repaired",
            "Damaged pages of the catalog that were repaired from another copy.",
            mirror.repaired_pages,
        )
}

fn with_kept(figures: Figures, all: &[History]) -> Figures {
    let deleted = all.iter().filter_map(|one| one.window.as_ref()?.deleted).count() as u64;
    figures
        .gauge("lode_kept_versions", "Versions that are kept for undo.", all.iter().map(|one| one.kept.versions).sum())
        .gauge(
            "lode_kept_bytes",
            "Bytes of the versions that are kept for undo.",
            all.iter().map(|one| one.kept.bytes).sum(),
        )
        .gauge("lode_kept_buckets", "Deleted buckets that an undo can restore.", deleted)
}

/// The disks of all members, and of the data servers that should be members.
fn disks(machine: &Machine, now: Instant) -> Vec<DiskState> {
    let membership = machine.membership();
    let mut servers = machine.missing_servers();
    servers.extend(membership.members().map(|(server, _)| server));
    servers.extend(membership.turned_away(now).map(|(server, _)| server));
    let state = |server: &ServerAddress| {
        let member = membership.member(server);
        let has_failed = member.is_none_or(|member| member.health().sick_by_own_word().is_some());
        let is_distrusted = member.is_some_and(|member| member.health().distrust().is_some());
        let details = member.and_then(|member| member.details());
        DiskState {
            server: server.clone(),
            folder: machine.folder_of(server).cloned().unwrap_or_default(),
            is_up: !has_failed && !is_distrusted && membership.trust(now, server) != Trust::Sick,
            is_full: details.and(member).map(|member| member.is_full()),
            space: details.map(|details| details.space),
            dead_bytes: member.map(|member| member.dead_bytes()),
        }
    };
    servers.into_iter().map(state).collect()
}

fn troubles(membership: &Membership, now: Instant) -> Vec<Trouble> {
    let errors = membership.members().filter_map(|(server, member)| {
        let health = match membership.trust_in(now, member) {
            Trust::Healthy => return None,
            Trust::Doubted => DOUBTED,
            Trust::Sick => SICK,
        };
        let cause = match member.health().ailment(now).map(|ailment| &ailment.symptom) {
            Some(Symptom::Fails(_)) | None => "fails",
            Some(Symptom::StandsStill) => "no_progress",
            Some(Symptom::Slow) => "slow",
            Some(Symptom::Says(DiskFault::Stuck)) => "disk_hangs",
            Some(Symptom::Says(DiskFault::Broken)) => "disk_broken",
        };
        Some(Trouble { server: server.clone(), health, cause })
    });
    errors.collect()
}

fn with_upkeep(figures: Figures, report: &UpkeepReport) -> Figures {
    let counters = report.counters;
    figures
        .gauge("lode_repairs_under_way", "Blobs being repaired.", report.under_repair as u64)
        .gauge("lode_repairs_waiting", "Blobs waiting for repair.", report.waiting as u64)
        .gauge("lode_repair_bytes", "Bytes that repairs still have to copy.", report.bytes_to_copy)
        .counter("lode_copies_made", "Copies and shards created by repairs.", counters.copies_made)
        .counter("lode_copy_bytes", "Bytes copied by repairs.", counters.bytes_copied)
        .counter("lode_copies_failed", "Copies that repairs could not create.", counters.copies_failed)
        .counter("lode_surplus_copies_removed", "Surplus copies removed.", counters.copies_retired)
        .counter("lode_garbage_removed", "Copies removed that belong to no version.", counters.garbage_removed)
        .counter("lode_lifecycle_objects", "Objects deleted by lifecycle rules.", counters.objects_expired)
        .counter(
            "lode_lifecycle_versions",
            "Old versions and delete markers removed by lifecycle rules.",
            counters.versions_expired,
        )
        .counter(
            "lode_lifecycle_uploads",
            "Unfinished uploads removed by lifecycle rules, or because their bucket was deleted.",
            counters.uploads_expired,
        )
}

fn with_protection(figures: Figures, Protection { tally, .. }: &Protection) -> Figures {
    figures
        .gauge("lode_blobs", "Blobs that belong to object versions, at the last copy check.", tally.blobs)
        .gauge("lode_blobs_short", "Blobs that have, or may have, too few copies or shards.", tally.short)
        .gauge(
            "lode_blobs_without_copy",
            "Blobs that cannot be read from the working disks, or may not be.",
            tally.without_copy,
        )
}
