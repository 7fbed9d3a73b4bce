//! Follows the disks of a store: where each is reached, whether it is filled, and whether writes wait for it.
//!
//! A disk is where the last heartbeat that the [gate](super::gate) has let through says. Its whereabouts are kept when it is
//! gone, so that an operator can be told which folder is missing.

use alloc::vec::Vec;

use super::ApiServer;
use super::halves::{KnownDisk, OwnDisks, works};
use super::messages::versions::VersionOperation;
use super::messages::{ApiEffect, ApiOperation};
use super::readiness::{copies_now, may_take_writes_again};
use crate::base::address::{DiskId, ServerAddress};
use crate::base::id::RequestId;
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::membership::Member;
use crate::cluster::wire::{FolderName, Whereabouts};
use crate::data_server::disk_set::DiskSet;
use crate::redundancy::copies::quorum_of;

impl ApiServer {
    /// Adds a disk that belongs to the cluster, whether or not the catalog lists copies on it. Until it is heard, it counts
    /// as a data server whose heartbeats stopped when this server started. Call this before the first input.
    #[must_use]
    pub fn expecting(mut self, disk: DiskId, folder: FolderName) -> Self {
        if self.membership.miss_from_start(disk.into()) {
            self.disks.insert(disk, KnownDisk { endpoint: None, folder });
            self.keep_up(Instant::START, &mut Effects::new(), |_, context| {
                context.state.absences.expired(context.now, disk.into());
            });
        }
        self
    }

    /// The host and port at which this disk was last heard. `None` if it was not, or if the address is not that of a disk.
    #[must_use]
    pub fn endpoint_of(&self, server: &ServerAddress) -> Option<&ServerAddress> {
        self.disks.get(&server.disk()?)?.endpoint.as_ref()
    }

    /// The folder in which this disk was last heard or is [expected](Self::expecting).
    #[must_use]
    pub fn folder_of(&self, server: &ServerAddress) -> Option<&FolderName> {
        self.disks.get(&server.disk()?).map(|known| &known.folder).filter(|folder| !folder.as_str().is_empty())
    }

    /// A member has told where it is. This must come before all effects that give it work.
    pub(super) fn disk_found(&mut self, disk: DiskId, whereabouts: Whereabouts, effects: &mut Effects<ApiEffect>) {
        let Whereabouts { endpoint, folder } = whereabouts;
        let before = self.disks.insert(disk, KnownDisk { endpoint: Some(endpoint.clone()), folder });
        if before.and_then(|before| before.endpoint).as_ref() != Some(&endpoint) {
            effects.push(ApiEffect::RouteDisk { disk, endpoint: Some(endpoint) });
        }
        if self.disks.len() > self.config.max_members.saturating_mul(2)
            && let Some(disk) =
                self.disks.keys().copied().find(|disk| self.membership.member(&(*disk).into()).is_none())
        {
            self.disks.remove(&disk);
            effects.push(ApiEffect::RouteDisk { disk, endpoint: None });
        }
    }

    /// Takes writes only while more than half of these disks work, or half that include the catalog's. Otherwise the others
    /// could recover a catalog without these writes. Forgotten disks do not count. With a shared catalog, this does nothing.
    #[must_use]
    pub fn on_disks(mut self, set: &DiskSet) -> Self {
        let all = set.disks.keys().filter(|disk| !set.replaced.contains(disk)).map(|disk| (*disk).into()).collect();
        self.own_disks =
            set.catalog.own().map(|own| OwnDisks { all, home: Some(own.disk.into()), serves_old_state: false });
        self
    }

    /// Says that the catalog is mirrored, so that it depends on no single disk. Any half of the disks may then write, unless the
    /// mirror refuses. Call this after [`on_disks`](Self::on_disks).
    #[doc(hidden)]
    #[must_use]
    pub fn with_mirrored_catalog(mut self) -> Self {
        if let Some(disks) = &mut self.own_disks {
            disks.home = None;
        }
        self
    }

