//! Encryption of objects by the server: with a key that the client sends (SSE-C), or with the key of the operator (SSE-S3).
//!
//! This module has the decisions, the derivation of keys and the layout. The driver encrypts and decrypts.
//!
//! | key | derived from | used for |
//! |---|---|---|
//! | key of the client or operator | | nothing else |
//! | [`ObjectKey`] | that key and a random salt of the object | nothing else |
//! | [`BlobKey`] | the object's key, and the name of the part if it has parts | one blob |
//!
//! All keys have 32 bytes and are derived with HMAC-SHA256. A blob is encrypted with AES-256-GCM, in [frames].
//!
//! The property [`s3-encryption`](Properties::ENCRYPTION) of an object is its [`Encryption`]: `client:SALT:CHECK` or
//! `operator:SALT:CHECK`, both in 32 hexadecimal digits. The check tells whether a key is the right one. It does not help to
//! find the key.
//!
//! | object | its blob | tags of the frames |
//! |---|---|---|
//! | of up to [`MAX_SINGLE_BYTES`](frames::MAX_SINGLE_BYTES) | the encrypted content | in the property `s3-encryption-tags`, in Base64 |
//! | others, and uploads in parts | a [manifest](super::manifest); each part is encrypted | behind each frame |

pub(crate) mod auto;
mod bucket;
pub mod frames;
pub mod kept;
mod key_check;
pub(crate) mod kms;
mod operator;
mod request;

use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

use hmac::digest::{Key, KeyInit};
use hmac::{Hmac, Mac as _};
use sha2::Sha256;

pub use self::auto::AutoEncryption;
pub(in crate::s3) use self::bucket::accept;
pub use self::bucket::permit_client_keys;
pub(crate) use self::bucket::{accept_with_kms, default_kms_key};
pub(crate) use self::key_check::lacks_key;
pub use self::key_check::{KeyCheck, MissingKey};
pub(crate) use self::kms::Wanted;
pub use self::operator::{OperatorKeys, OperatorKeysError};
pub use self::request::{CustomerKey, Requested};
use super::error::{ErrorCode, S3Error};
use crate::base::hex;
use crate::object::{ObjectPath, Properties};

#[doc(hidden)]
pub use crate::compat::old_paths::s3_encryption::*;

/// The only method.
const AES256: &str = "AES256";

/// 32 secret bytes. `Debug` does not print them.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Secret([u8; 32]);

impl Secret {
    fn code(&self, purpose: &[u8], value: &[u8]) -> Hmac<Sha256> {
        let mut block = Key::<Hmac<Sha256>>::default();
        block.iter_mut().zip(self.0).for_each(|(into, byte)| *into = byte);
        let mut code = <Hmac<Sha256> as KeyInit>::new(&block);
        // Each purpose ends with a line break, so none is the beginning of another.
        code.update(purpose);
        code.update(value);
        code
    }

    fn derive(&self, purpose: &[u8], value: &[u8]) -> Self {
        Self(self.code(purpose, value).finalize().into_bytes().into())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// A random value that no other object has.
pub type Salt = [u8; 16];

/// The key of one object, from which those of its blobs are derived.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectKey(Secret);

/// The key of one blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlobKey(Secret);

impl ObjectKey {
    /// The key for the content of an object that is one blob.
    #[must_use]
    pub fn of_content(&self) -> BlobKey {
        BlobKey(self.0.derive(b"lode 1 content\n", b""))
    }

    /// The key for a stored part. Each stored part has a name of its own, so no key is used twice.
    #[must_use]
    pub fn of_part(&self, part: &ObjectPath) -> BlobKey {
        BlobKey(self.0.derive(b"lode 1 part\n", part.key.as_str().as_bytes()))
    }

    /// The entity tag of an object that is encrypted with a client's key, in place of the MD5 of its content: as on S3, this
    /// tells nothing about the content to those without the key.
    #[must_use]
    pub fn tag(&self, md5: [u8; 16]) -> [u8; 16] {
        let mut tag = [0; 16];
        tag.iter_mut().zip(self.0.derive(b"lode 1 tag\n", &md5).0).for_each(|(into, byte)| *into = byte);
        tag
    }
}

impl BlobKey {
    /// The key for AES-256.
    #[must_use]
    pub const fn expose(&self) -> &[u8; 32] {
        &self.0.0
    }
}

/// Who keeps the key of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keeper {
    /// The client, who has to send it with each request.
    Client,
    /// The operator, who has given it to the API servers.
    Operator,
}

/// How an object is encrypted. This is stored with the object, and contains no secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encryption {
    pub keeper: Keeper,
    salt: Salt,
    check: [u8; 16],
}

