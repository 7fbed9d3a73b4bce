//! `lode access check`.

use super::Admin;
use crate::startup::args::AccessAction;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::Output;

/// Carries out the command.
pub(in crate::cli) async fn run(
    AccessAction::Check { who, action, place, http_api, common }: &AccessAction,
    output: Output,
) -> Result<(), Failure> {
    let mut query = vec![("who", &**who), ("action", action)];
    query.extend(http_api.then_some(("http", "true")));
    if let Some(place) = place {
        let path = place.strip_prefix("s3://").unwrap_or(place);
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        query.extend([("bucket", bucket), ("key", key)].into_iter().filter(|(_, value)| !value.is_empty()));
    }
    let answer = Admin::new(&common.cluster).get("check-access", &query).await?;
    let (is_allowed, reason) = (answer["allowed"] == true, answer["reason"].as_str().unwrap_or_default());
    let reason = reason.strip_prefix("It is allowed ").unwrap_or(reason);
    output.answer(&format!("{}: {}\n", if is_allowed { "allowed" } else { "denied" }, for_people(reason)), &answer)?;
    if is_allowed { Ok(()) } else { Err(Failure::Denied) }
}
