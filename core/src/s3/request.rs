//! A raw request, and functions to read its parts.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

use super::error::{ErrorCode, S3Error};
use crate::base::name::escape::{escape_except, is_unreserved, unescape};
use crate::http::path_and_query;

/// The beginnings of the names of headers that choose an option. Some clients send them empty if their user has chosen
/// none. Other headers are not here on purpose: without its source, a copy would store an empty object, and without its
/// checksum or its condition, a write would go unchecked.
const OPTIONS: [&str; 14] = [
    "x-amz-acl",
    "x-amz-checksum-algorithm",
    "x-amz-checksum-type",
    "x-amz-copy-source-server-side-encryption",
    "x-amz-expected-bucket-owner",
    "x-amz-grant-",
    "x-amz-metadata-directive",
    "x-amz-object-lock-",
    "x-amz-object-ownership",
    "x-amz-server-side-encryption",
    "x-amz-source-expected-bucket-owner",
    "x-amz-storage-class",
    "x-amz-tagging-directive",
    "x-amz-website-redirect-location",
];

/// The lists that a link can have in its query, too. The SDKs for Go and Rust send one header line for each member.
const LISTS: [&str; 2] = ["x-amz-object-attributes", "x-amz-optional-object-attributes"];

/// The head of a request, byte for byte as the client sent it, because signatures cover the exact text.
///
/// `headers` must contain **all** headers, including `Content-Length`, `Transfer-Encoding` and `Expect`, because some
/// clients sign them. Names may have any case. A repeated header must be included each time.
#[derive(Debug, Clone, Copy)]
pub struct RequestHead<'a> {
    /// The method, such as `GET` or `PUT`. Methods are case-sensitive.
    pub method: &'a str,
    /// The text between the method and the HTTP version in the request line.
    pub target: &'a [u8],
    /// The name and value of each header.
    pub headers: &'a [(&'a str, &'a [u8])],
}

