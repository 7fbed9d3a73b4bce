//! Time formats of S3: `20261220T120714Z` in signatures, `2026-12-20T12:07:14.000Z` in XML, and that of HTTP in headers.

use core::fmt;
use core::ops::Range;

use crate::base::time::WallTime;
use crate::http::conditions::date::{MONTHS, WEEKDAYS, days_since_1970, number};

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;

/// A time for XML, in whole seconds. S3 also writes `.000`, and some clients compare the time with the `Last-Modified`
/// header, which has whole seconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct XmlTime(pub(crate) WallTime);

/// A time for a header: `Sun, 20 Dec 2026 12:07:14 GMT`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HttpDate(pub(crate) WallTime);

/// The 16 bytes of a time in the format for signatures.
pub(super) fn stamp(time: WallTime) -> [u8; 16] {
    filled(*b"00000000T000000Z", [0, 4, 6, 9, 11, 13], time)
}

/// Writes a time into a form. `places` are the positions of year, month, day, hour, minute and second.
fn filled<const N: usize>(mut form: [u8; N], places: [usize; 6], time: WallTime) -> [u8; N] {
    let Parts { year, month, day, hour, minute, second } = Parts::from_time(time);
    let numbers = [(4, year), (2, month + 1), (2, day), (2, hour), (2, minute), (2, second)];
    for (at, (digits, number)) in places.into_iter().zip(numbers) {
        let mut rest = number;
        for digit in form.iter_mut().skip(at).take(digits).rev() {
            *digit = b'0' + u8::try_from(rest % 10).unwrap_or(0);
            rest /= 10;
        }
    }
    form
}

/// Parses a time in the format for signatures.
pub(super) fn read_stamp(text: &str) -> Option<WallTime> {
    let (date, time) = text.strip_suffix('Z')?.split_once('T')?;
    if !text.is_ascii() || date.len() != 8 || time.len() != 6 {
        return None;
    }
    let digits = |text: &str, from, count| number(text.get(from..from + count)?, count);
    let month = usize::try_from(digits(date, 4, 2)?).ok()?.checked_sub(1)?;
    let year = digits(date, 0, 4).filter(|year| *year >= 1970)?;
    let days = days_since_1970(year, month, digits(date, 6, 2)?)?;
    let (hour, minute, second) = (digits(time, 0, 2)?, digits(time, 2, 2)?, digits(time, 4, 2)?);
    let is_time = hour < 24 && minute < 60 && second <= 60;
    is_time.then(|| WallTime::from_millis(days * DAY_MILLIS + 1000 * (60 * (60 * hour + minute) + second)))
}

struct Parts {
    year: u64,
    /// Counted from zero.
    month: u64,
    /// Counted from one.
    day: u64,
    hour: u64,
    minute: u64,
    second: u64,
}

impl Parts {
    fn from_time(time: WallTime) -> Self {
        // The last second of the year 9999. These formats have no room for a fifth digit.
        let seconds = (time.as_millis() / 1000).min(253_402_300_799);
        let (days, second_of_day) = (seconds / 86_400, seconds % 86_400);
        // Use years that begin in March, in cycles of 400 years. The leap day is then the last day of its year.
        let shifted = days + 719_468;
        let (cycle, day_of_cycle) = (shifted / 146_097, shifted % 146_097);
        let year_of_cycle = (day_of_cycle - day_of_cycle / 1460 + day_of_cycle / 36_524 - day_of_cycle / 146_096) / 365;
        let day_of_year = day_of_cycle - (365 * year_of_cycle + year_of_cycle / 4 - year_of_cycle / 100);
        let month_from_march = (5 * day_of_year + 2) / 153;
        let month = (month_from_march + 2) % 12;
        Self {
            year: 400 * cycle + year_of_cycle + u64::from(month < 2),
            month,
            day: day_of_year - (153 * month_from_march + 2) / 5 + 1,
            hour: second_of_day / 3600,
            minute: second_of_day / 60 % 60,
            second: second_of_day % 60,
        }
    }
}

impl fmt::Display for HttpDate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stamp = stamp(self.0);
        let digits =
            |range: Range<usize>| stamp.get(range).and_then(|bytes| str::from_utf8(bytes).ok()).unwrap_or_default();
        let name = |names: &[&'static str], at: u64| names.get(usize::try_from(at).ok()?)?.get(..3);
        // The first day of 1970 was a Thursday.
        let weekday = name(&WEEKDAYS, (self.0.as_millis() / DAY_MILLIS + 3) % 7).unwrap_or_default();
        let month = name(&MONTHS, Parts::from_time(self.0).month).unwrap_or_default();
        let date = [weekday, ", ", digits(6..8), " ", month, " ", digits(0..4), " "];
        let time = [digits(9..11), ":", digits(11..13), ":", digits(13..15), " GMT"];
        date.into_iter().chain(time).try_for_each(|text| f.write_str(text))
    }
}

impl fmt::Display for XmlTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A listing has a thousand times, and the macros for formatting take several times as long.
        let text = filled(*b"0000-00-00T00:00:00.000Z", [0, 5, 8, 11, 14, 17], self.0);
        f.write_str(str::from_utf8(&text).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString as _};

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn dates_in_headers_are_those_of_http() {
        let date = |seconds: u64| alloc::format!("{}", HttpDate(WallTime::from_millis(seconds * 1000 + 999)));
        assert_eq!(date(0), "Thu, 01 Jan 1970 00:00:00 GMT");
        assert_eq!(date(784_111_777), "Sun, 06 Nov 1994 08:49:37 GMT");
        assert_eq!(date(1_709_251_199), "Thu, 29 Feb 2024 23:59:59 GMT");
    }

    #[test]
    fn known_times_are_written_in_each_form() {
        let time = WallTime::from_millis(784_111_777_999);
        assert_eq!(XmlTime(time).to_string(), "1994-11-06T08:49:37.000Z");
        assert_eq!(&stamp(time), b"19941106T084937Z");
        assert_eq!(&stamp(WallTime::from_millis(951_782_400_000)), b"20000229T000000Z");
    }

    #[test]
    fn what_is_no_stamp_is_refused() {
        for text in [
            "",
            "Z",
            "TZ",
            "20130524T000000",
            "2013-05-24T00:00:00Z",
            "20130524T240000Z",
            "20131324T000000Z",
            "20130024T000000Z",
            "20130230T000000Z",
            "19691231T235959Z",
            "+0130524T000000Z",
            "20130524t000000Z",
            "2013é24T000000Z",
        ] {
            assert_eq!(read_stamp(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn each_second_is_read_back(second in 0_u64..253_402_300_800) {
            let time = WallTime::from_millis(1000 * second);
            prop_assert_eq!(read_stamp(str::from_utf8(&stamp(time)).unwrap()), Some(time));
        }

        #[test]
        fn no_text_makes_it_panic(text: String, near in "[0-9]{7,9}T[0-9é]{5,7}Z?") {
            let _times_or_none = (read_stamp(&text), read_stamp(&near));
        }
    }
}
