//! Reads a version. The catalog says which blob it is, and a data server that holds a copy sends it. If that server
//! breaks off, another one continues where it stopped.
//!
//! | step        | event                                          | next                                           |
//! |-------------|------------------------------------------------|------------------------------------------------|
//! | reading     | the version is found                           | fetching; done, if only the headers are needed |
//! | (re)reading | it consists of pieces, or is encrypted         | done: the driver sends it                      |
//! | fetching    | a server sends the blob                        | relaying                                       |
//! | fetching    | the last server being asked has failed         | fetching elsewhere; rereading, if none is left |
//! | fetching    | a server takes too long                        | another one is asked as well                   |
//! | fetching    | the same, but none is left and all are sick    | rereading                                      |
//! | rereading   | the catalog returns another blob               | fetching                                       |
//! | rereading   | the catalog returns the same blob              | locating                                       |
//! | rereading   | a server sends the blob after all              | relaying                                       |
//! | locating    | a server sends the blob after all              | relaying                                       |
//! | locating    | all servers have answered                      | fetching; waiting, if no other copy is left    |
//! | waiting     | a server sends the blob after all              | relaying                                       |
//! | waiting     | a server no longer has the blob                | rereading                                      |
//! | waiting     | all have failed or are dead, or time is over   | done, 503                                      |
//! | relaying    | the body was sent, or the client broke off     | done                                           |
//! | relaying    | the server broke off                           | fetching the rest elsewhere                    |
//! | (re)reading | there is no such version, or it is a tombstone | done, 404; 503 if the catalog is stale         |
//! | (re)reading | the catalog fails                              | done, 503                                      |
//!
//! Several servers may be asked in parallel. The first one that sends the blob is used, and the others are dropped.
//!
//! A server that is late is given up early while others may have a copy. If none has, the disks may only be asleep. So
//! the late servers are asked once more, and get the rest of [`last_patience`](crate::config::ApiConfig::last_patience).
//!
//! The catalog is read again before all servers are asked, because a version that was overwritten in the meantime has
//! no copies left. In that case the new version is sent, unless a part of the old one was already sent. If no server is
//! left to ask, the answer is 503, never 404. If a part of the body was already sent, the response is aborted.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use super::super::context::Context;
use super::super::locate_queries::Wanted;
use super::super::messages::RelayFailure;
use super::super::messages::versions::{BrokenRelay, ObjectInPieces, VersionEffect, VersionHead, VersionResponse};
use super::context::{patience_with_others, refusal_of_read};
use crate::address::ServerAddress;
use crate::catalog::{
    BlobId, CatalogAnswer, CatalogFailure, CatalogRequest, Found, ObjectPath, Properties, State, Version,
};
use crate::checksum::Checksum;
use crate::copies::{CopyRead, NextRead};
use crate::etag::ETag;
use crate::id::{OperationId, RequestId};
use crate::locate::{Collect, LocateOutcome};
use crate::membership::Trust;
use crate::range::ByteRange;
use crate::refusal::Refusal;
use crate::select::{ObjectHead, Selection};
use crate::time::Instant;
use crate::transfer::{FetchOutcome, TransferFailure};

/// A running GET or HEAD of a version.
#[derive(Debug, Clone)]
pub(in super::super) struct GetVersion {
    request: RequestId,
    path: ObjectPath,
    version: Option<Version>,
    selection: Selection,
    /// Whether to send the blob of a version that consists of pieces, which is its manifest, or that is encrypted.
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
    /// The running fetches.
    fetches: Vec<(OperationId, ServerAddress)>,
    /// The response headers; `None` once they are sent.
    head: Option<VersionHead>,
    first: u64,
    length_bytes: u64,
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

    /// Starts reading the manifest of a version that consists of pieces.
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
    pub(in super::super) fn catalogued(
        &mut self,
        outcome: Result<CatalogAnswer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        match self.step {
            Step::Reading | Step::Rereading => {}
            // A server has sent the blob in the meantime.
            Step::Fetching | Step::Locating | Step::Waiting | Step::Relaying => return,
        }
        match outcome {
            Ok(CatalogAnswer::Found(Some(found))) => {
                if self.sending.as_ref().is_some_and(|sending| sending.blob == found.record.blob) {
                    self.locate(context);
                } else {
                    self.found(found, context);
                }
            }
            Ok(CatalogAnswer::Found(None)) => self.is_missing(context),
            Err(failure) => self.refuse(refusal_of_read(failure), context),
            Ok(_) => unreachable!("the answer of the catalog fits the request"),
        }
    }

