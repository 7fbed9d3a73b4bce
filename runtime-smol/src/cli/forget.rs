//! `lode forget` and `lode replace`: ending the membership of a data server that is lost.

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::maintenance::{Maintenance, MaintenanceResource, replacement_target};
use lode_smol::http::client::Request;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::api_servers::ApiServers;
use super::cluster::small_body;
use crate::startup::args::{ForgetArgs, ReplaceArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::progress::Counting;

/// How many versions a message names.
const NAMED: usize = 10;

/// What the catalog lists on the server: one page, or the sum of all.
#[derive(Debug, Default, Deserialize)]
struct Losses {
    versions: u64,
    /// How many of them cannot be read from the live servers.
    without_copy: u64,
    examples: Vec<Example>,
    content_is_unknown: bool,
    next: Option<String>,
}

#[derive(Debug, PartialEq, Deserialize, Serialize)]
struct Example {
    bucket: String,
    name: String,
    /// 0 for an unfinished upload.
    version: u64,
}

/// The answer to the request to forget a server.
#[derive(Debug, Deserialize)]
pub(super) struct Forgotten {
    /// Data servers that still count on it.
    pub(super) not_told: Vec<String>,
}

/// Carries out `lode forget`.
pub(super) async fn run(args: &ForgetArgs, output: Output) -> Result<(), Failure> {
    let (servers, server) = (ApiServers::new(&args.cluster), &args.data_server);
    let target = MaintenanceResource { server: server.clone(), work: Maintenance::Forget }.target();
    let losses = Losses::of(&servers, &target, output).await?;
    let loss = losses.text(server);
    let mut not_told = Vec::new();
    if !args.dry_run {
        if let Some(loss) = loss.as_ref().filter(|_| !args.force) {
            return Err(Failure::WouldLose(loss.clone()));
        }
        not_told = read::<Forgotten>(servers.send(&Request::new(Method::Post, &target)).await?).await?.not_told;
        remark_on_untold(server, &not_told);
        if server.disk().is_some() && !output.is_json() {
            remark("omit the disk's directory when you next start the server, unless an empty disk is mounted there");
        }
    }
    let Losses { versions, without_copy, examples, content_is_unknown, .. } = &losses;
    let told = match (loss, args.dry_run) {
        (Some(loss), true) => format!("{loss}\n"),
        (Some(loss), false) => format!("{server} is forgotten, although {loss}\n"),
        (None, true) => format!("nothing would be lost: all {versions} versions on {server} can be read without it\n"),
        (None, false) => {
            format!(
                "{server} is forgotten. Nothing is lost, and its {versions} copies or shards are being rebuilt on \
                 other disks\n"
            )
        }
    };
    let json = json!({
        "server": server.as_str(), "dry_run": args.dry_run, "versions": versions, "without_copy": without_copy,
        "examples": examples, "content_is_unknown": content_is_unknown, "not_told": not_told,
    });
    if args.dry_run { output.answer(&told, &json) } else { output.done(&told, &json) }
}

/// Carries out `lode replace`.
pub(super) async fn replace(args: &ReplaceArgs, output: Output) -> Result<(), Failure> {
    #[derive(Deserialize)]
    struct Replaced {
        disk: String,
    }
    let (servers, old) = (ApiServers::new(&args.cluster), args.disk);
    let target = MaintenanceResource { server: old.into(), work: Maintenance::Forget }.target();
    if let Some(loss) = Losses::of(&servers, &target, output).await?.text(&old.into()) {
        if !args.force {
            return Err(Failure::WouldLose(loss));
        }
        remark(&format!("warning: {loss}. Keep the old disk"));
    }
    let Replaced { disk } = read(servers.send(&Request::new(Method::Post, &replacement_target(old))).await?).await?;
    let told = format!("{disk} has replaced {old}, and is being filled: `lode status` shows the progress\n");
    output.done(&told, &json!({ "replaced": old.to_string(), "disk": disk }))
}

/// Tells the user of data servers that have not learned that `server` has left.
pub(super) fn remark_on_untold(server: &ServerAddress, not_told: &[String]) {
    if !not_told.is_empty() {
        remark(&format!(
            "not all data servers know yet that {server} has left, because these are down or full, or run an \
             earlier release: {}. They will be notified later",
            not_told.join(", ")
        ));
    }
}

async fn read<T: DeserializeOwned>(response: lode_smol::http::client::Response) -> Result<T, Failure> {
    serde_json::from_slice(&small_body(response).await?).map_err(|error| Failure::InvalidResponse(error.to_string()))
}

impl Losses {
    async fn of(servers: &ApiServers, target: &str, output: Output) -> Result<Self, Failure> {
        let progress = Counting::without_end(output, "checking", "versions");
        let (mut all, mut page_target) = (Self::default(), target.to_owned());
        loop {
            let mut page: Self = read(servers.read(&Request::new(Method::Get, &page_target)).await?).await?;
            all.versions += page.versions;
            all.without_copy += page.without_copy;
            all.content_is_unknown |= page.content_is_unknown;
            // An object may lose both its parts and the list of them.
            page.examples.retain(|example| !all.examples.contains(example));
            all.examples.extend(page.examples);
            all.examples.truncate(NAMED);
            progress.done(all.versions);
            let Some(next) = page.next else { return Ok(all) };
            page_target = format!("{target}?after={next}");
        }
    }

    /// What is lost with the server; `None` if nothing is.
    fn text(&self, server: &ServerAddress) -> Option<String> {
        if self.content_is_unknown {
            return Some(format!(
                "cannot determine what {server} holds: there is no catalog, or its last recovery did not read this \
                 server"
            ));
        }
        let named = self.examples.iter().map(|Example { bucket, name, version }| match version {
            0 => format!("the unfinished upload of {name:?} in {bucket}"),
            _ => format!("{name:?} version {version} in {bucket}"),
        });
        let lead = if self.examples.is_empty() { "" } else { ". The loss includes " };
        (self.without_copy > 0).then(|| {
            format!(
                "{} of the {} versions, parts and internal records on {server} cannot be read from the remaining \
                 data servers{lead}{}",
                self.without_copy,
                self.versions,
                named.collect::<Vec<_>>().join(", ")
            )
        })
    }
}
