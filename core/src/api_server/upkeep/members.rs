//! What the upkeep does when data servers come, go, or stay sick.

use alloc::vec::Vec;
use core::time::Duration;

use super::Tasks;
use super::context::UpkeepContext;
use super::state::DrainSweeps;
use super::task::Task;
use super::telling::Telling;
use crate::base::address::ServerAddress;
use crate::cluster::membership::Trust;
use crate::redundancy::placement::domains::Domains;

/// How long a member may report damage before it is looked at again. The pauses then double.
const DAMAGE_PAUSE: Duration = Duration::from_secs(20);
/// The shortest pause between two sweeps of a draining member. The pauses then double.
const DRAIN_SWEEP_PAUSE: Duration = Duration::from_secs(20);

impl Tasks {
    /// A data server was removed from the members because its heartbeats stopped.
    pub(in crate::api_server) fn expired(&mut self, server: ServerAddress, context: &mut UpkeepContext<'_>) {
        // With fewer servers than copies or shards, new versions lack some. Only a count finds these.
        let mut takers =
            context.membership.members().filter(|(_, member)| member.accepts_writes() && !member.is_of_the_seed());
        match takers.nth(context.most_holders().saturating_sub(1)) {
            Some(_) => self.check.misses(server.clone(), context.now, context.now + context.config.timing.expiry()),
            None => self.check.figures_change(context.now),
        }
        self.telling.forget(&server);
        context.state.drain_sweeps.remove(&server);
        context.state.damaged.remove(&server);
        if context.state.sick.forget(&server) {
            context.state.absences.expired_given_up(server);
        } else {
            context.state.absences.expired(context.now, server);
        }
    }

    /// A data server has joined, has come back after it was removed, or has restarted.
    pub(in crate::api_server) fn joined(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        context.state.last_commits.has_come(server);
        self.newcomers.joined(server, context);
        self.catalog.joined(server, context);
        let was_given_up = context.state.absences.has_given_up(server);
        let somebody_was_missed = context.state.absences.is_anybody_missed();
        context.state.absences.heard(server);
        context.state.absent_holders.remove(server);
        let details = context.membership.member(server).and_then(|member| member.details());
        let process = details.map(|details| details.incarnation);
        let is_the_same = process.is_some() && context.state.processes.get(server).copied() == process && !was_given_up;
        let is_unnoticed = is_the_same && self.check.is_back_in_time(server);
        if !is_unnoticed && (somebody_was_missed || self.check.last().is_some_and(|last| last.tally.short > 0)) {
            self.check.figures_change(context.now);
        }
        if is_the_same {
            // It is the same process, so only its heartbeats were lost for a while. It still holds the same blobs.
            return;
        }
        if self.check.has_met_codes() || self.has_other_places(context) {
            self.check.figures_change(context.now);
        }
        if let Some(process) = process {
            if context.state.processes.len() >= context.config.max_members {
                context.state.processes.pop_first();
            }
            context.state.processes.insert(server.clone(), process);
        }
        self.telling.forget(server);
        self.check.schedule_server(server.clone());
        self.sweep.schedule_server(server.clone());
    }

    /// Whether copies can be spread differently than they were counted, for example because there is a new machine.
    fn has_other_places(&self, context: &UpkeepContext<'_>) -> bool {
        self.check.least_spread(context.now, context.membership).flatten().is_some_and(|counted| {
            let best: Vec<_> = context.membership.sampler().furthest_apart().take(context.most_holders()).collect();
            Domains::at_least(&best) != counted
        })
    }

    /// A data server no longer belongs to the cluster, so nobody waits for its copies.
    pub(in crate::api_server) fn forgotten(&mut self, server: ServerAddress, context: &mut UpkeepContext<'_>) {
        context.state.absences.heard(&server);
        context.state.absent_holders.remove(&server);
        // A drained server is still a member, and one of another store is only dismissed.
        if context.membership.member(&server).is_none() && context.membership.is_forgotten(&server) {
            self.check.schedule_lost_server(server, context.now);
        } else {
            self.check.schedule_server(server);
        }
        self.check.figures_change(context.now);
    }

