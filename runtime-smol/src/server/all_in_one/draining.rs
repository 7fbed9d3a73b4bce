//! Erases the secrets of drained disks while the server runs, also if no `lode drain` waits for the end.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_io::Timer;
use lode_core::base::address::DiskId;
use lode_smol::api::Readiness;
use lode_smol::catalog::sqlite::mirror::Mirror;
use lode_smol::data::DiskBay;

use super::replacer::Replacer;

const PERIOD: Duration = Duration::from_secs(1);

/// How long the mirror may take to let go of a disk, in addition to the time that a new copy takes.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(super) struct SecretEraser {
    replacer: Arc<Replacer>,
    bay: DiskBay,
    mirror: Option<Mirror>,
    /// A command and the background task may come at the same moment. The later one must wait, and not find the store locked.
    turn: Arc<Mutex<()>>,
}

impl SecretEraser {
    pub(super) fn new(replacer: Arc<Replacer>, bay: DiskBay, mirror: Option<Mirror>) -> Self {
        Self { replacer, bay, mirror, turn: Arc::default() }
    }

    /// Erases the secrets of a disk that has left the cluster, if it was drained. Returns anything that the operator should know.
    /// This blocks.
    ///
    /// # Errors
    /// Why the secrets remain, and what to do.
    pub(super) fn erase(&self, disk: DiskId) -> Result<Option<String>, String> {
        if !self.bay.works(disk) {
            return Ok(None);
        }
        if self.mirror.as_ref().is_some_and(|mirror| !mirror.await_release(disk, RELEASE_TIMEOUT)) {
            return Err("the catalog still needs it: see `lode status`".to_owned());
        }
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        let mut store = self.replacer.lock_store_soon().ok_or("a disk is being replaced: try again after that")?;
        store.erase_secrets(disk, |disk| self.bay.works(disk))
    }

    /// Follows the drains of all disks. This never returns.
    pub(super) async fn run(&self, readiness: &Readiness) {
        let mut erased = BTreeSet::new();
        loop {
            Timer::after(PERIOD).await;
            let disks: Vec<_> = match self.replacer.try_lock_store() {
                Some(store) => store.disks.iter().map(|disk| (disk.id, disk.is_erased)).collect(),
                None => continue,
            };
            for (disk, is_erased) in disks.into_iter().filter(|(disk, _)| self.bay.works(*disk)) {
                let eraser = self.clone();
                if !readiness.is_draining(disk) {
                    erased.remove(&disk);
                    if is_erased {
                        smol::unblock(move || eraser.restore(disk)).await;
                    }
                } else if readiness.is_forgotten(disk)
                    && !erased.contains(&disk)
                    && let Ok(note) = smol::unblock(move || eraser.erase(disk)).await
                {
                    tracing::info!(note, "the secrets on the drained {disk} were erased");
                    erased.insert(disk);
                }
            }
        }
    }

    fn restore(&self, disk: DiskId) {
        if let Some(mut store) = self.replacer.lock_store_soon()
            && let Err(error) = store.restore_secrets(disk)
        {
            tracing::warn!(%error, "{disk} gets the store's keys again at the next start");
        }
    }
}
