//! Versions as S3 clients see them: their ids, delete markers, and listings.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::buckets::no_such_bucket;
use super::locks::as_state;
use super::{Context, Reply, Service, UnknownOutcome, answer, listed_metadata};
use crate::api_server::messages::versions::VersionHead;
use crate::catalog::listing::ListQuery;
use crate::catalog::version_listing::{ListedVersion, VersionMarker, VersionPage, VersionQuery, WhichVersion};
use crate::http::select::Selection;
use crate::object::origin::{Origin, OriginId};
use crate::s3::origin;

use crate::catalog::{BucketRecord, VersionRules, Versioning, query};
use crate::object::{Bucket, Key, ObjectPath, Version};

use crate::s3::answer::{self as documents, ListedOrigin, NextVersions, Page};
use crate::s3::call::{ListVersions, VersionId};
use crate::s3::error::{ErrorCode, S3Error};

/// Stands between an id and its own number in the marker of a listing. The number finds the place if the version is gone.
const BEFORE_NUMBER: char = '@';

impl Service {
    pub(super) async fn set_versioning(&self, bucket: &Bucket, versioning: Versioning) -> Result<(), S3Error> {
        let set = self.query(query::set_versioning(bucket.clone(), versioning)).await;
        // Also after a failure, since the setting may have changed.
        self.forget_settings(bucket);
        set.map_err(as_state)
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
        if let Some(id) = OriginId::read(id.as_str())
            && let Some((found, origin)) = self.query(query::origins::find_id(path.clone(), id.clone())).await?
            && (id.is_null() || origin.and_then(|origin| origin.id).is_none_or(|only| only == id))
        {
            return Ok(Some(found));
        }
        self.require_bucket(&path.bucket).await?;
        id.check_form().map(|()| None)
    }

