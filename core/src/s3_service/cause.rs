//! Attaches a [`Cause`] to each change, which says who made it. The catalog needs that for undo histories and event notifications.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

use super::{Login, Request, Service};
use crate::api_server::messages::versions::{NewVersion, VersionOperation};
use crate::catalog::history::{self};
use crate::catalog::interface::{self, VersionRequest};
use crate::catalog::{LockRequest, outbox};
use crate::http::conditions::Conditions;
use crate::object::event::{Cause, Source};
use crate::s3::call::{Call, ObjectOperation};

/// The user agent is truncated, because each queued event stores it.
const MAX_USER_AGENT_BYTES: usize = 512;

/// The cause of what this request changes.
pub(super) fn cause_of(request: &Request<'_>, login: Option<&Login>, source: Source) -> Arc<Cause> {
    // The id of the root key and the name from a provider may have any characters, but PostgreSQL stores no NUL.
    let storable = |text: &str| text.replace('\0', "?");
    let key = login.map(|login| &login.key);
    let user_agent = request.head.values("user-agent").next().unwrap_or_default();
    let user_agent = user_agent.get(..MAX_USER_AGENT_BYTES).unwrap_or(user_agent);
    Arc::new(Cause {
        source,
        user: key.and_then(|key| key.holder.as_ref()).map_or_else(String::new, |holder| storable(&holder.logged_name)),
        key: key.map_or_else(String::new, |key| storable(key.id.as_str())),
        address: request.address.to_canonical().to_string(),
        user_agent: storable(&String::from_utf8_lossy(user_agent)),
        request_id: request.id,
    })
}

pub(super) const fn source_of(call: &Call) -> Source {
    match call {
        Call::Object { call: ObjectOperation::Copy(_), .. } => Source::Copy,
        Call::Object { call: ObjectOperation::CompleteUpload { .. }, .. } => Source::Parts,
        Call::Object { .. } | Call::Bucket { .. } | Call::ListBuckets(_) => Source::Request,
    }
}

impl Service {
    /// Gives all changes of a service [for one write](Self::for_write) this cause.
    pub(super) fn caused_by(self, cause: Arc<Cause>) -> Self {
        Self { cause: Some(cause), ..self }
    }

    /// Adds the cause to an operation of the HTTP API. This has an effect only on the [writer](super::Admission::writer).
    #[doc(hidden)]
    pub fn attribute(&self, operation: &mut VersionOperation) {
        let removal = match operation {
            VersionOperation::Put(NewVersion { conditions, .. })
            | VersionOperation::Delete { conditions, .. }
            | VersionOperation::MarkDeleted { conditions, .. } => return self.attribute_commit(conditions),
            VersionOperation::Remove { path, version } => {
                interface::Request::Version(VersionRequest::Remove { path: path.clone(), version: *version })
            }
            VersionOperation::RemoveGoverned { path, version } => {
                interface::Request::Lock(LockRequest::Remove { path: path.clone(), version: *version })
            }
            VersionOperation::Get { .. }
            | VersionOperation::GetManifest { .. }
            | VersionOperation::GetFound { .. }
            | VersionOperation::Locate { .. }
            | VersionOperation::SetBucket { .. }
            | VersionOperation::AskCatalog(_) => return,
        };
        let removal = self.attributed(removal);
        // These operations have no field for a cause, so the equivalent catalog request takes their place.
        if removal.cause().is_some() {
            *operation = VersionOperation::ask_catalog(removal);
        }
    }

    /// Each commit gets its cause, because any bucket may have a listener.
    /// A listener is a client that receives events as a stream.
    pub(super) fn attribute_commit(&self, conditions: &mut Conditions) {
        if let Some(cause) = &self.cause {
            conditions.commit_options_mut().cause = Some(Arc::clone(cause));
        }
    }

    /// Wraps a change of a version in its cause. It does so only if the bucket has an undo window or event rules, or if there are
    /// listeners, because these show that the catalog understands such requests.
    pub(super) fn attributed(&self, request: interface::Request) -> interface::Request {
        let (interface::Request::Version(
            VersionRequest::Remove { path, .. } | VersionRequest::ChangeProperty { path, .. },
        )
        | interface::Request::Lock(LockRequest::Change { path, .. } | LockRequest::Remove { path, .. })) = &request
        else {
            return request;
        };
        let is_recorded = self.written.as_ref().is_some_and(|settings| {
            settings.record.bucket == path.bucket
                && [history::SETTING, outbox::SETTING].iter().any(|name| settings.get(name).is_some())
        });
        let has_listeners = || self.host.state(|state| state.targets.has_listeners || !state.listeners.is_empty());
        let Some(cause) = &self.cause else { return request };
        let needs_cause = is_recorded || (!path.bucket.is_hidden() && has_listeners());
        if needs_cause {
            interface::Request::Attributed { cause: Arc::clone(cause), request: Box::new(request) }
        } else {
            request
        }
    }
}
