//! Reads a version. The catalog says which blob it is. A data server that holds a copy sends it, or several send its shards.
//! If a server breaks off, others continue where it stopped.
//!
//! | step        | event                                          | next                                           |
//! |-------------|------------------------------------------------|------------------------------------------------|
//! | reading     | the version is found                           | fetching; done, if only the headers are needed |
//! | (re)reading | it consists of extents, or is encrypted        | done: the driver sends it                      |
//! | fetching    | a server sends the blob                        | relaying                                       |
//! | fetching    | the last server being asked has failed         | fetching elsewhere; rereading, if none is left |
//! | fetching    | a server takes too long                        | another one is asked as well                   |
//! | fetching    | the same, but none is left and all are sick    | rereading                                      |
//! | rereading   | the catalog returns another blob               | fetching                                       |
//! | rereading   | the same blob, with a new holder               | fetching                                       |
//! | rereading   | the same blob, with no new holder              | locating                                       |
//! | rereading   | no such blob or no catalog, in mid-body        | locating                                       |
//! | rereading   | a server sends the blob after all              | relaying                                       |
//! | locating    | a server sends the blob after all              | relaying                                       |
//! | locating    | all servers have answered                      | fetching; waiting, if no other copy is left    |
//! | waiting     | a server sends the blob after all              | relaying                                       |
//! | waiting     | a server no longer has the blob                | rereading                                      |
//! | waiting     | the catalog answers a poll                     | waiting; holders get another chance            |
//! | waiting     | all have failed or are dead, or time is over   | done, 503                                      |
//! | relaying    | the body was sent, or the client broke off     | done                                           |
//! | relaying    | the server broke off                           | fetching the rest elsewhere                    |
//! | (re)reading | there is no such version, or it is a tombstone | done, 404; 503 if the catalog is stale         |
//! | (re)reading | the catalog fails                              | done, 503                                      |
//!
//! Several servers may be asked in parallel. The first one that sends the blob is used, and the others are dropped.
//! Enough shards count as one such server. During a conversion there are both, and a copy is preferred unless the holders of
//! the shards are more trusted.
//!
//! A server that is late is given up early while others may have a copy. If none has, the disks may only be asleep. So
//! the late servers are asked once more, and get the rest of [`last_patience`](crate::cluster::config::ApiConfig::last_patience).
//! A repair may finish meanwhile, so the catalog is polled. If a poll fails, the wait goes on.
//!
//! The catalog is read again before all servers are asked, because a version that was overwritten in the meantime has
//! no copies left. In that case the new version is sent, unless a part of the old one was already sent. If no server is
//! left to ask, the answer is 503, never 404. If a part of the body was already sent, the response is aborted.

mod search;
mod shards;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use super::super::context::Context;
use super::super::messages::RelayFailure;
use super::super::messages::versions::{BrokenRelay, ObjectInExtents, VersionEffect, VersionHead, VersionResponse};
use super::context::refusal_of_read;
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{OperationId, RequestId};
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, VersionAnswer, VersionRequest};
use crate::catalog::{CatalogFailure, Found, State};
use crate::cluster::membership::Trust;
use crate::http::range::ByteRange;
use crate::http::refusal::Refusal;
use crate::http::select::{ObjectHead, Selection};
use crate::http::transfer::{FetchOutcome, TransferFailure};
use crate::object::etag::ETag;
use crate::object::{BlobId, ObjectPath, Properties, Version};
use crate::redundancy::copies::CopyRead;
use crate::redundancy::erasure::{Holder, Shard, ShardRead};

/// A running GET or HEAD of a version.
#[derive(Debug, Clone)]
pub(in super::super) struct GetVersion {
    request: RequestId,
    path: ObjectPath,
    version: Option<Version>,
    selection: Selection,
    /// Whether to send the blob of a version that consists of extents, which is its manifest, or that is encrypted.
    wants_manifest: bool,
    /// How many versions this request has tried to fetch.
    versions_tried: usize,
    step: Step,
    /// Set once the catalog has returned the version.
    sending: Option<Box<Sending>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Reading,
    Fetching,
    Rereading,
    Locating,
    Waiting,
    Relaying,
}

