//! Authenticates a client of the HTTP API or the console, and words the message for a failed login.

mod sessions;

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use super::{Arrival, Login, Proof, Rejection, Request, Service};
use crate::http::refusal::Refusal;
use crate::routes::access::BasicLogin;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::signature::{CHANGED_PART, Claim, seems_proxied};

const MISSING_KEY_MESSAGE: &str =
    "this needs an access key: send its id and secret as user name and password (curl: --user ID:SECRET)";

const WRONG_KEY_MESSAGE: &str = "the access key is unknown or disabled, or its secret is wrong";

/// With Basic authentication, an ID may have this many colons. Each one costs a failed login another question to the catalog.
const MAX_COLONS_IN_ID: usize = 5;

/// How a client has tried to log in.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LoginMethod {
    AuthorizationHeader,
    ConsoleSession,
}

impl Service {
    /// Checks the header `Authorization`.
    pub(super) async fn log_in(&self, request: &Request<'_>, arrival: Arrival<'_>) -> Result<Login, Rejection> {
        let missing =
            || Rejection::Unauthorized { is_missing: true, is_session: false, message: MISSING_KEY_MESSAGE.to_owned() };
        let authorization = request.authorization().ok_or_else(missing)?;
        if let Some(login) = BasicLogin::read(authorization) {
            let outcome = Box::pin(self.authenticate_basic(request, login)).await;
            return self
                .accept_or_reject(request, outcome, WRONG_KEY_MESSAGE, LoginMethod::AuthorizationHeader)
                .await
                .inspect(arrival.note_login);
        }
        let outcome = match Claim::read_beside_token(&request.head, &[], self.host.time_of_day()) {
            Ok(Some(claim)) => self.authenticate(request, Proof::Signature(&claim)).await,
            Ok(None) => Err(ErrorCode::AccessDenied.into()),
            Err(error) => Err(error),
        };
        // With the detail `CHANGED_PART`, the secret is right but the request was changed, so the error keeps its own message.
        let is_wrong = |error: &S3Error| {
            matches!(error.code(), ErrorCode::SignatureDoesNotMatch | ErrorCode::InvalidAccessKeyId)
                && error.detail(CHANGED_PART).is_none()
        };
        let message = match &outcome {
            Ok(_) => String::new(),
            Err(error) if !is_wrong(error) => error.message().to_owned(),
            Err(_) if seems_proxied(&request.head) => format!(
                "{WRONG_KEY_MESSAGE}; or a proxy has changed the host, the path, the method or a header after the request was signed"
            ),
            Err(_) => WRONG_KEY_MESSAGE.to_owned(),
        };
        self.accept_or_reject(request, outcome, &message, LoginMethod::AuthorizationHeader)
            .await
            .inspect(arrival.note_login)
    }

    /// Both an ID and a secret can have colons, so this tries each way to split the header.
    async fn authenticate_basic(&self, request: &Request<'_>, mut login: BasicLogin) -> Result<Login, S3Error> {
        let mut error = S3Error::new(ErrorCode::SignatureDoesNotMatch);
        for _ in 0..=MAX_COLONS_IN_ID {
            match self.authenticate(request, Proof::Password(&login)).await {
                Ok(login) => return Ok(login),
                // While the catalog does not answer, a later split may still name a key that is known.
                Err(failure) if failure.code() == ErrorCode::ServiceUnavailable => error = failure,
                Err(_) => {}
            }
            let Some(next) = login.with_longer_id() else { break };
            login = next;
        }
        Err(error)
    }

    /// Checks what was typed into the form of the console.
    ///
    /// # Errors
    /// If the key is wrong, or if the catalog does not answer.
    #[doc(hidden)]
    pub async fn log_in_to_console(&self, request: &Request<'_>, login: &BasicLogin) -> Result<Login, Rejection> {
        let outcome = self.authenticate(request, Proof::Password(login)).await;
        self.accept_or_reject(request, outcome, WRONG_KEY_MESSAGE, LoginMethod::ConsoleSession).await
    }

    /// Passes a successful login on. A failed one is counted and rejected with this message, unless the catalog was unavailable.
    async fn accept_or_reject(
        &self,
        request: &Request<'_>,
        outcome: Result<Login, S3Error>,
        message: &str,
        method: LoginMethod,
    ) -> Result<Login, Rejection> {
        match outcome {
            Ok(login) => Ok(login),
            Err(error) if error.code() == ErrorCode::ServiceUnavailable => {
                let reason = "it does not answer, so the access key cannot be checked".to_owned();
                Err(Rejection::Undecided(Refusal::CatalogUnavailable { reason }))
            }
            Err(_) => {
                self.slow_down(request).await;
                let is_session = method == LoginMethod::ConsoleSession;
                Err(Rejection::Unauthorized { is_missing: false, is_session, message: message.to_owned() })
            }
        }
    }
}
