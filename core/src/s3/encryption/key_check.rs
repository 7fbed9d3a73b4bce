//! Whether a server has the operator's keys that its store needs.

use super::{Encryption, Keeper, OperatorKeys};
use crate::object::Bucket;
use crate::s3::error::S3Error;

/// What a server knows so far.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum KeyCheck {
    /// No key was found to be missing.
    #[default]
    Passed,
    /// The check takes a while, because there are many objects.
    Running,
    Failed(MissingKey),
}

/// What needs a key that the server does not have. It names no object, because the permission to see the status does not cover that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MissingKey {
    /// A version in this bucket, which may be an old or a kept one.
    ForObject(Bucket),
    /// An unfinished upload to this bucket.
    ForUpload(Bucket),
    /// The store encrypts all new objects, and the server has no key at all.
    ForNewObjects,
}

/// Whether something with this encryption needs a key of the operator that is not among these.
pub(crate) fn lacks_key(keys: Option<&OperatorKeys>, encryption: &Result<Option<Encryption>, S3Error>) -> bool {
    match encryption {
        Ok(None | Some(Encryption { keeper: Keeper::Client, .. })) => false,
        Ok(Some(encryption)) => keys.and_then(|keys| keys.number_of(encryption)).is_none(),
        // A later release has encrypted it in a way that this one does not know.
        Err(_) => true,
    }
}
