//! Translates between the version IDs that S3 clients see and Lode's internal version numbers, and reports delete markers.
//!
//! A version's ID is usually its number. The exceptions are the version `null`, and an imported or replicated version, which
//! keeps the ID of its origin.

mod listing;

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::string::ToString as _;

use super::locks::as_invalid_bucket_state;
use super::{Service, UnknownOutcome};
use crate::api_server::messages::versions::VersionHead;
use crate::catalog::version_listing::{ListedVersion, WhichVersion};
use crate::catalog::{BucketRecord, VersionRules, Versioning, query};
use crate::http::select::Selection;
use crate::object::origin::{Origin, OriginId};
use crate::object::{Bucket, ObjectPath, Version};
use crate::s3::call::VersionId;
use crate::s3::error::{ErrorCode, S3Error};

impl Service {
    pub(super) async fn set_versioning(&self, bucket: &Bucket, versioning: Versioning) -> Result<(), S3Error> {
        let set = self.query(query::set_versioning(bucket.clone(), versioning)).await;
        // Forget the cached settings even after a failure, since the setting may have changed.
        self.forget_settings(bucket);
        set.map_err(as_invalid_bucket_state)
    }

    /// Finds a version as S3 shows it.
    pub(super) async fn find_version(
        &self,
        path: &ObjectPath,
        which: WhichVersion,
    ) -> Result<Option<ListedVersion>, S3Error> {
        self.query(query::listed_version(path.clone(), which)).await
    }

    /// Finds the version that answers to this id.
    ///
    /// # Errors
    /// `NoSuchBucket`, or if no version can have this id.
    pub(super) async fn find_id(&self, path: &ObjectPath, id: &VersionId) -> Result<Option<ListedVersion>, S3Error> {
        // The query also finds a version by its number. But if its origin has an ID, the version answers only to that ID.
        if let Some(id) = OriginId::read(id.as_str())
            && let Some((found, origin)) = self.query(query::origins::find_id(path.clone(), id.clone())).await?
            && (id.is_null() || origin.and_then(|origin| origin.id).is_none_or(|only| only == id))
        {
            return Ok(Some(found));
        }
        self.require_bucket(&path.bucket).await?;
        // An ID of a form that no store uses is `InvalidArgument`, and not merely missing.
        id.check_form().map(|()| None)
    }

    /// Reads the properties of the version with this id, if the id is its own number.
    pub(super) async fn look_at_guessed_version(
        &self,
        path: &ObjectPath,
        id: Option<&VersionId>,
        selection: Selection,
    ) -> Result<Option<VersionHead>, S3Error> {
        let Some(number) = likely_number(id) else { return Ok(None) };
        let selection = Selection { conditions: selection.conditions.by_own_id(), ..selection };
        match self.read_head(path.clone(), Some(number), selection).await {
            Err(error) if error.status() == 404 => Ok(None),
            head => head.map(Some),
        }
    }

    /// The number of the version with this id; `None` for the current one.
    ///
    /// # Errors
    /// If no version has this id.
    pub(super) async fn number_of(
        &self,
        path: &ObjectPath,
        id: Option<&VersionId>,
    ) -> Result<Option<Version>, S3Error> {
        let Some(id) = id else { return Ok(None) };
        let found = Box::pin(self.find_id(path, id)).await?;
        let missing = || S3Error::new(ErrorCode::NoSuchVersion).with("DeleteMarker", "false");
        found.map(|found| Some(found.version)).ok_or_else(missing)
    }

