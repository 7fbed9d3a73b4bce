//! The catalog: one shared model that all API servers use, and the connections to it.
//!
//! A request travels to the catalog, is carried out as one transaction at one instant, and its answer travels back.
//! Several things can go wrong:
//!
//! | fault                  | what the API server sees    | what happens to the request                                  |
//! |------------------------|-----------------------------|--------------------------------------------------------------|
//! | down                   | unavailable                 | it is never carried out                                      |
//! | breaks off, failover   | unknown                     | done before or after the API server gets the error, or never |
//! | slow, or out of reach  | unknown, after [`PATIENCE`] | it may be done whenever it arrives                           |
//! | set back               | unknown                     | everything since the backup is undone                        |
//!
//! A failover or a restore begins a new generation. A request that was meant for an earlier one is handed back.
//!
//! The catalog keeps everything that it has answered, whatever happens to it, unless a backup is restored
//! (`lode_core::catalog`, "the contract").

mod facts;
mod ways;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lode_core::base::id::{Incarnation, OperationId};
use lode_core::base::name::ObjectName;
use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::interface::{
    self, Answer, BlobAnswer, BlobRequest, BucketRequest, GarbageRequest, VersionRequest,
};
use lode_core::catalog::model::Catalog;
use lode_core::catalog::{CatalogFailure, HeldBlob};
use lode_core::object::{BlobId, Bucket, Description};
use lode_core::redundancy::erasure::Settings;

use super::World;
use super::ending::recovered::Snapshot;
use super::exchange::Party;
use super::forms::{Place, Retirement};
use super::window::Window;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::{NameId, SHARD_SHIFT};
use crate::plan::{CatalogSetup, Plan};

/// How long an API server waits for the catalog. Same as `REQUEST_LIMIT` of
/// `core/src/catalog/postgres/retry.rs`.
pub(crate) const PATIENCE: Duration = Duration::from_secs(6);

/// A request may still be carried out this long after its API server got an error for the broken connection. This is
/// the time limit of the catalog for one statement (`STATEMENT_LIMIT_MS` in `runtime-smol/src/catalog/postgres/limits.rs`).
const LATEST_US: u64 = 3_000_000;

/// The time that the catalog's clock shows at the beginning of a run. It is far from both ends of the time range, so
/// that faults can set the clock back and forth.
const BEGINNING: WallTime = WallTime::from_millis(1_764_000_000_000);

/// The catalog of a cluster, and all requests to it that are in progress.
#[derive(Debug)]
pub(crate) struct CatalogNode {
    pub(super) model: Catalog,
    /// How often the catalog has failed over or was restored.
    generation: u64,
    /// The generation with which it has replaced another catalog.
    first_generation: u64,
    /// The last backup.
    pub(super) backup: Option<Catalog>,
    /// How many more commits come before the snapshot for the check of recoveries, and that snapshot.
    snapshot: (u64, Option<Snapshot>),
    /// Blobs that were garbage until a backup was restored in which they belong to versions. Requests to remove them may
    /// still be under way.
    pub(crate) revived: BTreeSet<BlobId>,
    setup: CatalogSetup,
    wall_offset_us: i64,
    requests: Window<Request>,
    next_request: u64,
    /// The ids of the blobs, and their names.
    blobs: BTreeMap<BlobId, NameId>,
    blob_names: BTreeMap<NameId, ObjectName>,
    /// The shards of each blob that were ever sent to a data server.
    shards: BTreeMap<NameId, BTreeSet<NameId>>,
    /// The settings of redundancy, each with the time from which it held.
    pub(crate) settings: Vec<(Instant, Settings)>,
    /// For each retired copy or shard, the repair that last retired it.
    pub(crate) retirements: BTreeMap<Place, Retirement>,
    /// The parity shards from which a recoding has got their blob.
    pub(crate) decoded: BTreeSet<Place>,
    committed: BTreeSet<BlobId>,
    /// The description stored with each blob.
    descriptions: BTreeMap<NameId, Description>,
    /// The repair claims, by blob and API server.
    pub(crate) claims: BTreeMap<(BlobId, Incarnation), Claim>,
}

