//! Decides which former versions a recovery can do without.
//!
//! The catalog lists a version as garbage from the moment it is replaced or removed. But a recovery undoes that change until the
//! disks know of it, and then needs the version. The server that made the change may be slow, or dead.
//!
//! | step          | what it does                                                     |
//! |---------------|------------------------------------------------------------------|
//! | searching     | finds the [keys](super::keys) of the blobs                       |
//! | labelling     | reads the latest version of each key, and waits for its label    |
//! | reading marks | asks the catalog for changes of these keys that are not logged   |
//!
//! A version without holders has no label to wait for. But a damaged catalog loses the holders of a blob together with its id, so
//! such a version is first looked up by that id.
//!
//! A blob that was never committed skips these steps, unless it has a label. It is then [looked up](Lookups) by that, because the
//! catalog may have lost its ID just before a sweep recorded a holder.
//!
//! Whatever fails a step stays for the next collection.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::keys::{KeySearch, TASK};
use crate::api_server::upkeep::context::UpkeepContext;
use crate::api_server::upkeep::labelling::{LabelOutcome, Labelling};
use crate::api_server::upkeep::lookups::Lookups;
use crate::api_server::upkeep::task::CatalogOutcome;
use crate::api_server::upkeep::unlogged::{self, Unlogged};
use crate::base::id::OperationId;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, VersionAnswer, VersionRequest};
use crate::catalog::{BlobOutcome, Garbage};
use crate::cluster::inventory::FullPage;
use crate::object::{BlobId, ObjectPath};

#[derive(Debug, Clone)]
pub(super) struct Clearance {
    step: Step,
    garbage: Vec<Garbage>,
    /// The blobs that were never versions, according to the catalog.
    never_committed: BTreeSet<BlobId>,
    search: KeySearch,
    /// Looks for the versions of those in `never_committed` that have a label.
    by_label: Lookups,
    /// The keys whose garbage may go, as far as the steps so far tell.
    cleared: BTreeSet<ObjectPath>,
    /// Whether the latest version of a key may have no label.
    pub(super) lacks_labels: bool,
}

#[derive(Debug, Clone)]
enum Step {
    Searching,
    Labelling {
        /// The keys of each request to the catalog.
        reads: BTreeMap<OperationId, Vec<ObjectPath>>,
        /// The key of each label that is awaited.
        labels: BTreeMap<OperationId, ObjectPath>,
        /// The key of each version without holders that is being looked up.
        lookups: BTreeMap<OperationId, ObjectPath>,
    },
    ReadingMarks {
        awaited: usize,
        unlogged: Unlogged,
    },
}

/// The copies and shards, divided by whether a recovery may need them.
#[derive(Debug, Clone, Default)]
pub(super) struct Cleared {
    pub(super) removable: Vec<Garbage>,
    pub(super) needed: Vec<Garbage>,
}

impl Clearance {
    pub(super) fn begin(
        garbage: Vec<Garbage>,
        never_committed: BTreeSet<BlobId>,
        context: &mut UpkeepContext<'_>,
    ) -> Self {
        Self {
            step: Step::Searching,
            search: KeySearch::begin(&garbage, context),
            garbage,
            never_committed,
            by_label: Lookups::new(TASK),
            cleared: BTreeSet::new(),
            lacks_labels: false,
        }
    }

    pub(super) fn described(&mut self, ask: OperationId, page: Option<FullPage>, context: &mut UpkeepContext<'_>) {
        self.search.answered(ask, page, context);
    }

    pub(super) fn catalog_answered(
        &mut self,
        ask: OperationId,
        outcome: CatalogOutcome,
        context: &mut UpkeepContext<'_>,
    ) {
        if self.by_label.awaits(ask) {
            return self.by_label.answered(ask, outcome, context);
        }
        match &mut self.step {
            Step::Searching => {}
            Step::Labelling { reads, labels, lookups } => {
                if let Some(path) = lookups.remove(&ask) {
                    if is_kept(&outcome) {
                        self.cleared.insert(path);
                    } else {
                        self.lacks_labels = true;
                    }
                    return;
                }
                let (Some(paths), Ok(Answer::Version(VersionAnswer::FoundMany(versions)))) =
                    (reads.remove(&ask), outcome)
                else {
                    self.lacks_labels = true;
                    return;
                };
                for (path, latest) in paths.into_iter().zip(versions) {
                    match latest.filter(|found| found.record.blob.commit_proof().is_some()) {
                        Some(found) if found.holders.is_empty() => {
                            let lookup =
                                Request::Blob(BlobRequest::Settle { blobs: [found.record.blob].into(), held_on: None });
                            lookups.insert(context.ask_catalog(TASK, lookup), path);
                        }
                        Some(found) => _ = labels.insert(context.await_label(TASK, Labelling::of_found(found)), path),
                        None => _ = self.cleared.insert(path),
                    }
                }
            }
            Step::ReadingMarks { awaited, unlogged } => {
                *awaited -= 1;
                unlogged.add(outcome);
            }
        }
    }

