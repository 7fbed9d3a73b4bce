//! Adds to an error the elements by which Amazon S3 says what the error is about. Clients decide by some of them: s3fs tells
//! "the file exists" from other failed conditions by `Condition`.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};

use super::{ErrorCode, S3Error};
use crate::s3::call::{Call, ObjectOperation, OtherApi, RequestKind, UploadId};
use crate::s3::request::RequestHead;

/// Errors that name their bucket.
const OF_BUCKET: [ErrorCode; 14] = [
    ErrorCode::BucketAlreadyExists,
    ErrorCode::BucketAlreadyOwnedByYou,
    ErrorCode::BucketNotEmpty,
    ErrorCode::NoSuchBucket,
    ErrorCode::NoSuchBucketPolicy,
    ErrorCode::NoSuchCORSConfiguration,
    ErrorCode::NoSuchLifecycleConfiguration,
    ErrorCode::NoSuchPublicAccessBlockConfiguration,
    ErrorCode::NoSuchTagSet,
    ErrorCode::NoSuchWebsiteConfiguration,
    ErrorCode::ObjectLockConfigurationNotFoundError,
    ErrorCode::OwnershipControlsNotFoundError,
    ErrorCode::ReplicationConfigurationNotFoundError,
    ErrorCode::ServerSideEncryptionConfigurationNotFoundError,
];

/// Errors that name their upload.
const OF_UPLOAD: [ErrorCode; 3] = [ErrorCode::InvalidPart, ErrorCode::InvalidPartOrder, ErrorCode::NoSuchUpload];

/// What a request is about, as far as its errors tell it.
#[derive(Debug, Clone)]
pub struct ErrorSubject {
    /// `None` if the request cannot be parsed.
    call: Option<Call>,
    kind: RequestKind,
    /// The header that a 412 is about, unless the error names another.
    condition: Option<&'static str>,
    has_if_match: bool,
    range: Option<String>,
    storage_class: Option<String>,
}

impl ErrorSubject {
    /// Reads the head of a request. `domains` are the same as for [`S3Call::read`](crate::s3::call::S3Call::read).
    #[must_use]
    pub fn from_head(head: &RequestHead<'_>, domains: &[&str]) -> Self {
        let text = |name| head.field(name).ok().flatten().map(Cow::into_owned);
        Self {
            call: Call::read(head, domains).ok(),
            kind: RequestKind::recognize(head, domains),
            condition: failed_condition(head),
            has_if_match: head.values("if-match").next().is_some(),
            range: text("range").or_else(|| text("x-amz-copy-source-range")),
            storage_class: text("x-amz-storage-class"),
        }
    }

    /// The error as the client gets it: with the elements that the request tells, unless the error has them already. If there
    /// is no bucket `minio`, a request for one of MinIO's paths is `NotImplemented`.
    #[must_use]
    pub fn complete(&self, mut error: S3Error) -> S3Error {
        if let (ErrorCode::NoSuchBucket, Some(Call::Object { path, .. })) = (error.code, &self.call)
            && let Some(api) = OtherApi::at(path)
        {
            return api.refusal();
        }
        let code = error.code;
        let (key, version) = self.missing_object().unzip();
        for (codes, name, value) in [
            (&OF_BUCKET[..], "BucketName", self.bucket()),
            (&[ErrorCode::NoSuchKey, ErrorCode::NoSuchVersion], "Key", key),
            (&[ErrorCode::NoSuchVersion], "VersionId", version.flatten()),
            (&OF_UPLOAD, "UploadId", self.upload().map(UploadId::as_str)),
            (&[ErrorCode::PreconditionFailed], "Condition", self.condition),
            (&[ErrorCode::InvalidRange], "RangeRequested", self.range.as_deref()),
            (&[ErrorCode::InvalidStorageClass], "StorageClassRequested", self.storage_class.as_deref()),
        ] {
            if let Some(value) = value.filter(|_| codes.contains(&code) && error.detail(name).is_none()) {
                error = error.with(name, value.to_string());
            }
        }
        error
    }

    /// Like [`S3Error::to_xml`], but in the format that the client of this request reads.
    #[must_use]
    pub fn to_xml(&self, error: &S3Error, resource: &str, request_id: &str) -> String {
        if self.kind != RequestKind::Sts {
            return error.to_xml(resource, request_id);
        }
        crate::s3::sts::error_to_xml(error.code.as_str(), &error.message, request_id)
    }

