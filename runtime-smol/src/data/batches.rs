//! Serves the requests that read, store, pull or remove many blobs: see [`bundle`]. Each blob is a request of its own to the
//! machine. Many run at a time, so that they share the syncs of the disk.
//!
//! A pull makes this server connect to an address that its client names. So it is served only while the cluster key is
//! required. Then the client knows the key, and the server at that address gets nothing but the handshake until it has proven
//! the same.

mod blob;
mod removals;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use futures::{StreamExt as _, stream};
use http_types::StatusCode;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::inventory::text::{committed_from_text, held_from_text};
use lode_core::cluster::inventory::{CommittedBlob, bundle};
use lode_core::http::transfer::{CopyOutcome, TransferFailure};

use self::blob::Content;
pub(super) use self::removals::remove_many;
use super::maintenance::{QUESTION_BYTES, text};
use super::node::Node;
use super::request_body::read_whole;
use crate::http::client::{ClientLimits, HttpClient};
use crate::http::cluster_key::Credentials;
use crate::http::server::{Exchange, RespondError, ResponseHead};
use crate::node::data_client::failure::is_out_of_reach;
use crate::node::data_client::read_bundle;
use crate::node::data_client::source::Source;
use crate::node::engine::Engine;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;
use crate::tls::Trust;

/// How many blobs of one request are stored at a time.
const PARALLEL: usize = 64;
/// How long the source of a pull may stall. Its disk may have to spin up.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a pull tells its progress, and after how many such times without any it fails.
const PROGRESS_EVERY: Duration = Duration::from_secs(5);
const MOST_IDLE_PERIODS: u32 = 12;
/// How long nothing is pulled from a server that could not be reached, or has timed out. API servers relay meanwhile.
const AVOIDED_FOR: Duration = Duration::from_secs(300);

/// The kinds of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Batch {
    Read,
    Write,
    Pull,
    Remove,
}

/// What a data server needs for these requests.
pub(super) struct Batches {
    parallel: usize,
    removed_at_a_time: usize,
    /// Held while so many are removed, so that a slow disk still takes the requests of clients.
    removing: smol::lock::Mutex<()>,
    /// `None` if this server does not pull.
    client: Option<HttpClient>,
    /// Sources, and since when they are avoided.
    avoided: Mutex<BTreeMap<ServerAddress, Instant>>,
}

/// The client for pulls, if there may be any. A server that speaks TLS sends nothing in plain text.
pub(super) fn pulling_client(
    credentials: Option<&Credentials>,
    has_tls: bool,
    trust: Option<&Trust>,
) -> Option<HttpClient> {
    let credentials = credentials.filter(|credentials| credentials.guard().is_strict())?;
    let client = HttpClient::new(ClientLimits::default()).proving(credentials.clone());
    match trust {
        Some(trust) => Some(client.tls(trust.clone())),
        None => (!has_tls).then_some(client),
    }
}

impl Batches {
    /// `max_requests` is the limit of the machine. Most of it is left to clients.
    pub(super) fn new(client: Option<HttpClient>, max_requests: usize) -> Self {
        Self {
            parallel: (max_requests / 32).clamp(1, PARALLEL),
            removed_at_a_time: (max_requests / 4).max(1),
            removing: smol::lock::Mutex::new(()),
            client,
            avoided: Mutex::default(),
        }
    }

    fn avoided(&self) -> MutexGuard<'_, BTreeMap<ServerAddress, Instant>> {
        let mut avoided = self.avoided.lock().unwrap_or_else(PoisonError::into_inner);
        avoided.retain(|_, since| since.elapsed() < AVOIDED_FOR);
        avoided
    }
}

/// A pull that may begin.
struct Pull<'a> {
    client: &'a HttpClient,
    from: ServerAddress,
    blobs: Vec<CommittedBlob>,
}

enum Answer<'a> {
    Reply(Reply),
    Pull(Pull<'a>),
}

impl Batch {
    pub(super) fn of_path(path: &[u8]) -> Option<Self> {
        let targets = [
            (bundle::READ_TARGET, Self::Read),
            (bundle::WRITE_TARGET, Self::Write),
            (bundle::PULL_TARGET, Self::Pull),
            (bundle::REMOVE_TARGET, Self::Remove),
        ];
        targets.into_iter().find(|(target, _)| path == target.as_bytes()).map(|(_, batch)| batch)
    }

    pub(super) async fn serve(self, engine: &Engine<Node>, mut exchange: Exchange) {
        match self.answer(engine, &mut exchange).await {
            Ok(Answer::Reply(reply)) => request::respond(exchange, reply).await,
            // If the API server is gone, the pull ends.
            Ok(Answer::Pull(pull)) => _ = pull.serve(engine, exchange).await,
            Err(error) => request::respond(exchange, Reply::misunderstood(&error)).await,
        }
    }

    async fn answer<'a>(self, engine: &'a Engine<Node>, exchange: &mut Exchange) -> Result<Answer<'a>, Misunderstood> {
        request::only_post(exchange)?;
        let most_bytes = if self == Self::Write { bundle::MAX_BUNDLE_BYTES as u64 } else { QUESTION_BYTES };
        let body = read_whole(exchange, most_bytes).await?;
        Ok(Answer::Reply(match self {
            Self::Read => {
                let mut reply = Reply::empty(StatusCode::Ok).header("content-type", "application/octet-stream");
                for blob in committed_from_text(&body)? {
                    if let Err(outcome) = blob::read(engine, &blob, &mut reply.body).await {
                        reply.body.extend(bundle::outcome_to_line(&outcome).bytes());
                    }
                    // Clients may wait for this thread.
                    smol::future::yield_now().await;
                }
                reply
            }
            Self::Write => {
                let malformed = || Misunderstood::Body { reason: "it is not a valid bundle of blobs".to_owned() };
                text(store(engine, &body).await.ok_or_else(malformed)?)
            }
            Self::Remove => {
                let statuses = remove_many(engine, &held_from_text(&body)?).await;
                text(statuses.iter().map(|status| status.to_string() + "\n").collect())
            }
            Self::Pull => return Ok(Pull::accept(&engine.own.batches, exchange, committed_from_text(&body)?)),
        }))
    }
}

