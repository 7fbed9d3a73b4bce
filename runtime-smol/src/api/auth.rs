//! Passes a request to the plain interface to the core, which [decides](Service::admit_plain) whether it may go on, and
//! answers it if not. Also serves `/access`.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_io::Timer;
use http_types::{Method, StatusCode};
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{VersionOperation, VersionResponse};
use lode_core::auth::access_key::AccessKey;
use lode_core::catalog::interface::{Answer, BucketRequest, Request};
use lode_core::http::digest::{Digest, DigestError, RequestedDigests};
use lode_core::object::Bucket;
use lode_core::routes::access::{AccessResource, BasicLogin, KEY_REQUIRED, KeyRule, is_of_another_page};
use lode_core::routes::registry::Routed;
use lode_core::routes::versions::VersionResource;
use lode_core::s3::error::S3Error;
use lode_core::s3::signature::Payload;
use lode_core::s3_service::SignOnReturn;
use lode_core::s3_service::{Admission, Arrival, Entrance, Login, Rejection, Service, Settings};
use serde::Serialize;

use super::host;
use super::node::Node;
use super::replies::reply_of;
use super::versions::ask;
use crate::catalog::root_key::RootKey;
use crate::http::server::{Exchange, HeadCopy, Noted};
use crate::node::engine::Engine;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::node::served::{KEY_MISSING, KEY_REFUSED};

/// How often the catalog is asked whether a key is required.
const PERIOD: Duration = Duration::from_secs(3);

/// How often it is asked until that is known.
const FIRST_PERIOD: Duration = Duration::from_millis(500);

/// Says to browsers and other programs how to send a key.
const CHALLENGE: &str = "Basic realm=\"Lode\", charset=\"UTF-8\"";

/// Browsers do not know this one, so they leave the question for the key to the console.
const CHALLENGE_OF_CONSOLE: &str = "Session realm=\"Lode\"";

/// What the server was started with. The flags are those of [`Auth`].
pub(super) struct AuthOptions {
    pub(super) root: Option<RootKey>,
    pub(super) is_key_required: bool,
    pub(super) is_local_only: bool,
}

/// Who may use the plain interface of one API server.
pub(super) struct Auth {
    engine: Arc<Engine<Node>>,
    /// The rules that this interface shares with S3.
    pub(super) service: Service,
    /// Whether a key is required whatever the catalog says.
    pub(super) is_key_required: bool,
    /// See [`local_only`](super::ApiServerBuilder::local_only).
    pub(super) is_local_only: bool,
}

/// A request that may go on.
#[derive(Default)]
pub(super) struct Admitted {
    /// The SHA-256 that the body must have, if the client has signed it.
    pub(super) body_sha256: Option<[u8; 32]>,
    /// Whether the answer may have the content of an object, which must not use the key of the person who opens it.
    pub(super) is_sandboxed: bool,
    /// For a write of an object: the service with the settings that its bucket has now.
    pub(super) writer: Option<Service>,
}

impl Admitted {
    fn from_admission(Admission { payload, is_sandboxed, writer, .. }: Admission) -> Result<Self, Box<Reply>> {
        match payload.unwrap_or(Payload::Unsigned) {
            Payload::Unsigned => Ok(Self { body_sha256: None, is_sandboxed, writer }),
            Payload::Hashed(sha256) => Ok(Self { body_sha256: Some(sha256), is_sandboxed, writer }),
            Payload::Chunked(_) => {
                let message = "signed chunks are supported only by the S3 API: sign with UNSIGNED-PAYLOAD, or the SHA-256 of the body";
                Err(Reply::error(StatusCode::BadRequest, "bad_payload", message).into())
            }
        }
    }

    /// Adds what the client has signed about the body to the digests that it has given.
    ///
    /// # Errors
    /// If they contradict each other.
    pub(super) fn add_to(&self, digests: RequestedDigests) -> Result<RequestedDigests, Misunderstood> {
        match (digests.sha256, self.body_sha256) {
            (Some(one), Some(other)) if one != other => {
                let (one, other) = (Digest::Sha256(one), Digest::Sha256(other));
                Err(DigestError::Contradiction { one, other }.into())
            }
            (given, signed) => Ok(RequestedDigests { sha256: signed.or(given), ..digests }),
        }
    }
}

