//! How many bytes of objects fit into the cluster.

use super::ApiServer;
use crate::address::ServerAddress;
use crate::erasure::Redundancy;
use crate::membership::{Member, Trust};
use crate::placement::hardware::HardwareName;
use crate::space::{Capacity, Space};
use crate::time::Instant;

/// Data servers with the same value share their space.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sharing<'a> {
    FileSystem { machine: &'a HardwareName, name: Option<&'a HardwareName> },
    Unknown(&'a ServerAddress),
}

impl<'a> Sharing<'a> {
    pub(super) fn of(address: &'a ServerAddress, member: &'a Member) -> Self {
        member.hardware().map_or(Self::Unknown(address), |hardware| Self::FileSystem {
            machine: &hardware.machine,
            name: hardware.file_system().or(hardware.disk.as_ref()),
        })
    }
}

impl ApiServer {
    /// What fits on the data servers that are there now. Those that are sick or draining do not count, nor do those of the
    /// seed, which do not tell their space.
    #[must_use]
    pub fn capacity(&self, now: Instant) -> Capacity {
        let counts = |member: &Member| !member.is_draining() && self.membership.trust_in(now, member) != Trust::Sick;
        let folders = self.membership.members().filter(|(_, member)| counts(member)).filter_map(|(address, member)| {
            let space = member.details()?.space;
            let free_bytes = if member.accepts_writes() { space.free_bytes } else { 0 };
            Some((Sharing::of(address, member), Space { free_bytes, ..space }))
        });
        // Without a catalog there is no upkeep, and each object has one copy.
        Capacity::with(
            folders,
            if self.upkeep.is_some() { self.usually_wanted().form() } else { Redundancy::Copies(1) },
        )
    }
}
