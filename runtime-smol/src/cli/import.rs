//! `lode import`: connects both stores, and lets [the core](lode_core::replication::import) do the work.

mod report;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use http_types::Method;
use lode_core::replication::ImportRules;
use lode_core::replication::import::{Import, Options, Report};
use lode_core::routes::s3_passage::PREFIX;
use lode_core::s3::client::{Addressing, Credentials, Endpoint, Error, Store};
use lode_smol::http::client::Request;
use lode_smol::outbound::S3Transport;
use lode_smol::tls::Trust;
use serde_json::Value;

use self::watch::Watch;
use super::api_servers::ApiServers;
use super::cluster::refusal;
use super::confirm::confirm;
use super::status::VIEW_BYTES;
use super::{client_key, foreign_key, unzip};
use crate::startup::args::{ClusterArgs, ImportStoreArgs};
use crate::startup::failure::Failure;
use crate::startup::open_files;
use crate::startup::output::Output;

/// Carries out the command.
pub(super) async fn run(args: &ImportStoreArgs, output: Output) -> Result<(), Failure> {
    open_files::raise_limit();
    let (mut endpoint, bucket) = Endpoint::read(&args.url).map_err(Failure::Usage)?;
    endpoint.region = args.source_region.clone().or(endpoint.region);
    endpoint.addressing = args.source_addressing;
    let buckets = chosen(bucket, &args.buckets).map_err(Failure::Usage)?;
    let key = foreign_key::find(args.source_key_file.as_deref(), args.source_profile.as_deref())?;
    let mut reading = transport(&endpoint, args.source_ca.clone(), *args.common.cluster.timeout)?.through_proxies();
    if let Some(rate) = args.rate.filter(|rate| rate.as_u64() > 0) {
        reading = reading.with_rate(rate.as_u64());
    }
    let (reading, (target, view)) = (Arc::new(reading), own_store(&args.common.cluster).await?);
    let import = Import {
        source: Store::new(reading.clone(), endpoint, key.clone()),
        target,
        users: (args.users || (buckets.is_empty() && !args.no_users)).then_some((key, unzip::files)),
        buckets,
        options: Options {
            source_prefix: args.source_prefix.clone().unwrap_or_default(),
            checks_etags: !args.no_etag_check,
            at_a_time: args.concurrency.into(),
            part_bytes: None,
            finishes: args.finish,
            removes_any: args.allow_removals,
            can_encrypt: view["api"]["can_encrypt"] != false,
            overwrites_local_changes: args.overwrite_local_changes,
            rules: ImportRules {
                is_current_only: args.current_only,
                allows_unencrypted: args.allow_unencrypted,
                trims_metadata: args.trim_metadata,
            },
        },
    };
    if !output.is_json() {
        let (source, target) = (import.source.endpoint(), import.target.endpoint());
        output.done(&format!("Plan for importing {source} into {target}:\n"), &Value::Null)?;
    }
    let watch = Watch::new(args, output, reading);
    smol::future::or(Box::pin(carry_out(&import, args, &view["space"], &watch)), watch.show_progress()).await
}

async fn carry_out(
    import: &Import,
    args: &ImportStoreArgs,
    space: &Value,
    mut watch: &Watch<'_>,
) -> Result<(), Failure> {
    let failed = |error: Error| failure(&error, args);
    let plan = import.plan(&mut watch).await.map_err(failed)?;
    if let Some([first, ..]) = plan.buckets.iter().map(|one| one.error.as_ref()).collect::<Option<Vec<_>>>().as_deref()
    {
        return Err(failure(first, args));
    }
    let fits = space["free_bytes"].as_u64().is_none_or(|free_bytes| plan.fits(free_bytes));
    watch.planned(&plan, &report::plan(&plan, (space, fits), args.dry_run))?;
    if !fits && !args.ignore_space {
        let remedy = "not enough space: add disks, choose buckets with --bucket, or begin anyway with --ignore-space";
        return Err(Failure::Refused { status: 507, code: "does_not_fit".to_owned(), message: remedy.to_owned() });
    }
    if args.dry_run {
        return Ok(());
    }
    if !args.yes {
        confirm("Import this?")?;
    }
    if args.follow {
        return verdict(&import.follow(*args.interval, &mut watch).await.map_err(failed)?);
    }
    let done = import.run(&mut watch).await.map_err(failed)?;
    watch.print(&report::last(&done, args.current_only), !done.is_equal() || done.unchecked() > 0)?;
    verdict(&done)
}

