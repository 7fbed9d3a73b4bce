//! The incoming body of an S3 request. Decodes its chunks, and checks its checksums and signatures.

use alloc::boxed::Box;
use alloc::string::ToString as _;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use super::RequestBody;
use crate::auth::fair_share::FREE_DOCUMENT_BYTES;
use crate::http::transfer::BodyFault;
use crate::s3::body_check::{BodyCheck, BodySums, Md5Check};
use crate::s3::checksum::ChecksumAlgorithm;
use crate::s3::chunked::ChunkedBody;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::form::FormFile;
use crate::s3::request::RequestHead;
use crate::s3::signature::Payload;

/// Extra buffer space for the framing around the content, so that a small body is read at once.
const FRAMING_BYTES: u64 = 512;

/// How much of a form is read at a time.
const FORM_BUFFER_BYTES: usize = 64 * 1024;

/// The body of a request, with the number of bytes taken so far.
#[derive(Debug)]
pub struct ReceivedBody {
    /// Length of the content, if it is known in advance.
    declared_bytes: Option<u64>,
    taken_bytes: u64,
    /// Decodes the chunks, if the body has any. `None` after the end.
    chunks: Option<ChunkedBody>,
    form: Option<FileInForm>,
    state: State,
    /// Set while the caller has yet to [supply](Self::supply_md5) the MD5.
    md5_check: Option<Md5Check>,
}

/// The file in the body, if that is an HTML form.
#[derive(Debug)]
struct FileInForm {
    file: FormFile,
    /// The lengths that the policy of the form allows.
    lengths: RangeInclusive<u64>,
    buffer: Vec<u8>,
}

#[derive(Debug)]
enum State {
    Receiving(Box<BodyCheck>),
    /// The whole body was received and matches the request.
    Verified(BodySums),
    Refused(S3Error),
}

impl ReceivedBody {
    /// Creates the body for a request with this head. `body_bytes` is its HTTP length. `needs_md5` says whether the
    /// content needs an ETag.
    ///
    /// # Errors
    /// If the head is invalid.
    pub(super) fn new(
        head: &RequestHead<'_>,
        payload: Payload,
        body_bytes: Option<u64>,
        needs_md5: bool,
    ) -> Result<Self, S3Error> {
        let state = State::Receiving(Box::new(BodyCheck::new(head, &payload, needs_md5)?));
        let chunks = match payload {
            Payload::Chunked(chunks) => Some(ChunkedBody::new(head, chunks)?),
            Payload::Hashed(_) | Payload::Unsigned => None,
        };
        let declared_bytes = chunks.as_ref().map(ChunkedBody::content_bytes).or(body_bytes);
        Ok(Self { declared_bytes, taken_bytes: 0, chunks, form: None, state, md5_check: None })
    }

    /// Creates the body for the file in an HTML form. `head` has the headers from the fields of the form.
    ///
    /// # Errors
    /// If a digest or checksum in the form is invalid.
    pub(super) fn of_form(
        head: &RequestHead<'_>,
        file: FormFile,
        lengths: RangeInclusive<u64>,
    ) -> Result<Self, S3Error> {
        let state = State::Receiving(Box::new(BodyCheck::new(head, &Payload::Unsigned, true)?));
        let form = Some(FileInForm { file, lengths, buffer: vec![0; FORM_BUFFER_BYTES] });
        Ok(Self { declared_bytes: None, taken_bytes: 0, chunks: None, form, state, md5_check: None })
    }

    /// Keeps a checksum with this algorithm, even if the client sends another one. Call it before any content is taken.
    pub(super) fn keep(&mut self, algorithm: ChecksumAlgorithm) {
        if let State::Receiving(check) = &mut self.state {
            check.keep(algorithm);
        }
    }

    /// Leaves the MD5 of all content to the caller, and returns whether that is possible. The caller must then
    /// [supply](Self::supply_md5) it before it passes on the last chunk. Until then there are no [sums](Self::sums).
    #[doc(hidden)]
    pub fn leave_md5_to_caller(&mut self) -> bool {
        if let (State::Receiving(check), None) = (&mut self.state, &self.md5_check) {
            self.md5_check = check.split_off_md5();
        }
        self.md5_check.is_some()
    }

