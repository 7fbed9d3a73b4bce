//! Decides the next step for a blob that has shards, or is to get some. Other blobs only have a [`need`](super::need).
//!
//! The *goal* is the wanted form, if that can be completed now. Otherwise it is the best form that the blob has, so a blob that
//! cannot be converted is still repaired. A *fragment* is a copy or a shard. The first line that fits decides:
//!
//! | the blob                                                       | step                                         |
//! |----------------------------------------------------------------|----------------------------------------------|
//! | cannot be read                                                 | wait, or it is lost                          |
//! | has fragments that did not give its checksum                   | check other sets, then distrust some         |
//! | has no setting, and a weaker form beside a whole code          | give up the [`abandoned`] form               |
//! | has an old form, and the goal passes the [`guards`]            | retire a fragment of the old form            |
//! | lacks fragments of the goal, each on its own server that stays | recode; copy a fragment that is intact       |
//! | has a retired fragment                                         | remove it                                    |
//! | has a damaged or a superfluous fragment                        | retire it                                    |
//! | could be spread better                                         | copy a fragment, which makes one superfluous |
//! | has an old form that the goal can replace                      | check the goal                               |
//! | is to move                                                     | copy a fragment, which makes one superfluous |
//!
//! Nothing is retired until the goal is complete without it. So a shard stays on a drained server while each other server has one.

mod abandoned;
mod evidence;
mod form;
mod guards;
mod matching;
mod places;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

pub(super) use self::evidence::Evidence;
pub(super) use self::form::Form;
pub(super) use self::places::{Site, compare_move};
use crate::base::address::ServerAddress;
use crate::redundancy::erasure::{Holder, Shard, Wanted};
use crate::redundancy::placement::balance::Move;
use crate::redundancy::placement::position::Position;
use crate::redundancy::placement::spread::Spot;

/// What is known about the fragments of one blob, and about the cluster.
#[derive(Debug, Clone)]
pub(super) struct Situation<'a> {
    pub(super) wanted: Wanted,
    pub(super) size_bytes: u64,
    /// Confirmed by their servers, and listed in the catalog.
    pub(super) held: Vec<Holder>,
    /// On silent servers that may come back.
    pub(super) awaited: Vec<Holder>,
    /// They never count again, but are sources of last resort.
    pub(super) retired: Vec<Holder>,
    /// Listed in the catalog, but missing, damaged or wrong.
    pub(super) spoilt: Vec<Holder>,
    pub(super) evidence: &'a Evidence,
    pub(super) wanted_move: Option<&'a Move>,
    /// All members, best place first.
    pub(super) sites: Vec<Site<'a>>,
    /// How many other servers may come back soon, with or without a fragment.
    pub(super) away_servers: usize,
    /// How many servers may take fragments again: members that were given up as sick, and absent holders that are not forgotten.
    pub(super) unavailable_servers: usize,
}

/// What to do next for a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Plan {
    Rest(Rest),
    /// Make these fragments. Without any, this checks the sources.
    Recode {
        from: Vec<Holder>,
        to: Vec<Holder>,
    },
    /// Copy a fragment as it is.
    Copy {
        from: Holder,
        to: Holder,
    },
    /// Treat these fragments as damaged, whatever their servers say.
    Distrust(Vec<Holder>),
    Retire {
        holder: Holder,
        keep: Vec<Holder>,
    },
    Remove(Holder),
}

/// Why there is nothing to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rest {
    Done,
    /// Some fragments are on servers that may come back.
    Patience,
    /// There are too few servers, or they have too little room.
    Room,
    /// Too few fragments are left.
    Lost,
    /// There are enough fragments, but no set of them was found that gives the blob.
    Undecodable,
}

