//! Decides what an authenticated or anonymous client may do.
//!
//! This file gathers what a decision about an S3 call depends on: the bucket's settings and, if a policy asks for them, the
//! object's tags and ACL. The rules themselves are in [`crate::s3::access`]. [`routes`] does the same for the HTTP API, and
//! [`documents`] lets clients read and change bucket policies.
//!
//! A client's own permissions are either the simple `access` of an access key, or the `grants` that policies give to a user, a
//! service account or a temporary key. A bucket's `guard` holds its policy and ACL. A `Need` is the action and resource to allow.

mod documents;
mod routes;
mod typos;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::auth::Client;
use super::views::View;
use super::{Login, Request, Service, answer, read_call};
use crate::auth::access_key::{Access, AccessKey};
use crate::catalog::{Lock, VersionRules, Versioning};
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Retention, Version};
use crate::routes::access::Need as RouteNeed;
use crate::s3::access::{BucketGuard, HiddenDetails, Need, RequestContext, copies_tags, denied, refusal};
use crate::s3::acl::{Acl, CannedAcl};
use crate::s3::call::{BucketOperation, BucketSetting, Call, ObjectOperation, ObjectSetting};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::form::Form;
use crate::s3::kept;
use crate::s3::request::RequestHead;
use crate::s3::tags::Tags;

/// What a client wants to do.
#[derive(Clone, Copy)]
pub struct Action<'a>(Kind<'a>);

#[derive(Clone, Copy)]
enum Kind<'a> {
    Call(&'a Call, Details<'a>),
    Route(Option<&'a RouteNeed>),
}

impl<'a> Action<'a> {
    /// What a request to the HTTP API asks for. `need` is that of its route, or `None` if the HTTP API requires no access key.
    #[must_use]
    pub const fn of_route(need: Option<&'a RouteNeed>) -> Self {
        Self(Kind::Route(need))
    }

    pub(super) const fn for_call(call: &'a Call, details: Details<'a>) -> Self {
        Self(Kind::Call(call, details))
    }
}

/// Why an [`Action`] may not go on.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Denial {
    /// The key lacks the permission for the route.
    Rights,
    /// The policy of the bucket `objects` denies the request to the HTTP API.
    Policy,
    /// The decision depends on something that cannot be read now.
    Undecided(Refusal),
    /// An S3 call gets this error.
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

