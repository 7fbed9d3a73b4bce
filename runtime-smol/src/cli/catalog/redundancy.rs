//! `lode catalog set-redundancy`: changes the redundancy of the store or of one bucket immediately.
//!
//! With `lode redundancy set`, a bucket that has an undo window gets a weaker redundancy only when the window has passed. This
//! command does not wait, which is why it needs direct access to the catalog: no request from the network can do that.

use lode_core::catalog::history::SetRedundancy;
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use lode_core::catalog::query::history;
use lode_core::catalog::redundancy_change::{Change, ChangeRefusal};
use lode_core::object::Bucket;
use lode_core::routes::redundancy::INHERIT;
use lode_smol::catalog::Catalog;
use serde::Serialize;

use super::change_log::warn_unless_logged;
use super::retry_failure;
use crate::cli::confirm::confirm;
use crate::startup::args::SetRedundancyArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};

#[derive(Serialize)]
struct SetRedundancyJson<'a> {
    /// Null for the whole store.
    bucket: Option<&'a str>,
    /// Null if the setting was removed.
    setting: Option<String>,
}

pub(super) fn set(catalog: &dyn Catalog, args: &SetRedundancyArgs, output: Output) -> Result<(), Failure> {
    let change = Change::new(args.bucket.clone(), args.to.0);
    // The hidden buckets are those in which Lode keeps its own data, such as the parts of uploads.
    if args.bucket.as_ref().is_some_and(Bucket::is_hidden) {
        return Err(Failure::Usage(ChangeRefusal::HiddenBucket.to_string()));
    }
    let bucket = args.bucket.as_ref().map(Bucket::as_str);
    let subject = bucket.unwrap_or("the store");
    // The alternate format writes "3 copies" instead of "3".
    let to = change.to.map_or_else(|| INHERIT.to_owned(), |to| format!("{to:#}"));
    if !args.common.yes {
        confirm(&format!("Set the redundancy of {subject} to {to} now, without waiting for undo windows?"))?;
    }
    // The request needs the current settings, because a bucket without a setting of its own inherits that of the store.
    let answer = smol::block_on(catalog.execute(Request::Bucket(BucketRequest::Redundancy))).map_err(retry_failure)?;
    let Answer::Bucket(BucketAnswer::Redundancy(settings)) = answer else {
        unreachable!("the answer of the catalog fits the request")
    };
    // This query is in `history` because it also updates the undo windows that would delay the change.
    let query = history::set_redundancy(SetRedundancy::forced(&change, &settings));
    let outcome = smol::block_on(catalog.query(query)).map_err(retry_failure)?;
    if outcome.is_err() {
        return Err(Failure::Usage(format!("this catalog has no bucket {subject}: see `lode bucket list`")));
    }
    // Only a running server can write the change to the change log. This waits a few seconds for that.
    warn_unless_logged(catalog);
    catalog.close();
    let message =
        format!("the redundancy of {subject} is set to {to}. Servers convert the objects in the background\n");
    let setting = change.to.map(|to| to.to_string());
    output.done(&message, &to_json(&SetRedundancyJson { bucket, setting }))
}
