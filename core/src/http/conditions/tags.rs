//! Lists of entity tags in conditions (RFC 9110 §8.8.3, §13.1.1, §5.6.1).

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use crate::object::etag::ETag;
use crate::object::etag::s3::S3ETag;

/// The maximum number of tags in one header.
pub const MAX_TAGS: usize = 128;

/// The current state of the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Current {
    /// The object does not exist.
    Absent,
    /// The object exists, but its tag is unknown because a seed data server stores it. It matches `*` but no specific
    /// tag.
    Untagged,
    /// The object exists and has this tag.
    Tagged(ETag),
}

/// The value of `If-Match` or `If-None-Match`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TagList {
    /// `*`: any existing object.
    Any,
    /// Any of these tags.
    Of(Vec<ListedTag>),
}

/// A tag that a client sent. It may belong to Lode or to another server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ListedTag {
    weak: bool,
    /// The tag with its quotes.
    quoted: String,
}

impl TagList {
    /// Only this tag.
    pub(super) fn only(tag: &S3ETag) -> Self {
        Self::Of(alloc::vec![ListedTag { weak: false, quoted: tag.to_string() }])
    }

    /// Strong comparison: weak tags match nothing.
    pub(super) fn matches_strongly(&self, current: Current, s3_tag: Option<&S3ETag>) -> bool {
        self.matches(current, s3_tag, |tag| !tag.weak)
    }

    /// Weak comparison: weak and strong tags both match.
    pub(super) fn matches_weakly(&self, current: Current, s3_tag: Option<&S3ETag>) -> bool {
        self.matches(current, s3_tag, |_| true)
    }

    fn matches(&self, current: Current, s3_tag: Option<&S3ETag>, counts: impl Fn(&ListedTag) -> bool) -> bool {
        let own = match (self, current) {
            (Self::Any | Self::Of(_), Current::Absent) => return false,
            (Self::Any, Current::Untagged | Current::Tagged(_)) => return true,
            (Self::Of(_), Current::Untagged) => None,
            (Self::Of(_), Current::Tagged(own)) => Some(own.checksum()),
        };
        let Self::Of(tags) = self else { return true };
        let known = [own.map(S3ETag::Plain), own.map(S3ETag::Checksum), s3_tag.copied()];
        let known = known.map(|tag| tag.as_ref().map(S3ETag::to_string));
        let is_known = |tag: &ListedTag| known.iter().flatten().any(|known| *known == tag.quoted);
        tags.iter().any(|tag| is_known(tag) && counts(tag))
    }
}

/// Adds one header line. A list may be split over several lines.
pub(super) fn extend(list: &mut Option<TagList>, header: &'static str, value: &str) -> Result<(), ConditionError> {
    let value = value.trim_matches(WHITE_SPACE);
    match list {
        None if value == "*" => *list = Some(TagList::Any),
        None => *list = Some(TagList::Of(parse(header, value, Vec::new())?)),
        Some(TagList::Of(tags)) => *tags = parse(header, value, core::mem::take(tags))?,
        Some(TagList::Any) => return Err(ConditionError::Malformed { header }),
    }
    Ok(())
}

/// Why a condition cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ConditionError {
    /// The value is neither `*` nor a list of tags.
    #[error("the header {header} must be * or a list of entity tags, each in double quotes, as in \"abc\", W/\"def\"")]
    Malformed {
        /// The name of the header.
        header: &'static str,
    },
    /// `If-Unmodified-Since` does not contain a valid date.
    #[error("the header If-Unmodified-Since must be a date, as in Sun, 06 Nov 1994 08:49:37 GMT")]
    NoDate,
    /// The header lists more than [`MAX_TAGS`] tags.
    #[error("the header {header} lists more than {MAX_TAGS} entity tags")]
    TooMany {
        /// The name of the header.
        header: &'static str,
    },
}

const WHITE_SPACE: [char; 2] = [' ', '\t'];

fn parse(header: &'static str, value: &str, mut tags: Vec<ListedTag>) -> Result<Vec<ListedTag>, ConditionError> {
    let mut rest = value;
    loop {
        // Empty list elements must be ignored.
        rest = rest.trim_start_matches([' ', '\t', ',']);
        if rest.is_empty() {
            break;
        }
        let (tag, behind) = first_tag(rest).ok_or(ConditionError::Malformed { header })?;
        if tags.len() == MAX_TAGS {
            return Err(ConditionError::TooMany { header });
        }
        tags.push(tag);
        rest = behind.trim_start_matches(WHITE_SPACE);
        if !rest.is_empty() && !rest.starts_with(',') {
            return Err(ConditionError::Malformed { header });
        }
    }
    // An empty list cannot be a condition that a client intended.
    if tags.is_empty() { Err(ConditionError::Malformed { header }) } else { Ok(tags) }
}

fn first_tag(text: &str) -> Option<(ListedTag, &str)> {
    let behind_weak_mark = text.strip_prefix("W/");
    let from_quote = behind_weak_mark.unwrap_or(text);
    let inner_bytes = from_quote.strip_prefix('"')?.find('"')?;
    let (quoted, behind) = from_quote.split_at_checked(inner_bytes + 2)?;
    let sound = quoted.chars().all(|character| character > ' ' && character != '\x7f');
    sound.then(|| (ListedTag { weak: behind_weak_mark.is_some(), quoted: quoted.to_string() }, behind))
}
