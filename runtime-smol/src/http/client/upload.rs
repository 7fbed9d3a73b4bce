//! A request body that the caller sends chunk by chunk.

use std::io::IoSlice;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use super::error::ClientError;
use super::exchange::{Exchange, UploadState};
use super::response::Response;

/// A request whose body is being sent. Dropping it closes the connection, and the server sees a truncated body. So a
/// caller that holds back the last chunk can still cancel the request.
///
/// Nothing is sent before the first chunk: the head goes out together with it.
#[derive(Debug)]
pub struct Upload {
    exchange: Exchange,
    head: Vec<u8>,
    length: Length,
    /// `None` after a chunk was not sent completely.
    state: Option<UploadState>,
}

#[derive(Debug)]
enum Length {
    Announced { bytes: u64, given: u64 },
    Chunked,
}

impl Upload {
    pub(super) fn new(exchange: Exchange, head: Vec<u8>, bytes: Option<u64>) -> Self {
        let length = bytes.map_or(Length::Chunked, |bytes| Length::Announced { bytes, given: 0 });
        Self { exchange, head, length, state: Some(UploadState::Open) }
    }

    /// Counts in `sent_bytes` how many bytes of the request the system has accepted so far, including the head. With
    /// this, another task can tell a slow upload from a stalled one.
    #[must_use]
    pub fn counted_in(mut self, sent_bytes: Arc<AtomicU64>) -> Self {
        self.exchange.count_in(sent_bytes);
        self
    }

    /// Sends a chunk of the body, of any size. Returns when the system has accepted all of it. If the answer arrives
    /// before the end of the body, the upload ends at once.
    ///
    /// # Errors
    ///
    /// [`ClientError::UploadLength`] if the chunk exceeds the announced length; none of it is sent. Otherwise any error
    /// of the connection. After an error the upload is over. If this call is dropped before it completes, it is unknown
    /// how much of the chunk was sent, so drop the upload too.
    pub async fn write(&mut self, chunk: &[u8]) -> Result<UploadState, ClientError> {
        // Take the state, so that the upload is over if this call fails or is cancelled half-way.
        let mut state = self.state.take().ok_or(ClientError::UploadOver)?;
        if state == UploadState::Open && !chunk.is_empty() {
            state = self.send(chunk).await?;
        }
        self.state = Some(state);
        Ok(state)
    }

    /// Sends the head and waits until the server wants the body, for at most this long. The request must have the header
    /// `expect: 100-continue`. If the server refuses or does not answer, none of the body was sent.
    pub(crate) async fn await_consent(&mut self, limit: Duration) -> Result<UploadState, ClientError> {
        let state = self.state.take().ok_or(ClientError::UploadOver)?;
        let head = mem::take(&mut self.head);
        if state == UploadState::Answered || head.is_empty() {
            self.state = Some(state);
            return Ok(state);
        }
        let mut state = self.exchange.send(&mut [IoSlice::new(&head)]).await?;
        if state == UploadState::Open {
            state = self.exchange.consent(limit).await?;
        }
        self.state = Some(state);
        Ok(state)
    }

    /// Ends the body and waits for the answer, or returns the answer that has already arrived.
    ///
    /// # Errors
    ///
    /// [`ClientError::UploadLength`] if less was written than announced. Then, as after every error, the server sees a
    /// truncated body or a closed connection. Otherwise any error of the connection.
    pub async fn finish(self) -> Result<Response, ClientError> {
        self.finish_with("").await
    }

    /// Like [`finish`](Self::finish), and sends this trailer field behind a chunked body: its name, a colon and its
    /// value. A body with an announced length has no trailers, and sends none.
    ///
    /// # Errors
    ///
    /// As [`finish`](Self::finish).
    pub(crate) async fn finish_with(mut self, trailer: &str) -> Result<Response, ClientError> {
        debug_assert!(!trailer.contains(['\r', '\n']), "a trailer is one line");
        let state = match self.state.ok_or(ClientError::UploadOver)? {
            UploadState::Open => self.end(trailer).await?,
            UploadState::Answered => UploadState::Answered,
        };
        match state {
            UploadState::Open | UploadState::Answered => {}
        }
        let answer = self.exchange.answer().await?;
        Ok(self.exchange.into_response(answer))
    }

    async fn send(&mut self, chunk: &[u8]) -> Result<UploadState, ClientError> {
        let head = mem::take(&mut self.head);
        match &mut self.length {
            Length::Announced { bytes, given } => {
                let total = given.saturating_add(u64::try_from(chunk.len()).unwrap_or(u64::MAX));
                if total > *bytes {
                    return Err(ClientError::UploadLength { announced: *bytes, given: total });
                }
                *given = total;
                self.exchange.send(&mut [IoSlice::new(&head), IoSlice::new(chunk)]).await
            }
            Length::Chunked => {
                let size = format!("{:x}\r\n", chunk.len());
                let parts = [&head, size.as_bytes(), chunk, b"\r\n"];
                self.exchange.send(&mut parts.map(IoSlice::new)).await
            }
        }
    }

    async fn end(&mut self, trailer: &str) -> Result<UploadState, ClientError> {
        let end = match self.length {
            Length::Announced { bytes, given } if given < bytes => {
                return Err(ClientError::UploadLength { announced: bytes, given });
            }
            Length::Announced { .. } => String::new(),
            Length::Chunked if trailer.is_empty() => "0\r\n\r\n".to_owned(),
            Length::Chunked => format!("0\r\n{trailer}\r\n\r\n"),
        };
        let head = mem::take(&mut self.head);
        if head.is_empty() && end.is_empty() {
            // Everything was sent before, so an answer that has already arrived is not early.
            return Ok(UploadState::Open);
        }
        self.exchange.send(&mut [IoSlice::new(&head), IoSlice::new(end.as_bytes())]).await
    }
}
