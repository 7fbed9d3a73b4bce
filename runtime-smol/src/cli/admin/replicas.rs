//! `lode replicate`: manages replicas, which are the copies of a bucket that the server maintains in other S3 stores.

mod add;
mod comparison;
mod status;

use http_types::Method;
use serde::{Deserialize, Serialize};

pub(in crate::cli) use self::status::table;
use self::status::{FailedObject, ReplicaList, wait};
use super::{Admin, FailureCounts, Query};
use crate::cli::lenient_json::{self, or_default};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{OneReplica, ReplicateAction};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

#[derive(Default, Deserialize)]
#[serde(default)]
struct StartedResync {
    /// The replica's ID.
    #[serde(deserialize_with = "or_default")]
    id: Option<String>,
}

/// What `--json` prints after a resync or a removal.
#[derive(Serialize)]
struct BucketName<'a> {
    bucket: &'a str,
}

/// Runs the command.
pub(in crate::cli) async fn run(action: &ReplicateAction, output: Output) -> Result<(), Failure> {
    let admin = Admin::new(&action.common().cluster);
    match action {
        ReplicateAction::Add(new) => add::run(&admin, new, output).await,
        ReplicateAction::List { bucket, wait: true, .. } => wait(&admin, bucket.as_deref(), None, output).await,
        ReplicateAction::List { bucket, .. } => {
            let list = ReplicaList::fetch(&admin, bucket.as_deref()).await?;
            output.answer(&table(&list.replicas), &to_json(&list))
        }
        ReplicateAction::Verify { replica, quick, content } => {
            let mut query = select_replica(replica);
            // A thorough comparison also fetches the tags and locks that the listings do not show.
            if !quick {
                query.push(("thorough", "true"));
            }
            if *content {
                query.push(("content", "true"));
            }
            comparison::verify(&admin, &query, output).await
        }
        ReplicateAction::Failures(replica) => list_failures(&admin, replica, output).await,
        ReplicateAction::Retry { replica, key } => {
            let query = select_failures(replica, key.as_deref());
            let response = admin.call(Method::Post, "retry-replica-failures", &query, "").await?;
            let FailureCounts { retried, .. } = lenient_json::read(&response);
            let message = format!("objects to retry: {retried}. `lode replicate list --wait` shows the result\n");
            output.done(&message, &response)
        }
        ReplicateAction::Drop { replica, key, all } => {
            let mut query = select_failures(replica, key.as_deref());
            if *all {
                query.push(("all", "true"));
            }
            let response = admin.call(Method::Post, "drop-replica-failures", &query, "").await?;
            let FailureCounts { dropped, .. } = lenient_json::read(&response);
            output.done(&format!("failures dropped: {dropped}\n"), &response)
        }
        ReplicateAction::Resync { replica, allow_removals, yes, wait: should_wait } => {
            let removal_limit;
            let mut query = select_replica(replica);
            if *allow_removals {
                // This parameter makes the comparison list only removals, and then allows the resync to carry them out.
                query.push(("removals", "true"));
                let removals = comparison::list_removals(&admin, &query, output).await?;
                if !yes {
                    removals.confirm_if_interactive(output)?;
                }
                // The limit keeps the server from removing more than the user has just seen.
                removal_limit = removals.unconfirmed.to_string();
                query.push(("limit", &removal_limit));
            }
            let response = admin.call(Method::Post, "resync-replica", &query, "").await?;
            if *should_wait {
                let StartedResync { id } = lenient_json::read(&response);
                return wait(&admin, Some(&replica.bucket), id.as_deref(), output).await;
            }
            let message =
                "the server is comparing the bucket with its target: `lode replicate list` shows its progress\n";
            output.done(message, &to_json(&BucketName { bucket: &replica.bucket }))
        }
        ReplicateAction::Remove(replica) => {
            admin.call(Method::Delete, "remove-replica", &select_replica(replica), "").await?;
            let bucket = &replica.bucket;
            let message =
                format!("{bucket} is no longer replicated to that target. Objects already copied remain there\n");
            output.done(&message, &to_json(&BucketName { bucket }))
        }
    }
}

async fn list_failures(admin: &Admin, replica: &OneReplica, output: Output) -> Result<(), Failure> {
    let list = admin.all_failures("replica-failures", &select_replica(replica)).await?;
    let mut table = Table::new(&["OBJECT", "NEXT ATTEMPT", "ERROR"]);
    for entry in &list.failures {
        let failure: FailedObject = lenient_json::read(entry);
        table.row(vec![
            Cell::left(failure.key.as_str()),
            Cell::left(failure.retry_at.as_deref().unwrap_or("none")),
            Cell::left(failure.error.as_str()),
        ]);
    }
    output.answer(&table.render(false), &to_json(&list))
}

fn select_replica(replica: &OneReplica) -> Query<'_> {
    let mut query = vec![("bucket", replica.bucket.as_str())];
    if let Some(url) = &replica.url {
        query.push(("target", url));
    }
    query
}

fn select_failures<'a>(replica: &'a OneReplica, object_key: Option<&'a str>) -> Query<'a> {
    let mut query = select_replica(replica);
    if let Some(key) = object_key {
        query.push(("key", key));
    }
    query
}

/// Names the features of objects that the target cannot store, if there are any.
fn describe_omissions(features: &[&str]) -> Option<String> {
    if features.is_empty() {
        return None;
    }
    Some(format!("not supported by the target, and missing in its copies: {}", features.join(", ")))
}
