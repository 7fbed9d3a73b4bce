//! Single sign-on: asks [providers](crate::auth::openid), and checks the ID tokens with which they vouch for people.
//!
//! No server stores a login in progress. The browser keeps a random *verifier*, and the state, the nonce and the challenge of PKCE
//! are hashes of it. So any API server can end the login.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::admin::Failure;
use super::auth::Candidate;
use super::providers::Documents;
use super::{Event, Fetch, Fetched, Login, Request, Service};
use crate::auth::openid::{IdToken, Person, Provider, Redirect};
use crate::base::json::{self, or_default};
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::s3::access::denied;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::sts::WebIdentity;

/// How a browser wants to begin a login.
pub struct SignOnStart<'a> {
    /// The provider's name in this server's configuration.
    pub provider: &'a str,
    /// Leaves out the scope for the claim with the policies, because the provider has refused a request with it.
    pub basic_scopes: bool,
}

/// What a browser brings back from a provider. There is no `Debug`, because it has secrets.
pub struct SignOnReturn<'a> {
    pub provider: &'a str,
    /// The secret that the browser has kept since `begin_sign_on`. It does not come from the provider.
    pub verifier: &'a str,
    pub code: &'a str,
    pub state: &'a str,
}

/// The response of a provider's token endpoint. There is no `Debug`, because it has secrets.
#[derive(Default, Deserialize)]
struct TokenResponse {
    #[serde(default, deserialize_with = "or_default")]
    id_token: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    access_token: Option<String>,
    #[serde(default, deserialize_with = "or_default")]
    error: Option<String>,
}

impl Service {
    #[doc(hidden)]
    #[must_use]
    pub fn providers(&self) -> &[Provider] {
        &self.config.providers
    }

    /// The providers that the console offers on its login page.
    #[doc(hidden)]
    pub fn console_providers(&self) -> impl Iterator<Item = &Provider> {
        self.providers().iter().filter(|provider| !self.lacks_login_page(provider))
    }

    /// Begins a login of the console. Returns where the browser must go, and the verifier that it must keep.
    ///
    /// # Errors
    /// If there is no such provider, or if it cannot be used.
    #[doc(hidden)]
    pub async fn begin_sign_on(
        &self,
        request: &Request<'_>,
        start: &SignOnStart<'_>,
    ) -> Result<(String, String), S3Error> {
        let (provider, redirect) = self.provider_of_console(request, start.provider)?;
        let documents = self.documents(provider, |_| true).await.map_err(|failure| failure.error)?;
        let url = documents
            .metadata
            .authorization_url
            .as_ref()
            .ok_or_else(|| self.report_unusable(provider, "it has no authorization endpoint").error)?;
        let verifier = [self.random_secret()?.expose(), self.random_secret()?.expose()].concat();
        let scopes = if start.basic_scopes {
            provider.scopes.clone()
        } else {
            provider.scopes_with_claim(&documents.metadata.supported_scopes)
        };
        let query = encode_form(&[
            ("response_type", "code"),
            ("client_id", &provider.client_id),
            ("redirect_uri", &redirect),
            ("scope", &scopes),
            ("state", &hash(&["state", &provider.name, &verifier])),
            ("nonce", &hash(&["nonce", &verifier])),
            ("code_challenge", &hash(&[&verifier])),
            ("code_challenge_method", "S256"),
        ]);
        Ok((format!("{url}{}{query}", if url.target.contains('?') { '&' } else { '?' }), verifier))
    }

    /// Ends a login of the console.
    ///
    /// # Errors
    /// If the provider does not vouch for the person, or gives them no policy.
    #[doc(hidden)]
    pub async fn end_sign_on(&self, request: &Request<'_>, back: &SignOnReturn<'_>) -> Result<Login, S3Error> {
        let (provider, redirect) = self.provider_of_console(request, back.provider)?;
        if back.state != hash(&["state", &provider.name, back.verifier]) {
            return Err(denied("This login was not started in this browser tab. Log in again."));
        }
        let signed_on = async {
            let tokens = self.redeem_code(provider, back, &redirect).await?;
            let id_token =
                tokens.id_token.as_deref().ok_or_else(|| self.report_unusable(provider, "it has sent no ID token"))?;
            let nonce = hash(&["nonce", back.verifier]);
            let person = self.verify_id_token(provider, id_token, tokens.access_token.as_deref(), Some(&nonce)).await?;
            self.begin_console_session(request, provider, person).await
        };
        match signed_on.await {
            Ok(member) => Ok(self.login_of(&Candidate::Member(member))),
            Err(failure) => {
                self.slow_down(request).await;
                Err(failure.error)
            }
        }
    }

