//! The steps of a write between its commit and its answer. A client hears of a success only when a recovery would restore it.
//!
//! | step            | event                                                     | next                        |
//! |-----------------|-----------------------------------------------------------|-----------------------------|
//! | reading version | the catalog tells the time for the label                  | labelling                   |
//! | reading version | the version is gone already                               | reading latest              |
//! | reading latest  | the catalog returns the version that the answer relies on | labelling                   |
//! | reading latest  | that version has no holders                               | finding blob                |
//! | finding blob    | the catalog lists its blob, so its copies are really gone | labelling                   |
//! | labelling       | the label is durable                                      | done; clearing, if it is due |
//! | labelling       | a holder lacks the blob                                   | reading version, or latest  |
//! | labelling       | it is durable, but that took long                         | rechecking                  |
//! | rechecking      | the catalog still knows the commit                        | done; clearing, if it is due |
//! | any             | anything else                                             | done, 503: outcome unknown  |
//!
//! Nearly all writes only take the step `labelling`. The version is read if the answer to its commit was lost. A DELETE that finds
//! the object deleted starts with the latest version, because the request that wrote the tombstone may not have labelled it.
//!
//! The replaced blobs are removed only after a success. Otherwise they are left to the garbage collection.

use alloc::string::String;
use alloc::vec::Vec;

use super::{OwnCommit, Progress, PutVersion, Step};
use crate::api_server::context::Context;
use crate::api_server::messages::versions::VersionResponse;
use crate::api_server::pending::Committed;
use crate::api_server::upkeep::AwaitedEntry;
use crate::api_server::upkeep::{LabelOutcome, Labelling};
use crate::api_server::versions::clearing::Clearing;
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, VersionAnswer};
use crate::catalog::{BlobOutcome, CatalogFailure, Found, HeldBlob, Written};
use crate::cluster::inventory::CommittedBlob;
use crate::http::refusal::Refusal;
use crate::object::{BlobId, CommitProof};
use crate::redundancy::copies::Durable;

/// On a busy key, the version that a request relies on may be replaced again and again.
const MAX_LABEL_WAITS: u8 = 3;

impl PutVersion {
    /// The catalog has committed the blob.
    pub(super) fn written(&mut self, durable: Durable, written: Written, context: &mut Context<'_>) {
        let (blob, version) = (self.blob, written.version);
        let label = written.written.map(|written| CommittedBlob { blob, version, written });
        self.record_fragments(&durable, label, context);
        self.own_commit = Some(OwnCommit { durable, written }.into());
        // A manifest that shares a blob counts by its entry in the change log.
        let needs_label = self.shares.is_none() && context.upkeep.is_some();
        match label {
            Some(label) if needs_label => self.await_label(blob, Labelling::of_write(label, &self.write), context),
            None if needs_label => self.read_version(context),
            Some(label) => {
                context.send_label(label, &self.entries(&self.write.holders()));
                self.acknowledge(context);
            }
            None => self.acknowledge(context),
        }
    }

    /// Tells the catalog and the upkeep what has become of the copies or shards.
    fn record_fragments(&mut self, durable: &Durable, label: Option<CommittedBlob>, context: &mut Context<'_>) {
        let blob = self.blob;
        let holders = self.write.holders();
        context.note_commit(blob, &self.entries(&holders));
        let held = self.entries(holders.iter().filter(|server| !durable.holders.contains(server)));
        if !held.is_empty() {
            context.tell_catalog(Request::Blob(BlobRequest::NoteHolders { blob, held, gone: Vec::new() }));
        }
        if !self.write.is_complete() {
            context.note_weak_write();
        }
        for server in self.write.mangled() {
            context.remove_copy(blob, self.write.entry(&server));
        }
        let is_wrong_form = match (self.write.code(), self.wanted(context)) {
            (Some(code), _) => holders.len() > code.total(),
            (None, wanted) => {
                context.note_written(self.write.copies(), wanted.copies);
                wanted.code.is_some()
            }
        };
        if label.is_none() || is_wrong_form || self.write.is_short() || self.targets().are_too_close(context) {
            context.look_at_blob(blob);
        }
        let Durable { size_bytes, checksum, .. } = *durable;
        self.leave_uploads(Some(Committed { size_bytes, checksum, label }), context);
    }

    fn read_version(&mut self, context: &mut Context<'_>) {
        self.list_blob(Step::ReadingVersion, self.blob, context);
    }

    /// The answer begins with this blob if the catalog has it as a version.
    fn list_blob(&mut self, step: Step, blob: BlobId, context: &mut Context<'_>) {
        self.state = Progress::Acknowledging(step);
        context
            .ask_catalog(self.request, Request::Blob(BlobRequest::List { on: None, after: blob.before(), limit: 1 }));
    }

    /// Answers when the latest version of the key has its label.
    pub(super) fn read_latest(&mut self, context: &mut Context<'_>) {
        if context.upkeep.is_none() {
            return self.acknowledge(context);
        }
        self.state = Progress::Acknowledging(Step::ReadingLatest);
        self.read(context);
    }

    /// Answers when this version, the latest of the key, has its label.
    pub(super) fn rely_on(&mut self, latest: Option<Found>, context: &mut Context<'_>) {
        let own_version = self.own_commit.as_ref().map(|own| own.written.version);
        if latest.as_ref().map(|found| found.record.version) < own_version {
            return self.give_up("the new version was removed before it was recorded on the disks".into(), context);
        }
        match latest.filter(|found| found.record.blob.commit_proof().is_some() && context.upkeep.is_some()) {
            // A damaged catalog may have lost the holders, whose copies then still need their label.
            Some(Found { record, holders }) if holders.is_empty() => {
                self.list_blob(Step::FindingBlob { blob: record.blob }, record.blob, context);
            }
            Some(found) => self.await_label(found.record.blob, Labelling::of_found(found), context),
            None => self.acknowledge(context),
        }
    }

