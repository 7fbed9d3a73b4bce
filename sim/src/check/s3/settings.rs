//! Checker `s3_settings`: tags, ACLs, locks, access keys, buckets and their settings read back as they were last
//! acknowledged. A bucket that is created again has no settings.

use super::facts::{Change, Facts, possible};
use super::{Judgement, ensure};
use crate::history::s3_log::{Asked, Call, Facet, Listing, NULL, Told, Value, bucket_of};
use crate::plan::SECOND_BUCKET_FROM;

pub(super) fn read_back(facts: &Facts<'_>, call: &Call) -> Judgement {
    let of_version = |facet, id| possible(&changes_of_version(facts, call.key, facet, id), call.began, call.ended);
    let fits = |value: &Value, possible: Vec<Value>| {
        ensure(possible.contains(value), || format!("it says {value:?}, but can only be one of {possible:?}"))
    };
    Some(match (&call.asked, &call.told) {
        (Asked::Show { facet: Facet::Key, .. }, Told::Value(value)) => {
            fits(value, possible(&changes_of_key(facts, call.key), call.began, call.ended))
        }
        (Asked::Show { facet, version: None }, Told::Value(value)) => {
            fits(value, facts.setting(call.key, *facet, call.began, call.ended))
        }
        (Asked::Show { facet, version: Some(id) }, Told::Value(value)) => fits(value, of_version(*facet, id)),
        (Asked::Get { version: Some(id), .. }, Told::Object(object)) => {
            fits(&object.retention, of_version(Facet::Retention, id))
                .and_then(|()| fits(&object.hold, of_version(Facet::Hold, id)))
        }
        _ => return None,
    })
}

fn changes_of_version(facts: &Facts<'_>, key: u16, wanted: Facet, id: &str) -> Vec<Change> {
    let mut changes = Vec::new();
    for call in facts.of_key(key).filter(|call| call.may_act()) {
        if let Asked::Set { facet, version, value, .. } = &call.asked
            && *facet == wanted
            && version.as_ref().is_none_or(|named| facts.may_be_same(key, named, id))
        {
            let told = if let Told::Done { version, .. } = &call.told { version.as_deref() } else { None };
            let target = version.as_deref().or_else(|| facts.is_unversioned(call).then_some(NULL)).or(told);
            changes.push(Change::by(call, value.clone(), target == Some(id)));
        }
        let Some(marks) = call.written() else { continue };
        let own = facts.id_of(call);
        if own.is_some_and(|own| !facts.may_be_same(key, own, id)) {
            continue;
        }
        let given = [(Facet::Tags, &marks.tags), (Facet::Retention, &marks.retention), (Facet::Hold, &marks.hold)];
        let given = given.into_iter().find(|(facet, _)| *facet == wanted).map(|(_, value)| value.clone());
        let mut values = vec![given.unwrap_or_default()];
        if wanted == Facet::Retention && marks.retention == Value::Unset {
            values = facts.setting_for(call, Facet::Locks);
            values.iter_mut().filter(|locks| **locks == Value::On).for_each(|locks| *locks = Value::Unset);
        }
        let change = |value| Change { began: facts.start_of(call), ..Change::by(call, value, own == Some(id)) };
        changes.extend(values.into_iter().map(change));
    }
    changes
}

pub(super) fn changes_of_key(facts: &Facts<'_>, key: u16) -> Vec<Change> {
    let set = facts.of_key(key).filter(|call| call.may_act()).filter_map(|call| {
        if let Asked::Set { facet: Facet::Key, value, .. } = &call.asked { Some((call, value)) } else { None }
    });
    let is_ever_disabled = set.clone().any(|(_, value)| *value == Value::Off);
    let changes = set.map(|(call, value)| {
        if *value == Value::New {
            Change::by(call, Value::On, !is_ever_disabled)
        } else {
            Change::by(call, value.clone(), true)
        }
    });
    [Change::initial(Value::Unset)].into_iter().chain(changes).collect()
}

pub(super) fn buckets_exist(facts: &Facts<'_>, call: &Call) -> Judgement {
    let fits = |key: u16, exists: bool| {
        let changes = facts.of_bucket(key).filter_map(|call| match (&call.asked, call.may_act()) {
            (Asked::CreateBucket { .. }, _) => Some(Change::by(call, Value::On, true)),
            (Asked::DeleteBucket, true) => Some(Change::by(call, Value::Unset, true)),
            _ => None,
        });
        let changes: Vec<_> = [Change::initial(Value::On)].into_iter().chain(changes).collect();
        let fits = possible(&changes, call.began, call.ended).iter().any(|value| (*value == Value::On) == exists);
        ensure(fits, || format!("{} {}", bucket_of(key), if exists { "was deleted" } else { "exists" }))
    };
    if let Some(entries) = call.listed(&Listing::Buckets) {
        let is_listed = |key| entries.iter().any(|entry| entry.id == bucket_of(key));
        return Some([0, SECOND_BUCKET_FROM].into_iter().try_for_each(|key| fits(key, is_listed(key))));
    }
    let tells = matches!(call.asked, Asked::List { .. }) && call.upload().is_none();
    let is_missing = call.is_refused_with("NoSuchBucket");
    (tells && (is_missing || call.is_acknowledged())).then(|| fits(call.key, !is_missing))
}

/// In a bucket that keeps versions, the answer to a write has the id of the new one.
pub(super) fn version_is_named(facts: &Facts<'_>, call: &Call) -> Judgement {
    let (Some(_), Told::Done { version, is_late: false, .. }) = (call.written(), &call.told) else { return None };
    facts.is_versioned(call).then(|| ensure(version.is_some(), || "it has no version id".to_owned()))
}
