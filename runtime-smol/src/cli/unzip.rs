//! Unpacks the zip file in which MinIO exports its users. It contains secret keys, so it is never written to disk.

use std::collections::BTreeMap;

use miniz_oxide::inflate::decompress_to_vec_with_limit;
use rawzip::{CompressionMethod, ZipArchive};

/// The size limit for all files together, so that a small zip file cannot fill the memory.
const MAX_BYTES: usize = 32 << 20;

/// Returns the content of each file, by its path.
///
/// # Errors
/// If the zip is damaged or too large.
pub(super) fn files(zip: &[u8]) -> Result<BTreeMap<String, Vec<u8>>, String> {
    unpack(zip).ok_or_else(|| format!("it is not a valid zip file of at most {} MiB", MAX_BYTES >> 20))
}

fn unpack(zip: &[u8]) -> Option<BTreeMap<String, Vec<u8>>> {
    let archive = ZipArchive::from_slice(zip).ok()?;
    let mut files = BTreeMap::new();
    let mut remaining_bytes = MAX_BYTES;
    for header in archive.entries() {
        let header = header.ok()?;
        let packed = archive.get_entry(header.wayfinder()).ok()?.data();
        let is_uncompressed = header.compression_method() == CompressionMethod::STORE;
        let content = if is_uncompressed {
            packed.to_vec()
        } else {
            decompress_to_vec_with_limit(packed, remaining_bytes).ok()?
        };
        remaining_bytes = remaining_bytes.checked_sub(content.len().max(packed.len()))?;
        if rawzip::crc32(&content) != header.crc32() {
            return None;
        }
        files.insert(String::from_utf8_lossy(header.file_path().as_ref()).into_owned(), content);
    }
    Some(files)
}
