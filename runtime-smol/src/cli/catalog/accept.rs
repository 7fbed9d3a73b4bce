//! `lode catalog accept`: puts a stale catalog into use as it is, and discards what was written since its backup.
//!
//! The command first previews a recovery to show what is lost. It refuses if that could include objects under Object Lock.

use lode_core::object::{ObjectPath, Version};
use lode_core::recovery::Choices;
use lode_smol::http::client::ClientLimits;
use lode_smol::recovery;
use lode_smol::recovery::new_id;
use serde::Serialize;
use serde_json::Value;

use super::job::{self, Job};
use super::open;
use super::servers::Servers;
use super::stale::record_new_id;
use crate::cli::confirm::confirm;
use crate::startup::args::AcceptArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::recovery_report::{Counted, Report, versions};

#[derive(Serialize)]
struct AcceptJson {
    catalog: String,
    dry_run: bool,
    /// The versions in the catalog that have no copies any more. This and `given_up` are null if the loss is unknown.
    without_copy: Option<Vec<Value>>,
    /// The versions on the data servers that the catalog lacks, and that are discarded.
    given_up: Option<Vec<Value>>,
    /// Why the command would be refused. Only a dry run prints such a reason here.
    refused: Option<String>,
}

pub(super) async fn run(args: &AcceptArgs, output: Output) -> Result<(), Failure> {
    let catalog = &*open(&args.place.catalog)?;
    let client = &job::client(ClientLimits::default().head, &args.tls, &args.cluster_key)?;
    let id = recovery::catalog_status(catalog, None, &[]).await?.id;
    let servers = &Servers::named(client, &args.data_servers, &[]).await?;
    // Data servers remember the last commits to the catalog, and each other's addresses.
    let memory = recovery::memory(client, &servers.to_read, id).await?;
    let known = &recovery::known_servers(catalog, &memory).await? - &servers.former;
    // This comparison also marks the catalog as stale if it lacks one of the commits, even in a dry run.
    let is_stale = recovery::catalog_status(catalog, Some(id), &memory.commits).await?.is_stale;
    let lineage = recovery::lineage(catalog, id, client, &servers.to_read).await?;
    let not_named = known.iter().filter(|known| !servers.to_read.contains(known));
    let not_named: Vec<String> = not_named.map(|known| format!("{known} is not in --data")).collect();
    let all: Vec<_> = known.into_iter().chain(servers.to_read.iter().cloned()).collect();

    let mut loss = Loss::from_report(Report::default());
    // The catalog may also lack objects if it went on under another ID after this state of it, or if its last recovery did not
    // read one of these data servers.
    let may_lose_data = is_stale || lineage.has_successor || recovery::is_any_unread(catalog, &all).await?;
    if may_lose_data {
        let commits = &[memory.commits, lineage.commits.clone()].concat();
        let job = Job {
            catalog,
            client,
            servers,
            temporary_folder: job::temporary_folder(&args.place.catalog),
            commits,
            settings: None,
            believed_for: None,
            believes_void_blobs: false,
            skips_damaged_log: true,
            output,
        };
        let mut confirmation = Ok(());
        let outcome = job.run(async |survey, reporter, remove_bar| {
            survey.preview(Choices::default()).await?;
            loss = if not_named.is_empty() {
                Loss::from_report(reporter.take())
            } else {
                Loss::Unknown(not_named.clone())
            };
            if !args.dry_run && loss.refusal_reason().is_none() {
                remove_bar();
                confirmation = confirm_loss(&loss, args);
                if confirmation.is_ok() {
                    survey.accept(new_id()).await?;
                }
            }
            // The result is in `loss`, so the job's own report is not used.
            Ok(Report::default())
        });
        match outcome.await {
            Ok(_) => {}
            Err(Failure::ServersMissed(missed)) => loss = Loss::Unknown([missed, not_named].concat()),
            Err(failure) => return Err(failure),
        }
        confirmation?;
    } else if !args.dry_run {
        recovery::accept(catalog, &memory.commits).await?;
    }

    if args.dry_run {
        let mut message = loss.describe().unwrap_or_else(|| "nothing would be lost".to_owned()) + "\n";
        if let Some(reason) = loss.refusal_reason() {
            message += &format!("this would be refused: {reason}\n");
        }
        return output.done(&message, &loss.as_json(args));
    }
    if let Some(reason) = loss.refusal_reason() {
        return Err(Failure::Usage(reason));
    }
    // Accepting gives the catalog a new ID. The data servers record it, so that earlier backups can still be reconciled.
    record_new_id(catalog, &lineage, client, &servers.to_read).await;
    catalog.close();
    let mut message =
        format!("{} is used as it is; API servers accept writes again within ten seconds\n", args.place.catalog);
    if let Some(text) = loss.describe() {
        message += &format!(
            "{text}. While that data is set aside, `lode catalog recover --set-aside` may still bring it back\n"
        );
    }
    output.done(&message, &loss.as_json(args))
}

