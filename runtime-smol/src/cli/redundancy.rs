//! `lode redundancy`: shows or sets how objects are stored, either as full copies or with erasure coding.

use std::io;

use http_types::Method;
use lode_core::catalog::redundancy_change::{Change, ChangeRefusal};
use lode_core::routes::redundancy::{PATH, target_of};
use lode_smol::http::client::{Request, Response};
use serde::Deserialize as _;
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::{parse_json, refusal};
use super::status::{Redundancy, VIEW_BYTES};
use crate::startup::args::{RedundancyAction, RedundancyArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, colours};

/// The response to a GET or PUT of `/redundancy`.
struct RedundancyResponse {
    redundancy: Redundancy,
    /// The same response for `--json`, including the fields that this release does not know.
    json: Value,
}

pub(super) async fn run(args: &RedundancyArgs, output: Output) -> Result<(), Failure> {
    let Some(RedundancyAction::Set { to, bucket, yes, cluster, .. }) = &args.action else {
        let response = ApiServers::new(&args.cluster).read(&Request::new(Method::Get, PATH)).await?;
        let RedundancyResponse { redundancy, json } = read_response(response).await?;
        return output.answer(&redundancy.render(colours(&io::stdout())), &json);
    };
    // Without a bucket, the change is for the whole store. If `to.0` is `None`, it removes the setting.
    let mut change = Change::new(bucket.clone(), to.0);
    // The server refuses a change after which the store tolerates fewer failures, unless it is confirmed.
    change.is_confirmed = *yes;
    let response = ApiServers::new(cluster).send(&Request::new(Method::Put, &target_of(&change))).await?;
    let RedundancyResponse { redundancy, json } = read_response(response).await?;
    let consequence = if change.to.is_some() || redundancy.is_set() {
        "existing objects are converted in the background: `lode redundancy` shows the progress\n"
    } else {
        "erasure-coded objects stay as they are until you set a number of copies\n"
    };
    let mut text = redundancy.render_settings(usize::MAX) + consequence;
    if redundancy.has_holds() {
        text +=
            "a bucket with an undo window gets weaker redundancy only when the window has passed: see `lode status`\n";
    }
    output.done(&text, &json)
}

async fn read_response(response: Response) -> Result<RedundancyResponse, Failure> {
    if response.status() != 200 {
        return Err(with_advice(refusal(response).await));
    }
    let body = response.read_whole(VIEW_BYTES).await.map_err(Failure::Broken)?;
    let json: Value = parse_json(&body)?;
    let redundancy = Redundancy::deserialize(&json).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
    Ok(RedundancyResponse { redundancy, json })
}

/// Rewords the server's refusal for a user of the command line.
fn with_advice(mut failure: Failure) -> Failure {
    if let Failure::Refused { code, message, .. } = &mut failure {
        match code.as_str() {
            ChangeRefusal::NEEDS_CONFIRMATION => *message += ": add --yes to accept that",
            "no_such_path" => *message = "this API server has no catalog, or is too old for erasure coding".to_owned(),
            _ => {}
        }
    }
    failure
}
