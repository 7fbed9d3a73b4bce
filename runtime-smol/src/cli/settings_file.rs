//! `lode catalog export-settings` and `import-settings`: copy access keys and bucket settings to a file, and back into a catalog.

use std::borrow::Cow;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use lode_core::catalog::query;
use lode_core::s3::declared::sections_of;
use lode_smol::catalog::settings;
use lode_smol::catalog::settings::{Imported, Settings, SettingsError, Surplus};
use serde::Serialize;
use serde_json::{Map, Value};

use super::catalog::{check_target_file, retry_failure};
use crate::startup::args::{ImportArgs, SaveArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::counted;
use crate::startup::text_file;

/// The export also writes these sections, but only `lode apply` reads them.
const SECTIONS_FOR_APPLY: [&str; 4] = ["users", "groups", "policies", "service_accounts"];

#[derive(Serialize)]
struct ExportJson<'a> {
    /// JSON cannot hold a path that is not UTF-8.
    file: Cow<'a, str>,
    keys: usize,
    users: usize,
    buckets: usize,
}

#[derive(Serialize)]
struct ImportJson {
    keys: usize,
    /// The access keys that already exist with another secret or other permissions, and were not changed.
    keys_that_differ: Vec<String>,
    buckets: usize,
    /// The buckets that keep more old versions than the file says.
    buckets_that_keep_more: Vec<String>,
    /// The buckets whose limit this import has lowered, so that some of their old versions are deleted.
    buckets_that_keep_fewer: Vec<String>,
    /// The buckets that did not get the file's Object Lock, because their versioning is suspended.
    buckets_without_lock: Vec<String>,
}

/// Runs `lode catalog export-settings`.
pub(super) fn export(args: &SaveArgs, output: Output) -> Result<(), Failure> {
    check_target_file(args)?;
    let catalog = super::catalog::open(&args.place.catalog)?;
    let settings = smol::block_on(Settings::read(&*catalog))?;
    let identities = smol::block_on(catalog.query(query::identities(None))).map_err(SettingsError::from)?;
    let sections = sections_of(&identities);
    let users = sections.get("users").map_or(0, Vec::len);
    let mut text = settings.to_text();
    if !sections.is_empty() {
        let mut document: Map<String, Value> = serde_json::from_str(&text).unwrap_or_default();
        for (name, items) in sections {
            document.insert(name.to_owned(), items.into());
        }
        text = format!("{:#}\n", Value::from(document));
    }
    write_private_file(&args.file, &text).map_err(|error| Failure::Local {
        action: "write",
        path: args.file.clone(),
        error,
    })?;

    let keys = settings.keys.len();
    let buckets = settings.buckets.len();
    let message = format!(
        "exported {}{} and the settings of {} to {}\n\
         The file contains secret keys: keep it private.\n",
        counted(keys as u64, "access key", "access keys"),
        if users > 0 { format!(", {}", counted(users as u64, "user", "users")) } else { String::new() },
        counted(buckets as u64, "bucket", "buckets"),
        args.file.display()
    );
    output.done(&message, &to_json(&ExportJson { file: args.file.to_string_lossy(), keys, users, buckets }))
}

/// Runs `lode catalog import-settings`, which adds the file's access keys and bucket settings to a catalog.
pub(super) fn import(args: &ImportArgs, output: Output) -> Result<(), Failure> {
    let unreadable = |error| Failure::Local { action: "read", path: args.file.clone(), error };
    let invalid = |reason: String| Failure::Usage(format!("{} cannot be imported: {reason}", args.file.display()));
    let bytes = fs::read(&args.file).map_err(unreadable)?;
    let text = text_file::decode_exactly(&bytes)
        .map_err(|line| invalid(format!("line {line} is not UTF-8: save the file as UTF-8")))?;
    let settings = Settings::of_text(&text).map_err(invalid)?;

    let catalog = super::catalog::open(&args.place.catalog)?;
    // The surplus is the old versions that a bucket keeps beyond the limit in the file.
    let surplus = if args.lower_old_versions { Surplus::Goes } else { Surplus::Stays };
    let imported = smol::block_on(settings::import(&*catalog, &settings, surplus))?;
    catalog.close();

    for key in &imported.other_keys {
        remark(&format!(
            "warning: the access key {key} already exists with a different secret key or permissions, and was not \
             changed"
        ));
    }
    let document: Value = text.parse().unwrap_or_default();
    if SECTIONS_FOR_APPLY.iter().any(|section| document.get(section).is_some()) {
        remark("warning: the file also has users or policies: add them with `lode apply FILE` when the store runs");
    }
    let message = describe_import(&imported, surplus);
    let json = ImportJson {
        keys: imported.keys,
        keys_that_differ: imported.other_keys,
        buckets: imported.buckets,
        buckets_that_keep_more: imported.keep_more,
        buckets_that_keep_fewer: imported.lowered,
        buckets_without_lock: imported.unlocked,
    };
    output.done(&message, &to_json(&json))
}

fn describe_import(imported: &Imported, surplus: Surplus) -> String {
    let Imported { keys, buckets, keep_more, lowered, unlocked, .. } = imported;
    let existing_entries = match surplus {
        Surplus::Stays => "existing entries were not changed",
        Surplus::Goes => "existing entries were not changed, except for limits on old versions",
    };
    let mut text = format!(
        "added {} and the settings of {}; {existing_entries}\n",
        counted(*keys as u64, "access key", "access keys"),
        counted(*buckets as u64, "bucket", "buckets")
    );
    if !lowered.is_empty() {
        text += &format!(
            "these buckets keep fewer old versions than before, and the others are deleted: {}\n",
            lowered.join(", ")
        );
    }
    if !keep_more.is_empty() {
        text += &format!("these buckets keep more old versions than the file says: {}\n", keep_more.join(", "));
        text += match surplus {
            Surplus::Stays => {
                "To let them keep as many as the file says, run this command again with --lower-old-versions\n"
            }
            Surplus::Goes => "A client has enabled versioning or Object Lock there since the export\n",
        };
    }
    if !unlocked.is_empty() {
        text += &format!(
            "Object Lock was not enabled for these buckets, because their versioning is suspended: {}\n",
            unlocked.join(", ")
        );
    }
    text
}

impl From<SettingsError> for Failure {
    fn from(error: SettingsError) -> Self {
        retry_failure(error)
    }
}

/// Writes a file that only its owner can read. The text goes to a temporary file first, so that a crash leaves no partial export.
fn write_private_file(path: &Path, text: &str) -> io::Result<()> {
    let mut temporary_path = path.as_os_str().to_owned();
    temporary_path.push(".new");
    // An earlier attempt may have left this file behind. It is not reused, because the mode applies only to a new file.
    let _removed = fs::remove_file(&temporary_path);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary_path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(&temporary_path, path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn only_the_owner_can_read_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("settings");
        fs::write(&file, "older").unwrap();
        write_private_file(&file, "new").unwrap();
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
