//! Converts the names of objects that a person types to their form in a URL.

use std::ffi::OsStr;
use std::fmt::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;

use lode_core::base::name::{NameError, ObjectName};
use lode_core::object::MAX_KEY_BYTES;

/// The name of an object as in a URL: escaped, not empty, and no dot segment.
///
/// [`MAX_KEY_BYTES`] limits the plain text on servers with a catalog, and the escaped text on others, so the server
/// checks the length of the latter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UrlName {
    escaped: String,
    told: String,
}

/// Why the typed name is not valid for any object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NameRefused {
    /// The plain text is too long for any server.
    #[error("the name has {bytes} bytes; the limit is {MAX_KEY_BYTES}")]
    TooLong { bytes: usize },
    #[error(transparent)]
    Name(#[from] NameError),
}

impl UrlName {
    /// The name as the user gave it, for JSON. Another command with the same flags accepts it for the same object. If
    /// the name is not UTF-8, this is the escaped form.
    pub(crate) fn told(&self) -> &str {
        &self.told
    }
}

/// The text with its control characters escaped, so that it stays on its line and cannot command the terminal.
pub(crate) fn for_people(text: &str) -> String {
    // These reverse the direction of the rest of the line.
    let overrides_direction = |character| matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let shown = |character: char| match character.is_control() || overrides_direction(character) {
        true => character.escape_default().to_string(),
        false => character.to_string(),
    };
    text.chars().map(shown).collect()
}

/// Quotes a word for a shell. The result has no control characters, so it is safe to print.
pub(crate) fn quote_for_shell(word: &str) -> String {
    if word.contains(char::is_control) {
        format!("$'{}'", word.as_bytes().escape_ascii())
    } else if !word.is_empty()
        && word.chars().all(|character| character.is_alphanumeric() || "/:._-@=,".contains(character))
    {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Percent-encodes a text for the value of a parameter.
pub(crate) fn escape_for_query(text: &OsStr) -> String {
    escape_except(text.as_bytes(), |byte| byte.is_ascii_alphanumeric() || b"-_.~/".contains(&byte))
}

impl fmt::Display for UrlName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.escaped)
    }
}

/// Percent-encodes the name that a person typed, `%` and `/` included. With `raw`, the text is already encoded.
///
/// # Errors
/// If no object can have this name.
pub(crate) fn object_name(typed: &OsStr, raw: bool) -> Result<UrlName, NameRefused> {
    let escaped = escape(typed.as_bytes(), raw);
    let segment = if raw { typed.as_bytes() } else { escaped.as_bytes() };
    let told = typed.to_str().map_or_else(|| escaped.clone(), str::to_owned);
    match ObjectName::from_segment(segment) {
        Ok(name) => Ok(UrlName { escaped: name.as_str().to_owned(), told }),
        // Too long for a server without a catalog. With one, only the plain text counts.
        Err(NameError::TooLong { .. }) => {
            let bytes = escaped.len() - 2 * escaped.bytes().filter(|&byte| byte == b'%').count();
            if bytes > MAX_KEY_BYTES { Err(NameRefused::TooLong { bytes }) } else { Ok(UrlName { escaped, told }) }
        }
        Err(error) => Err(error.into()),
    }
}

/// Escapes all characters that are not allowed in a path. With `raw`, existing escapes stay as they are.
fn escape(typed: &[u8], raw: bool) -> String {
    let stays =
        |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~$&+,:;=@!'()*[]".contains(&byte) || (raw && byte == b'%');
    escape_except(typed, stays)
}

fn escape_except(typed: &[u8], stays: impl Fn(u8) -> bool) -> String {
    let mut escaped = String::with_capacity(typed.len());
    for &byte in typed {
        if stays(byte) {
            escaped.push(char::from(byte));
        } else {
            // Writing to a string cannot fail.
            let _written = write!(escaped, "%{byte:02X}");
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;
    use std::os::unix::ffi::OsStringExt as _;

    use proptest::prelude::*;

    use super::*;

    fn escaped(typed: &str) -> String {
        object_name(typed.as_ref(), false).unwrap().to_string()
    }

    #[test]
    fn what_people_type_is_escaped() {
        for (typed, name) in [
            ("test2", "test2"),
            ("a b/ü", "a%20b%2F%C3%BC"),
            ("100%", "100%25"),
            ("a%20b", "a%2520b"),
            ("what?#", "what%3F%23"),
            ("it's (1)", "it's%20(1)"),
            ("a&b=c@d", "a&b=c@d"),
            ("\n\"<>\\^`{|}", "%0A%22%3C%3E%5C%5E%60%7B%7C%7D"),
        ] {
            assert_eq!(escaped(typed), name);
        }
    }

    #[test]
    fn a_name_is_told_as_it_was_typed() {
        let told = |typed: &str, raw| object_name(typed.as_ref(), raw).unwrap().told().to_owned();
        assert_eq!(told("photos/Übung 1.jpg", false), "photos/Übung 1.jpg");
        assert_eq!(told("photos%2F%C3%9Cbung", true), "photos%2F%C3%9Cbung");
        let latin = object_name(&OsString::from_vec(b"\xe9".to_vec()), false).unwrap();
        assert_eq!(latin.told(), "%E9");
        assert_eq!(for_people("a\n\u{1b}é"), "a\\n\\u{1b}é");
    }

    #[test]
    fn a_raw_name_is_taken_as_it_is() {
        let raw = |typed: &str| object_name(typed.as_ref(), true);
        assert_eq!(raw("a%2fb%20").unwrap().to_string(), "a%2fb%20");
        assert_eq!(raw("a/b"), Err(NameError::Slash { at: 1 }.into()));
        assert_eq!(raw("%zz"), Err(NameError::BadEscape { at: 0 }.into()));
    }

    #[test]
    fn names_that_no_object_has_are_refused() {
        for typed in ["", ".", ".."] {
            assert!(object_name(typed.as_ref(), false).is_err(), "{typed:?}");
        }
        for (typed, raw, bytes) in [("ü".repeat(513), false, 1026), ("%2F".repeat(1025), true, 1025)] {
            assert_eq!(object_name(typed.as_ref(), raw), Err(NameRefused::TooLong { bytes }));
        }
    }

    #[test]
    fn what_only_a_catalog_can_hold_is_left_to_the_server() {
        assert_eq!(escaped(&"ü".repeat(450)), "%C3%BC".repeat(450));
        assert_eq!(escaped(&"a/b".repeat(300)), "a%2Fb".repeat(300));
        let raw = object_name("%c3%bcü".repeat(200).as_ref(), true).unwrap();
        assert_eq!(raw.to_string(), "%c3%bc%C3%BC".repeat(200));
    }

    proptest! {
        /// The core accepts the name unchanged, so every character that needs escaping is escaped.
        #[test]
        fn any_bytes_become_a_name_that_needs_no_more_escaping(bytes in proptest::collection::vec(any::<u8>(), 1..300)) {
            prop_assume!(bytes != b"." && bytes != b"..");
            let name = object_name(&OsString::from_vec(bytes), false).unwrap();
            let taken = ObjectName::from_message(&name.to_string()).unwrap();
            prop_assert_eq!(taken.as_str(), name.to_string());
        }
    }
}
