//! `lode unreadable`: lists the object versions whose data is lost or is on unavailable disks, or whose encryption key is missing.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Admin;
use crate::cli::lenient_json::{self, Printable};
use crate::startup::args::UnreadableArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::Counting;

/// One response of the server.
#[derive(Deserialize)]
struct Page {
    /// Each of these is an [`UnreadableVersion`]. `--json` prints them as the server sent them.
    objects: Vec<Value>,
    checked: u64,
    /// How many of the checked blobs are missing, whether or not an object needs them.
    missing_blobs: u64,
    #[serde(default)]
    unreadable_kept: u64,
    /// The data servers that have not answered. The data may come back with them.
    unavailable_disks: Vec<String>,
    next: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UnreadableVersion {
    bucket: Printable,
    key: Printable,
    version_id: Value,
    lacks_encryption_key: bool,
}

/// The totals of all pages, which `--json` prints as its last line.
#[derive(Default, Serialize)]
struct Summary {
    checked: u64,
    unreadable: usize,
    /// How many of the unreadable versions need an encryption key that the server lacks.
    without_encryption_key: usize,
    /// How many versions that an undo window keeps cannot be read. They are neither listed nor counted as `unreadable`.
    unreadable_kept: u64,
    missing_blobs: u64,
    unavailable_disks: BTreeSet<String>,
}

/// Runs the command. It fails if any object version is unreadable.
pub(in crate::cli) async fn run(args: &UnreadableArgs, output: Output) -> Result<(), Failure> {
    let summary = list_unreadable(&Admin::new(&args.cluster), output).await?;
    let Summary { checked, unreadable, without_encryption_key, unreadable_kept, missing_blobs, .. } = summary;
    let mut text = format!("object versions checked: {checked}, unreadable: {unreadable}\n");
    if unreadable_kept > 0 {
        text += &format!(
            "kept versions that lack their data or encryption key: {unreadable_kept}. An undo would bring them back as \
             unreadable objects.\n"
        );
    }
    // `lode status` counts these, too, and would seem to contradict the empty list.
    if unreadable == 0 && missing_blobs > 0 {
        text += &format!(
            "missing blobs that no present object needs: {missing_blobs}. They belong to versions that are kept for undo, to \
             unfinished uploads, to empty, deleted or overwritten objects, or to Lode's own records.\n"
        );
    }
    output.done(&text, &to_json(&summary))?;
    if unreadable == 0 {
        return Ok(());
    }
    if without_encryption_key == unreadable {
        return Err(Failure::EncryptionKeyMissing);
    }
    if without_encryption_key > 0 {
        // Otherwise the only advice would be to delete or overwrite the objects.
        remark(&Failure::EncryptionKeyMissing.to_string());
    }
    if summary.unavailable_disks.is_empty() {
        Err(Failure::ObjectsLost)
    } else {
        Err(Failure::ObjectsUnavailable { disks: summary.unavailable_disks.into_iter().collect() })
    }
}

/// Prints the objects as they are found.
async fn list_unreadable(admin: &Admin, output: Output) -> Result<Summary, Failure> {
    let bar = Counting::without_end(output, "checking", "versions");
    let mut summary = Summary::default();
    let mut after = String::new();
    loop {
        let response = admin.get("unreadable", &[("after", &after)]).await?;
        let page: Page =
            serde_json::from_value(response).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
        for object in &page.objects {
            let version: UnreadableVersion = lenient_json::read(object);
            summary.without_encryption_key += usize::from(version.lacks_encryption_key);
            bar.above(|| output.answer(&format_line(&version), object))?;
        }
        summary.checked += page.checked;
        summary.unreadable += page.objects.len();
        summary.unreadable_kept += page.unreadable_kept;
        summary.missing_blobs += page.missing_blobs;
        summary.unavailable_disks.extend(page.unavailable_disks);
        bar.done(summary.checked);
        let Some(next) = page.next else { return Ok(summary) };
        after = next;
    }
}

fn format_line(version: &UnreadableVersion) -> String {
    let mut line = format!("s3://{}/{}", version.bucket, version.key);
    if !version.version_id.is_null() {
        line += &format!("\tversion {}", Printable::new(&version.version_id));
    }
    if version.lacks_encryption_key {
        line += "\tits encryption key is missing";
    }
    line + "\n"
}
