//! The rules for S3. They judge only what clients asked and were told.
//!
//! A call takes effect at some moment between its request and its answer. One without an answer, or with an error of the
//! server, may take effect at any later time, or never. One that is refused takes none. A rule is broken only if no such
//! order explains an answer.

mod access;
mod bodies;
mod facts;
mod locks;
mod settings;
#[cfg(test)]
mod tests;
mod uploads;
mod writes;

use self::facts::Facts;
use super::verdict::Verdict;
use crate::history::s3_log::{Call, Log, Moment, Told};

/// `None` if the rule says nothing about the call.
type Judgement = Option<Result<(), String>>;

type Rule = fn(&Facts<'_>, &Call) -> Judgement;

/// The name of each checker, and its rules. Only the first holds after the catalog was restored from a backup, and for
/// views.
const CHECKERS: [(&str, &[Rule]); 6] = [
    ("s3_bodies", &[bodies::was_written, bodies::is_answered]),
    ("s3_writes", &[writes::is_current, writes::meets_condition, writes::listing_fits, writes::versions_stay]),
    ("s3_uploads", &[uploads::stay, uploads::end, uploads::complete_once]),
    ("s3_locks", &[locks::hold]),
    ("s3_settings", &[settings::read_back, settings::buckets_exist, settings::version_is_named]),
    ("s3_access", &[access::keys_work, access::policies_work, access::quotas_work]),
];

/// If a recovery or an undo has changed something, all rules hold until then, and the first one for the whole run.
pub(crate) fn verdicts(log: &Log) -> Vec<Verdict> {
    let Some(changed_at) = log.changed_at else { return judge(log) };
    let (mut before, mut whole) = (log.clone(), Log { is_set_back: true, ..log.clone() });
    before.of_views.clear();
    before.calls.retain(|call| call.began.at <= changed_at);
    for call in before.calls.iter_mut().filter(|call| call.ended.at >= changed_at) {
        (call.ended, call.told) = (Moment::NEVER, Told::Unknown(String::new()));
    }
    // What a refused write has left on the disks may have been in doubt.
    for call in whole.calls.iter_mut().filter(|call| call.written().is_some() && !call.may_act()) {
        call.told = Told::Unknown(String::new());
    }
    [judge(&before), judge(&whole)].into_iter().flatten().collect()
}

fn judge(log: &Log) -> Vec<Verdict> {
    let facts = Facts::of(log);
    let judge = |(name, rules): &(&'static str, &[Rule])| {
        let mut verdict = Verdict::of(name);
        for call in log.calls.iter().chain(log.of_views.iter().filter(|_| *name == CHECKERS[0].0)) {
            for judgement in rules.iter().filter_map(|rule| rule(&facts, call)) {
                verdict.judged += 1;
                if let Err(fault) = judgement {
                    verdict.blame(call.ended.at, call.server, format!("{call}: {fault}"));
                }
            }
        }
        verdict
    };
    CHECKERS.iter().take(if log.is_set_back { 1 } else { CHECKERS.len() }).map(judge).collect()
}

fn ensure(holds: bool, fault: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(fault()) }
}
