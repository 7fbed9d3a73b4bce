//! Requests whose type names their answer.
//!
//! A [`CatalogRequest`] is what a catalog carries out, and a [`CatalogAnswer`] is any answer. This module pairs the two, so that
//! no caller has to match an answer that cannot come.
//!
//! ```
//! use lode_core::catalog::{Bucket, model, query};
//! use lode_core::base::time::WallTime;
//!
//! let (request, answer) = query::buckets().split();
//! let buckets = answer.of(model::Catalog::new().answer(WallTime::EPOCH, &request))?;
//! assert_eq!(buckets[0].0, Bucket::objects());
//! # Ok::<(), lode_core::catalog::CatalogFailure>(())
//! ```

use alloc::string::String;
use alloc::vec::Vec;

use super::changes::{ChangePage, ChangeRequest, Subject};
use super::listing::{ListQuery, Page, TaggedPage};
use super::records::IdentityRequest;
use super::stale::{CatalogStatus, Reading};
use super::upkeep::UpkeepAnswer;
use super::uploads::id::UploadId;
use super::version_listing::{ListedVersion, WhichVersion};
use super::{
    BlobOutcome, BucketRecord, BucketSettings, CatalogAnswer, CatalogFailure, CatalogRequest, Found, Garbage, HeldBlob,
    KeyAnswer, KeyRequest, LockChange, LockRequest, SettingName, SettingValue, Upload, UploadParts, UploadQuery,
    UploadRecord, UploadRequest, VersionRecord, Versioning,
};
use crate::auth::access_key::{AccessKey, KeyId};
use crate::auth::identity::{Identity, Name, Owner};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::object::{BlobId, Bucket, BucketSize, ObjectPath, Retention, Version};

/// A request that is answered by a `T`.
#[derive(Debug)]
#[must_use = "a query does nothing until a catalog is asked"]
pub struct Query<T> {
    request: CatalogRequest,
    answer: Answer<T>,
}

/// Takes the `T` out of the answer to a [`Query`].
#[derive(Debug)]
pub struct Answer<T>(fn(CatalogAnswer) -> Result<T, CatalogFailure>);

impl<T> Query<T> {
    /// The request to send, and what reads its answer.
    #[must_use]
    pub fn split(self) -> (CatalogRequest, Answer<T>) {
        (self.request, self.answer)
    }
}

impl<T> Answer<T> {
    /// The content of this answer.
    ///
    /// # Errors
    /// If the catalog has broken its contract, and answered another request.
    pub fn of(self, answer: CatalogAnswer) -> Result<T, CatalogFailure> {
        (self.0)(answer)
    }
}

macro_rules! query {
    ($request:expr, $($answer:pat => $content:expr),+ $(,)?) => {
        Query {
            request: $request.into(),
            answer: Answer(|answer| {
                $(if let $answer = answer {
                    return Ok($content);
                })+
                Err(CatalogFailure::of_invalid_response(&answer))
            }),
        }
    };
}

#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod origins;
#[doc(hidden)]
pub mod outbox;

/// One version; the current one if `None`.
pub fn version(path: ObjectPath, version: Option<Version>) -> Query<Option<Found>> {
    query!(CatalogRequest::Read { path, version }, CatalogAnswer::Found(found) => found)
}

/// The versions of a key before this one, latest first.
pub(crate) fn versions(path: ObjectPath, before: Option<Version>, limit: usize) -> Query<Vec<VersionRecord>> {
    query!(CatalogRequest::Versions { path, before, limit }, CatalogAnswer::Versions(versions) => versions)
}

/// One version as S3 shows it.
pub(crate) fn listed_version(path: ObjectPath, which: WhichVersion) -> Query<Option<ListedVersion>> {
    query!(CatalogRequest::FindVersion { path, which }, CatalogAnswer::FoundVersion(found) => found)
}

/// A page of objects; `None` if there is no such bucket.
pub(crate) fn list(query: ListQuery) -> Query<Option<TaggedPage>> {
    query!(CatalogRequest::ListTagged(query), CatalogAnswer::ListedTagged(page) => page)
}

/// A page of the blobs that belong to versions, ordered by id. With `on`, only those with a copy on that server.
pub fn blobs(on: Option<ServerAddress>, after: Option<BlobId>, limit: usize) -> Query<Vec<HeldBlob>> {
    query!(CatalogRequest::Blobs { on, after, limit }, CatalogAnswer::Blobs(page) => page)
}

