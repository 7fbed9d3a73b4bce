//! The signing keys that are derived from a secret for one day.

use alloc::string::String;
use core::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::digest::{Digest, Key, KeyInit};
use hmac::{Hmac, Mac as _};
use sha1::Sha1;
use sha2::Sha256;
use smol_str::SmolStr;

use super::StringToSign;
use crate::auth::access_key::SecretKey;

/// What a signature is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Service {
    S3,
    Sts,
}

impl Service {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Sts => "sts",
        }
    }
}

impl SecretKey {
    /// Whether a client has given this secret. This takes the same time wherever the two texts differ.
    #[must_use]
    pub fn is(&self, given: &str) -> bool {
        let code = keyed::<Hmac<Sha256>, Sha256>(b"comparison");
        let expected = code.clone().chain_update(self.expose().as_bytes()).finalize().into_bytes();
        code.chain_update(given.as_bytes()).verify_slice(&expected).is_ok()
    }
}

/// The scope of a signature: a day, by the clock of the client, and a region.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope {
    /// Year, month and day as eight digits. Zeros for version 2, which has no scopes.
    day: [u8; 8],
    region: SmolStr,
    service: Service,
}

impl Scope {
    /// The scope for signatures of version 2, which are valid on every day and in every region.
    pub const VERSION_2: Self = Self { day: [0; 8], region: SmolStr::new_static(""), service: Service::S3 };

    pub(super) fn new(day: [u8; 8], region: &str) -> Self {
        Self { day, region: SmolStr::new(region), service: Service::S3 }
    }

    pub(super) fn with_service(self, service: Service) -> Self {
        Self { service, ..self }
    }

    /// The region that the client used; empty for version 2.
    #[must_use]
    pub fn region(&self) -> &str {
        &self.region
    }

    pub(super) fn write(&self, into: &mut impl FnMut(&[u8])) {
        into(&self.day);
        into(b"/");
        into(self.region.as_bytes());
        into(b"/");
        into(self.service.as_str().as_bytes());
        into(b"/aws4_request");
    }
}

/// The key that signs the requests of one [`Scope`]. Deriving it takes four times as long as checking a signature, so
/// cache it. A map from access key and scope, cleared from time to time, is enough. Remove the entry when the secret
/// key is disabled.
#[derive(Clone)]
pub struct SigningKey(Code);

#[derive(Clone)]
enum Code {
    V4(Hmac<Sha256>),
    V2(Hmac<Sha1>),
}

impl SigningKey {
    /// Derives the key for this scope.
    #[must_use]
    pub fn derive(secret: &SecretKey, scope: &Scope) -> Self {
        if *scope == Scope::VERSION_2 {
            return Self(Code::V2(keyed::<Hmac<Sha1>, Sha1>(secret.expose().as_bytes())));
        }
        let prefixed = alloc::format!("AWS4{}", secret.expose());
        let mut key = keyed::<Hmac<Sha256>, Sha256>(prefixed.as_bytes());
        for part in [&scope.day[..], scope.region.as_bytes(), scope.service.as_str().as_bytes(), b"aws4_request"] {
            key.update(part);
            key = keyed::<Hmac<Sha256>, Sha256>(&key.finalize().into_bytes());
        }
        Self(Code::V4(key))
    }

    /// Checks the signature of a text, such as the policy of a browser form. The signature consists of 64 lower-case
    /// hexadecimal digits, or is Base64 for version 2. The check takes constant time, wherever the first difference is.
    #[must_use]
    pub fn verify_text(&self, text: &[u8], signature: &str) -> bool {
        match &self.0 {
            Code::V4(code) => crate::base::hex::read::<32>(signature)
                .is_some_and(|signature| code.clone().chain_update(text).verify_slice(&signature).is_ok()),
            Code::V2(code) => STANDARD
                .decode(signature)
                .is_ok_and(|signature| code.clone().chain_update(text).verify_slice(&signature).is_ok()),
        }
    }

    /// Signs a text. The signature is valid only for keys of version 4.
    pub(super) fn sign(&self, text: &StringToSign<'_>) -> [u8; 32] {
        let Code::V4(code) = &self.0 else { return [0; 32] };
        let mut code = code.clone();
        text.write(&mut |bytes| code.update(bytes));
        code.finalize().into_bytes().into()
    }

    pub(super) fn verify(&self, text: &StringToSign<'_>, signature: &[u8; 32]) -> bool {
        let Code::V4(code) = &self.0 else { return false };
        let mut code = code.clone();
        text.write(&mut |bytes| code.update(bytes));
        code.verify_slice(signature).is_ok()
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey(…)")
    }
}

/// The signature of version 2 for this text.
pub(super) fn sign_version_2(secret: &SecretKey, text: &str) -> String {
    STANDARD.encode(keyed::<Hmac<Sha1>, Sha1>(secret.expose().as_bytes()).chain_update(text).finalize().into_bytes())
}

/// An HMAC with this key. If the key is longer than a block, RFC 2104 requires hashing it first.
fn keyed<C: KeyInit, D: Digest>(key: &[u8]) -> C {
    let hashed;
    let key = if key.len() > C::key_size() {
        hashed = D::digest(key);
        &hashed
    } else {
        key
    };
    let mut block = Key::<C>::default();
    block.iter_mut().zip(key).for_each(|(into, byte)| *into = *byte);
    C::new(&block)
}
