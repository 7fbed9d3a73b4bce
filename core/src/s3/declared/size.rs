//! Sizes as people write them: `4096`, `500MB`, `1.5 GiB`.

/// The first letters of the units, each 1,000 or 1,024 times the one before.
const PREFIXES: &str = "kmgtpe";

/// Parses a number of bytes, with or without a unit. A fraction of a byte is dropped. The result fits into the catalog's integers.
pub(super) fn read(text: &str) -> Option<u64> {
    let text = text.trim();
    let (number, unit) =
        text.split_at(text.find(|next: char| !next.is_ascii_digit() && next != '.').unwrap_or(text.len()));
    let unit_bytes = unit_bytes(unit.trim_start())?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    // Somebody who writes `1.5` has forgotten the unit, and `1.000` may mean a thousand.
    if unit_bytes == 1 && number.contains('.') {
        return None;
    }
    let digits: u128 = [whole, fraction].concat().parse().ok()?;
    let divisor = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
    let bytes = digits.checked_mul(unit_bytes)? / divisor;
    i64::try_from(bytes).ok().map(i64::cast_unsigned)
}

fn unit_bytes(unit: &str) -> Option<u128> {
    let unit = unit.to_ascii_lowercase();
    let unit = unit.strip_suffix('b').unwrap_or(&unit);
    let Some((prefix, rest)) = unit.split_at_checked(1) else { return unit.is_empty().then_some(1) };
    let power = u32::try_from(PREFIXES.find(prefix)?).ok()? + 1;
    match rest {
        "" => Some(1000_u128.pow(power)),
        "i" => Some(1024_u128.pow(power)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::read;

    #[test]
    fn a_size_with_a_unit_may_have_a_fraction() {
        for (text, bytes) in [
            ("4096", 4096),
            ("7 B", 7),
            ("500MB", 500_000_000),
            ("1.5GiB", 3 << 29),
            (" 1.50 gi ", 3 << 29),
            (".1k", 100),
            ("0.001KiB", 1),
            ("7EiB", 7 << 60),
        ] {
            assert_eq!(read(text), Some(bytes), "{text}");
        }
        for text in
            ["", "GiB", ".GiB", "1.5", "1.000", "1.5B", "1,5GiB", "1.2.3GB", "-1GB", "1e9", "1 gigs", "1é", "8EiB"]
        {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
