//! Who may do what in a bucket: the rights of keys, the policy and the public access block together.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use super::policy::{BucketPolicy, Decision, Need, RequestContext, Signer};
use super::{Grants, Standing};
use crate::auth::access_key::{Access, KeyId, Right};
use crate::catalog::{BucketSettings, Lock};
use crate::object::Bucket;
use crate::s3::acl::{Acl, CannedAcl, Ownership, User, is_for_owner, is_on_object};
use crate::s3::call::{BucketOperation, BucketSetting, Call, ListObjects, ListStart, ObjectOperation};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use alloc::string::String;
use serde_json::Value;

/// The settings of a bucket that decide about access, parsed.
///
/// | who | may do something if |
/// |---|---|
/// | the root key | it is about the policy itself, so that nobody can lock themselves out |
/// | everybody | no statement of the policy denies it, and a statement, the rights of the key or an [`Acl`] allow it |
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketGuard {
    policy: Policy,
    blocks_public_acls: bool,
    ignores_public_acls: bool,
    ownership: Option<Ownership>,
    /// That of the bucket. `None` if it uses no ACLs.
    acl: Option<Acl>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Policy {
    Missing,
    Known(BucketPolicy),
    /// A later release has stored it, and it may deny something.
    Unknown,
}

/// Why a request is allowed.
enum Ground {
    Root,
    /// By the client's own rights.
    Own,
    Policy,
    Acl,
}

/// What a client with the rights of a user lacks.
enum Lack {
    OfKey,
    OfAction(&'static str),
}

impl Lack {
    fn error(self, grants: &Grants) -> S3Error {
        match self {
            Self::OfKey => refusal(Some(&grants.principal)),
            Self::OfAction(action) => denied(grants.lack(action)),
        }
    }
}

pub(crate) static FULL: Access = Access::FULL;
static UNNAMED: KeyId = KeyId::UNNAMED;

const DENIED_BY_POLICY: &str = "The bucket policy denies this.";

/// What the answer to a GET or HEAD must leave out, because the client may read the object but not that. By default nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HiddenDetails {
    /// The number of tags.
    pub tags: bool,
    /// The mode and the end of the retention.
    pub retention: bool,
    pub legal_hold: bool,
}

impl HiddenDetails {
    /// What the client may see of this lock.
    pub(crate) fn leave_of(self, Lock { retention, legal_hold }: Lock) -> Lock {
        Lock { retention: retention.filter(|_| !self.retention), legal_hold: legal_hold.filter(|_| !self.legal_hold) }
    }
}

impl BucketGuard {
    /// What the settings of a bucket say.
    #[must_use]
    pub fn from_settings(settings: &BucketSettings) -> Self {
        let kept = |setting: BucketSetting| settings.get(setting.name());
        Self::new(&settings.record.bucket, kept(BucketSetting::Policy), kept(BucketSetting::PublicAccessBlock))
            .with_acls(kept(BucketSetting::OwnershipControls), kept(BucketSetting::Acl))
    }

    /// Parses the documents that are stored as the policy and as the public access block of a bucket.
    #[must_use]
    pub fn new(bucket: &Bucket, policy: Option<&str>, public_access_block: Option<&str>) -> Self {
        let blocks = |what: &str| {
            let element = alloc::format!("<{what}>true");
            public_access_block.is_some_and(|block| block.contains(&element))
        };
        let policy = match policy.map(|text| BucketPolicy::read(text.as_bytes(), bucket)) {
            None => Policy::Missing,
            Some(Ok(policy)) if blocks("RestrictPublicBuckets") => Policy::Known(policy.restricted()),
            Some(Ok(policy)) => Policy::Known(policy),
            Some(Err(_)) => Policy::Unknown,
        };
        let [blocks_public_acls, ignores_public_acls] = ["BlockPublicAcls", "IgnorePublicAcls"].map(blocks);
        Self { policy, blocks_public_acls, ignores_public_acls, ownership: None, acl: None }
    }

    /// Adds what is stored as the object ownership and as the access control list of the bucket.
    #[must_use]
    pub fn with_acls(self, ownership: Option<&str>, acl: Option<&str>) -> Self {
        let ownership = ownership.and_then(|text| Ownership::read(text.as_bytes()).ok());
        let acl = ownership.filter(|ownership| ownership.has_acls()).map(|_| {
            let kept = acl.and_then(|text| text.parse().ok());
            kept.unwrap_or_else(|| Acl::private(User::BucketOwner))
        });
        Self { ownership, acl, ..self }
    }

    /// The access control list of the bucket. `None` if it uses no ACLs.
    #[must_use]
    pub const fn acl(&self) -> Option<&Acl> {
        self.acl.as_ref()
    }

    /// Whether the access control list of the bucket allows something to everybody, or to all keys.
    #[must_use]
    pub fn has_public_acl(&self) -> bool {
        !self.ignores_public_acls && self.acl.as_ref().is_some_and(Acl::is_public)
    }

    /// Checks an access control list that a client sends for the bucket or an object.
    ///
    /// # Errors
    /// `AccessControlListNotSupported` if the bucket uses no ACLs; `AccessDenied` if the list is public, and the bucket blocks
    /// that.
    pub fn check_acl(&self, new: &Acl) -> Result<(), S3Error> {
        if self.acl.is_none() {
            return Err(ErrorCode::AccessControlListNotSupported.into());
        }
        if self.blocks_public_acls && new.is_public() { Err(public_acl_blocked()) } else { Ok(()) }
    }

    /// The access control list for a new object. `None` if only the owner of the bucket may do anything. `sent` is the one
    /// that the client has named. `is_within` says whether its key gives it the right to store the object: such clients act
    /// for the owner of the bucket.
    ///
    /// # Errors
    /// `AccessControlListNotSupported` if the bucket uses no ACLs; `AccessDenied` if the list is public, and the bucket blocks
    /// that.
    pub fn acl_of_new(
        &self,
        sent: Option<CannedAcl>,
        signer: Option<&Signer<'_>>,
        is_within: bool,
    ) -> Result<Option<Acl>, S3Error> {
        if self.acl.is_none() {
            return Ownership::check_without_acls(sent).map(|()| None);
        }
        let name = sent.unwrap_or_default();
        let is_given =
            self.ownership == Some(Ownership::BucketOwnerPreferred) && name == CannedAcl::BucketOwnerFullControl;
        let writer = signer.filter(|_| !is_within && !is_given).map(|signer| User::Key(signer.key.clone()));
        let acl = Acl::canned(name, writer.unwrap_or(User::BucketOwner));
        self.check_acl(&acl)?;
        Ok(Some(acl).filter(|acl| *acl != Acl::private(User::BucketOwner)))
    }

    /// Whether the rights of a key are enough for what a call needs in this bucket. Who can change the access control list of
    /// an object can make it readable. So this takes the right to read it, if the bucket uses ACLs.
    #[must_use]
    pub fn is_within(&self, need: &Need<'_>, access: &Access) -> bool {
        let may_read =
            || need.object().is_some_and(|(path, _)| access.may(Right::Read, &path.bucket, path.key.as_str()));
        need.is_within(access) && (self.acl.is_none() || !need.changes_acl_of_object() || may_read())
    }

    /// Whether the decision can depend on the access control list of the object, or of the unfinished upload.
    #[must_use]
    pub fn asks_for_acl(&self, need: &Need<'_>) -> bool {
        self.acl.is_some()
            && need.is_on_object()
            && need.actions().any(|action| is_on_object(action) || is_for_owner(action))
    }

    /// Whether an access control list allows what a call needs.
    fn is_allowed_by_acl(&self, need: &Need<'_>, key: Option<&KeyId>, context: &RequestContext<'_>) -> bool {
        let Some(of_bucket) = &self.acl else { return false };
        let ignores_public = self.ignores_public_acls;
        // ACLs neither allow to lock a new object, nor to read the tags that a copy takes over.
        let locks = context.actions_on_locks(need).iter().any(Option::is_some);
        if locks || (need.is_source() && context.action_on_tags(need).is_some()) {
            return false;
        }
        let may_write = || of_bucket.allows_on_bucket("PutObject", key, ignores_public);
        if need.is_of_several() {
            return key.is_some() && may_write();
        }
        need.actions().all(|action| match context.existing_acl {
            Some(acl) if is_for_owner(action) => acl.is_owned_by(key) && may_write(),
            None if is_for_owner(action) => false,
            Some(acl) if is_on_object(action) => acl.allows_on_object(action, key, ignores_public),
            // Who can list the bucket is told that the object is missing.
            None if is_on_object(action) => of_bucket.allows_on_bucket("ListBucket", key, ignores_public),
            Some(_) | None => of_bucket.allows_on_bucket(action, key, ignores_public),
        })
    }

    /// Whether the rights of keys alone decide.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.policy == Policy::Missing && !self.blocks_public_acls
    }

    /// Whether the policy can deny anything.
    #[must_use]
    pub fn can_deny(&self) -> bool {
        match &self.policy {
            Policy::Missing => false,
            Policy::Unknown => true,
            Policy::Known(policy) => policy.can_deny(),
        }
    }

    /// Whether the policy denies what a call needs, whatever else allows it.
    #[must_use]
    pub fn denies(&self, need: &Need<'_>, context: &RequestContext<'_>) -> bool {
        match &self.policy {
            Policy::Missing => false,
            Policy::Unknown => true,
            Policy::Known(policy) => policy.evaluate(need, context) == Decision::Denied,
        }
    }

    /// Whether the decision depends on the tags that the object has. See [`BucketPolicy::asks_for_tags`].
    #[must_use]
    pub fn asks_for_tags(&self, need: &Need<'_>) -> bool {
        match &self.policy {
            Policy::Missing | Policy::Unknown => false,
            Policy::Known(policy) => policy.asks_for_tags(need),
        }
    }

    /// Whether the decision depends on the tags that a copy takes over from its source. See
    /// [`BucketPolicy::needs_copied_tags`].
    pub(crate) fn needs_copied_tags(&self, call: &Call, head: &RequestHead<'_>) -> bool {
        match &self.policy {
            Policy::Missing | Policy::Unknown => false,
            Policy::Known(policy) => policy.needs_copied_tags(call, head),
        }
    }

    /// Decides whether a client may do what a call needs in this bucket. `access` is what its key may do.
    ///
    /// A call that deletes several objects is only refused if the client may delete none. Decide about each of them later.
    ///
    /// # Errors
    /// `AccessDenied`, with the reason.
    pub fn check(&self, need: &Need<'_>, access: Option<&Access>, context: &RequestContext<'_>) -> Result<(), S3Error> {
        let key = context.signer.map(|signer| signer.key);
        self.allows(need, access, key, context)?.map(drop).ok_or_else(|| refusal(key))
    }

    /// Like [`check`](Self::check), for a client with the rights of a user. The signer of the context must be their principal.
    pub(crate) fn check_grants(
        &self,
        need: &Need<'_>,
        grants: &Grants,
        context: &RequestContext<'_>,
    ) -> Result<(), S3Error> {
        self.allows_grants(need, grants, context)?.map(drop).map_err(|lack| lack.error(grants))
    }

    fn allows_grants(
        &self,
        need: &Need<'_>,
        grants: &Grants,
        context: &RequestContext<'_>,
    ) -> Result<Result<Ground, Lack>, S3Error> {
        let with_acl = (self.acl.is_some() && context.sends_acl(need)).then(|| need.with_new_acl());
        // An ACL names keys, and would outlive a user.
        let (access, grantee, lack) = match grants.standing(with_acl.as_ref().unwrap_or(need), context) {
            Standing::Refused(why) => return Err(denied(why)),
            Standing::OfKey(access) => (Some(access), &grants.principal, Lack::OfKey),
            Standing::Allowed(_) => (Some(&FULL), &UNNAMED, Lack::OfKey),
            Standing::Silent(action) => (None, &UNNAMED, Lack::OfAction(action)),
        };
        Ok(self.allows(need, access, Some(grantee), context)?.ok_or(lack))
    }

    /// A sentence that says why the client may do what a call needs, or may not. `text` is the policy of the bucket.
    pub(crate) fn explain(
        &self,
        need: &Need<'_>,
        grants: Option<&Grants>,
        text: Option<&str>,
        context: &RequestContext<'_>,
    ) -> String {
        let statement = || deciding_statement(need, text?, context);
        let decided = match grants {
            Some(grants) => {
                self.allows_grants(need, grants, context).map(|allowed| allowed.map_err(|lack| lack.error(grants)))
            }
            None => self
                .allows(need, None, None, context)
                .map(|allowed| allowed.ok_or_else(|| denied("Nothing allows this without an access key."))),
        };
        match decided {
            Ok(Ok(Ground::Root)) => "The root key may always read and change policies.".into(),
            Ok(Ok(Ground::Policy)) => alloc::format!("It is allowed by {}.", statement().unwrap_or_default()),
            Ok(Ok(Ground::Acl)) => "An ACL allows it.".into(),
            Ok(Ok(Ground::Own)) => grants
                .map(|grants| grants.decide(need, context, |_| true).unwrap_or_else(|why| why))
                .unwrap_or_default(),
            Err(error) if error.message() == DENIED_BY_POLICY => {
                alloc::format!("It is denied by {}.", statement().unwrap_or_default())
            }
            Ok(Err(error)) | Err(error) => error.message().into(),
        }
    }

    /// If the bucket's policy has caused this error, adds the statement for operators. `text` is that policy.
    pub(crate) fn explain_denial(
        error: S3Error,
        need: &Need<'_>,
        text: Option<&str>,
        context: &RequestContext<'_>,
    ) -> S3Error {
        let policy = text.filter(|_| error.message() == DENIED_BY_POLICY);
        match policy.and_then(|text| deciding_statement(need, text, context)) {
            Some(statement) => error.explained(alloc::format!("It is denied by {statement}.")),
            None => error,
        }
    }

    /// The one decision about a need in a bucket. `None` if nothing allows it, and an error if something denies it. `grantee` is the
    /// client as ACLs know it.
    fn allows(
        &self,
        need: &Need<'_>,
        access: Option<&Access>,
        grantee: Option<&KeyId>,
        context: &RequestContext<'_>,
    ) -> Result<Option<Ground>, S3Error> {
        let is_within = access.is_some_and(|access| self.is_within(need, access));
        if need.is_about_policy() && context.signer.is_some_and(|signer| signer.is_root) {
            return Ok(Some(Ground::Root));
        }
        if self.blocks_public_acls && !need.is_source() && asks_for_public_acl(context) {
            return Err(public_acl_blocked());
        }
        let decision = match &self.policy {
            Policy::Missing => Decision::Silent,
            Policy::Unknown => {
                return Err(denied(
                    "This server cannot read the bucket policy. Upgrade the server, or set the policy again.",
                ));
            }
            Policy::Known(policy) if need.is_of_several() => {
                let may_allow = policy.may_allow(need, context.signer.as_ref());
                if may_allow { Decision::Allowed } else { Decision::Silent }
            }
            Policy::Known(policy) if self.acl.is_some() && context.sends_acl(need) => {
                policy.evaluate(&need.with_new_acl(), context)
            }
            Policy::Known(policy) => policy.evaluate(need, context),
        };
        match decision {
            Decision::Denied => Err(denied(DENIED_BY_POLICY)),
            Decision::Allowed | Decision::Silent if is_within => Ok(Some(Ground::Own)),
            Decision::Allowed => Ok(Some(Ground::Policy)),
            Decision::Silent => Ok(self.is_allowed_by_acl(need, grantee, context).then_some(Ground::Acl)),
        }
    }

    /// What a client may not see of an object that it reads. Nothing for calls other than GET and HEAD.
    #[must_use]
    pub fn hidden_details(
        &self,
        need: &Need<'_>,
        access: Option<&Access>,
        context: &RequestContext<'_>,
    ) -> HiddenDetails {
        let Some(needs) = need.of_details() else { return HiddenDetails::default() };
        let [tags, retention, legal_hold] = needs.map(|need| self.check(&need, access, context).is_err());
        HiddenDetails { tags, retention, legal_hold }
    }

    /// Like [`hidden_details`](Self::hidden_details), for a client with the rights of a user.
    pub(crate) fn hidden_from(&self, need: &Need<'_>, grants: &Grants, context: &RequestContext<'_>) -> HiddenDetails {
        let Some(needs) = need.of_details() else { return HiddenDetails::default() };
        let [tags, retention, legal_hold] =
            needs.map(|need| !matches!(self.allows_grants(&need, grants, context), Ok(Ok(_))));
        HiddenDetails { tags, retention, legal_hold }
    }

    /// Like [`may_bypass`](Self::may_bypass), for a client with the rights of a user.
    pub(crate) fn lets_bypass(&self, need: &Need<'_>, grants: &Grants, context: &RequestContext<'_>) -> bool {
        match grants.standing(&need.of_bypass(), context) {
            Standing::Refused(_) => false,
            Standing::OfKey(access) => self.may_bypass(need, Some(access), context),
            Standing::Allowed(_) => self.may_bypass(need, Some(&FULL), context),
            Standing::Silent(_) => self.may_bypass(need, None, context),
        }
    }

    /// Decides about a right of copiers. They choose the time of a version, and so when lifecycle rules delete it. That is why no
    /// ACL gives such a right, no statement about everybody, and no access key but the root key has it by itself.
    pub(crate) fn lets_copier(
        &self,
        need: &Need<'_>,
        grants: &Grants,
        acts_for_root: bool,
        context: &RequestContext<'_>,
    ) -> bool {
        // The lock and the tags in the head were decided about with the call itself.
        let is_about_object = |name: &str| {
            ["x-amz-object-lock-", "x-amz-tagging"].iter().any(|start| name.to_ascii_lowercase().starts_with(start))
        };
        let headers: Vec<_> = context.head.headers.iter().copied().filter(|(name, _)| !is_about_object(name)).collect();
        let bare = RequestContext { head: &RequestHead { headers: &headers, ..*context.head }, ..*context };
        let is_own = match grants.standing(need, context) {
            Standing::Refused(_) => return false,
            Standing::OfKey(_) => acts_for_root,
            Standing::Allowed(_) => true,
            Standing::Silent(_) => false,
        };
        let allows = |policy: &BucketPolicy| policy.clone().for_keys().evaluate(need, &bare) == Decision::Allowed;
        !self.denies(need, context) && (is_own || matches!(&self.policy, Policy::Known(policy) if allows(policy)))
    }

    /// Whether the [hidden details](Self::hidden_details) depend on the tags that the object has.
    #[must_use]
    pub fn hides_by_tags(&self, need: &Need<'_>) -> bool {
        need.of_details().is_some_and(|[of_tags, ..]| self.asks_for_tags(&of_tags))
    }

    /// Whether a client that may not read an object is told that it is missing: the policy lets it list this name.
    pub(crate) fn reveals_missing(&self, call: &Call, context: &RequestContext<'_>) -> bool {
        let Policy::Known(policy) = &self.policy else { return false };
        let Call::Object { path, version: None, call: ObjectOperation::Get { .. } } = call else { return false };
        let list = BucketOperation::List(ListObjects {
            prefix: path.key.as_str().into(),
            delimiter: None,
            start: ListStart::V2 { start_after: None, continuation: None },
            fetch_owner: false,
            max_keys: 1,
            url_encoded: false,
        });
        let list = Call::Bucket { bucket: path.bucket.clone(), call: list };
        let head = RequestHead { target: b"/?prefix", ..*context.head };
        let decide =
            |call, head| Need::for_call(call).map(|need| policy.evaluate(&need, &RequestContext { head, ..*context }));
        decide(call, context.head) == Some(Decision::Silent) && decide(&list, &head) == Some(Decision::Allowed)
    }

    /// Whether a client may get round retentions in governance mode with a call that has this need. Keys that manage all
    /// buckets may, unless the policy denies it. Others may if the policy allows it.
    #[must_use]
    pub fn may_bypass(&self, need: &Need<'_>, access: Option<&Access>, context: &RequestContext<'_>) -> bool {
        let is_within = access.is_some_and(Access::manages_all_buckets);
        let decision = match &self.policy {
            Policy::Missing => Decision::Silent,
            Policy::Unknown => Decision::Denied,
            Policy::Known(policy) => policy.evaluate(&need.of_bypass(), context),
        };
        match decision {
            Decision::Allowed => true,
            Decision::Silent => is_within,
            Decision::Denied => false,
        }
    }
}

