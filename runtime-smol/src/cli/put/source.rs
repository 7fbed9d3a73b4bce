//! Reads the content for `lode put` from a file or standard input, and starts over if the upload moves on to another server.

use std::fs::File;
use std::io::{self, IsTerminal as _, Read, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};

use lode_smol::http::client::ClientError;

use super::CHUNK_BYTES;
use crate::startup::failure::Failure;

/// A regular file, which can be read again, or a stream, which cannot.
pub(super) struct Source {
    /// The name for error messages.
    path: PathBuf,
    /// This is `None` for a stream.
    file: Option<RegularFile>,
    content: Content,
    /// Whether `content` is ready, and nothing has been read from it.
    is_at_beginning: bool,
}

struct RegularFile {
    file: File,
    /// The position in the file at which the object begins.
    start: u64,
}

/// The bytes for one upload attempt.
struct Content {
    reader: Box<dyn Read>,
    length_bytes: Option<u64>,
}

impl Source {
    /// Opens the file. The path `-` means standard input. So does a missing path, unless standard input is a terminal.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(super) fn open(path: Option<&Path>) -> Result<Self, Failure> {
        match path {
            Some(path) if path != Path::new("-") => {
                let failed = |error| Failure::Local { action: "read", path: path.to_owned(), error };
                Self::from_file(File::open(path).map_err(failed)?, path.to_owned())
            }
            None if io::stdin().is_terminal() => {
                let message = "FILE is missing: give one, or - to type the object";
                Err(Failure::Usage(message.to_owned()))
            }
            Some(_) | None => {
                let path = PathBuf::from("the standard input");
                match io::stdin().as_fd().try_clone_to_owned() {
                    Ok(input) => Self::from_file(input.into(), path),
                    Err(error) => Err(Failure::Local { action: "read", path, error }),
                }
            }
        }
    }

    fn from_file(mut file: File, path: PathBuf) -> Result<Self, Failure> {
        let failed = |error| Failure::Local { action: "read", path: path.clone(), error };
        let metadata = file.metadata().map_err(failed)?;
        if metadata.is_dir() {
            return Err(failed(io::ErrorKind::IsADirectory.into()));
        }
        if !metadata.is_file() {
            let content = Content { reader: Box::new(file), length_bytes: None };
            return Ok(Self { path, file: None, content, is_at_beginning: true });
        }
        // Another process may already have read a part of the standard input.
        let start = file.stream_position().map_err(failed)?;
        Ok(Self {
            path,
            file: Some(RegularFile { file, start }),
            content: Content { reader: Box::new(io::empty()), length_bytes: None },
            is_at_beginning: false,
        })
    }

    /// Prepares for an upload attempt, including the first. Returns false if the source is a stream that has already been read.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(super) fn rewind(&mut self) -> Result<bool, Failure> {
        if self.is_at_beginning {
            return Ok(true);
        }
        let Some(file) = &mut self.file else { return Ok(false) };
        self.content = file.content().map_err(|error| self.failed(error))?;
        self.is_at_beginning = true;
        Ok(true)
    }

    /// The length of the object in bytes, if it is known before it is read.
    pub(super) const fn length_bytes(&self) -> Option<u64> {
        self.content.length_bytes
    }

    /// Reads the next bytes, and returns how many there are. That is 0 at the end.
    ///
    /// # Errors
    /// If they cannot be read.
    pub(super) fn read(&mut self, into: &mut [u8]) -> Result<usize, Failure> {
        self.is_at_beginning = false;
        loop {
            match self.content.reader.read(into) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => return read.map_err(|error| self.failed(error)),
            }
        }
    }

    /// Explains an upload that failed because the file became shorter. Otherwise this would look like a broken
    /// connection.
    pub(super) fn explain_upload_error(&self, error: ClientError) -> Failure {
        if matches!(error, ClientError::UploadLength { .. }) {
            self.failed(io::Error::other("the file became shorter while it was being sent; nothing was stored"))
        } else {
            Failure::Broken(error)
        }
    }

    fn failed(&self, error: io::Error) -> Failure {
        Failure::Local { action: "read", path: self.path.clone(), error }
    }
}

