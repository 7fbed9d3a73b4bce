//! Passes `drain` and `scrub` on to data servers, so that operators need neither the cluster key nor a way through the
//! firewall. Also pauses rebalancing.

use std::time::Duration;

use http_types::{Method, StatusCode};
use lode_core::api_server::messages::ApiInput;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::interface::{self, TaskRequest};
use lode_core::http::refusal::Refusal;
use lode_core::routes::maintenance::{Maintenance, MaintenanceResource, replaced_in};
use serde_json::Value;

use super::departures::has_no_copies;
use super::node::Node;
use super::{drain, forget};
use crate::http::client::{HttpClient, Request};
use crate::http::server::Exchange;
use crate::node::engine::Engine;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::node::request::CommandMethod;

/// A data server counts its files before it answers. `lode` waits a little longer, so it gets the reason of a failure.
const TIMEOUT: Duration = Duration::from_secs(55);

/// The largest accepted answer of a data server, in bytes.
const ANSWER_BYTES: usize = 64 * 1024;

/// See [`catalog_scrub`](super::ApiServerBuilder::catalog_scrub).
pub(super) type CatalogScrub = Box<dyn Fn(bool) -> Result<bool, String> + Send + Sync>;

/// Answers the request.
///
/// # Errors
/// If the address is invalid, or the request has conditions.
pub(super) async fn answer(engine: &Engine<Node>, exchange: &Exchange) -> Result<Reply, Misunderstood> {
    if let Some(server) = replaced_in(exchange.target().as_bytes()) {
        return Ok(forget::replace(engine, &server).await);
    }
    let resource = MaintenanceResource::parse(exchange.target().as_bytes()).ok_or(Misunderstood::Path)?;
    let method = match (request::command_method(exchange)?, resource.work) {
        (command, Maintenance::Forget) => return Ok(forget::answer(engine, exchange, &resource.server, command).await),
        (CommandMethod::Tell, _) => Method::Get,
        (CommandMethod::Begin, _) => Method::Post,
        (CommandMethod::Cancel, _) => Method::Delete,
    };
    let server = &resource.server;
    if engine.driver.look(|machine, _| machine.membership().member(server).is_none()) {
        let message =
            format!("{server} is not a live data server of this cluster: `lode status` shows their addresses");
        return Ok(Reply::error(StatusCode::NotFound, "no_such_server", &message));
    }
    let of_catalog = engine.own.catalog_scrub.as_ref().filter(|_| resource.work == Maintenance::Scrub);
    let is_checking = match of_catalog.map_or(Ok(false), |scrub| scrub(method == Method::Post)) {
        Ok(is_checking) => is_checking,
        Err(damage) => return Ok(Reply::error(StatusCode::InternalServerError, "catalog_damaged", &damage)),
    };
    let mut lease = None;
    if resource.work == Maintenance::Drain && method == Method::Post {
        match Box::pin(drain::admit(engine, server)).await {
            Ok(taken) => lease = taken,
            Err(refusal) => return Ok(refusal),
        }
    }
    Ok(match pass_on(&engine.own.client, method, &resource).await {
        Ok(mut report) => {
            // After a failure, the drain may still start. So the lease is then left to expire.
            if let Some(lease) = lease {
                lease.release(engine).await;
            }
            if let Some(running) = report.get_mut("running").filter(|_| is_checking) {
                *running = true.into();
            }
            if resource.work == Maintenance::Drain && report["blobs"] != 0 && has_no_copies(engine, server).await {
                report["only_unlisted"] = true.into();
            }
            Reply::json(StatusCode::Ok, &report)
        }
        Err(reason) => {
            let message = format!("the request to the data server {server} failed: {reason}");
            Reply::error(StatusCode::BadGateway, "data_server_failed", &message)
        }
    })
}

/// Begins or ends the pause of rebalancing. All API servers read it from the catalog.
///
/// # Errors
/// If the request has conditions.
pub(super) async fn pause_rebalancing(engine: &Engine<Node>, exchange: &Exchange) -> Result<Reply, Misunderstood> {
    if exchange.target().query().is_some() {
        return Ok(Reply::error(StatusCode::BadRequest, "bad_target", "this path has no parameters"));
    }
    let is_paused = request::command_method(exchange)? == CommandMethod::Begin;
    Ok(match engine.own.ask_catalog(interface::Request::Task(TaskRequest::PauseRebalancing(is_paused))).await {
        Ok(_) => {
            engine.feed(ApiInput::RebalancingPaused { is_paused });
            tracing::info!("an operator has {} rebalancing", if is_paused { "paused" } else { "resumed" });
            Reply::empty(StatusCode::NoContent)
        }
        Err(failure) => Reply::refusal(&Refusal::CatalogUnavailable { reason: failure.into_reason() }),
    })
}

/// Whether the data server says that it is being drained and has nothing left.
pub(super) async fn is_drained(client: &HttpClient, server: &ServerAddress) -> bool {
    let drain = MaintenanceResource { server: server.clone(), work: Maintenance::Drain };
    let report = pass_on(client, Method::Get, &drain).await.unwrap_or_default();
    let is_none = |name| report.get(name).and_then(Value::as_u64) == Some(0);
    report.get("draining") == Some(&Value::Bool(true)) && is_none("blobs") && is_none("objects")
}

/// Returns the report of the data server, or why there is none.
async fn pass_on(client: &HttpClient, method: Method, resource: &MaintenanceResource) -> Result<Value, String> {
    let request = Request::new(method, resource.work.path()).head_limit(TIMEOUT);
    let response = client.send(&resource.server, &request).await.map_err(|error| error.to_string())?;
    let status = response.status();
    let body = response.read_whole(ANSWER_BYTES).await.map_err(|error| error.to_string())?;
    let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
    if status == 200 && answer.is_object() {
        return Ok(answer);
    }
    let message = answer.pointer("/error/message").and_then(Value::as_str);
    Err(message.map_or_else(|| format!("it answered with status {status}"), str::to_owned))
}
