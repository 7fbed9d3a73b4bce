//! Reads the journal of version 3 of the layout. Its two files have small blobs whose own files may not have been synced.
//! Each is a sequence of records. All numbers are little-endian.
//!
//! ```text
//! length of the file 4 | CRC-32C of all that follows 4 | generation 8 | kind 1 | blob 16 | the file of the blob
//! kind    1  the blob is there, with this file
//!         2  the blob has been removed; without a file
//! ```
//!
//! A journal file was overwritten from the start again and again. So its records end at the first one that is broken or
//! has another generation than the first record.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;

use lode_core::data_server::segments::Change;
use lode_core::object::BlobId;

use super::Shared;
use super::error::{Doing, StoreError};
use super::file_system::sync_folder;
use super::format::decode_file;
use super::packed::{Appender, new_blob};
use crate::base::crc;

/// Length of the part of the head that the checksum covers.
const CHECKED_BYTES: usize = 25;
const PUT: u8 = 1;
const GONE: u8 = 2;

/// How many blobs are queued at a time. The queue does not take a whole journal.
const BATCH: usize = 256;
/// At least what a segment adds to a payload.
const OVERHEAD_BYTES: u64 = 128;

/// What happened to a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Record<'a> {
    pub(super) blob: BlobId,
    /// The content of its file; `None` if the blob was removed.
    pub(super) file: Option<&'a [u8]>,
}

/// Packs the blobs of the journal, if there is one, raises the version of the layout, and removes the journal. Blocks.
///
/// That includes blobs whose files look well: after a failed write, the kernel may show data that never reached the disk.
pub(super) fn replay(shared: &Shared, appender: &Appender) -> Result<(), StoreError> {
    let folder = shared.layout.root().join("journal");
    let mut files = Vec::new();
    for path in ["0", "1"].map(|name| folder.join(name)) {
        match fs::read(&path) {
            Ok(bytes) => files.push((path, bytes)),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(StoreError::from_io(Doing::Reading, &path, &error)),
        }
    }
    files.sort_by_cached_key(|(_, bytes)| records(bytes).0);
    let last: BTreeMap<_, _> =
        files.iter().flat_map(|(_, bytes)| records(bytes).1).map(|record| (record.blob, record.file)).collect();
    let (mut changes, mut needed_bytes) = (Vec::new(), 0);
    for (blob, file) in last {
        // An earlier attempt may have packed it.
        if matches!(shared.read_packed_here(blob), Ok(Some(_))) {
            continue;
        }
        let Some((body, mut tail)) = file.and_then(|file| decode_file(blob, file.to_vec())) else { continue };
        // The label came later, so only the blob's own file has it.
        tail.label = tail.label.or(shared.read_small_file(blob)?.and_then(|(_, own)| own.label));
        let new = new_blob(body, &tail, 0);
        needed_bytes += new.payload.len() as u64 + OVERHEAD_BYTES;
        changes.push(Change { blob, new: Some(new) });
    }
    // An attempt in vain would take the last space from the earlier release.
    if shared.layout.appendable_bytes().is_ok_and(|free_bytes| free_bytes < needed_bytes) {
        return Err(StoreError::NoSpace { path: folder });
    }
    for batch in changes.chunks(BATCH) {
        let commits: Vec<_> = batch.iter().map(|change| appender.orders.commit(change.clone())).collect();
        commits.into_iter().try_for_each(|commit| smol::future::block_on(commit).map(drop))?;
    }
    shared.layout.finish_upgrade()?;
    // The older file goes first: the newer one may record that blobs of the older one were removed.
    for (path, _) in &files {
        fs::remove_file(path).map_err(|error| StoreError::from_io(Doing::Removing, path, &error))?;
        sync_folder(&folder)?;
    }
    let _absent_or_harmless = fs::remove_dir(&folder);
    Ok(())
}

impl<'a> Record<'a> {
    /// Appends the record to `bytes`.
    #[cfg(test)]
    pub(super) fn encode(&self, generation: u64, bytes: &mut Vec<u8>) {
        let (kind, file) = self.file.map_or((GONE, &[][..]), |file| (PUT, file));
        let mut checked = Vec::with_capacity(CHECKED_BYTES);
        checked.extend_from_slice(&generation.to_le_bytes());
        checked.push(kind);
        checked.extend_from_slice(&self.blob.to_bytes());
        let crc = crc::crc32c_append(crc::crc32c(&checked), file);
        bytes.extend_from_slice(&u32::try_from(file.len()).unwrap_or(u32::MAX).to_le_bytes());
        bytes.extend_from_slice(&crc.to_le_bytes());
        bytes.extend_from_slice(&checked);
        bytes.extend_from_slice(file);
    }

    /// Decodes the first record in `bytes`. Returns its generation, the record, and the bytes that follow it, or `None`
    /// if there is no valid record.
    fn decode(bytes: &'a [u8]) -> Option<(u64, Self, &'a [u8])> {
        let (length, rest) = bytes.split_first_chunk::<4>()?;
        let (crc, rest) = rest.split_first_chunk::<4>()?;
        let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
        let (checked, behind) = rest.split_at_checked(length.checked_add(CHECKED_BYTES)?)?;
        if crc::crc32c(checked) != u32::from_le_bytes(*crc) {
            return None;
        }
        let (generation, rest) = checked.split_first_chunk::<8>()?;
        let (&kind, rest) = rest.split_first()?;
        let (blob, file) = rest.split_first_chunk::<16>()?;
        let file = match kind {
            PUT => Some(file),
            GONE => None,
            _ => return None,
        };
        Some((u64::from_le_bytes(*generation), Self { blob: BlobId::from_bytes(*blob), file }, behind))
    }
}

/// Returns the records of a journal file in order, and their generation if there are any.
fn records(mut bytes: &[u8]) -> (Option<u64>, Vec<Record<'_>>) {
    let (mut first, mut records) = (None, Vec::new());
    while let Some((generation, record, behind)) = Record::decode(bytes)
        && generation == *first.get_or_insert(generation)
    {
        records.push(record);
        bytes = behind;
    }
    (first, records)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(number: u8, file: Option<&[u8]>) -> Record<'_> {
        Record { blob: BlobId::from_bytes([number; 16]), file }
    }

    #[test]
    fn records_end_where_one_is_torn_or_of_another_generation() {
        let written = [record(1, Some(b"one")), record(2, None), record(3, Some(b""))];
        let mut bytes = Vec::new();
        written.iter().for_each(|record| record.encode(7, &mut bytes));
        let whole = bytes.len();
        assert_eq!(records(&bytes), (Some(7), written.to_vec()));
        record(4, Some(b"stale")).encode(5, &mut bytes);
        assert_eq!(records(&bytes), (Some(7), written.to_vec()));
        for at in 0..whole {
            let (_, left) = records(&bytes[..at]);
            assert!(left.len() < 3 && written.starts_with(&left), "cut at {at}");
            let mut rotten = bytes.clone();
            rotten[at] ^= 1;
            let (_, left) = records(&rotten);
            assert!(left.len() < 3 && written.starts_with(&left), "rotten at {at}");
        }
        assert_eq!(records(&[0; 100]), (None, vec![]));
    }
}
