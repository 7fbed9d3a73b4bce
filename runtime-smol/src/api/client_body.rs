//! The body of an object that is being stored. Counts the bytes, and checks them against the client's checksums.

use bytes::Bytes;
use lode_core::http::digest::RequestedDigests;
use lode_core::http::transfer::BodyFault;
use lode_core::s3::body_check::BodySums;
use lode_core::s3::error::S3Error;
use lode_core::s3_service::{ReceivedBody, Sealing};

use super::buffered::BufferedBody;
use super::versions::StoredBody;
use crate::base::digesting::Digesting;
use crate::base::encryption::Sealer;
use crate::base::md5::{self, Md5Stream};
use crate::http::server::Exchange;

/// The body of a new object, with the number of bytes taken so far.
pub(crate) struct ClientBody {
    declared_bytes: Option<u64>,
    taken_bytes: u64,
    origin: Origin,
    /// Encrypts the body, if it is to be encrypted. The lengths are then those of the encrypted body.
    sealer: Option<Box<Sealer>>,
    /// Computes the MD5 in place of the origin.
    md5: Option<Md5Stream>,
}

/// The source of the body, which also determines how it is checked.
enum Origin {
    /// Lode's own API: the plain bytes of the object, with digests in headers.
    Digests(Box<Digesting>),
    /// S3: possibly chunked, with checksums in headers or after the body.
    S3(Box<ReceivedBody>),
    /// A copy of a stored object, so no client sends the body.
    Stored(Box<StoredBody>),
}

impl ClientBody {
    pub(super) fn new(declared_bytes: Option<u64>, digests: RequestedDigests) -> Self {
        Self::from_origin(declared_bytes, Origin::Digests(Box::new(Digesting::new(digests))))
    }

    /// Creates the body of an S3 upload.
    pub(crate) fn of_s3(body: ReceivedBody) -> Self {
        Self::from_origin(body.declared_bytes(), Origin::S3(Box::new(body)))
    }

    /// Creates a body from stored objects.
    pub(crate) fn of_stored(body: StoredBody) -> Self {
        Self::from_origin(Some(body.length_bytes()), Origin::Stored(Box::new(body)))
    }

    const fn from_origin(declared_bytes: Option<u64>, origin: Origin) -> Self {
        Self { declared_bytes, taken_bytes: 0, origin, sealer: None, md5: None }
    }

    /// The same body, encrypted.
    pub(crate) fn encrypted(self, sealing: Sealing) -> Self {
        let declared_bytes = self.declared_bytes.map(|content_bytes| sealing.stored_bytes(content_bytes));
        let mut sealer = Box::new(Sealer::new(sealing));
        if let Some(content_bytes) = self.declared_bytes {
            sealer.expect(content_bytes);
        }
        Self { declared_bytes, sealer: Some(sealer), ..self }
    }

    /// Lets the body be hashed together with others, if that is possible and worth it. All its bytes must then go through
    /// [`digest`](Self::digest).
    pub(super) fn share_hashing(&mut self) {
        if let (Origin::S3(body), None, 0) = (&mut self.origin, &self.sealer, self.taken_bytes)
            && self.declared_bytes.is_none_or(|bytes| bytes >= md5::LEAST_BYTES)
        {
            self.md5 = Md5Stream::new().filter(|_| body.leave_md5_to_caller());
        }
    }

    /// Hashes the next of the bytes that were taken. Call this before passing them on. The last chunk, which may be empty,
    /// completes the [`sums`](Self::sums).
    ///
    /// # Errors
    /// If the body does not have the MD5 that the client sent.
    pub(super) async fn digest(&mut self, chunk: &Bytes) -> Result<(), BodyFault> {
        let (Origin::S3(body), Some(md5)) = (&mut self.origin, &mut self.md5) else { return Ok(()) };
        if body.is_checked() && md5.added_bytes() + chunk.len() as u64 == self.taken_bytes {
            return body.supply_md5(md5.finish(chunk).await);
        }
        md5.add(chunk).await;
        Ok(())
    }

    /// The tags of the encrypted body that are to be stored apart, once the whole body was taken.
    pub(super) fn tags(&self) -> &[u8] {
        self.sealer.as_ref().map_or(&[], |sealer| sealer.tags())
    }

    /// Whether there will be [`sums`](Self::sums).
    pub(super) const fn is_summed(&self) -> bool {
        match &self.origin {
            Origin::S3(_) | Origin::Stored(_) => true,
            Origin::Digests(_) => false,
        }
    }

    /// The checksums to report to an S3 client, once the whole body was taken.
    pub(crate) const fn sums(&self) -> Option<&BodySums> {
        match &self.sealer {
            Some(sealer) => sealer.sums(),
            None => self.origin.sums(),
        }
    }

    /// Why the body of an S3 client was refused, if it was.
    pub(crate) const fn refused(&self) -> Option<&S3Error> {
        match &self.origin {
            Origin::S3(body) => body.refused(),
            Origin::Stored(_) | Origin::Digests(_) => None,
        }
    }