impl<'a> RequestHead<'a> {
    /// The path, still escaped.
    pub(crate) fn path(&self) -> &'a [u8] {
        match path_and_query(self.target).0 {
            b"" => b"/",
            path => path,
        }
    }

    /// The names and values of the query parameters, still escaped, in their original order.
    pub(super) fn raw_parameters(&self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a> {
        let (_, query) = path_and_query(self.target);
        query.split(|&byte| byte == b'&').filter(|parameter| !parameter.is_empty()).map(|parameter| {
            match parameter.iter().position(|&byte| byte == b'=') {
                Some(at) => (parameter.get(..at).unwrap_or_default(), parameter.get(at + 1..).unwrap_or_default()),
                None => (parameter, &[][..]),
            }
        })
    }

    /// The values of all headers with this name, without surrounding white space. `name` must be in lower case.
    pub(crate) fn values(&self, name: &str) -> impl Iterator<Item = &'a [u8]> {
        self.headers
            .iter()
            .filter(move |(sent, _)| sent.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.trim_ascii())
    }

    /// The value of a header that may occur only once. An empty header that would choose an option, such as `x-amz-acl`,
    /// counts as missing.
    ///
    /// # Errors
    /// If the header occurs twice, because it is unclear which value counts, or if it is not UTF-8.
    pub fn header(&self, name: &'static str) -> Result<Option<&'a str>, S3Error> {
        let mut values = self.values(name).filter(|value| !value.is_empty() || !is_option(name));
        let Some(value) = values.next() else { return Ok(None) };
        let text = str::from_utf8(value).ok().filter(|_| values.next().is_none());
        text.map(Some).ok_or_else(|| {
            let message = alloc::format!("The header {name} must be given exactly once, as UTF-8 text.");
            S3Error::new(ErrorCode::InvalidRequest).with_message(message).with("ArgumentName", name)
        })
    }

    /// The members of a header that is a list. It may be split over several lines (RFC 9110 §5.3).
    ///
    /// # Errors
    /// If it is not UTF-8.
    pub(super) fn list(&self, name: &'static str) -> Result<Vec<&'a str>, S3Error> {
        let mut members = Vec::new();
        for line in self.values(name) {
            let line = str::from_utf8(line).map_err(|_| {
                let message = alloc::format!("The header {name} must be UTF-8 text.");
                S3Error::new(ErrorCode::InvalidRequest).with_message(message).with("ArgumentName", name)
            })?;
            members.extend(line.split(',').map(str::trim).filter(|member| !member.is_empty()));
        }
        Ok(members)
    }

    /// The value of an `x-amz-*` header, or of the query parameter with the same name. Presigned URLs contain in their
    /// query what other requests have in their headers. `name` must be in lower case. The lines of a list, such as
    /// `x-amz-object-attributes`, are joined with commas.
    ///
    /// # Errors
    /// The same as [`header`](Self::header).
    pub fn field(&self, name: &'static str) -> Result<Option<Cow<'a, str>>, S3Error> {
        // Even an empty header hides the parameter, which a signature of version 2 does not cover then.
        if self.values(name).next().is_none() {
            return Ok(self.parameter(name)?.filter(|value| !value.is_empty() || !is_option(name)));
        }
        if LISTS.contains(&name) {
            return Ok(Some(Cow::Owned(self.list(name)?.join(","))));
        }
        Ok(self.header(name)?.map(Cow::Borrowed))
    }

    /// The value of the first query parameter with this name, in any case.
    pub(crate) fn parameter(&self, name: &str) -> Result<Option<Cow<'a, str>>, S3Error> {
        let mut parameters = self.raw_parameters();
        let parameter = parameters.find(|(sent, _)| name_of(sent).eq_ignore_ascii_case(name.as_bytes()));
        parameter.map(|(_, value)| decode(value, Part::Query)).transpose()
    }

    /// The values of all query parameters with this name.
    pub(crate) fn parameters(&self, name: &str) -> Result<Vec<Cow<'a, str>>, S3Error> {
        self.raw_parameters()
            .filter(|(raw, _)| *raw == name.as_bytes())
            .map(|(_, value)| decode(value, Part::Query))
            .collect()
    }

    /// The names of all headers and parameters with this prefix, in lower case, sorted and without duplicates.
    pub(super) fn names_with(&self, prefix: &str) -> Vec<String> {
        let headers = self.headers.iter().map(|(name, _)| Cow::Borrowed(name.as_bytes()));
        let all = headers.chain(self.raw_parameters().map(|(name, _)| name_of(name)));
        let begins = all
            .filter(|name| name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix.as_bytes())));
        let mut names: Vec<_> = begins.map(|name| String::from_utf8_lossy(&name).to_ascii_lowercase()).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Like [`names_with`](Self::names_with), without the options that are left empty.
    pub(super) fn stated_names_with(&self, prefix: &str) -> Vec<String> {
        let is_empty = |name: &str| match self.values(name).next() {
            Some(_) => self.values(name).all(<[u8]>::is_empty),
            None => self.parameter(name).is_ok_and(|value| value.is_some_and(|value| value.is_empty())),
        };
        let mut names = self.names_with(prefix);
        names.retain(|name| !(is_option(name) && is_empty(name)));
        names
    }
}

fn is_option(name: &str) -> bool {
    OPTIONS.iter().any(|start| name.starts_with(start))
}

/// The part of the target. Some bytes have different meanings in different parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// A slash separates segments, and a plus is just a plus.
    Path,
    /// A plus means a space, as in HTML forms.
    Query,
}

/// The name of a parameter. A signature holds for all of its spellings, so they must all mean the same.
fn name_of(raw: &[u8]) -> Cow<'_, [u8]> {
    decode_bytes(raw, Part::Query).unwrap_or(Cow::Borrowed(raw))
}

/// Decodes an escaped text.
pub(super) fn decode(raw: &[u8], part: Part) -> Result<Cow<'_, str>, S3Error> {
    match decode_bytes(raw, part)? {
        Cow::Borrowed(bytes) => str::from_utf8(bytes).map(Cow::Borrowed).map_err(|_| uri_error()),
        Cow::Owned(bytes) => String::from_utf8(bytes).map(Cow::Owned).map_err(|_| uri_error()),
    }
}

/// The canonical form for signatures: everything is escaped except letters, digits, `-._~`, and slashes in a path.
pub(super) fn canonical(raw: &[u8], part: Part) -> Result<Cow<'_, [u8]>, S3Error> {
    let stays = |byte: u8| is_unreserved(byte) || (byte == b'/' && part == Part::Path);
    if raw.iter().copied().all(stays) {
        return Ok(Cow::Borrowed(raw));
    }
    Ok(Cow::Owned(escape_except(&decode_bytes(raw, part)?, stays).into_bytes()))
}

