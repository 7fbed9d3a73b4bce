//! The answer of an exchange: first its head, then its body.

use std::time::Duration;

use lode_core::http::transfer::TransferFailure;

use super::{Accepted, Answer, AnswerBody, Ask, ExchangeId, ExchangeStep, Fate, Owner};
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::MessageKind;
use crate::world::World;
use crate::world::queue::Event;

impl World<'_> {
    /// Sends the server's answer to the asker, if the exchange still exists.
    pub(crate) fn answer(&mut self, exchange: ExchangeId, answer: Answer) {
        let Some(open) = self.exchanges.get(exchange.0) else { return };
        let (from, to, fate) = (open.target, open.asker.node, open.fate);
        match fate {
            Fate::Stalls => return,
            Fate::AnswerLost => {
                self.hit(Point::FaultAnswerLost);
                return self.break_later(exchange, "reset");
            }
            Fate::ResetLate if !matches!(&answer, Answer::Object { body: Some(_), .. }) => {
                self.hit(Point::FaultReset);
                return self.break_later(exchange, "reset");
            }
            Fate::Good | Fate::ResetEarly | Fate::ResetLate | Fate::Truncated | Fate::NoBodies => {}
        }
        let arrives = self.now + self.link_delay(from, to);
        self.note_message(MessageKind::Response, (from, to), arrives, || crate::world::label::answer(&answer));
        if let Some(open) = self.exchanges.get_mut(exchange.0) {
            open.head_arrives = arrives;
            open.body = match &answer {
                Answer::Object { body, .. } => *body,
                Answer::Stored { .. }
                | Answer::Removed
                | Answer::Deleted { .. }
                | Answer::Catalogued(_)
                | Answer::OfDataServer(_)
                | Answer::Located(..)
                | Answer::Refused(_)
                | Answer::Status(_) => None,
            };
        }
        let step = ExchangeStep::Answered(Box::new(answer));
        self.queue.push(arrives, Event::Exchange { exchange, step });
    }

    /// Lets the body of an answer flow to the asker: all of the announced body, or as much as there is.
    pub(crate) fn let_body_flow(&mut self, exchange: ExchangeId) {
        let Some(open) = self.exchanges.get(exchange.0) else { return };
        let Some(body) = open.body else { return };
        let takes = self.body_time(body.length_bytes);
        self.pass_body(exchange, body, takes);
    }

    /// Schedules the end of the body after this time: either it is complete, or the asker sees it break off.
    pub(crate) fn pass_body(&mut self, exchange: ExchangeId, body: AnswerBody, takes: Duration) {
        let Some(open) = self.exchanges.get(exchange.0) else { return };
        let begins = self.now.max(open.head_arrives);
        let (fate, stall_limit) = (open.fate, open.stall_limit);
        if let Some(open) = self.exchanges.get_mut(exchange.0) {
            open.flows_since = Some(begins);
        }
        if fate == Fate::NoBodies && body.length_bytes > 0 {
            self.hit(Point::FaultNoBodies);
            let step = ExchangeStep::BodyStalls;
            return self.queue.push(begins + stall_limit, Event::Exchange { exchange, step });
        }
        let breaks = body.breaks || (matches!(fate, Fate::ResetLate | Fate::Truncated) && body.length_bytes > 0);
        let (at, step) = if breaks {
            self.hit(Point::FaultBodyBroken);
            let failure = TransferFailure::BrokenOff { reason: "its body ended early".to_owned() };
            (begins + takes / 2, ExchangeStep::Breaks(failure))
        } else {
            (begins + takes, ExchangeStep::BodyPassed)
        };
        self.queue.push(at, Event::Exchange { exchange, step });
    }

    pub(super) fn exchange_answered(&mut self, exchange: ExchangeId, answer: Answer) {
        let Some(open) = self.exchanges.get_mut(exchange.0) else { return };
        open.answered = true;
        let (asker, owner) = (open.asker, open.owner);
        let sent = match &open.ask {
            Ask::Put { body, .. } => Some(*body),
            Ask::Get { .. }
            | Ask::Delete { .. }
            | Ask::Locate { .. }
            | Ask::Versioned(_)
            | Ask::OfDataServer(_)
            | Ask::Commits { .. } => None,
        };
        if open.body.is_none() {
            self.exchanges.remove(exchange.0);
        }
        match owner {
            Owner::Call(call) => self.client_answered(call, exchange, answer),
            Owner::Upload { .. }
            | Owner::Fetch { .. }
            | Owner::FetchShard { .. }
            | Owner::Recode(..)
            | Owner::Ask(_)
            | Owner::Remove(_)
            | Owner::Marker(_)
            | Owner::Upkeep(_) => self.api_answered(asker.node, exchange, owner, sent, answer),
            Owner::S3(step) => self.s3_answered(step, &answer),
            Owner::Operator => {}
            Owner::Seed(task) => self.seed_answered(asker.node, exchange, task, answer),
        }
    }

    pub(super) fn answer_body_passed(&mut self, exchange: ExchangeId) {
        let Some(open) = self.exchanges.remove(exchange.0) else { return };
        if let Some(Accepted { server, request, .. }) = open.accepted
            && self.run_of(server.node) == Some(server.run)
            && let Node::Data(_) = server.node
        {
            self.data_sent(server.node, request);
        }
        match open.owner {
            Owner::Call(call) => self.client_got_body(call, open.body),
            Owner::S3(step) => self.s3_got_body(step, open.body),
            Owner::Fetch { request, .. } => self.api_got_body(open.asker.node, request, open.body),
            Owner::FetchShard { request, fetch } => self.shard_has_passed(open.asker.node, request, fetch),
            Owner::Recode(recode, _) => self.recode_goes_on(open.asker.node, recode),
            Owner::Seed(task) => self.seed_got_body(open.asker.node, task, open.body),
            Owner::Upkeep(keeping) => self.upkeep_got_body(open.asker.node, keeping),
            Owner::Upload { .. } | Owner::Ask(_) | Owner::Remove(_) | Owner::Marker(_) | Owner::Operator => {}
        }
    }
}
