//! `lode forget` and `lode replace`: remove a lost data server from the cluster.
//!
//! Both first ask an API server what would be lost without the data server. If anything would, they need `--force`.

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::maintenance::{Maintenance, MaintenanceResource, replacement_target};
use lode_smol::http::client::Request;
use serde::{Deserialize, Serialize};

use super::api_servers::ApiServers;
use super::cluster::read_json;
use crate::startup::args::{ForgetArgs, ReplaceArgs};
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::Counting;

/// How many lost versions a message names at most.
const MAX_EXAMPLES: usize = 10;

/// What would be lost without a data server, according to the catalog. This is one page of the response, or the sum of all pages.
#[derive(Debug, Default, Deserialize)]
struct Losses {
    /// How many versions have a copy or shard on the server.
    versions: u64,
    /// How many of them cannot be read from the live servers.
    without_copy: u64,
    examples: Vec<Example>,
    /// Whether the catalog does not know what the server holds.
    content_is_unknown: bool,
    /// Where the next page begins. `None` on the last page.
    next: Option<String>,
}

/// A version that would be lost.
#[derive(Debug, PartialEq, Deserialize, Serialize)]
struct Example {
    bucket: String,
    name: String,
    /// 0 for an unfinished upload.
    version: u64,
}

/// The response to the request to forget a server.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Forgotten {
    /// The data servers that could not be notified, and so still expect the forgotten one.
    pub(super) not_told: Vec<String>,
    /// Why a drained disk still holds secrets, and what to do.
    pub(super) secrets_remain: Option<String>,
    pub(super) note: Option<String>,
}

/// The response to the request to replace a disk.
#[derive(Deserialize)]
struct Replaced {
    /// The ID of the new disk.
    disk: String,
}

#[derive(Serialize)]
struct ForgetJson<'a> {
    server: &'a str,
    dry_run: bool,
    versions: u64,
    without_copy: u64,
    examples: Vec<Example>,
    content_is_unknown: bool,
    not_told: Vec<String>,
}

#[derive(Serialize)]
struct ReplaceJson {
    replaced: String,
    disk: String,
}

/// Runs `lode forget`.
pub(super) async fn run(args: &ForgetArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let server = &args.data_server;
    let losses = Losses::fetch(&servers, server, output).await?;
    let loss = losses.describe(server);
    let mut not_told = Vec::new();
    if !args.dry_run {
        if let Some(loss) = &loss
            && !args.force
        {
            return Err(Failure::WouldLose(loss.clone()));
        }
        let response = servers.send(&Request::new(Method::Post, &forget_target(server))).await?;
        not_told = read_json::<Forgotten>(response).await?.not_told;
        warn_about_unnotified(server, &not_told);
        if server.disk().is_some() && !output.is_json() {
            remark("omit the disk's directory when you next start the server, unless an empty disk is mounted there");
        }
    }
    let Losses { versions, without_copy, examples, content_is_unknown, .. } = losses;
    let message = match loss {
        Some(loss) if args.dry_run => format!("{loss}\n"),
        Some(loss) => format!("{server} is forgotten, although {loss}\n"),
        None if args.dry_run => {
            format!("nothing would be lost: all {versions} versions on {server} can be read without it\n")
        }
        None => format!(
            "{server} is forgotten. Nothing is lost, and its {versions} copies or shards are being rebuilt on \
             other disks\n"
        ),
    };
    let json = to_json(&ForgetJson {
        server: server.as_str(),
        dry_run: args.dry_run,
        versions,
        without_copy,
        examples,
        content_is_unknown,
        not_told,
    });
    if args.dry_run { output.answer(&message, &json) } else { output.done(&message, &json) }
}

/// Runs `lode replace`.
pub(super) async fn replace(args: &ReplaceArgs, output: Output) -> Result<(), Failure> {
    let servers = ApiServers::new(&args.cluster);
    let old = args.disk;
    let old_server: ServerAddress = old.into();
    let losses = Losses::fetch(&servers, &old_server, output).await?;
    if let Some(loss) = losses.describe(&old_server) {
        if !args.force {
            return Err(Failure::WouldLose(loss));
        }
        remark(&format!("warning: {loss}. Keep the old disk"));
    }
    let response = servers.send(&Request::new(Method::Post, &replacement_target(old))).await?;
    let Replaced { disk } = read_json(response).await?;
    let message = format!("{disk} has replaced {old}, and is being filled: `lode status` shows the progress\n");
    output.done(&message, &to_json(&ReplaceJson { replaced: old.to_string(), disk }))
}

/// Tells the user which data servers have not learned that `server` has left.
pub(super) fn warn_about_unnotified(server: &ServerAddress, unnotified: &[String]) {
    if !unnotified.is_empty() {
        remark(&format!(
            "not all data servers know yet that {server} has left, because these are down or full, or run an \
             earlier release: {}. They will be notified later",
            unnotified.join(", ")
        ));
    }
}

/// A GET of this target lists the losses, and a POST forgets the server.
fn forget_target(server: &ServerAddress) -> String {
    MaintenanceResource { server: server.clone(), work: Maintenance::Forget }.target()
}

impl Losses {
    /// Reads all pages, and adds them up.
    async fn fetch(servers: &ApiServers, server: &ServerAddress, output: Output) -> Result<Self, Failure> {
        let progress = Counting::without_end(output, "checking", "versions");
        let target = forget_target(server);
        let mut page_target = target.clone();
        let mut total = Self::default();
        loop {
            let response = servers.read(&Request::new(Method::Get, &page_target)).await?;
            let mut page: Self = read_json(response).await?;
            total.versions += page.versions;
            total.without_copy += page.without_copy;
            total.content_is_unknown |= page.content_is_unknown;
            // An object can appear on several pages, because it may lose both its parts and the list of them.
            page.examples.retain(|example| !total.examples.contains(example));
            total.examples.extend(page.examples);
            total.examples.truncate(MAX_EXAMPLES);
            progress.done(total.versions);
            let Some(next) = page.next else { return Ok(total) };
            page_target = format!("{target}?after={next}");
        }
    }

    /// Says what is lost with the server. Returns `None` if nothing is.
    fn describe(&self, server: &ServerAddress) -> Option<String> {
        if self.content_is_unknown {
            return Some(format!(
                "it is unknown what {server} holds, because the last recovery did not read it or the store has no catalog"
            ));
        }
        if self.without_copy == 0 {
            return None;
        }
        let mut text = format!(
            "{} of the {} versions, parts and internal records on {server} cannot be read from the remaining \
             data servers",
            self.without_copy, self.versions,
        );
        if !self.examples.is_empty() {
            let examples: Vec<String> = self.examples.iter().map(Example::describe).collect();
            text += &format!(". The loss includes {}", examples.join(", "));
        }
        Some(text)
    }
}

impl Example {
    fn describe(&self) -> String {
        let Self { bucket, name, version } = self;
        match version {
            0 => format!("the unfinished upload of {name:?} in {bucket}"),
            _ => format!("{name:?} version {version} in {bucket}"),
        }
    }
}
