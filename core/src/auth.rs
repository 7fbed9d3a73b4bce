//! Who a client is, whichever interface it uses.
//!
//! This floor has access keys, users, temporary keys and single sign-on. It decides what a key grants, when failed logins are
//! slowed down, and which client is served when the server is busy. It may use the floors up to `cluster`. Signatures
//! and bucket policies are in [`s3`](crate::s3).

pub mod access_key;
#[doc(hidden)]
pub mod claims;
pub mod failed_logins;
pub mod fair_share;
#[doc(hidden)]
pub mod identity;
#[doc(hidden)]
pub mod import_record;
#[doc(hidden)]
pub mod openid;
#[doc(hidden)]
pub mod replica;
mod send_error;
#[doc(hidden)]
pub mod target;
#[doc(hidden)]
pub mod token;

#[cfg(test)]
mod tests;
