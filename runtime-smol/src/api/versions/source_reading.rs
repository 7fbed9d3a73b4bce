//! Reads the content of one source, and decrypts it if it is encrypted.

use std::collections::VecDeque;
use std::sync::Arc;

use lode_core::s3_service::NextSource;

use super::super::node::Node;
use super::decoding_room::DecodingRoom;
use super::reading::{Reading, Unreadable};
use super::sink::Sink;
use crate::base::encryption::Opening;
use crate::node::engine::Engine;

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

    /// Waits until the first bytes are on their way, and decrypts them if they are encrypted.
    pub(super) async fn check(&mut self, room: &mut DecodingRoom) -> Result<(), Unreadable> {
        match self {
            Self::InMemory(_) => Ok(()),
            Self::Stored { reading, opening: None } => reading.check(room).await,
            Self::Stored { reading, opening: Some(opening) } => {
                if reading.left_bytes() > 0 {
                    reading.check(room).await?;
                }
                decrypt(reading, opening, room).await
            }
        }
    }

    /// Passes on the next bytes of the content. Returns 0 at the end.
    pub(super) async fn take(&mut self, sink: &mut Sink<'_>, room: &mut DecodingRoom) -> Result<usize, Unreadable> {
        let put = match self {
            Self::InMemory(bytes) => sink.put(bytes.as_slices().0).await.inspect(|count| drop(bytes.drain(..*count))),
            Self::Stored { reading, opening: None } => return reading.take(sink, room).await,
            Self::Stored { reading, opening: Some(opening) } => {
                decrypt(reading, opening, room).await?;
                sink.put(opening.take(sink.room(u64::MAX))).await
            }
        };
        put.map_err(|_| Unreadable::ClientGone)
    }
}

/// Reads until decrypted bytes are ready, or the range has ended.
async fn decrypt(reading: &mut Reading, opening: &mut Opening, room: &mut DecodingRoom) -> Result<(), Unreadable> {
    while !opening.is_ready()
        && let Some(buffer) = opening.room()
    {
        match reading.take(&mut Sink::Buffer(buffer), room).await? {
            0 => return Err(Unreadable::BrokenOff),
            count => opening.received(count)?,
        }
    }
    Ok(())
}