/// A body that is being fetched and sent.
#[derive(Debug, Clone)]
struct Sending {
    blob: BlobId,
    size_bytes: u64,
    checksum: Checksum,
    read: CopyRead,
    /// The running fetches of copies.
    fetches: Vec<(OperationId, ServerAddress)>,
    shards: ShardRead,
    /// When the oldest of the present fetches of shards began.
    shards_asked: Option<Instant>,
    /// The running queries, and which shard each is for.
    queries: BTreeMap<OperationId, Option<Shard>>,
    /// The response headers; `None` once the driver has them.
    head: Option<VersionHead>,
    late: Late,
}

/// The holders that have not answered in time.
#[derive(Debug, Clone)]
struct Late {
    /// Since when the client has received nothing.
    since: Instant,
    servers: BTreeSet<ServerAddress>,
    /// The servers that were asked a second time since then.
    asked_again: BTreeSet<ServerAddress>,
    /// The servers that a poll has given another chance since then.
    forgiven: BTreeSet<ServerAddress>,
    /// Whether a broken connection for a shard was excused since then.
    has_reopened: bool,
    /// When the catalog last answered. `None` while a poll is under way.
    catalog_answered: Option<Instant>,
}

impl GetVersion {
    /// Starts the request by asking the catalog for the version.
    pub(in super::super) fn begin(
        request: RequestId,
        path: ObjectPath,
        version: Option<Version>,
        selection: Selection,
        context: &mut Context<'_>,
    ) -> Self {
        let get = Self::new(request, path, version, selection);
        get.read(context);
        get
    }

    /// Starts reading the manifest of a version that consists of extents.
    pub(in super::super) fn begin_manifest(
        request: RequestId,
        path: ObjectPath,
        version: Version,
        context: &mut Context<'_>,
    ) -> Self {
        let get = Self { wants_manifest: true, ..Self::new(request, path, Some(version), Selection::default()) };
        get.read(context);
        get
    }

    /// Starts fetching a version that the caller has looked up.
    pub(in super::super) fn begin_found(
        request: RequestId,
        path: ObjectPath,
        found: Found,
        range: Option<ByteRange>,
        context: &mut Context<'_>,
    ) -> Self {
        let mut get = Self::new(request, path, None, Selection { range, ..Selection::default() });
        get.found(found, context);
        get
    }

    fn new(request: RequestId, path: ObjectPath, version: Option<Version>, selection: Selection) -> Self {
        let (wants_manifest, versions_tried, step, sending) = (false, 0, Step::Reading, None);
        Self { request, path, version, selection, wants_manifest, versions_tried, step, sending }
    }

    /// The catalog has answered.
    pub(in super::super) fn catalog_answered(
        &mut self,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        if let Some(sending) = &mut self.sending {
            sending.late.catalog_answered = Some(context.now);
        }
        match self.step {
            Step::Reading | Step::Rereading => {}
            Step::Waiting => return self.polled(outcome, context),
            // A server has sent the blob in the meantime.
            Step::Fetching | Step::Locating | Step::Relaying => return,
        }
        if let Some(sending) = self.sending.as_ref().filter(|sending| sending.head.is_none()) {
            let entries = match outcome {
                Ok(Answer::Blob(BlobAnswer::Listed(blobs))) => sending.entries_in(blobs),
                // This was asked before the body began.
                Ok(_) => return,
                Err(_) => None,
            };
            return self.reread(entries.unwrap_or_default(), context);
        }
        match outcome {
            Ok(Answer::Version(VersionAnswer::Found(Some(found)))) => {
                if self.sending.as_ref().is_some_and(|sending| sending.blob == found.record.blob) {
                    self.reread(found.holders, context);
                } else {
                    self.found(found, context);
                }
            }
            Ok(Answer::Version(VersionAnswer::Found(None))) => self.is_missing(context),
            // This was asked during a wait that is over.
            Ok(Answer::Blob(BlobAnswer::Listed(_))) => {}
            Err(failure) => self.refuse(refusal_of_read(failure), context),
            Ok(_) => unreachable!("the answer of the catalog fits the request"),
        }
    }

