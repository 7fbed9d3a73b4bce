//! What one repair has learned by reading, and how it finds a wrong shard.
//!
//! A wrong shard has a valid checksum of its own, so only the checksum of the whole blob shows that one of `k` is wrong. It is in
//! each set that fails. So the next set is made of the shards that have failed least often.
//!
//! | a fragment is | in a set that matches | in a set that does not | the only unproven one of such a set |
//! |---------------|-----------------------|------------------------|-------------------------------------|
//! | unknown       | → proven              | → suspect              | -                                   |
//! | suspect       | → proven              | stays                  | → wrong, once another set matches   |
//! | proven        | stays                 | stays                  | -                                   |

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{Form, Plan, Rest};
use crate::redundancy::erasure::{Holder, Shard};

/// Each try reads the whole blob. This is enough for all sets of 6+2, and for one wrong shard of any code.
const MOST_MISMATCHES: usize = 32;

#[derive(Debug, Clone, Default)]
pub(in crate::api_server::upkeep) struct Evidence {
    proven: BTreeSet<Holder>,
    suspects: BTreeSet<Holder>,
    mismatches: Vec<Vec<Holder>>,
    /// The source of each fragment that was copied.
    origins: BTreeMap<Holder, Holder>,
    has_distrusted: bool,
}

impl Evidence {
    /// These sources gave the blob, and these fragments were made of it. New parity has yet to show that it decodes.
    pub(in crate::api_server::upkeep) fn matched(&mut self, from: &[Holder], to: &[Holder]) {
        to.iter().for_each(|holder| self.forget(holder));
        self.suspects.retain(|holder| !from.contains(holder));
        self.proven.extend(from.iter().chain(to.iter().filter(|new| new.shard.is_none_or(Shard::is_data))).cloned());
    }

    pub(in crate::api_server::upkeep) fn mismatched(&mut self, from: Vec<Holder>) {
        // Then one of them has changed.
        if from.iter().all(|holder| self.is_proven(holder)) {
            self.proven.retain(|holder| !from.contains(holder));
        }
        self.suspects.extend(from.iter().filter(|holder| !self.proven.contains(holder)).cloned());
        self.mismatches.push(from);
    }

    pub(in crate::api_server::upkeep) fn copied(&mut self, from: Holder, to: Holder) {
        self.forget(&to);
        self.origins.insert(to, from);
    }

    pub(in crate::api_server::upkeep) fn distrust(&mut self, holder: &Holder) {
        self.has_distrusted = true;
        self.forget(holder);
    }

    /// A duplicate of a wrong fragment may be wrong, too. Recoding checks the content, and copying does not.
    pub(super) fn may_copy(&self, holder: &Holder) -> bool {
        !self.has_distrusted || self.is_proven(holder)
    }

    /// This fragment is damaged, or was replaced.
    pub(in crate::api_server::upkeep) fn forget(&mut self, holder: &Holder) {
        self.proven.remove(holder);
        self.suspects.remove(holder);
        self.mismatches.retain(|set| !set.contains(holder));
        self.origins.retain(|to, from| to != holder && from != holder);
    }

    pub(super) fn is_proven(&self, holder: &Holder) -> bool {
        self.proven.contains(holder)
    }

    pub(super) fn is_copy_of(&self, holder: &Holder, origin: &Holder) -> bool {
        self.origins.get(holder) == Some(origin)
    }

    pub(super) fn proves_readable(&self, holders: &[Holder]) -> bool {
        Form::is_any_readable(&holders.iter().filter(|holder| self.is_proven(holder)).cloned().collect::<Vec<_>>())
    }

    /// The next step, while any of these sources is suspect. None is blamed unless the blob can be read without it.
    pub(super) fn investigate(&self, sources: &[Holder]) -> Option<Plan> {
        sources.iter().find(|holder| self.suspects.contains(holder))?;
        let failures = |holder: &Holder| self.mismatches.iter().filter(|set| set.contains(holder)).count();
        let mut sources = sources.to_vec();
        sources.sort_by_cached_key(|holder| (!self.is_proven(holder), failures(holder)));
        if !self.proves_readable(&sources) {
            return Some(self.untried(&sources).map_or(Plan::Rest(Rest::Undecodable), Plan::check));
        }
        let suspects: Vec<_> = sources.iter().filter(|holder| self.suspects.contains(holder)).cloned().collect();
        let is_convicted = |suspect: &Holder| {
            self.mismatches.iter().any(|set| set.iter().filter(|holder| !self.is_proven(holder)).eq([suspect]))
        };
        let mut open = suspects.iter().filter(|suspect| !is_convicted(suspect));
        let next = open.find_map(|suspect| self.untried_with(suspect, &sources));
        Some(next.map_or(Plan::Distrust(suspects), Plan::check))
    }

    /// Enough of these sources for a read, in a set that has not failed. Earlier ones are preferred.
    pub(super) fn untried(&self, sources: &[Holder]) -> Option<Vec<Holder>> {
        sources.iter().find_map(|first| self.untried_with(first, sources))
    }

    /// Such a set with this fragment in it.
    pub(super) fn untried_with(&self, first: &Holder, sources: &[Holder]) -> Option<Vec<Holder>> {
        let form = Form::from_holder(first);
        let tries = self.mismatches.iter().filter(|set| form.is_readable(set)).count();
        let others: Vec<_> = form.among(sources).cloned().collect();
        (tries < MOST_MISMATCHES).then(|| self.fill(form, [first.clone()].into(), &others))?
    }

    fn fill(&self, form: Form, mut set: Vec<Holder>, others: &[Holder]) -> Option<Vec<Holder>> {
        if set.len() == form.needed() {
            set.sort_by_key(|holder| holder.shard);
            return (!self.mismatches.contains(&set)).then_some(set);
        }
        let (next, rest) = others.split_first().filter(|_| form.is_readable(&[&set, others].concat()))?;
        let is_new = set.iter().all(|holder| holder.shard != next.shard);
        let with_next = is_new.then(|| self.fill(form, set.iter().chain([next]).cloned().collect(), rest));
        with_next.flatten().or_else(|| self.fill(form, set, rest))
    }
}
