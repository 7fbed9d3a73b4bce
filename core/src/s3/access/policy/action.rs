//! The actions of S3: what a client needs permission for to make a call.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};

use crate::auth::access_key::{Access, Right};
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::object::{Bucket, Key, ObjectPath};
use crate::s3::call::{
    BucketOperation, BucketSetting, Call, CopySource, ObjectOperation, ObjectSetting, Overrides, SettingAction,
    UploadId, VersionId,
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
    /// `None` if the action is [decided by its name](Self::named) alone.
    call: Option<HeldCall<'a>>,
    subject: Subject<'a>,
    /// All of them are needed.
    pub(super) actions: [Option<&'static str>; 2],
    is_source: bool,
    /// The lifetime of the temporary credentials that the call creates.
    pub(super) duration_seconds: Option<u64>,
}

/// The call of a [`Need`]. This is no `Cow`, which would make each need as large as a call.
#[derive(Debug, Clone)]
pub(crate) enum HeldCall<'a> {
    Borrowed(&'a Call),
    /// The call was converted from a released type, so there is nothing to borrow it from.
    Owned(Box<Call>),
}

impl HeldCall<'_> {
    fn get(&self) -> &Call {
        match self {
            Self::Borrowed(call) => call,
            Self::Owned(call) => call,
        }
    }
}

/// The bucket, object or upload that a [`Need`] is about.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Subject<'a> {
    bucket: &'a Bucket,
    key: Option<&'a Key>,
    version: Option<&'a VersionId>,
    /// See [`Need::upload`].
    upload: Option<&'a UploadId>,
}

impl<'a> Subject<'a> {
    pub(crate) const fn bucket(bucket: &'a Bucket) -> Self {
        Self { bucket, key: None, version: None, upload: None }
    }

    pub(crate) const fn object(path: &'a ObjectPath, version: Option<&'a VersionId>) -> Self {
        Self { bucket: &path.bucket, key: Some(&path.key), version, upload: None }
    }

    pub(crate) const fn upload(path: &'a ObjectPath, version: Option<&'a VersionId>, upload: &'a UploadId) -> Self {
        Self { upload: Some(upload), ..Self::object(path, version) }
    }
}

impl<'a> Need<'a> {
    /// What the call needs in the bucket that it is about. `None` if no policy decides about such calls: listing all buckets,
    /// creating one, and forms, whose fields must be read first.
    #[doc(hidden)]
    #[must_use]
    pub fn for_call(call: &'a Call) -> Option<Self> {
        let subject = match call {
            Call::ListBuckets(_) => return None,
            Call::Bucket { bucket, .. } => Subject::bucket(bucket),
            Call::Object {
                path,
                version,
                call: ObjectOperation::ListParts { upload, .. } | ObjectOperation::AbortUpload { upload },
            } => Subject::upload(path, version.as_ref(), upload),
            Call::Object { path, version, .. } => Subject::object(path, version.as_ref()),
        };
        Self::for_held_call(HeldCall::Borrowed(call), subject)
    }

    /// Like [`for_call`](Self::for_call). `subject` must be what the call is about.
    pub(crate) fn for_held_call(call: HeldCall<'a>, subject: Subject<'a>) -> Option<Self> {
        let actions = match call.get() {
            Call::ListBuckets(_) => return None,
            Call::Bucket { call, .. } => on_bucket(call)?,
            Call::Object { call, version, .. } => on_object(call, version.is_some()),
        };
        Some(Self { call: Some(call), subject, actions, is_source: false, duration_seconds: None })
    }

    /// What a copy needs in the bucket of its source. `None` for other calls.
    #[doc(hidden)]
    #[must_use]
    pub fn for_source(call: &'a Call) -> Option<Self> {
        call.source().map(|source| Self::for_held_source(HeldCall::Borrowed(call), source))
    }

    /// Like [`for_source`](Self::for_source). `source` must be that of the call.
    pub(crate) fn for_held_source(call: HeldCall<'a>, source: &'a CopySource) -> Self {
        let action = if source.version.is_some() { "GetObjectVersion" } else { "GetObject" };
        Self {
            call: Some(call),
            subject: Subject::object(&source.path, source.version.as_ref()),
            actions: [Some(action), None],
            is_source: true,
            duration_seconds: None,
        }
    }

