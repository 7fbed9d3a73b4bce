//! Authorizes the requests to the HTTP API.
//!
//! A request must pass two checks. The client must have the permission that the route needs. And if the request is about an
//! object, the policy of the bucket `objects` must not deny the equivalent S3 call.

use alloc::borrow::ToOwned as _;

use super::Denial;
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::http::refusal::Refusal;
use crate::routes::access::Need as RouteNeed;
use crate::routes::registry::{Offer, Routed};
use crate::routes::s3_call::{equivalent_call, with_s3_head};
use crate::s3::access::{Grants, Need, RequestContext};
use crate::s3::kept;
use crate::s3::request::RequestHead;
use crate::s3::tags::Tags;
use crate::s3_service::auth::Client;
use crate::s3_service::copy::head_only;
use crate::s3_service::{Request, Service};

impl Service {
    /// A bucket policy grants nothing on the HTTP API. But what it denies is refused, or the HTTP API would be a way around it.
    pub(super) async fn check_route(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        need: Option<&RouteNeed>,
    ) -> Result<(), Denial> {
        if let Some((need, grants)) = need.zip(client.grants()) {
            self.check_route_of_member(request, client, grants, need).await?;
        } else if need.is_some_and(|need| !client.access().is_some_and(|access| need.is_met_by(access))) {
            return Err(Denial::Rights);
        }
        let Some(call) = equivalent_call(request.head.method, request.head.target) else { return Ok(()) };
        // A write has read the bucket's settings itself. Other requests use the policy that the server has cached.
        // `since` is `None` until that policy was loaded. `self.written` is set only for a write.
        let (since, guard) = self.host.state(|state| (state.objects.since, state.objects.guard.clone()));
        if self.written.is_none() && since.is_none() && self.config.has_catalog {
            let reason = "the bucket policy has not been loaded yet".to_owned();
            return Err(Denial::Undecided(Refusal::CatalogUnavailable { reason }));
        }
        let guard = match &self.written {
            Some(settings) => Some(settings.guard()).filter(|guard| guard.can_deny()),
            None => guard.as_deref(),
        };
        let Some((guard, need)) = guard.zip(Need::for_call(&call)) else { return Ok(()) };
        let tags = if guard.asks_for_tags(&need) {
            self.read_object_tags(&need).await.map_err(Denial::Undecided)?
        } else {
            None
        };
        let is_denied = with_s3_head(&request.head, |head| {
            let context = self.policy_context(request, head, client);
            guard.denies(&need, &RequestContext { existing_tags: tags.as_ref(), ..context })
        });
        if is_denied { Err(Denial::Policy) } else { Ok(()) }
    }

    /// For objects, the member's policies decide as they do in the S3 API. Changes by operators need unlimited permissions, because
    /// they can be used to hand out any permission.
    async fn check_route_of_member(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        grants: &Grants,
        need: &RouteNeed,
    ) -> Result<(), Denial> {
        let RequestHead { method, target, .. } = request.head;
        let may = |action| self.decide_globally(request, client, action).is_ok();
        let is_allowed = match (need, Routed::find(method, target, Offer::new(true, true)).name()) {
            (RouteNeed::Key, "metrics") => may("admin:Prometheus"),
            (RouteNeed::Nothing | RouteNeed::Key, _) => true,
            (RouteNeed::Operator, "cluster" | "traffic" | "redundancy") if matches!(method, "GET" | "HEAD") => {
                may("admin:ServerInfo")
            }
            (RouteNeed::Operator, _) => grants.is_unlimited(),
            (RouteNeed::Objects { .. }, _) => {
                let call = equivalent_call(method, target).ok_or(Denial::Rights)?;
                let call_need = Need::for_call(&call).ok_or(Denial::Rights)?;
                // Only the S3 API checks whether a backup key's write could destroy data.
                if grants.adds_only && call.writes() {
                    return Err(Denial::Rights);
                }
                let tags = if grants.asks_for_tags(&call) {
                    self.read_object_tags(&call_need).await.map_err(Denial::Undecided)?
                } else {
                    None
                };
                with_s3_head(&request.head, |head| {
                    let context =
                        RequestContext { existing_tags: tags.as_ref(), ..self.policy_context(request, head, client) };
                    grants.decide(&call_need, &context, |access| need.is_met_by(access)).is_ok()
                })
            }
        };
        if is_allowed { Ok(()) } else { Err(Denial::Rights) }
    }

    /// The tags of the object that a request to the HTTP API is about, if there is one.
    ///
    /// # Errors
    /// If that is unknown. The request itself may still succeed, so the policy must not be skipped.
    async fn read_object_tags(&self, need: &Need<'_>) -> Result<Option<Tags>, Refusal> {
        let Some((path, version)) = need.object() else { return Ok(None) };
        let version = version.and_then(|id| id.number().ok());
        match self.host.ask(VersionOperation::Get { path, version, selection: head_only() }).await {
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
}
