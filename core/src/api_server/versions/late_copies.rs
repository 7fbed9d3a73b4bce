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
use crate::catalog::interface::{BlobRequest, Request};
use crate::http::transfer::UploadOutcome;
use crate::redundancy::erasure::Holder;

impl LateCopy {
    /// The upload has ended.
    pub(in super::super) fn ended(self, outcome: &UploadOutcome, context: &mut Context<'_>) {
        let Self { blob, entry, committed } = self;
        if let (Some(committed), UploadOutcome::Stored { size_bytes, checksum }) = (committed, outcome)
            && (committed.size_bytes, Some(committed.checksum)) == (*size_bytes, *checksum)
        {
            if let Some(label) = committed.label {
                context.label_late(label, &entry);
            }
            // The copy check makes a missing label. It also finds out whether a substitute has stored the same shard.
            if committed.label.is_none() || Holder::from_entry(&entry).shard.is_some() {
                context.look_at_blob(blob);
            }
            let held = alloc::vec![entry];
            return context.tell_catalog(Request::Blob(BlobRequest::NoteHolders { blob, held, gone: Vec::new() }));
        }
        if committed.is_none() {
            return context.remove_copy(blob, entry);
        }
        if !matches!(outcome, UploadOutcome::Failed { .. }) {
            context.remove_copy(blob, entry);
        }
        context.look_at_blob(blob);
    }
}
