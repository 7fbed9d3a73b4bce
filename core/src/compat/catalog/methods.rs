//! The released methods and conversions of current types that take or return the released requests, answers and commit.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use core::time::Duration;

use super::{CatalogAnswer, CatalogRequest, Commit};
use crate::api_server::polling::Polling;
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, BlobRequest, Request};
use crate::catalog::query::{self, Query};
use crate::catalog::redundancy_change::Change;
use crate::catalog::upkeep::RepairStep;
use crate::catalog::uploads::table::Progress;
use crate::catalog::write::NotWritten;
use crate::catalog::{CatalogFailure, LockChange, Upload, UploadRequest, VersionRules, model};
use crate::cluster::inventory::MAX_BLOBS_AT_A_TIME;
use crate::object::{BlobId, ObjectPath, Properties, Version};
use crate::routes::versions::VersionsPage;

impl model::Catalog {
    /// Carries out a request. `now` is the time of the catalog's clock.
    pub fn answer(&mut self, now: WallTime, request: &CatalogRequest) -> CatalogAnswer {
        self.execute(now, &request.clone().into()).into()
    }
}

impl<T> Query<T> {
    /// The request to send, and what reads its answer.
    #[must_use]
    pub fn split(self) -> (CatalogRequest, query::Answer<T>) {
        let (request, reader) = self.into_parts();
        (request.into(), reader)
    }
}

impl<T> query::Answer<T> {
    /// The content of this answer.
    ///
    /// # Errors
    /// If the catalog has broken its contract, and answered another request.
    pub fn of(self, answer: CatalogAnswer) -> Result<T, CatalogFailure> {
        self.read(answer.into())
    }
}

impl RepairStep {
    /// The request that does only this step.
    #[must_use]
    pub fn request(self, blob: BlobId, by: Incarnation) -> CatalogRequest {
        Request::Blob(BlobRequest::for_step(self, blob, by)).into()
    }
}

impl LockChange {
    /// The properties of a version after this change.
    ///
    /// # Errors
    /// The answer of the catalog if it refuses the change: `Locked` or `TooLong`.
    #[allow(clippy::result_large_err, reason = "the signature is released")]
    pub fn apply(
        self,
        properties: &Properties,
        written: WallTime,
        now: WallTime,
        bypasses: bool,
    ) -> Result<Properties, CatalogAnswer> {
        self.apply_to(properties, written, now, bypasses).map_err(Into::into)
    }
}

impl Progress {
    /// What this commit does if it is written as this version, in a bucket with these rules.
    #[must_use]
    pub fn of(commit: &Commit, version: Version, rules: VersionRules) -> Option<Self> {
        Self::for_commit(&commit.clone().into(), version, rules)
    }
}

impl Change {
    /// The requests that take and release the right to change settings. `by` must be new for each change.
    #[must_use]
    pub fn lease(by: Incarnation, lasting: Duration) -> [CatalogRequest; 2] {
        Self::lease_requests(by, lasting).map(Into::into)
    }

    /// The request that stores the change, without regard to undo windows.
    /// [Check it](crate::api_server::ApiServer::check_change) first, unless the store is new.
    #[must_use]
    pub fn request(&self) -> CatalogRequest {
        self.storing_request().into()
    }
}

impl Polling {
    /// The request for the next page of blobs. One page names most servers of a cluster.
    #[must_use]
    pub const fn next_page(&self) -> CatalogRequest {
        CatalogRequest::Blobs { on: None, after: self.last_listed(), limit: MAX_BLOBS_AT_A_TIME }
    }

    /// The data servers that the answer to [`next_page`](Self::next_page) names.
    pub fn servers_in(&mut self, page: CatalogAnswer) -> BTreeSet<ServerAddress> {
        self.servers_in_page(page.into())
    }
}

impl VersionsPage {
    /// The request to the catalog. It asks for one version more than the page shows, to find out whether there is
    /// another page.
    #[must_use]
    pub const fn request(self, path: ObjectPath) -> CatalogRequest {
        CatalogRequest::Versions { path, before: self.before, limit: self.limit + 1 }
    }
}

impl From<UploadRequest> for CatalogRequest {
    fn from(request: UploadRequest) -> Self {
        Self::Upload(request)
    }
}

impl From<Option<Upload>> for CatalogAnswer {
    fn from(upload: Option<Upload>) -> Self {
        Self::Upload(upload.map(Box::new))
    }
}

impl From<NotWritten> for CatalogAnswer {
    /// A blob that was committed before is answered like a successful write. All other reasons are answered as refusals.
    fn from(why: NotWritten) -> Self {
        Answer::from(why).into()
    }
}
