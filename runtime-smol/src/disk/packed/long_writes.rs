//! Appends long records past the page cache (`O_DIRECT`), which saves the kernel fresh pages and their write-back. The log
//! syncs them like any others.
//!
//! Records follow each other without gaps, but such a write must begin at a page. So it repeats the bytes that this page
//! already has, as a write-back would. The kernel drops its cached copy of that page.

use std::io::IoSlice;
use std::os::fd::OwnedFd;
use std::sync::atomic::Ordering;

use lode_core::data_server::segments::FileName;
use rustix::fs::OFlags;
use rustix::io::Errno;

use crate::base::chunks::{Buffer, CHUNK_BYTES, PAGE_BYTES};
use crate::base::clock::time_of_day;
use crate::base::system;
use crate::disk::Shared;
use crate::disk::positioned::read_range;

/// What one write keeps for the next.
#[derive(Default)]
pub(super) struct LongWrites {
    open: Option<(FileName, OwnedFd)>,
    /// Where the records end, and the bytes of the last page up to there.
    last_page: Option<(FileName, u64, Vec<u8>)>,
}

impl LongWrites {
    pub(super) fn close(&mut self) {
        self.open = None;
    }

    /// Call this before a file is changed in any other way.
    pub(super) fn forget(&mut self, file: FileName) {
        self.last_page.take_if(|(kept, ..)| *kept == file);
    }

    /// The bytes between the start of a page and `offset`. Blocks.
    pub(super) fn lead(&mut self, shared: &Shared, file: FileName, offset: u64) -> Result<Vec<u8>, Errno> {
        let lead_bytes = usize::try_from(offset % PAGE_BYTES as u64).unwrap_or(0);
        let start = offset - lead_bytes as u64;
        let lead = match (self.last_page.take(), file) {
            (Some((kept, end, bytes)), _) if (kept, end) == (file, offset) => bytes,
            (_, FileName::Segment(id)) if lead_bytes > 0 => {
                read_range(shared.open_segment(id)?.get(), start, lead_bytes)?
            }
            _ => Vec::new(),
        };
        if lead.len() == lead_bytes { Ok(lead) } else { Err(Errno::IO) }
    }

    /// The first part is the [lead](Self::lead), and the last one the padding. Fails with `EINVAL` if the file system or the
    /// device takes no such writes. Blocks.
    pub(super) fn write(&mut self, shared: &Shared, file: FileName, start: u64, parts: &[&[u8]]) -> Result<(), Errno> {
        let opened = if let Some((_, opened)) = self.open.take().filter(|(open, _)| *open == file) {
            opened
        } else {
            let opened = shared.open_in_segments(file, OFlags::WRONLY)?;
            system::bypass_cache(&opened).map(|()| opened)?
        };
        let buffers = gather(parts.iter().copied());
        let filled: Vec<&[u8]> = buffers.iter().map(|(buffer, filled)| &buffer[..*filled]).collect();
        let padded_end = write_parts(&opened, &filled, start)?;
        let padding = parts.last().map_or(0, |zeros| zeros.len());
        let page = filled.last().and_then(|last| last.last_chunk::<PAGE_BYTES>());
        let kept = page.map(|page| page[..(PAGE_BYTES - padding) % PAGE_BYTES].to_vec());
        self.last_page = kept.map(|bytes| (file, padded_end - padding as u64, bytes));
        self.open = Some((file, opened));
        shared.packed.bypassed_at_ms.store(time_of_day().as_millis(), Ordering::Relaxed);
        Ok(())
    }
}

/// Copies the parts into buffers that begin at a page, and tells how much each has. They are of the size that uploads use,
/// so spare ones are at hand.
fn gather<'a>(parts: impl Iterator<Item = &'a [u8]>) -> Vec<(Buffer, usize)> {
    let mut buffers: Vec<(Buffer, usize)> = Vec::new();
    for mut part in parts {
        while !part.is_empty() {
            let begun = buffers.pop_if(|(_, filled)| *filled < CHUNK_BYTES);
            let (mut buffer, filled) = begun.unwrap_or_else(|| (Buffer::new(CHUNK_BYTES), 0));
            let (now, rest) = part.split_at(part.len().min(CHUNK_BYTES - filled));
            buffer[filled..][..now.len()].copy_from_slice(now);
            buffers.push((buffer, filled + now.len()));
            part = rest;
        }
    }
    buffers
}

/// Writes the parts one behind the other, and returns where they end. Blocks.
pub(super) fn write_parts(file: &OwnedFd, parts: &[&[u8]], mut offset: u64) -> Result<u64, Errno> {
    let mut slices: Vec<_> = parts.iter().filter(|part| !part.is_empty()).map(|part| IoSlice::new(part)).collect();
    let mut left = slices.as_mut_slice();
    while !left.is_empty() {
        let written = rustix::io::retry_on_intr(|| rustix::io::pwritev(file, left, offset))?;
        if written == 0 {
            return Err(Errno::IO);
        }
        IoSlice::advance_slices(&mut left, written);
        offset += written as u64;
    }
    Ok(offset)
}
