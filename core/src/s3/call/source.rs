//! The source of a copy.

use super::VersionId;
use super::address::{bucket, key_of};
use crate::http::range::{ByteRange, Resolved};
use crate::object::ObjectPath;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::{Part, RequestHead, decode};

/// The object to copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopySource {
    pub path: ObjectPath,
    /// The version to copy, or `None` for the current one.
    pub version: Option<VersionId>,
    /// The bytes to copy, only for copies into a part of a multipart upload.
    pub range: Option<ByteRange>,
}

impl CopySource {
    /// Parses the header `x-amz-copy-source`: `BUCKET/KEY` or `/BUCKET/KEY`, escaped, with an optional `?versionId=ID`.
    pub(super) fn read(head: &RequestHead<'_>) -> Result<Option<Self>, S3Error> {
        let Some(text) = head.field("x-amz-copy-source")? else { return Ok(None) };
        let (path, version) = match text.rsplit_once("?versionId=") {
            Some((path, version)) => (path, Some(VersionId::read(&decode(version.as_bytes(), Part::Path)?)?)),
            None => (&*text, None),
        };
        // The slash between bucket and key may be escaped as well. A plus means a space, as on S3: s5cmd writes spaces
        // this way.
        let path = decode(path.as_bytes(), Part::Query)?;
        let Some((name, key)) = path.strip_prefix('/').unwrap_or(&path).split_once('/') else {
            let message = "Copy Source must mention the source bucket and key: sourcebucket/sourcekey";
            return Err(S3Error::argument("x-amz-copy-source", &text, message));
        };
        let path = ObjectPath { bucket: bucket(name)?, key: key_of(key)? };
        Ok(Some(Self { path, version, range: range(head)? }))
    }

    /// The position of the first byte to copy, and the number of bytes, if the source has `size_bytes` bytes.
    ///
    /// # Errors
    /// `InvalidRange` if the source does not have all bytes of the range. A GET would return those that exist, but a part
    /// with an unexpected size would corrupt the upload.
    pub fn extent(&self, size_bytes: u64) -> Result<(u64, u64), S3Error> {
        let Some(range) = self.range else { return Ok((0, size_bytes)) };
        match range.resolve(size_bytes) {
            found @ Resolved::Part { first, last } if found == range.resolve(u64::MAX) => Ok((first, last - first + 1)),
            Resolved::Part { .. } | Resolved::Whole | Resolved::Unsatisfiable => {
                let message = alloc::format!("Range specified is not valid for source object of size: {size_bytes}");
                Err(S3Error::new(ErrorCode::InvalidRange).with_message(message))
            }
        }
    }
}

/// Unlike in `Range`, the value must be `bytes=FIRST-LAST`. A part with an unexpected size would corrupt the upload.
fn range(head: &RequestHead<'_>) -> Result<Option<ByteRange>, S3Error> {
    let Some(text) = head.field("x-amz-copy-source-range")? else { return Ok(None) };
    let ends = text.strip_prefix("bytes=").and_then(|range| range.split_once('-'));
    let has_ends = ends.is_some_and(|(first, last)| !first.is_empty() && !last.is_empty());
    let range = ByteRange::parse(&text).filter(|_| has_ends);
    range.map(Some).ok_or_else(|| {
        let message = "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the \
                       zero-based offsets of the first and last bytes to copy";
        S3Error::new(ErrorCode::InvalidArgument).with_message(message).with("ArgumentName", "x-amz-copy-source-range")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_space_is_escaped_in_either_way() {
        for (text, key) in [("b-1/a+b%2Bc", "a b+c"), ("/b-1/a%20b%2Bc", "a b+c"), ("b-1%2Fa", "a")] {
            let headers = [("x-amz-copy-source", text.as_bytes())];
            let source = CopySource::read(&RequestHead { method: "PUT", target: b"/b/k", headers: &headers }).unwrap();
            assert_eq!(source.unwrap().path.key.as_str(), key, "{text}");
        }
    }

    #[test]
    fn a_range_lies_within_the_source() {
        let extent = |range, size_bytes| {
            let path = ObjectPath { bucket: bucket("b-1").unwrap(), key: key_of("k").unwrap() };
            CopySource { path, version: None, range }.extent(size_bytes).map_err(|error| error.code())
        };
        assert_eq!(extent(None, 5), Ok((0, 5)));
        assert_eq!(extent(ByteRange::between(1, 4), 5), Ok((1, 4)));
        for (first, last, size_bytes) in [(0, 5, 5), (5, 5, 5), (0, 0, 0), (0, u64::MAX, 5)] {
            let found = extent(ByteRange::between(first, last), size_bytes);
            assert_eq!(found, Err(ErrorCode::InvalidRange), "{first}-{last} of {size_bytes}");
        }
    }
}
