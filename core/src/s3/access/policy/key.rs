//! Condition keys: what a policy can ask about a request.

use alloc::string::{String, ToString as _};

/// Something about a request that conditions can test. Later releases may know more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ConditionKey {
    CurrentTime,
    EpochTime,
    SourceIp,
    SecureTransport,
    TlsVersion,
    UserAgent,
    Referer,
    /// The id of the access key.
    UserName,
    /// The same, or `anonymous`.
    UserId,
    PrincipalArn,
    PrincipalAccount,
    PrincipalType,
    PrincipalIsService,
    ViaService,
    /// The account of the bucket.
    ResourceAccount,
    /// Something that only requests within Amazon's cloud have, or those with temporary keys.
    Absent(Kind),
    AuthType,
    SignatureVersion,
    /// How long ago a link or a form was signed, in milliseconds.
    SignatureAge,
    ContentSha256,
    Prefix,
    Delimiter,
    MaxKeys,
    VersionId,
    /// A header that sets an access control list.
    Acl(&'static str),
    /// Another header of an upload.
    Upload(&'static str),
    CopySource,
    IfMatch,
    IfNoneMatch,
    /// Whether the request creates an object, and not only an upload or a part.
    CreatesObject,
    /// The mode of the retention that the request gives to an object.
    LockMode,
    /// When that retention ends.
    LockUntil,
    /// In how many days that retention ends.
    LockDays,
    /// The legal hold that the request sets.
    LegalHold,
    /// A tag that the object has.
    ExistingTag(String),
    /// A tag that the request gives to the object.
    RequestTag(String),
    /// The names of all tags that the request gives to the object.
    RequestTagKeys,
    /// The lifetime of new temporary credentials. Only the policies of users have it.
    DurationSeconds,
    /// A claim of an ID token. Only the policies of users have it, and it is tested before any request.
    Claim,
}

/// What the values of a key are. It decides which operators go with the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Arn,
    Number,
    Time,
    Bool,
    Address,
}

const ACL_HEADERS: [&str; 6] = [
    "x-amz-acl",
    "x-amz-grant-full-control",
    "x-amz-grant-read",
    "x-amz-grant-read-acp",
    "x-amz-grant-write",
    "x-amz-grant-write-acp",
];

const UPLOAD_HEADERS: [&str; 6] = [
    "x-amz-metadata-directive",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
];

/// Actions on objects that exist, and have tags.
const ON_TAGGED: [&str; 14] = [
    "DeleteObjectTagging",
    "DeleteObjectVersionTagging",
    "GetObject",
    "GetObjectAcl",
    "GetObjectAttributes",
    "GetObjectTagging",
    "GetObjectVersion",
    "GetObjectVersionAcl",
    "GetObjectVersionAttributes",
    "GetObjectVersionTagging",
    "PutObjectAcl",
    "PutObjectTagging",
    "PutObjectVersionAcl",
    "PutObjectVersionTagging",
];

