//! Rule (durability): a durable content on the disk of a Lode data server stays visible until a client's request ends
//! it. It ends when another content of the same name replaces it, or when it is removed because of a request. It never
//! ends by a power loss. If a power loss takes away a visible content that was not durable yet, the durable content
//! that it had replaced is visible again.
//!
//! Source: README.md, "Guarantees": data is synced before the client gets the answer, and after a crash there is
//! a whole object or none. With one copy, an acknowledged object stays readable as long as its disk is not replaced.
//! The rule `acknowledged_is_held` checks that acknowledged contents were durable. This rule applies whether or not the
//! content was acknowledged.
//!
//! No limits because of the seed: its servers know no DELETE, and a Lode data server stores their objects like any
//! others. At a shared address, the records do not say which of the two disks held a content.

use super::facts::{Facts, Name};
use super::verdict::{Lay, Verdict};
use crate::base::node::Node;
use crate::history::{Asked, Call, Holding, HoldingEnd};

/// Checks everything durable on the disks of Lode data servers.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("kept_until_the_end");
    for name in facts.names() {
        for holdings in name.by_server().filter(|holdings| !is_at_shared_address(facts, holdings)) {
            for (index, holding) in holdings.iter().enumerate() {
                let (before, after) = holdings.split_at(index);
                if is_durable(holding) {
                    verdict.judge_holding(holding, judge_end(name, holding, after.get(1).copied()));
                } else if holding.ended_by == Some(HoldingEnd::PowerLost)
                    && let Some(expected) = durable_below(before, holding)
                {
                    verdict.judge_holding(holding, judge_return(expected, after.get(1).copied()));
                }
            }
        }
    }
    verdict
}

fn judge_end(name: &Name<'_>, holding: &Holding, next: Option<&Holding>) -> Result<(), String> {
    match holding.ended_by {
        None | Some(HoldingEnd::DiskBlanked) => Ok(()),
        Some(HoldingEnd::PowerLost) => {
            Err(format!("it was durable since {:?}, but was lost in a power failure", holding.durable))
        }
        Some(HoldingEnd::Overwritten) => match next {
            Some(next) if holding.until == Some(next.from) && next.content != holding.content => Ok(()),
            Some(_) | None => Err("it was overwritten, but no other content took its place".to_owned()),
        },
        Some(HoldingEnd::Removed) if name.calls.iter().any(|call| may_have_removed(call, holding)) => Ok(()),
        Some(HoldingEnd::Removed) => Err("it was removed, but no client had requested that".to_owned()),
    }
}

fn may_have_removed(call: &Call, holding: &Holding) -> bool {
    let reaches = match call.server {
        Node::Api(_) => true,
        Node::Data(_) => call.server == holding.node,
        Node::SeedApi(_) | Node::SeedData(_) | Node::Broker | Node::Catalog | Node::Client(_) => false,
    };
    call.asked == Asked::Delete && reaches && holding.until.is_some_and(|until| call.began <= until)
}

/// The content that must be visible again after a power loss took away `lost`: the last durable one, if there were only
/// overwrites in between.
fn durable_below<'a>(before: &[&'a Holding], lost: &Holding) -> Option<&'a Holding> {
    let mut from = lost.from;
    for holding in before.iter().rev() {
        if holding.ended_by != Some(HoldingEnd::Overwritten) || holding.until != Some(from) {
            return None;
        }
        if holding.durable.zip(lost.until).is_some_and(|(durable, until)| durable <= until) {
            return Some(holding);
        }
        from = holding.from;
    }
    None
}

fn judge_return(expected: &Holding, next: Option<&Holding>) -> Result<(), String> {
    if next.is_some_and(|next| next.content == expected.content) {
        return Ok(());
    }
    Err(format!("it was lost in a power failure, but the earlier durable content did not come back: {}", Lay(expected)))
}

const fn is_durable(holding: &Holding) -> bool {
    holding.durable.is_some()
}

