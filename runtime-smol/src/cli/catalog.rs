//! `lode catalog`: backs up a catalog or its settings, brings a restored one up to date, and moves one to PostgreSQL.

mod accept;
mod moving;
mod start_afresh;

use std::sync::Arc;
use std::time::Duration;

use lode_core::address::ServerAddress;
use lode_core::catalog::rebuild::Rebuild;
use lode_core::catalog::{BlobId, Bucket, ObjectPath, Retention, Version};
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::http::client::{ClientLimits, HttpClient};
use lode_smol::rebuild::{self, Difference, Found, Lineage, ReconcileError};
use lode_smol::settings;
use serde_json::json;

use super::args::{CatalogAction, CatalogArgs, ReconcileArgs, SaveArgs};
use super::cluster::proving;
use super::cluster_key;
use super::data_server::assert_admitted;
use super::failure::Failure;
use super::keys_in_use;
use super::open_catalog;
use super::output::{Output, remark};
use super::progress::Counting;
use super::rebuild::Servers;
use super::settings_copy::{Copied, SettingsReader};
use super::settings_file;
use super::tls::with_tls;

/// Age up to which a copy without a version number counts as the latest version, as in `lode rebuild-catalog`.
pub(super) const BELIEVED_FOR: Duration = Duration::from_secs(3600);

/// The same age limit for data that was set aside. Such data is removed before it gets this old, unless API servers run
/// with a `--set-aside-for` of more than a year.
const SET_ASIDE_FOR: Duration = Duration::from_secs(366 * 24 * 3600);

/// API servers check every ten seconds whether the catalog is marked as stale. A data server that hangs can delay that
/// by five seconds.
const UNTIL_ALL_KNOW: Duration = Duration::from_secs(17);

/// Number of keys that a message lists.
const NAMED: usize = 20;

/// Carries out the command.
pub(super) fn run(args: &CatalogArgs, output: Output) -> Result<(), Failure> {
    match &args.action {
        CatalogAction::Backup(args) => backup(args, output),
        CatalogAction::Reconcile(args) => smol::block_on(reconcile(args, output)),
        CatalogAction::Accept(args) => smol::block_on(accept::run(args, output)),
        CatalogAction::StartAfresh(args) => smol::block_on(start_afresh::run(args, output)),
        CatalogAction::Move(args) => smol::block_on(moving::run(args, output)),
        CatalogAction::ExportSettings(args) => settings_file::export(args, output),
        CatalogAction::ImportSettings(args) => settings_file::import(args, output),
        CatalogAction::EncryptionKeys(args) => keys_in_use::run(args, output),
    }
}

fn backup(args: &SaveArgs, output: Output) -> Result<(), Failure> {
    let CatalogUrl::Sqlite(path) = &args.place.catalog else {
        let advice = "`lode catalog backup` is for catalogs in SQLite. For PostgreSQL, use pg_dump --schema=lode \
                      --format=custom --file=FILE URL";
        return Err(Failure::Usage(advice.to_owned()));
    };
    if !path.is_file() {
        return Err(Failure::Usage(format!("the catalog {} does not exist", path.display())));
    }
    if args.file.exists() && !args.replace {
        let there = args.file.display();
        return Err(Failure::Usage(format!("{there} already exists: choose another name, or use --replace")));
    }
    let size_bytes = SqliteCatalog::backup(path, &args.file).map_err(|error| Failure::Start(error.to_string()))?;
    let size = bytesize::ByteSize(size_bytes);
    let told = format!("backed up {} to {}, {size}\n", path.display(), args.file.display());
    output.done(&told, &json!({ "file": args.file, "catalog": args.place.catalog.to_string(), "bytes": size_bytes }))
}

