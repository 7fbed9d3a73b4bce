//! Answers "why 403?": whether somebody may do something, and by which statement.

use alloc::format;
use alloc::string::String;

use serde_json::{Value, json};

use super::{Admin, Failure};
use crate::object::Key;
use crate::s3::access::{ON_BUCKETS, action_named, call_needing};
use crate::s3::error::ErrorCode;
use crate::s3::request::RequestHead;
use crate::s3_service::Request;
use crate::s3_service::auth::Client;

impl Admin<'_> {
    /// The request is taken to come from where this one comes, without further headers.
    pub(super) async fn check_access(&self) -> Result<Value, Failure> {
        let (service, who) = (self.service, self.parameter::<String>("who")?);
        let found = match (service.find(&who, None).await, &service.config.root) {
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
        } else if ON_BUCKETS.contains(&action) {
            service.decide_on(request, client, &self.bucket()?, action)
        } else if action.starts_with("admin:") || action == "ListAllMyBuckets" {
            service.decide_globally(request, client, action)
        } else if action == "CreateBucket" {
            service.decide_creation(request, client, &self.bucket()?)
        } else {
            let (bucket, key) = (self.bucket()?, self.optional::<Key>("key")?);
            let call = call_needing(action, &bucket, key.as_ref()).ok_or_else(|| {
                Failure::invalid(match key {
                    Some(_) => format!(
                        "s3:{action} cannot be checked on its own: check the main action of the request that \
                         needs it."
                    ),
                    None => format!("s3:{action} does not apply to a bucket: name an object, as in s3://{bucket}/KEY."),
                })
            })?;
            service.explain(request, client, &call).await?
        };
        Ok(json!({ "allowed": decided.is_ok(), "reason": decided.unwrap_or_else(|why| why) }))
    }
}
