//! Decides what a client may do, on both interfaces, and lets clients change the policies of buckets.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::auth::Client;
use super::copy::head_only;
use super::views::View;
use super::{Context, Event, Head, Login, Reply, Request, Service, answer, read_call};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::auth::access_key::{Access, AccessKey, KeyId};
use crate::auth::identity::{Identity, Name};
use crate::catalog::{Lock, VersionRules, Versioning, query};
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Retention, Version};
use crate::routes::access::Need as RouteNeed;
use crate::routes::registry::{Offer, Routed};
use crate::routes::s3_call::{s3_call, with_s3_head};
use crate::s3::access::{
    BucketGuard, BucketPolicy, Grants, HiddenDetails, Need, RequestContext, copies_tags, denied, refusal,
};
use crate::s3::acl::{Acl, CannedAcl};
use crate::s3::call::{BucketCall, BucketSetting, ListBuckets, ObjectCall, ObjectSetting, S3Call, SettingAction};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::form::Form;
use crate::s3::request::RequestHead;
use crate::s3::tags::Tags;
use crate::s3::{answer as documents, kept};
use alloc::collections::BTreeSet;

/// What a client wants to do.
#[derive(Clone, Copy)]
pub struct Action<'a>(Kind<'a>);

#[derive(Clone, Copy)]
enum Kind<'a> {
    Call(&'a S3Call, Details<'a>),
    Route(Option<&'a RouteNeed>),
}

impl<'a> Action<'a> {
    /// What a request to the plain interface asks for. `need` is that of its route, or `None` if the interface requires no
    /// key.
    #[must_use]
    pub const fn of_route(need: Option<&'a RouteNeed>) -> Self {
        Self(Kind::Route(need))
    }

    pub(super) const fn of(call: &'a S3Call, details: Details<'a>) -> Self {
        Self(Kind::Call(call, details))
    }
}

/// Why an [`Action`] may not go on.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Denial {
    /// The key lacks the rights for the route.
    Rights,
    /// The policy of the bucket `objects` denies the request to the plain interface.
    Policy,
    /// The decision depends on something that cannot be read now.
    Undecided(Refusal),
    /// A call of S3 gets this error.
    S3(S3Error),
}

impl From<Denial> for S3Error {
    fn from(denial: Denial) -> Self {
        match denial {
            Denial::Rights | Denial::Policy => ErrorCode::AccessDenied.into(),
            Denial::Undecided(refusal) => Self::from(&refusal),
            Denial::S3(error) => error,
        }
    }
}

/// Where a request says how to store an object.
#[derive(Clone, Copy)]
pub(super) enum Details<'a> {
    /// In its head.
    Head,
    /// In the fields of a form.
    Form(&'a Form),
    /// These are the tags in its body.
    Tags(&'a Tags),
    /// This is the lock in its body.
    Lock(Lock),
}

/// What the decision to allow an [`Action`] was based on.
#[derive(Debug, Clone, Copy, Default)]
pub struct Permit {
    /// The version that the call may read, if its tags or its ACL were looked at. By now, another one may be the current
    /// version, with other tags.
    pub(super) version: Option<Version>,
    /// What the answer to a read leaves out.
    pub(super) hidden: HiddenDetails,
    /// Whether the call may only store an object where there is none.
    pub(super) only_adds: bool,
}

impl Permit {
    /// Refuses another version than the one that was allowed. The client can try again.
    pub(super) fn check(self, version: Version) -> Result<(), S3Error> {
        let is_other = self.version.is_some_and(|allowed| allowed != version);
        if is_other { Err(replaced(ErrorCode::NoSuchVersion.into())) } else { Ok(()) }
    }
}

/// A version with what decisions can depend on, or why there is none.
type Seen = Result<SeenVersion, S3Error>;

#[derive(Clone)]
struct SeenVersion {
    version: Version,
    tags: Tags,
    acl: Acl,
}

/// The version that may be read.
///
/// # Errors
/// If there was none. An object that is stored in the meantime may not be read.
fn allowed_version(seen: Option<Seen>) -> Result<Option<Version>, S3Error> {
    match seen {
        None => Ok(None),
        Some(Ok(seen)) => Ok(Some(seen.version)),
        Some(Err(error)) => Err(error),
    }
}

/// The error for a version that was replaced after a policy had allowed to read it. The client can try again.
pub(super) fn replaced(error: S3Error) -> S3Error {
    if matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion) {
        return S3Error::new(ErrorCode::ServiceUnavailable).with_message("The object is being replaced.");
    }
    error
}

