//! The value of a bucket's setting `undo`: the length of its window, and the changes that are pending.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::time::Duration;

use crate::base::time::WallTime;
use crate::catalog::settings::BucketSettings;
use crate::object::Key;
use crate::redundancy::erasure::Redundancy;

/// The name of the setting.
pub const SETTING: &str = "undo";

/// A longer window is shortened to this length.
pub const MAX_WINDOW: Duration = Duration::from_secs(366 * 24 * 60 * 60);

/// For how long a bucket keeps its history, and which changes to that are pending.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Window {
    pub length: Duration,
    /// The history is complete from this time on.
    pub since: WallTime,
    /// A shorter length, and when it was requested. It takes effect when the present length has passed since then. Zero turns the
    /// window off.
    pub shorter: Option<(Duration, Moment)>,
    /// When the bucket was deleted.
    pub deleted: Option<Moment>,
    /// The prefixes that an operator has purged. For keys with such a prefix, the history is complete only from its time on.
    pub purged: BTreeMap<String, WallTime>,
    pub hold: Option<Hold>,
}

/// The redundancy that a bucket keeps while a weaker setting waits for its window to pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hold {
    /// `None` stands for the copies of the servers' configuration.
    pub keeps: Option<Redundancy>,
    /// When the weaker setting was requested.
    pub asked: Moment,
}

/// A time by the catalog's clock, together with the time that servers had run by then. A wait must pass by both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    pub time: WallTime,
    /// See [`Clocks::ran`](crate::catalog::history::Clocks::ran).
    pub ran: Duration,
}

impl Window {
    pub(super) const fn new(length: Duration, since: WallTime) -> Self {
        Self { length, since, shorter: None, deleted: None, purged: BTreeMap::new(), hold: None }
    }

    /// The window of a bucket. One that cannot be read is as long as possible, so that damage drops nothing.
    #[must_use]
    pub fn from_settings(settings: &BucketSettings) -> Option<Self> {
        settings.get(SETTING).map(|text| Self::read(text).unwrap_or(Self::new(MAX_WINDOW, WallTime::EPOCH)))
    }

    /// From when on the history of this key is complete.
    #[must_use]
    pub fn since_for(&self, key: &Key) -> WallTime {
        let purged = self.purged.iter().filter(|(prefix, _)| key.as_str().starts_with(*prefix));
        purged.fold(self.since, |since, (_, until)| since.max(*until))
    }
}
