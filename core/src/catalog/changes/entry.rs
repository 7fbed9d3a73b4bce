//! The entries of the change log, and how they are read from a catalog.

use crate::auth::identity::Identity;
use crate::catalog::history::{Neighbours, Whereabouts};
use crate::cluster::inventory::CommittedBlob;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use futures_util::future::{BoxFuture, try_join_all};

use super::{Change, ChangePage, KEPT_FOR, Subject};
use crate::auth::access_key::AccessKey;
use crate::base::time::WallTime;
use crate::catalog::query::{self, Query};
use crate::catalog::settings_copy::Series;
use crate::catalog::version_listing::WhichVersion;
use crate::catalog::{
    BucketSettings, CatalogAnswer, CatalogFailure, CatalogRequest, Completion, Found, State, Upload, UploadRecord,
    VersionRecord, share,
};
use crate::object::origin::Origin;
use crate::object::{Bucket, Version, VersionLabel};

/// How many subjects are read concurrently.
const AT_A_TIME: usize = 8;

/// The entries that one blob holds.
///
/// *Text format*: the line `lode-changes 1`, with a space and the series if there is one. Then one JSON object for each entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Batch {
    /// That of the catalog's [copy of the settings](crate::catalog::settings_copy). It tells the buckets and keys of a lost
    /// catalog from those of an empty one that was used in its place.
    pub series: Option<Series>,
    pub entries: Vec<Entry>,
}

/// A subject as it was at this revision, or a moment later.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    pub change: Change,
    pub fact: Fact,
    /// The writes that the fact may result from. They may not have their labels yet, and a recovery must not see the result of a
    /// write that it undoes: a version as replaced, or an upload as completed.
    pub(crate) labels: Vec<CommittedBlob>,
}

/// What an entry says about its subject.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fact {
    /// It does not exist any more. For a deletion or a removal, the subject says it all.
    Gone,
    /// Like `Gone`, for a removal. The versions of its key between this number and the removed one were gone, too. Writes
    /// displace versions without an entry; a removal would uncover these again.
    GoneAfter(Option<Version>),
    Bucket(BucketSettings),
    Key(LoggedKey),
    /// For a sharing, this is the part.
    Version(VersionRecord),
    /// The version is a delete marker with the id `null`. Earlier releases read this as `Version`.
    NullMarker(VersionRecord),
    /// The upload is open.
    Upload(Box<UploadRecord>),
    /// The upload was completed, and a client may still repeat that.
    Completion(Box<Completion>),
    #[doc(hidden)]
    Identity(LoggedIdentity),
    #[doc(hidden)]
    Kept(Box<Whereabouts>),
    /// The version is a delete marker from another store.
    #[doc(hidden)]
    ForeignMarker {
        record: VersionRecord,
        is_null: bool,
        origin: Box<Origin>,
    },
}

impl Fact {
    /// Whether this is stored encrypted, or would be by a server with a secret.
    pub(crate) const fn has_secret(&self) -> bool {
        matches!(self, Self::Key(_) | Self::Identity(LoggedIdentity::Sealed(_)))
    }

    /// The encrypted access key or identity, if there is one.
    pub(crate) fn ciphertext(&self) -> Option<&str> {
        let (Self::Key(LoggedKey { sealed, .. }) | Self::Identity(LoggedIdentity::Sealed(sealed))) = self else {
            return None;
        };
        sealed.as_deref()
    }

    /// The last two are about a delete marker.
    pub(crate) fn of_version(record: VersionRecord, is_null: bool, origin: Option<Origin>) -> Self {
        match origin {
            _ if record.state != State::Tombstone => Self::Version(record),
            Some(origin) => Self::ForeignMarker { record, is_null, origin: origin.into() },
            None if is_null => Self::NullMarker(record),
            None => Self::Version(record),
        }
    }
}

