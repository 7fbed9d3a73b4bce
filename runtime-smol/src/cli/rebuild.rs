//! `lode rebuild-catalog`: rebuilds a lost catalog from the data servers, into a new or empty database.
//!
//! This command is older than `lode catalog recover`, and must be given all data servers.

mod new_catalog;

use lode_core::base::address::ServerAddress;
use lode_smol::catalog::{Catalog, MemoryCatalog};
use serde::Serialize;
use serde_json::Value;

use self::new_catalog::NewCatalog;
use super::catalog::job::{self, Job, Outcome, RepairOptions};
use super::catalog::servers::{Servers, remembered_servers};
use crate::startup::args::RebuildArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::settings_copy::{Copied, SettingsReader};

/// What the command prints in the end.
struct Summary<'a> {
    args: &'a RebuildArgs,
    servers: &'a Servers,
    outcome: Outcome,
}

#[derive(Serialize)]
struct RebuildJson {
    catalog: String,
    dry_run: bool,
    data_servers: Vec<String>,
    /// The data servers that the operator has left out with `--without`.
    without: Vec<String>,
    copies: u64,
    blobs: usize,
    objects: usize,
    versions: usize,
    /// How many of the versions are delete markers.
    tombstones: usize,
    /// How many version numbers are guesses.
    assumed: usize,
    /// The first of the blobs that are not versions.
    left_out: Vec<String>,
    /// Describes the settings copy that was used, if any.
    settings: Option<Value>,
}

pub(super) fn run(args: &RebuildArgs, output: Output) -> Result<(), Failure> {
    let reader = SettingsReader::new(&args.settings)?;
    // An existing catalog is refused first, before hours are spent on reading.
    let new_catalog = if args.dry_run { None } else { Some(NewCatalog::open(&args.catalog)?) };
    let client = &job::client(*args.timeout, &args.tls, &args.cluster_key)?;
    let servers = &smol::block_on(Servers::named(client, &args.data_servers, &args.without))?;
    // Data servers remember the other members of their cluster. The command fails if one of those was neither given nor left out
    // with `--without`.
    let remembered = smol::block_on(remembered_servers(client, &servers.to_read));
    servers.check_all_named(&remembered)?;

    let dry_run_catalog = MemoryCatalog::default();
    let catalog: &dyn Catalog = match &new_catalog {
        Some(new_catalog) => new_catalog.catalog(),
        None => &dry_run_catalog,
    };
    let job = Job {
        catalog,
        client,
        servers,
        temporary_folder: job::temporary_folder(&args.catalog),
        commits: &[],
        settings: Some(&reader),
        // This is the age up to which a blob without a label counts as a version.
        // A void blob is one of which the change log says that it is no version.
        believed_for: Some(*args.believed_for),
        believes_void_blobs: false,
        skips_damaged_log: false,
        output,
    };
    let options = RepairOptions {
        // This decides about the objects of deleted buckets whose names were used again. `None` fails if there are any.
        earlier_buckets: args.earlier_buckets,
        // Each bucket keeps at least this many old versions.
        least_retention: Some(args.old_versions),
        dry_run: args.dry_run,
    };
    let outcome = smol::block_on(job.repair(options))?;
    if let Some(new_catalog) = new_catalog {
        new_catalog.finish()?;
    }

    servers.warn_of_left_out();
    for warning in outcome.report.warnings() {
        remark(&warning);
    }
    let summary = Summary { args, servers, outcome };
    output.done(&summary.to_text(), &summary.to_json())
}

impl Summary<'_> {
    fn to_text(&self) -> String {
        let Self { args, servers, outcome: Outcome { copies, blobs, settings, report } } = self;
        let versions = report.restored.count;
        let tombstones = report.tombstones;
        let left_out = report.left_out.count;
        let servers = servers.to_read.len();
        let done = if args.dry_run { "would be put" } else { "were put" };
        let mut text = format!(
            "{copies} copies of {blobs} blobs were found on {servers} data servers\n\
             {versions} versions of {} objects {done} into {}, {tombstones} of them delete markers\n",
            report.keys.0, args.catalog,
        );
        if report.guessed > 0 {
            text += &format!(
                "{} of them have no version number, or one that is used twice: their numbers are guesses\n",
                report.guessed
            );
        }
        if left_out > 0 {
            text += &format!("blobs left out, because they are not versions: {left_out} (--json lists them)\n");
        }
        if !args.dry_run {
            text += "Make a new backup of the catalog: earlier backups do not match the rebuilt catalog.\n";
        }
        if let Some(settings) = settings {
            text += &format!("{settings}, {done} there\n");
        } else if !args.dry_run && (args.settings.is_given_up() || !report.unknown_buckets.is_empty()) {
            text += "Access keys and bucket settings are still missing. A file from `lode catalog export-settings` \
                 brings them back:\n";
            text += &format!("  lode catalog import-settings FILE --catalog {} --lower-old-versions\n", args.catalog);
            text += "With --lower-old-versions, each bucket keeps as many old versions as the file says, and the rest \
                 are deleted.\n";
            text += "Without such a file, set them again:\n";
            text += "  lode bucket set NAME --old-versions N\n  lode key create --from FILE\n  lode key require on\n";
            text += "and, with an S3 client, default encryption, policies, ACLs and other bucket settings.\n";
        }
        text
    }

    fn to_json(&self) -> Value {
        let Self { args, servers, outcome: Outcome { copies, blobs, settings, report } } = self;
        let texts = |servers: &[ServerAddress]| -> Vec<String> { servers.iter().map(ToString::to_string).collect() };
        let left_out: Vec<String> = report.left_out.first.iter().map(ToString::to_string).collect();
        to_json(&RebuildJson {
            catalog: args.catalog.to_string(),
            dry_run: args.dry_run,
            data_servers: texts(&servers.to_read),
            without: texts(&servers.left_out),
            copies: *copies,
            blobs: *blobs,
            objects: report.keys.0,
            versions: report.restored.count,
            tombstones: report.tombstones,
            assumed: report.guessed,
            left_out,
            settings: settings.as_ref().map(Copied::to_json),
        })
    }
}
