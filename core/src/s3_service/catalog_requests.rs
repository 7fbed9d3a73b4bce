//! Sends requests to the catalog, and writes the change log before a client learns of a change.

use super::{Service, answer};
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::catalog::changes::Watched;
use crate::catalog::history;
use crate::catalog::interface::{Answer, Request};
use crate::catalog::query::Query;
use crate::s3::error::S3Error;

impl Service {
    /// Sends a request to the catalog. If the change log must record the request, this waits for that, and fails with an unknown
    /// outcome if the log cannot be written.
    pub(super) async fn ask_catalog(&self, what: Request) -> Result<Answer, S3Error> {
        let is_logged = Watched::new(what.without_cause()).is_some() || history::is_change(&what);
        let answer = self.ask_machine(self.attributed(what)).await?;
        if is_logged {
            self.log_for_client().await?;
        }
        Ok(answer)
    }

    /// Like [`ask_catalog`](Self::ask_catalog), but returns the typed answer of the query.
    pub(super) async fn query<T>(&self, query: Query<T>) -> Result<T, S3Error> {
        let (request, reader) = query.into_parts();
        reader.read(self.ask_catalog(request).await?).map_err(|_| answer::unexpected())
    }

    /// Sends a request to the catalog through the state machine, without writing the change log.
    pub(super) async fn ask_machine(&self, what: Request) -> Result<Answer, S3Error> {
        match answer::unless_refused(self.host.ask(VersionOperation::ask_catalog(what)).await)? {
            VersionResponse::Catalog(answer) => Ok(answer.into()),
            VersionResponse::Written { .. }
            | VersionResponse::Deleted { .. }
            | VersionResponse::Removed
            | VersionResponse::Head(_)
            | VersionResponse::Pieces(_) => Err(answer::unexpected()),
        }
    }
}
