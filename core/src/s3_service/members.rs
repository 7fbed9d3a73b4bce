//! Finds the permissions of *members*, which are users, service accounts and temporary keys, and caches them briefly.
//!
//! Nothing is used for longer than a second after the catalog was asked for it. So a change through one API server takes effect on
//! all of them within two seconds.

use alloc::borrow::ToOwned as _;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::Service;
use super::identities::built_in;
use crate::auth::access_key::{Access, AccessKey, Holder, KeyId, MetricsScope, SecretKey};
use crate::auth::claims::TokenClaims;
use crate::auth::identity::{Identity, Label, Name, Owner, ServiceAccount, SignIn, SignOn, User};
use crate::auth::token::Token;
use crate::base::time::{Instant, WallTime};
use crate::object::event::Cause;
use crate::s3::access::{Attached, Grants, IdentityPolicy};
use crate::s3::error::{ErrorCode, S3Error};

const CACHE_LIFETIME: Duration = Duration::from_secs(1);

/// The most members that are remembered, and the most records.
const MAX_CACHED: usize = 4096;

/// The most parsed policies that are remembered.
const MAX_CACHED_POLICIES: usize = 1024;

/// A client whose permissions come from policies.
#[derive(Debug, Clone)]
pub(super) struct Member {
    pub(super) key: Arc<AccessKey>,
    pub(super) grants: Grants,
    pub(super) kind: Kind,
    /// Whose service accounts it may count as its own. `None` if it acts for an access key.
    pub(super) owner: Option<Owner>,
    /// When its credentials expire, if they do.
    pub(super) expires: Option<WallTime>,
    /// The single sign-on that its credentials come from.
    pub(super) sign_in: Option<SignIn>,
    /// The claims of a single sign-on user's ID token, to which policies can refer.
    claims: Option<TokenClaims>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    User,
    /// A user who signs on through a provider.
    Person,
    ServiceAccount,
    Temporary,
}

/// A server's cache of members, and of the records from which they are built.
#[derive(Default)]
pub(super) struct Remembered {
    by_id: BTreeMap<String, Cached<Member>>,
    by_token: BTreeMap<String, Cached<Member>>,
    /// Many members share a group or a policy, which is read once for all.
    records: BTreeMap<Name, Cached<Identity>>,
    /// These never go stale. Without them, a client with a wrong secret could have a policy parsed again and again.
    parsed: BTreeMap<PolicySource, Parsed>,
    /// How often this server has changed a record. What was read before a change is not remembered.
    changes: u64,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PolicySource {
    text: String,
    claims_digest: Option<[u8; 32]>,
}

type Parsed = Result<Arc<IdentityPolicy>, S3Error>;

#[derive(Clone)]
struct Cached<T> {
    /// When the catalog was asked for the oldest part of the value.
    since: Instant,
    value: Arc<T>,
}

impl<T> Cached<T> {
    fn is_fresh(&self, now: Instant) -> bool {
        now < self.since + CACHE_LIFETIME
    }
}

fn remember<K: Ord, V>(cache: &mut BTreeMap<K, Cached<V>>, key: K, since: Instant, value: Arc<V>) {
    if cache.len() >= MAX_CACHED {
        cache.clear();
    }
    // The catalog's answers may arrive out of order, and an older one must not replace a newer one.
    if cache.get(&key).is_none_or(|known| known.since <= since) {
        cache.insert(key, Cached { since, value });
    }
}

/// The name of a policy that a member has.
struct PolicyName<'a> {
    name: &'a Label,
    /// The group through which the member has it, if it is not attached directly.
    group: Option<&'a Label>,
}

impl<'a> PolicyName<'a> {
    const fn direct(name: &'a Label) -> Self {
        Self { name, group: None }
    }
}

/// Reads the records of one member.
struct Reader<'a> {
    service: &'a Service,
    /// When the catalog was asked for the oldest record that was used so far.
    since: Instant,
    /// The value of [`Remembered::changes`] when the reading began.
    changes: u64,
}