impl Service {
    /// Decides whether a client may do this. `login` is `None` if it has no key.
    ///
    /// # Errors
    /// If it may not, or if that cannot be found out.
    pub async fn authorize(
        &self,
        request: &Request<'_>,
        login: Option<&Login>,
        action: Action<'_>,
    ) -> Result<Permit, Denial> {
        match action.0 {
            Kind::Call(call, details) => {
                self.check_call(request, Client(login), call, details, None).await.map_err(Denial::S3)
            }
            Kind::Route(need) => {
                Box::pin(self.check_route(request, Client(login), need)).await.map(|()| Permit::default())
            }
        }
    }

    /// Whether this key could send a request with this method and target from where `request` comes. If that cannot be found
    /// out, the answer is yes: the request itself then gets the reason.
    pub async fn would_allow(&self, request: &Request<'_>, key: &Arc<AccessKey>, method: &str, target: &str) -> bool {
        let head = RequestHead { method, target: target.as_bytes(), headers: &[] };
        let Ok(mut call) = read_call(&head, &[]) else { return false };
        let (request, Ok(login)) = (Request { head, ..*request }, self.login_with(key).await) else { return true };
        let client = Client(Some(&login));
        let decide = async {
            if let Some(bucket) = call.bucket().filter(|_| call.writes()) {
                self.refuse_view(client, bucket).await?;
            }
            self.authorize_named(&request, client, &mut call).await
        };
        decide.await.err().is_none_or(|error| error.code() != ErrorCode::AccessDenied)
    }

