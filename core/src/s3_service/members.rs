//! Finds the rights of users, service accounts and temporary keys, and remembers them for a moment.
//!
//! Nothing is used for longer than a second after the catalog was asked for it. So a change through one API server holds on all
//! within two.

use alloc::borrow::ToOwned as _;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::Service;
use super::identities::built_in;
use crate::auth::access_key::{Access, AccessKey, Holder, KeyId, SecretKey};
use crate::auth::identity::{Claims, Identity, Label, Name, Owner, ServiceAccount, User};
use crate::auth::token::Token;
use crate::base::time::{Instant, WallTime};
use crate::s3::access::{Attached, Grants, IdentityPolicy};
use crate::s3::error::{ErrorCode, S3Error};

const FRESH: Duration = Duration::from_secs(1);

/// The most members that are remembered, and the most records.
const MOST: usize = 4096;

/// A client whose rights come from policies.
#[derive(Debug, Clone)]
pub(super) struct Member {
    pub(super) key: Arc<AccessKey>,
    pub(super) grants: Grants,
    pub(super) kind: Kind,
    /// Whose service accounts it may count as its own. `None` if it acts for an access key.
    pub(super) owner: Option<Owner>,
    claims: Claims,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    User,
    /// A user who signs on through a provider.
    Person,
    ServiceAccount,
    Temporary,
}

/// What a server remembers of members. Each entry has the time at which the catalog was asked for the oldest part of it.
#[derive(Default)]
pub(super) struct Remembered {
    by_id: BTreeMap<String, (Instant, Arc<Member>)>,
    by_token: BTreeMap<String, (Instant, Arc<Member>)>,
    /// Many members share a group or a policy, which is read and parsed once for all.
    records: BTreeMap<Name, (Instant, Arc<Record>)>,
    /// How often this server has changed a record. What was read before a change is not remembered.
    changes: u64,
}

struct Record {
    identity: Option<Identity>,
    /// For a user without claims.
    policy: Option<Result<Arc<IdentityPolicy>, S3Error>>,
}

fn remember<K: Ord, V>(all: &mut BTreeMap<K, (Instant, V)>, key: K, since: Instant, value: V) {
    if all.len() >= MOST {
        all.clear();
    }
    // Answers may overtake each other.
    if all.get(&key).is_none_or(|(known, _)| *known <= since) {
        all.insert(key, (since, value));
    }
}

/// Reads the records of one member.
struct Reader<'a> {
    service: &'a Service,
    since: Instant,
    changes: u64,
}

impl Service {
    pub(super) fn forget_members(&self) {
        self.host
            .state(|state| state.members = Remembered { changes: state.members.changes + 1, ..Remembered::default() });
    }

    pub(super) fn forget_record(&self, name: &Name) {
        self.host.state(|state| state.members.records.remove(name));
    }

    /// The member with this id, if the catalog need not be asked.
    pub(super) fn known_member(&self, id: &str, token: Option<&str>) -> Option<Arc<Member>> {
        let now = self.host.now();
        self.host.state(|state| {
            let (since, member) =
                token.map_or_else(|| state.members.by_id.get(id), |token| state.members.by_token.get(token))?;
            (now < *since + FRESH && member.key.id.as_str() == id).then(|| Arc::clone(member))
        })
    }

    /// The user or service account with this id.
    pub(super) async fn read_member(&self, id: &str) -> Result<Option<Arc<Member>>, S3Error> {
        let (Ok(id), mut reader) = (id.parse::<KeyId>(), self.reader()) else { return Ok(None) };
        let member = match &reader.record(Name::Key(id.clone())).await?.identity {
            Some(Identity::User(user)) => Some(reader.user(&id, user).await?),
            Some(Identity::ServiceAccount(account)) => reader.service_account(&id, account).await?,
            Some(
                Identity::Group(_)
                | Identity::Policy(_)
                | Identity::Tokens(_)
                | Identity::Target(_)
                | Identity::Progress(_)
                | Identity::Replica(_)
                | Identity::Standing(_),
            )
            | None => None,
        };
        Ok(member.map(|member| reader.finish(member, None)))
    }

