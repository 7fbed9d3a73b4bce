//! Encrypts new objects and parts, and finds the keys of existing ones.
//!
//! The *operator's key* is the server's own encryption key (SSE-S3), and a *client's key* comes with the request (SSE-C). Content
//! is encrypted in *frames*, each with an authentication tag. These tags have nothing to do with S3's object tags.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use super::parts::StoredPart;
use super::sources::gone_or;
use super::{Context, ReceivedBody, Reply, Request, Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionHead};
use crate::catalog::QUOTA;
use crate::object::{Bucket, ObjectPath, Properties};
use crate::s3::body_check::BodySums;
use crate::s3::call::BucketSetting;
use crate::s3::encryption::frames::{MAX_SINGLE_BYTES, content_bytes, stored_bytes};
use crate::s3::encryption::{
    BlobKey, CustomerKey, Encryption, Keeper, NewKey, ObjectKey, Requested, Wanted, check_unencrypted,
    check_unencrypted_upload, default_kms_key, kept, kms, permit_client_keys,
};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept::of_body;

/// The headers of a response that say how an object is encrypted.
pub(super) type EncryptionHeaders = Vec<(&'static str, String)>;

/// How a driver encrypts the content of one blob.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Sealing {
    pub key: BlobKey,
    pub tags: Tags,
    /// The object's encryption key, if its ETag must not reveal the MD5 of the content.
    tag_key: Option<ObjectKey>,
}

/// Where the authentication tags of an encrypted blob's frames are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tags {
    /// Behind each frame.
    Between,
    /// In a [property](describe_body) of the object.
    Apart,
}

impl Sealing {
    /// For a blob whose entity tag is the MD5 of its content.
    #[must_use]
    pub const fn new(key: BlobKey, tags: Tags) -> Self {
        Self { key, tags, tag_key: None }
    }

    /// The length of the blob for content of this length.
    #[must_use]
    pub const fn stored_bytes(&self, content_bytes: u64) -> u64 {
        match self.tags {
            Tags::Between => stored_bytes(content_bytes),
            Tags::Apart => content_bytes,
        }
    }

    /// Converts the checksums of the plaintext to those that are stored and reported. With SSE-C, this disguises the MD5.
    #[must_use]
    pub fn sums_for_client(&self, sums: &BodySums) -> BodySums {
        let md5 = sums.md5.map(|md5| self.tag_key.as_ref().map_or(md5, |key| key.tag(md5)));
        BodySums { md5, checksum: sums.checksum }
    }
}

/// The properties that an object gets when its whole body has passed. `tags` are those that are [apart](Tags::Apart), or
/// empty.
#[must_use]
pub fn describe_body(sums: &BodySums, tags: &[u8]) -> Properties {
    let properties = of_body(sums.etag().as_ref(), sums.object_checksum().as_ref());
    let mut properties = properties.unwrap_or_else(|error| unreachable!("the description of a body is short: {error}"));
    if let Err(error) = properties.extend(&kept::of_tags(tags)) {
        unreachable!("the tags of a body are short: {error}");
    }
    properties
}

/// How a new object or part is encrypted.
pub(super) struct Encrypting {
    pub(super) encryption: Encryption,
    pub(super) key: ObjectKey,
    /// The name of the key, if it was asked for with `aws:kms`.
    pub(super) kms_name: Option<String>,
    pub(super) headers: EncryptionHeaders,
}

impl Encrypting {
    pub(super) fn new(
        encryption: Encryption,
        key: ObjectKey,
        kms_name: Option<&str>,
        client: Option<&CustomerKey>,
    ) -> Self {
        let headers = encryption.headers_with(kms_name, client);
        Self { encryption, key, kms_name: kms_name.map(String::from), headers }
    }

    /// Adds to the metadata of a new object how it is encrypted.
    pub(super) fn describe(&self, new: NewVersion) -> Result<NewVersion, S3Error> {
        let metadata = kept::with_encryption(new.metadata, &self.encryption)?;
        Ok(NewVersion { metadata: kms::with_name(metadata, self.kms_name.as_deref())?, ..new })
    }

    /// For the content of a small object, which is one blob.
    pub(super) fn of_content(&self) -> Sealing {
        Sealing { key: self.key.of_content(), tags: Tags::Apart, tag_key: self.tag_key() }
    }

    /// For the stored part at this path.
    pub(super) fn of_part(&self, part: &ObjectPath) -> Sealing {
        Sealing { key: self.key.of_part(part), tags: Tags::Between, tag_key: self.tag_key() }
    }

    fn tag_key(&self) -> Option<ObjectKey> {
        match self.encryption.keeper {
            Keeper::Client => Some(self.key.clone()),
            Keeper::Operator => None,
        }
    }
}

/// Adds the headers about encryption to a response.
pub(super) fn with_encryption_headers(reply: Reply, headers: &EncryptionHeaders) -> Reply {
    headers.iter().fold(reply, |reply, (name, value)| reply.header(name, value))
}