impl Encryption {
    fn new(keeper: Keeper, secret: &Secret, salt: Salt) -> (Self, ObjectKey) {
        let key = secret.derive(b"lode 1 object\n", &salt);
        let mut check = [0; 16];
        check.iter_mut().zip(key.derive(b"lode 1 check\n", b"").0).for_each(|(into, byte)| *into = byte);
        (Self { keeper, salt, check }, ObjectKey(key))
    }

    /// The object's key, if this is the secret that the object was encrypted with.
    fn unlock(&self, secret: &Secret) -> Option<ObjectKey> {
        let key = secret.derive(b"lode 1 object\n", &self.salt);
        let is_right = key.code(b"lode 1 check\n", b"").verify_truncated_left(&self.check).is_ok();
        is_right.then_some(ObjectKey(key))
    }

    /// Reads how an object with these properties is encrypted; `None` if it is not.
    ///
    /// # Errors
    /// If a later release has encrypted it in a way that this one does not know.
    pub fn from_properties(properties: &Properties) -> Result<Option<Self>, S3Error> {
        Self::of_property(properties, Properties::ENCRYPTION)
    }

    fn of_property(properties: &Properties, name: &str) -> Result<Option<Self>, S3Error> {
        properties.get(name).map(str::parse).transpose().map_err(|UnknownEncryption| {
            let message = "The object is encrypted in a way that this server does not know. Upgrade the server.";
            S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
        })
    }

    /// The object's key, for a request with this client key to a server with these keys.
    ///
    /// # Errors
    /// If the right key is missing.
    pub fn open(&self, client: Option<&CustomerKey>, operator: Option<&OperatorKeys>) -> Result<ObjectKey, S3Error> {
        match (self.keeper, client) {
            (Keeper::Client, Some(client)) => self.unlock(client.secret()).ok_or_else(|| ErrorCode::AccessDenied.into()),
            (Keeper::Client, None) => {
                let message = "The object was stored using a form of Server Side Encryption. The correct parameters must be \
                               provided to retrieve the object.";
                Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message))
            }
            (Keeper::Operator, Some(_)) => Err(not_applicable()),
            (Keeper::Operator, None) => operator.and_then(|keys| keys.find(|secret| self.unlock(secret))).ok_or_else(|| {
                let message = "This API server does not have the object's encryption key. Add it to the --encryption-key file.";
                S3Error::new(ErrorCode::ServiceUnavailable).with_message(message)
            }),
        }
    }

    /// Checks the client's key in a request that needs only the properties of the object.
    ///
    /// # Errors
    /// If the right key of the client is missing.
    pub fn check(&self, client: Option<&CustomerKey>) -> Result<(), S3Error> {
        match (self.keeper, client) {
            (Keeper::Operator, None) => Ok(()),
            (Keeper::Client, _) | (Keeper::Operator, Some(_)) => self.open(client, None).map(drop),
        }
    }

    /// The object's key, for a request about an unfinished upload.
    ///
    /// # Errors
    /// If the right key is missing.
    pub fn open_upload(
        &self,
        client: Option<&CustomerKey>,
        operator: Option<&OperatorKeys>,
    ) -> Result<ObjectKey, S3Error> {
        let refused = |message| S3Error::new(ErrorCode::InvalidRequest).with_message(message);
        match (self.keeper, client) {
            (Keeper::Client, None) => Err(refused(
                "The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate \
                 encryption parameters.",
            )),
            (Keeper::Client, Some(client)) => self
                .unlock(client.secret())
                .ok_or_else(|| refused("The provided encryption parameters did not match the ones used originally.")),
            (Keeper::Operator, Some(_)) => Err(no_key_asked_for()),
            (Keeper::Operator, None) => self.open(None, operator),
        }
    }

    /// Checks the client's key in the request that completes the upload. As on S3, it is only needed if the upload has
    /// checksums.
    ///
    /// # Errors
    /// If the key is missing, or another one.
    pub fn check_completion(&self, client: Option<&CustomerKey>, has_checksums: bool) -> Result<(), S3Error> {
        match (self.keeper, client) {
            (Keeper::Operator, None) => Ok(()),
            (Keeper::Client, None) if !has_checksums => Ok(()),
            (Keeper::Client, _) | (Keeper::Operator, Some(_)) => self.open_upload(client, None).map(drop),
        }
    }

    /// The headers of responses about the object, with names and values. `client` is the key in the request.
    pub fn headers(&self, client: Option<&CustomerKey>) -> impl Iterator<Item = (&'static str, String)> + use<> {
        let [first, second] = match self.keeper {
            Keeper::Operator => [Some((request::METHOD, AES256.to_string())), None],
            Keeper::Client => {
                let [algorithm, _, md5] = request::OF_OBJECT;
                [Some((algorithm, AES256.to_string())), client.map(|client| (md5, client.md5().to_string()))]
            }
        };
        first.into_iter().chain(second)
    }
}

