//! The buckets in the plain interface: their list, their sizes, and the settings that S3 lacks.

mod sizes;

use std::collections::BTreeSet;

use futures::future::join_all;
use http_types::{Method, StatusCode};
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{VersionOperation, VersionResponse};
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use lode_core::catalog::{BucketSettings, QUOTA};
use lode_core::http::refusal::Refusal;
use lode_core::object::Bucket;
use lode_core::routes::versions::{VersionResource, VersionResourceError};
use lode_core::s3::access::{self, settings_for_public};
use lode_core::s3::call::BucketSetting;
use lode_core::s3_service::{Service, UnknownOutcome};

use super::node::Node;
use super::replies::reply_of_catalog;
use super::replies::{reply_of, reply_of_buckets};
use super::versions::ask;
use crate::http::server::Exchange;
use crate::node::engine::Engine;
use crate::node::reply::{Misunderstood, Reply};
use crate::node::request;

/// How many buckets are looked at concurrently.
const AT_A_TIME: usize = 32;

/// Answers a request about buckets.
///
/// # Errors
/// If the request is invalid.
pub(super) async fn answer(
    engine: &Engine<Node>,
    service: &Service,
    exchange: &Exchange,
) -> Result<Reply, Misunderstood> {
    let resource = VersionResource::parse(exchange.target().as_bytes())?.ok_or(Misunderstood::Path)?;
    let invalid = || Misunderstood::from(VersionResourceError::OldVersions);
    if exchange.method() == Method::Put {
        request::unconditional(exchange)?;
        // A body would be ignored.
        if exchange.body_bytes() != Some(0) {
            return Err(invalid());
        }
    }
    let operation = match resource {
        VersionResource::Buckets => return Ok(list(engine).await),
        VersionResource::BucketAccess { bucket, is_public } => return Ok(set_public(engine, bucket, is_public).await),
        VersionResource::BucketSizes => return Ok(sizes::answer(engine, service).await),
        VersionResource::Bucket { bucket, retention } => {
            VersionOperation::SetBucket { bucket, retention: retention.ok_or_else(invalid)? }
        }
        VersionResource::BucketQuota { bucket, quota_bytes } => {
            let value = quota_bytes.map(|bytes| bytes.to_string().parse()).transpose();
            let (Ok(name), Ok(value)) = (QUOTA.parse(), value) else { return Err(invalid()) };
            VersionOperation::ask_catalog(Request::Bucket(BucketRequest::SetSetting { bucket, name, value }))
        }
        VersionResource::Object { .. }
        | VersionResource::Locate { .. }
        | VersionResource::Versions { .. }
        | VersionResource::List(_) => return Err(Misunderstood::Path),
    };
    Ok(reply_of(ask(engine, operation).await))
}

/// All buckets, with what they keep, whether everybody may use them, and whether they are websites.
async fn list(engine: &Engine<Node>) -> Reply {
    let asked = ask(engine, VersionOperation::ask_catalog(Request::Bucket(BucketRequest::List))).await;
    let buckets = match asked.into_catalog_answer() {
        Ok(Answer::Bucket(BucketAnswer::Listed(buckets))) => buckets,
        Ok(other) => return reply_of_catalog(other),
        Err(response) => return reply_of(*response),
    };

    let (mut public, mut websites) = (BTreeSet::new(), BTreeSet::new());
    for some in buckets.chunks(AT_A_TIME) {
        for settings in join_all(some.iter().map(|(bucket, _)| settings_of(engine, bucket))).await {
            match settings {
                Ok(Some(settings)) => {
                    let bucket = &settings.record.bucket;
                    public.extend(access::is_public(&settings).then(|| bucket.clone()));
                    websites.extend(settings.get(BucketSetting::Website.name()).map(|_| bucket.clone()));
                }
                Ok(None) => {}
                Err(refused) => return reply_of(*refused),
            }
        }
    }
    reply_of_buckets(buckets, &public, &websites)
}

/// Lets clients without a key read the objects of a bucket, or do nothing.
async fn set_public(engine: &Engine<Node>, bucket: Bucket, is_public: bool) -> Reply {
    let changes = match settings_of(engine, &bucket).await {
        Ok(Some(settings)) => settings_for_public(&settings, is_public),
        Ok(None) => return Reply::refusal(&Refusal::NoSuchBucket),
        Err(refused) => return reply_of(*refused),
    };
    let unfit = |reason: &str| {
        let message = format!("change the settings of this bucket with an S3 client first: {reason}");
        Reply::error(StatusCode::Conflict, "unfit_policy", &message)
    };
    let changes = match changes {
        Ok(changes) => changes,
        Err(error) => return unfit(error.message()),
    };
    let done = ApiResponse::Version(VersionResponse::Catalog(Answer::Done.into()));
    for (step, (setting, text)) in changes.into_iter().enumerate() {
        let (Ok(name), Ok(value)) = (setting.name().parse(), text.map(|text| text.parse()).transpose()) else {
            return unfit("its policy is too long");
        };
        let what = Request::Bucket(BucketRequest::SetSetting { bucket: bucket.clone(), name, value });
        let answered = ask(engine, VersionOperation::ask_catalog(what)).await;
        if answered != done {
            return if step == 0 { reply_of(answered) } else { Reply::unknown_outcome(UnknownOutcome::InPart) };
        }
    }
    reply_of(done)
}

async fn settings_of(engine: &Engine<Node>, bucket: &Bucket) -> Result<Option<BucketSettings>, Box<ApiResponse>> {
    let what = Request::Bucket(BucketRequest::Settings { bucket: bucket.clone() });
    let answered = ask(engine, VersionOperation::ask_catalog(what)).await;
    let answer = answered.into_catalog_answer()?;
    let Answer::Bucket(BucketAnswer::Settings(settings)) = answer else {
        return Err(Box::new(ApiResponse::Version(VersionResponse::Catalog(answer.into()))));
    };
    Ok(settings)
}
