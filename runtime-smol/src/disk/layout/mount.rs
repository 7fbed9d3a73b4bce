//! Checks whether the disk for a new store is mounted.
//!
//! A data server that starts before its disk is mounted finds an empty folder: the mount point. If it created a store
//! there, it would report that none of its objects exist. Objects that it accepts in the meantime would be hidden once
//! the disk is mounted.

use std::fs;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

/// Linux follows no more symbolic links for one path.
const MOST_LINKS: usize = 40;

/// Returns the mount point at or above `root` that is listed in fstab(5) and has nothing mounted on it.
#[must_use]
pub fn missing_mount(root: &Path) -> Option<PathBuf> {
    let read = |path| fs::read(path).unwrap_or_default();
    missing_of(&read("/etc/fstab"), &read("/proc/self/mountinfo"), &resolved(root))
}

fn missing_of(fstab: &[u8], mountinfo: &[u8], root: &Path) -> Option<PathBuf> {
    let mounted: Vec<PathBuf> = fields(mountinfo, 4).collect();
    // Only the others are resolved: one that is mounted may hang.
    let unmounted = fields(fstab, 1).filter(|point| point.is_absolute() && !mounted.contains(point));
    unmounted.map(|point| resolved(&point)).find(|point| root.starts_with(point) && !mounted.contains(point))
}

/// Returns field `number` of each line as a path. Both files write a space as `\040`.
fn fields(text: &[u8], number: usize) -> impl Iterator<Item = PathBuf> {
    let lines = text.split(|&byte| byte == b'\n').filter(|line| !line.trim_ascii_start().starts_with(b"#"));
    lines.filter_map(move |line| {
        let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
        words.nth(number).map(|word| PathBuf::from(std::ffi::OsString::from_vec(unescaped(word))))
    })
}

fn unescaped(word: &[u8]) -> Vec<u8> {
    let (mut plain, mut rest) = (Vec::with_capacity(word.len()), word);
    while let Some((&first, behind)) = rest.split_first() {
        let digits = behind.get(..3).filter(|_| first == b'\\').and_then(|digits| str::from_utf8(digits).ok());
        match digits.and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
            Some(byte) => {
                plain.push(byte);
                rest = behind.get(3..).unwrap_or_default();
            }
            None => {
                plain.push(first);
                rest = behind;
            }
        }
    }
    plain
}

/// Resolves the links in a path, which need not exist.
#[doc(hidden)]
#[must_use]
pub fn resolved(path: &Path) -> PathBuf {
    let mut path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    // A link to a disk that is not mounted leads nowhere, and must still give the path at which that disk was.
    for _ in 0..MOST_LINKS {
        let Some(next) = path.ancestors().take_while(|above| !above.exists()).find_map(|link| {
            Some(
                link.parent()?
                    .join(fs::read_link(link).ok()?)
                    .join(path.strip_prefix(link).ok()?)
                    .components()
                    .collect(),
            )
        }) else {
            break;
        };
        path = next;
    }
    let resolved = path
        .ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?).components().collect()));
    resolved.unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FSTAB: &[u8] = b"# a comment with /srv/lode in it\n\
        UUID=1 / ext4 defaults 0 1\n\
        UUID=2\t/srv/lode  xfs noatime 0 0\n\
        UUID=3 none swap sw 0 0\n\
        UUID=4 /media/my\\040disk ext4 defaults 0 0\n";
    const ROOT_ONLY: &[u8] = b"28 1 254:0 / / rw,relatime - ext4 /dev/vda rw\n";
    const ALL: &[u8] = b"28 1 254:0 / / rw,relatime - ext4 /dev/vda rw\n\
        30 28 254:16 / /srv/lode rw - xfs /dev/vdb rw\n\
        31 28 254:32 / /media/my\\040disk rw - ext4 /dev/vdc rw\n";

    #[test]
    fn a_mount_point_without_its_disk_is_found() {
        for (root, missing) in [
            ("/srv/lode", Some("/srv/lode")),
            ("/srv/lode/data/1", Some("/srv/lode")),
            ("/media/my disk/lode", Some("/media/my disk")),
            ("/srv/lode-2", None),
            ("/var/lib/lode", None),
        ] {
            assert_eq!(missing_of(FSTAB, ROOT_ONLY, Path::new(root)), missing.map(PathBuf::from), "{root}");
            assert_eq!(missing_of(FSTAB, ALL, Path::new(root)), None, "{root}");
        }
        assert_eq!(missing_of(b"", b"", Path::new("/srv/lode")), None, "as in a container");
    }

    #[test]
    fn links_are_followed_as_far_as_the_path_exists() {
        let dir = tempfile::tempdir().unwrap();
        let real = dir.path().canonicalize().unwrap().join("disk");
        fs::create_dir(&real).unwrap();
        std::os::unix::fs::symlink(&real, dir.path().join("link")).unwrap();
        assert_eq!(resolved(&dir.path().join("link/data/1")), real.join("data/1"));
    }

    #[test]
    fn a_mount_point_behind_a_link_is_known() {
        let dir = tempfile::tempdir().unwrap();
        let (real, link) = (resolved(&dir.path().join("real")), dir.path().join("link"));
        std::os::unix::fs::symlink(&real, &link).unwrap();
        let (fstab, root) = (format!("/dev/sdb {}/d1 ext4", link.display()), real.join("d1/lode"));
        assert_eq!(missing_of(fstab.as_bytes(), b"", &root), Some(real.join("d1")));
        assert_eq!(missing_of(fstab.as_bytes(), format!("1 2 8:16 / {}/d1", real.display()).as_bytes(), &root), None);
    }
}
