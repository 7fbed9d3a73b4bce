//! `lode replicate add`: adds a replication rule, or changes the given options of an existing one.

use std::num::NonZeroU64;

use http_types::Method;
use lode_core::s3::client::Addressing;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::status::wait;
use crate::cli::admin::option_change::OptionChange;
use crate::cli::admin::{Admin, json_body};
use crate::cli::confirm::confirm;
use crate::cli::foreign_key;
use crate::cli::lenient_json::{self, Printable, or_default};
use crate::startup::args::NewReplica;
use crate::startup::declared_file::text_of;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;
use crate::startup::output::{Output, remark};

#[derive(Serialize)]
struct AddReplica<'a> {
    url: &'a str,
    #[serde(flatten)]
    key: Option<TargetKey<'a>>,
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    region: OptionChange<&'a str>,
    /// How requests name the target bucket: `auto`, `path` or `virtual`.
    #[serde(skip_serializing_if = "Option::is_none")]
    addressing: Option<&'a str>,
    /// The text of the certificates to trust.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    ca: OptionChange<String>,
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    prefix: OptionChange<&'a str>,
    /// Whether an object that is deleted here is also deleted at the target.
    #[serde(skip_serializing_if = "Option::is_none")]
    deletes: Option<bool>,
    /// Whether deletions of single versions are replicated too, which destroys data at the target.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    removes_versions: OptionChange<bool>,
    /// The bandwidth limit, in bytes per second.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    rate: OptionChange<u64>,
    /// If more changes than this are waiting, the server compares the whole bucket instead.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    queue_limit: OptionChange<NonZeroU64>,
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    target_prefix: OptionChange<&'a str>,
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    storage_class: OptionChange<&'a str>,
    /// Whether to copy encrypted objects even if the target does not confirm that it encrypts them.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    allows_unencrypted: OptionChange<bool>,
    /// Whether to copy locked objects even if the target bucket has no Object Lock.
    #[serde(skip_serializing_if = "OptionChange::keeps")]
    allows_unlocked: OptionChange<bool>,
}

#[derive(Serialize)]
struct TargetKey<'a> {
    access_key: &'a str,
    secret_key: &'a str,
    token: Option<&'a str>,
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
    /// How to let old versions expire in the bucket that the server has created.
    #[serde(deserialize_with = "or_default")]
    advice: Option<String>,
}

pub(super) async fn run(admin: &Admin, new: &NewReplica, output: Output) -> Result<(), Failure> {
    let response = send(admin, new, output).await?;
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
        message += ". The rule keeps the options that were not given";
    }
    if let Some(advice) = &added.advice {
        message += &format!("\n{}", for_people(advice));
    }
    output.done(&(message + "\n"), &response)?;
    if new.wait { wait(admin, Some(&new.bucket), added.id.as_deref(), output).await } else { Ok(()) }
}

/// Sends the rule. If the server says that this would widen it, sends it again once the user has agreed.
async fn send(admin: &Admin, new: &NewReplica, output: Output) -> Result<Value, Failure> {
    let body = request_body(new)?;
    let effect = match admin.call(Method::Put, "add-replica", &[("bucket", &new.bucket)], &body).await {
        Err(Failure::Refused { code, message, .. }) if code == "RuleWidened" => for_people(&message),
        Err(Failure::Refused { code, message, .. }) if code == "TargetKeyMissing" => {
            return Err(Failure::Usage(message));
        }
        outcome => return outcome,
    };
    if !new.yes {
        confirm(&format!("{effect} Widen the rule?"))?;
    } else if !output.is_json() {
        remark(&effect);
    }
    admin.call(Method::Put, "add-replica", &[("bucket", &new.bucket), ("widen", "true")], &body).await
}

fn request_body(new: &NewReplica) -> Result<String, Failure> {
    let key = foreign_key::find(new.target_key_file.as_deref(), new.target_profile.as_deref())?;
    // Replicating deletions of versions includes those of objects.
    let deletes = if new.deletes || new.remove_versions { Some(true) } else { new.no_deletes.then_some(false) };
    Ok(json_body(&AddReplica {
        url: &new.url,
        key: key.as_ref().map(|key| TargetKey {
            access_key: &key.id,
            secret_key: key.secret.expose(),
            token: key.token.as_deref(),
        }),
        region: OptionChange::new(new.target_region.as_deref(), new.no_target_region),
        addressing: new.target_addressing.map(Addressing::as_str),
        ca: OptionChange::new(new.target_ca.as_deref().map(text_of).transpose()?, new.no_target_ca),
        prefix: OptionChange::new(new.prefix.as_deref(), new.no_prefix),
        deletes,
        removes_versions: OptionChange::flag(new.remove_versions, new.no_remove_versions),
        rate: OptionChange::new(new.rate.map(|rate| rate.as_u64()), new.no_rate),
        queue_limit: OptionChange::new(new.queue_limit, new.default_queue_limit),
        target_prefix: OptionChange::new(new.target_prefix.as_deref(), new.no_target_prefix),
        storage_class: OptionChange::new(new.storage_class.as_deref(), new.no_storage_class),
        allows_unencrypted: OptionChange::flag(new.allow_unencrypted, new.no_allow_unencrypted),
        allows_unlocked: OptionChange::flag(new.allow_unlocked, new.no_allow_unlocked),
    }))
}
