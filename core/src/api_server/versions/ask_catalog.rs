//! Passes a client's request to the catalog.
//!
//! A bucket with many deleted objects is itself deleted in steps. While the catalog answers that one step is done
//! ([`CatalogAnswer::BucketShrunk`](crate::catalog::CatalogAnswer::BucketShrunk)), it is asked for the next one.

use alloc::boxed::Box;

use super::super::context::Context;
use super::super::messages::versions::VersionResponse;
use super::context::refusal_of;
use crate::base::id::RequestId;
use crate::catalog::history::HistoryRequest;
use crate::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use crate::catalog::{CatalogFailure, SettingName, SettingValue};
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Retention};
use crate::redundancy::erasure::Settings;

/// A request that only asks the catalog.
#[derive(Debug, Clone)]
pub(in super::super) struct AskCatalog {
    request: RequestId,
    /// The bucket to delete, if that is the request.
    deletes: Option<Bucket>,
    /// The setting of redundancy to store, if that is the request.
    sets: Option<(Bucket, SettingName, Option<SettingValue>)>,
    /// Whether the request changes the redundancy in a way that only the catalog can tell.
    outdates_settings: bool,
    /// What to ask instead if the catalog is that of another program, and knows no origins.
    plain: Option<Box<Request>>,
}

impl AskCatalog {
    pub(in super::super) fn begin(request: RequestId, what: Request, context: &mut Context<'_>) -> Self {
        let deletes =
            if let Request::Bucket(BucketRequest::Delete { bucket }) = &what { Some(bucket.clone()) } else { None };
        let sets = if let Request::Bucket(BucketRequest::SetSetting { bucket, name, value }) = &what {
            Settings::is_name(name.as_str()).then(|| (bucket.clone(), name.clone(), value.clone()))
        } else {
            None
        };
        let outdates_settings = matches!(what.as_history(), Some(HistoryRequest::SetRedundancy(_)));
        let plain = what.as_origins().map(|request| request.plain().into());
        context.ask_catalog(request, what);
        Self { request, deletes, sets, outdates_settings, plain }
    }

    /// Creates a request that is refused before the catalog is asked.
    pub(in super::super) fn refused(request: RequestId, refusal: Refusal, context: &mut Context<'_>) -> Self {
        context.refuse(request, refusal);
        Self { request, deletes: None, sets: None, outdates_settings: false, plain: None }
    }

    /// Sets how many old versions a bucket keeps, if the bucket exists.
    pub(in super::super) fn set_bucket(
        request: RequestId,
        bucket: Bucket,
        retention: Retention,
        context: &mut Context<'_>,
    ) -> Self {
        // Catalogs from other providers may support only this request for the bucket `objects`, which always exists.
        if bucket == Bucket::objects() {
            return Self::begin(request, Request::Bucket(BucketRequest::CreateOrUpdate { bucket, retention }), context);
        }
        Self::begin(request, Request::Bucket(BucketRequest::SetRetention { bucket, retention }), context)
    }

    /// What this server reads or changes of the settings holds for its next write.
    fn note_redundancy(&self, answer: Option<&Answer>, context: &mut Context<'_>) {
        if let Some(Answer::Bucket(BucketAnswer::Redundancy(settings))) = answer {
            context.note_settings(settings.clone());
        }
        if self.outdates_settings {
            context.change_settings(|_| {});
        }
        let is_done = matches!(answer, Some(Answer::Done | Answer::Bucket(BucketAnswer::Deleted)));
        if let Some((bucket, name, value)) = &self.sets {
            context.change_settings(|settings| {
                if is_done {
                    settings.note(bucket, name.as_str(), value.as_ref().map_or("", SettingValue::as_str));
                }
            });
        }
        if let Some(bucket) = self.deletes.as_ref().filter(|_| is_done) {
            context.change_settings(|settings| {
                // With an undo window, the setting outlives its bucket.
                if !settings.protected.live.contains(bucket) {
                    settings.buckets.remove(bucket);
                }
            });
        }
    }

    /// The catalog has answered.
    pub(in super::super) fn catalog_answered(
        &mut self,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut Context<'_>,
    ) {
        if let (Some(plain), Ok(Answer::Done)) = (self.plain.take(), &outcome) {
            context.ask_catalog(self.request, *plain);
            return;
        }
        self.note_redundancy(outcome.as_ref().ok(), context);
        match (outcome, &self.deletes) {
            (Ok(Answer::Bucket(BucketAnswer::Shrunk)), Some(bucket)) => {
                context.ask_catalog(self.request, Request::Bucket(BucketRequest::Delete { bucket: bucket.clone() }));
            }
            (Ok(Answer::NoSuchBucket), None) => context.refuse(self.request, Refusal::NoSuchBucket),
            (Ok(Answer::Locked), _) => context.refuse(self.request, Refusal::Locked),
            (Ok(answer), _) => context.respond(self.request, VersionResponse::Catalog(answer.into())),
            (Err(failure), _) => context.refuse(self.request, refusal_of(failure)),
        }
    }
}
