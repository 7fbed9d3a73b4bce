//! Tells the copy check what a blob with shards is worth, and whether a repair can do something for it.

use alloc::vec::Vec;

use super::places::sites;
use crate::api_server::readiness::usual_copies;
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::job::{RepairJob, has_shards, size_of};
use crate::api_server::upkeep::plan::{Evidence, Form, Plan, Rest, Situation};
use crate::catalog::{HeldBlob, State};
use crate::object::Properties;
use crate::redundancy::erasure::{Code, Holder, Wanted};
use crate::redundancy::placement::domains::Domains;
use crate::redundancy::placement::position::Position;

#[derive(Debug, Clone)]
pub(in crate::api_server::upkeep) struct Judgement {
    /// The blob is as good as this many copies; 0 if it cannot be read.
    pub(in crate::api_server::upkeep) worth: usize,
    /// What it should be worth now: the weaker of its present form and the wanted one.
    pub(in crate::api_server::upkeep) full_worth: usize,
    /// How many disks, machines or zones must fail until it cannot be read.
    pub(in crate::api_server::upkeep) spread: Domains,
    /// Its strongest form; `None` for copies.
    pub(in crate::api_server::upkeep) code: Option<Code>,
    pub(in crate::api_server::upkeep) is_to_convert: bool,
    /// It cannot be completed, converted or drained: there are too few servers, or they have too little room.
    pub(in crate::api_server::upkeep) lacks_room: bool,
    pub(in crate::api_server::upkeep) job: Option<RepairJob>,
}

/// The form that the settings want for this blob.
pub(in crate::api_server::upkeep) fn wanted_for(held: &HeldBlob, context: &UpkeepContext<'_>) -> Wanted {
    match &held.record.state {
        State::Object(stored) => context.wanted(&held.path, stored.metadata.properties(), Some(stored.blob_bytes())),
        State::Tombstone => context.wanted(&held.path, &Properties::default(), Some(0)),
    }
}

/// Whether the blob has shards, or is to get some.
pub(in crate::api_server::upkeep) fn is_planned(held: &HeldBlob, wanted: &Wanted) -> bool {
    wanted.code.is_some() || has_shards(held.holders.iter().chain(&held.retired))
}

/// Judges a blob by the fragments that servers have `confirmed`, and those on servers that are `awaited`.
pub(in crate::api_server::upkeep) fn judge(
    held: &HeldBlob,
    wanted: &Wanted,
    confirmed: &[Holder],
    awaited: &[Holder],
    context: &UpkeepContext<'_>,
) -> Judgement {
    let listed: Vec<_> = held.holders.iter().map(Holder::from_entry).chain(confirmed.iter().cloned()).collect();
    let strongest = Form::all_of(&listed).map(|form| (form.worth(confirmed), form)).max();
    let (worth, form) = strongest.unwrap_or((0, Form(None)));
    let goal = if wanted.is_set { Form(wanted.code) } else { form };
    let usual = || usual_copies(wanted.copies, context.membership, &context.state.absent_holders);
    let full = |Form(code)| code.map_or_else(usual, |code| code.parity() + 1);
    let fragments = form.distinct(confirmed);
    let positions: Vec<_> = fragments.iter().map(|holder| context.membership.position(&holder.server)).collect();
    let mut judgement = Judgement {
        worth,
        full_worth: full(form).min(full(goal)),
        spread: form.spread(&positions),
        code: form.0,
        is_to_convert: confirmed.iter().chain(awaited).any(|holder| !goal.has(holder)),
        lacks_room: false,
        job: None,
    };
    let is_live = |holder: &Holder| context.live(&holder.server).is_some();
    let retired: Vec<_> = held.retired.iter().map(Holder::from_entry).filter(is_live).collect();
    let all_stay = confirmed.iter().all(|holder| context.stays(&holder.server));
    let is_complete = all_stay && retired.is_empty() && goal.is_exactly(confirmed, wanted.copies);
    // True for nearly all blobs, whose cost must not grow with the cluster.
    if is_complete && !may_have_better_place(&positions, judgement.spread, context) {
        return judgement;
    }
    let situation = Situation {
        wanted: *wanted,
        size_bytes: size_of(held),
        held: confirmed.to_vec(),
        awaited: awaited.to_vec(),
        retired,
        spoilt: Vec::new(),
        evidence: &Evidence::default(),
        wanted_move: None,
        // A server that fails now may work soon, and only a repair is tried again.
        sites: sites(held.record.blob, |_| true, context),
        away_servers: context.away_servers(),
        // Absent holders are left out. That can only queue a repair, which counts them before it retires a copy.
        unavailable_servers: context.sick_servers(),
    };
    let bytes_of = |holder: &Holder| Form::from_holder(holder).fragment_bytes(situation.size_bytes);
    let bytes = match situation.plan() {
        Plan::Rest(rest) => return Judgement { lacks_room: rest == Rest::Room, ..judgement },
        Plan::Recode { to, .. } => to.iter().map(bytes_of).sum(),
        Plan::Copy { to, .. } => bytes_of(&to),
        Plan::Distrust(_) | Plan::Retire { .. } | Plan::Remove(_) => 0,
    };
    let job = RepairJob::for_blob(held, worth).planned(bytes);
    // Copies that are only too few for a stronger setting have lost nothing.
    let has_lost_nothing = form.0.is_none() && worth > 1 && confirmed.len() >= held.holders.len();
    let can_wait = judgement.is_to_convert && all_stay && (worth >= judgement.full_worth || has_lost_nothing);
    judgement.job = Some(if can_wait { job.unhurried() } else { job });
    judgement
}

/// Zones with equal shares can put too many shards on one machine. The sampler does not see that.
fn may_have_better_place(positions: &[Position<'_>], spread: Domains, context: &UpkeepContext<'_>) -> bool {
    let spans_zones = positions.windows(2).any(|pair| pair[0].spot.zone != pair[1].spot.zone);
    (spans_zones && spread.machines == 1) || context.membership.sampler().has_better_place(positions, |_| true)
}
