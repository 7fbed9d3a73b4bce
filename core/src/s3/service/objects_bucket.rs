//! The settings of the bucket `objects`, which the plain interface serves.
//!
//! A write reads them at its start, as in S3. A read needs only the policy. The driver reads that every few seconds, so that
//! reads need not wait for it.

use alloc::sync::Arc;

use super::{Request, Service};
use crate::api_server::messages::versions::NewVersion;
use crate::catalog::{Bucket, BucketSettings};
use crate::refusal::Refusal;
use crate::resource::access::KEY_REQUIRED;
use crate::resource::s3_call::s3_call;
use crate::s3::access::BucketGuard;
use crate::time::Instant;

/// The policy of the bucket `objects` as it was a moment ago.
#[derive(Default)]
pub(super) struct ObjectsBucket {
    /// When the question was sent that brought this answer. `None` before the first one.
    pub(super) since: Option<Instant>,
    /// `None` if the policy denies nothing.
    pub(super) guard: Option<Arc<BucketGuard>>,
}

impl Service {
    /// The catalog has answered a question about the settings of the bucket `objects` that was sent at `asked`.
    pub fn learn_objects_bucket(&self, asked: Instant, settings: Option<&BucketSettings>) {
        let guard = settings.map(BucketGuard::of).filter(BucketGuard::can_deny).map(Arc::new);
        self.host.state(|state| {
            // Answers may overtake each other. The one to the latest question counts.
            if state.objects.since <= Some(asked) {
                state.objects = ObjectsBucket { since: Some(asked), guard };
            }
        });
    }

    /// Whether the policy of the bucket `objects` can deny anything. `None` until the catalog has
    /// [answered](Self::learn_objects_bucket).
    #[must_use]
    pub fn objects_policy_can_deny(&self) -> Option<bool> {
        self.host.state(|state| state.objects.since.map(|_| state.objects.guard.is_some()))
    }

    /// The service that must [authorize](Self::authorize) and [prepare](Self::prepare_plain_put) this request to the plain
    /// interface, if it writes or deletes an object. It has the settings that the bucket has now.
    ///
    /// # Errors
    /// If the catalog fails.
    pub async fn for_plain_write(&self, request: &Request<'_>) -> Result<Option<Self>, Refusal> {
        let writes = s3_call(request.head.method, request.head.target).is_some_and(|call| call.writes());
        if !writes || !self.config.has_catalog {
            return Ok(None);
        }
        let settings = self.learn_settings(&Bucket::objects()).await?.ok_or(Refusal::NoSuchBucket)?;
        Ok(Some(self.writing_to(settings)))
    }

    /// Whether this service is [for a write](Self::for_plain_write) that has found the plain interface closed.
    #[must_use]
    pub fn write_needs_key(&self) -> bool {
        self.written.as_ref().is_some_and(|settings| settings.get(KEY_REQUIRED).is_some())
    }

    /// Prepares a PUT of the plain interface: adds what the object gets from its bucket, and checks the quota.
    ///
    /// # Errors
    /// [`Refusal::QuotaExceeded`]. If this service is not [for that write](Self::for_plain_write), also if the catalog fails.
    pub async fn prepare_plain_put(&self, new: &mut NewVersion) -> Result<(), Refusal> {
        let settings = match &self.written {
            Some(settings) => Arc::clone(settings),
            None => self.learn_settings(&new.path.bucket).await?.ok_or(Refusal::NoSuchBucket)?,
        };
        new.prepare_for(&settings.record);
        settings.check_room(new.object_bytes())
    }
}
