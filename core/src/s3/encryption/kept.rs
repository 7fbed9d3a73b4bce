//! How the encryption of an object is stored in its [`Properties`].
//!
//! An unfinished upload has `s3-upload-encryption`. The finished object gets the same value as
//! [`s3-encryption`](Properties::ENCRYPTION). The object that represents the upload is not encrypted itself.
//!
//! An upload that began without encryption can still have encrypted parts, if they were copied from an encrypted object. Each of
//! these has `s3-part-encryption`.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::Encryption;
use crate::object::{Metadata, Properties};
use crate::s3::error::S3Error;
use crate::s3::kept::with_more;

/// How the object of an unfinished upload will be encrypted.
pub(in crate::s3) const OF_UPLOAD: &str = "s3-upload-encryption";

const OF_PART: &str = "s3-part-encryption";

const TAGS: &str = "s3-encryption-tags";

/// Adds to the metadata of a new object how it is encrypted.
///
/// # Errors
/// If the metadata becomes too large.
pub fn with_encryption(metadata: Metadata, encryption: &Encryption) -> Result<Metadata, S3Error> {
    with_more(metadata, Properties::ENCRYPTION, &encryption.to_string())
}

/// Adds to the metadata of a new upload how its object will be encrypted.
///
/// # Errors
/// If the metadata becomes too large.
pub fn with_encryption_of_upload(metadata: Metadata, encryption: &Encryption) -> Result<Metadata, S3Error> {
    with_more(metadata, OF_UPLOAD, &encryption.to_string())
}

/// How the object of this upload will be encrypted; `None` if it will not.
///
/// # Errors
/// If a later release has begun the upload, and will encrypt the object in a way that this one does not know.
pub fn encryption_of_upload(properties: &Properties) -> Result<Option<Encryption>, S3Error> {
    Encryption::of_property(properties, OF_UPLOAD)
}

/// Marks a part as encrypted, although its upload is not.
pub(crate) fn with_encryption_of_part(metadata: Metadata, encryption: &Encryption) -> Result<Metadata, S3Error> {
    with_more(metadata, OF_PART, &encryption.to_string())
}

/// How a part is encrypted, if it is although its upload is not.
pub(crate) fn encryption_of_part(properties: &Properties) -> Result<Option<Encryption>, S3Error> {
    Encryption::of_property(properties, OF_PART)
}

/// Whether a part is encrypted, although its upload is not.
pub(crate) fn has_encryption_of_part(properties: &Properties) -> bool {
    properties.get(OF_PART).is_some()
}

/// The property for the tags of the frames, which are known after the body. Empty if there are none.
#[must_use]
pub fn of_tags(tags: &[u8]) -> Properties {
    let mut properties = Properties::default();
    if !tags.is_empty()
        && let Err(error) = properties.insert(TAGS, &STANDARD.encode(tags))
    {
        unreachable!("the tags of a small object are short: {error}");
    }
    properties
}

/// The tags of the frames, if the object is one blob.
#[must_use]
pub fn tags(properties: &Properties) -> Vec<u8> {
    properties.get(TAGS).and_then(|text| STANDARD.decode(text).ok()).unwrap_or_default()
}
