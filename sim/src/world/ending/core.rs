//! The rules for the healthy core at the end of a run in which other servers have permanent faults.
//!
//! | checker | the rule |
//! |---|---|
//! | `core_answers_promptly` | no request waits long for a server that does not do its part, if another can do it ([`Demands::prompt`]) |
//! | `core_takes_writes` | a write succeeds if the core is large enough for a quorum |
//! | `core_has_copies` | a version with an intact copy in the core has all its copies, or as many as there are servers for |
//! | `core_repairs_promptly` | these copies are complete in time ([`Demands::prompt_repair`]) |
//!
//! The rules `calm_versions` and `calm_end` check that every object with a copy in the core can be read.

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::base::time::Instant;
use lode_core::object::Bucket;
use lode_core::redundancy::copies::Copies;

use super::upkeep::Complaint;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::survival::is_readable;
use crate::history::{Asked, Call, Holding, NameId, Outcome};
use crate::plan::{Ability, Demands, Fault, FaultKind};
use crate::world::World;
use crate::world::forms::listed;

/// A waiting read asks the catalog for new holders this often.
const NOTICES_REPAIR: Duration = Duration::from_secs(2);

impl World<'_> {
    /// Whether this server has a permanent fault.
    pub(crate) fn is_outside(&self, node: Node) -> bool {
        self.history.outside.contains(&node)
    }

    /// Whether this server belongs to the healthy core. A second process at an address does so only while it runs: it never starts
    /// again after its fault, and nobody can read its disk.
    fn is_in_core(&self, node: Node) -> bool {
        let is_ended_twin = self.twins.contains_key(&node) && self.run_of(node).is_none();
        !self.is_outside(node) && !is_ended_twin
    }

    /// Checks one of the last calls through the core after it has ended.
    pub(super) fn check_core_call(&mut self, call: usize) {
        let Some(call) = self.history.calls.get(call).cloned() else { return };
        let Some(ended) = call.ended else { return };
        self.hit(Point::CheckedCore);
        let (took, mut limit) = (ended - call.began, self.longest_core_call());
        let is_write = matches!(call.asked, Asked::Put { .. });
        // A live server that may have the only copy gets its full time, after all servers were asked for another one.
        let full_wait = self.api_config.short_patience + self.api_config.last_patience();
        let in_core_after = if self.has_catalog() {
            self.core_can_send_after(&call)
        } else {
            self.core_holds(call.name).then_some(Duration::ZERO)
        };
        if !is_write {
            limit += match in_core_after {
                Some(Duration::ZERO) => Duration::ZERO,
                Some(repaired_after) => full_wait.min(repaired_after + NOTICES_REPAIR),
                None => full_wait,
            };
        }
        // Some bodies cannot be retried with another server: an upload that is not buffered, and a download from the
        // only copy that has already begun.
        let can_go_elsewhere = if is_write {
            // If the core is full, the API server waits for the others.
            self.plan.cluster.held_body_bytes > 0 && self.core_has_quorum() && self.has_room()
        } else {
            let has_copies = self.has_catalog() && self.usual_copies().most() > 1;
            let can_continue =
                call.outcome != Outcome::CutBody || (has_copies && in_core_after == Some(Duration::ZERO));
            can_continue && !self.has_one_known_copy(&call) && !self.most_are_outside()
        };
        if self.plan.demands.prompt && can_go_elsewhere && took > limit {
            let text = format!(
                "{:?} took {took:?} instead of at most {limit:?}, with the outcome: {}",
                call.asked, call.outcome
            );
            self.violated("core_answers_promptly", call.server, text);
        }
        if is_write && call.outcome != Outcome::Stored && self.promises_writes() {
            let text = format!("a write failed, although the core is large enough: {}", call.outcome);
            self.violated("core_takes_writes", call.server, text);
        }
    }

    /// How long after the beginning of the call the core first had an intact copy or enough shards of the current version.
    /// A repair may bring them while the call waits for the only other holder. `None` if the core lacks them now.
    fn core_can_send_after(&mut self, call: &Call) -> Option<Duration> {
        let key = format!("o{}", call.name.0);
        let versions = self.kept_blobs().into_iter().filter(|held| held.path.key.as_str() == key);
        let current = versions.max_by_key(|held| held.record.version).map(|held| self.blob_id(held.record.blob));
        let blob = current.filter(|blob| self.is_readable_in_core(*blob))?;
        let in_core =
            self.history.holdings.iter().filter(|held| held.name.whole() == blob && self.is_in_core(held.node));
        let is_readable_at = |at: &Instant| {
            let is_sound = |held: &&Holding| [held.until, held.rotten].into_iter().flatten().all(|end| end > *at);
            is_readable(in_core.clone().filter(|held| held.from <= *at).filter(is_sound).map(|held| held.name))
        };
        let arrivals = in_core.clone().map(|held| held.from.max(call.began));
        arrivals.filter(is_readable_at).min().map(|at| at - call.began)
    }

    fn is_readable_in_core(&self, blob: NameId) -> bool {
        is_readable(
            self.sound_places(blob).into_iter().filter(|(node, _)| self.is_in_core(*node)).map(|(_, name)| name),
        )
    }

    /// The copies of a small object of a plain client.
    fn usual_copies(&self) -> Copies {
        let settings = self.settings_since(self.now).next();
        self.copies_by(settings.and_then(|all| all.buckets.get(&Bucket::objects()).copied().or(all.cluster)))
    }

    /// Whether only the core has the object, in a cluster without a catalog. Otherwise a read may go to another holder,
    /// or wait for a server that may be one.
    fn core_holds(&self, name: NameId) -> bool {
        let copies = self.sound_copies(name);
        // A server does not know that its copy is damaged before it reads it.
        let mut faults = self.plan.faults.iter();
        let may_claim_one =
            faults.any(|fault| matches!(fault.kind, FaultKind::BitRot { node } if self.is_outside(node)));
        !copies.is_empty() && !may_claim_one && copies.iter().all(|node| !self.is_outside(*node))
    }

    /// Whether an API server that sees which data servers do not work concludes that it is at fault itself.
    fn most_are_outside(&self) -> bool {
        let outside = self.history.outside.iter().filter(|node| matches!(node, Node::Data(_))).count();
        2 * outside > usize::from(self.plan.cluster.datas)
    }

    /// Whether a call read a version with one copy, or one that was written with a quorum of one copy, so recently that
    /// the catalog may not know the others yet.
    fn has_one_known_copy(&self, call: &Call) -> bool {
        let (Outcome::Body(body), Some(catalogued)) = (&call.outcome, &self.history.catalog) else { return false };
        let commit = catalogued.commits.iter().rfind(|commit| commit.content == body.content);
        commit.is_some_and(|commit| {
            let is_recent = call.began - commit.at < self.longest_calm_read() + self.api_config.short_patience;
            commit.holders.len() < 2 && (is_recent || self.usual_copies().most() == 1)
        })
    }

    /// How many servers answer requests, but never move a body.
    fn servers_without_bodies(&self) -> u32 {
        let moves_no_bodies = |fault: &&Fault| fault.is_lasting() && matches!(fault.kind, FaultKind::NoBodies { .. });
        u32::try_from(self.plan.faults.iter().filter(moves_no_bodies).count()).unwrap_or(u32::MAX)
    }

    /// Time limit of a call that servers outside the core may delay.
    fn longest_core_call(&self) -> Duration {
        // A body that stands still is fetched elsewhere after two fifths of this time. The first read after the faults may
        // meet each server that sends no bodies, and waits up to half a second for each other one outside the core. If no
        // copy can be read, all data servers are asked, and the silent ones have time to answer.
        let stalls = self.servers_without_bodies();
        let outside = u32::try_from(self.history.outside.len()).unwrap_or(u32::MAX);
        let one_stall = self.api_config.short_patience * 2 / 5;
        let stall = one_stall.max(one_stall * stalls + Duration::from_millis(500) * outside.saturating_sub(stalls));
        // The question follows when the holders are found sick, which takes a second.
        let asking = Duration::from_secs(1) + self.api_config.timing.locate_deadline();
        let promised = self.longest_calm_read() + Duration::from_micros(Demands::PROMPT_US).max(stall).max(asking);
        if self.has_catalog() {
            return promised;
        }
        // Without a catalog there is one copy, and a write goes to one server after the other. Each one that does not
        // work may take its full time. A read waits for all answers to its query.
        promised + self.api_config.timing.locate_deadline() + self.api_config.short_patience * outside
    }

    /// Whether writes must succeed: the core has room for a quorum of the copies, and the limit on attempts is high
    /// enough to skip all servers outside the core.
    fn promises_writes(&self) -> bool {
        let cluster = &self.plan.cluster;
        let outside = u32::try_from(self.history.outside.len()).unwrap_or(u32::MAX);
        let was_set_back = self.history.catalog.as_ref().is_some_and(|catalogued| catalogued.set_back.is_some());
        self.core_has_quorum()
            && self.has_room()
            && self.is_patient()
            && cluster.max_attempts > outside
            && cluster.held_body_bytes > 0
            && !was_set_back
    }

    /// Whether the core has room for a quorum of the copies.
    fn core_has_quorum(&self) -> bool {
        let (cluster, copies) = (&self.plan.cluster, self.usual_copies());
        let takes = self.core_with_copies().iter().filter(|server| server.takes_objects && !server.draining).count();
        let wanted = match copies {
            Copies::Exactly(copies) => copies,
            Copies::UpTo(copies) => copies.min(usize::from(cluster.datas)),
        };
        let quorum = if self.has_catalog() { wanted / 2 + 1 } else { 1 };
        takes >= quorum
    }

    /// Finds versions with an intact copy in the core but too few copies. If at least half of the data servers are
    /// outside, nothing is promised, because the core cannot tell which side is the healthy one.
    pub(super) fn complaints_of_core(&mut self) -> Vec<Complaint> {
        let core: BTreeSet<Node> = self.core_with_copies().into_iter().map(|server| server.node).collect();
        let takers = self.core_with_copies().iter().filter(|server| server.takes_objects && !server.draining).count();
        if 2 * core.len() <= usize::from(self.plan.cluster.datas) {
            return Vec::new();
        }
        let outside = &self.history.outside;
        let is_stuck = |node: &Node| self.plan.ability(*node) == Some(Ability::Stuck);
        if !self.plan.demands.stuck_is_gone && outside.iter().any(is_stuck) {
            // The API servers keep asking the stuck server whether it holds a copy, so they never replace the copy.
            return Vec::new();
        }
        let mut complaints = Vec::new();
        for held in self.kept_blobs() {
            let name = self.blob_id(held.record.blob);
            if self.is_about_shards(&held, name) {
                let mut places = self.places_of(held.record.blob, &held.holders);
                places.retain(|(node, _)| !core.contains(node));
                places.extend(self.sound_places(name));
                places.retain(|(node, _)| core.contains(node) || self.counts_outside(*node));
                if self.is_readable_in_core(name) && !self.has_a_full_form(&held, &places, takers) {
                    let text = format!(
                        "{} is on {}, but {takers} of {core:?} could have a part",
                        held.record.blob,
                        listed(&places)
                    );
                    complaints.push(("core_has_copies", Node::Catalog, text));
                }
                continue;
            }
            let sound = self.sound_copies(name);
            let in_core = sound.iter().filter(|node| core.contains(node)).count();
            // Nobody can see that a disk was replaced if its server does not do what it is asked to.
            let noted = held.holders.iter().map(|holder| self.owner_of(holder));
            let outside: BTreeSet<Node> =
                sound.iter().copied().chain(noted).filter(|node| !core.contains(node)).collect();
            let counting = in_core + outside.into_iter().filter(|node| self.counts_outside(*node)).count();
            let wanted = self.copies_by(self.wanted_form(&held)).among(core.len()).min(takers);
            if in_core > 0 && counting < wanted {
                let (version, key) = (held.record.version, &held.path.key);
                let text =
                    format!("version {version} of {key} is on {sound:?}, but {wanted} of {core:?} could have it");
                complaints.push(("core_has_copies", Node::Catalog, text));
            }
        }
        complaints
    }

    /// Whether the API servers may count a copy on this server, which is outside the core.
    fn counts_outside(&self, node: Node) -> bool {
        match self.plan.ability(node) {
            Some(Ability::Poor) => true,
            // A single API server has no second opinion that this server is stuck, unless the server itself reports a
            // failed disk. So it may still count the copy.
            Some(Ability::Stuck) => {
                (1..=self.plan.cluster.apis).filter(|api| !self.is_outside(Node::Api(*api))).count() < 2
            }
            Some(Ability::Silent) | None => false,
        }
    }

    /// Checks how long the repair took. Called when all copies are complete, or when the time for that is over.
    pub(super) fn check_repair_time(&mut self, since: Instant) {
        let Some(setup) = self.upkeep_setup().filter(|_| self.plan.demands.prompt_repair) else { return };
        let bytes_per_second = setup.repair_bytes_per_second.min(self.plan.pace.bytes_per_ms.saturating_mul(1000));
        let copying_us = self.put_bytes().saturating_mul(3_000_000) / bytes_per_second.max(1);
        let limit = Duration::from_micros(setup.repair_after_us + copying_us + Demands::REPAIR_SLACK_US);
        // The run also waits for scrubs, which may end much later.
        let took = self.lacked_copies_at.unwrap_or(since) - since;
        if took > limit && !self.history.outside.is_empty() {
            let text = format!("it took {took:?} until all copies were complete, instead of at most {limit:?}");
            self.violated("core_repairs_promptly", Node::Catalog, text);
        }
    }
}

