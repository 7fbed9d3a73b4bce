//! Requests about the access keys of S3 clients, and their answers.
//!
//! The catalog stores the secrets as they are, because signatures can only be checked with them. So anybody who can read
//! the database can use all keys.

use alloc::vec::Vec;

use crate::auth::access_key::{AccessKey, KeyId};

/// A request about access keys. `Debug` prints no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyRequest {
    /// Adds a key. If one with the same ID, secret, name and permissions exists, this succeeds and changes nothing, so the
    /// request can be repeated. Answered by `Done` or `IsTaken`.
    Add(AccessKey),
    /// Enables or disables a key. Answered by `Done` or `NoSuchKey`.
    Enable { id: KeyId, is_enabled: bool },
    /// Deletes a key. Answered by `Done` or `NoSuchKey`.
    Remove { id: KeyId },
    /// Reads all keys, ordered by id, or one. Answered by `Keys`.
    Read { only: Option<KeyId> },
}

/// An answer to a [`KeyRequest`]. `Debug` prints no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyAnswer {
    /// The request was carried out.
    Done,
    /// There is no key with this id.
    NoSuchKey,
    /// There is another key with this id. Nothing was changed.
    IsTaken,
    Keys(Vec<AccessKey>),
}

impl KeyRequest {
    /// Whether the request may change something.
    #[must_use]
    pub const fn writes(&self) -> bool {
        match self {
            Self::Add(_) | Self::Enable { .. } | Self::Remove { .. } => true,
            Self::Read { .. } => false,
        }
    }
}
