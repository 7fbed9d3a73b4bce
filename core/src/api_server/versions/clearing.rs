//! Removes everything that is left of a deleted object if disks are full.
//!
//! A tombstone uses a disk block, just as a small object does, so deleting small objects would never free any space. So
//! if a disk that holds the tombstone is full, the tombstone is removed, too, as soon as it is no longer needed: when
//! the key has no older version and all copies of the deleted object are certainly gone.
//!
//! | state      | event                                            | next                         |
//! |------------|--------------------------------------------------|------------------------------|
//! | confirming | the catalog has the latest commits               | removing                     |
//! | confirming | the catalog is stale                             | over                         |
//! | removing   | no older version, and all copies are gone        | forgetting                   |
//! | removing   | there is an older version, or a copy may be left | over                         |
//! | forgetting | the catalog has removed the tombstone's version  | its copies are removed; over |
//! | any        | the catalog fails                                | over                         |
//!
//! The catalog is asked for older versions while the copies are being removed, and the task waits for both. In every
//! case the object is deleted.

use alloc::vec::Vec;

use super::super::context::Context;
use super::super::messages::versions::VersionResponse;
use crate::api_server::upkeep::AwaitedEntry;
use crate::base::address::ServerAddress;
use crate::base::id::RequestId;
use crate::catalog::interface::{
    Answer, ListAnswer, ListRequest, RecoveryAnswer, Request, VersionAnswer, VersionRequest,
};
use crate::catalog::{CatalogFailure, Garbage};
use crate::http::transfer::RemoveOutcome;
use crate::object::{ObjectPath, Version};

/// A tombstone that is written and may be removed.
#[derive(Debug, Clone)]
pub(super) struct Clearing {
    request: RequestId,
    path: ObjectPath,
    version: Version,
    /// What is removed once the catalog is confirmed.
    garbage: Vec<Garbage>,
    /// How many answers are still missing.
    awaited: usize,
    is_needed: bool,
}

impl Clearing {
    /// Whether one of these holders has a full disk.
    pub(super) fn is_due(holders: &[ServerAddress], context: &Context<'_>) -> bool {
        let member = |server| context.membership.member(server);
        holders.iter().filter_map(member).any(|member| member.is_full())
    }

    /// Starts removing the copies of the objects that this version of the key has replaced.
    pub(super) fn begin(
        request: RequestId,
        path: ObjectPath,
        version: Version,
        garbage: Vec<Garbage>,
        context: &mut Context<'_>,
    ) -> Self {
        context.ask_catalog(
            request,
            Request::List(ListRequest::VersionsOfKey { path: path.clone(), before: Some(version), limit: 1 }),
        );
        // The tombstone must stay as long as the object's copies do. These are unknown if the answer to the commit was lost, and
        // an object that an undo window keeps comes without them.
        let is_needed = garbage.is_empty() || garbage.iter().any(|deleted| deleted.holders.is_empty());
        let mut clearing = Self { request, path, version, garbage, awaited: 1, is_needed };
        match context.upkeep.as_ref().and_then(|upkeep| upkeep.to_compare()) {
            Some(compare) => {
                context.ask_catalog(request, compare);
                clearing.awaited += 1;
            }
            None => clearing.remove(context),
        }
        clearing
    }

    fn remove(&mut self, context: &mut Context<'_>) {
        for Garbage { blob, holders } in core::mem::take(&mut self.garbage) {
            for entry in holders {
                let removal = context.await_for(self.request);
                context.remove_as(removal, blob, &entry);
                self.awaited += 1;
            }
        }
    }

    /// Removing a copy has ended.
    pub(super) fn removed(&mut self, outcome: &RemoveOutcome, context: &mut Context<'_>) {
        self.is_needed |= match outcome {
            RemoveOutcome::Removed | RemoveOutcome::NotHeld => false,
            RemoveOutcome::CannotDelete | RemoveOutcome::Failed(_) => true,
        };
        self.heard(context)
    }

    /// The catalog has answered.
    pub(super) fn catalog_answered(&mut self, outcome: Result<Answer, CatalogFailure>, context: &mut Context<'_>) {
        match outcome {
            Ok(Answer::List(ListAnswer::VersionsOfKey(older))) => self.is_needed |= !older.is_empty(),
            Ok(Answer::Recovery(RecoveryAnswer::Compared(status))) if !status.is_stale => self.remove(context),
            Ok(Answer::Version(VersionAnswer::Removed(garbage))) => {
                // The disks may still have an earlier version, whose removal has failed.
                if let Some(tombstone) = garbage {
                    context.remove_garbage_once_logged(tombstone, AwaitedEntry::Removal);
                }
                return self.answer(context);
            }
            Ok(_) | Err(_) => self.is_needed = true,
        }
        self.heard(context)
    }

    fn heard(&mut self, context: &mut Context<'_>) {
        self.awaited = self.awaited.saturating_sub(1);
        if self.awaited > 0 {
            return;
        }
        if self.is_needed {
            return self.answer(context);
        }
        // The answer to this request ends the task in any case.
        (self.awaited, self.is_needed) = (1, true);
        let (path, version) = (self.path.clone(), self.version);
        context.ask_catalog(self.request, Request::Version(VersionRequest::Remove { path, version }));
    }

    fn answer(&self, context: &mut Context<'_>) {
        context.respond(self.request, VersionResponse::Deleted { version: self.version });
    }
}
