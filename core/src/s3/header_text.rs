//! How the headers of an object are stored and returned if they have other characters than visible ASCII.
//!
//! | header | such characters |
//! |---|---|
//! | `x-amz-meta-*` | the whole value is one encoded word (RFC 2047), as on S3 |
//! | `Content-Type` | are written as `%XX`, because a content type is ASCII |
//! | `Content-Disposition` and the others | stay, in UTF-8; only control characters are written as `%XX` |
//!
//! Browsers and caches act on all but the first, and do not understand an encoded word. The headers of imported and replicated
//! versions are returned unchanged: see `verbatim.rs`.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::base::name::escape::escape_except;

const WORD_START: &str = "=?UTF-8?B?";
const WORD_END: &str = "?=";

/// RFC 1428 defines this name for bytes whose character set is unknown.
const UNKNOWN_WORD_START: &str = "=?UNKNOWN-8BIT?B?";

/// The text of a header. What is not UTF-8 is Latin-1, as Node.js and Python's `http.client` send it.
#[doc(hidden)]
#[must_use]
pub fn of_bytes(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| error.as_bytes().iter().copied().map(char::from).collect())
}

/// The value to store for a header `x-amz-meta-*`.
pub(crate) fn of_metadata(value: String) -> String {
    if value.bytes().all(is_plain) { value } else { [WORD_START, &STANDARD.encode(value), WORD_END].concat() }
}

/// Like [`of_metadata`], but bytes that are not UTF-8 are kept as they are.
pub(crate) fn of_foreign_metadata(value: &[u8]) -> String {
    match str::from_utf8(value) {
        Ok(text) => of_metadata(text.into()),
        Err(_) => [UNKNOWN_WORD_START, &STANDARD.encode(value), WORD_END].concat(),
    }
}

/// The value to store for a standard header. `name` must be in lower case.
pub(super) fn of_standard(name: &str, value: &str) -> String {
    if name == "content-type" {
        return escape_except(value.as_bytes(), is_plain);
    }
    let mut text = String::with_capacity(value.len());
    for character in value.chars() {
        if character.is_ascii_control() && character != '\t' {
            text.push_str(&escape_except(character.to_string().as_bytes(), is_plain));
        } else {
            text.push(character);
        }
    }
    text
}

/// The value to send for a stored header of [`Properties::HEADERS`](crate::object::Properties::HEADERS). Earlier releases
/// have stored one with characters beyond ASCII as an encoded word.
#[must_use]
pub fn to_send(stored: &str) -> Cow<'_, str> {
    let word = stored.strip_prefix(WORD_START).and_then(|rest| rest.strip_suffix(WORD_END));
    let text = word.and_then(|word| String::from_utf8(STANDARD.decode(word).ok()?).ok());
    text.filter(|text| !text.is_ascii() && !text.contains(char::is_control)).map_or(Cow::Borrowed(stored), Cow::Owned)
}

const fn is_plain(byte: u8) -> bool {
    byte == b' ' || byte.is_ascii_graphic()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::s3::request::RequestHead;
    use crate::s3::upload::UploadHeaders;

    fn stored(name: &str, value: &[u8]) -> String {
        let head = RequestHead { method: "PUT", target: b"/b/k", headers: &[(name, value)] };
        let (content_type, metadata) = UploadHeaders::read(&head).unwrap().into_metadata().unwrap();
        let header = metadata.properties().headers().chain(metadata.iter()).next().map(|(_, value)| value.to_string());
        header.or_else(|| content_type.map(|value| value.to_string())).unwrap_or_default()
    }

    #[test]
    fn a_header_keeps_its_meaning() {
        let attachment = "attachment; filename=\"é.txt\"";
        for (name, sent, expected) in [
            ("content-disposition", attachment.as_bytes(), attachment),
            ("content-disposition", b"attachment; filename=\"\xe9.txt\"", attachment),
            ("content-disposition", b"attachment; filename=a\r\nb", "attachment; filename=a%0D%0Ab"),
            ("cache-control", "no-store,\té".as_bytes(), "no-store,\té"),
            ("content-type", "text/plain; name=é".as_bytes(), "text/plain; name=%C3%A9"),
            ("x-amz-meta-a", b"\xe9", "=?UTF-8?B?w6k=?="),
        ] {
            assert_eq!(stored(name, sent), expected);
        }
    }

    #[test]
    fn what_earlier_releases_have_encoded_is_decoded() {
        assert_eq!(to_send(&of_metadata("attachment; filename=é".into())), "attachment; filename=é");
        for other in ["inline", "=?UTF-8?B?YQ==?=", "=?UTF-8?B?=", &of_metadata("é\r\na: b".into())] {
            assert_eq!(to_send(other), other);
        }
    }

    proptest! {
        #[test]
        fn any_bytes_give_a_value_that_can_be_sent(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            let encoded = of_metadata(of_bytes(bytes.clone()));
            for value in [stored("content-type", &bytes), stored("content-disposition", &bytes), encoded] {
                prop_assert!(!to_send(&value).bytes().any(|byte| byte.is_ascii_control() && byte != b'\t'));
            }
        }
    }
}