impl Service {
    /// Empties the cache after this server has changed a record. Only the parsed policies stay.
    pub(super) fn forget_members(&self) {
        self.host.state(|state| {
            let parsed = core::mem::take(&mut state.members.parsed);
            state.members = Remembered { changes: state.members.changes + 1, parsed, ..Remembered::default() };
        });
    }

    pub(super) fn forget_record(&self, name: &Name) {
        self.host.state(|state| state.members.records.remove(name));
    }

    /// The member with this id, if the catalog need not be asked.
    pub(super) fn known_member(&self, id: &str, token: Option<&str>) -> Option<Arc<Member>> {
        let now = self.host.now();
        self.host.state(|state| {
            let cached = match token {
                Some(token) => state.members.by_token.get(token)?,
                None => state.members.by_id.get(id)?,
            };
            let is_usable = cached.is_fresh(now) && cached.value.key.id.as_str() == id;
            is_usable.then(|| Arc::clone(&cached.value))
        })
    }

    /// The user or service account with this id.
    pub(super) async fn read_member(&self, id: &str) -> Result<Option<Arc<Member>>, S3Error> {
        let mut reader = self.reader();
        let Ok(id) = id.parse::<KeyId>() else { return Ok(None) };
        let member = match reader.record(Name::Key(id.clone())).await?.as_deref() {
            Some(Identity::User(user)) => Some(reader.user(&id, user, None).await?),
            Some(Identity::ServiceAccount(account)) => reader.service_account(&id, account).await?,
            Some(Identity::Group(_) | Identity::Policy(_) | Identity::Tokens(_)) | None => None,
        };
        Ok(member.map(|member| reader.cache_member(member, None)))
    }

    /// The temporary key or console session with this id and token.
    pub(super) async fn read_temporary(&self, id: &str, sealed: &str) -> Result<Arc<Member>, S3Error> {
        let mut reader = self.reader();
        let record = reader.record(Name::Tokens).await?;
        let Some(Identity::Tokens(store_secret)) = record.as_deref() else {
            return Err(ErrorCode::InvalidToken.into());
        };
        let token =
            Token::open(sealed, store_secret).filter(|token| token.id.as_str() == id).ok_or(ErrorCode::InvalidToken)?;
        if token.expires <= self.host.time_of_day() {
            return Err(ErrorCode::ExpiredToken.into());
        }
        // A serial tells a user from earlier ones with the same name. A token without one was issued to an access key.
        let parent = match token.serial {
            Some(serial) => {
                reader.owner(&Owner::User { name: token.parent.clone(), serial }, token.sign_in.as_ref()).await?
            }
            None => Some(Member::from_access_key(self.find_key(token.parent.as_str()).await?, None)),
        };
        let gone = || {
            S3Error::new(ErrorCode::InvalidAccessKeyId)
                .with_message("The user of this temporary access key was deleted.")
        };
        let parent = parent.ok_or_else(gone)?;
        if token.is_for_console {
            return Ok(reader.cache_member(parent.into_console_session(token, sealed, store_secret), Some(sealed)));
        }
        let secret = Token::secret(sealed, store_secret, &parent.key.secret);
        let key = DerivedKey { id: token.id, secret, is_enabled: true, created: token.expires };
        let mut member = parent.derive(Kind::Temporary, key);
        member.expires = Some(member.expires.map_or(token.expires, |of_parent| of_parent.min(token.expires)));
        reader.limit_by_policy(&mut member, "its session policy", token.policy.as_deref());
        if token.sign_in.is_some() {
            // The provider's policies limit temporary credentials even where a bucket's policy allows more.
            let named = member.grants.at_sign_in.take().unwrap_or_else(|| member.grants.policies.clone());
            member.grants.limits.push(named);
        }
        Ok(reader.cache_member(member, Some(sealed)))
    }

    /// What this user would be after this sign-in. Their record need not be stored yet.
    pub(super) async fn member_after(&self, id: &KeyId, user: &User, sign_in: &SignIn) -> Result<Arc<Member>, S3Error> {
        self.reader().user(id, user, Some(sign_in)).await.map(Arc::new)
    }