/// A user, group, policy or service account in the log.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoggedIdentity {
    /// It has no secret.
    Plain(Box<Identity>),
    /// Its JSON, as the driver has encrypted it. `None` if that has nothing to encrypt with.
    Sealed(Option<String>),
}

/// An access key in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoggedKey {
    pub is_enabled: bool,
    /// The whole key, as the driver has encrypted it. `None` if it has nothing to encrypt with.
    pub sealed: Option<String>,
}

impl Entry {
    pub(crate) const fn new(change: Change, fact: Fact) -> Self {
        Self { change, fact, labels: Vec::new() }
    }

    /// The bucket, if this entry says that a version is gone.
    pub(crate) const fn bucket_of_gone_version(&self) -> Option<&Bucket> {
        if let (Fact::Gone, Subject::Version { path, .. }) = (&self.fact, &self.change.subject) {
            Some(&path.bucket)
        } else {
            None
        }
    }

    /// Whether the log needs this entry no longer. The `versioned` buckets have their versioning enabled or suspended.
    pub(crate) fn has_expired(&self, now: WallTime, versioned: &BTreeSet<Bucket>) -> bool {
        let is_old = WallTime::from_millis(self.change.revision) + KEPT_FOR <= now;
        match (&self.fact, &self.change.subject) {
            // Nothing else shows that a tombstone which a disk still has was a delete marker `null`, and so was replaced.
            (Fact::Gone, Subject::Version { path, .. }) if versioned.contains(&path.bucket) => is_old,
            // Whatever has displaced the version tells that it is gone.
            (Fact::Gone, Subject::Version { .. } | Subject::VersionField { .. } | Subject::Sharing { .. }) => true,
            // The window of its bucket tells that.
            (Fact::Gone, Subject::Kept { .. }) => true,
            // The entry about the whole bucket tells that.
            (Fact::Gone, Subject::BucketField { .. }) => true,
            // No backup may bring back a key that was revoked.
            (Fact::Gone, Subject::Key(_) | Subject::Identity(_)) => false,
            (Fact::Gone | Fact::GoneAfter(_), _) => is_old,
            (Fact::Bucket(_) | Fact::Key(_) | Fact::Version(_) | Fact::Upload(_) | Fact::Completion(_), _) => false,
            (Fact::NullMarker(_) | Fact::ForeignMarker { .. } | Fact::Identity(_) | Fact::Kept(_), _) => false,
        }
    }
}

/// The catalog that entries are read from.
pub(crate) trait Source: Sync {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>>;

    /// Encrypts an access key, if that is possible.
    fn seal(&self, key: AccessKey) -> BoxFuture<'_, Option<String>>;

    /// Encrypts a text with a secret, if that is possible.
    fn seal_text(&self, _: String) -> BoxFuture<'_, Option<String>> {
        Box::pin(core::future::ready(None))
    }
}

/// Reads the subjects of a page as they are now.
///
/// # Errors
/// If the catalog fails.
pub(crate) async fn entries_of(page: &ChangePage, source: &impl Source) -> Result<Vec<Entry>, CatalogFailure> {
    let mut entries = Vec::with_capacity(page.changes.len());
    for some in page.changes.chunks(AT_A_TIME) {
        entries.extend(try_join_all(some.iter().map(|change| entry_of(change, page.is_partial, source))).await?);
    }
    Ok(entries)
}

async fn entry_of(change: &Change, is_partial: bool, source: &impl Source) -> Result<Entry, CatalogFailure> {
    let mut entry = Entry::new(change.clone(), fact_of(&change.subject, is_partial, source).await?);
    let (path, completed) = match (&change.subject, &entry.fact) {
        (Subject::Kept { id, key, .. }, Fact::Kept(_)) => (id.path(key.clone()), None),
        (Subject::Removal { path, .. }, Fact::GoneAfter(_)) => (path.clone(), None),
        (_, Fact::Completion(completion)) => (completion.record.path.clone(), Some(completion.made.version)),
        _ => return Ok(entry),
    };
    let latest = fetch(source, query::version(path.clone(), None)).await?.map(|found| found.record.label());
    entry.labels.extend(latest);
    if completed.is_some() && completed != latest.map(|latest| latest.version) {
        entry.labels.extend(fetch(source, query::version(path, completed)).await?.map(|found| found.record.label()));
    }
    Ok(entry)
}