    /// All servers have answered, or their time is over.
    pub(in super::super) fn located(&mut self, outcome: LocateOutcome, context: &mut Context<'_>) {
        let Some(sending) = self.sending.as_mut().filter(|_| self.step == Step::Locating) else { return };
        match outcome {
            LocateOutcome::Found { holders, .. } => {
                sending.read.located(holders.into_iter().map(|holder| holder.address));
            }
            LocateOutcome::Missing | LocateOutcome::Unanswered { .. } => {}
        }
        self.step = Step::Fetching;
        self.fetch_next(context);
    }

    /// A holder has answered.
    pub(in super::super) fn fetched(&mut self, fetch: OperationId, outcome: FetchOutcome, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        let Some(at) = sending.fetches.iter().position(|(id, _)| *id == fetch) else { return };
        let (_, holder) = sending.fetches.remove(at);
        match outcome {
            FetchOutcome::Whole { .. } | FetchOutcome::Part { .. } => return self.relay(&holder, context),
            FetchOutcome::Missing | FetchOutcome::PreconditionFailed | FetchOutcome::Unsatisfiable { .. } => {
                sending.read.of(&holder).missing();
                if self.step == Step::Waiting && sending.head.is_some() {
                    // The version may have been overwritten during the wait.
                    sending.read.may_locate_again();
                }
            }
            FetchOutcome::Failed(TransferFailure::TimedOut) => {
                sending.read.of(&holder).failed(0);
                sending.late.servers.insert(holder);
            }
            FetchOutcome::NotModified { .. } | FetchOutcome::Failed(_) => sending.read.of(&holder).failed(0),
        }
        if self.step == Step::Waiting || (self.step == Step::Fetching && sending.fetches.is_empty()) {
            self.fetch_next(context);
        }
    }

