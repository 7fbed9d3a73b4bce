//! The session tokens of temporary access keys.
//!
//! No server stores a temporary access key. Its session token says what it may do, and its secret is computed from the token. It
//! therefore works through every API server, and after a restart.
//!
//! A token is `CONTENT.SIGNATURE`, both in URL-safe base64. The content is a JSON object, and the signature is an HMAC-SHA256 of
//! it. The key of the HMAC is the [store's random secret](super::identity::Identity::Tokens), so not even somebody who has the
//! root key can forge a token. The content is not encrypted: whoever has the token can read it.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::ops::Not;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::Sha256;

use super::access_key::{AnyKeyId, KeyId, SecretKey};
use super::identity::{SignIn, StoredSignIn};
use crate::base::json::{self, FieldError, or_default};
use crate::base::time::WallTime;

/// The maximum length of a token. It must fit into the head of a request together with a long object key.
pub const MAX_TOKEN_BYTES: usize = 12 * 1024;

/// The length of a temporary access key's secret.
const SECRET_CHARACTERS: usize = 40;

/// What a session token says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The ID of the temporary access key.
    pub id: KeyId,
    /// The user or access key whose permissions it has.
    pub parent: KeyId,
    /// The parent's [serial](super::identity::User::serial), or `None` if the parent is an access key.
    pub serial: Option<u64>,
    pub expires: WallTime,
    /// The text of a policy that must allow each request, in addition to the parent's permissions.
    pub policy: Option<String>,
    /// What the sign-in has granted, if the token comes from single sign-on.
    pub sign_in: Option<SignIn>,
    /// Whether the token stands for the user themselves, in a console session and its presigned URLs. No client gets its secret.
    pub is_for_console: bool,
}

impl Token {
    /// Encodes and signs the token, and returns the text for the client.
    #[must_use]
    pub fn seal(&self, store_secret: &SecretKey) -> String {
        let content = json::to_value(&Content::new(self)).to_string();
        let encoded_content = URL_SAFE_NO_PAD.encode(content);
        let signature = hmac(store_secret, &["token", &encoded_content]).finalize().into_bytes();
        format!("{encoded_content}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    /// Verifies and decodes a token. Returns `None` unless this store has sealed it. The caller must check whether it has
    /// expired.
    #[must_use]
    pub fn open(sealed: &str, store_secret: &SecretKey) -> Option<Self> {
        if sealed.len() > MAX_TOKEN_BYTES {
            return None;
        }
        let (encoded_content, encoded_signature) = sealed.split_once('.')?;
        let signature = URL_SAFE_NO_PAD.decode(encoded_signature).ok()?;
        hmac(store_secret, &["token", encoded_content]).verify_slice(&signature).ok()?;

        let text = URL_SAFE_NO_PAD.decode(encoded_content).ok()?;
        let value: Value = serde_json::from_slice(&text).ok()?;
        let content: Content = json::read(&value).ok()?;
        content.into_token().ok()
    }

    /// Computes the secret of the temporary access key with this token. It depends on the parent's secret, so changing that
    /// secret ends all of the parent's sessions.
    #[must_use]
    pub fn secret(sealed: &str, store_secret: &SecretKey, parent_secret: &SecretKey) -> SecretKey {
        let hash = hmac(store_secret, &["secret", sealed, parent_secret.expose()]).finalize().into_bytes();
        SecretKey::new(URL_SAFE_NO_PAD.encode(hash).chars().take(SECRET_CHARACTERS).collect())
    }
}

/// Starts an HMAC of these parts. The first part names the purpose, so that a token's signature, which clients see, is never also
/// a secret. Line breaks separate the parts, which is unambiguous because no part contains one.
fn hmac(key: &SecretKey, parts: &[&str]) -> Hmac<Sha256> {
    let Ok(hmac) = Hmac::<Sha256>::new_from_slice(key.expose().as_bytes()) else {
        unreachable!("an HMAC takes keys of every length")
    };
    hmac.chain_update(parts.join("\n"))
}

/// The JSON object in a token. A field with `Option::deserialize` may be null, but must not be missing. One with `or_default` is
/// read as its default if it has the wrong type.
#[derive(Serialize, Deserialize)]
struct Content {
    id: String,
    parent: String,
    #[serde(deserialize_with = "Option::deserialize")]
    serial: Option<u64>,
    /// In milliseconds since 1970.
    #[serde(rename = "exp")]
    expires: u64,
    #[serde(deserialize_with = "Option::deserialize")]
    policy: Option<String>,
    /// The names of the policies that the sign-in has granted. This is null if the token does not come from single sign-on.
    #[serde(rename = "named", deserialize_with = "Option::deserialize")]
    sign_in_policies: Option<Vec<String>>,
    /// With a sign-in, this is always written, if only as null. Without one, it is neither written nor checked.
    #[serde(rename = "claims", skip_serializing_if = "Option::is_none")]
    sign_in_claims: Option<Value>,
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Not::not")]
    console: bool,
}

impl Content {
    fn new(token: &Token) -> Self {
        let sign_in = token.sign_in.as_ref().map(StoredSignIn::new);
        Self {
            id: token.id.to_string(),
            parent: token.parent.to_string(),
            serial: token.serial,
            expires: token.expires.as_millis(),
            policy: token.policy.clone(),
            sign_in_claims: sign_in.as_ref().map(|sign_in| json::to_value(&sign_in.claims)),
            sign_in_policies: sign_in.map(|sign_in| sign_in.policies),
            console: token.is_for_console,
        }
    }

    fn into_token(self) -> Result<Token, FieldError> {
        // The parent may be the root key, whose ID can have characters that other IDs cannot.
        let AnyKeyId(parent) = json::parse_field("parent", &self.parent)?;
        let sign_in = match self.sign_in_policies {
            Some(policies) => {
                let claims = self.sign_in_claims.as_ref().map(json::read).transpose()?;
                Some(StoredSignIn { policies, claims }.into_sign_in()?)
            }
            None => None,
        };
        Ok(Token {
            id: json::parse_field("id", &self.id)?,
            parent,
            serial: self.serial,
            expires: WallTime::from_millis(self.expires),
            policy: self.policy,
            sign_in,
            is_for_console: self.console,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn secret(text: &str) -> SecretKey {
        SecretKey::new(text.into())
    }

    proptest! {
        #[test]
        fn only_the_unchanged_token_of_this_store_opens(policy in proptest::option::of(".{0,40}"), serial: Option<u64>, at: usize) {
            let id = "TEMPORARY".parse().unwrap();
            let parent = "alice".parse().unwrap();
            let sign_in = Some(SignIn { policies: ["a".parse().unwrap()].into(), claims: None });
            let token = Token { id, parent, serial, expires: WallTime::from_millis(7), policy, sign_in, is_for_console: serial.is_some() };
            let sealed = token.seal(&secret("store"));
            prop_assert_eq!(Token::open(&sealed, &secret("store")), Some(token));
            prop_assert_eq!(Token::open(&sealed, &secret("other")), None);
            let own = Token::secret(&sealed, &secret("store"), &secret("old"));
            prop_assert_ne!(&own, &Token::secret(&sealed, &secret("store"), &secret("new")));
            prop_assert_eq!(Token::open(&sealed, &own), None);
            let at = at % sealed.len();
            let mut changed = sealed.into_bytes();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            prop_assert_eq!(Token::open(str::from_utf8(&changed).unwrap(), &secret("store")), None);
        }
    }
}
