//! What follows from the calls of a run: which values a setting may have had, which writes may have been current, and
//! when lifecycle rules may have removed something.

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::base::time::Instant;

use crate::history::s3_log::{Asked, Call, DAY, Facet, Log, Moment, NULL, Told, Value, bucket_of, name_of};
use crate::plan::LifecycleRule;

/// How long a read may go by the old settings of a bucket.
pub(super) const SETTINGS_AGE: Duration = Duration::from_secs(3);

pub(super) struct Facts<'a> {
    pub(super) log: &'a Log,
    /// The calls about each object and the access key with its number, and about each bucket.
    of_keys: BTreeMap<u16, Vec<&'a Call>>,
    of_buckets: BTreeMap<&'static str, Vec<&'a Call>>,
    changes: BTreeMap<(&'static str, Facet), Vec<Change>>,
}

/// Something may get this value between two moments.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub(super) began: Moment,
    pub(super) over: Moment,
    pub(super) value: Value,
    /// Whether it did.
    pub(super) is_certain: bool,
}

impl Change {
    pub(super) const fn initial(value: Value) -> Self {
        Self { began: Moment::START, over: Moment::START, value, is_certain: true }
    }

    pub(super) fn by(call: &Call, value: Value, applies: bool) -> Self {
        Self { began: call.began, over: call.over(), value, is_certain: applies && call.is_acknowledged() }
    }
}

/// The values that something may have had at some time between two moments.
pub(super) fn possible(changes: &[Change], from: Moment, until: Moment) -> Vec<Value> {
    let done = changes.iter().filter(|change| change.is_certain && change.over < from);
    let last = done.map(|change| change.began).max().unwrap_or(Moment::START);
    let left = changes.iter().filter(|change| change.began < until && change.over >= last);
    left.map(|change| change.value.clone()).collect()
}

impl<'a> Facts<'a> {
    pub(super) fn from_log(log: &'a Log) -> Self {
        let mut facts = Self { log, of_keys: BTreeMap::new(), of_buckets: BTreeMap::new(), changes: BTreeMap::new() };
        for call in &log.calls {
            let is_of_bucket = matches!(call.asked, Asked::CreateBucket { .. } | Asked::DeleteBucket)
                || (matches!(call.asked, Asked::List { .. }) && call.upload().is_none());
            if is_of_bucket {
                facts.of_buckets.entry(call.bucket()).or_default().push(call);
            } else {
                facts.of_keys.entry(call.key).or_default().push(call);
            }
            for facet in Facet::OF_BUCKETS {
                let changes = facts.changes.entry((call.bucket(), facet));
                changes.or_insert_with(|| vec![Change::initial(Value::Unset)]).extend(change_of(call, facet));
            }
        }
        facts
    }

