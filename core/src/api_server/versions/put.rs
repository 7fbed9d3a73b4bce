//! Stores a new version, which is an object or a tombstone. Its copies or shards are first made durable on a write quorum
//! of data servers (see `sending` and `coding`). Then the catalog makes it the current version.
//!
//! | state       | event                                         | next                                     |
//! |-------------|-----------------------------------------------|------------------------------------------|
//! | judging     | the conditions allow the write                | sending; registering first, if necessary |
//! | judging     | they do not, or there is nothing to delete    | done, 412 or 404                         |
//! | registering | this server is registered                     | sending                                  |
//! | sending     | a body of unknown length may have to be coded | measuring, before anything is sent       |
//! | measuring   | the body has ended, or is long enough         | sending                                  |
//! | sending     | a quorum is stored, and no other is awaited   | committing                               |
//! | sending     | too few shards are left, but the body is      | sending, as a new blob                   |
//! | sending     | a quorum can no longer be reached             | done, 503 or 507                         |
//! | sending     | the client sent a faulty body                 | done, 400                                |
//! | committing  | the catalog has written the version           | acknowledging                            |
//! | committing  | the catalog refuses it                        | done, 412 or 404                         |
//! | committing  | it is unknown whether the version was written | settling                                 |
//! | settling    | the version was written (kept, or gone since) | acknowledging                            |
//! | settling    | the version was not written (condemned)       | verifying                                |
//! | verifying   | the key has no version with this blob         | done, 503                                |
//! | verifying   | it has one, so the catalog is damaged         | done, 503 with an unknown outcome        |
//! | any         | the disk of the catalog is full               | done, 507                                |
//! | any         | the catalog fails in any other way            | done, 503                                |
//!
//! The commit names the servers that have stored their copy. One that comes later is recorded then (see `late_copies`).
//!
//! If settling happens very late, the version may have been written, overwritten and forgotten in the meantime. Then
//! the outcome stays unknown.
//!
//! A success is answered only when the holders have the label of the version (see `acknowledging`).
//!
//! The first write registers this server in the catalog before it sends anything. If the server were killed before
//! that, its blobs would belong to no catalog and would never be removed.
//!
//! A DELETE and a PUT with conditions start with judging, so that no body is sent in vain. A PUT without conditions
//! starts with sending. The result of judging is not binding: the commit checks the conditions again, and only that
//! counts. If a condition is a date, the commit requires that the object is still the one that was judged.
//!
//! A tombstone is a blob without content. It is stored on data servers like an object, so that a catalog rebuilt from
//! them does not bring back deleted objects. On full disks it is removed before the client is answered (see
//! `clearing`).
//!
//! Copies that do not count are removed, except if it is unknown whether the version was written. Then the upkeep
//! asks the catalog again. Nothing is removed either from a server that failed to store a
//! copy of a written version: a repair may have put an undamaged copy there before the removal arrives.

mod acknowledging;
mod coding;
mod sending;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::super::context::Context;
use super::super::messages::versions::NewVersion;
use super::super::pending::{Committed, LateCopy};
use super::clearing::Clearing;
use super::context::{refusal_of, refusal_of_read};
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, RequestId};
use crate::base::time::Instant;
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, Commit, CommitOptions, ListAnswer, ListRequest, Request, ServerAnswer,
    VersionAnswer, VersionRequest,
};
use crate::catalog::share::SHARES;
use crate::catalog::{BlobOutcome, CatalogFailure, Found, State, Stored, Written};
use crate::http::conditions::{Access, Conditions, Current, Evaluated};
use crate::http::refusal::Refusal;
use crate::http::transfer::RemoveOutcome;
use crate::object::{BlobId, Described, Description, ObjectPath, Properties, Version};
use crate::redundancy::copies::{Durable, QuorumWrite};

/// How many of a key's latest versions are searched for a blob that the catalog denies.
const VERIFIED_VERSIONS: usize = 16;

