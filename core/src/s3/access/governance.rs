//! What protects locked objects from the keys that write them. Such a key can often change the settings of its bucket. It
//! must not give itself the right to get round retentions in governance mode, or switch off the retention of new objects.
//!
//! Keys that can change the settings of all buckets may do both, because they have that right already.

use super::BucketPolicy;
use crate::auth::access_key::Access;
use crate::catalog::{BucketLock, BucketSettings};
use crate::s3::call::BucketSetting;
use crate::s3::error::{ErrorCode, S3Error};

impl BucketPolicy {
    /// Checks whether a client may set this policy in a bucket. `access` is what its key may do.
    ///
    /// # Errors
    /// `AccessDenied` if the bucket has locks, and the policy would let somebody get round them.
    pub fn check_bypass(&self, settings: &BucketSettings, access: Option<&Access>) -> Result<(), S3Error> {
        if settings.record.lock.is_none() || access.is_some_and(Access::manages_all_buckets) {
            return Ok(());
        }
        let old = settings.get(BucketSetting::Policy.name());
        let old = old.and_then(|text| Self::read(text.as_bytes(), &settings.record.bucket).ok());
        if !self.allows_new_bypass(old.as_ref()) {
            return Ok(());
        }
        Err(S3Error::new(ErrorCode::AccessDenied).with_message(
            "The bucket has Object Lock, and the policy would allow s3:BypassGovernanceRetention, which s3:* \
             includes. Only access keys that can change the settings of all buckets may allow that.",
        ))
    }
}

impl BucketLock {
    /// Checks whether a client may set this in place of `old`. `access` is what its key may do.
    ///
    /// # Errors
    /// `AccessDenied` if new objects would be locked for a shorter time, in a weaker mode, or not at all.
    pub fn check_change(self, old: Option<Self>, access: Option<&Access>) -> Result<(), S3Error> {
        let Some(old) = old.and_then(|old| old.default) else { return Ok(()) };
        let is_kept =
            self.default.is_some_and(|new| new.mode >= old.mode && new.period.duration() >= old.period.duration());
        if is_kept || access.is_some_and(Access::manages_all_buckets) {
            return Ok(());
        }
        Err(S3Error::new(ErrorCode::AccessDenied).with_message(
            "Only access keys that can change the settings of all buckets may shorten, weaken or remove the default retention \
             of a bucket.",
        ))
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use super::*;
    use crate::catalog::BucketRecord;
    use crate::catalog::lock::{DefaultRetention, LockMode, LockPeriod};
    use crate::object::{Bucket, Retention};

    const OF_BUCKET: &str = "rights=read-write&bucket=photos";

    #[test]
    fn a_key_cannot_give_itself_the_right_to_bypass_governance() {
        let bucket: Bucket = "photos".parse().unwrap();
        let text = r#"{"Statement": {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::1:user/anna"}, "Action": "s3:*",
                       "Resource": "arn:aws:s3:::photos/*"}}"#;
        let policy = BucketPolicy::read_new(text.as_bytes(), &bucket).unwrap();
        for (access, has_locks, is_there, expected) in [
            (OF_BUCKET, true, false, false),
            (OF_BUCKET, true, true, true),
            (OF_BUCKET, false, false, true),
            ("rights=read-write", true, false, true),
        ] {
            let record = BucketRecord::new(bucket.clone(), Retention::Unlimited, None);
            let mut kept = BTreeMap::new();
            if has_locks {
                let lock = BucketLock::default().to_xml();
                kept.insert(BucketSetting::ObjectLock.name().parse().unwrap(), lock.parse().unwrap());
            }
            if is_there {
                kept.insert(BucketSetting::Policy.name().parse().unwrap(), text.parse().unwrap());
            }
            let settings = BucketSettings::new(record, kept);
            let checked = policy.check_bypass(&settings, Some(&access.parse().unwrap()));
            assert_eq!(checked.is_ok(), expected, "{access} {has_locks} {is_there}");
        }
    }

    #[test]
    fn a_key_of_one_bucket_cannot_weaken_its_default_retention() {
        let lock = |mode, period| BucketLock { default: Some(DefaultRetention { mode, period }) };
        let year = lock(LockMode::Governance, LockPeriod::Years(1));
        for (new, expected) in [
            (year, true),
            (lock(LockMode::Governance, LockPeriod::Days(365)), true),
            (lock(LockMode::Governance, LockPeriod::Days(364)), false),
            (lock(LockMode::Compliance, LockPeriod::Years(2)), true),
            (lock(LockMode::Compliance, LockPeriod::Days(1)), false),
            (BucketLock::default(), false),
        ] {
            assert_eq!(new.check_change(Some(year), Some(&OF_BUCKET.parse().unwrap())).is_ok(), expected, "{new:?}");
            assert!(new.check_change(Some(year), Some(&Access::FULL)).is_ok());
            assert!(
                new.check_change(None, None).is_ok() && new.check_change(Some(BucketLock::default()), None).is_ok()
            );
        }
        let strict = lock(LockMode::Compliance, LockPeriod::Days(1));
        assert!(year.check_change(Some(strict), Some(&OF_BUCKET.parse().unwrap())).is_err());
    }
}
