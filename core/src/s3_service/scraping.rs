//! Authenticates Prometheus at MinIO's metrics paths, by the bearer token that `mc admin prometheus generate` prints.
//!
//! That is a JSON Web Token. Its subject is the ID of an access key or a user, and it is signed with their secret.

use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use sha2::Sha512;

use super::auth::Client;
use super::{Login, Request, Service};
use crate::auth::access_key::SecretKey;
use crate::s3::access::denied;
use crate::s3::error::{ErrorCode, S3Error};

#[derive(Deserialize)]
struct TokenHeader {
    alg: String,
}

#[derive(Deserialize)]
struct TokenClaims {
    iss: String,
    sub: String,
    /// In seconds since 1970.
    exp: u64,
}

struct ScrapeToken<'a> {
    claims: TokenClaims,
    signed_text: &'a str,
    signature: Vec<u8>,
}

impl<'a> ScrapeToken<'a> {
    fn read(text: &'a str) -> Option<Self> {
        let (signed_text, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed_text.split_once('.')?;
        let header: TokenHeader = decode(header)?;
        let claims: TokenClaims = decode(claims)?;
        let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
        // The issuer keeps other tokens that were signed with the same secret from being used here.
        (header.alg == "HS512" && claims.iss == "prometheus").then_some(Self { claims, signed_text, signature })
    }

    fn is_signed_with(&self, secret: &SecretKey) -> bool {
        Hmac::<Sha512>::new_from_slice(secret.expose().as_bytes())
            .is_ok_and(|code| code.chain_update(self.signed_text).verify_slice(&self.signature).is_ok())
    }
}

fn decode<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

impl Service {
    /// Checks the request's bearer token, and that its holder may read metrics. As at `/metrics`, every access key may, and a user
    /// needs `admin:Prometheus`. After many failed logins, the failure is delayed.
    ///
    /// # Errors
    /// `AccessDenied`, `SignatureDoesNotMatch`, or `ServiceUnavailable` if the catalog does not answer.
    #[doc(hidden)]
    pub async fn authorize_scrape(&self, request: &Request<'_>) -> Result<Login, S3Error> {
        let bearer = request.authorization().and_then(|value| value.split_once(' '));
        let text = bearer.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|(_, text)| text.trim());
        let token = text
            .and_then(ScrapeToken::read)
            .ok_or_else(|| denied("The metrics need the bearer token that `mc admin prometheus generate` prints."))?;
        let found = match self.find(&token.claims.sub, None).await {
            Err(error) if error.code() == ErrorCode::ServiceUnavailable => return Err(error),
            found => found.ok(),
        };
        let Some(found) = found.filter(|found| found.key().is_enabled && token.is_signed_with(&found.key().secret))
        else {
            let message =
                "The token's access key is unknown or disabled, or has another secret now. Generate a new token.";
            return Err(self
                .refuse(request, S3Error::new(ErrorCode::SignatureDoesNotMatch).with_message(message))
                .await);
        };
        if token.claims.exp <= self.host.time_of_day().as_millis() / 1000 {
            return Err(denied("The token has expired. Generate a new one."));
        }
        let login = self.login_of(&found);
        if login.member.is_some() {
            self.decide_globally(request, Client(Some(&login)), "admin:Prometheus").map_err(denied)?;
        }
        Ok(login)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `mc` has generated this for the access key `minioadmin` with the same secret.
    const TOKEN: &str = "eyJhbGciOiJIUzUxMiIsInR5cCI6IkpXVCJ9.\
        eyJpc3MiOiJwcm9tZXRoZXVzIiwic3ViIjoibWluaW9hZG1pbiIsImV4cCI6NDk1MjY2NzI2NH0.\
        JxWeBrhKRQLhruW_OiMohwZNl5o97VlEgC4qBPpw1JIsehAdju3NoXo7Jt_w6LnCJ_I71Z5Xn2KifA0su3V0_g";

    #[test]
    fn a_token_counts_only_with_its_whole_signature_and_its_secret() {
        let is_signed = |text: &str, secret: &str| {
            ScrapeToken::read(text).is_some_and(|token| token.is_signed_with(&SecretKey::new(secret.into())))
        };
        assert!(is_signed(TOKEN, "minioadmin"));
        assert!(!is_signed(TOKEN, "minioadmim"));
        assert!((0..TOKEN.len()).all(|end| !is_signed(&TOKEN[..end], "minioadmin")));
    }
}
