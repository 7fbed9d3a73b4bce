//! Wraps the [`Driver`], through which a recovery does all its I/O. Other files add the requests of their own steps to [`Io`].

use alloc::boxed::Box;
use alloc::string::String;

use super::{BoxFuture, Driver, Event, RecoveryError};
use crate::auth::access_key::AccessKey;
use crate::catalog::CatalogFailure;
use crate::catalog::changes::{self};
use crate::catalog::interface::{Answer, Request};
use crate::catalog::query::Query;

/// A recovery's access to the catalog, the data servers and the [sort file](super::sort_file).
#[derive(Clone, Copy)]
pub(super) struct Io<'a> {
    pub(super) driver: &'a dyn Driver,
}

impl<'a> Io<'a> {
    pub(super) const fn new(driver: &'a dyn Driver) -> Self {
        Self { driver }
    }

    /// Sends a request to the catalog.
    pub(super) async fn execute(self, request: Request) -> Result<Answer, CatalogFailure> {
        self.driver.ask(request.into()).await.map(Into::into)
    }

    /// Changes the catalog without marking the change for the change log. If the recovery is interrupted, its partial work must
    /// not count as later than the log.
    pub(super) async fn write(self, request: Request) -> Result<Answer, RecoveryError> {
        Ok(self.execute(Request::Unmarked(request.into())).await?)
    }

    pub(super) async fn fetch<T>(self, query: Query<T>) -> Result<T, RecoveryError> {
        Ok(changes::fetch(&self, query).await?)
    }

    pub(super) fn report(self, event: Event<'_>) {
        self.driver.report(event);
    }
}

impl changes::Source for Io<'_> {
    fn ask(&self, request: Request) -> BoxFuture<'_, Result<Answer, CatalogFailure>> {
        Box::pin(self.execute(request))
    }

    /// Entries that come from the catalog need no encrypted access key, because the catalog has the key itself.
    fn seal(&self, _: AccessKey) -> BoxFuture<'_, Option<String>> {
        Box::pin(core::future::ready(None))
    }
}
