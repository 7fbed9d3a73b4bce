//! How conditions name clients.
//!
//! | client | `aws:userid` | `aws:PrincipalAccount` | `aws:PrincipalArn` |
//! |---|---|---|---|
//! | without a key | `anonymous` | `anonymous` | |
//! | a key | its id | every account | `arn:aws:iam::ACCOUNT:user/ID` |
//! | the root key | its id | every account | that, and `arn:aws:iam::ACCOUNT:root` |
//!
//! Accounts have no meaning here. So each account in a policy is replaced with [`ACCOUNT`], which all keys have.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::Signer;
use super::document::{malformed, quoted};
use crate::auth::access_key::KeyId;
use crate::s3::error::S3Error;

/// The id and the account of a client without a key.
pub(super) const ANONYMOUS: &str = "anonymous";

/// The account of all keys and buckets.
pub(super) const ACCOUNT: &str = "000000000000";

/// The ARNs of a client with a key.
pub(super) fn arns(signer: &Signer<'_>) -> impl Iterator<Item = String> + use<> {
    let root = signer.is_root.then(|| alloc::format!("arn:aws:iam::{ACCOUNT}:root"));
    root.into_iter().chain([alloc::format!("arn:aws:iam::{ACCOUNT}:user/{}", signer.key)])
}

/// The pattern with [`ACCOUNT`] in place of its account.
///
/// S3 compares each of the six parts of an ARN by itself. Only the last part can have further colons, so it is nearly the same
/// to compare all at once.
pub(super) fn arn_pattern(text: &str) -> Result<String, S3Error> {
    match text.splitn(6, ':').collect::<Vec<_>>().as_slice() {
        ["*"] => Ok(text.to_string()),
        [arn, partition, service, region, _, name] => {
            Ok([*arn, *partition, *service, *region, ACCOUNT, *name].join(":"))
        }
        _ => Err(malformed(alloc::format!("{} is not an ARN such as arn:aws:iam::{ACCOUNT}:user/ID.", quoted(text)))),
    }
}

/// [`ACCOUNT`] in place of any account.
pub(super) fn account_pattern(text: &str) -> Result<String, S3Error> {
    match text {
        ANONYMOUS | "*" => Ok(text.to_string()),
        _ if is_account(text) => Ok(ACCOUNT.to_string()),
        _ => Err(malformed(alloc::format!("{} is not an account: write twelve digits, or anonymous.", quoted(text)))),
    }
}

pub(super) fn is_account(text: &str) -> bool {
    text.len() == ACCOUNT.len() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The one key that an ARN names, if it does.
pub(super) fn key_of_arn(pattern: &str) -> Option<KeyId> {
    pattern.split_once(":user/")?.1.parse().ok()
}
