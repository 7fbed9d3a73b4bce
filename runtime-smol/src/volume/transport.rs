//! Carries the requests of an import to a volume. Reading and decoding run on threads that may block.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use lode_core::base::time::WallTime;
use lode_core::replication::volume::{Chunks, Volume, unreadable};
use lode_core::s3::client::{BoxFuture, Content, Error, Request, Response, Transport};
use smol::Task;

pub(super) struct VolumeTransport(pub(super) Arc<Volume>);

/// A chunk, and what reads the ones after it.
struct Progress {
    chunk: Vec<u8>,
    /// `None` at the end.
    rest: Option<Box<dyn Chunks>>,
}

/// The next chunk is decoded while the present one is sent.
struct Body {
    chunk: Vec<u8>,
    taken: usize,
    next: Option<Task<Result<Progress, Error>>>,
}

/// Small chunks are joined up to this size, because each change of thread costs about as much as decoding 20 KiB.
const MIN_CHUNK_BYTES: usize = 256 << 10;

fn read_on(mut chunks: Box<dyn Chunks>) -> Result<Progress, Error> {
    let mut chunk = Vec::new();
    while chunk.len() < MIN_CHUNK_BYTES {
        match chunks.next_chunk().map_err(unreadable)? {
            Some(more) if chunk.is_empty() => chunk = more,
            Some(more) => chunk.extend(more),
            None => return Ok(Progress { chunk, rest: None }),
        }
    }
    Ok(Progress { chunk, rest: Some(chunks) })
}

impl Body {
    fn new(Progress { chunk, rest }: Progress) -> Self {
        Self { chunk, taken: 0, next: rest.map(|rest| smol::unblock(move || read_on(rest))) }
    }
}

impl Content for Body {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, Error>> {
        Box::pin(async move {
            if self.taken == self.chunk.len()
                && let Some(next) = self.next.take()
            {
                *self = Self::new(next.await?);
            }
            let count = into.len().min(self.chunk.len() - self.taken);
            into[..count].copy_from_slice(&self.chunk[self.taken..][..count]);
            self.taken += count;
            Ok(count)
        })
    }
}

impl Transport for VolumeTransport {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, Error>> {
        let volume = Arc::clone(&self.0);
        Box::pin(smol::unblock(move || {
            let answer = volume.answer(&request)?;
            let body = Body::new(read_on(answer.content)?);
            Ok(Response { status: 200, headers: answer.headers, content: Box::new(body) })
        }))
    }

    fn time_of_day(&self) -> WallTime {
        let since_1970 = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        WallTime::from_millis(u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            smol::Timer::after(duration).await;
        })
    }
}
