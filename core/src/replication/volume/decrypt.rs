//! Decrypts what MinIO has encrypted with the key in `MINIO_KMS_SECRET_KEY`, the *master key*.
//!
//! The master key seals a *data key* for each object or configuration file. For an object, the data key seals the *object key*, and
//! that encrypts the content in *packages* of 64 KiB. Nothing here has `Debug`, because it holds keys.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::Deserialize;
use sha2::Sha256;

use super::chunks::{Chunks, Pieces};
use super::driver::{Cipher, Ciphers};
use super::layout::SYSTEM_DIRECTORY;
use super::version::Metadata;

/// The content of a full package.
pub(super) const PACKAGE_CONTENT_BYTES: u64 = 64 << 10;
/// A package also has a header and a tag of 16 bytes each.
pub(super) const PACKAGE_BYTES: u64 = PACKAGE_CONTENT_BYTES + 32;

const SEAL_ALGORITHM: &[u8] = b"DAREv2-HMAC-SHA256";

const CLIENT_KEY: &str =
    "it is encrypted with a customer-provided key (SSE-C). Copy it with a client that has that key";
const NO_KEY: &str = "it is encrypted. Set MINIO_KMS_SECRET_KEY as it was for MinIO";
const WRONG_KEY: &str =
    "it cannot be decrypted with MINIO_KMS_SECRET_KEY. It needs another key, or an external key server";
const NO_PASSWORD: &str = "it is damaged, or encrypted with other root credentials than those that were given";
const UNKNOWN: &str = "it is encrypted in a way that Lode does not know";
const DAMAGED: &str = "its encrypted content is damaged";

/// What the operator has given to decrypt a volume.
#[derive(Clone)]
pub struct Secrets {
    pub ciphers: Arc<dyn Ciphers>,
    /// The values of `MINIO_KMS_SECRET_KEY`. Each is tried, whatever its name.
    pub master_keys: Vec<[u8; 32]>,
    /// MinIO's root credentials as `USER:PASSWORD`. Until April 2021, MinIO encrypted its users with these.
    pub root_password: Option<String>,
    /// Whether the operator has named these as MinIO's credentials. Otherwise they are Lode's own, which may differ.
    pub is_root_certain: bool,
}

#[derive(Clone)]
pub(super) struct ObjectKey {
    ciphers: Arc<dyn Ciphers>,
    key: [u8; 32],
    /// Whether the client has asked for SSE-KMS, and not for SSE-S3.
    pub(super) is_kms: bool,
    /// Whether each part has a key of its own.
    is_multipart: bool,
}

/// How releases until 2024 have stored a sealed data key.
#[derive(Deserialize)]
struct SealedJson {
    aead: String,
    iv: String,
    nonce: String,
    bytes: String,
}

/// What precedes an encrypted configuration file.
#[derive(Deserialize)]
struct FileHeader {
    kmskey: String,
    algorithm: String,
    nonce: String,
}

struct SealedKey {
    cipher: Cipher,
    salt: [u8; 16],
    nonce: [u8; 12],
    bytes: Vec<u8>,
}

/// The content of a stream of packages.
struct Decrypted {
    ciphers: Arc<dyn Ciphers>,
    key: [u8; 32],
    packages: Pieces,
    /// The number of the next package.
    sequence: u32,
}