    /// The id of a version that was just written, for the response. `None` if the bucket does not keep versions.
    pub(super) async fn id_of_written(
        &self,
        path: &ObjectPath,
        version: Version,
        origin: Option<&Origin>,
    ) -> Result<Option<VersionId>, S3Error> {
        let settings = match self.settings(&path.bucket).await {
            Ok(settings) => settings,
            Err(error) if error.code() == ErrorCode::NoSuchBucket => return Ok(None),
            // The version is already written, so the error must not suggest that nothing has happened.
            Err(_) => return Err(UnknownOutcome::InPart.into()),
        };
        // The change log must have the bucket's versioning before the response, or a recovery would drop the earlier versions.
        Box::pin(self.flush_rules(&settings.record)).await?;
        Box::pin(self.flush_displaced(path, &settings.record, origin)).await?;
        let rules = settings.record.rules().for_origin(origin);
        if rules.mode() != Some(Versioning::Enabled) {
            return Ok(None);
        }
        if Box::pin(self.has_id(&settings.record, path, version, origin)).await? {
            return Ok(Some(VersionId::shown(version, false, origin)));
        }
        // Its blob says that it has an id, so only the log can tell a recovery otherwise.
        Box::pin(self.log_for_client()).await?;
        Ok(None)
    }

    /// Whether a version that was just written has its own id. `before` is its bucket, with versioning enabled, at the start of the
    /// request. If that was suspended since, the write has made the version `null`.
    pub(super) async fn has_id(
        &self,
        before: &BucketRecord,
        path: &ObjectPath,
        version: Version,
        origin: Option<&Origin>,
    ) -> Result<bool, S3Error> {
        // Object Lock forbids a suspension, and an origin brings its own id.
        if before.lock.is_some() || origin.is_some() {
            return Ok(true);
        }
        let found = self.find_version(path, WhichVersion::Number(version)).await;
        if let Some(found) = found.map_err(|_| UnknownOutcome::InPart)? {
            return Ok(!found.is_null);
        }
        // Another request has already removed or replaced it.
        let records = self.query(query::bucket_records(Some(path.bucket.clone()))).await;
        let record = records.map_err(|_| UnknownOutcome::InPart)?.pop();
        Ok(record.is_none_or(|record| record.rules().mode() == Some(Versioning::Enabled)))
    }

    /// Adds to the error for a missing object or version whether it is a delete marker. A request for a delete marker by
    /// its id is refused with `MethodNotAllowed`, as S3 does. If the bucket is missing, the error says so.
    pub(super) async fn missing(&self, path: &ObjectPath, version: Option<Version>, error: S3Error) -> S3Error {
        if !matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion) {
            return error;
        }
        let rules = match self.current_settings(&path.bucket).await {
            Ok(settings) => settings.record.rules(),
            Err(error) => return error,
        };
        if rules.mode().is_none() {
            return error.with("DeleteMarker", "false");
        }
        let which = version.map_or(WhichVersion::Latest, WhichVersion::Number);
        let marker = match self.query(query::origins::find(path.clone(), which)).await {
            Ok(found) => found.filter(|(found, _)| found.content.is_none()),
            Err(error) => return error,
        };
        let Some((marker, origin)) = marker else { return error.with("DeleteMarker", "false") };
        let error = if version.is_none() {
            error
        } else {
            let modified = self.last_modified(marker.written).to_string();
            let error = S3Error::new(ErrorCode::MethodNotAllowed).with("Method", "GET");
            error.with("ResourceType", "DeleteMarker").with("LastModified", modified)
        };
        let id = VersionId::shown(marker.version, marker.is_null, origin.as_ref());
        error.with("DeleteMarker", "true").with("VersionId", id.as_str().to_owned())
    }
}

/// The number that the version with this id has, unless origins are involved. A read that tries it saves a lookup.
pub(super) fn likely_number(id: Option<&VersionId>) -> Option<Version> {
    id?.as_str().parse().ok()
}

/// The id of an object's version for the response. `None` if its bucket never kept versions.
pub(super) fn id_of(head: &VersionHead, rules: VersionRules) -> Option<VersionId> {
    // The mark says whether versioning was enabled or suspended when the version was written.
    let mark = head.metadata.properties().versioning();
    let origin = head.metadata.properties().origin();
    let has_id = mark.is_some() || rules.mode().is_some();
    has_id.then(|| VersionId::shown(head.version, rules.is_null(mark, head.written), origin.as_ref()))
}
