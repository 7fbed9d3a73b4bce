//! The person whom an ID token is about, and the ID under which they become a user of the store.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::auth::access_key::KeyId;
use crate::auth::claims::TokenClaims;
use crate::auth::identity::{Label, SignOn};
use crate::base::hex;
use crate::base::time::WallTime;

/// The ID of a single sign-on user is this prefix, followed by the first [`ID_HASH_BYTES`] of a hash in hexadecimal.
const ID_PREFIX: &str = "oidc-";
const ID_HASH_BYTES: usize = 16;

/// What a checked ID token says about its subject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    /// Their ID as a user of this store. It is not derived from their display name, because people can change that.
    pub id: KeyId,
    /// What is stored in their user record.
    pub sign_on: SignOn,
    pub claims: TokenClaims,
    /// The policies that the provider gives them. These need not exist in the store.
    pub policies: BTreeSet<Label>,
    /// When the ID token expires.
    pub expires: WallTime,
}

/// Whether the ID has the form that is reserved for single sign-on users.
#[must_use]
pub fn is_id_of_person(id: &KeyId) -> bool {
    id.as_str().strip_prefix(ID_PREFIX).is_some_and(|hash| hex::read::<ID_HASH_BYTES>(hash).is_some())
}

/// Computes the user ID for a token's subject. Users are stored under this ID, so the result must never change.
pub(crate) fn id_of_person(issuer: Option<&str>, client_id: &str, subject: Option<&str>) -> KeyId {
    // A JSON array keeps the three parts apart, whatever characters they contain.
    let parts = Value::from([issuer, Some(client_id), subject].as_slice()).to_string();
    let hash: [u8; 32] = Sha256::digest(parts).into();
    let mut digits = String::from_utf8_lossy(hex::digits(&hash).as_flattened()).into_owned();
    digits.truncate(2 * ID_HASH_BYTES);
    let Ok(id) = format!("{ID_PREFIX}{digits}").parse() else { unreachable!("hexadecimal digits make an id") };
    id
}
