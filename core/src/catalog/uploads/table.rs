//! The table of multipart uploads: its rows, its requests and their answers.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

use super::id::{UploadId, parts_prefix};
use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::extents::is_upload_id;
use crate::catalog::record::{State, VersionRecord};
use crate::object::{
    Bucket, ContentType, Described, Description, Key, MAX_KEY_BYTES, Metadata, ObjectPath, Properties, Version,
    after_all_with,
};

/// How long the row of an upload stays after its end. A client can repeat its completion for this long.
const ENDED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// Sorts after the IDs of all uploads, because these are hexadecimal.
const BEHIND_IDS: &str = "g";

/// The most bytes that are counted for an upload, which is the limit of databases.
const MOST_BYTES: u64 = i64::MAX.cast_unsigned();

/// All that defines an upload, apart from its parts.
///
/// *Text format*: one line of visible ASCII and single spaces, `ID BEGUN BUCKET_CREATED DESCRIPTION | PROPERTIES`. Times
/// are milliseconds since 1970, or `-` if unknown. The [`Description`] is that of the finished object. Without
/// [`Properties`], the line ends with `|`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UploadRecord {
    /// 48 lower-case hexadecimal digits.
    pub id: UploadId,
    /// The object that it will become.
    pub path: ObjectPath,
    /// By the clock of the catalog.
    pub begun: WallTime,
    /// When its bucket was created, if that is known. It tells the bucket from a later one of the same name.
    pub bucket_created: Option<WallTime>,
    pub content_type: Option<ContentType>,
    /// That of the finished object, and the [properties of an upload](crate::s3::kept).
    pub metadata: Metadata,
}

/// The text is not that of an [`UploadRecord`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an upload is not described in Lode's format")]
#[non_exhaustive]
pub struct UploadRecordError;

/// A row of the table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upload {
    pub record: UploadRecord,
    /// The length of its stored parts, replaced ones included. They count as the bucket's. Zero once it has ended.
    pub bytes: u64,
    /// When it was completed or aborted. `None` while it is open.
    pub ended: Option<WallTime>,
    /// `None` while the upload is open, or if it was aborted.
    pub completed: Option<CompletedUpload>,
}

/// The version that an upload has become. It may have been removed since.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompletedUpload {
    pub version: Version,
    /// Whether the bucket had versioning enabled, so that the response has the version's number as its ID.
    pub has_id: bool,
    pub size_bytes: u64,
    pub properties: Properties,
}

/// The row of an upload that was completed. It answers a client that repeats its request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Completion {
    pub record: UploadRecord,
    pub ended: WallTime,
    pub made: CompletedUpload,
}

/// A request about multipart uploads. Like [`CatalogRequest`](crate::catalog::CatalogRequest), it is matched in
/// full, so that no catalog misses a new kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UploadRequest {
    /// Like [`Restore`](Self::Restore), for a new upload: the catalog sets [`UploadRecord::begun`].
    Begin(Box<UploadRecord>),
    /// Puts an open upload back, and counts the parts that the catalog has of it. An upload that is open already is only
    /// counted again. One stays ended if its row says so, if an object refers to its parts, or if its bucket is gone.
    /// Answered by `Upload`, with the row that there is afterwards.
    Restore(Box<UploadRecord>),
    /// Puts the row of a completed upload back, unless the catalog has it as ended. Answered by `Done`.
    RestoreCompletion(Box<Completion>),
    /// Reads the row of an upload. Answered by `Upload`.
    Read { id: UploadId },
    /// Reads the row of an upload, its parts, and the current version of its object. Answered by `UploadParts`.
    Parts {
        id: UploadId,
        path: ObjectPath,
        /// Only parts whose [keys](parts_prefix) go on with a text after this one.
        after: String,
        /// Maximum number of parts.
        limit: usize,
    },
    /// Lists open uploads, ordered by key and ID. Answered by `Uploads`.
    List(UploadQuery),
    /// Aborts an upload. Answered by `Done`, or by `NoSuchUpload` if it is not open.
    End { id: UploadId },
}