    /// What a policy knows about a request with this head, before anything about its object is added.
    pub(super) fn policy_context<'a>(
        &self,
        request: &Request<'_>,
        head: &'a RequestHead<'a>,
        client: Client<'a>,
    ) -> RequestContext<'a> {
        RequestContext {
            head,
            signer: client.signer(),
            address: request.address,
            tls: request.tls,
            now: self.host.time_of_day(),
            existing_tags: None,
            existing_acl: None,
            new_tags: None,
            new_lock: None,
        }
    }

    /// On the plain interface, a policy allows nothing. But what it denies is refused, or this would be a way around it.
    async fn check_route(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        need: Option<&RouteNeed>,
    ) -> Result<(), Denial> {
        if let Some((need, grants)) = need.zip(client.grants()) {
            self.check_route_of_member(request, client, grants, need).await?;
        } else if need.is_some_and(|need| !client.access().is_some_and(|access| need.is_met_by(access))) {
            return Err(Denial::Rights);
        }
        let Some(call) = s3_call(request.head.method, request.head.target) else { return Ok(()) };
        let (since, guard) = self.host.state(|state| (state.objects.since, state.objects.guard.clone()));
        if self.written.is_none() && since.is_none() && self.config.has_catalog {
            let reason = "the bucket policy has not been loaded yet".to_owned();
            return Err(Denial::Undecided(Refusal::CatalogUnavailable { reason }));
        }
        let guard = match &self.written {
            Some(settings) => Some(settings.guard()).filter(|guard| guard.can_deny()),
            None => guard.as_deref(),
        };
        let Some((guard, need)) = guard.zip(Need::of(&call)) else { return Ok(()) };
        let tags =
            if guard.asks_for_tags(&need) { self.tags_of(&need).await.map_err(Denial::Undecided)? } else { None };
        let is_denied = with_s3_head(&request.head, |head| {
            let context = self.policy_context(request, head, client);
            guard.denies(&need, &RequestContext { existing_tags: tags.as_ref(), ..context })
        });
        if is_denied { Err(Denial::Policy) } else { Ok(()) }
    }

    /// Policies decide about objects as in S3. What operators change needs all rights, because it can hand out any.
    async fn check_route_of_member(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        grants: &Grants,
        need: &RouteNeed,
    ) -> Result<(), Denial> {
        let (method, target) = (request.head.method, request.head.target);
        let may = |action| self.decide_globally(request, client, action).is_ok();
        let is_allowed = match (need, Routed::find(method, target, Offer::new(true, true)).name()) {
            (RouteNeed::Key, "metrics") => may("admin:Prometheus"),
            (RouteNeed::Nothing | RouteNeed::Key, _) => true,
            (RouteNeed::Operator, "cluster" | "traffic" | "redundancy") if matches!(method, "GET" | "HEAD") => {
                may("admin:ServerInfo")
            }
            (RouteNeed::Operator, _) => grants.is_unlimited(),
            (RouteNeed::Objects { .. }, _) => {
                let call = s3_call(method, target).ok_or(Denial::Rights)?;
                let of_call = Need::of(&call).filter(|_| !(grants.adds_only && call.writes())).ok_or(Denial::Rights)?;
                let tags = if grants.asks_for_tags(&call) {
                    self.tags_of(&of_call).await.map_err(Denial::Undecided)?
                } else {
                    None
                };
                with_s3_head(&request.head, |head| {
                    let context =
                        RequestContext { existing_tags: tags.as_ref(), ..self.policy_context(request, head, client) };
                    grants.decide(&of_call, &context, |access| need.is_met_by(access)).is_ok()
                })
            }
        };
        if is_allowed { Ok(()) } else { Err(Denial::Rights) }
    }

    /// Decides about an action that is about no bucket. Both results are sentences that say why.
    pub(super) fn decide_globally(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        action: &'static str,
    ) -> Result<String, String> {
        let by_key = |access: &Access| {
            if action.starts_with("admin:") { *access == Access::FULL } else { access.buckets.is_empty() }
        };
        let grants = client.as_grants().ok_or("This request needs an access key.")?;
        self.with_global_need(request, client, action, |need, context| grants.decide(need, context, by_key))
    }

    pub(super) fn with_global_need<T>(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        action: &'static str,
        decide: impl FnOnce(&Need<'_>, &RequestContext<'_>) -> T,
    ) -> T {
        let (call, bucket) =
            (S3Call::ListBuckets(ListBuckets { prefix: String::new(), after: None, limit: 1 }), Bucket::objects());
        decide(&Need::named(&call, &bucket, action), &self.policy_context(request, &request.head, client))
    }

    /// Decides about the creation of a bucket. Both results are sentences that say why.
    pub(super) fn decide_creation(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        bucket: &Bucket,
    ) -> Result<String, String> {
        let call = S3Call::Bucket {
            bucket: bucket.clone(),
            call: BucketCall::Create { acl: CannedAcl::default(), has_locks: false },
        };
        let (need, context) =
            (Need::named(&call, bucket, "CreateBucket"), self.policy_context(request, &request.head, client));
        client
            .as_grants()
            .ok_or("This request needs an access key.")?
            .decide(&need, &context, |access| access.allows(&call))
    }

    /// [Decides](Self::authorize) about a call in a bucket, and names the statement. Both inner results are sentences that say why.
    pub(super) async fn explain(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &S3Call,
    ) -> Result<Result<String, String>, S3Error> {
        let need = Need::of(call).ok_or_else(answer::unexpected)?;
        let service = self.for_write(need.bucket()).await?;
        let (settings, seen) = (service.settings(need.bucket()).await?, self.look_at_object(&need, None).await?.ok());
        let context = RequestContext {
            existing_tags: seen.as_ref().map(|seen| &seen.tags),
            existing_acl: seen.as_ref().map(|seen| &seen.acl),
            ..self.policy_context(request, &request.head, client)
        };
        let why = settings.guard().explain(
            &need,
            client.as_grants().as_deref(),
            settings.get(BucketSetting::Policy.name()),
            &context,
        );
        match service.check_call(request, client, call, Details::Head, None).await {
            Ok(Permit { only_adds: true, .. }) if seen.is_some() => Ok(Err(would_destroy().message().into())),
            Ok(_) => Ok(Ok(why)),
            Err(error) if error == would_destroy() => Ok(Err(error.message().into())),
            Err(error) if error.code() == ErrorCode::AccessDenied => Ok(Err(why)),
            // The client would hear that the object is missing.
            Err(error) if error.status() == 404 => Ok(Ok(why)),
            Err(error) => Err(error),
        }
    }

    /// The tags of the object that a request to the plain interface is about, if there is one.
    ///
    /// # Errors
    /// If that is unknown. The request itself may still succeed, so the policy must not be passed over.
    async fn tags_of(&self, need: &Need<'_>) -> Result<Option<Tags>, Refusal> {
        let Some((path, version)) = need.object() else { return Ok(None) };
        let version = version.and_then(|id| id.number().ok());
        match self.host.ask(VersionOperation::Get { path, version, selection: head_only() }).await {
            ApiResponse::Version(VersionResponse::Head(head)) => Ok(Some(kept::tags(head.metadata.properties()))),
            ApiResponse::Refused(Refusal::NotFound | Refusal::NoSuchVersion) => Ok(None),
            ApiResponse::Refused(refusal) => Err(refusal),
            ApiResponse::Version(_)
            | ApiResponse::Stored { .. }
            | ApiResponse::Removed
            | ApiResponse::Located(_)
            | ApiResponse::AllLocated { .. } => unreachable!("this reads the head of an object"),
        }
    }

    /// A call that deletes several objects needs another decision about each. `view` is what the call reads in place of
    /// the bucket that it names: for a copy, in place of that of its source.
    ///
    /// # Errors
    /// `AccessDenied`; `NoSuchBucket`; if an object to read is missing; or if the catalog fails.
    pub(super) async fn check_call(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &S3Call,
        details: Details<'_>,
        view: Option<&View>,
    ) -> Result<Permit, S3Error> {
        if request.is_of_replicator() {
            return if call.writes() { Err(ErrorCode::AccessDenied.into()) } else { Ok(Permit::default()) };
        }
        let grants = client.grants();
        let Some(need) = Need::of(call) else {
            match (grants, call) {
                (Some(_), S3Call::ListBuckets(_)) => return Ok(Permit::default()),
                (Some(_), S3Call::Bucket { bucket, call: BucketCall::Create { .. } }) => {
                    return self.decide_creation(request, client, bucket).map(|_| Permit::default()).map_err(denied);
                }
                (_, _) => {}
            }
            let is_within = client.access().is_some_and(|access| access.allows(call));
            let refused = || refusal(client.signer().map(|signer| signer.key));
            return is_within.then(Permit::default).ok_or_else(refused);
        };
        let source_need = Need::of_source(call);
        let (mut object, mut source, mut hidden) = (None, None, HiddenDetails::default());
        let (mut only_adds, grants_ask) = (false, grants.is_some_and(|grants| grants.asks_for_tags(call)));
        // A catalog that was set back may have a policy, an ACL or a key that was revoked since. It must not let strangers in,
        // and a recovery would keep the settings that such a key changes.
        let mut needs_confirmation =
            call.writes() && matches!(call, S3Call::Bucket { call: BucketCall::Setting { .. }, .. });
        for (need, is_source) in [(Some(&need), false), (source_need.as_ref(), true)] {
            let Some(need) = need else { continue };
            let viewed = view.filter(|_| is_source == source_need.is_some());
            let settings = match viewed.and_then(|view| view.former.clone()) {
                Some(former) => former,
                None => self.settings(need.bucket()).await?,
            };
            let guard = settings.guard();
            // Most requests need nothing more.
            let is_within = client.access().is_some_and(|access| guard.is_within(need, access));
            if guard.is_idle() && is_within {
                continue;
            }
            let copies_tags = guard.asks_for_copied_tags(call, &request.head)
                || (grants.is_some() && copies_tags(call, &request.head));
            let asks = grants_ask
                || guard.asks_for_tags(need)
                || guard.hides_by_tags(need)
                || (!is_within && guard.asks_for_acl(need));
            if asks && !is_source {
                object = Some(Box::pin(self.look_at_object(need, viewed)).await?);
            }
            if let Some(need) = source_need.as_ref().filter(|_| copies_tags || (asks && is_source))
                && source.is_none()
            {
                source = Some(Box::pin(self.look_at_object(need, view)).await?);
            }
            let found = |seen: &Option<Seen>| seen.as_ref().and_then(|seen| seen.as_ref().ok()).cloned();
            let existing = found(if is_source { &source } else { &object });
            // An ACL that allows to read the source says nothing about its tags.
            let copied = found(&source).filter(|_| copies_tags || is_source);
            let mut tells_missing = false;
            let mut check = |head: &RequestHead<'_>| {
                let context = RequestContext {
                    existing_tags: existing.as_ref().map(|seen| &seen.tags),
                    existing_acl: existing.as_ref().map(|seen| &seen.acl),
                    new_tags: match details {
                        Details::Tags(tags) => Some(tags),
                        Details::Head | Details::Form(_) | Details::Lock(_) => copied.as_ref().map(|seen| &seen.tags),
                    },
                    new_lock: match details {
                        Details::Lock(lock) => Some(lock),
                        Details::Head | Details::Form(_) | Details::Tags(_) => None,
                    },
                    ..self.policy_context(request, head, client)
                };
                let checked;
                (checked, hidden) = match grants {
                    Some(grants) => {
                        (guard.check_grants(need, grants, &context), guard.hidden_from(need, grants, &context))
                    }
                    None => (
                        guard.check(need, client.access(), &context),
                        guard.hidden_details(need, client.access(), &context),
                    ),
                };
                tells_missing = checked.is_err() && grants.is_none() && guard.tells_missing(call, &context);
                checked
            };
            let checked = match details {
                Details::Form(form) => with_form(request, form, check),

                Details::Head | Details::Tags(_) | Details::Lock(_) => check(&request.head),
            };
            if tells_missing && Box::pin(self.look_at_object(need, viewed)).await?.is_err() {
                return Err(ErrorCode::NoSuchKey.into());
            }
            checked?;
            if !is_source && grants.is_some_and(|grants| grants.adds_only) {
                only_adds = must_only_add(call, details, settings.record.rules())?;
                Box::pin(self.require_own_upload(client, call)).await?;
            }
            // The rights of a user are only read from a catalog that is confirmed.
            needs_confirmation |= !is_within && grants.is_none();
        }
        if needs_confirmation && !client.0.is_some_and(|login| login.is_root) && !self.host.relies_on_catalog() {
            Box::pin(self.confirm_catalog()).await.map_err(|refusal| S3Error::from(&refusal))?;
        }
        let of_version = matches!(
            call,
            S3Call::Object {
                call: ObjectCall::Get { .. }
                    | ObjectCall::Attributes { .. }
                    | ObjectCall::Setting { setting: ObjectSetting::Acl | ObjectSetting::Tagging, .. },
                ..
            }
        );
        Ok(Permit { version: allowed_version(if of_version { object } else { source })?, hidden, only_adds })
    }

    /// Reads the tags and the access control list of the object or unfinished upload that a call is about.
    async fn look_at_object(&self, need: &Need<'_>, view: Option<&View>) -> Result<Seen, S3Error> {
        let Some((mut path, version)) = need.object() else { return Ok(Err(ErrorCode::NoSuchKey.into())) };
        path.bucket = view.map_or(path.bucket, |view| view.at.clone());
        let looked = match need.upload() {
            Some(upload) => self.find_upload(upload, &path).await.map(|upload| (Version::FIRST, upload.metadata)),
            None => self.look_at_version(&path, version).await.map(|(head, _)| (head.version, head.metadata)),
        };
        match looked {
            Ok((version, metadata)) => {
                let (tags, acl) = (kept::tags(metadata.properties()), kept::acl(metadata.properties()));
                Ok(Ok(SeenVersion { version, tags, acl }))
            }
            // Also for delete markers, and for ids that no version can have.
            Err(error) if (400..500).contains(&error.status()) => Ok(Err(error)),
            Err(error) => Err(error),
        }
    }

    /// Reads or changes the policy of a bucket.
    pub(super) async fn bucket_policy(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        action: SettingAction,
    ) -> Result<Reply, S3Error> {
        match action {
            SettingAction::Get => {
                let settings = self.current_settings(bucket).await?;
                let policy = settings.get(BucketSetting::Policy.name()).ok_or(ErrorCode::NoSuchBucketPolicy)?;
                Ok(Reply { head: Head::new(200).header("content-type", "application/json"), body: policy.into() })
            }
            SettingAction::Put | SettingAction::PutAcl(_) => {
                let text = cx.document().await?;
                let policy = BucketPolicy::read_new(&text, bucket)?;
                let settings = self.current_settings(bucket).await?;
                let blocked = settings.get(BucketSetting::PublicAccessBlock.name()).unwrap_or_default();
                if policy.is_public() && blocked.contains("<BlockPublicPolicy>true") {
                    let message = "The bucket's public access block does not allow public policies.";
                    return Err(S3Error::new(ErrorCode::AccessDenied).with_message(message));
                }
                policy.check_bypass(&settings, cx.client.governing(bucket))?;
                self.check_names(&policy).await?;
                let text = String::from_utf8(text).map_err(|_| ErrorCode::MalformedPolicy)?;
                // Programs that read the policy back would stumble over a byte order mark.
                self.set_setting(bucket, BucketSetting::Policy, Some(text.trim_start_matches('\u{feff}'))).await?;
                self.log_warnings(&format!("the policy of the bucket {bucket}"), &BucketPolicy::warnings(&text));
                Ok(answer::empty(204))
            }
            SettingAction::Delete => {
                self.set_setting(bucket, BucketSetting::Policy, None).await?;
                Ok(answer::empty(204))
            }
        }
    }

    /// S3 clients and `mc` cannot show warnings, so the log has them too.
    pub(super) fn log_warnings(&self, policy: &str, warnings: &[String]) {
        for warning in warnings {
            self.host.report(Event::PolicyWarning { policy, warning });
        }
    }

    /// Refuses a policy with the name of a key in place of its id, or with a service account: it would not apply to that key.
    pub(super) async fn check_names(&self, policy: &BucketPolicy) -> Result<(), S3Error> {
        if policy.keys().next().is_none() {
            return Ok(());
        }
        let keys = self.query(query::access_keys(None)).await?;
        let mut users = Vec::new();
        for id in policy.keys().collect::<BTreeSet<_>>() {
            match self.identity(&Name::Key(id.clone())).await? {
                Some(Identity::ServiceAccount(_)) => {
                    let message = format!(
                        "Invalid principal in policy: {id} is a service account, which acts as its user. Name the user."
                    );
                    return Err(S3Error::new(ErrorCode::MalformedPolicy).with_message(message));
                }
                found => users.extend(found.map(|_| id)),
            }
        }
        let is_id =
            |id: &KeyId| self.is_root(id.as_str()) || users.contains(&id) || keys.iter().any(|key| key.id == *id);
        let is_name = |id: &KeyId| keys.iter().any(|key| key.name == id.as_str());
        let Some(name) = policy.keys().find(|id| !is_id(id) && is_name(id)) else { return Ok(()) };
        let message = format!(
            "Invalid principal in policy: {name} is the name of an access key. Write its id, which `lode key list` shows."
        );
        Err(S3Error::new(ErrorCode::MalformedPolicy).with_message(message))
    }

    /// Tells whether the policy or the access control list of a bucket is public.
    pub(super) async fn policy_status(&self, bucket: &Bucket) -> Result<Reply, S3Error> {
        let settings = self.current_settings(bucket).await?;
        let policy = settings.get(BucketSetting::Policy.name());
        let has_public_policy = policy.is_some_and(|text| BucketPolicy::may_be_public(text, bucket));
        Ok(answer::xml(documents::policy_status(has_public_policy || BucketGuard::of(&settings).has_public_acl())))
    }
}

