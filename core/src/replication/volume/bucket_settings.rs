//! Reads the settings of a bucket from `.minio.sys/buckets/BUCKET/.metadata.bin`.
//!
//! That file has its format and its version as two little-endian `u16`, and then a MessagePack map. The map holds each setting as the
//! document that the S3 API returns.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Deserialize;

use super::reader::Reader;
use super::version::{NULL_ID, Object, State, UNKNOWN_ID};
use super::xl_meta;
use crate::replication::settings::documents::{INFERRED, LOCK_ENABLED};

/// The setting that only MinIO's admin API returns.
pub(super) const QUOTA: &str = "quota";

/// Until May 2020, each setting had a file of its own.
const LEGACY_FILES: [(&str, &str); 7] = [
    ("policy", "policy.json"),
    ("notification", "notification.xml"),
    ("lifecycle", "lifecycle.xml"),
    ("object-lock", "object-lock.xml"),
    ("encryption", "bucket-encryption.xml"),
    ("tagging", "tagging.xml"),
    (QUOTA, "quota.json"),
];

const VERSIONING_ENABLED: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/// The documents of the settings that are set, by their names in an S3 query.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct BucketSettings(pub(super) BTreeMap<&'static str, Vec<u8>>);

#[derive(Deserialize)]
struct Stored<'a> {
    /// Old releases set only this flag for a bucket with Object Lock.
    #[serde(rename = "LockEnabled", default)]
    has_lock: bool,
    #[serde(rename = "PolicyConfigJSON")]
    policy: Option<&'a [u8]>,
    #[serde(rename = "NotificationConfigXML")]
    notification: Option<&'a [u8]>,
    #[serde(rename = "LifecycleConfigXML")]
    lifecycle: Option<&'a [u8]>,
    #[serde(rename = "ObjectLockConfigXML")]
    object_lock: Option<&'a [u8]>,
    #[serde(rename = "VersioningConfigXML")]
    versioning: Option<&'a [u8]>,
    #[serde(rename = "EncryptionConfigXML")]
    encryption: Option<&'a [u8]>,
    #[serde(rename = "TaggingConfigXML")]
    tagging: Option<&'a [u8]>,
    #[serde(rename = "QuotaConfigJSON")]
    quota: Option<&'a [u8]>,
    #[serde(rename = "ReplicationConfigXML")]
    replication: Option<&'a [u8]>,
}

impl BucketSettings {
    pub(super) fn read(reader: &Reader, bucket: &str) -> Result<Self, String> {
        let read = |name: &str| {
            let found = reader.system_object(&format!("buckets/{bucket}/{name}"));
            found.map_err(|cause| format!("its settings cannot be read from {name}: {cause}"))
        };
        if let Some(bytes) = read(".metadata.bin")? {
            return Self::parse(&bytes)
                .ok_or_else(|| "its settings are damaged, or have a format that Lode does not know".into());
        }
        let mut settings = Self::default();
        for (name, file) in LEGACY_FILES {
            settings.set(name, read(file)?.as_deref());
        }
        Ok(settings)
    }

    /// Adds the settings that a bucket without versioning needs in order to keep its versions and their locks. MinIO serves and
    /// enforces these even without the settings, which it loses if a bucket's directory is renamed. This walks the whole bucket.
    pub(super) fn with_lost_versioning(mut self, reader: &Reader, bucket: &str) -> Self {
        let mut status = None;
        let mut listing = reader.listing(bucket, "", "");
        while let Some((_, history)) = reader.next_key(&mut listing) {
            let mut versions = history.iter().map(|chosen| &chosen.version);
            if versions.clone().filter_map(|version| version.object()).any(is_locked) {
                self.set("object-lock", Some(LOCK_ENABLED.as_bytes()));
                status = Some("Enabled");
                break;
            }
            if versions.any(|version| version.state == State::Marker || ![NULL_ID, UNKNOWN_ID].contains(&&*version.id))
            {
                status = Some("Suspended");
            }
        }
        if let Some(status) = status {
            let document =
                format!("<VersioningConfiguration><Status>{status}</Status><{INFERRED}/></VersioningConfiguration>");
            self.set("versioning", Some(document.as_bytes()));
        }
        self
    }

    fn parse(bytes: &[u8]) -> Option<Self> {
        let stored: Stored<'_> = xl_meta::parse(bytes.strip_prefix(&[1, 0, 1, 0])?)?;
        let mut settings = Self::default();
        if stored.has_lock {
            settings.set("object-lock", Some(LOCK_ENABLED.as_bytes()));
            settings.set("versioning", Some(VERSIONING_ENABLED.as_bytes()));
        }
        settings.set("policy", stored.policy);
        settings.set("notification", stored.notification);
        settings.set("lifecycle", stored.lifecycle.map(without_update_time).as_deref());
        settings.set("object-lock", stored.object_lock);
        settings.set("versioning", stored.versioning);
        settings.set("encryption", stored.encryption);
        settings.set("tagging", stored.tagging);
        settings.set(QUOTA, stored.quota);
        settings.set("replication", stored.replication);
        Some(settings)
    }

    fn set(&mut self, name: &'static str, document: Option<&[u8]>) {
        if let Some(document) = document.filter(|document| !document.is_empty()) {
            self.0.insert(name, document.into());
        }
    }

    /// Whether versioning is enabled or suspended.
    pub(super) fn has_versions(&self) -> bool {
        self.0.get("versioning").is_some_and(|document| String::from_utf8_lossy(document).contains("<Status>"))
    }
}

fn is_locked(object: &Object) -> bool {
    let is_retained = object.metadata.text("x-amz-object-lock-mode").is_some_and(|mode| !mode.is_empty());
    is_retained || object.metadata.text("x-amz-object-lock-legal-hold") == Some("ON")
}

/// Removes an element that MinIO keeps for itself, and leaves out of its responses.
fn without_update_time(lifecycle: &[u8]) -> Vec<u8> {
    let remove = || {
        let (before, rest) = str::from_utf8(lifecycle).ok()?.split_once("<ExpiryUpdatedAt>")?;
        let (_, after) = rest.split_once("</ExpiryUpdatedAt>")?;
        Some([before, after].concat().into_bytes())
    };
    remove().unwrap_or_else(|| lifecycle.into())
}
