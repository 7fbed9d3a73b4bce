//! Decides about the blobs of one page that the catalog does not know by their ids.
//!
//! A blob is the second witness: it knows its key, and its label knows its version. So the catalog is
//! [asked by these](super::super::lookups), too. If the catalog then has the blob, it is damaged.
//! Otherwise the blob is [void](crate::catalog::runs), and the catalog tells since when.
//!
//! | state      | event                                   | next                                                    |
//! |------------|-----------------------------------------|---------------------------------------------------------|
//! | describing | the data server has described the blobs | looking up                                              |
//! | looking up | a version consists of a shared blob     | looking up, by the part that the blob has become        |
//! | looking up | a version has one of the blobs          | confirming                                              |
//! | looking up | no version has any                      | voiding                                                 |
//! | confirming | the catalog still does not know its id  | over: the catalog is damaged                            |
//! | voiding    | the catalog tells the ages              | over: each blob is set aside, or its time for that ends |
//! | any        | anything else                           | over; the next sweep asks again                         |

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use core::time::Duration;

use super::super::context::UpkeepContext;
use super::super::lookups::Lookups;
use crate::api_server::pending::TaskId;
use crate::base::id::OperationId;
use crate::catalog::changes::KEPT_FOR;
use crate::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, RunAnswer};
use crate::catalog::runs::{BlobRange, RunRequest};
use crate::catalog::{BlobOutcome, CatalogFailure};
use crate::cluster::inventory::FullPage;
use crate::object::{BlobId, ObjectPath};

pub(super) const TASK: TaskId = TaskId("sweep");

/// A copy or a shard that no version uses.
#[derive(Debug, Clone)]
pub(super) struct Unknown {
    /// Since it was stored.
    pub(super) age: Duration,
    pub(super) size_bytes: u64,
    path: Option<ObjectPath>,
    /// Since it was first found unknown. `None` if only its age counts.
    void_for: Option<Duration>,
}

impl Unknown {
    pub(super) const fn new(age: Duration) -> Self {
        Self { age, size_bytes: 0, path: None, void_for: None }
    }

    /// Whether it was set aside for this long. The log forgets the beginning of a longer time.
    pub(super) fn has_waited(&self, time: Duration) -> bool {
        self.age >= time && self.void_for.is_none_or(|void_for| void_for >= time.min(KEPT_FOR / 2))
    }
}

#[derive(Debug, Clone)]
pub(super) struct Inquiry {
    /// By the ids under which the data server has them.
    blobs: BTreeMap<BlobId, Unknown>,
    /// Where the page ends.
    next: Option<BlobId>,
    lookups: Lookups,
}

/// What an inquiry has found. `None` while it goes on.
pub(super) type Verdict = Option<BTreeMap<BlobId, Unknown>>;

impl Inquiry {
    /// The caller asks the data server to describe the page.
    pub(super) const fn new(blobs: BTreeMap<BlobId, Unknown>, next: Option<BlobId>) -> Self {
        Self { blobs, next, lookups: Lookups::new(TASK) }
    }

    pub(super) fn described(&mut self, page: Option<FullPage>, context: &mut UpkeepContext<'_>) -> Verdict {
        let Some(page) = page else { return Some(BTreeMap::new()) };
        for entry in page.blobs {
            let Some(unknown) = self.blobs.get_mut(&entry.blob) else { continue };
            let path = entry.description.path;
            (unknown.size_bytes, unknown.path) = (entry.size_bytes, Some(path.clone()));
            self.lookups.look_for(entry.blob.split_shard().0, &path, entry.label, context);
        }
        // A damaged blob may have no description. But neither has one that lies behind this page by now.
        self.blobs.retain(|_, unknown| unknown.path.is_some() || page.next == self.next);
        self.go_on(context)
    }

    pub(super) fn catalog_answered(
        &mut self,
        ask: OperationId,
        outcome: Result<Answer, CatalogFailure>,
        context: &mut UpkeepContext<'_>,
    ) -> Verdict {
        if self.lookups.awaits(ask) {
            self.lookups.answered(ask, outcome, context);
            return self.go_on(context);
        }
        match outcome {
            Ok(Answer::Blob(BlobAnswer::Settled(outcomes))) => {
                // It was asked twice, because a recovery may have restored the version in between.
                if let (Some((blob, path)), [(_, BlobOutcome::Condemned | BlobOutcome::Forgotten)]) =
                    (self.contradiction(), &outcomes[..])
                {
                    context.catalog_is_damaged(format!(
                        "{path} has the blob {blob}, which the catalog does not find by its id"
                    ));
                }
                Some(BTreeMap::new())
            }
            Ok(Answer::Run(RunAnswer::Voided(Some(ages)))) => {
                let ages: BTreeMap<_, _> = self.whole_ids().into_iter().zip(ages).collect();
                // A tombstone expires, and a blob that outlived it would come back in a recovery.
                let is_deleted =
                    |unknown: &Unknown| unknown.path.as_ref().is_some_and(|path| self.lookups.deleted.contains(path));
                for (blob, unknown) in self.blobs.iter_mut().filter(|(_, unknown)| !is_deleted(unknown)) {
                    unknown.void_for = Some(ages.get(&blob.split_shard().0).copied().unwrap_or_default());
                }
                Some(core::mem::take(&mut self.blobs))
            }
            // The catalog of a program that embeds Lode may not name void blobs.
            Ok(Answer::Done) => Some(core::mem::take(&mut self.blobs)),
            Ok(_) | Err(_) => Some(BTreeMap::new()),
        }
    }

    /// One of the blobs that a version uses, and the key of that version.
    fn contradiction(&self) -> Option<(&BlobId, &ObjectPath)> {
        self.blobs.keys().find_map(|blob| self.lookups.found.get_key_value(&blob.split_shard().0))
    }

    fn go_on(&self, context: &mut UpkeepContext<'_>) -> Verdict {
        if !self.lookups.are_over() {
            return None;
        }
        let what = match self.contradiction() {
            Some((blob, _)) => Request::Blob(BlobRequest::Settle { blobs: alloc::vec![*blob], held_on: None }),
            None if self.lookups.has_failed || self.blobs.is_empty() => return Some(BTreeMap::new()),
            None => RunRequest::Void(self.whole_ids().into_iter().map(BlobRange::single).collect()).into(),
        };
        context.ask_catalog(TASK, what);
        None
    }

    fn whole_ids(&self) -> BTreeSet<BlobId> {
        self.blobs.keys().map(|blob| blob.split_shard().0).collect()
    }
}
