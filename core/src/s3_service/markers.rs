//! Migrates multipart uploads that earlier releases have begun.
//!
//! Those releases recorded an upload as a [marker object](crate::catalog::uploads::marker). When a request needs such an upload,
//! the upload is *adopted*: it gets a row in the catalog.
//!
//! These markers have nothing to do with delete markers. A marker's content names the *target*: the object that the upload will
//! create.

use futures_util::future::try_join_all;

use super::copy::head_only;
use super::uploads::AT_A_TIME;
use super::{Event, Service, Source};
use crate::catalog::listing::{Listed, MAX_PAGE};
use crate::catalog::query;
use crate::catalog::uploads::marker::{Adoption, target_in};
use crate::catalog::uploads::of_bucket::BucketOfUpload;
use crate::object::{Bucket, Key, ObjectPath};
use crate::s3::error::{ErrorCode, S3Error};

impl Service {
    /// Gives the upload to this object a row, if there is a marker with this key.
    pub(super) async fn adopt(&self, marker: Key, target: ObjectPath) -> Result<(), S3Error> {
        let mut next = Some(Adoption::new(marker, Some(target)));
        while let Some(adoption) = next {
            let answer = self.ask_catalog(adoption.request()).await?;
            next = adoption.answered(answer);
        }
        Ok(())
    }

    /// Gives all uploads to this bucket a row. That is one request if there are no markers.
    pub(super) async fn adopt_all(&self, bucket: &Bucket) -> Result<(), S3Error> {
        let mut after = None;
        loop {
            let page = self.query(query::markers(after, MAX_PAGE)).await?;
            for some in page.objects.chunks(AT_A_TIME) {
                try_join_all(some.iter().map(|marker| self.adopt_listed(marker, bucket))).await?;
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn adopt_listed(&self, marker: &Listed, bucket: &Bucket) -> Result<(), S3Error> {
        let path = ObjectPath { bucket: Bucket::uploads(), key: marker.key.clone() };
        let head = match self.read_head(path.clone(), None, head_only()).await {
            Err(error) if error.code() == ErrorCode::NoSuchKey => return Ok(()),
            head => head?,
        };
        if BucketOfUpload::read(head.metadata.properties()).is_some_and(|begun_in| begun_in.name() != bucket) {
            return Ok(());
        }
        let content = self.host.read(Source::version(path, head.version, marker.size_bytes)).await;
        // Skip an unreadable marker instead of failing. Only its content names the object, which is needed to abort the upload,
        // so the failure would be permanent if all copies are lost.
        let Some(target) = content.ok().and_then(|content| target_in(&content)) else {
            self.host.report(Event::UploadUnreadable(&marker.key));
            return Ok(());
        };
        self.adopt(marker.key.clone(), target).await
    }
}