/// Checks the key in a request about an object that is not encrypted.
///
/// # Errors
/// If there is a key.
pub fn check_unencrypted(client: Option<&CustomerKey>) -> Result<(), S3Error> {
    if client.is_some() { Err(not_applicable()) } else { Ok(()) }
}

/// The same for an unfinished upload.
///
/// # Errors
/// If there is a key.
pub fn check_unencrypted_upload(client: Option<&CustomerKey>) -> Result<(), S3Error> {
    if client.is_some() { Err(no_key_asked_for()) } else { Ok(()) }
}

fn not_applicable() -> S3Error {
    S3Error::new(ErrorCode::InvalidRequest).with_message("The encryption parameters are not applicable to this object.")
}

fn no_key_asked_for() -> S3Error {
    let message = "The multipart upload initiate did not request encryption with a customer-provided key (SSE-C). \
         Subsequent requests must not have one either.";
    S3Error::new(ErrorCode::InvalidRequest).with_message(message)
}

/// The key for a new object.
#[derive(Debug, Clone, Copy)]
pub enum NewKey<'a> {
    Client(&'a CustomerKey),
    Operator(&'a OperatorKeys),
}

impl NewKey<'_> {
    const fn secret(&self) -> (Keeper, &Secret) {
        match self {
            Self::Client(key) => (Keeper::Client, key.secret()),
            Self::Operator(keys) => (Keeper::Operator, keys.first()),
        }
    }

    /// How to encrypt a new object with this salt.
    #[must_use]
    pub fn lock(&self, salt: Salt) -> (Encryption, ObjectKey) {
        let (keeper, secret) = self.secret();
        Encryption::new(keeper, secret, salt)
    }

    /// The key of an existing object, if it is encrypted as a new one would be. A copy can then share its data.
    #[must_use]
    pub fn shared_with(&self, other: &Encryption) -> Option<ObjectKey> {
        let (keeper, secret) = self.secret();
        if keeper == other.keeper { other.unlock(secret) } else { None }
    }
}

impl fmt::Display for Encryption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.keeper {
            Keeper::Client => "client:",
            Keeper::Operator => "operator:",
        })?;
        hex::write(f, &self.salt)?;
        f.write_str(":")?;
        hex::write(f, &self.check)
    }
}

/// The error for a text that is not an [`Encryption`] of this release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the object is encrypted in an unknown way")]
pub struct UnknownEncryption;

impl FromStr for Encryption {
    type Err = UnknownEncryption;

    fn from_str(text: &str) -> Result<Self, UnknownEncryption> {
        let (keeper, rest) = text.split_once(':').ok_or(UnknownEncryption)?;
        let keeper = match keeper {
            "client" => Keeper::Client,
            "operator" => Keeper::Operator,
            _ => return Err(UnknownEncryption),
        };
        let (salt, check) = rest.split_once(':').ok_or(UnknownEncryption)?;
        let (salt, check) = hex::read(salt).zip(hex::read(check)).ok_or(UnknownEncryption)?;
        Ok(Self { keeper, salt, check })
    }
}

#[cfg(test)]
mod tests;
