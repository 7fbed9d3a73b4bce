//! What is known about a request when a policy decides about it.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::net::IpAddr;

use super::action::Need;
use super::condition::Answer;
use super::key::ConditionKey;
use super::principal::{self, ACCOUNT, ANONYMOUS};
use crate::auth::access_key::KeyId;
use crate::base::time::WallTime;
use crate::catalog::Lock;
use crate::s3::acl::{Acl, CannedAcl};
use crate::s3::call::{BucketOperation, Call, ObjectOperation, has_parameter};
use crate::s3::error::S3Error;
use crate::s3::proxy::UNKNOWN_TLS_VERSION;
use crate::s3::request::RequestHead;
use crate::s3::tags::Tags;
use crate::s3::time::{XmlTime, read_stamp};
use crate::s3::upload::replaces;

/// The longest value that conditions look at, in bytes. It limits the time that a decision takes.
const MAX_VALUE_BYTES: usize = 2048;

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1000;

/// A request, as far as policies can ask about it.
#[derive(Debug, Clone, Copy)]
pub struct RequestContext<'a> {
    /// For a form, its fields take the place of the headers.
    pub head: &'a RequestHead<'a>,
    /// `None` for a request without a key.
    pub signer: Option<Signer<'a>>,
    /// The address of the client. That of a proxy in front of this server, unless it is [trusted](crate::s3::proxy). An
    /// unspecified address means that such a proxy has not told it.
    pub address: IpAddr,
    /// The version of TLS, such as `1.3`, or [`UNKNOWN_TLS_VERSION`]. `None` for plain HTTP.
    pub tls: Option<&'a str>,
    pub now: WallTime,
    /// The tags of the object that the request is about. Only needed if the policy
    /// [asks for them](super::BucketPolicy::asks_for_tags). `None` if there is no such object.
    pub existing_tags: Option<&'a Tags>,
    /// The access control list of that object, or of the [unfinished upload](Need::upload). Only needed if the
    /// [guard](super::super::BucketGuard::asks_for_acl) asks for it.
    pub existing_acl: Option<&'a Acl>,
    /// The tags in the body of the request, once it is read. For a copy, those that it takes over from its source, if the
    /// policy [asks for them](super::BucketPolicy::asks_for_copied_tags).
    pub new_tags: Option<&'a Tags>,
    /// The lock in the body of the request, once it is read.
    pub new_lock: Option<Lock>,
}

/// The access key that has signed a request, and how.
#[derive(Debug, Clone, Copy)]
pub struct Signer<'a> {
    pub key: &'a KeyId,
    /// Whether this is the root key, which can always read and change policies.
    pub is_root: bool,
    pub place: SignaturePlace,
    /// Whether the signature has version 2 and not 4.
    pub is_version_2: bool,
}

/// Where the signature of a request is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignaturePlace {
    Header,
    /// In the query of a presigned URL.
    Query,
    Form,
}

impl<'a> RequestContext<'a> {
    /// An unsigned request over plain HTTP, about whose object and body nothing is known.
    pub(crate) const fn anonymous(head: &'a RequestHead<'a>, address: IpAddr, now: WallTime) -> Self {
        Self {
            head,
            signer: None,
            address,
            tls: None,
            now,
            existing_tags: None,
            existing_acl: None,
            new_tags: None,
            new_lock: None,
        }
    }

