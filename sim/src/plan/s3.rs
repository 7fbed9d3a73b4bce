//! What clients do through S3. Each object has its number in its key. Numbers from 500 on are in a second bucket.

use serde::{Deserialize, Serialize};

use super::{Condition, CopyAction, HistoryAction};

/// The first object of the second bucket.
pub(crate) const SECOND_BUCKET_FROM: u16 = 500;

/// The longest body of a PUT, in bytes. The sizes from which API servers refer to data instead of copying it are drawn
/// from the seed, and are at most this.
pub const COPIED_BYTES: u64 = 1_000;

/// An action of a client through S3. The client repeats a request that was not answered or failed for the moment, at
/// one API server after another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum S3Action {
    /// Stores a small object with one request.
    Put,
    /// Uploads an object in parts.
    Upload {
        parts: u16,
        /// The length of each part. Parts of less than 32 bytes may be refused as too small.
        part_bytes: u64,
        /// The longest pause before each request.
        pause_us: u64,
        end: UploadEnd,
    },
    /// Uploads an object in parts. Most parts are copies of ranges of another object.
    UploadCopies {
        from: u16,
        parts: u16,
        /// The length of each part that is not a copy, and the longest of the others.
        part_bytes: u64,
        pause_us: u64,
        end: UploadEnd,
    },
    /// Copies another object to this one.
    Copy {
        from: u16,
    },
    Get,
    Delete,
    /// Removes one of the versions that the client finds, for good.
    RemoveVersion,
    /// Turns versioning on.
    KeepVersions,
    SuspendVersions,
    /// Stores an object if there is none, or if it is still the one that the client has read a moment ago.
    PutIf(Condition),
    /// Sends a body that does not match its checksum.
    PutDamaged,
    PutTagged,
    PutLocked(S3Lock),
    GetRange {
        first: u16,
        length_bytes: u16,
    },
    GetPart {
        number: u16,
    },
    GetAnonymously,
    /// Lists the objects, versions and uploads of the bucket.
    List,
    /// Reads some version with its tags and its ACL.
    Inspect,
    /// Deletes some objects of the bucket with one request, or removes some versions.
    DeleteObjects {
        names_versions: bool,
    },
    /// Removes some version, even if it has a retention in governance mode.
    RemoveGoverned,
    /// Changes the tags of some version. The next three change some version, too.
    Tag {
        removes: bool,
    },
    SetAcl {
        is_public: bool,
    },
    Retain {
        retention: Option<S3Retention>,
        /// Whether a retention in governance mode does not count.
        bypasses: bool,
    },
    Hold {
        is_on: bool,
    },
    /// Changes a setting of the bucket, and reads it through the next API server.
    Configure(BucketChange),
    /// Empties the bucket, deletes it, and creates it again.
    RecreateBucket {
        has_locks: bool,
    },
    /// Creates or enables the access key with the number of the object, and stores the object with it.
    UseKey,
    /// Uses that key, disables or deletes it, and tries it again after a while.
    RevokeKey {
        deletes: bool,
    },
}

/// The lock of a new version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum S3Lock {
    Retention(S3Retention),
    Hold,
}

/// Keeps a version for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Retention {
    /// Otherwise the mode is governance.
    pub is_compliance: bool,
    /// How long from now; at most an hour.
    pub seconds: u16,
}

/// A new value for a setting of a bucket. `None` removes the setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum BucketChange {
    /// Enables versioning and locks, perhaps with a default retention that is longer than the run.
    Locks {
        default_is_compliance: Option<bool>,
    },
    Lifecycle(Option<LifecycleRule>),
    /// After a while, the client tries what policies are about.
    Policy(Option<S3Policy>),
    Quota {
        bytes: Option<u64>,
    },
    Tags {
        is_set: bool,
    },
    Cors {
        is_set: bool,
    },
    Acl {
        is_public: bool,
    },
    /// Whether public policies are refused.
    PublicAccess {
        blocks: Option<bool>,
    },
    /// Something about the undo window or the events of the first bucket.
    History(HistoryAction),
    /// Something about an import or a replica.
    Copies(CopyAction),
}

/// The only lifecycle rule of a bucket. A day has 3 s. Rules are carried out in clusters with upkeep.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LifecycleRule {
    pub is_enabled: bool,
    /// Limits the rule to keys that begin with the key of this object.
    pub prefix: Option<u16>,
    /// Limits the rule to objects with a tag that half of the tagged ones have.
    pub needs_tag: bool,
    pub current_days: Option<u16>,
    pub noncurrent_days: Option<u16>,
    pub upload_days: Option<u16>,
}

/// The policy of a bucket, for everybody and all its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum S3Policy {
    PublicRead,
    DenyPuts,
    DenyReads,
}

/// How a client ends its upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UploadEnd {
    Complete,
    /// Two clients complete the upload at the same time.
    CompleteTwice,
    /// The upload is completed, and once more after a pause.
    CompleteAgain,
    /// The upload is completed, and the object is deleted at once.
    CompleteAndDelete,
    Abort,
    /// One client aborts the upload while another one completes it.
    AbortAndComplete,
    /// The upload is aborted while another part arrives.
    AbortAndSend,
    /// The client forgets the upload.
    Leave,
}

