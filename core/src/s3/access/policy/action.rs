//! The actions of S3: what a client needs permission for to make a call.

use alloc::string::{String, ToString as _};

use crate::auth::access_key::{Access, Right};
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::object::{Bucket, Key, ObjectPath};
use crate::s3::call::{
    BucketCall, BucketSetting, CopySource, ObjectCall, ObjectSetting, Overrides, S3Call, SettingAction, UploadId,
    VersionId,
};
use crate::s3::request::RequestHead;

/// Actions on objects.
const OF_OBJECTS: [&str; 28] = [
    "AbortMultipartUpload",
    "BypassGovernanceRetention",
    "DeleteObject",
    "DeleteObjectTagging",
    "DeleteObjectVersion",
    "DeleteObjectVersionTagging",
    "GetObject",
    "GetObjectAcl",
    "GetObjectAttributes",
    "GetObjectLegalHold",
    "GetObjectRetention",
    "GetObjectTagging",
    "GetObjectTorrent",
    "GetObjectVersion",
    "GetObjectVersionAcl",
    "GetObjectVersionAttributes",
    "GetObjectVersionTagging",
    "GetObjectVersionTorrent",
    "ListMultipartUploadParts",
    "PutObject",
    "PutObjectAcl",
    "PutObjectLegalHold",
    "PutObjectRetention",
    "PutObjectTagging",
    "PutObjectVersionAcl",
    "PutObjectVersionTagging",
    "ReplicateDelete",
    "ReplicateObject",
];

/// Actions on objects that S3 has, and no call here needs. Policies that were written for Amazon S3 name them.
pub(super) const WITHOUT_CALLS: [&str; 4] =
    ["GetObjectVersionForReplication", "ObjectOwnerOverrideToBucketOwner", "ReplicateTags", "RestoreObject"];

/// Actions on a bucket that a policy can allow to everybody. All others are about its settings.
const OF_BUCKETS: [&str; 6] = [
    "GetBucketAcl",
    "GetBucketLocation",
    "ListBucket",
    "ListBucketMultipartUploads",
    "ListBucketVersions",
    "PutBucketAcl",
];

/// What an action is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Objects, whose resources are `BUCKET/KEY`.
    Objects,
    /// What the bucket contains, and where it is.
    Bucket,
    /// The settings of the bucket, and the bucket itself. A policy gives these to named keys alone.
    Settings,
}

/// All actions.
pub(super) fn all() -> impl Iterator<Item = (&'static str, Scope)> {
    let of_objects = OF_OBJECTS.into_iter().chain(WITHOUT_CALLS).map(|name| (name, Scope::Objects));
    let of_buckets = OF_BUCKETS.into_iter().map(|name| (name, Scope::Bucket));
    let of_settings = BucketSetting::ALL.iter().flat_map(|setting| {
        [SettingAction::Get, SettingAction::Put, SettingAction::Delete].map(|action| on_setting(*setting, action))
    });
    of_objects.chain(of_buckets).chain(of_settings.chain(["DeleteBucket"]).map(|name| (name, Scope::Settings)))
}

pub(super) fn is_on_objects(action: &str) -> bool {
    OF_OBJECTS.contains(&action)
}

/// Whether the action is about the settings of a bucket, or the bucket itself.
pub(super) fn is_on_settings(action: &str) -> bool {
    !OF_OBJECTS.contains(&action) && !OF_BUCKETS.contains(&action) && !WITHOUT_CALLS.contains(&action)
}

/// What a call needs permission for in one bucket. A copy needs something for the new object and for its source.
#[derive(Debug, Clone)]
pub struct Need<'a> {
    pub(super) call: &'a S3Call,
    bucket: &'a Bucket,
    key: Option<&'a Key>,
    version: Option<&'a VersionId>,
    /// All of them are needed.
    pub(super) actions: [Option<&'static str>; 2],
    is_source: bool,
    /// The lifetime of the temporary credentials that the call creates.
    pub(super) duration_seconds: Option<u64>,
}

