//! Cuts a streamed body into chunks. The bytes are read into the buffers that go to the data servers, and are not copied.

use std::time::{Duration, Instant};

use bytes::Bytes;
use lode_core::http::transfer::BodyFault;

use super::super::client_body::ClientBody;
use super::copy::Sent;
use crate::api::buffered::BufferedBody;
use crate::base::chunks::Buffer;
use crate::http::server::Exchange;

/// A body from its first byte on.
pub(super) struct Incoming<'a> {
    body: &'a mut ClientBody,
    exchange: Option<&'a mut Exchange>,
    /// What was read before it was known that the body is streamed.
    beginning: Option<Bytes>,
    checksum: blake3::Hasher,
    has_ended: bool,
}

impl<'a> Incoming<'a> {
    pub(super) fn new(
        body: &'a mut ClientBody,
        exchange: Option<&'a mut Exchange>,
        beginning: Option<BufferedBody>,
    ) -> Self {
        let beginning = beginning.map(Bytes::from_owner).filter(|beginning| !beginning.is_empty());
        Self { body, exchange, beginning, checksum: blake3::Hasher::new(), has_ended: false }
    }

    /// Whether the whole body was read, and matches the client's digests.
    pub(super) const fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// The length and checksum of all chunks so far.
    pub(super) fn sent(&self) -> Sent {
        Sent::of_hasher(&self.checksum)
    }

    /// Reads up to the next multiple of `step_bytes`, because such chunks are hashed and written fastest. The chunk is shorter
    /// at the end of the body, and if it takes longer than `timeout`.
    ///
    /// # Errors
    /// If the body is faulty. That is known before its last bytes are returned, if it has a declared length.
    pub(super) async fn next(&mut self, step_bytes: usize, timeout: Duration) -> Result<Bytes, BodyFault> {
        let wanted = step_bytes - usize::try_from(self.checksum.count() % step_bytes as u64).unwrap_or(0);
        let (mut buffer, mut filled, began) = (Buffer::new(step_bytes), 0, Instant::now());
        while filled < wanted && !self.has_ended && began.elapsed() < timeout {
            filled += self.take(&mut buffer[filled..wanted]).await?;
        }
        self.checksum.update(&buffer[..filled]);
        // Queues count the length of a chunk, so a short one must not keep a long buffer.
        let chunk =
            if filled < step_bytes / 2 { Bytes::copy_from_slice(&buffer[..filled]) } else { buffer.freeze(filled) };
        self.body.digest(&chunk).await?;
        Ok(chunk)
    }

    async fn take(&mut self, into: &mut [u8]) -> Result<usize, BodyFault> {
        if let Some(mut beginning) = self.beginning.take() {
            let count = beginning.len().min(into.len());
            into[..count].copy_from_slice(&beginning.split_to(count));
            self.beginning = Some(beginning).filter(|rest| !rest.is_empty());
            return Ok(count);
        }
        let count = self.body.take(self.exchange.as_deref_mut(), into).await?;
        if count == 0 || self.body.is_all() {
            self.body.verify()?;
            self.has_ended = true;
        }
        Ok(count)
    }
}
