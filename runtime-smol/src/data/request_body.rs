//! Reads the bodies that a data server needs whole: lists of blobs and servers, and bundles of small blobs.

use lode_core::auth::fair_share::Client;

use crate::http::server::Exchange;
use crate::node::documents::{DocumentError, Documents};
use crate::node::reply::Misunderstood;

/// All disks of the process share this. It is apart from the budget of an API server in the same process, whose requests hold
/// their memory while they wait for data servers.
static BODIES: Documents = Documents::new(64 << 20);

/// Reads a body of at most `bytes_max` bytes. It counts only while it arrives, so that a disk that hangs cannot use up the budget.
pub(super) async fn read_whole(exchange: &mut Exchange, bytes_max: u64) -> Result<Vec<u8>, Misunderstood> {
    let client = Client::of_address(exchange.peer().ip());
    // Boxed, so that the futures of other requests stay small.
    let read = Box::pin(BODIES.read(exchange, client, bytes_max)).await;
    match read {
        Ok(document) => Ok(document.bytes),
        Err(DocumentError::Body(error)) => Err(Misunderstood::Body { reason: error.to_string() }),
        Err(DocumentError::NoMemory | DocumentError::Stalled) => Err(Misunderstood::NoMemory),
    }
}
