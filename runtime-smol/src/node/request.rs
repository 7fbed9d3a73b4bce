//! What API servers and data servers share in handling requests: parsing them, and answering them.

use http_types::{Method, StatusCode};
use lode_core::http::conditions::Conditions;
use lode_core::http::digest::RequestedDigests;
use lode_core::http::loopback::is_loopback_host;
use lode_core::http::range::ByteRange;
use lode_core::http::select::{Content, Selection};
use lode_core::routes::parameters::not_of_the_object;

use crate::http::server::{Exchange, RespondError, ResponseHead};
use crate::node::metrics::{Figures, Format};
use crate::node::reply;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::served::NOT_READY;

/// The response of a server for local programs to a request that was [addressed to another host](lode_core::http::loopback).
/// `None` if the request may go on. Browsers always send the header.
pub(crate) fn refuse_other_host(exchange: &Exchange) -> Option<Reply> {
    if exchange.header("host").is_none_or(is_loopback_host) {
        return None;
    }
    let message = "this server is only for programs on its own machine: call it as localhost or 127.0.0.1";
    Some(Reply::error(StatusCode::Forbidden, "other_host", message))
}

/// What a request does with an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ObjectMethod {
    /// GET or HEAD.
    Read,
    /// PUT.
    Put,
    /// DELETE.
    Delete,
}

/// What a request does with a long-running operation of the whole server, such as a scrub.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommandMethod {
    /// POST.
    Begin,
    /// DELETE.
    Cancel,
    /// GET or HEAD.
    Tell,
}

/// What a parsed request needs.
pub(crate) enum Asked<Operation> {
    /// The state machine has to handle it.
    Operation(Box<Operation>),
    /// It can be answered at once.
    Page(Reply),
}

const OBJECT_METHODS: &str = "GET, HEAD, PUT, DELETE";

const PAGE_METHODS: &str = "GET, HEAD";

/// Checks that a request for a read-only resource is a read.
///
/// # Errors
/// If the method is neither GET nor HEAD.
pub(crate) fn only_get(exchange: &Exchange) -> Result<(), Misunderstood> {
    let method = exchange.method();
    if is_read(method) { Ok(()) } else { Err(not_served(method, PAGE_METHODS)) }
}

/// Checks that a request for a resource that only accepts POST is a POST without conditions.
///
/// # Errors
/// If the method is not POST, or the request has conditions that cannot be evaluated here.
pub(crate) fn only_post(exchange: &Exchange) -> Result<(), Misunderstood> {
    let method = exchange.method();
    if method == Method::Post { unconditional(exchange) } else { Err(not_served(method, "POST")) }
}

/// Determines what a request does with a long-running operation.
///
/// # Errors
/// If the resource does not support the method, or a POST or DELETE has conditions that cannot be evaluated here.
pub(crate) fn command_method(exchange: &Exchange) -> Result<CommandMethod, Misunderstood> {
    let method = exchange.method();
    if is_read(method) {
        Ok(CommandMethod::Tell)
    } else if method == Method::Post {
        unconditional(exchange).map(|()| CommandMethod::Begin)
    } else if method == Method::Delete {
        unconditional(exchange).map(|()| CommandMethod::Cancel)
    } else {
        Err(not_served(method, "GET, HEAD, POST, DELETE"))
    }
}

/// Determines what a request does with an object when there is no catalog: on a data server, or on an API server
/// without one.
///
/// # Errors
/// If objects do not support the method; if the request asks for something other than the object, or writes only a part
/// of it; or if it is a conditional write, because without a catalog no server knows which of two writes comes first.
pub(crate) fn object_method(exchange: &Exchange) -> Result<ObjectMethod, Misunderstood> {
    let method = catalogued_object_method(exchange)?;
    if let Some(parameter) = exchange.target().query().and_then(not_of_the_object) {
        return Err(Misunderstood::NotTheObject { parameter });
    }
    match method {
        ObjectMethod::Read => {}
        ObjectMethod::Put | ObjectMethod::Delete => unconditional(exchange)?,
    }
    Ok(method)
}

/// Determines what a request does with an object when there is a catalog.
///
/// # Errors
/// If objects do not support the method, or the request writes only a part of an object (RFC 9110 §14.5).
pub(crate) fn catalogued_object_method(exchange: &Exchange) -> Result<ObjectMethod, Misunderstood> {
    let method = exchange.method();
    if is_read(method) {
        Ok(ObjectMethod::Read)
    } else if method == Method::Put && exchange.header("content-range").is_some() {
        Err(Misunderstood::PartialPut)
    } else if method == Method::Put {
        Ok(ObjectMethod::Put)
    } else if method == Method::Delete {
        Ok(ObjectMethod::Delete)
    } else {
        Err(not_served(method, OBJECT_METHODS))
    }
}

/// Refuses a request with conditions that this server cannot evaluate. Conditions are never ignored: either they are
/// honoured, or the request is refused.
///
/// # Errors
/// If the request has such conditions, or they are malformed.
pub(crate) fn unconditional(exchange: &Exchange) -> Result<(), Misunderstood> {
    let conditions = Conditions::from_headers(headers(exchange))?;
    conditions.check_for_write()?;
    if conditions.restrict_writes() { Err(Misunderstood::UndecidableWrite) } else { Ok(()) }
}

