//! `lode import`: copies buckets and users from another S3 store, or from local directories, into Lode.
//!
//! [The core](lode_core::replication::import) does the work, here in the client's process. This file connects it to both stores,
//! shows the plan, asks for confirmation, and turns the report into an exit status.

pub(super) mod destination;
mod json;
pub(super) mod local;
mod report;
mod watch;

use std::sync::Arc;

use lode_core::replication::ImportRules;
use lode_core::replication::import::{Import, Options, Report};
use lode_core::s3::client::{Endpoint, Error, Store};
use lode_smol::outbound::S3Transport;
use serde_json::Value;

use self::destination::Destination;
use self::report::{Listing, Space};
use self::watch::{Importance, Watch};
use super::confirm::confirm;
use super::{foreign_key, unzip};
use crate::startup::args::ImportStoreArgs;
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::counted;
use crate::startup::s3_url::bare_name;
use crate::startup::{directory_pattern, open_files};
use crate::volume::{VolumeOptions, activity};

/// Runs the command.
pub(super) async fn run(args: &ImportStoreArgs, output: Output) -> Result<(), Failure> {
    open_files::raise_limit();
    match &args.sources[..] {
        [url] if local::is_url(url) => Box::pin(import_store(&url.to_string_lossy(), args, output)).await,
        sources if sources.iter().any(|source| source.to_string_lossy().contains("://")) => {
            Err(Failure::Usage("give either one URL, or the directories of one stopped MinIO".to_owned()))
        }
        _ => Box::pin(import_directories(args, output)).await,
    }
}

async fn import_store(url: &str, args: &ImportStoreArgs, output: Output) -> Result<(), Failure> {
    if args.as_bucket.is_some() {
        return Err(Failure::Usage(
            "--as-bucket is for a plain folder. To rename a bucket, use --bucket NAME=NEW".to_owned(),
        ));
    }
    let (mut endpoint, bucket_in_url) = Endpoint::read(url).map_err(Failure::Usage)?;
    endpoint.region = args.source_region.clone().or(endpoint.region);
    endpoint.addressing = args.source_addressing;
    let buckets = select_buckets(bucket_in_url, &args.buckets).map_err(Failure::Usage)?;
    let source_key = foreign_key::find(args.source_key_file.as_deref(), args.source_profile.as_deref())?;
    let transport = destination::transport(&endpoint, args.source_ca.clone(), *args.common.cluster.timeout, args.rate)?;
    let transport = Arc::new(transport.through_proxies());
    let destination = destination::connect(&args.common.cluster, None).await?;
    let import = Import {
        source: Store::new(transport.clone(), endpoint, source_key.clone()),
        target: destination.store.clone(),
        // The import reads the users from MinIO's admin API with the source's key, and needs a way to unpack that zip file.
        users: if imports_users(args, &buckets) { Some((source_key, unzip::files)) } else { None },
        buckets,
        options: options(args, &destination),
    };
    let source = import.source.endpoint().to_string();
    show_and_run(&import, &source, args, &destination, transport, output).await
}

async fn import_directories(args: &ImportStoreArgs, output: Output) -> Result<(), Failure> {
    let directories = directory_pattern::expand(&args.sources)?;
    let buckets = select_buckets(None, &args.buckets).map_err(Failure::Usage)?;
    let source_key = foreign_key::find(args.source_key_file.as_deref(), args.source_profile.as_deref())?;
    let destination = destination::connect(&args.common.cluster, args.rate).await?;
    let is_root_certain = source_key.is_some();
    // Most people give Lode the root credentials that MinIO had.
    let root = source_key.or_else(|| Some(destination.key.clone()));
    let single_bucket = args.as_bucket.as_ref().map(ToString::to_string);
    let volume_options = VolumeOptions { root, is_root_certain, single_bucket, ..VolumeOptions::default() };
    let local = local::open_volume(&directories, volume_options)?;
    if args.follow && local.volume.is_minio() {
        return Err(Failure::Usage(
            "--follow needs the URL of a running MinIO. Its directories can be read only while it is stopped"
                .to_owned(),
        ));
    }
    let may_run = local.volume.is_minio() && !local.volume.is_disabled();
    let activity = if may_run { Some(local::await_quiet(&local, output)?) } else { None };

    let mut import = local.import(destination.store.clone(), options(args, &destination));
    if buckets.is_empty() {
        import.options.source_notes.extend_from_slice(local.volume.notes_about_stray_files());
    }
    import.users.take_if(|_| !imports_users(args, &buckets));
    import.buckets = buckets;
    let transport = Arc::clone(&destination.transport);
    let imported = show_and_run(&import, &import.source.endpoint().host, args, &destination, transport, output).await;
    // If MinIO has started meanwhile, that explains any difference, and makes an equal result doubtful.
    activity.map_or(Ok(()), |activity| activity::require_unchanged(&local.directories(), &activity))?;
    imported
}

