//! Reads the content of one source, and decrypts it if it is encrypted.

use std::collections::VecDeque;
use std::io::Read as _;
use std::sync::Arc;

use lode_core::s3::service::NextSource;

use super::super::node::Node;
use super::reading::{Reading, Unreadable};
use crate::encryption::Opening;
use crate::engine::Engine;

/// A source that is being read.
pub(super) enum SourceReading {
    Stored {
        reading: Box<Reading>,
        opening: Option<Box<Opening>>,
    },
    /// The bytes that are left.
    InMemory(VecDeque<u8>),
}

impl SourceReading {
    /// Begins to read a source.
    pub(super) fn begin(engine: &Arc<Engine<Node>>, source: NextSource) -> Self {
        let Some((operation, stored_bytes)) = source.relayed else { return Self::InMemory(source.bytes.into()) };
        let opening = source.encrypted.map(|source| Box::new(Opening::new(&source.key, source.segments, source.tags)));
        Self::Stored { reading: Box::new(Reading::begin(engine, operation, stored_bytes)), opening }
    }

    /// How many stored bytes are left.
    pub(super) fn left_bytes(&self) -> u64 {
        match self {
            Self::Stored { reading, .. } => reading.left_bytes(),
            Self::InMemory(bytes) => bytes.len() as u64,
        }
    }

    /// See [`Reading::open`].
    pub(super) async fn open(&mut self) {
        if let Self::Stored { reading, .. } = self {
            reading.open().await;
        }
    }

    /// Reads the next bytes of the content. Returns 0 at the end.
    pub(super) async fn take(&mut self, into: &mut [u8]) -> Result<usize, Unreadable> {
        let (reading, opening) = match self {
            Self::InMemory(bytes) => return Ok(bytes.read(into).unwrap_or(0)),
            Self::Stored { reading, opening: None } => return reading.take(into).await,
            Self::Stored { reading, opening: Some(opening) } => (reading, opening),
        };
        loop {
            let count = opening.take(into);
            if count > 0 {
                return Ok(count);
            }
            let Some(room) = opening.room() else { return Ok(0) };
            match reading.take(room).await? {
                0 => return Err(Unreadable::BrokenOff),
                count => opening.received(count)?,
            }
        }
    }
}
