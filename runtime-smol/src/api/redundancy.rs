//! `/redundancy`: the settings, how many shards the blobs have, and how far their conversion is.

use std::collections::BTreeMap;

use http_types::{Method, StatusCode};
use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{VersionOperation, VersionResponse};
use lode_core::api_server::upkeep::report;
use lode_core::catalog::upkeep::{UpkeepAnswer, UpkeepRequest};
use lode_core::catalog::{Bucket, CatalogAnswer, CatalogRequest};
use lode_core::erasure::CODED_FROM_BYTES;
use lode_core::resource::redundancy::{ChangeTargetError, INHERIT, parse_change};
use lode_core::time::Instant;
use serde::Serialize;

use super::node::Node;
use super::replies::reply_of;
use super::versions::ask;
use crate::engine::Engine;
use crate::http::server::Exchange;
use crate::metrics::Figures;
use crate::reply::{Misunderstood, Reply};
use crate::request;

/// The answer, which is also a part of `/cluster`.
#[derive(Debug, Serialize)]
pub(super) struct Redundancy {
    /// `None` unless it is set.
    cluster: Option<String>,
    /// That setting, or else the copies of this server's configuration.
    effective: String,
    buckets: BTreeMap<String, String>,
    coded_from_bytes: u64,
    /// Why new large objects do not get all their shards now.
    warning: Option<String>,
    /// `None` before the first count.
    stored: Option<Stored>,
    /// `None` until the blobs are counted under the present settings.
    conversion: Option<Conversion>,
}

/// Numbers of blobs at the last count.
#[derive(Debug, Serialize)]
struct Stored {
    coded: u64,
    by_code: BTreeMap<String, u64>,
    /// Those that can be read, by how many more shards they may lose.
    by_spare: BTreeMap<usize, u64>,
    short: u64,
    unreadable: u64,
    /// Those that cannot be completed, converted or drained, because too few disks have room.
    lack_room: u64,
}

#[derive(Debug, Serialize)]
struct Conversion {
    done: Amount,
    left: Amount,
    /// The part of `left` for which too few disks have room.
    blocked: Amount,
}

#[derive(Debug, Serialize)]
struct Amount {
    blobs: u64,
    bytes: u64,
}

/// Tells the settings, after changing one if the request is a PUT.
///
/// # Errors
/// If the request has conditions.
pub(super) async fn answer(engine: &Engine<Node>, exchange: &Exchange) -> Result<Reply, Misunderstood> {
    let mut change = None;
    if exchange.method() == Method::Put {
        request::unconditional(exchange)?;
        let has_body = exchange.body_bytes() != Some(0);
        match if has_body { Err(ChangeTargetError::Parameters) } else { parse_change(exchange.target().as_bytes()) } {
            Ok(parsed) => change = Some(parsed),
            Err(error) => return Ok(Reply::error(StatusCode::BadRequest, "bad_target", &error.to_string())),
        }
    }
    // The machine takes note of what it reads and writes here.
    let read = ask(engine, VersionOperation::AskCatalog(CatalogRequest::Upkeep(UpkeepRequest::Redundancy))).await;
    let ApiResponse::Version(VersionResponse::Catalog(CatalogAnswer::Upkeep(UpkeepAnswer::Redundancy(settings)))) =
        read
    else {
        return Ok(reply_of(read));
    };
    if let Some(change) = change {
        if let Err(refusal) = engine.driver.look(|machine, _| machine.check_change(&settings, &change)) {
            return Ok(Reply::error(StatusCode::Conflict, refusal.code(), &refusal.to_string()));
        }
        let written = ask(engine, VersionOperation::AskCatalog(change.request())).await;
        if written != ApiResponse::Version(VersionResponse::Catalog(CatalogAnswer::Done)) {
            return Ok(reply_of(written));
        }
        let to = change.to.map_or_else(|| INHERIT.to_owned(), |to| to.to_string());
        tracing::info!(
            bucket = change.bucket.as_ref().map(Bucket::as_str),
            "an operator has set the redundancy to {to}"
        );
    }
    Ok(Reply::json(StatusCode::Ok, &engine.driver.look(Redundancy::of)))
}

impl Redundancy {
    /// `None` without a catalog, and until that has told the settings.
    pub(super) fn of(machine: &Machine, now: Instant) -> Option<Self> {
        let (settings, coding) = (machine.redundancy()?, machine.coding()?);
        let amount = |report::Amount { blobs, bytes, .. }| Amount { blobs, bytes };
        let cluster = settings.cluster.map(|setting| setting.to_string());
        Some(Self {
            effective: cluster.clone().unwrap_or_else(|| machine.copies().most().to_string()),
            cluster,
            buckets: settings.buckets.iter().map(|(bucket, own)| (bucket.to_string(), own.to_string())).collect(),
            coded_from_bytes: CODED_FROM_BYTES,
            warning: machine.shard_shortfall(now).map(|shortfall| shortfall.to_string()),
            stored: coding.tally.map(|tally| Stored {
                coded: tally.by_code.values().sum(),
                by_code: tally.by_code.iter().map(|(code, blobs)| (code.to_string(), *blobs)).collect(),
                by_spare: tally.by_spare,
                short: tally.short,
                unreadable: tally.unreadable,
                lack_room: tally.lack_room,
            }),
            conversion: coding.conversion.map(|report::Conversion { done, left, blocked, .. }| Conversion {
                done: amount(done),
                left: amount(left),
                blocked: amount(blocked),
            }),
        })
    }

    /// Adds the metrics of what has been counted.
    pub(super) fn add_to(&self, mut figures: Figures) -> Figures {
        if let Some(Stored { coded, by_spare, short, lack_room, .. }) = &self.stored {
            let without_spare = by_spare.get(&0).copied().unwrap_or(0);
            figures = figures
                .gauge("lode_coded_blobs", "Blobs that are stored as shards, at the last audit.", *coded)
                .gauge("lode_coded_blobs_short", "Coded blobs that lack a shard.", *short)
                .gauge("lode_coded_blobs_without_spare", "Coded blobs that need each shard they have.", without_spare)
                .gauge("lode_blobs_lacking_room", "Blobs for whose form too few disks have room.", *lack_room);
        }
        let Some(Conversion { done, left, .. }) = &self.conversion else { return figures };
        figures
            .gauge("lode_conversion_left_blobs", "Blobs that do not have the form of their setting yet.", left.blobs)
            .gauge("lode_conversion_left_bytes", "Size of the blobs that are still to convert.", left.bytes)
            .gauge("lode_conversion_done_bytes", "Size of the blobs that the latest conversion has done.", done.bytes)
    }
}