    /// Those of these policies that existed a moment ago.
    pub(super) async fn existing_policies(&self, names: &BTreeSet<Label>) -> Result<BTreeSet<Label>, S3Error> {
        let mut existing = BTreeSet::new();
        for name in names {
            if self.reader().record(Name::Policy(name.clone())).await?.is_some() {
                existing.insert(name.clone());
            }
        }
        Ok(existing)
    }

    fn reader(&self) -> Reader<'_> {
        Reader { service: self, since: self.host.now(), changes: self.host.state(|state| state.members.changes) }
    }
}

impl Reader<'_> {
    async fn record(&mut self, name: Name) -> Result<Option<Arc<Identity>>, S3Error> {
        let host = &self.service.host;
        let asked = host.now();
        let cached = host.state(|state| state.members.records.get(&name).cloned());
        if let Some(cached) = cached
            && cached.is_fresh(asked)
        {
            self.since = self.since.min(cached.since);
            return Ok(Some(cached.value));
        }
        let record = self.service.identity(&name).await?.or_else(|| built_in(&name)).map(Arc::new);
        // The absence of a record is not cached, because one that another server has just added must work at once.
        if let Some(record) = &record {
            self.unless_changed(|members| remember(&mut members.records, name, asked, Arc::clone(record)));
        }
        Ok(record)
    }

    /// The policy with this text, for these claims.
    fn parse(&self, text: &str, claims: Option<&TokenClaims>) -> Parsed {
        let source = |claims_digest| PolicySource { text: text.to_owned(), claims_digest };
        let policy = self.parse_once(source(None), || IdentityPolicy::read(text.as_bytes()))?;
        match claims {
            Some(claims) if policy.depends_on_claims() => {
                self.parse_once(source(Some(claims.digest())), || policy.for_claims(claims))
            }
            Some(_) | None => Ok(policy),
        }
    }

    fn parse_once(&self, source: PolicySource, parse: impl FnOnce() -> Result<IdentityPolicy, S3Error>) -> Parsed {
        let host = &self.service.host;
        if let Some(known) = host.state(|state| state.members.parsed.get(&source).cloned()) {
            return known;
        }
        let policy = parse().map(Arc::new);
        host.state(|state| {
            if state.members.parsed.len() >= MAX_CACHED_POLICIES {
                state.members.parsed.clear();
            }
            state.members.parsed.insert(source, policy.clone());
        });
        policy
    }

    /// Restricts the member to what this policy allows, if there is one. A policy that cannot be parsed suspends the member.
    fn limit_by_policy(&self, member: &mut Member, origin: &str, text: Option<&str>) {
        let Some(text) = text else { return };
        match self.parse(text, member.claims.as_ref()) {
            Ok(policy) => member.grants.limits.push([Attached { origin: origin.into(), policy }].into()),
            Err(error) => member.suspend(format!(
                "the policy of this access key cannot be used: {}",
                error.message().trim_end_matches('.')
            )),
        }
    }

    /// Updates the cache, unless this server has changed a record since the reading began.
    fn unless_changed(&self, work: impl FnOnce(&mut Remembered)) {
        self.service.host.state(|state| {
            if state.members.changes == self.changes {
                work(&mut state.members);
            }
        });
    }

    /// Caches the member under its session token, or under its ID if it has no token.
    fn cache_member(&self, member: Member, token: Option<&str>) -> Arc<Member> {
        let member = Arc::new(member);
        self.unless_changed(|members| {
            let all = if token.is_some() { &mut members.by_token } else { &mut members.by_id };
            remember(all, token.unwrap_or(member.key.id.as_str()).to_owned(), self.since, Arc::clone(&member));
        });
        member
    }

    async fn user(&mut self, id: &KeyId, user: &User, sign_in: Option<&SignIn>) -> Result<Member, S3Error> {
        let holder = holder_of(id, user.sign_on.as_ref());
        let mut member = Member {
            key: member_key(id.clone(), user.secret.clone(), user.is_enabled, user.created, holder),
            grants: Grants::empty(id.clone()),
            kind: if user.sign_on.is_some() { Kind::Person } else { Kind::User },
            owner: Some(user.as_owner(id)),
            expires: None,
            sign_in: None,
            claims: None,
        };
        if let Some(latest) = &user.sign_on {
            self.grant_to_person(&mut member, user, latest, sign_in).await?;
            return Ok(member);
        }
        let mut groups = Vec::new();
        for name in &user.groups {
            groups.push((name, self.record(Name::Group(name.clone())).await?));
        }
        let mut names: Vec<_> = user.policies.iter().map(PolicyName::direct).collect();
        for (name, record) in &groups {
            match record.as_deref().and_then(Identity::as_group) {
                Some(group) if group.is_enabled => {
                    names.extend(group.policies.iter().map(|policy| PolicyName { name: policy, group: Some(*name) }))
                }
                Some(_) => member.suspend(format!("their group {name} is disabled")),
                None => member.suspend(format!("their group {name} is missing")),
            }
        }
        member.grants.policies = self.policies(&mut member, names, None).await?;
        Ok(member)
    }

    /// Gives a single sign-on user what both their latest sign-in and that of these credentials allow. They have no groups.
    async fn grant_to_person(
        &mut self,
        member: &mut Member,
        user: &User,
        latest: &SignOn,
        sign_in: Option<&SignIn>,
    ) -> Result<(), S3Error> {
        let own_claims = match sign_in.and_then(|sign_in| sign_in.claims.clone()) {
            Some(claims) => claims.completed_from(&latest.claims),
            None => TokenClaims::from_profile(&latest.claims),
        };
        let current_claims = own_claims.updated_from(&latest.claims);
        let current_names = user.policies.iter().map(PolicyName::direct).collect();
        member.grants.policies = self.policies(member, current_names, Some(&current_claims)).await?;
        if let Some(SignIn { policies, .. }) = sign_in {
            if *policies != user.policies || own_claims != current_claims {
                // Deleting a policy detaches it from users, but cannot change their tokens.
                let existing = self.service.existing_policies(policies).await?;
                let names = existing.iter().map(PolicyName::direct).collect();
                member.grants.at_sign_in = Some(self.policies(member, names, Some(&own_claims)).await?);
            }
            member.sign_in = Some(SignIn { policies: policies.clone(), claims: Some(own_claims.clone()) });
        }
        member.claims = Some(own_claims);
        if self.service.is_suspended(&member.grants.principal, user).await? {
            member.suspend("their single sign-on provider was removed or its settings have changed: sign in again, or restore the settings".into());
        }
        Ok(())
    }

    /// Reads and parses these policies. One that is missing or invalid suspends the member.
    async fn policies(
        &mut self,
        member: &mut Member,
        names: Vec<PolicyName<'_>>,
        claims: Option<&TokenClaims>,
    ) -> Result<Vec<Attached>, S3Error> {
        let mut all = Vec::new();
        for PolicyName { name, group } in names {
            let record = self.record(Name::Policy(name.clone())).await?;
            let stored = record.as_deref().and_then(Identity::as_policy);
            let origin =
                format!("the policy {name}{}", group.map(|group| format!(" of the group {group}")).unwrap_or_default());
            match stored.map(|policy| self.parse(&policy.text, claims)) {
                Some(Ok(policy)) => all.push(Attached { origin, policy }),
                Some(Err(error)) => {
                    member.suspend(format!("{origin} cannot be used: {}", error.message().trim_end_matches('.')))
                }
                None => member.suspend(format!("{origin} is missing")),
            }
        }
        Ok(all)
    }

    /// `None` if the owner was deleted.
    async fn owner(&mut self, owner: &Owner, sign_in: Option<&SignIn>) -> Result<Option<Member>, S3Error> {
        let Owner::User { name, serial } = owner else {
            return Ok(self.service.config.root.clone().map(|root| Member::from_access_key(root, Some(Owner::Root))));
        };
        match self.record(Name::Key(name.clone())).await?.as_deref().and_then(Identity::as_user) {
            Some(user) if user.serial == *serial => self.user(name, user, sign_in).await.map(Some),
            Some(_) | None => Ok(None),
        }
    }

    async fn service_account(&mut self, id: &KeyId, account: &ServiceAccount) -> Result<Option<Member>, S3Error> {
        let Some(owner) = self.owner(&account.owner, account.sign_in.as_ref()).await? else { return Ok(None) };
        let is_enabled = account.is_enabled && account.expires.is_none_or(|end| self.service.host.time_of_day() < end);
        let key = DerivedKey { id: id.clone(), secret: account.secret.clone(), is_enabled, created: account.created };
        let mut member = owner.derive(Kind::ServiceAccount, key);
        member.expires = account.expires;
        self.limit_by_policy(&mut member, "its own policy", account.policy.as_deref());
        // This marks a backup key, which may add data but never destroy any.
        member.grants.adds_only = account.adds_only;
        Ok(Some(member))
    }
}

