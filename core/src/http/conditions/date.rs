//! HTTP dates in the three formats that a server must accept (RFC 9110 §5.6.7).

use alloc::vec::Vec;

use crate::base::time::WallTime;

/// The value of a header that may contain one date.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum DateHeader {
    /// The header is missing.
    #[default]
    Absent,
    /// The header contains this date.
    Date(WallTime),
    /// The header occurs twice or contains no valid date. Such a condition is ignored (RFC 9110 §13.1.3 and §13.1.4).
    NoDate,
}

impl DateHeader {
    /// Whether the header is present but contains no valid date.
    pub(super) const fn is_unreadable(self) -> bool {
        matches!(self, Self::NoDate)
    }

    /// Adds one occurrence of the header.
    pub(crate) fn add(&mut self, value: &str) {
        *self = match (*self, read(value.trim_matches([' ', '\t']))) {
            (Self::Absent, Some(date)) => Self::Date(date),
            (Self::Absent, None) | (Self::Date(_) | Self::NoDate, _) => Self::NoDate,
        };
    }

    pub(crate) const fn date(self) -> Option<WallTime> {
        match self {
            Self::Date(date) => Some(date),
            Self::Absent | Self::NoDate => None,
        }
    }
}

pub(crate) const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
pub(crate) const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// Parses a date. In addition to the three HTTP formats, this accepts what many clients write: no weekday, a day with one
/// digit, and `UTC` or a numeric time zone instead of `GMT`, as in e-mail and the output of `date -R`; and the format of
/// RFC 3339, which our listings use. Otherwise, a condition would be ignored just because a library writes dates
/// differently. A date before 1970 counts as the first second of 1970, because no object is older. The weekday is not
/// checked against the date.
pub(crate) fn read(text: &str) -> Option<WallTime> {
    if let Some((date, time)) =
        text.split_once('T').filter(|(date, _)| date.split('-').count() == 3 && date.len() == 10)
    {
        return read_rfc_3339(date, time);
    }
    let words: Vec<&str> = text.split(' ').take(7).collect();
    let words = match words.as_slice() {
        // The weekday in front of 06 Nov 1994 08:49:37 GMT may be missing.
        [weekday, date @ ..] if date.len() == 5 && weekday.strip_suffix(',').is_some_and(is_short_weekday) => date,
        words => words,
    };
    let mut ahead = 0;
    let (year, month, day, time) = match *words {
        // Sunday, 06-Nov-94 08:49:37 GMT
        [weekday, date, time, "GMT"] if WEEKDAYS.contains(&weekday.strip_suffix(',')?) => {
            let (day, rest) = date.split_once('-')?;
            let (month, year) = rest.split_once('-')?;
            (full_year(number(year, 2)?), month, number(day, 2)?, time)
        }
        // Sun Nov  6 08:49:37 1994
        [weekday, month, "", day, time, year] if is_short_weekday(weekday) => {
            (number(year, 4)?, month, number(day, 1)?, time)
        }
        [weekday, month, day, time, year] if is_short_weekday(weekday) => {
            (number(year, 4)?, month, number(day, 2)?, time)
        }
        // 06 Nov 1994 08:49:37 GMT, or +0000
        [day, month, year, time, zone] => {
            let is_gmt = ["GMT", "UTC"].iter().any(|name| zone.eq_ignore_ascii_case(name));
            ahead = if is_gmt { 0 } else { seconds_ahead(zone)? };
            (number(year, 4)?, month, number(day, day.len().min(2))?, time)
        }
        _ => return None,
    };
    let month = MONTHS.iter().position(|name| *name == month)?;
    at(year, month, day, second_of_day(time)?, ahead)
}

