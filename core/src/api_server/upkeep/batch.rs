//! Runs the repairs of many small blobs in step, so that they share requests, transactions and syncs.
//!
//! Each [`Repair`] decides on its own, and puts what it wants into the [`Outbox`]. The batch makes one request of that for the
//! catalog, and one for each data server or pair of them. It holds the answers back until all are there. To a repair this looks
//! like a slower network. A large blob is a batch of one.
//!
//! | state     | an answer, and more are to come | the last answer, or [`STRAGGLERS`] has passed | bandwidth is free, a claim is due |
//! |-----------|---------------------------------|-----------------------------------------------|-----------------------------------|
//! | waiting   | → gathering                     | the repairs go on                             | these repairs go on               |
//! | gathering | stays                           | the repairs go on → waiting                   | the repairs go on → waiting       |

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::context::UpkeepContext;
use super::job::{Ended, Kind, Next, Outbox, REPAIRS, RepairJob};
use super::repair::{Progress, Repair};
use crate::api_server::messages::upkeep::RecodeOutcome;
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId};
use crate::base::time::{Instant, earliest};
use crate::catalog::CatalogFailure;
use crate::catalog::interface::{self, BlobRequest, BucketAnswer, BucketRequest, Request};
use crate::catalog::upkeep::RepairStep;
use crate::cluster::inventory::CommittedBlob;
use crate::http::transfer::{CopyOutcome, RemoveOutcome, TransferFailure};
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

/// How long answers wait for those of slower servers.
const STRAGGLERS: Duration = Duration::from_millis(250);

/// The answer to a request of a batch. Outcomes are in the order of its blobs.
#[derive(Debug, Clone)]
pub(super) enum Answer {
    Catalogued(Result<interface::Answer, CatalogFailure>),
    Held(Result<Vec<BlobId>, TransferFailure>),
    Copied(Vec<CopyOutcome>),
    Recoded(RecodeOutcome),
    Verified(Result<bool, TransferFailure>),
    Removed(Vec<RemoveOutcome>),
}

#[derive(Debug, Clone)]
pub(super) struct Batch {
    pub(super) began: Instant,
    /// How many repairs there were at first.
    pub(super) size: usize,
    /// How many of them have failed.
    pub(super) failed: usize,
    pub(super) kind: Kind,
    /// Whether its transfers wait for bandwidth, and use it up.
    pub(super) is_paced: bool,
    pub(super) repairs: BTreeMap<BlobId, Repair>,
    sent: BTreeMap<OperationId, Sent>,
    answers: Vec<(Sent, Answer)>,
    /// When answers or claims are due. This and the next are kept because each request of a client asks for the deadline.
    due_at: Option<Instant>,
    needs_bandwidth: bool,
}

#[derive(Debug, Clone)]
struct Sent {
    blobs: Vec<BlobId>,
    /// `None` for requests that are not questions.
    question: Option<Question>,
}

/// Asks a data server which of some blobs it holds.
#[derive(Debug, Clone)]
struct Question {
    server: ServerAddress,
    requires_labels: bool,
}

impl Batch {
    pub(super) fn begin(kind: Kind, jobs: Vec<RepairJob>, context: &mut UpkeepContext<'_>) -> Self {
        let mut batch = Self {
            began: context.now,
            size: jobs.len(),
            failed: 0,
            kind,
            is_paced: kind != Kind::Repairs || context.state.config.has_repair_rate(),
            repairs: jobs.into_iter().map(|job| (job.blob.blob, Repair::begin(job, context))).collect(),
            sent: BTreeMap::new(),
            answers: Vec::new(),
            due_at: None,
            needs_bandwidth: false,
        };
        batch.send(context);
        batch
    }

    /// `free_at` is when the next transfer may start.
    pub(super) fn next_deadline(&self, free_at: Instant) -> Option<Instant> {
        earliest(self.due_at, self.needs_bandwidth.then_some(free_at))
    }

    /// A transfer has read this many bytes of each blob that it has failed to copy.
    pub(super) fn transferred(&mut self, id: OperationId, bytes: u64) {
        for blob in self.sent.get(&id).iter().flat_map(|sent| &sent.blobs) {
            self.repairs.entry(blob.split_shard().0).and_modify(|repair| repair.transferred(bytes));
        }
    }

    pub(super) fn awaits(&self, id: OperationId) -> bool {
        self.sent.contains_key(&id)
    }

    /// Whether this request is a question that must fail if a label cannot be stored.
    pub(super) fn requires_labels(&self, id: OperationId) -> bool {
        let question = self.sent.get(&id).and_then(|sent| sent.question.as_ref());
        question.is_some_and(|question| question.requires_labels)
    }

    /// Keeps an answer for the next [`wake`](Self::wake).
    pub(super) fn answered(&mut self, now: Instant, id: OperationId, answer: Answer) {
        self.answers.extend(self.sent.remove(&id).map(|sent| (sent, answer)));
        self.due_at = earliest(self.due_at, Some(if self.sent.is_empty() { now } else { now + STRAGGLERS }));
    }

