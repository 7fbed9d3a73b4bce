//! The admin call behind `lode access check`. It explains whether a client may perform an action, and which statement decides that.

use alloc::format;
use alloc::string::String;

use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure};
use crate::base::json::to_value;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::object::event::SSO_PREFIX;
use crate::object::{Bucket, Key};
use crate::routes::access::Need as RouteNeed;
use crate::s3::access::{ASSUME_ROLE, Grants, Need, ON_BUCKETS, action_named, call_needing};
use crate::s3::call::Call;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3::view::ViewName;
use crate::s3_service::auth::Client;
use crate::s3_service::members::Kind;
use crate::s3_service::{Action, Denial, Request, Service};

/// `Ok` if the action is allowed, and `Err` if it is denied. Both hold a sentence that says why.
type Decision = Result<String, String>;

/// The hypothetical request that is being checked.
struct Trial<'a> {
    service: &'a Service,
    request: &'a Request<'a>,
    client: Client<'a>,
    action: &'static str,
}

#[derive(Serialize)]
struct CheckResponse {
    allowed: bool,
    reason: String,
}

impl Admin<'_> {
    /// Checks a hypothetical request that comes from the same address as this call, and has no headers. With `http=true`, it
    /// checks a request to the HTTP API instead of S3.
    pub(super) async fn check_access(&self) -> Result<Value, Failure> {
        let service = self.service;
        // `who` is the ID of a user or an access key, `sso:` with the name of a single sign-on user, `root` or `anonymous`.
        let mut who: String = self.parameter("who")?;
        if who.starts_with(SSO_PREFIX) {
            self.require_unless_own(false)?;
            who = self.user_id(&who).await?.as_str().into();
        }
        let is_caller = who == self.login.key.id.as_str();
        let token = if is_caller { self.login.key.console_token() } else { None };
        let found = match (service.find(&who, token).await, &service.config.root) {
            (Err(error), _) if error.code() != ErrorCode::InvalidAccessKeyId => return Err(error.into()),
            (Err(_), Some(root)) if who == "root" => service.find(root.id.as_str(), None).await.ok(),
            (found, _) => found.ok(),
        };
        let login = found.map(|found| service.login_of(&found));
        let is_own = login.as_ref().is_some_and(|login| {
            let is_own_key = self.own_name().is_some()
                && login.member.as_ref().is_some_and(|member| member.owner.as_ref() == self.own_owner());
            login.key.id == self.login.key.id || is_own_key
        });
        // The permission is checked first, so that a client without it does not learn which users exist.
        if !is_own {
            self.require_unless_own(false)?;
        }
        if login.is_none() && who != "anonymous" {
            let message = format!("There is no user or access key {who:.128}. Write an id, root or anonymous.");
            return Err(Failure::named("XMinioAdminNoSuchUser", 404, message));
        }
        let name = self.parameter::<String>("action")?;
        let action = action_named(&name).ok_or_else(|| {
            Failure::invalid(format!("{name:.80} is not an action such as s3:GetObject or admin:CreateUser."))
        })?;
        let client = Client(login.as_ref());
        let request =
            &Request { head: RequestHead { method: "GET", target: b"/?prefix", headers: &[] }, ..*self.request };
        let decided = if login.as_ref().is_some_and(|login| !login.key.is_enabled) {
            Err(format!("{who} is disabled or has expired, or belongs to a user who is disabled."))
        } else {
            self.decide_trial(&Trial { service, request, client, action }).await?
        };
        let is_allowed = decided.is_ok();
        let mut reason = decided.unwrap_or_else(|why| why);
        let member = login.as_ref().and_then(|login| login.member.as_ref());
        // `Kind::Person` is a single sign-on user. The claims of a session are known only from its own sign-in.
        let lacks_claims = member.is_some_and(|member| {
            member.kind == Kind::Person && member.sign_in.is_none() && member.grants.depend_on_claims()
        });
        if lacks_claims {
            reason += " This check knows only the standard claims of the latest sign-in, so a session may get another answer.";
        }
        if is_allowed && action == "AbortMultipartUpload" && client.grants().is_some_and(|grants| grants.adds_only) {
            reason += " A backup key can abort only its own uploads.";
        }
        Ok(to_value(&CheckResponse { allowed: is_allowed, reason }))
    }

    async fn decide_trial(&self, trial: &Trial<'_>) -> Result<Decision, Failure> {
        let Trial { service, request, client, action } = *trial;
        if self.optional("http")? == Some(true) {
            let decided = trial.over_http_api(&self.bucket()?, self.optional("key")?.as_ref()).await?;
            return decided.ok_or_else(|| {
                Failure::invalid("The HTTP API reads, writes, deletes and lists objects only in the bucket objects.")
            });
        }
        Ok(match action {
            // These are the admin actions that heed the buckets which a statement names.
            _ if ON_BUCKETS.contains(&action) => service.decide_on(request, client, &self.bucket()?, action),
            "admin:Prometheus" if client.access().is_some() => {
                let is_limited = client.0.is_some_and(|login| login.key.buckets_in_metrics().is_some());
                Ok(format!(
                    "This access key may read the metrics of {} buckets.",
                    if is_limited { "its own" } else { "all" }
                ))
            }
            _ if action.contains("ServiceAccount") => trial.on_service_accounts(),
            _ if action.starts_with("sts:") => trial.on_sts(),
            _ if action.starts_with("admin:") || action == "ListAllMyBuckets" => {
                service.decide_globally(request, client, action)
            }
            "CreateBucket" => match refusal_in(service.refuse_view(client, &self.bucket()?).await)? {
                Some(why) => Err(why),
                None => service.decide_creation(request, client, &self.bucket()?),
            },
            _ => trial.in_bucket(&self.bucket()?, self.optional("key")?.as_ref()).await?,
        })
    }
}

