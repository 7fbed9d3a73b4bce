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

use std::collections::BTreeSet;

use self::facts::Facts;
use super::verdict::Verdict;
use crate::history::s3_log::{Asked, Call, Facet, Listing, Log, Moment, Scope, Told, bucket_of};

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

/// All rules hold across recoveries. For [what was changed without a call](Log::unjudged), they hold until then, and only the first
/// one afterwards.
pub(crate) fn verdicts(log: &Log) -> Vec<Verdict> {
    let Some(changed_at) = log.unjudged.values().min().copied() else { return judge(log) };
    let (mut before, whole) = (log.clone(), Log { is_set_back: true, ..log.clone() });
    before.of_views.clear();
    before.calls.retain(|call| call.began.at <= changed_at);
    for call in before.calls.iter_mut().filter(|call| call.ended.at >= changed_at) {
        (call.ended, call.told) = (Moment::NEVER, Told::Unknown(String::new()));
    }
    [judge(&before), judge(&whole), judge(&without_unjudged(log))].into_iter().flatten().collect()
}

/// The calls about all other keys and buckets.
fn without_unjudged(log: &Log) -> Log {
    let mut scopes: BTreeSet<Scope> = log.unjudged.keys().copied().collect();
    let covers = |scopes: &BTreeSet<Scope>, key| {
        scopes.contains(&Scope::Key(key)) || scopes.contains(&Scope::Bucket(bucket_of(key)))
    };
    // The content of a copy is known only from its source.
    while let Some(copy) = log.calls.iter().find(|call| {
        matches!(call.asked, Asked::Copy { from, .. } if covers(&scopes, from)) && !covers(&scopes, call.key)
    }) {
        scopes.insert(Scope::Key(copy.key));
    }
    let mut rest = Log { of_views: Vec::new(), ..log.clone() };
    rest.calls.retain(|call| {
        if let Asked::List { what: Listing::Buckets, .. } = call.asked {
            return !scopes.iter().any(|scope| matches!(scope, Scope::Bucket(_)));
        }
        let is_of_bucket = if let Asked::Set { facet, .. } | Asked::Show { facet, .. } = &call.asked {
            Facet::OF_BUCKETS.contains(facet)
        } else if let Asked::List { .. } = call.asked {
            call.upload().is_none()
        } else {
            matches!(call.asked, Asked::CreateBucket { .. } | Asked::DeleteBucket)
        };
        if is_of_bucket { !scopes.contains(&Scope::Bucket(call.bucket())) } else { !covers(&scopes, call.key) }
    });
    for call in &mut rest.calls {
        if let Asked::List { what: Listing::Objects | Listing::Versions | Listing::Uploads, .. } = call.asked
            && let Told::Entries(entries) = &mut call.told
        {
            entries.retain(|entry| !covers(&scopes, entry.key));
        }
    }
    rest
}

fn judge(log: &Log) -> Vec<Verdict> {
    let facts = Facts::from_log(log);
    let judge = |(name, rules): &(&'static str, &[Rule])| {
        let mut verdict = Verdict::new(name);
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
