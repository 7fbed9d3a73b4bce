//! Catalogs that are lost, restored or damaged, and the recovery after which the servers go on.
//!
//! | checker | the rule |
//! |---|---|
//! | `recovery_is_whole` | each key follows the [rule]; all buckets, settings, open uploads, access keys and users are as they were, except for changes with an unknown outcome |
//! | `damage_is_real` | a server tells only of damage that the catalog has |
//!
//! [`exemptions`] has the limits. What a recovery changes is recorded for the checkers of the history.

pub(super) mod content;
mod driver;
mod exemptions;
mod ids;
mod judge;
mod ledger;
mod rule;

use std::collections::{BTreeMap, BTreeSet};

use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::changes::{Subject, Watched};
use lode_core::catalog::interface::{
    Answer, BucketRequest, RecoveryRequest, Request, TaskRequest, VersionAnswer, VersionRequest,
};
use lode_core::catalog::model::Catalog;
use lode_core::catalog::profile::Effect;
use lode_core::catalog::rebuild::FoundCopy;
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::{HeldBlob, State, VersionRecord, query};
use lode_core::object::{BlobId, Bucket, Described, Description, ObjectPath};

use self::content::Content;
use self::exemptions::{Exempt, Exemption};
use self::ledger::Ledger;
use super::exchange::Ask;
use super::process::End;
use super::{World, content_of};
use crate::base::chance::Purpose;
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::s3_log::{BUCKETS, Scope};
use crate::history::{Committed, Gone, NameId, Recovered};
use crate::plan::CatalogLoss;

#[derive(Debug, Default)]
pub(crate) struct Recoveries {
    /// What the API servers ask while the catalog is lost. The checkers still look into the real one.
    empty: Option<Catalog>,
    /// Whether it has taken a change while an API server could not check it. The root key may do that.
    has_unchecked_change: bool,
    /// The version about which the catalog is wrong.
    pub(super) damaged: Option<HeldBlob>,
    ever_damaged: BTreeSet<BlobId>,
    /// How often the servers have gone on after a recovery.
    count: u64,
    /// When the last fault has ended.
    pub(super) disturbed: Option<Instant>,
    /// How often a recovery could have been checked.
    occasions: u64,
    ledger: Ledger,
    ids: ids::Ids,
    /// What the log lacked when a catalog was lost. A batch that was on its way, or an old disk, may still tell it.
    pub(super) unlogged: Vec<Subject>,
    /// The blobs of runs that the last recovery did not find on any disk. They look like those of another store.
    pub(super) foreign: BTreeSet<NameId>,
    /// The damaged copies and shards that a recovery has left out. Their data servers do not know of the damage, so the catalog
    /// may list them again.
    pub(super) left_out: BTreeSet<(Node, NameId)>,
    /// The copies that a run of a data server has begun to remove.
    pub(super) removals: BTreeSet<(Node, u32, NameId)>,
    /// The blobs of which a copy was removed while a disk was full.
    pub(super) freed_for_space: BTreeSet<NameId>,
    /// The removed blobs that a recovery has brought back, with the exemption that allowed it.
    brought_back: BTreeMap<NameId, Exemption>,
    /// The time of the last expired tombstone of each key.
    pub(super) expired: BTreeMap<ObjectPath, WallTime>,
    /// What was exempt in the recoveries that the servers went on with.
    exempt: Exempt,
    /// The objects of the plain interface that a recovery has changed.
    pub(super) changed: Vec<Recovered>,
    /// Whether a recovery has lacked a version, a part or a batch of the log.
    pub(super) has_lacked_blobs: bool,
    /// What the operator has last said about a pause of rebalancing. Only the catalog keeps that.
    pub(super) pause: Option<bool>,
}

/// What a recovery reads.
pub(super) struct Disks {
    pub(super) copies: Vec<FoundCopy>,
    pub(super) batches: BTreeMap<BlobId, Vec<u8>>,
    /// The data server whose disk is lost with the catalog.
    lost: Option<Node>,
}

impl Disks {
    fn of_blob(&self, blob: BlobId) -> impl Iterator<Item = &FoundCopy> {
        self.copies.iter().filter(move |copy| copy.blob.split_shard().0 == blob)
    }

