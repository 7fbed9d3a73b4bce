//! What the bucket has held, and what its window has promised. This follows from its live versions after each transaction,
//! and from the requests for windows. Nothing here reads the catalog's history.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::{State, VersionRecord};

pub(in crate::world::s3) const MILLISECOND: Duration = Duration::from_millis(1);

/// The times that the catalog may have given to a change. It goes beyond its clock to keep changes apart.
pub(super) type Span = RangeInclusive<WallTime>;

/// What tells objects apart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::world::s3) struct Look {
    pub(in crate::world::s3) stamp: Option<u64>,
    pub(in crate::world::s3) etag: String,
    pub(in crate::world::s3) size_bytes: u64,
    tags: Option<String>,
}

impl Look {
    pub(in crate::world::s3) fn from_record(record: &VersionRecord) -> Option<Self> {
        let State::Object(stored) = &record.state else { return None };
        let stamp = stored.metadata.iter().find_map(|(_, stamp)| stamp.parse().ok());
        let tags = stored.metadata.properties().get("s3-tagging").map(str::to_owned);
        Some(Self { stamp, etag: stored.s3_tag().to_string(), size_bytes: stored.size_bytes, tags })
    }
}

/// A key after a transaction.
#[derive(Debug, Clone)]
pub(in crate::world::s3) struct Step {
    pub(super) span: Span,
    /// Latest first.
    pub(in crate::world::s3) versions: Vec<VersionRecord>,
}

impl Step {
    pub(in crate::world::s3) fn current(&self) -> Option<Look> {
        Look::from_record(self.versions.first()?)
    }
}

#[derive(Debug, Clone)]
pub(in crate::world::s3) struct KeyPast {
    /// The first one is empty.
    pub(super) steps: Vec<Step>,
    /// The times for which a recovery had to guess.
    pub(super) guessed: Vec<Span>,
    /// When anything but an undo last wrote to it.
    pub(in crate::world::s3) touched: Instant,
}

impl KeyPast {
    pub(super) fn new() -> Self {
        let empty = Step { span: WallTime::EPOCH..=WallTime::EPOCH, versions: Vec::new() };
        Self { steps: vec![empty], guessed: Vec::new(), touched: Instant::START }
    }

    pub(in crate::world::s3) fn now(&self) -> &Step {
        &self.steps[self.steps.len() - 1]
    }

    /// The states that the key may have had at this time: as a rule, one. `None` if nobody can know.
    pub(in crate::world::s3) fn at(&self, time: WallTime) -> Option<&[Step]> {
        let first = self.steps.iter().rposition(|step| *step.span.end() <= time)?;
        let last = self.steps.iter().rposition(|step| *step.span.start() <= time)?;
        self.steps.get(first..=last).filter(|_| !self.guessed.iter().any(|span| span.contains(&time)))
    }
}

/// The least that the window must do, by the clock of the world.
#[derive(Debug, Clone, Copy)]
pub(super) struct Promise {
    pub(super) opened: WallTime,
    length: Duration,
    /// A shorter length, and from when on it may hold.
    shorter: Option<(Duration, Instant)>,
}

impl Promise {
    /// Until when it protects the present state, whatever clients ask for from now on.
    pub(super) fn lasts_until(self, now: Instant) -> Instant {
        self.shorter.map_or(now + self.length, |(_, from)| from)
    }
}

#[derive(Debug, Clone)]
pub(in crate::world::s3) struct Past {
    pub(in crate::world::s3) keys: BTreeMap<u16, KeyPast>,
    pub(super) promise: Option<Promise>,
    /// No change so far has a later time.
    pub(super) horizon: WallTime,
    /// The latest time of each change in the window, and until when the state before it is promised.
    changes: Vec<(WallTime, Instant)>,
    pub(super) deleted: Option<WallTime>,
    /// The time of the last recovery, which has lost older tags.
    pub(in crate::world::s3) recovered: Option<WallTime>,
    /// These promises hold even after another bucket has taken the name.
    pub(in crate::world::s3) attacks: Vec<BeforeAttack>,
}

