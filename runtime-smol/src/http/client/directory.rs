//! Where the disks that are known by their ids are reached.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, PoisonError, RwLock};

use lode_core::base::address::{DiskId, ServerAddress};

use super::error::{ClientError, ConnectFailure};

/// The endpoint of each disk, as a host and a port. Cheap to clone; the clones share their entries.
///
/// A wrong entry makes requests fail, but does no other harm: the server there answers only for its own disks.
#[derive(Debug, Clone, Default)]
pub struct Directory(Arc<RwLock<BTreeMap<DiskId, ServerAddress>>>);

impl Directory {
    /// From now on, requests for the disk go to this endpoint. Idle connections to an earlier one are not used again.
    pub fn insert(&self, disk: DiskId, endpoint: ServerAddress) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(disk, endpoint);
    }

    /// All disks and their endpoints, ordered by id.
    #[must_use]
    pub fn entries(&self) -> Vec<(DiskId, ServerAddress)> {
        let entries = self.0.read().unwrap_or_else(PoisonError::into_inner);
        entries.iter().map(|(disk, endpoint)| (*disk, endpoint.clone())).collect()
    }

    pub(crate) fn remove(&self, disk: DiskId) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).remove(&disk);
    }

    /// The host and port to connect to for this server.
    pub(crate) fn endpoint(&self, server: &ServerAddress) -> Result<ServerAddress, ClientError> {
        let Some(disk) = server.disk() else { return Ok(server.clone()) };
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(&disk).cloned().ok_or_else(|| {
            let unknown = io::Error::new(io::ErrorKind::NotFound, "it is not known which machine has this disk");
            ClientError::Connect { server: server.clone(), reason: ConnectFailure::Io(unknown) }
        })
    }
}
