//! Runs the core's recovery on the disks as they are, within one instant. It is interrupted once, and begun again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

use lode_core::auth::access_key::AccessKey;
use lode_core::base::address::ServerAddress;
use lode_core::base::time::WallTime;
use lode_core::catalog::model::Catalog;
use lode_core::catalog::rebuild::FoundCopy;
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::{CatalogAnswer, CatalogRequest};
use lode_core::catalog::{CatalogFailure, changes};
use lode_core::cluster::wire::DiskFault;
use lode_core::object::BlobId;
use lode_core::recovery::{BoxFuture, Choices, Driver, Event, Options, Recovery, RecoveryError, SettingsSource};

use super::Disks;
use crate::base::node::Node;
use crate::world::World;
use crate::world::catalog::wall_time;
use crate::world::s3::{locked, unsealed};

/// Recovers a catalog in memory.
struct InMemory<'a> {
    catalog: Mutex<Catalog>,
    now: WallTime,
    batches: &'a BTreeMap<BlobId, Vec<u8>>,
    manifests: BTreeMap<BlobId, Vec<u8>>,
    lines: Mutex<BTreeMap<String, String>>,
    /// The catalog fails when this has counted down to 1.
    requests_left: AtomicU64,
}

impl World<'_> {
    /// All sound copies on the disks, and the contents of the batches among them.
    pub(crate) fn disks_for_recovery(&self) -> (Vec<FoundCopy>, BTreeMap<BlobId, Vec<u8>>) {
        let (copies, log) = (self.found_copies(), changes::path());
        let batches = copies.iter().filter(|copy| copy.description.path == log);
        let batches = batches.filter_map(|copy| Some((copy.blob, self.s3_content(copy.checksum)?))).collect();
        (copies, batches)
    }

    pub(in crate::world) fn recover(
        &self,
        catalog: Catalog,
        Disks { copies, batches, lost }: &Disks,
    ) -> Result<Catalog, RecoveryError> {
        let requests_left = AtomicU64::new(2 + self.plan.seed % 61);
        let (now, lines) = (self.catalog_wall(), Mutex::default());
        let manifests = copies.iter().filter(|copy| copy.description.properties().pieces().is_some());
        let manifests = manifests.filter_map(|copy| Some((copy.blob, self.s3_content(copy.checksum)?))).collect();
        let driver = InMemory { catalog: Mutex::new(catalog), now, batches, manifests, lines, requests_left };
        let mut options =
            Options::new((1..=self.plan.cluster.datas).map(|data| self.address_of(Node::Data(data))).collect());
        options.read.retain(|server| Some(self.owner_of(server)) != *lost);
        options.lacks_servers = lost.is_some();
        options.runs = copies.iter().map(|copy| copy.blob.uploader()).collect();
        let mut choices = Choices::default();
        // Without a log, a recovery keeps all versions, unless the operator says that the store has kept no old ones.
        let retention = self.catalog.as_ref().map(|node| node.setup().retention());
        choices.least_retention = retention.filter(|retention| batches.is_empty() && !retention.keeps(1));
        let attempt = || {
            locked(&driver.lines).clear();
            at_once(async {
                let mut recovery = Recovery::begin(&driver, options.clone()).await?;
                copies.iter().try_for_each(|copy| recovery.add(copy.clone()))?;
                recovery
                    .survey(SettingsSource::Log)
                    .await?
                    .mend(choices, CatalogId::new(u64::MAX - self.recoveries.count))
                    .await
            })
        };
        attempt().or_else(|_| attempt())?;
        Ok(std::mem::take(&mut locked(&driver.catalog)))
    }

    /// The data servers that no longer write to their disks.
    pub(in crate::world) fn broken_disks(&self) -> BTreeSet<ServerAddress> {
        let datas = (1..=self.plan.cluster.datas).map(Node::Data);
        let is_broken = |node: &Node| {
            let machine = self.data(*node).and_then(|data| data.machine.as_ref());
            machine.is_some_and(|machine| machine.disk_trouble() == Some(DiskFault::Broken))
        };
        datas.filter(is_broken).map(|node| self.address_of(node)).collect()
    }

    /// All sound copies on the disks, as `runtime-smol/src/recovery/inventory.rs` reads them.
    pub(in crate::world) fn found_copies(&self) -> Vec<FoundCopy> {
        let mut copies = Vec::new();
        for node in (1..=self.plan.cluster.datas).map(Node::Data) {
            let Some(disk) = self.data(node).map(|data| &data.disk) else { continue };
            for (name, blob) in disk.blobs.iter().filter(|(_, blob)| !blob.rotten) {
                let id = self.blob_name(*name).and_then(BlobId::of_name);
                let (Some(id), Some(description)) = (id, self.description_of(*name)) else { continue };
                copies.push(FoundCopy {
                    on: self.address_of(node),
                    blob: id,
                    size_bytes: blob.file.size_bytes,
                    checksum: crate::world::stored_checksum(blob.file),
                    description,
                    label: disk.labels.get(name).copied(),
                    stored: wall_time(blob.stored_wall_us),
                });
            }
        }
        copies
    }
}

impl Driver for InMemory<'_> {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        let left = self.requests_left.load(Ordering::Relaxed);
        self.requests_left.store(left.saturating_sub(1), Ordering::Relaxed);
        let failure = CatalogFailure::Unavailable { reason: "the recovery is interrupted".to_owned() };
        let outcome =
            if left == 1 { Err(failure) } else { Ok(locked(&self.catalog).execute(self.now, &request.into()).into()) };
        Box::pin(std::future::ready(outcome))
    }

    fn read(&self, blob: BlobId, _: Vec<ServerAddress>) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        let content = self.batches.get(&blob).or_else(|| self.manifests.get(&blob));
        Box::pin(std::future::ready(content.cloned().ok_or_else(|| "nobody has stored it".to_owned())))
    }

    fn open(&self, sealed: &str) -> Option<AccessKey> {
        Some(unsealed(sealed))
    }

    fn open_text(&self, sealed: &str) -> Option<String> {
        Some(sealed.to_owned())
    }

    fn keep(&self, name: &str, line: &str) -> Result<(), String> {
        locked(&self.lines).insert(name.to_owned(), line.to_owned());
        Ok(())
    }

    fn kept(&self, after: &str, limit: usize) -> Result<Vec<(String, String)>, String> {
        let lines = locked(&self.lines);
        let later = lines.range::<str, _>((Bound::Excluded(after), Bound::Unbounded)).take(limit);
        Ok(later.map(|(name, line)| (name.clone(), line.clone())).collect())
    }

    fn report(&self, _: Event<'_>) {}
}

/// The output of a future that never waits.
fn at_once<T>(future: impl Future<Output = T>) -> T {
    match std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => output,
        Poll::Pending => unreachable!("nothing in memory waits"),
    }
}