    /// A holder takes too long to answer. Another known holder is asked as well. If there is none and all being asked
    /// are sick, the search for other holders starts.
    pub(in super::super) fn stalls(&mut self, fetch: OperationId, context: &mut Context<'_>) {
        if self.step == Step::Waiting {
            // The servers may have died in the meantime.
            return self.fetch_next(context);
        }
        let Some(sending) = self.sending.as_mut().filter(|_| self.step == Step::Fetching) else { return };
        // The server that was asked last gets its full time, too.
        let Some((_, server)) = sending.fetches.last().filter(|(last, _)| *last == fetch) else { return };
        if !context.may_try_beside(server) {
            return;
        }
        if let Some(server) = sending.read.next_known() {
            self.ask(server, context);
        } else if sending.fetches.iter().all(|(_, server)| context.trust(server) == Trust::Sick) {
            self.fetch_next(context);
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
                if passed_on_bytes > 0 {
                    sending.late.since = context.now;
                    sending.late.asked_again.clear();
                }
                sending.head = None;
                sending.read.failed(passed_on_bytes);
                self.step = Step::Fetching;
                self.fetch_next(context);
                false
            }
        }
    }

    fn read(&self, context: &mut Context<'_>) {
        let (path, version) = (self.path.clone(), self.version);
        context.ask_catalog(self.request, CatalogRequest::Read { path, version });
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
        let fetches = self.sending.as_mut().map(|sending| core::mem::take(&mut sending.fetches));
        fetches.into_iter().flatten().for_each(|(fetch, _)| context.withdraw(fetch));
    }

    fn found(&mut self, Found { record, holders }: Found, context: &mut Context<'_>) {
        record.state.note_s3_tag(&mut self.selection.conditions);
        let stored = match record.state {
            State::Object(stored) => stored,
            State::Tombstone => return self.is_missing(context),
        };
        let (size_bytes, checksum) = if self.wants_manifest {
            (stored.blob_bytes(), stored.blob_checksum())
        } else {
            (stored.size_bytes, stored.checksum)
        };
        let etag = ETag::new(checksum);
        self.selection.conditions.note_last_modified(record.written);
        let content = self.selection.of(size_bytes, Some(etag));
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
            let found = ObjectInPieces { path, version, selection, head };
            return context.respond(self.request, VersionResponse::Pieces(Box::new(found)));
        }
        if self.versions_tried >= context.config.max_attempts {
            return self.refuse(Refusal::NoCopy { failing: Vec::new() }, context);
        }
        self.withdraw_fetches(context);
        self.versions_tried += 1;
        let read = CopyRead::new(best_first(holders, context));
        let (blob, fetches, head) = (record.blob, Vec::new(), Some(head));
        let late = Late { since: context.now, servers: BTreeSet::new(), asked_again: BTreeSet::new() };
        let sending = Sending { blob, size_bytes, checksum, read, fetches, head, first, length_bytes, late };
        (self.step, self.sending) = (Step::Fetching, Some(Box::new(sending)));
        self.fetch_next(context);
    }

    fn fetch_next(&mut self, context: &mut Context<'_>) {
        let Some(next) = self.sending.as_mut().map(|sending| sending.read.next_step()) else { return };
        if next == NextRead::GiveUp && self.waits_for_the_late(context) {
            return;
        }
        let Some(sending) = &self.sending else { return };
        match next {
            NextRead::Fetch(server) => self.ask(server, context),
            NextRead::Locate if sending.head.is_some() => {
                self.step = Step::Rereading;
                self.read(context);
            }
            NextRead::Locate => self.locate(context),
            NextRead::GiveUp if sending.head.is_some() => {
                let failing = sending.out_of_reach();
                self.refuse(Refusal::NoCopy { failing: failing.into_iter().collect() }, context);
            }
            NextRead::GiveUp => {
                self.withdraw_fetches(context);
                context.answered = true;
                context.effects.push(VersionEffect::BreakOff { request: self.request }.into());
            }
        }
    }

    /// No other server has a copy, so the late ones are asked again. Returns whether a live server is being asked.
    fn waits_for_the_late(&mut self, context: &mut Context<'_>) -> bool {
        let Some(sending) = &mut self.sending else { return false };
        let left = context.config.last_patience().saturating_sub(context.now - sending.late.since);
        let mut again = core::mem::take(&mut sending.late.servers);
        again.retain(|server| {
            let is_alive = context.membership.member(server).is_some();
            is_alive && !left.is_zero() && sending.late.asked_again.insert(server.clone())
        });
        again.iter().for_each(|server| sending.read.again(server));
        let is_awaited = |(_, server): &(_, ServerAddress)| context.membership.member(server).is_some();
        let waits = !again.is_empty() || sending.fetches.iter().any(is_awaited);
        self.step = Step::Waiting;
        for server in again {
            self.fetch(server, left.max(context.config.short_patience), context);
        }
        waits
    }

    /// Asks this server. If it is sick, the next one is asked at once as well, because no client should wait for a sick
    /// server.
    fn ask(&mut self, server: ServerAddress, context: &mut Context<'_>) {
        let mut next = Some(server);
        while let Some(server) = next {
            let is_sick = context.trust(&server) == Trust::Sick;
            let has_others = self.sending.as_ref().is_some_and(|sending| sending.read.knows_more());
            let patience =
                if has_others { patience_with_others(context.config) } else { context.config.short_patience };
            self.fetch(server, patience, context);
            next = self.sending.as_mut().filter(|_| is_sick).and_then(|sending| sending.read.next_known());
        }
    }

    fn fetch(&mut self, server: ServerAddress, patience: Duration, context: &mut Context<'_>) {
        let Some(sending) = &mut self.sending else { return };
        let (request, fetch) = (self.request, context.await_for(self.request));
        sending.fetches.push((fetch, server.clone()));
        let passed_on_bytes = sending.read.passed_on_bytes();
        context.effects.push(
            VersionEffect::Fetch {
                fetch,
                request,
                server,
                blob: sending.blob,
                first: sending.first + passed_on_bytes,
                length_bytes: sending.length_bytes - passed_on_bytes,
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
        let (request, head) = (self.request, sending.head.clone());
        context.effects.push(VersionEffect::Relay { relay, request, head }.into());
    }

    fn locate(&mut self, context: &mut Context<'_>) {
        let Some(sending) = &self.sending else { return };
        self.step = Step::Locating;
        let wanted = Wanted {
            name: &sending.blob.name(),
            collect: Collect::All,
            known_not_to_hold: sending.read.not_holding(),
            known_to_fail: &sending.out_of_reach(),
        };
        context.locate_for(self.request, &wanted);
    }
}

impl Sending {
    /// The servers that have failed or are still being asked.
    fn out_of_reach(&self) -> BTreeSet<ServerAddress> {
        self.read.failing().iter().chain(self.read.asked()).cloned().collect()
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
        context.tell_catalog(CatalogRequest::NoteHolders { blob: sending.blob, held, gone });
    }
}