/// Whether a key for backups may make this call only if there is no such object yet.
///
/// # Errors
/// If the call could destroy data in a bucket with these rules.
fn must_only_add(call: &S3Call, details: Details<'_>, rules: VersionRules) -> Result<bool, S3Error> {
    let S3Call::Object { call, version, .. } = call else { return Ok(false) };
    let keeps_all = rules.mode() == Some(Versioning::Enabled) && rules.retention == Retention::Unlimited;
    let stores = matches!(call, ObjectCall::Put | ObjectCall::Copy(_) | ObjectCall::CompleteUpload { .. });
    match (stores, *call == ObjectCall::Delete) {
        (_, true) if version.is_some() => Err(would_destroy()),
        (false, false) => Ok(false),
        (_, _) if keeps_all => Ok(false),
        // With suspended or limited versioning, even a new object can displace a version behind a delete marker.
        (true, _) if rules.mode().is_none() && !matches!(details, Details::Form(_)) => Ok(true),
        (_, _) => Err(would_destroy()),
    }
}

pub(super) fn would_destroy() -> S3Error {
    denied(
        "A backup key may not send this request, because it could destroy data. It can never remove a version. \
         It can overwrite, delete or upload with a POST form only in a bucket that keeps all old versions. It \
         cannot upload while versioning is suspended or --old-versions sets a limit.",
    )
}

