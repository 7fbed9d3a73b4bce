//! Durations as people write them in options and files: `250ms`, `1h30m`, `90d`, `2 weeks`.

use alloc::format;
use core::time::Duration;

use jiff::SpanRelativeTo;
use jiff::fmt::friendly::SpanParser;

/// 30.44 days. A timeout or a period has no start date, so months and years have their average length.
const MONTH: Duration = Duration::from_secs(2_630_016);

/// 365.25 days.
const YEAR: Duration = Duration::from_secs(31_557_600);

/// Why a text is not a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    #[error("write a number and a unit, such as 250ms, 5s, 1h30m, 7d or 2w")]
    Malformed,
    #[error("this duration is too long")]
    TooLong,
}

/// Parses numbers with units, in any order, or `0`.
///
/// # Errors
/// If the text has another form, or the sum does not fit into a `Duration`.
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    let mut rest = text.trim();
    if rest == "0" {
        return Ok(Duration::ZERO);
    }
    // The terms are added one by one, because jiff takes neither `1.5d` nor `30m 1h` as a whole.
    let mut total = Duration::ZERO;
    loop {
        let (number, after_number) = split_while(rest, |next| next.is_ascii_digit() || next == '.');
        let (unit, after_unit) = split_while(after_number, char::is_alphabetic);
        total = total.checked_add(term(number, unit)?).ok_or(DurationError::TooLong)?;
        rest = after_unit;
        if rest.is_empty() {
            return Ok(total);
        }
    }
}

/// Splits `text` before the first character that does not belong, and drops the spaces there.
fn split_while(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    let (start, rest) = text.split_at(text.find(|next| !belongs(next)).unwrap_or(text.len()));
    (start, rest.trim_start())
}

fn term(number: &str, unit: &str) -> Result<Duration, DurationError> {
    let unit = unit_length(unit).ok_or(DurationError::Malformed)?;
    // Read as seconds, a decimal number stays exact, which a float would not.
    let count =
        SpanParser::new().parse_unsigned_duration(format!("{number}s")).map_err(|_| DurationError::Malformed)?;
    let scaled = count.as_nanos().checked_mul(unit.as_nanos()).ok_or(DurationError::TooLong)?;
    let nanos = scaled / Duration::from_secs(1).as_nanos();
    if nanos > Duration::MAX.as_nanos() {
        return Err(DurationError::TooLong);
    }
    Ok(Duration::from_nanos_u128(nanos))
}

fn unit_length(name: &str) -> Option<Duration> {
    // jiff has no `M`, which is a month in systemd's durations too.
    let name = if name == "M" { "month" } else { name };
    let one = SpanParser::new().parse_span(format!("1{name}")).ok()?;
    if one.get_years() > 0 {
        Some(YEAR)
    } else if one.get_months() > 0 {
        Some(MONTH)
    } else {
        one.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn millis(text: &str) -> Result<u128, DurationError> {
        parse(text).map(|duration| duration.as_millis())
    }

    #[test]
    fn every_unit_is_read_in_any_order_and_with_fractions() {
        let day = 86_400_000;
        for (expected, texts) in [
            (0, &["0", "0s", "0d"][..]),
            (250, &["250ms", "250msec", "250millis", "0.25s", "250000us", "250000µs", "250000000ns"]),
            (
                5_400_000,
                &["1h30m", "1h 30m", "30m1h", "1.5h", "90min", " 1 hour 30 minutes ", "1hr 15m 15m", "5400sec"],
            ),
            (day * 3 / 2, &["1.5d", "1day 12h", "36hrs"]),
            (day * 14, &["2w", "2 weeks", "2wks", "14days"]),
            (day * 3044 / 100, &["1M", "1month"]),
            (day * 36_525, &["100y", "100years"]),
        ] {
            for text in texts {
                assert_eq!(millis(text), Ok(expected), "{text}");
            }
        }
    }

    #[test]
    fn a_number_needs_a_known_unit_and_no_sign() {
        for text in
            ["", "5", "s", "1h30", "-5s", "+5s", "5s ago", "5 parsecs", "1,5h", "1..5h", "01:30:00", "PT5S", "7D"]
        {
            assert_eq!(millis(text), Err(DurationError::Malformed), "{text}");
        }
        for text in ["999999999999y", "18446744073709551615y", "18446744073709551615s 1s"] {
            assert_eq!(millis(text), Err(DurationError::TooLong), "{text}");
        }
    }
}
