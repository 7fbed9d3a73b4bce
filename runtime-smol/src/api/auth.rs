//! Decides whether a request to the plain interface may go on, before anything of its body is read. The core
//! [authenticates](Service::authenticate) and [authorizes](Service::authorize) its client, as for S3.
//!
//! The catalog says whether this interface requires a key (see [`lode_core::resource::access`]). The server asks it every
//! three seconds, so that requests need not wait for the answer. While the catalog does not answer, the last answer counts.
//! A request that writes an object reads the settings of its bucket anyway, and so finds the interface closed at once.
//! A server can also be started so that it always requires one, and the address of the console always does.

mod login;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_io::Timer;
use http_types::{Method, StatusCode};
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{VersionOperation, VersionResponse};
use lode_core::catalog::{Bucket, CatalogAnswer, CatalogRequest, query};
use lode_core::digest::{Digest, DigestError, RequestedDigests};
use lode_core::refusal::Refusal;
use lode_core::resource::access::{AccessResource, KEY_REQUIRED, Need, is_of_another_page, refuses_other_pages};
use lode_core::resource::console::SESSION_HEADER;
use lode_core::resource::routes::{Handler, Right, Routed};
use lode_core::resource::versions::VersionResource;
use lode_core::s3::access::{Access, AccessKey};
use lode_core::s3::service::{Action, Denial, Entrance, Login, Request, Service, Settings};
use lode_core::s3::signature::Payload;
use lode_core::time::Instant;
use serde::Serialize;

pub(super) use self::login::note_login;
use super::host;
use super::node::Node;
use super::replies::reply_of;
use super::versions::ask;
use crate::clock::within;
use crate::engine::Engine;
use crate::http::server::{Exchange, HeadCopy};
use crate::reply::{Misunderstood, Reply};
use crate::request;
use crate::s3::RootKey;

/// How often the catalog is asked whether a key is required.
const PERIOD: Duration = Duration::from_secs(3);

/// How often it is asked until it has answered once.
const FIRST_PERIOD: Duration = Duration::from_millis(500);

