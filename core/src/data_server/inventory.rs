//! Requests about many blobs at a time.
//!
//! | request        | waits for                | then                                                              |
//! |----------------|--------------------------|-------------------------------------------------------------------|
//! | held           | [`DataInput::Checked`]   | return which are held; skip blobs known to be damaged             |
//! | inventory      | [`DataInput::Listed`]    | return the blobs on the disk                                      |
//! | full inventory | [`DataInput::Described`] | return everything known about each blob                           |
//!
//! An inventory includes damaged blobs, because the API server uses it to find what to remove. A full inventory includes a
//! damaged blob only if its description and its label can still be read. That label may be the last proof of an acknowledged
//! version. Without it, a sweep would take the blob for an orphan, and a recovery would leave the version out.

use alloc::vec::Vec;

use super::messages::{Checked, DataEffect, DataResponse, DescribedPage, DiskFailure};
use super::{DataServer, Disk, Work};
use crate::base::id::{OperationId, RequestId};
use crate::base::machine::Effects;
use crate::base::time::Instant;
use crate::cluster::inventory::{CommittedBlob, InventoryPage, InventoryQuery, MAX_BLOBS_AT_A_TIME};

impl DataServer {
    pub(super) fn asked_held(
        &mut self,
        request: RequestId,
        mut blobs: Vec<CommittedBlob>,
        effects: &mut Effects<DataEffect>,
    ) {
        assert!(blobs.len() <= MAX_BLOBS_AT_A_TIME, "the size of a question is limited when it is read");
        blobs.retain(|committed| !self.damaged.holds(committed.blob));
        let check = self.begin(request, Work::Checking);
        effects.push(DataEffect::Check { check, request, blobs });
    }

    pub(super) fn checked(
        &mut self,
        now: Instant,
        check: OperationId,
        outcome: Result<Checked, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Checking)) = self.take_waiting(check) else {
            return;
        };
        match outcome {
            Ok(Checked { mut held, damaged }) => {
                damaged.into_iter().for_each(|blob| self.found_damaged(Some(blob)));
                // A concurrent read or scrub may have found damage that this check did not see.
                held.retain(|blob| !self.damaged.holds(*blob));
                effects.push(DataEffect::Respond { request, response: DataResponse::Held(held) });
            }
            Err(failure) => self.disk_failed(now, request, None, &failure, effects),
        }
    }

    /// Keeps the blobs whose labels could not be stored. Those that are too many get their labels at the next copy check.
    pub(super) fn labels_failed(&mut self, blobs: Vec<CommittedBlob>) {
        let room = MAX_BLOBS_AT_A_TIME - self.unlabeled.len();
        self.unlabeled.extend(blobs.into_iter().take(room));
    }

    /// Tries again to store the labels that could not be stored.
    pub(super) fn label_again(&mut self, effects: &mut Effects<DataEffect>) {
        if self.disk != Disk::Failing && !self.unlabeled.is_empty() {
            effects.push(DataEffect::Label { blobs: core::mem::take(&mut self.unlabeled) });
        }
    }

    pub(super) fn asked_inventory(
        &mut self,
        request: RequestId,
        query: InventoryQuery,
        effects: &mut Effects<DataEffect>,
    ) {
        let list = self.begin(request, Work::Listing);
        effects.push(DataEffect::List { list, request, query });
    }

    pub(super) fn listed(
        &mut self,
        now: Instant,
        list: OperationId,
        outcome: Result<InventoryPage, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Listing)) = self.take_waiting(list) else {
            return;
        };
        match outcome {
            Ok(page) => effects.push(DataEffect::Respond { request, response: DataResponse::Inventory(page) }),
            Err(failure) => self.disk_failed(now, request, None, &failure, effects),
        }
    }

    pub(super) fn asked_full_inventory(
        &mut self,
        request: RequestId,
        query: InventoryQuery,
        effects: &mut Effects<DataEffect>,
    ) {
        let describe = self.begin(request, Work::Describing);
        effects.push(DataEffect::Describe { describe, request, query });
    }

    pub(super) fn described(
        &mut self,
        now: Instant,
        describe: OperationId,
        outcome: Result<DescribedPage, DiskFailure>,
        effects: &mut Effects<DataEffect>,
    ) {
        let Some((request, Work::Describing)) = self.take_waiting(describe) else {
            return;
        };
        match outcome {
            Ok(DescribedPage { mut page, damaged }) => {
                damaged.into_iter().for_each(|blob| self.found_damaged(Some(blob)));
                page.blobs.retain(|entry| entry.label.is_some() || !self.damaged.holds(entry.blob));
                effects.push(DataEffect::Respond { request, response: DataResponse::FullInventory(page) });
            }
            Err(failure) => self.disk_failed(now, request, None, &failure, effects),
        }
    }
}
