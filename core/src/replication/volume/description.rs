//! Works out what MinIO would tell a client about a stored object: its size, its ETag and its headers.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::decompress;
use super::decrypt::{ObjectKey, Secrets, decrypted_size};
use super::version::{Metadata, Object, Part};
use crate::base::{decimal, hex};
use crate::object::etag::s3::S3ETag;
use crate::object::is_token_byte;
use crate::replication::headers::{ENCRYPTION, LOST_METADATA, MISSING_METADATA, OPAQUE_ETAG, VERIFIED_BY_SOURCE};
use crate::s3::client::Headers;
use crate::s3::encryption::kms;
use crate::s3::verbatim;

/// The largest object that S3 allows is a tenth of this.
const MAX_OBJECT_BYTES: u64 = 50 << 40;

const TIERED: &str = "MinIO has moved its content to another storage tier. Import it from the running MinIO";
const UNKNOWN_COMPRESSION: &str = "it is compressed in a way that Lode does not know";
const UNKNOWN_SIZE: &str = "its metadata has no valid size";

/// A bit in the flags of a stored checksum, and the checksum that it selects.
struct ChecksumKind {
    bit: u32,
    header: &'static str,
    length: usize,
}

const CHECKSUM_KINDS: [ChecksumKind; 5] = [
    ChecksumKind { bit: 1 << 1, header: "x-amz-checksum-sha256", length: 32 },
    ChecksumKind { bit: 1 << 2, header: "x-amz-checksum-sha1", length: 20 },
    ChecksumKind { bit: 1 << 3, header: "x-amz-checksum-crc32", length: 4 },
    ChecksumKind { bit: 1 << 4, header: "x-amz-checksum-crc32c", length: 4 },
    ChecksumKind { bit: CRC64, header: "x-amz-checksum-crc64nvme", length: 8 },
];
const MULTIPART: u32 = 1 << 6;
const CRC64: u32 = 1 << 8;
const FULL_OBJECT: u32 = 1 << 9;

pub(super) struct Description {
    pub(super) size_bytes: u64,
    /// The size of each of the object's parts, after decryption and decompression.
    pub(super) part_sizes: Vec<u64>,
    /// It is empty if MinIO has stored none.
    pub(super) etag: String,
    /// As in a query.
    pub(super) tags: String,
    /// The other headers of the response to a GET.
    pub(super) headers: Headers,
    pub(super) key: Option<ObjectKey>,
    pub(super) is_compressed: bool,
}

impl Description {
    /// # Errors
    /// Why the content cannot be read, if the metadata shows that already.
    pub(super) fn new(bucket: &str, key: &str, object: &Object, secrets: &Secrets) -> Result<Self, String> {
        let metadata = &object.metadata;
        // A version that was restored from its tier has its content on the disks again.
        let is_restored =
            metadata.text("x-amz-restore").is_some_and(|state| state.contains("ongoing-request=\"false\""));
        if metadata.internal("transition-status") == Some(b"complete") && !is_restored {
            return Err(TIERED.into());
        }
        let compression = metadata.internal("compression");
        if compression.is_some_and(|algorithm| !decompress::ALGORITHMS.contains(&algorithm)) {
            return Err(UNKNOWN_COMPRESSION.into());
        }
        let object_key = secrets.object_key(bucket, key, metadata)?;
        let part_size = |part: &Part| match (compression, &object_key) {
            (Some(_), _) if object.parts.len() == 1 => recorded_size(metadata).or(part.actual_bytes),
            (Some(_), _) => part.actual_bytes,
            (None, Some(_)) => decrypted_size(part.stored_bytes),
            (None, None) => Some(part.stored_bytes),
        };
        let part_sizes: Vec<_> = object.parts.iter().map(part_size).collect::<Option<_>>().ok_or(UNKNOWN_SIZE)?;
        let size_bytes = part_sizes.iter().fold(0, |sum, size| size.saturating_add(sum));
        if size_bytes > MAX_OBJECT_BYTES {
            return Err(UNKNOWN_SIZE.into());
        }
        let mut description = Self {
            size_bytes,
            part_sizes,
            etag: visible_etag(metadata, object_key.as_ref()),
            tags: metadata.text("x-amz-tagging").unwrap_or_default().into(),
            headers: Headers::default(),
            key: object_key,
            is_compressed: compression.is_some(),
        };
        description.add_headers(object);
        Ok(description)
    }