/// The object version that was read for a decision, or the client error, such as `NoSuchKey`, that says why there is none.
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
        let request = Request { head, ..*request };
        let Ok(login) = self.login_with(key).await else { return true };
        let client = Client(Some(&login));
        let decide = async {
            if let Some(bucket) = call.bucket()
                && call.writes()
            {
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
        let anonymous = RequestContext::anonymous(head, request.address, self.host.time_of_day());
        RequestContext { signer: client.signer(), tls: request.tls, ..anonymous }
    }

    /// Decides about an action that is about no bucket. Both `Ok` and `Err` hold a sentence that explains the decision.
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

    /// Calls `decide` with the need and the context of an action that is about no bucket.
    pub(super) fn with_global_need<T>(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        action: &'static str,
        decide: impl FnOnce(&Need<'_>, &RequestContext<'_>) -> T,
    ) -> T {
        // A need always has a bucket, so this one serves as a placeholder.
        let bucket = Bucket::objects();
        decide(&Need::named(&bucket, action), &self.policy_context(request, &request.head, client))
    }

    /// Decides about the creation of a bucket. Both `Ok` and `Err` hold a sentence that explains the decision.
    pub(super) fn decide_creation(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        bucket: &Bucket,
    ) -> Result<String, String> {
        let call = Call::Bucket {
            bucket: bucket.clone(),
            call: BucketOperation::Create { acl: CannedAcl::default(), has_locks: false },
        };
        let need = Need::named(bucket, "CreateBucket");
        let context = self.policy_context(request, &request.head, client);
        client
            .as_grants()
            .ok_or("This request needs an access key.")?
            .decide(&need, &context, |access| access.allows_call(&call))
    }

    /// [Decides](Self::authorize) about a call in a bucket, and names the deciding statement. The inner result is `Ok` if
    /// the call is allowed, and holds the explanation in both cases.
    pub(super) async fn explain(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &Call,
    ) -> Result<Result<String, String>, S3Error> {
        let need = Need::for_call(call).ok_or_else(answer::unexpected)?;
        let service = self.for_write(need.bucket()).await?;
        let settings = service.settings(need.bucket()).await?;
        let seen = self.look_at_object(&need, None).await?.ok();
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

    /// Decides about an S3 call. A copy is checked twice: for its destination, and then for its source. A call that deletes several
    /// objects needs a further decision about each of them.
    ///
    /// `view` is the point-in-time view that the call reads instead of the bucket that it names. For a copy, it replaces the source.
    ///
    /// # Errors
    /// `AccessDenied`; `NoSuchBucket`; if an object to read is missing; or if the catalog fails.
    pub(super) async fn check_call(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &Call,
        details: Details<'_>,
        view: Option<&View>,
    ) -> Result<Permit, S3Error> {
        // Replication reads this store's buckets in the process, without an access key. It may read everything and write nothing.
        if request.is_of_replicator() {
            return if call.writes() { Err(ErrorCode::AccessDenied.into()) } else { Ok(Permit::default()) };
        }
        let grants = client.grants();
        // No bucket policy applies to these calls, so only the client's own permissions count.
        let Some(need) = Need::for_call(call) else {
            match (grants, call) {
                (Some(_), Call::ListBuckets(_)) => return Ok(Permit::default()),
                (Some(_), Call::Bucket { bucket, call: BucketOperation::Create { .. } }) => {
                    return self.decide_creation(request, client, bucket).map(|_| Permit::default()).map_err(denied);
                }
                (_, _) => {}
            }
            let is_within = client.access().is_some_and(|access| access.allows_call(call));
            if is_within {
                return Ok(Permit::default());
            }
            return Err(refusal(client.signer().map(|signer| signer.key)));
        };
        let source_need = Need::for_source(call);
        // The object and the source of a copy are read only if the decision depends on them.
        let mut object = None;
        let mut source = None;
        let mut hidden = HiddenDetails::default();
        let mut only_adds = false;
        let grants_need_tags = grants.is_some_and(|grants| grants.asks_for_tags(call));
        // A stale catalog may have a policy, an ACL or an access key that was revoked since. So the catalog must be confirmed as
        // current before a bucket's policy or ACL lets a client in, and before a setting changes, which a recovery would keep.
        let mut needs_confirmation =
            call.writes() && matches!(call, Call::Bucket { call: BucketOperation::Setting { .. }, .. });
        for (need, is_source) in [(Some(&need), false), (source_need.as_ref(), true)] {
            let Some(need) = need else { continue };
            // A view replaces the bucket that is read: the source of a copy, or else the call's only bucket.
            let is_read_side = is_source == source_need.is_some();
            let viewed = if is_read_side { view } else { None };
            let settings = match viewed.and_then(|view| view.former.clone()) {
                Some(former) => former,
                None => self.settings(need.bucket()).await?,
            };
            let guard = settings.guard();
            // Most requests end here: the access key alone allows them, and the bucket has no rules that could object.
            let is_within = client.access().is_some_and(|access| guard.is_within(need, access));
            if guard.is_idle() && is_within {
                continue;
            }
            let copies_tags =
                guard.needs_copied_tags(call, &request.head) || (grants.is_some() && copies_tags(call, &request.head));
            let needs_object = grants_need_tags
                || guard.asks_for_tags(need)
                || guard.hides_by_tags(need)
                || (!is_within && guard.asks_for_acl(need));
            if needs_object && !is_source {
                object = Some(Box::pin(self.look_at_object(need, viewed)).await?);
            }
            if let Some(need) = &source_need
                && (copies_tags || (needs_object && is_source))
                && source.is_none()
            {
                source = Some(Box::pin(self.look_at_object(need, view)).await?);
            }
            let found = |seen: &Option<Seen>| seen.as_ref().and_then(|seen| seen.as_ref().ok()).cloned();
            let existing = found(if is_source { &source } else { &object });
            // An ACL that allows to read the source says nothing about its tags.
            let copied = if copies_tags || is_source { found(&source) } else { None };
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
                let checked = match grants {
                    Some(grants) => guard.check_grants(need, grants, &context),
                    None => guard.check(need, client.access(), &context),
                };
                hidden = match grants {
                    Some(grants) => guard.hidden_from(need, grants, &context),
                    None => guard.hidden_details(need, client.access(), &context),
                };
                tells_missing = checked.is_err() && grants.is_none() && guard.reveals_missing(call, &context);
                let policy = || settings.get(BucketSetting::Policy.name());
                checked.map_err(|error| BucketGuard::explain_denial(error, need, policy(), &context))
            };
            let checked = match details {
                Details::Form(form) => with_head_of_form(request, form, check),
                Details::Head | Details::Tags(_) | Details::Lock(_) => check(&request.head),
            };
            // Some refused clients may still learn that the object does not exist. They get `NoSuchKey` instead of the refusal.
            if tells_missing && Box::pin(self.look_at_object(need, viewed)).await?.is_err() {
                return Err(ErrorCode::NoSuchKey.into());
            }
            checked?;
            // `adds_only` marks a backup key.
            if !is_source && grants.is_some_and(|grants| grants.adds_only) {
                only_adds = must_only_add(call, details, settings.record.rules())?;
                Box::pin(self.require_own_upload(client, call)).await?;
            }
            // Grants need no confirmation here, because they are only ever read from a confirmed catalog.
            needs_confirmation |= !is_within && grants.is_none();
        }
        let is_root = client.0.is_some_and(|login| login.is_root);
        if needs_confirmation && !is_root && !self.host.relies_on_catalog() {
            Box::pin(self.confirm_catalog()).await.map_err(|refusal| S3Error::from(&refusal))?;
        }
        // The permit is tied to the version that was inspected, because a newer one may have other tags or another ACL.
        let is_about_one_version = matches!(
            call,
            Call::Object {
                call: ObjectOperation::Get { .. }
                    | ObjectOperation::Attributes { .. }
                    | ObjectOperation::Setting { setting: ObjectSetting::Acl | ObjectSetting::Tagging, .. },
                ..
            }
        );
        Ok(Permit { version: allowed_version(if is_about_one_version { object } else { source })?, hidden, only_adds })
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
}

/// Whether a backup key may make this call only if there is no such object yet.
///
/// # Errors
/// If the call could destroy data in a bucket with these rules.
fn must_only_add(call: &Call, details: Details<'_>, rules: VersionRules) -> Result<bool, S3Error> {
    let Call::Object { call, version, .. } = call else { return Ok(false) };
    let keeps_all = rules.mode() == Some(Versioning::Enabled) && rules.retention == Retention::Unlimited;
    let stores =
        matches!(call, ObjectOperation::Put | ObjectOperation::Copy(_) | ObjectOperation::CompleteUpload { .. });
    let deletes = *call == ObjectOperation::Delete;
    if deletes && version.is_some() {
        return Err(would_destroy());
    }
    let changes_object = stores || deletes;
    if !changes_object || keeps_all {
        return Ok(false);
    }
    // With suspended or limited versioning, even a new object can displace a version behind a delete marker.
    let is_unversioned = rules.mode().is_none();
    let is_form = matches!(details, Details::Form(_));
    if stores && is_unversioned && !is_form { Ok(true) } else { Err(would_destroy()) }
}

pub(super) fn would_destroy() -> S3Error {
    denied(
        "A backup key may not send this request, because it could destroy data. It can never remove a version. \
         It can overwrite, delete or upload with a POST form only in a bucket that keeps all old versions. It \
         cannot upload while versioning is suspended or --old-versions sets a limit.",
    )
}

/// Calls `read` with the head that a PUT of the form's file would have.
fn with_head_of_form<T>(
    request: &Request<'_>,
    form: &Form,
    read: impl FnOnce(&RequestHead<'_>) -> Result<T, S3Error>,
) -> Result<T, S3Error> {
    let fields = form.headers()?;
    let client_headers =
        ["user-agent", "referer"].map(|name| request.header(name).map(|value| (name, value.as_bytes())));
    let fields = fields.iter().map(|(name, value)| (*name, value.as_bytes()));
    let signed_at = form.get("x-amz-date").map(|date| ("x-amz-date", date.as_bytes()));
    let headers: Vec<_> = client_headers.into_iter().flatten().chain(signed_at).chain(fields).collect();
    read(&RequestHead { method: "POST", target: b"/", headers: &headers })
}

/// Refuses what S3 does not let clients without a key ask for.
pub(super) fn check_anonymous(call: &Call) -> Result<(), S3Error> {
    match call {
        Call::Object { call: ObjectOperation::Get { overrides, .. }, .. } if !overrides.is_empty() => {
            let message = "Request specific response headers cannot be used for anonymous GET requests.";
            Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message))
        }
        Call::Bucket { call: BucketOperation::Setting { setting: BucketSetting::Acl, .. }, .. }
        | Call::Object { call: ObjectOperation::Setting { setting: ObjectSetting::Acl, .. }, .. }
            if call.writes() =>
        {
            Err(ErrorCode::AccessDenied.into())
        }
        Call::Object { .. } | Call::Bucket { .. } | Call::ListBuckets(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec};
    use core::net::Ipv4Addr;
    use std::time::{Duration, Instant};

    use super::*;
    use crate::base::time::WallTime;
    use crate::s3::access::{BucketPolicy, Decision};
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
        let call = Call::read(&head, &[]).unwrap();
        let context = RequestContext::anonymous(&head, Ipv4Addr::LOCALHOST.into(), WallTime::EPOCH);
        let began = Instant::now();
        assert_eq!(policy.evaluate(&Need::for_call(&call).unwrap(), &context), Decision::Silent);
        assert!(began.elapsed() < Duration::from_secs(2), "{:?}", began.elapsed());
    }
}
