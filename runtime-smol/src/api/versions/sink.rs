//! Where the bytes of a blob go.

use std::io::Write as _;

use bytes::Bytes;
use lode_core::api_server::messages::RelayFailure;

use crate::http::server::BodyWriter;

/// Takes the next bytes of a body. What goes to a client needs no buffer on the way.
pub(super) enum Sink<'a> {
    /// It is filled from its beginning. A future that writes to it may be dropped, and no byte is lost.
    Buffer(&'a mut [u8]),
    /// Like a buffer, but the bytes of a local disk are not copied.
    Shared(&'a mut Bytes),
    Client(&'a mut BodyWriter),
}

impl Sink<'_> {
    /// How many of so many bytes it can take at once.
    pub(super) fn room(&self, bytes: u64) -> usize {
        let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
        match self {
            Self::Buffer(into) => bytes.min(into.len()),
            Self::Shared(_) | Self::Client(_) => bytes,
        }
    }

    /// Takes as many of these bytes as there is room for, and returns their number.
    pub(super) async fn put(&mut self, bytes: &[u8]) -> Result<usize, RelayFailure> {
        match self {
            Self::Buffer(into) => Ok((&mut **into).write(bytes).unwrap_or(0)),
            Self::Shared(into) => {
                **into = Bytes::copy_from_slice(bytes);
                Ok(bytes.len())
            }
            Self::Client(writer) => {
                writer.write_all(bytes).await.map(|()| bytes.len()).map_err(|_| RelayFailure::Client)
            }
        }
    }
}
