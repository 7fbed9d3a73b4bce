//! Tells the commands in a container where its server listens. A health check does not get the server's arguments.
//!
//! A container may have no folder to write to. So the server keeps an empty file in memory open, and has its addresses in the
//! name of that file. `/proc` shows it to the same user, and to root.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

const NAME: &str = "lode-server";

/// The server of a container is its first process, or follows an init and a script. Elsewhere the first processes are the
/// system's, so a command never takes one of several stores for another.
const FIRST_PROCESSES: usize = 8;

/// The server opens the file before its disks.
const FIRST_FILES: usize = 4096;

/// What commands need to know about a `lode server`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RunningServer {
    pub(crate) s3: SocketAddr,
    pub(crate) console: SocketAddr,
    /// Whether the variables in MinIO's files count for it.
    pub(crate) reads_files: bool,
}

impl RunningServer {
    /// Shows this while the returned file is open. `None` if the system has no such files.
    pub(crate) fn publish(self) -> Option<OwnedFd> {
        // Many containers have no ::1, although their sockets take both kinds of addresses.
        let [s3, console] = [self.s3, self.console]
            .map(|at| if at.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, at.port()).into() } else { at });
        let _name = format!("{NAME} {s3} {console} {}", self.reads_files);
        #[cfg(target_os = "linux")]
        return rustix::fs::memfd_create(_name, rustix::fs::MemfdFlags::CLOEXEC).ok();
        #[cfg(not(target_os = "linux"))]
        None
    }

    /// The only server in this container.
    pub(crate) fn of_container() -> Option<Self> {
        let is_process = |entry: &fs::DirEntry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit);
        let user = rustix::process::geteuid().as_raw();
        let processes = fs::read_dir("/proc").ok()?.flatten().filter(is_process);
        Self::only_one(processes.map(|process| {
            let owner = process.metadata().ok()?;
            match owner.uid() {
                uid if uid == user => Self::of_process(&process.path()),
                _ if user == 0 => Self::of_other_users_process(&process.path(), &owner),
                _ => None,
            }
        }))
    }

    /// In a container, root may not look at the files of another user's process. But one of its threads may become that user.
    #[cfg(target_os = "linux")]
    fn of_other_users_process(process: &Path, owner: &fs::Metadata) -> Option<Self> {
        use rustix::thread::{Gid, Uid, set_thread_res_gid, set_thread_res_uid};

        let look = || {
            set_thread_res_gid(None, Gid::from_raw(owner.gid()), None).ok()?;
            set_thread_res_uid(None, Uid::from_raw(owner.uid()), None).ok()?;
            Self::of_process(process)
        };
        std::thread::scope(|scope| scope.spawn(look).join().ok().flatten())
    }

    #[cfg(not(target_os = "linux"))]
    const fn of_other_users_process(_: &Path, _: &fs::Metadata) -> Option<Self> {
        None
    }

    /// The server among the first processes, unless any other process is a server too.
    fn only_one(mut processes: impl Iterator<Item = Option<Self>>) -> Option<Self> {
        let server = processes.by_ref().take(FIRST_PROCESSES).flatten().next()?;
        processes.all(|other| other.is_none()).then_some(server)
    }

    fn of_process(process: &Path) -> Option<Self> {
        fs::read_dir(process.join("fd")).ok()?.flatten().take(FIRST_FILES).find_map(|file| {
            let target = fs::read_link(file.path()).ok()?;
            let mut words = target.to_str()?.strip_prefix("/memfd:")?.strip_prefix(NAME)?.split_whitespace();
            Some(Self {
                s3: words.next()?.parse().ok()?,
                console: words.next()?.parse().ok()?,
                reads_files: words.next()? == "true",
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_chosen_only_if_it_starts_early_and_is_alone() {
        let address = (Ipv4Addr::LOCALHOST, 9000).into();
        let server = RunningServer { s3: address, console: address, reads_files: true };
        let is_chosen = |positions: &[usize]| {
            RunningServer::only_one((0..100).map(|at| positions.contains(&at).then_some(server))).is_some()
        };
        assert!(is_chosen(&[2]));
        assert!(!is_chosen(&[FIRST_PROCESSES]));
        assert!(!is_chosen(&[2, 3]));
        assert!(!is_chosen(&[2, 50]));
    }
}
