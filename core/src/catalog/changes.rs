//! The change log: what the blobs on the data servers do not tell. With it, a catalog can be [recovered](crate::recovery).
//!
//! A blob tells its key, its metadata and its version. All else goes into the log: buckets and their settings, access
//! keys, users and their policies, unfinished uploads, changed tags, locks and ACLs, shared blobs, removals of versions, and blobs that are no versions.
//!
//! 1. The transaction of a change marks its [`Subject`] in the catalog, and gives that a higher *revision*.
//! 2. Before the client gets its answer, the API server reads the marked subjects as they are now. It stores these
//!    [entries](Entry) as one [`Batch`] on the data servers, and clears the marks. If it dies first, another server does that.
//!    If it fails, the client hears that the outcome is unknown.
//! 3. From time to time, a server stores the entries of all subjects again. This *checkpoint* replaces the earlier batches.
//!
//! | a subject is | it changes            | its entry is stored     | it is gone, and a checkpoint passes |
//! |--------------|-----------------------|-------------------------|-------------------------------------|
//! | unknown      | → marked              | -                       | -                                   |
//! | marked       | gets a new revision   | → logged, if not newer  | → unknown, after [`KEPT_FOR`]       |
//! | logged       | → marked              | stays                   | → unknown, after [`KEPT_FOR`]       |
//!
//! An entry is a state and not an operation. So the order of the batches does not matter, nor that two servers store the same
//! entry: of each subject, the highest revision counts. The batches are the versions of [one object](path), so they are
//! repaired and moved like all others.
//!
//! Each field of a bucket or a version is a subject of its own. A catalog that was set back may take a change before anybody
//! notices, and its entry must not undo the changes of other fields that it lacks.

mod entry;
mod field;
#[cfg(test)]
mod format_tests;
mod text;

#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use core::time::Duration;

#[doc(hidden)]
pub use self::entry::LoggedIdentity;
pub use self::entry::{Batch, Entry, Fact, LoggedKey};
pub(crate) use self::entry::{Source, entries_of, fetch};
pub use self::field::{BucketField, VersionField};
pub(crate) use self::text::{bucket_of, bucket_to_json, record_of, record_to_json};
use super::extents::Extents;
use super::history::BucketId;
use super::runs::BlobRange;
use super::upkeep::{LeaseRequest, UpkeepAnswer, UpkeepRequest};
use super::{
    BucketRecord, CatalogAnswer, CatalogRequest, Commit, KeyAnswer, KeyRequest, LifecycleRequest, LockChange,
    LockRequest, SettingName, State, VersionRecord,
};
use crate::auth::access_key::KeyId;
use crate::auth::identity::Name;
use crate::base::decimal;
use crate::base::time::WallTime;
use crate::catalog::uploads::id::UploadId;
use crate::object::{BlobId, Bucket, Key, LOG_KEY, NOTES, ObjectPath, Retention, Version};

/// How long the log says that something is gone, except for access keys and users. A backup of the catalog that is older does not learn of it.
pub const KEPT_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The revision of what an earlier release had stored. Any change is later.
#[doc(hidden)]
pub const MIGRATED: u64 = 1;

/// The revision of an open upload. It changes only once, when it ends.
pub(crate) const OPEN: u64 = 2;

/// Something that the log has an entry for. Catalogs store its text, and order by it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Subject {
    /// A checkpoint is due, because a migration or a recovery has added subjects without a mark. Clients would have to wait for
    /// all of these otherwise. This subject is never marked and has no entry, and its text is the first.
    All,
    /// Which bucket has this name, and the fields of it that have no subjects of their own.
    Bucket(Bucket),
    /// Its entry has the whole bucket, but counts only for this field.
    BucketField {
        bucket: Bucket,
        field: BucketField,
    },
    /// The deletion of the bucket that was created at this time. Its name may be in use again.
    Deletion {
        bucket: Bucket,
        created: Option<WallTime>,
    },
    Key(KeyId),
    /// A version that is not as its blob describes it. A commit marks it if it adds the versioning mark or the default
    /// retention of a setting that was changed while the body arrived, or if it writes a delete marker `null` or one with an origin.
    Version {
        path: ObjectPath,
        version: Version,
    },
    /// Its entry has the whole version, but counts only for this field.
    VersionField {
        path: ObjectPath,
        version: Version,
        field: VersionField,
    },
    /// The removal of a version for good.
    Removal {
        path: ObjectPath,
        version: Version,
        blob: BlobId,
        /// The time of the version. A catalog that was set back gives a number twice, and this tells the two apart. The blob
        /// does not, because sharing replaces it. `None` in catalogs of schema 7.
        written: Option<WallTime>,
    },
    /// A multipart upload. The catalog marks it when its row is added, and when it ends.
    Upload(UploadId),
    /// The blob of this version was [shared](super::share): it has become a part, and the manifest has taken its place. One
    /// entry tells of both, so that the log never has only one half.
    Sharing {
        path: ObjectPath,
        version: Version,
        manifest: BlobId,
        pieces: Extents,
    },
    /// These blobs are no versions, and never will be. A blob with a label is not judged by this.
    #[doc(hidden)]
    Void(BlobRange),
    #[doc(hidden)]
    Identity(Name),
    /// A version that the history keeps, or that an undo has brought back.
    #[doc(hidden)]
    Kept {
        id: BucketId,
        key: Key,
        version: Version,
        written: WallTime,
    },
    /// A deleted bucket whose undo window has not passed.
    #[doc(hidden)]
    DeletedBucket(BucketId),
}