fn is_at_shared_address(facts: &Facts<'_>, holdings: &[&Holding]) -> bool {
    holdings.first().is_some_and(|holding| facts.is_shared(holding.node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{API, DATA, Sample};
    use crate::history::Outcome;

    fn ended(by: HoldingEnd) -> Sample {
        Sample::new().held(DATA, 1, (1, 5), by)
    }

    fn delete(server: Node, began: u64) -> Sample {
        ended(HoldingEnd::Removed).call(server, Asked::Delete, (began, 20), Outcome::Unknown)
    }

    /// Content 1, durable or not, is overwritten by content 2, which a power loss takes away.
    fn power_lost(durable: bool) -> Sample {
        let first = ended(HoldingEnd::Overwritten);
        let first = if durable { first } else { first.not_durable() };
        first.held(DATA, 2, (5, 7), HoldingEnd::PowerLost).not_durable()
    }

    #[test]
    fn what_is_kept_or_ends_by_a_wish_is_good() {
        Sample::new().holds(DATA, 1, 1).passes(check);
        ended(HoldingEnd::Overwritten).holds(DATA, 2, 5).passes(check);
        ended(HoldingEnd::DiskBlanked).passes(check);
        for server in [API, DATA] {
            delete(server, 5).passes(check);
        }
    }

    #[test]
    fn what_is_lost_is_caught() {
        ended(HoldingEnd::PowerLost).is_caught(check, "but was lost in a power failure");
        ended(HoldingEnd::Overwritten).is_caught(check, "no other content took its place");
        ended(HoldingEnd::Overwritten).holds(DATA, 2, 6).is_caught(check, "no other content took its place");
        ended(HoldingEnd::Overwritten).holds(Node::Data(2), 2, 5).is_caught(check, "no other content took its place");
        ended(HoldingEnd::Overwritten).holds(DATA, 1, 5).is_caught(check, "no other content took its place");
    }

    #[test]
    fn a_removal_that_nobody_asked_for_is_caught() {
        ended(HoldingEnd::Removed).is_caught(check, "no client had requested that");
        delete(API, 6).is_caught(check, "no client had requested that");
        delete(Node::Data(2), 2).is_caught(check, "no client had requested that");
        delete(Node::SeedApi(2), 2).is_caught(check, "no client had requested that");
    }

    #[test]
    fn what_was_durable_comes_back_when_its_successor_is_lost() {
        power_lost(true).holds(DATA, 1, 8).passes(check);
        power_lost(false).is_passed_over(check);
        power_lost(true).is_caught(check, "did not come back");
        power_lost(true).holds(DATA, 3, 8).is_caught(check, "did not come back");
        let through_another = Sample::new()
            .held(DATA, 1, (1, 3), HoldingEnd::Overwritten)
            .held(DATA, 2, (3, 5), HoldingEnd::Overwritten)
            .not_durable()
            .held(DATA, 3, (5, 7), HoldingEnd::PowerLost)
            .not_durable();
        through_another.is_caught(check, "did not come back: content 1 of name 1");
        let just_durable = Sample::new().held(DATA, 1, (7, 7), HoldingEnd::Overwritten);
        let just_durable = just_durable.held(DATA, 2, (7, 7), HoldingEnd::PowerLost).not_durable();
        just_durable.is_caught(check, "did not come back: content 1 of name 1");
        through_another.holds(DATA, 1, 7).passes(check);
    }

    #[test]
    fn what_was_gone_before_need_not_come_back() {
        for by in [HoldingEnd::Removed, HoldingEnd::DiskBlanked] {
            let gone = Sample::new().held(DATA, 1, (1, 5), by).delete((4, 6), Outcome::Unknown);
            for from in [5, 6] {
                gone.clone().held(DATA, 2, (from, 7), HoldingEnd::PowerLost).not_durable().passes(check);
            }
        }
    }

    #[test]
    fn what_never_was_durable_may_go() {
        ended(HoldingEnd::PowerLost).not_durable().is_passed_over(check);
        ended(HoldingEnd::Removed).not_durable().is_passed_over(check);
        ended(HoldingEnd::PowerLost).shared(DATA).is_passed_over(check);
    }
}