/// A running PUT or DELETE of an object.
#[derive(Debug, Clone)]
pub(in super::super) struct PutVersion {
    request: RequestId,
    description: Description,
    conditions: Conditions,
    options: CommitOptions,
    /// Whether a tombstone is written even if there is no object.
    marks: bool,
    /// The version that gets this blob in the place of its own, if no new one is written.
    shares: Option<Version>,
    /// The length of the content, if the client declared it or it was measured.
    declared_bytes: Option<u64>,
    /// This and the next are replaced when sending begins.
    blob: BlobId,
    write: QuorumWrite,
    /// Whether one copy is enough if the other one's disk fails (see `sending`).
    may_lose_one_of_two: bool,
    /// The servers that have made a coded write of this request fail.
    avoided: Vec<ServerAddress>,
    uploads: BTreeMap<OperationId, ServerAddress>,
    /// Whether everything received of the body is still held in memory.
    resendable: bool,
    /// Whether the driver holds the whole body.
    is_body_held: bool,
    /// When a quorum of the copies or shards was stored, if the write then waited for further ones.
    quorum_at: Option<Instant>,
    /// When the commit was sent to the catalog. Until then, when the request began.
    catalog_asked_at: Instant,
    own_commit: Option<Box<OwnCommit>>,
    /// How often this request has begun to wait for a label.
    label_waits: u8,
    state: Progress,
}

#[derive(Debug, Clone)]
enum Progress {
    Judging,
    Registering,
    Measuring,
    Sending,
    Committing(Durable),
    Settling(Durable),
    /// The catalog does not find the blob by its id. That index may be damaged, so it is also asked by the key.
    Verifying,
    Acknowledging(Step),
    Clearing(Box<Clearing>),
}

/// See `acknowledging`.
#[derive(Debug, Clone, Copy)]
enum Step {
    ReadingVersion,
    ReadingLatest,
    FindingBlob { blob: BlobId },
    Labelling { blob: BlobId },
    Rechecking,
}

/// The commit of this request.
#[derive(Debug, Clone)]
struct OwnCommit {
    durable: Durable,
    written: Written,
}

impl PutVersion {
    /// Starts a PUT. If it has conditions, the catalog is asked first; otherwise sending starts at once. With `shares`, the
    /// body is the manifest that [shares](crate::catalog::share) the blob of this version.
    pub(in super::super) fn object(
        request: RequestId,
        new: NewVersion,
        shares: Option<Version>,
        context: &mut Context<'_>,
    ) -> Self {
        let NewVersion { path, declared_bytes, conditions, content_type, metadata } = new;
        let description = Description { path, what: Described::Object { content_type, metadata } };
        let is_restricted = conditions.restrict_writes();
        let mut put = Self { shares, ..Self::new(request, description, conditions, declared_bytes, context) };
        if is_restricted {
            put.read(context);
        } else {
            put.send(context);
        }
        put
    }

    /// Starts a DELETE by asking the catalog for the object. With `marks`, it is for an S3 client, and the tombstone is
    /// written even if there is no object.
    pub(in super::super) fn tombstone(
        request: RequestId,
        path: ObjectPath,
        conditions: Conditions,
        marks: bool,
        context: &mut Context<'_>,
    ) -> Self {
        let description = Description { path, what: Described::Tombstone };
        let put = Self { marks, ..Self::new(request, description, conditions, Some(0), context) };
        put.read(context);
        put
    }

    fn new(
        request: RequestId,
        description: Description,
        mut conditions: Conditions,
        declared_bytes: Option<u64>,
        context: &mut Context<'_>,
    ) -> Self {
        let options = conditions.take_commit_options();
        let blob = BlobId::numbered(context.ids.incarnation(), 0);
        let (uploads, resendable, state) = (BTreeMap::new(), true, Progress::Judging);
        let marks = false;
        Self {
            request,
            description,
            conditions,
            options,
            marks,
            shares: None,
            declared_bytes,
            blob,
            write: QuorumWrite::new(1),
            may_lose_one_of_two: false,
            avoided: Vec::new(),
            uploads,
            resendable,
            is_body_held: false,
            quorum_at: None,
            catalog_asked_at: context.now,
            own_commit: None,
            label_waits: 0,
            state,
        }
    }

    fn read(&self, context: &mut Context<'_>) {
        context.ask_catalog(
            self.request,
            Request::Version(VersionRequest::Read { path: self.description.path.clone(), version: None }),
        );
    }

