//! Removes an object: finds all copies, removes each, and reports success only if none is left.
//!
//! | state    | found      | missing | unanswered | all removals have ended                                       |
//! |----------|------------|---------|------------|---------------------------------------------------------------|
//! | locating | → removing | 404     | 503        | -                                                             |
//! | removing | -          | -       | -          | 204; 503 if a copy may be left; 501 if a holder cannot delete |
//!
//! While a silent server may be waiting for its disk to spin up, the search is repeated before it counts as unanswered.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::context::Context;
use super::locate_queries::Wanted;
use super::messages::{ApiEffect, ApiResponse};
use super::timeouts::{Search, dead, timeout_with_the_only};
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, RequestId};
use crate::base::name::ObjectName;
use crate::cluster::locate::{Collect, LocateOutcome};
use crate::http::refusal::Refusal;
use crate::http::transfer::RemoveOutcome;

/// A running DELETE.
#[derive(Debug, Clone)]
pub(super) struct Delete {
    request: RequestId,
    name: ObjectName,
    search: Search,
    /// Servers that were asked, and have expired without an answer.
    dead: BTreeSet<ServerAddress>,
    removing: BTreeMap<OperationId, ServerAddress>,
    left: Vec<ServerAddress>,
    cannot: Option<ServerAddress>,
}

impl Delete {
    pub(super) const fn new(request: RequestId, name: ObjectName) -> Self {
        Self {
            request,
            name,
            search: Search::NEW,
            dead: BTreeSet::new(),
            removing: BTreeMap::new(),
            left: Vec::new(),
            cannot: None,
        }
    }

    /// LocateQueries all copies.
    pub(super) fn locate(&mut self, context: &mut Context<'_>) {
        self.search.asks(context.now);
        let nobody = BTreeSet::new();
        let wanted =
            Wanted { name: &self.name, collect: Collect::All, known_not_to_hold: &nobody, known_to_fail: &self.dead };
        context.locate_for(self.request, &wanted);
    }

    /// The locate query has ended.
    pub(super) fn located(&mut self, outcome: LocateOutcome, context: &mut Context<'_>) {
        match outcome {
            LocateOutcome::Found { holders, unanswered } => {
                self.left = unanswered;
                for holder in holders {
                    self.remove(holder.address, context);
                }
            }
            LocateOutcome::Missing => context.refuse(self.request, Refusal::NotFound),
            LocateOutcome::Unanswered { silent } if self.search.goes_on(silent.iter(), context) => {
                self.dead.extend(dead(silent, context));
                self.locate(context);
            }
            LocateOutcome::Unanswered { silent } => context.refuse_unanswered(self.request, silent),
        }
    }

    /// One removal has ended.
    pub(super) fn removed(&mut self, removal: OperationId, outcome: RemoveOutcome, context: &mut Context<'_>) {
        let Some(server) = self.removing.remove(&removal) else {
            return;
        };
        match outcome {
            RemoveOutcome::Removed | RemoveOutcome::NotHeld => {}
            RemoveOutcome::CannotDelete => self.cannot = Some(server),
            RemoveOutcome::Failed(_) => self.left.push(server),
        }
        if self.removing.is_empty() {
            self.answer(context);
        }
    }

    fn remove(&mut self, server: ServerAddress, context: &mut Context<'_>) {
        let removal = context.await_for(self.request);
        self.removing.insert(removal, server.clone());
        let (name, patience) = (self.name.clone(), timeout_with_the_only(&server, context));
        context.effects.push(ApiEffect::Remove { removal, server, name, patience });
    }

    fn answer(&mut self, context: &mut Context<'_>) {
        let left = core::mem::take(&mut self.left);
        match self.cannot.take() {
            Some(holder) => context.refuse(self.request, Refusal::CannotDelete { holder }),
            None if left.is_empty() => context.respond(self.request, ApiResponse::Removed),
            None => context.refuse(self.request, Refusal::NotRemoved { left }),
        }
    }
}
