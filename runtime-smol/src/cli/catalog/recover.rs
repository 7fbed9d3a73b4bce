//! `lode catalog recover`, and the older `lode catalog reconcile`, which must be told all data servers.

use std::collections::BTreeSet;
use std::sync::Arc;

use lode_core::catalog::stale::Memory;
use lode_core::recovery::Recovery;
use lode_smol::catalog::{Catalog, CatalogUrl, MemoryCatalog};
use lode_smol::http::client::HttpClient;
use lode_smol::recovery;
use lode_smol::recovery::Recoverer;
use serde_json::{Value, json};

use super::job::{self, Job, Mending, Outcome, SET_ASIDE_FOR, stale_commits, tell_successor};
use super::open;
use super::servers::{self, Servers};
use crate::startup::args::{EarlierBuckets, ReconcileArgs, RecoverArgs, RecoveryArgs};
use crate::startup::failure::Failure;
use crate::startup::open_catalog;
use crate::startup::output::{Output, remark};
use crate::startup::recovery_report::{Report, listed, versions};
use crate::startup::settings_copy::{Copied, SettingsReader};

/// Carries out `lode catalog recover`.
pub(super) async fn run(args: &RecoverArgs, output: Output) -> Result<(), Failure> {
    let RecoverArgs { recovery, data_servers, bus, earlier_buckets } = args;
    let (url, reader) = (&recovery.place.catalog, SettingsReader::new(&recovery.settings)?);
    let client = job::client(*recovery.timeout, &recovery.tls, &recovery.cluster_key)?;
    let is_missing = matches!(url, CatalogUrl::Sqlite(path) if !path.exists());
    let mut catalog = if is_missing { Arc::new(MemoryCatalog::default()) } else { open(url)? };

    let mut known: BTreeSet<_> = data_servers.iter().cloned().collect();
    known.extend(recovery::known_servers(&*catalog, &Memory::default()).await?);
    if let Some(bus) = bus.as_deref().filter(|_| data_servers.is_empty()) {
        known.extend(servers::on_bus(bus).await?);
    }
    if known.is_empty() {
        let advice = "no data server is known: name any one of them with --data, or give the broker with --bus";
        return Err(Failure::Usage(advice.to_owned()));
    }
    let servers = Servers::around(&client, known, &recovery.without).await?;
    if is_missing && !recovery.dry_run {
        catalog = open_catalog::open(url)?.unwrap_or(catalog);
    }
    mend(&*catalog, &client, &servers, (recovery, &reader), *earlier_buckets, output).await
}

/// Carries out `lode catalog reconcile`.
pub(super) async fn reconcile(args: &ReconcileArgs, output: Output) -> Result<(), Failure> {
    let ReconcileArgs { recovery, data_servers } = args;
    let (catalog, reader) = (open(&recovery.place.catalog)?, SettingsReader::new(&recovery.settings)?);
    let client = job::client(*recovery.timeout, &recovery.tls, &recovery.cluster_key)?;
    let servers = Servers::named(&client, data_servers, &recovery.without).await?;
    mend(&*catalog, &client, &servers, (recovery, &reader), Some(EarlierBuckets::Drop), output).await
}

async fn mend(
    catalog: &dyn Catalog,
    client: &HttpClient,
    servers: &Servers,
    (args, reader): (&RecoveryArgs, &SettingsReader),
    earlier_buckets: Option<EarlierBuckets>,
    output: Output,
) -> Result<(), Failure> {
    let (url, dry_run) = (&args.place.catalog, args.dry_run);
    let folder = job::folder_for(url);
    let is_lost = Recovery::is_lost(&Recoverer::new(catalog, client, &folder, &|_| ())?).await?;
    // A backup from before the first write looks lost, too. But it has a lineage, which later backups need.
    let stale = stale_commits(catalog, client, servers, args.set_aside && !is_lost, dry_run).await?;
    let commits = stale.as_ref().map(|(commits, _)| &commits[..]).unwrap_or_default();
    let believed_for = args.set_aside.then_some(SET_ASIDE_FOR);
    let job = Job {
        catalog,
        client,
        servers,
        folder,
        commits,
        settings: Some(reader),
        believed_for,
        believes_void_blobs: args.set_aside,
        skips_damaged_log: args.skip_damaged_log,
        output,
    };
    if !is_lost && stale.is_none() {
        let moved = job.add_holders(dry_run).await?;
        let would = if dry_run { "would be " } else { "" };
        let done = match moved {
            0 => "nothing to do".to_owned(),
            _ => format!("{would}recorded: the new locations of {}, moved or converted", versions(moved)),
        };
        let mut json = as_json(&Report::default(), None, dry_run);
        json["moved"] = moved.into();
        servers.warn_of_left_out();
        return output.done(&format!("{url} is up to date: {done}\n"), &json);
    }
    let Outcome { settings, report, .. } =
        job.mend(Mending { earlier_buckets, least_retention: None, dry_run }).await?;
    if !dry_run {
        if let Some((_, lineage)) = &stale {
            tell_successor(catalog, lineage, client, &servers.asked).await;
        }
        catalog.close();
    }
    servers.warn_of_left_out();
    report.warnings().iter().for_each(|warning| remark(warning));
    output.done(&text(&report, settings.as_ref(), is_lost, dry_run), &as_json(&report, settings.as_ref(), dry_run))
}

fn text(report: &Report, copied: Option<&Copied>, is_lost: bool, dry_run: bool) -> String {
    let would = if dry_run { "would be " } else { "" };
    let (restored, removed) = (versions(report.restored.count), versions(report.removed.count));
    let mut lines = if is_lost {
        vec![format!("{would}added: {restored}")]
    } else {
        vec![
            format!("{would}added: {restored}, written since the backup"),
            format!("{would}removed: {removed}, overwritten or deleted since the backup"),
        ]
    };
    if report.changed.count > 0 {
        lines.push(format!("{would}changed: the tags, ACLs or locks of {}", versions(report.changed.count)));
    }
    if !report.buckets.is_empty() {
        lines.push(format!("{would}brought up to date: the buckets {}", listed(&report.buckets)));
    }
    if !report.access_keys.is_empty() {
        lines.push(format!("{would}brought up to date: the users or access keys {}", listed(&report.access_keys)));
    }
    lines.extend(copied.map(|copied| format!("read from the data servers: {copied}")));
    lines.extend(report.guesses());
    if !report.unknown_buckets.is_empty() {
        let buckets = listed(&report.unknown_buckets);
        lines
            .push(format!("no settings were found for {buckets}: if they had any, use `lode catalog import-settings`"));
    }
    if !dry_run {
        lines.extend(is_lost.then(|| {
            "Make a new backup of the catalog: earlier backups do not match the recovered catalog.".to_owned()
        }));
        lines.push("API servers accept writes again within ten seconds".to_owned());
    }
    lines.join("\n") + "\n"
}

fn as_json(report: &Report, copied: Option<&Copied>, dry_run: bool) -> Value {
    json!({
        "dry_run": dry_run,
        "brought_back": report.restored.to_json(),
        "renumbered": report.renumbered_to_json(),
        "settings": copied.map(Copied::to_json),
        "removed": report.removed.to_json(),
        "changed": report.changed.to_json(),
        "without_copy": report.without_copy.to_json(),
        "buckets": report.buckets.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "access_keys": report.access_keys,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recovered_name_may_be_a_user() {
        let mut report = Report::default();
        report.access_keys.insert("alice".to_owned());
        let message = text(&report, None, true, false);
        assert!(message.contains("the users or access keys alice"), "{message}");
    }
}