    /// Keeps only these copies, and the batches among them.
    fn retain(&mut self, is_kept: impl Fn(&FoundCopy) -> bool) {
        self.copies.retain(is_kept);
        self.batches.retain(|blob, _| self.copies.iter().any(|copy| copy.blob == *blob));
    }
}

/// The truth with which a recovery is compared.
pub(super) struct Truth {
    pub(super) real: Content,
    pub(super) exempt: Exempt,
}

impl Recoveries {
    pub(super) const fn is_lost(&self) -> bool {
        self.empty.is_some()
    }
}

/// Whether an undo window keeps the version with this blob.
fn keeps(catalog: &mut Catalog, blob: BlobId) -> bool {
    let (request, reader) = query::history::find_kept(vec![blob]).into_parts();
    matches!(reader.read(catalog.execute(WallTime::EPOCH, &request)), Ok(Ok(kept)) if !kept.is_empty())
}

impl World<'_> {
    pub(super) fn can_recover(&self) -> bool {
        self.is_kept_up() && self.exemption_of_run().is_none()
    }

    pub(super) fn catalog_is_lost(&mut self) {
        if self.can_recover() && !self.recoveries.is_lost() {
            self.replace_catalog();
            let (mut empty, id) = (Catalog::new(), CatalogId::new(1 + self.recoveries.count));
            empty.execute(self.catalog_wall(), &Request::Recovery(RecoveryRequest::Renew { id }));
            self.recoveries.empty = Some(empty);
        }
    }

    fn replace_catalog(&mut self) {
        self.catalog_fails_over();
        self.catalog.iter_mut().for_each(super::catalog::CatalogNode::is_replaced);
    }

    /// A data server without blobs does not show that the catalog is lost, and API servers would begin a new store. Then the
    /// operator keeps the empty catalog from them.
    pub(super) fn ask_empty_catalog(&mut self, what: &Request) -> Option<Answer> {
        if self.datas.iter().any(|data| data.disk.blobs.is_empty()) {
            return None;
        }
        self.hit(InnerPoint::FaultCatalogLost);
        let mut machines = (1..=self.plan.cluster.apis).filter_map(|api| self.api(Node::Api(api))?.machine.as_ref());
        let is_hindered = self.faults.len() > 1 || machines.any(|machine| machine.membership().is_empty());
        self.recoveries.has_unchecked_change |= is_hindered && Watched::new(what).is_some();
        let now = self.catalog_wall();
        Some(self.recoveries.empty.as_mut()?.execute(now, what))
    }

    pub(super) fn catalog_is_damaged(&mut self) {
        let kept = self.kept_blobs();
        let is_fit = self.can_recover() && self.recoveries.damaged.is_none();
        let chance = self.chance.stream(Node::Catalog, Purpose::Damage);
        let (in_index, chosen) = (chance.u8(0..3) > 0, chance.choice(kept).filter(|_| is_fit));
        let (Some(held), Some(catalog)) = (chosen, &mut self.catalog) else { return };
        let blob = held.record.blob;
        if in_index {
            catalog.model.damage_index(blob)
        } else {
            catalog.model.damage_garbage(blob)
        }
        self.hit(if in_index { InnerPoint::FaultCatalogIndexDamaged } else { InnerPoint::FaultCatalogGarbageDamaged });
        self.mark(Node::Catalog, MarkKind::Version, || format!("the entry of {blob} is damaged"));
        self.recoveries.ever_damaged.insert(blob);
        self.recoveries.damaged = Some(held);
    }

    /// Whether this request would remove or move the damaged version. A database fails when it misses a row in an index.
    pub(super) fn meets_damage(&self, what: &Request) -> bool {
        let (Some(HeldBlob { path, record, .. }), Some(catalog)) = (&self.recoveries.damaged, &self.catalog) else {
            return false;
        };
        if what.profile().effect == Effect::Reads {
            return false;
        }
        let (mut trial, now) = (catalog.model.clone(), self.catalog_wall());
        let was_kept = keeps(&mut trial, record.blob);
        trial.execute(now, what);
        if was_kept {
            return !keeps(&mut trial, record.blob);
        }
        let read = trial.execute(
            now,
            &Request::Version(VersionRequest::Read { path: path.clone(), version: Some(record.version) }),
        );
        !matches!(read, Answer::Version(VersionAnswer::Found(Some(found))) if found.record == *record)
    }

    pub(super) fn watch_damage(&mut self, node: Node) {
        let Some(how) = self.api(node).and_then(|api| api.machine.as_ref()?.catalog_damage()) else { return };
        if self.recoveries.ever_damaged.iter().any(|blob| how.contains(&blob.to_string())) {
            self.hit(InnerPoint::CheckedDamage);
        } else {
            self.violated("damage_is_real", node, format!("it says that the catalog is damaged: {how}"));
        }
    }

    /// The operator recovers the catalog, and the servers go on with it.
    pub(super) fn operator_recovers(&mut self, loss: CatalogLoss) {
        let backup = self
            .catalog
            .as_ref()
            .and_then(|catalog| catalog.backup.clone())
            .filter(|_| loss == CatalogLoss::LatestCommits);
        let was_lost = self.recoveries.is_lost();
        if !was_lost && !self.can_recover() {
            return;
        }
        if !was_lost {
            self.replace_catalog();
        }
        // All API servers are stopped for another catalog. Beside a lost one they keep running, unless they still work for a
        // client from before: a real recovery takes longer than that.
        let is_stopped = |node: &Node| {
            let machine = self.api(*node).and_then(|api| api.machine.as_ref());
            machine
                .is_some_and(|machine| !was_lost || machine.requests_under_way() + machine.late_copies_under_way() > 0)
        };
        let stopped: Vec<Node> = (1..=self.plan.cluster.apis).map(Node::Api).filter(is_stopped).collect();
        stopped.iter().for_each(|node| self.ends(*node, End::Killed));
        let mut disks = self.read_disks(None);
        // A real recovery takes time, so a removal that has begun ends before it.
        disks.retain(|copy| !self.is_being_removed(copy));
        let mut truth = self.truth(&disks);
        if backup.is_some() {
            truth.exempt.add_expired(self.recoveries.expired.keys().cloned().collect());
        }
        let catalog = self.recoveries.empty.take().or(backup).unwrap_or_default();
        if std::mem::take(&mut self.recoveries.has_unchecked_change) {
            let marked = Content::from_catalog(catalog.clone(), self.catalog_wall()).marked;
            truth.real.marked.extend(marked.into_iter().filter(Subject::is_setting));
        }
        if let Some(recovered) =
            self.check_recovered("recovery_is_whole", "the operator's recovery", catalog, &disks, &truth)
        {
            let runs: BTreeSet<_> = disks.copies.iter().map(|copy| copy.blob.uploader()).collect();
            let all = self.history.catalog.iter().flat_map(|catalogued| &catalogued.blobs).map(|(name, _)| *name);
            let run_of = |name: &NameId| Some(BlobId::of_name(self.blob_name(*name)?)?.uploader());
            self.recoveries.foreign = all.filter(|name| run_of(name).is_some_and(|run| !runs.contains(&run))).collect();
            self.go_on_with(recovered, &disks, &truth);
        }
        stopped.into_iter().for_each(|node| self.starts(node));
    }

    fn is_being_removed(&self, copy: &FoundCopy) -> bool {
        let (node, Some(name)) = (self.owner_of(&copy.on), self.known_blob(&copy.blob.name())) else { return false };
        self.recoveries.removals.contains(&(node, self.process(node).run, name))
            || self.exchanges.iter().any(|(_, open)| {
                open.target == node && matches!(open.ask, Ask::Delete { name: asked } if asked == name)
            })
    }

    fn go_on_with(&mut self, mut recovered: Catalog, disks: &Disks, truth: &Truth) {
        let Truth { real, exempt } = truth;
        let (now, Some(catalog)) = (self.catalog_wall(), &mut self.catalog) else { return };
        let (back, retention) = (Content::from_catalog(recovered.clone(), now), catalog.setup().retention());
        // The log may have lacked these settings. The operator knows them.
        recovered
            .execute(now, &Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention }));
        if let Some(is_paused) = self.recoveries.pause {
            recovered.execute(now, &Request::Task(TaskRequest::PauseRebalancing(is_paused)));
        }
        catalog.go_on_with(recovered);
        self.note_settings();
        self.note_rot_left_out();
        self.mark(Node::Catalog, MarkKind::Version, || "the catalog is recovered".to_owned());
        self.hit(if self.recoveries.count == 0 {
            InnerPoint::CheckedGoingOn
        } else {
            InnerPoint::CheckedSecondRecovery
        });
        let brought_back = self.blobs_brought_back(truth, &back);
        let all = &mut self.recoveries;
        all.brought_back.extend(brought_back);
        all.count += 1;
        all.damaged = None;
        all.exempt = exempt.clone();
        all.unlogged = real.marked.iter().filter(|subject| !matches!(subject, Subject::Void(_))).cloned().collect();
        all.unlogged
            .extend(real.uploads.keys().filter(|id| !back.uploads.contains_key(id)).cloned().map(Subject::Upload));
        all.has_lacked_blobs |= !exempt.keys.is_empty();
        self.tell_s3_checkers(truth, &back);
        let unknown_times = self.unknown_times(truth, &back);
        let found = disks.copies.iter().map(|copy| &copy.description.path);
        let paths = self.recoveries.ledger.keys().chain(real.versions.keys()).chain(found);
        for path in paths.cloned().collect::<BTreeSet<_>>() {
            let (_, within_limit) = self.split_at_limit(&path, back.of_key(&path));
            self.recoveries.ledger.go_on_with(&path, within_limit);
            self.note_change(&path, real.of_key(&path), back.of_key(&path));
        }
        let knows_bucket = !exempt.is_log_destroyed && real.has_logged(&super::s3::parsed(BUCKETS[0]));
        let knows_targets = !exempt.is_log_destroyed && !real.has_lost_unlogged_target(&back);
        self.history_is_recovered(&unknown_times, knows_bucket, knows_targets);
        self.follow_import(None);
    }

    /// A recovery reads only sound copies and shards. So it has found the damage of each one that its catalog does not list.
    fn note_rot_left_out(&mut self) {
        for node in (1..=self.plan.cluster.datas).map(Node::Data) {
            let blobs = self.data(node).into_iter().flat_map(|data| data.disk.blobs.iter());
            let rotten: Vec<NameId> = blobs.filter(|(_, blob)| blob.rotten).map(|(name, _)| *name).collect();
            for name in rotten {
                let Some(held) = self.kept_blob(name.whole()) else { continue };
                if !self.places_of(held.record.blob, &held.holders).contains(&(node, name)) {
                    self.recoveries.left_out.insert((node, name));
                }
            }
        }
    }

    /// The rules of S3 hold across a recovery, except for what is exempt.
    fn tell_s3_checkers(&mut self, Truth { real, exempt }: &Truth, back: &Content) {
        let mut unjudged = Vec::new();
        for bucket in BUCKETS {
            // The buckets of the beginning were created by no client, so the log may lack them.
            let name = super::s3::parsed(bucket);
            if exempt.is_log_destroyed || real.is_unlogged_and_differs(&name, back) {
                unjudged.push(Scope::Bucket(bucket));
            }
        }
        let mut changed = Vec::new();
        for key in super::s3::keys(self.plan) {
            self.hit(InnerPoint::CheckedS3GoingOn);
            let path = super::s3::path_of(key);
            if exempt.keys.keys().any(|other| *other == path || real.is_part_for(other, &path)) {
                unjudged.push(Scope::Key(key));
            }
            if real.of_key(&path) != back.of_key(&path) {
                changed.push((key, self.now));
            }
        }
        let mut log = self.s3_log();
        log.recovered.extend(changed);
        for scope in unjudged {
            log.unjudged.entry(scope).or_insert(self.now);
        }
    }

    /// After a recovery the operator sets the limit of `objects` again. Returns the oldest versions, which that removes, and the rest.
    fn split_at_limit<'v>(
        &self,
        path: &ObjectPath,
        recovered: &'v [VersionRecord],
    ) -> (&'v [VersionRecord], &'v [VersionRecord]) {
        let catalog = self.catalog.as_ref().filter(|_| path.bucket == Bucket::objects());
        let is_removed = |later: &usize| catalog.is_some_and(|catalog| !catalog.setup().retention().keeps(*later));
        recovered.split_at((0..recovered.len()).filter(is_removed).count())
    }

    fn note_change(&mut self, path: &ObjectPath, real: &[VersionRecord], back: &[VersionRecord]) {
        let (at, name) = (self.now, self.name_of_key(&path.key));
        let undone = real.iter().filter(|record| back.iter().all(|other| other.blob != record.blob));
        let (surplus, _) = self.split_at_limit(path, back);
        for record in undone.chain(surplus) {
            let blob = self.blob_id(record.blob);
            self.history.catalog.iter_mut().for_each(|catalogued| catalogued.gone.push(Gone { at, blob }));
        }
        back.iter().for_each(|record| self.note_number(path, record.version, record.blob));
        let id = |record: &VersionRecord| (record.version, record.blob);
        let is_same = real.iter().map(id).eq(back.iter().map(id));
        if path.bucket != Bucket::objects() {
            return;
        }
        if !is_same {
            self.hit(InnerPoint::CheckedUndoneWrite);
        }
        let kept = back.iter().map(|record| {
            let content =
                if let State::Object(stored) = &record.state { content_of(stored.blob_checksum()) } else { None };
            Committed {
                at,
                name,
                version: record.version.number(),
                blob: self.blob_id(record.blob),
                content,
                holders: Vec::new(),
            }
        });
        let kept = kept.collect();
        self.recoveries.changed.push(Recovered { at, name, kept });
    }

    pub(super) fn read_disks(&self, lost: Option<Node>) -> Disks {
        let (copies, batches) = self.disks_for_recovery();
        let mut disks = Disks { copies, batches, lost };
        disks.retain(|copy| Some(self.owner_of(&copy.on)) != lost);
        disks
    }

    pub(super) fn truth(&self, disks: &Disks) -> Truth {
        let mut model = self.catalog.as_ref().map(|catalog| catalog.model.clone()).unwrap_or_default();
        let mut damaged = self.recoveries.damaged.clone();
        let kept = damaged.take_if(|held| keeps(&mut model, held.record.blob)).map(|held| (held.path, held.record));
        let mut real = Content::from_catalog(model, self.catalog_wall());
        real.kept.extend(kept.filter(|kept| !real.kept.contains(kept)));
        real.marked.retain(|subject| {
            !self.is_told_by_successor(subject) && !self.recoveries.ledger.is_of_displaced_tombstone(subject)
        });
        if let Some(HeldBlob { path, record, .. }) = damaged {
            let versions = real.versions.entry(path).or_default();
            if let Err(at) = versions.binary_search_by_key(&record.version, |other| other.version) {
                versions.insert(at, record);
            }
        }
        real.marked.extend(self.recoveries.unlogged.iter().cloned());
        let exempt = self.exempt(&real, disks);
        Truth { real, exempt }
    }

    /// The blobs that a recovery may need, because the log cannot be written and lacks why they are gone.
    pub(super) fn blobs_that_await_log(&mut self) -> Vec<NameId> {
        let unlogged = self.marked();
        if unlogged.is_empty() {
            return Vec::new();
        }
        let concerns = |subject: &Subject, Description { path, what }: &Description| {
            matches!(subject, Subject::Removal { path: of, .. } | Subject::Version { path: of, .. } if of == path)
                || matches!(subject, Subject::Sharing { path: of, .. } if of == path)
                || matches!(subject, Subject::Deletion { bucket, .. } if *bucket == path.bucket)
                || matches!(subject, Subject::Upload(id) if path.key.as_str().starts_with(id.as_str()))
                || matches!((subject, what), (Subject::Kept { .. }, Described::Tombstone))
        };
        let stored = self.datas.iter().flat_map(|data| data.disk.blobs.keys());
        let awaits = |name: &&NameId| {
            self.description_of(**name).is_some_and(|blob| unlogged.iter().any(|subject| concerns(subject, &blob)))
        };
        stored.filter(awaits).map(|name| name.whole()).collect()
    }

    /// A data server begins to remove a copy or a shard.
    pub(super) fn note_removal(&mut self, node: Node, name: NameId) {
        self.recoveries.removals.insert((node, self.process(node).run, name));
        let machines = self.apis.iter().filter_map(|api| api.machine.as_ref());
        let mut members = machines.flat_map(|machine| machine.membership().members());
        if members.any(|(_, member)| member.is_full()) {
            self.recoveries.freed_for_space.insert(name.whole());
        }
    }
}
