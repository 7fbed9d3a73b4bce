//! Checks that a stored shard has the bytes that it was [made with](ShardNote::own_checksum).
//!
//! A data server refuses a shard that has changed. Those of earlier releases store it, so readers check, too.

use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::name::ObjectName;
use lode_core::cluster::inventory::Notes;
use lode_core::http::transfer::TransferFailure;
use lode_core::object::{BlobId, Description};
use lode_core::redundancy::erasure::ShardNote;

use super::failure::{etag_of, failure_of_status, invalid_response, transfer_failure};
use super::{finish, target_of};
use crate::http::client::{HttpClient, Request};

/// With this header, the answer to a PUT says that the shard has its own checksum.
pub(crate) const CHECKED_HEADER: &str = "lode-shard-checked";

pub(crate) fn is_shard(name: &ObjectName) -> bool {
    BlobId::of_name(name).is_some_and(|blob| blob.split_shard().1.is_some())
}

/// Whether this is a shard that was made with another checksum.
pub(crate) fn has_changed(description: Option<&Description>, stored: Checksum) -> bool {
    description.map(Description::properties).and_then(ShardNote::own_checksum).is_some_and(|own| own != stored)
}

/// The note of a shard, if it was made with the checksum that its server has stored.
pub(crate) fn checked_note(description: Option<&Description>, stored: Option<Checksum>) -> Option<ShardNote> {
    let properties = description?.properties();
    (ShardNote::own_checksum(properties)? == stored?).then(|| ShardNote::from_properties(properties))?
}

/// Asks whether readers would take a stored shard. Data servers from before S3 drop its note, and a proxy may drop trailers.
pub(crate) async fn is_usable(
    client: &HttpClient,
    server: &ServerAddress,
    name: &ObjectName,
    timeout: Duration,
) -> Result<bool, TransferFailure> {
    let target = target_of(name);
    let request = Request::new(Method::Head, &target).head_limit(timeout);
    let response = client.send(server, &request).await.map_err(|error| transfer_failure(&error))?;
    if response.status() != 200 {
        return Err(failure_of_status(response.status()));
    }
    let notes = Notes::from_headers(name, response.headers().iter()).map_err(|error| invalid_response(&error))?;
    let stored = etag_of(&response).map(|etag| etag.checksum());
    finish(response).await;
    Ok(checked_note(notes.description.as_ref(), stored).is_some())
}
