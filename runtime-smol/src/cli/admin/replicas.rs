//! `lode replicate`: manages replicas, which are the copies of a bucket that the server maintains in other S3 stores.

mod comparison;
mod status;

use std::num::NonZeroU64;

use http_types::Method;
use serde::{Deserialize, Serialize};

pub(in crate::cli) use self::status::table;
use self::status::{FailedObject, ReplicaList, wait};
use super::{Admin, FailureCounts, Query, json_body};
use crate::cli::foreign_key;
use crate::cli::lenient_json::{self, Printable, or_default};
use crate::cli::table::{Cell, Table};
use crate::startup::args::{NewReplica, OneReplica, ReplicateAction};
use crate::startup::declared_file::text_of;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};

#[derive(Serialize)]
struct AddReplica<'a> {
    url: &'a str,
    access_key: &'a str,
    secret_key: &'a str,
    token: Option<&'a str>,
    region: Option<&'a str>,
    /// How requests name the target bucket: `auto`, `path` or `virtual`.
    addressing: &'a str,
    /// The text of the certificates to trust.
    ca: Option<String>,
    prefix: Option<&'a str>,
    /// Whether an object that is deleted here is also deleted at the target.
    deletes: bool,
    /// Whether deletions of single versions are replicated too, which destroys data at the target.
    removes_versions: bool,
    /// The bandwidth limit, in bytes per second.
    rate: Option<u64>,
    /// If more changes than this are waiting, the server compares the whole bucket instead.
    queue_limit: Option<NonZeroU64>,
    target_prefix: Option<&'a str>,
    storage_class: Option<&'a str>,
    /// Whether to copy encrypted objects even if the target does not confirm that it encrypts them.
    allows_unencrypted: bool,
    /// Whether to copy locked objects even if the target bucket has no Object Lock.
    allows_unlocked: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct AddedReplica {
    #[serde(deserialize_with = "or_default")]
    id: Option<String>,
    url: Printable,
    /// Whether the server has created the bucket at the target.
    #[serde(deserialize_with = "or_default")]
    created: bool,
    /// Whether the bucket was already replicated to this target.
    #[serde(deserialize_with = "or_default")]
    replaced: bool,
    #[serde(deserialize_with = "or_default")]
    warnings: Vec<Printable>,
}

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
        ReplicateAction::Add(new) => add(&admin, new, output).await,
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

async fn add(admin: &Admin, new: &NewReplica, output: Output) -> Result<(), Failure> {
    let key = foreign_key::find(new.target_key_file.as_deref(), new.target_profile.as_deref())?;
    let key = key.ok_or_else(|| Failure::Usage("use --target-key-file or --target-profile".into()))?;
    let body = json_body(&AddReplica {
        url: &new.url,
        access_key: &key.id,
        secret_key: key.secret.expose(),
        token: key.token.as_deref(),
        region: new.target_region.as_deref(),
        addressing: new.target_addressing.as_str(),
        ca: new.target_ca.as_deref().map(text_of).transpose()?,
        prefix: new.prefix.as_deref(),
        deletes: !new.no_deletes,
        removes_versions: new.remove_versions,
        rate: new.rate.map(|rate| rate.as_u64()),
        queue_limit: new.queue_limit,
        target_prefix: new.target_prefix.as_deref(),
        storage_class: new.storage_class.as_deref(),
        allows_unencrypted: new.allow_unencrypted,
        allows_unlocked: new.allow_unlocked,
    });
    let response = admin.call(Method::Put, "add-replica", &[("bucket", &new.bucket)], &body).await?;
    let added: AddedReplica = lenient_json::read(&response);
    // With `--json`, the warnings are part of the printed response.
    if !output.is_json() {
        for warning in &added.warnings {
            remark(&format!("warning: {warning}"));
        }
    }
    let mut message = format!("{} is being replicated to {}", new.bucket, added.url);
    if added.created {
        message += ", which was created";
    }
    if added.replaced {
        message += ", now with this access key and these options";
    }
    output.done(&(message + "\n"), &response)?;
    if new.wait { wait(admin, Some(&new.bucket), added.id.as_deref(), output).await } else { Ok(()) }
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
