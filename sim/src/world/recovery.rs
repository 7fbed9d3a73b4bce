//! Catalogs that are lost, restored or damaged, and the recovery after which the servers go on.
//!
//! | checker | the rule |
//! |---|---|
//! | `recovery_is_whole` | a recovery gives all versions with their numbers, tags, locks and ACLs, all buckets with their settings, all open uploads and all access keys; and nothing else, but for its [doubts] and what is still marked for the log |
//! | `damage_is_real` | a server tells only of damage that the catalog has |
//!
//! What a recovery changes within these limits is recorded for the checkers of the history. Versions are ordered by time, so
//! nothing is promised if a clock was set.

pub(super) mod content;
mod doubts;
mod driver;
mod ids;

use std::collections::{BTreeMap, BTreeSet};

use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::changes::{Subject, Watched};
use lode_core::catalog::model::Catalog;
use lode_core::catalog::profile::Effect;
use lode_core::catalog::rebuild::FoundCopy;
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::upkeep::LeaseRequest;
use lode_core::catalog::{CatalogAnswer, CatalogRequest, HeldBlob, LockRequest, State, VersionRecord, query};
use lode_core::object::{BlobId, Bucket, ObjectPath, VersionLabel};

use self::content::Content;
use self::doubts::{DOUBT_LASTS, Doubts};
use super::exchange::Ask;
use super::process::End;
use super::{World, content_of};
use crate::base::chance::Purpose;
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::s3_log::BUCKETS;
use crate::history::survival::is_readable;
use crate::history::{Committed, Gone, NameId, Recovered};
use crate::plan::CatalogLoss;
use crate::plan::kind::Kind;

#[derive(Debug, Default)]
pub(crate) struct Recoveries {
    /// What the API servers ask while the catalog is lost. The checkers still look into the real one.
    empty: Option<Catalog>,
    /// Whether it has taken a change while an API server could not check it. The root key may do that.
    has_unchecked_change: bool,
    /// The version about which the catalog is wrong.
    pub(super) damaged: Option<HeldBlob>,
    ever_damaged: BTreeSet<BlobId>,
    /// How often the servers have gone on after a recovery, and when they last did.
    count: u64,
    last: Option<WallTime>,
    /// When the last fault has ended.
    pub(super) disturbed: Option<Instant>,
    has_checked_doubts: bool,
    ids: ids::Ids,
    /// What the log lacked when a catalog was lost. A batch that was on its way, or an old disk, may still tell it.
    pub(super) unlogged: Vec<Subject>,
    /// The blobs of runs that the last recovery did not find on any disk. They look like those of another store.
    pub(super) foreign: BTreeSet<NameId>,
    /// The copies that a run of a data server has begun to remove.
    pub(super) removals: BTreeSet<(Node, u32, NameId)>,
    /// The blobs that a recovery has found without a label.
    guessed: BTreeSet<BlobId>,
    /// The keys with a past that no disk tells: a tombstone has expired, or something was destroyed or not logged.
    pub(super) blurred: BTreeSet<ObjectPath>,
    /// The objects of the plain interface that a recovery has changed.
    pub(super) changed: Vec<Recovered>,
    /// When a recovery first changed what S3 shows.
    pub(super) changed_s3: Option<Instant>,
    /// Whether one has lacked a version, a part or a batch of the log.
    pub(super) has_lacked_blobs: bool,
    /// What the operator has last said about a pause of rebalancing. Only the catalog keeps that.
    pub(super) pause: Option<bool>,
}

/// What a recovery reads.
pub(super) struct Disks {
    pub(super) copies: Vec<FoundCopy>,
    pub(super) batches: BTreeMap<BlobId, Vec<u8>>,
}

/// The truth with which a recovery is compared.
pub(super) struct Truth {
    pub(super) real: Content,
    doubts: Doubts,
}

impl Truth {
    pub(super) fn leave_out(&mut self, keys: BTreeSet<ObjectPath>) {
        self.doubts.keys.extend(keys);
    }
}

impl Recoveries {
    pub(super) const fn is_lost(&self) -> bool {
        self.empty.is_some()
    }
}

/// Whether an undo window keeps the version with this blob.
fn keeps(catalog: &mut Catalog, blob: BlobId) -> bool {
    let (request, answer) = query::history::find_kept(vec![blob]).split();
    matches!(answer.of(catalog.answer(WallTime::EPOCH, &request)), Ok(Ok(kept)) if !kept.is_empty())
}