impl<'a> Need<'a> {
    /// What the call needs in the bucket that it is about. `None` if no policy decides about such calls: listing all buckets,
    /// creating one, and forms, whose fields must be read first.
    #[must_use]
    pub fn of(call: &'a S3Call) -> Option<Self> {
        match call {
            S3Call::ListBuckets(_) => None,
            S3Call::Bucket { bucket, call: about } => {
                let actions = on_bucket(about)?;
                Some(Self { call, bucket, key: None, version: None, actions, is_source: false, duration_seconds: None })
            }
            S3Call::Object { path, version, call: about } => {
                let actions = on_object(about, version.is_some());
                Some(Self::of_object(call, path, version.as_ref(), actions))
            }
        }
    }

    /// The need of one action that is about this bucket or about none, and that the policy of no bucket decides about.
    pub(crate) const fn named(call: &'a S3Call, bucket: &'a Bucket, action: &'static str) -> Self {
        Self {
            call,
            bucket,
            key: None,
            version: None,
            actions: [Some(action), None],
            is_source: false,
            duration_seconds: None,
        }
    }

    /// What a copy needs in the bucket of its source. `None` for other calls.
    #[must_use]
    pub fn of_source(call: &'a S3Call) -> Option<Self> {
        let CopySource { path, version, .. } = call.source()?;
        let action = if version.is_some() { "GetObjectVersion" } else { "GetObject" };
        let need = Self::of_object(call, path, version.as_ref(), [Some(action), None]);
        Some(Self { is_source: true, ..need })
    }

    fn of_object(
        call: &'a S3Call,
        path: &'a ObjectPath,
        version: Option<&'a VersionId>,
        actions: [Option<&'static str>; 2],
    ) -> Self {
        let ObjectPath { bucket, key } = path;
        Self { call, bucket, key: Some(key), version, actions, is_source: false, duration_seconds: None }
    }

    /// What the call also needs to get round retentions in governance mode.
    #[must_use]
    pub fn of_bypass(&self) -> Self {
        self.of_action("BypassGovernanceRetention")
    }

    /// The same need, for temporary credentials with this lifetime.
    pub(crate) fn with_duration(&self, duration_seconds: Option<u64>) -> Self {
        Self { duration_seconds, ..self.clone() }
    }

    /// The need of a further action in the same call.
    pub(crate) fn of_action(&self, action: &'static str) -> Self {
        Self { actions: [Some(action), None], ..self.clone() }
    }

    /// What a GET or HEAD also needs to show the number of tags, the retention and the legal hold. `None` for other calls.
    pub(in crate::s3::access) fn of_details(&self) -> Option<[Self; 3]> {
        let tagging = if self.version.is_some() { "GetObjectVersionTagging" } else { "GetObjectTagging" };
        let need = |action| Self { actions: [Some(action), None], ..self.clone() };
        matches!(self.call, S3Call::Object { call: ObjectCall::Get { .. }, .. })
            .then(|| [tagging, "GetObjectRetention", "GetObjectLegalHold"].map(need))
    }

    /// What the call also needs if the client chooses the access control list of the new object.
    pub(in crate::s3::access) fn with_new_acl(&self) -> Self {
        let [action, _] = self.actions;
        Self { actions: [action, Some("PutObjectAcl")], ..self.clone() }
    }

    #[must_use]
    pub const fn bucket(&self) -> &'a Bucket {
        self.bucket
    }

    /// The object and its version, unless the call is about a bucket.
    #[must_use]
    pub fn object(&self) -> Option<(ObjectPath, Option<&'a VersionId>)> {
        self.key.map(|key| (ObjectPath { bucket: self.bucket.clone(), key: key.clone() }, self.version))
    }