    /// The person of `AssumeRoleWithWebIdentity`, and the provider that vouches for them.
    pub(super) async fn assume_web_identity(
        &self,
        request: &Request<'_>,
        identity: &WebIdentity,
    ) -> Result<(&Provider, Person), Failure> {
        let all = &self.config.providers;
        let token = IdToken::read(&identity.id_token).map_err(invalid_token)?;
        let has_role = |provider: &&Provider| identity.role_arn.as_deref().is_some_and(|arn| provider.has_role(arn));
        let mut fitting: Vec<_> = all.iter().filter(has_role).collect();
        // Amazon's SDKs insist on a role, so one that does not exist is ignored.
        if fitting.is_empty() {
            fitting.extend(all.iter().filter(|provider| provider.role.is_none() && token.is_for(provider)));
        }
        // Two providers may have given this store the same client id. The token's issuer is tried first, so that the
        // other provider cannot delay the login if it hangs.
        let issuer = token.issuer().unwrap_or_default().trim_end_matches('/');
        fitting.sort_by_key(|provider| !provider.config_url.to_string().starts_with(issuer));
        let mut failure =
            invalid_token(match all.iter().find(|provider| token.is_for(provider)).and_then(Provider::role_arn) {
                Some(arn) => format!("its provider has a role: send the RoleArn {arn}"),
                None => "its audience does not match the client id of any configured provider".to_owned(),
            });
        for provider in fitting {
            match self.verify_id_token(provider, &identity.id_token, identity.access_token.as_deref(), None).await {
                Ok(person) => return Ok((provider, person)),
                Err(refused) if refused.name == Some(INVALID_TOKEN) || refused.status == 503 => failure = refused,
                Err(other) => return Err(other),
            }
        }
        if failure.name == Some(INVALID_TOKEN) {
            self.slow_down(request).await;
        }
        Err(failure)
    }

    /// The provider, and the address to which it sends the browser back. It is never built from the `Host` header.
    fn provider_of_console(&self, request: &Request<'_>, name: &str) -> Result<(&Provider, String), S3Error> {
        let invalid = |message| S3Error::new(ErrorCode::InvalidRequest).with_message(message);
        let provider = self.config.providers.iter().find(|provider| provider.name == name);
        let provider = provider.ok_or_else(|| invalid("This server has no such provider."))?;
        let redirect = match &provider.redirect {
            Redirect::To(uri) => Some(uri.clone()),
            Redirect::ToOrigin => request.header("origin").map(|origin| format!("{origin}/oauth_callback")),
            Redirect::Unset => None,
        };
        let unset = "The server does not know its own address. Its operator must set LODE_CONSOLE_URL, such as https://console.example.org.";
        redirect.map(|redirect| (provider, redirect)).ok_or_else(|| invalid(unset))
    }

