//! Calls the providers of single sign-on, and checks their signatures. [`lode_core::auth::openid`] decides what counts.

use std::time::Duration;

use http_types::Method;
use lode_core::auth::openid::{Algorithm, IdToken, PublicKey};
use lode_core::base::address::ServerAddress;
use lode_core::s3_service::{Fetch, Fetched};
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};

use crate::http::client::{ClientLimits, HttpClient, Request};
use crate::tls::Trust;
use crate::tls::external::{ExternalCas, certificates_in};

/// The longest answer of a provider, in bytes.
const ANSWER_BYTES: usize = 1 << 20;

/// The time limit for the name lookup and the connection. Resolvers repeat a lost query after 5 s.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a provider may be silent once it has the request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Some firewalls refuse requests without this header.
const USER_AGENT: &str = "lode";

/// Kubernetes serves its signing keys as the second type.
const ACCEPT: &str = "application/json, application/jwk-set+json";

/// Logins are rare, so no connection is kept, and the files are read each time.
pub(super) async fn fetch(request: Fetch, cas: ExternalCas) -> Result<Fetched, String> {
    let Fetch { url, form, mut authorization, bearer_token_file, ca_file } = request;
    let address = url.port().and_then(|port| format!("{}:{port}", url.host()).parse::<ServerAddress>().ok());
    let address = address.ok_or_else(|| format!("{} is not a valid server address", url.authority))?;
    let limits = ClientLimits {
        connect: CONNECT_TIMEOUT,
        head: RESPONSE_TIMEOUT,
        stall: RESPONSE_TIMEOUT,
        ..ClientLimits::default()
    };
    let mut client = HttpClient::new(limits).through_proxies();
    if url.is_secure {
        client = client.tls(smol::unblock(move || trust(ca_file.as_deref(), &cas)).await?);
    }
    if let Some(file) = bearer_token_file {
        authorization = Some(smol::unblock(move || bearer_authorization(&file)).await?);
    }
    let method = if form.is_some() { Method::Post } else { Method::Get };
    // Providers make their own addresses of the header `Host`, so it must be as in the URL.
    let mut request = Request::new(method, &url.target).host(&url.authority);
    request = request.header("accept", ACCEPT).header("user-agent", USER_AGENT);
    if let Some(form) = &form {
        request = request.header("content-type", "application/x-www-form-urlencoded").body(form.as_bytes());
    }
    if let Some(authorization) = &authorization {
        request = request.header("authorization", authorization);
    }
    let response = client.send(&address, &request).await.map_err(|error| error.to_string())?;
    let status = response.status();
    let location = response.headers().get("location").map(String::from);
    let body = response.read_whole(ANSWER_BYTES).await.map_err(|error| error.to_string())?;
    Ok(Fetched { status, location, body })
}

fn trust(ca_file: Option<&str>, cas: &ExternalCas) -> Result<Trust, String> {
    let trusted = match ca_file {
        Some(file) => certificates_in(file.as_ref())?,
        None => cas.read(),
    };
    Trust::of_external(trusted, "the provider's CA_FILE, such as LODE_OPENID_CA_FILE")
        .map_err(|error| error.to_string())
}

fn bearer_authorization(file: &str) -> Result<String, String> {
    let text = std::fs::read_to_string(file).map_err(|error| format!("cannot read {file}: {error}"))?;
    let token = text.trim();
    // The HTTP client's error about an invalid header could quote the token.
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(format!("{file} must contain one bearer token and nothing else"));
    }
    Ok(format!("Bearer {token}"))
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
