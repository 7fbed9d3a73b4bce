//! Conditions from S3 clients: tags may lack quotes, copies have conditions on their source, and deletions on size and time.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::xml::read::Received;
use crate::base::time::WallTime;
use crate::catalog::{State, VersionRecord};
use crate::http::conditions::{Access, Conditions, Current, Evaluated, date};
use crate::http::select::Content;

/// Conditions by date on the source of a copy. RFC 9110 lets servers ignore `If-Unmodified-Since` if it contains no date.
/// These headers are Amazon's own, and to ignore them would copy what the client did not want.
const SOURCE_DATES: [&str; 2] = ["x-amz-copy-source-if-modified-since", "x-amz-copy-source-if-unmodified-since"];

/// All conditions on the source of a copy.
const OF_SOURCE: [&str; 4] =
    ["x-amz-copy-source-if-match", "x-amz-copy-source-if-none-match", SOURCE_DATES[0], SOURCE_DATES[1]];

const SIZE: &str = "x-amz-if-match-size";
const LAST_MODIFIED: &str = "x-amz-if-match-last-modified-time";

/// The size and the time of the last change that an object must have to be deleted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DeleteConditions {
    size_bytes: Option<u64>,
    /// A whole second.
    last_modified: Option<WallTime>,
}

impl DeleteConditions {
    /// Reads the headers of a DELETE.
    ///
    /// # Errors
    /// `InvalidArgument` if a condition is malformed: it must not count as met.
    pub fn read(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        Self::parse(head.field(SIZE)?.as_deref(), head.field(LAST_MODIFIED)?.as_deref())
    }

    /// Reads the conditions of one object in a `Delete` document.
    pub(super) fn of_element(object: Received<'_, '_>) -> Result<Self, S3Error> {
        Self::parse(object.word("Size")?.as_deref(), object.word("LastModifiedTime")?.as_deref())
    }

    fn parse(size: Option<&str>, time: Option<&str>) -> Result<Self, S3Error> {
        let size =
            size.map(|text| text.parse().map_err(|_| S3Error::argument(SIZE, text, "The size must be a number.")));
        let time = time.map(|text| date::read(text).ok_or_else(|| no_date(LAST_MODIFIED, text)));
        Ok(Self { size_bytes: size.transpose()?, last_modified: time.transpose()? })
    }

    /// Whether every object meets them.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.size_bytes.is_none() && self.last_modified.is_none()
    }

    /// Compares a version with them. A delete marker has no size.
    ///
    /// # Errors
    /// `PreconditionFailed`.
    pub fn check(&self, record: &VersionRecord) -> Result<(), S3Error> {
        let has_size = |wanted| matches!(&record.state, State::Object(stored) if stored.size_bytes == wanted);
        if !self.size_bytes.is_none_or(has_size) {
            return Err(failed(SIZE));
        }
        let is_then = |wanted: WallTime| wanted.as_millis() / 1000 == record.modified().as_millis() / 1000;
        if self.last_modified.is_none_or(is_then) { Ok(()) } else { Err(failed(LAST_MODIFIED)) }
    }
}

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
        if let Some(text) = head.field(name)?.filter(|text| date::read(text).is_none()) {
            return Err(no_date(name, &text));
        }
    }
    // Some SDKs move these headers into the query of a presigned URL.
    let mut in_query = Vec::new();
    for name in OF_SOURCE.into_iter().filter(|name| head.values(name).next().is_none()) {
        in_query.extend(head.parameter(name)?.map(|value| (name, value)));
    }
    let mut headers = head.headers.to_vec();
    headers.extend(in_query.iter().map(|(name, value)| (*name, value.as_bytes())));
    read(&RequestHead { method: head.method, target: head.target, headers: &headers }, "x-amz-copy-source-")
}

/// The error for a copy whose source does not meet these [conditions](source_conditions). `content` is what a read with
/// them has found.
#[must_use]
pub fn source_refusal(conditions: &Conditions, content: &Content) -> S3Error {
    failed(match (matches!(content, Content::NotModified), conditions.have_tags()) {
        (false, (true, _)) => "x-amz-copy-source-If-Match",
        (false, (false, _)) => "x-amz-copy-source-If-Unmodified-Since",
        (true, (_, true)) => "x-amz-copy-source-If-None-Match",
        (true, (_, false)) => "x-amz-copy-source-If-Modified-Since",
    })
}

fn failed(condition: &'static str) -> S3Error {
    S3Error::new(ErrorCode::PreconditionFailed).with("Condition", condition)
}

fn no_date(name: &'static str, text: &str) -> S3Error {
    S3Error::argument(name, text, "The date must be written as Sun, 06 Nov 1994 08:49:37 GMT.")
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
    use crate::base::checksum::Checksum;
    use crate::object::etag::ETag;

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
    fn a_link_has_the_conditions_of_a_copy_in_its_query() {
        let link = RequestHead { method: "PUT", target: b"/b/k?x-amz-copy-source-if-match=%22abc%22", headers: &[] };
        assert_eq!(source_conditions(&link).unwrap().evaluate(Access::Read, HERE), Evaluated::PreconditionFailed);
    }

    #[test]
    fn a_deletion_needs_conditions_that_can_be_read() {
        for (name, value) in [(SIZE, ""), (SIZE, "-1"), (LAST_MODIFIED, "yesterday")] {
            let error = DeleteConditions::read(&head(&[(name, value.as_bytes())])).unwrap_err();
            assert_eq!(error.code(), ErrorCode::InvalidArgument, "{name}: {value}");
        }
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
