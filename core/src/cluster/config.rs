//! Settings of the machines. They are checked once, so a machine cannot be built from settings that contradict each
//! other.

mod error;
mod rate;
mod upkeep;

use core::time::Duration;

use self::error::refuse_zero;
pub use self::error::{ConfigError, SHORTEST_PERIOD};
pub(crate) use self::rate::Rate;
pub use self::upkeep::{DEFAULT_GARBAGE_AGE, DEFAULT_REPAIR_AFTER, DEFAULT_SET_ASIDE, UpkeepConfig};
use crate::cluster::wire::SoftwareVersion;
use crate::redundancy::copies::Copies;
use crate::redundancy::placement::spread::Zone;

/// The default period between heartbeats of a data server (core/docs/seed.md §1).
pub const DEFAULT_HEARTBEAT_PERIOD: Duration = Duration::from_secs(5);
/// The default expiry: an API server forgets a data server after this much silence (core/docs/seed.md §1).
pub const DEFAULT_EXPIRY: Duration = Duration::from_secs(10);
/// The default time limit of a locate query (core/docs/seed.md §2).
pub const DEFAULT_LOCATE_DEADLINE: Duration = Duration::from_secs(1);
/// By default, an API server asks a data server over HTTP after this much silence on the bus. The value is well above
/// the 99th percentile of a round trip through a busy broker (50 ms) and well below the locate deadline.
pub const DEFAULT_ASK_DIRECTLY_AFTER: Duration = Duration::from_millis(250);

/// The default period between scrubs: a data server reads everything on its disk and checks it.
pub const DEFAULT_SCRUB_EVERY: Duration = Duration::from_secs(7 * 24 * 3600);
/// The read rate of a scrub that has time, in bytes per second: a tenth of what a slow disk delivers.
pub const DEFAULT_SCRUB_RATE_BYTES: u64 = 20 << 20;

/// The periods on which API servers and data servers must agree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timing {
    heartbeat_period: Duration,
    expiry: Duration,
    locate_deadline: Duration,
    ask_directly_after: Duration,
}

impl Timing {
    /// Checks the periods against each other.
    ///
    /// # Errors
    /// If the expiry is not longer than the heartbeat period (every server would be forgotten between two heartbeats),
    /// if the delay before a server is asked directly is not shorter than the locate deadline, or if a period is
    /// shorter than [`SHORTEST_PERIOD`].
    pub fn new(
        heartbeat_period: Duration,
        expiry: Duration,
        locate_deadline: Duration,
        ask_directly_after: Duration,
    ) -> Result<Self, ConfigError> {
        let named = [
            ("heartbeat period", heartbeat_period),
            ("expiry", expiry),
            ("locate deadline", locate_deadline),
            ("ask-directly delay", ask_directly_after),
        ];
        if let Some((setting, period)) = named.into_iter().find(|(_, period)| *period < SHORTEST_PERIOD) {
            return Err(ConfigError::TooShort { setting, period });
        }
        if expiry <= heartbeat_period {
            return Err(ConfigError::ExpiryNotAboveHeartbeat { expiry, heartbeat_period });
        }
        if ask_directly_after >= locate_deadline {
            return Err(ConfigError::AskDirectlyNotBelowDeadline { ask_directly_after, locate_deadline });
        }
        Ok(Self { heartbeat_period, expiry, locate_deadline, ask_directly_after })
    }

    /// The period between heartbeats of a data server.
    #[must_use]
    pub const fn heartbeat_period(&self) -> Duration {
        self.heartbeat_period
    }

    /// An API server forgets a data server after this much silence.
    #[must_use]
    pub const fn expiry(&self) -> Duration {
        self.expiry
    }

    /// How long it takes, after the bus has come up, until every live data server has been heard. The API server asks
    /// them for a heartbeat at once, and they send one no sooner than a twentieth of a period after the previous one.
    #[must_use]
    pub fn introduction(&self) -> Duration {
        self.locate_deadline + self.heartbeat_period / 20
    }

    /// The time limit of a locate query.
    #[must_use]
    pub const fn locate_deadline(&self) -> Duration {
        self.locate_deadline
    }

