//! `/redundancy`: the settings, how many shards the blobs have, and how far their conversion is.

pub mod json;

use std::time::Duration;

use http_types::{Method, StatusCode};
use lode_core::api_server::ApiServer as Machine;
use lode_core::api_server::messages::versions::VersionOperation;
use lode_core::api_server::upkeep::report;
use lode_core::base::id::Incarnation;
use lode_core::base::time::Instant;
use lode_core::catalog::history::{HistoryAnswer, Refused};
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request, TaskAnswer};
use lode_core::catalog::redundancy_change::{Change, ChangeRefusal};
use lode_core::catalog::upkeep::LeaseAnswer;
use lode_core::http::refusal::Refusal;
use lode_core::object::Bucket;
use lode_core::redundancy::erasure::{CODED_FROM_BYTES, Settings};
use lode_core::routes::redundancy::{ChangeTargetError, INHERIT, parse_change};

pub(super) use self::json::Redundancy;
use self::json::{Amount, Conversion, Stored};
use super::node::Node;
use super::replies::reply_of;
use super::versions::ask;
use crate::http::server::Exchange;
use crate::node::engine::Engine;
use crate::node::metrics::Figures;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;

/// How long other changes are refused if a server dies in the middle of one.
const LEASE_LASTS: Duration = Duration::from_secs(30);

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
    let outcome = match change {
        Some(change) => change_alone(engine, &change).await,
        None => read(engine).await.map(drop),
    };
    Ok(outcome.err().unwrap_or_else(|| Reply::json(StatusCode::Ok, &engine.driver.look(Redundancy::snapshot))))
}

/// The exclusive right to change the redundancy or to start a drain.
pub(super) struct Lease {
    /// The rest of the lease is left for the write.
    pub(super) write_by: Instant,
    release: Request,
}

impl Lease {
    /// `None` if another request has it.
    pub(super) async fn take(engine: &Engine<Node>) -> Result<Option<Self>, Reply> {
        let [take, release] = Change::lease_requests(Incarnation::new(fastrand::u64(..)), LEASE_LASTS);
        let write_by = engine.driver.look(|_, now| now) + LEASE_LASTS / 2;
        let is_taken = ask_catalog(engine, take).await? == Answer::Task(TaskAnswer::Lease(LeaseAnswer::Proceed));
        Ok(is_taken.then_some(Self { write_by, release }))
    }

    pub(super) async fn release(self, engine: &Engine<Node>) {
        let _it_expires_anyway = ask_catalog(engine, self.release).await;
    }
}

async fn change_alone(engine: &Engine<Node>, change: &Change) -> Result<(), Reply> {
    let lease = Lease::take(engine).await?.ok_or_else(|| refused(ChangeRefusal::Busy))?;
    let outcome = check_and_write(engine, change, lease.write_by).await;
    lease.release(engine).await;
    outcome
}

async fn check_and_write(engine: &Engine<Node>, change: &Change, write_by: Instant) -> Result<(), Reply> {
    let settings = read(engine).await?;
    let checked = engine.driver.look(|machine, now| {
        if now >= write_by {
            return Err(ChangeRefusal::Busy);
        }
        machine.check_change(&settings, change)?;
        Ok(machine.change_request(&settings, change))
    });
    let answer = ask_catalog(engine, checked.map_err(refused)?).await?;
    if answer == HistoryAnswer::Refused(Refused::NoSuchBucket).into() {
        return Err(Reply::refusal(&Refusal::NoSuchBucket));
    }
    if settings.has_undo_windows() {
        // The reply shows which buckets keep their redundancy.
        let _the_change_is_made_anyway = read(engine).await;
    }
    let to = change.to.map_or_else(|| INHERIT.to_owned(), |to| to.to_string());
    tracing::info!(bucket = change.bucket.as_ref().map(Bucket::as_str), "an operator has set the redundancy to {to}");
    Ok(())
}

pub(super) async fn read(engine: &Engine<Node>) -> Result<Settings, Reply> {
    let answer = ask_catalog(engine, Request::Bucket(BucketRequest::Redundancy)).await?;
    let Answer::Bucket(BucketAnswer::Redundancy(settings)) = answer else {
        unreachable!("the answer of the catalog fits the request")
    };
    Ok(settings)
}

/// Asks through the machine, which takes note of the settings that are read and written.
async fn ask_catalog(engine: &Engine<Node>, request: Request) -> Result<Answer, Reply> {
    let response = ask(engine, VersionOperation::ask_catalog(request)).await;
    response.into_catalog_answer().map_err(|response| reply_of(*response))
}

pub(super) fn refused(refusal: ChangeRefusal) -> Reply {
    Reply::error(StatusCode::Conflict, refusal.code(), &refusal.to_string())
}

impl Redundancy {
    /// `None` without a catalog, and until that has told the settings.
    pub(super) fn snapshot(machine: &Machine, now: Instant) -> Option<Self> {
        let (settings, coding) = (machine.redundancy()?, machine.coding()?);
        let amount = |report::Amount { blobs, bytes, .. }| Amount { blobs, bytes };
        let cluster = settings.cluster.map(|setting| setting.to_string());
        Some(Self {
            effective: cluster.clone().unwrap_or_else(|| machine.copies().most().to_string()),
            cluster,
            buckets: settings.buckets.iter().map(|(bucket, own)| (bucket.to_string(), own.to_string())).collect(),
            held: machine
                .held_redundancy()
                .iter()
                .map(|(bucket, form)| (bucket.to_string(), form.to_string()))
                .collect(),
            coded_from_bytes: CODED_FROM_BYTES,
            warning: machine.shard_shortfall(now).map(|shortfall| shortfall.to_string()),
            stored: machine.protection(now).map(|report::Protection { coding: tally, is_worst_case, .. }| Stored {
                coded: tally.by_code.values().sum(),
                by_code: tally.by_code.iter().map(|(code, blobs)| (code.to_string(), *blobs)).collect(),
                by_spare: tally.by_spare,
                short: tally.short,
                unreadable: tally.unreadable,
                lack_room: tally.lack_room,
                worst_case: is_worst_case,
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
                .gauge("lode_coded_blobs", "Blobs that are stored as shards, at the last copy check.", *coded)
                .gauge("lode_coded_blobs_short", "Erasure-coded blobs with a missing shard.", *short)
                .gauge(
                    "lode_coded_blobs_without_spare",
                    "Erasure-coded blobs that become unreadable if another shard is lost.",
                    without_spare,
                )
                .gauge(
                    "lode_blobs_lacking_room",
                    "Blobs whose redundancy setting needs more disks with free space.",
                    *lack_room,
                );
        }
        let Some(Conversion { done, left, .. }) = &self.conversion else { return figures };
        figures
            .gauge("lode_conversion_left_blobs", "Blobs not yet converted to their redundancy setting.", left.blobs)
            .gauge("lode_conversion_left_bytes", "Size of the blobs that are still to be converted.", left.bytes)
            .gauge(
                "lode_conversion_done_bytes",
                "Size of the blobs that the latest conversion has converted.",
                done.bytes,
            )
    }
}