    /// Takes the MD5 that was left to the caller, once all else is [checked](Self::is_checked).
    ///
    /// # Errors
    /// If it does not match the request. [`refused`](Self::refused) then returns the S3 error.
    #[doc(hidden)]
    pub fn supply_md5(&mut self, md5: [u8; 16]) -> Result<(), BodyFault> {
        if let State::Verified(sums) = &mut self.state
            && let Some(check) = self.md5_check.take()
        {
            sums.md5 = Some(md5);
            check.finish(md5).map_err(|error| self.refuse(error))?;
        }
        Ok(())
    }

    /// Length of the content. `None` for the file in a form, and for a body that is sent without a length.
    #[must_use]
    pub const fn declared_bytes(&self) -> Option<u64> {
        self.declared_bytes
    }

    /// The most bytes to expect around the content.
    #[must_use]
    pub fn framing_bytes(&self) -> u64 {
        if self.chunks.is_some() { FRAMING_BYTES } else { 0 }
    }

    /// Whether the whole body was received and checked.
    #[must_use]
    pub const fn is_checked(&self) -> bool {
        matches!(self.state, State::Verified(_))
    }

    /// The checksums of the content, once it is [checked](Self::is_checked).
    #[must_use]
    pub const fn sums(&self) -> Option<&BodySums> {
        match &self.state {
            State::Verified(sums) if self.md5_check.is_none() => Some(sums),
            State::Verified(_) | State::Receiving(_) | State::Refused(_) => None,
        }
    }

    /// Why the body was refused, if it was.
    #[must_use]
    pub const fn refused(&self) -> Option<&S3Error> {
        match &self.state {
            State::Refused(error) => Some(error),
            State::Receiving(_) | State::Verified(_) => None,
        }
    }

    /// Reads the next chunk of content. Returns 0 at the end. If the length is known in advance, the last chunk is
    /// returned only after the whole body was checked against the request; otherwise, the end is.
    ///
    /// # Errors
    /// If the body breaks off or does not match the request. [`refused`](Self::refused) then returns the S3 error.
    pub async fn take(&mut self, from: &mut dyn RequestBody, into: &mut [u8]) -> Result<usize, BodyFault> {
        let taken = self.take_next(from, into).await;
        taken.map_err(|error| self.refuse(error))
    }

    fn refuse(&mut self, error: S3Error) -> BodyFault {
        let reason = error.to_string();
        self.state = State::Refused(error);
        BodyFault::Broken { reason }
    }

    /// Reads the whole content, which is a document.
    ///
    /// # Errors
    /// If the content is longer than `bytes_max` or of unknown length, if it breaks off, if it does not match the
    /// request, or if the server has no memory for it.
    pub(super) async fn whole(mut self, from: &mut dyn RequestBody, bytes_max: usize) -> Result<Vec<u8>, S3Error> {
        let declared_bytes = self.declared_bytes.ok_or(ErrorCode::MissingContentLength)?;
        let content_bytes = usize::try_from(declared_bytes).ok().filter(|bytes| *bytes <= bytes_max);
        let content_bytes = content_bytes.ok_or(ErrorCode::MaxMessageLengthExceeded)?;
        let buffer_bytes = content_bytes + 1024;
        let mut content = vec![0; buffer_bytes.min(FREE_DOCUMENT_BYTES)];
        let mut taken = 0;
        while !self.is_checked() {
            if taken == content.len() {
                from.reserve_document(content_bytes).await?;
                content.resize(buffer_bytes, 0);
            }
            taken += self.take_next(from, content.get_mut(taken..).unwrap_or_default()).await?;
        }
        content.truncate(taken);
        Ok(content)
    }