    /// The unfinished upload that the call is about, if it lists its parts or ends it. Uploads have an access control list of
    /// their own, which the finished object gets.
    #[must_use]
    pub const fn upload(&self) -> Option<&'a UploadId> {
        match self.call {
            S3Call::Object {
                call: ObjectCall::ListParts { upload, .. } | ObjectCall::AbortUpload { upload }, ..
            } => Some(upload),
            S3Call::Object { .. } | S3Call::Bucket { .. } | S3Call::ListBuckets(_) => None,
        }
    }

    /// Whether this is about an object.
    pub(in crate::s3::access) const fn is_on_object(&self) -> bool {
        self.key.is_some()
    }

    /// The names of the actions for which the client needs permission.
    pub(in crate::s3::access) fn actions(&self) -> impl Iterator<Item = &'static str> {
        self.actions.into_iter().flatten()
    }

    /// `BUCKET` or `BUCKET/KEY`.
    pub(in crate::s3::access) fn resource(&self) -> String {
        match self.key {
            None => self.bucket.to_string(),
            Some(key) => alloc::format!("{}/{}", self.bucket, key.as_str()),
        }
    }

    pub(super) const fn version(&self) -> Option<&'a VersionId> {
        self.version
    }

    /// Whether the rights of a key include this.
    #[must_use]
    pub fn is_within(&self, access: &Access) -> bool {
        match self.key.filter(|_| self.call.source().is_some()) {
            None => access.allows(self.call),
            Some(key) => {
                let right = if self.is_source { Right::Read } else { Right::Write };
                access.may(right, self.bucket, key.as_str())
            }
        }
    }

    /// Whether this is about the source of a copy.
    pub(in crate::s3::access) const fn is_source(&self) -> bool {
        self.is_source
    }

    /// Whether the call names the objects in its body, so that each must be decided about later.
    pub(in crate::s3::access) const fn is_of_several(&self) -> bool {
        matches!(self.call, S3Call::Bucket { call: BucketCall::DeleteObjects, .. })
    }

    /// Whether the call changes the access control list of an object that exists.
    pub(in crate::s3::access) const fn changes_acl_of_object(&self) -> bool {
        self.call.writes()
            && matches!(self.call, S3Call::Object { call: ObjectCall::Setting { setting: ObjectSetting::Acl, .. }, .. })
    }

    /// Whether the call reads or changes the policy.
    pub(in crate::s3::access) const fn is_about_policy(&self) -> bool {
        matches!(self.call, S3Call::Bucket { call: BucketCall::Setting { setting: BucketSetting::Policy, .. }, .. })
    }
}

/// A call that needs this action. For a listing, `key` is its prefix. `None` if there is no such call here, or if the action is
/// about an object and there is no key.
pub(crate) fn call_needing(action: &str, bucket: &Bucket, key: Option<&Key>) -> Option<S3Call> {
    use SettingAction::{Delete, Get, Put};
    let listing = |query: &str| {
        let prefix = escape_except(key.map_or("", Key::as_str).as_bytes(), is_unreserved);
        let target = alloc::format!("/{bucket}?{query}prefix={prefix}");
        S3Call::read(&RequestHead { method: "GET", target: target.as_bytes(), headers: &[] }, &[]).ok()
    };
    let settings = BucketSetting::ALL
        .iter()
        .flat_map(|&setting| [Get, Put, Delete].map(|action| BucketCall::Setting { setting, action }));
    let of_bucket = [BucketCall::Location, BucketCall::Delete].into_iter().chain(settings);
    let upload = UploadId::new("0")?;
    let settings = ObjectSetting::ALL
        .iter()
        .flat_map(|&setting| [Get, Put, Delete].map(|action| ObjectCall::Setting { setting, action }));
    let of_object = [
        ObjectCall::Get { head_only: false, part: None, overrides: Overrides::default() },
        ObjectCall::Attributes { max_parts: 1, part_marker: 0 },
        ObjectCall::Put,
        ObjectCall::Delete,
        ObjectCall::ListParts { upload: upload.clone(), max_parts: 1, part_marker: 0 },
        ObjectCall::AbortUpload { upload },
    ];
    let of_object = of_object.into_iter().chain(settings).flat_map(|call| {
        [None, Some(VersionId::NULL)].map(|version| {
            Some(S3Call::Object {
                path: ObjectPath { bucket: bucket.clone(), key: key?.clone() },
                version,
                call: call.clone(),
            })
        })
    });
    let mut all = ["", "versions&", "uploads&"]
        .map(listing)
        .into_iter()
        .chain(of_object)
        .flatten()
        .chain(of_bucket.map(|call| S3Call::Bucket { bucket: bucket.clone(), call }));
    all.find(|call| Need::of(call).is_some_and(|need| need.actions().last() == Some(action)))
}

