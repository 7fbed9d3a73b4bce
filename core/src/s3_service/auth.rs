//! Authenticates the clients of the S3 API and of the HTTP API, which the source calls the *plain interface*.
//!
//! A client proves that it has an access key with a signature, with the secret itself, or with a console session. The result is
//! a [`Login`]. The module [`policy`](super::policy) then decides what that login may do.

use alloc::borrow::{Cow, ToOwned as _};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::members::Member;
use super::{Entrance, Note, Request, Service};
use crate::auth::access_key::{Access, AccessKey, KeyId, SecretKey};
use crate::auth::failed_logins::FailedLogins;
use crate::catalog::logouts::Logouts;
use crate::catalog::query;
use crate::object::Bucket;
use crate::routes::access::BasicLogin;
use crate::routes::console::Session;
use crate::s3::access::{FULL, Grants, KnownKeys, SignaturePlace, Signer, denied};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3::signature::{CHANGED_PART, Claim, FormClaim, Payload, Scope, SigningKey, session_token};

/// How many signing keys are cached. A client needs one per day and region.
const MAX_SIGNING_KEYS: usize = 4096;

/// What a server remembers about access keys.
#[derive(Default)]
pub(super) struct Keys {
    /// The access keys that were read from the catalog. They also serve while the catalog does not answer.
    known: KnownKeys,
    /// The recent failed logins by client address, from which `slow_down` gets its delay.
    failed: FailedLogins,
    /// The console's logouts on a server without a catalog, whose only access key is the root key.
    pub(super) logouts: Logouts,
    /// Signing keys are cached, because deriving one takes longer than checking a signature.
    signing: BTreeMap<(KeyId, Scope), CachedSigningKey>,
}

struct CachedSigningKey {
    /// The secret from which the key was derived. The entry is ignored once the access key has another secret.
    secret: SecretKey,
    key: SigningKey,
}

/// What a client shows to prove that it has a key.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Proof<'a> {
    /// The signature of the request.
    Signature(&'a Claim<'a>),
    /// The signature in an HTML form.
    Form(&'a FormClaim<'a>),
    /// The secret itself.
    Password(&'a BasicLogin),
    /// A session of the console, and the cookies of the request.
    Session(&'a Session, &'a [u8]),
}

impl<'a> Proof<'a> {
    fn key_id(self) -> &'a str {
        match self {
            Self::Signature(claim) => claim.access_key(),
            Self::Form(claim) => claim.access_key(),
            Self::Password(login) => &login.id,
            Self::Session(session, _) => session.key().as_str(),
        }
    }

    /// The session token, if the key is a temporary one.
    fn token(self, request: &Request<'a>) -> Result<Option<Cow<'a, str>>, S3Error> {
        match self {
            Self::Signature(_) => session_token(&request.head),
            Self::Form(claim) => Ok(claim.token.map(Cow::Borrowed)),
            Self::Session(session, _) => Ok(session.token().map(Cow::Borrowed)),
            Self::Password(_) => Ok(None),
        }
    }
}

/// A client that has proven to have a key, or has a presigned URL or a signed form from somebody who has it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Login {
    pub key: Arc<AccessKey>,
    pub is_root: bool,
    /// How the body of the request must be checked.
    pub payload: Payload,
    /// Whether the signature was in a header, in the query or in a form.
    place: SignaturePlace,
    is_version_2: bool,
    /// The policy that a form has signed. Empty for other proofs.
    pub(super) form_policy: Vec<u8>,
    /// Set for users, service accounts and temporary keys, whose permissions come from policies.
    pub(super) member: Option<Arc<Member>>,
}

/// The identity that an access key ID names. The client has yet to prove that it knows the secret.
#[derive(Clone)]
pub(super) enum Candidate {
    /// The root key or an access key.
    Key(Arc<AccessKey>),
    Member(Arc<Member>),
}

impl Candidate {
    pub(super) fn key(&self) -> &Arc<AccessKey> {
        match self {
            Self::Key(key) => key,
            Self::Member(member) => &member.key,
        }
    }
}

impl Login {
    /// Whether its signature covers the whole request, and is used by the one who has made it.
    pub(super) fn is_direct(&self) -> bool {
        self.place == SignaturePlace::Header && !self.is_version_2
    }

    /// Whether it is a presigned URL with Signature Version 2. Anybody who has such a URL can add MinIO's parameters to it
    /// without breaking the signature.
    pub(super) fn is_old_link(&self) -> bool {
        self.place == SignaturePlace::Query && self.is_version_2
    }