async fn reconcile(args: &ReconcileArgs, output: Output) -> Result<(), Failure> {
    let catalog = open(&args.place.catalog)?;
    let (servers, reader) = (Servers::of(&args.data_servers, &args.without)?, SettingsReader::new(&args.settings)?);
    let limits = ClientLimits { head: *args.timeout, stall: *args.timeout, ..ClientLimits::default() };
    let client = with_tls(HttpClient::new(limits), &args.tls);
    let client = proving(client, cluster_key::of_command(&args.cluster_key)?);
    let servers = servers.with_disks(&client).await?;
    assert_admitted(&client, &servers.asked).await?;
    let servers = servers.without_former(&client).await;
    let Some((commits, lineage)) = stale_commits(&*catalog, &client, &servers, args).await? else {
        warn_of_left_out(&servers.without);
        let told = format!("{} is up to date: nothing to do\n", args.place.catalog);
        return output.done(&told, &as_json(&Difference::default(), None, args.dry_run));
    };
    let believed_for = if args.set_aside { SET_ASIDE_FOR } else { BELIEVED_FOR };
    let found = find(&client, &servers.asked, output).await.map_err(Failure::ServersMissed)?;
    let mut own = own_blobs(&*catalog, found, &commits).await?;
    let copied = reader.choose(&client, &rebuild::later_settings(&*catalog, &mut own).await?).await?;
    let copied = copied.as_ref();
    let difference = compare(&*catalog, own, copied, believed_for, &commits, &servers.asked).await?;
    if !args.dry_run {
        // This comes first: once the catalog is up to date, its old lifecycle rules would delete new objects.
        if let Some(copied) = copied {
            settings::replace(&*catalog, &copied.settings).await?;
        }
        rebuild::hold_pieces(&*catalog, !servers.without.is_empty()).await?;
        rebuild::reconcile(&*catalog, &difference, &commits, &servers.asked).await?;
        tell_successor(&*catalog, &lineage, &client, &servers.asked).await;
        catalog.close();
    }
    warn_of_left_out(&servers.without);
    if !difference.renumbered.is_empty() {
        let versions_to: Vec<_> = difference.renumbered.iter().map(|moved| (moved.path.clone(), moved.to)).collect();
        remark(&format!(
            "{} written after the catalog was restored got a higher number, because older versions came back below: {}",
            versions(versions_to.len()),
            named(&versions_to)
        ));
    }
    if !difference.without_copy.is_empty() {
        remark(&format!(
            "warning: {} without any copy, deleted for good after the backup or lost: {}",
            versions(difference.without_copy.len()),
            named(&difference.without_copy)
        ));
    }
    output.done(&text(&difference, copied, args.dry_run), &as_json(&difference, copied, args.dry_run))
}

fn warn_of_left_out(without: &[ServerAddress]) {
    if !without.is_empty() {
        let without: Vec<&str> = without.iter().map(ServerAddress::as_str).collect();
        remark(&format!(
            "warning: {} left out: objects whose copies are all there are missing from the catalog. Their data is \
             kept: run this command again with all data servers once they answer",
            without.join(", ")
        ));
    }
}

/// Lets the data servers record the new id of the catalog. The catalog is in order by now, so a failure is only a warning.
async fn tell_successor(catalog: &dyn Catalog, lineage: &Lineage, client: &HttpClient, servers: &[ServerAddress]) {
    if !matches!(rebuild::tell_successor(catalog, lineage, client, servers).await, Ok(true)) {
        remark(
            "warning: no data server has recorded the new id of the catalog. Make a new backup now: an earlier one \
             cannot be reconciled with what is written from now on",
        );
    }
}

/// Reads what these data servers hold.
///
/// # Errors
/// The data servers that could not be read, with the reasons.
async fn find(client: &HttpClient, servers: &[ServerAddress], output: Output) -> Result<Found, Vec<String>> {
    let progress = Counting::without_end(output, "reading", "copies");
    let found = rebuild::find(client, servers, |found| progress.done(found.copies)).await;
    if found.failed.is_empty() {
        return Ok(found);
    }
    Err(found.failed.iter().map(|(server, error)| format!("{server}: {error}")).collect())
}

/// The blobs of this catalog. Another one may have buckets of the same names, which were created at other times.
async fn own_blobs(catalog: &dyn Catalog, mut found: Found, commits: &[BlobId]) -> Result<Rebuild, Failure> {
    found.rebuild.keep_only(&rebuild::uploaders(catalog, commits).await?);
    Ok(found.rebuild)
}

/// Compares the catalog with its blobs on these data servers. `copied` has settings that are later than the catalog's.
async fn compare(
    catalog: &dyn Catalog,
    own: Rebuild,
    copied: Option<&Copied>,
    believed_for: Duration,
    commits: &[BlobId],
    servers: &[ServerAddress],
) -> Result<Difference, Failure> {
    let kept = rebuild::retentions(catalog).await?;
    // For a bucket that the catalog does not know, all versions are restored.
    let of_bucket =
        |bucket: &Bucket| Copied::retention(copied, bucket, kept.get(bucket).copied().unwrap_or(Retention::Unlimited));
    let found = own.finish_each(of_bucket, believed_for);
    Ok(rebuild::compare(catalog, &found, commits, &servers.iter().cloned().collect()).await?)
}

