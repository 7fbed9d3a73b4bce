//! Implements the STS calls `AssumeRole` and `AssumeRoleWithWebIdentity`, which issue [temporary keys](crate::auth::token).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::admin::Failure;
use super::auth::Client;
use super::members::Kind;
use super::{Exchange, Login, Note, Proof, ReceivedBody, Reply, Request, Service, answer};
use crate::auth::access_key::{KeyId, SecretKey};
use crate::auth::claims::TokenClaims;
use crate::auth::identity::{Identity, Name, Owner, SignIn};
use crate::auth::token::{MAX_TOKEN_BYTES, Token};
use crate::base::time::WallTime;
use crate::s3::access::{ASSUME_ROLE, ASSUME_WEB_IDENTITY, IdentityPolicy, denied};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::signature::{Claim, Payload};
use crate::s3::sts::{self, MAX_FORM_BYTES, StsCall, StsOperation};

/// How long the key of `AssumeRole` works unless the client says otherwise.
const DEFAULT_LIFETIME: Duration = Duration::from_secs(60 * 60);

/// A session token as the client gets it, and the secret that goes with it.
pub(super) struct SealedToken {
    pub(super) text: String,
    secret: SecretKey,
    token: Token,
}

impl Login {
    /// The token of temporary credentials with all permissions of this login.
    pub(super) fn token(&self, id: KeyId, expires: WallTime) -> Token {
        // The serial ties the token to this user, so that it does not work for a later user with the same name.
        let serial = match self.member.as_ref().and_then(|member| member.owner.as_ref()) {
            Some(Owner::User { serial, .. }) => Some(*serial),
            Some(Owner::Root) | None => None,
        };
        let sign_in = self.member.as_ref().and_then(|member| member.sign_in.clone());
        let sign_in =
            sign_in.map(|SignIn { policies, claims }| SignIn { policies, claims: claims.map(TokenClaims::abridged) });
        Token { id, parent: self.key.id.clone(), serial, expires, policy: None, sign_in, is_for_console: false }
    }

    /// Seals a token with the store's secret, and derives the secret of the temporary key from it.
    pub(super) fn seal(&self, token: Token, store_secret: &SecretKey) -> Result<SealedToken, Failure> {
        let text = token.seal(store_secret);
        if text.len() > MAX_TOKEN_BYTES {
            let message = format!(
                "The session token would have more than {MAX_TOKEN_BYTES} bytes: let the provider send fewer claims, or use fewer \
                 or shorter policies."
            );
            return Err(Failure::named("PackedPolicyTooLarge", 400, message));
        }
        Ok(SealedToken { secret: Token::secret(&text, store_secret, &self.key.secret), text, token })
    }
}

