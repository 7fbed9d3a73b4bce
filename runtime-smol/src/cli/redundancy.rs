//! `lode redundancy`: shows and sets whether objects have copies or a code.

use std::io;

use http_types::Method;
use lode_core::catalog::redundancy_change::{Change, ChangeRefusal};
use lode_core::routes::redundancy::{PATH, target_of};
use lode_smol::http::client::{Request, Response};
use serde::Deserialize as _;
use serde_json::Value;

use super::api_servers::ApiServers;
use super::cluster::refusal;
use super::status::{Redundancy, VIEW_BYTES};
use crate::startup::args::{RedundancyAction, RedundancyArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, colours};

/// Carries out the command.
pub(super) async fn run(args: &RedundancyArgs, output: Output) -> Result<(), Failure> {
    let Some(RedundancyAction::Set { to, bucket, yes, cluster, .. }) = &args.action else {
        let (told, json) = read(ApiServers::new(&args.cluster).read(&Request::new(Method::Get, PATH)).await?).await?;
        return output.answer(&told.render(colours(&io::stdout())), &json);
    };
    let mut change = Change::new(bucket.clone(), to.0);
    change.is_confirmed = *yes;
    let (told, json) =
        read(ApiServers::new(cluster).send(&Request::new(Method::Put, &target_of(&change))).await?).await?;
    let next = if change.to.is_some() || told.is_set() {
        "existing objects are converted in the background: `lode redundancy` shows the progress\n"
    } else {
        "erasure-coded objects stay as they are until you set a number of copies\n"
    };
    let mut text = told.render_settings(usize::MAX) + next;
    if told.has_holds() {
        text +=
            "a bucket with an undo window gets weaker redundancy only when the window has passed: see `lode status`\n";
    }
    output.done(&text, &json)
}

async fn read(response: Response) -> Result<(Redundancy, Value), Failure> {
    if response.status() != 200 {
        return Err(with_advice(refusal(response).await));
    }
    let body = response.read_whole(VIEW_BYTES).await.map_err(Failure::Broken)?;
    let both = serde_json::from_slice(&body).and_then(|json: Value| Ok((Redundancy::deserialize(&json)?, json)));
    both.map_err(|error| Failure::InvalidResponse(error.to_string()))
}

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