impl Secrets {
    /// Returns `None` if the object is not encrypted.
    pub(super) fn object_key(&self, bucket: &str, key: &str, metadata: &Metadata) -> Result<Option<ObjectKey>, String> {
        if !metadata.is_encrypted() {
            return Ok(None);
        }
        let entry = |name: &str| metadata.internal(&format!("server-side-encryption-{name}"));
        let decoded = |name: &str| entry(name).and_then(|text| STANDARD.decode(text).ok()).ok_or(UNKNOWN);
        let is_kms = entry("kms-sealed-key").is_some();
        if !is_kms && entry("s3-sealed-key").is_none() && entry("sealed-key").is_some() {
            return Err(CLIENT_KEY.into());
        }
        if entry("seal-algorithm") != Some(SEAL_ALGORITHM) {
            return Err(UNKNOWN.into());
        }
        // MinIO joins bucket and key as paths, which drops the slash at the end of a folder's key.
        let path = format!("{bucket}/{}", key.trim_end_matches('/'));
        let sealed_data_key = decoded("s3-kms-sealed-key")?;
        let open_with = |mut context: BTreeMap<String, String>| {
            context.entry(bucket.into()).or_insert_with(|| path.clone());
            self.open_data_key(&sealed_data_key, &context)
        };
        // A copy inherits the context of its source, but is sealed with a context only if its own request has asked for one.
        let stored_context = decoded("context").ok().and_then(|json| serde_json::from_slice(&json).ok());
        let data_key = match stored_context.filter(|_| is_kms) {
            Some(context) => open_with(context).or_else(|_| open_with(BTreeMap::new()))?,
            None => open_with(BTreeMap::new())?,
        };

        let domain: &[u8] = if is_kms { b"SSE-KMS" } else { b"SSE-S3" };
        let sealing_key = derive(&data_key, &[&decoded("iv")?, domain, SEAL_ALGORITHM, path.as_bytes()]);
        let sealed = decoded(if is_kms { "kms-sealed-key" } else { "s3-sealed-key" })?;
        let key = open_package(&*self.ciphers, &sealing_key, 0, sealed).and_then(|key| key.try_into().ok());
        let is_multipart = metadata.internal("encrypted-multipart").is_some();
        Ok(Some(ObjectKey { ciphers: Arc::clone(&self.ciphers), key: key.ok_or(WRONG_KEY)?, is_kms, is_multipart }))
    }

    /// Returns the JSON of a configuration file. `key` is its path below `.minio.sys`.
    pub(super) fn open_configuration(&self, key: &str, stored: Vec<u8>) -> Result<Vec<u8>, String> {
        if str::from_utf8(&stored).is_ok() {
            return Ok(stored);
        }
        let Some((header, fragments)) = split_file_header(&stored) else {
            let password = self.root_password.as_ref().ok_or(NO_PASSWORD)?;
            return self.ciphers.open_with_password(password, &stored).ok_or_else(|| NO_PASSWORD.into());
        };
        let context = BTreeMap::from([(SYSTEM_DIRECTORY.into(), format!("{SYSTEM_DIRECTORY}/{key}"))]);
        let data_key = self.open_data_key(&STANDARD.decode(header.kmskey).map_err(|_| UNKNOWN)?, &context)?;
        let cipher = cipher_named(&header.algorithm).ok_or(UNKNOWN)?;
        let nonce = decode_array(&header.nonce).ok_or(UNKNOWN)?;
        self.ciphers.open_fragments(cipher, &data_key, nonce, fragments).ok_or_else(|| DAMAGED.into())
    }

    fn open_data_key(&self, sealed: &[u8], context: &BTreeMap<String, String>) -> Result<[u8; 32], String> {
        if self.master_keys.is_empty() {
            return Err(NO_KEY.into());
        }
        let sealed = SealedKey::from_json(sealed).or_else(|| SealedKey::from_binary(sealed)).ok_or(WRONG_KEY)?;
        let associated = context_text(context);
        let open = |master_key: &[u8; 32]| {
            let key = match sealed.cipher {
                Cipher::Aes256Gcm => derive(master_key, &[&sealed.salt]),
                Cipher::ChaCha20Poly1305 => self.ciphers.hchacha20(master_key, &sealed.salt),
            };
            self.ciphers
                .open(sealed.cipher, &key, sealed.nonce, associated.as_bytes(), sealed.bytes.clone())?
                .try_into()
                .ok()
        };
        self.master_keys.iter().find_map(open).ok_or_else(|| WRONG_KEY.into())
    }
}

impl ObjectKey {
    /// Decrypts a short value of the metadata. `purpose` selects its key.
    pub(super) fn open_value(&self, purpose: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        open_package(&*self.ciphers, &derive(&self.key, &[purpose.as_bytes()]), 0, sealed.into())
    }

    /// `stored` is a part from its package number `first_package` on.
    pub(super) fn decrypt(&self, part_number: u32, first_package: u32, stored: Box<dyn Chunks>) -> Box<dyn Chunks> {
        let key = if self.is_multipart { derive(&self.key, &[&part_number.to_le_bytes()]) } else { self.key };
        let ciphers = Arc::clone(&self.ciphers);
        Box::new(Decrypted { ciphers, key, packages: Pieces::new(stored), sequence: first_package })
    }
}

