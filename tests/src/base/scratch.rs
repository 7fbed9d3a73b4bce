//! Temporary folders that are removed at the end of a test.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

/// A folder under `target/tmp`, removed on drop. If a test program is killed, the next one removes what it left behind.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
}

impl Scratch {
    /// Creates a new, empty folder.
    ///
    /// # Panics
    /// If it cannot be created.
    #[must_use]
    pub fn new() -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let base = target_folder().join("tmp/lode-tests");
        sweep(&base);
        let path = base.join(format!("{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed)));
        fs::create_dir_all(&path).unwrap_or_else(|error| panic!("cannot make {}: {error}", path.display()));
        Self { path }
    }

    /// The path of the folder.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// A path inside the folder.
    #[must_use]
    pub fn join(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }
}

impl Default for Scratch {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// Cargo's target folder, found from the path of the running test program.
///
/// # Panics
/// If the program is not in a target folder.
#[must_use]
pub fn target_folder() -> PathBuf {
    let program = std::env::current_exe().expect("the path of the running program is known");
    let build = program.ancestors().find(|folder| folder.ends_with("build"));
    let target = build.and_then(Path::parent).and_then(Path::parent);
    target
        .unwrap_or_else(|| panic!("{} does not lie in target/*/build: start it through cargo", program.display()))
        .to_owned()
}

fn sweep(base: &Path) {
    for entry in fs::read_dir(base).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let pid = name.to_str().and_then(|name| name.split_once('-')).and_then(|(pid, _)| pid.parse::<u32>().ok());
        if pid.is_some_and(|pid| !Path::new(&format!("/proc/{pid}")).exists()) {
            unmount_below(&entry.path());
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

/// A killed test can leave a frozen file system behind, on which removing a file would block forever.
fn unmount_below(folder: &Path) {
    let mounts = fs::read_to_string("/proc/mounts").unwrap_or_default();
    let escaped_paths = mounts.lines().rev().filter_map(|line| line.split(' ').nth(1));
    let mount_points = escaped_paths.map(|path| PathBuf::from(path.replace(r"\040", " ")));
    for mount_point in mount_points.filter(|path| path.starts_with(folder)) {
        let _fails_unless_frozen = Command::new("fsfreeze").arg("--unfreeze").arg(&mount_point).output();
        let _ = Command::new("umount").arg("--lazy").arg(&mount_point).output();
    }
}
