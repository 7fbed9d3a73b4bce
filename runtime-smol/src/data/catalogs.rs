//! `/catalogs/<id>`: the last commits to a catalog, and the data servers of the cluster, as far as this data server
//! knows them. `/forget`: the data servers that have left.

use http_types::StatusCode;
use lode_core::catalog::stale::{CatalogId, Memory};
use lode_core::http::refusal::Refusal;

use super::request_body::read_whole;
use crate::disk::{BlobStore, StoreError};
use crate::http::server::Exchange;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::node::request::CommandMethod;

/// Maximum length of a request body, in bytes: one line for each of 1,000 blobs and 1,000 addresses.
const BODY_BYTES: u64 = 512 * 1024;

/// GET returns what is remembered. POST adds the lines of its body, and returns the same.
///
/// # Errors
/// If the method is neither of these, or the body cannot be parsed.
pub(super) async fn exchange(
    exchange: &mut Exchange,
    store: &BlobStore,
    catalog: CatalogId,
) -> Result<Reply, Misunderstood> {
    Ok(reply(store.exchange_memory(catalog, told(exchange).await?).await))
}

/// The same for the addresses of former data servers.
///
/// # Errors
/// As for [`exchange`].
pub(super) async fn exchange_former(exchange: &mut Exchange, store: &BlobStore) -> Result<Reply, Misunderstood> {
    let former = store.exchange_former(told(exchange).await?.servers).await;
    Ok(reply(former.map(|servers| Memory { servers, ..Memory::default() })))
}

async fn told(exchange: &mut Exchange) -> Result<Memory, Misunderstood> {
    match request::command_method(exchange)? {
        CommandMethod::Tell => Ok(Memory::default()),
        CommandMethod::Begin => {
            let body = read_whole(exchange, BODY_BYTES).await?;
            Memory::from_text(&body).map_err(|error| Misunderstood::Body { reason: error.to_string() })
        }
        CommandMethod::Cancel => Err(request::not_served(exchange.method(), "GET, HEAD, POST")),
    }
}

fn reply(remembered: Result<Memory, StoreError>) -> Reply {
    match remembered {
        Ok(remembered) => Reply::text(StatusCode::Ok, "text/plain", remembered.to_text()),
        Err(error) => Reply::refusal(&Refusal::DiskFailed { reason: error.to_string() }),
    }
}
