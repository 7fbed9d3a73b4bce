//! Tells the holders of a blob which version it became. That note is its *label*.
//!
//! A recovery restores only labelled blobs. So a write is acknowledged, and the blob that it replaced is removed, only when its
//! label is durable. [`labelling`](super::labelling) decides when that is the case.
//!
//! Each data server has one request in progress at a time. The next one carries all labels that have come meanwhile, so
//! concurrent writes share their syncs. Labels that fail are sent again until their server is given up. If it returns after that,
//! the copy check labels its blobs.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::context::UpkeepContext;
use super::labelling::{LabelOutcome, Labelling, Wait};
use super::state::{News, UpkeepState};
use super::task::Task;
use crate::api_server::messages::upkeep::UpkeepInput;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId};
use crate::base::time::{Instant, earliest};
use crate::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::http::transfer::TransferFailure;
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The same while a new write waits for the label. It gets 503 after two seconds, which must allow more than a few attempts.
const RETRY_FOR_WRITE_AFTER: Duration = Duration::from_millis(100);

/// If a failing server has more labels queued, the oldest are left to the copy check.
const MAX_QUEUED: usize = 20_000;

#[derive(Debug, Clone, Default)]
pub(super) struct Labels {
    queues: BTreeMap<ServerAddress, Queue>,
    /// The server of each request in progress.
    requests: BTreeMap<OperationId, ServerAddress>,
    retry_at: Option<Instant>,
    /// By the *ticket* under which a request or a task waits.
    waits: BTreeMap<OperationId, Wait>,
    deadlines: BTreeSet<(Instant, OperationId)>,
    /// The waits that have ended, until the API server passes them to their owners.
    pub(super) ended: Vec<EndedWait>,
}

#[derive(Debug, Clone, Copy)]
pub(in crate::api_server) struct EndedWait {
    pub(in crate::api_server) ticket: OperationId,
    pub(in crate::api_server) outcome: LabelOutcome,
}

/// The labels that one server has yet to confirm.
#[derive(Debug, Clone, Default)]
struct Queue {
    sent: Vec<Queued>,
    unsent: VecDeque<Queued>,
    /// These go in requests of their own, because one label that cannot be written fails all that are sent with it.
    failed: VecDeque<Queued>,
    is_retry_due: bool,
}

#[derive(Debug, Clone, Copy)]
struct Queued {
    /// It has the id under which this server stores its copy or shard.
    label: CommittedBlob,
    ticket: Option<OperationId>,
    /// Whether its wait has been told not to expect an answer.
    has_failed: bool,
}

impl Task for Labels {
    const ID: TaskId = TaskId("labels");

    fn next_deadline(&self, _: &UpkeepState) -> Option<Instant> {
        earliest(self.retry_at, self.deadlines.first().map(|(at, _)| *at))
    }

    fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.retry_at.take_if(|at| *at <= context.now).is_some() {
            self.retry(context);
        }
        while let Some(&(_, ticket)) = self.deadlines.first().filter(|(at, _)| *at <= context.now) {
            self.update(ticket, Wait::deadline_reached);
        }
    }

    fn server_answered(&mut self, input: UpkeepInput, context: &mut UpkeepContext<'_>) {
        let UpkeepInput::Held { ask, outcome } = input else { return };
        context.tell(News::LabelsAnswered);
        let Some(server) = self.requests.remove(&ask) else { return };
        match outcome {
            Ok(held) => self.answered(server, held, context),
            Err(failure) => self.failed(server, &failure, context),
        }
    }

    fn progress(&self, _: &UpkeepState) -> Option<String> {
        Some(format!("labels queued: {}", self.queued().count()))
    }
}

impl Labels {
    /// Sends a label for which nobody waits. `holders` are entries of the catalog.
    pub(super) fn send(&mut self, label: CommittedBlob, holders: &[ServerAddress], context: &mut UpkeepContext<'_>) {
        for holder in holders.iter().map(Holder::from_entry) {
            self.enqueue(Queued { label, ticket: None, has_failed: false }, holder, context);
        }
    }

