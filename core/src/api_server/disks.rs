//! Maps the ids of disks to the endpoints at which they are reached.
//!
//! A disk is where the last heartbeat that the [gate](super::gate) has let through says. Its whereabouts are kept when it is
//! gone, so that an operator can be told which folder is missing.

use alloc::collections::BTreeMap;

use super::ApiServer;
use super::messages::ApiEffect;
use crate::base::address::{DiskId, ServerAddress};
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::wire::{FolderName, Whereabouts};

/// What is known of each disk. There are at most twice as many as there may be members.
pub(super) type KnownDisks = BTreeMap<DiskId, KnownDisk>;

#[derive(Debug, Clone)]
pub(super) struct KnownDisk {
    /// `None` until the disk is heard.
    endpoint: Option<ServerAddress>,
    folder: FolderName,
}

impl ApiServer {
    /// Adds a disk that belongs to the cluster, whether or not the catalog lists copies on it. Until it is heard, it counts
    /// as a data server whose heartbeats stopped when this server started. Call this before the first input.
    #[must_use]
    pub fn expecting(mut self, disk: DiskId, folder: FolderName) -> Self {
        if self.membership.miss_from_start(disk.into()) {
            self.disks.insert(disk, KnownDisk { endpoint: None, folder });
            self.keep_up(Instant::START, &mut Effects::new(), |_, context| {
                context.state.absences.expired(context.now, disk.into());
            });
        }
        self
    }

    /// The host and port at which this disk was last heard. `None` if it was not, or if the address is not that of a disk.
    #[must_use]
    pub fn endpoint_of(&self, server: &ServerAddress) -> Option<&ServerAddress> {
        self.disks.get(&server.disk()?)?.endpoint.as_ref()
    }

    /// The folder in which this disk was last heard or is [expected](Self::expecting).
    #[must_use]
    pub fn folder_of(&self, server: &ServerAddress) -> Option<&FolderName> {
        self.disks.get(&server.disk()?).map(|known| &known.folder).filter(|folder| !folder.as_str().is_empty())
    }

    /// A member has told where it is. This must come before all effects that give it work.
    pub(super) fn disk_found(&mut self, disk: DiskId, whereabouts: Whereabouts, effects: &mut Effects<ApiEffect>) {
        let Whereabouts { endpoint, folder } = whereabouts;
        let before = self.disks.insert(disk, KnownDisk { endpoint: Some(endpoint.clone()), folder });
        if before.and_then(|before| before.endpoint).as_ref() != Some(&endpoint) {
            effects.push(ApiEffect::RouteDisk { disk, endpoint: Some(endpoint) });
        }
        if self.disks.len() > self.config.max_members.saturating_mul(2)
            && let Some(disk) =
                self.disks.keys().copied().find(|disk| self.membership.member(&(*disk).into()).is_none())
        {
            self.disks.remove(&disk);
            effects.push(ApiEffect::RouteDisk { disk, endpoint: None });
        }
    }
}