fn confirm_loss(loss: &Loss, args: &AcceptArgs) -> Result<(), Failure> {
    let Some(text) = loss.describe() else { return Ok(()) };
    remark(&format!("warning: {text}. `lode catalog recover` is safer, because it loses nothing"));
    if args.yes { Ok(()) } else { confirm("Give these up?") }
}

/// What is lost when a stale catalog is accepted as it is.
enum Loss {
    Known {
        /// Versions in the catalog that have no copies any more.
        unreadable: Counted<(ObjectPath, Version)>,
        /// Versions on the data servers that the catalog lacks.
        given_up: Counted<(ObjectPath, Version)>,
        /// Whether the catalog lacks an Object Lock that has not expired.
        lacks_locks: bool,
    },
    /// The loss is unknown, because data servers were not read. There is one message for each of them.
    Unknown(Vec<String>),
}

impl Loss {
    /// What a recovery would restore is given up, and what it would remove stays in the catalog without any data.
    fn from_report(report: Report) -> Self {
        let Report { restored, mut removed, without_copy, lacks_locks, .. } = report;
        removed.count += without_copy.count;
        removed.first.extend(without_copy.first);
        Self::Known { unreadable: removed, given_up: restored, lacks_locks }
    }

    /// Says why this loss cannot be accepted. An unknown loss never can, because the stale catalog does not know which buckets
    /// have Object Lock by now.
    fn refusal_reason(&self) -> Option<String> {
        match self {
            Self::Known { lacks_locks: false, .. } => None,
            Self::Known { .. } => Some(
                "S3 Object Lock protects some objects written since the backup. Use `lode catalog recover`".to_owned(),
            ),
            Self::Unknown(missed) => Some(format!(
                "data servers that were not read may have locked objects ({}). Name all of them in --data. If one is \
                 lost, use `lode catalog recover --without`",
                missed.join("; ")
            )),
        }
    }

    /// Returns `None` if nothing is lost.
    fn describe(&self) -> Option<String> {
        let (unreadable, given_up) = match self {
            Self::Known { unreadable, given_up, .. } => (unreadable, given_up),
            Self::Unknown(missed) => {
                return Some(format!("it is unknown how many objects cannot be read any more ({})", missed.join("; ")));
            }
        };
        let mut parts = Vec::new();
        let mut add_part = |lost: &Counted<(ObjectPath, Version)>, description: &str| {
            if lost.count > 0 {
                parts.push(format!("{} {description}: {}", versions(lost.count), lost.named()));
            }
        };
        add_part(unreadable, "in the catalog without any copy, which cannot be read");
        add_part(given_up, "written since the backup and discarded");
        if parts.is_empty() { None } else { Some(parts.join("; ")) }
    }

    fn as_json(&self, args: &AcceptArgs) -> Value {
        let mut json = AcceptJson {
            catalog: args.place.catalog.to_string(),
            dry_run: args.dry_run,
            without_copy: None,
            given_up: None,
            refused: self.refusal_reason(),
        };
        if let Self::Known { unreadable, given_up, .. } = self {
            json.without_copy = Some(unreadable.to_json());
            json.given_up = Some(given_up.to_json());
        }
        to_json(&json)
    }
}
