//! The node's HTTP interface.
//!
//! | request | response |
//! |---|---|
//! | `GET /members` | the data servers that are alive, one per line |
//! | `GET /locate/NAME` | a data server that holds the object |
//! | `GET /objects/NAME` | an object of this node; Lode's API servers fetch it from here |

use http_types::{Method, Request, Response, StatusCode};
use lode_core::base::address::ServerAddress;
use lode_core::base::name::ObjectName;
use lode_core::cluster::locate::LocateOutcome;
use smol::channel::Sender;
use smol::net::TcpListener;

use super::node::{self, Error, Event};

/// Serves each connection in its own task, until the listener fails.
pub(crate) async fn serve(listener: &TcpListener, events: &Sender<Event>) -> Result<(), Error> {
    loop {
        let (stream, _) = listener.accept().await?;
        let events = events.clone();
        let connection = async move { async_h1::accept(stream, |request| respond(request, &events)).await };
        // An error ends only this connection.
        smol::spawn(connection).detach();
    }
}

async fn respond(request: Request, events: &Sender<Event>) -> http_types::Result<Response> {
    if !matches!(request.method(), Method::Get | Method::Head) {
        return Ok(Response::new(StatusCode::MethodNotAllowed));
    }
    let path = request.url().path();
    if path == "/members" {
        return list_members(events).await;
    }
    if let Some(name) = name_after("/locate/", path) {
        return locate(name, events).await;
    }
    match name_after("/objects/", path).and_then(|name| node::object(&name)) {
        Some(content) => Ok(content.into()),
        None => Ok(Response::new(StatusCode::NotFound)),
    }
}

async fn list_members(events: &Sender<Event>) -> http_types::Result<Response> {
    let (reply, members) = smol::channel::bounded(1);
    events.send(Event::ListMembers { reply }).await?;
    Ok(one_per_line(members.recv().await?))
}

async fn locate(name: ObjectName, events: &Sender<Event>) -> http_types::Result<Response> {
    let (reply, outcome) = smol::channel::bounded(1);
    events.send(Event::Locate { name, reply }).await?;
    Ok(match outcome.recv().await? {
        LocateOutcome::Found { holders, .. } => one_per_line(holders.into_iter().map(|holder| holder.address)),
        LocateOutcome::Missing => Response::new(StatusCode::NotFound),
        // A silent server may hold the object, so 404 could be wrong.
        LocateOutcome::Unanswered { .. } => Response::new(StatusCode::ServiceUnavailable),
    })
}

fn name_after(prefix: &str, path: &str) -> Option<ObjectName> {
    let segment = path.strip_prefix(prefix)?;
    ObjectName::from_segment(segment.as_bytes()).ok()
}

fn one_per_line(addresses: impl IntoIterator<Item = ServerAddress>) -> Response {
    let lines: String = addresses.into_iter().map(|address| format!("{address}\n")).collect();
    lines.into()
}
