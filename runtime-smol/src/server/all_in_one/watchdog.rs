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
use lode_smol::catalog::sqlite::mirror::Mirror;
use lode_smol::data::DiskWatch;
use smol::future::or;

use super::folder::Dir;
use crate::startup::exit::Exit;
use crate::startup::output::complain;

const PERIOD: Duration = Duration::from_millis(500);

/// Where the catalog is.
pub(super) enum Watched {
    File {
        dir: Dir,
        /// Tells whether the disk's data server has found a fault.
        health: Option<DiskWatch>,
    },
    /// A mirror deals with the failure of a disk itself, unless that has its last copy.
    Mirror(Mirror),
}

impl Watched {
    fn trouble(&self) -> Option<DiskFault> {
        match self {
            Self::File { health, .. } => health.as_ref()?.trouble(),
            Self::Mirror(mirror) => mirror.is_stuck().then_some(DiskFault::Stuck),
        }
    }

    fn check(&self) -> Sign {
        Sign::Checked(match self {
            Self::File { dir, .. } => dir.check_catalog(),
            Self::Mirror(mirror) => SqliteCatalog::damage(mirror.file().name()),
        })
    }

    fn set_aside(&self) -> Sign {
        match self {
            Self::File { dir, .. } => dir.set_damaged_catalog_aside(),
            Self::Mirror(mirror) => {
                if let Err(error) = mirror.mark_damaged() {
                    tracing::warn!(%error, "the damaged catalog cannot be set aside");
                }
            }
        }
        Sign::SetAside
    }
}

pub(super) struct Watchdog {
    catalog: Arc<SqliteCatalog>,
    watched: Watched,
    /// The clock of `watch` counts from this moment.
    began: Instant,
    watch: Mutex<CatalogWatch>,
}

impl Watchdog {
    pub(super) fn new(catalog: Arc<SqliteCatalog>, watched: Watched, watch: CatalogWatch) -> Self {
        Self { catalog, watched, began: Instant::now(), watch: Mutex::new(watch) }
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
            let is_gone = match &self.watched {
                // A mirror that lacks its majority takes no writes either, but it still serves reads.
                Watched::Mirror(mirror) => mirror.failure().is_some(),
                Watched::File { .. } => {
                    let catalog = Arc::clone(&self.catalog);
                    smol::unblock(move || smol::block_on(catalog.write_obstacle())).await.is_some()
                }
            };
            if is_gone {
                self.note(Sign::FileGone);
            }
        }
    }

    async fn take_steps(self: &Arc<Self>) {
        loop {
            Timer::after(PERIOD).await;
            self.note(Sign::Disk(self.watched.trouble()));
            if self.catalog.take_failure() {
                self.note(Sign::RequestFailed);
            }
            let work: fn(&Watched) -> Sign = match self.with_watch(CatalogWatch::step) {
                None => continue,
                Some(WatchStep::Check) => Watched::check,
                Some(WatchStep::SetAside) => Watched::set_aside,
                Some(WatchStep::End(loss)) => {
                    complain(&self.exit_message(&loss));
                    std::process::exit(Exit::Failed.status().into());
                }
            };
            // The work may hang with the disk, so the loop does not wait for it.
            let watchdog = Arc::clone(self);
            smol::unblock(move || watchdog.note(work(&watchdog.watched))).detach();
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
        let catalog = match &self.watched {
            Watched::File { dir, .. } => format!("the catalog in {dir}"),
            Watched::Mirror(_) => "every copy of the catalog".to_owned(),
        };
        format!(
            "{catalog} is lost, because {loss}. The server is exiting: start it again, and it recovers the catalog from its \
             disks{advice}"
        )
    }
}
