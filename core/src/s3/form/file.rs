//! Separates the content of the file in a form from what follows it.

use alloc::vec::Vec;

use crate::s3::error::{ErrorCode, S3Error};

/// The file in a form, which ends at a delimiter.
///
/// [`receive`](Self::receive) the bytes of the body in chunks of any size, and [`take`](Self::take) the content after
/// each. A few bytes are held back as long as they may be the start of the delimiter.
#[derive(Debug)]
pub struct FormFile {
    delimiter: Vec<u8>,
    bytes: Vec<u8>,
    /// How many of `bytes` were taken, and how many are content for sure.
    taken: usize,
    content: usize,
    is_over: bool,
}

impl FormFile {
    pub(super) fn new(delimiter: Vec<u8>, begun: &[u8]) -> Self {
        let mut file = Self { delimiter, bytes: Vec::new(), taken: 0, content: 0, is_over: false };
        file.receive(begun);
        file
    }

    /// Adds the next bytes of the body.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.bytes.drain(..self.taken);
        self.content -= core::mem::take(&mut self.taken);
        let end = self.content + self.delimiter.len() + 2;
        if self.is_over {
            // Whatever follows the file is ignored. Only the end of the line with the delimiter is checked.
            self.bytes.extend(bytes.iter().take(end.saturating_sub(self.bytes.len())));
            return;
        }
        self.bytes.extend_from_slice(bytes);
        while let Some(rest) = self.bytes.get(self.content..) {
            let Some(at) = rest.iter().position(|&byte| byte == b'\r') else {
                self.content = self.bytes.len();
                return;
            };
            self.content += at;
            let rest = rest.get(at..).unwrap_or_default();
            if rest.starts_with(&self.delimiter) {
                self.is_over = true;
                self.bytes.truncate(self.content + self.delimiter.len() + 2);
                return;
            }
            if self.delimiter.starts_with(rest) {
                return;
            }
            self.content += 1;
        }
    }

    /// Moves the next content to the start of `into`. Returns its length; zero if more bytes are needed, or if the file
    /// [is over](Self::is_over).
    pub fn take(&mut self, into: &mut [u8]) -> usize {
        let ready = self.bytes.get(self.taken..self.content).unwrap_or_default();
        let count = ready.len().min(into.len());
        into.iter_mut().zip(ready).for_each(|(into, byte)| *into = *byte);
        self.taken += count;
        count
    }

    /// Whether the whole content was received and taken.
    #[must_use]
    pub const fn is_over(&self) -> bool {
        self.is_over && self.taken == self.content
    }

    /// Call this when the body has ended.
    ///
    /// # Errors
    /// If the end of the file is missing.
    pub fn finish(&self) -> Result<(), S3Error> {
        let behind = self.bytes.get(self.content + self.delimiter.len()..);
        match behind.filter(|_| self.is_over) {
            Some(b"--" | b"\r\n") => Ok(()),
            Some(_) | None => Err(S3Error::new(ErrorCode::MalformedPOSTRequest)
                .with_message("The body has ended before the end of the file in it.")),
        }
    }
}
