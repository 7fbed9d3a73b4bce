//! The calls of administration: users, groups, policies, service accounts, quotas.
//!
//! They are MinIO's, so that `mc admin` works. One [table](table::CALLS) has them all with their rights, at two paths:
//!
//! | path | for | bodies with secrets |
//! |---|---|---|
//! | `/minio/admin/v3/NAME` | MinIO's clients | are encrypted with the secret of the client |
//! | `/-/admin/NAME` | `lode` and the console | are plain JSON, as at `/keys` |

mod apply;
mod check;
mod groups;
pub(super) mod history;
mod imports;
mod keys;
mod policies;
mod replicas;
mod store;
mod table;
mod target_failures;
mod targets;
mod undo;
mod undo_into;
mod unreadable;
mod users;

use alloc::borrow::{Cow, ToOwned as _};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt::Display;
use core::str::FromStr;

use serde_json::{Value, json};

use self::table::{CALLS, Call, Right};
use super::auth::Client;
use super::members::Kind;
use super::{Entrance, Exchange, Head, Login, Note, Proof, ReceivedBody, Reply, Request, Service, answer};
use crate::auth::access_key::KeyId;
use crate::auth::identity::Label;
use crate::base::time::WallTime;
use crate::routes::console::QUIET_HEADER;
use crate::s3::access::denied;
use crate::s3::call::S3Call;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3::signature::{Claim, Payload};
use crate::s3::time::XmlTime;

const MINIO_PATH: &str = "/minio/admin/v";
const OWN_PATH: &str = "/-/admin/";

/// Why a call of administration or of STS fails.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    /// The code that clients get, if it is not that of the error.
    pub(super) name: Option<&'static str>,
    pub(super) status: u16,
    pub(super) error: S3Error,
}

impl From<S3Error> for Failure {
    fn from(error: S3Error) -> Self {
        Self { name: None, status: error.status(), error }
    }
}

impl Failure {
    pub(super) fn named(name: &'static str, status: u16, message: impl Into<Cow<'static, str>>) -> Self {
        let code = match status {
            403 => ErrorCode::AccessDenied,
            503 => ErrorCode::ServiceUnavailable,
            _ => ErrorCode::InvalidRequest,
        };
        Self { name: Some(name), status, error: S3Error::new(code).with_message(message) }
    }

    pub(super) fn invalid(message: impl Into<Cow<'static, str>>) -> Self {
        S3Error::new(ErrorCode::InvalidArgument).with_message(message).into()
    }
}

/// A call whose client is known.
struct Admin<'a> {
    service: &'a Service,
    request: &'a Request<'a>,
    login: &'a Login,
    call: &'static Call,
    /// It is decrypted.
    body: Vec<u8>,
}

/// Whether the path is one of administration. An object may have such a name, too.
pub(super) fn may_be_meant(head: &RequestHead<'_>) -> bool {
    [MINIO_PATH, OWN_PATH].iter().any(|start| head.target.starts_with(start.as_bytes()))
}

