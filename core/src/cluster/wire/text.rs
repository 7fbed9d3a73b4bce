//! The strings in message bodies. The seed writes them as JSON and reads them as Go string literals. So we send strings
//! that are valid as both, and accept either.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;
use core::str::Chars;

/// Longer bodies are rejected. Names and addresses are far shorter.
pub const MAX_TEXT_BYTES: usize = 64 * 1024;

/// Encodes `text` as a double-quoted string that is valid both as JSON and as a Go string literal. The result is byte
/// for byte what the seed sends for the same name or address.
#[must_use]
pub fn encode_text(text: &str) -> Vec<u8> {
    let mut body = String::with_capacity(text.len() + 2);
    body.push('"');
    for character in text.chars() {
        match character {
            '"' => body.push_str("\\\""),
            '\\' => body.push_str("\\\\"),
            '\0'..='\x1f' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => push_escape(&mut body, character),
            plain => body.push(plain),
        }
    }
    body.push('"');
    body.into_bytes()
}

/// Decodes a body: any JSON string, with optional white space around it, or any Go string or rune literal that the seed
/// accepts.
///
/// # Errors
/// [`TextError`] for everything else. This includes strings that are not valid Unicode: half of a surrogate pair, or
/// bytes that are not UTF-8.
pub fn decode_text(body: &[u8]) -> Result<String, TextError> {
    read_text(body).map(Cow::into_owned)
}

/// The same, but borrows from the body if it contains no escapes. This is the case for nearly every body.
pub(super) fn read_text(body: &[u8]) -> Result<Cow<'_, str>, TextError> {
    if body.len() > MAX_TEXT_BYTES {
        return Err(TextError::TooLong { bytes: body.len() });
    }
    let body = str::from_utf8(body).map_err(|_| TextError::NotUtf8)?;
    if let Some(plain) = plain(body) {
        return Ok(Cow::Borrowed(plain));
    }
    decode_json(body).or_else(|| decode_go(body)).map(Cow::Owned).ok_or(TextError::NotAString)
}

fn plain(body: &str) -> Option<&str> {
    let inner = body.strip_prefix('"')?.strip_suffix('"')?;
    let is_plain = inner.bytes().all(|byte| byte >= b' ' && byte != b'"' && byte != b'\\');
    is_plain.then_some(inner)
}

/// Why a body is not a valid string.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// The body is longer than [`MAX_TEXT_BYTES`].
    #[error("it has {bytes} bytes; the limit is {MAX_TEXT_BYTES}")]
    TooLong {
        /// The length of the body.
        bytes: usize,
    },
    /// The body is not UTF-8.
    #[error("it is not UTF-8")]
    NotUtf8,
    /// The body is neither a JSON string nor a Go literal.
    #[error("it is neither a JSON string nor a Go string literal of Unicode text")]
    NotAString,
}

/// Only for characters with at most four hexadecimal digits: JSON and Go both read `\uXXXX`, but Go rejects surrogate
/// pairs.
fn push_escape(body: &mut String, character: char) {
    // Writing into a String cannot fail.
    let _ = write!(body, "\\u{:04x}", u32::from(character));
}

/// The value of a JSON string (RFC 8259 §7), with optional white space around it; `None` if the text is not a JSON
/// string or contains half of a surrogate pair.
fn decode_json(text: &str) -> Option<String> {
    let trimmed = text.trim_matches([' ', '\t', '\n', '\r']);
    let inner = trimmed.strip_prefix('"')?.strip_suffix('"')?;
    let mut decoded = String::with_capacity(inner.len());
    let mut rest = inner.chars();
    while let Some(character) = rest.next() {
        decoded.push(match character {
            '\\' => json_escape(&mut rest)?,
            '"' | '\0'..='\x1f' => return None,
            plain => plain,
        });
    }
    Some(decoded)
}

fn json_escape(rest: &mut Chars<'_>) -> Option<char> {
    match rest.next()? {
        same @ ('"' | '\\' | '/') => Some(same),
        'b' => Some('\x08'),
        'f' => Some('\x0c'),
        'n' => Some('\n'),
        'r' => Some('\r'),
        't' => Some('\t'),
        'u' => json_unicode(rest),
        _ => None,
    }
}

fn json_unicode(rest: &mut Chars<'_>) -> Option<char> {
    let first = take_hex(rest, 4)?;
    if !(0xd800..0xdc00).contains(&first) {
        return char::from_u32(first);
    }
    if rest.next()? != '\\' || rest.next()? != 'u' {
        return None;
    }
    let second = take_hex(rest, 4)?;
    if !(0xdc00..0xe000).contains(&second) {
        return None;
    }
    char::from_u32(0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00))
}

/// The text of a Go string or rune literal, as `strconv.Unquote` reads it; `None` if the body is anything else, or if
/// the text is not UTF-8.
fn decode_go(text: &str) -> Option<String> {
    let quote = text.chars().next()?;
    let inner = text.strip_prefix(quote)?.strip_suffix(quote)?;
    let mut value = Vec::with_capacity(inner.len());
    let mut rest = inner.chars();
    match quote {
        // Go drops carriage returns from raw strings.
        '`' if inner.contains('`') => return None,
        '`' => return Some(inner.chars().filter(|&character| character != '\r').collect()),
        '"' => {
            while !rest.as_str().is_empty() {
                push_go_element(&mut value, &mut rest, quote)?;
            }
        }
        '\'' => push_go_element(&mut value, &mut rest, quote)?,
        _ => return None,
    }
    String::from_utf8(value).ok().filter(|_| rest.as_str().is_empty())
}

/// Consumes one character or escape from `rest`.
fn push_go_element(value: &mut Vec<u8>, rest: &mut Chars<'_>, quote: char) -> Option<()> {
    match rest.next()? {
        '\\' => push_go_escape(value, rest, quote)?,
        '\n' => return None,
        end if end == quote => return None,
        plain => push_utf8(value, plain),
    }
    Some(())
}

fn push_go_escape(value: &mut Vec<u8>, rest: &mut Chars<'_>, quote: char) -> Option<()> {
    match rest.next()? {
        'a' => value.push(0x07),
        'b' => value.push(0x08),
        'f' => value.push(0x0c),
        'n' => value.push(b'\n'),
        'r' => value.push(b'\r'),
        't' => value.push(b'\t'),
        'v' => value.push(0x0b),
        '\\' => value.push(b'\\'),
        same if same == quote => push_utf8(value, same),
        // These two escapes mean a byte, not a character.
        'x' => value.push(u8::try_from(take_hex(rest, 2)?).ok()?),
        first @ '0'..='7' => value.push(octal(first, rest)?),
        'u' => push_utf8(value, char::from_u32(take_hex(rest, 4)?)?),
        'U' => push_utf8(value, char::from_u32(take_hex(rest, 8)?)?),
        _ => return None,
    }
    Some(())
}

fn octal(first: char, rest: &mut Chars<'_>) -> Option<u8> {
    let number = [first, rest.next()?, rest.next()?]
        .into_iter()
        .try_fold(0_u32, |number, digit| Some(number * 8 + digit.to_digit(8)?))?;
    u8::try_from(number).ok()
}

fn push_utf8(value: &mut Vec<u8>, character: char) {
    value.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
}

/// Consumes exactly `digits` hexadecimal digits from `rest`.
fn take_hex(rest: &mut Chars<'_>, digits: usize) -> Option<u32> {
    (0..digits).try_fold(0_u32, |value, _| {
        let digit = rest.next()?.to_digit(16)?;
        value.checked_mul(16)?.checked_add(digit)
    })
}

#[cfg(test)]
mod tests;