    /// What the request says about a key, for one action of this need.
    pub(super) fn answer(&self, key: &ConditionKey, need: &'a Need<'_>, action: &str) -> Answer<'a> {
        if !key.is_about(action) {
            return Answer::Values(Vec::new());
        }
        let answer = match key {
            ConditionKey::CurrentTime => one(XmlTime(self.now).to_string()),
            ConditionKey::EpochTime => one((self.now.as_millis() / 1000).to_string()),
            ConditionKey::SourceIp if self.address.is_unspecified() => Answer::Unclear,
            ConditionKey::SourceIp => one(self.address.to_canonical().to_string()),
            ConditionKey::SecureTransport => flag(self.tls.is_some()),
            ConditionKey::TlsVersion if self.tls == Some(UNKNOWN_TLS_VERSION) => Answer::Unclear,
            ConditionKey::TlsVersion => maybe(self.tls),
            ConditionKey::UserAgent => sent(self.head.header("user-agent")),
            ConditionKey::Referer => sent(self.head.header("referer")),
            ConditionKey::UserName => maybe(self.signer.map(|signer| signer.key.as_str())),
            ConditionKey::UserId => one(self.signer.map_or(ANONYMOUS, |signer| signer.key.as_str())),
            ConditionKey::PrincipalArn => {
                Answer::Values(self.signer.iter().flat_map(principal::arns).map(Cow::Owned).collect())
            }
            ConditionKey::PrincipalAccount => one(if self.signer.is_some() { ACCOUNT } else { ANONYMOUS }),
            ConditionKey::PrincipalType => {
                one(self.signer.map_or("Anonymous", |signer| if signer.is_root { "Account" } else { "User" }))
            }
            ConditionKey::PrincipalIsService => maybe(self.signer.map(|_| "false")),
            ConditionKey::ViaService => flag(false),
            ConditionKey::ResourceAccount => one(ACCOUNT),
            ConditionKey::Absent(_) => Answer::Values(Vec::new()),
            ConditionKey::Claim => Answer::Unclear,
            ConditionKey::DurationSeconds => {
                need.duration_seconds.map_or(Answer::Elsewhere, |seconds| one(seconds.to_string()))
            }
            ConditionKey::SignatureAge => self.signature_age(),
            ConditionKey::ContentSha256 => self.content_sha256(),
            ConditionKey::IfMatch => self.of_precondition("if-match", need),
            ConditionKey::IfNoneMatch => match self.of_precondition("if-none-match", need) {
                // S3 takes only `*`. With any other value, a client could pass the policy and still replace an object.
                Answer::Values(values) if values.iter().any(|value| value != "*") => Answer::Unclear,
                answer @ (Answer::Values(_) | Answer::Unclear | Answer::Elsewhere) => answer,
            },
            ConditionKey::CreatesObject => flag(creates_object(need)),
            ConditionKey::AuthType => maybe(self.signer.map(|signer| match signer.place {
                SignaturePlace::Header => "REST-HEADER",
                SignaturePlace::Query => "REST-QUERY-STRING",
                SignaturePlace::Form => "POST",
            })),
            ConditionKey::SignatureVersion => {
                maybe(self.signer.map(|signer| if signer.is_version_2 { "AWS" } else { "AWS4-HMAC-SHA256" }))
            }
            ConditionKey::Prefix | ConditionKey::Delimiter | ConditionKey::MaxKeys => self.of_listing(key, need),
            ConditionKey::VersionId => maybe(need.version().map(|version| version.as_str())),
            ConditionKey::CopySource if names_source_later(need) => Answer::Elsewhere,
            ConditionKey::CopySource => maybe(need.copy_source().map(|source| source.path.to_string())),
            ConditionKey::Acl(header) | ConditionKey::Upload(header) => self.of_upload(header, need),
            ConditionKey::LockMode => {
                self.of_new_lock(need, |lock| lock.retention.map(|retention| retention.mode.as_str().into()))
            }
            ConditionKey::LockUntil => self.of_new_lock(need, |lock| {
                lock.retention.map(|retention| XmlTime(retention.until(self.now)).to_string().into())
            }),
            ConditionKey::LockDays => self.of_new_lock(need, |lock| {
                let until = lock.retention?.until(self.now).as_millis();
                Some(until.saturating_sub(self.now.as_millis()).div_ceil(DAY_MILLIS).to_string().into())
            }),
            ConditionKey::LegalHold => {
                self.of_new_lock(need, |lock| lock.legal_hold.map(|holds| if holds { "ON" } else { "OFF" }.into()))
            }
            ConditionKey::ExistingTag(name) => {
                self.existing_tags.map_or(Answer::Values(Vec::new()), |tags| value_of(tags, name))
            }
            ConditionKey::RequestTag(name) => self.of_new_tags(need, |tags| value_of(tags, name)),
            ConditionKey::RequestTagKeys => self.of_new_tags(need, |tags| {
                Answer::Values(tags.iter().map(|(name, _)| Cow::Owned(name.into())).collect())
            }),
        };
        match answer {
            Answer::Values(values) if values.iter().any(|value| value.len() > MAX_VALUE_BYTES) => Answer::Unclear,
            answer @ (Answer::Values(_) | Answer::Unclear | Answer::Elsewhere) => answer,
        }
    }

    /// What the client also needs permission for because the new object gets tags.
    pub(in crate::s3::access) fn action_on_tags(&self, need: &Need<'_>) -> Option<&'static str> {
        let has_new_tags = self.new_tags.is_some_and(|tags| !tags.is_empty());
        let copies_tags = has_new_tags && need.call().is_some_and(|call| copies_tags(call, self.head));
        if need.is_source() {
            let action = if need.version().is_some() { "GetObjectVersionTagging" } else { "GetObjectTagging" };
            return copies_tags.then_some(action);
        }
        (copies_tags || self.sends_tags(need)).then_some("PutObjectTagging")
    }

    /// What the client also needs permission for because the new object gets a lock.
    pub(in crate::s3::access) fn actions_on_locks(&self, need: &Need<'_>) -> [Option<&'static str>; 2] {
        if need.is_source() || !stores_headers(need) {
            return [None; 2];
        }
        // A malformed lock is refused later.
        let lock = Lock::of_upload(self.head).unwrap_or_default();
        [lock.retention.map(|_| "PutObjectRetention"), lock.legal_hold.map(|_| "PutObjectLegalHold")]
    }

    /// Whether the client chooses the access control list of a new object.
    pub(in crate::s3::access) fn sends_acl(&self, need: &Need<'_>) -> bool {
        // What is wrong with the list is told later.
        let is_default = || matches!(CannedAcl::read(self.head), Ok(None | Some(CannedAcl::Private)));
        !need.is_source() && stores_headers(need) && !is_default()
    }

    /// Only links and forms have an age. Those of version 2 do not say when they were signed.
    fn signature_age(&self) -> Answer<'a> {
        let date = match self.signer.map(|signer| (signer.place, signer.is_version_2)) {
            None | Some((SignaturePlace::Header, _)) => return Answer::Values(Vec::new()),
            Some((SignaturePlace::Query | SignaturePlace::Form, true)) => return Answer::Unclear,
            Some((SignaturePlace::Query, false)) => self.head.parameter("x-amz-date"),
            Some((SignaturePlace::Form, false)) => self.head.field("x-amz-date"),
        };
        let signed_at = date.ok().flatten().and_then(|date| read_stamp(&date));
        signed_at.map_or(Answer::Unclear, |at| one(self.now.as_millis().saturating_sub(at.as_millis()).to_string()))
    }

    /// Who has a link can add the header, so only the link itself counts.
    fn content_sha256(&self) -> Answer<'a> {
        const NAME: &str = "x-amz-content-sha256";
        if self.signer.is_some_and(|signer| signer.place == SignaturePlace::Query) {
            return sent(self.head.parameter(NAME).map(|value| value.or(Some(Cow::Borrowed("UNSIGNED-PAYLOAD")))));
        }
        sent(self.head.header(NAME))
    }

    /// A header that makes a write conditional. It counts only in requests that obey it.
    fn of_precondition(&self, name: &'static str, need: &Need<'_>) -> Answer<'a> {
        let deletes = matches!(need.object_operation(), Some(ObjectOperation::Delete));
        match (deletes, self.head.method) {
            (true, "DELETE") => sent(self.head.header(name)),
            // DeleteObjects has its conditions in its body.
            (true, _) => Answer::Unclear,
            (false, _) if creates_object(need) => sent(self.head.header(name)),
            (false, _) => Answer::Values(Vec::new()),
        }
    }

    /// What the request says about a new lock.
    fn of_new_lock(&self, need: &Need<'_>, read: impl Fn(Lock) -> Option<Cow<'a, str>>) -> Answer<'a> {
        if let Some(lock) = self.new_lock {
            return maybe(read(lock));
        }
        if continues_upload(need) || matches!(need.object_operation(), Some(ObjectOperation::Setting { .. })) {
            return Answer::Elsewhere;
        }
        Lock::of_upload(self.head).map_or(Answer::Unclear, |lock| maybe(read(lock)))
    }

    /// Whether the request gives tags to a new object in its headers.
    fn sends_tags(&self, need: &Need<'_>) -> bool {
        stores_headers(need)
            && self.head.field("x-amz-tagging").is_ok_and(|text| text.is_some_and(|text| !text.is_empty()))
    }

    /// The parameters of a listing. They are taken from the parsed call, so that both always mean the same.
    fn of_listing(&self, key: &ConditionKey, need: &'a Need<'_>) -> Answer<'a> {
        let Some(operation) = need.bucket_operation() else { return Answer::Values(Vec::new()) };
        let (prefix, delimiter, max_keys) = match operation {
            BucketOperation::List(list) => (&list.prefix, &list.delimiter, Some(list.max_keys)),
            BucketOperation::ListVersions(list) => (&list.prefix, &list.delimiter, Some(list.max_keys)),
            BucketOperation::ListUploads(list) => (&list.prefix, &list.delimiter, None),
            BucketOperation::Create { .. }
            | BucketOperation::Head
            | BucketOperation::Delete
            | BucketOperation::Location
            | BucketOperation::DeleteObjects
            | BucketOperation::PostObject
            | BucketOperation::Setting { .. } => return Answer::Values(Vec::new()),
        };
        let (name, value) = if *key == ConditionKey::Prefix {
            ("prefix", Some(Cow::Borrowed(prefix.as_str())))
        } else if *key == ConditionKey::Delimiter {
            ("delimiter", Some(Cow::Borrowed(delimiter.as_deref().unwrap_or_default())))
        } else {
            ("max-keys", max_keys.map(|count| Cow::Owned(count.to_string())))
        };
        maybe(value.filter(|_| has_parameter(self.head, name)))
    }

    /// A header of an upload. Only the request that begins an upload in parts has it.
    fn of_upload(&self, name: &'static str, need: &Need<'_>) -> Answer<'a> {
        if continues_upload(need) { Answer::Elsewhere } else { sent(self.head.field(name)) }
    }

    fn of_new_tags(&self, need: &Need<'_>, values: impl Fn(&Tags) -> Answer<'a>) -> Answer<'a> {
        if let Some(tags) = self.new_tags {
            return values(tags);
        }
        if continues_upload(need) || matches!(need.object_operation(), Some(ObjectOperation::Setting { .. })) {
            return Answer::Elsewhere;
        }
        let is_copy = need.copy_source().is_some();
        match replaces(self.head, "x-amz-tagging-directive") {
            // The new object gets the tags of its source.
            Ok(false) if is_copy => Answer::Values(Vec::new()),
            Ok(_) => Tags::of_upload(self.head).map_or(Answer::Unclear, |tags| values(&tags)),
            Err(_) => Answer::Unclear,
        }
    }
}

