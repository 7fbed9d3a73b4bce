//! Draws the servers and their settings. Each setting has its default in many runs, and extreme values in some.

use lode_core::cluster::config::{SHORTEST_PERIOD, UpkeepConfig};

use crate::draw::{Source, Streams};
use crate::plan::{CatalogSetup, Cluster, Pace, UpkeepSetup};

/// The shortest period that the core accepts.
const SHORTEST_PERIOD_US: u64 = SHORTEST_PERIOD.as_secs() * 1_000_000 + SHORTEST_PERIOD.subsec_micros() as u64;

/// The longest expiry that is drawn. With a longer one, hardly any data server would expire within a run.
const LONGEST_EXPIRY_US: u64 = 30_000_000;

/// The longest timeout for a data server that is drawn.
const LONGEST_PATIENCE_US: u64 = 60_000_000;

pub(super) fn draw(streams: &mut impl Streams) -> Cluster {
    let mut cluster = Cluster::usual();
    draw_shape(&mut streams.stream("cluster/shape", 10), &mut cluster);
    draw_timing(&mut streams.stream("cluster/timing", 40), &mut cluster);
    draw_patience(&mut streams.stream("cluster/patience", 16), &mut cluster);
    draw_bounds(&mut streams.stream("cluster/bounds", 28), &mut cluster);
    draw_disks(&mut streams.stream("cluster/disks", 12), &mut cluster);
    draw_catalog(&mut streams.stream("cluster/catalog", 16), &mut cluster);
    if let Some(setup) = &mut cluster.catalog {
        let source = &mut streams.stream("cluster/upkeep", 48);
        setup.upkeep = source.chance(500).then(|| draw_upkeep(source));
    }
    cluster
}

/// Clusters with only one data server are common, because the strictest rules apply there. Such a cluster has no seed
/// data server.
fn draw_shape(source: &mut impl Source, cluster: &mut Cluster) {
    cluster.apis = source.odds(1, &[(400, 2), (200, 3), (100, 4)]);
    cluster.datas = source.odds(1, &[(200, 2), (250, 3), (150, 4), (130, 5), (50, 6), (40, 7), (30, 8)]);
    if source.chance(290) {
        cluster.seed_apis = source.odds(0, &[(400, 1), (200, 2)]);
        let seed_datas = source.odds(1, &[(200, 0), (250, 2), (100, 3), (50, 4)]);
        cluster.seed_datas = if cluster.datas == 1 { 0 } else { seed_datas };
    }
}

fn draw_timing(source: &mut impl Source, cluster: &mut Cluster) {
    if !source.chance(500) {
        return;
    }
    if source.chance(700) {
        draw_heartbeat_and_expiry(source, cluster);
    }
    if source.chance(700) {
        draw_deadline_and_delay(source, cluster);
    }
}

fn draw_heartbeat_and_expiry(source: &mut impl Source, cluster: &mut Cluster) {
    let period_us = if source.chance(50) { SHORTEST_PERIOD_US } else { source.spread(50_000, 10_000_000) };
    let expiry_us = match source.below(4) {
        0 => 2 * period_us,
        1 => period_us + source.spread(1, period_us / 5),
        2 => period_us + source.spread(period_us / 10, period_us),
        _ => source.between(2 * period_us, 6 * period_us),
    };
    cluster.heartbeat_period_us = period_us;
    cluster.expiry_us = expiry_us.min(LONGEST_EXPIRY_US);
}

fn draw_deadline_and_delay(source: &mut impl Source, cluster: &mut Cluster) {
    let shortest_us = SHORTEST_PERIOD_US;
    let deadline_us = source.spread(2 * shortest_us, 5_000_000);
    cluster.locate_deadline_us = deadline_us;
    cluster.ask_directly_after_us = match source.below(4) {
        0 => (deadline_us / 4).max(shortest_us),
        1 => shortest_us,
        2 => deadline_us - 1,
        _ => source.spread(shortest_us, deadline_us - 1),
    };
}

fn draw_patience(source: &mut impl Source, cluster: &mut Cluster) {
    if !source.chance(500) {
        return;
    }
    let shortest_us = SHORTEST_PERIOD_US;
    let short_us = if source.chance(50) { shortest_us } else { source.spread(20_000, 10_000_000) };
    cluster.short_patience_us = short_us;
    cluster.long_patience_us =
        if source.chance(100) { source.spread(shortest_us, short_us) } else { short_us * source.between(1, 12) }
            .min(LONGEST_PATIENCE_US);
}

