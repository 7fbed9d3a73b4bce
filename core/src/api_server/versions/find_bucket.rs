//! Looks up the bucket before a write to any bucket other than `objects`. The bucket may not exist, or may be deleted
//! and created again while the body arrives. So a new object records when its bucket was created. It also records whether
//! the bucket keeps versions, and its default retention, for the case that the catalog is lost. The catalog itself decides
//! both at the commit.
//!
//! The lookup is left out for an object that was [prepared](NewVersion::prepare_for) by a caller who has just read the bucket.
//!
//! | state   | bucket exists                | no such bucket | catalog fails |
//! |---------|------------------------------|----------------|---------------|
//! | finding | → [`PutVersion`], as a write | 404            | 503           |

use alloc::string::ToString as _;

use super::super::context::Context;
use super::super::messages::versions::NewVersion;
use super::context::refusal_of_read;
use super::put::PutVersion;
use crate::base::id::RequestId;
use crate::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use crate::catalog::share::SHARES;
use crate::catalog::{BucketRecord, CatalogFailure};
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::object::{Bucket, ObjectPath, Properties, PropertiesError, Version};

/// The property of a [prepared](NewVersion::prepare_for) object. No header of a client becomes this property. It is taken
/// off before anything is stored, so no copy of an object inherits it either.
const PREPARED: &str = "prepared";

impl NewVersion {
    /// Adds what the object gets from its bucket, so that the state machine does not look the bucket up. If there is no room
    /// for that, nothing changes.
    pub(crate) fn prepare_for(&mut self, bucket: &BucketRecord) {
        if let Ok(mut properties) = self.properties_in(bucket) {
            let _has_room = properties.change(PREPARED, Some("1"));
            self.set_properties(properties);
        }
    }

    /// Makes this the manifest that [shares](crate::catalog::share) the blob of an existing version, and no new version. It gets
    /// nothing from its bucket. `None` if there is no room for the mark.
    pub(crate) fn sharing(mut self, version: Version) -> Option<Self> {
        let mut properties = self.metadata.properties().clone();
        properties.change(SHARES, Some(&version.to_string())).ok()?;
        self.set_properties(properties);
        Some(self)
    }

    fn remove_mark(&mut self) {
        if self.metadata.properties().get(PREPARED).is_some() {
            let mut properties = self.metadata.properties().clone();
            let _is_shorter = properties.change(PREPARED, None);
            self.set_properties(properties);
        }
    }

    fn properties_in(&self, bucket: &BucketRecord) -> Result<Properties, PropertiesError> {
        let mut properties = self.metadata.properties().clone();
        if let Some(created) = bucket.created.filter(|_| bucket.bucket != Bucket::objects()) {
            properties = properties.of_bucket(created)?;
        }
        let mark = bucket.rules().for_origin(properties.origin().as_ref()).mark();
        let mut properties = properties.with_versioning(mark);
        bucket.lock.map_or(Ok(()), |lock| lock.add_default(&mut properties))?;
        Ok(properties)
    }

    fn set_properties(&mut self, properties: Properties) {
        self.metadata = core::mem::take(&mut self.metadata).with_properties(properties);
    }
}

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
        let has = |name| matches!(self, Self::Object(new) if new.metadata.properties().get(name).is_some());
        let is_prepared = has(PREPARED) || has(SHARES);
        !is_prepared && *self.bucket() != Bucket::objects()
    }

    /// Starts the write.
    pub(in super::super) fn begin(self, request: RequestId, context: &mut Context<'_>) -> PutVersion {
        match self {
            Self::Object(mut new) => {
                new.remove_mark();
                let shares = new.metadata.properties().get(SHARES).and_then(|version| version.parse().ok());
                PutVersion::object(request, new, shares, context)
            }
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
        context.ask_catalog(request, Request::Bucket(BucketRequest::Describe { bucket: Some(write.bucket().clone()) }));
        Self { request, write }
    }

    /// The catalog has answered. Returns the started write, unless the request is refused.
    pub(in super::super) fn catalog_answered(
        &self,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut Context<'_>,
    ) -> Option<PutVersion> {
        let refusal = match outcome {
            Ok(Answer::Bucket(BucketAnswer::Records(buckets))) => match buckets.into_iter().next() {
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
            let properties = new.properties_in(bucket);
            new.set_properties(properties.map_err(|error| Refusal::BrokenBody { reason: error.to_string() })?);
        }
        Ok(write)
    }
}
