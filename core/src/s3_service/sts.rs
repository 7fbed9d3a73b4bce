//! Hands out [temporary keys](crate::auth::token).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::admin::Failure;
use super::auth::Candidate;
use super::members::Kind;
use super::{Exchange, Login, Note, Proof, ReceivedBody, Reply, Request, Service, answer};
use crate::auth::access_key::SecretKey;
use crate::auth::identity::{Identity, Name, Owner};
use crate::auth::token::{MAX_TOKEN_BYTES, Token};
use crate::base::time::WallTime;
use crate::s3::access::denied;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::signature::{Claim, Payload};
use crate::s3::sts::{self, MAX_FORM_BYTES, StsCall};

/// How long the key of `AssumeRole` works unless the client says otherwise.
const USUAL: Duration = Duration::from_secs(60 * 60);

impl Service {
    pub(super) async fn serve_sts(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Reply {
        match self.hand_out(request, exchange).await {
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

    async fn hand_out(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Result<Reply, Failure> {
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
        let (login, person) = match &call.identity {
            None => (self.log_in_to_sts(request, &form).await?, None),
            Some(identity) => {
                let (member, person) = self.assume_web_identity(request, identity).await?;
                (self.login_of(&Candidate::Member(member)), Some(person))
            }
        };
        exchange.note(login.note());
        exchange.take_place().map_err(|refusal| S3Error::from(&refusal))?;

        let now = self.host.time_of_day();
        let expires = call
            .duration
            .map(|duration| now + duration)
            .or(person.as_ref().map(|person| person.expires))
            .unwrap_or(now + USUAL);
        let serial = match login.member.as_ref().and_then(|member| member.owner.as_ref()) {
            Some(Owner::User { serial, .. }) => Some(*serial),
            Some(Owner::Root) | None => None,
        };
        let token = Token {
            id: self.random_id()?,
            parent: login.key.id.clone(),
            serial,
            // Clients are told whole seconds.
            expires: WallTime::from_millis(expires.as_millis() / 1000 * 1000),
            policy: call.policy.clone(),
            named: person.as_ref().map(|person| person.policies.clone()),
        };
        let of_store = self.secret_of_tokens().await?;
        let sealed = token.seal(&of_store);
        if sealed.len() > MAX_TOKEN_BYTES {
            let message = format!(
                "The session token would have more than {MAX_TOKEN_BYTES} bytes: use fewer or shorter policies."
            );
            return Err(Failure::named("PackedPolicyTooLarge", 400, message));
        }
        let subject = person.as_ref().and_then(|person| person.sign_on.claims.get("sub")?.first());
        let secret = Token::secret(&sealed, &of_store, &login.key.secret);
        Ok(answer::xml(call.answer(&token, &sealed, &secret, subject.map(String::as_str))))
    }

    async fn log_in_to_sts(&self, request: &Request<'_>, form: &[u8]) -> Result<Login, S3Error> {
        let claim = Claim::read_for_sts(&request.head, form, self.host.time_of_day())?;
        let claim = claim.ok_or_else(|| denied("AssumeRole needs Signature Version 4 in the Authorization header."))?;
        let login = self.authenticate(request, Proof::Signature(&claim)).await?;
        // The new key would not have their limits, and could outlive them.
        if login.member.as_ref().is_some_and(|member| member.kind != Kind::User) {
            return Err(denied(
                "A service account or a temporary access key cannot create temporary access keys: sign the \
                 request as the user.",
            ));
        }
        Ok(login)
    }

    /// The first temporary key of a store makes it.
    async fn secret_of_tokens(&self) -> Result<SecretKey, S3Error> {
        let found = match self.identity(&Name::Tokens).await? {
            None => {
                let new = Identity::Tokens(self.random_secret()?);
                self.change_identity(&Name::Tokens, |old| Ok::<_, S3Error>(Some(old.unwrap_or(&new).clone()))).await?.1
            }
            found => found,
        };
        let Some(Identity::Tokens(secret)) = found else { return Err(answer::unexpected()) };
        Ok(secret)
    }
}
