//! Lists objects.

use alloc::vec::Vec;

use super::buckets::no_such_bucket;
use super::{Reply, Service, answer};
use crate::catalog::listing::{ListQuery, TaggedPage};
use crate::catalog::query;
use crate::object::Bucket;
use crate::s3::answer::{ListedObject, Page};
use crate::s3::call::ListObjects;
use crate::s3::error::S3Error;

impl Service {
    pub(super) async fn list_objects(&self, bucket: &Bucket, list: &ListObjects) -> Result<Reply, S3Error> {
        let Some(query) = list.query(bucket) else {
            self.require_bucket(bucket).await?;
            let page = Page { entries: &[], prefixes: &[], next: None };
            return Ok(answer::xml(list.answer(bucket, &self.owner, &page)));
        };
        let tagged = self.list(query).await?.ok_or_else(|| no_such_bucket(bucket))?;
        let now = self.host.time_of_day();
        let entries: Vec<_> = tagged
            .contents()
            .map(|(object, content)| ListedObject {
                key: object.key.as_str(),
                last_modified: object.written.min(now),
                etag: content.s3_tag,
                size_bytes: object.size_bytes,
                checksum: None,
                storage_class: content.storage_class,
            })
            .collect();
        let page = Page { entries: &entries, prefixes: &tagged.page.prefixes, next: tagged.page.next.as_deref() };
        Ok(answer::xml(list.answer(bucket, &self.owner, &page)))
    }

    /// A page of a listing. `None` if the bucket does not exist.
    pub(super) async fn list(&self, query: ListQuery) -> Result<Option<TaggedPage>, S3Error> {
        self.query(query::list(query)).await
    }
}
