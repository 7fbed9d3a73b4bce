//! S3 entity tags: the MD5 of an object. For a multipart upload, it is the MD5 of the MD5s of its parts, followed by
//! their number.
//!
//! Clients check downloads by a tag that they take for the MD5 of the content: rclone one of 32 digits, the SDKs for .NET
//! and Java 1.x every one without a dash. So an object without a known MD5 has its checksum, which is longer, and `-1`.

use core::fmt;
use core::str::FromStr;

use md5::{Digest as _, Md5};

use crate::base::checksum::Checksum;
use crate::base::hex;

/// The entity tag of an object for S3 clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum S3ETag {
    /// The MD5 of the content, for an object uploaded in one request.
    Content([u8; 16]),
    /// The MD5 of the MD5s of the parts.
    Parts {
        md5: [u8; 16],
        /// The number of parts.
        count: u16,
    },
    /// The checksum of an object that was stored through the plain interface. Its text ends with `-1`, and is also read
    /// without that.
    Checksum(Checksum),
    /// The checksum as the plain interface shows it: without a dash. S3 clients never get it. Its text is read as
    /// [`Checksum`](Self::Checksum).
    Plain(Checksum),
}

/// What follows a checksum: the mark of an object with one part.
const ONE_PART: &str = "-1";

impl S3ETag {
    /// The tag of an object made of these parts. Pass their MD5s in order.
    #[must_use]
    pub fn of_parts(parts: impl IntoIterator<Item = [u8; 16]>) -> Self {
        let (mut hash, mut count) = (Md5::new(), 0_u16);
        for part in parts {
            hash.update(part);
            count = count.saturating_add(1);
        }
        Self::Parts { md5: hash.finalize().into(), count }
    }

    /// The tag without quotes, as stored with the object.
    #[must_use]
    pub const fn bare(&self) -> impl fmt::Display + use<'_> {
        Bare(self)
    }
}

struct Bare<'a>(&'a S3ETag);

impl fmt::Display for Bare<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            S3ETag::Content(md5) => hex::write(f, md5),
            S3ETag::Parts { md5, count } => {
                hex::write(f, md5)?;
                write!(f, "-{count}")
            }
            S3ETag::Checksum(checksum) => write!(f, "{checksum}{ONE_PART}"),
            S3ETag::Plain(checksum) => checksum.fmt(f),
        }
    }
}

/// The form for headers and XML, in quotes.
impl fmt::Display for S3ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.bare())
    }
}

/// Parses a tag with or without quotes, because clients send both.
impl FromStr for S3ETag {
    type Err = ParseS3ETagError;

    fn from_str(text: &str) -> Result<Self, ParseS3ETagError> {
        let text = text.trim();
        let bare = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text);
        if let Some(checksum) = hex::read(bare.strip_suffix(ONE_PART).unwrap_or(bare)) {
            return Ok(Self::Checksum(Checksum::new(checksum)));
        }
        let tag = match bare.split_once('-') {
            Some((md5, count)) => {
                let count = crate::base::decimal::read(count).and_then(|count| u16::try_from(count).ok());
                hex::read(md5).zip(count).map(|(md5, count)| Self::Parts { md5, count })
            }
            None => hex::read(bare).map(Self::Content),
        };
        tag.ok_or(ParseS3ETagError)
    }
}

/// The error for a text that is not an entity tag of Lode. It may belong to another store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "an ETag must be an MD5 of 32 lower-case hexadecimal digits; for objects with parts, - and the number of parts \
     follow"
)]
pub struct ParseS3ETagError;

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use proptest::prelude::*;

    use super::*;

    /// The tag that S3 gives to an object with the parts `a` and `b`: md5(md5("a") + md5("b")).
    #[test]
    fn parts_have_a_tag_of_their_own() {
        let parts = ["a", "b"].map(|part| Md5::digest(part).into());
        assert_eq!(S3ETag::of_parts(parts).to_string(), "\"96e024ba2074fe77e8e965ba43a704be-2\"");
    }

    #[test]
    fn a_checksum_has_a_dash_only_for_s3() {
        let (checksum, digits) = (Checksum::new([0xab; 32]), "ab".repeat(32));
        assert_eq!(S3ETag::Checksum(checksum).to_string(), alloc::format!("\"{digits}-1\""));
        assert_eq!(S3ETag::Plain(checksum).to_string(), crate::object::etag::ETag::new(checksum).to_string());
        assert_eq!(digits.parse(), Ok(S3ETag::Checksum(checksum)));
        assert_eq!((digits + "-2").parse::<S3ETag>(), Err(ParseS3ETagError));
    }

    #[test]
    fn what_is_no_tag_is_refused() {
        let md5 = "d41d8cd98f00b204e9800998ecf8427e";
        assert!(md5.parse::<S3ETag>().is_ok());
        for text in ["", "\"\"", &md5[1..], &md5.to_uppercase(), &(md5.to_string() + "-"), &(md5.to_string() + "-+1")] {
            assert_eq!(text.parse::<S3ETag>(), Err(ParseS3ETagError), "{text}");
        }
    }

    proptest! {
        #[test]
        fn every_tag_is_read_back(md5: [u8; 16], count: u16, checksum: [u8; 32]) {
            for tag in [S3ETag::Content(md5), S3ETag::Parts { md5, count }, S3ETag::Checksum(Checksum::new(checksum))] {
                prop_assert_eq!(tag.to_string().parse(), Ok(tag));
                prop_assert_eq!(tag.bare().to_string().parse(), Ok(tag));
            }
        }
    }
}
