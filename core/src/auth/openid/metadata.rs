//! A provider's discovery document, which names its endpoints.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Deserialize;
use serde_json::Value;

use super::{Provider, WebUrl};
use crate::base::json::{self, or_default};

/// What Lode uses from a discovery document.
///
/// A provider that only issues tokens to applications has signing keys, but none of the three optional URLs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Metadata {
    /// The claim `iss` of each ID token must be equal to this.
    pub issuer: String,
    /// The address of the [signing keys](super::SigningKeys).
    pub keys_url: WebUrl,
    /// Where a browser is sent to sign in.
    pub authorization_url: Option<WebUrl>,
    /// Where the server exchanges an authorization code for an ID token.
    pub token_url: Option<WebUrl>,
    /// Where the server asks for further claims. It is `None` unless the provider's settings ask for them.
    pub userinfo_url: Option<WebUrl>,
    pub supported_scopes: Vec<String>,
    /// Whether the client secret goes into the request's form, instead of the header `Authorization`.
    pub wants_secret_in_form: bool,
}

/// The document as the provider sends it. A field of the wrong type counts as missing.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Document {
    #[serde(deserialize_with = "or_default")]
    issuer: Option<String>,
    #[serde(deserialize_with = "or_default")]
    jwks_uri: String,
    #[serde(deserialize_with = "or_default")]
    authorization_endpoint: String,
    #[serde(deserialize_with = "or_default")]
    token_endpoint: String,
    #[serde(deserialize_with = "or_default")]
    userinfo_endpoint: String,
    #[serde(deserialize_with = "or_default")]
    scopes_supported: Vec<Value>,
    #[serde(deserialize_with = "or_default")]
    token_endpoint_auth_methods_supported: Option<Vec<Value>>,
}

impl Metadata {
    /// Reads this provider's document. Addresses that the provider's settings replace or leave unused are ignored.
    ///
    /// # Errors
    /// If the text is not a discovery document, or names an address that the server must not call.
    pub fn read(text: &[u8], provider: &Provider) -> Result<Self, String> {
        let document_url = &provider.config_url;
        let not_a_document = || {
            format!(
                "{document_url} is not a discovery document: its address usually ends with /.well-known/openid-configuration"
            )
        };
        // Anything but a JSON object is read as an empty document, which then fails for lack of its required fields.
        let value: Value = serde_json::from_slice(text).unwrap_or_default();
        let document: Document = json::read(&value).unwrap_or_default();

        let keys_url = match &provider.keys_url {
            Some(url) => url.clone(),
            None => url_to_call(document_url, "jwks_uri", &document.jwks_uri)
                .map_err(|reason| format!("{reason}. Set the provider's JWKS_URI to the address of its signing keys"))?
                .ok_or_else(not_a_document)?,
        };
        let issuer = document.issuer.ok_or_else(not_a_document)?;
        let token_url = url_to_call(document_url, "token_endpoint", &document.token_endpoint)?;
        let userinfo_url = if provider.asks_userinfo {
            url_to_call(document_url, "userinfo_endpoint", &document.userinfo_endpoint)?
        } else {
            None
        };
        // The standard makes `client_secret_basic` the default for a provider that lists no methods.
        let accepts_secret_in_header = document
            .token_endpoint_auth_methods_supported
            .is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"));
        Ok(Self {
            issuer,
            keys_url,
            // Only browsers go to this address, so it may be anywhere.
            authorization_url: WebUrl::read(&document.authorization_endpoint),
            token_url,
            userinfo_url,
            supported_scopes: document.scopes_supported.iter().filter_map(Value::as_str).map(String::from).collect(),
            wants_secret_in_form: !accepts_secret_in_header,
        })
    }
}

/// Reads a field with a URL that the server itself will call. Returns `None` if the text is not a URL.
///
/// A document must not be able to direct the server to other services in the server's network. The URL must therefore have the
/// document's own origin, or use HTTPS with a domain name, so that whoever answers needs a certificate for that name.
fn url_to_call(document_url: &WebUrl, field: &str, text: &str) -> Result<Option<WebUrl>, String> {
    let Some(url) = WebUrl::read(text) else { return Ok(None) };
    if document_url.has_same_origin(&url) || (url.is_secure && is_domain_name(url.host())) {
        Ok(Some(url))
    } else {
        Err(format!(
            "{document_url} names {url} as its {field}. On another host or port, Lode calls only https:// with a domain name"
        ))
    }
}

/// Whether this host has a top-level domain. Those begin with a letter, unlike the last part of an IP address in any notation that
/// resolvers accept, such as `127.1` or `127.0x1`.
fn is_domain_name(host: &str) -> bool {
    let Some((_, top_level)) = host.trim_end_matches('.').rsplit_once('.') else { return false };
    top_level.starts_with(|first: char| first.is_ascii_alphabetic())
}
