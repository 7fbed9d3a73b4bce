//! The core's recovery runs on the disks as they are at the end, and its catalog is compared with the real one.
//!
//! | checker | the rule |
//! |---|---|
//! | `recovery_is_whole` | a lost catalog, and a backup from the middle of the run, get all versions with their numbers, tags, locks and ACLs, all buckets with their settings, all open uploads and all access keys; and nothing else |
//! | `removed_stays_removed` | no key has another current version if a disk from the middle of the run is read, too |
//! | `acknowledged_is_logged` | without faults, no change of a client waits for the change log |
//!
//! Each recovery is interrupted once, and begun again. What is still marked for the log is left out.
//! A blob on the disks that is no version may come back as one
//! (`lode_core::catalog::rebuild`), so its key is left out. Versions are ordered by time, so nothing is promised if a clock was
//! set back. A disk that has failed takes no labels, so a version that is only on such disks may get another number.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use lode_core::address::ServerAddress;
use lode_core::catalog::changes::{self, ChangeRequest, Subject};
use lode_core::catalog::model::Catalog;
use lode_core::catalog::rebuild::FoundCopy;
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::{
    BlobId, Bucket, BucketSettings, CatalogAnswer, CatalogFailure, CatalogRequest, KeyAnswer, KeyRequest, ObjectPath,
    State, UploadQuery, UploadRecord, UploadRequest, VersionRecord,
};
use lode_core::recovery::{BoxFuture, Choices, Driver, Event, Options, Recovery, RecoveryError, SettingsSource};
use lode_core::s3::access::AccessKey;
use lode_core::s3::call::UploadId;
use lode_core::time::WallTime;
use lode_core::wire::DiskTrouble;

use crate::coverage::Point;
use crate::node::Node;
use crate::plan::kind::Kind;
use crate::world::World;
use crate::world::catalog::wall_time;
use crate::world::s3::{locked, unsealed};

/// How long a blob without a label is believed: longer than any run.
const BELIEVED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// The catalog and the disks in the middle of a run.
#[derive(Debug)]
pub(crate) struct Snapshot {
    pub(crate) catalog: Catalog,
    pub(crate) copies: Vec<FoundCopy>,
    pub(crate) batches: BTreeMap<BlobId, Vec<u8>>,
    /// The keys whose tombstones have expired since. For them, the snapshot is older than the manual allows.
    pub(crate) outlived: BTreeSet<ObjectPath>,
}

/// What clients can see of a catalog.
#[derive(Debug, Default)]
struct Content {
    versions: BTreeMap<ObjectPath, Vec<VersionRecord>>,
    buckets: BTreeMap<Bucket, BucketSettings>,
    keys: BTreeMap<String, bool>,
    uploads: BTreeMap<UploadId, UploadRecord>,
    marked: Vec<Subject>,
}

/// Recovers a catalog in memory.
struct InMemory<'a> {
    catalog: Mutex<Catalog>,
    now: WallTime,
    batches: &'a BTreeMap<BlobId, Vec<u8>>,
    lines: Mutex<BTreeMap<String, String>>,
    /// The catalog fails when this has counted down to 1.
    requests_left: AtomicU64,
}

