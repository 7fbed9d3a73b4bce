//! Looks up the bucket before a write to any bucket other than `objects`. The bucket may not exist, or may be deleted
//! and created again while the body arrives. So a new object records when its bucket was created. It also records whether
//! the bucket keeps versions, and its default retention, for the case that the catalog is lost. The catalog itself decides
//! both at the commit.
//!
//! | state   | bucket exists                | no such bucket | catalog fails |
//! |---------|------------------------------|----------------|---------------|
//! | finding | → [`PutVersion`], as a write | 404            | 503           |

use alloc::string::ToString as _;

use super::super::context::Context;
use super::super::messages::versions::NewVersion;
use super::context::refusal_of_read;
use super::put::PutVersion;
use crate::catalog::{Bucket, BucketRecord, CatalogAnswer, CatalogFailure, CatalogRequest, ObjectPath};
use crate::conditions::Conditions;
use crate::id::RequestId;
use crate::refusal::Refusal;

/// A write whose bucket is being looked up.
#[derive(Debug, Clone)]
pub(in super::super) struct FindBucket {
    request: RequestId,
    write: Write,
}

/// The write to start afterwards.
#[derive(Debug, Clone)]
pub(in super::super) enum Write {
    Object(NewVersion),
    Tombstone {
        path: ObjectPath,
        conditions: Conditions,
        /// Whether to write it even if there is no object.
        marks: bool,
    },
}

impl Write {
    /// Whether the bucket must be looked up. The bucket `objects`, used by the plain interface, always exists.
    pub(in super::super) fn needs_its_bucket(&self) -> bool {
        *self.bucket() != Bucket::objects()
    }

    /// Starts the write.
    pub(in super::super) fn begin(self, request: RequestId, context: &mut Context<'_>) -> PutVersion {
        match self {
            Self::Object(new) => PutVersion::object(request, new, context),
            Self::Tombstone { path, conditions, marks } => {
                PutVersion::tombstone(request, path, conditions, marks, context)
            }
        }
    }

    const fn bucket(&self) -> &Bucket {
        match self {
            Self::Object(new) => &new.path.bucket,
            Self::Tombstone { path, .. } => &path.bucket,
        }
    }
}

impl FindBucket {
    /// Starts by asking the catalog for the bucket.
    pub(in super::super) fn begin(request: RequestId, write: Write, context: &mut Context<'_>) -> Self {
        context.ask_catalog(request, CatalogRequest::DescribeBuckets { bucket: Some(write.bucket().clone()) });
        Self { request, write }
    }

    /// The catalog has answered. Returns the started write, unless the request is refused.
    pub(in super::super) fn catalogued(
        &self,
        outcome: Result<CatalogAnswer, CatalogFailure>,
        context: &mut Context<'_>,
    ) -> Option<PutVersion> {
        let refusal = match outcome {
            Ok(CatalogAnswer::BucketRecords(buckets)) => match buckets.into_iter().next() {
                Some(bucket) => match self.write_to(&bucket) {
                    Ok(write) => return Some(write.begin(self.request, context)),
                    Err(refusal) => refusal,
                },
                None => Refusal::NoSuchBucket,
            },
            Err(failure) => refusal_of_read(failure),
            Ok(_) => unreachable!("the answer of the catalog fits the request"),
        };
        context.refuse(self.request, refusal);
        None
    }

    fn write_to(&self, bucket: &BucketRecord) -> Result<Write, Refusal> {
        let mut write = self.write.clone();
        if let Write::Object(new) = &mut write {
            let mut properties = new.metadata.properties().clone();
            if let Some(created) = bucket.created {
                let of_bucket = properties.of_bucket(created);
                properties = of_bucket.map_err(|error| Refusal::BrokenBody { reason: error.to_string() })?;
            }
            let mut properties = properties.with_versioning(bucket.rules().mark());
            let retained = bucket.lock.map_or(Ok(()), |lock| lock.add_default(&mut properties));
            retained.map_err(|error| Refusal::BrokenBody { reason: error.to_string() })?;
            new.metadata = core::mem::take(&mut new.metadata).with_properties(properties);
        }
        Ok(write)
    }
}