    /// Copies on this server must be replaced elsewhere, because it is being drained or has found damage.
    pub(in crate::api_server) fn is_to_be_moved(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        self.check.schedule_server(server.clone());
        context.state.damaged.remove(server);
        // At its end, `lode drain` asks this server whom to tell. It may not have heard of those that joined after it.
        let leaves = context.is_asked(server) && !context.stays(server);
        if let Some(catalog) = context.state.last_commits.catalog().filter(|_| leaves) {
            context.tell_of_servers(Telling::ID, server.clone(), catalog);
        }
    }

    /// A sick member gets a probe. While the bus is down, this is the only occasion to review a dead one: it sends no
    /// heartbeats, and does not expire either.
    pub(in crate::api_server) fn is_probed(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        if !context.membership.is_bus_up() {
            self.review(server, context);
            self.wake(context);
        }
    }

    /// Treats a member that has been sick for long enough as gone, until it recovers. Each of its heartbeats calls this.
    pub(in crate::api_server) fn review(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        if context.membership.trust(context.now, server) == Trust::Healthy {
            self.check.works(server, context.now);
        }
        self.follow_damage(server, context);
        self.follow_drain(server, context);
        let found_since = context.membership.found_sick_since(server);
        context.state.agreement.finds(server, found_since.is_some());
        // Like a silent server, a sick one gets some time to recover before all blobs are counted without it.
        if let Some(since) = context.membership.confirmed_sick_since(server).or(found_since)
            && since + context.config.timing.expiry() <= context.now
        {
            self.check.has_failed(since, context.now);
        }
        let Some((gone_at, word)) = context.gone_at(server, found_since) else {
            if context.state.sick.forget(server) {
                self.catalog.joined(server, context);
                self.check.schedule_server(server.clone());
                self.sweep.schedule_server(server.clone());
                self.check.figures_change(context.now);
            }
            return;
        };
        if gone_at > context.now {
            return;
        }
        if !context.state.queue.has_repairs() && self.check.has_checked_servers() {
            context.state.sick.all_are_replaced();
        }
        if context.state.sick.gives_up(server, context.membership.len(), word) {
            self.check.schedule_server(server.clone());
            self.check.figures_change(context.now);
        }
    }

    /// A drain moves the copies that the catalog lists. Only a sweep finds the others, such as those on a disk that was away
    /// while the catalog was rebuilt.
    fn follow_drain(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        if !context.is_draining(server) {
            context.state.drain_sweeps.remove(server);
            return;
        }
        if context.state.queue.has_repairs() || !self.check.has_checked_servers() {
            return;
        }
        let now = context.now;
        let sweeps =
            context.state.drain_sweeps.entry(server.clone()).or_insert(DrainSweeps { first_at: now, next_at: now });
        if sweeps.next_at <= now {
            sweeps.next_at = now + (now - sweeps.first_at).max(DRAIN_SWEEP_PAUSE);
            self.sweep.schedule_server(server.clone());
        }
    }

    /// Damage makes reads fail, so its server may be sick just when the repair comes. That repair may also take the copy off the
    /// catalog's list. Then only a count misses it, and only a sweep finds it.
    fn follow_damage(&mut self, server: &ServerAddress, context: &mut UpkeepContext<'_>) {
        if context.live(server).is_none_or(|member| member.damaged_blobs() == 0) {
            // The damaged copies may have turned out to be intact, so that no repair starts a new count.
            let had_damage = context.state.damaged.remove(server).is_some();
            if had_damage && self.check.last().is_some_and(|last| last.tally.short > 0) {
                self.check.figures_change(context.now);
            }
            return;
        }
        let now = context.now;
        let (since, again_at) = context.state.damaged.entry(server.clone()).or_insert((now, now + DAMAGE_PAUSE));
        if *again_at <= now && !context.state.queue.has_repairs() {
            *again_at = now + (now - *since);
            self.check.figures_change(now);
            self.sweep.schedule_server(server.clone());
        }
    }
}