impl World<'_> {
    pub(super) fn check_recovery(&mut self) {
        if self.plan.faults.iter().any(|fault| fault.kind.kind() == Kind::WallClockStep) {
            return;
        }
        let now = self.catalog_wall();
        let Some((mut real, snapshot)) = self.catalog.as_mut().map(|node| node.for_recovery()) else { return };
        let real = Content::of(&mut real, now);
        self.hit(Point::CheckedRebuild);
        self.check_marks(&real);

        let (copies, mut batches) = self.disks_for_recovery();
        let known: BTreeSet<BlobId> = real.versions.values().flatten().map(|record| record.blob).collect();
        let found: BTreeSet<BlobId> = copies.iter().map(whole_id).collect();
        let broken = self.broken_disks();
        let numbered = copies.iter().filter(|copy| copy.label.is_some() || !broken.contains(&copy.on));
        let numbered: BTreeSet<BlobId> = numbered.map(whole_id).collect();
        let is_sound = |records: &[VersionRecord]| records.iter().all(|record| numbered.contains(&record.blob));
        let mut doubtful: BTreeSet<ObjectPath> = copies
            .iter()
            .filter(|copy| !known.contains(&whole_id(copy)))
            .map(|copy| copy.description.path.clone())
            .collect();
        doubtful.extend(real.versions.iter().filter(|(_, records)| !is_sound(records)).map(|(path, _)| path.clone()));
        // A lost batch or part takes more with it, and a catalog that was set back has given up a part of the log.
        let hidden = real.versions.iter().filter(|(path, _)| path.bucket.is_hidden()).flat_map(|(_, records)| records);
        let has_log = hidden.clone().all(|record| found.contains(&record.blob)) && !self.is_set_back();
        if !has_log && (hidden.count() > 0 || !batches.is_empty()) {
            return;
        }

        let mut cases = vec![("recovery_is_whole", "a lost catalog", Catalog::new(), copies.clone())];
        let mut outlived = BTreeSet::new();
        if let Some(snapshot) = snapshot.filter(|_| !self.is_set_back()) {
            cases.push(("recovery_is_whole", "a backup", snapshot.catalog, copies.clone()));
            let earlier =
                snapshot.copies.into_iter().filter(|copy| copy.label.is_some() && !found.contains(&whole_id(copy)));
            let all = copies.iter().cloned().chain(earlier).collect();
            cases.push(("removed_stays_removed", "a lost catalog with an old disk", Catalog::new(), all));
            batches.extend(snapshot.batches);
            outlived = snapshot.outlived;
        }
        for (checker, case, catalog, copies) in cases {
            let text = match self.recover(catalog, &copies, &batches) {
                Ok(mut recovered) => {
                    let recovered = Content::of(&mut recovered, now);
                    real.difference(&recovered, &doubtful, !batches.is_empty(), checker == "recovery_is_whole")
                }
                Err(error) => Some(error.to_string()),
            };
            text.into_iter().for_each(|text| self.violated(checker, Node::Catalog, format!("{case}: {text}")));
            // All cases but the first use the snapshot.
            doubtful.append(&mut outlived);
        }
    }

    fn check_marks(&mut self, real: &Content) {
        let of_clients = real.marked.iter().find(|subject| self.s3_waits_for(subject));
        if let Some(subject) = of_clients.filter(|_| self.plan.faults.is_empty()) {
            self.violated("acknowledged_is_logged", Node::Catalog, format!("the log lacks `{subject}`"));
        }
    }

    /// All sound copies on the disks, and the contents of the batches among them.
    pub(crate) fn disks_for_recovery(&self) -> (Vec<FoundCopy>, BTreeMap<BlobId, Vec<u8>>) {
        let (copies, log) = (self.found_copies(), changes::path());
        let batches = copies.iter().filter(|copy| copy.description.path == log);
        let batches = batches.filter_map(|copy| Some((copy.blob, self.s3_content(copy.checksum)?))).collect();
        (copies, batches)
    }

    fn recover(
        &self,
        catalog: Catalog,
        copies: &[FoundCopy],
        batches: &BTreeMap<BlobId, Vec<u8>>,
    ) -> Result<Catalog, RecoveryError> {
        let requests_left = AtomicU64::new(2 + self.plan.seed % 61);
        let (now, lines) = (self.catalog_wall(), Mutex::default());
        let driver = InMemory { catalog: Mutex::new(catalog), now, batches, lines, requests_left };
        let mut options =
            Options::new((1..=self.plan.cluster.datas).map(|data| self.address_of(Node::Data(data))).collect());
        options.believed_for = BELIEVED_FOR;
        options.runs = copies.iter().map(|copy| copy.blob.uploader()).collect();
        let mut choices = Choices::default();
        // Only S3 clients make a server write the log here.
        choices.least_retention =
            self.catalog.as_ref().filter(|_| batches.is_empty()).map(|node| node.setup().retention());
        let attempt = || {
            locked(&driver.lines).clear();
            at_once(async {
                let mut recovery = Recovery::begin(&driver, options.clone()).await?;
                copies.iter().try_for_each(|copy| recovery.add(copy.clone()))?;
                recovery.survey(SettingsSource::Log).await?.mend(choices, CatalogId::new(u64::MAX)).await
            })
        };
        attempt().or_else(|_| attempt())?;
        let mut catalog = locked(&driver.catalog).clone();
        catalog.answer(now, &CatalogRequest::Clear { limit: usize::MAX });
        Ok(catalog)
    }

    /// The data servers that no longer write to their disks.
    fn broken_disks(&self) -> BTreeSet<ServerAddress> {
        let datas = (1..=self.plan.cluster.datas).map(Node::Data);
        let is_broken = |node: &Node| {
            let machine = self.data(*node).and_then(|data| data.machine.as_ref());
            machine.is_some_and(|machine| machine.disk_trouble() == Some(DiskTrouble::Broken))
        };
        datas.filter(is_broken).map(|node| self.address_of(node)).collect()
    }

    /// All sound copies on the disks, as `runtime-smol/src/rebuild/find.rs` reads them.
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