/// A page of the garbage that still has copies, ordered by id.
pub fn garbage(after: Option<BlobId>, limit: usize) -> Query<Vec<Garbage>> {
    query!(CatalogRequest::Garbage { after, limit }, CatalogAnswer::Garbage(page) => page)
}

/// [Settles](CatalogRequest::Settle) these blobs: one that belongs to no version becomes garbage.
pub(crate) fn settle(blobs: Vec<BlobId>) -> Query<Vec<(BlobId, BlobOutcome)>> {
    query!(CatalogRequest::Settle { blobs, held_on: None }, CatalogAnswer::Settled(outcomes) => outcomes)
}

/// All buckets, ordered by name.
pub fn buckets() -> Query<Vec<(Bucket, Retention)>> {
    query!(CatalogRequest::Buckets, CatalogAnswer::Buckets(buckets) => buckets)
}

/// The record of one bucket, or those of all, ordered by name.
pub fn bucket_records(bucket: Option<Bucket>) -> Query<Vec<BucketRecord>> {
    query!(CatalogRequest::DescribeBuckets { bucket }, CatalogAnswer::BucketRecords(records) => records)
}

/// A bucket with its settings and its size.
pub fn bucket_settings(bucket: Bucket) -> Query<Option<BucketSettings>> {
    query!(CatalogRequest::BucketSettings { bucket }, CatalogAnswer::BucketSettings(settings) => settings)
}

/// A bucket with its settings, without its size.
pub(crate) fn bucket_configuration(bucket: Bucket) -> Query<Option<BucketSettings>> {
    query!(
        CatalogRequest::BucketConfiguration { bucket },
        CatalogAnswer::BucketSettings(settings) => settings.map(|settings| settings.with_size(None))
    )
}

/// How much each bucket holds; `None` if the catalog does not know yet.
pub fn bucket_sizes() -> Query<Option<Vec<(Bucket, BucketSize)>>> {
    query!(CatalogRequest::BucketSizes, CatalogAnswer::BucketSizes(sizes) => sizes)
}

/// The service accounts of one owner, ordered by ID.
pub(crate) fn service_accounts(owner: &Owner) -> Query<Vec<(Name, Identity)>> {
    query!(IdentityRequest::read_owned_by(owner), CatalogAnswer::Upkeep(UpkeepAnswer::Identities(all)) => all)
}

/// One user, group, policy or service account, or all.
#[doc(hidden)]
pub fn identities(only: Option<&Name>) -> Query<Vec<(Name, Identity)>> {
    query!(IdentityRequest::read(only), CatalogAnswer::Upkeep(UpkeepAnswer::Identities(all)) => all)
}

/// Replaces one of them if it still is `old`, and tells whether it is `new` now.
#[doc(hidden)]
pub fn swap_identity(name: Name, old: Option<Identity>, new: Option<Identity>) -> Query<bool> {
    query!(IdentityRequest::swap(name, old, new), CatalogAnswer::Upkeep(UpkeepAnswer::Swapped(is_done)) => is_done)
}

/// The records about imports.
#[doc(hidden)]
pub fn import_records() -> Query<Vec<(Name, Identity)>> {
    query!(IdentityRequest::IMPORTS, CatalogAnswer::Upkeep(UpkeepAnswer::Identities(all)) => all)
}

/// One access key, or all, ordered by id.
pub fn access_keys(only: Option<KeyId>) -> Query<Vec<AccessKey>> {
    query!(CatalogRequest::AccessKeys(KeyRequest::Read { only }), CatalogAnswer::AccessKeys(KeyAnswer::Keys(keys)) => keys)
}

/// [Begins](UploadRequest::Begin) an upload, and returns the row that there is afterwards.
pub(crate) fn begin_upload(record: UploadRecord) -> Query<Option<Upload>> {
    query!(UploadRequest::Begin(record.into()), CatalogAnswer::Upload(row) => row.map(|row| *row))
}

/// The row of an upload.
pub(crate) fn upload(id: UploadId) -> Query<Option<Upload>> {
    query!(UploadRequest::Read { id }, CatalogAnswer::Upload(row) => row.map(|row| *row))
}

/// An upload with a page of its [parts](UploadRequest::Parts).
pub(crate) fn parts(id: UploadId, path: ObjectPath, after: String, limit: usize) -> Query<UploadParts> {
    query!(UploadRequest::Parts { id, path, after, limit }, CatalogAnswer::UploadParts(found) => *found)
}