/// The access key of a service account or of temporary credentials.
struct DerivedKey {
    id: KeyId,
    secret: SecretKey,
    is_enabled: bool,
    created: WallTime,
}

impl Member {
    /// The root key or an access key, as the parent of another key.
    fn from_access_key(key: Arc<AccessKey>, owner: Option<Owner>) -> Self {
        let grants = Grants { access: Some(key.access.clone()), ..Grants::empty(key.id.clone()) };
        Self { key, grants, kind: Kind::User, owner, expires: None, sign_in: None, claims: None }
    }

    /// A member with another key and the same permissions, which works only while this one does.
    fn derive(self, kind: Kind, key: DerivedKey) -> Self {
        let DerivedKey { id, secret, is_enabled, created } = key;
        let holder = Holder { parent: (kind == Kind::Temporary).then(|| Arc::clone(&self.key)), ..self.holder() };
        Self { key: member_key(id, secret, is_enabled && self.key.is_enabled, created, holder), kind, ..self }
    }

    /// This user, with a secret that depends on the token. So nobody can take the token out of a presigned URL.
    fn into_console_session(self, mut token: Token, sealed: &str, store_secret: &SecretKey) -> Self {
        let key_with = |sealed: String, link_key| {
            let secret = Token::secret(&sealed, store_secret, &self.key.secret);
            let holder =
                Holder { parent: Some(Arc::clone(&self.key)), console_token: Some(sealed), link_key, ..self.holder() };
            member_key(self.key.id.clone(), secret, self.key.is_enabled, self.key.created, holder)
        };
        // The recipient of a presigned URL can read its token. So leave the claims out unless a policy needs them.
        token.sign_in = token.sign_in.map(|sign_in| SignIn { claims: None, ..sign_in });
        let link_key = (!self.grants.depend_on_claims()).then(|| key_with(token.seal(store_secret), None));
        Self { key: key_with(sealed.to_owned(), link_key), ..self }
    }

