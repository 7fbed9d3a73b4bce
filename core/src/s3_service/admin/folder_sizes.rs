//! The admin call behind `lode du`: adds up what takes the space in a bucket, by folder, a page at a time.
//!
//! It first lists the versions under the prefix, and then the unfinished uploads. Last it goes through the versions that the undo
//! window keeps. These have no index that pages by key, so it reads those of the whole bucket, and counts the ones under the prefix.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure};
use crate::base::json::to_value;
use crate::base::time::WallTime;
use crate::catalog::history::{BucketId, KeptPosition};
use crate::catalog::listing::MAX_PAGE;
use crate::catalog::query;
use crate::catalog::uploads::id::UploadId;
use crate::catalog::uploads::table::UploadQuery;
use crate::catalog::version_listing::{VersionMarker, VersionQuery};
use crate::object::{Bucket, Version};
use crate::s3::access::READ_HISTORY;
use crate::s3::call::{BucketOperation, Call, ListUploads, ListVersions};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::list::with_prefix;
use crate::s3_service::policy::Details;

/// A page ends after this time, or once it has this many folders.
const PAGE_TIME: Duration = Duration::from_millis(500);
const PAGE_FOLDERS: usize = 10_000;

/// How many uploads are read at a time. Each takes a request to the catalog.
const UPLOADS_AT_A_TIME: usize = 32;

/// Where the next page begins.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Position {
    Live(Option<VersionMarker>),
    Uploads(Option<UploadMarker>),
    Kept(Option<KeptPosition>),
}

/// The last upload that was counted.
#[derive(Debug, Clone, PartialEq, Eq)]
struct UploadMarker {
    key: String,
    id: UploadId,
}

#[derive(Serialize)]
struct FolderPage {
    folders: Vec<Folder>,
    /// How many versions this page has read, and about how many the whole bucket has.
    scanned: u64,
    bucket_versions: Option<u64>,
    /// False if the client may not read the bucket's history.
    counts_kept: bool,
    /// False if the client may not list the bucket's unfinished uploads.
    counts_uploads: bool,
    next: Option<String>,
}

#[derive(Serialize)]
struct Folder {
    /// It is relative to the prefix, and ends with a slash. It is empty for the objects that are in no such folder.
    name: String,
    #[serde(flatten)]
    sizes: Sizes,
}

#[derive(Default, Serialize)]
struct Sizes {
    objects: u64,
    bytes: u64,
    old_versions: u64,
    old_bytes: u64,
    uploads: u64,
    upload_bytes: u64,
    kept_versions: u64,
    kept_bytes: u64,
}

struct Scan<'a> {
    admin: &'a Admin<'a>,
    id: BucketId,
    prefix: String,
    folders: BTreeMap<String, Sizes>,
    scanned: u64,
}