    /// The temporary key with this id and token.
    pub(super) async fn read_temporary(&self, id: &str, sealed: &str) -> Result<Arc<Member>, S3Error> {
        let mut reader = self.reader();
        let record = reader.record(Name::Tokens).await?;
        let Some(Identity::Tokens(of_store)) = &record.identity else { return Err(ErrorCode::InvalidToken.into()) };
        let token =
            Token::open(sealed, of_store).filter(|token| token.id.as_str() == id).ok_or(ErrorCode::InvalidToken)?;
        if token.expires <= self.host.time_of_day() {
            return Err(ErrorCode::ExpiredToken.into());
        }
        let parent = match token.serial {
            Some(serial) => reader.owner(&Owner::User { name: token.parent.clone(), serial }).await?,
            None => Some(Member::of_key(self.find_key(token.parent.as_str()).await?, None)),
        };
        let gone = || {
            S3Error::new(ErrorCode::InvalidAccessKeyId)
                .with_message("The user of this temporary access key was deleted.")
        };
        let parent = parent.ok_or_else(gone)?;
        let secret = Token::secret(sealed, of_store, &parent.key.secret);
        let mut member = parent.derive(Kind::Temporary, token.id, secret, true, token.expires);
        member.limit("its session policy", token.policy.as_deref());
        if let Some(names) = &token.named {
            let named = reader.policies(&mut member, names.iter().map(|name| (name, None)).collect()).await?;
            member.grants.limits.push(named);
        }
        Ok(reader.finish(member, Some(sealed)))
    }

    /// Whether there is a policy with this name, as of a moment ago.
    pub(super) async fn has_policy(&self, name: &Label) -> Result<bool, S3Error> {
        Ok(self.reader().record(Name::Policy(name.clone())).await?.identity.is_some())
    }

    fn reader(&self) -> Reader<'_> {
        Reader { service: self, since: self.host.now(), changes: self.host.state(|state| state.members.changes) }
    }
}

