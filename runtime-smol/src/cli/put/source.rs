//! Source of an object's bytes: a file or the standard input.

use std::fs::File;
use std::io::{self, IsTerminal as _, Read, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};

use lode_smol::http::client::ClientError;

use super::CHUNK_BYTES;
use crate::startup::failure::Failure;

/// A file, which can be read again, or a stream, which cannot.
pub(super) struct Source {
    path: PathBuf,
    /// The file, and the position in it at which the object begins.
    file: Option<(File, u64)>,
    reader: Box<dyn Read>,
    length_bytes: Option<u64>,
    /// Whether the reader is open and at the beginning.
    is_at_beginning: bool,
}

impl Source {
    /// Opens the file. `-` is the standard input, and so is no path, unless the input is a terminal.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(super) fn open(path: Option<&Path>) -> Result<Self, Failure> {
        match path {
            Some(path) if path != Path::new("-") => {
                let failed = |error| Failure::Local { action: "read", path: path.to_owned(), error };
                Self::of(File::open(path).map_err(failed)?, path.to_owned())
            }
            None if io::stdin().is_terminal() => {
                let sentence = "FILE is missing: give one, or - to type the object";
                Err(Failure::Usage(sentence.to_owned()))
            }
            Some(_) | None => {
                let path = PathBuf::from("the standard input");
                match io::stdin().as_fd().try_clone_to_owned() {
                    Ok(input) => Self::of(input.into(), path),
                    Err(error) => Err(Failure::Local { action: "read", path, error }),
                }
            }
        }
    }

    fn of(mut file: File, path: PathBuf) -> Result<Self, Failure> {
        let failed = |error| Failure::Local { action: "read", path: path.clone(), error };
        let metadata = file.metadata().map_err(failed)?;
        if metadata.is_dir() {
            return Err(failed(io::ErrorKind::IsADirectory.into()));
        }
        if !metadata.is_file() {
            return Ok(Self { path, file: None, reader: Box::new(file), length_bytes: None, is_at_beginning: true });
        }
        // Another process may already have read a part of the standard input.
        let start = file.stream_position().map_err(failed)?;
        Ok(Self {
            path,
            file: Some((file, start)),
            reader: Box::new(io::empty()),
            length_bytes: None,
            is_at_beginning: false,
        })
    }

    /// Goes back to the beginning; false if the source cannot be read again.
    ///
    /// A file is sent as long as it is now, even if it grows. If it fits into one chunk, its length is the number of
    /// bytes read, because files in `/proc` and `/sys` report wrong lengths.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(super) fn begin(&mut self) -> Result<bool, Failure> {
        if self.is_at_beginning {
            return Ok(true);
        }
        let Some((file, start)) = &mut self.file else { return Ok(false) };
        let begun = begin(file, *start);
        (self.reader, self.length_bytes) = begun.map_err(|error| self.failed(error))?;
        self.is_at_beginning = true;
        Ok(true)
    }

    /// Length of the object in bytes, if it is known before it is read.
    pub(super) const fn length_bytes(&self) -> Option<u64> {
        self.length_bytes
    }

    /// Reads the next bytes; 0 at the end.
    ///
    /// # Errors
    /// If they cannot be read.
    pub(super) fn read(&mut self, into: &mut [u8]) -> Result<usize, Failure> {
        self.is_at_beginning = false;
        loop {
            match self.reader.read(into) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => return read.map_err(|error| self.failed(error)),
            }
        }
    }

    /// Explains an upload that failed because the file became shorter. Otherwise this would look like a broken
    /// connection.
    pub(super) fn blame(&self, error: ClientError) -> Failure {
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

/// The rest of the file as it is now, and its length if that is known.
fn begin(file: &mut File, start: u64) -> io::Result<(Box<dyn Read>, Option<u64>)> {
    file.seek(SeekFrom::Start(start))?;
    let mut first = Vec::new();
    let chunk_bytes = CHUNK_BYTES as u64;
    let read_bytes = file.by_ref().take(chunk_bytes).read_to_end(&mut first)? as u64;
    let first = io::Cursor::new(first);
    if read_bytes < chunk_bytes {
        return Ok((Box::new(first), Some(read_bytes)));
    }
    let rest = first.chain(file.try_clone()?);
    let length_bytes = file.metadata()?.len().saturating_sub(start);
    // A file that reports less than we have read reports a wrong length.
    if length_bytes < read_bytes {
        return Ok((Box::new(rest), None));
    }
    Ok((Box::new(rest.take(length_bytes)), Some(length_bytes)))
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
            assert!(source.begin().unwrap());
            log.write_all(&[2; 1000]).unwrap();
            assert_eq!(source.length_bytes(), Some(size as u64));
            assert_eq!(all(&mut source), vec![1; size]);
            // In the second round the file has grown.
            assert!(source.begin().unwrap());
            assert_eq!((source.length_bytes(), all(&mut source).len()), (Some(size as u64 + 1000), size + 1000));
        }
    }

    #[test]
    fn what_the_kernel_makes_up_is_sent_whatever_length_it_tells() {
        let path = Path::new("/proc/self/maps");
        assert_eq!(path.metadata().unwrap().len(), 0);
        let mut source = Source::open(Some(path)).unwrap();
        assert!(source.begin().unwrap());
        let length = source.length_bytes();
        assert_eq!(Some(all(&mut source).len() as u64), length);
        assert_ne!(length, Some(0));
    }

    #[test]
    fn a_stream_begins_once() {
        let (reader, mut writer) = io::pipe().unwrap();
        writer.write_all(b"hello").unwrap();
        drop(writer);
        let mut source = Source::of(File::from(std::os::fd::OwnedFd::from(reader)), PathBuf::from("pipe")).unwrap();
        assert!(source.begin().unwrap() && source.begin().unwrap());
        assert_eq!((source.length_bytes(), all(&mut source)), (None, b"hello".to_vec()));
        assert!(!source.begin().unwrap());
    }

    #[test]
    fn what_was_read_before_is_no_part_of_it() {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(b"head, body").unwrap();
        file.seek(SeekFrom::Start(6)).unwrap();
        let mut source = Source::of(file, PathBuf::from("the standard input")).unwrap();
        for _ in 0..2 {
            assert!(source.begin().unwrap());
            assert_eq!(all(&mut source), b"body");
        }
    }
}
