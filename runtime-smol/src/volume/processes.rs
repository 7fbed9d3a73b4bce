//! Looks in `/proc` for a MinIO that was started on a volume.
//!
//! MinIO keeps no file open on its disks, so this goes by its command line and its variables. It finds only the processes that this
//! user may see.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::startup::directory_pattern;

/// MinIO takes its directories from one of these, or else from its arguments.
const DIRECTORY_VARIABLES: [&str; 3] = ["MINIO_ARGS", "MINIO_VOLUMES", "MINIO_ENDPOINTS"];

/// Identifies a directory under any of its paths, also in a container.
#[derive(PartialEq, Eq)]
struct DirectoryId {
    device: u64,
    inode: u64,
}

/// Another process, by its directory in `/proc`.
struct Process(PathBuf);

/// Returns the process ID of a MinIO that uses one of these directories.
pub(super) fn find_minio(directories: &[PathBuf]) -> Option<u32> {
    let ours: Vec<_> = directories.iter().filter_map(|directory| DirectoryId::of(directory)).collect();
    // Lode may be installed under the name `minio`, and then has the same command line.
    let mut lodes = lode_servers(directories);
    lodes.push(std::process::id());
    let ids = fs::read_dir("/proc").ok()?.flatten().filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    ids.filter(|id| !lodes.contains(id)).find(|id| {
        let process = Process(PathBuf::from(format!("/proc/{id}")));
        process.minio_directories().iter().filter_map(|path| process.identify(path)).any(|id| ours.contains(&id))
    })
}

/// The processes that have locked `lode.sys` in one of these directories.
fn lode_servers(directories: &[PathBuf]) -> Vec<u32> {
    let systems = directories.iter().filter_map(|directory| DirectoryId::of(&directory.join("lode.sys")));
    // The device is not compared, because btrfs shows another one here than in `stat`.
    let endings: Vec<_> = systems.map(|system| format!(":{}", system.inode)).collect();
    let holder = |line: &str| {
        // For example: `1: FLOCK ADVISORY WRITE 1234 08:01:5678 0 EOF`
        let words: Vec<_> = line.split_whitespace().collect();
        let [_, "FLOCK", _, _, id, file, ..] = words[..] else { return None };
        id.parse::<u32>().ok().filter(|_| endings.iter().any(|ending| file.ends_with(ending.as_str())))
    };
    fs::read_to_string("/proc/locks").unwrap_or_default().lines().filter_map(holder).collect()
}

impl DirectoryId {
    fn of(path: &Path) -> Option<Self> {
        fs::metadata(path).ok().map(|metadata| Self { device: metadata.dev(), inode: metadata.ino() })
    }
}

impl Process {
    /// If this is a MinIO server, returns everything that may name one of its directories.
    fn minio_directories(&self) -> Vec<PathBuf> {
        let mut words = self.read_list("cmdline");
        let program = words.first().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
        if !program.contains("minio") || !words.iter().any(|word| word == "server" || word == "gateway") {
            return Vec::new();
        }
        for variable in self.read_list("environ") {
            if let Some((name, value)) = variable.split_once('=')
                && DIRECTORY_VARIABLES.contains(&name)
            {
                words.extend(value.split_whitespace().map(String::from));
            }
        }
        let patterns = words.iter().skip(1).map(|word| PathBuf::from(without_host(word)));
        patterns.flat_map(|pattern| directory_pattern::expand(&[pattern]).unwrap_or_default()).collect()
    }

    /// Finds the directory that this process means by a path.
    fn identify(&self, path: &Path) -> Option<DirectoryId> {
        let Ok(below_root) = path.strip_prefix("/") else { return DirectoryId::of(&self.0.join("cwd").join(path)) };
        // The root of another user's process cannot be entered. But its mounts can be read, and tell whether it has the same root.
        let has_same_mounts = fs::read(self.0.join("mountinfo")).ok() == fs::read("/proc/self/mountinfo").ok();
        if has_same_mounts { DirectoryId::of(path) } else { DirectoryId::of(&self.0.join("root").join(below_root)) }
    }

    /// Reads a file whose entries end with a zero byte.
    fn read_list(&self, name: &str) -> Vec<String> {
        let bytes = fs::read(self.0.join(name)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).split('\0').filter(|entry| !entry.is_empty()).map(String::from).collect()
    }
}

/// A MinIO on several machines names its directories by URLs.
fn without_host(word: &str) -> &str {
    let path = word.split_once("://").and_then(|(_, rest)| Some(&rest[rest.find('/')?..]));
    path.unwrap_or(word)
}
