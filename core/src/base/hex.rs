//! Hexadecimal digits in lower case: two per byte for hashes, and 16 for numbers.

use alloc::string::String;
use core::fmt;

/// Writes the digits of `bytes`.
pub(crate) fn write<const N: usize>(f: &mut fmt::Formatter<'_>, bytes: &[u8; N]) -> fmt::Result {
    f.write_str(str::from_utf8(digits(bytes).as_flattened()).unwrap_or_default())
}

/// The digits of `bytes`, as a text.
pub(crate) fn text(bytes: &[u8]) -> String {
    bytes.iter().copied().flat_map(digits_of).map(char::from).collect()
}

/// The digits of `bytes`, in pairs.
pub(crate) fn digits<const N: usize>(bytes: &[u8; N]) -> [[u8; 2]; N] {
    bytes.map(digits_of)
}

/// Reads exactly `N` bytes; `None` if the text has another length or contains other characters.
pub(crate) fn read<const N: usize>(text: &str) -> Option<[u8; N]> {
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    if pairs.len() != N || !rest.is_empty() {
        return None;
    }
    let mut bytes = [0; N];
    let mut wrong = 0;
    for (byte, &[high, low]) in bytes.iter_mut().zip(pairs) {
        let (high, low) = (value(high), value(low));
        wrong |= high | low;
        *byte = high << 4 | low & 0xf;
    }
    (wrong & NO_DIGIT == 0).then_some(bytes)
}

const fn digits_of(byte: u8) -> [u8; 2] {
    [DIGITS[(byte >> 4) as usize], DIGITS[(byte & 0xf) as usize]]
}

const DIGITS: [u8; 16] = *b"0123456789abcdef";

const NO_DIGIT: u8 = 0x80;

/// The value of each byte as a hexadecimal digit.
const VALUES: [u8; 256] = {
    let mut values = [NO_DIGIT; 256];
    let mut value = 0;
    while value < 16 {
        values[DIGITS[value as usize] as usize] = value;
        value += 1;
    }
    values
};

const fn value(digit: u8) -> u8 {
    VALUES[digit as usize]
}

/// The value 1 in each byte.
const EACH: u128 = u128::MAX / 0xff;

/// The digits of a number. All digits are converted at once, because nearly every message contains ids. The
/// intermediate form is a 128-bit integer with one byte for the value of each digit.
pub(crate) fn number_digits(number: u64) -> [u8; 16] {
    let mut values = u128::from(number);
    values = (values | values << 32) & 0x0000_0000_ffff_ffff_0000_0000_ffff_ffff;
    values = (values | values << 16) & 0x0000_ffff_0000_ffff_0000_ffff_0000_ffff;
    values = (values | values << 8) & 0x00ff_00ff_00ff_00ff_00ff_00ff_00ff_00ff;
    values = (values | values << 4) & (0x0f * EACH);
    written(values).to_be_bytes()
}

/// Parses the 16 digits of a number; `None` if any character is not a digit.
pub(crate) fn read_number(digits: &[u8; 16]) -> Option<u64> {
    let digits = u128::from_be_bytes(*digits);
    let letters = digits >> 6 & EACH;
    let mut values = (digits & (0x0f * EACH)) + 9 * letters;
    // A character that is not a digit gives a value above 15, or a value whose digit is another character.
    if values & (0xf0 * EACH) != 0 || written(values) != digits {
        return None;
    }
    values = (values | values >> 4) & 0x00ff_00ff_00ff_00ff_00ff_00ff_00ff_00ff;
    values = (values | values >> 8) & 0x0000_ffff_0000_ffff_0000_ffff_0000_ffff;
    values = (values | values >> 16) & 0x0000_0000_ffff_ffff_0000_0000_ffff_ffff;
    u64::try_from((values | values >> 32) & u128::from(u64::MAX)).ok()
}

/// The digit for each value: `0` to `9`, then `a` to `f`.
const fn written(values: u128) -> u128 {
    let letters = (values + 6 * EACH) >> 4 & EACH;
    values + 0x30 * EACH + 0x27 * letters
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn they_are_the_digits_that_everybody_writes(number: u64) {
            let written = number_digits(number);
            prop_assert_eq!(str::from_utf8(&written).unwrap(), format!("{number:016x}"));
            prop_assert_eq!(read_number(&written), Some(number));
        }
    }

    #[test]
    fn nothing_else_is_a_digit() {
        for at in 0..16 {
            for byte in 0..=u8::MAX {
                let mut text = *b"00000000f0000000";
                text[at] = byte;
                let is_digit = matches!(byte, b'0'..=b'9' | b'a'..=b'f');
                assert_eq!(read_number(&text).is_some(), is_digit, "{byte:#x} at {at}");
            }
        }
    }
}
