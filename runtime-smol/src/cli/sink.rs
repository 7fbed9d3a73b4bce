//! Destination of an object's bytes: a stream, or a file that appears only when it is complete.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::OFlags;

use super::sums::Sums;
use crate::startup::failure::Failure;
use crate::startup::output::stdout_failed;

/// Mode of the unfinished file, which may contain secrets. The mode of the file that it replaces is only applied at the
/// end, when the content is complete.
const PRIVATE: u32 = 0o600;

/// Bytes read from a file at a time.
const CHUNK_BYTES: usize = 256 * 1024;

/// The destination of an object's bytes.
pub(super) enum Sink {
    /// A stream. Written bytes cannot be taken back.
    Stream {
        /// The writer.
        writer: Box<dyn Write>,
        /// The path, unless it is the standard output.
        path: Option<PathBuf>,
    },
    /// An unfinished file next to the wanted one.
    Part(PartFile),
}

/// Ending of the name of an unfinished file. No other program uses it, so a file with such a name can be continued or
/// deleted.
const UNFINISHED: &str = ".lode-part";

/// Longest name of a file on nearly all file systems, in bytes.
const LONGEST_NAME: usize = 255;

/// `FILE.lode-part`, which becomes `FILE`.
pub(super) struct PartFile {
    file: File,
    path: PathBuf,
    wanted: PathBuf,
    length_bytes: u64,
}

impl Sink {
    /// Opens the file, with the part that an earlier run has left. No path and `-` are the standard output.
    ///
    /// # Errors
    /// If the file cannot be written, or another process is writing it.
    pub(super) fn open(path: Option<&Path>) -> Result<Self, Failure> {
        let Some(path) = path.filter(|path| *path != Path::new("-")) else {
            return Ok(Self::Stream { writer: Box::new(io::stdout().lock()), path: None });
        };
        let failed = |error| Failure::Local { action: "write", path: path.to_owned(), error };
        match fs::metadata(path) {
            Ok(metadata) if metadata.is_dir() => Err(failed(io::ErrorKind::IsADirectory.into())),
            Ok(metadata) if !metadata.is_file() || is_descriptor(path) => {
                let file = OpenOptions::new().write(true).open(path).map_err(failed)?;
                Ok(Self::Stream { writer: Box::new(file), path: Some(path.to_owned()) })
            }
            // A symbolic link stays: the file that it points to is replaced.
            Ok(_) => PartFile::open(&fs::canonicalize(path).map_err(failed)?).map(Self::Part),
            Err(_) => PartFile::open(path).map(Self::Part),
        }
    }

    /// Hashes the part that an earlier run has left, and returns its length in bytes.
    ///
    /// # Errors
    /// If it cannot be read.
    pub(super) fn hash_left_behind(&mut self, sums: &mut Sums) -> Result<u64, Failure> {
        match self {
            Self::Stream { .. } => Ok(0),
            Self::Part(part) => part.hash(sums),
        }
    }

    /// Writes the next bytes.
    ///
    /// # Errors
    /// If they cannot be written, or the reader of the standard output is gone.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        match self {
            Self::Stream { writer, path } => {
                writer.write_all(bytes).map_err(|error| stream_failed(path.as_deref(), error))
            }
            Self::Part(part) => part.write(bytes),
        }
    }

    /// Whether the written bytes can be discarded.
    pub(super) const fn can_restart(&self) -> bool {
        matches!(self, Self::Part(_))
    }

    /// Discards the written bytes, if that is possible.
    ///
    /// # Errors
    /// If the file cannot be truncated.
    pub(super) fn restart(&mut self) -> Result<(), Failure> {
        match self {
            Self::Stream { .. } => Ok(()),
            Self::Part(part) => part.restart(),
        }
    }

    /// Gives the complete file its name.
    ///
    /// # Errors
    /// If it cannot be renamed.
    pub(super) fn finish(self) -> Result<(), Failure> {
        match self {
            Self::Stream { mut writer, path } => writer.flush().map_err(|error| stream_failed(path.as_deref(), error)),
            Self::Part(part) => {
                part.take_the_place();
                fs::rename(&part.path, &part.wanted).map_err(|error| part.failed("write", error))
            }
        }
    }

    /// Ends after a failure. The bytes are kept for another run, unless they are useless.
    pub(super) fn abandon(self, worthless: bool) {
        match self {
            Self::Stream { .. } => {}
            Self::Part(part) => {
                if worthless || part.length_bytes == 0 {
                    // The failure that led here is reported, not this one.
                    let _removed = fs::remove_file(&part.path);
                }
            }
        }
    }
}

