//! Works out which *limit* of old versions a bucket had at each time, from the [periods](LimitPeriod) in the change log.
//!
//! A wrong period would cost versions. A catalog that was restored from a backup makes one if its limit is changed before it is
//! recovered: it believes that its own limit has applied ever since the backup. So where periods overlap, the highest limit counts,
//! and a doubtful period is *cancelled* by an unlimited one. The catalog adopts that too, so that later recoveries agree.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use super::finding::ONE_TRANSACTION_MILLIS;
use super::log::EntrySource;
use crate::base::time::WallTime;
use crate::catalog::BucketRecord;
use crate::catalog::changes::{Change, LimitPeriod, PeriodEnd, Subject};
use crate::catalog::history::BucketId;
use crate::object::Retention;

/// What the log says about the limits of the buckets with one name.
#[derive(Default)]
pub(super) struct LoggedLimits {
    periods: BTreeMap<LimitPeriod, Ends>,
    /// When the limit was changed, by any entry. This includes the entries that later ones have replaced.
    changes: BTreeSet<WallTime>,
}

#[derive(Default)]
struct Ends {
    /// By any entry, including those of the catalog that is being recovered.
    latest: Option<WallTime>,
    /// By the entries on the data servers.
    logged: Option<WallTime>,
}

impl LoggedLimits {
    pub(super) fn add_change(&mut self, time: WallTime) {
        self.changes.insert(time);
    }

    pub(super) fn add_period(&mut self, period: LimitPeriod, until: WallTime, source: EntrySource) {
        if period.end == PeriodEnd::Changed && period.retention != Retention::Unlimited {
            self.add_change(until);
        }
        let ends = self.periods.entry(period).or_default();
        ends.latest = ends.latest.max(Some(until));
        if source == EntrySource::DataServers {
            ends.logged = ends.logged.max(Some(until));
        }
    }

    /// Whether a recovery has logged a [cancellation](FormerLimits::cancellation).
    pub(super) fn has_cancellation(&self) -> bool {
        self.periods.keys().any(LimitPeriod::cancels_all)
    }

    /// The periods of one bucket, with the doubtful ones cancelled. So are those with a limit below `least`, because the operator
    /// wants to get the versions back that they have removed.
    pub(super) fn former_limits(&self, id: &BucketId, least: Option<Retention>, now: Option<WallTime>) -> FormerLimits {
        let mut former = FormerLimits::default();
        for (period, ends) in self.periods.iter().filter(|(period, _)| period.id == *id) {
            let Some(until) = ends.latest else { continue };
            former.add(period.clone(), until);
            // Cancelling a cancellation would only lose its reason.
            if period.cancels_all() {
                continue;
            }
            // A command may have changed a stale catalog directly, which only an API server would have noticed.
            let is_unlogged = ends.logged != ends.latest;
            let was_clock_set_back = now.is_some_and(|now| now < until);
            if is_unlogged || was_clock_set_back || Some(period.retention) < least {
                former.cancel(id, period.since, until);
            } else if let Some(missed) = self.first_change_within(period.since, until) {
                former.cancel(id, missed, until);
            }
        }
        former
    }

    /// The change that ends a period does not count, although its revision may be a little lower than that of the period.
    fn first_change_within(&self, since: WallTime, until: WallTime) -> Option<WallTime> {
        let next = *self.changes.range(since + Duration::from_millis(1)..).next()?;
        (next + Duration::from_millis(ONE_TRANSACTION_MILLIS) < until).then_some(next)
    }
}

/// The periods of one bucket.
#[derive(Debug, Clone, Default)]
pub(super) struct FormerLimits {
    /// Each with its end.
    periods: BTreeMap<LimitPeriod, WallTime>,
}

impl FormerLimits {
    fn add(&mut self, period: LimitPeriod, until: WallTime) {
        let end = self.periods.entry(period).or_insert(until);
        *end = until.max(*end);
    }

    /// Makes sure that no period removes a version between these times.
    fn cancel(&mut self, id: &BucketId, since: WallTime, until: WallTime) {
        let period = LimitPeriod { id: id.clone(), retention: Retention::Unlimited, since, end: PeriodEnd::Changed };
        self.add(period, until);
    }

    /// The highest limit that a period claims for this time. `None` if none covers it.
    pub(super) fn at(&self, time: WallTime) -> Option<Retention> {
        let covering = self.periods.iter().filter(|(period, until)| period.since < time && time < **until);
        covering.map(|(period, _)| period.retention).max()
    }

    /// Up to when a recovery has [cancelled](Self::cancellation) all periods.
    pub(super) fn cancelled_until(&self) -> Option<WallTime> {
        self.periods.iter().filter(|(period, _)| period.cancels_all()).map(|(_, until)| *until).max()
    }

    /// The same, without the cancellations whose only reason is that the log was incomplete.
    pub(super) fn given_up_until(&self) -> Option<WallTime> {
        let may_give_up_writes = |period: &LimitPeriod| period.cancels_all() && period.end != PeriodEnd::Unread;
        self.periods.iter().filter(|(period, _)| may_give_up_writes(period)).map(|(_, until)| *until).max()
    }

    /// Up to when a [cancellation](Self::cancellation) that is made `now` reaches.
    pub(super) fn end_of_cancellation(&self, now: WallTime) -> WallTime {
        self.periods.values().copied().fold(now, WallTime::max)
    }

    /// Returns what a catalog must adopt to cancel these periods, and the part up to `now` of the one that the bucket is in.
    pub(super) fn cancellation(&self, record: &BucketRecord, now: WallTime, end: PeriodEnd) -> Vec<Change> {
        let mut cancelled = Self::default();
        if !record.bucket.is_hidden() {
            let until = self.end_of_cancellation(now);
            let id = BucketId::from_record(record);
            cancelled.add(LimitPeriod { id, retention: Retention::Unlimited, since: WallTime::EPOCH, end }, until);
        }
        cancelled.changes()
    }

    /// What a catalog must adopt.
    pub(super) fn changes(&self) -> Vec<Change> {
        let change = |(period, until): (&LimitPeriod, &WallTime)| Change {
            subject: Subject::Limit(period.clone()),
            revision: until.as_millis(),
        };
        self.periods.iter().map(change).collect()
    }
}
