//! What a data server says and hears on the message bus.
//!
//! It sends heartbeats, and answers who holds what. With a [cluster key](crate::cluster::cluster_key), it seals what it says, and
//! ignores the questions of strangers.

use super::DataServer;
use super::holdings::Query;
use super::messages::DataEffect;
use crate::base::certificate::ServedCertificate;
use crate::base::machine::Effects;
use crate::base::time::{Instant, WallTime};
use crate::cluster::bus::{BusCommand, BusEvent, BusMessage};
use crate::cluster::cluster_key::ClusterGuard;
use crate::cluster::wire::seal::Sealed;
use crate::cluster::wire::{Heartbeat, HeartbeatDetails, Hello, Openness, OwnerId, Warnings, Whereabouts};
use crate::redundancy::placement::hardware::Hardware;

impl DataServer {
    /// Sets the cluster key. Without one, the server answers the questions of everybody on the bus. The driver must use
    /// the same key for HTTP requests.
    #[must_use]
    pub fn guarded(mut self, guard: ClusterGuard) -> Self {
        self.holdings.set_guard(guard.clone());
        self.guard = Some(guard);
        self
    }

    /// Sets what heartbeats say about clients without the cluster key. A server that takes no blobs of a catalog also ignores the
    /// claims of stores.
    #[must_use]
    pub const fn with_openness(mut self, openness: Openness) -> Self {
        self.openness = openness;
        if matches!(openness, Openness::WithoutCatalogs) {
            self.takes_claims = false;
        }
        self
    }

    /// Sets the machine and the disk, which heartbeats announce. Without them, API servers may put all copies of a blob
    /// on servers that fail together.
    #[must_use]
    pub fn running_on(mut self, hardware: Hardware) -> Self {
        self.hardware = Some(hardware);
        self
    }

    /// Sets where the server is reached, which heartbeats announce. This is required if its address is the id of a disk.
    #[must_use]
    pub fn found_at(mut self, whereabouts: Whereabouts) -> Self {
        self.whereabouts = Some(whereabouts);
        self
    }

    /// Notes the TLS certificates that the server presents now. Heartbeats tell if one of them expires soon.
    pub fn note_certificates(&mut self, certificates: &[ServedCertificate], now: WallTime) {
        let expiring = certificates.iter().filter(|certificate| certificate.expires_soon(now));
        self.certificate_expires = expiring.map(|certificate| certificate.expires).min();
    }

    /// How many questions on the bus were ignored because their senders do not know the cluster key.
    #[must_use]
    pub const fn questions_of_strangers(&self) -> u64 {
        self.questions_of_strangers
    }

    /// The server's current heartbeat. It is sent over the bus, and also returned to API servers that cannot receive it
    /// there.
    #[must_use]
    pub fn heartbeat(&self) -> BusMessage {
        let details = HeartbeatDetails {
            incarnation: self.ids.incarnation(),
            space: self.space,
            accepts_writes: self.accepts_writes(),
            zone: self.config.zone.clone(),
            draining: self.draining,
            damaged_blobs: self.damaged.len() as u64,
            software: self.config.software.clone(),
        };
        let mut message = Heartbeat { address: self.address.clone(), details: Some(details) }.to_message();
        Heartbeat::tell_dead_bytes(&mut message, self.dead_bytes);
        Heartbeat::tell_kept_free(&mut message, self.config.kept_free_bytes());
        self.owner.tell(&mut message);
        let warnings = Warnings {
            rotten_blobs: self.rotten_blobs(),
            lost_bytes: self.lost_bytes,
            lacks_inodes: self.lacks_inodes,
            lacks_bus: self.measures_at.is_some(),
            openness: self.openness,
            certificate_expires: self.certificate_expires,
        };
        warnings.tell(&mut message);
        if let Some(hardware) = &self.hardware {
            hardware.tell(&mut message);
        }
        if let Some(whereabouts) = &self.whereabouts {
            whereabouts.tell(&mut message);
        }
        if let Some(error) = self.disk_trouble() {
            error.tell(&mut message);
        }
        if let Some(guard) = &self.guard {
            self.sealed.update(|sealed| sealed + 1);
            guard.seal_heartbeat(&mut message, self.sealed.get());
        }
        message
    }

    pub(super) fn bus_event(&mut self, now: Instant, event: BusEvent, effects: &mut Effects<DataEffect>) {
        match event {
            BusEvent::Up => {
                self.heartbeat.bus_up(now);
                self.measures_at = None;
            }
            BusEvent::Down => {
                self.heartbeat.bus_down();
                self.measures_at = Some(now + self.config.heartbeat_period);
            }
            BusEvent::Query(message) if self.is_of_stranger(&message) => self.questions_of_strangers += 1,
            BusEvent::Query(message) if Hello::is_hello(&message) => match OwnerId::claim_in(&message) {
                None => self.heartbeat.hurry(now),
                Some(store) => self.claimed(now, store),
            },
            BusEvent::Query(message) => match self.holdings.asked(&message, &mut self.ids, effects) {
                Query::LookingUp => self.counters.queries += 1,
                Query::Malformed => self.counters.malformed_messages += 1,
                Query::TooMany => self.counters.queries_dropped += 1,
            },
            BusEvent::Heartbeat(_) | BusEvent::Answer { .. } => self.counters.malformed_messages += 1,
            // A data server sends no queries.
            BusEvent::QuerySent(_) => {}
        }
    }

    fn is_of_stranger(&self, question: &BusMessage) -> bool {
        self.guard.as_ref().is_some_and(|guard| !guard.accepts(Sealed::Question, question))
    }

    pub(super) fn beat(&mut self, now: Instant, effects: &mut Effects<DataEffect>) {
        if self.heartbeat.take_due(now) {
            effects.push(DataEffect::Bus(BusCommand::Heartbeat(self.heartbeat())));
            self.counters.heartbeats += 1;
        } else if self.measures_at.is_some_and(|at| at <= now) {
            // API servers fetch the heartbeat over HTTP now, so it must stay current.
            self.measures_at = Some(now + self.config.heartbeat_period);
        } else {
            return;
        }
        // Measure for the next heartbeat. This one must not wait for a disk that hangs.
        if self.measuring.is_none() {
            let measurement = self.ids.fresh();
            self.measuring = Some(measurement);
            effects.push(DataEffect::MeasureSpace { measurement });
        }
        self.label_again(effects);
    }
}