/// The last commits to a stale catalog under all of its ids, and its lineage; `None` if it is not stale. If API servers
/// have not noticed yet that the catalog is stale, this waits until they have, because nobody may write while it is
/// brought up to date.
///
/// A catalog that knows all commits is declared stale with `--set-aside`, if it has a successor, or if it was rebuilt or
/// reconciled before without one of these data servers.
async fn stale_commits(
    catalog: &dyn Catalog,
    client: &HttpClient,
    servers: &Servers,
    args: &ReconcileArgs,
) -> Result<Option<(Vec<BlobId>, Lineage)>, Failure> {
    let before = rebuild::standing(catalog, None, &[]).await?;
    let memory = match rebuild::memory(client, &servers.asked, before.id).await {
        Err(ReconcileError::Missed(missed)) => return Err(Failure::ServersMissed(missed)),
        memory => memory?,
    };
    servers.assert_named(&rebuild::known_servers(catalog, &memory).await?)?;
    let lineage = rebuild::lineage(catalog, before.id, client, &servers.asked).await?;
    let is_stale = rebuild::standing(catalog, Some(before.id), &memory.commits).await?.is_stale;
    let commits = [&memory.commits[..], &lineage.commits].concat();
    if !is_stale {
        if !args.set_aside && !lineage.has_successor && !rebuild::is_any_unread(catalog, &servers.asked).await? {
            return Ok(None);
        }
        if args.dry_run {
            return Ok(Some((commits, lineage)));
        }
        rebuild::declare_stale(catalog, before.id).await?;
    }
    if !before.is_stale {
        remark("the catalog is stale; waiting until all API servers know this");
        async_io::Timer::after(UNTIL_ALL_KNOW).await;
    }
    Ok(Some((commits, lineage)))
}

/// Opens a catalog that must exist.
pub(super) fn open(url: &CatalogUrl) -> Result<Arc<dyn Catalog>, Failure> {
    if let CatalogUrl::Sqlite(path) = url
        && !path.is_file()
    {
        return Err(Failure::Usage(format!("the catalog {} does not exist", path.display())));
    }
    open_catalog::open(url)?
        .ok_or_else(|| Failure::Usage("--catalog is missing: give the URL of the catalog".to_owned()))
}

fn text(difference: &Difference, copied: Option<&Copied>, dry_run: bool) -> String {
    let Difference { missing, overtaken, .. } = difference;
    let (back, gone) = if dry_run { ("would be added", "would be removed") } else { ("added", "removed") };
    let mut text = format!(
        "{back}: {}, written since the backup\n{gone}: {}, overwritten since the backup\n",
        versions(missing.len()),
        versions(overtaken.len())
    );
    if let Some(copied) = copied {
        text += &format!("{}: {copied}\n", if dry_run { "would be brought up to date" } else { "brought up to date" });
        text += "This undoes changes of keys and settings since the restore: repeat them afterwards\n";
    }
    if !dry_run {
        text += "API servers accept writes again within ten seconds\n";
    }
    text
}

fn as_json(difference: &Difference, copied: Option<&Copied>, dry_run: bool) -> serde_json::Value {
    let missing = difference.missing.iter().map(|held| (held.path.clone(), held.record.version));
    json!({
        "dry_run": dry_run,
        "brought_back": list(&missing.collect::<Vec<_>>()),
        "renumbered": difference.renumbered.iter().map(|moved| json!({
            "bucket": moved.path.bucket.as_str(),
            "name": moved.path.key.as_str(),
            "from": moved.from.number(),
            "to": moved.to.number(),
        })).collect::<Vec<_>>(),
        "settings": copied.map(Copied::to_json),
        "removed": list(&difference.overtaken),
        "without_copy": list(&difference.without_copy),
    })
}

fn list(versions: &[(ObjectPath, Version)]) -> Vec<serde_json::Value> {
    let row = |(path, version): &(ObjectPath, Version)| json!({ "bucket": path.bucket.as_str(), "name": path.key.as_str(), "version": version.number() });
    versions.iter().map(row).collect()
}

fn versions(count: usize) -> String {
    if count == 1 { "1 version".to_owned() } else { format!("{count} versions") }
}

fn named(versions: &[(ObjectPath, Version)]) -> String {
    let some = versions.iter().take(NAMED).map(|(path, version)| {
        let place = if path.bucket == Bucket::objects() { String::new() } else { format!(" in {}", path.bucket) };
        format!("{:?} version {version}{place}", path.key.as_str())
    });
    let more = if versions.len() > NAMED { ", … (--json lists all)" } else { "" };
    some.collect::<Vec<_>>().join(", ") + more
}