    pub(super) fn of_key(&self, key: u16) -> impl Iterator<Item = &'a Call> + Clone {
        self.of_keys.get(&key).into_iter().flatten().copied()
    }

    /// The listings, creations and deletions of the bucket with this object.
    pub(super) fn of_bucket(&self, key: u16) -> impl Iterator<Item = &'a Call> {
        self.of_buckets.get(bucket_of(key)).into_iter().flatten().copied()
    }

    /// All objects in the same bucket as this one.
    pub(super) fn neighbours(&self, key: u16) -> impl Iterator<Item = u16> {
        self.of_keys.keys().copied().filter(move |other| bucket_of(*other) == bucket_of(key))
    }

    /// The calls that may have written the object.
    pub(super) fn writes(&self, key: u16) -> impl Iterator<Item = &'a Call> + Clone {
        self.of_key(key).filter(|call| call.written().is_some() && call.may_act())
    }

    /// The calls that may have written the object, or deleted it without naming a version.
    pub(super) fn replacements(&self, key: u16) -> impl Iterator<Item = &'a Call> {
        let replaces =
            |call: &Call| call.written().is_some() || matches!(call.asked, Asked::Delete { version: None, .. });
        self.of_key(key).filter(move |call| call.may_act() && replaces(call))
    }

    /// Whether a client may have deleted the object, or one of its versions, between two moments.
    pub(super) fn may_be_deleted(&self, key: u16, from: Moment, until: Moment) -> bool {
        self.of_key(key).any(|call| matches!(call.asked, Asked::Delete { .. }) && call.may_act_between(from, until))
    }

    /// Whether a recovery may have undone what this read has seen of a key. It cannot undo what a write was told.
    pub(super) fn may_be_undone(&self, seen: &Call, key: u16, until: Moment) -> bool {
        let is_between = |(of, at): &(u16, Instant)| *of == key && (seen.began.at..=until.at).contains(at);
        matches!(seen.asked, Asked::Get { .. } | Asked::List { .. }) && self.log.recovered.iter().any(is_between)
    }

    pub(super) fn may_lose_bucket(&self, key: u16, from: Moment, until: Moment) -> bool {
        self.of_bucket(key).any(|call| call.asked == Asked::DeleteBucket && call.may_act_between(from, until))
    }

    /// The earliest moment of a call's effect. A repeated completion may report what the first one did.
    pub(super) fn start_of(&self, call: &Call) -> Moment {
        let is_same = |other: &&Call| matches!(call.asked, Asked::Complete { .. }) && other.asked == call.asked;
        self.writes(call.key).find(is_same).map_or(call.began, |first| first.began.min(call.began))
    }

    /// The values that a setting of the bucket with this object may have had.
    pub(super) fn setting(&self, key: u16, facet: Facet, from: Moment, until: Moment) -> Vec<Value> {
        self.changes.get(&(bucket_of(key), facet)).map_or(vec![Value::Unset], |all| possible(all, from, until))
    }

    /// Since when a server may have known what it goes by at this moment, if it remembers things for so long.
    pub(super) fn known_since(&self, moment: Moment, age: Duration) -> Moment {
        moment.earlier_by(self.log.slowness.map_or(Duration::MAX, |slowness| age * slowness))
    }

    /// The values of a setting that a write may go by. A setting holds for writes once it is acknowledged, on every server.
    pub(super) fn setting_for(&self, write: &Call, facet: Facet) -> Vec<Value> {
        self.setting(write.key, facet, self.start_of(write), write.over())
    }

    /// Whether the server of a call got all answers from the catalog, during the call and so long before.
    pub(super) fn reaches_catalog(&self, call: &Call, age: Duration) -> bool {
        let during = self.known_since(call.began, age).at..=call.ended.at;
        !self.log.unanswered.iter().any(|(server, at)| *server == call.server && during.contains(at))
    }

    /// Whether the bucket kept no versions during the whole call.
    pub(super) fn is_unversioned(&self, call: &Call) -> bool {
        let modes = self.setting(call.key, Facet::Versioning, self.start_of(call), call.over());
        modes.iter().all(|mode| *mode == Value::Unset)
    }

    pub(super) fn is_versioned(&self, write: &Call) -> bool {
        self.setting_for(write, Facet::Versioning).iter().all(|mode| *mode == Value::On)
    }

    /// The id of the version that a write has made, if that is certain.
    pub(super) fn id_of(&self, write: &'a Call) -> Option<&'a str> {
        let Told::Done { version, .. } = &write.told else { return None };
        if self.is_unversioned(write) { Some(NULL) } else { version.as_deref().filter(|_| self.is_versioned(write)) }
    }

    /// Whether two ids may name the same version. The version `null` has a number too, which a client may know from an
    /// earlier bucket of the same name, and which becomes its id if the clock is set back.
    pub(super) fn may_be_same(&self, key: u16, one: &str, other: &str) -> bool {
        let is_muddled = || !self.log.clock_error.is_zero() || self.may_lose_bucket(key, Moment::START, Moment::NEVER);
        one == other || ((one == NULL || other == NULL) && is_muddled())
    }

    /// Whether this write may have been the current version of its object at some time between two moments.
    pub(super) fn may_be_current(&self, write: &Call, from: Moment, until: Moment) -> bool {
        let may_be_undone = |later: &Call| {
            let removes = |call: &Call| matches!(call.asked, Asked::Delete { version: Some(_), .. });
            self.of_key(write.key).any(|call| removes(call) && call.may_act_between(self.start_of(later), until))
                && self
                    .setting(write.key, Facet::Versioning, write.began, until)
                    .iter()
                    .any(|mode| *mode != Value::Unset)
        };
        let mut later = self.replacements(write.key).filter(|later| later.is_acknowledged() && later.ended < from);
        let is_replaced = later.any(|later| write.over() < self.start_of(later) && !may_be_undone(later));
        write.began < until && !is_replaced && !self.id_of(write).is_some_and(|id| self.is_removed(write, id, from))
    }

    /// Whether a client has removed this version after the write and before the moment.
    pub(super) fn is_removed(&self, write: &Call, id: &str, before: Moment) -> bool {
        self.of_key(write.key).any(|call| {
            let is_meant = matches!(&call.asked, Asked::Delete { version: Some(version), .. } if version == id);
            let is_sure = id != NULL || self.log.clock_error.is_zero();
            is_meant && is_sure && call.is_acknowledged() && write.over() < call.began && call.ended < before
        })
    }

    /// Whether a rule may have removed something of this object until the moment. `days` picks the action of a rule, and
    /// its days count from `since`. A rule counts even after it was replaced, because a pass may be held up for any time.
    pub(super) fn may_expire(
        &self,
        key: u16,
        days: fn(&LifecycleRule) -> Option<u16>,
        since: Instant,
        until: Moment,
    ) -> bool {
        // The clock may be wrong in both directions. A server adds its own time to what the catalog has told it.
        let drift = if self.log.slowness == Some(1) { Duration::ZERO } else { DAY };
        let since = (since - Instant::START).saturating_sub(self.log.clock_error + Duration::from_millis(1));
        let now = (until.at - Instant::START).saturating_add(self.log.clock_error + drift);
        let is_tagged = |call: &Call| {
            let is_set = matches!(&call.asked, Asked::Set { facet: Facet::Tags, value, .. } if value.is_tagged_old());
            (is_set || call.written().is_some_and(|marks| marks.tags.is_tagged_old())) && call.may_act()
        };
        self.setting(key, Facet::Lifecycle, Moment::START, until).iter().any(|value| {
            let Value::Rule(rule) = value else { return false };
            let is_due =
                |days| (since + DAY * u32::from(days)).as_millis().next_multiple_of(DAY.as_millis()) <= now.as_millis();
            rule.is_enabled
                && days(rule).is_some_and(is_due)
                && rule.prefix.is_none_or(|prefix| name_of(key).starts_with(&name_of(prefix)))
                && (!rule.needs_tag || self.of_key(key).any(is_tagged))
        })
    }

    /// Whether a rule may have deleted the object that this write or a later one has made.
    pub(super) fn may_expire_after(&self, write: &Call, until: Moment) -> bool {
        let mut others = self.writes(write.key).filter(|other| other.over() > self.start_of(write));
        others.any(|other| self.may_expire(write.key, |rule| rule.current_days, other.began.at, until))
    }
}

/// What a call does to a setting of its bucket.
fn change_of(call: &Call, wanted: Facet) -> Option<Change> {
    match (&call.asked, wanted) {
        // The bucket may be deleted between the change and the answer.
        (Asked::Set { facet, value, .. }, _) if *facet == wanted => {
            (call.may_act() || call.is_refused_with("NoSuchBucket")).then(|| Change::by(call, value.clone(), true))
        }
        (Asked::DeleteBucket, _) if call.may_act() => Some(Change::by(call, Value::Unset, true)),
        // This takes several steps, and may be refused after some. If the bucket has locks already, it keeps its default.
        (Asked::CreateBucket { has_locks: true }, Facet::Versioning | Facet::Locks) => {
            Some(Change::by(call, Value::On, wanted == Facet::Versioning))
        }
        _ => None,
    }
}
