//! Sends the copies or shards of a new version, until all are stored or no more can be.
//!
//! If a copy stalls, the body is sent to another server as well, as long as it is held in memory. If there is no other server,
//! the request waits for the stalled ones. With a quorum it waits two seconds. Without one it waits while
//! their processes live: their disks may be spinning up.
//!
//! On a machine with two disks, a write needs both copies. But if one disk fails during the write, or takes longer than spinning
//! up does, the other copy is enough, as it is for all later writes. Between machines, the network may be at fault instead.

use alloc::vec::Vec;

use super::{Progress, PutVersion};
use crate::api_server::context::Context;
use crate::api_server::messages::versions::VersionEffect;
use crate::api_server::messages::{ApiEffect, UploadTerms};
use crate::api_server::readiness::{copies_now, is_small};
use crate::api_server::versions::targets::{Targets, has_room};
use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::catalog::interface::{Request, ServerRequest};
use crate::http::refusal::Refusal;
use crate::http::transfer::{BodyFault, TransferFailure, UploadOutcome};
use crate::object::CommitProof;
use crate::redundancy::copies::{NextWrite, QuorumWrite};
use crate::redundancy::erasure::Wanted;

impl PutVersion {
    /// Starts sending the body to as many servers as there should be copies or shards.
    pub(super) fn send(&mut self, context: &mut Context<'_>) {
        if !context.is_registered() {
            self.state = Progress::Registering;
            context.take_lease();
            let uploader = context.ids.incarnation();
            return context.ask_catalog(self.request, Request::Server(ServerRequest::Register { uploader }));
        }
        let wanted = self.wanted(context);
        if wanted.code.is_some() && self.declared_bytes.is_none() {
            self.state = Progress::Measuring;
            let (read, bytes) = (context.await_for(self.request), context.coded_from_bytes());
            return context.effects.push(VersionEffect::ReadAhead { read, request: self.request, bytes }.into());
        }
        self.begin_write(wanted, context);
    }

    pub(super) fn begin_write(&mut self, wanted: Wanted, context: &mut Context<'_>) {
        let is_foreign_marker = self.marks && self.options.marker_origin().is_some();
        let proof = if is_foreign_marker { CommitProof::LogEntry } else { CommitProof::Label };
        self.blob = context.begin_blob(self.request, proof);
        self.state = Progress::Sending;
        let targets = wanted.code.and_then(|code| self.place_shards(code, context)).unwrap_or_else(|| {
            let fits = |member: &_| has_room(member, &self.description, self.declared_bytes);
            let copies = copies_now(context.now, context.config, wanted.copies, context.membership, fits);
            self.write = QuorumWrite::new(copies);
            let has_two_own_disks = copies == 2 && context.own_disks.is_some() && is_small(context.membership);
            self.may_lose_one_of_two = has_two_own_disks && wanted.copies.among(1) == 1;
            self.targets().next(copies, context)
        });
        let begun: Vec<_> =
            targets.into_iter().map(|server| (self.sends_to(server.clone(), context), server)).collect();
        if !begun.is_empty() {
            self.store(begun, context);
        }
        self.go_on(context);
    }

    /// One upload has ended.
    pub(in crate::api_server) fn uploaded(
        &mut self,
        upload: OperationId,
        outcome: UploadOutcome,
        context: &mut Context<'_>,
    ) {
        let Some(server) = self.uploads.remove(&upload) else { return };
        match outcome {
            UploadOutcome::Stored { size_bytes, checksum: Some(checksum) } => {
                self.write.stored(&server, size_bytes, checksum);
            }
            UploadOutcome::Stored { checksum: None, .. } => {
                let reason = "it did not confirm what it stored".into();
                self.write.failed(&server, TransferFailure::BrokenOff { reason });
            }
            UploadOutcome::Failed { failure, resendable } => {
                self.resendable &= resendable;
                // A disk that refuses with a status is only busy.
                let is_disk_at_fault = !matches!(failure, TransferFailure::Refused { .. } | TransferFailure::GivenUp);
                if self.may_lose_one_of_two && is_disk_at_fault {
                    self.write.accept_single_copy();
                }
                self.write.failed(&server, failure);
            }
            UploadOutcome::BodyFault(fault) => {
                self.write.failed(&server, TransferFailure::GivenUp);
                return self.body_fault(fault, context);
            }
        }
        self.go_on(context);
    }

