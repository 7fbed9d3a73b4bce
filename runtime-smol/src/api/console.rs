//! The server's side of the [console](lode_core::routes::console). The browser's side is in `runtime-smol/console`.

mod files;
mod traffic;
mod zip;

use std::net::SocketAddr;
use std::sync::Arc;

use http_types::{Method, StatusCode};
use lode_core::auth::access_key::AccessKey;
use lode_core::http::refusal::Refusal;
use lode_core::routes::access::BasicLogin;
use lode_core::routes::console::{LinkRequest, S3Url, Session, ended_cookie};
use lode_core::s3::error::S3Error;
use lode_core::s3_service::Entrance;
use lode_core::s3_service::{SignOnReturn, SignOnStart};
use ring::rand::{SecureRandom as _, SystemRandom};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(super) use self::files::file;
pub(crate) use self::traffic::Traffic;
pub(super) use self::zip::zip;
use super::auth::Auth;
use super::keys::KeyRow;
use super::node::Node;
use super::s3_handler::S3Handler;
use super::slots::client_of;
use super::website::{WebsiteDescription, WebsiteEndpoint};
use crate::api::s3::S3Endpoint;
use crate::base::clock::time_of_day;
use crate::http::server::{Exchange, HeadCopy};
use crate::node::documents::DocumentError;
use crate::node::engine::Engine;
use crate::node::reply::Reply;
use crate::tls::ServerTls;

/// The largest JSON body of a request, in bytes.
const BODY_BYTES: u64 = 64 * 1024;

/// How many questions about rights one request may have.
const MAX_QUESTIONS: usize = 32;

/// Where an API server serves its console.
///
/// That address also has the whole plain interface, and always requires a key.
#[derive(Debug, Clone)]
pub struct ConsoleEndpoint {
    pub(super) listen: SocketAddr,
    pub(super) tls: Option<ServerTls>,
    pub(super) s3_url: Option<S3Url>,
}

impl ConsoleEndpoint {
    /// If this is the address of the plain interface, and its port is not 0, the two share it and its TLS.
    #[must_use]
    pub const fn new(listen: SocketAddr) -> Self {
        Self { listen, tls: None, s3_url: None }
    }

    /// Speaks TLS in this way. By default it speaks plain HTTP, and the secret of a login can be read on its way.
    #[must_use]
    pub fn speaking(self, tls: ServerTls) -> Self {
        Self { tls: Some(tls), ..self }
    }

    /// Sets the address that links to objects have. By default it is this server's S3 port, at the host name under which the
    /// browser knows the console.
    #[must_use]
    pub fn s3_url(self, url: S3Url) -> Self {
        Self { s3_url: Some(url), ..self }
    }
}

/// Answers the routes that only the console has.
pub(super) struct Console {
    endpoint: ConsoleEndpoint,
    /// `None` if this server has no address for S3.
    s3: Option<S3Endpoint>,
    website: Option<WebsiteEndpoint>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Credentials {
    Key { id: String, secret: String },
    SignOn { provider: String, verifier: String, code: String, state: String },
}

#[derive(Deserialize)]
struct Chosen {
    provider: String,
    #[serde(default)]
    basic_scopes: bool,
}

#[derive(Serialize)]
struct NewSession {
    session: String,
}

#[derive(Serialize)]
struct ProviderList<'a> {
    providers: Vec<ProviderRow<'a>>,
}

#[derive(Serialize)]
struct ProviderRow<'a> {
    display_name: &'a str,
    name: &'a str,
}

/// Sends the browser to a provider of single sign-on.
#[derive(Serialize)]
struct SignOnRedirect {
    url: String,
    /// The browser sends this back in its [`Credentials`].
    verifier: String,
}

/// Says whose session this is, and what this server offers.
#[derive(Serialize)]
struct SessionDescription<'a> {
    key: Option<KeyRow<'a>>,
    user: Option<&'a str>,
    is_root: bool,
    software: String,
    has_catalog: bool,
    can_encrypt: bool,
    s3_url: Option<String>,
    /// Whether the operator has configured `s3_url`. Otherwise it is derived from the server's address.
    s3_url_is_set: bool,
    region: Option<&'a str>,
    website: Option<WebsiteDescription>,
}