impl Content {
    fn of(catalog: &mut Catalog, now: WallTime) -> Self {
        let (mut content, mut ask) = (Self::default(), |request| catalog.answer(now, &request));
        if let CatalogAnswer::Blobs(mut all) = ask(CatalogRequest::Blobs { on: None, after: None, limit: usize::MAX }) {
            all.sort_by_key(|held| held.record.version);
            all.into_iter().for_each(|held| content.versions.entry(held.path).or_default().push(held.record));
        }
        if let CatalogAnswer::Buckets(buckets) = ask(CatalogRequest::Buckets) {
            for (bucket, _) in buckets.into_iter().filter(|(bucket, _)| !bucket.is_hidden()) {
                if let CatalogAnswer::Uploads(open) =
                    ask(UploadRequest::List(UploadQuery::new(bucket.clone(), "", usize::MAX)).into())
                {
                    content.uploads.extend(open.into_iter().map(|upload| (upload.id.clone(), upload)));
                }
                if let CatalogAnswer::BucketSettings(Some(settings)) =
                    ask(CatalogRequest::BucketConfiguration { bucket: bucket.clone() })
                {
                    content.buckets.insert(bucket, settings.with_size(None));
                }
            }
        }
        if let CatalogAnswer::AccessKeys(KeyAnswer::Keys(keys)) =
            ask(CatalogRequest::AccessKeys(KeyRequest::Read { only: None }))
        {
            content.keys = keys.into_iter().map(|key| (key.id.to_string(), key.is_enabled)).collect();
        }
        let marked = ChangeRequest::List { only_marked: true, after: None, limit: usize::MAX };
        if let CatalogAnswer::Changes(page) = ask(CatalogRequest::Changes(marked)) {
            content.marked = page.changes.into_iter().map(|change| change.subject).collect();
        }
        content
    }