/// By default, users are imported only with the whole store.
const fn imports_users(args: &ImportStoreArgs, buckets: &[(String, String)]) -> bool {
    args.users || (buckets.is_empty() && !args.no_users)
}

fn options(args: &ImportStoreArgs, destination: &Destination) -> Options {
    Options {
        source_prefix: args.source_prefix.clone().unwrap_or_default(),
        checks_etags: !args.no_etag_check,
        at_a_time: args.concurrency.into(),
        part_bytes: None,
        // Only the last run enables lifecycle rules, and the other settings that would disturb the copy.
        finishes: args.finish,
        // This lets the import remove more than a tenth of a bucket, and weaken locks, without asking.
        removes_any: args.allow_removals,
        trusts_listing: args.trust_listing,
        can_encrypt: destination.status.api.can_encrypt.unwrap_or(true),
        overwrites_local_changes: args.overwrite_local_changes,
        rules: ImportRules {
            is_current_only: args.current_only,
            allows_unencrypted: args.allow_unencrypted,
            trims_metadata: args.trim_metadata,
            keeps_surplus: false,
        },
        source_notes: Vec::new(),
    }
}

/// `meter` is the transport through which the content of the objects passes.
async fn show_and_run(
    import: &Import,
    source: &str,
    args: &ImportStoreArgs,
    destination: &Destination,
    meter: Arc<S3Transport>,
    output: Output,
) -> Result<(), Failure> {
    if !output.is_json() {
        output.done(&format!("Plan for importing {source} into {}:\n", import.target.endpoint()), &Value::Null)?;
    }
    let watch = Watch::new(args, output, meter);
    let work = Box::pin(plan_and_copy(import, args, destination.status.space.as_ref(), &watch));
    smol::future::or(work, watch.show_progress()).await
}

async fn plan_and_copy(
    import: &Import,
    args: &ImportStoreArgs,
    space: Option<&Space>,
    mut watch: &Watch<'_>,
) -> Result<(), Failure> {
    let failed = |error: Error| to_failure(&error, args);
    let plan = import.plan(&mut watch).await.map_err(failed)?;
    // If every bucket has failed, there is no plan worth showing.
    if plan.buckets.iter().all(|bucket| bucket.error.is_some())
        && let Some(error) = plan.buckets.iter().find_map(|bucket| bucket.error.as_ref())
    {
        return Err(to_failure(error, args));
    }
    let listing = if args.dry_run { Listing::Complete } else { Listing::Shortened };
    watch.show_plan(&plan, &report::describe_plan(&plan, space, listing))?;
    let lacks_space = space.is_some_and(|space| !space.fits(&plan));
    if lacks_space && !args.ignore_space {
        let remedy = "not enough space: add disks, choose buckets with --bucket, or begin anyway with --ignore-space";
        return Err(Failure::Refused { status: 507, code: "does_not_fit".to_owned(), message: remedy.to_owned() });
    }
    if args.dry_run {
        return Ok(());
    }
    confirm_plan(&plan, args)?;
    if args.follow {
        let last_round = import.follow(*args.interval, &mut watch).await.map_err(failed)?;
        return require_equal(&last_round);
    }
    let result = import.run(&mut watch).await.map_err(failed)?;
    // Something that could not be checked is printed even with `--quiet`.
    let needs_attention = !result.is_equal() || result.unchecked() > 0;
    let importance = if needs_attention { Importance::High } else { Importance::Low };
    watch.print(&report::describe_result(&result, &import.options.rules), importance)?;
    require_equal(&result)
}

