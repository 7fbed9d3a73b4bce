//! The rules for versions that have shards or should have them, after enough time without faults.
//!
//! | checker | the rule |
//! |---|---|
//! | `form_is_wanted` | a version has all of its wanted form on different servers, if there are enough; without a setting, all of some form |
//! | `shards_are_complete` | with too few servers for that, it has as much of one form as there are servers for |
//! | `no_stray_shard` | beside its complete wanted form, nothing is left: no other form, no double, nothing damaged or on a drained server |
//! | `copies_are_noted`, `labels_are_told` | as for [copies](super::upkeep), whose exceptions hold here, too |

use std::collections::BTreeSet;

use lode_core::catalog::HeldBlob;
use lode_core::redundancy::erasure::{Holder, Redundancy, Shard};

use super::upkeep::{Complaint, Server};
use crate::base::node::Node;
use crate::history::NameId;
use crate::history::survival::is_readable;
use crate::world::World;
use crate::world::forms::{Place, listed};

/// How many copies or different shards of this form are on different servers.
fn count_of(form: Redundancy, places: &[Place]) -> usize {
    let of_form = places.iter().filter(|(_, name)| name.shard().map(Shard::code) == form.code());
    let (servers, names): (BTreeSet<Node>, BTreeSet<NameId>) = of_form.copied().unzip();
    if form.code().is_some() { servers.len().min(names.len()) } else { servers.len() }
}

impl World<'_> {
    pub(super) fn is_about_shards(&self, held: &HeldBlob, name: NameId) -> bool {
        self.wanted_form(held).is_some_and(|form| form.code().is_some())
            || held.holders.iter().chain(&held.retired).any(|entry| Holder::from_entry(entry).shard.is_some())
            || self.shards_of(name).any(|shard| !self.copies_that(shard, |_| true).is_empty())
    }

    /// The forms of which these places have something.
    fn forms_in(&self, held: &HeldBlob, places: &[Place]) -> BTreeSet<Redundancy> {
        let copies = Redundancy::Copies(self.copies_by(self.wanted_form(held)).most());
        places.iter().map(|(_, name)| name.shard().map_or(copies, |shard| Redundancy::Code(shard.code()))).collect()
    }

    /// Whether the places have all of one form, or as much as this many servers can hold.
    pub(super) fn has_a_full_form(&self, held: &HeldBlob, places: &[Place], servers: usize) -> bool {
        servers == 0
            || self.forms_in(held, places).into_iter().any(|form| count_of(form, places) >= form.servers().min(servers))
    }

    pub(super) fn complain_of_shards(
        &mut self,
        servers: &[Server],
        held: &HeldBlob,
        name: NameId,
        complaints: &mut Vec<Complaint>,
    ) {
        let (blob, version) = (held.record.blob, held.record.version);
        let (noted, retired) = (self.places_of(blob, &held.holders), self.places_of(blob, &held.retired));
        let sound = self.places_that(name, |file| file.is_durable(self.now) && !file.rotten && !file.is_doubtful);
        if !is_readable(sound.iter().map(|(_, name)| *name)) {
            return;
        }
        let on = |places: &[Place], is: fn(&Server) -> bool| -> Vec<Place> {
            places
                .iter()
                .copied()
                .filter(|(node, _)| servers.iter().any(|server| server.node == *node && is(server)))
                .collect()
        };
        let works = |server: &Server| !server.disk_has_failed;
        let counting = on(&sound, |server| !server.disk_has_failed && !server.draining);
        let all = on(&self.places_that(name, |file| !file.is_doubtful), works);
        let takers = servers.iter().filter(|server| server.takes_objects && !server.draining).count();
        let mut complain = |checker, text: String| {
            let what = format!("version {version} of {} ({blob}) is intact on {}", held.path.key, listed(&sound));
            complaints.push((checker, Node::Catalog, format!("{what}, {text}")));
        };

        let wanted = self.wanted_form(held).map_or_else(|| self.forms_in(held, &sound), |form| [form].into());
        match wanted.iter().find(|form| count_of(**form, &counting) >= form.servers()) {
            Some(form) if all.len() > form.servers() || !on(&retired, works).is_empty() => {
                complain(
                    "no_stray_shard",
                    format!("but {form} is less than {}; retired are {}", listed(&all), listed(&retired)),
                );
            }
            None if wanted.iter().all(|form| form.servers() <= takers) => {
                complain("form_is_wanted", format!("but {takers} servers could have it as {wanted:?}"));
            }
            None if !self.has_a_full_form(held, &sound, takers) => {
                complain("shards_are_complete", format!("but {takers} servers could have a part of it"));
            }
            Some(_) | None => {}
        }

        let (existing, sound) = (self.places_that(name, |_| true), on(&sound, works));
        let are_noted = sound.iter().all(|place| noted.contains(place) || retired.contains(place));
        if !are_noted || !noted.iter().all(|place| existing.contains(place)) {
            complain("copies_are_noted", format!("but recorded on {}", listed(&noted)));
        }
        for (node, name) in sound {
            let label = self.data(node).and_then(|data| data.disk.labels.get(&name));
            if label.is_none_or(|label| (label.version, label.written) != (held.record.version, held.record.written)) {
                complain("labels_are_told", format!("but {name} on {node} has the label {label:?}"));
            }
        }
    }
}
