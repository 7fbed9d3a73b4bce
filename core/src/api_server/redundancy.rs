//! The redundancy that the settings want, what the cluster survives, and whether new versions get as many copies as usual.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::ApiServer;
use super::capacity::is_too_full_for;
use super::context::Context;
use super::findings::{ShardShortfall, Shortfall, Survival};
use super::readiness::{copies_now, staying_members, takes_versions, usual_copies};
use super::upkeep::Upkeep;
use super::upkeep::report::{Backlog, Protection};
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::cluster::membership::{Member, Trust};
use crate::object::{Bucket, ObjectPath, Properties};
use crate::redundancy::copies::{Copies, USUAL_COPIES, quorum_of};
use crate::redundancy::erasure::{CODED_FROM_BYTES, Redundancy, Settings, Wanted};
use crate::redundancy::placement::domains::Domains;

impl ApiServer {
    /// What the cluster survives. `None` without a catalog, before the first count of all copies, and if nothing is or
    /// can be stored.
    #[must_use]
    pub fn survival(&self, now: Instant) -> Option<Survival> {
        let upkeep = self.upkeep.as_ref()?;
        let stored = upkeep.least_spread(now, &self.membership)?;
        let losses = upkeep.losses(now, &self.membership, &self.config);
        let uncounted = self.all_wanted().filter_map(|wanted| self.spread_after_loss(wanted, losses.disks));
        let new = self.all_wanted().flat_map(|wanted| {
            let copies = copies_now(now, &self.config, wanted.copies, &self.membership, takes_versions);
            let code = wanted.code.filter(|code| !is_too_full_for(*code, 0, now, &self.membership));
            let of_shards = code.and_then(|code| self.best_spread(Redundancy::Code(code), code.quorum()));
            self.best_spread(Redundancy::Copies(copies), quorum_of(copies)).into_iter().chain(of_shards)
        });
        let least = stored.into_iter().chain(uncounted).chain(new).reduce(Domains::least)?;
        // One blob may be damaged on all the disks that have found damage.
        let undamaged = losses.damaged.iter().fold(least, |left, _| left.without(Domains::ONE));
        let spare = undamaged.without(Domains::ONE);
        let ours = || self.membership.members().map(|(_, member)| member).filter(|member| !member.is_of_the_seed());
        Some(Survival {
            disks: spare.disks,
            machines: spare.machines,
            zones: ours().any(|member| member.zone().is_some()).then_some(spare.zones),
            servers_without_machine: ours().filter(|member| member.hardware().is_none()).count(),
        })
    }

    /// How many copies and shards the blobs have at least. `None` without a catalog, and before the first count of all copies.
    #[must_use]
    pub fn protection(&self, now: Instant) -> Option<Protection> {
        self.upkeep.as_ref()?.protection(now, &self.membership, &self.config)
    }

    /// The least further loss that makes a blob unreadable which was written after the last count, and before `lost_disks` failed.
    /// `None` if none has failed, or if no disk takes blobs, so that nothing is known of their places.
    fn spread_after_loss(&self, wanted: Wanted, lost_disks: usize) -> Option<Domains> {
        let absent = &self.upkeep.as_ref().filter(|_| lost_disks > 0)?.state.absent_holders;
        let copies = usual_copies(wanted.copies, &self.membership, absent);
        let best: Vec<_> = self.membership.sampler().furthest_apart().take(wanted.form().servers()).collect();
        if best.is_empty() {
            return None;
        }
        let code = wanted.code.filter(|code| best.len() + lost_disks >= code.quorum());
        let spread = |form: Redundancy| {
            let left: Vec<_> = best.iter().copied().take(form.servers().saturating_sub(lost_disks)).collect();
            Domains::to_lose(&left, form.needed())
        };
        code.map(Redundancy::Code).into_iter().chain([Redundancy::Copies(copies)]).map(spread).reduce(Domains::least)
    }

    /// The least loss that makes a new blob of this form unreadable. `None` if too few servers take one.
    fn best_spread(&self, form: Redundancy, quorum: usize) -> Option<Domains> {
        let best: Vec<_> = self.membership.sampler().furthest_apart().take(form.servers()).collect();
        (best.len() >= quorum).then(|| Domains::to_lose(&best, form.needed()))
    }

    /// Whether the widest code of the settings lacks servers. `None` also while nothing can be written.
    #[must_use]
    pub fn shard_shortfall(&self, now: Instant) -> Option<ShardShortfall> {
        let code = self.all_wanted().filter_map(|wanted| wanted.code).max_by_key(|code| code.total())?;
        let works = |member: &Member| takes_versions(member) && self.membership.trust_in(now, member) != Trust::Sick;
        let servers = self.membership.members().filter(|(_, member)| works(member)).count();
        let makes_copies = servers < code.quorum() || is_too_full_for(code, 0, now, &self.membership);
        (servers < code.total() && self.unready_reason(now).is_none()).then_some(ShardShortfall {
            code,
            servers,
            makes_copies,
        })
    }

    /// Whether new versions get fewer copies than usual. `None` also without a catalog, and if no server takes any.
    #[must_use]
    pub fn shortfall(&self, now: Instant) -> Option<Shortfall> {
        let usual = usual_copies(self.copies(), &self.membership, &self.upkeep.as_ref()?.state.absent_holders);
        let copies = copies_now(now, &self.config, self.copies(), &self.membership, takes_versions);
        let is_written = self.membership.members().any(|(_, member)| takes_versions(member));
        (copies < usual && is_written && !self.serves_old_state()).then_some(Shortfall { copies, usual })
    }

