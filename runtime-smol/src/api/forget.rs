//! `/cluster/<address>/forget`: ends the membership of a data server that is lost or drained, or whose disk fails.
//!
//! GET tells what cannot be read without that server, a page at a time. POST forgets the server, whatever it has.
//! A POST to `/cluster/<disk>/replace` also puts a new disk into its place.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use http_types::StatusCode;
use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::losses::Search;
use lode_core::api_server::messages::ApiInput;
use lode_core::base::address::ServerAddress;
use lode_core::base::time::Instant;
use lode_core::catalog::interface::{Answer, UploadAnswer};
use lode_core::catalog::{CatalogFailure, HeldBlob, UploadRequest, query};
use lode_core::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use lode_core::http::refusal::Refusal;
use lode_core::http::transfer::TransferFailure;
use lode_core::object::{BlobId, ObjectPath};
use lode_core::redundancy::erasure::{Holder, is_readable};
use serde::Serialize;

use super::departures::working;
use super::heartbeats;
use super::maintenance::is_drained;
use super::node::Node;
use crate::http::server::Exchange;
use crate::node::engine::Engine;
use crate::node::questions::ask_held;
use crate::node::reply::Reply;
use crate::node::request::CommandMethod;
use crate::recovery::{known_peers, tell_former};

/// Time limit for a data server's answer about a page.
const TIMEOUT: Duration = Duration::from_secs(30);

/// How often the disks are asked about a blob whose holders keep changing. After that, it counts as lost.
const MAX_CHECKS: usize = 3;

#[derive(Serialize)]
struct ReplacedBody {
    /// The ID of the new disk.
    disk: String,
}

#[derive(Serialize)]
struct ForgottenBody<'a> {
    /// The data servers that have not recorded the removal, because they are away or have failed.
    not_told: Vec<&'a str>,
    /// Why a drained disk still holds secrets, and what to do.
    #[serde(skip_serializing_if = "Option::is_none")]
    secrets_remain: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
}

/// One page of the search for versions that cannot be read without a server.
#[derive(Serialize)]
struct LossesBody {
    /// Whether the server may hold objects that the catalog does not list.
    content_is_unknown: bool,
    examples: Vec<LostVersion>,
    /// The value of `after` that requests the next page.
    next: Option<String>,
    /// How many versions this page lists on the server.
    versions: usize,
    /// How many of their blobs cannot be read from other servers.
    without_copy: usize,
}

#[derive(Serialize)]
struct LostVersion {
    bucket: String,
    name: String,
    /// An unfinished upload has the version 0.
    version: u64,
}

impl LostVersion {
    fn new(path: &ObjectPath, version: u64) -> Self {
        Self { bucket: path.bucket.as_str().to_owned(), name: path.key.as_str().to_owned(), version }
    }
}

/// Answers the request of an operator.
pub(super) async fn answer(
    engine: &Engine<Node>,
    exchange: &Exchange,
    server: &ServerAddress,
    command: CommandMethod,
) -> Reply {
    let Some(search) = exchange.target().query().map_or_else(|| Some(Search::default()), search_of) else {
        return Reply::error(StatusCode::BadRequest, "bad_target", "the only parameter is after=NEXT");
    };
    // Its last heartbeat may be old only because a round of polling has taken long.
    if engine.driver.look(|machine, now| machine.membership().is_silent(now, server)) {
        heartbeats::ask_all(engine, [server].into_iter()).await;
    }
    if engine.driver.look(|machine, now| works(machine, now, server)) && !is_drained(&engine.own.client, server).await {
        let message = format!(
            "{server} is still working: `lode drain {server}` removes it from the cluster without data loss. If it is \
             faulty, unmount the disk or stop its data server, and try again when `lode status` no longer shows it as healthy"
        );
        return Reply::error(StatusCode::Conflict, "server_is_live", &message);
    }
    if let Some(refusal) = refusal_without_majority(engine) {
        return refusal;
    }
    if command == CommandMethod::Begin {
        return forget(engine, server).await;
    }
    losses(engine, server, search).await.unwrap_or_else(|refusal| Reply::refusal(&refusal))
}

/// Has `lode server` take the empty disk in the folder of this one.
pub(super) async fn replace(engine: &Engine<Node>, server: &ServerAddress) -> Reply {
    if let Some(refusal) = refusal_without_majority(engine) {
        return refusal;
    }
    let replaced = match engine.own.replace_disk.clone().zip(server.disk()) {
        Some((replace, disk)) => smol::unblock(move || replace(disk)).await,
        None => Err(format!(
            "a disk can be replaced only by the `lode server` that runs it: run `lode forget {server}`, and start another \
             data server"
        )),
    };
    match replaced {
        Ok(new) => {
            forget(engine, server).await;
            Reply::json(StatusCode::Ok, &ReplacedBody { disk: new.to_string() })
        }
        Err(advice) => Reply::error(StatusCode::Conflict, "not_replaced", &advice),
    }
}