impl PartFile {
    fn open(wanted: &Path) -> Result<Self, Failure> {
        let path = unfinished(wanted);
        let failed = |error| Failure::Local { action: "write", path: path.clone(), error };
        let replaces = wanted.exists();
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        // A symbolic link with this name could point to an unrelated file.
        options.custom_flags(OFlags::NOFOLLOW.bits().cast_signed());
        if replaces {
            options.mode(PRIVATE);
        }
        loop {
            let file = options.open(&path).map_err(failed)?;
            match file.try_lock() {
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => return Err(failed(io::Error::other("another process is writing it"))),
                Err(TryLockError::Error(error)) => return Err(failed(error)),
            }
            // Another process may have renamed the file before it was locked here: then it must not be truncated.
            let ours = file.metadata().map_err(failed)?;
            let is_still_there =
                fs::metadata(&path).is_ok_and(|there| (there.dev(), there.ino()) == (ours.dev(), ours.ino()));
            if is_still_there {
                if replaces {
                    give_mode(&file, PRIVATE);
                }
                return Ok(Self { file, path: path.clone(), wanted: wanted.to_owned(), length_bytes: ours.len() });
            }
        }
    }

    /// Copies owner and mode of the replaced file, as far as this user is allowed to.
    fn take_the_place(&self) {
        let (Ok(old), Ok(new)) = (fs::metadata(&self.wanted), self.file.metadata()) else { return };
        let mut mode = old.mode() & 0o777;
        if old.uid() != new.uid() {
            // Only root can change the owner.
            let _given = fchown(&self.file, Some(old.uid()), None);
        }
        if old.gid() != new.gid() && fchown(&self.file, None, Some(old.gid())).is_err() {
            // If the group could not be kept, the new group only gets the rights of everybody.
            mode = mode & !0o070 | (mode & 0o007) << 3;
        }
        give_mode(&self.file, mode);
    }

    fn hash(&mut self, sums: &mut Sums) -> Result<u64, Failure> {
        let mut chunk = vec![0; CHUNK_BYTES];
        self.length_bytes = 0;
        loop {
            let count = self.file.read(&mut chunk).map_err(|error| self.failed("read", error))?;
            if count == 0 {
                return Ok(self.length_bytes);
            }
            sums.update(chunk.get(..count).unwrap_or_default());
            self.length_bytes += count as u64;
        }
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.file.write_all(bytes).map_err(|error| self.failed("write", error))?;
        self.length_bytes += bytes.len() as u64;
        Ok(())
    }

    fn restart(&mut self) -> Result<(), Failure> {
        self.file.set_len(0).and_then(|()| self.file.rewind()).map_err(|error| self.failed("write", error))?;
        self.length_bytes = 0;
        Ok(())
    }

    fn failed(&self, action: &'static str, error: io::Error) -> Failure {
        Failure::Local { action, path: self.path.clone(), error }
    }
}

/// `FILE.lode-part`; if that is longer than file systems take, the beginning of the name and its hash.
fn unfinished(wanted: &Path) -> PathBuf {
    let name = wanted.file_name().unwrap_or_default();
    let mut shorter = name.to_owned();
    if name.len() + UNFINISHED.len() > LONGEST_NAME {
        let beginning = name.as_bytes().get(..LONGEST_NAME / 2).unwrap_or_default();
        shorter = OsString::from(String::from_utf8_lossy(beginning).replace(char::REPLACEMENT_CHARACTER, ""));
        shorter.push(format!("-{}", &blake3::hash(name.as_bytes()).to_hex()[..16]));
    }
    shorter.push(UNFINISHED);
    wanted.with_file_name(shorter)
}

/// Sets the mode. File systems without modes refuse that, which is no error.
fn give_mode(file: &File, mode: u32) {
    let _given = file.set_permissions(fs::Permissions::from_mode(mode));
}

/// Whether the path stands for an open file of a process, as `/dev/stdout` does. Nothing can be renamed to such a path.
fn is_descriptor(path: &Path) -> bool {
    ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|place| path.starts_with(place))
}

