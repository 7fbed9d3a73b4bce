//! `lode event`: lists and changes the rules that send a bucket's events to targets.
//!
//! S3 can only replace all rules of a bucket at once, so the command reads them, changes them and writes them back.

use std::collections::BTreeSet;

use http_types::Method;
use lode_core::catalog::outbox::{Filter, Rule};
use lode_core::catalog::target::TargetId;
use lode_core::object::Bucket;
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::notification;
use lode_smol::http::client::Request;
use serde::Serialize;
use serde_json::Value;

use super::admin::Admin;
use super::api_servers::ApiServers;
use super::cluster::{list_body, small_body};
use super::table::{Cell, Table};
use crate::startup::args::{EventAction, EventRuleArgs};
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::counted;

/// A rule as `--json` prints it.
#[derive(Serialize)]
struct ListedRule<'a> {
    id: &'a str,
    target: String,
    arn: &'a str,
    events: &'a [String],
    prefix: &'a str,
    suffix: &'a str,
}

/// What `--json` prints: the rules that the bucket has afterwards.
#[derive(Serialize)]
struct Report {
    rules: Value,
}

/// Runs the command.
pub(super) async fn run(action: &EventAction, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&action.common().cluster);
    match action {
        EventAction::Add(args) => add(&servers, args, output).await,
        EventAction::Remove(args) => remove(&servers, args, output).await,
        EventAction::List { bucket, .. } => {
            let rules = read_rules(&servers, bucket).await?;
            let text = if rules.is_empty() { format!("{bucket} sends no events\n") } else { table(&rules) };
            output.answer(&text, &report(&rules))
        }
    }
}

async fn add(servers: &ApiServers, args: &EventRuleArgs, output: Output) -> Result<(), Failure> {
    let bucket = &args.bucket;
    let mut rules = read_rules(servers, bucket).await?;
    let target = find_target(args).await?;
    let filter = Filter {
        events: args.events_or_default(),
        prefix: args.prefix.clone().unwrap_or_default(),
        suffix: args.suffix.clone().unwrap_or_default(),
    };
    let message = format!("{bucket} sends {} to {target}\n", for_people(&filter.events.join(" and ")));
    // The server merges the new rule with an identical one.
    rules.push(Rule { id: String::new(), arn: target.arn(), target, element: "Queue".to_owned(), filter });
    write_rules(servers, bucket, &rules).await?;
    output.done(&message, &report(&read_rules(servers, bucket).await?))
}

async fn remove(servers: &ApiServers, args: &EventRuleArgs, output: Output) -> Result<(), Failure> {
    let bucket = &args.bucket;
    let rules = read_rules(servers, bucket).await?;
    let is_chosen = |Rule { target, filter, .. }: &Rule| {
        let has_events = filter.events.iter().collect::<BTreeSet<_>>() == args.events.iter().collect();
        names_target(&args.target, target)
            && (args.events.is_empty() || has_events)
            && args.prefix.as_ref().is_none_or(|prefix| *prefix == filter.prefix)
            && args.suffix.as_ref().is_none_or(|suffix| *suffix == filter.suffix)
    };
    let (removed, kept): (Vec<_>, Vec<_>) = rules.into_iter().partition(is_chosen);
    if removed.is_empty() {
        let message = format!("{bucket} has no such rule: see `lode event list {bucket}`");
        return Err(Failure::Refused { status: 404, code: "not_found".to_owned(), message });
    }
    write_rules(servers, bucket, &kept).await?;
    output.done(&format!("removed {} of {bucket}\n", counted(removed.len() as u64, "rule", "rules")), &report(&kept))
}

/// Only an administrator can list the targets. For others, a plain name stands for a webhook.
async fn find_target(args: &EventRuleArgs) -> Result<TargetId, Failure> {
    let name = &args.target;
    if let Some(id) = TargetId::of_arn(name).or_else(|| TargetId::read(name)) {
        return Ok(id);
    }
    let listed = Admin::new(&args.common.cluster).get("targets", &[]).await.unwrap_or_default();
    let arns = listed["targets"].as_array().into_iter().flatten().filter_map(|target| target["arn"].as_str());
    let mut found: Vec<_> = arns.filter_map(TargetId::of_arn).filter(|id| names_target(name, id)).collect();
    if found.len() > 1 {
        return Err(Failure::Usage(format!("two targets have this name: write {name}:webhook or {name}:amqp")));
    }
    let id = found.pop().or_else(|| TargetId::read(&format!("{name}:webhook")));
    id.ok_or_else(|| Failure::Usage(format!("there is no target {}: see `lode target list`", for_people(name))))
}

fn names_target(name: &str, id: &TargetId) -> bool {
    let (plain_name, _) = id.name_and_kind();
    plain_name == name || TargetId::of_arn(name).or_else(|| TargetId::read(name)).as_ref() == Some(id)
}

pub(super) async fn read_rules(servers: &ApiServers, bucket: &Bucket) -> Result<Vec<Rule>, Failure> {
    let response = servers.read(&Request::new(Method::Get, &format!("{PREFIX}{bucket}?notification"))).await?;
    notification::read(&list_body(response).await?).map_err(|error| Failure::InvalidResponse(error.to_string()))
}

async fn write_rules(servers: &ApiServers, bucket: &Bucket, rules: &[Rule]) -> Result<(), Failure> {
    let (target, document) = (format!("{PREFIX}{bucket}?notification"), notification::to_xml(rules));
    small_body(servers.send(&Request::new(Method::Put, &target).body(document.as_bytes())).await?).await.map(drop)
}

fn report(rules: &[Rule]) -> Value {
    to_json(&Report { rules: rules_to_json(rules) })
}

pub(super) fn rules_to_json(rules: &[Rule]) -> Value {
    let listed = rules.iter().map(|Rule { id, target, arn, filter, .. }| ListedRule {
        id,
        target: target.to_string(),
        arn,
        events: &filter.events,
        prefix: &filter.prefix,
        suffix: &filter.suffix,
    });
    to_json(&listed.collect::<Vec<_>>())
}

fn table(rules: &[Rule]) -> String {
    let mut table = Table::new(&["TARGET", "EVENTS", "PREFIX", "SUFFIX"]);
    for Rule { target, filter, .. } in rules {
        let cells = [&target.to_string(), &filter.events.join(" "), &filter.prefix, &filter.suffix];
        table.row(cells.map(Cell::left).into());
    }
    table.render(false)
}
