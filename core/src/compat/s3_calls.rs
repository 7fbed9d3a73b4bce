//! The released functions that take or return an [`S3Call`]. They convert it, and pass it to the current code.
//!
//! Programs may match the released enums exhaustively, so these cannot gain variants. If [`Call`] gains an operation,
//! [`S3Call::read`] must go on refusing it with `NotImplemented`.

#[cfg(test)]
mod tests;
mod types;

use alloc::borrow::Cow;
use alloc::boxed::Box;

pub use self::types::{BucketCall, ObjectCall, S3Call};
use crate::auth::access_key::Access;
use crate::object::Bucket;
use crate::routes::console::is_safe_attachment;
use crate::routes::s3_call::equivalent_call;
use crate::s3::access::{BucketGuard, BucketPolicy, HeldCall, Need, RequestContext, Subject};
use crate::s3::call::{Call, CopySource, SettingAction};
use crate::s3::error::S3Error;
use crate::s3::request::RequestHead;

// The `const` functions cannot convert the call, because that allocates.
impl S3Call {
    /// Parses the head of a request. This does not look at the body.
    ///
    /// `domains` are the host names of this endpoint that have a subdomain for each bucket, in lower case. With
    /// `s3.example.org`, the bucket `photos` is also available at `photos.s3.example.org`.
    ///
    /// # Errors
    /// The S3 error for a request that is malformed or uses a feature that is not implemented.
    pub fn read(head: &RequestHead<'_>, domains: &[&str]) -> Result<Self, S3Error> {
        Call::read(head, domains).map(Self::from_current)
    }

    /// The bucket that a request is about, whatever it asks for. Also for a preflight request of a browser, which is no call.
    ///
    /// # Errors
    /// The S3 error for an invalid name of a bucket or object.
    pub fn bucket_named_in(head: &RequestHead<'_>, domains: &[&str]) -> Result<Option<Bucket>, S3Error> {
        Call::bucket_named_in(head, domains)
    }

    /// The name that S3 has for this call, such as `GetObject`.
    #[must_use]
    pub fn operation(&self) -> Cow<'static, str> {
        self.to_current().operation()
    }

    /// The bucket that the call is about.
    #[must_use]
    pub const fn bucket(&self) -> Option<&Bucket> {
        match self {
            Self::Object { path, .. } => Some(&path.bucket),
            Self::Bucket { bucket, .. } => Some(bucket),
            Self::ListBuckets(_) => None,
        }
    }

    /// The source, if the call is a copy.
    #[must_use]
    pub const fn source(&self) -> Option<&CopySource> {
        if let Self::Object { call: ObjectCall::Copy(source) | ObjectCall::CopyPart { source, .. }, .. } = self {
            Some(source)
        } else {
            None
        }
    }

    /// Whether the call changes anything. A read-only key must not make such a call. A copy also reads its source.
    #[must_use]
    pub const fn writes(&self) -> bool {
        let only_reads = match self {
            Self::ListBuckets(_) => true,
            Self::Bucket { call, .. } => matches!(
                call,
                BucketCall::Head
                    | BucketCall::Location
                    | BucketCall::List(_)
                    | BucketCall::ListVersions(_)
                    | BucketCall::ListUploads(_)
                    | BucketCall::Setting { action: SettingAction::Get, .. }
            ),
            Self::Object { call, .. } => matches!(
                call,
                ObjectCall::Get { .. }
                    | ObjectCall::Attributes { .. }
                    | ObjectCall::ListParts { .. }
                    | ObjectCall::Setting { action: SettingAction::Get, .. }
            ),
        };
        !only_reads
    }

    fn to_held(&self) -> HeldCall<'static> {
        HeldCall::Owned(Box::new(self.to_current()))
    }
}

impl<'a> Need<'a> {
    /// What the call needs in the bucket that it is about. `None` if no policy decides about such calls: listing all buckets,
    /// creating one, and forms, whose fields must be read first.
    #[must_use]
    pub fn of(call: &'a S3Call) -> Option<Self> {
        // `Need::bucket` and others return references that outlive the need, so they must point into the caller's call.
        let subject = match call {
            S3Call::ListBuckets(_) => return None,
            S3Call::Bucket { bucket, .. } => Subject::bucket(bucket),
            S3Call::Object {
                path,
                version,
                call: ObjectCall::ListParts { upload, .. } | ObjectCall::AbortUpload { upload },
            } => Subject::upload(path, version.as_ref(), upload),
            S3Call::Object { path, version, .. } => Subject::object(path, version.as_ref()),
        };
        Self::for_held_call(call.to_held(), subject)
    }

    /// What a copy needs in the bucket of its source. `None` for other calls.
    #[must_use]
    pub fn of_source(call: &'a S3Call) -> Option<Self> {
        call.source().map(|source| Self::for_held_source(call.to_held(), source))
    }
}

impl Access {
    /// Whether the key may make this call, in a bucket without ACLs. The table of the [module](crate::s3::access) says what each
    /// call needs.
    #[must_use]
    pub fn allows(&self, call: &S3Call) -> bool {
        self.allows_call(&call.to_current())
    }
}

impl BucketPolicy {
    /// Whether the decision depends on the tags that a copy takes over from its source. They must then be in the
    /// [context](RequestContext) as the new tags, both for the copy and for its source.
    #[must_use]
    pub fn asks_for_copied_tags(&self, call: &S3Call, head: &RequestHead<'_>) -> bool {
        self.needs_copied_tags(&call.to_current(), head)
    }
}

impl BucketGuard {
    /// Whether the decision depends on the tags that a copy takes over from its source. See
    /// [`BucketPolicy::asks_for_copied_tags`].
    #[must_use]
    pub fn asks_for_copied_tags(&self, call: &S3Call, head: &RequestHead<'_>) -> bool {
        self.needs_copied_tags(&call.to_current(), head)
    }

    /// Whether a client that may not read an object is told that it is missing: the policy lets it list this name.
    #[must_use]
    pub fn tells_missing(&self, call: &S3Call, context: &RequestContext<'_>) -> bool {
        self.reveals_missing(&call.to_current(), context)
    }
}

/// Whether the browser itself may send this call, for a download, a picture or a player. It then has its session in its
/// address. The call must read an object as an attachment, and must replace the stored type by one that cannot run.
#[must_use]
pub fn is_safe_to_open(call: &S3Call) -> bool {
    is_safe_attachment(&call.to_current())
}

/// The call of S3 that does the same as this request to the HTTP API. `None` if the request is not about objects: no policy
/// decides about these.
#[must_use]
pub fn s3_call(method: &str, target: &[u8]) -> Option<S3Call> {
    equivalent_call(method, target).map(S3Call::from_current)
}
