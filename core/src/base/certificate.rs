//! How long a TLS certificate is valid, and when the operator must hear that this ends.

use alloc::string::String;
use core::time::Duration;

use super::time::WallTime;

/// Even a certificate that is valid for only a few hours must leave time to act.
const MIN_NOTICE: Duration = Duration::from_hours(6);

/// A certificate for ten years must not spoil the status for one of them.
const MAX_NOTICE: Duration = Duration::from_hours(30 * 24);

/// A certificate that a server presents.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServedCertificate {
    pub file: String,
    pub begins: WallTime,
    pub expires: WallTime,
}

impl ServedCertificate {
    /// Zero once it has expired.
    #[must_use]
    pub const fn time_left(&self, now: WallTime) -> Duration {
        Duration::from_millis(self.expires.as_millis().saturating_sub(now.as_millis()))
    }

    /// Whether the last tenth of its lifetime has begun, within the limits above. Automatic renewals come well before that.
    #[must_use]
    pub fn expires_soon(&self, now: WallTime) -> bool {
        let lifetime = self.time_left(self.begins);
        self.time_left(now) < (lifetime / 10).clamp(MIN_NOTICE, MAX_NOTICE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notice_is_a_tenth_of_the_lifetime_within_limits() {
        let at = |hours: u64| WallTime::from_millis(hours * 3_600_000);
        for (lifetime_hours, notice_hours) in [(24, 6), (90 * 24, 9 * 24), (3650 * 24, 30 * 24)] {
            let certificate = ServedCertificate { file: String::new(), begins: at(0), expires: at(lifetime_hours) };
            assert!(!certificate.expires_soon(at(lifetime_hours - notice_hours)), "{lifetime_hours}");
            assert!(certificate.expires_soon(at(lifetime_hours - notice_hours + 1)), "{lifetime_hours}");
        }
    }
}