impl Subject {
    /// This field of a version, or all of it.
    pub(crate) const fn of_version(path: ObjectPath, version: Version, field: Option<VersionField>) -> Self {
        match field {
            Some(field) => Self::VersionField { path, version, field },
            None => Self::Version { path, version },
        }
    }

    /// Whether this is about a bucket, an access key or a user. There are few of these.
    #[must_use]
    pub const fn is_setting(&self) -> bool {
        matches!(self, Self::Bucket(_) | Self::BucketField { .. } | Self::Key(_) | Self::Identity(_))
    }
}

/// A subject, and how far it has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub subject: Subject,
    /// The time of its last change, in milliseconds since 1970 by the catalog's clock. It rises with each change, even if the
    /// clock does not. So revisions can be compared across a restore. At most 2^63 - 1.
    pub revision: u64,
}

/// A request about the change log. Like [`CatalogRequest`], it is matched in full, so that no catalog misses a new kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeRequest {
    /// Lists subjects in the order of their texts. Answered by `Changes`.
    List {
        /// Whether to leave out those that are logged.
        only_marked: bool,
        after: Option<Subject>,
        limit: usize,
    },
    /// Clears the marks of the subjects that still have these revisions. Answered by `Done`.
    Logged(Vec<Change>),
    /// Forgets the subjects that still have these revisions. Answered by `Done`.
    Forget(Vec<Change>),
    /// Gives these subjects at least these revisions, and marks the [settings](Subject::is_setting) among them. None may occur
    /// twice. Answered by `Done`.
    Adopt(Vec<Change>),
    /// Carries out a request, and marks nothing. A recovery writes in this way: if it is interrupted, what it has done in part
    /// must not count as later than the log.
    Unmarked(Box<CatalogRequest>),
}

/// A page of subjects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangePage {
    pub changes: Vec<Change>,
    /// Whether the catalog is stale, or [may lack objects](CatalogRequest::HoldPieces). What it does not have may then still
    /// exist. This has no meaning if the page is empty.
    pub is_partial: bool,
}

/// The text is not part of a change log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this is not in the format of the change log; a later release of Lode may have written it")]
#[non_exhaustive]
pub struct ParseChangeError;

/// The object whose versions are the batches. Its key is not the name of a bucket.
#[must_use]
pub fn path() -> ObjectPath {
    let (Ok(bucket), Ok(key)) = (NOTES.parse(), LOG_KEY.parse()) else { unreachable!("both names are valid") };
    ObjectPath { bucket, key }
}

/// What a request may change, if the log must tell of it. A catalog carries out such a request, and marks its
/// [subjects](Self::subjects), in one transaction.
#[derive(Debug, Clone, Copy)]
pub struct Watched<'a>(Target<'a>);

