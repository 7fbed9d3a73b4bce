//! Handles one request of a client, from its head to the last byte of the response.

use std::sync::Arc;

use futures::future::join;
use http_types::{Method, StatusCode};
use lode_core::api_server::messages::ApiOperation;
use lode_core::base::name::ObjectName;
use lode_core::cluster::locate::Collect;
use lode_core::routes;
use lode_core::routes::access::{AccessResource, SANDBOX};
use lode_core::routes::registry::{Handler as Routing, Offer, Right, Routed, openapi};
use lode_core::routes::{Resource, s3_passage};

use super::activity::{self, Audience};
use super::auth::Auth;
use super::cluster::{Cluster, usage};
use super::console::{self, Console};
use super::node::Node;
use super::s3_handler::S3Handler;
use super::slots::Class;
use super::{bucket_figures, buckets, figures, keys, listing, maintenance, redundancy, uncatalogued, versions};
use crate::http::server::{Answered, Exchange, Handler, Noted, REQUEST_ID, ResponseHead};
use crate::node::audit::Interface;
use crate::node::engine::Engine;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::node::request::{Asked, ObjectMethod};

use super::health::{observe, readyz};
use crate::http::server::Operation;
use crate::node::served::{KEY_MISSING, NOT_READY};

/// Serves the plain interface at one address of an API server.
pub(super) struct Service {
    pub(super) engine: Arc<Engine<Node>>,
    pub(super) address: String,
    pub(super) auth: Arc<Auth>,
    /// `None` without a catalog.
    pub(super) s3: Option<Arc<S3Handler>>,
    /// `None` unless this is the address of the console.
    pub(super) console: Option<Console>,
}

impl Handler for Service {
    async fn handle(&self, mut exchange: Exchange) {
        exchange.note_proxies(&self.engine.own.proxies);
        if self.auth.is_local_only
            && let Some(reply) = request::refuse_other_host(&exchange)
        {
            return request::respond(exchange, reply).await;
        }
        let offer = Offer::new(self.engine.own.catalog.is_some(), self.console.is_some());
        let routed = Routed::find(exchange.method().as_ref(), exchange.target().as_bytes(), offer);
        // S3 has rules of its own, and asks for a key even if this interface requires none.
        if let Some(s3) = self.s3.as_ref().filter(|_| routed.handler() == Some(Routing::S3))
            && exchange.pass_to_s3(s3_passage::s3_target)
        {
            return Box::pin(s3.serve(Box::new(exchange), None)).await;
        }
        let admitted = self.auth.admit(&exchange, routed, self.console.is_some()).await;
        if let Some(s3) = self.s3.as_ref().filter(|_| routed.handler() == Some(Routing::ConsoleS3) && admitted.is_ok())
            && let Some(key) = exchange.noted().login().map(|login| Arc::clone(&login.key))
            && exchange.pass_to_s3(routes::console::s3_target)
        {
            self.guard(&mut exchange);
            return Box::pin(s3.serve(Box::new(exchange), Some(&key))).await;
        }
        if let Some(s3) = self.s3.as_ref().filter(|_| routed.handler() == Some(Routing::Zip) && admitted.is_ok())
            && let Some(key) = exchange.noted().login().map(|login| Arc::clone(&login.key))
        {
            exchange.noted().note_label(routed.name());
            identify(&mut exchange);
            self.guard(&mut exchange);
            return Box::pin(console::zip(&self.engine, &s3.service, exchange, &key)).await;
        }
        if self.engine.own.audit.is_some() || is_probe(&exchange) {
            note(&mut exchange, routed);
        }
        exchange.noted().note_label(routed.name());
        if OF_CLIENTS.contains(&routed.name()) {
            note_subject(&exchange, routed);
        }
        self.guard(&mut exchange);
        let admitted = match admitted {
            Ok(admitted) => admitted,
            Err(reply) => return request::respond(exchange, *reply).await,
        };
        let _slot = match class_of(routed).map(|class| self.engine.own.slots.take(class, &exchange)).transpose() {
            Ok(slot) => slot,
            Err(refusal) => return request::respond(exchange, Reply::refusal(&refusal)).await,
        };
        if admitted.is_sandboxed {
            exchange.add_header_to_answer(SANDBOX.0, SANDBOX.1);
        }
        let parsed = match routed.handler() {
            Some(Routing::Objects) => self.parse(&exchange).map(Box::new).map(Asked::Operation),
            Some(handler) => Box::pin(self.answer(&mut exchange, handler)).await.map(Asked::Page),
            None => {
                Err(routed.methods().map_or(Misunderstood::Path, |all| request::not_served(exchange.method(), &all)))
            }
        };
        let Some((exchange, operation)) = request::for_the_machine(exchange, parsed).await else { return };
        if let Some(query) = listing::query_of(&operation) {
            let reply = Box::pin(listing::answer(&self.engine, query)).await;
            request::respond(exchange, reply).await;
        } else if let ApiOperation::Version(_) = &*operation {
            versions::serve(&self.engine, &self.auth.service, exchange, operation, admitted).await;
        } else {
            uncatalogued::serve(&self.engine, exchange, operation, admitted).await;
        }
    }

