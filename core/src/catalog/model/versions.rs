//! Lists and finds versions as S3 shows them, and changes their properties, in the in-memory catalog.

use alloc::vec::Vec;

use super::locks::is_locked;
use super::{Catalog, Versions, is_in_range};
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, VersionAnswer};
use crate::catalog::origins::request::{OriginRequest, Wanted};
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::version_listing::{
    ListedVersion, OriginPage, VersionListing, VersionQuery, VersionRange, VersionRow, VersionScan, WithOrigin,
};
use crate::catalog::versioning::VersionRules;
use crate::catalog::{lock, origins, tagging};
use crate::object::{Bucket, Key, ObjectPath, Properties, Version};

impl Catalog {
    /// Answers a read that asks for origins too. Each `true` below says that the answer may include them.
    pub(super) fn with_origins(&self, request: &OriginRequest) -> Answer {
        match request {
            OriginRequest::List(query) => origins::listed(self.list_versions(query), true),
            OriginRequest::Objects(query) => origins::objects(self.list(query, |_| true), true),
            OriginRequest::Find(path, wanted) => origins::found(self.find_version(path, wanted), true),
        }
    }

    pub(super) fn list_versions(&self, query: &VersionQuery) -> Option<OriginPage> {
        let rules = self.buckets.get(&query.bucket)?.rules();
        let mut listing = VersionListing::new(query, rules);
        while let Some(scan) = listing.scan() {
            let rows = self.scan_versions(&query.bucket, scan);
            listing.read_with_origins(rows);
        }
        Some(listing.page_with_origins())
    }

    fn scan_versions(&self, bucket: &Bucket, VersionScan { range, most }: &VersionScan) -> Vec<WithOrigin<VersionRow>> {
        let belongs = |key: &Key, version: Version| match range {
            VersionRange::Within { key: this, before } => key == this && version < *before,
            VersionRange::Keys { from, until } => is_in_range(key, from, until.as_deref()),
        };
        let in_bucket = self.keys.iter().filter(|(path, _)| path.bucket == *bucket);
        let rows = in_bucket.flat_map(|(path, versions)| self.rows(path, versions));
        rows.filter(|(row, _)| belongs(&row.key, row.version)).take(*most).collect()
    }

    /// The versions of a key, latest first.
    fn rows<'a>(
        &'a self,
        path: &'a ObjectPath,
        versions: &'a Versions,
    ) -> impl Iterator<Item = WithOrigin<VersionRow>> + 'a {
        let latest = versions.current().map(|record| record.version);
        versions.kept.values().rev().map(move |record| {
            let content = record.stored().map(|stored| (stored.size_bytes, stored.checksum));
            let properties = self.properties(record);
            let row = VersionRow::new(path.key.clone(), record.version, record.written, content, properties);
            (VersionRow { is_latest: Some(record.version) == latest, ..row }, properties.origin())
        })
    }

    /// The properties of an object or of a tombstone.
    pub(super) fn properties<'a>(&'a self, record: &'a VersionRecord) -> &'a Properties {
        let of_object = record.stored().map(|stored| stored.metadata.properties());
        of_object.or_else(|| self.markers.get(&record.blob)).unwrap_or(Properties::NONE)
    }

    pub(super) fn find_version(&self, path: &ObjectPath, wanted: &Wanted) -> Option<WithOrigin<ListedVersion>> {
        let versions = self.keys.get(path)?;
        let rules = self.buckets.get(&path.bucket)?.rules();
        wanted.among(self.rows(path, versions), rules)
    }

    /// Removes the versions with the id `null` from a key, except locked ones, and returns them, latest first.
    pub(super) fn take_null_versions(
        &mut self,
        now: WallTime,
        path: &ObjectPath,
        rules: VersionRules,
    ) -> Vec<VersionRecord> {
        let Some(versions) = self.keys.get(path) else { return Vec::new() };
        let rows = self.rows(path, versions).map(|(row, _)| row).filter(|row| rules.is_null(row.mark, row.written));
        let is_unlocked =
            |version: &Version| !versions.kept.get(version).is_some_and(|record| is_locked(now, path, record));
        let null: Vec<Version> = rows.map(|row| row.version).filter(is_unlocked).collect();
        let Some(versions) = self.keys.get_mut(path) else { return Vec::new() };
        null.iter().filter_map(|version| versions.kept.remove(version)).collect()
    }

    /// Sets a property of a version, or removes it if there is no value.
    pub(super) fn change_property(
        &mut self,
        path: &ObjectPath,
        version: Version,
        name: &str,
        value: Option<&str>,
    ) -> Answer {
        // Locks have a request of their own, which checks that the change is allowed.
        if lock::is_property(name) {
            return Answer::Locked;
        }
        let record = self.keys.get_mut(path).and_then(|versions| versions.kept.get_mut(&version));
        // A tombstone accepts only the ID `null` and an origin. Its record has no metadata, so these are stored in `markers`.
        if let Some(VersionRecord { state: State::Tombstone, blob, .. }) = &record
            && origins::is_for_marker(name, value)
        {
            let _has_room = self.markers.entry(*blob).or_default().change(name, value);
            return Answer::Done;
        }
        let Some(VersionRecord { state: State::Object(stored), .. }) = record else {
            return Answer::NoSuchVersion;
        };
        let mut properties = stored.metadata.properties().clone();
        if tagging::change(&mut properties, name, value).is_err() {
            return Answer::Version(VersionAnswer::TooLong);
        }
        stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
        Answer::Done
    }
}
