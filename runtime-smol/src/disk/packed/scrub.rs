//! Reads and verifies the records of packed blobs, for the scrub. These reads bypass the page cache, which would hide bad sectors.
//!
//! The scrub goes through the blobs by their IDs, which is nearly the order of their records in the segments. So it reads a whole
//! *window* around a short record with one request to the device, and usually finds the next records in that window.

use std::sync::Arc;

use bytes::Bytes;
use lode_core::data_server::segments::{Place, SegmentId};
use lode_core::object::BlobId;

use super::{Way, Whole};
use crate::disk::error::StoreError;
use crate::disk::positioned::read_pages;
use crate::disk::{Shared, locked};

/// The size of a window.
const WINDOW_BYTES: usize = 96 << 10;

/// A window begins this far before its record, because uploads overtake each other, so a later blob may have an earlier record.
/// Records that are longer than this are read alone.
const LEAD_BYTES: u64 = 32 << 10;

/// The part of a segment that the scrub has read last.
#[derive(Clone)]
pub(in crate::disk) struct Window {
    segment: SegmentId,
    offset: u64,
    bytes: Bytes,
}

impl Shared {
    /// Like [`read_packed`](Self::read_packed), but bypasses the page cache.
    pub(in crate::disk) async fn read_to_scrub(self: &Arc<Self>, blob: BlobId) -> Result<Option<Whole>, StoreError> {
        let Some(place) = self.packed.find(blob) else { return Ok(None) };
        if let Some(whole) = self.read_in_window(&place) {
            return Ok(Some(whole));
        }
        self.on_pool(move |shared| {
            if place.length as u64 <= LEAD_BYTES {
                let window = shared.window_around(&place);
                *locked(&shared.packed.scrub_window) = window;
            }
            match shared.read_in_window(&place) {
                Some(whole) => Ok(Some(whole)),
                // A window can fail because of a neighbor's bad sector. Only reading the record alone shows whether it is damaged.
                None => shared.read_packed_uncached(blob),
            }
        })
        .await
    }

    /// Reads the window around a record. Returns `None` after any error. Blocks.
    fn window_around(&self, place: &Place) -> Option<Window> {
        let segment = place.segment;
        let offset = place.offset.saturating_sub(LEAD_BYTES);
        let file = self.open_segment_for(segment, Way::Direct).ok()?;
        let bytes = read_pages(file.get(), offset, WINDOW_BYTES).ok()?;
        Some(Window { segment, offset, bytes })
    }

    /// Returns the record if it is in the current window and is intact.
    fn read_in_window(&self, place: &Place) -> Option<Whole> {
        let window = locked(&self.packed.scrub_window).clone().filter(|window| window.segment == place.segment)?;
        let start = usize::try_from(place.offset.checked_sub(window.offset)?).ok()?;
        let record = window.bytes.slice_ref(window.bytes.get(start..start + place.length)?);
        Whole::decode(place, &record, self.packed.opened(place.segment, Way::Direct)?)
    }
}