impl StoredPart {
    /// The same part with the length of its content, which was encrypted.
    pub(super) fn decrypted(self) -> Self {
        Self { length_bytes: content_bytes(self.length_bytes).unwrap_or(self.length_bytes), ..self }
    }
}

impl Service {
    /// The key for a new object in this bucket; `None` if it is not to be encrypted.
    ///
    /// # Errors
    /// If this server does not have the key, if the bucket blocks keys of clients, or if the catalog fails.
    async fn new_key<'a>(&'a self, bucket: &Bucket, requested: &'a Wanted) -> Result<Option<NewKey<'a>>, S3Error> {
        // This comes first even if the request decides, because the first object ends the time in which the store is new.
        let encrypts_all = self.settle_auto_encryption().await?;
        if let Some(id) = &requested.kms {
            return id.key(self.config.operator_keys.as_deref()).map(Some);
        }
        if requested.requested == Requested::Operator {
            return self.require_operator_key().map(Some);
        }
        let settings = self.settings(bucket).await?;
        let bucket_setting = settings.get(BucketSetting::Encryption.name());
        if let Some(key) = requested.client() {
            if let Some(setting) = bucket_setting {
                permit_client_keys(setting)?;
            }
            return Ok(Some(NewKey::Client(key)));
        }
        match bucket_setting {
            Some(setting) => self.default_key(setting).map(Some),
            None if encrypts_all => self.key_for_all_objects().map(Some),
            None => Ok(None),
        }
    }

