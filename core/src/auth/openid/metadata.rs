//! What a provider publishes: its discovery document, and the keys with which it signs.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::{Algorithm, Provider};

/// How many keys of a provider count.
const MOST_KEYS: usize = 100;

/// A URL of HTTP or HTTPS, without a user and without a fragment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebUrl {
    pub is_secure: bool,
    /// The host, and the port if the URL has one.
    pub authority: String,
    /// The path and the query.
    pub target: String,
}

impl WebUrl {
    /// `None` if the text is something else.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (scheme, rest) =
            text.split_once("://").filter(|_| text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#'))?;
        let is_secure = ["http", "https"].iter().position(|known| scheme.eq_ignore_ascii_case(known))? == 1;
        let (authority, target) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let is_host = !authority.is_empty()
            && authority.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte));
        let target = if target.is_empty() { "/" } else { target }.to_owned();
        is_host.then(|| Self { is_secure, authority: authority.to_ascii_lowercase(), target })
    }

    /// The host without its port.
    #[must_use]
    pub fn host(&self) -> &str {
        self.authority
            .rsplit_once(':')
            .filter(|(_, port)| !port.ends_with(']'))
            .map_or(&self.authority, |(host, _)| host)
    }

    /// The port, also if it is the usual one. `None` if it is no number.
    #[must_use]
    pub fn port(&self) -> Option<u16> {
        match self.authority.get(self.host().len() + 1..) {
            Some(port) => port.parse().ok(),
            None => Some(if self.is_secure { 443 } else { 80 }),
        }
    }

    /// Whether the server may call `other` because the document at this URL names it. Elsewhere than here, only a certificate for
    /// a name will do. So a document cannot lead it to what else listens in its network.
    fn may_name(&self, other: &Self) -> bool {
        let host = other.host().trim_matches(['[', ']']);
        let is_name = host.parse::<IpAddr>().is_err() && host.trim_end_matches('.').contains('.');
        self.has_origin_of(other) || (other.is_secure && is_name)
    }

    /// Whether both have the same scheme, host and port.
    pub(crate) fn has_origin_of(&self, other: &Self) -> bool {
        self.is_secure == other.is_secure && self.host() == other.host() && self.port() == other.port()
    }

    /// Where the header `Location` leads from here. `None` if it is invalid, or has another scheme, host or port.
    pub(crate) fn redirected_to(&self, location: &str) -> Option<Self> {
        let scheme = if self.is_secure { "https" } else { "http" };
        let path = self.target.split('?').next()?;
        let (directory, _) = path.rsplit_once('/')?;
        let has_scheme = location.split(['/', '?']).next()?.contains(':');
        let absolute = match location.as_bytes() {
            _ if has_scheme => location.to_owned(),
            [b'/', b'/', ..] => format!("{scheme}:{location}"),
            [b'/', ..] => format!("{scheme}://{}{location}", self.authority),
            [b'?', ..] => format!("{scheme}://{}{path}{location}", self.authority),
            _ => format!("{scheme}://{}{directory}/{location}", self.authority),
        };
        Self::read(&absolute).filter(|next| self.has_origin_of(next))
    }
}

impl fmt::Display for WebUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "http{}://{}{}", if self.is_secure { "s" } else { "" }, self.authority, self.target)
    }
}

/// A discovery document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Metadata {
    pub issuer: String,
    pub keys_url: WebUrl,
    /// Providers of tokens for programs have only keys, and none of these three.
    pub authorization_url: Option<WebUrl>,
    pub token_url: Option<WebUrl>,
    pub userinfo_url: Option<WebUrl>,
    pub supported_scopes: Vec<String>,
    /// Whether the secret of the client goes into the form, and not into a header.
    pub wants_secret_in_form: bool,
}

