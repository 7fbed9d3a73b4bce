//! Opens a bucket to everybody, or closes it, and keeps what its policy says besides.

use alloc::string::String;
use alloc::vec::Vec;

use serde_json::Value;

use super::{BucketPolicy, Clients, Condition, Effect, Statement, document};
use crate::catalog::BucketSettings;
use crate::object::Bucket;
use crate::s3::access::BucketGuard;
use crate::s3::call::BucketSetting;
use crate::s3::error::{ErrorCode, S3Error};

/// Whether the policy or the access control list of a bucket may let clients without a key in.
#[must_use]
pub fn is_public(settings: &BucketSettings) -> bool {
    let policy = settings.get(BucketSetting::Policy.name());
    policy.is_some_and(|text| BucketPolicy::may_be_public(text, &settings.record.bucket))
        || BucketGuard::from_settings(settings).has_public_acl()
}

/// The settings to store so that clients without a key can read the objects of a bucket, or can do nothing. `None` removes
/// a setting.
///
/// # Errors
/// If this release cannot read the policy, if it becomes too long, or if the bucket ignores public policies.
pub fn settings_for_public(
    settings: &BucketSettings,
    is_public: bool,
) -> Result<Vec<(BucketSetting, Option<String>)>, S3Error> {
    let setting = BucketSetting::PublicAccessBlock;
    let block = settings.get(setting.name()).unwrap_or("<PublicAccessBlockConfiguration/>");
    if is_public && block.contains("<RestrictPublicBuckets>true") {
        return Err(
            S3Error::new(ErrorCode::AccessDenied).with_message("Its public access block has RestrictPublicBuckets.")
        );
    }
    let policy = policy(settings.get(BucketSetting::Policy.name()), &settings.record.bucket, is_public)?;
    let mut changes = alloc::vec![(BucketSetting::Policy, policy)];
    // Each object may have a public ACL of its own.
    if !is_public && BucketGuard::from_settings(settings).acl().is_some() {
        let block = setting.accept(block.as_bytes())?;
        changes.push((setting, block.map(|block| block.replace("<IgnorePublicAcls>false", "<IgnorePublicAcls>true"))));
    }
    Ok(changes)
}

fn policy(old: Option<&str>, bucket: &Bucket, is_public: bool) -> Result<Option<String>, S3Error> {
    let public = is_public.then(|| BucketPolicy::public_read(bucket));
    let mut kept = statements(old)?;
    let opens = |statement: Statement| {
        statement.effect == Effect::Allow
            && statement.clients == Clients::Everybody
            && !statement.conditions.iter().any(Condition::names_keys)
    };
    kept.retain(|statement| !Statement::read(statement, bucket).is_ok_and(opens));
    if kept.is_empty() {
        return Ok(public);
    }
    kept.extend(statements(public.as_deref())?);
    let text = document::text_with_statements(&kept);
    BucketPolicy::read(text.as_bytes(), bucket)?;
    Ok(Some(text))
}

impl BucketPolicy {
    /// The policy without what it allows. `None` if nothing is left. One that this release cannot read stays as it is.
    pub(crate) fn only_denials(text: &str) -> Option<String> {
        let Ok((_, mut policy)) = document::parse(text.as_bytes()) else { return Some(text.into()) };
        let mut kept = document::statements(&policy).to_vec();
        kept.retain(|statement| statement["Effect"] != "Allow");
        let kept = Some(kept).filter(|kept| !kept.is_empty())?;
        *policy.get_mut("Statement")? = kept.into();
        serde_json::to_string(&policy).ok()
    }
}

fn statements(policy: Option<&str>) -> Result<Vec<Value>, S3Error> {
    let (_, parsed) = document::parse(policy.unwrap_or("{}").as_bytes())?;
    Ok(document::statements(&parsed).to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_that_is_made_public_keeps_its_bytes() {
        let old = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::photos/*"}}"#;
        let expected = concat!(
            r#"{"Statement":["#,
            r#"{"Action":"s3:DeleteObject","Effect":"Deny","Principal":"*","Resource":"arn:aws:s3:::photos/*"},"#,
            r#"{"Action":"s3:GetObject","Effect":"Allow","Principal":"*","Resource":"arn:aws:s3:::photos/*"}"#,
            r#"],"Version":"2012-10-17"}"#,
        );
        assert_eq!(policy(Some(old), &"photos".parse().unwrap(), true).unwrap().unwrap(), expected);
    }
}