async fn fact_of(subject: &Subject, is_partial: bool, source: &impl Source) -> Result<Fact, CatalogFailure> {
    let version = |found: Option<Found>| found.map(|found| Fact::Version(found.record));
    let fact = match subject.clone() {
        Subject::All | Subject::Deletion { .. } | Subject::Void(_) => None,
        Subject::Kept { id, key, version, written } => {
            let found = fetch(source, query::history::locate(id, key, VersionLabel { version, written }))
                .await?
                .unwrap_or_default();
            let without_gaps =
                |found| if is_partial { Whereabouts { neighbours: Neighbours::default(), ..found } } else { found };
            found.map(|found| Fact::Kept(without_gaps(found).into()))
        }
        Subject::DeletedBucket(id) => {
            fetch(source, query::history::deleted_bucket(id)).await?.unwrap_or_default().map(Fact::Bucket)
        }
        Subject::Removal { .. } if is_partial => None,
        Subject::Removal { path, version, .. } => {
            let earlier = fetch(source, query::versions(path, Some(version), 1)).await?;
            Some(Fact::GoneAfter(earlier.first().map(|record| record.version)))
        }
        Subject::Bucket(bucket) | Subject::BucketField { bucket, .. } => {
            fetch(source, query::bucket_configuration(bucket)).await?.map(Fact::Bucket)
        }
        Subject::Key(id) => match fetch(source, query::access_keys(Some(id))).await?.pop() {
            Some(key) => Some(Fact::Key(LoggedKey { is_enabled: key.is_enabled, sealed: source.seal(key).await })),
            None => None,
        },
        Subject::Identity(name) => match fetch(source, query::identities(Some(&name))).await?.pop() {
            Some((_, identity)) if identity.has_secret() => {
                Some(Fact::Identity(LoggedIdentity::Sealed(source.seal_text(identity.to_json().to_string()).await)))
            }
            found => found.map(|(_, identity)| Fact::Identity(LoggedIdentity::Plain(identity.into()))),
        },
        Subject::Version { path, version: number } | Subject::VersionField { path, version: number, .. } => {
            match fetch(source, query::version(path.clone(), Some(number))).await? {
                Some(Found { record, .. }) if record.state == State::Tombstone => {
                    let which = WhichVersion::Number(number);
                    let found = match fetch(source, query::origins::find(path.clone(), which)).await? {
                        // The catalog of another program answers only this.
                        None => fetch(source, query::listed_version(path, which)).await?.map(|listed| (listed, None)),
                        found => found,
                    };
                    let found = found.filter(|(listed, origin)| listed.is_null || origin.is_some());
                    found.map(|(listed, origin)| Fact::of_version(record, listed.is_null, origin))
                }
                found => version(found),
            }
        }
        Subject::Upload(id) => match fetch(source, query::upload(id)).await? {
            Some(Upload { record, ended: None, .. }) => Some(Fact::Upload(record.into())),
            Some(Upload { record, ended: Some(ended), completed, .. }) => {
                completed.map(|made| Fact::Completion(Box::new(Completion { record, ended, made })))
            }
            None => None,
        },
        Subject::Sharing { pieces, .. } => match share::part_in(&pieces) {
            Some(path) => version(fetch(source, query::version(path, None)).await?),
            None => None,
        },
    };
    Ok(fact.unwrap_or(Fact::Gone))
}

/// Asks the catalog of the source.
///
/// # Errors
/// If the catalog fails.
pub(crate) async fn fetch<T>(source: &impl Source, query: Query<T>) -> Result<T, CatalogFailure> {
    let (request, answer) = query.split();
    answer.of(source.ask(request).await?)
}
