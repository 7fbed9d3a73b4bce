//! Who a client is, whether it uses S3 or the HTTP API.
//!
//! This layer has access keys, users, temporary access keys and single sign-on. It decides what an access key grants, when failed
//! logins are slowed down, and which client is served when the server is busy. It may use the layers up to `cluster`. Signatures
//! and bucket policies are in [`s3`](crate::s3).

pub mod access_key;
#[doc(hidden)]
pub mod claims;
pub mod failed_logins;
pub mod fair_share;
#[doc(hidden)]
pub mod identity;
#[doc(hidden)]
pub mod openid;
#[doc(hidden)]
pub mod token;
pub(crate) mod variables;

#[cfg(test)]
mod tests;