    /// `None` if there are two buckets, because it is unknown which one the error is about.
    fn bucket(&self) -> Option<&str> {
        let call = self.call.as_ref()?;
        let bucket = call.bucket()?;
        call.source().is_none_or(|source| source.path.bucket == *bucket).then(|| bucket.as_str())
    }

    /// The key and version that the request needs. `None` for a copy that needs its destination, too.
    fn missing_object(&self) -> Option<(&str, Option<&str>)> {
        let call @ Call::Object { path, version, .. } = self.call.as_ref()? else { return None };
        let (path, version) = match call.source() {
            Some(_) if self.has_if_match => return None,
            Some(source) => (&source.path, &source.version),
            None => (path, version),
        };
        Some((path.key.as_str(), version.as_ref().map(|version| version.as_str())))
    }

    fn upload(&self) -> Option<&UploadId> {
        let Call::Object { call, .. } = self.call.as_ref()? else { return None };
        match call {
            ObjectOperation::PutPart { upload, .. }
            | ObjectOperation::CopyPart { upload, .. }
            | ObjectOperation::ListParts { upload, .. }
            | ObjectOperation::CompleteUpload { upload }
            | ObjectOperation::AbortUpload { upload } => Some(upload),
            ObjectOperation::Get { .. }
            | ObjectOperation::Attributes { .. }
            | ObjectOperation::Put
            | ObjectOperation::Copy(_)
            | ObjectOperation::Delete
            | ObjectOperation::CreateUpload
            | ObjectOperation::Setting { .. } => None,
        }
    }
}

/// The condition on the object itself that has failed, if one has.
fn failed_condition(head: &RequestHead<'_>) -> Option<&'static str> {
    // This fails for every object that exists, whatever the other conditions say. A read gets 304 for it.
    if !matches!(head.method, "GET" | "HEAD") && head.values("if-none-match").any(|value| value == b"*") {
        return Some("If-None-Match");
    }
    // In the order in which they are evaluated.
    ["If-Match", "If-Unmodified-Since", "If-None-Match"].into_iter().find(|name| head.values(name).next().is_some())
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    fn told(line: &str, headers: &[(&str, &str)], error: impl Into<S3Error>) -> String {
        let (method, target) = line.split_once(' ').unwrap();
        let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
        let subject =
            ErrorSubject::from_head(&RequestHead { method, target: target.as_bytes(), headers: &headers }, &[]);
        subject.to_xml(&subject.complete(error.into()), "/", "7")
    }

    #[test]
    fn a_failed_condition_has_its_name() {
        let (new, tag) = (("if-none-match", "*"), ("if-match", "\"a\""));
        for (line, headers, name) in [
            ("PUT /photos/a", &[new][..], "If-None-Match"),
            ("PUT /photos/a", &[tag], "If-Match"),
            ("GET /photos/a", &[new, tag], "If-Match"),
            ("GET /photos/a", &[new, ("if-unmodified-since", "Sun, 06 Nov 1994 08:49:37 GMT")], "If-Unmodified-Since"),
        ] {
            let text = told(line, headers, ErrorCode::PreconditionFailed);
            assert!(text.contains(&alloc::format!("<Condition>{name}</Condition>")), "{text}");
        }
        let named = S3Error::new(ErrorCode::PreconditionFailed).with("Condition", "x-amz-if-match-size");
        assert!(!told("DELETE /photos/a", &[tag], named).contains("If-Match"));
    }

    #[test]
    fn a_copy_names_only_what_is_surely_missing() {
        let source = ("x-amz-copy-source", "films/b");
        assert!(told("PUT /photos/a", &[source], ErrorCode::NoSuchKey).contains("<Key>b</Key>"));
        assert!(!told("PUT /photos/a", &[source, ("if-match", "*")], ErrorCode::NoSuchKey).contains("<Key>"));
        assert!(!told("PUT /photos/a", &[source], ErrorCode::NoSuchBucket).contains("<BucketName>"));
    }

    #[test]
    fn other_apis_get_what_their_clients_read() {
        assert!(told("GET /minio/admin/v3/info", &[], ErrorCode::NoSuchBucket).contains("<Code>NotImplemented<"));
        assert!(told("GET /minio/admin/v3/info", &[], ErrorCode::NoSuchKey).contains("<Code>NoSuchKey<"));
        assert!(told("POST /", &[], ErrorCode::NotImplemented).ends_with("</ErrorResponse>"));
    }
}