#[derive(Serialize)]
struct PresignedUrl {
    url: String,
}

impl Console {
    pub(super) const fn new(
        endpoint: ConsoleEndpoint,
        s3: Option<S3Endpoint>,
        website: Option<WebsiteEndpoint>,
    ) -> Self {
        Self { endpoint, s3, website }
    }

    /// Begins a session for a client that has sent the secret of a key, or comes back from a provider of single sign-on.
    pub(super) async fn log_in(node: &Node, auth: &Auth, exchange: &mut Exchange) -> Result<Reply, Box<Reply>> {
        let key = match read_json(node, exchange, r#"{"id": "…", "secret": "…"}"#).await? {
            Credentials::Key { id, secret } => auth.log_in_with(exchange, &BasicLogin::new(id, secret)).await?,
            Credentials::SignOn { provider, verifier, code, state } => {
                let back = SignOnReturn { provider: &provider, verifier: &verifier, code: &code, state: &state };
                auth.end_sign_on(exchange, &back).await.map_err(|error| not_signed_on(&error))?
            }
        };
        let mut nonce = [0; 16];
        SystemRandom::new().fill(&mut nonce).map_err(|_| {
            Reply::error(
                StatusCode::InternalServerError,
                "no_random_bytes",
                "the system's random number generator failed",
            )
        })?;
        let session = Session::begin(&key, time_of_day(), nonce);
        let cookie = session.cookie(&key, &exchange.authority(), is_secure(exchange));
        Ok(Reply::json(StatusCode::Ok, &NewSession { session: session.to_string() }).header("set-cookie", &cookie))
    }

