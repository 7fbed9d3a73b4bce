//! Origins: what a version was in the store that it was copied from.
//!
//! Clients, conditions and listings see the id, the time and the entity tag of the origin. Order, recovery, garbage and undo
//! use this store's own number and clock. Lifecycle rules trust the time of an import, but not that of a replica.
//!
//! *Text format*: `WAY,SITE,NUMBER,MILLISECONDS,ETAG,ID`. The last two may be empty. `kms:` before the entity tag marks one that
//! only looks like an MD5.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::ToString as _;
use core::fmt;

use sha2::{Digest as _, Sha256};
use smol_str::SmolStr;

use super::etag::s3::S3ETag;
use super::{Properties, Version};
use crate::base::decimal;
use crate::base::time::WallTime;

/// The end of the year 9999. Later times cannot be written in a listing.
const MAX_MILLIS: u64 = 253_402_300_799_999;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    pub way: Way,
    pub site: Site,
    /// The number of the version there, if that store is a Lode. It tells writes of the same second apart.
    pub number: Option<Version>,
    pub time: WallTime,
    /// `None` for a delete marker, and for a tag of a form that Lode cannot keep.
    pub etag: Option<S3ETag>,
    /// Whether a key server has encrypted it there. Clients then know that the entity tag is no MD5.
    pub was_kms: bool,
    /// The only id that the version answers to. Without one, it gets its id as an ordinary write does.
    pub id: Option<OriginId>,
}

/// How a version has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    Import,
    Replica,
}

/// Names a bucket of some store. A copier removes only what has come from its own source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Site(u64);

/// The id of a version in another store, or `null`: 1 to 200 visible ASCII characters other than `%`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct OriginId(SmolStr);

impl Site {
    /// `store` is any text that tells this bucket from others of its name.
    #[must_use]
    pub fn for_bucket(store: &str, bucket: &str) -> Self {
        let hash = Sha256::digest(format!("{store}/{bucket}"));
        Self(hash.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    /// A bucket of this store. A recovery keeps its site, and a new bucket of the same name has another one.
    #[must_use]
    pub fn own(bucket: &str, created: Option<WallTime>) -> Self {
        Self::for_bucket(&created.map_or(0, WallTime::as_millis).to_string(), bucket)
    }

    /// Reads what `Display` writes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        crate::base::hex::read(text).map(|bytes| Self(u64::from_be_bytes(bytes)))
    }
}

impl OriginId {
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let is_plain = text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'%');
        (is_plain && (1..=200).contains(&text.len())).then(|| Self(text.into()))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    #[must_use]
    pub fn is_null(&self) -> bool {
        self.0 == "null"
    }

    /// The id as a number that this store could reach by counting. Own numbers continue above it.
    #[must_use]
    pub fn as_number(&self) -> Option<Version> {
        self.0.parse().ok().filter(|version: &Version| version.number() < 1 << 62)
    }
}

impl Origin {
    /// Reads what `Display` writes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let mut fields = text.splitn(6, ',');
        let [way, site, number, time, etag, id] = core::array::from_fn(|_| fields.next().unwrap_or_default());
        let origin = Self {
            way: if way == "import" { Way::Import } else { Way::Replica },
            site: Site::read(site)?,
            number: number.parse().ok(),
            time: WallTime::from_millis(decimal::read(time)?.min(MAX_MILLIS)),
            etag: etag.trim_start_matches("kms:").parse().ok(),
            was_kms: etag.starts_with("kms:"),
            id: OriginId::read(id),
        };
        // This refuses each field that was not understood.
        (origin.to_string() == text).then_some(origin)
    }

    /// Its id, unless that is `null`. The catalog marks the version `null` as it does without an origin.
    #[must_use]
    pub fn foreign_id(&self) -> Option<&OriginId> {
        self.id.as_ref().filter(|id| !id.is_null())
    }
}

impl Properties {
    #[doc(hidden)]
    pub const ORIGIN: &str = "origin";

    #[doc(hidden)]
    #[must_use]
    pub fn origin(&self) -> Option<Origin> {
        self.get(Self::ORIGIN).and_then(Origin::read)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn foreign_id(&self) -> Option<OriginId> {
        self.origin()?.foreign_id().cloned()
    }

    /// The time that clients see of a version which this store has written then.
    #[doc(hidden)]
    #[must_use]
    pub fn modified(&self, written: WallTime) -> WallTime {
        self.origin().map_or(written, |origin| origin.time)
    }

    /// From when lifecycle rules count the age of a current version that this store has written then. A replica's own time does
    /// not count, because its writer needs no permission to delete versions or to change lifecycle rules.
    pub(crate) fn lifecycle_start(&self, written: WallTime) -> WallTime {
        self.origin().map_or(written, |origin| match origin.way {
            Way::Import => origin.time,
            Way::Replica => written,
        })
    }

    /// The [S3 tag](Self::s3_tag) as catalogs store it for listings.
    #[doc(hidden)]
    #[must_use]
    pub fn s3_tag_text(&self) -> Option<Cow<'_, str>> {
        let foreign = self.origin().and_then(|origin| Some(origin.etag?.bare().to_string().into()));
        foreign.or_else(|| self.get(Self::S3_TAG).map(Cow::Borrowed))
    }

    /// Whether the id of an origin has decided the mark of versioning. That mark says nothing about the bucket.
    pub(crate) fn has_mark_of_origin(&self) -> bool {
        self.origin().is_some_and(|origin| origin.id.is_some()) && self.get(Self::VERSIONING).is_some()
    }
}

impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let way = match self.way {
            Way::Import => "import",
            Way::Replica => "replica",
        };
        let (number, kms) = (self.number.map_or(0, Version::number), if self.was_kms { "kms:" } else { "" });
        write!(f, "{way},{},{number},{},{kms}", self.site, self.time.as_millis())?;
        self.etag.iter().try_for_each(|etag| write!(f, "{}", etag.bare()))?;
        write!(f, ",{}", self.id.as_ref().map_or("", OriginId::as_str))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn only_whole_origins_are_read(
            text in "(import|replica),[0-9a-f]{16},(0|[1-9]{1,9}),[1-9]{1,13},(kms:)?([0-9a-f]{32}(-[1-9])?)?,[&-~]{0,200}",
        ) {
            prop_assert_eq!(Origin::read(&text).map(|origin| origin.to_string()), Some(text.clone()));
            prop_assert_eq!(Origin::read(&text[1..]), None);
            prop_assert_eq!(Origin::read(&(text + " ")), None);
        }
    }
}