impl Admin<'_> {
    pub(super) async fn list_folder_sizes(&self) -> Result<Value, Failure> {
        let service = self.service;
        let bucket = self.bucket()?;
        let prefix = self.optional::<String>("prefix")?.unwrap_or_default();
        self.require_version_listing(&bucket, &prefix).await?;
        let counts_kept = service.check_right_on(self.request, self.client(), &bucket, READ_HISTORY).is_ok();
        let counts_uploads = self.may_list_uploads(&bucket, &prefix).await?;
        let after = self.optional::<String>("after")?;
        let start = after.as_deref().map_or(Some(Position::Live(None)), Position::read);
        let mut next =
            Some(start.ok_or_else(|| Failure::invalid("The parameter after is not that of an earlier page."))?);

        let id = BucketId::from_record(&service.bucket_record(&bucket).await?);
        let mut scan = Scan { admin: self, id, prefix, folders: BTreeMap::new(), scanned: 0 };
        let deadline = service.host.now() + PAGE_TIME;
        while let Some(position) = next.take() {
            next = match position {
                Position::Live(after) => Some(scan.add_live(after).await?),
                Position::Uploads(after) if counts_uploads => Some(scan.add_uploads(after).await?),
                Position::Uploads(_) => Some(Position::Kept(None)),
                Position::Kept(after) if counts_kept => scan.add_kept(after).await?,
                Position::Kept(_) => None,
            };
            if service.host.now() >= deadline || scan.folders.len() >= PAGE_FOLDERS {
                break;
            }
        }
        let wants_total = after.is_none() && next.is_some() && scan.prefix.is_empty();
        let bucket_versions = if wants_total { self.count_versions(&scan.id, counts_kept).await? } else { None };
        Ok(to_value(&FolderPage {
            folders: scan.folders.into_iter().map(|(name, sizes)| Folder { name, sizes }).collect(),
            scanned: scan.scanned,
            bucket_versions,
            counts_kept,
            counts_uploads,
            next: next.as_ref().map(Position::to_text),
        }))
    }

    /// The sizes say no more than a listing of the versions would.
    async fn require_version_listing(&self, bucket: &Bucket, prefix: &str) -> Result<(), S3Error> {
        let list = ListVersions {
            prefix: prefix.into(),
            delimiter: None,
            key_marker: None,
            version_marker: None,
            max_keys: MAX_PAGE,
            url_encoded: false,
        };
        self.require_listing(bucket, BucketOperation::ListVersions(list)).await
    }

    async fn may_list_uploads(&self, bucket: &Bucket, prefix: &str) -> Result<bool, S3Error> {
        let list = ListUploads {
            prefix: prefix.into(),
            delimiter: None,
            key_marker: None,
            upload_marker: None,
            max_uploads: MAX_PAGE,
            url_encoded: false,
        };
        match self.require_listing(bucket, BucketOperation::ListUploads(list)).await {
            Err(error) if error.code() == ErrorCode::AccessDenied => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    async fn require_listing(&self, bucket: &Bucket, listing: BucketOperation) -> Result<(), S3Error> {
        let call = Call::Bucket { bucket: bucket.clone(), call: listing };
        self.service.check_call(&with_prefix(self.request), self.client(), &call, Details::Head, None).await.map(drop)
    }

    async fn count_versions(&self, id: &BucketId, with_kept: bool) -> Result<Option<u64>, S3Error> {
        let sizes = self.service.query(query::bucket_sizes()).await?.unwrap_or_default();
        let Some((_, size)) = sizes.iter().find(|(bucket, _)| *bucket == id.bucket) else { return Ok(None) };
        let histories = self.service.query(query::history::describe()).await?.map(|(_, all)| all).unwrap_or_default();
        let history = histories.iter().find(|history| with_kept && history.id == *id);
        Ok(Some(size.objects.saturating_add(history.map_or(0, |history| history.kept.versions))))
    }
}

impl Scan<'_> {
    async fn add_live(&mut self, after: Option<VersionMarker>) -> Result<Position, S3Error> {
        let bucket = self.id.bucket.clone();
        let list = VersionQuery { bucket, prefix: self.prefix.clone(), delimiter: None, after, limit: MAX_PAGE };
        let (page, _) = self.admin.service.query(query::origins::list(list)).await?.ok_or(ErrorCode::NoSuchBucket)?;
        for listed in &page.versions {
            let Some(content) = listed.content else { continue };
            let Some(sizes) = self.folder_of(listed.key.as_str()) else { continue };
            if listed.is_latest {
                sizes.objects += 1;
                sizes.bytes = sizes.bytes.saturating_add(content.size_bytes);
            } else {
                sizes.old_versions += 1;
                sizes.old_bytes = sizes.old_bytes.saturating_add(content.size_bytes);
            }
        }
        Ok(page.next.map_or(Position::Uploads(None), |next| Position::Live(Some(next))))
    }

    async fn add_uploads(&mut self, after: Option<UploadMarker>) -> Result<Position, S3Error> {
        let service = self.admin.service;
        let mut list = UploadQuery::new(self.id.bucket.clone(), &self.prefix, UPLOADS_AT_A_TIME);
        if let Some(after) = &after {
            list = list.behind(&after.key, Some(&after.id));
        }
        let page = service.query(query::uploads(list)).await?;
        // A listing has no sizes.
        let reads: Vec<_> = page.iter().map(|record| service.query(query::upload(record.id.clone()))).collect();
        for read in join_all(reads).await {
            let Some(upload) = read?.filter(|upload| upload.is_open()) else { continue };
            let Some(sizes) = self.folder_of(upload.record.path.key.as_str()) else { continue };
            sizes.uploads += 1;
            sizes.upload_bytes = sizes.upload_bytes.saturating_add(upload.bytes);
        }
        let Some(last) = page.get(UPLOADS_AT_A_TIME - 1) else { return Ok(Position::Kept(None)) };
        Ok(Position::Uploads(Some(UploadMarker { key: last.path.key.as_str().into(), id: last.id.clone() })))
    }

    async fn add_kept(&mut self, after: Option<KeptPosition>) -> Result<Option<Position>, S3Error> {
        let list = query::history::list_kept(self.id.clone(), after, MAX_PAGE);
        // A catalog that knows no undo windows keeps nothing.
        let page = self.admin.service.query(list).await?.unwrap_or_default();
        for held in page.iter().map(|kept| &kept.row.held) {
            let Some(stored) = held.record.stored() else { continue };
            let Some(sizes) = self.folder_of(held.path.key.as_str()) else { continue };
            sizes.kept_versions += 1;
            sizes.kept_bytes = sizes.kept_bytes.saturating_add(stored.size_bytes);
        }
        let last = page.get(MAX_PAGE - 1);
        Ok(last.map(|last| Position::Kept(Some(KeptPosition { gone: last.gone, blob: last.row.held.record.blob }))))
    }

    /// Returns `None` for a key outside the prefix.
    fn folder_of(&mut self, key: &str) -> Option<&mut Sizes> {
        let rest = key.strip_prefix(self.prefix.as_str())?;
        self.scanned += 1;
        let name = rest.split_inclusive('/').next().filter(|first| first.ends_with('/')).unwrap_or_default();
        if !self.folders.contains_key(name) {
            self.folders.insert(name.to_string(), Sizes::default());
        }
        self.folders.get_mut(name)
    }
}

