//! Quotas: how much a bucket may hold.
//!
//! A quota is the [setting](super::BucketSettings) [`QUOTA`] of its bucket. API servers check it before they accept a new
//! object, but the catalog does not check it again at the commit. So concurrent writes can exceed it together.
//! Old versions and the parts of open uploads count as used space.

use crate::base::decimal;
use crate::http::refusal::Refusal;
use crate::object::BucketSize;

/// The name of the setting. Its value is a number of bytes; any other value means that there is no quota.
pub const QUOTA: &str = "quota";

impl BucketSize {
    /// Adds the quota of the bucket. `setting` is the value of the setting [`QUOTA`], if it is set.
    #[must_use]
    pub fn with_quota(self, setting: Option<&str>) -> Self {
        Self { quota_bytes: setting.and_then(decimal::read), ..self }
    }

    /// Checks whether the bucket may take a new object of this length. If the length is not known, only a full bucket
    /// refuses it. If the new object replaces another one, that one still counts as used space.
    ///
    /// # Errors
    /// [`Refusal::QuotaExceeded`].
    pub fn check_quota(self, new_bytes: Option<u64>) -> Result<(), Refusal> {
        let Some(quota_bytes) = self.quota_bytes else { return Ok(()) };
        let has_room = match new_bytes {
            Some(new_bytes) => self.bytes.saturating_add(new_bytes) <= quota_bytes,
            None => self.bytes < quota_bytes,
        };
        if has_room { Ok(()) } else { Err(Refusal::QuotaExceeded { quota_bytes, used_bytes: self.bytes }) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_takes_what_fits_into_its_quota() {
        let size = |quota| BucketSize::new(1, 70).with_quota(quota);
        for (quota, new_bytes, has_room) in [
            (None, Some(u64::MAX), true),
            (Some("100"), Some(30), true),
            (Some("100"), Some(31), false),
            (Some("100"), Some(u64::MAX), false),
            (Some("100"), None, true),
            (Some("70"), Some(0), true),
            (Some("70"), None, false),
            (Some("0"), Some(0), false),
            (Some("no number"), Some(1), true),
        ] {
            assert_eq!(size(quota).check_quota(new_bytes).is_ok(), has_room, "{quota:?} {new_bytes:?}");
        }
    }
}
