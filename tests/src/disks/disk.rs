//! A disk that can hang: a folder behind a FUSE file system (`bindfs`) whose process can be paused.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::base::needs::needs;
use crate::base::process::Process;
use crate::base::scratch::Scratch;
use crate::base::wait;

/// A mounted disk that can hang. Drop it before the processes that use it: a process that waits for a hung disk cannot
/// be killed.
#[derive(Debug)]
pub struct Disk {
    mounted_on: PathBuf,
    process: Process,
    _content: Scratch,
}

impl Disk {
    /// Creates the folder `mounted_on` and mounts an empty disk on it.
    ///
    /// # Panics
    /// If `bindfs` is missing or is not allowed to mount.
    #[must_use]
    pub fn mount(mounted_on: &Path) -> Self {
        needs("root");
        let content = Scratch::new();
        let folder = content.join("disk");
        for folder in [&folder, mounted_on] {
            fs::create_dir_all(folder).unwrap_or_else(|error| panic!("cannot make {}: {error}", folder.display()));
        }
        let mut command = Command::new("bindfs");
        command.arg("-f").arg(&folder).arg(mounted_on);
        let process = Process::start("bindfs", &command, content.path());
        let mark = mounted_on.join("mounted");
        fs::write(folder.join("mounted"), b"").expect("the disk can be written");
        wait::until_true(wait::LIMIT, "bindfs has mounted the disk (tests/run installs it)", || mark.exists());
        fs::remove_file(folder.join("mounted")).expect("the disk can be written");
        Self { mounted_on: mounted_on.to_owned(), process, _content: content }
    }

    /// From now on every access to the disk blocks.
    pub fn hang(&self) {
        self.process.pause();
    }

    /// Ends the hang; blocked accesses continue.
    pub fn go_on(&self) {
        self.process.resume();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Killing `bindfs` releases all processes that wait for the disk.
        self.process.kill();
        let _ = Command::new("umount").arg("--lazy").arg(&self.mounted_on).status();
    }
}
