//! Tells whether a running API server is ready, both to the program that has started it and to its own tasks.

use std::sync::Arc;
use std::time::Duration;

use async_io::Timer;
use lode_core::api_server::ApiServer as Machine;
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::cluster::membership::BusState;
use lode_core::s3::health::HealthCheck;

use super::auth::Auth;
use super::node::Node;
use crate::node::engine::Engine;

/// How often [`has_started`] checks the server.
const START_POLL_PERIOD: Duration = Duration::from_millis(5);

/// Reports whether a running API server is ready.
#[derive(Clone)]
pub struct Readiness {
    pub(super) engine: Arc<Engine<Node>>,
}

impl Readiness {
    /// Whether a PUT could succeed now, which requires enough known data servers that accept objects.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        !self.engine.driver.has_failed() && self.engine.driver.look(Machine::obstacle).is_none()
    }

    /// Whether the bus is connected, so that heartbeats can arrive.
    #[must_use]
    pub fn bus_is_up(&self) -> bool {
        self.engine.driver.look(|machine, _| matches!(machine.membership().bus(), BusState::Up { .. }))
    }

    /// See [`Machine::is_filled`].
    #[doc(hidden)]
    #[must_use]
    pub fn is_filled(&self, disk: DiskId) -> bool {
        self.engine.driver.look(|machine, _| machine.is_filled(disk))
    }

    /// Whether this disk was drained, or an operator has given it up.
    #[doc(hidden)]
    #[must_use]
    pub fn is_forgotten(&self, disk: DiskId) -> bool {
        self.engine.driver.look(|machine, _| machine.membership().is_forgotten(&disk.into()))
    }

    /// Whether this disk is a member that is being drained, or has been. This reads no disk.
    #[doc(hidden)]
    #[must_use]
    pub fn is_draining(&self, disk: DiskId) -> bool {
        let address = ServerAddress::from(disk);
        self.engine.driver.look(|machine, _| {
            let membership = machine.membership();
            membership.member(&address).is_some_and(|member| member.is_draining() || membership.is_forgotten(&address))
        })
    }

    /// How the catalog has contradicted itself, if it has. See [`lode_core::api_server::ApiServer::catalog_damage`].
    #[must_use]
    pub fn catalog_damage(&self) -> Option<String> {
        self.engine.driver.look(|machine, _| machine.catalog_damage().map(str::to_owned))
    }

    /// The number of known data servers.
    #[must_use]
    pub fn data_servers(&self) -> usize {
        self.engine.driver.look(|machine, _| machine.membership().len())
    }
}

/// Waits until the server is ready, and has settled the writes that earlier runs left unfinished.
pub(super) async fn has_started(engine: &Engine<Node>, auth: &Auth) {
    let is_starting =
        |machine: &Machine, now| machine.health(now, HealthCheck::Ready).is_err() || machine.is_settling_runs();
    while engine.driver.look(is_starting) {
        Timer::after(START_POLL_PERIOD).await;
    }
    if engine.own.catalog.is_some() {
        auth.service.try_to_log_changes().await;
    }
}
