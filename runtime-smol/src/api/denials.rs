//! What the policy of the bucket `objects` denies. The plain interface respects that, too: otherwise it would be a way
//! around the policy.
//!
//! The [door](super::door) asks the catalog every three seconds for the settings of this bucket, so that requests need not
//! wait for them. Only before the first answer they do.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use http_types::StatusCode;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{VersionOperation, VersionResponse};
use lode_core::catalog::BucketSettings;
use lode_core::refusal::Refusal;
use lode_core::resource::s3_call::with_s3_head;
use lode_core::s3::access::{AccessKey, BucketGuard, Need, RequestContext, SignaturePlace, Signer};
use lode_core::s3::call::S3Call;
use lode_core::s3::kept;
use lode_core::s3::request::RequestHead;
use lode_core::s3::tags::Tags;
use lode_core::select::Selection;

use super::node::Node;
use super::versions::ask;
use crate::clock::time_of_day;
use crate::engine::Engine;
use crate::http::server::Exchange;
use crate::reply::Reply;
use crate::s3::with_head;

/// What is known about the policy.
#[derive(Default)]
pub(super) struct Denials {
    /// Whether it is known that the policy denies nothing. Most buckets have none, and then requests look at nothing else.
    are_excluded: AtomicBool,
    latest: Mutex<Latest>,
}

#[derive(Default)]
struct Latest {
    guard: Option<Arc<BucketGuard>>,
    /// When the question was sent that brought this answer.
    since: Option<Instant>,
}

impl Denials {
    /// The catalog has answered a question that was sent at `asked`. The answer to the latest question counts.
    pub(super) fn learned(&self, asked: Instant, settings: Option<&BucketSettings>) {
        let guard = settings.map(BucketGuard::of).filter(BucketGuard::can_deny).map(Arc::new);
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        if latest.since.is_none_or(|since| since <= asked) {
            self.are_excluded.store(guard.is_none(), Ordering::Relaxed);
            *latest = Latest { guard, since: Some(asked) };
        }
    }

    pub(super) fn are_possible(&self) -> bool {
        !self.are_excluded.load(Ordering::Relaxed)
    }

    /// Whether the catalog has answered once.
    pub(super) fn are_known(&self) -> bool {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner).since.is_some()
    }

    /// Decides about a request of a client with this key, which would be this call on the S3 interface.
    ///
    /// # Errors
    /// Returns the answer for the client if the policy denies the request, or depends on something that cannot be read now.
    pub(super) async fn check(
        &self,
        engine: &Engine<Node>,
        exchange: &Exchange,
        call: &S3Call,
        key: Option<(&AccessKey, bool)>,
    ) -> Result<(), Box<Reply>> {
        let guard = self.latest.lock().unwrap_or_else(PoisonError::into_inner).guard.clone();
        let Some(guard) = guard else { return Ok(()) };
        let Some(need) = Need::of(call) else { return Ok(()) };
        let tags = if guard.asks_for_tags(&need) {
            tags_of(engine, &need).await.map_err(|refusal| Reply::refusal(&refusal))?
        } else {
            None
        };
        let signer = key.map(|(key, is_root)| {
            let place = SignaturePlace::Header;
            Signer { key: &key.id, is_root, place, is_version_2: false }
        });
        let decide = |head: &RequestHead<'_>| {
            let context = RequestContext {
                head,
                signer,
                address: exchange.client_address(),
                tls: exchange.client_tls(),
                now: time_of_day(),
                existing_tags: tags.as_ref(),
                existing_acl: None,
                new_tags: None,
                new_lock: None,
            };
            guard.denies(&need, &context)
        };
        if !with_head(exchange, |head| with_s3_head(head, decide)) {
            return Ok(());
        }
        Err(Reply::error(StatusCode::Forbidden, "denied_by_policy", "the policy of the bucket objects denies this")
            .into())
    }
}

/// The tags of the object that a request is about, if there is one.
///
/// # Errors
/// If that is unknown. The request itself may still succeed, so the policy must not be passed over.
async fn tags_of(engine: &Engine<Node>, need: &Need<'_>) -> Result<Option<Tags>, Refusal> {
    let Some((path, version)) = need.object() else { return Ok(None) };
    let version = version.and_then(|id| id.number().ok());
    let selection = Selection { head_only: true, ..Selection::default() };
    match ask(engine, VersionOperation::Get { path, version, selection }, None).await {
        ApiResponse::Version(VersionResponse::Head(head)) => Ok(Some(kept::tags(head.metadata.properties()))),
        ApiResponse::Refused(Refusal::NotFound | Refusal::NoSuchVersion) => Ok(None),
        ApiResponse::Refused(refusal) => Err(refusal),
        ApiResponse::Version(_)
        | ApiResponse::Stored { .. }
        | ApiResponse::Removed
        | ApiResponse::Located(_)
        | ApiResponse::AllLocated { .. } => unreachable!("this reads the head of an object"),
    }
}
