//! Keeps the multipart copy of an encrypted object encrypted.
//!
//! A client begins an upload before it names the source, and `aws s3 mv` asks for no encryption then. Such an upload gets its
//! encryption *late*: each part that is copied from an encrypted object is encrypted with the operator's key, and records that.
//! If the client completes the upload with such a part, the other parts are encrypted too, and so is the object.

use alloc::vec::Vec;

use super::complete::WantedPart;
use super::encryption::Encrypting;
use super::parts::{StoredPart, new_part};
use super::uploads::Layout;
use super::{Service, answer};
use crate::api_server::messages::versions::VersionResponse;
use crate::base::hex;
use crate::catalog::UploadRecord;
use crate::catalog::uploads::parts_prefix;
use crate::s3::encryption::kept::{encryption_of_part, with_encryption_of_part};
use crate::s3::encryption::{Encryption, ObjectKey, Salt};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept;

impl Service {
    /// How to encrypt a part of an upload that began without encryption.
    ///
    /// # Errors
    /// If this server has no encryption key, or if the upload cannot have encrypted parts.
    pub(super) fn encrypting_late(&self, upload: &UploadRecord) -> Result<Encrypting, S3Error> {
        if Layout::from_upload_id(&upload.id, &upload.path)? == Layout::Shared {
            let message =
                "An earlier release has begun this upload, so it cannot have encrypted parts. Begin it again.";
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
        }
        // All servers must arrive at the same key for the object. The ID begins with the time and a random number.
        let digits = upload.id.as_str().get(..2 * size_of::<Salt>());
        let salt: Salt = digits.and_then(hex::read).ok_or_else(answer::unexpected)?;
        let (encryption, key) = self.key_to_stay_encrypted()?.lock(salt);
        Ok(Encrypting::new(encryption, key, None, None))
    }

    /// The key of a part that was encrypted late; `None` for all other parts.
    ///
    /// # Errors
    /// If this server does not have the key.
    pub(super) fn late_key_of(&self, part: &StoredPart) -> Result<Option<ObjectKey>, S3Error> {
        let encryption = encryption_of_part(part.stored.metadata.properties())?;
        encryption.map(|encryption| encryption.open(None, self.config.operator_keys.as_deref())).transpose()
    }

    /// Replaces the parts that are unencrypted, or have a key from before a rotation. Returns the encryption that all parts have.
    pub(super) async fn encrypt_remaining_parts(
        &self,
        upload: &UploadRecord,
        parts: &mut [WantedPart],
    ) -> Result<Encryption, S3Error> {
        let encrypting = self.encrypting_late(upload)?;
        for part in parts {
            if encryption_of_part(part.stored.stored.metadata.properties())? != Some(encrypting.encryption) {
                self.encrypt_part(upload, part, &encrypting).await?;
            }
        }
        Ok(encrypting.encryption)
    }

    async fn encrypt_part(
        &self,
        upload: &UploadRecord,
        part: &mut WantedPart,
        encrypting: &Encrypting,
    ) -> Result<(), S3Error> {
        let path = self.new_part_path(&upload.id, &upload.path, part.stored.number)?;
        let sealing = encrypting.of_part(&path);
        let mut new = new_part(path.clone(), &upload.path.bucket, sealing.stored_bytes(part.stored.length_bytes));
        // The new part has the ETag and the checksum that the client knows, so that a repeated completion finds it.
        let checksum = kept::checksum(part.stored.stored.metadata.properties());
        let mut properties = kept::of_body(Some(&part.stored.etag), checksum.as_ref())?;
        properties.extend(new.metadata.properties()).map_err(|_| answer::unexpected())?;
        new.metadata = with_encryption_of_part(new.metadata.with_properties(properties), &encrypting.encryption)?;

        let (written, _) = self.store_encrypted(new, part.sources(), Vec::new(), Some(sealing)).await?;
        let VersionResponse::Written { version, .. } = written else { return Err(answer::unexpected()) };
        let name = path.key.as_str().strip_prefix(&parts_prefix(&upload.id));
        part.stored.name = name.and_then(|name| name.parse().ok());
        part.stored.path = path;
        part.stored.version = version;
        part.manifest = None;
        part.late_key = Some(encrypting.key.clone());
        Ok(())
    }
}