    /// Like [`whole`](Self::whole), also without a length: `mc` sends empty bodies in chunks.
    pub(super) async fn whole_of_any_length(
        mut self,
        from: &mut dyn RequestBody,
        bytes_max: usize,
    ) -> Result<Vec<u8>, S3Error> {
        if self.declared_bytes.is_some() {
            return self.whole(from, bytes_max).await;
        }
        let mut content = Vec::new();
        let mut piece = vec![0; 4096];
        while !self.is_checked() {
            let count = self.take_next(from, &mut piece).await?;
            if content.len() <= FREE_DOCUMENT_BYTES && content.len() + count > FREE_DOCUMENT_BYTES {
                from.reserve_document(bytes_max).await?;
            }
            content.extend(piece.iter().take(count));
            if content.len() > bytes_max {
                return Err(ErrorCode::MaxMessageLengthExceeded.into());
            }
        }
        Ok(content)
    }

    async fn take_next(&mut self, from: &mut dyn RequestBody, into: &mut [u8]) -> Result<usize, S3Error> {
        if self.is_checked() {
            return Ok(0);
        }
        if self.form.is_some() {
            return self.take_from_form(from, into).await;
        }
        let count = loop {
            let read = from.read(into).await?;
            let count = self.content(into.get_mut(..read).unwrap_or_default())?;
            // Some reads return only the lines between chunks.
            if read == 0 || count > 0 {
                break count;
            }
        };
        self.taken_bytes += count as u64;
        if count == 0 || self.declared_bytes.is_some_and(|all_bytes| self.taken_bytes >= all_bytes) {
            self.finish(from).await?;
        }
        Ok(count)
    }

    async fn take_from_form(&mut self, from: &mut dyn RequestBody, into: &mut [u8]) -> Result<usize, S3Error> {
        let (Some(FileInForm { file, lengths, buffer }), State::Receiving(check)) = (&mut self.form, &mut self.state)
        else {
            return Ok(0);
        };
        let count = loop {
            let count = file.take(into);
            if count > 0 || file.is_over() {
                break count;
            }
            let read = from.read(buffer).await?;
            if read == 0 {
                file.finish()?;
                return Err(ErrorCode::IncompleteBody.into());
            }
            file.receive(buffer.get(..read).unwrap_or_default());
        };
        check.update(into.get(..count).unwrap_or_default());
        self.taken_bytes += count as u64;
        if self.taken_bytes > *lengths.end() {
            return Err(ErrorCode::EntityTooLarge.into());
        }
        if file.is_over() {
            if self.taken_bytes < *lengths.start() {
                let message = "The file is smaller than the policy of the form allows.";
                return Err(S3Error::new(ErrorCode::EntityTooSmall).with_message(message));
            }
            while let read @ 1.. = from.read(buffer).await? {
                file.receive(buffer.get(..read).unwrap_or_default());
            }
            file.finish()?;
            self.state = State::Verified(BodyCheck::clone(check).finish(None)?);
        }
        Ok(count)
    }

    /// Moves the content in `read` to the start of the slice, and returns its length.
    fn content(&mut self, read: &mut [u8]) -> Result<usize, S3Error> {
        let State::Receiving(check) = &mut self.state else { return Ok(0) };
        let Some(chunks) = &mut self.chunks else {
            check.update(read);
            return Ok(read.len());
        };
        let mut at = 0;
        let mut written = 0;
        loop {
            let mut rest = read.get(at..).unwrap_or_default();
            let Some(content) = chunks.next(&mut rest)? else { return Ok(written) };
            check.update(content);
            let count = content.len();
            let rest_bytes = rest.len();
            // The content ends where the unprocessed rest begins.
            at = read.len() - rest_bytes;
            read.copy_within(at - count..at, written);
            written += count;
        }
    }

    /// Reads what follows the content, and checks the body.
    async fn finish(&mut self, from: &mut dyn RequestBody) -> Result<(), S3Error> {
        let mut trailing = None;
        if let Some(mut chunks) = self.chunks.take() {
            let mut behind = vec![0; 1024];
            loop {
                let count = from.read(&mut behind).await?;
                if count == 0 {
                    break;
                }
                // This contains no content, or `chunks` returns an error.
                let _content = chunks.next(&mut behind.get(..count).unwrap_or_default())?;
            }
            trailing = chunks.finish()?;
        }
        if let State::Receiving(check) = &self.state {
            self.state = State::Verified(BodyCheck::clone(check).finish(trailing)?);
        }
        Ok(())
    }
}
