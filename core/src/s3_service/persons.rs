//! Creates and updates the records of *persons*: the users who sign in through a single sign-on provider.
//!
//! A provider's *role* is a fixed set of policies for all of its users. Without a role, a claim in the ID token names the
//! policies.

use alloc::borrow::ToOwned as _;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;

use super::admin::Failure;
use super::auth::{Candidate, Client};
use super::members::Member;
use super::{Login, Request, Service, answer};
use crate::auth::access_key::KeyId;
use crate::auth::identity::{Identity, MAX_ATTACHED, Name, SignIn, User};
use crate::auth::openid::{Person, Provider, id_of_person};
use crate::auth::token::Token;
use crate::base::time::WallTime;
use crate::s3::access::{ASSUME_WEB_IDENTITY, denied};
use crate::s3::error::S3Error;

impl Service {
    /// Admits a person to the console, with the claims of this sign-in.
    pub(super) async fn begin_console_session(
        &self,
        request: &Request<'_>,
        provider: &Provider,
        person: Person,
    ) -> Result<Arc<Member>, Failure> {
        let id = person.id.clone();
        // The session and each presigned URL have their own expiry.
        let never = WallTime::from_millis(u64::MAX);
        let store_secret = self.secret_of_tokens().await?;
        let issue = |login: &Login| {
            self.check_sts(request, Client(Some(login)), ASSUME_WEB_IDENTITY, None)?;
            login.seal(Token { is_for_console: true, ..login.token(id.clone(), never) }, &store_secret)
        };
        let login = self.admit_person(provider, person, |login| issue(login).map(drop)).await?;
        Ok(self.read_temporary(id.as_str(), &issue(&login)?.text).await?)
    }

    /// Updates the person's record, and returns their login. They become a new user only if they pass `check`.
    pub(super) async fn admit_person(
        &self,
        provider: &Provider,
        mut person: Person,
        check: impl Fn(&Login) -> Result<(), Failure>,
    ) -> Result<Login, Failure> {
        // The claim often lists groups that mean nothing here.
        person.policies = self.existing_policies(&person.policies).await?;
        if person.policies.len() > MAX_ATTACHED {
            return Err(Failure::invalid(format!("The provider gives this user more than {MAX_ATTACHED} policies.")));
        }
        let name = Name::Key(person.id.clone());
        let mut new = self.user_after_sign_in(
            &User::new(self.random_secret()?, self.host.random(), self.host.time_of_day()),
            &person,
        );
        let mut stored = self.identity(&name).await?;
        if stored.is_none() {
            check(&self.sign_in(provider, &person, &new).await?)?;
            new.is_enabled = !self.is_disabled_elsewhere(&person).await?;
        }
        // A known user is updated even if they are refused: that is how their earlier credentials lose their permissions.
        let update = |old: Option<&Identity>| match old {
            None => Some(Identity::User(new.clone())),
            Some(Identity::User(user)) => Some(Identity::User(self.user_after_sign_in(user, &person))),
            Some(other) => Some(other.clone()),
        };
        if update(stored.as_ref()) != stored {
            stored = self.change_identity(&name, |old| Ok::<_, S3Error>(update(old))).await?.new;
        }
        // Another server may have changed the user a moment ago.
        self.forget_record(&name);
        let user = stored.as_ref().and_then(Identity::as_user).ok_or_else(answer::unexpected)?;
        self.sign_in(provider, &person, user).await
    }

    /// Whether the same person is a disabled user under another client ID. A change of that setting must not let them back in.
    /// This reads all identities, so it is only for a person's first sign-in.
    async fn is_disabled_elsewhere(&self, person: &Person) -> Result<bool, S3Error> {
        let identities = self.identities().await?;
        let users = identities.iter().filter_map(|(_, identity)| identity.as_user());
        let mut disabled = users.filter(|user| !user.is_enabled).filter_map(|user| user.sign_on.as_ref());
        let claims = &person.sign_on.claims;
        Ok(disabled.any(|other| ["iss", "sub"].into_iter().all(|name| other.claims.get(name) == claims.get(name))))
    }

    /// The user's record after this sign-in. A token that is older than the last sign-in changes nothing, because it must not bring
    /// back outdated policies or claims. The exception is a last sign-in under provider settings that this server no longer has.
    fn user_after_sign_in(&self, user: &User, person: &Person) -> User {
        let later = user.sign_on.as_ref().filter(|known| known.issued > person.sign_on.issued);
        if later.is_some_and(|later| later.settings.as_deref().is_none_or(|digest| self.has_provider(digest))) {
            return user.clone();
        }
        let mut sign_on = person.sign_on.clone();
        // A claim that the provider was not asked for has not gone away, and a Deny may depend on it.
        if let Some(known) = &user.sign_on
            && person.claims.is_partial()
        {
            sign_on.claims = known.claims.clone().into_iter().chain(sign_on.claims).collect();
        }
        User { policies: person.policies.clone(), sign_on: Some(sign_on), ..user.clone() }
    }

    /// Returns the person's login, unless they have no policy or are disabled. It stores nothing.
    async fn sign_in(&self, provider: &Provider, person: &Person, user: &User) -> Result<Login, Failure> {
        let name = &person.sign_on.name;
        if person.policies.is_empty() {
            let source = match provider.role {
                Some(_) => "The role".to_owned(),
                None => format!("The claim {:?}", provider.claim_name),
            };
            return Err(Failure::invalid(format!(
                "{source} names no policy that exists, so {name} would have no permissions."
            )));
        }
        if !user.is_enabled {
            return Err(denied(format!("The user {name} is disabled.")).into());
        }
        let sign_in = SignIn { policies: person.policies.clone(), claims: Some(person.claims.clone()) };
        Ok(self.login_of(&Candidate::Member(self.member_after(&person.id, user, &sign_in).await?)))
    }

    /// Whether this server lacks the provider settings under which the user last signed in. Nothing is stored about that, so
    /// correcting a mistaken setting ends the suspension.
    pub(super) async fn is_suspended(&self, id: &KeyId, user: &User) -> Result<bool, S3Error> {
        let Some(sign_on) = &user.sign_on else { return Ok(false) };
        if let Some(digest) = &sign_on.settings {
            return Ok(!self.has_provider(digest));
        }
        // An older record reveals only the client ID, through the user's ID, and the policies.
        let claim = |name: &str| sign_on.claims.get(name)?.first().map(String::as_str);
        for provider in &self.config.providers {
            if id_of_person(claim("iss"), &provider.client_id, claim("sub")) != *id {
                continue;
            }
            let Some(role) = &provider.role else { return Ok(false) };
            if self.existing_policies(role).await? == user.policies {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn has_provider(&self, settings_digest: &str) -> bool {
        self.config.providers.iter().any(|provider| provider.settings_digest() == settings_digest)
    }
}
