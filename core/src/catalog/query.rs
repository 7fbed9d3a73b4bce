//! Requests whose type names their answer.
//!
//! A catalog carries out a [request](super::CatalogRequest), and may return any [answer](super::CatalogAnswer). This module pairs
//! the two, so that no caller has to match an answer that cannot come.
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

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use super::access_keys::{KeyAnswer, KeyRequest};
use super::admin_record::RecordName;
use super::admin_record::value::AdminRecord;
use super::board::{BoardAction, BoardRequest, Post, Topic};
use super::changes::subject::{ChangePage, Subject};
use super::failure::CatalogFailure;
use super::interface::{
    self, AdminRecordAnswer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, ChangeLogRequest, GarbageAnswer,
    GarbageRequest, ListAnswer, ListRequest, RecoveryAnswer, RecoveryRequest, Request, ServerAnswer, ServerRequest,
    UploadAnswer, VersionAnswer, VersionRequest,
};
use super::listing::{ListQuery, Page, TaggedPage};
use super::lock::LockChange;
use super::lock::request::LockRequest;
use super::logouts::LogoutRequest;
use super::outcome::{BlobOutcome, Garbage};
use super::record::{Found, HeldBlob, VersionRecord};
use super::records::AdminRecordRequest;
use super::roster::{CheckIn, Roster};
use super::settings::{BucketRecord, BucketSettings, SettingName, SettingValue};
use super::stale::{CatalogStatus, Reading};
use super::uploads::id::UploadId;
use super::uploads::table::{Upload, UploadParts, UploadQuery, UploadRecord, UploadRequest};
use super::version_listing::{ListedVersion, WhichVersion};
use super::versioning::Versioning;
use crate::auth::access_key::{AccessKey, KeyId};
use crate::auth::identity::{Identity, Name, Owner};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::object::{BlobId, Bucket, BucketSize, ObjectPath, Retention, Version};

/// A request that is answered by a `T`.
#[derive(Debug)]
#[must_use = "a query does nothing until a catalog is asked"]
pub struct Query<T> {
    request: Request,
    answer: Answer<T>,
}

/// Takes the `T` out of the answer to a [`Query`].
#[derive(Debug)]
pub struct Answer<T>(fn(interface::Answer) -> Result<T, CatalogFailure>);

impl<T> Query<T> {
    /// The request to send, and the reader for its answer.
    #[must_use]
    #[doc(hidden)]
    pub fn into_parts(self) -> (Request, Answer<T>) {
        (self.request, self.answer)
    }
}

impl<T> Answer<T> {
    /// The content of this answer.
    ///
    /// # Errors
    /// If the catalog has broken its contract, and answered another request.
    #[doc(hidden)]
    pub fn read(self, answer: interface::Answer) -> Result<T, CatalogFailure> {
        (self.0)(answer)
    }
}

/// Builds a [`Query`] from a request, and from one `pattern => value` arm for each answer that the request can have. Any other
/// answer becomes a failure.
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
    let request = Request::Version(VersionRequest::Read { path, version });
    query!(request, interface::Answer::Version(VersionAnswer::Found(found)) => found)
}

/// The versions of a key before this one, latest first.
pub(crate) fn versions(path: ObjectPath, before: Option<Version>, limit: usize) -> Query<Vec<VersionRecord>> {
    let request = Request::List(ListRequest::VersionsOfKey { path, before, limit });
    query!(request, interface::Answer::List(ListAnswer::VersionsOfKey(versions)) => versions)
}

/// One version as S3 shows it.
pub(crate) fn listed_version(path: ObjectPath, which: WhichVersion) -> Query<Option<ListedVersion>> {
    let request = Request::Version(VersionRequest::Find { path, which });
    query!(request, interface::Answer::Version(VersionAnswer::FoundListed(found)) => found)
}

/// A page of objects with their ETags, to which "tagged" refers; `None` if there is no such bucket.
pub(crate) fn list(query: ListQuery) -> Query<Option<TaggedPage>> {
    let request = Request::List(ListRequest::TaggedObjects(query));
    query!(request, interface::Answer::List(ListAnswer::TaggedObjects(page)) => page)
}