    /// Refuses all writes, and serves listings even if the disks remember commits that the catalog lacks. The operator wants
    /// to rescue files without the missing disks. Call this after [`on_disks`](Self::on_disks).
    #[must_use]
    pub fn serving_old_state(mut self) -> Self {
        if let Some(disks) = &mut self.own_disks {
            disks.serves_old_state = true;
        }
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.state.accepts_stale_catalog = true;
        }
        self
    }

    /// Whether the server [serves an old state](Self::serving_old_state). It must then send no events or replicas.
    #[must_use]
    pub fn serves_old_state(&self) -> bool {
        self.own_disks.as_ref().is_some_and(|disks| disks.serves_old_state)
    }

    /// The disk with the only copy of the store's own catalog. `None` if the catalog is mirrored or shared.
    #[doc(hidden)]
    #[must_use]
    pub fn catalog_disk(&self) -> Option<&ServerAddress> {
        self.own_disks.as_ref()?.home.as_ref()
    }

    /// The disk with the catalog's only copy, if it hangs. A mirror drops a copy that hangs, and continues.
    pub(super) fn hung_catalog_disk(&self) -> Option<&ServerAddress> {
        let home = self.catalog_disk()?;
        self.membership.member(home)?.health().has_stuck_disk().then_some(home)
    }

    /// Whether this new disk holds all that it should: it works, and a count has found all copies.
    #[must_use]
    pub fn is_filled(&self, disk: DiskId) -> bool {
        let is_complete = self.upkeep.as_ref().is_some_and(|upkeep| upkeep.has_found_all_copies());
        // Until a disk is given up, its copies may count.
        let is_awaited = |(_, member): (_, &Member)| member.health().sick_by_own_word().is_some();
        is_complete
            && !self.membership.members().any(is_awaited)
            && self.relies_on_catalog()
            && works(&self.membership, &disk.into())
    }

    /// Keeps a write that needs disks which may be spinning up. Returns any other operation.
    pub(super) fn unless_it_waits_for_disks(
        &mut self,
        now: Instant,
        request: RequestId,
        operation: ApiOperation,
    ) -> Option<ApiOperation> {
        let needs_disks = matches!(
            operation,
            ApiOperation::Put { .. }
                | ApiOperation::Version(
                    VersionOperation::Put(_) | VersionOperation::Delete { .. } | VersionOperation::MarkDeleted { .. }
                )
        );
        let has_copies = matches!(operation, ApiOperation::Version(_));
        let Some(until) = needs_disks.then(|| self.disks_are_awaited_until(now, has_copies)).flatten() else {
            return Some(operation);
        };
        self.waiting_writes.until = Some(until);
        self.waiting_writes.writes.push((request, operation));
        None
    }

    /// Starts the waiting writes if the disks respond again, or are no longer waited for.
    pub(super) fn begin_waiting_writes(&mut self, now: Instant, effects: &mut Effects<ApiEffect>) {
        let first = self.waiting_writes.writes.first();
        let has_copies = first.map(|(_, operation)| matches!(operation, ApiOperation::Version(_)));
        self.waiting_writes.until = has_copies.and_then(|has_copies| self.disks_are_awaited_until(now, has_copies));
        if self.waiting_writes.until.is_none() {
            for (request, operation) in core::mem::take(&mut self.waiting_writes.writes) {
                self.requested(now, request, operation, effects);
            }
        }
    }

    /// Until when a write waits, if its usual quorum needs servers whose disks have just become stuck. A disk that has
    /// been stuck for longer than the timeout is not spinning up.
    fn disks_are_awaited_until(&self, now: Instant, has_copies: bool) -> Option<Instant> {
        let takes = |member: &Member| member.accepts_writes() && !(has_copies && member.is_of_the_seed());
        let members = || self.membership.members().map(|(_, member)| member);
        let needed = if has_copies {
            let counts = |member: &Member| takes(member) || may_take_writes_again(member);
            quorum_of(copies_now(now, &self.config, self.usually_wanted().copies, &self.membership, counts))
        } else {
            1
        };
        let lacking = needed - members().filter(|member| takes(member)).take(needed).count();
        let last_needed = lacking.checked_sub(1)?;
        let stuck = members().filter(|member| may_take_writes_again(member));
        let mut since: Vec<Instant> = stuck.filter_map(|member| member.health().sick_by_own_word()).collect();
        since.sort_unstable();
        let until = *since.iter().rev().nth(last_needed)? + self.config.last_patience();
        (until > now).then_some(until)
    }
}