fn decode_bytes(raw: &[u8], part: Part) -> Result<Cow<'_, [u8]>, S3Error> {
    if part == Part::Query && raw.contains(&b'+') {
        let spaced: Vec<u8> = raw.iter().map(|&byte| if byte == b'+' { b' ' } else { byte }).collect();
        return Ok(Cow::Owned(unescape(&spaced).map_err(|_| uri_error())?.into_owned()));
    }
    unescape(raw).map_err(|_| uri_error())
}

fn uri_error() -> S3Error {
    S3Error::new(ErrorCode::InvalidURI)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn head(target: &[u8]) -> RequestHead<'_> {
        RequestHead { method: "GET", target, headers: &[("A", b" 1 "), ("a", b"2"), ("b", b"\xff"), ("c", b" x y\t")] }
    }

    #[test]
    fn a_header_that_is_there_twice_says_nothing() {
        let head = head(b"/");
        assert_eq!(head.header("c").unwrap(), Some("x y"));
        assert_eq!(head.header("d").unwrap(), None);
        assert!(head.header("a").is_err() && head.header("b").is_err());
    }

    #[test]
    fn an_empty_option_is_none() {
        let headers: [(&str, &[u8]); 3] = [("X-Amz-Acl", b" "), ("x-amz-copy-source", b""), ("x-amz-meta-a", b"")];
        let target = b"/?x-amz-acl=public-read&x-amz-grant-read=&x-amz-grant-write=a";
        let head = RequestHead { method: "PUT", target, headers: &headers };
        assert_eq!(["x-amz-acl", "x-amz-grant-read"].map(|name| head.field(name).unwrap()), [None, None]);
        assert_eq!(head.field("x-amz-copy-source").unwrap().as_deref(), Some(""));
        assert_eq!(head.stated_names_with("x-amz-"), ["x-amz-copy-source", "x-amz-grant-write", "x-amz-meta-a"]);
        assert_eq!(head.names_with("x-amz-").len(), 5, "signatures cover all of them");
    }

    #[test]
    fn a_list_may_have_several_lines() {
        let name = "x-amz-object-attributes";
        let headers: [(&str, &[u8]); 3] = [(name, b"ETag, Checksum"), (name, b""), (name, b"ObjectSize")];
        let lines = RequestHead { method: "GET", target: b"/", headers: &headers };
        assert_eq!(lines.field(name).unwrap().as_deref(), Some("ETag,Checksum,ObjectSize"));
        assert_eq!(head(b"/").list("a").unwrap(), ["1", "2"]);
        assert!(head(b"/").list("b").is_err());
    }

    #[test]
    fn a_query_is_taken_apart_and_left_as_it_is() {
        let parameters: Vec<_> = head(b"/a?b&c=&&d=e=f&%61=+&b").raw_parameters().collect();
        let expected: [(&[u8], &[u8]); 5] = [(b"b", b""), (b"c", b""), (b"d", b"e=f"), (b"%61", b"+"), (b"b", b"")];
        assert_eq!(parameters, expected);
        assert_eq!(head(b"http://host").path(), b"/");
    }

    #[test]
    fn a_plus_is_a_space_in_a_query_alone() {
        assert_eq!(decode(b"a+b%2Bc", Part::Path).unwrap(), "a+b+c");
        assert_eq!(decode(b"a+b%2Bc", Part::Query).unwrap(), "a b+c");
        assert_eq!(&*canonical(b"/a+b/%7e%c3%A9/(1)", Part::Path).unwrap(), b"/a%2Bb/~%C3%A9/%281%29");
        assert_eq!(&*canonical(b"a+b/%7e", Part::Query).unwrap(), b"a%20b%2F~");
        assert!(decode(b"%ff", Part::Path).is_err() && decode(b"%f", Part::Path).is_err());
    }

    proptest! {
        #[test]
        fn the_canonical_spelling_means_the_same_and_is_its_own(raw in "[a+%/~2Fé()]{0,8}") {
            for part in [Part::Path, Part::Query] {
                let Ok(spelling) = canonical(raw.as_bytes(), part) else { return Ok(()) };
                prop_assert_eq!(&canonical(&spelling, part).unwrap(), &spelling);
                prop_assert_eq!(decode_bytes(&spelling, part), decode_bytes(raw.as_bytes(), part));
            }
        }
    }
}
