//! Where the fragments of a form stay, and where new ones go.
//!
//! A placement is better if it survives the loss of more zones, then machines, then disks. Among equals, the less crowded one is
//! better. That is one order of all placements, so fragments that move to better places never go round in circles.

use alloc::vec::Vec;
use core::cmp::{Ordering, Reverse};

use super::{Form, Situation, guards, matching};
use crate::base::address::ServerAddress;
use crate::redundancy::erasure::Holder;
use crate::redundancy::placement::position;
use crate::redundancy::placement::position::Position;

/// A member of the cluster.
#[derive(Debug, Clone, Copy)]
pub(in crate::api_server::upkeep) struct Site<'a> {
    pub(in crate::api_server::upkeep) position: Position<'a>,
    /// It is neither drained nor given up, so its fragments count.
    pub(in crate::api_server::upkeep) stays: bool,
    /// It was given up as sick, so its fragments do not count, but it may take some again later.
    pub(in crate::api_server::upkeep) may_recover: bool,
    /// `None` if it takes nothing now.
    pub(in crate::api_server::upkeep) free_bytes: Option<u64>,
    /// Other sources are preferred.
    pub(in crate::api_server::upkeep) is_slow: bool,
}

impl<'a> Situation<'a> {
    pub(super) fn stayers(&self) -> Vec<Position<'a>> {
        self.sites.iter().filter(|site| site.stays).map(|site| site.position).collect()
    }

    /// The servers that could have a fragment now or later, even if they are full or sick at the moment.
    pub(super) fn eventual_places(&self) -> Vec<Position<'a>> {
        self.sites.iter().filter(|site| site.stays || site.may_recover).map(|site| site.position).collect()
    }

    /// The servers that would take a fragment of this form.
    pub(super) fn takers(&self, form: Form) -> Vec<Position<'a>> {
        let bytes = form.fragment_bytes(self.size_bytes);
        let with_room = self.sites.iter().filter(|site| site.stays && site.free_bytes >= Some(bytes));
        let answers = |place: &Position<'_>| form.among(&self.awaited).all(|holder| holder.server != *place.address());
        with_room.map(|site| site.position).filter(answers).collect()
    }

    /// The fragments on servers that stay, best place first.
    pub(super) fn staying(&self, form: Form) -> impl Iterator<Item = &Holder> {
        let servers = self.sites.iter().filter(|site| site.stays).map(|site| site.position.address());
        servers.flat_map(move |server| form.among(&self.held).filter(move |holder| holder.server == *server))
    }

    /// The fragments of a form that are worth keeping: different ones, on different servers that stay.
    pub(super) fn kept(&self, form: Form) -> Vec<Holder> {
        let mut all: Vec<_> = self.staying(form).collect();
        all.sort_by_key(|holder| self.wanted_move.is_some_and(|wanted| wanted.from == holder.server));
        let mut keep = matching::one_a_server(all.iter().copied());
        keep.truncate(form.most(self.wanted.copies));
        while let Some((at, twin)) = all.iter().find_map(|twin| Some((self.replaced_by(twin, &keep)?, *twin))) {
            keep[at] = twin.clone();
        }
        keep
    }

    /// The index of a kept fragment that is the same as `twin`, but in a worse place.
    fn replaced_by(&self, twin: &Holder, keep: &[Holder]) -> Option<usize> {
        if keep.iter().any(|kept| kept.server == twin.server) {
            return None;
        }
        let (positions, to) = (self.positions(keep), self.position(&twin.server));
        (0..keep.len()).find(|at| {
            keep[*at].shard == twin.shard && compare_move(Form::from_holder(twin), &positions, *at, to).is_gt()
        })
    }

    /// Places for up to `count` more fragments.
    pub(super) fn new_places(
        &self,
        form: Form,
        keep: &[Holder],
        count: usize,
        is_allowed: impl Fn(&ServerAddress) -> bool,
    ) -> Vec<Position<'a>> {
        let mut takers = self.takers(form);
        takers.retain(|taker| is_allowed(taker.address()));
        let mut all = self.positions(keep.iter().chain(form.among(&self.awaited)));
        let fixed = all.len();
        for _ in 0..count {
            all.extend(position::next(takers.iter().copied(), &all));
        }
        improve(form, &mut all, fixed, &takers);
        takers.retain(|taker| taker.is_among(&all[fixed..]));
        takers
    }

    /// Where the fragments of a form would be, apart from awaited ones. `None` if there is no room for all.
    pub(super) fn completed(&self, form: Form) -> Option<Vec<Position<'a>>> {
        let keep = self.kept(form);
        let missing = self.missing(form, &keep).len();
        let new = self.new_places(form, &keep, missing, |_| true);
        let is_kept = |place: &Position<'_>| keep.iter().any(|holder| holder.server == *place.address());
        (new.len() == missing).then(|| self.stayers().into_iter().filter(is_kept).chain(new).collect())
    }

    /// Whether fragments in these places can be spread well enough to replace the old ones.
    pub(super) fn is_spread<'s>(&'s self, form: Form, mut all: Vec<Position<'s>>, old: &[Holder]) -> bool {
        improve(form, &mut all, 0, &self.takers(form));
        guards::is_spread_over_machines(self, form, &all, old)
    }
}

fn improve<'a>(form: Form, all: &mut [Position<'a>], fixed: usize, targets: &[Position<'a>]) {
    while let Some((at, to)) = better_place(form, all, fixed, targets) {
        all[at] = to;
    }
}

/// The index of a fragment that is better off on one of the targets, and that target. The first `fixed` fragments stay.
pub(super) fn better_place<'a>(
    form: Form,
    all: &[Position<'_>],
    fixed: usize,
    targets: &[Position<'a>],
) -> Option<(usize, Position<'a>)> {
    (fixed..all.len()).find_map(|at| {
        let others = without(all, at);
        let (crowding, neighbours) = (all[at].crowding(&others), on_machine_of(&all[at], &others));
        // This is much cheaper than the comparison, and rules out nearly all.
        let is_emptier =
            |to: &&Position<'a>| to.crowding(&others) < crowding || on_machine_of(to, &others) < neighbours;
        let mut emptier = targets.iter().filter(|to| !to.is_among(all)).filter(is_emptier);
        emptier.find(|to| compare_move(form, all, at, **to).is_gt()).map(|to| (at, *to))
    })
}

/// `Greater` if the placement is better with the fragment of this index on `to`.
pub(in crate::api_server::upkeep) fn compare_move<'a>(
    form: Form,
    all: &[Position<'a>],
    at: usize,
    to: Position<'a>,
) -> Ordering {
    let others = without(all, at);
    let merit = |place: Position<'a>| {
        let spread = form.spread(&[&others[..], &[place]].concat());
        (spread.zones, spread.machines, spread.disks, Reverse(place.crowding(&others)))
    };
    merit(to).cmp(&merit(all[at]))
}

fn without<'a>(all: &[Position<'a>], at: usize) -> Vec<Position<'a>> {
    [&all[..at], &all[at + 1..]].concat()
}

fn on_machine_of(place: &Position<'_>, others: &[Position<'_>]) -> usize {
    others.iter().filter_map(|other| other.hardware.zip(place.hardware)).filter(|(a, b)| a.machine == b.machine).count()
}
