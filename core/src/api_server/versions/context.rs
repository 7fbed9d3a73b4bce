//! What all requests about versions do in the same way.

use super::super::context::Context;
use super::super::messages::ApiEffect;
use super::super::messages::versions::VersionEffect;
use crate::api_server::upkeep::AwaitedEntry;
use crate::base::address::ServerAddress;
use crate::base::id::{OperationId, RequestId};
use crate::catalog::changes::Watched;
use crate::catalog::interface::{BlobRequest, BucketRequest, Request, ServerRequest, VersionRequest};
use crate::catalog::{BucketLock, CatalogFailure, Garbage, UploadRequest, history};
use crate::http::refusal::Refusal;
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;

/// Converts a failure of the catalog to a response for the client.
pub(super) fn refusal_of(failure: CatalogFailure) -> Refusal {
    match failure {
        CatalogFailure::Unavailable { reason } => Refusal::CatalogUnavailable { reason },
        CatalogFailure::Unknown { reason } => Refusal::OutcomeUnknown { reason },
        CatalogFailure::Full { reason } => Refusal::CatalogFull { reason },
    }
}

/// Like [`refusal_of`], for a request that changes nothing for the client: an unknown outcome is the same as no answer.
pub(super) fn refusal_of_read(failure: CatalogFailure) -> Refusal {
    match failure {
        CatalogFailure::Unknown { reason } => Refusal::CatalogUnavailable { reason },
        CatalogFailure::Unavailable { .. } | CatalogFailure::Full { .. } => refusal_of(failure),
    }
}

impl Context<'_> {
    /// Sends a request to the catalog. The client's request waits for the answer. A write is held back unless the catalog
    /// is known to be up to date.
    pub(in crate::api_server) fn ask_catalog(&mut self, request: RequestId, what: Request) {
        let ask = self.await_for(request);
        let is_stopped = self.catalog_refusal().is_some_and(|refusal| stops(&refusal, &what));
        let may_be_lost = || self.upkeep.as_ref().is_some_and(|upkeep| upkeep.holds(self.now, || false));
        if is_stopped || (may_be_lost() && stops(&Refusal::LostCatalog, &what)) {
            self.deferred.writes.push((ask, what));
        } else {
            self.effects.push(VersionEffect::AskCatalog { ask, what: what.into() }.into());
        }
    }

    /// Sends a request to the catalog without waiting for the answer.
    pub(super) fn tell_catalog(&mut self, what: Request) {
        let ask = self.ids.fresh();
        self.effects.push(VersionEffect::AskCatalog { ask, what: what.into() }.into());
    }

    /// Removes a copy or shard that does not count. If that fails, it is found later as garbage.
    pub(super) fn remove_copy(&mut self, blob: BlobId, entry: ServerAddress) {
        let removal = self.ids.fresh();
        self.remove_as(removal, blob, &entry);
    }

    /// Removes the copies of a version that was replaced or removed, once the catalog is confirmed to be current.
    pub(super) fn remove_garbage(&mut self, garbage: Garbage) {
        match self.upkeep.as_mut().filter(|upkeep| upkeep.catalog_status().is_some()) {
            Some(upkeep) => upkeep.displace(garbage),
            None => garbage.holders.into_iter().for_each(|entry| self.remove_copy(garbage.blob, entry)),
        }
    }

    /// The same once the change log has the awaited entry.
    pub(super) fn remove_garbage_once_logged(&mut self, garbage: Garbage, awaited: AwaitedEntry) {
        match self.upkeep.as_mut().filter(|upkeep| upkeep.catalog_status().is_some()) {
            Some(upkeep) => upkeep.displace_once_logged(self.now, garbage, awaited),
            None => self.remove_garbage(garbage),
        }
    }

    /// Removes what this entry of the catalog stands for.
    pub(super) fn remove_as(&mut self, removal: OperationId, blob: BlobId, entry: &ServerAddress) {
        let holder = Holder::from_entry(entry);
        let (name, patience) = (holder.stored_id(blob).name(), self.config.short_patience);
        self.effects.push(ApiEffect::Remove { removal, server: holder.server, name, patience });
    }
}

/// Whether this error of the catalog keeps a running request from asking it that.
pub(in crate::api_server) fn stops(refusal: &Refusal, what: &Request) -> bool {
    // An empty catalog with an uploader no longer looks lost. And it would call a blob condemned that is a version.
    let relies_on_it =
        matches!(what, Request::Server(ServerRequest::Register { .. }) | Request::Blob(BlobRequest::Settle { .. }));
    // A key or a setting in an empty catalog would survive the recovery.
    relies_on_it || changes_objects(what) || (*refusal == Refusal::LostCatalog && Watched::new(what).is_some())
}

/// Like [`is_write`](super::is_write), for a request to the catalog. Keys and most settings are left out: it must always be possible to revoke
/// access.
pub(super) fn changes_objects(what: &Request) -> bool {
    let what = what.without_cause();
    matches!(
        what,
        Request::Version(
            VersionRequest::Commit(_)
                | VersionRequest::CommitMarker(_)
                | VersionRequest::ShareBlob { .. }
                | VersionRequest::Remove { .. }
        ) | Request::Bucket(BucketRequest::Create { .. } | BucketRequest::Delete { .. })
            | Request::Lock(_)
            | Request::Upload(UploadRequest::Begin(_) | UploadRequest::End { .. })
            | Request::Version(VersionRequest::ChangeProperty { .. })
            | Request::Bucket(BucketRequest::SetVersioning { .. })
    ) || matches!(what, Request::Bucket(BucketRequest::SetSetting { name, .. }) if BucketLock::is_setting(name))
        || history::is_change(what)
}