    /// Lists the providers of single sign-on, or begins a login at one of them.
    pub(super) async fn sign_on(node: &Node, auth: &Auth, exchange: &mut Exchange) -> Result<Reply, Box<Reply>> {
        if exchange.method() != Method::Post {
            let rows = auth
                .service
                .console_providers()
                .map(|provider| ProviderRow { display_name: &provider.display_name, name: &provider.name });
            return Ok(Reply::json(StatusCode::Ok, &ProviderList { providers: rows.collect() }));
        }
        let Chosen { provider, basic_scopes } = read_json(node, exchange, r#"{"provider": "_"}"#).await?;
        let head = HeadCopy::from_exchange(exchange);
        let start = SignOnStart { provider: &provider, basic_scopes };
        let begun = auth.service.begin_sign_on(&head.request(&head.headers(), Entrance::Plain), &start).await;
        let (url, verifier) = begun.map_err(|error| not_signed_on(&error))?;
        Ok(Reply::json(StatusCode::Ok, &SignOnRedirect { url, verifier }))
    }

    /// Revokes the session. The browser loses its cookie even if that fails.
    pub(super) async fn log_out(auth: &Auth, exchange: &Exchange) -> Reply {
        let head = HeadCopy::from_exchange(exchange);
        let reply = match auth.service.log_out(&head.request(&head.headers(), Entrance::Plain)).await {
            Ok(()) => Reply::empty(StatusCode::NoContent),
            Err(refusal) => Reply::refusal(&refusal),
        };
        reply.header("set-cookie", &ended_cookie(&exchange.authority(), is_secure(exchange)))
    }

    pub(super) fn describe(&self, engine: &Engine<Node>, s3: Option<&S3Handler>, exchange: &Exchange) -> Reply {
        let login = exchange.noted().login();
        let description = SessionDescription {
            key: login.map(|login| KeyRow::from_key(&login.key)),
            user: login.and_then(|login| login.key.holder.as_ref()).map(|holder| holder.principal.as_str()),
            is_root: login.is_some_and(|login| login.is_root),
            software: lode_core::cluster::wire::SoftwareVersion::of_this_crate().to_string(),
            has_catalog: engine.own.catalog.is_some(),
            can_encrypt: engine.own.encryption.is_some(),
            s3_url: self.s3_url(exchange).map(|url| url.to_string()),
            s3_url_is_set: self.endpoint.s3_url.is_some(),
            region: s3.map(|s3| s3.region.as_str()),
            website: self.website.as_ref().map(WebsiteEndpoint::describe),
        };
        // A value sorts the fields by name, including those of the key, as this route has always sent them.
        Reply::json(StatusCode::Ok, &serde_json::to_value(description).unwrap_or_default())
    }

    /// Signs a link with the key of the session.
    pub(super) fn link(&self, s3: &S3Handler, exchange: &Exchange, key: &AccessKey) -> Reply {
        let Some(url) = self.s3_url(exchange) else {
            let message =
                "this server does not serve S3: start it with --s3, or set --s3-url to another server's S3 endpoint";
            return Reply::error(StatusCode::Conflict, "no_s3_address", message);
        };
        match LinkRequest::parse(exchange.target().as_bytes()) {
            Ok(request) => {
                let url = request.sign(key, &url, &s3.region, time_of_day());
                Reply::json(StatusCode::Ok, &PresignedUrl { url })
            }
            Err(error) => Reply::error(StatusCode::BadRequest, "bad_target", &error.to_string()),
        }
    }

    /// Tells which S3 requests the key may send, so that a page offers only these.
    pub(super) async fn rights(
        node: &Node,
        s3: &S3Handler,
        exchange: &mut Exchange,
        key: &Arc<AccessKey>,
    ) -> Result<Reply, Box<Reply>> {
        let questions: Vec<(String, String)> = read_json(node, exchange, r#"[["PUT", "/photos/a"]]"#).await?;
        if questions.len() > MAX_QUESTIONS {
            let message = format!("ask about at most {MAX_QUESTIONS} requests at a time");
            return Err(Reply::error(StatusCode::BadRequest, "bad_body", &message).into());
        }
        let head = HeadCopy::from_exchange(exchange);
        let (request, mut answers) = (head.request(&[], Entrance::Console { key }), Vec::new());
        for (method, target) in &questions {
            answers.push(s3.service.would_allow(&request, key, method, target).await);
        }
        Ok(Reply::json(StatusCode::Ok, &answers))
    }

    fn s3_url(&self, exchange: &Exchange) -> Option<S3Url> {
        self.endpoint.s3_url.clone().or_else(|| {
            let s3 = self.s3.as_ref()?;
            let (scheme, address) = (if s3.server_tls().is_some() { "https" } else { "http" }, s3.address());
            if !address.ip().is_unspecified() && address.ip() != self.endpoint.listen.ip() {
                return format!("{scheme}://{address}").parse().ok();
            }
            let host = exchange.authority();
            let name = host.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).map_or(&*host, |(name, _)| name);
            format!("{scheme}://{name}:{}", address.port()).parse().ok()
        })
    }
}

fn not_signed_on(error: &S3Error) -> Box<Reply> {
    let status = if error.status() >= 500 { StatusCode::ServiceUnavailable } else { StatusCode::Forbidden };
    Reply::error(status, "sign_on_failed", error.message()).into()
}

/// Whether the browser speaks HTTPS. Its `Origin` says so even behind a proxy that is not trusted.
fn is_secure(exchange: &Exchange) -> bool {
    exchange.header("origin").map_or_else(|| exchange.client_tls().is_some(), |origin| origin.starts_with("https:"))
}

/// The message does not repeat the body, which may have a secret.
async fn read_json<T: DeserializeOwned>(node: &Node, exchange: &mut Exchange, example: &str) -> Result<T, Box<Reply>> {
    let client = client_of(exchange);
    let body = match Box::pin(node.documents.read(exchange, client, BODY_BYTES)).await {
        Ok(body) => Some(body),
        Err(DocumentError::Body(_)) => None,
        Err(DocumentError::NoMemory | DocumentError::Stalled) => return Err(Reply::refusal(&Refusal::Busy).into()),
    };
    body.and_then(|body| serde_json::from_slice(&body.bytes).ok()).ok_or_else(|| {
        let message = format!("send at most {} KiB of JSON like {example}", BODY_BYTES / 1024);
        Reply::error(StatusCode::BadRequest, "bad_body", &message).into()
    })
}