    fn add_headers(&mut self, object: &Object) {
        let headers = &mut self.headers;
        add_stored_headers(&object.metadata, headers);
        if object.has_lost_metadata {
            headers.push(LOST_METADATA, "1");
        }
        if let Some(key) = &self.key {
            headers.push(ENCRYPTION, if key.is_kms { "aws:kms" } else { "AES256" });
            if let Some(id) = object.metadata.internal("server-side-encryption-s3-kms-key-id").filter(|_| key.is_kms) {
                let id = String::from_utf8_lossy(id);
                headers.push(kms::KEY_ID, [kms::ARN_PREFIX, id.trim_start_matches(kms::ARN_PREFIX)].concat());
            }
        }
        let checksum = object.metadata.internal("crc").and_then(|stored| match &self.key {
            Some(key) => key.open_value("object-checksum", stored),
            None => Some(stored.into()),
        });
        headers.0.extend(checksum.as_deref().and_then(checksum_header));
        if object.erasure.is_some() || self.key.is_some() {
            headers.push(VERIFIED_BY_SOURCE, "1");
        }
        // With `--no-compat`, which was the default until 2020, MinIO makes up ETags that end with `-1`. Unlike for a real multipart
        // upload, it then records no size. And an object that MinIO has received by replication may have the ETag of other parts.
        if let Ok(S3ETag::Parts { count, .. }) = self.etag.parse()
            && ((count == 1 && recorded_size(&object.metadata).is_none()) || usize::from(count) != object.parts.len())
        {
            headers.push(OPAQUE_ETAG, "1");
        }
    }
}

/// Metadata from a form or a query can have any bytes, even those that no header can carry.
fn add_stored_headers(metadata: &Metadata, headers: &mut Headers) {
    let mut missing = 0_usize;
    for (name, stored) in metadata.headers().chain(metadata.minio_headers()) {
        // MinIO sends a line break as a space.
        let value: Vec<u8> =
            stored.iter().map(|&byte| if matches!(byte, b'\r' | b'\n') { b' ' } else { byte }).collect();
        if name.bytes().all(is_token_byte) && verbatim::is_sendable(&value) {
            headers.push_bytes(name, value.trim_ascii());
        } else {
            missing += 1;
        }
    }
    if missing > 0 {
        headers.push(MISSING_METADATA, missing);
    }
}

fn recorded_size(metadata: &Metadata) -> Option<u64> {
    decimal::read(str::from_utf8(metadata.internal("actual-size")?).ok()?)
}

/// MinIO seals the MD5 of an encrypted object. With SSE-S3 it shows the MD5, and with SSE-KMS the end of the sealed value.
fn visible_etag(metadata: &Metadata, key: Option<&ObjectKey>) -> String {
    let stored = metadata.text("etag").unwrap_or_default();
    let (Some(key), Some(sealed)) = (key, hex::read::<48>(stored)) else { return stored.into() };
    let md5 = if key.is_kms { None } else { key.open_value("SSE-etag", &sealed) };
    let shown = md5.as_deref().unwrap_or(&sealed[32..]);
    shown.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// A stored checksum has its flags as a varint, its value, and for a multipart object the number of parts as a varint.
fn checksum_header(mut stored: &[u8]) -> Option<(String, String)> {
    let flags = take_varint(&mut stored)?;
    let kind = CHECKSUM_KINDS.iter().find(|kind| flags & kind.bit != 0)?;
    let mut value = STANDARD.encode(stored.split_off(..kind.length)?);
    let is_composite = flags & MULTIPART != 0 && flags & (FULL_OBJECT | CRC64) == 0;
    if is_composite {
        value += &format!("-{}", take_varint(&mut stored)?);
    }
    Some((kind.header.into(), value))
}

fn take_varint(bytes: &mut &[u8]) -> Option<u32> {
    let mut number = 0;
    for shift in [0, 7, 14, 21] {
        let byte = bytes.split_off_first()?;
        number |= u32::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}
