//! Times and lengths of time, as the calls and commands of undo write them.

use alloc::format;
use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use super::time::{XmlTime, read_stamp};
use crate::base::duration;
use crate::base::time::WallTime;
use crate::http::conditions::date::number;

/// A time of RFC 3339, from 1970 on. It is written in UTC with milliseconds, and read with any offset and fraction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timestamp(pub WallTime);

impl Timestamp {
    /// Writes the time in whole seconds: `2027-01-05T09:00:00Z`.
    #[must_use]
    pub fn without_fraction(self) -> String {
        format!("{:.19}Z", XmlTime(self.0).to_string())
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.19}.{:03}Z", XmlTime(self.0).to_string(), self.0.as_millis() % 1000)
    }
}

impl FromStr for Timestamp {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        read(&text.to_ascii_uppercase()).map(Self).ok_or("write a time such as 2027-01-05T09:00:00Z")
    }
}

fn read(text: &str) -> Option<WallTime> {
    let (date, rest) = text.split_once(['T', ' '])?;
    let (time, zone) = rest.split_at(rest.find(['Z', '+', '-'])?);
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let is_formed = date.split('-').map(str::len).eq([4, 2, 2])
        && time.split(':').map(str::len).eq([2, 2, 2])
        && fraction.bytes().all(|byte| byte.is_ascii_digit());
    let second = read_stamp(&format!("{}T{}Z", date.replace('-', ""), time.replace(':', ""))).filter(|_| is_formed)?;
    let millis = second.as_millis() + number(&format!("{fraction:0<3.3}"), 3)?;
    let offset = |text: &str| {
        let (hours, minutes) = text.split_once(':')?;
        let (hours, minutes) = (number(hours, 2)?, number(minutes, 2)?);
        (hours < 24 && minutes < 60).then_some((hours * 60 + minutes) * 60_000)
    };
    Some(WallTime::from_millis(match zone.split_at(1) {
        ("Z", "") => millis,
        ("+", east) => millis.checked_sub(offset(east)?)?,
        ("-", west) => millis + offset(west)?,
        _ => return None,
    }))
}

/// The length of a window as an option takes it: `7d`, `90m` or `off`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Length(pub Duration);

const UNITS: [(u64, char); 4] = [(86_400, 'd'), (3600, 'h'), (60, 'm'), (1, 's')];

impl Length {
    /// Parses whole seconds in any units, or `off` for zero.
    #[must_use]
    pub fn read(text: &str) -> Option<Duration> {
        if text == "off" {
            return Some(Duration::ZERO);
        }
        duration::parse(text).ok().filter(|length| length.subsec_nanos() == 0)
    }
}

impl fmt::Display for Length {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.0.as_secs();
        match UNITS.into_iter().find(|(unit, _)| seconds > 0 && seconds.is_multiple_of(*unit)) {
            Some((unit, letter)) => write!(f, "{}{letter}", seconds / unit),
            None => f.write_str("off"),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_fraction_is_dropped_and_not_rounded() {
        assert_eq!(Timestamp(WallTime::from_millis(59_999)).without_fraction(), "1970-01-01T00:00:59Z");
    }

    #[test]
    fn offsets_and_fractions_count() {
        for text in ["2027-01-05t09:00:00.5z", "2027-01-05 10:30:00.500999+01:30", "2027-01-04T23:00:00.50-10:00"] {
            assert_eq!(text.parse::<Timestamp>().unwrap().to_string(), "2027-01-05T09:00:00.500Z");
        }
        for text in ["2027-01-05T09:00:00", "2027-02-30T09:00:00Z", "2027-1-105T09:00:00Z", "2027-01-05T09:00:00+24:00"]
        {
            assert!(text.parse::<Timestamp>().is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn what_is_written_is_read(millis in 0..253_402_300_800_000_u64) {
            let time = Timestamp(WallTime::from_millis(millis));
            prop_assert_eq!(time.to_string().parse(), Ok(time));
        }
    }
}