    /// The driver holds the whole body and is sending it to all targets.
    pub(in crate::api_server) fn body_held(&mut self, context: &mut Context<'_>) {
        self.is_body_held = true;
        for upload in self.uploads.keys() {
            context.pending.body_held(context.now, *upload, context.membership);
        }
    }

    /// One upload takes too long.
    pub(in crate::api_server) fn stalls(&mut self, upload: OperationId, context: &mut Context<'_>) {
        if self.write.code().is_some() {
            return self.shard_is_slow(upload, context);
        }
        if self.may_lose_one_of_two && context.pending.is_overdue(context.now, upload, context.config.last_patience()) {
            self.write.accept_single_copy();
        }
        let has_quorum = self.write.can_succeed_with(0);
        let Some(server) = self.uploads.get(&upload).filter(|_| self.resendable || has_quorum) else { return };
        let timeout = if has_quorum { context.config.timeout_with_others() } else { context.config.short_patience };
        let is_overdue = context.pending.is_overdue(context.now, upload, timeout);
        if matches!(self.state, Progress::Sending) && (is_overdue || context.may_try_beside(server)) {
            if is_overdue {
                context.membership.suspect(context.now, server);
            }
            self.write.stalls(server);
            self.go_on(context);
        }
        if matches!(self.state, Progress::Sending) {
            self.give_up_on_dead(context);
        }
    }

    /// Refuses the request if a quorum depends on servers whose heartbeats have stopped.
    fn give_up_on_dead(&mut self, context: &mut Context<'_>) {
        let timeout = context.membership.probe_timeout();
        let has_failed = |(upload, server): &(&OperationId, &ServerAddress)| {
            let lasts = context.pending.lasts(context.now, **upload).unwrap_or_default();
            lasts >= timeout && context.membership.member(server).is_none()
        };
        let failed: Vec<_> = self.uploads.iter().filter(has_failed).map(|(_, server)| server.clone()).collect();
        if self.write.can_succeed_with(self.uploads.len() - failed.len()) {
            return;
        }
        let mut attempts = self.write.attempts();
        attempts.extend(failed.into_iter().map(|server| (server, TransferFailure::TimedOut)));
        self.not_written(Refusal::NotStored { attempts }, context);
    }

    pub(super) fn go_on(&mut self, context: &mut Context<'_>) {
        match self.state {
            Progress::Sending => {}
            Progress::Judging
            | Progress::Registering
            | Progress::Measuring
            | Progress::Committing(_)
            | Progress::Settling(_)
            | Progress::Verifying
            | Progress::Acknowledging(_)
            | Progress::Clearing(_) => return,
        }
        let mut may_send = self.may_send_again(context);
        let is_coded = self.write.code().is_some();
        loop {
            match self.next_step(may_send, context) {
                NextWrite::Send => match self.targets().next(1, context).pop() {
                    Some(server) => self.send_again(server, context),
                    None => may_send = false,
                },
                NextWrite::Wait => return self.watch_last_uploads(context),
                NextWrite::Commit(durable) => return self.commit(durable, context),
                NextWrite::GiveUp if is_coded && self.resendable => return self.begin_again(context),
                NextWrite::GiveUp => return self.not_written(self.refusal(context), context),
            }
        }
    }

    /// A quorum does not end the write while further copies can be had in time: the store promises to survive more.
    fn next_step(&self, may_send: bool, context: &Context<'_>) -> NextWrite {
        let step = self.write.next_step(may_send);
        if !matches!(step, NextWrite::Commit(_)) || self.write.code().is_some() || self.write.is_complete() {
            return step;
        }
        let timeout = context.config.timeout_with_others();
        let is_overdue = |upload: &OperationId, timeout| context.pending.is_overdue(context.now, *upload, timeout);
        // The client has waited for the first copy already, so a substitute that stalls as well gets less time.
        let is_any_overdue = self.uploads.keys().any(|upload| is_overdue(upload, timeout));
        let patience = if is_any_overdue { timeout / 2 } else { timeout };
        let is_due = |upload: &OperationId| !is_overdue(upload, patience);
        if may_send && self.write.missing() > 0 && (self.is_body_held || self.is_tombstone()) {
            NextWrite::Send
        } else if self.write.sending() > 0 || self.uploads.keys().any(is_due) {
            NextWrite::Wait
        } else {
            step
        }
    }

    /// A streamed body takes as long as its client likes. But once a quorum has stored it, the others are due.
    fn watch_last_uploads(&mut self, context: &mut Context<'_>) {
        if self.write.can_succeed_with(0) {
            self.quorum_at.get_or_insert(context.now);
        }
        if self.write.stored_alike() >= self.least_quorum() {
            self.uploads.keys().for_each(|upload| context.pending.watch(context.now, *upload));
        }
    }