impl Auth {
    pub(super) fn new(engine: Arc<Engine<Node>>, options: AuthOptions) -> Self {
        let AuthOptions { root, is_key_required, is_local_only } = options;
        let mut settings = Settings::default();
        settings.root = root.map(RootKey::into_key);
        settings.is_key_required = is_key_required;
        Self { service: host::service(&engine, settings), engine, is_key_required, is_local_only }
    }

    /// Asks the catalog again and again whether a key is required. Keeps the store's status up to date, and warns
    /// whenever the interface becomes open to other machines. Never returns.
    pub(super) async fn watch(&self, address: SocketAddr) {
        if self.engine.own.catalog.is_none() {
            return std::future::pending().await;
        }
        let (is_local, mut was_open) = (address.ip().to_canonical().is_loopback(), false);
        loop {
            let is_known = self.service.is_key_required().await.is_ok();
            let is_open = self.report_if_open();
            if !std::mem::replace(&mut was_open, is_open) && is_open && !is_local {
                tracing::warn!(
                    %address,
                    "the HTTP API requires no access key: anyone who can reach this address can read, write and delete \
                     every object, and create access keys. Run `lode key require on`, and protect the data servers with a \
                     cluster key or a firewall"
                );
            }
            let has_answered = is_known && self.service.objects_policy_can_deny().is_some();
            Timer::after(if has_answered { PERIOD } else { FIRST_PERIOD }).await;
        }
    }

    /// Returns whether the catalog's setting leaves the interface open, and tells that to the store's status.
    fn report_if_open(&self) -> bool {
        let is_open = matches!(self.service.key_rule(), KeyRule::Open | KeyRule::Doubtful);
        self.engine.driver.note(|machine| machine.exposure_mut().is_open_to_clients = is_open && !self.is_local_only);
        is_open
    }

    /// Decides about a request. `is_console` says whether it has come to the address of the console.
    ///
    /// # Errors
    /// Returns the answer for the client if the request may not go on.
    pub(super) async fn admit(
        &self,
        exchange: &Exchange,
        routed: Routed,
        is_console: bool,
    ) -> Result<Admitted, Box<Reply>> {
        if self.service.admits_at_once(exchange.method().as_ref(), routed, is_console) {
            return Ok(Admitted::default());
        }
        // Boxed, so that the futures of other requests stay small.
        Box::pin(async move {
            let head = HeadCopy::from_exchange(exchange);
            let note_login = &|login: &Login| note_login(&self.engine, exchange.noted(), &login.key, login.is_root);
            let arrival = Arrival { routed, is_console, is_of_another_page: is_of_another(exchange), note_login };
            let decided = self.service.admit_plain(&head.request(&head.headers(), Entrance::Plain), arrival).await;
            Admitted::from_admission(decided.map_err(|rejection| reply_to(exchange, &rejection))?)
        })
        .await
    }

    /// Checks what was typed into the form of the console.
    ///
    /// # Errors
    /// Returns the answer for the client if the key is wrong, or if the catalog does not answer.
    pub(super) async fn log_in_with(
        &self,
        exchange: &Exchange,
        login: &BasicLogin,
    ) -> Result<Arc<AccessKey>, Box<Reply>> {
        let head = HeadCopy::from_exchange(exchange);
        let outcome = self.service.log_in_to_console(&head.request(&[], Entrance::Plain), login).await;
        let login = outcome.map_err(|rejection| reply_to(exchange, &rejection))?;
        note_login(&self.engine, exchange.noted(), &login.key, login.is_root);
        Ok(login.key)
    }

    /// Checks what a browser has brought back from a provider of single sign-on.
    pub(super) async fn end_sign_on(
        &self,
        exchange: &Exchange,
        back: &SignOnReturn<'_>,
    ) -> Result<Arc<AccessKey>, S3Error> {
        let head = HeadCopy::from_exchange(exchange);
        let login = self.service.end_sign_on(&head.request(&head.headers(), Entrance::Plain), back).await?;
        note_login(&self.engine, exchange.noted(), &login.key, login.is_root);
        Ok(login.key)
    }

