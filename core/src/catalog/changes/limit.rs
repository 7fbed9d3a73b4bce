//! The history of a bucket's *limit*, which is how many old versions of each key it keeps.
//!
//! As a rule, the log has no entry for a version that a write pushes beyond the limit, because that would cost one for each
//! overwrite. A disk may still have such a version. So a recovery works out what the limit has removed, and for that it must know
//! which limit applied when.

use core::fmt;
use core::time::Duration;

use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::history::rows::BucketId;
use crate::catalog::settings::BucketRecord;
use crate::object::Retention;

/// How far the clock of the catalog may be ahead of that of an API server.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(10);

/// Whether a time that the catalog has given shows that a clock was set back since.
pub(crate) fn is_in_future(time: WallTime, now: WallTime) -> bool {
    now + CLOCK_TOLERANCE < time
}

/// A time during which a bucket had one limit. It ends at the revision of its [subject](super::Subject::Limit).
///
/// A catalog marks a period when the limit is changed, unless the bucket is hidden or has no versions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct LimitPeriod {
    pub id: BucketId,
    pub retention: Retention,
    pub since: WallTime,
    pub end: PeriodEnd,
}

/// What has ended a [`LimitPeriod`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum PeriodEnd {
    /// The limit was changed. It has applied to the keys that were written during the period.
    Changed,
    /// The limit still applied at the end. Only development builds of 0.2.0 have stored such periods.
    Trimmed,
    /// A recovery could not read the whole log. The period is unlimited, and cancels the earlier ones. It leaves the bucket's
    /// entries about replaced versions in force, except for those that the recovery has [rejected](super::Subject::Rejected).
    Unread,
}

impl LimitPeriod {
    /// The period of the limit in `record`. `since` is the higher revision of the [subjects](super::Subject::setting_limit) that
    /// have set it, or `None` if the catalog has neither.
    #[must_use]
    pub fn new(record: &BucketRecord, since: Option<WallTime>) -> Self {
        let since = since.unwrap_or(WallTime::EPOCH);
        Self { id: BucketId::from_record(record), retention: record.retention, since, end: PeriodEnd::Changed }
    }

    /// Whether this is unlimited from the very beginning. A recovery logs such a period if it doubts all that have begun so far.
    pub(crate) fn cancels_all(&self) -> bool {
        self.retention == Retention::Unlimited && self.since == WallTime::EPOCH
    }

    /// Reads what `Display` writes.
    pub(super) fn read(text: &str) -> Option<Self> {
        let read_time = |millis| decimal::read(millis).map(WallTime::from_millis);
        let mut words = text.splitn(5, ' ');
        let bucket = words.next()?.parse().ok()?;
        let created = read_time(words.next()?)?;
        let since = read_time(words.next()?)?;
        let retention = words.next()?.parse().ok()?;
        let end = match words.next()? {
            "changed" => PeriodEnd::Changed,
            "trimmed" => PeriodEnd::Trimmed,
            "unread" => PeriodEnd::Unread,
            _ => return None,
        };
        Some(Self { id: BucketId { bucket, created }, retention, since, end })
    }
}

/// `BUCKET CREATED SINCE LIMIT END`, with times in milliseconds since 1970.
impl fmt::Display for LimitPeriod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, retention, since, end } = self;
        let end = match end {
            PeriodEnd::Changed => "changed",
            PeriodEnd::Trimmed => "trimmed",
            PeriodEnd::Unread => "unread",
        };
        write!(f, "{} {} {} {retention} {end}", id.bucket, id.created.as_millis(), since.as_millis())
    }
}
