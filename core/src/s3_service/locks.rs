//! Object Lock: buckets that have locks, and the locks of versions. See [`crate::catalog::lock`].

use super::auth::Client;
use super::policy::Details;
use super::{Action, Context, Reply, Request, Service, answer};
use crate::catalog::query::{self, Changed};
use crate::catalog::{BucketLock, Lock, LockChange, Versioning, lock};
use crate::object::{Bucket, Metadata, ObjectPath};
use crate::s3::access::Need;
use crate::s3::call::{BucketSetting, Call, ObjectOperation, ObjectSetting, SettingAction, VersionId};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::lock::{asks_to_bypass, no_locks};

/// How often to try again if others keep changing the same version.
const ATTEMPTS: usize = 5;

impl Service {
    /// Enables locks in a bucket, or changes its default retention.
    ///
    /// # Errors
    /// `InvalidBucketState` if the bucket does not keep versions.
    pub(super) async fn configure_locks(&self, bucket: &Bucket, lock: BucketLock) -> Result<(), S3Error> {
        let record = self.current_settings(bucket).await?.record;
        if record.rules().mode() != Some(Versioning::Enabled) {
            return Err(needs_versions());
        }
        let setting = BucketSetting::ObjectLock;
        let text = lock.to_xml();
        // `record.versioning` is what a client has set, while `rules().mode()` above is the versioning that is in effect.
        if record.versioning.is_some() {
            return self.set_setting(bucket, setting, Some(&text)).await.map_err(as_invalid_bucket_state);
        }
        // The bucket keeps versions only because an operator has set a number of old versions. Enable versioning explicitly, so
        // that a rebuilt catalog also knows that it keeps them.
        let steps = self.in_steps();
        steps.set_versioning(bucket, Versioning::Enabled).await?;
        let began_in = self.catalog_generation();
        let rest = steps.set_setting(bucket, setting, Some(&text)).await.map_err(as_invalid_bucket_state);
        self.after_steps(began_in, rest).await
    }

    /// Checks the lock that a request gives to a new object.
    ///
    /// # Errors
    /// If the retention has ended, or if the bucket has no locks.
    pub(super) async fn check_lock(&self, bucket: &Bucket, metadata: &Metadata) -> Result<(), S3Error> {
        if !lock::is_in(metadata.properties()) {
            return Ok(());
        }
        // An imported or replicated version may have a retention that has already expired.
        if self.origin().is_none() {
            Lock::from_properties(metadata.properties()).check_new(self.host.time_of_day())?;
        }
        self.require_locks(bucket).await
    }

    async fn require_locks(&self, bucket: &Bucket) -> Result<(), S3Error> {
        // A read may not know yet that another API server has enabled them.
        let has_locks = self.settings(bucket).await?.record.lock.is_some()
            || (self.written.is_none() && self.current_settings(bucket).await?.record.lock.is_some());
        if has_locks { Ok(()) } else { Err(no_locks()) }
    }

    /// Whether the client asks to bypass retentions in governance mode, and has the permission to do so.
    pub(super) async fn bypasses(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &Call,
    ) -> Result<bool, S3Error> {
        if !asks_to_bypass(&request.head).unwrap_or(false) {
            return Ok(false);
        }
        let Some(need) = Need::for_call(call) else { return Ok(false) };
        let settings = self.settings(need.bucket()).await?;
        let guard = settings.guard();
        let context = self.policy_context(request, &request.head, client);
        Ok(match client.grants() {
            Some(grants) => guard.lets_bypass(&need, grants, &context),
            None => guard.may_bypass(&need, client.access(), &context),
        })
    }

    /// Reads or changes the retention or the legal hold of a version.
    pub(super) async fn object_lock(
        &self,
        cx: &mut Context<'_>,
        path: ObjectPath,
        version: Option<VersionId>,
        setting: ObjectSetting,
        action: SettingAction,
    ) -> Result<Reply, S3Error> {
        self.require_locks(&path.bucket).await?;
        if action == SettingAction::Get {
            let (head, id) = self.look_at_version(&path, version.as_ref()).await?;
            let lock = Lock::from_properties(head.metadata.properties());
            let document = match setting {
                ObjectSetting::Retention => lock.retention_to_xml(head.written)?,
                ObjectSetting::LegalHold => lock.legal_hold_to_xml()?,
                ObjectSetting::Acl | ObjectSetting::Tagging | ObjectSetting::Torrent => {
                    return Err(answer::unexpected());
                }
            };
            return Ok(answer::with_version(answer::xml(document), id.as_ref()));
        }
        let text = cx.document().await?;
        let change = match setting {
            ObjectSetting::Retention => LockChange::read_retention(&text)?,
            ObjectSetting::LegalHold => LockChange::read_legal_hold(&text)?,
            ObjectSetting::Acl | ObjectSetting::Tagging | ObjectSetting::Torrent => return Err(answer::unexpected()),
        };
        change.new_lock().check_new(self.host.time_of_day())?;
        // Authorize again, because policy conditions can refer to the new lock, which is known only now that the body is read.
        let call = ObjectOperation::Setting { setting, action };
        let call = Call::Object { path: path.clone(), version: version.clone(), call };
        self.authorize(cx.request, cx.client.0, Action::for_call(&call, Details::Lock(change.new_lock()))).await?;
        let bypasses = self.bypasses(cx.request, cx.client, &call).await?;
        // Imports need not be told about a stronger lock, because they never weaken a lock without consent.
        if bypasses || change == LockChange::LegalHold(false) {
            self.note_client_change(cx.request, &[&path.key]).await?;
        }
        self.change_lock(&path, version.as_ref(), change, bypasses).await
    }

    async fn change_lock(
        &self,
        path: &ObjectPath,
        version: Option<&VersionId>,
        change: LockChange,
        bypasses: bool,
    ) -> Result<Reply, S3Error> {
        for _ in 0..ATTEMPTS {
            let (head, id) = self.look_at_version(path, version).await?;
            match self.query(query::change_lock(path.clone(), head.version, change, bypasses)).await? {
                Changed::Done => return Ok(answer::with_version(answer::empty(200), id.as_ref())),
                Changed::TooLong => {
                    let message = "There is no room for the lock beside the tags and the other metadata of the object.";
                    return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
                }
                // The version was removed or replaced after the lookup.
                Changed::Gone => {}
            }
        }
        Err(ErrorCode::OperationAborted.into())
    }
}

fn needs_versions() -> S3Error {
    let message = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";
    S3Error::new(ErrorCode::InvalidBucketState).with_message(message)
}

/// The error for a change of a bucket that its locks forbid.
pub(super) fn as_invalid_bucket_state(error: S3Error) -> S3Error {
    if error.code() != ErrorCode::AccessDenied {
        return error;
    }
    let message = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.";
    S3Error::new(ErrorCode::InvalidBucketState).with_message(message)
}
