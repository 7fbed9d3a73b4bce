//! The steps of a read that concern shards. [`ShardRead`](crate::redundancy::erasure::ShardRead) chooses them.

use alloc::vec::Vec;
use core::time::Duration;

use super::{GetVersion, Sending, Step};
use crate::api_server::context::Context;
use crate::api_server::messages::RelayFailure;
use crate::api_server::messages::versions::{BrokenRelay, VersionEffect};
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::catalog::interface::{BlobRequest, Request};
use crate::http::transfer::{FetchOutcome, TransferFailure};
use crate::redundancy::erasure::{Layout, ShardNote};

impl GetVersion {
    /// Asks for what the best way to read from shards still lacks.
    pub(super) fn ask_for_shards(&mut self, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        for part in sending.shards.wanted(|server| context.trust(server)) {
            let (request, fetch, blob) = (self.request, context.await_for(self.request), sending.blob);
            let (shard, server) = part.place.clone();
            let note = ShardNote { shard, size_bytes: sending.size_bytes, checksum: sending.checksum };
            let (first, length_bytes) = (part.bytes.start, part.bytes.end - part.bytes.start);
            let patience = sending.timeout_with(&server, self.step, context);
            sending.shards.asked(fetch, part);
            sending.shards_asked.get_or_insert(context.now);
            let effect =
                VersionEffect::FetchShard { fetch, request, server, blob, note, first, length_bytes, patience };
            context.effects.push(effect.into());
        }
    }

    pub(super) fn shard_fetched(&mut self, fetch: OperationId, outcome: FetchOutcome, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        let useless = match outcome {
            FetchOutcome::Whole { .. } | FetchOutcome::Part { .. } => {
                sending.shards.opened(fetch);
                if let Some((layout, fetches)) = sending.shards.ready() {
                    return self.relay_shards(layout, fetches, context);
                }
                Vec::new()
            }
            FetchOutcome::Missing | FetchOutcome::PreconditionFailed | FetchOutcome::Unsatisfiable { .. } => {
                context.look_at_blob(sending.blob);
                if self.step == Step::Waiting
                    && let Some(server) = sending.shards.server_of(fetch).cloned()
                {
                    sending.waited_in_vain(&server);
                }
                sending.shards.is_missing(fetch)
            }
            FetchOutcome::NotModified { .. } => sending.shards.failed(fetch, &TransferFailure::Refused { status: 304 }),
            FetchOutcome::Failed(failure) => sending.shards.failed(fetch, &failure),
        };
        useless.into_iter().for_each(|fetch| context.withdraw(fetch));
        match self.step {
            Step::Fetching if sending.fetches.is_empty() => self.fetch_next(context),
            Step::Fetching => self.ask_for_shards(context),
            Step::Waiting => self.search(context),
            Step::Reading | Step::Rereading | Step::Locating | Step::Relaying => {}
        }
    }

    pub(super) fn shard_stalls(&mut self, fetch: OperationId, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        let Some(server) = sending.shards.server_of(fetch) else { return };
        if sending.shards.has_stalled(fetch) || context.may_try_beside(server) {
            sending.shards.stalls(fetch);
            if sending.fetches.is_empty() { self.ask_others(context) } else { self.ask_for_shards(context) }
        }
    }

    /// Relaying from shards has ended. Returns whether the request is over.
    pub(in crate::api_server) fn relayed_shards(
        &mut self,
        outcome: Result<(), BrokenRelay>,
        failed: Option<OperationId>,
        context: &mut Context<'_>,
    ) -> bool {
        let Some(sending) = &mut self.sending else { return true };
        let Err(BrokenRelay { failure: RelayFailure::Server(failure), passed_on_bytes }) = outcome else { return true };
        let Some((fetch, server)) = failed.and_then(|fetch| Some((fetch, sending.shards.server_of(fetch)?.clone())))
        else {
            self.break_off(context);
            return true;
        };
        sending.passed_on(passed_on_bytes, context);
        // A shard is not read while the client takes the cells of the others. If the client is slow, the data server closes
        // the idle connection. So an old connection that breaks is opened again, and only that attempt counts.
        let is_old = sending.shards_asked.is_some_and(|at| context.now - at >= context.config.timeout_with_others());
        if is_old && matches!(failure, TransferFailure::BrokenOff { .. }) && !sending.late.has_reopened {
            sending.late.has_reopened = true;
        } else if failure == TransferFailure::GivenUp {
            // This is no failure: three of those make a server sick, and new blobs would lack its shard.
            context.membership.note_lag(context.now, &server);
            sending.shards.lags(fetch);
        } else {
            context.membership.note_failure(context.now, &server, &failure);
            sending.shards.failed(fetch, &failure);
        }
        self.resume(context);
        false
    }

    fn relay_shards(&mut self, layout: Layout, fetches: Vec<OperationId>, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        // This cannot wait for the end of the body, because a repair may have put the shards back by then.
        let (held, gone) = sending.shards.take_corrections();
        if !held.is_empty() || !gone.is_empty() {
            context.tell_catalog(Request::Blob(BlobRequest::NoteHolders { blob: sending.blob, held, gone }));
            context.look_at_blob(sending.blob);
        }
        sending.withdraw_all_but(&fetches, context);
        sending.read.none_is_used();
        let servers = fetches.iter().filter_map(|fetch| sending.shards.server_of(*fetch));
        let patience = servers.map(|server| sending.timeout_with(server, self.step, context)).max().unwrap_or_default();
        let is_replaceable = |fetch: &&OperationId| {
            let server = sending.shards.server_of(**fetch);
            server.is_some_and(|server| sending.shards.does_well_without(server, |other| context.trust(other)))
        };
        // A read loses nothing by a change, so it has a shorter timeout than a write.
        let may_lag = context.config.timeout_with_others() / 2;
        let replaceable = fetches.iter().filter(is_replaceable).map(|fetch| (*fetch, may_lag)).collect();
        self.step = Step::Relaying;
        let (request, relay, head) = (self.request, context.await_for(self.request), sending.head.take());
        let (first, length_bytes) = sending.left();
        let effect = VersionEffect::RelayShards {
            relay,
            request,
            head,
            layout,
            first,
            length_bytes,
            fetches,
            patience,
            replaceable,
        };
        context.effects.push(effect.into());
    }
}

impl Sending {
    /// How long this holder of a shard may stall.
    fn timeout_with(&self, server: &ServerAddress, step: Step, context: &Context<'_>) -> Duration {
        let is_other = |other: &ServerAddress| other != server && context.membership.member(other).is_some();
        if step == Step::Waiting {
            self.late.time_left(context).max(context.config.short_patience)
        } else if self.read.knows_more() || self.shards.can_do_with(is_other) {
            context.config.timeout_with_others()
        } else {
            context.config.short_patience
        }
    }
}
