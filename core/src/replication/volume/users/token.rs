//! Checks the signature of a service account's session token, which is a JSON Web Token.
//!
//! Until March 2022, MinIO signed the token with the root password. Changing that password therefore revokes such an account,
//! although its file stays.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha512;

use crate::replication::volume::decrypt::Secrets;

pub(super) fn is_signed_with(token: &str, secret: &str) -> bool {
    let Some((signed_text, signature)) = token.rsplit_once('.') else { return false };
    let Ok(signature) = URL_SAFE_NO_PAD.decode(signature) else { return false };
    let Ok(code) = Hmac::<Sha512>::new_from_slice(secret.as_bytes()) else { return false };
    !secret.is_empty() && code.chain_update(signed_text).verify_slice(&signature).is_ok()
}

pub(super) fn is_signed_by_root(token: &str, secrets: &Secrets) -> bool {
    let mut rest = secrets.root_password.as_deref().unwrap_or_default();
    // The text is `USER:PASSWORD`, and the user's name may have colons too.
    while let Some((_, password)) = rest.split_once(':') {
        if is_signed_with(token, password) {
            return true;
        }
        rest = password;
    }
    false
}
