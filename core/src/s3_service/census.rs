//! Counts the current objects of buckets. All figures of buckets that Lode shows come from here.
//!
//! The catalog counts only versions. To tell objects from those, a bucket must be listed, and that is called its *census*. Each caller
//! spends a limited time on it, and gets the last complete result. A large bucket takes several calls, and is counted again only
//! after ten times as long as its census has cost. A caller that asks often can accept a result of some age.
//!
//! In a bucket that keeps no old versions, each version is an object. It needs a census only until background maintenance has
//! removed those of an earlier setting.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Service, is_reserved};
use crate::base::time::Instant;
use crate::catalog::history::BucketId;
use crate::catalog::listing::MAX_PAGE;
use crate::catalog::version_listing::{VersionMarker, VersionQuery};
use crate::catalog::{BucketRecord, query};
use crate::object::{Bucket, BucketSize, Retention};
use crate::s3::error::S3Error;

/// How long one caller works on censuses.
const BUDGET: Duration = Duration::from_millis(500);

/// A census is repeated after this many times its cost.
const REST_FACTOR: u32 = 10;

/// What a bucket holds.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct BucketUsage {
    /// The number of current objects.
    pub objects: u64,
    /// This includes the current versions, but no delete markers.
    pub versions: u64,
    pub delete_markers: u64,
    /// The number of unfinished multipart uploads.
    pub uploads: u64,
    /// The size of all versions, and of the parts of unfinished uploads. The quota limits this.
    pub bytes: u64,
    /// How much of `bytes` those parts take.
    pub upload_bytes: u64,
    pub quota_bytes: Option<u64>,
    /// Whether the census has not finished. `objects` is then an earlier result, or includes the old versions that the first census
    /// has not reached.
    pub is_estimate: bool,
}

pub(super) type Censuses = BTreeMap<BucketId, Census>;

#[derive(Clone, Default)]
pub(super) struct Census {
    complete: Option<Complete>,
    /// Whether a caller has found that result too old, and the next one is not complete.
    is_due: bool,
    running: Running,
    /// The bucket whose turn is oldest goes first, so that all get their share of the callers' time.
    next_turn: Instant,
}

#[derive(Clone, Copy)]
struct Complete {
    found: Found,
    at: Instant,
    /// Whether the bucket fitted on one page.
    is_small: bool,
}

#[derive(Clone, Default)]
struct Running {
    found: Found,
    after: Option<VersionMarker>,
    cost: Duration,
}

#[derive(Clone, Copy, Default)]
struct Found {
    objects: u64,
    old_versions: u64,
    delete_markers: u64,
}

impl Census {
    /// Whether the last result is too old for a caller.
    fn is_outdated(&self, size: &BucketSize, now: Instant, max_age: Duration) -> bool {
        let Some(Complete { found, at, is_small }) = self.complete else { return true };
        let has_changed = found.objects + found.old_versions != size.objects;
        self.next_turn <= now && (now - at >= max_age || (is_small && has_changed))
    }

    fn usage(&self, size: &BucketSize) -> BucketUsage {
        let found = self.complete.map_or(self.running.found, |complete| complete.found);
        let objects =
            if self.complete.is_some() { found.objects } else { size.objects.saturating_sub(found.old_versions) };
        BucketUsage {
            objects: objects.min(size.objects),
            versions: size.objects,
            delete_markers: found.delete_markers,
            uploads: size.uploads,
            bytes: size.bytes,
            upload_bytes: size.upload_bytes,
            quota_bytes: size.quota_bytes,
            is_estimate: self.is_due,
        }
    }
}

impl Service {
    /// The sizes of the buckets that S3 lists to the root key.
    pub(super) async fn listed_sizes(&self) -> Result<BTreeMap<Bucket, BucketSize>, S3Error> {
        let mut sizes: BTreeMap<_, _> = self.query(query::bucket_sizes()).await?.into_iter().flatten().collect();
        sizes.retain(|bucket, _| !is_reserved(bucket));
        if self.is_hidden(&Bucket::objects()).await? {
            sizes.remove(&Bucket::objects());
        }
        Ok(sizes)
    }

    /// What each bucket holds that S3 lists to the root key. This may take half a second.
    ///
    /// # Errors
    /// If the catalog fails.
    #[doc(hidden)]
    pub async fn bucket_usage(&self) -> Result<BTreeMap<Bucket, BucketUsage>, S3Error> {
        self.usage_of(self.listed_sizes().await?, Duration::ZERO).await
    }