    /// A holder has answered.
    pub(in super::super) fn fetched(&mut self, fetch: OperationId, outcome: FetchOutcome, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        if sending.shards.server_of(fetch).is_some() {
            return self.shard_fetched(fetch, outcome, context);
        }
        let Some(at) = sending.fetches.iter().position(|(id, _)| *id == fetch) else { return };
        let (_, holder) = sending.fetches.remove(at);
        match outcome {
            FetchOutcome::Whole { .. } | FetchOutcome::Part { .. } => return self.relay(&holder, context),
            FetchOutcome::Missing | FetchOutcome::PreconditionFailed | FetchOutcome::Unsatisfiable { .. } => {
                sending.read.select(&holder).missing();
                if self.step == Step::Waiting {
                    sending.waited_in_vain(&holder);
                }
            }
            FetchOutcome::Failed(TransferFailure::TimedOut) => {
                sending.read.select(&holder).failed(0);
                sending.late.servers.insert(holder);
            }
            FetchOutcome::NotModified { .. } | FetchOutcome::Failed(_) => sending.read.select(&holder).failed(0),
        }
        if self.step == Step::Waiting {
            self.search(context);
        } else if self.step == Step::Fetching && sending.fetches.is_empty() {
            self.fetch_next(context);
        }
    }

    /// A holder takes too long to answer.
    pub(in super::super) fn stalls(&mut self, fetch: OperationId, context: &mut Context<'_>) {
        if self.step == Step::Waiting {
            // The servers may have died in the meantime.
            return self.search(context);
        }
        let Some(sending) = self.sending.as_mut().filter(|_| self.step == Step::Fetching) else { return };
        // The server that was asked last gets its full time, too.
        let Some((_, server)) = sending.fetches.last().filter(|(last, _)| *last == fetch) else {
            return self.shard_stalls(fetch, context);
        };
        if context.may_try_beside(server) {
            self.ask_others(context);
        }
    }

    /// Asks other known holders as well. If there are none and all being asked are sick, the search for more starts.
    fn ask_others(&mut self, context: &mut Context<'_>) {
        let knows_copy = self.sending.as_ref().is_some_and(|sending| sending.read.knows_more());
        self.ask_known(context);
        let Some(sending) = self.sending.as_ref().filter(|_| !knows_copy) else { return };
        let is_sick = |server: &ServerAddress| context.trust(server) == Trust::Sick;
        if sending.fetches.iter().all(|(_, server)| is_sick(server)) && sending.shards.stalls_only_on(is_sick) {
            self.search(context);
        }
    }

    /// Relaying has ended. Returns whether the request is over.
    pub(in super::super) fn relayed(&mut self, outcome: Result<(), BrokenRelay>, context: &mut Context<'_>) -> bool {
        let Some(sending) = &mut self.sending else { return true };
        match outcome {
            Ok(()) => {
                note_corrections(sending, context);
                true
            }
            Err(BrokenRelay { failure: RelayFailure::Client, .. }) => true,
            Err(BrokenRelay { failure: RelayFailure::Server(failure), passed_on_bytes }) => {
                if let Some(holder) = sending.read.asked().last() {
                    context.membership.note_failure(context.now, holder, &failure);
                    sending.late.servers.extend((failure == TransferFailure::TimedOut).then(|| holder.clone()));
                }
                sending.passed_on(passed_on_bytes, context);
                sending.read.failed(passed_on_bytes);
                self.resume(context);
                false
            }
        }
    }

    /// Fetches the rest of a body that broke off.
    fn resume(&mut self, context: &mut Context<'_>) {
        if self.sending.as_ref().is_some_and(|sending| sending.shards.left().is_empty()) {
            return self.break_off(context);
        }
        self.withdraw_fetches(context);
        self.step = Step::Fetching;
        self.fetch_next(context);
    }

    fn break_off(&mut self, context: &mut Context<'_>) {
        self.withdraw_fetches(context);
        context.answered = true;
        context.effects.push(VersionEffect::BreakOff { request: self.request }.into());
    }

    fn read(&self, context: &mut Context<'_>) {
        let (path, version) = (self.path.clone(), self.version);
        context.ask_catalog(self.request, Request::Version(VersionRequest::Read { path, version }));
    }

    fn is_missing(&mut self, context: &mut Context<'_>) {
        let missing = if self.version.is_some() { Refusal::NoSuchVersion } else { Refusal::NotFound };
        self.refuse(missing, context);
    }

    fn refuse(&mut self, refusal: Refusal, context: &mut Context<'_>) {
        self.withdraw_fetches(context);
        context.refuse(self.request, refusal);
    }

