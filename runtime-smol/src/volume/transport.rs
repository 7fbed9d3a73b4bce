//! Carries the requests of an import to a volume. Reading and decoding run on threads that may block.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use lode_core::base::time::WallTime;
use lode_core::replication::volume::{Answer, Chunks, Volume, unreadable};
use lode_core::s3::client::{BoxFuture, Content, Error, Headers, Request, Response, Transport};
use smol::Task;
use smol::lock::{Semaphore, SemaphoreGuardArc};

/// A body of more than this many bytes is large. Decoding it takes about 4 MiB of memory.
const LARGE_BODY_BYTES: u64 = 1 << 20;

/// How many large bodies are decoded at a time. Small objects need a higher concurrency, which would only waste memory here.
const MAX_LARGE_BODIES: usize = 8;

pub(super) struct VolumeTransport {
    volume: Arc<Volume>,
    large_bodies: Arc<Semaphore>,
}

/// The part of a body that is not decoded yet.
struct Rest {
    chunks: Box<dyn Chunks>,
    /// It is released with the last chunk, because a transfer may ask for a body again before it drops the first one.
    _permit: Option<SemaphoreGuardArc>,
}

/// What the first visit to a blocking thread has made of a body.
enum Opened {
    Small(Progress),
    /// Nothing is decoded before it has a permit.
    Large(Box<dyn Chunks>),
}

/// A chunk, and what reads the ones after it.
struct Progress {
    chunk: Vec<u8>,
    /// `None` at the end.
    rest: Option<Rest>,
}

/// The next chunk is decoded while the present one is sent.
struct Body {
    chunk: Vec<u8>,
    taken: usize,
    next: Option<Task<Result<Progress, Error>>>,
}

/// Small chunks are joined up to this size, because each change of thread costs about as much as decoding 20 KiB.
const MIN_CHUNK_BYTES: usize = 256 << 10;

fn read_on(mut rest: Rest) -> Result<Progress, Error> {
    let mut chunk = Vec::new();
    while chunk.len() < MIN_CHUNK_BYTES {
        match rest.chunks.next_chunk().map_err(unreadable)? {
            Some(more) if chunk.is_empty() => chunk = more,
            Some(more) => chunk.extend(more),
            None => return Ok(Progress { chunk, rest: None }),
        }
    }
    Ok(Progress { chunk, rest: Some(rest) })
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

/// Answers a request. A small body gets its first chunk at once, which saves a change of thread.
fn open(volume: &Volume, request: &Request) -> Result<(Headers, Opened), Error> {
    let Answer { headers, content: chunks } = volume.answer(request)?;
    let length_bytes = headers.get("content-length").and_then(|length| length.parse::<u64>().ok());
    if request.method == "GET" && length_bytes > Some(LARGE_BODY_BYTES) {
        return Ok((headers, Opened::Large(chunks)));
    }
    let progress = read_on(Rest { chunks, _permit: None })?;
    Ok((headers, Opened::Small(progress)))
}

impl VolumeTransport {
    pub(super) fn new(volume: Arc<Volume>) -> Self {
        Self { volume, large_bodies: Arc::new(Semaphore::new(MAX_LARGE_BODIES)) }
    }
}

impl Transport for VolumeTransport {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, Error>> {
        let volume = Arc::clone(&self.volume);
        Box::pin(async move {
            let (headers, opened) = smol::unblock(move || open(&volume, &request)).await?;
            let progress = match opened {
                Opened::Small(progress) => progress,
                Opened::Large(chunks) => {
                    let permit = self.large_bodies.acquire_arc().await;
                    smol::unblock(move || read_on(Rest { chunks, _permit: Some(permit) })).await?
                }
            };
            Ok(Response { status: 200, headers, content: Box::new(Body::new(progress)) })
        })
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
