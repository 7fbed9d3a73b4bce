//! Rule: what clients are told about their writes through S3 is true, and stays true.
//!
//! - An upload creates at most one version, however often it is completed. Every answer names that version. An answer
//!   without a version is only given if another client has written to the object since the first attempt. If a client
//!   removes the version while another attempt to complete the upload is under way, or is to be repeated, that attempt
//!   may create it again.
//! - An upload that was aborted, or refused at each attempt, creates none.
//! - A client that completes an upload again is not told that there is no such upload while the object is there.
//! - A version that was written while versioning was on goes only if a client removes exactly that version. Of the others,
//!   a key has at most one: the version `null`.
//! - A read returns the current version, and 404 only if there is no object.
#![allow(deprecated, reason = "this judges the deprecated history")]

use lode_core::base::time::Instant;
use lode_core::s3::call::UploadId;

use super::facts::Facts;
use super::verdict::Verdict;
use crate::base::node::Node;
use crate::history::s3::{S3Answer, S3Asked, S3Call, S3History, S3Version};

/// Checks all calls and all versions.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("s3_writes");
    let history = &facts.history.s3;
    for call in &history.calls {
        verdict.judged += 1;
        if let Err(fault) = judge_call(history, call) {
            verdict.blame(call.ended.unwrap_or(call.began), call.server, format!("{call}: {fault}"));
        }
    }
    for (at, version) in history.versions.iter().enumerate() {
        verdict.judged += 1;
        if let Err(fault) = judge_version(history, at, version) {
            let S3Version { key, version, at, .. } = version;
            verdict.blame(*at, Node::Catalog, format!("version {version} of key {key}, written at {at:?}: {fault}"));
        }
    }
    verdict
}

fn judge_call(history: &S3History, call: &S3Call) -> Result<(), String> {
    let Some(ended) = call.ended else { return Ok(()) };
    let current = || history.versions.iter().find(|version| is_current(history, version, call.key, call.began, ended));
    match (&call.asked, &call.answer) {
        (_, Some(S3Answer::Written(Some(number)))) => {
            let told = |version: &&S3Version| (version.key, version.version) == (call.key, *number);
            let written = history.versions.iter().find(told).filter(|version| version.at <= ended);
            let written = written.ok_or("there is no such version")?;
            if let S3Asked::Complete(upload) = &call.asked
                && written.upload.as_ref() != Some(upload)
            {
                return Err("that version is not of this upload".to_owned());
            }
            Ok(())
        }
        (S3Asked::Complete(upload), Some(S3Answer::Written(None))) => {
            let attempts = history.calls.iter().filter(|other| other.asked == call.asked);
            let first = attempts.map(|other| other.began).min().unwrap_or(call.began);
            let is_other = |version: &&S3Version| version.key == call.key && version.upload.as_ref() != Some(upload);
            let overtakes = |version: &S3Version| version.at >= first && version.at <= ended;
            let is_overtaken = history.versions.iter().filter(is_other).any(overtakes);
            if is_overtaken { Ok(()) } else { Err("it was not stored, and nobody else has written".to_owned()) }
        }
        (S3Asked::Complete(upload), Some(S3Answer::Refused { status: 400..=499, .. })) => match current() {
            Some(version) if version.upload.as_ref() == Some(upload) => {
                Err(format!("it has been version {} all the time", version.version))
            }
            Some(_) | None => Ok(()),
        },
        (S3Asked::Get, Some(S3Answer::Refused { status: 404, .. })) => match current() {
            Some(version) if version.content.is_some() => {
                Err(format!("version {} was there all the time", version.version))
            }
            Some(_) | None => Ok(()),
        },
        (S3Asked::Get, Some(S3Answer::Got { version, .. })) => match current() {
            Some(current) if current.version != *version => {
                Err(format!("version {} was the current one all the time", current.version))
            }
            Some(_) | None => Ok(()),
        },
        _ => Ok(()),
    }
}

/// Whether this was the latest version of the key during this whole time.
fn is_current(history: &S3History, version: &S3Version, key: u16, from: Instant, until: Instant) -> bool {
    let is_later = |other: &S3Version| {
        other.key == key
            && other.version > version.version
            && other.at <= until
            && other.gone.is_none_or(|gone| gone >= from)
    };
    version.key == key && version.lasts(from, until) && !history.versions.iter().any(is_later)
}

fn judge_version(history: &S3History, at: usize, version: &S3Version) -> Result<(), String> {
    if let Some(upload) = &version.upload {
        judge_upload(history, at, version, upload)?;
    }
    if !version.stays {
        let others = history.versions.iter().skip(at + 1).filter(|other| other.key == version.key && !other.stays);
        let at_once = others.into_iter().find(|other| version.gone.is_none_or(|gone| gone > other.at));
        return at_once.map_or(Ok(()), |other| Err(format!("version {} is `null`, too", other.version)));
    }
    let asked = S3Asked::Remove(version.version);
    let removes = |call: &&S3Call| call.key == version.key && call.asked == asked;
    // On full disks, a delete marker of a key without other versions is removed at once.
    match version.gone.filter(|_| version.content.is_some()) {
        Some(gone) if !history.calls.iter().filter(removes).any(|call| call.began <= gone) => {
            Err(format!("it went at {gone:?}, but no client has removed it"))
        }
        Some(_) | None => Ok(()),
    }
}

