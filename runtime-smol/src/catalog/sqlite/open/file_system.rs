//! Decides which file systems are suitable for a catalog.
//!
//! Processes that share a catalog coordinate through locks and through a memory-mapped file next to the catalog.
//! Neither works between two machines that mount the same file system: each machine writes as if it were alone, and the
//! catalog is corrupted silently. With only one machine everything works, so there is no warning sign until a second
//! machine joins.
//!
//! For this reason no new catalog is created on a network file system. An existing one is opened with a warning,
//! because its versions are needed now and moving it takes a minute. FUSE covers both local and remote file systems,
//! and the kernel does not tell which. Virtual machines and sandboxes use 9P to pass on local folders. Both only cause
//! a warning.

use std::path::Path;

use crate::base::system;

/// Who can access a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reach {
    /// Only one machine.
    Local,
    /// Possibly several machines.
    Perhaps,
    /// Several machines.
    Network,
}

/// Whether to open the catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Suits,
    /// Open it, but log this warning.
    Doubtful(&'static str),
    Refused,
}

/// Whether a catalog may be on this file system. Logs a warning if that is doubtful. `folder` contains the catalog.
pub(super) fn suits(path: &Path, folder: &Path) -> bool {
    let is_there = path.metadata().is_ok_and(|metadata| metadata.len() > 0);
    // Check the file itself if it exists: it may be a link to another file system.
    let Ok(found) = rustix::fs::statfs(if is_there { path } else { folder }) else { return true };
    match verdict(reach_of(system::file_system_type(&found).map_or(0, u64::from)), is_there) {
        Verdict::Suits => true,
        Verdict::Refused => false,
        Verdict::Doubtful(where_it_lies) => {
            tracing::warn!(
                catalog = %path.display(),
                "the catalog {where_it_lies}; if API servers on several machines share it, they destroy it: keep it on \
                 a local disk, or use PostgreSQL"
            );
            true
        }
    }
}

const fn verdict(reach: Reach, is_there: bool) -> Verdict {
    match (reach, is_there) {
        (Reach::Local, _) => Verdict::Suits,
        (Reach::Perhaps, _) => Verdict::Doubtful("may be on a network file system (it is FUSE or 9P)"),
        (Reach::Network, true) => Verdict::Doubtful("is on a network file system"),
        (Reach::Network, false) => Verdict::Refused,
    }
}

/// Classifies a file system by the type number that the kernel reports (`linux/magic.h`, statfs(2)).
const fn reach_of(kind: u64) -> Reach {
    match kind {
        // NFS.
        0x6969
        // SMB in its three versions, and NCP.
        | 0x517b | 0xff53_4d42 | 0xfe53_4d42 | 0x564c
        // AFS (two numbers) and Coda.
        | 0x5346_414f | 0x6b41_4653 | 0x7375_7245
        // Ceph, Lustre, GPFS, BeeGFS.
        | 0x00c3_6400 | 0x0bd0_0bd0 | 0x4750_4653 | 0x1983_0326
        // GFS2 and OCFS2, which share a disk.
        | 0x0116_1970 | 0x7461_636f => Reach::Network,
        // FUSE and 9P.
        0x6573_5546 | 0x0102_1997 => Reach::Perhaps,
        _ => Reach::Local,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_several_machines_mount_is_told_from_a_disk() {
        for (name, kind, reach) in [
            ("nfs", 0x6969, Reach::Network),
            ("cifs", 0xff53_4d42, Reach::Network),
            ("smb2", 0xfe53_4d42, Reach::Network),
            ("fuse", 0x6573_5546, Reach::Perhaps),
            ("ext4", 0xef53, Reach::Local),
            ("xfs", 0x5846_5342, Reach::Local),
            ("btrfs", 0x9123_683e, Reach::Local),
            ("tmpfs", 0x0102_1994, Reach::Local),
            ("overlay", 0x794c_7630, Reach::Local),
        ] {
            assert_eq!(reach_of(kind), reach, "{name}");
        }
    }

    #[test]
    fn only_what_is_there_already_is_opened_on_a_network_file_system() {
        assert_eq!(verdict(Reach::Network, false), Verdict::Refused);
        assert!(matches!(verdict(Reach::Network, true), Verdict::Doubtful(_)));
        for is_there in [false, true] {
            assert!(matches!(verdict(Reach::Perhaps, is_there), Verdict::Doubtful(_)));
            assert_eq!(verdict(Reach::Local, is_there), Verdict::Suits);
        }
    }

    #[test]
    fn a_local_disk_suits() {
        let folder = tempfile::tempdir().unwrap();
        assert!(suits(&folder.path().join("catalog.db"), folder.path()));
    }
}
