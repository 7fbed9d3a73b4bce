//! Uses stored objects as the body of a new one, or of a response. Several objects can be read one after the other and
//! concatenated.

use std::sync::{Arc, Mutex, PoisonError};

use futures::future::join;
use lode_core::auth::fair_share::Client;
use lode_core::http::refusal::Refusal;
use lode_core::http::transfer::BodyFault;
use lode_core::s3::body_check::BodySums;
use lode_core::s3::checksum::{ChecksumAlgorithm, ChecksumHasher, S3Checksum};
use lode_core::s3::client::{self, BoxFuture};
use lode_core::s3_service::{Source, SourceQueue};

use super::super::host::Server;
use super::super::node::Node;
use super::decoding_room::DecodingRoom;
use super::reading::Unreadable;
use super::sink::Sink;
use super::source_reading::SourceReading;
use crate::base::chunks::ChunkRoom;
use crate::base::workers::let_others_go_first;
use crate::http::server::BodyWriter;
use crate::node::engine::Engine;

/// When this much of a source is left, the next one is opened, so that the body does not pause between them.
const OPEN_NEXT_BYTES: u64 = 1 << 20;

/// Reads from the page cache do not wait. So other tasks get their turn after this many bytes.
const TURN_BYTES: u64 = 512 * 1024;

/// The concatenated content of several sources, and how much of it was read.
pub(crate) struct StoredBody {
    server: Server,
    room: DecodingRoom,
    sources: SourceQueue,
    length_bytes: u64,
    taken_bytes: u64,
    /// How many bytes were taken when other tasks last had their turn.
    yielded_at: u64,
    /// Never locked: the mutex only makes this type `Sync`, which the running requests are not.
    readings: Mutex<Readings>,
    hashers: Vec<ChecksumHasher>,
    sums: Option<BodySums>,
}

/// The source that is being read, and the next one if it is already open.
#[derive(Default)]
struct Readings {
    current: Option<SourceReading>,
    next: Option<SourceReading>,
}

impl StoredBody {
    /// Creates a body from these sources. Computes the checksums for these algorithms. An MD5 in the first place is for the
    /// entity tag. The next one is the checksum to keep, which may be an MD5 as well.
    pub(crate) fn new(engine: Arc<Engine<Node>>, sources: Vec<Source>, algorithms: Vec<ChecksumAlgorithm>) -> Self {
        let length_bytes = sources.iter().map(Source::length_bytes).sum();
        let hashers = algorithms.into_iter().map(ChecksumHasher::new).collect();
        Self {
            room: DecodingRoom::new(&engine.own.decoding, None),
            server: Server(engine),
            sources: SourceQueue::new(sources),
            length_bytes,
            taken_bytes: 0,
            yielded_at: 0,
            readings: Mutex::default(),
            hashers,
            sums: None,
        }
    }

    /// The same body, as a response to this client.
    pub(super) fn for_client(self, client: Option<Client>) -> Self {
        Self { room: DecodingRoom::new(&self.server.0.own.decoding, client), ..self }
    }

    pub(crate) const fn length_bytes(&self) -> u64 {
        self.length_bytes
    }

    /// The checksums of the content, once all of it was read.
    pub(crate) const fn sums(&self) -> Option<&BodySums> {
        self.sums.as_ref()
    }

    /// Reads the next bytes. Returns 0 at the end.
    ///
    /// # Errors
    /// If a version cannot be read completely.
    pub(crate) async fn take(&mut self, into: &mut [u8]) -> Result<usize, BodyFault> {
        self.read(into).await.map_err(|error| BodyFault::Broken { reason: error.to_string() })
    }

    /// Like [`take`](Self::take), but says what the state machine has answered.
    ///
    /// # Errors
    /// If a version cannot be read completely.
    pub(super) async fn read(&mut self, into: &mut [u8]) -> Result<usize, Unreadable> {
        if self.taken_bytes - self.yielded_at >= TURN_BYTES {
            self.yielded_at = self.taken_bytes;
            let_others_go_first().await;
        }
        let count = self.read_next(&mut Sink::Buffer(into)).await?;
        let taken = into.get(..count).unwrap_or_default();
        self.hashers.iter_mut().for_each(|hasher| hasher.update(taken));
        self.taken_bytes += count as u64;
        if self.sums.is_none() && self.taken_bytes == self.length_bytes {
            let mut sums = self.hashers.drain(..).map(ChecksumHasher::finish).peekable();
            let md5 = sums.next_if(|sum| sum.algorithm() == ChecksumAlgorithm::Md5);
            let md5 = md5.and_then(|md5| md5.as_bytes().try_into().ok());
            self.sums = Some(BodySums { md5, checksum: sums.next() });
        }
        Ok(count)
    }

