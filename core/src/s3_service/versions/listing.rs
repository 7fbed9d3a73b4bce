//! Handles ListObjectVersions.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use crate::catalog::listing::ListQuery;
use crate::catalog::query;
use crate::catalog::version_listing::{ListedVersion, VersionMarker, VersionPage, VersionQuery};
use crate::object::{Bucket, Key, ObjectPath, Version};
use crate::s3::answer::{self as documents, ListedOrigin, NextVersions, Page};
use crate::s3::call::{ListVersions, VersionId};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::origin;
use crate::s3_service::buckets::no_such_bucket;
use crate::s3_service::{Context, Reply, Service, answer, listed_metadata};

/// Stands between an id and its own number in the marker of a listing. The number finds the place if the version is gone.
const BEFORE_NUMBER: char = '@';

/// A page of objects from a bucket without versioning, presented as versions.
struct UnversionedPage {
    page: VersionPage,
    /// For each entry, whether it was imported or replicated.
    has_origins: Vec<bool>,
}

impl Service {
    pub(in crate::s3_service) async fn list_versions(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        list: &ListVersions,
    ) -> Result<Reply, S3Error> {
        // Imports and replication ask for each version's number and origin with the header `x-lode-origins`.
        let shows_origins = origin::are_wanted(&cx.request.head);
        let mut has_versions = self.has_versions(bucket).await?;
        let mut objects = None;
        if list.max_keys > 0 && !has_versions && !shows_origins {
            objects = Some(self.objects_as_versions(bucket, list).await?);
            // If versioning was enabled meanwhile, some of these objects may not be the version `null`.
            has_versions = self.has_versions(bucket).await?;
        }
        // A listing of versions returns each entry's origin. A listing of objects only says whether there is one.
        let mut origins = Vec::new();
        let mut has_origins = Vec::new();
        let page = match objects {
            _ if list.max_keys == 0 => VersionPage::default(),
            Some(objects) if !has_versions => {
                has_origins = objects.has_origins;
                objects.page
            }
            _ => {
                let query = query::origins::list(self.version_query(bucket, list, has_versions).await?);
                let (page, listed_origins) = self.query(query).await?.ok_or_else(|| no_such_bucket(bucket))?;
                origins = listed_origins;
                page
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
            let listed = page.versions.iter().zip(&ids);
            let entries = listed.map(|(listed, id)| listed_metadata::Entry {
                key: &listed.key,
                version: listed.version,
                id: Some(id),
            });
            metadata = Box::pin(self.listed_metadata(cx.request, cx.client, bucket, entries.collect())).await?;
        }
        let entries: Vec<_> = page
            .versions
            .iter()
            .zip(ids.iter().zip(&origins))
            .map(|(listed, (id, origin))| documents::ListedVersion {
                key: listed.key.as_str(),
                version: id,
                is_latest: listed.is_latest,
                // A copy shows the time of its origin unchanged. A local version never shows a time in the future.
                last_modified: if origin.exists { listed.written } else { listed.written.min(now) },
                content: listed.content,
            })
            .collect();
        let next_id = match (page.next.as_ref().and_then(|next| next.version), page.versions.last().zip(ids.last())) {
            (Some(_), Some((last, id))) if has_versions => Some(self.marker_after(bucket, last, id).await?),
            (version, _) => version.map(|version| VersionId::from_version(version, false)),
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

    /// Returns the marker for the page after `last`. It contains the version's number, because the version may be removed or
    /// replaced before the next page is requested.
    async fn marker_after(&self, bucket: &Bucket, last: &ListedVersion, id: &VersionId) -> Result<VersionId, S3Error> {
        let path = ObjectPath { bucket: bucket.clone(), key: last.key.clone() };
        let number = VersionId::from_version(last.version, false);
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
        if has_versions && let Some(after) = &mut after {
            after.version = self.version_marker(bucket, &after.key, list).await?;
        }
        let prefix = list.prefix.clone();
        let delimiter = list.delimiter.clone();
        Ok(VersionQuery { bucket: bucket.clone(), prefix, delimiter, after, limit: list.max_keys })
    }

    /// Returns the number of the version after which the listing continues.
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

    /// Lists a bucket without versioning, in which each object appears once, with the ID `null`.
    async fn objects_as_versions(&self, bucket: &Bucket, list: &ListVersions) -> Result<UnversionedPage, S3Error> {
        let query = ListQuery {
            bucket: bucket.clone(),
            prefix: list.prefix.clone(),
            delimiter: list.delimiter.clone(),
            after: list.key_marker.clone(),
            limit: list.max_keys,
        };
        let (tagged, has_origins) =
            self.query(query::origins::list_objects(query)).await?.ok_or_else(|| no_such_bucket(bucket))?;
        let versions = tagged.null_versions();
        let page = tagged.page;
        // Some clients fail without the id of the last version, although it makes no difference here.
        let last = page.objects.last().map(|last| (last.key.as_str().to_owned(), last.version));
        let next = page.next.map(|key| {
            let version = last.filter(|(last, _)| *last == key).map(|(_, version)| version);
            VersionMarker { key, version }
        });
        Ok(UnversionedPage { page: VersionPage { versions, prefixes: page.prefixes, next }, has_origins })
    }
}