impl<'a> Pull<'a> {
    fn accept(batches: &'a Batches, exchange: &Exchange, blobs: Vec<CommittedBlob>) -> Answer<'a> {
        // Not an error for the log: API servers ask this before each copy, and then relay it.
        let declined =
            |reason: &str| Answer::Reply(Reply::text(StatusCode::Forbidden, "text/plain", format!("{reason}\n")));
        let Some(client) = &batches.client else {
            return declined(
                "a data server connects to others only if it requires a cluster key, and with TLS only if it has --tls-ca",
            );
        };
        let address = |header| exchange.header(header)?.parse::<ServerAddress>().ok();
        let endpoint = address(bundle::ENDPOINT_HEADER).filter(|endpoint| endpoint.disk().is_none());
        let Some((from, endpoint)) = address(bundle::SOURCE_HEADER).zip(endpoint) else {
            let message = format!(
                "the headers {} and {} must name a data server",
                bundle::SOURCE_HEADER,
                bundle::ENDPOINT_HEADER
            );
            return Answer::Reply(Reply::error(StatusCode::BadRequest, "bad_source", &message));
        };
        if batches.avoided().contains_key(&from) {
            return declined("this data server recently failed to reach that source");
        }
        if let Some(disk) = from.disk() {
            client.disks().insert(disk, endpoint);
        }
        Answer::Pull(Self { client, from, blobs })
    }

    /// A large blob may take hours, so lines of progress show that the pull is alive.
    async fn serve(self, engine: &Engine<Node>, exchange: Exchange) -> Result<(), RespondError> {
        let mut writer =
            exchange.start(ResponseHead::new(StatusCode::Ok).header("content-type", "text/plain"), None)?;
        let read_bytes = AtomicU64::new(0);
        let mut pulling = Box::pin(self.fetch(engine, &read_bytes));
        let (mut told_bytes, mut idle_periods) = (0, 0);
        let pulled = loop {
            let pulled = smol::future::or(async { Some((&mut pulling).await) }, async {
                Timer::after(PROGRESS_EVERY).await;
                None
            });
            let (pulled, bytes) = (pulled.await, read_bytes.load(Ordering::Relaxed));
            idle_periods = if std::mem::replace(&mut told_bytes, bytes) == bytes { idle_periods + 1 } else { 0 };
            match pulled {
                Some(pulled) => break pulled,
                None if idle_periods >= MOST_IDLE_PERIODS => {
                    break Err(CopyOutcome::TargetFailed(TransferFailure::TimedOut));
                }
                None => writer.write_all(format!("{bytes}\n").as_bytes()).await?,
            }
            writer.flush().await?;
        };
        let outcomes = pulled.unwrap_or_else(|of_all| {
            let is_avoided = is_out_of_reach(&of_all) || of_all == CopyOutcome::SourceFailed(TransferFailure::TimedOut);
            if let CopyOutcome::SourceFailed(failure) = &of_all
                && is_avoided
                && engine.own.batches.avoided().insert(self.from.clone(), Instant::now()).is_none()
            {
                tracing::warn!(
                    "the data server {} {failure}: for a while, its copies come through API servers",
                    self.from
                );
            }
            bundle::outcome_to_line(&of_all).repeat(self.blobs.len())
        });
        writer.write_all(format!("{told_bytes}\n{outcomes}").as_bytes()).await?;
        writer.finish().await
    }

    /// Returns the lines of the outcomes, or the one outcome of all blobs.
    async fn fetch(&self, engine: &Engine<Node>, read_bytes: &AtomicU64) -> Result<String, CopyOutcome> {
        if let [blob] = &self.blobs[..] {
            let mut source = Source::open(self.client, blob, &self.from, SOURCE_TIMEOUT).await?;
            return Err(
                blob::store(engine, blob.blob, source.notes.clone(), Content::Remote(&mut source, read_bytes)).await
            );
        }
        let read = read_bundle(self.client, &self.from, &self.blobs, SOURCE_TIMEOUT).await;
        Ok(store(engine, &read.map_err(CopyOutcome::SourceFailed)?).await.unwrap_or_default())
    }
}

/// Stores the blobs of a bundle, and returns the lines of their outcomes. `None` if it is malformed.
async fn store(engine: &Engine<Node>, bytes: &[u8]) -> Option<String> {
    let mut entries = bundle::parse(bytes)?.into_iter();
    let (mut running, mut lines) = (stream::FuturesOrdered::new(), String::new());
    loop {
        while running.len() < engine.own.batches.parallel
            && let Some(entry) = entries.next()
        {
            running.push_back(async move {
                match entry {
                    Ok(entry) => {
                        blob::store(engine, entry.blob, entry.notes, Content::Bytes(entry.content, entry.checksum))
                            .await
                    }
                    Err(outcome) => outcome,
                }
            });
        }
        let Some(outcome) = running.next().await else { return Some(lines) };
        lines += &bundle::outcome_to_line(&outcome);
    }
}
