//! The settings of providers, from variables with MinIO's names.

use alloc::borrow::ToOwned as _;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha1::{Digest as _, Sha1};
use sha2::Sha256;

use super::WebUrl;
use crate::auth::access_key::SecretKey;
use crate::auth::identity::Label;

/// Ours come last, and win.
const PREFIXES: [&str; 2] = ["MINIO_IDENTITY_OPENID_", "LODE_OPENID_"];

/// The address of the console. Ours comes first, and wins.
const CONSOLE_URLS: [&str; 2] = ["LODE_CONSOLE_URL", "MINIO_BROWSER_REDIRECT_URL"];

/// What follows the prefix. A name that begins like another one comes before it. `_NAME` may follow, for further providers.
const SETTINGS: [&str; 15] = [
    "CONFIG_URL",
    "JWKS_URI",
    "CA_FILE",
    "BEARER_TOKEN_FILE",
    "CLIENT_ID",
    "CLIENT_SECRET",
    "CLAIM_NAME",
    "CLAIM_PREFIX",
    "CLAIM_USERINFO",
    "ROLE_POLICY",
    "SCOPES",
    "DISPLAY_NAME",
    "REDIRECT_URI_DYNAMIC",
    "REDIRECT_URI",
    "ENABLE",
];

/// A provider, and this store as its client. `Debug` prints no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provider {
    /// The suffix of its variables; `_` if they have none.
    pub name: String,
    pub display_name: String,
    /// Where its discovery document is.
    pub config_url: WebUrl,
    /// Replaces the `jwks_uri` of that document.
    pub keys_url: Option<WebUrl>,
    /// The file with the only CAs to trust for this provider.
    pub ca_file: Option<String>,
    /// The file with the token that the provider requires for its discovery document and its signing keys.
    pub bearer_token_file: Option<String>,
    pub client_id: String,
    pub client_secret: Option<SecretKey>,
    /// The claim that names the policies of a user, unless the provider has a role.
    pub claim_name: String,
    /// The policies of all its users.
    pub role: Option<BTreeSet<Label>>,
    /// Whether the claims of its endpoint `userinfo` count, too.
    pub asks_userinfo: bool,
    /// With spaces between them.
    pub scopes: String,
    /// Whether the operator has chosen them.
    pub are_scopes_set: bool,
    pub redirect: Redirect,
}

/// Where the provider sends a browser back to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Redirect {
    /// The console cannot use this provider.
    Unset,
    To(String),
    /// To the page that has begun the login. The provider accepts only addresses that are registered there.
    ToOrigin,
}

impl Provider {
    /// Whether this variable is one that [`all_of`](Self::all_of) reads.
    #[must_use]
    pub fn reads(variable: &str) -> bool {
        CONSOLE_URLS.contains(&variable) || PREFIXES.iter().any(|prefix| setting_of(variable, prefix).is_some())
    }

    /// The providers that these variables describe.
    ///
    /// # Errors
    /// What is wrong, with the name of the variable and without its value.
    pub fn all_of(variables: &BTreeMap<String, String>) -> Result<Vec<Self>, String> {
        let set = || variables.iter().map(|(name, value)| (name, value.trim())).filter(|(_, value)| !value.is_empty());
        let mut all: BTreeMap<&str, Given<'_>> = BTreeMap::new();
        for prefix in PREFIXES {
            for (variable, value) in set() {
                if let Some((setting, name)) = setting_of(variable, prefix) {
                    all.entry(name).or_default().0.insert(setting, (variable, value));
                } else if prefix == "LODE_OPENID_" && variable.starts_with(prefix) {
                    return Err(format!(
                        "{variable} is unknown: after LODE_OPENID_, write one of {}",
                        SETTINGS.join(", ")
                    ));
                }
            }
        }
        let console = CONSOLE_URLS.iter().find_map(|wanted| set().find(|(name, _)| name == wanted)).map(|(_, url)| url);
        let mut providers = Vec::new();
        for (name, given) in all {
            if given.switch("ENABLE")? != Some(false)
                && given.0.keys().any(|setting| setting.starts_with("CLIENT") || *setting == "CONFIG_URL")
            {
                providers.push(Self::of(name, &given, console)?);
            }
        }
        Ok(providers)
    }

