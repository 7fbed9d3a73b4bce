//! The settings of the bucket `objects`, which the plain interface serves. Its driver reads them every few seconds, so
//! that requests need not wait for them.
//!
//! New objects get from their bucket whether it keeps versions, and its default retention. The catalog adds both at the
//! commit. API servers add them before, so that the data servers have them, too, in case the catalog is lost. The state
//! machine does this for all buckets except `objects`, because it does not look that one up.

use alloc::sync::Arc;

use super::Service;
use crate::api_server::messages::versions::NewVersion;
use crate::catalog::{BucketRecord, BucketSettings};
use crate::refusal::Refusal;
use crate::s3::access::BucketGuard;
use crate::time::Instant;

/// The bucket `objects` as it was a moment ago.
#[derive(Default)]
pub(super) struct ObjectsBucket {
    /// When the question was sent that brought this answer. `None` before the first one.
    pub(super) since: Option<Instant>,
    /// `None` if the policy denies nothing.
    pub(super) guard: Option<Arc<BucketGuard>>,
    /// `None` if new objects get nothing from the bucket.
    record: Option<BucketRecord>,
}

impl ObjectsBucket {
    fn of(asked: Instant, settings: Option<&BucketSettings>) -> Self {
        let record = settings.map(|settings| &settings.record);
        Self {
            since: Some(asked),
            guard: settings.map(BucketGuard::of).filter(BucketGuard::can_deny).map(Arc::new),
            record: record.filter(|record| record.rules().mark().is_some() || record.lock.is_some()).cloned(),
        }
    }

    /// Answers may overtake each other. The one to the latest question counts.
    fn update(&mut self, new: Self) {
        if self.since <= new.since {
            *self = new;
        }
    }
}

impl Service {
    /// The catalog has answered a question about the settings of the bucket `objects` that was sent at `asked`.
    pub fn learn_objects_bucket(&self, asked: Instant, settings: Option<&BucketSettings>) {
        let new = ObjectsBucket::of(asked, settings);
        self.host.state(|state| state.objects.update(new));
    }

    /// Whether the policy of the bucket `objects` can deny anything. `None` until the catalog has
    /// [answered](Self::learn_objects_bucket).
    #[must_use]
    pub fn objects_policy_can_deny(&self) -> Option<bool> {
        self.host.state(|state| state.objects.since.map(|_| state.objects.guard.is_some()))
    }

    /// Prepares a PUT of the plain interface: adds what the object gets from its bucket, and checks the quota.
    ///
    /// # Errors
    /// [`Refusal::QuotaExceeded`].
    pub async fn prepare_plain_put(&self, new: &mut NewVersion) -> Result<(), Refusal> {
        if let Some(record) = self.host.state(|state| state.objects.record.clone())
            && new.path.bucket == record.bucket
        {
            add_from_bucket(&record, new);
        }
        self.check_room(&new.path.bucket, new.object_bytes()).await
    }
}

/// Adds to a new object what it gets from its bucket. If there is no room, the catalog adds it alone.
pub(super) fn add_from_bucket(bucket: &BucketRecord, new: &mut NewVersion) {
    let mut properties = new.metadata.properties().clone().with_versioning(bucket.rules().mark());
    let _has_room = bucket.lock.map(|lock| lock.add_default(&mut properties));
    new.metadata = core::mem::take(&mut new.metadata).with_properties(properties);
}

#[cfg(test)]
mod tests {

    use alloc::string::ToString as _;

    use super::*;
    use crate::catalog::lock::{BucketLock, DefaultRetention, LockMode, LockPeriod};
    use crate::catalog::{Bucket, ObjectPath, Retention};
    use crate::s3::call::BucketSetting;
    use crate::s3::service::parts::new_part;

    #[test]
    fn plain_objects_get_the_default_retention_of_the_latest_answer() {
        let answer = |nanos, lock: Option<BucketLock>| {
            let record = BucketRecord::new(Bucket::objects(), Retention::Unlimited, None);
            let setting =
                lock.map(|lock| (BucketSetting::ObjectLock.name().parse().unwrap(), lock.to_xml().parse().unwrap()));
            ObjectsBucket::of(
                Instant::from_nanos(nanos),
                Some(&BucketSettings::new(record, setting.into_iter().collect())),
            )
        };
        let mut bucket = ObjectsBucket::default();
        bucket.update(answer(1, None));
        assert_eq!(bucket.record, None);
        let default = Some(DefaultRetention { mode: LockMode::Governance, period: LockPeriod::Days(1) });
        bucket.update(answer(3, Some(BucketLock { default })));
        bucket.update(answer(2, None));
        let mut new = new_part(ObjectPath { bucket: Bucket::objects(), key: "a".parse().unwrap() }, 0);
        add_from_bucket(&bucket.record.unwrap(), &mut new);
        assert_eq!(new.metadata.properties().to_string(), "s3-retention=GOVERNANCE%20+86400");
    }
}
