//! `lode target`: manages the webhooks and message brokers that receive bucket events.

use std::num::NonZeroU64;

use http_types::Method;
use lode_core::catalog::target::TargetId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::option_change::OptionChange;
use super::{Admin, FailureCounts, Query, json_body, show_warnings};
use crate::cli::confirm::confirm;
use crate::cli::lenient_json::{self, Printable, nested, or_default};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{NewTarget, TargetAction, TargetFailures};
use crate::startup::declared_file::secret_in;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::counted;

#[derive(Serialize)]
struct AddTarget<'a> {
    url: String,
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    auth_token: OptionChange<String>,
    /// This and the next two fields are for AMQP targets.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    exchange: OptionChange<&'a str>,
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    exchange_type: OptionChange<&'a str>,
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    routing_key: OptionChange<&'a str>,
    /// If more events than this are waiting, the server drops the oldest.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    queue_limit: OptionChange<NonZeroU64>,
    /// Whether to give up an event that a full or failed AMQP queue rejects, so that the other queues get no duplicates.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    skip_full_queues: OptionChange<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct TargetList {
    /// Each of these is a [`Target`].
    #[serde(deserialize_with = "or_default")]
    targets: Vec<Value>,
}

/// A target as the server describes it.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Target {
    arn: Printable,
    #[serde(deserialize_with = "or_default")]
    address: Option<String>,
    /// The number of events that wait for delivery.
    backlog: Value,
    #[serde(deserialize_with = "nested")]
    gap: Gap,
    error: Printable,
}

impl Target {
    /// Whether this is the target's ARN, its ID, or its name without the kind.
    fn is_named(&self, name: &str) -> bool {
        let Some(id) = TargetId::of_arn(self.arn.as_str()) else { return false };
        let named = TargetId::of_arn(name).or_else(|| TargetId::read(name));
        named.as_ref() == Some(&id) || id.name_and_kind().0 == name
    }
}

/// The warning that a target has missed events.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Gap {
    since: Printable,
}

/// An event that the target has refused, or that waits behind a refused one.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FailedEvent {
    bucket: Printable,
    key: Printable,
    event: Printable,
    time: Printable,
    attempts: Value,
    #[serde(deserialize_with = "or_default")]
    error: Option<String>,
}

/// Runs the command.
pub(in crate::cli) async fn run(action: &TargetAction, output: Output) -> Result<(), Failure> {
    let admin = Admin::new(&action.common().cluster);
    match action {
        TargetAction::Add(new) => add(&admin, new, output).await,
        TargetAction::List(_) => {
            let response = admin.get("targets", &[]).await?;
            let TargetList { targets } = lenient_json::read(&response);
            output.answer(&table(&targets), &response)
        }
        TargetAction::Failures(failures) => list_failures(&admin, failures, output).await,
        TargetAction::Retry(failures) => {
            let response = admin.call(Method::Post, "retry-target-failures", &select_failures(failures), "").await?;
            let FailureCounts { retried, .. } = lenient_json::read(&response);
            output.done(&format!("events to be retried now: {retried}\n"), &response)
        }
        TargetAction::Drop { failures, all, yes } => {
            let mut query = select_failures(failures);
            if *all && !yes {
                confirm_drop(&admin, &query).await?;
            }
            if *all {
                query.push(("all", "true"));
            }
            let response = admin.call(Method::Post, "drop-target-failures", &query, "").await?;
            let FailureCounts { dropped, .. } = lenient_json::read(&response);
            output.done(&format!("events dropped: {dropped}\n"), &response)
        }
        TargetAction::Test(target) => {
            admin.call(Method::Post, "test-target", &[("name", &target.name)], "").await?;
            print_result(&target.name, "accepted the test event", output)
        }
        TargetAction::ClearGap(target) => {
            admin.call(Method::Post, "clear-target-gap", &[("name", &target.name)], "").await?;
            print_result(&target.name, "no longer has a warning about missed events", output)
        }
        TargetAction::Remove { target, yes } => {
            if !yes {
                confirm_removal(&admin, &target.name).await?;
            }
            admin.call(Method::Delete, "remove-target", &[("name", &target.name)], "").await?;
            print_result(&target.name, "is removed", output)
        }
    }
}

