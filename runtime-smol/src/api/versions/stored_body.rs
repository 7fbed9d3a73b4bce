//! Uses stored objects as the body of a new one, or of a response. Several objects can be read one after the other and
//! concatenated.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use futures::future::join;
use lode_core::api_server::messages::versions::VersionOperation;
use lode_core::catalog::{ObjectPath, Version};
use lode_core::range::ByteRange;
use lode_core::s3::body_check::BodySums;
use lode_core::s3::checksum::{ChecksumAlgorithm, ChecksumHasher, S3Checksum};
use lode_core::s3::manifest::StoredRange;
use lode_core::select::Selection;
use lode_core::transfer::BodyFault;

use super::super::node::Node;
use super::encrypted_source::EncryptedSource;
use super::reading::{Reading, Unreadable};
use super::source_reading::SourceReading;
use crate::engine::Engine;
use crate::pieces::PieceRoom;

/// When this much of a source is left, the next one is opened, so that the body does not pause between them.
const OPEN_NEXT_BYTES: u64 = 1 << 20;

/// One part of the body.
#[derive(Debug, Clone)]
pub(crate) enum Source {
    /// A stored version or a range of it, with this length. `None` is the current version.
    Version { path: ObjectPath, version: Option<Version>, range: Option<ByteRange>, length_bytes: u64 },
    /// The manifest of a version that consists of pieces.
    Manifest { path: ObjectPath, version: Version, length_bytes: u64 },
    /// A range of the content of an encrypted blob.
    Encrypted(Box<EncryptedSource>),
    /// Bytes in memory.
    Bytes(Vec<u8>),
}

/// The concatenated content of several sources, and how much of it was read.
pub(crate) struct StoredBody {
    engine: Arc<Engine<Node>>,
    sources: VecDeque<Source>,
    length_bytes: u64,
    taken_bytes: u64,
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

impl Source {
    /// A complete version with this length.
    pub(crate) const fn version(path: ObjectPath, version: Version, length_bytes: u64) -> Self {
        Self::Version { path, version: Some(version), range: None, length_bytes }
    }

    pub(crate) const fn length_bytes(&self) -> u64 {
        match self {
            Self::Version { length_bytes, .. } | Self::Manifest { length_bytes, .. } => *length_bytes,
            Self::Encrypted(source) => source.length_bytes(),
            Self::Bytes(bytes) => bytes.len() as u64,
        }
    }
}

/// A piece of an object.
impl From<StoredRange> for Source {
    fn from(StoredRange { path, first, length_bytes }: StoredRange) -> Self {
        let range = ByteRange::between(first, first + length_bytes.saturating_sub(1));
        Self::Version { path, version: None, range, length_bytes }
    }
}

impl StoredBody {
    /// Creates a body from these sources. Computes the checksums for these algorithms. An MD5 in the first place is for the
    /// entity tag. The next one is the checksum to keep, which may be an MD5 as well.
    pub(crate) fn new(engine: Arc<Engine<Node>>, sources: Vec<Source>, algorithms: Vec<ChecksumAlgorithm>) -> Self {
        let length_bytes = sources.iter().map(Source::length_bytes).sum();
        let hashers = algorithms.into_iter().map(ChecksumHasher::new).collect();
        Self {
            engine,
            sources: sources.into(),
            length_bytes,
            taken_bytes: 0,
            readings: Mutex::default(),
            hashers,
            sums: None,
        }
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
        let count = self.read_next(into).await?;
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
    /// The same as [`read`](Self::read).
    pub(super) async fn read_whole(mut self) -> Result<Vec<u8>, Unreadable> {
        let mut content = vec![0; usize::try_from(self.length_bytes).unwrap_or_default()];
        let mut taken = 0;
        while self.sums.is_none() {
            taken += self.read(content.get_mut(taken..).unwrap_or_default()).await?;
        }
        Ok(content)
    }

    /// Reads the whole content.
    ///
    /// # Errors
    /// The same as [`take`](Self::take).
    pub(crate) async fn whole(self) -> Result<Vec<u8>, BodyFault> {
        self.read_whole().await.map_err(|error| BodyFault::Broken { reason: error.to_string() })
    }

    /// Reads the whole content, and keeps only its checksum.
    ///
    /// # Errors
    /// The same as [`take`](Self::take).
    pub(crate) async fn checksum(mut self, algorithm: ChecksumAlgorithm) -> Result<S3Checksum, BodyFault> {
        let room = PieceRoom::of_answer(Some(self.length_bytes));
        let (mut piece, mut hasher) = (room.buffer(), ChecksumHasher::new(algorithm));
        while let count @ 1.. = self.take(&mut piece).await? {
            hasher.update(piece.get(..count).unwrap_or_default());
        }
        Ok(hasher.finish())
    }

    async fn read_next(&mut self, into: &mut [u8]) -> Result<usize, Unreadable> {
        loop {
            let Readings { current, next } = self.readings.get_mut().unwrap_or_else(PoisonError::into_inner);
            if let Some(reading) = current {
                if next.is_none() && reading.left_bytes() <= OPEN_NEXT_BYTES {
                    *next = open_next(&self.engine, &mut self.sources);
                }
                let count = match next.as_mut().filter(|next| !next.is_open()) {
                    None => reading.take(into).await?,
                    // Nothing polls `next` between two calls. If it were left half open while a slow client reads, its data
                    // servers would seem to stand still.
                    Some(next) => join(reading.take(into), next.open()).await.0?,
                };
                if count > 0 {
                    return Ok(count);
                }
                *current = None;
            }
            *current = next.take().or_else(|| open_next(&self.engine, &mut self.sources));
            if current.is_some() {
                continue;
            }
            let Some(Source::Bytes(bytes)) = self.sources.front_mut() else { return Ok(0) };
            let count = bytes.len().min(into.len());
            into.iter_mut().zip(bytes.drain(..count)).for_each(|(into, byte)| *into = byte);
            return Ok(count);
        }
    }
}

/// Begins to read the next source. `None` if that is in memory, or if there is no other.
fn open_next(engine: &Arc<Engine<Node>>, sources: &mut VecDeque<Source>) -> Option<SourceReading> {
    // An empty source sends no data, so skip it.
    while sources.front().is_some_and(|source| source.length_bytes() == 0) {
        sources.pop_front();
    }
    let operation = match sources.front()? {
        Source::Bytes(_) => return None,
        Source::Encrypted(_) => {
            let Some(Source::Encrypted(source)) = sources.pop_front() else { return None };
            return Some(source.begin(engine));
        }
        Source::Version { path, version, range, .. } => {
            let selection = Selection { range: *range, ..Selection::default() };
            VersionOperation::Get { path: path.clone(), version: *version, selection }
        }
        Source::Manifest { path, version, .. } => {
            VersionOperation::GetManifest { path: path.clone(), version: *version }
        }
    };
    let source = sources.pop_front()?;
    Some(SourceReading::new(Reading::begin(engine, operation, source.length_bytes()), None))
}