impl ConditionKey {
    /// The key with this name, in any case.
    pub(super) fn read(name: &str) -> Option<Self> {
        let tag = |prefix: &str| {
            let (start, tag) = name.split_at_checked(prefix.len())?;
            (start.eq_ignore_ascii_case(prefix) && !tag.is_empty()).then(|| tag.to_string())
        };
        if let Some(tag) = tag("s3:ExistingObjectTag/") {
            return Some(Self::ExistingTag(tag));
        }
        if let Some(tag) = tag("s3:RequestObjectTag/") {
            return Some(Self::RequestTag(tag));
        }
        if tag("aws:PrincipalTag/").is_some() {
            return Some(Self::Absent(Kind::Text));
        }
        let name = name.to_ascii_lowercase();
        let header = |known: [&'static str; 6]| known.into_iter().find(|own| name.strip_prefix("s3:") == Some(*own));
        if let Some(key) = header(ACL_HEADERS).map(Self::Acl).or_else(|| header(UPLOAD_HEADERS).map(Self::Upload)) {
            return Some(key);
        }
        Some(match name.as_str() {
            "aws:currenttime" => Self::CurrentTime,
            "aws:epochtime" => Self::EpochTime,
            "aws:sourceip" => Self::SourceIp,
            "aws:securetransport" => Self::SecureTransport,
            "aws:useragent" => Self::UserAgent,
            "aws:referer" => Self::Referer,
            "aws:username" => Self::UserName,
            "aws:userid" => Self::UserId,
            "aws:principalarn" => Self::PrincipalArn,
            "aws:principalaccount" => Self::PrincipalAccount,
            "aws:principaltype" => Self::PrincipalType,
            "aws:principalisawsservice" => Self::PrincipalIsService,
            "aws:viaawsservice" => Self::ViaService,
            "aws:resourceaccount" | "s3:resourceaccount" => Self::ResourceAccount,
            "aws:calledvia"
            | "aws:calledviafirst"
            | "aws:calledvialast"
            | "aws:federatedprovider"
            | "aws:principalorgid"
            | "aws:principalorgpaths"
            | "aws:principalservicename"
            | "aws:principalservicenameslist"
            | "aws:resourceorgid"
            | "aws:resourceorgpaths"
            | "aws:sourceaccount"
            | "aws:sourceidentity"
            | "aws:sourceorgid"
            | "aws:sourceorgpaths"
            | "aws:sourcevpc"
            | "aws:sourcevpce"
            | "s3:accesspointnetworkorigin"
            | "s3:dataaccesspointaccount" => Self::Absent(Kind::Text),
            "aws:sourcearn" | "s3:dataaccesspointarn" => Self::Absent(Kind::Arn),
            "aws:multifactorauthage" => Self::Absent(Kind::Number),
            "aws:multifactorauthpresent" => Self::Absent(Kind::Bool),
            "aws:tokenissuetime" => Self::Absent(Kind::Time),
            "aws:vpcsourceip" => Self::Absent(Kind::Address),
            "s3:signatureage" => Self::SignatureAge,
            "s3:x-amz-content-sha256" => Self::ContentSha256,
            "s3:if-match" => Self::IfMatch,
            "s3:if-none-match" => Self::IfNoneMatch,
            "s3:objectcreationoperation" => Self::CreatesObject,
            "s3:tlsversion" => Self::TlsVersion,
            "s3:authtype" => Self::AuthType,
            "s3:signatureversion" => Self::SignatureVersion,
            "s3:prefix" => Self::Prefix,
            "s3:delimiter" => Self::Delimiter,
            "s3:max-keys" => Self::MaxKeys,
            "s3:versionid" => Self::VersionId,
            "s3:x-amz-copy-source" => Self::CopySource,
            "s3:requestobjecttagkeys" => Self::RequestTagKeys,
            "s3:object-lock-mode" => Self::LockMode,
            "s3:object-lock-retain-until-date" => Self::LockUntil,
            "s3:object-lock-remaining-retention-days" => Self::LockDays,
            "s3:object-lock-legal-hold" => Self::LegalHold,
            _ => return None,
        })
    }

    /// Whether the operators for this kind of values can test the key.
    pub(super) fn is(&self, kind: Kind) -> bool {
        *self == Self::Absent(kind)
            || *self == Self::Claim
            || match kind {
                Kind::Text => !matches!(self, Self::SourceIp | Self::CurrentTime | Self::EpochTime),
                Kind::Arn => {
                    matches!(self, Self::PrincipalArn | Self::Upload("x-amz-server-side-encryption-aws-kms-key-id"))
                }
                Kind::Number => matches!(
                    self,
                    Self::MaxKeys
                        | Self::EpochTime
                        | Self::TlsVersion
                        | Self::LockDays
                        | Self::SignatureAge
                        | Self::DurationSeconds
                ),
                Kind::Time => matches!(self, Self::CurrentTime | Self::EpochTime | Self::LockUntil),
                Kind::Bool => matches!(
                    self,
                    Self::SecureTransport | Self::PrincipalIsService | Self::ViaService | Self::CreatesObject
                ),
                Kind::Address => *self == Self::SourceIp,
            }
    }

    /// Whether requests for this action can have a value for the key. For all others, it is missing.
    pub(super) fn is_about(&self, action: &str) -> bool {
        match self {
            Self::CurrentTime
            | Self::EpochTime
            | Self::SourceIp
            | Self::SecureTransport
            | Self::TlsVersion
            | Self::UserAgent
            | Self::Referer
            | Self::UserName
            | Self::UserId
            | Self::PrincipalArn
            | Self::PrincipalAccount
            | Self::PrincipalType
            | Self::PrincipalIsService
            | Self::ViaService
            | Self::ResourceAccount
            | Self::Absent(_)
            | Self::AuthType
            | Self::SignatureAge
            | Self::ContentSha256
            | Self::SignatureVersion
            | Self::Claim => true,
            Self::DurationSeconds => action.starts_with("sts:"),
            Self::Prefix | Self::Delimiter => {
                ["ListBucket", "ListBucketVersions", "ListBucketMultipartUploads"].contains(&action)
            }
            Self::MaxKeys => ["ListBucket", "ListBucketVersions"].contains(&action),
            Self::VersionId => action.contains("ObjectVersion"),
            Self::Acl(_) => ["PutObject", "PutObjectAcl", "PutObjectVersionAcl", "PutBucketAcl"].contains(&action),
            Self::CopySource | Self::Upload(_) | Self::IfNoneMatch | Self::CreatesObject => action == "PutObject",
            Self::IfMatch => ["PutObject", "DeleteObject"].contains(&action),
            Self::LockMode | Self::LockUntil | Self::LockDays => ["PutObject", "PutObjectRetention"].contains(&action),
            Self::LegalHold => ["PutObject", "PutObjectLegalHold"].contains(&action),
            Self::ExistingTag(_) => ON_TAGGED.contains(&action),
            Self::RequestTag(_) | Self::RequestTagKeys => {
                ["PutObject", "PutObjectTagging", "PutObjectVersionTagging"].contains(&action)
            }
        }
    }
}
