//! `GET /buckets?sizes`: how much each bucket holds and may hold.

use std::time::Duration;

use http_types::StatusCode;
use lode_core::api_server::messages::versions::VersionOperation;
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use lode_core::object::Bucket;
use lode_core::s3_service::{BucketUsage, Service};
use serde::Serialize;

use crate::api::bucket_figures::{finish_counting, of_users};
use crate::api::node::Node;
use crate::api::replies::{reply_of, reply_of_catalog};
use crate::api::versions::ask;
use crate::node::engine::Engine;
use crate::node::reply::Reply;

#[derive(Serialize)]
struct Sizes {
    /// Whether the numbers are not known yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    counting: bool,
    buckets: Vec<Row>,
}

/// See [`BucketUsage`].
#[derive(Serialize)]
struct Row {
    name: String,
    objects: u64,
    versions: u64,
    uploads: u64,
    bytes: u64,
    upload_bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    quota: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    estimated: bool,
}

pub(super) async fn answer(engine: &Engine<Node>, service: &Service) -> Reply {
    let asked = ask(engine, VersionOperation::ask_catalog(Request::Bucket(BucketRequest::Sizes))).await;
    let sizes = match asked.into_catalog_answer() {
        Ok(Answer::Bucket(BucketAnswer::Sizes(Some(sizes)))) => sizes,
        Ok(Answer::Bucket(BucketAnswer::Sizes(None))) => {
            return Reply::json(StatusCode::Ok, &Sizes { counting: true, buckets: Vec::new() });
        }
        Ok(other) => return reply_of_catalog(other),
        Err(response) => return reply_of(*response),
    };
    let usage = match service.usage_of(of_users(sizes), Duration::ZERO).await {
        Ok(usage) => usage,
        Err(error) => return Reply::error(StatusCode::ServiceUnavailable, "catalog_unavailable", error.message()),
    };
    if usage.values().any(|bucket| bucket.is_estimate) {
        finish_counting(engine, service);
    }
    let buckets = usage.iter().map(|(bucket, usage)| Row::new(bucket, usage)).collect();
    Reply::json(StatusCode::Ok, &Sizes { counting: false, buckets })
}

impl Row {
    fn new(bucket: &Bucket, usage: &BucketUsage) -> Self {
        Self {
            name: bucket.to_string(),
            objects: usage.objects,
            versions: usage.versions,
            uploads: usage.uploads,
            bytes: usage.bytes,
            upload_bytes: usage.upload_bytes,
            quota: usage.quota_bytes,
            estimated: usage.is_estimate,
        }
    }
}
