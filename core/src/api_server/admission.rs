//! Decides which senders of heartbeats are members, whether this machine [has joined](super::joining), and claims new disks.
//!
//! | the sender                                   | is a member                                                  |
//! |----------------------------------------------|--------------------------------------------------------------|
//! | was forgotten, and its disk still fails      | no                                                           |
//! | takes no blobs of a catalog                  | only if this server has no catalog                           |
//! | has no owner                                 | once it has taken our claim; at once if it cannot be claimed |
//! | has [another owner](super::upkeep::ownership) | only while nothing is written                                |
//!
//! A member can change hands before its next heartbeat tells so: an empty disk forgets its owner when it restarts, and a store that
//! was never used has claimed nothing. So each write [names the owner](ApiServer::expected_owner) that it expects.

use alloc::collections::BTreeSet;

use super::ApiServer;
use super::exposure::Exposure;
use super::gate::Strangers;
use super::joining::Joining;
use super::messages::ApiEffect;
use super::upkeep::ownership::Admission;
use crate::base::address::ServerAddress;
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::bus::BusMessage;
use crate::cluster::cluster_key::ClusterGuard;
use crate::cluster::wire::{DiskFault, DiskOwner, Heartbeat, Openness, OwnerId, Warnings};

impl ApiServer {
    /// Says whether this server's machine belongs to the store. By default it does.
    #[doc(hidden)]
    pub fn note_joining(&mut self, joining: Joining) {
        self.joining = joining;
    }

    /// Whether the machine is a member, or has reached a disk that it sought. The driver must then [note](Self::note_joining)
    /// that it is a member, because that disk may be lost later.
    #[doc(hidden)]
    #[must_use]
    pub fn has_joined(&self) -> bool {
        self.joining.refusal(&self.membership).is_none()
    }

    /// The disks that a new machine is looking for. It must reach one of them.
    #[doc(hidden)]
    #[must_use]
    pub fn sought_servers(&self) -> BTreeSet<&ServerAddress> {
        self.joining.unreached(&self.membership)
    }

    /// Whether to use this heartbeat. If not, its sender is no member afterwards.
    pub(super) fn admits(
        &mut self,
        now: Instant,
        server: &ServerAddress,
        heartbeat: &BusMessage,
        effects: &mut Effects<ApiEffect>,
    ) -> bool {
        let is_new = self.membership.member(server).is_none();
        if is_new && self.membership.is_forgotten(server) && DiskFault::told_by(heartbeat).is_some() {
            return false;
        }
        if self.upkeep.is_some() && Openness::told_by(heartbeat) == Openness::WithoutCatalogs {
            self.gate.note_stranger(now, server);
            self.dismiss(now, server, effects);
            return false;
        }
        let Some(upkeep) = self.upkeep.as_deref_mut() else { return true };
        // Another API server may claim the disks before our own question for the id is answered.
        let checked = upkeep.catalog_status().and_then(|status| status.id.as_owner());
        upkeep.state.ownership.counts(checked);
        if !upkeep.state.ownership.heard(now, server, heartbeat, self.config.max_members) {
            // Another store may hear the same heartbeat, and only one claim counts.
            let is_claimed =
                || DiskOwner::told_by(heartbeat) == DiskOwner::Nobody && !Warnings::told_by(heartbeat).lacks_bus;
            return !(is_new && is_claimed() && self.claim().is_some());
        }
        let ownership = &upkeep.state.ownership;
        let is_admitted =
            if ownership.is_foreign(server) { ownership.is_catalog_lost() } else { upkeep.is_unchecked() };
        if !is_admitted {
            self.dismiss(now, server, effects);
        }
        is_admitted
    }

    /// Carries out what the catalog has said about the owners of disks. This must come before any held write begins.
    pub(super) fn follow_owners(&mut self, now: Instant, effects: &mut Effects<ApiEffect>) {
        let Some(upkeep) = self.upkeep.as_mut().filter(|upkeep| upkeep.state.ownership.needs_action()) else { return };
        let has_unclaimed = upkeep.state.ownership.has_unclaimed();
        for (server, admission) in upkeep.state.ownership.take_changes() {
            match admission {
                Admission::Refused => self.dismiss(now, &server, effects),
                Admission::Granted(message) => {
                    if let (None, Ok(heartbeat)) = (self.membership.member(&server), Heartbeat::parse(&message)) {
                        self.take_in(now, heartbeat, &message, effects);
                    }
                }
            }
        }
        if has_unclaimed && let Some(owner) = self.claim() {
            self.upkeep.iter_mut().for_each(|upkeep| upkeep.state.ownership.claimed());
            self.say_hello(Some(owner), effects);
        }
    }

    /// The owner that a write to this data server must name, so that the disk [refuses](crate::data_server::DataServer::admits_write_for)
    /// it if it has gone to another store. For a disk without an owner, this is a claim. `None` if there is nothing to check.
    #[doc(hidden)]
    #[must_use]
    pub fn expected_owner(&self, server: &ServerAddress) -> Option<OwnerId> {
        let upkeep = self.upkeep.as_ref()?;
        let ownership = &upkeep.state.ownership;
        match self.membership.member(server).map(|member| member.owner) {
            Some(DiskOwner::Untold) => None,
            Some(DiskOwner::Store(owner)) if !ownership.is_of_other(server) => Some(owner),
            // Much can change between the decision to write and the request, so this depends on nothing else.
            Some(DiskOwner::Store(_) | DiskOwner::Nobody) | None => {
                ownership.claims_as().or_else(|| upkeep.catalog_status()?.id.as_owner())
            }
        }
    }

    /// Ends the membership of a server that is gone, is drained, or has a disk that fails.
    pub(super) fn forget(&mut self, now: Instant, server: ServerAddress, effects: &mut Effects<ApiEffect>) {
        if self.membership.confirmed_sick_since(&server).is_some() || self.membership.is_silent(now, &server) {
            self.dismiss(now, &server, effects);
        }
        if self.membership.forget(&server) {
            self.keep_up(now, effects, |upkeep, context| upkeep.forgotten(server, context));
        }
    }

    /// The id under which disks can be claimed now. A catalog that was never used may be a mistyped one, and claims nothing.
    fn claim(&self) -> Option<OwnerId> {
        let upkeep = self.upkeep.as_ref().filter(|upkeep| self.membership.is_bus_up() && upkeep.is_in_use())?;
        upkeep.state.ownership.claims_as()
    }

    fn dismiss(&mut self, now: Instant, server: &ServerAddress, effects: &mut Effects<ApiEffect>) {
        if self.membership.dismiss(server) {
            self.keep_up(now, effects, |upkeep, context| {
                upkeep.expired(server.clone(), context);
                upkeep.forgotten(server.clone(), context);
            });
        }
    }

    /// Sets the cluster key. Without one, the server uses the messages of everybody. The driver must use the same key
    /// for its connections to data servers.
    #[must_use]
    pub fn guarded(mut self, guard: ClusterGuard) -> Self {
        self.locate_queries.set_guard(guard.clone());
        self.gate.set_guard(guard);
        self
    }

    /// What the [verdict](Self::verdict) reports about this server's own access control. The driver keeps it up to date.
    pub const fn exposure_mut(&mut self) -> &mut Exposure {
        &mut self.exposure
    }

    /// The messages that were ignored because their senders do not know the cluster key. `None` if the server does not
    /// insist on one.
    #[must_use]
    pub fn strangers(&self) -> Option<&Strangers> {
        self.gate.guard().filter(|guard| guard.is_strict()).map(|_| self.gate.strangers())
    }
}
