//! The admin API, which manages users, groups, policies, service accounts, quotas, undo windows, event targets and replication.
//!
//! It follows MinIO's admin API, so that `mc admin` works. This file routes a request, authenticates it and checks its permission.
//! One [table](table::CALLS) lists each call with its permission and its handler. Every call is available at two paths:
//!
//! | path | for | bodies with secrets |
//! |---|---|---|
//! | `/minio/admin/v3/NAME` | MinIO's clients | are encrypted with the secret of the client |
//! | `/-/admin/NAME` | `lode` and the console | are plain JSON, as at `/keys` |

mod activity;
mod apply;
mod backup_warnings;
mod bucket_access;
mod check;
mod encryption;
mod folder_sizes;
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
mod unsupported;
mod users;

use alloc::borrow::{Cow, ToOwned as _};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::fmt::Display;
use core::str::FromStr;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use self::table::{CALLS, Call, Permission};
use super::auth::Client;
use super::members::Kind;
use super::{Entrance, Exchange, Head, Login, Note, Proof, ReceivedBody, Reply, Request, Response, Service, answer};
use crate::auth::access_key::KeyId;
use crate::auth::identity::Label;
use crate::base::json::{self, Setting, to_value};
use crate::base::time::WallTime;
use crate::routes::console::QUIET_HEADER;
use crate::s3::access::denied;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::request::RequestHead;
use crate::s3::signature::{Claim, Payload};
use crate::s3::time::XmlTime;

const MINIO_PATH: &str = "/minio/admin/v";
const OWN_PATH: &str = "/-/admin/";

/// The error response of an admin call or an STS call.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    /// The error code to send instead of the S3 error code, such as `XMinioAdminNoSuchUser`.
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

/// An authenticated request to the admin API. The handlers in the submodules are its methods.
struct Admin<'a> {
    service: &'a Service,
    request: &'a Request<'a>,
    login: &'a Login,
    call: &'static Call,
    /// The request body, after decryption.
    body: Vec<u8>,
}

/// The body of an error response, in MinIO's format.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ErrorResponse<'a> {
    code: &'a str,
    message: &'a str,
    request_id: &'a str,
}

/// The path at which a call has arrived.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Api {
    Minio,
    Lode,
}

/// Whether the path looks like that of an admin call. It may still turn out to name an object.
pub(super) fn has_admin_path(head: &RequestHead<'_>) -> bool {
    [MINIO_PATH, OWN_PATH].iter().any(|start| head.target.starts_with(start.as_bytes()))
}

impl Service {
    /// Answers an admin call. Returns `None` if the request is an ordinary S3 request after all.
    pub(super) async fn administer(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Option<Response> {
        let head = &request.head;
        let domains = self.domains_of(request);
        let path = str::from_utf8(head.path()).ok()?;
        let bucket = crate::s3::call::Call::bucket_named_in(head, &domains).ok().flatten();
        let claim = Claim::read_beside_token(head, &domains, self.host.time_of_day());
        let (name, version) = match (path.strip_prefix(MINIO_PATH), bucket) {
            (None, None) => (path.strip_prefix(OWN_PATH)?, None),
            (Some(rest), Some(bucket)) if request.is_at_s3_address() && bucket.as_str() == "minio" => {
                // A store may have a bucket named `minio`. Then the request is an admin call only if it comes from one of
                // MinIO's admin clients, which we recognize by the user agent or by the empty region in the signature.
                let is_minio_client = request.header("user-agent").is_some_and(|agent| agent.contains("madmin-go"))
                    || request.authorization().is_some_and(|signature| signature.contains("//s3/aws4_request"));
                let (version, name) = rest.split_once('/')?;
                if !is_minio_client && !matches!(self.learn_settings(&bucket).await, Ok(None)) {
                    return None;
                }
                (name, Some(version))
            }
            (_, _) => return None,
        };
        let call = CALLS.iter().find(|call| call.name == name && call.method == head.method);
        // The name is taken from the table, and never from the path that the client has chosen.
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
            let claim = claim?;
            let login = self.log_in_to_administer(request, claim.as_ref()).await?;
            exchange.note(login.note());
            let call = call.ok_or_else(|| unsupported::error_for(head.method, name))?;
            let admin = Admin { service: self, request, login: &login, call, body: Vec::new() };
            let api = if version.is_some() { Api::Minio } else { Api::Lode };
            if call.name == "trace" {
                return admin.trace(exchange, api, claim.as_ref()).await.map(|()| Response::Sent);
            }
            let reply = admin.answer(exchange, api).await?;
            Ok(Response::Reply(reply.header("cache-control", "no-store")))
        };
        let to_json = |code: &str, message: &str, request_id: &str| {
            to_value(&ErrorResponse { code, message, request_id }).to_string()
        };
        Some(match answered.await {
            Ok(response) => response,
            Err(failure) => Response::Reply(self.reply_of_failure(request, failure, "application/json", to_json).await),
        })
    }

