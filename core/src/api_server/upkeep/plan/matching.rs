//! Chooses the fragments that count, if a shard exists twice or a server has two.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::redundancy::erasure::{Holder, Shard};

/// As many fragments of one form as possible, with no server twice and no shard twice. Earlier ones are preferred.
pub(super) fn one_a_server<'a>(holders: impl IntoIterator<Item = &'a Holder>) -> Vec<Holder> {
    let (all, mut chosen): (Vec<_>, Vec<&Holder>) = (holders.into_iter().collect(), Vec::new());
    for holder in &all {
        match holder.shard {
            None => chosen.push(holder),
            Some(_) if chosen.iter().any(|other| other.shard == holder.shard) => {}
            Some(shard) => _ = seat(shard, &all, &mut chosen, &mut BTreeSet::new()),
        }
    }
    chosen.into_iter().cloned().collect()
}

/// Finds a server for this shard. It may take that of another shard, if that one has a further server (Kuhn's algorithm).
fn seat<'a>(
    shard: Shard,
    all: &[&'a Holder],
    chosen: &mut Vec<&'a Holder>,
    seen: &mut BTreeSet<&'a ServerAddress>,
) -> bool {
    for holder in all.iter().filter(|holder| holder.shard == Some(shard)) {
        let Some(at) = chosen.iter().position(|other| other.server == holder.server) else {
            chosen.push(holder);
            return true;
        };
        if seen.insert(&holder.server) && chosen[at].shard.is_some_and(|other| seat(other, all, chosen, seen)) {
            chosen[at] = holder;
            return true;
        }
    }
    false
}

/// Adds a holder for each shard that is not chosen.
pub(super) fn with_other_shards<'a>(
    mut chosen: Vec<Holder>,
    holders: impl IntoIterator<Item = &'a Holder>,
) -> Vec<Holder> {
    for holder in holders {
        if chosen.iter().all(|other| other.shard != holder.shard) {
            chosen.push(holder.clone());
        }
    }
    chosen
}
