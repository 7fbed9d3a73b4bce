//! How large this machine is, or the container in it. The default limits on memory and threads follow that.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::{fs, thread};

/// For a system that does not say how much memory it has.
const ASSUMED_MEMORY: u64 = 4 << 30;

/// The limits of a control group: two of version 2, and one of version 1. Above `memory.high`, the kernel slows a process.
const LIMIT_FILES: [&str; 3] = ["memory.max", "memory.high", "memory.limit_in_bytes"];

/// What this process may use.
#[derive(Debug, Clone, Copy)]
pub struct Machine {
    /// In bytes, without swap.
    pub memory: u64,
    /// At least one.
    pub processors: usize,
}

impl Machine {
    /// It is read once, so a changed limit needs a restart.
    #[must_use]
    pub fn this() -> Self {
        static THIS: LazyLock<Machine> = LazyLock::new(|| Machine {
            memory: memory().unwrap_or(ASSUMED_MEMORY),
            // This heeds a container's quota and its set of processors.
            processors: thread::available_parallelism().map_or(1, usize::from),
        });
        *THIS
    }

    /// The memory divided by `divisor`, within these bounds. All are in bytes.
    #[must_use]
    pub fn memory_share(self, divisor: u64, bounds: RangeInclusive<usize>) -> usize {
        usize::try_from(self.memory / divisor).unwrap_or(usize::MAX).clamp(*bounds.start(), *bounds.end())
    }
}

fn memory() -> Option<u64> {
    if cfg!(target_os = "macos") {
        let output = Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output().ok()?;
        return str::from_utf8(&output.stdout).ok()?.trim().parse().ok();
    }
    memory_on_linux(&|path| String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned())
}

/// The installed memory, or the lowest limit below that. `read` returns no text for a file that is missing.
fn memory_on_linux(read: &dyn Fn(&Path) -> String) -> Option<u64> {
    let about = |name| read(&Path::new("/proc").join(name));
    let installed = about("meminfo").lines().find_map(|line| {
        line.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
    });
    let (mounts, groups) = (about("self/mountinfo"), about("self/cgroup"));
    let folders = mounts.lines().filter_map(|mount| control_groups(mount, &groups)).flatten();
    let limits = folders.flat_map(|folder| LIMIT_FILES.map(|name| read(&folder.join(name)).trim().parse::<u64>().ok()));
    // Version 1 has no word for "no limit", and gives a number near 2⁶³.
    limits.flatten().filter(|bytes| *bytes < 1 << 62).chain(installed).min()
}

/// The folders of our control group and of those above it, if this line of `mountinfo` mounts the ones for memory.
fn control_groups(mount: &str, groups: &str) -> Option<Vec<PathBuf>> {
    let names = |list: &str, name| list.split(',').any(|each| each == name);
    let (place, kind) = mount.split_once(" - ")?;
    let controller = match kind.split(' ').collect::<Vec<_>>()[..] {
        ["cgroup2", ..] => "",
        ["cgroup", _, options] if names(options, "memory") => "memory",
        _ => return None,
    };
    let mut groups = groups.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    let (_, ours) = groups.find(|(controllers, _)| names(controllers, controller))?;
    let mut paths =
        place.split(' ').skip(3).map(|path| PathBuf::from(path.replace("\\040", " ").replace("\\134", "\\")));
    // A container may mount only its own group.
    let (top, mount_point) = (paths.next()?, paths.next()?);
    Some(Path::new(ours).strip_prefix(top).ok()?.ancestors().map(|group| mount_point.join(group)).collect())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const VERSION_2: &str = "30 24 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate";

    fn memory_with(mounts: &str, groups: &str, limits: &[(&str, &str)]) -> Option<u64> {
        let about =
            [("/proc/meminfo", "MemTotal:    8 kB\n"), ("/proc/self/mountinfo", mounts), ("/proc/self/cgroup", groups)];
        memory_on_linux(&|path| {
            about.iter().chain(limits).filter(|(name, _)| Path::new(name) == path).map(|(_, text)| *text).collect()
        })
    }

    #[test]
    fn without_a_limit_all_memory_counts() {
        assert_eq!(memory_with("", "", &[]), Some(8192));
        assert_eq!(memory_with(VERSION_2, "0::/\n", &[("/cg/memory.max", "max\n")]), Some(8192));
        assert_eq!(memory_on_linux(&|_| String::new()), None);
    }

    #[test]
    fn a_container_of_version_1_sees_its_group_at_the_mount_point() {
        let mounts = "1 2 0:3 /docker/a\\134x2db /cg/cpu ro - cgroup cgroup rw,cpu\n\
                      1 2 0:4 /docker/a\\134x2db /cg/memory ro - cgroup cgroup rw,memory\n";
        let groups = "5:cpu:/other\n4:memory:/docker/a\\x2db\n0::/\n";
        assert_eq!(memory_with(mounts, groups, &[("/cg/memory/memory.limit_in_bytes", "512\n")]), Some(512));
    }

    proptest! {
        #[test]
        fn the_lowest_limit_of_our_group_and_those_above_counts(limits in [2..20_000_u64, 2..20_000, 2..20_000]) {
            let [top, slice, ours] = limits.map(|bytes| format!("{bytes}\n"));
            let files = [
                ("/cg/memory.max", &*top),
                ("/cg/a.slice/memory.high", &slice),
                ("/cg/a.slice/lode:1/memory.max", &ours),
                ("/cg/a.slice/other/memory.max", "1"),
            ];
            let lowest = limits.into_iter().chain([8192]).min();
            prop_assert_eq!(memory_with(VERSION_2, "0::/a.slice/lode:1\n", &files), lowest);
        }
    }
}
