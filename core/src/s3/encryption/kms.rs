//! `aws:kms` as MinIO has it with `MINIO_KMS_SECRET_KEY`: one key of the operator has a name, by which clients can ask for it.
//!
//! Such an object is encrypted like one with SSE-S3. Its property `s3-kms-key` only decides what the headers of responses say.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::request::{METHOD, no_kms};
use super::{CustomerKey, Encryption, Keeper, NewKey, OperatorKeys, Requested};
use crate::object::{Metadata, Properties};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept::with_more;
use crate::s3::request::RequestHead;

pub(super) const KMS: &str = "aws:kms";

pub(crate) const KEY_ID: &str = "x-amz-server-side-encryption-aws-kms-key-id";

pub(crate) const ARN_PREFIX: &str = "arn:aws:kms:";

pub(crate) const PROPERTY: &str = "s3-kms-key";

/// The key ID that a client or a bucket has named for `aws:kms`. It is empty for the default key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KmsKeyId(pub(super) String);

/// How a request wants a new object to be encrypted. Unlike [`Requested`], this includes `aws:kms`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) requested: Requested,
    pub(crate) kms: Option<KmsKeyId>,
}

impl Wanted {
    /// Reads the headers of an upload, or of a copy.
    pub(crate) fn read(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        match Requested::read(head) {
            Ok(requested) => Ok(Self { requested, kms: None }),
            // `Requested` gives this error only after all its other checks have passed.
            Err(error) if error.code() == ErrorCode::NotImplemented && head.field(METHOD)?.as_deref() == Some(KMS) => {
                let id = KmsKeyId(head.field(KEY_ID)?.unwrap_or_default().to_string());
                Ok(Self { requested: Requested::Operator, kms: Some(id) })
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) const fn client(&self) -> Option<&CustomerKey> {
        self.requested.client()
    }

    pub(crate) const fn is_explicit(&self) -> bool {
        self.requested.is_explicit()
    }
}

impl KmsKeyId {
    /// Finds the key among those of a server.
    pub(crate) fn key<'a>(&self, keys: Option<&'a OperatorKeys>) -> Result<NewKey<'a>, S3Error> {
        let key = keys.and_then(OperatorKeys::for_kms).ok_or_else(no_kms)?;
        let asked = self.0.strip_prefix(ARN_PREFIX).unwrap_or(&self.0);
        if asked.is_empty() || key.kms_name() == Some(asked) {
            return Ok(NewKey::Operator(key));
        }
        let message = format!("There is no KMS key {asked:.80}. Lode has only the key of MINIO_KMS_SECRET_KEY.");
        Err(S3Error::argument(KEY_ID, &self.0, message))
    }
}

impl NewKey<'_> {
    /// The name of the key, if it was asked for with `aws:kms`.
    pub(crate) fn kms_name(&self) -> Option<&str> {
        match self {
            Self::Operator(keys) => keys.kms_name(),
            Self::Client(_) => None,
        }
    }
}

impl Encryption {
    /// Like [`headers`](Self::headers), for an object that may have been stored with `aws:kms` and a key of this name.
    pub(crate) fn headers_with(
        &self,
        kms_name: Option<&str>,
        client: Option<&CustomerKey>,
    ) -> Vec<(&'static str, String)> {
        match kms_name.filter(|_| self.keeper == Keeper::Operator) {
            Some(name) => [(METHOD, KMS.into()), (KEY_ID, format!("{ARN_PREFIX}{name}"))].into(),
            None => self.headers(client).collect(),
        }
    }
}

/// The name of the key with which an object or an upload was stored, if that was done with `aws:kms`.
pub(crate) fn name_in(properties: &Properties) -> Option<&str> {
    properties.get(PROPERTY)
}

/// Notes the name of the key, if there is one, in the metadata of a new object or upload.
pub(crate) fn with_name(metadata: Metadata, name: Option<&str>) -> Result<Metadata, S3Error> {
    match name {
        Some(name) => with_more(metadata, PROPERTY, name),
        None => Ok(metadata),
    }
}