    fn await_label(&mut self, blob: BlobId, mut labelling: Labelling, context: &mut Context<'_>) {
        self.label_waits += 1;
        labelling.stops_if_missing = self.label_waits < MAX_LABEL_WAITS;
        if let Some(quorum_at) = self.quorum_at {
            labelling.already_waited = self.catalog_asked_at - quorum_at;
        }
        self.state = Progress::Acknowledging(Step::Labelling { blob });
        context.await_label(self.request, &labelling);
    }

    /// The wait for the label has ended.
    pub(in crate::api_server) fn labelled(&mut self, outcome: LabelOutcome, context: &mut Context<'_>) {
        let Progress::Acknowledging(Step::Labelling { blob }) = self.state else {
            unreachable!("only this step waits for a label")
        };
        match outcome {
            LabelOutcome::Unconfirmed => {
                let reason = "the change is in effect, but too few disks have recorded it, so it would be lost with the \
                              catalog; Lode keeps trying";
                return self.give_up(reason.into(), context);
            }
            LabelOutcome::Missing if blob == self.blob => return self.read_version(context),
            LabelOutcome::Missing => return self.read_latest(context),
            LabelOutcome::Reduced if blob == self.blob => {
                context.note_weak_write();
                context.look_at_blob(blob);
            }
            LabelOutcome::Reduced | LabelOutcome::Complete => {}
        }
        if may_have_missed_recovery(self.catalog_asked_at, context) {
            self.state = Progress::Acknowledging(Step::Rechecking);
            return context.ask_catalog(
                self.request,
                Request::Blob(BlobRequest::Settle { blobs: alloc::vec![blob], held_on: None }),
            );
        }
        self.acknowledge(context);
    }

    pub(super) fn step_answered(
        &mut self,
        step: Step,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        match (step, outcome) {
            (Step::ReadingVersion, Ok(Answer::Blob(BlobAnswer::Listed(page)))) => {
                let is_own = |held: &&HeldBlob| held.record.blob == self.blob && held.path == self.description.path;
                match page.first().filter(is_own) {
                    Some(held) => {
                        let mut labelling = Labelling::of_write(held.record.label(), &self.write);
                        if self.label_waits > 0 {
                            // A repair may have moved the blob.
                            labelling.holders.clone_from(&held.holders);
                        }
                        self.await_label(self.blob, labelling, context);
                    }
                    None => self.read_latest(context),
                }
            }
            (Step::ReadingLatest, Ok(Answer::Version(VersionAnswer::Found(latest)))) => self.rely_on(latest, context),
            (Step::FindingBlob { blob }, Ok(Answer::Blob(BlobAnswer::Listed(page)))) => {
                match page.first().filter(|held| held.record.blob == blob) {
                    Some(held) => {
                        let found = Found { record: held.record.clone(), holders: held.holders.clone() };
                        self.await_label(blob, Labelling::of_found(found), context);
                    }
                    None => {
                        self.give_up("the catalog does not know which disks have the latest version".into(), context)
                    }
                }
            }
            (Step::Rechecking, Ok(Answer::Blob(BlobAnswer::Settled(outcomes)))) => {
                if matches!(outcomes[..], [(_, BlobOutcome::Kept(_) | BlobOutcome::Gone(_))]) {
                    self.acknowledge(context);
                } else {
                    self.give_up("the catalog no longer knows the change; it may have been recovered".into(), context);
                }
            }
            (_, Err(failure)) => {
                if self.own_commit.is_some() {
                    context.doubt(self.blob);
                }
                self.give_up(failure.into_reason(), context);
            }
            (_, Ok(_)) => unreachable!("the answer of the catalog fits the request"),
        }
    }

    fn acknowledge(&mut self, context: &mut Context<'_>) {
        let Some(OwnCommit { durable, written }) = self.own_commit.take().map(|own| *own) else {
            return context.refuse(self.request, Refusal::NotFound);
        };
        let Written { version, mut garbage, .. } = written;
        if self.blob.commit_proof() == Some(CommitProof::LogEntry) {
            // The garbage collection waits for that entry.
            garbage.clear();
        }
        // Clients see a delete marker, so it stays, unless it was written to make room.
        let is_marker = self.marks && garbage.is_empty();
        if self.is_tombstone() && !is_marker && Clearing::is_due(&durable.holders, context) {
            let path = self.description.path.clone();
            self.state = Progress::Clearing(Clearing::begin(self.request, path, version, garbage, context).into());
            return;
        }
        for replaced in garbage {
            if self.has_id_on_disk() {
                context.remove_garbage_once_logged(replaced, AwaitedEntry::Successor(self.description.path.clone()));
            } else {
                context.remove_garbage(replaced);
            }
        }
        let response = if self.is_tombstone() {
            VersionResponse::Deleted { version }
        } else {
            VersionResponse::Written { version, size_bytes: durable.size_bytes, checksum: durable.checksum }
        };
        context.respond(self.request, response);
    }

    /// Whether a recovery would give this version an ID, unless the change log says that it is `null`. That holds for all delete
    /// markers, and for an object even if the versioning was suspended while it arrived.
    fn has_id_on_disk(&self) -> bool {
        self.marks || self.description.properties().was_written_with_id()
    }

    fn give_up(&self, reason: String, context: &mut Context<'_>) {
        context.refuse(self.request, Refusal::OutcomeUnknown { reason });
    }
}

/// Whether the catalog may have been lost since this time, and a recovery may have read the disks before the label was there.
fn may_have_missed_recovery(since: Instant, context: &Context<'_>) -> bool {
    since + context.config.short_patience <= context.now || context.catalog_refusal().is_some()
}