    /// The need of one action that no bucket policy decides about, such as an action of the admin API or of STS. It is about this
    /// bucket, or about none.
    pub(crate) const fn named(bucket: &'a Bucket, action: &'static str) -> Self {
        Self {
            call: None,
            subject: Subject::bucket(bucket),
            actions: [Some(action), None],
            is_source: false,
            duration_seconds: None,
        }
    }

    pub(super) fn call(&self) -> Option<&Call> {
        self.call.as_ref().map(HeldCall::get)
    }

    /// The operation, if the need is that of a call about a bucket.
    pub(super) fn bucket_operation(&self) -> Option<&BucketOperation> {
        if let Call::Bucket { call, .. } = self.call()? { Some(call) } else { None }
    }

    /// The operation, if the need is that of a call about an object.
    pub(super) fn object_operation(&self) -> Option<&ObjectOperation> {
        if let Call::Object { call, .. } = self.call()? { Some(call) } else { None }
    }

    /// The source, if the call is a copy. Both needs of a copy have it.
    pub(super) fn copy_source(&self) -> Option<&CopySource> {
        self.call()?.source()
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
        let tagging = if self.subject.version.is_some() { "GetObjectVersionTagging" } else { "GetObjectTagging" };
        let need = |action| Self { actions: [Some(action), None], ..self.clone() };
        matches!(self.object_operation(), Some(ObjectOperation::Get { .. }))
            .then(|| [tagging, "GetObjectRetention", "GetObjectLegalHold"].map(need))
    }

    /// What the call also needs if the client chooses the access control list of the new object.
    pub(in crate::s3::access) fn with_new_acl(&self) -> Self {
        let [action, _] = self.actions;
        Self { actions: [action, Some("PutObjectAcl")], ..self.clone() }
    }

    #[must_use]
    pub const fn bucket(&self) -> &'a Bucket {
        self.subject.bucket
    }

    /// The object and its version, unless the call is about a bucket.
    #[must_use]
    pub fn object(&self) -> Option<(ObjectPath, Option<&'a VersionId>)> {
        self.subject
            .key
            .map(|key| (ObjectPath { bucket: self.subject.bucket.clone(), key: key.clone() }, self.subject.version))
    }

    /// The unfinished upload that the call is about, if it lists its parts or ends it. Uploads have an access control list of
    /// their own, which the finished object gets.
    #[must_use]
    pub const fn upload(&self) -> Option<&'a UploadId> {
        self.subject.upload
    }

    /// Whether this is about an object.
    pub(in crate::s3::access) const fn is_on_object(&self) -> bool {
        self.subject.key.is_some()
    }

    /// The names of the actions for which the client needs permission.
    pub(in crate::s3::access) fn actions(&self) -> impl Iterator<Item = &'static str> {
        self.actions.into_iter().flatten()
    }

    /// `BUCKET` or `BUCKET/KEY`.
    pub(in crate::s3::access) fn resource(&self) -> String {
        match self.subject.key {
            None => self.subject.bucket.to_string(),
            Some(key) => alloc::format!("{}/{}", self.subject.bucket, key.as_str()),
        }
    }

    pub(super) const fn version(&self) -> Option<&'a VersionId> {
        self.subject.version
    }

    /// Whether the rights of a key include this.
    #[must_use]
    pub fn is_within(&self, access: &Access) -> bool {
        match self.subject.key {
            // The destination and the source of a copy each have a need of their own.
            Some(key) if self.copy_source().is_some() => {
                let right = if self.is_source { Right::Read } else { Right::Write };
                access.may(right, self.subject.bucket, key.as_str())
            }
            Some(_) | None => self.call().is_some_and(|call| access.allows_call(call)),
        }
    }

    /// Whether this is about the source of a copy.
    pub(in crate::s3::access) const fn is_source(&self) -> bool {
        self.is_source
    }

    /// Whether the call names the objects in its body, so that each must be decided about later.
    pub(in crate::s3::access) fn is_of_several(&self) -> bool {
        matches!(self.bucket_operation(), Some(BucketOperation::DeleteObjects))
    }

    pub(in crate::s3::access) fn is_head_bucket(&self) -> bool {
        matches!(self.bucket_operation(), Some(BucketOperation::Head))
    }

    /// Whether the call changes the access control list of an object that exists.
    pub(in crate::s3::access) fn changes_acl_of_object(&self) -> bool {
        self.call().is_some_and(Call::writes)
            && matches!(self.object_operation(), Some(ObjectOperation::Setting { setting: ObjectSetting::Acl, .. }))
    }

    /// Whether the call reads or changes the policy.
    pub(in crate::s3::access) fn is_about_policy(&self) -> bool {
        matches!(self.bucket_operation(), Some(BucketOperation::Setting { setting: BucketSetting::Policy, .. }))
    }
}

