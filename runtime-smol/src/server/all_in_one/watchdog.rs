//! Looks at the catalog for the core's [`CatalogWatch`], and carries out its steps.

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

pub(super) struct Watchdog {
    catalog: Arc<SqliteCatalog>,
    dir: Dir,
    disk: Option<DiskWatch>,
    began: Instant,
    watch: Mutex<CatalogWatch>,
}

impl Watchdog {
    pub(super) fn new(
        catalog: Arc<SqliteCatalog>,
        (dir, disk): (Dir, Option<DiskWatch>),
        scrub_every: Option<Duration>,
        has_other_disks: bool,
    ) -> Self {
        let watch = Mutex::new(CatalogWatch::new(time::Instant::START, scrub_every, has_other_disks));
        Self { catalog, dir, disk, began: Instant::now(), watch }
    }

    /// Watches until the shutdown. Give it a thread of its own: the others may be stuck on that disk.
    pub(super) fn run(self: &Arc<Self>, shutdown: &Shutdown) {
        let watching = async { _ = join(self.look_at_file(), self.take_steps()).await };
        smol::block_on(or(shutdown.requested(), watching));
    }

    /// Ends when the API server has found that the catalog contradicts itself.
    pub(super) async fn await_contradiction(&self, server: &Readiness) {
        loop {
            Timer::after(PERIOD).await;
            if let Some(how) = server.catalog_damage() {
                return self.note(Sign::Contradiction(how));
            }
        }
    }

    fn note(&self, sign: Sign) {
        self.with(|watch, now| watch.note(now, sign));
    }

    /// See [`CatalogWatch::scrub`].
    pub(super) fn scrub(&self, begins: bool) -> Result<bool, String> {
        self.with(|watch, now| watch.scrub(now, begins)).map_err(|loss| self.last_words(&loss))
    }

    fn with<T>(&self, work: impl FnOnce(&mut CatalogWatch, time::Instant) -> T) -> T {
        let mut watch = self.watch.lock().unwrap_or_else(PoisonError::into_inner);
        work(&mut watch, time::Instant::since_start(self.began.elapsed()))
    }

    /// This hangs with the disk.
    async fn look_at_file(&self) {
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
            self.note(Sign::Disk(self.disk.as_ref().and_then(DiskWatch::trouble)));
            if self.catalog.take_failure() {
                self.note(Sign::RequestFailed);
            }
            let work: fn(&Dir) -> Sign = match self.with(CatalogWatch::step) {
                None => continue,
                Some(WatchStep::Check) => |dir| Sign::Checked(dir.catalog_damage()),
                Some(WatchStep::SetAside) => |dir| {
                    dir.set_damaged_catalog_aside();
                    Sign::SetAside
                },
                Some(WatchStep::End(loss)) => {
                    complain(&self.last_words(&loss));
                    std::process::exit(Exit::Failed.status().into());
                }
            };
            let watchdog = Arc::clone(self);
            smol::unblock(move || watchdog.note(work(&watchdog.dir))).detach();
        }
    }

    fn last_words(&self, loss: &CatalogLoss) -> String {
        let hangs = *loss == CatalogLoss::DiskFailed(DiskFault::Stuck);
        let more = if hangs {
            ". First unfreeze the disk, take it offline, or reboot: until then this process cannot exit, and its ports stay \
             in use"
        } else {
            ""
        };
        format!(
            "the catalog in {} is lost, because {loss}. The server is exiting: start it again, and it recovers the catalog \
             from its disks{more}",
            self.dir
        )
    }
}