    /// Sends a label. The outcome appears in [`ended`](Self::ended) under this ticket.
    pub(super) fn send_and_wait(
        &mut self,
        ticket: OperationId,
        labelling: &Labelling,
        context: &mut UpkeepContext<'_>,
    ) {
        let mut holders: Vec<Holder> = labelling.holders.iter().map(Holder::from_entry).collect();
        if !labelling.is_new() {
            // A server that was only given up may return, with a copy that has no label.
            holders.retain(|holder| !context.is_lost(&holder.server));
        }
        let mut wait = Wait::new(labelling, &holders, context.now, context.config);
        for holder in holders {
            // The holder of a new version has just stored it, whatever is known about its health.
            let has_failed = !labelling.is_new() && !context.is_asked(&holder.server);
            if has_failed {
                wait.expect_one_less();
            }
            self.enqueue(Queued { label: labelling.label, ticket: Some(ticket), has_failed }, holder, context);
        }
        self.deadlines.insert((wait.deadline(), ticket));
        self.waits.insert(ticket, wait);
        self.update(ticket, |_| {});
    }

    /// The catalog was recovered, and may lack the versions that were not labelled by then. They must stay without labels.
    pub(super) fn abandon_all(&mut self) {
        let Self { waits, ended, .. } = core::mem::take(self);
        self.ended = ended;
        self.ended.extend(waits.into_keys().map(|ticket| EndedWait { ticket, outcome: LabelOutcome::Unconfirmed }));
    }

    /// The oldest blob of this run whose label is still to be confirmed.
    pub(super) fn oldest(&self, run: Incarnation) -> Option<BlobId> {
        let blobs = self.queued().map(|queued| queued.label.blob.split_shard().0);
        blobs.filter(|blob| blob.uploader() == run).min()
    }

    /// The ticket of each running wait, with each server that has not confirmed its label.
    pub(super) fn unconfirmed(&self) -> impl Iterator<Item = (OperationId, &ServerAddress)> {
        self.queues.iter().flat_map(move |(server, queue)| {
            let tickets =
                queue.sent.iter().chain(&queue.unsent).chain(&queue.failed).filter_map(|queued| queued.ticket);
            tickets.filter(|ticket| self.waits.contains_key(ticket)).map(move |ticket| (ticket, server))
        })
    }

    fn queued(&self) -> impl Iterator<Item = &Queued> {
        self.queues.values().flat_map(|queue| queue.sent.iter().chain(&queue.unsent).chain(&queue.failed))
    }

    fn enqueue(&mut self, mut queued: Queued, holder: Holder, context: &mut UpkeepContext<'_>) {
        queued.label.blob = holder.stored_id(queued.label.blob);
        let queue = self.queues.entry(holder.server.clone()).or_default();
        if queued.has_failed {
            if queue.failed.len() >= MAX_QUEUED {
                queue.failed.pop_front();
            }
            queue.failed.push_back(queued);
            self.retry_at.get_or_insert(context.now + RETRY_AFTER);
        } else {
            queue.unsent.push_back(queued);
            self.send_next(holder.server, context);
        }
    }

    fn send_next(&mut self, server: ServerAddress, context: &mut UpkeepContext<'_>) {
        let Some(queue) = self.queues.get_mut(&server).filter(|queue| queue.sent.is_empty()) else { return };
        let is_retry = core::mem::take(&mut queue.is_retry_due) && !queue.failed.is_empty();
        let next = if is_retry { &mut queue.failed } else { &mut queue.unsent };
        queue.sent.extend(next.drain(..next.len().min(MAX_BLOBS_AT_A_TIME)));
        if !queue.failed.is_empty() {
            self.retry_at.get_or_insert(context.now + RETRY_AFTER);
        }
        if !queue.sent.is_empty() {
            let labels = queue.sent.iter().map(|queued| queued.label).collect();
            let ask = context.ask_held(Self::ID, server.clone(), labels);
            self.requests.insert(ask, server);
        } else if queue.failed.is_empty() {
            self.queues.remove(&server);
        }
    }

