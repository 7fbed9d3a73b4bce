//! Notices when any process on this machine reads MinIO's format files, even one in another container or of another user.

use std::io;
use std::path::PathBuf;

/// Watches the format file in each directory of a volume.
pub(super) struct FormatReaders {
    #[cfg(target_os = "linux")]
    events: std::os::fd::OwnedFd,
}

#[cfg(target_os = "linux")]
impl FormatReaders {
    pub(super) fn watch(directories: &[PathBuf]) -> io::Result<Self> {
        use lode_core::replication::volume::SYSTEM_DIRECTORY;
        use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

        let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        for directory in directories {
            // A watch on the file itself would end when the file is replaced.
            inotify::add_watch(&events, directory.join(SYSTEM_DIRECTORY), WatchFlags::ACCESS)?;
        }
        Ok(Self { events })
    }

    /// Whether a format file has been read since the last call.
    pub(super) fn has_seen_read(&self) -> bool {
        let mut buffer = [std::mem::MaybeUninit::<u8>::uninit(); 4096];
        let mut reader = rustix::fs::inotify::Reader::new(&self.events, &mut buffer);
        while let Ok(event) = reader.next() {
            if event.file_name() == Some(c"format.json") {
                return true;
            }
        }
        false
    }
}

#[cfg(not(target_os = "linux"))]
impl FormatReaders {
    pub(super) fn watch(_directories: &[PathBuf]) -> io::Result<Self> {
        Ok(Self {})
    }

    pub(super) const fn has_seen_read(&self) -> bool {
        false
    }
}
