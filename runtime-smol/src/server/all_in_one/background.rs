//! The tasks that `lode server` runs beside its API server, including the announcement that it is ready.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use async_io::Timer;
use futures::FutureExt as _;
use futures::future::{join, join5};
use lode_smol::api::Readiness;
use lode_smol::catalog::Catalog;
use lode_smol::recovery::owner_of_new_disks;
use smol::future::or;

use super::announcement::Announcement;
use super::bucket_folders::BucketFolders;
use super::disks::RunningDisks;
use super::draining::SecretEraser;
use super::folder::Dir;
use super::mirroring::DiskFollower;
use super::replacer::Replacer;
use super::settings::Settings;
use super::watchdog::Watchdog;
use super::{buckets, peers};

/// How long the announcement waits for the server to accept objects. A server that is full, or alone in its cluster, never does.
const READY_TIMEOUT: Duration = Duration::from_secs(5);
const READY_POLL_PERIOD: Duration = Duration::from_millis(5);

const CREATE_BUCKETS_RETRY_PAUSE: Duration = Duration::from_secs(1);
const OWNER_RETRY_PAUSE: Duration = Duration::from_millis(250);

pub(super) struct BackgroundTasks<'a> {
    pub(super) settings: &'a Settings,
    pub(super) readiness: &'a Readiness,
    pub(super) catalog: Option<&'a Arc<dyn Catalog>>,
    /// The directories of the disks that worked at the start.
    pub(super) dirs: &'a [Dir],
    pub(super) disks: &'a RunningDisks,
    /// Creates a bucket for each directory that a user makes on a disk.
    pub(super) bucket_folders: &'a Arc<BucketFolders>,
    pub(super) replacer: &'a Replacer,
    pub(super) eraser: &'a SecretEraser,
    /// Watches the store's own catalog, and exits the process if the catalog is lost, so that the next start recovers it.
    pub(super) watchdog: Option<&'a Watchdog>,
}

impl BackgroundTasks<'_> {
    /// Runs all tasks, and never returns. `applied` ends when the work on the `--apply` file has ended.
    pub(super) async fn run(
        &self,
        announcement: Announcement,
        applied: impl Future<Output = ()>,
        follower: Option<DiskFollower>,
    ) {
        // The announcement waits for the buckets only for a while, but their creation continues after that.
        let buckets_created = self.create_buckets_in_shared_catalog().shared();
        let announce = async {
            let ready = async {
                join(buckets_created.clone(), applied).await;
                self.wait_until_ready().await;
            };
            or(ready, Timer::after(READY_TIMEOUT).map(drop)).await;
            if let Some(catalog) = self.catalog {
                self.bucket_folders.watch(catalog, self.readiness);
            }
            announcement.publish();
            if let Some(follower) = follower {
                follower.run(self.replacer, self.disks.bay(), self.readiness).await;
            }
        };
        let remember_peers = async {
            match self.shared_catalog() {
                Some(_) => peers::remember(self.dirs, self.disks.directory()).await,
                None => pending().await,
            }
        };
        let follow_disks = join(self.replacer.record_filled_disks(self.readiness), self.eraser.run(self.readiness));
        let report_catalog_damage = async {
            if let Some(watchdog) = self.watchdog {
                watchdog.await_contradiction(self.readiness).await;
            }
        };
        let finish_start = join(buckets_created.clone(), self.assign_owner_of_new_disks());
        join5(finish_start, announce, remember_peers, follow_disks, report_catalog_damage).await;
    }

    /// Returns the catalog if several machines share it.
    fn shared_catalog(&self) -> Option<&Arc<dyn Catalog>> {
        if self.settings.cluster.is_some() { self.catalog } else { None }
    }

    /// A shared catalog may be unreachable at the start, so this retries. A store's own catalog has got its buckets already.
    async fn create_buckets_in_shared_catalog(&self) {
        let Some(catalog) = self.shared_catalog() else { return };
        while buckets::create(&**catalog, &self.settings.buckets).await.is_err() {
            Timer::after(CREATE_BUCKETS_RETRY_PAUSE).await;
        }
    }

    /// If the shared catalog did not answer at the start, new disks belong to no store until it does.
    async fn assign_owner_of_new_disks(&self) {
        let Some(catalog) = self.shared_catalog() else { return };
        let bay = self.disks.bay();
        while bay.awaits_owner() {
            match owner_of_new_disks(&**catalog).await {
                Some(owner) => bay.assign_owner(owner),
                None => _ = Timer::after(OWNER_RETRY_PAUSE).await,
            }
        }
    }

    async fn wait_until_ready(&self) {
        while !(self.readiness.is_ready() && self.readiness.data_servers() >= self.dirs.len()) {
            Timer::after(READY_POLL_PERIOD).await;
        }
    }
}
