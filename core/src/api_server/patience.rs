//! How long a request waits for data servers that nobody can stand in for.
//!
//! A disk that sleeps needs many seconds to spin up, and looks like a disk that hangs until then. So a request gives up
//! early only where another server can do the work, or if the process is dead: it refuses connections, or its
//! heartbeats have stopped.

use alloc::vec::Vec;
use core::time::Duration;

use super::ApiServer;
use super::context::Context;
use super::messages::versions::VersionOperation;
use super::messages::{ApiEffect, ApiOperation};
use super::readiness::copies_now;
use crate::base::address::ServerAddress;
use crate::base::id::RequestId;
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::config::ApiConfig;
use crate::cluster::health::Symptom;
use crate::cluster::membership::Member;
use crate::cluster::wire::DiskTrouble;
use crate::http::transfer::TransferFailure;
use crate::redundancy::copies::quorum_of;

/// Writes that wait for disks to respond again. A data server refuses uploads while its disk is stuck.
#[derive(Debug, Clone, Default)]
pub(super) struct WaitingWrites {
    writes: Vec<(RequestId, ApiOperation)>,
    until: Option<Instant>,
}

impl WaitingWrites {
    pub(super) const fn len(&self) -> usize {
        self.writes.len()
    }

    pub(super) const fn next_deadline(&self) -> Option<Instant> {
        self.until
    }

    pub(super) fn forget(&mut self, request: RequestId) {
        self.writes.retain(|(waiting, _)| *waiting != request);
    }
}

impl ApiServer {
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

    /// Until when a write waits, if it cannot do without servers whose disks have just become stuck. A disk that has
    /// been stuck for longer than the patience is not spinning up.
    fn disks_are_awaited_until(&self, now: Instant, has_copies: bool) -> Option<Instant> {
        let takes = |member: &Member| member.accepts_writes() && !(has_copies && member.is_of_the_seed());
        let members = || self.membership.members().map(|(_, member)| member);
        let needed = if has_copies {
            quorum_of(copies_now(now, &self.config, self.usually_wanted().copies, &self.membership, takes))
        } else {
            1
        };
        let lacking = needed - members().filter(|member| takes(member)).take(needed).count();
        let last_needed = lacking.checked_sub(1)?;
        let stuck = members().filter(|member| member.health().has_stuck_disk() && !member.is_draining());
        let mut since: Vec<Instant> = stuck.filter_map(|member| member.health().sick_by_own_word()).collect();
        since.sort_unstable();
        let until = *since.iter().rev().nth(last_needed)? + self.config.last_patience();
        (until > now).then_some(until)
    }
}

/// The search for an object in a cluster without a catalog. It is repeated while a server whose disk may be spinning up
/// has not answered.
#[derive(Debug, Clone, Copy)]
pub(super) struct Search {
    began: Option<Instant>,
    asked_at: Instant,
}

impl Search {
    pub(super) const NEW: Self = Self { began: None, asked_at: Instant::START };

    /// All servers are asked now.
    pub(super) fn asks(&mut self, now: Instant) {
        self.began.get_or_insert(now);
        self.asked_at = now;
    }

    /// Whether to ask again, because these servers have not answered.
    pub(super) fn goes_on<'a>(
        &self,
        mut silent: impl Iterator<Item = &'a ServerAddress>,
        context: &Context<'_>,
    ) -> bool {
        let (now, config) = (context.now, context.config);
        // A query that ends early has met failures and no silence. Repeating it would be a busy loop.
        let has_waited = now - self.asked_at >= config.timing.locate_deadline() / 2;
        let has_time = self.began.is_some_and(|began| now - began < config.last_patience());
        let may_wake = |server| context.membership.member(server).is_some_and(|member| may_wake(member, now, config));
        has_waited && has_time && silent.any(may_wake)
    }
}

/// The silent servers that have expired. The next search would not ask them, but must not end with 404 for that.
pub(super) fn dead(mut silent: Vec<ServerAddress>, context: &Context<'_>) -> Vec<ServerAddress> {
    silent.retain(|server| context.membership.member(server).is_none());
    silent
}

/// Whether the server may only be waiting for its disk. Nobody knows that it has the object, so one that has been
/// silent for long is not waited for: each request for a name that does not exist would wait as well.
fn may_wake(member: &Member, now: Instant, config: &ApiConfig) -> bool {
    let is_late = |symptom: &Symptom| match symptom {
        Symptom::StandsStill | Symptom::Slow | Symptom::Says(DiskTrouble::Stuck) => true,
        Symptom::Fails(failure) => *failure == TransferFailure::TimedOut,
        Symptom::Says(DiskTrouble::Broken) => false,
    };
    let ailment = member.health().ailment(now);
    !member.is_of_the_seed()
        && ailment.is_none_or(|ailment| is_late(&ailment.symptom) && now - ailment.since < config.last_patience())
}

/// How long to wait for work that only this server can do.
pub(super) fn patience_with_the_only(server: &ServerAddress, context: &Context<'_>) -> Duration {
    let is_alive = context.membership.member(server).is_some();
    if is_alive { context.config.last_patience() } else { context.config.short_patience }
}
