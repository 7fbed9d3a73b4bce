//! Tells browsers which web pages can use a bucket.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::settings::KnownSettings;
use super::{Context, Exchange, Reply, Request, Service, answer};
use crate::s3::call::{BucketSetting, Call};
use crate::s3::cors::{CorsOrigins, CrossOrigin, VARY};
use crate::s3::error::{ErrorCode, S3Error};

/// What decides which pages can send a request.
enum Rules<'a> {
    /// The settings of a bucket that has rules.
    OfBucket(Arc<KnownSettings>),
    /// The origins that the server's configuration allows, for buckets without rules of their own.
    OfEndpoint(&'a CorsOrigins),
    /// There are no rules, so no page can.
    None,
}

impl Rules<'_> {
    fn allow(&self, request: &CrossOrigin<'_>) -> Option<Vec<(&'static str, String)>> {
        match self {
            Self::OfBucket(settings) => settings.cors()?.allow(request),
            Self::OfEndpoint(origins) => origins.allow(request),
            Self::None => None,
        }
    }
}

impl Service {
    /// Answers a preflight request, with which a browser asks whether a page may send a request.
    ///
    /// # Errors
    /// If it may not, or if the catalog fails.
    pub(super) async fn preflight(&self, request: &Request<'_>) -> Result<Reply, S3Error> {
        let asked = CrossOrigin::preflight(&request.head)?;
        let rules = self.rules_for(request).await?;
        let refused = || S3Error::from(ErrorCode::AccessForbidden);
        if matches!(rules, Rules::None) {
            return Err(refused().with_message("CORSResponse: CORS is not enabled for this bucket."));
        }
        let headers = rules.allow(&asked).ok_or_else(refused)?;
        Ok(headers.iter().fold(answer::empty(200), |reply, (name, value)| reply.header(name, value)))
    }

    /// Adds the CORS headers that let a web page read the response, even an error, if the rules allow that.
    /// [`handle`](Self::handle) does this by itself.
    pub async fn allow_origin(&self, request: &Request<'_>, exchange: &mut dyn Exchange) {
        if !has_origin(request) {
            return;
        }
        // A request without a valid bucket is refused later, with the reason.
        let Ok(rules @ (Rules::OfBucket(_) | Rules::OfEndpoint(_))) = self.rules_for(request).await else { return };
        match CrossOrigin::read(&request.head).and_then(|asked| rules.allow(&asked)) {
            Some(headers) => headers.iter().for_each(|(name, value)| exchange.add_header(name, value)),
            None => exchange.add_header(VARY.0, VARY.1),
        }
    }

    /// Returns the CORS rules of the bucket that the request names, or else the server's.
    ///
    /// The server's rules also apply if the bucket does not exist, so that a page can create it, or read why its request was
    /// refused. They do not apply while the catalog fails, because the bucket may have stricter rules.
    async fn rules_for(&self, request: &Request<'_>) -> Result<Rules<'_>, S3Error> {
        let of_endpoint =
            || (!self.config.cors_origins.is_empty()).then_some(Rules::OfEndpoint(&self.config.cors_origins));
        let bucket = match Call::bucket_named_in(&request.head, &self.domains()) {
            Ok(Some(bucket)) => bucket,
            Ok(None) => return Ok(of_endpoint().unwrap_or(Rules::None)),
            Err(error) => return of_endpoint().ok_or(error),
        };
        match self.settings(&bucket).await {
            Ok(settings) if settings.cors().is_some() => Ok(Rules::OfBucket(settings)),
            Ok(_) => Ok(of_endpoint().unwrap_or(Rules::None)),
            Err(error) if error.code() == ErrorCode::NoSuchBucket => of_endpoint().ok_or(error),
            Err(error) => Err(error),
        }
    }

    /// Tells caches that pages of other origins get other headers. Without that, a browser that has loaded an image for
    /// one page could not use it on another. If the request has an origin, [`Self::allow_origin`] has done so.
    pub(super) fn vary(&self, cx: &mut Context<'_>, settings: &KnownSettings) {
        let has_rules = !self.config.cors_origins.is_empty() || settings.get(BucketSetting::Cors.name()).is_some();
        if has_rules && !has_origin(cx.request) {
            cx.exchange.add_header(VARY.0, VARY.1);
        }
    }
}

/// Whether a browser has sent this request for a page of another origin. Some browsers also send this header for pages
/// of the same origin.
pub(super) fn has_origin(request: &Request<'_>) -> bool {
    request.header("origin").is_some()
}
