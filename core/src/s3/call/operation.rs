//! Gives each call the name of its operation, for logs, metrics and the table of [members](crate::s3::members).

use alloc::borrow::Cow;

use super::{BucketOperation, Call, ListStart, ObjectOperation, SettingAction};

impl Call {
    /// The name that S3 has for this call, such as `GetObject`.
    #[must_use]
    pub fn operation(&self) -> Cow<'static, str> {
        match self {
            Self::ListBuckets(_) => "ListBuckets".into(),
            Self::Bucket { call, .. } => call.operation(),
            Self::Object { call, .. } => call.operation(),
        }
    }
}

impl BucketOperation {
    fn operation(&self) -> Cow<'static, str> {
        match self {
            Self::Create { .. } => "CreateBucket".into(),
            Self::Head => "HeadBucket".into(),
            Self::Delete => "DeleteBucket".into(),
            Self::Location => "GetBucketLocation".into(),
            Self::List(list) => match list.start {
                ListStart::V1 { .. } => "ListObjects".into(),
                ListStart::V2 { .. } => "ListObjectsV2".into(),
            },
            Self::ListVersions(_) => "ListObjectVersions".into(),
            Self::ListUploads(_) => "ListMultipartUploads".into(),
            Self::DeleteObjects => "DeleteObjects".into(),
            Self::PostObject => "PostObject".into(),
            Self::Setting { setting, action } => alloc::format!("{}Bucket{setting:?}", verb(*action)).into(),
        }
    }
}

impl ObjectOperation {
    fn operation(&self) -> Cow<'static, str> {
        match self {
            Self::Get { head_only: true, .. } => "HeadObject".into(),
            Self::Get { head_only: false, .. } => "GetObject".into(),
            Self::Attributes { .. } => "GetObjectAttributes".into(),
            Self::Put => "PutObject".into(),
            Self::Copy(_) => "CopyObject".into(),
            Self::Delete => "DeleteObject".into(),
            Self::CreateUpload => "CreateMultipartUpload".into(),
            Self::PutPart { .. } => "UploadPart".into(),
            Self::CopyPart { .. } => "UploadPartCopy".into(),
            Self::ListParts { .. } => "ListParts".into(),
            Self::CompleteUpload { .. } => "CompleteMultipartUpload".into(),
            Self::AbortUpload { .. } => "AbortMultipartUpload".into(),
            Self::Setting { setting, action } => alloc::format!("{}Object{setting:?}", verb(*action)).into(),
        }
    }
}

const fn verb(action: SettingAction) -> &'static str {
    match action {
        SettingAction::Get => "Get",
        SettingAction::Put | SettingAction::PutAcl(_) => "Put",
        SettingAction::Delete => "Delete",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::request::RequestHead;

    #[test]
    fn a_call_has_the_name_of_s3() {
        for (line, name) in [
            ("GET /", "ListBuckets"),
            ("GET /photos?list-type=2", "ListObjectsV2"),
            ("PUT /photos?cors", "PutBucketCors"),
            ("HEAD /photos/a", "HeadObject"),
            ("PUT /photos/a?uploadId=u&partNumber=1", "UploadPart"),
            ("DELETE /photos/a?tagging", "DeleteObjectTagging"),
        ] {
            let (method, target) = line.split_once(' ').unwrap();
            let head = RequestHead { method, target: target.as_bytes(), headers: &[] };
            assert_eq!(Call::read(&head, &[]).unwrap().operation(), name, "{line}");
        }
    }
}
