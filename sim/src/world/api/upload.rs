//! Sending a client's body to a data server. A small body is buffered first, so that it can be sent again to another
//! server. A large body is forwarded as it arrives.

use std::time::Duration;

use lode_core::api_server::messages::ApiInput;
use lode_core::api_server::messages::versions::VersionInput;
use lode_core::base::id::{OperationId, RequestId};
use lode_core::http::transfer::{BodyFault, TransferFailure, UploadOutcome};

use super::{Upload, outcomes};
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::plan::BodyFlaw;
use crate::world::World;
use crate::world::exchange::{Answer, Ask, BodyEnd, ExchangeId, ExchangeStep, Fate, Owner, Party, PutBody};
use crate::world::forms::stored_bytes;
use crate::world::queue::Event;

impl World<'_> {
    /// Starts to send the body of a request to a data server, either after the whole body is buffered or as it arrives.
    pub(super) fn begin_upload(&mut self, asker: Party, request: RequestId, upload: Upload) {
        let Some(task) = self.task(asker.node, request) else { return };
        let Some(body) = task.body else { return };
        let is_held = upload.terms.hold_up_to_bytes > 0 && body.body.size_bytes <= upload.terms.hold_up_to_bytes;
        match body.end {
            Some(BodyEnd::Whole) if !body.gone => {
                let is_first = match &mut task.versioned {
                    Some(versioned) => !std::mem::replace(&mut versioned.is_held, is_held),
                    None => task.uploads.is_empty(),
                };
                self.send_body(asker, request, &upload, is_held, true);
                if is_held && is_first {
                    // Scheduled after the uploads of the same step.
                    self.complete_api(asker, ApiInput::BodyHeld { request });
                }
            }
            Some(BodyEnd::Whole) | None if body.gone => {
                let failure = TransferFailure::BrokenOff { reason: "the body was already passed on".to_owned() };
                let outcome = UploadOutcome::Failed { failure, resendable: false };
                self.complete_api(asker, ApiInput::Uploaded { upload: upload.upload, outcome });
            }
            Some(end) => {
                let outcome = UploadOutcome::BodyFault(body_fault(end));
                self.complete_api(asker, ApiInput::Uploaded { upload: upload.upload, outcome });
            }
            None if is_held => task.waiting.push(upload),
            None => self.send_body(asker, request, &upload, false, false),
        }
    }

    /// Tells whether a body ends within this many bytes, as soon as that can be seen.
    pub(super) fn read_ahead(&mut self, asker: Party, request: RequestId, read: OperationId, bytes: u64) {
        let Some(task) = self.task(asker.node, request) else { return };
        let (Some(body), Some(versioned)) = (task.body, &mut task.versioned) else { return };
        let size_bytes = body.body.size_bytes;
        // A body with a flaw has it in the middle.
        let prompt_bytes = if body.body.flaw == BodyFlaw::None { size_bytes } else { size_bytes / 2 };
        let (after, whole_bytes) = match body.end {
            None if prompt_bytes < bytes => {
                versioned.reading_ahead = Some((read, bytes));
                return;
            }
            None => (self.body_time(bytes), None),
            Some(BodyEnd::Broken) => (Duration::ZERO, Some(size_bytes / 2)),
            Some(BodyEnd::Whole | BodyEnd::WrongDigest) => {
                (Duration::ZERO, Some(size_bytes).filter(|size_bytes| *size_bytes < bytes))
            }
        };
        let input = Box::new(VersionInput::ReadAhead { read, whole_bytes }.into());
        self.queue.push(self.now + after, Event::Api { node: asker.node, run: asker.run, input });
    }

    fn send_body(&mut self, asker: Party, request: RequestId, upload: &Upload, is_held: bool, whole: bool) {
        let Some(body) = self.task(asker.node, request).and_then(|task| task.body) else { return };
        let body = PutBody { flaw: BodyFlaw::None, whole, ..body.body };
        let terms = upload.terms;
        let patience = if is_held { terms.held_patience } else { terms.streamed_patience };
        // The timeout starts when the whole request has been sent. A body that is streamed has its own timeout.
        let patience = whole.then(|| patience + self.body_time(body.size_bytes));
        let owner = Owner::Upload { request, upload: upload.upload, size_bytes: body.size_bytes };
        let body = PutBody { size_bytes: stored_bytes(upload.name.shard(), body.size_bytes), ..body };
        let ask = Ask::Put { name: upload.name, body, only_if: None, label: None, new: None };
        let exchange = self.open_exchange(asker, upload.target, ask, owner, patience);
        if let Some(task) = self.task(asker.node, request) {
            task.uploads.push((upload.upload, exchange));
        }
    }

    /// The body of a client's request has ended, completely or not.
    pub(crate) fn api_body_ends(&mut self, node: Node, request: RequestId, end: BodyEnd) {
        let asker = Party { node, run: self.process(node).run };
        let Some(task) = self.task(node, request) else { return };
        if let Some(body) = &mut task.body {
            body.end = Some(end);
        }
        if let Some((read, bytes)) = task.versioned.as_mut().and_then(|versioned| versioned.reading_ahead.take()) {
            return self.read_ahead(asker, request, read, bytes);
        }
        let waiting = std::mem::take(&mut task.waiting);
        if !waiting.is_empty() {
            self.hit(Point::BodyHeld);
            waiting.into_iter().for_each(|upload| self.begin_upload(asker, request, upload));
            return self.end_held_back_request(node, request);
        }
        if end == BodyEnd::Whole {
            let uploads = task.uploads.clone();
            let patience = self.api_config.long_patience;
            uploads.into_iter().for_each(|(_, exchange)| self.streamed_body_is_whole(exchange, patience));
        } else {
            self.streamed_body_has_a_fault(node, request, end);
        }
        self.end_held_back_request(node, request);
    }

    /// The client's body has failed, so all data servers that were receiving it are cut off.
    fn streamed_body_has_a_fault(&mut self, node: Node, request: RequestId, end: BodyEnd) {
        let Some(task) = self.task(node, request) else { return };
        let uploads = std::mem::take(&mut task.uploads);
        if !uploads.is_empty() {
            self.hit(Point::StreamedBodyFault);
        }
        for (_, exchange) in &uploads {
            self.abandon(*exchange);
        }
        for (upload, _) in uploads {
            let outcome = UploadOutcome::BodyFault(body_fault(end));
            self.feed_api(node, ApiInput::Uploaded { upload, outcome });
        }
    }

    /// The last part of a streamed body is on its way to the data server. From then on, the server has `patience` to
    /// answer.
    pub(super) fn streamed_body_is_whole(&mut self, exchange: ExchangeId, patience: Duration) {
        let Some((asker, target)) = self.exchanges.get(exchange.0).map(|open| (open.asker.node, open.target)) else {
            return;
        };
        let delay = self.link_delay(asker, target);
        let Some(open) = self.exchanges.get_mut(exchange.0) else { return };
        let Ask::Put { body, .. } = &mut open.ask else { return };
        let (was_whole, accepted) = (body.whole, open.accepted);
        let moves = !matches!(open.fate, Fate::Stalls | Fate::ResetEarly | Fate::NoBodies);
        body.whole = true;
        if was_whole {
            return;
        }
        if accepted.is_some() && moves {
            let step = ExchangeStep::BodyEnds(BodyEnd::Whole);
            self.queue.push(self.now + delay, Event::Exchange { exchange, step });
        }
        let step = ExchangeStep::Breaks(TransferFailure::TimedOut);
        let at = self.waited(asker, self.now + delay, patience);
        self.queue.push(at, Event::Exchange { exchange, step });
    }

    pub(super) fn upload_answered(
        &mut self,
        node: Node,
        request: RequestId,
        upload: OperationId,
        sent: Option<PutBody>,
        answer: &Answer,
    ) -> ApiInput {
        let resendable = self.upload_ended(node, request, upload);
        let size_bytes = sent.map_or(0, |sent| sent.size_bytes);
        let outcome = match answer {
            Answer::Stored { content: Some(content), .. }
                if self.has_catalog() && sent.is_none_or(|sent| sent.content != *content) =>
            {
                let reason = "it has stored other bytes than were sent".to_owned();
                UploadOutcome::Failed { failure: TransferFailure::BrokenOff { reason }, resendable }
            }
            Answer::Stored { content, .. } => {
                UploadOutcome::Stored { size_bytes, checksum: content.map(crate::world::checksum_of) }
            }
            Answer::Removed
            | Answer::Deleted { .. }
            | Answer::Catalogued(_)
            | Answer::OfDataServer(_)
            | Answer::Located(..)
            | Answer::Object { .. } => {
                UploadOutcome::Failed { failure: TransferFailure::Refused { status: 204 }, resendable }
            }
            Answer::Refused(_) | Answer::Status(_) => {
                UploadOutcome::Failed { failure: outcomes::failure_of(outcomes::status_of(answer)), resendable }
            }
        };
        ApiInput::Uploaded { upload, outcome }
    }

    /// Removes an upload that has ended. Returns whether the body can be sent again.
    pub(super) fn upload_ended(&mut self, node: Node, request: RequestId, upload: OperationId) -> bool {
        let Some(task) = self.task(node, request) else { return false };
        task.uploads.retain(|(other, _)| *other != upload);
        let resendable = task.body.is_some_and(|body| !body.gone);
        if resendable && task.versioned.as_ref().is_some_and(|versioned| versioned.consents > task.uploads.len()) {
            let others = std::mem::take(&mut task.uploads);
            self.give_up_uploads(node, others);
        }
        resendable
    }

    /// Too few targets are left for the body to begin.
    fn give_up_uploads(&mut self, node: Node, uploads: Vec<(OperationId, ExchangeId)>) {
        self.hit(Point::ShardsNotBegun);
        let asker = Party { node, run: self.process(node).run };
        for (upload, exchange) in uploads {
            self.abandon(exchange);
            let outcome = UploadOutcome::Failed { failure: TransferFailure::GivenUp, resendable: true };
            self.complete_api(asker, ApiInput::Uploaded { upload, outcome });
        }
    }

    /// A data server has accepted a request. Once a part of a streamed body has left, the body cannot be sent to another server.
    pub(crate) fn upload_is_accepted(&mut self, owner: Owner, asker: Node) {
        let Owner::Upload { request, .. } = owner else { return };
        let Some(task) = self.api(asker).and_then(|api| api.tasks.get(request.0)) else { return };
        let open = task.uploads.iter().filter_map(|(_, exchange)| self.exchanges.get(exchange.0));
        let leaves = match task.versioned.as_ref().map_or(0, |versioned| versioned.consents) {
            0 => task.body.is_some_and(|body| body.end.is_none()),
            consents => open.filter(|open| open.accepted.is_some()).count() >= consents,
        };
        if let Some(body) = self.task(asker, request).and_then(|task| task.body.as_mut()) {
            body.gone |= leaves;
        }
    }
}

fn body_fault(end: BodyEnd) -> BodyFault {
    match end {
        BodyEnd::WrongDigest => BodyFault::DigestMismatch(crate::world::mismatch()),
        BodyEnd::Whole | BodyEnd::Broken => BodyFault::Broken { reason: "the body ended early".to_owned() },
    }
}
