//! Object names: the third `/`-separated segment of a request path. Names stay in the escaped form that URLs, bus
//! messages and the seed's file names use (core/docs/seed.md §3).
//!
//! Escapes are kept as the client wrote them: `a%2Fb`, `a%2fb`, `a%20b` and `a%61` are four names, and `a` is a fifth.
//! A segment is rewritten only if it contains a byte that must not appear unescaped in a path. Then the whole segment
//! is unescaped and escaped again in one canonical way, exactly as Go's URL library does it for the seed. So `é`
//! becomes `%C3%A9`, and `a%61é` becomes `aa%C3%A9`. As a result, the same URL means the same object through a seed API
//! server and through one of ours.

pub(crate) mod escape;

use alloc::string::String;
use core::fmt;

use escape::{EscapeError, escape, unescape};
use smol_str::SmolStr;

/// The maximum length of a name, in escaped bytes.
pub const MAX_NAME_BYTES: usize = 1024;

/// The escaped name of an object: printable ASCII, not empty, at most [`MAX_NAME_BYTES`] long, without `/`, and not a
/// dot segment in any spelling. Names are compared and ordered by these bytes. They are cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectName(SmolStr);

impl ObjectName {
    /// Parses one segment of a request path, exactly as received.
    ///
    /// The names `.` and `..` are refused in every spelling, including `%2e`, because clients and proxies would resolve
    /// them to other paths.
    ///
    /// # Errors
    /// Any [`NameError`] except [`NameError::NotEscaped`].
    pub fn from_segment(segment: &[u8]) -> Result<Self, NameError> {
        if let Some(named) = str::from_utf8(segment).ok().and_then(Self::bare) {
            return named;
        }
        if let Some(at) = segment.iter().position(|&byte| byte <= b' ' || byte == 0x7f) {
            return Err(NameError::ForbiddenByte { at });
        }
        if let Some(at) = segment.iter().position(|&byte| byte == b'/') {
            return Err(NameError::Slash { at });
        }
        let plain = unescape(segment).map_err(|EscapeError { at }| NameError::BadEscape { at })?;
        if segment.iter().all(|&byte| escape::may_stand_bare(byte) || byte == b'%') {
            // Every byte that may appear unescaped is ASCII.
            return Self::checked(&String::from_utf8_lossy(segment), &plain);
        }
        if plain.contains(&b'/') {
            return Err(NameError::HalfEscaped);
        }
        Self::checked(&escape(&plain), &plain)
    }

    /// Parses a name from the body of a bus message. It must already be in escaped form: a name that
    /// [`from_segment`](Self::from_segment) would rewrite is refused. So is a message that asks for `../../etc/passwd`.
    ///
    /// # Errors
    /// Any [`NameError`].
    pub fn from_message(text: &str) -> Result<Self, NameError> {
        if let Some(named) = Self::bare(text) {
            return named;
        }
        match text.bytes().position(|byte| !escape::may_stand_bare(byte) && !matches!(byte, b'%' | b'/')) {
            Some(at) => Err(NameError::NotEscaped { at }),
            None => Self::from_segment(text.as_bytes()),
        }
    }

    /// The name in its escaped form, for URLs and message bodies.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The bytes of the escaped name. Placement hashes these.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    /// Parses a name that contains only bytes that need no escape; `None` for all others. This is the fast path.
    fn bare(text: &str) -> Option<Result<Self, NameError>> {
        text.bytes().all(escape::may_stand_bare).then(|| Self::checked(text, text.as_bytes()))
    }

    fn checked(escaped: &str, plain: &[u8]) -> Result<Self, NameError> {
        match plain {
            b"" => Err(NameError::Empty),
            b"." | b".." => Err(NameError::DotSegment),
            _ if escaped.len() > MAX_NAME_BYTES => Err(NameError::TooLong { bytes: escaped.len() }),
            _ => Ok(Self(SmolStr::new(escaped))),
        }
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ObjectName({})", self.0)
    }
}

/// Why a text is not a valid object name. Positions are byte offsets from zero; the messages count from one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// The name is empty.
    #[error("the name is empty: write /objects/<name>")]
    Empty,
    /// The escaped name is longer than [`MAX_NAME_BYTES`]. HTTP: 414.
    #[error("the escaped name has {bytes} bytes; the limit is {MAX_NAME_BYTES}")]
    TooLong {
        /// The length in escaped bytes.
        bytes: usize,
    },
    /// A `%` is not followed by two hexadecimal digits.
    #[error(
        "the escape at byte {} of the name is invalid: write %XX with two hexadecimal digits, and % itself as %25",
        .at + 1
    )]
    BadEscape {
        /// The offset of the `%`.
        at: usize,
    },
    /// The name contains an unescaped space or control byte.
    #[error("byte {} of the name is a space or a control byte: write it as %XX", .at + 1)]
    ForbiddenByte {
        /// The offset of the byte.
        at: usize,
    },
    /// The name contains an unescaped slash.
    #[error("the name contains a slash at byte {}: write it as %2F", .at + 1)]
    Slash {
        /// The offset of the slash.
        at: usize,
    },
    /// The name is `.` or `..`, with or without escapes.
    #[error("the names . and .. are not allowed, because clients and proxies resolve them to other paths")]
    DotSegment,
    /// The name contains an escaped slash and also bytes that should have been escaped. The seed would take that slash
    /// for the end of the name.
    #[error("the name contains %2F, but also bytes that must be escaped and are not: escape those too")]
    HalfEscaped,
    /// A name in a message contains a byte that must be escaped.
    #[error("byte {} of the name in the message must be escaped", .at + 1)]
    NotEscaped {
        /// The offset of the byte.
        at: usize,
    },
}

#[cfg(test)]
mod tests;
