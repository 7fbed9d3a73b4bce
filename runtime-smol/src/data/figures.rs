//! The figures of a data server for `GET /metrics`.

use super::node::Node;
use crate::node::engine::Engine;
use crate::node::metrics::Figures;

/// Collects the current figures.
pub(super) fn collect(engine: &Engine<Node>) -> Figures {
    let dropped = engine.link().dropped();
    let (counters, space, requests, accepts_writes) = engine.driver.look(|machine, _| {
        (machine.counters(), machine.space(), machine.requests_under_way(), machine.accepts_writes())
    });
    let (draining, damaged, scrub) =
        engine.driver.look(|machine, _| (machine.is_draining(), machine.damaged_blobs(), machine.scrub().clone()));
    let is_ready = !engine.driver.has_failed() && engine.driver.look(|machine, _| machine.unready_reason().is_none());
    Figures::default()
        .of_readiness(is_ready)
        .of_lock(engine.driver.busy())
        .of_requests(engine.served.requests())
        .gauge("lode_accepts_writes", "Whether this server accepts objects.", u64::from(accepts_writes))
        .gauge("lode_free_bytes", "Free space on the disk.", space.free_bytes)
        .gauge(
            "lode_dead_bytes",
            "Space used by deleted blobs that has not been reclaimed yet.",
            engine.own.store.dead_bytes(),
        )
        .gauge("lode_total_bytes", "Size of the disk.", space.total_bytes)
        .gauge("lode_requests_under_way", "Requests in progress.", requests as u64)
        .counter("lode_heartbeats", "Heartbeats sent.", counters.heartbeats)
        .counter("lode_queries", "Locate queries for which the disk was searched.", counters.queries)
        .counter(
            "lode_queries_dropped",
            "Locate queries dropped because there were too many.",
            counters.queries_dropped,
        )
        .counter("lode_malformed_messages", "Invalid messages that were dropped.", counters.malformed_messages)
        .counter(
            "lode_stranger_messages",
            "Messages ignored because their senders do not know the cluster key.",
            engine.driver.look(|machine, _| machine.questions_of_strangers()),
        )
        .counter(
            "lode_requests_busy",
            "Requests refused because the limit of requests was reached.",
            counters.requests_busy,
        )
        .counter("lode_corrupt_blobs", "Damaged blobs found since the start.", counters.corrupt_blobs)
        .gauge("lode_draining", "Whether this server is being drained.", u64::from(draining))
        .gauge("lode_damaged_blobs", "Damaged blobs that are not yet replaced.", damaged as u64)
        .gauge("lode_scrub_running", "Whether a scrub is in progress.", u64::from(scrub.running))
        .gauge("lode_scrub_files", "Files read by the current or last scrub.", scrub.files)
        .gauge("lode_scrub_bytes", "Bytes read by the current or last scrub.", scrub.bytes)
        .gauge("lode_scrub_damaged", "Damaged files found by the current or last scrub.", scrub.damaged)
        .gauge("lode_scrub_unreadable", "Files that the current or last scrub could not read.", scrub.unreadable)
        .counter("lode_bus_dropped_out", "Messages to the bus that were dropped.", dropped.outgoing)
        .counter("lode_bus_dropped_in", "Messages from the bus that were dropped.", dropped.incoming)
}
