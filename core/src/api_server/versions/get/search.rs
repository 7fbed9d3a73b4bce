//! What a read does when the holders that it knows do not send the blob: it asks the catalog, then all servers, and at last
//! waits for those that are late.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::{GetVersion, Sending, Step};
use crate::api_server::context::Context;
use crate::api_server::locate_queries::Wanted;
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request};
use crate::catalog::{CatalogFailure, HeldBlob};
use crate::cluster::locate::{Collect, LocateOutcome};
use crate::cluster::membership::Trust;
use crate::http::refusal::Refusal;
use crate::object::Properties;
use crate::redundancy::copies::NextRead;
use crate::redundancy::erasure::{Code, Holder};

/// How often a waiting read asks the catalog for the holders.
const POLL_EVERY: Duration = Duration::from_secs(2);

impl GetVersion {
    /// Takes the next step of the search.
    pub(super) fn search(&mut self, context: &mut Context<'_>) {
        let Some(next) = self.sending.as_mut().map(|sending| sending.read.next_step()) else { return };
        if next == NextRead::GiveUp && self.waits_for_the_late(context) {
            return self.poll_if_due(context);
        }
        if next == NextRead::Locate {
            self.withdraw_poll(context);
        }
        let Some(sending) = &self.sending else { return };
        match next {
            NextRead::Fetch(server) => self.ask(server, context),
            NextRead::Locate if sending.head.is_some() => {
                self.step = Step::Rereading;
                self.read(context);
            }
            // Only this blob will do now. It may no longer be the current version, or have become the part of a copy.
            NextRead::Locate => {
                self.step = Step::Rereading;
                context.ask_catalog(self.request, sending.lookup());
            }
            NextRead::GiveUp if sending.head.is_some() => {
                let failing = sending.out_of_reach();
                if failing.is_empty() {
                    // After a restore it may have a code that is neither listed nor set. The copy check knows more codes.
                    context.look_at_blob(sending.blob);
                }
                self.refuse(Refusal::NoCopy { failing: failing.into_iter().collect() }, context);
            }
            NextRead::GiveUp => self.break_off(context),
        }
    }

    /// The catalog now has these entries for the blob.
    pub(super) fn reread(&mut self, entries: Vec<ServerAddress>, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        if sending.recorded(entries, context) {
            sending.read.may_locate_again();
            self.step = Step::Fetching;
            self.fetch_next(context);
        } else {
            self.locate(context);
        }
    }

    /// Asks all servers for a copy, and for each shard. A catalog from a backup may not know that the blob was converted, so
    /// the code of the setting is searched as well.
    fn locate(&mut self, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        self.step = Step::Locating;
        let (none, nobody, known_to_fail) = (Properties::default(), BTreeSet::new(), &sending.out_of_reach());
        let properties = sending.head.as_ref().map_or(&none, |head| head.metadata.properties());
        let mut codes = sending.shards.codes();
        codes.extend(context.wanted(&self.path, properties, Some(sending.size_bytes)).code);
        sending.cancel_queries(context);
        for shard in [None].into_iter().chain(codes.into_iter().flat_map(Code::shards).map(Some)) {
            let (stored, known_not_to_hold) = match shard {
                Some(shard) => (sending.blob.of_shard(shard), &nobody),
                None => (sending.blob, sending.read.not_holding()),
            };
            let wanted = Wanted { name: &stored.name(), collect: Collect::All, known_not_to_hold, known_to_fail };
            sending.queries.insert(context.locate_for(self.request, &wanted), shard);
        }
    }

    /// All servers have answered a query, or their time is over.
    pub(in crate::api_server) fn located(
        &mut self,
        query: OperationId,
        outcome: LocateOutcome,
        context: &mut Context<'_>,
    ) {
        let Some(sending) = self.sending.as_mut().filter(|_| self.step == Step::Locating) else { return };
        let Some(shard) = sending.queries.remove(&query) else { return };
        if let LocateOutcome::Found { holders, .. } = outcome {
            let servers = holders.into_iter().map(|holder| holder.address);
            match shard {
                Some(shard) => servers.for_each(|server| sending.shards.located(shard, server)),
                None => sending.read.located(servers),
            }
        }
        if sending.queries.is_empty() {
            self.step = Step::Fetching;
            self.fetch_next(context);
        }
    }