    /// After this much silence on the bus, a data server is asked over HTTP.
    #[must_use]
    pub const fn ask_directly_after(&self) -> Duration {
        self.ask_directly_after
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat_period: DEFAULT_HEARTBEAT_PERIOD,
            expiry: DEFAULT_EXPIRY,
            locate_deadline: DEFAULT_LOCATE_DEADLINE,
            ask_directly_after: DEFAULT_ASK_DIRECTLY_AFTER,
        }
    }
}

/// Settings of an API server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiConfig {
    pub timing: Timing,
    /// Limit for requests served at the same time. Further clients are told to come back later.
    pub max_requests: usize,
    /// Limit for known data servers. Heartbeats of further servers are dropped and counted.
    pub max_members: usize,
    /// Limit for simultaneous HTTP questions to data servers, over all locate queries, while the bus is down.
    pub max_direct_asks: usize,
    /// The same limit while the bus is up but has been silent for a while. It is lower: if the silence means that the
    /// servers are overloaded, many HTTP questions would make it worse.
    pub max_direct_asks_beside_bus: usize,
    /// The longest body, in bytes, that the server buffers until it is stored. A buffered body can be sent to another
    /// data server when the first one fails.
    pub held_body_bytes: u64,
    /// The number of copies of each version. Used only with a catalog.
    pub copies: Copies,
    /// Settings for repair and cleanup of stored objects. Used only with a catalog, because both depend on its records.
    pub upkeep: Option<UpkeepConfig>,
    /// The maximum number of data servers tried for one request.
    pub max_attempts: usize,
    /// How long a data server may take to answer a question, or a request that another server could serve as well.
    pub short_patience: Duration,
    /// How long a data server may take to answer after it has received a body of any length. It must sync the body to
    /// disk first.
    pub long_patience: Duration,
}

impl ApiConfig {
    /// How long a data server may stall if others can do the same work.
    pub(crate) fn timeout_with_others(&self) -> Duration {
        self.short_patience * 2 / 5
    }

    /// How long a request waits for a live data server if no other one can do the work: half of `long_patience`, and at
    /// least `short_patience`. The default of 30 s is what clients wait, and lets a sleeping disk spin up.
    #[must_use]
    pub fn last_patience(&self) -> Duration {
        self.short_patience.max(self.long_patience / 2)
    }

    /// Checks the settings.
    ///
    /// # Errors
    /// If a limit is zero, or a timeout is shorter than [`SHORTEST_PERIOD`].
    pub fn check(&self) -> Result<(), ConfigError> {
        let bounds = [
            ("requests at a time", self.max_requests),
            ("known data servers", self.max_members),
            ("concurrent direct locate queries", self.max_direct_asks),
            ("concurrent direct locate queries alongside the message bus", self.max_direct_asks_beside_bus),
            ("attempts", self.max_attempts),
            ("copies of each version", self.copies.most()),
        ];
        refuse_zero(&bounds)?;
        self.upkeep.as_ref().map_or(Ok(()), UpkeepConfig::check)?;
        for (setting, period) in [("short timeout", self.short_patience), ("long timeout", self.long_patience)] {
            if period < SHORTEST_PERIOD {
                return Err(ConfigError::TooShort { setting, period });
            }
        }
        Ok(())
    }
}

impl Default for ApiConfig {
    fn default() -> Self {
        Self {
            timing: Timing::default(),
            max_requests: 4096,
            max_members: 10_000,
            max_direct_asks: 4096,
            max_direct_asks_beside_bus: 64,
            held_body_bytes: 1 << 20,
            copies: Copies::default(),
            upkeep: None,
            max_attempts: 6,
            short_patience: Duration::from_secs(5),
            long_patience: Duration::from_secs(60),
        }
    }
}

