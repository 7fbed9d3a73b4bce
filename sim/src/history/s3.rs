//! The input of the deprecated checkers for S3. Runs no longer fill it in.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use lode_core::base::time::Instant;
use lode_core::s3::call::UploadId;

use super::{ContentId, NameId};
use crate::base::node::Node;

/// Everything that happened through S3.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct S3History {
    /// The calls, in the order in which they began.
    pub calls: Vec<S3Call>,
    /// The versions and delete markers, in the order in which the catalog wrote them.
    pub versions: Vec<S3Version>,
    /// The bytes that each object should have, by the content of its blob.
    pub objects: BTreeMap<ContentId, Vec<Extent>>,
    /// The versions that had no sound copy of some blob at the end: keys and version numbers.
    pub lost: BTreeSet<(u16, u64)>,
}

/// Successive bytes of what a client has sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extent {
    pub content: ContentId,
    pub first: u64,
    pub length_bytes: u64,
}

/// One call of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Call {
    pub client: Node,
    pub server: Node,
    pub key: u16,
    pub asked: S3Asked,
    pub began: Instant,
    /// When the client got the answer or gave up; `None` if neither happened.
    pub ended: Option<Instant>,
    /// `None` if no complete answer came. The call may still have effects later.
    pub answer: Option<S3Answer>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum S3Asked {
    Put,
    Begin,
    Part(UploadId),
    /// Copies a range of the object with this key to a part.
    CopyPart {
        upload: UploadId,
        from: u16,
    },
    Complete(UploadId),
    Abort(UploadId),
    Copy {
        from: u16,
    },
    /// Reads the current version.
    Get,
    /// Reads this version after all faults.
    LastGet(u64),
    Delete,
    Remove(u64),
    ListVersions,
    SetVersioning,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum S3Answer {
    Done,
    /// The object is stored as this version. `None` if it was replaced at once.
    Written(Option<u64>),
    /// The part has this content: these bytes of the source.
    Copied {
        content: ContentId,
        first: u64,
        length_bytes: u64,
    },
    /// This version, whose blob has this content, consists of these bytes.
    Got {
        version: u64,
        content: ContentId,
        bytes: Vec<Extent>,
    },
    Refused {
        status: u16,
        code: &'static str,
    },
}

/// A version that the catalog has written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Version {
    pub at: Instant,
    pub key: u16,
    pub version: u64,
    pub blob: NameId,
    /// The content of its blob; `None` for a delete marker.
    pub content: Option<ContentId>,
    /// The upload that created it.
    pub upload: Option<UploadId>,
    /// Whether versioning was on. Such a version stays until a client removes it by its number.
    pub stays: bool,
    /// When it was removed.
    pub gone: Option<Instant>,
}

impl S3Version {
    /// Whether the version existed during this whole time.
    #[must_use]
    pub fn lasts(&self, from: Instant, until: Instant) -> bool {
        self.at < from && self.gone.is_none_or(|gone| gone > until)
    }
}

impl fmt::Display for S3Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, server, key, asked, began, ended, answer } = self;
        write!(f, "{client} asked {server} at {began:?} for {asked:?} of key {key}, until {ended:?}: {answer:?}")
    }
}

/// Adds bytes to the end. Bytes that follow the last ones become one extent with them.
pub fn append(bytes: &mut Vec<Extent>, more: impl IntoIterator<Item = Extent>) {
    for extent in more.into_iter().filter(|extent| extent.length_bytes > 0) {
        match bytes.last_mut() {
            Some(last) if last.content == extent.content && last.first + last.length_bytes == extent.first => {
                last.length_bytes += extent.length_bytes;
            }
            Some(_) | None => bytes.push(extent),
        }
    }
}

/// These bytes of an object.
#[must_use]
pub fn cut(object: &[Extent], first: u64, length_bytes: u64) -> Vec<Extent> {
    let (mut position, end) = (0, first + length_bytes);
    let mut bytes = Vec::new();
    for extent in object {
        let (from, to) = (position.max(first), (position + extent.length_bytes).min(end));
        if from < to {
            bytes.push(Extent { first: extent.first + from - position, length_bytes: to - from, ..*extent });
        }
        position += extent.length_bytes;
    }
    bytes
}