/// These tests break each rule on purpose, with a fault that is not in the plan, so that the promises do not account
/// for it.
#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node::Node::{Api, Data};
    use crate::base::trace::Keep;
    use crate::plan::{CatalogSetup, FOREVER_US, FaultKind, Plan};
    use crate::scenario::Story;
    use crate::world::at;

    const NOTHING: Demands = Demands { prompt: false, stuck_is_gone: false, prompt_repair: false };

    /// Four data servers, one of which is killed for good.
    fn plan(demands: Demands) -> Plan {
        let story = Story::new(2, 4).with_catalog(CatalogSetup::kept_up()).at(7.0).put(Api(1), 1, 1000);
        // So many objects that the server which is killed has some of them.
        let story = (2..=8).fold(story.at(7.5), |story, name| story.put(Api(1), name, 1000));
        let story = story.fault_for_ever(10.0, FaultKind::Kill { node: Data(1) });
        Plan { demands, ..story.plan() }
    }

    /// The checkers that fail in a run with these hidden faults, which begin at second 9.
    fn found(plan: &Plan, hidden: impl IntoIterator<Item = FaultKind>) -> BTreeSet<&'static str> {
        let mut world = World::new(plan, Keep::Nothing);
        for (index, fault) in hidden.into_iter().enumerate() {
            world.faults.begin(1000 + index, at(FOREVER_US), &fault);
        }
        world.run().violations.into_iter().map(|violation| violation.checker).collect()
    }

    #[test]
    fn a_sound_core_passes() {
        assert_eq!(found(&plan(Demands::MET), []), BTreeSet::new());
    }

    #[test]
    fn a_core_that_keeps_clients_waiting_is_caught() {
        let slow = FaultKind::SlowLink { node: Api(2), up_to_us: 100_000_000 };
        assert!(found(&plan(Demands::ALL), [slow.clone()]).contains("core_answers_promptly"));
        assert!(!found(&plan(NOTHING), [slow]).contains("core_answers_promptly"));
    }

    #[test]
    fn a_core_that_takes_no_writes_is_caught() {
        let refused = [2, 3, 4].map(|number| FaultKind::Refused { node: Data(number) });
        assert!(found(&plan(Demands::MET), refused).contains("core_takes_writes"));
    }

    #[test]
    fn copies_that_are_not_made_anew_are_caught() {
        // The repair delay is so long that nothing is ever copied.
        let plan = plan(Demands::ALL);
        let mut world = World::new(&plan, Keep::Nothing);
        if let Some(upkeep) = &mut world.api_config.upkeep {
            upkeep.repair_after = Duration::from_secs(24 * 60 * 60);
        }
        let found: BTreeSet<_> = world.run().violations.into_iter().map(|violation| violation.checker).collect();
        assert!(found.contains("core_has_copies") && found.contains("core_repairs_promptly"), "{found:?}");
    }
}
