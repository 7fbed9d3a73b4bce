//! Fetches the heartbeat of a data server over HTTP.

use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::bus::BusMessage;
use lode_core::cluster::heartbeat::HEARTBEAT_TARGET;
use lode_core::http::transfer::TransferFailure;

use super::transfer_failure;
use crate::base::clock::within;
use crate::http::client::{HttpClient, Request};

/// The largest body of a heartbeat, which contains an address.
const BODY_BYTES: usize = 1024;

/// Requests the heartbeat of a data server.
///
/// # Errors
/// If it does not send one in time.
pub(crate) async fn fetch_heartbeat(
    client: &HttpClient,
    server: &ServerAddress,
    timeout: Duration,
) -> Result<BusMessage, TransferFailure> {
    let answer = async {
        let failed = |error| transfer_failure(&error);
        let response = client.send(server, &Request::new(Method::Get, HEARTBEAT_TARGET)).await.map_err(failed)?;
        let status = response.status();
        let headers = response.headers().iter().filter(|(name, _)| name.starts_with("lode-"));
        let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let body = response.read_whole(BODY_BYTES).await.map_err(failed)?;
        if status == 200 {
            Ok(BusMessage { headers, body, ..BusMessage::default() })
        } else {
            Err(TransferFailure::Refused { status })
        }
    };
    within(timeout, answer).await.unwrap_or(Err(TransferFailure::TimedOut))
}
