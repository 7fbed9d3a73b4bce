//! Formats latencies, sizes and numbers for people.

use std::time::Duration;

use super::tally::float;

/// Formats a latency with three significant digits.
pub(super) fn latency(latency: Duration) -> String {
    let us = latency.as_secs_f64() * 1e6;
    let (value, unit) = match us {
        ..999.5 => (us, "µs"),
        999.5..999.5e3 => (us / 1e3, "ms"),
        _ => (us / 1e6, "s"),
    };
    format!("{} {unit}", three_digits(value))
}

/// Formats a number of bytes.
pub(super) fn volume(bytes: f64) -> String {
    let mut value = bytes;
    let mut unit = "B";
    for larger_unit in ["KiB", "MiB", "GiB", "TiB"] {
        // From 1023.5 on, the value would be rounded to 1024.
        if value >= 1023.5 {
            value /= 1024.0;
            unit = larger_unit;
        }
    }
    format!("{} {unit}", three_digits(value))
}

/// Formats a number with commas between thousands. Numbers below 100 get one decimal if they are not whole.
pub(super) fn grouped(number: f64) -> String {
    if number < 100.0 && number.fract() > 0.0 {
        return format!("{number:.1}");
    }
    let digits = format!("{number:.0}");
    let mut text = String::new();
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a count with its noun, in the singular or plural.
pub(super) fn with_noun(count: u64, noun: &str) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{} {noun}{ending}", grouped(float(count)))
}

/// Formats three significant digits, without trailing zeros after the decimal point.
fn three_digits(value: f64) -> String {
    let decimals = match value {
        ..9.995 => 2,
        9.995..99.95 => 1,
        _ => 0,
    };
    let text = format!("{value:.decimals$}");
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_formatted_as_people_read_them() {
        let latencies = [80, 1_234, 45_600, 999_900, 12_000_000].map(|us| latency(Duration::from_micros(us)));
        assert_eq!(latencies, ["80 µs", "1.23 ms", "45.6 ms", "1 s", "12 s"]);
        assert_eq!([0.0, 3.25, 99.0, 1234.4, 1_234_567.0].map(grouped), ["0", "3.2", "99", "1,234", "1,234,567"]);
        assert_eq!([1, 1000].map(|count| with_noun(count, "client")), ["1 client", "1,000 clients"]);
        assert_eq!([0.0, 4096.0, 1.5e6, 3e9].map(volume), ["0 B", "4 KiB", "1.43 MiB", "2.79 GiB"]);
    }
}
