//! Durations as people type and read them: `250ms`, `1h30m`, `90d`.

use std::fmt;
use std::ops::Deref;
use std::str::FromStr;
use std::time::Duration;

use jiff::fmt::friendly::SpanPrinter;
use lode_core::base::duration::{self, DurationError};

const DAY_SECONDS: u64 = 86_400;

/// A duration on the command line, or in a command's output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HumanDuration(pub(crate) Duration);

impl HumanDuration {
    pub(crate) const fn from_secs(seconds: u64) -> Self {
        Self(Duration::from_secs(seconds))
    }
}

impl FromStr for HumanDuration {
    type Err = DurationError;

    fn from_str(text: &str) -> Result<Self, DurationError> {
        duration::parse(text).map(Self)
    }
}

impl fmt::Display for HumanDuration {
    /// Writes every unit that is not zero, from days down: `1d 2h 30m`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let days = self.0.as_secs() / DAY_SECONDS;
        let rest = self.0 - Duration::from_secs(days * DAY_SECONDS);
        let rest_text = SpanPrinter::new().unsigned_duration_to_string(&rest);
        if days == 0 {
            f.write_str(&rest_text)
        } else if rest.is_zero() {
            write!(f, "{days}d")
        } else {
            write!(f, "{days}d {rest_text}")
        }
    }
}

impl Deref for HumanDuration {
    type Target = Duration;

    fn deref(&self) -> &Duration {
        &self.0
    }
}

impl From<Duration> for HumanDuration {
    fn from(duration: Duration) -> Self {
        Self(duration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_read_is_written_the_same_way() {
        for text in ["0s", "250ms", "1m 30s", "90d", "400d 2h 5s"] {
            assert_eq!(text.parse::<HumanDuration>().unwrap().to_string(), text);
        }
    }
}