impl Trial<'_> {
    fn kind(&self) -> Option<Kind> {
        Some(self.client.0?.member.as_ref()?.kind)
    }

    /// Users manage their own service accounts without an Allow, and creating one for others needs more than an Allow.
    fn on_service_accounts(&self) -> Decision {
        let Self { service, request, client, action } = *self;
        let may_everything = client.as_grants().as_deref().is_some_and(Grants::is_unlimited);
        let for_others = match service.decide_globally(request, client, action) {
            Ok(_) if action == "admin:CreateServiceAccount" && !may_everything => {
                Err("Only the user themselves, or somebody with all permissions, can create a service account.".into())
            }
            decided => decided,
        };
        let has_own = matches!(self.kind(), Some(Kind::User | Kind::Person)) || action == "admin:ListServiceAccounts";
        if !has_own || for_others.is_ok() {
            return for_others;
        }
        let Some(grants) = client.grants() else { return for_others };
        let forbidden =
            service.with_global_need(request, client, action, |need, context| grants.forbids(need, context));
        forbidden.map_or_else(
            || Ok("It is allowed for the user's own service accounts only, which needs no Allow.".into()),
            Err,
        )
    }

    fn on_sts(&self) -> Decision {
        if self.action == ASSUME_ROLE && (self.client.0.is_none() || self.kind().is_some_and(|kind| kind != Kind::User))
        {
            return Err("Only local users and access keys without an owner can call AssumeRole.".into());
        }
        if self.action != ASSUME_ROLE && self.kind() != Some(Kind::Person) {
            return Err("Only single sign-on users can call AssumeRoleWithWebIdentity.".into());
        }
        match self.service.check_sts(self.request, self.client, self.action, None) {
            Ok(()) => Ok("No policy denies it. Conditions on sts:DurationSeconds are not checked here.".into()),
            Err(error) => Err(error.message().into()),
        }
    }

    /// Checks an action on a bucket or object. If the HTTP API would decide differently, the reason says so.
    async fn in_bucket(&self, bucket: &Bucket, key: Option<&Key>) -> Result<Decision, Failure> {
        let Self { service, request, client, action } = *self;
        let is_bypass = action == "BypassGovernanceRetention";
        let call =
            call_needing(if is_bypass { "DeleteObjectVersion" } else { action }, bucket, key).ok_or_else(|| {
                Failure::invalid(match key {
                    Some(_) => format!(
                        "s3:{action} cannot be checked on its own: check the main action of the request that needs it."
                    ),
                    None => format!("s3:{action} does not apply to a bucket: name an object, as in s3://{bucket}/KEY."),
                })
            })?;
        if ViewName::read(bucket).is_some() && matches!(service.learn_settings(bucket).await, Ok(None)) {
            return Ok(self.in_view(bucket, call).await?);
        }
        if is_bypass {
            return Ok(self.bypass(&call).await?);
        }
        Ok(match (service.explain(request, client, &call).await?, self.over_http_api(bucket, key).await?) {
            (Ok(why), Some(Err(other))) => Ok(format!("{why} That holds only for S3. {other}")),
            (Err(why), Some(Ok(other))) => Err(format!("{why} That holds only for S3. {other}")),
            (decided, _) => decided,
        })
    }

    /// Checks a call on a view, a read-only bucket that shows another bucket as it was at an earlier time.
    async fn in_view(&self, name: &Bucket, mut call: Call) -> Result<Decision, S3Error> {
        if call.writes()
            && let Some(why) = refusal_in(self.service.refuse_view(self.client, name).await)?
        {
            return Ok(Err(why));
        }
        let refusal = match self.service.authorize_named(self.request, self.client, &mut call).await {
            // The client would hear that the object is missing.
            Err(error) if matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion) => None,
            outcome => refusal_in(outcome.map(drop))?,
        };
        Ok(refusal.map_or_else(
            || Ok("This is a view, and both this action and admin:ReadHistory are allowed on its bucket.".into()),
            Err,
        ))
    }

    /// Checks whether the client may bypass governance retention when it deletes a version.
    async fn bypass(&self, call: &Call) -> Result<Decision, S3Error> {
        let headers = [("x-amz-bypass-governance-retention", &b"true"[..])];
        let request = Request { head: RequestHead { headers: &headers, ..self.request.head }, ..*self.request };
        if self.service.bypasses(&request, self.client, call).await? {
            return Ok(Ok("A policy or the access key's own permissions allow it, and no policy denies it.".into()));
        }
        let context = self.service.policy_context(&request, &request.head, self.client);
        let forbidden =
            Need::for_call(call).and_then(|need| self.client.grants()?.forbids(&need.of_bypass(), &context));
        Ok(Err(forbidden.unwrap_or_else(|| "No policy allows it, or the bucket's policy denies it.".into())))
    }

    /// Checks the equivalent request to the HTTP API. Returns `None` if there is none.
    async fn over_http_api(&self, bucket: &Bucket, key: Option<&Key>) -> Result<Option<Decision>, S3Error> {
        let name = escape_except(key.map_or("", Key::as_str).as_bytes(), |byte| is_unreserved(byte) || byte == b'/');
        let (method, target) = match (self.action, key) {
            _ if *bucket != Bucket::objects() => return Ok(None),
            ("ListBucket", _) => ("GET", format!("/objects/?prefix={name}")),
            ("ListBucketVersions", Some(_)) => ("GET", format!("/versions/{name}")),
            ("GetObject", Some(_)) => ("GET", format!("/objects/{name}")),
            ("GetObjectVersion", Some(_)) => ("GET", format!("/objects/{name}?version=1")),
            ("PutObject", Some(_)) => ("PUT", format!("/objects/{name}")),
            ("DeleteObject", Some(_)) => ("DELETE", format!("/objects/{name}")),
            ("DeleteObjectVersion", Some(_)) => ("DELETE", format!("/objects/{name}?version=1")),
            (_, _) => return Ok(None),
        };
        let request =
            Request { head: RequestHead { method, target: target.as_bytes(), headers: &[] }, ..*self.request };
        let service = self.service.for_write(bucket).await?;
        let is_key_required = self.service.is_key_required().await.map_err(|refusal| S3Error::from(&refusal))?;
        if !is_key_required && service.authorize(&request, None, Action::of_route(None)).await.is_ok() {
            return Ok(Some(Ok("The HTTP API allows it, because it requires no access key.".into())));
        }
        let need = is_key_required.then(|| RouteNeed::for_request(method, target.as_bytes()));
        Ok(Some(match service.authorize(&request, self.client.0, Action::of_route(need.as_ref())).await {
            Ok(_) => Ok("The HTTP API allows it.".into()),
            Err(Denial::Policy) => Err("The HTTP API refuses it, because the bucket's policy denies it.".into()),
            Err(Denial::Rights) => {
                Err("The HTTP API refuses it, because it needs the client's own permissions: it ignores what a \
                 bucket's policy or an ACL allows, and accepts no writes from backup keys."
                    .into())
            }
            Err(other @ (Denial::Undecided(_) | Denial::S3(_))) => return Err(other.into()),
        }))
    }
}

/// Separates the message of a denial from a failure to decide.
fn refusal_in(outcome: Result<(), S3Error>) -> Result<Option<String>, S3Error> {
    match outcome {
        Err(error) if error.code() == ErrorCode::AccessDenied => Ok(Some(error.message().into())),
        other => other.map(|()| None),
    }
}
