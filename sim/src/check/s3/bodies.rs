//! Checker `s3_bodies`: what is read was written, by a call that was not refused. After all faults, everything can be
//! read, unless the faults have destroyed a blob.

use super::facts::Facts;
use super::{Judgement, ensure};
use crate::history::s3_log::{Asked, Bytes, Call, Moment, Object, Portion, Told};

pub(super) fn was_written(facts: &Facts<'_>, call: &Call) -> Judgement {
    if let Asked::Put { is_damaged: true, .. } = call.asked {
        return Some(ensure(!call.is_acknowledged(), || "the body does not match its checksum".to_owned()));
    }
    let (Asked::Get { portion, .. }, Told::Object(object)) = (&call.asked, &call.told) else { return None };
    let Some(write) = origins(facts, call, object).next() else {
        return Some(Err("no client has written this, or it was refused".to_owned()));
    };
    let got = object.first..object.first + object.body.0.len();
    let is_in =
        |content: &Bytes| content.0.len() == object.size_bytes && content.0.get(got.clone()) == Some(&object.body.0);
    if !contents(facts, write).iter().any(is_in) {
        return Some(Err(format!("these are not the bytes of: {write}")));
    }
    let whole = 0..object.size_bytes;
    let is_right = match (*portion, &write.asked) {
        (Portion::Range(first, last), _) => got == (first..whole.end.min(last + 1)),
        (Portion::Part(number), Asked::Complete { parts, .. }) => {
            let end_of = |count: u16| parts.iter().take(count.into()).map(|(_, part)| part.0.len()).sum();
            got == (end_of(number - 1)..end_of(number))
        }
        // A copy may have the parts of its source.
        (Portion::Part(_), Asked::Copy { .. }) => true,
        (Portion::Whole | Portion::Part(_), _) => got == whole,
    };
    Some(ensure(is_right, || "these are other bytes of the object than were asked for".to_owned()))
}

pub(super) fn is_answered(facts: &Facts<'_>, call: &Call) -> Judgement {
    if let Told::Unknown(code) | Told::Refused(code) = &call.told
        && (code.starts_with("Malformed") || ["InternalError", "SignatureDoesNotMatch"].contains(&code.as_str()))
    {
        return Some(Err("no fault explains this answer".to_owned()));
    }
    // A catalog that is known to be stale lists nothing, because the listing may lack objects.
    let is_stale = facts.log.is_set_back && matches!(&call.told, Told::Unknown(code) if code == "ServiceUnavailable");
    let is_excused = (facts.log.has_lost_blobs && matches!(call.asked, Asked::Get { .. }))
        || (is_stale && matches!(call.asked, Asked::List { .. }));
    (call.is_last && !is_excused)
        .then(|| ensure(call.over() != Moment::NEVER, || "all faults are over, and no blob is lost".to_owned()))
}

/// The calls that may have written what a read has found. There are several if an upload was completed more than once.
pub(super) fn origins<'a>(facts: &Facts<'a>, read: &Call, object: &Object) -> impl Iterator<Item = &'a Call> {
    let has_stamp = move |write: &Call| write.written().map(|marks| marks.stamp) == object.stamp;
    facts.writes(read.key).filter(move |write| has_stamp(write) && write.began < read.ended)
}

/// The contents that a write may have stored. A copy has that of any version that was current meanwhile.
pub(super) fn contents(facts: &Facts<'_>, write: &Call) -> Vec<Bytes> {
    let (mut writes, mut contents, mut next) = (vec![write], Vec::new(), 0);
    while let Some(write) = writes.get(next).copied() {
        next += 1;
        if let Asked::Put { body, .. } = &write.asked {
            contents.push(body.clone());
        } else if let Asked::Complete { parts, .. } = &write.asked {
            contents.push(Bytes(parts.iter().flat_map(|(_, part)| part.0.iter().copied()).collect()));
        } else if let Asked::Copy { from, .. } = write.asked {
            for source in facts.writes(from) {
                let is_source = facts.log.is_set_back || facts.may_be_current(source, write.began, write.over());
                if is_source && !writes.iter().any(|known| known.began == source.began) {
                    writes.push(source);
                }
            }
        }
    }
    contents
}