/// Names the statement of this bucket policy that allows or denies the need.
fn deciding_statement(need: &Need<'_>, text: &str, context: &RequestContext<'_>) -> Option<String> {
    let number = BucketPolicy::read(text.as_bytes(), need.bucket()).ok()?.deciding(need, context)?;
    let document: Value = text.parse().ok()?;
    let statement = document["Statement"].get(number - 1).unwrap_or(&document["Statement"]);
    let sid = statement["Sid"].as_str().map(|sid| alloc::format!(" {sid:?}")).unwrap_or_default();
    Some(alloc::format!("statement {number}{sid} of the policy of the bucket {}", need.bucket()))
}

/// The error for a client that has no right to do something. `key` is its access key.
#[must_use]
pub fn refusal(key: Option<&KeyId>) -> S3Error {
    let Some(key) = key else { return ErrorCode::AccessDenied.into() };
    denied(alloc::format!("The access key {key} may not do this: see `lode key list`."))
}

fn asks_for_public_acl(context: &RequestContext<'_>) -> bool {
    // Whatever is wrong with the header is told later.
    CannedAcl::read(context.head).is_ok_and(|acl| acl.is_some_and(CannedAcl::is_public))
}

fn public_acl_blocked() -> S3Error {
    denied("The bucket's public access block does not allow public ACLs.")
}

pub(crate) fn denied(message: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::new(ErrorCode::AccessDenied).with_message(message)
}
