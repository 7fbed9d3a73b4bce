//! The checkers that judge a whole run after it has ended: were the answers to clients true, and did the cluster
//! recover?
//!
//! This floor may use those up to `history`.
//!
//! Each checker is a pure function in a file of the same name. The file begins with the rule in words and its source.
//! There is a list of checkers for each mode of the store. [`ALL`] is for `--catalog none`: the name of the object is
//! the name of the blob, there is one copy, the placement ranks the data servers that are believed alive, and an object
//! is found by asking all data servers (README.md, "Guarantees"; runtime-smol/docs/cluster.md, "Without a
//! catalog"). [`VERSIONED`] is for clusters with a catalog: names have versions, and data servers keep copies of blobs
//! (runtime-smol/docs/durability.md).
//!
//! **Events at the same instant may have happened in either order.** So a state that must hold "all the time" must
//! begin strictly before the period and end strictly after it. A state that must hold "at some time" may just touch the
//! period at either end.
//!
//! **Seed servers break nearly every rule** (core/docs/seed.md §4), so everything that they touch cannot be judged. A name
//! that a seed server was asked to store is *tainted*, and most checkers skip it. Each checker says which bugs of the
//! seed ("failures") make it skip something, and what it skips.

pub mod acknowledged_is_held;
pub mod answers_fit;
pub mod calm_end;
pub mod calm_versions;
pub mod coherent_history;
pub mod copies_are_kept;
pub mod facts;
pub mod held_was_put;
pub mod honest_refusals;
pub mod honest_writes;
pub mod kept_until_the_end;
pub mod linearizable;
pub mod linearize;
pub mod listing_pages;
pub mod located_holders;
pub mod membership_converges;
pub mod no_false_missing;
pub mod no_holder_forgotten;
pub mod nothing_lost;
pub mod refused_bodies;
pub mod removed_is_gone;
pub(crate) mod s3;
#[cfg_attr(
    not(test),
    deprecated(note = "the simulator runs the rules of S3 from the core, and records and checks their calls itself")
)]
pub mod s3_bodies;
#[cfg_attr(
    not(test),
    deprecated(note = "the simulator runs the rules of S3 from the core, and records and checks their calls itself")
)]
pub mod s3_writes;
#[cfg(test)]
mod sample;
pub mod seen_was_held;
pub mod verdict;
pub mod version_order;
pub mod whole_bodies;

use self::facts::Facts;
use self::verdict::Verdict;
use crate::history::{Catalogued, History, Recovered, Violation};

