//! The connections to the targets of events. The core decides what is sent, and when.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_io::Timer;
use http_types::Method;
use lode_core::auth::openid::WebUrl;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::target::{Endpoint, Exchange, SendError, SendErrorKind, Target, TargetId};
use smol::lock::OnceCell;

use crate::bus::EventPublisher;
use crate::http::client::{ClientError, ClientLimits, HttpClient, Request};
use crate::tls::Trust;
use crate::tls::external::ExternalCas;

/// The longest answer of a webhook that is read, in order to keep its connection.
const ANSWER_BYTES: usize = 64 << 10;

/// Connections are closed after they were unused for this long, or up to twice as long.
const IDLE: Duration = Duration::from_secs(60);

const CA_PLACE: &str = "the server's SSL_CERT_FILE, or in the subdirectory CAs of its --certs-dir, and restart";

/// The link to each target, and whether it was used lately.
#[derive(Default)]
pub(super) struct Links(Mutex<BTreeMap<TargetId, (Arc<Link>, bool)>>);

/// All messages that wait for a connection share one attempt to make it.
struct Link {
    endpoint: Endpoint,
    cas: ExternalCas,
    web: OnceCell<Result<(HttpClient, ServerAddress), String>>,
    amqp: OnceCell<Result<EventPublisher, String>>,
}

impl Links {
    pub(super) async fn send(&self, target: &Target, body: String, cas: &ExternalCas) -> Result<(), SendError> {
        let link = self.link_to(target, cas);
        match &target.endpoint {
            Endpoint::Webhook { url, authorization } => link.post(url, authorization.as_deref(), &body).await,
            Endpoint::Amqp(exchange) => Box::pin(link.publish(exchange, &body)).await,
        }
    }

    /// Never returns.
    pub(super) async fn close_unused(&self) {
        loop {
            Timer::after(IDLE).await;
            self.lock().retain(|_, (_, is_used)| std::mem::take(is_used));
        }
    }

    fn link_to(&self, target: &Target, cas: &ExternalCas) -> Arc<Link> {
        let mut links = self.lock();
        if let Some((link, is_used)) = links.get_mut(&target.id)
            && link.endpoint == target.endpoint
            && link.web.get().is_none_or(Result::is_ok)
            && link.amqp.get().is_none_or(|opened| opened.as_ref().is_ok_and(EventPublisher::is_open))
        {
            *is_used = true;
            return Arc::clone(link);
        }
        let link = Arc::new(Link {
            endpoint: target.endpoint.clone(),
            cas: cas.clone(),
            web: OnceCell::new(),
            amqp: OnceCell::new(),
        });
        links.insert(target.id.clone(), (Arc::clone(&link), true));
        link
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<TargetId, (Arc<Link>, bool)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Link {
    async fn post(&self, url: &WebUrl, authorization: Option<&str>, body: &str) -> Result<(), SendError> {
        let prepared = self.web.get_or_init(|| client_for(url, self.cas.clone())).await;
        let (client, address) = prepared.as_ref().map_err(|error| SendErrorKind::Unavailable.because(error))?;
        let request = Request::new(Method::Post, &url.target).host(&url.authority).body(body.as_bytes()).repeatable();
        let mut request = request.header("content-type", "application/json").header("user-agent", "lode");
        if let Some(authorization) = authorization {
            request = request.header("authorization", authorization);
        }
        let response = client.send(address, &request).await.map_err(|error| send_error(&error))?;
        let status = response.status();
        _ = response.stall_limit(Duration::from_secs(1)).read_whole(ANSWER_BYTES).await;
        SendError::check_status(status)
    }

    async fn publish(&self, exchange: &Exchange, body: &str) -> Result<(), SendError> {
        let opened = self.amqp.get_or_init(|| EventPublisher::open(exchange, &self.cas)).await;
        let publisher = opened.as_ref().map_err(|error| SendErrorKind::Unavailable.because(error))?;
        publisher.publish(exchange, body).await
    }
}

fn send_error(error: &ClientError) -> SendError {
    // A receiver that got the event may have crashed on it.
    let is_unreachable = matches!(error, ClientError::Resolve { .. } | ClientError::Connect { .. });
    let kind = if is_unreachable { SendErrorKind::Unavailable } else { SendErrorKind::Unclear };
    kind.because(error.to_string())
}

async fn client_for(url: &WebUrl, cas: ExternalCas) -> Result<(HttpClient, ServerAddress), String> {
    let address = url.port().and_then(|port| format!("{}:{port}", url.host()).parse().ok());
    let address = address.ok_or_else(|| format!("{} is not a valid server address", url.authority))?;
    let mut client = HttpClient::new(ClientLimits { connect: Duration::from_secs(10), ..ClientLimits::default() });
    if url.is_secure {
        let trust = smol::unblock(move || Trust::of_external(cas.read(), CA_PLACE)).await;
        client = client.tls(trust.map_err(|error| error.to_string())?);
    }
    Ok((client.through_proxies(), address))
}
