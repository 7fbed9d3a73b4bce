//! Tells browsers which web pages can use a bucket.

use http_types::StatusCode;
use http_types::headers::ORIGIN;
use lode_core::s3::call::{BucketSetting, S3Call};
use lode_core::s3::cors::{CrossOrigin, VARY};
use lode_core::s3::error::{ErrorCode, S3Error};

use super::answer;
use super::head::with_head;
use super::service::Service;
use super::settings::KnownSettings;
use crate::http::server::{Exchange, ResponseHead};
use crate::reply::Reply;

impl Service {
    /// Answers a preflight request, with which a browser asks whether a page may send a request.
    ///
    /// # Errors
    /// If it may not, or if the catalog fails.
    pub(super) async fn preflight(&self, exchange: &Exchange) -> Result<Reply, S3Error> {
        let bucket = with_head(exchange, |head| {
            CrossOrigin::preflight(head)?;
            S3Call::bucket_named_in(head, &self.domains())
        })?;
        let refused = || S3Error::from(ErrorCode::AccessForbidden);
        let has_no_rules = || refused().with_message("CORSResponse: CORS is not enabled for this bucket.");
        let settings = self.settings(&bucket.ok_or_else(has_no_rules)?).await?;
        let rules = settings.cors().ok_or_else(has_no_rules)?;
        let allowed = with_head(exchange, |head| CrossOrigin::preflight(head).map(|request| rules.allow(&request)))?;
        let headers = allowed.ok_or_else(refused)?;
        Ok(headers.iter().fold(answer::empty(200), |reply, (name, value)| reply.header(name, value)))
    }

    /// Lets the browser show the response to the page, whatever it will be, if the rules of the bucket allow that.
    pub(super) async fn allow_origin(&self, exchange: &mut Exchange) {
        // A request without a valid bucket is refused later, with the reason.
        let Ok(Some(bucket)) = with_head(exchange, |head| S3Call::bucket_named_in(head, &self.domains())) else {
            return;
        };
        let Ok(settings) = self.settings(&bucket).await else { return };
        let Some(rules) = settings.cors() else { return };
        let allowed = with_head(exchange, |head| rules.allow(&CrossOrigin::read(head)?));
        let headers = allowed.unwrap_or_else(|| vec![(VARY.0, VARY.1.to_owned())]);
        let head = ResponseHead::new(StatusCode::Ok);
        exchange.add_to_answer(headers.iter().fold(head, |head, (name, value)| head.header(name, value)));
    }

    pub(super) fn domains(&self) -> Vec<&str> {
        self.domains.iter().map(String::as_str).collect()
    }
}

/// Whether a browser has sent this request for a page of another origin. Some browsers also send this header for pages
/// of the same origin.
pub(super) fn has_origin(exchange: &Exchange) -> bool {
    exchange.headers().get(ORIGIN).is_some()
}

/// Tells caches that pages of other origins get other headers. Without that, a browser that has loaded an image for one
/// page could not use it on another. If the request has an origin, [`Service::allow_origin`] has done so.
pub(super) fn vary(exchange: &mut Exchange, settings: &KnownSettings) {
    if !has_origin(exchange) && settings.get(BucketSetting::Cors.name()).is_some() {
        exchange.add_to_answer(ResponseHead::new(StatusCode::Ok).header(VARY.0, VARY.1));
    }
}
