//! Watches the store's own catalog while the server runs, and exits the process if the catalog is lost. The next start then
//! recovers it from the disks.
//!
//! The core's [`CatalogWatch`] decides. This file reports signs of trouble to it, and carries out its steps.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use futures::future::join;
use lode_core::base::time;
use lode_core::cluster::wire::DiskFault;
use lode_core::data_server::disk_set::{CatalogLoss, CatalogWatch, Sign, WatchStep};
use lode_smol::api::Readiness;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::data::DiskWatch;
use smol::future::or;

use super::folder::Dir;
use crate::startup::exit::Exit;
use crate::startup::output::complain;

const PERIOD: Duration = Duration::from_millis(500);

/// The disk that holds the catalog.
pub(super) struct WatchedDisk {
    pub(super) dir: Dir,
    /// Tells whether the disk's data server has found a fault.
    pub(super) health: Option<DiskWatch>,
    pub(super) scrub_every: Option<Duration>,
    /// Whether the store has other working disks.
    pub(super) has_other_disks: bool,
}

pub(super) struct Watchdog {
    catalog: Arc<SqliteCatalog>,
    dir: Dir,
    disk_health: Option<DiskWatch>,
    /// The clock of `watch` counts from this moment.
    began: Instant,
    watch: Mutex<CatalogWatch>,
}

impl Watchdog {
    pub(super) fn new(catalog: Arc<SqliteCatalog>, disk: WatchedDisk) -> Self {
        let watch = Mutex::new(CatalogWatch::new(time::Instant::START, disk.scrub_every, disk.has_other_disks));
        Self { catalog, dir: disk.dir, disk_health: disk.health, began: Instant::now(), watch }
    }

    /// Watches until the shutdown. Give it a thread of its own, because other threads may be stuck on the catalog's disk.
    pub(super) fn run(self: &Arc<Self>, shutdown: &Shutdown) {
        let watching = async { _ = join(self.poll_catalog_file(), self.take_steps()).await };
        smol::block_on(or(shutdown.requested(), watching));
    }

    /// Waits until the API server finds that the catalog contradicts itself, and reports that to the watch.
    pub(super) async fn await_contradiction(&self, server: &Readiness) {
        loop {
            Timer::after(PERIOD).await;
            if let Some(damage) = server.catalog_damage() {
                return self.note(Sign::Contradiction(damage));
            }
        }
    }

    fn note(&self, sign: Sign) {
        self.with_watch(|watch, now| watch.note(now, sign));
    }

    /// See [`CatalogWatch::scrub`].
    pub(super) fn scrub(&self, begins: bool) -> Result<bool, String> {
        self.with_watch(|watch, now| watch.scrub(now, begins)).map_err(|loss| self.exit_message(&loss))
    }

    fn with_watch<T>(&self, work: impl FnOnce(&mut CatalogWatch, time::Instant) -> T) -> T {
        let mut watch = self.watch.lock().unwrap_or_else(PoisonError::into_inner);
        work(&mut watch, time::Instant::since_start(self.began.elapsed()))
    }

    /// Checks that the catalog can still be written. This hangs if the disk does, so it is separate from the steps.
    async fn poll_catalog_file(&self) {
        loop {
            Timer::after(PERIOD).await;
            let catalog = Arc::clone(&self.catalog);
            if smol::unblock(move || smol::block_on(catalog.write_obstacle())).await.is_some() {
                self.note(Sign::FileGone);
            }
        }
    }

    async fn take_steps(self: &Arc<Self>) {
        loop {
            Timer::after(PERIOD).await;
            self.note(Sign::Disk(self.disk_health.as_ref().and_then(DiskWatch::trouble)));
            if self.catalog.take_failure() {
                self.note(Sign::RequestFailed);
            }
            let work: fn(&Dir) -> Sign = match self.with_watch(CatalogWatch::step) {
                None => continue,
                Some(WatchStep::Check) => |dir| Sign::Checked(dir.check_catalog()),
                Some(WatchStep::SetAside) => |dir| {
                    dir.set_damaged_catalog_aside();
                    Sign::SetAside
                },
                Some(WatchStep::End(loss)) => {
                    complain(&self.exit_message(&loss));
                    std::process::exit(Exit::Failed.status().into());
                }
            };
            // The work may hang with the disk, so the loop does not wait for it.
            let watchdog = Arc::clone(self);
            smol::unblock(move || watchdog.note(work(&watchdog.dir))).detach();
        }
    }

    fn exit_message(&self, loss: &CatalogLoss) -> String {
        let hangs = *loss == CatalogLoss::DiskFailed(DiskFault::Stuck);
        let advice = if hangs {
            ". First unfreeze the disk, take it offline, or reboot: until then this process cannot exit, and its ports stay \
             in use"
        } else {
            ""
        };
        format!(
            "the catalog in {} is lost, because {loss}. The server is exiting: start it again, and it recovers the catalog \
             from its disks{advice}",
            self.dir
        )
    }
}
