//! Rule: everything on the disk of a Lode data server was put there. It is the content of an earlier PUT of the same
//! name, sent to an API server or to that data server.
//!
//! A crash at any instant leaves a whole blob or none. A content never appears on a disk by itself, under another name,
//! or because of a request to another data server.
//!
//! Limits because of the seed: its API servers forward half a body as if it were complete (core/docs/seed.md §4, 6). Such a
//! half has no content number, so tainted names are skipped.

use super::facts::Facts;
use super::verdict::Verdict;
use crate::base::node::Node;
use crate::history::Holding;

/// Checks everything that was on the disks of Lode data servers.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("held_was_put");
    for name in facts.names().filter(|name| !name.tainted) {
        for holding in name.holdings() {
            verdict.judge_holding(holding, judge(facts, holding));
        }
    }
    verdict
}

fn judge(facts: &Facts<'_>, holding: &Holding) -> Result<(), String> {
    let Some(put) = facts.put(holding.content) else {
        return Err("no client wrote it".to_owned());
    };
    if put.call.name != holding.name {
        return Err(format!("it was written under name {}", put.call.name.0));
    }
    if put.call.began > holding.from {
        return Err(format!("it was written only at {:?}", put.call.began));
    }
    match put.call.server {
        Node::Api(_) => Ok(()),
        Node::Data(_) if put.call.server == holding.node => Ok(()),
        Node::Data(_) | Node::SeedApi(_) | Node::SeedData(_) | Node::Broker | Node::Catalog | Node::Client(_) => {
            Err(format!("it was written to {}", put.call.server))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{DATA, Sample};
    use crate::history::{NameId, Outcome};

    fn put() -> Sample {
        Sample::new().put(1, (1, 2), Outcome::Unknown)
    }

    #[test]
    fn what_was_put_may_lie_there() {
        put().holds(DATA, 1, 1).holds(Node::Data(2), 1, 9).passes(check);
        Sample::new().put_through(DATA, 1, (1, 2), Outcome::Stored).holds(DATA, 1, 2).passes(check);
    }

    #[test]
    fn what_was_not_put_there_is_caught() {
        put().holds(DATA, 2, 5).is_caught(check, "no client wrote it");
        put().holds(DATA, 1, 0).is_caught(check, "it was written only at 1.");
        let elsewhere = Sample::new().put_through(DATA, 1, (1, 2), Outcome::Stored).holds(Node::Data(2), 1, 2);
        elsewhere.is_caught(check, "it was written to data-1");
        let mut other_name = put().holds(DATA, 1, 2);
        other_name.history.holdings[0].name = NameId(7);
        other_name.is_caught(check, "it was written under name 1");
    }

    #[test]
    fn halves_from_the_seed_are_passed_over() {
        put().tainted().holds(DATA, 2, 5).is_passed_over(check);
    }
}