async fn add(admin: &Admin, new: &NewTarget, output: Output) -> Result<(), Failure> {
    let request = AddTarget {
        // `-` reads the URL from standard input.
        url: if new.url == "-" { secret_in(new.url.as_ref())? } else { new.url.clone() },
        auth_token: OptionChange::new(new.token_file.as_deref().map(secret_in).transpose()?, new.no_token),
        exchange: OptionChange::new(new.exchange.as_deref(), new.no_exchange),
        exchange_type: OptionChange::new(new.exchange_type.as_deref(), new.no_exchange),
        routing_key: OptionChange::new(new.routing_key.as_deref(), new.no_routing_key),
        queue_limit: OptionChange::new(new.queue_limit, new.default_queue_limit),
        skip_full_queues: OptionChange::flag(new.skip_full_queues, new.no_skip_full_queues),
    };
    let response = admin.call(Method::Put, "add-target", &[("name", &new.target.name)], &json_body(&request)).await?;
    show_warnings(&response);
    let Target { arn, .. } = lenient_json::read(&response);
    output.answer(&format!("{arn}\n"), &response)
}

/// Counts the refused events, and asks if there are any. The events that wait behind them are not dropped.
async fn confirm_drop(admin: &Admin, query: &Query<'_>) -> Result<(), Failure> {
    let held = admin.all_failures("target-failures", query).await?.failures;
    let is_refused = |entry: &Value| lenient_json::read::<FailedEvent>(entry).error.is_some();
    let refused: u64 = held.iter().map(|entry| u64::from(is_refused(entry))).sum();
    if refused == 0 {
        return Ok(());
    }
    confirm(&format!("Drop {}? The target will never get them.", counted(refused, "refused event", "refused events")))
}

/// Asks if events still wait for the target.
async fn confirm_removal(admin: &Admin, name: &str) -> Result<(), Failure> {
    let TargetList { targets } = lenient_json::read(&admin.get("targets", &[]).await?);
    let named = targets.iter().map(lenient_json::read::<Target>).filter(|target| target.is_named(name));
    let waiting: u64 = named.filter_map(|target| target.backlog.as_u64()).sum();
    if waiting == 0 {
        return Ok(());
    }
    confirm(&format!("Removing the target drops {}. Continue?", counted(waiting, "waiting event", "waiting events")))
}

fn print_result(name: &str, result: &str, output: Output) -> Result<(), Failure> {
    #[derive(Serialize)]
    struct TargetName<'a> {
        name: &'a str,
    }

    output.done(&format!("the target {name} {result}\n"), &to_json(&TargetName { name }))
}

fn select_failures(failures: &TargetFailures) -> Query<'_> {
    let mut query = vec![("name", failures.target.name.as_str())];
    if let Some(object) = &failures.object {
        query.push(("key", object));
    }
    query
}

async fn list_failures(admin: &Admin, wanted: &TargetFailures, output: Output) -> Result<(), Failure> {
    let list = admin.all_failures("target-failures", &select_failures(wanted)).await?;
    let mut table = Table::new(&["OBJECT", "EVENT", "TIME", "ATTEMPTS", "LAST ERROR"]);
    for entry in &list.failures {
        let failure: FailedEvent = lenient_json::read(entry);
        table.row(vec![
            Cell::left(format!("{}/{}", failure.bucket, failure.key)),
            Cell::left(failure.event.as_str()),
            Cell::left(failure.time.as_str()),
            Cell::right(failure.attempts.to_string()),
            Cell::left(failure.error.as_deref().unwrap_or("waits for an earlier event")),
        ]);
    }
    let message = if list.failures.is_empty() { "no refused events\n".to_owned() } else { table.render(false) };
    output.answer(&message, &to_json(&list))
}

/// Formats the server's list of targets. `lode status` shows the same table.
pub(in crate::cli) fn table(targets: &[Value]) -> String {
    let mut table = Table::new(&["TARGET", "ADDRESS", "WAITING", "GAP SINCE", "LAST ERROR"]);
    for entry in targets {
        let target: Target = lenient_json::read(entry);
        table.row(vec![
            Cell::left(target.arn.as_str()),
            Cell::left(target.address.as_deref().unwrap_or("unknown")),
            Cell::right(target.backlog.to_string()),
            Cell::left(target.gap.since.as_str()),
            Cell::left(target.error.as_str()),
        ]);
    }
    table.render(false)
}