    async fn log_in_to_administer(&self, request: &Request<'_>, claim: Option<&Claim<'_>>) -> Result<Login, S3Error> {
        if let Entrance::Console { key } = request.entrance {
            let mut login = self.login_with(key).await?;
            login.payload = Payload::anonymous(&request.head)?;
            return Ok(login);
        }
        // Signature Version 2 does not cover the query parameters, and anybody may have obtained a presigned URL.
        let refused = || denied("Administration needs Signature Version 4 in the Authorization header.");
        let login = self.authenticate(request, Proof::Signature(claim.ok_or_else(refused)?)).await?;
        if login.is_direct() { Ok(login) } else { Err(refused()) }
    }

    /// Builds an error response. `document` formats its body from the error code, the message and the request ID.
    /// After many failed logins, the response is delayed.
    pub(super) async fn reply_of_failure(
        &self,
        request: &Request<'_>,
        Failure { name, status, error }: Failure,
        content_type: &str,
        document: impl Fn(&str, &str, &str) -> String,
    ) -> Reply {
        let error = self.refuse(request, error).await;
        let mut head = self.identified(Head::new(status)).header("content-type", content_type);
        // The console asks for this, because browsers log every refusal as an error. The response then has the status 200, and
        // the real one in the header `Lode-Status`.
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
    /// Checks what the table requires. For some permissions, the handler has to complete the check.
    async fn check_permission(&self) -> Result<(), Failure> {
        let call = self.call;
        match call.permission {
            Permission::Action(action) => self.require(action)?,
            Permission::OnBucket(action) => {
                // A client without the permission must not learn what else is wrong with its request.
                let bucket = self.bucket().or_else(|failure| self.require(action).and(Err(failure)))?;
                self.service.check_right_on(self.request, self.client(), &bucket, action)?;
            }
            Permission::OwnOr(action) if self.own_name().is_none() && !call.is_read() => self.require(action)?,
            Permission::Importer => self.require_importer().await?,
            Permission::Everything => self.require_all_permissions("this")?,
            // For `OwnOr` and `PerBucket`, the handler checks, because only it knows whose records or which buckets are
            // concerned.
            Permission::OwnOr(_) | Permission::PerBucket(_) | Permission::Login => {}
        }
        Ok(())
    }

    async fn answer(mut self, exchange: &mut dyn Exchange, api: Api) -> Result<Reply, Failure> {
        let call = self.call;
        let host = &self.service.host;
        let secret = &self.login.key.secret;
        self.check_permission().await?;
        // This takes one of the slots that limit how many client requests are served at a time.
        exchange.take_place().map_err(|refusal| S3Error::from(&refusal))?;
        let body = ReceivedBody::new(&self.request.head, self.login.payload.clone(), self.request.body_bytes, false)?;
        self.body = body.whole_of_any_length(exchange, call.max_body_bytes()).await?;
        if api == Api::Minio && call.has_encrypted_request() {
            let opened = host.open_admin_body(secret.clone(), core::mem::take(&mut self.body)).await;
            self.body = opened
                .ok_or_else(|| bad_json("The body is not encrypted with the secret key that signed the request."))?;
        }
        let answer = (call.run)(&self).await?;
        if answer.is_null() {
            return Ok(answer::empty(call.empty_status()));
        }
        let body = answer.to_string().into_bytes();
        let head = Head::new(200);
        Ok(if api == Api::Minio && call.has_encrypted_response() {
            let body = host.seal_admin_body(secret.clone(), body).await.ok_or_else(answer::unexpected)?;
            Reply { head: head.header("content-type", "application/octet-stream"), body }
        } else {
            Reply { head: head.header("content-type", "application/json"), body }
        })
    }

    const fn client(&self) -> Client<'_> {
        Client(Some(self.login))
    }