    pub(super) const fn note(&self) -> Note<'_> {
        Note::Login { key: &self.key, is_root: self.is_root }
    }
}

/// Who has sent a request. `None` is anonymous.
#[derive(Clone, Copy)]
pub(super) struct Client<'a>(pub(super) Option<&'a Login>);

impl<'a> Client<'a> {
    /// What the key of the client may do, besides what policies allow. `None` if it has [grants](Self::grants).
    pub(super) fn access(self) -> Option<&'a Access> {
        self.0.filter(|login| login.member.is_none()).map(|login| &login.key.access)
    }

    /// The permissions of a user, a service account or a temporary key.
    pub(super) fn grants(self) -> Option<&'a Grants> {
        self.0?.member.as_ref().map(|member| &member.grants)
    }

    /// The permissions of any client with a key, as grants.
    pub(super) fn as_grants(self) -> Option<Cow<'a, Grants>> {
        let of_key = |login: &Login| {
            Cow::Owned(Grants { access: Some(login.key.access.clone()), ..Grants::empty(login.key.id.clone()) })
        };
        self.grants().map(Cow::Borrowed).or_else(|| self.0.map(of_key))
    }

    /// Refuses credentials that expire. Nothing would tie an access key without an owner to them, so it would outlive them.
    pub(super) fn require_permanent(self) -> Result<(), S3Error> {
        if self.0.and_then(|login| login.member.as_ref()).is_some_and(|member| member.expires.is_some()) {
            return Err(denied(
                "Credentials that expire cannot create an access key without an owner, or open the HTTP API to everybody. Sign in \
                 as the user.",
            ));
        }
        Ok(())
    }

    /// The access with which the Object Lock checks judge this client. A client with grants has either full access or none.
    pub(super) fn governing(self, bucket: &Bucket) -> Option<&'a Access> {
        self.grants().map_or(self.access(), |grants| grants.governs(bucket).then_some(&FULL))
    }

    pub(super) fn signer(self) -> Option<Signer<'a>> {
        self.0.map(|&Login { ref key, is_root, place, is_version_2, .. }| Signer {
            key: self.grants().map_or(&key.id, |grants| &grants.principal),
            is_root,
            place,
            is_version_2,
        })
    }
}

impl Service {
    /// Checks that the client of a request has the key that it names. After a failure, call [`slow_down`](Self::slow_down).
    ///
    /// # Errors
    /// `ServiceUnavailable` if the catalog does not answer, and the key is not known from before. Any other error is a failed
    /// login. The S3 API reveals whether the ID is unknown, as its clients expect, but the HTTP API does not.
    pub async fn authenticate(&self, request: &Request<'_>, proof: Proof<'_>) -> Result<Login, S3Error> {
        if request.is_plain() {
            return Box::pin(self.authenticate_discreetly(request, proof)).await;
        }
        let found = self.find(proof.key_id(), proof.token(request)?.as_deref()).await?;
        self.verify_proof(request, proof, &found)
    }