    /// What the buckets with these sizes hold. Pass those of all buckets, because the censuses of others are forgotten. The
    /// number of objects may be `max_age` old. This may take half a second.
    ///
    /// # Errors
    /// If the catalog fails.
    pub async fn usage_of(
        &self,
        sizes: BTreeMap<Bucket, BucketSize>,
        max_age: Duration,
    ) -> Result<BTreeMap<Bucket, BucketUsage>, S3Error> {
        let mut records = self.query(query::bucket_records(None)).await?;
        let needs_census = |record: &BucketRecord| {
            sizes.get(&record.bucket).is_some_and(|size| size.may_have_surplus || record.retention != Retention::Old(0))
        };
        records.retain(needs_census);
        let mut known = self.host.state(|state| state.censuses.clone());
        let mut censuses = Vec::new();
        for record in &records {
            let id = BucketId::from_record(record);
            censuses.push((known.remove(&id).unwrap_or_default(), id));
        }
        censuses.sort_by_key(|(census, _)| census.next_turn);

        let deadline = self.host.now() + BUDGET;
        let mut can_list = true;
        for (census, id) in &mut censuses {
            let now = self.host.now();
            census.is_due |= sizes.get(&id.bucket).is_some_and(|size| census.is_outdated(size, now, max_age));
            if census.is_due && can_list && now < deadline {
                // A stale catalog refuses listings, but knows its sizes. The census stays due, so the result is an estimate.
                can_list = self.continue_census(&id.bucket, census, deadline).await.is_ok();
            }
        }
        // In the other buckets, each version is an object.
        let mut usage: BTreeMap<_, _> =
            sizes.iter().map(|(bucket, size)| (bucket.clone(), Census::default().usage(size))).collect();
        for (census, id) in &censuses {
            usage.extend(sizes.get(&id.bucket).map(|size| (id.bucket.clone(), census.usage(size))));
        }
        // Of two callers at the same time, the later one wins. That only repeats some work.
        self.host.state(|state| state.censuses = censuses.into_iter().map(|(census, id)| (id, census)).collect());
        Ok(usage)
    }

    async fn continue_census(&self, bucket: &Bucket, census: &mut Census, deadline: Instant) -> Result<(), S3Error> {
        let began = self.host.now();
        loop {
            let after = census.running.after.clone();
            let is_first_page = after.is_none();
            let list =
                VersionQuery { bucket: bucket.clone(), prefix: String::new(), delimiter: None, after, limit: MAX_PAGE };
            let (page, _) = self.query(query::origins::list(list)).await?.unwrap_or_default();
            let found = &mut census.running.found;
            for listed in &page.versions {
                match listed.content {
                    Some(_) if listed.is_latest => found.objects += 1,
                    Some(_) => found.old_versions += 1,
                    None => found.delete_markers += 1,
                }
            }
            census.running.after = page.next;
            let now = self.host.now();
            census.next_turn = now;
            if census.running.after.is_none() {
                let Running { found, cost, .. } = core::mem::take(&mut census.running);
                census.complete = Some(Complete { found, at: now, is_small: is_first_page });
                census.is_due = false;
                if !is_first_page {
                    census.next_turn = now + (cost + (now - began)) * REST_FACTOR;
                }
                return Ok(());
            }
            if now >= deadline {
                census.running.cost += now - began;
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_objects_is_an_estimate_while_a_census_is_due() {
        let size = BucketSize::new(5000, 0);
        let told = |census: &Census| {
            let usage = census.usage(&size);
            (usage.objects, usage.is_estimate)
        };
        assert_eq!(told(&Census::default()), (5000, false), "a bucket that needs no census");

        let mut census = Census { is_due: true, ..Census::default() };
        census.running.found = Found { objects: 400, old_versions: 600, delete_markers: 0 };
        assert_eq!(told(&census), (4400, true), "the versions that the first census has not reached count as objects");

        let found = Found { objects: 2000, old_versions: 3000, delete_markers: 0 };
        census.complete = Some(Complete { found, at: Instant::START, is_small: false });
        assert_eq!(told(&census), (2000, true), "a later census keeps the earlier result");
        census.is_due = false;
        assert_eq!(told(&census), (2000, false));
    }
}
