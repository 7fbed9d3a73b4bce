//! Rule: a client that gets an object through S3 gets all its bytes, in order: those of a PUT, or of the parts that
//! the upload was completed with, or of the source of the copy. A copied part has bytes that its source had. After all
//! faults, each version that exists can be read through each API server, as long as the faults have left a sound copy
//! of each blob that it needs.
#![allow(deprecated, reason = "this judges the deprecated history")]

use super::facts::Facts;
use super::verdict::Verdict;
use crate::history::s3::{S3Answer, S3Asked, S3Call, S3History, S3Version, cut};

/// Checks all bytes that clients got, and the last reads.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("s3_bodies");
    let history = &facts.history.s3;
    for call in &history.calls {
        verdict.judged += 1;
        if let Err(fault) = judge(history, call) {
            verdict.blame(call.ended.unwrap_or(call.began), call.server, format!("{call}: {fault}"));
        }
    }
    verdict
}

fn judge(history: &S3History, call: &S3Call) -> Result<(), String> {
    match (&call.asked, &call.answer) {
        (_, Some(S3Answer::Got { content, bytes, .. })) if history.objects.get(content) != Some(bytes) => {
            Err(format!("the object consists of {:?}", history.objects.get(content)))
        }
        (S3Asked::CopyPart { from, .. }, Some(S3Answer::Copied { content, first, length_bytes })) => {
            let copied = history.objects.get(content);
            let is_source = |version: &S3Version| {
                let object = version.content.and_then(|content| history.objects.get(&content));
                version.key == *from
                    && call.ended.is_none_or(|ended| version.at <= ended)
                    && version.gone.is_none_or(|gone| gone >= call.began)
                    && object.is_some_and(|object| Some(&cut(object, *first, *length_bytes)) == copied)
            };
            let has_source = history.versions.iter().any(is_source);
            if has_source { Ok(()) } else { Err(format!("no version of key {from} had these bytes: {copied:?}")) }
        }
        (_, Some(S3Answer::Refused { status: 500, .. })) => Err("an answer of the server made no sense".to_owned()),
        (_, Some(S3Answer::Got { .. })) => Ok(()),
        (S3Asked::LastGet(version), _) if !history.lost.contains(&(call.key, *version)) => {
            Err("it exists, with sound copies of all that it needs".to_owned())
        }
        (
            _,
            Some(S3Answer::Done | S3Answer::Written(_) | S3Answer::Copied { .. } | S3Answer::Refused { .. }) | None,
        ) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use lode_core::s3::call::UploadId;

    use super::*;
    use crate::base::node::Node;
    use crate::check::sample::{API, Sample, at};
    use crate::history::s3::Extent;
    use crate::history::{ContentId, NameId};

    fn read(asked: S3Asked, answer: Option<S3Answer>) -> Sample {
        let mut sample = Sample::versioned();
        let extent = |content| Extent { content: ContentId(content), first: 0, length_bytes: 10 };
        sample.history.s3.objects.insert(ContentId(9), vec![extent(1), extent(2)]);
        let (client, server, key) = (Node::Client(1), API, 1);
        sample.history.s3.calls.push(S3Call { client, server, key, asked, began: at(1), ended: Some(at(2)), answer });
        sample
    }

    fn got(contents: &[u32]) -> Option<S3Answer> {
        let extent = |content: &u32| Extent { content: ContentId(*content), first: 0, length_bytes: 10 };
        Some(S3Answer::Got { version: 1, content: ContentId(9), bytes: contents.iter().map(extent).collect() })
    }

    #[test]
    fn all_parts_in_their_order_are_good_and_nothing_else_is() {
        read(S3Asked::Get, got(&[1, 2])).passes(check);
        for wrong in [&[][..], &[1], &[2, 1], &[1, 2, 1]] {
            read(S3Asked::Get, got(wrong)).is_caught(check, "the object consists of");
        }
    }

    #[test]
    fn a_copied_part_has_bytes_that_its_source_had_at_that_time() {
        let copied = |first, gone| {
            let asked = S3Asked::CopyPart { upload: UploadId::read("7").unwrap(), from: 2 };
            let mut sample = read(asked, Some(S3Answer::Copied { content: ContentId(8), first, length_bytes: 10 }));
            let history = &mut sample.history.s3;
            history.objects.insert(ContentId(8), vec![Extent { content: ContentId(2), first: 0, length_bytes: 10 }]);
            let (blob, content) = (NameId(NameId::FIRST_BLOB.0), Some(ContentId(9)));
            let (at, upload, stays) = (at(0), None, false);
            history.versions.push(S3Version { at, key: 2, version: 1, blob, content, upload, stays, gone });
            sample
        };
        copied(10, None).passes(check);
        copied(0, None).is_caught(check, "no version of key 2 had these bytes");
        copied(10, Some(at(0))).is_caught(check, "no version of key 2 had these bytes");
    }

    #[test]
    fn a_version_that_cannot_be_read_at_the_end_is_caught() {
        let missing = || Some(S3Answer::Refused { status: 404, code: "NoSuchVersion" });
        read(S3Asked::Get, missing()).passes(check);
        read(S3Asked::LastGet(1), missing()).is_caught(check, "it exists");
        read(S3Asked::LastGet(1), None).is_caught(check, "it exists");
        let mut lost = read(S3Asked::LastGet(1), missing());
        lost.history.s3.lost.insert((1, 1));
        lost.passes(check);
    }
}
