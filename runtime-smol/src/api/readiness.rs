//! A view of a running API server, for the program that has started it.

use std::sync::Arc;

use lode_core::api_server::ApiServer as Machine;
use lode_core::base::address::DiskId;
use lode_core::cluster::membership::BusState;

use super::node::Node;
use crate::node::engine::Engine;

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
