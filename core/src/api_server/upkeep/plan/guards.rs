//! What the new form of a blob must be before a fragment of the old one is retired.

use super::places::better_place;
use super::{Evidence, Form, Situation, count_distinct};
use crate::redundancy::erasure::Holder;
use crate::redundancy::placement::domains::Domains;
use crate::redundancy::placement::position::Position;

/// All fragments are there, and have given the checksum of the blob. Each parity shard was decoded for that.
pub(super) fn is_complete_and_verified(new: &[Holder], total: usize, evidence: &Evidence) -> bool {
    new.len() >= total && new.iter().all(|holder| evidence.is_proven(holder))
}

/// No server has two fragments.
pub(super) fn is_on_different_servers(new: &[Holder]) -> bool {
    count_distinct(new.iter().map(|holder| &holder.server)) == new.len()
}

/// No fragment has a better place. If the new form survives less than the old one, servers that are full or failing count as
/// places, too: the conversion waits for them, and for those that restart.
pub(super) fn is_spread_over_machines(
    situation: &Situation<'_>,
    form: Form,
    new: &[Position<'_>],
    old: &[Holder],
) -> bool {
    let is_weaker = survives_more(situation, old, form.spread(new));
    if is_weaker && situation.away_servers > 0 {
        return false;
    }
    let places = if is_weaker { situation.eventual_places() } else { situation.takers(form) };
    better_place(form, new, 0, &places).is_none()
}

/// Whether the old fragments survive the loss of more disks, machines or zones, now or once the first of them are retired.
///
/// A shard that exists twice, or a server that does not tell its hardware, can make fragments seem worse than a part of them. If
/// that showed only after a retirement, the conversion would stop, make the fragment again, and retire it again.
fn survives_more(situation: &Situation<'_>, old: &[Holder], new: Domains) -> bool {
    (0..old.len()).any(|first| {
        let form = Form::from_holder(&old[first]);
        let fragments = form.distinct(&[&old[first..], &situation.awaited].concat());
        let spread = form.spread(&situation.positions(&fragments));
        spread.least(new) != spread
    })
}
