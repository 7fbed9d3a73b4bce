//! Copies and shards that are still being sent when the client already has its answer.
//!
//! | the version was | copy stored correctly | copy differs | upload failed      |
//! |-----------------|-----------------------|--------------|--------------------|
//! | committed       | labeled and recorded  | removed      | left to the upkeep |
//! | given up        | removed               | removed      | removed            |
//!
//! If the upload of a committed version fails, a repair may have put an undamaged copy on the same server since. This
//! module cannot know that, and removing the copy would lose it. If the upload itself has left something there, a sweep
//! finds it.

use alloc::vec::Vec;

use super::super::context::Context;
use super::super::pending::LateCopy;
use crate::catalog::CatalogRequest;
use crate::http::transfer::UploadOutcome;
use crate::redundancy::erasure::Holder;

impl LateCopy {
    /// The upload has ended.
    pub(in super::super) fn ended(self, outcome: &UploadOutcome, context: &mut Context<'_>) {
        let Self { blob, entry, committed } = self;
        if let (Some(committed), UploadOutcome::Stored { size_bytes, checksum }) = (committed, outcome)
            && (committed.size_bytes, Some(committed.checksum)) == (*size_bytes, *checksum)
        {
            if let Some(note) = committed.note {
                context.label_late(note, &entry);
            }
            // A substitute may have stored the same shard.
            if Holder::of(&entry).shard.is_some() {
                context.look_at_blob(blob);
            }
            let held = alloc::vec![entry];
            return context.tell_catalog(CatalogRequest::NoteHolders { blob, held, gone: Vec::new() });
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
