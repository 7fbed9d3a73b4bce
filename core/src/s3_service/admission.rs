//! Decides whether a request to the HTTP API (the *plain interface*) may proceed, before any of its body is read.
//!
//! The [key rule](KeyRule) says whether the client needs an access key. If so, the client is authenticated and authorized as for
//! S3.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;

use super::auth::Client;
use super::cause::cause_of;
use super::{Action, Denial, Login, Request, Service};
use crate::auth::access_key::AccessKey;
use crate::http::refusal::Refusal;
use crate::object::event::Source;
use crate::routes::access::rule::{Allowed, Purpose};
use crate::routes::access::{AccessResource, KeyRule, Need, refuses_other_pages};
use crate::routes::console::SESSION_HEADER;
use crate::routes::keys::{KeyChange, KeyResource};
use crate::routes::registry::{Right, Routed};
use crate::s3::request::RequestHead;
use crate::s3::signature::Payload;

/// How a request has come to the plain interface.
#[derive(Clone, Copy)]
pub struct Arrival<'a> {
    /// The route that the request's method and target have matched.
    pub routed: Routed,
    /// Whether this is the address of the console, which always requires a key.
    pub is_console: bool,
    /// See [`is_of_another_page`](crate::routes::access::is_of_another_page).
    pub is_of_another_page: bool,
    /// Called once the client is authenticated, even if its request is then denied.
    pub note_login: &'a (dyn Fn(&Login) + Sync),
}

/// A request to the plain interface that may go on.
#[derive(Default)]
#[non_exhaustive]
pub struct Admission {
    /// How the body must be checked, if the client was admitted by its key.
    pub payload: Option<Payload>,
    /// Whether browsers must sandbox the response. It may be a stored web page, which must not act with its reader's access key.
    pub is_sandboxed: bool,
    /// For a write of an object: the service with the settings that its bucket has now.
    pub writer: Option<Service>,
}

/// Why a request to the plain interface may not go on. Only our own drivers see this, and match it in full.
#[derive(Debug, Clone)]
pub enum Rejection {
    /// The client has sent no key or session (`is_missing`), or a wrong one. HTTP: 401.
    Unauthorized { is_missing: bool, is_session: bool, message: String },
    /// This key lacks the permission. HTTP: 403.
    Rights(Arc<AccessKey>),
    /// The policy of the bucket `objects` denies it. HTTP: 403.
    Policy,
    /// Temporary credentials would be used to grant permanent access. HTTP: 403.
    Expiring { message: String },
    /// A web page of another origin has sent it. HTTP: 403.
    OtherOrigin,
    /// The catalog cannot tell now whether it may go on.
    Undecided(Refusal),
}

impl Service {
    /// Whether [`admit_plain`](Self::admit_plain) lets this request in, whatever its headers are. This takes one look at the
    /// shared state, so a driver can skip that call for most reads.
    #[doc(hidden)]
    #[must_use]
    pub fn admits_at_once(&self, method: &str, routed: Routed, is_console: bool) -> bool {
        if is_console || self.config.is_key_required || routed.right() == Right::OperatorAlways {
            return false;
        }
        !self.config.has_catalog
            || (matches!(method, "GET" | "HEAD") && self.host.state(|state| state.objects.is_free()))
    }