    /// Reads the whole content.
    ///
    /// # Errors
    /// If a version cannot be read completely.
    pub(crate) async fn whole(mut self) -> Result<Vec<u8>, Refusal> {
        let mut content = vec![0; usize::try_from(self.length_bytes).unwrap_or_default()];
        let mut taken = 0;
        while self.sums.is_none() {
            taken += self.read(content.get_mut(taken..).unwrap_or_default()).await?;
        }
        Ok(content)
    }

    /// Reads the whole content, and keeps only its checksum.
    ///
    /// # Errors
    /// If a version cannot be read completely.
    pub(crate) async fn checksum(mut self, algorithm: ChecksumAlgorithm) -> Result<S3Checksum, Refusal> {
        let room = ChunkRoom::of_answer(Some(self.length_bytes));
        let (mut chunk, mut hasher) = (room.buffer(), ChecksumHasher::new(algorithm));
        while let count @ 1.. = self.read(&mut chunk).await? {
            hasher.update(chunk.get(..count).unwrap_or_default());
        }
        Ok(hasher.finish())
    }

    /// Waits until the first bytes are on their way.
    ///
    /// # Errors
    /// If the first source cannot be read.
    pub(super) async fn check(&mut self) -> Result<(), Unreadable> {
        let Readings { current, .. } = self.readings.get_mut().unwrap_or_else(PoisonError::into_inner);
        begin(&self.server, &mut self.sources, current).await;
        let Some(reading) = current else { return Ok(()) };
        reading.check(&mut self.room).await
    }

    /// Sends the whole content to a client. No checksum is computed, so the bytes need not pass through this process.
    ///
    /// # Errors
    /// If a version cannot be read completely, or the client disconnects.
    pub(super) async fn send_to(mut self, writer: &mut BodyWriter) -> Result<(), Unreadable> {
        while self.taken_bytes < self.length_bytes {
            match self.read_next(&mut Sink::Client(writer)).await? {
                0 => return Err(Unreadable::BrokenOff),
                count => self.taken_bytes += count as u64,
            }
        }
        Ok(())
    }

    async fn read_next(&mut self, into: &mut Sink<'_>) -> Result<usize, Unreadable> {
        let Readings { current, next } = self.readings.get_mut().unwrap_or_else(PoisonError::into_inner);
        loop {
            if let Some(reading) = current {
                let count = if reading.left_bytes() > OPEN_NEXT_BYTES {
                    reading.take(into, &mut self.room).await?
                } else {
                    // Nothing polls `next` between two calls. If it were left half open while a slow client reads, its data
                    // servers would seem to stand still.
                    join(reading.take(into, &mut self.room), open(&self.server, &mut self.sources, next)).await.0?
                };
                if count > 0 {
                    return Ok(count);
                }
            }
            *current = next.take();
            begin(&self.server, &mut self.sources, current).await;
            if current.is_none() {
                return Ok(0);
            }
        }
    }
}

impl client::Content for StoredBody {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, client::Error>> {
        let broken = |error| client::Error::broken(format!("this store cannot read the object: {error}"));
        Box::pin(async move { Self::read(self, into).await.map_err(broken) })
    }
}

/// Begins to read the next source, unless there is a reading already or no source is left.
async fn begin(server: &Server, sources: &mut SourceQueue, reading: &mut Option<SourceReading>) {
    if reading.is_none() {
        *reading = sources.next(server).await.map(|source| SourceReading::begin(&server.0, source));
    }
}

/// Like [`begin`], and waits until a data server sends the source.
async fn open(server: &Server, sources: &mut SourceQueue, reading: &mut Option<SourceReading>) {
    begin(server, sources, reading).await;
    if let Some(reading) = reading {
        reading.open().await;
    }
}