impl RegularFile {
    /// Returns the content up to the file's current length, so that a growing file, such as a log, can be stored.
    ///
    /// Files in `/proc` and `/sys` report wrong lengths. So this reads the first chunk before it trusts the length.
    fn content(&mut self) -> io::Result<Content> {
        self.file.seek(SeekFrom::Start(self.start))?;
        let mut first_chunk = Vec::new();
        let chunk_bytes = CHUNK_BYTES as u64;
        let read_bytes = self.file.by_ref().take(chunk_bytes).read_to_end(&mut first_chunk)? as u64;
        let first_chunk = io::Cursor::new(first_chunk);
        if read_bytes < chunk_bytes {
            return Ok(Content { reader: Box::new(first_chunk), length_bytes: Some(read_bytes) });
        }
        let whole = first_chunk.chain(self.file.try_clone()?);
        let length_bytes = self.file.metadata()?.len().saturating_sub(self.start);
        // A file that reports less than we have read reports a wrong length.
        if length_bytes < read_bytes {
            return Ok(Content { reader: Box::new(whole), length_bytes: None });
        }
        Ok(Content { reader: Box::new(whole.take(length_bytes)), length_bytes: Some(length_bytes) })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    fn all(source: &mut Source) -> Vec<u8> {
        let (mut all, mut chunk) = (Vec::new(), vec![0; 100_000]);
        loop {
            match source.read(&mut chunk).unwrap() {
                0 => return all,
                count => all.extend(&chunk[..count]),
            }
        }
    }

    #[test]
    fn of_a_file_that_grows_what_was_there_is_sent() {
        for size in [5, CHUNK_BYTES, 3 * CHUNK_BYTES + 1] {
            let mut log = tempfile::NamedTempFile::new().unwrap();
            log.write_all(&vec![1; size]).unwrap();
            let mut source = Source::open(Some(log.path())).unwrap();
            assert!(source.rewind().unwrap());
            log.write_all(&[2; 1000]).unwrap();
            assert_eq!(source.length_bytes(), Some(size as u64));
            assert_eq!(all(&mut source), vec![1; size]);
            // In the second round the file has grown.
            assert!(source.rewind().unwrap());
            assert_eq!((source.length_bytes(), all(&mut source).len()), (Some(size as u64 + 1000), size + 1000));
        }
    }

    #[test]
    fn what_the_kernel_makes_up_is_sent_whatever_length_it_tells() {
        let path = Path::new("/proc/self/maps");
        assert_eq!(path.metadata().unwrap().len(), 0);
        let mut source = Source::open(Some(path)).unwrap();
        assert!(source.rewind().unwrap());
        let length = source.length_bytes();
        assert_eq!(Some(all(&mut source).len() as u64), length);
        assert_ne!(length, Some(0));
    }

    #[test]
    fn a_stream_begins_once() {
        let (reader, mut writer) = io::pipe().unwrap();
        writer.write_all(b"hello").unwrap();
        drop(writer);
        let mut source =
            Source::from_file(File::from(std::os::fd::OwnedFd::from(reader)), PathBuf::from("pipe")).unwrap();
        assert!(source.rewind().unwrap() && source.rewind().unwrap());
        assert_eq!((source.length_bytes(), all(&mut source)), (None, b"hello".to_vec()));
        assert!(!source.rewind().unwrap());
    }

    #[test]
    fn what_was_read_before_is_no_part_of_it() {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(b"head, body").unwrap();
        file.seek(SeekFrom::Start(6)).unwrap();
        let mut source = Source::from_file(file, PathBuf::from("the standard input")).unwrap();
        for _ in 0..2 {
            assert!(source.rewind().unwrap());
            assert_eq!(all(&mut source), b"body");
        }
    }
}
