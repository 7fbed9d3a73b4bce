//! Checks that the source's listing is complete.
//!
//! The copy and the comparison read the same listing, so both would miss what it leaves out. This asks the source in other
//! ways: with a second kind of listing, and for its own counts.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Deserialize;

use super::listing::{Histories, has_current_object, latest_version};
use super::{Difference, Kind, Mirror, Tally, admin};
use crate::base::json::{self, lenient};
use crate::s3::client::{At, Error, Remote};

/// The search for unlisted objects ends when it has found this many.
pub(super) const MAX_KEYS: usize = 10_000;

const UNLISTED: &str = "the source has it, but left it out of the listing that the import copies from. If it is not new, and \
                        another run does not help, copy it by name";

/// Lists the source's current objects with another S3 operation than the import uses, so that the two are unlikely to share a fault.
struct SecondListing<'a> {
    source: &'a Remote,
    next: Option<String>,
    pages: u64,
    /// The marker after page 1, 2, 4, 8 and so on. A faulty listing that loops returns to it, whatever the length of the loop.
    loop_checkpoint: Option<String>,
}

/// MinIO's response to `datausageinfo`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct DataUsage {
    #[serde(rename = "bucketsUsageInfo", deserialize_with = "lenient::named_objects")]
    buckets: BTreeMap<String, BucketUsage>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BucketUsage {
    #[serde(rename = "objectsCount", deserialize_with = "json::or_default")]
    objects: u64,
}

impl<'a> SecondListing<'a> {
    const fn new(source: &'a Remote) -> Self {
        Self { source, next: None, pages: 0, loop_checkpoint: None }
    }

    async fn next_page(&mut self) -> Result<Option<Vec<String>>, Error> {
        if self.pages > 0 && self.next.is_none() {
            return Ok(None);
        }
        let page = self.source.current_keys(self.next.as_deref()).await?;
        if page.next.is_some() && page.next == self.loop_checkpoint {
            return Err(Error::refused(400, "InvalidListing", "the listing repeats its pages"));
        }
        self.next = page.next;
        self.pages += 1;
        if self.pages.is_power_of_two() {
            self.loop_checkpoint.clone_from(&self.next);
        }
        Ok(Some(page.keys))
    }
}

/// How many current objects the second listing has.
pub(super) async fn count_current(source: &Remote) -> Result<u64, Error> {
    let mut listing = SecondListing::new(source);
    let mut count = 0;
    while let Some(keys) = listing.next_page().await? {
        count += keys.len() as u64;
    }
    Ok(count)
}

/// Finds the objects of the second listing that the target lacks, apart from the keys that were `reported` already.
pub(super) async fn find_unlisted(mirror: &Mirror, reported: &BTreeSet<String>) -> Result<Vec<Difference>, Error> {
    let mut listing = SecondListing::new(&mirror.source);
    let mut copies = Histories::new(&mirror.target, "", None);
    let mut found = Vec::new();
    while let Some(keys) = listing.next_page().await? {
        if found.len() >= MAX_KEYS {
            break;
        }
        for key in keys {
            // Advance the target's listing to this key.
            while let Some(earlier) = copies.peek().await?.filter(|next| *next < key.as_str()).map(String::from) {
                copies.take(&earlier).await?;
            }
            let has_copy = has_current_object(&copies.take(&key).await?);
            if !has_copy && !reported.contains(&key) && is_really_missing(mirror, &key).await? {
                found.push(Difference { key, id: String::new(), kind: Kind::Failed(Error::broken(UNLISTED)) });
            }
        }
    }
    Ok(found)
}

/// Asks both stores about this very key, because the second listing may be in another order than the target's, or out of date.
async fn is_really_missing(mirror: &Mirror, key: &str) -> Result<bool, Error> {
    let latest_copy = latest_version(&mirror.target, key).await?;
    if latest_copy.is_some_and(|copy| !copy.is_marker) {
        return Ok(false);
    }
    let head = mirror.source.head(At { key, id: None }, None).await;
    let is_gone_at_source = head.is_err_and(|error| error.status == 404);
    Ok(!is_gone_at_source)
}

/// Returns a warning if the source's own statistics count more than it has listed. Only MinIO and Ceph have such statistics.
/// Neither is exact, so a higher count does not prove a difference.
pub(super) async fn compare_counts(source: &Remote, listed: &Tally) -> Result<Option<String>, Error> {
    // The statistics cover all versions in the whole bucket, so they cannot be compared with a listing of less.
    // A limited source lists only current objects. `full_key("")` is the prefix to which the import is restricted.
    if source.is_limited() || !source.full_key("").is_empty() {
        return Ok(None);
    }
    if source.hides_keys() && admin::is_minio(source.store()).await? {
        // Only an administrator may ask, so errors are ignored. The report says in any case that MinIO hides keys.
        let usage: DataUsage = admin::get(source.store(), "/minio/admin/v3/datausageinfo").await.unwrap_or_default();
        let counted = usage.buckets.get(&source.name).map(|bucket| bucket.objects);
        return Ok(counted.filter(|counted| *counted > listed.keys).map(|counted| {
            format!(
                "MinIO counts {counted} objects, but lists only {}. Unless the others were deleted since its last scan, \
                 they are hidden and NOT IMPORTED. Stop MinIO, and finish with its directories in place of the URL. Or, if they \
                 were deleted, repeat the command when its scanner has counted again",
                listed.keys
            )
        }));
    }
    let versions = listed.versions - listed.markers;
    Ok(source.counted_versions().await?.filter(|counted| *counted > versions).map(|counted| {
        format!(
            "the source counts {counted} versions, but lists only {versions}. Unless the others are new, or parts of \
             unfinished uploads, they are NOT IMPORTED. Stop all writes, and abort unfinished uploads. If the count stays, \
             have the source's operator run `radosgw-admin bucket check --fix --check-objects`. Then repeat the command"
        )
    }))
}
