//! Reads an object: finds a holder, fetches the object from it and relays it to the client. If the holder does not have
//! the object after all, or fails before the first byte, the search continues without it.
//!
//! | state    | event                                      | next                          |
//! |----------|--------------------------------------------|-------------------------------|
//! | locating | a holder is found                          | fetching                      |
//! | locating | no server has the object                   | done, 404                     |
//! | locating | a server's disk may be spinning up         | locating, for up to 30 s      |
//! | locating | a server that may have it did not answer   | done, 503                     |
//! | fetching | the holder sends the object                | relaying                      |
//! | fetching | the holder does not have it, or has failed | locating, without this holder |
//! | relaying | the body was sent, or the transfer was cut | done                          |

use alloc::collections::BTreeSet;

use super::context::Context;
use super::locate_queries::Wanted;
use super::messages::{ApiEffect, RelayBody, RelayFailure};
use super::timeouts::{Search, dead, timeout_with_the_only};
use crate::base::address::ServerAddress;
use crate::base::id::RequestId;
use crate::base::name::ObjectName;
use crate::cluster::locate::{Collect, LocateOutcome};
use crate::http::refusal::Refusal;
use crate::http::select::{Content, ObjectHead, Selection};
use crate::http::transfer::FetchOutcome;
use crate::object::etag::ETag;

/// A running GET or HEAD.
#[derive(Debug, Clone)]
pub(super) struct Get {
    request: RequestId,
    name: ObjectName,
    selection: Selection,
    holder: Option<ServerAddress>,
    attempts: usize,
    search: Search,
    not_holding: BTreeSet<ServerAddress>,
    failing: BTreeSet<ServerAddress>,
}

impl Get {
    pub(super) const fn new(request: RequestId, name: ObjectName, selection: Selection) -> Self {
        Self {
            request,
            name,
            selection,
            holder: None,
            attempts: 0,
            search: Search::NEW,
            not_holding: BTreeSet::new(),
            failing: BTreeSet::new(),
        }
    }

    /// LocateQueries a holder among the servers that have not failed this request yet.
    pub(super) fn locate(&mut self, context: &mut Context<'_>) {
        if self.attempts >= context.config.max_attempts {
            return context
                .refuse(self.request, Refusal::Unanswered { silent: self.failing.iter().cloned().collect() });
        }
        self.attempts += 1;
        self.ask_all(context);
    }

    fn ask_all(&mut self, context: &mut Context<'_>) {
        self.search.asks(context.now);
        let wanted = Wanted {
            name: &self.name,
            collect: Collect::First,
            known_not_to_hold: &self.not_holding,
            known_to_fail: &self.failing,
        };
        context.locate_for(self.request, &wanted);
    }

    /// The locate query has ended.
    pub(super) fn located(&mut self, outcome: LocateOutcome, context: &mut Context<'_>) {
        match outcome {
            LocateOutcome::Found { holders, .. } => {
                let Some(holder) = holders.into_iter().next() else {
                    return context.refuse(self.request, Refusal::NotFound);
                };
                self.fetch(holder.address, context);
            }
            LocateOutcome::Missing => context.refuse(self.request, Refusal::NotFound),
            LocateOutcome::Unanswered { silent } => {
                if self.search.goes_on(silent.iter().filter(|server| !self.failing.contains(*server)), context) {
                    self.failing.extend(dead(silent, context));
                    self.ask_all(context);
                } else {
                    context.refuse_unanswered(self.request, silent);
                }
            }
        }
    }

    /// The holder has answered. Either its answer is relayed, or the search continues.
    pub(super) fn fetched(&mut self, outcome: FetchOutcome, context: &mut Context<'_>) {
        match outcome {
            FetchOutcome::Whole { size_bytes, etag } => self.relay_whole(size_bytes, etag, context),
            FetchOutcome::Part { first, last, size_bytes, etag } => {
                self.relay(Content::Part { first, last, size_bytes }, etag, RelayBody::All, context);
            }
            FetchOutcome::NotModified { etag } => self.relay(Content::NotModified, etag, RelayBody::None, context),
            FetchOutcome::PreconditionFailed => {
                self.relay(Content::PreconditionFailed, None, RelayBody::None, context);
            }
            FetchOutcome::Unsatisfiable { size_bytes } => {
                self.relay(Content::Unsatisfiable { size_bytes }, None, RelayBody::None, context);
            }
            FetchOutcome::Missing => {
                self.not_holding.extend(self.holder.take());
                self.locate(context);
            }
            FetchOutcome::Failed(_) => {
                self.failing.extend(self.holder.take());
                self.locate(context);
            }
        }
    }

    /// The transfer to the client has ended, successfully or not. Either way the request is over.
    pub(super) fn relayed(&self, outcome: Result<(), RelayFailure>, context: &mut Context<'_>) {
        if let (Err(RelayFailure::Server(failure)), Some(holder)) = (outcome, &self.holder) {
            context.membership.note_failure(context.now, holder, &failure);
        }
    }

    fn fetch(&mut self, server: ServerAddress, context: &mut Context<'_>) {
        let fetch = context.await_for(self.request);
        // A seed node does not support HEAD. The driver sends GET instead and closes the connection after the response
        // headers.
        let knows_head = context.membership.member(&server).is_none_or(|member| !member.is_of_the_seed());
        self.holder = Some(server.clone());
        let patience = timeout_with_the_only(&server, context);
        context.effects.push(ApiEffect::Fetch {
            fetch,
            request: self.request,
            server,
            name: self.name.clone(),
            head_only: self.selection.head_only && knows_head,
            patience,
        });
    }

    /// The holder sends the whole object, because the client asked for it or because the holder is a seed node. Seed
    /// nodes support neither conditions nor ranges, so both are applied here.
    fn relay_whole(&mut self, size_bytes: Option<u64>, etag: Option<ETag>, context: &mut Context<'_>) {
        let content = match size_bytes {
            Some(size_bytes) => self.selection.select(size_bytes, etag),
            // Without a size no range can be resolved. Sending the whole object is always allowed (RFC 9110 §14.2).
            None => Content::Whole { size_bytes: None },
        };
        let body = match &content {
            Content::Whole { .. } => RelayBody::All,
            Content::Part { first, last, .. } => {
                RelayBody::Cut { skip_bytes: *first, length_bytes: *last - *first + 1 }
            }
            Content::NotModified | Content::PreconditionFailed | Content::Unsatisfiable { .. } => RelayBody::None,
        };
        self.relay(content, etag, body, context);
    }

    fn relay(&mut self, content: Content, etag: Option<ETag>, body: RelayBody, context: &mut Context<'_>) {
        let relay = context.await_for(self.request);
        let body = if self.selection.head_only { RelayBody::None } else { body };
        let head = ObjectHead { content, etag };
        context.effects.push(ApiEffect::Relay { relay, request: self.request, head, body });
    }
}