fn stream_failed(path: Option<&Path>, error: io::Error) -> Failure {
    match path {
        None => stdout_failed(error),
        Some(path) => Failure::Local { action: "write", path: path.to_owned(), error },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_appears_only_when_it_is_whole() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("object");
        fs::write(&path, "old").unwrap();
        let mut sink = Sink::open(Some(&path)).unwrap();
        sink.write(b"new").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"old");
        sink.finish().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }

    #[test]
    fn a_file_may_have_the_longest_name_there_is() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["a".repeat(255), "é".repeat(127), "b".repeat(246)] {
            let path = folder.path().join(&name);
            let mut sink = Sink::open(Some(&path)).unwrap();
            sink.write(b"new").unwrap();
            sink.finish().unwrap();
            assert_eq!(fs::read(&path).unwrap(), b"new", "{name}");
        }
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 3);
        assert_ne!(unfinished(Path::new(&"c".repeat(254))), unfinished(Path::new(&"c".repeat(255))));
    }

    #[test]
    fn what_others_have_named_part_is_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let (path, unrelated) = (folder.path().join("object"), folder.path().join("object.part"));
        fs::write(&unrelated, "of somebody else").unwrap();
        let mut sink = Sink::open(Some(&path)).unwrap();
        assert_eq!(sink.hash_left_behind(&mut Sums::default()).unwrap(), 0);
        sink.write(b"new").unwrap();
        sink.finish().unwrap();
        assert_eq!(fs::read(&unrelated).unwrap(), b"of somebody else");
        // Nor does it follow a symbolic link.
        std::os::unix::fs::symlink(&unrelated, folder.path().join("object.lode-part")).unwrap();
        assert!(Sink::open(Some(&path)).is_err());
    }

    #[test]
    fn who_may_read_a_file_stays_so_when_it_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("object");
        let mode = |path: &Path| fs::metadata(path).unwrap().mode() & 0o7777;
        for guarded in [0o640, 0o600, 0o755, 0o444] {
            fs::write(&path, "old").unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(guarded)).unwrap();
            let mut sink = Sink::open(Some(&path)).unwrap();
            assert_eq!(mode(&folder.path().join("object.lode-part")), 0o600);
            sink.write(b"new").unwrap();
            sink.finish().unwrap();
            assert_eq!((mode(&path), fs::read(&path).unwrap()), (guarded, b"new".to_vec()));
            fs::remove_file(&path).unwrap();
        }
    }

    #[test]
    fn what_was_begun_is_kept_and_gone_on_with() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("object");
        let mut sink = Sink::open(Some(&path)).unwrap();
        sink.write(b"first ").unwrap();
        sink.abandon(false);
        let mut sink = Sink::open(Some(&path)).unwrap();
        let mut sums = Sums::default();
        assert_eq!(sink.hash_left_behind(&mut sums).unwrap(), 6);
        assert_eq!(sums.checksum().to_string(), blake3::hash(b"first ").to_string());
        sink.write(b"second").unwrap();
        sink.finish().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"first second");
    }

    #[test]
    fn nothing_worthless_is_left_behind() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("object");
        Sink::open(Some(&path)).unwrap().abandon(false);
        let mut sink = Sink::open(Some(&path)).unwrap();
        sink.write(b"rotten").unwrap();
        sink.abandon(true);
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 0);
    }

    #[test]
    fn two_never_write_the_same_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("object");
        let first = Sink::open(Some(&path)).unwrap();
        let told = Sink::open(Some(&path)).err().map(|failure| failure.to_string()).unwrap_or_default();
        assert!(told.contains("another process is writing it"), "{told}");
        first.finish().unwrap();
        assert!(Sink::open(Some(&path)).is_ok());
    }

    #[test]
    fn a_folder_is_refused_and_a_device_written_to() {
        let folder = tempfile::tempdir().unwrap();
        assert!(Sink::open(Some(folder.path())).is_err());
        assert!(Sink::open(Some(&folder.path().join("missing/object"))).is_err());
        let mut device = Sink::open(Some(Path::new("/dev/null"))).unwrap();
        assert!(!device.can_restart());
        device.write(b"gone").unwrap();
        device.finish().unwrap();
    }

    #[test]
    fn a_link_stays_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let (path, link) = (folder.path().join("object"), folder.path().join("link"));
        fs::write(&path, "old").unwrap();
        std::os::unix::fs::symlink(&path, &link).unwrap();
        let mut sink = Sink::open(Some(&link)).unwrap();
        sink.write(b"new").unwrap();
        sink.finish().unwrap();
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::read(&path).unwrap(), b"new");
    }

    #[test]
    fn what_a_process_has_open_is_never_replaced() {
        let file = tempfile::tempfile().unwrap();
        let path = PathBuf::from(format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&file)));
        assert!(fs::metadata(&path).unwrap().is_file());
        assert!(!Sink::open(Some(&path)).unwrap().can_restart());
    }
}
