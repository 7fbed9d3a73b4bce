//! Everything that S3 shows of a cluster, as a value that can be compared.

use std::collections::BTreeMap;

use super::client::Client;
use crate::history::s3_log::{Entry, Facet, Listing, Object, Portion, Value, bucket_of};
use crate::plan::SECOND_BUCKET_FROM;

/// `None` stands for what could not be read. Times are left out, because each server limits them by its own clock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct VisibleState {
    pub(super) buckets: BTreeMap<&'static str, BucketState>,
    pub(super) access_keys: BTreeMap<u16, Option<Value>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct BucketState {
    pub(super) settings: BTreeMap<Facet, Option<Value>>,
    pub(super) objects: Vec<Entry>,
    /// The versions and delete markers, in the order of their listing.
    pub(super) versions: Vec<VersionState>,
    /// The unfinished uploads, each with its parts.
    pub(super) uploads: Vec<(Entry, Option<Vec<Entry>>)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct VersionState {
    pub(super) listed: Entry,
    /// With its content and its lock.
    pub(super) object: Option<Object>,
    pub(super) tags: Option<Value>,
    pub(super) acl: Option<Value>,
}

/// Reads the buckets of these objects, and the access keys with their numbers, through the client's first API server.
/// All calls are recorded, so the checkers judge them, too. `None` if a listing fails.
pub(super) async fn read_state(client: &Client, keys: &[u16]) -> Option<VisibleState> {
    let mut state = VisibleState::default();
    let existing = client.list(Listing::Buckets).await?;
    for key in [0, SECOND_BUCKET_FROM] {
        let bucket = bucket_of(key);
        if keys.iter().any(|key| bucket_of(*key) == bucket) && existing.iter().any(|entry| entry.id == bucket) {
            state.buckets.insert(bucket, read_bucket(&client.with_key(key)).await?);
        }
    }
    for key in keys {
        state.access_keys.insert(*key, client.with_key(*key).show(Facet::Key, None).await);
    }
    Some(state)
}

async fn read_bucket(client: &Client) -> Option<BucketState> {
    let mut bucket = BucketState { objects: timeless(client, Listing::Objects).await?, ..BucketState::default() };
    for facet in Facet::OF_BUCKETS {
        bucket.settings.insert(facet, client.show(facet, None).await);
    }
    for listed in timeless(client, Listing::Versions).await? {
        let (client, id) = (client.with_key(listed.key), Some(listed.id.as_str()));
        let mut version = VersionState::default();
        if !listed.is_marker {
            // Whether the header with the id is sent depends on what the server remembers of the bucket.
            version.object = client.get(id, Portion::Whole).await.map(|object| Object { version: None, ..object });
            version.tags = client.show(Facet::Tags, id).await;
            version.acl = client.show(Facet::Acl, id).await;
        }
        if listed.is_latest {
            client.get(None, Portion::Whole).await;
        }
        bucket.versions.push(VersionState { listed, ..version });
    }
    for upload in timeless(client, Listing::Uploads).await? {
        let parts = timeless(&client.with_key(upload.key), Listing::Parts { upload: upload.id.clone() }).await;
        bucket.uploads.push((upload, parts));
    }
    Some(bucket)
}

async fn timeless(client: &Client, what: Listing) -> Option<Vec<Entry>> {
    let entries = client.list(what).await?.into_iter();
    Some(entries.map(|entry| Entry { written: std::time::Duration::ZERO, ..entry }).collect())
}
