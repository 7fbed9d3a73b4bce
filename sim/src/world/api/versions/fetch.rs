//! Fetching a blob from one copy after another, and forwarding it to the client as one body.

use std::time::Duration;

use lode_core::api_server::messages::RelayFailure;
use lode_core::api_server::messages::versions::{BrokenRelay, VersionHead, VersionInput};
use lode_core::base::checksum::Checksum;
use lode_core::base::id::{OperationId, RequestId};
use lode_core::http::range::ByteRange;
use lode_core::http::select::Selection;
use lode_core::http::transfer::{FetchOutcome, TransferFailure};

use super::conditions_of;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::history::{NameId, Required};
use crate::world::World;
use crate::world::exchange::{Answer, AnswerBody, Ask, Exchange, ExchangeId, Owner, Party, VersionedAsk};

/// A part of a blob.
pub(super) struct Wanted {
    pub(super) name: NameId,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) checksum: Checksum,
    pub(super) patience: Duration,
}

impl World<'_> {
    pub(super) fn fetch_version(
        &mut self,
        asker: Party,
        target: Node,
        request: RequestId,
        fetch: OperationId,
        wanted: &Wanted,
    ) {
        let conditions = conditions_of(Some(Required::Content(crate::world::content_of(wanted.checksum))));
        let range = ByteRange::between(wanted.first, wanted.last);
        let selection = Selection { conditions, range, head_only: false };
        let what = Some((wanted.name, wanted.first, wanted.last));
        let versioned = self.versioned(asker.node, request);
        if versioned.is_some_and(|versioned| std::mem::replace(&mut versioned.wanted, what) != what) {
            self.drop_fetches(asker.node, request);
        }
        let ask = Ask::Get { name: wanted.name, selection };
        let exchange = self.open_exchange(asker, target, ask, Owner::Fetch { request, fetch }, Some(wanted.patience));
        if let Some(open) = self.exchanges.get_mut(exchange.0) {
            open.stall_limit = wanted.patience;
        }
        if let Some(versioned) = self.versioned(asker.node, request) {
            versioned.asked.push(exchange);
        }
    }

    /// Abandons all fetches of whole copies for this request that are still open.
    pub(super) fn drop_fetches(&mut self, node: Node, request: RequestId) {
        let versioned = self.versioned(node, request);
        let asked = versioned.map(|versioned| std::mem::take(&mut versioned.asked));
        asked.into_iter().flatten().for_each(|exchange| self.abandon(exchange));
    }

    /// Whether the client asked only for the head.
    pub(super) fn is_head(&mut self, node: Node, request: RequestId) -> bool {
        let client = self.task(node, request).map(|task| task.client);
        let ask = client.and_then(|client| self.exchanges.get(client.0)).map(|open| &open.ask);
        matches!(ask, Some(Ask::Versioned(VersionedAsk::Get { selection, .. })) if selection.head_only)
    }

    /// A data server has answered. The fetch only succeeds if the answer is exactly the requested part.
    pub(in crate::world::api) fn version_fetched(
        &mut self,
        node: Node,
        exchange: ExchangeId,
        request: RequestId,
        outcome: FetchOutcome,
    ) -> FetchOutcome {
        let versioned = self.versioned(node, request);
        let wanted = versioned.and_then(|versioned| {
            versioned.asked.retain(|asked| *asked != exchange);
            versioned.wanted.map(|(_, first, last)| (first, last))
        });
        let outcome = match outcome {
            outcome @ FetchOutcome::Part { first, last, .. } if Some((first, last)) == wanted => outcome,
            FetchOutcome::Part { .. } | FetchOutcome::Whole { .. } => {
                let reason = "it did not send the requested part".to_owned();
                FetchOutcome::Failed(TransferFailure::BrokenOff { reason })
            }
            outcome @ (FetchOutcome::NotModified { .. }
            | FetchOutcome::PreconditionFailed
            | FetchOutcome::Unsatisfiable { .. }
            | FetchOutcome::Missing
            | FetchOutcome::Failed(_)) => outcome,
        };
        let is_good = matches!(outcome, FetchOutcome::Part { .. });
        if is_good {
            self.drop_fetches(node, request);
            if let Some(task) = self.task(node, request) {
                task.fetched = Some(exchange);
            }
        } else {
            self.abandon(exchange);
        }
        outcome
    }

    /// Forwards the fetched part to the client, after the head or after the part that the client already has.
    pub(super) fn relay_version(
        &mut self,
        asker: Party,
        request: RequestId,
        relay: OperationId,
        head: Option<VersionHead>,
    ) {
        // A timer may have begun another fetch in this very step.
        self.drop_fetches(asker.node, request);
        self.drop_shard_fetches(asker.node, request, &[]);
        let Some(task) = self.task(asker.node, request) else { return };
        task.relay = Some(relay);
        let left = task.relayed(relay, Err(RelayFailure::Client));
        let (client, fetched, client_gone) = (task.client, task.fetched, task.client_gone);
        let source = fetched.and_then(|fetched| self.exchanges.get(fetched.0)).and_then(|open| open.body);
        let (Some(fetched), Some(source), false) = (fetched, source, client_gone) else {
            if let Some(fetched) = fetched {
                self.abandon(fetched);
            }
            self.forget_task(asker.node, request);
            return self.complete_api(asker, left);
        };
        self.send_head(client, head, source);
        self.let_body_flow(fetched);
    }

    /// Begins the answer, unless the client has its head already. The body begins with the bytes of `source`.
    pub(super) fn send_head(&mut self, client: ExchangeId, head: Option<VersionHead>, source: AnswerBody) {
        match head {
            Some(head) => {
                self.s3_note_head(client, &head);
                let length_bytes = head.object.content.body().map_or(0, |(_, length_bytes)| length_bytes);
                let body = Some(AnswerBody { length_bytes, breaks: false, ..source });
                let version = Some(head.version.number());
                self.answer(client, Answer::Object { head: head.object, body, version });
            }
            None => self.hit(Point::RelayGoesOn),
        }
    }

    /// Everything that was requested from this data server has arrived. The client's body grows by this piece.
    pub(in crate::world::api) fn version_body_goes_on(
        &mut self,
        node: Node,
        request: RequestId,
        piece: Option<AnswerBody>,
    ) {
        let Some(task) = self.task(node, request) else { return };
        let client = task.client;
        let Some(versioned) = task.versioned.as_mut() else { return };
        versioned.got = joined(versioned.got, piece);
        let got = versioned.got;
        if let Some(open) = self.exchanges.get_mut(client.0) {
            open.body = got.or(open.body);
        }
    }

    /// The body from one copy breaks off. The client keeps what it has received, and the state machine looks for the
    /// rest.
    pub(in crate::world::api) fn version_relay_broke(
        &mut self,
        node: Node,
        request: RequestId,
        open: &Exchange,
        failure: TransferFailure,
    ) {
        self.hit(Point::RelayBroken);
        let passed_on_bytes = self.passed_on(open);
        let piece = open.body.map(|body| AnswerBody { length_bytes: passed_on_bytes, ..body });
        self.version_body_goes_on(node, request, piece);
        let Some(task) = self.task(node, request) else { return };
        task.fetched = None;
        let Some(relay) = task.relay.take() else { return };
        let failure = RelayFailure::Server(failure);
        let outcome = Err(BrokenRelay { failure, passed_on_bytes });
        self.feed_api(node, VersionInput::Relayed { relay, outcome }.into());
    }

    /// How much of the body arrived before it broke off. This is always less than the whole body.
    pub(super) fn passed_on(&self, open: &Exchange) -> u64 {
        let (Some(since), Some(body)) = (open.flows_since, open.body) else { return 0 };
        let micros = u64::try_from((self.now - since).as_micros()).unwrap_or(u64::MAX);
        let come = micros.saturating_mul(self.plan.pace.bytes_per_ms) / 1000;
        come.min(body.length_bytes.saturating_sub(1))
    }
}

/// The client's body after the next piece was appended. It only counts as bytes of one content if the pieces fit
/// together.
fn joined(got: Option<AnswerBody>, piece: Option<AnswerBody>) -> Option<AnswerBody> {
    let piece = piece.filter(|piece| piece.length_bytes > 0).map(|piece| AnswerBody { breaks: false, ..piece });
    let (Some(got), Some(piece)) = (got, piece) else { return got.or(piece) };
    let fits = got.content == piece.content && got.first + got.length_bytes == piece.first;
    let content = got.content.filter(|_| fits);
    Some(AnswerBody { content, length_bytes: got.length_bytes + piece.length_bytes, ..got })
}