impl Metadata {
    /// Reads the document of this provider. Addresses that its settings replace or leave unused are ignored.
    ///
    /// # Errors
    /// Why it cannot be used.
    pub fn read(text: &[u8], provider: &Provider) -> Result<Self, String> {
        let place = &provider.config_url;
        let document: Value = serde_json::from_slice(text).unwrap_or_default();
        let other = || {
            format!(
                "{place} is not a discovery document: its address usually ends with /.well-known/openid-configuration"
            )
        };
        let url = |name: &str| document[name].as_str().and_then(WebUrl::read);
        let called = |name: &str| match url(name) {
            Some(url) if !place.may_name(&url) => Err(format!(
                "{place} names {url} as its {name}. On another host or port, Lode calls only https:// with a domain name"
            )),
            found => Ok(found),
        };
        let keys_url = match &provider.keys_url {
            Some(url) => url.clone(),
            None => called("jwks_uri")
                .map_err(|why| format!("{why}. Set the provider's JWKS_URI to the address of its signing keys"))?
                .ok_or_else(other)?,
        };
        let scopes = document["scopes_supported"].as_array().into_iter().flatten();
        let methods = document["token_endpoint_auth_methods_supported"].as_array();
        Ok(Self {
            issuer: document["issuer"].as_str().ok_or_else(other)?.to_owned(),
            keys_url,
            authorization_url: url("authorization_endpoint"),
            token_url: called("token_endpoint")?,
            userinfo_url: if provider.asks_userinfo { called("userinfo_endpoint")? } else { None },
            supported_scopes: scopes.filter_map(Value::as_str).map(String::from).collect(),
            wants_secret_in_form: methods
                .is_some_and(|methods| methods.iter().all(|method| method != "client_secret_basic")),
        })
    }
}

/// A public key. The numbers are big-endian.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PublicKey {
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
    /// The uncompressed point.
    P256(Vec<u8>),
    P384(Vec<u8>),
    Ed25519(Vec<u8>),
}

/// The keys of a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SigningKeys(Vec<Published>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Published {
    id: Option<String>,
    /// The one algorithm that the key is for, if the provider says so.
    algorithm: Option<String>,
    key: PublicKey,
}

impl SigningKeys {
    /// Reads a JSON Web Key Set. Keys that are not for signatures, or of an unknown kind, are left out.
    #[must_use]
    pub fn read(text: &[u8]) -> Option<Self> {
        let document: Value = serde_json::from_slice(text).ok()?;
        Some(Self(document["keys"].as_array()?.iter().filter_map(Published::read).take(MOST_KEYS).collect()))
    }

    /// The keys that may have made a signature with this algorithm and this id.
    pub fn fitting<'a>(&'a self, algorithm: Algorithm, id: Option<&'a str>) -> impl Iterator<Item = &'a PublicKey> {
        let fits = move |published: &&Published| {
            id.is_none_or(|id| published.id.as_deref().is_none_or(|own| own == id))
                && published.algorithm.as_deref().is_none_or(|own| Algorithm::named(own) == Some(algorithm))
                && algorithm.fits(&published.key)
        };
        self.0.iter().filter(fits).map(|published| &published.key)
    }
}

impl Published {
    fn read(key: &Value) -> Option<Self> {
        let text = |name: &str| key.get(name).and_then(Value::as_str);
        let bytes = |name: &str| URL_SAFE_NO_PAD.decode(text(name)?.trim_end_matches('=')).ok();
        // Some providers write a zero before a number, as Java does.
        let number = |name: &str| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect());
        let point = || Some([alloc::vec![4], bytes("x")?, bytes("y")?].concat());
        let key = match (text("kty").filter(|_| text("use").is_none_or(|purpose| purpose == "sig"))?, text("crv")) {
            ("RSA", _) => PublicKey::Rsa { modulus: number("n")?, exponent: number("e")? },
            ("EC", Some("P-256")) => PublicKey::P256(point()?),
            ("EC", Some("P-384")) => PublicKey::P384(point()?),
            ("OKP", Some("Ed25519")) => PublicKey::Ed25519(bytes("x")?),
            _ => return None,
        };
        Some(Self { id: text("kid").map(String::from), algorithm: text("alg").map(String::from), key })
    }
}