/// A page of the blobs that belong to versions, ordered by id. With `on`, only those with a copy on that server.
pub fn blobs(on: Option<ServerAddress>, after: Option<BlobId>, limit: usize) -> Query<Vec<HeldBlob>> {
    let request = Request::Blob(BlobRequest::List { on, after, limit });
    query!(request, interface::Answer::Blob(BlobAnswer::Listed(page)) => page)
}

/// Replaces a server's entry in the roster, and fetches the roster.
#[doc(hidden)]
pub fn check_in(request: CheckIn) -> Query<Roster> {
    let request = Request::Server(ServerRequest::CheckIn(Box::new(request)));
    query!(request, interface::Answer::Server(ServerAnswer::Roster(roster)) => *roster)
}

/// Reads or changes the posts about one topic.
pub(crate) fn board(topic: Topic, action: BoardAction) -> Query<Vec<Post>> {
    let request = Request::Server(ServerRequest::Board(Box::new(BoardRequest { topic, action })));
    query!(request, interface::Answer::Server(ServerAnswer::Posts(posts)) => posts)
}

/// Checks or records the logout of a console session, and tells whether it is logged out afterwards.
pub(crate) fn logout(request: LogoutRequest) -> Query<bool> {
    let request = Request::Server(ServerRequest::Logout(Box::new(request)));
    query!(request, interface::Answer::Server(ServerAnswer::LoggedOut(is_logged_out)) => is_logged_out)
}

/// A page of the garbage that still has copies, ordered by id.
pub fn garbage(after: Option<BlobId>, limit: usize) -> Query<Vec<Garbage>> {
    let request = Request::Garbage(GarbageRequest::List { after, limit });
    query!(request, interface::Answer::Garbage(GarbageAnswer::Listed(page)) => page)
}

/// [Settles](BlobRequest::Settle) these blobs: one that belongs to no version becomes garbage.
pub(crate) fn settle(blobs: Vec<BlobId>) -> Query<Vec<(BlobId, BlobOutcome)>> {
    let request = Request::Blob(BlobRequest::Settle { blobs, held_on: None });
    query!(request, interface::Answer::Blob(BlobAnswer::Settled(outcomes)) => outcomes)
}

/// All buckets, ordered by name.
pub fn buckets() -> Query<Vec<(Bucket, Retention)>> {
    query!(Request::Bucket(BucketRequest::List), interface::Answer::Bucket(BucketAnswer::Listed(buckets)) => buckets)
}

/// The record of one bucket, or those of all, ordered by name.
pub fn bucket_records(bucket: Option<Bucket>) -> Query<Vec<BucketRecord>> {
    let request = Request::Bucket(BucketRequest::Describe { bucket });
    query!(request, interface::Answer::Bucket(BucketAnswer::Records(records)) => records)
}

/// A bucket with its settings and its size.
pub fn bucket_settings(bucket: Bucket) -> Query<Option<BucketSettings>> {
    let request = Request::Bucket(BucketRequest::Settings { bucket });
    query!(request, interface::Answer::Bucket(BucketAnswer::Settings(settings)) => settings)
}

/// A bucket with its settings, without its size.
pub(crate) fn bucket_configuration(bucket: Bucket) -> Query<Option<BucketSettings>> {
    query!(
        Request::Bucket(BucketRequest::Configuration { bucket }),
        interface::Answer::Bucket(BucketAnswer::Settings(settings)) => settings.map(|settings| settings.with_size(None))
    )
}

/// How much each bucket holds; `None` if the catalog does not know yet.
pub fn bucket_sizes() -> Query<Option<Vec<(Bucket, BucketSize)>>> {
    query!(Request::Bucket(BucketRequest::Sizes), interface::Answer::Bucket(BucketAnswer::Sizes(sizes)) => sizes)
}

/// The service accounts of one owner, ordered by ID.
pub(crate) fn service_accounts(owner: &Owner) -> Query<Vec<(Name, Identity)>> {
    identity_records(AdminRecordRequest::read_owned_by(owner))
}

/// One user, group, policy or service account, or all.
#[doc(hidden)]
pub fn identities(only: Option<&Name>) -> Query<Vec<(Name, Identity)>> {
    identity_records(AdminRecordRequest::read_identities(only))
}