#[derive(Debug, Clone, Copy)]
enum Target<'a> {
    Bucket(&'a Bucket),
    Retention(&'a Bucket, Retention),
    Versioning(&'a Bucket),
    Setting(&'a Bucket, &'a SettingName),
    Deletion(&'a Bucket),
    Key(&'a KeyId),
    Identity(&'a Name),
    Version(&'a ObjectPath, Version, Option<VersionField>),
    Removal(&'a ObjectPath, Version),
    Sharing(&'a Commit, Version),
}

impl<'a> Watched<'a> {
    /// `None` if the request changes nothing, only what blobs tell, or only [uploads](Subject::Upload).
    #[must_use]
    pub fn of(request: &'a CatalogRequest) -> Option<Self> {
        let (bucket, target) = match request {
            CatalogRequest::CreateBucket { bucket } | CatalogRequest::RestoreBucket { bucket, .. } => {
                (bucket, Target::Bucket(bucket))
            }
            CatalogRequest::SetBucketSetting { bucket, name, .. } => (bucket, Target::Setting(bucket, name)),
            CatalogRequest::SetVersioning { bucket, .. } | CatalogRequest::RestoreVersioning { bucket, .. } => {
                (bucket, Target::Versioning(bucket))
            }
            CatalogRequest::SetBucket { bucket, retention } | CatalogRequest::SetRetention { bucket, retention } => {
                (bucket, Target::Retention(bucket, *retention))
            }
            CatalogRequest::DeleteBucket { bucket } => (bucket, Target::Deletion(bucket)),
            CatalogRequest::ChangeProperty { path, version, name, .. } => {
                (&path.bucket, Target::Version(path, *version, VersionField::of_property(name)))
            }
            CatalogRequest::Lock(LockRequest::Change { path, version, change, .. }) => {
                let field = match change {
                    LockChange::Retention(_) => VersionField::Retention,
                    LockChange::LegalHold(_) => VersionField::LegalHold,
                };
                (&path.bucket, Target::Version(path, *version, Some(field)))
            }
            CatalogRequest::RemoveVersion { path, version }
            | CatalogRequest::Lock(LockRequest::Remove { path, version })
            | CatalogRequest::Lifecycle(LifecycleRequest::RemoveHidden { path, version }) => {
                (&path.bucket, Target::Removal(path, *version))
            }
            CatalogRequest::ShareBlob { manifest, version } => {
                (&manifest.path.bucket, Target::Sharing(manifest, *version))
            }
            CatalogRequest::AccessKeys(KeyRequest::Add(key)) => return Some(Self(Target::Key(&key.id))),
            CatalogRequest::AccessKeys(KeyRequest::Enable { id, .. } | KeyRequest::Remove { id }) => {
                return Some(Self(Target::Key(id)));
            }
            CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Identity(request))) => {
                return request.changed().map(|name| Self(Target::Identity(name)));
            }
            CatalogRequest::AccessKeys(KeyRequest::Read { .. })
            | CatalogRequest::Lifecycle(LifecycleRequest::TakeTurn { .. })
            | CatalogRequest::Changes(_)
            | CatalogRequest::Upload(_)
            | CatalogRequest::Commit(_)
            | CatalogRequest::CommitMarker(_)
            | CatalogRequest::Read { .. }
            | CatalogRequest::ReadMany { .. }
            | CatalogRequest::Versions { .. }
            | CatalogRequest::List(_)
            | CatalogRequest::ListTagged(_)
            | CatalogRequest::ListVersions(_)
            | CatalogRequest::ListUploads { .. }
            | CatalogRequest::FindVersion { .. }
            | CatalogRequest::Settle { .. }
            | CatalogRequest::Register { .. }
            | CatalogRequest::NoteHolders { .. }
            | CatalogRequest::Blobs { .. }
            | CatalogRequest::Retire { .. }
            | CatalogRequest::Garbage { .. }
            | CatalogRequest::NoteRemoved { .. }
            | CatalogRequest::ForgetGarbage { .. }
            | CatalogRequest::ClaimRepair { .. }
            | CatalogRequest::ReleaseRepair { .. }
            | CatalogRequest::Restore { .. }
            | CatalogRequest::Compare { .. }
            | CatalogRequest::Renew { .. }
            | CatalogRequest::CompareVersions { .. }
            | CatalogRequest::NoteReading { .. }
            | CatalogRequest::Reading
            | CatalogRequest::FormerIds
            | CatalogRequest::Uploaders
            | CatalogRequest::Renumber { .. }
            | CatalogRequest::Buckets
            | CatalogRequest::DescribeBuckets { .. }
            | CatalogRequest::BucketSizes
            | CatalogRequest::BucketSettings { .. }
            | CatalogRequest::BucketConfiguration { .. }
            | CatalogRequest::Upkeep(_)
            | CatalogRequest::ReportSick { .. }
            | CatalogRequest::Clear { .. }
            | CatalogRequest::ClearLater { .. }
            | CatalogRequest::HoldPieces { .. }
            | CatalogRequest::ExpireTombstones { .. } => return None,
        };
        (!bucket.is_hidden()).then_some(Self(target))
    }

    /// The bucket whose record the catalog must read before it carries out the request.
    #[must_use]
    pub const fn bucket_to_read(self) -> Option<&'a Bucket> {
        match self.0 {
            Target::Retention(bucket, _) | Target::Versioning(bucket) | Target::Deletion(bucket) => Some(bucket),
            Target::Bucket(_)
            | Target::Setting(..)
            | Target::Key(_)
            | Target::Identity(_)
            | Target::Version(..)
            | Target::Removal(..)
            | Target::Sharing(..) => None,
        }
    }

    /// The version whose record the catalog must read before it carries out the request.
    #[must_use]
    pub const fn version_to_read(self) -> Option<(&'a ObjectPath, Version)> {
        if let Target::Removal(path, version) = self.0 { Some((path, version)) } else { None }
    }

    /// What the request has changed, if this is its answer. `before` is the record of the [bucket](Self::bucket_to_read), and
    /// `removed` that of the [version](Self::version_to_read).
    #[must_use]
    pub fn subjects(
        self,
        before: Option<&BucketRecord>,
        removed: Option<&VersionRecord>,
        answer: &CatalogAnswer,
    ) -> Vec<Subject> {
        let of_bucket = |bucket: &Bucket, field| Subject::BucketField { bucket: bucket.clone(), field };
        let kept = before.map(|before| before.retention);
        let is_done = matches!(
            answer,
            CatalogAnswer::Done
                | CatalogAnswer::BucketCreated
                | CatalogAnswer::BucketDeleted
                | CatalogAnswer::AccessKeys(KeyAnswer::Done)
                | CatalogAnswer::Upkeep(UpkeepAnswer::Swapped(true))
        );
        match self.0 {
            Target::Sharing(Commit { path, blob, state, .. }, version) => {
                let (CatalogAnswer::Written(_), State::Object(stored)) = (answer, state) else { return Vec::new() };
                let sharing = |pieces| Subject::Sharing { path: path.clone(), version, manifest: *blob, pieces };
                let sharing = stored.metadata.properties().pieces().map(sharing);
                sharing.into_iter().chain([Subject::Version { path: path.clone(), version }]).collect()
            }
            Target::Removal(path, version) => {
                let CatalogAnswer::Removed(Some(garbage)) = answer else { return Vec::new() };
                let written = removed.map(|record| record.written);
                alloc::vec![Subject::Removal { path: path.clone(), version, blob: garbage.blob, written }]
            }
            Target::Bucket(_)
            | Target::Retention(..)
            | Target::Versioning(_)
            | Target::Setting(..)
            | Target::Deletion(_)
            | Target::Key(_)
            | Target::Identity(_)
            | Target::Version(..)
                if !is_done =>
            {
                Vec::new()
            }
            Target::Retention(_, retention) if kept == Some(retention) => Vec::new(),
            Target::Retention(bucket, _) if kept.is_some() => alloc::vec![of_bucket(bucket, BucketField::Retention)],
            // With versioning, a bucket begins to keep old versions.
            Target::Versioning(bucket) if kept == Some(Retention::Old(0)) => {
                alloc::vec![of_bucket(bucket, BucketField::Retention), of_bucket(bucket, BucketField::Versioning)]
            }
            Target::Versioning(bucket) => alloc::vec![of_bucket(bucket, BucketField::Versioning)],
            Target::Setting(bucket, name) => alloc::vec![of_bucket(bucket, BucketField::Setting(name.clone()))],
            Target::Bucket(bucket) | Target::Retention(bucket, _) => alloc::vec![Subject::Bucket(bucket.clone())],
            Target::Deletion(bucket) => alloc::vec![
                Subject::Bucket(bucket.clone()),
                Subject::Deletion { bucket: bucket.clone(), created: before.and_then(|before| before.created) },
            ],
            Target::Key(id) => alloc::vec![Subject::Key(id.clone())],
            Target::Identity(name) => alloc::vec![Subject::Identity(name.clone())],
            Target::Version(path, version, field) => alloc::vec![Subject::of_version(path.clone(), version, field)],
        }
    }
}

/// A kind and its fields, with spaces between them. A key comes last and is not escaped, so SQL can make the text, too.
impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all subjects"),
            Self::Bucket(bucket) => write!(f, "bucket {bucket}"),
            Self::BucketField { bucket, field } => write!(f, "bucket {bucket} {field}"),
            Self::Deletion { bucket, created: None } => write!(f, "deletion {bucket}"),
            Self::Deletion { bucket, created: Some(created) } => write!(f, "deletion {bucket} {}", created.as_millis()),
            Self::DeletedBucket(id) => write!(f, "former {} {}", id.bucket, id.created.as_millis()),
            Self::Kept { id, key, version, written } => write!(
                f,
                "kept {} {} {} {version} {}",
                id.created.as_millis(),
                written.as_millis(),
                id.bucket,
                key.as_str()
            ),
            Self::Key(id) => write!(f, "key {id}"),
            Self::Identity(name) => write!(f, "identity {name}"),
            Self::Void(ids) => write!(f, "void {} {}", ids.first(), ids.last()),
            Self::Upload(id) => write!(f, "upload {}", id.as_str()),
            Self::Sharing { path, version, manifest, pieces } => {
                let pieces = pieces.to_string().replace(' ', "/");
                write!(f, "sharing {manifest} {pieces} {} {version} {}", path.bucket, path.key.as_str())
            }
            Self::Version { path, version } => write!(f, "version {} {version} {}", path.bucket, path.key.as_str()),
            Self::VersionField { path, version, field } => {
                write!(f, "property {} {} {version} {}", field.property(), path.bucket, path.key.as_str())
            }
            Self::Removal { path, version, blob, written } => {
                write!(f, "removal {blob}")?;
                written.map_or(Ok(()), |written| write!(f, "@{}", written.as_millis()))?;
                write!(f, " {} {version} {}", path.bucket, path.key.as_str())
            }
        }
    }
}

impl FromStr for Subject {
    type Err = ParseChangeError;

    fn from_str(text: &str) -> Result<Self, ParseChangeError> {
        read_subject(text).ok_or(ParseChangeError)
    }
}

fn read_subject(text: &str) -> Option<Subject> {
    let version_in = |text: &str| {
        let (bucket, rest) = text.split_once(' ')?;
        let (version, key) = rest.split_once(' ')?;
        Some((ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? }, version.parse().ok()?))
    };
    let (kind, rest) = text.split_once(' ')?;
    Some(match kind {
        "all" if rest == "subjects" => Subject::All,
        "bucket" => match rest.split_once(' ') {
            Some((bucket, field)) => {
                Subject::BucketField { bucket: bucket.parse().ok()?, field: BucketField::read(field)? }
            }
            None => Subject::Bucket(rest.parse().ok()?),
        },
        "deletion" => match rest.split_once(' ') {
            Some((bucket, created)) => {
                let created = WallTime::from_millis(decimal::read(created)?);
                Subject::Deletion { bucket: bucket.parse().ok()?, created: Some(created) }
            }
            None => Subject::Deletion { bucket: rest.parse().ok()?, created: None },
        },
        "former" => {
            let (bucket, created) = rest.split_once(' ')?;
            Subject::DeletedBucket(BucketId {
                bucket: bucket.parse().ok()?,
                created: WallTime::from_millis(decimal::read(created)?),
            })
        }
        "kept" => {
            let mut words = rest.splitn(3, ' ');
            let mut time = || decimal::read(words.next()?).map(WallTime::from_millis);
            let (created, written) = (time()?, time()?);
            let (ObjectPath { bucket, key }, version) = version_in(words.next()?)?;
            Subject::Kept { id: BucketId { bucket, created }, key, version, written }
        }
        "key" => Subject::Key(rest.parse().ok()?),
        "identity" => Subject::Identity(Name::read(rest)?),
        "upload" => Subject::Upload(UploadId::new(rest)?),
        "void" => {
            let (first, last) = rest.split_once(' ')?;
            Subject::Void(BlobRange::new(first.parse().ok()?, last.parse().ok()?)?)
        }
        "sharing" => {
            let (manifest, rest) = rest.split_once(' ')?;
            let (pieces, rest) = rest.split_once(' ')?;
            let ((path, version), pieces) = (version_in(rest)?, pieces.replace('/', " ").parse().ok()?);
            Subject::Sharing { path, version, manifest: manifest.parse().ok()?, pieces }
        }
        "version" => {
            let (path, version) = version_in(rest)?;
            Subject::Version { path, version }
        }
        "property" => {
            let (name, rest) = rest.split_once(' ')?;
            let (path, version) = version_in(rest)?;
            Subject::VersionField { path, version, field: VersionField::of_property(name)? }
        }
        "removal" => {
            let (blob, rest) = rest.split_once(' ')?;
            let (path, version) = version_in(rest)?;
            let (blob, written) = match blob.split_once('@') {
                Some((blob, written)) => (blob, Some(WallTime::from_millis(decimal::read(written)?))),
                None => (blob, None),
            };
            Subject::Removal { path, version, blob: blob.parse().ok()?, written }
        }
        _ => return None,
    })
}