impl S3Action {
    /// The length of everything that this action may store, in bytes.
    #[must_use]
    pub const fn body_bytes(self) -> u64 {
        match self {
            Self::Put
            | Self::Copy { .. }
            | Self::PutIf(_)
            | Self::PutDamaged
            | Self::PutTagged
            | Self::PutLocked(_)
            | Self::UseKey
            | Self::RevokeKey { .. }
            | Self::Configure(BucketChange::Policy(_)) => 2 * COPIED_BYTES,
            // An import that fails stores an object several times.
            Self::Configure(BucketChange::Copies(_)) => 6 * COPIED_BYTES,
            // An undo may copy each object.
            Self::Configure(BucketChange::History(
                HistoryAction::Undo { .. } | HistoryAction::DeleteAndUndo | HistoryAction::Attack(_),
            )) => 6 * COPIED_BYTES,
            Self::Upload { parts, part_bytes, .. } => (parts as u64 + 2) * part_bytes + 4 * COPIED_BYTES,
            // A copy may be stored once more when the upload is completed.
            Self::UploadCopies { parts, part_bytes, .. } => 2 * (parts as u64 + 2) * part_bytes + 4 * COPIED_BYTES,
            Self::Get
            | Self::Delete
            | Self::RemoveVersion
            | Self::KeepVersions
            | Self::SuspendVersions
            | Self::GetRange { .. }
            | Self::GetPart { .. }
            | Self::GetAnonymously
            | Self::List
            | Self::Inspect
            | Self::DeleteObjects { .. }
            | Self::RemoveGoverned
            | Self::Tag { .. }
            | Self::SetAcl { .. }
            | Self::Retain { .. }
            | Self::Hold { .. }
            | Self::Configure(_)
            | Self::RecreateBucket { .. } => 0,
        }
    }

    /// About how many blobs this action stores.
    #[must_use]
    pub const fn blobs(self) -> u64 {
        match self {
            Self::Upload { parts, .. } => 2 * parts as u64 + 6,
            Self::UploadCopies { parts, .. } => 4 * parts as u64 + 6,
            Self::DeleteObjects { .. } | Self::RecreateBucket { .. } | Self::RevokeKey { .. } => 4,
            Self::Configure(BucketChange::Copies(_)) => 10,
            Self::Put
            | Self::Copy { .. }
            | Self::Delete
            | Self::PutIf(_)
            | Self::PutDamaged
            | Self::PutTagged
            | Self::PutLocked(_)
            | Self::UseKey
            | Self::Configure(_) => 2,
            Self::Get
            | Self::RemoveVersion
            | Self::KeepVersions
            | Self::SuspendVersions
            | Self::GetRange { .. }
            | Self::GetPart { .. }
            | Self::GetAnonymously
            | Self::List
            | Self::Inspect
            | Self::RemoveGoverned
            | Self::Tag { .. }
            | Self::SetAcl { .. }
            | Self::Retain { .. }
            | Self::Hold { .. } => 1,
        }
    }
}

/// What happens to the object with the number that follows.
impl std::fmt::Display for S3Action {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Put => f.write_str("stores"),
            Self::Upload { parts, part_bytes, end, .. } => {
                write!(f, "uploads {parts} parts of {part_bytes} bytes, and {end} the upload of")
            }
            Self::UploadCopies { from, parts, part_bytes, end, .. } => {
                write!(
                    f,
                    "uploads {parts} parts of up to {part_bytes} bytes from object {from}, and {end} the upload of"
                )
            }
            Self::Copy { from } => write!(f, "copies object {from} to"),
            Self::Get => f.write_str("reads"),
            Self::Delete => f.write_str("deletes"),
            Self::RemoveVersion => f.write_str("removes a version of"),
            Self::KeepVersions => f.write_str("turns versioning on for the bucket of"),
            Self::SuspendVersions => f.write_str("suspends versioning for the bucket of"),
            Self::PutIf(_) => f.write_str("stores, on a condition,"),
            Self::PutDamaged => f.write_str("sends a damaged body for"),
            Self::PutTagged => f.write_str("stores, with tags,"),
            Self::PutLocked(_) => f.write_str("stores and locks"),
            Self::GetRange { first, length_bytes } => write!(f, "reads {length_bytes} bytes from byte {first} of"),
            Self::GetPart { number } => write!(f, "reads part {number} of"),
            Self::GetAnonymously => f.write_str("reads, without a key,"),
            Self::List => f.write_str("lists the bucket of"),
            Self::Inspect => f.write_str("reads a version of"),
            Self::DeleteObjects { .. } => f.write_str("deletes several objects in the bucket of"),
            Self::RemoveGoverned => f.write_str("bypasses governance to remove a version of"),
            Self::Tag { .. } => f.write_str("changes the tags of"),
            Self::SetAcl { .. } => f.write_str("changes the ACL of"),
            Self::Retain { .. } => f.write_str("changes the retention of"),
            Self::Hold { .. } => f.write_str("changes the legal hold of"),
            Self::Configure(BucketChange::History(action)) => action.fmt(f),
            Self::Configure(BucketChange::Copies(action)) => action.fmt(f),
            Self::Configure(_) => f.write_str("changes a setting of the bucket of"),
            Self::RecreateBucket { .. } => f.write_str("deletes and creates the bucket of"),
            Self::UseKey => f.write_str("uses a new access key to store"),
            Self::RevokeKey { .. } => f.write_str("revokes the access key for"),
        }
    }
}

/// What the client does with its upload.
impl std::fmt::Display for UploadEnd {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Complete => "completes",
            Self::CompleteTwice => "completes from two clients at once",
            Self::CompleteAgain => "completes, and later once more,",
            Self::CompleteAndDelete => "completes and deletes",
            Self::Abort => "aborts",
            Self::AbortAndComplete => "aborts while another client completes",
            Self::AbortAndSend => "aborts during another part",
            Self::Leave => "forgets",
        })
    }
}