const fn on_bucket(call: &BucketCall) -> Option<[Option<&'static str>; 2]> {
    let action = match call {
        BucketCall::Create { .. } | BucketCall::PostObject => return None,
        BucketCall::DeleteObjects => return Some([Some("DeleteObject"), Some("DeleteObjectVersion")]),
        BucketCall::Head | BucketCall::List(_) => "ListBucket",
        BucketCall::ListVersions(_) => "ListBucketVersions",
        BucketCall::ListUploads(_) => "ListBucketMultipartUploads",
        BucketCall::Location => "GetBucketLocation",
        BucketCall::Delete => "DeleteBucket",
        BucketCall::Setting { setting, action } => on_setting(*setting, *action),
    };
    Some([Some(action), None])
}

const fn on_setting(setting: BucketSetting, action: SettingAction) -> &'static str {
    let (get, put) = match setting {
        BucketSetting::Abac => ("GetBucketAbac", "PutBucketAbac"),
        BucketSetting::Accelerate => ("GetAccelerateConfiguration", "PutAccelerateConfiguration"),
        BucketSetting::Acl => ("GetBucketAcl", "PutBucketAcl"),
        BucketSetting::Analytics => ("GetAnalyticsConfiguration", "PutAnalyticsConfiguration"),
        BucketSetting::Cors => ("GetBucketCORS", "PutBucketCORS"),
        BucketSetting::DefaultStorageClass => ("GetBucketDefaultStorageClass", "PutBucketDefaultStorageClass"),
        BucketSetting::Encryption => ("GetEncryptionConfiguration", "PutEncryptionConfiguration"),
        BucketSetting::IntelligentTiering => {
            ("GetIntelligentTieringConfiguration", "PutIntelligentTieringConfiguration")
        }
        BucketSetting::Inventory => ("GetInventoryConfiguration", "PutInventoryConfiguration"),
        BucketSetting::Lifecycle => ("GetLifecycleConfiguration", "PutLifecycleConfiguration"),
        BucketSetting::Logging => ("GetBucketLogging", "PutBucketLogging"),
        BucketSetting::Metrics => ("GetMetricsConfiguration", "PutMetricsConfiguration"),
        BucketSetting::Notification => ("GetBucketNotification", "PutBucketNotification"),
        BucketSetting::ObjectLock => ("GetBucketObjectLockConfiguration", "PutBucketObjectLockConfiguration"),
        BucketSetting::OwnershipControls => ("GetBucketOwnershipControls", "PutBucketOwnershipControls"),
        BucketSetting::Policy => ("GetBucketPolicy", "PutBucketPolicy"),
        BucketSetting::PolicyStatus => ("GetBucketPolicyStatus", "GetBucketPolicyStatus"),
        BucketSetting::PublicAccessBlock => ("GetBucketPublicAccessBlock", "PutBucketPublicAccessBlock"),
        BucketSetting::Replication => ("GetReplicationConfiguration", "PutReplicationConfiguration"),
        BucketSetting::RequestPayment => ("GetBucketRequestPayment", "PutBucketRequestPayment"),
        BucketSetting::Tagging => ("GetBucketTagging", "PutBucketTagging"),
        BucketSetting::Versioning => ("GetBucketVersioning", "PutBucketVersioning"),
        BucketSetting::Website => ("GetBucketWebsite", "PutBucketWebsite"),
    };
    match (setting, action) {
        (_, SettingAction::Get) => get,
        (BucketSetting::Policy, SettingAction::Delete) => "DeleteBucketPolicy",
        (BucketSetting::Website, SettingAction::Delete) => "DeleteBucketWebsite",
        (_, SettingAction::Put | SettingAction::PutAcl(_) | SettingAction::Delete) => put,
    }
}

