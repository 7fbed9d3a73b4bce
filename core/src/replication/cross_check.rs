//! Checks that the source's listing is complete.
//!
//! The copy and the comparison read the same listing, so both would miss what it leaves out. This asks the source in other
//! ways: with a second kind of listing, and for its own counts.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde_json::Value;

use super::listing::{Histories, history};
use super::settings::{ask, is_minio};
use super::{Difference, Kind, Mirror, Tally};
use crate::s3::client::{At, Error, Listed, Remote};

/// How many keys are named at most.
pub(super) const MAX_KEYS: usize = 10_000;

const UNLISTED: &str = "the source has it, but left it out of the listing that the import copies from. If it is not new, and \
                        another run does not help, copy it by name";

struct SecondListing<'a> {
    source: &'a Remote,
    next: Option<String>,
    pages: u64,
    /// The marker after page 1, 2, 4, 8 … A listing that goes round in a circle comes back to it.
    landmark: Option<String>,
}

impl<'a> SecondListing<'a> {
    const fn new(source: &'a Remote) -> Self {
        Self { source, next: None, pages: 0, landmark: None }
    }

    async fn next_page(&mut self) -> Result<Option<Vec<String>>, Error> {
        if self.pages > 0 && self.next.is_none() {
            return Ok(None);
        }
        let page = self.source.current_keys(self.next.as_deref()).await?;
        if page.next.is_some() && page.next == self.landmark {
            return Err(Error::refused(400, "InvalidListing", "the listing repeats its pages"));
        }
        self.next = page.next;
        self.pages += 1;
        if self.pages.is_power_of_two() {
            self.landmark.clone_from(&self.next);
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

/// The objects of the second listing that the target lacks, apart from those that are `reported` already.
pub(super) async fn find_unlisted(mirror: &Mirror, reported: &BTreeSet<String>) -> Result<Vec<Difference>, Error> {
    let mut listing = SecondListing::new(&mirror.source);
    let mut copies = Histories::new(&mirror.target, "", None);
    let mut found = Vec::new();
    while let Some(keys) = listing.next_page().await?.filter(|_| found.len() < MAX_KEYS) {
        for key in keys {
            while let Some(earlier) = copies.peek().await?.filter(|next| *next < key.as_str()).map(String::from) {
                copies.take(&earlier).await?;
            }
            if !has_object(&copies.take(&key).await?) && !reported.contains(&key) && is_missing(mirror, &key).await? {
                found.push(Difference { key, id: String::new(), kind: Kind::Failed(Error::broken(UNLISTED)) });
            }
        }
    }
    Ok(found)
}

/// Looks again, because the second listing may be in another order, or out of date.
async fn is_missing(mirror: &Mirror, key: &str) -> Result<bool, Error> {
    if has_object(&history(&mirror.target, key, false, &|_| true).await?) {
        return Ok(false);
    }
    let head = mirror.source.head(At { key, id: None }, None).await;
    Ok(!head.is_err_and(|error| error.status == 404))
}

fn has_object(history: &[Listed]) -> bool {
    history.last().is_some_and(|last| !last.is_marker)
}

/// Says so if the source counts more than it has listed. Neither count is exact, so that proves no difference.
pub(super) async fn compare_counts(source: &Remote, listed: &Tally) -> Result<Option<String>, Error> {
    // The counts are about all versions in the whole bucket.
    if source.is_limited() || !source.full_key("").is_empty() {
        return Ok(None);
    }
    if source.hides_keys() && is_minio(source.store()).await? {
        // Only an administrator may ask. The report says in any case that MinIO hides keys.
        let usage = ask(source.store(), "GET", "/minio/admin/v3/datausageinfo", Value::Null).await.unwrap_or_default();
        let counted = usage["bucketsUsageInfo"][&source.name]["objectsCount"].as_u64();
        return Ok(counted.filter(|counted| *counted > listed.keys).map(|counted| {
            format!(
                "MinIO counts {counted} objects, but lists only {}. Unless the others were deleted since its last scan, \
                 they are hidden and NOT IMPORTED",
                listed.keys
            )
        }));
    }
    let versions = listed.versions - listed.markers;
    Ok(source.counted_versions().await?.filter(|counted| *counted > versions).map(|counted| {
        format!(
            "the source counts {counted} versions, but lists only {versions}. Unless the others are new, or parts of \
             unfinished uploads, they are NOT IMPORTED: run `radosgw-admin bucket check`"
        )
    }))
}
