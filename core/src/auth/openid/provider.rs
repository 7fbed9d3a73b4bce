//! The operator's settings for one identity provider.

use alloc::collections::BTreeSet;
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

/// An identity provider, and the credentials with which this store is its client. `Debug` prints no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provider {
    /// The suffix of its environment variables, or `_` if they have none.
    pub name: String,
    pub display_name: String,
    /// The address of its discovery document.
    pub config_url: WebUrl,
    /// The address of its signing keys, if it is to replace the `jwks_uri` of that document.
    pub keys_url: Option<WebUrl>,
    /// The file with the only CAs to trust for this provider.
    pub ca_file: Option<String>,
    /// The file with the token that the provider requires for its discovery document and its signing keys.
    pub bearer_token_file: Option<String>,
    pub client_id: String,
    pub client_secret: Option<SecretKey>,
    /// The claim that lists a user's policies. It is not used for that if the provider has a role.
    pub claim_name: String,
    /// A *role* is a fixed set of policies that all of the provider's users get.
    pub role: Option<BTreeSet<Label>>,
    /// Whether to fetch further claims from the provider's `userinfo` endpoint.
    pub asks_userinfo: bool,
    /// The scopes to request, separated by spaces.
    pub scopes: String,
    /// Whether the operator has chosen the scopes, instead of leaving the default. If so, the scope that is named like the claim
    /// with the policies is never added to them.
    pub are_scopes_set: bool,
    pub redirect: Redirect,
}

/// Where the provider sends a browser after the user has signed in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Redirect {
    /// The console cannot use this provider.
    Unset,
    To(String),
    /// To the origin at which the sign-in began. The provider accepts only addresses that are registered with it.
    ToOrigin,
}

impl Provider {
    /// Returns the scopes to request, given those that the provider supports.
    ///
    /// Dex and Authelia send the claim `groups` only for the scope `groups`. So unless the operator has chosen the scopes, this
    /// adds the scope that is named like the claim with the policies. It adds no other supported scopes, because Keycloak lists
    /// the scopes of all its clients, and refuses those of one client for any other.
    pub(crate) fn scopes_with_claim(&self, supported: &[String]) -> String {
        let is_wanted = !self.are_scopes_set && self.role.is_none() && supported.contains(&self.claim_name);
        let is_missing = self.scopes.split(' ').all(|scope| scope != self.claim_name);
        if is_wanted && is_missing { format!("{} {}", self.scopes, self.claim_name) } else { self.scopes.clone() }
    }

    /// Returns the file with the bearer token for a request to this URL. The token goes only to servers that the operator has
    /// named, and not to others that a discovery document names.
    pub(crate) fn bearer_token_file_for(&self, url: &WebUrl) -> Option<&str> {
        let is_named_by_operator = self.config_url.has_same_origin(url)
            || self.keys_url.as_ref().is_some_and(|keys_url| keys_url.has_same_origin(url));
        if is_named_by_operator { self.bearer_token_file.as_deref() } else { None }
    }

    /// Returns the ARN by which clients ask for the provider's role, if it has one. MinIO uses the same ARN, but with its region.
    #[must_use]
    pub fn role_arn(&self) -> Option<String> {
        self.role.as_ref().map(|_| format!("arn:minio:iam:::role/{}", self.role_id()))
    }

    /// Whether this ARN names the provider's role, in any region.
    #[must_use]
    pub fn has_role(&self, arn: &str) -> bool {
        self.role.is_some() && arn.split_once(":role/").is_some_and(|(_, id)| id == self.role_id())
    }

    /// Returns a digest of the settings that decide who can sign in, and with which policies.
    ///
    /// Each user's record stores this digest, and the user is suspended while no provider has it. Any change to the result of
    /// this function would therefore suspend all single sign-on users.
    pub(crate) fn settings_digest(&self) -> String {
        let source_of_policies = match &self.role {
            Some(role) => format!("role {}", role.iter().map(Label::as_str).collect::<Vec<_>>().join(",")),
            None => format!("claim {}", self.claim_name),
        };
        let settings = format!("{}\n{}\n{source_of_policies}", self.config_url, self.client_id);
        URL_SAFE_NO_PAD.encode(Sha256::digest(settings))
    }

    /// The last part of the role's ARN. It is computed as in MinIO, so that clients can keep their ARNs.
    fn role_id(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha1::digest(&self.client_id))
    }
}
