//! Where `lode get` writes an object: to a stream, or to a file that appears only when it is complete.

mod part_file;

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

pub(super) use self::part_file::PART_SUFFIX;
use self::part_file::PartFile;
use super::sums::Sums;
use crate::startup::failure::Failure;
use crate::startup::output::stdout_failed;

/// The destination of an object's bytes.
pub(super) enum Sink {
    /// Standard output, a pipe or a device. Written bytes cannot be taken back.
    Stream {
        writer: Box<dyn Write>,
        /// The path, unless it is the standard output.
        path: Option<PathBuf>,
    },
    /// An unfinished file next to the destination.
    Part(PartFile),
}

impl Sink {
    /// Opens the file, with the part that an earlier run has left. A missing path or `-` means standard output.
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
            // The part file would get a shortened name, so the download would fail only at its end.
            Err(error) if error.kind() == io::ErrorKind::InvalidFilename => Err(failed(error)),
            Err(_) => PartFile::open(path).map(Self::Part),
        }
    }

    /// Hashes the part that an earlier run has left, and returns its length in bytes.
    ///
    /// # Errors
    /// If it cannot be read.
    pub(super) fn hash_existing_bytes(&mut self, sums: &mut Sums) -> Result<u64, Failure> {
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
            Self::Part(part) => part.finish(),
        }
    }

    /// Closes the sink after a failure, and keeps any bytes in the file so that a later run can resume.
    pub(super) fn keep_for_resuming(self) {
        if let Self::Part(part) = self
            && part.is_empty()
        {
            part.remove();
        }
    }

    /// Closes the sink after a failure, and deletes the unfinished file.
    pub(super) fn discard(self) {
        if let Self::Part(part) = self {
            part.remove();
        }
    }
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
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

    use super::part_file::part_path;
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
        assert_ne!(part_path(Path::new(&"c".repeat(254))), part_path(Path::new(&"c".repeat(255))));
    }

    #[test]
    fn no_part_is_left_of_a_file_that_cannot_get_its_name() {
        let folder = tempfile::tempdir().unwrap();
        assert!(Sink::open(Some(&folder.path().join("a".repeat(256)))).is_err());
        let path = folder.path().join("object");
        let mut sink = Sink::open(Some(&path)).unwrap();
        sink.write(b"new").unwrap();
        fs::create_dir(&path).unwrap();
        assert!(sink.finish().is_err());
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }

    #[test]
    fn what_others_have_named_part_is_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let (path, unrelated) = (folder.path().join("object"), folder.path().join("object.part"));
        fs::write(&unrelated, "of somebody else").unwrap();
        let mut sink = Sink::open(Some(&path)).unwrap();
        assert_eq!(sink.hash_existing_bytes(&mut Sums::default()).unwrap(), 0);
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
        sink.keep_for_resuming();
        let mut sink = Sink::open(Some(&path)).unwrap();
        let mut sums = Sums::default();
        assert_eq!(sink.hash_existing_bytes(&mut sums).unwrap(), 6);
        assert_eq!(sums.checksum().to_string(), blake3::hash(b"first ").to_string());
        sink.write(b"second").unwrap();
        sink.finish().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"first second");
    }

    #[test]
    fn nothing_worthless_is_left_behind() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("object");
        Sink::open(Some(&path)).unwrap().keep_for_resuming();
        let mut sink = Sink::open(Some(&path)).unwrap();
        sink.write(b"rotten").unwrap();
        sink.discard();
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
