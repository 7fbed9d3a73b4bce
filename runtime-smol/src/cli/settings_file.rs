//! `lode catalog export-settings` and `import-settings`: copies access keys and the settings of buckets to a file and back.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use lode_core::catalog::query;
use lode_core::s3::declared::sections_of;
use lode_smol::catalog::settings;
use lode_smol::catalog::settings::{Imported, Settings, SettingsError, Surplus};
use serde_json::{Map, Value, json};

use crate::startup::args::{ImportArgs, SaveArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::progress::counted;
use crate::startup::text_file;

/// Writes the file.
pub(super) fn export(args: &SaveArgs, output: Output) -> Result<(), Failure> {
    if args.file.exists() && !args.replace {
        let there = args.file.display();
        return Err(Failure::Usage(format!("{there} already exists: choose another name, or use --replace")));
    }
    let catalog = super::catalog::open(&args.place.catalog)?;
    let settings = smol::block_on(Settings::read(&*catalog))?;
    let failed = |error| Failure::Local { action: "write", path: args.file.clone(), error };
    let identities = smol::block_on(catalog.query(query::identities(None))).map_err(SettingsError::from)?;
    let (sections, mut text) = (sections_of(&identities), settings.to_text());
    let users = sections.get("users").map_or(0, Vec::len);
    if !sections.is_empty() {
        let mut file: Map<_, _> = serde_json::from_str(&text).unwrap_or_default();
        file.extend(sections.into_iter().map(|(name, items)| (name.to_owned(), items.into())));
        text = format!("{:#}\n", Value::from(file));
    }
    save(&args.file, &text).map_err(failed)?;
    let (keys, buckets) = (settings.keys.len(), settings.buckets.len());
    let told = format!(
        "exported {}{} and the settings of {} to {}\n\
         The file contains secret keys: keep it private.\n",
        counted(keys as u64, "access key", "access keys"),
        if users > 0 { format!(", {}", counted(users as u64, "user", "users")) } else { String::new() },
        counted(buckets as u64, "bucket", "buckets"),
        args.file.display()
    );
    output.done(&told, &json!({ "file": args.file, "keys": keys, "users": users, "buckets": buckets }))
}

/// Adds what is in the file to a catalog.
pub(super) fn import(args: &ImportArgs, output: Output) -> Result<(), Failure> {
    let failed = |error| Failure::Local { action: "read", path: args.file.clone(), error };
    let text = text_file::decode_exactly(&fs::read(&args.file).map_err(failed)?);
    let text = text.map_err(|line| format!("line {line} is not UTF-8: save the file as UTF-8"));
    let refused = |reason| Failure::Usage(format!("{} cannot be imported: {reason}", args.file.display()));
    let file: Value = text.as_deref().ok().and_then(|text| text.parse().ok()).unwrap_or_default();
    let settings = text.and_then(|text| Settings::of_text(&text)).map_err(refused)?;
    let catalog = super::catalog::open(&args.place.catalog)?;
    let surplus = if args.lower_old_versions { Surplus::Goes } else { Surplus::Stays };
    let Imported { keys, other_keys, buckets, keep_more, lowered, unlocked } =
        smol::block_on(settings::import(&*catalog, &settings, surplus))?;
    catalog.close();
    for key in &other_keys {
        remark(&format!(
            "warning: the access key {key} already exists with a different secret key or permissions, and was not \
             changed"
        ));
    }
    if ["users", "groups", "policies", "service_accounts"].iter().any(|section| file.get(section).is_some()) {
        remark("warning: the file also has users or policies: add them with `lode apply FILE` when the store runs");
    }
    let stays = match surplus {
        Surplus::Stays => "existing entries were not changed",
        Surplus::Goes => "existing entries were not changed, except for limits on old versions",
    };
    let mut told = format!(
        "added {} and the settings of {}; {stays}\n",
        counted(keys as u64, "access key", "access keys"),
        counted(buckets as u64, "bucket", "buckets")
    );
    if !lowered.is_empty() {
        told += &format!(
            "these buckets keep fewer old versions than before, and the others are deleted: {}\n",
            lowered.join(", ")
        );
    }
    if !keep_more.is_empty() {
        told += &format!("these buckets keep more old versions than the file says: {}\n", keep_more.join(", "));
        told += match surplus {
            Surplus::Stays => {
                "To let them keep as many as the file says, run this command again with --lower-old-versions\n"
            }
            Surplus::Goes => "A client has enabled versioning or Object Lock there since the export\n",
        };
    }
    if !unlocked.is_empty() {
        told += &format!(
            "Object Lock was not enabled for these buckets, because their versioning is suspended: {}\n",
            unlocked.join(", ")
        );
    }
    let json = json!({
        "keys": keys,
        "keys_that_differ": other_keys,
        "buckets": buckets,
        "buckets_that_keep_more": keep_more,
        "buckets_that_keep_fewer": lowered,
        "buckets_without_lock": unlocked,
    });
    output.done(&told, &json)
}

impl From<SettingsError> for Failure {
    fn from(error: SettingsError) -> Self {
        Self::Start(format!("{error}; run the command again"))
    }
}

/// Only the owner can read the file. It is complete, or not there.
fn save(file: &Path, text: &str) -> io::Result<()> {
    let mut new = file.as_os_str().to_owned();
    new.push(".new");
    let _left_by_another_attempt = fs::remove_file(&new);
    let mut into = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    into.write_all(text.as_bytes())?;
    into.sync_all()?;
    fs::rename(&new, file)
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
        save(&file, "new").unwrap();
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    }
}