    /// The first thing that the recovered catalog has wrong. Unless `is_exact`, it may have more old versions.
    fn difference(
        &self,
        recovered: &Self,
        doubtful: &BTreeSet<ObjectPath>,
        has_log: bool,
        is_exact: bool,
    ) -> Option<String> {
        let (mut buckets, mut paths, mut keys) = (BTreeSet::new(), doubtful.clone(), BTreeSet::new());
        let mut uploads = BTreeSet::new();
        for subject in self.marked.iter().cloned() {
            match subject {
                Subject::Bucket(bucket) | Subject::BucketField { bucket, .. } | Subject::Deletion { bucket, .. } => {
                    _ = buckets.insert(bucket)
                }
                Subject::Upload(id) => _ = uploads.insert(id),
                Subject::Version { path, .. }
                | Subject::VersionField { path, .. }
                | Subject::Removal { path, .. }
                | Subject::Sharing { path, .. } => _ = paths.insert(path),
                Subject::Key(id) => _ = keys.insert(id.to_string()),
                Subject::Void(_) | Subject::All => {}
                other => unreachable!("nobody has marked {other}"),
            }
        }
        for id in self.keys.keys().chain(recovered.keys.keys()).filter(|id| !keys.contains(*id)) {
            let (real, back) = (self.keys.get(id), recovered.keys.get(id));
            if real != back {
                return Some(format!("whether the key {id} is enabled is {back:?}, and not {real:?}"));
            }
        }
        for name in self.buckets.keys().chain(recovered.buckets.keys()).filter(|name| !buckets.contains(*name)) {
            let (real, back) = (self.buckets.get(name), recovered.buckets.get(name));
            let is_doubtful = real.is_none() && doubtful.iter().any(|path| path.bucket == *name);
            if real != back && !is_doubtful {
                return Some(format!("the bucket {name} is {back:?}, and not {real:?}"));
            }
        }
        let is_logged = |(id, upload): &(&UploadId, &UploadRecord)| {
            !uploads.contains(*id) && !buckets.contains(&upload.path.bucket)
        };
        for (id, upload) in self.uploads.iter().chain(&recovered.uploads).filter(is_logged) {
            let (real, back) = (self.uploads.get(id), recovered.uploads.get(id));
            if real != back {
                return Some(format!("the open upload to {} is {back:?}, and not {real:?}", upload.path));
            }
        }
        let is_settled = |path: &&ObjectPath| !(paths.contains(*path) || (has_log && buckets.contains(&path.bucket)));
        for path in self.versions.keys().chain(recovered.versions.keys()).filter(is_settled) {
            let [real, back] = [self, recovered].map(|of| of.versions.get(path).map(Vec::as_slice).unwrap_or_default());
            let current = |records: &[VersionRecord]| {
                records.last().filter(|record| record.state != State::Tombstone).map(|record| record.blob)
            };
            let has_all = real.iter().all(|record| back.iter().any(|other| is_same(record, other)));
            let has_more = back.iter().any(|record| !real.iter().any(|other| other.blob == record.blob));
            let is_right = has_all && current(real) == current(back) && !(is_exact && has_more);
            // Each catalog removes dead parts when it gets to them.
            if !is_right && !path.bucket.is_hidden() {
                return Some(format!("{path} has the versions {back:?}, and not {real:?}"));
            }
        }
        self.missing_piece(recovered)
    }

    /// A part that an object needs, and that the recovered catalog lacks.
    fn missing_piece(&self, recovered: &Self) -> Option<String> {
        let objects = recovered.versions.iter().filter(|(path, _)| !path.bucket.is_hidden()).flat_map(|(_, all)| all);
        let pieces = objects.filter_map(|record| match &record.state {
            State::Object(stored) => stored.metadata.properties().pieces(),
            State::Tombstone => None,
        });
        let uploads: BTreeSet<String> =
            pieces.flat_map(|pieces| pieces.uploads().to_vec()).map(|upload| format!("{}/", upload.as_str())).collect();
        let is_needed = |path: &&ObjectPath| uploads.iter().any(|upload| path.key.as_str().starts_with(upload));
        let missing = self.versions.keys().filter(is_needed).find(|path| !recovered.versions.contains_key(path))?;
        Some(format!("the part {missing} is missing"))
    }
}

/// The id under which the catalog knows a copy or a shard.
fn whole_id(copy: &FoundCopy) -> BlobId {
    copy.blob.split_shard().0
}

/// Whether clients see no difference.
fn is_same(real: &VersionRecord, back: &VersionRecord) -> bool {
    (real.blob, real.version, &real.state) == (back.blob, back.version, &back.state)
}

impl Driver for InMemory<'_> {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        let left = self.requests_left.load(Ordering::Relaxed);
        self.requests_left.store(left.saturating_sub(1), Ordering::Relaxed);
        let failure = CatalogFailure::Unavailable { reason: "the recovery is interrupted".to_owned() };
        let outcome = if left == 1 { Err(failure) } else { Ok(locked(&self.catalog).answer(self.now, &request)) };
        Box::pin(std::future::ready(outcome))
    }

    fn read(&self, blob: BlobId, _: Vec<ServerAddress>) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(std::future::ready(self.batches.get(&blob).cloned().ok_or_else(|| "nobody has stored it".to_owned())))
    }

    fn open(&self, sealed: &str) -> Option<AccessKey> {
        Some(unsealed(sealed))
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