/// How long to wait for the catalog.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Who may use the plain interface of one API server.
pub(super) struct Auth {
    engine: Arc<Engine<Node>>,
    /// The rules that this interface shares with S3.
    pub(super) service: Service,
    rule: Rule,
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
    fn of(payload: &Payload, is_sandboxed: bool, writer: Option<Service>) -> Result<Self, Box<Reply>> {
        match payload {
            Payload::Unsigned => Ok(Self { body_sha256: None, is_sandboxed, writer }),
            Payload::Hashed(sha256) => Ok(Self { body_sha256: Some(*sha256), is_sandboxed, writer }),
            Payload::Chunked(_) => {
                let message = "signed chunks are supported only by the S3 interface: sign with UNSIGNED-PAYLOAD, or the SHA-256 of \
                               the body";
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
    /// `root` is the key that the server was started with. `is_key_required` makes it require a key whatever the catalog
    /// says.
    pub(super) fn new(engine: Arc<Engine<Node>>, root: Option<RootKey>, is_key_required: bool) -> Self {
        let rule = Rule { is_fixed: is_key_required, ..Rule::default() };
        let mut settings = Settings::default();
        settings.root = root.map(RootKey::into_key);
        Self { service: host::service(&engine, settings), engine, rule }
    }

    /// Asks the catalog again and again whether a key is required. Warns whenever the interface becomes open to other
    /// machines. Never returns.
    pub(super) async fn watch(&self, address: SocketAddr) {
        if self.engine.own.catalog.is_none() {
            return std::future::pending().await;
        }
        let (is_local, mut was_open) = (address.ip().to_canonical().is_loopback(), false);
        loop {
            let is_open = self.ask_catalog().await.map_or(was_open, |is_required| !is_required);
            if !std::mem::replace(&mut was_open, is_open) && is_open && !is_local {
                tracing::warn!(
                    %address,
                    "the plain interface asks for no key: everybody who can reach this address can read, write and delete every \
                     object, and create keys. `lode key require on` closes it; a cluster key or a firewall keeps others out of the data servers"
                );
            }
            let has_answered = self.rule.get().is_some() && self.service.objects_policy_can_deny().is_some();
            Timer::after(if has_answered { PERIOD } else { FIRST_PERIOD }).await;
        }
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
        let right = routed.right();
        let has_session = is_console && (right == Right::Session || exchange.header(SESSION_HEADER).is_some());
        let (method, rule) = (exchange.method(), if is_console { Some(true) } else { self.rule.get() });
        if (has_session || right == Right::OwnPage) && is_of_another(exchange) {
            return Err(other_origin().into());
        }
        // All that follows is boxed, so that the futures of other requests stay small.
        if right == Right::OperatorAlways && rule != Some(true) {
            // An open interface must not become a way round the cluster key.
            return Box::pin(self.require_operator(exchange)).await.map(|()| Admitted::default());
        }
        if self.engine.own.catalog.is_none() && rule != Some(true) {
            return Ok(Admitted::default());
        }
        if refuses_other_pages(method.as_ref(), rule != Some(false))
            && is_of_another(exchange)
            && routed.need(method.as_ref(), exchange.target().as_bytes()) == Need::Operator
            && (rule.is_some() || refuses_other_pages(method.as_ref(), Box::pin(self.is_closed()).await))
        {
            return Err(other_origin().into());
        }
        let is_read = matches!(method, Method::Get | Method::Head);
        if is_read && rule == Some(false) && self.service.objects_policy_can_deny() == Some(false) {
            return Ok(Admitted::default());
        }
        Box::pin(self.check(exchange, routed, rule, has_session)).await
    }

    /// Whether a key is required, or may be.
    async fn is_closed(&self) -> bool {
        self.ask_catalog().await != Some(false)
    }

    async fn check(
        &self,
        exchange: &Exchange,
        routed: Routed,
        rule: Option<bool>,
        has_session: bool,
    ) -> Result<Admitted, Box<Reply>> {
        let need = routed.need(exchange.method().as_ref(), exchange.target().as_bytes());
        if need == Need::Nothing {
            return Ok(Admitted::default());
        }
        let head = HeadCopy::of(exchange);
        let headers = head.headers();
        let request = &head.request(&headers, Entrance::Plain);
        let is_required = match rule {
            Some(is_required) => Some(is_required),
            None => self.ask_catalog().await,
        };
        // Where a key is required, a client without one causes no work for the catalog.
        let mut writer = if is_required == Some(false) { self.writer(request).await? } else { None };
        match is_required {
            Some(true) => {}
            Some(false) if writer.as_ref().is_some_and(Service::write_needs_key) => {}
            Some(false) => {
                let Err(denied) = self.authorize(writer.as_ref(), request, None, None).await else {
                    return Ok(Admitted { writer, ..Admitted::default() });
                };
                // The policy may deny this to everybody but one key.
                if exchange.header("authorization").is_none() {
                    return Err(denied);
                }
                let Ok(login) = self.log_in(exchange, request).await else { return Err(denied) };
                self.authorize(writer.as_ref(), request, Some(&login), None).await?;
                return Admitted::of(&login.payload, false, writer);
            }
            // These pages tell operators what is wrong with the catalog.
            None if matches!(routed.handler(), Some(Handler::Cluster | Handler::Metrics)) => {
                return Ok(Admitted::default());
            }
            None => {
                return Err(without_rule(&self.engine, "it has not said yet whether requests need a key").into());
            }
        }
        let login =
            if has_session { self.resume(exchange, request).await? } else { self.log_in(exchange, request).await? };
        if writer.is_none() {
            writer = self.writer(request).await?;
        }
        self.authorize(writer.as_ref(), request, Some(&login), Some(&need)).await?;
        Admitted::of(&login.payload, matches!(need, Need::Objects { .. }), writer)
    }

    /// The service for this request, if it writes an object.
    async fn writer(&self, request: &Request<'_>) -> Result<Option<Service>, Box<Reply>> {
        self.service.for_plain_write(request).await.map_err(|refusal| Reply::refusal(&refusal).into())
    }

    /// Asks the core whether the client may go on. `need` is `None` if no key is required.
    async fn authorize(
        &self,
        writer: Option<&Service>,
        request: &Request<'_>,
        login: Option<&Login>,
        need: Option<&Need>,
    ) -> Result<(), Box<Reply>> {
        let service = writer.unwrap_or(&self.service);
        let mut decided = service.authorize(request, login, Action::of_route(need)).await;
        if matches!(decided, Err(Denial::Undecided(_))) && self.service.objects_policy_can_deny().is_none() {
            self.ask_catalog().await;
            decided = service.authorize(request, login, Action::of_route(need)).await;
        }
        Err(Box::new(match (decided, login) {
            (Ok(_), _) => return Ok(()),
            (Err(Denial::Undecided(refusal)), _) => Reply::refusal(&refusal),
            (Err(Denial::Rights), Some(login)) => {
                // A misspelt value is reported.
                let is_understood = VersionResource::parse(request.head.target);
                is_understood.map_or_else(|error| Reply::misunderstood(&error.into()), |_| not_allowed(&login.key))
            }
            (Err(_), _) => {
                Reply::error(StatusCode::Forbidden, "denied_by_policy", "the policy of the bucket objects denies this")
            }
        }))
    }

    /// Answers a request to `/access`.
    pub(super) async fn answer(&self, exchange: &Exchange, access: AccessResource) -> Reply {
        let is_required = match (exchange.method(), access.is_key_required) {
            (Method::Get | Method::Head, None) => {
                return match self.ask_catalog().await.or_else(|| self.rule.get()) {
                    Some(is_required) => Reply::json(StatusCode::Ok, &Rules::of(is_required)),
                    None => without_rule(&self.engine, "it does not answer"),
                };
            }
            (Method::Put, Some(is_required)) if exchange.body_bytes() == Some(0) => is_required,
            (_, _) => {
                let error = lode_core::resource::access::AccessResourceError;
                return Reply::error(StatusCode::BadRequest, "bad_target", &error.to_string());
            }
        };
        if let Err(error) = request::unconditional(exchange) {
            return Reply::misunderstood(&error);
        }
        if self.rule.is_fixed && !is_required {
            let message = "this server was started with --require-key, so it requires a key whatever the catalog says";
            return Reply::error(StatusCode::Conflict, "key_always_required", message);
        }
        // The client that closes the interface must have a key that opens it again.
        if is_required && let Err(refused) = self.require_operator(exchange).await {
            return *refused;
        }
        self.change(is_required).await
    }

    /// Checks that the client has a key that may do everything, whether the interface requires a key or not.
    ///
    /// # Errors
    /// Returns the answer for the client if it has none, or if it is a web page of another origin.
    async fn require_operator(&self, exchange: &Exchange) -> Result<(), Box<Reply>> {
        if refuses_other_pages(exchange.method().as_ref(), true) && is_of_another(exchange) {
            return Err(other_origin().into());
        }
        let key = match exchange.noted().login() {
            Some(login) => Arc::clone(&login.key),
            None => {
                let head = HeadCopy::of(exchange);
                self.log_in(exchange, &head.request(&head.headers(), Entrance::Plain)).await?.key
            }
        };
        if key.access == Access::FULL { Ok(()) } else { Err(not_allowed(&key).into()) }
    }

    async fn change(&self, is_required: bool) -> Reply {
        let value = is_required.then(|| "required".parse()).transpose();
        let (Ok(name), Ok(value)) = (KEY_REQUIRED.parse(), value) else {
            unreachable!("the name and the value are those of a setting")
        };
        let what = CatalogRequest::SetBucketSetting { bucket: Bucket::objects(), name, value };
        let answered = ask(&self.engine, VersionOperation::AskCatalog(what)).await;
        if matches!(&answered, ApiResponse::Version(VersionResponse::Catalog(CatalogAnswer::Done))) {
            self.rule.learned(self.engine.driver.now(), is_required);
            tracing::info!(is_required, "it was changed whether the plain interface requires a key");
            self.service.try_to_log_changes().await;
        }
        reply_of(answered)
    }

    /// Whether a key is required; `None` if the catalog does not answer.
    async fn ask_catalog(&self) -> Option<bool> {
        let asked = self.engine.driver.now();
        let settings = within(TIMEOUT, self.engine.own.query(query::bucket_settings(Bucket::objects()))).await?.ok()?;
        // An empty catalog in the place of a lost one must not open the interface, not even for a moment after it is replaced.
        if is_catalog_lost(&self.engine) {
            self.rule.forget_open();
            return None;
        }
        self.service.learn_objects_bucket(asked, settings.as_ref());
        let is_required = settings.is_some_and(|settings| settings.get(KEY_REQUIRED).is_some());
        if is_required || self.rule.get() != Some(true) || Box::pin(is_up_to_date(&self.engine)).await {
            self.rule.learned(asked, is_required);
        }
        self.rule.get()
    }
}

/// Whether the plain interface requires a key, as far as this server knows.
#[derive(Debug, Default)]
struct Rule {
    /// Whether a key is required whatever the catalog says.
    is_fixed: bool,
    state: AtomicU8,
    /// When the question was sent that brought this answer.
    since: Mutex<Option<Instant>>,
}

impl Rule {
    const OFF: u8 = 1;
    const ON: u8 = 2;

    fn get(&self) -> Option<bool> {
        match self.state.load(Ordering::Relaxed) {
            _ if self.is_fixed => Some(true),
            Self::OFF => Some(false),
            Self::ON => Some(true),
            _ => None,
        }
    }

    /// The catalog has answered a question that was sent at `asked`. Answers may overtake each other: the one to the
    /// latest question counts.
    fn learned(&self, asked: Instant, is_required: bool) {
        let mut since = self.since.lock().unwrap_or_else(PoisonError::into_inner);
        if since.is_none_or(|since| since <= asked) {
            *since = Some(asked);
            self.state.store(if is_required { Self::ON } else { Self::OFF }, Ordering::Relaxed);
        }
    }

    /// Takes back an answer that no key is required.
    fn forget_open(&self) {
        let _is_not_open = self.state.compare_exchange(Self::OFF, 0, Ordering::Relaxed, Ordering::Relaxed);
    }
}

/// Whether the catalog may open a closed interface. A standby that lags behind may not know that it was closed. A request
/// through the machine lets that notice a failover.
async fn is_up_to_date(engine: &Engine<Node>) -> bool {
    let answered = within(TIMEOUT, ask(engine, VersionOperation::AskCatalog(CatalogRequest::Buckets))).await;
    matches!(answered, Some(ApiResponse::Version(_))) && engine.driver.look(|machine, _| machine.relies_on_catalog())
}

fn is_catalog_lost(engine: &Engine<Node>) -> bool {
    engine.driver.look(|machine, _| machine.is_catalog_lost())
}

/// The answer while it is unknown whether a key is required.
fn without_rule(engine: &Engine<Node>, reason: &str) -> Reply {
    let unavailable = || Refusal::CatalogUnavailable { reason: reason.to_owned() };
    Reply::refusal(&if is_catalog_lost(engine) { Refusal::LostCatalog } else { unavailable() })
}

/// The answer to `GET /access`.
#[derive(Serialize)]
struct Rules {
    key: &'static str,
}

impl Rules {
    const fn of(is_required: bool) -> Self {
        Self { key: if is_required { "required" } else { "none" } }
    }
}

fn is_of_another(exchange: &Exchange) -> bool {
    let (origin, site) = (exchange.header("origin"), exchange.header("sec-fetch-site"));
    is_of_another_page(exchange.header("host"), origin, site)
        && is_of_another_page(Some(&exchange.authority()), origin, site)
}

fn other_origin() -> Reply {
    let message = "a web page of another origin cannot use the console or change the settings of this server; if there is a \
                   proxy in front, it must not change the header Host";
    Reply::error(StatusCode::Forbidden, "other_origin", message)
}

fn not_allowed(key: &AccessKey) -> Reply {
    let message = format!("the access key {} may not do this: see `lode key list`", key.id);
    Reply::error(StatusCode::Forbidden, "not_allowed", &message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_to_the_latest_question_counts() {
        let (rule, began) = (Rule::default(), Instant::START);
        assert_eq!(rule.get(), None);
        rule.learned(began + Duration::from_secs(1), true);
        rule.learned(began, false);
        assert_eq!(rule.get(), Some(true));
        rule.learned(began + Duration::from_secs(2), false);
        assert_eq!(rule.get(), Some(false));
        let fixed = Rule { is_fixed: true, ..rule };
        assert_eq!(fixed.get(), Some(true));
    }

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