    /// Requires an action that does not refer to a bucket.
    fn require(&self, action: &'static str) -> Result<(), Failure> {
        self.service.decide_globally(self.request, self.client(), action).map(drop).map_err(|why| denied(why).into())
    }

    fn has_all_permissions(&self) -> bool {
        self.client().as_grants().is_some_and(|grants| grants.is_unlimited())
    }

    fn require_all_permissions(&self, what: &str) -> Result<(), Failure> {
        let why = || {
            format!(
                "Only an access key or user with all permissions, such as those of the policy consoleAdmin, may \
                 do {what}."
            )
        };
        if self.has_all_permissions() { Ok(()) } else { Err(denied(why()).into()) }
    }

    /// Requires the call's action. A client that acts on its own user or access keys needs no Allow, but a Deny still applies.
    fn require_unless_own(&self, is_own: bool) -> Result<(), Failure> {
        let Permission::OwnOr(action) = self.call.permission else {
            unreachable!("the table says which calls can be one's own")
        };
        let own_grants = if is_own { self.client().grants() } else { None };
        let Some(grants) = own_grants else { return self.require(action) };
        let forbidden = self
            .service
            .with_global_need(self.request, self.client(), action, |need, context| grants.forbids(need, context));
        forbidden.map_or(Ok(()), |why| Err(denied(why).into()))
    }

    /// The client's user name, if the client is the user themselves and not one of their service accounts or temporary keys.
    /// `Kind::Person` is a single sign-on user.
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

    /// Parses a query parameter. An empty parameter counts as missing.
    fn optional<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, Failure> {
        self.request.head.parameter(name)?.filter(|text| !text.is_empty()).map(|text| parsed(name, &text)).transpose()
    }

    fn parameter<T: FromStr<Err: Display>>(&self, name: &str) -> Result<T, Failure> {
        self.optional(name)?.ok_or_else(|| Failure::invalid(format!("The parameter {name} is missing.")))
    }

    /// Parses the body as a JSON object. The error does not quote the body, which may contain a secret.
    fn json(&self) -> Result<Value, Failure> {
        const MAX_OBJECTS: usize = 10_000;
        json::check_shape(&self.body, MAX_OBJECTS)
            .map_err(|excess| Failure::invalid(format!("The body has {}.", excess.limit)))?;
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

/// Reads the fields of a request body. Our request structs accept any JSON object, so that each handler can report invalid fields
/// in its own words, and at the right point between its permission checks.
fn read_fields<T: DeserializeOwned>(object: &Value) -> Result<T, Failure> {
    json::read(object).map_err(|error| Failure::invalid(format!("The body is invalid: {error}.")))
}

/// A field of a request body that should be a string.
type TextField = Setting<String>;

/// A field of a request body that should be a list of strings.
type ListField = Setting<Vec<TextField>>;

/// Parses an optional field. Clients written in Go send an empty string or null for a field that is not set.
fn parse_text<T: FromStr<Err: Display>>(name: &str, field: &TextField) -> Result<Option<T>, Failure> {
    match field {
        Setting::Unset => Ok(None),
        Setting::Set(text) if text.is_empty() => Ok(None),
        Setting::Set(text) => parsed(name, text).map(Some),
        Setting::WrongType => Err(Failure::invalid(format!("The {name} must be a string."))),
    }
}

/// Parses each item of a list. A missing list counts as empty.
fn parse_list<T: FromStr<Err: Display>>(name: &str, field: &ListField) -> Result<Vec<T>, Failure> {
    let invalid = || Failure::invalid(format!("The {name} must be a list of strings."));
    let parse_item = |item: &TextField| match item {
        Setting::Set(text) => parsed(name, text),
        Setting::Unset | Setting::WrongType => Err(invalid()),
    };
    match field {
        Setting::Unset => Ok(Vec::new()),
        Setting::Set(items) => items.iter().map(parse_item).collect(),
        Setting::WrongType => Err(invalid()),
    }
}

/// Parses the status of a user, group or access key, and returns whether it means enabled.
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

fn label_names<'a>(labels: impl IntoIterator<Item = &'a Label>) -> Vec<String> {
    labels.into_iter().map(|label| label.as_str().to_owned()).collect()
}

fn comma_separated(labels: &BTreeSet<Label>) -> String {
    label_names(labels).join(",")
}
