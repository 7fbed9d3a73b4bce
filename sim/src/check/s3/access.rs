//! Checker `s3_access`: access keys, users, policies and quotas allow and forbid what they should, within the time that the
//! manual gives them.

use std::time::Duration;

use super::facts::{Facts, SETTINGS_AGE, possible};
use super::settings::changes_of_key;
use super::{Judgement, ensure, uploads};
use crate::history::s3_log::is_user;
use crate::history::s3_log::{Asked, Call, Facet, Signer, Told, Value};
use crate::plan::S3Policy;

/// How long a revoked key works on a server that reaches the catalog.
const NOTICED_AFTER: Duration = Duration::from_secs(7);

/// How long a revoked key works on a server that does not.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(300);

/// How long the revoked rights of a user work, on any server.
const USERS_AGE: Duration = Duration::from_secs(2);

pub(super) fn keys_work(facts: &Facts<'_>, call: &Call) -> Judgement {
    let is_rejected = call.is_refused_with("InvalidAccessKeyId");
    if call.signer != Signer::User || !(is_rejected || call.is_acknowledged()) {
        return None;
    }
    let age = match (is_user(call.key), facts.reaches_catalog(call, NOTICED_AFTER)) {
        (true, _) => USERS_AGE,
        (false, true) => NOTICED_AFTER,
        (false, false) => FORGOTTEN_AFTER,
    };
    let states = possible(&changes_of_key(facts, call.key), facts.known_since(call.began, age), call.ended);
    let fits = states.iter().any(|state| (*state == Value::On) != is_rejected);
    Some(ensure(fits, || format!("for {age:?}, the key has been {states:?}")))
}

pub(super) fn policies_work(facts: &Facts<'_>, call: &Call) -> Judgement {
    match (call.signer, &call.told) {
        (Signer::Nobody, Told::Object(_)) => {
            let since = facts.known_since(call.began, SETTINGS_AGE);
            let policies = facts.setting(call.key, Facet::Policy, since, call.ended);
            let opens = |other: &Call| {
                matches!(other.asked, Asked::Set { facet: Facet::Acl, value: Value::On, .. }) && other.may_act()
            };
            let is_public =
                policies.contains(&Value::Policy(S3Policy::PublicRead)) || facts.of_key(call.key).any(opens);
            Some(ensure(is_public, || "the object is not public".to_owned()))
        }
        (Signer::User, Told::Done { .. }) => {
            let policies = facts.setting_for(call, Facet::Policy);
            let is_denied = policies.iter().all(|policy| *policy == Value::Policy(S3Policy::DenyPuts));
            Some(ensure(!is_denied, || "the policy denies this".to_owned()))
        }
        _ => None,
    }
}

pub(super) fn quotas_work(facts: &Facts<'_>, call: &Call) -> Judgement {
    let quotas = || facts.setting_for(call, Facet::Quota);
    if call.is_refused_with("QuotaExceeded") {
        return Some(ensure(quotas().iter().any(|quota| *quota != Value::Unset), || "there is no quota".to_owned()));
    }
    let (Asked::Put { body, .. } | Asked::Part { body, .. }, true) = (&call.asked, call.is_acknowledged()) else {
        return None;
    };
    let bytes = quotas().into_iter().map(|quota| if let Value::Number(bytes) = quota { Some(bytes) } else { None });
    let quota_bytes = bytes.collect::<Option<Vec<_>>>()?.into_iter().max()?;
    let used_bytes: usize =
        facts.neighbours(call.key).filter(|key| *key != call.key).map(|key| used(facts, key, call)).sum();
    let fits = (used_bytes + body.0.len()) as u64 <= quota_bytes;
    Some(ensure(fits, || format!("the bucket has at least {used_bytes} bytes, and a quota of {quota_bytes}")))
}

/// How many bytes an object and its uploads had at least, during the whole call.
fn used(facts: &Facts<'_>, key: u16, call: &Call) -> usize {
    let bytes_of = |write: &Call| {
        if let Asked::Put { body, .. } | Asked::Part { body, .. } = &write.asked { body.0.len() } else { 0 }
    };
    let before = || facts.of_key(key).filter(|write| write.is_acknowledged() && write.ended < call.began);
    let stays = |write: &&Call| {
        !facts.writes(key).any(|other| other.began != write.began && other.may_act_between(write.began, call.ended))
            && !facts.may_be_deleted(key, write.began, call.ended)
            && !facts.may_expire_after(write, call.ended)
    };
    let object = before().filter(|write| write.written().is_some()).find(stays).map_or(0, bytes_of);
    // A part may be replaced by a shorter copy.
    let is_replaced = |part: &Call| {
        facts.of_key(key).any(|other| matches!(other.asked, Asked::CopyPart { .. }) && other.upload() == part.upload())
    };
    let parts = before().filter_map(|part| {
        let Asked::Part { upload, number, body } = &part.asked else { return None };
        let counts = !is_replaced(part) && uploads::is_open(facts, key, upload, call);
        counts.then_some(((upload, number), body.0.len()))
    });
    object + parts.collect::<std::collections::BTreeMap<_, _>>().values().sum::<usize>()
}
