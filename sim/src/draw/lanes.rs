//! Keeps faults apart that cannot happen at the same time. Each fault gets its own period in its lane, so no fault has
//! to be dropped and drawn again.

use std::collections::BTreeMap;

use crate::draw::Source;
use crate::plan::FOREVER_US;
use crate::plan::kind::Lane;

/// A period from one instant to another, in microseconds since the beginning of the run. Never empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) from_us: u64,
    pub(super) until_us: u64,
}

impl Span {
    pub(super) const fn length_us(self) -> u64 {
        self.until_us - self.from_us
    }
}

/// The periods that are taken in each lane, in order.
#[derive(Debug, Default)]
pub(super) struct Lanes {
    taken: BTreeMap<Lane, Vec<Span>>,
}

impl Lanes {
    /// Claims the requested period, or another free one if that is taken. The result has the requested length if there
    /// is enough room. `None` if the lane is full.
    pub(super) fn claim(&mut self, source: &mut impl Source, lane: Lane, wish: Span, run_us: u64) -> Option<Span> {
        let taken = self.taken.entry(lane).or_default();
        let gaps = gaps(taken, run_us);
        let span = if gaps.iter().any(|gap| holds(*gap, wish)) {
            wish
        } else {
            let gap = source.among(&gaps)?;
            let length_us = wish.length_us().min(gap.length_us());
            let from_us = source.between(gap.from_us, gap.until_us - length_us);
            Span { from_us, until_us: from_us + length_us }
        };
        insert(taken, span);
        Some(span)
    }

    /// Claims everything from this instant on, including the time after the run. The lane must not have any earlier
    /// claims.
    pub(super) fn claim_the_rest(&mut self, lane: Lane, from_us: u64) {
        insert(self.taken.entry(lane).or_default(), Span { from_us, until_us: FOREVER_US });
    }

    /// Claims a period at the beginning of the run: as much of the requested time as is free there.
    pub(super) fn claim_beginning(&mut self, lane: Lane, wish: Span) -> Option<Span> {
        let taken = self.taken.entry(lane).or_default();
        let first_us = taken.first().map_or(u64::MAX, |span| span.from_us);
        let until_us = wish.until_us.min(first_us.saturating_sub(1));
        let span = Span { from_us: 0, until_us };
        (until_us > 0).then(|| insert(taken, span))?;
        Some(span)
    }
}

/// The free periods between the given ones. They keep a distance of one microsecond, because the end of one fault and
/// the beginning of another at the same instant have no defined order.
fn gaps(taken: &[Span], run_us: u64) -> Vec<Span> {
    let mut gaps = Vec::new();
    let mut from_us = 0;
    for span in taken {
        gaps.push((from_us, span.from_us.saturating_sub(1)));
        from_us = span.until_us + 1;
    }
    gaps.push((from_us, run_us));
    gaps.retain(|(from_us, until_us)| from_us < until_us);
    gaps.into_iter().map(|(from_us, until_us)| Span { from_us, until_us }).collect()
}

const fn holds(gap: Span, wish: Span) -> bool {
    gap.from_us <= wish.from_us && wish.until_us <= gap.until_us
}

fn insert(taken: &mut Vec<Span>, span: Span) {
    let at = taken.partition_point(|other| other.from_us < span.from_us);
    taken.insert(at, span);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::base::node::Node;
    use crate::draw::{SeedStreams, Streams as _};

    proptest! {
        #[test]
        fn claims_of_a_lane_never_touch(
            seed: u64,
            run_us in 1..200_u64,
            wishes in prop::collection::vec((0..100_u64, 1..100_u64, prop::bool::weighted(0.1)), 0..20),
        ) {
            let (mut lanes, mut source) = (Lanes::default(), SeedStreams::new(seed).stream("lanes", 0));
            let lane = Lane::Process(Node::Data(1));
            let mut claimed: Vec<Span> = Vec::new();
            for (from_us, length_us, beginning) in wishes {
                let wish = Span { from_us, until_us: from_us + length_us };
                let claim = if beginning {
                    lanes.claim_beginning(lane, Span { from_us: 0, until_us: length_us.min(run_us) })
                } else {
                    lanes.claim(&mut source, lane, wish, run_us)
                };
                let Some(span) = claim else { continue };
                prop_assert!(span.from_us < span.until_us && span.until_us <= run_us);
                let apart = |other: &Span| span.until_us < other.from_us || other.until_us < span.from_us;
                prop_assert!(claimed.iter().all(apart), "{span:?} touches one of {claimed:?}");
                claimed.push(span);
            }
        }
    }
}