fn identity_records(request: AdminRecordRequest) -> Query<Vec<(Name, Identity)>> {
    fn as_identity((name, record): (RecordName, AdminRecord)) -> Option<(Name, Identity)> {
        let RecordName::Identity(name) = name else { return None };
        Some((name, record.into_identity()?))
    }
    query!(
        request,
        interface::Answer::AdminRecord(AdminRecordAnswer::Found(all)) => all.into_iter().filter_map(as_identity).collect()
    )
}

/// The admin record with this name. The list is empty if there is none.
pub(crate) fn admin_record(name: &RecordName) -> Query<Vec<(RecordName, AdminRecord)>> {
    admin_records(AdminRecordRequest::read(name))
}

/// The records about imports.
#[doc(hidden)]
pub fn import_records() -> Query<Vec<(RecordName, AdminRecord)>> {
    admin_records(AdminRecordRequest::IMPORTS)
}

fn admin_records(request: AdminRecordRequest) -> Query<Vec<(RecordName, AdminRecord)>> {
    query!(request, interface::Answer::AdminRecord(AdminRecordAnswer::Found(all)) => all)
}

/// Replaces an admin record if it still is `old`, and tells whether it is `new` now.
pub(crate) fn swap_admin_record(name: RecordName, old: Option<AdminRecord>, new: Option<AdminRecord>) -> Query<bool> {
    let request = AdminRecordRequest::swap(name, old, new);
    query!(request, interface::Answer::AdminRecord(AdminRecordAnswer::Swapped(is_done)) => is_done)
}

/// One access key, or all, ordered by id.
pub fn access_keys(only: Option<KeyId>) -> Query<Vec<AccessKey>> {
    query!(Request::AccessKey(KeyRequest::Read { only }), interface::Answer::AccessKey(KeyAnswer::Keys(keys)) => keys)
}

/// [Begins](UploadRequest::Begin) an upload, and returns the row that there is afterwards.
pub(crate) fn begin_upload(record: UploadRecord) -> Query<Option<Upload>> {
    let request = UploadRequest::Begin(record.into());
    query!(request, interface::Answer::Upload(UploadAnswer::Row(row)) => row.map(|row| *row))
}

/// The row of an upload.
pub(crate) fn upload(id: UploadId) -> Query<Option<Upload>> {
    query!(UploadRequest::Read { id }, interface::Answer::Upload(UploadAnswer::Row(row)) => row.map(|row| *row))
}

/// An upload with a page of its [parts](UploadRequest::Parts).
pub(crate) fn parts(id: UploadId, path: ObjectPath, after: String, limit: usize) -> Query<UploadParts> {
    let request = UploadRequest::Parts { id, path, after, limit };
    query!(request, interface::Answer::Upload(UploadAnswer::Parts(found)) => *found)
}

/// A page of open uploads.
pub fn uploads(query: UploadQuery) -> Query<Vec<UploadRecord>> {
    query!(UploadRequest::List(query), interface::Answer::Upload(UploadAnswer::Listed(page)) => page)
}

/// A page of the [markers](super::uploads::marker) that earlier releases have for uploads.
pub(crate) fn markers(after: Option<String>, limit: usize) -> Query<Page> {
    let request = Request::List(ListRequest::UploadMarkers { after, limit });
    query!(request, interface::Answer::List(ListAnswer::Objects(page)) => page.unwrap_or_default())
}

/// A page of all subjects of the change log. A subject is one thing whose state the log records, such as a bucket or a user.
#[doc(hidden)]
pub fn all_changes(after: Option<Subject>, limit: usize) -> Query<ChangePage> {
    change_log_page(ChangeLogRequest::List { only_marked: false, after, limit })
}

/// A page of the subjects whose latest change is not in the change log yet.
#[doc(hidden)]
pub fn unlogged_changes(after: Option<Subject>, limit: usize) -> Query<ChangePage> {
    change_log_page(ChangeLogRequest::List { only_marked: true, after, limit })
}

fn change_log_page(list: ChangeLogRequest) -> Query<ChangePage> {
    query!(Request::ChangeLog(list), interface::Answer::ChangeLog(page) => page)
}