/// Calls `read` with the head that a PUT of the form's file would have.
fn with_form<T>(
    request: &Request<'_>,
    form: &Form,
    read: impl FnOnce(&RequestHead<'_>) -> Result<T, S3Error>,
) -> Result<T, S3Error> {
    let fields = form.headers()?;
    let of_client = ["user-agent", "referer"].map(|name| request.header(name).map(|value| (name, value.as_bytes())));
    let fields = fields.iter().map(|(name, value)| (*name, value.as_bytes()));
    let signed_at = form.get("x-amz-date").map(|date| ("x-amz-date", date.as_bytes()));
    let headers: Vec<_> = of_client.into_iter().flatten().chain(signed_at).chain(fields).collect();
    read(&RequestHead { method: "POST", target: b"/", headers: &headers })
}

/// Refuses what S3 does not let clients without a key ask for.
pub(super) fn check_anonymous(call: &S3Call) -> Result<(), S3Error> {
    match call {
        S3Call::Object { call: ObjectCall::Get { overrides, .. }, .. } if !overrides.is_empty() => {
            let message = "Request specific response headers cannot be used for anonymous GET requests.";
            Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message))
        }
        S3Call::Bucket { call: BucketCall::Setting { setting: BucketSetting::Acl, .. }, .. }
        | S3Call::Object { call: ObjectCall::Setting { setting: ObjectSetting::Acl, .. }, .. }
            if call.writes() =>
        {
            Err(ErrorCode::AccessDenied.into())
        }
        S3Call::Object { .. } | S3Call::Bucket { .. } | S3Call::ListBuckets(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use core::net::Ipv4Addr;
    use std::time::{Duration, Instant};

    use super::*;
    use crate::base::time::WallTime;
    use crate::s3::access::Decision;
    use crate::s3::acl::User;

    #[test]
    fn only_the_version_that_was_allowed_may_be_read() {
        let version = Version::new(3).unwrap();
        assert_eq!(allowed_version(None), Ok(None));
        let checked = [None, Some(version), Version::new(2)]
            .map(|allowed| Permit { version: allowed, ..Permit::default() }.check(version).is_ok());
        assert_eq!(checked, [true, true, false]);
        let seen = SeenVersion { version, tags: Tags::default(), acl: Acl::private(User::BucketOwner) };
        assert_eq!(allowed_version(Some(Ok(seen))), Ok(Some(version)));
        assert_eq!(allowed_version(Some(Err(ErrorCode::NoSuchKey.into()))), Err(ErrorCode::NoSuchKey.into()));
        assert_eq!(replaced(ErrorCode::NoSuchVersion.into()).code(), ErrorCode::ServiceUnavailable);
        assert_eq!(replaced(ErrorCode::InvalidRange.into()).code(), ErrorCode::InvalidRange);
    }

    #[test]
    fn the_slowest_policy_decides_within_a_moment() {
        let resource = format!("\"arn:aws:s3:::photos/*{}?b\"", "a".repeat(500));
        let resources = vec![resource; 37].join(",");
        let text = format!(
            r#"{{"Statement": {{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": [{resources}]}}}}"#
        );
        let policy = BucketPolicy::read_new(text.as_bytes(), &"photos".parse().unwrap()).unwrap();
        let target = format!("/photos/{}", "a".repeat(1024));
        let head = RequestHead { method: "GET", target: target.as_bytes(), headers: &[] };
        let call = S3Call::read(&head, &[]).unwrap();
        let address = Ipv4Addr::LOCALHOST.into();
        let (signer, tls, now, new_lock) = (None, None, WallTime::EPOCH, None);
        let (existing_tags, existing_acl, new_tags) = (None, None, None);
        let context =
            RequestContext { head: &head, signer, address, tls, now, existing_tags, existing_acl, new_tags, new_lock };
        let began = Instant::now();
        assert_eq!(policy.evaluate(&Need::of(&call).unwrap(), &context), Decision::Silent);
        assert!(began.elapsed() < Duration::from_secs(2), "{:?}", began.elapsed());
    }
}
