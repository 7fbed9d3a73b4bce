//! Requests that only data servers answer: API servers ask about many blobs at a time, and operators send commands.

use http_types::StatusCode;
use lode_core::base::time::Instant;
use lode_core::cluster::bus::BusMessage;
use lode_core::cluster::inventory::FullPage;
use lode_core::cluster::inventory::text::{committed_from_text, held_from_text, held_to_text};
use lode_core::data_server::messages::{Counts, DataOperation, DrainCommand, DrainReport, ScrubCommand};
use lode_core::data_server::scrub::{SCRUB_FOLDERS, ScrubReport};
use lode_core::http::refusal::Refusal;
use lode_core::routes::data::DataResource;
use serde::Serialize;

use super::request_body::read_whole;
use crate::base::clock::millis;
use crate::disk::BlobStore;
use crate::http::server::Exchange;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::node::request::CommandMethod;

/// Maximum length of a request body, in bytes: one line of less than 100 bytes for each of 1,000 blobs.
pub(super) const QUESTION_BYTES: u64 = 128 * 1024;

/// Parses the request.
///
/// # Errors
/// If the request cannot be understood.
pub(super) async fn operation(exchange: &mut Exchange, resource: DataResource) -> Result<DataOperation, Misunderstood> {
    match resource {
        DataResource::Held => {
            request::only_post(exchange)?;
            let body = read_whole(exchange, QUESTION_BYTES).await?;
            Ok(DataOperation::Held { blobs: committed_from_text(&body)? })
        }
        DataResource::Inventory(query) => {
            request::only_get(exchange)?;
            Ok(DataOperation::Inventory(query))
        }
        DataResource::FullInventory(query) => {
            request::only_get(exchange)?;
            Ok(DataOperation::FullInventory(query))
        }
        DataResource::Scrub => match request::command_method(exchange)? {
            CommandMethod::Begin => Ok(DataOperation::Scrub(ScrubCommand::Begin)),
            CommandMethod::Tell => Ok(DataOperation::Scrub(ScrubCommand::Tell)),
            CommandMethod::Cancel => Err(request::not_served(exchange.method(), "GET, HEAD, POST")),
        },
        DataResource::Drain => {
            let command = match request::command_method(exchange)? {
                CommandMethod::Begin => DrainCommand::Begin,
                CommandMethod::Cancel => DrainCommand::Cancel,
                CommandMethod::Tell => DrainCommand::Tell,
            };
            Ok(DataOperation::Drain(command))
        }
    }
}

/// Tells a recovery which of the listed blobs have a damaged label.
///
/// # Errors
/// If the request cannot be understood.
pub(super) async fn damaged_labels(exchange: &mut Exchange, store: &BlobStore) -> Result<Reply, Misunderstood> {
    request::only_post(exchange)?;
    let body = read_whole(exchange, QUESTION_BYTES).await?;
    Ok(match Box::pin(store.damaged_labels(held_from_text(&body)?)).await {
        Ok(damaged) => text(held_to_text(&damaged)),
        Err(error) => Reply::refusal(&Refusal::DiskFailed { reason: error.to_string() }),
    })
}

/// The current heartbeat of the server, in the same form as on the bus.
pub(super) fn heartbeat(message: &BusMessage) -> Reply {
    let reply = Reply::text(StatusCode::Ok, "application/json", String::from_utf8_lossy(&message.body).into_owned());
    message.headers.iter().fold(reply, |reply, (name, value)| reply.header(name, value))
}

/// Whether the client can read the properties of objects in an inventory. Clients of releases without properties do not
/// say so.
pub(super) fn reads_properties(exchange: &Exchange) -> bool {
    let accepted = request::headers(exchange).filter(|(name, _)| *name == FullPage::ACCEPT);
    accepted.flat_map(|(_, value)| value.split(',')).any(|word| word.trim() == FullPage::ACCEPT_PROPERTIES)
}

/// The JSON form of a [`DrainReport`].
#[derive(Serialize)]
struct DrainBody {
    blobs: u64,
    draining: bool,
    kept: bool,
    objects: u64,
}

/// How far the server has been drained.
pub(super) fn drain_report(report: DrainReport) -> Reply {
    let DrainReport { draining, kept, counts: Counts { blobs, objects } } = report;
    Reply::json(StatusCode::Ok, &DrainBody { blobs, draining, kept, objects })
}

/// The JSON form of a [`ScrubReport`].
#[derive(Serialize)]
struct ScrubBody<'a> {
    began_ms_ago: Option<u64>,
    bytes: u64,
    damaged: u64,
    ended_ms_ago: Option<u64>,
    files: u64,
    /// The scrub is reading this directory, out of `folders`.
    folder: u16,
    folders: u16,
    found: &'a [String],
    running: bool,
    unreadable: u64,
}

/// The progress of a scrub, or the results of the last one.
pub(super) fn scrub_report(report: &ScrubReport, at: Instant) -> Reply {
    let ms_ago = |then: Instant| millis(at - then);
    let body = ScrubBody {
        began_ms_ago: report.began.map(ms_ago),
        bytes: report.bytes,
        damaged: report.damaged,
        ended_ms_ago: report.ended.map(ms_ago),
        files: report.files,
        folder: report.folder,
        folders: SCRUB_FOLDERS,
        found: &report.found,
        running: report.running,
        unreadable: report.unreadable,
    };
    Reply::json(StatusCode::Ok, &body)
}

/// A plain-text answer.
pub(super) fn text(lines: String) -> Reply {
    Reply::text(StatusCode::Ok, "text/plain", lines)
}