/// Parses 1994-11-06T08:49:37Z, also with a fraction of a second, which is ignored, or with an offset such as +01:00.
fn read_rfc_3339(date: &str, time: &str) -> Option<WallTime> {
    let mut parts = date.split('-');
    let (year, month, day) = (number(parts.next()?, 4)?, number(parts.next()?, 2)?, number(parts.next()?, 2)?);
    let (time, rest) = time.split_at_checked(8)?;
    let rest =
        rest.strip_prefix('.').map_or(rest, |rest| rest.trim_start_matches(|digit: char| digit.is_ascii_digit()));
    let ahead = match rest {
        "Z" | "z" => 0,
        zone => {
            let (hours, minutes) = zone.split_once(':')?;
            seconds_ahead(&alloc::format!("{hours}{minutes}"))?
        }
    };
    at(year, usize::try_from(month).ok()?.checked_sub(1)?, day, second_of_day(time)?, ahead)
}

/// The time for a date in a time zone that is `ahead` seconds ahead of GMT. `month` is counted from zero.
fn at(year: u64, month: usize, day: u64, second_of_day: u64, ahead: i64) -> Option<WallTime> {
    let seconds = 24 * 60 * 60 * days_since_1970(year, month, day)? + second_of_day;
    let seconds = if year < 1970 { 0 } else { seconds.saturating_add_signed(-ahead) };
    Some(WallTime::from_millis(1000 * seconds))
}

/// The offset of a time zone from GMT in seconds: `+0130` is 5400.
fn seconds_ahead(zone: &str) -> Option<i64> {
    let (sign, digits) = zone.split_at_checked(1)?;
    let (hours, minutes) = digits.split_at_checked(2)?;
    let (hours, minutes) = (number(hours, 2)?, number(minutes, 2)?);
    let seconds = i64::try_from(60 * (60 * hours + minutes)).ok().filter(|_| hours < 24 && minutes < 60)?;
    match sign {
        "+" => Some(seconds),
        "-" => Some(-seconds),
        _ => None,
    }
}

fn is_short_weekday(word: &str) -> bool {
    word.len() == 3 && WEEKDAYS.iter().any(|weekday| weekday.starts_with(word))
}

/// Parses a number with exactly `digits` digits.
pub(crate) fn number(text: &str, digits: usize) -> Option<u64> {
    let is_number = text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_number)
}

/// The full year for two digits. The RFC says that it is at most 50 years in the future. We have no clock here, so we
/// assume a year up to 2069.
const fn full_year(two_digits: u64) -> u64 {
    if two_digits < 70 { 2000 + two_digits } else { 1900 + two_digits }
}

