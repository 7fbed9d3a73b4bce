//! `lode rebalance`: pausing and resuming the moves from full disks to empty ones.

use http_types::Method;
use lode_core::routes::maintenance::REBALANCING_PAUSE_TARGET;
use lode_smol::http::client::Request;
use serde_json::json;

use super::api_servers::ApiServers;
use super::cluster::small_body;
use crate::startup::args::{RebalanceAction, RebalanceArgs};
use crate::startup::failure::Failure;
use crate::startup::output::Output;

/// Carries out the command.
pub(super) async fn run(args: &RebalanceArgs, output: Output) -> Result<(), Failure> {
    let (method, text) = match args.action {
        RebalanceAction::Pause => (Method::Post, "rebalancing is paused: it stops starting new moves within 5 s\n"),
        RebalanceAction::Resume => (Method::Delete, "rebalancing has resumed: `lode status` shows its progress\n"),
    };
    small_body(ApiServers::new(&args.cluster).send(&Request::new(method, REBALANCING_PAUSE_TARGET)).await?).await?;
    output.done(text, &json!({ "paused": method == Method::Post }))
}
