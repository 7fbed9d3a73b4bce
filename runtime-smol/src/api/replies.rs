//! Responses to clients, except those that have the body of an object.

mod versions;

use http_types::StatusCode;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::VersionResponse;
use lode_core::catalog::interface::{Answer, ListAnswer};
use lode_core::cluster::locate::Holder;
use lode_core::redundancy::erasure;
use lode_core::routes::versions::VersionsPage;
use serde::Serialize;

use self::versions::page_of_versions;
pub(super) use self::versions::reply_of_catalog;
pub(super) use self::versions::{page_of_objects, reply_of_buckets, timestamp, version_head};
use crate::http::server::Exchange;
use crate::node::reply::Reply;
use crate::node::request;

/// Sends the response.
pub(super) async fn respond(exchange: Exchange, response: ApiResponse) {
    if let ApiResponse::Version(VersionResponse::Head(head)) = response {
        let answered = request::respond_without_object(exchange, version_head(&head), &head.object.content).await;
        if let Err(error) = answered {
            tracing::debug!(%error, "a client did not receive its answer");
        }
    } else if let ApiResponse::Version(VersionResponse::Catalog(answer)) = response {
        let answer = Answer::from(answer);
        let reply = if let Answer::List(ListAnswer::VersionsOfKey(records)) = answer {
            let page = VersionsPage::of_target(exchange.target().as_bytes());
            page.map_or_else(|error| Reply::misunderstood(&error.into()), |page| page_of_versions(page, records))
        } else {
            reply_of_catalog(answer)
        };
        request::respond(exchange, reply).await;
    } else {
        request::respond(exchange, reply_of(response)).await;
    }
}

/// Converts a response, except one that has the body of an object.
pub(crate) fn reply_of(response: ApiResponse) -> Reply {
    match response {
        ApiResponse::Stored { checksum, .. } => Reply::stored(checksum),
        ApiResponse::Removed => Reply::empty(StatusCode::NoContent),
        // Identical to the seed's response: a JSON string without a newline (core/docs/seed.md §3).
        ApiResponse::Located(server) => Reply::json(StatusCode::Ok, &server.as_str()),
        ApiResponse::AllLocated { holders, unanswered } => {
            let rows: Vec<_> = holders.into_iter().map(HolderRow::from).collect();
            let reply = Reply::json(StatusCode::Ok, &rows);
            let unanswered: Vec<_> = unanswered.iter().map(ToString::to_string).collect();
            if unanswered.is_empty() { reply } else { reply.header("lode-unanswered", &unanswered.join(", ")) }
        }
        ApiResponse::Version(response) => versions::reply_of(response),
        ApiResponse::Refused(refusal) => Reply::refusal(&refusal),
    }
}

/// One holder in the response to `GET /locate/<name>?all=1`.
#[derive(Debug, Serialize)]
struct HolderRow {
    address: String,
    size_bytes: Option<u64>,
    checksum: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    shard: Option<String>,
}

impl From<Holder> for HolderRow {
    fn from(holder: Holder) -> Self {
        let erasure::Holder { server, shard } = erasure::Holder::from_entry(&holder.address);
        Self {
            address: server.to_string(),
            shard: shard.map(|shard| shard.to_string()),
            size_bytes: holder.size_bytes,
            checksum: holder.checksum.map(|checksum| checksum.to_string()),
        }
    }
}
