//! Durations as people write them in options and files: `250ms`, `1h30m`, `90d`, `2 weeks`.

use core::time::Duration;

use jiff::fmt::friendly::SpanParser;
use jiff::{Span, SpanRelativeTo};

/// 30.44 days. A timeout or a period has no start date, so months and years have their average length.
const MONTH: Duration = Duration::from_secs(2_630_016);

/// 365.25 days.
const YEAR: Duration = Duration::from_secs(31_557_600);

/// A text that is not a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("write numbers with units, the largest unit first, such as 250ms, 1.5s, 1h30m, 1d12h, 2w or 6mo")]
pub struct DurationError;

/// Parses numbers with units, or `0`.
///
/// # Errors
/// If the text has another form, or is negative.
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    match text.trim() {
        "0" => Ok(Duration::ZERO),
        // jiff would read `1,500ms` as 1.5 ms.
        text if text.contains(',') => Err(DurationError),
        text => SpanParser::new().parse_span(text).ok().and_then(length_of).ok_or(DurationError),
    }
}

fn length_of(span: Span) -> Option<Duration> {
    let years = YEAR * u32::try_from(span.get_years()).ok()?;
    let months = MONTH * u32::try_from(span.get_months()).ok()?;
    let rest = span.years(0).months(0).to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Some(years + months + Duration::try_from(rest).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_unit_is_read() {
        let day = 86_400_000;
        for (millis, texts) in [
            (0, &["0", "0s", "0d"][..]),
            (250, &["250ms", "250msec", "250millis", "0.25s", "250000us", "250000µs", "250000000ns"]),
            (5_400_000, &["1h30m", "1h 30m", "1.5h", "90min", " 1 hour 30 minutes ", "5400sec"]),
            (day * 3 / 2, &["1day 12h", "36hrs"]),
            (day * 14, &["2w", "2 weeks", "2wks", "14days"]),
            (day * 3044 / 100, &["1mo", "1month"]),
            (day * 36_526, &["100y 1d", "100years 24h"]),
        ] {
            for text in texts {
                assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text}");
            }
        }
    }

    #[test]
    fn what_is_unclear_or_negative_is_refused() {
        for text in ["", "5", "s", "1h30", "-5s", "-1y", "5s ago", "5 parsecs", "1,500ms", "1M", "999999999999y"] {
            assert_eq!(parse(text), Err(DurationError), "{text}");
        }
    }
}