impl World<'_> {
    pub(super) fn can_recover(&self) -> bool {
        let sets_clock = self.plan.faults.iter().any(|fault| fault.kind.kind() == Kind::WallClockStep);
        self.is_kept_up() && !sets_clock && !self.is_set_back() && self.twins.is_empty()
    }

    pub(super) fn catalog_is_lost(&mut self) {
        if self.can_recover() && !self.recoveries.is_lost() {
            self.replace_catalog();
            let (mut empty, id) = (Catalog::new(), CatalogId::new(1 + self.recoveries.count));
            empty.answer(self.catalog_wall(), &CatalogRequest::Renew { id });
            self.recoveries.empty = Some(empty);
        }
    }

    fn replace_catalog(&mut self) {
        self.catalog_fails_over();
        self.catalog.iter_mut().for_each(super::catalog::CatalogNode::is_replaced);
    }

    /// A data server without blobs does not show that the catalog is lost, and API servers would begin a new store. Then the
    /// operator keeps the empty catalog from them.
    pub(super) fn ask_empty_catalog(&mut self, what: &CatalogRequest) -> Option<CatalogAnswer> {
        if self.datas.iter().any(|data| data.disk.blobs.is_empty()) {
            return None;
        }
        self.hit(InnerPoint::FaultCatalogLost);
        let mut machines = (1..=self.plan.cluster.apis).filter_map(|api| self.api(Node::Api(api))?.machine.as_ref());
        let is_hindered = self.faults.len() > 1 || machines.any(|machine| machine.membership().is_empty());
        self.recoveries.has_unchecked_change |= is_hindered && Watched::of(what).is_some();
        let now = self.catalog_wall();
        Some(self.recoveries.empty.as_mut()?.answer(now, what))
    }

    pub(super) fn catalog_is_damaged(&mut self) {
        let kept = self.kept_blobs();
        let is_fit = self.can_recover() && self.recoveries.damaged.is_none();
        let chance = self.chance.of(Node::Catalog, Purpose::Damage);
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
    pub(super) fn meets_damage(&self, what: &CatalogRequest) -> bool {
        let (Some(HeldBlob { path, record, .. }), Some(catalog)) = (&self.recoveries.damaged, &self.catalog) else {
            return false;
        };
        if what.profile().effect == Effect::Reads {
            return false;
        }
        let (mut trial, now) = (catalog.model.clone(), self.catalog_wall());
        let was_kept = keeps(&mut trial, record.blob);
        trial.answer(now, what);
        if was_kept {
            return !keeps(&mut trial, record.blob);
        }
        let read = trial.answer(now, &CatalogRequest::Read { path: path.clone(), version: Some(record.version) });
        !matches!(read, CatalogAnswer::Found(Some(found)) if found.record == *record)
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
        let (mut disks, mut truth) = self.truth();
        // A removal of garbage that has begun ends before the disk is read, too.
        let versions: BTreeSet<_> = truth.real.all().map(|(_, record)| record.blob).collect();
        disks.copies.retain(|copy| versions.contains(&copy.blob.split_shard().0) || !self.is_being_removed(copy));
        if backup.is_some() {
            truth.leave_out(self.recoveries.blurred.clone());
        }
        let catalog = self.recoveries.empty.take().or(backup).unwrap_or_default();
        if std::mem::take(&mut self.recoveries.has_unchecked_change) {
            let marked = Content::of(catalog.clone(), self.catalog_wall()).marked;
            truth.real.marked.extend(marked.into_iter().filter(Subject::is_setting));
        }
        if let Some(mut recovered) =
            self.check_recovered("recovery_is_whole", "the operator's recovery", catalog, &disks, &truth)
        {
            let runs: BTreeSet<_> = disks.copies.iter().map(|copy| copy.blob.uploader()).collect();
            let all = self.history.catalog.iter().flat_map(|catalogued| &catalogued.blobs).map(|(name, _)| *name);
            let run_of = |name: &NameId| Some(BlobId::of_name(self.blob_name(*name)?)?.uploader());
            self.recoveries.foreign = all.filter(|name| run_of(name).is_some_and(|run| !runs.contains(&run))).collect();
            self.repeat_removals(&mut recovered, &disks, &truth);
            self.go_on_with(recovered, &truth);
        }
        stopped.into_iter().for_each(|node| self.starts(node));
    }

    /// A removal that was not in the log yet may have taken the copies of a version in the backup. The recovery lists that, and
    /// the operator removes it.
    fn repeat_removals(&self, recovered: &mut Catalog, disks: &Disks, truth: &Truth) {
        for subject in &truth.real.marked {
            let Subject::Removal { path, blob, .. } = subject else { continue };
            let found = disks.copies.iter().filter(|copy| copy.blob.split_shard().0 == *blob);
            if is_readable(found.filter_map(|copy| self.known_blob(&copy.blob.name()))) {
                continue;
            }
            let back = Content::of(recovered.clone(), self.catalog_wall());
            if let Some(record) = back.of_key(path).iter().find(|record| record.blob == *blob) {
                let remove = LockRequest::Remove { path: path.clone(), version: record.version };
                recovered.answer(self.catalog_wall(), &CatalogRequest::Lock(remove));
            }
        }
    }

    fn is_being_removed(&self, copy: &FoundCopy) -> bool {
        let (node, Some(name)) = (self.owner_of(&copy.on), self.known_blob(&copy.blob.name())) else { return false };
        self.recoveries.removals.contains(&(node, self.process(node).run, name))
            || self.exchanges.iter().any(|(_, open)| {
                open.target == node && matches!(open.ask, Ask::Delete { name: asked } if asked == name)
            })
    }

    fn go_on_with(&mut self, mut recovered: Catalog, Truth { real, doubts }: &Truth) {
        let (now, Some(catalog)) = (self.catalog_wall(), &mut self.catalog) else { return };
        let (back, retention) = (Content::of(recovered.clone(), now), catalog.setup().retention());
        // The log may have lacked these settings. The operator knows them.
        recovered.answer(now, &CatalogRequest::SetBucket { bucket: Bucket::objects(), retention });
        if let Some(is_paused) = self.recoveries.pause {
            recovered.answer(now, &LeaseRequest::PauseRebalancing(is_paused).into());
        }
        catalog.go_on_with(recovered);
        self.note_settings();
        self.mark(Node::Catalog, MarkKind::Version, || "the catalog is recovered".to_owned());
        self.hit(if self.recoveries.count == 0 {
            InnerPoint::CheckedGoingOn
        } else {
            InnerPoint::CheckedSecondRecovery
        });
        let all = &mut self.recoveries;
        (all.count, all.last, all.damaged) = (all.count + 1, Some(now), None);
        all.guessed.extend(doubts.numbers.iter().chain(doubts.blobs.keys()));
        all.unlogged = real.marked.iter().filter(|subject| !matches!(subject, Subject::Void(_))).cloned().collect();
        all.unlogged
            .extend(real.uploads.keys().filter(|id| !back.uploads.contains_key(id)).cloned().map(Subject::Upload));
        all.has_lacked_blobs |= !doubts.keys.is_empty();
        all.blurred.extend(doubts.keys.iter().cloned());
        for subject in &real.marked {
            if let Subject::Removal { path, .. } = subject {
                all.blurred.insert(path.clone());
            }
        }
        if doubts.lacks_hidden || !real.is_same_through_s3(&back) {
            all.changed_s3.get_or_insert(self.now);
        } else if all.changed_s3.is_none() && !super::s3::keys(self.plan).is_empty() {
            self.hit(InnerPoint::CheckedS3GoingOn);
        }
        let paths = real.versions.keys().chain(back.versions.keys()).chain(&self.recoveries.blurred);
        for path in paths.cloned().collect::<BTreeSet<_>>() {
            self.note_change(&path, real.of_key(&path), back.of_key(&path));
        }
        let knows_bucket = !doubts.lacks_hidden && real.has_logged(&super::s3::parsed(BUCKETS[0]));
        let knows_targets = !doubts.lacks_hidden && !real.has_unlogged_target(&back);
        self.history_is_recovered(&|path| doubts.times(real, path), knows_bucket, knows_targets);
        self.follow_import(None);
    }

    fn note_change(&mut self, path: &ObjectPath, real: &[VersionRecord], back: &[VersionRecord]) {
        let (at, name) = (self.now, self.name_of_key(&path.key));
        for record in real.iter().filter(|record| back.iter().all(|other| other.blob != record.blob)) {
            let blob = self.blob_id(record.blob);
            self.history.catalog.iter_mut().for_each(|catalogued| catalogued.gone.push(Gone { at, blob }));
        }
        back.iter().for_each(|record| self.note_number(path, record.version, record.blob));
        let id = |record: &VersionRecord| (record.version, record.blob);
        let is_same = real.iter().map(id).eq(back.iter().map(id));
        if path.bucket != Bucket::objects() || (is_same && !self.recoveries.blurred.contains(path)) {
            return;
        }
        if !is_same {
            self.hit(InnerPoint::CheckedGuess);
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

    /// A label that was on its way during a recovery keeps the number that the lost catalog had given.
    pub(super) fn label_fits(&self, label: &VersionLabel, record: &VersionRecord) -> bool {
        (label.version, label.written) == (record.version, record.written)
            || self.recoveries.guessed.contains(&record.blob)
    }

    /// The first moment at which no blob may be in doubt any more. Later on, the sweep has removed them.
    pub(super) fn check_when_doubt_ends(&mut self) {
        let is_due = self.now >= super::at(self.plan.calm_at_us) + DOUBT_LASTS;
        if is_due && !std::mem::replace(&mut self.recoveries.has_checked_doubts, true) {
            self.check_lost_catalog("a catalog that is lost after a calm time", None);
        }
    }

    /// Checks what a recovery would give now. The `promised` version must keep its number, with or without a label.
    pub(super) fn check_lost_catalog(&mut self, case: &str, promised: Option<BlobId>) {
        if self.can_recover() {
            let (disks, mut truth) = self.truth();
            promised.iter().for_each(|blob| _ = truth.doubts.numbers.remove(blob));
            self.check_recovered("recovery_is_whole", case, Catalog::new(), &disks, &truth);
        }
    }

    pub(super) fn truth(&mut self) -> (Disks, Truth) {
        let mut model = self.catalog.as_ref().map(|catalog| catalog.model.clone()).unwrap_or_default();
        let mut damaged = self.recoveries.damaged.clone();
        let kept = damaged.take_if(|held| keeps(&mut model, held.record.blob)).map(|held| (held.path, held.record));
        let mut real = Content::of(model, self.catalog_wall());
        real.kept.extend(kept.filter(|kept| !real.kept.contains(kept)));
        real.marked.retain(|subject| !self.is_told_by_successor(subject));
        if let Some(HeldBlob { path, record, .. }) = damaged {
            let versions = real.versions.entry(path).or_default();
            if let Err(at) = versions.binary_search_by_key(&record.version, |other| other.version) {
                versions.insert(at, record);
            }
        }
        real.marked.extend(self.recoveries.unlogged.iter().cloned());
        let (copies, batches) = self.disks_for_recovery();
        let doubts = self.doubts(&real, &copies);
        (Disks { copies, batches }, Truth { real, doubts })
    }

    /// Recovers this catalog, and compares it. Only `recovery_is_whole` forbids further old versions.
    pub(super) fn check_recovered(
        &mut self,
        checker: &'static str,
        case: &str,
        catalog: Catalog,
        Disks { copies, batches }: &Disks,
        Truth { real, doubts }: &Truth,
    ) -> Option<Catalog> {
        let unlogged_backup = batches.is_empty().then(|| Content::of(catalog.clone(), self.catalog_wall()));
        let mut recovered = self.recover(catalog, copies, batches);
        let text = match &mut recovered {
            Ok(_) if doubts.lacks_hidden => None,
            Ok(recovered) => {
                let mut back = Content::of(recovered.clone(), self.catalog_wall());
                self.check_views(case, recovered, Some(&|path| doubts.times(real, path)));
                self.check_numbers(case, &back, doubts);
                unlogged_backup.iter().for_each(|backup| back.drop_spared(backup, real, copies));
                real.difference(&back, doubts, !batches.is_empty(), checker == "recovery_is_whole")
            }
            Err(error) => Some(error.to_string()),
        };
        text.into_iter().for_each(|text| {
            self.violated(checker, Node::Catalog, format!("{case}: {text}; in doubt: {:?}", doubts.blobs))
        });
        recovered.ok()
    }
}