impl Situation<'_> {
    pub(super) fn plan(&self) -> Plan {
        let sources = self.sources();
        if !Form::is_any_readable(&sources) {
            return Plan::Rest(if self.awaited.is_empty() { Rest::Lost } else { Rest::Patience });
        }
        if let Some(plan) = self.evidence.investigate(&sources).or_else(|| self.drop_abandoned_form()) {
            return plan;
        }
        let goal = self.goal();
        let (keep, old) = (self.kept(goal), self.old(goal));
        if let Some(plan) = self.drop_old(goal, &keep, &old) {
            return plan;
        }
        if keep.len() < self.total(goal) {
            return self.complete(goal, &keep);
        }
        self.tidy(goal, &keep)
            .or_else(|| self.spread(goal, &keep))
            .or_else(|| self.prove_replacement(goal, &keep, &old))
            .or_else(|| self.rebalance(goal, &keep))
            .unwrap_or_else(|| Plan::Rest(self.rest(goal)))
    }

    fn rest(&self, goal: Form) -> Rest {
        let is_wanted = self.wanted_form().is_none_or(|wanted| wanted == goal);
        if is_wanted && self.held.iter().all(|holder| goal.has(holder)) {
            Rest::Done
        } else if self.conversion_waits() || self.away_servers > 0 {
            Rest::Patience
        } else {
            Rest::Room
        }
    }

    fn wanted_form(&self) -> Option<Form> {
        self.wanted.is_set.then_some(Form(self.wanted.code))
    }

    /// The servers of a machine that restarts are no members for a while. A new form would be spread without them.
    fn conversion_waits(&self) -> bool {
        let is_wanted = |holder| self.wanted_form() == Some(Form::from_holder(holder));
        self.awaited.iter().any(|holder| is_wanted(holder) || self.site(&holder.server).is_none())
    }

    fn goal(&self) -> Form {
        let wanted = self.wanted_form();
        if let Some(wanted) = wanted.filter(|_| !self.conversion_waits())
            && self.completed(wanted).is_some_and(|all| self.is_spread(wanted, all, &self.old(wanted)))
        {
            return wanted;
        }
        let all = [&self.held[..], &self.awaited, &self.retired].concat();
        let readable = Form::all_of(&all).filter(|form| form.is_readable(&all));
        let best =
            readable.max_by_key(|form| (self.completed(*form).is_some(), self.worth(*form), Some(*form) != wanted));
        let Some(best) = best else { unreachable!("the blob can be read") };
        best
    }

    /// What a form is worth once the awaited servers are back.
    fn worth(&self, form: Form) -> usize {
        form.worth(&[&self.held[..], &self.awaited].concat())
    }

    /// How many fragments make a form complete. A small cluster has fewer copies, but never so few that shards were safer.
    fn total(&self, form: Form) -> usize {
        let Form(None) = form else { return form.most(self.wanted.copies) };
        let of_codes = Form::all_of(&self.held).filter(|other| *other != form).map(|code| self.worth(code));
        let servers = self.sites.iter().filter(|site| site.stays).count() + self.away_servers;
        self.wanted.copies.among(of_codes.fold(servers, usize::max))
    }

    /// The fragments of other forms that the goal replaces, in the order in which they go. If it is only a fallback, what is better
    /// than it stays.
    fn old(&self, goal: Form) -> Vec<Holder> {
        let wanted = self.wanted_form();
        let is_replaced = |form| {
            let most = if wanted == Some(form) { 0 } else { goal.worth(&self.kept(goal)) };
            !self.conversion_waits() && (wanted == Some(goal) || self.worth(form) <= most)
        };
        let forms = Form::all_of(&self.held).filter(|form| *form != goal && is_replaced(*form));
        let mut old: Vec<_> = forms.flat_map(|form| form.among(&self.held).cloned()).collect();
        // Those on leaving servers may go while the others have to stay.
        old.sort_by_cached_key(|holder| !self.is_leaving(holder));
        old
    }

    fn drop_old(&self, goal: Form, kept: &[Holder], old: &[Holder]) -> Option<Plan> {
        let holder = old.iter().find(|holder| self.makes_up_for(goal, kept, holder))?.clone();
        let staying: Vec<_> = self.staying(goal).cloned().collect();
        let keep = matching::with_other_shards(kept.to_vec(), &staying);
        let may_go = guards::is_complete_and_verified(&keep, self.total(goal), self.evidence)
            && guards::is_on_different_servers(&keep)
            && guards::is_spread_over_machines(self, goal, &self.positions(&keep), old);
        may_go.then_some(Plan::Retire { holder, keep })
    }

    /// Checks the goal, but only if an old fragment can go afterwards. Otherwise each pass of the copy check would have the blob read
    /// again, and other blobs would wait for that.
    fn prove_replacement(&self, goal: Form, keep: &[Holder], old: &[Holder]) -> Option<Plan> {
        let replaces_any = old.iter().any(|holder| self.makes_up_for(goal, keep, holder));
        if replaces_any && self.is_spread(goal, self.positions(keep), old) { self.prove(keep, keep) } else { None }
    }

    /// Fragments on sick servers are not counted, but may be sound. So a goal that is weaker than the setting replaces only a code
    /// that is no better even when it is complete. A fragment on a leaving server also goes, unless the drain waits. Without a
    /// setting, any other fragment may go.
    fn makes_up_for(&self, goal: Form, kept: &[Holder], old: &Holder) -> bool {
        let complete_worth = old.shard.map_or(usize::MAX, |shard| shard.code().parity() + 1);
        let is_as_good = goal.worth(kept) >= complete_worth.min(self.wanted.copies.most());
        is_as_good || if self.is_leaving(old) { !self.drain_waits(goal, kept) } else { !self.wanted.is_set }
    }

    fn is_leaving(&self, holder: &Holder) -> bool {
        self.site(&holder.server).is_none_or(|site| !site.stays)
    }

    /// Whether the goal lacks copies that unavailable servers could take later. A drain must not count the cluster as smaller for them.
    fn drain_waits(&self, goal: Form, kept: &[Holder]) -> bool {
        goal.0.is_none() && self.unavailable_servers > 0 && kept.len() < self.wanted.copies.most()
    }

    /// The fragments to make. Shards that exist nowhere come first. `None` stands for a copy.
    fn missing(&self, form: Form, keep: &[Holder]) -> Vec<Option<Shard>> {
        let there = || keep.iter().chain(form.among(&self.awaited));
        let Form(Some(code)) = form else { return (there().count()..self.total(form)).map(|_| None).collect() };
        let is_missing = |shard: &Option<Shard>| there().all(|holder| holder.shard != *shard);
        let mut missing: Vec<_> = code.shards().map(Some).filter(is_missing).collect();
        missing.sort_by_key(|shard| self.held.iter().any(|holder| holder.shard == *shard));
        missing
    }

    fn complete(&self, goal: Form, keep: &[Holder]) -> Plan {
        let missing = self.missing(goal, keep);
        if missing.is_empty() {
            return Plan::Rest(Rest::Patience);
        }
        let is_clear = |server: &ServerAddress| goal.among(&self.retired).all(|holder| holder.server != *server);
        let mut places = self.new_places(goal, keep, missing.len(), is_clear);
        if places.is_empty() {
            places = self.new_places(goal, keep, missing.len(), |_| true);
        }
        let new = places.iter().zip(missing).map(|(place, shard)| Holder { server: place.address().clone(), shard });
        // The removal of a retired fragment may be on its way, and would hit a new one with the same name.
        let (in_the_way, mut to): (Vec<_>, Vec<_>) = new.partition(|holder| self.retired.contains(holder));
        let Some(first) = to.first().cloned() else {
            return in_the_way.first().map_or(Plan::Rest(Rest::Room), |holder| self.clear(holder));
        };
        let sources = self.sources();
        let is_intact = |holder| self.held.contains(holder) && self.evidence.may_copy(holder);
        let twin = |new: &Holder| sources.iter().find(|holder| holder.shard == new.shard && is_intact(*holder));
        if let Some(from) = twin(&first) {
            return Plan::Copy { from: from.clone(), to: first };
        }
        to.retain(|new| twin(new).is_none());
        self.evidence.untried(&sources).map_or(Plan::Rest(Rest::Undecodable), |from| Plan::Recode { from, to })
    }

    /// Removes a retired fragment from a blob that is not complete, once the others have shown that they are enough.
    fn clear(&self, retired: &Holder) -> Plan {
        if self.evidence.proves_readable(&self.held) {
            return Plan::Remove(retired.clone());
        }
        self.evidence.untried(&self.held).map_or(Plan::Rest(Rest::Room), Plan::check)
    }

    /// Gives up what the complete goal does not need. The only fragment of its kind that stays may have damage that nobody has
    /// found, so it is read first.
    fn tidy(&self, goal: Form, keep: &[Holder]) -> Option<Plan> {
        let surplus = goal.among(&self.held).filter(|holder| !keep.contains(holder) && !self.drain_waits(goal, keep));
        let spoilt = self.spoilt.iter().filter(|holder| !self.may_be_missed(goal, keep, holder));
        let holder = self.retired.iter().chain(spoilt).chain(surplus).next()?.clone();
        let twins: Vec<_> = keep.iter().filter(|kept| kept.shard == holder.shard || keep.len() == 1).cloned().collect();
        let is_at_stake = keep.len() == 1 || !self.spoilt.contains(&holder);
        let is_needed = |twin| is_at_stake && !self.evidence.is_copy_of(twin, &holder);
        if matches!(&twins[..], [twin] if is_needed(twin))
            && let Some(check) = self.prove(&twins, keep)
        {
            return Some(check);
        }
        Some(if self.retired.contains(&holder) {
            Plan::Remove(holder)
        } else {
            Plan::Retire { holder, keep: keep.to_vec() }
        })
    }

    /// Whether a spoilt fragment is of a form that would be better than the goal, which does not make up for it. The fragment may be
    /// sound after all: the process that gets its removal need not be the one that has denied it.
    fn may_be_missed(&self, goal: Form, keep: &[Holder], spoilt: &Holder) -> bool {
        let worth = || Form::from_holder(spoilt).worth(&[&self.held[..], &self.awaited, &self.spoilt].concat());
        // As in `old`, a fallback does not replace the wanted form just because it is as good.
        let is_wanted = self.wanted_form() == Some(Form::from_holder(spoilt));
        let is_better = || worth() > goal.worth(keep) || (is_wanted && worth() == goal.worth(keep));
        !goal.has(spoilt) && !self.makes_up_for(goal, keep, spoilt) && is_better()
    }

    /// The next check, unless all these fragments are proven. Parity comes first.
    fn prove(&self, fragments: &[Holder], keep: &[Holder]) -> Option<Plan> {
        let is_open = |holder: &Holder| fragments.contains(holder) && !self.evidence.is_proven(holder);
        let mut others = keep.to_vec();
        others.sort_by_key(|holder| (!is_open(holder), holder.shard.is_some_and(Shard::is_data)));
        let first = others.first().filter(|holder| is_open(holder))?;
        Some(self.evidence.untried_with(first, &others).map_or(Plan::Rest(Rest::Undecodable), Plan::check))
    }

    fn spread(&self, goal: Form, keep: &[Holder]) -> Option<Plan> {
        let (at, to) = places::better_place(goal, &self.positions(keep), 0, &self.takers(goal))?;
        Some(self.relocate(keep, at, to))
    }

    fn rebalance(&self, goal: Form, keep: &[Holder]) -> Option<Plan> {
        let (Move { from, to }, positions) = (self.wanted_move?, self.positions(keep));
        let at = keep.iter().position(|holder| holder.server == *from)?;
        let to = self.takers(goal).into_iter().find(|taker| taker.address() == to && !taker.is_among(&positions))?;
        compare_move(goal, &positions, at, to).is_ge().then(|| self.relocate(keep, at, to))
    }

    /// Begins to move the fragment with this index.
    fn relocate(&self, keep: &[Holder], at: usize, to: Position<'_>) -> Plan {
        let from = keep[at].clone();
        let check = if self.evidence.may_copy(&from) { None } else { self.prove(&keep[at..=at], keep) };
        check.unwrap_or_else(|| Plan::Copy { to: Holder { server: to.address().clone(), shard: from.shard }, from })
    }

    /// All that can be read, best first. Copies and data shards need no decoding.
    fn sources(&self) -> Vec<Holder> {
        let mut sources = [&self.held[..], &self.retired].concat();
        sources.sort_by_cached_key(|holder| {
            (self.retired.contains(holder), self.site(&holder.server).is_none_or(|site| site.is_slow), holder.shard)
        });
        sources
    }

    fn site(&self, server: &ServerAddress) -> Option<&Site<'_>> {
        self.sites.iter().find(|site| site.position.address() == server)
    }

    fn position<'s>(&'s self, server: &'s ServerAddress) -> Position<'s> {
        self.site(server).map_or_else(|| Spot { address: server, zone: None }.into(), |site| site.position)
    }

    fn positions<'s>(&'s self, holders: impl IntoIterator<Item = &'s Holder>) -> Vec<Position<'s>> {
        holders.into_iter().map(|holder| self.position(&holder.server)).collect()
    }
}

impl Plan {
    const fn check(from: Vec<Holder>) -> Self {
        Self::Recode { from, to: Vec::new() }
    }
}

fn count_distinct<T: Ord>(values: impl Iterator<Item = T>) -> usize {
    values.collect::<BTreeSet<_>>().len()
}