/// Settings of a data server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataConfig {
    /// The period between heartbeats.
    pub heartbeat_period: Duration,
    /// Limit for requests served at the same time. Further clients are told to come back later.
    pub max_requests: usize,
    /// Limit for simultaneous lookups for locate queries. Further queries are dropped and counted.
    pub max_lookups: usize,
    /// Limit for the list of known damaged blobs.
    pub max_damaged: usize,
    /// The server accepts no more objects when fewer bytes than this are free on its disk.
    pub reserve_bytes: u64,
    /// The period between scrubs, which read everything on the disk to find damaged data. `None` turns them off.
    pub scrub_every: Option<Duration>,
    /// The read rate of a scrub in bytes per second; zero means unlimited. See also [`NO_SCRUB_RATE`](Self::NO_SCRUB_RATE).
    pub scrub_rate_bytes: u64,
    /// The zone of the server, announced in heartbeats. Copies of a blob go to different zones.
    pub zone: Option<Zone>,
    /// The software version, announced in heartbeats.
    pub software: SoftwareVersion,
}

impl DataConfig {
    /// The default of [`scrub_rate_bytes`](Self::scrub_rate_bytes). A scrub reads at [`DEFAULT_SCRUB_RATE_BYTES`], or as much
    /// faster as it must to end within its period. That period then runs from one beginning to the next.
    pub const NO_SCRUB_RATE: u64 = Rate::AUTOMATIC_SETTING;

    /// The part of the reserve that no object may take. The rest lets a disk become full before it refuses small writes.
    #[must_use]
    pub const fn kept_free_bytes(&self) -> u64 {
        self.reserve_bytes / 4 * 3
    }

    /// Checks the settings.
    ///
    /// # Errors
    /// If a limit is zero, or the heartbeat period is shorter than [`SHORTEST_PERIOD`].
    pub fn check(&self) -> Result<(), ConfigError> {
        refuse_zero(&[("requests at a time", self.max_requests), ("lookups at a time", self.max_lookups)])?;
        if self.heartbeat_period < SHORTEST_PERIOD {
            return Err(ConfigError::TooShort { setting: "heartbeat period", period: self.heartbeat_period });
        }
        if let Some(period) = self.scrub_every.filter(|period| *period < SHORTEST_PERIOD) {
            return Err(ConfigError::TooShort { setting: "scrub interval", period });
        }
        Ok(())
    }
}

impl Default for DataConfig {
    fn default() -> Self {
        Self {
            heartbeat_period: DEFAULT_HEARTBEAT_PERIOD,
            max_requests: 4096,
            max_lookups: 4096,
            max_damaged: 100_000,
            reserve_bytes: 1 << 20,
            scrub_every: Some(DEFAULT_SCRUB_EVERY),
            scrub_rate_bytes: Self::NO_SCRUB_RATE,
            zone: None,
            software: SoftwareVersion::of_this_crate(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString as _;

    #[test]
    fn the_defaults_are_accepted() {
        let timing = Timing::default();
        let checked =
            Timing::new(timing.heartbeat_period, timing.expiry, timing.locate_deadline, timing.ask_directly_after);
        assert_eq!(checked, Ok(timing));
        assert_eq!(ApiConfig::default().check(), Ok(()));
        assert_eq!(DataConfig::default().check(), Ok(()));
    }

    #[test]
    fn contradictions_are_refused_with_a_sentence() {
        let second = Duration::from_secs(1);
        let quarter = Duration::from_millis(250);
        let equal = Timing::new(second, second, second, quarter).unwrap_err();
        assert!(equal.to_string().contains("not longer than the heartbeat period"), "{equal}");
        let late = Timing::new(second, 2 * second, quarter, second).unwrap_err();
        assert!(late.to_string().contains("locate deadline"), "{late}");
        let short = Timing::new(Duration::ZERO, second, second, quarter).unwrap_err();
        assert!(short.to_string().contains("heartbeat period"), "{short}");
        let none = ApiConfig { max_requests: 0, ..ApiConfig::default() }.check().unwrap_err();
        assert_eq!(none, ConfigError::ZeroBound { setting: "requests at a time" });
        let none = ApiConfig { copies: Copies::Exactly(0), ..ApiConfig::default() }.check().unwrap_err();
        assert_eq!(none, ConfigError::ZeroBound { setting: "copies of each version" });
        let none = DataConfig { max_lookups: 0, ..DataConfig::default() }.check().unwrap_err();
        assert_eq!(none, ConfigError::ZeroBound { setting: "lookups at a time" });
    }
}