    /// Answers a request to `/access`.
    pub(super) async fn answer(&self, exchange: &Exchange, access: AccessResource) -> Reply {
        let is_required = match (exchange.method(), access.is_key_required) {
            (Method::Get | Method::Head, None) => {
                return match self.service.is_key_required().await {
                    Ok(is_required) => Reply::json(StatusCode::Ok, &Rules::new(is_required)),
                    Err(refusal) => Reply::refusal(&refusal),
                };
            }
            (Method::Put, Some(is_required)) if exchange.body_bytes() == Some(0) => is_required,
            (_, _) => {
                let error = lode_core::routes::access::AccessResourceError;
                return Reply::error(StatusCode::BadRequest, "bad_target", &error.to_string());
            }
        };
        if let Err(error) = request::unconditional(exchange) {
            return Reply::misunderstood(&error);
        }
        if self.is_key_required && !is_required {
            let message = "this server always requires an access key: only `lode api` with --allow-unauthenticated, and without \
                 --require-key, can be opened";
            return Reply::error(StatusCode::Conflict, "key_always_required", message);
        }
        let value = is_required.then(|| "required".parse()).transpose();
        let (Ok(name), Ok(value)) = (KEY_REQUIRED.parse(), value) else {
            unreachable!("the name and the value are those of a setting")
        };
        let what = Request::Bucket(BucketRequest::SetSetting { bucket: Bucket::objects(), name, value });
        let answered = ask(&self.engine, VersionOperation::ask_catalog(what)).await;
        if answered == ApiResponse::Version(VersionResponse::Catalog(Answer::Done.into())) {
            self.service.note_key_rule(is_required);
            self.report_if_open();
            tracing::info!(is_required, "the HTTP API's access key requirement was changed");
        }
        reply_of(answered)
    }
}

/// The answer to `GET /access`.
#[derive(Serialize)]
struct Rules {
    key: &'static str,
}

impl Rules {
    const fn new(is_required: bool) -> Self {
        Self { key: if is_required { "required" } else { "none" } }
    }
}

fn is_of_another(exchange: &Exchange) -> bool {
    let (origin, site) = (exchange.header("origin"), exchange.header("sec-fetch-site"));
    is_of_another_page(exchange.header("host"), origin, site)
        && is_of_another_page(Some(&exchange.authority()), origin, site)
}

/// Notes that the client has proven to have this key, on either interface.
pub(super) fn note_login(engine: &Engine<Node>, noted: &Noted, key: &Arc<AccessKey>, is_root: bool) {
    noted.note_login(key, is_root);
    if engine.own.audit.is_some() {
        noted.note_client(if is_root { "root" } else { key.id.as_str() });
    }
}

fn reply_to(exchange: &Exchange, rejection: &Rejection) -> Box<Reply> {
    let forbidden = |code, message: &str| Reply::error(StatusCode::Forbidden, code, message);
    Box::new(match rejection {
        Rejection::Unauthorized { is_missing, is_session, message } => {
            Reply::error(StatusCode::Unauthorized, if *is_missing { KEY_MISSING } else { KEY_REFUSED }, message)
                .header("www-authenticate", if *is_session { CHALLENGE_OF_CONSOLE } else { CHALLENGE })
        }
        Rejection::Rights(key) => match VersionResource::parse(exchange.target().as_bytes()) {
            Ok(_) => {
                forbidden("not_allowed", &format!("the access key {} may not do this: see `lode key list`", key.id))
            }
            // A misspelt value is reported.
            Err(error) => Reply::misunderstood(&error.into()),
        },
        Rejection::Policy => forbidden("denied_by_policy", "the policy of the bucket `objects` denies this"),
        Rejection::Expiring { message } => forbidden("not_allowed", message),
        Rejection::OtherOrigin => forbidden(
            "other_origin",
            "a web page from another origin cannot use the console or change the settings of this server; if there is a \
             proxy in front, it must not change the Host header",
        ),
        Rejection::Undecided(refusal) => Reply::refusal(refusal),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signed_body_must_have_its_digest() {
        let digests = |sha256| RequestedDigests { sha256, md5: None };
        let add = |signed, given| Admitted { body_sha256: signed, ..Admitted::default() }.add_to(digests(given)).ok();
        assert_eq!(add(None, None), Some(digests(None)));
        assert_eq!(add(Some([1; 32]), None), Some(digests(Some([1; 32]))));
        assert_eq!(add(None, Some([1; 32])), Some(digests(Some([1; 32]))));
        assert_eq!(add(Some([1; 32]), Some([1; 32])), Some(digests(Some([1; 32]))));
        assert_eq!(add(Some([1; 32]), Some([2; 32])), None);
    }
}
