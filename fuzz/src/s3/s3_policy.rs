//! Policies of buckets, and the requests that they decide about. The first line has the method and the target of the
//! request, each further line has one `name: value`, and the policy follows after an empty line.

use std::net::Ipv4Addr;

use lode_core::auth::access_key::{Access, KeyId};
use lode_core::base::time::WallTime;
use lode_core::s3::access::{BucketGuard, BucketPolicy, Decision, Need, RequestContext, SignaturePlace, Signer};
use lode_core::s3::call::{BucketOperation, BucketSetting, Call};
use lode_core::s3::request::RequestHead;
use lode_core::s3::tags::Tags;

/// 2026-12-20T12:00:00Z.
const NOW: WallTime = WallTime::from_millis(1_797_768_000_000);

/// Accepted policies can be read again once they are stored. Restricting a policy never allows more. No policy keeps the
/// root key from changing it.
pub fn s3_policy(data: &[u8]) {
    let end = data.windows(2).position(|bytes| bytes == b"\n\n").unwrap_or(data.len());
    let (head, text) = (data.get(..end).unwrap_or_default(), data.get(end + 2..).unwrap_or_default());
    let bucket = "photos".parse().expect("a bucket");
    let policy = BucketPolicy::read(text, &bucket);
    if let Ok(accepted) = BucketPolicy::read_new(text, &bucket) {
        assert_eq!(policy.as_ref(), Ok(&accepted));
    }
    let mut lines = head.split(|&byte| byte == b'\n').filter_map(|line| str::from_utf8(line).ok());
    let Some((method, target)) = lines.next().and_then(|line| line.split_once(' ')) else { return };
    let headers: Vec<(&str, &[u8])> =
        lines.filter_map(|line| line.split_once(": ")).map(|(name, value)| (name, value.as_bytes())).collect();
    let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
    let Ok(call) = Call::read(&head, &[]) else { return };
    let is_about_policy =
        matches!(&call, Call::Bucket { call: BucketOperation::Setting { setting: BucketSetting::Policy, .. }, .. });
    let keys = ["root", "anna"].map(|id| id.parse::<KeyId>().expect("an id"));
    let signers = keys.each_ref().map(|key| {
        Some(Signer { key, is_root: key.as_str() == "root", place: SignaturePlace::Header, is_version_2: false })
    });
    let tags = Tags::of_text("a=b").expect("tags");
    let guard = str::from_utf8(text).ok().map(|text| BucketGuard::new(&bucket, Some(text), None));
    for need in [Need::for_call(&call), Need::for_source(&call)].into_iter().flatten() {
        for signer in signers.into_iter().chain([None]) {
            let context = RequestContext {
                head: &head,
                signer,
                address: Ipv4Addr::new(192, 0, 2, 1).into(),
                tls: None,
                now: NOW,
                existing_tags: Some(&tags),
                existing_acl: None,
                new_tags: None,
                new_lock: None,
            };
            if let Ok(policy) = &policy {
                let (whole, restricted) = (policy.evaluate(&need, &context), policy.clone().restricted());
                assert!(whole == Decision::Allowed || restricted.evaluate(&need, &context) != Decision::Allowed);
                assert!(!restricted.is_public());
            }
            if let Some(guard) = &guard {
                let checked = guard.check(&need, Some(&Access::FULL), &context);
                let is_root = signer.is_some_and(|signer| signer.is_root);
                assert!(checked.is_ok() || !is_root || !is_about_policy, "the root key can change the policy");
            }
        }
    }
}