/// Parses what a GET or HEAD of an object asks for when there is no catalog. Then no server knows when the object was
/// written.
///
/// # Errors
/// If a condition is malformed, or depends on the time of writing.
pub(crate) fn selection(exchange: &Exchange) -> Result<Selection, Misunderstood> {
    let selection = catalogued_selection(exchange)?;
    if selection.conditions.ask_for_the_time() { Err(Misunderstood::UndecidableRead) } else { Ok(selection) }
}

/// Parses what a GET or HEAD of an object asks for when there is a catalog.
///
/// # Errors
/// If a condition is malformed.
pub(crate) fn catalogued_selection(exchange: &Exchange) -> Result<Selection, Misunderstood> {
    let conditions = Conditions::from_headers(headers(exchange))?;
    let head_only = exchange.method() == Method::Head;
    // Ranges are defined only for GET (RFC 9110 §14.2).
    let mut ranges = headers(exchange).filter(|(name, _)| *name == "range" && !head_only).map(|(_, value)| value);
    let range = match (ranges.next(), ranges.next()) {
        (Some(range), None) => ByteRange::parse(range),
        // There may be only one Range header. With two, as with every range that makes no sense, we answer with the
        // whole object.
        (Some(_), Some(_)) | (None, _) => None,
    };
    Ok(Selection { conditions, range, head_only })
}

/// The digests that the client has announced for the body of a PUT.
///
/// # Errors
/// If a digest is malformed.
pub(crate) fn digests(exchange: &Exchange) -> Result<RequestedDigests, Misunderstood> {
    Ok(RequestedDigests::from_headers(headers(exchange))?)
}

/// Answers the request if that is possible at once. Otherwise returns the operation for the state machine.
pub(crate) async fn for_the_machine<Operation>(
    exchange: Exchange,
    parsed: Result<Asked<Operation>, Misunderstood>,
) -> Option<(Exchange, Box<Operation>)> {
    let reply = match parsed {
        Ok(Asked::Operation(operation)) => return Some((exchange, operation)),
        Ok(Asked::Page(reply)) => reply,
        Err(error) => Reply::misunderstood(&error),
    };
    respond(exchange, reply).await;
    None
}

/// Sends a head that describes this content of an object, without the object's bytes: because the request is a HEAD, or
/// because its conditions or range leave nothing to send.
///
/// # Errors
/// If the answer could not be sent to the client.
pub(crate) async fn respond_without_object(
    exchange: Exchange,
    answer: ResponseHead,
    content: &Content,
) -> Result<(), RespondError> {
    match content {
        Content::Whole { .. } | Content::Part { .. } => {
            let body_bytes = content.body().map(|(_, length_bytes)| length_bytes);
            exchange.start(answer, body_bytes)?.finish().await
        }
        Content::NotModified => exchange.respond(answer, &[]).await,
        Content::PreconditionFailed | Content::Unsatisfiable { .. } => {
            let answer = answer.header("content-type", "application/json");
            let (error, body) = reply::explanation(content);
            exchange.respond(answer.telling(error), &body).await
        }
    }
}

pub(crate) async fn respond(exchange: Exchange, reply: Reply) {
    let answered = exchange.respond(reply.head, &reply.body).await;
    if let Err(error) = answered {
        tracing::debug!(%error, "a client did not receive its answer");
    }
}

/// `GET /healthz` of a server that works.
pub(crate) fn healthz() -> Reply {
    Reply::text(StatusCode::Ok, "text/plain", "ok\n".to_owned())
}

/// `GET /readyz`: whether a PUT could succeed now, and if not, why.
pub(crate) fn readyz(not_ready_because: Option<&str>) -> Reply {
    let Some(reason) = not_ready_because else {
        return Reply::text(StatusCode::Ok, "text/plain", "ready\n".to_owned());
    };
    let reply = Reply::error(StatusCode::ServiceUnavailable, NOT_READY, reason);
    reply.header("retry-after", "1")
}

/// `GET /healthz` and `/readyz` of a server that has failed an assertion: all requests fail from now on.
pub(crate) fn failed_machine() -> Reply {
    readyz(Some("this server has stopped working after a failed assertion, which its log shows: restart it"))
}

pub(crate) fn metrics(exchange: &Exchange, figures: Figures) -> Reply {
    let format = Format::accepted(exchange.header("accept"));
    match figures.encode(format) {
        Ok(text) => Reply::text(StatusCode::Ok, format.content_type(), text),
        Err(error) => Reply::error(StatusCode::InternalServerError, "metrics", &error.to_string()),
    }
}

fn is_read(method: Method) -> bool {
    method == Method::Get || method == Method::Head
}

/// The error for a method that the resource does not support. `allowed` lists the supported ones.
pub(crate) fn not_served(method: Method, allowed: &str) -> Misunderstood {
    Misunderstood::Method { method: method.to_string(), allowed: allowed.to_owned() }
}

/// All headers as pairs of name (in lower case) and value.
pub(crate) fn headers(exchange: &Exchange) -> impl Iterator<Item = (&str, &str)> {
    exchange.headers().iter().flat_map(|(name, values)| values.iter().map(move |value| (name.as_str(), value.as_str())))
}