/// A call that needs this action. For a listing, `key` is its prefix. `None` if there is no such call here, or if the action is
/// about an object and there is no key.
pub(crate) fn call_needing(action: &str, bucket: &Bucket, key: Option<&Key>) -> Option<Call> {
    use SettingAction::{Delete, Get, Put};
    let listing = |query: &str| {
        let prefix = escape_except(key.map_or("", Key::as_str).as_bytes(), is_unreserved);
        let target = alloc::format!("/{bucket}?{query}prefix={prefix}");
        Call::read(&RequestHead { method: "GET", target: target.as_bytes(), headers: &[] }, &[]).ok()
    };
    let settings = BucketSetting::ALL
        .iter()
        .flat_map(|&setting| [Get, Put, Delete].map(|action| BucketOperation::Setting { setting, action }));
    let of_bucket = [BucketOperation::Location, BucketOperation::Delete].into_iter().chain(settings);
    let upload = UploadId::new("0")?;
    let settings = ObjectSetting::ALL
        .iter()
        .flat_map(|&setting| [Get, Put, Delete].map(|action| ObjectOperation::Setting { setting, action }));
    let of_object = [
        ObjectOperation::Get { head_only: false, part: None, overrides: Overrides::default() },
        ObjectOperation::Attributes { max_parts: 1, part_marker: 0 },
        ObjectOperation::Put,
        ObjectOperation::Delete,
        ObjectOperation::ListParts { upload: upload.clone(), max_parts: 1, part_marker: 0 },
        ObjectOperation::AbortUpload { upload },
    ];
    let of_object = of_object.into_iter().chain(settings).flat_map(|call| {
        [None, Some(VersionId::NULL)].map(|version| {
            Some(Call::Object {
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
        .chain(of_bucket.map(|call| Call::Bucket { bucket: bucket.clone(), call }));
    all.find(|call| Need::for_call(call).is_some_and(|need| need.actions().last() == Some(action)))
}

const fn on_bucket(call: &BucketOperation) -> Option<[Option<&'static str>; 2]> {
    let action = match call {
        BucketOperation::Create { .. } | BucketOperation::PostObject => return None,
        BucketOperation::DeleteObjects => return Some([Some("DeleteObject"), Some("DeleteObjectVersion")]),
        BucketOperation::Head | BucketOperation::List(_) => "ListBucket",
        BucketOperation::ListVersions(_) => "ListBucketVersions",
        BucketOperation::ListUploads(_) => "ListBucketMultipartUploads",
        BucketOperation::Location => "GetBucketLocation",
        BucketOperation::Delete => "DeleteBucket",
        BucketOperation::Setting { setting, action } => on_setting(*setting, *action),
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

const fn on_object(call: &ObjectOperation, has_version: bool) -> [Option<&'static str>; 2] {
    let (of_current, of_version) = match call {
        ObjectOperation::Get { .. } => ("GetObject", "GetObjectVersion"),
        ObjectOperation::Attributes { .. } if has_version => {
            return [Some("GetObjectVersion"), Some("GetObjectVersionAttributes")];
        }
        ObjectOperation::Attributes { .. } => return [Some("GetObject"), Some("GetObjectAttributes")],
        ObjectOperation::Put
        | ObjectOperation::Copy(_)
        | ObjectOperation::CreateUpload
        | ObjectOperation::PutPart { .. }
        | ObjectOperation::CopyPart { .. }
        | ObjectOperation::CompleteUpload { .. } => ("PutObject", "PutObject"),
        ObjectOperation::Delete => ("DeleteObject", "DeleteObjectVersion"),
        ObjectOperation::ListParts { .. } => ("ListMultipartUploadParts", "ListMultipartUploadParts"),
        ObjectOperation::AbortUpload { .. } => ("AbortMultipartUpload", "AbortMultipartUpload"),
        ObjectOperation::Setting { setting, action } => {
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
        let call = Call::read(&RequestHead { method, target: target.as_bytes(), headers: &[] }, &[]).unwrap();
        for action in Need::for_call(&call).unwrap().actions.into_iter().flatten() {
            assert!(all().any(|(name, _)| name == action), "{line}: {action}");
        }
    }
}
