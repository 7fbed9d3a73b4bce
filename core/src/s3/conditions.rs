//! Conditions from S3 clients: tags may lack quotes, and copies have conditions on their source.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use crate::conditions::{Access, Conditions, Current, Evaluated, date};

/// Conditions by date on the source of a copy. RFC 9110 lets servers ignore `If-Unmodified-Since` if it contains no date.
/// These headers are Amazon's own, and to ignore them would copy what the client did not want.
const SOURCE_DATES: [&str; 2] = ["x-amz-copy-source-if-modified-since", "x-amz-copy-source-if-unmodified-since"];

/// Reads the conditions on the object that the request names. Before evaluating them, pass the S3 entity tag of the
/// object to [`Conditions::note_s3_tag`].
///
/// # Errors
/// If a condition is malformed: it must not count as met.
pub fn conditions(head: &RequestHead<'_>) -> Result<Conditions, S3Error> {
    read(head, "")
}

/// Reads the conditions on the source of a copy. If one does not hold, the response is always 412.
///
/// # Errors
/// If a condition is malformed, also if it contains no date where there must be one.
pub fn source_conditions(head: &RequestHead<'_>) -> Result<Conditions, S3Error> {
    for name in SOURCE_DATES {
        if let Some(text) = head.header(name)?.filter(|text| date::read(text).is_none()) {
            let message = "The date must be written as Sun, 06 Nov 1994 08:49:37 GMT.";
            return Err(S3Error::argument(name, text, message));
        }
    }
    read(head, "x-amz-copy-source-")
}

/// Whether a write with these conditions needs an existing object, as with `If-Match`. If there is none, S3 returns
/// `NoSuchKey` and not `PreconditionFailed`.
#[must_use]
pub fn need_an_object(conditions: &Conditions) -> bool {
    conditions.evaluate(Access::Write, Current::Absent) != Evaluated::Proceed
}

fn read(head: &RequestHead<'_>, prefix: &str) -> Result<Conditions, S3Error> {
    let mut found: Vec<(&str, String)> = Vec::new();
    for (name, value) in head.headers {
        let Some(name) = behind(name, prefix).filter(|name| behind(name, "if-").is_some()) else { continue };
        let value = str::from_utf8(value).unwrap_or_default().trim();
        let is_tag = ["if-match", "if-none-match", "if-range"].iter().any(|known| name.eq_ignore_ascii_case(known));
        found.push((name, if is_tag { quoted(value) } else { value.to_string() }));
    }
    let headers = found.iter().map(|(name, value)| (*name, value.as_str()));
    Conditions::from_headers(headers)
        .map_err(|error| S3Error::new(ErrorCode::InvalidArgument).with_message(error.to_string()))
}

fn behind<'a>(name: &'a str, prefix: &str) -> Option<&'a str> {
    let (start, rest) = name.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
}

/// Adds the missing quotes to a tag. Dates contain spaces, so they are left unchanged.
fn quoted(value: &str) -> String {
    let is_bare = !value.is_empty() && value != "*" && !value.contains(['"', ' ', ',']);
    if is_bare { alloc::format!("\"{value}\"") } else { value.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checksum::Checksum;
    use crate::etag::ETag;

    const MD5: &str = "d41d8cd98f00b204e9800998ecf8427e";
    const HERE: Current = Current::Tagged(ETag::new(Checksum::new([7; 32])));

    fn head<'a>(headers: &'a [(&'a str, &'a [u8])]) -> RequestHead<'a> {
        RequestHead { method: "PUT", target: b"/b/k", headers }
    }

    #[test]
    fn an_object_is_known_by_either_tag() {
        let plain = ETag::new(Checksum::new([7; 32])).to_string();
        let (quoted, listed) = (alloc::format!("\"{MD5}\""), alloc::format!("\"a\", \"{MD5}\""));
        for (value, holds) in
            [(MD5, true), (&quoted, true), (&listed, true), (&plain, true), ("*", true), ("abc", false)]
        {
            for name in ["If-Match", "If-None-Match", "x-amz-copy-source-if-match"] {
                let headers = [(name, value.as_bytes())];
                let is_source = name.starts_with("x-amz");
                assert_eq!(conditions(&head(&headers)).unwrap() == Conditions::default(), is_source);
                let mut conditions =
                    if is_source { source_conditions(&head(&headers)) } else { conditions(&head(&headers)) }.unwrap();
                conditions.note_s3_tag(MD5.parse().unwrap());
                let expected =
                    if holds == (name != "If-None-Match") { Evaluated::Proceed } else { Evaluated::PreconditionFailed };
                assert_eq!(conditions.evaluate(Access::Write, HERE), expected, "{name}: {value}");
            }
        }
    }

    #[test]
    fn a_checksum_matches_with_and_without_its_dash() {
        for (value, holds) in [("07".repeat(32), true), ("07".repeat(32) + "-1", true), ("08".repeat(32) + "-1", false)]
        {
            let with = |name| conditions(&head(&[(name, value.as_bytes())])).unwrap();
            assert_eq!(with("If-Match").evaluate(Access::Write, HERE) == Evaluated::Proceed, holds, "{value}");
            assert_eq!(with("If-None-Match").evaluate(Access::Read, HERE) == Evaluated::NotModified, holds, "{value}");
            assert_eq!(with("If-Range").range_counts(HERE), holds, "{value}");
        }
    }

    #[test]
    fn a_range_goes_on_with_the_same_object() {
        for (value, counts) in [(MD5, true), ("\"abc\"", false), ("Sat, 29 Oct 1994 19:43:31 GMT", false)] {
            let headers = [("If-Range", value.as_bytes())];
            let mut conditions = conditions(&head(&headers)).unwrap();
            conditions.note_s3_tag(MD5.parse().unwrap());
            assert_eq!(conditions.range_counts(HERE), counts, "{value}");
        }
    }

    #[test]
    fn a_tag_to_match_needs_an_object() {
        for (name, value, expected) in
            [("If-Match", "*", true), ("If-Match", MD5, true), ("If-None-Match", "*", false), ("Range", "*", false)]
        {
            let conditions = conditions(&head(&[(name, value.as_bytes())])).unwrap();
            assert_eq!(need_an_object(&conditions), expected, "{name}: {value}");
        }
    }

    #[test]
    fn what_cannot_be_read_is_refused() {
        let headers = [("If-Match", &b"\"a\" \"b\""[..])];
        assert_eq!(conditions(&head(&headers)).unwrap_err().code(), ErrorCode::InvalidArgument);
    }

    #[test]
    fn a_copy_needs_dates_that_can_be_read() {
        for name in SOURCE_DATES {
            for (value, is_good) in [("Tue, 1 Dec 2026 00:00:00 GMT", true), ("yesterday", false), ("", false)] {
                let headers = [(name, value.as_bytes())];
                let code = source_conditions(&head(&headers)).err().map(|error| error.code());
                assert_eq!(code, (!is_good).then_some(ErrorCode::InvalidArgument), "{name}: {value}");
            }
        }
    }
}
