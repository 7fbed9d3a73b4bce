//! Sizes as people write them in options and files: `4096`, `500MB`, `1.5 GiB`.

use bytesize::ByteSize;

/// Parses a number of bytes, with or without a unit.
///
/// # Errors
/// If the text is not a size. The message says how to write one.
pub fn bytes(text: &str) -> Result<ByteSize, SizeError> {
    let text = text.trim();
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse().map(ByteSize).map_err(|_| SizeError::TooLarge);
    }
    // Somebody who writes `1.5` has forgotten the unit.
    if !text.ends_with(|last: char| last.is_ascii_alphabetic()) {
        return Err(SizeError::NoSize);
    }
    match text.parse::<ByteSize>() {
        // For a size that does not fit into 64 bits, the parser returns the largest one that does.
        Ok(size) if size.as_u64() == u64::MAX => Err(SizeError::TooLarge),
        Ok(size) => Ok(size),
        Err(_) => Err(SizeError::NoSize),
    }
}

/// Why a text is not a size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SizeError {
    #[error("write a number of bytes, or one with a unit: 4096, 64KiB, 1MiB, 10GB")]
    NoSize,
    #[error("this is too large: a size must be less than 16 EiB")]
    TooLarge,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_units() {
        let size = |text: &str| bytes(text).map(|size| size.as_u64()).ok();
        assert_eq!(size("1MiB"), Some(1 << 20));
        assert_eq!(size("1MB"), Some(1_000_000));
        assert_eq!(size("1.5 GiB"), Some(3 << 29));
        assert_eq!(size("10gi"), Some(10 << 30));
        assert_eq!(size("4096"), Some(4096));
        for text in ["", "MiB", "-1", "1.5", "1,5GiB", "1 parsec"] {
            assert_eq!(bytes(text), Err(SizeError::NoSize), "{text}");
        }
        for text in ["99999999999TiB", "16EiB", "16.5 EiB", "18446744073709551616"] {
            assert_eq!(bytes(text), Err(SizeError::TooLarge), "{text}");
        }
        assert_eq!((size("15EiB"), size("18446744073709551615")), (Some(15 << 60), Some(u64::MAX)));
    }
}