fn draw_bounds(source: &mut impl Source, cluster: &mut Cluster) {
    cluster.held_body_bytes = match source.below(8) {
        0..=2 => cluster.held_body_bytes,
        3 => 0,
        4 => 1,
        5 => 4096,
        _ => source.spread(1, 1 << 20),
    };
    // In most runs no limit is ever reached, because reaching one would hide other problems.
    if !source.chance(350) {
        return;
    }
    let tight = [(&mut cluster.max_requests, 3), (&mut cluster.max_members, 2), (&mut cluster.max_attempts, 2)];
    let of_one = [&mut cluster.max_direct_asks, &mut cluster.max_direct_asks_beside_bus, &mut cluster.max_lookups];
    for (bound, most) in tight.into_iter().chain(of_one.map(|bound| (bound, 1))) {
        if source.chance(350) {
            *bound = u32::try_from(source.between(1, most)).unwrap_or(1);
        }
    }
}

fn draw_disks(source: &mut impl Source, cluster: &mut Cluster) {
    if !source.chance(250) {
        return;
    }
    let disk_bytes = source.spread(4096, 8 << 20);
    cluster.disk_bytes = disk_bytes;
    cluster.reserve_bytes = match source.below(4) {
        0 => 0,
        1 => disk_bytes / 2,
        2 => source.spread(1, disk_bytes),
        _ => source.spread(1, 4096),
    };
}

/// Half of the runs have a catalog. Most of these have enough servers for a quorum and one more. Seed servers do not
/// support a catalog.
fn draw_catalog(source: &mut impl Source, cluster: &mut Cluster) {
    if !source.chance(500) {
        return;
    }
    (cluster.seed_apis, cluster.seed_datas) = (0, 0);
    if source.chance(800) {
        let datas = source.odds(3, &[(250, 4), (150, 5), (100, 6)]);
        cluster.datas = cluster.datas.max(datas);
    }
    cluster.catalog = Some(CatalogSetup {
        copies: source.odds(3, &[(200, 2), (200, 1), (100, 4), (50, 5)]),
        exactly: source.chance(250),
        old_versions: source.odds(Some(0), &[(200, Some(1)), (150, Some(3)), (150, None)]),
        upkeep: None,
    });
}

pub(super) fn draw_upkeep(source: &mut impl Source) -> UpkeepSetup {
    UpkeepSetup {
        repair_after_us: source.spread(500_000, 15_000_000),
        repair_bytes_per_second: source.odds(50 << 20, &[(200, 2 << 20), (500, UpkeepConfig::NO_REPAIR_RATE)]),
        max_repairs: source.odds(4, &[(250, 1)]),
        audit_every_us: source.spread(3_000_000, 30_000_000),
        garbage_age_us: source.spread(5_000_000, 30_000_000),
        garbage_every_us: source.spread(1_000_000, 10_000_000),
        claim_lasts_us: source.spread(500_000, 20_000_000),
        page_pause_us: source.odds(100_000, &[(200, 10_000), (100, 1_000_000)]),
        page: source.odds(200, &[(150, 3), (100, 1)]),
        zones: source.odds(0, &[(250, 2), (150, 3)]),
        scrub_every_us: if source.chance(400) { Some(source.spread(2_000_000, 60_000_000)) } else { None },
    }
}

pub(super) fn draw_pace(streams: &mut impl Streams) -> Pace {
    let source = &mut streams.stream("pace", 48);
    let link = source.odds((50, 500), &[(200, (1_000, 50_000))]);
    let bus = source.odds((300, 2_000), &[(200, (2_000, 100_000))]);
    let disk = source.odds((50, 5_000), &[(200, (1_000, 50_000))]);
    let reconnect = source.odds((100_000, 2_000_000), &[(300, (1_000, 100_000)), (200, (1_000_000, 8_000_000))]);
    let throughput = source.odds((10_000, 1_000_000), &[(300, (100, 10_000))]);
    Pace {
        link_us: draw_times(source, link),
        bus_us: draw_times(source, bus),
        disk_us: draw_times(source, disk),
        reconnect_us: draw_times(source, reconnect),
        bytes_per_ms: source.spread(throughput.0, throughput.1),
    }
}

/// In some runs the bounds are far apart, so that messages overtake each other; in others they are close together.
fn draw_times(source: &mut impl Source, (least, most): (u64, u64)) -> (u64, u64) {
    let shortest = source.spread(least, most);
    (shortest, source.spread(shortest, most))
}