fn verdict(report: &Report) -> Result<(), Failure> {
    let (code, message) = if report.is_held() {
        (
            "removals_held",
            "STOPPED before removing more than a tenth of a bucket. Use --dry-run to list what is missing at the \
             source. If those deletions are intended, run the command once with --allow-removals",
        )
    } else if report.is_equal() {
        return Ok(());
    } else {
        (
            "differs",
            "the two sides differ, as listed above. Fix these problems, and repeat the command. If clients still \
             write to the source, add --follow",
        )
    };
    Err(Failure::Refused { status: 409, code: code.to_owned(), message: message.to_owned() })
}

/// The names of the buckets there and here.
fn chosen(in_url: Option<String>, options: &[String]) -> Result<Vec<(String, String)>, String> {
    if in_url.is_some() && !options.is_empty() {
        return Err("with --bucket, leave the bucket out of the URL".to_owned());
    }
    let mut names: Vec<(String, String)> = Vec::new();
    for option in in_url.iter().chain(options) {
        let (there, here) = option.split_once('=').unwrap_or((option, option));
        if there.is_empty() || there.contains('/') || names.iter().any(|(_, taken)| taken == here) {
            return Err(format!(
                "--bucket {option:?}: write NAME or NAME=NEW, and use each destination name only once"
            ));
        }
        names.push((there.to_owned(), here.to_owned()));
    }
    Ok(names)
}

/// The first of our servers that answers, and its status. That is `Null` for a key that may not see it.
async fn own_store(args: &ClusterArgs) -> Result<(Store, Value), Failure> {
    let servers = ApiServers::new(args);
    let (server, response) = servers.read_at(&Request::new(Method::Get, "/cluster")).await?;
    let view = match response.status() {
        200 => serde_json::from_slice(&response.read_whole(VIEW_BYTES).await.map_err(Failure::Broken)?)
            .map_err(|error| Failure::InvalidResponse(error.to_string()))?,
        403 => Value::Null,
        _ => return Err(refusal(response).await),
    };
    let (host, trust) = server.place();
    if !view.is_null() && view["api"]["keeps_origins"] != true {
        return Err(Failure::Usage(format!(
            "{host} cannot preserve version IDs and timestamps: it runs an earlier release and must be upgraded, \
             or it has no catalog"
        )));
    }
    let key = client_key::find(args)?.ok_or_else(|| Failure::Usage(client_key::missing()))?;
    let key = Credentials { id: key.access_key().to_owned(), secret: key.secret().clone(), token: None };
    let endpoint = Endpoint { is_https: trust.is_some(), host, region: None, addressing: Addressing::Path };
    let store = Store::new(Arc::new(transport(&endpoint, trust, *args.timeout)?), endpoint, Some(key));
    Ok((store.under(PREFIX.trim_end_matches('/')), view))
}

fn transport(endpoint: &Endpoint, trust: Option<Trust>, timeout: Duration) -> Result<S3Transport, Failure> {
    S3Transport::with_timeout(endpoint.is_https, trust, timeout).map_err(|error| Failure::Usage(error.to_string()))
}

fn failure(error: &Error, args: &ImportStoreArgs) -> Failure {
    let message = match (error.status, &args.source_key_file) {
        (403, None) if args.source_profile.is_none() => {
            format!("access was denied. Give the source's access key with --source-key-file. Details: {error}")
        }
        _ => error.to_string(),
    };
    let (status, code) = if error.status == 0 { (503, "unreachable") } else { (error.status, &*error.code) };
    Failure::Refused { status, code: code.to_owned(), message }
}
