//! `lode rebalance`: pauses or resumes the background task that moves data from fuller disks to emptier ones.

use http_types::Method;
use lode_core::routes::maintenance::REBALANCING_PAUSE_TARGET;
use lode_smol::http::client::Request;
use serde::Serialize;

use super::api_servers::ApiServers;
use super::cluster::small_body;
use crate::startup::args::{RebalanceAction, RebalanceArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

#[derive(Serialize)]
struct RebalanceJson {
    paused: bool,
}

pub(super) async fn run(args: &RebalanceArgs, output: Output) -> Result<(), Failure> {
    let paused = matches!(args.action, RebalanceAction::Pause);
    // The pause is a resource on the server: a POST creates it, and a DELETE ends it.
    let method = if paused { Method::Post } else { Method::Delete };
    let response = ApiServers::new(&args.cluster).send(&Request::new(method, REBALANCING_PAUSE_TARGET)).await?;
    small_body(response).await?;
    let message = match args.action {
        RebalanceAction::Pause => "rebalancing is paused: it stops starting new moves within 5 s\n",
        RebalanceAction::Resume => "rebalancing has resumed: `lode status` shows its progress\n",
    };
    output.done(message, &to_json(&RebalanceJson { paused }))
}