    /// The fewest copies or shards with which this write may succeed.
    const fn least_quorum(&self) -> usize {
        if self.may_lose_one_of_two { 1 } else { self.write.quorum() }
    }

    fn body_fault(&mut self, fault: BodyFault, context: &mut Context<'_>) {
        let refusal = match fault {
            BodyFault::Broken { reason } => Refusal::BrokenBody { reason },
            BodyFault::DigestMismatch(mismatch) => Refusal::DigestMismatch(mismatch),
        };
        self.not_written(refusal, context);
    }

    fn send_again(&mut self, server: ServerAddress, context: &mut Context<'_>) {
        let upload = self.sends_to(server.clone(), context);
        if self.is_tombstone() || self.write.code().is_some() {
            return self.store(alloc::vec![(upload, server)], context);
        }
        let (request, name, terms) = (self.request, self.blob.name(), self.terms(context));
        context.effects.push(ApiEffect::Upload { upload, request, server, name, terms });
    }

    /// Starts storing copies or shards of the request body, or copies of an empty blob for a tombstone.
    fn store(&self, copies: Vec<(OperationId, ServerAddress)>, context: &mut Context<'_>) {
        let (request, blob, description) = (self.request, self.blob, self.description.clone());
        let effect = if self.is_tombstone() {
            let patience = context.config.last_patience();
            VersionEffect::StoreMarker { copies, blob, description, patience }
        } else if let Some(code) = self.write.code() {
            let with_shard = |(upload, server)| self.write.shard(&server).map(|shard| (upload, server, shard));
            let (shards, terms) = (copies.into_iter().filter_map(with_shard).collect(), self.terms(context));
            VersionEffect::UploadShards { request, shards, blob, description, quorum: code.quorum(), terms }
        } else {
            let quorum = self.least_quorum();
            let terms = self.terms(context);
            VersionEffect::UploadCopies { request, copies, blob, description, quorum, terms }
        };
        context.effects.push(effect.into());
    }

    fn sends_to(&mut self, server: ServerAddress, context: &mut Context<'_>) -> OperationId {
        let upload = context.await_for(self.request);
        if self.is_body_held {
            context.pending.body_held(context.now, upload, context.membership);
        }
        self.uploads.insert(upload, server.clone());
        self.write.send(server);
        upload
    }

    pub(super) fn targets(&self) -> Targets<'_> {
        let (blob, description, declared_bytes) = (self.blob, &self.description, self.declared_bytes);
        Targets { blob, description, declared_bytes, write: &self.write, avoided: &self.avoided }
    }

    pub(super) fn may_send_again(&self, context: &Context<'_>) -> bool {
        // A shard cannot join a stream, which starts without it.
        let is_there = self.resendable && (self.is_body_held || self.write.code().is_none());
        is_there && self.write.failures().count() + self.write.stalled() < context.config.max_attempts
    }

    fn terms(&self, context: &Context<'_>) -> UploadTerms {
        // One of two disks gets the time to spin up, although the body could go on without it.
        let standstill_patience = if self.may_lose_one_of_two {
            context.config.last_patience()
        } else {
            context.config.timeout_with_others()
        };
        // Any copy may turn out to be needed. One that stalls is replaced long before this time is over.
        let held_patience = context.config.last_patience();
        UploadTerms { held_patience, standstill_patience, ..UploadTerms::for_body(self.declared_bytes, context.config) }
    }

    fn refusal(&self, context: &Context<'_>) -> Refusal {
        let attempts = self.write.attempts();
        let members = context.membership.members();
        let known = members.filter(|(_, member)| !member.is_of_the_seed() && !member.health().has_stuck_disk()).count();
        let needed = self.write.quorum();
        // A copy that was given up because the others found no space has not failed by itself.
        let is_any_full = attempts.iter().any(|(_, failure)| *failure == TransferFailure::Full);
        let is_for_space = |failure: &TransferFailure| {
            *failure == TransferFailure::Full || (is_any_full && *failure == TransferFailure::GivenUp)
        };
        if context.membership.is_empty() && attempts.is_empty() {
            Refusal::NoDataServer
        } else if attempts.iter().any(|(_, failure)| !is_for_space(failure)) {
            Refusal::NotStored { attempts }
        } else if known < needed {
            Refusal::TooFewDataServers { known, needed }
        } else {
            Refusal::NoSpace
        }
    }
}