fn judge_upload(history: &S3History, at: usize, version: &S3Version, upload: &UploadId) -> Result<(), String> {
    let mut later = history.versions.iter().skip(at + 1).filter(|other| other.upload.as_ref() == Some(upload));
    let of = |asked: S3Asked| history.calls.iter().filter(move |call| call.asked == asked);
    if let Some(again) = later.next() {
        // An attempt without an answer is repeated by the client.
        let goes_on = |call: &S3Call| match call.answer {
            None | Some(S3Answer::Refused { status: 500.., .. }) => true,
            Some(_) => call.ended.is_none_or(|ended| ended >= again.at),
        };
        let completes =
            |call: &S3Call| version.gone.is_some_and(|gone| call.began <= gone && gone <= again.at) && goes_on(call);
        if !of(S3Asked::Complete(upload.clone())).any(completes) {
            return Err(format!("its upload has also become version {} at {:?}", again.version, again.at));
        }
    }
    let aborted = of(S3Asked::Abort(upload.clone())).filter(|call| call.answer == Some(S3Answer::Done));
    if let Some(aborted) = aborted.filter_map(|call| call.ended).find(|ended| *ended < version.at) {
        return Err(format!("its upload was aborted, which was answered at {aborted:?}"));
    }
    // Other errors do not say that nothing was written.
    let is_refused = |call: &S3Call| matches!(call.answer, Some(S3Answer::Refused { status: 400..=499, .. }));
    if of(S3Asked::Complete(upload.clone())).all(is_refused) {
        return Err("each attempt to complete its upload was refused".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{API, Sample, at};
    use crate::history::{ContentId, NameId};

    fn upload() -> UploadId {
        UploadId::read("7").unwrap()
    }

    fn call(mut sample: Sample, asked: S3Asked, (began, ended): (u64, u64), answer: S3Answer) -> Sample {
        let (client, server, key) = (Node::Client(1), API, 1);
        let (began, ended, answer) = (at(began), Some(at(ended)), Some(answer));
        sample.history.s3.calls.push(S3Call { client, server, key, asked, began, ended, answer });
        sample
    }

    fn version(
        mut sample: Sample,
        number: u64,
        from: u64,
        gone: Option<u64>,
        stays: bool,
        by: Option<UploadId>,
    ) -> Sample {
        let (blob, content) = (NameId(NameId::FIRST_BLOB.0), Some(ContentId(1)));
        let (at, gone) = (at(from), gone.map(at));
        sample.history.s3.versions.push(S3Version {
            at,
            key: 1,
            version: number,
            blob,
            content,
            upload: by,
            stays,
            gone,
        });
        sample
    }

    /// Version 1 is made by the upload.
    fn completed(gone: Option<u64>, stays: bool) -> Sample {
        let sample = version(Sample::versioned(), 1, 5, gone, stays, Some(upload()));
        call(sample, S3Asked::Complete(upload()), (4, 6), S3Answer::Written(Some(1)))
    }

    fn refused() -> S3Answer {
        S3Answer::Refused { status: 404, code: "NoSuchUpload" }
    }

    #[test]
    fn an_upload_becomes_one_version() {
        let again = |answer| call(completed(None, true), S3Asked::Complete(upload()), (8, 9), answer);
        again(S3Answer::Written(Some(1))).passes(check);
        again(S3Answer::Written(Some(2))).is_caught(check, "there is no such version");
        again(refused()).is_caught(check, "it has been version 1 all the time");
        version(completed(None, true), 2, 7, None, true, Some(upload())).is_caught(check, "has also become version 2");
        let removed = call(completed(Some(7), true), S3Asked::Remove(1), (6, 7), S3Answer::Done);
        let again = |times| {
            let again = version(removed.clone(), 2, 9, None, true, Some(upload()));
            call(again, S3Asked::Complete(upload()), times, S3Answer::Written(Some(2)))
        };
        again((6, 9)).passes(check);
        again((8, 9)).is_caught(check, "has also become version 2");
    }

    #[test]
    fn what_is_dropped_must_have_been_overtaken() {
        let dropped = call(Sample::versioned(), S3Asked::Complete(upload()), (4, 6), S3Answer::Written(None));
        version(dropped.clone(), 1, 5, None, false, None).passes(check);
        version(dropped, 1, 3, None, false, None).is_caught(check, "nobody else has written");
    }

    #[test]
    fn what_was_aborted_or_refused_must_not_appear() {
        let abort = |sample, times| call(sample, S3Asked::Abort(upload()), times, S3Answer::Done);
        abort(completed(None, true), (3, 7)).passes(check);
        abort(completed(None, true), (3, 4)).is_caught(check, "its upload was aborted");
        let unwanted = version(Sample::versioned(), 1, 5, None, true, Some(upload()));
        call(unwanted, S3Asked::Complete(upload()), (4, 6), refused()).is_caught(check, "was refused");
    }

    #[test]
    fn versions_stay_and_only_null_is_replaced() {
        completed(Some(8), true).is_caught(check, "no client has removed it");
        call(completed(Some(8), true), S3Asked::Remove(1), (7, 9), S3Answer::Done).passes(check);
        version(completed(Some(8), false), 2, 8, None, false, None).passes(check);
        version(completed(None, false), 2, 8, None, false, None).is_caught(check, "version 2 is `null`, too");
    }

    #[test]
    fn a_read_shows_the_current_version() {
        let get = |answer| call(completed(None, true), S3Asked::Get, (7, 8), answer);
        let got = |version| S3Answer::Got { version, content: ContentId(1), bytes: Vec::new() };
        get(got(1)).passes(check);
        get(got(2)).is_caught(check, "version 1 was the current one");
        get(refused()).is_caught(check, "version 1 was there all the time");
    }
}