    fn judge(&mut self, found: Option<Found>, context: &mut Context<'_>) {
        if let Some(found) = &found {
            self.conditions.note_last_modified(found.record.modified());
            found.record.state.note_s3_tag(&mut self.conditions);
        }
        let current = found.as_ref().map_or(Current::Absent, |found| found.record.state.as_current());
        match self.conditions.evaluate(Access::Write, current) {
            Evaluated::Proceed if current == Current::Absent && self.is_tombstone() && !self.marks => {
                self.rely_on(found, context);
            }
            Evaluated::Proceed => {
                self.conditions.note_held_for(current);
                self.send(context);
            }
            Evaluated::PreconditionFailed | Evaluated::NotModified => {
                context.refuse(self.request, Refusal::PreconditionFailed);
            }
        }
    }

    /// The driver has learned more about the object while its body passed. This must happen before the commit.
    pub(in super::super) fn described(&mut self, properties: &Properties, context: &mut Context<'_>) {
        assert!(matches!(self.state, Progress::Sending), "a body is described before a copy of it is stored");
        let mut all = self.description.properties().clone();
        match all.extend(properties) {
            Ok(()) => self.description = self.description.clone().with_properties(all),
            Err(error) => self.not_written(Refusal::BrokenBody { reason: error.to_string() }, context),
        }
    }

    /// The catalog has answered.
    pub(in super::super) fn catalog_answered(
        &mut self,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        if let Progress::Clearing(clearing) = &mut self.state {
            return clearing.catalog_answered(outcome, context);
        }
        match (&self.state, outcome) {
            (Progress::Acknowledging(step), outcome) => self.step_answered(*step, outcome, context),
            (Progress::Judging, Ok(Answer::Version(VersionAnswer::Found(found)))) => self.judge(found, context),
            (Progress::Registering, Ok(Answer::Server(ServerAnswer::Uploaders(_)))) => {
                context.note_registered();
                self.send(context);
            }
            // Neither a read nor a registration changes anything for the client.
            (Progress::Judging | Progress::Registering, Err(failure)) => {
                context.refuse(self.request, refusal_of_read(failure));
            }
            (Progress::Committing(durable), Ok(Answer::Version(VersionAnswer::Written(written)))) => {
                let durable = durable.clone();
                self.written(durable, written, context);
            }
            (Progress::Committing(_), Ok(Answer::PreconditionFailed)) => {
                self.not_written(Refusal::PreconditionFailed, context);
            }
            (Progress::Committing(_), Ok(Answer::NoSuchBucket)) => {
                self.not_written(Refusal::NoSuchBucket, context);
            }
            (Progress::Committing(_), Ok(Answer::NoSuchUpload)) => {
                self.not_written(Refusal::NoSuchUpload, context);
            }
            (Progress::Committing(_), Ok(Answer::Version(VersionAnswer::NothingToDelete))) => {
                self.abandon_blob(context);
                self.read_latest(context);
            }
            (Progress::Committing(_), Ok(Answer::Version(VersionAnswer::Condemned))) => {
                context.blob_is_condemned(self.blob);
                self.not_written(Refusal::UploadTooOld, context);
            }
            (
                Progress::Committing(_),
                Err(failure @ (CatalogFailure::Unavailable { .. } | CatalogFailure::Full { .. })),
            ) => {
                self.not_written(refusal_of(failure), context);
            }
            (Progress::Committing(durable), Err(CatalogFailure::Unknown { .. })) => {
                self.state = Progress::Settling(durable.clone());
                context.ask_catalog(
                    self.request,
                    Request::Blob(BlobRequest::Settle { blobs: alloc::vec![self.blob], held_on: None }),
                );
            }
            (Progress::Settling(durable), Ok(Answer::Blob(BlobAnswer::Settled(outcomes)))) => {
                let durable = durable.clone();
                match outcomes.first() {
                    Some((_, BlobOutcome::Kept(version) | BlobOutcome::Gone(version))) => {
                        let written = Written { version: *version, written: None, garbage: Vec::new() };
                        self.written(durable, written, context);
                    }
                    Some((_, BlobOutcome::Forgotten)) => {
                        context.doubt(self.blob);
                        let reason =
                            "the second question came so late that the catalog no longer knows the request".into();
                        context.refuse(self.request, Refusal::OutcomeUnknown { reason });
                    }
                    Some((_, BlobOutcome::Condemned)) | None => {
                        self.state = Progress::Verifying;
                        let path = self.description.path.clone();
                        let versions =
                            Request::List(ListRequest::VersionsOfKey { path, before: None, limit: VERIFIED_VERSIONS });
                        context.ask_catalog(self.request, versions);
                    }
                }
            }
            (Progress::Verifying, Ok(Answer::List(ListAnswer::VersionsOfKey(records)))) => {
                if records.iter().any(|record| record.blob == self.blob) {
                    // The sweep reports the damage.
                    let reason = "the catalog has the new version, but does not find its blob".into();
                    context.refuse(self.request, Refusal::OutcomeUnknown { reason });
                } else {
                    let reason = "the connection broke while the new version was being written".into();
                    self.not_written(Refusal::CatalogUnavailable { reason }, context);
                }
            }
            (Progress::Settling(_) | Progress::Verifying, Err(failure)) => {
                context.doubt(self.blob);
                context.refuse(self.request, Refusal::OutcomeUnknown { reason: failure.into_reason() });
            }
            (
                Progress::Judging
                | Progress::Registering
                | Progress::Measuring
                | Progress::Sending
                | Progress::Committing(_)
                | Progress::Settling(_)
                | Progress::Verifying
                | Progress::Clearing(_),
                Ok(_),
            )
            | (Progress::Measuring | Progress::Sending | Progress::Clearing(_), Err(_)) => {
                unreachable!("the answer of the catalog fits the request")
            }
        }
    }

