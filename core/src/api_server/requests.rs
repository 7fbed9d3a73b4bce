//! The running requests of all kinds, and the completions that they wait for.

use super::context::Context;
use super::delete::Delete;
use super::get::Get;
use super::locate::LocateRequest;
use super::messages::RelayFailure;
use super::messages::versions::BrokenRelay;
use super::put::Put;
use super::upkeep::LabelOutcome;
use super::versions::ask_catalog::AskCatalog;
use super::versions::find_bucket::FindBucket;
use super::versions::get::GetVersion;
use super::versions::locate::LocateVersion;
use super::versions::put::PutVersion;
use super::versions::remove::RemoveVersion;
use crate::base::id::OperationId;
use crate::catalog::CatalogFailure;
use crate::catalog::interface::Answer;
use crate::cluster::locate::LocateOutcome;
use crate::http::transfer::{FetchOutcome, RemoveOutcome, UploadOutcome, Verdict};
use crate::object::Properties;

/// A request that waits for a completion.
#[derive(Debug, Clone)]
pub(super) enum ActiveRequest {
    Put(Put),
    Get(Get),
    Delete(Delete),
    Locate(LocateRequest),
    FindBucket(FindBucket),
    PutVersion(PutVersion),
    GetVersion(GetVersion),
    LocateVersion(LocateVersion),
    RemoveVersion(RemoveVersion),
    AskCatalog(AskCatalog),
}

/// A completion that a request waits for.
pub(super) enum Completion {
    Located(LocateOutcome),
    Uploaded(UploadOutcome),
    /// The length of the body, if it has ended.
    ReadAhead(Option<u64>),
    Fetched(FetchOutcome),
    Relayed(Result<(), RelayFailure>),
    Removed(RemoveOutcome),
    Catalogued(Result<Answer, CatalogFailure>),
    Labelled(LabelOutcome),
    RelayedBlob(Result<(), BrokenRelay>),
    /// With the fetch that has failed.
    RelayedShards(Result<(), BrokenRelay>, Option<OperationId>),
}

impl Completion {
    /// What the completion says about the data server that did the work, or failed to.
    pub(super) const fn verdict(&self) -> Verdict<'_> {
        match self {
            Self::Uploaded(outcome) => outcome.verdict(),
            Self::Fetched(outcome) => outcome.verdict(),
            Self::Removed(outcome) => outcome.verdict(),
            Self::Located(_)
            | Self::ReadAhead(_)
            | Self::Relayed(_)
            | Self::RelayedShards(..)
            | Self::Catalogued(_)
            | Self::Labelled(_)
            | Self::RelayedBlob(_) => None,
        }
    }
}

impl ActiveRequest {
    /// Adds properties to the object being stored. Returns whether the request is now answered.
    pub(super) fn described(&mut self, properties: &Properties, mut context: Context<'_>) -> bool {
        if let Self::PutVersion(put) = self {
            put.described(properties, &mut context);
        }
        context.answered
    }

    /// The driver holds the whole body of this request and is sending it to data servers.
    pub(super) fn body_held(&mut self, mut context: Context<'_>) {
        match self {
            Self::Put(put) => put.body_held(&mut context),
            Self::PutVersion(put) => put.body_held(&mut context),
            Self::Get(_)
            | Self::Delete(_)
            | Self::Locate(_)
            | Self::FindBucket(_)
            | Self::GetVersion(_)
            | Self::LocateVersion(_)
            | Self::RemoveVersion(_)
            | Self::AskCatalog(_) => {}
        }
    }

    /// Work of a data server for this request takes too long. Returns whether the request is now answered.
    pub(super) fn stalls(&mut self, id: OperationId, mut context: Context<'_>) -> bool {
        match self {
            Self::PutVersion(put) => put.stalls(id, &mut context),
            Self::GetVersion(get) => get.stalls(id, &mut context),
            // Objects without versions have only one copy, so no other server could do the work.
            Self::Put(_)
            | Self::Get(_)
            | Self::Delete(_)
            | Self::Locate(_)
            | Self::FindBucket(_)
            | Self::LocateVersion(_)
            | Self::RemoveVersion(_)
            | Self::AskCatalog(_) => {}
        }
        context.answered
    }

    /// Handles a completion that this request waits for. Returns whether the request is now answered.
    pub(super) fn goes_on(&mut self, id: OperationId, completion: Completion, mut context: Context<'_>) -> bool {
        if let (Self::FindBucket(find), Completion::Catalogued(outcome)) = (&*self, &completion) {
            if let Some(put) = find.catalog_answered(outcome.clone(), &mut context) {
                *self = Self::PutVersion(put);
            }
            return context.answered;
        }
        match (self, completion) {
            (Self::Put(put), Completion::Uploaded(outcome)) => put.uploaded(outcome, &mut context),
            (Self::Get(get), Completion::Located(outcome)) => get.located(outcome, &mut context),
            (Self::Get(get), Completion::Fetched(outcome)) => get.fetched(outcome, &mut context),
            (Self::Get(get), Completion::Relayed(outcome)) => {
                get.relayed(outcome, &mut context);
                context.answered = true;
            }
            (Self::Delete(delete), Completion::Located(outcome)) => delete.located(outcome, &mut context),
            (Self::Delete(delete), Completion::Removed(outcome)) => delete.removed(id, outcome, &mut context),
            (Self::Locate(locate), Completion::Located(outcome)) => locate.located(outcome, &mut context),
            (Self::PutVersion(put), Completion::Uploaded(outcome)) => put.uploaded(id, outcome, &mut context),
            (Self::PutVersion(put), Completion::ReadAhead(bytes)) => put.has_read_ahead(bytes, &mut context),
            (Self::PutVersion(put), Completion::Catalogued(outcome)) => put.catalog_answered(outcome, &mut context),
            (Self::PutVersion(put), Completion::Labelled(outcome)) => put.labelled(outcome, &mut context),
            (Self::PutVersion(put), Completion::Removed(outcome)) => put.removed(&outcome, &mut context),
            (Self::GetVersion(get), Completion::Catalogued(outcome)) => get.catalog_answered(outcome, &mut context),
            (Self::GetVersion(get), Completion::Located(outcome)) => get.located(id, outcome, &mut context),
            (Self::GetVersion(get), Completion::Fetched(outcome)) => get.fetched(id, outcome, &mut context),
            (Self::GetVersion(get), Completion::RelayedBlob(outcome)) => {
                context.answered = get.relayed(outcome, &mut context) || context.answered;
            }
            (Self::GetVersion(get), Completion::RelayedShards(outcome, failed)) => {
                context.answered = get.relayed_shards(outcome, failed, &mut context) || context.answered;
            }
            (Self::LocateVersion(locate), Completion::Catalogued(outcome)) => {
                locate.catalog_answered(outcome, &mut context)
            }
            (Self::LocateVersion(locate), Completion::Located(outcome)) => locate.located(id, outcome, &mut context),
            (Self::RemoveVersion(remove), Completion::Catalogued(outcome)) => {
                remove.catalog_answered(outcome, &mut context)
            }
            (Self::AskCatalog(ask), Completion::Catalogued(outcome)) => ask.catalog_answered(outcome, &mut context),
            (
                Self::Put(_)
                | Self::Get(_)
                | Self::Delete(_)
                | Self::Locate(_)
                | Self::FindBucket(_)
                | Self::PutVersion(_)
                | Self::GetVersion(_)
                | Self::LocateVersion(_)
                | Self::RemoveVersion(_)
                | Self::AskCatalog(_),
                _,
            ) => {
                unreachable!("a completion matches the request of its effect")
            }
        }
        context.answered
    }
}
