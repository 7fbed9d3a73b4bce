//! Reads the content of one source, and decrypts it if it is encrypted.

use std::sync::Arc;

use lode_core::s3::service::Source;

use super::super::node::Node;
use super::reading::{Reading, Unreadable};
use crate::encryption::Opening;
use crate::engine::Engine;

/// A source that is being read.
pub(super) struct SourceReading {
    reading: Reading,
    opening: Option<Box<Opening>>,
}

impl SourceReading {
    /// Begins to read a source. `None` if it is in memory.
    pub(super) fn begin(engine: &Arc<Engine<Node>>, source: &Source) -> Option<Self> {
        let (operation, stored_bytes) = source.operation()?;
        let reading = Reading::begin(engine, operation, stored_bytes);
        let Source::Encrypted(source) = source else { return Some(Self { reading, opening: None }) };
        Some(Self { reading, opening: Some(Box::new(Opening::new(&source.key, source.segments, source.tags.clone()))) })
    }

    /// How many stored bytes are left.
    pub(super) const fn left_bytes(&self) -> u64 {
        self.reading.left_bytes()
    }

    /// See [`Reading::is_open`].
    pub(super) const fn is_open(&self) -> bool {
        self.reading.is_open()
    }

    /// See [`Reading::open`].
    pub(super) async fn open(&mut self) {
        self.reading.open().await;
    }

    /// Reads the next bytes of the content. Returns 0 at the end.
    pub(super) async fn take(&mut self, into: &mut [u8]) -> Result<usize, Unreadable> {
        let Some(opening) = &mut self.opening else { return self.reading.take(into).await };
        loop {
            let count = opening.take(into);
            if count > 0 {
                return Ok(count);
            }
            let Some(room) = opening.room() else { return Ok(0) };
            match self.reading.take(room).await? {
                0 => return Err(Unreadable::BrokenOff),
                count => opening.received(count)?,
            }
        }
    }
}
