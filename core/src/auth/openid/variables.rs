//! Reads the settings of providers from environment variables, which have MinIO's names or the prefix `LODE_OPENID_`.
//!
//! Values can be secret, so error messages name a variable and never quote its value.

use alloc::borrow::ToOwned as _;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Provider, Redirect, WebUrl};
use crate::auth::access_key::SecretKey;
use crate::auth::identity::Label;
use crate::auth::variables::{DEFAULT_NAME, SettingAndName, parse_switch};

const LODE_PREFIX: &str = "LODE_OPENID_";

/// If a setting is given with both prefixes, the later one wins.
const PREFIXES: [&str; 2] = ["MINIO_IDENTITY_OPENID_", LODE_PREFIX];

/// The variables with the console's address. The first one that is set wins.
const CONSOLE_URLS: [&str; 2] = ["LODE_CONSOLE_URL", "MINIO_BROWSER_REDIRECT_URL"];

/// What can follow the prefix. A further suffix `_NAME` names the provider, if there are several. The first match wins, so
/// `REDIRECT_URI_DYNAMIC` must come before `REDIRECT_URI`, or `DYNAMIC` would be read as a provider's name.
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

impl Provider {
    /// Whether [`from_variables`](Self::from_variables) reads the variable with this name.
    #[must_use]
    pub fn reads(variable: &str) -> bool {
        let is_setting = |prefix: &&str| {
            variable.strip_prefix(*prefix).is_some_and(|rest| SettingAndName::split(rest, &SETTINGS).is_some())
        };
        CONSOLE_URLS.contains(&variable) || PREFIXES.iter().any(is_setting)
    }

    /// Returns the providers that these variables describe. An empty variable counts as unset.
    ///
    /// # Errors
    /// A message that names the wrong variable, and does not quote its value.
    pub fn from_variables(variables: &BTreeMap<String, String>) -> Result<Vec<Self>, String> {
        let set_variables: Vec<_> = variables
            .iter()
            .map(|(name, value)| Variable { name, value: value.trim() })
            .filter(|variable| !variable.value.is_empty())
            .collect();
        let console_url = CONSOLE_URLS
            .iter()
            .find_map(|name| set_variables.iter().find(|variable| variable.name == *name))
            .map(|variable| variable.value);

        let mut providers = Vec::new();
        for (name, settings) in group_by_provider(&set_variables)? {
            let is_turned_off = settings.switch("ENABLE")? == Some(false);
            if !is_turned_off && settings.describes_provider() {
                providers.push(settings.to_provider(name, console_url)?);
            }
        }
        Ok(providers)
    }

    #[deprecated(note = "use `Provider::from_variables`")]
    pub fn all_of(variables: &BTreeMap<String, String>) -> Result<Vec<Self>, String> {
        Self::from_variables(variables)
    }
}

#[derive(Clone, Copy)]
struct Variable<'a> {
    name: &'a str,
    value: &'a str,
}

/// Returns the settings of each provider, by the provider's name.
fn group_by_provider<'a>(variables: &[Variable<'a>]) -> Result<BTreeMap<&'a str, Settings<'a>>, String> {
    let mut providers: BTreeMap<&str, Settings<'_>> = BTreeMap::new();
    for prefix in PREFIXES {
        for variable in variables {
            let Some(rest) = variable.name.strip_prefix(prefix) else { continue };
            if let Some(SettingAndName { setting, name }) = SettingAndName::split(rest, &SETTINGS) {
                providers.entry(name).or_default().variables.insert(setting, *variable);
            } else if prefix == LODE_PREFIX {
                // MinIO has settings that Lode lacks, so an unknown name is a mistake only after our own prefix.
                let known = SETTINGS.join(", ");
                return Err(format!("{} is unknown: after {LODE_PREFIX}, write one of {known}", variable.name));
            }
        }
    }
    Ok(providers)
}

/// The settings of one provider.
#[derive(Default)]
struct Settings<'a> {
    /// The keys are from [`SETTINGS`].
    variables: BTreeMap<&'static str, Variable<'a>>,
}

impl<'a> Settings<'a> {
    /// Other settings, such as a display name, are ignored if they are all that is set.
    fn describes_provider(&self) -> bool {
        ["CONFIG_URL", "CLIENT_ID", "CLIENT_SECRET"].iter().any(|setting| self.variables.contains_key(setting))
    }

