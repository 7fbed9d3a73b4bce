//! Handles the calls that get, put and delete a bucket's settings, except for its ACL and its policy.

use alloc::borrow::ToOwned as _;

use crate::catalog::outbox::{REPLICAS, Rule};
use crate::catalog::{BucketLock, BucketSettings};
use crate::object::Bucket;
use crate::s3::access::BucketGuard;
use crate::s3::acl::{Acl, Ownership, User};
use crate::s3::body::Versioning;
use crate::s3::call::{BucketSetting, SettingAction};
use crate::s3::encryption::accept_with_kms;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::{answer as documents, lifecycle, notification};
use crate::s3_service::{Context, Reply, Service, answer};

impl Service {
    pub(in crate::s3_service) async fn bucket_setting(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        setting: BucketSetting,
        action: SettingAction,
    ) -> Result<Reply, S3Error> {
        let settings = self.current_settings(bucket).await?;
        match (setting, action) {
            (BucketSetting::Versioning, SettingAction::Get) => {
                return Ok(answer::xml(documents::versioning(settings.record.rules().mode())));
            }
            (BucketSetting::Versioning, SettingAction::Put) => {
                let versioning = Versioning::read(&cx.document().await?)?;
                self.set_versioning(bucket, versioning).await?;
                return Ok(answer::empty(200));
            }
            (BucketSetting::ObjectLock, SettingAction::Put) => {
                let lock = BucketLock::read(&cx.document().await?)?;
                // Weakening the default retention needs more permissions than setting one.
                lock.check_change(settings.record.lock, cx.client.governing(bucket))?;
                self.configure_locks(bucket, lock).await?;
                return Ok(answer::empty(200));
            }
            (BucketSetting::Notification, SettingAction::Get) => {
                return Ok(answer::xml(notification::to_xml(&notification::merged(Rule::all_of(&settings)))));
            }
            (BucketSetting::Notification, SettingAction::Put) => {
                return self.set_event_rules(&settings, &cx.document().await?).await;
            }
            // A success would tell the client that replication has stopped.
            (BucketSetting::Replication, SettingAction::Delete) if settings.get(REPLICAS).is_some() => {
                let message = "This bucket is replicated. To stop that, use `lode replicate remove`.";
                return Err(S3Error::new(ErrorCode::NotImplemented).with_message(message));
            }
            (_, SettingAction::Get) => {
                if let Some(kept) = settings.get(setting.name()) {
                    return Ok(with_headers_of(setting, answer::xml(kept.to_owned())));
                }
            }
            (_, SettingAction::Put) => return self.put_bucket_setting(cx, bucket, setting, &settings).await,
            // Delete the setting even if it is not set: the catalog may be stale, and a recovery would bring the setting back.
            (_, SettingAction::Delete) if setting.can_be_deleted() || settings.get(setting.name()).is_some() => {
                if setting == BucketSetting::Lifecycle {
                    self.note_lifecycle_change(cx.request, &settings, None).await?;
                }
                self.set_setting(bucket, setting, None).await?;
            }
            (_, SettingAction::Delete | SettingAction::PutAcl(_)) => {}
        }
        // `when_unset` gives S3's answer for a setting that the bucket lacks: a default document, no body, or an error.
        let status = if action == SettingAction::Delete { 204 } else { 200 };
        Ok(setting.when_unset(action, &self.owner)?.map_or_else(|| answer::empty(status), answer::xml))
    }

    /// Validates and stores a setting that is kept as a document. `settings` are the bucket's current ones.
    async fn put_bucket_setting(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        setting: BucketSetting,
        settings: &BucketSettings,
    ) -> Result<Reply, S3Error> {
        if setting == BucketSetting::Lifecycle {
            lifecycle::check_transition_minimum(&cx.request.head)?;
        }
        let body = cx.document().await?;
        let document = if setting == BucketSetting::Encryption {
            let document = accept_with_kms(&body)?;
            self.default_key(document.as_deref().unwrap_or_default())?;
            document
        } else {
            setting.accept(&body)?
        };
        let disables_acls =
            setting == BucketSetting::OwnershipControls && document == Some(Ownership::BucketOwnerEnforced.to_xml());
        if disables_acls
            && BucketGuard::from_settings(settings).acl().is_some_and(|acl| *acl != Acl::private(User::BucketOwner))
        {
            let message = "The bucket has an ACL, which this object ownership does not allow. Remove it first: \
                           put-bucket-acl --acl private.";
            return Err(S3Error::new(ErrorCode::InvalidBucketAclWithObjectOwnership).with_message(message));
        }
        // An import infers from the lifecycle rules which objects may have expired, so it must learn when such a rule goes away.
        if setting == BucketSetting::Lifecycle {
            self.note_lifecycle_change(cx.request, settings, document.as_deref()).await?;
        }
        self.set_setting(bucket, setting, document.as_deref()).await?;
        Ok(with_headers_of(setting, answer::empty(200)))
    }
}

/// Adds the headers that S3 sends with this setting.
fn with_headers_of(setting: BucketSetting, reply: Reply) -> Reply {
    let (name, value) = lifecycle::TRANSITION_MINIMUM;
    if setting == BucketSetting::Lifecycle { reply.header(name, value) } else { reply }
}