    /// How many versions this server has written with fewer copies than usual, since its start.
    #[must_use]
    pub fn short_writes(&self) -> u64 {
        self.upkeep.as_ref().map_or(0, |upkeep| upkeep.state.short_writes)
    }

    /// The data servers that belong to the cluster but are no members: their heartbeats have stopped, or the catalog
    /// lists copies on them. They stay in this set until they are back or
    /// [forgotten](super::messages::ApiInput::Forget).
    #[must_use]
    pub fn missing_servers(&self) -> BTreeSet<&ServerAddress> {
        let absent = self.upkeep.iter().flat_map(|upkeep| &upkeep.state.absent_holders);
        self.membership.missed().map(|(server, _)| server).chain(absent).collect()
    }

    /// Assumes a cluster of any size until [`note_peers`](Self::note_peers) is called. A server that has just started cannot
    /// tell a single data server from the last of three.
    pub const fn await_peers(&mut self) {
        self.membership.awaits_peers = true;
    }

    /// Whether the members are so few that the size of the cluster decides how many copies a write needs.
    #[must_use]
    pub fn needs_peers(&self) -> bool {
        staying_members(&self.membership).nth(USUAL_COPIES - 1).is_none()
    }

    /// These data servers belonged to the cluster before this server started. Those that it has not heard count as missing.
    pub fn note_peers(&mut self, peers: BTreeSet<ServerAddress>) {
        self.membership.awaits_peers = false;
        if !self.needs_peers() {
            return;
        }
        let missed: BTreeSet<_> = self.membership.missed().map(|(server, _)| server.clone()).collect();
        for peer in peers {
            if !missed.contains(&peer) && !self.membership.is_forgotten(&peer) {
                self.membership.miss_from_start(peer);
            }
        }
    }

    /// What the repairs have yet to do; `None` without a catalog.
    #[must_use]
    pub fn backlog(&self) -> Option<Backlog> {
        self.upkeep.as_ref().map(|upkeep| upkeep.backlog())
    }

    /// Codes blobs from this length on, in place of [`CODED_FROM_BYTES`]. All API servers of a cluster need the same value.
    #[must_use]
    pub fn with_coded_from_bytes(mut self, bytes: u64) -> Self {
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.state.settings.coded_from_bytes = bytes.max(1);
        }
        self
    }

    /// The settings of redundancy as this server has last read them. `None` before that, and without a catalog.
    #[must_use]
    pub fn redundancy(&self) -> Option<&Settings> {
        self.upkeep.as_ref()?.state.settings.get()
    }

    /// The buckets, live or deleted, whose undo windows hold a stronger redundancy than their setting.
    #[must_use]
    pub fn held_redundancy(&self) -> BTreeMap<Bucket, Redundancy> {
        self.redundancy().map(|settings| settings.held_forms(self.config.copies)).unwrap_or_default()
    }

    /// The copies of a blob that is not coded, unless its bucket has a setting.
    #[must_use]
    pub fn copies(&self) -> Copies {
        self.usually_wanted().copies
    }

    /// What each setting wants for a large blob.
    pub(super) fn all_wanted(&self) -> impl Iterator<Item = Wanted> {
        self.redundancy().unwrap_or(&Settings::default()).all().map(|setting| Wanted::by(setting, self.config.copies))
    }

    /// What the setting of the cluster wants for a large blob.
    pub(super) fn usually_wanted(&self) -> Wanted {
        Upkeep::usually_wanted(self.upkeep.as_deref(), self.config.copies)
    }
}

impl Context<'_> {
    /// A version was written without all of its copies or shards.
    pub(super) fn note_weak_write(&mut self) {
        self.upkeep.iter_mut().for_each(|upkeep| upkeep.state.weak_write = Some(self.now));
    }

    /// A version was written that was to have this many copies.
    pub(super) fn note_written(&mut self, copies: usize, wanted: Copies) {
        if copies < wanted.most()
            && let Some(upkeep) = &mut self.upkeep
            && copies < usual_copies(wanted, self.membership, &upkeep.state.absent_holders)
        {
            upkeep.state.short_writes += 1;
        }
    }

    /// The form for a blob of this length, if that is known. A tombstone has the length 0.
    pub(super) fn wanted(&self, path: &ObjectPath, properties: &Properties, blob_bytes: Option<u64>) -> Wanted {
        match &self.upkeep {
            Some(upkeep) => upkeep.state.settings.wanted(self.config.copies, path, properties, blob_bytes),
            None => Wanted::by(None, self.config.copies),
        }
    }

    pub(super) fn coded_from_bytes(&self) -> u64 {
        self.upkeep.as_ref().map_or(CODED_FROM_BYTES, |upkeep| upkeep.state.settings.coded_from_bytes)
    }

    /// A request has read the settings from the catalog.
    pub(super) fn note_settings(&mut self, settings: Settings) {
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.state.settings.note(self.now, settings);
        }
    }

    /// A request may have changed the settings in the catalog. `change` does what is known to have happened.
    pub(super) fn change_settings(&mut self, change: impl FnOnce(&mut Settings)) {
        let Some(known) = self.upkeep.as_mut().map(|upkeep| &mut upkeep.state.settings) else { return };
        if let Some(mut settings) = known.settings.clone() {
            change(&mut settings);
            known.replace(settings);
        }
        known.doubt(self.now);
    }
}