/// A time just before an attack, and until when the objects of that time must be restorable.
#[derive(Debug, Clone, Copy)]
pub(in crate::world::s3) struct BeforeAttack {
    pub(in crate::world::s3) time: WallTime,
    pub(in crate::world::s3) until: Instant,
}

impl Default for Past {
    fn default() -> Self {
        let (keys, changes) = Default::default();
        Self {
            keys,
            promise: None,
            horizon: WallTime::EPOCH,
            changes,
            deleted: None,
            recovered: None,
            attacks: Vec::new(),
        }
    }
}

impl Past {
    /// A client has asked for this window.
    pub(super) fn set_window(&mut self, now: Instant, length: Duration) {
        // Servers measure it, and their clocks may be fast.
        let length = length * 9 / 10;
        let mut promise = self.promise_at(now).unwrap_or(Promise { opened: self.horizon, length, shorter: None });
        if length >= promise.length {
            (promise.length, promise.shorter) = (length, None);
        } else if promise.shorter.is_none_or(|(wanted, _)| wanted != length) {
            promise.shorter = Some((length, now + promise.length));
        }
        self.promise = Some(promise);
    }

    pub(super) fn promise_at(&self, now: Instant) -> Option<Promise> {
        let mut promise = self.promise?;
        if let Some((length, _)) = promise.shorter.take_if(|(_, from)| *from <= now) {
            promise.length = length;
        }
        (!promise.length.is_zero()).then_some(promise)
    }

    /// Notes a change. Returns until when the window must keep what it displaces.
    pub(super) fn note_change(&mut self, now: Instant) -> Option<Instant> {
        let Promise { length, shorter, .. } = self.promise_at(now)?;
        let until = shorter.map_or(now + length, |(length, from)| from.max(now + length));
        self.changes.push((self.horizon, until));
        Some(until)
    }

    pub(super) fn note_attack(&mut self, now: Instant, time: WallTime) {
        let Some(promise) = self.promise_at(now).filter(|_| self.promises(now, time)) else { return };
        let later_changes = self.changes.iter().filter(|(changed, _)| *changed > time);
        let until = later_changes.fold(promise.lasts_until(now), |end, (_, until)| end.min(*until));
        self.attacks.push(BeforeAttack { time, until });
    }

    /// Whether the bucket has had its window from this time on.
    pub(super) fn covers(&self, now: Instant, time: WallTime) -> bool {
        self.promise_at(now).is_some_and(|promise| promise.opened <= time) && self.deleted.is_none_or(|end| time < end)
    }

    /// Whether that window cannot have passed it.
    pub(in crate::world::s3) fn promises(&self, now: Instant, time: WallTime) -> bool {
        self.covers(now, time) && self.changes.iter().all(|(changed, until)| *changed <= time || now < *until)
    }

    /// The moment before so many changes, or before all that the window has seen.
    pub(in crate::world::s3) fn before(&self, back: u8) -> Option<WallTime> {
        let opened = self.promise?.opened;
        let mut times: Vec<_> = self.keys.values().flat_map(|key| &key.steps).map(|step| *step.span.start()).collect();
        times.retain(|time| *time > opened);
        times.sort();
        times.get(times.len().saturating_sub(back.into())).copied().map(just_before)
    }

    /// Whether this is the object that the key had in this step at this time.
    pub(in crate::world::s3) fn is_same(&self, time: WallTime, step: &Step, found: Option<&Look>) -> bool {
        let known = |look: Look| Look { tags: look.tags.filter(|_| Some(time) > self.recovered), ..look };
        step.current().map(known) == found.cloned().map(known)
    }
}

pub(super) const fn just_before(time: WallTime) -> WallTime {
    WallTime::from_millis(time.as_millis().saturating_sub(1))
}
