//! The files of one site. Any of these calls may block forever, unless it says otherwise.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::num::NonZero;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use lode_core::redundancy::space::Space;

use super::super::place::FileId;
use super::super::room::{self, ReserveFile};
use super::socket;
use crate::base::system;

/// The directory of a site.
pub(super) trait Directory: Send + Sync {
    /// Creates the directory durably, unless it exists.
    fn prepare(&self) -> io::Result<()>;

    /// The names of its files. There are none if it does not exist.
    fn list(&self) -> io::Result<Vec<String>>;

    fn open(&self, name: &str) -> io::Result<Arc<dyn StoredFile>>;

    /// Creates an empty file, or empties an existing one. Its name is durable after [`sync`](Self::sync).
    fn create(&self, name: &str) -> io::Result<Arc<dyn StoredFile>>;

    fn remove(&self, name: &str) -> io::Result<()>;

    fn sync(&self) -> io::Result<()>;

    fn space(&self) -> Option<Space>;

    /// Reserves some space if there is room for it, and returns whether it is reserved.
    fn keep_reserve(&self) -> bool;

    /// Frees the reserved space. Returns false if there was none.
    fn free_reserve(&self) -> bool;

    /// Creates the socket for commands.
    fn listen(&self) -> io::Result<UnixListener>;
}

pub(super) trait StoredFile: Send + Sync {
    /// Fills the buffer, with zeros beyond the end of the file.
    fn read(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;

    /// Fills the buffer if all of that range is in the kernel's cache, and returns whether it was. This does not wait for the disk.
    fn read_cached(&self, buffer: &mut [u8], offset: u64) -> bool;

    /// Makes the next read of this range come from the disk.
    fn evict(&self, offset: u64, bytes: u64);

    fn write(&self, data: &[u8], offset: u64) -> io::Result<()>;

    fn set_length(&self, length: u64) -> io::Result<()>;

    fn length(&self) -> io::Result<u64>;

    /// Fails also if the file no longer has its name, because the next start would not find what was written.
    fn sync(&self) -> io::Result<()>;
}

pub(super) fn is_lack_of_room(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// A directory in a file system.
pub(super) struct DiskDirectory {
    path: PathBuf,
    /// The parent directory at the first use. If another disk is mounted there later, nothing may be changed on it.
    parent: OnceLock<FileId>,
    reserve: Mutex<Option<ReserveFile>>,
}

impl DiskDirectory {
    pub(super) const fn new(path: PathBuf) -> Self {
        Self { path, parent: OnceLock::new(), reserve: Mutex::new(None) }
    }

    fn parent_path(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    fn check_parent(&self) -> io::Result<()> {
        let found = FileId::from_metadata(&fs::metadata(self.parent_path())?);
        if *self.parent.get_or_init(|| found) != found {
            return Err(io::Error::other("its disk was unmounted or swapped"));
        }
        Ok(())
    }

    fn open_with(&self, name: &str, options: &mut fs::OpenOptions) -> io::Result<Arc<dyn StoredFile>> {
        self.check_parent()?;
        let path = self.path.join(name);
        // The catalog holds the secrets of access keys.
        let file = options.read(true).write(true).mode(0o600).open(&path)?;
        // Both would let a read from the cache wait for the disk. Only the owner of a file may keep its access time.
        let _only_advice = system::stop_reading_ahead(&file);
        let _only_advice = rustix::fs::fcntl_setfl(&file, system::KEEP_ACCESS_TIME);
        Ok(Arc::new(DiskFile { id: FileId::from_metadata(&file.metadata()?), file, path }))
    }

    fn reserve(&self) -> MutexGuard<'_, Option<ReserveFile>> {
        self.reserve.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The reserve's file is named after this path.
    fn reserve_base(&self) -> PathBuf {
        self.path.join("catalog")
    }
}

impl Directory for DiskDirectory {
    fn prepare(&self) -> io::Result<()> {
        self.check_parent()?;
        match DirBuilder::new().mode(0o700).create(&self.path) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
            Ok(()) | Err(_) => File::open(self.parent_path())?.sync_all(),
        }
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.check_parent()?;
        match fs::read_dir(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            entries => entries?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
        }
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn StoredFile>> {
        self.open_with(name, &mut File::options())
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn StoredFile>> {
        self.open_with(name, File::options().create(true).truncate(true))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.check_parent()?;
        match fs::remove_file(self.path.join(name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn sync(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }

    fn space(&self) -> Option<Space> {
        self.check_parent().ok()?;
        room::space_in(self.parent_path())
    }

    fn keep_reserve(&self) -> bool {
        self.check_parent().is_ok()
            && self.reserve().get_or_insert_with(|| ReserveFile::new(&self.reserve_base())).is_kept()
    }

    fn free_reserve(&self) -> bool {
        self.check_parent().is_ok()
            && self.reserve().get_or_insert_with(|| ReserveFile::new(&self.reserve_base())).give_up()
    }

    fn listen(&self) -> io::Result<UnixListener> {
        self.remove(socket::FILE_NAME)?;
        socket::bind(&self.path)
    }
}

struct DiskFile {
    file: File,
    path: PathBuf,
    id: FileId,
}

impl StoredFile for DiskFile {
    fn read(&self, mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
        while !buffer.is_empty() {
            match self.file.read_at(buffer, offset) {
                Ok(0) => break,
                Ok(bytes) => {
                    buffer = &mut buffer[bytes..];
                    offset += bytes as u64;
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        buffer.fill(0);
        Ok(())
    }

    fn read_cached(&self, buffer: &mut [u8], offset: u64) -> bool {
        system::read_without_waiting(&self.file, buffer, offset) == Ok(buffer.len())
    }

    fn evict(&self, offset: u64, bytes: u64) {
        let _only_advice = system::evict(&self.file, offset, NonZero::new(bytes));
    }

    fn write(&self, data: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(data, offset)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()?;
        if FileId::at(&self.path) != Some(self.id) {
            return Err(io::Error::other("its file was removed or replaced, or its disk was unmounted"));
        }
        Ok(())
    }
}
