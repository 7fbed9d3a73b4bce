//! How long a request waits for data servers that nobody can stand in for.
//!
//! A disk that sleeps needs many seconds to spin up, and looks like a disk that hangs until then. So a request gives up
//! early only where another server can do the work, or if the process is dead: it refuses connections, or its
//! heartbeats have stopped.

use alloc::vec::Vec;
use core::time::Duration;

use super::context::Context;
use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::cluster::config::ApiConfig;
use crate::cluster::health::Symptom;
use crate::cluster::membership::Member;
use crate::cluster::wire::DiskFault;
use crate::http::transfer::TransferFailure;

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
        Symptom::StandsStill | Symptom::Slow | Symptom::Says(DiskFault::Stuck) => true,
        Symptom::Fails(failure) => *failure == TransferFailure::TimedOut,
        Symptom::Says(DiskFault::Broken) => false,
    };
    let ailment = member.health().ailment(now);
    !member.is_of_the_seed()
        && ailment.is_none_or(|ailment| is_late(&ailment.symptom) && now - ailment.since < config.last_patience())
}

/// How long to wait for work that only this server can do.
pub(super) fn timeout_with_the_only(server: &ServerAddress, context: &Context<'_>) -> Duration {
    let is_alive = context.membership.member(server).is_some();
    if is_alive { context.config.last_patience() } else { context.config.short_patience }
}
