//! What the reader of a volume needs from its driver: files and ciphers.
//!
//! These calls return their results directly, so a driver runs the reader on threads that may block.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

/// Work on one disk that does not depend on the work on the others.
pub type Job<'a> = Box<dyn FnOnce() + Send + 'a>;

/// Reads the directories of a volume. `disk` is the index of a directory. Paths are relative to it, and have no `.` or `..`.
///
/// No method may follow a symbolic link.
pub trait Files: Send + Sync {
    /// Calls `visit` with the name and the kind of each entry, in any order. `directory` is empty or ends with a slash.
    fn list(&self, disk: usize, directory: &str, visit: &mut dyn FnMut(&[u8], EntryKind)) -> Result<(), FileError>;

    /// Opens a regular file or a directory.
    fn open(&self, disk: usize, path: &str) -> Result<Box<dyn OpenFile>, FileError>;

    /// Whether file systems, desktops or NAS devices create entries with this name, such as `lost+found`.
    fn is_system_file(&self, _name: &str) -> bool {
        false
    }

    /// The media type that the extension of a file's name suggests.
    fn media_type(&self, _name: &str) -> Option<String> {
        None
    }

    /// Runs all jobs, in parallel if possible.
    fn run_all(&self, jobs: Vec<Job<'_>>) {
        jobs.into_iter().for_each(|job| job());
    }
}

pub trait OpenFile: Send {
    fn facts(&self) -> FileFacts;

    /// Fills the whole buffer, or fails.
    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), FileError>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileFacts {
    pub size_bytes: u64,
    /// Nanoseconds since 1970.
    pub modified_nanos: u64,
    /// When anything about the file was last changed (`ctime`). Unlike the time above, no program can set it.
    pub changed_nanos: u64,
    pub is_directory: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum EntryKind {
    File,
    Directory,
    /// A symbolic link, a device, a socket or a pipe.
    Special,
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileError {
    Missing,
    /// The text names the file and the cause.
    Failed(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cipher {
    Aes256Gcm,
    ChaCha20Poly1305,
}

/// Each method that returns an `Option` returns `None` if the key is wrong or the data is damaged.
pub trait Ciphers: Send + Sync {
    /// Decrypts one message, which ends with its tag.
    fn open(
        &self,
        cipher: Cipher,
        key: &[u8; 32],
        nonce: [u8; 12],
        associated: &[u8],
        sealed: Vec<u8>,
    ) -> Option<Vec<u8>>;

    /// Decrypts fragments like those in the bodies of MinIO's admin API.
    fn open_fragments(&self, cipher: Cipher, key: &[u8; 32], nonce: [u8; 8], fragments: &[u8]) -> Option<Vec<u8>>;

    /// Decrypts a whole body of MinIO's admin API, whose key is derived from a password.
    fn open_with_password(&self, password: &str, body: &[u8]) -> Option<Vec<u8>>;

    fn hchacha20(&self, key: &[u8; 32], input: &[u8; 16]) -> [u8; 32];
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => f.write_str("a file is missing"),
            Self::Failed(cause) => f.write_str(cause),
        }
    }
}

impl From<FileError> for String {
    fn from(error: FileError) -> Self {
        alloc::string::ToString::to_string(&error)
    }
}

/// Reads a whole file. Returns `None` if it does not exist.
pub(super) fn read_file(
    files: &dyn Files,
    disk: usize,
    path: &str,
    max_bytes: usize,
) -> Result<Option<Vec<u8>>, String> {
    let file = match files.open(disk, path) {
        Err(FileError::Missing) => return Ok(None),
        opened => opened?,
    };
    let facts = file.facts();
    if facts.is_directory {
        return Ok(None);
    }
    let size = usize::try_from(facts.size_bytes).ok().filter(|size| *size <= max_bytes);
    let mut bytes = vec![0; size.ok_or_else(|| alloc::format!("{path} is larger than {max_bytes} bytes"))?];
    file.read_at(0, &mut bytes)?;
    Ok(Some(bytes))
}