    fn answered(&self, answered: &Answered<'_>) {
        if let Some(s3) =
            self.s3.as_ref().filter(|_| answered.noted.is_some_and(|noted| noted.passed_target().is_some()))
        {
            return s3.answered(answered);
        }
        if is_answer_to_probe(answered) {
            return;
        }
        self.engine.served.note_of(Interface::Plain, answered);
        let label = answered.noted.and_then(Noted::label).map_or("", |label| label);
        if OF_CLIENTS.contains(&label) {
            self.engine.own.traffic.count(answered);
            activity::report(&self.engine, Interface::Plain, Audience::Clients, answered);
        } else if answered.error.is_some_and(|error| ![KEY_MISSING, NOT_READY].contains(&&*error.code)) {
            activity::report(&self.engine, Interface::Plain, Audience::Operators, answered);
        }
        if let Some(audit) = &self.engine.own.audit {
            audit.note(Interface::Plain, answered);
        }
    }
}

/// The names of the routes for clients.
const OF_CLIENTS: [&str; 5] = ["objects", "list", "locate", "versions", "zip"];

/// Whose slots a request uses. What needs no key takes none, so that strangers cannot keep operators out.
fn class_of(routed: Routed) -> Option<Class> {
    if matches!(routed.right(), Right::Anybody | Right::OwnPage) {
        return None;
    }
    Some(if OF_CLIENTS.contains(&routed.name()) { Class::Client } else { Class::Operator })
}

/// `lode` asks this before its first request, without a key, to find out whether it talks to a data server. Neither the
/// answer nor its error says anything about clients, so it is in no log and no metric.
const PROBE: &str = "scrub";

fn is_probe(exchange: &Exchange) -> bool {
    exchange.target().path().strip_prefix(b"/") == Some(PROBE.as_bytes())
}

/// Whether this request of `lode` needs no line in the log. Attempts with a wrong key are logged.
fn is_answer_to_probe(answered: &Answered<'_>) -> bool {
    let Some(noted) = answered.noted.filter(|noted| noted.client().is_none()) else { return false };
    let is_harmless =
        answered.status == Some(StatusCode::NotFound) || answered.error.is_some_and(|error| error.code == KEY_MISSING);
    is_harmless && noted.operation().is_some_and(|operation| operation.name == PROBE && operation.key.is_none())
}

/// Notes what the request asks for.
fn note(exchange: &mut Exchange, routed: Routed) {
    let routes::operation::Operation { name, bucket, key } =
        routes::operation::Operation::routed(routed, exchange.target().as_bytes());
    let name = if is_probe(exchange) { PROBE } else { name };
    let bucket = bucket.map(|bucket| bucket.to_string());
    let parameters = routes::operation::logged_parameters(exchange.target().as_bytes());
    exchange.noted().note_operation(Operation { name: name.into(), bucket, key, parameters, source: None });
    identify(exchange);
}

/// Notes the bucket and the object for traces.
fn note_subject(exchange: &Exchange, routed: Routed) {
    let operation = routes::operation::Operation::routed(routed, exchange.target().as_bytes());
    if let Some(bucket) = &operation.bucket {
        let key = operation.key.and_then(|key| key.parse().ok());
        exchange.noted().note_subject(bucket, key.as_ref());
    }
}

/// Gives the request an id with which the client can find it in the audit log.
fn identify(exchange: &mut Exchange) {
    let id = format!("{:016X}", fastrand::u64(..));
    exchange.add_to_answer(ResponseHead::new(StatusCode::Ok).header(REQUEST_ID, &id));
}

