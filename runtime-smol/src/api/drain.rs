//! Admits drains one at a time, if they do not weaken the data that undo windows protect.

use std::time::{Duration, Instant};

use async_io::Timer;
use futures::future::join_all;
use http_types::StatusCode;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::redundancy_change::ChangeRefusal;
use lode_core::cluster::wire::Heartbeat;
use lode_core::http::refusal::Refusal;

use super::departures::working;
use super::node::Node;
use super::redundancy::{self, Lease};
use crate::node::data_client::fetch_heartbeat;
use crate::node::engine::Engine;
use crate::node::reply::Reply;

/// A data server that takes longer to answer does not count as staying.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);

/// Operators drain all disks of a machine at once, so a request waits this long for its turn.
const LEASE_TIMEOUT: Duration = Duration::from_secs(35);
const RETRY_EVERY: Duration = Duration::from_millis(200);

/// Returns the lease, if one is needed. Release it when the data server has confirmed that it is draining.
///
/// # Errors
/// If the drain must not start.
pub(super) async fn admit(engine: &Engine<Node>, server: &ServerAddress) -> Result<Option<Lease>, Reply> {
    if !engine.driver.look(|machine, _| machine.drain_needs_check(server)) {
        return Ok(None);
    }
    // A stale catalog may have lost undo windows.
    if engine.driver.look(|machine, _| machine.catalog_status().is_some_and(|status| status.is_stale)) {
        return Err(Reply::refusal(&Refusal::StaleCatalog));
    }
    if !redundancy::read(engine).await?.has_undo_windows() {
        return Ok(None);
    }
    let lease = wait_for_lease(engine).await?;
    if let Err(reply) = check(engine, server, &lease).await {
        lease.release(engine).await;
        return Err(reply);
    }
    Ok(Some(lease))
}

async fn wait_for_lease(engine: &Engine<Node>) -> Result<Lease, Reply> {
    let began = Instant::now();
    while began.elapsed() < LEASE_TIMEOUT {
        if let Some(lease) = Lease::take(engine).await? {
            return Ok(lease);
        }
        Timer::after(RETRY_EVERY).await;
    }
    Err(redundancy::refused(ChangeRefusal::Busy))
}

async fn check(engine: &Engine<Node>, server: &ServerAddress, lease: &Lease) -> Result<(), Reply> {
    let settings = redundancy::read(engine).await?;
    let servers = engine.driver.look(working);
    let answers =
        join_all(servers.iter().map(|server| fetch_heartbeat(&engine.own.client, server, HEARTBEAT_TIMEOUT))).await;
    let heartbeats: Vec<_> = answers.iter().flatten().filter_map(|message| Heartbeat::parse(message).ok()).collect();
    if engine.driver.look(|_, now| now) >= lease.write_by {
        return Err(redundancy::refused(ChangeRefusal::Busy));
    }
    let checked = engine.driver.look(|machine, _| machine.check_drain(&settings, server, &heartbeats));
    checked.map_err(|refusal| Reply::error(StatusCode::Conflict, "needed_for_undo", &refusal.to_string()))
}
