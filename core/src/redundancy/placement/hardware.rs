//! The machine and the disk of a data server. Servers that share them fail together.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

/// The maximum length of the name of a machine or a disk, in bytes.
pub const MAX_NAME_BYTES: usize = 64;

/// The name of a machine or a disk: 1 to 64 visible ASCII characters. Names are only compared.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HardwareName(Arc<str>);

/// What a data server runs on.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hardware {
    /// The same for all data servers of one machine, and for no others.
    pub machine: HardwareName,
    /// The disk within that machine, if it is known.
    pub disk: Option<HardwareName>,
    file_system: Option<HardwareName>,
}

impl Hardware {
    /// This disk of this machine.
    #[must_use]
    pub const fn new(machine: HardwareName, disk: Option<HardwareName>) -> Self {
        Self { machine, disk, file_system: None }
    }

    /// Names the file system within the machine, if it has space of its own. One disk may have several such.
    #[must_use]
    pub fn with_file_system(self, file_system: Option<HardwareName>) -> Self {
        Self { file_system, ..self }
    }

    /// The name of a file system with space of its own. Without one, all data servers of the disk share their space.
    pub(crate) const fn file_system(&self) -> Option<&HardwareName> {
        self.file_system.as_ref()
    }
}

impl HardwareName {
    /// Gives one name to the disks of a machine that share a device. A volume on several is called `sda+sdb`.
    pub fn unite(disks: &mut [Self]) {
        let mut groups: Vec<(BTreeSet<&str>, &Self)> = Vec::new();
        let volumes: BTreeSet<Self> = disks.iter().filter(|disk| disk.0.contains('+')).cloned().collect();
        for volume in &volumes {
            let own: BTreeSet<_> = volume.0.split('+').collect();
            let touched = groups.extract_if(.., |(devices, _)| !devices.is_disjoint(&own));
            let group =
                touched.fold((own.clone(), volume), |(all, name), (devices, other)| (&all | &devices, name.min(other)));
            groups.push(group);
        }
        for disk in disks {
            if let Some((_, name)) = groups.iter().find(|(all, _)| disk.0.split('+').any(|device| all.contains(device)))
            {
                *disk = (*name).clone();
            }
        }
    }

    /// The name as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for HardwareName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for HardwareName {
    type Err = ParseHardwareNameError;

    fn from_str(text: &str) -> Result<Self, ParseHardwareNameError> {
        let is_sound = (1..=MAX_NAME_BYTES).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic());
        if is_sound { Ok(Self(Arc::from(text))) } else { Err(ParseHardwareNameError) }
    }
}

/// The error for a text that is not a valid name of a machine or a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the name of a machine or a disk must have 1 to {MAX_NAME_BYTES} visible ASCII characters")]
pub struct ParseHardwareNameError;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_that_share_a_device_get_one_name() {
        let mut disks = ["sdc+sdd", "sda+sdb", "sde", "sdb+sdc", "sdd", "sdf+sdg"].map(|name| name.parse().unwrap());
        HardwareName::unite(&mut disks);
        assert_eq!(
            disks.each_ref().map(HardwareName::as_str),
            ["sda+sdb", "sda+sdb", "sde", "sda+sdb", "sda+sdb", "sdf+sdg"]
        );
    }
}