    /// Drops all running fetches.
    fn withdraw_fetches(&mut self, context: &mut Context<'_>) {
        if let Some(sending) = &mut self.sending {
            sending.withdraw_all_but(&[], context);
            sending.shards_asked = None;
        }
    }

    fn found(&mut self, Found { record, holders }: Found, context: &mut Context<'_>) {
        record.state.note_s3_tag(&mut self.selection.conditions);
        let stored = match record.state {
            State::Object(stored) => stored,
            State::Tombstone => return self.is_missing(context),
        };
        if self.selection.conditions.is_by_own_id() && !stored.metadata.properties().has_own_id(record.version) {
            return self.is_missing(context);
        }
        let (size_bytes, checksum) = if self.wants_manifest {
            (stored.blob_bytes(), stored.blob_checksum())
        } else {
            (stored.size_bytes, stored.checksum)
        };
        let etag = ETag::new(checksum);
        self.selection.conditions.note_last_modified(stored.metadata.properties().modified(record.written));
        let content = self.selection.select(size_bytes, Some(etag));
        let body = content.body().filter(|(_, length_bytes)| *length_bytes > 0 && !self.selection.head_only);
        let head = VersionHead {
            object: ObjectHead { content, etag: Some(etag) },
            version: record.version,
            written: record.written,
            content_type: stored.content_type,
            metadata: stored.metadata,
        };
        let Some((first, length_bytes)) = body else {
            self.withdraw_fetches(context);
            return context.respond(self.request, VersionResponse::Head(head));
        };
        let properties = head.metadata.properties();
        if !self.wants_manifest && (properties.get(Properties::PIECES).is_some() || properties.is_encrypted()) {
            self.withdraw_fetches(context);
            let (path, version, selection) = (self.path.clone(), self.version, self.selection.clone());
            let found = ObjectInExtents { path, version, selection, head };
            return context.respond(self.request, VersionResponse::Pieces(Box::new(found)));
        }
        if self.versions_tried >= context.config.max_attempts {
            return self.refuse(Refusal::NoCopy { failing: Vec::new() }, context);
        }
        self.withdraw_fetches(context);
        self.versions_tried += 1;
        let mut sending = Box::new(Sending {
            blob: record.blob,
            size_bytes,
            checksum,
            read: CopyRead::new([]),
            fetches: Vec::new(),
            shards: ShardRead::new(size_bytes, first..first + length_bytes),
            shards_asked: None,
            queries: BTreeMap::new(),
            head: Some(head),
            late: Late {
                since: context.now,
                servers: BTreeSet::new(),
                asked_again: BTreeSet::new(),
                forgiven: BTreeSet::new(),
                has_reopened: false,
                catalog_answered: Some(context.now),
            },
        });
        sending.recorded(holders, context);
        (self.step, self.sending) = (Step::Fetching, Some(sending));
        self.fetch_next(context);
    }

    fn fetch_next(&mut self, context: &mut Context<'_>) {
        if !self.ask_known(context) {
            self.search(context);
        }
    }

    /// Asks for the next copy or for shards, whichever is more trusted, and for both if neither is. Returns whether either is
    /// left.
    fn ask_known(&mut self, context: &mut Context<'_>) -> bool {
        let Some(sending) = &mut self.sending else { return false };
        let shards = sending.shards.outlook(|server| context.trust(server));
        let is_as_good = |server| shards.is_none_or(|shards| context.trust(server) <= shards);
        let copy = if sending.read.peek().is_some_and(is_as_good) { sending.read.next_known() } else { None };
        if shards.is_some() && copy.as_ref().is_none_or(|server| context.trust(server) == Trust::Sick) {
            self.ask_for_shards(context);
        }
        let Some(server) = copy else { return shards.is_some() };
        self.ask(server, context);
        true
    }

    /// Asks this server. If it is sick, the next one is asked at once as well, because no client should wait for a sick
    /// server.
    fn ask(&mut self, server: ServerAddress, context: &mut Context<'_>) {
        let mut next = Some(server);
        while let Some(server) = next {
            let is_sick = context.trust(&server) == Trust::Sick;
            let has_others = self.sending.as_ref().is_some_and(|sending| {
                sending.read.knows_more() || sending.shards.can_do_with(|other| *other != server)
            });
            let timeout = if has_others { context.config.timeout_with_others() } else { context.config.short_patience };
            self.fetch(server, timeout, context);
            next = self.sending.as_mut().filter(|_| is_sick).and_then(|sending| sending.read.next_known());
        }
    }