impl Service {
    /// At the address of the console, no page of another origin can embed an answer, and no browser guesses its type.
    fn guard(&self, exchange: &mut Exchange) {
        if self.console.is_some() {
            exchange.add_header_to_answer("x-content-type-options", "nosniff");
            exchange.add_header_to_answer("cross-origin-resource-policy", "same-origin");
        }
    }

    /// Parses a request about objects.
    fn parse(&self, exchange: &Exchange) -> Result<ApiOperation, Misunderstood> {
        if self.engine.own.catalog.is_some() {
            return versions::parse(exchange).map(Into::into);
        }
        match Resource::parse(exchange.target().as_bytes())? {
            Resource::Object(name) => object_operation(exchange, name),
            Resource::Locate { name, all } => {
                Ok(ApiOperation::Locate { name, collect: if all { Collect::All } else { Collect::First } })
            }
            Resource::Cluster | Resource::Healthz | Resource::Readyz | Resource::Metrics | Resource::Unknown => {
                Err(Misunderstood::Path)
            }
        }
    }

    /// Holds back the reply to a change until that is in the change log.
    async fn logged(&self, exchange: &Exchange, reply: Reply) -> Reply {
        let (method, status) = (exchange.method(), reply.head.status());
        // What is gone may have been deleted by an earlier attempt of this client.
        let is_done = (matches!(method, Method::Put | Method::Delete) && status.is_success())
            || (method == Method::Delete && status == StatusCode::NotFound);
        if is_done && let Err(unknown) = self.auth.service.log_for_client().await {
            return Reply::unknown_outcome(unknown);
        }
        reply
    }

    /// Answers a request that is about no object.
    async fn answer(&self, exchange: &mut Exchange, handler: Routing) -> Result<Reply, Misunderstood> {
        let engine = &self.engine;
        let console = self.console.as_ref().ok_or(Misunderstood::Path);
        let key = exchange.noted().login().map(|login| Arc::clone(&login.key));
        let s3_and_key = self.s3.as_deref().zip(key).ok_or(Misunderstood::Path);
        Ok(match handler {
            Routing::Healthz if engine.driver.has_failed() => request::failed_machine(),
            Routing::Healthz => request::healthz(),
            Routing::Readyz => readyz(engine).await,
            Routing::Metrics => self.metrics(exchange).await,
            Routing::OpenApi => Reply::text(StatusCode::Ok, "application/json", openapi()),
            Routing::Cluster => self.cluster().await,
            Routing::Maintenance => maintenance::answer(engine, exchange).await?,
            Routing::Rebalancing => maintenance::pause_rebalancing(engine, exchange).await?,
            Routing::Redundancy => self.logged(exchange, redundancy::answer(engine, exchange).await?).await,
            Routing::Buckets => {
                self.logged(exchange, buckets::answer(engine, &self.auth.service, exchange).await?).await
            }
            Routing::Keys => self.logged(exchange, keys::answer(engine, exchange).await?).await,
            Routing::Access => match AccessResource::parse(exchange.target().as_bytes()) {
                Ok(access) => {
                    self.logged(exchange, self.auth.answer(exchange, access.ok_or(Misunderstood::Path)?).await).await
                }
                Err(error) => Reply::error(StatusCode::BadRequest, "bad_target", &error.to_string()),
            },
            Routing::File => console::file(exchange),
            Routing::LogIn => {
                Console::log_in(&engine.own, &self.auth, exchange).await.unwrap_or_else(|refused| *refused)
            }
            Routing::SignOn => {
                Console::sign_on(&engine.own, &self.auth, exchange).await.unwrap_or_else(|refused| *refused)
            }
            Routing::Session => console?.describe(engine, self.s3.as_deref(), exchange),
            Routing::LogOut => Console::log_out(&self.auth, exchange).await,
            Routing::Rights => {
                let (s3, key) = s3_and_key?;
                Console::rights(&engine.own, s3, exchange, &key).await.unwrap_or_else(|refused| *refused)
            }
            Routing::Link => {
                let (s3, key) = s3_and_key?;
                console?.link(s3, exchange, &key)
            }
            Routing::Traffic => engine.own.traffic.reply(),
            // These come here only without a target for S3.
            Routing::S3 | Routing::ConsoleS3 | Routing::Zip | Routing::Objects | _ => return Err(Misunderstood::Path),
        })
    }