    fn answered(&mut self, server: ServerAddress, mut held: Vec<BlobId>, context: &mut UpkeepContext<'_>) {
        let Some(queue) = self.queues.get_mut(&server) else { return };
        held.sort_unstable();
        for Queued { label, ticket, has_failed } in core::mem::take(&mut queue.sent) {
            let Some(ticket) = ticket else { continue };
            self.update(ticket, |wait| {
                if !has_failed {
                    wait.expect_one_less();
                }
                if held.binary_search(&label.blob).is_ok() {
                    wait.holder_confirmed();
                } else {
                    wait.holder_lacks_blob();
                }
            });
        }
        self.send_next(server, context);
    }

    fn failed(&mut self, server: ServerAddress, failure: &TransferFailure, context: &mut UpkeepContext<'_>) {
        let Some(queue) = self.queues.get_mut(&server) else { return };
        self.retry_at.get_or_insert(context.now + RETRY_AFTER);
        let mut failed = core::mem::take(&mut queue.sent);
        if *failure == TransferFailure::TimedOut {
            // The disk may still be spinning up.
            queue.unsent.extend(failed.extract_if(.., |queued| !queued.has_failed));
            queue.unsent.drain(..queue.unsent.len().saturating_sub(MAX_QUEUED));
            return self.retry_later(&server, failed);
        }
        if matches!(failure, TransferFailure::Refused { status: 503 }) {
            for ticket in failed.iter().filter_map(|queued| queued.ticket) {
                self.update(ticket, Wait::holder_is_busy);
            }
        }
        self.retry_later(&server, failed);
        if self.is_failed_label_awaited(&server) {
            self.retry_at = earliest(self.retry_at, Some(context.now + RETRY_FOR_WRITE_AFTER));
        }
        self.send_next(server, context);
    }

    /// Whether a new write still waits for the latest label that this server has failed to confirm.
    fn is_failed_label_awaited(&self, server: &ServerAddress) -> bool {
        let latest = self.queues.get(server).and_then(|queue| queue.failed.back());
        latest.and_then(|queued| self.waits.get(&queued.ticket?)).is_some_and(Wait::is_for_new_write)
    }

    /// The waits for these labels no longer expect an answer from this server.
    fn retry_later(&mut self, server: &ServerAddress, labels: Vec<Queued>) {
        for ticket in labels.iter().filter(|queued| !queued.has_failed).filter_map(|queued| queued.ticket) {
            self.update(ticket, Wait::expect_one_less);
        }
        let Some(queue) = self.queues.get_mut(server) else { return };
        queue.failed.extend(labels.into_iter().map(|queued| Queued { has_failed: true, ..queued }));
        queue.failed.drain(..queue.failed.len().saturating_sub(MAX_QUEUED));
    }

    fn retry(&mut self, context: &mut UpkeepContext<'_>) {
        for server in Vec::from_iter(self.queues.keys().cloned()) {
            let Some(queue) = self.queues.get_mut(&server) else { continue };
            queue.is_retry_due = !queue.failed.is_empty();
            if context.live(&server).is_some() {
                self.send_next(server, context);
            } else if queue.sent.is_empty() {
                let unsent = queue.unsent.drain(..).collect();
                self.retry_later(&server, unsent);
                if context.awaits(&server) {
                    self.retry_at = Some(context.now + RETRY_AFTER);
                } else {
                    self.queues.remove(&server);
                }
            }
        }
    }

    /// Changes a wait if it still runs, and ends it if that decides it.
    fn update(&mut self, ticket: OperationId, change: impl FnOnce(&mut Wait)) {
        let Some(wait) = self.waits.get_mut(&ticket) else { return };
        let deadline = wait.deadline();
        change(wait);
        if let Some(outcome) = wait.outcome() {
            self.deadlines.remove(&(deadline, ticket));
            self.waits.remove(&ticket);
            self.ended.push(EndedWait { ticket, outcome });
        } else if wait.deadline() != deadline {
            self.deadlines.remove(&(deadline, ticket));
            self.deadlines.insert((wait.deadline(), ticket));
        }
    }
}
