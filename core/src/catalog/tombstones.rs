//! Decides when the catalog may forget a tombstone, together with everything else that it knows about the object key.
//!
//! A *tombstone* is the version that records a DELETE. It keeps a rebuilt catalog from bringing back the deleted object, which is
//! necessary as long as a data server may still hold an older blob of the key. It also tells a catalog that is restored from an
//! earlier backup about the deletion. So a tombstone [expires](super::CatalogRequest::ExpireTombstones) only when all of this holds:
//!
//! | condition                                                   | because otherwise                                         |
//! |-------------------------------------------------------------|-----------------------------------------------------------|
//! | it is the only version of its key                           | an older version would become the current one             |
//! | it is not an S3 delete marker, nor in the bucket `objects`  | clients can see it                                        |
//! | it is old                                                   | a data server that is away may come back with an old blob |
//! | no garbage of that age has a recorded copy                  | that garbage may be an old blob of the key                |
//! | the catalog is not stale, and lacks no objects              | an old blob may be restored                               |
//!
//! The catalog then also forgets the key's last version number. So that no number is used twice, it raises the bucket's *floor*:
//! all new versions in the bucket get higher numbers than that.

use core::time::Duration;

use super::record::{HeldBlob, State};
use super::versioning::VersionRules;
use crate::base::time::WallTime;
use crate::object::{Bucket, Version};

/// Whether tombstones in this bucket can expire. Those in the built-in bucket `objects` cannot, because the HTTP API shows
/// them, and counts the versions of each key from 1. Neither can those in hidden buckets, whose version numbers count attempts.
#[must_use]
pub fn expire_in(bucket: &Bucket) -> bool {
    *bucket != Bucket::objects() && !bucket.is_hidden()
}

/// Whether this version is a tombstone that may expire some day.
#[must_use]
pub fn may_expire(held: &HeldBlob) -> bool {
    held.record.state == State::Tombstone && expire_in(&held.path.bucket)
}

/// The latest time that is at least `age` ago; `None` if the clock does not reach back so far.
#[must_use]
pub fn cutoff(now: WallTime, age: Duration) -> Option<WallTime> {
    let age_millis = u64::try_from(age.as_millis()).ok()?;
    now.as_millis().checked_sub(age_millis).map(WallTime::from_millis)
}

/// Whether a tombstone that is the only version of its key is old enough, and invisible in a bucket with these rules.
#[must_use]
pub fn is_due(rules: VersionRules, written: WallTime, cutoff: WallTime) -> bool {
    written <= cutoff && !rules.is_delete_marker(written)
}

/// The floor of a bucket after keys with numbers up to `last` were forgotten. It always grows, so a writer that has read
/// one of these keys before can tell that it has to read again.
#[must_use]
pub fn raised_floor(floor: Option<Version>, last: Version) -> Version {
    Version::after(floor.max(Some(last)))
}