/// All checkers for histories without a catalog. The first one checks the history itself. If it fails, the results of
/// the others may be wrong.
pub const ALL: [fn(&Facts<'_>) -> Verdict; 16] = [
    coherent_history::check,
    answers_fit::check,
    whole_bodies::check,
    refused_bodies::check,
    seen_was_held::check,
    held_was_put::check,
    acknowledged_is_held::check,
    kept_until_the_end::check,
    no_false_missing::check,
    located_holders::check,
    no_holder_forgotten::check,
    removed_is_gone::check,
    honest_refusals::check,
    linearizable::check,
    membership_converges::check,
    calm_end::check,
];

/// All checkers for histories with a catalog. The first one is the same as in [`ALL`].
#[allow(deprecated, reason = "the length of the list is part of its type")]
pub const VERSIONED: [fn(&Facts<'_>) -> Verdict; 14] = [
    coherent_history::check,
    answers_fit::check,
    whole_bodies::check,
    refused_bodies::check,
    version_order::check,
    listing_pages::check,
    honest_writes::check,
    honest_refusals::check,
    copies_are_kept::check,
    membership_converges::check,
    calm_versions::check,
    calm_end::check,
    s3_bodies::check,
    s3_writes::check,
];

/// The checkers for histories in which the catalog was restored from a backup. Earlier answers to clients no longer
/// match such a catalog.
#[allow(deprecated, reason = "the length of the list is part of its type")]
pub const SET_BACK: [fn(&Facts<'_>) -> Verdict; 8] = [
    coherent_history::check,
    answers_fit::check,
    whole_bodies::check,
    refused_bodies::check,
    membership_converges::check,
    nothing_lost::check,
    calm_end::check,
    s3_bodies::check,
];

/// All rules that do not hold in this run. Names with too many or too entangled calls to be decided are not included.
/// They are counted in [`Verdict::undecided`], see [`verdicts`].
#[must_use]
pub fn history(history: &History) -> Vec<Violation> {
    verdicts(history).into_iter().flat_map(|verdict| verdict.violations).collect()
}

/// The verdict of each checker on this run, in the order of [`ALL`], [`VERSIONED`] or [`SET_BACK`].
#[must_use]
pub fn verdicts(history: &History) -> Vec<Verdict> {
    verdicts_across(history, &[])
}

/// The same for a run in which recoveries have changed these names.
pub(crate) fn verdicts_across(history: &History, recovered: &[Recovered]) -> Vec<Verdict> {
    let mut facts = Facts::from_history(history);
    facts.recovered = recovered;
    let checkers = match &history.catalog {
        None => ALL.as_slice(),
        Some(Catalogued { set_back: None, .. }) => VERSIONED.as_slice(),
        Some(Catalogued { set_back: Some(_), .. }) => SET_BACK.as_slice(),
    };
    checkers.iter().map(|check| check(&facts)).collect()
}

#[cfg(test)]
mod tests {
    use super::sample::{API, CALM, DATA, GET, Sample, at, body, described, located, part, refused, unsound};
    use super::*;
    use crate::history::{Asked, HoldingEnd, Outcome};

    /// Three contents, stored one after another, read, located and removed; one body that had to be refused; and one
    /// more content, which still exists at the end.
    fn busy() -> Sample {
        let part_of_it = Asked::Get { range: Some((10, 19)) };
        Sample::new()
            .believes(API, DATA)
            .put(1, (1, 3), Outcome::Stored)
            .held(DATA, 1, (2, 11), HoldingEnd::Overwritten)
            .get((4, 5), body(1))
            .put(2, (10, 12), Outcome::Unknown)
            .held(DATA, 2, (11, 31), HoldingEnd::Removed)
            .call(API, part_of_it, (13, 14), part(2, 10, 10))
            .call(DATA, Asked::Head, (13, 14), described(2))
            .call(API, unsound(3), (15, 16), refused("broken_body"))
            .call(API, Asked::Locate { all: true }, (17, 18), located(&[DATA]))
            .delete((30, 32), Outcome::Removed)
            .get((33, 34), Outcome::Missing)
            .put(4, (40, 42), Outcome::Stored)
            .holds(DATA, 4, 41)
            .get((CALM + 10, CALM + 11), body(4))
    }

    #[test]
    fn all_checkers_find_something_to_judge_in_a_good_history_and_no_fault() {
        busy().is_good();
        for verdict in verdicts(&busy().history) {
            assert!(verdict.judged > 0, "{} has judged nothing", verdict.checker);
            assert_eq!(verdict.undecided, 0);
        }
    }

    #[test]
    fn each_checker_is_named_once() {
        let verdicts = verdicts(&busy().history);
        let names: std::collections::BTreeSet<_> = verdicts.iter().map(|verdict| verdict.checker).collect();
        assert_eq!(names.len(), ALL.len());
    }

    #[test]
    fn a_fault_is_told_with_its_place_and_time() {
        let violations = history(&busy().call(API, GET, (43, 44), Outcome::Missing).history);
        let told: Vec<_> =
            violations.iter().map(|violation| (violation.checker, violation.node, violation.at)).collect();
        assert_eq!(told, [("no_false_missing", API, at(44)), ("linearizable", API, at(44))]);
        let text = "GET of name 1 through api-1 (operation 11, from 43.000000000s to 44.000000000s): the answer says \
                    that there is no object, but data-1 had one all the time";
        assert_eq!(violations[0].text, text);
    }

    #[test]
    fn an_empty_history_is_good() {
        assert_eq!(history(&History::default()), []);
    }
}
