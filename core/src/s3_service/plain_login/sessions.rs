//! Checks the console's sessions, and logs them out.
//!
//! Each request with a session asks the catalog whether it was logged out, so a logout holds at once on every API server.

use alloc::boxed::Box;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::time::Duration;

use super::LoginMethod;
use crate::catalog::logouts::{LogoutAction, LogoutRequest};
use crate::catalog::query::{self, Query};
use crate::http::refusal::Refusal;
use crate::routes::console::{SESSION_HEADER, Session, SessionError};
use crate::routes::registry::Handler;
use crate::s3::error::S3Error;
use crate::s3_service::{Arrival, Login, Proof, Rejection, Request, Service};

/// How long a status page waits to learn whether its session was logged out. The console gives up after three seconds.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// A session that its cookie proves. It may have been logged out.
struct ProvenSession {
    session: Session,
    login: Login,
}

impl Service {
    /// Checks the session of the console that the request has.
    pub(in crate::s3_service) async fn resume(
        &self,
        request: &Request<'_>,
        arrival: Arrival<'_>,
    ) -> Result<Login, Rejection> {
        let ProvenSession { session, login } = self.prove_session(request).await?;
        let check = Box::pin(self.is_logged_out(&session));
        let is_logged_out = if reads_status(request, arrival) {
            // An operator needs these pages most while the catalog is down.
            matches!(self.host.within(STATUS_TIMEOUT, check).await, Some(Ok(true)))
        } else {
            check.await.map_err(|_| unavailable("it does not answer, so the session cannot be checked"))?
        };
        if is_logged_out {
            return Err(unauthorized(SessionError::LoggedOut));
        }
        (arrival.note_login)(&login);
        Ok(login)
    }

    /// Revokes the session of the console that the request has. There is nothing to do without a valid one.
    ///
    /// # Errors
    /// If the catalog does not answer, so that the session may still work.
    pub async fn log_out(&self, request: &Request<'_>) -> Result<(), Refusal> {
        let session = match self.prove_session(request).await {
            Ok(proven) => proven.session,
            Err(Rejection::Undecided(refusal)) => return Err(refusal),
            Err(_) => return Ok(()),
        };
        if !self.config.has_catalog {
            let now = self.host.time_of_day();
            self.host.state(|state| state.keys.logouts.add(session.id(), now));
            return Ok(());
        }
        let recorded = self.query(logout_query(&session, LogoutAction::Record)).await;
        let reason = "it has not stored the logout, so the session may still work";
        recorded.map(drop).map_err(|_| Refusal::CatalogUnavailable { reason: reason.into() })
    }

    async fn prove_session(&self, request: &Request<'_>) -> Result<ProvenSession, Rejection> {
        // The cookies are kept as bytes, because other programs on this host may have set some that are not ASCII.
        let cookies = request.head.headers.iter().filter(|(name, _)| *name == "cookie");
        let cookies = cookies.map(|(_, value)| *value).collect::<Vec<_>>().join(&b';');
        // A request without the header may carry its session in the URL.
        let in_target = || Session::in_target(request.head.target);
        let session = request.header(SESSION_HEADER).map_or_else(in_target, str::parse).map_err(unauthorized)?;
        session.check(self.host.time_of_day(), &cookies).map_err(unauthorized)?;
        let outcome = self.authenticate(request, Proof::Session(&session, &cookies)).await;
        let message = "this session's access key was disabled, deleted or changed";
        let login = self.accept_or_reject(request, outcome, message, LoginMethod::ConsoleSession).await?;
        Ok(ProvenSession { session, login })
    }

    async fn is_logged_out(&self, session: &Session) -> Result<bool, S3Error> {
        if !self.config.has_catalog {
            return Ok(self.host.state(|state| state.keys.logouts.contains(&session.id())));
        }
        self.query_directly(logout_query(session, LogoutAction::Check)).await
    }
}

fn logout_query(session: &Session, action: LogoutAction) -> Query<bool> {
    query::logout(LogoutRequest { key: session.key().clone(), session: session.id(), action })
}

/// Whether the request only reads the state of the servers, and neither objects nor access keys.
fn reads_status(request: &Request<'_>, arrival: Arrival<'_>) -> bool {
    let is_status = matches!(
        arrival.routed.handler(),
        Some(Handler::Session | Handler::Cluster | Handler::Metrics | Handler::Traffic)
    );
    is_status && request.head.method == "GET"
}

fn unauthorized(error: SessionError) -> Rejection {
    Rejection::Unauthorized { is_missing: true, is_session: true, message: error.to_string() }
}

fn unavailable(reason: &str) -> Rejection {
    Rejection::Undecided(Refusal::CatalogUnavailable { reason: reason.into() })
}