/// An answer to an [`UploadRequest`].
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UploadAnswer {
    /// The upload's row, if it has one.
    Row(Option<Box<Upload>>),
    Parts(Box<UploadParts>),
    /// Open uploads.
    Listed(Vec<UploadRecord>),
}

/// All that the completion of an upload depends on, from one state of the catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UploadParts {
    pub upload: Option<Upload>,
    /// The current version of each part, ordered by key.
    pub parts: Vec<(Key, VersionRecord)>,
    /// The current version of the object, which may be a tombstone.
    pub current: Option<VersionRecord>,
}

/// Which open uploads to list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UploadQuery {
    pub bucket: Bucket,
    /// Only uploads whose key and ID come after these texts. Neither contains NUL, which PostgreSQL refuses.
    pub after: (String, String),
    /// Only keys before this text, which contains no NUL either.
    pub until: String,
    /// Maximum number of uploads.
    pub limit: usize,
}

/// What a commit does to the row of an open upload, in its transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress {
    pub upload: UploadId,
    /// The length of the part that is added.
    pub bytes: u64,
    /// Set if the upload ends. The parts that the commit does not [keep](crate::http::conditions::Conditions::kept_parts) go.
    pub completed: Option<CompletedUpload>,
}

impl UploadRecord {
    /// Whether the upload was begun in the bucket that was created at this time. If a rebuilt catalog does not know the
    /// time, it counts as the same bucket.
    #[must_use]
    pub fn is_of_bucket(&self, created: Option<WallTime>) -> bool {
        self.bucket_created.zip(created).is_none_or(|(meant, created)| meant == created)
    }
}

impl fmt::Display for UploadRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let created = self.bucket_created.map_or_else(|| "-".into(), |created| created.as_millis().to_string());
        let what = Described::Object { content_type: self.content_type.clone(), metadata: self.metadata.clone() };
        let description = Description { path: self.path.clone(), what };
        let properties = self.metadata.properties();
        let space = if properties.is_empty() { "" } else { " " };
        write!(f, "{} {} {created} {description} |{space}{properties}", self.id.as_str(), self.begun.as_millis())
    }
}

impl FromStr for UploadRecord {
    type Err = UploadRecordError;

    fn from_str(text: &str) -> Result<Self, UploadRecordError> {
        let read = || {
            let time = |word| decimal::read(word).map(WallTime::from_millis);
            let mut words = text.splitn(4, ' ');
            let id = UploadId::new(words.next().filter(|id| is_upload_id(id))?)?;
            let (begun, bucket_created, rest) = (time(words.next()?)?, time(words.next()?), words.next()?);
            // A key may be a bar, too, but no later word is.
            let (description, properties) =
                rest.strip_suffix(" |").map(|description| (description, "")).or_else(|| rest.rsplit_once(" | "))?;
            let description = description.parse::<Description>().ok()?.with_properties(properties.parse().ok()?);
            let Described::Object { content_type, metadata } = description.what else { return None };
            Some(Self { id, path: description.path, begun, bucket_created, content_type, metadata })
        };
        // Only the exact text that `Display` writes is accepted.
        read().filter(|record| record.to_string() == text).ok_or(UploadRecordError)
    }
}