impl Chunks for Decrypted {
    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, String> {
        if self.packages.is_at_end()? {
            return Ok(None);
        }
        let mut package = self.packages.take(16)?;
        let content_bytes = usize::from(u16::from_le_bytes([package[2], package[3]])) + 1;
        package.extend(self.packages.take(content_bytes + 16)?);
        let content = open_package(&*self.ciphers, &self.key, self.sequence, package).ok_or(DAMAGED)?;
        self.sequence = self.sequence.wrapping_add(1);
        Ok(Some(content))
    }
}

impl SealedKey {
    fn from_json(bytes: &[u8]) -> Option<Self> {
        let json: SealedJson = serde_json::from_slice(bytes).ok()?;
        Some(Self {
            cipher: cipher_named(&json.aead)?,
            salt: decode_array(&json.iv)?,
            nonce: decode_array(&json.nonce)?,
            bytes: STANDARD.decode(json.bytes).ok()?,
        })
    }

    fn from_binary(bytes: &[u8]) -> Option<Self> {
        let (rest, nonce) = bytes.split_last_chunk()?;
        let (sealed, salt) = rest.split_last_chunk()?;
        Some(Self { cipher: Cipher::Aes256Gcm, salt: *salt, nonce: *nonce, bytes: sealed.into() })
    }
}

/// The size of the content in this many bytes of packages.
pub(super) fn decrypted_size(stored_bytes: u64) -> Option<u64> {
    stored_bytes.checked_sub(stored_bytes.div_ceil(PACKAGE_BYTES) * (PACKAGE_BYTES - PACKAGE_CONTENT_BYTES))
}

/// A package has the byte 0x20, the cipher, its length less one as `u16`, 12 bytes of nonce, and the sealed content.
fn open_package(ciphers: &dyn Ciphers, key: &[u8; 32], sequence: u32, mut package: Vec<u8>) -> Option<Vec<u8>> {
    let (&head, rest) = package.split_first_chunk::<4>()?;
    let mut nonce = *rest.first_chunk::<12>()?;
    let cipher = match head {
        [0x20, 0, ..] => Cipher::Aes256Gcm,
        [0x20, 1, ..] => Cipher::ChaCha20Poly1305,
        _ => return None,
    };
    for (byte, mask) in nonce[8..].iter_mut().zip(sequence.to_le_bytes()) {
        *byte ^= mask;
    }
    package.drain(..16);
    ciphers.open(cipher, key, nonce, &head, package)
}

/// An encrypted file begins with the byte 1, and the length of its header as `u32`.
fn split_file_header(stored: &[u8]) -> Option<(FileHeader, &[u8])> {
    let (length, rest) = stored.strip_prefix(&[1])?.split_first_chunk()?;
    let (header, fragments) = rest.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
    Some((serde_json::from_slice(header).ok()?, fragments))
}

/// The JSON that MinIO authenticates with a data key. It must match byte for byte, so it has the escapes that Go uses.
fn context_text(context: &BTreeMap<String, String>) -> String {
    let quoted = |text: &str| {
        let mut quoted = String::from('"');
        for character in text.chars() {
            match character {
                '"' | '\\' => quoted.extend(['\\', character]),
                '\n' => quoted += "\\n",
                '\r' => quoted += "\\r",
                '\t' => quoted += "\\t",
                '\0'..' ' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
                    quoted += &format!("\\u{:04x}", u32::from(character))
                }
                _ => quoted.push(character),
            }
        }
        quoted + "\""
    };
    let members: Vec<_> = context.iter().map(|(name, value)| format!("{}:{}", quoted(name), quoted(value))).collect();
    format!("{{{}}}", members.join(","))
}

fn cipher_named(name: &str) -> Option<Cipher> {
    match name {
        "AES-256-GCM" | "AES-256-GCM-HMAC-SHA-256" => Some(Cipher::Aes256Gcm),
        "ChaCha20Poly1305" | "ChaCha20-Poly1305" => Some(Cipher::ChaCha20Poly1305),
        _ => None,
    }
}

fn decode_array<const N: usize>(text: &str) -> Option<[u8; N]> {
    STANDARD.decode(text).ok()?.try_into().ok()
}

/// HMAC-SHA256 of the joined pieces.
fn derive(key: &[u8; 32], pieces: &[&[u8]]) -> [u8; 32] {
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) else { unreachable!("HMAC takes keys of any length") };
    pieces.iter().for_each(|piece| mac.update(piece));
    mac.finalize().into_bytes().into()
}
