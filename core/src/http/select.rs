//! Decides what to send for a GET or HEAD: the whole object, a part of it, or just a status.

use crate::http::conditions::{Access, Conditions, Current, Evaluated};
use crate::http::content_range::ContentRange;
use crate::http::range::{ByteRange, Resolved};
use crate::object::etag::ETag;

/// The part of a request that determines the response.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    pub conditions: Conditions,
    /// The requested part, or `None` for the whole object.
    pub range: Option<ByteRange>,
    /// Whether the method is HEAD, which wants no body.
    pub head_only: bool,
}

/// The head of the response: its status and headers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectHead {
    pub content: Content,
    /// The entity tag; `None` only for an object on a seed data server.
    pub etag: Option<ETag>,
}

/// What to send of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// The whole object (200).
    Whole {
        /// The size of the object; `None` only if a seed data server does not report it.
        size_bytes: Option<u64>,
    },
    /// A part of the object (206): the bytes from `first` to `last`, both included.
    Part {
        /// The position of the first byte.
        first: u64,
        /// The position of the last byte, at least `first`.
        last: u64,
        /// The size of the whole object.
        size_bytes: u64,
    },
    /// Nothing: the client already has the current content (304).
    NotModified,
    /// Nothing: a condition is not met (412).
    PreconditionFailed,
    /// Nothing: the object does not have the requested part (416).
    Unsatisfiable {
        /// The size of the object.
        size_bytes: u64,
    },
}

impl Content {
    /// The HTTP status.
    #[must_use]
    pub const fn status(&self) -> u16 {
        match self {
            Self::Whole { .. } => 200,
            Self::Part { .. } => 206,
            Self::NotModified => 304,
            Self::PreconditionFailed => 412,
            Self::Unsatisfiable { .. } => 416,
        }
    }

    /// The offset and length of the body within the object; `None` if the response has no body or its length is
    /// unknown.
    #[must_use]
    pub const fn body(&self) -> Option<(u64, u64)> {
        match self {
            Self::Whole { size_bytes: Some(size_bytes) } => Some((0, *size_bytes)),
            Self::Part { first, last, .. } => Some((*first, *last - *first + 1)),
            Self::Whole { size_bytes: None }
            | Self::NotModified
            | Self::PreconditionFailed
            | Self::Unsatisfiable { .. } => None,
        }
    }

    /// The length of the whole object, if it is known and part of the response.
    #[must_use]
    pub const fn size_bytes(&self) -> Option<u64> {
        match self {
            Self::Whole { size_bytes } => *size_bytes,
            Self::Part { size_bytes, .. } | Self::Unsatisfiable { size_bytes } => Some(*size_bytes),
            Self::NotModified | Self::PreconditionFailed => None,
        }
    }

    /// The `Content-Range` header, if the response has one.
    #[must_use]
    pub const fn content_range(&self) -> Option<ContentRange> {
        match self {
            Self::Part { first, last, size_bytes } => {
                Some(ContentRange::Part { first: *first, last: *last, size_bytes: Some(*size_bytes) })
            }
            Self::Unsatisfiable { size_bytes } => Some(ContentRange::Unsatisfied { size_bytes: *size_bytes }),
            Self::Whole { .. } | Self::NotModified | Self::PreconditionFailed => None,
        }
    }
}

impl Selection {
    /// Decides what to send of an object with this size and tag. Conditions are checked before the range, as in RFC
    /// 9110 §13.2.2.
    #[must_use]
    pub fn select(&self, size_bytes: u64, etag: Option<ETag>) -> Content {
        let current = etag.map_or(Current::Untagged, Current::Tagged);
        match self.conditions.evaluate(Access::Read, current) {
            Evaluated::NotModified => return Content::NotModified,
            Evaluated::PreconditionFailed => return Content::PreconditionFailed,
            Evaluated::Proceed => {}
        }
        let range = self.range.filter(|_| self.conditions.range_counts(current));
        match range.map(|range| range.resolve(size_bytes)) {
            None | Some(Resolved::Whole) => Content::Whole { size_bytes: Some(size_bytes) },
            Some(Resolved::Part { first, last }) => Content::Part { first, last, size_bytes },
            Some(Resolved::Unsatisfiable) => Content::Unsatisfiable { size_bytes },
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::ToString as _;

    use super::*;
    use crate::base::checksum::Checksum;

    const TAG: ETag = ETag::new(Checksum::new([1; 32]));

    fn selection(headers: &[(&str, &str)], range: &str) -> Selection {
        let conditions = Conditions::from_headers(headers.iter().copied()).unwrap();
        Selection { conditions, range: ByteRange::parse(range), head_only: false }
    }

    /// Columns: the status, the offset and length of the body, the `Content-Range`.
    #[test]
    fn the_head_says_what_the_body_is() {
        for (content, status, body, range) in [
            (Content::Whole { size_bytes: Some(10) }, 200, Some((0, 10)), None),
            (Content::Whole { size_bytes: None }, 200, None, None),
            (Content::Part { first: 2, last: 4, size_bytes: 10 }, 206, Some((2, 3)), Some("bytes 2-4/10")),
            (Content::Part { first: 9, last: 9, size_bytes: 10 }, 206, Some((9, 1)), Some("bytes 9-9/10")),
            (Content::Part { first: 3, last: 9, size_bytes: 10 }, 206, Some((3, 7)), Some("bytes 3-9/10")),
            (Content::NotModified, 304, None, None),
            (Content::PreconditionFailed, 412, None, None),
            (Content::Unsatisfiable { size_bytes: 10 }, 416, None, Some("bytes */10")),
        ] {
            assert_eq!((content.status(), content.body()), (status, body), "{content:?}");
            let said = content.content_range().map(|range| range.to_string());
            assert_eq!(said.as_deref(), range, "{content:?}");
        }
    }

    #[test]
    fn conditions_come_before_ranges() {
        let ours = TAG.to_string();
        let other = format!("\"{}\"", "02".repeat(32));
        let whole = Content::Whole { size_bytes: Some(10) };
        let part = Content::Part { first: 2, last: 4, size_bytes: 10 };
        for (headers, range, expected) in [
            (&[][..], "", whole.clone()),
            (&[], "bytes=2-4", part.clone()),
            (&[], "bytes=10-", Content::Unsatisfiable { size_bytes: 10 }),
            (&[("If-None-Match", ours.as_str())], "bytes=2-4", Content::NotModified),
            (&[("If-Match", other.as_str())], "bytes=10-", Content::PreconditionFailed),
            (&[("If-Match", ours.as_str())], "bytes=2-4", part.clone()),
            (&[("If-Range", ours.as_str())], "bytes=2-4", part),
            (&[("If-Range", other.as_str())], "bytes=2-4", whole),
        ] {
            assert_eq!(selection(headers, range).select(10, Some(TAG)), expected, "{headers:?} {range}");
        }
    }
}