/// A page of open uploads.
pub fn uploads(query: UploadQuery) -> Query<Vec<UploadRecord>> {
    query!(UploadRequest::List(query), CatalogAnswer::Uploads(page) => page)
}

/// A page of the [markers](super::uploads::marker) that earlier releases have for uploads.
pub(crate) fn markers(after: Option<String>, limit: usize) -> Query<Page> {
    query!(CatalogRequest::ListUploads { after, limit }, CatalogAnswer::Listed(page) => page.unwrap_or_default())
}

/// A page of the subjects of the change log.
#[doc(hidden)]
pub fn changes(only_marked: bool, after: Option<Subject>, limit: usize) -> Query<ChangePage> {
    query!(CatalogRequest::Changes(ChangeRequest::List { only_marked, after, limit }), CatalogAnswer::Changes(page) => page)
}

/// The id of the catalog, and whether it is stale.
pub(crate) fn catalog_status() -> Query<CatalogStatus> {
    query!(CatalogRequest::Compare { catalog: None, commits: Vec::new() }, CatalogAnswer::Compared(status) => status)
}

/// The registered runs of API servers, in order.
pub(crate) fn uploaders() -> Query<Vec<Incarnation>> {
    query!(CatalogRequest::Uploaders, CatalogAnswer::Uploaders(runs) => runs)
}

/// The data servers from which the catalog was last recovered.
pub fn reading() -> Query<Option<Reading>> {
    query!(CatalogRequest::Reading, CatalogAnswer::Reading(reading) => reading)
}

/// What became of a change of a version. The API server's machine turns the answer `Locked` into a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Changed {
    Done,
    /// The version was replaced or removed.
    Gone,
    /// Its properties have no room for the change.
    TooLong,
}

fn change(request: CatalogRequest) -> Query<Changed> {
    query!(
        request,
        CatalogAnswer::Done => Changed::Done,
        CatalogAnswer::NoSuchVersion => Changed::Gone,
        CatalogAnswer::TooLong => Changed::TooLong,
    )
}

/// Changes one property of a version, or removes it.
pub(crate) fn change_property(
    path: ObjectPath,
    version: Version,
    name: &'static str,
    value: Option<String>,
) -> Query<Changed> {
    change(CatalogRequest::ChangeProperty { path, version, name, value })
}

/// [Changes](LockRequest::Change) the lock of a version.
pub(crate) fn change_lock(path: ObjectPath, version: Version, to: LockChange, bypasses: bool) -> Query<Changed> {
    change(CatalogRequest::Lock(LockRequest::Change { path, version, change: to, bypasses }))
}

/// Creates a bucket, and tells whether it is new.
pub(crate) fn create_bucket(bucket: Bucket) -> Query<bool> {
    query!(CatalogRequest::CreateBucket { bucket }, CatalogAnswer::BucketCreated => true, CatalogAnswer::BucketExists => false)
}

/// What became of a bucket that was to be deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Deleted {
    Done,
    NoSuchBucket,
    NotEmpty,
}

/// Deletes an empty bucket. The machine repeats the request as long as the bucket shrinks.
pub(crate) fn delete_bucket(bucket: Bucket) -> Query<Deleted> {
    query!(
        CatalogRequest::DeleteBucket { bucket },
        CatalogAnswer::BucketDeleted => Deleted::Done,
        CatalogAnswer::NoSuchBucket => Deleted::NoSuchBucket,
        CatalogAnswer::BucketNotEmpty => Deleted::NotEmpty,
    )
}

/// Stores a setting of a bucket, or removes it. The machine turns the other answers into refusals.
pub(crate) fn set_setting(bucket: Bucket, name: SettingName, value: Option<SettingValue>) -> Query<()> {
    query!(CatalogRequest::SetBucketSetting { bucket, name, value }, CatalogAnswer::Done => ())
}

/// Like [`set_setting`], for the versioning.
pub(crate) fn set_versioning(bucket: Bucket, versioning: Versioning) -> Query<()> {
    query!(CatalogRequest::SetVersioning { bucket, versioning }, CatalogAnswer::Done => ())
}

/// Ends an upload, and tells whether it was open.
pub(crate) fn end_upload(id: UploadId) -> Query<bool> {
    query!(UploadRequest::End { id }, CatalogAnswer::Done => true, CatalogAnswer::NoSuchUpload => false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_to_another_request_is_a_failure() {
        let failure = buckets().split().1.of(CatalogAnswer::Done).unwrap_err();
        assert_eq!(failure.into_reason(), "it gave an unexpected answer: Done");
    }
}
