//! The scrub's reads of records. They go past the page cache, and nearly in order. So one request to the device fetches a short
//! record and its neighbors.

use std::sync::Arc;

use bytes::Bytes;
use lode_core::data_server::segments::{Place, SegmentId};
use lode_core::object::BlobId;

use super::{Way, Whole};
use crate::disk::error::StoreError;
use crate::disk::positioned::read_pages;
use crate::disk::{Shared, locked};

const WINDOW_BYTES: usize = 96 << 10;
/// A window begins this far before its record, because uploads overtake each other. Longer records are read alone.
const LEAD_BYTES: u64 = 32 << 10;

/// The part of a segment that the scrub has read last.
#[derive(Clone)]
pub(in crate::disk) struct Window {
    segment: SegmentId,
    offset: u64,
    bytes: Bytes,
}

impl Shared {
    /// Like [`read_packed`](Self::read_packed), past the page cache.
    pub(in crate::disk) async fn read_to_scrub(self: &Arc<Self>, blob: BlobId) -> Result<Option<Whole>, StoreError> {
        let Some(place) = self.packed.find(blob) else { return Ok(None) };
        if let Some(whole) = self.read_in_window(&place) {
            return Ok(Some(whole));
        }
        self.on_pool(move |shared| {
            if place.length as u64 <= LEAD_BYTES {
                let window = shared.window_around(&place);
                *locked(&shared.packed.window) = window;
            }
            // Only a read of the record alone shows that the damage is its own.
            shared.read_in_window(&place).map_or_else(|| shared.read_packed_uncached(blob), |whole| Ok(Some(whole)))
        })
        .await
    }

    /// Blocks.
    fn window_around(&self, place: &Place) -> Option<Window> {
        let (segment, offset) = (place.segment, place.offset.saturating_sub(LEAD_BYTES));
        let file = self.open_segment_for(segment, Way::Direct).ok()?;
        Some(Window { segment, offset, bytes: read_pages(file.get(), offset, WINDOW_BYTES).ok()? })
    }

    fn read_in_window(&self, place: &Place) -> Option<Whole> {
        let window = locked(&self.packed.window).clone().filter(|window| window.segment == place.segment)?;
        let start = usize::try_from(place.offset.checked_sub(window.offset)?).ok()?;
        let record = window.bytes.slice_ref(window.bytes.get(start..start + place.length)?);
        Whole::decode(place, &record, self.packed.opened(place.segment, Way::Direct)?)
    }
}