/// With `--yes`, nobody is asked. Nobody may read the plan either, so versions that would expire need an option of their own.
fn confirm_plan(plan: &Report, args: &ImportStoreArgs) -> Result<(), Failure> {
    let expiring = plan.total().expiring;
    if expiring == 0 || args.allow_expiry {
        return if args.yes { Ok(()) } else { confirm("Import this?") };
    }
    let warning =
        format!("lifecycle rules would delete {} right after the import", counted(expiring, "version", "versions"));
    if !args.yes {
        return confirm(&format!("Import this, although {warning}?"));
    }
    let message = format!(
        "nothing was imported, because {warning}. Change the rules, or import into another bucket. If the deletions are \
         intended, add --allow-expiry"
    );
    Err(Failure::Refused { status: 409, code: "would_expire".to_owned(), message })
}

/// Fails unless both sides are known to be equal, so that a script can rely on the exit status.
fn require_equal(report: &Report) -> Result<(), Failure> {
    if !report.is_held() && report.is_equal() && !report.is_unproven {
        return Ok(());
    }
    let (code, message) = if report.is_held() {
        (
            "removals_held",
            "STOPPED before removing more than a tenth of a bucket. Use --dry-run to list what is missing at the \
             source. If those deletions are intended, run the command once with --allow-removals",
        )
    } else if report.is_equal() && report.counts_more_than_listed() {
        (
            "unproven",
            "the source counts more objects than it lists, so some may be missing. Follow the advice above: \
             --trust-listing does not override this",
        )
    } else if report.is_equal() {
        (
            "unproven",
            "the import cannot prove that it is complete, for the reasons above. Follow their advice. Or make sure in \
             another way that the source lists all its objects, and repeat the command with --trust-listing",
        )
    } else {
        (
            "differs",
            "the two sides differ, as listed above. Fix these problems, and repeat the command. If clients still \
             write to the source, add --follow",
        )
    };
    Err(Failure::Refused { status: 409, code: code.to_owned(), message: message.to_owned() })
}

/// Returns each selected bucket's name at the source and its name in Lode. An empty list selects all buckets.
fn select_buckets(in_url: Option<String>, options: &[String]) -> Result<Vec<(String, String)>, String> {
    if in_url.is_some() && !options.is_empty() {
        return Err("with --bucket, leave the bucket out of the URL".to_owned());
    }
    let mut names: Vec<(String, String)> = Vec::new();
    for option in in_url.iter().chain(options) {
        let (source, destination) = option.split_once('=').unwrap_or((option, option));
        let source = bare_name(source);
        let destination = bare_name(destination);
        let is_taken = names.iter().any(|(_, taken)| taken == destination);
        if source.is_empty() || source.contains('/') || is_taken {
            return Err(format!(
                "--bucket {option:?}: write NAME or NAME=NEW, and use each destination name only once"
            ));
        }
        names.push((source.to_owned(), destination.to_owned()));
    }
    Ok(names)
}

fn to_failure(error: &Error, args: &ImportStoreArgs) -> Failure {
    let has_source_key = args.source_key_file.is_some() || args.source_profile.is_some();
    let message = if error.status == 403 && !has_source_key {
        format!("access was denied. Give the source's access key with --source-key-file. Details: {error}")
    } else {
        error.to_string()
    };
    match error.status {
        // There was no usable response.
        0 => Failure::Refused { status: 503, code: "unreachable".to_owned(), message },
        status => Failure::Refused { status, code: error.code.clone(), message },
    }
}
