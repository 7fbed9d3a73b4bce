//! Versions as S3 clients see them: their ids, delete markers, and listings.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::buckets::no_such_bucket;
use super::locks::as_state;
use super::{Context, Reply, Service, answer, listed_metadata};
use crate::api_server::messages::versions::VersionHead;
use crate::catalog::listing::ListQuery;
use crate::catalog::version_listing::{ListedVersion, VersionMarker, VersionPage, VersionQuery, WhichVersion};

use crate::catalog::{VersionRules, Versioning, query};
use crate::object::{Bucket, Key, ObjectPath, Version};

use crate::s3::answer::{self as documents, NextVersions, Page};
use crate::s3::call::{ListVersions, VersionId};
use crate::s3::error::{ErrorCode, S3Error};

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

    /// The number of the version with this id; `None` for the current one.
    ///
    /// # Errors
    /// If no version can have this id, or if there is no version `null`.
    pub(super) async fn number_of(
        &self,
        path: &ObjectPath,
        id: Option<&VersionId>,
    ) -> Result<Option<Version>, S3Error> {
        let Some(id) = id else { return Ok(None) };
        if *id != VersionId::NULL {
            return id.number().map(Some);
        }
        let found = self.find_version(path, WhichVersion::Null).await?;
        found.map(|found| Some(found.version)).ok_or_else(|| ErrorCode::NoSuchVersion.into())
    }

    /// The id of a version that was just written, for the response. `None` if the bucket does not keep versions.
    pub(super) async fn id_of_written(&self, path: &ObjectPath, version: Version) -> Option<VersionId> {
        let settings = self.settings(&path.bucket).await.ok()?;
        (settings.record.rules().mode() == Some(Versioning::Enabled)).then(|| VersionId::of(version, false))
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
        let marker = match self.find_version(path, which).await {
            Ok(found) => found.filter(|found| found.content.is_none()),
            Err(error) => return error,
        };
        let Some(marker) = marker else { return error.with("DeleteMarker", "false") };
        let error = if version.is_none() {
            error
        } else {
            let modified = self.last_modified(marker.written).to_string();
            let error = S3Error::new(ErrorCode::MethodNotAllowed).with("Method", "GET");
            error.with("ResourceType", "DeleteMarker").with("LastModified", modified)
        };
        let id = VersionId::of(marker.version, marker.is_null);
        error.with("DeleteMarker", "true").with("VersionId", id.as_str().to_owned())
    }

    pub(super) async fn list_versions(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        list: &ListVersions,
    ) -> Result<Reply, S3Error> {
        let rules = self.current_settings(bucket).await?.record.rules();
        let page = if list.max_keys == 0 {
            VersionPage::default()
        } else if rules.mode().is_none() {
            self.objects_as_versions(bucket, list).await?
        } else {
            let query = self.version_query(bucket, list).await?;
            self.query(query::list_versions(query)).await?.ok_or_else(|| no_such_bucket(bucket))?
        };
        let now = self.host.time_of_day();
        let ids: Vec<_> = page.versions.iter().map(|listed| VersionId::of(listed.version, listed.is_null)).collect();
        let mut metadata = Vec::new();
        if listed_metadata::is_wanted(cx.request) {
            let listed = page.versions.iter().zip(&ids).map(|(one, id)| (&one.key, one.version, Some(id))).collect();
            metadata = Box::pin(self.listed_metadata((cx.request, cx.client), bucket, listed)).await?;
        }
        let entries: Vec<_> = page
            .versions
            .iter()
            .zip(&ids)
            .map(|(listed, id)| documents::ListedVersion {
                key: listed.key.as_str(),
                version: id,
                is_latest: listed.is_latest,
                last_modified: listed.written.min(now),
                content: listed.content,
            })
            .collect();
        // The number, even for the version `null`: that one may have been replaced when the next page is requested.
        let next_id = page.next.as_ref().and_then(|next| next.version).map(|version| VersionId::of(version, false));
        let next = page.next.as_ref().map(|next| NextVersions { key: &next.key, version: next_id.as_ref() });
        let page = Page { entries: &entries, prefixes: &page.prefixes, next };
        Ok(answer::xml(list.answer_with(&self.name_for_client(cx.request, bucket), &self.owner, &page, &metadata)))
    }

    async fn version_query(&self, bucket: &Bucket, list: &ListVersions) -> Result<VersionQuery, S3Error> {
        let after = match &list.key_marker {
            Some(key) => {
                Some(VersionMarker { key: key.clone(), version: self.version_marker(bucket, key, list).await? })
            }
            None => None,
        };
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
        match self.number_of(&path, Some(id)).await {
            // The client may have deleted it. Nothing is skipped then, so that no version is left out.
            Err(error) if error.code() == ErrorCode::NoSuchVersion => Ok(Version::new(i64::MAX.cast_unsigned())),
            number => number,
        }
    }

    /// A bucket that keeps no versions has each object once, with the id `null`.
    async fn objects_as_versions(&self, bucket: &Bucket, list: &ListVersions) -> Result<VersionPage, S3Error> {
        let query = ListQuery {
            bucket: bucket.clone(),
            prefix: list.prefix.clone(),
            delimiter: list.delimiter.clone(),
            after: list.key_marker.clone(),
            limit: list.max_keys,
        };
        let tagged = self.list(query).await?.ok_or_else(|| no_such_bucket(bucket))?;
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
        Ok(VersionPage { versions, prefixes: page.prefixes, next })
    }
}

/// The id of an object's version for the response. `None` if its bucket never kept versions.
pub(super) fn id_of(head: &VersionHead, rules: VersionRules) -> Option<VersionId> {
    let mark = head.metadata.properties().versioning();
    let has_id = mark.is_some() || rules.mode().is_some();
    has_id.then(|| VersionId::of(head.version, rules.is_null(mark, head.written)))
}
