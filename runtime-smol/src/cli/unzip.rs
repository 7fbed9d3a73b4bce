//! Unpacks MinIO's export of its users. It has secrets, so it stays in memory.

use std::collections::BTreeMap;

use miniz_oxide::inflate::decompress_to_vec_with_limit;
use rawzip::{CompressionMethod, ZipArchive};

/// The most bytes of all files together.
const MAX_BYTES: usize = 32 << 20;

/// The content of each path.
///
/// # Errors
/// If the zip is damaged or too large.
pub(super) fn files(zip: &[u8]) -> Result<BTreeMap<String, Vec<u8>>, String> {
    unpack(zip).ok_or_else(|| format!("it is not a valid zip file of at most {} MiB", MAX_BYTES >> 20))
}

fn unpack(zip: &[u8]) -> Option<BTreeMap<String, Vec<u8>>> {
    let (archive, mut files, mut room) = (ZipArchive::from_slice(zip).ok()?, BTreeMap::new(), MAX_BYTES);
    for header in archive.entries() {
        let header = header.ok()?;
        let packed = archive.get_entry(header.wayfinder()).ok()?.data();
        let is_stored = header.compression_method() == CompressionMethod::STORE;
        let content = if is_stored { packed.to_vec() } else { decompress_to_vec_with_limit(packed, room).ok()? };
        room = room.checked_sub(content.len().max(packed.len()))?;
        if rawzip::crc32(&content) != header.crc32() {
            return None;
        }
        files.insert(String::from_utf8_lossy(header.file_path().as_ref()).into_owned(), content);
    }
    Some(files)
}