impl Service {
    /// Answers a call of administration. `None` if the request is about an object.
    pub(super) async fn administer(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Option<Reply> {
        let (head, domains) = (&request.head, self.domains_of(request));
        let (path, bucket) =
            (str::from_utf8(head.path()).ok()?, S3Call::bucket_named_in(head, &domains).ok().flatten());
        let claim = Claim::read_beside_token(head, &domains, self.host.time_of_day());
        let (name, version) = match (path.strip_prefix(MINIO_PATH), bucket) {
            (None, None) => (path.strip_prefix(OWN_PATH)?, None),
            (Some(rest), Some(bucket)) if request.is_at_s3_address() && bucket.as_str() == "minio" => {
                // A store may have a bucket `minio`. MinIO's clients then tell their calls by their name or an empty region.
                let is_of_minio = request.header("user-agent").is_some_and(|agent| agent.contains("madmin-go"))
                    || request.authorization().is_some_and(|signature| signature.contains("//s3/aws4_request"));
                let (version, name) = rest.split_once('/')?;
                if !is_of_minio && !matches!(self.learn_settings(&bucket).await, Ok(None)) {
                    return None;
                }
                (name, Some(version))
            }
            (_, _) => return None,
        };
        let call = CALLS.iter().find(|call| call.name == name && call.method == head.method);
        exchange.note(Note::Administration(call.map_or("unknown", |call| call.name)));
        let answered = async {
            if version.is_some_and(|version| version != "3") {
                // Newer clients then ask for version 3.
                return Err(Failure::named(
                    "XMinioAdminVersionMismatch",
                    426,
                    "This server has version 3 of the administration API.",
                ));
            }
            let login = self.log_in_to_administer(request, claim?.as_ref()).await?;
            exchange.note(login.note());
            let unknown = || {
                let message = format!(
                    "Lode does not implement {} {name:.80} of MinIO's administration API, only users, groups, policies, service \
                     accounts, quotas, info and restart. Other settings are options and variables: see lode server --help.",
                    head.method
                );
                S3Error::new(ErrorCode::NotImplemented).with_message(message)
            };
            let admin =
                Admin { service: self, request, login: &login, call: call.ok_or_else(unknown)?, body: Vec::new() };
            admin.answer(exchange, version.is_some()).await
        };
        let to_json = |code: &str, message: &str, id: &str| {
            json!({ "Code": code, "Message": message, "RequestId": id }).to_string()
        };
        Some(match answered.await {
            Ok(reply) => reply.header("cache-control", "no-store"),
            Err(failure) => self.reply_of_failure(request, failure, "application/json", to_json).await,
        })
    }

    async fn log_in_to_administer(&self, request: &Request<'_>, claim: Option<&Claim<'_>>) -> Result<Login, S3Error> {
        if let Entrance::Console { key } = request.entrance {
            let mut login = self.login_with(key).await?;
            login.payload = Payload::anonymous(&request.head)?;
            return Ok(login);
        }
        // Version 2 does not cover the parameters, and a link may be in the hands of anybody.
        let refused = || denied("Administration needs Signature Version 4 in the Authorization header.");
        let login = self.authenticate(request, Proof::Signature(claim.ok_or_else(refused)?)).await?;
        Some(login).filter(Login::is_direct).ok_or_else(refused)
    }

    /// `document` takes the code, the message and the id of the request. After many failed logins, this waits first.
    pub(super) async fn reply_of_failure(
        &self,
        request: &Request<'_>,
        Failure { name, status, error }: Failure,
        content_type: &str,
        document: impl Fn(&str, &str, &str) -> String,
    ) -> Reply {
        let error = self.refuse(request, error).await;
        let mut head = self.identified(Head::new(status)).header("content-type", content_type);
        head.is_quiet = status < 500 && !request.is_at_s3_address() && request.header(QUIET_HEADER).is_some();
        let body = document(
            name.unwrap_or(error.code().as_str()),
            error.message(),
            head.value_of(answer::REQUEST_ID).unwrap_or_default(),
        )
        .into_bytes();
        head.error = Some(error);
        Reply { head, body }
    }
}

impl Admin<'_> {
    async fn answer(mut self, exchange: &mut dyn Exchange, is_of_minio: bool) -> Result<Reply, Failure> {
        let (call, host, secret) = (self.call, &self.service.host, &self.login.key.secret);
        match call.right {
            Right::Action(action) => self.require(action)?,
            Right::OnBucket(action) => {
                // Without the right, a client does not hear what else is wrong.
                let bucket = self.bucket().or_else(|failure| self.require(action).and(Err(failure)))?;
                self.service.check_right_on(self.request, self.client(), &bucket, action)?;
            }
            Right::OwnOr(action) if self.own_name().is_none() && !call.is_read() => self.require(action)?,
            Right::Importer => self.require_importer().await?,
            Right::Everything => self.require_everything("this")?,
            Right::OwnOr(_) | Right::PerBucket(_) | Right::Login => {}
        }
        exchange.take_place().map_err(|refusal| S3Error::from(&refusal))?;
        let body = ReceivedBody::new(&self.request.head, self.login.payload.clone(), self.request.body_bytes, false)?;
        self.body = body.whole_of_any_length(exchange, call.most_bytes()).await?;
        if is_of_minio && call.has_sealed_request() {
            let opened = host.open_admin_body(secret.clone(), core::mem::take(&mut self.body)).await;
            self.body = opened
                .ok_or_else(|| bad_json("The body is not encrypted with the secret key that signed the request."))?;
        }
        let answer = (call.run)(&self).await?;
        if answer.is_null() {
            return Ok(answer::empty(call.empty_status()));
        }
        let (body, head) = (answer.to_string().into_bytes(), Head::new(200));
        Ok(if is_of_minio && call.has_sealed_answer() {
            let body = host.seal_admin_body(secret.clone(), body).await.ok_or_else(answer::unexpected)?;
            Reply { head: head.header("content-type", "application/octet-stream"), body }
        } else {
            Reply { head: head.header("content-type", "application/json"), body }
        })
    }