    /// Authenticates without revealing whether the ID exists. A wrong secret takes as long as an unknown ID, because both ask the
    /// catalog once and compare two secrets.
    async fn authenticate_discreetly(&self, request: &Request<'_>, proof: Proof<'_>) -> Result<Login, S3Error> {
        // Signature Version 2 does not cover the query parameters of the HTTP API.
        if matches!(proof, Proof::Signature(claim) if *claim.scope() == Scope::VERSION_2) {
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message("sign the request with AWS4-HMAC-SHA256"));
        }
        let id = proof.key_id();
        let token = proof.token(request)?;
        let nobody = Candidate::Key(Arc::clone(&self.nobody));
        let cached = self.find_cached(id, token.as_deref());
        // The proof is checked first, so that an unknown ID causes the same work as a known one.
        if let Ok(login) = self.verify_proof(request, proof, cached.as_ref().unwrap_or(&nobody))
            && cached.is_some()
        {
            return Ok(login);
        }
        // The cached secret may be outdated, so the catalog is asked before the login fails.
        let learned = match self.read_candidate(id, token.as_deref()).await {
            // A key in the catalog that has the root key's ID does not count. For the root key, and without a catalog, a wrong
            // secret is therefore a failed login even if the catalog does not answer.
            _ if self.is_root(id) || !self.config.has_catalog => None,
            Err(error) if error.code() == ErrorCode::ServiceUnavailable => return Err(error),
            read => read.ok(),
        };
        match self.verify_proof(request, proof, learned.as_ref().unwrap_or(&nobody)) {
            proven if learned.is_some() => proven,
            // With that detail, the error says that the secret fits, but that a part of the request was changed after signing.
            Err(error) if error.detail(CHANGED_PART).is_none() => Err(error),
            // Everybody knows the secret that unknown ids are compared with. The answer must not show that it fits.
            Ok(_) | Err(_) => Err(ErrorCode::SignatureDoesNotMatch.into()),
        }
    }

    /// Counts a failed login of this client. Waits if many have come from its address.
    pub async fn slow_down(&self, request: &Request<'_>) {
        let now = self.host.now();
        let wait = self.host.state(|state| state.keys.failed.note(now, request.address));
        if !wait.is_zero() {
            self.host.sleep(wait).await;
        }
    }

    /// Checks that the key is enabled, and that the client knows its secret.
    fn verify_proof(&self, request: &Request<'_>, proof: Proof<'_>, found: &Candidate) -> Result<Login, S3Error> {
        let key = found.key();
        let login = self.login_of(found);
        let is_proven = match proof {
            Proof::Signature(claim) => {
                let target = match request.entrance {
                    Entrance::Passage { sent_target } => sent_target,
                    Entrance::S3 | Entrance::Console { .. } | Entrance::Plain | Entrance::Replicator => {
                        request.head.target
                    }
                };
                let verify = |key: &SigningKey| {
                    claim.verify_forwarded(&RequestHead { target, ..request.head }, key, request.forwarded)
                };
                let payload = self.with_signing_key(key, claim.scope(), verify)?;
                let is_in_query = claim.is_presigned() && !request.is_plain();
                let place = if is_in_query { SignaturePlace::Query } else { SignaturePlace::Header };
                return Ok(Login { payload, place, is_version_2: *claim.scope() == Scope::VERSION_2, ..login });
            }
            Proof::Form(claim) => {
                let form_policy = self.with_signing_key(key, claim.scope(), |key| claim.verify(key))?;
                let is_version_2 = *claim.scope() == Scope::VERSION_2;
                return Ok(Login { form_policy, place: SignaturePlace::Form, is_version_2, ..login });
            }
            Proof::Password(password) => password.proves(&key.secret) && key.is_enabled,
            Proof::Session(session, cookies) => session.is_proven(key, cookies),
        };
        if is_proven { Ok(login) } else { Err(ErrorCode::SignatureDoesNotMatch.into()) }
    }

    /// The login of a client that has this key and has signed nothing.
    pub(super) fn login_of(&self, found: &Candidate) -> Login {
        let member = if let Candidate::Member(member) = found { Some(Arc::clone(member)) } else { None };
        Login {
            key: Arc::clone(found.key()),
            is_root: member.is_none() && self.is_root(found.key().id.as_str()),
            member,
            payload: Payload::Unsigned,
            place: SignaturePlace::Header,
            is_version_2: false,
            form_policy: Vec::new(),
        }
    }

    /// The login of a session of the console, whose key was checked a moment ago.
    pub(super) async fn login_with(&self, key: &Arc<AccessKey>) -> Result<Login, S3Error> {
        // Only the keys of users, service accounts and temporary credentials have a holder. Their policies must be looked up.
        if key.holder.is_none() {
            return Ok(self.login_of(&Candidate::Key(Arc::clone(key))));
        }
        let found = self.find(key.id.as_str(), key.console_token()).await?;
        if key.is_revoked_by(Some(found.key())) {
            Err(ErrorCode::InvalidAccessKeyId.into())
        } else {
            Ok(self.login_of(&found))
        }
    }

    /// Whether the running requests of a user, a service account or a temporary key must end. They go on if that is unknown.
    #[doc(hidden)]
    pub async fn is_revoked(&self, key: &AccessKey) -> bool {
        let key = key.holder.as_ref().and_then(|holder| holder.parent.as_deref()).unwrap_or(key);
        match self.find(key.id.as_str(), None).await {
            Ok(found) => key.is_revoked_by(Some(found.key())),
            Err(error) => error.code() == ErrorCode::InvalidAccessKeyId,
        }
    }

    /// Whom this id stands for, with this session token. Asks the catalog only if necessary.
    pub(super) async fn find(&self, id: &str, token: Option<&str>) -> Result<Candidate, S3Error> {
        match self.find_cached(id, token) {
            Some(found) => Ok(found),
            None => Box::pin(self.read_candidate(id, token)).await,
        }
    }

    /// Looks an ID up without asking the catalog.
    fn find_cached(&self, id: &str, token: Option<&str>) -> Option<Candidate> {
        // Only temporary credentials have a session token.
        let key = if token.is_none() { self.known_key(id) } else { None };
        key.map(Candidate::Key).or_else(|| self.known_member(id, token).map(Candidate::Member))
    }

    /// Looks an ID up in the catalog: first among the access keys, and then among the users and service accounts.
    async fn read_candidate(&self, id: &str, token: Option<&str>) -> Result<Candidate, S3Error> {
        if let Some(token) = token {
            return self.read_temporary(id, token).await.map(Candidate::Member);
        }
        match self.read_key(id).await {
            Err(unknown) if unknown.code() == ErrorCode::InvalidAccessKeyId => {
                self.read_member(id).await?.map(Candidate::Member).ok_or(unknown)
            }
            read => read.map(Candidate::Key),
        }
    }

    /// Calls `check` with the signing key for this scope, if the key is enabled.
    fn with_signing_key<T>(
        &self,
        key: &AccessKey,
        scope: &Scope,
        check: impl FnOnce(&SigningKey) -> Result<T, S3Error>,
    ) -> Result<T, S3Error> {
        if !key.is_enabled {
            return Err(S3Error::new(ErrorCode::InvalidAccessKeyId).with_message(match key.holder {
                Some(_) => "The access key is disabled or has expired, or its user is disabled.",
                None => "The access key is disabled.",
            }));
        }
        let cache_key = (key.id.clone(), scope.clone());
        let cached = self.host.state(|state| {
            let entry = state.keys.signing.get(&cache_key)?;
            (entry.secret == key.secret).then(|| entry.key.clone())
        });
        if let Some(signing) = cached {
            return check(&signing);
        }
        let signing = SigningKey::derive(&key.secret, scope);
        let checked = check(&signing)?;
        // Add the key only after the check, so that a client without the secret cannot fill the cache.
        self.host.state(|state| {
            if state.keys.signing.len() >= MAX_SIGNING_KEYS {
                state.keys.signing.clear();
            }
            state.keys.signing.insert(cache_key, CachedSigningKey { secret: key.secret.clone(), key: signing });
        });
        Ok(checked)
    }

    /// Whether this is the id of the root key, which is not in the catalog.
    pub(super) fn is_root(&self, id: &str) -> bool {
        self.config.root.as_ref().is_some_and(|root| root.id.as_str() == id)
    }

    /// The key with this id. Asks the catalog only if necessary.
    ///
    /// # Errors
    /// The same as for [`read_key`](Self::read_key).
    pub(super) async fn find_key(&self, id: &str) -> Result<Arc<AccessKey>, S3Error> {
        match self.known_key(id) {
            Some(key) => Ok(key),
            None => Box::pin(self.read_key(id)).await,
        }
    }

    /// The key with this id, if it can be used without asking the catalog.
    fn known_key(&self, id: &str) -> Option<Arc<AccessKey>> {
        if self.is_root(id) {
            return self.config.root.clone();
        }
        let id = id.parse().ok()?;
        let now = self.host.now();
        self.host.state(|state| state.keys.known.look(now, &id))
    }

    /// Asks the catalog for a key.
    ///
    /// # Errors
    /// If there is no such key; or if the catalog does not answer, and the key is not known from before.
    async fn read_key(&self, id: &str) -> Result<Arc<AccessKey>, S3Error> {
        let unknown = || {
            S3Error::new(ErrorCode::InvalidAccessKeyId).with("AWSAccessKeyId", id.chars().take(128).collect::<String>())
        };
        let id = id.parse::<KeyId>().map_err(|_| unknown())?;
        let asked = self.host.now();
        let read = self.query(query::access_keys(Some(id.clone())));
        if let Some(Ok(keys)) = self.host.within(KnownKeys::PATIENCE, read).await {
            return self
                .host
                .state(|state| state.keys.known.learned(asked, &id, keys.into_iter().next()))
                .ok_or_else(unknown);
        }
        self.host.state(|state| state.keys.known.unanswered(asked, &id)).ok_or_else(|| {
            let message = "The catalog, which has the access keys, does not answer. Try again in a moment.";
            S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
        })
    }
}

/// The dummy key against which the HTTP API checks the proofs for unknown IDs. It is never accepted.
pub(super) fn nobody() -> AccessKey {
    let key = "nobody".parse::<KeyId>().and_then(|id| {
        AccessKey::new(id, SecretKey::new("the-secret-of-nobody".to_owned()), String::new(), Access::FULL)
    });
    key.unwrap_or_else(|error| unreachable!("this is a key: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_is_a_key() {
        assert!(nobody().is_enabled);
    }
}
