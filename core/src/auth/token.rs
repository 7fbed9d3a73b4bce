//! Temporary keys. No server stores them: their session token says what they may do, and their secret follows from it. So they
//! work through every API server, and after a restart.
//!
//! A token is `CONTENT.CODE`, both in base64 for URLs. The content is a JSON object, and the code its HMAC-SHA256. The key of the
//! HMAC is a [random secret of the store](super::identity::Identity::Tokens), so neither the holder nor the root key can make one.

use alloc::format;
use alloc::string::{String, ToString as _};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, Mac as _};
use serde_json::{Value, json};
use sha2::Sha256;

use super::access_key::{AnyKeyId, KeyId, SecretKey};
use super::identity::{SignIn, optional, text, time};
use crate::base::time::WallTime;

/// The longest token, in bytes. It must fit into a request head beside a long key.
pub const MAX_TOKEN_BYTES: usize = 12 * 1024;

/// What a session token says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The id of the temporary key.
    pub id: KeyId,
    /// The user or key whose rights it has.
    pub parent: KeyId,
    /// The [serial](super::identity::User::serial) of that user. `None` for a key.
    pub serial: Option<u64>,
    pub expires: WallTime,
    /// A policy that must allow each request, too.
    pub policy: Option<String>,
    /// The single sign-on that it comes from.
    pub sign_in: Option<SignIn>,
    /// Whether it stands for the user themselves, in a console session and its presigned URLs. No client gets its secret.
    pub is_for_console: bool,
}

impl Token {
    /// The text for the client.
    #[must_use]
    pub fn seal(&self, of_store: &SecretKey) -> String {
        let mut content = self.sign_in.as_ref().map_or_else(|| json!({ "named": null }), SignIn::to_json);
        content["id"] = self.id.as_str().into();
        content["parent"] = self.parent.as_str().into();
        content["serial"] = self.serial.into();
        content["exp"] = self.expires.as_millis().into();
        content["policy"] = self.policy.as_deref().into();
        if self.is_for_console {
            content["console"] = true.into();
        }
        let content = URL_SAFE_NO_PAD.encode(content.to_string());
        let code = code(of_store, &["token", &content]).finalize().into_bytes();
        format!("{content}.{}", URL_SAFE_NO_PAD.encode(code))
    }

    /// `None` unless this store has sealed the text. It may have expired.
    #[must_use]
    pub fn open(sealed: &str, of_store: &SecretKey) -> Option<Self> {
        let (content, sent) = sealed.split_once('.').filter(|_| sealed.len() <= MAX_TOKEN_BYTES)?;
        code(of_store, &["token", content]).verify_slice(&URL_SAFE_NO_PAD.decode(sent).ok()?).ok()?;
        let content: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(content).ok()?).ok()?;
        Some(Self {
            id: text(&content["id"])?,
            parent: text::<AnyKeyId>(&content["parent"])?.0,
            serial: optional(content.get("serial")?, Value::as_u64).ok()?,
            expires: time(&content["exp"])?,
            policy: optional(content.get("policy")?, text).ok()?,
            sign_in: optional(content.get("named")?, |_| SignIn::from_json(&content)).ok()?,
            is_for_console: content["console"] == true,
        })
    }

    /// The secret of the temporary key with this token. It depends on the secret of its parent, so a new one ends all sessions.
    #[must_use]
    pub fn secret(sealed: &str, of_store: &SecretKey, of_parent: &SecretKey) -> SecretKey {
        let code = code(of_store, &["secret", sealed, of_parent.expose()]).finalize().into_bytes();
        SecretKey::new(URL_SAFE_NO_PAD.encode(code).chars().take(40).collect())
    }
}

/// No part has a line break.
fn code(key: &SecretKey, parts: &[&str]) -> Hmac<Sha256> {
    let Ok(code) = Hmac::<Sha256>::new_from_slice(key.expose().as_bytes()) else {
        unreachable!("an HMAC takes keys of every length")
    };
    code.chain_update(parts.join("\n"))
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
            let (id, parent) = ("TEMPORARY".parse().unwrap(), "alice".parse().unwrap());
            let sign_in = Some(SignIn { policies: ["a".parse().unwrap()].into(), claims: None });
            let token = Token { id, parent, serial, expires: WallTime::from_millis(7), policy, sign_in, is_for_console: serial.is_some() };
            let sealed = token.seal(&secret("store"));
            prop_assert_eq!(Token::open(&sealed, &secret("store")), Some(token));
            prop_assert_eq!(Token::open(&sealed, &secret("other")), None);
            let own = Token::secret(&sealed, &secret("store"), &secret("old"));
            prop_assert_ne!(&own, &Token::secret(&sealed, &secret("store"), &secret("new")));
            prop_assert_eq!(Token::open(&sealed, &own), None);
            let (at, mut changed) = (at % sealed.len(), sealed.into_bytes());
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            prop_assert_eq!(Token::open(str::from_utf8(&changed).unwrap(), &secret("store")), None);
        }
    }
}