    fn to_provider(&self, name: &str, console_url: Option<&str>) -> Result<Provider, String> {
        let config_url = self.config_url()?;
        let keys_url = self.keys_url()?;
        // The bearer token is sent to these two addresses, and must not travel unencrypted.
        let is_secure = config_url.is_secure && keys_url.as_ref().is_none_or(|url| url.is_secure);
        if let Some(Variable { name, .. }) = self.variables.get("BEARER_TOKEN_FILE")
            && !is_secure
        {
            return Err(format!("{name} is set, so that provider's CONFIG_URL and JWKS_URI must use https://"));
        }
        let redirect = self.redirect(console_url)?;
        let default_display_name = if name == DEFAULT_NAME { "single sign-on" } else { name };
        let claim_prefix = self.text("CLAIM_PREFIX").unwrap_or("");
        let claim_name = self.text("CLAIM_NAME").unwrap_or("policy");
        Ok(Provider {
            name: name.to_owned(),
            display_name: self.text("DISPLAY_NAME").unwrap_or(default_display_name).to_owned(),
            config_url,
            keys_url,
            ca_file: self.text("CA_FILE").map(String::from),
            bearer_token_file: self.text("BEARER_TOKEN_FILE").map(String::from),
            client_id: self.required("CLIENT_ID")?.value.to_owned(),
            client_secret: self.text("CLIENT_SECRET").map(|secret| SecretKey::new(secret.to_owned())),
            claim_name: format!("{claim_prefix}{claim_name}"),
            role: self.role()?,
            asks_userinfo: self.switch("CLAIM_USERINFO")? == Some(true),
            scopes: self.scopes(),
            are_scopes_set: self.text("SCOPES").is_some(),
            redirect,
        })
    }

    fn config_url(&self) -> Result<WebUrl, String> {
        let Variable { name, value } = self.required("CONFIG_URL")?;
        WebUrl::read(value).ok_or_else(|| {
            format!("{name} is invalid: write it like https://login.example.org/.well-known/openid-configuration")
        })
    }

    fn keys_url(&self) -> Result<Option<WebUrl>, String> {
        let Some(Variable { name, value }) = self.variables.get("JWKS_URI") else { return Ok(None) };
        WebUrl::read(value).map(Some).ok_or_else(|| format!("{name} is invalid: write it like https://HOST/PATH"))
    }

    fn role(&self) -> Result<Option<BTreeSet<Label>>, String> {
        let Some(Variable { name, value }) = self.variables.get("ROLE_POLICY") else { return Ok(None) };
        Label::all_in(value).map(Some).map_err(|error| format!("{name} is invalid: {error}"))
    }

    /// OpenID Connect requires the scope `openid`, so it is always included.
    fn scopes(&self) -> String {
        let listed = self.text("SCOPES").unwrap_or("profile email").split([',', ' ']);
        let mut scopes = Vec::from(["openid"]);
        scopes.extend(listed.filter(|scope| !matches!(*scope, "" | "openid")));
        scopes.join(" ")
    }

    fn redirect(&self, console_url: Option<&str>) -> Result<Redirect, String> {
        Ok(if self.switch("REDIRECT_URI_DYNAMIC")? == Some(true) {
            Redirect::ToOrigin
        } else if let Some(uri) = self.text("REDIRECT_URI") {
            Redirect::To(uri.to_owned())
        } else if let Some(console_url) = console_url {
            Redirect::To(format!("{}/oauth_callback", console_url.trim_end_matches('/')))
        } else {
            Redirect::Unset
        })
    }

    fn text(&self, setting: &str) -> Option<&'a str> {
        self.variables.get(setting).map(|variable| variable.value)
    }

    fn required(&self, setting: &str) -> Result<Variable<'a>, String> {
        self.variables.get(setting).copied().ok_or_else(|| {
            // Naming a variable that is set tells the operator which provider is meant.
            let other = self.variables.values().next().map_or("", |variable| variable.name);
            format!("{other} is set, so the {setting} of that provider is needed, too")
        })
    }

    fn switch(&self, setting: &str) -> Result<Option<bool>, String> {
        let Some(Variable { name, value }) = self.variables.get(setting) else { return Ok(None) };
        parse_switch(value).map(Some).ok_or_else(|| format!("{name} is invalid: write on or off"))
    }
}