impl Position {
    fn to_text(&self) -> String {
        match self {
            Self::Live(None) => "live".into(),
            Self::Live(Some(after)) => format!("live:{}:{}", after.version.map_or(0, Version::number), after.key),
            Self::Uploads(None) => "uploads".into(),
            Self::Uploads(Some(after)) => format!("uploads:{}:{}", after.id.as_str(), after.key),
            Self::Kept(None) => "kept".into(),
            Self::Kept(Some(after)) => format!("kept:{}:{}", after.gone.as_millis(), after.blob),
        }
    }

    fn read(text: &str) -> Option<Self> {
        Some(match *text.splitn(3, ':').collect::<Vec<_>>() {
            ["live"] => Self::Live(None),
            ["live", number, key] => {
                Self::Live(Some(VersionMarker { key: key.into(), version: Version::new(number.parse().ok()?) }))
            }
            ["uploads"] => Self::Uploads(None),
            ["uploads", id, key] => Self::Uploads(Some(UploadMarker { key: key.into(), id: UploadId::new(id)? })),
            ["kept"] => Self::Kept(None),
            ["kept", millis, blob] => Self::Kept(Some(KeptPosition {
                gone: WallTime::from_millis(millis.parse().ok()?),
                blob: blob.parse().ok()?,
            })),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_position_survives_its_text(key in ".{0,8}", number in 0..9_u64) {
            let upload = UploadMarker { key: key.clone(), id: UploadId::new(&"a".repeat(48)).unwrap() };
            let version = VersionMarker { key, version: Version::new(number) };
            for position in [Position::Live(Some(version)), Position::Uploads(Some(upload))] {
                prop_assert_eq!(Position::read(&position.to_text()), Some(position));
            }
        }
    }
}