    async fn cluster(&self) -> Reply {
        let (catalog, usage) = join(self.engine.own.describe_catalog(), usage(&self.engine, &self.auth.service)).await;
        let observed = observe(&self.engine, catalog.as_ref());
        let (address, can_encrypt) = (self.address.clone(), self.engine.own.encryption.is_some());
        let cluster = self
            .engine
            .driver
            .look(|machine, now| Cluster::snapshot(machine, now, address, catalog, &observed, can_encrypt))
            .connected_to(self.engine.link().broker());
        Reply::json(StatusCode::Ok, &cluster.using(usage))
    }

    async fn metrics(&self, exchange: &Exchange) -> Reply {
        let engine = &self.engine;
        let visible = exchange.noted().login().and_then(|login| login.key.buckets_in_metrics());
        let (buckets, catalog) =
            join(bucket_figures::collect(engine, &self.auth.service, visible), engine.own.describe_catalog()).await;
        request::metrics(exchange, figures::collect(engine, catalog.as_ref(), visible).of_buckets(buckets))
    }
}

fn object_operation(exchange: &Exchange, name: ObjectName) -> Result<ApiOperation, Misunderstood> {
    match request::object_method(exchange)? {
        ObjectMethod::Put => Ok(ApiOperation::Put { name, declared_bytes: exchange.body_bytes() }),
        ObjectMethod::Read => Ok(ApiOperation::Get { name, selection: request::selection(exchange)? }),
        ObjectMethod::Delete => Ok(ApiOperation::Delete { name }),
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use std::time::Duration;

    use http_types::Method;
    use lode_core::api_server::messages::ApiInput;
    use lode_core::cluster::bus::BusEvent;

    use super::*;
    use crate::api::ApiServer;
    use crate::base::clock::within;
    use crate::base::shutdown::Shutdown;
    use crate::bus::EmbeddedBus;
    use crate::catalog::MemoryCatalog;
    use crate::http::client::{ClientLimits, HttpClient, Request};

    async fn get(server: SocketAddr, target: &str) -> (u16, String) {
        let (client, server) = (HttpClient::new(ClientLimits::default()), server.to_string().parse().unwrap());
        let response = client.send(&server, &Request::new(Method::Get, target)).await.unwrap();
        (response.status(), String::from_utf8(response.read_whole(1 << 20).await.unwrap()).unwrap())
    }

    /// Breaks a running server in this way. Its program must learn of that, and live on.
    fn fails_by(reason: &str, fail: impl FnOnce(&Engine<Node>)) {
        let server = ApiServer::builder("127.0.0.1:0".parse().unwrap(), Arc::new(EmbeddedBus::new()));
        let server = server.catalog(Arc::new(MemoryCatalog::new())).build().unwrap();
        let (engine, address, liveness) = (Arc::clone(&server.engine), server.local_address(), server.liveness());
        let (stop, shutdown) = Shutdown::new();
        let program = async {
            assert_eq!((get(address, "/healthz").await.0, liveness.failure()), (200, None));
            fail(&engine);
            assert!(liveness.failed().await.contains(reason), "{:?}", liveness.failure());
            for target in ["/healthz", "/readyz"] {
                let (status, said) = get(address, target).await;
                assert!(status == 503 && said.contains("failed assertion"), "{target}: {status} {said}");
            }
            assert_eq!(get(address, "/objects/a").await.0, 500, "no request waits for the machine");
            stop.request();
        };
        let both = futures::future::join(server.run(shutdown), program);
        assert!(smol::block_on(within(Duration::from_secs(120), both)).is_some());
    }

    #[test]
    fn a_failed_assertion_of_the_machine_is_told_and_kills_no_program() {
        fails_by("while it is fed", |engine| {
            engine.driver.feed(ApiInput::Bus(BusEvent::Up), |_| panic!("an assertion fails while it is fed"));
        });
        fails_by("while it is read", |engine| {
            let fail = || engine.driver.look(|_, _| panic!("an assertion fails while it is read"));
            assert!(catch_unwind(AssertUnwindSafe(fail)).is_err());
        });
    }

    #[test]
    fn the_manual_has_the_routes_of_the_table() {
        let advice = "write the answer to GET /openapi.json into runtime-smol/docs/openapi.json";
        assert!(include_str!("../../docs/openapi.json") == openapi(), "{advice}");
    }

    #[test]
    fn a_background_task_that_dies_takes_the_server_with_it() {
        fails_by("in the background", |engine| engine.spawn(|_| async { panic!("in the background") }));
    }
}
