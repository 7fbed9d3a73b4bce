//! Lists objects.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::auth::Client;
use super::buckets::no_such_bucket;
use super::policy::Details;
use super::{Context, Reply, Request, Service, answer, listed_metadata};
use crate::catalog::listing::{ListQuery, TaggedPage};
use crate::catalog::query;
use crate::object::Bucket;
use crate::s3::answer::{ListedObject, Page};
use crate::s3::call::{BucketOperation, Call, ListObjects, ListStart};
use crate::s3::error::S3Error;
use crate::s3::request::RequestHead;

/// The call that lists all keys with this prefix.
pub(super) fn listing_of(bucket: &Bucket, prefix: &str) -> Call {
    let list = ListObjects {
        prefix: prefix.into(),
        delimiter: None,
        start: ListStart::V2 { start_after: None, continuation: None },
        fetch_owner: false,
        max_keys: 1000,
        url_encoded: false,
    };
    Call::Bucket { bucket: bucket.clone(), call: BucketOperation::List(list) }
}

/// Makes a request look like a listing with the parameter `prefix`. Policies see a listing's prefix only if its query has that
/// parameter.
pub(super) const fn with_prefix<'a>(request: &Request<'a>) -> Request<'a> {
    Request { head: RequestHead { method: "GET", target: b"/?prefix", ..request.head }, ..*request }
}

impl Service {
    pub(super) async fn list_objects(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        list: &ListObjects,
    ) -> Result<Reply, S3Error> {
        // For a point-in-time view, `bucket` is an internal name. The response must repeat the name that the client has sent.
        let name = self.name_for_client(cx.request, bucket);
        let Some(query) = list.query(bucket) else {
            self.require_bucket(bucket).await?;
            let page = Page { entries: &[], prefixes: &[], next: None };
            return Ok(answer::xml(list.answer(&name, &self.owner, &page)));
        };
        // `tagged` is the page with each object's ETag and storage class. `origins` says for each whether it has an origin.
        let (tagged, origins) =
            self.query(query::origins::list_objects(query)).await?.ok_or_else(|| no_such_bucket(bucket))?;
        let mut metadata = Vec::new();
        if listed_metadata::is_wanted(cx.request) {
            let entries = tagged.page.objects.iter().map(|object| listed_metadata::Entry {
                key: &object.key,
                version: object.version,
                id: None,
            });
            metadata = Box::pin(self.listed_metadata(cx.request, cx.client, bucket, entries.collect())).await?;
        }
        let now = self.host.time_of_day();
        let entries: Vec<_> = tagged
            .contents()
            .enumerate()
            .map(|(at, (object, content))| ListedObject {
                key: object.key.as_str(),
                // An imported or replicated object keeps its original time. No other time is shown in the future.
                last_modified: if origins.get(at) == Some(&true) { object.written } else { object.written.min(now) },
                etag: content.s3_tag,
                size_bytes: object.size_bytes,
                checksum: None,
                storage_class: content.storage_class,
            })
            .collect();
        let page = Page { entries: &entries, prefixes: &tagged.page.prefixes, next: tagged.page.next.as_deref() };
        Ok(answer::xml(list.answer_with(&name, &self.owner, &page, &metadata, &origins)))
    }

    /// Checks that the client could list all keys with this prefix.
    pub(super) async fn may_list(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        bucket: &Bucket,
        prefix: &str,
    ) -> Result<(), S3Error> {
        self.check_call(&with_prefix(request), client, &listing_of(bucket, prefix), Details::Head, None).await.map(drop)
    }

    /// A page of a listing. `None` if the bucket does not exist.
    pub(super) async fn list(&self, query: ListQuery) -> Result<Option<TaggedPage>, S3Error> {
        self.query(query::list(query)).await
    }
}