    /// Decides about a request to the plain interface.
    ///
    /// # Errors
    /// If it may not go on.
    #[doc(hidden)]
    pub async fn admit_plain(&self, request: &Request<'_>, arrival: Arrival<'_>) -> Result<Admission, Rejection> {
        let Arrival { routed, is_console, is_of_another_page, .. } = arrival;
        let RequestHead { method, target, .. } = request.head;
        let right = routed.right();
        let has_session = is_console && (right == Right::Session || request.header(SESSION_HEADER).is_some());
        if (has_session || right == Right::OwnPage) && is_of_another_page {
            return Err(Rejection::OtherOrigin);
        }
        let need = routed.need(method, target);
        if need == Need::Nothing || self.admits_at_once(method, routed, is_console) {
            return Ok(Admission::default());
        }
        // The purpose decides who is admitted while the rule is uncertain, because the catalog has not answered or may be stale.
        let purpose = Purpose::classify(routed, method, target);
        let mut rule = if is_console { KeyRule::Closed } else { self.key_rule() };
        let mut catalog_failure = None;
        if matches!(rule, KeyRule::Unknown | KeyRule::Doubtful) && purpose != Purpose::Operating {
            match self.is_key_required().await {
                Ok(is_required) => rule = if is_required { KeyRule::Closed } else { KeyRule::Open },
                Err(refusal) => {
                    rule = self.key_rule();
                    catalog_failure = Some(refusal);
                }
            }
        }
        let allowed = purpose.allowed(rule);
        if is_of_another_page && need == Need::Operator && refuses_other_pages(method, allowed != Allowed::Anybody) {
            return Err(Rejection::OtherOrigin);
        }
        let has_credentials = request.authorization().is_some();
        let is_locked_out = allowed == Allowed::Nobody || (allowed == Allowed::Key && !has_credentials);
        // The store may well need no access key, so report the catalog's failure instead of asking for a key.
        if is_locked_out && let Some(failure) = catalog_failure {
            return Err(Rejection::Undecided(failure));
        }
        // Where a key is required, a client without one causes no work for the catalog.
        let mut writer = if allowed == Allowed::Anybody { self.writer(request).await? } else { None };
        let needs_key = allowed != Allowed::Anybody || writer.as_ref().is_some_and(Self::write_needs_key);
        let login = if needs_key {
            let login =
                if has_session { self.resume(request, arrival).await? } else { self.log_in(request, arrival).await? };
            if writer.is_none() {
                writer = self.writer(request).await?;
            }
            writer.as_ref().unwrap_or(self).decide(request, Some(&login), Some(&need)).await?;
            Some(login)
        } else {
            writer.as_ref().unwrap_or(self).decide_for_anybody(request, arrival).await?
        };
        if grants_lasting_access(method, target) {
            let checked = Client(login.as_ref()).require_permanent();
            checked.map_err(|error| Rejection::Expiring { message: error.message().into() })?;
        }
        // A request that changes an access key, the key rule or a bucket must not build on a stale catalog.
        if purpose == Purpose::Granting
            && !login.as_ref().is_some_and(|login| login.is_root)
            && let Err(failure) = self.confirm_catalog().await
            // The root key is exempt. If no access key was required, the client has not been authenticated yet.
            && (login.is_some() || !self.log_in(request, arrival).await.is_ok_and(|login| login.is_root))
        {
            return Err(Rejection::Undecided(failure));
        }
        let is_sandboxed = needs_key && matches!(need, Need::Objects { .. });
        let writer = writer.map(|writer| writer.caused_by(cause_of(request, login.as_ref(), Source::Request)));
        Ok(Admission { payload: login.map(|login| login.payload), is_sandboxed, writer })
    }

    /// The service for this request, if it writes an object.
    async fn writer(&self, request: &Request<'_>) -> Result<Option<Self>, Rejection> {
        self.for_plain_write(request).await.map_err(Rejection::Undecided)
    }

    /// Decides about a request that needs no key. Returns a login if the bucket policy has made one necessary.
    async fn decide_for_anybody(
        &self,
        request: &Request<'_>,
        arrival: Arrival<'_>,
    ) -> Result<Option<Login>, Rejection> {
        let Err(denied) = self.decide(request, None, None).await else { return Ok(None) };
        // The policy may deny this to everybody but one key.
        let login = self.log_in(request, arrival).await.map_err(|_| denied)?;
        self.decide(request, Some(&login), None).await.map(|()| Some(login))
    }

    /// Checks the client's permissions and the bucket policy. `need` is `None` if no key is required.
    async fn decide(&self, request: &Request<'_>, login: Option<&Login>, need: Option<&Need>) -> Result<(), Rejection> {
        let mut decided = self.authorize(request, login, Action::of_route(need)).await;
        if matches!(decided, Err(Denial::Undecided(_))) && self.objects_policy_can_deny().is_none() {
            // This call also loads the policy. If it fails, the second attempt stays undecided too.
            let _ = Box::pin(self.is_key_required()).await;
            decided = self.authorize(request, login, Action::of_route(need)).await;
        }
        decided.map(drop).map_err(|denial| match (denial, login) {
            (Denial::Undecided(refusal), _) => Rejection::Undecided(refusal),
            (Denial::Rights, Some(login)) => Rejection::Rights(Arc::clone(&login.key)),
            (Denial::Rights | Denial::Policy | Denial::S3(_), _) => Rejection::Policy,
        })
    }
}

/// Whether the request adds an access key, or lets everybody do so.
fn grants_lasting_access(method: &str, target: &[u8]) -> bool {
    let adds_key =
        || matches!(KeyResource::parse(target), Ok(Some(KeyResource::One { change: Some(KeyChange::Add { .. }), .. })));
    let opens = || AccessResource::parse(target) == Ok(Some(AccessResource { is_key_required: Some(false) }));
    method == "PUT" && (adds_key() || opens())
}