    const fn client(&self) -> Client<'_> {
        Client(Some(self.login))
    }

    fn require(&self, action: &'static str) -> Result<(), Failure> {
        self.service.decide_globally(self.request, self.client(), action).map(drop).map_err(|why| denied(why).into())
    }

    fn may_everything(&self) -> bool {
        self.client().as_grants().is_some_and(|grants| grants.is_unlimited())
    }

    fn require_everything(&self, what: &str) -> Result<(), Failure> {
        let why = || {
            format!(
                "Only an access key or user with all permissions, such as those of the policy consoleAdmin, may \
                 do {what}."
            )
        };
        if self.may_everything() { Ok(()) } else { Err(denied(why()).into()) }
    }

    /// Requires the action of the call, unless the client acts for themselves. Then it is enough that nothing denies it.
    fn require_unless_own(&self, is_own: bool) -> Result<(), Failure> {
        let Right::OwnOr(action) = self.call.right else { unreachable!("the table says which calls can be one's own") };
        let Some(grants) = self.client().grants().filter(|_| is_own) else { return self.require(action) };
        let forbidden = self
            .service
            .with_global_need(self.request, self.client(), action, |need, context| grants.forbids(need, context));
        forbidden.map_or(Ok(()), |why| Err(denied(why).into()))
    }

    /// The name of the client, if that is a user in person and not one of their keys.
    fn own_name(&self) -> Option<&KeyId> {
        self.login
            .member
            .as_ref()
            .filter(|member| matches!(member.kind, Kind::User | Kind::Person))
            .map(|member| &member.key.id)
    }

    /// The user or key for whom the client acts.
    fn principal(&self) -> &KeyId {
        self.client().grants().map_or(&self.login.key.id, |grants| &grants.principal)
    }

    /// A parameter of the query that is not empty.
    fn optional<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, Failure> {
        self.request.head.parameter(name)?.filter(|text| !text.is_empty()).map(|text| parsed(name, &text)).transpose()
    }

    fn parameter<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T, Failure> {
        self.optional(name)?.ok_or_else(|| Failure::invalid(format!("The parameter {name} is missing.")))
    }

    /// The message does not repeat the body, which may have a secret.
    fn json(&self) -> Result<Value, Failure> {
        serde_json::from_slice(&self.body)
            .ok()
            .filter(Value::is_object)
            .ok_or_else(|| bad_json("The body is not a JSON object."))
    }

    fn now(&self) -> WallTime {
        self.service.host.time_of_day()
    }
}

fn bad_json(message: &'static str) -> Failure {
    Failure::named("XMinioAdminConfigBadJSON", 400, message)
}

fn parsed<T: FromStr<Err: Display>>(name: &str, text: &str) -> Result<T, Failure> {
    text.parse().map_err(|error| Failure::invalid(format!("The {name} is invalid: {error}.")))
}

/// A member of a body. Go's clients send an empty text or null for what is not set.
fn member<T: FromStr<Err: Display>>(body: &Value, name: &str) -> Result<Option<T>, Failure> {
    let value = Some(&body[name]).filter(|value| !value.is_null() && *value != "");
    value
        .map(|value| {
            parsed(name, value.as_str().ok_or_else(|| Failure::invalid(format!("The {name} must be a string.")))?)
        })
        .transpose()
}

/// The texts of a member that is a list.
fn members<T: FromStr<Err: Display>>(body: &Value, name: &str) -> Result<Vec<T>, Failure> {
    let invalid = || Failure::invalid(format!("The {name} must be a list of strings."));
    let all = if body[name].is_null() { &[][..] } else { body[name].as_array().ok_or_else(invalid)? };
    all.iter().map(|item| parsed(name, item.as_str().ok_or_else(invalid)?)).collect()
}

/// Whether a status means enabled.
fn read_status(text: &str) -> Result<bool, Failure> {
    match text {
        "enabled" | "on" => Ok(true),
        "disabled" | "off" => Ok(false),
        _ => Err(Failure::invalid("The status must be enabled or disabled.")),
    }
}

const fn status(is_enabled: bool) -> &'static str {
    if is_enabled { "enabled" } else { "disabled" }
}

fn time(time: WallTime) -> String {
    XmlTime(time).to_string()
}

fn texts<'a>(labels: impl IntoIterator<Item = &'a Label>) -> Vec<String> {
    labels.into_iter().map(|label| label.as_str().to_owned()).collect()
}

fn joined(labels: &BTreeSet<Label>) -> String {
    texts(labels).join(",")
}
