//! Stores an object on the data server that placement chooses, or on the next one if that fails.
//!
//! | state     | stored      | client's fault | server failed, body held | server failed, body not held |
//! |-----------|-------------|----------------|--------------------------|------------------------------|
//! | uploading | → done, 200 | → done, 400    | → uploading to the next  | → done, 503                  |

use alloc::vec::Vec;

use super::context::Context;
use super::messages::{ApiEffect, ApiResponse, UploadTerms};
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, RequestId};
use crate::base::name::ObjectName;
use crate::cluster::membership::{Member, Trust};
use crate::http::refusal::Refusal;
use crate::http::transfer::{BodyFault, TransferFailure, UploadOutcome};
use crate::redundancy::placement::{Candidate, Weight, best};

/// A running PUT.
#[derive(Debug, Clone)]
pub(super) struct Put {
    request: RequestId,
    name: ObjectName,
    declared_bytes: Option<u64>,
    target: Option<(OperationId, ServerAddress)>,
    attempts: Vec<(ServerAddress, TransferFailure)>,
}

impl Put {
    pub(super) const fn new(request: RequestId, name: ObjectName, declared_bytes: Option<u64>) -> Self {
        Self { request, name, declared_bytes, target: None, attempts: Vec::new() }
    }

    /// Starts an upload to the best server that was not tried yet, or refuses the request if there is none.
    pub(super) fn upload(&mut self, context: &mut Context<'_>) {
        let may_try = self.attempts.len() < context.config.max_attempts;
        let Some(server) = self.best_target(context).filter(|_| may_try) else {
            return context.refuse(self.request, self.refusal(context));
        };
        let upload = context.await_for(self.request);
        self.target = Some((upload, server.clone()));
        let mut terms = UploadTerms::for_body(self.declared_bytes, context.config);
        let has_others = self.attempts.len() + 1 < context.config.max_attempts
            && context.membership.members().any(|(other, member)| *other != server && self.is_usable(other, member));
        if !has_others {
            terms.held_patience = context.config.last_patience();
        }
        let name = self.name.clone();
        context.effects.push(ApiEffect::Upload { upload, request: self.request, server, name, terms });
    }

    /// The upload has ended. Either the next one starts, or the request is answered.
    pub(super) fn uploaded(&mut self, outcome: UploadOutcome, context: &mut Context<'_>) {
        match outcome {
            UploadOutcome::Stored { size_bytes, checksum } => {
                context.respond(self.request, ApiResponse::Stored { size_bytes, checksum });
            }
            UploadOutcome::BodyFault(BodyFault::Broken { reason }) => {
                context.refuse(self.request, Refusal::BrokenBody { reason });
            }
            UploadOutcome::BodyFault(BodyFault::DigestMismatch(mismatch)) => {
                context.refuse(self.request, Refusal::DigestMismatch(mismatch));
            }
            UploadOutcome::Failed { failure, resendable } => {
                if let Some((_, server)) = self.target.take() {
                    self.attempts.push((server, failure));
                }
                if resendable {
                    self.upload(context);
                } else {
                    context.refuse(self.request, self.refusal(context));
                }
            }
        }
    }

    /// The driver holds the whole body and is sending it.
    pub(super) fn body_held(&self, context: &mut Context<'_>) {
        if let Some((upload, _)) = &self.target {
            context.pending.body_held(context.now, *upload, context.membership);
        }
    }

    /// Returns the best ranked server that accepts objects and was not tried yet, among the most trusted ones.
    fn best_target(&self, context: &Context<'_>) -> Option<ServerAddress> {
        [Trust::Healthy, Trust::Doubted, Trust::Sick].into_iter().find_map(|trust| {
            let members = context.membership.members();
            let wanted = members
                .filter(|(address, member)| self.is_usable(address, member) && context.trust_in(member) == trust);
            let candidates = wanted.map(|(address, member)| {
                let space = member.details().map(|details| details.space);
                Candidate { address, weight: Weight::from_space(space) }
            });
            best(self.name.as_bytes(), candidates).cloned()
        })
    }

    fn is_usable(&self, address: &ServerAddress, member: &Member) -> bool {
        member.accepts_writes() && self.fits(member) && !self.attempts.iter().any(|(tried, _)| tried == address)
    }

    /// Whether the body fits on the server, if both sizes are known.
    fn fits(&self, member: &Member) -> bool {
        match (self.declared_bytes, member.details()) {
            (Some(bytes), Some(details)) => bytes <= details.space.free_bytes,
            (None, _) | (_, None) => true,
        }
    }

    fn refusal(&self, context: &Context<'_>) -> Refusal {
        let all_full = self.attempts.iter().all(|(_, failure)| *failure == TransferFailure::Full);
        if context.membership.is_empty() && self.attempts.is_empty() {
            Refusal::NoDataServer
        } else if all_full {
            Refusal::NoSpace
        } else {
            Refusal::NotStored { attempts: self.attempts.clone() }
        }
    }
}