    fn of(name: &str, given: &Given<'_>, console: Option<&str>) -> Result<Self, String> {
        let needed = |setting: &str| {
            let other = given.0.values().next().map_or("", |(variable, _)| variable);
            given
                .0
                .get(setting)
                .copied()
                .ok_or_else(|| format!("{other} is set, so the {setting} of that provider is needed, too"))
        };
        let (variable, url) = needed("CONFIG_URL")?;
        let config_url = WebUrl::read(url).ok_or_else(|| {
            format!("{variable} is invalid: write it like https://login.example.org/.well-known/openid-configuration")
        })?;
        let keys_url = given.url("JWKS_URI")?;
        let is_secure = config_url.is_secure && keys_url.as_ref().is_none_or(|url| url.is_secure);
        if let Some((variable, _)) = given.0.get("BEARER_TOKEN_FILE")
            && !is_secure
        {
            return Err(format!("{variable} is set, so that provider's CONFIG_URL and JWKS_URI must use https://"));
        }
        let role = given
            .0
            .get("ROLE_POLICY")
            .map(|(variable, names)| Label::all_in(names).map_err(|error| format!("{variable} is invalid: {error}")));
        let scopes = given.text("SCOPES").unwrap_or("profile email").split([',', ' ']);
        let scopes: Vec<_> =
            ["openid"].into_iter().chain(scopes.filter(|scope| !matches!(*scope, "" | "openid"))).collect();
        let redirect = match (given.switch("REDIRECT_URI_DYNAMIC")?, given.text("REDIRECT_URI"), console) {
            (Some(true), _, _) => Redirect::ToOrigin,
            (_, Some(uri), _) => Redirect::To(uri.to_owned()),
            (_, None, Some(console)) => Redirect::To(format!("{}/oauth_callback", console.trim_end_matches('/'))),
            (_, None, None) => Redirect::Unset,
        };
        Ok(Self {
            name: name.to_owned(),
            display_name: given
                .text("DISPLAY_NAME")
                .unwrap_or(if name == "_" { "single sign-on" } else { name })
                .to_owned(),
            config_url,
            keys_url,
            ca_file: given.text("CA_FILE").map(String::from),
            bearer_token_file: given.text("BEARER_TOKEN_FILE").map(String::from),
            client_id: needed("CLIENT_ID")?.1.to_owned(),
            client_secret: given.text("CLIENT_SECRET").map(|secret| SecretKey::new(secret.to_owned())),
            claim_name: [given.text("CLAIM_PREFIX").unwrap_or(""), given.text("CLAIM_NAME").unwrap_or("policy")]
                .concat(),
            role: role.transpose()?,
            asks_userinfo: given.switch("CLAIM_USERINFO")? == Some(true),
            scopes: scopes.join(" "),
            are_scopes_set: given.text("SCOPES").is_some(),
            redirect,
        })
    }

    /// Its scopes, and by default the one that is named like the claim with the policies, if that is `supported`. Dex and Authelia
    /// send the claim `groups` only for the scope `groups`. Other supported scopes are left out, because Keycloak lists those
    /// of all its clients, and refuses them for any other.
    pub(crate) fn scopes_with_claim(&self, supported: &[String]) -> String {
        let is_wanted = !self.are_scopes_set && self.role.is_none() && supported.contains(&self.claim_name);
        let is_missing = self.scopes.split(' ').all(|scope| scope != self.claim_name);
        if is_wanted && is_missing { format!("{} {}", self.scopes, self.claim_name) } else { self.scopes.clone() }
    }

    /// The bearer token goes only to servers that the operator has named, and not to those in a discovery document.
    pub(crate) fn bearer_token_file_for(&self, url: &WebUrl) -> Option<&str> {
        let is_named = self.keys_url.iter().chain([&self.config_url]).any(|named| named.has_origin_of(url));
        self.bearer_token_file.as_deref().filter(|_| is_named)
    }

    /// The ARN by which clients ask for its role, if it has one. MinIO has the same, but with its region.
    #[must_use]
    pub fn role_arn(&self) -> Option<String> {
        self.role.as_ref().map(|_| format!("arn:minio:iam:::role/{}", self.role_id()))
    }

    /// Whether this ARN names its role, in any region.
    #[must_use]
    pub fn has_role(&self, arn: &str) -> bool {
        self.role.is_some() && arn.split_once(":role/").is_some_and(|(_, id)| id == self.role_id())
    }

    /// A digest of the settings that decide who can sign in, and with which policies. Users' records store it, so any change to
    /// this function suspends all of them.
    pub(crate) fn settings_digest(&self) -> String {
        let source_of_policies = match &self.role {
            Some(role) => format!("role {}", role.iter().map(Label::as_str).collect::<Vec<_>>().join(",")),
            None => format!("claim {}", self.claim_name),
        };
        URL_SAFE_NO_PAD.encode(Sha256::digest(format!("{}\n{}\n{source_of_policies}", self.config_url, self.client_id)))
    }

    fn role_id(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha1::digest(&self.client_id))
    }
}

/// The variable and the value of each setting of one provider.
#[derive(Default)]
struct Given<'a>(BTreeMap<&'static str, (&'a str, &'a str)>);

impl<'a> Given<'a> {
    fn text(&self, setting: &str) -> Option<&'a str> {
        self.0.get(setting).map(|(_, value)| *value)
    }

    fn url(&self, setting: &str) -> Result<Option<WebUrl>, String> {
        let Some((variable, value)) = self.0.get(setting) else { return Ok(None) };
        WebUrl::read(value).map(Some).ok_or_else(|| format!("{variable} is invalid: write it like https://HOST/PATH"))
    }

    fn switch(&self, setting: &str) -> Result<Option<bool>, String> {
        let Some((variable, value)) = self.0.get(setting) else { return Ok(None) };
        match value.to_ascii_lowercase().as_str() {
            "on" | "true" | "1" | "enabled" => Ok(Some(true)),
            "off" | "false" | "0" | "disabled" => Ok(Some(false)),
            _ => Err(format!("{variable} is invalid: write on or off")),
        }
    }
}

/// The setting, and the name of its provider.
fn setting_of<'a>(variable: &'a str, prefix: &str) -> Option<(&'static str, &'a str)> {
    let rest = variable.strip_prefix(prefix)?;
    SETTINGS.into_iter().find_map(|setting| match rest.strip_prefix(setting)? {
        "" => Some((setting, "_")),
        suffix => Some((setting, suffix.strip_prefix('_')?)),
    })
}