    /// No other server can help, so the late ones are asked again. Returns whether the live servers that are being asked
    /// would be enough.
    fn waits_for_the_late(&mut self, context: &mut Context<'_>) -> bool {
        let Some(sending) = &mut self.sending else { return false };
        let left = sending.late.time_left(context);
        let is_alive = |server: &ServerAddress| context.membership.member(server).is_some();
        let mut again = core::mem::take(&mut sending.late.servers);
        again.retain(|server| is_alive(server) && !left.is_zero() && sending.late.asked_again.insert(server.clone()));
        again.iter().for_each(|server| sending.read.again(server));
        sending.shards.await_late(|server| is_alive(server) && !left.is_zero());
        let awaits_copy = !again.is_empty() || sending.fetches.iter().any(|(_, server)| is_alive(server));
        let awaits_shards = sending.shards.can_do_with(is_alive);
        self.step = Step::Waiting;
        for server in again {
            self.fetch(server, left.max(context.config.short_patience), context);
        }
        if awaits_shards {
            self.ask_for_shards(context);
        }
        awaits_copy || awaits_shards
    }

    fn poll_if_due(&mut self, context: &mut Context<'_>) {
        if let Some(sending) = &mut self.sending
            && sending.late.catalog_answered.take_if(|at| context.now - *at >= POLL_EVERY).is_some()
        {
            context.ask_catalog(self.request, sending.lookup());
        }
    }

    /// Drops a poll that is under way, so that its answer is not taken for that of the next question. Its id may have changed
    /// with a new connection, so it is found by exclusion.
    fn withdraw_poll(&self, context: &mut Context<'_>) {
        let Some(sending) = self.sending.as_ref().filter(|sending| sending.late.catalog_answered.is_none()) else {
            return;
        };
        for id in context.pending.operations_for(self.request) {
            let is_fetch =
                sending.shards.server_of(id).is_some() || sending.fetches.iter().any(|(fetch, _)| *fetch == id);
            if !is_fetch && !sending.queries.contains_key(&id) {
                context.withdraw(id);
            }
        }
    }

    /// The catalog has answered during the wait.
    pub(super) fn polled(&mut self, outcome: Result<Answer, CatalogFailure>, context: &mut Context<'_>) {
        let (Some(sending), Ok(Answer::Blob(BlobAnswer::Listed(blobs)))) = (&mut self.sending, outcome) else { return };
        let has_time = sending.late.time_left(context) >= context.config.short_patience;
        let Some(entries) = sending.entries_in(blobs).filter(|_| has_time) else { return };
        // A repair often puts a copy or a shard back where it was, and then the record looks the same.
        for holder in entries.iter().map(Holder::from_entry) {
            // More failures would make a doubted server sick.
            if context.trust(&holder.server) == Trust::Healthy || !sending.out_of_reach().contains(&holder.server) {
                sending.forgive(holder);
            }
        }
        sending.recorded(entries, context);
        self.search(context);
    }
}

impl Sending {
    /// Lets this holder be asked again, if it has failed or lacked its copy or shard.
    fn forgive(&mut self, Holder { server, shard }: Holder) {
        let was_out = match shard {
            Some(shard) => self.shards.forgive(shard, &server),
            None => !self.late.servers.contains(&server) && self.read.forgive_one(&server),
        };
        self.late.forgiven.extend(was_out.then_some(server));
    }

    /// This server turns out to lack what it should hold during the wait. If that is news, the blob may have been replaced or converted.
    pub(super) fn waited_in_vain(&mut self, server: &ServerAddress) {
        if !self.late.forgiven.contains(server) {
            self.read.may_locate_again();
        }
    }

    /// Asks for the holders by blob id, because the blob may no longer belong to the current version.
    fn lookup(&self) -> Request {
        Request::Blob(BlobRequest::List { on: None, after: self.blob.before(), limit: 1 })
    }

    /// The holders in the answer to a [`lookup`](Self::lookup). `None` if the blob is gone.
    pub(super) fn entries_in(&self, mut blobs: Vec<HeldBlob>) -> Option<Vec<ServerAddress>> {
        blobs.pop_if(|held| held.record.blob == self.blob).map(|held| held.holders)
    }
}
