//! Copies and shards that are still being sent when the client already has its answer.
//!
//! The commit has named their servers as holders, unless they had stalled or get a shard. Holders are only hints.
//!
//! | the version was      | copy stored correctly                | copy differs        | upload failed         |
//! |----------------------|--------------------------------------|---------------------|-----------------------|
//! | committed, with it   | labeled; recorded again if very late | removed, struck off | struck off, to upkeep |
//! | committed without it | labeled and recorded                 | removed             | left to the upkeep    |
//! | given up             | removed                              | removed             | removed               |
//!
//! If the upload of a committed version fails, a repair may have put an undamaged copy on the same server since. This
//! module cannot know that, and removing the copy would lose it. If the upload itself has left something there, a sweep
//! finds it. Striking the server off removes no data. If that hides the copy of a repair, the upkeep makes or finds one
//! again.
//!
//! Until a named copy arrives, others may strike its server off: a read or a repair that finds nothing there, or the
//! collection of an overwritten version. So a copy that takes longer than [`NAMED_FOR`] is recorded again. A faster one that
//! loses this race stays unrecorded until a sweep finds it, which records it or makes it garbage.

use alloc::vec::Vec;
use core::time::Duration;

use super::super::context::Context;
use super::super::pending::LateCopy;
use crate::catalog::CatalogRequest;
use crate::erasure::Holder;
use crate::transfer::UploadOutcome;

/// How long after the commit a copy that it names may arrive without being recorded again.
pub(super) const NAMED_FOR: Duration = Duration::from_millis(250);

impl LateCopy {
    /// The upload has ended.
    pub(in super::super) fn ended(self, outcome: &UploadOutcome, context: &mut Context<'_>) {
        let Self { blob, entry, committed, named_until } = self;
        if let (Some(committed), UploadOutcome::Stored { size_bytes, checksum }) = (committed, outcome)
            && (committed.size_bytes, Some(committed.checksum)) == (*size_bytes, *checksum)
        {
            if let Some(note) = committed.note {
                context.label_late(note, &entry);
            }
            if named_until.is_some_and(|until| context.now < until) {
                return;
            }
            // A substitute may have stored the same shard.
            if Holder::of(&entry).shard.is_some() {
                context.look_at_blob(blob);
            }
            let held = alloc::vec![entry];
            return context.tell_catalog(CatalogRequest::NoteHolders { blob, held, gone: Vec::new() });
        }
        if committed.is_some() && named_until.is_some() {
            let gone = alloc::vec![entry.clone()];
            context.tell_catalog(CatalogRequest::NoteHolders { blob, held: Vec::new(), gone });
        }
        let failure = if let UploadOutcome::Failed { failure, .. } = outcome { Some(failure) } else { None };
        if committed.is_none() {
            return context.abandon_copy(blob, entry, failure);
        }
        match failure {
            Some(failure) => context.copy_has_failed(blob, failure),
            None => context.remove_copy(blob, entry),
        }
        context.look_at_blob(blob);
    }
}
