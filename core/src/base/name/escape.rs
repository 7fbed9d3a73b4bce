//! Escaping of path segments, byte for byte like Go's `net/url` for paths.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

/// Whether a path that contains this byte unescaped still counts as properly escaped. `%` and `/` are not in this set
/// because they have special meanings.
pub(super) const fn may_stand_bare(byte: u8) -> bool {
    MAY_STAND_BARE[byte as usize]
}

/// A lookup table, because every byte of every name in a message is checked.
const MAY_STAND_BARE: [bool; 256] = {
    let mut may = [false; 256];
    let mut byte = 0_u8;
    while byte < 128 {
        may[byte as usize] = stays_bare(byte) || matches!(byte, b'!' | b'\'' | b'(' | b')' | b'*' | b'[' | b']');
        byte += 1;
    }
    may
};

/// Decodes all escapes.
pub(crate) fn unescape(escaped: &[u8]) -> Result<Cow<'_, [u8]>, EscapeError> {
    if !escaped.contains(&b'%') {
        return Ok(Cow::Borrowed(escaped));
    }
    let mut plain = Vec::with_capacity(escaped.len());
    let mut bytes = escaped.iter().copied().enumerate();
    while let Some((at, byte)) = bytes.next() {
        if byte != b'%' {
            plain.push(byte);
            continue;
        }
        let mut digit = || bytes.next().and_then(|(_, digit)| hex_value(digit)).ok_or(EscapeError { at });
        plain.push(digit()? << 4 | digit()?);
    }
    Ok(Cow::Owned(plain))
}

/// Escapes the bytes that Go's library escapes. This is stricter than [`may_stand_bare`]: an unescaped `'` from a
/// client is kept, but when the whole name is escaped again, it becomes `%27`. Go's library behaves the same way.
pub(super) fn escape(plain: &[u8]) -> String {
    escape_except(plain, stays_bare)
}

/// Escapes every byte for which `stays` returns false.
pub(crate) fn escape_except(plain: &[u8], stays: impl Fn(u8) -> bool) -> String {
    let mut escaped = String::with_capacity(plain.len());
    for &byte in plain {
        if stays(byte) {
            escaped.push(char::from(byte));
        } else {
            escaped.extend(['%', hex_digit(byte >> 4), hex_digit(byte & 0xf)]);
        }
    }
    escaped
}

/// A `%` is not followed by two hexadecimal digits.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct EscapeError {
    pub(crate) at: usize,
}

/// Whether a byte is never escaped (RFC 3986 §2.3).
pub(crate) const fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~')
}

const fn stays_bare(byte: u8) -> bool {
    byte.is_ascii_alphanumeric()
        || matches!(byte, b'-' | b'_' | b'.' | b'~' | b'$' | b'&' | b'+' | b',' | b':' | b';' | b'=' | b'@')
}

fn hex_value(digit: u8) -> Option<u8> {
    char::from(digit).to_digit(16).and_then(|value| u8::try_from(value).ok())
}

fn hex_digit(value: u8) -> char {
    char::from_digit(u32::from(value), 16).unwrap_or('0').to_ascii_uppercase()
}