    /// The server's own key, in a store that encrypts all new objects.
    fn key_for_all_objects(&self) -> Result<NewKey<'_>, S3Error> {
        self.config.operator_keys.as_deref().map(NewKey::Operator).ok_or_else(|| {
            let message = "This store encrypts all new objects, but this server has no encryption key. Start it with \
                 --encryption-key FILE.";
            let error = S3Error::new(ErrorCode::ServiceUnavailable).with_message(message);
            self.report_missing_key(&error);
            error
        })
    }

    /// The key for the new objects of a bucket with this encryption setting.
    ///
    /// # Errors
    /// If this server does not have the key.
    pub(super) fn default_key(&self, setting: &str) -> Result<NewKey<'_>, S3Error> {
        match default_kms_key(setting) {
            Some(id) => id.key(self.config.operator_keys.as_deref()),
            None => self.require_operator_key(),
        }
    }

    /// The key for a copy of an object that is encrypted like this; `None` if it is not to be encrypted. If neither the request
    /// nor the bucket says how, a copy of an encrypted object gets the key of the operator, as on S3.
    ///
    /// # Errors
    /// The same as for [`new_key`](Self::new_key), and if the copy of an encrypted object cannot be encrypted.
    pub(super) async fn new_key_of_copy<'a>(
        &'a self,
        bucket: &Bucket,
        requested: &'a Wanted,
        source: Option<&Encryption>,
    ) -> Result<Option<NewKey<'a>>, S3Error> {
        match self.new_key(bucket, requested).await? {
            None if source.is_some() => self.key_to_stay_encrypted().map(Some),
            key => Ok(key),
        }
    }

    /// The server's own key, for the copy of an encrypted object whose request names no encryption.
    ///
    /// # Errors
    /// `InvalidRequest` if this server has no key of the operator.
    pub(super) fn key_to_stay_encrypted(&self) -> Result<NewKey<'_>, S3Error> {
        self.config.operator_keys.as_deref().map(NewKey::Operator).ok_or_else(|| {
            let message = "The copy of an encrypted object must be encrypted, but this server has no encryption key. Send a \
                 customer-provided key (SSE-C) for the copy, or start all API servers with --encryption-key FILE.";
            S3Error::new(ErrorCode::InvalidRequest).with_message(message)
        })
    }

    /// The server's own key, for a new object with SSE-S3.
    ///
    /// # Errors
    /// `NotImplemented` if this server has no key of the operator.
    pub(super) fn require_operator_key(&self) -> Result<NewKey<'_>, S3Error> {
        self.config.operator_keys.as_deref().map(NewKey::Operator).ok_or_else(|| {
            let message = "This server has no encryption key. Create one with `lode encryption-key`, and start all \
                 API servers with --encryption-key FILE.";
            S3Error::new(ErrorCode::NotImplemented).with_message(message)
        })
    }

    /// How to encrypt a new object in this bucket; `None` if it is not to be encrypted.
    ///
    /// # Errors
    /// The same as for [`new_key`](Self::new_key).
    pub(super) async fn encrypting(&self, bucket: &Bucket, requested: &Wanted) -> Result<Option<Encrypting>, S3Error> {
        self.new_key(bucket, requested).await?.map(|key| self.encrypting_with(key, requested.client())).transpose()
    }

    /// How to encrypt a part of this upload; `None` if it is not to be encrypted.
    ///
    /// # Errors
    /// If the right key is missing.
    pub(super) fn encrypting_part(
        &self,
        upload: &crate::catalog::UploadRecord,
        client: Option<&CustomerKey>,
    ) -> Result<Option<Encrypting>, S3Error> {
        let Some(encryption) = kept::encryption_of_upload(upload.metadata.properties())? else {
            return check_unencrypted_upload(client).map(|()| None);
        };
        let key = encryption.open_upload(client, self.config.operator_keys.as_deref())?;
        Ok(Some(Encrypting::new(encryption, key, kms::name_in(upload.metadata.properties()), client)))
    }

    /// The key of an object with these properties; `None` if it is not encrypted.
    ///
    /// # Errors
    /// If the right key is missing.
    pub(super) fn open(
        &self,
        properties: &Properties,
        client: Option<&CustomerKey>,
    ) -> Result<Option<ObjectKey>, S3Error> {
        match Encryption::from_properties(properties)? {
            Some(encryption) => {
                let key = encryption.open(client, self.config.operator_keys.as_deref());
                if let Err(error) = &key
                    && error.code() == ErrorCode::ServiceUnavailable
                {
                    self.report_missing_key(error);
                }
                key.map(Some)
            }
            None => check_unencrypted(client).map(|()| None),
        }
    }

    /// Where to read a range of an encrypted object.
    ///
    /// # Errors
    /// `NoSuchUpload` if the object was replaced in the meantime.
    pub(super) async fn encrypted_sources(
        &self,
        path: &ObjectPath,
        head: &VersionHead,
        range: (u64, u64),
        key: &ObjectKey,
    ) -> Result<Vec<Source>, S3Error> {
        self.sources_of(path, head, range, Some(key)).await.map_err(|refusal| gone_or(&refusal))
    }

    /// Like [`open`](Self::open), for the client of this request. Clients of the HTTP API cannot send encryption keys.
    pub(super) fn key_for_response(
        &self,
        request: &Request<'_>,
        properties: &Properties,
        client: Option<&CustomerKey>,
    ) -> Result<Option<ObjectKey>, S3Error> {
        if request.is_plain()
            && Encryption::from_properties(properties)?.is_some_and(|found| found.keeper == Keeper::Client)
        {
            let message = "the object is encrypted with a customer-provided key (SSE-C): read it through the S3 API, \
                 with that key";
            return Err(S3Error::new(ErrorCode::AccessDenied).with_message(message));
        }
        self.open(properties, client)
    }

    /// Stores the request's body as a new object, and encrypts it if the request, the bucket or the store says so.
    pub(super) async fn receive_object(
        &self,
        cx: &mut Context<'_>,
        new: NewVersion,
        body: ReceivedBody,
        requested: &Wanted,
    ) -> Result<Reply, S3Error> {
        let Some(encrypting) = self.encrypting(&new.path.bucket, requested).await? else {
            // A body of unknown length is first stored as a part, so that the quota can be checked before the object is committed.
            if body.declared_bytes().is_none() && Box::pin(self.has_quota(&new.path.bucket)).await {
                return Box::pin(self.receive_in_part(cx, new, body, None)).await;
            }
            return self.receive(cx, new, body, None).await;
        };
        let new = encrypting.describe(new)?;
        let reply = if self.needs_part(body.declared_bytes()) {
            Box::pin(self.receive_in_part(cx, new, body, Some(&encrypting))).await?
        } else {
            Box::pin(self.receive(cx, new, body, Some(encrypting.of_content()))).await?
        };
        Ok(with_encryption_headers(reply, &encrypting.headers))
    }

    /// Whether an object of this length is too long to be one encrypted blob. An unknown length may be.
    pub(super) fn needs_part(&self, length_bytes: Option<u64>) -> bool {
        length_bytes
            .is_none_or(|length_bytes| length_bytes > self.config.max_encrypted_blob_bytes.min(MAX_SINGLE_BYTES))
    }

    /// How to encrypt a new object with this key.
    ///
    /// # Errors
    /// If the system provides no random bytes.
    pub(super) fn encrypting_with(&self, key: NewKey<'_>, client: Option<&CustomerKey>) -> Result<Encrypting, S3Error> {
        let (encryption, object_key) = key.lock(self.host.salt().ok_or_else(answer::unexpected)?);
        Ok(Encrypting::new(encryption, object_key, key.kms_name(), client))
    }

    async fn has_quota(&self, bucket: &Bucket) -> bool {
        self.settings(bucket).await.is_ok_and(|settings| settings.get(QUOTA).is_some())
    }
}

/// How to encrypt a copy that shares the data of this object; `None` if it cannot.
pub(super) fn shared(key: NewKey<'_>, client: Option<&CustomerKey>, other: &Encryption) -> Option<Encrypting> {
    key.shared_with(other).map(|object_key| Encrypting::new(*other, object_key, key.kms_name(), client))
}