    /// The length that the client has declared, if any.
    pub(super) const fn declared_bytes(&self) -> Option<u64> {
        self.declared_bytes
    }

    /// The number of bytes taken so far.
    pub(super) const fn taken_bytes(&self) -> u64 {
        self.taken_bytes
    }

    /// Reads the next bytes. Returns 0 at the end of the body. `exchange` is needed if a client sends the body.
    ///
    /// # Errors
    /// If the body breaks off. For S3, also if the body does not match its request; this is reported before the last
    /// bytes are returned.
    pub(super) async fn take(&mut self, exchange: Option<&mut Exchange>, into: &mut [u8]) -> Result<usize, BodyFault> {
        let count = match &mut self.sealer {
            None => self.origin.take(exchange, into).await?,
            Some(sealer) => Box::pin(self.origin.take_encrypted(sealer, exchange, into)).await?,
        };
        if let Some(md5) = &mut self.md5 {
            md5.preview(self.taken_bytes, &into[..count]);
        }
        self.taken_bytes += count as u64;
        Ok(count)
    }

    /// Reads the start of the body into `held`, until the body is complete, exceeds the limit, or no more memory is
    /// available. Returns whether it is complete.
    ///
    /// # Errors
    /// If the body breaks off, or if it is complete and does not match the client's digests.
    pub(super) async fn hold(
        &mut self,
        mut exchange: Option<&mut Exchange>,
        held: &mut BufferedBody,
        limit_bytes: u64,
    ) -> Result<bool, BodyFault> {
        let limit = usize::try_from(limit_bytes).unwrap_or(usize::MAX);
        while limit > 0 && held.bytes().len() <= limit {
            let left_bytes = self.left_bytes();
            held.wait_for_room(left_bytes).await;
            let Some(room) = held.room(left_bytes) else { return Ok(false) };
            let count = self.take(exchange.as_deref_mut(), room).await?;
            held.received(count);
            if count == 0 || self.is_all() {
                self.verify()?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Checks the bytes taken so far against the client's digests. Call this before passing on the last chunk, so that
    /// no server receives a complete body with the wrong digests.
    ///
    /// # Errors
    /// If a digest differs.
    pub(super) fn verify(&self) -> Result<(), BodyFault> {
        match &self.origin {
            Origin::Digests(digesting) => digesting.verify().map_err(BodyFault::DigestMismatch),
            // `take` has already checked these.
            Origin::S3(_) | Origin::Stored(_) => Ok(()),
        }
    }

    /// Whether the whole body was taken, as far as its length is known.
    pub(super) fn is_all(&self) -> bool {
        if let Some(sealer) = &self.sealer {
            return sealer.is_over();
        }
        match &self.origin {
            Origin::Digests(_) => self.declared_bytes == Some(self.taken_bytes),
            Origin::S3(body) => body.is_checked(),
            Origin::Stored(body) => body.sums().is_some(),
        }
    }

    /// The number of bytes to come, so that a small body gets a small buffer. For S3, this includes the framing around
    /// the content.
    fn left_bytes(&self) -> Option<u64> {
        let framing = match &self.origin {
            Origin::S3(body) if self.sealer.is_none() => body.framing_bytes(),
            Origin::S3(_) | Origin::Digests(_) | Origin::Stored(_) => 0,
        };
        self.declared_bytes.map(|declared| declared.saturating_sub(self.taken_bytes).saturating_add(framing))
    }
}

impl Origin {
    const fn sums(&self) -> Option<&BodySums> {
        match self {
            Self::S3(body) => body.sums(),
            Self::Stored(body) => body.sums(),
            Self::Digests(_) => None,
        }
    }

    async fn take(&mut self, exchange: Option<&mut Exchange>, into: &mut [u8]) -> Result<usize, BodyFault> {
        match (self, exchange) {
            (Self::Stored(body), _) => Box::pin(body.take(into)).await,
            (Self::Digests(_) | Self::S3(_), None) => {
                Err(BodyFault::Broken { reason: "the client has closed the connection".to_owned() })
            }
            (Self::Digests(digesting), Some(exchange)) => {
                let read = exchange.read_body(into).await;
                let count = read.map_err(|error| BodyFault::Broken { reason: error.to_string() })?;
                digesting.update(into.get(..count).unwrap_or_default());
                Ok(count)
            }
            (Self::S3(body), Some(exchange)) => body.take(exchange, into).await,
        }
    }

    /// Takes the next bytes of the encrypted body. The last segment comes only after the whole body was read and checked.
    async fn take_encrypted(
        &mut self,
        sealer: &mut Sealer,
        mut exchange: Option<&mut Exchange>,
        into: &mut [u8],
    ) -> Result<usize, BodyFault> {
        loop {
            let count = sealer.take(into);
            if count > 0 || sealer.is_over() {
                return Ok(count);
            }
            while let Some(room) = sealer.room() {
                let count = self.take(exchange.as_deref_mut(), room).await?;
                sealer.received(count);
                if count == 0 {
                    sealer.note_sums(self.sums());
                }
            }
            sealer.seal();
        }
    }
}
