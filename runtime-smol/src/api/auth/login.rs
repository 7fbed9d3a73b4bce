//! Reads the proof that a client of the plain interface sends, and answers if the core does not accept it.

use std::sync::Arc;

use http_types::StatusCode;
use lode_core::refusal::Refusal;
use lode_core::resource::access::BasicLogin;
use lode_core::resource::console::{SESSION_HEADER, Session, SessionError};
use lode_core::s3::access::AccessKey;
use lode_core::s3::error::{ErrorCode, S3Error};
use lode_core::s3::service::{Entrance, Login, Proof, Request};
use lode_core::s3::signature::{CHANGED_PART, Claim, seems_proxied};

use super::Auth;
use crate::api::node::Node;
use crate::clock::time_of_day;
use crate::engine::Engine;
use crate::http::server::{Exchange, HeadCopy, Noted};
use crate::reply::Reply;
use crate::served::{KEY_MISSING, KEY_REFUSED};

/// Says to browsers and other programs how to send a key.
const CHALLENGE: &str = "Basic realm=\"Lode\", charset=\"UTF-8\"";

/// Browsers do not know this one, so they leave the question for the key to the console.
const CHALLENGE_OF_CONSOLE: &str = "Session realm=\"Lode\"";

const WRONG: &str = "the access key is unknown or disabled, or its secret is wrong";

impl Auth {
    /// Checks the header `Authorization`.
    ///
    /// # Errors
    /// Returns the answer for the client if it has sent no key or a wrong one, or if the catalog does not answer.
    pub(super) async fn log_in(&self, exchange: &Exchange, request: &Request<'_>) -> Result<Login, Box<Reply>> {
        let Some(authorization) = exchange.header("authorization") else {
            let message =
                "this needs an access key: send its id and secret as user name and password (curl: --user ID:SECRET)";
            return Err(unauthorized(KEY_MISSING, message, CHALLENGE));
        };
        if let Some(login) = BasicLogin::read(authorization) {
            let outcome = self.service.authenticate(request, Proof::Password(&login)).await;
            return self.conclude(exchange, request, outcome, WRONG, CHALLENGE).await;
        }
        let outcome = match Claim::read(&request.head, &[], time_of_day()) {
            Ok(Some(claim)) => self.service.authenticate(request, Proof::Signature(&claim)).await,
            Ok(None) => Err(ErrorCode::AccessDenied.into()),
            Err(error) => Err(error),
        };
        let is_wrong = |error: &S3Error| {
            matches!(error.code(), ErrorCode::SignatureDoesNotMatch | ErrorCode::InvalidAccessKeyId)
                && error.detail(CHANGED_PART).is_none()
        };
        let message = match &outcome {
            Ok(_) => String::new(),
            Err(error) if !is_wrong(error) => error.message().to_owned(),
            Err(_) if seems_proxied(&request.head) => format!(
                "{WRONG}; or a proxy has changed the host, the path, the method or a header after the request was signed"
            ),
            Err(_) => WRONG.to_owned(),
        };
        self.conclude(exchange, request, outcome, &message, CHALLENGE).await
    }

    /// Checks what was typed into the form of the console.
    ///
    /// # Errors
    /// As for [`log_in`](Self::log_in).
    pub(in crate::api) async fn log_in_with(
        &self,
        exchange: &Exchange,
        login: &BasicLogin,
    ) -> Result<Arc<AccessKey>, Box<Reply>> {
        let head = HeadCopy::of(exchange);
        let request = head.request(&[], Entrance::Plain);
        let outcome = self.service.authenticate(&request, Proof::Password(login)).await;
        Ok(self.conclude(exchange, &request, outcome, WRONG, CHALLENGE_OF_CONSOLE).await?.key)
    }

    /// Checks the session of the console that the request has.
    ///
    /// # Errors
    /// As for [`log_in`](Self::log_in).
    pub(super) async fn resume(&self, exchange: &Exchange, request: &Request<'_>) -> Result<Login, Box<Reply>> {
        // Other programs on this host may have set cookies beyond ASCII.
        let cookies = request.head.headers.iter().filter(|(name, _)| *name == "cookie");
        let cookies = cookies.map(|(_, value)| *value).collect::<Vec<_>>().join(&b';');
        let missing = |error: SessionError| unauthorized(KEY_MISSING, &error.to_string(), CHALLENGE_OF_CONSOLE);
        let in_target = || Session::in_target(request.head.target);
        let session = exchange.header(SESSION_HEADER).map_or_else(in_target, str::parse).map_err(missing)?;
        session.check(time_of_day(), &cookies).map_err(missing)?;
        let outcome = self.service.authenticate(request, Proof::Session(&session, &cookies)).await;
        let message = "the key of this session was disabled, deleted or changed";
        self.conclude(exchange, request, outcome, message, CHALLENGE_OF_CONSOLE).await
    }

    /// Notes whose request this is, or returns the answer to a failed login, with this message.
    async fn conclude(
        &self,
        exchange: &Exchange,
        request: &Request<'_>,
        outcome: Result<Login, S3Error>,
        message: &str,
        challenge: &str,
    ) -> Result<Login, Box<Reply>> {
        match outcome {
            Ok(login) => {
                note_login(&self.engine, exchange.noted(), &login.key, login.is_root);
                Ok(login)
            }
            Err(error) if error.code() == ErrorCode::ServiceUnavailable => {
                let reason = "it has the access keys and does not answer".to_owned();
                Err(Reply::refusal(&Refusal::CatalogUnavailable { reason }).into())
            }
            Err(_) => {
                self.service.slow_down(request).await;
                Err(unauthorized(KEY_REFUSED, message, challenge))
            }
        }
    }
}

/// Notes that the client has proven to have this key, on either interface.
pub(in crate::api) fn note_login(engine: &Engine<Node>, noted: &Noted, key: &Arc<AccessKey>, is_root: bool) {
    noted.note_login(key, is_root);
    if engine.own.audit.is_some() {
        noted.note_client(if is_root { "root" } else { key.id.as_str() });
    }
}

fn unauthorized(code: &'static str, message: &str, challenge: &str) -> Box<Reply> {
    Reply::error(StatusCode::Unauthorized, code, message).header("www-authenticate", challenge).into()
}