impl Service {
    pub(super) async fn serve_sts(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Reply {
        match self.issue_credentials(request, exchange).await {
            Ok(reply) => reply.header("cache-control", "no-store"),
            Err(Failure { name, status, error }) => {
                let name = name.unwrap_or(if error.code() == ErrorCode::InvalidArgument {
                    "InvalidParameterValue"
                } else {
                    error.code().as_str()
                });
                let failure = Failure { name: Some(name), status, error };
                self.reply_of_failure(request, failure, "application/xml", sts::error_to_xml).await
            }
        }
    }

    async fn issue_credentials(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Result<Reply, Failure> {
        let form = match request.body_bytes {
            Some(0) => Vec::new(),
            bytes => {
                ReceivedBody::new(&request.head, Payload::Unsigned, bytes, false)?
                    .whole_of_any_length(exchange, MAX_FORM_BYTES)
                    .await?
            }
        };
        let call = StsCall::read(&request.head, &form)?;
        exchange.note(Note::Administration(call.action()));
        let web_identity = match &call.operation {
            StsOperation::AssumeRoleWithWebIdentity(identity) => {
                Some(self.assume_web_identity(request, identity).await?)
            }
            StsOperation::AssumeRole => None,
        };
        let subject = web_identity.as_ref().and_then(|(_, person)| person.sign_on.claims.get("sub")?.first().cloned());
        // Clients are told whole seconds.
        let now_seconds = self.host.time_of_day().as_millis() / 1000;
        let default_seconds = web_identity.as_ref().map_or(DEFAULT_LIFETIME.as_secs(), |(_, person)| {
            (person.expires.as_millis() / 1000).saturating_sub(now_seconds)
        });
        // For a new single sign-on user, this first runs as a trial, so that a refused request creates no user.
        let issue = |login: &Login, store_secret: &SecretKey| {
            let seconds = self.lifetime_seconds(request, login, &call, default_seconds)?;
            let expires = WallTime::from_millis((now_seconds + seconds) * 1000);
            login
                .seal(Token { policy: call.session_policy()?, ..login.token(self.random_id()?, expires) }, store_secret)
        };
        let login = match web_identity {
            Some((provider, person)) => {
                let store_secret = self.secret_of_tokens().await?;
                self.admit_person(provider, person, |login| issue(login, &store_secret).map(drop)).await?
            }
            None => self.log_in_to_sts(request, &form).await?,
        };
        exchange.note(login.note());
        exchange.take_place().map_err(|refusal| S3Error::from(&refusal))?;
        let SealedToken { text, secret, token } = issue(&login, &self.secret_of_tokens().await?)?;
        if let Some(policy) = &token.policy {
            self.log_warnings(&format!("a session policy of {}", token.parent), &IdentityPolicy::warnings(policy));
        }
        Ok(answer::xml(call.answer(&token, &text, &secret, subject.as_deref())))
    }

    /// The lifetime of new credentials. Where policies limit it, a requested one is refused, and the default is shortened.
    fn lifetime_seconds(
        &self,
        request: &Request<'_>,
        login: &Login,
        call: &StsCall,
        default_seconds: u64,
    ) -> Result<u64, S3Error> {
        let action = match call.operation {
            StsOperation::AssumeRole => ASSUME_ROLE,
            StsOperation::AssumeRoleWithWebIdentity(_) => ASSUME_WEB_IDENTITY,
        };
        let check = |seconds| self.check_sts(request, Client(Some(login)), action, Some(seconds));
        let wanted = call.duration.map_or(default_seconds.min(*sts::SECONDS.end()), |duration| duration.as_secs());
        let Err(refusal) = check(wanted) else { return Ok(wanted) };
        if check(1).is_err() {
            return Err(refusal);
        }
        // A binary search finds the longest lifetime that the policies allow.
        let mut allowed = 1;
        let mut refused = wanted;
        while allowed + 1 < refused {
            let middle = allowed.midpoint(refused);
            if check(middle).is_ok() { allowed = middle } else { refused = middle }
        }
        match call.duration {
            Some(_) => Err(denied(format!("{} Credentials may last at most {allowed} seconds.", refusal.message()))),
            None => Ok(allowed),
        }
    }

    /// Checks an action of STS against the client's policies. Without a lifetime, conditions on it do not restrict.
    pub(super) fn check_sts(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        action: &'static str,
        seconds: Option<u64>,
    ) -> Result<(), S3Error> {
        let Some(grants) = client.grants() else { return Ok(()) };
        let refusal = self.with_global_need(request, client, action, |need, context| {
            grants.sts_refusal(&need.with_duration(seconds), context)
        });
        refusal.map_or(Ok(()), |why| Err(denied(why)))
    }

    async fn log_in_to_sts(&self, request: &Request<'_>, form: &[u8]) -> Result<Login, S3Error> {
        let claim = Claim::read_for_sts(&request.head, form, self.host.time_of_day())?;
        let claim = claim.ok_or_else(|| denied("AssumeRole needs Signature Version 4 in the Authorization header."))?;
        let login = self.authenticate(request, Proof::Signature(&claim)).await?;
        // The new key would not inherit the limits of a service account or temporary key, and could outlive it.
        if login.member.as_ref().is_some_and(|member| member.kind != Kind::User) {
            return Err(denied(
                "A service account or a temporary access key cannot create temporary access keys: sign the \
                 request as the user.",
            ));
        }
        Ok(login)
    }

    /// The secret with which the store seals session tokens. It is created when it is first needed.
    pub(super) async fn secret_of_tokens(&self) -> Result<SecretKey, S3Error> {
        let found = match self.identity(&Name::Tokens).await? {
            None => {
                let new = Identity::Tokens(self.random_secret()?);
                let keep_or_create = |old: Option<&Identity>| Ok::<_, S3Error>(Some(old.unwrap_or(&new).clone()));
                self.change_identity(&Name::Tokens, keep_or_create).await?.new
            }
            found => found,
        };
        let Some(Identity::Tokens(secret)) = found else { return Err(answer::unexpected()) };
        Ok(secret)
    }
}
