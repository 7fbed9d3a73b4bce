//! `lode target`.

use http_types::Method;
use serde_json::{Value, json};

use super::Admin;
use crate::cli::table::{Cell, Table};
use crate::startup::args::{NewTarget, TargetAction, TargetFailures};
use crate::startup::declared_file::secret_in;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::Output;

/// Carries out the command.
pub(in crate::cli) async fn run(action: &TargetAction, output: Output) -> Result<(), Failure> {
    let admin = Admin::new(&action.common().cluster);
    let (name, method, call, state) = match action {
        TargetAction::Add(NewTarget {
            target,
            url,
            token_file,
            exchange,
            exchange_type,
            routing_key,
            skip_full_queues,
            queue_limit,
        }) => {
            let body = json!({
                "url": if url == "-" { secret_in(url.as_ref())? } else { url.clone() },
                "auth_token": token_file.as_deref().map(secret_in).transpose()?,
                "exchange": exchange, "exchange_type": exchange_type, "routing_key": routing_key, "queue_limit": queue_limit,
                "skip_full_queues": skip_full_queues,
            });
            let added = admin.call(Method::Put, "add-target", &[("name", &target.name)], &body.to_string()).await?;
            return output.answer(&(text(&added["arn"]) + "\n"), &added);
        }
        TargetAction::List(_) => {
            let all = admin.get("targets", &[]).await?;
            return output.answer(&table(all["targets"].as_array().map_or(&[], Vec::as_slice)), &all);
        }
        TargetAction::Failures(failures) => return list_failures(&admin, failures, output).await,
        TargetAction::Retry(failures) => {
            let reply = admin.call(Method::Post, "retry-target-failures", &parameters(failures), "").await?;
            return output.done(&format!("events to be retried now: {}\n", reply["retried"]), &reply);
        }
        TargetAction::Drop { failures, all } => {
            let mut query = parameters(failures);
            query.extend(all.then_some(("all", "true")));
            let reply = admin.call(Method::Post, "drop-target-failures", &query, "").await?;
            return output.done(&format!("events dropped: {}\n", reply["dropped"]), &reply);
        }
        TargetAction::Test(target) => (&target.name, Method::Post, "test-target", "accepted the test event"),
        TargetAction::ClearGap(target) => {
            (&target.name, Method::Post, "clear-target-gap", "no longer has a warning about missed events")
        }
        TargetAction::Remove(target) => (&target.name, Method::Delete, "remove-target", "is removed"),
    };
    admin.call(method, call, &[("name", name)], "").await?;
    output.done(&format!("the target {name} {state}\n"), &json!({ "name": name }))
}

fn parameters(failures: &TargetFailures) -> Vec<(&str, &str)> {
    let mut query = vec![("name", failures.target.name.as_str())];
    query.extend(failures.object.as_deref().map(|object| ("key", object)));
    query
}

async fn list_failures(admin: &Admin, wanted: &TargetFailures, output: Output) -> Result<(), Failure> {
    let mut failures = Vec::new();
    let mut next = Some("0".to_owned());
    while let Some(from) = next {
        let mut query = parameters(wanted);
        query.push(("from", &from));
        let page = admin.get("target-failures", &query).await?;
        failures.extend(page["failures"].as_array().into_iter().flatten().cloned());
        next = page["next"].as_str().map(String::from);
    }
    let mut table = Table::new(&["OBJECT", "EVENT", "TIME", "ATTEMPTS", "LAST ERROR"]);
    for failure in &failures {
        table.row(vec![
            Cell::left(format!("{}/{}", text(&failure["bucket"]), text(&failure["key"]))),
            Cell::left(text(&failure["event"])),
            Cell::left(text(&failure["time"])),
            Cell::right(failure["attempts"].to_string()),
            Cell::left(for_people(failure["error"].as_str().unwrap_or("waits for an earlier event"))),
        ]);
    }
    let message = if failures.is_empty() { "no refused events\n".to_owned() } else { table.render(false) };
    output.answer(&message, &json!({ "failures": failures }))
}

/// The targets as a server lists them, for people.
pub(in crate::cli) fn table(targets: &[Value]) -> String {
    let mut table = Table::new(&["TARGET", "ADDRESS", "WAITING", "GAP SINCE", "LAST ERROR"]);
    for target in targets {
        table.row(vec![
            Cell::left(text(&target["arn"])),
            Cell::left(for_people(target["address"].as_str().unwrap_or("unknown"))),
            Cell::right(target["backlog"].to_string()),
            Cell::left(text(&target["gap"]["since"])),
            Cell::left(text(&target["error"])),
        ]);
    }
    table.render(false)
}

fn text(value: &Value) -> String {
    for_people(value.as_str().unwrap_or_default())
}