/// A mirrored catalog without a majority cannot record that a disk has left, so writes would still fail afterwards.
fn refusal_without_majority(engine: &Engine<Node>) -> Option<Reply> {
    let mirror = engine.own.catalog.as_ref()?.mirror_status()?;
    let message = "too few disks work to change the disks of this store: bring the missing ones back, or restart the server \
                   once with `--recover-without-missing-disks` and then repeat this command";
    mirror.lacks_majority.then(|| Reply::error(StatusCode::Conflict, "too_few_disks", message))
}

fn works(machine: &Machine, now: Instant, server: &ServerAddress) -> bool {
    let membership = machine.membership();
    membership.member(server).is_some_and(|member| member.health().sick_by_own_word().is_none())
        && !membership.is_silent(now, server)
}

/// Whether a data server has refused to record former servers because it does not know the path.
pub(super) fn is_of_earlier_release(failure: &TransferFailure) -> bool {
    *failure == TransferFailure::Refused { status: 404 }
}

fn search_of(query: &[u8]) -> Option<Search> {
    Search::parse(str::from_utf8(query).ok()?.strip_prefix("after=")?)
}

async fn forget(engine: &Engine<Node>, server: &ServerAddress) -> Reply {
    engine.feed(ApiInput::Forget { server: server.clone() });
    tracing::info!(%server, "an operator removed a data server from the cluster");
    let (servers, all) = engine.driver.look(|machine, now| {
        let ours = machine.membership().members().filter(|(_, member)| !member.is_of_the_seed());
        let all: Vec<_> = ours.map(|(other, _)| other).chain(machine.missing_servers()).cloned().collect();
        (working(machine, now), all)
    });
    let failed = tell_former(&engine.own.client, &servers, &BTreeSet::from([server.clone()])).await;
    let away = all.iter().filter(|other| !servers.contains(other));
    let untold: Vec<_> = away.chain(failed.iter().map(|(other, _)| other)).map(ServerAddress::as_str).collect();
    let erased = match engine.own.erase_secrets.clone().zip(server.disk()) {
        Some((erase, disk)) => smol::unblock(move || erase(disk)).await,
        None => Ok(None),
    };
    let note = erased.clone().unwrap_or_default();
    Reply::json(StatusCode::Ok, &ForgottenBody { not_told: untold, secrets_remain: erased.err(), note })
}

/// One page of the versions that the catalog lists on this server, and which of them are lost without it.
async fn losses(engine: &Engine<Node>, server: &ServerAddress, search: Search) -> Result<Reply, Refusal> {
    let page = listed(engine, server, &search).await?;
    let is_first = search == Search::default();
    let is_unlisted = is_first && page.is_empty();
    // After a recovery without this server, the catalog lists only the copies that it knew before.
    let is_unknown = is_first && may_hold_unlisted(engine, server).await?;
    // The other data servers may never have heard of one that a recovery has left out.
    let may_be_left_out = is_unknown && engine.own.catalog.is_some();
    if is_unlisted && !may_be_left_out && !is_known(engine, server).await {
        let message = format!("{server} is not a data server of this cluster: `lode status` shows their addresses");
        return Ok(Reply::error(StatusCode::NotFound, "no_such_server", &message));
    }
    let on_server = if search.reads_all { &[] } else { &page[..] };
    let lost = lost_among(engine, server, on_server).await?;
    let found = search.turn(&page, &lost);
    let mut examples: Vec<_> =
        found.versions.iter().map(|held| LostVersion::new(&held.path, held.record.version.number())).collect();
    for id in found.uploads {
        let row = engine.own.ask_catalog(UploadRequest::Read { id }.into()).await.map_err(unavailable)?;
        if let Answer::Upload(UploadAnswer::Row(Some(upload))) = row
            && upload.is_open()
        {
            examples.push(LostVersion::new(&upload.record.path, 0));
        }
    }
    let next = found.next.map(|search| search.to_string());
    let report = LossesBody {
        content_is_unknown: is_unknown,
        examples,
        next,
        versions: on_server.len(),
        without_copy: lost.len(),
    };
    Ok(Reply::json(StatusCode::Ok, &report))
}

async fn listed(engine: &Engine<Node>, server: &ServerAddress, search: &Search) -> Result<Vec<HeldBlob>, Refusal> {
    if engine.own.catalog.is_none() {
        return Ok(Vec::new());
    }
    read_page(engine, (!search.reads_all).then_some(server), search.after).await
}

/// A stale catalog is refused, because it may lack what is lost.
async fn read_page(
    engine: &Engine<Node>,
    on: Option<&ServerAddress>,
    after: Option<BlobId>,
) -> Result<Vec<HeldBlob>, Refusal> {
    if engine.driver.look(|machine, _| machine.catalog_status().is_some_and(|status| status.is_stale)) {
        return Err(Refusal::StaleCatalog);
    }
    engine.own.query(query::blobs(on.cloned(), after, MAX_BLOBS_AT_A_TIME)).await.map_err(unavailable)
}