    fn fetch(&mut self, server: ServerAddress, patience: Duration, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        let (request, fetch) = (self.request, context.await_for(self.request));
        sending.fetches.push((fetch, server.clone()));
        let (first, length_bytes) = sending.left();
        context.effects.push(
            VersionEffect::Fetch {
                fetch,
                request,
                server,
                blob: sending.blob,
                first,
                length_bytes,
                size_bytes: sending.size_bytes,
                checksum: sending.checksum,
                patience,
            }
            .into(),
        );
    }

    /// This holder sends the blob.
    fn relay(&mut self, holder: &ServerAddress, context: &mut Context<'_>) {
        self.withdraw_fetches(context);
        let Some(sending) = &mut self.sending else { return };
        sending.read.first_is(holder);
        self.step = Step::Relaying;
        let relay = context.await_for(self.request);
        let (request, head) = (self.request, sending.head.take());
        context.effects.push(VersionEffect::Relay { relay, request, head }.into());
    }
}

impl Sending {
    /// The position and the number of the bytes that the client has yet to receive.
    fn left(&self) -> (u64, u64) {
        let left = self.shards.left();
        (left.start, left.end - left.start)
    }

    /// The catalog has these entries. Returns whether they name a new holder.
    fn recorded(&mut self, mut entries: Vec<ServerAddress>, context: &Context<'_>) -> bool {
        let mut has_new_shard = false;
        entries.retain(|entry| {
            let Holder { server, shard } = Holder::from_entry(entry);
            has_new_shard |= shard.is_some_and(|shard| self.shards.recorded(shard, server));
            shard.is_none()
        });
        self.read.recorded(best_first(entries, context)) || has_new_shard
    }

    /// A relay broke off after this many bytes.
    fn passed_on(&mut self, bytes: u64, context: &Context<'_>) {
        self.shards.passed_on(bytes);
        if bytes > 0 {
            (self.late.since, self.late.has_reopened) = (context.now, false);
            self.late.asked_again.clear();
            self.late.forgiven.clear();
            self.read.may_locate_again();
            if !self.shards.codes().is_empty() {
                // The blob may have been converted back to copies, on the same servers.
                self.read.forgive();
                self.late.servers.retain(|server| self.read.asked().contains(server));
            }
        }
    }

    fn cancel_queries(&mut self, context: &mut Context<'_>) {
        while let Some((query, _)) = self.queries.pop_first() {
            context.withdraw(query);
            context.locate_queries.cancel(query, context.effects);
        }
    }

    /// Drops all running queries and fetches, except these of shards.
    fn withdraw_all_but(&mut self, kept: &[OperationId], context: &mut Context<'_>) {
        self.cancel_queries(context);
        // A second chance that is cut short is not used up.
        self.late.asked_again.retain(|asked| self.fetches.iter().all(|(_, server)| server != asked));
        let of_copies = self.fetches.drain(..).map(|(fetch, _)| fetch);
        of_copies.chain(self.shards.keep_only(kept)).for_each(|fetch| context.withdraw(fetch));
    }

    /// The servers that have failed or are still being asked.
    fn out_of_reach(&self) -> BTreeSet<ServerAddress> {
        self.read.failing().iter().chain(self.read.asked()).chain(self.shards.out_of_reach()).cloned().collect()
    }
}

impl Late {
    fn time_left(&self, context: &Context<'_>) -> Duration {
        context.config.last_patience().saturating_sub(context.now - self.since)
    }
}

/// Sorts the holders: most trusted first, unknown ones last.
fn best_first(mut holders: Vec<ServerAddress>, context: &Context<'_>) -> Vec<ServerAddress> {
    holders.sort_by_key(|holder| (context.trust(holder), context.membership.member(holder).is_none()));
    holders
}

fn note_corrections(sending: &Sending, context: &mut Context<'_>) {
    let (held, gone) = sending.read.corrections();
    if !held.is_empty() || !gone.is_empty() {
        if !gone.is_empty() {
            context.look_at_blob(sending.blob);
        }
        context.tell_catalog(Request::Blob(BlobRequest::NoteHolders { blob: sending.blob, held, gone }));
    }
}
