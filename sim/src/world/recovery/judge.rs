//! Recovers a catalog from the disks as they are, and compares it with the real one.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::model::Catalog;
use lode_core::object::ObjectPath;

use super::content::Content;
use super::exemptions::Exemption;
use super::ledger::is_same;
use super::rule::KeyHistory;
use super::{Disks, Truth};
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::world::World;

const END_OF_TIME: WallTime = WallTime::from_millis(u64::MAX);

/// A recovery takes as long as thousands of steps, so only one of so many occasions is used.
const SAMPLE_PERIOD: u64 = 8;

impl World<'_> {
    /// Checks what a recovery would give now.
    pub(in crate::world) fn check_lost_catalog(&mut self, case: &str) {
        self.check_loss(case, None);
    }

    /// The same at some of many occasions. Every other time, a disk is lost with the catalog.
    pub(in crate::world) fn sample_lost_catalog(&mut self, case: &str) {
        self.recoveries.occasions += 1;
        let occasion = self.plan.seed % 1000 + self.recoveries.occasions;
        if occasion.is_multiple_of(SAMPLE_PERIOD) {
            let mut disks = (1..=self.plan.cluster.datas).map(Node::Data).flat_map(|disk| [None, Some(disk)]).cycle();
            let lost = disks.nth(usize::try_from(occasion / SAMPLE_PERIOD).unwrap_or_default()).flatten();
            self.check_loss(case, lost);
        }
    }

    fn check_loss(&mut self, case: &str, lost: Option<Node>) {
        if !self.can_recover() {
            return;
        }
        let disks = self.read_disks(lost);
        let truth = self.truth(&disks);
        let case = lost.map_or_else(|| case.to_owned(), |disk| format!("{case}, with {disk}"));
        if lost.is_some() {
            self.hit(InnerPoint::CheckedLossWithDisk);
        }
        self.check_recovered("recovery_is_whole", &case, Catalog::new(), &disks, &truth);
    }

    /// Recovers this catalog, and compares it. Only `recovery_is_whole` forbids further old versions.
    pub(in crate::world) fn check_recovered(
        &mut self,
        checker: &'static str,
        case: &str,
        catalog: Catalog,
        disks: &Disks,
        truth: &Truth,
    ) -> Option<Catalog> {
        let mut recovered = match self.recover(catalog, disks) {
            Ok(recovered) => recovered,
            Err(error) => {
                self.violated(checker, Node::Catalog, format!("{case}: {error}"));
                return None;
            }
        };
        let back = Content::from_catalog(recovered.clone(), self.catalog_wall());
        let unknown_times = self.unknown_times(truth, &back);
        self.check_views(case, &mut recovered, Some(&unknown_times));
        self.check_numbers(case, &back, &truth.exempt);
        let of_log = truth.exempt.is_log_destroyed.then_some(Exemption::DestroyedLog);
        let mut faults = Vec::from_iter(truth.real.other_setting(&back).map(|fault| (fault, of_log)));
        for path in truth.real.missing_parts(&back, |checksum| self.s3_content(checksum)) {
            faults.push((format!("the part {path} is missing"), truth.exempt.of_key(path)));
        }
        let keys: BTreeSet<_> = self.recoveries.ledger.keys().chain(back.versions.keys()).collect();
        for path in keys.into_iter().filter(|path| !path.bucket.is_hidden()) {
            let history = KeyHistory {
                path,
                writes: self.recoveries.ledger.of_key(path),
                unlogged: &truth.real.marked,
                real: truth.real.of_key(path),
                recovered: back.of_key(path),
                rules: back.rules(&path.bucket),
                lock: back.lock(&path.bucket),
                knows_retention: checker == "recovery_is_whole" && truth.real.has_logged(&path.bucket),
            };
            if let Some(fault) = history.judge().err().or_else(|| truth.real.other_origin(&back, path)) {
                faults.push((fault, truth.exempt.of_key(path)));
            }
        }
        for (fault, exemption) in faults {
            match exemption {
                Some(exemption) => self.hit(exemption),
                None => {
                    let unlogged = Vec::from_iter(truth.real.marked.iter().map(Subject::to_string));
                    self.violated(checker, Node::Catalog, format!("{case}: {fault}; not logged: {unlogged:?}"));
                }
            }
        }
        Some(recovered)
    }

    /// For each key, the times at which a view may differ after the recovery, because a change had an unknown outcome.
    pub(super) fn unknown_times<'t>(
        &self,
        truth: &'t Truth,
        back: &Content,
    ) -> impl Fn(&ObjectPath) -> Option<RangeInclusive<WallTime>> + use<'t> {
        let ledger = &self.recoveries.ledger;
        let mut undone = Vec::new();
        for path in ledger.keys() {
            for write in ledger.of_key(path).iter().filter(|write| !write.is_acknowledged) {
                if write.is_undone || !back.all().any(|(of, record)| of == path && is_same(record, &write.record)) {
                    undone.push((path.clone(), write.record.written));
                }
            }
        }
        move |path| {
            let is_about_key = |subject: &Subject| {
                matches!(subject, Subject::Kept { id, key, .. } if id.path(key.clone()) == *path)
                    || matches!(subject, Subject::Version { path: of, .. }
                        | Subject::Removal { path: of, .. }
                        | Subject::Sharing { path: of, .. } if of == path)
            };
            let is_unlogged = !truth.real.has_logged(&path.bucket) || truth.real.marked.iter().any(is_about_key);
            if is_unlogged || truth.exempt.of_key(path).is_some() {
                return Some(WallTime::EPOCH..=END_OF_TIME);
            }
            undone.iter().find(|(of, _)| of == path).map(|(_, since)| *since..=END_OF_TIME)
        }
    }
}