    /// Reads the properties of the version with this id, if the id is its own number.
    pub(super) async fn look_at_likely(
        &self,
        path: &ObjectPath,
        id: Option<&VersionId>,
        selection: Selection,
    ) -> Result<Option<VersionHead>, S3Error> {
        let Some(number) = likely_number(id) else { return Ok(None) };
        let selection = Selection { conditions: selection.conditions.by_own_id(), ..selection };
        match self.look_at(path.clone(), Some(number), selection).await {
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
            Err(_) => return Err(UnknownOutcome::InPart.into()),
        };
        Box::pin(self.flush_rules(&settings.record)).await?;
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

    pub(super) async fn list_versions(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        list: &ListVersions,
    ) -> Result<Reply, S3Error> {
        let shows_origins = origin::are_wanted(&cx.request.head);
        let mut has_versions = self.has_versions(bucket).await?;
        let mut objects = None;
        if list.max_keys > 0 && !has_versions && !shows_origins {
            objects = Some(self.objects_as_versions(bucket, list).await?);
            // If versioning was enabled meanwhile, some of these objects may not be the version `null`.
            has_versions = self.has_versions(bucket).await?;
        }
        let ((page, origins), has_origins) = match objects {
            _ if list.max_keys == 0 => Default::default(),
            Some((page, has_origins)) if !has_versions => ((page, Vec::new()), has_origins),
            _ => {
                let query = query::origins::list(self.version_query(bucket, list, has_versions).await?);
                (self.query(query).await?.ok_or_else(|| no_such_bucket(bucket))?, Vec::new())
            }
        };
        let now = self.host.time_of_day();
        let described = page.versions.iter().enumerate().map(|(at, listed)| {
            let origin = origins.get(at).and_then(Option::as_ref);
            let exists = origin.is_some() || has_origins.get(at) == Some(&true);
            let told = shows_origins.then_some((listed.version, origin));
            (VersionId::shown(listed.version, listed.is_null, origin), ListedOrigin { exists, told })
        });
        let (ids, origins): (Vec<_>, Vec<_>) = described.unzip();
        let mut metadata = Vec::new();
        if listed_metadata::is_wanted(cx.request) {
            let listed = page.versions.iter().zip(&ids).map(|(one, id)| (&one.key, one.version, Some(id))).collect();
            metadata = Box::pin(self.listed_metadata((cx.request, cx.client), bucket, listed)).await?;
        }
        let entries: Vec<_> = page
            .versions
            .iter()
            .zip(ids.iter().zip(&origins))
            .map(|(listed, (id, origin))| documents::ListedVersion {
                key: listed.key.as_str(),
                version: id,
                is_latest: listed.is_latest,
                last_modified: if origin.exists { listed.written } else { listed.written.min(now) },
                content: listed.content,
            })
            .collect();
        let next_id = match (page.next.as_ref().and_then(|next| next.version), page.versions.last().zip(ids.last())) {
            (Some(_), Some((last, id))) if has_versions => Some(self.marker_behind(bucket, last, id).await?),
            (version, _) => version.map(|version| VersionId::of(version, false)),
        };
        let next = page.next.as_ref().map(|next| NextVersions { key: &next.key, version: next_id.as_ref() });
        let page = Page { entries: &entries, prefixes: &page.prefixes, next };
        Ok(answer::xml(list.answer_with(
            &self.name_for_client(cx.request, bucket),
            &self.owner,
            &page,
            &metadata,
            &origins,
        )))
    }

    /// Whether versioning was ever enabled for this bucket.
    async fn has_versions(&self, bucket: &Bucket) -> Result<bool, S3Error> {
        Ok(self.current_settings(bucket).await?.record.rules().mode().is_some())
    }

    /// The marker has the own number, because the version may be removed or replaced before the next page is requested.
    async fn marker_behind(&self, bucket: &Bucket, last: &ListedVersion, id: &VersionId) -> Result<VersionId, S3Error> {
        let (path, number) =
            (ObjectPath { bucket: bucket.clone(), key: last.key.clone() }, VersionId::of(last.version, false));
        // The number of the version `null` can be the id of another one.
        let is_enough = *id == number
            || (last.is_null && self.find_id(&path, &number).await?.is_some_and(|found| found.version == last.version));
        if is_enough { Ok(number) } else { VersionId::read(&format!("{}{BEFORE_NUMBER}{}", id.as_str(), last.version)) }
    }

    async fn version_query(
        &self,
        bucket: &Bucket,
        list: &ListVersions,
        has_versions: bool,
    ) -> Result<VersionQuery, S3Error> {
        let mut after = list.key_marker.clone().map(|key| VersionMarker { key, version: None });
        if let Some(after) = after.as_mut().filter(|_| has_versions) {
            after.version = self.version_marker(bucket, &after.key, list).await?;
        }
        let (prefix, delimiter) = (list.prefix.clone(), list.delimiter.clone());
        Ok(VersionQuery { bucket: bucket.clone(), prefix, delimiter, after, limit: list.max_keys })
    }

    async fn version_marker(
        &self,
        bucket: &Bucket,
        key: &str,
        list: &ListVersions,
    ) -> Result<Option<Version>, S3Error> {
        let Some(id) = &list.version_marker else { return Ok(None) };
        let Ok(key) = key.parse::<Key>() else { return Ok(None) };
        let path = ObjectPath { bucket: bucket.clone(), key };
        let number = id.as_str().rsplit(BEFORE_NUMBER).next().and_then(|number| number.parse().ok());
        match self.find_id(&path, id).await {
            Ok(Some(found)) => Ok(Some(found.version)),
            // The client may have deleted it. Without a number nothing is skipped, so that no version is left out.
            Ok(None) => Ok(number.or(Version::new(i64::MAX.cast_unsigned()))),
            Err(error) if error.code() == ErrorCode::InvalidArgument && number.is_some() => Ok(number),
            Err(error) => Err(error),
        }
    }

    /// A bucket that keeps no versions has each object once, with the id `null`. Also returns which of them have an origin.
    async fn objects_as_versions(
        &self,
        bucket: &Bucket,
        list: &ListVersions,
    ) -> Result<(VersionPage, Vec<bool>), S3Error> {
        let query = ListQuery {
            bucket: bucket.clone(),
            prefix: list.prefix.clone(),
            delimiter: list.delimiter.clone(),
            after: list.key_marker.clone(),
            limit: list.max_keys,
        };
        let (tagged, has_origins) =
            self.query(query::origins::list_objects(query)).await?.ok_or_else(|| no_such_bucket(bucket))?;
        let versions = tagged.contents().map(|(object, content)| ListedVersion {
            key: object.key.clone(),
            version: object.version,
            is_null: true,
            is_latest: true,
            written: object.written,
            content: Some(content),
        });
        let (versions, page) = (versions.collect(), tagged.page);
        // Some clients fail without the id of the last version, although it makes no difference here.
        let last = page.objects.last().map(|last| (last.key.as_str().to_owned(), last.version));
        let next = page.next.map(|key| {
            let version = last.filter(|(last, _)| *last == key).map(|(_, version)| version);
            VersionMarker { key, version }
        });
        Ok((VersionPage { versions, prefixes: page.prefixes, next }, has_origins))
    }
}

/// The number that the version with this id has, unless origins are involved. A read that tries it saves a lookup.
pub(super) fn likely_number(id: Option<&VersionId>) -> Option<Version> {
    id?.as_str().parse().ok()
}

/// The id of an object's version for the response. `None` if its bucket never kept versions.
pub(super) fn id_of(head: &VersionHead, rules: VersionRules) -> Option<VersionId> {
    let (mark, origin) = (head.metadata.properties().versioning(), head.metadata.properties().origin());
    let has_id = mark.is_some() || rules.mode().is_some();
    has_id.then(|| VersionId::shown(head.version, rules.is_null(mark, head.written), origin.as_ref()))
}