/// A claim to repair a blob, which the catalog has granted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim {
    /// The time in the world's clock since which the claimant has held the claim without interruption.
    pub(crate) since: Instant,
    until: WallTime,
    released: bool,
}

impl Claim {
    /// Whether the claim still excludes other servers at this time of the catalog's clock.
    pub(crate) fn lasts(self, now: WallTime) -> bool {
        !self.released && self.until > now
    }
}

/// A request in progress.
#[derive(Debug)]
struct Request {
    asker: Party,
    ask: Waiter,
    what: interface::Request,
    /// The generation of the catalog that the request is meant for.
    generation: u64,
    began: Instant,
    stage: Stage,
    /// Whether the API server has got the outcome, or will get it.
    told: bool,
    /// What will happen to the request when the connection breaks, if it is going to break.
    breaks_off: Option<Doing>,
    /// Whether the connection broke. The answer is then lost.
    broken: bool,
    /// Whether the request will still be carried out, no matter what its API server was told.
    acts_later: bool,
}

/// Who waits for the answer to a request.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Waiter {
    Machine(OperationId),
    /// This step of an S3 handler.
    Handler(u64),
}

/// The progress of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Travelling,
    Working,
    Done,
}

/// When a request whose connection broke is carried out: before the error, after it, or never.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Doing {
    Before,
    After,
    Never,
}

/// The steps of a request.
#[derive(Debug)]
pub(crate) enum CatalogStep {
    /// The request reaches the catalog.
    Arrives,
    /// The catalog carries out the request.
    Acts,
    /// The catalog carries out a request whose connection has already broken.
    ActsLate,
    /// The answer reaches the API server.
    Answers(Box<Result<Answer, CatalogFailure>>),
    /// The request times out at the API server.
    GivenUp,
}

impl CatalogNode {
    pub(crate) fn from_plan(plan: &Plan) -> Option<Self> {
        let setup = plan.cluster.catalog?;
        let mut model = Catalog::new();
        let bucket = interface::Request::Bucket(BucketRequest::CreateOrUpdate {
            bucket: Bucket::objects(),
            retention: setup.retention(),
        });
        model.execute(BEGINNING, &bucket);
        if !super::s3::keys(plan).is_empty() {
            for bucket in crate::history::s3_log::BUCKETS.map(super::s3::parsed) {
                model.execute(BEGINNING, &interface::Request::Bucket(BucketRequest::Create { bucket }));
            }
        }
        Some(Self {
            model,
            generation: 0,
            first_generation: 0,
            backup: None,
            snapshot: (1 + plan.seed % 23, None),
            revived: BTreeSet::new(),
            setup,
            wall_offset_us: 0,
            requests: Window::default(),
            next_request: 0,
            blobs: BTreeMap::new(),
            blob_names: BTreeMap::new(),
            shards: BTreeMap::new(),
            settings: vec![(Instant::START, Settings::default())],
            retirements: BTreeMap::new(),
            decoded: BTreeSet::new(),
            committed: BTreeSet::new(),
            descriptions: BTreeMap::new(),
            claims: BTreeMap::new(),
        })
    }

    pub(super) const fn take_snapshot(&mut self) -> Option<Snapshot> {
        self.snapshot.1.take()
    }

    /// Nothing that was sent so far reaches the catalog that now takes the place of this one.
    pub(super) const fn is_replaced(&mut self) {
        self.first_generation = self.generation;
    }

    /// Goes on with a recovered catalog. Earlier backups do not belong to it.
    pub(super) fn go_on_with(&mut self, recovered: Catalog) {
        (self.model, self.backup, self.snapshot) = (recovered, None, (2, None));
        self.claims.values_mut().for_each(|claim| claim.released = true);
    }

    pub(crate) const fn setup(&self) -> CatalogSetup {
        self.setup
    }

    /// Whether any request is in progress.
    pub(crate) fn is_busy(&self) -> bool {
        !self.requests.is_empty()
    }

    /// The API server of each request in progress, and the time at which the request began.
    pub(crate) fn asked_at(&self) -> impl Iterator<Item = (Node, Instant)> {
        self.requests.iter().map(|(_, request)| (request.asker.node, request.began))
    }