    pub(super) fn labelled(&mut self, ticket: OperationId, outcome: LabelOutcome) {
        self.lacks_labels |= outcome == LabelOutcome::Unconfirmed;
        if let Step::Labelling { labels, .. } = &mut self.step
            && let Some(path) = labels.remove(&ticket)
            && outcome != LabelOutcome::Unconfirmed
        {
            self.cleared.insert(path);
        }
    }

    /// Takes the next step if that is due. Returns the result after the last one.
    pub(super) fn advance(&mut self, context: &mut UpkeepContext<'_>) -> Option<Cleared> {
        if matches!(self.step, Step::Searching) && self.search.is_over() {
            let mut paths = BTreeSet::new();
            for (blob, path) in &self.search.keys {
                if !self.never_committed.contains(blob) {
                    paths.insert(path.clone());
                } else if let Some(label) = self.search.labels.get(blob) {
                    self.by_label.look_for(*blob, path, Some(*label), context);
                }
            }
            let mut reads = BTreeMap::new();
            let paths = Vec::from_iter(paths);
            for of_bucket in paths.chunk_by(|one, other| one.bucket == other.bucket) {
                let bucket = of_bucket[0].bucket.clone();
                let keys = of_bucket.iter().map(|path| path.key.clone()).collect();
                reads.insert(
                    context.ask_catalog(TASK, Request::Version(VersionRequest::ReadMany { bucket, keys })),
                    of_bucket.to_vec(),
                );
            }
            self.step = Step::Labelling { reads, labels: BTreeMap::new(), lookups: BTreeMap::new() };
        }
        if !self.by_label.are_over() {
            return None;
        }
        match &self.step {
            Step::Labelling { reads, labels, lookups } if reads.len() + labels.len() + lookups.len() > 0 => {
                return None;
            }
            Step::Labelling { .. } if self.cleared.is_empty() => {}
            Step::Labelling { .. } => {
                let asked = [unlogged::of_buckets(), unlogged::of_keys()].map(|list| context.ask_catalog(TASK, list));
                self.step = Step::ReadingMarks { awaited: asked.len(), unlogged: Unlogged::default() };
                return None;
            }
            Step::ReadingMarks { awaited: 0, unlogged } => {
                if unlogged.is_worth_waiting(context) {
                    if !unlogged::may_lack_space(context) {
                        self.cleared.retain(|path| !unlogged.concerns(path));
                    }
                    // These stay even on full disks: they free little, and a recovery would bring their objects back.
                    for (blob, written) in &self.search.tombstones {
                        if unlogged.may_lack_deletion_at(*written) && !self.never_committed.contains(blob) {
                            self.search.keys.remove(blob);
                        }
                    }
                }
            }
            Step::Searching | Step::ReadingMarks { .. } => return None,
        }
        Some(self.result())
    }

    fn is_cleared(&self, blob: BlobId) -> bool {
        let Some(path) = self.search.keys.get(&blob) else { return false };
        if !self.never_committed.contains(&blob) {
            return self.cleared.contains(path);
        }
        let may_be_used = self.by_label.has_failed || self.by_label.found.contains_key(&blob);
        !self.search.labels.contains_key(&blob) || !may_be_used
    }

    fn result(&mut self) -> Cleared {
        let mut result = Cleared::default();
        for garbage in core::mem::take(&mut self.garbage) {
            let blob = garbage.blob;
            if self.is_cleared(blob) {
                result.removable.push(garbage);
                continue;
            }
            let empty = self.search.empty_holders.remove(&blob).unwrap_or_default();
            let others = garbage.holders.into_iter().filter(|entry| !empty.contains(entry)).collect();
            result.needed.push(Garbage { blob, holders: others });
            result.removable.push(Garbage { blob, holders: empty });
        }
        result
    }
}

/// Whether the catalog has found the one blob that it was asked for, as a version.
fn is_kept(outcome: &CatalogOutcome) -> bool {
    matches!(outcome, Ok(Answer::Blob(BlobAnswer::Settled(outcomes))) if matches!(outcomes[..], [(_, BlobOutcome::Kept(_))]))
}