/// Whether any server has heard of this address. If none has, it is mistyped.
async fn is_known(engine: &Engine<Node>, server: &ServerAddress) -> bool {
    let (is_known_here, servers) = engine.driver.look(|machine, now| {
        let membership = machine.membership();
        let is_known = membership.member(server).is_some() || membership.is_forgotten(server);
        let is_missing = machine.missing_servers().contains(server) || machine.sought_servers().contains(server);
        (is_known || is_missing, working(machine, now))
    });
    is_known_here || known_peers(&engine.own.client, &servers).await.0.mentions(server)
}

/// Whether the server may hold objects although the catalog lists none: there is no catalog, or it was recovered without
/// this server.
async fn may_hold_unlisted(engine: &Engine<Node>, server: &ServerAddress) -> Result<bool, Refusal> {
    let is_empty =
        engine.driver.look(|machine, now| works(machine, now, server) || machine.membership().is_forgotten(server));
    let Some(catalog) = engine.own.catalog.as_ref().filter(|_| !is_empty) else { return Ok(!is_empty) };
    if !catalog.may_lack_objects().await.map_err(unavailable)? {
        return Ok(false);
    }
    let reading = engine.own.query(query::reading()).await.map_err(unavailable)?;
    Ok(reading.is_some_and(|reading| !reading.servers.contains(server)))
}

/// The blobs of this page that cannot be read without the server.
///
/// While the disks are asked, a client may overwrite a version, or a repair may move its blob. The old copies go only after the
/// catalog has changed. So a blob is lost only if the catalog still lists the same holders afterwards.
async fn lost_among(
    engine: &Engine<Node>,
    server: &ServerAddress,
    page: &[HeldBlob],
) -> Result<BTreeSet<BlobId>, Refusal> {
    let mut lost = BTreeSet::new();
    let mut unsettled = page.to_vec();
    for _ in 0..MAX_CHECKS {
        let readable = readable_elsewhere(engine, &unsettled).await;
        unsettled.retain(|held| !readable.contains(&held.record.blob));
        let mut listed_now = list_again(engine, server, &unsettled).await?;
        for asked in std::mem::take(&mut unsettled) {
            match listed_now.remove(&asked.record.blob) {
                Some(current) if current.holders == asked.holders => _ = lost.insert(current.record.blob),
                Some(moved) => unsettled.push(moved),
                None => {}
            }
        }
    }
    lost.extend(unsettled.iter().map(|held| held.record.blob));
    Ok(lost)
}

/// What the catalog now lists on this server, from the first to the last of these blobs, which are ordered by ID.
async fn list_again(
    engine: &Engine<Node>,
    server: &ServerAddress,
    blobs: &[HeldBlob],
) -> Result<BTreeMap<BlobId, HeldBlob>, Refusal> {
    let mut listed = BTreeMap::new();
    let Some((first, last)) = blobs.first().zip(blobs.last()) else { return Ok(listed) };
    let mut after = first.record.blob.before();
    while after < Some(last.record.blob) {
        let page = read_page(engine, Some(server), after).await?;
        let Some(end) = page.last() else { break };
        after = Some(end.record.blob);
        listed.extend(page.into_iter().map(|held| (held.record.blob, held)));
    }
    Ok(listed)
}

/// The blobs that have a confirmed copy, or enough shards, on live servers.
async fn readable_elsewhere(engine: &Engine<Node>, page: &[HeldBlob]) -> BTreeSet<BlobId> {
    let servers = engine.driver.look(working).into_iter();
    let mut questions: BTreeMap<_, Vec<CommittedBlob>> = servers.map(|server| (server, Vec::new())).collect();
    for HeldBlob { record, holders, .. } in page {
        for holder in holders.iter().map(Holder::from_entry) {
            if let Some(blobs) = questions.get_mut(&holder.server) {
                let blob = holder.stored_id(record.blob);
                blobs.push(CommittedBlob { blob, version: record.version, written: record.written });
            }
        }
    }
    let mut answers = Vec::new();
    for (server, blobs) in &questions {
        // During a conversion, a server has several forms of a blob.
        for blobs in blobs.chunks(MAX_BLOBS_AT_A_TIME) {
            answers.push(ask_held(&engine.own.client, server, blobs, TIMEOUT));
        }
    }
    let mut left: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (blob, shard) in join_all(answers).await.into_iter().flatten().flatten().map(BlobId::split_shard) {
        left.entry(blob).or_default().push(shard);
    }
    left.into_iter().filter_map(|(blob, left)| is_readable(left).then_some(blob)).collect()
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn unavailable(failure: CatalogFailure) -> Refusal {
    Refusal::CatalogUnavailable { reason: failure.to_string() }
}