    fn commit(&mut self, durable: Durable, context: &mut Context<'_>) {
        let Description { path, what } = self.description.clone();
        let state = match what {
            Described::Object { content_type, mut metadata } => {
                if self.shares.is_some() {
                    let mut properties = metadata.properties().clone();
                    let _is_shorter = properties.change(SHARES, None);
                    metadata = metadata.with_properties(properties);
                }
                let Durable { size_bytes, checksum, .. } = durable;
                State::Object(Stored::of_blob(size_bytes, checksum, content_type, metadata))
            }
            Described::Tombstone => State::Tombstone,
        };
        let mut holders = self.entries(&durable.holders);
        holders.sort();
        let conditions = self.conditions.clone();
        let options = self.options.clone();
        let commit = Commit { path, blob: self.blob, state, holders, conditions, options };
        self.state = Progress::Committing(durable);
        self.catalog_asked_at = context.now;
        let what = match self.shares {
            Some(version) => Request::Version(VersionRequest::ShareBlob { manifest: commit, version }),
            None if self.marks => Request::Version(VersionRequest::CommitMarker(commit)),
            None => Request::Version(VersionRequest::Commit(commit)),
        };
        context.ask_catalog(self.request, what);
    }

    /// Removing a copy of the deleted object has ended.
    pub(in super::super) fn removed(&mut self, outcome: &RemoveOutcome, context: &mut Context<'_>) {
        if let Progress::Clearing(clearing) = &mut self.state {
            clearing.removed(outcome, context);
        }
    }

    /// Refuses the request. The version was not written and never will be.
    fn not_written(&mut self, refusal: Refusal, context: &mut Context<'_>) {
        self.abandon_blob(context);
        context.refuse(self.request, refusal);
    }

    /// Removes all that was sent, now or when its upload ends.
    fn abandon_blob(&mut self, context: &mut Context<'_>) {
        for server in self.write.touched() {
            context.remove_copy(self.blob, self.write.entry(server));
        }
        self.leave_uploads(None, context);
    }

    fn entries<'a>(&self, servers: impl IntoIterator<Item = &'a ServerAddress>) -> Vec<ServerAddress> {
        servers.into_iter().map(|server| self.write.entry(server)).collect()
    }

    /// The remaining uploads continue without the request.
    fn leave_uploads(&mut self, committed: Option<Committed>, context: &mut Context<'_>) {
        for (upload, server) in core::mem::take(&mut self.uploads) {
            context.pending.is_late(upload, LateCopy { blob: self.blob, entry: self.write.entry(&server), committed });
        }
    }

    fn is_tombstone(&self) -> bool {
        self.description.what == Described::Tombstone
    }
}