/// Whether the call is a copy that takes over the tags of its source.
pub(crate) fn copies_tags(call: &Call, head: &RequestHead<'_>) -> bool {
    matches!(call, Call::Object { call: ObjectOperation::Copy(_), .. })
        && replaces(head, "x-amz-tagging-directive") == Ok(false)
}

/// Whether the headers of the call describe a new object.
fn stores_headers(need: &Need<'_>) -> bool {
    matches!(
        need.object_operation(),
        Some(ObjectOperation::Put | ObjectOperation::Copy(_) | ObjectOperation::CreateUpload)
    )
}

/// Whether there is a new object after the call.
fn creates_object(need: &Need<'_>) -> bool {
    matches!(
        need.object_operation(),
        Some(ObjectOperation::Put | ObjectOperation::Copy(_) | ObjectOperation::CompleteUpload { .. })
    )
}

/// Whether the call belongs to an upload whose parts can have sources.
fn names_source_later(need: &Need<'_>) -> bool {
    matches!(need.object_operation(), Some(ObjectOperation::CreateUpload | ObjectOperation::CompleteUpload { .. }))
}

/// Whether the call belongs to an upload that another request has begun.
fn continues_upload(need: &Need<'_>) -> bool {
    matches!(
        need.object_operation(),
        Some(
            ObjectOperation::PutPart { .. } | ObjectOperation::CopyPart { .. } | ObjectOperation::CompleteUpload { .. }
        )
    )
}

/// The value of a tag. Its name is a part of a condition key, so its case does not matter. But an object can have both
/// `class` and `Class`.
fn value_of<'a>(tags: &Tags, name: &str) -> Answer<'a> {
    let name = name.to_lowercase();
    let mut values = tags.iter().filter(|(own, _)| own.to_lowercase() == name).map(|(_, value)| value);
    let first = values.next();
    if values.any(|other| Some(other) != first) { Answer::Unclear } else { maybe(first.map(String::from)) }
}

fn flag<'a>(value: bool) -> Answer<'a> {
    one(if value { "true" } else { "false" })
}

fn one<'a>(value: impl Into<Cow<'a, str>>) -> Answer<'a> {
    maybe(Some(value))
}

fn maybe<'a>(value: Option<impl Into<Cow<'a, str>>>) -> Answer<'a> {
    Answer::Values(value.map(Into::into).into_iter().collect())
}

fn sent<'a>(value: Result<Option<impl Into<Cow<'a, str>>>, S3Error>) -> Answer<'a> {
    value.map_or(Answer::Unclear, maybe)
}
