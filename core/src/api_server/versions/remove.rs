//! Removes one version permanently.
//!
//! | state        | version exists | no such version | removed | nothing to remove | unavailable | unknown        |
//! |--------------|----------------|-----------------|---------|-------------------|-------------|----------------|
//! | reading      | → asking       | 404             | -       | -                 | 503         | 503            |
//! | asking       | -              | -               | 204     | 404               | 503         | → asking again |
//! | asking again | -              | -               | 204     | 204               | 503         | 503            |
//!
//! If the version is locked, the answer is 403.
//!
//! When asking again, a version that is already gone counts as removed, because it may have been this request that
//! removed it.
//!
//! The version is read first because a removal can take effect long after its answer was lost. If the version exists,
//! such a late removal affects that version or nothing. If its number was not in use yet, the removal would hit the
//! version that gets the number later.

use super::super::context::Context;
use super::super::messages::versions::VersionResponse;
use super::context::{refusal_of, refusal_of_read};
use crate::api_server::upkeep::AwaitedEntry;
use crate::base::id::RequestId;
use crate::catalog::CatalogFailure;
use crate::catalog::interface::{Answer, Request, VersionAnswer, VersionRequest};
use crate::http::refusal::Refusal;
use crate::object::{ObjectPath, Version};

/// A running DELETE of a version.
#[derive(Debug, Clone)]
pub(in super::super) struct RemoveVersion {
    request: RequestId,
    path: ObjectPath,
    /// What the catalog is asked once the version is found.
    removal: Request,
    state: Progress,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Reading,
    Asking,
    /// The removal was requested before, with an unknown outcome.
    AskingAgain,
}

impl RemoveVersion {
    /// Starts the request by asking the catalog whether the version exists.
    pub(in super::super) fn begin(
        request: RequestId,
        path: ObjectPath,
        version: Version,
        removal: Request,
        context: &mut Context<'_>,
    ) -> Self {
        context.ask_catalog(
            request,
            Request::Version(VersionRequest::Read { path: path.clone(), version: Some(version) }),
        );
        Self { request, path, removal, state: Progress::Reading }
    }

    /// The catalog has answered.
    pub(in super::super) fn catalog_answered(
        &mut self,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        match (self.state, outcome) {
            (Progress::Reading, Ok(Answer::Version(VersionAnswer::Found(Some(_))))) => {
                self.ask(Progress::Asking, context)
            }
            (Progress::Reading, Ok(Answer::Version(VersionAnswer::Found(None))))
            | (Progress::Asking, Ok(Answer::Version(VersionAnswer::Removed(None)))) => {
                context.refuse(self.request, Refusal::NoSuchVersion);
            }
            (Progress::Asking | Progress::AskingAgain, Ok(Answer::Version(VersionAnswer::Removed(Some(garbage))))) => {
                // No client knows the numbers in a hidden bucket.
                if self.path.bucket.is_hidden() {
                    context.remove_garbage(garbage);
                } else {
                    context.remove_garbage_once_logged(garbage, AwaitedEntry::Removal);
                }
                context.respond(self.request, VersionResponse::Removed);
            }
            (Progress::Asking | Progress::AskingAgain, Ok(Answer::Locked)) => {
                context.refuse(self.request, Refusal::Locked);
            }
            (Progress::AskingAgain, Ok(Answer::Version(VersionAnswer::Removed(None)))) => {
                context.respond(self.request, VersionResponse::Removed);
            }
            (Progress::Asking, Err(CatalogFailure::Unknown { .. })) => self.ask(Progress::AskingAgain, context),
            (Progress::AskingAgain, Err(failure)) => {
                context.refuse(self.request, Refusal::OutcomeUnknown { reason: failure.into_reason() });
            }
            (Progress::Reading, Err(failure)) => context.refuse(self.request, refusal_of_read(failure)),
            (Progress::Asking, Err(failure @ (CatalogFailure::Unavailable { .. } | CatalogFailure::Full { .. }))) => {
                context.refuse(self.request, refusal_of(failure));
            }
            (Progress::Reading | Progress::Asking | Progress::AskingAgain, Ok(_)) => {
                unreachable!("the answer of the catalog fits the request")
            }
        }
    }

    fn ask(&mut self, state: Progress, context: &mut Context<'_>) {
        self.state = state;
        context.ask_catalog(self.request, self.removal.clone());
    }
}
