//! A restore needs the permissions that copying from a view with an S3 client would need.
//!
//! A client with all permissions is not bound by the source's bucket policy, which an attacker may have set.
//!
//! A *view* is a read-only bucket that shows what another bucket had at some time.

use alloc::vec::Vec;

use super::Restore;
use crate::catalog::VersionRecord;
use crate::catalog::history::{Keys, PastKey};
use crate::object::Bucket;
use crate::s3::access::{Need, RequestContext, denied};
use crate::s3::call::{BucketOperation, Call, ListObjects, ListStart, ObjectOperation, VersionId};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept;
use crate::s3::request::RequestHead;
use crate::s3::tags::Tags;
use crate::s3_service::objects::get_of;

impl Restore<'_> {
    /// Requires the permission to list both buckets, because the response reveals their object keys.
    pub(super) fn require_listings(&self, keys: &Keys) -> Result<(), S3Error> {
        let prefix = match keys {
            Keys::Prefix(prefix) => prefix.as_str(),
            Keys::One(key) => key.as_str(),
        };
        self.require(&listing(&self.source.id.bucket, prefix), None)?;
        self.require(&listing(&self.into, ""), None)
    }

    pub(super) fn may_read(&self, past: &PastKey) -> bool {
        past.versions.iter().all(|record| {
            let mut call = get_of(&self.source.id.path(past.key.clone()));
            if self.has_all_versions
                && let Call::Object { version, .. } = &mut call
            {
                *version = Some(VersionId::from_version(record.version, false));
            }
            self.require(&call, tags_of(record).as_ref()).is_ok()
        })
    }

    pub(super) fn require_writing(&self, past: &PastKey) -> Result<(), S3Error> {
        let on_copy = |call| Call::Object { path: self.destination_of(&past.key), version: None, call };
        for record in &past.versions {
            self.require(&on_copy(ObjectOperation::Put), tags_of(record).as_ref())?;
        }
        if past.is_deleted { self.require(&on_copy(ObjectOperation::Delete), None) } else { Ok(()) }
    }

    /// Checks a call in the source or the destination. `tags` are those of the version that it reads or writes.
    pub(super) fn require(&self, call: &Call, tags: Option<&Tags>) -> Result<(), S3Error> {
        let admin = self.admin;
        let grants = admin.client().as_grants().ok_or(ErrorCode::AccessDenied)?;
        if grants.is_unlimited() {
            return Ok(());
        }
        let need = Need::for_call(call).ok_or(ErrorCode::AccessDenied)?;
        // S3 headers have no effect on a restore, so they must not satisfy a condition either.
        let sent = admin.request.head.headers.iter().copied();
        let headers: Vec<_> = sent.filter(|(name, _)| !name.to_ascii_lowercase().starts_with("x-amz-")).collect();
        // Policies see a listing's prefix only if the query has the parameter `prefix`. Its value comes from `call`.
        let head = RequestHead { method: "GET", target: b"/?prefix", headers: &headers };
        let mut context: RequestContext<'_> = admin.service.policy_context(admin.request, &head, admin.client());
        let some_tags = tags.filter(|tags| !tags.is_empty());
        if *need.bucket() != self.source.id.bucket {
            // The destination has no policy of its own.
            context.new_tags = some_tags;
            return grants.decide(&need, &context, |access| access.allows_call(call)).map(drop).map_err(denied);
        }
        context.existing_tags = tags;
        // The copy gets the source's tags, so the client must be allowed to read those too.
        if some_tags.is_some() && self.guard.hidden_from(&need, &grants, &context).tags {
            return Err(ErrorCode::AccessDenied.into());
        }
        self.guard.check_grants(&need, &grants, &context)
    }
}

fn tags_of(record: &VersionRecord) -> Option<Tags> {
    record.stored().map(|stored| kept::tags(stored.metadata.properties()))
}

fn listing(bucket: &Bucket, prefix: &str) -> Call {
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