    /// The holder of the credentials that are derived from this member.
    fn holder(&self) -> Holder {
        self.key
            .holder
            .as_deref()
            .cloned()
            .unwrap_or_else(|| Holder { is_root: self.owner == Some(Owner::Root), ..holder_of(&self.key.id, None) })
    }

    /// Takes all permissions away, and records the reason for the client's error message.
    fn suspend(&mut self, why: String) {
        self.grants.suspension = Some(format!("The user {} has no permissions, because {why}.", self.grants.principal));
    }
}

/// The access key of a member. It grants nothing itself, because the member's permissions come from policies.
fn member_key(id: KeyId, secret: SecretKey, is_enabled: bool, created: WallTime, holder: Holder) -> Arc<AccessKey> {
    Arc::new(AccessKey {
        id,
        secret,
        name: holder.name.clone(),
        access: Access::none(),
        metrics: MetricsScope::All,
        is_enabled,
        created,
        holder: Some(holder.into()),
    })
}

fn holder_of(id: &KeyId, sign_on: Option<&SignOn>) -> Holder {
    Holder {
        principal: id.clone(),
        is_root: false,
        name: sign_on.map_or_else(|| id.to_string(), |sign_on| sign_on.name.clone()),
        logged_name: sign_on.map_or_else(|| id.to_string(), |sign_on| Cause::sso_user(&sign_on.name, id.as_str())),
        parent: None,
        console_token: None,
        link_key: None,
    }
}
