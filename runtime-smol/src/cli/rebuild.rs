//! `lode rebuild-catalog`: recovers a lost catalog into a new place. It is older than `lode catalog recover`, and must be told
//! all data servers.

mod new_catalog;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::stale::CatalogId;
use lode_smol::catalog::MemoryCatalog;
use lode_smol::recovery;
use serde_json::{Value, json};

use self::new_catalog::NewCatalog;
use super::catalog::job::{self, Job, Mending, Outcome};
use super::catalog::servers::Servers;
use crate::startup::args::RebuildArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::settings_copy::{Copied, SettingsReader};

/// Result of the command.
struct Told<'a> {
    args: &'a RebuildArgs,
    servers: &'a Servers,
    outcome: Outcome,
}

/// Carries out the command.
pub(super) fn run(args: &RebuildArgs, output: Output) -> Result<(), Failure> {
    let reader = SettingsReader::new(&args.settings)?;
    // An existing catalog is refused first, before hours are spent on reading.
    let new = if args.dry_run { None } else { Some(NewCatalog::open(&args.catalog)?) };
    let client = &job::client(*args.timeout, &args.tls, &args.cluster_key)?;
    let servers = &smol::block_on(Servers::named(client, &args.data_servers, &args.without))?;
    // The catalog number does not matter here. Servers that do not answer are reported later, when they are read.
    servers
        .assert_named(&smol::block_on(recovery::memory_of_some(client, &servers.asked, CatalogId::new(0))).0.servers)?;

    let empty = MemoryCatalog::default();
    let (catalog, folder) = (new.as_ref().map_or(&empty as _, NewCatalog::catalog), job::folder_for(&args.catalog));
    let (settings, believed_for) = (Some(&reader), Some(*args.believed_for));
    let job = Job {
        catalog,
        client,
        servers,
        folder,
        commits: &[],
        settings,
        believed_for,
        believes_void_blobs: false,
        skips_damaged_log: false,
        output,
    };
    let (earlier_buckets, least_retention) = (args.earlier_buckets, Some(args.old_versions));
    let outcome = smol::block_on(job.mend(Mending { earlier_buckets, least_retention, dry_run: args.dry_run }))?;
    new.map(NewCatalog::finish).transpose()?;

    servers.warn_of_left_out();
    outcome.report.warnings().iter().for_each(|warning| remark(warning));
    let told = Told { args, servers, outcome };
    output.done(&told.to_text(), &told.to_json())
}

impl Told<'_> {
    fn to_text(&self) -> String {
        let Self { args, servers, outcome: Outcome { copies, blobs, settings, report } } = self;
        let (versions, tombstones, left_out) = (report.restored.count, report.tombstones, report.left_out.count);
        let servers = servers.asked.len();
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
        json!({
            "catalog": args.catalog.to_string(),
            "dry_run": args.dry_run,
            "data_servers": texts(&servers.asked),
            "without": texts(&servers.without),
            "copies": copies,
            "blobs": blobs,
            "objects": report.keys.0,
            "versions": report.restored.count,
            "tombstones": report.tombstones,
            "assumed": report.guessed,
            "left_out": left_out,
            "settings": settings.as_ref().map(Copied::to_json),
        })
    }
}
