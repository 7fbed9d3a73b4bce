//! Passes the body of a data server's response on to a client, one chunk at a time.

use lode_core::api_server::messages::RelayFailure;
use lode_core::http::transfer::TransferFailure;

use super::failure::transfer_failure;
use crate::base::chunks::{Buffer, ChunkRoom};
use crate::http::client::{ClientError, Response};
use crate::http::server::BodyWriter;

/// The buffer for one body.
///
/// Bypassing the process with a pipe (splice) was measured: it reduced the work of this server for a large body by an
/// eighth and made the transfer 4 % faster. Most of the work is in the sockets.
pub(super) struct Relay {
    /// Allocated when data must first be read into it.
    chunk: Buffer,
    room: ChunkRoom,
}

impl Relay {
    /// Creates the buffer for the body of this response, including any part to be skipped.
    pub(super) fn for_response(response: &Response) -> Self {
        Self { chunk: Buffer::default(), room: ChunkRoom::of_answer(response.body_bytes()) }
    }

    /// Passes on the next chunk, up to `most_bytes`, and returns its length. Returns 0 at the end of the body.
    ///
    /// # Errors
    /// If the body breaks off, or if the client disconnects.
    pub(super) async fn pass_on(
        &mut self,
        response: &mut Response,
        writer: &mut BodyWriter,
        most_bytes: Option<u64>,
    ) -> Result<u64, RelayFailure> {
        let most = most_bytes.map_or(usize::MAX, at_most);
        let arrived = response.arrived();
        let arrived = arrived.get(..most).unwrap_or(arrived);
        if !arrived.is_empty() {
            let count = arrived.len();
            writer.write_all(arrived).await.map_err(|_| RelayFailure::Client)?;
            response.consume(count);
            return Ok(count as u64);
        }
        let chunk = self.read(response, most).await?;
        writer.write_all(chunk).await.map_err(|_| RelayFailure::Client)?;
        Ok(chunk.len() as u64)
    }

    /// Discards this many bytes of the body.
    ///
    /// # Errors
    /// If the body breaks off or is shorter.
    pub(super) async fn skip(&mut self, response: &mut Response, mut skip_bytes: u64) -> Result<(), RelayFailure> {
        while skip_bytes > 0 {
            match self.read(response, at_most(skip_bytes)).await?.len() {
                0 => return Err(broken_off("its body ended before the requested part".to_owned())),
                count => skip_bytes -= count as u64,
            }
        }
        Ok(())
    }

    async fn read(&mut self, response: &mut Response, most: usize) -> Result<&[u8], RelayFailure> {
        if self.chunk.is_empty() {
            self.chunk = self.room.buffer();
        }
        let room = most.min(self.chunk.len());
        let into = self.chunk.get_mut(..room).unwrap_or_default();
        let count = response.read_body(into).await.map_err(|error| server_failed(&error))?;
        Ok(self.chunk.get(..count).unwrap_or_default())
    }
}

fn at_most(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// The error for a body that ended too early.
pub(super) const fn broken_off(reason: String) -> RelayFailure {
    RelayFailure::Server(TransferFailure::BrokenOff { reason })
}

fn server_failed(error: &ClientError) -> RelayFailure {
    RelayFailure::Server(transfer_failure(error))
}