impl Upload {
    /// Whether it takes parts and can be completed.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.ended.is_none()
    }

    /// The row to store for a request that [puts an upload back](UploadRequest::Restore); `None` if nothing changes.
    /// `there` is the row that the catalog already has. `is_possible` says that the upload's bucket exists and that no object
    /// refers to its parts.
    #[must_use]
    pub fn restored(
        record: UploadRecord,
        there: Option<&Self>,
        is_possible: bool,
        parts: &[(Key, VersionRecord)],
    ) -> Option<Self> {
        let sizes = parts.iter().map(|(_, part)| match &part.state {
            State::Object(stored) => stored.size_bytes,
            State::Tombstone => 0,
        });
        let (record, bytes) = (there.map_or(record, |there| there.record.clone()), sizes.fold(0, Self::sum));
        (is_possible && there.is_none_or(Self::is_open)).then_some(Self { record, bytes, ended: None, completed: None })
    }

    pub(in crate::catalog) fn sum(bytes: u64, more_bytes: u64) -> u64 {
        bytes.saturating_add(more_bytes).min(MOST_BYTES)
    }

    /// [`Clear`](crate::catalog::CatalogRequest::Clear) forgets the uploads that have ended before this time.
    #[must_use]
    pub fn forgotten_before(now: WallTime) -> WallTime {
        WallTime::from_millis(now.as_millis().saturating_sub(ENDED_FOR.as_secs() * 1000))
    }
}

impl UploadRequest {
    /// Whether the request may change the catalog.
    #[must_use]
    pub const fn writes(&self) -> bool {
        match self {
            Self::Begin(_) | Self::Restore(_) | Self::RestoreCompletion(_) | Self::End { .. } => true,
            Self::Read { .. } | Self::Parts { .. } | Self::List(_) => false,
        }
    }
}

impl UploadQuery {
    /// The first uploads to keys that begin with this text.
    #[must_use]
    pub fn new(bucket: Bucket, prefix: &str, limit: usize) -> Self {
        // No key contains NUL, so this returns a query with an empty range.
        if prefix.contains('\0') {
            return Self { bucket, after: Default::default(), until: String::new(), limit };
        }
        // If no text follows all those with this prefix, the end is one that is too long for a key, and sorts after all keys.
        let until = after_all_with(prefix).unwrap_or_else(|| "\u{10ffff}".repeat(MAX_KEY_BYTES / 4 + 1));
        Self { bucket, after: (prefix.into(), String::new()), until, limit }
    }

    /// Skips the uploads up to this one; without an ID, all uploads to this key.
    #[must_use]
    pub fn behind(self, key: &str, id: Option<&UploadId>) -> Self {
        let before_nul = |text: &str| String::from(text.split('\0').next().unwrap_or_default());
        let id = id.filter(|_| !key.contains('\0')).map_or(BEHIND_IDS, UploadId::as_str);
        Self { after: self.after.max((before_nul(key), before_nul(id))), ..self }
    }

    /// Skips the uploads to all keys that begin with this text.
    pub(crate) fn behind_all_with(self, prefix: &str) -> Self {
        let key = after_all_with(prefix).unwrap_or_else(|| self.until.clone());
        Self { after: self.after.max((key, String::new())), ..self }
    }

    /// The query for the page after this one; `None` if that was the last.
    #[must_use]
    pub fn next(self, page: &[UploadRecord]) -> Option<Self> {
        let last = page.last().filter(|_| page.len() >= self.limit)?;
        Some(self.behind(last.path.key.as_str(), Some(&last.id)))
    }
}

/// The keys of the parts of an upload that go on with a text after `after` lie between these two texts.
#[must_use]
pub fn range_of_parts(upload: &UploadId, after: &str) -> (String, String) {
    // A zero comes after a slash.
    (parts_prefix(upload) + after, alloc::format!("{}0", upload.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_one_line_that_reads_back() {
        let id = "0".repeat(48);
        for rest in [
            "7 - object photos | |",
            "7 5 object photos | | a=| |=|",
            "7 5 object photos a%20b =a/b%20c |=| | a=%C3%A9",
        ] {
            let text = alloc::format!("{id} {rest}");
            assert_eq!(text.parse::<UploadRecord>().map(|record| record.to_string()), Ok(text));
        }
        for rest in
            ["7 - object photos a", "7 x object photos a |", "7 - tombstone photos a |", "7 - object photos a | "]
        {
            assert!(alloc::format!("{id} {rest}").parse::<UploadRecord>().is_err(), "{rest}");
        }
        assert!("abc 7 - object photos a |".parse::<UploadRecord>().is_err());
    }
}