/// The number of days since 1970. `month` is counted from zero. For years before 1970, only the check that the day
/// exists is meaningful.
pub(crate) fn days_since_1970(year: u64, month: usize, day: u64) -> Option<u64> {
    let is_leap_year = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    let february = if is_leap_year { 29 } else { 28 };
    let months = [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let days_of_month = *months.get(month)?;
    let days_before_month: u64 = months.iter().take(month).sum();
    let days_before = |year: u64| {
        let past = year.saturating_sub(1);
        365 * past + past / 4 - past / 100 + past / 400
    };
    let days_before_year = days_before(year).saturating_sub(days_before(1970));
    (1..=days_of_month).contains(&day).then(|| days_before_year + days_before_month + day - 1)
}

fn second_of_day(time: &str) -> Option<u64> {
    let (hour, rest) = time.split_once(':')?;
    let (minute, second) = rest.split_once(':')?;
    let (hour, minute, second) = (number(hour, 2)?, number(minute, 2)?, number(second, 2)?);
    // Second 60 is a leap second.
    (hour < 24 && minute < 60 && second <= 60).then_some(60 * (60 * hour + minute) + second)
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use proptest::prelude::*;

    use super::*;

    fn seconds(text: &str) -> Option<u64> {
        read(text).map(|date| date.as_millis() / 1000)
    }

    /// The formats of RFC 9110 §5.6.7, and edge cases of the calendar.
    #[test]
    fn all_three_forms_are_read() {
        for (text, expected) in [
            ("Sun, 06 Nov 1994 08:49:37 GMT", 784_111_777),
            ("Sunday, 06-Nov-94 08:49:37 GMT", 784_111_777),
            ("Sun Nov  6 08:49:37 1994", 784_111_777),
            ("Wed Nov 16 08:49:37 1994", 784_975_777),
            ("Thu, 01 Jan 1970 00:00:00 GMT", 0),
            ("Wed, 31 Dec 1969 23:59:59 GMT", 0),
            ("Mon, 01 Jan 0001 00:00:00 GMT", 0),
            ("Thu, 29 Feb 2024 12:00:00 GMT", 1_709_208_000),
            ("Tue, 29 Feb 2000 00:00:00 GMT", 951_782_400),
            ("Sat, 31 Dec 2016 23:59:60 GMT", 1_483_228_800),
            ("Thursday, 01-Jan-70 00:00:01 GMT", 1),
            ("Tuesday, 31-Dec-69 23:59:59 GMT", 3_155_759_999),
            ("Fri, 31 Dec 9999 23:59:59 GMT", 253_402_300_799),
            ("Sun, 19 Oct 2008 00:00:00 GMT", 1_224_374_400),
        ] {
            assert_eq!(seconds(text), Some(expected), "{text}");
        }
    }

    #[test]
    fn other_libraries_write_dates_in_other_ways() {
        for text in [
            "Sun, 6 Nov 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 08:49:37 gmt",
            "Sun, 06 Nov 1994 08:49:37 UTC",
            "06 Nov 1994 08:49:37 GMT",
            "6 Nov 1994 10:19:37 +0130",
            "Sun, 06 Nov 1994 08:49:37 -0000",
            "Sun, 06 Nov 1994 08:49:37 +0000",
            "Sun, 06 Nov 1994 10:19:37 +0130",
            "Sun, 06 Nov 1994 00:49:37 -0800",
            "1994-11-06T08:49:37Z",
            "1994-11-06T08:49:37.123456Z",
            "1994-11-06T09:49:37+01:00",
        ] {
            assert_eq!(seconds(text), Some(784_111_777), "{text}");
        }
    }

    #[test]
    fn what_is_no_date_is_none() {
        for text in [
            "",
            "now",
            "784111777",
            "1994-11-06",
            "1994-11-06T08:49:37",
            "1994-11-06T08:49:37+1:00",
            "1994-00-06T08:49:37Z",
            "Sun, 06 Nov 1994 08:49:37 +2400",
            "Sun, 06 Nov 1994 08:49:37 CET",
            "Sun, 06 Nov 1994 08:49:37",
            "06 Nov 1994 08:49:37",
            "Sun, 06 Nov 1994 08:49:37 GMT ",
            "Sun, 06 Nov 1994 08:49:37 GMT, Sun, 06 Nov 1994 08:49:37 GMT",
            "Sun, 006 Nov 1994 08:49:37 GMT",
            "Sun,  Nov 1994 08:49:37 GMT",
            "Sun, 06 nov 1994 08:49:37 GMT",
            "Sun 06 Nov 1994 08:49:37 GMT",
            "Son, 06 Nov 1994 08:49:37 GMT",
            "Sun, 06 Nov 94 08:49:37 GMT",
            "Sunday, 06-Nov-1994 08:49:37 GMT",
            "Wed, 29 Feb 2023 00:00:00 GMT",
            "Mon, 29 Feb 2100 00:00:00 GMT",
            "Sun, 00 Nov 1994 08:49:37 GMT",
            "Sun, 31 Nov 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 24:00:00 GMT",
            "Sun, 06 Nov 1994 08:60:37 GMT",
            "Sun, 06 Nov 1994 08:49:61 GMT",
            "Sun, 06 Nov 1994 8:49:37 GMT",
            "Sun, 06 Nov 1994 +8:49:37 GMT",
        ] {
            assert_eq!(seconds(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn no_value_makes_it_panic(value: String, pieces in "(Sun|Sunday|,| |Nov|[0-9]{1,4}|:|-|GMT){0,14}") {
            let _date_or_none = (read(&value), read(&pieces));
        }
    }
}
