//! The rules for the moment at which the catalog retires a copy or a shard for another form.
//!
//! | checker | the rule |
//! |---|---|
//! | `new_form_is_complete` | a new code has all its shards, and some of its parity was decoded |
//! | `new_form_is_apart` | each piece is on a server of its own |
//! | `new_form_is_spread` | the pieces survive as many lost machines as the old form, unless no other server would help |

use std::collections::BTreeSet;

use lode_core::base::id::Incarnation;
use lode_core::base::time::Instant;
use lode_core::redundancy::erasure::Shard;

use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::NameId;
use crate::history::survival::{fatal_losses, is_readable};
use crate::plan::Fault;
use crate::plan::kind::Kind;
use crate::world::forms::{Place, listed};
use crate::world::{World, at};

impl World<'_> {
    /// `began` is the beginning of the repair, and `by` its server.
    pub(super) fn watch_conversion(&mut self, retired: Place, keep: &[Place], by: Incarnation, began: Instant) {
        let code_of = |(_, name): &Place| name.shard().map(Shard::code);
        let Some(code) = keep.first().map(code_of).filter(|code| *code != code_of(&retired)) else { return };
        let mut old = self.places_that(retired.1.whole(), |file| {
            let durable = self.history.holdings.get(file.holding).and_then(|held| held.durable);
            !file.rotten && !file.is_doubtful && durable.is_some_and(|since| since < began)
        });
        let held = self.kept_blob(retired.1.whole());
        let noted = held.map(|held| self.places_of(held.record.blob, &held.holders)).unwrap_or_default();
        old.retain(|place| code_of(place) == code_of(&retired) && (noted.contains(place) || *place == retired));
        // At a shared address, the other process may have denied it.
        let is_worth_keeping = old.contains(&retired) && !self.history.shared_addresses.contains(&retired.0);
        if !is_worth_keeping || !is_readable(old.iter().map(|(_, name)| *name)) {
            return;
        }
        self.hit(Point::CheckedConversion);
        let (servers, shards): (BTreeSet<Node>, BTreeSet<NameId>) = keep.iter().copied().unzip();
        let is_decoded = |place: &Place| self.catalog.as_ref().is_some_and(|catalog| catalog.decoded.contains(place));
        let (checker, flaw) = if code.is_some_and(|code| shards.len() < code.total()) {
            ("new_form_is_complete", "shards are missing".to_owned())
        } else if code.is_some() && !keep.iter().any(is_decoded) {
            ("new_form_is_complete", "no parity was decoded".to_owned())
        } else if servers.len() < keep.len() {
            ("new_form_is_apart", "a server has several".to_owned())
        } else if let Some(better) = self.better_server(&old, keep, by, began) {
            ("new_form_is_spread", format!("fewer machines may fail now, although {better} could have one"))
        } else {
            return;
        };
        let text = format!("{} on {} is given up for {}, but {flaw}", retired.1.whole(), listed(&old), listed(keep));
        self.violated(checker, Node::Catalog, text);
    }

    /// If the new form survives fewer lost machines than the old one: a server to which a shard could move to change that.
    fn better_server(&self, old: &[Place], new: &[Place], by: Incarnation, began: Instant) -> Option<Node> {
        // Two processes with one address may tell different machines.
        if new.iter().any(|(node, _)| self.history.shared_addresses.contains(node)) {
            return None;
        }
        let fatal_machines = |places: &[Place]| {
            let on_machines = places.iter().map(|(node, name)| Some((self.hardware_of(*node)?.machine, *name)));
            on_machines.collect::<Option<Vec<_>>>().map(|files| fatal_losses(&files))
        };
        let known: Vec<Node> = self.surely_known(by, began).collect();
        let old: Vec<Place> = old
            .iter()
            .copied()
            .filter(|(node, _)| known.contains(node) || new.iter().any(|(other, _)| other == node))
            .collect();
        let now = fatal_machines(new);
        let helps = |to: Node, from: &Place| {
            let moved: Vec<_> = new.iter().map(|place| if place == from { (to, from.1) } else { *place }).collect();
            fatal_machines(&moved) > now
        };
        let is_weaker = now < fatal_machines(&old);
        let mut free = known.into_iter().filter(|to| is_weaker && new.iter().all(|(node, _)| node != to));
        free.find(|to| new.iter().any(|from| helps(*to, from)))
    }

    /// The data servers that this API server has known since that time, and has no reason to give up. They may be full.
    pub(super) fn surely_known(&self, by: Incarnation, since: Instant) -> impl Iterator<Item = Node> {
        let is_it =
            move |api| self.api(api).and_then(|api| api.machine.as_ref()).is_some_and(|api| api.incarnation() == by);
        let beliefs = self.history.beliefs.iter().filter(move |belief| {
            belief.from < since && !belief.of_the_seed && belief.until.is_none() && is_it(belief.api)
        });
        beliefs.map(|belief| belief.member).filter(|node| {
            let harms = |fault: &Fault| {
                let (one, other) = fault.kind.subject().ends();
                at(fault.from_us) <= self.now
                    && [one, other].contains(node)
                    && !matches!(fault.kind.kind(), Kind::DiskFull | Kind::ShortWrite)
            };
            !self.plan.faults.iter().any(harms) && !self.was_drained(*node)
        })
    }
}
