//! The bucket `objects` exists in every catalog, for the HTTP API. People who use only S3 have not created it, and
//! scripts that go through all buckets stumble over it. So an endpoint can leave it out of ListBuckets until it is used.

use crate::catalog::BucketSettings;
use crate::redundancy::erasure::Settings;
use crate::routes::access::KEY_REQUIRED;
use crate::s3::encryption::auto;

/// The name and value of a setting of `objects`, which says that a client has asked to create this bucket.
pub const CREATED: (&str, &str) = ("created", "true");

/// Whether the bucket with these settings is empty, and nobody has created it or changed its settings.
#[must_use]
pub fn is_unused(settings: &BucketSettings) -> bool {
    // These settings are about the whole cluster, and are only kept here.
    let has_settings = settings
        .values
        .keys()
        .any(|name| ![KEY_REQUIRED, Settings::OF_CLUSTER, auto::SETTING].contains(&name.as_str()));
    !has_settings && settings.record.versioning.is_none() && settings.size.is_some_and(|size| size.objects == 0)
}