const fn on_object(call: &ObjectCall, has_version: bool) -> [Option<&'static str>; 2] {
    let (of_current, of_version) = match call {
        ObjectCall::Get { .. } => ("GetObject", "GetObjectVersion"),
        ObjectCall::Attributes { .. } if has_version => {
            return [Some("GetObjectVersion"), Some("GetObjectVersionAttributes")];
        }
        ObjectCall::Attributes { .. } => return [Some("GetObject"), Some("GetObjectAttributes")],
        ObjectCall::Put
        | ObjectCall::Copy(_)
        | ObjectCall::CreateUpload
        | ObjectCall::PutPart { .. }
        | ObjectCall::CopyPart { .. }
        | ObjectCall::CompleteUpload { .. } => ("PutObject", "PutObject"),
        ObjectCall::Delete => ("DeleteObject", "DeleteObjectVersion"),
        ObjectCall::ListParts { .. } => ("ListMultipartUploadParts", "ListMultipartUploadParts"),
        ObjectCall::AbortUpload { .. } => ("AbortMultipartUpload", "AbortMultipartUpload"),
        ObjectCall::Setting { setting, action } => {
            let reads = matches!(action, SettingAction::Get);
            match setting {
                ObjectSetting::Tagging => match action {
                    SettingAction::Get => ("GetObjectTagging", "GetObjectVersionTagging"),
                    SettingAction::Put | SettingAction::PutAcl(_) => ("PutObjectTagging", "PutObjectVersionTagging"),
                    SettingAction::Delete => ("DeleteObjectTagging", "DeleteObjectVersionTagging"),
                },
                ObjectSetting::Acl if reads => ("GetObjectAcl", "GetObjectVersionAcl"),
                ObjectSetting::Acl => ("PutObjectAcl", "PutObjectVersionAcl"),
                ObjectSetting::LegalHold if reads => ("GetObjectLegalHold", "GetObjectLegalHold"),
                ObjectSetting::LegalHold => ("PutObjectLegalHold", "PutObjectLegalHold"),
                ObjectSetting::Retention if reads => ("GetObjectRetention", "GetObjectRetention"),
                ObjectSetting::Retention => ("PutObjectRetention", "PutObjectRetention"),
                ObjectSetting::Torrent => ("GetObjectTorrent", "GetObjectVersionTorrent"),
            }
        }
    };
    [Some(if has_version { of_version } else { of_current }), None]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::request::RequestHead;

    /// A policy could name an action that a call needs, but `read` would refuse it.
    #[test]
    fn policies_can_name_all_actions_that_calls_need() {
        for line in [
            "GET /b-1",
            "DELETE /b-1",
            "POST /b-1?delete",
            "GET /b-1?versions",
            "GET /b-1?uploads",
            "GET /b-1?location",
            "GET /b-1/k",
            "GET /b-1/k?versionId=1",
            "GET /b-1/k?attributes",
            "GET /b-1/k?attributes&versionId=1",
            "PUT /b-1/k",
            "DELETE /b-1/k",
            "DELETE /b-1/k?versionId=1",
            "GET /b-1/k?uploadId=u",
            "DELETE /b-1/k?uploadId=u",
        ] {
            check(line);
        }
        for setting in BucketSetting::ALL {
            for method in ["GET", "PUT", "DELETE"] {
                check(&alloc::format!("{method} /b-1?{}", setting.name()));
            }
        }
        for setting in ObjectSetting::ALL {
            for method in ["GET", "PUT", "DELETE"] {
                check(&alloc::format!("{method} /b-1/k?{}", setting.name()));
                check(&alloc::format!("{method} /b-1/k?{}&versionId=1", setting.name()));
            }
        }
    }

    fn check(line: &str) {
        let (method, target) = line.split_once(' ').unwrap();
        let call = S3Call::read(&RequestHead { method, target: target.as_bytes(), headers: &[] }, &[]).unwrap();
        for action in Need::of(&call).unwrap().actions.into_iter().flatten() {
            assert!(all().any(|(name, _)| name == action), "{line}: {action}");
        }
    }
}
