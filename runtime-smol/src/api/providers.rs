//! Calls the providers of single sign-on, and checks their signatures. [`lode_core::auth::openid`] decides what counts.

use http_types::Method;
use lode_core::auth::openid::{Algorithm, IdToken, PublicKey};
use lode_core::base::address::ServerAddress;
use lode_core::s3_service::Fetch;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};

use crate::http::client::{ClientLimits, HttpClient, Request};
use crate::tls::Trust;

/// The longest answer of a provider, in bytes.
const ANSWER_BYTES: usize = 1 << 20;

/// Returns the status and the body of the answer. Logins are rare, so no connection is kept.
pub(super) async fn fetch(Fetch { url, form, authorization }: Fetch) -> Result<(u16, Vec<u8>), String> {
    let address = url.port().and_then(|port| format!("{}:{port}", url.host()).parse::<ServerAddress>().ok());
    let address = address.ok_or_else(|| format!("{} is not a valid server address", url.authority))?;
    let mut client = HttpClient::new(ClientLimits::default());
    if url.is_secure {
        client = client.tls(smol::unblock(Trust::of_system).await.map_err(|error| error.to_string())?);
    }
    let method = if form.is_some() { Method::Post } else { Method::Get };
    // Providers make their own addresses of the header `Host`, so it must be as in the URL.
    let mut request = Request::new(method, &url.target).host(&url.authority).header("accept", "application/json");
    if let Some(form) = &form {
        request = request.header("content-type", "application/x-www-form-urlencoded").body(form.as_bytes());
    }
    if let Some(authorization) = &authorization {
        request = request.header("authorization", authorization);
    }
    let response = client.send(&address, &request).await.map_err(|error| error.to_string())?;
    Ok((response.status(), response.read_whole(ANSWER_BYTES).await.map_err(|error| error.to_string())?))
}

/// Whether this key has made the signature. Keys for RSA count from 2,048 bits on.
pub(super) fn has_signed(key: &PublicKey, token: &IdToken<'_>) -> bool {
    let (signed, proof) = (token.signed.as_bytes(), &token.signature[..]);
    let by_rsa = |parameters| matches!(key, PublicKey::Rsa { modulus: n, exponent: e } if RsaPublicKeyComponents { n, e }.verify(parameters, signed, proof).is_ok());
    let by_curve = |curve: &'static dyn VerificationAlgorithm, point: &[u8]| {
        UnparsedPublicKey::new(curve, point).verify(signed, proof).is_ok()
    };
    match token.algorithm {
        Algorithm::Rs256 => by_rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        Algorithm::Rs384 => by_rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        Algorithm::Rs512 => by_rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        Algorithm::Ps256 => by_rsa(&signature::RSA_PSS_2048_8192_SHA256),
        Algorithm::Ps384 => by_rsa(&signature::RSA_PSS_2048_8192_SHA384),
        Algorithm::Ps512 => by_rsa(&signature::RSA_PSS_2048_8192_SHA512),
        Algorithm::Es256 => {
            matches!(key, PublicKey::P256(point) if by_curve(&signature::ECDSA_P256_SHA256_FIXED, point))
        }
        Algorithm::Es384 => {
            matches!(key, PublicKey::P384(point) if by_curve(&signature::ECDSA_P384_SHA384_FIXED, point))
        }
        Algorithm::Ed25519 => matches!(key, PublicKey::Ed25519(point) if by_curve(&signature::ED25519, point)),
    }
}
