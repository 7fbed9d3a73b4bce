//! `lode catalog`: the commands that open the catalog's database directly, and so need no API server.
//!
//! This file chooses the subcommand, implements `backup`, and has the checks that several subcommands share.

mod accept;
mod change_log;
pub(super) mod job;
mod moving;
mod purge;
mod recover;
mod redundancy;
pub(super) mod servers;
mod stale;
mod start_afresh;

use std::borrow::Cow;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::{Catalog, CatalogUrl};
use serde::Serialize;

use super::{keys_in_use, settings_file};
use crate::server::all_in_one::{belongs_to_mirror, is_mirrored, path_for_command};
use crate::startup::args::{CatalogAction, CatalogArgs, SaveArgs};
use crate::startup::failure::Failure;
use crate::startup::open_catalog;
use crate::startup::output::{Output, to_json};

#[derive(Serialize)]
struct BackupJson<'a> {
    /// JSON cannot hold a path that is not UTF-8.
    file: Cow<'a, str>,
    catalog: String,
    bytes: u64,
}

pub(super) fn run(args: &CatalogArgs, output: Output) -> Result<(), Failure> {
    match &args.action {
        CatalogAction::Backup(args) => backup(args, output),
        CatalogAction::Reconcile(args) => smol::block_on(recover::reconcile(args, output)),
        CatalogAction::Recover(args) => smol::block_on(recover::run(args, output)),
        CatalogAction::Accept(args) => smol::block_on(accept::run(args, output)),
        CatalogAction::StartAfresh(args) => smol::block_on(start_afresh::run(args, output)),
        CatalogAction::ShareDisks(args) => smol::block_on(start_afresh::share_disks(args, output)),
        CatalogAction::Move(args) => smol::block_on(moving::run(args, output)),
        CatalogAction::ExportSettings(args) => settings_file::export(args, output),
        CatalogAction::ImportSettings(args) => settings_file::import(args, output),
        CatalogAction::EncryptionKeys(args) => keys_in_use::run(args, output),
        CatalogAction::Purge(args) => purge::purge(&*open(&args.common.place.catalog)?, args, output),
        CatalogAction::SetRedundancy(args) => redundancy::set(&*open(&args.common.place.catalog)?, args, output),
        CatalogAction::SetUndo(args) => purge::set_undo(&*open(&args.common.place.catalog)?, args, output),
    }
}

fn backup(args: &SaveArgs, output: Output) -> Result<(), Failure> {
    let CatalogUrl::Sqlite(path) = &args.place.catalog else {
        let advice = "`lode catalog backup` is for catalogs in SQLite. For PostgreSQL, use pg_dump --schema=lode \
                      --format=custom --file=FILE URL";
        return Err(Failure::Usage(advice.to_owned()));
    };
    let source = existing_catalog(path)?;
    check_target_file(args)?;
    let bytes = SqliteCatalog::backup(&source, &args.file).map_err(|error| Failure::Start(error.to_string()))?;
    let size = bytesize::ByteSize(bytes);
    let message = format!("backed up {} to {}, {size}\n", path.display(), args.file.display());
    output.done(
        &message,
        &to_json(&BackupJson { file: args.file.to_string_lossy(), catalog: args.place.catalog.to_string(), bytes }),
    )
}

/// Refuses to overwrite the file of a backup or export without `--replace`, and a file of the catalog's mirror in any case.
pub(super) fn check_target_file(args: &SaveArgs) -> Result<(), Failure> {
    let is_of_mirror = matches!(&args.place.catalog, CatalogUrl::Sqlite(path) if is_mirrored(path));
    if is_of_mirror && belongs_to_mirror(&args.file) {
        return Err(Failure::Usage(format!("{} belongs to the catalog: choose another name", args.file.display())));
    }
    if args.file.exists() && !args.replace {
        let file = args.file.display();
        return Err(Failure::Usage(format!("{file} already exists: choose another name, or use --replace")));
    }
    Ok(())
}

/// The failure of a command that is safe to repeat after an error of the catalog.
pub(super) fn retry_failure(error: impl Display) -> Failure {
    Failure::Start(format!("{error}; run the command again"))
}

/// Returns the path to open, which differs from the given one if the catalog is mirrored.
fn existing_catalog(path: &Path) -> Result<PathBuf, Failure> {
    let to_open = path_for_command(path)?;
    if to_open == path && !path.is_file() {
        return Err(Failure::Usage(format!("the catalog {} does not exist", path.display())));
    }
    Ok(to_open)
}

/// Opens a catalog that must exist. A command does this once.
pub(super) fn open(url: &CatalogUrl) -> Result<Arc<dyn Catalog>, Failure> {
    // Opening a missing SQLite file would create an empty catalog.
    let url = if let CatalogUrl::Sqlite(path) = url { &CatalogUrl::Sqlite(existing_catalog(path)?) } else { url };
    open_catalog::open(url)?
        .ok_or_else(|| Failure::Usage("--catalog is missing: give the URL of the catalog".to_owned()))
}
