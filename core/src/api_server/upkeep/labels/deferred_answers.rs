//! Holds back an answer with a version id until the label of that version is durable. So a recovery gives it the same id.
//!
//! Each data server gets one request at a time, with all labels that have come meanwhile.
//!
//! | an answer that is held | enough holders have confirmed | all have answered or failed | its time is over |
//! |------------------------|-------------------------------|-----------------------------|------------------|
//! | is                     | sent                          | sent                        | sent             |
//!
//! The version is committed, so its client cannot be refused. Without a label, a recovery gives it an id that was never used.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use super::super::context::UpkeepContext;
use crate::api_server::messages::{ApiEffect, ApiResponse};
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, RequestId};
use crate::base::time::Instant;
use crate::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

pub(super) const TASK: TaskId = TaskId("labels");

#[derive(Debug, Clone, Default)]
pub(in crate::api_server::upkeep) struct DeferredAnswers {
    answers: BTreeMap<RequestId, DeferredAnswer>,
    /// The first of these is held; the others may be sent already.
    deadlines: VecDeque<(Instant, RequestId)>,
    /// For each server with a request in progress, the labels for the next one.
    queues: BTreeMap<ServerAddress, Vec<(RequestId, CommittedBlob)>>,
    sent: BTreeMap<OperationId, (ServerAddress, Vec<(RequestId, CommittedBlob)>)>,
}

/// The answer to a write.
#[derive(Debug, Clone)]
pub(in crate::api_server) struct DeferredAnswer {
    pub(in crate::api_server) response: ApiResponse,
    /// How many more holders must confirm the label.
    pub(in crate::api_server) needed: usize,
    /// How many more can.
    pub(in crate::api_server) awaited: usize,
}

impl DeferredAnswers {
    /// Sends the label to these entries of the catalog, and holds the answer until `until` at most.
    pub(in crate::api_server::upkeep) fn hold(
        &mut self,
        (request, answer): (RequestId, DeferredAnswer),
        (blob, holders): (CommittedBlob, &[ServerAddress]),
        until: Instant,
        context: &mut UpkeepContext<'_>,
    ) {
        self.answers.insert(request, answer);
        self.deadlines.push_back((until, request));
        for holder in holders.iter().map(Holder::of) {
            let label = (request, CommittedBlob { blob: holder.stored_id(blob.blob), ..blob });
            match self.queues.get_mut(&holder.server) {
                Some(queue) => queue.push(label),
                None => self.send(holder.server, alloc::vec![label], context),
            }
        }
    }

    /// A data server has answered with the blobs that it holds, or has failed. Returns the blobs that it has not confirmed.
    pub(in crate::api_server::upkeep) fn answered(
        &mut self,
        ask: OperationId,
        held: &BTreeSet<BlobId>,
        context: &mut UpkeepContext<'_>,
    ) -> Vec<BlobId> {
        let Some((server, labels)) = self.sent.remove(&ask) else { return Vec::new() };
        for (request, label) in &labels {
            let Some(answer) = self.answers.get_mut(request) else { continue };
            answer.needed -= usize::from(held.contains(&label.blob));
            answer.awaited -= 1;
            if answer.needed == 0 || answer.awaited == 0 {
                self.respond(*request, context);
            }
        }
        if let Some(queue) = self.queues.remove(&server).filter(|queue| !queue.is_empty()) {
            self.send(server, queue, context);
        }
        labels.into_iter().map(|(_, label)| label.blob).filter(|blob| !held.contains(blob)).collect()
    }

    /// The client of this request is gone.
    pub(in crate::api_server::upkeep) fn forget(&mut self, request: RequestId) -> Option<DeferredAnswer> {
        let answer = self.answers.remove(&request);
        while self.deadlines.pop_front_if(|(_, request)| !self.answers.contains_key(request)).is_some() {}
        answer
    }

    /// How many clients wait.
    pub(in crate::api_server::upkeep) fn len(&self) -> usize {
        self.answers.len()
    }

    /// The blobs and shards whose labels are not confirmed yet.
    pub(super) fn blobs(&self) -> impl Iterator<Item = BlobId> {
        let sent = self.sent.values().map(|(_, labels)| labels);
        self.queues.values().chain(sent).flatten().map(|(_, label)| label.blob)
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.front().map(|(until, _)| *until)
    }

    pub(super) fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        while let Some(&(_, request)) = self.deadlines.front().filter(|(until, _)| *until <= context.now) {
            self.respond(request, context);
        }
    }

    fn respond(&mut self, request: RequestId, context: &mut UpkeepContext<'_>) {
        if let Some(DeferredAnswer { response, .. }) = self.forget(request) {
            context.effects.push(ApiEffect::Respond { request, response });
        }
    }

    fn send(
        &mut self,
        server: ServerAddress,
        mut labels: Vec<(RequestId, CommittedBlob)>,
        context: &mut UpkeepContext<'_>,
    ) {
        self.queues.insert(server.clone(), labels.split_off(labels.len().min(MAX_BLOBS_AT_A_TIME)));
        let ask = context.ask_held(TASK, server.clone(), labels.iter().map(|(_, label)| *label).collect());
        self.sent.insert(ask, (server, labels));
    }
}