impl Reader<'_> {
    async fn record(&mut self, name: Name) -> Result<Arc<Record>, S3Error> {
        let (host, asked) = (&self.service.host, self.service.host.now());
        let known = host.state(|state| state.members.records.get(&name).cloned());
        if let Some((since, record)) = known.clone().filter(|(since, _)| asked < *since + FRESH) {
            self.since = self.since.min(since);
            return Ok(record);
        }
        let identity = self.service.identity(&name).await?.or_else(|| built_in(&name));
        let record =
            known.map(|(_, record)| record).filter(|record| record.identity == identity).unwrap_or_else(|| {
                let text = identity.as_ref().and_then(Identity::as_policy).map(|policy| &policy.text);
                Arc::new(Record { policy: text.map(|text| parse(text, &Claims::new())), identity })
            });
        // What another server has just added must work at once.
        if record.identity.is_some() {
            self.unless_changed(|members| remember(&mut members.records, name, asked, Arc::clone(&record)));
        }
        Ok(record)
    }

    fn unless_changed(&self, work: impl FnOnce(&mut Remembered)) {
        self.service.host.state(|state| {
            if state.members.changes == self.changes {
                work(&mut state.members);
            }
        });
    }

    fn finish(&self, member: Member, token: Option<&str>) -> Arc<Member> {
        let member = Arc::new(member);
        self.unless_changed(|members| {
            let all = if token.is_some() { &mut members.by_token } else { &mut members.by_id };
            remember(all, token.unwrap_or(member.key.id.as_str()).to_owned(), self.since, Arc::clone(&member));
        });
        member
    }

    async fn user(&mut self, id: &KeyId, user: &User) -> Result<Member, S3Error> {
        let name = user.sign_on.as_ref().map_or_else(|| id.to_string(), |sign_on| sign_on.name.clone());
        let holder = Holder { principal: id.clone(), name, parent: None };
        let mut member = Member {
            key: key_of(id.clone(), user.secret.clone(), user.is_enabled, user.created, holder),
            grants: Grants::of(id.clone()),
            kind: if user.sign_on.is_some() { Kind::Person } else { Kind::User },
            owner: Some(user.as_owner(id)),
            claims: user.sign_on.as_ref().map(|sign_on| sign_on.claims.clone()).unwrap_or_default(),
        };
        let mut groups = Vec::new();
        for name in &user.groups {
            groups.push((name, self.record(Name::Group(name.clone())).await?));
        }
        let mut names: Vec<_> = user.policies.iter().map(|policy| (policy, None)).collect();
        for (name, record) in &groups {
            match record.identity.as_ref().and_then(Identity::as_group) {
                Some(group) if group.is_enabled => {
                    names.extend(group.policies.iter().map(|policy| (policy, Some(*name))))
                }
                Some(_) => member.suspend(format!("their group {name} is disabled")),
                None => member.suspend(format!("their group {name} is missing")),
            }
        }
        member.grants.policies = self.policies(&mut member, names).await?;
        Ok(member)
    }

    /// These policies of a member, each with the group through which they have it.
    async fn policies(
        &mut self,
        member: &mut Member,
        names: Vec<(&Label, Option<&Label>)>,
    ) -> Result<Vec<Attached>, S3Error> {
        let mut all = Vec::new();
        for (name, group) in names {
            let record = self.record(Name::Policy(name.clone())).await?;
            let text = record.identity.as_ref().and_then(Identity::as_policy).map(|policy| &policy.text);
            let of_person = text.filter(|text| !member.claims.is_empty() && text.contains("jwt:"));
            let origin =
                format!("the policy {name}{}", group.map(|group| format!(" of the group {group}")).unwrap_or_default());
            match of_person.map(|text| parse(text, &member.claims)).or_else(|| record.policy.clone()) {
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
    async fn owner(&mut self, owner: &Owner) -> Result<Option<Member>, S3Error> {
        let Owner::User { name, serial } = owner else {
            return Ok(self.service.config.root.clone().map(|root| Member::of_key(root, Some(Owner::Root))));
        };
        match self.record(Name::Key(name.clone())).await?.identity.as_ref().and_then(Identity::as_user) {
            Some(user) if user.serial == *serial => self.user(name, user).await.map(Some),
            Some(_) | None => Ok(None),
        }
    }

    async fn service_account(&mut self, id: &KeyId, account: &ServiceAccount) -> Result<Option<Member>, S3Error> {
        let Some(owner) = self.owner(&account.owner).await? else { return Ok(None) };
        let is_enabled = account.is_enabled && account.expires.is_none_or(|end| self.service.host.time_of_day() < end);
        let mut member =
            owner.derive(Kind::ServiceAccount, id.clone(), account.secret.clone(), is_enabled, account.created);
        member.limit("its own policy", account.policy.as_deref());
        member.grants.adds_only = account.adds_only;
        Ok(Some(member))
    }
}

impl Member {
    /// The root key or an access key, as the parent of another key.
    fn of_key(key: Arc<AccessKey>, owner: Option<Owner>) -> Self {
        let grants = Grants { access: Some(key.access.clone()), ..Grants::of(key.id.clone()) };
        Self { key, grants, kind: Kind::User, owner, claims: Claims::new() }
    }

    /// A key with the same rights, which works only while this one does.
    fn derive(self, kind: Kind, id: KeyId, secret: SecretKey, is_enabled: bool, created: WallTime) -> Self {
        let name = self.key.holder.as_ref().map_or_else(|| self.key.id.to_string(), |holder| holder.name.clone());
        let holder = Holder {
            principal: self.key.id.clone(),
            name,
            parent: (kind == Kind::Temporary).then(|| Arc::clone(&self.key)),
        };
        Self { key: key_of(id, secret, is_enabled && self.key.is_enabled, created, holder), kind, ..self }
    }

    fn limit(&mut self, origin: &str, text: Option<&str>) {
        match text.map(|text| parse(text, &self.claims)) {
            Some(Ok(policy)) => self.grants.limits.push([Attached { origin: origin.into(), policy }].into()),
            Some(Err(error)) => self.suspend(format!(
                "the policy of this access key cannot be used: {}",
                error.message().trim_end_matches('.')
            )),
            None => {}
        }
    }

    fn suspend(&mut self, why: String) {
        self.grants.suspension = Some(format!("The user {} has no permissions, because {why}.", self.grants.principal));
    }
}

fn key_of(id: KeyId, secret: SecretKey, is_enabled: bool, created: WallTime, holder: Holder) -> Arc<AccessKey> {
    Arc::new(AccessKey {
        id,
        secret,
        name: holder.name.clone(),
        access: Access::none(),
        is_enabled,
        created,
        holder: Some(holder.into()),
    })
}

fn parse(text: &str, claims: &Claims) -> Result<Arc<IdentityPolicy>, S3Error> {
    IdentityPolicy::read(text.as_bytes(), claims).map(Arc::new)
}
