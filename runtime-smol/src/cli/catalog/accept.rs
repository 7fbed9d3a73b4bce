//! `lode catalog accept`: uses a stale catalog as it is, and tells first what is lost by that.

use std::time::Duration;

use lode_core::object::{ObjectPath, Version};
use lode_core::recovery::Choices;
use lode_smol::http::client::ClientLimits;
use lode_smol::recovery;
use lode_smol::recovery::new_id;
use serde_json::json;

use super::job::{self, Job, tell_successor};
use super::open;
use super::servers::Servers;
use crate::startup::args::AcceptArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::recovery_report::{Counted, Report, versions};

/// How long `accept` waits for a person who reads what is lost.
const TO_THINK: Duration = Duration::from_secs(10);

/// Carries out the command.
pub(super) async fn run(args: &AcceptArgs, output: Output) -> Result<(), Failure> {
    let catalog = &*open(&args.place.catalog)?;
    let client = &job::client(ClientLimits::default().head, &args.tls, &args.cluster_key)?;
    let id = recovery::catalog_status(catalog, None, &[]).await?.id;
    let servers = &Servers::named(client, &args.data_servers, &[]).await?;
    let memory = recovery::memory(client, &servers.asked, id).await?;
    let known = &recovery::known_servers(catalog, &memory).await? - &servers.former;
    let is_stale = recovery::catalog_status(catalog, Some(id), &memory.commits).await?.is_stale;
    let lineage = recovery::lineage(catalog, id, client, &servers.asked).await?;
    let not_named = known.iter().filter(|known| !servers.asked.contains(known));
    let not_named: Vec<String> = not_named.map(|known| format!("{known} is not in --data")).collect();
    let all: Vec<_> = known.into_iter().chain(servers.asked.iter().cloned()).collect();

    let mut loss = Loss::of(Report::default());
    if is_stale || lineage.has_successor || recovery::is_any_unread(catalog, &all).await? {
        let (commits, folder) =
            (&[memory.commits, lineage.commits.clone()].concat(), job::folder_for(&args.place.catalog));
        let job = Job {
            catalog,
            client,
            servers,
            folder,
            commits,
            settings: None,
            believed_for: None,
            believes_void_blobs: false,
            skips_damaged_log: true,
            output,
        };
        let done = job.run(async |survey, reporter| {
            survey.preview(Choices::default()).await?;
            loss = if not_named.is_empty() { Loss::of(reporter.take()) } else { Loss::Unknown(not_named.clone()) };
            if !args.dry_run && loss.unready_reason().is_none() {
                warn(&loss, output).await;
                survey.accept(new_id()).await?;
            }
            Ok(Report::default())
        });
        match done.await {
            Err(Failure::ServersMissed(missed)) => loss = Loss::Unknown([missed, not_named].concat()),
            done => _ = done?,
        }
    } else if !args.dry_run {
        recovery::accept(catalog, &memory.commits).await?;
    }

    if args.dry_run {
        let told = loss.text().unwrap_or_else(|| "nothing would be lost".to_owned());
        let refused = loss.unready_reason().map(|reason| format!("this would be refused: {reason}\n"));
        return output.done(&format!("{told}\n{}", refused.unwrap_or_default()), &loss.as_json(args));
    }
    if let Some(reason) = loss.unready_reason() {
        return Err(Failure::Usage(reason));
    }
    tell_successor(catalog, &lineage, client, &servers.asked).await;
    catalog.close();
    let mut told =
        format!("{} is used as it is; API servers accept writes again within ten seconds\n", args.place.catalog);
    if let Some(text) = loss.text() {
        told += &format!(
            "{text}. While that data is set aside, `lode catalog recover --set-aside` may still bring it back\n"
        );
    }
    output.done(&told, &loss.as_json(args))
}

async fn warn(loss: &Loss, output: Output) {
    let Some(text) = loss.text() else { return };
    remark(&format!("warning: {text}. `lode catalog recover` is safer, because it loses nothing"));
    if output.shows_progress() {
        remark(&format!("Nothing is changed yet: press Ctrl-C within {} seconds to stop", TO_THINK.as_secs()));
        async_io::Timer::after(TO_THINK).await;
    }
}

/// What is lost when a stale catalog is accepted as it is.
enum Loss {
    Known {
        /// Versions in the catalog that have no copies any more.
        unreadable: Counted<(ObjectPath, Version)>,
        /// Versions on the data servers that the catalog lacks.
        given_up: Counted<(ObjectPath, Version)>,
        /// Whether it lacks a lock that has not ended.
        lacks_locks: bool,
    },
    /// These data servers could not be read.
    Unknown(Vec<String>),
}

impl Loss {
    fn of(Report { restored, mut removed, without_copy, lacks_locks, .. }: Report) -> Self {
        removed.count += without_copy.count;
        removed.first.extend(without_copy.first);
        Self::Known { unreadable: removed, given_up: restored, lacks_locks }
    }

    /// Why this loss cannot be accepted. The stale catalog does not know which buckets have locks by now.
    fn unready_reason(&self) -> Option<String> {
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

    /// `None` if nothing is lost.
    fn text(&self) -> Option<String> {
        let (unreadable, given_up) = match self {
            Self::Known { unreadable, given_up, .. } => (unreadable, given_up),
            Self::Unknown(missed) => {
                return Some(format!("it is unknown how many objects cannot be read any more ({})", missed.join("; ")));
            }
        };
        let lost = |lost: &Counted<(ObjectPath, Version)>, how: &str| {
            (lost.count > 0).then(|| format!("{} {how}: {}", versions(lost.count), lost.named()))
        };
        let unreadable = lost(unreadable, "in the catalog without any copy, which cannot be read");
        let given_up = lost(given_up, "written since the backup and discarded");
        let parts: Vec<String> = [unreadable, given_up].into_iter().flatten().collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    fn as_json(&self, args: &AcceptArgs) -> serde_json::Value {
        let (unreadable, given_up) = match self {
            Self::Known { unreadable, given_up, .. } => (Some(unreadable.to_json()), Some(given_up.to_json())),
            Self::Unknown(_) => (None, None),
        };
        json!({
            "catalog": args.place.catalog.to_string(),
            "dry_run": args.dry_run,
            "without_copy": unreadable,
            "given_up": given_up,
            "refused": self.unready_reason(),
        })
    }
}