    /// Lets all repairs go on that can, and adds those that end to `ended`.
    pub(super) fn wake(&mut self, ended: &mut Vec<Ended>, context: &mut UpkeepContext<'_>) {
        let pace = context.state.pace;
        context.state.outbox.may_transfer = !self.is_paced || pace.free_at() <= context.now;
        for (sent, answer) in take(&mut self.answers) {
            self.deliver(sent, answer, ended, context);
        }
        let timed = self.repairs.iter().filter(|(_, repair)| repair.renew_at().is_some());
        let timed: Vec<_> = timed.map(|(blob, _)| *blob).collect();
        self.step(&timed, ended, |repair, _| repair.wake(context));
        self.due_at = self.repairs.values().filter_map(Repair::renew_at).min();
        self.needs_bandwidth = self.repairs.values().any(Repair::needs_bandwidth);
        if !self.is_paced {
            // Moves and conversions would otherwise wait for days after a fast rebuild.
            context.state.pace = pace;
        }
        self.send(context);
    }

    fn deliver(
        &mut self,
        Sent { blobs, question }: Sent,
        answer: Answer,
        ended: &mut Vec<Ended>,
        context: &mut UpkeepContext<'_>,
    ) {
        match answer {
            Answer::Catalogued(Ok(interface::Answer::Repairs(answers))) => {
                self.step(&blobs, ended, |repair, at| repair.catalog_answered(Ok(answers[at].clone()), context));
            }
            Answer::Catalogued(Ok(interface::Answer::Bucket(BucketAnswer::Redundancy(settings)))) => {
                context.note_settings(settings);
                self.step(&blobs, ended, |repair, _| repair.settings_read(context));
            }
            Answer::Catalogued(outcome) => {
                self.step(&blobs, ended, |repair, _| repair.catalog_answered(outcome.clone(), context))
            }
            Answer::Held(outcome) => {
                let Some(Question { server, requires_labels }) = question else {
                    unreachable!("a completion matches its effect")
                };
                let held = outcome.ok().map(BTreeSet::from_iter);
                let holds = |at: usize| held.as_ref().map(|held| held.contains(&blobs[at]));
                let entry = |at: usize| Holder { server: server.clone(), shard: blobs[at].split_shard().1 }.entry();
                if requires_labels {
                    self.step(&blobs, ended, |repair, at| repair.labelled(&entry(at), holds(at), context));
                } else {
                    self.step(&blobs, ended, |repair, at| repair.asked(&entry(at), holds(at), context));
                }
            }
            Answer::Copied(outcomes) => {
                self.step(&blobs, ended, |repair, at| repair.copied(outcomes[at].clone(), context))
            }
            Answer::Recoded(outcome) => self.step(&blobs, ended, |repair, _| repair.recoded(outcome.clone(), context)),
            Answer::Verified(outcome) => {
                self.step(&blobs, ended, |repair, _| repair.verified(outcome.clone(), context))
            }
            Answer::Removed(outcomes) => self.step(&blobs, ended, |repair, at| repair.removed(&outcomes[at], context)),
        }
    }

    /// Calls `step` with the repair of each of these blobs or shards, and its index.
    fn step(&mut self, blobs: &[BlobId], ended: &mut Vec<Ended>, mut step: impl FnMut(&mut Repair, usize) -> Progress) {
        for (at, blob) in blobs.iter().map(|stored| stored.split_shard().0).enumerate() {
            if let Some(repair) = self.repairs.get_mut(&blob)
                && let Progress::Over(next) = step(repair, at)
            {
                self.failed += usize::from(next == Next::TryAgain);
                ended.push(Ended { blob, next, moved_bytes: repair.moved_bytes() });
                self.repairs.remove(&blob);
            }
        }
    }

    fn send(&mut self, context: &mut UpkeepContext<'_>) {
        let Outbox {
            may_transfer: _,
            asked,
            told,
            settings_for,
            questions,
            labels,
            copies,
            recodes,
            verifications,
            removals,
        } = take(&mut context.state.outbox);
        let (task, by) = (REPAIRS, context.ids.incarnation());
        let ids = |blobs: &[CommittedBlob]| blobs.iter().map(|blob| blob.blob).collect();
        let mut sent = |blobs, question, id| self.sent.insert(id, Sent { blobs, question });
        if !told.is_empty() {
            context.tell_catalog(request_of(told, by));
        }
        if !asked.is_empty() {
            sent(asked.iter().map(|(blob, _)| *blob).collect(), None, context.ask_catalog(task, request_of(asked, by)));
        }
        if !settings_for.is_empty() {
            sent(settings_for, None, context.ask_catalog(task, Request::Bucket(BucketRequest::Redundancy)));
        }
        for (server, blobs) in questions {
            let question = Question { server: server.clone(), requires_labels: false };
            sent(ids(&blobs), Some(question), context.ask_held(task, server, blobs));
        }
        for (server, blobs) in labels {
            let question = Question { server: server.clone(), requires_labels: true };
            sent(ids(&blobs), Some(question), context.ask_held(task, server, blobs));
        }
        for ((from, to), blobs) in copies {
            sent(ids(&blobs), None, context.copy(task, blobs, from, to));
        }
        for recode in recodes {
            sent(ids(&[recode.blob]), None, context.recode(task, recode));
        }
        for (server, blob) in verifications {
            sent(ids(&[blob]), None, context.verify(task, blob, server));
        }
        for (server, blobs) in removals {
            sent(blobs.clone(), None, context.remove(task, server, blobs));
        }
    }
}

/// A single step needs no transaction of several statements.
fn request_of(steps: Vec<(BlobId, RepairStep)>, by: Incarnation) -> Request {
    match <[_; 1]>::try_from(steps) {
        Ok([(blob, step)]) => Request::Blob(BlobRequest::for_step(step, blob, by)),
        Err(steps) => Request::Blob(BlobRequest::Repairs { by, steps }),
    }
}
