//! Checker `s3_uploads`: an upload and its parts stay until it is completed or aborted, its bucket is deleted, or a
//! lifecycle rule is due. It becomes one version, or none if it was aborted.

use super::bodies::origins;
use super::facts::Facts;
use super::{Judgement, ensure};
use crate::history::s3_log::{Asked, Call, Entry, Listing, Moment, NULL, Told};

fn of_upload<'a>(facts: &Facts<'a>, key: u16, upload: &str) -> impl Iterator<Item = &'a Call> {
    facts.of_key(key).filter(move |call| call.upload() == Some(upload))
}

/// Whether the upload must have existed during the whole call.
pub(super) fn is_open(facts: &Facts<'_>, key: u16, upload: &str, call: &Call) -> bool {
    let Some(begin) = of_upload(facts, key, upload).next() else { return false };
    let ends = |other: &Call| {
        matches!(other.asked, Asked::Complete { .. } | Asked::Abort { .. })
            && other.may_act_between(Moment::START, call.ended)
    };
    begin.ended < call.began
        && !of_upload(facts, key, upload).any(ends)
        && !facts.may_lose_bucket(key, begin.began, call.ended)
        && !facts.may_expire(key, |rule| rule.upload_days, begin.began.at, call.ended)
}

pub(super) fn stay(facts: &Facts<'_>, call: &Call) -> Judgement {
    if let Some(entries) = call.listed(&Listing::Uploads) {
        let begun = facts.neighbours(call.key).flat_map(|key| facts.of_key(key));
        let mut begun = begun.filter(|begin| matches!(begin.asked, Asked::Begin { .. }));
        let missing = begun.find(|begin| {
            let is_missing = |id| is_open(facts, begin.key, id, call) && entries.iter().all(|entry| entry.id != id);
            begin.upload().is_some_and(is_missing)
        });
        return Some(missing.map_or(Ok(()), |begin| Err(format!("nothing has ended this upload: {begin}"))));
    }
    let upload = call.upload().filter(|upload| is_open(facts, call.key, upload, call))?;
    if let Told::Entries(entries) = &call.told {
        let is_missing = |part: &&Call| {
            let (Asked::Part { number, .. } | Asked::CopyPart { number, .. }) = part.asked else { return false };
            part.is_acknowledged()
                && part.ended < call.began
                && entries.iter().all(|entry| entry.id != number.to_string())
        };
        let missing = of_upload(facts, call.key, upload).find(is_missing);
        return Some(missing.map_or(Ok(()), |part| Err(format!("this part is missing: {part}"))));
    }
    let is_denied = call.is_refused_with("NoSuchUpload") || call.is_refused_with("InvalidPart");
    Some(ensure(!is_denied, || "nothing has ended the upload, and it has all its parts".to_owned()))
}

pub(super) fn end(facts: &Facts<'_>, call: &Call) -> Judgement {
    let ending = |key, upload: &str, before: Moment| {
        of_upload(facts, key, upload).find(|other| {
            matches!(other.asked, Asked::Complete { .. } | Asked::Abort { .. })
                && other.is_acknowledged()
                && other.ended < before
        })
    };
    let blame = |ending: Option<&Call>| ending.map_or(Ok(()), |ending| Err(format!("the upload had ended: {ending}")));
    if let Some(entries) = call.listed(&Listing::Uploads) {
        return Some(blame(entries.iter().find_map(|Entry { key, id, .. }| ending(*key, id, call.began))));
    }
    if let Told::Object(object) = &call.told {
        // An object that was missing after its upload was aborted does not appear later.
        let abort = ending(call.key, origins(facts, call, object).next()?.upload()?, call.began)?;
        let was_missing = facts.of_key(call.key).any(|read| {
            matches!(read.asked, Asked::Get { version: None, .. })
                && read.is_refused_with("NoSuchKey")
                && abort.ended < read.began
                && read.ended < call.began
                && !facts.may_be_deleted(call.key, Moment::START, read.ended)
                && !facts.may_expire(call.key, |rule| rule.current_days, Moment::START.at, read.ended)
        });
        return Some(blame(was_missing.then_some(abort)));
    }
    let upload = call.upload().filter(|_| call.is_acknowledged() && !matches!(call.asked, Asked::Abort { .. }))?;
    Some(blame(ending(call.key, upload, facts.start_of(call))))
}

pub(super) fn complete_once(facts: &Facts<'_>, call: &Call) -> Judgement {
    if let (Asked::Get { version: Some(id), .. }, Told::Object(object)) = (&call.asked, &call.told) {
        let twin = facts.of_key(call.key).find(|read| match (&read.asked, &read.told) {
            (Asked::Get { version: Some(other), .. }, Told::Object(found)) => {
                found.stamp == object.stamp && !facts.may_be_same(call.key, id, other) && other != NULL && id != NULL
            }
            _ => false,
        });
        return Some(twin.map_or(Ok(()), |read| Err(format!("it is two versions: {read}"))));
    }
    let Asked::Complete { .. } = &call.asked else { return None };
    if call.is_refused_with("ConditionalRequestConflict") {
        return Some(Err("it has no conditions".to_owned()));
    }
    let is_earlier = |other: &&Call| other.asked == call.asked && other.is_acknowledged() && other.ended < call.began;
    let first = facts.writes(call.key).find(is_earlier)?;
    let since = facts.start_of(first);
    let is_disturbed = facts.may_lose_bucket(call.key, since, call.ended);
    let is_same = match (&first.told, &call.told) {
        (Told::Done { name: one, .. }, Told::Done { name: other, .. }) => {
            one == other && facts.id_of(first).zip(facts.id_of(call)).is_none_or(|(one, other)| one == other)
        }
        // These refusals come before the upload is looked at.
        _ => call.may_act() || call.is_refused_with("AccessDenied") || call.is_refused_with("IncompleteBody"),
    };
    (!is_disturbed).then(|| ensure(is_same, || format!("another answer came before: {first}")))
}
