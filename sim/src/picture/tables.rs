//! The plan as tables: its faults, operations and settings.

use std::fmt::Write as _;

use lode_core::cluster::config::UpkeepConfig;

use crate::plan::{CatalogSetup, Cluster, Pace, Plan, UpkeepSetup};

use super::words::{count, escaped, fault, fault_name, grouped, operation, time};

/// The tables, collapsed. Times are links into the diagram.
pub(super) fn html(plan: &Plan) -> String {
    [faults(plan), operations(plan), settings(plan)].concat()
}

fn faults(plan: &Plan) -> String {
    let mut out = format!("<details><summary>The {} of the plan</summary>", count(plan.faults.len(), "fault"));
    out.push_str("<table><tr><th>from</th><th>until</th><th>what</th></tr>");
    for planned in &plan.faults {
        let (from, until) = (jump(planned.from_us), jump(planned.until_us));
        let (name, text) = (escaped(&fault_name(&planned.kind)), escaped(&fault(&planned.kind)));
        let _ = write!(out, "<tr><td>{from}</td><td class=\"time\">{until}</td><td><b>{name}</b>: {text}</td></tr>");
    }
    out.push_str("</table></details>");
    out
}

fn operations(plan: &Plan) -> String {
    let mut out = format!("<details><summary>The {} of the plan</summary>", count(plan.operations.len(), "operation"));
    out.push_str("<table><tr><th>at</th><th>who asks whom</th><th>for what</th></tr>");
    for planned in &plan.operations {
        let (at, text) = (jump(planned.at_us), escaped(&operation(planned)));
        let _ =
            write!(out, "<tr><td>{at}</td><td>{} \u{2192} {}</td><td>{text}</td></tr>", planned.client, planned.server);
    }
    out.push_str("</table></details>");
    out
}

fn jump(us: u64) -> String {
    format!("<a href=\"#t={}.{:06}\">{}</a>", us / 1_000_000, us % 1_000_000, time(us))
}

fn settings(plan: &Plan) -> String {
    let mut out = String::from("<details><summary>The settings</summary><table>");
    for (name, value) in cluster_rows(&plan.cluster).into_iter().chain(pace_rows(&plan.pace)) {
        let _ = write!(out, "<tr><td style=\"white-space:normal\">{name}</td><td>{value}</td></tr>");
    }
    out.push_str("</table></details>");
    out
}

fn cluster_rows(cluster: &Cluster) -> Vec<(&'static str, String)> {
    let number = |number: u32| grouped(number.into());
    let mut rows = vec![
        ("Heartbeat every", time(cluster.heartbeat_period_us)),
        ("Forgotten after", time(cluster.expiry_us)),
        ("Time limit of a locate query", time(cluster.locate_deadline_us)),
        ("Data servers that are silent on the bus are asked over HTTP after", time(cluster.ask_directly_after_us)),
        ("Time limit for uploads that are held in memory", time(cluster.short_patience_us)),
        ("Time limit for all other uploads", time(cluster.long_patience_us)),
        ("Uploads are held in memory up to", count(cluster.held_body_bytes, "byte")),
        ("Requests per server at the same time", number(cluster.max_requests)),
        ("Data servers that an API server can know", number(cluster.max_members)),
        ("Questions over HTTP at the same time, without the bus", number(cluster.max_direct_asks)),
        ("Questions over HTTP at the same time, with the bus", number(cluster.max_direct_asks_beside_bus)),
        ("Data servers tried for one request", number(cluster.max_attempts)),
        ("Lookups of a data server at the same time", number(cluster.max_lookups)),
        ("Size of each disk", count(cluster.disk_bytes, "byte")),
        ("Reserved space on each disk", count(cluster.reserve_bytes, "byte")),
    ];
    if let Some(CatalogSetup { copies, exactly, old_versions, upkeep }) = cluster.catalog {
        let fewer = if exactly { "" } else { ", or one on each data server if there are fewer" };
        let old = old_versions.map_or_else(|| "all".to_owned(), number);
        rows.push(("Copies of each version", format!("{copies}{fewer}")));
        rows.push(("Old versions kept", old));
        rows.extend(upkeep.iter().flat_map(upkeep_rows));
    }
    rows
}

fn upkeep_rows(upkeep: &UpkeepSetup) -> Vec<(&'static str, String)> {
    vec![
        ("Copies are replaced when a data server has been gone for", time(upkeep.repair_after_us)),
        (
            "Bytes per second that repairs may copy",
            match upkeep.repair_bytes_per_second {
                UpkeepConfig::NO_REPAIR_RATE => "-".to_owned(),
                bytes => count(bytes, "byte"),
            },
        ),
        ("Blobs repaired at the same time", upkeep.max_repairs.to_string()),
        ("Time between checks", time(upkeep.audit_every_us)),
        ("Age at which garbage is removed", time(upkeep.garbage_age_us)),
        ("Time between searches for garbage", time(upkeep.garbage_every_us)),
        ("A claim on a repair lasts", time(upkeep.claim_lasts_us)),
        ("Blobs per page", upkeep.page.to_string()),
        ("Pause after a page", time(upkeep.page_pause_us)),
        ("Zones", upkeep.zones.to_string()),
        ("Time between scrubs", upkeep.scrub_every_us.map_or_else(|| "-".to_owned(), time)),
    ]
}

fn pace_rows(pace: &Pace) -> Vec<(&'static str, String)> {
    let between = |(least, most): (u64, u64)| format!("{} to {}", time(least), time(most));
    vec![
        ("Time for a message over the network", between(pace.link_us)),
        ("Time for a message through the broker", between(pace.bus_us)),
        ("Time for a step of a disk, or of the catalog", between(pace.disk_us)),
        ("Time between attempts to connect to the bus", between(pace.reconnect_us)),
        ("Speed of bodies", format!("{} a millisecond", count(pace.bytes_per_ms, "byte"))),
    ]
}
