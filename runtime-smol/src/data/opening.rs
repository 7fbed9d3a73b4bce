//! Opens the folder of one data server, and makes its state machine.

use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::config::DataConfig;
use lode_core::cluster::wire::{DiskOwner, Whereabouts};
use lode_core::data_server::DataServer as Machine;
use lode_core::redundancy::placement::hardware::{Hardware, HardwareName};
use smol::Executor;

use super::audience::Audience;
use super::auth::Auth;
use super::background_jobs::BackgroundJobs;
use super::batches::Batches;
use super::hardware;
use super::node::Node;
use super::owner::SavedOwner;
use crate::bus::Bus;
use crate::disk::{BlobStore, Doing, StoreError};
use crate::http::client::HttpClient;
use crate::node::engine::Engine;
use crate::node::start::{StartError, fresh_incarnation};

/// What a data server needs, whether or not it has a listener of its own.
pub(super) struct Opening {
    pub(super) root: PathBuf,
    /// The address under which others know the server.
    pub(super) address: ServerAddress,
    /// Only if that address is the id of a disk.
    pub(super) whereabouts: Option<Whereabouts>,
    /// The names of the hardware, if they are not those that the system tells.
    pub(super) machine: Option<HardwareName>,
    pub(super) disk: Option<HardwareName>,
    /// `None` without a cluster key.
    pub(super) auth: Option<Auth>,
    pub(super) audience: Audience,
    /// For fetching copies from other data servers, if this one may.
    pub(super) client: Option<HttpClient>,
    pub(super) config: DataConfig,
    /// Unless the disk knows its owner.
    pub(super) owner: DiskOwner,
    /// Whether disks without an owner ignore claims, and wait until this process assigns their owner.
    pub(super) awaits_owner: bool,
}

impl Opening {
    /// Locks the folder, and removes unfinished uploads of an earlier run. Returns what [`Engine::new`] does.
    pub(super) fn open(
        self,
        executor: &Arc<Executor<'static>>,
        bus: &dyn Bus,
    ) -> Result<(Arc<Engine<Node>>, BoxFuture<'static, ()>), StartError> {
        let (store, report) = BlobStore::open(&self.root)?;
        // A disk with an id is not mistaken for the one that was there before.
        if report.created && self.whereabouts.is_none() {
            tracing::info!(
                root = %self.root.display(),
                "the directory was empty, so a new store was created; if it should contain objects, check that its disk is \
                 mounted"
            );
        }
        if report.temp_files_removed > 0 {
            let removed = report.temp_files_removed;
            tracing::info!(removed, root = %self.root.display(), "removed uploads that an earlier run had not finished");
        }
        let lost_bytes = store.lost_bytes();
        if lost_bytes > 0 {
            tracing::error!(
                disk = %self.address, root = %self.root.display(), lost_bytes,
                "segment files were truncated or removed; check this disk and its file system"
            );
        }
        let space = store.space()?;
        store.keep_free(self.config.kept_free_bytes());
        let batches = Batches::new(self.client, self.config.max_requests);
        let machine = Machine::new(self.config, self.address, fresh_incarnation(), space)?.having_lost(lost_bytes);
        let machine = machine.scrubbed(store.scrub_record()).scrubbing_for(store.scrub_age());
        let machine = machine.remembering_damage(store.damaged_places());
        let mut machine = machine.draining(store.is_draining()).measuring_from_start();
        match self.machine.or_else(hardware::machine) {
            Some(name) => {
                let hardware = Hardware::new(name, self.disk.or_else(|| hardware::disk(&self.root)));
                machine = machine.running_on(hardware.with_file_system(hardware::file_system(&self.root)));
            }
            None => tracing::warn!(
                "this machine cannot be identified, so all copies of an object may end up on it: name it with --machine"
            ),
        }
        if let Some(whereabouts) = self.whereabouts {
            machine = machine.found_at(whereabouts);
        }
        if let Some(auth) = &self.auth {
            machine = machine.guarded(auth.guard().clone());
        }
        machine = machine.with_openness(self.audience.openness(self.auth.as_ref()));
        let saved = store.owner().filter(|_| self.owner != DiskOwner::Untold);
        machine = machine.owned_by(saved.map_or(self.owner, DiskOwner::Store));
        if self.awaits_owner {
            machine = machine.awaiting_owner();
        }
        let background_jobs =
            BackgroundJobs::start().map_err(|error| StoreError::from_io(Doing::Opening, &self.root, &error))?;
        let node = Node {
            store,
            background_jobs,
            batches,
            saved_owner: SavedOwner::new(saved),
            auth: self.auth,
            audience: self.audience,
        };
        Ok(Engine::new(machine, node, executor, bus))
    }
}