/// The id of the catalog, and whether it is stale.
pub(crate) fn catalog_status() -> Query<CatalogStatus> {
    // A comparison with no commits finds nothing missing, and so only reads the status.
    let request = Request::Recovery(RecoveryRequest::Compare { catalog: None, commits: Vec::new() });
    query!(request, interface::Answer::Recovery(RecoveryAnswer::Compared(status)) => status)
}

/// The registered runs of API servers, in order. A run is one process, from its start until it exits.
pub(crate) fn uploaders() -> Query<Vec<Incarnation>> {
    query!(Request::Server(ServerRequest::Uploaders), interface::Answer::Server(ServerAnswer::Uploaders(runs)) => runs)
}

/// Which data servers were read when the catalog was last recovered.
pub fn reading() -> Query<Option<Reading>> {
    let request = Request::Recovery(RecoveryRequest::Reading);
    query!(request, interface::Answer::Recovery(RecoveryAnswer::Reading(reading)) => reading)
}

/// What became of a change of a version. The API server turns the answer `Locked` into a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Changed {
    Done,
    /// The version was replaced or removed.
    Gone,
    /// Its properties have no room for the change.
    TooLong,
}

fn change_version(request: Request) -> Query<Changed> {
    query!(
        request,
        interface::Answer::Done => Changed::Done,
        interface::Answer::NoSuchVersion => Changed::Gone,
        interface::Answer::Version(VersionAnswer::TooLong) => Changed::TooLong,
    )
}

/// Changes one property of a version, or removes it.
pub(crate) fn change_property(
    path: ObjectPath,
    version: Version,
    name: &'static str,
    value: Option<String>,
) -> Query<Changed> {
    change_version(Request::Version(VersionRequest::ChangeProperty { path, version, name, value }))
}

/// [Changes](LockRequest::Change) the lock of a version.
/// With `bypasses`, the client may weaken a retention in governance mode.
pub(crate) fn change_lock(path: ObjectPath, version: Version, to: LockChange, bypasses: bool) -> Query<Changed> {
    change_version(Request::Lock(LockRequest::Change { path, version, change: to, bypasses }))
}

/// Creates a bucket, and tells whether it is new.
pub(crate) fn create_bucket(bucket: Bucket) -> Query<bool> {
    let request = Request::Bucket(BucketRequest::Create { bucket });
    query!(
        request,
        interface::Answer::Bucket(BucketAnswer::Created) => true,
        interface::Answer::Bucket(BucketAnswer::Exists) => false
    )
}

/// What became of a bucket that was to be deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Deleted {
    Done,
    NoSuchBucket,
    NotEmpty,
}

/// Deletes an empty bucket. The API server repeats the request as long as the bucket shrinks.
pub(crate) fn delete_bucket(bucket: Bucket) -> Query<Deleted> {
    query!(
        Request::Bucket(BucketRequest::Delete { bucket }),
        interface::Answer::Bucket(BucketAnswer::Deleted) => Deleted::Done,
        interface::Answer::NoSuchBucket => Deleted::NoSuchBucket,
        interface::Answer::Bucket(BucketAnswer::NotEmpty) => Deleted::NotEmpty,
    )
}

/// Stores a setting of a bucket, or removes it. The API server turns the other answers into refusals.
pub(crate) fn set_setting(bucket: Bucket, name: SettingName, value: Option<SettingValue>) -> Query<()> {
    query!(Request::Bucket(BucketRequest::SetSetting { bucket, name, value }), interface::Answer::Done => ())
}

/// Like [`set_setting`], for the versioning.
pub(crate) fn set_versioning(bucket: Bucket, versioning: Versioning) -> Query<()> {
    query!(Request::Bucket(BucketRequest::SetVersioning { bucket, versioning }), interface::Answer::Done => ())
}

/// Ends an upload, and tells whether it was open.
pub(crate) fn end_upload(id: UploadId) -> Query<bool> {
    query!(UploadRequest::End { id }, interface::Answer::Done => true, interface::Answer::NoSuchUpload => false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::interface;

    #[test]
    fn the_answer_to_another_request_is_a_failure() {
        let failure = buckets().into_parts().1.read(interface::Answer::Done).unwrap_err();
        assert_eq!(failure.into_reason(), "it gave an unexpected answer: Done");
    }
}