    /// Gives the code to the provider, and returns its tokens.
    async fn redeem_code(
        &self,
        provider: &Provider,
        back: &SignOnReturn<'_>,
        redirect: &str,
    ) -> Result<TokenResponse, Failure> {
        let documents = self.documents(provider, |_| true).await?;
        let url = documents
            .metadata
            .token_url
            .as_ref()
            .ok_or_else(|| self.report_unusable(provider, "it has no token endpoint"))?;
        let mut fields = Vec::from([
            ("grant_type", "authorization_code"),
            ("code", back.code),
            ("redirect_uri", redirect),
            ("code_verifier", back.verifier),
        ]);
        let mut authorization = None;
        match provider.client_secret.as_ref().map(|secret| secret.expose()) {
            Some(secret) if !documents.metadata.wants_secret_in_form => {
                authorization = Some(format!(
                    "Basic {}",
                    STANDARD.encode(format!("{}:{}", percent_encode(&provider.client_id), percent_encode(secret)))
                ));
            }
            secret => {
                fields.push(("client_id", &provider.client_id));
                if let Some(secret) = secret {
                    fields.push(("client_secret", secret));
                }
            }
        }
        let request = Fetch { form: Some(encode_form(&fields)), authorization, ..Fetch::get(provider, url) };
        let Fetched { status, body, .. } =
            self.call_provider(request).await.map_err(|why| self.report_unusable(provider, &why))?;
        let document: Value = serde_json::from_slice(&body).unwrap_or_default();
        let answer: TokenResponse = json::read(&document).unwrap_or_default();
        match (status, answer.error.as_deref().unwrap_or("no reason")) {
            (200, _) => Ok(answer),
            (_, "invalid_grant") => Err(denied("The provider does not know this login any more. Log in again.").into()),
            (_, why) => Err(self.report_unusable(
                provider,
                &format!("it refuses this store with the status {status} ({why:.60}): check the client id and secret"),
            )),
        }
    }

    /// Checks an ID token, and returns the person whom it is about.
    async fn verify_id_token(
        &self,
        provider: &Provider,
        text: &str,
        access_token: Option<&str>,
        nonce: Option<&str>,
    ) -> Result<Person, Failure> {
        let refused = |why: String| {
            self.host.report(Event::SignOnFailed { provider: &provider.name, reason: &why });
            invalid_token(why)
        };
        let mut token = IdToken::read(text).map_err(refused)?;
        let is_signed = |documents: &Documents| {
            documents
                .keys
                .fitting(token.algorithm, token.key_id.as_deref())
                .any(|key| self.host.has_signed(key, &token))
        };
        // If the issuer matches but no cached key has signed the token, the provider may have new keys, so they are fetched.
        let documents = self
            .documents(provider, |known| token.issuer() != Some(&known.metadata.issuer) || is_signed(known))
            .await?;
        token.check(provider, &documents.metadata.issuer, nonce, self.host.time_of_day()).map_err(refused)?;
        if !is_signed(&documents) {
            return Err(refused("it is not signed with any of the provider's signing keys".to_owned()));
        }
        let access_token =
            access_token.filter(|token| provider.asks_userinfo && token.bytes().all(|byte| byte.is_ascii_graphic()));
        if let Some((url, access_token)) = documents.metadata.userinfo_url.as_ref().zip(access_token) {
            let request = Fetch { authorization: Some(format!("Bearer {access_token}")), ..Fetch::get(provider, url) };
            let more = self.download(request).await.map_err(|why| self.report_unusable(provider, &why))?;
            token.add_userinfo(&more).map_err(refused)?;
        }
        let mut person = token.person(provider, self.host.time_of_day());
        let lacks_userinfo = provider.asks_userinfo && access_token.is_none();
        // The claim with the policies may be only in the user info, and the user must not lose their policies for lack of it.
        if lacks_userinfo && person.policies.is_empty() {
            return Err(Failure::invalid(
                "The token names no policy. Send WebIdentityAccessToken, too, so that the provider can be asked.",
            ));
        }
        // The claims are marked as partial, or a client could get around a Deny by withholding its access token.
        if lacks_userinfo {
            person.claims = person.claims.into_partial();
        }
        Ok(person)
    }
}

const INVALID_TOKEN: &str = "InvalidIdentityToken";

fn invalid_token(why: String) -> Failure {
    Failure::named(INVALID_TOKEN, 400, format!("The ID token was rejected: {why}."))
}

fn hash(parts: &[&str]) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(parts.join("\n")))
}

fn percent_encode(text: &str) -> String {
    escape_except(text.as_bytes(), is_unreserved)
}

fn encode_form(fields: &[(&str, &str)]) -> String {
    fields.iter().map(|(name, value)| format!("{name}={}", percent_encode(value))).collect::<Vec<_>>().join("&")
}
