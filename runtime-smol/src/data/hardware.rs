//! Finds out on which machine and disk a data server runs.
//!
//! The name of the machine comes from the random number that the kernel draws when it boots. Containers of one machine
//! share it, although each has its own host name. Clones of a virtual machine do not, although they may have the same
//! `/etc/machine-id` and host name. The name changes with each boot, which does no harm: it is stored nowhere, and all
//! data servers of the machine start anew. On macOS, it comes from the host name.
//!
//! The disk is the device below the partitions and logical volumes, or several joined by `+`. In case of doubt, two
//! folders get the same name.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use lode_core::redundancy::placement::hardware::{HardwareName, MAX_NAME_BYTES};

#[cfg(target_os = "linux")]
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
const MOUNTS: &str = "/proc/self/mountinfo";
const SYS: &str = "/sys";

/// How many layers of partitions, encryption, volumes and RAID are looked through.
const MOST_LAYERS: usize = 8;

/// The name of this machine; `None` if the system does not tell it.
pub(super) fn machine() -> Option<HardwareName> {
    let boot = cfg_select! {
        target_os = "linux" => fs::read_to_string(BOOT_ID).ok()?,
        _ => rustix::system::uname().nodename().to_string_lossy().into_owned(),
    };
    // Heartbeats are no place for the number itself: other programs derive secrets from it.
    blake3::hash(boot.trim().as_bytes()).to_hex().get(..8)?.parse().ok()
}

/// The name of the disk with this folder; `None` if the system does not tell it.
#[must_use]
pub fn disk(folder: &Path) -> Option<HardwareName> {
    let number = device_number(folder)?;
    let name = below(&Path::new(SYS).join("dev/block").join(number), MOST_LAYERS)
        .or_else(|| of_mount(Path::new(SYS), &fs::read_to_string(MOUNTS).ok()?, &folder.canonicalize().ok()?));
    name?.parse().ok()
}

/// The name of the file system with this folder, if it has space of its own. The volumes of Btrfs and ZFS and the overlays of
/// containers have a number each, but share their space.
pub(super) fn file_system(folder: &Path) -> Option<HardwareName> {
    let number = device_number(folder)?;
    let is_in_memory = || disk(folder).is_some_and(|disk| disk.as_str() == "tmpfs");
    let has_own_space = Path::new(SYS).join("dev/block").join(&number).exists() || is_in_memory();
    number.parse().ok().filter(|_| has_own_space)
}

fn device_number(folder: &Path) -> Option<String> {
    let device = rustix::fs::stat(folder).ok()?.st_dev;
    Some(format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device)))
}

/// The name for the disks below a block device, which is given as its folder in `/sys`. It has as many of them as fit.
fn below(device: &Path, layers: usize) -> Option<String> {
    let join = |name: String, disk: String| {
        if name.len() + disk.len() < MAX_NAME_BYTES { format!("{name}+{disk}") } else { name }
    };
    all_below(device, layers)?.into_iter().reduce(join)
}

fn all_below(device: &Path, layers: usize) -> Option<BTreeSet<String>> {
    let mut device = device.canonicalize().ok()?;
    if device.join("partition").exists() {
        device.pop();
    }
    let lower = fs::read_dir(device.join("slaves")).into_iter().flatten().flatten();
    let disks: BTreeSet<_> =
        lower.filter_map(|lower| all_below(&lower.path(), layers.checked_sub(1)?)).flatten().collect();
    Some(if disks.is_empty() { [device.file_name()?.to_str()?.to_owned()].into() } else { disks })
}

/// The disk of a file system that has a device number of its own, such as Btrfs, ZFS or the overlay of a container.
fn of_mount(sys: &Path, mounts: &str, folder: &Path) -> Option<String> {
    let mounts = mounts.lines().filter_map(|line| {
        let (own, of_file_system) = line.split_once(" - ")?;
        let place = PathBuf::from(own.split(' ').nth(4)?.replace("\\040", " "));
        let mut words = of_file_system.split(' ');
        folder.starts_with(&place).then_some((place, words.next()?, words.next()?))
    });
    // A later mount hides an earlier one in the same place.
    let (_, kind, source) = mounts.max_by_key(|(place, ..)| place.components().count())?;
    if kind == "zfs" {
        return source.split('/').next().map(|pool| format!("zfs-{pool}"));
    }
    if !source.starts_with("/dev/") {
        return Some(kind.to_owned());
    }
    // A container has no such device file, but the name may be in `/sys` all the same.
    let source = Path::new(source).canonicalize().unwrap_or_else(|_| source.into());
    let name = source.file_name()?.to_str()?;
    below(&sys.join("class/block").join(name), MOST_LAYERS).or_else(|| Some(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// A disk `sda` with two partitions, of which the second one has a logical volume.
    fn sys() -> tempfile::TempDir {
        let sys = tempfile::tempdir().unwrap();
        let at = |path: &str| sys.path().join(path);
        for folder in ["devices/sda/sda1", "devices/sda/sda2", "devices/dm-0/slaves", "class/block"] {
            fs::create_dir_all(at(folder)).unwrap();
        }
        for partition in ["sda1", "sda2"] {
            fs::write(at(&format!("devices/sda/{partition}/partition")), "1").unwrap();
        }
        symlink(at("devices/sda/sda2"), at("devices/dm-0/slaves/sda2")).unwrap();
        symlink(at("devices/sda/sda1"), at("class/block/sda1")).unwrap();
        sys
    }

    #[test]
    fn partitions_and_volumes_of_one_disk_have_its_name() {
        let sys = sys();
        for device in ["devices/sda", "class/block/sda1", "devices/dm-0"] {
            assert_eq!(below(&sys.path().join(device), MOST_LAYERS).as_deref(), Some("sda"), "{device}");
        }
        assert_eq!(below(&sys.path().join("devices/sdb"), MOST_LAYERS), None);
    }

    #[test]
    fn a_volume_on_several_disks_is_named_after_all() {
        let sys = sys();
        fs::create_dir(sys.path().join("devices/sdb")).unwrap();
        symlink(sys.path().join("devices/sdb"), sys.path().join("devices/dm-0/slaves/sdb")).unwrap();
        assert_eq!(below(&sys.path().join("devices/dm-0"), MOST_LAYERS).as_deref(), Some("sda+sdb"));
    }

    #[test]
    fn file_systems_without_a_device_are_named_by_what_is_below_them() {
        let mounts = "1 0 0:30 / / rw - overlay overlay rw\n\
                      2 1 0:31 /a /srv/my\\040data rw shared:1 - btrfs /dev/sda1 rw\n\
                      3 1 0:32 / /tank/a rw - zfs tank/a rw\n\
                      4 1 0:33 / /tank/b rw - zfs tank/b rw\n";
        let sys = sys();
        for (folder, disk) in [
            ("/srv/lode", "overlay"),
            ("/srv/my data/lode", "sda"),
            ("/tank/a", "zfs-tank"),
            ("/tank/b/lode", "zfs-tank"),
        ] {
            assert_eq!(of_mount(sys.path(), mounts, Path::new(folder)).as_deref(), Some(disk), "{folder}");
        }
    }
}