    pub(crate) fn set_clock(&mut self, by_us: i64) {
        self.wall_offset_us = self.wall_offset_us.saturating_add(by_us);
    }

    /// The API server that sent the request.
    pub(crate) fn asker(&self, request: u64) -> Option<Party> {
        self.requests.get(request).map(|request| request.asker)
    }
}

impl World<'_> {
    pub(crate) fn has_catalog(&self) -> bool {
        self.catalog.is_some()
    }

    /// Whether a backup was restored.
    pub(crate) fn is_set_back(&self) -> bool {
        self.history.catalog.as_ref().is_some_and(|catalogued| catalogued.set_back.is_some())
    }

    /// The id of a blob or a shard. One that has none yet gets a new one.
    pub(crate) fn blob_id(&mut self, blob: BlobId) -> NameId {
        let (whole, shard) = blob.split_shard();
        let of_shard = shard.map(|_| self.blob_id(whole).with(shard));
        let Some(catalog) = &mut self.catalog else { return NameId(u32::MAX) };
        let next = u32::try_from(catalog.blob_names.len()).unwrap_or(u32::MAX - NameId::FIRST_BLOB.0);
        *catalog.blobs.entry(blob).or_insert_with(|| {
            assert!(NameId::FIRST_BLOB.0 + next < 1 << SHARD_SHIFT, "a run has fewer than a million blobs");
            let name = of_shard.unwrap_or(NameId(NameId::FIRST_BLOB.0 + next));
            catalog.blob_names.insert(name, blob.name());
            name
        })
    }

    /// The id of the blob with this name, if it has one.
    pub(crate) fn known_blob(&self, name: &ObjectName) -> Option<NameId> {
        let blob = BlobId::of_name(name)?;
        self.catalog.as_ref()?.blobs.get(&blob).copied()
    }

    pub(crate) fn blob_name(&self, blob: NameId) -> Option<&ObjectName> {
        self.catalog.as_ref()?.blob_names.get(&blob)
    }

    /// The names of all shards that were ever made of this blob.
    pub(crate) fn shards_of(&self, blob: NameId) -> impl Iterator<Item = NameId> {
        self.catalog.iter().filter_map(move |catalog| catalog.shards.get(&blob)).flatten().copied()
    }

    /// The description of the blob, if the name belongs to one.
    pub(crate) fn description_of(&self, name: NameId) -> Option<Description> {
        self.catalog.as_ref()?.descriptions.get(&name).cloned()
    }

    pub(crate) fn describe(&mut self, name: NameId, description: Description) {
        if let Some(catalog) = &mut self.catalog {
            catalog.descriptions.insert(name, description);
            if name.shard().is_some() {
                catalog.shards.entry(name.whole()).or_default().insert(name);
            }
        }
    }

    /// The time that the catalog's clock shows.
    pub(crate) fn catalog_wall(&self) -> WallTime {
        wall_time(self.wall_with(self.catalog.as_ref().map_or(0, |catalog| catalog.wall_offset_us)))
    }

    /// Carries out a request at this instant. `None` if the catalog fails at it.
    fn catalog_acts(&mut self, what: &interface::Request) -> Option<Answer> {
        if self.recoveries.is_lost() {
            return self.ask_empty_catalog(what);
        }
        if self.meets_damage(what) {
            return None;
        }
        let before = matches!(what, interface::Request::Garbage(GarbageRequest::ExpireTombstones { .. }))
            .then(|| self.kept_blobs());
        let answer = self.look_into_catalog(what)?;
        let what = what.without_cause();
        self.follow_history(what, &answer);
        self.follow_import(Some(what));
        self.note_transaction(what, &answer);
        // Undo windows hold a bucket's earlier redundancy.
        if matches!(what, interface::Request::Bucket(BucketRequest::SetSetting { .. } | BucketRequest::Delete { .. }))
            || what.as_history().is_some()
        {
            self.note_settings();
            self.check_held_redundancy();
        }
        for held in before.unwrap_or_default() {
            if self.kept_after(held.record.blob.before(), 1).first() != Some(&held) {
                self.hit(Point::S3TombstoneExpired);
                self.recoveries.expired.insert(held.path.clone(), held.record.written);
                let snapshot = self.catalog.as_mut().and_then(|catalog| catalog.snapshot.1.as_mut());
                snapshot.map(|snapshot| snapshot.outlived.insert(held.path));
            }
        }
        Some(answer)
    }

    pub(crate) fn catalog_is_backed_up(&mut self) {
        if let Some(catalog) = &mut self.catalog {
            catalog.backup = Some(catalog.model.clone());
        }
    }

    /// Restores the backup. Everything that was committed since then exists only on data servers.
    pub(crate) fn catalog_is_set_back(&mut self) {
        self.catalog_fails_over();
        let before: BTreeSet<BlobId> = self.kept_blobs().iter().map(|held| held.record.blob).collect();
        let Some(catalog) = &mut self.catalog else { return };
        let Some(backup) = &catalog.backup else { return };
        catalog.model = backup.clone();
        catalog.claims.values_mut().for_each(|claim| claim.released = true);
        self.note_settings();
        self.forget_history();
        self.follow_import(None);
        let after: BTreeSet<BlobId> = self.kept_blobs().iter().map(|held| held.record.blob).collect();
        let lost = before.difference(&after).count();
        if let Some(catalog) = &mut self.catalog {
            catalog.revived.extend(after.difference(&before));
        }
        if lost > 0 {
            self.hit(Point::FaultCatalogSetBack);
        }
        self.mark(Node::Catalog, MarkKind::Version, || format!("a backup is restored that lacks {lost} blobs"));
        let at = self.now;
        if let Some(catalogued) = &mut self.history.catalog {
            catalogued.set_back.get_or_insert(at);
        }
    }

    fn take_snapshot_if_due(&mut self, what: &interface::Request) {
        let Some(catalog) =
            self.catalog.as_mut().filter(|_| matches!(what, interface::Request::Version(VersionRequest::Commit(_))))
        else {
            return;
        };
        let left = catalog.snapshot.0;
        catalog.snapshot.0 = left.saturating_sub(1);
        if left == 1 {
            let (model, (copies, batches)) = (catalog.model.clone(), self.disks_for_recovery());
            let snapshot = Snapshot { catalog: model, copies, batches, outlived: BTreeSet::new() };
            self.catalog.as_mut().map(|catalog| catalog.snapshot.1.insert(snapshot));
        }
    }

    /// The answer of the catalog, without any record of the request.
    pub(crate) fn look_into_catalog(&mut self, what: &interface::Request) -> Option<Answer> {
        let wall = self.catalog_wall();
        self.catalog.as_mut().map(|catalog| catalog.model.execute(wall, what))
    }

    /// The blobs that belong to versions, with their entries in the catalog.
    pub(crate) fn kept_blobs(&mut self) -> Vec<HeldBlob> {
        self.kept_after(None, usize::MAX)
    }

    /// The entry of this blob, if it belongs to a version.
    pub(crate) fn kept_blob(&mut self, name: NameId) -> Option<HeldBlob> {
        let blob = BlobId::of_name(self.blob_name(name)?)?;
        self.kept_after(blob.before(), 1).into_iter().find(|held| held.record.blob == blob)
    }

    fn kept_after(&mut self, after: Option<BlobId>, limit: usize) -> Vec<HeldBlob> {
        let Some(Answer::Blob(BlobAnswer::Listed(mut blobs))) =
            self.look_into_catalog(&interface::Request::Blob(BlobRequest::List { on: None, after, limit }))
        else {
            return Vec::new();
        };
        if let Some(damaged) = self.recoveries.damaged.as_ref().filter(|damaged| Some(damaged.record.blob) > after)
            && let Err(at) = blobs.binary_search_by_key(&damaged.record.blob, |held| held.record.blob)
        {
            blobs.insert(at, damaged.clone());
        }
        blobs
    }
}

/// The time on a clock that is `wall_us` microseconds after the time at which every run begins.
pub(crate) fn wall_time(wall_us: i64) -> WallTime {
    let millis = i64::try_from(BEGINNING.as_millis()).unwrap_or(i64::MAX).saturating_add(wall_us / 1000);
    WallTime::from_millis(u64::try_from(millis).unwrap_or(0))
}
