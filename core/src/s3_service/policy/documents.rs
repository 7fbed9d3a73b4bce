//! Implements the S3 calls that read, change and describe a bucket's policy.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::auth::access_key::KeyId;
use crate::auth::identity::{Identity, Name};
use crate::catalog::query;
use crate::object::Bucket;
use crate::s3::access::{BucketGuard, BucketPolicy, PolicyTypo};
use crate::s3::answer as documents;
use crate::s3::call::{BucketSetting, SettingAction};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::{Context, Event, Head, Reply, Service, answer};

impl Service {
    /// Reads or changes the policy of a bucket.
    pub(in crate::s3_service) async fn bucket_policy(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        action: SettingAction,
    ) -> Result<Reply, S3Error> {
        match action {
            SettingAction::Get => {
                let settings = self.current_settings(bucket).await?;
                let policy = settings.get(BucketSetting::Policy.name()).ok_or(ErrorCode::NoSuchBucketPolicy)?;
                Ok(Reply { head: Head::new(200).header("content-type", "application/json"), body: policy.into() })
            }
            SettingAction::Put | SettingAction::PutAcl(_) => {
                let text = cx.document().await?;
                let policy = BucketPolicy::read_new(&text, bucket)?;
                let settings = self.current_settings(bucket).await?;
                let blocked = settings.get(BucketSetting::PublicAccessBlock.name()).unwrap_or_default();
                if policy.is_public() && blocked.contains("<BlockPublicPolicy>true") {
                    let message = "The bucket's public access block does not allow public policies.";
                    return Err(S3Error::new(ErrorCode::AccessDenied).with_message(message));
                }
                // In a bucket with Object Lock, a policy that allows s3:BypassGovernanceRetention needs more permissions to set.
                policy.check_bypass(&settings, cx.client.governing(bucket))?;
                self.check_principals(&policy).await?;
                let text = String::from_utf8(text).map_err(|_| ErrorCode::MalformedPolicy)?;
                // A tool that edits one statement, as `mc anonymous set` does, sends a stored typo back.
                let stored_typo = settings.get(BucketSetting::Policy.name()).and_then(PolicyTypo::find);
                if PolicyTypo::find(&text) != stored_typo {
                    PolicyTypo::refuse(text.as_bytes())?;
                }
                // Programs that read the policy back would stumble over a byte order mark.
                self.set_setting(bucket, BucketSetting::Policy, Some(text.trim_start_matches('\u{feff}'))).await?;
                self.log_warnings(&format!("the policy of the bucket {bucket}"), &BucketPolicy::warnings(&text));
                Ok(answer::empty(204))
            }
            SettingAction::Delete => {
                self.set_setting(bucket, BucketSetting::Policy, None).await?;
                Ok(answer::empty(204))
            }
        }
    }

    /// S3 clients and `mc` cannot show warnings, so the log has them too.
    pub(in crate::s3_service) fn log_warnings(&self, policy: &str, warnings: &[String]) {
        for warning in warnings {
            self.host.report(Event::PolicyWarning { policy, warning });
        }
    }

    /// Refuses a policy whose principal is a service account, or an access key's name instead of its ID. Such a statement would
    /// silently not apply to that key.
    pub(in crate::s3_service) async fn check_principals(&self, policy: &BucketPolicy) -> Result<(), S3Error> {
        if policy.keys().next().is_none() {
            return Ok(());
        }
        let keys = self.query(query::access_keys(None)).await?;
        let mut users = Vec::new();
        for id in policy.keys().collect::<BTreeSet<_>>() {
            match self.identity(&Name::Key(id.clone())).await? {
                Some(Identity::ServiceAccount(_)) => {
                    let message = format!(
                        "Invalid principal in policy: {id} is a service account, which acts as its user. Name the user."
                    );
                    return Err(S3Error::new(ErrorCode::MalformedPolicy).with_message(message));
                }
                Some(_) => users.push(id),
                None => {}
            }
        }
        let is_id =
            |id: &KeyId| self.is_root(id.as_str()) || users.contains(&id) || keys.iter().any(|key| key.id == *id);
        let is_name = |id: &KeyId| keys.iter().any(|key| key.name == id.as_str());
        let Some(name) = policy.keys().find(|id| !is_id(id) && is_name(id)) else { return Ok(()) };
        let message = format!(
            "Invalid principal in policy: {name} is the name of an access key. Write its id, which `lode key list` shows."
        );
        Err(S3Error::new(ErrorCode::MalformedPolicy).with_message(message))
    }

    /// Tells whether the policy or the access control list of a bucket is public.
    pub(in crate::s3_service) async fn policy_status(&self, bucket: &Bucket) -> Result<Reply, S3Error> {
        let settings = self.current_settings(bucket).await?;
        let policy = settings.get(BucketSetting::Policy.name());
        let has_public_policy = policy.is_some_and(|text| BucketPolicy::may_be_public(text, bucket));
        Ok(answer::xml(documents::policy_status(
            has_public_policy || BucketGuard::from_settings(&settings).has_public_acl(),
        )))
    }
}
